"""Code that assumes a thread number which another thread of the node has taken.

The threads of components and of handlers that wait are numbered together with the processes.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.frontend.guarantees import is_recovery
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import of_property, variables_in
from dsmc.ir.fresh import code_of, list_blocks
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Process, Program, RoleCode
from dsmc.ir.simplify import simplify

#: The events that open a saga or a transaction, and those that close it.
_OPENING, _CLOSING = {"step", "begin"}, {"end", "commit"}


def check_sessions(program: Program) -> Iterator[Diagnostic]:
    """A plain event belongs to the saga or session of its thread, but `h[node]` means number 0."""
    for history in program.histories:
        if history.object != "transactions" and not (
            history.object == "saga" and history.delegated
        ):
            continue
        name, noun = history.name, "saga" if history.object == "saga" else "session"
        named = [one for one in _list_events(name, *code_of(program)) if is_named(one)]
        for code in program.codes:
            own = [one for one in named if _may_be(_split(one)[0], code.role)]
            if any(_split(one)[1].span.source.name for one in own):  # the spec chooses numbers
                continue
            first = next(iter(own or _list_unfinished(name, code)), None)
            plain = _list_events(name, *(process.body for process in code.processes))
            for event in plain if first else ():
                number = _split(event)[1].type
                if first and not is_named(event) and isinstance(number, t.Int) and number.high:
                    numbers = f"{number.low}" + f" to {number.high}" * (number.low < number.high)
                    yield Diagnostic(
                        "D852",
                        f"this event belongs to {noun} {numbers} of {code.role.name}, the number of its"
                        f" thread, but another belongs to {noun} 0",
                        event.span,
                        "components and handlers that wait also have threads",
                        f"write `{name}[self]` for {noun} 0, or number all events: `{name}[(node, k)]`",
                        (Note(first.span, f"this is in {noun} 0"),),
                    )


def check_holders(program: Program) -> Iterator[Diagnostic]:
    """`m.holder == some((node, k))` is never true if thread k does not take the lock."""
    expressions = [e for prop in program.properties for e in of_property(prop)]
    expressions += [e for block in code_of(program) for e in s.all_exprs(block)]
    expressions += [function.body for function in program.functions]
    tests = (
        p for e in expressions for p in x.walk(e) if isinstance(p, x.Apply) and len(p.args) == 2
    )
    locks = {name for code in program.codes for p in code.processes for name in _list_locks(p)}
    for test in tests if locks else ():
        for lock, other in (test.args, test.args[::-1]):
            names = locks & variables_in(_list_lock_fields(lock))
            is_test = names and test.op in (Op.EQ, Op.NE, Op.IN)
            for node, number in _list_compared(lock, other) if is_test else ():
                codes = (code for code in program.codes if not node or _may_be(node, code.role))
                takers = sorted({k for code in codes for k in _list_takers(code, names)})
                if takers and number not in takers:
                    yield Diagnostic(
                        "D852",
                        f"thread {number} never takes this lock",
                        test.span if test.span.source.name else lock.span,
                        "components and handlers that wait also have threads",
                        f"it is taken by thread {', '.join(map(str, takers))}; or compare only the node",
                    )


def _list_events(history: str, *blocks: s.Block) -> list[s.Event]:
    events = (st for block in blocks for st in s.walk(block) if isinstance(st, s.Event))
    return [event for event in events if event.history == history and not is_recovery(event)]


def _split(event: s.Event) -> tuple[x.Expr, x.Expr]:
    node, number = x.children(event.client)
    return node, number


def is_named(event: s.Event) -> bool:
    """Is it written `h[…].f`? The client of a plain event has no place in the text."""
    return bool(event.client.span.source.name)


def _list_unfinished(history: str, code: RoleCode) -> list[s.Event]:
    """Return the plain events outside threads, if they need those of a thread other than the first."""
    threads = [process.body for process in code.processes]
    steps = (block for block in list_blocks(code) if not any(block is one for one in threads))
    events = [one for one in _list_events(history, *steps) if not is_named(one)]
    methods = {event.method for event in events}
    is_whole = methods & _OPENING and methods & _CLOSING
    return [] if is_whole or _list_events(history, *threads[:1]) else events


def _may_be(node: x.Expr, role: t.Role) -> bool:
    while isinstance(node, x.Convert):
        node = node.of
    return not isinstance(node.type, t.Role) or node.type == role


def _list_locks(process: Process) -> set[str]:
    return {st.mutex.base.name for st in s.walk(process.body) if isinstance(st, s.Lock)}


def _list_takers(code: RoleCode, locks: set[str]) -> Iterator[int]:
    first = 0
    for process in code.processes:
        if locks & _list_locks(process):
            yield from range(first, first + process.count)
        first += process.count


def _list_lock_fields(e: x.Expr) -> Iterator[x.Expr]:
    """Yield the lock of which an expression is a part, such as `m.holder?.1`."""
    while isinstance(e, x.Field | x.Convert):
        e = e.of
        if isinstance(e.type, t.Record) and e.type.name in ("mutex", "rwlock"):
            yield e


def _list_compared(lock: x.Expr, other: x.Expr) -> Iterator[tuple[x.Expr | None, int]]:
    """Yield the node, if any, and the constant number of each thread with which a lock is compared."""
    if isinstance(lock.type, t.Int):
        pairs: list[tuple[x.Expr | None, x.Expr]] = [(None, other)]
    else:
        tuples = (e for e in x.walk(other) if isinstance(e, x.Make) and isinstance(e.type, t.Tuple))
        pairs = [(e.args[0], e.args[1]) for e in tuples if len(e.args) == 2]
    for node, number in pairs:
        value = simplify(number)
        if isinstance(value, x.Lit) and isinstance(value.type, t.Int):
            assert isinstance(value.value, int)
            yield node, value.value
