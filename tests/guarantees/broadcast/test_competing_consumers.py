"""Competing consumers: a role that counts as one receiver of a broadcast."""

import pytest

from dsmc import load
from dsmc.base.diagnostics import Mistakes
from dsmc.frontend.static_warnings import estimate_warnings
from tests.support.common import words

POOL = """message Job(n: 1..2)
network fifo
history b: broadcast<bool, 1..2>
role Api {{ process {{ {} }} }}
role Worker[2] {{ on Job(n) {{ b[Worker].deliver(true, n) }} }}
guarantee {}
"""
FIRST = "pick w in Worker; b.send(true, 1); send Job(1) to w"
HANDOVER = f"{FIRST}; pick v in Worker; b.send(true, 2, to: v); send Job(2) to v"
ONE_OWNER = f"{FIRST}; b.send(true, 2); send Job(2) to w"
TO_ALL = "b.send(true, 1); broadcast Job(1) to Worker"


@pytest.mark.parametrize(
    ("code", "guarantee", "faults", "anomalies"),
    [
        (HANDOVER, "exactly_once(b)", "", set()),
        (TO_ALL, "exactly_once(b)", "", {"duplicate delivery"}),
        (FIRST, "reliable(b)", "crash Worker at most 1", {"lost message"}),
        (TO_ALL, "reliable(b)", "crash Worker at most 2", set()),
        ("b.send(true, 1, to: Worker.1); send Job(1) to Worker.2", "exactly_once(b)", "", set()),
        (HANDOVER, "fifo_order(b, per_key)", "", {"FIFO violation"}),
        (ONE_OWNER, "fifo_order(b, per_key)", "", set()),
    ],
)
def test_a_role_is_one_receiver(checked, code, guarantee, faults, anomalies):
    report = checked(POOL.format(code, guarantee), faults)
    assert {result.trace.diagnosis.name for result in report.results if result.trace} == anomalies
    assert not report.warnings


@pytest.mark.parametrize("receiver", ["Worker", "Group", "Alias"])
@pytest.mark.parametrize(
    ("code", "anomalies"), [(FIRST, set()), (TO_ALL, {"duplicate delivery"})], ids=["one", "all"]
)
def test_any_name_of_a_role_makes_it_one_receiver(checked, receiver, code, anomalies):
    report = checked(f"""message Job(n: 1..2)
        history b: broadcast<bool, 1..2>
        type Alias = Worker
        component Consumer<Group> {{ on Job(n) {{ b[{receiver}].deliver(true, n) }} }}
        role Api {{ process {{ {code} }} }}
        role Worker[2] {{ use jobs: Consumer<Worker> }}
        guarantee exactly_once(b)""")
    assert {result.trace.diagnosis.name for result in report.results if result.trace} == anomalies


def test_vacuity_counts_receivers(checked):
    report = checked("""history b: broadcast<0..1>
        var turn: 0..2 = 2
        role Api { on start { b.send(0); b.send(1); turn := 0 } }
        role Worker[2] { action work when turn == self.index { b[Worker].deliver(turn); turn += 1 } }
        guarantee fifo_order(b)""")
    assert not report.result("fifo_order").vacuity
    twice = f"{TO_ALL}; b.send(true, 2); broadcast Job(2) to Worker"
    assert checked(POOL.format(twice, "total_order(b)")).result("total_order").vacuity


@pytest.mark.parametrize(("faults", "word"), [("", "holds"), ("partition at most 1", "violated")])
def test_any_worker_answers_a_message_to_the_pool(checked, faults, word):
    text = """message Job
        history b: broadcast<Worker>
        role Worker[2] {
          on start { b.send(self, to: others); broadcast Job to others }
          on Job from w { b[Worker].deliver(w) }
        }
        guarantee available(b)"""
    assert words(checked(text, faults))["available"] == word


def is_warned(path):
    return "D856" in [warning.code for warning in estimate_warnings(*load(path))]


@pytest.mark.parametrize(
    ("code", "competes"),
    [
        (FIRST, True),
        (HANDOVER, True),
        ("for n in 1..2 { b.send(true, n); send Job(n) to Worker[n - 1] }", True),
        (TO_ALL, False),
        ("b.send(true, 1); for w in Worker { send Job(1) to w }", False),
        ("b.send(true, 1); send Job(1) to Worker.1; send Job(1) to Worker.2", False),
        ("b.send(true, 1, to: Worker.1); send Job(1) to Worker.1", False),
    ],
)
def test_only_competing_receivers_get_a_warning(spec, code, competes):
    text = POOL.format(code, "fifo_order(b, per_key)").replace("b[Worker]", "b")
    assert is_warned(spec(text)) == competes


@pytest.mark.parametrize(
    ("code", "competes"), [("", True), ("start { log.join(self.index) }", False)]
)
def test_separate_groups_do_not_compete(spec, code, competes):
    text = f"""import "std/topic.dsm"
        use log: Topic<Worker, bool> {{ const GROUPS = 2 }}
        history b: broadcast<bool>
        role Worker[2] {{ on log.deliver(_, _, item) {{ b.deliver(item) }}\n{code} }}
        guarantee fifo_order(b)"""
    assert is_warned(spec(text)) == competes


@pytest.mark.parametrize(
    ("receiver", "guarantees", "is_asked"),
    [
        ("b", "no_duplication(b)", True),
        ("b", "no_duplication(b); guarantee no_creation(b)", True),
        ("b", "no_duplication(b); guarantee reliable(b)", False),
        ("b[self]", "no_duplication(b)", False),
        ("b[Worker]", "no_duplication(b)", False),
    ],
)
def test_a_lone_no_duplication_needs_its_receiver(spec, receiver, guarantees, is_asked):
    text = f"""message Job
        history b: broadcast<bool>
        role Api {{ on start {{ b.send(true); broadcast Job to Worker }} }}
        role Worker[2] {{ on Job {{ {receiver}.deliver(true) }} }}
        guarantee {guarantees}"""
    assert is_warned(spec(text)) == is_asked


@pytest.mark.parametrize(
    ("event", "code"),
    [
        ("b[Api].deliver", "D531"),
        ("b[self].deliver(true, 1); b[Worker].deliver", "D630"),
        ("b[Worker].send", "D531"),
        ("b.deliver(true, 1); b[Worker].deliver", "D630"),
    ],
)
def test_a_wrong_receiver_is_rejected(lowered, event, code):
    with pytest.raises(Mistakes) as caught:
        lowered(POOL.format(FIRST, "reliable(b)").replace("b[Worker].deliver", event))
    assert [problem.code for problem in caught.value.diagnostics] == [code]


def test_a_delivery_for_another_node_needs_a_synchronous_message(lowered):
    with pytest.raises(Mistakes) as caught:
        lowered(
            POOL.format(FIRST, "reliable(b)").replace("b[Worker].deliver", "b[Worker.1].deliver")
        )
    assert "send it a `synchronous` message" in caught.value.diagnostics[0].help
