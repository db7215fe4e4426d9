"""`ENDLESS` is inferred only for a spec that cannot tell how its calls are numbered."""

import pytest

from dsmc import Options, load
from dsmc.checker.api import check, compile_job
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.call_numbers import is_number_visible
from dsmc.frontend.compile import program_of
from tests.support.common import ROOT

pytestmark = pytest.mark.verdicts
POLL = """import "std/rpc.dsm"
use api: RemoteCall<Client, Server, bool, bool>
message Ping(number: 0..2)
role Client {{ process {{ loop {{ let _answer = api.call_and_wait(Server, true) }} }}; {client} }}
role Server {{ on api.serve(_, _) {{ return true }}; on Ping(_) {{ skip }} }}
{}
"""
SECOND_IS_LOST = "faults { lose api.Reply at most 1 when number == 2 }"
IN_ARM = "forall m in network: match m { api.Call(n, _) => n < 3, else => true }"
VISIBLE = {
    "fault condition": SECOND_IS_LOST,
    "fault of a model": f"model m {{ {SECOND_IS_LOST} }}",
    "match arm": f"invariant p {{ {IN_ARM} }}",
    "explore while": f"model m {{ explore while {IN_ARM} }}",
    "function": "fun is_early(m: message): bool = match m { api.Reply(n, _) => n < 3, else => true }\n"
    "invariant p { forall m in network: is_early(m) }",
    "named field": "invariant p { api.Call(request: true, number: 3) not in network }",
    "whole message": "invariant p { forall m in network: m != api.Call(3, true) }",
    "two messages": "invariant p { forall a in network, b in network: a == b }",
    "literal set": "invariant p { forall a in network, b in network: count(m for m in {a, b}) < 2 }",
    "set of messages": "invariant p { {m for m in network}.len < 2 }",
    "scenario": "scenario s { ...; Server on api.Call(2, _) }",
    "fault in a scenario": "faults { lose }\nscenario s { ...; lose api.Call(2, _) }",
    "count of calls": "invariant p { Client.api.calls < 3 }",
    "pending number": "invariant p { 2 not in Client.api.pending }",
    "corrupted request": "faults { corrupt api.Call at most 1 }",
    "any corruption": "faults { corrupt at most 1 }",
    "forged request": "faults { byzantine Server at most 1 forging }",
    "first message": "invariant p { network.len == 0 or match (choose m in network: true) "
    "{ api.Call(_, r) => r, else => true } }",
    "any message": "type Any = message\nvar seen: Any\naction a { pick m in Any; seen := m }",
}
INVISIBLE = {
    "nothing": "",
    "other field": "faults { lose api.Reply at most 1 when response }",
    "other message": "faults { lose Ping at most 1 when number == 2 }",
    "match arm": "invariant p { forall m in network: match m { api.Call(_, r) => r, else => true } }",
    "wildcard": "invariant p { api.Call(_, false) not in network }",
    "other kind": "invariant p { forall m in network: m != Ping(1) }",
    "other corruption": "faults { corrupt Ping at most 1 }",
    "traitor": "faults { byzantine Server at most 1 }",
    "other fair message": "message Beat fair",
    "load": "explore while network.len < 3",
    "scenario": "scenario s { ...; Server on api.Call(_, true) }",
    "calls in progress": "invariant p { Client.api.pending.len < 2 or Client.api.pending == {} }",
}


def is_visible(path):
    (job,) = load(path)
    program = program_of(job)
    return is_number_visible(program.call_instances[0], program)


@pytest.mark.parametrize("use", VISIBLE)
def test_each_use_of_a_number_is_found(spec, use):
    assert is_visible(spec(POLL.format(VISIBLE[use], client="")))


@pytest.mark.parametrize("use", INVISIBLE)
def test_other_uses_allow_the_inference(spec, use):
    assert not is_visible(spec(POLL.format(INVISIBLE[use], client="")))


@pytest.mark.parametrize(("number", "expected"), [("2", True), ("n", True), ("_", False)])
def test_a_handler_may_use_a_number(spec, number, expected):
    text = POLL.format("", client=f"on api.Reply({number}, false) {{ skip }}")
    assert is_visible(spec(text)) == expected


def test_the_library_does_not_count_inside_another_component(spec):
    text = """import "std/rpc.dsm"
    component Poller<Asker, Asked> {
      use api: RemoteCall<Asker, Asked, bool, bool>
      role Asker { process { loop { let _answer = api.call_and_wait(Server, true) } } }
      role Asked { on api.serve(_, _) { return true } }
    }
    use poller: Poller<Client, Server>
    role Client { }
    role Server { }
    """
    assert not is_visible(spec(text))


def test_the_loss_of_the_second_reply_is_found(spec):
    (job,) = load(spec(POLL.format(SECOND_IS_LOST, client="")))
    assert check(job, Options(threads=1)).result("no_deadlock").word == "violated"


def test_the_early_answer_to_a_corrupted_request_is_found():
    (job,) = load(ROOT / "tests/data/calls/stale_read.dsm")
    report = check(job, Options(threads=1, properties=("fresh",)))
    assert report.result("fresh").word == "violated"


@pytest.mark.parametrize(
    ("use", "is_affected"),
    [(SECOND_IS_LOST, True), (VISIBLE["corrupted request"], True), ("", False)],
)
def test_the_correction_concerns_specs_that_use_a_number(spec, use, is_affected):
    (job,) = load(spec(POLL.format(use, client="")))
    names = [correction.name for correction in list_corrections(job, compile_job(job))]
    assert ("visible-call-number" in names) == is_affected
    assert ("altered-call-number" in names) == is_affected
