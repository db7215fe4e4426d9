"""Compares a default check of a range that can be enumerated with the better of the two engines."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from bench import ROOT
from bench.designs.ladder.measure import read_outcome
from bench.page import render_section, table
from bench.processes import CHECK, reported

_FOLDER = Path(__file__).parent
_COLUMNS = ("Design", "Model", "Default", "`--engine c`", "`--engine symbolic`", "Ratio", "Target")
_NOTES = """Times are CPU seconds of one `dsmc check` process on one thread. The *ratio* divides the
default's time by that of the better engine. The *target* is one second more than twice that time. A dash
means that the check was undecided at its limit, which for `--engine c` is twice the time of the default."""
#: Seconds that dsmc gets to write its report after its own time limit.
GRACE = 30


class Case(NamedTuple):
    """A model whose wide choices are few enough for the explicit engines."""

    spec: Path
    model: str
    constant: str = ""

    @property
    def name(self) -> str:
        """The design with its constant."""
        return f"{self.spec.stem} {self.constant}".strip()


CASES = (
    Case(_FOLDER / "moderate" / "two_amounts.dsm", "fixed"),
    Case(_FOLDER / "moderate" / "stride.dsm", "fixed"),
    Case(ROOT / "models" / "approval_threshold.dsm", "fixed", "MAX_CENTS=2000000"),
    Case(ROOT / "models" / "refund_rounding.dsm", "fixed"),
    Case(_FOLDER / "transfer_2pc.dsm", "fixed", "MAX_CENTS=1000"),
    Case(_FOLDER / "seq_wrap.dsm", "fixed", "MODULUS=4096"),
)


class Comparison(NamedTuple):
    """The CPU seconds of a case with each choice of engine, or None where it was not decided."""

    case: Case
    default: float | None
    explicit: float | None
    symbolic: float | None

    def list_cells(self) -> list[str]:
        """Return the row as text, in the order of the table's columns."""
        better = min(filter(None, (self.explicit, self.symbolic)), default=None)
        ratio = self.default and better and self.default / better
        figures = (self.default, self.explicit, self.symbolic, ratio, better and 2 * better + 1)
        return [self.case.name, self.case.model, *(f"{n:.1f}" if n else "-" for n in figures)]


def compare(case: Case, prepared: Path, limit: float) -> Comparison:
    """Check a case three times. The cache `prepared` holds only what all specs share."""

    def check(engine: str, seconds: float) -> tuple[float | None, float]:
        command = [*CHECK, str(case.spec), "--model", case.model, "--engine", engine, "--json"]
        command += ["--threads", "1", "--max-time", f"{seconds:g}"]
        command += ["-D", case.constant] if case.constant else []
        with TemporaryDirectory(prefix="bench-") as folder:
            cache = shutil.copytree(prepared, Path(folder, "cache"))
            ran, report = reported(command, cache, seconds + GRACE)
        is_decided = report and "properties" in report and read_outcome(report).is_decided
        return ran.worked if is_decided else None, ran.seconds

    default, waited = check("auto", limit)
    return Comparison(case, default, check("c", 2 * waited)[0], check("symbolic", limit)[0])


def render(rows: Sequence[Comparison], method: Sequence[str]) -> str:
    """Render the section of the results page."""
    body = table(_COLUMNS, [row.list_cells() for row in rows], texts=2)
    return render_section("Choice of engine", method, body, _NOTES)
