"""The words in which all renderers speak of a step."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from dsmc.base.frozen import replace
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.names import FIRST_ASKED
from dsmc.traces.record.data import Change, Lane, Message, RepeatedWrite, Step, TraceData
from dsmc.traces.record.phrases import (
    Contrast,
    Phrase,
    Prose,
    Quorum,
    StepRef,
    ThreadRef,
    equate,
    fill,
    find_value,
    join,
    list_parts,
    select,
)
from dsmc.traces.record.threads import name_holders
from dsmc.traces.wording.values import describe_difference

ARROW = "→"
UNTESTED = "the replays used up their budget, so a race or trigger may be unmarked"
CYCLE_STARTS = "the cycle starts here and repeats forever"


def summarise(doc: str) -> str:
    """The first sentence of a doc comment, on one line."""
    paragraph = " ".join(doc.strip().split("\n\n")[0].split())
    return re.split(r"(?<=[.!?])(?<!\b\w\.\w\.)(?<!\bal\.) (?=[A-Z`])", paragraph)[0]


def _quote_claim(doc: str) -> str:
    """Return the first sentence of a doc comment in quotation marks. It may name constants and nodes."""
    claim = summarise(doc).removesuffix(".")
    return claim and fill("“{}”", Prose(claim))


def who(trace: TraceData, lane: int | None) -> str:
    """The name of a lane."""
    return trace.lanes[lane].name if lane is not None else ""


def is_faulty(trace: TraceData, step: Step) -> bool:
    """Is the step itself a fault, or the failure of a component? A Byzantine message is none."""
    if any(one.is_failure for one in step.operations):
        return True
    return bool(step.fault) and all(trace.message(n).forger is None for n in step.received)


def is_relevant(trace: TraceData, change: Change) -> bool:
    """Does the property read the variable of a change?"""
    place = change.place
    return place is not None and any(one.place == place._replace(keys=()) for one in trace.relevant)


def list_sent(trace: TraceData, step: Step) -> tuple[int, ...]:
    """Return what a step sends. A counterexample to induction starts with messages already in flight."""
    return () if step.number == 0 and trace.verdict == "not proved" else step.sent


def sends(trace: TraceData, step: Step) -> list[str]:
    """What is sent in a step: each text once for each sender, with all its receivers."""
    found: dict[tuple[int, str], list[str]] = {}
    for number in list_sent(trace, step):
        message = trace.message(number)
        if message.copy_of is None:
            receivers = found.setdefault((message.source, message.label), [])
            receivers.append(who(trace, message.receiver))
    return [sending(trace, step, *key, to) for key, to in found.items()]


def sending(trace: TraceData, step: Step, sender: int, text: str, to: list[str]) -> str:
    """`sends Ping to B, C`; in a step of another node, or of none, with the sender's name."""
    name = "" if sender == step.lane else who(trace, sender)
    return join(" ", [name, fill("sends {} to {}", text, join(", ", to))])


def drops(trace: TraceData, step: Step) -> list[str]:
    """The messages that end in a step because nobody can receive them."""
    return list(dict.fromkeys(drop(trace, trace.message(number)) for number in step.dropped))


def drop(trace: TraceData, message: Message) -> str:
    """Why a dropped message ends."""
    if message.sent == message.ended:
        return fill("{} to {} is undeliverable", message.label, who(trace, message.receiver))
    return Phrase(describe_route(trace.lanes, message), " is dropped")


def describe_route(lanes: Sequence[Lane], message: Message) -> str:
    """Return `Ping from A to B`."""
    sender, receiver = lanes[message.sender].name, lanes[message.receiver].name
    return fill("{} from {} to {}", message.label, sender, receiver)


def change(trace: TraceData, one: Change, lane: int | None) -> str:
    """A change as `name: was → is`, or an assignment if both are equal. Another node is named."""
    for quorum in select(one.name, Quorum):
        progress = "has a quorum" if quorum.is_reached else fill("has {} towards a quorum", one.now)
        return join(" ", ["" if one.owner == lane else who(trace, one.owner), progress])
    name = name_change(trace, one, lane)
    if trace.execution and select(Phrase(one.was, one.now), ThreadRef):
        was, now = (name_holders(trace.execution.system, text) for text in (one.was, one.now))
        one = replace(one, was=was, now=now)
    if one.was == one.now:
        is_same = find_value(one.was) == find_value(one.now)  # different values may look alike
        return fill("{} := {}{}", name, one.now, " (unchanged)" * is_same)
    return fill("{}: {} → {}", name, one.was, one.now) if one.was else equate(name, one.now)


def describe_repeated_write(trace: TraceData, write: RepeatedWrite, lane: int | None) -> str:
    """Return the values that a variable has in a step: `redo: none → some(1) → none`."""
    values = [write.change.was, *write.between, write.change.now]
    return fill("{}: {}", name_change(trace, write.change, lane), join(f" {ARROW} ", values))


def list_changes(trace: TraceData, step: Step) -> list[str]:
    """Return a line for each variable that a step changes, or assigns and then restores."""
    repeated = {write.change: write for write in step.repeated_writes}
    restored = [net for net in repeated if net not in step.changes]
    lines: list[str] = []
    for net in (*step.changes, *restored):
        if net in repeated:
            lines.append(describe_repeated_write(trace, repeated[net], step.lane))
        else:
            lines.append(Phrase(change(trace, net, step.lane), " (ghost)" if net.ghost else ""))
    return lines


def brief(trace: TraceData, one: Change, lane: int | None) -> str:
    """A change as short as it can be: of a long value only the parts that differ."""
    if find_value(one.was) is None or one.was == one.now:
        return change(trace, one, lane)
    return describe_difference(name_change(trace, one, lane), one.was, one.now)


def name_change(trace: TraceData, one: Change, lane: int | None) -> str:
    """The name of what changes, with that of its node unless that is the `lane`."""
    return one.name if one.owner in (None, lane) else fill("{}.{}", who(trace, one.owner), one.name)


#: What a node is, once it has committed a fault that stops it.
_DOWN = {"crash": "down permanently", BYZANTINE: "byzantine"}


def marks(trace: TraceData, step: Step, *, has_bars: bool = False) -> list[str]:
    """What else is to be said of a step: its events, nodes that went down or came up, who is not cut off.

    If a diagram `has_bars` for outages, they show that the acting node is down for a while.
    """
    down = _DOWN.get(step.fault, "down")
    found: list[str] = [Phrase("emits ", event) for event in step.emits]
    is_evident = step.fault != "crash" and {*step.crashed, *step.restarted} == {step.lane}
    if not (has_bars and is_evident):
        found += [*_are(trace, step.crashed, down), *_are(trace, step.restarted, "up again")]
    found += [_describe_unsynced(trace, write, step.lane) for write in step.unsynced]
    if step.erases:
        found.append(f"the crash erases this step's write to volatile {join(', ', step.erases)}")
    if step.cut is not None and step.cut.groups:
        cut_off = {n for group in step.cut.groups for n in group}
        free = [lane.name for n, lane in enumerate(trace.lanes) if n not in cut_off]
        found += [Phrase(join(", ", free), " can still reach every node")] if free else []
    if _crosses_partition(trace, step):
        found.append("the client keeps its link to the server that it asked first")
    return found


def _crosses_partition(trace: TraceData, step: Step) -> bool:
    """Return whether a step receives a message from the other side of a partition."""
    if not trace.states or FIRST_ASKED not in trace.states[0]:
        return False
    cuts = [earlier.cut for earlier in trace.steps[: step.number] if earlier.cut is not None]
    routes = {(message.source, message.receiver) for message in map(trace.message, step.received)}
    return bool(cuts) and not routes.isdisjoint(cuts[-1].pairs)


def _describe_unsynced(trace: TraceData, write: Change, lane: int | None) -> str:
    written = equate(name_change(trace, write, lane), write.was)
    if write.was == write.now:
        return fill("unsynced {} survives", written)
    return fill("unsynced {} is lost; the disk has {}", written, write.now)


def describe_abstract(step: Step, earlier: Step | None = None) -> list[str]:
    """For a refinement: what the abstract spec does in a step, then its state.

    Variables that have the same value as after an `earlier` step are left out.
    """
    if (one := step.abstract) is None:
        return []
    actions = join(", then ", one.actions)
    if not one.allowed:
        does = "has no such step" if step.number else "has no such initial state"
    elif step.number:
        does = Phrase("takes ", actions) if actions else "takes no step"
    else:
        does = Phrase("starts and takes ", actions) if actions else "starts"
    lines: list[str] = [fill("{} {}", one.spec, does)]
    known = dict(earlier.abstract.state) if earlier and earlier.abstract else {}
    for name, value in one.state:
        if known.get(name) != value:
            lines.append(Phrase(equate(name, value), " (hidden)" if name in one.hidden else ""))
    return lines


def _are(trace: TraceData, nodes: tuple[int, ...], what: str) -> list[str]:
    names = join(", ", [who(trace, n) for n in nodes])
    return [join(" ", [names, "is" if len(nodes) == 1 else "are", what])] if nodes else []


def in_flight(trace: TraceData, messages: Iterable[Message]) -> list[str]:
    """Those of some messages that are still in flight at the end."""
    return [describe_route(trace.lanes, m) for m in messages if m.fate == "in flight"]


def describe_buffers(trace: TraceData) -> list[str]:
    """Return the final values that a picture labels, because they hold an undelivered message."""
    values = (equate(name_change(trace, buffer, None), buffer.now) for buffer in trace.buffers)
    return [fill("In the end, {}.", value) for value in values]


def title(trace: TraceData) -> str:
    """Return the heading of a picture: the anomaly, or the doc comment with the refuting values."""
    where = "In a smaller instance: " if trace.is_in_smaller_instance else ""
    if trace.diagnosis is not None:
        return Phrase(where, Prose(trace.diagnosis.sentence))
    if trace.witness is None:
        return trace.headline
    return fill("{}{}: {}", where, outcome(trace), describe_witness(trace))


def describe_witness(trace: TraceData) -> str:
    """Return the values that refute the property, after the claim of its doc comment."""
    assert trace.witness is not None
    facts = trace.witness.sentence
    if claim := _quote_claim(trace.doc):
        parts = [" and " if isinstance(part, Contrast) else part for part in list_parts(facts)]
        facts = Phrase(claim, ", but ", *parts)
    return facts


def has_own_title(trace: TraceData) -> bool:
    """Does the heading say more than the verdict: an anomaly, or the refuting values?"""
    return trace.witness is not None or trace.diagnosis is not None


def why(trace: TraceData) -> list[str]:
    """Why it is so, and which faults that needs."""
    covered = trace.witness.covers if trace.witness else 0
    reasons = trace.reasons[covered:] if trace.diagnosis is None else trace.diagnosis.details
    return [*reasons, *list_causes(trace)]


def list_causes(trace: TraceData) -> list[str]:
    """Return the tested claims: the point of no return, the missed messages and the required faults."""
    untested = [UNTESTED] * (trace.has_untested_causes and not trace.causes)
    needs = [need.text for need in trace.needs]
    return [*describe_turning_point(trace), *trace.causes, *untested, *needs]


def list_captioned(trace: TraceData) -> list[str]:
    """Return the claims that a diagram states beside their steps."""
    point = describe_turning_point(trace) if trace.certain_after is None else []
    return [*point, *(one.sentence for one in trace.culprits)]


def describe_turning_point(trace: TraceData) -> list[str]:
    """Return the sentence on the point of no return, if the trace has one."""
    if not trace.turning_point:
        return []
    if trace.certain_after is not None:
        template = "after {}, {} (perhaps already earlier)"
        return [fill(template, StepRef(trace.certain_after), trace.turning_point)]
    if trace.decisive == 0:
        return [Phrase("from the start, ", trace.turning_point)]
    return [fill("after {}, {}", StepRef(trace.decisive or 0), trace.turning_point)]


def title_ticks(title: str, ticks: Sequence[Step]) -> str:
    """Return the title of consecutive ticks that are shown as one."""
    count = sum(tick.leap or 1 for tick in ticks)
    shown = f"{count:,}" if count > len(ticks) else count
    return Phrase(title, f" ({shown} ticks, steps {ticks[0].number} to {ticks[-1].number})")


def goes_on(trace: TraceData) -> str:
    """How a run that has no end goes on where it begins to go round."""
    return "nothing more happens" if trace.stays else CYCLE_STARTS


def ending(trace: TraceData) -> str:
    """What is to be said at the end of a picture."""
    if trace.loop is None:
        return f"final state: {outcome(trace)}"
    if trace.stays:
        return f"{goes_on(trace)}: {outcome(trace)}"
    return fill("the cycle repeats from {}: {}", StepRef(trace.loop + 1), outcome(trace))


def outcome(trace: TraceData) -> str:
    """What the last step shows, in a word or two."""
    return f"{trace.subject or trace.name} is {trace.verdict}"
