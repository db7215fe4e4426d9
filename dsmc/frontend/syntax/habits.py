"""Recognises whole constructs of TLA+, Python and C on a line that has a syntax error.

Such a line usually has several errors, and changing one token cannot repair it. One hint replaces them.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Source, Span
from dsmc.frontend.syntax.elsewhere import DECLARE_TYPE, INSTEAD_OF_BAR, LEADS_TO
from dsmc.frontend.syntax.literals import NUMBER
from dsmc.ir.faults import FAULTS

_SYNTAX_ERRORS = ("D101", "D102", "D105")
#: Where a statement or declaration begins.
_START = r"(?:^|[{;])\s*"
_CONSTANT = "write `const N = 3`"
_FUNCTION = "write `fun f(a: T): R = e`, or `proc p(a: T) { … }` for statements"
_VARIABLE = "write `var x: 0..9 = 0`, or `let x = e` in a block"
_IMPORT = 'write `import "other.dsm"`; sets, sequences and numbers need no import'
_UNNAMED_GOAL = "write `never stuck name { condition }`, with a name of your choice"
_NEVER_STUCK = "write `never stuck name { condition }`, or `guarantee g(h) never stuck`"
#: The argument of a method, from an anonymous function to the end of the line.
_LAMBDA = r" *[({] *(?:\(?[\w, ]+\)? *(?:=>|->)|\|\w+\||lambda\b).*"
_BRACES = "put the block in braces, without a colon: `{ … }`"
#: The head of a block up to a colon, unless that belongs to a parameter, a quantifier or a `let`.
_PYTHON_HEAD = (
    r"(?:(?:strong|fair|atomic|punctual|shared) +)*"
    r"(?:role|component|enum|record|model|scenario|faults|init|start|on|action|timeout|process|proc"
    r"|if|elif|else(?= *:| +if)|while|for|loop|match|either|or(?= *:)"
    r"|receive|atomic|lock|try|catch|finally)\b"
    r"(?:(?!\b(?:forall|exists|choose|the|let|then)\b)[^:{}()]|\((?:[^()]|\([^()]*\))*\))*(:)(?!=)"
)
#: The text before a field or a parameter, whose name may be one of those words.
_IN_FIELDS = r"(?:\b(?:record +\w+(?:<.*>)?|type +\w+ *=)\s*\{[^{}]*|\([^(){}]*)\Z"
_ANY_FAULT = "|".join(sorted({name.split()[0] for name in FAULTS}))

#: The first pattern that matches at an error gives the hint, and its first group the place.
_HABITS = (
    (r"^(?:\s*(?:\w+ +)?\w+ *\{|(?!\w+ *:)\w).*\b(leads to)\b", LEADS_TO),
    (
        rf"{_START}(?:{_ANY_FAULT})\b(?:(?!\bwhen\b)[^;:{{}}])*?"
        r"\b([\d.]+ *(?:%(?! *[\d(A-Z])|percent\b)|0\.\d+)[^;}]*",
        "faults have no probabilities, because every case is checked; give a budget: `at most 1`",
    ),
    (r"^\s*servers *([{(\[=]).*", "list the roles without brackets or `=`: `servers A, B`"),
    (
        r'\bimport *"[^"]*" *(as)\b',
        'write a plain `import "file.dsm"`, use its names without a prefix, and set its constants in'
        " a model. For two copies, make it a `component` with a type parameter for each role, as in"
        " `component C<A> { role A { … } }`, and `use` it twice: `use east: C<EastNode>`."
        " Declare the roles and properties outside it, and make its other variables and actions `shared`."
        " A spec without roles needs one to run the instances, such as `role Host {}`",
    ),
    (
        r'\bimport *"[^"]*" *(\{).*',
        "an import sets no constants; set them in a model, as in `model m { const N = 2 }`",
    ),
    # TLA+ and PlusCal
    (r"^\s*(-{4,}\s*MODULE\b.*)", "write `spec NAME`"),
    (r"^\s*(={4,}|-{4,})\s*$", "remove this line"),
    (rf"{_START}(EXTENDS|INSTANCE)\b", _IMPORT),
    (rf"{_START}(CONSTANTS?)\b", f"{_CONSTANT}, one constant per line"),
    (rf"{_START}(VARIABLES?|variables?) +\w", "write `var x: 0..9 = 0`, one variable per line"),
    (rf"{_START}(ASSUME)\b", "write `assume`"),
    (rf"{_START}(THEOREM)\b", "declare the property: `invariant name { … }` or `ltl name { … }`"),
    (
        r"\b(use) +\w+ *[:=<(]",
        "in a role or component, write `use name: Component<T> { const N = 2 }`",
    ),
    (r"\bcomponent +\w+(?:<.*>)? *(\()", "declare constants inside the component: `const N = 1`"),
    (r"\b(ENABLED)\b", "write `enabled(action)`"),
    (r"\b(CHOOSE)\b", "write `choose x in S: p`"),
    (r"\b(IF)\b", "write `if c then a else b`"),
    (r"\b(LET)\b", "write `let x = e: body`"),
    (r"\b(CASE)\b", "write `if c then a else b`, or `match` for an enum"),
    (r"\b(SUBSET)\b", "write `subsets(S)`"),
    (r"\b(EXCEPT)\b", "write `f with [k: e]`"),
    (r"\b([WS]F_\w*)", "write `fair action` or `strong fair action` in the action's declaration"),
    (r"^(\w+(?:\([\w, ]*\))? *==)", "define a name with `const`, `fun`, `action` or `invariant`"),
    (
        r"(?<!UNCHANGED )(<<(?! \w+ [-+*>])[^<]*>>)",
        "write a sequence as `[a, b]` and a tuple as `(a, b)`",
    ),
    (r"(\\o|\\circ)\b", "write `+`"),
    (r"(\\X|\\times)\b", "write `{(a, b) for a in S, b in T}`"),
    (r"\{[^{}:]+(:) *\w+ +\\in\b", "write `{e for x in S}`"),
    (r"(\[\] *<>)", "write `always eventually`"),
    (r"(<> *\[\])", "write `eventually always`"),
    (rf"{_START}(with) +\(?\w+ +\\?in\b", "write `pick x in S` as a statement of its own"),
    (r":=.*(\|\||/\\).*:=", "separate statements with `;` or a new line"),
    (rf"{_START}(goto) +\w", "there is no `goto`; use `loop`, `while` and `break` in a process"),
    # Languages with modules, sum types and anonymous functions
    (
        r"^\s*(module|package|namespace|protocol|system|specification|spec(?= +\w+ *\{)) +[\w.]+ *[{;]?\s*$",
        "begin the file with the line `spec NAME`; no braces enclose the declarations",
    ),
    (r"(?:\btype +\w+(?:<.*>)? *=|\w: )[\w.,:()<> ]*(\|) *\w", DECLARE_TYPE),
    (r"\b(?:type +\w+ *=|(?:var|stable) +\w+ *:) *((?:enum|record|struct)? *\{).*", DECLARE_TYPE),
    (r"\w: *[A-Za-z]\w*(\?) *(?:[=,)}]|$)", "write `option<T>`"),
    (
        rf"\.(exists|any|some|any_?[mM]atch)(?:{_LAMBDA}|(?<=exists)\(.*)",
        "write `exists x in S: p`",
    ),
    (
        rf"\.(forall|all|every|all_?[mM]atch)(?:{_LAMBDA}|(?<=forall)\(.*)",
        "write `forall x in S: p`",
    ),
    (rf"\.(count|sum){_LAMBDA}", "write `count(x for x in S if p)` or `sum(e for x in S)`"),
    (rf"\.(find|first){_LAMBDA}", "write `choose x in S: p`"),
    (rf"\.(for_?[eE]ach|each){_LAMBDA}", "write `for x in S { … }`"),
    (rf"\.(\w+){_LAMBDA}", "write `{e for x in S if p}` for a set, or `[e for x in s if p]`"),
    (
        r"(?:[=(,\[]|\b(?:send|reply|broadcast|return)) *[A-Z]\w* *(\{) *\w+ *:",
        "put the fields in parentheses: `R(a: 1)`",
    ),
    (
        r"\bon +[\w.]+(?:\([^()]*\))? *(\||,|or\b) *[A-Z]",
        "write one handler for each message; a `proc` can hold their common code",
    ),
    (
        r"(?:^|\breceive *\{|\}) *[A-Z][\w.]*(?:\([^()]*\))? *(\|) *[A-Z][^=]*?\{",
        "write one arm for each message; a `proc` can hold their common code",
    ),
    (
        r"(=>) *(?:skip|send|reply|broadcast|return|break|[\w.\[\]]+ *[-+:]=)",
        "put the statements of each arm in braces: `a => { … }`",
    ),
    (r"[\w)]\) +(if)\b[^{}:]*=> *\{", "an arm has no guard; put the `if` inside its block"),
    (r"[\w)]\) +(if)\b[^{}:]*=>", "an arm has no guard; write `if c then a else b` after `=>`"),
    (
        r"\([\w, ().]*?\w *(\.\.|[-+*<>])[\w, ().|+*-]*\) *=>",
        "a pattern has no operators; list the cases with `|`, or bind a name and test it with `if`",
    ),
    (
        r"(?:^|\bmatch\b[^{]*\{|\}) *[\w.]+(?:\([\w., ]*\))? *(,|\|\|)[\w.(), |]+=>(?: *\{|.*,|$)",
        "separate the alternatives of a pattern with `|`",
    ),
    (r"(?:^|\{) *(\|) *[\w(].*=>", "remove it: `|` stands only between two alternatives"),
    (r"(\()[^(),]*\|[^(),]*\) *=>", "remove the parentheses around the alternatives"),
    (r"(\| *else\b|\belse *\|) *\w* *=>", "`else` already takes every other value"),
    (r"\bcatch +[\w.]+ *(\|)", "separate the errors with commas"),
    (
        r"\blet +(?:\([\w, (]*?)?(\w+) *\([^=]*\) *=(?!=)",
        "a `let` takes only names and tuples; use `match` to take a constructor apart",
    ),
    # Python
    (r"\b(is(?: +not)?) +\w", "write `==` or `!=`; an empty option is `none`"),
    (r"(?<![\w)])('\w+')", "there is no string type; use an enum: `enum Name { a, b }`"),
    (rf"{_START}(def|void|function|fn|func) +\w+ *\(", _FUNCTION),
    (r"\bfun +\w+ *\([^()]*\) *(?::[^={]*)?(->|\{)", _FUNCTION),
    (r'\b(print|println|printf|log) *\("', "remove it: traces already show every state change"),
    (
        r"\b\d+( *(?:[mun]?s|secs?|seconds?|mins?|minutes?|ticks?)|[mh])\b(?! +(?:in|of)\b)",
        "a duration is a plain number of ticks, without a unit; say in a comment how long a tick is",
    ),
    (rf"{_START}(wait) +\d", "write `sleep 10` to wait for 10 ticks"),
    (r"\bfor +\(?\w+ *(,) *\w+\)? +in\b.*\{", "bind one name: `for k in K { let v = m[k] … }`"),
    (r"(?:=|\breturn) *(if)\b(?:(?!\bthen\b).)*\{", "write `if c then a else b`"),
    (r"\b(lambda)\b.*:", "there are no anonymous functions; declare a `fun`"),
    (r"^\s*((?:from +[\w.]+ +)?import) +\w", _IMPORT),
    (r"^(\w+ *=)(?!=)", f"{_CONSTANT}, or `var x: 0..9 = 0`"),
    (r"(?<!else)[\w)\]] +(if)\b(?:(?!then\b)[^{}])*\belse\b", "write `if c then a else b`"),
    (r"[\w)](\[[\w+ -]*:[\w+ -]*\])", "write `q[a..b]`, `q[a..]` or `q[..b]`; `b` is included"),
    (r"\b((?:set|list|dict)\(\))", "write `{}` for an empty set and `[]` for an empty sequence"),
    (
        r": *((?i:set|list|dict|map|seq|option|optional|bag)\[)",
        "write `set<T>`, `seq<T, N>` or `map<K, V>`",
    ),
    (rf"{_START}\w+ *(,) *\w+ *:?=", "assign one variable per statement; `let` keeps an old value"),
    (
        rf"{_START}(raise|throw) +\w",
        "write `throw` without a value, or `assert false` for an error",
    ),
    (rf"{_START}(del) +\w", "write `s -= x` for a set, or assign a new value"),
    (
        r"\b(for all|for each|foreach)\b",
        "write `forall x in S: p`, or `for x in S { … }` as a statement",
    ),
    (r'\b(assert *\().*, *"', 'write `assert c, "message"` without parentheses'),
    (
        r"[\w)\]] *(\^) *[\w(]",
        "write `**` for a power, or `!=` for the exclusive or of two conditions;"
        " there are no bitwise operators",
    ),
    (
        rf"{_START}(class) +\w+.*:",
        "write `role R[2] { … }` for nodes, or `record R { a: T }` for data",
    ),
    (r"\b(xor)\b", "write `!=` for two conditions; there are no bitwise operators"),
    (r"[\w)}] *(\|) *\{", "write `union`"),
    (r"\} *(except)\b", "write `catch`"),
    # C
    (rf"{_START}(for *\()(?!\w+ *,)", "write `for i in 0..N - 1 { … }`"),
    (rf"{_START}(do) *\{{", "write `while c { … }`, or `loop { … }` with `break`"),
    (r"(\((?:int|bool|unsigned|long)\)) *[\w(]", "there are no casts; write `if c then 1 else 0`"),
    (rf"{_START}(switch)\b.*", "write `match e { a => { … } else => { … } }`, or `if` for numbers"),
    (rf"{_START}(typedef)\b", "write `type Name = T`"),
    (rf"{_START}(int|bool|byte|char|short|long|unsigned) +\w+ *[=;,\[]", _VARIABLE),
    (r": *[\w.]+(\[\w*\]) *(?:=|$)", "write an array as `map<0..N - 1, T>` or `seq<T, N>`"),
    (rf"{_START}(\+\+|--)\w", "write `x += 1` or `x -= 1`"),
    (
        rf"{_START}[\w.\[\]]+ *((?:[*%|&^]|\*\*|<<|>>)=)",
        "only `+=` and `-=` exist; write `x := x * 2`",
    ),
    (rf"{_START}[\w.\[\]]+ *(<-)", "write `:=`"),
    (r"[\w)\]] *(>>>) *[\w(]", "write `>>`; for a negative 32-bit value, `(x mod 2 ** 32) >> n`"),
    (r"\w(::)\w", "write an enum member without its type: `red`"),
    (r"\b(\d{1,3}(?:[, ]\d{3})+)\b", "group the digits with `_`: `10_000`"),
    (r"\b(0[bBoO][0-9_]+)\b", "write the number in decimal or hexadecimal: `255`, `0xff`"),
    (r"\b(\d[\d_]*[eE]\+?\d+)\b", "write the digits or a power: `1_000_000`, `10 ** 6`"),
    (r"\b(\d\w*(?:_|__\w+))\b", "put a single `_` between two digits: `10_000`"),
    (
        rf"\b(?:{NUMBER})((?i:u?ll?|u|n)|_?[iu]\d+)\b",
        "remove the suffix: a number has no fixed width",
    ),
    (r"\b(0[xX]\w*[g-zG-Z]\w*|0[xX])\b", "the digits after `0x` are 0 to 9 and a to f"),
    (r"^[^{]*(?:\{[^{]*)?[\w)] *(\|) *[\w(](?!.*(?: in |=>))", INSTEAD_OF_BAR),
    # dsmc's own forms, incomplete
    (
        r"\b((?P<event>begin|end) +(?P<owner>[\w.]+\[(?:[^\[\]]|\[[^\[\]]*\])*\]))(?! *\.)",
        "write `{owner}.{event}`",
    ),
    (rf"{_START}(never +stuck) *\{{.*", _UNNAMED_GOAL),
    (rf"{_START}(never +stuck(?: +\w+)?)\b(?! *\w)(?:(?<= stuck)|(?! *\{{)).*", _NEVER_STUCK),
    (
        rf"{_START}(never_?stuck(?= +\w)|(?:no|not) +stuck|never +(?!stuck\b)\w+)[\w ]*\{{",
        _NEVER_STUCK,
    ),
    (r"(\} *never +stuck)\b", _NEVER_STUCK),
    (r"\bguarantee\b.*\) *(never_?stuck|never(?! +stuck\b)|(?:not +)?stuck)\b", _NEVER_STUCK),
    (
        r"\b(?:exists|forall|the|choose|for|pick) *(\( *\w+(?: *, *\w+)+ *\)) *in\b.*",
        "bind one name, as in `t in S`, and read the components as `t.0` and `t.1`",
    ),
    (
        r"\b(exists|forall)(?: *\(| +\w+ +in\b(?:[^:]|:=)*$).*",
        "put the condition after a colon: `exists x in S: p`, `forall x in S: p`",
    ),
    (
        r"^\s*(property|liveness) +\w+ *[{:].*\b(?:always|eventually|until)\b",
        "write `ltl name { … }`",
    ),
    (
        r"\b(on +timeout|after(?= *\(?\d)|timeout(?=(?: +\w+)?(?: +after +| +| *\( *)\d))[\w (]*",
        "write `timeout after 3 { … }` in a `receive` to wait for 3 ticks; in a role, write"
        " `timeout name when c { … }`, where `c` may test a `timer`",
    ),
    (r"\b(send *\().*,", "write `send M to p`"),
    (
        r"(?<![<\w.])[\w.]+ +[<>]=? +[\w.]+ +([<>]=?) +\w",
        "comparisons do not chain; write `a < b and b < c`",
    ),
)

#: A comment in this language, a string, or a comment of another language.
_COMMENT = (
    r'#[^\n]*|(?P<doc>""".*?""")|"[^"\n]*"|(?P<block>/\*.*?\*/|\(\*.*?\*\))'
    r"|(?P<line>(?://|\\\*|/\*|\(\*)[^\n]*|(?:^|(?<=\s))-- +[A-Za-z][^\n]*)"
)
#: What follows `//` where it divides, as in Python.
_DIVISOR = (
    r"// *(\d+|\(.*|[A-Za-z]|[A-Z_]+|[\w.]+ *[-+*=<>!)}\]].*|\d+ *(and|or|to|of)\b.*) *(#.*)?"
)


def blank_foreign_comments(source: Source) -> tuple[str, list[Diagnostic]]:
    """Return the text with spaces in place of other languages' comments, and an error for each."""
    errors = []

    def blank(match: re.Match[str]) -> str:
        text = match[0]
        is_foreign = match.lastgroup is not None
        _, _, line_before = source.text[: match.start()].rpartition("\n")
        follows_operand = re.search(r"[\w)\]] *$", line_before)
        is_division = follows_operand and re.fullmatch(_DIVISOR, text)
        if is_division or not is_foreign:
            return text

        sign = '"""' if match["doc"] else text[:2]
        span = Span(source, match.start(), match.start() + len(sign))
        help = "begin each line of a comment with `#`, or with `##` to document a declaration"
        if sign == "//" and line_before.strip():
            help += "; integer division is `div`"
        errors.append(Diagnostic("D106", f"`{sign}` does not begin a comment", span, help=help))
        return re.sub(r"[^\n]", " ", text)

    return re.sub(_COMMENT, blank, source.text, flags=re.DOTALL | re.MULTILINE), errors


def explain_habits(errors: Iterable[Diagnostic], text: str) -> Iterator[Diagnostic]:
    """Yield the errors, with one hint in place of those on a line that shows a known habit.

    `text` is the source as it was parsed.
    """
    lines = text.split("\n")
    colon_by_line = _find_python_blocks(lines)
    explained_lines: set[int] = set()
    for error in errors:
        if error.code not in _SYNTAX_ERRORS:
            yield error
        elif colon := _find_python_colon(error.span, lines, colon_by_line):
            if colon.line not in explained_lines:
                explained_lines.add(colon.line)
                yield Diagnostic("D102", "`:` does not begin a block", colon, help=_BRACES)
        elif error.span.line not in explained_lines:
            code, _, _ = lines[error.span.line - 1].partition("#")
            habit = _find_habit(error, code)
            if habit or _is_unknown_sign(error):  # the other errors of the line only follow from it
                explained_lines.add(error.span.line)
            yield habit or error


def _is_unknown_sign(error: Diagnostic) -> bool:
    """Is it the error of a sign for which this language has no direct replacement?"""
    return error.code == "D101" and not re.fullmatch(r"write `(not )?\S+`", error.help)


def _find_python_blocks(lines: list[str]) -> dict[int, int]:
    """Return, for each line of a block in Python's style, the offset of the outermost block's colon."""
    colon_by_line = {}
    line_start = 0
    colon: int | None = None  # that of the current block
    head_indent = 0
    for number, line in enumerate(lines, 1):
        code = line.partition("#")[0].rstrip()
        indent = len(code) - len(code.lstrip())
        if code and indent <= head_indent:
            colon = None
        if colon is None:
            head = re.fullmatch(rf"\s*{_PYTHON_HEAD}", code)
            if head and not _is_among_fields(lines, number):
                colon = line_start + head.start(1)
                head_indent = indent
        if colon is not None:
            colon_by_line[number] = colon
        line_start += len(line) + 1
    return colon_by_line


def _find_python_colon(error: Span, lines: list[str], colon_by_line: dict[int, int]) -> Span | None:
    """Return the colon of the indented block around an error, or of a block on one line."""
    if colon := colon_by_line.get(error.line):
        return Span(error.source, colon, colon + 1)
    if error.text != ":":
        return None
    _, column = error.source.position(error.start)
    up_to_colon = lines[error.line - 1][:column]
    is_head = re.search(rf"{_START}(?!for +\w+ *:){_PYTHON_HEAD}$", up_to_colon)
    return error if is_head and not _is_among_fields(lines, error.line) else None


def _is_among_fields(lines: list[str], number: int) -> bool:
    """Does a line begin inside the fields of a record, or inside parentheses?"""
    code_before = re.sub("#.*", "", "\n".join(lines[: number - 1]))
    return bool(re.search(_IN_FIELDS, code_before))


def _find_habit(error: Diagnostic, line: str) -> Diagnostic | None:
    """Return the hint of the first habit that matches at an error in a line."""
    source = error.span.source
    _, column = source.position(error.span.start)
    index = column - 1
    line_start = error.span.start - index
    without_strings = re.sub(r'(?<=")[^"]*(?=")', lambda string: " " * len(string[0]), line)
    for pattern, help in _HABITS:
        for match in re.finditer(pattern, without_strings):
            if _is_at(match, index):
                span = Span(source, line_start + match.start(1), line_start + match.end(1))
                problem = "needs a name" if help == _UNNAMED_GOAL else "is not valid syntax"
                parts = match.groupdict()  # the help may quote the named groups of its pattern
                advice = help.format(**parts) if parts else help
                return Diagnostic("D102", f"`{span.text}` {problem}", span, help=advice)
    return None


def _is_at(match: re.Match[str], index: int) -> bool:
    """Is an index inside a match, or at the token after it?"""
    between = match.string[match.end() : index]
    return match.start() <= index and bool(re.fullmatch(r"\w*\s*", between))
