"""No method proves that a condition stays true while the receipts of merged copies keep making it false."""

import pytest

from dsmc import Options, load
from dsmc.checker.api import check, compile_job, program_of
from dsmc.checker.strategies.stuck.methods import StuckQuestion
from tests.support.laws.corpus import Spec
from tests.support.laws.stuck_methods import LAWS, METHODS, WAYS, answer_alone, run_alone
from tests.support.laws.trial import run_trial
from tests.support.settling import decide_settling

#: Every second retry causes three more.
STORM = """message Retry
role A {
  var busy: bool = false
  start { send Retry to self }
  on Retry {
    if busy { busy := false } else { busy := true; for _ in 1..3 { send Retry to self } }
  }
}
quiescent calm { not A.busy }
"""
#: One token is harmless, but two multiply forever.
OLD_TOKENS = """message Retry
role A {
  var began: bool = false
  var busy: bool = false
  timeout ask when not began { send Retry to self }
  on Retry {
    if not began { began := true }
    else if busy { busy := false }
    else { busy := true; for _ in 1..3 { send Retry to self } }
  }
}
quiescent calm { A.began and not A.busy }
"""
#: The second token is a duplicate.
DUPLICATED = (
    OLD_TOKENS.replace("timeout ask when not began", "start") + "faults { duplicate Retry }\n"
)
#: The old copies of a request make the server busy only finitely often.
BUSY_THEN_IDLE = """message Retry
message Ack
role C {
  var done: bool = false
  timeout retry when not done { send Retry to S }
  on Ack { done := true }
}
role S {
  var busy: bool = false
  on Retry when not busy { busy := true }
  fair action finish when busy { busy := false; send Ack to C }
}
quiescent calm { C.done and not S.busy }
"""
#: Each attempt may time out, so the condition turns false for as long as no answer arrives.
ATTEMPTS = """message Retry
message Ack
role C {
  var done: bool = false
  var waiting: bool = false
  timeout attempt when not (done or waiting) { waiting := true }
  timeout retry when waiting { send Retry to S }
  timeout give_up when waiting { waiting := false }
  on Ack { done := true; waiting := false }
}
role S { on Retry { reply Ack } }
faults { lose }
quiescent calm { not C.waiting }
"""
#: The storm ends after its first round, and the copies that remain change nothing.
ONE_ROUND = STORM.replace("  start", "  var done: bool = false\n  start").replace(
    "busy := false } else {", "busy := false; done := true } else if not done {"
)
RETRIES = frozenset({"Ask", "Retry"})


def with_amounts(text):
    """Let a debt of any amount stand for being busy."""
    text = text.replace("var busy: bool = false", "var due: 0..1_000_000 = 0")
    text = text.replace("busy := true", "pick n in 1..1_000_000; due := n")
    text = text.replace("busy := false", "due := 0").replace("if busy", "if due > 0")
    return text.replace("not A.busy", "A.due == 0")


def with_two_nodes(text):
    """Let two independent nodes get their retries from a server."""
    text = text.replace("send Retry to self", "send Ask to Echo")
    text = text.replace(
        "role A {", "message Ask\nrole Echo { on Ask { reply Retry } }\nrole A[2] {"
    )
    return text.replace("not A.busy", "forall a in A: not a.busy")


def with_broadcast(text):
    """Add a guarantee that has a monitor."""
    text = text.replace("role A {", "history b: broadcast<0..0>\nrole A {")
    text = text.replace("  start", "  on start { atomic { b.send(0); b.deliver(0) } }\n  start")
    return text + "guarantee reliable(b)\n"


#: For each method, what makes it apply to a design.
ADAPTATIONS = {
    "nearest states": str,
    "state graph": str,
    "nearest regions": with_amounts,
    "symbolic state graph": with_amounts,
    "symbolic state graph in C": with_amounts,
    "subsystems": with_two_nodes,
    "monitors": with_broadcast,
    "decision diagrams": str,
}


@pytest.fixture
def job(spec):
    return lambda text: load(spec(text))[0]


def choose_options(title):
    return WAYS["in C, with reductions and threads" if "in C" in title else "in Python"]


def is_proved_for_good(title, job, growing=RETRIES):
    question = StuckQuestion(program_of(job), compile_job(job), ("calm",))
    answers = answer_alone(METHODS[title], job, choose_options(title), question, growing)
    return "calm" in answers and answers["calm"].always_settles


@pytest.mark.parametrize(
    "text", [STORM, OLD_TOKENS, DUPLICATED], ids=["storm", "old tokens", "duplicated"]
)
def test_a_livelock_of_merged_messages_does_not_pass(job, text):
    assert decide_settling(program_of(job(text))) == {"calm": "unsettled"}
    result = check(job(text), Options(threads=1)).result("calm_never_stuck")
    assert result.word == "unknown"
    assert "may keep turning false" in result.note


@pytest.mark.parametrize(
    "text", [BUSY_THEN_IDLE, ATTEMPTS, ONE_ROUND], ids=["busy then idle", "attempts", "one round"]
)
def test_copies_that_run_out_are_harmless(job, text):
    assert decide_settling(program_of(job(text))).get("calm") != "unsettled"
    report = check(job(text), Options(threads=1))
    assert [result.word for result in report.readings] == ["holds"]
    assert not report.surprises


@pytest.mark.parametrize("title", ADAPTATIONS)
def test_a_method_follows_the_copies(job, title):
    adapt = ADAPTATIONS[title]
    assert not is_proved_for_good(title, job(adapt(STORM)))
    assert is_proved_for_good(title, job(adapt(ONE_ROUND)))


@pytest.mark.parametrize("title", ADAPTATIONS)
def test_a_way_out_still_leaves_the_copies_in_flight(job, title):
    storm = job(ADAPTATIONS[title](STORM).replace("quiescent", "never stuck"))
    verdicts = run_alone(METHODS[title], storm, choose_options(title), growing=RETRIES)
    assert verdicts == {"calm": "holds"}


def test_fresh_messages_follow_the_copies_in_an_exact_channel(job, monkeypatch):
    """Only the heartbeats become facts, so the retries stay merged."""
    monkeypatch.setattr(
        "dsmc.reduce.saturation.choice.list_merging",
        lambda _, channels: {name for name in channels if name.endswith("Beat")},
    )
    heartbeats = """message Beat
role B { timeout beat { send Beat to self }; on Beat { skip } }
faults { duplicate }
"""
    assert not is_proved_for_good("fresh messages", job(STORM + heartbeats), frozenset())
    assert is_proved_for_good("fresh messages", job(ONE_ROUND + heartbeats), frozenset())


def test_a_passenger_follows_the_copies(job):
    report = check(job(STORM + "never stuck wakes { not A.busy }"), Options(threads=1))
    assert report.result("wakes").word == "holds"
    assert report.result("calm_never_stuck").word == "unknown"


def test_the_law_compares_the_methods_with_counted_copies():
    trial = run_trial(Spec("storm", f"spec storms\n{STORM}"), LAWS, seed=1)
    assert trial.list_failures() == []
    rules = {rule for outcome in trial.outcomes["stuck-methods"] for rule in outcome.rules}
    assert "unsettled by brute force alone" in rules
