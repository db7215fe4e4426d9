"""Finds the control points at which a process waits for the reply to its only outstanding request.

There the receipt has no competitor, so it is a left mover, and the request moves right up to its handler.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import FROM, SELF
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step
from dsmc.reduce.symmetry.observed import narrow

#: Stands for any number of messages above one.
_MANY = 2


class Calls:
    """The requests and replies of a single-threaded process, which has `points` and cannot crash.

    `successors` gives the control points at which a step from a point may leave the process.
    """

    def __init__(
        self,
        network: Network,
        points: Mapping[int, Sequence[Step]],
        successors: Callable[[int, Step], Iterable[int]],
    ) -> None:
        self._network, self._points, self._successors = network, points, successors
        self._own = {step.action.name for steps in points.values() for step in steps}

    def waits_for(self, point: int, request: Route) -> bool:
        """Is a process that arrives at a point with this request stuck until a handler receives it?"""
        network, requests = self._network, self.find_requests(point) or set()
        ahead = (r for r in network.routes if request.is_fifo and r.link == request.link)
        is_lost = any(request.channel in network.list_disturbed(step) for step in network.steps)
        return requests.issuperset((request, *ahead)) and not (network.checks_rest and is_lost)

    def find_requests(self, point: int) -> set[Route] | None:
        """If the process can only receive here, and only one message, return the requests that cause it."""
        network, steps = self._network, self._points.get(point)
        if not steps or not all(step.route and step.consumes for step in steps):
            return None
        replies = {step.route for step in steps if step.route}
        servers = self._list_senders(replies)
        requests = {step.route for step in servers if step.route}
        is_call = (
            all(self._answers_once(step, replies) for step in servers)
            and all(self._is_request(step, requests) for step in self._list_senders(requests))
            and all(self._has_one_reader(route, replies) for route in replies)
            and not self._count_sends(network.system.init, replies | requests)
            and not any(self._interferes(step, replies, requests) for step in network.steps)
            and self._count_outstanding(replies, requests)[point] < _MANY
        )
        return requests if is_call else None

    def causes(self, requests: Collection[Route], replies: Collection[Route]) -> bool:
        """Return whether only the process sends these requests, and each reply answers one of them.

        This allows crashes, and faults that copy a message in flight.
        """
        clients, servers = (
            [
                st
                for st in self._list_senders(kinds)
                if st.action.name not in self._network.transport
            ]
            for kinds in (requests, replies)
        )
        takers = (step.action.name for step in self._network.steps if step.route in requests)
        return (
            self._own.isdisjoint(takers)
            and all(self._is_request(step, requests) for step in clients)
            and all(st.route in requests and self._answers_once(st, replies) for st in servers)
        )

    def _list_sent(self, block: s.Block, routes: Collection[Route]) -> list[Envelope]:
        sent = filter(None, map(self._network.sent_by, s.walk(block)))
        return [m for m in sent if any(route.carries(m) != x.FALSE for route in routes)]

    def _list_senders(self, routes: Collection[Route]) -> list[Step]:
        return [step for step in self._network.steps if self._list_sent(step.body, routes)]

    def _count_sends(self, block: s.Block, routes: Collection[Route]) -> int:
        """An upper bound on the messages that one run of a block sends on the routes."""
        total = 0
        for st in block:
            if self._network.sent_by(st):
                total += bool(self._list_sent((st,), routes))
            else:
                most = max((self._count_sends(b, routes) for b in s.blocks_of(st)), default=0)
                total += most * (_MANY if isinstance(st, s.For | s.While) else 1)
        return total

    def _answers_once(self, step: Step, replies: Collection[Route]) -> bool:
        """Does the step consume a request, and send at most one reply, to the request's sender?"""
        sent = self._list_sent(step.body, replies)
        return (
            step.consumes
            and step.route is not None
            and all(route.receiver == step.route.sender for route in replies)
            and step.action.name not in self._own
            and self._count_sends(step.body, replies) == 1
            and all(_is_name(message.receiver, FROM, step.body) for message in sent)
        )

    def _is_request(self, step: Step, requests: Collection[Route]) -> bool:
        sent = self._list_sent(step.body, requests)
        is_own = step.action.name in self._own
        return is_own and all(_is_name(message.sender, SELF, step.body) for message in sent)

    def _has_one_reader(self, route: Route, replies: Collection[Route]) -> bool:
        """Does only the process receive the reply, with no other message ahead of it in a queue?"""
        network = self._network
        ahead = (other for other in network.routes if route.is_fifo and other.link == route.link)
        readers = (step.action.name for step in network.deliveries(route))
        return all(other in replies for other in ahead) and self._own.issuperset(readers)

    def _interferes(
        self, step: Step, replies: Collection[Route], requests: Collection[Route]
    ) -> bool:
        """May a fault copy a request or a reply, or cause a deadlock by dropping a reply?"""
        network = self._network
        channels = network.list_disturbed(step)
        if step.action.origin.fault == "duplicate":
            return any(route.channel.name in step.writes for route in (*replies, *requests))
        return network.checks_rest and any(route.channel in channels for route in replies)

    def _count_outstanding(
        self, replies: Collection[Route], requests: Collection[Route]
    ) -> dict[int, int]:
        """For each control point, an upper bound on one node's requests and replies in flight."""
        most = dict.fromkeys(self._points, 0)
        pending = list(most)
        while pending:
            point = pending.pop()
            for step in self._points[point]:
                received = most[point] == 1 and step.consumes and step.route in replies
                after = min(_MANY, most[point] - received + self._count_sends(step.body, requests))
                for target in self._successors(point, step):
                    if most.get(target, _MANY) < after:
                        most[target] = after
                        pending.append(target)
        return most


def _is_name(e: x.Expr, name: str, block: s.Block) -> bool:
    """Is the expression this free name, an alias of it in the block, or the only node of its role?"""
    match e:
        case x.Lit():
            return t.size(narrow(e).type) == 1
        case x.Convert(inner):
            return _is_name(inner, name, block)
        case x.Local(other):
            binders = [st for st in s.walk(block) if other in s.binds(st)]
            aliases = (
                isinstance(st, s.Let) and st.value != e and _is_name(st.value, name, block)
                for st in binders
            )
            return all(aliases) if binders else other == name
    return False
