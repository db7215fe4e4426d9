"""Turns the code of an abstract spec into a condition: can it lead from one state to another?

This is symbolic execution. Each assignment binds a new local name, and each choice becomes `exists` or `or`.

Example: `pick k in 1..2; n += k` becomes `exists k in 1..2: n + k == n'`, where `n'` is the value
afterwards. Every variable that the code does not assign must keep its value. Code that cannot be
translated is not approximated: `InexpressibleError` makes the caller track the abstract states instead.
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
#: Builds the condition on the values at the end of a path.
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
        self._after = after
        self._functions = functions
        self._fresh = fresh
        self._paths = 0

    def relate(self, code: s.Block, before: Values) -> x.Expr:
        """Can the code end in the state `after`? Raises `InexpressibleError`."""
        self._paths = 0
        written = s.assigned(code)

        def compare(names: list[str], values: Values) -> x.Expr:
            pairs = ((values[name], self._after[name]) for name in names)
            return conj(*(x.equal(a, b) for a, b in pairs if a != b))

        unchanged = compare([name for name in before if name not in written], before)
        return conj(unchanged, self._run(code, before, lambda end: compare(sorted(written), end)))

    def _run(self, code: s.Block, values: Values, finish: _Finish) -> x.Expr:
        """Return the condition that some path leads from the `values` to ones that `finish` accepts."""
        if not code:
            self._paths += 1
            if self._paths > _MOST_PATHS:
                raise InexpressibleError
            return finish(values)
        first = code[0]
        rest = code[1:]

        def continue_with(*block: s.Statement) -> x.Expr:
            return self._run((*block, *rest), values, finish)

        match first:
            case s.Mark() | s.Assert():
                return continue_with()
            case s.Require(condition):
                return conj(_read(condition, values), continue_with())
            case s.Let(name, value):
                return x.Let(name, _read(value, values), continue_with(), t.BOOL)
            case s.Assign():
                return self._assign(first, rest, values, finish)
            case s.Pick():
                return self._pick(first, rest, values, finish)
            case s.If(condition, yes, no):
                return x.Cond(
                    _read(condition, values), continue_with(*yes), continue_with(*no), t.BOOL
                )
            case s.Choose(branches):
                return any_of(continue_with(*branch) for branch in branches)
            case s.Scoped(name, body):
                return continue_with(*body, s.Mark(_END, (), name))
            case s.Leave(name):
                end = rest.index(s.Mark(_END, (), name)) if name else len(rest)
                return self._run(rest[end:], values, finish)
            case s.For():
                return self._loop(first, rest, values, finish)
        raise InexpressibleError

    def _assign(self, assign: s.Assign, rest: s.Block, values: Values, finish: _Finish) -> x.Expr:
        """Bind the new value of a variable for the `rest`. A number out of range disables the step."""
        base = assign.place.base
        value = _read(assign.value, values)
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
        """Return the condition that the `rest` succeeds for some choice."""
        domain = _read(pick.domain, values)
        chosen = x.Local(pick.name, pick.type)
        where = _read(pick.where, values)
        if variable := _find_final_store(chosen, domain, rest):
            # Only its final value can be the right choice, and the domain may be huge.
            member = x.TRUE if domain == x.whole(variable.type) else apply(Op.IN, chosen, domain)
            body = conj(member, where, self._run(rest, values, finish))
            return x.Let(pick.name, self._after[variable.name], body, t.BOOL)

        body = conj(where, self._run(rest, values, finish))
        binders = (x.Binder(pick.name, pick.type, domain, x.TRUE),)
        has_names = any(isinstance(part, t.Role | t.Symbols) for part in t.inside(pick.type))
        if total(body, self._functions) or not has_names:
            return x.Fold(x.Quantifier.EXISTS, binders, body, t.BOOL)
        # `exists` could stop before a range error or after it, which would rule out symmetry.
        return apply(Op.IN, x.TRUE, x.Fold(x.Quantifier.SET, binders, body, t.Set(t.BOOL)))

    def _loop(self, loop: s.For, rest: s.Block, values: Values, finish: _Finish) -> x.Expr:
        """Turn a loop into `forall`, if each iteration gives the final values to its own map entries."""
        key = x.Local(loop.name, loop.type)
        written = s.assigned(loop.body)
        if written & s.assigned(rest) or not _has_independent_iterations(loop, values):
            raise InexpressibleError

        def compare(end: Values) -> x.Expr:
            pairs = ((end[name], self._after[name]) for name in sorted(written))
            return conj(*(x.equal(get(a, key), get(b, key)) for a, b in pairs))

        each = self._run(loop.body, values, compare)
        if loop.domain != x.whole(loop.type):
            is_visited = apply(Op.IN, key, _read(loop.domain, values))
            each = x.Cond(is_visited, each, compare(values), t.BOOL)
        final_values = {name: self._after[name] for name in written}
        later = self._run(rest, {**values, **final_values}, finish)
        return conj(quantify(x.Quantifier.FORALL, [ranging(key)], each), later)


def _find_final_store(chosen: x.Local, domain: x.Expr, rest: s.Block) -> x.Global | None:
    """Return the variable `v` if a `pick` is followed by `v := chosen`, and `v` keeps that value."""
    match rest:
        case (s.Assign(s.Place(variable, ()), value), *_) if value == chosen:
            if domain.type == t.Set(variable.type) and variable.name not in s.assigned(rest[1:]):
                return variable
    return None


def _has_independent_iterations(loop: s.For, values: Values) -> bool:
    """Return whether a loop visits a whole set, and uses the maps that it writes only at its element."""
    if loop.domain.type != t.Set(loop.type):
        return False
    if any(isinstance(statement, s.Leave) for statement in s.walk(loop.body)):
        return False
    written = s.assigned(loop.body)
    key_types = (t.parts(values[name].type)[0] for name in written)
    return is_partitioned(loop, written) and all(key_type == loop.type for key_type in key_types)


def _read(e: x.Expr, values: Values) -> x.Expr:
    if isinstance(e, x.Global):
        return values[e.name]
    return x.map_children(lambda child: _read(child, values), e)
