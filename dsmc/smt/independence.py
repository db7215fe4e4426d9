"""Decides how the transitions of a system affect each other. An undecided query counts as an effect.

Each transition is executed symbolically once, from an arbitrary state. A *cell* is one scalar of that
state. The state after two transitions is obtained by substituting for the cells that the first writes.
Variables that no action assigns keep their initial values.

Example: `seen += 1` and `seen += 2` on a set write different cells, so they are independent. `x := 1` and
`x := 2` are dependent, because their two orders differ. The arbitrary state includes every reachable one, so
an independence that is proved there holds in every run.
"""

from __future__ import annotations

import functools
from collections.abc import Iterator, Sequence

from dsmc.base.frozen import replace
from dsmc.base.work import add_work, is_out_of_work
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.smt import scalar as sc
from dsmc.smt import values as v
from dsmc.smt.linear.constraints import is_finite
from dsmc.smt.queries import Queries
from dsmc.smt.replacing import Mentions, Replaced
from dsmc.smt.sampling import Samples
from dsmc.smt.scalar import Scalar, Truth
from dsmc.smt.steps import State, Steps, Way

#: Z3's resource limit for one query, and the work of a query that this unit leaves out.
_EFFORT = 400_000
_QUERY_WORK = 3e-4
#: Samples remember each term that they evaluate, so they are renewed after this many queries.
_SAMPLED_QUERIES = 500


class OutOfWorkError(Exception):
    """The allowance of work is used up. The answers so far are remembered."""


def _raise_if_out_of_work() -> None:
    if is_out_of_work():
        raise OutOfWorkError


class Effect:
    """One path through a transition: when it is `taken`, and the new values of the cells that it writes."""

    def __init__(self, way: Way, changes: dict[Scalar, Scalar], mentions: Mentions) -> None:
        self.way = way
        self.taken = way.taken
        self.changes = changes
        #: The cells that it reads and writes, as bit sets.
        self.reads = mentions.all((self.taken, *changes.values()))
        self.writes = mentions.all(changes)
        #: Turns a term about the state after the step into one about the state before it.
        self.after = Replaced(mentions, changes).of

    def overlaps(self, other: Effect) -> bool:
        """Return whether either effect writes a cell that the other uses."""
        return bool(other.writes & (self.reads | self.writes) or self.writes & other.reads)


class Relations:
    """Answers questions about the actions of a system, by number. They have no parameters.

    `guards` hold wherever the actions have a step or a range error, and `heads` are the statements
    that they summarise. Raises `Unsupported` and `OutOfWorkError`.
    """

    def __init__(
        self, system: y.System, guards: Sequence[x.Expr], heads: Sequence[s.Block]
    ) -> None:
        self._system = system
        self._guards = guards
        self._heads = heads
        self._steps = Steps(system, v.Fresh(), _raise_if_out_of_work)
        self._mentions = Mentions()
        self._queries = Queries(_EFFORT)
        self._query_count = 0

        # All questions are about one arbitrary state. But a variable that no action assigns, and that has
        # a single initial value, has that value in every reachable state.
        self._initial_paths = self._steps.initial("start.")
        self._assigned = [s.assigned(action.body) for action in system.actions]
        initial = self._initial_paths[0].state if len(self._initial_paths) == 1 else {}
        unchanged = initial.keys() - frozenset().union(*self._assigned)
        constants = {name: initial[name] for name in unchanged if _is_constant(initial[name])}
        self._state = {**self._steps.any_state("state."), **constants}

        # If the allowance of work runs out, the caller later starts again and repeats its questions.
        self._is_possible = functools.cache(self._solve)
        self._list_effects = functools.cache(self._execute)
        self._encode = functools.cache(lambda e: self._steps.truth(e, self._state))
        self._can_make_true = functools.cache(self._ask_can_make_true)
        self.is_dependent = functools.cache(self._ask_is_dependent)

    def may_hold(self, e: x.Expr) -> Truth:
        """Return the formula which says that a condition is true or undefined in the current state."""
        value, error = self._encode(e)
        return sc.either((value, error))

    def holds(self, e: x.Expr) -> Truth:
        """Return the formula which says that a condition is defined and true in the current state."""
        value, error = self._encode(e)
        return sc.both((value, sc.negated(error)))

    def list_reachable(self) -> list[int]:
        """Return the actions whose guard may hold initially, or after a step of such an action.

        No other action is ever enabled: its guard starts false, and no step that can be taken makes it
        true.
        """
        reachable = [number for number, guard in enumerate(self._guards) if self._may_start(guard)]
        for enabler in reachable:  # the list grows meanwhile
            for number, guard in enumerate(self._guards):
                if number not in reachable and self._can_make_true(enabler, self.may_hold(guard)):
                    reachable.append(number)
        return sorted(reachable)

    def list_enablers(self, formula: Truth, among: Sequence[int]) -> Iterator[int]:
        """Yield the actions that can make a false formula true."""
        return (number for number in among if self._can_make_true(number, formula))

    def find_decision(self, number: int, prop: y.Property) -> list[Truth]:
        """Return the conditions under which a step of the action itself violates or satisfies a property.

        For example, it may have a range error, or fail an assertion. Impossible conditions are left out. A
        property of states, such as an invariant, has none.
        """
        formulas: list[Truth] = []
        for effect in self._list_effects(number):
            match prop:
                case y.NoError():
                    formulas.append(effect.way.error)
                case y.Assertion(_, assertion):
                    failures = effect.way.failed
                    fails = sc.either(when for failed, when in failures if failed == assertion)
                    formulas.append(sc.both((effect.taken, fails)))
                case y.Fires(_, names) if self._system.actions[number].name in names:
                    formulas.append(effect.taken)
                case y.Transition(_, e):
                    value, error = self._steps.truth(e, effect.way.state, self._state)
                    is_violated = sc.either((sc.negated(value), error))
                    formulas.append(sc.both((effect.taken, is_violated)))
        return [formula for formula in formulas if self._is_possible(formula)]

    def always_moves(self, number: int) -> bool:
        """Return whether the action can change the state wherever its leading picks and tests succeed."""
        head_only = replace(self._system.actions[number], body=self._heads[number])
        head_succeeds = sc.either(way.taken for way in self._run(number, head_only))
        changes_state = sc.either(
            sc.both((effect.taken, sc.negated(self._encode_unchanged(number, effect.way.state))))
            for effect in self._list_effects(number)
        )
        is_stuck = sc.both((head_succeeds, sc.negated(changes_state)))
        return not self._is_possible(is_stuck)

    def list_finite(self, among: Sequence[int]) -> list[int]:
        """Return those of some actions that no run takes infinitely often.

        A *cell* is one integer or flag of the state. If all actions move a bounded cell in one direction
        only, it changes finitely often. So an action that changes such a cell in each step eventually
        stops. The argument is then repeated without those actions.
        """
        unproved = set(among)
        cells: list[Scalar] = []
        for variable in self._system.variables:
            cells += _list_measures(variable.type, self._state[variable.name])

        while True:
            effects = [
                effect for number in sorted(unproved) for effect in self._list_effects(number)
            ]
            monotonic = {cell for cell in cells if self._is_monotonic(cell, effects)}
            finite = {
                number for number in sorted(unproved) if self._always_changes_any(number, monotonic)
            }
            if not finite:
                return [number for number in among if number not in unproved]
            unproved -= finite

    # ------------------------------------------------------------ queries

    def _solve(self, formula: Truth) -> bool:
        """Return whether a formula is satisfiable or undecided. Raises `OutOfWorkError`."""
        if not sc.known(formula):  # a constant costs no work
            _raise_if_out_of_work()
            add_work(_QUERY_WORK)
            self._query_count += 1
            if self._query_count % _SAMPLED_QUERIES == 0:
                self._queries.samples = Samples()  # this frees the terms that they remember
        return self._queries.is_possible(formula)

    def _may_start(self, guard: x.Expr) -> bool:
        """Return whether a guard may be true or undefined in some initial state."""

        def starts_with_guard(path: Way) -> Truth:
            is_taken = path.taken
            value, error = self._steps.truth(guard, path.state)
            return sc.both((is_taken, sc.either((value, error))))

        return self._is_possible(sc.either(map(starts_with_guard, self._initial_paths)))

    def _ask_can_make_true(self, number: int, formula: Truth) -> bool:
        """Return whether a step of the action may lead from a state where a formula is false to one with it.

        Only the paths that write something that the formula reads need to be considered.
        """
        reads = self._mentions.of(formula)
        writers = (effect for effect in self._list_effects(number) if effect.writes & reads)
        true_after = sc.either(sc.both((effect.taken, effect.after(formula))) for effect in writers)
        if true_after is False:
            return False
        return self._is_possible(sc.both((sc.negated(formula), true_after)))

    def _ask_is_dependent(self, number: int, other: int) -> bool:
        """Return whether, where an action is enabled, the other may disable it or not commute with it.

        The solver is asked only about the paths of which one writes something that the other uses.
        """
        guard = self.may_hold(self._guards[number])
        for theirs in self._list_effects(other):
            ours = [effect for effect in self._list_effects(number) if effect.overlaps(theirs)]
            if not (ours or theirs.writes & self._mentions.of(guard)):
                continue  # this path touches neither our paths nor our guard
            both_enabled = sc.both((guard, theirs.taken))
            if both_enabled is False:
                continue
            disables = sc.negated(theirs.after(guard))
            conflicts = [disables, *(_encode_conflict(our, theirs) for our in ours)]
            if self._is_possible(sc.both((both_enabled, sc.either(conflicts)))):
                return True
        return False

    def _is_monotonic(self, cell: Scalar, effects: Sequence[Effect]) -> bool:
        """Return whether some steps change a flag or integer in one direction only, and towards a bound.

        It can then change only finitely often. Every integer has a lower bound, but not always an upper
        one.
        """
        writes = [
            (effect.taken, effect.changes[cell]) for effect in effects if cell in effect.changes
        ]

        def can_lower(taken: Truth, old: Scalar, new: Scalar) -> bool:
            is_lower = sc.both((old, sc.negated(new))) if sc.is_truth(cell) else sc.less(new, old)
            return self._is_possible(sc.both((taken, is_lower)))

        has_upper_bound = sc.is_truth(cell) or is_finite(cell.ends[1])
        if has_upper_bound and not any(can_lower(taken, cell, new) for taken, new in writes):
            return True
        # A rise is a fall with the two values swapped.
        can_rise = any(can_lower(taken, new, cell) for taken, new in writes)
        return not can_rise

    def _always_changes_any(self, number: int, cells: set[Scalar]) -> bool:
        """Return whether every step of the action changes at least one of some flags or integers."""

        def keeps_all(effect: Effect) -> Truth:
            kept = [sc.same(cell, new) for cell, new in effect.changes.items() if cell in cells]
            return sc.both((effect.taken, *kept))

        return not self._is_possible(sc.either(map(keeps_all, self._list_effects(number))))

    # ------------------------------------------------------------ encoding

    def _run(self, number: int, action: y.Action) -> list[Way]:
        """Return the symbolic paths through an action. Its choices get names that no other action uses."""
        return self._steps.by(action, self._state, {}, f"step{number}.")

    def _execute(self, number: int) -> list[Effect]:
        """Run an action symbolically, and return for each path the flags and integers that it overwrites."""
        effects = []
        for way in self._run(number, self._system.actions[number]):
            changes: dict[Scalar, Scalar] = {}
            for name in sorted(self._assigned[number]):
                cells = v.pairs(self._get_type(name), self._state[name], way.state[name])
                # Skip the constants, and the parts that are still the very same term.
                changes |= {old: new for old, new in cells if not sc.known(old) and old is not new}
            effects.append(Effect(way, changes, self._mentions))
        return effects

    def _encode_unchanged(self, number: int, state: State) -> Truth:
        """Return the formula which says that `state`, reached by the action, equals the state before it."""
        names = sorted(self._assigned[number])
        return sc.both(v.equal(self._get_type(n), self._state[n], state[n]) for n in names)

    def _get_type(self, name: str) -> t.Type:
        return self._system.variable(name).type


def _is_constant(value: v.Symbolic) -> bool:
    return all(map(sc.known, v.leaves(value)))


def _encode_conflict(ours: Effect, theirs: Effect) -> Truth:
    """Return the condition, on the state before both, under which two steps do not commute.

    They commute if ours is enabled both before and after theirs, theirs is enabled after ours, and both
    orders give the same values. A state in which ours is enabled in neither order does not count.
    """
    # `step.after(term)` is the value of a term after the step, in terms of the state before it.
    enabled_after = theirs.after(ours.taken)
    conditions = [ours.taken, enabled_after, ours.after(theirs.taken)]
    for cell in ours.changes | theirs.changes:
        if_ours_is_last = theirs.after(ours.changes.get(cell, cell))
        if_theirs_is_last = ours.after(theirs.changes.get(cell, cell))
        conditions.append(sc.same(if_ours_is_last, if_theirs_is_last))
    commute = sc.both(conditions)
    enabled_in_some_order = sc.either((ours.taken, enabled_after))
    return sc.both((enabled_in_some_order, sc.negated(commute)))


def _list_measures(of: t.Type, value: v.Symbolic) -> Iterator[Scalar]:
    """Yield the flags and integers of a symbolic value that can measure the progress of a run.

    The contents of an option or a sequence are left out. They have no meaning while it is `none` or too
    short, so a change to them need not be a change of the state.
    """
    match of:
        case t.Map(_, entry):
            for part in value:
                yield from _list_measures(entry, part)
        case t.Tuple() | t.Record():
            _tag, (fields,) = value
            for field, part in zip(t.field_types(of, 0), fields, strict=True):
                yield from _list_measures(field, part)
        case _:
            if isinstance(of, (t.Set, t.Bag, *t.SCALARS)):
                cells = v.leaves(value)
            else:
                tag_or_length = value[0]
                cells = v.leaves(tag_or_length)
            yield from (cell for cell in cells if not sc.known(cell))
