"""Processes that cannot block or nearly so, and callers whose guards read the messages in flight."""

_QUORUM = "receive {{ quorum of Answer(v) from Server as votes {{ {} }} timeout {{ skip }} }}"
_PASSABLE = (
    _QUORUM.format("if exists n in votes: n != got { got := 2 }"),
    _QUORUM.format("if got == 0 and 1 in votes { got := 1 }"),
    "atomic { pick n in 1..2; got := n }",
    "atomic { pick n in 0..2 where n != got; got := n }",
    "if advance() { got := 0 }",
    "atomic { either { require got == 0; got := 1 } or { require got > 0 } }",
    "receive { Answer(v) { got := v } timeout when got < 1 { got := 1 } timeout when got > 0 { skip } }",
    "while got < 2 { got += 1 }",
)
_NEAR_MISSES = (
    _QUORUM.format("await got in votes"),
    "atomic { pick n in 0..2 where n < got; got := n }",
    "atomic { either { require got == 0 } or { got := 0; require got != 0 } }",
    "atomic { if got == 1 { require advance() == false } }",
    "receive { Answer(v) { got := v } timeout when got < 1 { skip } timeout when got > 1 { skip } }",
    "loop { got := min(2, got + 1) }",
)


def write_waits(rng):
    statements = rng.sample(_PASSABLE, 2)
    if rng.random() < 0.5:
        statements[1] = rng.choice(_NEAR_MISSES)
    clients, threads = rng.choice(((1, ""), (2, ""), (1, " ask[2]")))
    return f"""spec waits
message Ask
message Answer(value: 0..2)
role Server {{
on Ask {{ reply Answer(1) }}
}}
role Client[{clients}] {{
var got: 0..2 = 0
atomic proc advance(): bool {{ got := min(2, got + 1); return got == 2 }}
process{threads} {{ broadcast Ask to Server; {"; ".join(statements)} }}
}}
"""


def write_persistent_calls(rng):
    clients, threads = rng.choice(((1, ""), (1, ""), (2, ""), (1, " ask[2]")))
    call = "mine := rpc.call_until_answered(Store.1, 1)"
    after = rng.choice(("mine := min(2, mine + 1)", "send Ask to Store.1", "got := 1; mine := got"))
    return f"""spec persistent_calls
import "std/rpc.dsm"
use rpc: RemoteCall<Holder, Store, 1..2, 0..2> {rng.choice(("", "", "{ const WORKERS = 1 }"))}
message Ask
role Holder[{clients}] {{
var got: 0..2 = 0
process{threads} {{ var mine: 0..2 = 0; {call}; {after}; if mine > 0 {{ got := mine }} }}
}}
role Store {{
var last: 0..2 = 0
on rpc.serve(client, request) {{ let total = min(2, last + request); last := total; return total }}
on Ask {{ last := 1 }}
}}
"""
