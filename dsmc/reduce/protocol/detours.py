"""Detours: receipts after which a process returns to the same `receive`, having written only dead values.

That is how a loop ignores a stale answer. A detour is private, so it counts as an inert delivery.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import any_of, conj, defined, implies
from dsmc.ir.simplify import simplify
from dsmc.reduce.protocol.formulas import evaluated, rewrite
from dsmc.reduce.protocol.local import Process, is_forced
from dsmc.reduce.protocol.network import Network, Step


def find_detours(network: Network) -> Iterator[Detours]:
    """Yield the detours of each process that has one thread and receives messages."""
    for name, counter in y.Purpose.COUNTER.select(network.system.variables).items():
        if any(step.route and name in step.writes for step in network.steps):
            process = Process(network, counter, None, ())
            if isinstance(process.position.type, t.Enum):
                yield Detours(process)


class Detours:
    """For each receipt, when it is `ignored`: disabled, or the start of a detour. `steps` are on detours."""

    def __init__(self, process: Process) -> None:
        self.process, self.steps = process, set[Step]()
        self.ignored = {
            step: implies(step.guard, self._follow(step, {}, (point,)))
            for point, steps in process.points.items()
            for step in steps
            if step.consumes and not (step.params or step.crashes)
        }

    def _follow(self, step: Step, values: dict[x.Expr, x.Expr], path: tuple[int, ...]) -> x.Expr:
        """Return when a step, and those that must follow it, lead back to the start of the path."""
        process = self.process
        targets = list(process.list_targets(step.body))
        if len(targets) != 1 or (runs := _run(process, step, values)) == x.FALSE:
            return x.FALSE
        point, steps = targets[0], process.points.get(targets[0], [])
        if point == path[0]:
            changed = values.keys() - {process.position}
            rest: x.Expr = x.FALSE if any(_is_live(process, point, p) for p in changed) else x.TRUE
        else:
            steps = steps if point not in path and is_forced(steps) else []
            rest = any_of(self._follow(one, dict(values), (*path, point)) for one in steps)
        if rest == x.FALSE or not process.is_hidden(step):
            return x.FALSE
        self.steps.add(step)
        return conj(runs, rest)


def _run(process: Process, step: Step, values: dict[x.Expr, x.Expr]) -> x.Expr:
    """Return when a step runs without an error, and update the `values` of the places that it assigns.

    Both are in terms of the state before the receipt. The result is false if that is not possible.
    """
    network, names, tests = process.network, dict[str, x.Expr](), []
    for st in (s.Require(step.guard), *step.body):
        others = (rewrite(e, dict.fromkeys(values, x.TRUE)) for e in evaluated((st,)))
        if network.reads(*others) & network.reads(*values):  # through another key or a function
            return x.FALSE
        match st:
            case s.Require(e) | s.Let(_, e) | s.Assign(_, e):
                value = simplify(x.substitute(rewrite(e, values), names))
            case s.Mark():
                continue
            case _:
                return x.FALSE
        tests.append(value if isinstance(st, s.Require) else defined(value))
        if isinstance(st, s.Let):
            names[st.name] = value
        elif isinstance(st, s.Assign):
            if not process.is_whole(st.place):
                return x.FALSE
            values[st.place.value] = value
    return simplify(conj(*tests))


def _is_live(process: Process, start: int, place: x.Expr) -> bool:
    """May the process or a property read a place before it is overwritten?"""
    network, points = process.network, [start]
    names = network.reads(place)
    for point in points:
        for step in process.points.get(point, ()):
            if names & network.reads(*evaluated(step.block)):
                return True
            assigned = (st.place.value for st in step.body if isinstance(st, s.Assign))
            if place not in assigned or s.Leave() in s.walk(step.body):
                points += {*process.list_successors(point, step)}.difference(points)
    return bool(names & network.observed)
