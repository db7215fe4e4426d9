"""Judges each saga, transaction or group of a recording on its own, and sums up the outcomes."""

from __future__ import annotations

import functools
import unicodedata
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import NamedTuple

from dsmc.base.caching import cached_property
from dsmc.base.diagnostics import did_you_mean
from dsmc.base.frozen import replace
from dsmc.base.graphs import find_reachable
from dsmc.base.limits import enforce, overtime, polled
from dsmc.histories.budget import LIMITS, Budget, describe_limit
from dsmc.histories.declarations import Need, Subject
from dsmc.histories.declarations.events import NO_BLOCKING, modify_order
from dsmc.histories.declarations.model import Premise
from dsmc.histories.events.broadcasts import BroadcastJudge, Groups
from dsmc.histories.events.commits import CommitJudge
from dsmc.histories.events.findings import Anomaly, EventFinding, explain, name_ids
from dsmc.histories.events.guarantees import GUARANTEES, Guarantee, list_defaults
from dsmc.histories.events.model import (
    NOUNS,
    Assumptions,
    Event,
    Events,
    Judge,
    Outcome,
    translate_event,
)
from dsmc.histories.events.sagas import SagaJudge
from dsmc.histories.fitting import normalise
from dsmc.histories.formats.events import make_name, reject_event
from dsmc.histories.formats.mistakes import UNKNOWN, refuse_all
from dsmc.histories.guarantees import ALL, is_of_events, named
from dsmc.histories.model import Value
from dsmc.histories.observing.observers import HistoryEvent
from dsmc.histories.vacuity import explain_vacuity
from dsmc.histories.verdict import Holds, Undecided, Verdict, Violated

_UNFINISHED = "work is left. Give --complete if none was to follow, or else --partial"
#: Most needs of a guarantee are met within this many events.
_FIRST_EVENTS = 200


class _Status(NamedTuple):
    """What an outcome means for its id. Ids of the same shape share it."""

    anomaly: str = ""
    doubt: str = ""
    is_unfinished: bool = False


def make_assumptions(
    *,
    steps: Sequence[object],
    nodes: Sequence[object],
    skew: float,
    complete: bool,
    partial: bool,
    excuses: Sequence[str],
) -> Assumptions:
    """Return assumptions whose steps and nodes are named as the reader names them."""
    return Assumptions(
        steps=tuple(dict.fromkeys(map(make_name, steps))),
        nodes=tuple(dict.fromkeys(map(make_name, nodes))),
        skew=skew,
        complete=complete,
        partial=partial,
        excuses=tuple(map(normalise, excuses)),
    )


class RecordedEvents:
    """A recording with the user's assumptions about it. Raises `Mistakes` if they do not fit."""

    def __init__(self, recording: Events, assumptions: Assumptions) -> None:
        self.recording = recording
        self._assumptions = assumptions
        self._groups = Groups(recording, assumptions)
        #: What the guarantees share: a number for each shape, the number of each id, and the vacuities.
        self._shape_numbers: dict[Hashable, int] = {}
        self._shapes: dict[Value, int] = {}
        self._vacuities: dict[Need, str] = {}
        _check_assumptions(recording, assumptions)

    def select(self, words: Sequence[str]) -> list[Guarantee]:
        """Return the guarantees that some words ask for. Raises `Mistakes`."""
        asked = [guarantee for word in words for guarantee in self._look_up(word)]
        check_excuses(self._assumptions.excuses, asked)
        # `all` names no guarantee, so an excuse overrides it.
        excused = set(self._assumptions.excuses).difference(map(normalise, words))
        return [guarantee for guarantee in dict.fromkeys(asked) if guarantee.name not in excused]

    def _look_up(self, word: str) -> list[Guarantee]:
        subject = self.recording.subject
        if word == ALL:
            return list_defaults(subject, is_complete=self._assumptions.complete)
        guarantee = GUARANTEES[subject].get(normalise(word))
        if guarantee is None:
            if not is_of_events(word):
                named(word)  # it rejects an unknown word
            plain = [name for name, form in GUARANTEES[subject].items() if not form.modifiers]
            message = f"`{word}` does not apply to the events of a {subject.value}"
            refuse_all(message, f"choose from {', '.join(plain)}")
        if "per_key" in guarantee.modifiers:
            _check_keys(self.recording)
        return [guarantee]

    def judge(self, stated: Sequence[Guarantee], seconds: float | None) -> Iterator[EventFinding]:
        """Yield the verdict on each guarantee, and after it those on its readings that do not hold."""
        judged = set(stated)

        def judge_readings(guarantee: Guarantee, weaker: EventFinding) -> Iterator[EventFinding]:
            if isinstance(weaker.verdict, Violated):
                return
            for reading in select_readings(guarantee, stated, self.recording, self._assumptions):
                if reading not in judged:
                    judged.add(reading)
                    finding = self._judge_alone(reading, seconds)
                    if _adds_failure(finding, weaker):
                        yield replace(finding, reading_of=guarantee.name)
                    yield from judge_readings(reading, finding)

        for guarantee in stated:
            finding = self._judge_alone(guarantee, seconds)
            yield finding
            yield from judge_readings(guarantee, finding)

    def _judge_alone(self, guarantee: Guarantee, seconds: float | None) -> EventFinding:
        """Return the verdict on a guarantee. After a limit, the remaining ids are undecided."""
        budget = Budget(seconds)
        statuses: dict[Value, _Status] = {}
        anomalies: dict[str, Anomaly] = {}
        unjudged = _Status()
        notes: list[str] = []
        vacuity = ""
        make_judge = functools.partial(self._make_judge, guarantee, budget)
        try:
            with enforce(seconds):
                notes = [*self._slips, *list_notes(self.recording, guarantee, self._assumptions)]
                vacuity = self._explain_vacuity(guarantee)
                judge = make_judge(self._assumptions)
                for id, status in self._classify(judge, guarantee, budget):
                    if status.anomaly in anomalies:
                        anomalies[status.anomaly].ids.append(id)
                    elif status.anomaly:
                        anomalies[status.anomaly] = explain(self.recording, id, judge.judge(id))
                    statuses[id] = status
        except LIMITS as error:
            unjudged = _Status(doubt=describe_limit(error))

        with overtime():
            undecided: dict[str, list[Value]] = {}
            for id in self.recording.by_id:
                if doubt := statuses.get(id, unjudged).doubt:
                    undecided.setdefault(doubt, []).append(id)
            unfinished = [id for id, status in statuses.items() if status.is_unfinished]
            violating = [id for id, status in statuses.items() if status.anomaly]
            if violating and any(event.time is not None for event in self.recording.iterate_all()):
                make_hasty = functools.partial(make_judge, max_states=HINT_STATES)
                notes += suggest_skew(make_hasty, guarantee, self._assumptions, violating)

            found = list(anomalies.values())
            doubts = dict(undecided)
            if unfinished and not self._assumptions.partial:
                doubts[_UNFINISHED] = unfinished
            if found or doubts:
                vacuity = ""  # the guarantee has had something to judge after all
            verdict = Undecided(vacuity) if vacuity else _conclude(found, doubts)
            return EventFinding(
                guarantee.name,
                verdict,
                anomalies=found,
                violating=violating,
                undecided=undecided,
                unfinished=unfinished,
                notes=notes,
                vacuity=vacuity,
            )

    @cached_property
    def _slips(self) -> list[str]:
        return note_slips(self.recording, self._assumptions)

    def _explain_vacuity(self, guarantee: Guarantee) -> str:
        for need in modify_order(guarantee.declaration, guarantee.modifiers).needs:
            if need not in self._vacuities:
                self._vacuities[need] = explain_vacuity([need], self._observe)
            if self._vacuities[need]:
                return self._vacuities[need]
        return ""

    def _observe(self) -> Iterator[Iterable[HistoryEvent]]:
        """Yield the events of each id, with every send before its deliveries.

        The beginning of a long run comes first, as a run of its own, so that the rest is seldom read.
        """
        for id, events in self.recording.by_id.items():
            if self.recording.subject is Subject.BROADCAST:
                events = self._groups.prepare(id).order
            if len(events) > _FIRST_EVENTS:
                yield map(translate_event, islice(events, _FIRST_EVENTS))
            yield map(translate_event, events)

    def _make_judge(
        self,
        guarantee: Guarantee,
        budget: Budget,
        assumptions: Assumptions,
        max_states: int | None = None,
    ) -> Judge:
        match self.recording.subject:
            case Subject.SAGA:
                return SagaJudge(self.recording, guarantee, assumptions, budget, max_states)
            case Subject.COMMIT:
                return CommitJudge(self.recording, guarantee, assumptions)
            case _ if assumptions is self._assumptions:
                return BroadcastJudge(self._groups, guarantee)
            case _:
                return BroadcastJudge(Groups(self.recording, assumptions), guarantee)

    def _classify(
        self, judge: Judge, guarantee: Guarantee, budget: Budget
    ) -> Iterator[tuple[Value, _Status]]:
        """Most ids repeat a few shapes, so the observers see only a small part of a long recording."""
        known: dict[Hashable, _Status] = {}
        for id in self.recording.by_id:
            budget.spend()
            shape = self._find_shape(judge, id)
            if shape not in known:
                known[shape] = self._interpret(judge.judge(id), guarantee)
            yield id, known[shape]

    def _find_shape(self, judge: Judge, id: Value) -> Hashable:
        """The shape of a saga or a transaction is costly, and the same for all guarantees."""
        if self.recording.subject is Subject.BROADCAST:
            return judge.find_shape(id)
        if id not in self._shapes:
            numbers = self._shape_numbers
            self._shapes[id] = numbers.setdefault(judge.find_shape(id), len(numbers))
        return self._shapes[id]

    def _interpret(self, outcome: Outcome, guarantee: Guarantee) -> _Status:
        declaration = guarantee.declaration
        judges_rest = self._assumptions.complete and bool(declaration.progress)
        breach = outcome.breach or (outcome.omission if judges_rest else None)
        if breach:
            return _Status(anomaly=breach.heading or breach.name)
        if judges_rest:
            return _Status(doubt=outcome.doubt or outcome.doubt_at_rest)

        is_unfinished = bool(declaration.progress and (outcome.omission or outcome.doubt_at_rest))
        if is_unfinished and self._assumptions.partial and not declaration.safety:
            doubt = "it requires something only at rest, which is judged only with --complete"
            return _Status(doubt=doubt, is_unfinished=True)
        return _Status(doubt=outcome.doubt, is_unfinished=is_unfinished)


def _adds_failure(reading: EventFinding, weaker: EventFinding) -> bool:
    """Return whether a reading is violated, or is unknown although the weaker guarantee is decided."""
    if isinstance(reading.verdict, Undecided):
        return not reading.vacuity and (isinstance(weaker.verdict, Holds) or bool(weaker.vacuity))
    return isinstance(reading.verdict, Violated)


def _conclude(anomalies: Sequence[Anomaly], undecided: dict[str, list[Value]]) -> Verdict:
    if anomalies:
        failing = tuple((id, anomaly.name) for anomaly in anomalies for id in anomaly.ids)
        example = anomalies[0].example
        return replace(example, explanation=replace(example.explanation, failing=failing))
    if undecided:
        reasons = (f"for {name_ids(ids)}, {reason}" for reason, ids in undecided.items())
        return Undecided("; ".join(reasons))
    return Holds()


def _check_assumptions(recording: Events, assumptions: Assumptions) -> None:
    """Reject an option for another kind of history, and an event that contradicts an option."""
    if assumptions.complete and assumptions.partial:
        refuse_all("a recording cannot be both complete and partial", "remove one of the options")
    subject = recording.subject
    if assumptions.steps and subject is not Subject.SAGA:
        refuse_all(f"a {NOUNS[subject]} has no steps", "remove --steps")
    if assumptions.nodes and subject is Subject.SAGA:
        refuse_all("a saga has no voters or members", "remove --nodes")

    declared: Sequence[Value] = assumptions.steps
    if not declared:
        return
    help = f"the steps are {', '.join(map(str, declared))}; add it to --steps, or correct the line"
    known = set(declared)
    strays = (
        (event, step)
        for event in recording.iterate_all()
        for step in _list_named_steps(event.value)
        if step not in known
    )
    if stray := min(strays, default=None):
        event, step = stray
        reject_event(recording, event, f"the step `{step}` is not declared", help)


def _list_named_steps(argument: Value) -> Sequence[Value]:
    match argument:
        case str():
            return (argument,)
        case (_, frozenset() as needed):
            return sorted(needed)
        case _:
            return ()


def _check_keys(recording: Events) -> None:
    for event in recording.iterate_all():
        is_pair = isinstance(event.value, tuple) and len(event.value) == 2
        if event.method in ("send", "deliver") and not is_pair:
            help = 'for `per_key`, write "arg": [key, value]'
            reject_event(recording, event, "this message has no key", help)


# ---------------------------------------------------------------- readings
# Finds the stricter readings of the guarantees that are checked on a recording of events.


def select_readings(
    guarantee: Guarantee, stated: Collection[Guarantee], recording: Events, assumptions: Assumptions
) -> Iterator[Guarantee]:
    """Yield the readings of a guarantee that apply to a recording, and are neither stated nor excused."""
    for reading, premise in guarantee.list_readings():
        is_skipped = reading in stated or reading.name in assumptions.excuses
        is_only_at_rest = not reading.declaration.safety
        if is_skipped or (is_only_at_rest and assumptions.partial):
            continue
        if _is_met(premise, stated, recording):
            yield reading


def _is_met(premise: Premise, stated: Iterable[Guarantee], recording: Events) -> bool:
    match premise:
        case Premise.RESTART:
            failures = (event for own in recording.failures.values() for event in own)
            return any(event.method == "restart" for event in failures)
        case Premise.DESTINATIONS:
            return any(event.destinations is not None for event in recording.iterate_all())
        case Premise.NO_SAGA_OUTCOME:
            return all(guarantee.declaration.name != "all_or_compensated" for guarantee in stated)
        case _:
            assert premise is Premise.NONE
            return True


def check_excuses(excuses: Sequence[str], stated: Iterable[Guarantee]) -> None:
    """Raise `Mistakes` for a name that is no reading of the stated guarantees, or of their readings."""

    def list_direct(guarantee: Guarantee) -> list[Guarantee]:
        return [reading for reading, _ in guarantee.list_readings()]

    direct = [reading for guarantee in stated for reading in list_direct(guarantee)]
    names = sorted(reading.name for reading in find_reachable(direct, list_direct))
    for excuse in excuses:
        if excuse not in names:
            choice = f"choose from {', '.join(names)}" if names else "remove --excuses"
            message = f"`{excuse}` is not an extra property of the checked guarantees"
            refuse_all(message, did_you_mean(excuse, names) or choice, UNKNOWN)


# ---------------------------------------------------------------- notes
# Says what a verdict on recorded events takes for granted, and what looks like a slip in the input.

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
