"""Request/reply protocols with rounds, and votes for quorums.

Most have messages that become stale. Many also have a way to revive one: a round that goes back, a volatile
variable, a second handler for the same message.
"""

SERVERS = (
    "on Req(r) { if r > seen { seen := r; reply Ack(r, value) } }",
    "on Req(r) when r > seen { seen := r; reply Ack(r, value) }",
    "on Req(r) { if r >= seen { seen := r; reply Ack(r, value); value := 1 } }",
    "on Req(r) { if r < seen { reply Nack(seen); return }\n seen := r; reply Ack(r, value) }",
    "on Req(r) { if r > seen { seen := r; reply Ack(r, value) } else { reply Nack(r) } }",
    "on Req(r) { seen := max(seen, r); reply Ack(seen, value) }",
    "on Req(r) { reply Ack(r, value) }",
    "on Req(r) when r <= seen { reply Nack(seen) }\non Req(r) when r > seen { seen := r; reply Ack(r, 1) }",
    "on Req(r) { if r != seen { seen := r; reply Ack(r, value) } }",
    "on Req(r) { either { reply Ack(r, 0) } or { require r > seen; seen := r; reply Ack(r, 1) } }",
    "on Req(r) when seen == 0 { seen := 1; reply Ack(r, 0); reply Ack(1, 1) }",
    "on Req(r) { assert r >= seen; if r > seen { seen := r; reply Ack(r, value) } }",
)
SERVER_EXTRAS = (
    "action flip when value == 0 { value := 1 }",
    "action forget when value == 0 and seen > 0 { value := 1; seen := 0 }",
)
REJECTED = (
    "on Nack(r) { skip }",
    "on Nack(r) { if r == round and phase == 1 { phase := 0 } }",
    "on Nack(r) when r > round { round := r }",
    "on Nack(r) { got := r }",
)
CLIENT_EXTRAS = (
    "on Ack(r, v) when r < round { skip }",
    "on Ack(r, v) when phase == 2 and not once { once := true; got := v }",
    "on 1 of Ack(_, 1) from S when not once { once := true }",
    "action back when round == 2 and not once { once := true; round := 1 }",
    "action reopen when phase == 2 and not once { once := true; phase := 1 }",
    "timeout resend when phase == 1 and not once { once := true; broadcast Req(round) to S }",
    "timeout give_up when phase == 1 { phase := 0 }",
)
SECOND_QUORUMS = (
    "on 1 of Ack(_, v) from S when not once { once := true; got := v + 1 }",
    "on 2 of Ack(self.round, _) from S when got < 3 { got := 3 }",
    "on 2 of Ack(r, v) from S { if not once { once := true; got := r + v } }",
    "on 1 of Ack(r, _) from S when r > got { got := r }",
    "on 2 of Ack(_, _) from S { once := true }",
    "on 2 of Ack(self.round, _) from S when false { got := 3 }",
)
#: Using `v` makes a quorum wait for equal values.
AGREED = ("v + 1", "v + round", "min(3, v + votes.len)", "min(3, got + v + 1)")
RESULTS = ("max(w for w in votes)", "min(3, sum(w for w in votes))", "votes.len", "round", "1")


def write_rounds(rng):
    """Clients that ask servers, once per round."""
    servers, clients, rounds = rng.choice(
        [(2, 1, 1)] * 3 + [(1, 1, 2)] * 3 + [(2, 1, 2), (1, 2, 1)]
    )
    fifo = rng.random() < 0.25
    is_process = rng.random() < 0.4
    counted = rng.random() < (0.05 if is_process else 0.3)
    mixed = rng.random() < 0.08
    server = rng.choice(SERVERS)

    def declare(*variables):
        return [f"{rng.choice(['stable', 'stable', 'volatile'])} {v}" for v in variables]

    lines = [
        "spec rounds",
        "network fifo" * fifo,
        "message Req(r: 0..2)\nmessage Nack(r: 0..2)",
        "message Ack(r: 0..2, v: 0..1)" + " counted" * counted,
        f"role S[{servers}] {{",
        *declare("seen: 0..2 = 0", "value: 0..1 = 0"),
        server,
        # With a second role on each end, the ends of an `Ack` have the type `Node`.
        "on Ack(r, v) when r == 0 { value := v }" * mixed,
        *rng.sample(SERVER_EXTRAS, rng.random() < 0.25),
        f"}}\nrole C[{clients}] {{",
        *declare("round: 0..2 = 0", "phase: 0..2 = 0", "got: 0..3 = 0", "heard: set<S> = {}"),
        "stable once: bool = false",
        *(_process if is_process else _handlers)(rng, rounds, servers),
        *rng.sample(SECOND_QUORUMS, counted and not is_process and rng.random() < 0.7),
        *rng.sample(CLIENT_EXTRAS, rng.choice([0, 0, 1] if is_process else [0, 1, 1, 2])),
        "action echo when not once { once := true; send Ack(0, 1) to S.1 }" * mixed,
        *rng.sample(REJECTED, "Nack" in server),
        "}",
    ]
    text = "\n".join(lines) + "\n"
    if "minus heard" in text:  # the votes then include their senders
        return text.replace("(w for", "(w.1 for").replace("w == 1", "w.1 == 1")
    return text


def write_voting(rng, fifo=0.35):
    """Two or three voters, some of which vote twice, and a learner with one or two quorums."""
    voters, is_process = rng.choice([2, 2, 2, 3]), rng.random() < 0.3
    counted = rng.random() < (0.1 if is_process else 0.7)
    notes = rng.random() < 0.4
    votes = [
        f"send Ack({rng.choice('112')}, {rng.choice('0vv')}) to C.1"
        for _ in range(rng.choice((1, 1, 4 - voters)))
    ] + ["send Note to C.1"] * notes
    rng.shuffle(votes)

    def quorum():
        return f"{rng.choice('1222')} of Ack({rng.choice(['_', '_', '1', 'self.round'])}, v) from S as votes"

    result = rng.choice([*AGREED, "v + 1", "1"])
    if is_process:
        receive = f"receive {{ {quorum()} {{ got := {result} }}\n{rng.choice(['', 'timeout { skip }'])} }}"
        again = rng.choice(["", f"receive {quorum()} {{ phase := 1 }}"])
        code = rng.choice(
            [
                f"{receive}\n{again}",
                f"while round < 2 {{ round := min(2, round + 1)\n{receive} }}",
                f"while phase < 2 {{ phase := min(2, phase + 1)\n{receive} }}",
            ]
        )
        if "Ack(self.round" in receive and not code.startswith("while round"):
            code = f"for turn in 1..2 {{ {receive.replace('Ack(self.round', 'Ack(== turn')} }}"
        parts = [f"process {{\n{code}\nlast: skip }}"]
    else:
        guard = rng.choice(
            ["when phase < 2"] * 3 + ["", "when v >= got", "when once and phase < 2"]
        )
        picky = "require votes.len == 2; " * (rng.random() < 0.1)
        parts = [f"on {quorum()} {guard} {{ {picky}phase := 2; got := {result} }}"]
        if rng.random() < 0.2:  # it can fire again whenever its guard is reset
            parts = [f"on {quorum()} when not once {{ once := true; got := min(3, got + 1) }}"]
            parts.append("action rearm when once { once := false }")
        parts += rng.sample(SECOND_QUORUMS, rng.random() < (0.8 if counted else 0.2))
    extras = [one for one in CLIENT_EXTRAS if "Req" not in one] + [
        "action advance { round := 2 }"
    ] * 4
    lines = [
        "spec voting",
        "network fifo" * (rng.random() < fifo),
        "message Note" * notes,
        "message Ack(r: 1..2, v: 0..1)" + " counted" * counted,
        f"role S[{voters}] {{\nstable seen: 0..2 = 0",
        f"timeout vote when seen == 0 {{ pick v in 0..1; seen := 1; {'; '.join(votes)} }}",
        f"}}\nrole C {{\nstable round: 0..2 = {int('while round' not in parts[0])}",
        "stable once: bool = false",
        f"{rng.choice(['stable', 'volatile'])} phase: 0..2 = 0\nstable got: 0..3 = 0",
        *parts,
        rng.choice(
            ["on Note { once := true }", "on Note { round := 2 }", "on Note when once { got := 3 }"]
        )
        * notes,
        *rng.sample(extras, rng.random() < 0.4),
        "}",
    ]
    return "\n".join(lines) + "\n"


def write_saved_rounds(rng):
    """A round that a restart loses and a durable copy restores. Some copies lag or go back."""
    save = rng.choice(["saved := r"] * 4 + ["saved := seen", "if r == 2 { saved := r }"])
    restore = rng.choice(
        ["seen := saved"] * 4 + ["seen := max(1, saved)", "if saved == 1 { seen := saved }"]
    )
    is_late = rng.random() < 0.5
    recover = f"timeout recover when waits {{ {restore}; waits := false }}"
    test = f"not waits and r {rng.choice(['>', '>', '>='])} seen"
    body = f"seen := r; {save}; last := r"
    return f"""spec saved_rounds
{"network fifo" * (rng.random() < 0.2)}
message Req(r: 0..2)
role C {{
stable round: 0..2 = 0
action ask when round < 2 {{ round += 1; send Req({rng.choice(["round", "3 - round"])}) to S.1 }}
}}
role S {{
volatile seen: 0..2 = 0
volatile waits: bool = false
{rng.choice(["stable"] * 4 + ["buffered"])} saved: 0..2 = 0
stable last: 0..2 = 0
on Req(r) {rng.choice([f"when {test} {{ {body} }}", f"{{ if {test} {{ {body} }} }}"])}
on restart {{ {"waits := true" if is_late else restore} }}
{recover * is_late}
{rng.choice(["", "", "", "action unsave when saved == 2 { saved := 1 }"])}
}}
"""


def _quorum(rng, servers):
    count = rng.choice(["quorum"] * 4 + [servers, servers, 1, "round"])
    senders = rng.choice(["S"] * 6 + ["s in S minus heard"])
    return f"{count} of Ack({rng.choice(['self.round', '== round', '_', '1'])}, v) from {senders} as votes"


def _handlers(rng, rounds, servers):
    when = rng.choice(["", "", " and phase != 1"])
    yield f"{rng.choice(['action', 'timeout'])} ask when round < {rounds}{when} {{"
    yield "round += 1; phase := 1; heard := {}; broadcast Req(round) to S }"
    if rng.random() < 0.3:
        test = rng.choice(["r == round and phase == 1", "phase == 1", "r >= round"])
        count = f"heard += s; if heard.len >= {servers} {{ phase := 2; got := v + 1 }}"
        forms = (f"when {test} {{ {count} }}", f"{{ if {test} {{ {count} }} }}")
        yield f"on Ack(r, v) from s {rng.choice(forms)}"
        return
    guards = ["", "when phase != 2", "when once", "when exists w in votes: w == 1"]
    guard = rng.choice(guards + ["when phase == 1"] * 4)
    result = rng.choice([*RESULTS, *RESULTS, "got + 2"])
    if "votes" not in guard and rng.random() < 0.4:
        guard, result = rng.choice([guard, guard, "when v >= got"]), rng.choice(AGREED)
    picky = "require votes.len == 2; " * (rng.random() < 0.05)
    yield f"on {_quorum(rng, servers)} {guard} {{ {picky}phase := 2; got := {result} }}"
    if guard == "when once" or rng.random() < 0.1:
        yield "action allow(s in S) when not once { once := true; heard += s }"


def _process(rng, rounds, servers):
    arms = [
        f"{_quorum(rng, servers)} {{ let best = {rng.choice(RESULTS + AGREED)}\n got := best }}"
    ]
    if rng.random() < 0.2:
        arms = ["Ack(self.round, v) { got := v + 1 }"]
    arms += rng.sample(["timeout { phase := 0 }", "Nack(n) { got := n }"], rng.choice([0, 0, 1, 2]))
    yield f"process {{\nwhile round < {rounds} {{\nround := min(2, round + 1)"
    yield rng.choice(["", "phase := 1"])
    yield "broadcast Req(round) to S\nreceive {"
    yield from arms
    yield "}"
    yield rng.choice(["", "", "if got > 0 { phase := 2 } else { phase := 0 }", "assert got < 2"])
    yield "}\nlast: phase := 2\n}"
