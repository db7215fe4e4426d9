"""Scenarios and laws share the time limit with the search, and neither starves the other."""

import pytest

import dsmc
from dsmc.base.limits import LimitReached
from dsmc.checker import api
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies import apart
from tests.support.common import words

TILL = """
role Till { var cash: 0..3; action sell when cash < 3 { cash += 1 } }
invariant bounded { Till.cash <= 3 }
scenario sales { ...; expect Till.cash == 3 }
law commutes(a in 0..3, b in 0..3) { a + b == b + a }
"""
VERDICTS = {"bounded": "holds", "sales": "possible", "commutes": "holds"}


def test_they_are_decided_although_the_search_uses_all_the_time(spec, monkeypatch):
    seconds = [600]
    decide, create = Runner.decide, apart.Apart.__init__

    def use_all_time(*args):
        seconds.append(0)
        return decide(*args)

    def create_with_clock(self, program, machine, states, _seconds_left):
        create(self, program, machine, states, lambda: seconds[-1])

    monkeypatch.setattr(Runner, "decide", use_all_time)
    monkeypatch.setattr(apart.Apart, "__init__", create_with_clock)
    assert words(api.check(dsmc.load(spec(TILL))[0])) == VERDICTS


@pytest.mark.parametrize(
    ("stop", "verdict"), [(LimitReached("time", 1), "possible"), (KeyboardInterrupt(), "unknown")]
)
def test_a_slow_scenario_is_tried_again_but_not_after_ctrl_c(spec, monkeypatch, stop, verdict):
    enact = apart.enact

    def stop_once(*_, **__):
        monkeypatch.setattr(apart, "enact", enact)
        raise stop

    monkeypatch.setattr(apart, "enact", stop_once)
    assert words(api.check(dsmc.load(spec(TILL))[0]))["sales"] == verdict
