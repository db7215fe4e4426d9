"""The signatures of all names in C, computed in one pass over the state.

A state is split into facts, such as a map entry or a message. Each fact is hashed without its names,
and the hash is added to the signature of each name in it, weighted by the name's position. Renaming a
state therefore only permutes the signatures.

In a relational variable a fact can have several names. Its hash then includes their colours, which
are their signatures so far (colour refinement).

In the generated code a name is an index into `seen`. The index `NAMES` stands for no name.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations

from dsmc.backends.c.codegen import parts
from dsmc.backends.c.codegen.layout import Form, form, words
from dsmc.backends.c.codegen.pool import Pool
from dsmc.backends.c.codegen.renaming import is_zero_invariant
from dsmc.backends.c.codegen.writer import Writer
from dsmc.backends.codec import encode, width
from dsmc.base.frozen import Frozen
from dsmc.ir import types as t
from dsmc.ir.types import Type, Value
from dsmc.reduce.symmetry.permute import Named, names_in
from dsmc.reduce.symmetry.signature import tells_all

#: Wider terms are hashed before they enter a weighted sum, where their high bits could cancel.
_TERM_BITS = 32
_VARIANTS = (t.Option, t.Tuple, t.Record, t.Message)


class _Fact(Frozen):
    """C expressions for the parts that renaming leaves alone, and for the names."""

    terms: tuple[str, ...] = ()
    names: tuple[str, ...] = ()

    def extend(self, terms: Sequence[str], names: Sequence[str] = ()) -> _Fact:
        return _Fact((*self.terms, *terms), (*self.names, *names))


_EMPTY = _Fact()


class Seeing:
    """Writes a function body that adds the facts of variables to the signatures."""

    def __init__(
        self, pool: Pool, first: Mapping[Named, int], *, relational: bool, for_format3: bool
    ) -> None:
        self._pool = pool
        self._first = first
        self._relational = relational
        self._for_format3 = for_format3
        self._repeats = False  # can a name occur twice in a fact of the current variable?
        self._weights = 0
        self.w = Writer()
        self.is_lossless = True  # do the facts determine the variables?

    def add_variable(self, type: Type, value: str) -> None:
        """Write the code for one variable."""
        self._repeats = not all(tells_all(type, frozenset({of})) for of in self._first)
        self._visit(type, value, _EMPTY)

    def add_outline(self, type: Type, value: str) -> None:
        """Write the code for the fields of a relational map that are about its key alone.

        They often break a tie, which then needs no refinement.
        """
        if not (isinstance(type, t.Map) and type.key in self._first):
            return
        w, of, start = self.w, type.value, self._weights
        if not (isinstance(of, t.Tuple | t.Record) and len(t.cases(of)) == 1):
            return
        fields = enumerate(t.field_types(of, 0))
        plain = [
            n for n, field in fields if form(field) is Form.WORD and not self._has_names(field)
        ]
        for at in parts.each_index(w, type, value) if plain else ():
            self._weights = start
            entry = parts.hold(w, of, parts.element(w, type, value, at))
            terms = tuple(parts.field(w, of, entry, 0, number) for number in plain)
            self._add(self._extend_by_rank(type.key, at, _Fact(terms)))

    def _has_names(self, type: Type) -> bool:
        return not names_in(type).isdisjoint(self._first)

    def _is_flat(self, type: Type) -> bool:
        """Whether all names lie outside collections."""
        if isinstance(type, t.Map | t.Seq | t.Set | t.Bag):
            return not self._has_names(type)
        return all(map(self._is_flat, t.parts(type)))

    def _count_names(self, type: Type) -> int:
        """Return the greatest number of names outside collections."""
        if isinstance(type, _VARIANTS):
            cases = (t.field_types(type, case) for case in range(len(t.cases(type))))
            return max((sum(map(self._count_names, fields)) for fields in cases), default=0)
        return int(isinstance(type, t.Role | t.Symbols | t.NodeId) and self._has_names(type))

    # ------------------------------------------------------------ facts

    def _next_weight(self) -> str:
        self._weights += 1
        return _hash((self._relational, self._weights))

    def _add(self, fact: _Fact, *, linear: bool = False) -> None:
        """Add a fact to its names. `linear` omits the hash, where sums of terms cannot coincide."""
        if not fact.names:
            return
        terms = list(fact.terms)
        if self._relational:
            terms += [f"colour[{name}]" for name in fact.names]
        if self._repeats:
            terms += [f"({a} == {b})" for a, b in combinations(fact.names, 2)]
        total = " + ".join(f"{term} * {self._next_weight()}" for term in terms) or "0"
        hashed = self.w.number(
            "u64", f"apart({total})" if self._relational or not linear else total
        )
        for name in fact.names:
            self.w.line(f"seen[{name}] += {hashed} * {self._next_weight()};")

    def _visit(self, type: Type, value: str, outer: _Fact, *, linear: bool = False) -> None:
        """Add the facts of a value. `outer` describes where it is."""
        fact = outer
        if self._is_flat(type) or isinstance(type, _VARIANTS):
            names = [self.w.name("name") for _ in range(self._count_names(type))]
            for name in names:
                self.w.line(f"u64 {name} = NAMES;")
            rest = self._split(type, value, names)
            is_long = form(type) is Form.WORD and width(type) > _TERM_BITS
            fact = outer.extend([f"apart({rest})" if is_long else rest], names)
            self._add(fact, linear=linear)
        self._visit_collections(type, value, fact)

    def _split(self, type: Type, value: str, names: Sequence[str]) -> str:
        """Assign the names outside collections to C variables, and return a word for the rest.

        If the type is one word, the result is no wider than the type.
        """
        if not self._has_names(type):
            return self._hash_whole(type, value)
        if isinstance(type, _VARIANTS):
            return self._split_variant(type, value, names)
        if isinstance(type, t.NodeId):
            rows = [self._split_constant(type, node) for node in t.values(type)]
            self.w.line(f"{names[0]} = {self._tabulate('u16', _list_names(rows, 0))}[{value}];")
            return f"{self._tabulate('u64', [rest for rest, _ in rows])}[{value}]"
        if isinstance(type, t.Role | t.Symbols):
            self.w.line(f"{names[0]} = {self._first[type]} + {value};")
        return "0ull"

    def _hash_whole(self, type: Type, value: str) -> str:
        match form(type):
            case Form.WORD:
                return value
            case Form.WIDE:
                return f"words_seen({value}, {words(type)})"
            case Form.BOX:
                return f"box_seen({value}, {self._pool.shape(type)})"

    def _split_variant(self, type: t.Variant, value: str, names: Sequence[str]) -> str:
        w, in_place = self.w, form(type) is Form.WORD
        rest = w.name("rest")
        w.line(f"u64 {rest} = {value if in_place else parts.tag(type, value)};")
        for case, fields in self._each_case(type, value):
            unused = names
            for number, of in enumerate(fields):
                if in_place and not self._has_names(of):
                    continue
                part = self._split(of, parts.field(w, type, value, case, number), unused)
                unused = unused[self._count_names(of) :]
                if in_place:
                    parts.put_field(w, type, rest, case, number, part)
                else:
                    w.line(f"{rest} = stir({rest}, {part});")
        return rest

    def _each_case(self, type: t.Variant, value: str) -> Iterator[tuple[int, Sequence[Type]]]:
        """Yield each case inside its branch, except those that are a word without names."""
        for case in range(len(t.cases(type))):
            fields = t.field_types(type, case)
            if form(type) is not Form.WORD or any(map(self._has_names, fields)):
                with self.w.block(f"if ({parts.tag(type, value)} == {case})"):
                    yield case, fields

    # ------------------------------------------------------------ collections

    def _visit_collections(self, type: Type, value: str, outer: _Fact) -> None:
        if self._is_flat(type):
            return
        w = self.w
        match type:
            case t.Map():
                is_sparse = self._relational and is_zero_invariant(type)
                with w.block(f"if ({value})" if is_sparse else ""):
                    self._visit_map(type, parts.hold(w, type, value), outer)
            case t.Set(of):
                for rank in parts.each_rank(w, type, value):
                    self._add(self._extend_by_rank(of, rank, outer), linear=outer == _EMPTY)
            case t.Seq(of) | t.Bag(of):
                is_ordered = isinstance(type, t.Seq)
                self.is_lossless &= is_ordered or self._is_flat(of)
                value = parts.hold(w, type, value)
                if not self._is_flat(of):  # an element may have no facts
                    self._add(outer.extend([parts.count(type, value)]))
                for at in parts.each_index(w, type, value):
                    element = parts.hold(w, of, parts.element(w, type, value, at))
                    self._visit(of, element, outer.extend([at] * is_ordered))
            case t.Option() | t.Tuple() | t.Record() | t.Message():
                for case, fields in self._each_case(type, value):
                    for number, of in enumerate(fields):
                        if not self._is_flat(of):
                            field = parts.field(w, type, value, case, number)
                            self._visit_collections(of, field, outer)

    def _visit_map(self, type: t.Map, value: str, outer: _Fact) -> None:
        w = self.w
        once_per_name = outer == _EMPTY and type.key in self._first
        start = self._weights
        for at in parts.each_index(w, type, value):
            self._weights = start  # the copies of an unrolled loop must hash alike
            entry = parts.hold(w, type.value, parts.element(w, type, value, at))
            is_boxed_list = isinstance(type.value, t.Seq | t.Bag) and not t.fixed(type.value)
            with w.block(f"if ({entry}->count)" if is_boxed_list else ""):
                fact = self._extend_by_rank(type.key, at, outer)
                self._visit(type.value, entry, fact, linear=once_per_name)

    def _extend_by_rank(self, type: Type, rank: str, outer: _Fact) -> _Fact:
        """Extend a fact by a key or set element, which is given by its rank in its type."""
        if not self._has_names(type):
            return outer.extend([rank])
        if isinstance(type, t.Role | t.Symbols):
            return outer.extend(["1"], [f"{self._first[type]} + {rank}"])
        if not self._is_flat(type):
            self.is_lossless = False
            self._visit(type, f"{self._pool.members(type)}[{rank}]", outer)
            return outer
        rows = [self._split_constant(type, value) for value in t.values(type)]
        hashed = self._look_up("u64", [_hash(rest) for rest, _ in rows], rank)
        columns = [_list_names(rows, at) for at in range(self._count_names(type))]
        names = [self._look_up("u16", column, rank) for column in columns]
        return outer.extend([hashed], names)

    def _split_constant(self, type: Type, value: Value) -> tuple[object, list[int]]:
        """Return a flat value without its names, and the names."""
        if isinstance(type, _VARIANTS):
            fields = list(map(self._split_constant, t.field_types(type, value[0]), value[1:]))
            return (value[0], *(f[0] for f in fields)), [name for f in fields for name in f[1]]
        if isinstance(type, t.NodeId):
            role, ordinal = t.node_role(type, value)
            if role in self._first:
                return role.first, [self._first[role] + ordinal]
        if isinstance(type, t.Role | t.Symbols) and type in self._first:
            return 0, [self._first[type] + value]
        return encode(type, value), []

    def _look_up(self, kind: str, entries: Sequence[int | str], index: str) -> str:
        """Return the expression for the entry at an index. It reads a table only if the entries need one.

        An element is often just a name in a record. All have the same hash then, which the compiler can
        multiply in advance, and their names are consecutive.
        """
        if self._for_format3:
            return f"{self._tabulate(kind, entries)}[{index}]"

        first = entries[0]
        if all(entry == first for entry in entries):
            return str(first)
        if isinstance(first, int) and list(entries) == list(range(first, first + len(entries))):
            return f"({first} + {index})"
        return f"{self._tabulate(kind, entries)}[{index}]"

    def _tabulate(self, kind: str, entries: Sequence[object]) -> str:
        name = self.w.name("table")
        self.w.line(f"static const {kind} {name}[] = {{{', '.join(map(str, entries))}}};")
        return name


def _list_names(rows: Sequence[tuple[object, list[int]]], at: int) -> list[int | str]:
    """Return the name at one position of each split value, or `NAMES` where it has fewer."""
    return [names[at] if at < len(names) else "NAMES" for _, names in rows]


def _hash(value: object) -> str:
    """Return an odd 64-bit constant that is the same in every process."""
    digest = hashlib.blake2b(repr(value).encode(), digest_size=8).digest()
    return f"{int.from_bytes(digest) | 1:#x}ull"
