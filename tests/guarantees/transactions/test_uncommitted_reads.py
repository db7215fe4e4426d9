"""`no_uncommitted_read` against the reference interpreter, and after a restart."""

import random

import pytest

from dsmc.checker.api import check, load
from tests.support.common import is_many_profile
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

HEAD = "spec s\nhistory h: transactions<0..1, 0..2> = 0\nguarantee no_uncommitted_read(h)\n"
ACCESSES = (
    *("h.write(0, 1)", "h.write(0, 1)", "h.write(0, 2)", "h.write(1, 1)"),
    *("h.read(0, 1)", "h.read(0, 0)", "h.read_where(0, 1, {2})"),
)


def write_history(rng):
    """Return a spec with one run, in which the transactions of three sessions interleave."""
    running, events = set(), []
    for session in rng.choices(range(3), k=16):
        if session not in running:
            event = "h.begin"
            running.add(session)
        elif rng.random() < 0.6:
            event = rng.choice(ACCESSES)
        else:
            event = rng.choice(("h.commit", "h.commit", "h.abort"))
            running.remove(session)
        events.append(event.replace("h.", f"h[(self, {session})]."))
    return f"{HEAD}role A {{ on start {{ {'; '.join(events)} }} }}\n"


def test_the_observer_agrees_with_the_definition():
    rng = random.Random(1)
    for _ in range(60 if is_many_profile() else 30):
        text = write_history(rng)
        with open_text(text) as sample:
            assert compare(sample).agrees, text


@pytest.mark.not_in_ci(but=["h.commit-holds"])
@pytest.mark.parametrize(
    ("recovery", "verdict"),
    [
        ("h.commit", "holds"),
        ("h.abort", "violated"),
        ("skip", "violated"),
        ("h.begin; h.write(0, 1); h.commit", "violated"),
    ],
)
def test_only_its_own_commit_justifies_an_interrupted_write(spec, recovery, verdict):
    text = f"""{HEAD}message Written
role Writer {{
  stable is_open: bool
  var is_running: bool
  on start {{ h.begin; h.write(0, 1); is_open := true; is_running := true; send Written to Reader }}
  timeout finish when is_running {{ h.commit; is_open := false; is_running := false }}
  on restart {{ if is_open {{ {recovery} }} }}
}}
role Reader {{ on Written {{ h.begin; h.read(0, 1); h.commit }} }}
faults {{ restart Writer at most 1 between steps }}
"""
    assert [result.word for result in check(*load(spec(text))).results] == [verdict]
    assert run_trial(Spec(recovery, text), [LAWS["causes"]], 0).list_failures() == []
    with open_text(text) as sample:
        assert compare(sample).agrees
