"""Recognises the files that `--out` wrote, and removes those whose property has no trace any more.

A file is recognised by its name and its content, so no list of files has to be kept beside them.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from dsmc.base.files import may_replace
from dsmc.base.frozen import Frozen
from dsmc.checker.expectations import find_expected_class
from dsmc.checker.options import Report
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.reports.trace_owners import add_image_text
from dsmc.traces.formats import FORMATS

#: How the headline of a trace continues after the name of its property, or else begins.
_NAMED = r"( is (violated|reached|possible|not possible|not proved)|: the action is taken)"
_UNNAMED = (
    r"deadlock (after|in)|an assertion fails in step|a value is undefined or out of range"
    r"|the code differs from the spec"
)
_IMAGE_MARK = b"Software\0dsmc"
#: By suffix, what every release has written in its traces, histories, cycles and lattices.
_SIGNATURES = {
    ".txt": rb"\A(.+\n){1,3}\n(.*\n)?   0    |\A\S+ is violated: .+\n  \S",
    ".svg": rb"(?s)\A<svg .{,1000}Menlo, Consolas, .DejaVu Sans Mono|<title>(cycle|lattice)</title>",
    ".dot": rb'\Adigraph ((cycle|lattice) \{|".*" \{\n  graph '
    rb"\[(generator=dsmc|layout=(nop2|neato, splines=line)),)",
    ".json": rb'\A\{\n ("format": "dsmc-trace|"#meta": \{\n  "format": "ITF",\n.*\n  "description")',
    ".mmd": rb"\AsequenceDiagram\n  participant n0 as ",
    ".html": " · dsmc</title>|<title>\\S+: \\S+ is violated: ".encode(),
    ".png": _IMAGE_MARK,
    ".pdf": _IMAGE_MARK,
}


class Settled(Frozen):
    """The properties of a model whose old traces are stale. `folder` is the name of their folder.

    An assertion is named after its line, so with `assertions` all but the `kept` ones are stale.
    """

    folder: str
    spec: str
    names: frozenset[str]
    assertions: bool
    kept: frozenset[str]
    #: Every old trace in the folder is stale, whatever its name.
    is_whole_folder: bool = False
    #: The file of the model. The traces of other files are never stale.
    source: Path | None = None


def find_settled(
    model: str,
    system: y.System,
    results: Iterable[Result],
    *,
    traces: bool,
    source: Path | None = None,
) -> Settled:
    """Return the decided properties, except those whose new `traces` are written."""
    results = tuple(results)
    unknown = {result.name for result in results if result.verdict is Verdict.UNKNOWN}
    kept = frozenset(unknown)
    if traces:
        kept |= {result.name for result in results if result.trace}
    names = frozenset(result.name for result in results)
    if not unknown:  # a report omits `no_range_error` if that holds
        names |= {prop.name for prop in system.properties if isinstance(prop, y.NoError)}

    return Settled(
        folder=model or system.title,
        spec=system.title,
        names=names - kept,
        assertions=not unknown,
        kept=kept,
        source=source,
    )


def name_class_folder(job: Job) -> str:
    """Return the name of the folder for the runs that contradict a model's `expect cap`."""
    return f"{job.name}-cap"


def find_settled_class(report: Report) -> Settled | None:
    """Return the folder of the runs that contradict `expect cap`, if a check has decided that line."""
    expected = find_expected_class(report.job)
    if expected is None:
        return None
    from dsmc.checker.comparison.cap.pins import (
        is_class_decided,  # other checks need not load the analysis
    )

    if not is_class_decided(report, expected):
        return None
    return _settle_folder(report, name_class_folder(report.job))


def _settle_folder(report: Report, folder: str) -> Settled:
    """Declare every old trace in a folder stale."""
    return Settled(
        folder=folder,
        spec=report.system.title,
        names=frozenset(),
        assertions=False,
        kept=frozenset(),
        is_whole_folder=True,
        source=report.job.path,
    )


def is_trace_of(path: Path, spec: str) -> bool:
    """Whether a JSON trace is absent, or from an earlier command on the same spec."""
    if not path.is_file():
        return True
    try:
        owner = json.loads(path.read_bytes())["spec"]
    except (KeyError, TypeError, ValueError):
        return False
    return bool(owner == spec)


def strip_extension(path: Path) -> str:
    """Return the name of the trace in a file. Both that name and the extension may contain dots."""
    stems = (path.name.removesuffix(f".{extension}") for extension in FORMATS.values())
    return min(path.stem, *stems, key=len)


def list_stems(folder: Path, settled: Settled) -> set[str]:
    """Return the names of the traces in a folder that may be stale."""
    stems = set(map(strip_extension, folder.iterdir()))
    if settled.is_whole_folder:
        return {stem for stem in stems if not stem.endswith(".cycle")}  # part of another trace
    assertions = {s for s in stems if settled.assertions and s.startswith("assert_line_")}
    return (stems & settled.names) | (assertions - settled.kept)


def remove_trace(folder: Path, name: str, extensions: Iterable[str]) -> Iterator[Path]:
    """Remove and yield the files of one trace. Raises `OSError`."""
    paths = [folder / f"{name}.{extension}" for extension in extensions]
    headline = rf"\b{re.escape(name)}{_NAMED}|{_UNNAMED}"
    if own := [path for path in paths if path.is_file() and is_replaceable(path, headline)]:
        own += filter(is_replaceable, folder.glob(f"{name}.cycle[.-]*"))
    for path in own:
        path.unlink()
        yield path


def mark_image(data: bytes, extension: str) -> bytes:
    """Name dsmc in a PNG or PDF file, whose headline cannot be read back."""
    return add_image_text(data, extension, _IMAGE_MARK)


def is_replaceable(path: Path, headline: str = "") -> bool:
    """Whether a file is absent, or one that `--out` wrote. A text format must match `headline`."""

    def is_own(data: bytes) -> bool:
        signature = _SIGNATURES.get(path.suffix)
        if signature is None or not re.search(signature, data):
            return False
        return signature == _IMAGE_MARK or bool(re.search(headline.encode(), data))

    return may_replace(path, is_own)
