"""The limits stay on in every phase, and all work that may take long polls for them."""

import gzip
import math
from pathlib import Path

import pytest

import dsmc
from dsmc.backends import tracking
from dsmc.backends.python.machine import PythonMachine
from dsmc.base import budget, limits
from dsmc.frontend import project
from dsmc.frontend.compile import compile_job
from dsmc.histories.formats import files
from dsmc.traces import replay
from tests.support.specs.chains import CHAINS, COUNTER, chain

SPEC = """
const N: 1..2 = 1
event done
history reg: register<bool> = false
component Flag { var set_: bool = false }
role R[N] {
  use flag: Flag
  var x: bool = false
  action w when not x { begin reg.write(true); end reg.write; x := true }
  action a when not x { x := true; emit done }
}
faults { crash R at most 1 }
invariant ok { forall r in R: r.x or not r.x }
model m { expect ok tolerates { crash R at most 1 } }
"""
COMMANDS = "check test simulate prove cap classify mutate tolerate graph".split()
LIMITS = dsmc.Limits(seconds=1000)


@pytest.fixture
def write(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def write(text, name="spec.dsm"):
        Path(name).write_text(text, encoding="utf-8")
        return name

    write('{"node": "R.1", "event": "done"}\n', "R.1.jsonl")
    return write


@pytest.fixture
def has_limit(monkeypatch):
    """For each load and each phase of the front end: is it under a time limit, or in a hurry?"""
    found = []

    def watch(owner, name):
        def record(*args):
            scopes = limits._local.canceller.scopes
            found.append(budget._local.is_hurried or any(s.seconds < math.inf for s in scopes))
            return original(*args)

        original = getattr(owner, name)
        monkeypatch.setattr(owner, name, record)

    watch(budget, "count_steps")
    watch(project, "_parsed")
    return found


@pytest.fixture
def expire_in(monkeypatch):
    """Let the time limit expire when a function is first called."""

    def install(owner, name):
        def expire(*args):
            for scope in scopes():
                scope.seconds = -2000
            return original(*args)

        canceller, original = limits._local.canceller, getattr(owner, name)
        scopes = lambda: canceller.scopes  # noqa: E731
        monkeypatch.setattr(owner, name, expire)

    return install


@pytest.mark.not_in_ci("cap", "classify", "mutate", "prove", "solve --for N -p ok", "test")
@pytest.mark.parametrize("command", [*COMMANDS, "solve --for N -p ok", "log check R.1.jsonl"])
def test_commands_compile_only_under_their_limit(run_dsmc, command, write, has_limit):
    words = command.split()
    words.insert(2 if words[0] == "log" else 1, write(SPEC))
    result = run_dsmc(*words, "--max-time", "1000")
    assert result.exit_code in (0, 1), result.output
    assert set(has_limit) == {True}


def test_functions_compile_only_under_their_limit(write, has_limit):
    (job,) = dsmc.load(write(SPEC))
    has_limit.clear()
    assert not dsmc.check(job, dsmc.Options(limits=LIMITS)).surprises
    assert dsmc.check_logs("spec.dsm", "R.1.jsonl", limits=LIMITS).conforms
    assert set(has_limit) == {True}


def test_components_are_not_expanded_again_after_a_limit(write, has_limit, expire_in, monkeypatch):
    (job,) = dsmc.load(write(chain(*CHAINS["components"], 30)))
    has_limit.clear()
    monkeypatch.setattr(budget, "BASE_STEPS", 10**12)
    monkeypatch.setattr(budget, "STEPS_PER_CHARACTER", 0)
    expire_in(budget, "find_budget")
    report = dsmc.check(job, dsmc.Options(limits=LIMITS))
    assert report.result("ok").word == "unknown"
    assert set(has_limit) == {True}


def test_the_report_of_a_limit_is_not_stopped_by_that_limit():
    canceller = limits._local.canceller
    with budget.hurry(), limits.enforce(1, spent=3):
        assert canceller.scopes[0].find_excess(canceller.extension) is None


def test_the_supervisor_has_the_limits_after_a_log_is_read(write, monkeypatch):
    beats = []
    monkeypatch.setattr(limits._local.canceller, "heartbeat", lambda *beat: beats.append(beat))
    with limits.enforce(1000):
        files.load(Path("R.1.jsonl"))
        assert beats[-1][1] == 1000


def test_a_compressed_log_is_read_in_chunks(write, monkeypatch):
    polls = []
    monkeypatch.setattr(files, "_CHUNK", 100)
    monkeypatch.setattr(files, "poll", lambda: polls.append(1))
    Path("log.gz").write_bytes(gzip.compress(b"\n" * 1000))
    assert files.load(Path("log.gz")) == b"\n" * 1000
    assert len(polls) == 10


def refine(write, hidden):
    write(COUNTER + "var h: 0..1000000" + hidden, "abstract.dsm")
    return write(COUNTER + 'refines r of "abstract.dsm" { hide h }')


@pytest.mark.parametrize(
    "hidden",
    [
        " = 0\ninit { pick i in 0..1000000; pick j in 0..1000000; h := j }",
        " = 0\naction t(i in 0..1000000, j in 0..1000000) { h := j }",
    ],
)
def test_abstract_states_are_limited_while_they_are_generated(hidden, write, monkeypatch):
    monkeypatch.setattr(tracking, "MOST_STATES", 20)
    report = dsmc.check(dsmc.load(refine(write, hidden))[0])
    assert report.result("ok").word == "holds"
    assert "more than 20 abstract states" in report.result("r").note


@pytest.mark.not_in_ci(but=["simulate"])
@pytest.mark.parametrize("command", ["check --threads 1", "check --threads 2", "simulate"])
def test_an_observer_polls_under_the_c_engine(run_dsmc, command, write, expire_in):
    """The abstract spec has no end of work after the first concrete step."""
    loops = (
        "action t(i in 0..1000000, j in 0..1000000) when n == 1 and i * j mod 7 == 9 + n { h := i }"
    )
    expire_in(tracking.Tracker, "step")
    words = [*command.split(), refine(write, f" = 0\n{loops}"), "--engine", "c"]
    result = run_dsmc(*words, "--max-time", "1000")
    assert result.exit_code == 3, result.output
    assert "violated" not in result.output


def test_a_trace_polls_while_it_describes_the_events_of_a_step(write, monkeypatch):
    polled = []
    monkeypatch.setattr(replay, "polled", lambda events: (polled.append(e) or e for e in events))
    role = "role R { var x: bool\n action a { for i in 1..50 { emit e(i) }; x := true } }"
    (job,) = dsmc.load(write(f"event e(i: 1..50)\n{role}\ninvariant ok {{ not R.1.x }}"))
    assert dsmc.check(job).result("ok").word == "violated"
    assert len({event.values for event in polled}) == 50


def test_events_of_a_loop_are_collected_in_place(write):
    """Copying them in each iteration would take many minutes. Each choice still has its own events."""
    body = "emit e(0); pick k in 1..2; for i in 1..500000 { if i <= 499998 + k { emit e(0) } }"
    (job,) = dsmc.load(write(f"event e(i: 0..1)\nrole R {{ action a {{ {body} }} }}"))
    machine = PythonMachine(compile_job(job))
    steps = machine.list_raw_steps(machine.initial()[0][0])
    assert [len(events) for _, _, events, _ in steps] == [500000, 500001]
