"""`SLOW_TIMEOUTS`: a budget for the timeouts of remote calls that are only slow.

Example: with a budget of 0, a client waits while its request is on the way to a running server. If the
request is lost, the client still times out.

A call is *only slow* while its answer needs no retry and no recovery from a fault. Its request or reply must
be in flight, or a run of `serve` must be handling it. **After a fault, its next step must also be enabled.**
Before the first one, a call that waits forever is still only slow, since its timeout would hide that bug.

A call may wait for other work of its server, whose next step then counts in its place: for `on start`, for a
worker, for a lock that only `serve` takes, or for a remote call that `serve` makes.

The conditions are read from the lowered steps. Where that is not exact, as for a `serve` that polls, they
err towards a free timeout (see `serve_waits`).

Every other timeout is free. The budget only disables steps, so each run with it is a run without it.

Needs: the channels. Leaves: no mark `CALL_TIMEOUT`, a counter for each instance that had one, and the flag
`FAULT_OCCURRED` if a condition reads it.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from itertools import count
from typing import TypeAlias

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import as_node, between
from dsmc.frontend.lower.enabled import Precondition, block_faults
from dsmc.frontend.lower.faults.occurred import FAULT_OCCURRED
from dsmc.frontend.lower.faults.unforced import can_reach_emit
from dsmc.frontend.lower.remote_calls import get_bag
from dsmc.frontend.lower.scheduling import starting_of
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.build import any_of, apply, assign, conj, fields_of, internal, read
from dsmc.ir.fresh import Fresh, code_of
from dsmc.ir.names import SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import CallInstance, HandledMessage, Program, ServeWaits
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Action, Construct, Pace, Purpose, Variable
from dsmc.ir.traversal import rewrite_block

#: What selects a thread: its node, and its number if the node has several.
_Keys: TypeAlias = tuple[x.Expr, ...]


def limit_slow_timeouts(program: Program) -> Program:
    """Let each timeout of a call that is only slow spend the budget of its instance."""
    instances = {i.request: i for i in program.call_instances if i.slow_timeouts is not None}
    if not instances:
        return program
    tests = _SlownessTests(program)
    counters = {kind: _declare_counter(instance) for kind, instance in instances.items()}

    def charge(statement: s.Statement) -> s.Block:
        match statement:
            case s.Mark(s.CALL_TIMEOUT, (client, number), kind):
                is_only_slow = tests.is_only_slow(instances[kind], client, number)
                return (s.If(is_only_slow, _spend(counters[kind])),)
        return (statement,)

    actions = tuple(replace(a, body=rewrite_block(a.body, charge)) for a in program.actions)
    flags = (FAULT_OCCURRED,) if tests.reads_flag else ()
    return replace(
        program,
        actions=actions,
        variables=(*program.variables, *counters.values(), *flags),
        watched=(*program.watched, *sorted(tests.inspected)),
    )


def _declare_counter(instance: CallInstance) -> Variable:
    assert instance.slow_timeouts is not None
    counter = internal(own(f"{instance.name}.slow_timeouts"), t.Int(0, instance.slow_timeouts))
    return replace(counter, is_hidden=True)


def _spend(counter: Variable) -> s.Block:
    """Return code that counts a timeout, or blocks the step if the budget is used up."""
    assert isinstance(counter.type, t.Int)
    is_allowed = apply(Op.LT, read(counter), x.number(counter.type.high))
    one_more = x.Apply(Op.ADD, (read(counter), x.number(1)), counter.type)
    return s.Require(is_allowed), assign(counter, one_more)


def _find_start(action: Action, counter: Variable) -> x.Lit | None:
    """Return the control point at which an action starts, if it is a step of the counter's threads."""
    for test in x.conjuncts(action.guard):
        match test:
            case x.Apply(Op.EQ, (value, x.Lit() as point)):
                if variables_in([value]) == {counter.name}:
                    return point
    return None


def _get_role(node: x.Local) -> t.Role:
    assert isinstance(node.type, t.Role)
    return node.type


def _is_busy(handled: HandledMessage, keys: _Keys) -> x.Expr:
    point = read(handled.counter, *keys)
    return x.negation(x.equal(point, x.Lit(handled.idle, point.type)))


class _SlownessTests:
    """Builds the conditions, and collects the channels that they read in `inspected`."""

    def __init__(self, program: Program) -> None:
        self._program = program
        self._fresh = Fresh(code_of(program))
        self._numbers = count(1)
        self._can_component_fail = any(can_reach_emit(action.body) for action in program.actions)
        self.inspected: set[str] = set()
        self.reads_flag = False

    def is_only_slow(
        self, instance: CallInstance, client: x.Expr, number: x.Expr, chain: tuple[str, ...] = ()
    ) -> x.Expr:
        """Return the condition that a call is only slow. Calls of the instances in `chain` wait for it."""

        def is_this_call(its_client: x.Expr, its_number: x.Expr) -> x.Expr:
            return conj(self._is_same_node(its_client, client), x.equal(its_number, number))

        def can_arrive(reply: x.Local) -> x.Expr:
            server, receiver, its_number, *_ = fields_of(reply)
            return conj(is_this_call(receiver, its_number), self._is_linked(server, client))

        def will_answer(server: x.Local) -> x.Expr:
            def is_on_its_way(request: x.Local) -> x.Expr:
                sender, receiver, its_number, *_ = fields_of(request)
                return conj(is_this_call(sender, its_number), self._is_same_node(receiver, server))

            has_request = [self._has_message(instance.request, is_on_its_way)]
            for handled in self._list_handlers(instance, server):
                is_handling = partial(self._is_handling, handled, is_this_call)
                has_request.append(self._has_thread(handled, server, is_handling))
            return conj(
                any_of(has_request),
                self._is_linked(client, server),
                self._is_linked(server, client),
                self._is_running(instance, server),
                self._has_no_failed_calls(server, (*chain, instance.name)),
                x.negation(self._may_be_held_up(instance, server)),
            )

        receiver = self._program.message(instance.request).receiver
        roles = [receiver] if isinstance(receiver, t.Role) else self._program.roles
        served = [self._exists(role, x.whole(role), will_answer) for role in roles]
        return any_of((self._has_message(instance.reply, can_arrive), *served))

    def _list_handlers(self, instance: CallInstance, server: x.Local) -> list[HandledMessage]:
        handlers = (one for one in self._program.handled_messages if one.kind == instance.request)
        return [handled for handled in handlers if handled.sender.owner == server.type]

    def _has_thread(
        self, handled: HandledMessage, server: x.Local, test: Callable[[_Keys], x.Expr]
    ) -> x.Expr:
        """Return the condition that one of a server's threads for a handler passes a test."""
        points = read(handled.counter, server).type
        if not isinstance(points, t.Map):
            return test((server,))
        return self._exists(points.key, x.whole(points.key), lambda thread: test((server, thread)))

    def _is_handling(
        self, handled: HandledMessage, is_this_call: Callable[[x.Expr, x.Expr], x.Expr], keys: _Keys
    ) -> x.Expr:
        """Return the condition that a thread runs `serve` for a call."""
        number = read(handled.first_field, *keys)
        is_held = is_this_call(read(handled.sender, *keys), number)
        if t.default(number.type) == 0:
            return is_held
        # An idle thread has the lowest number, which here is also that of the first call.
        point = read(handled.counter, *keys)
        store = next(v for v in self._program.variables if v.name == handled.first_field.name)
        points = (x.equal(point, x.Lit(live, point.type)) for live in store.live_at)
        return conj(is_held, any_of(points))

    def _is_running(self, instance: CallInstance, server: x.Local) -> x.Expr:
        """Return the condition that no fault keeps a server from taking requests, such as a crash.

        It is what the step that takes a request demands of the node's status, so no fault is forgotten.
        """
        receipts = [a for a in self._list_work(server) if a.origin.receives == instance.request]
        if not receipts:
            return x.FALSE
        statuses = set(Purpose.STATUS.select(self._program.variables))
        statuses.discard(starting_of(_get_role(server)).name)

        tests = []
        for test in x.conjuncts(receipts[0].guard):
            if x.free_names(test) == {SELF} and variables_in([test]) <= statuses:
                tests.append(x.substitute(test, {SELF: server}))
        return conj(*tests)

    def _list_work(self, node: x.Local) -> list[Action]:
        """Return the actions of a node's role that are work, and so need no fault."""
        role = _get_role(node).name
        return [a for a in self._program.actions if a.origin.role == role and a.origin.kind.is_work]

    def _has_no_failed_calls(self, server: x.Local, chain: tuple[str, ...]) -> x.Expr:
        """Return the condition that a server's own calls are only slow, for every instance."""
        conditions = []
        for instance in self._program.call_instances:
            for pending in instance.select("pending", self._program.variables):
                if pending.owner == server.type:
                    conditions.append(self._has_no_failed_call(instance, pending, server, chain))
        return conj(*conditions)

    def _may_be_held_up(self, instance: CallInstance, server: x.Local) -> x.Expr:
        """Return the condition that a fault has occurred, and that a running server cannot go on."""
        program = self._program
        has_lossy_messages = any(message.lossy for message in program.messages)
        if not (program.faults or has_lossy_messages or self._can_component_fail):
            return x.FALSE
        is_blocked = self._waits_in_serve(instance, server)
        if instance.frees_blocked_calls:
            is_blocked = any_of((self._cannot_start(server), is_blocked))
        if is_blocked == x.FALSE:
            return x.FALSE  # the flag would only add states
        self.reads_flag = True
        return conj(read(FAULT_OCCURRED), is_blocked)

    def _cannot_start(self, server: x.Local) -> x.Expr:
        """Return the condition that a server has yet to run `on start`, and that this step is blocked."""
        starts = [a for a in self._list_work(server) if a.origin.construct is Construct.START]
        passes = [self._can_complete(step, if_unsure=x.FALSE) for step in starts]
        if not starts or x.TRUE in passes:
            return x.FALSE
        can_start = any_of(
            conj(step.guard, test) for step, test in zip(starts, passes, strict=True)
        )
        is_starting = read(starting_of(_get_role(server)), server)
        return conj(is_starting, x.negation(x.substitute(can_start, {SELF: server})))

    def _waits_in_serve(self, instance: CallInstance, server: x.Local) -> x.Expr:
        """Return the condition that `serve` waits for something other than its own progress."""
        waits = instance.serve_waits
        if waits is ServeWaits.NEVER:
            return x.FALSE
        handlers = self._list_handlers(instance, server)
        counts_any_wait = waits >= ServeWaits.WHEN_BLOCKED or self._can_component_fail
        if counts_any_wait and not handlers:
            return x.TRUE  # it is one step that can block

        def has_run(test: Callable[[HandledMessage, _Keys], x.Expr]) -> x.Expr:
            return any_of(self._has_thread(one, server, partial(test, one)) for one in handlers)

        def is_blocked(handled: HandledMessage, keys: _Keys) -> x.Expr:
            can_go_on = self._can_go_on(handled.counter, keys, if_unsure=x.FALSE)
            return conj(_is_busy(handled, keys), x.negation(can_go_on))

        def may_go_on(handled: HandledMessage, keys: _Keys) -> x.Expr:
            return self._can_go_on(handled.counter, keys, if_unsure=x.TRUE)

        if waits is ServeWaits.AT_ANY_TIME:
            return has_run(_is_busy)
        if counts_any_wait:
            return has_run(is_blocked)
        if waits is ServeWaits.FOR_NESTED_LOCKS and instance.frees_blocked_calls:
            # Only the runs themselves hold the locks, so they are stuck only if all of them are.
            return conj(has_run(_is_busy), x.negation(has_run(may_go_on)))
        return x.FALSE

    def _can_go_on(self, counter: Variable, keys: _Keys, *, if_unsure: x.Expr) -> x.Expr:
        """Return the condition that a thread waits for a remote call, or can take a step by itself.

        A step that needs a message, a plain timeout or a fault does not count.
        """
        replies = {instance.reply for instance in self._program.call_instances}
        conditions = []
        for action in self._program.actions:
            point = _find_start(action, counter)
            if point is None:
                continue
            if action.origin.receives in replies:
                conditions.append(x.equal(read(counter, *keys), point))
            elif action.origin.kind.is_work and action.origin.pace is not Pace.FREE:
                thread = {param.name: key for param, key in zip(action.params, keys, strict=True)}
                is_enabled = conj(action.guard, self._can_complete(action, if_unsure=if_unsure))
                conditions.append(x.substitute(is_enabled, thread))
        return any_of(conditions)

    def _can_complete(self, step: Action, *, if_unsure: x.Expr) -> x.Expr:
        """Return the condition that the body of a step passes every `require` and `pick` without a fault."""
        statements = list(s.walk(step.body))
        if not any(isinstance(statement, s.Require | s.Pick) for statement in statements):
            return x.TRUE
        if any(isinstance(statement, s.SetLocal) for statement in statements):
            return if_unsure  # `Precondition` cannot follow a mutable local
        try:
            return simplify(Precondition(step.span, self._numbers).of_body(block_faults(step.body)))
        except Mistakes:
            return if_unsure

    def _has_no_failed_call(
        self, instance: CallInstance, pending: Variable, node: x.Local, chain: tuple[str, ...]
    ) -> x.Expr:
        """Return the condition that all calls which a node has in progress are only slow."""

        def may_have_failed(number: x.Local) -> x.Expr:
            if chain.count(instance.name) > 1:
                return x.TRUE  # the calls may wait for each other in a circle
            return x.negation(self.is_only_slow(instance, node, number, chain))

        numbers = read(pending, node)
        assert isinstance(numbers.type, t.Set)
        return x.negation(self._exists(numbers.type.of, numbers, may_have_failed))

    def _has_message(self, kind: str, test: Callable[[x.Local], x.Expr]) -> x.Expr:
        bag = get_bag(self._program, kind)
        assert isinstance(bag.type, t.Bag)
        self.inspected.add(bag.name)
        return self._exists(bag.type.of, read(bag), test)

    def _exists(self, of: t.Type, domain: x.Expr, test: Callable[[x.Local], x.Expr]) -> x.Expr:
        element = x.Local(own(f"slow{self._fresh.suffix()}"), of)
        binder = x.Binder(element.name, of, domain, x.TRUE)
        return x.Fold(x.Quantifier.EXISTS, (binder,), test(element), t.BOOL)

    def _is_linked(self, sender: x.Expr, receiver: x.Expr) -> x.Expr:
        return between(self._program.delivery, self._program, sender, receiver)

    def _is_same_node(self, first: x.Expr, second: x.Expr) -> x.Expr:
        return x.equal(as_node(self._program, first), as_node(self._program, second))
