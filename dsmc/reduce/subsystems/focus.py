"""Lets only one subsystem move in each run, where subsystems share nothing that they change.

An initial choice names the subsystem. If each property can be violated by one subsystem alone, the states of
the subsystems then add up instead of multiplying. docs/design/reductions.md has the argument.
"""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, looked_at, reads_state
from dsmc.ir.build import apply, assign, conj, implies, internal, read
from dsmc.ir.labels import label_variable
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.total import total
from dsmc.reduce.budgets import is_only_spent
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.subsystems.ownership import Access, Extent, Ownership, Use

_SWITCH = "subsystems"


class Focused(Frozen):
    """A system in which one member of the type `key` moves."""

    system: y.System
    key: t.Type


class _DependentError(Exception):
    """Something involves several subsystems. The arguments are the reason and its place."""


def focus_on_one(system: y.System, properties: Sequence[y.Property]) -> Focused | None:
    """Return a system that decides the given properties one subsystem at a time, if there is one."""
    types = (of.key for v in system.variables for of in t.inside(v.type) if isinstance(of, t.Map))
    names = (of for of in (*system.roles, *types) if isinstance(of, t.Role | t.Symbols | t.Enum))
    keys = sorted(dict.fromkeys(names), key=lambda of: -t.names_count(of))
    if system.within != x.TRUE:
        decline(
            _SWITCH, "`explore while` may depend on all subsystems", system.within.span, Remedy.NONE
        )
        return None
    for key in (key for key in keys if t.names_count(key) > 1):
        try:
            if focused := _Focus(system, properties, key).apply():
                return Focused(focused, key)
        except _DependentError as error:
            decline(
                _SWITCH,
                f"the members of {t.show(key)} are dependent: {error.args[0]}",
                error.args[1],
                Remedy.NONE,
            )
    return None


class _Focus:
    def __init__(self, system: y.System, properties: Sequence[y.Property], key: t.Type) -> None:
        self._system, self._properties = system, properties
        self._ownership = Ownership(system, key)
        self._functions = {function.name: function for function in system.functions}
        self._checks_rest = any(isinstance(prop, y.AT_REST) for prop in properties)
        self._focus = replace(internal(own("focus"), key), start=y.Start(None, x.whole(key)))
        self._flags = self._find_flags()

    def apply(self) -> y.System | None:
        """Return None if no step belongs to a subsystem. Raises `_DependentError`."""
        system, key = self._system, self._ownership.key
        actions = tuple(map(self._restrict_action, system.actions))
        if actions == system.actions:
            return None
        chosen = x.Local(own("focused"), key)
        choice = s.Pick(chosen.name, key, x.whole(key)), assign(self._focus, chosen)
        return replace(
            system,
            variables=(*system.variables, self._focus),
            init=followed_by(system.init, *choice),
            actions=actions,
            properties=tuple(
                self._restrict_property(prop) if prop in self._properties else prop
                for prop in system.properties
            ),
        )

    def _find_flags(self) -> set[str]:
        """The variables that steps only set to true and never read, such as the alarm of a monitor."""
        flags = {variable.name for variable in self._system.variables if variable.type == t.BOOL}
        for action in self._system.actions if flags else ():
            code = [st for st in s.walk(action.body) if not isinstance(st, s.Mark)]
            used = (*head_of(action), *(e for st in code for e in s.exprs_of(st)))
            flags.difference_update(looked_at(used, self._functions))
            flags -= {
                st.place.base.name for st in code if isinstance(st, s.Assign) and st.value != x.TRUE
            }
        return flags

    # ------------------------------------------------------------ steps

    def _restrict_action(self, action: y.Action) -> y.Action:
        accesses = list(dict.fromkeys(self._ownership.list_accesses(action)))
        divided = [access for access in accesses if access.owner is not Extent.SHARED]
        if not divided:
            return action
        owner = divided[0].owner
        obstacle = self._find_obstacle(action, accesses, divided)
        if obstacle is None:
            assert not isinstance(owner, Extent)
            return replace(action, guard=conj(action.guard, x.equal(owner, read(self._focus))))
        # A step that reads only shared variables does the same to each subsystem, whichever moves.
        uses = {access.use for access in divided}
        may_hide_rest = self._checks_rest and action.origin.kind.is_own and Use.WRITE in uses
        if Use.READ in uses or may_hide_rest:
            raise _DependentError(f"`{action.origin.title}` {obstacle}", action.origin.span)
        return action

    def _find_obstacle(
        self, action: y.Action, accesses: Sequence[Access], divided: Sequence[Access]
    ) -> str | None:
        """Say why a step does not belong to one subsystem that its parameters determine."""
        owner = divided[0].owner
        for access in divided:
            if access.owner is Extent.SEVERAL or access.owner != owner:
                owners = {one.owner for one in divided if one.variable == access.variable}
                if Extent.SEVERAL in owners or len(owners) > 1:
                    return f"may use {self._label(access)} of several subsystems in one step"
                first, second = self._label(divided[0]), self._label(access)
                return f"may use {first} of one subsystem and {second} of another"
        assert not isinstance(owner, Extent)
        is_given = x.free_names(owner) <= {param.name for param in action.params}
        if not is_given or reads_state(owner) or not total(owner, self._functions):
            return "chooses one of them while it runs"
        for access in accesses:
            is_shared = access.owner is Extent.SHARED and access.use is not Use.READ
            if is_shared and not (
                access.variable in self._flags or self._is_fault_budget(access.variable)
            ):
                return f"changes {self._label(access)}, which they share"
        return None

    def _is_fault_budget(self, name: str) -> bool:
        """Is it a budget of which more never disables a step, nor keeps the system from resting?"""
        own_steps = (action for action in self._system.actions if action.origin.kind.is_own)
        return (
            name in y.Purpose.BUDGET.select(self._system.variables)
            and is_only_spent(self._system, self._system.variable(name))
            and not any(name in s.assigned(action.body) for action in own_steps)
        )

    def _label(self, access: Access) -> str:
        """Quote a variable's name, but not a description such as "faults of Server"."""
        label = label_variable(self._system.variable(access.variable))
        return label if " " in label else f"`{label}`"

    # ------------------------------------------------------------ properties

    def _restrict_property(self, prop: y.Property) -> y.Property:
        try:
            match prop:
                case y.Invariant(_, e) | y.Quiescent(_, e) | y.Reachable(_, e):
                    sought = isinstance(prop, y.Reachable)
                    return replace(prop, expr=self._restrict(e, sought=sought))
                case y.NoDeadlock(_, final):
                    return replace(prop, final=self._restrict(final, sought=False))
                case y.Assertion() | y.NoError() | y.Fires():
                    return prop
        except _DependentError:
            pass
        raise _DependentError(f"`{prop.name}` may depend on several of them", prop.span)

    def _list_owners(self, e: x.Expr) -> set[x.Expr | Extent]:
        accesses = self._ownership.list_reads(e)
        owners = {Extent.SEVERAL if a.variable in self._flags else a.owner for a in accesses}
        return owners - {Extent.SHARED}

    def _restrict(self, e: x.Expr, *, sought: bool) -> x.Expr:
        """Return a condition on the moving subsystem. Wherever `e` has the `sought` value, so has the
        result for some subsystem. Raises `_DependentError`.
        """
        match list(self._list_owners(e)), e:
            case [], _:
                return e
            case [x.Local() | x.Lit() as owner], _ if x.free_names(owner).isdisjoint(x.bound_in(e)):
                moves = x.equal(owner, read(self._focus))
                return conj(moves, e) if sought else implies(moves, e)
            case _, x.Global(name) if sought and name in self._flags:
                return e
            case _, x.Apply(Op.NOT, (inner,)):
                return x.negation(self._restrict(inner, sought=not sought))
            case _, x.Apply(Op.IMPLIES, (premise, conclusion)):
                return self._restrict(implies(premise, conclusion), sought=sought)
            case _, x.Apply(Op.AND | Op.OR as op, parts) if (op is Op.OR) == sought or (
                sum(bool(self._list_owners(part)) for part in parts) == 1
            ):
                return apply(op, *(self._restrict(part, sought=sought) for part in parts))
            case _, x.Fold(quantifier, (first, *rest), body) if quantifier is (
                x.Quantifier.EXISTS if sought else x.Quantifier.FORALL
            ) and not self._list_owners(first.domain):
                inner = x.Fold(quantifier, tuple(rest), body, t.BOOL) if rest else body
                inner = (conj if sought else implies)(first.where, inner)
                binder = replace(first, where=x.TRUE)
                return x.Fold(quantifier, (binder,), self._restrict(inner, sought=sought), t.BOOL)
        raise _DependentError
