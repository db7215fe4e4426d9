"""The part of the law `causes` that tests "this violation would not have occurred".

That sentence holds for every later choice. So the change is made in every possible way, and all runs
that follow are searched, with all their faults. None may have the violation.
"""

from __future__ import annotations

from collections import deque

from dsmc.ir import system as y
from dsmc.traces.record import findings as f
from dsmc.traces.record.threads import find_thread
from dsmc.traces.wording.causes import write_caption
from tests.support.laws.evidence import (
    MOST_STATES,
    TooLarge,
    find_node,
    is_failing,
    is_tick,
    list_receipts,
    require,
)

_CERTAIN = "this violation would not have occurred"
_REFUTED = "the violation still occurs after another choice"


def confirm_certainty(claim):
    """Raise `Refuted` if a sentence or its caption claims more than all runs with the change show."""
    finding = claim.finding
    if isinstance(finding, f.TurningPoint | f.Absence):
        return
    if not claim.sentence.endswith(_CERTAIN):
        caption = write_caption(claim.trace, finding, finding.alternative.start)
        require("avoids" not in caption, "the picture claims more than the text")
    elif isinstance(finding, f.Reversal):
        # These states differ in the points of their threads, which the trace does not determine.
        machine, states = claim.changed
        require(any(not has_violation(claim, machine, state) for state in states), _REFUTED)
    else:
        first = claim.states[finding.alternative.start - 1]
        change = _CHANGES[type(finding)](claim)
        require(not has_violation(claim, claim.machine, first, change), _REFUTED)


def has_violation(claim, machine, first, change=None):
    """Search breadth-first for the violation.

    A `change` takes the number of stages that a run has completed, a state and its steps. It returns
    the steps that the run may take, each with its next stage, which is None once the change is made.
    """
    start = (first, 0 if change else None)
    queue, seen = deque([start]), {start}
    while queue:
        state, stage = queue.popleft()
        require(not machine.is_within or machine.is_within(state), "a run is cut short")
        steps = [step for step in machine.steps_from(state) if step.target is not None]
        moves = [(step, None) for step in steps] if stage is None else change(stage, state, steps)
        for step, following in moves:
            if claim.is_violating(machine, state, step):
                return True
            if (step.target, following) not in seen:
                seen.add((step.target, following))
                queue.append((step.target, following))
        if len(seen) > MOST_STATES:
            raise TooLarge
    return False


def _begin_with(is_wanted):
    return lambda _stage, _state, steps: [(step, None) for step in steps if is_wanted(step)]


def _deliver(claim):
    m = claim.trace.message(claim.finding.message)
    receipts = {(m.sender, m.receiver, text) for text in (m.text, m.renumbered)}
    return _begin_with(lambda step: receipts.intersection(list_receipts(step)))


def _finish_work(claim):
    work = claim.finding.alternative.steps[0]
    return _begin_with(lambda step: step.key == work.key)


def _remove_failure(claim):
    """Return the change that makes a failed step succeed.

    A thread may have to wait before it can succeed, so the rest of the system may run first.
    A step outside any thread must succeed at once.
    """
    failed = claim.original[claim.finding.step - 1].step
    if not find_thread(claim.system, failed):
        return _begin_with(lambda step: step.key == failed.key and not is_failing(step))

    def change(stage, _state, steps):
        other_moves = []
        successes = []
        for step in steps:
            if not claim.is_same_thread(step, failed):
                other_moves.append((step, stage))  # the change is still to be made
            elif not is_failing(step):
                successes.append((step, None))
        return other_moves + successes

    return change


def _exchange(claim):
    """A moved step repeats its own choices where its events show them."""
    moved = [claim.original[n - 1].step for n in (*claim.finding.leading, claim.finding.late)]
    taken = claim.finding.alternative.steps

    def change(stage, _state, steps):
        original = moved[stage]
        same = [step for step in steps if step.key == taken[stage].key]
        alike = [step for step in same if is_failing(step) == is_failing(original)]
        repeats = [step for step in alike if step.events == original.events] or alike or same
        return [(step, stage + 1 if moved[stage + 1 :] else None) for step in repeats]

    return change


def _hold_time(claim):
    """Time waits while the nodes can run a thread that is not punctual, or any timeout."""

    def is_ready(state, step):
        origin = step.action.origin
        is_own = origin.pace is y.Pace.ORDINARY or origin.kind is y.Kind.TIMEOUT
        moves = origin.kind.is_work and step.target != state and not is_failing(step)
        return is_own and moves and find_node(step) in claim.finding.nodes

    def change(_stage, state, steps):
        is_held = any(is_ready(state, step) for step in steps)
        return [(step, 0) for step in steps if not (is_held and is_tick(step))]

    return change


_CHANGES = {
    f.Missed: _deliver,
    f.Failure: _remove_failure,
    f.Race: _exchange,
    f.Unfinished: _finish_work,
    f.Neglect: _hold_time,
}
