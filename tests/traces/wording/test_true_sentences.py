"""Sentences that are easy to get wrong: each names the real obstacle, node, constant or variable."""

import pytest

from dsmc.checker.api import Options, check
from tests.support.laws.causes import confirm_report
from tests.support.laws.subject import Spec, open_subject
from tests.support.specs.explained import ACKS, ASKS, PUSH, RETRY, UNDO, UPDATE, WORKER


def explain(text, name="p"):
    """Return the text of a counterexample, once the law `causes` has confirmed it."""
    with open_subject(Spec("s", f"spec s\n{text}")) as subject:
        report = check(subject.job, Options(engine="python", threads=1))
        outcomes = list(confirm_report(subject.job, report))
    assert [one for one in outcomes if one.differences or one.skipped] == []
    return report.result(name).trace.render()


BLOCKED = "`on Job` (line 6) cannot complete: "
REFUSED = f"{BLOCKED}Source does not accept the synchronous Ask(v: 0)"


@pytest.mark.not_in_ci(
    but=["its `on start` has not run: `done` is false-fifo", "on Ask(1) { k := 1 }"]
)
@pytest.mark.parametrize("network", ["", "fifo"])
@pytest.mark.parametrize(
    ("source", "worker", "reason"),
    [
        ("", "on Job(n) { pick s in free }", f"{BLOCKED}`pick s in free` has no value to choose"),
        ("", "on Job(n) { require cur == 1; done := true }", f"{BLOCKED}`cur == 1` is false: `cur` is 0"),
        ("", "on Job(n) { if n == 1 { require done } }", f"{BLOCKED}`done` is false"),
        ("", "on Job(n) { cur := n; require cur == 0 }", f"{BLOCKED}its body blocks on `cur == 0`"),
        ("", "on Job(n) { require ON; done := true }", f"{BLOCKED}`ON` is false"),
        ("", ASKS, REFUSED),
        ("on Ask(1) { k := 1 }", ASKS, REFUSED),
        ("on Ask(v) when k == 1 { k := v }", ASKS, f"{REFUSED}; `k == 1` is false: `k` is 0"),
        ("", "on start { require done }; on Job(n) { }", "its `on start` has not run: `done` is false"),
        ("", "on Job(self.cur) { done := true }", "`on Job` (line 6) is not enabled"),
    ],
)  # fmt: skip
def test_a_handler_that_cannot_run_is_not_said_to_be_missing(network, source, worker, reason):
    text = explain(WORKER % (network, source, worker))
    unwrapped = text.replace("\n      ", " ")
    assert f"is never delivered: Worker does not accept it: {reason}\n" in unwrapped


def test_a_handler_that_a_constant_switches_off_is_not_said_to_be_missing():
    text = explain(WORKER % ("", "", "on Job(n) when ON { done := true }"))
    assert "Worker does not accept it: `on Job(n) when ON` (line 6) can never run\n" in text


def test_a_receive_that_the_cycle_passes_is_not_said_to_be_out_of_reach():
    worker = """process { loop { cur := 1 - cur
    receive { Job(n) when done { done := true } timeout { skip } } } }"""
    text = explain(WORKER % ("", "", worker))
    assert ", Worker does not accept it: `done` is false\n" in text


@pytest.mark.parametrize("network", ["", "fifo", "delay at most 1"])
@pytest.mark.parametrize(
    ("sends", "reason"),
    [
        ("send Ack to W.2", "no `Ack` is in flight to W.1, only to W.2"),
        ("send Ack to W.2; send Ack to W.3", "no `Ack` is in flight to W.1, only to W.2 and W.3"),
        ("if false { send Ack to W.2 }", "no `Ack` is in flight"),
    ],
)
def test_a_message_to_another_node_is_in_flight(network, sends, reason):
    assert f"(line 4): {reason}\n" in explain(ACKS % (network, sends), "no_deadlock")


@pytest.mark.parametrize(
    ("code", "heard"),
    [
        ("reply Stored", "only Locks and Db heard from Writer"),
        ("send Copy(value) to Backup", "only Locks, Db and Backup heard from Writer, directly or not"),
    ],
)  # fmt: skip
def test_a_message_is_not_said_to_carry_an_update(code, heard):
    sentence = f"After Writer began its update, {heard}, and Reader consulted no other node."
    assert sentence in explain(UPDATE % code, "linearizable")


def test_nothing_is_said_about_who_knows_an_update_that_is_in_a_shared_variable():
    assert "heard from" not in explain(UPDATE % "log := value; reply Stored", "linearizable")


@pytest.mark.parametrize(
    "timeouts", [RETRY % ("retry", ""), RETRY % ("first", "and open") + RETRY % ("again", "")]
)
def test_a_step_that_would_not_write_a_variable_does_not_race_on_it(timeouts):
    text = explain(UNDO % timeouts)
    assert "race on Co.status" not in text
    assert "race on Rm.st" in text


KEEPS = "`v > cell` is false: 1 <= 3, so skips `cell := v`"


@pytest.mark.parametrize(
    ("send", "handler", "line"),
    [
        ("send Push(cell) to R.3", "{ if v > cell { cell := v } }", f"at R.3: {KEEPS}"),
        ("broadcast Push(cell) to others", "{ if v > cell { cell := v } }", f"at R.3: {KEEPS}"),
        (
            "send Push(cell) to R.2",
            "{ if self == R.2 { send Push(v) to R.3 }; if v > cell { cell := v } }",
            f"at R.3: {KEEPS}",
        ),
        (
            "send Push(cell) to R.3",
            "{ if v > 1 { cell := v } }",
            "at R.3: `v > 1` is false: 1 <= 1, so skips `cell := v`",
        ),
        ("send Push(cell) to R.3", "when v < cell { cell := 2 }", "at R.3: when `v < cell`: 1 < 3"),
    ],
)
def test_the_test_of_a_synchronous_receiver_names_its_node(send, handler, line):
    lines = [one.strip() for one in explain(PUSH % (send, handler)).splitlines()]
    assert line in lines
    assert "`cell == 1` is true, so skips `cell := 0`" in [
        one.removeprefix("then ") for one in lines
    ]


@pytest.mark.parametrize(
    ("condition", "reason"),
    [
        ("NO and YES", "NO is false"),
        ("YES and NO", "NO is false"),
        ("not (YES or NO)", "YES is true"),
        ("not (NO implies YES)", "NO is false and YES is true"),
        ("(NO or not YES)", "NO is false and YES is true"),
        ("(YES and LIMIT > 3)", "LIMIT is 2"),
        ("(if YES then NO else LIMIT > 3)", "YES is true and NO is false"),
    ],
)
def test_only_the_constants_that_decide_are_reasons(condition, reason):
    text = f"""const NO = false\nconst YES = true\nconst LIMIT = 2
    role W {{ var n: 0..3 = 0
    action apply when n < 3 {{ if {condition} and n >= 1 {{ return }}; n += 1 }} }}
    invariant p {{ W.n <= 1 }}"""
    assert f"because {reason};" in explain(text)


@pytest.mark.parametrize(
    ("claim", "reason"),
    [
        ("let was = old(W.n); W.n >= was", "`W.n >= was` is false: `W.n` is 0, `was` is 1"),
        ("let was = old(W.n); was == 0", "`was == 0` is false: `was` is 1"),
        ("let was = old(W.n); let twice = 2 * was; twice < 2", "`twice < 2` is false: `twice` is 2"),
        ("let now = W.n; now >= old(now)", "`now >= old(now)` is false: `now` is 0, `old(now)` is 1"),
        ("old(W.n == 0 or W.n == 2)", "`old(W.n == 0)` is false: `old(W.n)` is 1"),
        ("let low = W.n == 0 and true; old(low)", "`old(W.n == 0)` is false: `old(W.n)` is 1"),
    ],
)  # fmt: skip
def test_old_is_written_only_around_what_it_applies_to(claim, reason):
    text = "role W { var n: 0..2 = 1; action forget when n == 1 { n := 0 } }\ntransition p { %s }"
    assert f" {reason}\n" in explain(text % claim)


@pytest.mark.parametrize(
    ("arm", "effect"),
    [
        ("when n > 0 { n := 0 }", "can run `n := 0` if `n > 0` is then true"),
        ("{ await n > 0; n := 0 }", "is due"),
    ],
)
def test_a_timeout_is_not_said_to_run_whatever_its_guard(arm, effect):
    text = """message Ack
    role W { var n: 0..1 = 0; punctual process { receive { Ack { n := 1 } timeout after 2 %s } } }"""
    line = f" after 2 ticks of this wait, `timeout after 2` {effect}\n"
    assert line in explain(text % arm, "no_deadlock")


def test_the_guard_of_a_receive_that_is_over_is_not_blamed():
    text = """message In(v: 0..2) synchronous
    role A { var y: 0..2; process { receive { In(1) { y := 1 } In(v) when v != y { skip } } } }
    role B { on start { send In(1) to A; send In(2) to A } }
    no deadlock"""
    assert "): A does not accept the synchronous In(v: 2)\n" in explain(text, "no_deadlock")
