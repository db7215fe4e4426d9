"""The other ways to map the ids in logs to nodes and symbols, where reading had to guess.

A guess does not matter among values that the spec treats alike. Otherwise a divergence may only mean that
the wrong id became `Replica.1`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import combinations, islice, permutations, product

from dsmc.base.frozen import replace
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, internal, read
from dsmc.ir.names import own
from dsmc.ir.system import System
from dsmc.log.reading import Entry, Guess, Logs
from dsmc.log.timeline import collect_field_types
from dsmc.reduce.symmetry.detect import restore_symmetry, symmetry
from dsmc.reduce.symmetry.permute import Named, Permutation, count_pinned, permuted

#: The most mappings that are tried.
MOST_MAPPINGS = 24


def list_mappings(system: System, guesses: Mapping[Named, Guess]) -> list[Permutation]:
    """Return the permutations of the guesses that the spec can tell apart, starting with the identity.

    The list stops once it is longer than `MOST_MAPPINGS`.
    """
    guessed_types = [id_type for id_type, guess in guesses.items() if len(guess.free) > 1]
    distinct_counts = _count_distinct(system, guessed_types) if guessed_types else {}
    choices = {}
    for id_type in guessed_types:
        distinct = distinct_counts.get(id_type, id_type.size)
        orders = list(islice(_permute(id_type, guesses[id_type], distinct), MOST_MAPPINGS + 1))
        if len(orders) > 1:
            choices[id_type] = orders
    combined = islice(product(*choices.values()), MOST_MAPPINGS + 1)
    return [dict(zip(choices, orders, strict=True)) for orders in combined]


def _count_distinct(system: System, types: list[Named]) -> dict[Named, int]:
    """Return how many first values of a type are not interchangeable. If all are distinct, it is left out."""
    # Each type gets a variable, so that symmetry detection considers it.
    placeholders = [internal(own(id_type.name), t.Set(id_type)) for id_type in types]
    system = replace(
        system,
        variables=(*system.variables, *placeholders),
        init=s.map_emits(system.init, _replace_emit),
        actions=tuple(replace(a, body=s.map_emits(a.body, _replace_emit)) for a in system.actions),
        properties=(),
    )
    return count_pinned(symmetry(restore_symmetry(system)).group)


def _replace_emit(emit: s.Mark) -> s.Block:
    """Replace an `emit` by code that reads and writes a log of its node. Symmetry ignores marks."""
    node = emit.args[0]
    code = []
    for arg in emit.args:
        log = internal(own("log"), t.Map(node.type, arg.type))
        code.append(assign(log, read(log, node), node))
        code.append(assign(log, arg, node))
    return tuple(code)


def _permute(id_type: Named, guess: Guess, distinct: int) -> Iterator[tuple[int, ...]]:
    """Yield a permutation for each way to give the special ordinals to guessed ids, the identity first.

    The ordinals below `distinct` are special. The spec treats the others alike, so one order will do.
    """
    yield tuple(range(id_type.size))

    special = [ordinal for ordinal in guess.free if ordinal < distinct]
    alike = [ordinal for ordinal in guess.free if ordinal >= distinct]
    identity = {ordinal: ordinal for ordinal in guess.used if ordinal < distinct}
    fewest = max(0, len(guess.used) - len(alike))
    most = min(len(guess.used), len(special))
    for count in range(fewest, most + 1):
        for sources in combinations(guess.used, count):
            # The other ids of the logs come first, so that they get ordinals that are alike.
            other_sources = sorted(
                set(guess.free) - set(sources), key=lambda n: n not in guess.used
            )
            for targets in permutations(special, count):
                mapping = dict(zip(sources, targets, strict=True))
                if mapping != identity:
                    other_targets = [n for n in (*alike, *special) if n not in targets]
                    mapping.update(zip(other_sources, other_targets, strict=True))
                    yield tuple(mapping.get(n, n) for n in range(id_type.size))


def renumber(system: System, logs: Logs, mapping: Permutation) -> Logs:
    """Return the logs with their nodes and symbols permuted."""
    field_types = collect_field_types(system)

    def renumber_node(node: int) -> int:
        return int(permuted(t.NodeId(system.roles), node, mapping))

    def renumber_line(line: Entry) -> Entry:
        values = tuple(
            None if value is None else permuted(field, value, mapping)
            for field, value in zip(field_types[line.event], line.values, strict=True)
        )
        return replace(line, node=renumber_node(line.node), values=values)

    entries = {
        renumber_node(node): tuple(map(renumber_line, lines))
        for node, lines in logs.entries.items()
    }
    files = tuple(replace(file, nodes=tuple(map(renumber_node, file.nodes))) for file in logs.files)
    ids = {renumber_node(node): id for node, id in logs.ids.items()}
    return replace(logs, entries=entries, ids=ids, files=files)
