"""Types (language.md, "Types"): their values, their defaults and the check on assignment."""

from functools import cached_property
from itertools import combinations, combinations_with_replacement, islice, product
from math import inf

from dsmc.ir.ops import RangeError
from tests.reference.dispatch import Unsupported
from tests.reference.values import (
    Bag,
    Individual,
    Map,
    Record,
    Seq,
    Some,
    StoredSeq,
    StoredSet,
    Variant,
    as_node,
    make_bag,
    make_map,
    sort,
)

MOST_VALUES = 100_000
#: A set of a type with more values is large.
SMALL_TYPE = 4096


class Type:
    """A type that accepts everything. Subclasses restrict it."""

    shape = object
    #: The types of the values inside a value.
    parts = ()

    def fit(self, value):
        """Return the value as this type stores it, or raise a range error."""
        return value

    def has_shape(self, value):
        """Is the value of this type, apart from bounds?"""
        return isinstance(value, self.shape)

    def generate(self):
        raise Unsupported("the values of an unbounded or inferred type are needed")

    @cached_property
    def values(self):
        found = []
        for value in self.generate():
            found.append(value)
            if len(found) > MOST_VALUES:
                raise Unsupported(f"a type with more than {MOST_VALUES} values is enumerated")
        return sort(found)

    @cached_property
    def is_bounded(self):
        """Is the type free of bags, large sets and unbounded sequences?"""
        return all(part.is_bounded for part in self.parts)

    def make_default(self, context):
        return self.values[0]

    def find_part(self, selector):
        """Return the type of a field, component or element."""
        return ANY


ANY = Type()


class Inferred(Type):
    """A type parameter of a function. If it is the key type of an argument, its values are known."""

    keys = None

    def generate(self):
        return super().generate() if self.keys is None else self.keys


class Boolean(Type):
    shape = bool

    def generate(self):
        return (False, True)


class Range(Type):
    def __init__(self, low, high):
        self.low, self.high = low, high

    def fit(self, value):
        if not self.low <= value <= self.high:
            raise RangeError(f"{value} is not in {self.low}..{self.high}")
        return value

    def has_shape(self, value):
        return type(value) is int

    def generate(self):
        return super().generate() if self.high == inf else range(self.low, self.high + 1)

    def make_default(self, context):
        return max(self.low, min(0, self.high))


class Group(Type):
    """Symbols, or the nodes of a role."""

    def __init__(self, name, rank, count):
        self.name, self.rank, self.count = name, rank, count

    def generate(self):
        return (Individual(self, index) for index in range(self.count()))

    def has_shape(self, value):
        return getattr(as_node(value), "group", None) is self

    def fit(self, value):
        if not self.has_shape(value):
            raise RangeError(f"{value} is not a {self.name}")
        return as_node(value)


class Listed(Type):
    """`Node`, `message` and `Thread`, whose values depend on the whole spec."""

    def __init__(self, shape, generate):
        self.shape, self.generate = shape, generate

    def fit(self, value):
        return as_node(value)

    def has_shape(self, value):
        return isinstance(as_node(value), self.shape)


class Option(Type):
    def __init__(self, element):
        self.element, self.parts = element, (element,)

    def fit(self, value):
        return None if value is None else Some([self.element.fit(value[0])])

    def has_shape(self, value):
        return value is None or (isinstance(value, Some) and self.element.has_shape(value[0]))

    def generate(self):
        return [None, *(Some([value]) for value in self.element.values)]

    def make_default(self, context):
        return None

    def find_part(self, selector):
        return self.element


class Product(Type):
    def __init__(self, types):
        self.types = types

    @property
    def parts(self):
        return self.types

    def make(self, parts):
        return tuple(parts)

    def fit(self, value):
        return self.make(type.fit(part) for type, part in zip(self.types, value, strict=True))

    def has_shape(self, value):
        is_tuple = type(value) is tuple and len(value) == len(self.types)
        return is_tuple and all(t.has_shape(v) for t, v in zip(self.types, value, strict=True))

    def generate(self):
        return map(self.make, product(*(type.values for type in self.types)))

    def make_default(self, context):
        return self.make(type.make_default(context) for type in self.types)

    def find_part(self, selector):
        return self.types[selector]


class RecordType(Product):
    def __init__(self, fields):
        self.fields = fields
        self.make = type("Record", (Record,), {"names": fields.names, "type": self})

    @property
    def types(self):
        return self.fields.types

    def has_shape(self, value):
        return isinstance(value, Record) and value.names == self.fields.names

    def make_default(self, context):
        return self.make(self.fields.make_defaults(context))

    def find_part(self, selector):
        return self.types[self.fields.names.index(selector)]


class Form(Product):
    """An enum member or a message type. Its values start with `tag`."""

    is_message = False

    def __init__(self, name, tag, rank, fields):
        self.name, self.tag, self.rank, self.fields = name, tag, rank, fields
        self.variant = type("Variant", (Variant,), {"form": self, "__slots__": ()})
        #: Of an enum member: all members of its enum, by name.
        self.members = {}

    @property
    def types(self):
        return self.fields.types

    def make(self, parts):
        return self.variant((self.tag, *parts))

    def fit(self, value):
        if value[0] != self.tag:
            raise RangeError(f"{value[0]} is not a {self.name}")
        return super().fit(value[1:])

    def has_shape(self, value):
        return isinstance(value, Variant) and value[0] == self.tag


class Enum(Type):
    def __init__(self, forms):
        self.forms = {form.tag: form for form in forms}
        self.parts = self.forms.values()

    def fit(self, value):
        if value[0] not in self.forms:
            raise RangeError(f"the enum has no member {value[0]}")
        return self.forms[value[0]].fit(value)

    def has_shape(self, value):
        return isinstance(value, Variant) and value[0] in self.forms

    def generate(self):
        return (value for form in self.forms.values() for value in form.values)

    def make_default(self, context):
        return next(iter(self.forms.values())).make_default(context)


class Collection(Type):
    """A set, sequence or bag."""

    def __init__(self, element, capacity=inf):
        self.element, self.capacity = element, capacity

    def make(self, elements):
        made = self.stored(elements)
        made.type = self
        return made

    def fit(self, value):
        if len(value) > self.capacity:
            raise RangeError(f"more than {self.capacity} elements")
        return self.make(map(self.element.fit, value))

    def has_shape(self, value):
        return isinstance(value, self.shape) and all(map(self.element.has_shape, value))

    def generate(self):
        if self.capacity == inf:
            return super().generate()
        sizes = range(self.capacity + 1)
        return (self.make(one) for size in sizes for one in self.choose(self.element.values, size))

    def make_default(self, context):
        return self.make(())

    def find_part(self, selector):
        return self.element


class SetType(Collection):
    shape, stored = frozenset, StoredSet

    @cached_property
    def is_bounded(self):
        try:
            first = list(islice(self.element.generate(), SMALL_TYPE + 1))
        except Unsupported:  # an inferred type is taken to be small
            return type(self.element) in (Type, Inferred)
        return len(first) <= SMALL_TYPE and self.element.is_bounded

    def generate(self):
        members = self.element.values
        sizes = range(len(members) + 1)
        return (self.make(one) for size in sizes for one in combinations(members, size))


class SeqType(Collection):
    shape, stored = Seq, StoredSeq

    @cached_property
    def is_bounded(self):
        return self.capacity != inf and self.element.is_bounded

    def choose(self, members, size):
        return product(members, repeat=size)


class BagType(Collection):
    shape, is_bounded = Bag | Seq, False
    make = staticmethod(make_bag)
    choose = staticmethod(combinations_with_replacement)


class MapType(Type):
    shape = Map

    def __init__(self, key, value):
        self.key, self.value, self.parts = key, value, (value,)

    def fit(self, value):
        if isinstance(self.key, Inferred):
            self.key.keys = [key for key, _ in value]
        return make_map((self.key.fit(k), self.value.fit(v)) for k, v in value)

    def generate(self):
        keys = self.key.values
        rows = product(self.value.values, repeat=len(keys))
        return (Map(zip(keys, row, strict=True)) for row in rows)

    def make_default(self, context):
        return Map((key, self.value.make_default(context)) for key in self.key.values)

    def find_part(self, selector):
        return self.value


class PartialMapType(MapType):
    def has_shape(self, value):
        return isinstance(value, Map) or value == frozenset()

    def generate(self):
        for total in MapType(self.key, Option(self.value)).generate():
            yield Map((key, value[0]) for key, value in total if value is not None)

    def make_default(self, context):
        return Map()


class LockType(Type):
    def __init__(self, free):
        self.free, self.shape = free, type(free)

    def make_default(self, context):
        return self.free
