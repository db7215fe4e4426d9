"""Clients that ask once for a lock. Their other messages are dead once that request is gone.

In the near misses the request can come again: after a restart, as a retry, or from a second sender. Or the
server remembers the holder elsewhere, or a value that seems to be dead is still used.
"""

#: Members of a client that send another request, or use `seen` after the client is done.
_CLIENT_MISSES = (
    "on restart { broadcast Lock to S }",
    "action again when not spent and phase == done { spent := true; broadcast Lock to S }",
    "action again when not spent and phase == asking { spent := true; broadcast Lock to S }",
    "on Deny when not spent { spent := true; reply Lock }",
    "action back when not spent and phase == done { spent := true; phase := asking }",
    "action tell when not spent and phase == done { spent := true; broadcast Put(seen) to S }",
    "fair action note when phase == done { seen := 2 }",
)
#: Members of a server that give the lock to a client without its request.
_SERVER_MISSES = (
    "action lend(c in C) when not spent { spent := true; holder := some(c) }",
    "action back when not spent { spent := true; holder := saved }",
    "on restart { holder := saved }",
)
_HAND_OVER = "on Hand(c) { holder := some(c) }"
_ONCE = "timeout hand when not spent { spent := true; SEND }"
#: The member of a second role that asks on behalf of a client, and the server's handler.
_SECOND_SENDERS = (
    ("start { broadcast Hand(C.1) to S }", _HAND_OVER),
    (_ONCE.replace("SEND", "broadcast Hand(C.1) to S"), _HAND_OVER),
    (_ONCE.replace("SEND", "broadcast Lock to S"), "on Lock from h in H { holder := some(C.1) }"),
)
_BEGINNINGS = ("on start", "action open when phase == idle", "timeout open when phase == idle")
_FINISH = "phase := done; broadcast Put(seen) to S"
#: The ways in which a client learns that it has the lock.
_GRANTS = (
    f"on Grant(v) when phase == asking {{ seen := max(seen, v); {_FINISH} }}",
    "on Grant(v) when phase == asking { seen := v }\n"
    f"timeout finish when phase == asking and seen > 0 {{ {_FINISH} }}",
    f"on all of Grant from S when phase == asking {{ seen := 2; {_FINISH} }}",
)
_UNLOCKS = (
    "on Unlock from c { if holder == some(c) { RELEASE } }",
    "on Unlock from c when holder == some(c) { RELEASE }",
)


def write_leftovers(rng):
    clients, servers = rng.choice([(1, 1)] * 5 + [(2, 1), (1, 2)])
    refusal = rng.choice(["", "else { reply Deny }"])
    save = rng.choice(["", "", "saved := holder;"])
    release = rng.choice(["holder := none", "holder := none; saved := none"])
    helper, helped = rng.choice([("", "")] * 9 + list(_SECOND_SENDERS))
    second_role = f"role H {{\nstable spent: bool = false\n{helper}\n}}" if helper else ""
    return f"""spec leftovers
{"network fifo" * (rng.random() < 0.25)}
enum Phase {{ idle, asking, done }}
message Lock
message Grant(v: 1..2)
message Deny
message Put(v: 0..2)
message Unlock
message Hand(c: C)
role C[{clients}] {{
{rng.choice(["stable", "stable", "volatile"])} phase: Phase = idle
var seen: 0..2 = 0
stable spent: bool = false
{rng.choice(_BEGINNINGS)} {{ phase := asking; broadcast Lock to S }}
{rng.choice(_GRANTS)}
timeout quit when phase == asking {{ phase := done; broadcast Unlock to S }}
{rng.choice([""] * 10 + list(_CLIENT_MISSES))}
}}
role S[{servers}] {{
var holder: option<C> = none
stable saved: option<C> = none
stable value: 0..2 = 0
stable spent: bool = false
on Lock from c in C {{
  if holder == none {{ holder := some(c); {save} reply Grant(if value == 1 then 2 else 1) }} {refusal}
}}
on Put(v) from c {{ if holder == some(c) {{ value := v; {release} }} {refusal} }}
{rng.choice(_UNLOCKS).replace("RELEASE", release)}
{rng.choice(["", "timeout expire when holder != none { holder := none }"])}
{rng.choice([""] * 6 + list(_SERVER_MISSES))}
{helped}
}}
{second_role}
"""
