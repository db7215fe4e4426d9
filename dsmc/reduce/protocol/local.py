"""Classify the steps of a process as left and right movers (Lipton, CACM 1975).

A *right mover* can be postponed past any step of other code, and a *left mover* can be brought forward,
without changing the outcome of a run. `fusion` joins them into transactions, whose inner states the search
does not store.

Example: in `pick v in 0..1; total := v; send Done to Server`, the `pick` moves right and the `send` moves
left. All three become one step, at the time of the write to the shared variable `total`.

This preserves the verdicts of safety properties, including `quiescent` and `no deadlock`, but not the
lengths of runs. docs/design/movers.md has the argument, which needs these conditions:

1. A mover is private (see `privacy`), except that a left mover may send or end an operation
   (`_moves_left`), and a right mover may receive or begin one (`_moves_right`).
2. A left mover has no alternative at its control point (`is_forced`), or it receives the only message
   that can arrive there (`Calls.find_requests`).
3. A send moves left only if it commutes with all other sends (`_does_send_commute`).
4. A receipt moves right only if its message can stay in flight meanwhile (`_can_wait`).
5. The send of a request moves right only if its process then waits for the handler (`_find_request`).
6. A right mover does not affect which states the search expands (`_affects_expansion`).
7. A later step of a transaction cannot block once it has begun (`_may_block_halfway`).
"""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterator, Sequence

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import conj
from dsmc.ir.joining import ends_of
from dsmc.ir.names import FROM
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.traversal import map_blocks
from dsmc.ir.width import count_elements
from dsmc.reduce.plan import Generation
from dsmc.reduce.protocol.control_flow import ControlFlow, may_end_early
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step, without_drop
from dsmc.reduce.protocol.operations import Operations
from dsmc.reduce.protocol.privacy import Privacy
from dsmc.reduce.protocol.replies import Calls


def find_processes(
    network: Network,
    taken: Collection[str] = (),
    operations: Operations | None = None,
    generation: Generation = Generation.CURRENT,
) -> Iterator[Process]:
    """Yield the processes that have movers. See `Process` for the arguments."""
    for counter in y.Purpose.COUNTER.select(network.system.variables).values():
        process = Process(network, counter, operations, taken, generation)
        if generation.is_narrow:
            counter_of_node = t.parts(counter.type)[-1]
            if isinstance(counter_of_node, t.Map):
                continue  # that release did not reduce a process with several threads
        if process.local or process.receipts or process.right or process.requests:
            yield process


class Process(ControlFlow):
    """The control flow of a process, and how each of its steps moves.

    The actions named in `taken` are left alone, because other reductions move them. Without `operations`,
    only left movers are found, and no event of an operation is one.
    """

    #: The variables whose writes do not outlast their step.
    _scratch = frozenset[str]()
    #: The statements that a left mover may not contain. A `require` could block it. A choice could
    #: move left, but fewer states remain if it is made late.
    _NOT_LEFT: tuple[type, ...] = (s.Pick, s.Choose, s.Require, s.Leave)

    def __init__(
        self,
        network: Network,
        counter: y.Variable,
        operations: Operations | None,
        taken: Collection[str],
        generation: Generation = Generation.CURRENT,
    ) -> None:
        super().__init__(network, counter)
        self.generation = generation
        self._taken = taken
        self._operations = operations or Operations()
        self._allows_right_movers = operations is not None
        self._analyse_sharing(self.own_steps, self.other_steps)

        #: The control points at which the only possible step is a left mover, with their steps.
        self.local: dict[int, list[Step]] = {}
        #: The left movers that may run as soon as their message is sent.
        self.receipts: list[Step] = []
        #: The control points at which a transaction may go on, whichever step comes next.
        self.open: dict[int, list[Step]] = {}
        #: The actions that are right movers under their guards in `open`.
        self.right: set[str] = set()
        #: The actions that are right movers in every state, and so may begin a transaction.
        self.leading: set[str] = set()
        #: For each action that moves right up to the handler of its request, the route of that request.
        self.requests: dict[str, Route] = {}
        self._classify()

    def is_hidden(self, step: Step) -> bool:
        """Return whether nothing outside the process notices a step, apart from its receiving a message."""
        if self._affects_expansion(step.writes):
            return False
        return self._privacy.is_private(step, step.body)

    def _analyse_sharing(self, own_steps: Sequence[Step], other_steps: Sequence[Step]) -> None:
        """Record which variables and FIFO queues the process shares with the other steps."""
        self._owns_queues = self._is_only_sender(own_steps, other_steps)
        self._privacy = Privacy(self, own_steps, other_steps, self._scratch, self.generation)

    def _classify(self) -> None:
        """Fill in the tables of movers."""
        for point, steps in self.points.items():
            if self._is_open(steps):
                self.open[point] = steps

        calls = Calls(self.network, self.points, self.list_successors)
        # A crash could come between a request and its reply, and another thread could take the reply.
        has_exclusive_calls = not (self.can_crash or self.has_several_threads)

        for point, steps in self.points.items():
            if not all(self._is_available(step) and self._moves_left(step) for step in steps):
                continue
            if is_forced(steps):
                self.local[point] = steps
            # The process only waits here for the one reply to its request.
            if has_exclusive_calls and calls.find_requests(point) is not None:
                self.receipts += steps

        if self._allows_right_movers:
            self.right = self._find_right_movers(self.own_steps)
            self.leading = self.right
            if has_exclusive_calls:
                self.requests = self._find_movable_requests(calls)

    def _is_available(self, step: Step) -> bool:
        """Return whether no other reduction moves a step."""
        return step.action.name not in self._taken

    def _is_open(self, steps: Sequence[Step]) -> bool:
        """Return whether a transaction may go on at the control point that has these steps."""
        # A receipt needs its message as a parameter, so it can only begin a transaction.
        return all(step.route is None and self._can_join(step) for step in steps)

    def _can_join(self, step: Step) -> bool:
        """Return whether a step may be appended to a transaction, which becomes a single action."""
        condition = find_condition(step)
        # That action has the name and the parameters of an earlier step. So no property may ask whether
        # this step runs, and it may need no parameter of its own.
        is_named_by_property = step.action.name in self.network.fired
        has_params = bool(step.params) if step.route else self.has_extra_params(step)
        if is_named_by_property or has_params:
            return False
        return self._is_available(step) and not _may_block_halfway(step, condition)

    # ------------------------------------------------------------ left movers

    def _moves_left(self, step: Step) -> bool:
        """Return whether a step may be taken as soon as it is enabled."""
        if any(isinstance(statement, self._NOT_LEFT) for statement in s.walk(step.body)):
            return False

        # Updating these monitors and histories early hides no violation.
        exempt = set(y.Purpose.EARLY.select(self.network.system.variables))
        if step.action.name in self._operations.responses:
            exempt |= self._operations.variables

        # A crash could have prevented a send, and does not undo it.
        body = step.body if self.can_crash else self._hide_sends(step.body)
        return self._privacy.is_private(step, body, exempt)

    def _hide_sends(self, block: s.Block, *, is_request: bool = False) -> s.Block:
        """Replace each send that commutes with all other steps by the evaluation of its operands.

        If the block's message `is_request`, its position in a FIFO queue is ignored. The caller must
        then show that no other message is in that queue.
        """
        result: list[s.Statement] = []
        for original in block:
            # Whether the receiver has crashed for good does not matter: a later crash drops the message.
            statement = without_drop(original)
            message = self.network.sent_by(statement)
            keeps_order = self._sends_on_own_queue(statement) or is_request
            if message and self._does_send_commute(message, keeps_order=keeps_order):
                operands = (message.sender, message.receiver, *message.fields)
                # The write to the channel is gone, but `Privacy` must still see what the send reads.
                result += [s.Let("", operand) for operand in operands]
            else:
                result.append(map_blocks(statement, self._hide_sends))
        return tuple(result)

    def _does_send_commute(self, message: Envelope, *, keeps_order: bool) -> bool:
        """Return whether sending a message earlier or later leaves its channel with the same contents.

        `keeps_order` says that no other send can reach the same FIFO queue in between.
        """
        channel = message.channel.name
        # A channel has no routes if some guard or property inspects it.
        has_routes = any(route.channel.name == channel for route in self.network.routes)
        if not has_routes or channel in self.network.merging:
            return False
        is_unordered = message.case is None
        return is_unordered or keeps_order

    def _sends_on_own_queue(self, statement: s.Statement) -> bool:
        """Return whether a statement appends to a FIFO queue that only the acting thread fills."""
        return self._owns_queues and self._find_fifo_senders((statement,)) == {self.node}

    def _is_only_sender(self, own_steps: Sequence[Step], other_steps: Sequence[Step]) -> bool:
        """Return whether only a node's single thread can send on FIFO links in that node's name."""
        if self.has_several_threads:
            return False
        if any(step.action.origin.role == self.role.name for step in other_steps):
            return False
        # A synchronous handler sends in its own node's name, but within the step of its caller.
        if any(self._find_fifo_senders(step.body) for step in other_steps):
            return False
        return all(self._find_fifo_senders(step.body) <= {self.node} for step in own_steps)

    def _find_fifo_senders(self, block: s.Block) -> set[x.Expr]:
        """Return the nodes of the role in whose name a block sends on FIFO links."""
        network = self.network
        routes = [route for route in network.routes if route.is_fifo and route.sender == self.role]
        messages = network.list_sent(block)
        return {
            simplify(route.bind(message)[FROM])
            for route, message in itertools.product(routes, messages)
            if route.may_carry(message)
        }

    # ------------------------------------------------------------ right movers

    def _find_right_movers(self, steps: Sequence[Step]) -> set[str]:
        """Return the names of the actions whose steps all move right. A receipt has one per route."""
        available = [step for step in steps if self._is_available(step)]
        fixed = {step.action.name for step in available if not self._moves_right(step, step.body)}
        return {step.action.name for step in available} - fixed

    def _moves_right(self, step: Step, body: s.Block) -> bool:
        """Return whether a step with this body may be postponed until its thread's next step."""
        changed = step.writes
        if step.route is not None:
            # Postponing a receipt leaves its message in flight for longer.
            if not (step.consumes and self._can_wait(step.route)):
                return False
            changed |= {step.route.channel.name}
        if self._affects_expansion(changed):
            return False

        # Beginning an operation later hides no violation, so the step may write the shared history.
        is_invocation = step.action.name in self._operations.invocations
        exempt = self._operations.variables if is_invocation else ()
        return self._privacy.is_private(step, body, exempt)

    def _affects_expansion(self, changed: frozenset[str]) -> bool:
        """Return whether an earlier reduction reads these variables to decide which states to skip."""
        return not changed.isdisjoint(self.network.reads(self.network.system.expanded))

    def _can_wait(self, route: Route) -> bool:
        """Return whether a message can stay in flight without blocking another or being discarded."""
        network = self.network
        # A transport fault, such as a loss, need not hit this message. A crash has no such choice.
        steps = (step for step in network.steps if step.action.name not in network.transport)
        may_be_discarded = any(route.channel in network.list_disturbed(step) for step in steps)
        return self._is_unordered(route) and not self.can_crash and not may_be_discarded

    def _is_unordered(self, route: Route) -> bool:
        """Return whether a message in flight has no effect on other messages or on guards."""
        absorbs_copies = route.channel.name in self.network.merging
        is_read_by_guard = route.channel.name in self.network.system.watched
        return not (route.is_fifo or absorbs_copies or is_read_by_guard)

    def _find_movable_requests(self, calls: Calls) -> dict[str, Route]:
        """Return the actions that can be joined with the handler of their request, with its route."""
        requests = {}
        for step in filter(self._is_available, self.own_steps):
            route = self._find_request(step, calls)
            if route is None:
                continue
            handlers = self.network.deliveries(route)
            if all(handler.consumes and self._can_join(handler) for handler in handlers):
                requests[step.action.name] = route
        return requests

    def _find_request(self, step: Step, calls: Calls) -> Route | None:
        """Return the route of a step's only message, if the process is idle until that is received.

        Apart from this send, the step must be a right mover.
        """
        # Every path must send exactly one message: one send is at the top level, and none is nested.
        point = self.find_point(step)
        outermost = [self.network.sent_by(without_drop(statement)) for statement in step.body]
        always_sent = [message for message in outermost if message is not None]
        if point is None or step.route or len(always_sent) != 1 or may_end_early(step.body):
            return None

        (request,) = always_sent
        routes = (route for route in self.network.routes if route.carries(request) == x.TRUE)
        route = next(routes, None)
        possibly_sent = self.network.list_sent(step.body)
        if route is None or len(possibly_sent) != 1:
            return None

        if not self._moves_right(step, self._hide_sends(step.body, is_request=True)):
            return None
        successors = self.list_successors(point, step)
        always_waits = all(calls.waits_for(successor, route) for successor in successors)
        return route if always_waits else None


def find_condition(step: Step) -> x.Expr:
    """Return the condition that a step can begin: its guard holds, and a leading `pick` has a choice.

    If that `pick` has too many candidates to test, the result is the guard alone.
    """
    pick = step.body[0] if step.body else None
    if not isinstance(pick, s.Pick) or not _may_have_no_choice(pick):
        return step.guard

    if count_elements(pick.domain) <= t.MAX_DENSE:
        candidate = x.Binder(pick.name, pick.type, pick.domain, x.TRUE)
        has_choice = x.Fold(x.Quantifier.EXISTS, (candidate,), pick.where, t.BOOL)
        return conj(step.guard, has_choice)
    if pick.where == x.TRUE and (bounds := ends_of(pick.domain)):
        is_nonempty_range = x.Apply(Op.LE, bounds, t.BOOL)
        return conj(step.guard, is_nonempty_range)
    return step.guard


def _may_block_halfway(step: Step, condition: x.Expr) -> bool:
    """Return whether a step may lack a successor although `condition`, from `find_condition`, holds."""
    covers_leading_pick = condition != step.guard
    untested = step.body[1:] if covers_leading_pick else step.body
    return any(
        isinstance(statement, s.Require) or _may_have_no_choice(statement)
        for statement in s.walk(untested)
    )


def _may_have_no_choice(statement: s.Statement) -> bool:
    """Return whether a statement is a choice that may have no alternatives, and then blocks."""
    if not isinstance(statement, s.Pick):
        return statement == s.Choose(())
    domain = statement.domain
    is_whole_type = domain == x.whole(statement.type)
    is_nonempty_constant = isinstance(domain, x.Lit) and bool(domain.value)
    return statement.where != x.TRUE or not (is_whole_type or is_nonempty_constant)


def is_forced(steps: Sequence[Step]) -> bool:
    """Return whether a control point offers no choice: at most one of its steps is enabled at a time.

    They must be plain steps, and not receipts, timeouts or faults.
    """
    return is_exclusive(steps) and all(step.action.origin.kind is y.Kind.STEP for step in steps)


def is_exclusive(steps: Sequence[Step]) -> bool:
    """Return whether there is a single step, or two whose guards differ by a test and its negation.

    For example, an `if` is lowered to steps with the guards `pc == 1 and c` and `pc == 1 and not c`.
    """
    if len(steps) != 2:
        return len(steps) == 1
    first = x.conjuncts(steps[0].guard)
    second = x.conjuncts(steps[1].guard)
    only_first = conj(*(test for test in first if test not in second))
    only_second = conj(*(test for test in second if test not in first))
    return x.negation(only_first) == only_second or only_first == x.negation(only_second)
