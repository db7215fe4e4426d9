"""Workers whose handlers send several copies of the token that wakes them. Some keep busy forever.

Identical tokens are merged, so a graph can consume the last one while the real worker has more. Whether it
can become idle for good depends on how many copies each round sends, and on whether anything stops them.
"""

_FAULTS = ("", "", "", "lose", "lose at most 1", "duplicate", "duplicate at most 1")


def write_storm(rng):
    """The spec has a goal of its own: that no worker has work due."""
    has_relay = rng.random() < 0.25
    workers = 1 if has_relay else rng.choice((1, 1, 2))
    target = "Relay.1" if has_relay else "self"

    def send(*counts):
        return "; ".join([f"send Token to {target}"] * rng.choice(counts)) or "skip"

    first_tokens = rng.choice(
        (f"start {{ {send(1, 1, 2)} }}", f"timeout ask when not began {{ {send(1)} }}")
    )
    take_work = rng.choice(("due := 1", "due := 1", "pick n in 1..4; due := n"))
    multiply = send(0, 1, 2, 3, 3)
    multiply = rng.choice((multiply, multiply, f"if rounds < 2 {{ rounds += 1; {multiply} }}"))
    further_step = rng.choice(
        (
            *[""] * 4,
            "timeout finish when due > 0 { due := 0 }",
            "timeout close when began and due == 0 { closed := true }",
            "action close when began and due == 0 { closed := true }",
        )
    )
    relay = "role Relay { on Token { send Token to Worker.1 } }" if has_relay else ""
    return f"""spec storms
message Token
role Worker[{workers}] {{
var began: bool = {rng.choice(("false", "true")) if "start" in first_tokens else "false"}
var closed: bool = false
var due: 0..4 = 0
var rounds: 0..2 = 0
{first_tokens}
on Token {{ atomic {{
if not began {{ began := true }}
else if due > 0 {{ due := 0; {send(0, 0, 0, 1, 2)} }}
else if not closed {{ {take_work}; {multiply} }}
}} }}
{further_step}
}}
{relay}
faults {{ {rng.choice(_FAULTS)} }}
never stuck idle {{ forall w in Worker: w.due == 0 }}
"""
