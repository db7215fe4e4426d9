"""Splits a deferred effect into the values that its statement reads and the code that the commit runs.

Example: `on commit { paid += price }` stores `price` when the thread passes it, and reads `paid` at the
commit. So a later change of `price` has no effect, and two transactions do not lose each other's update.
An expression that can fail is evaluated at the commit, from stored operands, because a condition may
protect it.
"""

from __future__ import annotations

from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.lower.transactions.analysis import Effect
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import looked_at
from dsmc.ir.fresh import Fresh
from dsmc.ir.names import numbered, own
from dsmc.ir.protocol import Program
from dsmc.ir.system import Storage
from dsmc.ir.total import total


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
