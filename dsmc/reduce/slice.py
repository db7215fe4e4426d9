"""Slicing (cone-of-influence reduction) for temporal properties.

A variable is relevant if a property or the `explore while` bound reads it, or if a statement or action
that stays does. The slice drops the assignments to all other variables, their history observers, and the
actions that then change nothing. Actions that share a fairness constraint stay or go together.
"""

from __future__ import annotations

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import head_of, list_conditions, variables_in
from dsmc.ir.ops import Op
from dsmc.ir.total import total


class Slice(Frozen):
    """A system without the variables that are irrelevant to its properties."""

    system: y.System
    left_out: tuple[str, ...]
    #: The properties that it may fail to decide, although it still has them.
    unchecked: frozenset[str] = frozenset()


def slice_with_fairness(system: y.System, *, may_fail: bool) -> Slice:
    """Return the slice for the system's properties. It does not preserve quiescence or deadlocks.

    If the system `may_fail`, assertions and code that could cause a range error stay, with all they read.
    """
    slicer = _Slicer(system, may_fail=may_fail)
    left_out = tuple(v.name for v in system.variables if v.name not in slicer.relevant)
    failures = (p.name for p in system.properties if isinstance(p, y.NoError | y.Assertion))
    unchecked = frozenset(() if may_fail else failures)
    return Slice(slicer.build() if left_out else system, left_out, unchecked)


class _Slicer:
    """Finds the relevant variables, and removes the others."""

    def __init__(self, system: y.System, *, may_fail: bool) -> None:
        self._system, self._may_fail = system, may_fail
        self._functions = {f.name: f for f in system.functions}
        self._safe_removals = taking(system)
        self.relevant = variables_in(list_conditions(system))
        size = -1
        while len(self.relevant) > size:
            size = len(self.relevant)
            self.relevant |= self._find_accessed(system.init)
            for action in self._list_kept_actions():
                self.relevant |= variables_in(head_of(action)) | self._find_accessed(action.body)

    def build(self) -> y.System:
        """Return the system with only the relevant variables."""
        system = self._system
        return replace(
            system,
            variables=tuple(v for v in system.variables if v.name in self.relevant),
            init=self._prune(system.init),
            actions=tuple(replace(a, body=self._prune(a.body)) for a in self._list_kept_actions()),
            channels=tuple(name for name in system.channels if name in self.relevant),
            observers=tuple(o for o in system.observers if o.variable in self.relevant),
        )

    def _list_kept_actions(self) -> list[y.Action]:
        """Return the needed actions, and those that share a fairness constraint with one."""
        actions = self._system.actions
        constraints = {a.owed or a.name for a in actions if self._is_needed(a)}
        return [a for a in actions if (a.owed or a.name) in constraints]

    def _is_needed(self, action: y.Action) -> bool:
        """Does a property observe the action, does it change a relevant variable, or can it fail?"""
        is_observed = any(
            isinstance(p, y.Transition) or (isinstance(p, y.Fires) and action.name in p.actions)
            for p in self._system.properties
        )
        is_writer = not self.relevant.isdisjoint(s.assigned(action.body))
        return is_observed or is_writer or self._can_action_fail(action)

    def _can_action_fail(self, action: y.Action) -> bool:
        return self._may_fail and (
            not all(total(e, self._functions) for e in head_of(action))
            or any(map(self._can_fail, s.walk(action.body)))
        )

    def _can_fail(self, st: s.Statement) -> bool:
        """Can the statement cause a range error, violate an assertion or loop forever?"""
        if not self._may_fail or isinstance(st, s.Mark) or st in self._safe_removals:
            return False
        is_total = all(total(e, self._functions) for e in s.exprs_of(st))
        return isinstance(st, s.While | s.Assert) or not is_total

    def _find_accessed(self, body: s.Block) -> set[str]:
        """Return the variables that the remaining statements read or write."""
        kept = [st for st in s.walk(body) if not (isinstance(st, s.Mark) or self._is_dropped(st))]
        assigned = {st.place.base.name for st in kept if isinstance(st, s.Assign)}
        return assigned | variables_in(e for st in kept for e in s.exprs_of(st))

    def _is_dropped(self, st: s.Statement) -> bool:
        """Is it a mark that reads an irrelevant variable, or a safe assignment to one?"""
        if isinstance(st, s.Assign):
            return st.place.base.name not in self.relevant and not self._can_fail(st)
        return isinstance(st, s.Mark) and not variables_in(s.exprs_of(st)) <= self.relevant

    def _prune(self, body: s.Block) -> s.Block:
        kept = (st for st in body if not self._is_dropped(st))
        return tuple(s.map_parts(st, lambda e: e, self._prune) for st in kept)


def taking(system: y.System) -> set[s.Statement]:
    """Return the statements that remove a message from the bag in which their action found it."""
    found: set[s.Statement] = set()
    others: set[s.Statement] = set()
    for action in system.actions:
        for st in s.walk(action.body):
            (found if _removes_chosen_message(st, action) else others).add(st)
    return found - others


def _removes_chosen_message(st: s.Statement, action: y.Action) -> bool:
    match st:
        case s.Assign(s.Place(bag, ()), x.Apply(Op.BAG_REMOVE, (x.Global() as old, x.Local(name)))):
            changes = (a for a in s.walk(action.body) if isinstance(a, s.Assign))
            first = next(a for a in changes if a.place.base == bag)
            chosen = any(p.name == name and p.domain == bag for p in action.params)
            return old == bag and chosen and first == st and _runs_once(st, action)
        case _:
            return False


def _runs_once(st: s.Statement, action: y.Action) -> bool:
    """Does the statement occur once in the action, and outside all loops?"""
    loops = (b for b in s.walk(action.body) if isinstance(b, s.For | s.While))
    looped = (inner for loop in loops for inner in s.walk(loop.body))
    return list(s.walk(action.body)).count(st) == 1 and st not in looped
