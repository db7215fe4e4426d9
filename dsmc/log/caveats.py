"""Says what the verdict "conforms" leaves open."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import chain
from typing import cast

from dsmc.backends.history_values import build_event
from dsmc.backends.python.events import Recorded
from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.base.frozen import replace
from dsmc.base.limits import polled
from dsmc.checker.coverage.antecedents import Antecedent, claims
from dsmc.engine.liveness.ltl import may_be
from dsmc.frontend.guarantees import find_history, find_parts, list_methods, list_properties
from dsmc.frontend.prelude.library import is_prelude
from dsmc.histories.declarations import Need
from dsmc.histories.observing.observers import HistoryEvent
from dsmc.histories.vacuity import explain_vacuity
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.build import disj
from dsmc.ir.faults import BYZANTINE, FAULTS, STOPPING, THROWING
from dsmc.ir.history import History, Promise
from dsmc.ir.protocol import Program
from dsmc.ir.system import Kind, System
from dsmc.log.moves import locate_actor
from dsmc.log.nodes import list_nodes
from dsmc.log.raw import get_kind, get_marks, get_target, list_all_emits
from dsmc.log.reading.model import Entry, Logs
from dsmc.log.reading.rules import Rule, Rules
from dsmc.log.report import OpenField, UncheckedProperty
from dsmc.log.timeline import Positions
from dsmc.traces.replay import lanes

# ---------------------------------------------------------------- assumptions
# Lists what the verdict "conforms" assumes: the parts of the run that no line shows.

_CRASHES = set(STOPPING) - {BYZANTINE}


def list_assumptions(system: System, steps: Sequence[RawStep], ends: Positions) -> Iterator[str]:
    """Yield the unlogged faults of a run, and the nodes that could have logged but have no line."""
    for (fault, where), count in _count_faults(system, steps).items():
        singular, plural = FAULTS[fault].nouns
        noun = singular if count == 1 else plural
        yield f"{count:,} {noun}{where}, which no line shows"

    names = [lane.name for lane in lanes(system)]
    for role in system.roles:
        if not any(role in event.roles for event in system.events):
            continue
        silent = [names[node] for node in list_nodes(role) if not ends[node]]
        if silent:
            others = f" (and {len(silent) - 1:,} more)" if len(silent) > 1 else ""
            yield f"{silent[0]}{others} has no log, and emitted nothing"


def _count_faults(system: System, steps: Sequence[RawStep]) -> Counter[tuple[str, str]]:
    """Count the unlogged faults of a run, by their name and a phrase that says where they struck.

    A crash between steps counts as logged if it or the node's next restart emits an event.
    """
    counts: Counter[tuple[str, str]] = Counter()
    last_crashes: dict[int, tuple[str, str]] = {}
    for number, labels, marks, _ in steps:
        action = system.actions[number]
        origin = action.origin
        for kind in map(get_kind, marks):
            if kind in THROWING:
                counts[kind, ""] += 1
        if origin.kind not in (Kind.FAULT, Kind.RECOVERY):
            continue

        is_logged = bool(list_all_emits(marks))
        node = locate_actor(action).find_node(labels)
        roles = " and ".join(origin.struck_roles)
        where = f" of {roles}" if origin.role and origin.fault in STOPPING else ""
        if origin.is_interrupted:
            counts["crash", f" of {origin.role} within a step"] += 1
        elif origin.kind is Kind.RECOVERY:
            crash = last_crashes.pop(node, None)
            if crash and is_logged:
                counts[crash] -= 1
        elif origin.component_fault:
            counts[origin.component_fault, " in a component"] += 1
        elif origin.fault in _CRASHES:
            if not is_logged:
                counts[origin.fault, where] += 1
                last_crashes[node] = (origin.fault, where)
        elif origin.fault in FAULTS:
            counts[origin.fault, where] += 1
    return +counts  # without the counts of zero


def remove_unlogged_crashes(program: Program, system: System) -> Program:
    """Return the program in which only the roles that emit an event on a crash or restart can crash."""
    logging_roles = set()
    for action in system.actions:
        origin = action.origin
        if origin.is_interrupted:
            continue
        is_crash_or_restart = origin.fault in _CRASHES or origin.kind is Kind.RECOVERY
        if is_crash_or_restart and any(map(s.is_emit, s.walk(action.body))):
            logging_roles.add(origin.role)

    faults = []
    for fault in program.faults:
        if fault.name not in _CRASHES or (fault.role and fault.role.name in logging_roles):
            faults.append(fault)
    return replace(program, faults=tuple(faults))


# ---------------------------------------------------------------- vacuity
# Finds the guarantees and properties to which a matching run gives nothing to judge.


def list_vacuous(
    program: Program, promises: Iterable[Promise], machine: PythonMachine, steps: Sequence[RawStep]
) -> Iterator[UncheckedProperty]:
    """Yield each guarantee of which no clause has the events that it needs in some steps."""
    for promise in promises:
        history = find_history(program, promise)
        runs = partial(_observe, history, machine, steps)
        reasons = [
            explain_vacuity((_name_methods(need, history) for need in part.needs), runs)
            for part in find_parts(program, promise)
        ]
        if all(reasons):
            yield UncheckedProperty(list_properties(program, promise)[0], reasons[0])


def list_untested(machine: PythonMachine, steps: Sequence[RawStep]) -> Iterator[UncheckedProperty]:
    """Yield each property of states whose antecedents are false throughout some steps.

    The logs still pass. They show one run, and a healthy one seldom meets the antecedent of every property.
    """
    states = [*machine.starts, *map(get_target, steps)]
    for prop in machine.system.properties:
        if not isinstance(prop, y.Invariant | y.Quiescent) or is_prelude(prop.span.source):
            continue
        found = claims(prop.shown or prop.expr)
        if not found or not all(claim.antecedents for claim in found):
            continue

        # The last antecedent of a claim includes the earlier ones. Only a formula has triggers.
        last = [cast("Antecedent", claim.antecedents[-1]) for claim in found]
        evaluate = machine.facts([disj(*(antecedent.holds for antecedent in last))])
        if not any(evaluate(state) & may_be(0, True) for state in polled(states)):
            reason = f"it is vacuous, since {last[0].never}"
            yield UncheckedProperty(prop.name, reason, leaves_doubt=False)


def _name_methods(need: Need, history: History) -> Need:
    """Return a need that names its methods, such as those of the object that have a result."""
    methods = need.methods or tuple(list_methods(need, history))
    return replace(need, methods=methods, after=need.after and _name_methods(need.after, history))


def _observe(
    history: History, machine: PythonMachine, steps: Iterable[RawStep]
) -> Iterator[Iterable[HistoryEvent]]:
    """Yield the one run of a history's events."""
    prefix = f"{history.name}."
    recording = (
        step for step in steps if any(text.startswith(prefix) for *_, text in get_marks(step))
    )
    of_steps = (machine.decode_step(step).events for step in recording)
    events = chain.from_iterable(chain(machine.starts.values(), of_steps))
    yield (
        _translate(event, history)
        for event in events
        if isinstance(event, Recorded) and event.text.startswith(prefix)
    )


def _translate(event: Recorded, history: History) -> HistoryEvent:
    method = event.text.removeprefix(f"{history.name}.")
    observed = build_event(history, event.kind, method, event.types, event.values)
    return replace(observed, method=method)  # an observer may know it by another name


# ---------------------------------------------------------------- open fields
# Finds the fields that logged events leave open, so that "conforms" says nothing of their values.
#
# Example: the rule `won = 'elected in term (\d+)'` has no group named `term`. Its lines then fit any term.


def list_open_fields(system: System, logs: Logs, rules: Rules | None) -> Iterator[OpenField]:
    """Yield each field for which some matched line gives no value."""
    lines_by_event = defaultdict[str, list[Entry]](list)
    for of_node in logs.entries.values():
        for line in of_node:
            lines_by_event[line.event].append(line)

    for event in system.events:
        lines = lines_by_event[event.name]
        own_rules = [rule for rule in rules.rules if rule.event == event] if rules else []
        for position, (field, _) in enumerate(event.fields):
            open_lines = sum(line.values[position] is None for line in lines)
            if open_lines:
                lacks_group = any(_lacks_group(rule, field) for rule in own_rules)
                yield OpenField(event.name, field, open_lines, len(lines), lacks_group)


def _lacks_group(rule: Rule, field: str) -> bool:
    """Return whether a rule is a pattern that gives a field neither by a group nor by a setting."""
    if rule.pattern is None:
        return False
    return field not in (*rule.pattern.groupindex, *rule.fields, *rule.constants)
