"""Does it matter in which order a `for` goes through its elements? A cautious answer.

It does not if each iteration touches a part of the state of its own (what stands at the key that
the loop is at), or only adds to what it does not look at, or only removes. Iterations may also
read a flag that they set, if only to decide whether to set it (`_is_latch`).
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import Frozen, Node, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import Keys, reads, variables_in
from dsmc.ir.ops import Op
from dsmc.ir.total import Functions, total
from dsmc.ir.traversal import list_assignments


class _Access(Frozen):
    """A place that an iteration looks at or changes: the keys on the way into the variable.

    `gathers` is the operator or constant with which it is changed without being read, or None.
    """

    variable: str
    keys: Keys
    gathers: Op | x.Lit | None
    node: Node


#: Operators of which several on one place may come in any order (of one sort, not mixed).
_GATHERING = frozenset({
    Op.UNION, Op.MINUS, Op.INTERSECT, Op.BAG_ADD, Op.BAG_REMOVE, Op.ADD, Op.SUB,
    Op.GREATEST, Op.LEAST,
})  # fmt: skip


def clash(loop: s.For, functions: Functions) -> Node | None:
    """Something for which the order of the elements may matter; None if there is nothing."""
    jump = _jump(loop.body, frozenset())
    if jump is not None:
        return jump
    partial = _partial(loop.body, functions)
    if partial is not None and any(isinstance(st, s.Require | s.Pick) for st in s.walk(loop.body)):
        return partial
    changed = s.assigned(loop.body)
    accesses = [a for a in _accesses(loop.body) if a.variable in changed]
    for variable in sorted(changed):
        found = _shared(loop.name, [a for a in accesses if a.variable == variable])
        if found is not None and not _is_latch(loop, variable, functions):
            return found
    return None


def is_constant_in(loop: s.For, expr: x.Expr) -> bool:
    """Return whether an expression has the same value throughout a loop."""
    bound = {name for statement in s.walk((loop,)) for name in s.binds(statement)}
    names = x.collect_names(expr)
    return bound.isdisjoint(names.locals) and s.assigned(loop.body).isdisjoint(names.variables)


def _is_latch(loop: s.For, variable: str, functions: Functions) -> bool:
    """Return whether a loop only sets one place of a variable to one value, and reads it only to decide that.

    Example: `for k in keys { if is_dirty(k) and not doomed[other] { doomed[self] := true } }`. Until the
    first assignment, each test sees the variable as it was before the loop. The later tests no longer matter.
    So in every order, the place is set exactly if some test succeeds on the old value.
    """
    writes = {write for write in list_assignments(loop.body) if write.place.base.name == variable}
    if len(writes) != 1:
        return False
    (write,) = writes
    keys = (step.key for step in write.place.path if isinstance(step, s.Key))
    if not all(is_constant_in(loop, expr) for expr in (*keys, write.value)):
        return False

    for statement in s.walk(loop.body):
        if isinstance(statement, s.Mark) or statement == write:
            continue
        if variable in variables_in(s.exprs_of(statement)):
            match statement:
                # A range error in a test could depend on whether the place is set.
                case s.If(test, then, ()) if then == (write,) and total(test, functions):
                    continue
            return False
    return True


def _jump(block: s.Block, inside: frozenset[str]) -> Node | None:
    """A jump out of the loop."""
    for statement in block:
        if isinstance(statement, s.Leave) and statement.name not in inside:
            return statement
        here = inside | ({statement.name} if isinstance(statement, s.Scoped) else set())
        for inner in s.blocks_of(statement):
            found = _jump(inner, here)
            if found is not None:
                return found
    return None


def _partial(block: s.Block, functions: Functions) -> Node | None:
    """Something that may have no value: it must not depend on the order whether it is met."""
    for statement in s.walk(block):
        if isinstance(statement, s.While):
            return statement
        if not isinstance(statement, s.Mark):
            for e in s.exprs_of(statement):
                if not total(e, functions):
                    return e
    return None


def _shared(loop: str, accesses: list[_Access]) -> Node | None:
    """An access to a variable that may meet one of another iteration."""
    depth = min(len(a.keys) for a in accesses)
    if any(all(_is(a.keys[i], loop) for a in accesses) for i in range(depth)):
        return None
    first, *others = accesses
    if first.gathers is not None and all(a.gathers == first.gathers for a in others):
        return None
    return next((a.node for a in accesses if a.gathers is None), accesses[-1].node)


def _is(key: x.Expr | None, name: str) -> bool:
    """Is it what the loop is at, perhaps as another type?"""
    match key:
        case x.Local(local):
            return local == name
        case x.Convert(x.Local(local)):
            return local == name
        case _:
            return False


# ---------------------------------------------------------------- what an iteration touches


def _accesses(block: s.Block) -> Iterator[_Access]:
    for statement in block:
        match statement:
            case s.Assign():
                yield from _assignment(statement)
            case s.If(_, (s.Mark("merge" | "join"),), (s.Assign() as joins,)):
                yield from map(_joining, _assignment(joins))
            case s.If(test, (s.Assign() as update,), ()) if extremum := _as_extremum(test, update):
                yield from _assignment(replace(update, value=extremum))
            case s.Mark():
                pass
            case _:
                for e in s.exprs_of(statement):
                    yield from _reads(e)
                for inner in s.blocks_of(statement):
                    yield from _accesses(inner)


def _as_extremum(test: x.Expr, update: s.Assign) -> x.Expr | None:
    """The maximum or minimum that `if new > old { old := new }` and its variants compute."""
    old, new = update.place.value, _uncovered(update.value)
    match test:
        case x.Apply(Op.GT | Op.GE | Op.LT | Op.LE as op, args) if set(args) == {old, new}:
            rises = (op in (Op.GT, Op.GE)) == (args[0] == new)
            return x.Apply(Op.GREATEST if rises else Op.LEAST, (old, new), old.type)
    return None


def _joining(access: _Access) -> _Access:
    """A message joins those that are like it, if enough are in flight (`lower.faults.copies`): the bag grows
    as a set does, and nothing else depends on what was there.
    """
    return replace(access, gathers=Op.UNION) if access.gathers is Op.BAG_ADD else access


def _assignment(assign: s.Assign) -> Iterator[_Access]:
    place, value = assign.place, assign.value
    gathers: Op | x.Lit | None = None
    match _uncovered(value):
        case x.Apply(Op.PUT, (whole, key, entry)) if whole == place.value:
            place, value = s.Place(place.base, (*place.path, s.Key(key))), entry
        case x.Apply(op, (whole, operand)) if (
            op in _GATHERING and whole == place.value and _one_way(op, operand)
        ):
            value, gathers = operand, op
        case x.Lit() as constant:
            gathers = constant
    keys = tuple(step.key if isinstance(step, s.Key) else None for step in place.path)
    yield _Access(place.base.name, keys, gathers, assign)
    for e in (*(key for key in keys if key is not None), value):
        yield from _reads(e)


def _uncovered(e: x.Expr) -> x.Expr:
    """A value before the test that it is in its range."""
    if isinstance(e, x.Convert) and isinstance(e.type, t.Int | t.Bag):
        return e.of
    return e


def _one_way(op: Op, operand: x.Expr) -> bool:
    """Does a number go only up or only down, so that it is the end that may be out of range?"""
    if op not in (Op.ADD, Op.SUB):
        return True
    return isinstance(operand.type, t.Int) and operand.type.low >= 0


def _reads(e: x.Expr) -> Iterator[_Access]:
    return (_Access(read.variable, read.keys, None, read.e) for read in reads(e))
