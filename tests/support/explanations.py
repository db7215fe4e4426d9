"""Finds the traces of small specs, and falsifies their explanations to test the law `causes`."""

from functools import cache

from dsmc.base.frozen import replace
from dsmc.checker.api import Options
from dsmc.engine.outcome import Limits
from dsmc.traces.record import findings
from dsmc.traces.record.data import Diagnosis, Step, TraceData, Witness
from dsmc.traces.story.build import build_story
from tests.support.declared import check
from tests.support.generator import load_text
from tests.support.laws.causes import confirm_causes, confirm_report
from tests.support.meaning.sample import open_text
from tests.support.pictures.facts import find_falsehoods


def find_trace(text):
    return check(load_text(f"spec s\n{text}"), Options(("p",), engine="python")).result("p").trace


@cache
def list_traces(text):
    options = Options(engine="python", limits=Limits(states=3000), hunt=False)
    with open_text(text) as sample:  # it may have a library or an abstract spec
        results = check(sample.load(), options).results
    return [result.shown for result in results if result.shown and result.shown.execution]


def draw(text):
    """Return the trace of `p`, and the text of each row of its picture. Every sentence must be true."""
    with open_text(f"spec s\n{text}") as sample:
        report = check(job := sample.load(), Options(("p",), engine="python"))
        assert not [outcome for outcome in confirm_report(job, report) if outcome.differences]
    trace = report.result("p").trace
    assert not find_falsehoods(trace)
    rows = build_story(trace).rows
    return trace, {row.number: "\n".join(line.text for line in row.captions) for row in rows}


def explain(text):
    job = load_text(f"spec s\n{text}")
    results = check(job, Options(engine="python", threads=1)).results
    return job, next(result.trace for result in results if result.trace)


def list_differences(job, trace):
    outcomes = list(confirm_causes(job, trace))
    assert outcomes
    assert not any(outcome.skipped for outcome in outcomes)
    return [difference.kind for outcome in outcomes for difference in outcome.differences]


def falsify(trace, finding):
    """Return the trace with its own steps as the evidence of a finding, or an earlier decisive step."""
    if isinstance(finding, findings.TurningPoint):
        return replace(trace, decisive=finding.step - 1)
    alternative, run = finding.alternative, trace.execution
    first = (run.first, *(step.target for step in run.steps))[alternative.start - 1]
    same = findings.Alternative(
        run.system, alternative.start, first, run.steps[alternative.start - 1 :]
    )
    false = replace(finding, alternative=same)
    return replace(
        trace, findings=tuple(false if one is finding else one for one in trace.findings)
    )


def edit(part, old, new):
    if isinstance(part, str) and old in part:
        return part.replace(old, new)
    if type(part) is tuple:
        return tuple(edit(one, old, new) for one in part)
    if isinstance(part, TraceData | Step | Witness | Diagnosis):
        return replace(part, **{name: edit(getattr(part, name), old, new) for name in part._fields})
    return part


def list_kinds(outcomes):
    return {difference.kind for outcome in outcomes for difference in outcome.differences}
