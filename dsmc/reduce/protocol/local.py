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
from collections.abc import Collection, Iterable, Iterator, Sequence

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import Keys, of_property, reads
from dsmc.ir.build import conj
from dsmc.ir.joining import ends_of
from dsmc.ir.names import FROM
from dsmc.ir.ops import Op
from dsmc.ir.positions import match_position
from dsmc.ir.simplify import simplify
from dsmc.ir.traversal import map_blocks
from dsmc.ir.width import count_elements
from dsmc.reduce.plan import Generation
from dsmc.reduce.protocol.control_flow import ControlFlow, may_end_early
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step, without_drop
from dsmc.reduce.protocol.operations import Operations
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


# ---------------------------------------------------------------- privacy
# Decide whether a step of a process is *private*: it commutes with all other code, and is invisible.
#
# Example: if `mine` is a local of the process and `total` is a global, `mine += 1` is private. `mine :=
# total` is not, once another thread can write `total`.
#
# *Other code* means other threads of the same process, other processes, handlers, hooks, and faults with
# their conditions. *Observers* are `explore while` and the properties, apart from `quiescent` and `no
# deadlock`, which see only states at rest. A step is private if:
#
# 1. it is no fault, no property asks whether it occurs, and it has no parameters (`_is_plain_step`);
# 2. no other code or observer uses a variable that it writes (`_find_exposed_writes`);
# 3. no other code writes a variable that it reads (`_find_unstable_reads`);
# 4. no other code or observer tests for the control point that it leaves or enters (`_is_jump_watched`);
# 5. if its node can crash, the crash erases all that it writes (`_is_erased_by_crash`).
#
# A crash stops all threads of its node, and a restart finds them stopped. Neither comes between two steps of
# one thread, so what they write on that node does not count in 2 and 3 (`_belongs_to_node`).
#
# The movers of `local` and the detours of `detours` are built on private steps.


class Privacy:
    """What the `own_steps` of one thread share with other code and with the observers.

    The `scratch` variables carry nothing from one step to the next, so they never count as shared.
    """

    def __init__(
        self,
        flow: ControlFlow,
        own_steps: Sequence[Step],
        other_steps: Sequence[Step],
        scratch: frozenset[str],
        generation: Generation,
    ) -> None:
        """Find the variables that the rest of the system reads or writes, and so shares with one thread."""
        self._flow = flow
        self._network = flow.network
        self._scratch = scratch
        self._generation = generation

        # A test for one control point does not count as a read of the whole program counter.
        self._watched_points: set[int] = set()
        expressions = self._list_outside_expressions(own_steps, other_steps)
        # This fills `_watched_points` from the tests that it removes.
        without_tests = [self._extract_point_tests(expression) for expression in expressions]

        self._read_outside = self._network.reads(*without_tests) - scratch
        self._written_outside = self._find_outside_writes(own_steps, other_steps) - scratch
        #: The variables that some step writes.
        self._changing = {name for step in self._network.steps for name in step.writes} - scratch
        self._changed_only_by_crashes = self._find_changed_only_by_crashes(own_steps)

    def is_private(self, step: Step, body: s.Block, exempt: Collection[str] = ()) -> bool:
        """Return whether a step, with this body, commutes with all other code and is invisible to properties.

        Such a step can be merged with its neighbours in the thread. `mine += 1` on a local is one, but
        not `mine := total` if another thread writes `total`. It may share the `exempt` variables, unless
        its node can crash. A caller passes another body than the step's own to leave out the sends that
        are known to commute.
        """
        point = self._flow.find_point(step)
        assert point is not None
        if not self._is_plain_step(step):
            return False

        written = s.assigned(body) - self._scratch
        code = (s.Require(step.guard), *body)
        shared = self._find_exposed_writes(written) | self._find_unstable_reads(code)
        if shared.difference(exempt) or self._is_jump_watched(point, step):
            return False
        if self._flow.can_crash:
            # The step must commute with the crash too, so it may leave nothing that survives one.
            return self._is_erased_by_crash(written) and not shared
        return True

    # ------------------------------------------------------------ the conditions

    def _is_plain_step(self, step: Step) -> bool:
        """Return whether a step is no fault, no goal of `reachable … by`, and has no parameters."""
        is_fault = not step.action.origin.kind.is_own
        is_goal = step.action.name in self._network.fired
        return not (is_fault or is_goal or self._flow.has_extra_params(step))

    def _find_exposed_writes(self, written: frozenset[str]) -> frozenset[str]:
        """Return those of the written variables that other code uses too, or that a property reads."""
        return written & (self._read_outside | self._written_outside)

    def _find_unstable_reads(self, code: s.Block) -> set[str]:
        """Return the variables that a block reads and that other code may change."""
        network = self._network
        remote_reads = self._list_remote_reads(code, self._changed_only_by_crashes)
        for expression in evaluated(code):
            # The keys inside a function are not analysed, so it may read any thread's part.
            calls = x.find_all(expression, x.Call)
            remote_reads += [network.functions[call.function].body for call in calls]

        # Another thread's data may change if any step writes the variable, even a step of this process.
        # The thread's own data is at risk only through a write from outside.
        changed_by_owner = network.reads(*remote_reads) & self._changing
        changed_from_outside = network.reads(*evaluated(code)) & self._written_outside
        return changed_by_owner | changed_from_outside

    def _is_jump_watched(self, point: int, step: Step) -> bool:
        """Return whether a step from `point` may change the outcome of a test like `p.at(label)`."""
        points = {point, *self._flow.list_successors(point, step)}
        return not self._watched_points.isdisjoint(points)

    def _is_erased_by_crash(self, written: Iterable[str]) -> bool:
        """Return whether a crash of the acting node resets all these variables.

        It then makes no difference whether the step that wrote them came before the crash or was never taken.
        """
        for name in written:
            variable = self._network.system.variable(name)
            is_volatile = variable.storage in y.LOST
            # A synchronous handler of another role runs within the step, and writes that role's variables.
            if not is_volatile or variable.owner != self._flow.role:
                return False
        return True

    # ------------------------------------------------------------ what the rest of the system uses

    def _list_outside_expressions(
        self, own_steps: Sequence[Step], other_steps: Sequence[Step]
    ) -> list[x.Expr]:
        """Return the expressions through which other code or a property may read the data of one thread.

        `own_steps` are the steps of its process, and `other_steps` the rest. `quiescent` and
        `no deadlock` are left out, because they see only states in which the thread has nothing to do.
        """
        system = self._network.system
        expressions = [system.within]  # the condition of `explore while`
        for prop in system.properties:
            if not isinstance(prop, y.AT_REST):
                expressions += of_property(prop)
        expressions += [function.body for function in system.functions]
        for step in other_steps:
            expressions += evaluated(step.block)
        for step in own_steps:
            # Other threads run the same code.
            expressions += self._list_remote_reads(step.block)
        return expressions

    def _find_outside_writes(
        self, own_steps: Sequence[Step], other_steps: Sequence[Step]
    ) -> set[str]:
        """Return the variables in which other code may write a thread's data.

        The crash of the thread's own node is left out, because `_is_erased_by_crash` accounts for it.
        """
        written: set[str] = set()
        crashes = []
        for step in other_steps:
            if self._flow.stops_or_restarts(step):
                crashes.append(step)
            else:
                written |= step.writes

        # When another thread or node takes these steps, only their writes beyond its own data matter.
        for step in (*own_steps, *crashes):
            # An outage resets all nodes, but for each of them that is its own crash.
            if step.action.origin.fault != "outage":
                written |= self._find_remote_writes(step)
        return written

    def _find_changed_only_by_crashes(self, own_steps: Sequence[Step]) -> set[str]:
        """Return the variables, such as `up`, in which only its crashes and restarts change a node's part.

        A crash stops all threads of the node, so these never change between two steps of one thread.
        """
        # `_written_outside` has the writes of all other code, except for the node's own crashes and restarts.
        variables = self._changing - self._written_outside
        for step in own_steps:
            if not self._flow.stops_or_restarts(step):
                variables -= step.writes
        return variables

    def _extract_point_tests(self, expression: x.Expr) -> x.Expr:
        """Record the control points that an expression tests for, and return it without these tests.

        A property that tests `pc[n] == critical` notices only the steps into and out of that point, so it
        need not count as a read of the whole counter. The result serves only to find the remaining reads,
        so each test becomes a tuple of its keys.
        """
        test = match_position(expression, {self._flow.counter.name})
        if test is None:
            return x.map_children(self._extract_point_tests, expression)

        self._watched_points.add(test.point.value)
        return x.Make(t.Tuple(tuple(key.type for key in test.keys)), test.keys)

    def _list_remote_reads(
        self, block: s.Block, changed_only_by_crashes: Collection[str] = ()
    ) -> list[x.Expr]:
        """Return the places that a block reads and that may belong to another thread.

        In `mine[self] + mine[peer]`, that is the second. The acting node's own parts of the variables that
        are `changed_only_by_crashes` are left out, since a crash stops the reading thread too.
        """
        places = []
        for expression in evaluated(block):
            for access in reads(expression):
                is_on_node = self._belongs_to_node(access.variable, access.keys)
                if is_on_node and access.variable in changed_only_by_crashes:
                    continue
                if not self._belongs_to_thread(access.variable, access.keys):
                    places.append(access.e)
        return places

    def _find_remote_writes(self, step: Step) -> set[str]:
        """Return the variables in which a step may write the data of another thread that goes on running.

        `mine[peer] := 0` does, and `mine[self] := 0` does not. A crash writes the data of all threads of
        its node, but also stops them.
        """
        stops_all_threads = self._flow.stops_or_restarts(step)
        written = set()
        for statement in s.walk(step.body):
            if isinstance(statement, s.Assign):
                target = next(reads(statement.place.value))
                if stops_all_threads and self._belongs_to_node(target.variable, target.keys):
                    continue
                if not self._belongs_to_thread(target.variable, target.keys):
                    written.add(target.variable)
        return written

    def _belongs_to_node(self, variable: str, keys: Keys) -> bool:
        """Return whether `variable[keys]` is a variable of the acting node, or a part of one."""
        if self._generation.is_for_format3:
            return False
        is_of_role = self._network.system.variable(variable).owner == self._flow.role
        return is_of_role and keys[:1] == (self._flow.node,)

    def _belongs_to_thread(self, variable: str, keys: Keys) -> bool:
        """Return whether `variable[keys]` is a different place for each thread that evaluates it."""
        flow = self._flow
        system = self._network.system
        if self._generation.is_narrow and system.variable(variable).owner != flow.role:
            return False
        if variable in system.channels:
            return False  # the sender and the receiver share a link

        is_only_thread = flow.role.size == 1 and not flow.has_several_threads
        is_indexed_by_thread = keys[: len(flow.thread_keys)] == flow.thread_keys
        return is_only_thread or is_indexed_by_thread
