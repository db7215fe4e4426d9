"""Looks in C for the symptom of a timelock: a run in which deadlines keep firing, and no tick comes."""

from __future__ import annotations

from collections.abc import Collection

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.progress import Progress, list_milestones
from dsmc.engine.simulate import Plan
from dsmc.engine.stop import Abandoned, Cause, cause_of, raise_stop
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, internal, read
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.width import most_choices
from dsmc.search.api import walk

#: So many deadline steps without a tick are suspicious.
_BURST = 24
#: The steps of all random runs, and of one.
_STEPS, _RUN_LENGTH = 20_000, 1000
#: Each step of a run tries all choices, so with more than these the runs would be slow.
_MOST_CHOICES = 256


def may_stop_time(
    system: y.System, deadlines: Collection[y.Action], ticks: Collection[y.Action]
) -> bool:
    """Return False if random runs show no such burst, no range error and no failed deadline.

    The runs cannot tell if a state constraint may end them early, or if a drifting clock can stop alone.
    """
    has_one_clock = ticks and not any(tick.params for tick in ticks)
    if not has_one_clock or system.within != x.TRUE or most_choices(system) > _MOST_CHOICES:
        return True
    counted, spans = _count_bursts(system, deadlines, ticks), {one.span for one in deadlines}
    wanted = frozenset(
        number
        for number, prop in enumerate(counted.properties)
        if not isinstance(prop, y.Assertion) or prop.span in spans
    )
    kinds = [action.origin.kind for action in system.actions]
    faults = kinds.index(y.Kind.FAULT) if y.Kind.FAULT in kinds else None
    plan = Plan(_STEPS, _RUN_LENGTH, scheduler="swarm", postpone_from=faults)
    found = walk(PythonMachine(counted), wanted, plan, "c", _stop_when_done)
    if cause_of(found.stopped) not in (None, Cause.ABANDONED):
        raise_stop(found.stopped)
    return bool(found.decided)


def _count_bursts(
    system: y.System, deadlines: Collection[y.Action], ticks: Collection[y.Action]
) -> y.System:
    """Add a counter of the deadline steps since the last tick, and a witness that it reaches `_BURST`."""
    burst = internal(own("burst"), t.Int(0, _BURST))
    more = apply(Op.ADD, read(burst), x.number(1), type=t.Int(1, _BURST + 1))
    count = assign(burst, apply(Op.LEAST, more, x.number(_BURST), type=t.Int(1, _BURST)))
    updates: dict[str, s.Statement] = {tick.name: assign(burst, x.number(0)) for tick in ticks}
    updates |= {deadline.name: count for deadline in deadlines}
    witness = y.Reachable(own("burst"), x.equal(read(burst), x.number(_BURST)))
    return replace(
        system,
        variables=(*system.variables, burst),
        actions=tuple(
            replace(a, body=(updates[a.name], *a.body)) if a.name in updates else a
            for a in system.actions
        ),
        properties=(*system.properties, witness),
    )


def _stop_when_done(now: Progress) -> None:
    if any(passed.decided or passed.transitions >= _STEPS for passed in list_milestones(now)):
        raise Abandoned
