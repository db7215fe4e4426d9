"""Clients and a server that exchange numbered requests and answers.

What each handler does with an old, a current and a newer message is drawn independently. So rounds, dead
messages, rejections and dead values apply in many combinations, and each often just fails to.
"""

#: What a handler does with a field `v`. `memo` and `floor` are hidden from the properties.
_EFFECTS = (
    *["got := max(got, v)"] * 3,
    "got := v",
    "got := max(got, memo)",
    "memo := v",
    "memo := max(memo, v)",
    "if v > memo { got := 2 }",
    "assert v < 2",
)


def write_epochs(rng):
    def either(*ways):
        return rng.choice(ways)

    def handle(test, share, flags=("",)):
        return f"if {test}{either(*flags)} {{ {either(*_EFFECTS)} }}" * (rng.random() < share)

    def adopt():
        return f"if t > term {{ term := t{either('', '', '; memo := 0', '; got := memo')} }}"

    grant = f"reply Answer({either('term', 't')}, true, {either('v', 'memo', '1', '2', '2')})"
    report = either("floor", "floor", "floor", "term", "0", "v")
    refuse = either(*[f"reply Answer(term, false, {report})"] * 5, "skip")
    accepts, serve = either(
        *[("t == term and memo == 0", "memo := 1")] * 2,
        ("t == term", "got := 1"),
        ("t >= term", either(*_EFFECTS)),
    )
    clients = either(1, 1, 2)
    limit = "2" if clients == 1 else "1 + self.index"
    raises = either("term += 1", "term += 1", "term += 1; memo := 1", f"term := {limit}")
    variables = f"stable term: {either('Hidden', '0..2')} = 0\nstable got: 0..2 = 0"
    return f"""spec epochs
type Hidden = 0..2
message Ask(t: 0..2, v: 0..2)
message Answer(t: 0..2, ok: bool, v: 0..2)
role C[{clients}] {{
{variables}
{either("stable", "volatile")} memo: Hidden = 0
action ask when term < {limit} {{ {raises}; send Ask(term, {either("1", "memo", "term")}) to S.1 }}
on Answer(t, ok, v) {{
{either(adopt(), "term := max(term, t)", "")}
{handle("t < term", 0.8, ("", "", "", "", " and ok", " and not ok"))}
{either(handle("t == term", 1, (" and ok", " and ok", "")), "if ok and t == term { got := 1 }")}
}}
}}
role S {{
{variables}
{either("stable", "volatile")} memo: Hidden = 0
{"stable floor: Hidden = 0" * ("floor" in refuse)}
{either("", "action lift when floor == 0 { floor := 1 }") * ("floor" in refuse)}
on Ask(t, v) {{
{adopt()}
{handle("t < term", 0.25)}
if {accepts} {{ {serve}; {grant} }} else {{ {refuse} }}
}}
}}
"""
