"""Steps that block or change nothing, unless a fault strikes inside them."""

_CALLS = (
    "skip",
    "require open",
    "require tries == 0",
    "while tries < 1 { require open; tries += 1 }",
    "while not open and tries < 2 { tries += 1; require tries < 2 }",
    "if open { tries := 1 }",
    "pick n in 0..2 where n > tries; tries := n",
    "send Poke to Store.1",
    "send Poke to Store.1",
    "if not sent { sent := true; send Note to Store.1 }",
)
_CATCHES = ("done := true", "done := true", "skip", "tries := 2 - tries", "open := not open")
_HEADS = ("fair action", "fair action", "strong fair action", "timeout", "action")


def write_throws(rng):
    """Two actions with a call that may fail, and a synchronous handler that a crash may interrupt."""

    def write_action(name):
        guard = rng.choice(("", "when not done", "when not done", "when tries < 2"))
        after = rng.choice(("", "", "; done := true"))
        body = f"try {{ {name}_call: if true {{ {rng.choice(_CALLS)} }}{after} }}"
        return (
            f"{rng.choice(_HEADS)} {name} {guard} {{ {body} catch {{ {rng.choice(_CATCHES)} }} }}"
        )

    def write_fault(target):
        return f"{target} {rng.choice(('', 'at most 1', 'at most 1', 'at most 2'))}"

    throws = (f"{rng.choice(('fail', 'fail', 'lose reply of'))} {n}_call" for n in ("ask", "tell"))
    faults = rng.sample((*throws, rng.choice(("crash Store", "restart Store"))), rng.choice((1, 2)))
    return f"""spec throws
message Poke synchronous
message Note
role Client {{
stable done: bool = false
stable open: bool = {rng.choice(("false", "true"))}
stable tries: 0..2 = 0
stable sent: bool = false
{write_action("ask")}
{write_action("tell")}
{rng.choice(("", "", "action unlock { open := true }", "fair action toggle { open := not open }"))}
}}
role Store {{
stable busy: bool = false
on Poke {rng.choice(("", "", "when not busy"))} {{ busy := true; busy := {rng.choice(("false", "true"))} }}
on Note {{ busy := false }}
}}
faults {{ {"; ".join(map(write_fault, faults))} }}
"""
