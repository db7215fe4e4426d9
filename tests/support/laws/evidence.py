"""What the parts of the law `causes` share: their outcomes, and what they read from a step."""

from __future__ import annotations

from dsmc.backends.python.events import Described, Received, Sent
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.faults import FAULTS
from dsmc.ir.show import show

MOST_STATES = 20_000


class Refuted(Exception):
    """The evidence does not confirm a sentence."""


class TooLarge(Exception):
    """A search has visited too many states."""


def require(condition, reason):
    if not condition:
        raise Refuted(reason)


def find_property(trace):
    """Return the property that a trace violates. One name covers both parts of a stricter reading."""
    properties = {prop.name: prop for prop in trace.execution.system.properties}
    named = properties[trace.name]
    if "in a quiescent state" in trace.headline and not isinstance(named, y.Quiescent):
        return properties[f"{trace.name}_at_rest"]
    return named


def find_node(step):
    return next((show(of, v) for n, v, of in step.labels if n == step.action.origin.node), None)


def is_failing(step):
    origin, events = step.action.origin, step.events
    is_reported = any(e.kind == s.DESCRIBE and s.is_failure(e.types[0]) for e in events)
    return is_reported or origin.kind is y.Kind.FAULT or any(e.kind in FAULTS for e in events)


def is_tick(step):
    return step.action.origin.construct is y.Construct.TICK and not step.action.params


def _describe(event):
    return event.sender, event.receiver, show(event.message_type, event.content)


def list_receipts(step):
    return [_describe(event) for event in Received.among(step.events)]


def list_arrivals(step):
    """Return the messages that were in flight, and that a step receives.

    A synchronous message is left out. The step itself sends it, so it may differ in another order.
    """
    sent, arrivals = [], []
    for event in step.events:
        if isinstance(event, Sent):
            sent.append(event.envelope)
        elif isinstance(event, Received) and event.envelope not in sent:
            arrivals.append(_describe(event))
    return arrivals


def list_items(events, queue, *verbs):
    """Return the items that some events publish, take or lose, as the words of a queue say."""
    events = (event for event in Described.among(events) if show(*event.instance) == queue)
    return [show(*event.arguments[0]) for event in events if event.text.split()[0] in verbs]
