"""The brief story of a trace as text: the headline, and a line for each step of the brief picture."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.frozen import replace
from dsmc.ir.descriptions import Sense
from dsmc.traces.formats import Detail
from dsmc.traces.record.components import is_operation, uses_components
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.phrases import Name, equate, select
from dsmc.traces.record.timers import has_drifting_clocks
from dsmc.traces.record.transactions import find_uninterrupted
from dsmc.traces.render.entries import write_margin
from dsmc.traces.render.shown_values import list_shown_lines
from dsmc.traces.story.build import build_story
from dsmc.traces.story.captions import describe_crash, describe_losses
from dsmc.traces.story.model import ACTION, FAULT, RACE, ROUNDS, TEST, Marker, Story
from dsmc.traces.wording import words
from dsmc.traces.wording.values import abbreviate, spell


def render_brief(trace: TraceData) -> str:
    """Return the text, ended by a newline."""
    story = build_story(trace, Detail.BRIEF)
    transactions: list[range] = []
    if uses_components(trace):
        from dsmc.traces.story.designs import condense

        trace = condense(trace)
        transactions = [transaction.steps for transaction in find_uninterrupted(trace)]
    heading = [story.title, story.context]
    if trace.diagnosis:  # the name of an anomaly does not say which property is violated
        heading.append(trace.headline)
    lines = [*filter(None, heading), ""]

    steps = [step for row in story.rows for step in row.steps if step.number]
    width = max((len(story.name_lane(step.lane)) for step in steps), default=0)
    do_clocks_drift = trace.execution is not None and has_drifting_clocks(trace.execution.system)
    last_time = story.steps[0].time
    for group in ([story.steps[0]], *_group_steps(story, transactions)):
        step = group[0]
        actor = story.name_lane(step.lane)
        time = f"{step.time} at {actor}" if do_clocks_drift else step.time
        if step.time and time != last_time:
            last_time = time
            lines.append(f"       -- {time} --")
        mark = "!" if step.is_faulty and step.number else " "
        facts: list[str] = []
        for marker in group:
            has_title = len(group) == 1 or _adds_to_transaction(trace.steps[marker.number])
            facts += _list_facts(trace, story, marker, has_title=has_title)
        margin = write_margin(step.number, group[-1].number, mark)
        lines.append(f"{margin} {actor:<{width}}  {'; '.join(facts)}")

    late = [trace.message(number) for caption in story.late for number in caption.messages]
    routes = [abbreviate(words.describe_route(trace.lanes, message)) for message in late]
    ending = [f"still in flight: {route}" for route in routes]
    ending += [caption.text for caption in story.end]
    ending += [edge.because for edge in story.edges if edge.kind == RACE]
    ending += story.reasons
    ending += list_shown_lines(trace, range(len(trace.steps)))  # of the omitted steps too
    if ending:
        lines += ["", *(f"  {line}" for line in ending)]
    return "\n".join(lines) + "\n"


def _group_steps(story: Story, transactions: Sequence[range]) -> Iterator[Sequence[Marker]]:
    """Yield the steps of each line: those of a transaction together, and all others by themselves."""
    ends = {transaction[-1] for transaction in transactions}
    for row in story.rows:
        if row.steps[-1].number in ends:
            yield row.steps
        else:
            yield from ([step] for step in row.steps if step.number)


def _adds_to_transaction(step: Step) -> bool:
    """Does the line of a transaction need the title of one of its steps? That of `begin` has the outcome."""
    if step.operations:
        return any(op.sense is Sense.BEGIN or not op.is_bookkeeping for op in step.operations)
    return step.starts_thread or bool(step.stated)


def _list_facts(
    trace: TraceData, story: Story, marker: Marker, *, has_title: bool
) -> Iterator[str]:
    """Yield the title of a step, its labels, and what it sends."""
    step = trace.steps[marker.number]
    tags = [tag for tag in story.tags if tag.step == step.number]
    if summaries := [tag.text for tag in tags if tag.emphasis == ROUNDS]:
        yield from summaries
        return

    crash = describe_crash(step)
    title = _write_title(step, crash)
    is_test = step.is_branch and any(tag.emphasis == TEST for tag in tags)
    if has_title and not is_test:  # its label quotes the condition, with its values
        yield abbreviate(title)
    yield from (abbreviate(event) for event in step.said if event not in step.stated)
    for tag in tags:
        is_event = any(tag.text == spell(event.text) for event in trace.tags) and step.said
        if tag.emphasis in (ACTION, FAULT) or is_event or tag.text in _list_assigned(step):
            continue
        if tag.text == story.name_lane(marker.lane):
            continue  # a transaction is named after its thread, with which the line begins
        lane = story.name_lane(tag.lane)
        has_several_tables = bool(select(lane, Name))  # then each label names its own
        is_own = tag.lane in (None, marker.lane)
        yield tag.text if is_own or has_several_tables else f"{lane}: {tag.text}"
    for item in map(trace.message, step.received):
        if item.queue:
            source = words.who(trace, item.source)
            again = "again " if item.copy_of is not None else ""
            yield f"{again}from {source}, published in step {item.sent}"
    messages = map(trace.message, step.sent)  # the title has the calls and the items
    plain = tuple(m.number for m in messages if not (m.queue or is_operation(trace, m)))
    for sent in words.sends(trace, replace(step, sent=plain)):
        if sent not in step.stated and sent not in title:
            yield abbreviate(sent)
    if crash and step.is_interrupted:
        yield crash
    if losses := describe_losses(trace, step):
        yield losses


def _write_title(step: Step, crash: str) -> str:
    """Return the title of a step, given the words that say what its `crash` prevents, if any."""
    if crash and not step.is_interrupted:
        return crash
    if crash and step.interrupted_in and not step.operations:
        return step.interrupted_in  # the crash follows at the end of the line
    return step.plain_title


def _list_assigned(step: Step) -> Iterator[str]:
    """Yield the label `x = 1` if the title of a step is `x := 1`."""
    for change in step.changes:
        if step.plain_title == f"{change.name} := {change.now}":
            yield spell(equate(change.name, abbreviate(change.now)))
