"""Hides the serial numbers of remote calls in the explorer's lists of steps and messages.

Example: `api.Call(number: 1, request: ping)` becomes `api.Call(request: ping)`. If a run has sent `ping`
in two calls, both keep their numbers, because nothing else tells the retry from the original.
"""

from __future__ import annotations

from collections import defaultdict

from dsmc.traces.page.document import Data
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.phrases import find_value, map_values
from dsmc.traces.record.terms import Term, expand
from dsmc.traces.wording.components import simplify_messages


class CallLabels:
    """The short forms of the messages of one run."""

    def __init__(self, trace: TraceData) -> None:
        full_labels = defaultdict[str, set[str]](set)
        self._short: dict[str, Term] = {}
        for message, simple in zip(trace.messages, simplify_messages(trace), strict=True):
            value = find_value(simple.label)
            if value is not None and simple is not message:
                short = expand(value)._replace(head=message.kind)
                self._short[message.label] = short
                full_labels[str(short)].add(message.label)

        for labels in full_labels.values():
            if len(labels) > 1:
                for label in labels:
                    del self._short[label]

    def shorten(self, text: str) -> str:
        """Return a text with the short form of each message in it."""
        return map_values(text, lambda term: self._short.get(str(term), term))

    def shorten_step(self, view: Data) -> Data:
        """Return the view of a step with short forms in its title and effects."""
        effects = [self.shorten(effect) for effect in view["effects"]]
        return view | {"title": self.shorten(view["title"]), "effects": effects}
