"""Steps in which the path, or the order of a loop, decides whether a value or a name matters."""

_USES = (
    "seen := held",
    "if held == 1 { seen := 2 }",
    "if held > 0 and phase == 1 { seen := 1 }",
    "if 2 div held == 1 and phase == 1 { seen := 1 }",
    "if phase == 1 and 2 div held == 1 { seen := 1 }",
    "require held != 2",
)


def write_interruptions(rng):
    """A value that belongs to one phase, in steps that may return early or be interrupted by a crash."""

    def write_body(*required):
        optional = (
            "saved := not saved",
            "saved := true",
            "if saved { return }",
            "held := min(2, held + 1)",
            "held := 2",
            "for i in 0..1 { if saved { held := i } else { seen := i } }",
            "either { held := 0 } or { phase := 2 }",
            "if not sent { sent := true; broadcast Poke to others }",
            rng.choice(_USES),
        )
        parts = [*required, *rng.sample(optional, rng.choice((1, 1, 2)))]
        rng.shuffle(parts)
        return "; ".join(parts)

    fill = rng.choice(("held := v", "held := v", "held := v", "if v == 1 { held := v }"))
    use = f"{rng.choice(_USES)}; {write_body(f'phase := {rng.choice((0, 2))}')}"
    poke = rng.choice(
        ("held := 1", "phase := 0", "phase := 1; held := 2", "seen := 1", *_USES[2:5])
    )
    enter = write_body(fill, "phase := 1")
    code = f"""{rng.choice(("action", "timeout"))} enter(v in 1..2) when phase == 0 {{ {enter} }}
{rng.choice(("fair action", "timeout"))} leave when phase == 1 {{ {use} }}
{rng.choice(("", "", f"timeout idle when phase == 2 {{ {write_body()} }}"))}
{rng.choice(("", "", "on restart { held := 1 }", "on restart { if saved { phase := 1 } }"))}"""
    sends = "Poke" in code
    return f"""spec interruptions
{f"message Poke {rng.choice(('', 'synchronous'))}" * sends}
role Worker[{2 if sends else rng.choice("112")}] {{
{rng.choice(("var", "var", "stable"))} phase: 0..2 = 0
{rng.choice(("var", "var", "stable"))} held: 0..2 = {rng.choice("001")}
stable saved: bool = false
stable seen: 0..2 = 0
{"stable sent: bool = false" * sends}
{code}
{f"on Poke {{ {poke} }}" * sends}
}}
"""


def write_ordered_loops(rng):
    """An atomic loop over names whose iterations do not commute. The order may or may not show."""
    body = rng.choice(
        (
            "last := some(k)",
            "if last == none { last := some(k) }",
            "if last == none or load[k] > load[last?] { last := some(k) }",
            "if free > 0 { free -= 1; load[k] := 1 }",
            "if load[k] == 0 { last := some(k); return }",
            "require last != none or load[k] == 0; last := some(k)",
            "free := 2 div (free + load[k])",
            "if free > 0 { send Item(k) to Sink }",
            "send Item(k) to Sink",
        )
    )
    pairs = rng.random() < 0.25  # more elements than names
    loop = "for e in marked { let k = e.0;" if pairs else "for k in marked {"
    sends = "Item" in body
    guard = "not done" if sends else rng.choice(("not done", "true"))
    sink = "message Item(k: Key)\nnetwork fifo\nrole Sink { var got: option<Key> = none\n"
    sink += (
        f"on Item(k) {{ {rng.choice(('got := some(k)', 'if got == none { got := some(k) }'))} }} }}"
    )
    return f"""spec ordered_loops
symbols Key[{2 if pairs else rng.choice("223")}]
{sink * sends}
role Store {{
stable marked: set<{"(Key, bool)" if pairs else "Key"}> = {{}}
stable load: map<Key, 0..1>
stable last: option<Key> = none
stable free: 0..2 = {rng.choice("12")}
stable done: bool = false
action mark(k in Key{", b in bool" * pairs}) when not done {{ marked += {"(k, b)" if pairs else "k"} }}
{rng.choice(("", "action use(k in Key) when not done and marked == {} { load[k] := 1 }"))}
timeout scan when {guard} {{ done := true; {loop} {body} }} }}
}}
"""


def write_shared_replies(rng):
    """One kind of message for two roles, so that a delivery must test the role of its receiver."""
    when = rng.choice(("", "", "when not known", "when asked"))
    return f"""spec shared_replies
message Ask
message Answer
role Master {{ on Ask {{ reply Answer }} }}
role Server[2] {{
var asked: bool = false
var known: bool = false
{rng.choice(("timeout", "action"))} ask when not asked {{ asked := true; send Ask to Master }}
on Answer {when} {{ known := {rng.choice(("true", "not known"))} }}
}}
role Client[{rng.choice("112")}] {{
var known: bool = false
on start {{ send Ask to Master }}
on Answer {{ known := true }}
}}
faults {{ crash Server at most {rng.choice("112")} }}
"""
