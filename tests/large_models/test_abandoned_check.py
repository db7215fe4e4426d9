"""A check that a limit ends before its first verdict lists every property as unknown."""

import pytest

import dsmc
from dsmc.base.limits import LimitReached
from dsmc.checker import api

SPEC = """
history tx: transactions<0..0, 0..1>
role Peer {
  var sent: bool = false
  action talk when not sent { sent := true; s.begin; s.step(0); s.step(1); s.end }
  var saved: bool = false
  action save when not saved { saved := true; tx.begin; tx.write(0, 1); tx.commit }
}
invariant trivial { true }
no deadlock
history s: saga<0..1>
guarantee all_or_compensated(s)
guarantee serializable(tx)
no lost_update(tx)
"""


def reach_limit(*_):
    raise LimitReached("time", 1)


@pytest.fixture
def job(tmp_path):
    (tmp_path / "spec.dsm").write_text(SPEC)
    return dsmc.load(tmp_path / "spec.dsm")[0]


def test_the_names_are_those_of_a_finished_check(job, monkeypatch):
    finished = api.check(job, dsmc.Options(limits=dsmc.Limits(states=100)))
    monkeypatch.setattr("dsmc.checker.known.KnownResults.begin", reach_limit)
    abandoned = api.check(job)
    assert {result.verdict for result in abandoned.results} == {dsmc.Verdict.UNKNOWN}
    names = {result.name for result in abandoned.results}
    assert names == {result.name for result in finished.results}
    assert "all_or_compensated_at_rest" in names


def test_guarantees_are_listed_as_written_if_the_types_are_not_checked_in_time(job, monkeypatch):
    monkeypatch.setattr("dsmc.frontend.compile.check_spec", reach_limit)
    names = [result.name for result in api.check(job).results]
    assert names == [
        "trivial",
        "no_deadlock",
        "all_or_compensated",
        "serializable",
        "no_lost_update",
    ]
