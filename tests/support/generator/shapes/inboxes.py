"""Several handlers and threads of one server that take one kind of message.

A client sends a burst of equal jobs in each round. The round goes through phases, and each phase has its
own taker. So under an unlimited `duplicate`, it matters who gets the last copy. Every way to set `done`
competes with a job, so fairness decides whether that happens.
"""

_GOALS = (
    "eventually p { done }",
    "always eventually p { done }",
    "always eventually p { done or phase == 0 }",
    "p: phase == 1 leads to done",
)
_HANDLER = "on {arm}"
_PROCESS = "process take{phase} {{ loop {{ receive {{ {arm} {stop} }} }} }}"
_THREADS = "process take{phase}[2] {{ loop {{ receive {{ {arm} {stop} }} }} }}"
#: The forms that the takers of one server may have.
_STYLES = ((_HANDLER,), (_PROCESS,), (_PROCESS, _THREADS), (_HANDLER, _PROCESS))


def write_shared_inbox(rng):
    """Return a protocol in which the server may put off setting `done` while it takes jobs."""
    burst = rng.choice((2, 2, 2, 3))
    sends = "; ".join(["send Job(true) to Server.1"] * burst)
    style = rng.choice(_STYLES)
    takers = "\n".join(_write_taker(rng, style, phase, burst) for phase in range(1, burst + 1))
    return f"""spec shared_inbox
message Job(is_new: bool) {rng.choice(("", "fair"))}
message Stop
var phase: 0..{burst} = 0
var done: bool = false
role Client {{
start {{ send Stop to Server.1 }}
timeout submit when phase == 0 {{ phase := 1; {sends} }}
}}
role Server {{
{takers}
{rng.choice(("", f"timeout rescue when phase == {burst} {{ done := true }}"))}
}}
faults {{ {_write_fault(rng, burst)} }}
final {{ true }}
"""


def write_shared_inbox_with_goal(rng):
    return write_shared_inbox(rng) + rng.choice(_GOALS) + "\n"


def _write_taker(rng, style, phase, last):
    """The code that takes a job in one phase, and the timeout that ends the phase if that code does not."""
    if phase == last:
        advance = "phase := 0"
        effect = rng.choice((advance, f"{advance}; done := true"))
    else:
        advance = f"phase := {phase + 1}"
        effect = rng.choice(("", advance))
    arm = f"Job(_) when phase == {phase} {{ {effect} }}"
    stop = rng.choice(("", "Stop { done := true }"))
    taker = rng.choice(style).format(phase=phase, arm=arm, stop=stop)
    if effect:
        return taker
    return f"{taker}\ntimeout leave{phase} when phase == {phase} {{ {advance} }}"


def _write_fault(rng, last):
    phase = rng.randint(0, last)
    return rng.choice(
        (
            "",
            "",
            "",
            "restart Server when phase == 0",
            f"restart Server when phase == {phase}",
            "restart Server at most 1",
            f"lose Job when is_new and phase == {phase}",
            f"corrupt Job when is_new and phase == {phase}",
        )
    )
