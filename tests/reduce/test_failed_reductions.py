"""A check survives a failing reduction, warns about it, and fails under the strict switch."""

import json

import pytest

from dsmc import Limits, Options, load
from dsmc.analyses.selfcheck import WAYS, selfcheck
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.run.incidents import STRICT
from dsmc.checker.run.reduced import search as reduced_search
from dsmc.engine.doubts import Doubt, DoubtKind, ReductionError
from dsmc.ir import expr as x
from dsmc.reduce import passes
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions, at_once, only
from tests.support.common import words

STATIC = at_once(Reductions(nonblocking=False, subsystems=False))
OPTIONS = Options(engine="python", minimise=False, limits=Limits(3_000))
COUNTERS = """spec s
var noise: bool
action flip { noise := not noise }
role A[2] { var n: 0..3; action up when n < 2 { n += 1 } }
invariant low { forall a in A: a.n < 2 }
invariant bounded { forall a in A: a.n < 3 }
"""
RIGHT = {"low": "violated", "bounded": "holds"}


@pytest.fixture
def run(spec):
    def run(text, reductions=STATIC, **changes):
        (job,) = load(spec(text))
        return check(job, replace(OPTIONS, reductions=reductions, **changes))

    return run


def list_codes(report):
    return [warning.code for warning in report.warnings if warning.code.startswith("D82")]


def raise_in_pass(monkeypatch, error=None):
    def fail(*_, **__):
        raise error or KeyError("lost")

    monkeypatch.setattr(passes, "sliced", fail)


def drop_guards(monkeypatch):
    def slice_wrongly(system, solve):
        one = sliced(system, solve=solve)
        actions = tuple(replace(action, guard=x.TRUE) for action in one.system.actions)
        return replace(one, system=replace(one.system, actions=actions))

    sliced = passes.sliced
    monkeypatch.setattr(passes, "sliced", slice_wrongly)


def fail_audit(monkeypatch):
    def search(*args, **named):
        found = search_reduced(*args, **named)
        if "slices" in found.statistics.applied:
            raise ReductionError(Doubt(DoubtKind.FAILED_AUDIT, ("slices",), "a step is missing"))
        return found

    search_reduced = reduced_search.search_reduced
    monkeypatch.setattr(reduced_search, "search_reduced", search)


DEFECTS = pytest.mark.parametrize(
    ("plant", "code"), [(fail_audit, "D820"), (drop_guards, "D821"), (raise_in_pass, "D822")]
)
#: Without a range error, which would send the search past the lift.
WRAPPING = COUNTERS.replace("n += 1", "n := (n + 1) mod 4")


@DEFECTS
def test_the_check_continues_without_the_reduction(run, monkeypatch, plant, code):
    monkeypatch.delenv(STRICT)
    plant(monkeypatch)
    report = run(WRAPPING)
    assert (words(report), list_codes(report)) == (RIGHT, [code])
    assert report.warnings[-1].message.endswith("continued without slices")
    assert report.statistics.applied == ("symmetry",)
    assert any(attempt.outcome.startswith("failed: ") for attempt in report.attempts)


@DEFECTS
def test_a_defect_fails_the_tests_and_selfcheck(run, spec, monkeypatch, plant, code):
    plant(monkeypatch)
    with pytest.raises(ReductionError, match="slices"):
        run(WRAPPING)
    (job,) = load(spec(WRAPPING))
    ways = [way for way in WAYS if way.name in ("reference", "all reductions, Python")]
    ways[1] = replace(ways[1], options=replace(ways[1].options, reductions=STATIC))
    assert selfcheck(job, Limits(), ways=ways).differs
    monkeypatch.delenv(STRICT)
    assert selfcheck(job, Limits(), ways=ways).differs


def test_the_command_prints_the_warning_each_time(run_dsmc, spec, monkeypatch, tmp_path):
    monkeypatch.delenv(STRICT)
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    raise_in_pass(monkeypatch)
    command = ["check", str(spec(COUNTERS)), "--always-reduce"]
    command += ["--no-nonblocking", "--no-subsystems", "--engine", "python"]
    result = run_dsmc(*command)
    assert (result.exit_code, "warning[D822]" in result.output) == (1, True)
    assert "`--no-slices`" in result.output
    (report,) = json.loads(run_dsmc(*command, "--json").stdout)
    assert [warning["code"] for warning in report["warnings"]] == ["D822"]
    searches = [attempt["applied"] for attempt in report["attempts"] if attempt["kind"] == "search"]
    assert report["reductions"]["applied"] == searches[0] == ["symmetry"]


@pytest.mark.parametrize("error", [KeyboardInterrupt(), MemoryError()])
def test_a_limit_is_no_defect(run, monkeypatch, error):
    raise_in_pass(monkeypatch, error)
    report = run(COUNTERS)
    assert (set(words(report).values()), list_codes(report)) == ({"unknown"}, [])


def test_liveness_continues_too(run, monkeypatch):
    monkeypatch.delenv(STRICT)
    monkeypatch.setattr(passes, "slice_with_fairness", None)
    text = COUNTERS + "eventually done { forall a in A: a.n == 3 }"
    report = run(text, engine="c", compiler="tcc", threads=1)
    assert (words(report), list_codes(report)) == (RIGHT | {"done": "violated"}, ["D822"])


FIRING = """spec s
network fifo
message Vote
role Voter[2] { start { send Vote to Leader.1 } }
role Leader {
  var busy: bool
  var log: seq<bool>
  on 2 of Vote when not busy { busy := true; log += true }
  action finish when busy { busy := false }
}
invariant logged { Leader.1.busy implies Leader.1.log != [] }
"""
SENDING = """spec s
message Note
message Stop
role A {
  var sent: bool
  start { send Stop to B.1; send Stop to B.1 }
  action tell when not sent { sent := true; send Note to B.1 }
}
role B { var stopped: bool; var last: bool; on Stop { stopped := true }; on Note { last := not last } }
invariant told { B.1.last implies A.1.sent }
"""


def test_a_reduction_fills_a_sequence(run, monkeypatch):
    monkeypatch.setattr("dsmc.reduce.protocol.postponement._fires_once", lambda *_: True)
    report = run(FIRING, at_once(only("quorums")))
    assert (words(report), list_codes(report)) == ({"logged": "holds"}, ["D823"])


def test_a_reduction_fills_a_channel(run, monkeypatch):
    def repeat_sends(_, system):
        actions = (replace(a, guard=x.TRUE) if "tell" in a.name else a for a in system.actions)
        return replace(system, actions=tuple(actions))

    monkeypatch.setattr("dsmc.reduce.protocol.rewrite.Rewriter.discard_dead", repeat_sends)
    report = run(SENDING, at_once(only("dead_messages")))
    assert (words(report), list_codes(report)) == ({"told": "holds"}, ["D823"])


def test_growth_of_the_original_is_not_blamed_on_a_reduction(run):
    report = run(SENDING.replace(" when not sent", ""), at_once(only("dead_messages")))
    applied = [a.statistics.applied for a in report.attempts if a.statistics and not a.variant]
    assert (applied, list_codes(report)) == ([("dead_messages",)], [])


# ---------------------------------------------------------------- no fallback is needed for these

CONSTRAINED = """spec s
var round: 0..2
role Worker {
  var used: 0..1
  process { loop { round += 1; used += 1 } }
}
explore while round < 2
invariant any { round <= 2 }
"""
NOTIFIED = """spec s
message Done
var round: 0..2
role Worker {
  action work { round += 1; if round == 2 { send Done to Log.1 } }
  start { send Done to Log.2 }
}
role Log[2] { var done: bool; on Done { done := true } }
explore while round < 2
invariant silent { not Log.1.done }
"""
POSTPONED = """spec s
message Request
message Answer
role Server[2] { on Request { reply Answer } }
role Client {
  var done: bool
  process { pick s in Server; send Request to s; receive { Answer from == s { done := true } } }
}
faults { crash Server at most 1 }
"""
LOCK = """spec s
message Wake
role User { start { send Wake to Door.1 } }
role Door {
  var place: 0..12
  var tries: map<1..10, 0..2>
  var open: bool
  on Wake when place == 0 { place := 1 }
  action press(d in 0..2) when place in 1..10 and (d == 2 or place > 4) { tries[place] := d; place += 1 }
  action enter when place == 11 { open := forall i in 1..10: tries[i] == 2; place := 12 }
}
invariant shut { not Door.1.open }
"""


@pytest.mark.parametrize(
    ("text", "switches"),
    [
        (CONSTRAINED, ("local_steps",)),
        (NOTIFIED, ("local_steps",)),
        (POSTPONED, ("late", "symmetry")),
        (LOCK, ("dead_messages", "dead_values")),
    ],
    ids=["constraint", "notification", "renamed local", "forgotten variable"],
)
def test_one_reduced_search_decides(run, text, switches):
    report = run(text, at_once(only(*switches)))
    assert words(report) == words(run(text, NO_REDUCTIONS))
    assert len([attempt for attempt in report.attempts if attempt.statistics]) == 1


RETRANSMITTING = """spec s
message Request(n: 0..1)
message Ack(n: 0..1)
role Client {
  stable n: 0..2 = 0
  timeout resend when n < 2 { send Request(n) to Server.1 }
  on Ack(m) { if m == n { n += 1 } }
}
role Server { stable seen: set<0..1> = {}; on Request(k) { seen += k; reply Ack(k) } }
invariant acknowledged { Client.1.n >= 1 implies 0 in Server.1.seen }
"""


def test_no_reduction_is_blamed_for_real_growth(run):
    report = run(RETRANSMITTING, at_once(only("dead_messages")))
    assert (words(report), list_codes(report)) == ({"acknowledged": "holds"}, [])


def test_a_spec_with_only_temporal_properties_is_reduced(run):
    text = """spec s
        role Worker[3] { var n: 0..2 = 0; timeout work when n < 2 { n += 1 } }
        eventually done { forall w in Worker: w.n == 2 }"""
    report = run(text, at_once(only("symmetry")), engine="auto")
    assert (words(report), report.statistics.states) == ({"done": "holds"}, 10)
