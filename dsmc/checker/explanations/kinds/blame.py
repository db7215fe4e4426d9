"""Splits a property into one for each statement that may break it, so that any engine can find them all.

Take `invariant fits { sold <= 1 }`. If `sold += 1` is the third assignment to a variable that `fits` reads,
this code follows it:

    if sold <= 1 { blamed := 0 } else if blamed == 0 { blamed := 3 }

The property for that statement is `blamed != 3 or sold <= 1`. Every violation of `fits` violates exactly one
such property, because `blamed` has exactly one value. No other code reads `blamed`, so the runs are the same.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import NamedTuple, TypeAlias

from dsmc.base.frozen import replace
from dsmc.checker.details import Kind, classify_write, name_handler
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.build import assign, conj, implies, internal, read
from dsmc.ir.names import own
from dsmc.ir.traversal import map_blocks

BLAMED = own("blamed")
Conditional: TypeAlias = y.Invariant | y.Transition | y.Quiescent


class Split(NamedTuple):
    """A system with a further property for each kind, and the number of each such property.

    A value of `BLAMED` is a position among the kinds.
    """

    system: y.System
    kinds: dict[Kind, int]


def split_assertion(system: y.System, prop: y.Assertion) -> Split:
    """Give each handler that contains an assertion its own copy, so that a search finds a run for each.

    Several handlers share one assertion if they call the same procedure.
    """
    kinds: dict[Kind, int] = {}
    properties = list(system.properties)
    last_assertion = max(other.number for other in properties if isinstance(other, y.Assertion))

    def copy_assertion(kind: Kind, statement: s.Statement) -> s.Block:
        if not (isinstance(statement, s.Assert) and statement.number == prop.number):
            return ()
        if kind not in kinds:
            kinds[kind] = len(properties)
            properties.append(y.Assertion(own(f"kind {len(kinds)}"), last_assertion + kinds[kind]))
        return (replace(statement, number=last_assertion + kinds[kind]),)

    actions = []
    for action in system.actions:
        copy = partial(copy_assertion, Kind(name_handler(action.origin)))
        actions.append(replace(action, body=_insert_after(action.body, copy)))
    return Split(replace(system, actions=tuple(actions), properties=tuple(properties)), kinds)


def split_condition(system: y.System, prop: Conditional, *, is_exact: bool) -> Split:
    """Split a property into one for each assignment that may break it, so that a search finds a run for each.

    A ghost variable records the assignment after which the condition stays false. That evaluates the
    condition in the middle of steps, where it may be undefined. Unless the split `is_exact`, it therefore
    blames the last assignment to a variable that the condition reads.
    """
    return _Splitter(system, prop, is_exact=is_exact).split()


class _Splitter:
    def __init__(self, system: y.System, prop: Conditional, *, is_exact: bool) -> None:
        self._system = system
        self._prop = prop
        self._is_exact = is_exact
        self._watched = looked_at([prop.expr], system.functions_by_name)
        self._kinds = self._list_kinds()
        self._blame = internal(BLAMED, t.Int(0, len(self._kinds)))

        #: The local names that hold the values for `old`.
        self._old_values: dict[str, x.Global] = {}
        fresh = {name: own(f"blame.{name}") for name in x.bound_in(prop.expr)}
        self._condition = self._replace_old(x.renamed(prop.expr, fresh))
        #: Whether the condition was true before the step, and the blame at that time.
        self._held_before = x.Local(own("blame held"), t.BOOL)
        self._blame_before = x.Local(own("blame earlier"), self._blame.type)

    def _list_kinds(self) -> list[Kind]:
        """List what can be blamed: nothing (`Kind()`), or an assignment to what the property reads."""
        kinds = [Kind()]
        for action in self._system.actions:
            if isinstance(self._prop, y.Transition):  # a step can violate it by writing nothing
                kinds.append(Kind(name_handler(action.origin)))
            for statement in s.walk(action.body):
                if isinstance(statement, s.Assign) and statement.place.base.name in self._watched:
                    kinds.append(classify_write(action.origin, statement))
        return list(dict.fromkeys(kinds))

    def _replace_old(self, e: x.Expr) -> x.Expr:
        """Replace each `old(v)` by a local name, to which the step will first save the value of `v`."""
        if isinstance(e, x.Global) and e.old:
            name = own(f"blame old.{e.name}")
            self._old_values[name] = replace(e, old=False)
            return x.Local(name, e.type)
        return x.map_children(self._replace_old, e)

    def split(self) -> Split:
        """Return the system with a variable for the blame, and one property for each of its values."""
        system = self._system
        prop = self._prop
        properties = list(system.properties)
        numbers = {}
        for kind in self._kinds:
            numbers[kind] = len(properties)
            name = own(f"kind {len(numbers)}")
            properties.append(type(prop)(name, implies(self._build_is_blamed(kind), prop.expr)))

        # End each run at its violation: what follows is a consequence, and no other bug.
        within = system.within
        if isinstance(prop, y.Invariant):
            within = conj(within, prop.expr)
        elif isinstance(prop, y.Transition) and self._is_exact:
            nothing_is_blamed = self._build_is_blamed(Kind())
            within = conj(within, nothing_is_blamed)

        instrumented = replace(
            system,
            variables=(*system.variables, self._blame),
            actions=tuple(map(self._instrument, system.actions)),
            properties=tuple(properties),
            within=within,
        )
        return Split(instrumented, numbers)

    def _instrument(self, action: y.Action) -> y.Action:
        """Make an action update the blame after each assignment to a variable that the property reads."""

        def update_after(statement: s.Statement) -> s.Block:
            if isinstance(statement, s.Assign) and statement.place.base.name in self._watched:
                return (self._build_update(classify_write(action.origin, statement)),)
            return ()

        prologue: list[s.Statement] = []
        may_change = not s.assigned(action.body).isdisjoint(self._watched)
        if isinstance(self._prop, y.Transition):
            # Save the values for `old`. A step can violate such a property by writing nothing.
            prologue += (s.Let(name, value) for name, value in self._old_values.items())
            prologue.append(self._build_update(Kind(name_handler(action.origin))))
        elif isinstance(self._prop, y.Quiescent) and self._is_exact and may_change:
            prologue.append(s.Let(self._held_before.name, self._condition))
            prologue.append(s.Let(self._blame_before.name, read(self._blame)))
        return replace(action, body=(*prologue, *_insert_after(action.body, update_after)))

    def _build_update(self, kind: Kind) -> s.Statement:
        """Return the statement that updates the blame after an assignment of this kind.

        If the condition is true, nothing is blamed. If it has just become false, this kind is.
        """
        blamed = self._encode_kind(kind)
        if not self._is_exact:
            return assign(self._blame, blamed)
        if isinstance(self._prop, y.Quiescent):
            # A step that changes nothing else must not change the blame, or it would count as work.
            blamed = x.Cond(self._held_before, blamed, self._blame_before, self._blame.type)
        acquit = assign(self._blame, self._encode_kind(Kind()))
        accuse = s.If(self._build_is_blamed(Kind()), (assign(self._blame, blamed),))
        return s.If(self._condition, (acquit,), (accuse,))

    def _encode_kind(self, kind: Kind) -> x.Expr:
        """Return the value of the blame variable that stands for a kind."""
        return x.Lit(self._kinds.index(kind), self._blame.type)

    def _build_is_blamed(self, kind: Kind) -> x.Expr:
        return x.equal(read(self._blame), self._encode_kind(kind))


def _insert_after(block: s.Block, added: Callable[[s.Statement], s.Block]) -> s.Block:
    """Return a block with further code after its statements, at any depth."""
    statements: list[s.Statement] = []
    for statement in block:
        statements.append(map_blocks(statement, partial(_insert_after, added=added)))
        statements += added(statement)
    return tuple(statements)
