"""Finds the control points at which a process waits for the reply to its only outstanding request.

Example: after `send Ask to server; receive { Value(n) { ... } }`, the client can do nothing but receive
the one `Value` that the server sends. That receipt has no competitor, so it is a left mover and can join
the server's step. The request can move right, up to its handler.

A control point is such a *call* if:

1. every step from it consumes a message, a *reply* (`Calls._only_receives`);
2. each step that sends a reply consumes a *request*, and answers its sender once (`Calls._answers_once`);
3. only the process sends these requests, in its own name (`Calls._is_own_request`);
4. only the process receives the replies, and nothing else shares their queues (`Calls._has_one_reader`);
5. no request or reply is in flight initially (`Calls._starts_empty`);
6. no fault copies one, or drops a reply while deadlocks are checked (`Calls._interferes`);
7. at most one request or reply of a node is in flight at the point (`Calls._has_one_outstanding`).

The argument for moving steps is in docs/design/movers.md.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import chain

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.flow import count_on_longest_path
from dsmc.ir.names import FROM, SELF
from dsmc.ir.traversal import filter_block
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step
from dsmc.reduce.symmetry.observed import narrow

#: Stands for any number of messages above one.
_MANY = 2


class Calls:
    """The requests and replies of a single-threaded process that cannot crash.

    `points` has the steps from each control point. `successors` gives the control points at which a step
    from a point may leave the process.
    """

    def __init__(
        self,
        network: Network,
        points: Mapping[int, Sequence[Step]],
        successors: Callable[[int, Step], Iterable[int]],
    ) -> None:
        self._network = network
        self._points = points
        self._successors = successors
        self._own_actions = {step.action.name for step in chain.from_iterable(points.values())}

    def waits_for(self, point: int, request: Route) -> bool:
        """Return whether a process that sends a request and reaches a point does nothing until it is handled.

        The send can then be merged with the server's step.
        """
        network = self._network
        awaited_requests = self.find_requests(point) or set()
        # Another kind of message in the same queue could be ahead of the request.
        if not awaited_requests.issuperset((request, *network.list_sharing_queue(request))):
            return False

        # A merged request is never in flight, so it cannot be lost. That would hide the resulting deadlock.
        may_be_lost = any(request.channel in network.list_disturbed(step) for step in network.steps)
        may_hide_deadlock = network.checks_rest and may_be_lost
        return not may_hide_deadlock

    def find_requests(self, point: int) -> set[Route] | None:
        """Return the kinds of request whose reply the process awaits at a point, if it does nothing else.

        After `send Ask; receive { Value(n) { … } }`, that is `Ask`. Return None unless the reply is sure
        to have no competitor: no timeout, no second reply and no other receiver. Its receipt can then be
        merged with the step that sends it.
        """
        steps = self._points.get(point)
        if not steps or not self._only_receives(steps):
            return None

        # Work backwards: from the awaited replies to the steps that send them, and on to their requests.
        replies = {step.route for step in steps if step.route}
        server_steps = self._list_senders(replies)
        if not all(self._answers_once(step, replies) for step in server_steps):
            return None

        requests = {step.route for step in server_steps if step.route}
        if not all(self._is_own_request(step, requests) for step in self._list_senders(requests)):
            return None
        if not all(self._has_one_reader(route, replies) for route in replies):
            return None
        if not self._starts_empty(replies | requests):
            return None
        if any(self._interferes(step, replies, requests) for step in self._network.steps):
            return None
        if not self._has_one_outstanding(point, replies, requests):
            return None
        return requests

    def causes(self, requests: Collection[Route], replies: Collection[Route]) -> bool:
        """Return whether only the process sends these requests, and each reply answers one of them.

        Unlike `find_requests`, this allows crashes, and faults that copy a message in flight.
        """
        network = self._network

        def list_original_senders(routes: Collection[Route]) -> list[Step]:
            senders = self._list_senders(routes)
            return [step for step in senders if step.action.name not in network.transport]

        client_steps = list_original_senders(requests)
        server_steps = list_original_senders(replies)
        handlers = {step.action.name for step in network.steps if step.route in requests}
        if handlers & self._own_actions:
            return False  # the process serves such requests itself
        if not all(self._is_own_request(step, requests) for step in client_steps):
            return False
        return all(
            step.route in requests and self._answers_once(step, replies) for step in server_steps
        )

    def _list_sent(self, block: s.Block, routes: Collection[Route]) -> list[Envelope]:
        """Return the messages that a block may send on the routes."""
        messages = []
        for message in self._network.list_sent(block):
            if any(route.may_carry(message) for route in routes):
                messages.append(message)
        return messages

    def _list_senders(self, routes: Collection[Route]) -> list[Step]:
        """Return the steps that may send a message on the routes."""
        return [step for step in self._network.steps if self._list_sent(step.body, routes)]

    def _count_sends(self, block: s.Block, routes: Collection[Route]) -> int:
        """Return the most messages that one run of a block sends on the routes: 0, 1 or `_MANY`."""

        def is_send(statement: s.Statement) -> bool:
            return isinstance(statement, s.Assign) and bool(self._list_sent((statement,), routes))

        # Ignoring jumps can only raise the count. An exact one would change what older checkpoints expect.
        without_jumps = filter_block(block, lambda statement: not isinstance(statement, s.Leave))
        return count_on_longest_path(without_jumps, is_send, limit=_MANY)

    def _only_receives(self, steps: Sequence[Step]) -> bool:
        """Return whether each step consumes a message. A timeout would compete with the reply."""
        return all(step.route and step.consumes for step in steps)

    def _answers_once(self, step: Step, replies: Collection[Route]) -> bool:
        """Return whether a step of a server consumes a request, and sends its sender at most one reply."""
        request = step.route
        is_step_of_client = step.action.name in self._own_actions
        if request is None or not step.consumes or is_step_of_client:
            return False
        if any(reply.receiver != request.sender for reply in replies):
            return False
        if self._count_sends(step.body, replies) != 1:
            return False
        sent = self._list_sent(step.body, replies)
        return all(_denotes(message.receiver, FROM, step.body) for message in sent)

    def _is_own_request(self, step: Step, requests: Collection[Route]) -> bool:
        """Return whether the step belongs to the process, and sends requests only from its own node."""
        if step.action.name not in self._own_actions:
            return False
        sent = self._list_sent(step.body, requests)
        return all(_denotes(message.sender, SELF, step.body) for message in sent)

    def _has_one_reader(self, route: Route, replies: Collection[Route]) -> bool:
        """Return whether only the process receives a reply, with no other message ahead in its queue."""
        if any(other not in replies for other in self._network.list_sharing_queue(route)):
            return False
        readers = {step.action.name for step in self._network.deliveries(route)}
        return readers <= self._own_actions

    def _starts_empty(self, routes: Collection[Route]) -> bool:
        """Return whether the initialisation sends nothing on the routes."""
        return self._count_sends(self._network.system.init, routes) == 0

    def _interferes(
        self, step: Step, replies: Collection[Route], requests: Collection[Route]
    ) -> bool:
        """Return whether a step may copy a request or a reply, or cause a deadlock by dropping a reply."""
        if step.action.origin.fault == "duplicate":
            return any(route.channel.name in step.writes for route in (*replies, *requests))
        disturbed = self._network.list_disturbed(step)  # written other than by a send or a receipt
        may_drop_reply = any(route.channel in disturbed for route in replies)
        return self._network.checks_rest and may_drop_reply

    def _has_one_outstanding(
        self, waiting_point: int, replies: Collection[Route], requests: Collection[Route]
    ) -> bool:
        """Return whether a node has at most one request or reply in flight whenever it is at `waiting_point`.

        Sending a request adds one, and receiving a reply removes one. A forward data-flow analysis bounds
        that number, by 0, 1 or `_MANY`, at each control point.
        """
        most_in_flight = dict.fromkeys(self._points, 0)
        worklist = list(most_in_flight)
        while worklist:
            point = worklist.pop()
            for step in self._points[point]:
                outstanding = most_in_flight[point]
                receives_reply = step.consumes and step.route in replies
                if receives_reply and outstanding == 1:
                    outstanding = 0  # whereas one less than many may still be many
                outstanding = min(_MANY, outstanding + self._count_sends(step.body, requests))

                for target in self._successors(point, step):
                    if target in most_in_flight and most_in_flight[target] < outstanding:
                        most_in_flight[target] = outstanding
                        worklist.append(target)
        return most_in_flight[waiting_point] < _MANY


def _denotes(node: x.Expr, name: str, block: s.Block) -> bool:
    """Return whether a node is this free name, an alias of it in the block, or alone in its role.

    For example, after `let client = sender`, the local `client` denotes the name `sender`.
    """
    match node:
        case x.Lit():
            role = narrow(node).type
            return t.size(role) == 1
        case x.Convert(inner):
            return _denotes(inner, name, block)
        case x.Local(local_name):
            binders = [statement for statement in s.walk(block) if local_name in s.binds(statement)]
            if not binders:
                return local_name == name
            # Scopes are not tracked, so every statement that binds the local must make it an alias.
            for binder in binders:
                # `let a = a` is rejected too, since the recursion would not end.
                if not isinstance(binder, s.Let) or binder.value == node:
                    return False
                if not _denotes(binder.value, name, block):
                    return False
            return True
    return False
