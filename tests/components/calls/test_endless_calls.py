"""Designs that make remote calls without end."""

from pathlib import Path

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker import api
from dsmc.checker.api import Options, check, compile_job, load, program_of
from dsmc.checker.inputs.endless_calls import infer_endless_calls
from dsmc.checker.plan.variants import PlannedVariant
from dsmc.checker.plan.variants.approximations import Approximation, Approximations
from dsmc.engine.outcome import Limits
from dsmc.engine.sampling import list_nearest, sample_successors
from dsmc.frontend.lower import lower
from dsmc.frontend.project import Overrides
from dsmc.reports.commands.check import report_text
from tests.support.meaning.compare import compare
from tests.support.meaning.lowered import Lowered
from tests.support.meaning.outcome import compare_graphs
from tests.support.meaning.rules import map_valuations
from tests.support.meaning.sample import open_text
from tests.support.specs.remote_calls import BOUNDED, CALL, FAULTS, FORMS, write_bounded

# ----------------------------------------------------------------
# `RemoteCall` with `ENDLESS`, which reuses the numbers of calls.

CASES = [(form, "") for form in FORMS]
CASES += [(form, fault) for form in ("slow handler", "timed") for fault in FAULTS]
CASES += [("timed", "delay at most 1"), ("timed", "drift at most 1")]
CASES += [("until answered", "lose at most 1"), ("two threads", "restart Client at most 1")]


def erase_numbers(valuation):
    """Keep everything but the numbers of calls."""
    kept = {(name, value) for name, value in valuation if not name.endswith((".calls", ".pending"))}
    (network,) = (value for name, value in kept if name == "network")
    letters = (
        repr((*ends, kind, rest)) for (*ends, (kind, _, rest)), n in network for _ in range(n)
    )
    return frozenset(kept - {("network", network)} | {("network", tuple(sorted(letters)))})


@pytest.mark.not_in_ci(but=["plain", "until answered-lose"])
@pytest.mark.parametrize(("form", "faults"), CASES)
def test_reused_numbers_give_the_runs_of_fresh_ones(form, faults):
    graphs = {}
    for endless in ("false", "true"):
        with open_text(write_bounded(form, faults, endless)) as sample:
            graphs[endless] = map_valuations(Lowered(sample.load(), 50_000).graph, erase_numbers)
    assert list(compare_graphs(graphs)) == []


@pytest.mark.not_in_ci(but=["plain"])
@pytest.mark.parametrize("faults", ["", "restart Client at most 1"])
@pytest.mark.parametrize("form", [form for form in FORMS if "TIMEOUT" not in FORMS[form][0]])
def test_the_interpreter_reuses_numbers_in_the_same_way(form, faults):
    with open_text(write_bounded(form, faults, "true")) as sample:
        outcome = compare(sample, 20_000)
    assert outcome.agrees, outcome


def test_a_delay_that_names_a_zero_leaves_the_bound_of_the_network(spec):
    text = BOUNDED.format(constants="const DELAY = LAG", threads=1, call=CALL, faults="")
    report = check(*load(spec(f"spec s\n{text}const LAG = 0\nnetwork unordered delay at most 1")))
    assert "D840" not in [warning.code for warning in report.warnings]
    assert "DELAY" not in report.configuration.network


def test_a_wildcard_does_not_compare_with_a_parameter_of_serve():
    text = """import "std/rpc.dsm"
use rpc: RemoteCall<B, A, 0..1, 0..1>
message In(v: 0..1)
role A { on rpc.serve(_, v) { receive { In(_) {} }; return v } }
role B { process { let got = rpc.call_and_wait(A.1, 1) }; on start { send In(1) to A.1 } }
"""
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


# ----------------------------------------------------------------
# Designs that make remote calls without end are decided, and finite ones stay as they are.

DESIGNS = Path(__file__).parents[2] / "data" / "calls"
OPTIONS = Options(limits=Limits(states=1_000_000), hunt=False, threads=1)
WAIT = "rpc.call_and_wait(Server, true)"


def write(client, constants="", rest=""):
    return f"""import "std/rpc.dsm"
use rpc: RemoteCall<Client, Server, bool, bool> {{ {constants} }}
role Client {{ var done: bool = false; {client} }}
role Server {{
  var ready: bool = false
  timeout warm_up {{ ready := true }}
  on rpc.serve(_, _) {{ return ready }}
}}
{rest}
"""


LOOP = f"process {{ while not done {{ done := {WAIT} }} }}"
RETRY = "process { while not done { done := rpc.call_until_answered(Server, true) } }"


def is_endless(job):
    (instance,) = program_of(job).call_instances
    return instance.is_endless


def list_failing(report):
    return {r.name: r.word for r in report.results if r.word not in ("holds", "reachable")}


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (write(LOOP), True),
        (write(f"timeout poll when not done {{ done := {WAIT} }}"), True),
        (write(f"process {{ for n in 1..16 {{ {WAIT} }} }}"), True),
        (write(f"process {{ for n in 1..15 {{ {WAIT} }} }}"), False),
        (write(f"timeout once when not done {{ {WAIT}; done := true }}"), False),
        (write(LOOP, "const CALLS = 15"), False),
        (write(LOOP, "const ENDLESS = false"), False),
        (write(LOOP, rest="reachable second { rpc.Call(2, _) in network }"), False),
        (write(LOOP, rest="reachable asks { rpc.Call(_, true) in network }"), True),
        (write(LOOP, rest="faults { lose rpc.Call at most 1 }"), True),
    ],
    ids=range(10),
)
def test_numbers_are_reused_only_if_the_default_is_exceeded(spec, text, expected):
    (job,) = load(spec(text))
    assert is_endless(infer_endless_calls(job)) == expected


def test_an_instance_in_an_import_is_inferred(spec):
    spec(write(LOOP), "part.dsm")
    (job,) = load(spec('import "part.dsm"'))
    assert is_endless(infer_endless_calls(job))


def test_the_check_starts_again_if_only_the_search_exceeds_the_default(spec, monkeypatch):
    monkeypatch.setattr(api, "infer_endless_calls", lambda job, _: job)
    announced = []
    report = check(*load(spec(write(LOOP))), OPTIONS, announce=announced.append)
    assert is_endless(report.job)
    assert {result.word for result in (*report.results, *announced)} == {"holds"}


def test_the_check_starts_again_before_the_search_ends_without_a_listener(spec, monkeypatch):
    """With fresh numbers, the abandoned requests of this loop give more states than the limit."""
    monkeypatch.setattr(api, "infer_endless_calls", lambda job, _: job)
    client = "process { while not done { done := rpc.call(Server, true) != none } }"
    text = write(client, "const SLOW_TIMEOUTS = 0", "faults { lose at most 1 }")
    text = text.replace("return ready", "await ready; return true")
    counts = []
    options = replace(OPTIONS, limits=Limits(states=300_000))
    report = check(*load(spec(text)), options, watch=lambda now: counts.append(now.states))
    assert is_endless(report.job)
    assert max(counts) < options.limits.states / 2


def test_a_capacity_that_is_set_is_reported_once(spec):
    text = write(f"process {{ loop {{ {WAIT}\n{WAIT} }} }}", "const CALLS = 2")
    report = check(*load(spec(text)), OPTIONS)
    assert list(list_failing(report).values()) == ["violated"] * 2
    printed = report_text(report)
    assert (printed.count("too many calls"), printed.count("violated")) == (1, 1)


@pytest.mark.parametrize(("client", "grows"), [(RETRY, True), (LOOP, False)], ids=["retry", "wait"])
def test_walks_find_the_growth_of_abandoned_requests(lowered, client, grows):
    machine = PythonMachine(lowered(write(client, "const ENDLESS = true")))
    assert bool(machine.guessed_pump) == grows


def test_a_guard_sees_every_copy_of_a_call_in_progress(spec):
    """If a retry merged with the first attempt, one loss would let the client retry again."""
    (job,) = load(spec(write(RETRY, "const ENDLESS = true")))
    approximations = Approximations(PlannedVariant(program_of(job)), compile_job(job))
    variant = approximations.build(Approximation.NO_DUPLICATES, frozenset({"rpc.Call"}))
    machine = PythonMachine(lower(variant.program))
    (calls,) = machine.system.private_calls
    states = list_nearest(
        machine.initial()[0], lambda state: sample_successors(machine, state), 5_000
    )
    bags = [[request[3] for request in machine.decode(state)[calls.requests]] for state in states]
    assert [max(numbers.count(number) for numbers in bags) for number in (0, 1)] == [1, 2]


#: The violation comes after the exact search has given up, and needs two abandoned requests.
LATE = """import "std/rpc.dsm"
use rpc: RemoteCall<Client, Server, bool, bool>
role Client {
  var delay: 0..40 = 0
  process {
    loop { if rpc.call(Server, true) != none { break } }
    while delay < 40 { delay += 1 }
    rpc.call_and_wait(Server, false)
  }
}
role Server {
  var closed: bool = false
  var late: 0..2 = 0
  on rpc.serve(_, works) {
    if not works { closed := true } else if closed { late := min(late + 1, 2) }
    return true
  }
}
"""


@pytest.mark.not_in_ci("invariant")
@pytest.mark.parametrize(
    "claim",
    ["invariant p { Server.late < 2 }", "quiescent p { Server.late != 1 }"],
    ids=["invariant", "at rest"],
)
def test_resending_at_any_time_hides_no_violation(spec, claim):
    assert list_failing(check(*load(spec(LATE + claim)), OPTIONS)) == {"p": "violated"}


@pytest.mark.not_in_ci("checkout", "job_poll", "status_poll")
@pytest.mark.parametrize(
    "name",
    ["poller", "busy_server", "checkout", "status_poll", "job_poll"],
)
def test_a_correct_design_holds(name):
    assert list_failing(check(*load(DESIGNS / f"{name}.dsm"), OPTIONS)) == {}


@pytest.mark.not_in_ci("job_poll")
@pytest.mark.parametrize(
    ("name", "bug", "violated"),
    [
        ("status_poll", "FENCES=false", "agreed"),
        ("job_poll", "DURABLE=false", "all_done"),
    ],
)
def test_a_broken_design_is_violated(name, bug, violated):
    (job,) = load(DESIGNS / f"{name}.dsm", Overrides((bug,)))
    assert list_failing(check(job, OPTIONS)) == {violated: "violated"}


def test_an_abandoned_request_arrives_before_the_run_is_at_rest(spec):
    text = """import "std/rpc.dsm"
use rpc: RemoteCall<Client, Server, bool, bool>
role Client {
  process { rpc.call(Server, true); loop { if rpc.call(Server, false) != none { break } } }
}
role Server { var got: bool = false; on rpc.serve(_, is_first) { got := got or is_first; return true } }
quiescent p { Server.got }
"""
    assert list_failing(check(*load(spec(text)), OPTIONS)) == {}
