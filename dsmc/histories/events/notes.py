"""Says what a verdict on recorded events leaves unchecked, and what it takes for granted."""

from __future__ import annotations

import unicodedata
from collections.abc import Hashable, Iterable, Iterator, Sequence
from contextlib import suppress

from dsmc.base.frozen import replace
from dsmc.base.limits import polled
from dsmc.histories.budget import LIMITS, Budget
from dsmc.histories.declarations import Subject
from dsmc.histories.declarations.events import NO_BLOCKING
from dsmc.histories.events.findings import name_ids
from dsmc.histories.events.guarantees import Guarantee
from dsmc.histories.events.model import Assumptions, Event, Events
from dsmc.histories.events.sagas import SagaJudge
from dsmc.histories.model import Value

#: The skews that a report suggests, in seconds, the largest first.
_SMALL_SKEWS = {"1s": 1.0, "100ms": 0.1, "10ms": 0.01, "1ms": 0.001}
_ESSENTIAL = {
    Subject.SAGA: ("step",),
    Subject.COMMIT: ("vote", "decide"),
    Subject.BROADCAST: ("send", "deliver"),
}


def list_notes(recording: Events, guarantee: Guarantee, assumptions: Assumptions) -> list[str]:
    """Return the notes that belong to any verdict on a guarantee."""
    subject = recording.subject
    notes = [
        f"no line records `{method}`, so a guarantee that needs it holds vacuously"
        for method in _ESSENTIAL[subject]
        if all(event.method != method for event in recording.iterate_all())
    ]
    if assumptions.skew and subject is not Subject.SAGA:
        notes.append(f"--skew has no effect, because the times of a {subject.value} are not used")

    for names in (recording.nodes, recording.by_id):
        if twins := _find_similar_names(names):
            notes.append(f"{twins} look alike, but count as different names")
    if silent := [node for node in assumptions.nodes if node not in recording.nodes]:
        notes.append(f"--nodes names {name_ids(silent)}, but no line has that session")
    if ids := [id for id, events in polled(recording.by_id.items()) if _goes_back(events)]:
        notes.append(
            f"a node's times contradict the order of its lines in {name_ids(ids)}; the lines count,"
            ' so sort them, or give each process a "session" of its own'
        )

    if guarantee.declaration.name == "all_or_compensated":
        notes += _note_steps(recording, assumptions.steps)
    elif subject is Subject.COMMIT:
        if not assumptions.nodes and guarantee.declaration.name != NO_BLOCKING:
            notes.append(
                "without --nodes, a voter that has no vote in the recording goes unnoticed"
            )
    elif guarantee.declaration.progress and not assumptions.nodes:
        notes.append("without --nodes, a member that delivers nothing goes unnoticed")
    elif guarantee.declaration.progress and subject is Subject.BROADCAST:
        notes += _note_outsiders(recording, assumptions.nodes)
    return notes


def _note_outsiders(recording: Events, members: Sequence[Value]) -> Iterator[str]:
    receivers = (event.node for event in recording.iterate_all() if event.method == "deliver")
    if outsiders := [node for node in dict.fromkeys(receivers) if node not in members]:
        yield (
            f"--nodes leaves out {name_ids(outsiders)}, so a message to the whole group need not"
            " be delivered there"
        )


def _find_similar_names(names: Iterable[Value]) -> str:
    """Return two names that differ only in case, surrounding spaces or Unicode form, if there are any."""
    spellings: dict[str, str] = {}
    for name in polled(map(str, names)):
        folded = unicodedata.normalize("NFKC", name).casefold().strip()
        if spellings.setdefault(folded, name) != name:
            return f'"{spellings[folded]}" and "{name}"'
    return ""


def _goes_back(events: Sequence[Event]) -> bool:
    latest: dict[Value, int] = {}
    for event in events:
        if event.time is not None:
            if event.time < latest.get(event.node, event.time):
                return True
            latest[event.node] = event.time
    return False


def _note_steps(recording: Events, steps: Sequence[Value]) -> Iterator[str]:
    if not steps:
        yield "without --steps, it is unchecked whether a saga that succeeds has all its steps"
    elif ids := [id for id, events in recording.by_id.items() if _skips_step(events, steps)]:
        yield (
            f"a step is missing in {name_ids(ids)}, but `end(true)` allows optional steps;"
            ' to require all, record `end` without an "arg"'
        )


def _skips_step(events: Sequence[Event], steps: Sequence[Value]) -> bool:
    performed = {event.value for event in events if event.method == "step"}
    claims_success = any(event.method == "end" and event.value is True for event in events)
    return claims_success and not performed.issuperset(steps)


def suggest_skew(
    recording: Events,
    guarantee: Guarantee,
    assumptions: Assumptions,
    violating: Sequence[Value],
    budget: Budget,
) -> list[str]:
    """Return a note on the faulty sagas that would hold if the clocks differed a little more."""
    if recording.subject is not Subject.SAGA or not violating:
        return []
    notes = []
    excused_count = 0
    with suppress(*LIMITS):  # a hint must not cost the verdict
        for text, skew in _SMALL_SKEWS.items():
            if skew <= assumptions.skew:
                break
            judge = SagaJudge(recording, guarantee, replace(assumptions, skew=skew), budget)
            violating = _select_excused(judge, violating, is_complete=assumptions.complete)
            if not violating or len(violating) < excused_count:
                break
            excused_count = len(violating)
            notes = [
                f"the clocks may be at fault: with --skew {text}, {guarantee.name} would hold for"
                f" {name_ids(violating)}"
            ]
    return notes


def _select_excused(judge: SagaJudge, ids: Sequence[Value], *, is_complete: bool) -> list[Value]:
    holds: dict[Hashable, bool] = {}
    excused = []
    for id in ids:
        shape = judge.find_shape(id)
        if shape not in holds:
            outcome = judge.judge(id)
            is_lacking = is_complete and outcome.omission
            holds[shape] = not (outcome.breach or outcome.doubt or is_lacking)
        if holds[shape]:
            excused.append(id)
    return excused
