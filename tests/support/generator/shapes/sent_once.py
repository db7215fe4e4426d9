"""A client that resends its request forever, to a server that passes it on once. Some designs are flawed.

Merging treats the replies to a resent message as if they repeated too. Here a second copy of one does harm,
so a correct design is decided only once those kinds are counted exactly.
"""

#: When the server flushes: once, once for each of two requests, or for every request.
_FLUSHES = (
    *["if asked == 0 { asked := 1; send Flush to Disk }"] * 4,
    "if asked < 2 { asked += 1; send Flush to Disk }",
    "if asked == 0 { asked := 1; send Flush to Disk; send Flush to Disk }",
    "send Flush to Disk",
)
_FAULTS = ("", "", "lose Open, Opened", "lose Open at most 1", "lose at most 1", "duplicate Open")


def write_sent_once(rng):
    """The spec has a goal of its own, which depends on the number of flushes."""
    wanted = rng.choice((1, 1, 1, 2))
    goal = rng.choice(("Client.done", f"Client.done and Server.flushes == {wanted}"))
    return f"""spec sent_once
message Open
message Opened
message Flush
message Flushed
role Client {{
var done: bool = false
timeout open when not done {{ send Open to Server }}
on Opened {{ done := true }}
}}
role Server {{
var asked: 0..2 = 0
var flushes: 0..3 = 0
on Open {{ atomic {{ {rng.choice(_FLUSHES)}; if flushes == {wanted} {{ reply Opened }} }} }}
on Flushed {{ flushes := min(flushes + 1, 3) }}
}}
role Disk {{ on Flush {{ reply Flushed }} }}
faults {{ {rng.choice(_FAULTS)} }}
never stuck finishes {{ {goal} }}
"""
