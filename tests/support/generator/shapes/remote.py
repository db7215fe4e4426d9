"""Clients of a `RemoteCall` that reuse the numbers of calls or abandon them, with or without time."""

_TIMED = (
    "const TIMEOUT = 1; const DELAY = 1",
    "const TIMEOUT = 2; const DELAY = 1",
    "const TIMEOUT = 3; const DELAY = 1",
    "const TIMEOUT = 2",
    "const DELAY = 1",
)


def write_timed_calls(rng):
    """A holder that asks a store for a lease. The second call shows a late reply to the first."""
    constants = rng.choice(_TIMED) + rng.choice(("", "", "; const RETRIES = 1"))
    first, second = (f"got := rpc.call(Store.1, {request})" for request in "12")
    code = rng.choice(
        (
            f"{first}; {second}",
            f"{first}; holds := got == some(1); sleep 1; {second}; holds := false",
            f"{first}; if got == none {{ {second} }} else {{ holds := true }}",
            f"{first}; send Release to Store.1; holds := got != none",
        )
    )
    punctuality = "punctual " if rng.random() < 0.75 else ""
    return f"""spec timed_calls
import "std/rpc.dsm"
use rpc: RemoteCall<Holder, Store, 1..2, 1..2> {{ {constants} }}
message Release {rng.choice(("", "delay at most 1"))}
role Holder {{
var holds: bool = false
var got: option<1..2> = none
timeout forget when holds and got == none {{ holds := false }}
{punctuality}process {{ {code} }}
}}
role Store {{
timer lease: 0..2 = 0
var last: 0..2 = 0
on rpc.serve(client, request) {{ {rng.choice(("lease := LIMIT", "last := request"))}; return request }}
on Release {{ lease := 0; last := 0 }}
}}
const LIMIT: 0..2 = 2
"""


def write_endless_calls(rng):
    """Several callers or handlers share the numbers, so that reductions meet a renumbered message."""
    clients, threads = rng.choice(((1, 1), (1, 1), (2, 1), (1, 2)))
    options = ("", "", "; const WORKERS = 1", "; const RETRIES = 1", "; const CANCELLATIONS = 1")
    constants = rng.choice(("const ENDLESS = true",) * 3 + _TIMED[:3]) + rng.choice(options)
    first = rng.choice(
        ("got := rpc.call(Store.1, 1)",) * 3 + ("got := some(rpc.call_until_answered(Store.1, 1))",)
    )
    second = "got := rpc.call(Store.1, 2); stale := got == some(1)"
    codes = [f"{first}; if got == none {{ {second} }}"]
    if clients * threads == 1:
        codes += [f"{first}; send Release to Store.1; {second}"]
    if "TIMEOUT = 3" in constants:
        codes += [f"loop {{ {first}; sleep 1 }}"] * 2
    serve = rng.choice(("last := request", "last := max(last, request)", "await last != 2", "skip"))
    return f"""spec endless_calls
import "std/rpc.dsm"
use rpc: RemoteCall<Holder, Store, 1..2, 1..2> {{ const CALLS = 4; {constants} }}
message Release
role Holder[{clients}] {{
var got: option<1..2> = none
var stale: bool = false
{"punctual " if "TIMEOUT =" in constants else ""}process{" ask[2]" * (threads - 1)} {{ {rng.choice(codes)} }}
}}
role Store {{
var last: 0..2 = {rng.choice("02")}
on rpc.serve(client, request) {{ {serve}; return request }}
on Release {{ last := 0 }}
}}
"""


def write_call_loops(rng):
    """A client that calls until it gets the answer that it wants, so abandoned requests pile up."""
    options = ("", "", "; const SLOW_TIMEOUTS = 1")
    constants = "const ENDLESS = true; const CALLS = 3" + rng.choice(options)
    call = rng.choice(("rpc.call(Store.1, 2)", "some(rpc.call_until_answered(Store.1, 2))"))
    ask = f"got := {call}"
    client = rng.choice(
        (
            f"process {{ while got != some(2) {{ {ask} }} }}",
            f"process {{ rpc.call_and_wait(Store.1, 1); while got != some(2) {{ {ask} }} }}",
            f"timeout poll when got != some(2) {{ {ask} }}",
        )
    )
    serve = rng.choice(
        ("last := request", "last := max(last, request)", "last := min(2, last + 1)")
    )
    return f"""spec call_loops
import "std/rpc.dsm"
use rpc: RemoteCall<Holder, Store, 1..2, 0..2> {{ {constants} }}
role Holder {{
var got: option<0..2> = none
{client}
}}
role Store {{
var last: 0..2 = 0
var ready: bool = false
{rng.choice(("timeout", "timeout", "action"))} warm_up {{ ready := true }}
on rpc.serve(client, request) {{ if ready {{ {serve} }}; return last }}
}}
"""


def write_waiting_servers(rng):
    """A server that waits for a backup, which a fault may hold up, and mostly a budget of timeouts."""
    budget = rng.choice((-1, 0, 0, 0, 1))
    workers = rng.choice(("", "; const WORKERS = 1", "; const WORKERS = 1"))
    copy = "send Copy(request) to Backup.1"
    serve = rng.choice(
        (
            f"{copy}; receive {{ Copied(== request) {{ last := request }} }}",
            f"{copy}; receive {{ Copied(n) {{ last := n }} timeout {{ skip }} }}",
            f"{copy}; await copied == request",
            f"{copy}; lock turn {{ await copied != 0; last := request }}",
            f"{copy}; await true; atomic {{ require copied != 0; last := copied }}",
            f"{copy}; sleep 1; last := copied",
            "last := request",
            "lock turn { if request == 1 { lock turn { last := request } } }",
        )
    )
    handler = "" if "receive" in serve else "on Copied(n) { copied := n }"
    first, second = (f"got := rpc.call(Store.1, {request})" for request in "12")
    code = rng.choice((first, f"{first}; if got == none {{ failed := true; {second} }}"))
    fault = rng.choice(
        (
            "",
            "lose Copy",
            f"lose Copied at most 1 when n == {rng.choice('12')}",
            f"lose rpc.Reply at most 1 when number == {rng.choice('12')}",
            "lose rpc.Call at most 1 when request == 1",
            "duplicate Copy",
            "crash Backup at most 1",
            "restart Backup at most 1 between steps",
            "pause Backup at most 1",
            "partition {Store.1} | {Backup.1} at most 1 heals",
        )
    )
    start = rng.choice(("", "", "on start { require registered }", "on start { last := 1 }"))
    registers = ""
    if "registered" in start:
        registers = "on start { registered := true }"
        fault = rng.choice((fault, "crash Backup at most 1"))
    return f"""spec waiting_servers
import "std/rpc.dsm"
use rpc: RemoteCall<Holder, Store, 1..2, 0..2> {{ const SLOW_TIMEOUTS = {budget}{workers} }}
message Copy(n: 1..2)
message Copied(n: 1..2)
var registered: bool = false
role Holder {{
var got: option<0..2> = none
var failed: bool = false
process {{ {code} }}
}}
role Store {{
var last: 0..2 = 0
var copied: 0..2 = 0
var turn: mutex
on rpc.serve(client, request) {{ {serve}; return last }}
{handler}
{start}
}}
role Backup {{
{registers}
on Copy(n) {{ reply Copied(n) }}
}}
faults {{ {fault} }}
"""


def write_abandoned_calls(rng):
    """Calls that time out, by `RemoteCall` or by hand. Rare variations let a late number matter."""
    return (_write_library_calls if rng.random() < 0.4 else _write_own_calls)(rng)


def _write_library_calls(rng):
    clients, threads = rng.choice(((1, 1), (1, 1), (1, 1), (2, 1), (1, 2)))
    is_alone = clients * threads == 1
    options = ("", "const WORKERS = 1", "const WORKERS = 1", "const CALLS = 3", "const RETRIES = 1")
    first, second = (f"got := rpc.call(Store.1, {request})" for request in "12")
    codes = [
        f"{first}; if got == none {{ {second}; stale := got == some(1) }}",
        f"{first}; {first}",
    ]
    codes += [f"for i in 1..3 {{ {first} }}", f"{second}; {first}; {first}"] * is_alone
    serve = rng.choice(("last := request", "last := min(2, last + 1)", "await last != 2", "skip"))
    return f"""spec abandoned_calls
import "std/rpc.dsm"
use rpc: RemoteCall<Holder, Store, 1..2, 0..2> {{ {rng.choice(options if is_alone else options[:2])} }}
role Holder[{clients}] {{
var got: option<0..2> = none
var stale: bool = false
process{" ask[2]" * (threads - 1)} {{ {rng.choice(codes)} }}
}}
role Store {{
var last: 0..2 = 0
on rpc.serve(client, request) {{ {serve}; return {rng.choice(("request", "last"))} }}
}}
"""


def _write_own_calls(rng):
    def rarely(usual, *others):
        return rng.choice(others) if rng.random() < 0.12 else usual

    clients = rng.choice((1, 1, 2))
    top = 4 - clients
    work = rarely(
        "value := min(2, value + 1)",
        "value := min(2, id)",
        "if id == 2 { value := 1 }",
        "if id > value { value := min(2, value + 1) }",
    )
    target = rarely("c", "Client.1")
    answer = f"send Answer({rarely('id', f'min(id + 1, {top})')}, value) to {target}"
    serve = rng.choice(
        (
            f"on Ask(id) from c {{ {work}; {answer} }}",
            f"on[1] Ask(id) from c {{ {work}; {answer} }}",
            f"""var held: 0..{top} = 0
var asker: Client = Client.1
var busy: bool = false
on Ask(id) from c when not busy {{ {work}; held := id; asker := {target}; busy := true }}
timeout answer when busy {{ busy := false; send Answer(held, value) to asker; held := 0 }}
{rarely("", "action peek when held == 2 { value := 0 }", "action swap { asker := Client.1 }")}""",
        )
    )
    test = rarely("id == rid", "id <= rid", "id + 1 >= rid", "id == rid or n == 2")
    ask = f"rid += 1; send Ask({rarely('rid', 'rid - 1')}) to Server.1"
    client = rng.choice(
        (
            f"timeout ask when rid < {top} {{ {ask} }}\non Answer(id, n) when {test} {{ got := n }}",
            f"timeout ask when rid < {top} {{ {ask} }}\non Answer(id, n) {{ if {test} {{ got := n }} }}",
            f"""process {{ while rid < {top} {{ atomic {{ {ask} }}
receive {{ Answer(id, n) when {test} {{ got := n }} timeout {{ skip }} }} }} }}""",
        )
    )
    return f"""spec abandoned_requests
message Ask(id: 0..{top})
message Answer(id: 0..{top}, n: 0..2)
role Server {{
{rng.choice(("var", "stable"))} value: 0..2 = 0
{serve}
}}
role Client[{clients}] {{
{rarely("stable", "var")} rid: 0..{top} = 0
stable got: 0..2 = 0
{rarely("", "action forget when got == 0 { rid := 0; got := 1 }")}
{client}
}}
"""
