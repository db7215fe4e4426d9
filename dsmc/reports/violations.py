"""Tells a violation as a compiler tells an error: headline, source line, run and causes.

Example:
    FIFO violation: Receiver delivered 2 before 1, although Sender had sent 1 before it sent 2.
    fifo_order is violated after 3 steps
      --> stream.dsm:18:8
      18 |     if n > last { b.deliver(n) }
                  ^^^^^^^^

       (the steps)

    needs no fault

"""

from __future__ import annotations

import re
from collections.abc import Iterable

from dsmc.base.defects import contain_defect
from dsmc.base.frozen import Frozen, replace
from dsmc.checker.results import Result, Surprise
from dsmc.frontend.project import Job
from dsmc.ir.descriptions import Sense
from dsmc.ir.system import Quiescent, System
from dsmc.reports.cases import Cause
from dsmc.reports.guarantees import map_parts, name_guarantee
from dsmc.reports.recording import advise_on_recording, describe_split_event
from dsmc.traces.formats import Detail
from dsmc.traces.model import Trace
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.phrases import Phrase
from dsmc.traces.wording import words


class Violation(Frozen):
    """A counterexample, with all that a report adds to it."""

    #: The result as the checker has found it. Its trace is the one that files and programs get.
    result: Result
    #: The same run, in which the property has the name that the user wrote.
    trace: Trace
    #: The code that takes part in the violation.
    place: Cause | None
    #: The last lines, each with its label, such as `help:`.
    advice: tuple[str, ...]
    #: What to say before the anomaly, because it may mean that the design has none.
    caution: str = ""

    @property
    def name(self) -> str:
        """What is violated, such as `reliable` or `reliable (at rest)`."""
        return self.trace.subject or self.trace.name


def describe_violation(job: Job, system: System, result: Result) -> Violation:
    """Return the violation that a result with a trace shows."""
    trace = result.shown
    assert trace is not None
    cause = None
    with contain_defect("locating a cause"):
        from dsmc.reports.cause_places import locate_cause

        cause = locate_cause(job, result)

    subject = name_guarantee(job, system, result.name)
    if subject != trace.name:
        trace = _rename(trace, system, map_parts(system).get(result.name, result.name), subject)
    hints = [advise_on_recording(trace), result.hint, *_explain_resends(trace)]
    advice = tuple(f"help: {hint}" for hint in hints if hint)
    return Violation(result, trace, cause, advice, describe_split_event(trace))


def _explain_resends(trace: Trace) -> list[str]:
    """Name the constant that lets a client of a store resend. It is on by default, so few specs show it."""
    stores = {
        operation.instance
        for step in trace.steps
        for operation in step.operations
        if operation.description.sense is Sense.RESEND
    }
    return [
        f"only if your client never resends a write, set `const RESENDS = false` for `{store}`"
        for store in sorted(stores)
    ]


def list_unmet_violations(job: Job, system: System, unmet: Surprise) -> list[Violation]:
    """Return the runs of other checks that contradict an expectation."""
    return [
        describe_violation(job, system, result) for result in unmet.counterexamples if result.shown
    ]


def _rename(trace: Trace, system: System, name: str, subject: str) -> Trace:
    """Return a trace whose sentences call its property `name`, and its verdict that of `subject`."""
    checked = trace.execution.system.properties if trace.execution else ()
    generated = {prop.name for prop in checked} - {prop.name for prop in system.properties}
    generated |= {trace.name, *map_parts(system)}

    def rename(text: str) -> str:
        return re.sub(r"[\w']+", lambda word: name if word[0] in generated else word[0], text)

    # If a part is violated, so is the whole. But it may hold where the whole does not.
    needs = [
        replace(need, text=rename(need.text)) if need.verdict == trace.verdict else need
        for need in trace.needs
    ]
    return replace(
        trace,
        subject=subject,
        headline=trace.headline.replace(trace.name, subject, 1),
        turning_point=rename(trace.turning_point),
        needs=tuple(needs),
    )


def render_violation(
    violation: Violation,
    detail: Detail = Detail.NORMAL,
    printed: Iterable[Trace] = (),
    *,
    has_heading: bool = False,
) -> str:
    """Return the text, ended by a newline. A run that is `printed` already is only cited.

    If it `has_heading`, the caller has stated the verdict.
    """
    from dsmc.traces.render import text

    trace = violation.trace
    excerpt = violation.place.render_excerpt() if violation.place else []
    cautions = [violation.caution] if violation.caution else []
    if detail is Detail.BRIEF:
        story = text.cite_repeated_anomaly(trace, printed) or text.render(trace, detail)
        notes = [*_list_time_rules(trace), *violation.advice]
        return _join(cautions) + "\n".join(filter(None, [story, _join([*excerpt, *notes])]))

    causes = list_cause_lines(trace, detail)
    earlier = text.find_same_run(trace, printed) if detail is Detail.NORMAL else None
    opening = _list_headlines(violation, has_heading=has_heading)
    if earlier:
        anomaly = earlier.diagnosis.sentence if earlier.diagnosis else ""
        is_same_anomaly = anomaly in opening
        has_same_causes = causes == list_cause_lines(earlier, detail)
        if is_same_anomaly:
            opening.remove(anomaly)
        if has_same_causes and (causes or is_same_anomaly):
            # It is the same bug, seen by another property or in another instance.
            excerpt = []
            causes = []

    run = [
        *text.render_run(trace, detail, earlier),
        *text.shorten(_list_final_facts(trace, detail), detail),
    ]
    while run and not run[-1]:
        run.pop()
    blocks = ([*cautions, *opening, *excerpt], run, [*causes, *violation.advice])
    return ("" if earlier else "\n").join(_join(block) for block in blocks if block)


def list_cause_lines(trace: TraceData, detail: Detail = Detail.NORMAL) -> list[str]:
    """Return what is known about the violation. Only the full level has more than two such lines."""
    from dsmc.traces.render.text import shorten
    from dsmc.traces.wording import causes

    if detail is Detail.FULL:
        claims = causes.list_all_claims(trace)
        needs = [need.text for need in trace.needs]
    else:
        claims = causes.list_main_claims(trace)
        needs = [causes.summarise_needs(trace)] if trace.needs else []
    labelled = [causes.label_claim(trace, claim) for claim in claims]
    return shorten([*labelled, *needs, *_list_time_rules(trace)], detail)


def _list_time_rules(trace: TraceData) -> list[str]:
    """Return a note for each kind of code that must be late in a run, with the word that rules this out."""
    from dsmc.traces.wording.causes import TIME_RULES

    return [f"note: {rule}" for rule in TIME_RULES if rule in trace.causes]


def _list_headlines(violation: Violation, *, has_heading: bool) -> list[str]:
    trace = violation.trace
    verdict = [] if has_heading else [trace.headline]
    if trace.diagnosis is None and trace.witness:
        facts = words.describe_witness(trace)  # it quotes the doc comment
        is_stuck = trace.loop is not None and isinstance(violation.result.prop, Quiescent)
        return [*verdict, f"{facts} {trace.witness.context}" if is_stuck else facts]
    anomaly = [trace.diagnosis.sentence] if trace.diagnosis else []
    claim = [f"  ({words.summarise(trace.doc)})"] if trace.doc else []
    return [*anomaly, *verdict, *claim]


def _list_final_facts(trace: Trace, detail: Detail) -> list[str]:
    """Return why the property is false at the end of the run, without repeating the headline."""
    facts = list(trace.reasons)
    if diagnosis := trace.diagnosis:
        # The reasons retell the history, which the run shows. Those of a lasso say why nothing helps.
        is_retelling = trace.loop is None or diagnosis.sentence in facts
        if is_retelling and detail is not Detail.FULL:
            facts = []
        facts += words.describe_buffers(trace)
        facts += [fact for fact in diagnosis.details if fact not in facts]
        facts = [fact for fact in facts if fact != diagnosis.sentence]
    elif trace.witness and facts == [words.describe_witness(trace)]:
        facts = []  # such as the message of a range error
    if not facts:
        return []
    return [f"  {words.outcome(trace)}:", *(Phrase("    ", fact) for fact in facts)]


def _join(lines: Iterable[str]) -> str:
    return "".join(f"{line.rstrip()}\n" for line in lines)
