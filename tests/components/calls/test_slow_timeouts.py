"""`SLOW_TIMEOUTS` limits the timeouts of calls that are only slow, and no others."""

import pytest

from dsmc import Mistakes, Overrides
from dsmc.checker.api import compile_job, load
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.checker.details import evaluate_configuration
from dsmc.checker.explanations.smaller.order import list_dimensions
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
WAITING = """import "std/rpc.dsm"
use rpc: RemoteCall<Client, Server, bool, bool> {{ const SLOW_TIMEOUTS = 0 }}
message Copy
message Copied
message Hello synchronous
var m: mutex
var is_open: bool = false
role Client {{ var failed: bool = false; process {{ failed := rpc.call(Server, true) == none }} }}
role Server {{ on rpc.serve(_, _) {{ {serve}; return true }} }}
role Backup {{
  on Copy {{ reply Copied }}
  on Hello {{ skip }}
  process {{ lock m {{ is_open := true }} }}
}}
reachable fails {{ Client.failed }}
"""
REPLICATE = "send Copy to Backup; receive { Copied { skip } }"
WAITS = {
    "receive": REPLICATE,
    "receive with a timeout": "send Copy to Backup; receive { Copied { skip } timeout { skip } }",
    "await": "await is_open",
    "lock": "lock m { skip }",
    "poll": "await true; while not is_open { skip }",
    "require in a thread": "await true; atomic { require is_open }",
    "require in one step": "require is_open",
    "pick": "pick n in 0..1 where is_open",
    "synchronous": "send Hello to Backup",
}
#: The server cannot start, or go on, until the backup has done something.
BLOCKED = """import "std/rpc.dsm"
use rpc: RemoteCall<Client, Server, bool, bool> {{ const SLOW_TIMEOUTS = 0 }}
message Hello synchronous
var is_open: bool = false
role Client {{
  var failed: bool = false
  on Hello when is_open {{ skip }}
  process ask[{threads}] {{ failed := rpc.call(Server, ask == 0) == none }}
}}
role Server {{
  var a: mutex
  var b: mutex
  on start {{ {start} }}
  on rpc.serve(_, is_first) {{ {serve}; return true }}
}}
role Backup {{ on start {{ is_open := true }} }}
reachable fails {{ Client.failed }}
"""
LOCKS_IN_ORDER = "lock a { lock b { skip } }"
LOCKS_CROSSED = f"if is_first {{ {LOCKS_IN_ORDER} }} else {{ lock b {{ lock a {{ skip }} }} }}"
#: Each with the code of `on start` and of `serve`, and whether a fault can then free the timeout.
BLOCKS = {
    "require in `on start`": ("require is_open", "skip", True),
    "synchronous send in `on start`": ("send Hello to Client", "skip", True),
    "`on start` that cannot block": ("is_open := true", "skip", False),
    "crossed locks": ("skip", LOCKS_CROSSED, True),
    "one lock twice": ("skip", "lock a { lock a { skip } }", True),
    "locks in order": ("skip", LOCKS_IN_ORDER, False),
}
#: A client calls until it has an answer. Abandoned runs of `serve` compete with the current one.
CALL_LOOP = """import "std/rpc.dsm"
import "std/database.dsm"
use rpc: RemoteCall<Client, Server, bool, bool> {{ const SLOW_TIMEOUTS = 1 }}
use db: Database<bool, bool>
role Client {{ var done: bool; process {{ while not done {{ done := rpc.call(Server, true) != none }} }} }}
role Server {{ var m: mutex; var n: 0..1; on rpc.serve(_, _) {{ {serve}; return true }} }}
eventually finishes {{ Client.done }}
"""


def write_blocked(block):
    start, serve, _ = BLOCKS[block]
    return BLOCKED.format(start=start, serve=serve, threads=2 if "lock b" in serve else 1)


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
        ("byzantine Server", 2),
        ("partition", 2),
        ("partition asymmetric", 2),
        ("duplicate", 0),
    ],
)
def test_a_timeout_after_a_fault_is_free(checked, fault, failures):
    constants = "const SLOW_TIMEOUTS = 0; const WORKERS = 1"
    assert count_failures(checked, constants, f"{fault} at most 1") == failures


def test_a_cut_link_to_the_server_frees_the_timeout(checked):
    fault = "partition {Client} | {Server} at most 1 asymmetric"
    assert count_failures(checked, "const SLOW_TIMEOUTS = 0", fault) == 2


def test_no_timeout_hides_a_deadlock_of_serve_before_the_first_fault(checked):
    report = checked(write_blocked("one lock twice"), "crash Backup at most 1 when Client.failed")
    assert report.result("fails").word == "unreachable"


@pytest.mark.parametrize("fault", ["", "lose back.Call", "lose back.Reply", "crash Server"])
def test_a_fault_behind_the_server_frees_the_timeout(checked, fault):
    report = checked(NESTED, fault and f"{fault} at most 1")
    assert (report.result("fails").word == "reachable") == bool(fault)


@pytest.mark.parametrize("fault", ["", "lose Copied at most 1", "crash Backup at most 1"])
def test_a_fault_may_hold_up_the_handler_of_a_call_without_a_budget(checked, fault):
    backup = "message Copy\nmessage Copied\nrole Backup { on Copy { reply Copied } }"
    report = checked(NESTED.replace("busy := true", REPLICATE) + backup, fault)
    assert (report.result("fails").word == "reachable") == bool(fault)


@pytest.mark.parametrize("wait", WAITS)
def test_a_fault_may_hold_up_any_wait(checked, wait):
    report = checked(WAITING.format(serve=WAITS[wait]), "crash Backup at most 1")
    assert report.result("fails").word == "reachable"


@pytest.mark.parametrize(
    "fault",
    [
        "lose Copy",
        "lose Copied at most 1",
        "omit send Backup at most 1",
        "restart Backup at most 1 between steps",
        "pause Backup at most 1",
        "slow Backup at most 1",
        "byzantine Backup at most 1 from start",
        "partition {Server} | {Backup} at most 1 heals",
    ],
)
def test_any_fault_may_hold_up_a_wait(checked, fault):
    assert checked(WAITING.format(serve=REPLICATE), fault).result("fails").word == "reachable"


@pytest.mark.parametrize(
    ("serve", "faults"),
    [
        (REPLICATE, None),
        (REPLICATE, "crash Backup at most 1 when Client.failed"),
        ("await true; if is_open { is_open := false }", "crash Backup at most 1"),
        ("while is_open { is_open := false }", "crash Backup at most 1"),
    ],
)
def test_a_timeout_is_free_only_after_a_fault_and_during_a_wait(checked, serve, faults):
    report = checked(WAITING.format(serve=serve), faults)
    assert report.result("fails").word == "unreachable"


@pytest.mark.not_in_ci(but=["one lock twice", "require in `on start`"])
@pytest.mark.parametrize("block", BLOCKS)
def test_after_a_fault_a_call_is_only_slow_if_its_next_step_is_enabled(checked, block):
    *_, is_freed = BLOCKS[block]
    report = checked(write_blocked(block), "crash Backup at most 1")
    assert (report.result("fails").word == "reachable") == is_freed
    assert checked(write_blocked(block)).result("fails").word == "unreachable"


@pytest.mark.not_in_ci(but=["`on start` that cannot block"])
@pytest.mark.parametrize(
    "text",
    [
        *(pytest.param(write_blocked(block), id=block) for block in BLOCKS if "start" in block),
        pytest.param(write_blocked("one lock twice"), id="one lock twice"),
        *(
            pytest.param(WAITING.format(serve=WAITS[wait]), id=wait)
            for wait in ("receive", "await", "lock", "poll", "require in one step", "pick")
        ),
    ],
)
def test_the_interpreter_agrees_on_a_blocked_server(text):
    with open_text(text + "faults { crash Backup at most 1 }") as sample:
        outcome = compare(sample, 20_000)
    assert outcome.agrees, str(outcome)


@pytest.mark.parametrize("serve", ["lock m { n := 1 }", "db.write(true, true)"])
def test_no_fault_holds_up_a_lock_that_only_serve_takes(checked, serve):
    report = checked(CALL_LOOP.format(serve=serve), "lose at most 1")
    assert report.result("finishes").word == "holds"


@pytest.mark.parametrize(
    ("serve", "faults", "is_affected"),
    [(REPLICATE, "lose", True), (REPLICATE, None, False), ("skip", "lose", False)],
)
def test_saved_work_is_discarded_if_it_may_lack_timeouts(spec, serve, faults, is_affected):
    (job,) = load(spec(WAITING.format(serve=serve)), Overrides(faults=faults))
    names = [correction.name for correction in list_corrections(job, compile_job(job))]
    assert ("held-up-handler" in names) == is_affected


@pytest.mark.parametrize("block", BLOCKS)
def test_saved_work_is_discarded_if_its_server_may_be_blocked(spec, block):
    (job,) = load(spec(write_blocked(block)), Overrides(faults="crash Backup"))
    names = [correction.name for correction in list_corrections(job, compile_job(job))]
    assert ("blocked-server" in names) == (block != "`on start` that cannot block")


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
