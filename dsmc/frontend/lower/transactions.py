"""Gives the `transaction` statements of components their effect on the code of their callers.

Example: in `db.begin(); on commit { paid += n }; db.commit()`, the block only stores the value of `n`.
The commit adds it to `paid`, and a rollback discards it. The analysis finds where a transaction *may* be
open, and the generated code tests whether one is, so an effect outside a transaction still runs at once.

Needs: no procedures, faults of statements as choices. Leaves: no marks of transactions. An exception that
aborts a transaction first runs its `undo`. An `on commit` block, an event or an unmarked ghost update inside
one is appended to a log, with the values that it reads, and the commit replays the log. Code without such
effects gets no variable.

A `b.send` never overtakes a waiting `b.deliver`, which is its cause. It joins the log too, unless others can
notice the transaction before its commit. Any code of the node may then answer the delivery, so each `b.send`
of the node is preceded by an event `HANDLE` for it. A mark `NOTICE` has that effect at its own place.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from typing import NamedTuple

from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.lower.build import names_of, unique
from dsmc.frontend.lower.flow.titles import title
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.prelude.components import DATABASE
from dsmc.frontend.prelude.library import is_written_by_user
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at, reads_state
from dsmc.ir.build import apply, assign, conj, default, disj, internal, me, of_role, read
from dsmc.ir.descriptions import Description, Sense
from dsmc.ir.faults import THROWING
from dsmc.ir.flow import Flow
from dsmc.ir.fresh import Fresh, code_of
from dsmc.ir.history import HANDLE
from dsmc.ir.names import numbered, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Hook, Process, Program
from dsmc.ir.simplify import simplify
from dsmc.ir.stmt import Transact
from dsmc.ir.system import SAVED, Purpose, Storage, Variable
from dsmc.ir.total import total
from dsmc.ir.traversal import map_blocks, rewrite_block


def transactions(program: Program) -> Program:
    """Roll back at exceptions, and defer effects until the commit."""
    if not program.instances or not any(any(list_marks(block)) for block in code_of(program)):
        return program
    return _Lowering(program).lower()


class _Log:
    """The deferred effects of each transaction of an instance. Each effect is a case of one variant."""

    def __init__(
        self, name: str, key: t.Type, entries: dict[int, Entry], bound: int | None
    ) -> None:
        self._entries = entries
        kinds = []
        for case, entry in enumerate(entries.values()):
            types = (value.type for value in entry.values)
            kinds.append(
                t.MessageKind(f"effect{case}", tuple(zip(entry.names, types, strict=True)))
            )
        self._type = t.Seq(t.Message(tuple(kinds), "effect"), bound)
        self.key = key
        self.variable = replace(internal(name, t.Map(key, self._type)), is_hidden=True)

    def append(self, key: x.Expr, effect: int) -> s.Statement:
        """Return code that logs an effect, given by its `id`, for the transaction with this key."""
        case = list(self._entries).index(effect)
        entry = x.Make(self._type.of, self._entries[effect].values, case)
        suffix = x.Make(t.Seq(entry.type, 1), (entry,))
        bound = self._type.bound
        longer_type = t.Seq(entry.type, None if bound is None else bound + 1)
        longer = apply(Op.CONCAT, read(self.variable, key), suffix, type=longer_type)
        return assign(self.variable, x.Convert(longer, self._type) if bound else longer, key)

    def replay(self, key: x.Expr, name: str, effects: list[int]) -> s.Statement:
        """Return a loop that runs a transaction's log. `effects` lists what it may contain, if known."""
        codes = {
            case: entry.code
            for case, (effect, entry) in enumerate(self._entries.items())
            if effect in effects or not effects
        }
        return self._run_entries(key, name, codes)

    def handle_deliveries(self, send: s.Event, effects: Collection[int], fresh: Fresh) -> s.Block:
        """Return code that makes a node's waiting deliveries, among some effects, causes of its `send`."""

        def handle(event: s.Event) -> s.Block:
            if not _may_cause(event, send):
                return ()
            is_own = x.equal(_get_node(event), _get_node(send))
            return (s.If(is_own, (replace(event, method=HANDLE),)),)

        return self._preview(x.whole(self.key), effects, handle, fresh)

    def notice_deliveries(self, notice: s.Mark, fresh: Fresh) -> s.Block:
        """Return code that makes the waiting deliveries of some transactions causes at their nodes."""

        def handle(event: s.Event) -> s.Block:
            return (replace(event, method=HANDLE),) if event.does("deliver") else ()

        keys = notice.args[0] if notice.args else x.whole(self.key)
        return self._preview(keys, self._entries, handle, fresh)

    def _preview(
        self,
        keys: x.Expr,
        effects: Collection[int],
        handle: Callable[[s.Event], s.Block],
        fresh: Fresh,
    ) -> s.Block:
        """Return code that runs `handle` for each event that waits, and leaves the logs as they are."""

        def preview(statement: s.Statement) -> s.Block:
            if isinstance(statement, s.Event):
                return handle(statement)
            return () if isinstance(statement, s.Assign | s.Assert) else (statement,)

        codes = {}
        for case, (effect, entry) in enumerate(self._entries.items()):
            code = rewrite_block(entry.code, preview)
            if effect in effects and any(isinstance(st, s.Event) for st in s.walk(code)):
                codes[case] = code
        if not codes:
            return ()
        key = x.Local(own("transaction") + fresh.suffix(), self.key)
        loop = self._run_entries(key, own("effect") + fresh.suffix(), codes)
        return (s.For(key.name, self.key, keys, (loop,)),)

    def has_waiting_delivery(self, key: x.Expr, name: str, history: str) -> x.Expr:
        """Return the condition that a transaction's log has a delivery of a history."""
        stored = x.Local(name, self._type.of)
        binder = x.Binder(name, stored.type, read(self.variable, key), x.TRUE)
        codes = enumerate(entry.code for entry in self._entries.values())
        cases = (x.IsCase(stored, case) for case, code in codes if has_delivery(code, history))
        return x.Fold(x.Quantifier.EXISTS, (binder,), disj(*cases), t.BOOL)

    def _run_entries(self, key: x.Expr, name: str, codes: dict[int, s.Block]) -> s.Statement:
        """Return a loop over a transaction's log, which runs the code for each case on its stored values."""
        stored = x.Local(name, self._type.of)
        body = []
        for case, entry in enumerate(self._entries.values()):
            if case in codes:
                fields = (x.Field(stored, case, i, v.type) for i, v in enumerate(entry.values))
                code = s.substitute_in(codes[case], dict(zip(entry.names, fields, strict=True)))
                body.append(s.If(x.IsCase(stored, case), code))
        return s.For(name, stored.type, read(self.variable, key), tuple(body))

    def clear(self, key: x.Expr) -> s.Statement:
        return assign(self.variable, default(self._type), key)


class _Thread(Frozen):
    """What a process has for one instance. `current` holds the key of the open transaction."""

    analysis: Transactions
    #: The `id` of each statement that waits for the commit.
    effects: list[int]
    current: s.Place


class _Lowering:
    """Rewrites one program, and collects the variables that it needs."""

    def __init__(self, program: Program) -> None:
        self._program = program
        self._fresh = Fresh(code_of(program))
        self._taken = names_of(program.variables)
        self._splitter = Splitter(program, self._fresh)
        self._analysed = {id(p): analyse(program, p) for c in program.codes for p in c.processes}
        self._logs = dict(self._make_logs())
        self._variables: list[Variable] = [log.variable for log in self._logs.values()]

    def lower(self) -> Program:
        """Rewrite the processes, and then the marks in other code, such as an abort at a crash."""
        codes = []
        for code in self._program.codes:
            processes = tuple(self._lower_process(code.role, process) for process in code.processes)
            codes.append(replace(code, processes=processes))
        program = replace(self._program, codes=tuple(codes))
        program = map_all(program, lambda block: self._rewrite(block, threads={}))
        program = map_all(program, lambda block: rewrite_block(block, self._add_causes))
        return replace(
            program,
            variables=(*program.variables, *self._variables),
            functions=(*program.functions, *self._splitter.list_copies()),
        )

    def _add_causes(self, statement: s.Statement) -> s.Block:
        """Let a `send` depend on the waiting deliveries of its node that other code may have noticed."""
        if not (isinstance(statement, s.Event) and statement.does("send")):
            return (statement,)
        analyses = (one for _, of_process in self._analysed.values() for one in of_process)
        noticed = {id(e) for one in analyses if not one.answers_wait for e in one.list_effects()}
        causes: s.Block = ()
        for log in self._logs.values():
            causes += log.handle_deliveries(statement, noticed, self._fresh)
        return (s.Atomic((*causes, statement)).at(statement.span) if causes else statement,)

    def _make_logs(self) -> Iterator[tuple[str, _Log]]:
        """Yield each instance that has deferred effects, with its log."""
        analyses = [
            analysis for _, of_process in self._analysed.values() for analysis in of_process
        ]
        deferring = (analysis.instance for analysis in analyses if analysis.list_effects())
        for instance in dict.fromkeys(deferring):
            users = [analysis for analysis in analyses if analysis.instance == instance]
            effects = (effect for user in users for effect in user.list_effects())
            entries = {id(effect): self._splitter.split(effect) for effect in effects}

            repeats = any(user.repeats for user in users) or self._survives_restart(instance)
            bound = None if repeats else max(len(user.list_effects()) for user in users)
            name = unique(f"{instance}.{own('deferred')}", self._taken)
            yield instance, _Log(name, self._find_key_type(instance), entries, bound)

    def _find_key_type(self, instance: str) -> t.Type:
        """Return the type of the values by which an instance identifies its transactions."""
        bodies = (body for body, _ in self._analysed.values())
        begins = (mark for body in bodies for mark in list_marks(body, Transact.BEGIN))
        return next(mark.args[0].type for mark in begins if mark.text == instance)

    def _survives_restart(self, instance: str) -> bool:
        """May a restarted thread add to its old log, because the component does not abort at a crash?"""

        def mentions(parts: Iterable[Process | Hook], kind: Transact) -> bool:
            return any(m.text == instance for part in parts for m in list_marks(part.body, kind))

        if not any(fault.name in ("restart", "outage") for fault in self._program.faults):
            return False
        return any(
            mentions(code.processes, Transact.BEGIN) and not mentions(code.on_crash, Transact.ABORT)
            for code in self._program.codes
        )

    def _lower_process(self, role: t.Role, process: Process) -> Process:
        """Rewrite a process. Each of its threads remembers its open transaction, if it defers effects."""
        body, analyses = self._analysed[id(process)]
        number = x.Local(process.thread, t.Int(0, process.count - 1))
        threads = {}
        for analysis in analyses:
            log = self._logs.get(analysis.instance)
            key_by_thread = t.Map(number.type, t.Option(log.key if log else t.BOOL))
            name = unique(f"{role.name}.{analysis.instance}.{own('current')}", self._taken)
            variable = of_role(name, role, key_by_thread, Storage.CONTROL, default(key_by_thread))
            effects = [id(effect) for effect in analysis.list_effects()]
            if effects:
                self._variables.append(replace(variable, purpose=Purpose.AUXILIARY))
            place = s.Place(x.Global(name, variable.type), (s.Key(me(role)), s.Key(number)))
            threads[analysis.instance] = _Thread(analysis, effects, place)
        return replace(process, body=self._rewrite(body, threads)) if threads else process

    def _rewrite(self, block: s.Block, threads: dict[str, _Thread]) -> s.Block:
        return tuple(new for st in block for new in self._rewrite_statement(st, threads))

    def _rewrite_statement(self, st: s.Statement, threads: dict[str, _Thread]) -> s.Block:
        match st:
            case s.Mark() if st.kind in tuple(Transact):
                return tuple(self._lower_mark(st, threads.get(st.text)))
            case s.Try((s.Mark(Transact.BEGIN) as mark,)):  # its handler only carries the `undo`
                return tuple(self._lower_mark(mark, threads.get(mark.text)))
            case s.Throw():
                undo: s.Block = ()
                for thread in threads.values():
                    if id(st) in thread.analysis.aborting:
                        undo += self._fresh.apart(thread.analysis.undo)
                return (replace(st, undo=self._rewrite(undo, threads)) if undo else st,)
            case s.Mark(s.ON_COMMIT):
                return ()
            case s.Mark(s.NOTICE):
                log = self._logs.get(st.text)
                return log.notice_deliveries(st, self._fresh) if log else ()
            case s.Assign() | s.Event() | s.Atomic():
                if involved := [thread for thread in threads.values() if id(st) in thread.effects]:
                    return (self._defer(st, involved),)
        return (map_blocks(st, lambda inner: self._rewrite(inner, threads)),)

    def _lower_mark(self, mark: s.Mark, thread: _Thread | None) -> Iterator[s.Statement]:
        """Yield the code that begins or ends a transaction. The mark's argument is its key."""
        log = self._logs.get(mark.text)
        if log is None or mark.kind == Transact.EXPECT or (thread and not thread.effects):
            return
        if mark.kind == Transact.COMMIT:
            name = own("effect") + self._fresh.suffix()
            yield log.replay(mark.args[0], name, thread.effects if thread else [])
        if mark.kind in (Transact.COMMIT, Transact.ABORT):
            yield log.clear(mark.args[0])
        if thread:
            option = thread.current.type
            if mark.kind == Transact.BEGIN:
                yield s.Assign(thread.current, x.Make(option, mark.args, case=1))
            else:
                yield s.Assign(thread.current, default(option))

    def _defer(self, effect: Effect, threads: list[_Thread]) -> s.Statement:
        """Append the effect to the log of the first transaction that is open, or else run it."""
        code = list_statements(effect)
        text = f"defer {_describe(code)} until the commit".replace("{", "{{").replace("}", "}}")
        for thread in reversed(threads):
            instance = thread.analysis.instance
            log = self._logs[instance]
            speaker = x.Lit(0, t.Enum(instance, (instance,)))
            description = s.Mark(s.DESCRIBE, (speaker,), text, Description(sense=Sense.DEFERRAL))
            is_open = x.IsCase(thread.current.value, 1)
            key = x.Field(thread.current.value, case=1, index=0, type=log.key)
            waits: x.Expr = is_open
            if isinstance(effect, s.Event) and id(effect) in thread.analysis.answers:
                name = own("effect") + self._fresh.suffix()
                waits = conj(is_open, log.has_waiting_delivery(key, name, effect.history))
            code = (s.If(waits, (log.append(key, id(effect)), description), code),)
        return s.Atomic(code).at(effect.span)


def _get_node(event: s.Event) -> x.Expr:
    assert isinstance(event.client, x.Make)
    return event.client.args[0]


def _may_cause(event: s.Event, send: s.Event) -> bool:
    """Return whether an event is a delivery in the history of a `send`, and by the same role."""
    is_same_role = _get_node(event).type == _get_node(send).type
    return is_same_role and has_delivery((event,), send.history)


def _describe(code: s.Block) -> str:
    """Quote simple statements. A trace shows the changes of other code at the commit."""
    written = [st for st in code if not isinstance(st, s.Mark)]
    if written and all(isinstance(st, s.Assign | s.Event) for st in written):
        return "; ".join(map(title, written))
    return "the block"


# ---------------------------------------------------------------- entries
# Splits a deferred effect into the values that its statement reads and the code that the commit runs.
#
# Example: `on commit { paid += price }` stores `price` when the thread passes it, and reads `paid` at the
# commit. So a later change of `price` has no effect, and two transactions do not lose each other's update.
# An expression that can fail is evaluated at the commit, from stored operands, because a condition may
# protect it.


class Entry(Frozen):
    """An effect whose `values` are stored in the log, and replaced in its `code` by the locals `names`."""

    code: s.Block
    names: tuple[str, ...]
    values: tuple[x.Expr, ...]


def list_statements(effect: Effect) -> s.Block:
    """Return the code of an effect, without the mark of an `on commit` block."""
    mark = s.find_commit_mark(effect)
    body = effect.body if isinstance(effect, s.Atomic) else (effect,)
    return tuple(st for st in body if st is not mark)


class Splitter:
    """Builds the entries of logs. A variable is *late* if the commit reads it, and otherwise *early*.

    In an `on commit` block all ghosts are late. In an unmarked update, only its own ghost is.
    """

    def __init__(self, program: Program, fresh: Fresh) -> None:
        self._fresh = fresh
        self._functions = {function.name: function for function in program.functions}
        self._types = {variable.name: variable.type for variable in program.variables}
        self._ghosts = {v.name for v in program.variables if v.storage is Storage.GHOST}
        #: The name of each copy of a function, by the original and its early variables.
        self._names: dict[tuple[str, tuple[str, ...]], str] = {}

    def split(self, effect: Effect) -> Entry:
        """Return the entry of an effect in the log."""
        code = list_statements(effect)
        late = s.assigned(code)
        if isinstance(effect, s.Atomic):
            code = self._fresh.apart(code)
            late |= self._ghosts
        bound = {name for e in s.all_exprs(code) for name in x.bound_in(e)}
        bound.update(name for statement in s.walk(code) for name in s.binds(statement))
        stored: dict[x.Expr, str] = {}

        def store(e: x.Expr) -> x.Expr:
            """Replace the largest parts that can be evaluated early by stored values."""
            waits = x.free_names(e) & bound or late.intersection(looked_at((e,), self._functions))
            if waits or isinstance(e, x.Lit | x.Make) or not total(e, self._functions):
                return x.map_children(store, self._pass_variables(e, late))
            name = stored.setdefault(e, own(f"stored{len(stored)}"))
            return x.Local(name, e.type)

        code = s.map_exprs(code, store)
        return Entry(code, names=tuple(stored.values()), values=tuple(stored))

    def list_copies(self) -> list[x.Function]:
        """Return the functions that the entries call and the program lacks."""
        return [self._functions[name] for name in self._names.values()]

    def _pass_variables(self, e: x.Expr, late: frozenset[str]) -> x.Expr:
        """Turn a call into that of a copy which takes the variables that are not `late` as arguments."""
        if not isinstance(e, x.Call):
            return e
        function = self._functions[e.function]
        early = tuple(sorted(set(looked_at((function.body,), self._functions)) - late))
        if not early:
            return e
        key = (function.name, early)
        if key not in self._names:
            name = numbered(function.name, f"deferred{len(self._names)}")
            self._names[key] = name
            self._functions[name] = self._copy(function, name, early, late)
        values = (x.Global(variable, self._types[variable]) for variable in early)
        return replace(e, function=self._names[key], args=(*e.args, *values))

    def _copy(
        self, function: x.Function, name: str, early: tuple[str, ...], late: frozenset[str]
    ) -> x.Function:
        """Return a copy of a function with a further parameter for each early variable."""
        added = {v: x.Local(own(f"passed{n}"), self._types[v]) for n, v in enumerate(early)}

        def rewrite(e: x.Expr) -> x.Expr:
            if isinstance(e, x.Global):
                return added.get(e.name, e)
            return x.map_children(rewrite, self._pass_variables(e, late))

        parameters = (*function.parameters, *((local.name, local.type) for local in added.values()))
        return replace(function, name=name, parameters=parameters, body=rewrite(function.body))


# ---------------------------------------------------------------- analysis
# Finds where in a process a transaction of a component may be open, and what follows from that.
#
# Example: in `if c { db.begin() }; on commit { paid += 1 }`, a transaction may be open at the block, so the
# block may have to wait. If a loop can reach it twice in one transaction, the log of effects has no bound.
#
# The analysis follows every path that constants do not rule out, so it finds each statement that some run
# executes inside a transaction.
#
# An *answer* is a `b.send` that may follow a waiting `b.deliver` of its transaction. It must not overtake
# that delivery, which is its cause. So it waits too, unless something else can leave the transaction
# before the commit, or follow its rollback. Its message might then be delivered although the history
# lacks its `send`.


class _Fact(NamedTuple):
    """Something that is true on some path to a statement. Code that cannot be reached has no facts."""

    is_open: bool
    #: The `id` of an effect since the last `begin`. Each path also has a fact without one.
    effect: int | None = None
    #: Whether the thread has left a transaction without committing its answer, and has not answered again.
    has_lost_answer: bool = False


_Facts = set[_Fact]
_OPEN = _Fact(is_open=True)
_CLOSED = _Fact(is_open=False)
_LOST_ANSWER = _Fact(is_open=False, has_lost_answer=True)
_VISIBLE = (*SAVED, Storage.VOLATILE)
#: An unmarked ghost update or event, or an `on commit` block.
Effect = s.Assign | s.Event | s.Atomic


def list_marks(block: s.Block, *kinds: Transact) -> Iterator[s.Mark]:
    """Yield the marks of the `transaction` statements of some kinds, or of all."""
    wanted = kinds or tuple(Transact)
    return (st for st in s.find_all(block, s.Mark) if st.kind in wanted)


def has_delivery(code: s.Block, history: str) -> bool:
    """Return whether some code records a delivery in a history."""
    events = s.find_all(code, s.Event)
    return any(event.history == history and event.does("deliver") for event in events)


def list_outside_variables(
    program: Program, instances: Collection[str], storages: Collection[Storage]
) -> set[str]:
    """Return the variables of some storage classes whose changes no rollback of the instances undoes.

    A component with transactions undoes its own. Tables that share a database have other names than its
    instance, so their variables are recognised by their declarations.
    """
    prefixes = tuple(f"{instance}." for instance in instances)
    undone = {variable.span for variable in program.variables if variable.name.startswith(prefixes)}
    stored = (variable for variable in program.variables if variable.storage in storages)
    return {variable.name for variable in stored if variable.span not in undone}


def list_database_variables(program: Program) -> list[Variable]:
    """Return the variables of all instances of the standard `Database`."""
    return [v for v in program.variables if v.span.source.name == DATABASE.source_name]


def analyse(program: Program, process: Process) -> tuple[s.Block, list[Transactions]]:
    """Return a copy of the body, and its analysis for each instance that it uses. Needs: no procedures."""
    instances = dict.fromkeys(mark.text for mark in list_marks(process.body))
    body = _copy(process.body) if instances else process.body
    return body, [Transactions(program, replace(process, body=body), name) for name in instances]


def _copy(block: s.Block) -> s.Block:
    """Inlining shares statements, but the results refer to them by identity."""
    return rewrite_block(block, lambda statement: (replace(statement),))


class Transactions(Flow[_Fact]):
    """The transactions of one instance in one process: a forward data-flow analysis."""

    def __init__(self, program: Program, process: Process, instance: str) -> None:
        super().__init__()
        self.instance = instance
        #: The `id` of each throw that rolls back, and the code that does it.
        self.aborting: set[int] = set()
        self.undo: s.Block = ()
        #: Whether one transaction may have the same effect twice.
        self.repeats = False
        #: The ghosts whose updates cannot wait, each with a statement that reads or undoes one.
        self._immediate: dict[str, s.Statement] = {}
        self._blocks: dict[int, s.Atomic] = {}
        self._effects: dict[int, Effect] = {}
        #: The `id` of each answer.
        self.answers: set[int] = set()
        #: Whether answers wait for the commit. They do if nobody can notice the transactions before that.
        self.answers_wait = _hides_writes(program, instance) and _works_alone(
            process.body, instance
        )
        #: Whether the code may start in a transaction of an earlier run, whose effects are unknown.
        self.inherits = False
        #: Each `transaction.expect()`, and whether a transaction may be open there.
        self._expecting: dict[int, tuple[s.Mark, bool]] = {}
        self._facts_before: dict[int, _Facts] = {}
        self._constants: dict[str, x.Expr] = {}
        self._functions = program.functions_by_name
        self._ghosts = {v.name for v in program.variables if v.storage is Storage.GHOST}
        self._sagas = {history.name for history in program.histories if history.object == "saga"}
        self._outside = list_outside_variables(program, {instance}, _VISIBLE)
        self._of_databases = {variable.name for variable in list_database_variables(program)}
        if process.is_task:
            self._follow_task(process.body)
        else:
            self.run(process.body, {_CLOSED})

    def _follow_task(self, body: s.Block) -> None:
        """Follow a handler or action, whose next run inherits a transaction that it leaves open."""
        at_end = self.run(body, {_CLOSED})
        if any(fact.is_open for fact in at_end):
            self.inherits = True
            at_end = self.run(body, {_CLOSED, _OPEN})
        self.repeats |= _has_waiting(at_end)

    def list_effects(self) -> list[Effect]:
        """Return the effects that wait for the commit."""
        return list(filter(self._waits, self._effects.values()))

    def _waits(self, effect: Effect) -> bool:
        if id(effect) in self.answers:
            return self.answers_wait
        return _get_target(effect) not in self._immediate

    def list_unmarked(self) -> list[tuple[s.Assign, s.Statement | None]]:
        """Return each unmarked ghost update, and the statement for which it does not wait, if any."""
        updates = (effect for effect in self._effects.values() if isinstance(effect, s.Assign))
        return [(update, self._immediate.get(_get_target(update))) for update in updates]

    def list_blocks(self) -> list[tuple[s.Atomic, bool]]:
        """Return each `on commit` block that can run, and whether a transaction may be open there."""
        return [(block, number in self._effects) for number, block in self._blocks.items()]

    def list_unprotected(self) -> list[s.Mark]:
        """Return each `transaction.expect()` that can run only outside a transaction."""
        return [mark for mark, may_be_open in self._expecting.values() if not may_be_open]

    def is_reached(self, statement: s.Statement) -> bool:
        """Return whether a statement of the analysed body can run."""
        return id(statement) in self._facts_before

    def may_be_open_at(self, statement: s.Statement) -> bool:
        """Return whether a statement of the analysed body can run inside a transaction."""
        return _may_be_open(self._facts_before.get(id(statement), set()))

    def is_direct_write(self, assignment: s.Assign) -> bool:
        """Return whether the spec itself assigns a variable of a `Database`, which no rollback undoes."""
        # An inlined statement has the place of its call, but its target keeps its own.
        is_in_spec = is_written_by_user(assignment.place.span.source)
        return is_in_spec and _get_target(assignment) in self._of_databases

    def visit(self, statement: s.Statement, facts: _Facts) -> _Facts:
        """Return the facts after a statement."""
        self._facts_before[id(statement)] = facts
        if s.find_commit_mark(statement):
            return self._note_block(statement, facts)
        facts = self._note_effects(statement, facts)
        for name in s.binds(statement):
            self._constants.pop(name, None)

        match statement:
            case s.Let(name, value):
                value = simplify(x.substitute(value, self._constants))
                if not x.find_usage(value).free and not reads_state(value):
                    self._constants[name] = value
            case s.Mark(kind, _, self.instance) if kind in tuple(Transact):
                return self._visit_mark(statement, facts)
            case s.Try((s.Mark(Transact.BEGIN, _, instance),), undo):
                if instance != self.instance:
                    return facts
                self.undo = undo
                self.repeats |= _has_waiting(facts)
                return {_OPEN} | (facts & {_LOST_ANSWER})
            case s.Throw() if _may_be_open(facts) and self._aborts(statement):
                self.aborting.add(id(statement))
                facts = self._abandon(facts)
        return super().visit(statement, facts)

    def assume(self, condition: x.Expr, facts: _Facts, *, holds: bool) -> _Facts:
        """Return no facts if the constants give the condition the other value."""
        folded = simplify(x.substitute(condition, self._constants))
        return set() if isinstance(folded, x.Lit) and bool(folded.value) != holds else facts

    def _is_atomic(self) -> bool:
        return any(isinstance(outer, s.Atomic) and not _is_strike(outer) for outer in self.around)

    def _visit_mark(self, mark: s.Mark, facts: _Facts) -> _Facts:
        if mark.kind == Transact.COMMIT:
            return _close(facts)
        if mark.kind != Transact.EXPECT:
            return self._abandon(facts)
        self._expecting[id(mark)] = mark, _may_be_open(facts)
        return facts

    def _abandon(self, facts: _Facts) -> _Facts:
        """Return the facts after the thread has left its transaction without a commit."""
        return _close(facts) | {_LOST_ANSWER} if self._has_answer(facts) else _close(facts)

    def _has_answer(self, facts: _Facts) -> bool:
        return any(fact.is_open and fact.effect in self.answers for fact in facts)

    def _saves_without_answer(self, statement: s.Statement, facts: _Facts) -> bool:
        """Return whether a statement changes the committed rows, other than by retrying an answer."""
        if isinstance(statement, s.Mark) and statement.kind == Transact.COMMIT:
            return not self._has_answer(facts)
        return _CLOSED in facts and _get_target(statement).endswith(f".{DATABASE.table}")

    def _aborts(self, jump: s.Throw) -> bool:
        """Is it an exception that leaves the code with the `begin`, or that a statement's fault throws?"""
        target = self.find_target(jump)
        if not isinstance(target, s.Try):
            return True
        marks = list(list_marks(target.body, Transact.BEGIN))
        if self.instance in jump.instances:
            for outer in self.around:
                if isinstance(outer, s.Labelled) and outer.label == jump.label:
                    marks += list_marks(outer.body)
        return any(mark.text == self.instance for mark in marks)

    def _note_block(self, block: s.Statement, facts: _Facts) -> _Facts:
        """Record an `on commit` block. It always waits, and has no influence on the unmarked updates."""
        mark = s.find_commit_mark(block)
        assert isinstance(block, s.Atomic)
        if mark and mark.text in ("", self.instance):
            self._blocks[id(block)] = block
            if _may_be_open(facts):
                return self._add_effect(block, facts)
        return facts

    def _add_effect(self, effect: Effect, facts: _Facts) -> _Facts:
        self._effects[id(effect)] = effect
        is_waiting = _Fact(is_open=True, effect=id(effect))
        self.repeats |= is_waiting in facts
        return facts | {is_waiting}

    def _note_effects(self, st: s.Statement, facts: _Facts) -> _Facts:
        """Record how a statement uses ghosts and histories, and return the facts with its effect."""
        target = _get_target(st)
        is_effect = False
        if isinstance(st, s.Assign) and target in self._ghosts:
            is_effect = True
            self._note_undoing(st, facts)
        elif isinstance(st, s.Event):
            is_saga = st.history in self._sagas
            if self._is_answer(st, facts):
                self.answers.add(id(st))
                facts = facts - {_LOST_ANSWER}
            is_effect = is_saga or st.does("deliver") or id(st) in self.answers
        if (_may_be_open(facts) or _LOST_ANSWER in facts) and self._is_visible_at_once(st):
            self.answers_wait = False
        if _LOST_ANSWER in facts and self._saves_without_answer(st, facts):
            self.answers_wait = False
        if not _may_be_open(facts):
            return facts

        # A ghost that a transaction uses at once must be up to date, so none of its updates can wait.
        used_at_once = self._ghosts & {target, *looked_at(s.exprs_of(st), self._functions)}
        if isinstance(st, Effect) and is_effect and not self._is_atomic():
            used_at_once.discard(target)
            facts = self._add_effect(st, facts)
        for ghost in used_at_once:
            self._immediate.setdefault(ghost, st)
        return facts

    def _is_answer(self, event: s.Event, facts: _Facts) -> bool:
        """Return whether an event is a `send` that may follow a waiting delivery of its history."""
        if not event.does("send") or not _may_be_open(facts):
            return False
        waiting = [fact.effect for fact in facts if fact.is_open and fact.effect is not None]
        if self.inherits:
            waiting = list(self._effects)
        return any(has_delivery((self._effects[effect],), event.history) for effect in waiting)

    def _is_visible_at_once(self, statement: s.Statement) -> bool:
        """Return whether other code or an observer can notice a statement before the commit."""
        if isinstance(statement, s.Assign):
            return _get_target(statement) in self._outside or self.is_direct_write(statement)
        if isinstance(statement, s.Event):
            return statement.does("send", "deliver") and self._is_atomic()
        return isinstance(statement, s.Send | s.Broadcast)

    def _note_undoing(self, update: s.Assign, facts: _Facts) -> None:
        """Make a ghost change at once if this update may take back an earlier one."""
        for fact in facts:
            if fact.effect is None or fact.effect == id(update):
                continue
            if _undoes(update, self._effects[fact.effect]):
                self._immediate.setdefault(_get_target(update), update)


def _hides_writes(program: Program, instance: str) -> bool:
    """Return whether an instance is the standard `Database`. Other components may show uncommitted writes."""
    return any(one.name == instance and one.is_standard for one in program.instances)


def _works_alone(body: s.Block, instance: str) -> bool:
    """Return whether code has no lock and no other database, through which it could signal to others."""
    has_lock = any(isinstance(statement, s.Lock) for statement in s.walk(body))
    return not has_lock and all(mark.text == instance for mark in list_marks(body))


def _undoes(later: s.Assign, earlier: Effect) -> bool:
    """May an update take back another, so that the other would never be seen?"""
    if not isinstance(earlier, s.Assign) or later.place != earlier.place:
        return False
    operator = _find_operator(later)
    return not operator or operator != _find_operator(earlier)


def _find_operator(update: s.Assign) -> str:
    """Return the operator that an update such as `+=` applies to the old value; nothing for `:=`."""
    parts = x.find_all(update.value, x.Apply)
    return next((e.op.name for e in parts if update.place.value in e.args), "")


def _get_target(statement: s.Statement) -> str:
    return statement.place.base.name if isinstance(statement, s.Assign) else ""


def _may_be_open(facts: _Facts) -> bool:
    return _OPEN in facts


def _has_waiting(facts: _Facts) -> bool:
    """May a transaction be open after one of its effects?"""
    return any(fact.is_open and fact.effect is not None for fact in facts)


def _is_strike(block: s.Atomic) -> bool:
    """Is it the step of `fail` or `lose reply of`, and so no `atomic` of the spec?"""
    return any(isinstance(st, s.Mark) and st.kind in THROWING for st in block.body)


def _close(facts: _Facts) -> _Facts:
    return {fact._replace(is_open=False) for fact in facts}
