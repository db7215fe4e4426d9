"""Replicas that gossip their version forever, with a `never stuck` goal. Many of the designs are flawed.

The flaws are those that the proof by fresh messages could miss: only a fault, a plain action or an old
message leads to the goal, an old message does harm, or merged copies in a queue invent a way out.
"""

_MERGE = "version := max(version, n)"
#: What a replica does with the version `n` of another.
_RECEIPTS = (
    *[_MERGE] * 6,
    "version := n",
    f"if n == 0 and version == 1 {{ flag := true }} else if not flag {{ {_MERGE} }}",
    f"if n < version {{ flag := false }}; {_MERGE}",
    f"if flag {{ {_MERGE} }}; flag := not flag",
    f"if n < version {{ reply State(version) }} else {{ {_MERGE} }}",
    f"either {{ {_MERGE} }} or {{ flag := true }}",
    "if n == 0 and version == 1 { flag := true }; " + _MERGE,
)
_FAULTS = (
    *("", "", "", "lose", "lose at most 1", "duplicate at most 1", "pause Peer at most 1"),
    *("partition at most 1 heals", "partition at most 1", "crash Peer at most 1"),
    *("restart Peer at most 1", "restart Peer at most 1"),
)
_GOALS = (
    *["forall p in Peer: p.version == writes"] * 3,
    "forall p, q in Peer: p.version == q.version",
    "forall p in Peer where p.up: p.version == writes",
    "forall p in Peer: p.version == writes and not p.flag",
    "writes == 0 or exists p in Peer: p.flag",
)
_OWN_GOALS = ("version == writes", "forall p in Peer: version >= p.version", "not flag")


def write_convergence(rng):
    """The spec has a goal of its own, because random conditions are seldom never stuck."""
    form = rng.choice(("global", "global", "global", "in role", "in role", "guarantee"))
    has_hub = form != "guarantee" and rng.random() < 0.25
    is_small = has_hub or form == "guarantee" or rng.random() < 0.7
    top = 1 if is_small else 2

    faults = [rng.choice(_FAULTS)]
    # Under duplicates, equal messages merge, which keeps a larger design within reach of brute force.
    if "duplicate" not in faults[0] and (has_hub or top > 1 or rng.random() < 0.4):
        faults.append("duplicate")
    has_queue = form == "global" and top == 1 and not has_hub and rng.random() < 0.3
    if has_queue:
        faults = rng.choice(([], [], ["duplicate Chunk"], ["duplicate State"]))
    lines = [
        "spec convergence",
        f"message State(version: 0..{top})",
        f"var writes: 0..{top} = 0",
        _write_peer(rng, form, top, has_hub),
        f"faults {{ {'; '.join(filter(None, faults))} }}",
    ]
    if has_hub:
        lines.append(_write_hub(rng, top))
    if has_queue:
        lines.append(_write_upload(rng))
        lines.append(f"never stuck agree {{ Client.done and {_GOALS[0]} }}")
    elif form == "global":
        lines.append(f"never stuck agree {{ {rng.choice(_GOALS)} }}")
    elif form == "guarantee":
        lines += ["history b: broadcast<1..1>", "guarantee reliable(b) never stuck"]
    if "duplicate" in faults and rng.random() < 0.1:
        lines.append(f"explore while {rng.choice(('writes < 1', 'forall p in Peer: not p.flag'))}")
    return "\n".join(lines) + "\n"


def _write_peer(rng, form, top, has_hub):
    choose = rng.choice
    targets = "Hub" if has_hub else "others"
    receipt = choose(_RECEIPTS)
    write = "writes += 1; version := writes" + choose(("", "", "; flag := true"))
    if form == "guarantee":
        write += "; b.send(1); b[self].deliver(1)"
        receipt = f"if n > version {{ b.deliver(1) }}; {choose((_MERGE, _MERGE, receipt))}"
    if rng.random() < 0.2:
        write += f"; broadcast State(version) to {targets}"

    handler = choose(
        (
            *[f"on State(n) {{ {receipt} }}"] * 4,
            f"on State(n) {{ atomic {{ {receipt} }} }}",
            f"on State(n) when n > version or flag {{ {receipt} }}",
            f"process listen {{ loop {{ receive {{ State(n) {{ atomic {{ {receipt} }} }} }} }} }}",
        )
    )
    extra = choose(
        (
            *[""] * 5,
            "action repair when flag { flag := false }",
            "action copy when version < writes { version := writes }",
            "timeout forgive when flag { flag := false }",
            "on restart { version := writes }",
        )
    )
    goal = f"never stuck agree {{ {choose(_OWN_GOALS)} }}" if form == "in role" else ""
    return f"""role Peer[2] {{
{choose(("stable", "stable", "var"))} version: 0..{top} = 0
var flag: bool = false
action write when writes < {top} {{ atomic {{ {write} }} }}
{_write_gossip(rng, targets)}
{handler}
{extra}
{goal}
}}"""


def _write_gossip(rng, targets):
    head = rng.choice((*["timeout"] * 6, "fair action", "action"))
    when = rng.choice((*["true"] * 6, "flag", "version == 0", "version > 0", "self == Peer.1"))
    if rng.random() < 0.5:
        return f"{head} gossip when {when} {{ broadcast State(version) to {targets} }}"
    return f"{head} gossip(peer in {targets}) when {when} {{ send State(version) to peer }}"


def _write_upload(rng):
    """A client retries an upload on a FIFO link. The store expects a certain number of chunks."""
    chunks = "send Chunk to Store; " * rng.choice((1, 2, 2))
    return f"""message Chunk fifo
message End fifo
message Result(ok: bool) fifo
role Client {{
var busy: bool = false
var done: bool = false
timeout upload when not busy and not done {{ atomic {{ busy := true; {chunks}send End to Store }} }}
on Result(ok) {{ atomic {{ done := ok; busy := false }} }}
}}
role Store {{
var chunks: 0..2 = 0
on Chunk {{ chunks := min(chunks + 1, 2) }}
on End {{ atomic {{ reply Result(chunks == {rng.choice((1, 1, 2))}); chunks := 0 }} }}
}}"""


def _write_hub(rng, top):
    """The hub passes versions on: at once, when they are new, or on a timeout of its own."""
    tell = "broadcast State(known) to Peer"
    code = rng.choice(
        (
            f"on State(n) {{ known := max(known, n) }}\ntimeout tell when known > 0 {{ {tell} }}",
            f"on State(n) {{ if n > known {{ known := n; {tell} }} }}",
            "on State(n) { known := max(known, n); if n < known { reply State(known) } }",
        )
    )
    return f"role Hub {{\nvar known: 0..{top} = 0\n{code}\n}}"
