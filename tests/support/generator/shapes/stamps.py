"""Tiny specs in which timers, clocks, timestamps and clock offsets meet, for the zones of the search in C."""

from __future__ import annotations

import re

_CHOICES = {
    "time": ("now", "now", "now + offset", "offset + now", "(offset + now) mod 3", "now + 1"),
    "stamp": ("first", "second"),
    "timer": ("lease", "retry"),
    "span": ("1", "2", "3", "$timer", "kept", "offset", "3 - $timer"),
    "compare": ("<", "<=", "==", "!=", ">=", ">"),
    "test": (
        *("$timer == 0", "$timer $compare $span", "$time $compare $stamp + 1") * 2,
        *("now $compare 2", "first $compare second", "now + $timer $compare $stamp"),
        *("$time - $stamp $compare $span", "kept + offset $compare $span", "now div 2 == 1"),
    ),
    "update": (
        *("$stamp := $time", "$timer := $span") * 3,
        *("$stamp := now + $span", "$stamp := max($stamp, $time)", "kept := $span"),
        *("$timer := min(3, max(0, $stamp - now))", "kept := min(3, max(0, now - $stamp))"),
        *("pick v in 1..3; $timer := v", "pick v in 0..2; $stamp := v + now"),
        *("pick v in now..now + 1; $stamp := v", "if $test { $timer := $span }"),
    ),
    "step": (
        "action NAME when phase == NUMBER { phase += 1; $update; $stamp := $time }",
        "timeout NAME when phase == NUMBER { phase += 1; $update; $timer := $span }",
        "timeout NAME when phase == NUMBER and $test { phase += 1; $update }",
        "deadline NAME when phase == NUMBER and $test { phase += 1; $stamp := $time }",
        "timeout NAME when phase == NUMBER and $test { $update }",
    ),
}


def write_stamps(rng):
    """One node takes a few steps, each in its own phase."""

    def expand(text):
        return re.sub(r"\$(\w+)", lambda found: expand(rng.choice(_CHOICES[found[1]])), text)

    def write_claim():
        text = expand(f"phase != {rng.randint(0, 3)} or $test or $test")
        return re.sub(r"\b(phase|now|offset|first|second|lease|retry|kept)\b", r"Host.\1", text)

    steps = "\n  ".join(
        expand("$step").replace("NAME", f"step{n}").replace("NUMBER", str(n)) for n in range(3)
    )
    return f"""spec stamps
role Host {{
  clock now: 0..{rng.randint(3, 5)}
  timer lease: 0..3 = {rng.choice((0, 3))}
  timer retry: 0..3 = {rng.choice((0, 0, 2))}
  stable offset: 0..2 {rng.choice(("= 1", "in 0..2", "in 0..1"))}
  var kept: 0..3 {rng.choice(("= 0", "= 2", "in 1..2"))}
  var first: 0..8 = 0
  var second: 0..8 = 0
  var phase: 0..3 = 0
  {steps}
}}
invariant always_so {{ {write_claim()} }}
quiescent finally_so {{ {write_claim()} }}
quiescent finished {{ Host.phase >= {rng.randint(1, 3)} }}
"""
