"""Builds the dependence graph of a run, in one pass from its last evaluation to its first.

The pass starts with what the property reads. Each evaluation then gets its edges from the later ones that
need it, and in turn needs what it reads itself. `record.graph` describes the result.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from itertools import chain, dropwhile
from math import inf
from typing import NamedTuple, TypeVar

from dsmc.backends.python.events import Received
from dsmc.backends.python.worlds import make_world
from dsmc.base.frozen import cache_on_node
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_statement, list_syntax
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import head_of, looked_at
from dsmc.ir.evaluate import evaluate
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.system import Action
from dsmc.ir.types import Set
from dsmc.traces.explanation.absences import Absences, link_withheld
from dsmc.traces.explanation.relevance import Criterion, list_awaited
from dsmc.traces.explanation.steps import Test, find_test, has_effects, locate_own_part
from dsmc.traces.explanation.why import decide
from dsmc.traces.record.accesses import (
    Access,
    Evaluation,
    Location,
    Tracer,
    list_reads,
    make_step_world,
)
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.code import is_inside, is_quotable, jumps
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
        test_matters = test and may_test_matter(self._system, test, walk.is_needed)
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
        return branch is None or may_branch_matter(branch, is_needed)

    def _find_enabled(self, condition: Evaluation) -> Vertex | None:
        """Return the nearest vertex of the code that a condition lets run."""
        branch = condition.statement
        if branch is None or may_jump(branch):
            return self._nearest
        inside = [vertex for access, vertex in self._later if is_within(access, branch)]
        return min(inside, key=lambda vertex: vertex.distance, default=None)

    def _list_prevented(self, condition: Evaluation) -> Iterator[Edge]:
        """Yield an edge from each reader of a value that the skipped code could have replaced."""
        assert self._taken is not None
        action = self._taken.action
        if condition.statement is not None:
            skipped = find_skipped_code(self._system, action, condition)
        elif self._step.thread:
            skipped = find_skipped_steps(self._system, action.origin)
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


# ---------------------------------------------------------------- frontier
# What the later part of a run needs from the earlier part, while dependences are followed backwards.
#
# Each need is an edge whose far end is still open. It is closed by the write or the `send` that supplies the
# value. Of several edges to one value only the shortest is kept, so the graph grows linearly with the run.

Key = TypeVar("Key")


class NeededValues:
    """The locations whose current value is read later."""

    def __init__(self) -> None:
        self._by_variable = defaultdict[str, dict[Location, Edge]](dict)

    def add(self, location: Location, edge: Edge) -> None:
        """Record that a location is read."""
        _keep_shorter(self._by_variable[location.variable], location, edge)

    def list_edges(self, location: Location) -> list[Edge]:
        """Return the edges that a write to a location would close."""
        needed = self._by_variable[location.variable]
        return [edge for part, edge in needed.items() if part.overlaps(location)]

    def overwrite(self, target: Location, *, may_lose_update: bool) -> None:
        """Go back across a write that replaces a whole value."""
        needed = self._by_variable[target.variable]
        for location in list(filter(target.contains, needed)):
            if may_lose_update:
                # The old value stays in the slice, one step farther away.
                needed[location] = needed[location].extend(Dependence.OVERWRITTEN)
            else:
                del needed[location]

    def forget_local_names(self) -> None:
        """Go back across the start of a step. The names that it binds belong to no variable."""
        self._by_variable[""].clear()


class MessagePart(NamedTuple):
    """A field of a kind of message, both by position. Without a field, the mere fact that it is sent."""

    case: int
    field: int | None = None


class NeededMessages:
    """The parts of messages that their receivers use, by the step that sends them."""

    def __init__(self) -> None:
        self._by_step = defaultdict[int, dict[MessagePart, Edge]](dict)

    def add(self, sending_steps: Iterable[int], part: MessagePart, edge: Edge) -> None:
        """Record that a part of the messages from some steps is used."""
        for step in sending_steps:
            _keep_shorter(self._by_step[step], part, edge)

    def add_fields(
        self, sending_steps: Collection[int], receiver: Action, uses: Iterable[tuple[x.Expr, Edge]]
    ) -> None:
        """Record the fields that some expressions of a receiving action use."""
        if not sending_steps:
            return
        used: dict[x.Expr, Edge] = {}
        for expression, edge in uses:
            for operand in _list_operands(expression):
                _keep_shorter(used, operand, edge)

        for message in _list_received(receiver):
            for position, field in enumerate(message.args):
                # Any other field is fixed by a pattern, so all that the action does depends on it.
                readers = (field, field.of) if isinstance(field, x.Field) else used
                for reader in filter(used.__contains__, readers):
                    self.add(sending_steps, MessagePart(message.case, position), used[reader])

    def list_edges(self, step: int, part: MessagePart | None = None) -> list[Edge]:
        """Return the edges to a part of what a step sends, or to all of it."""
        return [edge for sent, edge in self._by_step[step].items() if part in (None, sent)]


def _keep_shorter(edges: dict[Key, Edge], key: Key, edge: Edge) -> None:
    shortest = edges[key].distance if key in edges else inf
    if edge.distance < shortest:
        edges[key] = edge


def _list_received(action: Action) -> Iterator[x.Make]:
    for statement in s.walk(action.body):
        match statement:
            case s.Mark("receive", (*_, x.Make() as message)):
                yield message


def _list_operands(expression: x.Expr) -> Iterator[x.Expr]:
    """Yield an expression and its parts, except those of which only a field or the case is read."""
    yield expression
    whole = expression.of if isinstance(expression, x.Field | x.IsCase) else expression
    for part in x.children(whole):
        yield from _list_operands(part)


# ---------------------------------------------------------------- control
# Finds the code that a condition controls: what it lets run, and what it skips.
#
# An `if` inside a step has both branches in its statement. The `if` of a thread is a step of its own, so its
# branches are other actions, which are recognised by their place in the source.

#: The statements that can neither wait, send nor jump, unless they call something that does.
_ASSIGNING = (ast.Assign, ast.Let, ast.LocalVariable, ast.Skip, ast.IfStatement, ast.ForStatement)


def may_test_matter(system: y.System, test: Test, is_needed: Callable[[str], bool]) -> bool:
    """Does the test of a thread control a wait, a send, a jump or a write to a needed variable?"""
    for syntax in list_syntax(test.span):
        statements = syntax.items if isinstance(syntax, ast.Block) else ()
        if not all(isinstance(statement, _ASSIGNING) for statement in statements):
            return True

    for action in system.actions:
        if is_inside(action.origin.span, test.span):
            for name in filter(is_needed, s.assigned(action.body)):
                if system.variable(name).purpose not in (y.Purpose.COUNTER, y.Purpose.LOOP):
                    return True
    return False


def may_branch_matter(branch: s.Statement, is_needed: Callable[[str], bool]) -> bool:
    """Does a branch or loop contain a jump, an event, a wait or a write to a needed variable?"""
    for statement in s.walk((branch,)):
        if isinstance(statement, s.Leave | s.Require | s.Assert) or s.is_emit(statement):
            return True
    return any(map(is_needed, s.assigned((branch,))))


def may_jump(branch: s.Statement) -> bool:
    """Can a branch leave its block? Then its condition also controls the code after it."""
    return any(isinstance(statement, s.Leave) for statement in s.walk((branch,)))


def is_within(access: Access, branch: s.Statement) -> bool:
    """Is an access made by the code of a branch or loop?"""
    evaluation = access.evaluation
    if evaluation is None:
        return False
    return id(evaluation.statement or evaluation.expr) in _index_code(branch)


@cache_on_node
def _index_code(statement: s.Statement) -> set[int]:
    return {*map(id, s.walk((statement,))), *map(id, s.all_exprs((statement,)))}


def find_skipped_code(system: y.System, action: y.Action, condition: Evaluation) -> s.Block:
    """Return the code that a branch inside a step skips. A loop skips its further iterations."""
    branch = condition.statement
    assert branch is not None
    if isinstance(branch, s.Choose) and isinstance(condition.expr, x.Lit):
        others = list(branch.branches)
        del others[condition.expr.value]
        return tuple(chain(*others))
    if not isinstance(branch, s.If):
        return (branch,)

    world = make_step_world(system.functions_by_name, condition.state)
    holds = decide(condition.expr, world, dict(condition.names))
    taken = branch.then if holds else branch.orelse
    if any(isinstance(statement, s.Leave) for statement in taken):
        return tuple(dropwhile(lambda statement: statement is not branch, s.walk(action.body)))
    return branch.orelse if holds else branch.then


def find_skipped_steps(system: y.System, origin: y.Origin) -> s.Block:
    """Return the code that a step of a thread skips, if that step is a test."""
    test = find_statement(origin.span)
    if not isinstance(test, Test):
        return ()
    if_true = test.then if isinstance(test, ast.IfStatement) else test.body
    if_false = test.orelse if isinstance(test, ast.IfStatement) else None
    holds = not origin.is_false_edge and origin.construct is not y.Construct.LOOP_END
    taken = if_true if holds else if_false
    skipped = if_false if holds else if_true

    # After a jump or a call, the skipped code may be anywhere in the role.
    skipped_syntax = list_syntax(skipped.span) if skipped else ()
    skips_call = any(isinstance(syntax, ast.CallStatement) for syntax in skipped_syntax)
    may_skip_any = skips_call or (isinstance(taken, ast.Block) and jumps(taken))

    code: list[s.Statement] = []
    for action in system.actions:
        if action.origin.role != origin.role or action.origin.kind is not y.Kind.STEP:
            continue
        if may_skip_any or (skipped and is_inside(action.origin.span, skipped.span)):
            code += action.body
    return tuple(code)
