"""Quotes the source code of a spec. It reads code only with the language's own lexer and parser."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache

from dsmc.base.frozen import Node
from dsmc.base.source import Source, Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse, tokenize
from dsmc.traces.record.phrases import Arguments, Code, Part, Phrase, list_parts, list_terms, quote

#: A line that ends in one of the first words, or precedes one of the second, continues a statement.
_CONTINUED, _CONTINUING = ("{", "(", ",", "and", "or"), ("}", "when", "and", "or")


def said(span: Span) -> str:
    """Return the code of a span on one line."""
    return join_spaces(span.text)


def join_spaces(code: str) -> str:
    """Return code with one space for each stretch of white space."""
    return " ".join(code.split())


@lru_cache(maxsize=4096)
def list_tokens(code: str) -> tuple[str, ...]:
    """Return the tokens of some code, including its spaces and comments."""
    return tuple(str(token) for token in tokenize(Source("", code)))


def list_words(code: str) -> list[str]:
    """Return the tokens of some code that are not white space."""
    return [token for token in list_tokens(code) if not token.isspace()]


def begins_with(code: str, *words: str) -> bool:
    """Are these the first tokens of some code?"""
    return tuple(list_words(code)[: len(words)]) == words


def is_path(code: str) -> bool:
    """Is some code only a name, which may be qualified?"""
    tokens = list_tokens(code)
    return bool(tokens) and all(token == "." or token.isidentifier() for token in tokens)


def list_mentions(text: str) -> set[str]:
    """Return the names in the code of a text, and its nodes and other simple values."""
    found = {term.head for term in list_terms(text) if not term.items}
    for part in list_parts(text):
        if isinstance(part, Arguments):
            found.update(one.name for one in part.items)
        elif isinstance(part, Code):
            tokens = list_tokens(part.text)
            for n, token in enumerate(tokens):
                is_numbered = is_dot_and_number(tokens[n + 1 : n + 3])
                found.add("".join(tokens[n : n + 3]) if is_numbered else token)
    return found


def is_dot_and_number(tokens: Sequence[str]) -> bool:
    """Do the tokens select a node of a role, as `.1` does?"""
    return len(tokens) == 2 and tokens[0] == "." and tokens[1].isdigit()


def substitute_names(code: str, names: Mapping[str, Part]) -> Phrase:
    """Replace the names in some code, other than those of fields and of its own quantifiers."""
    words = list_words(code)
    bound = {
        words[n + 1] for n, word in enumerate(words[:-1]) if word in ("for", "forall", "exists")
    }
    parts: list[Part] = []
    pending, previous = "", ""
    for token in list_tokens(code):
        if token in names and token not in bound and previous != ".":
            parts += [Code(pending), names[token]]
            pending = ""
        else:
            pending += token
        previous = token
    return Phrase(*parts, Code(pending))


def quote_if_long(code: str) -> str:
    """Return code in backticks, unless it has no spaces."""
    return quote(code) if any(map(str.isspace, code)) else code


def join_lines(code: str) -> str:
    """Return code on one line, without its comments."""
    text, gap, previous = "", "", ""
    for token in list_tokens(code):
        if token in ("\n", ";"):
            gap = "; "
        elif token.isspace() or token[0] == "#":
            gap = gap or " "
        else:
            if gap and (previous in _CONTINUED or token in _CONTINUING):
                gap = " "
            text += gap + token if text else token
            gap, previous = "", token
    return text


def cut_short(code: str, length: int) -> str:
    """Return code that is longer than `length` up to its last space that fits, and an ellipsis."""
    if len(code) <= length:
        return code
    end = max((n for n in range(length) if code[n].isspace()), default=0)
    return f"{code[:end]} …"


def find_syntax(span: Span) -> Node | None:
    """Return the branch, loop or declaration with a body that begins where a span does."""
    return _index_syntax(span.source).get(span.start) if span.source.name else None


def find_head(node: Node) -> Span:
    """Return the code of a statement before its first block, or all of it if it has none."""
    starts = [one.span.start for one in _walk(node) if isinstance(one, ast.Block)]
    return node.span._replace(end=min(starts, default=node.span.end))


def list_statements(block: ast.Block) -> list[Node]:
    """Return the statements of a block and of the blocks inside it, in the order of the source."""
    found = [item for one in _walk(block) if isinstance(one, ast.Block) for item in one.items]
    return sorted(found, key=lambda statement: statement.span.start)


@lru_cache(maxsize=8)
def _index_syntax(source: Source) -> dict[int, Node]:
    found: dict[int, Node] = {}
    for node in _walk(parse(source).file):
        if isinstance(node, ast.IfStatement) or isinstance(getattr(node, "body", None), ast.Block):
            found.setdefault(node.span.start, node)
    return found


def _walk(syntax: object) -> Iterator[Node]:
    if isinstance(syntax, Node):
        yield syntax
        for field in syntax._fields:
            yield from _walk(getattr(syntax, field))
    elif isinstance(syntax, tuple):
        for one in syntax:
            yield from _walk(one)
