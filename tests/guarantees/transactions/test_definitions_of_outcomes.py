"""The observers that compare recoveries agree with the definition, and stay finite in endless runs."""

from collections import Counter
from itertools import product
from random import Random

import pytest

from dsmc.histories.naming.outcomes import RecordedEvent, name_breach
from dsmc.histories.observing.effects import EffectObserver
from dsmc.histories.observing.observers import UNDECIDED, VIOLATED
from dsmc.histories.observing.outcomes import OutcomeObserver
from dsmc.histories.observing.recovery import Atomicity, Durability
from tests.reference.guarantees import has_isolated_effects
from tests.support.definitions import outcomes
from tests.support.definitions.recovery_histories import (
    CLIENTS,
    METHODS,
    X,
    Y,
    draw_event,
    follow,
    interrupt,
    recover,
)


def list_recorded(events):
    recorded, begun = [], Counter()
    for (node, _), method, *arguments in events:
        begun[node] += method == "begin"
        if method == "recover":
            recorded.append(RecordedEvent(method, node, rows=dict(arguments[0])))
        elif method not in ("crash", "interrupt"):
            rows = dict([arguments]) if arguments else {}
            recorded.append(RecordedEvent(method, node, f"{node}{begun[node]}", rows))
    return recorded


@pytest.mark.not_in_ci("crash")
@pytest.mark.parametrize("crash", ["crash", "interrupt"])
def test_one_guarantee_fails_exactly_when_no_outcomes_explain_the_run(crash):
    observers = {
        name: OutcomeObserver(alone(0), METHODS, is_delegated=crash == "interrupt")
        for name, alone in (("atomicity", Atomicity), ("durability", Durability))
    }
    rng, names = Random(1), Counter()
    for _ in range(1500):
        events, states = (), dict.fromkeys(observers)
        while len(events) < 22 and not {VIOLATED, UNDECIDED} & {*states.values()}:
            events += (draw_event(rng, events, crash),)
            states = {name: follow(observers[name], events[-1:], states[name]) for name in states}
        violated = [name for name, state in states.items() if state is VIOLATED]
        assert UNDECIDED not in states.values(), events
        assert len(violated) == (not outcomes.list_worlds(events, 0)), events
        for name in violated:
            assert outcomes.list_worlds(events[:-1], 0), events
            assert not outcomes.holds(name, events, 0), events
            names[name_breach(name, list_recorded(events), 0).name] += 1

    assert names.keys() >= {"split outcome", "revived transaction", "vanished transaction"}
    assert names["conflicting outcomes"] < names.total() / 10, names


def test_serializable_effects_follows_its_definition():
    observer = EffectObserver("serializable_effects", 0, is_delegated=False)
    rng, verdicts = Random(2), Counter()
    for _ in range(300):
        events = ()
        while len(events) < 12:
            events += (draw_event(rng, events, "crash"),)
        holds = follow(observer, events) is not VIOLATED
        assert holds == has_isolated_effects(events, 0, "serializable_effects"), events
        verdicts[holds] += 1
    assert min(verdicts[True], verdicts[False]) > 10


def test_no_lost_effect_follows_its_definition():
    observer = EffectObserver("no_lost_effect", 0, is_delegated=False)
    a, b = CLIENTS
    ends = ("commit", "abort", "crash")
    verdicts = Counter()
    for first, second, seen, key, stored in product(ends, ends, (0, 1), (X, Y), (0, 1, 2)):
        events = ((a, "begin"), (a, "read", key, 0), (a, "write", X, 1), (a, first))
        events += ((b, "begin"), (b, "read", X, seen), (b, "write", key, 2), (b, second))
        events += ((a, "recover", ((key, stored),)),)
        holds = follow(observer, events) is not VIOLATED
        assert holds == has_isolated_effects(events, 0, "no_lost_effect"), events
        verdicts[key, holds] += 1
    assert verdicts[X, False] == 2
    assert not verdicts[Y, False]  # a write skew is allowed


@pytest.mark.parametrize("node", ["b", "store"])
def test_endless_crashes_lead_to_finitely_many_states(node):
    observer = OutcomeObserver(Durability(0), METHODS)
    rounds = [interrupt(1), interrupt(2), recover(0, node), recover(1, node)]
    seen = frontier = {observer.initial}
    while frontier:
        frontier = {follow(observer, events, state) for state in frontier for events in rounds}
        frontier -= {*seen, VIOLATED, UNDECIDED}
        seen = seen | frontier
        assert len(seen) < 500


def test_any_number_of_equal_requests_may_be_late():
    events = interrupt(1) * 5 + interrupt(2) + recover(0) + recover(1) + recover(2)
    observer = OutcomeObserver(Durability(0), METHODS)
    assert follow(observer, events) not in (VIOLATED, UNDECIDED)
    assert follow(observer, events + recover(1)) is VIOLATED


def test_late_requests_whose_values_recur_in_turns_are_undecided():
    events = (interrupt(1) + interrupt(2)) * 2 + recover(0) + recover(1)
    observer = OutcomeObserver(Durability(0), METHODS)
    assert follow(observer, events) is UNDECIDED
    assert "its own values" in observer.undecided_reason
