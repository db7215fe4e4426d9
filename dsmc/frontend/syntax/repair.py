"""Parsing that goes on after a mistake, and says what to write instead.

A part that the parser refuses (the smallest statement or declaration around the token it stopped
at) is replaced by one BROKEN token, which the grammar accepts wherever such a part may stand; then
the file is parsed again. So every mistake of a file is reported in one run, each of them once.
A word of the language that stands where a name should is read as one, so that it is reported once.
"""

from __future__ import annotations

import unicodedata
from collections.abc import Iterable

from lark import Lark, Token

from dsmc.base.diagnostics import Diagnostic, Note, Problems
from dsmc.base.source import Source, Span
from dsmc.frontend.syntax.elsewhere import meant
from dsmc.frontend.syntax.layout import UNSEEN
from dsmc.frontend.syntax.recognize import Recognizer
from dsmc.frontend.syntax.tree import Tree, make_tree

_MAX_MISTAKES = 100


def parse_tokens(
    lark: Lark, tokens: list[Token], source: Source, problems: Problems
) -> tuple[Tree, list[Token]]:
    """The parse tree, and the tokens that it lacks or that had to be read as something else."""
    if tree := make_tree(lark, tokens):
        return tree, []
    from dsmc.frontend.syntax.context import explain_unfinished
    from dsmc.frontend.syntax.message_options import explain_misplaced_option
    from dsmc.frontend.syntax.suggest import explain, explain_form, word_for_name

    wrong: list[Token] = []
    words: set[str] = set()
    for _ in range(_MAX_MISTAKES):
        at = _stop(lark, tokens)
        if at is None:
            return _tree(lark, tokens), wrong
        is_known_name = at < len(tokens) and tokens[at] in words
        unfinished = None if is_known_name else explain_unfinished(lark, tokens, at, source)
        misplaced = explain_misplaced_option(lark, tokens, at, source)
        word = None if unfinished or misplaced else _word_for_name(lark, tokens, at, words)
        form = None if word is None else explain_form(tokens, word, source)
        if word is not None and not form:
            problems.extend([] if tokens[word] in words else [word_for_name(tokens[word], source)])
            words.add(str(tokens[word]))
            name = Token.new_borrow_pos("NAME", str(tokens[word]), tokens[word])
            wrong.append(name)
            tokens = [*tokens[:word], name, *tokens[word + 1 :]]
            continue
        if at == len(tokens) or not _is_repair(tokens[at], source):
            problems.extend([unfinished or misplaced or form or explain(lark, tokens, at, source)])
        start, end = _part_around(tokens, at)
        wrong += tokens[start:end]
        tokens = [*tokens[:start], _broken(tokens, start, end, source), *tokens[end:]]
    return _tree(lark, []), [*wrong, *tokens]


def _is_repair(token: Token, source: Source) -> bool:
    """Does the token stand for an error that is already reported, such as a missing brace?"""
    is_missing = token.value == "}" and source.text[token.start_pos : token.end_pos] != "}"
    return is_missing or token.type == "BROKEN"


def unknown_text(token: Token, source: Source) -> tuple[Diagnostic, Token | None]:
    """The problem of a sign that means nothing in the language, and the token that was meant."""
    span = Span(source, token.start_pos or 0, token.end_pos or 0)
    other, help = meant(token, source.text[: span.start], source.text[span.end :])
    if span.text == "#":
        return Diagnostic("D107", "`#` begins a comment, not an inequality", span, help=help), other
    shown = f"`{token}`"
    if not (token.isascii() and token.isprintable()):  # invisible, or a look-alike
        name = f"U+{ord(token[0]):04X} {unicodedata.name(token[0], '')}".rstrip()
        shown = f"{shown} ({name})" if token.isprintable() else name
    return Diagnostic("D101", f"invalid character {shown}", span, help=help), other


# ---------------------------------------------------------------- one attempt


def _stop(lark: Lark, tokens: list[Token]) -> int | None:
    """The index of the token that cannot stand where it does; None if there is none."""
    reader = Recognizer(lark)
    at = reader.read_all(token.type for token in tokens)
    return None if at == len(tokens) and reader.ends() else at


def _tree(lark: Lark, tokens: list[Token]) -> Tree:
    """The parse tree of tokens that can be parsed."""
    tree = make_tree(lark, tokens)
    assert tree is not None
    return tree


def _word_for_name(lark: Lark, tokens: list[Token], at: int, known: set[str]) -> int | None:
    """The index of a word that was meant as a name: the parser stopped there, or just after one that
    is known to be, or stands where a label does, or might have begun a formula.
    """
    from dsmc.frontend.syntax.suggest import is_word_for_name

    before = tokens[at - 1] if at else None
    is_label = at < len(tokens) and tokens[at].type == "COLON"
    maybe = before is not None and (is_label or before in known or before.type in ("NEXT", "OLD"))
    if maybe and is_word_for_name(lark, tokens, at - 1):
        return at - 1
    return at if is_word_for_name(lark, tokens, at) else None


# ---------------------------------------------------------------- what to leave out


def _part_around(tokens: list[Token], at: int) -> tuple[int, int]:
    """The first and last index of the smallest part around a token that is not broken yet."""
    start, end = _edge(tokens, at, -1), _edge(tokens, at, 1)
    kinds = [token.type for token in tokens[: at + 1]]
    if kinds.count("_RBRACE") > kinds.count("_LBRACE"):  # a stray brace closes no block
        return start, _edge(tokens, at + 1, 1)
    while (start > 0 or end < len(tokens)) and all(t.type == "BROKEN" for t in tokens[start:end]):
        before, after = tokens[start - 1 : start], tokens[end : end + 1]
        is_block = all(t.type != "_SEP" for t in (*before, *after))
        if is_block or (before and before[0].type == "_SEP"):
            start = _edge(tokens, start - 1, -1)
        if is_block or (after and after[0].type == "_SEP"):
            end = _edge(tokens, end + 1, 1)
    return start, end


def _edge(tokens: list[Token], at: int, step: int) -> int:
    """From `at` on, where the part ends: at a separator or at the brace of the block around it."""
    enter, leave = ("_RBRACE", "_LBRACE") if step < 0 else ("_LBRACE", "_RBRACE")
    depth = 0
    i = at - 1 if step < 0 else at
    while 0 <= i < len(tokens):
        kind = tokens[i].type
        if depth == 0 and kind in ("_SEP", leave):
            break
        depth += (kind == enter) - (kind == leave)
        i += step
    return max(0, i + 1 if step < 0 else min(i, len(tokens)))


def _broken(tokens: list[Token], start: int, end: int, source: Source) -> Token:
    part = tokens[start:end]
    if not part:
        return Token("BROKEN", "", len(source.text), 1, 1, 1, 1, len(source.text))
    first, last = part[0], part[-1]
    text = source.text[first.start_pos : last.end_pos]
    return Token(
        "BROKEN",
        text,
        first.start_pos,
        first.line,
        first.column,
        last.end_line,
        last.end_column,
        last.end_pos,
    )


# ---------------------------------------------------------------- braces
# Missing braces, put where the indentation says.
#
# Where blocks end is said by braces alone, so a text whose braces have partners is left as it is. In one
# whose braces have not, the indentation is the best witness of where one was forgotten.

#: What begins with one of these is a declaration, or a member of a role: it stands in no statement.
_DECLARATIONS = frozenset(
    "ACTION ALWAYS ASSUME BUFFERED CLOCK CONST ENUM EVENTUALLY EXPLORE FAULTS FINAL FUN GHOST"
    " GUARANTEE HISTORY IMPORT INIT INVARIANT LAW LTL MESSAGE MODEL NETWORK OBJECT ON PROC PROCESS"
    " QUIESCENT REACHABLE RECORD ROLE SCENARIO SPEC STABLE START STRONG SYMBOLS TIMEOUT TRANSITION"
    " TYPE VAR VOLATILE".split()
)


def mended(tokens: list[Token], source: Source) -> tuple[list[Token], list[Diagnostic]]:
    """The tokens with the closing braces that are missing, and what is to be said of them."""
    depth = 0
    for token in tokens:
        depth += (token.type == "LBRACE") - (token.type == "RBRACE")
        if depth < 0:
            return tokens, []
    return _Mended(source).all(tokens) if depth else (tokens, [])


class _Mended:
    def __init__(self, source: Source) -> None:
        self._source = source
        self._open: list[tuple[Token, int]] = []  # braces, and how far their lines are indented
        self._out: list[Token] = []
        self._problems: list[Diagnostic] = []

    def all(self, tokens: Iterable[Token]) -> tuple[list[Token], list[Diagnostic]]:
        """The tokens with what is missing."""
        line, indented = 0, 0
        for token in tokens:
            if token.type not in UNSEEN:
                if token.line != line:
                    line, indented = token.line or 0, (token.column or 1) - 1
                    self._close(self._missing_before(token, indented), token)
                self._count(token, indented)
            self._out.append(token)
        self._close(len(self._open), None)
        return self._out, self._problems

    def _missing_before(self, token: Token, indented: int) -> int:
        """How many of the open braces should be closed before a token that begins a line."""
        if token.type in _DECLARATIONS:
            return sum(level >= indented for _, level in self._open)
        if token.type != "RBRACE" or all(level != indented for _, level in self._open):
            return 0
        return sum(level > indented for _, level in self._open)

    def _count(self, token: Token, indented: int) -> None:
        if token.type == "LBRACE":
            self._open.append((token, indented))
        elif token.type == "RBRACE" and self._open:
            self._open.pop()

    def _close(self, count: int, noticed: Token | None) -> None:
        if not count:
            return
        self._problems.append(_never_closed(self._open[-1][0], noticed, self._source))
        del self._open[-count:]
        place = len(self._out)
        while place and self._out[place - 1].type in UNSEEN:
            place -= 1
        braces = [Token.new_borrow_pos("RBRACE", "}", self._out[place - 1])] * count
        self._out[place:place] = braces


def _never_closed(brace: Token, noticed: Token | None, source: Source) -> Diagnostic:
    end = len(source.text.rstrip())
    here = Span(source, end - 1, end)
    if noticed is not None:
        here = Span(source, noticed.start_pos or 0, noticed.end_pos or 0)
    return Diagnostic(
        "D103",
        "`{` is never closed",
        Span(source, brace.start_pos or 0, brace.end_pos or 0),
        "no matching `}`",
        "add the missing `}`",
        (Note(here, "detected here"),),
    )
