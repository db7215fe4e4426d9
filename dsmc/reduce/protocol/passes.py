"""The passes that rewrite a protocol, each with its claims (see `reduce.interface`).

The reset of dead values is one of them, because it runs between the two phases of a rewriting.
The analyses are imported when they run.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING

from dsmc.base.frozen import replace
from dsmc.engine.doubts import DoubtKind, blame
from dsmc.engine.liveness.properties import tolerates_stuttering
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.labels import label_variable
from dsmc.reduce.dead import Forgotten, forgetful
from dsmc.reduce.former_dead import FormerPair
from dsmc.reduce.interface import (
    SYMMETRY_ALONE,
    Applied,
    Disable,
    Expand,
    Fallback,
    Goal,
    KeepLengths,
    Normalise,
    Reduced,
    Stepwise,
    list_names,
    list_switches,
)
from dsmc.reduce.plan import Generation
from dsmc.reduce.protocol.result import NEED_IDLE_STEPS, Rewriting

if TYPE_CHECKING:
    from dsmc.reduce.protocol.abandoned import Abandoned
    from dsmc.reduce.rounds.order import Order

_SPURIOUS, _GROWTH = DoubtKind.SPURIOUS_RUN, DoubtKind.GROWTH
#: The switches of `rewrite_protocol`.
PROTOCOL = ("dead_messages", "quorums", "local_steps")


def rewrite_protocol(part: Reduced, goal: Goal) -> Reduced:
    """Rewrite, reset dead values, and discard dead messages last: their tests make variables look live."""
    source, allowed = part.system, goal.allowed
    if allowed.keep_lengths:
        traced = (prop for prop in source.properties if prop.name in goal.traced)
        idles = any(isinstance(prop, NEED_IDLE_STEPS) for prop in traced)
        queues = any(isinstance(source.variable(name).type, t.Map) for name in source.channels)
        allowed = allowed.without(PROTOCOL if idles or queues else PROTOCOL[1:])
    has_protocol = source.channels or y.Purpose.COUNTER.select(source.variables)
    if not (allowed.protocol and has_protocol):
        return part
    from dsmc.reduce.protocol.operations import find_operations
    from dsmc.reduce.protocol.rewrite import Rewriter

    systems = [*(record.source for record in part.applied), source]
    has_monitors = "monitors" in list_switches(part.applied[:1])  # they come first
    observed = _list_observer_ends(source)
    may_reorder = observed <= goal.undecided and not allowed.generation.is_narrow
    rewriter = Rewriter(
        source,
        dead_messages=allowed.dead_messages,
        quorums=allowed.quorums,
        local_steps=allowed.local_steps,
        rejections=allowed.rejections and not allowed.keep_lengths,
        tallies=allowed.allows("tallies"),
        rounds=allowed.allows("rounds") and not (allowed.keep_lengths or allowed.sorting),
        abandoned_requests=allowed.abandoned_requests and allowed.generation is Generation.CURRENT,
        operations=find_operations(systems[0], systems[has_monitors]) if may_reorder else None,
        generation=allowed.generation,
    )
    if (rewriting := rewriter.rewriting) is None:
        return part
    fallbacks = [
        Fallback(_SPURIOUS, 3, KeepLengths()),
        Fallback(_GROWTH, 3, Disable(PROTOCOL)),
    ]
    if rewriting.rejections:  # the coarsest goes first
        fallbacks += (Fallback(on, 1, Disable(("rejections",))) for on in (_SPURIOUS, _GROWTH))
    if rewriting.quorums and rewriting.shortens_queues:  # they ignore the order of a queue
        fallbacks += (Fallback(on, 2, Disable(("quorums",))) for on in (_SPURIOUS, _GROWTH))
    if rewriting.merges_local_steps:  # an error in a merged step hides the state before that step
        fallbacks.append(Fallback(DoubtKind.HIDDEN_STATES, 3, KeepLengths()))
    exact = list_names(filter(rewriting.keeps_length, source.properties))
    record = _record_rewriting(rewriting, exact, fallbacks)
    record = replace(record, stop_at=observed) if rewriting.reordered else record
    part = part.add(record, rewriter.system)
    if allowed.dead_values:
        with blame("dead_values"):
            part = _forget(part, rewriter.reset_dead_values())
        if rewriter.order:
            with blame("rounds"):
                part = _forget_rounds(part, rewriter.order, rewriter.kept)
    part = replace(part, system=rewriter.discard_dead(part.system))
    with blame("abandoned_requests"):
        return _merge_abandoned(part, rewriter.abandoned) if rewriter.abandoned else part


def _merge_abandoned(part: Reduced, found: Sequence[Abandoned]) -> Reduced:
    from dsmc.reduce.protocol.abandoned import merge_abandoned

    source, every = part.system, part.names
    system, code = merge_abandoned(source, found)
    # A step that only replaces one abandoned number by another no longer changes the state.
    exact = list_names(p for p in source.properties if not isinstance(p, y.AT_REST))
    kinds = sorted({one.echo.request.kind for one in found})
    record = Applied(
        ("abandoned_requests",),
        source,
        Normalise(code),
        proves=every,
        exact=exact,
        shortest=exact,
        phrases=(f"abandoned requests merged ({', '.join(kinds)})",),
    )
    return part.add(record, system)


def _list_observer_ends(system: y.System) -> frozenset[str]:
    """Return the properties that are decided where an observer finds a violation or gives up.

    From there on it ignores misuse of its history, and moving its events may bring that point forward.
    """
    variables = {observer.variable for observer in system.observers}
    probes = (p for p in system.properties if isinstance(p, y.Reachable))
    gives_up = list_names(p for p in probes if variables & variables_in([p.expr]))
    return gives_up.union(observer.properties[0] for observer in system.observers)


def _forget_rounds(part: Reduced, order: Order, kept: Collection[str]) -> Reduced:
    from dsmc.reduce.rounds.forget import forget_variables

    system, forgotten = forget_variables(part.system, order, kept)
    return _record_resets(part, "rounds", system, forgotten)


def _record_rewriting(
    rewriting: Rewriting, exact: frozenset[str], fallbacks: Sequence[Fallback]
) -> Applied:
    used = {
        "dead_messages": rewriting.dead,
        "quorums": rewriting.quorums,
        "tallies": rewriting.tallies,
        "rejections": rewriting.rejections,
        "rounds": rewriting.clocks is not None,
        "local_steps": rewriting.merges_local_steps or rewriting.notifications,
    }
    return Applied(
        tuple(switch for switch, applies in used.items() if applies),
        rewriting.source,
        Expand(rewriting),
        proves=list_names(rewriting.source.properties),
        exact=exact,
        shortest=exact,
        fallbacks=tuple(fallbacks),
        phrases=tuple(rewriting.describe()),
    )


def reset_dead_values(part: Reduced, goal: Goal) -> Reduced:
    """Reset dead values, unless `rewrite_protocol` has done so."""
    is_done = any(isinstance(record.lift, Expand) for record in part.applied)
    if is_done or not tolerates_stuttering(part.system):
        return part
    kind = FormerPair if goal.allowed.generation.is_narrow else None
    return _forget(part, forgetful(part.system, (), kind))


def _forget(part: Reduced, less: Forgotten) -> Reduced:
    forgotten = tuple(dict.fromkeys(name for name, _ in less.found))
    return _record_resets(part, "dead_values", less.system, forgotten)


def _record_resets(
    part: Reduced, switch: str, system: y.System, forgotten: tuple[str, ...]
) -> Reduced:
    source, every = part.system, part.names
    if not forgotten:
        return part
    labels = dict.fromkeys(label_variable(source.variable(name)) for name in forgotten)
    record = Applied(
        (switch,),
        source,
        Stepwise(forgotten),
        proves=every,
        exact=every,
        shortest=every,
        fallbacks=(SYMMETRY_ALONE,),
        phrases=(f"{'old' if switch == 'rounds' else 'dead'} values of {', '.join(labels)} reset",),
    )
    return part.add(record, system, hides_changes=True)


def discard_dead_messages_fairly(part: Reduced, _: Goal) -> Reduced:
    """As in `rewrite_protocol`, dead messages are found before values are reset, and discarded after."""
    if not (part.system.channels and tolerates_stuttering(part.system)):
        return part
    from dsmc.reduce.liveness import discard_dead_fairly

    resets = tuple(record for record in part.applied if "dead_values" in record.switches)
    found = discard_dead_fairly(resets[0].source if resets else part.system, part.system)
    if found is None:
        return part
    keep = Fallback(_SPURIOUS, 1, Disable(("dead_messages",)))
    record = _record_rewriting(found.rewriting, frozenset(), [keep])
    before = part.applied[: len(part.applied) - len(resets)]
    hints = replace(part.hints, hides_changes=True, relaxed=found.relaxed)
    return Reduced(found.system, (*before, record, *resets), hints)
