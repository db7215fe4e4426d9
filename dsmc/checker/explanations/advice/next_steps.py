"""Chooses the few things to try next after a limit has left a property unknown."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice

from dsmc.backends.accelerated.wide import build_machine
from dsmc.base.frozen import Node
from dsmc.base.graphs import find_reachable
from dsmc.base.limits import LimitReached
from dsmc.base.source import Span
from dsmc.checker.details import format_flags, write_overrides
from dsmc.checker.explanations.advice.refusals import advise_on_refusals
from dsmc.checker.explanations.state_parts import Link, StatePart
from dsmc.checker.options import Options, Report
from dsmc.checker.results import LogEntry
from dsmc.checker.review.walks import walk_by_action
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import Cause
from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.flow.waits import has_duration
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.frontend.repetition import list_repeated_kinds, list_resent_kinds
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.faults import FAULTS
from dsmc.ir.marks import list_message_kinds
from dsmc.ir.names import NETWORK
from dsmc.ir.protocol import MessageDecl, Program
from dsmc.ir.system import System
from dsmc.ir.width import NARROW, list_wide_choices
from dsmc.reduce.delays.leaping import add_leaps
from dsmc.reduce.delays.step import measure_longest_wait
from dsmc.reduce.symmetry.detect import Asymmetry, explain_asymmetry
from dsmc.traces.runs.alike import find_queued_kinds

_MOST_HINTS = 3
#: Work that took this share of the time is worth avoiding.
_LARGE_SHARE = 1 / 3
#: A smaller factor is not worth advice.
_LEAST_GAIN = 1.2
#: Some bugs of real designs show only after tens of thousands of random runs.
_ADVISED_RUNS = 100_000


def list_next_steps(
    report: Report, options: Options, parts: Sequence[StatePart] = (), *, has_model: bool = False
) -> tuple[str, ...]:
    """Return a few hints on what to try after a limit has left a property unknown.

    There are three kinds: check the same instance more cheaply, make it smaller, or use another command. The
    first kind leads, because a smaller instance may lack the bug. Before all of them comes a line that keeps
    messages from piling up. `parts` are the parts of the state that vary most. If the report
    `has_model` for a decided instance, it needs no guesses on how to find one.
    """
    repeats: list[str] = []
    durations: list[str] = []
    constants = () if has_model else report.unmeasured
    with suppress(LimitReached, MemoryError):
        timeouts = list(advise_on_timeouts(report))
        repeats += [*timeouts, *advise_on_links(report, parts)]
        if not has_model:
            durations += advise_on_durations(report.job)
        if timeouts:  # the requests pile up with the number of calls, whatever their contents
            bounds = find_bounds(report.job)
            constants = tuple(name for name in constants if name in bounds)

    same_instance = [
        *repeats,
        *_advise_on_options(report, options),
        *_advise_on_properties(report),
        *advise_on_refusals(report),
        *advise_on_symmetry(report.job, report.system),
    ]
    lowering = _advise_lowering(report, constants)
    # Only an explicit search takes a step for each tick.
    smaller_instance = [*lowering, *durations] if is_symbolic(report) else [*durations, *lowering]
    if not (lowering or has_model):
        smaller_instance.append(_advise_starting_small(report))
    return _choose_hints([same_instance, smaller_instance, list(_advise_on_commands(report))])


def _advise_starting_small(report: Report) -> str:
    """Return how to get a smaller instance if no single value is known to help."""
    if violations := report.list_smaller_violations():
        _, instance = violations[0]
        return f"fix the counterexample of the smaller instance first: {instance.flags}"
    remedy = "fewer operations" if is_symbolic(report) else "smaller ranges"
    return f"use fewer nodes or faults, or {remedy} (-D sets a constant)"


def _choose_hints(kinds: list[list[str]]) -> tuple[str, ...]:
    """Take the best hint of each kind, then the second best, and so on. They keep their order."""
    ranks = {hint: rank for hints in kinds for rank, hint in enumerate(hints)}
    chosen = sorted(ranks, key=lambda hint: ranks[hint])[:_MOST_HINTS]
    return tuple(hint for hint in ranks if hint in chosen)


def _advise_on_options(report: Report, options: Options) -> Iterator[str]:
    """Yield the options that would save the resource that ran out."""
    if report.statistics.cause in (Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY):
        stores_whole_states = report.statistics.engine.name == "c" and options.store == "exact"
        if stores_whole_states and not options.checkpoint:
            yield "save memory with --store fingerprint"
    if (
        report.statistics.cause is Cause.STATE_LIMIT
        and options.engine == "auto"
        and _has_retries(report)
    ):
        yield "limit the time instead: a limit on states turns off the fastest search for retries"
    if report.statistics.cause is not Cause.TIME_LIMIT:
        return

    if is_symbolic(report) and _took_long(report, _is_explicit_search):
        yield "give all the time to the engine that got further: --engine symbolic"


def _has_retries(report: Report) -> bool:
    return bool(list_resent_kinds(unchosen(report.job)))


def _took_long(report: Report, is_selected: Callable[[LogEntry], bool]) -> bool:
    """Return whether some of the attempts took a large share of the time of all."""
    selected = sum(entry.seconds for entry in report.attempts if is_selected(entry))
    return selected > _LARGE_SHARE * sum(entry.seconds for entry in report.attempts)


def _is_explicit_search(entry: LogEntry) -> bool:
    """Return whether an attempt enumerated the states of the spec itself, and not those of a variant."""
    if entry.variant or entry.statistics is None:
        return False
    return entry.statistics.engine.name != "symbolic"


def _advise_on_properties(report: Report) -> Iterator[str]:
    """Yield the unknown properties that are easier to check alone."""
    unknown = _list_unknown(report)
    if single := _find_less_restricted(report.system, unknown):
        yield f"check {single} alone, which needs fewer states: -p {single}"
    temporal = next((p for p in unknown if isinstance(p, y.Temporal)), None)
    if temporal and any(isinstance(p, y.Invariant) for p in unknown):
        yield f"check liveness alone, so that it does not wait for safety: -p {temporal.name}"


def _advise_on_commands(report: Report) -> Iterator[str]:
    """Yield a command that needs no exhaustive search: a proof if a bug seems unlikely, or random runs."""
    system = report.system
    unknown = _list_unknown(report)
    declared: list[y.Property] = [p for p in unknown if not isinstance(p, y.NoError)]
    if not declared:
        if any(result.verdict is Verdict.VIOLATED for result in report.results):
            return  # a search for range errors can wait until the violation is fixed
        declared = unknown
    if all(isinstance(p, y.APART) or y.is_never_stuck(p) for p in declared):
        return  # neither command checks laws, scenarios, temporal properties or stuck states
    if measure_longest_wait(system) > NARROW:
        return  # proofs and random runs take single ticks

    tried = {entry.reason for entry in report.attempts}
    seems_correct = "random" in tried and not report.list_smaller_violations()
    may_be_proved = not ("invariant" in tried or system.observers or list_wide_choices(system))
    if seems_correct and may_be_proved:
        yield f"try a proof without a search: dsmc prove {_format_job(report.job)}"
    else:
        flags = f"--scheduler swarm --runs {_ADVISED_RUNS}"
        yield f"look for bugs only: dsmc simulate {_format_job(report.job)} {flags}"


def _list_unknown(report: Report) -> list[y.Property]:
    return [result.prop for result in report.results if result.verdict is Verdict.UNKNOWN]


def advise_on_symmetry(job: Job, system: y.System) -> Iterator[str]:
    """Yield a hint for each role or type whose members the spec treats unequally, which prevents symmetry.

    There is a hint only if a single line does so, since editing one of several would gain nothing. There
    is none if a standard component also does, since the user cannot change that.
    """
    standard = {instance.name for instance in unchosen(job).instances if instance.is_standard}

    def is_in_library(span: Span) -> bool:
        """A standard component's code has the place of its call, or of the instance's name."""
        if is_prelude(span.source):
            return True
        instance_name = re.sub(r"(?s)\.\w+\(.*\)$", "", span.text)  # `db.get(key)` gives `db`
        return instance_name in standard

    reasons = explain_asymmetry(system)
    # A value that the library names may be an argument from the spec.
    unfixable = {
        reason.type
        for reason in reasons
        if is_in_library(reason.span) and reason.kind is not Asymmetry.CONSTANT
    }
    fixable = [
        reason
        for reason in reasons
        if reason.type not in unfixable and not is_in_library(reason.span)
    ]
    first_by_type = {reason.type.name: reason for reason in reversed(fixable)}
    for name, reason in first_by_type.items():
        places = {(r.span.source.name, r.span.line) for r in fixable if r.type.name == name}
        if len(places) > 1:
            continue
        line = f"line {reason.span.line}" if reason.span.source.name else "the spec"
        yield f"make {name} symmetric: {reason.text}; rewrite {line} to treat every {name} alike"


def _find_less_restricted(system: y.System, unknown: list[y.Property]) -> str | None:
    """Return the name of an unknown invariant that would get more reductions if it were checked alone.

    Properties about states at rest or about single steps rule out many reductions. A guarantee does not count
    if selecting it also selects its own part about states at rest.
    """
    limiting_kinds = y.Quiescent | y.NoDeadlock | y.Transition
    limiting = {p.name for p in system.properties if isinstance(p, limiting_kinds)}
    guarantee_parts = (observer.properties for observer in system.observers)
    inseparable = {safety for safety, at_rest in guarantee_parts if at_rest in limiting}
    names = (p.name for p in unknown if isinstance(p, y.Invariant) and p.name not in inseparable)
    return next(names, None) if limiting else None


def _advise_lowering(report: Report, constants: tuple[str, ...]) -> list[str]:
    """Return hints on which constants and budgets to lower, ranked by how they multiply the states.

    Those factors were measured on smaller instances. The unmeasured `constants` come before the faults, since
    they tend to matter more.
    """
    # The symbolic engine does not enumerate a wide range, so narrowing it would not help.
    wide = _list_wide_constants(report) if is_symbolic(report) else []
    # The hint on timeouts covers the budgets with which all holds, and those that the spec does not set.
    calls = unchosen(report.job).call_instances
    unset = [f"{call.name}.SLOW_TIMEOUTS" for call in calls if call.slow_timeouts is None]
    omitted = {*wide, *unset, *dict(report.timeout_budgets or ())}
    growth = [
        value
        for value in report.growth
        if value.factor >= _LEAST_GAIN and value.name not in omitted
    ]
    lines = [f"lower {value.label}" for value in growth]
    if unmeasured := [name for name in constants if name not in omitted]:
        first_fault = next((n for n, value in enumerate(growth) if value.fault), len(growth))
        lines.insert(first_fault, f"lower {' or '.join(unmeasured)}")
    return lines


def _list_wide_constants(report: Report) -> list[str]:
    """Return the constants that are too large to count nodes or operations."""
    constants = report.configuration.constants
    return [name for name, value in constants if value.isdecimal() and int(value) > NARROW]


def _format_job(job: Job) -> str:
    """Return the arguments that select the same instance in another command."""
    words = [str(job.path), "--model", job.name] if job.name else [str(job.path)]
    return f"{shlex.join(words)} {format_flags(write_overrides(job, {}, {}))}".rstrip()


def is_symbolic(report: Report) -> bool:
    """Did the symbolic engine reach the limit? The width of a range is then not the cause."""
    return report.statistics.engine.name == "symbolic"


# ---------------------------------------------------------------- durations
# Points to the durations of a spec whose timers make the state space too large.
#
# It proposes no values. A duration can reach a timer through any variable or message, and a verdict can
# depend on any sum of durations, so no scaling is known to keep the spec's behaviour.


def advise_on_durations(job: Job) -> Iterator[str]:
    """Yield the advice to shorten the durations, if the spec has a timer or a timed wait."""
    program = unchosen(job)
    bodies = [process.body for code in program.codes for process in code.processes]
    bodies += [proc.body for proc in program.procs]
    if program.timers or any(map(has_duration, bodies)):
        yield "use shorter durations (a different system, so its verdicts prove nothing about this one)"


# ---------------------------------------------------------------- links
# Points to the FIFO link in which old heartbeats wait, and says how to empty it.
#
# Example: a node reports its clock forever. The link then holds any rising sequence of reports, and merging
# identical messages does not help. A `synchronous` message is handled as it is sent, so it never waits.


def advise_on_links(report: Report, parts: Sequence[StatePart]) -> Iterator[str]:
    """Yield advice for the first of some parts that is a link in which a repeated kind of message waits."""
    for part in parts:
        if not (part.link and part.waiting_kinds):
            continue
        program = unchosen(report.job)
        heartbeats = part.waiting_kinds & list_repeated_kinds(program)
        kinds = _add_neighbours(report.system, heartbeats)
        if heartbeats and all(_may_be_synchronous(program, kind) for kind in kinds):
            reason = (
                ", since they share a link and must stay in order" if kinds != heartbeats else ""
            )
            yield (
                f"old {_quote(heartbeats)} messages wait on their way from {part.link.sender}"
                f" to {part.link.receiver}: declare {_quote(kinds)} `synchronous`{reason};"
                " that leaves out the runs in which they are delayed"
            )
            return


def _may_be_synchronous(program: Program, kind: str) -> bool:
    """Return whether the spec declares a kind of message, and nothing happens to it in flight."""
    message = program.message(kind)
    is_struck = any(FAULTS[f.name].verb and f.message in ("", kind) for f in program.faults)
    return not (message.instance or message.lossy or message.delay or is_struck)


def _add_neighbours(system: System, kinds: frozenset[str]) -> frozenset[str]:
    """Add the kinds that share a link with these. A synchronous message would overtake them."""
    links = {kind: _list_links(system, kind) for kind in find_queued_kinds(system)}

    def list_neighbours(kind: str) -> list[str]:
        return [other for other in links if links[other] & links[kind]]

    return frozenset(find_reachable(kinds, list_neighbours))


def _list_links(system: System, kind: str) -> set[Link]:
    """Return the links from each role that sends a kind of message to each that receives it."""
    senders = {a.origin.role for a in system.actions if kind in list_message_kinds(a.body, "send")}
    receivers = {a.origin.role for a in system.actions if a.origin.receives == kind}
    return {Link(sender, receiver) for sender in senders for receiver in receivers}


def _quote(kinds: frozenset[str]) -> str:
    return " and ".join(f"`{kind}`" for kind in sorted(kinds))


# ---------------------------------------------------------------- timeouts
# Points to the remote calls whose timeouts leave requests in flight, each of which multiplies the states.

#: If fewer requests can outlive their calls at once, they are probably not the cause.
_LEAST_REQUESTS = 2
_SAMPLE_STATES = 200
#: The fields of the syntax tree that decide whether or how often code runs.
_BOUNDING = ("condition", "when", "where", "domain", "count", "threads", "after", "duration")


def advise_on_timeouts(report: Report) -> Iterator[str]:
    """Yield the line that limits the timeouts of slow calls, if that is known or likely to give a verdict.

    It is known if a smaller instance with that budget holds. Otherwise the line is offered where abandoned
    requests pile up, unless the check has tried it in vain.
    """
    if report.timeout_budgets:
        yield f"the unknown properties hold with {_describe_budgets(report.timeout_budgets)}"
    elif report.timeout_budgets is None and (names := list(_list_piling_up(report))):
        budgets = [(f"{name}.SLOW_TIMEOUTS", 0) for name in names]
        yield f"a call that times out leaves its request in flight, so try {_describe_budgets(budgets)}"


def _describe_budgets(budgets: Sequence[tuple[str, int]]) -> str:
    """Return the lines that set some constants `SLOW_TIMEOUTS`, and the runs that they leave out."""
    lines = []
    for constant, budget in budgets:
        instance, _, member = constant.rpartition(".")
        lines.append(f"`const {member} = {budget}` in `use {instance}`")
    has_timeouts = any(budget for _, budget in budgets)
    calls = "more calls time out" if has_timeouts else "a call times out"
    return f"{' and '.join(lines)}; that leaves out the runs in which {calls} without a fault"


def _list_piling_up(report: Report) -> Iterator[str]:
    """Yield each `RemoteCall` that could have a budget of timeouts, and whose abandoned requests pile up."""
    program = unchosen(report.job)
    instances = [i for i in program.call_instances if not i.is_timed and i.slow_timeouts != 0]
    if not instances:
        return
    system = report.system
    machine = build_machine(add_leaps(system))
    for instance in instances:
        # With a server that is slow, and no fault, only a timeout ends a call.
        origins = enumerate(action.origin for action in system.actions)
        without_server_or_faults = [
            number
            for number, origin in origins
            if origin.kind.is_own and origin.receives != instance.request
        ]
        walks = walk_by_action(machine, without_server_or_faults)
        states = map(machine.decode, islice(walks, _SAMPLE_STATES))
        request = program.message(instance.request)
        if any(_count_abandoned(request, state) >= _LEAST_REQUESTS for state in states):
            yield instance.name


def find_bounds(job: Job) -> set[str]:
    """Return the names that may bound the number of calls: those in conditions, domains and counts."""
    items = list_items(job.files, job.instance)
    aliases = {
        item.name.text: item for item in items if isinstance(item, ast.Const | ast.TypeAlias_)
    }
    nodes = (node for item in items for node in inside(item))
    parts = (getattr(node, field, None) for node in nodes for field in _BOUNDING)
    direct = {name for part in parts if isinstance(part, Node) for name in _list_identifiers(part)}

    # A constant or type in a bound makes the names in its definition bounds too.
    return find_reachable(
        direct, lambda name: _list_identifiers(aliases[name]) if name in aliases else ()
    )


def _list_identifiers(code: Node) -> set[str]:
    return {node.text for node in inside(code) if isinstance(node, ast.Ident)}


def _count_abandoned(request: MessageDecl, state: Mapping[str, t.Value]) -> int:
    """Return how many requests in flight belong to no call in progress."""
    if not isinstance(request.sender, t.Role):  # no code makes a call
        return 0
    pending = state[f"{request.sender.name}.{request.instance}.pending"]
    in_flight = state.get(f"{NETWORK}.{request.kind.name}", ())
    return sum(number not in pending[client] for _, client, _, number, *_ in in_flight)
