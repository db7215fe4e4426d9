"""The static arguments about stuck states: termination, reductions and fairness."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower import lower
from dsmc.ir import system as y
from dsmc.ir.protocol import Program
from dsmc.reduce.interface import Goal, Reduced, list_names
from dsmc.reduce.plan import SWITCHES, Reductions

#: These map each state to one that has the same work ahead of it, apart from steps without effect.
KEEPING_WORK = ("symmetry", "dead_values", "slices", "dead_messages")
#: The reductions that preserve stuck states (see `reduce.protocol.stuck` for local steps).
#: `any_order` would add ways out, and partial-order reduction would remove some.
PRESERVING = (*KEEPING_WORK, "local_steps")
#: These keep the ways out of each state, but may remove a loop, such as that of an unread counter.
HIDING_LOOPS = tuple(name for name in PRESERVING if name != "symmetry")


def prove_work_ends(program: Program, system: y.System) -> bool:
    """Return whether work alone always comes to rest. A condition that holds at rest is then never stuck."""
    from dsmc.reduce.protocol.network import Network
    from dsmc.reduce.termination import prove_termination
    from dsmc.smt.interrupts import heeded

    if system.enough:
        # A merged send changes no state, but it keeps the system from being at rest.
        system = lower(replace(program, counts_merges=True))
    with heeded():
        return prove_termination(Network(system), only_work=True)


def reduce_labelled(
    system: y.System, allowed: Reductions, *, keeps_errors: bool = False
) -> Reduced:
    """Apply the reductions that preserve stuck states. Raises `ReductionError`.

    Unless it `keeps_errors`, the result may lack range errors, which the check at rest has looked for.
    """
    from dsmc.reduce.passes import reduce_system

    kinds = (y.Temporal, y.NoError) if keeps_errors else (y.Temporal,)
    names = list_names(prop for prop in system.properties if isinstance(prop, kinds))
    preserving = allowed.without(name for name in SWITCHES if name not in PRESERVING)
    goal = Goal(names, traced=names, allowed=preserving, temporal=True, seeks_stuck_states=True)
    (part,) = reduce_system(system, goal)
    return part


def is_only_work_fair(system: y.System) -> bool:
    """Return whether work alone can extend every run to a fair one.

    A condition that is true again and again on every fair run is then never stuck.
    """
    fair_actions = (action for action in system.actions if action.fairness is not y.Fairness.NONE)
    return all(action.origin.kind.is_work for action in fair_actions)
