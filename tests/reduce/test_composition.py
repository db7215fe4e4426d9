"""Specs on which a reduction could destroy what the argument for another one needs."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.search import explore
from dsmc.reduce.interface import Goal, list_names, list_switches
from dsmc.reduce.passes import reduce_system
from dsmc.reduce.plan import Reductions, at_once
from tests.support.common import ROOT, system_of


def read_case(name, *edits):
    """Return a spec of `tests/data/soundness`, with some texts replaced to make it small."""
    text = (ROOT / "tests/data/soundness" / f"{name}.dsm").read_text()
    for old, new in edits:
        assert old in text
        text = text.replace(old, new)
    return text


def reduce_violated(text, name, false_alarms=0):
    """Assert that a property is violated with and without the reductions, and return those."""
    system = system_of(text)
    names = list_names(system.properties)
    allowed = replace(at_once(Reductions()), slices=False, saturation=False)
    goal = Goal(names, names, allowed, lambda _: [], false_alarms=(name,) * false_alarms)
    (part,) = reduce_system(system, goal)
    for one in (system, replace(part.system, within=part.within)):
        number = [prop.name for prop in one.properties].index(name)
        assert number in explore(PythonMachine(one), frozenset({number})).decided
    return list_switches(part.applied)


def test_a_counter_that_bounds_an_unsent_rejection_is_no_tally():
    text = read_case("refusal_reports_tally", ("EPOCHS = 9", "EPOCHS = 2"))
    assert "rejections" in reduce_violated(text, "gap_is_small")


#: Two ballots and one acceptor.
SMALL_PAXOS = (("BALLOTS = 5", "BALLOTS = 2"), ("Acceptor[3]", "Acceptor"))


@pytest.mark.slow
def test_an_old_grant_does_not_become_a_rejection():
    text = read_case("old_grant_becomes_refusal", *SMALL_PAXOS, ("4 and b == 4", "1 and b == 1"))
    assert {"rejections", "rounds"} <= {*reduce_violated(text, "quota_unused")}


def test_a_budget_that_selects_the_states_to_expand_is_no_dead_value():
    text = read_case("postponed_loss_dead_budget", ("ROUNDS = 100", "ROUNDS = 2"))
    assert "unobserved_faults" in reduce_violated(text, "counted")


@pytest.mark.slow
def test_an_assertion_counts_in_the_round_in_which_its_step_ends():
    text = read_case("dry_run_assertion", *SMALL_PAXOS, ("hops == 4", "hops == 1"), ("< 4", "< 2"))
    reduce_violated(text.replace("Acceptor {", "Acceptor[3] {"), "assert_line_47")


@pytest.mark.slow
def test_a_read_does_not_overtake_a_write_that_a_server_records_in_its_transaction():
    text = read_case("early_read_server_write", ("N = 170", "N = 1"))
    assert "monitors" in reduce_violated(text, "serializable", false_alarms=1)


def test_a_reset_does_not_discard_the_message_that_releases_a_lock():
    assert "tallies" in reduce_violated(read_case("reset_under_lock"), "i")
