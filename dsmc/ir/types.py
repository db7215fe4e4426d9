"""The types of values. All are finite, or (a bag, an unbounded sequence) finite at each moment.

Three families say everything a back end must know:

* **scalars**: `Bool`, `Int`, and the names `Enum`, `Symbols`, `Role`, `Node` (ordinals);
* **variants**: `Option`, `Tuple`, `Record`, `Message`: one of several cases, each with fields;
* **collections**: `Set`, `Map`, `Seq`, `Bag`.

The plain Python value of a type, used by constants, traces and tests, is an `int` for `Int` and
all names (the ordinal, from 0), a `bool`, a tuple `(case, field, …)` for variants, a `frozenset`
for sets, a tuple in key order for maps, a tuple for sequences and a sorted tuple for bags.
"""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, combinations_with_replacement, product
from typing import Any, TypeAlias, TypeGuard

from dsmc.base.budget import spend
from dsmc.base.frozen import Frozen, cache_on_node

Value: TypeAlias = Any


class Bool(Frozen):
    """`bool`"""


class Int(Frozen):
    """The integers from `low` to `high`, both included."""

    low: int
    high: int


class Enum(Frozen):
    """`enum Color { red, green }`"""

    name: str
    members: tuple[str, ...]


class Symbols(Frozen):
    """`symbols Value[2]`: values that can only be compared for equality."""

    name: str
    size: int


class Role(Frozen):
    """The ids of the nodes of a role. `first` is the ordinal of its first node among all nodes."""

    name: str
    size: int
    first: int = 0


class NodeId(Frozen):
    """`Node`: the id of any node. The roles in order of their first ordinals."""

    roles: tuple[Role, ...]


class Option(Frozen):
    """`option<T>`: case 0 is `none`, case 1 `some(x)`."""

    of: Type


class Tuple(Frozen):
    """`(T, U)`"""

    items: tuple[Type, ...]


class Record(Frozen):
    """`record R { a: T, b: U }`"""

    name: str
    fields: tuple[tuple[str, Type], ...]
    #: If the name has type arguments, the name without them.
    generic: str = ""
    #: If it is a message in flight with its sender and receiver, the kind of message.
    carries: str = ""


class MessageKind(Frozen):
    """One declared message: a case of `Message`."""

    name: str
    fields: tuple[tuple[str, Type], ...]


class Message(Frozen):
    """`message`: any declared message as a value. With a `name`, an enum whose variants have fields."""

    kinds: tuple[MessageKind, ...]
    name: str = ""
    #: Whether it is the entry type of a partial map.
    is_entry: bool = False


class Set(Frozen):
    """`set<T>`"""

    of: Type


class Map(Frozen):
    """`map<K, V>`: a value for each key."""

    key: Type
    value: Type


class Seq(Frozen):
    """`seq<T, N>`: up to `bound` elements; any number where `bound` is None."""

    of: Type
    bound: int | None = None


class Bag(Frozen):
    """`bag<T, N>`: a multiset of up to `bound` elements; any number where `bound` is None."""

    of: Type
    bound: int | None = None


class Unknown(Frozen):
    """The type of what has a mistake that was reported. It goes with every other type."""


class Empty(Frozen):
    """The element type of `{}` and `[]`, the content type of `none`: it fits every type."""


Name: TypeAlias = "Enum | Symbols | Role | NodeId"
Variant: TypeAlias = "Option | Tuple | Record | Message"
Type: TypeAlias = (
    "Bool | Int | Enum | Symbols | Role | NodeId | Option | Tuple | Record | Message | Set | Map"
    " | Seq | Bag | Unknown | Empty"
)

BOOL = Bool()
UNKNOWN = Unknown()
EMPTY = Empty()
NAMES = (Enum, Symbols, Role, NodeId)
VARIANTS = (Option, Tuple, Record, Message)
SCALARS = (Bool, Int, *NAMES)

#: The most values in the key type of a map, or in the element type of a set stored as a bit vector.
MAX_DENSE = 4096
#: The most bits of one value of a fixed type.
MAX_WIDTH = 1 << 18
#: More values than this are not gone through one by one.
MAX_DOMAIN = 1 << 20


def set_of(element: Type) -> Type:
    """`set<T>`: a bit vector if T is small and fixed, else *sparse*: a record of a bag without repeats."""
    count = size(element)
    if count is not None and count <= MAX_DENSE and fixed(element):
        return UNKNOWN if element == UNKNOWN else Set(element)
    return Record(f"set<{show(element)}>", (("elements~", Bag(element)),), generic="set")


def is_sparse(type: Type | None) -> TypeGuard[Record]:
    """Is it a set of a large type?"""
    return isinstance(type, Record) and type.generic == "set"


def element_of(type: Type | None) -> Type | None:
    """The element type of a set in either representation; None for other types."""
    if is_sparse(type):
        return parts(type.fields[0][1])[0]
    return type.of if isinstance(type, Set) else None


def partial_map(key: Type, value: Type) -> Map:
    """`partial_map<K, V>`: a total map to *entries*, which are absent (case 0) or hold a value."""
    kinds = (MessageKind("absent", ()), MessageKind("present", (("value", value),)))
    return Map(key, Message(kinds, f"entry<{show(value)}>", is_entry=True))


def is_entry(type: Type) -> bool:
    """Is it the entry type of a partial map?"""
    return isinstance(type, Message) and type.is_entry


def is_partial(type: Type | None) -> TypeGuard[Map]:
    """Is it a partial map?"""
    return isinstance(type, Map) and is_entry(type.value)


@functools.cache
def cases(type: Variant) -> tuple[tuple[str, tuple[tuple[str, Type], ...]], ...]:
    """The cases of a variant: each a name and its named fields."""
    match type:
        case Option(of):
            return (("none", ()), ("some", (("value", of),)))
        case Tuple(items):
            return (("", tuple((str(i), item) for i, item in enumerate(items))),)
        case Record(name, fields):
            return ((name, fields),)
        case Message():
            return _list_kinds(type)


@cache_on_node
def _list_kinds(message: Message) -> tuple[tuple[str, tuple[tuple[str, Type], ...]], ...]:
    return tuple((kind.name, kind.fields) for kind in message.kinds)


@functools.cache
def field_types(type: Variant, case: int) -> tuple[Type, ...]:
    """The types of the fields of one case."""
    return tuple(of for _, of in cases(type)[case][1])


@cache_on_node
def size(type: Type) -> int | None:
    """How many values a type has; None if there is no bound."""
    match type:
        case Bool():
            return 2
        case Int(low, high):
            return high - low + 1
        case Enum() | Symbols() | Role() | NodeId():
            return names_count(type)
        case Option() | Tuple() | Record() | Message():
            spend()
            return _sum(_product(size(of) for _, of in fields) for _, fields in cases(type))
        case Set(of):
            return _power(2, size(of))
        case Map(key, value):
            return _power(size(value), size(key))
        case Seq(of, bound):
            lengths = range(min(bound or 0, MAX_DENSE + 1) + 1)  # `_power` cuts longer ones
            return None if bound is None else _sum(_power(size(of), n) for n in lengths)
        case Bag(of, bound):
            return None if bound is None else _count_bags(size(of), bound)
        case Unknown() | Empty():
            return 0


def names_count(type: Name) -> int:
    """How many values a type of names has."""
    match type:
        case Enum(_, members):
            return len(members)
        case Symbols(_, count) | Role(_, count):
            return count
        case NodeId(roles):
            return sum(role.size for role in roles)


_HUGE = 1 << 64


def _count_bags(kinds: int | None, bound: int) -> int | None:
    """Return the number of multisets with at most `bound` elements."""
    if kinds is None:
        return None
    return min(math.comb(kinds + bound, min(kinds, bound, _HUGE.bit_length())), _HUGE)


def _sum(parts: Iterator[int | None]) -> int | None:
    total = 0
    for part in parts:
        if part is None:
            return None
        total += part
    return total


def _product(parts: Iterator[int | None]) -> int | None:
    total = 1
    for part in parts:
        if part is None:
            return None
        total *= part
    return total


def _power(base: int | None, exponent: int | None) -> int | None:
    """`base ** exponent`, cut at 2**64 - beyond that nobody counts."""
    if base is None or exponent is None:
        return None
    return int(min(base**exponent, _HUGE)) if exponent <= MAX_DENSE else _HUGE


def parts(type: Type) -> tuple[Type, ...]:
    """The types that a type is made of."""
    spend()
    match type:
        case Option(of) | Set(of) | Seq(of) | Bag(of):
            return (of,)
        case Map(key, value):
            return (key, value)
        case Tuple() | Record() | Message():
            return tuple(of for _, fields in cases(type) for _, of in fields)
        case _:
            return ()


def list_key_types(of: Type) -> list[Type]:
    """Return the key types of nested maps, the outermost first."""
    return [of.key, *list_key_types(of.value)] if isinstance(of, Map) else []


def inside(type: Type) -> Iterator[Type]:
    """The type, and all types inside it."""
    yield type
    for part in parts(type):
        yield from inside(part)


def list_used_cases(of: Type, value: Value) -> Iterator[tuple[Type, int]]:
    """Yield each message, enum member or other case in a value, as its type and its number.

    The keys of a map are left out, since it has them all.
    """
    match of:
        case Enum():
            yield of, value
        case Option() | Tuple() | Record() | Message():
            case, *fields = value
            yield of, case
            for field_type, field in zip(field_types(of, case), fields, strict=True):
                yield from list_used_cases(field_type, field)
        case Set(element_type) | Seq(element_type) | Bag(element_type) | Map(_, element_type):
            for element in value:
                yield from list_used_cases(element_type, element)


@functools.cache
def fixed(type: Type) -> bool:
    """Has every value of the type a code of the same, known width?"""
    if isinstance(type, Bag) or (isinstance(type, Seq) and type.bound is None):
        return False
    return all(map(fixed, parts(type)))


def show(type: Type) -> str:
    """The type as the language writes it."""
    match type:
        case Bool():
            return "bool"
        case Int(low, high):
            return f"{low}..{high}"
        case Enum(name) | Symbols(name) | Role(name) | Record(name):
            return name
        case NodeId():
            return "Node"
        case Option(of):
            return f"option<{show(of)}>"
        case Tuple(items):
            spend()
            return f"({', '.join(map(show, items))})"
        case Message():
            return type.name or "message"
        case Map(key, entry) if is_entry(entry):
            return f"partial_map<{show(key)}, {show(parts(entry)[0])}>"
        case Set(of):
            return f"set<{show(of)}>"
        case Map(key, value):
            return f"map<{show(key)}, {show(value)}>"
        case Seq(of, bound):
            return f"seq<{show(of)}{'' if bound is None else f', {bound}'}>"
        case Bag(of, bound):
            return f"bag<{show(of)}{'' if bound is None else f', {bound}'}>"
        case Unknown() | Empty():
            return "?"


def node_role(type: NodeId, ordinal: int) -> tuple[Role, int]:
    """The role of the node with an ordinal, and its ordinal there."""
    for role in type.roles:
        if role.first <= ordinal < role.first + role.size:
            return role, ordinal - role.first
    raise AssertionError(f"no node has the ordinal {ordinal}")


def default(type: Type) -> Value:
    """The value a variable has that was given no other: the first of its type, `none`, empty."""
    match type:
        case Bool():
            return False
        case Int(low, high):
            return min(max(0, low), high)
        case Enum() | Symbols() | Role() | NodeId():
            return 0
        case Option():
            return (0,)
        case Tuple() | Record() | Message():
            spend()
            return (0, *map(default, field_types(type, 0)))
        case Set():
            return frozenset()
        case Map(key, value):
            count = size(key)
            assert count is not None
            return (default(value),) * count
        case Seq() | Bag():
            return ()
        case Unknown() | Empty():
            return None


# ---------------------------------------------------------------- the order of values
#
# `choose` and `for` visit a type or a dense set in the order of `values`, and a bag or a sparse set in the
# order of `sort_key`. The two differ only for bounded sequences. Generated Python and C have the same
# orders by construction: a dense set has one bit for each of `values`, and a bag is sorted by register.


def values(type: Type) -> Iterator[Value]:
    """All plain values of a type, in type order."""
    match type:
        case Bool():
            yield from (False, True)
        case Int(low, high):
            yield from range(low, high + 1)
        case Enum() | Symbols() | Role() | NodeId():
            yield from range(names_count(type))
        case Option() | Tuple() | Record() | Message():
            for case in range(len(cases(type))):
                for fields in product(*map(values, field_types(type, case))):
                    yield (case, *fields)
        case Set(of):
            members = list(values(of))
            for bits in range(1 << len(members)):
                yield frozenset(m for i, m in enumerate(members) if bits >> i & 1)
        case Map(key, value):
            count = size(key)
            assert count is not None
            yield from product(values(value), repeat=count)
        case Seq(of, bound):
            assert bound is not None, "an unbounded type has no list of values"
            yield from chain.from_iterable(product(values(of), repeat=n) for n in range(bound + 1))
        case Bag(of, bound):
            assert bound is not None, "an unbounded type has no list of values"
            members = list(values(of))
            bags = (c for n in range(bound + 1) for c in combinations_with_replacement(members, n))
            yield from (sort_bag(of, bag) for bag in sorted(map(sorted, bags)))
        case Unknown() | Empty():
            return


def rank(type: Type, value: Value) -> int:
    """The place of a value among all values of its type, from 0."""
    match type:
        case Role() | Enum() | Symbols() | NodeId() | Bool():
            return int(value)
        case Int(low, _):
            return int(value - low)
        case _:
            return rank_values(type)[value]


@functools.lru_cache(256)
def rank_values(of: Type) -> dict[Value, int]:
    """Return the values of a type in type order, each with its position."""
    return {value: place for place, value in enumerate(values(of))}


def sort_set(of: Type, elements: Iterable[Value]) -> tuple[Value, ...]:
    """Return the elements of a dense set in the order in which loops visit them."""
    return tuple(sorted(elements, key=functools.partial(_make_rank_key, of)))


def sort_bag(of: Type, elements: Iterable[Value]) -> tuple[Value, ...]:
    """Return the plain value of a bag, which has its elements in the order in which loops visit them."""
    return tuple(sorted(elements, key=functools.partial(sort_key, of)))


def sort_key(type: Type, value: Value) -> Value:
    """Return a key that orders values as the elements of a bag, like their registers in the codec."""
    if isinstance(type, Seq) and fixed(type):
        return (len(value), *(sort_key(type.of, v) for v in reversed(value)))
    return _combine_keys(type, value, sort_key)


def _make_rank_key(type: Type, value: Value) -> Value:
    """Return a key that orders values like `rank`. It lists only the types of bags."""
    match type:
        case Seq(of):
            return (len(value), *(_make_rank_key(of, v) for v in value))
        case Bag():
            return rank(type, value)
    return _combine_keys(type, value, _make_rank_key)


def _combine_keys(type: Type, value: Value, key: Callable[[Type, Value], Value]) -> Value:
    """Order a dense set by its bit vector, and other values lexicographically by their parts."""
    match type:
        case Set(of):
            return sum(1 << rank(of, v) for v in value)
        case Option() | Tuple() | Record() | Message():
            return (value[0], *map(key, field_types(type, value[0]), value[1:]))
        case Map(_, of) | Seq(of) | Bag(of):
            return tuple(key(of, v) for v in value)
        case _:
            return value
