"""What to say of a token that cannot stand where it does.

The suggestion is found by trying: which change of a single token lets the parser go on?
"""

from __future__ import annotations

import difflib
from collections.abc import Iterator

from lark import Lark, Token

from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.base.source import Source, Span
from dsmc.frontend.syntax.context import explain_misplaced, find_start
from dsmc.frontend.syntax.elsewhere import SYNONYMS, advice, suggest_form
from dsmc.frontend.syntax.recognize import END, Recognizer
from dsmc.ir.faults import FAULTS

_OPENING = {"LPAR": "RPAR", "LSQB": "RSQB", "_LSET": "_RSET", "_LBRACE": "_RBRACE"}
_CLOSING = {closing: opening for opening, closing in _OPENING.items()}
_SHOWN = {
    "_SEP": "the end of the line", "_LBRACE": "`{`", "_RBRACE": "`}`", "_LSET": "`{`",
    "_RSET": "`}`", "NAME": "a name", "INT": "a number", "STRING": "a file name in quotes",
    END: "the end of the file", "BROKEN": "", "_ELSE_VALUE": "`else`", "_ON_COMMIT": "",
    "_SLEEP": "", "_PUNCTUAL": "`punctual`", "_AFTER": "`after`",
    "NEVER": "`never stuck`", "STUCK": "`stuck`", "_SERVERS": "`servers`",
    "_EXCUSES": "`excuses`",
}  # fmt: skip


def explain(lark: Lark, tokens: list[Token], at: int, source: Source) -> Diagnostic:
    """What is wrong with the token at which the parser stopped (or with the end of the file)."""
    unclosed = _unclosed(tokens, at)
    if unclosed is not None and (at == len(tokens) or _ends_before(unclosed, tokens[at], source)):
        return _never_closed(unclosed, tokens, at, source)
    if unfinished := _explain_unfinished(tokens, at, source):
        return unfinished
    if not advice(tokens, min(at, len(tokens) - 1)) and (
        misplaced := explain_misplaced(lark, tokens, at, source)
    ):
        return misplaced
    token = tokens[at] if at < len(tokens) else None
    span = _span(token, source)
    found = "the end of the file" if token is None else _described(token)
    expected = _expected(lark, tokens, at)
    message = f"{found} is not expected here" if token is not None else "unexpected end of file"
    help, wrong = _suggestion(lark, tokens, at)
    if wrong < at:
        span = _span(tokens[wrong], source)
        message, expected = f"`{tokens[wrong]}` is not valid syntax", ""
    return Diagnostic("D102", message, span, expected, help)


_SENDS = {
    "SEND": "send MESSAGE to NODE",
    "BROADCAST": "broadcast MESSAGE to NODES",
    "REPLY": "reply MESSAGE",
}


def _explain_unfinished(tokens: list[Token], at: int, source: Source) -> Diagnostic | None:
    """Return the error of a send that ends after its keyword or after `to`, as it does while it is typed."""
    if not 0 < at < len(tokens) or tokens[at].type not in ("_SEP", "_RBRACE"):
        return None
    first = tokens[find_start(tokens, at)]
    last = tokens[at - 1]
    if first.type not in _SENDS or not (last is first or last.type == "TO"):
        return None
    message = f"`{first}` lacks its {'message' if last is first else 'recipient'}"
    return Diagnostic("D102", message, _span(last, source), help=f"write `{_SENDS[first.type]}`")


def _span(token: Token | None, source: Source) -> Span:
    if token is None:
        end = len(source.text.rstrip())
        return Span(source, max(0, end - 1), end)
    if token.type == "_SEP":
        return Span(source, token.start_pos or 0, token.start_pos or 0)
    return Span(source, token.start_pos or 0, token.end_pos or 0)


def _unclosed(tokens: list[Token], at: int) -> Token | None:
    """The innermost bracket that is open before a token."""
    open_: list[Token] = []
    for token in tokens[:at]:
        if token.type in _OPENING:
            open_.append(token)
        elif token.type in _CLOSING and open_:
            open_.pop()
    return open_[-1] if open_ else None


_DECLARATIONS = frozenset(
    "SPEC ROLE INVARIANT FAULTS MODEL MESSAGE ENUM CONST ACTION VAR PROPERTY REACHABLE LAW".split()
)


def _ends_before(bracket: Token, token: Token, source: Source) -> bool:
    """Does a token begin a line with a new declaration, which is not indented as part of a block?"""
    opening, before = (source.text[: t.start_pos].rpartition("\n")[2] for t in (bracket, token))
    is_inside = bracket.type == "_LBRACE" and len(before) > len(opening) - len(opening.lstrip())
    return token.type in _DECLARATIONS and not before.strip() and not is_inside


def _never_closed(bracket: Token, tokens: list[Token], at: int, source: Source) -> Diagnostic:
    span = _span(bracket, source)
    here = _span(tokens[at] if at < len(tokens) else None, source)
    closing = {"(": ")", "[": "]", "{": "}"}[str(bracket)]
    return Diagnostic(
        "D103",
        f"`{bracket}` is never closed",
        span,
        f"no matching `{closing}`",
        f"add the missing `{closing}`",
        (Note(here, "detected here"),),
    )


def _described(token: Token) -> str:
    shown = "" if token.type in ("NAME", "INT", "STRING") else _SHOWN.get(token.type)
    return shown or f"`{token}`"


def _expected(lark: Lark, tokens: list[Token], at: int) -> str:
    """What could stand there instead, in words, if it is little."""
    reader = Recognizer(lark)
    reader.read_all(token.type for token in tokens[:at])
    shown = sorted({_terminal(lark, name) for name in reader.accepted()} - {""})
    return f"expected {' or '.join(shown)}" if 0 < len(shown) <= 4 else ""


def _terminal(lark: Lark, name: str) -> str:
    if name in _SHOWN:
        return _SHOWN[name]
    definition = lark.get_terminal(name)
    return f"`{definition.pattern.value}`" if definition.pattern.type == "str" else name.lower()


def _suggestion(lark: Lark, tokens: list[Token], at: int) -> tuple[str, int]:
    """The change of one token that lets the parser go furthest, in words; and which token."""
    if known := advise_on_late_modifier(tokens, at) or advice(tokens, at):
        return known, at
    start = max(0, at - 1)
    before = Recognizer(lark)
    before.read_all(token.type for token in tokens[:start])
    best, which, reach = "", at, at + 1
    for change, words, changed in _changes(lark, tokens, at):
        kinds = [*(token.type for token in change[start:]), END]
        got = before.fork().read_all(kinds[: at + 7 - start])
        got = min(got + start + len(tokens) - len(change), at + 5)  # all look equally far ahead
        if got > reach:
            best, which, reach = words, changed, got
    return best, which


def _changes(lark: Lark, tokens: list[Token], at: int) -> Iterator[tuple[list[Token], str, int]]:
    """Token lists that differ in one place from what was written, the likeliest first."""
    for i in (at, at - 1):
        if 0 <= i < len(tokens):
            for other in _similar(lark, tokens[i]):
                yield [*tokens[:i], other, *tokens[i + 1 :]], f"did you mean `{other}`?", i
    if at < len(tokens):
        if tokens[at].type == "INT":  # `lose 1`
            limit = [_made(lark, name, tokens[at]) for name in ("AT", "MOST")]
            yield [*tokens[:at], *limit, *tokens[at:]], "put `at most` before it", at
        for other in (_made(lark, name, tokens[at]) for name in _list_insertable(tokens, at)):
            yield [*tokens[:at], other, *tokens[at:]], f"put `{other}` before it", at
        yield [*tokens[:at], *tokens[at + 1 :]], f"remove {_described(tokens[at])}", at
        if at and tokens[at - 1].type in _MODIFIERS:
            yield [*tokens[: at - 1], *tokens[at:]], f"remove `{tokens[at - 1]}`", at - 1


_ALTERNATIVES = {
    "EQUAL": ("EQUALS", "BECOMES"), "EQUALS": ("BECOMES", "EQUAL"), "BECOMES": ("EQUAL", "EQUALS"),
    "_ARROW": ("_GIVES", "IMPLIES", "TO"), "_GIVES": ("_ARROW", "IMPLIES"), "IN": ("COLON",),
    "COLON": ("BECOMES", "IN", "_LBRACE"), "_LBRACE": ("COLON",), "_LSET": ("COLON",), "_SEP": ("AND",),
    "IF": ("WHEN", "WHERE"), "WHERE": ("WHEN", "IF"), "WHEN": ("WHERE", "IF"), "SHIFT_RIGHT": ("MORETHAN",),
    "OR": ("VBAR",),
}  # fmt: skip
#: What the layout makes of signs and line ends.
_BY_LAYOUT = {"_LBRACE": "{", "_SEP": ";"}
#: What stands before some declarations, and not before others.
_MODIFIERS = ("FAIR", "STRONG", "ATOMIC", "GHOST", "STABLE", "VOLATILE")
_INSERTABLE = (
    "RPAR", "RSQB", "MORETHAN", "WHEN", "COLON", "COMMA", "TO", "IN", "FROM", "OF", "EQUAL", "_GIVES", "THEN",
    "_LBRACE", "_SEP", "CONST",
)  # fmt: skip


def _list_insertable(tokens: list[Token], at: int) -> Iterator[str]:
    """Leave out what would parse, as an operator or a name, but that nothing before it calls for."""
    part = [token.type for token in tokens[find_start(tokens, at) : at]]
    is_wanted = {
        "MORETHAN": part.count("LESSTHAN") > part.count("MORETHAN"),
        "CONST": not part,
        "TO": not {"SEND", "BROADCAST", "LEADS", "FROM"}.isdisjoint(part),
        **dict.fromkeys(("FROM", "OF"), not {"ON", "RECEIVE", "MODEL"}.isdisjoint(part)),
    }
    return (name for name in _INSERTABLE if is_wanted.get(name, True))


def _similar(lark: Lark, token: Token) -> Iterator[Token]:
    for name in _ALTERNATIVES.get(token.type, ()):
        yield _made(lark, name, token)
    if token.type == "NAME" or str(token).isalpha():
        words = {t.pattern.value: t.name for t in lark.terminals if t.pattern.value.isalpha()}
        if str(token) in SYNONYMS:
            yield _made(lark, words[SYNONYMS[str(token)]], token)
        for word in difflib.get_close_matches(str(token), sorted(words), n=3, cutoff=0.7):
            if word != str(token):
                yield _made(lark, words[word], token)


def _made(lark: Lark, name: str, near: Token) -> Token:
    text = _BY_LAYOUT.get(name) or lark.get_terminal(name).pattern.value
    return Token.new_borrow_pos(name, text, near)


# ---------------------------------------------------------------- words as names

_DECLARING = ("FUN", "PROC", "CALLBACK", "ACTION", "TIMEOUT", "MESSAGE", "EVENT", "CONST", "LET")


def is_word_for_name(lark: Lark, tokens: list[Token], at: int) -> bool:
    """Could the parser go on if the word at which it stopped were a name?"""
    if at == len(tokens) or tokens[at].type == "NAME" or not tokens[at].isidentifier():
        return False
    if [token.type for token in tokens[at : at + 2]] == ["ELSE", "_LBRACE"]:
        return False
    reader = Recognizer(lark)
    reader.read_all(token.type for token in tokens[:at])
    following = tokens[at + 1 : at + 3]
    read = reader.read_all(["NAME", *(token.type for token in following)])
    return read == 1 + len(following) or (read == 2 and following[1].isidentifier())


def explain_form(tokens: list[Token], at: int, source: Source) -> Diagnostic | None:
    """Return the error of a keyword that is used as a function, member, message or case.

    Unless the file also declares such a name, its author meant the construct, and renaming is no help.
    """
    word, before = tokens[at], tokens[at - 1].type if at else ""
    after = tokens[at + 1].type if at + 1 < len(tokens) else END
    if before not in ("ON", "DOT") and after not in ("LPAR", "_GIVES"):
        return None
    places = (i for i, token in enumerate(tokens[:-1]) if token == word)
    if word not in ("true", "false") and any(_declares(tokens, i) for i in places):
        return None
    help = suggest_form(str(word), is_handler=before == "ON")
    return Diagnostic("D102", f"`{word}` is not expected here", _span(word, source), help=help)


def _declares(tokens: list[Token], at: int) -> bool:
    braces = (i for i in reversed(range(at)) if tokens[i].type in ("_LBRACE", "_RBRACE"))
    in_enum = tokens[max(0, next(braces, 0) - 2)].type == "ENUM"
    return in_enum or tokens[at - 1].type in _DECLARING or tokens[at + 1].type == "COLON"


def word_for_name(token: Token, source: Source) -> Diagnostic:
    """The problem of a word of the language that stands where a name should."""
    return Diagnostic(
        "D105",
        f"`{token}` is a keyword and cannot be used as a name",
        _span(token, source),
        help=f"choose another name, such as `{token}_`",
    )


# ---------------------------------------------------------------- fault lines
# Explains a part of a fault line that follows its condition, as in `crash A when busy at most 1`.


def advise_on_late_modifier(tokens: list[Token], at: int) -> str:
    """Return the help for a modifier at which the parser stops after `when`, or nothing."""
    before = tokens[find_start(tokens, at) : at]
    if "when" not in before:
        return ""
    rest = " ".join(tokens[at:])
    for name, form in FAULTS.items():
        if name.partition(" ")[0] != before[0]:
            continue
        for modifier in ("at most", *form.words):
            if rest.startswith(f"{modifier} "):
                return f"move `{modifier}` before `when`: the condition ends a fault line"
    return ""
