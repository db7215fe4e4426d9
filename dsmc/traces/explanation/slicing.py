"""The backward slice of a run: the changes and reads that its property depends on."""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from dsmc.base.frozen import replace
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_statement, list_syntax
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, looked_at, of_property
from dsmc.ir.evaluate import World
from dsmc.ir.faults import BYZANTINE
from dsmc.traces.explanation.origins import Cause, Origin, list_origins
from dsmc.traces.explanation.overwrites import Overwrites
from dsmc.traces.record.accesses import Access, Location, Tracer, list_reads
from dsmc.traces.record.changes import HIDDEN
from dsmc.traces.record.code import is_inside
from dsmc.traces.record.data import Change, Step, Thread, TraceData
from dsmc.traces.record.locations import describe_location, describe_value, locate
from dsmc.traces.record.receivers import name_receivers
from dsmc.traces.record.threads import find_node

#: The statements that can neither wait, send nor jump, unless they call something that does.
_ASSIGNING = (ast.Assign, ast.Let, ast.LocalVariable, ast.Skip, ast.IfStatement, ast.ForStatement)
Test = ast.IfStatement | ast.WhileStatement | ast.ForStatement


class Slice:
    """A backward dynamic slice of the run from the property, extended one step at a time.

    A step is in the slice if it has a visible effect, such as a message, or if its code may write a
    location that a later step of the slice reads. So is the test of a thread that decides whether such
    a step or a wait happens, whichever branch it takes. State that supplies the values of operations
    matters on every node, since the point may be that it was not read.
    """

    def __init__(self, trace: TraceData, prop: y.Property) -> None:
        assert trace.execution is not None
        system, self._taken = trace.execution.system, trace.execution.steps
        self._trace, self._system, functions = trace, system, system.functions_by_name
        self._variables = {v.name: v for v in system.variables}
        self._has_crashes = any(step.crashed for step in trace.steps)
        self.accesses = list_accesses(trace)
        #: For each variable, the parts that threads or other code (None) write, apart from faults.
        self._writers = defaultdict[str, set[tuple[Location, Thread | None]]](set)
        for step in (step for step in trace.explained if not step.fault):
            for target in {a.target for a in self.accesses[step.number] if a.target}:
                self._writers[target.variable].add((target, step.thread))
        self._overwrites = Overwrites(trace, self.accesses)
        self._origins: dict[Location, list[Origin]] = {}
        conditions = list_conditions(system, prop)
        #: The variables whose every change matters.
        self._watched = set(looked_at(conditions, functions))
        reads_network = not self._watched.isdisjoint(system.channels)
        self._shows_flight = trace.decisive is None or trace.is_good or reads_network
        #: The locations whose current value a later step of the slice, or the property, reads.
        self._live = set(list_blockers(trace, self._watched))
        #: The variables whose assignment is worth the condition that decides it. Later reads are added.
        self._needed = {*self._watched, *system.channels, *(one.variable for one in self._live)}
        self._needed |= {one.variable for one in system.observers}
        self._stale: set[Location] = set()
        #: The locations that the witness reads, and the changes already found for them.
        self._witness: set[Location] = set()
        self._cited: set[tuple[int | None, str]] = set()
        if isinstance(prop, y.Invariant | y.Quiescent) and trace.witness:
            self._witness = list_reads(prop.expr, World(functions, trace.states[-1]), {})
        self._values = self._find_value_sources() if trace.operations else set()
        history = next((o.history for o in system.observers if prop.name in o.properties), None)
        #: The bars of transactions explain their clients, so only the stored values are added. A
        #: node without a bar is sliced as usual: its locks may be what a transaction ignored.
        self._values_only = (
            history is not None and history.object == "transactions" and not history.definition
        )
        if history is not None and self._values_only:
            stored = next(m.asks[1] for m in history.methods if m.name == "write")
            self._values = {n for n in self._values if stored in t.inside(self._variables[n].type)}

    def _list_origins(self, location: Location) -> list[Origin]:
        """Return all changes of a location, in the order of the run."""
        if location not in self._origins:
            latest_first = list_origins(self._trace, location, len(self._trace.states))
            self._origins[location] = [*latest_first][::-1]
        return self._origins[location]

    def extend(self, step: Step) -> Step:
        """Add the step before those added so far, and return it with its relevance marked."""
        unchanged = self._overwrites.list_unchanged(step, self._watched, self._needed)
        changes = (one for one in step.changes if not self._overwrites.is_own(step, one))
        step = replace(step, changes=(*changes, *unchanged))
        step = replace(
            step, recovered=tuple(self._find_recovered(step)), cited=tuple(self._find_cited(step))
        )
        used, accesses = set(self._live), self.accesses[step.number]
        read: set[Location] = set()
        decides = self._is_deciding_test(step)
        if decides or (step.number and self._is_in_slice(step)):
            read = self._follow(accesses, used)
            self._needed.update(one.variable for one in read)
            if decides is not False:
                accesses[:] = map(self._mark_deciding, accesses)
        if step.fault or step.restarted:  # show where the state that it destroys came from
            self._live.update(a.target for a in accesses if a.target and a.target.variable)
        if not step.fault:
            stores = any(self._is_local(a.target) and a.target in used for a in accesses)
            stores |= has_effects(step)
            incidental = (c for c in step.changes if self._is_incidental(c, used, stores=stores))
            step = replace(step, incidental=tuple(incidental))
        return replace(step, reads=tuple(self._describe_reads(step, read)))

    def list_unrelated(self) -> tuple[int, ...]:
        """Return the messages that Byzantine nodes drop, and those still in flight at a violation
        that is neither about them nor about a run's end.
        """
        steps = self._trace.steps
        liars = {lane for step in steps if step.fault == BYZANTINE for lane in step.crashed}
        return tuple(
            m.number
            for m in self._trace.messages
            if (m.ended is None and not self._shows_flight)
            or (m.fate == "dropped" and m.receiver in liars)
        )

    def _is_in_slice(self, step: Step) -> bool:
        is_in_cycle = self._trace.loop is not None and step.number > self._trace.loop
        if has_effects(step) or is_in_cycle or step.number == self._trace.length:
            return True
        taken = self._taken[step.number - 1]
        node, written = find_node(taken), map(self._system.variable, s.assigned(taken.action.body))
        possible = (
            Location(v.name, (node.number,) if node and node.role == v.owner else ())
            for v in written
        )
        actual = (access.target for access in self.accesses[step.number])
        return any(map(self._is_needed, (*possible, *actual)))

    def _is_deciding_test(self, step: Step) -> bool | None:
        """Does the test of a thread control anything in the slice? None if the step is no test."""
        if (syntax := find_test(self._trace, step)) is None:
            return None
        blocks = (one for one in list_syntax(syntax.span) if isinstance(one, ast.Block))
        if not all(isinstance(st, _ASSIGNING) for block in blocks for st in block.items):
            return True
        inside = (one for one in self._system.actions if is_inside(one.origin.span, syntax.span))
        assigned = {name for one in inside for name in s.assigned(one.body)}
        own = (y.Purpose.COUNTER, y.Purpose.LOOP)
        return any(self._variables[name].purpose not in own for name in assigned & self._needed)

    def _mark_deciding(self, access: Access) -> Access:
        """A guard always decides."""
        at = access.evaluation
        if access.target or at is None or (at.statement and not self._controls(at.statement)):
            return access
        return access._replace(evaluation=at._replace(decides=True))

    def _controls(self, statement: s.Statement) -> bool:
        """Does a branch or loop contain a jump, an event, a wait or an assignment in the slice?"""
        leaves = (s.Leave, s.Require, s.Assert)
        if any(isinstance(one, leaves) or s.is_emit(one) for one in s.walk((statement,))):
            return True
        return not s.assigned((statement,)).isdisjoint(self._needed | self._values)

    def _follow(self, accesses: Sequence[Access], used: set[Location]) -> set[Location]:
        """Update the live locations backwards through a step, and return those that it reads.

        The locations that it writes for later use are added to `used`. A declared variable stays live,
        because a value that is overwritten before it is read may be a lost write.
        """
        read: set[Location] = set()
        for sources, target, replaces, *_ in reversed(accesses):
            if target is None or self._is_needed(target):
                used.update(filter(None, [target]))
                if target is not None and replaces:
                    read = {one for one in read if not target.contains(one)}
                    if not target.variable or self._is_local(target):
                        self._live = {one for one in self._live if not target.contains(one)}
                self._live |= sources
                read |= sources
        self._live = {one for one in self._live if one.variable}
        return read

    def _is_needed(self, location: Location | None) -> bool:
        if location is None:
            return False
        is_always = location.variable in self._watched or location.variable in self._values
        return is_always or any(map(location.overlaps, self._live))

    def _is_local(self, location: Location | None) -> bool:
        variable = location and self._variables.get(location.variable)
        return bool(variable and variable.storage is y.Storage.LOCAL)

    def _is_among(self, change: Change, locations: Iterable[Location]) -> bool:
        """Does a change concern one of the locations?"""
        variable, place = self._find_variable(change), change.place
        if variable is None or place is None:
            return False
        return any(map(locate(place).overlaps, locations))

    def _find_variable(self, change: Change) -> y.Variable | None:
        """None for a local name."""
        variable = change.place and self._variables[change.place.variable]
        return None if not variable or variable.storage in HIDDEN else variable

    def _is_incidental(self, change: Change, used: set[Location], *, stores: bool) -> bool:
        """A local name matters if the step `stores` one that is read later."""
        if (variable := self._find_variable(change)) is None:
            return not stores
        is_server = change.owner not in (None, *(bar.lane for bar in self._trace.operations))
        matters = variable.name in self._watched or self._is_among(change, used)
        return not (matters and (is_server or not self._values_only)) and (
            variable.name not in self._values
        )

    def _find_cited(self, step: Step) -> Iterator[Change]:
        for change in step.changes:
            key = (change.owner, change.name)
            if key not in self._cited and self._is_among(change, self._witness):
                if change.was != change.now:
                    self._cited.add(key)
                yield change

    def _find_recovered(self, step: Step) -> Iterator[Change]:
        for lane in step.restarted:
            for v in self._variables.values():
                is_durable = v.storage in (y.Storage.STABLE, y.Storage.BUFFERED)
                if is_durable and v.owner and v.owner.name == self._trace.lanes[lane].role:
                    keys = (lane - v.owner.first,)
                    states = self._trace.states[step.number - 1 : step.number + 1]
                    kept = describe_location(v, keys, states[0], states[-1])
                    if kept.was == kept.now and self._is_read_later(Location(v.name, keys), step):
                        yield replace(kept, was="")

    def _is_read_later(self, location: Location, step: Step) -> bool:
        """The restart handler of the step itself counts."""
        own = (one for access in self.accesses[step.number] for one in access.sources)
        return any(map(location.overlaps, (*self._live, *own)))

    def _describe_reads(self, step: Step, read: set[Location]) -> Iterator[Change]:
        """The shared state that a node reads, since that may be half of a race, and its stale or
        erased state.

        A handler that only answers shows the state behind its answer, unless that is constant.
        """
        if step.lane is None:
            return
        only_answers = step.received and step.sent and len(step.changes) == len(step.incidental)
        for one in sorted(read, key=repr):
            if (variable := self._variables.get(one.variable)) is None or variable.is_hidden:
                continue
            is_part = any(other != one and other.contains(one) for other in read)
            if not is_part and self._is_erased(variable, one, step):
                yield describe_value(self._trace, one, step.number - 1)
                continue
            is_shown = not self._values_only and (
                variable.storage is y.Storage.SHARED
                or self._is_contended(one, step)
                or self._is_stale(one, step)
            )
            if not (is_shown or (only_answers and self._is_changing(variable, one))):
                continue
            is_stated = any(
                self._is_among(c, [one]) for c in step.changes if c not in step.incidental
            )
            if not (is_stated or is_part):
                yield describe_value(self._trace, one, step.number - 1)

    def _is_erased(self, variable: y.Variable, location: Location, step: Step) -> bool:
        """Was the last change of a node's variable a crash?"""
        if not (self._has_crashes and location.keys) or variable.storage in HIDDEN:
            return False
        origins = self._list_origins(location)
        earlier = bisect_left(origins, step.number, key=lambda origin: origin.step)
        return earlier > 0 and origins[earlier - 1].cause is Cause.CRASH

    def _is_contended(self, location: Location, step: Step) -> bool:
        """Does a thread read a variable of its node that other code of the node writes in the run?"""
        variable = self._variables[location.variable]
        if step.thread is None or has_effects(step) or variable.storage in HIDDEN:
            return False
        writes = self._writers[variable.name]
        return any(thread != step.thread and location.overlaps(one) for one, thread in writes)

    def _is_changing(self, variable: y.Variable, location: Location) -> bool:
        """Is it a declared part of a node's state that the run changes?"""
        is_declared = variable.storage not in (*HIDDEN, y.Storage.GHOST)
        return bool(
            is_declared and variable.owner and location.keys and self._list_origins(location)
        )

    def _is_stale(self, location: Location, step: Step) -> bool:
        """Does a node's variable still have its initial value, while another node's has changed?

        No row shows such a value. It is shown once, at its last read.
        """
        variable = self._variables[location.variable]
        own = Location(variable.name, location.keys[:1])
        if variable.storage in (*HIDDEN, y.Storage.GHOST) or not own.keys or own in self._stale:
            return False
        first, before = self._trace.states[0], self._trace.states[step.number - 1]
        if first[variable.name] == before[variable.name]:
            return False
        if any(origin.step <= step.number for origin in self._list_origins(own)[:1]):
            return False
        self._stale.add(own)
        return True

    def _find_value_sources(self) -> set[str]:
        """The variables whose values can flow into the history, also through messages."""
        functions = self._system.functions_by_name
        flows: dict[str, set[str]] = {}
        for action in {step.action.name: step.action for step in self._taken}.values():
            names = {
                param.name: set(looked_at([param.domain], functions)) for param in action.params
            }
            lets = (s.Let(name, value) for name, value in action.names)
            for statement in s.walk((*lets, *action.body)):
                values = (
                    [statement.value] if isinstance(statement, s.Assign) else s.exprs_of(statement)
                )
                through = (names.get(name, ()) for e in values for name in x.free_names(e))
                sources = set(looked_at(values, functions)).union(*through)
                names.update(dict.fromkeys(s.binds(statement), sources))
                if isinstance(statement, s.Assign):
                    flows.setdefault(statement.place.base.name, set()).update(sources)
        found, waiting = set[str](), set(self._watched)
        while waiting:
            found |= waiting
            waiting = {source for name in waiting for source in flows.get(name, ())} - found
        return found


def list_awaited(trace: TraceData, watched: Iterable[str]) -> list[y.Action]:
    """Return the actions for which it matters why they have not happened by the end.

    That is any work, if no step decides the property, or else a write to one of its `watched` variables
    that never changes.
    """
    assert trace.execution is not None
    system, states = trace.execution.system, trace.states
    constant = {name for name in watched if states[0][name] == states[-1][name]}
    return [
        action
        for action in system.actions
        if action.origin.kind.is_work
        if trace.decisive is None or not constant.isdisjoint(s.assigned(action.body))
    ]


def list_blockers(trace: TraceData, watched: Iterable[str]) -> Iterator[Location]:
    """Yield the state that tells why the awaited actions have not happened by the end."""
    assert trace.execution is not None
    system = trace.execution.system
    heads = (e for action in list_awaited(trace, watched) for e in head_of(action))
    for name in looked_at(heads, system.functions_by_name):
        yield from (Location(name, keys) for keys in list_node_keys(system.variable(name)))


def list_accesses(trace: TraceData) -> list[list[Access]]:
    """Return the accesses of each step, the start included. The ticks of a stretch share them, and a
    routine step has none.
    """
    run = trace.execution
    assert run is not None
    tracer, states = Tracer(run.system), (*trace.states, None)
    found: dict[int, list[Access]] = {0: []}
    for n in (step.number for step in trace.explained[1:]):
        step = run.steps[n - 1]
        accesses = tracer.list_accesses(step, trace.states[n - 1], states[n], run.get_picked(n))
        found[n] = list(name_receivers(run.system, step.action.origin, accesses))
    return [found.get(step.number, []) for step in trace.steps]


def find_test(trace: TraceData, step: Step) -> Test | None:
    """Return the branch or loop of a thread whose test is all that a step does."""
    if trace.execution is None or step.thread is None:
        return None
    origin = trace.execution.steps[step.number - 1].action.origin
    may_test = step.is_branch or origin.construct in (y.Construct.CONTROL, y.Construct.LOOP_END)
    syntax = find_statement(origin.span) if may_test and step.plain_title == origin.text else None
    return syntax if isinstance(syntax, Test) else None


def has_effects(step: Step) -> bool:
    """Does the step do something that a diagram draws on its lanes?"""
    messages = (step.sent, step.received, step.lost, step.dropped)
    status = (step.crashed, step.restarted, step.cut)
    calls = not all(one.is_bookkeeping for one in step.operations)
    return any((*messages, *status, calls, step.said, step.emits, step.fault, step.error))


def list_node_keys(variable: y.Variable) -> list[tuple[int, ...]]:
    """Return the keys of each node's part of a variable. A shared one has one part without keys."""
    return [(n,) for n in range(variable.owner.size)] if variable.owner else [()]


def list_conditions(system: y.System, prop: y.Property) -> list[x.Expr]:
    """Return the expressions of a property, or those of its `assert`."""
    if not isinstance(prop, y.Assertion):
        return list(of_property(prop))
    statements = (one for action in system.actions for one in s.walk(action.body))
    return [a.condition for a in statements if isinstance(a, s.Assert) and a.number == prop.number]
