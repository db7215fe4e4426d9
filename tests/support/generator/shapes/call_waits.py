"""Remote calls that wait for locks, rows and further calls, or whose numbers a fault can alter.

These shapes attack the rule of `SLOW_TIMEOUTS` and the reuse of call numbers. They have their own faults.
"""

from tests.support.generator.draft import STORAGE_CLASSES

_FAULTS_OF_SERVER = (
    "restart {} at most 1 between steps",
    "restart {} at most 1",
    "outage {} at most 1 between steps",
    "crash {} at most 1 between steps",
    "pause {} at most 1",
    "slow {} at most 1",
    "omit send {} at most 1",
    "byzantine {} at most 1",
    "lose rpc.Reply at most 1",
    "lose rpc.Call",
    "duplicate rpc.Call at most 1",
    "partition at most 1",
)


def write_locking_servers(rng):
    """Runs of `serve` that share locks or rows. A crash may leave a lock held, and two runs may deadlock."""
    take_row = "db.begin(); db.write(1, true); {} db.commit()"
    serve = rng.choice(
        (
            "lock a { skip }",
            "lock a { skip }",
            "if is_first { lock a { skip } }",
            "lock a { if is_first { lock a { skip } } }",
            "lock b shared { if is_first { lock b { skip } } }",
            "lock a { send Note to Other.1 }",
            "lock a { skip }; if is_first { throw }",
            "db.write(1, is_first)",
            f"if is_first {{ {take_row.format('lock a { skip };')} }} "
            "else { lock a { db.write(1, false) } }",
        )
    )
    database = 'import "std/database.dsm"\nuse db: Database<1..1, bool>' if "db." in serve else ""
    locks = f"{rng.choice(STORAGE_CLASSES)} a: mutex\n{rng.choice(STORAGE_CLASSES)} b: rwlock"
    is_top_level = rng.random() < 0.15
    top_locks, own_locks = ("var a: mutex\nvar b: rwlock", "") if is_top_level else ("", locks)
    ask = "failed := rpc.call(Store.1, {}) == none"
    client = rng.choice(
        (
            f"process {{ {ask.format('true')} }}",
            f"process {{ rpc.call(Store.1, true); {ask.format('false')} }}",
            f"process ask[2] {{ {ask.format('ask == 0')} }}",
        )
    )
    faults = (
        *(fault.format("Store") for fault in _FAULTS_OF_SERVER),
        *["restart Store at most 1 between steps"] * 5,
        *["crash Other at most 1 between steps"] * 3,
        "restart Store at most 1 when self.a.holder != none" if not is_top_level else "",
        "",
    )
    hook = rng.choice(("", "", "on restart { restarted := true }", "on start { skip }"))
    workers = rng.choice((1, 2, 2, 3)) if "ask[2]" in client else 1
    return f"""spec locking_servers
import "std/rpc.dsm"
{database}
use rpc: RemoteCall<Holder, Store, bool, bool> {{ const SLOW_TIMEOUTS = 0; const WORKERS = {workers} }}
message Note {rng.choice(("", "synchronous")) if "Note" in serve else ""}
var restarted: bool = false
{top_locks}
role Holder {{
var failed: bool = false
{client}
}}
role Store {{
{own_locks}
{hook}
on rpc.serve(_, is_first) {{ {serve}; return true }}
}}
role Other {{
on Note {{ skip }}
}}
faults {{ {rng.choice(faults)} }}
"""


def write_calling_peers(rng):
    """Two peers that call each other, from a process and from `serve`. The calls may wait in a circle."""
    other = "if self == Peer.1 then Peer.2 else Peer.1"
    back = rng.choice(("rpc.call(caller, false)", "rpc.call_and_wait(caller, false)"))
    serve = rng.choice(
        (
            "skip",
            f"if is_first {{ {back} }}",
            f"if is_first {{ {back} }}",
            f"lock turn {{ if is_first {{ {back} }} }}",
            "lock turn { skip }",
            f"if is_first {{ {back} }} else {{ throw }}",
            f"if is_first {{ {back} }} else {{ lock turn {{ lock turn {{ skip }} }} }}",
        )
    )
    ask = f"failed := rpc.call({other}, true) == none"
    if "turn" in serve and rng.random() < 0.5:
        ask = f"lock turn {{ {ask} }}"
    fault = rng.choice(_FAULTS_OF_SERVER).format("Peer.2") if rng.random() < 0.4 else ""
    fault = fault.replace("outage Peer.2", "outage Peer")
    is_small = not fault and (serve.count("rpc") == 0 or rng.random() < 0.3)
    if not (is_small or serve == "skip"):
        ask = f"if self == Peer.1 {{ {ask} }}"
    workers = "" if serve == "skip" else f"; const WORKERS = {rng.choice((1, 1, 2))}"
    return f"""spec calling_peers
import "std/rpc.dsm"
use rpc: RemoteCall<Peer, Peer, bool, bool> {{ const SLOW_TIMEOUTS = 0{workers} }}
role Peer[2] {{
var failed: bool = false
{rng.choice(STORAGE_CLASSES)} turn: mutex
process {{ {ask} }}
on rpc.serve(caller, is_first) {{ {serve}; return true }}
}}
faults {{ {fault} }}
"""


def write_nested_calls(rng):
    """A front end that passes a call on. It may also call the back end for a purpose of its own."""
    inner = rng.choice(("rpc.call(Store.1, true)", "rpc.call_and_wait(Store.1, true)"))
    own = rng.choice(("", "process { rpc.call(Store.1, false) }"))
    serve = rng.choice(("skip", "skip", "await is_open", "if not is_first { throw }"))
    fault = rng.choice((*_FAULTS_OF_SERVER, "", "", "lose rpc.Call at most 1 when not request"))
    return f"""spec nested_calls
import "std/rpc.dsm"
use api: RemoteCall<Holder, Front, bool, bool> {{ const SLOW_TIMEOUTS = 0; const WORKERS = 1 }}
use rpc: RemoteCall<Front, Store, bool, bool> {{ const SLOW_TIMEOUTS = {rng.choice((-1, 0, 0))} }}
role Holder {{
var failed: bool = false
process {{ failed := api.call(Front.1, true) == none }}
}}
role Front {{
on api.serve(_, _) {{ {inner}; return true }}
{own}
}}
role Store {{
var is_open: bool = false
{"timeout open when not is_open { is_open := true }" if "await" in serve else ""}
on rpc.serve(_, is_first) {{ {serve}; return true }}
}}
faults {{ {fault.format("Store")} }}
"""


def write_altered_numbers(rng):
    """A client makes two calls, perhaps to two servers. A fault may give a message the other's number."""
    second = rng.choice(("Store.1", "Store.2"))
    fault = rng.choice(
        (
            *["corrupt rpc.Call at most 1"] * 2,
            "corrupt rpc.Reply at most 1",
            "byzantine Store.2 at most 1 forging",
            "byzantine Store.2 at most 1",
            "duplicate rpc.Call at most 1",
            "restart Holder at most 1 between steps",
        )
    )
    if second == "Store.2" and "Store.2" not in fault:
        fault += "; crash Store.2 at most 1 between steps"
    budget = rng.choice((-1, 0, 0))
    return f"""spec altered_numbers
import "std/rpc.dsm"
use rpc: RemoteCall<Holder, Store, 0..0, bool> {{ const SLOW_TIMEOUTS = {budget}; const CALLS = 4 }}
var is_set: bool = false
role Holder {{
var stale: bool = false
process {{ rpc.call(Store.1, 0); is_set := true; stale := rpc.call({second}, 0) == some(false) }}
}}
role Store[2] {{
on rpc.serve(_, _) {{ return is_set }}
}}
faults {{ {fault} }}
"""


def write_kept_rows(rng):
    """`serve` needs a row that an idle worker, or a thread that never waits, may hold without a fault."""
    serve, rival = rng.choice(
        (
            ("if is_first { db.begin() }; db.write(1, true)", ""),
            ("db.begin(); db.write(1, true); db.commit()", ""),
            ("db.write(1, true)", "process { db.begin(); db.claim(true) }"),
            ("db.write(1, true)", "process { db.begin(); db.claim(true); db.commit() }"),
        )
    )
    first = "" if rival else "rpc.call(Store.1, true);"
    fault = rng.choice(("lose rpc.Reply at most 1", "pause Store at most 1", "slow Holder"))
    return f"""spec kept_rows
import "std/rpc.dsm"
import "std/database.dsm"
use rpc: RemoteCall<Holder, Store, bool, bool> {{ const SLOW_TIMEOUTS = 0 }}
use db: Database<1..1, bool>
init {{ db.rows[1] := true }}
role Holder {{
var failed: bool = false
process {{ {first} failed := rpc.call(Store.1, false) == none }}
}}
role Store {{
on rpc.serve(_, is_first) {{ {serve}; return true }}
{rival}
}}
faults {{ {fault} }}
"""
