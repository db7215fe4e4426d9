"""Once one thing is seen to repeat, the rest is read from the program, and nested checks start from it."""

import pytest

from dsmc import Limits, Options, Overrides, load
from dsmc.base.frozen import replace
from dsmc.checker import api
from dsmc.checker.api import check, program_of
from dsmc.checker.explanations.smaller import trials
from dsmc.checker.explanations.smaller.order import list_dimensions
from dsmc.checker.inputs.endless_calls import infer_endless_calls
from dsmc.engine.stop import Cause
from dsmc.frontend.repetition import list_resent_kinds
from tests.support.common import ROOT, words

OPTIONS = Options(threads=1, engine="python")
SENDER = """message Ask
message Answer
role Client { var done: bool = false; var tries: 0..2 = 0; CODE }
role Server { on Ask { reply Answer } }
"""
WAIT = "receive { Answer { done := true } timeout { TIMEOUT } }"


def write_loop(timeout):
    return (
        f"process {{ while not done {{ send Ask to Server; {WAIT.replace('TIMEOUT', timeout)} }} }}"
    )


@pytest.mark.parametrize(
    ("code", "is_resent"),
    [
        ("timeout ask when not done { send Ask to Server }", True),
        ("timeout ask when not done { tries := 1; broadcast Ask to Server }", True),
        ("proc tell() { send Ask to Server }; timeout ask { tell() }", True),
        (write_loop("skip"), True),
        ("timeout ask when not done { done := true; send Ask to Server }", False),
        ("timeout ask { if tries < 2 { tries += 1; send Ask to Server } }", False),
        ("timeout ask { send Ask to Server; receive { Answer { skip } } }", False),
        (write_loop("break"), False),
        ("process { var n: 0..2 = 0; while n < 2 { n += 1; send Ask to Server } }", False),
        ("process { for n in 1..2 { send Ask to Server } }", False),
    ],
    ids=range(10),
)
def test_code_resends_if_it_changes_nothing_that_it_reads(spec, code, is_resent):
    (job,) = load(spec(SENDER.replace("CODE", code)))
    assert list_resent_kinds(program_of(job)) == ({"Ask"} if is_resent else set())


def write_stages(count, rest):
    """Each stage has its own request and reply, and resends until it is answered."""
    stages = range(1, count + 1)
    messages = "".join(f"message Do{n}\nmessage Done{n}\n" for n in stages)
    asks = "".join(
        f"timeout ask{n} when at == {n} {{ send Do{n} to Service }}\n"
        f"on Done{n} {{ if at == {n} {{ at += 1 }} }}\n"
        for n in stages
    )
    answers = "".join(f"on Do{n} {{ last := max(last, {n}); reply Done{n} }}\n" for n in stages)
    return f"""{messages}
role Order {{ var at: 1..{count + 1} = 1\n{asks} }}
role Service {{ var last: 0..{count} = 0\n{answers} }}
{rest}
"""


def list_growing(report):
    searches = (entry for entry in report.attempts if entry.statistics)
    return [e.variant for e in searches if e.statistics.cause is Cause.UNBOUNDED_CHANNEL]


def test_all_resent_kinds_are_merged_after_the_first(spec, monkeypatch):
    monkeypatch.setattr("dsmc.traces.wording.growth.kinds", lambda *_: frozenset({"Do1"}))
    text = write_stages(3, "invariant behind { Order.at <= Service.last + 1 }")
    report = check(*load(spec(text)), OPTIONS)
    assert words(report) == {"behind": "holds"}
    assert report.shortcut.unbounded == {"Do1", "Do2", "Do3"}
    assert list_growing(report) == [""]


def test_a_wrong_guess_is_dropped_after_a_spurious_run(spec, monkeypatch):
    guess = frozenset({"Pay"})
    monkeypatch.setattr("dsmc.checker.plan.variants.unbounded.list_resent_kinds", lambda _: guess)
    payment = """message Pay
role Customer { on start { send Pay to Till } }
role Till { var cash: 0..2 = 0; on Pay { cash := min(cash + 1, 2) } }
invariant once { Till.cash <= 1 }"""
    report = check(*load(spec(write_stages(1, payment))), OPTIONS)
    assert words(report) == {"once": "holds"}
    assert report.shortcut.unbounded == {"Do1"}


@pytest.mark.parametrize("name", ["resent_decision", "resent_deposit"])
def test_clauses_and_faults_do_not_find_the_growth_again(name):
    report = check(*load(ROOT / f"tests/data/retries/{name}.dsm"), OPTIONS)
    (violated,) = (result for result in report.results if result.word == "violated")
    assert violated.trace.needs
    assert list_growing(report) == [""]


def test_a_smaller_instance_does_not_find_the_growth_again(spec, monkeypatch):
    precedents = []

    def record(*arguments):
        precedents.append(arguments[-1])
        return original(*arguments)

    original = trials.Trial
    monkeypatch.setattr(trials, "Trial", record)
    counter = """const N = 5000
role Counter { var n: 0..N = 0; action count when n < N { n += 1 } }
invariant low { Counter.n <= N }"""
    check(*load(spec(write_stages(1, counter))), replace(OPTIONS, limits=Limits(states=5_000)))
    assert precedents[0].shortcut.unbounded == {"Do1"}


CHAIN = """import "std/rpc.dsm"
use api: RemoteCall<Client, Front, bool, bool>
use inner: RemoteCall<Front, Back, bool, bool>
use once: RemoteCall<Client, Back, bool, bool>
role Client {
  var done: bool = false
  process { once.call_and_wait(Back, true); while not done { done := api.call_and_wait(Front, true) } }
}
role Front {
  var is_first: bool = true
  on api.serve(_, _) { if is_first { is_first := false; inner.call_and_wait(Back, true) }; return false }
}
role Back { on inner.serve(_, _) { return true }; on once.serve(_, _) { return true } }
"""


def list_endless(job):
    return {instance.name for instance in program_of(job).call_instances if instance.is_endless}


def test_a_call_from_a_repeated_serve_is_repeated(spec):
    (job,) = load(spec(CHAIN))
    assert list_endless(infer_endless_calls(job)) == {"api", "inner"}


def test_the_program_alone_makes_no_call_endless(spec):
    (job,) = load(spec(CHAIN.replace("return false", "return true")))
    assert infer_endless_calls(job) is job


def test_an_expected_count_keeps_its_numbering(spec):
    (job,) = load(spec(CHAIN + "model m { expect states 1 }"))
    assert list_endless(infer_endless_calls(job)) == {"api"}


@pytest.mark.parametrize("fault", ["restart Back at most 1", "partition at most 1 heals"])
def test_the_walks_find_a_loop_that_lasts_as_long_as_a_fault(fault):
    (job,) = load(ROOT / "tests/data/calls/nested_call.dsm", Overrides(faults=fault))
    assert list_endless(infer_endless_calls(job)) == {"api", "inner"}


BUSY = """import "std/rpc.dsm"
const WORK = 40
use api: RemoteCall<Client, Server, bool, bool> { const WORKERS = 2 }
role Client { process { loop { api.call_and_wait(Server, true) } } }
role Server { on api.serve(_, _) { return true } }
role Other[2] { var n: 0..WORK = 0; action work when n < WORK { n += 1 } }
invariant low { Other.1.n <= WORK }
"""


def test_no_smaller_instance_reports_too_many_calls(spec, monkeypatch):
    monkeypatch.setattr(api, "infer_endless_calls", lambda job, _: job)
    announced = []
    options = replace(OPTIONS, limits=Limits(states=1_000))
    report = check(*load(spec(BUSY)), options, on_smaller=announced.append)
    assert list_endless(report.job) == {"api"}
    assert announced
    assert not any(instance.violations for instance in (*announced, *report.smaller))


def test_a_smaller_instance_keeps_a_worker(spec):
    (job,) = load(spec(BUSY))
    assert {d.name: d.values for d in list_dimensions(job)}["api.WORKERS"] == (1, 2)
