"""`available` of transactions and of replicas (reference/guarantees.md, "Consistency and availability")."""

from typing import NamedTuple

from dsmc.ir.ops import RangeError
from tests.reference import guarantees
from tests.reference.liveness import always, eventually, make_test


class Requests(NamedTuple):
    """The part of a history's record that `available` reads. A client is a (node, thread) pair."""

    waiting: frozenset = frozenset()
    #: The clients that have made a request during another one. They wait until they crash.
    overlapped: frozenset = frozenset()
    #: The clients that have had responses in an odd number of steps. This tells a request from the next.
    odd: frozenset = frozenset()
    #: The variants of the guarantee under which a client was refused although it was entitled.
    refused: frozenset = frozenset()
    #: For `each`: the pairs of a node and a position in its queue of requests, and the nodes like `odd`.
    queued: frozenset = frozenset()
    odd_nodes: frozenset = frozenset()
    #: The clients and the nodes that have had a response in the current step.
    answered: frozenset = frozenset()
    served: frozenset = frozenset()

    def end_step(self):
        return self._replace(
            odd=self.odd ^ self.answered,
            odd_nodes=self.odd_nodes ^ self.served,
            answered=frozenset(),
            served=frozenset(),
        )

    def count(self, node):
        return sum(own is node for own, _ in self.queued)

    def enqueue(self, node):
        if self.count(node) == 15:
            raise RangeError("too many unanswered requests")
        return self._replace(queued=self.queued | {(node, self.count(node) + 1)})

    def dequeue(self, nodes):
        last = {(node, self.count(node)) for node in nodes}
        return self._replace(queued=self.queued - last, served=self.served | nodes)

    def answer(self, clients):
        answered = self.waiting.intersection(clients) - self.overlapped
        return self._replace(waiting=self.waiting - answered, answered=self.answered | answered)

    def crash(self, node):
        others = frozenset(pair for pair in self.queued if pair[0] is not node)
        overlapped = frozenset(client for client in self.overlapped if client[0] is not node)
        return self._replace(queued=others, overlapped=overlapped).answer(
            client for client in self.waiting if client[0] is node
        )


_VARIANTS = ((), ("majority",), ("sticky",))


def record_event(run, recorder, client, name):
    """Return the requests after an event."""
    record = recorder.get(run.state)
    requests = record.requests
    if name == "request":
        if "each" in recorder.asked:
            requests = requests.enqueue(client[0])
        return requests._replace(waiting=requests.waiting | {(client[0], 0)})
    if name == "apply":
        replicas = {role for role, event, _ in recorder.written if event != "request"}

        def is_served(node):
            return node is client[0] or (node and node.group) not in replicas

        own = (one for one in requests.waiting if is_served(one[0]))
        served = {node for node, _ in requests.queued if is_served(node)}
        return requests.answer(own).dequeue(served)
    if name == "begin":
        if client in requests.waiting:
            guarantees.report_overlap(recorder, record)
            return requests._replace(overlapped=requests.overlapped | {client})
        return requests._replace(waiting=requests.waiting | {client})
    if name in ("unknown", "refuse"):
        entitled = {one for one in _VARIANTS if is_entitled(recorder, run.state, client[0], one)}
        requests = requests._replace(refused=requests.refused | entitled)
    is_completion = name in ("commit", "unknown", "cancel", "refuse")
    return requests.answer([client]) if is_completion else requests


def is_entitled(recorder, state, node, variants):
    clients = {role for role, event, _ in recorder.written if event == "begin"}
    return guarantees.is_entitled(recorder, state, node, variants, clients)


def negate(recorder, variants, states):
    """A client is refused, or waits for ever for one response although it is entitled to it."""

    def is_waiting(state, client, is_odd):
        requests = recorder.get(state).requests
        if "each" in variants:
            node = client[0]
            return requests.count(node) > 0 and (node in requests.odd_nodes) == is_odd
        is_same = client in requests.waiting and (client in requests.odd) == is_odd
        return is_same and is_entitled(recorder, state, client[0], variants)

    def is_refused(state):
        return tuple(variants) in recorder.get(state).requests.refused

    clients = {client for state in states for client in recorder.get(state).requests.waiting}
    clients |= {(node, 0) for state in states for node, _ in recorder.get(state).requests.queued}
    waits = [
        eventually(always(make_test(lambda state, c=client, b=bit: is_waiting(state, c, b), True)))
        for client in clients
        for bit in (False, True)
    ]
    return [eventually(make_test(is_refused, True)), *waits]
