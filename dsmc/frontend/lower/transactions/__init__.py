"""Gives the `transaction` statements of components their effect on the code of their callers.

Needs: no procedures, faults of statements as choices. Leaves: no marks of transactions. An exception that
aborts a transaction first runs its `undo`. An `on commit` block, an event or an unmarked ghost update inside
one is appended to a log, with the values that it reads, and the commit replays the log. Code without such
effects gets no variable.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.lower.build import names_of, unique
from dsmc.frontend.lower.flow.titles import title
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.lower.transactions.analysis import Effect, Transactions, analyse, list_marks
from dsmc.frontend.lower.transactions.entries import Entry, Splitter, list_statements
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, default, internal, me, of_role, read
from dsmc.ir.descriptions import Description, Sense
from dsmc.ir.fresh import Fresh, code_of
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Hook, Process, Program
from dsmc.ir.stmt import Transact
from dsmc.ir.system import Purpose, Storage, Variable
from dsmc.ir.traversal import map_blocks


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
        fields = (zip(e.names, (v.type for v in e.values), strict=True) for e in entries.values())
        kinds = (t.MessageKind(f"effect{case}", tuple(of)) for case, of in enumerate(fields))
        self._type = t.Seq(t.Message(tuple(kinds), "effect"), bound)
        self.key = key
        self.variable = replace(internal(name, t.Map(key, self._type)), is_hidden=True)

    def append(self, key: x.Expr, effect: int) -> s.Statement:
        case, bound = list(self._entries).index(effect), self._type.bound
        last = x.Make(
            t.Seq(self._type.of, 1), (x.Make(self._type.of, self._entries[effect].values, case),)
        )
        longer = apply(
            Op.CONCAT,
            read(self.variable, key),
            last,
            type=t.Seq(self._type.of, bound and bound + 1),
        )
        return assign(self.variable, x.Convert(longer, self._type) if bound else longer, key)

    def replay(self, key: x.Expr, name: str, effects: list[int]) -> s.Statement:
        stored, body = x.Local(name, self._type.of), []
        for case, (effect, entry) in enumerate(self._entries.items()):
            if effect in effects or not effects:
                fields = (x.Field(stored, case, i, v.type) for i, v in enumerate(entry.values))
                code = s.substitute_in(entry.code, dict(zip(entry.names, fields, strict=True)))
                body.append(s.If(x.IsCase(stored, case), code))
        return s.For(name, stored.type, read(self.variable, key), tuple(body))

    def clear(self, key: x.Expr) -> s.Statement:
        return assign(self.variable, default(self._type), key)


class _Thread(Frozen):
    """What a process has for one instance. `current` holds the key of the open transaction."""

    found: Transactions
    effects: list[int]
    current: s.Place


class _Lowering:
    def __init__(self, program: Program) -> None:
        self._program, self._fresh = program, Fresh(code_of(program))
        self._taken = names_of(program.variables)
        self._splitter = Splitter(program, self._fresh)
        self._analysed = {id(p): analyse(program, p) for c in program.codes for p in c.processes}
        self._logs = dict(self._make_logs())
        self._variables: list[Variable] = [log.variable for log in self._logs.values()]

    def lower(self) -> Program:
        codes = tuple(
            replace(
                code, processes=tuple(self._lower_process(code.role, p) for p in code.processes)
            )
            for code in self._program.codes
        )
        program = map_all(replace(self._program, codes=codes), lambda b: self._rewrite(b, {}))
        return replace(
            program,
            variables=(*program.variables, *self._variables),
            functions=(*program.functions, *self._splitter.list_copies()),
        )

    def _make_logs(self) -> Iterator[tuple[str, _Log]]:
        every = [(body, one) for body, found in self._analysed.values() for one in found]
        for instance in dict.fromkeys(one.instance for _, one in every if one.list_effects()):
            users = [one for _, one in every if one.instance == instance]
            marks = (m for body, _ in every for m in list_marks(body, Transact.BEGIN))
            key = next(mark.args[0].type for mark in marks if mark.text == instance)
            entries = {id(e): self._splitter.split(e) for one in users for e in one.list_effects()}
            most = max(len(one.list_effects()) for one in users)
            repeats = any(one.repeats for one in users) or self._survives_restart(instance)
            bound = None if repeats else most
            name = unique(f"{instance}.{own('deferred')}", self._taken)
            yield instance, _Log(name, key, entries, bound)

    def _survives_restart(self, instance: str) -> bool:
        """May a restarted thread add to its old log, because the component does not abort at a crash?"""

        def mentions(parts: Iterable[Process | Hook], kind: Transact) -> bool:
            return any(m.text == instance for part in parts for m in list_marks(part.body, kind))

        return any(fault.name in ("restart", "outage") for fault in self._program.faults) and any(
            mentions(code.processes, Transact.BEGIN) and not mentions(code.on_crash, Transact.ABORT)
            for code in self._program.codes
        )

    def _lower_process(self, role: t.Role, process: Process) -> Process:
        body, analyses = self._analysed[id(process)]
        number = x.Local(process.thread, t.Int(0, process.count - 1))
        threads = {}
        for found in analyses:
            log = self._logs.get(found.instance)
            of = t.Map(number.type, t.Option(log.key if log else t.BOOL))
            name = unique(f"{role.name}.{found.instance}.{own('current')}", self._taken)
            variable = of_role(name, role, of, Storage.CONTROL, default(of))
            effects = [id(effect) for effect in found.list_effects()]
            self._variables += [replace(variable, purpose=Purpose.AUXILIARY)] * bool(effects)
            place = s.Place(x.Global(name, variable.type), (s.Key(me(role)), s.Key(number)))
            threads[found.instance] = _Thread(found, effects, place)
        return replace(process, body=self._rewrite(body, threads)) if threads else process

    def _rewrite(self, block: s.Block, threads: dict[str, _Thread]) -> s.Block:
        return tuple(made for one in block for made in self._rewrite_statement(one, threads))

    def _rewrite_statement(self, st: s.Statement, threads: dict[str, _Thread]) -> s.Block:
        match st:
            case s.Try((s.Mark(Transact.BEGIN) as mark,)) | (s.Mark() as mark) if (
                mark.kind in tuple(Transact)
            ):
                return tuple(self._lower_mark(mark, threads.get(mark.text)))
            case s.Throw():
                undos = (one.found.undo for one in threads.values() if id(st) in one.found.aborting)
                undo = tuple(made for code in undos for made in self._fresh.apart(code))
                return (replace(st, undo=self._rewrite(undo, threads)) if undo else st,)
            case s.Mark(s.ON_COMMIT):
                return ()
            case s.Assign() | s.Event() | s.Atomic():
                if deferring := [one for one in threads.values() if id(st) in one.effects]:
                    return (self._defer(st, deferring),)
        return (map_blocks(st, lambda inner: self._rewrite(inner, threads)),)

    def _lower_mark(self, mark: s.Mark, thread: _Thread | None) -> Iterator[s.Statement]:
        log = self._logs.get(mark.text)
        if log is None or mark.kind == Transact.EXPECT or (thread and not thread.effects):
            return
        if mark.kind == Transact.COMMIT:
            name = own("effect") + self._fresh.suffix()
            yield log.replay(mark.args[0], name, thread.effects if thread else [])
        if mark.kind in (Transact.COMMIT, Transact.ABORT):
            yield log.clear(mark.args[0])
        if thread:
            of, begins = thread.current.type, mark.kind == Transact.BEGIN
            yield s.Assign(thread.current, x.Make(of, mark.args, 1) if begins else default(of))

    def _defer(self, effect: Effect, threads: list[_Thread]) -> s.Statement:
        """Append the effect to the log of the first transaction that is open, or else run it."""
        made = list_statements(effect)
        text = f"defer {_describe(made)} until the commit".replace("{", "{{").replace("}", "}}")
        for one in reversed(threads):
            instance, current = one.found.instance, one.current.value
            log = self._logs[instance]
            named = x.Lit(0, t.Enum(instance, (instance,)))
            shown = s.Mark(s.DESCRIBE, (named,), text, Description(sense=Sense.DEFERRAL))
            appended = log.append(x.Field(current, 1, 0, log.key), id(effect))
            made = (s.If(x.IsCase(current, 1), (appended, shown), made),)
        return s.Atomic(made).at(effect.span)


def _describe(code: s.Block) -> str:
    """Quote simple statements. A trace shows the changes of other code at the commit."""
    written = [st for st in code if not isinstance(st, s.Mark)]
    if written and all(isinstance(st, s.Assign | s.Event) for st in written):
        return "; ".join(map(title, written))
    return "the block"
