"""`cap` names the timeouts at which clients give up, and gives the class for clients that wait."""

import pytest

from dsmc import Options, Overrides, load
from dsmc.analyses.cap import cap
from dsmc.reports.commands.cap import as_data, build_document
from tests.support.common import ROOT

HANDLERS = (ROOT / "tests/data/laws/availability/any_replica.dsm").read_text()
HANDLERS = HANDLERS.replace("= false", "= true").replace(
    "read; phase := 3 }", "read; phase := 3 } # gives up"
)

#: A site ignores the first `Put`, so the timeout that resends it must stay.
THREAD = """message Put
message Get
message Ok(n: 0..1)
history h: register<0..1> = 0
role Site[2] {
  var n: 0..1 = 0
  on Put { if n == 1 { reply Ok(1) }; n := 1 }
  on Get { reply Ok(n) }
}
role User {
  process {
    begin h.write(1); send Put to Site.1
    receive { timeout { send Put to Site.1 } }
    receive {
      Ok(_) { end h.write }
      timeout { unknown h.write } # gives up
    }
    begin h.read; send Get to Site.2
    receive {
      Ok(v) from Site.2 { end h.read -> v }
      timeout { refused h.read } # gives up
    }
  }
}"""
REMOTE_CALL = """import "std/rpc.dsm"
use rpc: RemoteCall<User, Site, bool, bool> { const CALLS = 2; const RETRIES = 0 }
history h: register<bool> = false
role Site[2] {
  var value: bool = false
  on rpc.serve(_, writes) { value := value or writes; return value }
}
role User {
  process {
    begin h.write(true); let stored = rpc.call_and_wait(Site.1, true); end h.write
    begin h.read
    let got = rpc.call(Site.2, false) # gives up
    if got == none { refused h.read } else { end h.read -> got? }
  }
}"""
#: The spec, its faults, and its class as written and for clients that wait.
CASES = {
    "a timeout of a role": (HANDLERS, None, "neither", "AP"),
    "a consistent store": (HANDLERS.replace("const ACKS = 1", "const ACKS = 2"), None, "CP", "CP"),
    "other faults": (HANDLERS, "lose at most 2", "neither", "AP"),
    "two timeouts and a resend": (THREAD, None, "neither", "AP"),
    "a duration": (THREAD.replace("timeout { ref", "timeout after 2 { ref"), None, "neither", "AP"),
    "a remote call": (REMOTE_CALL, None, "neither", "AP"),
}


@pytest.fixture
def classify(spec, monkeypatch):
    monkeypatch.setattr("dsmc.analyses.cap._check_family", lambda *_: ())  # for speed
    return lambda text, faults: as_data(cap(*load(spec(text), Overrides(faults=faults)), Options()))


@pytest.mark.not_in_ci(but=["two timeouts and a resend"])
@pytest.mark.parametrize("case", CASES)
def test_the_timeouts_are_named(classify, case):
    text, faults, as_written, if_waiting = CASES[case]
    data = classify(text, faults)
    waiting = data["waiting_clients"]
    assert (data["class"], waiting["class"]) == (as_written, if_waiting)
    if as_written == if_waiting:
        assert data["summary"].endswith("waiting would not change the class")
    else:
        assert data["summary"].endswith(f"if they wait, the class is {if_waiting}")

    marked = [n for n, line in enumerate(text.splitlines(), 1) if line.endswith("# gives up")]
    assert sorted(timeout["line"] for timeout in waiting["timeouts"]) == marked


def test_a_timeout_is_not_blamed_if_no_response_would_come(classify):
    data = classify(THREAD.replace("if n == 1 { reply Ok(1) }; ", ""), None)
    assert data["waiting_clients"] is None


def test_a_partition_after_the_refusal_is_no_explanation(spec):
    text = """message Get
message Got
history h: register<0..1> = 0
role Site[3] { on Get { reply Got } }
role User {
  var waits: bool = false
  on start { waits := true; begin h.read; broadcast Get to Site }
  on Got when waits { waits := false; end h.read -> 0 }
  timeout give_up when waits { waits := false; refused h.read }
}"""
    table = cap(*load(spec(text)), Options())
    (partitioned,) = (row.during.trace for row in table.rows if row.availability)
    assert any(step.cut for step in partitioned.steps)
    assert not any("partition" in reason for reason in partitioned.reasons)
    (shown,) = build_document(table).traces
    assert not any(step.cut for step in shown.steps)
