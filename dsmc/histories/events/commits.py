"""Judges a recorded atomic commit, in the best of the orders that its lines and times allow.

Agreement, finality and termination do not depend on the order. The other two clauses have a best one:

* Validity (AC2) is easiest to satisfy if yes votes come first, then commits, and no votes last.
* Non-triviality (AC3) is easiest to satisfy if a node that has a reason for an abort goes first.

A transaction that needs both orders has a commit and an abort, and so violates AC1 or AC4 anyway.

The voters are the nodes that vote in the transaction, and those that the user names. If none are named, a
node that votes only in other transactions may be a silent voter here. If it has an event here, or nobody
has voted, and that matters, the verdict is unknown.
"""

from __future__ import annotations

import math
from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import islice

from dsmc.base.limits import poll
from dsmc.histories.declarations.clauses import NON_TRIVIALITY
from dsmc.histories.declarations.events import NO_BLOCKING
from dsmc.histories.events.guarantees import Guarantee
from dsmc.histories.events.model import Assumptions, Event, Events, Outcome, replay
from dsmc.histories.events.schedule import Schedule, build_schedule
from dsmc.histories.model import Value
from dsmc.histories.observing.commitment import AtomicCommit

_UNKNOWN_VOTERS = (
    "the verdict depends on whether a node that has not voted is a voter;"
    " name the voters with --nodes"
)
_ABORT_ADVICE = "If a timeout may abort, check atomicity. If a node failed, record a `crash`."
_BEFORE_COMMIT, _AFTER_COMMIT, _AFTER_VETO = range(3)


class CommitJudge:
    """Checks `atomicity`, `atomic_commit`, one of its clauses, or `no_blocking`. See `Judge`."""

    def __init__(self, recording: Events, guarantee: Guarantee, assumptions: Assumptions) -> None:
        self._recording = recording
        self._guarantee = guarantee
        self._declared = list(assumptions.nodes)
        self._all_voters = dict.fromkeys(self._declared or _list_voters(recording.iterate_all()))
        self._skew = assumptions.skew
        excuses = [
            event for own in recording.failures.values() for event in own if _excuses_abort(event)
        ]
        excuses.sort(key=lambda event: -math.inf if event.time is None else event.time)
        #: The one that has failed first comes first.
        self._failed_nodes = list(dict.fromkeys(event.node for event in excuses))

    def find_shape(self, id: Value) -> Hashable:
        """See `Judge`."""
        schedule = build_schedule(self._collect_events(id), self._skew)
        chains: dict[Value, list[Value]] = {}
        for event in schedule.events:
            chains.setdefault(event.node, []).append((event.method, event.value))
        present = {event.node for event in self._recording.by_id[id]}
        nodes = tuple(
            (node in self._all_voters, node in present, *chain) for node, chain in chains.items()
        )
        return (nodes, schedule.needs, schedule.successors) if any(schedule.needs) else nodes

    def judge(self, id: Value) -> Outcome:
        """See `Judge`."""
        events = self._collect_events(id)
        voters = list(dict.fromkeys([*self._declared, *_list_voters(events)]))
        outcome = self._judge_among(voters, events)
        if self._declared:
            return outcome

        if outcome.breach and outcome.breach.name in NON_TRIVIALITY.anomalies:
            # A voter that stays silent is the usual reason for an abort.
            if not voters or len(voters) < len(self._all_voters):
                return Outcome(doubt=_UNKNOWN_VOTERS)
            return outcome._replace(advice=_ABORT_ADVICE)

        present = {event.node for event in self._recording.by_id[id]}
        possible = [node for node in self._all_voters if node in present or not voters]
        if outcome.breach is None and len(possible) > len(voters):
            wider = self._judge_among(possible, events)
            if wider.breach:
                return outcome._replace(doubt=_UNKNOWN_VOTERS)
            if wider.omission and not outcome.omission:
                return outcome._replace(doubt_at_rest=_UNKNOWN_VOTERS)
        return outcome

    def _collect_events(self, id: Value) -> Sequence[Event]:
        """Return the events of a transaction, with the failures that can concern it."""
        events = self._recording.by_id[id]
        if not self._recording.failures:
            return events
        nodes = {event.node for event in events}.union(self._declared)
        # Any other node's failure only excuses an abort, for which one is enough.
        others = (node for node in self._failed_nodes if node not in nodes)
        nodes.update(islice(others, 1))
        return self._recording.add_failures(events, nodes)

    def _judge_among(self, voters: Sequence[Value], events: Sequence[Event]) -> Outcome:
        """Return the outcome in the best order. It has an omission if a voter has not decided."""
        observer = self._build_observer(voters, events)
        counts_restarts = "recovered" in self._guarantee.modifiers
        faulty = []
        for order in _list_best_orders(build_schedule(events, self._skew)):
            outcome = replay(observer, order, counts_restarts=counts_restarts)
            if not outcome.breach:
                return outcome
            faulty.append(outcome)
        return faulty[0]

    def _build_observer(self, voters: Sequence[Value], events: Sequence[Event]) -> AtomicCommit:
        declaration = self._guarantee.declaration
        if declaration.name == NO_BLOCKING:
            return AtomicCommit(voters, (), NO_BLOCKING)

        clauses = list(declaration.parts or [declaration.variant])
        decisions = {event.value for event in events if event.method == "decide"}
        if declaration.parts and len(decisions) > 1:
            # The disagreement is certain, and a needless abort must not hide it.
            clauses = [clause for clause in clauses if clause != NON_TRIVIALITY.name]
        return AtomicCommit(voters, tuple(clauses))


def _list_voters(events: Iterable[Event]) -> list[Value]:
    return list(dict.fromkeys(event.node for event in events if event.method == "vote"))


def _list_best_orders(schedule: Schedule) -> Iterator[list[Event]]:
    """Yield orders of which one satisfies the guarantee, if any allowed order does."""
    yield _arrange(schedule, _assign_stages(schedule.events))

    for node in dict.fromkeys(event.node for event in schedule.events if _excuses_abort(event)):
        yield _arrange(schedule, [0 if event.node == node else 1 for event in schedule.events])


def _arrange(schedule: Schedule, stages: Sequence[int]) -> list[Event]:
    """Return the order that always takes an event of the lowest stage that may come next."""
    order = []
    heads = schedule.list_first()
    while enabled := schedule.list_enabled(heads):
        poll()
        index = min(enabled, key=stages.__getitem__)
        order.append(schedule.events[index])
        heads = schedule.advance(heads, index)
    return order


def _excuses_abort(event: Event) -> bool:
    return event.method in ("crash", "fault") or (event.method == "vote" and not event.value)


def _assign_stages(events: Sequence[Event]) -> list[int]:
    """Delay each node from its first commit on, and delay it further once it takes back a yes vote."""
    stages = []
    reached: dict[Value, int] = {}
    in_favour = set()
    for event in events:
        stage = reached.get(event.node, _BEFORE_COMMIT)
        if event.method == "decide" and event.value:
            stage = max(stage, _AFTER_COMMIT)
        elif event.method == "vote" and event.value:
            in_favour.add(event.node)
        elif event.method == "vote" and event.node in in_favour:
            stage = _AFTER_VETO
        reached[event.node] = stage
        stages.append(stage)
    return stages
