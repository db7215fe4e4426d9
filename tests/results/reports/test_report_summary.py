"""What follows the verdicts in a report: reasons, advice, hints and the configuration."""

import re

import pytest

from dsmc import Limits, Options, check, load
from dsmc.base.frozen import replace
from dsmc.checker.api import compile_job
from dsmc.checker.details import Configuration
from dsmc.checker.options import Explosion
from dsmc.checker.run.runner import Runner
from dsmc.engine.stop import CUT_OFF, GROWS
from dsmc.ir.labels import label_variable
from dsmc.reduce.plan import Reductions
from dsmc.reports.basis import Basis, get_basis
from dsmc.reports.commands.check import report_text
from dsmc.traces.formats import Detail


@pytest.fixture
def run(spec):
    return lambda text, **options: check(*load(spec(text)), Options(threads=1, **options))


CALL = """import "std/rpc.dsm"
const N = 1 + 1
use api: RemoteCall<Shop, Bank, bool, bool> { const CALLS = 15 }
role Shop { var paid: bool = false; process { paid := api.call_and_wait(Bank, true) } }
role Bank { on api.serve(_, _) { return true } }
quiescent done { Shop.paid }
"""


@pytest.mark.parametrize("call", ["call_and_wait", "call_until_answered"])
def test_only_json_has_what_the_user_did_not_choose(run, call):
    report = run(CALL.replace("call_and_wait", call))
    parts, data = report.configuration.describe(), get_basis(report).as_data()
    assert (parts["constants"], parts["network"]) == ("N = 2, api.CALLS = 15", "unordered")
    assert ("call_until_answered" in parts["api assumes"]) == (call == "call_until_answered")
    assert data["constants"]["api.RETRIES"] == "0"
    assert data["network"] == "unordered; unordered for api.Call, api.Reply"
    assert "call_until_answered" in data["component_assumptions"]["api"][0]


@pytest.mark.parametrize(
    ("command", "stated"),
    [
        (["check", "-D", "api.RETRIES=0"], "0"),
        (["solve", "--for", "api.RETRIES", "--range", "api.RETRIES=0..1"], "0 or 1"),
    ],
)
def test_a_library_constant_from_the_command_line_is_stated(run_dsmc, spec, command, stated):
    output = run_dsmc(*command, spec(CALL)).output
    assert f", api.RETRIES = {stated}, api.CALLS = 15\n" in output


def test_only_the_options_that_differ_from_the_network_are_stated():
    found = Configuration(
        network="fifo; fifo for A; unordered for B, C; fifo delay at most 2 for D"
    )
    assert found.describe()["network"] == "fifo; unordered for B, C; delay at most 2 for D"


def test_ctrl_c_leaves_the_configuration_evaluated(run, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    expected = run(CALL).configuration
    monkeypatch.setattr(Runner, "decide", interrupt)
    report = run(CALL)
    assert report.interrupted
    assert report.configuration == expected


def test_a_constant_stays_on_one_line():
    constants = tuple(("N" * n, "{1, 2}") for n in range(1, 40))
    lines = Basis(Configuration(constants)).render_lines()
    assert all(len(line) <= 110 and line.rstrip(",").endswith(" = {1, 2}") for line in lines)


def test_an_unknown_result_gives_advice_first_and_one_bound(run):
    text = """var n: 0..60; var unused: bool
    action up when n < 60 { n += 1; unused := true }
    invariant p { n != 60 }"""
    report = run(text, limits=Limits(20), reductions=Reductions(after=0), hunt=False)
    assert "complete to depth" in report_text(report)
    no_claim = replace(report.statistics, complete_depth=0)
    assert "depth" not in report_text(replace(report, statistics=no_claim))
    report = replace(report, explosion=Explosion(0, (), 0, (), ("wait",)))
    explained = report_text(report, detail=Detail.FULL)
    assert re.search(r"(?s)no violation within.*to try next.*sliced away", explained)
    assert "sliced away" not in report_text(report)
    assert "depth" not in explained


def test_the_locals_of_a_step_are_not_called_faults(spec):
    text = """role Writer {
      var n: 0..9
      action add { var total: 0..9 = 0; for i in 0..n { if total < 9 { total += 1 } }; n := total }
    }"""
    labels = set(map(label_variable, compile_job(*load(spec(text))).variables))
    assert labels == {"Writer.n", "the internal state of Writer"}


RETRY = """message Order
message Done
role Client {
  var done: bool = false
  timeout retry when not done { send Order to Server }
  on Done { done := true }
}
role Server {
  var orders: 0..2 = 0
  on Order { orders += 1; reply Done }
}
"""


@pytest.mark.parametrize(
    ("prop", "reason"),
    [
        ("eventually p { Client.done }", CUT_OFF),
        ("invariant p { Client.done implies Server.orders > 0 }", CUT_OFF),
        ("invariant p { count(m for m in network) < 100000 }", GROWS),
    ],
)
def test_a_range_error_is_blamed_only_for_what_it_leaves_unknown(run, prop, reason):
    report = run(RETRY + prop, keep_going=True)
    assert (report.result("no_range_error").word, report.result("p").note) == ("violated", reason)
    assert ("in flight is unbounded" in report_text(report)) == (reason == GROWS)


WORK = "action work when n < 2 { n += 1 }"


@pytest.mark.parametrize("kind", ["quiescent", "eventually"])
@pytest.mark.parametrize(
    ("action", "helps"),
    [
        (WORK, True),
        ("action work when n == 0 { await not other; n := 2 }", True),
        ("action work when other { n := 2 }", False),
        ("timeout once { n := 1 }; action work { other := true }", False),
    ],
    ids=["plain", "thread", "disabled", "unrelated"],
)
def test_fairness_is_suggested_where_it_helps(run, kind, action, helps):
    text = f"role W {{ var n: 0..2; var other: bool; {action} }}\n{kind} p {{ W.n == 2 }}"
    assert ("help: a plain `action` (`work`)" in report_text(run(text))) == helps
    assert (run(text.replace("action", "fair action")).result("p").word == "holds") == helps


@pytest.mark.parametrize(
    ("prop", "fair", "has_hint"),
    [
        ("invariant p { W.n == 2 }", True, True),
        ("invariant p { W.n == 3 }", True, False),
        ("invariant p { W.n == 1 }", True, False),
        ("invariant p { W.n < 2 }", True, False),
        ("quiescent p { W.n == 3 }", True, False),
        ("eventually p { W.n == 2 }", False, False),
    ],
    ids=["goal", "never true", "true in one start", "later", "out of reach", "without fairness"],
)
def test_a_hint_needs_a_goal_that_can_be_reached(run, prop, fair, has_hint):
    result = run(f"role W {{ var n: 0..3 in 0..1; {WORK} }}\n{prop}", fair=fair).result("p")
    assert (result.word, bool(result.hint)) == ("violated", has_hint)


@pytest.mark.parametrize("kind", ["quiescent", "eventually"])
@pytest.mark.parametrize(("goal", "has_hint"), [("> 0", True), ("< 0", False)])
def test_fairness_needs_a_witness_also_with_wide_choices(run, kind, goal, has_hint):
    text = f"""role Bank {{
      var cents: 0..1_000_000 = 0
      action mint(amount in 1..500_000) when cents == 0 {{ cents += amount }}
    }}
    {kind} p {{ Bank.cents {goal} or Bank.cents == 600_000 }}"""
    result = run(text).result("p")
    assert (result.word, "`mint`" in result.hint) == ("violated", has_hint)


@pytest.mark.parametrize("kind", ["quiescent", "eventually", "never stuck"])
def test_fairness_is_never_advised_for_the_library(run, kind):
    text = f"""import "std/store.dsm"
    use bucket: Store<1..1, bool> {{ const UNKNOWN_OUTCOMES = 1 }}
    role Uploader {{ process {{ bucket.put(1, true) }} }}
    {kind} p {{ 1 in bucket.values }}"""
    result = run(text).result("p")
    assert (result.word, result.hint) == ("violated", "")
