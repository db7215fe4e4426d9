"""Protocols that depend on time or on retransmission."""


def write_leases(rng):
    """Clients that work until a deadline. Some can start again, renew it or overflow a counter."""
    end = rng.choice(
        ("ends := 0", "skip", "ends := now + 1", "uses += 1", "if uses < 1 { uses += 1 }")
    )
    code = f"ends := now + 1; receive {{ Grant {{ working: {end} }} timeout {{ skip }} }}"
    clients, horizon = rng.choice(((1, 2), (1, 2), (2, 1)))
    return f"""spec leases
message Ask
message Grant
role S {{
clock now: 0..{horizon}
var ends: 0..3 = 0
on Ask {{ if now >= ends {{ ends := now + {rng.choice("011")}; reply Grant }} }}
}}
role C[{clients}] {{
clock now: 0..{horizon}
var ends: 0..3 = 0
stable uses: 0..1 = {rng.choice("001")}
start {{ send Ask to S.1 }}
process {{ {rng.choice([code, code, f"loop {{ {code} }}"])} }}
{rng.choice(["", "", "action renew when uses == 0 { uses := 1; ends := 3 }"])}
}}
"""


def write_deadline_cycles(rng):
    """Deadlines that enable each other. A timer, a counter or a reply may end the cycle."""
    waits = ("skip", "patience := 1", "patience := backoff", "either { patience := 1 } or { skip }")
    bound, count = rng.choice(
        (
            ("true", "skip"),
            ("tries < 2", "tries += 1"),
            ("tries < 2", "tries := min(tries + 1, 2)"),
            ("tries < 2", "tries := 1 - tries"),
        )
    )
    return f"""spec deadline_cycles
message Answer
role Client[{rng.choice("112")}] {{
timer patience: 0..1 = {rng.choice("01")}
var backoff: 0..1 = {rng.choice("01")}
var tries: 0..2 = 0
var waiting: bool = false
var answered: bool = false
start {{ send Answer to self }}
deadline ask when not waiting and not answered and {bound} {{
waiting := true; {count}; {rng.choice(waits)}
}}
deadline give_up when waiting and patience == 0 {{
waiting := false; {rng.choice(("skip", "backoff := 1 - backoff", "tries := 0"))}
}}
on Answer {{ {rng.choice(("answered := true", "backoff := 0"))} }}
}}
"""


def write_quorum_cycles(rng):
    """Quorum handlers that complete each other at once. A counter or a timer may end the cycle."""
    condition, count = rng.choice(
        (
            ("true", "skip"),
            ("rounds < 2", "rounds += 1"),
            ("rounds < 2", "rounds := 1 - rounds"),
            ("left > 0", "skip"),
            ("left == 0", "left := 1"),
        )
    )
    return f"""spec quorum_cycles
network synchronous
message Ask counted
message Answer counted
role Leader {{
timer left: 0..1 = {rng.choice("01")}
var rounds: 0..2 = 0
start {{ broadcast Ask to Voter }}
on all of Answer from Voter {{ if {condition} {{ {count}; broadcast Ask to Voter }} }}
}}
role Voter[{rng.choice("12")}] {{ on 1 of Ask {{ send Answer to Leader }} }}
"""


def write_heartbeats(rng):
    """A sender with a period, and a monitor with a timer."""
    return f"""spec heartbeats
network {rng.choice(("unordered", "fifo"))} delay at most 1
message Beat
role Sender {{
timer period: 0..1 = {rng.choice("01")}
stable beats: 0..2 = 0
{rng.choice(("deadline", "deadline", "timeout"))} beat when period == 0 and beats < 2 {{
  beats += 1; send Beat to Monitor.1; period := 1
}}
}}
role Monitor {{
timer patience: 0..2 = 2
var alarmed: bool = false
on Beat {{ patience := {rng.choice("12")}; {rng.choice(("skip", "alarmed := false"))} }}
{rng.choice(("deadline", "timeout"))} alarm when patience == 0 and not alarmed {{ alarmed := true }}
}}
"""


def write_retries(rng):
    """A client that retransmits forever, so the channel is unbounded."""
    send = "send Ping to Server.1"
    retry = rng.choice((send, f"either {{ {send} }} or {{ state := 2 }}"))
    serve = rng.choice(("served := min(2, served + 1)", "served := 1; reply Pong"))
    return f"""spec retries
{"network fifo" * (rng.random() < 0.15)}
message Ping
message Pong
role Client {{
var state: 0..2 = 0
{rng.choice(("timeout", "timeout", "action"))} retry when state == 0 {{ {retry} }}
on Pong {rng.choice(("", "when state == 0"))} {{ state := 1 }}
}}
role Server {{
var open: bool = {rng.choice(("true", "false", "false"))}
var served: 0..2 = 0
on Ping {rng.choice(("", "when open", "when open"))} {{ {serve} }}
{rng.choice(("", "", "action open_up { open := true }", "timeout close when open { open := false }"))}
}}
"""


def write_sleepers(rng):
    """A holder that renews a lease in sequential code, and sleeps or times out."""
    rest = rng.choice(("sleep 1", "sleep 2", "sleep tries", "sleep 0; await open"))
    late = rng.choice(("holds := false", "holds := false; tries := 0", "tries := 2"))
    arms = [
        "Grant { holds := true }",
        f"timeout after {rng.choice(('1', '2', '3', 'tries'))} {rng.choice(('', 'when open'))} {{ {late} }}",
        rng.choice(("", "", "timeout after 1 when holds { tries := 0 }", "timeout { tries := 1 }")),
    ]
    call = f"send Renew to Store.1; receive {{ {' '.join(arms)} }}"
    code = rng.choice(
        (
            f"{call}; {rest}; holds := false",
            f"{rest}; {call}; if holds {{ sleep 1; holds := false }}",
            f"{call}; loop {{ sleep 1; holds := not holds }}",
            f"{call}; loop {{ sleep tries; holds := not holds }}",
            f"{call}; loop {{ sleep tries; if tries < 2 {{ tries += 1 }} }}",
        )
    )
    return f"""spec sleepers
network {rng.choice(("unordered", "fifo"))} {rng.choice(("", "delay at most 1", "delay at most 1"))}
message Renew
message Grant
role Holder {{
var holds: bool = false
var open: bool = {rng.choice(("true", "false"))}
stable tries: 0..2 = 1
timeout unlock when not open {{ open := true }}
{rng.choice(("punctual", "punctual", "punctual", ""))} process {{ {code} }}
}}
role Store {{
timer lease: 0..3 = {rng.choice("03")}
on Renew when lease < LIMIT + 2 {{ lease := 3; reply Grant }}
}}
const LIMIT: 0..2 = 2
"""


def write_piles(rng, rounds="3"):
    """A sender of identical messages, which pile up while the receiver is closed or cut off.

    With `rounds` empty, it never stops.
    """
    spend = rounds and "left -= 1;"
    sends = rng.choice(("", "", "send Beat(true) to Monitor.1;", "send Beat(false) to Monitor.1;"))
    answer = rng.choice(("skip", "reply Ack", "if big { reply Ack }"))
    return f"""spec piles
network {rng.choice(("unordered", "fifo"))} delay at most {rng.choice("112")}
message Beat(big: bool)
message Ack
const ENOUGH: 2..4 = {rng.choice("334")}
role Sender {{
timer period: 0..1
stable left: 0..{rounds or 1} = {rounds or 1}
var acked: bool = false
deadline beat when period == 0 and left > 0 {{
  period := 1; {spend} {sends} asking: send Beat(true) to Monitor.1
}}
on Ack {{ acked := true }}
}}
role Monitor {{
var open: bool = {rng.choice(("true", "false", "false"))}
var heard: 0..4 = 0
timeout unlock when not open {{ open := true }}
on Beat(big) when open {{ heard := min(heard + 1, ENOUGH); {answer} }}
}}
"""


def write_overflows(rng):
    """A component whose handler or deadline has a fault on some or all of its paths."""
    fault = 'drops += 1; emit fault "overflow"'
    bodies = (
        fault,
        f"if open {{ {fault} }}",
        f"if not open {{ {fault} }}",
        f"either {{ skip }} or {{ {fault} }}",
        f"either {{ require open }} or {{ {fault} }}",
    )
    is_on = rng.choice(("DROPS > 0", "DROPS in {2, 3}", "exists n in 1..3: n * 2 == DROPS"))
    steps = (
        f"on Job when drops < DROPS {{ {rng.choice(bodies)} }}",
        f"deadline shed when not shut and drops < DROPS {{ shut := true; {rng.choice(bodies)} }}",
    )
    return f"""spec overflows
network {rng.choice(("unordered", "fifo"))} delay at most 1
component Inbox {{
const DROPS = {rng.choice("0112")}
message Job
var open: bool = {rng.choice(("true", "false", "false"))}
var shut: bool = false
stable drops: 0..2 = 0
start {{ send Job to self }}
{rng.choice(("action", "timeout"))} begin_work when not open {{ open := true }}
on Job when open {{ shut := true }}
{"; ".join(rng.sample(steps, rng.choice((1, 1, 2))))}
punctual process {{ if {is_on} {{ sleep 1 }}; shut := open }}
}}
role Worker {{
use inbox: Inbox
timer limit: 0..2 = 2
var is_late: bool = false
timeout notice when limit == 0 and not inbox.shut and not is_late {{ is_late := true }}
}}
"""
