"""The law that the unreduced search finds no deadlock where its absence is proved without a search."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job
from dsmc.reduce.nonblocking import prove_no_deadlock
from tests.support.laws.delays import search_all
from tests.support.laws.law import AGREES, Law, differ, skip


def compare_with_search(system):
    """Yield the outcome for a system, unless the proof does not apply."""
    proved = prove_no_deadlock(system, ())
    if not proved:
        return
    machine = PythonMachine(system)
    found = search_all(machine)
    if machine.error in found.hit:
        return  # the proof assumes that there is no range error
    if missed := proved & found.hit:
        yield differ("a deadlock is missed", system.properties[min(missed)].name)
    else:
        yield AGREES if found.statistics.complete else skip("too many states")


def check_nonblocking(subject, _rng):
    yield from compare_with_search(compile_job(subject.job))


LAWS = (
    Law(
        "nonblocking",
        "A system that is proved free of deadlock without a search has none.",
        check_nonblocking,
        max_skipped=0.5,
        rate=2.0,
        reads_traces=False,
    ),
)
