"""`exactly_once` of a saga, on every short history."""

import re
from itertools import product

import pytest

from dsmc.histories.observing.observers import VIOLATED, HistoryEvent
from dsmc.histories.observing.saga_repeats import SagaOnce

#: The events that one step of one saga may have.
LEGAL = re.compile("(cancel)*(step(compensate)?(cancel)*)?")


@pytest.mark.parametrize("is_delegated", [False, True])
def test_the_observer_follows_the_definition(is_delegated):
    events = [
        HistoryEvent("does", ("Shop", thread), method=method, value=step)
        for thread, step in ((0, 1), (0, 2), (1, 1))
        for method in ("step", "compensate", "cancel")
    ]
    observer = SagaOnce(is_delegated=is_delegated)
    for history in product(events, repeat=4):
        state, texts = observer.initial, {}
        for event in history:
            key = event.client if is_delegated else None, event.value
            texts[key] = texts.get(key, "") + event.method
            if state is not VIOLATED:
                state = observer.step(state, event)
        assert (state is not VIOLATED) == all(map(LEGAL.fullmatch, texts.values())), history
