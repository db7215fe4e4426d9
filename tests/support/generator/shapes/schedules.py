"""Specs that compute with time, and timed loops that may or may not end."""

_TIMES = ("now", "now", "left", "left", "spare[true]", "mark", "2")
_TERMS = (
    "{} + {}",
    "{} - {}",
    "{} * {}",
    "2 * {}",
    "{} div 2",
    "{} div -3",
    "{} mod 3",
    "{} mod (mark + 2)",
    "min({}, {})",
    "max({}, {})",
    "if {} > 2 then {} else 1",
    "narrow({})",
)
_TESTS = (
    "{} == {}",
    "{} == 2",
    "{} == 1",
    "{} < {}",
    "{} >= 3",
    "{} in {{1, 4}}",
    "({}, mark) == ({}, 1)",
    "({}, mark) < (3, {})",
    "limit == some({})",
    "max(if k then {} else {} for k in bool) == 3",
    "sum(spare[k] + {} for k in bool) == 6",
    "exists k in 2..70: k >= {} and k <= {}",
    "forall k in 0..1: [3][k] < {}",
    "exists k in [{}, {}]: k == 3",
)


def _write_term(rng, depth):
    if not depth or rng.random() < 0.3:
        return rng.choice(_TIMES)
    operands = [_write_term(rng, depth - 1) for _ in range(2)]
    return f"({rng.choice(_TERMS).format(*operands)})"


def _write_test(rng):
    test = rng.choice(_TESTS).format(_write_term(rng, 2), _write_term(rng, 1))
    return rng.choice(("({})", "({})", "not ({})", "(({}) and mark > 0)")).format(test)


def write_alarms(rng):
    """A deadline and a punctual thread with arbitrary conditions on a clock and on timers."""
    first, second, third = (_write_test(rng) for _ in range(3))
    code = rng.choice(
        (
            f"await {second}; rung := false",
            f"sleep 2; if {second} {{ await {third} }}; rung := false",
            f"either {{ await {second} }} or {{ await not {second} and {third} }}",
        )
    )
    return f"""spec alarms
fun narrow(n: -99..99): -2..7 = n
role Alarm {{
clock now: 0..9
timer left: 0..7 = 7
timer limit: option<0..8> = {rng.choice(("none", "some(8)"))}
timer spare: map<bool, 0..5>
var mark: 0..1 = 0
var rung: bool = false
action arm when mark == 0 and now < 3 {{ mark := 1; spare[true] := 5 }}
deadline ring when not rung and {first} {{ rung := true }}
punctual process {{ {code} }}
}}
"""


def _write_loop(rng):
    test = rng.choice(("now < 3", "now < 3", "now <= 3", "left > 0", "left == 0", "tries < 2"))
    wait = rng.choice(
        (
            "sleep 1",
            "sleep 2",
            "sleep tries",
            "if tries > 0 { sleep 1 }",
            "receive { Hop(_) { skip } timeout after 1 { skip } }",
            "send Hop(0) to Relay.1; receive { Hop(_) { skip } timeout after 3 { break } }",
        )
    )
    change = rng.choice(
        ("skip", "skip", "left := 2", "tries := 0", *["tries := min(tries + 1, 2)"] * 3)
    )
    return f"while {test} {{ {wait}; {change} }}"


def write_pollers(rng):
    """Loops that a clock, a timer or a counter may end, and timed messages that may circulate."""
    form = rng.choice(("{}", "{}", "{}; tries := 0; {}", "while now < 2 {{ {}; tries := 0; {} }}"))
    relay = rng.choice(
        (
            "send Hop(n) to Poller.1",
            "if n < 1 { send Hop(n + 1) to self } else { send Hop(n) to Poller.1 }",
            "if n < 1 { send Hop(n + 1) to self }",
            "skip",
            "send Hop(1 - n) to self",
        )
    )
    code = form.format(_write_loop(rng), _write_loop(rng))
    may_spin = "now < 2" in code or "if tries" in code  # D525 may reject that in a punctual thread
    return f"""spec pollers
network {rng.choice(("unordered", "fifo"))} delay at most 1
message Hop(n: 0..1)
role Poller {{
clock now: 0..3
timer left: 0..2 = 2
var tries: 0..2 = 0
{"not" if may_spin else rng.choice(("", "", "not"))} punctual process {{ {code} }}
{"" if "receive" in code else "on Hop(_) { tries := 0 }"}
}}
role Relay {{
start {{ send Hop(0) to self }}
on Hop(n) {{ {relay} }}
}}
"""
