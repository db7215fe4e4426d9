"""Designs that send identical messages under an unlimited `duplicate`, which lowering merges."""

_TAKERS = (
    "on Pay { cash := min(cash + 1, 3) }",
    "process { loop { receive { Pay { cash := min(cash + 1, 3) } } } }",
    "on Pay { cash := min(cash + 1, 3); send Note to Clerk }",
)
_FURTHER_FAULTS = (
    "",
    "lose Pay",
    "lose Pay",
    "lose Pay at most 1",
    "lose Pay at most 1 when Bank.cash == 0",
    "omit receive Bank",
    "restart Bank at most 1",
    "outage Bank at most 1",
)


def write_counted_copies(rng):
    """A shop pays twice and then says so. Scenarios count the payments that arrive or are lost."""
    network = rng.choice(("unordered", "fifo"))
    fault = rng.choice(_FURTHER_FAULTS + ("reorder Done at most 1",) * (network == "fifo"))
    storage = rng.choice(("var", "stable", "ghost"))
    hook = rng.choice(("", "", "on restart { cash := 1 }", "on crash { seen := some(3) }"))
    taker = rng.choice(_TAKERS)
    if storage == "ghost" or not fault.startswith(("restart", "outage")):
        hook = ""
    scenarios = (
        f"scenario script{n} {rng.choice(('', 'impossible'))} {{ {_write_script(rng, fault)} }}"
        for n in range(3)
    )
    return f"""spec counted_copies
network {network}
message Pay
message Done
message Note synchronous
role Shop {{
on start {{ send Pay to Bank; send Pay to Bank; send Done to Bank }}
}}
role Bank {{
{storage} cash: 0..3 = 0
{"ghost" if storage == "ghost" else "stable"} seen: option<0..3> = none
{taker}
on Done {{ seen := some(cash) }}
{hook}
}}
role Clerk {{
var noted: bool = false
on Note {{ noted := true }}
}}
faults {{ duplicate Pay; {fault} }}
""" + "".join(f"{scenario}\n" for scenario in scenarios)


def _write_script(rng, fault):
    choices = ["Bank on Pay", "Bank on Pay", "Bank on Done", "Bank step", "..."]
    if fault.startswith("lose"):
        choices += ["lose Pay"] * 3
    lines = rng.choices(choices, k=rng.randint(2, 3))
    return "; ".join(("Shop.start", *lines, f"expect Bank.cash == {rng.randint(1, 2)}"))


def write_corrupted_copies(rng):
    """A server remembers the order of the values in a queue, whose corruption may depend on its state."""
    condition = rng.choice(
        ("", " when v == 0", " when not Server.is_open", " when Server.first == none")
    )
    further = rng.choice(
        ("", "", "lose Set at most 1", "reorder Set at most 1", "restart Server at most 1")
    )
    storage = rng.choice(("var", "stable"))
    sends = ["send Open to Server", "send Set(0) to Server"]
    rng.shuffle(sends)
    return f"""spec corrupted_copies
network fifo
message Open
message Set(v: 0..1)
role Client {{
on start {{ {"; ".join(sends)} }}
}}
role Server {{
{storage} is_open: bool = false
{storage} first: option<0..1> = none
{storage} changes: 0..2 = 0
{storage} last: 0..1 = 0
on Open {{ is_open := true }}
on Set(v) {{
if first == none {{ first := some(v) }} else if v != last {{ changes := min(changes + 1, 2) }}
last := v
}}
}}
faults {{ duplicate Set; corrupt Set at most 1{condition}; {further} }}
"""


def write_separated_copies(rng):
    """Equal messages stand at two places of a queue. Scenarios count those that arrive from each."""
    fault = rng.choice(("", "", "lose Done at most 1", "reorder Done at most 1"))
    queue = ["Pay", "Done"] + ["Pay"] * 2 + ["Done"] * rng.randint(1, 2)
    scenarios = []
    for number in range(3):
        arrivals = ["Pay"] * rng.randint(1, 2) + ["Done"] + ["Pay"] * rng.randint(1, 2) + ["Done"]
        script = "; ".join(f"Bank on {message}" for message in arrivals)
        scenarios.append(
            f"scenario script{number} {rng.choice(('', 'impossible'))} {{ Shop.start; {script} }}\n"
        )
    return f"""spec separated_copies
network fifo
message Pay
message Done
role Shop {{
on start {{ {"; ".join(f"send {message} to Bank" for message in queue)} }}
}}
role Bank {{
var cash: 0..3 = 0
on Pay {{ cash := min(cash + 1, 3) }}
on Done {{ cash := 0 }}
}}
faults {{ duplicate Pay; {fault} }}
{"".join(scenarios)}"""
