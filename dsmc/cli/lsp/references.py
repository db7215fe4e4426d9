"""The uses of a name in all related files, and the edits that rename it.

The resolver gives the meaning of most names. Where that depends on a type, as for `p.x` when two roles have
an `x`, the type checker decides: a use belongs to a declaration if renaming that breaks it.
"""

from __future__ import annotations

import re
import string
from collections.abc import Iterable, Iterator
from pathlib import Path

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Span
from dsmc.checker.expectations import with_unknown
from dsmc.cli.lsp.document import Document, Names
from dsmc.frontend.syntax.parser import reserved_words, tokenize
from dsmc.frontend.typecheck.program import check_spec


class RenameError(Exception):
    """The name cannot be changed without changing the meaning. The text says why."""


def find_declaration(document: Document, word: Span) -> Span | None:
    """Return the place where the word is declared."""
    names = Names(document, word)
    places = [symbol.place for symbol in names.resolve()]
    if len(places) == 1 and not names.depends_on_type:
        return places[0]
    return next((p for p in places if _key(word) in map(_key, find_uses(document, p))), None)


def find_uses(document: Document, declaration: Span) -> list[Span]:
    """Return every occurrence of a declared name, including the declaration."""
    documents = _list_related(document, declaration)
    uses: set[Span] = set()
    doubtful: set[Span] = set()
    for related, word in _list_words(documents, declaration.text):
        names = Names(related, word)
        places = [_key(symbol.place) for symbol in names.resolve()]
        if places == [_key(declaration)]:
            uses.add(word)
        may_be_use = not places or _key(declaration) in places
        if may_be_use and (word not in uses or names.depends_on_type):
            doubtful.add(word)

    # Rename the uses on trial. A new error at a doubtful word shows that it was judged wrongly.
    unused = _find_unused_name(documents, declaration.text)
    known = {_key(error.span) for error in _list_errors(documents)} if doubtful else set()
    while doubtful and unused:
        errors = _list_errors(_apply(documents, uses, unused))
        ends = {(d.span.source.name, d.span.end) for d in errors if _key(d.span) not in known}
        misjudged = {word for word in doubtful if (word.source.name, word.end) in ends}
        if not misjudged:
            break
        uses ^= misjudged
        doubtful -= misjudged
    return sorted(uses, key=_key)


def find_renamable(document: Document, word: Span | None) -> Span:
    """Return the declaration of a word that can be renamed. Raises `RenameError`."""
    declaration = find_declaration(document, word) if word and word.text else None
    if declaration is None:
        raise RenameError("there is no declared name here")
    if not Path(declaration.source.name).is_absolute():
        raise RenameError(f"`{declaration.text}` belongs to dsmc's library")
    return declaration


def plan_rename(document: Document, word: Span | None, name: str) -> list[Span]:
    """Return the places at which to write the new name. Raises `RenameError`."""
    declaration = find_renamable(document, word)
    if not re.fullmatch(r"[A-Za-z_]\w*", name, re.ASCII) or name in reserved_words():
        raise RenameError(f"`{name}` is not a valid name")
    documents = _list_related(document, declaration)
    for related in documents:
        if related.parsed.problems and declaration.text in related.source.text:
            raise RenameError(f"fix the syntax error at {related.parsed.problems[0].span} first")

    uses = find_uses(document, declaration)
    renamed = _apply(documents, uses, name)
    known = {(d.code, d.span.source.name, d.span.line) for d in _list_errors(documents)}
    for error in _list_errors(renamed):
        if (error.code, error.span.source.name, error.span.line) not in known:
            raise RenameError(f"renaming would cause an error at {error.span}: {error.message}")

    # The new name must neither capture a use nor lose one. Earlier uses have shifted its declaration.
    file = declaration.source.name
    earlier = sum(use.source.name == file and use.start < declaration.start for use in uses)
    start = declaration.start + earlier * (len(name) - len(declaration.text))
    home = next(related for related in renamed if related.source.name == file)
    moved = Span(home.source, start, start + len(name))
    if len(find_uses(home, moved)) != len(uses):
        raise RenameError(
            f"`{name}` already has another meaning where `{declaration.text}` is used"
        )
    return uses


def _key(span: Span) -> tuple[str, int, int]:
    return span.source.name, span.start, span.end


def _list_related(document: Document, declaration: Span) -> list[Document]:
    """Return the files that can see a declaration. Those of the library have relative names."""
    path = Path(declaration.source.name)
    home = document.open(path) if path.is_absolute() else document
    files = (Path(p.source.name) for job in (*home.jobs, *home.contexts) for p in job.files)
    paths = dict.fromkeys((document.path, home.path, *home.users, *filter(Path.is_absolute, files)))
    return [document.open(path) for path in paths]


def _list_words(documents: Iterable[Document], name: str) -> Iterator[tuple[Document, Span]]:
    for document in documents:
        for token in tokenize(document.source) if name in document.source.text else ():
            if token.value == name:
                yield document, Span(document.source, token.start_pos or 0, token.end_pos or 0)


def _find_unused_name(documents: Iterable[Document], like: str) -> str:
    """Return a name of the same length, so that all offsets stay valid."""
    used = {word for document in documents for word in re.findall(r"\w+", document.source.text)}
    names = (letter + like[1:] for letter in string.ascii_uppercase + string.ascii_lowercase)
    return next((name for name in names if name not in used | reserved_words()), "")


def _apply(documents: list[Document], places: Iterable[Span], name: str) -> list[Document]:
    """Return the documents with the name written at each place."""
    texts = {
        **documents[0].texts,
        **{document.path: document.source.text for document in documents},
    }
    for place in sorted(places, key=_key, reverse=True):
        path = Path(place.source.name)
        texts[path] = texts[path][: place.start] + name + texts[path][place.end :]
    return [Document(document.path, texts, document.index) for document in documents]


def _list_errors(documents: Iterable[Document]) -> Iterator[Diagnostic]:
    """Yield the errors of the outermost files. The others are checked as parts of them."""
    for document in documents:
        yield from document.parsed.problems
        for job in (job for job in document.jobs if job.name or not document.contexts):
            yield from with_unknown(job, check_spec(job.files, job.instance).problems)
