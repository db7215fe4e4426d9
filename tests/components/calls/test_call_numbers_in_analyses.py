"""The analyses that compile a job themselves number its remote calls as a check does."""

import pytest

from dsmc import Limits, Options, Overrides, check_logs, load
from dsmc.analyses.state_graph import draw
from dsmc.analyses.views.state_machine import find_state_machine
from dsmc.checker.api import check_strictly

OPTIONS = Options(limits=Limits(states=20_000), threads=1, hunt=False)
LOOP = """import "std/rpc.dsm"
use api: RemoteCall<Client, Server, bool, bool>
role Client {
  var done: bool
  timeout poll when not done { let answer = api.call(Server, true); done := answer != none }
}
role Server {
  var n: 0..2
  on api.serve(_, _) { n := 1; return true }
  timeout reset when n == 2 { n := 0 }
}
reachable answered { Client.done }
"""


def test_a_strict_check_finds_dead_code(spec):
    (report,) = check_strictly(load(spec(LOOP)), OPTIONS)
    (failure,) = report.surprises
    assert "Server.reset" in failure.expected
    assert not failure.unknown


def test_the_state_machine_is_complete(spec):
    (job,) = load(spec(LOOP))
    assert not find_state_machine(job, ["Server.n"], OPTIONS).stopped


def test_the_state_graph_is_that_of_the_highlighted_run(spec):
    (inferred,) = load(spec(LOOP))
    (explicit,) = load(spec(LOOP), Overrides(("api.ENDLESS=true",)))
    assert draw(inferred, "answered", 30) == draw(explicit, "answered", 30)


@pytest.mark.parametrize(("constants", "violations"), [((), 0), (("api.CALLS=15",), 1)])
def test_a_log_exceeds_only_a_limit_of_calls_that_is_set(spec, tmp_path, constants, violations):
    text = LOOP.replace("!= none }", "!= none; emit polled }") + "event polled"
    (job,) = load(spec(text), Overrides(constants))
    log = tmp_path / "client.jsonl"
    log.write_text('{"node": "Client", "event": "polled"}\n' * 20)
    report = check_logs(job, log)
    assert report.verdict == ("unknown" if violations else "conforms")
    assert len(report.violations) == violations
