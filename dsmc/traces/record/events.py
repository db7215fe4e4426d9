"""The events that a run adds to its histories, and the words for them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TypeAlias

from dsmc.backends.observing import plain
from dsmc.backends.python.machine import Event
from dsmc.base.frozen import Frozen
from dsmc.histories import words
from dsmc.histories.model import Value
from dsmc.ir import types as t
from dsmc.traces.record.data import TraceData

#: The events of the initial state, and of each step.
Story: TypeAlias = Sequence[Sequence[Event]]

DOES = "does"
OPERATION_KINDS = ("begin", "end", "refused", "unknown")
#: The phrase and the diagram label of each single event. `{0}` and `{1}` are its arguments.
_WORDS = {
    "send": ("broadcasts {0}", "send {0}"),
    "deliver": ("delivers {0}", "deliver {0}"),
    "step": ("performs step {0}", "step {0}"),
    "compensate": ("compensates step {0}", "compensate {0}"),
    "end": ("ends the saga", "end"),
    "apply": ("applies {0}", "apply {0}"),
    "show": ("shows {0}", "show {0}"),
    "forget": ("forgets its updates", "forget"),
    "begin": ("begins a transaction", "begin"),
    "read": ("reads {key} = {1}", "read {key} → {1}"),
    "read_where": ("scans {key} = {1} ({match})", "scan {key} → {1}"),
    "write": ("writes {key} := {1}", "write {key} := {1}"),
    "commit": ("commits", "commit"),
    "abort": ("aborts", "abort"),
    ("vote", True): ("votes yes", "vote yes"),
    ("vote", False): ("votes no", "vote no"),
    ("decide", True): ("decides to commit", "COMMIT"),
    ("decide", False): ("decides to abort", "ABORT"),
}
_MULTICAST = ("multicasts {0} to {1}", "send {0} to {1}")


class Entry(Frozen):
    """One event of a history. `node` is its client's name, and 0 in a spec without roles."""

    step: int
    lane: int | None
    node: Value
    thread: int
    kind: str
    history: str
    method: str
    args: tuple[Value, ...]

    @property
    def value(self) -> Value:
        """The arguments as observers see them, without the destinations of a message."""
        return self.args[0] if len(self.args) == 1 or self.method == "send" else self.args or None

    @property
    @words.use_spec_notation()
    def phrase(self) -> str:
        """What the client did: `votes yes`, `invokes reg.write(1)`."""
        name, values = f"{self.history}.{self.method}", ", ".join(map(words.value, self.args))
        match self.kind:
            case "begin":
                return f"invokes {name}({values})" if values else f"invokes {name}"
            case "end":
                return f"{name} returns {values}" if values else f"{name} completes"
            case "refused":
                return f"{name} is refused"
            case "unknown":
                return f"the outcome of {name} is unknown"
            case _:
                return self._fill(0)

    @property
    def label(self) -> str:
        """A single event in as few words as possible."""
        return self._fill(1)

    def find_lane(self, trace: TraceData) -> int | None:
        """Return the lane of its label. The effect of a saga belongs to the node that records it."""
        actor = trace.steps[self.step].lane if self.method in ("step", "compensate") else None
        return self.lane if actor is None else actor

    @words.use_spec_notation()
    def _fill(self, form: int) -> str:
        template = (_WORDS.get(self.method) or _WORDS[self.method, bool(self.value)])[form]
        texts = [words.value(arg) for arg in self.args]
        if self.method == "send" and len(texts) > 1:
            template = _MULTICAST[form]
        wanted = self.args[-1] if self.args else None
        matches = isinstance(wanted, frozenset) and len(self.args) > 1 and self.args[1] in wanted
        key = words.key(texts[0]) if texts else ""
        return template.format(*texts, key=key, match="a match" if matches else "no match")


def list_entries(story: Story) -> Iterator[Entry]:
    """The history events of a run, in order."""
    for step, events in enumerate(story):
        for event in events:
            history, _, method = event.text.rpartition(".")
            if history and event.kind in (*OPERATION_KINDS, DOES):
                node, _, *args = map(plain, event.types, event.values)
                lane = event.values[0] if isinstance(event.types[0], t.NodeId) else None
                yield Entry(
                    step, lane, node, event.values[1], event.kind, history, method, tuple(args)
                )
