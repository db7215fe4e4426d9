"""The timers of `sleep` and `timeout after`.

Example: `sleep 3` becomes two steps. The first sets a hidden timer to 3, and the second waits until ticks
have brought it to 0. So the wait is never too short, and in a punctual thread it is exact.
"""

from __future__ import annotations

from collections.abc import Container

from dsmc.frontend.conditions import Decider, decide_by_simplifying
from dsmc.frontend.lower.build import caption
from dsmc.frontend.lower.flow.graph import Edge
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import numbered, set_apart
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Construct


def is_timed(arm: s.Arm | s.Collect) -> bool:
    """Is it a `timeout after`, or the arm of a `sleep`?"""
    return isinstance(arm, s.Arm) and arm.after is not None


def is_switched_off(arm: s.Arm | s.Collect, decide: Decider) -> bool:
    """Is it a `timeout after` whose guard the constants make false? Such an arm does not count."""
    return is_timed(arm) and decide(arm.when) is False


def has_duration(block: s.Block) -> bool:
    """Return whether some code has a `sleep` or a `timeout after` that is not plainly turned off."""
    arms = (arm for st in s.find_all(block, s.Receive) for arm in st.arms)
    return any(is_timed(arm) and not is_switched_off(arm, decide_by_simplifying) for arm in arms)


def list_timers(
    statement: s.Receive, decide: Decider, taken: Container[str] = ()
) -> dict[int, tuple[x.Local, x.Expr]]:
    """Return the timer and the duration of each timed arm, by position.

    A thread waits in one statement at a time, so statements share the timers of one type. No timer has one
    of the `taken` names.
    """
    timers: dict[int, tuple[x.Local, x.Expr]] = {}
    for position, arm in enumerate(statement.arms):
        if isinstance(arm, s.Arm) and arm.after is not None and not is_switched_off(arm, decide):
            timers[position] = _build_timer(len(timers), arm.after, taken)
    return timers


def _build_timer(number: int, duration: x.Expr, taken: Container[str]) -> tuple[x.Local, x.Expr]:
    """Return a timer that is just large enough for a duration, and the value that starts it."""
    assert isinstance(duration.type, t.Int)
    simplified = simplify(duration)
    longest = simplified.value if isinstance(simplified, x.Lit) else duration.type.high
    assert isinstance(longest, int)
    ticks = t.Int(0, max(longest, 0))
    if duration.type.low < 0:  # a negative duration is a range error
        duration = x.Convert(duration, ticks).at(duration.span)
    name = numbered(numbered("timer", number), ticks.high)
    return x.Local(set_apart(name, taken), ticks), duration


def build_start(statement: s.Receive, waiting: int, decide: Decider) -> Edge:
    """Return the step that sets the timers, and leads to the point at which the thread is `waiting`."""
    sets = tuple((timer.name, ticks) for timer, ticks in list_timers(statement, decide).values())
    if statement.is_sleep:
        _, duration = sets[0]
        body = (caption("sleeps {}", duration),)
        return Edge(waiting, body=body, sets=sets, construct=Construct.SLEEP)
    return Edge(waiting, sets=sets, title="starts to wait", construct=Construct.WAIT)


def build_expiry(statement: s.Receive, arm: s.Arm, timer: x.Local, target: int) -> Edge:
    """Return the step that takes a timed arm."""
    guard = x.conjunction([x.equal(timer, x.number(0)), *x.conjuncts(arm.when)])
    if statement.is_sleep:
        return Edge(target, guard, title="wakes", construct=Construct.WAKE)
    assert arm.after is not None
    written = " ".join(arm.after.span.text.split())
    return Edge(target, guard, timeout=True, title=f"timeout after {written}")
