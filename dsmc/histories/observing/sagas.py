"""The observers of sagas (Garcia-Molina and Salem, 1987).

A saga runs the steps T1 … Tn, or T1 … Tj and then their compensations Cj … C1. `AllOrCompensated`
checks a saga that its orchestrator records alone. `SagaEffects` checks one whose services record the
effects, where requests can be late, repeated or overtaken.

Example: after `step(1), step(2), compensate(2)`, step 1 is still in effect. To `end` now is a missing
compensation, and so is to come to rest.

The state lists the steps in effect. The clause `outcome` requires all or none of them at the end, `effects`
and `outcome` forbid changes after it, and no saga may rest half done. So every saga ends whole or undone.

An `end` may state the outcome instead. A failure must leave no step in effect. A success needs the steps that
it names, or else all that the saga has performed, so it may omit an optional step.

A saga that records its `begin` may not rest before its end, even while no step is in effect.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from dsmc.base.frozen import Frozen, replace
from dsmc.histories import words
from dsmc.histories.clients import NamedThread
from dsmc.histories.declarations.clauses import (
    SAGA_CLAUSES,
    SAGA_EFFECTS,
    SAGA_ORDER,
    SAGA_OUTCOME,
    Clause,
)
from dsmc.histories.model import Value
from dsmc.histories.naming import Breach
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent, ObserverState

#: The method of the event with which a saga begins, as in `dsmc.ir.history`.
_BEGIN = "begin_saga"
_UNDOING = ("compensate", "cancel")
_AFTER_SUCCESS = "compensation after success"
_MISSING = "missing compensation"
_UNFINISHED = "unfinished saga"
#: The heading for a saga that ends without some steps, although it has not failed.
_INCOMPLETE = "incomplete saga"
_OUT_OF_ORDER = "out-of-order compensation"
_DURING_COMPENSATION = "step during compensation"
_STATE_OUTCOME = "state success with `end(true, required_steps)` and failure with `end(false)`."
#: The values of an `end` that states no outcome.
_NO_ARGUMENTS = (None, ())


class Saga(Frozen):
    """The progress of one saga."""

    orchestrator: Value
    #: Distinguishes the sagas of one orchestrator.
    number: Value = 0
    #: The steps in effect, oldest first.
    active: tuple[Value, ...] = ()
    #: Whether any compensation has run.
    has_failed: bool = False
    has_ended: bool = False
    #: The steps that were compensated after they took effect, and before. Kept only where they matter.
    undone: frozenset[Value] = frozenset()
    cancelled: frozenset[Value] = frozenset()
    #: Whether it has recorded its `begin`, and has not ended since.
    is_underway: bool = False

    @property
    def name(self) -> str:
        """The saga as sentences refer to it."""
        if isinstance(self.number, NamedThread):
            return f"{self.number.name} of {self.orchestrator}"
        if self.number:
            return f"saga {self.number} of {self.orchestrator}"
        return f"the saga of {_name_orchestrator(self)}"

    def cite(self, method: str, *steps: Value) -> tuple[Value, ...]:
        """Return the events of this saga that a report should point to: `method` for each of some steps.

        A compensation may have been recorded as `compensate` or as `cancel`, so both are listed.
        """
        methods = _UNDOING if method in _UNDOING else (method,)
        return tuple((self.orchestrator, name, step) for step in steps for name in methods)


class AllOrCompensated:
    """Checks that each node's saga succeeds, or compensates all its steps in reverse order.

    Success needs all the `required` steps, and is final. Events are checked against the given `clauses`.
    A saga that `states_outcomes` at its end may go on after a compensation, since that end decides.
    """

    def __init__(
        self,
        required: Iterable[Value] = (),
        clauses: Collection[Clause] = SAGA_CLAUSES,
        *,
        states_outcomes: bool = False,
    ) -> None:
        self._states_outcomes = states_outcomes
        self._clauses = clauses
        self._required = tuple(required)
        self.initial: ObserverState = frozenset[Saga]()
        self.undecided_reason = ""

    def step(self, state: ObserverState, event: HistoryEvent) -> ObserverState:
        """Return the progress of all sagas after an event, or `VIOLATED`.

        A crash ends no saga. The event `rest` says that the run is quiescent, so no saga may be half done.
        """
        assert isinstance(state, frozenset)
        if event.kind == "crash":
            return state
        if event.kind == "rest":
            return VIOLATED if self.find_omission(state) else state
        saga = self._find_saga(state, event)
        if event.method == _BEGIN:
            return (state - {saga}) | {replace(saga, is_underway=not saga.has_ended)}
        if self._check(saga, event):
            return VIOLATED
        match event.method:
            case "step" if saga.has_ended:
                # Only `SAGA_EFFECTS` forbids this. It must not make a failed saga look like a success.
                updated = saga
            case "step":
                updated = self._perform(saga, event.value)
            case "compensate" | "cancel":
                updated = replace(self._compensate(saga, event.value), has_failed=True)
            case _:  # "end"
                updated = replace(saga, has_ended=True, is_underway=False)
        return (state - {saga}) | {updated}

    def find_breach(self, state: ObserverState, event: HistoryEvent) -> Breach | None:
        """Return how an event violates the guarantee, if it does."""
        return self._check(self._find_saga(state, event), event)

    def find_omission(self, state: ObserverState) -> Breach | None:
        """Return a saga that has begun or has steps in effect, but has not ended."""
        assert isinstance(state, frozenset)
        for saga in sorted(state, key=lambda saga: repr((saga.orchestrator, saga.number))):
            if saga.active and not saga.has_ended:
                cited = saga.cite("step", *saga.active)
                clause = self._describe_unfinished(saga)
                if saga.has_failed:
                    return Breach(_MISSING, clause, cited, (saga.orchestrator, "never compensates"))
                missing_event = (saga.orchestrator, "never ends")
                return Breach(_MISSING, clause, cited, missing_event, heading=_UNFINISHED)
            if saga.is_underway:
                clause = f"{saga.name} has begun, but can never end"
                missing_event = (saga.orchestrator, "never ends")
                return Breach(_UNFINISHED, clause, saga.cite(_BEGIN, None), missing_event)
        return None

    def describe_repetition(self, state: ObserverState, event: HistoryEvent) -> str:
        """Return the text "… compensated step 1 twice", for a compensation whose step was already undone."""
        node = _name_orchestrator(self._find_saga(state, event))
        return f"{node} compensated {_name_steps(event.value)} twice"

    def _find_saga(self, state: ObserverState, event: HistoryEvent) -> Saga:
        """Return the saga of an event's node, or a new one. All threads of a node work on the same saga."""
        node, _thread = event.client
        return _find_or_start(state, Saga(node))

    def _perform(self, saga: Saga, step: Value) -> Saga:
        return replace(saga, active=(*saga.active, step))

    def _compensate(self, saga: Saga, step: Value, /) -> Saga:
        """Undo the newest occurrence of a step, if it has one."""
        newest_first = list(reversed(saga.active))
        if step in newest_first:
            newest_first.remove(step)
            if self._states_outcomes:  # only then does `end` ask which steps were undone
                saga = replace(saga, undone=saga.undone | {step})
        return replace(saga, active=tuple(reversed(newest_first)))

    def _check(self, saga: Saga, event: HistoryEvent) -> Breach | None:
        """Return the first violation that an event causes in a saga, among the clauses that are checked."""
        checks = {
            SAGA_EFFECTS: self._check_effects,
            SAGA_OUTCOME: self._check_outcome,
            SAGA_ORDER: self._check_order,
        }
        for clause, check in checks.items():
            if clause in self._clauses and (breach := check(saga, event)):
                return breach
        return None

    def _check_effects(self, saga: Saga, event: HistoryEvent) -> Breach | None:
        """Return a breach if a step comes too late, or a compensation has nothing to undo."""
        node = _name_orchestrator(saga)
        step = _name_steps(event.value)
        this_event = saga.cite(event.method, event.value)
        match event.method:
            case "step" if saga.has_failed and not self._states_outcomes:
                clause = f"{node} performed {step} after it had begun to compensate"
                return Breach(_DURING_COMPENSATION, clause, this_event)
            case "step" if saga.has_ended:
                clause = f"{node} performed {step} after it had ended the saga"
                return Breach("step after the end", clause, this_event)
            case "compensate" if event.value not in saga.active:
                clause = f"{node} compensated {step}, which was not in effect"
                return Breach("spurious compensation", clause, this_event)
            case _:
                return None

    def _check_order(self, saga: Saga, event: HistoryEvent) -> Breach | None:
        """Return a violation if an event undoes a step while a later one is still in effect."""
        step = event.value
        if event.method not in _UNDOING or step not in saga.active or step == saga.active[-1]:
            return None
        cited = (*saga.cite("step", saga.active[-1]), *saga.cite("compensate", step))
        return Breach(_OUT_OF_ORDER, self._describe_disorder(saga, step), cited)

    def _check_outcome(self, saga: Saga, event: HistoryEvent) -> Breach | None:
        """Return a breach if a saga ends half done, or is undone after its success."""
        node = _name_orchestrator(saga)
        step = _name_steps(event.value)
        this_event = saga.cite(event.method, event.value)
        step_events = saga.cite("step", *saga.active)
        # A saga that has ended with steps in effect has succeeded, so any `cancel` contradicts that.
        is_undone = bool(saga.active) if event.method == "cancel" else event.value in saga.active
        match event.method:
            case "end" if event.value not in _NO_ARGUMENTS:
                return self._check_stated_end(saga, event.value)
            case "cancel" if self._is_untaken_alternative(saga, event.value):
                return None
            case "compensate" | "cancel" if saga.has_ended and is_undone:
                clause = f"{node} compensated {step} after its saga had ended in success"
                return Breach(_AFTER_SUCCESS, clause, (*saga.cite("end", None), *this_event))
            case "end" if saga.active and saga.has_failed:
                clause = (
                    f"{node} ended a failed saga without compensating {_name_steps(*saga.active)}"
                )
                return Breach(_MISSING, clause, (*step_events, *this_event))
            case "end" if saga.active and (missing := self._list_missing(saga)):
                clause = (
                    f"{node} ended its saga without {_name_steps(*missing)}, but with"
                    f" {_name_steps(*saga.active)} still in effect"
                )
                return Breach(_MISSING, clause, (*step_events, *this_event), heading=_INCOMPLETE)
            case _:
                return None

    def _check_stated_end(self, saga: Saga, arguments: Value) -> Breach | None:
        """Return a violation if `end(is_success)` or `end(is_success, needed)` misstates a saga's outcome.

        Only a recording can have a success that names no steps. It needs all that the saga has performed,
        so it lacks those that were undone.
        """
        if isinstance(arguments, tuple):
            is_success, needed = arguments
        else:
            is_success = arguments
            needed = saga.undone
        assert isinstance(needed, frozenset)
        return _check_stated_outcome(saga, needed, is_success=bool(is_success))

    def _is_untaken_alternative(self, saga: Saga, step: Value) -> bool:
        """Return whether a step is an alternative that was not taken, and so can still be cancelled."""
        return self._states_outcomes and step not in saga.active

    def advise(self, state: ObserverState, event: HistoryEvent) -> str:
        """Return a hint for a violating event, in case the saga does this on purpose. It may be empty.

        For example, a saga that may skip a step has to state its outcome with `end(true, steps)`.
        """
        saga = self._find_saga(state, event)
        if event.method == "end" and event.value in _NO_ARGUMENTS and not saga.has_failed:
            missing = _name_steps(*self._list_missing(saga))
            return (
                "At `end`, every step must be in effect, or none."
                f" Only if the saga is meant to succeed without {missing}, {_STATE_OUTCOME}"
            )
        if event.method == "end" and event.value is True:
            return "If success does not need it, name the steps that it needs: `end(true, steps)`."
        breach = self._check(saga, event)
        if breach and breach.name == _DURING_COMPENSATION:
            return f"If the saga may go on after a compensation, {_STATE_OUTCOME}"
        return ""

    def _list_missing(self, saga: Saga) -> list[Value]:
        """Return the steps that success requires, and that are not in effect."""
        return [step for step in self._required if step not in saga.active]

    def _describe_disorder(self, saga: Saga, step: Value) -> str:
        node = _name_orchestrator(saga)
        newest = _name_steps(saga.active[-1])
        return f"{node} compensated {_name_steps(step)} before the later {newest}"

    def _describe_unfinished(self, saga: Saga) -> str:
        steps = _name_steps(*saga.active)
        return f"{_name_orchestrator(saga)} neither completes its saga nor compensates {steps}"


class SagaEffects(AllOrCompensated):
    """Checks that each step takes effect at most once, and that a saga ends with all in effect or none.

    If `is_ordered`, steps are undone newest first.
    """

    def __init__(
        self,
        required: Iterable[Value],
        clauses: Collection[Clause] = SAGA_CLAUSES,
        *,
        is_ordered: bool,
        states_outcomes: bool = False,
    ) -> None:
        super().__init__(required, clauses, states_outcomes=states_outcomes)
        self._is_ordered = is_ordered

    def _find_saga(self, state: ObserverState, event: HistoryEvent) -> Saga:
        """Return the saga that an event names in place of a client, or a new one."""
        orchestrator, number = event.client
        return _find_or_start(state, Saga(orchestrator, number))

    def _perform(self, saga: Saga, step: Value) -> Saga:
        """Put a step into effect. A repeated request does not list it twice."""
        return saga if step in saga.active else super()._perform(saga, step)

    def _compensate(self, saga: Saga, step: Value, /) -> Saga:
        """Undo a step. If the compensation has overtaken its step, note that the step must not follow."""
        if step not in saga.active:
            overtaken = {step} - saga.undone  # a repeated compensation overtakes nothing
            return replace(saga, cancelled=saga.cancelled | overtaken)
        others = tuple(other for other in saga.active if other != step)
        return replace(saga, active=others, undone=saga.undone | {step})

    def _check_effects(self, saga: Saga, event: HistoryEvent) -> Breach | None:
        return _check_step_is_timely(saga, event.value) if event.method == "step" else None

    def _check_order(self, saga: Saga, event: HistoryEvent) -> Breach | None:
        return super()._check_order(saga, event) if self._is_ordered else None

    def _check_outcome(self, saga: Saga, event: HistoryEvent) -> Breach | None:
        """Return a violation if a saga ends half done, or is compensated after it has ended in success."""
        if event.method == "end" and event.value not in _NO_ARGUMENTS:
            return self._check_stated_end(saga, event.value)
        if event.method == "end":
            return self._check_end(saga)
        if self._is_untaken_alternative(saga, event.value):
            return None
        if event.method in _UNDOING and saga.has_ended and saga.active:
            step = event.value
            clause = f"{_name_steps(step)} was compensated after {saga.name} had ended in success"
            cited = (*saga.cite("end", None), *saga.cite("compensate", step))
            return Breach(_AFTER_SUCCESS, clause, cited)
        return None

    def _check_end(self, saga: Saga) -> Breach | None:
        """Return a breach if a saga ends with steps in effect, although it has failed or is incomplete."""
        missing = self._list_missing(saga)
        if not saga.active or not (saga.has_failed or missing):
            return None
        how = "after a compensation" if saga.has_failed else f"without {_name_steps(*missing)}"
        return Breach(
            _MISSING,
            f"{saga.name} ended {how}, but with {_name_steps(*saga.active)} still in effect",
            (*saga.cite("step", *saga.active), *saga.cite("end", None)),
            heading="" if saga.has_failed else _INCOMPLETE,
        )

    def _describe_disorder(self, saga: Saga, step: Value) -> str:
        return (
            f"in {saga.name}, {_name_steps(step)} was compensated while the later"
            f" {_name_steps(saga.active[-1])} was still in effect"
        )

    def _describe_unfinished(self, saga: Saga) -> str:
        how = "has failed" if saga.has_failed else "never ends"
        return f"{saga.name} {how}, and leaves {_name_steps(*saga.active)} in effect"


def _check_stated_outcome(
    saga: Saga, needed: frozenset[Value], *, is_success: bool
) -> Breach | None:
    """Return a breach if a failure leaves a step in effect, or a success lacks a `needed` one."""
    end = saga.cite("end", None)
    if saga.active and not is_success:
        clause = (
            f"{saga.name} ended in failure, but with {_name_steps(*saga.active)} still in effect"
        )
        return Breach(_MISSING, clause, (*saga.cite("step", *saga.active), *end))

    missing = sorted(needed.difference(saga.active), key=repr)
    if is_success and missing:
        clause = f"{saga.name} ended in success, but without {_name_steps(*missing)} in effect"
        return Breach("false success", clause, (*saga.cite("compensate", *missing), *end))
    return None


def _check_step_is_timely(saga: Saga, step: Value) -> Breach | None:
    """Return a breach if a step takes effect twice, or after its compensation or its saga's end."""
    earlier = saga.cite("compensate", step)
    if step in saga.active:
        name = "duplicate step"
        when = "twice"
    elif step in saga.undone:
        name = "step after its compensation"
        when = "again after it had been compensated"
    elif step in saga.cancelled:
        name = "compensation overtakes its step"
        when = "after its compensation had already run"
    elif saga.has_ended:
        name = "late step"
        when = "after the saga had ended"
        earlier = saga.cite("end", None)
    else:
        return None
    clause = f"in {saga.name}, {_name_steps(step)} took effect {when}"
    return Breach(name, clause, (*earlier, *saga.cite("step", step)))


def _find_or_start(state: ObserverState, new: Saga) -> Saga:
    """Return the saga with the orchestrator and number of `new`, or else `new`."""
    assert isinstance(state, frozenset)
    sagas: frozenset[Saga] = state
    for saga in sagas:
        if (saga.orchestrator, saga.number) == (new.orchestrator, new.number):
            return saga
    return new


def _name_orchestrator(saga: Saga) -> str:
    """Return the name of the node that runs a saga, or "the system" in a spec without roles."""
    return saga.orchestrator if isinstance(saga.orchestrator, str) else "the system"


def _name_steps(*steps: Value) -> str:
    """Return `step 1`, or `steps 1 and 2`."""
    noun = "steps" if len(steps) > 1 else "step"
    return f"{noun} {words.join([words.value(step) for step in steps])}"
