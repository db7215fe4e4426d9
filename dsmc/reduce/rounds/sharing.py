"""Checks that the steps of different nodes can be reordered, as long as messages are sent before they arrive.

The steps of a role are split into *components* that share no changing variable, such as the proposer and
the acceptor of one peer. A variable that a step uses other than at its own node must be *growing*, like
`chosen` in `chosen += v`.

Sorting by round (see `closure`) needs that:

1. each property is decided by one state or one step, and no constraint cuts runs off (`_check_properties`);
2. channels are plain bags, in which nothing depends on the order of sends (`Sharing._check_channels`);
3. nodes turn Byzantine only before all other steps (`Sharing._is_initial_byzantine_choice`);
4. a fault budget is only spent, one unit at a time (`Sharing._is_only_spent`);
5. no loss or duplication depends on a variable of a node (`Sharing._is_independent_network_fault`);
6. every other step belongs to one node (`get_role`);
7. a shared variable is only set to `true` or extended, and is read only by the conditions at the start of
   a step (`Sharing._list_shared`, `Sharing._check_growing`).

A budget that fails 4 must meet 7, and a fault that fails 5 must meet 6.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from dsmc.base.frozen import Frozen
from dsmc.base.source import Span
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import (
    reads,
)
from dsmc.ir.build import (
    apply,
    disj,
    me,
    picks,
    read,
    up_of,
)
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.labels import label_variable
from dsmc.ir.marks import has_mark
from dsmc.ir.names import SELF
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.traversal import list_assignments
from dsmc.reduce.dead import followed_by
from dsmc.reduce.protocol.formulas import evaluated, inline_aliases
from dsmc.reduce.protocol.network import Network, Route, Step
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
        self.reason = reason
        self.span = span


class Component(Frozen):
    """Steps of a role, and the `variables` of the acting node that no other step uses."""

    role: t.Role
    variables: frozenset[str]
    steps: tuple[Step, ...]


class Sharing:
    """The components of a system and their shared variables. Raises `NotClosedError` if a condition fails."""

    def __init__(self, network: Network, prover: Prover) -> None:
        self._network = network
        self._prover = prover
        system = network.system
        _check_properties(system)
        self._check_channels()

        # The choice of the Byzantine nodes precedes all other steps, and so needs no sorting.
        steps = [step for step in network.steps if not self._is_initial_byzantine_choice(step)]
        #: The variables through which the order of two steps may matter.
        self._changing_variables: set[str] = set()
        for step in steps:
            self._changing_variables.update(step.writes.difference(system.channels))
        # A budget of faults that is only counted down suffices for the same faults in any order.
        for name in set(y.Purpose.BUDGET.select(system.variables)):
            if self._is_only_spent(system.variable(name), steps):
                self._changing_variables.discard(name)

        #: The steps of nodes, which are the ones to sort.
        self.steps = [step for step in steps if not self._is_independent_network_fault(step)]
        #: The variables that several nodes use. Steps may only extend them, as in `chosen += v`.
        self.growing: set[str] = set()
        for step in self.steps:
            self.growing |= self._list_shared(step)
        for step in self.steps:
            self._check_growing(step)
        self.components = self._find_components()

    def list_reads(self, step: Step) -> set[str]:
        """Return the variables that a step reads, apart from tests whether a receiver has stopped for good.

        Such a test only drops a message that would never be received.
        """
        return self._network.reads(*evaluated(without_drops(step.block)))

    def _list_used(self, step: Step) -> frozenset[str]:
        return step.writes | self.list_reads(step)

    def _check_channels(self) -> None:
        """Raise `NotClosedError` if the order of steps may affect which messages can be received."""
        network = self._network
        # The channels that are used for more than plain sends and receipts.
        inspected_channels = network.list_unrouted_channels()
        inspected_channels |= set(network.system.watched).intersection(network.system.channels)

        for step in network.steps:
            span = step.action.origin.span
            if step.writes & inspected_channels:
                raise NotClosedError("messages in flight are timed, altered or inspected", span)
            # "disown" marks where a node turns Byzantine, and the messages that it has sent are dropped.
            if has_mark(step.body, "disown") and not self._is_initial_byzantine_choice(step):
                raise NotClosedError("a node may turn Byzantine at any time", span)
            if step.route is None:
                continue
            if step.route.is_fifo:
                raise NotClosedError(f"`{step.route.kind}` travels on FIFO links", span)
            if self._may_lose_copies(step.route):
                raise NotClosedError(f"equal `{step.route.kind}` messages are merged", span)

    def _may_lose_copies(self, route: Route) -> bool:
        """Return whether two equal messages may be received only once, if both are sent before a receipt.

        Sorting may turn "send, receive, send, receive" into "send, send, receive, receive". If the copies
        merge, the second receipt is possible only if the first can leave the message in flight.
        """
        merges = route.channel.name in self._network.merging
        return merges and all(delivery.consumes for delivery in self._network.deliveries(route))

    def _is_initial_byzantine_choice(self, step: Step) -> bool:
        """Return whether the step makes a node Byzantine, and can run only before all other steps."""
        turns_byzantine = step.crashes and step.action.origin.fault == BYZANTINE
        # These variables exist only if another reduction has moved all such steps to the start.
        pending_turns = y.Purpose.TURNING.select(self._network.system.variables)
        return turns_byzantine and not step.writes.isdisjoint(pending_turns)

    def _is_only_spent(self, budget: y.Variable, steps: Sequence[Step]) -> bool:
        """Return whether each user of a budget spends one unit. It then suffices for them in any order."""
        users = (step for step in steps if budget.name in self._list_used(step))
        return all(self._spends_one_unit(step, budget) for step in users)

    def _spends_one_unit(self, step: Step, variable: y.Variable) -> bool:
        """Return whether all that a step does with a budget is `require budget > 0; budget -= 1`.

        The solver proves that the budget ends one lower. A scan of the code shows that nothing else reads
        it.
        """
        budget = read(variable)
        has_units_left = apply(Op.GT, budget, x.number(0))
        one_less = apply(Op.SUB, x.before(budget), x.number(1), type=budget.type)
        is_spent = x.equal(budget, one_less)

        claims: dict[s.Statement, x.Expr] = {END: is_spent}
        if step.crashes:
            # A path that returns before the crash leaves the node up, and need spend nothing: the step
            # without a crash has that path too.
            role = get_role(step)
            is_up = read(up_of(role), me(role))
            claims[END] = disj(is_spent, is_up)

        code = mark_end(step)
        for statement in s.walk(code):
            match statement:
                case s.Mark():
                    continue
                case s.Assign(place) if place.base == budget:
                    continue
                case s.Require(condition) if has_units_left in x.conjuncts(condition):
                    # After the unit is spent, this test would ask for a second one.
                    claims[statement] = x.equal(budget, x.before(budget))
                    other_uses = [test for test in x.conjuncts(condition) if test != has_units_left]
                case _:
                    other_uses = s.exprs_of(statement)
            if variable.name in self._network.reads(*other_uses):
                return False
        return self._prover.proves_within(code, claims.items())

    def _is_independent_network_fault(self, step: Step) -> bool:
        """Return whether the step loses or copies a message, whatever the nodes have done.

        Such a step needs no round of its own, because it can always follow the send of its message.
        """
        is_independent = self._changing_variables.isdisjoint(self._list_used(step))
        return step.action.name in self._network.transport and is_independent

    def _list_shared(self, step: Step) -> set[str]:
        """Return the changing variables that a step uses other than as `variable[self]`.

        Another node may use them too, so the order of the two nodes' steps could matter.
        """
        node = simplify(me(get_role(step)))
        # Testing whether a receiver has crashed for good only drops a message that would never arrive.
        code = without_drops(step.block)
        targets = [store.place.value for store in list_assignments(code)]
        expressions = [*evaluated(code), *targets]

        shared: set[str] = set()
        for call in _list_calls(expressions):
            # A function may read the variables of any node.
            shared |= self._network.reads(self._network.functions[call.function].body)
        for expr in expressions:
            for place in reads(expr):
                owner = place.keys[0] if place.keys else None
                if owner is None or narrow(owner) != node:
                    shared.add(place.variable)
        return shared & self._changing_variables

    def _check_growing(self, step: Step) -> None:
        """Raise `NotClosedError` unless a step only tests shared variables at its start, or extends them.

        Extensions such as `chosen += v` commute, so the steps that make them can be reordered. `closure`
        checks that the new order falsifies none of the tests.
        """
        tests, rest = split_tests(step)
        # Collect the expressions that must not read a shared variable. Calls in the tests are among them,
        # because `closure` does not look into functions.
        forbidden_uses: list[x.Expr] = [*_list_calls(tests)]
        for statement in s.walk(without_drops(rest)):
            if isinstance(statement, s.Assign) and statement.place.base.name in self.growing:
                forbidden_uses += _list_inputs_of_growth(statement)
            elif not isinstance(statement, s.Mark):
                forbidden_uses += s.exprs_of(statement)

        misused = self._network.reads(*forbidden_uses) & self.growing
        if misused:
            label = label_variable(self._network.system.variable(min(misused)))
            raise NotClosedError(f"several nodes use {label}", step.action.origin.span)

    def _find_components(self) -> list[Component]:
        """Group the steps into *components*, so that no two groups share a changing variable.

        The proposer and the acceptor of one peer are an example, and each may be in a round of its own. The
        `growing` variables, which all nodes may extend, connect nothing.
        """
        components: list[Component] = []
        # One action may have several steps, which stay together. It merges all components that it touches.
        for _, group in itertools.groupby(self.steps, lambda step: step.action.name):
            steps = tuple(group)
            role = get_role(steps[0])
            used = frozenset[str]().union(*map(self._list_used, steps))
            variables = (used & self._changing_variables) - self.growing

            connected = [other for other in components if other.variables & variables]
            if any(other.role != role for other in connected):
                raise NotClosedError("several roles use a variable", steps[0].action.origin.span)
            components = [other for other in components if not other.variables & variables]

            earlier_steps: list[Step] = []
            for other in connected:
                variables |= other.variables
                earlier_steps += other.steps
            components.append(Component(role, variables, (*earlier_steps, *steps)))
        return components


def _check_properties(system: y.System) -> None:
    """Raise `NotClosedError` if a verdict may depend on the states in the middle of a run."""
    for prop in system.properties:
        if not isinstance(prop, _PRESERVED):
            raise NotClosedError(f"`{prop.name}` is not a property of single states", prop.span)
    if system.within != x.TRUE:
        raise NotClosedError("`explore while` depends on the order of steps", system.within.span)


def _list_calls(expressions: Iterable[x.Expr]) -> Iterator[x.Call]:
    for expr in expressions:
        yield from x.find_all(expr, x.Call)


def _list_inputs_of_growth(store: s.Assign) -> list[x.Expr]:
    """Return what `place += added` or `place := true` depends on, apart from the old value of the place.

    These two kinds of assignment commute with others of their kind. Any other may not, so its result
    includes the assigned variable itself, which makes the caller reject it.
    """
    keys = [selector.key for selector in store.place.path if isinstance(selector, s.Key)]
    match store.value:
        case x.Apply(Op.UNION, (old, added)) if old == store.place.value:
            return [*keys, added]
        case x.TRUE:
            return keys
    return [*keys, store.place.base]


def mark_end(step: Step) -> s.Block:
    """Return the code of a step, with `END` at the end of each path."""
    return (*step.head, *followed_by(step.body, END))


def get_role(step: Step) -> t.Role:
    """Return the role of the acting node. Raises `NotClosedError` if there is none."""
    for local in step.locals:
        if local.name == SELF and isinstance(local.type, t.Role):
            return local.type
    origin = step.action.origin
    raise NotClosedError(f"`{origin.title}` is not the step of one node", origin.span)


def split_tests(step: Step) -> tuple[list[x.Expr], s.Block]:
    """Return the conditions that a step requires before its first effect, and its other statements."""
    tests = x.conjuncts(step.guard)
    rest = [*picks(step.params)]
    # A `let` that only renames a value would otherwise end the leading tests.
    body = inline_aliases(step.body)
    for index, statement in enumerate(body):
        if isinstance(statement, s.Require):
            tests += x.conjuncts(statement.condition)
        elif isinstance(statement, s.Mark):
            rest.append(statement)
        else:
            return tests, (*rest, *body[index:])
    return tests, tuple(rest)
