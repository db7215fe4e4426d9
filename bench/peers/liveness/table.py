"""The table: the time of a check with a liveness property and without it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from bench.liveness.questions import Question
from bench.peers.measuring import is_over
from bench.peers.page import digits, render_section, table
from bench.peers.tools import Measured, Verdict

TITLE = "Cost of liveness checking"
ALONE, LIVES = "dsmc, invariant only", "dsmc, with the property"
SPINS_ALONE, SPINS_LIVES = "SPIN, invariant only", "SPIN -a -f"
#: A run of fewer seconds is too short for a ratio.
_SHORT = 0.1

NOTES = """\
* dsmc's times are those of the whole `dsmc check` command on one thread, including start-up but with its C
  code already compiled. *invariant only* searches the full state space, and *with the property* adds one
  liveness property under weak fairness. *ratio* is the second time divided by the first. The runs are
  separate, so noise can put it below 1.
* SPIN's times are those of its verifier with `-DNOREDUCE`: `-DSAFETY` for the invariant, and `pan -a
  -f` for liveness. SPIN's fairness is per process, which is equivalent for these properties.
* *dsmc / SPIN* is dsmc's speed-up on the liveness check. `—` means not measured, or too short to measure.
  *over* means that the run timed out.
* Bold marks a row whose verdicts or state counts differ."""


@dataclass(frozen=True)
class Row:
    """A question, and what was found by the names of the columns."""

    question: Question
    found: Mapping[str, Measured]


def render(heading: Sequence[str], rows: Sequence[Row]) -> str:
    """The Markdown page."""
    spins = any(SPINS_LIVES in row.found for row in rows)
    columns = ["system", "property", "verdict", "states", ALONE, LIVES, "ratio"]
    columns += [SPINS_ALONE, SPINS_LIVES, "ratio", "dsmc / SPIN"] * spins
    lines = table(columns, [list(_cells(row, spins=spins)) for row in rows], texts=3)
    said = [f"* **{row.question.name}**: {why}" for row in rows for why in complaints(row)]
    return render_section(TITLE, heading, lines, "\n".join([*said, NOTES]))


def _cells(row: Row, *, spins: bool) -> Iterator[str]:
    system, size = row.question.system, row.question.size
    name = f"{system.model} {system.constant}={size.value}"
    yield f"**{name}**" if any(complaints(row)) else name
    yield row.question.prop
    yield ", ".join(sorted(set(_verdicts(row).values()))) or "unknown"
    yield f"{size.states:,}"
    yield from _pair(row.found.get(ALONE), row.found.get(LIVES))
    if spins:
        theirs = row.found.get(SPINS_ALONE), row.found.get(SPINS_LIVES)
        yield from _pair(*theirs)
        yield _times(_search(theirs[1]), _search(row.found.get(LIVES)))


def _pair(alone: Measured | None, lives: Measured | None) -> Iterator[str]:
    """Without the property, with it, and how many times as long that is."""
    yield _cell(alone)
    yield _cell(lives)
    yield _times(_search(lives), _search(alone))


def _cell(found: Measured | None) -> str:
    if found is None:
        return "—"
    if found.verdict is Verdict.FAILED:
        return "failed!"
    if not is_over(found):
        return f"over {digits(found.whole)} s"
    return "—" if found.search is None else f"{digits(found.search)} s"


def _search(found: Measured | None) -> float | None:
    return found.search if found is not None and is_over(found) else None


def _times(one: float | None, other: float | None) -> str:
    if one is None or other is None or other < _SHORT:
        return "—"
    return f"{digits(one / other)}×"


# ---------------------------------------------------------------- do they agree?


def complaints(row: Row) -> Iterator[str]:
    """Where they contradict each other, or a run failed."""
    yield from (f"{name} failed" for name, m in row.found.items() if m.verdict is Verdict.FAILED)
    if len(set(_verdicts(row).values())) > 1:
        yield f"the verdicts differ: {_verdicts(row)}"
    for name in (ALONE, SPINS_ALONE):
        found = row.found.get(name)
        if found is not None and is_over(found) and found.verdict is not Verdict.HOLDS:
            yield f"{name}: an invariant is {found.verdict.value}"
        if found is not None and is_over(found) and found.states != row.question.size.states:
            yield f"{name}: {found.states:,} states"


def _verdicts(row: Row) -> dict[str, str]:
    both = {name: row.found[name] for name in (LIVES, SPINS_LIVES) if name in row.found}
    return {name: found.verdict.value for name, found in both.items() if is_over(found)}
