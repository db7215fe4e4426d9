"""Finds the variables that C need not store, because they always have their type's default.

Example: if no transaction is serializable, lowering removes all code that mentions the variable
`conflicts` of a `Database`. It can be most of a state, and each step would copy, compare and rename it.

A variable is *unused* if:

1. no action, function or property mentions it;
2. the initialisation does not read it, and assigns nothing but the default (`_assigns_default`).

Only C omits such variables, and `Layout` puts them back into each state that Python reads. So the
system is the same for the other engines, for the variants of a check, and in the files of a trace.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.backends.codec import width
from dsmc.base.frozen import cache_on_node, replace
from dsmc.frontend.conditions import fold_constant
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import head_of, list_conditions, variables_in
from dsmc.ir.system import System, Transition


@cache_on_node
def choose_omitted(system: System) -> frozenset[str]:
    """Return the unused variables of fixed width among those that components hide."""
    hidden = [v for v in system.variables if v.is_hidden and v.is_in_component]
    packed = frozenset(v.name for v in hidden if t.fixed(v.type) and width(v.type))
    return select_unused(system, packed)


def select_unused(system: System, names: frozenset[str]) -> frozenset[str]:
    """Return those of some variables that are unused."""
    if not names:
        return names

    unused = names - variables_in(_list_expressions(system))
    for action in system.actions:
        unused -= s.assigned(action.body)
    for statement in system.init:
        written = unused & s.assigned((statement,))
        if written and not _assigns_default(statement, system):
            unused -= written
    return unused


def drop_variables(system: System, unused: frozenset[str]) -> System:
    """Return a system without some unused variables, and without their initialisation."""
    if not unused:
        return system
    variables = tuple(variable for variable in system.variables if variable.name not in unused)
    init = tuple(st for st in system.init if unused.isdisjoint(s.assigned((st,))))
    return replace(system, variables=variables, init=init)


def _list_expressions(system: System) -> Iterator[x.Expr]:
    yield from list_conditions(system)
    yield from (prop.initial for prop in system.properties if isinstance(prop, Transition))
    yield from (function.body for function in system.functions)
    yield from s.all_exprs(system.init)
    for action in system.actions:
        yield from head_of(action)
        yield from s.all_exprs(action.body)


def _assigns_default(statement: s.Statement, system: System) -> bool:
    """Return whether a statement only sets a whole variable to the default of its type."""
    if not isinstance(statement, s.Assign) or statement.place.path:
        return False
    constant = fold_constant(statement.value, system.functions_by_name, {})
    return constant is not None and constant.value == t.default(statement.place.type)
