"""`dsmc test --update`: rewrites the numbers in `expect` lines."""

from __future__ import annotations

import difflib
import errno
import io
from collections.abc import Iterator, Sequence
from pathlib import Path

from dsmc.base.files import write_named_file
from dsmc.base.frozen import replace
from dsmc.base.source import Source, decode
from dsmc.base.text import decode_text, encode_like
from dsmc.checker.expectations import describe_count, surprises_in
from dsmc.checker.options import Report
from dsmc.frontend.syntax.parser import tokenize
from dsmc.frontend.typecheck.models import Expectation, ExpectCount, ExpectProperty
from dsmc.reports.cases import Update


def find_updates(report: Report) -> tuple[Update, ...]:
    """Return the changes that make a model pass, or none if new numbers are not enough.

    The counts of a spec with a wrong verdict, or of an incomplete search, are not worth recording.
    """
    steps = {r.name: r.steps for r in report.results if r.steps is not None}
    updates: list[Update] = []
    revised: list[Expectation] = []
    for expectation in report.job.expectations:
        match expectation:
            case ExpectCount(what, old) if (new := getattr(report.statistics, what)) != old:
                updates.append(Update(expectation.span, new))
                expectation = replace(expectation, number=new)
            case ExpectProperty(name, _, int(old)) if (new := steps.get(name, old)) != old:
                updates.append(Update(expectation.span, new))
                expectation = replace(expectation, steps=new)
        revised.append(expectation)

    job = replace(report.job, expectations=tuple(revised))
    names = tuple(prop.name for prop in report.system.properties)
    remaining = surprises_in(job, report.results, report.statistics, names)
    counts = set(map(describe_count, report.job.expectations))
    explains_all = not remaining and all(
        surprise.expected in counts for surprise in report.surprises
    )
    return tuple(updates) if explains_all and not report.interrupted else ()


def apply_updates(path: Path, updates: Sequence[Update]) -> str:
    """Rewrite a file, keeping all its other bytes, and return the diff. Raises `OSError`."""
    source = updates[0].span.source
    data = path.read_bytes() if path.is_file() else b""
    if not _has_text(data, source.text):
        raise OSError(errno.EBUSY, "not updated, because it changed during the run", str(path))
    lines = io.StringIO(decode_text(data), newline="").readlines()
    for offset, length, text in sorted(_list_edits(source, updates), reverse=True):
        row, column = source.position(offset)
        line = lines[row - 1]
        byte_order_mark = len(line) - len(line.lstrip("\ufeff"))
        start = byte_order_mark + column - 1
        lines[row - 1] = line[:start] + text + line[start + length :]
    updated = encode_like(data, "".join(lines))
    write_named_file(path, updated)
    before, after = (text.removesuffix("\n").split("\n") for text in (source.text, decode(updated)))
    return "\n".join(difflib.unified_diff(before, after, str(path), str(path), lineterm=""))


def _has_text(data: bytes, text: str) -> bool:
    try:
        return decode(data) == text
    except UnicodeError:
        return False


def _list_edits(source: Source, updates: Sequence[Update]) -> Iterator[tuple[int, int, str]]:
    """Yield the offset, length and new text of each number, and of the unit that follows it."""
    tokens = [token for token in tokenize(source) if token.type != "SPACE"]
    for update in updates:
        following = (token for token in tokens if (token.start_pos or 0) >= update.span.end)
        number = next(token for token in following if token.type == "INT")
        yield number.start_pos or 0, len(number), str(update.number)
        unit = next(following)
        if unit in ("step", "steps"):
            yield unit.start_pos or 0, len(unit), "step" if update.number == 1 else "steps"
