"""`SLOW_TIMEOUTS` limits the timeouts of calls that are only slow, and no others."""

import pytest

from dsmc import Mistakes
from dsmc.checker.api import load
from dsmc.checker.details.configuration import evaluate_configuration
from dsmc.checker.explanations.smaller.dimensions import list_dimensions
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text
from tests.support.specs.remote_calls import FAULTS, write_bounded

pytestmark = pytest.mark.verdicts
TWO_CALLS = """import "std/rpc.dsm"
use rpc: RemoteCall<Client, Server, bool, bool> {{ {constants} }}
role Client {{
  var failures: 0..2 = 0
  process {{ for n in 1..2 {{ if rpc.call(Server, true) == none {{ failures += 1 }} }} }}
}}
role Server {{ var busy: bool = false; on rpc.serve(_, _) {{ busy := true; return true }} }}
reachable once {{ Client.failures == 1 }}
reachable twice {{ Client.failures == 2 }}
"""
NESTED = """import "std/rpc.dsm"
use front: RemoteCall<Client, Proxy, bool, bool> { const SLOW_TIMEOUTS = 0; const WORKERS = 1 }
use back: RemoteCall<Proxy, Server, bool, bool> { const WORKERS = 1 }
role Client { var failed: bool = false; process { failed := front.call(Proxy, true) == none } }
role Proxy { on front.serve(_, _) { return back.call_and_wait(Server, true) } }
role Server { var busy: bool = false; on back.serve(_, _) { busy := true; return true } }
reachable fails { Client.failed }
"""


def count_failures(checked, constants, faults=None):
    report = checked(TWO_CALLS.format(constants=constants), faults)
    assert report.result("no_deadlock").word == "holds"
    return sum(report.result(name).word == "reachable" for name in ("once", "twice"))


@pytest.mark.parametrize("more", ["", "const WORKERS = 2", "const ENDLESS = true"])
@pytest.mark.parametrize(("budget", "failures"), [(0, 0), (1, 1), (-1, 2)])
def test_the_budget_limits_the_timeouts(checked, more, budget, failures):
    assert count_failures(checked, f"const SLOW_TIMEOUTS = {budget}; {more}") == failures


@pytest.mark.parametrize(
    ("fault", "failures"),
    [
        ("lose rpc.Call", 1),
        ("lose rpc.Reply", 1),
        ("crash Server", 2),
        ("restart Server", 2),
        ("pause Server", 2),
        ("partition", 2),
        ("partition asymmetric", 2),
        ("duplicate", 0),
    ],
)
def test_a_timeout_after_a_fault_is_free(checked, fault, failures):
    constants = "const SLOW_TIMEOUTS = 0; const WORKERS = 1"
    assert count_failures(checked, constants, f"{fault} at most 1") == failures


@pytest.mark.parametrize("fault", ["", "lose back.Call", "lose back.Reply", "crash Server"])
def test_a_fault_behind_the_server_frees_the_timeout(checked, fault):
    report = checked(NESTED, fault and f"{fault} at most 1")
    assert (report.result("fails").word == "reachable") == bool(fault)


def test_the_report_states_the_budget(spec):
    (job,) = load(spec(TWO_CALLS.format(constants="const SLOW_TIMEOUTS = 1")))
    stated = ("rpc", "timeouts of calls that are only slow: at most 1")
    assert stated in evaluate_configuration(job).assumptions


@pytest.mark.parametrize("value", ["-2", "true", "1; const TIMEOUT = 2"])
def test_a_budget_without_a_meaning_is_refused(lowered, value):
    with pytest.raises(Mistakes):
        lowered(TWO_CALLS.format(constants=f"const SLOW_TIMEOUTS = {value}"))


@pytest.mark.parametrize(
    ("constants", "values"),
    [("", [(0, 1, 2, None)]), ("const SLOW_TIMEOUTS = 1", [(0, 1)]), ("const TIMEOUT = 2", [])],
)
def test_smaller_instances_lower_the_budget(spec, constants, values):
    (job,) = load(spec(TWO_CALLS.format(constants=constants)))
    assert [d.values for d in list_dimensions(job) if d.name == "rpc.SLOW_TIMEOUTS"] == values


@pytest.mark.slow
@pytest.mark.parametrize(
    ("form", "budget", "faults"),
    [
        *(("slow handler", 0, fault) for fault in FAULTS),
        *((form, 1, "") for form in ("retry", "cancelled", "two threads", "delay alone")),
        ("until answered", 1, "lose at most 1"),
    ],
)
def test_the_interpreter_agrees(form, budget, faults):
    text = write_bounded(form, faults, f"true; const SLOW_TIMEOUTS = {budget}")
    with open_text(text) as sample:
        outcome = compare(sample, 20_000)
    assert outcome.agrees, str(outcome)
