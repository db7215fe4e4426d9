"""Requests that differ only in a number to which no reply is awaited are merged."""

from collections import Counter
from types import SimpleNamespace

import pytest

from dsmc import Limits, Options, Reductions, load
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.checkpoints.checkpointing import hash_reductions
from dsmc.checker.explanations.explosion import explain_explosion
from dsmc.frontend.compile import compile_job
from dsmc.ir import expr as x
from dsmc.ir.build import apply, read
from dsmc.ir.ops import Op
from dsmc.reduce.declined import collect_declined
from dsmc.reduce.plan import NO_REDUCTIONS, Generation, at_once, only
from dsmc.reduce.protocol.abandoned import find_abandoned
from dsmc.reduce.protocol.dead import find_dead
from dsmc.reduce.protocol.echoes import find_echoes
from dsmc.reduce.protocol.network import Network
from dsmc.search.native.checkpoint.identity import hash_text
from dsmc.smt.abstraction import Prover
from tests.support.common import TooLarge, is_many_profile, system_of, words
from tests.support.generator import generate
from tests.support.reduced import assert_same_answers
from tests.support.rewritten import reduce_whole

ALONE = at_once(only("abandoned_requests"))
OPTIONS = Options(engine="python", minimise=False, hunt=False)
ECHO = "on Ask(id) from c { served := min(2, served + 1); send Answer(id, served) to c }"
DEFERRED = """var held: 0..3 = 0
var asker: Client = Client.1
on Ask(id) from c when is_free { served := min(2, served + 1); held := id; asker := c; is_free := false }
timeout answer when not is_free { is_free := true; send Answer(held, served) to asker }
var is_free: bool = true
"""


def write_requests(server=ECHO, client="", test="id == last", clients=1, rest=""):
    return f"""spec requests
message Ask(id: 0..3)
message Answer(id: 0..3, n: 0..2)
role Server {{
var served: 0..2 = 0
{server}
}}
role Client[{clients}] {{
stable last: 0..3 = 0
var got: 0..2 = 0
timeout ask when last < {4 - clients} {{ last += 1; send Ask(last) to Server.1 }}
on Answer(id, n) when {test} {{ got := n }}
{client}
}}
invariant behind {{ forall c in Client: c.got <= Server.1.served }}
reachable twice {{ Client.1.got == 2 }}
{rest}
"""


def write_calls(constants="", process="process", calls=3, rest=""):
    return f"""spec calls
import "std/rpc.dsm"
const N = {calls}
use api: RemoteCall<Client, Server, bool, 0..3> {{ {constants} }}
role Client {{
  var got: option<0..3> = none
  {process} {{ for i in 1..N {{ got := api.call(Server.1, true) }} }}
}}
role Server {{
  stable served: 0..3 = 0
  on api.serve(_, _) {{ served := min(3, served + 1); return served }}
}}
invariant behind {{ Client.1.got == none or Client.1.got? <= Server.1.served }}
invariant few {{ Client.1.got != some(3) }}
{rest}
"""


def list_states(machine, limit=4_000):
    states = machine.initial()[0]
    seen = set(states)
    for state in states:
        successors = []
        if machine.is_within is None or machine.is_within(state):
            machine.expand(state, successors, [])
        states += [one for one in dict.fromkeys(successors) if one not in seen]
        seen.update(successors)
        if len(states) > limit:
            raise TooLarge
    return states


def count_merged(system):
    """Return the states before and after merging, which must leave exactly the normal forms."""
    part = reduce_whole(system, ALONE)
    switches = [record.switches for record in part.applied]
    if ("abandoned_requests",) not in switches:
        return None
    record, *later = part.applied[switches.index(("abandoned_requests",)) :]
    merged = later[0].source if later else part.system
    step = replace(
        record.source.actions[0], params=(), names=(), guard=x.TRUE, body=record.lift.code
    )
    normaliser = PythonMachine(replace(record.source, actions=(step,)))
    before, after = (list_states(PythonMachine(one)) for one in (record.source, merged))
    assert {normaliser.steps_from(state)[0].target for state in before} == {*after}
    return len(before), len(after)


@pytest.mark.not_in_ci(but=["deferred"])
@pytest.mark.parametrize(
    "text",
    [
        pytest.param(write_requests(), id="handler"),
        pytest.param(write_requests(ECHO.replace("on Ask", "on[2] Ask")), id="threads"),
        pytest.param(write_requests(DEFERRED), id="deferred"),
        pytest.param(write_requests(rest="faults { duplicate at most 1; lose }"), id="faults"),
        pytest.param(write_requests(rest="faults { duplicate }"), id="identical messages merge"),
    ],
)
def test_numbers_of_a_spec_are_merged(text):
    system = system_of(text)
    before, after = count_merged(system)
    assert after < before
    assert "abandoned requests merged (Ask)" in assert_same_answers(system, ALONE)


def test_each_client_has_its_own_numbers():
    text = write_requests(DEFERRED, clients=2).replace("last < 2", "last < 3 - 2 * self.index")
    before, after = count_merged(system_of(text))
    assert after < before


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (write_requests(ECHO.replace("served + 1", "id")), "is not only copied"),
        (write_requests(ECHO.replace("c {", "c when id != 2 {")), "is not only copied"),
        (
            write_requests(DEFERRED + "action peek when held == 2 { served := 0 }"),
            "is not only copied",
        ),
        (
            write_requests(DEFERRED, rest="reachable two { Server.1.held == 2 }"),
            "is not only copied",
        ),
        (write_requests(rest="faults { lose Ask when id == 2 }"), "is not only copied"),
        (
            write_requests(ECHO.replace("to c", "to c; send Answer(id, 0) to Client.1"), clients=2),
            "is not only returned to its sender",
        ),
        (
            write_requests(DEFERRED + "action swap { asker := Client.2 }", clients=2),
            "is not stored together with its sender",
        ),
        (
            write_requests(
                "var held: 0..3\n" + ECHO.replace("send Answer(id", "held := id; send Answer(held")
            ),
            "is read in the step that stores it",
        ),
        (
            write_requests(
                rest="role Other { start { send Ask(1) to self }\n on Ask(_) { skip } }"
            ),
            "is sent between several pairs of roles",
        ),
        (
            write_requests(
                client="action again when last == 3 { send Ask(2) to Server.1 }",
                rest="faults { duplicate }",
            ),
            "may be sent again",
        ),
        (write_requests(test="id <= last"), "is not known to make a reply dead"),
        (
            write_requests(client="action forget when got == 0 { last := 0; got := 1 }"),
            "is not known",
        ),
    ],
)
def test_a_number_that_matters_is_kept(text, reason):
    with collect_declined() as declined:
        part = reduce_whole(system_of(text), ALONE)
    assert not any("abandoned_requests" in record.switches for record in part.applied)
    reasons = [one.reason for one in declined if one.switch == "abandoned_requests"]
    assert any(one.startswith(f"`id` of `Ask` {reason}") for one in reasons)


@pytest.mark.not_in_ci(but=["interrupted server"])
@pytest.mark.parametrize(
    "text",
    [
        pytest.param(write_calls(), id="plain"),
        pytest.param(write_calls("const WORKERS = 1"), id="thread"),
        pytest.param(write_calls("const RETRIES = 1", calls=2), id="retries"),
        pytest.param(write_calls("", "process ask[2]", 1), id="two callers"),
        pytest.param(write_calls("const CALLS = 3", calls=4), id="too many"),
        pytest.param(
            write_calls(calls=2, rest="faults { restart Client at most 1 between steps }"),
            id="restart",
        ),
        pytest.param(
            write_calls(calls=2, rest="faults { restart Server at most 1 }"),
            id="interrupted server",
        ),
    ],
)
def test_remote_calls_keep_their_verdicts_and_lengths(spec, text):
    (job,) = load(spec(text))
    before, after = count_merged(compile_job(job))
    assert after < before
    full, less = (check(job, replace(OPTIONS, reductions=one)) for one in (NO_REDUCTIONS, ALONE))
    assert "abandoned requests merged (api.Call)" in less.statistics.reductions
    assert words(less) == words(full)
    assert [r.steps for r in less.results] == [r.steps for r in full.results]


def test_states_grow_with_the_square_of_the_calls(spec):
    def count(calls):
        (job,) = load(spec(write_calls(calls=calls)))
        return check(job, replace(OPTIONS, reductions=at_once(Reductions()))).statistics.states

    assert count(10) < 5 * count(5)


def test_the_reductions_of_a_release_are_rebuilt_without_it(spec):
    system = compile_job(*load(spec(write_calls())))
    released = ALONE.revert(Generation.RELEASE_C78C0539)
    without = reduce_whole(system, ALONE.without(["abandoned_requests"]))
    assert reduce_whole(system, released) == without != reduce_whole(system, ALONE)


def test_a_caller_may_use_a_function(spec):
    text = write_calls(rest="fun target(): Server = Server.1").replace("(Server.1,", "(target(),")
    part = reduce_whole(compile_job(*load(spec(text))), ALONE)
    assert part.applied[-1].switches == ("abandoned_requests",)


def test_the_switch_does_not_change_the_key_of_older_checkpoints():
    off = '[["dead_messages", "rejections", "rounds", "saturation"], true, true]'
    assert hash_reductions(Reductions(dead_messages=False)) == hash_text(off)
    assert hash_reductions(Reductions(abandoned_requests=False)) != hash_reductions(Reductions())


def test_a_symbolic_run_is_lifted(spec):
    text = """spec wide
import "std/rpc.dsm"
use api: RemoteCall<Client, Server, 1..1000000, bool> { const CALLS = 100 }
role Client {
  var confirmed: bool = false
  process {
    for i in 1..3 { pick amount in 1..1000000; confirmed := api.call(Server.1, amount) != none }
  }
}
role Server {
  var total: 0..3000000 = 0
  on api.serve(_, amount) { total += amount; return true }
}
invariant small { not Client.1.confirmed or Server.1.total != 2999990 }
"""
    options = replace(OPTIONS, engine="symbolic", reductions=at_once(Reductions()))
    report = check(*load(spec(text)), options)
    assert words(report)["small"] == "violated"
    assert "abandoned requests merged (api.Call)" in report.statistics.reductions


def test_generated_specs_keep_their_states():
    counts = Counter()
    for seed in range(200 if is_many_profile() else 5):
        system = generate(seed, ("abandoned calls",), (("safety",),)).system
        try:
            if count_merged(system):
                assert_same_answers(system, ALONE)
                counts["merged"] += 1
        except TooLarge:
            counts["too large"] += 1
    assert counts["merged"] > counts["too large"]


@pytest.mark.parametrize(("call", "is_named"), [("call", True), ("call_and_wait", False)])
def test_an_unknown_result_names_the_timeouts(spec, monkeypatch, call, is_named):
    monkeypatch.setattr("dsmc.checker.explanations.explosion.LEAST_STATES", 0)
    text = write_calls(calls=9, rest="const STEP = 2").replace("served + 1", "served + STEP")
    text = text.replace(
        "got := api.call(Server.1, true)", f"let answer = api.{call}(Server.1, true)"
    )
    report = check(*load(spec(text)), replace(OPTIONS, limits=Limits(20)))
    report = replace(report, unmeasured=("STEP", "N"), growth=())
    advice = explain_explosion(report).advice
    assert ("try `const SLOW_TIMEOUTS = 0` in `use api`" in advice[0]) == is_named
    assert f"lower {'N' if is_named else 'STEP or N'}" in advice


def test_merging_checks_the_conditions_of_dead_messages():
    system = system_of(write_requests(DEFERRED))
    network = Network(system)
    (echo,) = find_echoes(network)
    (reply,) = echo.replies
    last = read(system.variable("Client.last"), reply.route.receiver_local)
    held = read(system.variable("Server.held"), echo.request.receiver_local)

    def is_merged(comparison=Op.LT, is_request_dead=x.FALSE):
        dead = {reply.route: apply(comparison, reply.number, last), echo.request: is_request_dead}
        return any(find_abandoned(network, Prover(system), [echo], dead))

    assert is_merged()
    assert not is_merged(comparison=Op.NE)  # a higher number will be awaited later
    assert not is_merged(is_request_dead=x.equal(held, x.number(1)))
    assert not is_merged(is_request_dead=x.equal(echo.number, x.number(1)))


def test_no_message_is_dead_because_of_the_collection_of_a_quorum():
    """The counter of the requests poses as a collection, which no spec can read."""
    system = system_of(write_requests())
    network = Network(system)
    echoes = list(find_echoes(network))
    counter = system.variable("Client.last")

    def find_inputs(*quorums):
        dead = find_dead(network, Prover(system), quorums, {}, echoes=echoes)
        return network.reads(*dead.values())

    assert counter.name in find_inputs()
    quorum = SimpleNamespace(variable=counter, firings=(), inert_conditions=list)
    assert counter.name not in find_inputs(quorum)
