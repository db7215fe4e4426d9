"""Random runs in C decide whether a large system gets the whole sample for timelocks."""

import pytest

from dsmc import Options, check
from dsmc.checker.review.hazards import sample, timelock
from dsmc.checker.review.warnings import find_warnings
from dsmc.engine.outcome import Limits
from tests.support.generator import generate, load_text

#: The rounds are far deeper than the first part of the sample.
ROUNDS = """var noise: map<0..5, 0..3>
action stir(i in 0..5) { noise[i] := (noise[i] + 1) mod 4 }
role Leader {
  timer lease: 0..1 = 1
  var round: 0..20 = 0
  var spins: 0..3 = 0
  deadline renew when lease == 0 { BODY }
}
"""
SOUND = "lease := 1; round := min(round + 1, 20)"


def list_codes(text):
    return [one.code for one in find_warnings(load_text(text)) if one.code in ("D813", "D814")]


@pytest.fixture
def suspicions(monkeypatch):
    answers, ask = [], timelock.may_stop_time
    monkeypatch.setattr(
        timelock, "may_stop_time", lambda *a: answers.append(ask(*a)) or answers[-1]
    )
    monkeypatch.setattr(timelock, "_FIRST_SHARE", 0.001)
    return answers


def test_a_sound_system_raises_no_suspicion(suspicions):
    assert list_codes(ROUNDS.replace("BODY", SOUND)) == []
    assert suspicions == [False]


@pytest.mark.parametrize(
    ("late", "rest", "code"),
    [
        ("skip", "", "D813"),
        ("spins += 1", "", "D813"),  # a range error ends the burst
        ("spins := min(spins + 1, 3)", "explore while Leader.spins < 2", "D813"),
        ("if spins == 0 { spins := 1 } else { lease := 1 }", "", "D814"),
    ],
)
def test_a_late_hazard_is_found(suspicions, late, rest, code):
    text = ROUNDS.replace("BODY", f"if round < 20 {{ {SOUND} }} else {{ {late} }}") + rest
    assert list_codes(text) == [code]
    assert suspicions == [True]


def test_the_python_engine_compiles_nothing(suspicions, monkeypatch):
    monkeypatch.setattr(sample, "SAMPLE_STEPS", 400)
    options = Options(engine="python", limits=Limits(100))
    check(load_text(ROUNDS.replace("BODY", SOUND)), options)
    assert not suspicions


@pytest.mark.slow
@pytest.mark.parametrize("shape", ["leases", "heartbeats"])
@pytest.mark.parametrize("seed", range(4))
def test_the_whole_sample_finds_no_more(monkeypatch, shape, seed):
    text = generate(seed, [shape]).text
    monkeypatch.setattr(timelock, "_FIRST_SHARE", 0)
    hasty = list_codes(text)
    monkeypatch.setattr(timelock, "_FIRST_SHARE", 2)
    assert hasty == list_codes(text)
