"""The timers of `sleep` and `timeout after`."""

from __future__ import annotations

from dsmc.frontend.conditions import Decider
from dsmc.frontend.lower.build import caption
from dsmc.frontend.lower.flow.graph import Edge
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import numbered, own
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Construct


def is_timed(arm: s.Arm | s.Collect) -> bool:
    """Is it a `timeout after`, or the arm of a `sleep`?"""
    return isinstance(arm, s.Arm) and arm.after is not None


def is_switched_off(arm: s.Arm | s.Collect, decide: Decider) -> bool:
    """Is it a `timeout after` whose guard the constants make false? Such an arm does not count."""
    return is_timed(arm) and decide(arm.when) is False


def list_timers(statement: s.Receive, decide: Decider) -> dict[int, tuple[x.Local, x.Expr]]:
    """Return the timer and the duration of each timed arm, by position.

    A thread waits in one statement at a time, so statements share the timers of one type.
    """
    found: dict[int, tuple[x.Local, x.Expr]] = {}
    for position, arm in enumerate(statement.arms):
        if isinstance(arm, s.Arm) and arm.after is not None and not is_switched_off(arm, decide):
            known = simplify(arm.after)
            assert isinstance(arm.after.type, t.Int)
            high = known.value if isinstance(known, x.Lit) else arm.after.type.high
            assert isinstance(high, int)
            of = t.Int(0, max(high, 0))
            ticks = (
                x.Convert(arm.after, of).at(arm.after.span) if arm.after.type.low < 0 else arm.after
            )
            found[position] = x.Local(numbered(f"{own('timer')}{len(found)}", of.high), of), ticks
    return found


def build_start(statement: s.Receive, waiting: int, decide: Decider) -> Edge:
    """Return the step that sets the timers, and leads to the point at which the thread is `waiting`."""
    sets = tuple((timer.name, ticks) for timer, ticks in list_timers(statement, decide).values())
    if statement.is_sleep:
        said = caption("sleeps {}", sets[0][1])
        return Edge(waiting, body=(said,), sets=sets, construct=Construct.SLEEP)
    title = "starts to wait"
    return Edge(waiting, sets=sets, title=title, construct=Construct.WAIT)


def build_expiry(statement: s.Receive, arm: s.Arm, timer: x.Local, target: int) -> Edge:
    """Return the step that takes a timed arm."""
    guard = x.conjunction([x.equal(timer, x.number(0)), *x.conjuncts(arm.when)])
    if statement.is_sleep:
        return Edge(target, guard, title="wakes", construct=Construct.WAKE, timed_guard=arm.when)
    assert arm.after is not None
    written = " ".join(arm.after.span.text.split())
    return Edge(target, guard, timeout=True, title=f"timeout after {written}", timed_guard=arm.when)
