"""Measures the symbolic search in C: against toy values, and without each of its mechanisms."""

from __future__ import annotations

import functools
import shutil
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple
from unittest.mock import patch

import dsmc
from bench.designs.ladder.measure import read_outcome
from bench.designs.wide.engines import GRACE
from bench.page import render_section, table
from bench.processes import CHECK, reported
from dsmc.backends.c.headers import read_header
from dsmc.checker import api
from dsmc.search.handles.space import HandleSpace

_FOLDER = Path(__file__).parent
#: Each has the model `fixed`, and `toy_fixed` with values up to 2.
SERVICES = sorted((_FOLDER / "services").glob("*.dsm"))
_TOY_COLUMNS = ("Design", "Toy values", "Real values", "Ratio")
_TOY_NOTES = """Times are CPU seconds of one `dsmc check` process on one thread, from text to verdict.
The toy model has values up to 2, and the real one up to 1,000,000,000. A dash means that the check was
undecided at its limit."""
_COLUMNS = ("Mechanism", "Model", "States", "Seconds", "States without", "Seconds without")
_NOTES = """Each row checks a model twice in one process, with `--engine symbolic` on one thread. Times are
CPU seconds without the system compiler. A `>` means that the check was undecided at its limit."""


class Mechanism(NamedTuple):
    """A part of the search that only makes it faster, and a design that needs it."""

    name: str
    spec: Path
    disable: Callable[[], AbstractContextManager[object]]
    model: str = "fixed"
    #: Whether hunts and the coarse search run too.
    has_side_work: bool = False


def _edit_header(name: str, old: str, new: str) -> AbstractContextManager[object]:
    text = read_header(name)
    if text.count(old) != 1:
        raise ValueError(f"{name} no longer has `{old}` exactly once")
    edited = {name: text.replace(old, new)}
    reader = "dsmc.backends.handles.generate.read_header"
    return patch(reader, lambda file: edited.get(file) or read_header(file))


_LEASES, _LOCK = _FOLDER / "services" / "leases.dsm", _FOLDER / "refresh_lock.dsm"
_FIELD = _FOLDER.parent / "field"
MECHANISMS = (
    Mechanism(
        "the search in C",
        _FOLDER / "services" / "settlement.dsm",
        lambda: patch("dsmc.search.handles.turns.HEAD_START", float("inf")),
    ),
    Mechanism(
        "a larger share for Python on polyhedra",
        _FOLDER / "escrow_budget.dsm",
        lambda: patch("dsmc.search.handles.turns.TurnSpace._is_mostly_solving", lambda _: False),
    ),
    Mechanism(
        "zones",
        _LEASES,
        lambda: patch(
            "dsmc.search.handles.space.HandleSpace",
            functools.partial(HandleSpace, uses_zones=False),
        ),
    ),
    Mechanism(
        "witnesses in subsumption",
        _FOLDER / "services" / "quotas.dsm",
        lambda: patch("dsmc.search.symbolic.regions.Region.excludes", lambda *_: False),
        "bug",
    ),
    Mechanism(
        "unions in subsumption",
        _LOCK,
        lambda: _edit_header(
            "symbolic/unions.h", "return unite(c, first, second, may_add);", "return 0;"
        ),
    ),
    Mechanism(
        "states that include their delays",
        _LOCK,
        lambda: _edit_header("symbolic/handles.h", "HAS_DELAYS ?", "0 ?"),
    ),
    Mechanism(
        "deadlines",
        _FIELD / "cluster_lease_fixed.dsm",
        lambda: _edit_header(
            "symbolic/deadlines.h", "#define BIT(", "#define HAS_DEADLINES 0\n#define BIT("
        ),
        "",
        has_side_work=True,
    ),
    Mechanism(
        "zones stored in one piece",
        _FIELD / "hybrid_clock_fixed.dsm",
        lambda: _edit_header("symbolic/paths.h", ".is_whole = 1", ".is_whole = 0"),
        "",
        has_side_work=True,
    ),
    Mechanism(
        "large zones first",
        _FIELD / "hybrid_clock_fixed.dsm",
        lambda: _edit_header("symbolic/regions.h", "~measure_zone(view_zone(store))", "0ull"),
        "",
        has_side_work=True,
    ),
    Mechanism(
        "timed loops in their own order",
        _FIELD / "quorum_lock_fixed.dsm",
        lambda: patch("dsmc.checker.plan.symbolic._NOT_TIMED", ("partial_order", "saturation")),
        "",
        has_side_work=True,
    ),
)


def compare_with_toy(spec: Path, prepared: Path, limit: float) -> list[str]:
    """Return the row of a service. The cache `prepared` holds only what all specs share."""

    def check(model: str) -> float | None:
        command = [*CHECK, str(spec), "--model", model, "--json"]
        command += ["--threads", "1", "--max-time", f"{limit:g}"]
        with TemporaryDirectory(prefix="bench-") as folder:
            ran, report = reported(
                command, shutil.copytree(prepared, Path(folder, "cache")), limit + GRACE
            )
        is_decided = report and "properties" in report and read_outcome(report).is_decided
        return ran.worked if is_decided else None

    toy, real = check("toy_fixed"), check("fixed")
    return [
        spec.stem,
        *(f"{n:.1f}" if n else "-" for n in (toy, real, toy and real and real / toy)),
    ]


def ablate(mechanism: Mechanism, limit: float) -> list[str]:
    """Return the row of a mechanism."""
    cells = [mechanism.name, f"{mechanism.spec.stem} {mechanism.model}".strip()]
    options = dsmc.Options(
        limits=dsmc.Limits(seconds=limit),
        engine="symbolic",
        threads=1,
        hunt=mechanism.has_side_work,
    )
    for setting in (nullcontext(), mechanism.disable()):
        (job,) = (job for job in dsmc.load(mechanism.spec) if mechanism.model in ("", job.name))
        began = time.process_time()
        with setting:
            statistics = api.check(job, options).statistics
        more = "" if statistics.complete else ">"
        cells += [f"{more}{statistics.states:,}", f"{more}{time.process_time() - began:.1f}"]
    return cells


def render_toys(rows: Sequence[Sequence[str]], method: Sequence[str]) -> str:
    """Render the section on services."""
    return render_section(
        "Real and toy values", method, table(_TOY_COLUMNS, rows, texts=1), _TOY_NOTES
    )


def render_mechanisms(rows: Sequence[Sequence[str]], method: Sequence[str]) -> str:
    """Render the section on mechanisms."""
    return render_section(
        "The symbolic search in C", method, table(_COLUMNS, rows, texts=2), _NOTES
    )
