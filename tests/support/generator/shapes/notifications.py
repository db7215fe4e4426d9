"""Servers that refuse stale requests, and nodes that notify a learner.

Many handlers of the learner depend on order or repetition.
"""

REPLIES = (
    *["reply Answer(seen, ok, 0)"] * 2,
    "reply Answer(seen, ok, r)",
    "reply Answer(seen, not ok, r)",
    "if r == 1 { reply Answer(seen, ok, r) } else { reply Answer(2, false, 1) }",
    "if ok { reply Answer(seen, true, r) } else { reply Answer(seen, false, r) }",
    "if ok { reply Answer(seen, true, 0) } else { reply Answer(seen, false, 0) }",
)
SERVER_EXTRAS = ("", "", "", "action forget when seen == 2 { seen := 0 }")
ANSWERED = (
    *["known := max(known, t); if ok { got := n }"] * 2,
    "known := t; if ok and t == round { got := 2 }",
    "known := max(known, t); if not ok { got := n }",
    "known := n; if ok { got := t }",
    "if ok { got := t } else { known := t }",
)
NACKED = (
    *["{ stopped := true }"] * 4,
    "{ if r == round { stopped := true } }",
    "when r >= round { stopped := true }",
    "{ assert r <= round; stopped := true }",
    "{ stopped := not stopped }",
    "{ stopped := true; got := r }",
)
ACKED = (
    "when not stopped { got := r }",
    "{ if not stopped { got := max(got, r) } }",
    "when not stopped and r == round { got += r }",
    "{ got := r }",
)
CLIENT_EXTRAS = (
    *[""] * 5,
    "timeout resume when stopped and round < 2 { stopped := false }",
    "action report when stopped { got := 2 }",
)
LEARNERS = (
    *["{ noted += r }", "{ top := max(top, r) }"] * 3,
    "{ if r <= top { return }\n top := r }",
    "{ for i in 1..r { noted += i } }",
    "{ top := r }",
    "{ top := min(2, top + 1) }",
    "{ if top == 0 { top := r } }",
    "{ noted += r + 1 }",
    "{ assert r >= top; top := max(top, r) }",
    "when r > top { top := r }",
)
LEARNER_EXTRAS = ("action clear { noted := {} }", "action look when noted == {} { top := 1 }")


def write_refusals(rng):
    return f"""spec refusals
{"network fifo" * (rng.random() < 0.25)}
message Req(r: 0..2)
message Answer(t: 0..2, ok: bool, n: 0..2)
role S {{
{rng.choice(("stable", "volatile"))} seen: 0..2 = 0
on Req(r) {{ let ok = r > seen; if ok {{ seen := r }}; {rng.choice(REPLIES)} }}
{rng.choice(SERVER_EXTRAS)}
}}
role C {{
stable round: 0..2 = 0
var known: 0..2 = 0
var got: 0..2 = 0
action ask when round < 2 {{ round += 1; send Req({rng.choice(("round", "3 - round"))}) to S.1 }}
on Answer(t, ok, n) {{ {rng.choice(ANSWERED)} }}
}}
"""


def write_nacks(rng):
    """Refusals without a counter. Most only make the client give up."""
    nack, test = rng.choice(("r", "r", "1", "seen")), rng.choice(("r > seen", "r >= seen"))
    request = rng.choice(("round", "3 - round"))
    return f"""spec nacks
{"network fifo" * (rng.random() < 0.2)}
message Req(r: 0..2)
message Ack(r: 0..2)
message Nack(r: 0..2)
role S {{
{rng.choice(("stable", "stable", "volatile"))} seen: 0..2 = 0
on Req(r) {{ if {test} {{ seen := r; reply Ack(r) }} else {{ reply Nack({nack}) }} }}
{rng.choice(("", "action fence when seen < 2 { seen := 2 }"))}
}}
role C {{
stable round: 0..2 = 0
var got: 0..2 = 0
{rng.choice(("stable", "volatile"))} stopped: bool = false
action ask when round < 2 and not stopped {{ round += 1; send Req({request}) to S.1 }}
on Ack(r) {rng.choice(ACKED)}
on Nack(r) {rng.choice(NACKED)}
{rng.choice(CLIENT_EXTRAS)}
}}
"""


def write_notifications(rng):
    learner = (
        f"on Note(r) {rng.choice(LEARNERS)}\n{rng.choice(LEARNER_EXTRAS) * (rng.random() < 0.15)}"
    )
    return f"""spec notifications
{"network fifo" * (rng.random() < 0.25)}
message Note(r: 0..2)
role S[{rng.choice("112")}] {{
stable sent: 0..2 = 0
action note when sent < 2 {{ sent += 1; send Note({rng.choice(("sent", "3 - sent"))}) to L.1 }}
}}
role L {{
{"var noted: set<0..2> = {}" * ("noted" in learner)}
{"var top: 0..2 = 0" * ("top" in learner)}
{learner}
}}
"""
