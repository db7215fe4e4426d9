"""The observer of linearizability.

It keeps every *configuration*: a way in which the operations so far may have taken effect. A response removes
the configurations that disagree with it, and the history is linearizable as long as one remains.

Example: a register holds 0, and write(1) is open. There are two configurations, with 0 and with 1. A read
that returns 1 leaves only the second, so a later read of 0 leaves none.

An operation can take effect only while it is open, so each configuration respects real time. After each event
the open operations take effect in every order, so no linearization is missed. This is the powerset of Lowe's
just-in-time linearization (Testing for linearizability, 2017).

An operation whose client crashes or gives up is *abandoned*. It may still take effect later, unless the
observer checks strict linearizability.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.base.graphs import find_reachable
from dsmc.histories.model import PENDING, Value
from dsmc.histories.objects import Specification
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent, MisuseError, ObserverState


class Begun(Frozen):
    """An operation that has not ended."""

    client: tuple[Value, Value]
    object: Value
    f: str
    arg: Value


class Config(Frozen):
    """One way in which the operations on an object may have taken effect."""

    state: Value
    #: The clients whose open operation has taken effect, each with the result that it must return.
    done: frozenset[tuple[Value, Value]]
    #: The method and argument of each abandoned operation that may still take effect.
    left: tuple[tuple[str, Value], ...]


_Configs: TypeAlias = frozenset[Config]


class Seen(Frozen):
    """The observer's state: the open operations, and the configurations of each object."""

    begun: frozenset[Begun]
    configs: frozenset[tuple[Value, _Configs]]


class Linearizable:
    """Checks each object alone, which suffices because linearizability is local (Herlihy and Wing, 1990)."""

    def __init__(self, spec: Specification, *, is_strict: bool = False) -> None:
        self._spec = spec
        self._is_strict = is_strict
        self._initial_configs: _Configs = frozenset({Config(spec.initial, frozenset(), ())})
        self.initial: ObserverState = Seen(frozenset(), frozenset())
        self.undecided_reason = ""

    def step(self, memory: ObserverState, event: HistoryEvent) -> ObserverState:
        """Return the state after an event of an operation, or `VIOLATED` if no linearization is left."""
        assert isinstance(memory, Seen)
        match event.kind:
            case "begin":
                return self._begin(memory, event)
            case "crash":
                crashed, _ = event.client
                for operation in memory.begun:
                    node, _ = operation.client
                    if node == crashed:
                        memory = self._abandon(memory, operation)
                return memory
            case "unknown":
                return self._abandon(memory, _find_open(memory.begun, event))
            case "end" | "refused":
                return self._end(memory, event)
            case _:
                raise AssertionError(event)

    def _begin(self, memory: Seen, event: HistoryEvent) -> Seen:
        """Open an operation. From now on, it may take effect at any point until its response."""
        _reject_second_operation(memory.begun, event)
        operation = Begun(event.client, event.object, event.method, event.value)
        begun = memory.begun | {operation}
        return self._update(memory, begun, event.object, self._get_configs(memory, event.object))

    def _end(self, memory: Seen, event: HistoryEvent) -> ObserverState:
        """Close an operation, and keep only the linearizations in which it has returned this response.

        Each *configuration* stands for some ways to linearize the history so far. A refused operation must
        not have taken effect in it. Return `VIOLATED` if none is left.
        """
        operation = _find_open(memory.begun, event)
        configs = self._get_configs(memory, operation.object)
        if event.kind == "refused":
            kept = frozenset(
                config for config in configs if _find_answer(config, operation.client) is PENDING
            )
        else:
            response = (operation.client, event.value)
            kept = frozenset(
                Config(config.state, config.done - {response}, config.left)
                for config in configs
                if response in config.done
            )
        if not kept:
            return VIOLATED
        return self._update(memory, memory.begun - {operation}, operation.object, kept)

    def _abandon(self, memory: Seen, operation: Begun) -> Seen:
        """Close an operation that will get no response. It may or may not have taken effect."""
        configs = frozenset(
            self._detach(config, operation)
            for config in self._get_configs(memory, operation.object)
        )
        return self._update(memory, memory.begun - {operation}, operation.object, configs)

    def _detach(self, config: Config, operation: Begun) -> Config:
        """Update a linearization for an operation that will get no response, which frees its client.

        If it has taken effect, its result is forgotten. Otherwise it joins `left`, and may take effect at
        any later time. That is not needed for a read, and not allowed under strict linearizability.
        """
        answer = _find_answer(config, operation.client)
        if answer is not PENDING:
            return Config(config.state, config.done - {(operation.client, answer)}, config.left)
        is_read = self._spec.functions[operation.f].observes(operation.arg, PENDING)
        if self._is_strict or is_read:
            return config
        # Sorting makes states equal that differ only in the order in which operations were abandoned.
        left = tuple(sorted((*config.left, (operation.f, operation.arg)), key=repr))
        return Config(config.state, config.done, left)

    # ------------------------------------------------------------ configurations

    def _get_configs(self, memory: Seen, object: Value) -> _Configs:
        """Return the linearizations so far of one object. The state omits an object that is unused."""
        return dict(memory.configs).get(object, self._initial_configs)

    def _update(
        self, memory: Seen, begun: frozenset[Begun], object: Value, configs: _Configs
    ) -> Seen:
        """Return the state with the open operations `begun`, and with new linearizations for one object.

        These `configs` are first extended by every order in which the open operations may take effect.
        """
        others = frozenset((other, theirs) for other, theirs in memory.configs if other != object)
        running = [operation for operation in begun if operation.object == object]
        extended = self._extend_in_all_orders(configs, running)
        if extended == self._initial_configs and not running:
            return Seen(begun, others)  # the same state as if the object had never been used
        return Seen(begun, others | {(object, extended)})

    def _extend_in_all_orders(self, configs: _Configs, begun: list[Begun]) -> _Configs:
        """Return the linearizations so far, with all their extensions by open or abandoned operations."""
        reached = find_reachable(configs, lambda config: self._list_successors(config, begun))
        return frozenset(reached)

    def _list_successors(self, config: Config, begun: list[Begun]) -> Iterator[Config]:
        """Yield each way to extend a linearization by one operation.

        An open operation records the result that its response must have. An abandoned one, from
        `config.left`, has no response, so any result will do.
        """
        functions = self._spec.functions
        already_linearized = {client for client, _ in config.done}
        for operation in begun:
            if operation.client not in already_linearized:
                for state, answer in functions[operation.f].outcomes(config.state, operation.arg):
                    yield Config(state, config.done | {(operation.client, answer)}, config.left)

        for place, (method, arg) in enumerate(config.left):
            for state, _ in functions[method].outcomes(config.state, arg):
                yield Config(state, config.done, config.left[:place] + config.left[place + 1 :])


def _reject_second_operation(begun: frozenset[Begun], event: HistoryEvent) -> None:
    """Raise `MisuseError` if the client of an invocation already has an open operation."""
    for operation in begun:
        if operation.client == event.client:
            raise MisuseError(
                f"a client begins `{event.method}` before its `{operation.f}` has ended, been refused,"
                " or been given up (`unknown`)"
            )


def _find_open(begun: frozenset[Begun], event: HistoryEvent) -> Begun:
    """Return the operation that an event ends. Raises `MisuseError`."""
    for operation in begun:
        if operation.client == event.client and operation.f == event.method:
            return operation
    raise MisuseError(f"a client ends a `{event.method}` that it has not begun")


def _find_answer(config: Config, client: tuple[Value, Value]) -> Value:
    """Return the result of a client's open operation, or `PENDING` if it has not taken effect."""
    return next((answer for who, answer in config.done if who == client), PENDING)
