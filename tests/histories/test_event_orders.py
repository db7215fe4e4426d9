"""The verdicts on random recordings of events, against trying every order that they allow."""

import math
import random
from collections import Counter

import pytest

from dsmc.histories.declarations import Subject
from dsmc.histories.events import sagas
from dsmc.histories.events.guarantees import GUARANTEES
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent
from dsmc.histories.observing.saga_repeats import SagaOnce
from dsmc.histories.observing.sagas import AllOrCompensated
from tests.support import event_definitions as definitions
from tests.support.common import is_many_profile
from tests.support.event_definitions import Event
from tests.support.recordings import judge_definition, list_orders, make_row

ROUNDS = 3_000 if is_many_profile() else 100
STEPS = ("a", "b")


def draw_saga(rng):
    """Return a saga that is nearly correct, with times that are close, equal or missing."""
    done = list(STEPS[: rng.choice((1, 2, 2))])
    is_success = len(done) == 2 and rng.random() < 0.5
    actions = [("begin", None), *(("step", step) for step in done)]
    if not is_success:
        actions += [(rng.choice(("compensate", "cancel")), step) for step in reversed(done)]
    actions.append(("end", rng.choice((None, is_success))))
    if rng.random() < 0.3:
        actions.pop(rng.randrange(len(actions)))
    if rng.random() < 0.2:
        actions.insert(rng.randrange(len(actions)), rng.choice(actions))

    times = [number + rng.choice((0, 0, 0, 1, 2)) for number in range(len(actions))]
    rows = [
        make_row(rng.choice("pqr"), *action, time)
        for action, time in zip(actions, times, strict=True)
    ]
    rows.sort(key=lambda row: (row["session"], row["time"]))
    missing = rng.choice((0, 0, 0, 0.2, 1))
    for row in rows:
        if rng.random() < missing:
            del row["time"]
    return rows


def accepts_saga(order, guarantee, is_complete):
    states_outcomes = any(row["f"] == "end" and "arg" in row for row in order)
    observer = AllOrCompensated(
        STEPS, is_ordered="any_order" not in guarantee, states_outcomes=states_outcomes
    )
    if guarantee == "exactly_once":
        observer = SagaOnce()
    state = observer.initial
    for row in order:
        method = "begin_saga" if row["f"] == "begin" else row["f"]
        argument = (True, frozenset(STEPS)) if row.get("arg") is True else row.get("arg")
        state = observer.step(state, HistoryEvent("does", ("x", 0), None, method, argument))
        if state is VIOLATED:
            return False
    return not is_complete or observer.step(state, HistoryEvent("rest", (None, 0))) is not VIOLATED


def in_time_order(rows, skew):
    def precedes(one, other):
        if rows[one]["session"] == rows[other]["session"]:
            return one < other
        return rows[one].get("time", math.inf) + skew < rows[other].get("time", -math.inf)

    return precedes


def judge_saga_in_every_order(rows, guarantee, skew, is_complete):
    precedes = in_time_order(rows, skew)
    results = {accepts_saga(order, guarantee, is_complete) for order in list_orders(rows, precedes)}
    if True not in results:
        return "violated"
    has_times = skew < math.inf and all("time" in row for row in rows)
    if has_times and skew == 0:
        recorded = sorted(rows, key=lambda row: row["time"])
        return "holds" if accepts_saga(recorded, guarantee, is_complete) else "unknown"
    return "holds" if has_times or False not in results else "unknown"


@pytest.mark.parametrize("guarantee", GUARANTEES[Subject.SAGA])
def test_sagas(guarantee, monkeypatch):
    rng = random.Random(guarantee)
    seen = Counter()
    for _ in range(2 * ROUNDS):
        rows = draw_saga(rng)
        skew = rng.choice((0, 0, 1, 2, math.inf))
        is_complete = rng.random() < 0.5
        expected = judge_saga_in_every_order(rows, guarantee, skew, is_complete)
        assumptions = {"steps": STEPS, "skew": skew, "complete": is_complete}
        assert judge_definition(rows, guarantee, **assumptions) == expected, (rows, assumptions)
        seen[expected] += 1

        with monkeypatch.context() as patch:
            patch.setattr(sagas, "MAX_STATES", 1)
            assert judge_definition(rows, guarantee, **assumptions) in (expected, "unknown"), rows
    assert len(seen) == 3


def to_rows(history, rng):
    """Return the lines node by node, so that their order tells no more than it may."""
    nodes = rng.sample(sorted({event.node for event in history}), len({e.node for e in history}))
    rows = []
    for node in nodes:
        for event in (event for event in history if event.node == node):
            method = "restart" if event.name == "recovered" else event.name
            is_failure = event.name in ("crash", "recovered", "fault")
            id = None if is_failure and rng.random() < 0.5 else "x"
            rows.append(make_row(node, method, event.value, id=id, to=event.to))
            if (
                not is_failure
                and len(rows) > 1
                and is_restart(rows[-2], node)
                and rng.random() < 0.5
            ):
                rows[-2]["object"] = "y"  # this line still shows that the node is up
    return rows


def is_restart(row, node):
    return (row["session"], row["f"]) == (node, "restart")


def add_crash(history, nodes, rng):
    """Let a node crash. It restarts at once, or else has no more events."""
    node = rng.choice(nodes)
    position = rng.randint(0, len(history))
    before, after = history[:position], history[position:]
    if rng.random() < 0.5:
        return [*before, Event("crash", node), Event("recovered", node), *after]
    return [*before, Event("crash", node), *(event for event in after if event.node != node)]


def is_safe_throughout(order, is_safe, *arguments):
    return all(is_safe(order[:end], *arguments) for end in range(1, len(order) + 1))


def draw_commit(rng):
    history = [Event("vote", node, rng.random() < 0.85) for node in "pq" if rng.random() < 0.9]
    outcome = rng.random() < 0.6
    history += [Event("decide", node, outcome) for node in "cpq" if rng.random() < 0.7]
    extra = Event(rng.choice(("vote", "decide")), rng.choice("cpq"), rng.random() < 0.5)
    history.append(extra if rng.random() < 0.4 else Event("decide", "c", outcome))
    if rng.random() < 0.4:
        rng.shuffle(history)
    if rng.random() < 0.1:
        history.insert(rng.randrange(len(history)), Event("fault", rng.choice("cp")))
    return add_crash(history, "cpq", rng) if rng.random() < 0.2 else history


@pytest.mark.parametrize("guarantee", GUARANTEES[Subject.COMMIT].values(), ids=lambda one: one.name)
def test_commits(guarantee):
    rng = random.Random(guarantee.name)
    name, variant = guarantee.declaration.name, guarantee.declaration.variant
    seen = Counter()
    for _ in range(ROUNDS):
        history = draw_commit(rng)
        named = rng.choice((["p", "q"], ["p", "q"], ["p"]))
        voters = sorted({*named, *(event.node for event in history if event.name == "vote")})
        if all(event.name not in ("vote", "decide") for event in history):
            continue
        if guarantee.declaration.progress:
            holds = definitions.is_complete_commit(history, voters, name, guarantee.modifiers)
        else:
            orders = list_orders(history, in_node_order(history))
            arguments = (voters, name, [variant] if variant else [])
            holds = any(
                is_safe_throughout(order, definitions.is_safe_commit, *arguments)
                for order in orders
            )
        found = judge_definition(to_rows(history, rng), guarantee.name, nodes=named, complete=True)
        assert found == ("holds" if holds else "violated"), (history, voters)
        seen[found] += 1
    assert len(seen) == 2


def add_times(history, rng):
    """Return lines whose times are close or equal, and increase within each node."""
    times = sorted(rng.randrange(6) for _ in history)
    return [
        make_row(
            event.node,
            event.name,
            event.value,
            time,
            "x" if rng.random() < 0.5 or event.name != "fault" else None,
        )
        for event, time in zip(history, times, strict=True)
    ]


def judge_in_time(history, rows, skew, *arguments):
    orders = list_orders(history, in_time_order(rows, skew))
    return "holds" if any(is_safe_throughout(order, *arguments) for order in orders) else "violated"


@pytest.mark.parametrize("variant", ["ac2", "ac3"])
def test_commits_with_times(variant):
    rng = random.Random(variant)
    seen = Counter()
    for _ in range(2 * ROUNDS):
        history = [Event("vote", node, rng.random() < 0.9) for node in "pq"]
        history += [Event("decide", node, variant == "ac2") for node in rng.sample("cpq", 2)]
        history.append(rng.choice((Event("fault", rng.choice("cop")), Event("vote", "p", False))))
        rng.shuffle(history)
        rows, skew = add_times(history, rng), rng.randrange(3)
        arguments = (definitions.is_safe_commit, ["p", "q"], "atomic_commit", [variant])
        found = judge_definition(rows, f"atomic_commit_{variant}", nodes=["p", "q"], skew=skew)
        assert found == judge_in_time(history, rows, skew, *arguments), (rows, skew)
        seen[found] += 1
    assert len(seen) == 2


def test_broadcasts_with_times():
    rng = random.Random(1)
    seen = Counter()
    for _ in range(2 * ROUNDS):
        history = [Event("send", rng.choice("pqr"), message) for message in range(3)]
        for message in range(3):
            history.insert(
                rng.randint(1, len(history)), Event("deliver", rng.choice("pqr"), message)
            )
        rows, skew = add_times(history, rng), rng.randrange(3)
        arguments = (definitions.is_safe_broadcast, "pqr", "no_creation", ())
        found = judge_definition(rows, "no_creation", skew=skew)
        assert found == judge_in_time(history, rows, skew, *arguments), (rows, skew)
        seen[found] += 1
    assert len(seen) == 2


def in_node_order(history):
    return lambda one, other: one < other and history[one].node == history[other].node


def draw_broadcast(rng):
    """Return a run in which each message is sent before it is delivered, if it is sent at all."""
    history = []
    disorder = rng.choice((0, 0.3, 1))
    for number in range(rng.randint(2, 4)):
        message = (rng.choice("kl"), number)
        destinations = rng.choice((None, None, rng.sample("pqr", 2), rng.sample("pqr", 1)))
        if rng.random() < 0.95:
            history.append(Event("send", rng.choice("pqro"), message, destinations))
        for node in "pqr":
            is_meant = destinations is None or node in destinations
            count = rng.choice((1,) * 18 + (0, 2)) if is_meant else int(rng.random() < 0.05)
            history += [Event("deliver", node, message)] * count

    for event in [event for event in history if event.name == "deliver"]:
        if rng.random() < disorder / 2:
            position = history.index(event)
            history.insert(rng.randint(position, len(history)), history.pop(position))
    return add_crash(history, "pqro", rng) if rng.random() < 0.3 else history


def as_definition_has_it(event):
    """The definitions find the key of a message in its second place."""
    return event._replace(value=event.value and event.value[::-1])


@pytest.mark.parametrize(
    "guarantee", GUARANTEES[Subject.BROADCAST].values(), ids=lambda one: one.name
)
def test_broadcasts(guarantee):
    """All orders in which sends precede deliveries agree, so the one that was drawn stands for them."""
    rng = random.Random(guarantee.name)
    arguments = ("pqr", guarantee.declaration.name, guarantee.modifiers)
    seen = Counter()
    for _ in range(ROUNDS):
        history = draw_broadcast(rng)
        if all(event.name not in ("send", "deliver") for event in history):
            continue
        defined = list(map(as_definition_has_it, history))
        holds = is_safe_throughout(defined, definitions.is_safe_broadcast, *arguments)
        if guarantee.declaration.progress:
            holds = holds and definitions.is_complete_broadcast(defined, *arguments)
        found = judge_definition(
            to_rows(history, rng), guarantee.name, nodes=list("pqr"), complete=True
        )
        assert found == ("holds" if holds else "violated"), history
        seen[found] += 1
    assert len(seen) == 2


def test_deliveries_that_may_precede_their_sends():
    rng = random.Random(1)
    seen = Counter()
    for _ in range(ROUNDS):
        history = [Event("send", rng.choice("pqr"), message) for message in range(3)]
        history += [Event("deliver", rng.choice("pqr"), rng.randrange(3)) for _ in range(3)]
        rng.shuffle(history)
        holds = any(
            is_safe_throughout(order, definitions.is_safe_broadcast, "pqr", "no_creation", ())
            for order in list_orders(history, in_node_order(history))
        )
        rows = to_rows(history, rng)
        assert judge_definition(rows, "no_creation") == ("holds" if holds else "violated"), history
        for guarantee in ("fifo_order", "causal_order", "uniform_total_order_global"):
            assert judge_definition(rows, guarantee) != "unknown"
        seen[holds] += 1
    assert len(seen) == 2
