"""Sequential code becomes steps between control points.

Needs: no procedures, faults of statements as choices, known punctuality.
Leaves: for each process a program counter and a variable for each local name that outlives its step; a step
for each edge of the control flow graph. A local name that goes out of scope is reset, so equal futures are
equal states.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.lower.build import all_nodes, unique
from dsmc.frontend.lower.flow import flow
from dsmc.frontend.lower.flow.graph import DONE, Edge, Graph, Point
from dsmc.frontend.lower.procs import map_all, redirect_returns
from dsmc.frontend.lower.scheduling import has_start, starting_of
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, conj, default, me, of_role, read, up_of
from dsmc.ir.faults import MUTATE, STOPPING
from dsmc.ir.history import RowsPromise
from dsmc.ir.names import ON_START, PC, SELF, THREAD, is_within, own, was_own, written
from dsmc.ir.ops import Op
from dsmc.ir.protocol import (
    HandledMessage,
    Hook,
    LabelTest,
    NetworkKind,
    Process,
    Program,
    RoleAction,
    Step,
)
from dsmc.ir.system import (
    Fairness,
    Kind,
    NoDeadlock,
    Origin,
    Pace,
    Param,
    Property,
    Purpose,
    Storage,
    Variable,
    Variant,
    map_action,
    map_property,
)


def processes(program: Program) -> Program:
    """Make steps of the processes."""
    taken = {step.name for step in program.steps}
    for code in program.codes:
        # An action that waits is no step yet, but properties find it by this name, which no label may take.
        actions = (process.action for process in code.processes if process.action)
        taken.update(f"{code.role.name}.{action.name}" for action in actions)
    constraints = set(taken)
    labels: dict[LabelTest, x.Expr] = {}
    stopped: list[x.Expr] = []
    for code in program.codes:
        first = 0
        for process in code.processes:
            lowered = _Lowered(program, code.role, process, first, taken, constraints)
            program = lowered.added_to(program)
            labels = lowered.with_labels(labels)
            stopped.append(lowered.all_content())
            first += process.count
    codes = tuple(replace(code, processes=()) for code in program.codes)
    program = _at_labels(replace(program, codes=codes), labels)
    return replace(program, properties=tuple(_final(p, stopped) for p in program.properties))


def _final(prop: Property, stopped: list[x.Expr]) -> Property:
    """Where no process waits for anything nothing is stuck."""
    if not isinstance(prop, NoDeadlock) or not stopped:
        return prop
    return replace(prop, final=apply(Op.OR, prop.final, conj(*stopped)))


def _at_labels(program: Program, labels: dict[LabelTest, x.Expr]) -> Program:
    """Say what `p.at(label)` is: the program counter is at one of the label's points."""
    if not program.label_tests:
        return program
    points = {test.variable: labels.get(test, x.FALSE) for test in program.label_tests}

    def expression(e: x.Expr) -> x.Expr:
        match e:
            case x.Apply(Op.GET, (x.Global(name, _, old), node)) if name in points:
                there = x.before(points[name]) if old else points[name]
                node = expression(node)
                there = x.avoid_names(there, x.free_names(node))
                return replace(x.substitute(there, {SELF: node})).at(e.span)
            case _:
                return x.map_children(expression, e)

    program = map_all(program, lambda block: s.map_exprs(block, expression))
    steps = tuple(
        replace(st, guard=expression(st.guard), body=s.map_exprs(st.body, expression))
        for st in program.steps
    )
    faults = tuple(replace(fault, when=expression(fault.when)) for fault in program.faults)
    actions = tuple(map_action(a, expression) for a in program.actions)
    program = replace(program, faults=faults, actions=actions)
    promises = tuple(
        replace(p, rows=expression(p.rows)) if isinstance(p, RowsPromise) else p
        for p in program.promises
    )
    program = replace(program, promises=promises)
    properties = tuple(map_property(p, expression) for p in program.properties)
    return replace(program, steps=steps, properties=properties, within=expression(program.within))


class _Store(Frozen):
    """Where a process keeps something: a variable of the node, for each thread if it has many."""

    variable: Variable
    keys: tuple[x.Expr, ...]
    type: t.Type

    @property
    def value(self) -> x.Expr:
        return read(self.variable, *self.keys)

    def set(self, value: x.Expr) -> s.Statement:
        return assign(self.variable, value, *self.keys)


class _Lowered:
    """One process of one role as variables and steps."""

    def __init__(
        self,
        program: Program,
        role: t.Role,
        process: Process,
        first: int,
        taken: set[str],
        constraints: set[str],
    ) -> None:
        self._role = role
        self._process = process
        self._taken = taken
        self._may_stop = any(f.role == role and f.name in STOPPING for f in program.faults)
        self._has_start = has_start(program, role)
        self._names = {v.name for v in program.variables}
        self._synchronous = {
            m.kind.name for m in program.messages if m.network is NetworkKind.SYNCHRONOUS
        }
        self._threads = t.Int(0, process.count - 1)
        self._prefix = f"{role.name}.{process.name}." if process.name else f"{role.name}."
        self._constraint = unique(f"{self._prefix}step", constraints)
        thread = x.Local(process.thread, self._threads)
        self.thread: x.Expr = thread if process.count > 1 else x.Lit(0, self._threads)
        who = x.Apply(
            Op.ADD, (self.thread, x.number(first)), t.Int(first, first + process.count - 1)
        )
        node = x.Convert(me(role), t.NodeId(program.roles))
        holder = x.Make(
            t.Tuple((t.NodeId(program.roles), t.Int(0, _threads(program) - 1))), (node, who)
        )
        body = process.body
        if process.is_task:  # returning, throwing or stopping ends only one run
            once = s.Scoped(THREAD, redirect_returns(body, THREAD, (s.Return, s.Stop)))
            body = (s.Loop((s.Try((once,), ()),)).at(process.span),)
        self._graph: Graph = flow(body, holder, process, program)
        self._idle = self._graph.entries[0].point if process.is_task else DONE
        self._pace = Pace.ORDINARY
        self._spinning: dict[tuple[int, Edge], Pace] = {}
        if process.is_punctual:
            self._pace, self._spinning = Pace.PUNCTUAL, self._check_spins(program)
        names = tuple(self._graph.names())
        self._locations = t.Enum(f"{self._prefix}point", names)
        self.pc = self._store(PC, self._locations, Purpose.COUNTER, self._select_entry())
        self._stores = {
            name: self._store(written(name), of, self._graph.hidden.get(name, Purpose.DECLARED))
            for name, of in self._graph.stored.items()
        }

    def _select_entry(self) -> x.Expr:
        """Return the point at which a thread begins, in terms of its node and its number."""
        *others, last = self._graph.entries
        selected: x.Expr = x.Lit(last.point, self._locations)
        for entry in reversed(others):
            point = x.Lit(entry.point, self._locations)
            selected = x.Cond(entry.guard, point, selected, self._locations)
        return selected

    def _repeat_for_threads(self, start: x.Expr, held: t.Type) -> x.Expr:
        """Return the map that gives each thread its initial value."""
        if isinstance(start, x.Lit):
            return x.Lit((start.value,) * self._process.count, held)
        numbers = (x.Lit(number, self._threads) for number in range(self._process.count))
        return x.Make(held, tuple(x.substitute(start, {self._process.thread: n}) for n in numbers))

    def _store(
        self, name: str, of: t.Type, purpose: Purpose, start: x.Expr | None = None
    ) -> _Store:
        storage = Storage.LOCAL if purpose is Purpose.DECLARED else Storage.CONTROL
        full = unique(f"{self._prefix}{name}", self._names)
        start = start or default(of)
        keys: tuple[x.Expr, ...] = (me(self._role),)
        held: t.Type = of
        if self._process.count > 1:
            held = t.Map(self._threads, of)
            start = self._repeat_for_threads(start, held)
            keys = (*keys, self.thread)
        variable = of_role(full, self._role, held, storage, start)
        is_hidden = purpose is Purpose.COUNTER and self._process.is_task
        variable = replace(
            variable, purpose=purpose, subject=self._process.name, is_hidden=is_hidden
        )
        if purpose is Purpose.COUNTER:
            title = self._process.title or self._process.name or "main"
            points = self._graph.list_titles()
            if self._process.is_task:
                points[self._idle] = "idle"
            variable = replace(variable, process_title=title, point_titles=tuple(points))
        return _Store(variable, keys, of)

    # ------------------------------------------------------------ what it adds

    def _list_stored(self, program: Program) -> Iterator[Variable]:
        """Yield the variables of the stored names, with the points at which traces show them.

        In a process of a component, only the names from inlined callbacks are the spec's.
        """
        process = f"{self._process.name.removeprefix('on.')}."
        is_foreign = any(is_within(process, one.name) for one in program.instances)
        for name, store in self._stores.items():
            is_internal = was_own(name) or (is_foreign and name == written(name))
            is_shown = not is_internal or name in self._graph.hidden
            live = tuple(n for n, point in enumerate(self._graph.points) if name in point.live)
            yield replace(store.variable, live_at=live, shown_at=live if is_shown else ())

    def added_to(self, program: Program) -> Program:
        added = (self.pc.variable, *self._list_stored(program))
        up = up_of(self._role)
        if self._may_stop and all(v.name != up.name for v in program.variables):
            added = (*added, up)
        steps = tuple(
            self._step(number, edge)
            for number in range(len(self._graph.points))
            for edge in self._graph.edges(number)
        )
        program = replace(program, timers=(*program.timers, *Purpose.TIMER.select(added)))
        if self._starts_itself:
            program = _pace_start(program, self._role, self._pace)
        steps += tuple(self._list_mutated())
        program = self._with_opening(program) if self._graph.opening else program
        handled = (*program.handled_messages, *self._list_handled())
        program = replace(program, handled_messages=handled)
        return replace(
            program, variables=(*program.variables, *added), steps=(*program.steps, *steps)
        )

    @property
    def _starts_itself(self) -> bool:
        """Is it a `process` or the thread of a hook, which need no message, request or timeout?"""
        return not self._process.is_task or self._process.is_due != x.FALSE

    def _is_urgent(self, number: int, edge: Edge) -> bool:
        """Does time wait for this step if the thread is punctual? A message has a delay of its own."""
        is_trigger = number == self._idle and not self._starts_itself
        return not (is_trigger or edge.receive or edge.fault or edge.may_be_late)

    def _check_spins(self, program: Program) -> dict[tuple[int, Edge], Pace]:
        """Reject a loop that never waits. Return the pace of the steps of loops that may take no time."""
        from dsmc.frontend.lower.flow.spins import Spins

        points = range(len(self._graph.points))
        urgent = {n: [e for e in self._graph.edges(n) if self._is_urgent(n, e)] for n in points}
        spins = Spins(self._graph, urgent, program)
        if edge := spins.find_certain():
            message = "a loop of this punctual thread can repeat forever without waiting"
            label = "while it repeats this step, time stands still"
            help = "put a `sleep` of at least one tick on every path through the loop, or wait with `await`"
            span = edge.span if edge.span.source.name else self._process.span
            raise Mistakes((Diagnostic("D525", message, span, label, help),))
        return spins.find_possible()

    def _list_handled(self) -> Iterator[HandledMessage]:
        """Yield where a handler keeps the sender and the first field of its message, if it keeps both."""
        match self._process.body if self._process.is_handler else ():
            case (s.Receive((s.Arm(s.Pattern(kind, ((first, _), *_), _, sender)),)),):
                if {sender, first} <= self._stores.keys():
                    yield HandledMessage(
                        kind,
                        sender=self._stores[sender].variable,
                        first_field=self._stores[first].variable,
                        counter=self.pc.variable,
                        idle=self._idle,
                    )

    def _with_opening(self, program: Program) -> Program:
        """Emits before the first step of the process happen when the node starts or restarts."""
        body = self._graph.opening
        if self._process.count > 1:
            body = (s.For(self._process.thread, self._threads, x.whole(self._threads), body),)
        hook = Hook(x.TRUE, body).at(self._process.span)
        codes = tuple(
            replace(code, on_restart=(*code.on_restart, hook)) if code.role == self._role else code
            for code in program.codes
        )
        start = s.For(SELF, self._role, x.whole(self._role), body)
        return replace(program, codes=codes, init=(*program.init, start))

    def with_labels(self, labels: dict[LabelTest, x.Expr]) -> dict[LabelTest, x.Expr]:
        found = dict(labels)
        for number, point in enumerate(self._graph.points):
            for label in point.labels:
                key = LabelTest(self._role.name, label)
                here = conj(*self._running(), self._threads_at(number, x.Quantifier.EXISTS))
                found[key] = apply(Op.OR, found[key], here) if key in found else here
        idle = self._threads_at(self._idle, x.Quantifier.FORALL)
        finished = conj(*self._running(), idle, x.negation(self._process.is_due))
        for label in {"", self._process.name}:
            key = LabelTest(self._role.name, label, is_final=True)
            found[key] = conj(found.get(key, x.TRUE), finished)
        return found

    def all_content(self) -> x.Expr:
        """Has each thread of the process, on every node, stopped, or nothing to do but to ask again?"""
        content = x.equal(self.pc.value, x.Lit(self._idle, self._locations))
        for other in (*map(x.negation, self._running()), *self._asking()):
            content = apply(Op.OR, content, other)
        return self._quantify(x.Quantifier.FORALL, content)

    def _quantify(self, quantifier: x.Quantifier, condition: x.Expr) -> x.Expr:
        """Does a condition hold for some, or for every, thread of the process on all nodes?"""
        binders = [x.Binder(SELF, self._role, x.whole(self._role), x.TRUE)]
        if self._process.count > 1:
            binders.append(
                x.Binder(self._process.thread, self._threads, x.whole(self._threads), x.TRUE)
            )
        return x.Fold(quantifier, tuple(binders), condition, t.BOOL)

    def _asking(self) -> Iterator[x.Expr]:
        """Yield the conditions under which a thread can repeat a step that records history events."""
        for number, point in enumerate(self._graph.points):
            for edge in self._graph.edges(number):
                if edge.target != number or edge.receive or edge.fault:
                    continue  # a message or a fault may never come
                guards = (*self._started(), *self._guards(number, point, edge))
                if _only_tells(edge.body):
                    yield conj(*guards)
                elif number != self._idle and _records(edge.body):
                    from dsmc.frontend.lower.flow.repetition import build_recording_test

                    reads = {name: self._stores[name].value for name in point.live}
                    yield conj(*guards, build_recording_test(self._body(edge, point, reads, ())))

    def _running(self) -> tuple[x.Expr, ...]:
        """Is the node up, if it may be down? The processes of one that is down are nowhere."""
        return (read(up_of(self._role), me(self._role)),) if self._may_stop else ()

    def _started(self) -> tuple[x.Expr, ...]:
        """Has the node run its `on start`, if it has one? Until then its threads are blocked."""
        is_starting = read(starting_of(self._role), me(self._role))
        return (x.negation(is_starting),) if self._has_start else ()

    def _threads_at(self, number: int, quantifier: x.Quantifier) -> x.Expr:
        """Is some, or every, thread at a point? The thread is renamed, as the context may use its name."""
        here = x.equal(self.pc.value, x.Lit(number, self._locations))
        if self._process.count == 1:
            return here
        thread = self._process.thread
        binder = x.Binder(thread, self._threads, x.whole(self._threads), x.TRUE)
        someone = x.Fold(quantifier, (binder,), here, t.BOOL)
        return x.renamed(someone, {thread: own(thread)})

    # ------------------------------------------------------------ steps

    def _step(self, number: int, edge: Edge) -> Step:
        point, target = self._graph.points[number], self._graph.points[edge.target]
        action = self._process.action
        reads: dict[str, x.Expr] = {n: self._stores[n].value for n in point.live}
        sets = {
            name: x.substitute(value, reads) for name, value in edge.sets if name in target.live
        }
        named = [n for n in sets if n not in self._graph.hidden and not was_own(n)]
        if number == self._idle and (edge.receive or (action and action.params)):
            named = []  # the title has the message or the parameters
        ending = (
            *(self._stores[name].set(value) for name, value in sets.items()),
            *(s.Mark("set", (self._stores[n].value,), written(n)) for n in named),
            *self._to(edge.target, point),
        )
        body = self._body(edge, point, reads, ending)
        if number == self._idle:
            body = (*self._process.on_receipt, *body)
        if self._may_answer_itself(number, edge):
            body = (self.pc.set(x.Lit(DONE, self._locations)), *body)
        guard = conj(*self._guards(number, point, edge))
        receive = edge.receive and _reading(edge.receive, reads)
        name = unique(f"{self._prefix}{self._locations.members[number]}", self._taken)
        origin = self._origin(point, edge)
        if self._is_urgent(number, edge):
            # Hashing an edge visits all its code.
            pace = self._spinning.get((number, edge), self._pace) if self._spinning else self._pace
            origin = replace(origin, pace=pace)
        fairness = Fairness.WEAK if origin.kind.is_work else Fairness.NONE
        params = self._params()
        step = Step(
            name, params, receive, guard, body, fairness, origin,
            key=tuple(param.name for param in params), owed=self._constraint,
        ).at(edge.span)  # fmt: skip
        if receive and number == self._idle and self._process.is_handler:
            return replace(step, key=(SELF, receive.sender), owed="")
        return _start_action(step, action) if action and number == self._idle else step

    def _may_answer_itself(self, number: int, edge: Edge) -> bool:
        """Could a synchronous reply to this branch be taken by a `receive` in another branch?"""
        kinds = {other.receive.kind for other in self._graph.edges(number) if other.receive}
        sends = (isinstance(st, s.Send | s.Broadcast) for st in s.walk(edge.body))
        return not edge.receive and not kinds.isdisjoint(self._synchronous) and any(sends)

    def _list_mutated(self) -> Iterator[Step]:
        """Yield the first steps of a task that `mutate` takes although their guard is false."""
        for fault in self._process.mutations:
            for edge in self._graph.edges(self._idle):
                guard = conj(x.negation(edge.guard), fault.when)
                step = self._step(self._idle, replace(edge, guard=guard))
                origin = step.origin.vary(Variant.UNGUARDED, MUTATE)
                body = (*fault.body, *step.body)
                yield replace(step, body=body, fairness=Fairness.NONE, origin=origin)

    def _guards(self, number: int, point: Point, edge: Edge) -> tuple[x.Expr, ...]:
        """A thread is there, and what the step waits for."""
        reads = {name: self._stores[name].value for name in point.live}
        here = x.equal(self.pc.value, x.Lit(number, self._locations))
        return here, x.substitute(edge.guard, reads)

    def _to(self, number: int, point: Point) -> s.Block:
        """The control point is the next one; names that nobody needs any more are reset."""
        dead = sorted(point.live - self._graph.points[number].live)
        resets = tuple(self._stores[n].set(default(self._stores[n].type)) for n in dead)
        return (*resets, self.pc.set(x.Lit(number, self._locations)))

    def _body(self, edge: Edge, point: Point, reads: dict[str, x.Expr], ending: s.Block) -> s.Block:
        """The code of a step with its `ending`, and where it goes on if it throws."""
        body = s.substitute_in(s.map_local_writes(edge.body, self._set_local), reads)
        ends_inside = edge.sets or not edge.exits  # the ending reads names that the body binds
        body, leave = ((*body, *ending), s.Leave()) if ends_inside else (body, s.Leave("done"))
        for one in edge.exits:
            caught = (*s.substitute_in(one.emits, reads), *self._to(one.point, point))
            body, leave = (s.Scoped(one.scope, (*body, leave)), *caught), s.Leave()
        return body if ends_inside else (s.Scoped("done", (*body, leave)), *ending)

    def _set_local(self, statement: s.SetLocal) -> s.Block:
        """A local that is declared inside an `atomic` block is left to the `scratch` pass."""
        store = self._stores.get(statement.name)
        if store is None:
            return (statement,)
        shown = s.Mark("set", (store.value,), written(statement.name))
        stored = store.set(statement.value).at(statement.span)
        return (stored,) if was_own(statement.name) else (stored, shown)

    def _origin(self, point: Point, edge: Edge) -> Origin:
        kind = Kind.HANDLER if edge.receive else Kind.TIMEOUT if edge.timeout else Kind.STEP
        kind = Kind.FAULT if edge.fault else kind
        origin = Origin(
            kind,
            edge.title,
            SELF,
            self._role.name,
            edge.fault,
            edge.construct,
            edge.receives,
            edge.labels,
        )
        labels = tuple(dict.fromkeys((*point.labels, *edge.starts_at)))
        return replace(origin, starts_at=labels, is_false_edge=edge.is_false_edge).at(edge.span)

    def _params(self) -> tuple[Param, ...]:
        params: tuple[Param, ...] = (all_nodes(self._role),)
        if self._process.count > 1:
            params = (*params, Param(self._process.thread, self._threads, x.whole(self._threads)))
        return params


def _pace_start(program: Program, role: t.Role, pace: Pace) -> Program:
    """A thread that runs from the start runs after `on start`. If time waits for one, it waits for both."""
    steps = (
        replace(step, origin=replace(step.origin, pace=pace))
        if step.name == f"{role.name}.{ON_START}" and not step.origin.holds_time
        else step
        for step in program.steps
    )
    return replace(program, steps=tuple(steps))


def _start_action(step: Step, action: RoleAction) -> Step:
    """Give the first step of a thread the parameters of its action, and its declared fairness."""
    node, *thread = step.params
    origin = replace(step.origin, starts=action.name)
    step = replace(step, params=(node, *action.params, *thread), origin=origin, doc=action.doc)
    if action.timeout:
        return step
    if action.fairness is Fairness.NONE:
        return replace(step, fairness=Fairness.NONE, origin=replace(origin, kind=Kind.REQUEST))
    key = tuple(param.name for param in (node, *action.params))
    return replace(step, fairness=action.fairness, key=key, owed=f"{origin.role}.{action.name}")


def _only_tells(body: s.Block) -> bool:
    rest = [statement for statement in body if not s.is_emit(statement)]
    return bool(rest) and all(isinstance(statement, s.Event) for statement in rest)


def _records(body: s.Block) -> bool:
    """May some code record a history event?"""
    return any(isinstance(statement, s.Event) for statement in s.walk(body))


def _threads(program: Program) -> int:
    """The most threads that a node has."""
    return max((sum(p.count for p in code.processes) for code in program.codes), default=1) or 1


def _reading(pattern: s.Pattern, reads: dict[str, x.Expr]) -> s.Pattern:
    equal = tuple(e and x.substitute(e, reads) for e in pattern.equal)
    tests = tuple(x.substitute(e, reads) for e in pattern.tests)
    return replace(pattern, equal=equal, senders=x.substitute(pattern.senders, reads), tests=tests)
