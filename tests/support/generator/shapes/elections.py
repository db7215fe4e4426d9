"""Protocols that choose among nodes, and protocols with Byzantine nodes."""


def write_choices(rng):
    """Workers that choose a peer or a slot, directly, conditionally or through a function."""
    fits = rng.choice(
        (
            "true",
            "forall o in Slot: load[o] >= load[k]",
            "forall o in Slot: load[o] <= load[k]",
            "load[k] < 2",
            "some(k) != last",
        )
    )
    domain = rng.choice(("Slot", "Slot", "Slot", "open"))
    choice = f"(choose k in {domain}: {fits})"
    use = rng.choice(
        (
            f"let n = {choice}",
            "let n = best()",
            f"let n = if last == none then {choice} else last?",
            f"let n = (let m = {choice}: choose j in Slot: j != m)",
            f"let n = if open != {{}} and load[best()] == 0 then best() else {choice}",
        )
    )
    test = rng.choice(("skip", "skip", "require load[n] < 2", "require n in open"))
    effect = rng.choice(("load[n] := min(2, load[n] + 1)", "load[n] := 2 - load[n]", "open -= n"))
    return f"""spec choices
symbols Slot[{rng.choice("223")}]
var load: map<Slot, 0..2>
var open: set<Slot> = {rng.choice(("Slot", "Slot", "{}"))}
var last: option<Slot> = none
fun best(): Slot = {choice}
role Worker[{rng.choice("112")}] {{
var turns: 0..2 = 0
action work when turns < 2 {{ {use}; {test}; {effect}; last := some(n); turns += 1 }}
{rng.choice(("", "action offer(k in Slot) when k not in open { open += k }"))}
{rng.choice(("", "action drain(k in Slot) when load[k] == 2 { load[k] := 1 }"))}
}}
"""


_POWERS = (
    *("",) * 4,
    "replaying",
    "from start",
    "replaying from start",
    "; byzantine Witness at most 1 from start",
)


def write_witnesses(rng):
    """Witnesses, of which some are Byzantine, report to a judge."""
    size = rng.choice((2, 2, 2, 3))
    monotone = (
        "on Claim(v) { verdict := some(v) }",
        "on Claim(v) when verdict == none { verdict := some(v) }",
        "on 2 of Claim(v) when verdict == none { verdict := some(v) }",
        "on Claim(v) when forall w in Witness: signed(Claim(v), w) { verdict := some(v) }",
        "on Claim(v) from w when signed(Claim(not v), w) { verdict := some(v) }",
    )
    others = (
        "on Claim(v) from w when not signed(Claim(not v), w) { verdict := some(v) }",
        "on Claim(v) from w { if signed(Claim(not v), w) { verdict := none } else { verdict := some(v) } }",
        "process { receive { Claim(v) { verdict := some(v) } } }",
    )
    accepts = rng.choice(monotone * 5 + others)
    shared = rng.random() < 0.05
    to = rng.choice(("send Claim(v) to Judge.1",) * 3 + ("broadcast Claim(v) to Judge",))
    return f"""spec witnesses
message Claim(v: bool) signed
{"var heard: bool = false" * shared}
{rng.choice(("", "", "", "network fifo"))}
role Witness[{size}] {{
{rng.choice(("volatile",) * 3 + ("stable",) * 2)} spoke: bool = false
action speak(v in {rng.choice(("bool", "{true}", "{true}"))}) when not spoke {{
spoke := true; {"heard := true; " * shared}{to}
}}
}}
role Judge {{
var verdict: option<bool> = none
{accepts}
}}
faults {{ byzantine Witness{rng.choice((" at most 1",) * 4 + (" at most 2", ""))} {rng.choice(_POWERS)} }}
"""
