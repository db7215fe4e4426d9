"""The observer of `exactly_once` for sagas: nothing is charged twice, and nothing is refunded twice.

Example: `step(1), compensate(1), compensate(1)` refunds twice. With `cancel(1)` as the last event it is
allowed, because a cancellation undoes a step only if that is in effect.

The state is the set of effects so far. It never shrinks, so a repetition is seen however late it comes.
"""

from __future__ import annotations

from dsmc.base.frozen import Frozen
from dsmc.histories import words
from dsmc.histories.model import Value
from dsmc.histories.naming import Breach
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent, ObserverState
from dsmc.histories.observing.sagas import Saga


class Effect(Frozen):
    """A step of a saga that has taken effect, or its compensation."""

    saga: Saga
    step: Value
    is_compensation: bool = False


class SagaOnce:
    """Checks that each step and compensation takes effect at most once, and that the latter has a step."""

    def __init__(self) -> None:
        self.initial: ObserverState = frozenset[Effect]()
        self.undecided_reason = ""

    def step(self, state: ObserverState, event: HistoryEvent) -> ObserverState:
        """Add an event to the set of effects so far, or return `VIOLATED` if `find_breach` objects to it.

        A `cancel` of a step that has not taken effect undoes nothing, and so is not recorded.
        """
        assert isinstance(state, frozenset)
        if self.find_breach(state, event):
            return VIOLATED

        saga = Saga(*event.client)
        performed = Effect(saga, event.value)
        if event.method == "step":
            return state | {performed}
        if event.method in ("compensate", "cancel") and performed in state:
            return state | {Effect(saga, event.value, is_compensation=True)}
        return state

    def find_breach(self, state: ObserverState, event: HistoryEvent) -> Breach | None:
        """Return how an event violates the guarantee, if it does."""
        assert isinstance(state, frozenset)
        saga = Saga(*event.client)
        is_performed = Effect(saga, event.value) in state
        is_compensated = Effect(saga, event.value, is_compensation=True) in state

        if event.method == "step" and is_performed:
            name = "duplicate step"
            fate = "took effect twice"
        elif event.method == "compensate" and is_compensated:
            name = "duplicate compensation"
            fate = "was compensated twice"
        elif event.method == "compensate" and not is_performed:
            name = "compensation without its step"
            fate = "was compensated without having taken effect"
        else:
            return None
        clause = f"step {words.value(event.value)} of {saga.name} {fate}"
        return Breach(name, clause, saga.cite(event.method, event.value))
