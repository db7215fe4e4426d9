"""A sample counts the values that it tries, and not only the states that it finds."""

from itertools import islice

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.review.walks import walk_by_action
from dsmc.checker.run.reduced.partial_order import _has_fewer_states
from dsmc.engine.growing import LOOK
from dsmc.engine.sampling import sample_initial, sample_successors
from tests.support.common import system_of

#: No range follows from the guard of `guess`, which only a value near the end meets.
NEEDLE = """
var found: bool = false
var ticked: bool = false
action guess(n in 0..{top}) when n + n div 100 == {top} {{ found := true }}
action tick {{ ticked := true }}
"""


def build(text):
    return PythonMachine(system_of(text))


def list_changes(machine, states):
    return {name for state in states for name, value in machine.decode(state).items() if value}


def test_a_costly_choice_is_cut_short_and_later_actions_remain():
    machine = build(NEEDLE.format(top=10_100))
    (start,) = sample_initial(machine)
    assert list_changes(machine, sample_successors(machine, start)) == {"ticked"}
    assert list_changes(machine, islice(walk_by_action(machine, [0, 1]), 10)) == {"ticked"}

    machine.expand(start, successors := [], [])
    assert list_changes(machine, successors) == {"found", "ticked"}


def test_an_affordable_choice_is_complete():
    machine = build(NEEDLE.format(top=4_040))
    (start,) = sample_initial(machine)
    assert list_changes(machine, sample_successors(machine, start)) == {"found", "ticked"}


def test_a_wide_choice_still_gives_its_first_values():
    machine = build("var x: 0..1_000_000 = 0\naction put(n in 0..1_000_000) { x := n }")
    (start,) = sample_initial(machine)
    assert len(sample_successors(machine, start)) == LOOK


@pytest.mark.parametrize(("budget", "is_small"), [(100_000, True), (100, False)])
def test_a_count_that_was_cut_short_shows_no_small_state_space(monkeypatch, budget, is_small):
    monkeypatch.setattr("dsmc.checker.run.reduced.partial_order._MOST_VALUES", budget)
    assert _has_fewer_states(build(NEEDLE.format(top=10_100)), 10) is is_small
