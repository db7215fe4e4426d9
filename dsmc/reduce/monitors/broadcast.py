"""The monitor of broadcasts. It keeps sets where the observer keeps sequences.

Its checks are:

* `once`: no node delivers a message twice.
* `sent`: a node delivers only messages that were sent to it.
* `order`: it delivers a message only after the earlier messages of the same sender.
* `causal`, with `order`: and only after those that the sender had delivered.
* `total`: no two nodes deliver two messages in opposite orders.
* `prefix`, with `total`: of any two nodes, one has delivered a prefix of what the other has.
* `validity`: in the end, every correct member has delivered what a correct node has sent or delivered.
* `uniform`, with `validity`: and what a crashed node has delivered.

The words of a guarantee are checks too. `PER_KEY` orders only messages with the same key, and `GLOBAL`
forbids cycles in the union of the nodes' orders.

The workers of a pool count as one receiver. So a delivery or a destination is recorded for them all.

Its false alarms are a duplicate delivery under a total order, and the delivery of a message that has not
been sent to the node under causal order or with destinations. Under causal order, it also takes the
deliveries of a whole pool for causes of a worker's message.
"""

from __future__ import annotations

from collections.abc import Callable

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, conj, disj, narrowed, read
from dsmc.ir.faults import number_nodes
from dsmc.ir.history import GLOBAL, HANDLE, PER_KEY, History
from dsmc.ir.system import Observer, Variable
from dsmc.reduce.monitors.monitor import (
    Checks,
    Event,
    Monitor,
    add,
    has,
    intersect,
    is_small,
    is_subset,
    minus,
    remove,
    singleton,
    union,
    unless,
    when,
)

_CHECKS = {
    "no_duplication": {"once"},
    "no_creation": {"sent"},
    "fifo_order": {"order"},
    "causal_order": {"order", "causal"},
    "total_order": {"once", "total"},
    "uniform_total_order": {"once", "total", "prefix"},
    "reliable": {"validity"},
    "uniform": {"validity", "uniform"},
    "exactly_once": {"once", "sent", "validity", "uniform"},
}


def list_destination_types(observer: Observer) -> set[t.Type]:
    """Return the types of the nodes that a `send` names as destinations."""
    node_types: set[t.Type] = set()
    for event_type in observer.occasions:
        match event_type.kind, event_type.method, event_type.types:
            case "does", "send", (_node, _thread, _message, destinations):
                node_types.update(t.parts(destinations))
    return node_types


class BroadcastMonitor(Monitor):
    """Tracks which messages each node has sent and delivered."""

    @staticmethod
    def supports(observer: Observer) -> bool:
        """Accept the known guarantees of a broadcast with few possible messages."""
        if observer.promise.guarantee not in _CHECKS:
            return False
        has_further_causes = any(occasion.method == HANDLE for occasion in observer.occasions)
        if has_further_causes and observer.promise.guarantee == "causal_order":
            return False
        history = observer.history
        return history.object == "broadcast" and is_small(_get_message_type(history))

    @staticmethod
    def list_checks(observer: Observer, group: list[Observer]) -> list[Checks]:
        """Return the one set of checks for the guarantee."""
        options = observer.promise.words  # such as `PER_KEY`; each is a check too
        checks = {*_CHECKS[observer.promise.guarantee], *options}
        if checks & {"causal", "total"} and list_destination_types(observer):
            # These checks assume that a message is delivered only at its destinations.
            checks.add("sent")
        return [frozenset(checks)]

    def declare_state(self) -> None:
        """Declare the variables of all checks."""
        self._has_destinations = bool(list_destination_types(self.observer))
        message_type = _get_message_type(self.observer.history)
        messages = t.Set(message_type)
        per_node = (self.node_type,)
        per_message = (message_type,)

        self._sent = self.declare("sent", messages)
        self._sent_by = self.declare("sent_by", messages, per_node)
        self._delivered = self.declare("delivered", messages, per_node)
        #: The predecessors of each message, which have to be delivered before it.
        self._predecessors = self.declare("before", messages, per_message)
        self._crashed = self.declare("crashed", t.BOOL, per_node)
        #: The messages that were sent only to other nodes.
        self._excluded = self.declare("excluded", messages, per_node)
        #: The messages that name the node as a destination.
        self._addressed = self.declare("addressed", messages, per_node)
        #: The predecessors of each message in the transitive closure of the orders of all nodes.
        self._ancestors = self.declare("ancestors", messages, per_message)

    def translate(self, event: Event) -> s.Block:
        """Return the code that records a send, a delivery, a crash or a recovery."""
        if event.method == "send":
            return self._send(event.node, *event.args)
        if event.method == "deliver":
            return self._deliver(event.node, *event.args)

        if event.method == HANDLE:
            return ()  # it concerns only causal order, which `supports` then declines
        if "validity" not in self.checks:
            return ()  # no other check depends on which nodes are correct
        is_crash = x.Lit(event.kind == "crash", t.BOOL)
        return (assign(self._crashed, is_crash, event.node),)

    def _for_receiver(self, node: x.Expr, record: Callable[[x.Expr], s.Block]) -> s.Block:
        """Return code that runs `record` for a node, or for every worker if the node belongs to a pool.

        A pool of competing workers counts as one receiver, so what one of them delivers counts for all.
        """
        code = record(node)
        for pool in self.observer.history.pools:
            if self.node_type == pool:  # every node is a worker
                return (self.for_each(x.whole(pool), record),)
            if isinstance(self.node_type, t.NodeId):
                # The node may be of several roles, so the generated code has to test for a worker.
                workers = x.Lit(number_nodes([pool]), t.Set(self.node_type))
                code = (s.If(has(workers, node), (self.for_each(workers, record),), code),)
        return code

    # ------------------------------------------------------------ sends

    def _send(self, node: x.Expr, message: x.Expr, destinations: x.Expr | None = None) -> s.Block:
        """Return code that records a send, and the messages that have to be delivered before it."""
        code = [
            # A message is identified by its value, so a history may not send it twice.
            self.reject_if(has(read(self._sent), message)),
            add(self._sent, singleton(message)),
        ]
        destinations_matter = bool(self.checks - {"once"})
        if destinations is not None and destinations_matter:
            code += self._record_destinations(message, destinations)

        # FIFO order: the message follows the sender's earlier ones. Causal order: also its deliveries.
        if "order" in self.checks:
            sent_earlier = self._restrict_to_key(read(self._sent_by, node), message)
            code.append(assign(self._predecessors, sent_earlier, message))
        if "causal" in self.checks:
            causes = self._restrict_to_key(read(self._delivered, node), message)
            code.append(add(self._predecessors, causes, message))
            if self._has_destinations:
                # The sender has not delivered the indirect causes that were sent only to other nodes.
                code.append(self._inherit_predecessors(self._predecessors, causes, message))

        if self.checks & {"order", "validity"}:
            code.append(add(self._sent_by, singleton(message), node))
        return tuple(code)

    def _record_destinations(self, message: x.Expr, destinations: x.Expr) -> s.Block:
        """Return code that excludes all nodes from a message, and then includes its destinations.

        Storing the excluded nodes lets a send without destinations, which goes to all, record nothing.
        """

        def exclude(node: x.Expr) -> s.Block:
            return (add(self._excluded, singleton(message), node),)

        def include(destination: x.Expr) -> s.Block:
            return self._for_receiver(narrowed(destination, self.node_type), include_node)

        def include_node(node: x.Expr) -> s.Block:
            code = [remove(self._excluded, singleton(message), node)]
            if "validity" in self.checks:
                code.append(add(self._addressed, singleton(message), node))
            return tuple(code)

        return self.for_each(x.whole(self.node_type), exclude), self.for_each(destinations, include)

    def _restrict_to_key(self, messages: x.Expr, message: x.Expr) -> x.Expr:
        """Return the `messages` with the same key as `message`, or all if the order is not per key."""
        if PER_KEY not in self.checks:
            return messages
        return self.select(messages, lambda other: x.equal(_get_key(other), _get_key(message)))

    def _restrict_to_node(self, messages: x.Expr, node: x.Expr) -> x.Expr:
        """Return the messages without those that were sent only to other nodes."""
        if not self._has_destinations:
            return messages
        return minus(messages, read(self._excluded, node))

    def _inherit_predecessors(
        self, relation: Variable, parents: x.Expr, message: x.Expr
    ) -> s.Statement:
        """`for parent in parents { relation[message] += relation[parent] }`"""
        return self.for_each(
            parents, lambda parent: (add(relation, read(relation, parent), message),)
        )

    # ------------------------------------------------------------ deliveries

    def _deliver(self, node: x.Expr, message: x.Expr) -> s.Block:
        """Return code that records a delivery, and rings the alarm if it fails one of the chosen checks.

        It may be a duplicate, may not have been sent to the node, or may be out of order.
        """
        code: list[s.Statement] = []
        if "once" in self.checks:
            is_duplicate = has(read(self._delivered, node), message)
            code.append(self.alarm_if(is_duplicate))
        if "sent" in self.checks:
            was_sent = has(self._restrict_to_node(read(self._sent), node), message)
            code.append(self.alarm_if(x.negation(was_sent)))
        if "order" in self.checks:
            code.append(self.alarm_if(self._skips_predecessor(node, message)))

        deliveries_matter = bool(self.checks - {"sent"})
        if deliveries_matter:
            code += self._for_receiver(
                node, lambda worker: (add(self._delivered, singleton(message), worker),)
            )

        if "total" in self.checks:
            code += self._check_total_order(node, message)
        if GLOBAL in self.checks:
            code += self._check_global_order(node, message)
        return tuple(code)

    def _skips_predecessor(self, node: x.Expr, message: x.Expr) -> x.Expr:
        """Return the condition that the node has yet to deliver a predecessor of the message."""
        required = self._restrict_to_node(read(self._predecessors, message), node)
        return x.negation(is_subset(required, read(self._delivered, node)))

    def _check_global_order(self, node: x.Expr, message: x.Expr) -> s.Block:
        """Return code that orders a message after the node's other deliveries, and looks for a cycle.

        Example: three nodes deliver a before b, b before c, and c before a. No two of them disagree, but a
        becomes its own ancestor.
        """
        other_deliveries = minus(read(self._delivered, node), singleton(message))
        parents = self._restrict_to_key(other_deliveries, message)
        ancestors = read(self._ancestors, message)

        def keep_transitive(other: x.Expr) -> s.Block:
            is_descendant = has(read(self._ancestors, other), message)
            return (when(is_descendant, add(self._ancestors, ancestors, other)),)

        return (
            add(self._ancestors, parents, message),
            self._inherit_predecessors(self._ancestors, parents, message),
            self.alarm_if(has(ancestors, message)),
            self.for_each(x.whole(message.type), keep_transitive),
        )

    def _check_total_order(self, node: x.Expr, message: x.Expr) -> s.Block:
        """Return code that checks a node's latest delivery against the known order, and extends that.

        Example: one node delivers a and then b, which puts a into `before[b]`. If another has b and now
        delivers a, the alarm rings. With `prefix`, it already rings when that node delivers b without a.
        """
        delivered = self._restrict_to_key(read(self._delivered, node), message)

        def is_successor(other: x.Expr) -> x.Expr:
            return has(read(self._predecessors, other), message)

        if "prefix" in self.checks:
            violation = disj(
                self._skips_predecessor(node, message), self._diverges(node, delivered, message)
            )
        else:
            violation = self.exists(delivered, is_successor)

        def drop_from_predecessors(other: x.Expr) -> s.Block:
            return (remove(self._predecessors, singleton(message), other),)

        # A message that all receivers have delivered cannot come too late any more. So only pending
        # messages are kept as predecessors, which merges states.
        predecessors = self.select(minus(delivered, singleton(message)), self._is_pending)
        forget_message = self.for_each(x.whole(message.type), drop_from_predecessors)
        return (
            self.alarm_if(violation),
            add(self._predecessors, predecessors, message),
            unless(self._is_pending(message), forget_message),
        )

    @property
    def _receivers(self) -> x.Expr:
        """The nodes that may deliver messages."""
        return self.members if self.observer.members else x.whole(self.node_type)

    def _is_pending(self, message: x.Expr) -> x.Expr:
        """Return the condition that some receiver of a message has not delivered it."""

        def awaits(receiver: x.Expr) -> x.Expr:
            lacks = x.negation(has(read(self._delivered, receiver), message))
            if not self._has_destinations:
                return lacks
            is_excluded = has(read(self._excluded, receiver), message)
            return conj(lacks, x.negation(is_excluded))

        return self.exists(self._receivers, awaits)

    def _diverges(self, node: x.Expr, delivered: x.Expr, message: x.Expr) -> x.Expr:
        """Return the condition that the node and another have each delivered a message that the other lacks.

        Neither sequence of deliveries is then a prefix of the other. `delivered` has the node's messages.
        If the order is per key, only those with the key of `message` count.
        """

        def diverges_from(other: x.Expr) -> x.Expr:
            delivered_by_other = self._restrict_to_key(read(self._delivered, other), message)
            # A node does not lack a message that was sent only to others.
            ours = self._restrict_to_node(delivered, other)
            theirs = self._restrict_to_node(delivered_by_other, node)
            return x.negation(disj(is_subset(ours, theirs), is_subset(theirs, ours)))

        return self.exists(self._receivers, diverges_from)

    # ------------------------------------------------------------ quiescence

    def is_unfinished(self) -> x.Expr:
        """Return the condition that a correct node has yet to deliver some message."""
        nodes = x.whole(self.node_type)
        # A destination has to deliver even if it is no member.
        obliged = nodes if self._has_destinations else self.members

        def lags(node: x.Expr) -> x.Expr:
            return self.exists(nodes, lambda other: self._lags_behind(node, other))

        return self.exists(obliged, lags)

    def _lags_behind(self, node: x.Expr, other: x.Expr) -> x.Expr:
        """Return the condition that a correct node lacks a message that `other` obliges it to deliver.

        A node is correct if it is not crashed. A correct `other` obliges it to deliver all that `other` has
        sent or delivered. Under `uniform`, the deliveries of a crashed one count too.
        """
        delivered = read(self._delivered, other)
        sent_or_delivered = union(read(self._sent_by, other), delivered)
        lags = conj(self._is_correct(other), self._misses_any(node, sent_or_delivered))
        if "uniform" in self.checks:
            lags = disj(lags, self._misses_any(node, delivered))
        return conj(self._is_correct(node), lags)

    def _is_correct(self, node: x.Expr) -> x.Expr:
        return x.negation(read(self._crashed, node))

    def _misses_any(self, node: x.Expr, messages: x.Expr) -> x.Expr:
        """Return the condition that one of the messages is meant for the node, and not delivered there."""
        required = self._restrict_to_node(messages, node)
        if self._has_destinations:
            # A message without destinations is meant only for the members.
            addressed = intersect(messages, read(self._addressed, node))
            required = x.Cond(has(self.members, node), required, addressed, addressed.type)
        return x.negation(is_subset(required, read(self._delivered, node)))


def _get_message_type(history: History) -> t.Type:
    """Return the type of a broadcast's messages, which is that of the one argument of `send`."""
    send = history.methods[0]
    (message_type,) = send.asks
    return message_type


def _get_key(message: x.Expr) -> x.Expr:
    """Return the key of a message, which is its first field."""
    key_type = t.parts(message.type)[0]
    return x.Field(message, case=0, index=0, type=key_type)
