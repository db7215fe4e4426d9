"""Designs that can be written in several ways get the same verdict in each, also from the interpreter."""

import pytest

from dsmc.checker.api import Options, check, compile_job, load
from dsmc.checker.checkpoints.corrections import list_corrections
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

pytestmark = pytest.mark.verdicts


@pytest.fixture
def decide(checked):
    def run(text, name):
        with open_text(text) as sample:
            outcome = compare(sample)
        assert outcome.agrees, f"{outcome}\n{text}"
        return checked(text).result(name).word

    return run


# ---------------------------------------------------------------- names that alternatives bind

WALKER = """message Edge(ends: (0..1, 0..1))
role Map { on start { send Edge((0, 1)) to Walker } }
role Walker {
  var spot: 0..1 = 0
  var seen: option<0..1> = none
  var m: mutex
  fun here(): 0..1 = spot
  CODE
}
quiescent sees_one { Walker.seen == some(1) }
"""
EDGE, MOVE = "Edge((self.spot, other) | (other, self.spot))", "spot := other; seen := some(other)"
WALKS = [
    f"on {EDGE} {{ {MOVE} }}",
    f"on {EDGE} when other == 1 {{ {MOVE} }}",
    f"on {EDGE} {{ lock m {{ {MOVE} }} }}",
    f"on Edge((here(), other) | (other, here())) {{ {MOVE} }}",
    f"process {{ receive {{ {EDGE} {{ {MOVE} }} }} }}",
    "process { var k: 0..1 = 0\n"
    "receive { Edge((== k, other) | (other, == k)) { k := other; seen := some(other) } } }",
    f"timer left: 0..1\non Edge((self.left, other) | (other, self.left)) {{ left := 1; {MOVE} }}",
    f"on Edge(ends) {{ match ends {{ (0, other) | (other, 0) => {{ {MOVE} }} else => {{ skip }} }} }}",
    "process { var k: 0..1 = 0\nreceive { 1 of Edge((== k, other) | (other, == k)) as all_seen {\n"
    "k := 1; for one in all_seen { seen := some(one) } } } }",
]


@pytest.mark.parametrize("code", WALKS)
def test_a_name_from_alternatives_keeps_its_value(decide, code):
    assert decide(WALKER.replace("CODE", code), "sees_one") == "holds"


# ---------------------------------------------------------------- members of a group

GROUP = """const FIXED = false
message Event
history h: HISTORY
role Publisher { on start { FIRST; send Event to Subscriber } }
role Subscriber {
  var m: mutex
  proc take() { EVENT }
  CODE
}
guarantee NAME(h)
"""
GROUPS = {
    "reliable": ("broadcast<0..0>", "h.send(0); h.deliver(0)", "h.deliver(0)"),
    "convergent": ("replicas<0..0, 0..1>", "h.apply(0); h.show(1)", "h.apply(0); h.show(1)"),
}
TURNED_OFF = [
    "on Event { if FIXED { take() } }",
    "on Event { lock m { if FIXED { take() } } }",
    "process { receive { Event when FIXED { take() } Event { skip } } }",
    "punctual process { receive { Event { skip } timeout after 1 when FIXED { take() } } }",
    "process { receive { Event { if not FIXED { stop } } }; take() }",
]


def write_group(name, code):
    history, first, event = GROUPS[name]
    text = GROUP.replace("HISTORY", history).replace("FIRST", first).replace("EVENT", event)
    return text.replace("NAME", name).replace("CODE", code)


@pytest.mark.parametrize("code", TURNED_OFF)
@pytest.mark.parametrize("name", GROUPS)
def test_a_constant_removes_no_role_from_a_group(decide, name, code):
    assert decide(write_group(name, code), name) == "violated"


@pytest.mark.parametrize(
    ("history", "event", "other"),
    [
        ("broadcast<0..0>", "h.send(0)", "h.deliver(0)"),
        ("replicas<0..0, 0..1>", "h.request", "h.apply(0)"),
    ],
)
def test_a_constant_does_not_change_who_must_respond(decide, history, event, other):
    text = f"""const FIXED = false
    message Event
    history h: {history}
    role Asker {{ process {{ {event}; send Event to Other; if FIXED {{ {other} }} }} }}
    role Other {{ on Event {{ {other} }} }}
    guarantee available(h)"""
    assert decide(text, "available") == "violated"


# ---------------------------------------------------------------- sequences in buffered variables

BROKER = """type Log = seq<bool, 2>
record File { size: 0..1 = 0, log: Log = [] }
enum Slot { free, used(log: Log) }
role Broker {
  buffered disk: TYPE
  ghost found: bool = false
  on start { WRITE }
  on restart { found := TEST }
}
faults { restart Broker at most 1 without torn writes }
invariant only_synced { not Broker.found }
"""
#: The type, the code before the crash, the test after it, and whether that can be true.
DISKS = [
    ("map<0..1, Log>", "disk[0] += true", "disk[0] == [true]", True),
    (
        "map<bool, Log>",
        "disk[false] += true; disk[true] += true",
        "disk[false] != disk[true]",
        True,
    ),
    ("map<bool, map<bool, Log>>", "disk[true][false] += true", "disk[true][false] != []", True),
    ("File", "disk.log += true; disk.log += false", "disk.log == [true]", True),
    ("File", "disk := File(1, [true])", "disk == File(0, [true])", True),
    ("File", "disk.log += true; disk.size := 1", "disk.size == 1", False),
    (
        "map<bool, File>",
        "disk[true].log += true; disk[true] := File()",
        "disk[true].log != []",
        True,
    ),
    ("(bool, Log)", "disk := (true, [true])", "disk == (false, [true])", True),
    ("option<Log> = some([])", "disk := some([true]); disk := none", "disk == some([true])", True),
    ("option<Log>", "disk := some([true])", "disk != none", False),
    ("Slot = used([])", "disk := used([true])", "disk == used([true])", True),
    (
        "partial_map<bool, Log>",
        "disk[true] := []; sync; disk[true] += true",
        "disk.get(true) == some([true])",
        True,
    ),
    ("File = File(0, [true])", "disk.log := [false, false]", "disk.log != [true]", False),
]


def write_broker(of, write, test):
    return BROKER.replace("TYPE", of).replace("WRITE", write).replace("TEST", test)


@pytest.mark.parametrize(("of", "write", "test", "survives"), DISKS)
def test_appends_may_survive_at_any_depth(decide, of, write, test, survives):
    assert (decide(write_broker(of, write, test), "only_synced") == "violated") == survives


def test_the_c_engine_keeps_nested_appends(spec):
    of = "map<bool, option<File>> = [k: some(File()) for k in bool]"
    (job,) = load(
        spec(write_broker(of, "disk[true] := some(File(1, [true]))", "disk[true]?.log != []"))
    )
    assert check(job, Options(engine="c", threads=1)).result("only_synced").word == "violated"


# ---------------------------------------------------------------- steps of a component's server

LATE_COMMIT = """import "std/database.dsm"
use db: Database<bool, bool> { const DISCONNECTS = 1 }
ghost paid: bool = false
role Worker { process {
  try { db.begin(); db.write(true, true); on commit { paid := true }; db.commit() } catch { skip }
} }
faults { FAULT Worker at most 1 }
transition still { old(Worker.up) or db.rows == old(db.rows) or paid == old(paid) }
"""
LATE_COPY = """import "std/queue.dsm"
use q: Queue<Worker, bool> { const TIMEOUTS = 0; const CAPACITY = 2 }
role Worker { on start { q.publish(true) }
  on q.deliver(_) { skip } }
faults { crash Worker at most 1; duplicate q at most 1 }
transition still { old(Worker.up) or q.items() == old(q.items()) }
"""
SERVER = """component Server {
  shared var done: bool = false
  shared timeout finish when not done { done := true }
}
role Client { use s: Server }
faults { FAULT Client at most 1 }
eventually finishes { s.done }
"""
STARTING = f"""{SERVER.partition("role")[0]}
role Client {{ use s: Server; var begun: bool; on start {{ begun := true }} }}
invariant no_early_end {{ Client.begun or not s.done }}
"""


@pytest.mark.not_in_ci(but=["text2"])
@pytest.mark.parametrize(
    "text",
    [LATE_COMMIT.replace("FAULT", "crash"), LATE_COMMIT.replace("FAULT", "restart"), LATE_COPY],
)
def test_a_server_outlives_its_only_client(decide, text):
    assert decide(text, "still") == "violated"


@pytest.mark.parametrize("fault", ["crash", "pause", "slow"])
def test_a_shared_timeout_needs_no_running_node(decide, fault):
    assert decide(SERVER.replace("FAULT", fault), "finishes") == "holds"


@pytest.mark.parametrize("kind", ["timeout finish", "fair action finish(k in bool)"])
def test_clients_that_keep_restarting_do_not_starve_a_shared_step(decide, kind):
    text = SERVER.replace("FAULT Client at most 1", "restart Client; restart Other")
    text = text.replace(
        "role Client { use s: Server }", "use s: Server\nrole Client[2] {}\nrole Other {}"
    )
    assert decide(text.replace("timeout finish", kind), "finishes") == "holds"


@pytest.mark.parametrize("fault", ["crash", "outage"])
def test_no_crash_of_a_client_interrupts_a_shared_step(decide, fault):
    text = SERVER.replace("FAULT", fault).replace("done := true", "done := true; done := false")
    assert decide(text + "invariant whole { not s.done }", "whole") == "holds"


def test_a_shared_step_need_not_wait_until_a_client_starts(decide):
    assert decide(STARTING, "no_early_end") == "violated"


def test_a_shared_step_that_names_its_node_needs_it(decide):
    text = SERVER.replace("FAULT", "crash").replace("not done", "not done and self in Client")
    assert decide(text, "finishes") == "violated"


def test_a_delivery_times_out_while_its_consumer_is_paused(checked):
    report = checked("""import "std/queue.dsm"
    use q: Queue<Worker, bool> { const CAPACITY = 1 }
    role Worker { on start { q.publish(true) }
      on q.deliver(_) { skip } }
    faults { pause Worker at most 1 }
    scenario expires { ...; pause Worker; Worker.q.time_out }""")
    assert report.result("expires").word == "possible"


def test_a_scenario_names_a_late_step_by_its_client(checked):
    text = LATE_COMMIT.replace("FAULT", "crash") + "scenario late { ...; Worker.db.run_late }"
    assert checked(text).result("late").word == "possible"


# ---------------------------------------------------------------- clients that repeat operations

READER = """history h: register<bool> = false
role Reader {
  var value: bool = false
  atomic proc ask() { begin h.read; end h.read -> value }
  process { loop { CODE } }
}
guarantee linearizable(h)
"""
READ = "begin h.read; end h.read -> value"
LOOPS = [
    (READ, "holds"),
    (f"atomic {{ {READ} }}", "holds"),
    (f"atomic {{ atomic {{ {READ} }} }}", "holds"),
    ("ask()", "holds"),
    ("try { again: ask() } catch { skip }", "holds"),
    ("either { ask() } or { await value }", "holds"),
    ("atomic { begin h.read; let seen = value; end h.read -> seen }", "holds"),
    (
        "atomic { begin h.read; var seen = true; seen := value; require not seen; end h.read -> seen }",
        "holds",
    ),
    ("atomic { begin h.write(false); value := false; end h.write }", "holds"),
    ("atomic { for k in 0..1 { ask() } }", "holds"),
    ("atomic { pick k in bool; ask() }", "holds"),
    ("atomic { pick k in bool; skip }", "violated"),
    ("atomic { await not value; ask() }", "holds"),
    ("atomic { await value; ask() }", "violated"),
    ("atomic { ask(); require value }", "violated"),
    ("atomic { if value { ask() } }", "violated"),
]


@pytest.mark.parametrize(("code", "verdict"), LOOPS)
def test_a_client_that_repeats_operations_is_not_deadlocked(decide, code, verdict):
    assert decide(READER.replace("CODE", code), "no_deadlock") == verdict


# ---------------------------------------------------------------- saved work


@pytest.mark.parametrize(
    ("text", "names"),
    [
        (WALKER.replace("CODE", WALKS[0]), ["rebound-alternative"]),
        (write_group("reliable", TURNED_OFF[1]), ["dropped-member"]),
        (write_group("reliable", "on Event { take() }"), []),
        (write_broker(*DISKS[0][:3]), ["nested-log"]),
        (write_broker("Log", "disk += true", "false"), []),
        (SERVER.replace("FAULT", "crash"), ["stalled-server"]),
        (SERVER.replace("FAULT", "pause"), ["stalled-server"]),
        (STARTING, []),
        (READER.replace("CODE", "ask()"), ["atomic-repetition"]),
        (READER.replace("CODE", READ), []),
    ],
    ids=range(10),
)
def test_saved_work_is_corrected(spec, text, names):
    (job,) = load(spec(text))
    assert [one.name for one in list_corrections(job, compile_job(job))] == names
