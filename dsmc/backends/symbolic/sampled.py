"""The reference engine for a system whose wide choices are too many to enumerate.

Replay, minimisation, explanations and random runs need concrete steps. Here the wide choices of a step take
only a few `combinations` of values: the ends of their ranges, those of the runs that the machine has been
shown, and for each path through the step the smallest that take it, which Z3 finds. So every step is a step
of the system. And whether an action is enabled, can change the state, or can fail is the same as with all
values.

Example: `pick a in 0..1000000; if a > 700 { … }` tries 0, 701 and 1000000. The values 0 and 701 are the
*witnesses* of its two paths.

The machine lacks most states, so a search of it proves nothing unless it `has_all_steps` in each state that
it visits. The engines use `exact`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import pairwise
from random import Random
from typing import Any

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.choices import check_count
from dsmc.backends.codec import Register, encode, members
from dsmc.backends.python.access import ValueLister
from dsmc.backends.python.enumeration import may_enumerate
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.symbolic.combinations import Ends, Offers, Sampling, combine, draw_register
from dsmc.backends.symbolic.machine import SymbolicMachine, Values
from dsmc.backends.symbolic.paths import (
    Condition,
    Explorer,
    Path,
    Term,
    UnsupportedError,
    list_terms,
    map_terms,
)
from dsmc.base.caching import cached_property
from dsmc.base.limits import polled
from dsmc.engine.judge import expand
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.history import UNDECIDED
from dsmc.ir.system import Fairness, System
from dsmc.ir.types import Type, Value
from dsmc.ir.width import WideChoices, chooses_widely, has_wide_integer, is_wide_domain
from dsmc.smt.linear.constraints import (
    Linear,
    collect_intervals,
    estimate_interval,
    is_finite,
    unpack_form,
)
from dsmc.smt.linear.solver import LinearSolver, OpenQueryError

#: The random values of each choice in each state, and in the initialisation.
_DRAWS = 2
_INITIAL_DRAWS = 6
#: A step with too many choices for a grid takes so many random combinations for each of those values.
_COMBINATIONS = 12
#: Stands for the initialisation where the number of an action is expected.
_INIT = -1
#: The number of states whose values are remembered.
_REMEMBERED = 20_000


class SampledMachine(LeapingMachine):
    """Machines with the same `offers` can repeat each other's runs. With `random`, each wide choice also
    takes a few random values.
    """

    is_sampled = True

    def __init__(
        self, system: System, offers: Offers | None = None, random: Random | None = None
    ) -> None:
        super().__init__(system, self._sample)
        self._offers = Offers() if offers is None else offers
        self._random = random
        #: The values for the paths from each state, and from None for those of the initialisation.
        self._witnesses: dict[State | None, Offers] = {}
        #: The states in which the symbolic engine cannot follow every path, with those actions' numbers.
        self._unsupported: dict[State | None, set[int]] = {}
        #: The states in which all values are enumerated, because a known run needs one that is not found.
        self._enumerated: set[State | None] = set()

    @cached_property
    def exact(self) -> PythonMachine:
        """See `PythonMachine`."""
        return LeapingMachine(self.system)

    def for_system(self, system: System) -> PythonMachine:
        """See `PythonMachine`."""
        return SampledMachine(system, self._offers)

    def offer(self, chosen: Iterable[tuple[str, Value, Type]]) -> None:
        """See `PythonMachine`."""
        self._offers.add(combine((name, of, encode(of, value)) for name, value, of in chosen))

    def admit(self, path: Sequence[State]) -> None:
        """See `PythonMachine`."""
        for here, there in pairwise((None, *path)):
            if not self._admit_step(here, there):
                return  # it is no run, so its later states may be no states

    def _admit_step(self, here: State | None, there: State) -> bool:
        """Add values until the machine has a step between two states. Return whether there is one."""
        if self.is_wait(here, there) or there in self._list_successors(here):
            return True

        self._add_choices(self._offers, self._list_paths_to(here, there))
        if there in self._list_successors(here):
            return True

        if not self._may_miss(here):
            return False
        self._enumerated.add(here)
        return there in self._list_successors(here)

    def aim(self, state: State | None, values: Mapping[str, Value]) -> None:
        """See `PythonMachine`. If no step gives all the variables their values, each is tried alone."""
        variables = self.system.variables
        termless = self._symbolic.flow.termless
        wide = [
            n
            for n, v in enumerate(variables)
            if v.name in values and has_wide_integer(v.type, termless)
        ]
        wanted = tuple(values.get(variable.name) for variable in variables)
        paths = self._list_paths(state)

        def list_agreeing(numbers: Sequence[int]) -> list[Path]:
            return [part for path in paths for part in self._list_equal(path, wanted, numbers)]

        agreeing = list_agreeing(wide) or [path for n in wide for path in list_agreeing([n])]
        self._add_choices(self._offers, agreeing)

    def has_all_steps(self, state: State | None) -> bool:
        """See `PythonMachine`. It has if all values that take one path lead to the same state."""
        paths = self._list_paths(state)
        with suppress(OpenQueryError):
            return state not in self._unsupported and all(map(self._has_one_target, paths))
        return False

    def _has_one_target(self, path: Path) -> bool:
        if isinstance(path.result, Exception):
            return True
        terms = list_terms(_get_target(path))
        if self.system.observers:  # they may remember any chosen value
            terms += _list_chosen_terms(path)
        return self._are_determined(terms, path)

    def _are_determined(self, terms: Iterable[Term], path: Path) -> bool:
        """Return whether each term has only one value on a path. Raises `OpenQueryError`."""
        solver = self._symbolic.explorer.solver
        constraints = path.condition.constraints
        return all(len(solver.list_values(constraints, term.linear, most=2)) == 1 for term in terms)

    def has_all_fair_steps(self, state: State) -> bool:
        """See `PythonMachine`. A fair action has one constraint for each value of its parameters."""
        self._find_witnesses(state)
        for number in self._wide_actions:
            action = self.system.actions[number]
            if action.fairness is Fairness.NONE:
                continue
            if number in self._unsupported.get(state, ()):
                return False
            has_wide_key = any(
                is_wide_domain(p.domain) for p in action.params if p.name in action.key
            )
            if has_wide_key and any(s.target != state for s in self.steps_from(state, [action])):
                return False
        return True

    def count_samples(self) -> int:
        """See `PythonMachine`."""
        return len(self._offers) + len(self._enumerated)

    def _list_successors(self, state: State | None) -> list[State]:
        return self.initial()[0] if state is None else expand(self, state).successors

    @cached_property
    def _may_enumerate(self) -> bool:
        return may_enumerate(self.system)

    def _may_miss(self, here: State | None) -> bool:
        """A value that only an observer sees, or that needs an unsupported operation, must be searched."""
        may_be_missed = here in self._unsupported or self.system.observers
        return bool(may_be_missed) and self._may_enumerate

    # ------------------------------------------------------------ the values of a choice

    def _sample(self, step: WideChoices, state: State | None) -> ValueLister:
        """Generated code calls this before it makes the choices of a step. This is a `Sampler`."""
        if state in self._enumerated:
            return _list_all
        return self._begin_sampling(step, state).list_values

    def _begin_sampling(self, step: WideChoices, state: State | None) -> Sampling:
        draws = 0
        if self._random is not None:
            draws = _INITIAL_DRAWS if state is None else _DRAWS
        generators = self._make_generators(state, draws * _COMBINATIONS)
        draw = partial(self._draw, state, draws)
        return Sampling(step, self._find_witnesses(state), self._offers, draw, generators)

    def _make_generators(self, state: State | None, count: int) -> Iterator[Random]:
        if random := self._prepare_random(state, ()):
            yield from (Random(random.getrandbits(64)) for _ in range(count))  # noqa: S311

    def _draw(self, state: State | None, count: int, of: Type, ends: Ends) -> list[Register]:
        """Return some random values for a choice."""
        random = self._prepare_random(state, ends)
        return [draw_register(of, ends, random) for _ in range(count)] if random else []

    def _prepare_random(self, state: State | None, ends: Ends) -> Random | None:
        """Return the source of the random values for the choices from a range in a state."""
        return self._random

    @cached_property
    def _symbolic(self) -> SymbolicMachine:
        explorer = Explorer(LinearSolver(), trusts_intervals=True)
        return SymbolicMachine(self.system, explorer, observe=_skip_observer)

    @cached_property
    def _observing(self) -> SymbolicMachine:
        """Unlike `_symbolic`, it runs the observers, which multiplies the paths."""
        return SymbolicMachine(self.system, self._symbolic.explorer)

    @cached_property
    def _visible(self) -> list[int]:
        """The numbers of the variables that are not observers."""
        observers = {observer.variable for observer in self.system.observers}
        return [n for n, v in enumerate(self.system.variables) if v.name not in observers]

    @cached_property
    def _names(self) -> list[str]:
        return [v.name for v in self.system.variables]

    @cached_property
    def _wide_actions(self) -> list[int]:
        return [n for n, action in enumerate(self.system.actions) if chooses_widely(action)]

    def _decode_values(self, state: State) -> Values:
        values = self.decode(state)
        nothing_reported = t.default(self._symbolic.reported.type)
        return (*map(values.__getitem__, self._names), nothing_reported)

    def _list_paths(self, state: State | None) -> list[Path]:
        """Return the paths through the steps from a state that make a wide choice."""
        return [path for paths in self._group_paths(state).values() for path in paths]

    def _group_paths(self, state: State | None) -> dict[int, list[Path]]:
        """Return the paths with a wide choice by the number of their action, and note unsupported ones."""
        machine = self._symbolic
        if state is None:
            groups = {_INIT: machine.list_initial()}
        else:
            values = self._decode_values(state)
            start = Condition()
            groups = {n: machine.list_steps(n, values, start) for n in self._wide_actions}
        for number, paths in groups.items():
            if _has_unsupported(paths):
                self._unsupported.setdefault(state, set()).add(number)
        return {n: [path for path in paths if path.chosen] for n, paths in groups.items()}

    def _compare(self, path: Path, other: Values, variables: Sequence[int]) -> list[Path]:
        """Split a path by whether it leads to the `other` state."""
        if isinstance(path.result, Exception):
            return [path]
        parts = self._symbolic.compare(_get_target(path), other, path.condition, variables)
        return [part._replace(chosen=path.chosen) for part in parts]

    def _list_equal(self, path: Path, other: Values, variables: Sequence[int]) -> list[Path]:
        """Return parts of a path that lead to the `other` state, if it has any."""
        if isinstance(path.result, Exception):
            return []
        if condition := self._symbolic.equate(_get_target(path), other, path.condition, variables):
            return [path._replace(condition=condition)]
        return [part for part in self._compare(path, other, variables) if part.result is True]

    def _find_witnesses(self, state: State | None) -> Offers:
        """Return values that take each path from a state. If some are missing, it counts as unsupported."""
        if state in self._witnesses:
            return self._witnesses[state]
        if len(self._witnesses) >= _REMEMBERED:
            self._witnesses.clear()

        witnesses = self._witnesses[state] = Offers()
        for number, paths in self._group_paths(state).items():
            parts = paths if state is None else self._split_by_change(state, number, paths)
            has_all = self._add_choices(witnesses, parts)
            if not has_all or _has_unsupported(parts):
                self._unsupported.setdefault(state, set()).add(number)
            if state is None:  # a trace shows the initial values that could have been others
                self._add_largest_choices(witnesses, paths)
        return witnesses

    def _split_by_change(self, state: State, number: int, paths: Sequence[Path]) -> list[Path]:
        """Split the paths through an action into parts that change the state and parts that do not."""
        values = self._decode_values(state) if paths else ()
        parts = [part for path in paths for part in self._compare(path, values, self._visible)]
        unchanged = (part for part in parts if part.result is True)
        if self.system.observers and any(map(self._has_several_choices, unchanged)):
            parts += self._list_observer_changes(state, number)
        return parts

    def _has_several_choices(self, path: Path) -> bool:
        with suppress(OpenQueryError):
            return not self._are_determined(_list_chosen_terms(path), path)
        return True

    def _list_observer_changes(self, state: State, number: int) -> Iterator[Path]:
        """Yield the paths through an action that fail, or change an observer and nothing else."""
        values = self._decode_values(state)
        self._observing.reported.continue_from(self.decode(state))
        observers = set(range(len(self.system.variables))).difference(self._visible)
        for path in self._observing.list_steps(number, values, Condition()):
            for part in self._compare(path, values, self._visible):
                if isinstance(part.result, Exception):
                    yield part
                elif part.result is True:  # the visible variables are unchanged
                    target = _get_target(path)
                    if any(target[observer] != values[observer] for observer in observers):
                        yield part

    def _list_paths_to(self, here: State | None, there: State) -> Iterator[Path]:
        for path in self._list_paths(here):
            yield from self._list_equal(path, self._decode_values(there), self._visible)

    def _add_choices(self, offers: Offers, paths: Iterable[Path]) -> bool:
        """Add the smallest choices that take each path. Return whether Z3 has found them all."""
        has_all = True
        for path in paths:
            terms = _list_chosen_terms(path)
            try:
                smallest = self._find_smallest(path.condition, [term.linear for term in terms])
            except OpenQueryError:
                has_all = False
            else:
                _record(offers, path, smallest)
        return has_all

    def _add_largest_choices(self, offers: Offers, paths: Iterable[Path]) -> None:
        """Add the largest choices that take each path, by minimising their gaps to an upper bound."""
        for path in paths:
            terms = _list_chosen_terms(path)
            constraints = path.condition.constraints
            intervals = collect_intervals(constraints)
            ends = [estimate_interval(term.linear.form, intervals).high for term in terms]
            tops = [int(end) if is_finite(end) else 0 for end in ends]
            gaps = [Linear(term.linear.form, -top) for term, top in zip(terms, tops, strict=True)]
            with suppress(OpenQueryError):
                if least_gaps := self._symbolic.explorer.solver.minimise(constraints, gaps):
                    _record(offers, path, map(int.__add__, least_gaps, tops))

    def _find_smallest(self, condition: Condition, unknowns: Sequence[Linear]) -> Iterator[int]:
        """Return the values nearest to zero. Most paths only bound each unknown, which needs no solver."""
        intervals = collect_intervals(condition.constraints)
        if all(len(unpack_form(form)) == 1 for form in intervals):
            return (intervals[unknown.form].find_smallest() for unknown in unknowns)
        values = self._symbolic.explorer.solver.minimise(condition.constraints, unknowns)
        assert values is not None
        return iter(values)

    # ------------------------------------------------------------ states at rest

    @cached_property
    def rest_deciders(self) -> Mapping[int, Callable[[Any], bool]]:
        """See `Machine`."""
        return {n: partial(self._confirm_rest, n) for n in self.exact.rest_deciders}

    @cached_property
    def stuck_deciders(self) -> Mapping[int, Callable[[Any], bool]]:
        """See `Machine`."""
        return {n: partial(self._confirm_rest, n) for n in self.exact.stuck_deciders}

    def _confirm_rest(self, number: int, state: State) -> bool:
        """A state with an unsupported step may only seem to be at rest, because its values are missing."""
        exact = self.exact
        if state not in self._unsupported:
            return bool({**exact.rest_deciders, **exact.stuck_deciders}[number](state))
        return self._may_enumerate and number in expand(exact, state).judge_end(number.__eq__)


def _get_target(path: Path) -> Values:
    """Return the state after a path through a step, which must have no error."""
    target, _failed_assertions = path.result
    return tuple(target)


def _list_chosen_terms(path: Path) -> list[Term]:
    return list_terms(tuple(chosen.value for chosen in path.chosen))


def _record(offers: Offers, path: Path, values: Iterator[int]) -> None:
    """Add the choices of a path, given a value for each of their terms."""
    fill = partial(_take_next, values)
    chosen = ((name, of, encode(of, map_terms(value, fill))) for name, value, of in path.chosen)
    offers.add(combine(chosen))


def _list_all(_name: str, of: Type, *ends: int) -> Iterable[Register]:
    """Return every value of a choice. This is a `ValueLister`."""
    check_count(ends[1] - ends[0] + 1 if ends else t.size(of) or 0)
    return polled(range(ends[0], ends[1] + 1) if ends else members(of))


def _has_unsupported(paths: Iterable[Path]) -> bool:
    return any(isinstance(path.result, UnsupportedError) for path in paths)


def _skip_observer(*_: object) -> int:
    """An observer blocks no step, and takes only known values."""
    return UNDECIDED


def _take_next(values: Iterator[int], _: object) -> int:
    return next(values)
