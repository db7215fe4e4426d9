"""The table: a row for each workload, a column for each tool, and how dsmc compares."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from bench.page import digits, render_section, table
from bench.peers.tools import Measured, Tool, Verdict
from bench.peers.workloads import Workload

#: The one whose speed is compared, and with whom; all with one thread.
BASE = "dsmc"
RIVALS = ("SPIN", "TLC", "custom C")
#: Below so many seconds a search says nothing of its speed; below so many states the process itself is
#: most of the memory.
_SHORT, _FEW = 0.01, 100_000

NOTES = """\
* A cell gives the search rate in millions of transitions per second, the peak memory per state, and the
  time. dsmc's rate and memory are from a second run, with the model already compiled.
* Every tool searches the full state space, on one thread unless stated. Only *defaults* uses reductions.
* SPIN is compiled with `gcc -O2 -DSAFETY -DNOREDUCE`. TLC's rate excludes JVM start-up. *custom C* is
  `bench/peers/limit.c`, a precompiled search for two-phase commit only.
* Ratios give dsmc's single-threaded speed-up, first for the search and then from text to verdict. `>`
  means that the other tool timed out. `—` means not measured, or too short to measure.
* Bold marks a wrong verdict or state count. `phils_deadlock` stops at the first deadlock."""


@dataclass(frozen=True)
class Row:
    """A workload, and the best run of each tool by the tool's name."""

    workload: Workload
    best: dict[str, Measured]


def render(heading: Sequence[str], tools: Sequence[Tool], rows: Sequence[Row]) -> str:
    """The Markdown page."""
    columns = ["workload", "states", *(t.name for t in tools), *(f"{BASE} / {r}" for r in RIVALS)]
    lines = table(columns, [list(_cells(row, tools)) for row in rows])
    return render_section("Comparison with other model checkers", heading, lines, NOTES)


def is_wrong(row: Row, tools: Sequence[Tool]) -> bool:
    """Did a tool come to its end and not find what it should have?"""
    return any(
        _complaint(row.workload, tool, row.best[tool.name])
        for tool in tools
        if tool.name in row.best and row.best[tool.name].verdict != Verdict.CUT_OFF
    )


def _cells(row: Row, tools: Sequence[Tool]) -> Iterator[str]:
    name, states = row.workload.name, row.workload.size.states
    yield f"**{name}**" if is_wrong(row, tools) else name
    yield f"{states:,}" if states else "—"
    for tool in tools:
        measured = row.best.get(tool.name)
        yield cell(row.workload, tool, measured) if measured else "—"
    for rival in RIVALS:
        yield _ratios(row, rival)


def cell(workload: Workload, tool: Tool, measured: Measured) -> str:
    """One tool's figures, or what is wrong with them."""
    complaint = _complaint(workload, tool, measured)
    if complaint:
        return complaint
    whole = f"{digits(measured.whole)} s"
    if tool.reduces:
        fewer = measured.states != workload.size.states and workload.size.states
        return f"{whole}, {measured.states:,} states" if fewer else whole
    return ", ".join([*_speed(workload, measured), whole])


def _complaint(workload: Workload, tool: Tool, measured: Measured) -> str:
    expected = Verdict.DEADLOCK if workload.system.deadlocks else Verdict.HOLDS
    if measured.verdict == Verdict.CUT_OFF:
        return f"over {digits(measured.whole)} s"
    if measured.verdict != expected:
        return f"{measured.verdict.value}!"
    states, found = workload.size.states, measured.states
    if states is None or found == states or (tool.reduces and found and found < states):
        return ""
    return f"{found:,} states!" if found is not None else "no count!"


def _speed(workload: Workload, measured: Measured) -> Iterator[str]:
    rate = _rate(workload, measured)
    if rate:
        yield f"{digits(rate / 1e6)} M/s"
    if measured.peak and workload.size.states and workload.size.states >= _FEW:
        yield f"{digits(measured.peak / workload.size.states)} B"


def _rate(workload: Workload, measured: Measured) -> float | None:
    transitions = workload.size.transitions
    if transitions is None or measured.search is None or measured.search < _SHORT:
        return None
    return transitions / measured.search


def _ratios(row: Row, rival: str) -> str:
    ours, theirs = row.best.get(BASE), row.best.get(rival)
    if not ours or not theirs or ours.verdict in (Verdict.CUT_OFF, Verdict.FAILED):
        return "—"
    if theirs.verdict == Verdict.FAILED:
        return "—"
    more = "> " if theirs.verdict == Verdict.CUT_OFF else ""
    mine, other = _rate(row.workload, ours), _rate(row.workload, theirs)
    search = f"{more}{digits(mine / other)}×" if mine and other else "—"
    return f"{search}, {more}{digits(theirs.whole / ours.whole)}×"
