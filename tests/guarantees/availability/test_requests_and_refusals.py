"""What `available` counts as a request for an update and as a refusal, and the errors that ask for them."""

from random import Random

import pytest

from dsmc.checker.api import compile_job, load
from dsmc.checker.checkpoints.corrections import list_corrections
from tests.support.common import ROOT
from tests.support.generator.shapes.availability import write_availability
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

DATA = ROOT / "tests/data/laws/availability"
PARTITION = "partition at most 1"


def read(name):
    return (DATA / f"{name}.dsm").read_text()


def assert_interpreter_agrees(text):
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, f"{outcome}\n{text}"


# ---------------------------------------------------------------- aborts

CLIENT = """message Read
message Value
history tx: transactions<0..0, 0..1> = 0
role Server { on Read { reply Value } }
role Client { process { tx.begin; send Read to Server; receive { Value { tx.commit } timeout { END } } } }
guarantee available(tx)
"""


@pytest.mark.parametrize(("event", "verdict"), [("tx.cancel", "holds"), ("tx.refuse", "violated")])
def test_only_a_cancellation_is_a_response(checked, event, verdict):
    text = CLIENT.replace("END", event)
    assert checked(text, PARTITION).result("available").word == verdict
    assert_interpreter_agrees(f"{text}faults {{ {PARTITION} }}")


@pytest.mark.parametrize("event", ["tx.refuse", "tx[self].refuse"])
def test_a_trace_says_which_abort_is_a_refusal(checked, event):
    title = "refuses the transaction"
    text = f"""history tx: transactions<0..0, 0..1> = 0
    message Ask
    message Yes
    role Server {{ on Ask {{ reply Yes }} }}
    role Client {{ process {{
      tx.begin; tx.cancel
      tx.begin; send Ask to Server; receive {{ Yes {{ tx.commit }} timeout {{ {event} }} }}
    }} }}
    guarantee available(tx)"""
    trace = checked(text, PARTITION).result("available").trace
    cancel, refusal = (step for step in trace.steps if {"aborts", title} & set(step.said))
    assert (cancel.said, refusal.said) == (("aborts",), (title,))
    assert [one for one in trace.reasons if "refusal" in one] == [
        f"the abort in step {refusal.number} is a refusal, which is not a response"
    ]


def test_a_stated_refusal_needs_no_partition_and_still_aborts(checked):
    text = """history tx: transactions<0..0, 0..1> = 0
    role Site { process { tx.begin; tx.write(0, 1); tx[self].refuse; tx.begin; tx.read(0, 1); tx.commit } }
    guarantee available(tx)
    no aborted_read(tx)"""
    report = checked(text)
    assert [report.result(name).word for name in ("available", "no_aborted_read")] == [
        "violated"
    ] * 2


# ---------------------------------------------------------------- requests


#: The site asks again as soon as it has its update.
ENDLESS = """message Submit
history c: replicas<0..0, bool>
role Site {
  on start { c.request; send Submit to Site }
  on Submit { c.apply(0); c.request; send Submit to Site }
}
guarantee available(c)
"""


@pytest.mark.parametrize(("faults", "verdict"), [("", "holds"), ("lose at most 1", "violated")])
def test_a_request_may_follow_an_update_in_one_step(checked, faults, verdict):
    assert checked(ENDLESS, faults).result("available").word == verdict
    assert_interpreter_agrees(f"{ENDLESS}faults {{ {faults} }}")


def test_any_replica_answers_a_node_that_is_none(checked):
    text = """message Submit
    history c: replicas<0..0, bool>
    role Site { on Submit { c.apply(0); c.show(true) } }
    role Client { process { c.request; send Submit to Site } }
    guarantee available(c)"""
    assert checked(text).result("available").word == "holds"
    assert checked(text, PARTITION).result("available").word == "violated"


def test_a_stated_request_that_no_run_reaches_is_vacuous(checked):
    text = read("versioned_request").replace("c.request; send", "if seen > 2 { c.request }; send")
    result = checked(text, PARTITION).result("available")
    assert result.word == "holds"
    assert "no run reaches `c.request`" in result.vacuity.text


def test_observers_and_their_explanations_ignore_requests(checked):
    text = """history c: replicas<0..0, bool>
    role Site[2] { on start { c.request; c.apply(0); c.show(self == Site.1) } }
    guarantee strong_convergence(c)"""
    found, plain = (
        checked(one).result("strong_convergence") for one in (text, text.replace("c.request;", ""))
    )
    assert found.word == "violated"
    assert found.trace.diagnosis == plain.trace.diagnosis


# ---------------------------------------------------------------- missing events

UNSTATED = {
    "abort": (CLIENT.replace("END", "tx[self].abort"), "D854", "`tx[self].cancel`"),
    "request": (read("versioned_request").replace("c.request;", ""), "D643", "`c.request`"),
}


@pytest.mark.parametrize("name", UNSTATED)
@pytest.mark.parametrize(
    ("command", "line"),
    [("check", "guarantee"), ("cap", "#"), ("check", "model m { expect cap AP } #")],
)
def test_a_missing_event_is_an_error_that_shows_the_line(run_dsmc, spec, name, command, line):
    text, code, advice = UNSTATED[name]
    path = spec(text.replace("guarantee available", f"{line} available"))
    result = run_dsmc(command, path, "--threads", "1")
    assert result.exit_code == 2
    assert f"error[{code}]" in result.output
    assert advice in result.output


@pytest.mark.parametrize("name", UNSTATED)
def test_only_availability_needs_those_events(run_dsmc, spec, name):
    text, _, _ = UNSTATED[name]
    path = spec(text.replace("guarantee available", "#"))
    assert run_dsmc("check", path, "--threads", "1").exit_code == 0
    classified = run_dsmc("classify", path, "--threads", "1")
    assert classified.exit_code == 0
    assert "available" not in classified.stdout.replace(str(path), "")


@pytest.mark.not_in_ci(but=["1", "13", "15"])
@pytest.mark.parametrize("seed", range(18))
def test_the_interpreter_agrees_on_generated_specs(seed):
    assert_interpreter_agrees(write_availability(Random(seed)))


@pytest.mark.parametrize(
    ("name", "expected"),
    [("versioned_request", ["inferred-requests", "forced-abort"]), ("token_log", [])],
)
def test_saved_work_on_availability_is_corrected(name, expected):
    (job,) = load(DATA / f"{name}.dsm")
    assert [one.name for one in list_corrections(job, compile_job(job))] == expected
