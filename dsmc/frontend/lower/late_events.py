"""Records the events that are joined to a write of a `Store`, even if the store executes the write late.

Example: `atomic { kv.put(k, v); tx.commit }` may throw `unknown_outcome`, and then records nothing. The store
may still execute the request at any later time, and the commit belongs in that step.

Every such request waits in a slot of the store's variable `unanswered`. A joined one also saves the locals
that its block reads. The store's step for late requests gets a further branch, which runs a copy of the whole
block on the saved values. So the copy computes the result and its events just as an answered request does.

An event of a transaction belongs to the latest one of its session. If that is no longer the one which
sent the request, the late event is a range error, because it would end the wrong transaction.

Needs: no procedures. Leaves: no mark `JOINED`.
"""

from __future__ import annotations

from typing import TypeGuard

from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.lower.build import as_node, names_of, reject_if, unique
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.prelude.components import STORE
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, conj, default, disj, internal, read
from dsmc.ir.fresh import Fresh, code_of, rename_locals
from dsmc.ir.history import BEGIN
from dsmc.ir.names import SELF, own
from dsmc.ir.protocol import Program, RoleAction
from dsmc.ir.system import Variable
from dsmc.ir.traversal import rewrite_block

_OUTDATED = (
    "a late request records an event of a transaction, but its client has begun another since"
    " (give each transaction a session, as in `tx[(self, n)].begin`)"
)


class _Requests(Frozen):
    """The unanswered requests of one joined block."""

    #: The block, without its mark.
    code: s.Block
    #: The locals that it takes from the surrounding code.
    saved: tuple[x.Local, ...]
    #: The store's own variables for the request and the client in each slot.
    unanswered: Variable
    senders: Variable
    #: For each slot, the values of `saved` if a request waits there.
    waiting: Variable
    #: For each slot, whether the session of one of the block's events has begun another transaction.
    is_outdated: Variable

    @property
    def slots(self) -> t.Type:
        assert isinstance(self.waiting.type, t.Map)
        return self.waiting.type.key

    def is_waiting(self, slot: x.Expr) -> x.Expr:
        return x.IsCase(read(self.waiting, slot), 1)

    def save(self, slot: x.Expr) -> s.Statement:
        values = x.Make(_make_tuple_type(self.saved), self.saved)
        return assign(self.waiting, x.Make(t.Option(values.type), (values,), case=1), slot)

    def clear(self, slot: x.Expr) -> s.Block:
        variables = (self.unanswered, self.senders, self.waiting, self.is_outdated)
        return tuple(assign(v, default(read(v, slot).type), slot) for v in variables)

    def load(self, slot: x.Expr) -> dict[str, x.Expr]:
        """Return the saved value of each local, by its name."""
        values_type = _make_tuple_type(self.saved)
        values = x.Field(read(self.waiting, slot), case=1, index=0, type=values_type)
        return {
            local.name: x.Field(values, case=0, index=position, type=local.type)
            for position, local in enumerate(self.saved)
        }


def record_late_events(program: Program) -> Program:
    """Let each joined block run late, if its store has unknown outcomes."""
    return _Lowering(program).lower()


class _Lowering:
    def __init__(self, program: Program) -> None:
        self._program = program
        self._fresh = Fresh(code_of(program))
        self._taken = names_of(program.variables)
        self._transactions = {h.name for h in program.histories if h.object == "transactions"}
        self._requests: list[_Requests] = []

    def lower(self) -> Program:
        program = map_all(self._program, lambda block: rewrite_block(block, self._save_request))
        program = map_all(program, lambda block: rewrite_block(block, self._note_begin))
        codes = tuple(
            replace(code, actions=tuple(map(self._add_late_branches, code.actions)))
            for code in program.codes
        )
        variables = list(program.variables)
        for requests in self._requests:
            variables += (requests.waiting, requests.is_outdated)
        return replace(program, codes=codes, variables=tuple(variables))

    # ------------------------------------------------------------ the client gives up

    def _save_request(self, block: s.Statement) -> s.Block:
        """Make a joined block save its locals where a plain call would save its request."""
        mark = s.find_join_mark(block)
        if mark is None:
            return (block,)
        assert isinstance(block, s.Atomic)
        code = tuple(statement for statement in block.body if statement is not mark)
        if not mark.text:
            return (replace(block, body=code),)

        requests = self._declare_requests(mark, code)
        self._requests.append(requests)

        def save(statement: s.Statement) -> s.Block:
            match statement:
                case s.Assign(s.Place(x.Global(requests.unanswered.name), (s.Key(slot),))):
                    return statement, requests.save(slot)
            return (statement,)

        return (replace(block, body=rewrite_block(code, save)),)

    def _declare_requests(self, mark: s.Mark, code: s.Block) -> _Requests:
        # A mutable local always counts as free, so the mark lists those that are declared outside.
        assigned = {st.name for st in s.find_all(code, s.SetLocal)}
        free = s.find_block_usage(code).free - assigned
        parts = (part for e in s.all_exprs(code) for part in x.walk(e))
        outer = [part for part in parts if isinstance(part, x.Local) and part.name in free]
        outer += (local for local in mark.args if isinstance(local, x.Local))
        saved = tuple({local.name: local for local in outer}.values())

        unanswered = self._find_store_variable(code, "unanswered")

        def declare(word: str, of: t.Type) -> Variable:
            assert isinstance(unanswered.type, t.Map)
            name = unique(f"{mark.text}.{own(word)}", self._taken)
            for_each_slot = t.Map(unanswered.type.key, of)
            return replace(internal(name, for_each_slot), is_hidden=True)

        return _Requests(
            code,
            saved,
            unanswered,
            senders=self._find_store_variable(code, "senders"),
            waiting=declare("joined", t.Option(_make_tuple_type(saved))),
            is_outdated=declare("outdated", t.BOOL),
        )

    def _find_store_variable(self, code: s.Block, name: str) -> Variable:
        """Return a variable of the store that some code calls, by its name in the library."""
        assigned = s.assigned(code)
        of_stores = (v for v in self._program.variables if v.span.source.name == STORE.source_name)
        return next(v for v in of_stores if v.name in assigned and v.span.text == name)

    # ------------------------------------------------------------ it begins another transaction

    def _note_begin(self, begin: s.Statement) -> s.Block:
        """Make a `begin` outdate the waiting requests with events of its session."""
        if not (self._is_of_transaction(begin) and begin.method == BEGIN):
            return (begin,)
        loops = []
        for requests in self._requests:
            events = filter(self._is_of_transaction, s.walk(requests.code))
            clients = [event.client for event in events if event.history == begin.history]
            if not clients:
                continue
            slot = x.Local(own("slot") + self._fresh.suffix(), requests.slots)
            saved = requests.load(slot)
            is_same = disj(*(self._may_equal(client, saved, begin.client) for client in clients))
            outdate = assign(requests.is_outdated, x.TRUE, slot)
            test = s.If(conj(requests.is_waiting(slot), is_same), (outdate,))
            loops.append(s.For(slot.name, slot.type, x.whole(slot.type), (test,)))
        return (s.Atomic((begin, *loops)).at(begin.span),) if loops else (begin,)

    def _may_equal(self, client: x.Expr, saved: dict[str, x.Expr], other: x.Expr) -> x.Expr:
        """Return the condition that the client of a waiting event may be an `other`."""
        if not x.free_names(client) <= saved.keys():
            return x.TRUE  # it depends on the result
        node, session = x.children(x.substitute(client, saved))
        other_node, other_session = x.children(other)
        is_same_node = x.equal(as_node(self._program, node), as_node(self._program, other_node))
        return conj(is_same_node, x.equal(session, other_session))

    def _is_of_transaction(self, statement: s.Statement) -> TypeGuard[s.Event]:
        return isinstance(statement, s.Event) and statement.history in self._transactions

    # ------------------------------------------------------------ the store executes the request

    def _add_late_branches(self, action: RoleAction) -> RoleAction:
        """Let a store's step for late requests also execute the joined ones."""
        if not action.is_shared:
            return action
        assigned = s.assigned(action.body)
        of_store = [requests for requests in self._requests if requests.unanswered.name in assigned]
        if not of_store:
            return action

        def exclude_joined(statement: s.Statement) -> s.Block:
            if not isinstance(statement, s.Pick):
                return (statement,)
            slot = x.Local(statement.name, statement.type)
            is_joined = disj(*(requests.is_waiting(slot) for requests in of_store))
            return (replace(statement, where=conj(statement.where, x.negation(is_joined))),)

        plain = rewrite_block(action.body, exclude_joined)  # its only choice is that of a slot
        heading = next(filter(_is_heading, s.walk(action.body)))
        joined = (self._execute_late(requests, heading) for requests in of_store)
        return replace(action, body=(s.Choose((plain, *joined)),))

    def _execute_late(self, requests: _Requests, heading: s.Mark) -> s.Block:
        """Return the code that executes a waiting request. The `heading` tells traces that it is late."""
        slot = x.Local(own("slot"), requests.slots)
        saved = requests.load(slot)
        assigned = {st.name for st in s.find_all(requests.code, s.SetLocal)}
        restored = [
            s.SetLocal(name, value.type, value) if name in assigned else s.Let(name, value)
            for name, value in saved.items()
        ]
        instance, _ = heading.args
        heading = replace(heading, args=(instance, as_node(self._program, saved[SELF])))

        def check_event(statement: s.Statement) -> s.Block:
            if not self._is_of_transaction(statement):
                return (statement,)
            return reject_if(read(requests.is_outdated, slot), statement, _OUTDATED), statement

        code = (
            s.Pick(slot.name, slot.type, x.whole(slot.type), requests.is_waiting(slot)),
            heading,
            *restored,
            *rewrite_block(rewrite_block(requests.code, _remove_failures), check_event),
            *requests.clear(slot),
        )
        suffix = own(self._fresh.suffix("s"))  # unlike that of any hidden procedure
        return (s.Atomic(rename_locals(code, suffix)),)


def _make_tuple_type(values: tuple[x.Local, ...]) -> t.Tuple:
    return t.Tuple(tuple(value.type for value in values))


def _is_heading(statement: s.Statement) -> TypeGuard[s.Mark]:
    description = statement.description if isinstance(statement, s.Mark) else None
    return description is not None and description.verb == "late"


def _remove_failures(statement: s.Statement) -> s.Block:
    """A late request has no reply to lose, and one that the store would reject has no effect."""
    match statement:
        case s.Choose(branches):
            answered = (b for b in branches if not any(map(s.marks_fault, s.walk(b))))
            return (replace(statement, branches=tuple(answered)),)
        case s.Throw():
            return (s.Require(x.FALSE),)
    return (statement,)
