"""Reads the operations of standard components from a run, and compares those of the code with them."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from dsmc.backends.python.events import Emitted, Event
from dsmc.drive.mismatches import OperationMismatch
from dsmc.drive.ports import DATABASE, STORE, Phase, Port
from dsmc.drive.probes import Probe
from dsmc.ir import types as t
from dsmc.ir.names import split_qualified

#: How often one call may roll back outside a transaction. Code that does so in a loop must end too.
_MOST_IDLE_ROLLBACKS = 10


class OperationOutcome(NamedTuple):
    """How an operation such as `db.read` ends: with a `result`, or with the name of an `error`."""

    name: str
    result: Any = None
    error: str = ""


class Operation(NamedTuple):
    """An operation in a run of the spec. It has no `outcome` while it is in progress."""

    name: str
    arguments: Mapping[str, Any] = {}
    types: Mapping[str, t.Type] = {}
    #: The parameters that the code may leave out.
    optional: frozenset[str] = frozenset()
    outcome: OperationOutcome | None = None
    #: The databases in which its thread has a transaction when it begins.
    transactions: frozenset[str] = frozenset()
    #: Whether a handler can stop in it, and how many events of its thread precede it.
    waits: bool = False
    position: int = 0


class Transcript(NamedTuple):
    """The operations of one thread, and the databases in which it has a transaction after them."""

    operations: Sequence[Operation]
    transactions: frozenset[str]


def read_operations(
    events: Iterable[Event],
    probes: Mapping[str, Probe],
    encode: Callable[[t.Type, t.Value], Any],
    played: Container[str],
) -> Transcript:
    """Return the operations that begin in the events of a thread, if their instance is `played`."""
    operations: list[Operation] = []
    transactions: frozenset[str] = frozenset()
    current: Port | None = None  # the beginning of the operation in progress
    for position, event in enumerate(events):
        probe = probes.get(event.text)
        if probe is None or probe.port is None:
            continue
        assert isinstance(event, Emitted)
        port = probe.port

        if port == current and port.component == STORE:
            continue  # the client's library resends a write, which the code does not notice
        if port.phase is Phase.ROLLS_BACK:
            transactions -= {port.group}
        elif port.phase is Phase.BEGINS and port.instance in played:
            fields = dict(zip(probe.names, event.fields, strict=True))
            operation = Operation(
                port.name,
                arguments={name: encode(*field) for name, field in fields.items()},
                types={name: field.type for name, field in fields.items()},
                optional=port.optional,
                transactions=transactions,
                waits=port.waits,
                position=position,
            )
            operations.append(operation)
            current = port
        elif current and port.group == current.group:  # the operation ends
            operation = operations.pop()
            result = encode(*event.fields[0]) if event.fields else None
            error = "" if port.phase is Phase.RETURNS else port.error
            outcome = OperationOutcome(operation.name, result, error)
            operations.append(operation._replace(outcome=outcome))
            transactions = _update_transactions(transactions, port, outcome)
            if port.phase is Phase.REPEATS:
                operations.append(operation._replace(position=position))
            else:
                current = None
    return Transcript(operations, transactions)


def _update_transactions(
    transactions: frozenset[str], port: Port, outcome: OperationOutcome
) -> frozenset[str]:
    """Return the databases in which a thread has a transaction after an operation has ended."""
    if port.component == DATABASE:
        _, verb = split_qualified(outcome.name)
        if outcome.error or verb == "commit":
            return transactions - {port.group}
        if verb == "begin":
            return transactions | {port.group}
    return transactions


class OperationScript:
    """The operations that the code of `subject` must make in one call, and their outcomes.

    Earlier calls have made the first `made` of them, and the code still waits for the last of those.
    `rollbacks` has the database of each operation that does nothing outside a transaction. The code may
    end with the operation `acknowledgement`, which the spec's component performs by itself.
    """

    def __init__(
        self,
        subject: str,
        transcript: Transcript,
        show: Callable[[Any], str],
        rollbacks: Mapping[str, str],
        made: int = 0,
        acknowledgement: str = "",
    ) -> None:
        self._subject = subject
        self._show = show
        self._rollbacks = rollbacks
        self._operations = list(transcript.operations)
        self._transactions = transcript.transactions
        #: The number of operations without the optional acknowledgement.
        self._required = len(self._operations)
        self._idle_rollbacks = 0
        #: The outcome with which the code goes on, if it has waited since an earlier call.
        self.awaited = self._operations[made - 1].outcome if made else None
        #: Whether the spec's thread is still in its last operation.
        self.pauses = any(operation.outcome is None for operation in self._operations)
        if acknowledgement:
            outcome = OperationOutcome(acknowledgement)
            last = Operation(acknowledgement, outcome=outcome, transactions=self._transactions)
            self._operations.append(last)
        #: The number of the spec's operations that the code has made.
        self._made = made
        self._made_earlier = made

    @property
    def remaining(self) -> Sequence[Operation]:
        """The operations that the code has yet to make."""
        return self._operations[self._made :]

    def list_outcomes(self) -> list[OperationOutcome]:
        """Return the outcomes of the operations that the code has yet to make."""
        return [operation.outcome for operation in self.remaining if operation.outcome]

    def take(
        self, name: str, read_arguments: Callable[[Operation], Mapping[str, Any]], given: str
    ) -> OperationOutcome | None:
        """Compare an operation of the code, and return its outcome. Without one, the code must wait.

        `read_arguments` returns the arguments in the types of the spec's operation, and `given` shows
        them as they are. Raises `OperationMismatch`.
        """
        expected = self._operations[self._made] if self._made < len(self._operations) else None
        if expected and expected.name == name:
            self._compare_arguments(expected, read_arguments(expected))
            self._made += 1
            return expected.outcome
        if self.pauses and not expected:
            raise self.report_hasty(self._operations[-1].name, name)

        # A rollback outside a transaction does nothing, so the code may add one.
        transactions = expected.transactions if expected else self._transactions
        if name in self._rollbacks and self._rollbacks[name] not in transactions:
            self._idle_rollbacks += 1
            if self._idle_rollbacks <= _MOST_IDLE_ROLLBACKS:
                return OperationOutcome(name)
        raise self._report(f"it calls {name}({given})")

    def finish(self) -> list[str]:
        """Return the instance of each operation made. Raises `OperationMismatch` if one is missing."""
        if self._made < self._required:
            raise self._report(f"it {self._describe_end()}")
        made = self._operations[self._made_earlier : self._required]
        return [split_qualified(operation.name)[0] for operation in made]

    def report_hasty(self, awaited: str, name: str) -> OperationMismatch:
        """Return the error for an operation that begins before the last one has an outcome."""
        spec = f"{self._subject} waits for the outcome of {awaited}"
        return OperationMismatch(f"spec: {spec}\ncode: it calls {name} without waiting")

    def _compare_arguments(self, expected: Operation, given: Mapping[str, Any]) -> None:
        """Raise `OperationMismatch` for arguments that are missing, different or unknown."""
        wrong = []
        for name, value in expected.arguments.items():
            if name in given:
                if given[name] != value:
                    wrong.append(name)
            elif name not in expected.optional:
                wrong.append(name)
        wrong += [name for name in given if name not in expected.arguments]

        if wrong:
            call = self._render(expected.name, given)
            names = " and ".join(f"`{name}`" for name in wrong)
            raise self._report(f"it calls {call}, which differs in {names}")

    def _report(self, code: str) -> OperationMismatch:
        """Return the error that contrasts the spec's next operation with what the `code` does."""
        if self._made < self._required:
            expected = self._operations[self._made]
            call = self._render(expected.name, expected.arguments)
            spec = f"operation {self._made + 1} of {self._subject} is {call}"
        else:
            spec = f"{self._subject} {self._describe_end()}"
        previous = self._operations[self._made - 1].outcome if self._made else None
        if previous:
            spec += f", after {self._describe_outcome(previous)}"
        return OperationMismatch(f"spec: {spec}\ncode: {code}")

    def _describe_end(self) -> str:
        return "makes no further operation" if self._made else "makes no operation"

    def _describe_outcome(self, outcome: OperationOutcome) -> str:
        if outcome.error:
            return f"{outcome.name} failed with {outcome.error}"
        if outcome.result is None:
            return outcome.name
        return f"{outcome.name} returned {self._show(outcome.result)}"

    def _render(self, name: str, arguments: Mapping[str, Any]) -> str:
        return f"{name}({render_arguments(arguments, self._show)})"


def render_arguments(arguments: Mapping[str, Any], show: Callable[[Any], str]) -> str:
    """Return named values as they stand in a call."""
    return ", ".join(f"{name}={show(value)}" for name, value in arguments.items())
