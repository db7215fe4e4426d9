"""Asserts that dsmc and the reference interpreter agree on the text of a spec."""

from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text


def assert_interpreter_agrees(text):
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


def assert_agrees(text):
    with open_text(text) as sample:
        outcome = compare(sample, 2_000)
    assert outcome.agrees, outcome
    assert not outcome.skipped
