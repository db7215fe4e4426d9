"""The verdict on a guarantee of recorded events: the faulty ids, and an example of each anomaly."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.declarations import Subject
from dsmc.histories.events.model import METHODS, NOUNS, Event, Events, Outcome
from dsmc.histories.events.sagas import translate_saga_event
from dsmc.histories.findings import Finding
from dsmc.histories.model import Value
from dsmc.histories.naming import Breach
from dsmc.histories.verdict import Citation, Explanation, Reason, Violated

#: An example with more events than this lists only those that its sentence needs.
_MOST_LISTED = 20
_MOST_NAMED = 8


class Anomaly(NamedTuple):
    """The ids that violate a guarantee in the same way. The other fields are about the first."""

    name: str
    ids: list[Value]
    #: It refers to the `events` by their positions, counted from 1. A missing event follows the last.
    example: Violated
    events: Sequence[Event]


class EventFinding(Finding):
    """A verdict, with the ids behind it."""

    anomalies: Sequence[Anomaly] = ()
    violating: Sequence[Value] = ()
    #: The ids without a verdict, by the reason.
    undecided: Mapping[str, Sequence[Value]] = {}
    #: The ids that would still have to do something, if that was not judged.
    unfinished: Sequence[Value] = ()
    notes: Sequence[str] = ()
    #: Why the recording gives the guarantee nothing to judge, if it does not.
    vacuity: str = ""
    #: The guarantee of which it is a stricter reading, unless it was asked for itself.
    reading_of: str = ""

    def list_undecided(self) -> list[Value]:
        """Return the ids without a verdict, for whatever reason."""
        return [id for ids in self.undecided.values() for id in ids]


def explain(recording: Events, id: Value, outcome: Outcome) -> Anomaly:
    """Return the anomaly of a faulty id, with the lines that show it."""
    breach = outcome.breach or outcome.omission
    assert breach is not None
    numbered = dict(enumerate(outcome.order, start=1))
    culprit = next((n for n, event in numbered.items() if event is outcome.culprit), None)
    culprit = culprit or len(numbered) + 1
    cited = [n for n, event in numbered.items() if n < culprit and _is_cited(id, event, breach)]
    cited.append(culprit)

    listed = numbered if len(numbered) <= _MOST_LISTED else [n for n in cited if n in numbered]
    start = min((event.time for event in outcome.order if event.time is not None), default=0)
    values = [numbered[number].value for number in listed]
    citations = []
    for number in listed:
        event = numbered[number]
        line, _ = recording.source.position(event.offset)
        text = f"{event.node}: {describe_event(event, values)}"
        if event.time is not None:
            text += f" at +{Decimal(event.time - start).scaleb(-9).normalize():f} s"
        if number == culprit:
            text += "  ← the violation"
        citations.append(Citation(number, text, line, f"line {line}"))

    clause = breach.clause
    if id is not None and recording.subject is not Subject.SAGA:  # those name their id already
        clause = f"in {NOUNS[recording.subject]} {words.value(id)}, {clause}"
    # A recording has no released names to keep, so the more exact one is used everywhere.
    name = breach.heading or breach.name
    breach = replace(breach, name=name, clause=clause, cited=tuple(cited))
    explanation = Explanation(breach, tuple(citations))
    advice = (outcome.advice,) if outcome.advice else ()
    arrows = tuple(_list_transfers(numbered))
    example = Violated(name, advice, arrows, tuple(cited), explanation)
    return Anomaly(name, [id], example, outcome.order)


def _is_cited(id: Value, event: Event, breach: Breach) -> bool:
    if event.method in METHODS[Subject.SAGA]:
        observed = translate_saga_event(id, event.method, event.value)
        orchestrator, _ = observed.client
        value = None if event.method == "end" else event.value
        return (orchestrator, observed.method, value) in breach.cited
    return any((node, event.method, event.value) in breach.cited for node in (event.node, None))


def _list_transfers(numbered: Mapping[int, Event]) -> Iterator[Reason]:
    """Yield an arrow from the send of each message to its deliveries at other nodes."""
    sends = {event.value: number for number, event in numbered.items() if event.method == "send"}
    for number, event in numbered.items():
        send = sends.get(event.value) if event.method == "deliver" else None
        if send and numbered[send].node != event.node:
            yield Reason(
                "message", send, number, f"{words.value(event.value)} is sent and delivered"
            )


def describe_event(event: Event, others: Sequence[Value] = ()) -> str:
    """Return an event as in a spec, such as `step(charge)`. It shows how its value differs from `others`."""
    if event.value is None:
        return event.method
    if event.method == "end" and isinstance(event.value, tuple):
        return f"end({', '.join(map(words.value, event.value))})"
    argument = words.value(event.value, others)
    if event.destinations is not None:
        return f"send({argument}, to: {words.value(event.destinations)})"
    return f"{event.method}({argument})"


def name_ids(ids: Sequence[Value]) -> str:
    """Return the first few of some ids, and how many more there are."""
    unnamed = "the events without an `object`"
    names = ", ".join(unnamed if id is None else str(id) for id in ids[:_MOST_NAMED])
    return names if len(ids) <= _MOST_NAMED else f"{names} and {len(ids) - _MOST_NAMED:,} more"
