"""The words in which all renderers speak of a step."""

from __future__ import annotations

import re

from dsmc.ir.faults import BYZANTINE
from dsmc.traces.record.data import Change, Message, Step, TraceData
from dsmc.traces.wording.labels import abbreviate, split_value

ARROW = "→"
_LONG = 36  # of the old and the new value together; longer ones are compared part by part


def summarise(doc: str) -> str:
    """The first sentence of a doc comment, on one line."""
    paragraph = " ".join(doc.strip().split("\n\n")[0].split())
    return re.split(r"(?<=[.!?])(?<!\b\w\.\w\.)(?<!\bal\.) (?=[A-Z`])", paragraph)[0]


def who(trace: TraceData, lane: int | None) -> str:
    """The name of a lane."""
    return trace.lanes[lane].name if lane is not None else ""


def is_faulty(trace: TraceData, step: Step) -> bool:
    """Is the step itself a fault, or the failure of a component? A Byzantine message is none."""
    if any(one.is_failure for one in step.operations):
        return True
    return bool(step.fault) and all(trace.message(n).forger is None for n in step.received)


def sends(trace: TraceData, step: Step) -> list[str]:
    """What is sent in a step: each text once for each sender, with all its receivers."""
    found: dict[tuple[int, str], list[str]] = {}
    for number in step.sent:
        message = trace.message(number)
        if message.copy_of is None:
            receivers = found.setdefault((message.source, message.label), [])
            receivers.append(who(trace, message.receiver))
    return [sending(trace, step, *key, to) for key, to in found.items()]


def sending(trace: TraceData, step: Step, sender: int, text: str, to: list[str]) -> str:
    """`sends Ping to B, C`; in a step of another node, or of none, with the sender's name."""
    name = "" if sender == step.lane else f"{who(trace, sender)} "
    return f"{name}sends {text} to {', '.join(to)}"


def drops(trace: TraceData, step: Step) -> list[str]:
    """The messages that end in a step because nobody can receive them."""
    return list(dict.fromkeys(drop(trace, trace.message(number)) for number in step.dropped))


def drop(trace: TraceData, message: Message) -> str:
    """Why a dropped message ends."""
    if message.sent == message.ended:
        return f"{message.label} to {who(trace, message.receiver)} is undeliverable"
    return f"{_way(trace, message)} is dropped"


def _way(trace: TraceData, message: Message) -> str:
    return f"{message.label} from {who(trace, message.sender)} to {who(trace, message.receiver)}"


def change(trace: TraceData, one: Change, lane: int | None) -> str:
    """A change as `name: was → is`; another node's with the node's name."""
    if not one.was and one.name in ("collected", "quorum"):
        node = "" if one.owner == lane else f"{who(trace, one.owner)} "
        return node + (
            "has a quorum" if one.now == "reached" else f"has {one.now} towards a quorum"
        )
    other = one.owner is not None and one.owner != lane
    name = f"{who(trace, one.owner)}.{one.name}" if other else one.name
    return f"{name}: {one.was} {ARROW} {one.now}" if one.was else f"{name} = {one.now}"


def brief(trace: TraceData, one: Change, lane: int | None) -> str:
    """A change as short as it can be: of a long value only the parts that differ."""
    if not one.was or one.was == one.now:
        return change(trace, one, lane)
    name = change(trace, one, lane).removesuffix(f": {one.was} {ARROW} {one.now}")
    return _compare(name, one.was, one.now)


def _compare(name: str, was: str, now: str) -> str:
    """The fields and entries that change, or the elements that a set or sequence gains or loses."""
    (head, old), (other, new) = split_value(was), split_value(now)
    is_long = len(abbreviate(was) + abbreviate(now)) > _LONG
    before, after = (dict(part.partition(": ")[::2] for part in parts) for parts in (old, new))
    keys = [key for key in before | after if before.get(key) != after.get(key)]
    is_keyed = head == other and all(re.match(r"[\w.]+: ", part) for part in (*old, *new))
    if is_keyed and old and new and (is_long or len(keys) < len(after)):
        paths = [f"[{key}]" if head == "[" else f".{key}" for key in keys]
        parts = (
            _compare(path, before.get(key, "absent"), after.get(key, "absent"))
            for path, key in zip(paths, keys, strict=True)
        )
        return name + ", ".join(parts)
    if is_long and head == other == "{" and new and (set(old) < set(new) or set(new) < set(old)):
        parts = (part for part in (*old, *new) if (part in old) != (part in new))
        return f"{name} {'gains' if len(new) > len(old) else 'loses'} {', '.join(parts)}"
    if is_long and head == other == "[" and old and new[: len(old)] == old:
        return f"{name} gains {', '.join(new[len(old) :])}"
    return f"{name}: {was if len(abbreviate(was)) <= _LONG else '…'} {ARROW} {now}"


#: What a node is, once it has committed a fault that stops it.
_DOWN = {"crash": "down permanently", BYZANTINE: "byzantine"}


def marks(trace: TraceData, step: Step) -> list[str]:
    """What else is to be said of a step: its events, nodes that went down or came up, who is not cut off."""
    down = _DOWN.get(step.fault, "down")
    found = [f"emits {event}" for event in step.emits]
    found += [*_are(trace, step.crashed, down), *_are(trace, step.restarted, "up again")]
    if step.erases:
        found.append(f"the crash erases this step's write to volatile {', '.join(step.erases)}")
    if step.cut is not None and step.cut.groups:
        cut_off = {n for group in step.cut.groups for n in group}
        free = [lane.name for n, lane in enumerate(trace.lanes) if n not in cut_off]
        found += [f"{', '.join(free)} can still reach every node"] if free else []
    return found


def describe_abstract(step: Step) -> list[str]:
    """For a refinement: what the abstract spec does in a step, then its state."""
    if (one := step.abstract) is None:
        return []
    actions = ", then ".join(one.actions)
    if not one.allowed:
        does = "has no such step" if step.number else "has no such initial state"
    elif step.number:
        does = f"takes {actions}" if actions else "stutters"
    else:
        does = f"starts and takes {actions}" if actions else "starts"
    state = (f"{name} = {value}{' (hidden)' * (name in one.hidden)}" for name, value in one.state)
    return [f"{one.spec} {does}", *state]


def _are(trace: TraceData, nodes: tuple[int, ...], what: str) -> list[str]:
    names = ", ".join(who(trace, n) for n in nodes)
    return [f"{names} {'is' if len(nodes) == 1 else 'are'} {what}"] if nodes else []


def in_flight(trace: TraceData) -> list[str]:
    """The messages that are still in flight at the end."""
    return [_way(trace, m) for m in trace.messages if m.fate == "in flight"]


def title(trace: TraceData) -> str:
    """Return the heading of a picture: the anomaly, or the doc comment with the refuting values."""
    where = "In a smaller instance: " if trace.is_in_smaller_instance else ""
    if trace.diagnosis is not None:
        return where + trace.diagnosis.sentence
    if trace.witness is None:
        return trace.headline
    facts, claim = trace.witness.sentence, summarise(trace.doc).removesuffix(".")
    if claim:
        facts = f"“{claim}”, but {facts.replace(', but ', ' and ')}"
    return f"{where}{outcome(trace)}: {facts}"


def why(trace: TraceData) -> list[str]:
    """Why it is so, and which faults that needs."""
    covered = trace.witness.covers if trace.witness else 0
    reasons = trace.reasons[covered:] if trace.diagnosis is None else trace.diagnosis.details
    return [*reasons, *list_causes(trace)]


def list_causes(trace: TraceData) -> list[str]:
    """Return the tested claims: the decisive step, the missed messages and the required faults."""
    decisive = (
        [f"after step {trace.decisive}, {trace.turning_point}"] if trace.turning_point else []
    )
    return [*decisive, *trace.causes, *(need.text for need in trace.needs)]


def goes_on(trace: TraceData) -> str:
    """How a run that has no end goes on where it begins to go round."""
    return (
        "the run stutters forever" if trace.stays else "the cycle starts here and repeats forever"
    )


def ending(trace: TraceData) -> str:
    """What is to be said at the end of a picture."""
    if trace.loop is None:
        return f"final state: {outcome(trace)}"
    if trace.stays:
        return f"{goes_on(trace)}: {outcome(trace)}"
    return f"the cycle repeats from step {trace.loop + 1}: {outcome(trace)}"


def outcome(trace: TraceData) -> str:
    """What the last step shows, in a word or two."""
    return f"{trace.subject or trace.name} is {trace.verdict}"
