"""The time of a check with a liveness property and without it: `python -m bench liveness`.

Beside SPIN, which looks for cycles while it searches, with weak fairness (`pan -a -f`). SPIN is fair to
processes, dsmc to actions: the questions are those of which both make the same. The benchmark fails if
dsmc and SPIN contradict each other.
"""

from __future__ import annotations

import shutil
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from bench.machine import Others, heading
from bench.page import digits, put, render_section, table
from bench.peers import spin
from bench.peers.dsmc_check import Asked, compiled, unreported, verdict_of
from bench.peers.measuring import filled, is_over, is_there, is_wanted, parser, runs
from bench.peers.spin import SAFETY, WHOLE, Promela, verifier
from bench.peers.tools import Measured, Verdict, built
from bench.peers.workloads import HERE, SPECS, Tier
from bench.processes import CHECK, Ran, prepare, reported

ENDS = HERE / "liveness"


@dataclass(frozen=True)
class Size:
    """One size of a system, and the deepest path of SPIN's search for cycles."""

    value: int
    tier: Tier
    states: int
    depth: int = 100_000


@dataclass(frozen=True)
class System:
    """A spec whose invariants are checked as well, and a Promela model. `has_starts`: there are many
    initial states.
    """

    model: str
    constant: str
    spec: Path
    safety: tuple[str, ...]
    sizes: tuple[Size, ...]
    fixed: tuple[str, ...] = ()
    defined: tuple[str, ...] = ()
    ends: bool = True
    has_starts: bool = False


@dataclass(frozen=True)
class Question:
    """A property of the spec, and what it is in Promela for a size."""

    system: System
    size: Size
    prop: str
    formula: Callable[[int], str]

    @property
    def name(self) -> str:
        """The head of its row."""
        return f"{self.system.model} {self.system.constant}={self.size.value} {self.prop}"

    @property
    def alone(self) -> Asked:
        """The search alone."""
        return self._asked(self.system.safety)

    @property
    def with_property(self) -> Asked:
        """The search and the property."""
        return self._asked((*self.system.safety, self.prop))

    def _asked(self, properties: tuple[str, ...]) -> Asked:
        system = self.system
        constants = (f"{system.constant}={self.size.value}", *system.fixed)
        return Asked(system.spec, constants, properties)

    @property
    def promela(self) -> Promela:
        """With the formula."""
        system, size = self.system, self.size
        formula = self.formula(size.value)
        defined = (f"-D{system.constant}={size.value}", *system.defined)
        return Promela(system.model, defined, 2 * size.states, size.depth, system.ends, formula)


EWD840 = System(
    "ewd840_live", "N", SPECS / "ewd840.dsm", ("detection",),
    (
        Size(3, Tier.QUICK, 302),
        Size(6, Tier.QUICK, 36_990, 1_000_000),
        Size(7, Tier.SHORT, 172_286, 4_000_000),
        Size(8, Tier.SHORT, 786_942, 20_000_000),
    ),
    has_starts=True,
)  # fmt: skip
PHILS = System(
    "phils", "N", ENDS / "phils_ends.dsm", ("exclusive",),
    (
        Size(8, Tier.QUICK, 6_561, 1_000_000),
        Size(12, Tier.SHORT, 531_441, 20_000_000),
        Size(14, Tier.LONG, 4_782_969, 40_000_000),
    ),
    ("NAIVE=false",), ("-DNAIVE=0",), ends=False,
)  # fmt: skip
RING = System(
    "ringfifo", "N", ENDS / "ringfifo_ends.dsm", ("one_leader",),
    (
        Size(8, Tier.QUICK, 9_932),
        Size(10, Tier.SHORT, 124_032),
        Size(12, Tier.LONG, 1_604_664, 1_000_000),
    ),
)  # fmt: skip
TWO_PHASE = System(
    "twophase", "N", ENDS / "twophase_ends.dsm", ("consistent",),
    (
        Size(4, Tier.QUICK, 1_568),
        Size(7, Tier.QUICK, 296_448, 4_000_000),
        Size(8, Tier.SHORT, 1_745_408, 20_000_000),
        Size(9, Tier.SHORT, 10_340_352, 100_000_000),
    ),
)  # fmt: skip


def _any(condition: str) -> Callable[[int], str]:
    """Some number below the size has it."""
    return lambda n: " || ".join(condition.format(i) for i in range(n))


def _all(condition: str) -> Callable[[int], str]:
    return lambda n: " && ".join(condition.format(i) for i in range(n))


_eats, _won, _decided = _any("eats[{}]"), _any("Node[{}]:won"), _all("rm[{}] >= 2")

ASKED: tuple[tuple[System, str, Callable[[int], str]], ...] = (
    (EWD840, "liveness", lambda _: "[] (TERMINATED -> <> DETECTED)"),
    (EWD840, "termination", lambda _: "<> TERMINATED"),
    (PHILS, "somebody_eats", lambda n: f"[] <> ({_eats(n)})"),
    (PHILS, "first_eats", lambda _: "[] <> eats[0]"),
    (RING, "elected", lambda n: f"<> ({_won(n)})"),
    (TWO_PHASE, "told", lambda n: f"[] (tm > 0 -> <> ({_decided(n)}))"),
)


def questions() -> Iterator[Question]:
    """Each property in each size of its system."""
    for system, name, formula in ASKED:
        for size in system.sizes:
            yield Question(system, size, name, formula)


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


_AS_IT_IS = (
    "--engine",
    "c",
    "--threads",
    "1",
    "--no-reductions",
    "--all",
    "--no-minimise",
    "--no-cache",
    "--json",
)


@dataclass(frozen=True)
class Dsmc:
    """The search of all states by one thread, and what holds of whole runs, if that is asked. The folder
    has what is compiled once for a machine.
    """

    lives: bool
    prepared: Path

    @property
    def name(self) -> str:
        """The head of its column."""
        return LIVES if self.lives else ALONE

    def measure(self, question: Question, folder: Path, limit: float) -> Measured:
        """The whole of a run that finds its code compiled: compiling is no part of a search."""
        asked = question.with_property if self.lives else question.alone
        kept = shutil.copytree(self.prepared, folder / "cache")
        compiled(asked, kept, limit)
        return _checked(asked, kept, limit)


def _checked(asked: Asked, folder: Path, limit: float) -> Measured:
    ran, report = reported([*CHECK, *asked.options(), *_AS_IT_IS], folder, limit)
    if report is None:
        return unreported(ran)
    # As for SPIN, the whole process counts as the search.
    states = report["statistics"]["states"]
    return Measured(verdict_of(report), ran.seconds, states, ran.seconds, ran.peak)


@dataclass(frozen=True)
class Spin:
    """Every step of every state; with the property, cycles are looked for, fair to each process."""

    lives: bool

    @property
    def name(self) -> str:
        """The head of its column."""
        return SPINS_LIVES if self.lives else SPINS_ALONE

    def measure(self, question: Question, folder: Path, limit: float) -> Measured:
        """The run of the verifier is the search."""
        promela = question.promela if self.lives else replace(question.promela, formula="")
        flags = (WHOLE, _counters(question)) if self.lives else (SAFETY, WHOLE)
        options = ("-a", "-f") if self.lives else ()
        commands = verifier(promela, folder, flags, options)

        def read(ran: Ran) -> tuple[Verdict, int | None, None]:
            states = spin.states_of(ran)
            return spin.verdict_of(ran.text), _without_start(states, question), None

        return built(commands, folder, limit, read)


def _counters(question: Question) -> str:
    """Bytes for the copies of a state: two bits a process. No model has more than one beside its size."""
    processes = question.size.value + 1
    return f"-DNFAIR={(processes + 2) // 4 + 1}"


def _without_start(states: int | None, question: Question) -> int | None:
    """SPIN has one initial state, which chooses among the system's if there are many."""
    return states - question.system.has_starts if states is not None else None


def columns(prepared: Path, *, has_spin: bool) -> Iterator[Dsmc | Spin]:
    """Those of dsmc, and those of SPIN where it is."""
    yield from (Dsmc(lives, prepared) for lives in (False, True))
    if has_spin:
        yield from (Spin(lives) for lives in (False, True))


def main() -> None:
    """Measure what was asked for; the table is there from the first row on."""
    wanted = parser("liveness", "Measure the cost of liveness checking.").parse_args()
    chosen = [q for q in questions() if is_wanted(q.name, q.size.tier, wanted)]
    if not chosen:
        sys.exit("no row matches the selection")
    others, rows = Others(), list[Row]()
    with tempfile.TemporaryDirectory(prefix="bench-") as folder:
        prepare(Path(folder), wanted.limit)
        tools = list(columns(Path(folder), has_spin=is_there("SPIN", "spin", "gcc")))
        for question, found in filled(chosen, tools, wanted):
            rows.append(Row(question, found))
            limit = f"limit per run: {wanted.limit:g} seconds"
            lines = [*heading(None), limit, f"{runs(wanted)}; {others}"]
            put(wanted.output, render(lines, rows))
    print(f"wrote {wanted.output}")
    sys.exit("\n".join(f"{r.question.name}: {why}" for r in rows for why in complaints(r)) or 0)
