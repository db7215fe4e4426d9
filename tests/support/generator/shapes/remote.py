"""Clients of a `RemoteCall` that reuses the numbers of calls, with or without time."""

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
    return f"""spec timed_calls
import "std/rpc.dsm"
use rpc: RemoteCall<Holder, Store, 1..2, 1..2> {{ {constants} }}
message Release {rng.choice(("", "delay at most 1"))}
role Holder {{
var holds: bool = false
var got: option<1..2> = none
timeout forget when holds and got == none {{ holds := false }}
process {{ {code} }}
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
process{" ask[2]" * (threads - 1)} {{ {rng.choice(codes)} }}
}}
role Store {{
var last: 0..2 = {rng.choice("02")}
on rpc.serve(client, request) {{ {serve}; return request }}
on Release {{ last := 0 }}
}}
"""
