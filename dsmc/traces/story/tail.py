"""The end of a trace that is too long to draw."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.base.plurals import many
from dsmc.traces.record.data import AnyTrace, Execution, Message, Step
from dsmc.traces.record.phrases import Phrase, StepRef, list_parts


def take_tail(trace: AnyTrace, length: int) -> AnyTrace:
    """Return the last steps of a finite trace. Step 0 stands for the others, and sends their messages."""
    skipped = trace.length - length
    if skipped <= 0:
        return trace
    run = trace.execution
    assert run is not None
    first = run.steps[skipped - 1].target
    assert first is not None
    shown = [m for m in trace.messages if max(m.sent, m.ended or 0) > skipped]
    numbers = {message.number: new for new, message in enumerate(shown)}

    def renumber_message(message: Message) -> Message:
        return replace(
            message,
            number=numbers[message.number],
            sent=max(message.sent - skipped, 0),
            ended=message.ended and message.ended - skipped,
            copy_of=None if message.copy_of is None else numbers.get(message.copy_of),
        )

    messages = tuple(map(renumber_message, shown))
    earlier = tuple(message.number for message in messages if message.sent == 0)
    start = _summarise_steps(trace.steps[: skipped + 1], earlier)

    def renumber_messages(old: tuple[int, ...]) -> tuple[int, ...]:
        return tuple(numbers[number] for number in old if number in numbers)

    def renumber(step: Step) -> Step:
        return replace(
            step,
            number=step.number - skipped,
            sent=renumber_messages(step.sent),
            received=renumber_messages(step.received),
            lost=renumber_messages(step.lost),
            dropped=renumber_messages(step.dropped),
        )

    return replace(
        _shift_citations(_shift_history(trace, skipped), skipped),
        steps=(start, *map(renumber, trace.steps[skipped + 1 :])),
        messages=messages,
        states=trace.states[skipped:],
        decisive=trace.decisive and max(trace.decisive - skipped, 0),
        chain=renumber_messages(trace.chain),
        missed=renumber_messages(trace.missed),
        carriers=renumber_messages(trace.carriers),
        unrelated=renumber_messages(trace.unrelated),
        execution=Execution(run.system, first, run.steps[skipped:]),
        awaited=(),
        findings=(),  # replays have tested them on the whole run
        culprits=(),
    )


def _summarise_steps(steps: Sequence[Step], sent: tuple[int, ...]) -> Step:
    """Return a step 0 that leaves the same nodes down, and the same partition, as the first steps."""
    down: set[int] = set()
    cut = None
    for step in steps:
        down = down.union(step.crashed).difference(step.restarted)
        cut = step.cut or cut
    return Step(
        number=0,
        lane=None,
        title=many(len(steps) - 1, "earlier step"),
        sort="start",
        fault="",
        action="",
        place="",
        sent=sent,
        received=(),
        lost=(),
        dropped=(),
        changes=(),
        crashed=tuple(sorted(down)),
        cut=cut,
    )


def _shift_history(trace: AnyTrace, skipped: int) -> AnyTrace:
    """Renumber the tags and bars that reach into the tail, and drop the others."""
    tags = []
    bars = []
    for tag in trace.tags:
        if tag.step is None or tag.step > skipped:
            tags.append(replace(tag, step=tag.step and tag.step - skipped))
    for bar in trace.operations:
        if bar.ended is None or bar.ended > skipped:
            begun = max(bar.begun - skipped, 0)
            ended = bar.ended and bar.ended - skipped
            bars.append(replace(bar, begun=begun, ended=ended))
    return replace(trace, tags=tuple(tags), operations=tuple(bars))


def _shift_citations(trace: AnyTrace, skipped: int) -> AnyTrace:
    """Renumber the steps that the explanation cites. A dependency on an omitted step has no arrow."""

    def shift(text: str) -> str:
        parts = list(list_parts(text))
        for n, part in enumerate(parts):
            if isinstance(part, StepRef):
                is_shown = part.number > skipped
                parts[n] = StepRef(part.number - skipped) if is_shown else "an earlier step"
        return Phrase(*parts)

    trace = replace(trace, reasons=tuple(map(shift, trace.reasons)))
    if witness := trace.witness:
        sentence = shift(witness.sentence)
        context = shift(witness.context)
        trace = replace(trace, witness=replace(witness, sentence=sentence, context=context))
    if diagnosis := trace.diagnosis:
        sentence = shift(diagnosis.sentence)
        details = tuple(map(shift, diagnosis.details))
        trace = replace(trace, diagnosis=replace(diagnosis, sentence=sentence, details=details))
    if anomaly := trace.anomaly:
        edges = []
        for edge in anomaly.dependencies:
            steps = tuple(n - skipped for n in edge.steps)
            edges.append(replace(edge, steps=steps if min(steps, default=0) > 0 else ()))
        trace = replace(trace, anomaly=replace(anomaly, dependencies=tuple(edges)))
    return trace
