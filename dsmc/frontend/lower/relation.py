"""Turns the code of an abstract spec into a condition: can it lead from one state to another?

This is symbolic execution. Each assignment binds a new local name, and each choice becomes `exists` or `or`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TypeAlias

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import is_partitioned
from dsmc.ir.build import any_of, apply, conj, get, quantify, ranging, replace_part
from dsmc.ir.fresh import Fresh
from dsmc.ir.ops import Op
from dsmc.ir.total import Functions, total

#: The value of each abstract variable.
Values: TypeAlias = Mapping[str, x.Expr]
_Finish: TypeAlias = Callable[[Values], x.Expr]

#: The code after a branch is copied into both sides, so the number of paths has a limit.
_MOST_PATHS = 256
#: The kind of mark that stands for the end of a `Scoped` block.
_END = "end of scope"


class InexpressibleError(Exception):
    """The code has a loop whose iterations depend on each other, or too many paths."""


class Relation:
    """Relates states to the state `after`. The local names of the code must differ from all others."""

    def __init__(self, after: Values, functions: Functions, fresh: Fresh) -> None:
        self._after, self._functions, self._fresh = after, functions, fresh
        self._paths = 0

    def relate(self, code: s.Block, before: Values) -> x.Expr:
        """Can the code end in the state `after`? Raises `InexpressibleError`."""
        written, self._paths = s.assigned(code), 0

        def compare(names: list[str], values: Values) -> x.Expr:
            pairs = ((values[name], self._after[name]) for name in names)
            return conj(*(x.equal(a, b) for a, b in pairs if a != b))

        frame = compare([name for name in before if name not in written], before)
        return conj(frame, self._run(code, before, lambda end: compare(sorted(written), end)))

    def _run(self, code: s.Block, values: Values, finish: _Finish) -> x.Expr:
        if not code:
            self._paths += 1
            if self._paths > _MOST_PATHS:
                raise InexpressibleError
            return finish(values)
        first, rest = code[0], code[1:]

        def run(*block: s.Statement) -> x.Expr:
            return self._run((*block, *rest), values, finish)

        match first:
            case s.Mark() | s.Assert():
                return run()
            case s.Require(condition):
                return conj(_read(condition, values), run())
            case s.Let(name, value):
                return x.Let(name, _read(value, values), run(), t.BOOL)
            case s.Assign():
                return self._assign(first, rest, values, finish)
            case s.Pick():
                return self._pick(first, rest, values, finish)
            case s.If(condition, yes, no):
                return x.Cond(_read(condition, values), run(*yes), run(*no), t.BOOL)
            case s.Choose(branches):
                return any_of(run(*branch) for branch in branches)
            case s.Scoped(name, body):
                return run(*body, s.Mark(_END, (), name))
            case s.Leave(name):
                end = rest.index(s.Mark(_END, (), name)) if name else len(rest)
                return self._run(rest[end:], values, finish)
            case s.For():
                return self._loop(first, rest, values, finish)
        raise InexpressibleError

    def _assign(self, assign: s.Assign, rest: s.Block, values: Values, finish: _Finish) -> x.Expr:
        """A number that leaves its range disables the step."""
        base, value = assign.place.base, _read(assign.value, values)
        limits: tuple[x.Expr, ...] = ()
        if isinstance(value, x.Convert) and isinstance(of := value.type, t.Int):
            limits = (
                apply(Op.GE, value.of, x.number(of.low)),
                apply(Op.LE, value.of, x.number(of.high)),
            )
        new = x.Local(f"{base.name.rpartition('.')[2]}{self._fresh.suffix()}", base.type)
        body = self._run(rest, {**values, base.name: new}, finish)
        path = [
            s.Key(_read(step.key, values)) if isinstance(step, s.Key) else step
            for step in assign.place.path
        ]
        updated = replace_part(values[base.name], path, value)
        return conj(*limits, x.Let(new.name, updated, body, t.BOOL))

    def _pick(self, pick: s.Pick, rest: s.Block, values: Values, finish: _Finish) -> x.Expr:
        domain, chosen = _read(pick.domain, values), x.Local(pick.name, pick.type)
        where = _read(pick.where, values)
        match rest[:1]:
            case (s.Assign(s.Place(x.Global(name, of), ()), value),) if (
                value == chosen and domain.type == t.Set(of) and name not in s.assigned(rest[1:])
            ):  # only the final value can be the right choice, and the domain may be huge
                member = x.TRUE if domain == x.whole(of) else apply(Op.IN, chosen, domain)
                body = conj(member, where, self._run(rest, values, finish))
                return x.Let(pick.name, self._after[name], body, t.BOOL)
        body = conj(where, self._run(rest, values, finish))
        binders = (x.Binder(pick.name, pick.type, domain, x.TRUE),)
        has_names = any(isinstance(part, t.Role | t.Symbols) for part in t.inside(pick.type))
        if total(body, self._functions) or not has_names:
            return x.Fold(x.Quantifier.EXISTS, binders, body, t.BOOL)
        # `exists` could stop before a range error or after it, which would rule out symmetry.
        return apply(Op.IN, x.TRUE, x.Fold(x.Quantifier.SET, binders, body, t.Set(t.BOOL)))

    def _loop(self, loop: s.For, rest: s.Block, values: Values, finish: _Finish) -> x.Expr:
        """Each iteration must give the final values to its own entries of some maps."""
        key, written = x.Local(loop.name, loop.type), s.assigned(loop.body)
        if (
            loop.domain.type != t.Set(loop.type)
            or written & s.assigned(rest)
            or any(isinstance(st, s.Leave) for st in s.walk(loop.body))
            or not is_partitioned(loop, written)
            or any(t.parts(values[name].type)[0] != loop.type for name in written)
        ):
            raise InexpressibleError

        def compare(end: Values) -> x.Expr:
            pairs = ((end[name], self._after[name]) for name in sorted(written))
            return conj(*(x.equal(get(a, key), get(b, key)) for a, b in pairs))

        each = self._run(loop.body, values, compare)
        if loop.domain != x.whole(loop.type):
            is_visited = apply(Op.IN, key, _read(loop.domain, values))
            each = x.Cond(is_visited, each, compare(values), t.BOOL)
        later = self._run(rest, {**values, **{name: self._after[name] for name in written}}, finish)
        return conj(quantify(x.Quantifier.FORALL, [ranging(key)], each), later)


def _read(e: x.Expr, values: Values) -> x.Expr:
    if isinstance(e, x.Global):
        return values[e.name]
    return x.map_children(lambda child: _read(child, values), e)
