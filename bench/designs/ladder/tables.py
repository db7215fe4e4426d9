"""The ladder's sections of the results pages, and its pass criteria."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from bench.designs.ladder.measure import CORE_PAXOS, HAND_PICKED, Outcome, Result
from bench.page import digits, render_section, table
from bench.peers.tools import Measured, Verdict
from dsmc.engine.outcome import Statistics

_VERDICT_NOTES = """\
* A *protocol* or *larger* row is the core of a protocol, and a *production* row includes its recovery.
  In *figure 8*, a Raft leader also commits entries of earlier terms by counting replicas.
* *states* counts the largest search after the unreduced first attempt, and *searching* is the share of the
  time spent in searches. Bold marks a wrong verdict."""

_FURTHER_NOTES = """\
* The method and the columns are those of the [main table](../bench/RESULTS.md#role-level-protocols).
* The first word of a row is its group:
  * *design*, *study*: a real system's design with a known bug, and its fix. The designs are in
    `bench/designs/ladder/designs/`; the studies are separate specs of the same systems in `specs/`.
  * *bug*: a *production* row with a mistake.
  * *style*: a *protocol* row written in another way, or with other faults.
  * *liveness*: a protocol with a liveness property.
  * *untuned*: written from its paper, without regard to the reductions.
  * *core*: no roles; messages are kept in plain variables, as is usual in TLA+."""

_SPIN_NOTES = """\
* The bold rows are the largest sizes that SPIN finished within the limit, of those that were tried.
  Smaller sizes give a much smaller speed-up, because dsmc's time here is almost all fixed cost.
* There are no faults. dsmc uses all cores. SPIN uses one, with partial-order reduction and
  `gcc -O2 -DSAFETY`.
* The models are `bench/peers/promela/*_channels.pml`. Raft and Paxos have the state spaces of the unreduced
  dsmc specs. ABD has its own, and asserts a condition on tags that implies linearizability."""

_FLAG_NOTES = """\
* The rows are the protocols and designs that take over five seconds with default options.
* Each figure is the speed-up that the flags give. `—` means that they give none."""

_THROUGHPUT_NOTES = """\
* Each `protocol` model is searched on one thread without reductions, for 3 million states or half the
  time limit. Compilation is excluded. The baseline is the hand-packed `bench/peers/paxos.dsm`.
* Role-level states are wider, so lookups in the state store dominate. Without reductions,
  `causal_broadcast`, `sessions` and `transactions` also call their observers in Python; default checks
  use monitors in C."""


def find_failures(result: Result, budget: float) -> Iterator[str]:
    """Yield the reasons why a result fails the benchmark."""
    if result.outcome in (Outcome.WRONG, Outcome.FAILED):
        yield f"{result.case.name}: {result.outcome}"
    elif result.case.required and not (result.outcome.is_decided and result.seconds <= budget):
        yield f"{result.case.name}: not decided within one budget"


def render_verdicts(heading: Sequence[str], results: Sequence[Result]) -> str:
    """Render the checks with default options for the main page."""
    return render_section("Role-level protocols", heading, _tabulate(results), _VERDICT_NOTES)


def render_further_verdicts(heading: Sequence[str], results: Sequence[Result]) -> str:
    """Render the other checks with default options, and their time in attempts at a proof."""
    tried, total = [r for r in results if r.proving], sum(r.seconds for r in results)
    proofs = (
        f"The rows take {total:,.0f} s in all. Attempts at a proof take"
        f" {sum(r.proving for r in tried):.0f} s of that, in {len(tried)} of the {len(results)} rows."
    )
    body = [*_tabulate(results), "", proofs]
    return render_section("Further role-level protocols", heading, body, _FURTHER_NOTES)


def _tabulate(results: Sequence[Result]) -> list[str]:
    columns = ["model", "size", "verdict", "states", "seconds", "searching", "peak MiB"]
    rows = [
        [
            r.case.name,
            r.case.describe_size(),
            _format_verdict(r),
            _format_count(r.states),
            digits(r.seconds),
            f"{r.searching / r.seconds:.0%}",
            _format_count(r.peak >> 20),
        ]
        for r in results
    ]
    return table(columns, rows, 3)


def render_flags(heading: Sequence[str], runs: Sequence[Sequence[Result]]) -> str:
    """Render the speed-up of each default check when it is repeated with `HAND_PICKED` flags."""
    rows = []
    for default, *others in runs:
        gains = [default.seconds / r.seconds if r.outcome is default.outcome else 0 for r in others]
        rows.append([default.case.name, *(f"{gain:.2f}×" if gain >= 1 else "—" for gain in gains)])
    lines = table(["model", *(f"`{flags}`" for flags in HAND_PICKED)], rows)
    return render_section("Default options and hand-picked flags", heading, lines, _FLAG_NOTES)


def render_spin(heading: Sequence[str], pairs: Sequence[tuple[Result, Measured]]) -> str:
    """Render the comparison with SPIN."""
    by_size = sorted(pairs, key=lambda pair: pair[1].states or 0)
    largest = {r.case.spec: r for r, spin in by_size if spin.verdict is Verdict.HOLDS}
    rows = [
        [
            f"**{ours.case.name}**" if ours in largest.values() else ours.case.name,
            f"{_format_verdict(ours)}, {digits(ours.seconds)} s",
            _format_count(ours.states),
            f"{spin.verdict.value}, {digits(spin.whole)} s",
            _format_count(spin.states),
            _format_speedup(ours, spin),
        ]
        for ours, spin in pairs
    ]
    lines = table(["model", "dsmc", "states", "SPIN", "states", "speed-up"], rows)
    return render_section("Role-level protocols compared with SPIN", heading, lines, _SPIN_NOTES)


def _format_speedup(ours: Result, spin: Measured) -> str:
    if not ours.outcome.is_decided or spin.verdict not in (Verdict.HOLDS, Verdict.CUT_OFF):
        return "—"
    bound = "> " if spin.verdict is Verdict.CUT_OFF else ""
    return f"{bound}{digits(spin.whole / ours.seconds)}×"


def render_throughput(heading: Sequence[str], searches: Mapping[str, Statistics]) -> str:
    """Render the rates of the unreduced searches, which must include core Paxos."""
    rates = {name: s.transitions / s.seconds if s.seconds else 0 for name, s in searches.items()}
    core = rates[CORE_PAXOS.name]
    rows = [
        [name, digits(r / 1e6), f"{r / core:.0%}" if core else "—"] for name, r in rates.items()
    ]
    lines = table(["model", "M transitions/s", "of core Paxos"], rows)
    return render_section("Unreduced throughput", heading, lines, _THROUGHPUT_NOTES)


def _format_verdict(result: Result) -> str:
    is_wrong = result.outcome in (Outcome.WRONG, Outcome.FAILED)
    return f"**{result.verdict or result.outcome}**" if is_wrong else result.verdict


def _format_count(count: int | None) -> str:
    return "—" if count is None else f"{count:,}"
