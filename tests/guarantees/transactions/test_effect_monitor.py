"""The monitor of `serializable_effects` and `no_lost_effect` misses nothing that their observer reports."""

from collections import Counter
from itertools import combinations, product
from random import Random

import pytest

from dsmc import Limits, Options, Reductions, load
from dsmc.checker.api import check
from dsmc.checker.audit.reductions import audit_reductions
from dsmc.histories.observing.effect_monitor import MOST_RUNNING, EffectMonitor
from dsmc.histories.observing.effects import EffectObserver
from dsmc.histories.observing.endings import Endings
from dsmc.histories.observing.observers import UNDECIDED, VIOLATED, MisuseError
from dsmc.histories.observing.outcome_monitors import SeparateRecoveries
from dsmc.histories.observing.recovery import WellFormedness
from dsmc.reduce.interface import Goal, list_names
from dsmc.reduce.monitors.rewrite import add_monitors
from tests.support.common import is_many_profile, system_of, words
from tests.support.definitions.recovery_histories import X, Y, follow, make_event
from tests.support.monitors import find_decided
from tests.support.reduced import allow, apply_reductions

SERIAL, NO_LOSS = GUARANTEES = ("serializable_effects", "no_lost_effect")
A, B, THREAD_OF_A = CLIENTS = (("a", 0), ("b", 0), ("a", 1))
STORE = ("store", 0)
VALUES = (0, 1, 2)
ALL_ROWS = [((X, x), (Y, y)) for x, y in product(VALUES, VALUES)]
SOME_ROWS = [((key, value),) for key, value in product((X, Y), VALUES)]
WEIGHTS = {
    "begin": 5,
    "read": 8,
    "read_where": 2,
    "write": 7,
    "ready": 0.3,
    "commit": 2,
    "abort": 1,
    "unknown": 1,
    "crash": 1,
}


def build_monitor(guarantee, *, is_delegated=False):
    return EffectMonitor(guarantee, (X, Y), 0, is_delegated=is_delegated)


def recover(*rows):
    return STORE, "recover", rows


def draw_any_event(rng):
    (method,) = rng.choices(list(WEIGHTS), list(WEIGHTS.values()))
    event = (rng.choice(CLIENTS), method)
    if method in ("read", "read_where", "write"):
        event += (rng.choice((X, Y)), rng.choice(VALUES))
    if method == "read_where":
        event += (frozenset(rng.sample(VALUES, 2)),)
    return event


def try_event(checker, state, event):
    """Return the next state, or None if the event is misplaced."""
    try:
        return checker.step(state, make_event(*event))
    except MisuseError:
        return None


def compare_recoveries(observer, monitor, states, events, all_rows):
    """Assert that the observer accepts each recovery that the monitor does, and count the answers."""
    exact, cheap = states
    answers = Counter()
    for rows in all_rows:
        is_silent = follow(monitor, [recover(*rows)], cheap) is not VIOLATED
        is_accepted = follow(observer, [recover(*rows)], exact) not in (VIOLATED, UNDECIDED)
        assert is_accepted or not is_silent, (events, rows)
        answers["silent" if is_silent else "false alarm" if is_accepted else "violated"] += 1
    return answers


@pytest.mark.parametrize("is_delegated", [False, True])
@pytest.mark.parametrize("guarantee", GUARANTEES)
def test_random_events_violate_nothing_without_an_alarm(guarantee, is_delegated):
    """Clients do anything at all. A walk avoids most events after which all rows raise the alarm."""
    checkers = [
        Endings(inner, is_delegated=is_delegated, has_unknown=True)
        for inner in (
            EffectObserver(guarantee, 0, is_delegated=is_delegated),
            build_monitor(guarantee, is_delegated=is_delegated),
            SeparateRecoveries(WellFormedness(0), is_delegated=is_delegated),
        )
    ]
    observer, monitor, _unchecked = checkers
    rng, answers = Random(1), Counter()
    for _ in range(2000 if is_many_profile() else 40):
        events, states = [], [checker.initial for checker in checkers]
        for _ in range(45):
            event = draw_any_event(rng)
            after = [try_event(*pair, event) for pair in zip(checkers, states, strict=True)]
            assert len({state is None for state in after}) == 1, (events, event)
            if None in after or not (after[1].inner.guesses or rng.random() < 0.1):
                continue
            events, states = [*events, event], after
            rows = [*ALL_ROWS, rng.choice(SOME_ROWS)]
            answers += compare_recoveries(observer, monitor, states[:2], events, rows)
    assert min(answers["silent"], answers["violated"]) > 10, answers


def list_interleavings(first, second):
    length = len(first) + len(second)
    for positions in combinations(range(length), len(first)):
        own, others = iter(first), iter(second)
        yield [next(own if position in positions else others) for position in range(length)]


@pytest.mark.parametrize("guarantee", GUARANTEES)
def test_two_short_transactions_in_every_interleaving(guarantee):
    observer, monitor = EffectObserver(guarantee, 0, is_delegated=False), build_monitor(guarantee)

    def list_bodies(client, value):
        accesses = [(client, "write", key, value) for key in (X, Y)]
        accesses += [(client, "read", key, seen) for key, seen in product((X, Y), VALUES)]
        return [body for body in product(accesses, repeat=2) if body[1][1] == "write"]

    answers = Counter()
    for first, second in product(list_bodies(A, 1), list_bodies(B, 2)):
        for accesses in list_interleavings(first, second):
            events = [(A, "begin"), (B, "begin"), *accesses, (A, "commit")]
            states = follow(observer, events), follow(monitor, events)
            answers += compare_recoveries(observer, monitor, states, events, ALL_ROWS)
    assert min(answers["silent"], answers["violated"]) > 10, answers


def parse(text):
    """Return the events of a text such as `a begin, read x 0; b crash`."""
    events = []
    for line in text.split(";"):
        node, calls = line.split(maxsplit=1)
        for method, *arguments in map(str.split, calls.split(",")):
            access = ({"x": X, "y": Y}[arguments[0]], int(arguments[1])) if arguments else ()
            events.append(((node, 0), method, *access))
    return events


#: The events, the recovered values of x and y, and the guarantees that they violate.
HISTORIES = {
    "lost update": (
        "a begin, read x 0; b begin, read x 0, write x 1, commit; a write x 2",
        (2, 0),
        GUARANTEES,
    ),
    "ignored writer": (
        "a begin, read x 0; b begin, read x 0, write x 1, commit; a write x 2",
        (1, 0),
        (),
    ),
    "write skew": (
        "a begin, read y 0; b begin, read x 0, write y 1, commit; a write x 1, crash",
        (1, 1),
        (SERIAL,),
    ),
    "stale read": (
        "a begin, read x 0, write x 1, commit; b begin, read x 0, write x 2",
        (2, 0),
        GUARANTEES,
    ),
    "crossed writes": (
        "a begin, write x 1; b begin, write x 2, write y 2; a write y 1",
        (2, 1),
        (SERIAL,),
    ),
    "aborted read": (
        "a begin, write x 1; b begin, read x 1, write y 1, commit; a abort",
        (0, 1),
        (SERIAL,),
    ),
    "committed reader": (
        "a begin, read x 0; b begin, read x 0, write x 1, commit; a write x 2, commit",
        (2, 0),
        GUARANTEES,
    ),
    "two ended neighbours": (
        "a begin, read y 0; b begin, write y 1, commit, begin, read x 0, read y 1, commit;"
        " a write x 1",
        (1, 1),
        (SERIAL,),
    ),
    "snapshot": (
        "a begin; b begin, write x 1, write y 1, commit; a read x 0, read y 0, commit",
        (1, 1),
        (),
    ),
    "read before the commit": (
        "a begin, read x 0, write x 1; b begin, read x 1, write x 2, commit",
        (2, 0),
        (),
    ),
    "commit after a restart": ("a begin, read x 0, write x 1, crash, commit", (1, 0), ()),
    "abandoned writer": (
        "a begin, write x 1, crash, begin, read x 1, write y 2, commit",
        (1, 2),
        (),
    ),
}


@pytest.mark.parametrize("name", HISTORIES)
def test_the_alarm_rings_exactly_for_a_violation(name):
    text, (x, y), violated = HISTORIES[name]
    events = [*parse(text), recover((X, x), (Y, y))]
    for guarantee in GUARANTEES:
        observer = EffectObserver(guarantee, 0, is_delegated=False)
        assert (follow(observer, events) is VIOLATED) == (guarantee in violated)
    assert (follow(build_monitor(SERIAL), events) is VIOLATED) == (SERIAL in violated)
    if name != "aborted read":  # a false alarm, since no order explains that read
        assert (follow(build_monitor(NO_LOSS), events) is VIOLATED) == (NO_LOSS in violated)


def test_two_blind_writes_leave_one_order():
    """The monitor reads the rows from any order of a guess, so they must not differ."""
    state = follow(build_monitor(SERIAL), parse("a begin, write x 1; b begin, write x 2"))
    assert {len(orders) for guess in state.guesses for orders in guess.orders} == {1}


def test_the_order_of_reads_is_forgotten():
    monitor = build_monitor(SERIAL)
    first = follow(monitor, parse("a begin, read x 0, read y 0"))
    assert first == follow(monitor, parse("a begin, read y 0, read x 0"))
    assert follow(monitor, parse("a commit"), first) == monitor.initial


def test_too_many_running_transactions_raise_the_alarm_at_the_next_recovery():
    monitor = build_monitor(SERIAL)
    begins = [((number, 0), "begin") for number in range(MOST_RUNNING + 1)]
    assert follow(monitor, [*begins[:-1], recover((X, 0))]) is not VIOLATED
    assert follow(monitor, [*begins, recover((X, 0))]) is VIOLATED
    with pytest.raises(MisuseError):
        follow(monitor, [*begins, begins[0]])


def test_an_event_of_another_kind_raises_the_alarm():
    events = [*parse("a begin, append x 1"), recover((X, 0))]
    assert follow(build_monitor(SERIAL), events) is VIOLATED


ENDLESS = """history tx: transactions<1..1, 0..2> = 0
var row: 0..2 = 0
var is_locked: bool = false
role Client[2] {{
  var seen: option<0..2> = none
  action look when seen == none and not is_locked {{
    is_locked := {locks}; seen := some(row); tx.begin; tx.read(1, row)
  }}
  action update when seen != none {{
    row := (seen? + 1) mod 3; tx.write(1, row); tx.commit; seen := none; is_locked := false
  }}
}}
role Store {{ action inspect {{ tx.recover([1: row]) }} }}
guarantee {guarantee}(tx)
"""


@pytest.mark.parametrize(("locks", "word"), [("true", "holds"), ("false", "violated")])
@pytest.mark.parametrize("guarantee", GUARANTEES)
def test_endless_clients_are_decided(spec, guarantee, locks, word):
    (job,) = load(spec(ENDLESS.format(guarantee=guarantee, locks=locks)))
    options = Options(
        limits=Limits(10_000), hunt=False, minimise=False, reductions=Reductions(after=0)
    )
    assert words(check(job, options))[guarantee] == word


def test_the_audit_notices_a_monitor_that_misses_a_lost_update(monkeypatch):
    def audit(history):
        """Equal observers share their states within a process, so each audit needs another history."""
        text = ENDLESS.format(guarantee=SERIAL, locks="false").replace("tx", history)
        system = system_of(text)
        names = list_names(system.properties)
        parts = apply_reductions(system, Goal(names, names, allow("monitors")))
        return audit_reductions(parts, 10_000)

    assert not audit("sound").failure
    monkeypatch.setattr(EffectMonitor, "step", lambda self, state, event: state)
    assert "monitors" in audit("silent").suspects


def test_a_guarantee_that_is_not_selected_stores_no_history():
    text = ENDLESS.format(guarantee=SERIAL, locks="true") + "invariant small { row <= 2 }"
    system = system_of(text)
    numbers = [number for number, prop in enumerate(system.properties) if prop.name != SERIAL]
    assert not find_decided(add_monitors(system, numbers).system)


def test_a_history_with_many_keys_keeps_its_observer():
    text = ENDLESS.format(guarantee=SERIAL, locks="true").replace("<1..1,", "<1..65,")
    system = system_of(text)
    assert add_monitors(system, range(len(system.properties))) is None
