"""The reference interpreter: an executable definition of the language, written from the manual.

It runs the syntax tree directly and shares only the parser, the operator and fault tables and the
history checkers with dsmc, so that comparing the two checks dsmc's translation. It assumes that the spec
is well typed.

| Manual | Modules |
|---|---|
| Types, expressions | `values`, `datatypes`, `scopes`, `expressions` |
| Imports, components, models | `declarations` |
| Actions, roles, processes | `state`, `statements`, `processes`, `roles`, `messages`, `calls`, `slow_calls` |
| Transactions, events in a store's step | `transactions`, `joined` |
| Faults and time | `faults`, `exposure`, `servers`, `timing`, `waits` |
| Properties | `graph`, `properties`, `liveness`, `scenarios`, `refinement` |
| Guarantees | `histories`, `databases`, `guarantees`, `availability` |

It raises `Unsupported` for:

* an integer parameter of a generic function that is used as a value, or a type parameter that is
  enumerated and is not the key type of a map argument;
* enumerating a type with more than 100,000 values;
* a quorum inside `atomic`, and synchronous sends nested more than 12 deep;
* `partition servers`, unless the spec has one role, two nodes, or evident servers and clients;
* the causal models and session guarantees of queues, sets and locks.

It raises `TooLarge` where dsmc abstracts from unbounded growth: channels that retransmissions fill, and
the logs of clients or transactions that never end. It ignores `expect` lines and search settings, and
checks no stricter readings.

It differs from dsmc in four known ways: a run of `serve` that is certain to throw still handles its call;
`m.get(k)` does not narrow its key; an operation that ends at the very start of a process is a range error
of the initialisation; and a collection that was never stored with a declared type takes its order from its
elements, as if it were a literal.
"""

from collections import Counter
from pathlib import Path
from typing import NamedTuple

from tests.reference import expressions  # isort: skip - `scopes` needs it to be loaded first
from tests.reference import graph as graphs
from tests.reference import guarantees, properties, refinement, roles, scenarios  # noqa: F401 - they fill the tables
from tests.reference.declarations import Spec
from tests.reference.dispatch import TooLarge, Unsupported
from tests.reference.values import export

__all__ = ["STAGGERED", "Behaviour", "TooLarge", "Unsupported", "explore"]

#: A valuation has this name during a staggered outage.
STAGGERED = "staggered outage"


class Behaviour(NamedTuple):
    """What a spec does. A valuation is a set of (name, value) pairs: all that a property can read."""

    initial: frozenset
    reachable: frozenset
    quiescent: frozenset
    #: The pairs of different valuations that one step connects.
    steps: frozenset
    verdicts: dict
    state_count: int


def explore(path, *, text=None, model=None, constants=None, max_states=20_000):
    """Run one instance of a spec.

    `text` is the source, if it is not to be read from `path`. `constants` maps names to source text.
    """
    spec = roles.prepare(Spec().load(Path(path), text, model, constants).connect())
    graph = graphs.Graph(spec, max_states)
    seen = [observe(spec, state) for state in graph.states]
    pairs = {(a, b) for a, steps in enumerate(graph.steps) for _, b in steps if b is not None}
    return Behaviour(
        frozenset(seen[number] for number in graph.initial),
        frozenset(seen),
        frozenset(seen[number] for number in graph.list_quiescent()),
        frozenset((seen[a], seen[b]) for a, b in pairs if seen[a] != seen[b]),
        properties.decide(graph),
        len(graph.list_inside()),
    )


def observe(spec, state):
    """Return the valuation of a state."""
    found = {one.name: export(state.values[one.slots[None]]) for one in spec.variables}
    for node in spec.nodes:
        own = {one.name: state.values[one.slots[node]] for one in node.group.variables}
        own["up"] = state.of(node).status == "up"
        if node.group.threads:
            own["finished"] = properties.has_finished(node, (), expressions.Context(None, state))
            found[f"{node}.at"] = frozenset(properties.list_labels(state, node))
        if node in spec.monitors:
            own["suspects"] = state.of(node).suspects
        found |= {f"{node}.{name}": export(value) for name, value in own.items()}
    found["network"] = frozenset(Counter(export(letter[:3]) for letter in state.network).items())
    if state.early:
        found[STAGGERED] = True
    return frozenset(found.items())
