"""A coordinator that decides once and announces it repeatedly to participants that overwrite their state.

In the near misses the decision changes or is forgotten, or a message carries another value.
"""

#: The variables, the test for "undecided", how `V` is decided, and the decided value.
_RECORDS = (
    ("STORAGE log: option<bool> = none", "log == none", "log := some(V)", "log?"),
    (
        "STORAGE log: Phase = open",
        "log == open",
        "log := if V then yes else no",
        "log == yes",
    ),
    (
        "stable over: bool = false\nSTORAGE log: bool = false",
        "not over",
        "over := true; log := V",
        "log",
    ),
    ("STORAGE log: 0..2 = 0", "log == 0", "log := if V then 2 else 1", "log == 2"),
)
#: The messages, how `V` is sent to `TO`, and the handlers, which adopt `V` by `ADOPT(V)`.
_ANNOUNCEMENTS = (
    ("message Decide(v: bool)", "SEND Decide(V) to TO", "on Decide(v) { ADOPT(v) }"),
    (
        "message Commit\nmessage Abort",
        "if V { SEND Commit to TO } else { SEND Abort to TO }",
        "on Commit { ADOPT(true) }\non Abort { ADOPT(false) }",
    ),
)


def write_decisions(rng):
    variables, is_open, record, decided = rng.choice(_RECORDS)
    messages, announce, handlers = rng.choice(_ANNOUNCEMENTS)

    def tell(value, verb="broadcast", to="P"):
        return announce.replace("V", f"({value})").replace("SEND", verb).replace("TO", to)

    def decide(value):
        parts = [record.replace("V", value), tell(value)]
        return "; ".join(parts[:: rng.choice((1, 1, -1))])

    for value in ("v", "true", "false"):
        handlers = handlers.replace(f"ADOPT({value})", f"state := if {value} then yes else no")
    spare = "stable again: bool = false\naction extra when not again"
    asks = rng.random() < 0.5
    repeats = (
        f"on restart {{ if not ({is_open}) {{ {tell(decided)} }} }}",
        f"{spare} and not ({is_open}) {{ again := true; {tell(decided)} }}",
        "",
    )
    near_misses = (
        f"{spare} {{ again := true; {decide('true')} }}",
        f"{spare} {{ again := true; {tell('true')} }}",
        f"{spare} and not ({is_open}) {{ again := true; {tell(f'not ({decided})')} }}",
        f"start {{ {tell('true')} }}",
    )
    quits = [
        f"action quit when not once and {test} {{ once := true; state := no }}"
        for test in ("state == open", "true")
    ]
    coordinators, participants = rng.choice([(1, 1)] * 5 + [(1, 2)] * 2 + [(2, 1)])
    return f"""spec decisions
{"network fifo" * (rng.random() < 0.15)}
enum Phase {{ open, yes, no }}
{messages}
{"message Ask" * asks}
role C[{coordinators}] {{
{variables.replace("STORAGE", rng.choice(["stable"] * 7 + ["volatile"]))}
timeout accept when {is_open} {{ {decide("true")} }}
timeout refuse when {is_open} {{ {decide("false")} }}
{f"on Ask from p when not ({is_open}) {{ {tell(decided, 'send', 'p')} }}" * asks}
{rng.choice(repeats * 5 + near_misses)}
}}
role P[{participants}] {{
{rng.choice(["stable"] * 7 + ["volatile"])} state: Phase = open
stable once: bool = false
{"timeout ask when state == open and not once { once := true; send Ask to C.1 }" * asks}
{rng.choice([""] * 8 + quits)}
{handlers}
}}
"""
