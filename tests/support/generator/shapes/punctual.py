"""Punctual threads whose statements between two waits are private, shared or timed."""

_WAITS = ("sleep 1", "sleep 1", "sleep 2", "sleep own", "await flag", "await fuse == 0")
_PRIVATE = (
    "own := 1 - own",
    "own := min(fuse, 1)",
    "fuse := 2",
    "saved := own",
    "saved := 1 - saved",
    "either { own := 0 } or { own := 1 }",
    "if flip() { fuse := 1 }",
    "match mood() { calm => { own := 1 } tense => { skip } wild => { own := 0 } }",
    "while own > 0 { own -= 1 }",
    "atomic { pick any in 0..1; own := any }",
)
_SHARED = (
    "flag := not flag",
    "flag := own == 1",
    "if flag { own := 1 }",
    "shown := own",
    "shown := 1; shown := 0",
    "assert own == 0 or not flag",
)
_MESSAGES = (
    "send Note(own) to Store.1",
    "send Note(1) to Store.1; receive { Ack(n) { own := n } timeout after 1 { skip } }",
    "send Note(0) to Store.1; receive { Ack(n) { shown := n } }",
)
_CALLS = (
    "if rpc.call(Store.1, own) == some(1) { own := 1 }",
    "let _ = rpc.call(Store.1, 1)",
    "match rpc.call(Store.1, 0) { some(n) => { shown := n } none => { own := 1 } }",
)
_RIVALS = (
    "action poke when own == 0 and not flag { own := 1; flag := true }",
    "deadline blow when fuse == 1 and not flag { flag := true }",
    "punctual process { sleep 1; shown := own }",
    "on crash { saved := own }",
)


def write_punctual(rng):
    """Workers that wait, compute, and either send messages or make remote calls."""
    has_calls = rng.random() < 0.35
    remote = _CALLS if has_calls else _MESSAGES
    is_single = rng.random() < 0.75
    nodes, threads = (1, "") if is_single else rng.choice(((2, ""), (2, ""), (1, " pool[2]")))
    kinds = rng.choices((_WAITS, _PRIVATE, _SHARED, remote), (1, 4, 2, 2), k=3 if is_single else 1)
    kinds += (_WAITS, remote, _PRIVATE) if is_single else (rng.choice((_WAITS, remote)),)
    rng.shuffle(kinds)
    code = "\n".join(map(rng.choice, kinds))
    store = "let before = value; value := n; expiry := 1;"
    if has_calls:
        bounds = f"const TIMEOUT = {rng.choice('1123')}; const DELAY = {rng.choice('0111')}"
        head = f"""import "std/rpc.dsm"
use rpc: RemoteCall<Worker, Store, 0..1, 0..1> {{
{bounds}; const CALLS = 2; const RETRIES = {rng.choice("0001")}
}}"""
        serve = (
            f"on rpc.serve(_, n) {{ {'sleep 1;' * (rng.random() < 0.1)} {store} return before }}"
        )
    else:
        order, bound = rng.choice(("unordered", "unordered", "fifo")), rng.random() < 0.8
        head = f"network {order} {'delay at most 1' * bound}\nmessage Note(n: 0..1)"
        head += "\nmessage Ack(n: 0..1)"
        serve = f"on Note(n) {{ {store} reply Ack(before) }}"
    return f"""spec punctual_workers
{head}
enum Mood {{ calm, tense, wild }}
var flag: bool = {rng.choice(("true", "false"))}
role Worker[{nodes}] {{
var own: 0..1 = 0
var shown: 0..1 = 0
stable saved: 0..1 = 0
timer fuse: 0..2 = {rng.choice("002")}
fun mood(): Mood = if fuse == 0 then calm else if own == 0 then tense else wild
atomic proc flip(): bool {{ own := 1 - own; return own == 1 }}
{rng.choice(_RIVALS) if rng.random() < 0.3 else ""}
{rng.choice(("punctual",) * 9 + ("not punctual",))} process{threads} {{
{code}
}}
}}
role Store {{
var value: 0..1 = 0
timer expiry: 0..1 = 0
{serve}
}}
"""
