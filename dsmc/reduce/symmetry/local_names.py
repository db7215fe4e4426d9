"""Keeps symmetry where a local name of a process holds a node or a symbol.

Outside its scope such a name is reset to the first value of its type, which singles that value out. Here it
becomes an option that is `none` instead. The two systems have the same states and steps, one to one.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.build import default
from dsmc.ir.names import OPTIONAL
from dsmc.ir.ops import Op
from dsmc.ir.system import map_action, map_property
from dsmc.reduce.symmetry.permute import is_fixed, names_in


def make_locals_optional(system: y.System) -> y.System:
    """The system with an option for each local name whose default would break symmetry."""
    for variable in system.variables:
        if variable.storage is y.Storage.LOCAL:
            first = t.default(variable.type)
            if not all(is_fixed(variable.type, first, of) for of in names_in(variable.type)):
                system = _Optional(system, variable).rewrite()
    return system


def is_optional_local(e: x.Expr, system: y.System) -> bool:
    """Is this the option that stands for a local name?"""
    while isinstance(e, x.Apply) and e.op is Op.GET:
        e = e.args[0]
    return isinstance(e, x.Global) and e.name in y.Purpose.OPTIONAL.select(system.variables)


class _Optional:
    def __init__(self, system: y.System, variable: y.Variable) -> None:
        self._system, self._name = system, variable.name
        code = (st for action in system.actions for st in s.walk(action.body))
        places = (st.place for st in code if isinstance(st, s.Assign))
        #: The number of keys: the node, and the thread if there are several.
        self._depth = max((len(p.path) for p in places if p.base.name == self._name), default=0)
        self._base = x.Global(self._name + OPTIONAL, _wrap(variable.type, self._depth))

    def rewrite(self) -> y.System:
        system = self._system
        old = system.variable(self._name)
        new = replace(old, name=self._base.name, type=self._base.type, start=y.Start())
        new = replace(new, purpose=y.Purpose.OPTIONAL, subject=old.name)
        variables = tuple(new if v is old else v for v in system.variables)
        actions = (replace(a, body=self._write(a.body)) for a in system.actions)
        return replace(
            system,
            variables=variables,
            init=self._write(system.init),
            actions=tuple(map_action(action, self._read) for action in actions),
            properties=tuple(map_property(prop, self._read) for prop in system.properties),
            within=self._read(system.within),
            expanded=self._read(system.expanded),
        )

    def _write(self, block: s.Block) -> s.Block:
        """Lowering follows each real assignment with a `set` mark. The others are resets."""
        marks = (st for st in block if isinstance(st, s.Mark) and st.kind == "set")
        is_set = any(self._name in variables_in(mark.args) for mark in marks)

        def rewrite(st: s.Statement) -> s.Statement:
            if not isinstance(st, s.Assign) or st.place.base.name != self._name:
                return s.map_parts(st, lambda e: e, self._write)
            place = s.Place(self._base, st.place.path)
            is_reset = st.value == default(st.place.type) and not is_set
            if is_reset or len(place.path) < self._depth:
                return s.Assign(place, default(place.type))
            return s.Assign(place, x.Make(place.type, (st.value,), 1)).at(st.span)

        return tuple(map(rewrite, block))

    def _read(self, e: x.Expr) -> x.Expr:
        """A name is never read outside its scope. The default only keeps the read total."""
        base, keys = e, list[s.Key]()
        while isinstance(base, x.Apply) and base.op is Op.GET:
            keys.insert(0, s.Key(base.args[1]))
            base = base.args[0]
        if not (
            isinstance(base, x.Global) and base.name == self._name and len(keys) == self._depth
        ):
            return x.map_children(self._read, e)
        stored = s.Place(self._base, tuple(keys)).value
        return x.Cond(x.IsCase(stored, 1), x.Field(stored, 1, 0, e.type), default(e.type), e.type)


def _wrap(type: t.Type, depth: int) -> t.Type:
    if depth and isinstance(type, t.Map):
        return t.Map(type.key, _wrap(type.value, depth - 1))
    return t.Option(type)
