"""Turns a system into one that has a Boolean encoding, and declines it if that would be too large."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.engine.machine import State
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, of_property, variables_in
from dsmc.ir.names import shown
from dsmc.ir.width import has_wide_integer, most_choices
from dsmc.reduce.interface import Goal, Reduced, list_names, list_switches
from dsmc.reduce.passes import add_permutations, reduce_system
from dsmc.reduce.plan import SWITCHES
from dsmc.reduce.symmetry.detect import symmetry
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.search.invariants.atoms import count_scalars
from dsmc.search.invariants.budget import DeclinedError
from dsmc.search.invariants.encoding import has_unbounded_sequence
from dsmc.search.invariants.walks import Stepper

#: The most scalars of a state (see `count_scalars`), and the most values of one integer.
MOST_SCALARS, MOST_VALUES = 6_000, 256
#: The most choices of one step, all of which the reference engine enumerates.
MOST_CHOICES = 100_000
#: The bound of a sequence that has none is taken from so many runs of so many steps.
_RUNS, _RUN_STEPS = 40, 150
#: The most elements that such a sequence may have.
MOST_ELEMENTS = 12


class Prepared(NamedTuple):
    """A system without observers, whose proofs are valid for the properties of the same names."""

    system: y.System
    #: The reductions that replace observers by monitors, and that restore symmetry.
    rewritten: Reduced
    #: The steps alone, with their symmetry. The properties need none, since each is proved in full.
    steps: Reduced

    @property
    def parts(self) -> tuple[Reduced, Reduced]:
        """The reductions that a proof relies on."""
        return self.rewritten, self.steps

    @property
    def switches(self) -> tuple[str, ...]:
        """The names of those reductions."""
        return list_switches(record for part in self.parts for record in part.applied)

    @property
    def group(self) -> tuple[Symmetric, ...]:
        """The names that the steps treat alike."""
        return self.steps.hints.symmetric

    @property
    def lacks_observers(self) -> bool:
        """Whether an observer without a monitor was removed. It might have had a range error."""
        return bool(self.rewritten.system.observers)

    def list_void(self, proved: frozenset[str]) -> frozenset[str]:
        """Return the proofs that count only if no monitor raises an alarm, unless that is proved too."""
        monitored = self.rewritten.stop_at
        if monitored <= proved:
            return frozenset()
        at_rest = list_names(p for p in self.system.properties if isinstance(p, y.AT_REST))
        return proved & (monitored | at_rest)


def prepare(system: y.System, goal: Goal) -> Prepared:
    """Keep those properties of a goal that need no observer or have a monitor.

    Assertions and `no_range_error` stay in any case, since the steps refer to them.
    Raises `DeclinedError`, and `ReductionError` for a defect in a reduction.
    """
    _limit_width(system)
    allowed = goal.allowed.without(
        name for name in SWITCHES if name not in ("monitors", "symmetry")
    )
    (rewritten,) = reduce_system(
        system, replace(goal, allowed=replace(allowed, keep_lengths=False))
    )
    system, observed = rewritten.system, {one.variable for one in rewritten.system.observers}
    in_steps = tuple(p for p in system.properties if isinstance(p, y.NoError | y.Assertion))
    kept = tuple(
        prop
        for prop in system.properties
        if prop in in_steps
        or (
            prop.name in goal.undecided & rewritten.proves
            and observed.isdisjoint(variables_in(of_property(prop)))
        )
    )
    system = replace(_remove_variables(system, observed), properties=kept, observers=())
    steps = replace(system, properties=in_steps)
    group = symmetry(steps).group if allowed.symmetry else ()
    return Prepared(system, rewritten, add_permutations(Reduced(steps), steps, group))


def find_wide_variable(system: y.System, values: int) -> y.Variable | None:
    """Return a variable, other than an observer's, that has an integer with more than so many values."""
    observed = {one.variable for one in system.observers}
    own = (one for one in system.variables if one.name not in observed)
    return next((one for one in own if has_wide_integer(one.type, values)), None)


def _limit_width(system: y.System) -> None:
    if variable := find_wide_variable(system, MOST_VALUES):
        name = shown(variable.name)
        raise DeclinedError(f"`{name}` has an integer with more than {MOST_VALUES} values")
    if most_choices(system) > MOST_CHOICES:
        raise DeclinedError(f"a step has more than {MOST_CHOICES:,} choices")


def _remove_variables(system: y.System, names: set[str]) -> y.System:
    """Remove the variables of observers. That keeps every run, and makes no state less quiescent."""
    if not names:
        return system

    def strip(block: s.Block) -> s.Block:
        kept = (
            st for st in block if not (isinstance(st, s.Assign) and st.place.base.name in names)
        )
        return tuple(s.map_parts(st, lambda e: e, strip) for st in kept)

    actions = tuple(replace(action, body=strip(action.body)) for action in system.actions)
    variables = tuple(one for one in system.variables if one.name not in names)
    system = replace(system, variables=variables, init=strip(system.init), actions=actions)
    code = [system.within, *s.all_exprs(system.init)]
    code += (e for action in actions for e in (*head_of(action), *s.all_exprs(action.body)))
    if not names.isdisjoint(variables_in(code)):
        raise DeclinedError("a step depends on a history that has no monitor")
    return system


def choose_bounds(stepper: Stepper) -> dict[str, int]:
    """Return for each variable a bound for its unbounded sequences: one more than random runs reach.

    Raises `DeclinedError` if a state would then have too many scalars.
    """
    machine = stepper.machine
    variables = machine.system.variables
    longest = dict.fromkeys((one.name for one in variables), 1)
    _limit_size(variables, longest)
    if growing := [one for one in variables if has_unbounded_sequence(one.type)]:
        for values in map(machine.decode, _list_states(stepper)):
            for variable in growing:
                length = max(_list_lengths(variable.type, values[variable.name]), default=0)
                if length > MOST_ELEMENTS:
                    what = "queue" if variable.purpose is y.Purpose.CHANNEL else "sequence"
                    where = f"a {what} in `{shown(variable.name)}`"
                    raise DeclinedError(f"{where} grows beyond {MOST_ELEMENTS} elements")
                longest[variable.name] = max(longest[variable.name], length + 1)
        _limit_size(variables, longest)
    return longest


def _list_states(stepper: Stepper) -> Iterator[State]:
    for _ in range(_RUNS if stepper.initial else 0):
        yield (start := stepper.random.choice(stepper.initial))
        yield from stepper.walk(start, _RUN_STEPS)


def _list_lengths(of: t.Type, value: t.Value) -> Iterator[int]:
    """Yield the lengths of the unbounded sequences in a value."""
    if not has_unbounded_sequence(of):
        return
    if isinstance(of, t.Seq) and of.bound is None:
        yield len(value)
    if isinstance(of, t.Option | t.Tuple | t.Record | t.Message):
        parts = zip(t.field_types(of, value[0]), value[1:], strict=True)
    else:
        parts = zip([t.parts(of)[-1]] * len(value), value, strict=True)
    for inner, part in parts:
        yield from _list_lengths(inner, part)


def _limit_size(variables: tuple[y.Variable, ...], longest: Mapping[str, int]) -> None:
    sizes = {one.name: count_scalars(one.type, longest[one.name]) for one in variables}
    if sum(sizes.values()) > MOST_SCALARS:
        largest = shown(max(sizes, key=sizes.__getitem__))
        raise DeclinedError(
            f"the parts of a state have more than {MOST_SCALARS:,} values, most of all `{largest}`"
        )
