"""Recognises the specs in which earlier versions may have overlooked what an event of a history says."""

from __future__ import annotations

from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import is_recovery, is_temporal, list_events
from dsmc.frontend.lower.analyses.clients import get_node_type
from dsmc.frontend.lower.transactions.analysis import list_marks
from dsmc.frontend.project import Job
from dsmc.histories.observing.attribution import can_check
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.fresh import code_of
from dsmc.ir.history import NO_NODE, TOP_LEVEL
from dsmc.ir.system import Purpose, System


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


def has_top_level_member(job: Job, system: System) -> bool:
    """Return whether code outside the roles has to deliver messages, or to show a value."""
    program = unchosen(job)
    is_member = any(TOP_LEVEL in observer.members for observer in system.observers)
    available = {promise.history for promise in program.promises if is_temporal(program, promise)}
    events = (event for history in available for event in list_events(program, history))
    sends = (event for event in events if (event.kind, event.method) == ("does", "send"))
    return is_member or NO_NODE in map(get_node_type, sends)


def tracks_overlaps(_: Job, system: System) -> bool:
    """Return whether `available` notes overlapping requests, as it does beside a safety guarantee."""
    names = Purpose.PROGRESS.select(system.variables)
    return any(name.endswith(".overlapped") for name in names)


def recovers_different_rows(job: Job, _: System) -> bool:
    """Return whether one role records recoveries with different arguments."""
    program = unchosen(job)
    for history in program.histories:
        events = filter(is_recovery, list_events(program, history.name))
        recoveries = {(get_node_type(event), event.args) for event in events}
        if len(recoveries) > len({role for role, _ in recoveries}):
            return True
    return False


def may_access_late(_: Job, system: System) -> bool:
    """Return whether isolation is checked on a transaction that may go on after its write was read."""
    checked = {prop.name for prop in system.properties}
    for observer in system.observers:
        history = observer.history
        is_recorded = history.object == "transactions" and history.definition is None
        is_checked = observer.promise.property in checked
        if not (is_recorded and is_checked and can_check(observer.promise.guarantee)):
            continue
        steps = (system.init, *(action.body for action in system.actions))
        if history.delegated or not all(_ends_after_writes(step, history.name) for step in steps):
            return True
    return False


def _ends_after_writes(step: s.Block, history: str) -> bool:
    """Return whether each write of a step is followed by the outcome of its transaction in that step."""
    is_open = False
    for statement in step:
        inner = list(s.walk((statement,)))
        events = [part for part in inner if isinstance(part, s.Mark)]
        if isinstance(statement, s.Mark) and statement.text in (
            f"{history}.commit",
            f"{history}.abort",
        ):
            is_open = False
        elif any(event.text == f"{history}.write" for event in events):
            if not isinstance(statement, s.Mark):
                return False  # it may be a write of another node's synchronous handler
            is_open = True
        elif is_open and any(isinstance(part, s.Leave) for part in inner):
            return False
    return not is_open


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
