"""Offers the code the messages and actions that the spec refuses, between the steps of one run."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import islice

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.drive.adapter import Adapter, CallKind, NodeCall
from dsmc.drive.cluster import Cluster
from dsmc.drive.guards import Guards, Refusal
from dsmc.drive.mismatches import Mismatch
from dsmc.drive.operations import render_arguments
from dsmc.drive.steps import describe_events, list_arguments
from dsmc.drive.vocabulary import Vocabulary
from dsmc.engine.machine import State
from dsmc.ir import types as t

#: How many values of one message or action a node is offered after one step.
_MOST_VALUES = 3
#: How many earlier offers a mismatch names.
_MOST_RECALLED = 3


class Offers:
    """Takes a cluster through a run. Each refusal is offered once for each value of its node's variables.

    Without `guards`, it offers nothing. Its methods raise what those of the cluster raise.
    """

    def __init__(
        self,
        cluster: Cluster,
        guards: Guards | None,
        machine: PythonMachine,
        names: Vocabulary,
        adapter: Adapter,
    ) -> None:
        self._cluster = cluster
        self._guards = guards
        self._machine = machine
        self._names = names
        self._adapter = adapter
        #: The title of each offer so far, with the values that its node's variables had.
        self._offered: set[tuple[str, tuple[t.Value, ...]]] = set()
        #: The offers that showed no effect. One may still be the cause of a later mismatch.
        self._passed: list[str] = []
        self._steps = 0

    def start(self, state: State) -> None:
        """Start the cluster, and offer what is refused in the initial state."""
        self._cluster.start(state)
        self._offer(state)

    def perform(self, before: State, step: TracedStep) -> None:
        """Perform a step, and offer what is refused after it."""
        self._steps += 1
        try:
            self._cluster.perform(before, step)
        except Mismatch as error:
            if not self._passed:
                raise
            recalled = "; ".join(self._passed[-_MOST_RECALLED:])
            raise type(error)(
                f"{error}\nthe code was last offered, and had to refuse: {recalled}"
            ) from None
        self._offer(step.target)

    def _offer(self, state: State) -> None:
        """Offer the code what the spec refuses in a state. Raises `Mismatch` if that has an effect."""
        for call, title in self._select(state):
            self._cluster.catch_up(state, call.node)
            try:
                self._cluster.offer(state, call)
            except Mismatch as error:
                raise Mismatch(f"after this step, the spec refuses {title}\n{error}") from None
            self._passed.append(f"{title} after step {self._steps}")

    def _select(self, state: State) -> Iterator[tuple[NodeCall, str]]:
        """Yield the calls that idle nodes must refuse and have not been offered, each with its title."""
        if self._guards is None:
            return
        values = self._machine.decode(state)
        idle = self._cluster.list_idle()
        groups: dict[tuple[int, str], list[Refusal]] = defaultdict(list)
        for refusal in self._guards.list_refusals(self._machine.system, values):
            if self._names.nodes[refusal.node] in idle:
                groups[refusal.node, refusal.name].append(refusal)
        for (node, _), group in groups.items():
            new_offers = self._list_new(group, self._read_local_state(node, values))
            yield from islice(new_offers, _MOST_VALUES)

    def _list_new(
        self, refusals: list[Refusal], local_state: tuple[t.Value, ...]
    ) -> Iterator[tuple[NodeCall, str]]:
        """Yield the refusals of one message or action that are new for the state of their node."""
        # Only the first few are offered, so each step begins at another one.
        first = self._steps * _MOST_VALUES % len(refusals)
        for refusal in refusals[first:] + refusals[:first]:
            call = self._build_call(refusal)
            title = self._render(call)
            if (title, local_state) not in self._offered:
                self._offered.add((title, local_state))
                yield call, title

    def _read_local_state(self, node: int, values: dict[str, t.Value]) -> tuple[t.Value, ...]:
        """Return the values of a node's own variables."""
        local_state = []
        for variable in self._names.list_variables(self._names.nodes[node].role).values():
            value = values[variable.name]
            local_state.append(value[node - variable.owner.first] if variable.owner else value)
        return tuple(local_state)

    def _build_call(self, refusal: Refusal) -> NodeCall:
        node = self._names.nodes[refusal.node]
        encode = self._adapter.encode
        if not refusal.is_message:
            return NodeCall(
                CallKind.ACTION, node, refusal.name, list_arguments(refusal.step, encode)
            )
        described = describe_events(refusal.step.events, self._machine.system, encode)
        receipt = next(event for event in described if event["kind"] == "receive")
        return NodeCall(
            CallKind.DELIVER, node, refusal.name, receipt["fields"], sender=receipt["from"]
        )

    def _render(self, call: NodeCall) -> str:
        arguments = render_arguments(call.arguments, self._adapter.show)
        source = f" from {call.sender}" if call.sender else ""
        return f"{call.name}({arguments}){source} at {call.node.name}"
