"""Finds the specs whose guarantees or refinements earlier versions checked wrongly."""

from __future__ import annotations

from itertools import product

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.python.worlds import make_world
from dsmc.checker.checkpoints.corrections.detectors.spec_features import list_nodes
from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import (
    compares_recoveries,
    find_subject,
    is_recovery,
    is_temporal,
    list_events,
)
from dsmc.frontend.lower.analyses.clients import get_node_type
from dsmc.frontend.lower.transactions import list_marks
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.histories.declarations import Family, Subject, list_parts
from dsmc.histories.observing.attribution import can_check
from dsmc.histories.observing.database import SEARCH_RULES
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.evaluate import evaluate
from dsmc.ir.expr import TRUE
from dsmc.ir.fresh import code_of
from dsmc.ir.history import NO_NODE, TOP_LEVEL
from dsmc.ir.ops import RangeError
from dsmc.ir.system import (
    Observer,
    Purpose,
    System,
    Temporal,
    Transition,
    awaits_mirrors,
    is_never_stuck,
    judges_rows,
)
from dsmc.ir.width import list_wide_choices
from dsmc.reduce.delays.step import add_long_delays
from dsmc.reduce.symmetry.observed import find_all_events


def judges_several_recoveries(_: Job, system: System) -> bool:
    """Return whether a guarantee compares the recoveries of a run, which were once judged one by one."""
    return any(compares_recoveries(each.history, each.promise) for each in system.observers)


def states_pl_ss(_: Job, system: System) -> bool:
    """Return whether a history has the guarantee `pl_ss`, which once ignored the real-time order."""
    of_histories = [each for each in system.observers if not each.history.is_database]
    return any(each.promise.guarantee == "pl_ss" for each in of_histories)


def _list_recorded_methods(system: System, observer: Observer) -> set[str]:
    """Return the methods, such as "search", whose events the system can record in an observer's history.

    The observer's own list also has the events in code that constant arguments have turned off.
    """
    return {observer.occasions[event.event].method for event in find_all_events(system, observer)}


def depends_on_absent_rows(_: Job, system: System) -> bool:
    """Return whether a guarantee of a database depends on a scan that finds a row absent.

    Earlier versions ignored such absences.
    """
    guarantees = [
        observer.promise.guarantee
        for observer in system.observers
        if observer.has_searches and "search" in _list_recorded_methods(system, observer)
    ]
    first_parts = (list_parts(Subject.TRANSACTIONS, guarantee)[0] for guarantee in guarantees)
    return any(part.name in SEARCH_RULES for part in first_parts)


def observes_anomaly(_: Job, system: System) -> bool:
    """Return whether a spec checks transactions for one named anomaly, instead of an isolation level.

    In earlier versions, a read of a key that its transaction had written could hide the anomaly. Levels
    were not affected: none has ever allowed a read that misses its transaction's own write.
    """
    promises = (
        observer.promise
        for observer in system.observers
        if observer.history.object == "transactions"
    )
    parts = (
        list_parts(Subject.TRANSACTIONS, promise.guarantee, promise.words)[0]
        for promise in promises
    )
    return any(part.family is Family.ANOMALY for part in parts)


def may_choose_pending_results(_: Job, system: System) -> bool:
    """Return whether `sequential` must guess the results of operations that are still pending.

    Earlier versions gave up, with "unknown", if there were many possible results.
    """
    histories = (
        observer.history
        for observer in system.observers
        if observer.promise.guarantee == "sequential"
    )
    # The method has a result, and its rule gives no expression that computes it.
    return any(
        method.answers is not None and rule.answered is None
        for history in histories
        if history.definition is not None
        for method, rule in zip(history.methods, history.definition.rules, strict=True)
    )


def has_undefined_start(_: Job, system: System) -> bool:
    """Return whether the mapping of a `refines` is undefined in some initial state.

    Earlier versions reported that as a range error.
    """
    conditions = [p.initial for p in system.properties if isinstance(p, Transition) and p.refines]
    if not conditions:
        return False
    machine = PythonMachine(system)
    try:
        for state, condition in product(machine.starts, conditions):
            evaluate(condition, make_world(system, machine.decode(state)))
    except RangeError:
        return True
    return False


def has_unselected_mapping(_: Job, system: System) -> bool:
    """Return whether a `refines` is not selected. `no_range_error` once did not cover its mapping then."""
    selected = {prop.name for prop in system.properties}
    return any(
        observer.refines and selected.isdisjoint(observer.properties)
        for observer in system.observers
    )


def checks_whole_guarantee(_: Job, system: System) -> bool:
    """Return whether some guarantee is checked with all its properties, also those for quiescent states.

    Earlier monitors could miss the quiescent states that follow a violation.
    """
    selected = {prop.name for prop in system.properties}
    return any(selected.issuperset(observer.properties) for observer in system.observers)


def infers_availability(job: Job, system: System) -> bool:
    """Return whether `available` is checked for transactions or replicas.

    Earlier versions inferred their requests and refusals from how the code was written.
    """
    if not any(isinstance(p, Temporal) and p.form == "available" for p in system.properties):
        return False
    kinds = map(find_subject, unchosen(job).histories)
    return not {Subject.TRANSACTIONS, Subject.REPLICAS}.isdisjoint(kinds)


def may_widen_history(_: Job, system: System) -> bool:
    """Return whether the symbolic engine may widen a loop in a spec with a guarantee or a refinement."""
    return bool(system.observers) and bool(list_wide_choices(system) or add_long_delays(system))


def judges_rows_before_rest(_: Job, system: System) -> bool:
    """Return whether a search for stuck states has rows as its goal: those of a guarantee or a mirror."""
    guarantees = (prop for prop in system.properties if judges_rows(system, prop))
    return any(is_never_stuck(prop) or awaits_mirrors(system, prop) for prop in guarantees)


def records_pending_operation(_: Job, system: System) -> bool:
    """Return whether the system has the variable in which `available` records a client's pending operation.

    Earlier versions of dsmc lacked it, and could take the end of another operation for the response. It
    exists only if clients have several kinds of operation, which are the specs that were affected.
    """
    return any(variable.name == f"{variable.subject}.pending" for variable in system.variables)


def may_hide_failed_observer(_: Job, system: System) -> bool:
    """Return whether the observer of a history may have failed unnoticed in an earlier checkpoint.

    An observer that lacked memory left a placeholder for its state. Loading finds that in a stored state,
    but not in one that `explore while` excludes.
    """
    has_explore_while = system.within != TRUE
    return bool(system.observers) and has_explore_while


def observes_plain_saga(_: Job, system: System) -> bool:
    """Return whether a guarantee judges a saga whose events name no orchestrator.

    Earlier versions had other rules for it. Their systems also give its events the numbers of threads,
    which the present observers would take for different sagas.
    """
    histories = (observer.history for observer in system.observers)
    return any(history.is_saga and not history.delegated for history in histories)


def has_unnamed_success(job: Job, _: System) -> bool:
    """Return whether a saga may end with an outcome other than `false`, without naming its steps."""
    calls = (node for node in list_nodes(job) if isinstance(node, ast.Call))
    ends = (
        call.arguments
        for call in calls
        if isinstance(call.function, ast.Member) and call.function.name.text == "end"
    )
    return any(len(given) == 1 and given[0].span.text != "false" for given in ends)


# ---------------------------------------------------------------- unseen events
# Recognises the specs in which earlier versions may have overlooked what an event of a history says.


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
