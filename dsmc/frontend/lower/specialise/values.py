"""The values that the hidden variables of components may have.

Example: `level` starts as `read_committed`, and `level[me] := serializable` adds a second value. After an
assignment of anything but a constant, or to a part of an entry, the variable may have any value. So the
sets cover whatever the recorded assignments can store.
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.frontend.conditions import fold_constant
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.system import Variable
from dsmc.ir.total import Functions


class PossibleValues:
    """The values that have been found so far. They start as the initial ones, and only grow.

    The keys of a map are not distinguished. An *entry* is what a variable holds below all its maps, such
    as `level[me]` or `view[me][key]`. A variable that is no map is its own entry.
    """

    def __init__(self, variables: Iterable[Variable], functions: Functions) -> None:
        #: The values of each variable's entries. A variable that is missing may have any value.
        self.entries: dict[str, frozenset[t.Value]] = {}
        for variable in variables:
            if variable.is_hidden and variable.is_in_component and variable.start.domain is None:
                start = variable.start.value or x.Lit(t.default(variable.type), variable.type)
                if constant := fold_constant(start, functions, {}):
                    self.entries[variable.name] = _collect_entries(constant.value, variable.type)

    def record(self, assignment: s.Assign) -> None:
        """Add the values that an assignment to one of the variables in `entries` may store."""
        place = assignment.place
        value = assignment.value
        replaces_entries = all(isinstance(step, s.Key) for step in place.path)
        if replaces_entries and isinstance(value, x.Lit):
            self.entries[place.base.name] |= _collect_entries(value.value, place.type)
        else:
            del self.entries[place.base.name]

    def find_variable(self, e: x.Expr) -> str | None:
        """Return the variable of which an expression is an entry, if its values are known."""
        if isinstance(e.type, t.Map):
            return None
        while type(e) is x.Apply and e.op is Op.GET:
            e = e.args[0]
        return e.name if type(e) is x.Global and e.name in self.entries else None


def _collect_entries(value: t.Value, of: t.Type) -> frozenset[t.Value]:
    if not isinstance(of, t.Map):
        return frozenset({value})
    return frozenset().union(*(_collect_entries(inner, of.value) for inner in set(value)))
