"""Adds `tx.ready` to a spec that lacks it, wherever the code shows that no further write follows.

Example: `tx.begin; put(1); put(2); logged := true; tx.commit` gets the event at the end of `put(2)`, in the
step that records the write. `atomicity` then fails if a recovery keeps `put(1)` alone.

The result has every run of the spec, and in each of them a transaction that may write again is not ready.
So if `atomicity` still holds, no crash between two writes leaves half a transaction. A `ready` that comes
later than it could only makes the guarantee stricter.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from itertools import count

from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import is_event
from dsmc.frontend.lower.procs import map_all, procs
from dsmc.frontend.pitfalls.threads import is_named
from dsmc.frontend.pitfalls.traffic import find_events
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply
from dsmc.ir.flow import Flow, follow_paths
from dsmc.ir.fresh import code_of
from dsmc.ir.history import READY, Method
from dsmc.ir.names import SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify
from dsmc.ir.traversal import rewrite_block

#: The kind of a mark that stands for a place between two statements. Its text is a number.
_PLACE = own("place")
#: The facts of a path on which the code has begun a transaction, or has none. Any other fact is a place.
_OPEN = "open"
_CLOSED = "closed"


def add_readiness(history: str, program: Program) -> Program:
    """Return the program in which the transactions of a history record `ready` after their last write."""
    program = procs(program)
    is_local = has_local_transactions(program, history)
    program = map_all(program, partial(_add_to_code, history, is_local=is_local))

    histories = []
    for known in program.histories:
        if known.name == history:
            histories.append(replace(known, methods=(*known.methods, Method(READY, (), None))))
        else:
            histories.append(known)
    return replace(program, histories=tuple(histories))


def has_local_transactions(program: Program, history: str) -> bool:
    """Return whether each write is in the code that has begun its transaction. Needs: no procedures.

    Otherwise a handler or a server may always add a write, and only a commit shows that none follows.
    """
    return not any(_Paths(history, code).has_foreign_write for code in code_of(program))


def has_one_session(program: Program, history: str) -> bool:
    """Return whether all code uses one session that cannot change, as `tx[self]`. Needs: no procedures."""
    return _has_fixed_session(history, tuple(st for code in code_of(program) for st in code))


def _add_to_code(history: str, code: s.Block, *, is_local: bool) -> s.Block:
    if is_local:
        code = rewrite_block(code, partial(_split_last_iteration, history))
    code = rewrite_block(code, partial(_mark_places, history, count()))
    paths = _Paths(history, code)
    whole = paths.list_whole_places() if is_local else paths.list_commit_places()
    earliest = _keep_earliest(history, code, whole)

    def add_ready(statement: s.Statement) -> s.Block:
        if place := _find_place(statement):
            return (_make_ready(paths.own_events[0]),) if place in earliest else ()
        if is_local or not is_event(statement, history, "commit"):
            return (statement,)
        if isinstance(statement, s.Event) and is_named(statement):
            return (s.Atomic((_make_ready(statement), statement)),)
        return (statement,)

    return rewrite_block(code, add_ready)


def _make_ready(event: s.Event) -> s.Event:
    """Return the `ready` of the transaction to which another event belongs."""
    return s.Event(event.history, "does", READY, event.client).at(event.span)


def _has_fixed_session(history: str, code: s.Block) -> bool:
    """Return whether the transactions of some code all have one session that cannot change, as `tx[self]`."""
    methods = ("begin", "write", "commit", "abort")
    sessions = {
        event.client for method in methods for event in find_events([code], history, method)
    }
    if len(sessions) != 1:
        return False
    (session,) = sessions
    reads_state = any(isinstance(part, x.Global | x.Call) for part in x.walk(session))
    return not reads_state and x.free_names(session) <= {SELF}


def _split_last_iteration(history: str, loop: s.Statement) -> s.Block:
    """Give the last iteration of a `for` that writes a copy of the body, which no other iteration follows."""
    if not isinstance(loop, s.For) or not find_events([loop.body], history, "write"):
        return (loop,)
    if find_events([loop.body], history, "begin"):
        return (loop,)  # each iteration is a transaction of its own

    elements = x.Local(own(f"elements {loop.span.start}"), loop.domain.type)
    if isinstance(elements.type, t.Seq | t.Bag):
        measure = Op.LEN if isinstance(elements.type, t.Seq) else Op.BAG_LEN
        most = elements.type.bound
    else:
        measure = Op.COUNT
        most = t.size(loop.type)
    if not most:
        return (loop,)

    left = x.Local(own(f"iterations {loop.span.start}"), t.Int(0, most))
    one_less = x.Convert(apply(Op.SUB, left, x.number(1), type=t.Int(-1, most - 1)), left.type)
    scope = own(f"loop {loop.span.start}")
    last = (*loop.body, s.Leave(scope))
    earlier = (s.SetLocal(left.name, left.type, one_less), *loop.body)
    choice = s.If(x.equal(left, x.number(1)), last, earlier)
    return (
        # Without a place, a thread would read the domain one step too early.
        s.Let(elements.name, loop.domain).at(loop.span),
        s.SetLocal(left.name, left.type, apply(measure, elements, type=left.type)),
        s.Scoped(scope, (replace(loop, domain=elements, body=(choice,)),)),
    )


def _mark_places(history: str, numbers: Iterator[int], statement: s.Statement) -> s.Block:
    """Mark the place before a statement, and also that after a write, which may end an `atomic` block."""
    if isinstance(statement, s.Mark):
        return (statement,)  # it may have to be the first of its block
    marked = (s.Mark(_PLACE, (), str(next(numbers))), statement)
    if is_event(statement, history, "write"):
        return (*marked, s.Mark(_PLACE, (), str(next(numbers))))
    return marked


def _find_place(statement: s.Statement) -> str:
    """Return the number of the place that a statement marks, or an empty string."""
    return statement.text if isinstance(statement, s.Mark) and statement.kind == _PLACE else ""


def _keep_earliest(history: str, code: s.Block, places: set[str]) -> set[str]:
    """Return those of some places that a transaction can reach before it has passed another of them."""
    earliest = set()

    def track(statement: s.Statement, is_ready: set[bool]) -> set[bool]:
        place = _find_place(statement)
        if place in places:
            if False in is_ready:
                earliest.add(place)
            return {True}
        is_boundary = any(is_event(statement, history, method) for method in ("begin", "commit"))
        return {False} if is_boundary else is_ready

    follow_paths(code, {False}, track)
    return earliest


class _Paths(Flow[str]):
    """What may happen to the transaction of some code before and after each marked place.

    A path carries the places that it has passed since the last write or boundary of its transaction.
    """

    def __init__(self, history: str, code: s.Block) -> None:
        super().__init__()
        self._history = history
        self._has_fixed_session = _has_fixed_session(history, code)
        #: The begins and writes of the code's own session.
        self.own_events: list[s.Event] = []
        #: Whether a write may belong to a transaction that other code has begun.
        self.has_foreign_write = False
        self._outside: set[str] = set()
        self._before_write: set[str] = set()
        self._at_commit: set[str] = set()
        self._latest_place = ""
        #: The places after which the transaction may end otherwise than by an abort.
        self._unaborted: set[str] = set()
        at_end = self.run(code, {_CLOSED})
        self._unaborted |= at_end

    def list_whole_places(self) -> set[str]:
        """Return the places at which the transaction is open, writes no more, and need not abort."""
        return self._unaborted - self._before_write - self._outside - {_OPEN, _CLOSED}

    def list_commit_places(self) -> set[str]:
        """Return the places just before the plain commit of a transaction that this code has begun."""
        return self._at_commit - self._outside

    def assume(self, condition: x.Expr, facts: set[str], *, holds: bool) -> set[str]:
        is_switched_off = simplify(condition) == (x.FALSE if holds else x.TRUE)
        return set() if is_switched_off else facts

    def visit(self, statement: s.Statement, facts: set[str]) -> set[str]:
        if place := _find_place(statement):
            self._latest_place = place
            if _CLOSED in facts:
                self._outside.add(place)
            return facts | {place}
        if not isinstance(statement, s.Event) or statement.history != self._history:
            return super().visit(statement, facts)
        if is_named(statement) and not self._has_fixed_session:
            self.has_foreign_write |= statement.does("write")
            return facts

        if statement.does("begin", "write"):
            self.own_events.append(statement)
        if statement.does("write"):
            self.has_foreign_write |= _CLOSED in facts
            self._before_write |= facts
            return {_OPEN}
        if statement.does("commit") and not is_named(statement):
            self._at_commit.add(self._latest_place)
        if statement.does("begin", "commit"):
            self._unaborted |= facts
        if statement.does("begin"):
            return {_OPEN}
        return {_CLOSED} if statement.does("commit", "abort") else facts
