"""The monitors of sagas: either all steps take effect, or those that did are compensated in reverse order.

A step is *in effect* from its `step` event until its `compensate` event. The monitors keep these steps as
a set of numbers, in which the largest stands for the latest. So they raise a false alarm if a step is
outside 0..15, or if steps are not taken in ascending order although the order of compensations matters.
A saga that states success after a compensation is a false alarm too.

Their states are functions of their observers' states, so an event that leaves the observer unchanged leaves
the monitor unchanged too.
"""

from __future__ import annotations

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, conj, disj, read
from dsmc.ir.history import ANY_ORDER, BEGIN_SAGA
from dsmc.ir.ops import Op
from dsmc.ir.system import Observer
from dsmc.reduce.monitors.monitor import (
    Checks,
    Client,
    Event,
    Monitor,
    add,
    has,
    is_empty,
    is_nonempty,
    is_small,
    is_subset,
    remove,
)

_STEPS = t.Int(0, 15)
_STEP_SET = t.Set(_STEPS)


class SagaMonitor(Monitor):
    """Follows the sagas of a history, for `all_or_compensated`. The client of an event identifies its saga.

    A compensation may overtake its step, which must then not take effect any more.
    """

    @staticmethod
    def supports(observer: Observer) -> bool:
        """Accept `all_or_compensated`, or a clause of it that the user asks for.

        The monitor checks all clauses. dsmc splits one off by itself only if another is violated, which would
        ring the alarm. Such a clause has its meaning in its name (see `state_clause`).
        """
        promise = observer.promise
        return promise.guarantee == "all_or_compensated" and not promise.property.endswith(")")

    @staticmethod
    def list_checks(observer: Observer, group: list[Observer]) -> list[Checks]:
        """Return the one set of checks: the guarantee's name, and its options such as `any_order`."""
        return [frozenset({observer.promise.guarantee, *observer.promise.words})]

    @staticmethod
    def fits(checks: Checks, clients: tuple[t.Type, ...]) -> bool:
        """Return whether there are few enough possible sagas to keep an entry for each."""
        return is_small(*clients)

    def declare_state(self) -> None:
        """Declare the variables, with an entry for each saga."""
        self._in_effect = self.declare("done", _STEP_SET, self.clients)
        self._compensated = self.declare("compensated", _STEP_SET, self.clients)
        self._ended = self.declare("ended", t.BOOL, self.clients)
        #: Whether a saga has begun, and must still end.
        self._underway = self.declare("underway", t.BOOL, self.clients)

    def translate(self, event: Event) -> s.Block:
        """Return code that records an event of a saga, and rings the alarm if it may be a violation.

        A step must not take effect twice, after its compensation, or after the end. Unless any order is
        allowed, steps must ascend by number, and be compensated from the highest down.
        """
        if not self.checks:
            return ()
        saga = event.client
        if event.method == BEGIN_SAGA:
            # It has no effect after the end.
            return (assign(self._underway, x.negation(read(self._ended, *saga)), *saga),)
        if event.method == "end" and event.args:  # it states success or failure
            has_compensated = is_nonempty(read(self._compensated, *saga))
            is_wrong = _misstates_outcome(
                self, event, read(self._in_effect, *saga), has_compensated
            )
            return self.alarm_if(is_wrong), *self._end(saga)
        if event.method == "end":
            return self.alarm_if(self._is_partial(saga)), *self._end(saga)

        number = _encode_step_number(*event.args)
        this_step = self.make_local(_STEP_SET)
        code = [
            s.Let(this_step.name, _make_step_set(self, number)),
            self.alarm_if(is_empty(this_step)),  # its number is out of range
        ]

        in_effect = read(self._in_effect, *saga)
        has_ended = read(self._ended, *saga)
        is_in_effect = is_subset(this_step, in_effect)
        has_later_step = self.exists(in_effect, lambda step: apply(Op.GT, step, number))
        is_out_of_order = x.FALSE if ANY_ORDER in self.checks else has_later_step

        if event.method == "step":
            is_compensated = is_subset(this_step, read(self._compensated, *saga))
            is_late = disj(is_compensated, has_ended)
            code.append(self.alarm_if(disj(is_in_effect, is_late, is_out_of_order)))
            code.append(add(self._in_effect, this_step, *saga))
        else:
            # A saga that has succeeded must not be undone. A compensation that overtakes its step undoes
            # nothing, so it cannot be out of order.
            has_succeeded = conj(has_ended, is_nonempty(in_effect))
            code.append(self.alarm_if(disj(has_succeeded, conj(is_in_effect, is_out_of_order))))
            code.append(remove(self._in_effect, this_step, *saga))
            code.append(add(self._compensated, this_step, *saga))
        return tuple(code)

    def _end(self, saga: Client) -> s.Block:
        """Return the code that records the end of a saga."""
        return assign(self._ended, x.TRUE, *saga), assign(self._underway, x.FALSE, *saga)

    def _is_partial(self, saga: Client) -> x.Expr:
        """Return the condition that a step is in effect although another is compensated or missing."""
        in_effect = read(self._in_effect, *saga)
        none_compensated = is_empty(read(self._compensated, *saga))
        is_complete = conj(_has_all_steps(self.observer, in_effect), none_compensated)
        return x.negation(disj(is_empty(in_effect), is_complete))

    def is_unfinished(self) -> x.Expr:
        """Return the condition that some saga is underway, or has a step in effect without success."""

        def is_open(saga: Client) -> x.Expr:
            has_no_effect = is_empty(read(self._in_effect, *saga))
            has_ended = read(self._ended, *saga)
            none_compensated = is_empty(read(self._compensated, *saga))
            has_succeeded = conj(has_ended, none_compensated)
            is_half_done = x.negation(disj(has_no_effect, has_succeeded))
            return disj(is_half_done, read(self._underway, *saga))

        return self.any_client(is_open)


class SagaOnceMonitor(Monitor):
    """Follows which steps each saga has performed and compensated, for `exactly_once`."""

    @staticmethod
    def supports(observer: Observer) -> bool:
        """Accept `exactly_once` of a saga."""
        return observer.history.object == "saga" and observer.promise.guarantee == "exactly_once"

    @staticmethod
    def list_checks(observer: Observer, group: list[Observer]) -> list[Checks]:
        """Return the one check, which has the name of the guarantee."""
        return [frozenset({observer.promise.guarantee})]

    @staticmethod
    def fits(checks: Checks, clients: tuple[t.Type, ...]) -> bool:
        """Return whether there are few enough possible sagas to keep an entry for each."""
        return is_small(*clients)

    def declare_state(self) -> None:
        """Declare the variables, with an entry for each saga."""
        self._performed = self.declare("performed", _STEP_SET, self.clients)
        self._in_effect = self.declare("done", _STEP_SET, self.clients)

    def translate(self, event: Event) -> s.Block:
        """Return code that rings the alarm if a step is performed twice, or compensated while not in effect.

        A `cancel` undoes a step too, but is allowed if the step is not in effect.
        """
        if not self.checks or event.method in ("end", BEGIN_SAGA):
            return ()
        saga = event.client
        this_step = self.make_local(_STEP_SET)
        code = [
            s.Let(this_step.name, _make_step_set(self, _encode_step_number(*event.args))),
            self.alarm_if(is_empty(this_step)),  # its number is out of range
        ]

        if event.method == "step":
            code.append(self.alarm_if(is_subset(this_step, read(self._performed, *saga))))
            code.append(add(self._performed, this_step, *saga))
            code.append(add(self._in_effect, this_step, *saga))
        else:
            if event.method == "compensate":
                is_in_effect = is_subset(this_step, read(self._in_effect, *saga))
                code.append(self.alarm_if(x.negation(is_in_effect)))
            code.append(remove(self._in_effect, this_step, *saga))
        return tuple(code)


def _misstates_outcome(
    monitor: Monitor, end: Event, in_effect: x.Expr, has_compensated: x.Expr
) -> x.Expr:
    """Return the condition that the outcome in `end(false)` or `end(is_success, needed)` may be wrong.

    A failure must leave no step in effect. A success must have the needed steps in effect. It also counts
    as wrong after any compensation, which may be a false alarm.
    """

    def is_missing(step: x.Expr) -> x.Expr:
        number = _encode_step_number(step)
        return x.negation(monitor.exists(in_effect, lambda other: x.equal(other, number)))

    is_success, *needed = end.args  # `needed` is empty, or has one set of steps
    lacks_step = disj(has_compensated, *(monitor.exists(steps, is_missing) for steps in needed))
    return x.Cond(is_success, lacks_step, is_nonempty(in_effect), t.BOOL)


def _encode_step_number(step: x.Expr) -> x.Expr:
    """Return the position of a named step in its enum. A numbered step is returned as it is."""
    if not isinstance(step.type, t.Enum):
        return step

    count = len(step.type.members)
    positions = t.Int(0, count - 1)
    number: x.Expr = x.Lit(0, positions)
    for position in range(1, count):
        is_this_member = x.equal(step, x.Lit(position, step.type))
        number = x.Cond(is_this_member, x.Lit(position, positions), number, positions)
    return number


def _make_step_set(monitor: Monitor, number: x.Expr) -> x.Expr:
    """Return the set `{number}`. For a number outside `_STEPS` it is empty, and no range error."""
    return monitor.select(x.whole(_STEPS), lambda step: x.equal(step, number))


def _has_all_steps(observer: Observer, in_effect: x.Expr) -> x.Expr:
    """Return the condition that every step that the saga declares is in effect."""
    tests = []
    for number in observer.history.list_steps():
        is_tracked = _STEPS.low <= number <= _STEPS.high
        # A step that the set cannot hold counts as missing, which is at worst a false alarm.
        tests.append(has(in_effect, x.Lit(number, _STEPS)) if is_tracked else x.FALSE)
    return conj(*tests)
