"""Slicing (cone-of-influence reduction).

A variable is relevant if a property or the `explore while` bound reads it, or if a statement or action
that stays does. The slice drops the assignments to all other variables, their history observers, and the
actions that then change nothing. Assertions and code that could cause a range error stay.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import chain

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import head_of, list_conditions, variables_in
from dsmc.ir.build import build_head, defined
from dsmc.ir.ops import Op
from dsmc.ir.total import total
from dsmc.reduce.declined import Remedy, decline

_FAILURES = (y.NoError, y.Assertion)


class Slice(Frozen):
    """A system without the variables that are irrelevant to its properties."""

    system: y.System
    left_out: tuple[str, ...]
    #: The properties that it may fail to decide, although it still has them.
    unchecked: frozenset[str] = frozenset()


def sliced(system: y.System, *, solve: bool = False) -> Slice:
    """Return the slice for the system's safety properties.

    With `solve`, the solver is asked whether the guards around a statement exclude its range errors.
    """
    for prop in system.properties:
        if isinstance(prop, (*y.AT_REST, y.Scenario, y.Temporal)):
            decline("slices", f"`{prop.name}` depends on every step", prop.span, Remedy.NONE)
            return Slice(system, ())
    found = _Slicer(system).build()
    if solve:
        smallest = _Slicer(system, may_fail=False, drops_tests=True)
        if len(smallest.build().left_out) > len(found.left_out):
            safe = _prove_safe(system, smallest.relevant)
            better = _Slicer(system, safe=safe, drops_tests=True).build()
            return max(found, better, key=lambda one: len(one.left_out))
    return found


def slice_with_fairness(system: y.System, *, may_fail: bool) -> Slice:
    """Return the slice for temporal properties. Actions that share a fairness constraint stay together.

    Unless the system `may_fail`, assertions and code that could cause a range error are dropped too.
    """
    found = _Slicer(system, may_fail=may_fail, is_fair=True).build()
    failures = (p.name for p in system.properties if isinstance(p, _FAILURES))
    return replace(found, unchecked=frozenset(() if may_fail else failures))


def group_by_slice(system: y.System) -> dict[tuple[str, ...], list[y.Property]]:
    """Group the safety properties by the variables that their own slices leave out, the fewest first.

    Assertions and `no_range_error` are part of every slice, so they are in no group.
    """
    failures = [p for p in system.properties if isinstance(p, _FAILURES)]
    groups: dict[tuple[str, ...], list[y.Property]] = {}
    for prop in system.properties:
        if not isinstance(prop, (*_FAILURES, *y.APART)):
            left_out = sliced(replace(system, properties=(prop, *failures))).left_out
            groups.setdefault(left_out, []).append(prop)
    return {left_out: groups[left_out] for left_out in sorted(groups, key=len)}


def order_by_slice(system: y.System) -> y.System:
    """Order the properties as earlier releases did: by group, if one slice contains all the others."""
    groups = group_by_slice(system)
    if any(not {*next(iter(groups))} <= {*left_out} for left_out in groups):
        return system
    failures = (p for p in system.properties if isinstance(p, _FAILURES))
    return replace(system, properties=(*chain(*groups.values()), *failures))


def group_properties(
    system: y.System, count_states: Callable[[Sequence[str]], int]
) -> list[frozenset[str]]:
    """Return groups of properties whose slices are smaller in total than the common one, or none.

    A slice that is part of another joins it. Every group has the assertions and `no_range_error`.
    `count_states` estimates the size of the slice that leaves out some variables.
    """
    failures = [p for p in system.properties if isinstance(p, _FAILURES)]
    others = [p for p in system.properties if not isinstance(p, (*_FAILURES, *y.APART))]
    if len(others) < 2 or system.observers or any(isinstance(p, y.AT_REST) for p in others):
        return []
    groups: dict[tuple[str, ...], set[str]] = {}
    for own, properties in group_by_slice(system).items():
        larger = next((other for other in groups if set(other) <= set(own)), own)
        groups.setdefault(larger, {p.name for p in failures}).update(p.name for p in properties)
    common = [name for name in next(iter(groups)) if all(name in other for other in groups)]
    if len(groups) == 1 or sum(map(count_states, groups)) >= count_states(common):
        return []
    return [frozenset(names) for names in reversed(groups.values())]


class _Slicer:
    """Finds the relevant variables, and removes the others.

    The `safe` statements are known not to fail. If it `drops_tests`, an `if` or `for` goes with its body.
    """

    def __init__(
        self,
        system: y.System,
        *,
        may_fail: bool = True,
        is_fair: bool = False,
        drops_tests: bool = False,
        safe: frozenset[s.Statement] = frozenset(),
    ) -> None:
        self._system, self._may_fail = system, may_fail
        self._is_fair, self._drops_tests = is_fair, drops_tests
        self._functions = system.functions_by_name
        self._safe = safe | taking(system)
        self.relevant = variables_in(list_conditions(system))
        size = -1
        while len(self.relevant) > size:
            size = len(self.relevant)
            self.relevant |= self._find_accessed(system.init)
            for action in self._list_kept_actions():
                self.relevant |= variables_in(head_of(action)) | self._find_accessed(action.body)

    def build(self) -> Slice:
        """Return the system with only the relevant variables."""
        system = self._system
        left_out = tuple(v.name for v in system.variables if v.name not in self.relevant)
        if not left_out:
            return Slice(system, ())
        rest = replace(
            system,
            variables=tuple(v for v in system.variables if v.name in self.relevant),
            init=self._prune(system.init),
            actions=tuple(replace(a, body=self._prune(a.body)) for a in self._list_kept_actions()),
            channels=tuple(name for name in system.channels if name in self.relevant),
            # The observer of a history that no code records has no variable, but properties still ask it.
            observers=tuple(o for o in system.observers if o.variable not in left_out),
        )
        return Slice(rest, left_out)

    def _list_kept_actions(self) -> list[y.Action]:
        """Return the needed actions, and those that share a fairness constraint with one."""
        actions = self._system.actions
        if not self._is_fair:
            return list(filter(self._is_needed, actions))
        constraints = {a.owed or a.name for a in actions if self._is_needed(a)}
        return [a for a in actions if (a.owed or a.name) in constraints]

    def _is_needed(self, action: y.Action) -> bool:
        """Does a property observe the action, does it change a relevant variable, or can it fail?"""
        is_observed = any(
            isinstance(p, y.Transition) or (isinstance(p, y.Fires) and action.name in p.actions)
            for p in self._system.properties
        )
        is_writer = not self.relevant.isdisjoint(s.assigned(action.body))
        statements = s.walk((*build_head(action), *action.body))
        return is_observed or is_writer or any(map(self._can_fail, statements))

    def _can_fail(self, st: s.Statement) -> bool:
        """Can the statement cause a range error, violate an assertion or loop forever?"""
        if not self._may_fail or isinstance(st, s.Mark) or st in self._safe:
            return False
        is_total = all(total(e, self._functions) for e in _list_evaluated(st))
        return isinstance(st, s.While | s.Assert) or not is_total

    def _find_accessed(self, body: s.Block) -> set[str]:
        """Return the variables that the remaining statements read or write."""
        kept = [st for st in s.walk(body) if not (isinstance(st, s.Mark) or self._is_dropped(st))]
        return variables_in(e for st in kept for e in _list_evaluated(st))

    def _is_dropped(self, st: s.Statement) -> bool:
        """Is it a mark that reads an irrelevant variable, or safe code that assigns only such?"""
        if isinstance(st, s.Assign):
            return st.place.base.name not in self.relevant and not self._can_fail(st)
        if isinstance(st, s.If | s.For) and self._drops_tests:
            inner = (one for block in s.blocks_of(st) for one in block)
            return all(map(self._is_dropped, inner)) and not self._can_fail(st)
        return isinstance(st, s.Mark) and not variables_in(s.exprs_of(st)) <= self.relevant

    def _prune(self, body: s.Block) -> s.Block:
        kept = (st for st in body if not self._is_dropped(st))
        return tuple(s.map_parts(st, lambda e: e, self._prune) for st in kept)


def _list_evaluated(st: s.Statement) -> list[x.Expr]:
    """Return the expressions of a statement, including the place that it assigns."""
    return [*s.exprs_of(st), *([st.place.value] if isinstance(st, s.Assign) else [])]


def _prove_safe(system: y.System, relevant: set[str]) -> frozenset[s.Statement]:
    """Return statements that never fail where they occur. Writers of `relevant` variables stay anyway."""
    from dsmc.smt.abstraction import Prover
    from dsmc.smt.interrupts import heeded

    functions = system.functions_by_name
    prover, safe, unsafe = Prover(system), set[s.Statement](), set(s.walk(system.init))
    with heeded():
        for action in system.actions:
            step = (*build_head(action), *action.body)
            for st in s.walk(step):
                partial = [e for e in _list_evaluated(st) if not total(e, functions)]
                is_candidate = isinstance(st, s.Assign | s.If | s.For | s.Let | s.Require)
                if partial and is_candidate and relevant.isdisjoint(s.assigned((st,))):
                    is_safe = prover.proves_within(step, [(st, defined(*partial))])
                    (safe if is_safe else unsafe).add(st)
    return frozenset(safe - unsafe)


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
            changes = s.find_all(action.body, s.Assign)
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
