"""Finds how the steps of a system depend on each other, apart from messages."""

from __future__ import annotations

import itertools
from typing import TYPE_CHECKING

from dsmc.base.frozen import Frozen
from dsmc.base.source import Span
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import reads
from dsmc.ir.build import apply, disj, me, picks, read, up_of
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.labels import label_variable
from dsmc.ir.names import SELF
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.reduce.dead import followed_by
from dsmc.reduce.protocol.formulas import evaluated, has_mark
from dsmc.reduce.protocol.network import Network, Step
from dsmc.reduce.symmetry.observed import narrow
from dsmc.reduce.unobserved import without_drops

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover

#: Claims about the end of a step are attached to this statement.
END = s.Mark("end", ())
#: A run's last state or one of its steps decides these, whatever the order of the others.
_PRESERVED = (y.Invariant, y.Reachable, y.Assertion, y.NoError, y.Fires)


class NotClosedError(Exception):
    """Sorting the steps by round might change a verdict."""

    def __init__(self, reason: str, span: Span) -> None:
        super().__init__(reason)
        self.reason, self.span = reason, span


class Component(Frozen):
    """Steps of a role, and the `variables` of the acting node that no other step uses."""

    role: t.Role
    variables: frozenset[str]
    steps: tuple[Step, ...]


class Sharing:
    """Splits the steps of nodes into `components`. Raises `NotClosedError` if that is not possible.

    Apart from channels and fault budgets, components share only `growing` variables, whose updates
    commute and which steps only test before their first effect.
    """

    def __init__(self, network: Network, prover: Prover) -> None:
        self._network, self._prover = network, prover
        system = network.system
        self._check_system()
        budgets = set(y.Purpose.BUDGET.select(system.variables))
        self.steps = [st for st in network.steps if not self._is_setup(st)]
        commuting = {name for name in budgets if self._is_only_spent(system.variable(name))}
        self._changing = {v for st in self.steps for v in st.writes} - {
            *system.channels,
            *commuting,
        }
        self.steps = [st for st in self.steps if not self._is_transport(st)]
        self.growing = set[str]().union(*map(self._list_shared, self.steps))
        for step in self.steps:
            self._check_growing(step)
        self.components = self._join_steps()

    def list_reads(self, step: Step) -> set[str]:
        """Return the variables that a step reads, without those that decide to drop a message."""
        return self._network.reads(*evaluated(without_drops(step.block)))

    def _check_system(self) -> None:
        network, system = self._network, self._network.system
        for prop in system.properties:
            if not isinstance(prop, _PRESERVED):
                raise NotClosedError(f"`{prop.name}` is not a property of single states", prop.span)
        if system.within != x.TRUE:
            reason = "`explore while` depends on the order of steps"
            raise NotClosedError(reason, system.within.span)
        known = {route.channel.name for route in network.routes}.difference(system.watched)
        for step in network.steps:
            span, route = step.action.origin.span, step.route
            if step.writes.intersection(system.channels) - known:
                raise NotClosedError("messages in flight are timed, altered or inspected", span)
            if has_mark(step.body, "disown") and not self._is_setup(step):
                raise NotClosedError("a node may turn Byzantine at any time", span)
            if route and route.is_fifo:
                raise NotClosedError(f"`{route.kind}` travels on FIFO links", span)
            merges = route and route.channel.name in network.merging
            if route and merges and all(st.consumes for st in network.deliveries(route)):
                raise NotClosedError(f"equal `{route.kind}` messages are merged", span)

    def _is_setup(self, step: Step) -> bool:
        """Does a node turn Byzantine in it, which happens only before all other steps?"""
        is_turn = step.crashes and step.action.origin.fault == BYZANTINE
        pending = y.Purpose.TURNING.select(self._network.system.variables).keys()
        return is_turn and not pending.isdisjoint(step.writes)

    def _is_only_spent(self, variable: y.Variable) -> bool:
        """Does each step that uses a budget need one unit of it, and spend that?"""
        budget = read(variable)
        is_left = apply(Op.GT, budget, x.number(0))
        is_spent = x.equal(budget, apply(Op.SUB, x.before(budget), x.number(1), type=budget.type))
        for step in self.steps:
            if variable.name not in step.writes | self.list_reads(step):
                continue
            block = to_the_end(step)
            claims: dict[s.Statement, x.Expr] = {END: is_spent}
            if step.crashes:  # if it returns before the crash, it repeats the uninterrupted step
                role = role_of(step)
                claims[END] = disj(is_spent, read(up_of(role), me(role)))
            for st in s.walk(block):
                used = [] if isinstance(st, s.Mark) else s.exprs_of(st)
                if isinstance(st, s.Assign) and st.place.base == budget:
                    continue
                if isinstance(st, s.Require) and is_left in (tests := x.conjuncts(st.condition)):
                    claims[st] = x.equal(budget, x.before(budget))
                    used = [test for test in tests if test != is_left]
                if variable.name in self._network.reads(*used):
                    return False
            if not self._prover.proves_within(block, claims.items()):
                return False
        return True

    def _is_transport(self, step: Step) -> bool:
        """Does it lose or copy a message, whatever the nodes have done?"""
        used = step.writes | self.list_reads(step)
        return step.action.name in self._network.transport and not used & self._changing

    def _list_shared(self, step: Step) -> set[str]:
        """Return the changing variables that a step uses other than at its own node."""
        network, block = self._network, without_drops(step.block)
        node = simplify(me(role_of(step)))
        targets = (st.place.value for st in s.walk(block) if isinstance(st, s.Assign))
        used = (*evaluated(block), *targets)
        calls = (part for e in used for part in x.walk(e) if isinstance(part, x.Call))
        shared = network.reads(*(network.functions[call.function].body for call in calls))
        for place in (place for e in used for place in reads(e)):
            key = place.keys[0] if place.keys else None
            if key is None or narrow(key) != node:
                shared.add(place.variable)
        return shared & self._changing

    def _check_growing(self, step: Step) -> None:
        tests, rest = split_tests(step)
        used: list[x.Expr] = [part for e in tests for part in x.walk(e) if isinstance(part, x.Call)]
        for st in s.walk(without_drops(rest)):
            match st:
                case s.Assign(place, value) if place.base.name in self.growing:
                    used += (key.key for key in place.path if isinstance(key, s.Key))
                    match value:
                        case x.Apply(Op.UNION, (old, added)) if old == place.value:
                            used.append(added)
                        case _ if value != x.TRUE:
                            used.append(place.base)
                case _ if not isinstance(st, s.Mark):
                    used += s.exprs_of(st)
        for name in sorted(self._network.reads(*used) & self.growing):
            label = label_variable(self._network.system.variable(name))
            raise NotClosedError(f"several nodes use {label}", step.action.origin.span)

    def _join_steps(self) -> list[Component]:
        found: list[Component] = []
        for _, group in itertools.groupby(self.steps, lambda step: step.action.name):
            steps = tuple(group)
            used = (v for step in steps for v in step.writes | self.list_reads(step))
            variables = frozenset(self._changing.intersection(used) - self.growing)
            joined = [other for other in found if other.variables & variables]
            if any(other.role != role_of(steps[0]) for other in joined):
                raise NotClosedError("several roles use a variable", steps[0].action.origin.span)
            found = [other for other in found if not other.variables & variables]
            variables = variables.union(*(other.variables for other in joined))
            steps = (*(step for other in joined for step in other.steps), *steps)
            found.append(Component(role_of(steps[0]), variables, steps))
        return found


def to_the_end(step: Step) -> s.Block:
    """Return the code of a step, followed by `END`."""
    return (*step.head, *followed_by(step.body, END))


def role_of(step: Step) -> t.Role:
    """Return the role of the acting node. Raises `NotClosedError` if there is none."""
    for local in step.locals:
        if local.name == SELF and isinstance(local.type, t.Role):
            return local.type
    origin = step.action.origin
    raise NotClosedError(f"`{origin.title}` is not the step of one node", origin.span)


def split_tests(step: Step) -> tuple[list[x.Expr], s.Block]:
    """Return the conditions that a step requires before its first effect, and its other statements."""
    tests, rest = x.conjuncts(step.guard), [*picks(step.params)]
    body = s.substitute_constants(step.body, lambda e: isinstance(e, x.Local), {})
    for number, st in enumerate(body):
        if isinstance(st, s.Require):
            tests += x.conjuncts(st.condition)
        elif isinstance(st, s.Mark):
            rest.append(st)
        else:
            return tests, (*rest, *body[number:])
    return tests, tuple(rest)
