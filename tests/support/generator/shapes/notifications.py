"""Protocols whose replies carry a computed flag, and whose servers notify a learner.

Many handlers of the learner depend on order or repetition.
"""

REPLIES = (
    "reply Answer(seen, ok, 0)",
    "reply Answer(seen, ok, r)",
    "reply Answer(seen, not ok, r)",
    "if r == 1 { reply Answer(seen, ok, r) } else { reply Answer(r, ok, seen) }",
    "if r == 1 { reply Answer(seen, ok, r) } else { reply Answer(2, false, 1) }",
    "if ok { reply Answer(seen, true, r) } else { reply Answer(seen, false, r) }",
)
ANSWERED = (
    "known := max(known, t); if ok { got := n }",
    "known := t; if ok and t == round { got := 2 }",
    "known := max(known, t); if not ok { got := n }",
    "known := n; if ok { got := t }",
    "if ok { got := t } else { known := t }",
)
LEARNERS = (
    "{ noted += r }",
    "{ top := max(top, r) }",
    "{ if r <= top { return }\n top := r }",
    "from s { heard += s; if heard.len == 2 { top := 2 } }",
    "{ for i in 1..r { noted += i } }",
    "{ top := r }",
    "{ top := min(2, top + 1) }",
    "{ if top == 0 { top := r } }",
    "{ noted += r + 1 }",
    "{ assert r >= top; top := max(top, r) }",
    "when r > top { top := r }",
)
LEARNER_EXTRAS = ("action clear { noted := {} }", "action look when noted == {} { top := 1 }")


def write_notifications(rng):
    fifo = rng.random() < 0.4
    lines = [
        "spec notifications",
        "network fifo" * fifo,
        "message Req(r: 0..2)\nmessage Answer(t: 0..2, ok: bool, n: 0..2)\nmessage Note(r: 0..2)",
        f"role S[{rng.choice([1, 1, 1, 1, 2])}] {{ {rng.choice(['stable', 'volatile'])} seen: 0..2 = 0",
        "start { send Note(1) to L.1 }" * (rng.random() < 0.15),
        "on Req(r) { let ok = r > seen\n if ok { seen := r; send Note(r) to L.1 }",
        rng.choice(REPLIES),
        "} }\nrole C { stable round: 0..2 = 0\n var known: 0..2 = 0\n var got: 0..2 = 0",
        "action ask when round < 2 { round += 1",
        f"broadcast Req({rng.choice(['round', '3 - round'])}) to S }}",
        f"on Answer(t, ok, n) {{ {rng.choice(ANSWERED)} }}",
        "}\nrole L { var noted: set<0..2> = {}\n var top: 0..2 = 0\n var heard: set<S> = {}",
        f"on Note(r) {rng.choice(LEARNERS)}",
        *rng.sample(LEARNER_EXTRAS, rng.random() < 0.15),
        "}",
    ]
    return "\n".join(lines) + "\n"
