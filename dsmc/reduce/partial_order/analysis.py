"""Computes the tables of stubborn sets for some properties of a system, with the solver."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.access import renamed
from dsmc.ir.connectives import alternatives, conjuncts
from dsmc.ir.simplify import simplify
from dsmc.ir.total import total
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.partial_order.sets import StubbornSets, Target, to_bits
from dsmc.reduce.partial_order.transitions import Transition, split_actions, split_conjunction
from dsmc.smt import scalar as sc
from dsmc.smt.independence import OutOfWorkError, Relations
from dsmc.smt.interrupts import heeded
from dsmc.smt.values import Unsupported
from dsmc.smt.workspace import cache_in_workspace

#: With more transitions that can be enabled, selecting a set costs more than it saves.
_MAX_REACHABLE = 256
#: A property with more alternatives is one condition.
_MAX_ALTERNATIVES = 256
_TOO_MANY = "the actions have too many instances"


class _DeclinedError(Exception):
    """The argument says why there are no stubborn sets."""


def find_stubborn_sets(system: y.System, names: Collection[str]) -> StubbornSets | None:
    """Return stubborn sets that preserve the named properties, or record why there are none.

    If the allowance of work runs out, a later call continues the analysis.
    """
    try:
        with heeded():
            return _Analysis(*_relate(system)).build(names)
    except _DeclinedError as error:
        decline("partial_order", str(error), NOWHERE, Remedy.NONE)
    except Unsupported as error:
        decline(
            "partial_order", f"the SMT encoding does not support {error.what}", NOWHERE, Remedy.NONE
        )
    except OutOfWorkError:
        decline("partial_order", "the analysis reached its budget", NOWHERE, Remedy.NONE)
    return None


@cache_in_workspace(1)
def _relate(system: y.System) -> tuple[y.System, list[Transition], Relations]:
    """Return the system with one action for each transition, the transitions, and their relations."""
    if (transitions := split_actions(system)) is None:
        raise _DeclinedError(_TOO_MANY)
    actions = [one.to_action(number) for number, one in enumerate(transitions)]
    parts = {
        whole.name: tuple(
            a.name for a, t in zip(actions, transitions, strict=True) if t.action is whole
        )
        for whole in system.actions
    }
    properties = tuple(renamed(prop, parts) for prop in system.properties)
    split = replace(system, actions=tuple(actions), properties=properties)
    guards = [x.conjunction([*one.guard]) for one in transitions]
    return split, transitions, Relations(split, guards, [one.head for one in transitions])


class _Analysis:
    """Builds the tables, which leave out the transitions that are never enabled."""

    def __init__(
        self, system: y.System, transitions: list[Transition], relations: Relations
    ) -> None:
        self._system, self._transitions, self._relations = system, transitions, relations
        self._functions = {f.name: f for f in system.functions}
        self._live = relations.list_reachable()
        if len(self._live) > _MAX_REACHABLE:
            raise _DeclinedError(_TOO_MANY)
        self._conditions: dict[x.Expr, int] = {}

    def build(self, names: Collection[str]) -> StubbornSets:
        """Return the tables for some properties."""
        relations, live = self._relations, self._live
        properties = [prop for prop in self._system.properties if prop.name in names]
        guards = tuple(self._number(self._transitions[n].guard) for n in live)
        targets = list(filter(None, map(self._find_target, properties)))
        decisions = {
            n: [f for p in properties for f in relations.find_decision(n, p)] for n in live
        }
        dependent = (
            self._pack(other for other in live if other != n and relations.is_dependent(n, other))
            | self._find_enablers(decisions[n])
            for n in live
        )
        return StubbornSets(
            replace(self._system, actions=tuple(self._system.actions[n] for n in live)),
            tuple(self._conditions),
            tuple(self._find_enablers([relations.may_hold(e)]) for e in self._conditions),
            guards,
            tuple(dependent),
            self._pack(n for n in live if decisions[n]),
            tuple(sorted(targets, key=lambda target: bool(target.keys))),
        )

    def _find_target(self, prop: y.Property) -> Target | None:
        relations, live = self._relations, self._live
        match prop:
            case y.Invariant(name, e) | y.Reachable(name, e):
                is_witness = isinstance(prop, y.Reachable)
                reached = relations.holds(e) if is_witness else sc.negated(relations.holds(e))
                is_stable = not self._can_make(sc.negated(reached))
                keys = self._select_moving(relations.list_finite(live)) if is_stable else 0
                # Where such a condition is not false, the state itself decides the property.
                otherwise = 0 if total(e, self._functions) else self._pack(live)
                ways = self._list_alternatives(e if is_witness else x.negation(e))
                return Target(name, ways, otherwise, keys, is_stable=bool(keys))
            case y.Quiescent(name, e) | y.NoDeadlock(name, e):
                kinds = {n: self._system.actions[n].origin.kind for n in live}
                is_rest = isinstance(prop, y.Quiescent)
                busy = (
                    n for n, kind in kinds.items() if (kind.is_work if is_rest else kind.is_own)
                )
                ways = self._list_alternatives(x.negation(e))
                return Target(name, ways, self._pack(live), self._select_moving(busy))
        return None

    def _list_alternatives(self, e: x.Expr) -> tuple[tuple[int, ...], ...]:
        split = (
            split_conjunction(conjuncts(one), self._functions) for one in alternatives(simplify(e))
        )
        distinct = list({frozenset(conditions): conditions for conditions in split}.values())
        kept = distinct if len(distinct) <= _MAX_ALTERNATIVES else [(e,)]
        return tuple(self._number(self._join_if_inductive(conditions)) for conditions in kept)

    def _join_if_inductive(self, conditions: tuple[x.Expr, ...]) -> tuple[x.Expr, ...]:
        """A conjunction that no step makes true needs no transition, although each part may."""
        whole = x.conjunction([*conditions])
        return conditions if self._can_make(self._relations.may_hold(whole)) else (whole,)

    def _can_make(self, formula: sc.Truth) -> bool:
        return next(self._relations.list_enablers(formula, self._live), None) is not None

    def _number(self, conditions: Sequence[x.Expr]) -> tuple[int, ...]:
        return tuple(self._conditions.setdefault(e, len(self._conditions)) for e in conditions)

    def _select_moving(self, numbers: Iterable[int]) -> int:
        return self._pack(filter(self._relations.always_moves, numbers))

    def _find_enablers(self, formulas: Iterable[sc.Truth]) -> int:
        return self._pack(n for f in formulas for n in self._relations.list_enablers(f, self._live))

    def _pack(self, numbers: Iterable[int]) -> int:
        """Return a set of transitions in the numbering of the tables."""
        members = set(numbers)
        return to_bits(place for place, number in enumerate(self._live) if number in members)
