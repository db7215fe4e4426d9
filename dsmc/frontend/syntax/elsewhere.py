"""What people write who come from other languages, and what is written here."""

from __future__ import annotations

import re
from itertools import takewhile

from lark import Token

#: Signs, and what is written here.
_SIGNS = {
    "&": "and", "&&": "and", "/\\": "and", "||": "or", "\\/": "or", "!": "not", "~": "not",
    "==>": "implies", "<=>": "iff", "<->": "iff", "\\A": "forall", "\\E": "exists",
    "=<": "<=", "=+": "+=", "===": "==", "!==": "!=", "<>": "!=", "/": "div", "%": "mod", "\\": "minus",
    "\\in": "in", "\\notin": "not in", "\\subseteq": "subset", "\\cup": "union",
    "\\union": "union", "\\cap": "intersect", "\\intersect": "intersect", "/=": "!=", "//": "div",
    "\\div": "div", "\\leq": "<=", "\\geq": ">=", "\\neg": "not", "\\lnot": "not", "\\land": "and",
    "\\lor": "or", "\\equiv": "iff", "≠": "!=", "≤": "<=", "≥": ">=", "∧": "and", "∨": "or", "¬": "not",
    "∈": "in", "∉": "not in", "⊆": "subset", "∪": "union", "∩": "intersect", "∀": "forall", "∃": "exists",
    "⇒": "implies",
}  # fmt: skip
#: What the hint adds for a sign that other languages also apply to the bits of a number.
_ON_NUMBERS = {
    "&": " for conditions; to keep the low 8 bits of a number, write `x mod 256`",
    "~": " for a condition; the bitwise complement of a number is `-x - 1`",
}
#: Signs in whose place nothing can be put, and what to say of them.
_OTHER_SIGNS = {
    "'": "write `x := e` to set the next value, and `old(x)` for the previous value",
    "~>": "write `name: p leads to q`",
    "|->": "write a map as `[k: e for k in S]`",
}
#: The kinds of tokens that are not called as they are written.
_KINDS = {
    "<=": "AT_MOST",
    ">=": "AT_LEAST",
    "+=": "ADDS",
    "==": "EQUALS",
    "!=": "DIFFERS",
    "minus": "WITHOUT",
    "not in": "IN",
}
#: After this, `<>` stands before a formula, and not between two values.
_BEFORE_A_FORMULA = re.compile(r"([{(]|\[\]|\b(and|or|not|implies|until|always))$")
_AFTER_A_PERCENTAGE = re.compile(r" *(?:$|[\r\n#;,)}\]*]|of\b)")

#: What begins with one of these has a name.
_NAMED = (
    "ACTION ENUM EVENTUALLY INVARIANT LTL MODEL QUIESCENT REACHABLE ROLE TIMEOUT TRANSITION".split()
)
_FORMULAS = ("INVARIANT", "TRANSITION", "QUIESCENT", "REACHABLE", "EVENTUALLY", "LTL")
_BOUNDS = ("_SEP", "_LBRACE", "_RBRACE")
DECLARE_TYPE = (
    "declare `enum Name { a, b(x: T) }` for alternatives or `record Name { x: T }` for fields;"
    " a value that may be absent is an `option<T>`"
)
INSTEAD_OF_BAR = (
    "write `or` for conditions, `union` for sets, `+` for bit fields that do not overlap,"
    " or `x in {a, b}` to compare with several values"
)
LEADS_TO = (
    "write `name: p leads to q` as a declaration of its own,"
    " or `always (p implies eventually q)` inside `ltl`"
)
_NO_MATCH = (
    "`match` applies to options, enums, messages, tuples and records;"
    " use `if` for numbers and Booleans"
)
_PICK = "`pick x in S` is a separate statement that binds `x` to an element of `S`"
#: How to write a keyword that was used as a function, a member or a case.
_FORMS = {
    **{
        word: f"write `a {word} b`"
        for word in "union intersect minus subset in div mod and or implies iff".split()
    },
    **dict.fromkeys(("true", "false"), _NO_MATCH),
    "pick": _PICK,
    "choose": "write `choose x in S: p`",
    "map": "write `{e for x in S}` for a set, or `[e for x in s]`",
    "set": "write `m[k] := v`",
    "lock": "write `lock m { … }`",
    "sync": "write `sync x`",
    "await": "write `await c`; a call of a procedure waits by itself",
    "reply": "write `reply M`",
    "broadcast": "write `broadcast M to S`",
    "receive": "write `receive { M(x) { … } }`",
}
#: The kinds of the tokens up to the one that cannot stand where it does, and what to say of it.
_PATTERNS: dict[tuple[str, ...], str] = {
    (
        "_LSET",
        "NAME",
        "COLON",
    ): "write a record as `R(a: 1)` and a map as `[a: 1]`",
    ("_LBRACE", "INT"): _NO_MATCH,
    **{(kind, "STRING"): "write the name without quotes or spaces" for kind in _NAMED},
    ("STRING",): "there is no string type; use an enum: `enum Name { a, b }`",
    **{
        (
            "LPAR",
            "NAME",
            "IN",
            "NAME",
            end,
        ): "give the element before `for`: `count(x for x in S if p)`"
        for end in ("WHERE", "IF", "COLON")
    },
    **{
        ("_LSET", "NAME", "IN", *of, end): "write `{x for x in S if p}`"
        for of in (("NAME",), ("INT", "_DOTS", "INT"))
        for end in ("COLON", "IF", "VBAR")
    },
    ("ALWAYS", "NAME"): "use `invariant` for a condition that must hold in every state",
    ("TYPE", "NAME", "EQUAL", "VBAR"): DECLARE_TYPE,
    ("TYPE", "NAME", "EQUAL", "NAME", "VBAR"): DECLARE_TYPE,
    **{
        (kind, "NAME", sign): "put the condition in braces: `… name { condition }`"
        for kind in _FORMULAS
        for sign in ("COLON", "EQUAL")
    },
    **{
        (sign, "AWAIT"): "`await c` is a statement; `receive { M(x) { … } }` waits for a message"
        for sign in ("EQUAL", "BECOMES", "RETURN")
    },
    **{
        (before, "CONST", "NAME"): "in code, write `let x = e`; declare constants at the top level"
        for before in ("_LBRACE", "_SEP")
    },
    ("LET", "NAME", "COLON"): "remove the type, or write `var x: T = e`",
    (
        "_RBRACE",
        "ELSE",
    ): "`else` needs an `if`; `receive` has `timeout { … }`, and `either` has `or`",
    ("NAME", "LPAR", "NAME", "EQUAL"): "write `name: value` for a field, or `==` to compare",
    ("ENUM", "NAME", "EQUAL"): "remove `=`",
    ("ROLE", "NAME", "LPAR"): "put the number of nodes in brackets: `role A[2]`",
    ("MESSAGE", "NAME", "_LBRACE"): "put the fields in parentheses: `message M(x: bool)`",
    ("BECOMES", "PICK"): _PICK,
    ("QMARK", "INT"): "write `if c then a else b`",
    ("QMARK", "NAME"): "write `if c then a else b`",
    **{
        (sign, "RECEIVE"): "`receive { M(x) { … } }` is a statement, whose pattern binds the fields"
        for sign in ("EQUAL", "BECOMES", "RETURN", "AWAIT")
    },
    ("ON", "NAME", "AS"): "a handler binds the fields to names: `on M(x, y)`",
    ("NAME", "PLUS"): "write `+= 1`",
    ("NAME", "MINUS"): "write `-= 1`",
    **{(kind, end): "put a name before it" for kind in _NAMED for end in ("_LBRACE", "WHEN")},
    **{
        (before, "CHOOSE"): "write `either { … } or { … }` for steps, `pick x in S` for values"
        for before in ("_LBRACE", "_SEP")
    },
    **{
        (storage, "NAME", "EQUAL"): "a variable needs a type: `x: 0..9 = 0`"
        for storage in ("VAR", "VOLATILE", "STABLE", "BUFFERED", "GHOST")
    },
    **{
        ("LSQB", "RSQB", formula): "write `always` for `[]`"
        for formula in ("NAME", "NOT", "FORALL", "EXISTS", "ALWAYS", "EVENTUALLY")
    },
}
_WORDS = {
    "U": "did you mean `until`?",
    **dict.fromkeys(("leads", "leadsto", "leads_to"), LEADS_TO),
    "elif": "write `else if`",
    "do": "a block needs no `do`: `while c { … }`, `on M(x) { … }`",
    "entry": "write `on start { … }`",
    "then": "a block needs no `then`: `if c { … }`",
}
#: Words of others before the token that cannot stand there.
_WORDS_BEFORE = {
    "DOMAIN": "the domain of a `map<K, V>` is the whole type `K`",
    "UNCHANGED": "remove it: variables that a step does not assign are unchanged",
    "UNION": "write `{x for s in S, x in s}`",
}
#: Words of the language, by what others call them.
SYNONYMS = {
    "actor": "role", "machine": "role", "node": "role", "class": "role", "struct": "record",
    "constant": "const", "constants": "const", "def": "fun", "fn": "fun", "func": "fun",
    "function": "fun", "procedure": "proc", "durable": "stable", "persistent": "stable",
    "assertion": "invariant", "safety": "invariant", "global": "var", "init": "start",
    "initially": "init", "liveness": "eventually", "property": "invariant", "receive": "on",
}  # fmt: skip


def meant(sign: Token, before: str, after: str) -> tuple[Token | None, str]:
    """The token that a sign means between two texts, and what to say of it; nothing if nobody knows."""
    from dsmc.frontend.syntax.masks import suggest_arithmetic

    if sign == "&" and (arithmetic := suggest_arithmetic(before, after)):
        return Token.new_borrow_pos("BROKEN", "&", sign), arithmetic
    if sign == "%" and before[-1:].isdigit() and _AFTER_A_PERCENTAGE.match(after):
        help = "there are no percentages; for 10% of `x`, write `x * 10 div 100`"
        return Token.new_borrow_pos("BROKEN", "%", sign), help
    is_formula = sign == "<>" and _BEFORE_A_FORMULA.search(before.rstrip())
    word = "eventually" if is_formula else _SIGNS.get(str(sign), "")
    if not word:
        return None, _OTHER_SIGNS.get(str(sign), "")
    help = f"write `{word}`{_ON_NUMBERS.get(str(sign), '')}"
    return Token.new_borrow_pos(_KINDS.get(word, word.upper()), word, sign), help


def suggest_form(keyword: str, *, is_handler: bool) -> str:
    """Return the hint for a keyword that stands where a function, member, message or case would."""
    if is_handler:
        return "write `on M(x)` for a message, or `on start`, `on crash` or `on restart`"
    return _FORMS.get(keyword, f"`{keyword}` is a keyword, not a function or a member")


def advice(tokens: list[Token], at: int) -> str:
    """What to say of a token that cannot stand where it does; empty if it is no habit that is known."""
    if at == len(tokens):
        return _complete(tokens, at)
    kinds = tuple(token.type for token in tokens[: at + 1])
    said = (help for pattern, help in _PATTERNS.items() if kinds[-len(pattern) :] == pattern)
    if [token.type for token in tokens[at : at + 2]] == ["_GIVES", "_LSET"]:
        return "remove `=>`: only the arms of `match` have it"
    before = _WORDS_BEFORE.get(str(tokens[at - 1]), "") if at else ""
    return _WORDS.get(str(tokens[at]), before) or next(said, "") or _complete(tokens, at)


def _complete(tokens: list[Token], at: int) -> str:
    """Return the hint for a statement or handler that lacks a part."""
    before, after = (
        list(takewhile(lambda kind: kind not in _BOUNDS, (token.type for token in side)))
        for side in (reversed(tokens[:at]), tokens[at:])
    )
    first = before[-1] if before else ""
    if first in ("SEND", "BROADCAST") and before[1:] and not after and "TO" not in before:
        return "add the recipient: `send M to p` or `broadcast M to others`"
    if first in ("ON", "RECEIVE") and "OF" in after[1:] and "OF" not in before:
        return "put the size of the quorum in parentheses: `(e) of M`"
    if first == "REPLY" and after[:1] == ["TO"]:
        return "`reply M` goes to the sender; for another node, write `send M to p`"
    is_bare = {*before} <= {"GUARANTEE", "NO", "NAME"} and not tokens[at - 1].startswith("dead")
    if first in ("GUARANTEE", "NO") and is_bare:
        from dsmc.histories.declarations.hints import suggest_history

        return suggest_history(str(tokens[at - 1]))
    if first in _FORMULAS and len(before) == 2 and not after:
        return "add the condition: `… name { condition }`"
    if before[-2:] == ["NAME", "RECEIVE"] and "OF" not in (*before, *after):
        return "put the messages in braces: `receive { M(x) { … } }`"
    return ""
