"""Hunts with no, one and then two slow timeouts find deep bugs, as runs of the spec as it is written."""

import pytest

from dsmc import Limits, Options, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.plan.schedule import SideWorkKind
from tests.support.common import ROOT
from tests.support.hunts import check_instances_early, run_at_once

#: The client counts the calls that time out. Each may stay in flight, which multiplies the states.
CLIENT = """import "std/rpc.dsm"
use api: RemoteCall<Client, Server, 1..8, bool> { SETTINGS }
role Client { var timeouts: 0..8; var finished: bool
  process {
    for n in 1..8 { let answer = api.call(Server, n); if answer == none { timeouts += 1 } }
    finished := true } }
role Server { stable seen: set<1..8>; on api.serve(_, n) { seen += n; return n in seen } }
invariant p { not Client.finished or Client.timeouts != NEEDED }
invariant all_calls { Server.seen.len <= 8 }
"""
LIMITED = Options(threads=1, limits=Limits(states=3_000), engine="python", minimise=False)


@pytest.fixture
def run(spec):
    def check_client(needed, options=LIMITED, settings=""):
        text = CLIENT.replace("NEEDED", str(needed)).replace("SETTINGS", settings)
        (job,) = load(spec(text))
        return check(job, options)

    return check_client


def list_instances(report):
    return [entry.description for entry in report.attempts if entry.reason == "smaller"]


@pytest.mark.not_in_ci("1")
@pytest.mark.parametrize("needed", [1, 2])
def test_the_budgets_come_first_and_in_order(run, needed):
    report = run(needed)
    assert list_instances(report)[:3] == [f"-D api.SLOW_TIMEOUTS={budget}" for budget in range(3)]
    assert report.results[0].word == "violated"


def test_a_hunt_proves_nothing(run):
    assert run(3).results[0].word == "unknown"


def test_a_budget_of_the_spec_is_not_raised(run):
    report = run(2, replace(LIMITED, limits=Limits(states=1_000)), "const SLOW_TIMEOUTS = 1")
    assert report.results[0].word != "violated"
    assert not any("SLOW_TIMEOUTS=2" in flags for flags in list_instances(report))


def test_a_long_search_pauses_for_them(run, monkeypatch):
    check_instances_early(monkeypatch)
    report = run(1, Options(threads=1, first=True, minimise=False, limits=Limits(states=500_000)))
    assert report.results[0].word == "violated"
    assert list_instances(report)[:2] == ["-D api.SLOW_TIMEOUTS=0", "-D api.SLOW_TIMEOUTS=1"]
    assert report.most_states < 500_000


def test_a_long_search_first_tries_no_timeouts_with_the_faults(spec, monkeypatch):
    run_at_once(monkeypatch, SideWorkKind.SMALLER)
    text = CLIENT.replace("NEEDED", "1").replace("SETTINGS", "") + "faults { lose at most 1 }"
    options = Options(threads=1, first=True, minimise=False, limits=Limits(states=500_000))
    report = check(*load(spec(text)), options)
    assert list_instances(report) == ["-D api.SLOW_TIMEOUTS=0"]
    assert report.results[0].word == "violated"  # a timeout after a loss is free


def test_a_witness_without_a_trace_is_kept(spec):
    text = (
        CLIENT.replace("NEEDED", "3").replace("SETTINGS", "") + "reachable ends { Client.finished }"
    )
    report = check(*load(spec(text)), replace(LIMITED, traces_witnesses=False))
    assert report.result("ends").word == "reachable"


def test_a_stale_read_behind_a_polling_job(monkeypatch):
    monkeypatch.setattr("dsmc.checker.explanations.smaller.trials._HUNTED_TIMEOUTS", (1,))
    monkeypatch.setattr(
        "dsmc.checker.explanations.smaller.trials.Trials.proceed", lambda *_, **__: ""
    )
    (job,) = load(ROOT / "bench/mechanisms/side_work/recovery_poll.dsm")
    options = Options(threads=1, properties=("serializable",), limits=Limits(states=6_000))
    result = check(job, options).results[0]
    assert (result.name, result.word) == ("serializable", "violated")
    assert "SLOW_TIMEOUTS" not in result.trace.headline
