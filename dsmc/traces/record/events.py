"""The events that a run adds to its histories, and the words for them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TypeAlias

from dsmc.backends.history_values import plain
from dsmc.backends.python.events import Event, Recorded
from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import list_syntax
from dsmc.histories import words
from dsmc.histories.model import Value
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.history import BEGIN_SAGA, HANDLE, RECOVER, REFUSE
from dsmc.ir.names import split_qualified
from dsmc.ir.system import Action
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.phrases import Phrase, fill, join
from dsmc.traces.record.terms import Form, Shown, Term, expand

#: The events of the initial state, and of each step.
Story: TypeAlias = Sequence[Sequence[Event]]

DOES = "does"
OPERATION_KINDS = ("begin", "end", "refused", "unknown")
#: The phrase and the diagram label of each single event. Each `{}` is an argument.
_WORDS = {
    "send": ("broadcasts {}", "send {}"),
    "deliver": ("delivers {}", "deliver {}"),
    HANDLE: ("acts on the uncommitted delivery of {}", "act on {}"),
    "step": ("performs step {}", "step {}"),
    "compensate": ("compensates step {}", "compensate {}"),
    "cancel": ("cancels step {}", "cancel {}"),
    BEGIN_SAGA: ("begins the saga", "begin"),
    "end": ("ends the saga", "end"),
    "request": ("requests an update", "request"),
    "apply": ("applies {}", "apply {}"),
    "show": ("shows {}", "show {}"),
    "forget": ("forgets its updates", "forget"),
    "begin": ("begins a transaction", "begin"),
    "read": ("reads {} = {}", "read {} → {}"),
    "read_where": ("scans {} = {} ({})", "scan {} → {}"),
    "write": ("writes {} := {}", "write {} := {}"),
    "commit": ("commits", "commit"),
    "abort": ("aborts", "abort"),
    "ready": ("has issued all writes", "ready"),
    "unknown": ("does not know the outcome", "unknown"),
    RECOVER: ("ends its recovery with {}", "recover {}"),
    REFUSE: ("refuses the transaction", "refuse"),
    ("end", True): ("ends the saga in success", "end: success"),
    ("end", False): ("ends the saga in failure", "end: failure"),
    ("vote", True): ("votes yes", "vote yes"),
    ("vote", False): ("votes no", "vote no"),
    ("decide", True): ("decides to commit", "COMMIT"),
    ("decide", False): ("decides to abort", "ABORT"),
}
#: The same for the events of a commit history with ids.
_WITH_ID = {
    ("vote", True): ("votes yes on transaction {}", "vote yes on {}"),
    ("vote", False): ("votes no on transaction {}", "vote no on {}"),
    ("decide", True): ("decides to commit transaction {}", "COMMIT {}"),
    ("decide", False): ("decides to abort transaction {}", "ABORT {}"),
}
#: The phrases of the events that mention their saga, for a run with several sagas.
_OF_NAMED_SAGA: dict[object, str] = {
    BEGIN_SAGA: "begins {}",
    "end": "ends {}",
    ("end", True): "ends {} in success",
    ("end", False): "ends {} in failure",
}
_MULTICAST = ("multicasts {} to {}", "send {} to {}")
_READY_WITH_KEYS = ("has issued the writes of {}", "ready {}")
#: The events whose first argument is a key.
_KEYED = ("read", "read_where", "write")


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
    #: The arguments as they are printed.
    texts: tuple[str, ...]

    @property
    def value(self) -> Value:
        """The arguments as observers see them, without the destinations of a message."""
        if len(self.args) == 1 or self.method == "send":
            return self.args[0]
        return self.args or None

    @property
    def phrase(self) -> str:
        """What the client did: `votes yes`, `invokes reg.write(1)`."""
        name = f"{self.history}.{self.method}"
        values = join(", ", self.texts)
        match self.kind:
            case "begin":
                return fill("invokes {}({})", name, values) if values else f"invokes {name}"
            case "end":
                return fill("{} returns {}", name, values) if values else f"{name} completes"
            case "refused":
                return f"{name} is refused"
            case "unknown":
                return f"the outcome of {name} is unknown"
            case _:
                return self._describe(is_label=False)

    @property
    def label(self) -> str:
        """A single event in as few words as possible."""
        return self._describe(is_label=True)

    @property
    def is_effect(self) -> bool:
        """Is it a step or a compensation of a saga?"""
        return self.kind == DOES and self.method in ("step", "compensate", "cancel")

    def describe_in(self, saga: str) -> str:
        """Return the `phrase` of a saga's event with the name of that saga: `ends saga 2 of Shop`."""
        if self.is_effect:
            return fill("{} in {}", self.phrase, saga)
        key = ("end", bool(self.args[0])) if self.method == "end" and self.texts else self.method
        return fill(_OF_NAMED_SAGA[key], saga) if key in _OF_NAMED_SAGA else self.phrase

    def find_lane(self, trace: TraceData) -> int | None:
        """Return the lane of its label. The effect of a saga belongs to the node that records it."""
        actor = trace.steps[self.step].lane if self.is_effect else None
        return self.lane if actor is None else actor

    def _describe(self, *, is_label: bool) -> str:
        """Return a single event as a phrase for the text, or as a short label for a diagram."""
        texts = list(self.texts)
        if self.method == "send" and len(texts) > 1:
            phrase, label = _MULTICAST
        elif self.method == "end" and texts:
            phrase, label = _WORDS["end", bool(self.args[0])]
            return label if is_label else phrase
        elif self.method in ("vote", "decide") and len(texts) > 1:
            phrase, label = _WITH_ID[self.method, bool(self.args[0])]
            del texts[0]
        elif self.method == "ready" and texts:
            phrase, label = _READY_WITH_KEYS
        else:
            phrase, label = _WORDS.get(self.method) or _WORDS[self.method, bool(self.value)]

        if self.method in _KEYED and words.key(texts[0]) != texts[0]:
            texts[0] = Phrase("key ", texts[0])
        if self.method == "read_where":
            _, value, *_ = self.args
            wanted = self.args[-1]
            matches = isinstance(wanted, frozenset) and value in wanted
            texts[2:] = ["a match" if matches else "no match"]
        return fill(label if is_label else phrase, *texts)


@words.use_spec_notation()
def show_argument(of: t.Type, value: t.Value) -> Term:
    """Return a value as histories write it. It keeps its structure if a spec writes it in the same way."""
    text = words.value(plain(of, value))
    while isinstance(of, t.Option) and value[0]:
        of, value = of.of, value[1]
    shown = Shown(of, value)
    return expand(shown) if str(shown) == text else Term(Form.ATOM, text, source=shown)


def list_entries(story: Story) -> Iterator[Entry]:
    """The history events of a run, in order."""
    for step, events in enumerate(story):
        for event in Recorded.among(events):
            history, method = split_qualified(event.text)
            if not history or event.kind not in (*OPERATION_KINDS, DOES):
                continue
            args = tuple(plain(*argument) for argument in event.arguments)
            texts = tuple(Phrase(show_argument(*argument)) for argument in event.arguments)
            node = plain(*event.node)
            yield Entry(
                step, event.lane, node, event.thread, event.kind, history, method, args, texts
            )


def restore_refusal(entry: Entry, action: Action) -> Entry:
    """Return an abort as `refuse` if its action can abort in no other way. Histories see only an abort."""
    if entry.method != "abort":
        return entry
    spellings = set()
    for mark in s.walk(action.body):
        if isinstance(mark, s.Mark) and mark.kind == DOES and mark.text == f"{entry.history}.abort":
            methods = (
                node.name.text for node in list_syntax(mark.span) if isinstance(node, ast.Member)
            )
            spellings.add(next(methods, None))
    return replace(entry, method=REFUSE) if spellings == {REFUSE} else entry
