"""Chooses a line of the spec that takes part in a violation, for a report to quote. It need not be wrong."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.source import COMMAND_LINE, Span
from dsmc.checker.results import Result
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.ir.system import Assertion, Construct, Kind
from dsmc.reports.cases import Cause
from dsmc.reports.library_places import find_use
from dsmc.traces.explanation import origins
from dsmc.traces.explanation.unexecuted import is_stated_write
from dsmc.traces.record.accesses import Location
from dsmc.traces.record.code import is_inside, quote_code
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.findings import Obstacle, Reversal
from dsmc.traces.record.graph import NEAR
from dsmc.traces.record.locations import locate
from dsmc.traces.record.phrases import Code, select
from dsmc.traces.selection.absences import select_absences
from dsmc.traces.selection.retries import find_last_test, find_testing_step


def locate_cause(job: Job, result: Result) -> Cause | None:
    """Return the most telling place in the user's files for a violated property."""
    for cause in _list_candidates(result):
        span = cause.span
        place = find_use(span, job.all_files) if is_prelude(span.source) else span
        if place is not None and place.source.name not in ("", COMMAND_LINE):
            return cause._replace(span=place, text=str(cause.text))
    return None


def describe_step(trace: TraceData, step: Step) -> str:
    """Return the title of a step, after the node that takes it."""
    node = "" if step.lane is None else trace.lanes[step.lane].name
    return f"{node} {step.title}".strip()


def _list_candidates(result: Result) -> Iterator[Cause]:
    """Yield places, the best first. Without a run, only the property itself is left."""
    if trace := result.shown:
        yield from _list_tested_causes(trace)
        yield from _list_culprits(trace)
        yield from (cause._replace(is_label=True) for cause in _list_crash_losses(trace))
        yield from _list_loop_test(trace)
        if not isinstance(result.prop, Assertion):  # its own line is more exact than its step's
            yield from _list_deciding_steps(trace)
    yield Cause(result.prop.span, f"`{result.name}` is stated here.")


def _list_tested_causes(trace: TraceData) -> Iterator[Cause]:
    """Yield the code of the causes that a replay has confirmed."""
    for finding in trace.findings:
        if isinstance(finding, Reversal):
            text = "A replay in which this condition has the opposite value avoids the violation."
            yield Cause(finding.switch.operand.span, text)


def _list_loop_test(trace: TraceData) -> Iterator[Cause]:
    """Yield the condition that has the same outcome in each round of a loop."""
    if step := find_testing_step(trace):
        text = f"Step {step.number} tests this in each round of the loop"
        for code in select(find_last_test(trace, step), Code)[:1]:
            last_write = _describe_last_write(trace, step, code.span)
            yield Cause(code.span, f"{text}{last_write}.", is_label=bool(last_write))


def _describe_last_write(trace: TraceData, step: Step, test: Span) -> str:
    """Return a clause on the latest assignment whose value a step's test reads, if there is one."""
    assert trace.execution is not None
    read: set[Location] = set()
    for access in trace.execution.get_graph().accesses.get(step.number, ()):
        evaluation = access.evaluation
        if evaluation and evaluation.controls and is_inside(test, evaluation.expr.span):
            read |= {source for source in access.sources if source.variable}
    if any(target.overlaps(place) for target in _list_last_writes(trace, step) for place in read):
        return ""  # the test may read a write of its own step

    changes = []
    for place in sorted(read, key=repr):
        if origin := origins.find_origin(trace, place, step.number):
            changes.append((origin, place))
    if not changes:
        return ""
    origin, place = max(changes, key=lambda pair: pair[0].step)
    if origin.cause is not origins.Cause.WRITE:
        return ""
    writes = _list_last_writes(trace, trace.steps[origin.step])
    spans = [span for target, span in writes.items() if target.overlaps(place)]
    return f", after step {origin.step} ran {quote_code(spans[-1])}" if spans else ""


def _list_crash_losses(trace: TraceData) -> Iterator[Cause]:
    """Yield the writes that crashes prevent or erase. An unsent message has no place to mark."""
    # These come first, because a log exists to repair the other losses.
    for step in trace.steps:
        if step.unsynced and (write := _find_unsynced_write(trace, step)):
            yield Cause(write, f"The crash in step {step.number} erases this unsynced write.")

    for absence in select_absences(trace):
        if absence.obstacle is Obstacle.CRASH and absence.code.text:
            node = trace.lanes[absence.lane].name
            text = f"{node} crashes in step {absence.step}, before it runs this."
            yield Cause(absence.code, text)


def _list_last_writes(trace: TraceData, step: Step) -> dict[Location, Span]:
    """Return the last assignment of a step to each location, in the order in which they run."""
    assert trace.execution is not None
    system = trace.execution.system
    writes: dict[Location, Span] = {}
    for access in trace.execution.get_graph().accesses.get(step.number, ()):
        if access.target and is_stated_write(system, access.target.variable, access.span):
            writes.pop(access.target, None)
            writes[access.target] = access.span
    return writes


def _find_unsynced_write(trace: TraceData, crash: Step) -> Span | None:
    """Of a step's assignments that do not reach the disk, return the one nearest to the violation."""
    last_writes = _list_last_writes(trace, crash)
    writes = {}
    for value in crash.unsynced:
        if value.place is None or value.was == value.now:
            continue
        lost = locate(value.place)
        for target, span in last_writes.items():
            if target.overlaps(lost):
                writes[lost] = span  # an earlier one may have been synced

    assert trace.execution is not None
    graph = trace.execution.get_graph()
    distances = {}
    for target in writes:
        reader = graph.find_reader(target, after=crash.number)
        if reader and reader.distance <= NEAR:
            distances[target] = reader.distance
    return writes[min(distances, key=distances.__getitem__)] if distances else None


def _list_culprits(trace: TraceData) -> Iterator[Cause]:
    """Yield the steps that replays have blamed as a whole, such as those of a race."""
    if trace.execution is None:
        return
    for culprit in trace.culprits:
        if culprit.step > 0:
            origin = trace.execution.steps[culprit.step - 1].action.origin
            yield Cause(origin.span, culprit.sentence)


def _list_deciding_steps(trace: TraceData) -> Iterator[Cause]:
    """Yield the code that a crash interrupts, and then the steps from the point of no return backwards."""
    if trace.execution is None:
        return
    last = trace.length if trace.decisive is None else trace.decisive
    interrupted = [step for step in trace.recorded if step.is_interrupted]
    for step in (*interrupted, *reversed(trace.steps[1 : last + 1])):
        origin = trace.execution.steps[step.number - 1].action.origin
        # Other faults and recoveries have the place of a `faults` line, and run no code of the design.
        runs_handler = origin.variants or origin.construct is Construct.RESTART
        if runs_handler or origin.kind not in (Kind.FAULT, Kind.RECOVERY):
            yield Cause(origin.span, f"Step {step.number} runs here: {describe_step(trace, step)}")
