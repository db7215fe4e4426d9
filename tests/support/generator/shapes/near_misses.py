"""Protocols on the edge of a reduction's side conditions: about half of each family violates one.

Random additions to the other shapes reach these edges too, but only once in thousands of specs.
"""

from tests.support.generator.shapes.histories import broadcast
from tests.support.guarantees import GUARANTEES


def write_near_miss(rng):
    families = (
        _write_bounded_loop,
        _write_failing_handler,
        _write_failing_fault,
        _write_refused_message,
        _write_ordered_loop,
        _write_revived_request,
        _write_redelivery,
        _write_late_refusal,
        _write_rearmed_quorum,
        _write_late_overflow,
        _write_shared_queue,
        _write_calling_hook,
        _write_jumping_hook,
        _write_stored_name,
    )
    return "spec near_miss\n" + rng.choice(families)(lambda *ways: rng.choice(ways)) + "\n"


def _write_bounded_loop(either):
    """Only the state constraint ends the loop, possibly between a shared and a private step."""
    shared, private = "total += 1", either("mine += 1", "mine += 1", "mine := min(1, mine + 1)")
    body = either(f"{shared}; {private}", f"{shared}; {private}", f"{private}; {shared}")
    return f"""var total: 0..3 = 0
role P[{either(1, 1, 2)}] {{
var mine: 0..1 = 0
process {{ loop {{ {body} }} }}
}}
explore while total < {either(2, 2, 3)}"""


def _write_failing_handler(either):
    """A plain handler beside a quorum has no effect, except that it may fail."""
    return f"""message Vote(weight: 0..1) counted
role Voter[2] {{
var voted: bool = false
action vote when not voted {{ voted := true; send Vote({either(0, 0, 1)}) to Leader.1 }}
}}
role Leader {{
var elected: bool = false
on Vote(weight) {{ let share = {either("1 div weight", "1 div weight", "1 - weight")} }}
on 2 of Vote(_) when not elected {{ elected := true }}
}}"""


def _write_failing_fault(either):
    """The condition of a fault can fail, but only while a message is in flight."""
    condition = either("from == Monitor.1.leader?", "some(from) == Monitor.1.leader")
    return f"""network {either("fifo", "fifo", "unordered")}
message Beat
role Sender {{ start {{ send Beat to Monitor.1 }} }}
role Monitor {{
var leader: option<Sender> = some(Sender.1)
var beats: 0..2 = 0
action resign {{ leader := none }}
on Beat {{ beats := min(2, beats + 1) }}
}}
faults {{ {either("lose", "lose", "duplicate")} Beat at most 1 when {condition} }}
invariant few {{ Monitor.1.beats <= 2 }}"""


def _write_refused_message(either):
    """A message stays in flight, and so does the synchronous call that depends on it."""
    return f"""message Ring synchronous
message Arm
role Caller {{
var armed: bool = false
var ready: bool = false
start {{ send Arm to self }}
action prepare {{ ready := true }}
on Arm when {either("ready", "ready", "true")} {{ armed := true }}
timeout call when armed {{ {either("broadcast Ring to Phone", "send Ring to Phone.1")} }}
}}
role Phone[2] {{
var rang: bool = false
on Ring {{ rang := true }}
}}
eventually rings {{ exists p in Phone: p.rang }}"""


def _write_ordered_loop(either):
    """A loop over interchangeable nodes whose result may depend on their order."""
    value = "(if q in flagged then 2 else 1)"
    update = either(value, f"if result == 0 then {value} else result", f"max(result, {value})")
    return f"""var flagged: set<P> = {{}}
var result: 0..2 = 0
role P[{either(2, 2, 3)}] {{ action flag when flagged == {{}} {{ flagged += self }} }}
action scan when flagged != {{}} and result == 0 {{ for q in P {{ result := {update} }} }}"""


def _write_revived_request(either):
    """A request is stale until a restart or a reset lowers the server's mark."""
    handler = either(
        "when r > seen { seen := r; served += r }", "{ if r > seen { seen := r; served += r } }"
    )
    return f"""message Req(r: 1..2)
role Client {{ start {{ send Req(1) to Server.1; send Req(2) to Server.1 }} }}
role Server {{
{either("volatile", "volatile", "stable", "buffered")} seen: 0..2 = 0
stable served: seq<1..2, 2> = []
on Req(r) {handler}
}}
faults {{ restart Server at most 1{either("", " between steps")} }}
invariant ascending {{ Server.1.served != [2, 1] }}"""


def _write_redelivery(either):
    """A broadcast under duplication, with one guarantee, so that its monitor alone decides."""
    text, _, _ = broadcast(either)
    name = either(*GUARANTEES, *["no_duplication", "exactly_once"] * 3)
    return f"{text}\nguarantee {name}(h)\nfaults {{ duplicate at most 1 }}"


def _write_late_refusal(either):
    """A refusal carries the server's mark, and may arrive after the server has lowered that mark."""
    lower = either("seen := 0", "seen := 0", "seen -= 1", "skip")
    return f"""message Req(r: 1..2)
message Stale(mark: 0..2)
message Reset
role Server {{
var seen: 0..2 = 0
var closed: bool = false
on Req(r) when not closed {{ if r > seen {{ seen := r }} else {{ reply Stale(seen) }} }}
action close when seen == 2 and not closed {{ closed := true; {lower}; send Reset to Client.1 }}
}}
role Client {{
var known: 0..2 = 0
start {{ send Req(1) to Server.1; send Req(2) to Server.1 }}
var listens: bool = {either("false", "false", "true")}
on Reset {{ listens := true }}
on Stale(mark) when listens {{ known := max(known, mark) }}
}}
reachable refused {{ Client.1.known == 2 }}"""


def _write_rearmed_quorum(either):
    """A quorum disables itself and appends to a log. Another step may enable it again."""
    network, counted = either(("fifo", ""), ("fifo", ""), ("unordered", ""), ("fifo", "counted"))
    return f"""network {network}
message Vote {counted}
role Voter[2] {{
var voted: bool = false
action vote when not voted {{ voted := true; send Vote to Leader.1 }}
}}
role Leader {{
var busy: bool = false
var log: {either("seq<bool>", "seq<bool>", "seq<bool, 2>")} = []
on 2 of Vote when not busy {{ pick v in bool; busy := true; log += v }}
{either(*["action finish when busy { busy := false }"] * 3, "")}
}}
invariant logged {{ Leader.1.busy implies Leader.1.log != [] }}"""


def _write_late_overflow(either):
    """A process that never blocks, and may overflow long after an invariant has failed."""
    nodes, last = either((1, 99), (1, 99), (2, 7))  # the audit's runs end before 99
    step = either("n += 1", "n += 1", "n := (n + 1) mod 8")
    return f"""role Counter[{nodes}] {{
var n: 0..{last} = 0
process {{ loop {{ {step}; {step} }} }}
}}
invariant low {{ forall c in Counter: c.n < {either(1, 2)} }}
no deadlock"""


def _write_shared_queue(either):
    """A synchronous handler may use the FIFO queue of a process between two of its steps."""
    send = "send Item(1) to Sink.1"
    first = either(send, send, "send Call(1) to Peer.1")
    late = f"await ready; send Call(2) to {either('Peer.1', 'Peer.1', 'Peer.2')}"
    peer, other = either((late, "skip"), ("skip", late))
    return f"""network {either("fifo", "fifo", "fifo", "unordered")}
message Item(k: 1..2)
message Call(k: 1..2) synchronous
var ready: bool = false
role Sink {{
stable first: 0..2 = 0
on Item(k) from Peer.1 when first == 0 {{ first := k }}
}}
role Peer[2] {{
process {{ if self == Peer.1 {{ ready := true; {first} }} else {{ {peer} }} }}
on Call(k) {{ send Item(k) to Sink.1 }}
}}
role Other {{ process {{ {other} }} }}
invariant ordered {{ Sink.1.first != 2 }}"""


def _write_calling_hook(either):
    """A hook calls a peer's handler, which may write what the next step of the peer's process reads."""
    hook, fault = either(
        ("crash", "crash Peer.2"),
        ("crash", "byzantine Peer.2"),
        ("restart", "restart Peer.2"),
        ("restart", "outage Peer"),
    )
    return f"""message Call synchronous
var changed: bool = false
role Peer[2] {{
var mark: 0..1 = 0
var copy: 0..1 = 0
var calls: 0..1 = 0
process {{ if self == Peer.1 {{
atomic {{ changed := false; mark := 0 }}; copy := mark; changed := copy == 1
}} }}
on {hook} {{ if self == Peer.2 {{ send Call to Peer.1 }} }}
on Call {{ {either("mark", "mark", "calls")} := 1 }}
}}
faults {{ {fault} at most 1 }}
invariant unchanged {{ not changed }}"""


def _write_jumping_hook(either):
    """In a loop of a fault, one branch of a choice may end the iteration, leave the loop, or do either."""
    branch = either(
        "if not tired { seen += k; return }; throw",
        "seen += k; if not tired { return }; throw",
        "seen += k; throw",
        "if tired { throw }; seen += k",
    )
    return f"""symbols Key[{either(2, 2, 3)}]
var seen: set<Key> = {{}}
var tired: bool = false
role Worker {{
action tire when not tired {{ tired := true }}
proc visit(k: Key) {{ either {{ {branch} }} or {{ skip }} }}
on crash {{ try {{ for k in Key {{ visit(k) }} }} catch {{ skip }} }}
}}
faults {{ crash Worker at most 1 }}
invariant incomplete {{ seen != Key }}"""


def _write_stored_name(either):
    """A thread keeps a node while it waits. If that is the first node, the write looks like a reset."""
    node = either("Peer.1", "Peer.1", "Peer.2", "sender")
    return f"""message Hello
var ready: bool = false
var first: set<Peer> = {{}}
var used: set<Peer> = {{}}
role Peer[{either(2, 2, 3)}] {{ action greet when first == {{}} {{ first += self; send Hello to Host }} }}
role Host {{
on Hello from sender {{ var p: Peer = {node}; await ready; used := {{p}} }}
}}
action release when first != {{}} and not ready {{ ready := true }}
invariant related {{ used == {{}} or used {either("==", "!=")} first }}"""
