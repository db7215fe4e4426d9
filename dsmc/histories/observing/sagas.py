"""The observer of sagas (Garcia-Molina and Salem, 1987).

A saga runs the steps T1 … Tn, or T1 … Tj and then their compensations Cj … C1. Requests to services can
be late, repeated or overtaken, and so can these events. The rules are the same whichever node records them.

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
_MISSING = "missing compensation"
_UNFINISHED = "unfinished saga"
#: The heading for a saga that ends without some steps, although it has not failed.
_INCOMPLETE = "incomplete saga"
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
    #: The steps that were compensated after they took effect, and before.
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
        # Code outside the roles has a number in place of a node.
        is_of_node = isinstance(self.orchestrator, str)
        return f"the saga of {self.orchestrator if is_of_node else 'the system'}"

    def cite(self, method: str, *steps: Value) -> tuple[Value, ...]:
        """Return the events of this saga that a report should point to: `method` for each of some steps.

        A compensation may have been recorded as `compensate` or as `cancel`, so both are listed.
        """
        methods = _UNDOING if method in _UNDOING else (method,)
        return tuple((self.orchestrator, name, step) for step in steps for name in methods)


class AllOrCompensated:
    """Checks that each step takes effect at most once, and that a saga ends with all in effect or none.

    Success needs all the `required` steps, and is final. Events are checked against the given `clauses`.
    If `is_ordered`, steps are undone newest first. A saga that `states_outcomes` at its end may succeed
    after a compensation, since that end decides.
    """

    def __init__(
        self,
        required: Iterable[Value] = (),
        clauses: Collection[Clause] = SAGA_CLAUSES,
        *,
        is_ordered: bool = True,
        states_outcomes: bool = False,
    ) -> None:
        self._states_outcomes = states_outcomes
        self._is_ordered = is_ordered
        self._clauses = clauses
        self._required = tuple(required)
        self.initial: ObserverState = frozenset[Saga]()
        self.undecided_reason = ""

    def step(self, state: ObserverState, event: HistoryEvent) -> ObserverState:
        """Return the progress of all sagas after an event, or `VIOLATED`.

        The event `rest` says that the run is quiescent, so no saga may be half done.
        """
        assert isinstance(state, frozenset)
        if event.kind == "rest":
            return VIOLATED if self.find_omission(state) else state
        saga = _find_saga(state, event)
        if event.method == _BEGIN:
            return (state - {saga}) | {replace(saga, is_underway=not saga.has_ended)}
        if self._check(saga, event):
            return VIOLATED
        match event.method:
            case "step" if saga.has_ended or event.value in saga.active:
                # Only `SAGA_EFFECTS` forbids this. A late step must not make a failed saga look like a
                # success, and a repeated one is not listed twice.
                updated = saga
            case "step":
                updated = replace(saga, active=(*saga.active, event.value))
            case "compensate" | "cancel":
                updated = replace(_compensate(saga, event.value), has_failed=True)
            case _:  # "end"
                updated = replace(saga, has_ended=True, is_underway=False)
        return (state - {saga}) | {updated}

    def find_breach(self, state: ObserverState, event: HistoryEvent) -> Breach | None:
        """Return how an event violates the guarantee, if it does."""
        return self._check(_find_saga(state, event), event)

    def find_omission(self, state: ObserverState) -> Breach | None:
        """Return a saga that has begun or has steps in effect, but has not ended."""
        assert isinstance(state, frozenset)
        for saga in sorted(state, key=lambda saga: repr((saga.orchestrator, saga.number))):
            if saga.active and not saga.has_ended:
                cited = saga.cite("step", *saga.active)
                how = "has failed" if saga.has_failed else "never ends"
                clause = f"{saga.name} {how}, and leaves {_name_steps(*saga.active)} in effect"
                if saga.has_failed:
                    return Breach(_MISSING, clause, cited, (saga.orchestrator, "never compensates"))
                missing_event = (saga.orchestrator, "never ends")
                return Breach(_MISSING, clause, cited, missing_event, heading=_UNFINISHED)
            if saga.is_underway:
                clause = f"{saga.name} has begun, but can never end"
                missing_event = (saga.orchestrator, "never ends")
                return Breach(_UNFINISHED, clause, saga.cite(_BEGIN, None), missing_event)
        return None

    def _check(self, saga: Saga, event: HistoryEvent) -> Breach | None:
        """Return the first violation that an event causes in a saga, among the clauses that are checked."""
        checks = {
            SAGA_EFFECTS: _check_effects,
            SAGA_OUTCOME: self._check_outcome,
            SAGA_ORDER: self._check_order,
        }
        for clause, check in checks.items():
            if clause in self._clauses and (breach := check(saga, event)):
                return breach
        return None

    def _check_order(self, saga: Saga, event: HistoryEvent) -> Breach | None:
        """Return a violation if an event undoes a step while a later one is still in effect."""
        step = event.value
        if not self._is_ordered or event.method not in _UNDOING:
            return None
        if step not in saga.active or step == saga.active[-1]:
            return None
        newest = saga.active[-1]
        clause = (
            f"in {saga.name}, {_name_steps(step)} was compensated while the later"
            f" {_name_steps(newest)} was still in effect"
        )
        cited = (*saga.cite("step", newest), *saga.cite("compensate", step))
        return Breach("out-of-order compensation", clause, cited)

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
            return Breach("compensation after success", clause, cited)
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

    def advise(self, state: ObserverState, event: HistoryEvent, *, is_own: bool) -> str:
        """Return a hint for a violating event, in case the saga does this on purpose. It may be empty.

        For example, a saga that may skip a step has to state its outcome with `end(true, steps)`. The event
        `is_own` if the orchestrator has recorded it. A service that repeats a step rather got a late request.
        """
        saga = _find_saga(state, event)
        if event.method == "end" and event.value in _NO_ARGUMENTS and not saga.has_failed:
            missing = _name_steps(*self._list_missing(saga))
            return (
                "At `end`, every step must be in effect, or none."
                f" Only if the saga is meant to succeed without {missing}, {_STATE_OUTCOME}"
            )
        if event.method == "end" and event.value is True:
            return "If success does not need it, name the steps that it needs: `end(true, steps)`."
        is_redone = event.method == "step" and event.value in saga.undone and not saga.has_ended
        if is_redone and is_own:
            return (
                f"If the saga repeats {_name_steps(event.value)} on purpose, record each attempt as a step"
                f" of its own, and {_STATE_OUTCOME}"
            )
        return ""

    def _list_missing(self, saga: Saga) -> list[Value]:
        """Return the steps that success requires, and that are not in effect."""
        return [step for step in self._required if step not in saga.active]


def _compensate(saga: Saga, step: Value) -> Saga:
    """Undo a step. If the compensation has overtaken its step, note that the step must not follow."""
    if step not in saga.active:
        overtaken = {step} - saga.undone  # a repeated compensation overtakes nothing
        return replace(saga, cancelled=saga.cancelled | overtaken)
    others = tuple(other for other in saga.active if other != step)
    return replace(saga, active=others, undone=saga.undone | {step})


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


def _check_effects(saga: Saga, event: HistoryEvent) -> Breach | None:
    """Return a breach if a step takes effect twice, or after its compensation or its saga's end."""
    if event.method != "step":
        return None
    step = event.value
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


def _find_saga(state: ObserverState, event: HistoryEvent) -> Saga:
    """Return the saga that an event names in place of a client, or a new one."""
    assert isinstance(state, frozenset)
    sagas: frozenset[Saga] = state
    for saga in sagas:
        if (saga.orchestrator, saga.number) == event.client:
            return saga
    return Saga(*event.client)


def _name_steps(*steps: Value) -> str:
    """Return `step 1`, or `steps 1 and 2`."""
    noun = "steps" if len(steps) > 1 else "step"
    return f"{noun} {words.join([words.value(step) for step in steps])}"
