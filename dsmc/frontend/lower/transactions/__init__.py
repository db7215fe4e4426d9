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

from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.lower.build import names_of, unique
from dsmc.frontend.lower.flow.titles import title
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.lower.transactions.analysis import (
    Effect,
    Transactions,
    analyse,
    has_delivery,
    list_marks,
)
from dsmc.frontend.lower.transactions.entries import Entry, Splitter, list_statements
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, conj, default, disj, internal, me, of_role, read
from dsmc.ir.descriptions import Description, Sense
from dsmc.ir.fresh import Fresh, code_of
from dsmc.ir.history import HANDLE
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Hook, Process, Program
from dsmc.ir.stmt import Transact
from dsmc.ir.system import Purpose, Storage, Variable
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
