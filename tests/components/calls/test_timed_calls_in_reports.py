"""Remote calls with `TIMEOUT` or `DELAY` are decided, and reported as they are."""

import pytest

from dsmc import Limits, Options, load
from dsmc.checker.api import check
from dsmc.checker.details import evaluate_configuration
from tests.support.common import words

CALLS = """import "std/rpc.dsm"
const DELAY = 7
use rpc: RemoteCall<Client, Server, 1..2, bool> { %s }
role Client { var answered: bool = false; process { %s } }
role Server {
  var seen: seq<1..2, 2> = []
  on rpc.serve(_, request) { if request not in seen { seen += request }; return true }
}
"""


def test_a_timeout_without_a_delay_bound_is_decided(spec):
    text = CALLS % ("const TIMEOUT = 2", "answered := rpc.call_until_answered(Server, 1)")
    (job,) = load(spec(text + "invariant ran { Client.answered implies Server.seen == [1] }"))
    assert words(check(job, Options(limits=Limits(states=2000), threads=1)))["ran"] == "holds"


def test_a_request_has_one_label_although_its_number_is_reused(checked):
    text = CALLS % ("const TIMEOUT = 1", "rpc.call(Server, 1); rpc.call(Server, 2)")
    report = checked(text + "invariant ordered { Server.seen != [2, 1] }")
    shown = report.result("ordered").trace.render("text")
    assert "sends rpc.Call(request: 1)" in shown
    assert "on rpc.Call(request: 1)" in shown
    assert "number:" not in shown


@pytest.mark.parametrize(
    ("constants", "options"),
    [
        ("const DELAY = 1", "unordered delay at most rpc.DELAY"),
        ("const TIMEOUT = 1", "unordered"),
        ("const RETRIES = 1", "unordered"),
    ],
)
def test_the_report_names_the_bound_of_the_instance(spec, constants, options):
    (job,) = load(spec(CALLS % (constants, "rpc.call(Server, 1)")))
    assert evaluate_configuration(job).network == f"unordered; {options} for rpc.Call, rpc.Reply"
