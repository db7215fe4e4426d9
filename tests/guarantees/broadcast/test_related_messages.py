"""The needs of ordering guarantees against brute-force definitions, on random histories."""

import random
from itertools import combinations, permutations

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import load
from dsmc.frontend.lower.occurrences import Occurrence
from dsmc.frontend.variants import derive
from dsmc.histories.declarations import Need, Relation
from tests.support.definitions.event_histories import is_well_formed, read_events
from tests.support.event_definitions import list_values, relate_messages
from tests.support.monitors import ground

NODES = range(3)
ANYTHING = """history h: broadcast<bool, 0..2>
role Peer[3] {
  action post(k in bool, m in 0..2) { h.send(k, m) }
  action take(k in bool, m in 0..2) { h.deliver(k, m) }
}"""


def contains(history, relation):
    deliveries = [list_values(history, "deliver", node) for node in NODES]
    pairs = [set(combinations(own, 2)) for own in deliveries]
    match relation:
        case Relation.SAME_SENDER:
            return any(own & relate_messages(history, ("send",)) for own in pairs)
        case Relation.CAUSE_AND_EFFECT:
            return any(own & relate_messages(history, ("send", "deliver")) for own in pairs)
        case Relation.PAIR_AT_ONE_NODE:
            return any(pairs)
        case Relation.PAIR_AT_TWO_NODES:
            return any(ours & theirs for ours, theirs in permutations(pairs, 2))
        case Relation.MESSAGE_AT_TWO_NODES:
            return any({*ours} & {*theirs} for ours, theirs in permutations(deliveries, 2))
        case Relation.TWO_SENDS:
            return any(len(list_values(history, "send", node)) > 1 for node in NODES)
    return len({event.value for event in history}) > 1


def split_by_key(history):
    return [[event for event in history if event.value[1] == key] for key in (False, True)]


@pytest.mark.parametrize("per_key", [False, True])
@pytest.mark.parametrize("relation", Relation)
def test_some_guess_succeeds_exactly_if_the_history_has_related_messages(spec, relation, per_key):
    need = Need("", "does", ("deliver",), relation=relation, per_key=per_key)
    (job,) = load(spec(ANYTHING))
    system = ground(
        derive(job, guarantees=[Occurrence("need", "total_order", "h", need=need)]).system
    )
    machine = PythonMachine(system)
    rng = random.Random(0)
    seen = set()

    for _ in range(40):
        states, history = set(machine.starts), []
        for action in rng.choices(system.actions, k=80):
            steps = [step for state in states for step in machine.steps_from(state, [action])]
            events = read_events(rng.choice(steps), NODES)
            steps = [step for step in steps if read_events(step, NODES) == events]
            longer = history + events
            sent = [event.value for event in longer if event.name == "send"]
            if len(set(sent)) < len(sent) or not is_well_formed(longer):
                continue
            states, history = {step.target for step in steps}, longer
            is_split = per_key and relation is not Relation.TWO_SENDS
            orders = split_by_key(history) if is_split else [history]
            expected = any(contains(order, relation) for order in orders)
            found = any(machine.decode(state)["h.need.occurred"] for state in states)
            assert found == expected, history
            seen.add(found)
            if found:
                break
    assert seen == {False, True}
