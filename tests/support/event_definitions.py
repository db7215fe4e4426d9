"""The guarantees of broadcast, commit and replicas, decided on a whole history by brute force.

Written from the literature and the manual; nothing here comes from dsmc. A safety guarantee must
hold on every prefix, which is left to the caller.
"""

from itertools import combinations, permutations
from typing import Any, NamedTuple


class Event(NamedTuple):
    #: A method of the history, or `crash`, `recovered` or `fault`.
    name: str
    node: Any = None
    value: Any = None
    #: The destinations of a `send`; None for the group.
    to: Any = None


def list_values(history, name, node):
    return [e.value for e in history if (e.name, e.node) == (name, node)]


def is_correct(history, node, words):
    marks = [e.name for e in history if e.node == node and e.name in ("crash", "recovered")]
    return not marks or ("recovered" in words and marks[-1] == "recovered")


# ---------------------------------------------------------------- broadcast

#: The guarantees that are defined below.
BROADCAST_GUARANTEES = (
    "fifo_order", "causal_order", "total_order", "uniform_total_order",
    "no_duplication", "no_creation", "reliable", "uniform", "exactly_once",
)  # fmt: skip


def is_addressed(history, message, node):
    return all(
        e.to is None or node in e.to for e in history if (e.name, e.value) == ("send", message)
    )


def relate_messages(history, causes):
    """Return the transitive closure of `a node had one of these events for a before it sent b`."""
    pairs = {
        (a.value, b.value)
        for a, b in combinations(history, 2)
        if a.node == b.node and a.name in causes and b.name == "send"
    }
    while more := {(a, d) for a, b in pairs for c, d in pairs if b == c} - pairs:
        pairs |= more
    return pairs


def respects(history, causes):
    """Has the last event's node delivered all that precedes the message that it now delivers?"""
    *before, last = history
    if last.name != "deliver":
        return True
    delivered = [*list_values(before, "deliver", last.node), last.value]
    earlier = (a for a, b in relate_messages(before, causes) if b == last.value)
    return all(a in delivered for a in earlier if is_addressed(before, a, last.node))


def has_common_order(sequences):
    """Is there one order of all messages that the first deliveries of each sequence follow?"""
    firsts = [list(dict.fromkeys(one)) for one in sequences]
    orders = permutations({message for one in firsts for message in one})
    return any(all(one == sorted(one, key=order.index) for one in firsts) for order in orders)


def have_prefix_order(history, p, q):
    def is_shared(message):
        return all(
            is_addressed(history, message, n) or message in list_values(history, "deliver", n)
            for n in (p, q)
        )

    a, b = (list(filter(is_shared, list_values(history, "deliver", n))) for n in (p, q))
    return a[: len(b)] == b[: len(a)]


def is_safe_broadcast(history, group, name, words):
    if "per_key" in words:
        key = history[-1].value and history[-1].value[1]
        own = [e for e in history if e.value and e.value[1] == key]
        return not own or is_safe_broadcast(own, group, name, set(words) - {"per_key"})
    sequences = [list_values(history, "deliver", node) for node in group]
    last = history[-1]
    match name:
        case "no_duplication":
            return all(len(set(one)) == len(one) for one in sequences)
        case "no_creation":
            is_sent = any((e.name, e.value) == ("send", last.value) for e in history)
            return last.name != "deliver" or (
                is_sent and is_addressed(history, last.value, last.node)
            )
        case "exactly_once":
            parts = ("no_duplication", "no_creation")
            return all(is_safe_broadcast(history, group, part, words) for part in parts)
        case "fifo_order":
            return respects(history, ("send",))
        case "causal_order":
            return respects(history, ("send", "deliver"))
        case "total_order" if "global" in words:
            return has_common_order(sequences)
        case "total_order":
            return all(map(has_common_order, combinations(sequences, 2)))
        case "uniform_total_order":
            is_acyclic = "global" not in words or has_common_order(sequences)
            return is_acyclic and all(
                have_prefix_order(history, *two) for two in combinations(group, 2)
            )
    assert name in ("reliable", "uniform")
    return True


def is_complete_broadcast(history, group, name, words):
    """Validity and agreement, which is uniform except for `reliable`."""
    named = {e.value: e.to for e in history if e.to is not None}
    for e in history:
        is_uniform = e.name == "deliver" and name != "reliable"
        if is_uniform or (e.name in ("send", "deliver") and is_correct(history, e.node, words)):
            for node in named.get(e.value, group):
                has_delivered = e.value in list_values(history, "deliver", node)
                if is_correct(history, node, words) and not has_delivered:
                    return False
    return True


# ---------------------------------------------------------------- commit


def is_safe_commit(history, group, name, words):
    decisions = [e for e in history if e.name == "decide"]
    conflicts = [a.node == b.node for a, b in combinations(decisions, 2) if a.value != b.value]
    is_unanimous = all(set(list_values(history, "vote", node)) == {True} for node in group)
    has_cause = any(e.name in ("crash", "fault") or e[::2] == ("vote", False) for e in history)
    conditions = {
        "ac1": False not in conflicts,
        "ac2": history[-1][::2] != ("decide", True) or is_unanimous,
        "ac3": all(e.value for e in decisions) or has_cause or not is_unanimous,
        "ac4": True not in conflicts,
    }
    if name == "no_blocking":
        return True
    if name == "atomicity":
        del conditions["ac3"]
    return all(conditions.get(part, True) for part in words or conditions)


def is_complete_commit(history, group, name, words):
    correct = [node for node in group if is_correct(history, node, words)]
    if name == "no_blocking":
        correct = [node for node in correct if True in list_values(history, "vote", node)]
    return all(list_values(history, "decide", node) for node in correct)


def for_each_transaction(definition):
    """Return a definition for events whose `to` is the id of a transaction. Failures belong to all."""

    def judge(history, group, name, words):
        ids = {e.to for e in history if e.name in ("vote", "decide")}
        parts = ([e for e in history if e.to in (id, None)] for id in ids)
        return all(definition(part, group, name, words) for part in parts)

    return judge


# ---------------------------------------------------------------- replicas


def is_safe_replication(history, group, name, words):
    def collect_updates(end):
        own = [e for e in history[:end] if e.node == history[end].node]
        kept = (e for n, e in enumerate(own) if all(later.name != "forget" for later in own[n:]))
        return {e.value for e in kept if e.name == "apply"}

    shows = [n for n, e in enumerate(history) if e.name == "show"]
    return name == "convergent" or all(
        history[a].value == history[b].value
        for a, b in combinations(shows, 2)
        if collect_updates(a) == collect_updates(b)
    )


def is_complete_replication(history, group, name, words):
    """A replica that has shown nothing holds False, until there is an update."""
    values = set()
    for node in group:
        marks = [e for e in history if e.node == node and e.name in ("show", "crash")]
        is_back = "recovered" in words and is_correct(history, node, words)
        if not marks or (is_back and marks[-1].name == "crash"):
            unknown = ("unknown", node if "recovered" in words else None)
            values.add(unknown if any(e.name == "apply" for e in history) else False)
        elif marks[-1].name == "show":
            values.add(marks[-1].value)
    return len(values) < 2
