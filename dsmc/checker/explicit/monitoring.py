"""Searches a system with monitors in place of its observers, and checks their alarms by replay."""

from __future__ import annotations

from collections.abc import Callable

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.explicit.attempt import Monitoring, Query
from dsmc.engine.outcome import Explored, Pump
from dsmc.engine.search import FIRST_FOUND
from dsmc.engine.stop import Cause
from dsmc.reduce.monitors.rewrite import add_monitors
from dsmc.traces.lift import EventLift, shows

_NAME = "guarantees checked by monitors"


def search_with_monitors(
    original: PythonMachine, request: Monitoring, decide: Callable[[PythonMachine, Query], Explored]
) -> Explored | None:
    """Search until the first alarm. None if only the observers can go on.

    The false alarms are `unconfirmed`. After any alarm, nothing is proven.
    """
    query = request.query
    monitored = add_monitors(original.system, query.wanted, request.false_alarms)
    if monitored is None:
        return None
    machine, alarms = PythonMachine(monitored.system), monitored.alarms
    limits = query.limits
    limits = replace(
        limits,
        enough=limits.enough | monitored.removable | {query.error},
        untold=limits.untold - alarms,
    )
    found = decide(machine, replace(query, limits=limits))
    if query.error in found.decided:
        return None  # an observer that has found a violation rejects no further event
    # The search for shorter traces ends at an alarm too. The next round finds the others again.
    long = found.not_shortest & query.shortest
    if found.statistics.cause is Cause.FIRST_FOUND and monitored.removable & (
        found.decided.keys() - long
    ):
        runs = {n: run for n, run in found.decided.items() if n not in long}
        found = replace(found, decided=runs, not_shortest=found.not_shortest - long)
    decided, lift = dict(found.decided), EventLift(original, machine, ())
    with overtime():
        for number in decided.keys() - limits.untold:
            decided[number] = lift.run(decided[number])
            if not shows(original, number, decided[number]):
                del decided[number]
        pump = found.pump and Pump(lift.run(found.pump.run), found.pump.start)
    unconfirmed = frozenset(found.decided.keys() - decided.keys())
    if not unconfirmed <= alarms:
        return None  # a state is quiescent only because the monitor does not record some event
    s = found.statistics
    s = replace(s, reductions="; ".join(filter(None, (_NAME, s.reductions))))
    if not monitored.removable.isdisjoint(found.decided):
        s = replace(s, complete=False, stopped=s.stopped or FIRST_FOUND)
        found = replace(found, proven=frozenset())
    return replace(
        found,
        decided=decided,
        statistics=s,
        pump=pump,
        unconfirmed=unconfirmed,
        not_shortest=found.not_shortest - unconfirmed,
    )
