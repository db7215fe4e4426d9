"""Words the findings about the causes of a violation."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.traces.record.data import AnyTrace, Culprit, TraceData
from dsmc.traces.record.findings import Failure, Finding, Missed, Race, Reversal, Stall, Unfinished
from dsmc.traces.record.locations import describe_value
from dsmc.traces.record.phrases import Phrase, StepRef, equate, fill, join, quote
from dsmc.traces.wording.values import abbreviate
from dsmc.traces.wording.words import name_change, who

_TIME_RULE = "time passes while a thread is enabled, unless it uses `sleep n` or `timeout after n`"


def state_causes(trace: AnyTrace) -> AnyTrace:
    """Return the trace with a sentence for each finding, and with the `culprits` among them."""
    sentences, culprits = [], []
    for one in sorted(trace.findings, key=lambda one: isinstance(one, Stall)):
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
            case Stall():
                facts = StepRef(one.step), one.nodes[0], quote(one.code)
                sentences.insert(-1, fill("time passes in {} although {} could run {}", *facts))
                sentences.append(_TIME_RULE)
    return replace(trace, causes=(*sentences, *trace.causes), culprits=tuple(culprits))


def write_sentence(trace: TraceData, one: Finding) -> str:
    """Return a finding as the text of a trace states it."""
    change: str
    match one:
        case Missed():
            m = trace.message(one.message)
            route = who(trace, m.source), who(trace, m.receiver)
            change = fill(
                "if {} from {} had reached {} before {}", m.label, *route, StepRef(one.before)
            )
        case Failure():
            change = fill("without the failure in {}", StepRef(one.step))
        case Race():
            place = name_change(trace, describe_value(trace, one.location, 0), None)
            steps = StepRef(one.late), StepRef(one.step)
            change = fill("race on {}: if {} had come before {}", place, *steps)
        case Unfinished():
            change = fill("if {} had come before {}", _name_work(trace, one), StepRef(one.step))
        case Reversal():
            without = "without it" if one.reader else "with that decision reversed from there on"
            change = fill("{} {}; {}", StepRef(one.step), _describe_effect(one), without)
        case Stall():
            change = Phrase("if time had waited for ", join(" and ", one.nodes))
    if trace.is_about_end:
        return Phrase(change, ", the run could have ended without this violation")
    return Phrase(change, ", this violation would not have occurred")


def write_caption(trace: TraceData, one: Finding, number: int) -> str:
    """Return what a diagram says about a finding beside a step, if anything."""
    match one:
        case Failure(step) if step == number:
            return "cause: a replay without this failure avoids the violation"
        case Race(step) if step == number and trace.execution is None:
            return Phrase("race: comes before ", StepRef(one.late))
        case Race(step) if step == number:
            access, verb = _describe_access(trace, one), "reads" if one.late_reads else "writes"
            return fill("race: {} before {} {} it", access, StepRef(one.late), verb)
        case Unfinished(step) if step == number:
            return Phrase("race: comes before ", _name_work(trace, one))
        case Reversal(step) if step == number:
            return Phrase("cause: ", _describe_effect(one))
    return ""


def _describe_access(trace: TraceData, race: Race) -> str:
    """Return what the early step of a race does."""
    before = describe_value(trace, race.location, race.step - 1)
    name = name_change(trace, before, trace.steps[race.step].lane)
    if race.reads:
        return Phrase("reads ", equate(name, abbreviate(before.now)))
    return Phrase("writes ", name)


def _name_work(trace: TraceData, one: Unfinished) -> str:
    return fill(
        "{} at {} (enabled since {})", quote(one.code), who(trace, one.lane), StepRef(one.since)
    )


def _describe_effect(one: Reversal) -> str:
    if one.reader is None:
        return one.effect
    return fill("{}, whose value is not read until {}", one.effect, StepRef(one.reader))
