"""What a crash leaves of a buffered variable (faults.md and reference/semantics.md)."""

from collections import Counter
from contextlib import suppress
from itertools import chain, product
from typing import NamedTuple

from dsmc.ir.ops import RangeError
from tests.reference import datatypes
from tests.reference.values import Bag, Map, Seq, Variant


class Saved(NamedTuple):
    """A value that was written to the disk, and the sequences that may have grown there since."""

    value: object
    sequences: frozenset


class Disk(NamedTuple):
    """The last `sync` of a variable. If it may tear, also each value that it has had since."""

    synced: Saved
    later: frozenset = frozenset()


def list_sequences(value, path=()):
    """Yield each sequence in a value that no collection holds as an element, with its position."""
    if isinstance(value, Seq):
        yield path, value
    else:
        for position, part in list_parts(value):
            yield from list_sequences(part, (*path, position))


def list_parts(value):
    """Return the entries of a map or the fields of a value. A field's position includes its case."""
    if isinstance(value, Map):
        return list(value)
    if not isinstance(value, tuple) or isinstance(value, Bag):
        return []
    case = value[0] if isinstance(value, Variant) else None
    return [((case, index), part) for index, part in enumerate(value)]


def put_sequences(value, sequences, path=()):
    """Return a value with other sequences at the positions that `list_sequences` gives."""
    if path in sequences:
        return sequences[path]
    parts = [(at, put_sequences(part, sequences, (*path, at))) for at, part in list_parts(value)]
    if not parts:
        return value
    return Map(parts) if isinstance(value, Map) else type(value)(part for _, part in parts)


def save(value):
    return Saved(value, frozenset(list_sequences(value)))


def note_appends(saved, value):
    """Add the prefixes of a new value's sequences that extend the saved ones."""
    durable, sequences = dict(list_sequences(saved.value)), saved.sequences
    for path, now in list_sequences(value):
        if path in durable and now[: len(durable[path])] == durable[path]:
            ends = range(len(durable[path]), len(now) + 1)
            sequences |= {(path, Seq(now[:end])) for end in ends}
    return Saved(saved.value, sequences)


def write(state, variable, node, value):
    """Assign a variable. For a buffered one, keep what a crash may leave."""
    if variable.storage == "buffered":
        slot = variable.durable_slots[node]
        disk = state.values[slot]
        synced = note_appends(disk.synced, value)
        later = {note_appends(saved, value) for saved in disk.later}
        if variable.may_tear and all(saved.value != value for saved in (synced, *later)):
            later.add(save(value))
        state = state.store(slot, Disk(synced, frozenset(later)))
    return state.store(variable.find_slot(node), value)


def sync(state, variable, node):
    if variable.storage != "buffered":
        return state
    value = state.values[variable.find_slot(node)]
    return state.store(variable.durable_slots[node], Disk(save(value)))


def list_survivors(disk, of, tears):
    """Return the values that a crash may leave of a buffered variable."""
    if not tears:
        return list_grown(disk.synced)
    values = [value for saved in (disk.synced, *disk.later) for value in list_grown(saved)]
    return mix_entries(values, of)


def list_grown(saved):
    """Return a saved value with any of its appends. Its sequences are independent."""
    paths = [path for path, _ in list_sequences(saved.value)]
    each = ([pair for pair in saved.sequences if pair[0] == path] for path in paths)
    return [put_sequences(saved.value, dict(chosen)) for chosen in product(*each)]


def mix_entries(values, of):
    """Return the maps that take each entry, or its absence, from any of some maps."""
    if isinstance(of, datatypes.SetType | datatypes.BagType):
        return mix_elements(values, of)
    if not isinstance(of, datatypes.MapType):
        return list(dict.fromkeys(values))
    maps = [dict(value) for value in values]
    inner = None if isinstance(of, datatypes.PartialMapType) else of.value
    mixed = [Map()]
    for key in dict.fromkeys(key for entries in maps for key in entries):
        present = [entries[key] for entries in maps if key in entries]
        without_key = mixed if len(present) < len(maps) else []
        mixed = [begun.put(key, entry) for begun in mixed for entry in mix_entries(present, inner)]
        mixed += without_key
    return mixed


def mix_elements(values, of):
    """Return the sets or bags that have each element as often as any of some values has it."""
    counts = [Counter(value) for value in values]
    mixed = [[]]
    for element in dict.fromkeys(chain(*counts)):
        choices = dict.fromkeys(count[element] for count in counts)
        mixed = [begun + [element] * copies for begun in mixed for copies in choices]
    survivors = []
    for elements in mixed:
        with suppress(RangeError):  # it exceeds the capacity
            survivors.append(of.fit(elements))
    return survivors
