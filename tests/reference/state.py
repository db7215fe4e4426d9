"""States and steps."""

from typing import Any, NamedTuple

from tests.reference.values import rank


class Letter(NamedTuple):
    """A message in flight. `age` counts ticks up to its delay bound, and is None without a bound."""

    sender: Any
    receiver: Any
    message: Any
    age: int | None = None

    @property
    def is_queued(self):
        return self.message.form.network == "fifo"

    def shares_queue(self, other):
        return self.is_queued and other.is_queued and self[:2] == other[:2]


class NodeState(NamedTuple):
    """Everything about a node but its variables."""

    #: "up", "down" (it will recover), "crashed" (it will not) or "byzantine".
    status: str
    has_started: bool
    #: The continuation of each thread, or None if it is idle or has ended.
    threads: tuple
    #: (quorum handler, sender, message) for each message that a quorum has collected.
    collected: frozenset = frozenset()
    is_paused: bool = False
    is_slow: bool = False
    suspects: frozenset = frozenset()
    is_stabilised: bool = False
    #: (constant, value) for each constant that is misconfigured.
    settings: frozenset = frozenset()

    @property
    def is_running(self):
        return self.status == "up" and not self.is_paused

    @property
    def is_gone(self):
        return self.status in ("crashed", "byzantine")


class State(NamedTuple):
    values: tuple
    nodes: tuple
    #: How often each fault clause with a budget has struck.
    spent: tuple
    histories: tuple
    network: tuple = ()
    #: The (sender, receiver) pairs that a partition separates, and whether it heals.
    cut: frozenset = frozenset()
    heals: bool = False
    #: (clause, node) for each node that has omitted a message.
    omitting: frozenset = frozenset()
    #: (signer, message) for each signed message that has been sent.
    signatures: frozenset = frozenset()
    #: The open transactions, and ((instance, key), effects) for each that has deferred some.
    open: frozenset = frozenset()
    deferred: frozenset = frozenset()
    #: ((store, slot), request) for each unanswered request to which events are joined.
    unanswered: frozenset = frozenset()
    #: The name of the request for each timeout that has spent `SLOW_TIMEOUTS`, in sorted order.
    slow_timeouts: tuple = ()
    #: Whether a fault has occurred in the run. Only a spec that sets `SLOW_TIMEOUTS` records it.
    has_had_fault: bool = False
    #: (clause, node) for each node that an outage has stopped before the others.
    early: frozenset = frozenset()

    def has_stopped_early(self, node):
        return any(stopped is node for _, stopped in self.early)

    def of(self, node):
        return self.nodes[node.position]

    def change(self, node, **changes):
        changed = self.of(node)._replace(**changes)
        return self._replace(nodes=put(self.nodes, node.position, changed))

    def store(self, slot, value):
        return self._replace(values=put(self.values, slot, value))

    def set_thread(self, node, number, continuation):
        return self.change(node, threads=put(self.of(node).threads, number, continuation))

    def set_network(self, letters):
        """Replace the messages in flight. Only the order within each FIFO queue is kept."""
        return self._replace(network=tuple(sorted(letters, key=_order_letter)))

    def splice(self, position, *letters):
        """Replace one message in flight with any number of others."""
        return self.set_network((*self.network[:position], *letters, *self.network[position + 1 :]))


def _order_letter(letter):
    age = -1 if letter.age is None else letter.age
    content = () if letter.is_queued else (rank(letter.message), age)
    return letter.sender.rank, letter.receiver.rank, content


def put(items, position, item):
    return (*items[:position], item, *items[position + 1 :])


class Event(NamedTuple):
    """Something that happens in a step, as a scenario names it."""

    kind: str
    node: Any = None
    name: Any = None
    detail: Any = None


class Fairness(NamedTuple):
    """A fairness constraint on some steps of a node, or of no node."""

    node: Any
    subject: Any
    is_strong: bool = False


#: Kinds of step. A plain action, and any step of a slow node, is a REQUEST: it need not happen.
#: Only WORK prevents quiescence, and WORK and REQUEST prevent a deadlock.
WORK, REQUEST, FAULT = "work", "request", "fault"


class Step(NamedTuple):
    #: The next state, or None after a range error.
    state: Any
    kind: str
    #: The events of each part of the step: a node's own code, a synchronous handler, a crash.
    parts: tuple = ()
    #: The fairness constraints that count this step as enabled, and those that taking it satisfies.
    enables: frozenset = frozenset()
    satisfies: frozenset = frozenset()
    #: The assertions that fail.
    failures: frozenset = frozenset()
    #: Whether the step counts as a change even if it leads to the same state.
    throws: bool = False
    #: Whether it sends a synchronous message to a slow node.
    is_unfair: bool = False
    #: Whether it runs an `emit fault`.
    emits_fault: bool = False
    #: If it is WORK, time waits for it: as a step of a punctual thread, or as a deadline or a quorum.
    is_punctual: bool = False
    is_urgent: bool = False

    def classify(self):
        """A step that runs `emit fault` is a fault, like one in which a statement fails."""
        as_fault = self._replace(kind=FAULT, enables=frozenset(), throws=True)
        return as_fault if self.emits_fault else self


def make_fair_step(state, event, fairness):
    is_slow = fairness.node and state.of(fairness.node).is_slow
    constraints = frozenset([] if is_slow else [fairness])
    return Step(state, REQUEST if is_slow else WORK, ((event,),), constraints, constraints)


def make_fault_step(state, *events):
    return Step(state, FAULT, (events,))
