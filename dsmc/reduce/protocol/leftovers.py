"""Finds the messages and values that are left over once other messages are gone (see `absence`).

Example: a shard has released the lock of a transaction, and no `Read` can give it back. Then the
transaction's `Prepare` and `Abort` have no effect any more. And once the coordinator can never handle a
`Value` again, the values that it has collected do not matter.

The analysis runs on the source of the other protocol reductions, and its code is added to their result.
A message is discarded under a stable condition provided that:

1. it meets conditions 1 and 3 of `dead` (`build_goal`);
2. no reduction postpones its receipt, which would then happen in another state (`_list_routes`).

A variable is reset at a node under a stable condition provided that:

3. no property reads it, no other reduction relies on it, and its default keeps symmetry (`_list_variables`);
4. each step that uses it belongs to that node (`_build_unused_test`), and is disabled before it gets to
   the use (`_build_disabled_test`);
5. with `quiescent` or `no deadlock`, a write counts as a use, unless a fault makes it (`_list_uses`).

The argument is in docs/design/protocol-reductions.md, "Absent messages".
"""

from __future__ import annotations

import enum
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain, takewhile
from typing import NamedTuple, TypeAlias

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import Read, list_conditions, reads, variables_in
from dsmc.ir.build import (
    any_of,
    assign,
    conj,
    default,
    exists,
    implies,
    internal,
    me,
    narrowed,
    quantify,
    ranging,
    read,
)
from dsmc.ir.names import FROM, SELF, UP, own
from dsmc.ir.ops import Op
from dsmc.ir.scopes import rename_hiding
from dsmc.ir.simplify import simplify
from dsmc.ir.traversal import list_assignments
from dsmc.reduce.dead import followed_by
from dsmc.reduce.protocol.dead import build_goal
from dsmc.reduce.protocol.formulas import inline_aliases, loop_over, rewrite, unbound
from dsmc.reduce.protocol.fusion import replace_sends
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step, blocks
from dsmc.reduce.protocol.predicates import express, list_deciding_predicates, list_preconditions
from dsmc.reduce.protocol.result import Rewriting
from dsmc.reduce.rounds.forget import is_resettable, list_operands
from dsmc.smt.abstraction import Prover


class Leftovers:
    """Finds what the reductions of a `rewriting` keep although it cannot matter any more."""

    def __init__(self, rewriting: Rewriting) -> None:
        self._rewriting = rewriting
        self.network = Network(rewriting.source)
        self._absence = Absence(self.network, rewriting.rejections, hidden=rewriting.collections)

    # ------------------------------------------------------------ messages

    def find_dead_messages(self) -> dict[Route, x.Expr]:
        """Return a further condition under which a message is dead, for each route that has one."""
        absence = self._absence
        known = dict(self._rewriting.dead_conditions)
        dead = {}
        for route in self._list_routes():
            goal = build_goal(self.network, route, known)
            link = (route.sender_local, route.receiver_local)
            condition = absence.find_stable(goal, link, Means.ABSENCE)

            is_known = implies(condition, known.get(route, x.FALSE))
            if absence.reads_flags(condition) and not absence.prover.proves(is_known):
                dead[route] = absence.translate(condition)
        return dead

    def _list_routes(self) -> list[Route]:
        """Return the routes whose messages the reduced system receives when the source does."""
        return [route for route in self.network.routes if route not in self._rewriting.postponed]

    # ------------------------------------------------------------ values

    def find_dead_values(self, skipped: Collection[str]) -> dict[y.Variable, x.Expr]:
        """Return for some variables the condition under which the node `self` never uses its value again."""
        dead = {}
        for variable in self._list_variables(skipped):
            assert variable.owner is not None
            goal = self._build_unused_test(variable)
            condition = self._absence.find_stable(
                goal, [me(variable.owner)], Means.ABSENCE | Means.GUARDS
            )
            # A condition on the variable itself is sound, but its reset would tend to falsify it.
            if condition != x.FALSE and variable.name not in self.network.reads(condition):
                dead[variable] = self._absence.translate(condition)
        return dead

    def _list_variables(self, skipped: Collection[str]) -> Iterator[y.Variable]:
        """Yield the changing variables of nodes that may be reset, apart from the `skipped` ones."""
        system = self.network.system
        observed = self.network.reads(*list_conditions(system))
        needed = {*skipped, *observed, *self._rewriting.relied_on}
        for variable in system.variables:
            is_declared = variable.owner is not None and variable.purpose is y.Purpose.DECLARED
            if not is_declared or variable.name in needed:
                continue
            if is_resettable(variable.type) and self.network.writers(read(variable)):
                yield variable

    def _build_unused_test(self, variable: y.Variable) -> x.Expr:
        """Return a condition under which no step can use the value of a variable at the node `self`."""
        assert variable.owner is not None
        node = me(variable.owner)
        # The only node of a role may also be named by a constant.
        own_keys = {(node,), (simplify(node),)}
        disabled = []
        for step in self._absence.network.steps:
            uses = _list_uses(self.network, step, variable)
            if not uses:
                continue
            if node not in step.locals or any(use.keys[:1] not in own_keys for use in uses):
                return x.FALSE  # it may use the variable of another node
            disabled.append(self._build_disabled_test(step, variable))
        return conj(*dict.fromkeys(disabled))

    def _build_disabled_test(self, step: Step, variable: y.Variable) -> x.Expr:
        """Return a condition under which the node `self` gives up a step before it reads a variable."""
        # Parameters are chosen before the guard is tested, and a guard is tested from left to right.
        heads = [part for param in step.params for part in (param.domain, param.where)]
        if variable.name in self.network.reads(*heads):
            return x.FALSE
        guard = x.conjuncts(step.guard)
        early = list(takewhile(lambda test: variable.name not in self.network.reads(test), guard))

        fails = x.negation(conj(*(test for test in early if unbound(test) <= {SELF})))
        if step.route is None:
            return fails

        # The tests on the sender include its flag, so they fail if the message is absent.
        sender = x.Local(own("any_sender"), step.route.sender)
        on_sender = [test for test in early if FROM in unbound(test) <= {SELF, FROM}]
        is_refused = x.substitute(x.negation(conj(*on_sender)), {FROM: sender})
        return any_of((fails, quantify(x.Quantifier.FORALL, [ranging(sender)], is_refused)))


def _list_uses(network: Network, step: Step, variable: y.Variable) -> list[Read]:
    """Return the places of a variable on whose values a step depends."""
    block = (*step.head, *inline_aliases(step.body))
    expressions = list(chain.from_iterable(map(list_operands, s.walk(block))))
    if network.checks_rest and step.action.origin.kind.is_own:
        # A step that changes only a dead value would change nothing, so the state would seem to be at rest.
        expressions += (store.place.value for store in list_assignments(block))

    places = (place for expr in expressions for place in reads(expr))
    return [place for place in places if place.variable == variable.name]


def reset_values(system: y.System, dead: Mapping[y.Variable, x.Expr]) -> y.System:
    """Make each step end by resetting the dead values that it may have written or made dead."""
    resets = {}
    for variable, condition in dead.items():
        assert variable.owner is not None
        node = x.Local(f"{variable.name}.{own('unused')}", variable.owner)
        clear = assign(variable, default(read(variable, node).type), node)
        reset = loop_over([node], s.If(x.substitute(condition, {SELF: node}), (clear,)))
        resets[reset] = {variable.name, *variables_in([condition])}

    def append_resets(body: s.Block) -> s.Block:
        written = s.assigned(body)
        return followed_by(body, *(reset for reset, inputs in resets.items() if inputs & written))

    extended = (replace(action, body=append_resets(action.body)) for action in system.actions)
    actions = tuple(map(rename_hiding, extended))
    return replace(system, init=append_resets(system.init), actions=actions)


# ---------------------------------------------------------------- absence
# Proves that a condition stays true because some message is absent and can no longer be sent.
#
# Example: `on Unlock from c { if holder == some(c) { holder := none } }` has no effect while another client
# holds the lock. That need not last, since a `Lock` from `c` may still arrive. But it does last once no
# `Lock` from `c` is in flight, and `c` has passed the step that sends one. We then call `Lock` *gone* from
# the link between the two nodes.
#
# The solver has no encoding of channels. So each route gets a *flag* for each link, which says that a
# message may be in flight there. A send sets the flag, a delivery requires it, and nothing clears it.
# Flags exist only in proofs. The search tests the channel instead. This is sound provided that:
#
# 1. each send sets its flag (`Absence._set_flag`), and no flag stands for messages that can be received
#    without being in flight (`unstored`);
# 2. the search takes a flag for false only if the link has no such message (`_build_presence_test`);
# 3. the condition implies its goal, no step falsifies it, and it reads no variable that the reduced system
#    keeps in another way (`Absence._strengthen`).
#
# The search for candidates (`Absence._list_causes`) is a heuristic, and soundness does not rest on it.
# The argument is in docs/design/protocol-reductions.md, "Absent messages".

#: Each predicate may double the solver's work.
_MAX_PREDICATES = 8
#: Only this many ways to meet a goal are tried, the simplest first.
_MAX_WAYS = 3
#: The most expression nodes in a condition. The search evaluates it after many steps.
_MAX_NODES = 400

#: The names of a step's acting node and sender, each with the node of a condition that it stands for.
_View: TypeAlias = Mapping[str, x.Expr]


class Means(enum.Flag):
    """What may keep a step from falsifying a condition."""

    #: Its message is gone.
    ABSENCE = enum.auto()
    #: One of its tests fails.
    GUARDS = enum.auto()


class _Literal(NamedTuple):
    """A predicate, and the value that it should keep."""

    predicate: x.Expr
    value: bool

    @property
    def condition(self) -> x.Expr:
        """The condition that the predicate has that value."""
        return self.predicate if self.value else x.negation(self.predicate)


class _Write(NamedTuple):
    """An assignment in a step, and the tests that the step passes on its way there."""

    store: s.Assign
    tests: tuple[x.Expr, ...]


class Absence:
    """Finds stable conditions that may read the flags. `translate` turns them into code for the search.

    Messages of the `unstored` kinds get no flags, and no condition reads a `hidden` variable.
    """

    def __init__(
        self, network: Network, unstored: Collection[str], hidden: Collection[str]
    ) -> None:
        self._flags: dict[Route, y.Variable] = {}
        for number, route in enumerate(network.routes):
            if route.kind not in unstored:
                by_link = t.Map(route.sender, t.Map(route.receiver, t.BOOL))
                self._flags[route] = internal(own(f"in_flight{number}"), by_link)

        self._hidden = frozenset(hidden)
        #: A crash or a restart changes these at any time, so they make poor predicates.
        self._running = {f"{role.name}.{UP}" for role in network.system.roles}
        self._gone: dict[Route, x.Expr] = {}

        variables = (*network.system.variables, *self._flags.values())
        system = replace(network.system, variables=variables)
        steps = [self._add_flags(network, step) for step in network.steps]
        #: The given network, with steps that set and test the flags.
        self.network = network.with_steps(system, steps)
        self.prover = Prover(system)

    # ------------------------------------------------------------ flags

    def _add_flags(self, network: Network, step: Step) -> Step:
        """Make a step test the flag of the message that it receives, and set those of its sends."""
        if step.action.name in network.transport:
            # It may copy or move a message, but only within a link that has one already.
            return step

        guard = step.guard
        if step.route in self._flags:
            guard = conj(self._read_flag(step.route), guard)
        return replace(step, guard=guard, body=replace_sends(network, step.body, self._set_flag))

    def _set_flag(self, message: Envelope, send: s.Statement) -> s.Block:
        """Return a send, followed by code that sets its flag. Its route may be known only at run time."""
        code = [send]  # it stays, because its fields are uses of the variables that they read
        for route, flag in self._flags.items():
            if route.may_carry(message):
                nodes = route.bind(message)
                store = assign(flag, x.TRUE, nodes[FROM], nodes[SELF])
                code.append(s.If(route.carries(message), (store,)))
        return tuple(code)

    def _read_flag(self, route: Route) -> x.Expr:
        """Return the flag of the link from the route's `sender_local` to its `receiver_local`."""
        return read(self._flags[route], route.sender_local, route.receiver_local)

    def reads_flags(self, condition: x.Expr) -> bool:
        """Return whether a condition depends on the absence of a message."""
        variables = self.network.reads(condition)
        return any(flag.name in variables for flag in self._flags.values())

    def translate(self, condition: x.Expr) -> x.Expr:
        """Replace each flag in a condition by the test that such a message is in flight."""
        routes = {read(flag): route for route, flag in self._flags.items()}

        def replace_flags(expr: x.Expr) -> x.Expr:
            match expr:
                case x.Apply(Op.GET, (x.Apply(Op.GET, (flag, sender)), receiver)) if flag in routes:
                    return _build_presence_test(self.network.system, routes[flag], sender, receiver)
            return x.map_children(replace_flags, expr)

        return simplify(replace_flags(condition))

    # ------------------------------------------------------------ stable conditions

    def find_stable(self, goal: x.Expr, nodes: Sequence[x.Local], means: Means) -> x.Expr:
        """Return a condition that implies the goal and stays true. At worst, it is false.

        The goal is about the `nodes`: one node, or the sender and the receiver of a message.
        """
        for literals in self._list_ways(goal):
            predicates = self._choose_predicates(literals, nodes, means)
            if means is Means.ABSENCE and not any(map(self.reads_flags, predicates)):
                continue
            condition = self._strengthen(goal, predicates)
            if condition != x.FALSE:
                return condition
        return x.FALSE

    def _list_ways(self, goal: x.Expr) -> list[list[_Literal]]:
        """Return a few conjunctions, each of which implies the goal in the present state."""
        predicates = list(filter(self._is_usable, list_deciding_predicates(self.prover, goal)))
        predicates = predicates[: 2 * _MAX_PREDICATES]  # without steps, the query is cheap
        cubes = self.prover.stable_region(goal, predicates, steps=()) or []

        ways = []
        for cube in sorted(cubes, key=len)[:_MAX_WAYS]:
            ways.append([_Literal(predicates[index], value) for index, value in cube.items()])
        return ways

    def _is_usable(self, predicate: x.Expr) -> bool:
        """Return whether a predicate may be a part of a condition."""
        variables = self.network.reads(predicate)
        if not variables.isdisjoint(self._hidden):
            return False
        return not (variables and variables <= self._running)

    def _strengthen(self, goal: x.Expr, predicates: Sequence[x.Expr]) -> x.Expr:
        """Return a combination of the predicates that implies the goal, and that no step falsifies."""
        writers = blocks(self.network.writers(*predicates))
        cubes = self.prover.stable_region(goal, predicates, writers) or []
        condition = any_of(express(cube, predicates) for cube in sorted(cubes, key=len))

        size = sum(1 for _ in x.walk(condition))
        return condition if size <= _MAX_NODES else x.FALSE

    def _find_gone(self, route: Route) -> x.Expr:
        """Return a stable condition under which a link of the route has no message. It is computed once."""
        if route not in self._gone:
            # Meanwhile, a chain of replies that leads back to this route cannot rely on it.
            self._gone[route] = x.FALSE
            self._gone[route] = self._derive_gone(route)
        return self._gone[route]

    def _derive_gone(self, route: Route) -> x.Expr:
        """Try to show that the sender has passed its sends, or else that the requests for them are gone."""
        flag = simplify(self._read_flag(route))
        is_absent = _Literal(flag, value=False)
        link = (route.sender_local, route.receiver_local)
        for means in (Means.GUARDS, Means.ABSENCE):
            predicates = self._choose_predicates([is_absent], link, means)
            condition = self._strengthen(is_absent.condition, predicates)
            if condition != x.FALSE:
                # Each of its cases tests the flag. Do that once, and last, since it scans a channel.
                is_never_sent = simplify(rewrite(condition, {flag: x.FALSE}))
                return conj(is_never_sent, is_absent.condition)
        return x.FALSE

    # ------------------------------------------------------------ candidates

    def _choose_predicates(
        self, wanted: Sequence[_Literal], nodes: Sequence[x.Local], means: Means
    ) -> list[x.Expr]:
        """Return the predicates of some literals, then what could keep those true, and so on."""
        literals = {literal.predicate: literal for literal in wanted}
        pending = list(wanted)
        while pending and len(literals) < _MAX_PREDICATES:
            for cause in self._list_causes(pending.pop(0), nodes, means):
                is_new = cause.predicate not in literals and self.network.reads(cause.predicate)
                if is_new and self._is_usable(cause.predicate):
                    literals[cause.predicate] = cause
                    pending.append(cause)
        return list(literals)[:_MAX_PREDICATES]

    def _list_causes(
        self, literal: _Literal, nodes: Sequence[x.Local], means: Means
    ) -> Iterator[_Literal]:
        """Yield literals that would keep some step from falsifying the given one.

        Say that `holder != some(c)` should stay true. The step `holder := log` suggests `log != some(c)`.
        The step `on Lock from c when open { holder := some(c) }` suggests that `Lock` is gone, or
        `not open`, depending on the `means`. A test on the sender, such as `c in waiting`, always counts.
        """
        for step in self._list_falsifying(literal):
            # Only candidates are wanted, so a `let` may be inlined even if it reads a variable.
            body = s.substitute_constants(step.body, lambda _: True, {})
            writes = list(_list_writes(body, tuple(x.conjuncts(step.guard))))

            for view in _list_views(step, nodes):
                relevant = [write for write in writes if _may_change(write.store, view, literal)]
                if relevant and Means.ABSENCE in means and step.route in self._flags:
                    yield _Literal(self._build_gone_test(step.route, view, literal), value=True)
                for write in relevant:
                    yield from _restate_before(write.store, view, literal)
                    tests = list(write.tests)
                    if Means.GUARDS not in means:
                        tests = [test for test in tests if FROM in unbound(test)]
                    yield from self._negate_tests(tests, view)

    def _list_falsifying(self, literal: _Literal) -> list[Step]:
        """Return the steps that may falsify a literal, apart from those that a crash interrupts."""
        condition = literal.condition
        # An interrupted step suggests nothing that the whole step and the crash do not.
        writers = self.network.writers(condition)
        whole = (step for step in writers if not step.action.origin.interrupted_by)
        keeps = self.prover.proves_after
        return [step for step in whole if not keeps(condition, [step.block], condition)]

    def _build_gone_test(self, route: Route, view: _View, literal: _Literal) -> x.Expr:
        """Return the condition that the messages which could falsify a literal are gone."""
        gone = self._find_gone(route)
        sender = view.get(FROM)
        if isinstance(sender, x.Local) and sender.name in unbound(literal.predicate):
            return x.substitute(gone, view)

        # The literal is about no particular sender, so a message from any of them could falsify it.
        anyone = x.Local(f"{self._flags[route].name}.sender", route.sender)
        from_anyone = x.substitute(gone, {FROM: anyone, SELF: view[SELF]})
        return simplify(quantify(x.Quantifier.FORALL, [ranging(anyone)], from_anyone))

    def _negate_tests(self, tests: Sequence[x.Expr], view: _View) -> Iterator[_Literal]:
        """Yield for each simple test of a step the literal that this test fails."""
        for test in tests:
            has_quantifier = any(isinstance(part, x.Fold) for part in x.walk(test))
            if unbound(test) <= view.keys() and not (has_quantifier or self.reads_flags(test)):
                yield _make_literal(x.substitute(test, view), value=False)


def _build_presence_test(
    system: y.System, route: Route, sender: x.Expr, receiver: x.Expr
) -> x.Expr:
    """Return the condition that a message on the route is in flight between two nodes."""
    element = x.Local(own("present"), route.element)
    if route.case is not None:
        # The queues are indexed by the nodes of all roles.
        link = tuple(s.Key(narrowed(node, t.NodeId(system.roles))) for node in (sender, receiver))
        return exists(element, s.Place(route.channel, link).value, x.IsCase(element, route.case))

    message = Envelope.in_bag(route.channel, element)
    has_sender = x.equal(message.sender, narrowed(sender, message.sender.type))
    has_receiver = x.equal(message.receiver, narrowed(receiver, message.receiver.type))
    return exists(element, route.channel, conj(has_sender, has_receiver))


def _make_literal(test: x.Expr, *, value: bool) -> _Literal:
    """Return the literal that a test has a value, with a predicate that is defined in every state."""
    match simplify(test):
        case x.Apply(Op.NOT, (inner,)):
            return _make_literal(inner, value=not value)
        case x.Apply(Op.NE, (left, right)):
            return _make_literal(x.equal(left, right), value=not value)
        case predicate:
            tests = (*list_preconditions(predicate), *x.conjuncts(predicate))
            return _Literal(conj(*dict.fromkeys(tests)), value)


def _list_views(step: Step, nodes: Sequence[x.Local]) -> Iterator[_View]:
    """Yield the ways in which one of the nodes may take a step, perhaps on a message from the other."""
    for actor in nodes:
        if x.Local(SELF, actor.type) in step.locals:
            view = {SELF: actor}
            for other in nodes:
                if other != actor and x.Local(FROM, other.type) in step.locals:
                    view[FROM] = other
            yield view


def _list_writes(block: s.Block, tests: tuple[x.Expr, ...]) -> Iterator[_Write]:
    """Yield the assignments in a block, given the `tests` that are passed before it."""
    for statement in block:
        match statement:
            case s.Assign():
                yield _Write(statement, tests)
            case s.Require(condition):
                tests += tuple(x.conjuncts(condition))
            case s.If(condition, then, otherwise):
                yield from _list_writes(then, (*tests, *x.conjuncts(condition)))
                yield from _list_writes(otherwise, (*tests, x.negation(condition)))
            case _:
                for inner in s.blocks_of(statement):
                    yield from _list_writes(inner, tests)


def _may_change(store: s.Assign, view: _View, literal: _Literal) -> bool:
    """Guess whether an assignment writes a variable that a literal reads, and at the same node."""
    variable = s.Place(store.place.base, store.place.path[:1]).value
    # Simplifying both makes them agree on how to name the only node of a role.
    return simplify(x.substitute(variable, view)) in x.walk(simplify(literal.predicate))


def _restate_before(store: s.Assign, view: _View, literal: _Literal) -> Iterator[_Literal]:
    """Yield what must hold before an assignment so that a literal holds after it, if that can be said."""
    # An update such as `n += 1` would give candidates without end.
    is_update = store.place.base in x.walk(store.value)
    if not is_update and unbound(store.value) <= view.keys():
        place = simplify(x.substitute(store.place.value, view))
        before = rewrite(simplify(literal.predicate), {place: x.substitute(store.value, view)})
        yield _make_literal(before, value=literal.value)
