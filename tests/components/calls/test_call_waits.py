"""Under `SLOW_TIMEOUTS`, only some waits for locks, rows and further calls free the timeout of a call."""

import pytest

from dsmc import load
from dsmc.checker.api import compile_job
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.ir.print import print_system
from tests.support.common import ROOT
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

pytestmark = pytest.mark.verdicts
#: For each file: a property, its verdict, and the correction that discards earlier checkpoints.
CORRECTED = {
    "lock_file": ("answered_after_restart", "violated", "blocked-by-own-lock"),
    "row_mutex": ("never_gives_up", "violated", "blocked-by-own-lock"),
    "wrong_server": ("no_deadlock", "holds", "blocked-by-own-lock"),
    "peers": ("no_timeout", "holds", "timeout-without-circle"),
}
#: The first peer calls the second, which may call back.
PEERS = """import "std/rpc.dsm"
use rpc: RemoteCall<Peer, Peer, 0..3, bool> {{ const SLOW_TIMEOUTS = 0; const WORKERS = {workers} }}
role Peer[2] {{
  var failed: bool = false
  var turn: mutex
  process {{ if self == Peer.1 {{ {ask} }} }}
  on rpc.serve(caller, depth) {{ {serve}; return true }}
}}
reachable fails {{ Peer.1.failed }}
"""
ASK = "failed := rpc.call(Peer.2, {}) == none"
BACK = "if depth > 0 { rpc.call_and_wait(caller, depth - 1) }"
IN_TURN = f"lock turn {{ {BACK} }}"
#: Each with the number of workers, the code of the process and of `serve`, and whether there is a circle.
CHAINS = {
    "one call back": (1, ASK.format(1), BACK, False),
    "workers": (1, ASK.format(2), BACK, True),
    "a second worker": (2, ASK.format(3), BACK, False),
    "the lock of a run": (2, ASK.format(2), IN_TURN, True),
    "the lock of the caller": (1, f"lock turn {{ {ASK.format(1)} }}", IN_TURN, True),
    "a lock that is free": (1, f"lock turn {{ skip }}; {ASK.format(1)}", IN_TURN, False),
    "an await": (2, ASK.format(2), f"{BACK}; await failed", False),
    "locks alone": (1, ASK.format(1), f"{BACK}; lock turn {{ lock turn {{ skip }} }}", False),
}
#: After a restart, one run of `serve` needs a lock while another is busy with something else.
TWO_RUNS = """import "std/rpc.dsm"
use rpc: RemoteCall<Client, Server, bool, bool> {{ const SLOW_TIMEOUTS = 0 }}
var has_restarted: bool = false
var is_busy: bool = false
role Client {{
  var failed: bool = false
  process first {{ rpc.call(Server, true); await is_busy; failed := rpc.call(Server, true) == none }}
  process second {{ await has_restarted; rpc.call(Server, false) }}
}}
role Server {{
  {storage} a: mutex
  on restart {{ has_restarted := true }}
  on rpc.serve(_, needs_lock) {{
    if needs_lock {{ lock a {{ {inside} }} }} else {{ is_busy := true; is_busy := false }}
    return true
  }}
}}
faults {{ restart Server at most 1 between steps }}
reachable fails_first {{ Client.failed and is_busy }}
"""
#: The storage class of the lock, the code inside it, and whether a run can be blocked forever.
LOCKS = {
    "stable": ("stable", "skip", True),
    "taken twice": ("volatile", "lock a { skip }", True),
    "volatile": ("volatile", "skip", False),
}
OWN_CALL = """import "std/rpc.dsm"
use front: RemoteCall<Client, Proxy, bool, bool> { const SLOW_TIMEOUTS = 0 }
use back: RemoteCall<Proxy, Server, bool, bool>
role Client { var failed: bool = false; process { failed := front.call(Proxy, true) == none } }
role Proxy {
  process { back.call(Server, true) }
  on front.serve(_, _) { return true }
}
role Server { on back.serve(_, _) { return true } }
reachable fails { Client.failed }
"""
#: A row stays locked without any fault. The declared fault can never occur.
KEPT_ROW = """import "std/rpc.dsm"
import "std/database.dsm"
use rpc: RemoteCall<Client, Server, bool, bool> {{ const SLOW_TIMEOUTS = 0 }}
use db: Database<0..0, bool>
init {{ db.rows[0] := true }}
message Unsent
role Client {{
  var done: bool = false
  process {{ rpc.call(Server, true); rpc.call(Server, false); done := true }}
}}
role Server {{
  on rpc.serve(_, is_first) {{ {serve}; return true }}
  {rival}
}}
faults {{ lose Unsent at most 1 }}
final {{ true }}
quiescent finishes {{ Client.done }}
"""
ROW_HOLDERS = {
    "claimed": ("db.write(0, true)", "process { db.begin(); db.claim(true) }"),
    "left open": ("if is_first { db.begin() }; db.write(0, true)", ""),
}


def locate(name):
    return ROOT / f"tests/data/calls/{name}.dsm"


def write_chain(chain):
    workers, ask, serve, _ = CHAINS[chain]
    return PEERS.format(workers=workers, ask=ask, serve=serve)


def assert_interpreter_agrees(text):
    with open_text(text) as sample:
        outcome = compare(sample, 20_000)
    assert outcome.agrees, str(outcome)


@pytest.mark.parametrize("name", CORRECTED)
def test_a_corrected_verdict(checked, name):
    prop, verdict, _ = CORRECTED[name]
    assert checked(locate(name).read_text(encoding="utf-8")).result(prop).word == verdict


@pytest.mark.parametrize("name", [*CORRECTED, "nested_call"])
def test_saved_work_is_discarded_only_if_it_may_be_wrong(name):
    (job,) = load(locate(name))
    found = {correction.name for correction in list_corrections(job, compile_job(job))}
    expected = {CORRECTED[name][2]} if name in CORRECTED else set()
    assert found & {"blocked-by-own-lock", "timeout-without-circle"} == expected


@pytest.mark.not_in_ci(but=["lock_file", "peers"])
@pytest.mark.parametrize("name", ["lock_file", "wrong_server", "peers"])
def test_the_interpreter_agrees_on_a_corrected_verdict(name):
    assert_interpreter_agrees(locate(name).read_text(encoding="utf-8"))


@pytest.mark.parametrize("chain", CHAINS)
def test_only_a_circle_frees_a_timeout_without_a_fault(checked, chain):
    *_, has_circle = CHAINS[chain]
    assert (checked(write_chain(chain)).result("fails").word == "reachable") == has_circle


@pytest.mark.not_in_ci(but=["workers", "caller"])
@pytest.mark.parametrize("chain", CHAINS)
def test_the_interpreter_agrees_on_a_chain(chain):
    assert_interpreter_agrees(write_chain(chain))


def test_a_fault_at_the_end_of_a_chain_frees_the_timeout(checked):
    report = checked(write_chain("a second worker"), "lose rpc.Call at most 1 when request == 0")
    assert report.result("fails").word == "reachable"


def test_a_call_for_which_serve_does_not_wait_frees_no_timeout(checked):
    assert checked(OWN_CALL, "crash Server at most 1").result("fails").word == "unreachable"


@pytest.mark.parametrize("lock", LOCKS)
def test_a_blocked_call_does_not_wait_for_an_unrelated_run(checked, lock):
    storage, inside, is_blocked = LOCKS[lock]
    report = checked(TWO_RUNS.format(storage=storage, inside=inside))
    assert (report.result("fails_first").word == "reachable") == is_blocked


def test_a_budget_needs_no_caller(checked):
    text = """import "std/rpc.dsm"
    use rpc: RemoteCall<Client, Server, bool, bool> { const SLOW_TIMEOUTS = 0 }
    role Client { }
    role Server { on rpc.serve(_, _) { return true } }
    invariant is_idle { Client.rpc.calls == 0 }
    """
    assert checked(text).result("is_idle").word == "holds"


def test_the_condition_of_a_row_prints_at_a_readable_size():
    (job,) = load(locate("row_mutex"))
    assert len(print_system(compile_job(job))) < 1_000_000


@pytest.mark.parametrize("holder", ROW_HOLDERS)
def test_a_declared_fault_hides_no_wait_for_a_row(checked, holder):
    serve, rival = ROW_HOLDERS[holder]
    assert checked(KEPT_ROW.format(serve=serve, rival=rival)).result("finishes").word == "violated"
