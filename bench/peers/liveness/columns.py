"""The columns: a check of an invariant, and one with a liveness property; by dsmc and by SPIN."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from bench.liveness.questions import Question
from bench.liveness.table import ALONE, LIVES, SPINS_ALONE, SPINS_LIVES
from bench.peers import spin
from bench.peers.dsmc_check import CHECK, Asked, compiled, reported, unreported, verdict_of
from bench.peers.processes import Ran
from bench.peers.spin import SAFETY, WHOLE, verifier
from bench.peers.tools import Measured, Verdict, built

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
