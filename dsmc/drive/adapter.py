"""The interface between the driver and the code under test.

`objects.py` implements it for Python objects, and `external/protocol.py` for a program in any language.
"""

from __future__ import annotations

import enum
from collections.abc import Collection, Container, Hashable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple, Protocol

from dsmc.drive.operations import Operation, OperationOutcome, OperationScript
from dsmc.ir import system as y
from dsmc.ir import types as t

#: What code can ask to have compared, besides its messages, events, variables and results.
OPERATIONS = "operations"
GUARDS = "guards"


class AdapterError(ValueError):
    """The test is set up wrongly, so it says nothing about the code."""


class RunAbandoned(AdapterError):
    """The adapter has learnt that it must run the code in another way. The run is taken again."""


class SpecNode(NamedTuple):
    """A node of the spec, such as `Server.2` of the role `Server`."""

    name: str
    role: str


class CallKind(enum.Enum):
    """What a node is asked to do."""

    CREATE = "create"
    START = "start"
    CRASH = "crash"
    RESTART = "restart"
    DELIVER = "deliver"
    ACTION = "action"  # also a timeout or a deadline
    QUORUM = "quorum"  # a quorum handler runs on the messages that it already has
    LABEL = "label"  # a labelled statement of a thread
    CALLBACK = "callback"  # of a component
    PROCESS = "process"  # one that makes operations, or such an `on start` or `on restart`
    RESUME = "resume"  # a handler goes on after the operation for which it has waited

    @property
    def is_lifecycle(self) -> bool:
        """Does it bring a node up or down?"""
        return self in (CallKind.CREATE, CallKind.START, CallKind.CRASH, CallKind.RESTART)


class NodeOutput(NamedTuple):
    """A sent message, or an event if `to` is empty."""

    node: str
    to: str
    name: str
    fields: Mapping[str, Any]


class Stage(NamedTuple):
    """The effects of a handler from the end of one operation that waits to the end of the next."""

    operation: Operation
    effects: Sequence[NodeOutput]


class NodeCall(NamedTuple):
    """The part of a step that one node performs. Values are encoded by the adapter."""

    op: CallKind
    node: SpecNode
    #: The name of the message, action, label or callback.
    name: str = ""
    #: The fields of a message, or the parameters of an action or callback.
    arguments: Mapping[str, Any] = {}
    sender: str = ""
    #: The messages that a routine has taken with `receive`.
    received: Sequence[NodeOutput] = ()
    #: How many waits of a routine have timed out.
    timeouts: int = 0
    #: The locals that a labelled statement sees.
    scope: Mapping[str, Any] = {}
    #: The values that the spec's variables have when the node is created or restarted.
    variables: Mapping[str, Any] = {}
    #: The choices that this node makes, each with its `name` and `value`.
    choices: Sequence[Mapping[str, Any]] = ()
    #: The node's timers and clocks before the step, and the nodes that it suspects if it has a detector.
    time: Mapping[str, Any] = {}
    suspects: Sequence[str] | None = None
    #: The type of the result, if one is compared.
    returns: t.Type | None = None
    #: The code does not need a counterpart for this call.
    is_optional: bool = False
    #: The spec refuses this message or action.
    is_refused: bool = False
    #: The outcomes of the operations in this call, and their `script` if they are compared.
    outcomes: Sequence[OperationOutcome] = ()
    script: OperationScript | None = None
    #: The same for a call that waits and for those that resume it.
    handler: Hashable = None
    #: The run ends while the handler waits, so no call will resume it.
    is_final: bool = False


class Reading(NamedTuple):
    """The value that the code has for a variable of a node."""

    node: SpecNode
    variable: y.Variable
    value: Any


class Adapter(Protocol):
    """The code of some roles. Its methods raise `Mismatch`, `AdapterError`, or what the code raises."""

    #: How often the code has been called, other than to create, start, crash or restart a node.
    calls: int
    #: Which of `OPERATIONS` and `GUARDS` it has asked for, and the steps whose guards it does not test.
    compares: Collection[str]
    unguarded: Collection[str]

    def encode(self, of: t.Type, value: t.Value) -> Any:
        """Return a value of the spec in the form that the code takes and gives."""

    def show(self, value: Any) -> str:
        """Return an encoded value as text."""

    def names_step(self, node: SpecNode, name: str) -> bool:
        """Has the user explicitly listed this step as one that the code performs?"""

    def implements(self, op: CallKind, node: SpecNode, name: str) -> bool:
        """Does the code of a running node perform this step, which the spec could also play?"""

    def begin_run(self) -> None:
        """Forget all nodes and their storage."""

    def begin_step(self, choices: list[dict[str, Any]]) -> None:
        """Prepare for the calls of one step, in which all nodes together make these choices."""

    def perform(self, call: NodeCall) -> Any:
        """Run the code. Return its result if the call `returns` one."""

    def list_stages(self) -> Sequence[Stage]:
        """Return the stages that have ended in the last call, if the adapter sees the order inside one."""

    def duplicate(self, message: NodeOutput) -> None:
        """Note that the network has copied a message."""

    def take_effects(self) -> list[NodeOutput]:
        """Return the messages and events of the code in this step, without the ignored ones."""

    def read_state(self, busy: Container[SpecNode]) -> Iterable[Reading]:
        """Return the state to compare after this step, except that of the `busy` nodes."""
