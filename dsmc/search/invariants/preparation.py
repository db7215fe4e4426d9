"""Turns a system into one that has a Boolean encoding: without observers, and with its symmetry."""

from __future__ import annotations

from typing import NamedTuple

from dsmc.base.aliases import forward
from dsmc.base.frozen import replace
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import head_of, of_property, variables_in
from dsmc.ir.width import has_wide_integer, most_choices
from dsmc.reduce.interface import Goal, Reduced, list_names, list_switches
from dsmc.reduce.passes import add_permutations, reduce_system
from dsmc.reduce.plan import SWITCHES
from dsmc.reduce.symmetry.detect import Symmetry, symmetry
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.search.invariants.budget import DeclinedError

__getattr__ = forward(
    __name__, "dsmc.search.invariants.bounds", "MOST_ELEMENTS", "MOST_SCALARS", "MOST_VALUES"
)

#: The most choices of one step, all of which the reference engine enumerates.
MOST_CHOICES = 100_000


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

    @property
    def alarms(self) -> frozenset[str]:
        """The properties that now only say that a monitor raises no alarm."""
        errors = list_names(p for p in self.system.properties if isinstance(p, y.NoError))
        return self.rewritten.stop_at & list_names(self.system.properties) - errors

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
    if most_choices(system) > MOST_CHOICES:
        raise DeclinedError(f"a step has more than {MOST_CHOICES:,} choices")
    allowed = goal.allowed.without(
        name for name in SWITCHES if name not in ("monitors", "symmetry")
    )
    (rewritten,) = reduce_system(
        system, replace(goal, allowed=replace(allowed, keep_lengths=False))
    )
    system, observed = rewritten.system, {one.variable for one in rewritten.system.observers}
    in_steps = _list_in_steps(system)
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
    group = find_step_symmetry(system).group if allowed.symmetry else ()
    return Prepared(system, rewritten, add_permutations(Reduced(steps), steps, group))


def _list_in_steps(system: y.System) -> tuple[y.Property, ...]:
    return tuple(p for p in system.properties if isinstance(p, y.NoError | y.Assertion))


def find_step_symmetry(system: y.System, *properties: y.Property) -> Symmetry:
    """Return the names that the steps of a system treat alike, and some of its properties too."""
    return symmetry(replace(system, properties=(*_list_in_steps(system), *properties)))


def find_wide_variable(system: y.System, values: int) -> y.Variable | None:
    """Return a variable, other than an observer's, that has an integer with more than so many values."""
    observed = {one.variable for one in system.observers}
    own = (one for one in system.variables if one.name not in observed)
    return next((one for one in own if has_wide_integer(one.type, values)), None)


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
