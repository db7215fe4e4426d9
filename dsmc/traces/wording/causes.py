"""Words the findings about the causes of a violation."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.ir import system as y
from dsmc.traces.record.code import is_inside, write_statement
from dsmc.traces.record.components import is_failed_wait
from dsmc.traces.record.data import AnyTrace, Culprit, TraceData
from dsmc.traces.record.findings import (
    Cause,
    Failure,
    Finding,
    Missed,
    Neglect,
    Overtaking,
    Race,
    Reversal,
    TurningPoint,
    Unfinished,
)
from dsmc.traces.record.locations import describe_value
from dsmc.traces.record.phrases import (
    Code,
    Phrase,
    StepRef,
    equate,
    fill,
    join,
    join_with_and,
    quote,
    select,
)
from dsmc.traces.record.threads import find_thread
from dsmc.traces.selection.picture import list_required
from dsmc.traces.wording.absences import state_absences
from dsmc.traces.wording.evaluations import describe_reversal
from dsmc.traces.wording.titles import list_arguments
from dsmc.traces.wording.values import abbreviate
from dsmc.traces.wording.words import (
    UNTESTED,
    describe_turning_point,
    list_causes,
    name_change,
    who,
)

_THREAD_RULE = "time passes while a thread is enabled, unless it is declared `punctual`"
_TIMEOUT_RULE = "time does not wait for `timeout when`, unlike `timeout after n` and `deadline`"
#: These stand among the `causes` of a trace in which time passes although a node has work to do.
TIME_RULES = (_THREAD_RULE, _TIMEOUT_RULE)
#: A short report states this many claims.
_MAIN_CLAIMS = 2
#: A sentence counts the steps that move along in a race, if there are more.
_MOST_LISTED = 3


def state_causes(trace: AnyTrace) -> AnyTrace:
    """Return the trace with a sentence for each finding and absence, and with its `culprits`."""
    sentences: list[str] = []
    culprits = []
    for one in sorted(trace.findings, key=lambda one: isinstance(one, Neglect)):
        if isinstance(one, TurningPoint):
            trace = _state_turning_point(trace, one)
            continue
        sentence = write_sentence(trace, one)
        sentences.append(sentence)
        match one:
            case Failure():
                culprits.append(Culprit(one.step, sentence))
            case Race():
                culprits.append(Culprit(one.late, sentence, one.step))
            case Unfinished():
                culprits.append(Culprit(one.step, sentence, pending=_name_work(trace, one)))
            case Reversal():
                culprits.append(Culprit(one.step, sentence, decision=_describe_effect(one)))
            case Neglect():
                sentences.insert(-1, _describe_neglect(one))
                sentences.append(_TIMEOUT_RULE if one.code.pace is y.Pace.FREE else _THREAD_RULE)
    trace = replace(trace, causes=(*sentences, *trace.causes), culprits=tuple(culprits))
    return state_absences(trace)


def list_main_claims(trace: TraceData) -> list[str]:
    """Return the most telling claims, the code to blame first. They leave room for `summarise_needs`."""
    reversals = [finding for finding in trace.findings if isinstance(finding, Reversal)]
    sentences = [_describe_decision(reversal) for reversal in reversals]
    omitted = {write_sentence(trace, reversal) for reversal in reversals}
    others = [claim for claim in list_all_claims(trace) if claim not in omitted]
    # A change that avoids the violation says more than the step after which it is certain.
    sentences += sorted(others, key=lambda claim: claim not in trace.causes)
    room = _MAIN_CLAIMS - 1 if trace.needs else _MAIN_CLAIMS
    return sentences[:room]


def list_all_claims(trace: TraceData) -> list[str]:
    """Return the tested claims, without the required faults and the `TIME_RULES`."""
    claims = list_causes(replace(trace, needs=()))
    return [claim for claim in claims if claim not in TIME_RULES]


def label_claim(trace: TraceData, claim: str) -> str:
    """Return a claim after the word that says what it is.

    A race or a missing message is no cause, since the design may have to tolerate both orders. Nor is
    the point of no return, which is often only the last chance to hide earlier damage.
    """
    for finding in trace.findings:
        if isinstance(finding, Missed | Overtaking) and claim == write_sentence(trace, finding):
            return Phrase("order: ", claim)
        if isinstance(finding, Race) and claim == write_sentence(trace, finding):
            return claim  # it begins with `race on`
        if isinstance(finding, Unfinished) and claim == write_sentence(trace, finding):
            return Phrase("race: ", claim)
    is_remark = claim == UNTESTED or claim in describe_turning_point(trace)
    return Phrase("note: " if is_remark else "cause: ", claim)


def summarise_needs(trace: TraceData) -> str:
    """Return one line on the required faults, shorter than their full texts."""
    has_required = any(need.verdict == "holds" for need in trace.needs)
    claims = []
    for need in trace.needs:
        if not need.restriction:
            claims.append(need.text)
        elif need.verdict == "holds":
            claims.append(Phrase(need.claim, f" (no such violation {need.restriction})"))
        elif need.verdict != "violated" or not has_required:
            claims.append(need.claim)
    return join("; ", claims)


def _state_turning_point(trace: AnyTrace, point: TurningPoint) -> AnyTrace:
    assert trace.execution is not None
    prop = next(one for one in trace.execution.system.properties if one.name == trace.name)
    claim: str = f"the {'violation' if isinstance(prop, y.Quiescent) else 'deadlock'} is inevitable"
    if point.goal:
        claim = Phrase(quote(point.goal), " can no longer become true")
    if point.has_ignored_faults:
        claim = Phrase(claim, " if no further fault occurs")
    steps = list(trace.steps)
    steps[point.step] = replace(steps[point.step], is_merged=False)  # it needs its own row
    return replace(trace, steps=tuple(steps), decisive=point.step, turning_point=claim)


def write_sentence(trace: TraceData, one: Cause) -> str:
    """Return a finding as the text of a trace states it."""
    change: str
    match one:
        case Missed():
            m = trace.message(one.message)
            route = who(trace, m.source), who(trace, m.receiver)
            change = fill(
                "if {} from {} had reached {} before {}", m.label, *route, StepRef(one.before)
            )
        case Overtaking():
            template = "{} overtakes {} in {}: if {} had taken the older item"
            change = fill(template, one.taken, one.overtaken, one.queue, StepRef(one.step))
        case Failure():
            failure = "timeout" if is_failed_wait(trace, trace.steps[one.step]) else "failure"
            change = fill("without the {} in {}", failure, StepRef(one.step))
        case Race():
            place = name_change(trace, describe_value(trace, one.location, 0), None)
            steps = StepRef(one.late), StepRef(one.step)
            change = fill("race on {}: if {} had come before {}{}", place, *steps, _list_moved(one))
        case Unfinished():
            change = fill("if {} had come before {}", _name_work(trace, one), StepRef(one.step))
        case Reversal():
            change = Phrase(_describe_decision(one), "; with that decision reversed from there on")
        case Neglect():
            change = Phrase("if time had waited for ", join(" and ", one.nodes))
    if waiting := one.alternative.waiting:
        ending = "{}, the run could have avoided this violation, but with {} still waiting"
        return fill(ending, change, waiting)
    if trace.is_about_end:
        return Phrase(change, ", the run could have ended without this violation")
    if one.alternative.is_certain:
        return Phrase(change, ", this violation would not have occurred")
    return Phrase(change, ", the run could have avoided this violation")


def write_caption(trace: TraceData, one: Finding, number: int) -> str:
    """Return what a diagram says about a finding beside a step, if anything."""
    match one:
        case Failure(step) if step == number and not _is_required_fault(trace, number):
            verb = "avoids" if one.alternative.is_certain else "could avoid"
            return f"trigger: without this failure, the run {verb} the violation"
        case Race(step) if step == number and trace.execution is None:
            return Phrase("race: comes before ", StepRef(one.late))
        case Race(step) if step == number:
            reads = "takes a snapshot of" if one.is_snapshot else "reads"
            access, verb = _describe_access(trace, one), reads if one.late_reads else "writes"
            return fill("race: {} before {} {} it", access, StepRef(one.late), verb)
        case Unfinished(step) if step == number and not _is_stated_as_absence(trace, one):
            return Phrase("race: comes before ", _name_work(trace, one))
        case Reversal(step) if step == number:
            opening = "after this step, " if one.is_after_end else ""
            return Phrase(opening, _describe_effect(one))
    return ""


def _is_stated_as_absence(trace: TraceData, work: Unfinished) -> bool:
    quoted = (code for line in trace.steps[work.step].absences for code in select(line, Code))
    return any(is_inside(code.span, work.code.span) for code in quoted)


def _describe_access(trace: TraceData, race: Race) -> str:
    """Return what the early step of a race does."""
    before = describe_value(trace, race.location, race.step - 1)
    name = name_change(trace, before, trace.steps[race.step].lane)
    if race.reads:
        verb = "takes a snapshot with " if race.is_snapshot else "reads "
        return Phrase(verb, equate(name, abbreviate(before.now)))
    return Phrase("writes ", name)


def _list_moved(race: Race) -> str:
    """Return the steps that must come earlier too, because they lead to the late step of a race."""
    if len(race.leading) > _MOST_LISTED:
        return f" (along with the {len(race.leading)} steps that lead to it)"
    steps = [Phrase(StepRef(number)) for number in race.leading]
    return fill(" (along with {})", join_with_and(steps)) if steps else ""


def _name_work(trace: TraceData, one: Unfinished) -> str:
    code = quote(write_statement(one.code))
    work = one.alternative.steps[0]
    # The run may take the same code with other arguments. Those of a thread are only its number.
    is_thread = find_thread(one.alternative.system, work) is not None
    arguments = "" if is_thread else list_arguments(work)
    node = who(trace, one.lane)
    return fill("{}{} at {} (enabled since {})", code, arguments, node, StepRef(one.since))


def _describe_neglect(one: Neglect) -> str:
    facts = StepRef(one.step), one.nodes[0], quote(write_statement(one.code))
    sentence = fill("time passes in {} although {} could run {}", *facts)
    return (
        fill("{}, which is ready during {} ticks", sentence, str(one.ticks))
        if one.ticks > 1
        else sentence
    )


def _is_required_fault(trace: TraceData, number: int) -> bool:
    """Has a search shown that the violation needs a step's fault? That has a caption of its own."""
    return any(number in need.steps[:1] for need in list_required(trace))


def _describe_decision(reversal: Reversal) -> str:
    template = "after {}, {}" if reversal.is_after_end else "{} {}"
    return fill(template, StepRef(reversal.step), _describe_effect(reversal))


def _describe_effect(reversal: Reversal) -> str:
    subject = "the code " if reversal.is_after_end else ""
    return Phrase(subject, describe_reversal(reversal))
