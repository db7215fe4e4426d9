"""A loop over a set is an error if a verdict relies on its order. The manual says how to try every order."""

import pytest

import dsmc
from dsmc.checker import api
from dsmc.checker.review.set_order import check_set_order

SPEC = """message Item(n: 1..2) {network}
role Sink {{ on Item(_) {{ }} }}
role Host {{
  var held: set<1..2> = {{1, 2}}
  var prices: partial_map<1..2, bool> = [1: true, 2: true]
  var queue: seq<1..2, 2> = [1, 2]
  var latest: 0..2 = 0
  var seen: set<1..2> = {{}}
  proc take(n: 1..2) {{ latest := n }}
  {kind} {{ {code} }}
}}
quiescent ends_high {{ Host.latest != 1 }}
{faults}
"""


@pytest.fixture
def check(spec):
    def run(code, kind="on start", network="", faults=""):
        text = SPEC.format(code=code, kind=kind, network=network, faults=faults)
        return api.check(*dsmc.load(spec(text)))

    return run


def list_doubted_lines(report):
    return [warning.span.line for warning in report.warnings if warning.code == "D881"]


def list_suspected_lines(report):
    return [doubt.span.line for doubt in check_set_order(report.job)]


@pytest.mark.parametrize("kind", ["on start", "process"])
@pytest.mark.parametrize(
    "domain",
    [
        "held",
        "held where n > 0",
        "held minus seen",
        "prices.keys",
        "{1, 2}",
        "{k for k in 1..2 if k > latest}",
        "{k for k in queue}",
        "[k for k in held]",
    ],
)
@pytest.mark.parametrize(("call", "lines"), [("take(n)", [10]), ("take(n); latest := 2", [])])
def test_only_an_order_that_changes_a_verdict_is_an_error(check, domain, kind, call, lines):
    report = check(f"for n in {domain} {{ {call}; queue := [n] }}", kind)
    assert list_suspected_lines(report) == [10]
    assert [warning.span.line for warning in report.warnings if warning.code != "D802"] == lines


def test_every_order_is_tried(check):
    code = "for n in {0, 1, 2} { if latest == 0 and seen == {2} { latest := n }; if n > 0 { seen += n } }"
    assert list_doubted_lines(check(code)) == [10]


@pytest.mark.parametrize(("key", "lines"), [("k", []), ("1", [2])])
def test_writes_of_different_keys_commute(spec, key, lines):
    text = f"""history tx: transactions<1..2, 0..2> = 0
    role A {{ on start {{ tx.begin; for k in {{1, 2}} {{ tx.write({key}, k) }}; tx.commit }} }}
    guarantee serializable(tx)"""
    assert [doubt.span.line for doubt in check_set_order(*dsmc.load(spec(text)))] == lines


@pytest.mark.parametrize(
    "code",
    [
        "for n in held { seen += n }",
        "for n in queue { take(n) }",
        "for n in 1..held.len { take(n) }",
        "for n in 1..2 where n in held { take(n) }",
        "for n in [k for k in 1..2 if k > latest] { take(n) }",
        "if false { for n in held { take(n) } }",
    ],
)
def test_another_loop_is_not_suspected(check, code):
    assert list_suspected_lines(check(code)) == []


@pytest.mark.parametrize(
    ("network", "faults", "lines"),
    [("", "", []), ("fifo", "", [10]), ("", "faults { crash Host at most 1 }", [10])],
)
def test_the_order_of_sends_matters_on_a_queue_or_with_a_crash(check, network, faults, lines):
    code = "for n in held { send Item(n) to Sink }"
    report = check(code, network=network, faults=faults)
    assert list_suspected_lines(report) == lines


def test_a_loop_with_pick_tries_every_order(check):
    report = check("var left = held; while left != {} { pick n in left; left -= n; take(n) }")
    assert report.result("ends_high").word == "violated"


@pytest.mark.parametrize(
    "line",
    ["quiescent finishes { Shard.1.done }", "guarantee atomicity(k)"],
    ids=["stuck", "no_blocking"],
)
@pytest.mark.parametrize(("condition", "lines"), [("latest == 2", [6]), ("latest > 0", [])])
def test_an_order_that_changes_only_a_reading_is_an_error(run_dsmc, spec, line, condition, lines):
    text = f"""history k: commit<Shard>
role Shard[1] {{
  var latest: 0..2 = 0
  var done: bool = false
  var flip: bool = false
  on start {{ k.vote(true); for n in {{1, 2}} {{ latest := n }} }}
  timeout finish when latest > 0 and not done {{
    if {condition} {{ k.decide(true); done := true }} else {{ flip := not flip }}
  }}
}}
{line}
"""
    report = api.check(*dsmc.load(spec(text)))
    assert not report.surprises
    assert list_doubted_lines(report) == lines
    assert ("error[D881]" in run_dsmc("prove", spec(text)).output) == bool(lines)
