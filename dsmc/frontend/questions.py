"""Conditions that the user types on the command line or in the explorer, and not in a spec.

Example: `--invariant 'x < 3'` becomes a further file of the job, with the text
`invariant asked_invariant { x < 3 }`. From there on it is an ordinary property, so every engine and
reduction handles it, and the keys of the cache and of checkpoints contain it.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Container, Iterator, Sequence
from contextlib import contextmanager
from itertools import count

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import Source, Span
from dsmc.frontend.compile import program_of
from dsmc.frontend.project import AskedProperty, Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed, parse
from dsmc.frontend.syntax.spans import join_lines
from dsmc.frontend.typecheck.models import AcceptUnused, ExpectAll, ExpectProperty


class Question(Frozen):
    """An expression as it was `typed`, and a file that declares a property with it at some `offset`."""

    typed: Source
    parsed: Parsed
    offset: int

    @property
    def declaration(self) -> ast.Formula | ast.Witness:
        """The property around the expression."""
        (item,) = self.parsed.file.items
        assert isinstance(item, ast.Formula | ast.Witness)
        return item

    @property
    def text(self) -> str:
        """The expression on one line, without comments."""
        _, _, block = join_lines(self.declaration.span).partition("{")
        return block.removesuffix("}").strip()

    @contextmanager
    def locate_errors(self) -> Iterator[None]:
        """Make the errors of the block quote what was typed, without the declaration around it."""
        try:
            yield
        except Mistakes as errors:
            raise Mistakes(tuple(map(self._move_error, errors.diagnostics))) from None

    def _move_error(self, error: Diagnostic) -> Diagnostic:
        notes = tuple(replace(note, span=self._move_span(note.span)) for note in error.notes)
        return replace(error, span=self._move_span(error.span), notes=notes)

    def _move_span(self, span: Span) -> Span:
        if span.source is not self.parsed.source:
            return span
        length = len(self.typed.text)
        start = min(max(span.start - self.offset, 0), length)
        end = min(max(span.end - self.offset, 0), length)
        return Span(self.typed, start, end)


def parse_question(origin: str, keyword: str, name: str, text: str) -> Question:
    """Parse a text as the condition of a property. `origin` is its file name. Raises `Mistakes`."""
    question = _wrap(origin, keyword, name, text)
    typed = question.typed
    errors = question.parsed.problems
    # The parser's advice would mislead if it blames the added braces, or takes the text for statements.
    inside = range(question.offset, question.offset + len(typed.text))
    own_errors = tuple(error for error in errors if error.span.start in inside)
    if own_errors and ";" not in text:
        with question.locate_errors():
            raise Mistakes(own_errors)
    if errors or len(question.parsed.file.items) != 1:
        whole = Span(typed, 0, len(typed.text))
        raise Mistakes((Diagnostic("D722", "expected one complete expression", whole),))
    return question


@functools.lru_cache(maxsize=64)
def _wrap(origin: str, keyword: str, name: str, text: str) -> Question:
    """All models get the same sources, so that an error which they share is reported once."""
    text = re.sub("[\ud800-\udfff]", "\ufffd", text)  # an argument need not be valid UTF-8
    opening = f"{keyword} {name} {{ "
    # The line break ends a comment, which would hide the brace.
    parsed = parse(Source(origin, f"{opening}{text}\n}}"))
    return Question(Source(origin, text), parsed, len(opening))


def add_conditions(job: Job, invariants: Sequence[str], goals: Sequence[str]) -> Job:
    """Return the job with a further property for each condition, listed in `asked`. Raises `Mistakes`."""
    for text in invariants:
        job = _add_property(job, "invariant", "invariant", text)
    for text in goals:
        job = _add_property(job, "reach", "reachable", text)
    return _adapt_expectations(job) if job.asked else job


def _add_property(job: Job, option: str, keyword: str, text: str) -> Job:
    program = program_of(job)
    name = _find_free_name(f"asked_{option}", "_", program.declared)
    # Files are identified by their names, in the cache key too.
    origin = _find_free_name(f"--{option}", " ", {file.source.name for file in job.all_files})
    question = parse_question(origin, keyword, name, text)

    position = len(job.asked)  # in the order given, and before the spec, which must be last
    files = (*job.files[:position], question.parsed, *job.files[position:])
    job = replace(job, files=files, asked=(*job.asked, AskedProperty(keyword, name, question.text)))
    try:
        with question.locate_errors():
            program_of(job)
    except Mistakes as errors:
        if question.text not in program.declared:
            raise
        help = f"to check that property, write `--property {question.text}`"
        raise Mistakes((replace(errors.diagnostics[0], help=help),)) from None
    return job


def _find_free_name(stem: str, separator: str, taken: Container[str]) -> str:
    if stem not in taken:
        return stem
    numbered = (f"{stem}{separator}{number}" for number in count(2))
    return next(name for name in numbered if name not in taken)


def _adapt_expectations(job: Job) -> Job:
    """Expect the asked properties to hold, and drop the lines that need a check of the whole model.

    A line about one property stays, since it applies only if that property is checked too.
    """
    kept = [line for line in job.expectations if isinstance(line, ExpectProperty | ExpectAll)]
    if kept:  # a model without any line expects everything to hold
        for asked in job.asked:
            word = "holds" if asked.keyword == "invariant" else "reachable"
            kept.append(ExpectProperty(asked.name, word, steps=None))
    acceptances = tuple(line for line in job.acceptances if not isinstance(line, AcceptUnused))
    return replace(job, expectations=tuple(kept), acceptances=acceptances)
