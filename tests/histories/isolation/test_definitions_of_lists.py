"""Isolation levels and anomalies of list-append histories agree with their definitions."""

import random

import pytest

from dsmc.histories.model import Append, ReadList, Status, Transaction, Transactions
from tests.support.common import is_many_profile
from tests.support.definitions import lists, transactions
from tests.support.definitions.driving import Tally, decide, read_verdict

pytestmark = pytest.mark.quick

HISTORIES = 5_000 if is_many_profile() else 120
STATUSES = {"ok": Status.OK, "fail": Status.FAIL, "info": Status.INFO}
#: Transactions in sessions of their own. `x+1` appends 1 to x, and `x=12` reads [1, 2].
KNOWN = {
    "ok x+1 y+1, ok x+2, ok x=12 y=": "read_committed_monotonic",
    "ok x+1 y+1, ok x+2, ok y= x=12": "read_atomic",
    "ok y+1, ok y=1 x+1, ok x+2, ok x=12 y=": "causal",
    "info x+1 y+1, ok x+2, ok y= x=12": "read_atomic",
    "fail x+1, ok x+2, ok x=12": "aborted_read",
    "fail x+1, ok x+2 x=1": "aborted_read",
    "fail x+1, ok x+2 x=21": "aborted_read",
    "ok x+1 x+3, ok x+2 x=1": "intermediate_read",
    "ok x+1 x+3, ok x+2, ok x=12": "intermediate_read",
    "ok x+1 y+1, fail x+2, ok x=12 y=": "read_skew",
    "fail x+1, ok x+2, ok x=2 x=12": "non_repeatable_read",
    "ok x+1 y+2, ok x+2 y+1, ok x=12 y=12": "dirty_write",
    "ok x+1 y=1, ok y+1 x=1": "circular_information_flow",
    "ok x= x+1, ok x= x+2": "lost_update",
    "ok x= y+1, ok y= x+1": "write_skew",
    "ok x+1, ok y+1, ok x=1 y=, ok y=1 x=": "long_fork",
}


def parse(text):
    txs = []
    for n, (status, *words) in enumerate(map(str.split, text.split(","))):
        accesses = tuple(
            Append(key, int(*digits)) if sign == "+" else ReadList(key, (*map(int, digits),))
            for key, sign, *digits in words
        )
        txs.append(
            Transaction(n, n, accesses, STATUSES[status], 0, None if status == "info" else 1)
        )
    return txs


def draw_history(rng):
    """Draw transactions whose reads are mostly prefixes of one list for each key."""
    count = rng.randint(2, 5)
    statuses = [Status.OK, *rng.choices([*STATUSES.values()], (6, 1, 2), k=count - 1)]
    rng.shuffle(statuses)
    scripts, stored = [[] for _ in statuses], {"x": [], "y": []}
    for n, script in enumerate(scripts):
        for key in rng.choices("xy", k=rng.randint(1, 3)):
            is_append = rng.random() < 0.5 and len(stored[key]) < 4
            script.append(Append(key, len(stored[key])) if is_append else ReadList(key, ()))
            stored[key] += [(n, script[-1].value)] if is_append else []
    for key, elements in stored.items():
        if rng.random() < 0.3:
            rng.shuffle(elements)
            own = [iter(sorted(v for by, v in elements if by == n)) for n in range(count)]
            elements[:] = [(n, next(own[n])) for n, _ in elements]
        kept = {Status.OK: 1, Status.INFO: 0.6, Status.FAIL: 0.3}
        stored[key] = [(n, value) for n, value in elements if rng.random() < kept[statuses[n]]]
    txs, ends = [], {}
    for n, (status, script) in enumerate(zip(statuses, scripts, strict=True)):
        session = rng.randrange(4)
        start = max(ends.get(session, 0) + 1, n + rng.randrange(3))
        ends[session] = start + rng.randint(1, 4)
        accesses = draw_results(rng, n, script, stored) if status is Status.OK else script
        known = [one for one in accesses if status is Status.OK or isinstance(one, Append)]
        end = None if status is Status.INFO else ends[session]
        txs.append(Transaction(n, session, tuple(known), status, start, end))
    return txs


def draw_results(rng, number, script, stored):
    for at, access in enumerate(script):
        if isinstance(access, Append):
            yield access
            continue
        own = [a.value for a in script[:at] if isinstance(a, Append) and a.key == access.key]
        writers, values = ([one[part] for one in stored[access.key]] for part in (0, 1))
        length = rng.randint(0, [*writers, number].index(number))
        if own:
            length = values.index(own[-1]) + 1
        if rng.random() < 0.1:
            length = rng.randint(0, len(values))
        seen = values[:length]
        yield ReadList(access.key, tuple(seen if rng.random() < 0.97 else seen[1:]))


@pytest.mark.parametrize(("text", "name"), KNOWN.items())
def test_a_read_observes_every_element(text, name):
    assert lists.find_verdicts(parse(text))[name] is False
    assert read_verdict(decide(Transactions(tuple(parse(text))), name)) is False


def test_an_explanation_names_the_earlier_element():
    history = Transactions(tuple(parse("ok x+1 y+1, ok x+2, ok y= x=12")))
    steps = [step for one in decide(history, "causal").reasons for step in one.through_reader]
    assert steps[0].because == "2 read 1 from x, which 0 wrote"


@pytest.mark.slow
def test_recordings():
    names = [*transactions.LEVELS, *transactions.ANOMALIES]
    rng, tally = random.Random(0), Tally(names)
    for txs in [*map(parse, KNOWN), *(draw_history(rng) for _ in range(HISTORIES))]:
        history, expected = Transactions(tuple(txs)), lists.find_verdicts(txs)
        verdicts = {name: read_verdict(decide(history, name)) for name in names}
        violated = {name for name in names if expected.get(name, verdicts[name]) is False}
        tally.compare(verdicts, violated, txs)
        for name, (weaker, stronger) in transactions.BRACKETS.items():
            between = expected[weaker] if expected[weaker] == expected[stronger] else None
            assert read_verdict(decide(history, name)) == between, (name, txs)
    tally.require_both_verdicts(unviolated=("phantom",))
