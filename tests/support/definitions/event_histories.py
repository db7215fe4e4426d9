"""Specs that can record any history of events, with the definitions of their guarantees."""

from typing import Any, NamedTuple

from dsmc.histories.declarations import Subject, list_declarations
from tests.support import event_definitions as definitions
from tests.support.event_definitions import Event


class Setting(NamedTuple):
    """Nodes that do anything at all. Those of `Peer` are the group."""

    text: str
    guarantees: list[str]
    is_safe: Any = definitions.is_safe_broadcast
    is_complete: Any = definitions.is_complete_broadcast


def list_broadcast_guarantees(*allowed):
    found = []
    for one in list_declarations(Subject.BROADCAST):
        if one.name not in definitions.BROADCAST_GUARANTEES:
            continue
        words = [word for word in one.modifiers if word in allowed]
        choices = dict.fromkeys(["", *words, ", ".join(words)])
        found += [f"{one.name}(h{', ' * bool(choice)}{choice})" for choice in choices]
    return found


def merge_pool(definition):
    """Return a definition for which nodes 0 and 1 are one receiver, which is correct while either is."""

    def judge(history, _, guarantee, words):
        merged, crashed = [], set()
        for event in history:
            if event.name == "crash":
                crashed.add(event.node)
            elif event.name == "recovered" and "recovered" in words:
                crashed.discard(event.node)
            elif event.name == "deliver":
                merged.append(event._replace(node=2 if event.node == 2 else 0))
            elif event.name == "send":
                name, node, value, destinations = event
                merged.append(Event(name, node, value, destinations and {0}))
        if crashed == {0, 1}:
            merged.insert(0, Event("crash", 0))
        return not merged or definition(merged, (0, 2), guarantee, words)

    return judge


RESTARTS = "faults { restart Peer at most 2 between steps }\n"
#: The peers come first, so that they have the same numbers as nodes and within their role.
SETTINGS = {
    "broadcast": Setting(
        """history h: broadcast<0..2>
        role Peer[3] { action post(m in 0..2) { h.send(m) }; action take(m in 0..2) { h.deliver(m) } }
        role Outsider { action post(m in 0..2) { h.send(m) } }
        """
        + RESTARTS,
        list_broadcast_guarantees("recovered", "global"),
    ),
    "multicast": Setting(
        """history h: broadcast<0..2>
        role Peer[3] {
          action post(m in 0..2, p in Peer) { h.send(m, to: Peer minus {p}) }
          action whisper(m in 0..2) { either { h.send(m, to: Outsider.1) } or { h.send(m) } }
          action take(m in 0..2) { h.deliver(m) }
        }
        role Outsider {}
        """
        + RESTARTS,
        list_broadcast_guarantees("recovered", "global"),
    ),
    "keys": Setting(
        """history h: broadcast<bool, 0..1>
        role Peer[3] {
          action post(k in bool, m in 0..1) { h.send(k, m) }
          action whisper(k in bool, m in 0..1) { h.send(k, m, to: others) }
          action take(k in bool, m in 0..1) { h.deliver(k, m) }
        }
        """,
        [one for one in list_broadcast_guarantees("per_key", "global") if "order" in one],
    ),
    "pool": Setting(
        """history h: broadcast<0..2>
        role Peer[2] { action take(m in 0..2) { h[Peer].deliver(m) } }
        role Outsider {
          action post(m in 0..2) { h.send(m) }
          action whisper(m in 0..2, p in Peer) { h.send(m, to: p) }
          action take(m in 0..2) { h.deliver(m) }
        }
        """
        + RESTARTS,
        list_broadcast_guarantees("recovered"),
        merge_pool(definitions.is_safe_broadcast),
        merge_pool(definitions.is_complete_broadcast),
    ),
    "commit": Setting(
        """history h: commit<Peer>
        role Peer[2] {
          action post { h.vote(true) }
          action whisper { h.vote(false) }
          action take(yes in bool) { h.decide(yes) }
        }
        role Outsider { action whisper(yes in bool) { either { h.vote(yes) } or { h.decide(yes) } } }
        faults { restart Peer at most 2 between steps; pause Outsider at most 1 }
        """,
        [
            "atomicity(h)",
            "atomic_commit(h)",
            *(f"atomic_commit(h, ac{number})" for number in range(1, 6)),
            "atomic_commit(h, ac3, ac5, recovered)",
            "no_blocking(h)",
            "no_blocking(h, recovered)",
        ],
        definitions.is_safe_commit,
        definitions.is_complete_commit,
    ),
    "replicas": Setting(
        """history h: replicas<0..1, bool>
        role Peer[2] {
          action post(u in 0..1) { h.apply(u) }
          action take(v in bool) { h.show(v) }
          action whisper { h.forget }
        }
        """
        + RESTARTS,
        ["strong_convergence(h)", "convergent(h)", "convergent(h, recovered)"],
        definitions.is_safe_replication,
        definitions.is_complete_replication,
    ),
}
SETTINGS["commit with ids"] = SETTINGS["commit"]._replace(
    text="""history h: commit<Peer>
    role Peer[2] {
      action post(t in 0..1) { h[t].vote(true) }
      action whisper { h[1].vote(false) }
      action take(t in 0..1, yes in bool) { h[t].decide(yes) }
    }
    role Outsider { action whisper(yes in bool) { either { h[2].vote(yes) } or { h[0].decide(yes) } } }
    faults { restart Peer at most 2 between steps; pause Outsider at most 1 }
    """,
    is_safe=definitions.for_each_transaction(definitions.is_safe_commit),
    is_complete=definitions.for_each_transaction(definitions.is_complete_commit),
)


def read_events(step, group):
    """Return the events of a step. A destination in `Outsider` is the node after the group."""
    events = []
    for mark in step.events:
        if mark.kind == "does":
            node, _, *args = mark.values
            if mark.text == "h.send" and len(args) > 1 and mark.types[-1].of.name == "Outsider":
                args[1] = {len(group)}
            events.append(Event(mark.text.removeprefix("h."), node, *args))
        elif mark.kind in ("crash", "recovered", "fault"):
            events.append(Event(mark.kind, *mark.values[:1]))
    return events


def is_well_formed(history, is_safe=definitions.is_safe_broadcast):
    """Is each message delivered only once, and only after it has been sent to the node?"""
    prefixes = (history[:end] for end in range(1, len(history) + 1))
    return all(is_safe(one, range(3), "exactly_once", ()) for one in prefixes)
