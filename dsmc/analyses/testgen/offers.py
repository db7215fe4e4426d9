"""Offers the code the messages and actions that the spec refuses, between the steps of one run."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from dsmc.analyses.testgen.adapter import Adapter, Call, Op
from dsmc.analyses.testgen.cluster import Cluster
from dsmc.analyses.testgen.guards import Guards, Refusal
from dsmc.analyses.testgen.mismatches import Mismatch
from dsmc.analyses.testgen.operations import render_arguments
from dsmc.analyses.testgen.steps import describe_events, list_arguments
from dsmc.analyses.testgen.vocabulary import Vocabulary
from dsmc.backends.python.machine import PythonMachine, TracedStep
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
        self._cluster, self._guards, self._machine = cluster, guards, machine
        self._names, self._adapter = names, adapter
        self._known: set[tuple[str, tuple[t.Value, ...]]] = set()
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
        for call, title in self._select(state):
            self._cluster.catch_up(state, call.node)
            try:
                self._cluster.offer(state, call)
            except Mismatch as error:
                raise Mismatch(f"after this step, the spec refuses {title}\n{error}") from None
            self._passed.append(f"{title} after step {self._steps}")

    def _select(self, state: State) -> Iterator[tuple[Call, str]]:
        """Yield the new refusals of idle nodes. Which values of a step come first changes with each step."""
        if self._guards is None:
            return
        values, idle = self._machine.decode(state), self._cluster.list_idle()
        groups: dict[tuple[int, str], list[Refusal]] = defaultdict(list)
        for refusal in self._guards.list_refusals(self._machine.system, values):
            if self._names.nodes[refusal.node] in idle:
                groups[refusal.node, refusal.name].append(refusal)
        for (node, _), group in groups.items():
            own = self._names.list_variables(self._names.nodes[node].role).values()
            local = tuple(
                values[one.name][node - one.owner.first] if one.owner else values[one.name]
                for one in own
            )
            first, taken = self._steps * _MOST_VALUES % len(group), 0
            for call in map(self._build_call, (*group[first:], *group[:first])):
                title = self._render(call)
                if taken < _MOST_VALUES and (title, local) not in self._known:
                    self._known.add((title, local))
                    taken += 1
                    yield call, title

    def _build_call(self, refusal: Refusal) -> Call:
        node, step, encode = self._names.nodes[refusal.node], refusal.step, self._adapter.encode
        if not refusal.is_message:
            return Call(Op.ACTION, node, refusal.name, list_arguments(step, encode))
        described = describe_events(step.events, self._machine.system, encode)
        receipt = next(one for one in described if one["kind"] == "receive")
        return Call(Op.DELIVER, node, refusal.name, receipt["fields"], receipt["from"])

    def _render(self, call: Call) -> str:
        arguments = render_arguments(call.arguments, self._adapter.show)
        return (
            f"{call.name}({arguments}){call.sender and f' from {call.sender}'} at {call.node.name}"
        )
