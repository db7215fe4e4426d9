"""Designs that depend on what late lowering passes add: ticks, `up` guards and synchronous handlers."""


def write_hidden_timers(rng):
    """A component's `shared` step waits for a variable that it may hide, while its host is down."""
    clock, is_due = rng.choice(
        (
            ("shared timer left: 0..2 = 2", "left == 0"),
            ("shared timer left: 0..2 = 2", "left < 2"),
            ("shared timer left: option<0..1> = some(1)", "left == some(0)"),
            ("shared timer left: 0..2 = 0\non crash { left := 2 }", "left == 1"),
            ("shared var left: 0..2 = 2\non crash { left := 0 }", "left == 0"),
        )
    )
    step = rng.choice(("timeout", "action", "fair action"))
    fault = rng.choice(("restart Member at most 1", "outage Member at most 1", "crash Member"))
    further = rng.choice(("", "", "pause Member at most 1", "slow Member"))
    return f"""spec hidden_timers
component Grace {{
{clock}
shared var evicted: bool = false
{rng.choice(("", "hide left"))}
shared {step} evict when {is_due} and not evicted {{ evicted := true }}
}}
use grace: Grace
role Member {{
stable was_evicted: bool = false
stable is_late: bool = false
on crash {{ was_evicted := grace.evicted }}
on restart {{ is_late := grace.evicted and not was_evicted }}
}}
faults {{ {fault}; {further} }}
invariant in_time {{ not Member.is_late }}
"""


def write_hidden_arms(rng):
    """In a component that may have a `hide` line, a fault or a tick may come between an arm and its block."""
    work = f"atomic {{ taken := true; done := true; {rng.choice(('', 'send Knock to Sender.1'))} }}"
    arms = rng.choice((f"Go {{ {work} }}", f"Go {{ skip }} timeout {{ {work} }}"))
    fault = rng.choice(("restart Reader at most 1 between steps", "partition at most 1", ""))
    return f"""spec hidden_arms
message Go {rng.choice(("", "", "delay at most 1"))}
message Knock {rng.choice(("", "synchronous"))}
var done: bool = false
component Inbox<Owner> {{
{rng.choice(("", "hide taken", "hide taken"))}
role Owner {{
var taken: bool = false
proc take() {{ receive {{ {arms} }} }}
}}
}}
use inbox: Inbox<Reader>
role Reader {{
process {{ waiting: inbox.take() }}
}}
role Sender {{
var is_open: bool = true
on start {{ send Go to Reader.1 }}
action close when is_open {{ is_open := false }}
on Knock when is_open {{ skip }}
}}
faults {{ {fault} }}
invariant prompt {{ Reader.at(waiting) or done }}
"""


def write_double_events(rng):
    """Several reads, updates or responses fall into one step, by a loop or by synchronous handlers."""
    return rng.choice((_write_polled_replicas, _write_pumped_reads))(rng)


def _write_polled_replicas(rng):
    write = "begin h.write(1 - value); value := 1 - value; end h.write"
    writer = rng.choice(
        (
            f"fair action write when self.index == 0 and value == 0 {{ {write} }}",
            f"fair action write when value == 0 {{ {write} }}",
            f"on Toggle {{ {write} }}",
        )
    )
    toggle = "timeout toggle { broadcast Toggle to Replica }" if "Toggle" in writer else ""
    fault = rng.choice(("", "", "crash Replica at most 1", "restart Replica at most 1"))
    return f"""spec polled_replicas
network synchronous
message Poll
{"message Toggle" if toggle else ""}
history h: register<0..1>
role Monitor {{
var round: 0..1 = 0
timeout poll {{ round := 1 - round; broadcast Poll to Replica }}
{toggle}
}}
role Replica[{rng.choice("23")}] {{
{rng.choice(("var", "stable"))} value: 0..1 = 0
{writer}
on Poll {{ begin h.read; end h.read -> value }}
}}
faults {{ {fault} }}
guarantee convergent(h)
"""


def _write_pumped_reads(rng):
    answer = "end h.read -> 0; begin h.read"
    answers = rng.choice(
        (answer, f"{answer}; {answer}", f"for i in 1..{rng.choice('23')} {{ {answer} }}")
    )
    return f"""spec pumped_reads
history h: register<0..1>
role Client {{
var n: 0..2 = 0
on start {{ begin h.read }}
timeout pump{rng.choice(("", "", " when n < 2"))} {{ {answers}; n := if n == 2 then 0 else n + 1 }}
}}
guarantee available(h)
"""


def write_down_clocks(rng):
    """The clock of a node drifts, and its deadline is undefined while the node is down."""
    deadline = rng.choice(
        (
            "release(k in held?) when now >= 1 { held := some(held? minus {k}) }",
            "release(k in 0..1 where k in held?) when now >= 1 { held := some(held? minus {k}) }",
            "release when now >= 1 and held? != {} { held := some({}) }",
        )
    )
    fault = rng.choice(("restart Holder at most 1 between steps", "crash Holder between steps"))
    return f"""spec down_clocks
role Holder[{rng.choice("12")}] {{
clock now: 0..2 drift at most 1
var held: option<set<0..1>> = none
start {{ held := some({{0}}) }}
on restart {{ held := some({{}}) }}
deadline {deadline}
}}
faults {{ {fault} }}
"""
