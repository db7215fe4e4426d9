"""The static reductions in the order in which they apply, each with its claims (see `interface`).

The passes that rewrite a protocol are defined in `protocol.passes`. Analyses that only some systems need
are imported when they run.
"""

from __future__ import annotations

import operator
from collections.abc import Callable

from dsmc.base.frozen import Frozen, replace
from dsmc.engine.doubts import DoubtKind, blame
from dsmc.engine.liveness.properties import tolerates_stuttering
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.labels import label_variable
from dsmc.ir.scopes import check_names
from dsmc.ir.simplify import simplify_block
from dsmc.reduce.interface import (
    SYMMETRY_ALONE,
    Applied,
    ByEvents,
    Consume,
    Disable,
    Expand,
    Fallback,
    Goal,
    Identity,
    Reduced,
    RefineMonitor,
    Stepwise,
    list_names,
)
from dsmc.reduce.late import without_losses
from dsmc.reduce.nonblocking import prove_no_deadlock
from dsmc.reduce.plan import Generation
from dsmc.reduce.protocol.passes import (
    PROTOCOL,
    discard_dead_messages_fairly,
    reset_dead_values,
    rewrite_protocol,
)
from dsmc.reduce.slice import order_by_slice, slice_with_fairness, sliced
from dsmc.reduce.symmetry.choices import PRESERVED
from dsmc.reduce.symmetry.detect import find_group, relax_order, restore_symmetry
from dsmc.reduce.symmetry.permute import Symmetric

_SPURIOUS, _GROWTH = DoubtKind.SPURIOUS_RUN, DoubtKind.GROWTH
_ORDER_MATTERS = (
    "symmetry was restricted, because the order of a loop, quantifier or `choose` may matter"
)


def _add_monitors(part: Reduced, goal: Goal) -> Reduced:
    if not part.system.observers:
        return part
    from dsmc.reduce.monitors.rewrite import add_monitors

    source, wanted = part.system, goal.undecided
    if goal.allowed.keep_lengths:
        # A monitor replaces an observer only for both of its properties. The invariant must end the
        # search: after a violation the observer stops changing, so only it knows the quiescent states.
        safety = wanted & list_names(p for p in source.properties if isinstance(p, y.Invariant))
        wanted = wanted.union(*(o.properties for o in source.observers if safety & {*o.properties}))
    names = [prop.name for prop in source.properties]
    numbers = [number for number, name in enumerate(names) if name in wanted]
    monitored = add_monitors(source, numbers, [names.index(name) for name in goal.false_alarms])
    if monitored is None:
        return part
    alarms = frozenset(names[number] for number in monitored.alarms)
    removable = goal.undecided.intersection(names[number] for number in monitored.removable)
    errors = _list_errors(source)
    # A state can be quiescent only because the monitor does not record some event.
    at_rest = list_names(p for p in source.properties if isinstance(p, y.AT_REST))
    record = Applied(
        ("monitors",),
        source,
        ByEvents(needs_events=True),
        proves=goal.list_required(source),
        exact=part.names - alarms - errors - at_rest,
        shortest=part.names,
        fallbacks=(
            Fallback(_SPURIOUS, 0, RefineMonitor(alarms)),
            # An observer that has found a violation rejects no further event.
            Fallback(DoubtKind.RANGE_ERROR, 0, Disable(("monitors",))),
        ),
        stop_at=removable | errors,
        phrases=("guarantees checked by monitors",),
    )
    return part.add(record, monitored.system)


def _prove_no_deadlock(part: Reduced, goal: Goal) -> Reduced:
    source, every = part.system, part.names
    probes = [n for n, prop in enumerate(source.properties) if prop.name in goal.probes]
    proved = prove_no_deadlock(source, probes, goal.allowed.generation)
    settled = list_names(source.properties[n] for n in proved)
    if not settled:
        return part
    from dsmc.reduce.errors import excludes_range_errors

    is_conditional = settled & goal.undecided and not excludes_range_errors(source)
    record = Applied(
        ("nonblocking",),
        source,
        Identity(),
        proves=every,
        exact=every,
        shortest=every,
        settled=settled,
        assumes=_list_errors(source) if is_conditional else frozenset(),
    )
    rest = tuple(prop for prop in source.properties if prop.name not in settled)
    return part.add(record, replace(source, properties=rest))


def _slice(part: Reduced, goal: Goal) -> Reduced:
    if not (goal.temporal or goal.allowed.slices_safety):
        return part
    if goal.allowed.generation.is_narrow and not goal.temporal:
        part = replace(part, system=order_by_slice(part.system))
    source, every = part.system, part.names
    if not goal.temporal:
        found = sliced(source, solve=goal.allowed.solves)
    elif tolerates_stuttering(source):
        may_fail = any(isinstance(prop, y.NoError) for prop in goal.select(source))
        found = slice_with_fairness(source, may_fail=may_fail)
    else:
        return part
    left_out = dict.fromkeys(label_variable(source.variable(name)) for name in found.left_out)
    if not left_out:
        return part
    record = Applied(
        ("slices",),
        source,
        Stepwise(),
        proves=every - found.unchecked,
        exact=every,
        shortest=every,
        fallbacks=(SYMMETRY_ALONE,),
        phrases=(f"{', '.join(left_out)} sliced away",),
    )
    return part.add(record, found.system, hides_changes=True)


def _focus_on_one_subsystem(part: Reduced, goal: Goal) -> Reduced:
    from dsmc.reduce.subsystems.focus import focus_on_one

    source = part.system
    focused = focus_on_one(source, goal.select(source))
    if focused is None:
        return part
    # A state in which one subsystem is at rest may not be quiescent, nor a witness defined for the others.
    inexact = list_names(p for p in source.properties if isinstance(p, (y.Reachable, *y.AT_REST)))
    required = goal.list_required(source)
    record = Applied(
        ("subsystems",),
        source,
        ByEvents(),
        proves=required,
        exact=part.names - inexact,
        shortest=required,
        fallbacks=(Fallback(DoubtKind.HIDDEN_STATES, 0, Disable(("subsystems",))),),
        phrases=(f"one {t.show(focused.key)} at a time, as they are independent",),
    )
    return part.add(record, focused.system)


def _treat_loss_as_delay(part: Reduced, goal: Goal) -> Reduced:
    system, every = without_losses(part.system), part.names
    if system is part.system:
        return part
    dropped = {*part.system.actions} - {*system.actions}
    loses = any(action.origin.fault == "lose" for action in dropped)
    # The checkpoints of these releases hash the phrase.
    loses |= goal.allowed.generation <= Generation.RELEASE_CF67BFBE
    record = Applied(
        ("late",),
        part.system,
        Consume(),
        proves=every,
        exact=every,
        shortest=every,
        phrases=(
            "message loss treated as delay" if loses else "duplicable messages stay in flight",
        ),
    )
    return part.add(record, system)


def _omit_unobserved_faults(part: Reduced, goal: Goal) -> Reduced:
    if not part.system.channels:
        return part
    from dsmc.reduce.unobserved import omit_unobserved_faults

    fewer = omit_unobserved_faults(part.system, goal.select(part.system))
    if fewer.system is part.system:
        return part
    required = goal.list_required(part.system)
    record = Applied(
        ("unobserved_faults",),
        part.system,
        Stepwise(),
        proves=required,
        exact=part.names,
        shortest=required,
        within=fewer.within,
        phrases=fewer.notes,
    )
    return part.add(record, fewer.system)


def _turn_byzantine_at_start(part: Reduced, goal: Goal) -> Reduced:
    source = part.system
    if not any(action.origin.fault == BYZANTINE for action in source.actions):
        return part
    from dsmc.reduce.byzantine import turn_at_start

    early = turn_at_start(source, goal.select(source), keep_lengths=goal.allowed.keep_lengths)
    if not early.roles:
        return part
    required = goal.list_required(source)
    record = Applied(
        ("early_byzantine",),
        source,
        ByEvents(),
        proves=required,
        exact=required,
        shortest=frozenset() if early.uses_whole_budget else required,
        phrases=(f"Byzantine nodes of {', '.join(early.roles)} chosen at the start",),
    )
    return part.add(record, early.system)


def _restore_symmetry(part: Reduced, _: Goal) -> Reduced:
    system, every = restore_symmetry(part.system), part.names
    if system is part.system:
        return part
    record = Applied(
        ("symmetry",), part.system, Stepwise(), proves=every, exact=every, shortest=every
    )
    return part.add(record, system)


def _ignore_iteration_order(part: Reduced, goal: Goal) -> Reduced:
    choices = all(isinstance(prop, PRESERVED) for prop in goal.select(part.system))
    system = relax_order(part.system, choices=choices)
    if system is None:
        return part
    proves = list_names(
        p for p in part.system.properties if not choices or isinstance(p, PRESERVED)
    )
    doubts = (_SPURIOUS, DoubtKind.HIDDEN_STATES, _GROWTH)
    record = Applied(
        ("any_order",),
        part.system,
        ByEvents(),
        proves=proves,
        exact=frozenset(),
        shortest=proves,
        fallbacks=tuple(Fallback(on, 0, Disable(("any_order",)), _ORDER_MATTERS) for on in doubts),
    )
    return part.add(record, system)


def _skip_safe_states(part: Reduced, goal: Goal) -> Reduced:
    if not part.system.roles:
        return part
    from dsmc.reduce.safe_states import find_safe_states

    safe = find_safe_states(part.system, goal.select(part.system))
    if safe == x.FALSE:
        return part
    required = goal.list_required(part.system)
    record = Applied(
        ("safe_states",),
        part.system,
        Identity(),
        proves=required,
        exact=part.names,
        shortest=required,
        within=x.negation(safe),
        phrases=("safe states not expanded",),
    )
    return part.add(record)


def _find_symmetry(part: Reduced, _: Goal) -> Reduced:
    # The protocol reductions treat all nodes alike, in loops that the detection would reject.
    sources = (record.source for record in part.applied if isinstance(record.lift, Expand))
    return add_permutations(part, part.system, find_group(next(sources, part.system)))


def _find_temporal_symmetry(part: Reduced, _: Goal) -> Reduced:
    from dsmc.reduce.liveness import find_temporal_symmetry

    return add_permutations(part, *find_temporal_symmetry(part.system))


def add_permutations(part: Reduced, system: y.System, group: tuple[Symmetric, ...]) -> Reduced:
    """Record that a search of the system may permute the names of a group."""
    if not group:
        return part
    every = part.names
    record = Applied(
        ("symmetry",),
        part.system,
        Identity(),
        proves=every,
        exact=every,
        shortest=every,
        # What a failing step would still have done depends on the order of names.
        fallbacks=(Fallback(DoubtKind.RANGE_ERROR, 1, Disable(("symmetry",))),),
    )
    return part.add(record, system, symmetric=group)


def _saturate(part: Reduced, goal: Goal) -> Reduced:
    source, allowed = part.system, goal.allowed
    if allowed.saturating or allowed.keep_lengths or not source.channels:
        return part
    from dsmc.reduce.saturation.rewrite import saturate

    lifts = (record.lift for record in part.applied)
    locks = [name for lift in lifts if isinstance(lift, Expand) for name in lift.rewriting.locks]
    at_rest = any(isinstance(prop, y.AT_REST) for prop in goal.select(source))
    if (saturated := saturate(source, locks, at_rest=at_rest)) is None:
        return part
    system, facts = saturated
    kinds = sorted(source.variable(name).subject for name in facts.channels)
    labels = sorted(label_variable(source.variable(name)) for name in facts.variables)
    witnesses = list_names(p for p in source.properties if isinstance(p, y.Reachable | y.Fires))
    required = goal.list_required(source)
    record = Applied(
        ("saturation",),
        source,
        ByEvents(),
        proves=required,
        exact=frozenset(),
        shortest=frozenset(),
        stop_at=required - goal.probes - witnesses,
        phrases=(f"facts saturated ({', '.join((*kinds, *labels))})",),
    )
    return part.add(record, system, facts=facts.channels)


def _list_errors(system: y.System) -> frozenset[str]:
    return list_names(prop for prop in system.properties if isinstance(prop, y.NoError))


class Pass(Frozen):
    """A reduction that runs if one of its switches is on. If it does not apply, it returns its input."""

    run: Callable[[Reduced, Goal], Reduced]
    switches: tuple[str, ...]
    safety: bool = True
    liveness: bool = False


_SATURATION = Pass(_saturate, ("saturation",))
PASSES = (
    Pass(_add_monitors, ("monitors",)),
    Pass(_prove_no_deadlock, ("nonblocking",)),
    Pass(_slice, ("slices",), liveness=True),
    Pass(_focus_on_one_subsystem, ("subsystems",)),
    Pass(_treat_loss_as_delay, ("late",)),
    Pass(_omit_unobserved_faults, ("unobserved_faults",)),
    Pass(_turn_byzantine_at_start, ("early_byzantine",)),
    Pass(_restore_symmetry, ("symmetry",), liveness=True),
    Pass(_ignore_iteration_order, ("any_order",), liveness=True),
    Pass(_find_temporal_symmetry, ("symmetry",), safety=False, liveness=True),
    Pass(_skip_safe_states, ("safe_states",)),
    Pass(rewrite_protocol, PROTOCOL),
    Pass(reset_dead_values, ("dead_values",), liveness=True),
    Pass(discard_dead_messages_fairly, ("dead_messages",), safety=False, liveness=True),
    Pass(_find_symmetry, ("symmetry",)),
    _SATURATION,
)


def _erase_emits(system: y.System) -> y.System:
    """The system with the same states and steps, in which no `emit` can hide a pattern from a pass."""
    if not system.events:
        return system

    def erase(block: s.Block) -> s.Block:
        return simplify_block(s.map_emits(block, lambda _: ()))

    actions = tuple(replace(action, body=erase(action.body)) for action in system.actions)
    return replace(system, init=erase(system.init), actions=actions, events=())


def reduce_system(system: y.System, goal: Goal) -> tuple[Reduced, ...]:
    """Return the one system that decides a goal. Raises `ReductionError` if a pass fails.

    For temporal properties, `no_range_error` must be undecided or already proved.
    """
    kept: list[y.Property] = [p for p in system.properties if not isinstance(p, y.APART)]
    if goal.temporal:
        kept = [p for p in goal.select(system) if isinstance(p, y.Temporal | y.Reachable)]
        kept += (p for p in system.properties if isinstance(p, y.NoError | y.Assertion))
    part = Reduced(replace(_erase_emits(system), properties=tuple(kept)))
    for one in PASSES:
        switches = tuple(filter(goal.allowed.allows, one.switches))
        if switches and (one.liveness if goal.temporal else one.safety):
            with blame(*switches):
                part = _apply(one, part, goal)
    return (part,)


def add_saturation(part: Reduced, goal: Goal) -> Reduced:
    """Apply the last pass to what the others have made. Raises `ReductionError` if it fails."""
    with blame("saturation"):
        return _apply(_SATURATION, part, goal)


def _apply(one: Pass, part: Reduced, goal: Goal) -> Reduced:
    """Run a pass, and check the parts of its contract that need no search."""
    made = one.run(part, goal)
    if missing := goal.list_required(part.system) - made.proves - made.settled:
        raise ValueError(f"no reduced system decides {', '.join(sorted(missing))}")
    if stale := variables_in([made.within]) - {v.name for v in made.system.variables}:
        raise ValueError(f"the states to expand depend on {', '.join(sorted(stale))}")
    purposes = {v.name: v.purpose for v in part.system.variables}
    if any(purposes.get(v.name, v.purpose) is not v.purpose for v in made.system.variables):
        raise ValueError("a variable has lost its purpose")
    if made.system is not part.system:
        check_names(made.system, one.run.__name__)
    return _order_actions(made)


def _order_actions(part: Reduced) -> Reduced:
    actions = y.order_actions(part.system.actions)
    is_ordered = all(map(operator.is_, actions, part.system.actions))
    return part if is_ordered else replace(part, system=replace(part.system, actions=actions))
