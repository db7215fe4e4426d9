"""The values of the language (language.md, "Types"), their order and their equality.

Booleans, integers, tuples and sets are Python's own, and `none` is None.
"""

from collections import Counter
from functools import partial
from itertools import product

from dsmc.ir.ops import RangeError


class Individual:
    """A symbol or a node. `group` is its type."""

    def __init__(self, group, index):
        self.group, self.index = group, index
        self.rank = (group.rank, index)

    def __repr__(self):
        return f"{self.group.name}.{self.index + 1}"


class SoleNode(frozenset):
    """The name of a role with one node, which means the set or the node as its place demands."""

    __slots__ = ()


class StoredSet(frozenset):
    """A set that was given a declared `type`, on which its order depends."""


class Some(tuple):
    __slots__ = ()


class Seq(tuple):
    __slots__ = ()


class StoredSeq(Seq):
    """A sequence that was given a declared `type`, on which its order depends."""

    type = None


class Bag(tuple):
    """The elements, sorted by `rank`, with repetitions."""

    __slots__ = ()


class Map(tuple):
    """The (key, value) pairs of a total or partial map, sorted by the `rank` of the keys."""

    __slots__ = ()

    def look_up(self, key):
        for known, value in self:
            if are_equal(known, key):
                return value
        raise RangeError("the map has no such key")

    def list_keys(self):
        return [key for key, _ in self]

    def put(self, key, value):
        return make_map([*self.drop(key), (as_node(key), value)])

    def drop(self, key):
        return Map(pair for pair in self if not are_equal(pair[0], key))


class Record(tuple):
    """The fields in declaration order. Each record type has a subclass that sets `names` and `type`."""

    __slots__ = ()
    names = ()


class Variant(tuple):
    """An enum member or a message: its name, then its fields. A subclass sets `form`."""

    __slots__ = ()
    form = None


def make_bag(elements):
    return Bag(sort(elements))


def make_map(pairs):
    return Map(sorted(dict(pairs).items(), key=lambda pair: rank(pair[0])))


def as_node(value):
    return next(iter(value)) if isinstance(value, SoleNode) else value


def as_nodes(value):
    """Return the set that a node, an optional node or a collection of nodes stands for."""
    if value is None:
        return frozenset()
    return frozenset([value] if isinstance(value, Individual) else map(as_node, value))


def rank(value):
    """Return a key that compares tuples, and sorts values whatever their declared types are."""
    if isinstance(value, int):
        return value
    if isinstance(value, Individual):
        return value.rank
    if value is None:
        return ()
    if isinstance(value, Variant):
        return (value.form.rank, *map(rank, value[1:]))
    if isinstance(value, frozenset):
        return tuple(sorted(map(rank, value)))
    return tuple(map(rank, value))


def sort(values):
    return sorted(values, key=rank)


def is_bounded(value):
    """Is the value's type free of bags, large sets and unbounded sequences? A literal's type is."""
    if declared := isinstance(value, StoredSet | StoredSeq) and value.type:
        return declared.is_bounded
    has_parts = isinstance(value, tuple | frozenset)
    return not isinstance(value, Bag) and (not has_parts or all(map(is_bounded, value)))


def make_order_key(value, is_in_bag=False):
    """Return a key that sorts values in type order. A large set counts as a bag."""
    if not isinstance(value, tuple | frozenset):
        return rank(value)
    if isinstance(value, Variant):
        return (value.form.rank, *(make_order_key(part, is_in_bag) for part in value[1:]))
    if isinstance(value, frozenset) and is_bounded(value):
        return tuple(sorted(map(make_order_key, value), reverse=True))
    if isinstance(value, frozenset | Bag):
        return tuple(sorted(make_order_key(part, True) for part in value))
    keys = tuple(make_order_key(part, is_in_bag) for part in value)
    if isinstance(value, Seq) and is_bounded(value):
        return (len(keys), *(reversed(keys) if is_in_bag else keys))
    return keys


def list_elements(domain):
    """Return what a loop or quantifier over the domain visits, in order."""
    if isinstance(domain, frozenset | Bag):
        return sorted(domain, key=partial(make_order_key, is_in_bag=not is_bounded(domain)))
    if isinstance(domain, Map):
        return sorted(domain.list_keys(), key=make_order_key)
    if isinstance(domain, Seq):
        return list(domain)
    return list(product(*map(list_elements, domain)))  # a tuple type


def are_equal(a, b):
    """Compare two values, of which either may be a literal that takes the other's type."""
    if a == b:
        return True
    a, b = (as_node(a), as_node(b)) if Individual in (type(a), type(b)) else (a, b)
    if not (isinstance(a, tuple | frozenset) and isinstance(b, tuple | frozenset)):
        return a == b
    if len(a) != len(b):
        return False
    if isinstance(a, frozenset | Bag) or isinstance(b, frozenset | Bag):
        a, b = sort(a), sort(b)
    return all(map(are_equal, a, b))


def contains(collection, element):
    if isinstance(collection, Map):
        collection = collection.list_keys()
    elif type(collection) is tuple:
        collection = list_elements(collection)
    if element in collection:
        return True
    is_compound = isinstance(element, tuple | frozenset)
    return is_compound and any(are_equal(element, other) for other in collection)


def export(value):
    """Return a value in the plain form in which behaviours are compared."""
    if value is None or isinstance(value, int):
        return value
    if isinstance(value, Individual):
        return repr(value)
    if isinstance(value, Some):
        return ("some", export(value[0]))
    if isinstance(value, Variant):
        if len(value) == 1 and not value.form.is_message:
            return value.form.name
        return (value.form.name, *map(export, value[1:]))
    if isinstance(value, frozenset | Map):
        return frozenset(map(export, value))
    if isinstance(value, Bag):
        return frozenset(Counter(map(export, value)).items())
    if isinstance(value, Mutex):
        return export(value[0])
    return tuple(map(export, value))


class Mutex(Record):
    __slots__ = ()
    names = ("holder",)


class RwLock(Record):
    __slots__ = ()
    names = ("writer", "readers")
