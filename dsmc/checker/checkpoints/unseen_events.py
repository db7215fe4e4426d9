"""Recognises the specs in which earlier versions may have overlooked what an event of a history says."""

from __future__ import annotations

from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import is_recovery, is_temporal, list_events
from dsmc.frontend.lower.clients import NO_NODE, get_node_type
from dsmc.frontend.lower.transactions.analysis import list_marks
from dsmc.frontend.project import Job
from dsmc.histories.observing.attribution import can_check
from dsmc.ir import types as t
from dsmc.ir.fresh import code_of
from dsmc.ir.system import System


def may_defer_cause(job: Job, _: System) -> bool:
    """Return whether a `send` may follow a delivery that waits for the commit of a transaction."""
    program = unchosen(job)
    has_broadcast = any(history.object == "broadcast" for history in program.histories)
    return has_broadcast and any(any(list_marks(block)) for block in code_of(program))


def has_top_level_events(job: Job, _: System) -> bool:
    """Return whether code outside the roles records events for `available` or `convergent`."""
    program = unchosen(job)
    histories = {promise.history for promise in program.promises if is_temporal(program, promise)}
    events = (event for history in histories for event in list_events(program, history))
    return bool(program.roles) and NO_NODE in map(get_node_type, events)


def recovers_different_rows(job: Job, _: System) -> bool:
    """Return whether one role records recoveries with different arguments."""
    program = unchosen(job)
    for history in program.histories:
        events = filter(is_recovery, list_events(program, history.name))
        recoveries = {(get_node_type(event), event.args) for event in events}
        if len(recoveries) > len({role for role, _ in recoveries}):
            return True
    return False


def checks_recorded_isolation(_: Job, system: System) -> bool:
    """Return whether a level or an anomaly is checked on transactions that the spec records itself."""
    for observer in system.observers:
        history = observer.history
        is_recorded = history.object == "transactions" and history.definition is None
        if is_recorded and can_check(observer.promise.guarantee):
            return True
    return False


def observes_nested_options(_: Job, system: System) -> bool:
    """Return whether an event of a history has a set or a sequence of options of options."""
    for observer in system.observers:
        types = (of for occasion in observer.occasions for of in occasion.types)
        if any(_has_nested_elements(part) for of in types for part in t.inside(of)):
            return True
    return False


def _has_nested_elements(type: t.Type) -> bool:
    element = type.of if isinstance(type, t.Seq) else t.element_of(type)
    return isinstance(element, t.Option) and isinstance(element.of, t.Option)
