"""The client operations and transactions of a run, as histories and as bars."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import TypeAlias

from dsmc.backends.history_values import build_event, plain
from dsmc.backends.python.events import Recorded
from dsmc.base.frozen import Frozen, replace
from dsmc.histories import words
from dsmc.histories.clients import NamedThread
from dsmc.histories.model import PENDING, Name, Operation, Status, Value
from dsmc.histories.naming import Breach
from dsmc.histories.observing.transacting import Tx, list_decidable
from dsmc.ir.history import RECOVER, History
from dsmc.ir.names import split_qualified
from dsmc.traces.record.data import CITED, CULPRIT, Bar, Tag
from dsmc.traces.record.events import DOES, OPERATION_KINDS, Entry, Story, show_argument
from dsmc.traces.record.phrases import Phrase, fill, join
from dsmc.traces.record.terms import Form, Item, Term

#: A node, and its thread that asks.
Client: TypeAlias = tuple[int, int]


class Recording:
    """The operations on one history of a run. `clients` and `bars` have one entry for each."""

    def __init__(self, history: History, story: Story, *, spans_restarts: bool = False) -> None:
        self._spans_restarts = spans_restarts
        self._history = history
        self._open: dict[Client, int] = {}  # the number of its operation
        self._time = 0
        #: For each node with operations, its crashes since the first.
        self._lives: dict[int, int] = {}
        self._calls: list[Term] = []
        self._outcomes: dict[int, str] = {}
        self.operations: list[Operation] = []
        self.clients: list[Client] = []
        self.bars: list[Bar] = []
        self.methods: list[str] = []  # as the spec calls them
        for number, events in enumerate(story):
            for event in Recorded.among(events):
                self._event(number, event)

    def _event(self, number: int, event: Recorded) -> None:
        of, method = split_qualified(event.text)
        if event.kind == "crash" and event.node.value in self._lives and not self._spans_restarts:
            self._lives[event.node.value] += 1
        if event.kind == "crash":
            self._abandon_operations(event.node.value)
        if of != self._history.name or event.kind not in OPERATION_KINDS:
            return
        self._time += 1
        node, thread = client = event.node.value, event.thread
        what = build_event(self._history, event.kind, method, event.types, event.values)
        args = [show_argument(*argument) for argument in event.arguments]
        if event.kind == "begin":
            lane = event.lane
            name = "" if lane is None else name_client(plain(*event.node), thread)
            if restarts := self._lives.setdefault(node, 0):
                name = Name(f"{name} (after restart {restarts})")
            one = Operation(
                len(self.operations), name, what.object, what.method, what.value, PENDING, Status.INFO,
                self._time, None,
            )  # fmt: skip
            self._open[client] = one.id
            self.operations.append(one)
            self.clients.append((node, int(thread)))
            self.methods.append(method)
            self._calls.append(Term(Form.CASE, method, tuple(map(Item, args))))
            self.bars.append(Bar(lane, _describe(one), number, None))
        elif client in self._open and self.methods[self._open[client]] == method:
            one = self.operations[self._open.pop(client)]
            if event.kind == "end":
                one = replace(one, result=what.value, status=Status.OK, returned=self._time)
            elif event.kind == "refused":
                one = replace(one, status=Status.FAIL, returned=self._time)
            else:
                one = replace(one, abandoned=self._time)
            self.operations[one.id], self._outcomes[one.id] = one, _describe_outcome(one, args)
            self.bars[one.id] = replace(self.bars[one.id], text=_describe(one), ended=number)

    def _abandon_operations(self, crashed: int) -> None:
        """Note when a crash has interrupted the open operations of a node."""
        for (node, _), number in self._open.items():
            operation = self.operations[number]
            if node == crashed and operation.abandoned is None:
                self.operations[number] = replace(operation, abandoned=self._time)

    def emphasise(self, breach: Breach) -> list[int]:
        """Mark the bars of the cited operations, and return their numbers, the culprit's last."""
        cited = [number for number in breach.cited if isinstance(number, int)]
        for number in cited:
            emphasis = CULPRIT if number == cited[-1] else CITED
            self.bars[number] = replace(self.bars[number], emphasis=emphasis)
        return cited

    def describe_call(self, number: int) -> str:
        """Return an operation with its client and result: `Client.1's get(0) → 5`."""
        one = self.operations[number]
        result = self._outcomes[number] if one.result not in (None, PENDING) else ""
        return join(" ", [f"{one.session or 'the client'}'s", self._calls[number], result])

    def list_tags(self, *, numbered: bool = False) -> Iterator[Tag]:
        """A label at each invocation and response, with the emphasis of its bar."""
        for one, bar in zip(self.operations, self.bars, strict=True):
            call = Phrase(f"#{one.id} " * numbered, self._calls[one.id])
            if bar.ended != bar.begun:
                yield Tag(bar.begun, bar.lane, call, bar.emphasis)
            if bar.ended is not None:
                yield Tag(
                    bar.ended, bar.lane, join(" ", [call, self._outcomes[one.id]]), bar.emphasis
                )


def name_client(node: object, thread: int) -> Name:
    """A node's name, with the name of its thread, or else the number of any thread but its first."""
    if isinstance(thread, NamedThread):
        return Name(thread.qualify(node))
    return Name(f"{node} (thread {thread})" if thread else node)


def _describe(one: Operation) -> str:
    return f"#{one.id} {words.operation(one)}"


def _describe_outcome(one: Operation, args: list[Term]) -> str:
    if one.status is not Status.OK:
        return "refused" if one.status is Status.FAIL else "abandoned"
    is_void = one.result is None and one.f not in ("read", "get", "dequeue")
    result = words.value(one.result)
    return "done" if is_void else Phrase("→ ", next((a for a in args if str(a) == result), result))


class Transaction(Frozen):
    """The events of one transaction. `name` is the one that the isolation checkers use."""

    name: str
    entries: tuple[Entry, ...]

    @property
    def bar(self) -> Bar:
        """From its beginning to its outcome."""
        first = self.entries[0]
        text = fill("{}: {}", self.name, join(", ", [entry.label for entry in self.entries[1:]]))
        ended = next((e.step for e in self.entries if e.method in ("commit", "abort")), None)
        return Bar(first.lane, text, first.step, ended)

    def label_entry(self, entry: Entry) -> str:
        """Return the label of one of its events. `begin` gets its name, unless that is the node's."""
        is_named = entry.method == "begin" and self.name != entry.node
        return f"begin {self.name}" if is_named else entry.label


def list_transactions(
    entries: Iterable[Entry], *, has_late_events: bool = False
) -> list[Transaction]:
    """The transactions among the events of one history, in the order in which they began."""
    transactions: list[tuple[str, list[Entry]]] = []
    begun: Counter[object] = Counter()
    # Oldest first, so one that a crash has interrupted precedes those that its node has begun since.
    unfinished: dict[tuple[Value, Value], list[Entry]] = {}
    for entry in entries:
        client = (entry.node, entry.thread)
        if (entry.kind, entry.method) == (DOES, "begin"):
            unfinished.pop(client, None)
            unfinished[client] = [entry]
            transactions.append((Tx(client, begun[client]).name, unfinished[client]))
            begun[client] += 1
        elif entry.method == "abort" and has_late_events and client in unfinished:
            unfinished[client].append(entry)  # further events may follow
        elif entry.method in ("commit", "abort"):
            if owners := list_decidable(client, unfinished):
                unfinished.pop(owners[0]).append(entry)
        elif client in unfinished and entry.method != RECOVER:
            unfinished[client].append(entry)
    return [Transaction(name, tuple(events)) for name, events in transactions]
