"""`ready`, `unknown`, late events and mirrors, on single histories."""

from collections import Counter
from random import Random

import pytest

from dsmc.histories.observing.completeness import Readiness
from dsmc.histories.observing.endings import Endings
from dsmc.histories.observing.mirrors import Mirrors
from dsmc.histories.observing.observers import VIOLATED, MisuseError
from dsmc.histories.observing.outcomes import OutcomeObserver
from dsmc.histories.observing.recovery import Atomicity, Durability
from dsmc.histories.observing.transacting import TransactionObserver, TransactionRecorder
from tests.support.definitions import outcomes, readiness
from tests.support.definitions.recovery_histories import METHODS, X, Y, draw_event, follow


def parse(text):
    """Return the events of a text such as "a begin; a write 1; m recover 0". All use the key X."""
    events = []
    for node, method, *values in map(str.split, text.split(";")):
        row = [X, *map(int, values)] if values else []
        events.append(((node, 0), method, *([(tuple(row),)] if method == "recover" else row)))
    return tuple(events)


def test_readiness_follows_its_definition():
    observer = Readiness(0, METHODS, is_delegated=False)
    rng, verdicts = Random(1), Counter()
    for _ in range(400):
        events, state = (), observer.initial
        while len(events) < 18 and state is not VIOLATED:
            client, method, *_ = event = draw_event(rng, events, "crash")
            if method in ("read", "write") and rng.random() < 0.3:
                event = (client, "ready", frozenset(rng.choice(([], [], [X], [X, Y]))))
            events += (event,)
            state = follow(observer, [event], state)
        assert readiness.holds(events[:-1], 0), events
        assert readiness.holds(events, 0) == (state is not VIOLATED), events
        verdicts[state is VIOLATED and method] += 1
    assert min(verdicts[False], verdicts["commit"], verdicts["recover"]) > 20


def test_an_overwritten_half_counts_if_it_was_read():
    text = "a begin; a write 1; b begin; b read 1; b write 2; b ready; b commit; m recover 2"
    observer = Readiness(0, METHODS, is_delegated=False)
    assert follow(observer, parse(text)) is VIOLATED
    assert follow(observer, parse(text.replace("read 1", "read 0"))) is not VIOLATED


def list_violated(events, mirrors):
    guarantees = {"atomicity": Atomicity, "durability": Durability}
    observers = {
        name: Mirrors(OutcomeObserver(alone(0), METHODS), mirrors)
        for name, alone in guarantees.items()
    }
    return [name for name, observer in observers.items() if follow(observer, events) is VIOLATED]


def test_a_mirror_may_only_lag():
    for text, is_allowed in {
        "a recover 1; m recover 0; m recover 1": True,
        "a recover 1; a commit; m recover 0": False,
        "a recover 1; m recover 1; m recover 0": False,
        "a recover 0; m recover 1": False,
        "m recover 1; a recover 0": False,
    }.items():
        events = parse(f"a begin; a write 1; a crash; {text}")
        assert bool(list_violated(events, ["a", "m"])) != is_allowed, text


def test_mirrors_follow_their_definition():
    rng, lags = Random(1), 0
    for _ in range(400):
        events = parse("a begin; a write 1; a crash; a recover 1")
        while len(events) < 12:
            events += (draw_event(rng, events, "crash"),)
        compared = outcomes.omit_lagging(events, 0, ["store"])
        lags += compared != events
        assert bool(list_violated(events, ["store"])) != bool(outcomes.list_worlds(compared, 0)), (
            events
        )
    assert lags > 10


def judge(guarantee, text, *, is_delegated=True):
    if guarantee in (Atomicity, Durability):
        inner = OutcomeObserver(guarantee(0), METHODS, is_delegated=is_delegated)
    else:
        inner = TransactionObserver(TransactionRecorder(0, timed=True), guarantee)
    observer = Endings(inner, is_delegated=is_delegated, has_unknown=True)
    return follow(observer, parse(text)) is not VIOLATED


@pytest.mark.parametrize("is_delegated", [False, True])
@pytest.mark.parametrize(
    ("guarantee", "text", "holds"),
    [
        (Durability, "a begin; m recover 0; m recover 1", True),
        (Durability, "a begin; m recover 1; m recover 0", False),
        (Durability, "a commit; m recover 0", False),
        (Atomicity, "a abort; m recover 1", False),
        ("strict_serializable", "a begin; a read 0; a commit; a begin; a read 1; a commit", True),
        ("strict_serializable", "a begin; a read 1; a commit; a begin; a read 0; a commit", False),
    ],
)
def test_an_unknown_transaction_has_one_outcome(guarantee, text, holds, is_delegated):
    assert (
        judge(guarantee, f"a begin; a write 1; a unknown; {text}", is_delegated=is_delegated)
        == holds
    )


def test_a_late_write_never_counts():
    late = "a begin; a abort; a read 0; a write 1; a abort"
    assert judge(Atomicity, f"{late}; m recover 0")
    assert not judge(Atomicity, f"{late}; m recover 1")
    assert judge("aborted_read", f"{late}; b begin; b read 0; b commit")
    assert not judge("aborted_read", f"{late}; b begin; b read 1; b commit")


@pytest.mark.parametrize(
    ("text", "is_delegated", "remedy"),
    [
        ("a begin; a begin", False, "tx.unknown"),
        ("a begin; a abort; a commit", True, "tx.unknown"),
        ("a begin; a commit; a write 1", True, "before the outcome"),
        ("a begin; a abort; a write 1", False, "before the outcome"),
        ("a begin; a unknown; a write 1", False, "before the outcome"),
        ("a begin; a commit; a unknown; a commit", True, "one outcome"),
        ("a begin; b unknown", True, "name the client"),
        ("a ready", True, "after `tx.begin`"),
    ],
)
def test_a_misplaced_event_says_what_to_write(text, is_delegated, remedy):
    for guarantee in (Atomicity, "serializable"):
        with pytest.raises(MisuseError, match=remedy):
            judge(guarantee, text, is_delegated=is_delegated)
