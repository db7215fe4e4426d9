"""Classify the steps of a punctual thread as movers.

The tick reads the program counter of such a thread and changes its timers, so by the rules of `local` none
of its steps would move. But time waits while such a step is enabled, so it need not commute with the tick.
The steps are therefore classified in the system without the tick (see `instant`).

Example: in `sleep 5; tries += 1; sleep 5`, waking up, counting and setting the next timer become one step.

This preserves the same properties as `local`. docs/design/movers.md has the argument, which also needs that:

1. there is one tick for all nodes (`_has_common_tick`);
2. a transaction continues only with steps that time waits for (`_is_urgent`);
3. if the node can pause, a left mover commutes with the tick (`_commutes_with_tick`);
4. a receipt moves right only if every crash discards the messages to its node (`_is_every_crash_final`);
5. a step of a remote call moves only while its node is *quiet*: no request from it and no reply to it is in
   flight (`_build_quiet_test`). There is then nothing to renumber;
6. a quiet node stays quiet until this thread sends a request (`_is_only_caller`).
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.build import conj, exists, fields_of, narrowed, read, status_of
from dsmc.ir.faults import DRIFT, PAUSE, SLOW
from dsmc.ir.marks import has_mark
from dsmc.ir.names import own
from dsmc.ir.simplify import simplify
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.instant import CallChannels, Instant
from dsmc.reduce.protocol.local import Process, is_forced
from dsmc.reduce.protocol.network import Network, Route, Step
from dsmc.reduce.protocol.operations import Operations
from dsmc.reduce.protocol.replies import Calls

#: The positions of the two nodes among the fields of a message in a bag.
_SENDER = 0
_RECEIVER = 1


def find_punctual_processes(
    network: Network, taken: Collection[str], operations: Operations
) -> Iterator[Process]:
    """Yield the punctual processes in which some steps can be merged.

    A process is *punctual* if time waits for its steps, so no tick can come between them. `taken` names
    the actions that other reductions have already moved, and `operations` the events of histories that
    may move.
    """
    system = network.system
    counters = _list_punctual_counters(network)
    ticks = [action for action in system.actions if action.origin.construct is y.Construct.TICK]
    if not counters or not ticks:
        return
    _report_timing_faults(system, {counter.owner.name for counter in counters if counter.owner})
    if not _has_common_tick(ticks):
        return

    instant = Instant(network, ticks[0])
    for counter in counters:
        process = _PunctualProcess(instant, counter, operations, taken)
        has_movers = process.local or process.right  # steps that can be taken early, or delayed
        if has_movers:
            yield process


def _list_punctual_counters(network: Network) -> list[y.Variable]:
    """Return the program counters of the processes that have a step which time waits for."""
    punctual_steps = [step for step in network.steps if step.action.origin.holds_time]
    written = {name for step in punctual_steps for name in step.writes}
    counters = y.Purpose.COUNTER.select(network.system.variables)
    return [counter for name, counter in counters.items() if name in written]


def _has_common_tick(ticks: Sequence[y.Action]) -> bool:
    """Return whether one tick waits for all nodes. A drifting clock has its own, which does not."""
    return len(ticks) == 1 and not ticks[0].origin.role


def _report_timing_faults(system: y.System, roles: Collection[str]) -> None:
    """Tell the user about the faults that let time pass between the steps of these roles."""
    for action in system.actions:
        origin = action.origin
        is_timing_fault = origin.fault in (DRIFT, PAUSE, SLOW) and not origin.variants
        if is_timing_fault and origin.role in roles:
            reason = f"with `{origin.fault}`, few steps of {origin.role} can be merged"
            decline("local_steps", reason, origin.span, Remedy.OWN_MODEL)


class _PunctualProcess(Process):
    """A process whose transactions take no time.

    Some steps move only while the node is quiet. Their guards in `local` and `open` then say so, and
    their bodies renumber nothing.
    """

    _NOT_LEFT = (s.Pick, s.Choose, s.Require)

    def __init__(
        self, instant: Instant, counter: y.Variable, operations: Operations, taken: Collection[str]
    ) -> None:
        """Analyse the process with this program `counter` in `instant`, the system without its tick."""
        # These come before the base constructor, which uses them to classify the steps.
        self._instant = instant
        self._scratch = frozenset(y.Purpose.SCRATCH.select(instant.network.system.variables))
        #: The channels that another thread may renumber or fill while this one is at a control point.
        self._contested_channels: set[str] = set()
        super().__init__(instant.network, counter, operations, taken)

    def _classify(self) -> None:
        """Find the steps that commute with other threads (*movers*), and so can be merged with others.

        Some do so in every state. Those of a remote call do so only while their node is *quiet*: none of
        its requests or replies is in flight.
        """
        # If the node can pause, lowering has added `not paused[self]` to the guards of its steps.
        is_paused = read(status_of(self.role, "paused"), self.node)
        self._is_running = simplify(x.negation(is_paused))
        guards = (x.conjuncts(step.guard) for step in self.own_steps)
        self._can_pause = all(self._is_running in guard for guard in guards)

        own_calls = []  # the kinds of remote call that no other thread of the node makes
        for call in self._list_remote_calls():
            if self._is_only_caller(call):
                own_calls.append(call)
            else:
                self._contested_channels |= {call.requests, call.replies}
        self._report_contested_calls()

        urgent = {point: self._list_urgent_steps(point) for point in self.points}
        self._add_unconditional_movers(urgent)
        # So far `right` has only the steps that can be delayed in every state. Only they may lead a merge.
        self.leading = set(self.right)
        if own_calls:
            self._add_quiet_movers(urgent, own_calls)

    def _add_unconditional_movers(self, urgent: Mapping[int, list[Step]]) -> None:
        """Record the steps that commute with other threads whatever messages are in flight.

        `urgent` has, for each control point, its steps if time waits for them all, and otherwise none.
        """
        for point, steps in self.points.items():
            if any(step.action.name in self._instant.renumbered for step in steps):
                continue  # it renumbers a call's messages, and so does depend on those in flight
            if urgent[point]:
                self._allow_continuing_at(point, urgent[point], condition=x.TRUE)
            else:
                # Time may pass before these steps, so they can only be the first of some merged steps.
                self.right |= self._find_right_movers(steps)

    def _add_quiet_movers(
        self, urgent: Mapping[int, list[Step]], calls: Sequence[CallChannels]
    ) -> None:
        """Record the steps that commute with other threads while no message of the node's calls is in flight.

        `urgent` has, for each control point, its steps if time waits for them all, and otherwise none.
        """
        # The handlers of late replies cannot run then, so sharing a variable with them is harmless.
        replies = self._list_routes(*(call.replies for call in calls))
        reply_handlers = [step for step in self.other_steps if step.route in replies]
        concurrent_steps = [step for step in self.other_steps if step.route not in replies]
        self._analyse_sharing([*self.own_steps, *reply_handlers], concurrent_steps)

        is_quiet = conj(*map(self._build_quiet_test, calls))
        for point, steps in urgent.items():
            if steps:
                self._allow_continuing_at(point, steps, is_quiet)

    def _allow_continuing_at(self, point: int, steps: list[Step], condition: x.Expr) -> None:
        """Let a merged action continue with the steps of a control point, in states where a condition holds.

        They go into `open`, and also into `local` if they can be taken early (they move left), and
        `right` if they can be delayed. An earlier entry for the point has a weaker condition. It stays,
        unless only the new condition makes the steps move right.
        """
        guarded = [replace(step, guard=conj(step.guard, condition)) for step in steps]
        self.open.setdefault(point, guarded)
        has_no_choice = is_forced(steps)
        if has_no_choice and all(map(self._moves_left, steps)):
            self.local.setdefault(point, guarded)

        names = {step.action.name for step in self.points[point]}
        already_move_right = names <= self.right
        if not already_move_right and all(self._moves_right(step, step.body) for step in steps):
            self.open[point] = guarded
            self.right |= names

    def _list_urgent_steps(self, point: int) -> list[Step]:
        """Return the steps of a control point, if they can run in the same action as the step before them.

        That requires that time waits for each, so that no tick can come in between. Otherwise return no
        steps. The branches of a test are joined into one step where possible.
        """
        steps = self.points[point]
        if not all(_is_urgent(step) and not self._must_stay_apart(step) for step in steps):
            return []

        # Events are classified by the name of their action, and a joined step keeps only one name.
        has_events = any(step.writes & self._operations.variables for step in steps)
        if not has_events and (joined := join_branches(steps)):
            steps = [joined]
        return steps if self._is_open(steps) else []

    def _must_stay_apart(self, step: Step) -> bool:
        """Return whether a step has to run as an action of its own."""
        is_named_by_property = step.action.name in self.network.fired
        is_moved_by_other_reduction = not self._is_available(step)
        if is_named_by_property or is_moved_by_other_reduction or self._uses_shared_call(step):
            return True
        return any(map(s.marks_fault, s.walk(step.body)))  # a fault can occur within it

    # ------------------------------------------------------------ pauses and crashes

    def _moves_left(self, step: Step) -> bool:
        """Return whether a step may be taken as soon as it is enabled, and so before any pause."""
        if not self._can_pause:
            return super()._moves_left(step)

        # A pause only delays the step, so the test for one is ignored. But time passes meanwhile.
        other_tests = [test for test in x.conjuncts(step.guard) if test != self._is_running]
        if not self._commutes_with_tick(step):
            return False
        return super()._moves_left(replace(step, guard=conj(*other_tests)))

    def _commutes_with_tick(self, step: Step) -> bool:
        """Return whether a step sends nothing, and neither it nor the tick writes what the other uses."""
        network = self.network
        tick = self._instant.tick.body
        read_by_tick = network.reads(*evaluated(tick))
        if step.writes & read_by_tick.union(network.system.channels):
            return False
        used_by_step = network.reads(*evaluated(step.block)) | step.writes
        return s.assigned(tick).isdisjoint(used_by_step)

    def _can_wait(self, route: Route) -> bool:
        """Return whether a message can stay in flight for longer without any effect.

        If the receiver crashes for good meanwhile, the message is gone whether it was received or not.
        """
        is_used_by_other_threads = route.channel.name in self._contested_channels
        if not self._is_unordered(route) or is_used_by_other_threads:
            return False
        if not self._is_every_crash_final():
            return False
        # This mark means that a fault discards the messages that a node has sent.
        return not any(has_mark(step.body, "disown") for step in self.network.steps)

    def _is_every_crash_final(self) -> bool:
        """Return whether every step that stops or restarts the node discards the messages to it.

        A receipt can then be delayed past a crash, since the message is gone either way.
        """
        for step in filter(self.stops_or_restarts, self.network.steps):
            if not any(map(self._discards_incoming, step.body)):
                return False
        return True

    def _discards_incoming(self, statement: s.Statement) -> bool:
        """Return whether a statement marks that the messages to the acting node are discarded."""
        match statement:
            case s.Mark("forget", (node,)):
                return simplify(narrowed(node, self.role)) == self.node
        return False

    # ------------------------------------------------------------ remote calls

    def _list_remote_calls(self) -> list[CallChannels]:
        """Return the channels of each kind of remote call in the system."""
        calls = [call for calls in self._instant.renumbered.values() for call in calls]
        return list(dict.fromkeys(calls))

    def _report_contested_calls(self) -> None:
        """Tell the user about the remote calls of this process whose steps cannot be merged."""
        for step in filter(self._uses_shared_call, self.own_steps):
            for call in self._instant.renumbered.get(step.action.name, ()):
                # Without routes, the cause is a fault, a property or a cap, and not another thread.
                has_routes = self._list_routes(call.requests) and self._list_routes(call.replies)
                remedy = Remedy.ONE_CALLER if has_routes else Remedy.NONE
                reason = "other steps may use the messages of this call"
                decline("local_steps", reason, step.action.origin.span, remedy)

    def _uses_shared_call(self, step: Step) -> bool:
        """Return whether a step writes a channel of a remote call that other threads use too."""
        return not self._contested_channels.isdisjoint(step.writes)

    def _list_routes(self, *channels: str) -> list[Route]:
        return [route for route in self.network.routes if route.channel.name in channels]

    def _is_only_caller(self, call: CallChannels) -> bool:
        """Return whether each message of a remote call stems from a request of a node's only thread.

        Then a node without such messages in flight gets none until that thread sends its next request.
        """
        requests = self._list_routes(call.requests)
        replies = self._list_routes(call.replies)
        if not requests or not replies or self.has_several_threads:
            return False
        calls_of_process = Calls(self.network, self.points, self.list_successors)
        return calls_of_process.causes(requests, replies)

    def _build_quiet_test(self, call: CallChannels) -> x.Expr:
        """Return the condition that no request from the node and no reply to it is in flight."""
        no_request = self._build_absence_test(call.requests, _SENDER)
        no_reply = self._build_absence_test(call.replies, _RECEIVER)
        return simplify(conj(no_request, no_reply))

    def _build_absence_test(self, channel: str, field: int) -> x.Expr:
        """Return the condition that no message in a channel has the acting node in a given field."""
        route = self._list_routes(channel)[0]
        message = x.Local(own("unfinished"), route.element)
        node = fields_of(message)[field]
        is_acting_node = x.equal(node, narrowed(self.node, node.type))
        return x.negation(exists(message, route.channel, is_acting_node))


def _is_urgent(step: Step) -> bool:
    """Return whether a step runs in the instant in which its thread reaches it, if it is enabled."""
    origin = step.action.origin
    # Time also waits for the end of a sleep, but that rarely comes in the instant in which it begins.
    return origin.holds_time and origin.construct is not y.Construct.WAKE


# ---------------------------------------------------------------- branches
# Join the steps that differ only in the outcome of a test into one step with an `if`.
#
# Example: lowering turns a test of a procedure's result into two steps, each of which may block halfway:
#
#     let ok = …; require ok; A
#     let ok = …; require not ok; B
#
# The single step `let ok = …; if ok { A } else { B }` has the same transitions. It never blocks, so it can be
# a part of a transaction (see `local`).


def join_branches(steps: Sequence[Step]) -> Step | None:
    """Join steps that differ only in the outcome of a test into one step with an `if`, or return None.

    `when c { A }` and `when not c { B }` become `if c { A } else { B }`. The test may be in the guards,
    or in a `require` after the code that computes its operands. The result has the action of the first
    step.
    """
    signatures = {(step.locals, step.params, step.route) for step in steps}
    if len(signatures) > 1:
        return None

    guards = [x.conjuncts(step.guard) for step in steps]
    common_guard = _find_common_prefix(guards)
    blocks = []
    for guard, step in zip(guards, steps, strict=True):
        own_tests = [s.Require(test) for test in guard[len(common_guard) :]]
        blocks.append(_split_conditions((*own_tests, *step.body)))

    body = _join(blocks)
    if body is None:
        return None
    return replace(steps[0], guard=conj(*common_guard), body=body)


def _find_common_prefix(guards: Sequence[Sequence[x.Expr]]) -> list[x.Expr]:
    """Return the conjuncts with which all guards begin."""
    prefix = []
    for tests in zip(*guards, strict=False):
        if len(set(tests)) > 1:
            break
        prefix.append(tests[0])
    return prefix


def _split_conditions(block: s.Block) -> s.Block:
    """Turn each `require a and b` into `require a; require b`."""
    result: list[s.Statement] = []
    for statement in block:
        if isinstance(statement, s.Require):
            result += [s.Require(test) for test in x.conjuncts(statement.condition)]
        else:
            result.append(statement)
    return tuple(result)


def _join(blocks: Sequence[s.Block]) -> s.Block | None:
    """Join blocks that are equal up to a test, which some require to hold and the others to fail.

    `P; require c; A` and `P; require not c; B` give `P; if c { A } else { B }`. Return None if the
    blocks differ in another way.
    """
    if len(blocks) == 1:
        return blocks[0]
    if not all(blocks):
        return None  # one has ended before any test told it apart from the others

    first_statements = list(dict.fromkeys(block[0] for block in blocks))
    if len(first_statements) == 1:
        rest = _join([block[1:] for block in blocks])
        return None if rest is None else (first_statements[0], *rest)

    for test in first_statements:
        if not isinstance(test, s.Require):
            continue
        # The negation may be a conjunction, and then takes several statements.
        opposite = _split_conditions((s.Require(x.negation(test.condition)),))
        passing = [block[1:] for block in blocks if block[0] == test]
        failing = [block[len(opposite) :] for block in blocks if block[: len(opposite)] == opposite]
        if len(passing) + len(failing) != len(blocks):
            continue

        then = _join(passing)
        orelse = _join(failing)
        if then is None or orelse is None:
            return None
        return (s.If(test.condition, then, orelse),)
    return None
