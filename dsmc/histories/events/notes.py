"""Says what a verdict on recorded events takes for granted, and what looks like a slip in the input."""

from __future__ import annotations

import unicodedata
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from contextlib import suppress

from dsmc.base.frozen import replace
from dsmc.base.limits import enforce, polled
from dsmc.histories.budget import LIMITS
from dsmc.histories.declarations import Subject
from dsmc.histories.declarations.events import NO_BLOCKING
from dsmc.histories.events.findings import name_ids
from dsmc.histories.events.guarantees import Guarantee
from dsmc.histories.events.model import Assumptions, Event, Events, Judge
from dsmc.histories.model import Value

#: The skews that a report suggests, in seconds, the largest first.
_SMALL_SKEWS = {"1s": 1.0, "100ms": 0.1, "10ms": 0.01, "1ms": 0.001}
#: The budget of that hint: its seconds, and the states for the orders of each saga.
_HINT_SECONDS = 5.0
HINT_STATES = 1000


def note_slips(recording: Events, assumptions: Assumptions) -> list[str]:
    """Return the notes on the input, which belong to every verdict."""
    notes = []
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
    return notes


def list_notes(recording: Events, guarantee: Guarantee, assumptions: Assumptions) -> list[str]:
    """Return what any verdict on a guarantee takes for granted."""
    subject = recording.subject
    notes = []
    if guarantee.declaration.name == "all_or_compensated":
        if not assumptions.steps:
            notes.append("without --steps, a step that no saga performs goes unnoticed")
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


def suggest_skew(
    make_judge: Callable[[Assumptions], Judge],
    guarantee: Guarantee,
    assumptions: Assumptions,
    violating: Sequence[Value],
) -> list[str]:
    """Return a note on the faulty ids that would hold if the clocks differed a little more."""
    notes = []
    excused_count = 0
    with suppress(*LIMITS), enforce(_HINT_SECONDS):  # a hint must not cost the verdict
        for text, skew in _SMALL_SKEWS.items():
            if skew <= assumptions.skew:
                break
            judge = make_judge(replace(assumptions, skew=skew))
            violating = _select_excused(judge, violating, is_complete=assumptions.complete)
            if not violating or len(violating) < excused_count:
                break
            excused_count = len(violating)
            notes = [
                f"the clocks may be at fault: with --skew {text}, {guarantee.name} would hold for"
                f" {name_ids(violating)}"
            ]
    return notes


def _select_excused(judge: Judge, ids: Sequence[Value], *, is_complete: bool) -> list[Value]:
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
