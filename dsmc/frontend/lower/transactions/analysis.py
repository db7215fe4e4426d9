"""Finds where in a process a transaction of a component may be open, and what follows from that."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import looked_at, reads_state
from dsmc.ir.faults import THROWING
from dsmc.ir.protocol import Process, Program
from dsmc.ir.simplify import simplify
from dsmc.ir.stmt import Transact
from dsmc.ir.system import Storage

#: Each says that a transaction may be open or not, after an effect (by its `id`; 0 for none) since the
#: last `begin`. Code that cannot be reached has no facts.
_Facts = frozenset[tuple[bool, int]]
_OPEN, _CLOSED = frozenset({(True, 0)}), frozenset({(False, 0)})
#: The thread's last step that others can notice was a commit.
_COMMITTED = (False, -1)
_NOTICED = s.Atomic | s.Send | s.Broadcast | s.Receive | s.Await
#: An unmarked ghost update or event, or an `on commit` block.
Effect = s.Assign | s.Event | s.Atomic


class _Context(Frozen):
    """What surrounds a statement. The statements are listed from the innermost outwards."""

    around: tuple[s.Statement, ...] = ()
    is_atomic: bool = False
    #: The locals that are bound to constants.
    constants: tuple[tuple[str, x.Expr], ...] = ()

    def enter(self, statement: s.Statement) -> _Context:
        return replace(self, around=(statement, *self.around))

    def bind(self, let: s.Let) -> _Context:
        value = self.fold(let.value)
        if x.find_usage(value).free or reads_state(value):
            return self
        return replace(self, constants=(*self.constants, (let.name, value)))

    def fold(self, e: x.Expr) -> x.Expr:
        return simplify(x.substitute(e, dict(self.constants)))

    def allows(self, condition: x.Expr, value: bool = True) -> bool:
        """Do the constants let a condition have this value?"""
        folded = self.fold(condition)
        return not isinstance(folded, x.Lit) or bool(folded.value) == value


def list_marks(block: s.Block, *kinds: Transact) -> Iterator[s.Mark]:
    """Yield the marks of the `transaction` statements of some kinds, or of all."""
    wanted = kinds or tuple(Transact)
    return (st for st in s.walk(block) if isinstance(st, s.Mark) and st.kind in wanted)


def analyse(program: Program, process: Process) -> tuple[s.Block, list[Transactions]]:
    """Return a copy of the body, and its analysis for each instance that it uses. Needs: no procedures."""
    instances = dict.fromkeys(mark.text for mark in list_marks(process.body))
    body = _copy(process.body) if instances else process.body
    return body, [Transactions(program, replace(process, body=body), name) for name in instances]


def _copy(block: s.Block) -> s.Block:
    """Inlining shares statements, but the results refer to them by identity."""
    return tuple(replace(s.map_parts(st, lambda e: e, _copy)) for st in block)


class Transactions:
    """The transactions of one instance in one process: a forward data-flow analysis."""

    def __init__(self, program: Program, process: Process, instance: str) -> None:
        self.instance = instance
        #: The `id` of each throw that rolls back, and the code that does it.
        self.aborting: set[int] = set()
        self.undo: s.Block = ()
        #: Whether one transaction may have the same effect twice.
        self.repeats = False
        self._immediate: dict[str, s.Statement] = {}
        self._blocks: dict[int, s.Atomic] = {}
        #: The steps and compensations of sagas that directly follow a commit.
        self.late: dict[int, s.Event] = {}
        self._effects: dict[int, Effect] = {}
        self._expecting: dict[int, tuple[s.Mark, bool]] = {}
        self._facts_before: dict[int, _Facts] = {}
        self._jumps: dict[int, _Facts] = defaultdict(frozenset)
        self._functions = {function.name: function for function in program.functions}
        self._ghosts = {v.name for v in program.variables if v.storage is Storage.GHOST}
        self._sagas = {history.name for history in program.histories if history.object == "saga"}
        start, before = _CLOSED, None
        while start != before:
            end = self._run(process.body, start, _Context()) | self._jumps[0]
            again = {(is_open, 0) for is_open, _ in end if process.is_task}
            start, before = start | again, start
        self.repeats |= process.is_task and _has_waiting(end)

    def list_effects(self) -> list[Effect]:
        """Return the effects that wait for the commit."""
        return [one for one in self._effects.values() if _get_target(one) not in self._immediate]

    def list_unmarked(self) -> list[tuple[s.Assign, s.Statement | None]]:
        """Return each unmarked ghost update, and the statement for which it does not wait, if any."""
        updates = (one for one in self._effects.values() if isinstance(one, s.Assign))
        return [(one, self._immediate.get(_get_target(one))) for one in updates]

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
        return _may_be_open(self._facts_before.get(id(statement), frozenset()))

    def _run(self, block: s.Block, facts: _Facts, context: _Context) -> _Facts:
        for statement in block:
            if not facts:
                break
            self._facts_before[id(statement)] = facts
            if s.find_commit_mark(statement):
                facts = self._note_block(statement, facts)
                continue
            facts = self._step(statement, self._note_effects(statement, facts, context), context)
            context = context.bind(statement) if isinstance(statement, s.Let) else context
        return facts

    def _step(self, st: s.Statement, facts: _Facts, context: _Context) -> _Facts:
        match st:
            case s.Mark(kind, _, self.instance) if kind in tuple(Transact):
                return self._mark(st, facts)
            case s.Try((s.Mark(Transact.BEGIN, _, instance),), undo):
                if instance != self.instance:
                    return facts
                self.undo = undo
                self.repeats |= _has_waiting(facts)
                return _OPEN
            case s.Throw() | s.Leave() | s.Break() | s.Return() | s.Stop():
                target = next((one for one in context.around if _is_target(one, st)), None)
                if _may_be_open(facts) and self._aborts(st, target, context):
                    self.aborting.add(id(st))
                    facts = _close(facts)
                self._jumps[id(target) if target else 0] |= facts
                return frozenset()
            case s.Try(body, handler):
                after = self._run(body, facts, context.enter(st))
                return after | self._run(handler, self._jumps[id(st)], context)
            case s.Loop() | s.While() | s.For():
                return self._loop(st, facts, context)
            case s.Require(condition) | s.Await(condition):
                return facts if context.allows(condition) else frozenset()
            case s.If(condition, then, orelse):
                blocks = [then, orelse]
                if isinstance(folded := context.fold(condition), x.Lit):
                    blocks = [then if folded.value else orelse]
            case s.Choose(choices):
                blocks = list(choices)
            case s.Receive(arms):
                blocks = [arm.body for arm in arms if context.allows(arm.when)]
            case s.Atomic(body):
                blocks = [body]
                context = context if _is_strike(st) else replace(context, is_atomic=True)
            case s.Scoped(_, body) | s.Labelled(_, body) | s.Lock(_, _, body):
                return self._run(body, facts, context.enter(st)) | self._jumps[id(st)]
            case _:
                return facts
        return frozenset().union(*(self._run(block, facts, context) for block in blocks))

    def _loop(self, loop: s.Loop | s.While | s.For, facts: _Facts, context: _Context) -> _Facts:
        condition = loop.condition if isinstance(loop, s.While) else x.TRUE
        if context.allows(condition):
            while not (after := self._run(loop.body, facts, context.enter(loop))) <= facts:
                facts |= after
        may_end = isinstance(loop, s.For) or context.allows(condition, False)
        return self._jumps[id(loop)] | (facts if may_end else frozenset())

    def _mark(self, mark: s.Mark, facts: _Facts) -> _Facts:
        if mark.kind != Transact.EXPECT:
            return _close(facts) | ({_COMMITTED} if mark.kind == Transact.COMMIT else set())
        self._expecting[id(mark)] = mark, _may_be_open(facts)
        return facts

    def _aborts(self, jump: s.Statement, target: s.Statement | None, context: _Context) -> bool:
        """Is it an exception that leaves the code with the `begin`, or that a statement's fault throws?"""
        if not isinstance(jump, s.Throw) or not isinstance(target, s.Try):
            return isinstance(jump, s.Throw)
        marks = list(list_marks(target.body, Transact.BEGIN))
        for one in context.around if self.instance in jump.instances else ():
            if isinstance(one, s.Labelled) and one.label == jump.label:
                marks += list_marks(one.body)
        return any(mark.text == self.instance for mark in marks)

    def _note_block(self, block: s.Statement, facts: _Facts) -> _Facts:
        """An `on commit` block always waits, and has no influence on the unmarked updates."""
        mark = s.find_commit_mark(block)
        assert isinstance(block, s.Atomic)
        if mark and mark.text in ("", self.instance):
            self._blocks[id(block)] = block
            facts = self._add_effect(block, facts) if _may_be_open(facts) else facts
        return facts

    def _add_effect(self, effect: Effect, facts: _Facts) -> _Facts:
        self._effects[id(effect)] = effect
        self.repeats |= (True, id(effect)) in facts
        return facts | {(True, id(effect))}

    def _note_effects(self, st: s.Statement, facts: _Facts, context: _Context) -> _Facts:
        target = _get_target(st)
        for _, number in facts if isinstance(st, s.Assign) and target in self._ghosts else ():
            if number > 0 and number != id(st) and self._undoes(st, self._effects[number]):
                self._immediate.setdefault(target, st)
        is_saga = isinstance(st, s.Event) and st.history in self._sagas
        if isinstance(st, s.Event) and is_saga and st.method != "end" and _COMMITTED in facts:
            self.late[id(st)] = st
        if isinstance(st, _NOTICED) and not context.is_atomic:
            facts -= {_COMMITTED}
        if not _may_be_open(facts):
            return facts
        read = self._ghosts & {target, *looked_at(s.exprs_of(st), self._functions)}
        is_delivery = isinstance(st, s.Event) and st.method == "deliver"
        is_effect = is_saga or is_delivery or target in self._ghosts
        if isinstance(st, Effect) and is_effect and not context.is_atomic:
            read.discard(target)
            facts = self._add_effect(st, facts)
        self._immediate = dict.fromkeys(read, st) | self._immediate
        return facts

    def _undoes(self, later: s.Statement, earlier: Effect) -> bool:
        """May an update take back another, so that the other would never be seen?"""
        if not (isinstance(later, s.Assign) and isinstance(earlier, s.Assign)):
            return False
        operator = _find_operator(later)
        return later.place == earlier.place and (
            not operator or operator != _find_operator(earlier)
        )


def _find_operator(update: s.Assign) -> str:
    """Return the operator that an update such as `+=` applies to the old value; nothing for `:=`."""
    parts = (e for e in x.walk(update.value) if isinstance(e, x.Apply))
    return next((e.op.name for e in parts if update.place.value in e.args), "")


def _get_target(statement: s.Statement) -> str:
    return statement.place.base.name if isinstance(statement, s.Assign) else ""


def _may_be_open(facts: _Facts) -> bool:
    return (True, 0) in facts


def _has_waiting(facts: _Facts) -> bool:
    """May a transaction be open after one of its effects?"""
    return any(is_open and effect > 0 for is_open, effect in facts)


def _is_strike(block: s.Atomic) -> bool:
    """Is it the step of `fail` or `lose reply of`, and so no `atomic` of the spec?"""
    return any(isinstance(st, s.Mark) and st.kind in THROWING for st in block.body)


def _close(facts: _Facts) -> _Facts:
    return frozenset((False, effect) for _, effect in facts)


def _is_target(around: s.Statement, jump: s.Statement) -> bool:
    match jump:
        case s.Throw(error):
            return isinstance(around, s.Try) and around.catches(error)
        case s.Leave(name):
            return isinstance(around, s.Scoped) and around.name == name
    return isinstance(jump, s.Break) and isinstance(around, s.Loop | s.While | s.For)
