"""The text that diagrams show beside each step."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby

from dsmc.base.frozen import Frozen
from dsmc.traces.model import Change, Message, Step, Trace
from dsmc.traces.render import words
from dsmc.traces.render.shapes import GREEN, GREY, INK, PURPLE, RED, Style

_DETAIL, _RELEVANT = "#4b5563", "#92400e"
_FATES = {"received": "", "lost": " (lost)", "dropped": " (dropped)", "in flight": " (undelivered)"}


class Caption(Frozen):
    """A statement about a step. The arrows of `messages` end level with it."""

    text: str
    style: Style = Style()
    messages: tuple[int, ...] = ()


def find_folded(trace: Trace) -> list[int]:
    """The steps that diagrams leave out. The last step and those of a cycle always stay."""
    end = trace.length if trace.loop is None else trace.loop
    return [step.number for step in trace.steps[:end] if step.silent]


def describe_folded(trace: Trace) -> list[str]:
    """A note that lists the folded steps, if there are any."""
    folded = find_folded(trace)
    steps = f"step{'s' * (len(folded) > 1)} {', '.join(map(str, folded))}"
    has_changes = any(trace.steps[number].incidental for number in folded)
    why = "no bearing on the property" if has_changes else "local control flow only"
    return [f"not drawn ({why}): {steps}"] if folded else []


def describe_step(trace: Trace, step: Step) -> Iterator[Caption]:
    """The title of a step, then its effects other than messages."""
    earlier = [n for n in step.received if trace.message(n).sent != step.number]
    forged = [n for n in step.received if trace.message(n).forger is not None]
    lost = [n for n in step.lost if trace.message(n).sent != step.number]
    title = "initial state" if not step.number and step.title == "start" else step.title
    yield Caption(title, Style(RED if step.fault else INK, bold=True), (*earlier, *forged, *lost))
    if events := [event for event in step.said if event not in step.stated]:
        yield Caption("; ".join(events), Style(PURPLE))
    yield from (Caption(m, Style(RED if step.fault else GREEN)) for m in words.marks(trace, step))
    if not step.number:
        yield from describe_state(trace, final=False)
    for change in sorted(
        (change for change in step.changes if change not in step.incidental),
        key=lambda c: -1 if c.owner is None or c.owner == step.lane else c.owner,
    ):
        text = words.brief(trace, change, step.lane)
        if not _is_relevant(trace, change):
            yield Caption(text, Style(GREY if change.ghost else _DETAIL, italic=change.ghost))
        elif step.number or "[" in change.name:  # the initial state has whole variables
            yield Caption(text, Style(_RELEVANT, step.number == trace.decisive, change.ghost))
    for one in step.recovered:
        yield Caption(f"recovers {one.name} = {one.now}", Style(_DETAIL))
    if step.error:
        yield Caption(f"error: {step.error}", Style(RED, bold=True))
    if (abstract := step.abstract) is not None:
        action, *state = words.describe_abstract(step)
        colour = PURPLE if abstract.allowed else RED
        stutters = step.number and abstract.allowed and not abstract.actions
        yield Caption(action, Style(colour, bold=not stutters))
        yield from (Caption(line, Style(colour)) for line in state if not stutters)


def _is_relevant(trace: Trace, change: Change) -> bool:
    variable = (change.owner, change.name.partition("[")[0])
    return any((one.owner, one.name) == variable for one in trace.relevant)


def describe_state(trace: Trace, *, final: bool) -> Iterator[Caption]:
    """The variables that the property reads; `Role.*.x` if all nodes of a role agree."""

    def identify(one: Change) -> tuple[str, str, bool]:
        return "" if one.owner is None else trace.lanes[one.owner].role, one.name, one.ghost

    for (role, name, ghost), entries in groupby(trace.relevant, identify):
        values = {words.who(trace, one.owner): one.now if final else one.was for one in entries}
        if len(values) > 1 and len(set(values.values())) == 1:
            values = {f"{role}.*": values.popitem()[1]}
        for node, value in values.items():
            yield Caption(f"{node}.{name} = {value}".lstrip("."), Style(_RELEVANT, italic=ghost))


def describe_traffic(trace: Trace, step: Step) -> Iterator[Caption]:
    """What a step sends, then the earlier messages that it drops.

    A message that a later step receives is left to its arrow and to that step's title.
    """

    def identify(m: Message) -> tuple[int, str, tuple[int, ...]]:
        return m.sender, m.label, (m.number,) if m.ended == step.number else ()

    sent = (m for m in map(trace.message, step.sent) if m.forger is None)
    shown = (m for m in sent if m.copy_of is None or m.ended == step.number)
    for (sender, label, ending), messages in groupby(shown, identify):
        ends = [(words.who(trace, m.receiver), _FATES[m.fate]) for m in messages]
        text = words.sending(trace, step, sender, label, [name for name, _ in ends])
        is_plain = not any(fate for _, fate in ends) and not step.fault
        if ending or not (is_plain or text in step.stated):
            if len({fate for _, fate in ends}) == 1:
                text += ends[0][1].replace("(", "(all " if len(ends) > 1 else "(")
            else:
                text = words.sending(trace, step, sender, label, list(map("".join, ends)))
            yield Caption(text, Style(_DETAIL), ending)
    for m in map(trace.message, step.dropped):
        if m.sent != step.number:
            yield Caption(words.drop(trace, m), Style(GREY), (m.number,))


def describe_late(trace: Trace) -> Iterator[Caption]:
    """The messages that the violation overtook."""
    cut = next((step.cut.pairs for step in reversed(trace.steps) if step.cut is not None), ())
    for m in map(trace.message, dict.fromkeys(trace.missed)):
        if m.ended is None:
            fate = "cut off" if (m.source, m.receiver) in cut else "still in flight"
            route = f"from {words.who(trace, m.source)} to {words.who(trace, m.receiver)}"
            yield Caption(f"{m.label} {route} is {fate}", Style(RED, bold=True), (m.number,))


def colour_verdict(trace: Trace) -> str:
    """That a scenario is impossible may be good or bad."""
    return GREEN if trace.is_good else GREY if trace.verdict == "impossible" else RED


def describe_end(trace: Trace) -> Iterator[Caption]:
    """How the run ends, and the final values that the property reads."""
    ending = words.ending(trace) if trace.name else "current state"  # the explorer's own path
    yield Caption(ending, Style(colour_verdict(trace), bold=True))
    if trace.length:
        yield from describe_state(trace, final=True)
