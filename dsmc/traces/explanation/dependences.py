"""Builds the dependence graph of a run, in one pass from its last evaluation to its first.

The pass starts with what the property reads. Each evaluation then gets its edges from the later ones that
need it, and in turn needs what it reads itself. `record.graph` describes the result.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from math import inf

from dsmc.backends.python.events import Received
from dsmc.backends.python.worlds import make_world
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import head_of, looked_at
from dsmc.ir.evaluate import evaluate
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.types import Set
from dsmc.traces.explanation import control
from dsmc.traces.explanation.absences import Absences, link_withheld
from dsmc.traces.explanation.frontier import MessagePart, NeededMessages, NeededValues
from dsmc.traces.explanation.relevance import Criterion, list_awaited
from dsmc.traces.explanation.steps import find_test, has_effects, locate_own_part
from dsmc.traces.record.accesses import Access, Evaluation, Location, Tracer, list_reads
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.code import is_quotable
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.graph import Dependence, Edge, Graph, Vertex
from dsmc.traces.record.locations import locate
from dsmc.traces.record.messages import arrives_in_cycle
from dsmc.traces.record.receivers import name_receivers
from dsmc.traces.record.threads import find_node


def build_graph(trace: TraceData, criterion: Criterion, accesses: Sequence[list[Access]]) -> Graph:
    """Return the dependence graph of a run, given the accesses of each step."""
    walk = _Walk(trace, criterion)
    absences = Absences(trace, criterion, walk.graph)
    walk.add_property()
    for unreached, guard_reads in absences.add_unreached_writes():
        walk.add_final_reads(guard_reads, unreached.link(Dependence.ENABLES))
    walk.add_blockers()

    accesses = _add_first_and_failing(trace, accesses)
    steps = list(trace.explained)
    if trace.loop is not None:
        # The start of a cycle also depends on the end of its previous pass.
        steps += [step for step in trace.explained if step.number > trace.loop]
    for step in reversed(steps):
        _StepWalk(walk, step, accesses[step.number]).add_vertices()

    # Now all readers are known, and not only the property.
    absences.add_unreached_writes()
    for step in trace.explained[1:]:
        if step.crashed and step.fault != BYZANTINE:
            absences.add_crash(step)
    return walk.graph


def _add_first_and_failing(
    trace: TraceData, accesses: Sequence[list[Access]]
) -> list[list[Access]]:
    """Return the accesses with those of the initialisation, and of a last step up to its error."""
    run = trace.execution
    assert run is not None
    initial = Tracer(run.system).list_initial(run.first_events, trace.states[0])
    complete = [list(initial), *accesses[1:]]
    if run.steps and run.steps[-1].error:
        from dsmc.traces.record.failures import FailureTracer

        failed = run.steps[-1]
        tracer = FailureTracer(run.system, failed)
        before = trace.states[trace.length - 1]
        if failing := tracer.list_until_error(before, run.get_picked(trace.length)):
            complete[-1] = list(name_receivers(run.system, failed.action.origin, failing))
    return complete


class _Walk:
    """The state of the pass between two steps: the graph so far, and its open edges."""

    def __init__(self, trace: TraceData, criterion: Criterion) -> None:
        assert trace.execution is not None
        self.trace = trace
        self.criterion = criterion
        self.run = trace.execution
        self.system = trace.execution.system
        self.tracer = Tracer(self.system)
        self.counters = y.Purpose.COUNTER.select(self.system.variables)
        self.in_flight = [message for message in trace.messages if message.ended is None]
        observers = (observer.variable for observer in self.system.observers)
        self._always_needed = {*criterion.watched, *self.system.channels, *observers}

        self.graph = Graph(trace.length)
        self.values = NeededValues()
        self.messages = NeededMessages()

    def add_reads(self, reader: Vertex, locations: Iterable[Location]) -> None:
        """Record that a vertex needs the current values of some locations."""
        if reader.distance == inf:
            return
        edge = reader.link(Dependence.DATA)
        for location in locations:
            self.values.add(location, edge)
            if location.variable:
                self.graph.add_reader(location, reader)

    def add_final_reads(self, locations: Iterable[Location], edge: Edge) -> None:
        """Add a vertex for a guard that reads some locations in the last state."""
        self.add_reads(self.graph.add(self.graph.root.step, None, [edge]), locations)

    def is_needed(self, variable: str) -> bool:
        """Could a write to a variable matter to the rest of the run?"""
        return variable in self._always_needed or self.graph.is_read(Location(variable))

    def add_property(self) -> None:
        """Begin with what the property reads. An assertion does its reading inside the last step."""
        buffers = [locate(buffer.place) for buffer in self.trace.buffers if buffer.place]
        self.add_reads(self.graph.root, buffers)
        prop = self.criterion.prop
        if isinstance(prop, y.Invariant | y.Quiescent | y.Reachable):
            world = make_world(self.system, self.trace.states[-1])
            self.add_reads(self.graph.root, list_reads(prop.expr, world, {}))
        elif not isinstance(prop, y.Assertion):
            self.add_reads(self.graph.root, map(Location, self.criterion.watched))

    def add_blockers(self) -> None:
        """Add what keeps code from running at the end: its guards, and the fields that these test."""
        if not self.criterion.is_sliced:
            return
        root = self.graph.root
        watched = self.criterion.watched
        is_at_rest = isinstance(self.criterion.prop, y.Quiescent)
        awaited = list_awaited(self.trace, watched)

        for action in awaited:
            has_effect = not s.assigned(action.body).isdisjoint({*watched, *self.system.channels})
            could_help = has_effect or action.origin.starts or not watched
            for name in looked_at(head_of(action), self.system.functions_by_name):
                variable = self.system.variable(name)
                # At rest, it is no news that the threads have stopped and the channels are empty.
                is_evident = is_at_rest and (variable.storage in HIDDEN or variable.is_hidden)
                kind = Dependence.ENABLES if could_help and not is_evident else Dependence.POSSIBLE
                self.add_final_reads([Location(name)], root.link(kind))

        sending_steps = {message.sent for message in self.in_flight}
        for action in self.system.actions if is_at_rest else awaited:
            uses = [(test, root.link(Dependence.PREVENTS)) for test in _list_tests(action)]
            self.messages.add_fields(sending_steps, action, uses)


class _StepWalk:
    """The part of the pass that goes through one step."""

    def __init__(self, walk: _Walk, step: Step, accesses: Sequence[Access]) -> None:
        self._walk = walk
        self._system = walk.system
        self._criterion = walk.criterion
        self._root = walk.graph.root
        self._step = step
        self._accesses = accesses
        self._taken = walk.run.steps[step.number - 1] if step.number else None

        #: The accesses that follow the current one in this step, the last first.
        self._later: list[tuple[Access, Vertex]] = []
        #: The nearest vertex that needs the step to happen.
        self._nearest = self._root._replace(distance=inf)
        if step.number == walk.trace.decisive or step.error:
            self._nearest = self._root

        test = find_test(walk.trace, step)
        test_matters = test and control.may_test_matter(self._system, test, walk.is_needed)
        self._is_in_slice = self._criterion.is_sliced and (test_matters or self._may_matter())
        self._has_idle_test = test is not None and not test_matters
        #: The variables that the step reads for a condition, a message or an event.
        self._tested: set[str] = set()
        for access in accesses:
            if not (access.target and access.target.variable):
                self._tested.update(source.variable for source in access.sources)

    def _may_matter(self) -> bool:
        """Is the step drawn in any case, or can its code write something that the slice reads?"""
        trace = self._walk.trace
        number = self._step.number
        if self._taken is None:
            return False
        is_in_cycle = trace.loop is not None and number > trace.loop
        if has_effects(self._step) or is_in_cycle or number == trace.length:
            return True

        node = find_node(self._taken)
        variables = map(self._system.variable, s.assigned(self._taken.action.body))
        targets = [locate_own_part(variable, node) for variable in variables]
        targets += [access.target for access in self._accesses if access.target]
        return any(map(self._list_write_edges, targets))

    def add_vertices(self) -> None:
        """Add the accesses of the step to the graph, from the last to the first."""
        walk = self._walk
        step = self._step
        head_names = _index_head_names(self._taken.action) if self._taken else {}
        for access in reversed(self._accesses):
            evaluation = access.evaluation
            if access.target:
                self._add_write(access, access.target)
            elif evaluation is None:
                self._add(access, self._list_unrecorded_edges())
            elif _is_message(evaluation) and not step.error:
                self._add_message(access, evaluation)
            elif evaluation.controls:
                self._add(access, self._list_condition_edges(evaluation))
            elif evaluation.statement is None and id(evaluation.expr) in head_names:
                self._add_write(access, head_names[id(evaluation.expr)])
            else:
                self._add(access, self._list_statement_edges(evaluation))

        if step.fault or step.restarted:
            # A reader wants to see where the state came from that a fault destroys.
            fault = walk.graph.add(step.number, None, [self._root.link(Dependence.CONTEXT)])
            walk.add_reads(fault, [access.target for access in self._accesses if access.target])
        walk.values.forget_local_names()
        self._add_received()

        walk.graph.step_distances[step.number] = self._nearest.distance
        walk.graph.accesses[step.number] = [
            access._replace(distance=vertex.distance) for access, vertex in reversed(self._later)
        ]

    def _add(self, access: Access, edges: list[Edge]) -> None:
        """Add the vertex of an access, and record that it needs what it reads."""
        walk = self._walk
        if self._is_in_slice and access.target is None:
            edges = [*edges, self._root.link(Dependence.CONTEXT)]
        vertex = walk.graph.add(self._step.number, access, edges)
        self._later.append((access, vertex))
        if vertex.distance < self._nearest.distance:
            self._nearest = vertex

        walk.add_reads(vertex, access.sources)
        for source in access.sources:
            if source.variable in walk.counters:
                walk.values.add(source, self._nearest.link(Dependence.ORDER))

    # ------------------------------------------------------------ values

    def _add_write(self, access: Access, target: Location) -> None:
        edges = self._list_write_edges(target)
        if access.replaces:
            is_watched = target.variable in self._criterion.watched
            self._walk.values.overwrite(target, may_lose_update=is_watched)
        self._add(access, edges)

    def _list_write_edges(self, target: Location) -> list[Edge]:
        """Return the edges to a write, from the later code that needs its value or might have."""
        edges = self._walk.values.list_edges(target)
        if not target.variable:
            return edges

        variable = self._system.variable(target.variable)
        if variable.is_hidden and isinstance(variable.type, Set):
            # A component's list of sessions would relate each client to all others.
            edges = [edge.extend(Dependence.CONTEXT) for edge in edges]
        elif variable.name in self._criterion.watched:
            edges.append(self._root.link(Dependence.POSSIBLE))
        if edges:
            return edges

        # A value that is overwritten before it is read may be a lost write.
        may_be_lost = variable.storage is not y.Storage.LOCAL and self._walk.graph.is_read(target)
        if may_be_lost or variable.name in self._criterion.value_sources:
            return [self._root.link(Dependence.CONTEXT)]
        return []

    def _list_statement_edges(self, evaluation: Evaluation) -> list[Edge]:
        """Return the edges to an operand of a `pick`, an event or an assertion."""
        prop = self._criterion.prop
        number = self._step.number
        match evaluation.statement:
            case s.Pick() if self._later:
                _, binding = self._later[-1]  # the name is bound directly after the domain is read
                return [binding.link(Dependence.DATA)]
            case s.Mark("send"):  # its sender or receiver
                sent = self._walk.messages.list_edges(number)
                return [edge.extend(Dependence.ENABLES) for edge in sent]
            case s.Mark(kind) if self._criterion.has_history and kind != "receive":
                return [self._root.link(Dependence.DATA)]
            case s.Assert() as assertion if isinstance(prop, y.Assertion):
                if assertion.number == prop.number and number == self._walk.trace.length:
                    return [self._root.link(Dependence.DATA)]
        return []

    def _list_unrecorded_edges(self) -> list[Edge]:
        """A step with too many paths has no record, so all that it does may depend on all that it reads."""
        sent = self._walk.messages.list_edges(self._step.number)
        return [self._nearest.link(Dependence.DATA), self._root.link(Dependence.POSSIBLE), *sent]

    # ------------------------------------------------------------ messages

    def _add_message(self, access: Access, message: Evaluation) -> None:
        """Add a vertex for each field of a message that is sent, and one for the sending itself."""
        tracer = self._walk.tracer
        case, *_ = evaluate(message.expr, make_world(self._system, message.state), message.names)
        if isinstance(message.expr, x.Make):
            for position, field in reversed(list(enumerate(message.expr.args))):
                edges = self._list_message_edges(MessagePart(case, position))
                self._add(tracer.read_part(message, field), edges)
            access = tracer.read_part(message, x.TRUE)
        self._add(access, self._list_message_edges(MessagePart(case)))

    def _list_message_edges(self, part: MessagePart) -> list[Edge]:
        if not self._criterion.watched.isdisjoint(self._system.channels):
            return [self._root.link(Dependence.DATA)]
        return self._walk.messages.list_edges(self._step.number, part)

    def _add_received(self) -> None:
        """Record that the step needs its messages, and which of their fields."""
        walk = self._walk
        trace = self._walk.trace
        if self._taken is None or not self._step.received:
            return
        received = list(map(trace.message, self._step.received))
        in_next_pass = [m for m in walk.in_flight if arrives_in_cycle(m, received, trace.loop)]
        sending_steps = set()
        for message in (*received, *in_next_pass):
            original = message if message.copy_of is None else trace.message(message.copy_of)
            sending_steps.add(original.sent)

        arrival = self._nearest.link(Dependence.MESSAGE)
        for event in Received.among(self._taken.events):
            walk.messages.add(sending_steps, MessagePart(event.case), arrival)

        uses = []
        for access, vertex in self._later:
            if access.evaluation:
                uses.append((access.evaluation.expr, vertex.link(Dependence.MESSAGE)))
        walk.messages.add_fields(sending_steps, self._taken.action, uses)

    # ------------------------------------------------------------ conditions

    def _list_condition_edges(self, condition: Evaluation) -> list[Edge]:
        """Return the edges to a guard, a branch or a loop, from what it lets happen or prevents."""
        if self._criterion.is_sliced and not self._may_decide(condition):
            return []
        if self._step.error and not self._later:  # the expression that fails
            return [self._root.link(Dependence.DATA)]

        edges = [self._root.link(Dependence.POSSIBLE)]
        if self._taken is None:
            return edges
        if enabled := self._find_enabled(condition):
            edges.append(enabled.link(Dependence.ENABLES))
        # The conditions inside a component cannot be quoted, so they explain nothing that is skipped.
        is_own = any(is_quotable(part.span) for part in x.walk(condition.expr))
        if is_own or isinstance(condition.statement, s.Choose):
            edges += self._list_prevented(condition)
        return edges

    def _may_decide(self, condition: Evaluation) -> bool:
        """Does a condition control any code of the slice, whichever way the run goes? A guard does."""
        if not self._is_in_slice or self._has_idle_test:
            return False

        def is_needed(variable: str) -> bool:
            is_used = variable in self._tested or variable in self._criterion.value_sources
            return is_used or self._walk.is_needed(variable)

        branch = condition.statement
        return branch is None or control.may_branch_matter(branch, is_needed)

    def _find_enabled(self, condition: Evaluation) -> Vertex | None:
        """Return the nearest vertex of the code that a condition lets run."""
        branch = condition.statement
        if branch is None or control.may_jump(branch):
            return self._nearest
        inside = [vertex for access, vertex in self._later if control.is_within(access, branch)]
        return min(inside, key=lambda vertex: vertex.distance, default=None)

    def _list_prevented(self, condition: Evaluation) -> Iterator[Edge]:
        """Yield an edge from each reader of a value that the skipped code could have replaced."""
        assert self._taken is not None
        action = self._taken.action
        if condition.statement is not None:
            skipped = control.find_skipped_code(self._system, action, condition)
        elif self._step.thread:
            skipped = control.find_skipped_steps(self._system, action.origin)
        else:
            return

        node = None if condition.receiver else find_node(self._taken)
        for variable in map(self._system.variable, s.assigned(skipped)):
            if variable.name in self._system.channels:
                yield link_withheld(self._walk.trace, self._walk.graph)
            elif variable.name not in self._walk.counters and not variable.is_hidden:
                for edge in self._walk.values.list_edges(locate_own_part(variable, node)):
                    yield edge.extend(Dependence.PREVENTS)


def _list_tests(action: y.Action) -> list[x.Expr]:
    """Return the guards of an action, and the definitions of the names that they use."""
    tests = [action.guard, *(param.where for param in action.params)]
    for name, value in reversed(action.names):
        if any(name in x.free_names(test) for test in tests):
            tests.append(value)
    return tests


def _index_head_names(action: y.Action) -> dict[int, Location]:
    """Return the names that the head of an action binds, by the identity of their expressions."""
    bindings = [(param.name, param.domain) for param in action.params]
    bindings += action.names
    return {id(value): Location("", (name,)) for name, value in bindings}


def _is_message(evaluation: Evaluation) -> bool:
    """Is the evaluated expression the content of a `send`?"""
    mark = evaluation.statement
    return isinstance(mark, s.Mark) and mark.kind == "send" and evaluation.expr is mark.args[-1]
