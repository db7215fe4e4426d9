"""Strict linearizability, on histories with many more timeouts than the other tests of definitions draw."""

import json
import random

import pytest

from dsmc import Options, load
from dsmc.analyses.families import list_families
from dsmc.checker.api import check, program_of
from dsmc.histories.budget import Budget
from dsmc.histories.check import guarantee
from dsmc.histories.linearization import narrowing
from dsmc.histories.objects import SPECIFICATIONS, unordered_queue
from dsmc.histories.verdict import Violated
from tests.support.common import ROOT, is_many_profile
from tests.support.definitions.driving import read_verdict
from tests.support.definitions.operation_histories import OBJECTS, record
from tests.support.definitions.operations import Call, find_violated, list_outcomes
from tests.support.fuzz.compare import Comparison, Way
from tests.support.generator.shapes.histories import late_write
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import Sample

STRICT = "strict_linearizable"
HISTORIES = 5_000 if is_many_profile() else 300
RECORDED = {name: of for name, of in OBJECTS.items() if name != "custom"}
RECORDED["bag"] = OBJECTS["queue"]._replace(kind="unordered_queue")
LATE_WRITE = ROOT / "tests/data/classic_bugs/lin_late_write.dsm"


def draw_calls(rng, of):
    """Draw calls that overlap and may share times. An abandoned one takes effect late, in time or never."""
    planned = []
    for start in sorted(rng.choices(range(12), k=rng.randint(4, 7))):
        method = rng.choice([*of.methods])
        arg = rng.randint(1, 2) if "v" in of.methods[method][0].partition("(")[2] else None
        arg = (rng.randrange(3), arg) if method == "cas" else arg
        end = start + rng.choice((0, 0, 1, 3))
        call = Call(len(planned), rng.randrange(of.keys), method, arg, start)
        if rng.random() < 0.3 + start / 12:
            planned.append((rng.uniform(start, end), call._replace(status="ok", end=end)))
        else:
            abandoned = rng.choice((end, end, end, None))
            planned.append((rng.uniform(start, 10), call._replace(abandoned=abandoned)))

    states, calls = [of.initial] * of.keys, []
    for _, call in sorted(planned, key=lambda pair: pair[0]):
        outcomes = list_outcomes(of.kind, states[call.key], call.method, call.arg)
        states[call.key], result = rng.choice(outcomes or [(states[call.key], None)])
        calls.append(call._replace(result=result if call.status == "ok" else None))
    return sorted(calls, key=lambda call: call.start)


def decide(calls, of):
    spec = SPECIFICATIONS.get(of.kind, unordered_queue)(of.initial)
    return guarantee(STRICT).decide(record(calls), spec, Budget())


@pytest.mark.not_in_ci(but=["cas_register", "kv"])
@pytest.mark.parametrize("name", RECORDED)
def test_recordings_agree_with_the_definition(name):
    of, rng, outcomes = RECORDED[name], random.Random(name), set()
    for _ in range(HISTORIES):
        calls = draw_calls(rng, of)
        violated = find_violated(calls, of.kind, of.initial, (STRICT, "linearizable"))
        assert read_verdict(decide(calls, of)) == (STRICT not in violated), calls
        outcomes.add(frozenset(violated))
    assert {frozenset(), frozenset({STRICT})} <= outcomes


@pytest.mark.parametrize("name", ["set", "queue", "counter"])
def test_halving_a_long_history_blames_the_same_response(name, monkeypatch):
    of, rng = RECORDED[name], random.Random(name)
    histories = [draw_calls(rng, of) for _ in range(HISTORIES)]
    searched = [decide(calls, of) for calls in histories]
    monkeypatch.setattr(narrowing, "_SMALL", 0)
    for calls, verdict in zip(histories, searched, strict=True):
        if isinstance(verdict, Violated):
            assert decide(calls, of).anomaly == verdict.anomaly, calls


def test_an_abandoned_dequeue_may_have_taken_any_element_of_a_bag():
    calls = [
        Call("a", 0, "enqueue", 1, start=0, status="ok", end=1),
        Call("a", 0, "enqueue", 2, start=2, status="ok", end=3),
        Call("b", 0, "dequeue", None, start=4, abandoned=5),
        Call("a", 0, "dequeue", None, start=6, status="ok", result=1, end=7),
        Call("a", 0, "dequeue", None, start=8, status="ok", result=None, end=9),
    ]
    assert read_verdict(decide(calls, RECORDED["bag"])) is True


READS = """
{:process 1 :type :invoke :f :read :value nil} {:process 1 :type :ok :f :read :value nil}
{:process 1 :type :invoke :f :read :value nil} {:process 1 :type :ok :f :read :value 1}
"""
WRITE = "{:process 0 :type :invoke :f :write :value 1}"
INFO = "{:process 0 :type :info :f :write :value 1}"
JSON_READS = """
{"session": 1, "f": "read", "result": null, "invoked": 3, "returned": 4}
{"session": 1, "f": "read", "result": 1, "invoked": 5, "returned": 6}
"""
JSON_WRITE = '{"session": 0, "f": "write", "arg": 1, "invoked": 1, "status": "info"'


@pytest.mark.parametrize(
    ("history", "is_violated"),
    [
        (WRITE + INFO + READS, True),
        (WRITE + READS + INFO, False),
        (WRITE + READS, False),
        (JSON_WRITE + ', "returned": 2}' + JSON_READS, True),
        (JSON_WRITE + ', "returned": 3}' + JSON_READS, False),
        (JSON_WRITE + "}" + JSON_READS, False),
    ],
)
def test_only_a_recorded_end_is_a_deadline(run_dsmc, history, is_violated):
    result = run_dsmc("history", "check", "-", "-g", STRICT, input=history)
    assert result.exit_code == int(is_violated), result.output
    sentence = "Late effect: process 1 read 1, as if process 0's write(1) had taken effect after"
    assert (sentence in result.output) == is_violated


def test_all_leaves_it_out(run_dsmc):
    result = run_dsmc("history", "check", "-", "--json", input=WRITE + INFO + READS)
    (report,) = json.loads(result.stdout)
    assert result.exit_code == 0
    assert report["guarantees"][0]["guarantee"] == "linearizable"
    assert STRICT not in result.stdout


def test_classify_tries_it_only_if_the_spec_states_it():
    program = program_of(*load(LATE_WRITE))
    unstated, *_ = list_families(*program.histories)
    stated, *_ = list_families(*program.histories, program.promises)
    assert unstated.members[0][0] == "linearizable"
    assert dict(stated.members).keys() - dict(unstated.members).keys() == {STRICT}


@pytest.mark.parametrize(
    ("ending", "fault"), [("unknown h.write", ""), ("await false", "crash Writer at most 1")]
)
def test_a_run_is_explained_by_its_late_write(spec, ending, fault):
    text = f"""spec late
message Put
history h: register<0..1> = 0
var value: 0..1 = 0
role Store {{ on Put {{ value := 1 }} }}
role Writer {{ process {{ begin h.write(1); send Put to Store; {ending} }} }}
role Reader {{ process {{ for n in 1..2 {{ begin h.read; end h.read -> value }} }} }}
guarantee linearizable(h)
guarantee strict_linearizable(h)
faults {{ {fault} }}
"""
    report = check(*load(spec(text)), Options(threads=1))
    assert report.result("linearizable").word == "holds"
    sentence = report.result(STRICT).trace.diagnosis.sentence
    assert sentence.startswith("Late effect: Reader read 1, as if Writer's write(1) had")
    trial = run_trial(Spec("late", text), [LAWS["causes"]])
    assert {outcome.agrees for outcome in trial.outcomes["causes"]} == {True}


@pytest.mark.not_in_ci("0", "1")
@pytest.mark.parametrize("seed", range(24 if is_many_profile() else 3))
def test_reductions_and_the_reference_interpreter_agree(spec, seed):
    rng = random.Random(seed)
    design, _, faults = late_write(lambda *ways: rng.choice(ways))
    fault = faults[seed % len(faults)]
    text = f"spec late\n{design}\nguarantee strict_linearizable(h)\nfaults {{ {fault} }}\n"
    Comparison(text).compare(Way("reduced", ("python",)))
    outcome = compare(Sample(spec(text)))
    assert not outcome.skipped
    assert not outcome.differences
