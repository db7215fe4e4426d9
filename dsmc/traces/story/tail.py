"""The end of a trace that is too long to draw."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.traces.record.data import AnyTrace, Execution, Step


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
    messages = tuple(
        replace(
            m,
            number=numbers[m.number],
            sent=max(m.sent - skipped, 0),
            ended=m.ended and m.ended - skipped,
            copy_of=None if m.copy_of is None else numbers.get(m.copy_of),
        )
        for m in shown
    )
    down: set[int] = set()
    cut = None
    for step in trace.steps[: skipped + 1]:
        down, cut = down.union(step.crashed).difference(step.restarted), step.cut or cut
    earlier = tuple(m.number for m in messages if m.sent == 0)
    title = f"{skipped:,} earlier step{'s' * (skipped != 1)}"
    start = Step(
        0,
        None,
        title,
        "start",
        "",
        "",
        "",
        earlier,
        (),
        (),
        (),
        (),
        crashed=tuple(sorted(down)),
        cut=cut,
    )

    def renumber(step: Step) -> Step:
        lists = {
            name: tuple(numbers[n] for n in getattr(step, name) if n in numbers)
            for name in ("sent", "received", "lost", "dropped")
        }
        return replace(step, number=step.number - skipped, **lists)

    return replace(
        trace,
        steps=(start, *map(renumber, trace.steps[skipped + 1 :])),
        messages=messages,
        states=trace.states[skipped:],
        decisive=trace.decisive and max(trace.decisive - skipped, 0),
        chain=tuple(numbers[n] for n in trace.chain if n in numbers),
        missed=tuple(numbers[n] for n in trace.missed if n in numbers),
        unrelated=tuple(numbers[n] for n in trace.unrelated if n in numbers),
        execution=Execution(run.system, first, run.steps[skipped:]),
    )
