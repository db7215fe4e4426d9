"""Count the runs of lineage-driven and of random fault injection: `python -m bench lineage`."""

from __future__ import annotations

import random
import sys
import time
from collections import Counter
from collections.abc import Iterator
from itertools import combinations
from pathlib import Path
from statistics import mean
from typing import NamedTuple

from bench.machine import Others, heading
from bench.options import page_parser
from bench.page import put, render_section, table
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job, load
from dsmc.checker.strategies.lineage.gates import Fault, Run
from dsmc.checker.strategies.lineage.judging import Judge
from dsmc.checker.strategies.lineage.schedule import Schedule
from dsmc.checker.strategies.lineage.search import Limits, Search, limits
from dsmc.engine.machine import State
from dsmc.smt.solving import Clock, GaveUp

FOLDER = Path(__file__).parent / "lineage"
SEEDS, MOST, SETS = 25, 500, 2_000

COLUMNS = (
    "program, rounds/fault rounds",
    "model",
    "result",
    "runs",
    "Molly",
    "random",
    "random, published",
    "sets",
    "seconds",
)
NOTES = f"""\
* *Molly* and *random, published* are from figures 12 and 13 of Alvaro, Rosen and Hellerstein,
  *Lineage-driven Fault Injection* (SIGMOD 2015). The programs in `bench/mechanisms/lineage/` are named
  after the paper's, but are written independently, with their own rounds and faults. Compare orders
  of magnitude only.
* *random* is the mean number of runs over {SEEDS} seeds, with a fault probability drawn for each run. A
  seed gives up after {MOST} runs. *sets* counts all possible fault sets.
* The solver chooses arbitrarily among fault sets of equal size, so small differences are chance.
* `redun_deliv` needs three runs for each round in which the sender can crash: neither peer has the entry,
  or exactly one does."""


class Program(NamedTuple):
    """A model, its property and rounds; what Molly and a random search took in the publication."""

    file: str
    model: str
    property: str
    rounds: int
    fault_rounds: int
    molly: int | None = None
    published: float | None = None


PROGRAMS = (
    Program("simple_deliv", "lost", "reliable", 4, 2, 2, 4.08),
    Program("retry_deliv", "losses_and_a_crash", "reliable", 8, 2, 3, 75.24),
    Program("classic_deliv", "losses", "reliable", 5, 3, 5, 116.16),
    Program("two_phase", "a_crash", "decided", 5, 5, 2, 5.48),
    Program("two_phase_ctp", "a_crash", "decided", 8, 8, 3, 8.56),
    Program("three_phase", "losses_and_a_crash", "agreement", 9, 7, 55, 40.60),
    Program("kafka", "losses_and_a_crash", "durable", 6, 4, 38, 1183.12),
    Program("classic_deliv", "a_crash", "reliable", 6, 6),
    Program("three_phase", "a_crash", "agreement", 8, 8),
    Program("redun_deliv", "losses_and_a_crash", "reliable", 14, 10, 11),
    Program("ack_deliv", "losses_and_a_crash", "reliable", 12, 7, 673),
)


class Measured(NamedTuple):
    """A row of the table."""

    program: str
    faults: str
    verdict: str
    runs: str
    molly: str
    random: str
    published: str
    sets: str
    seconds: str


def measured(program: Program, seconds: float) -> Measured:
    """Take all the searches of a program."""
    jobs = load(FOLDER / f"{program.file}.dsm")
    system = compile_job(next(job for job in jobs if job.name == program.model))
    schedule = Schedule(PythonMachine(system), program.rounds, program.fault_rounds)
    number = next(n for n, p in enumerate(system.properties) if p.name == program.property)
    first = schedule.machine.initial()[0][0]
    search = Search(schedule, Clock(seconds))
    began = time.perf_counter()
    try:
        found = search.look(number, first)
        verdict, broken = "violated" if found.run else "no counterexample", found.run is not None
    except GaveUp as error:
        verdict, broken = f"stopped: {error.why}", False
    gone = time.perf_counter() - began
    judge = Judge(schedule, number)
    return Measured(
        f"{program.file} {program.rounds}/{program.fault_rounds}", program.model, verdict,
        str(search.runs), _text(program.molly), _random(schedule, judge, first) if broken else "",
        _text(program.published), _sets(schedule, first), f"{gone:.2f}",
    )  # fmt: skip


def _text(number: float | None) -> str:
    return "" if number is None else f"{number:g}"


# ---------------------------------------------------------------- random faults


def _random(schedule: Schedule, judge: Judge, first: State) -> str:
    found = [_until_broken(schedule, judge, first, random.Random(seed)) for seed in range(SEEDS)]
    never = sum(runs is None for runs in found)
    told = f"{mean(runs or MOST for runs in found):.1f}"
    return f"{told} ({never} of {SEEDS} gave up)" if never else told


def _until_broken(
    schedule: Schedule, judge: Judge, first: State, draw: random.Random
) -> int | None:
    """How many runs it takes."""
    for count in range(1, MOST + 1):
        if judge.broken(_drawn(schedule, first, draw)) is not None:
            return count
    return None


def _drawn(schedule: Schedule, first: State, draw: random.Random) -> Run:
    rate, known = draw.random(), limits(schedule)
    taken: set[Fault] = set()

    def choose(number: int, state: State) -> list[Fault]:
        found = []
        for fault in schedule.possible(number, state):
            if draw.random() < rate and is_within(known, frozenset({*taken, fault})):
                taken.add(fault)
                found.append(fault)
        return found

    return schedule.chosen(first, choose)


def is_within(known: Limits, faults: frozenset[Fault]) -> bool:
    """Are there no more faults than there may be?"""
    counted = Counter(budget for fault in faults for budget in known.budgets[fault.action])
    return all(many <= known.most[budget] for budget, many in counted.items())


# ---------------------------------------------------------------- all faults


def all_runs(schedule: Schedule, first: State) -> Iterator[Run]:
    """The runs with each set of faults that can happen, round by round."""
    known = limits(schedule)

    def onwards(number: int, run: Run) -> Iterator[Run]:
        if number > schedule.fault_rounds:
            yield run
            return
        begins = run.before(run.rounds[number - 1].start)
        possible = schedule.possible(number, run.states[begins])
        for many in range(len(possible) + 1):
            for some in combinations(possible, many):
                faults = run.faults | set(some)
                if is_within(known, faults):
                    after = run if not some else schedule.run(first, faults)
                    yield from onwards(number + 1, after)

    yield from onwards(1, schedule.run(first))


def _sets(schedule: Schedule, first: State) -> str:
    count = 0
    for _ in all_runs(schedule, first):
        count += 1
        if count > SETS:
            return f"> {SETS:,}"
    return f"{count:,}"


def main() -> None:
    """Measure the selected programs and update the results page."""
    parser = page_parser("lineage", "Compare lineage-driven and random fault injection.")
    parser.add_argument(
        "--limit", type=float, default=600, help="time limit per search, in seconds"
    )
    args = parser.parse_args()
    others, rows = Others(), list[Measured]()
    for program in PROGRAMS:
        if args.only.search(program.file):
            rows.append(row := measured(program, args.limit))
            print(f"{row.program:24} {row.verdict}, {row.runs} runs", flush=True)
    if not rows:
        sys.exit("no row matches the selection")
    method, lines = [*heading(None), str(others)], table(COLUMNS, rows, texts=3)
    put(args.output, render_section("Lineage-driven fault injection", method, lines, NOTES))
    print(f"wrote {args.output}")
