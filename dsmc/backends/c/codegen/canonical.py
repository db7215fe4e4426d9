"""One state for all that differ in names only, in C: what `runtime/model/canonical.h` needs to know of a
system.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations
from math import factorial, prod

from dsmc.backends.c.codegen import parts
from dsmc.backends.c.codegen.access import Access
from dsmc.backends.c.codegen.layout import WORD, Form, Layout, form, words
from dsmc.backends.c.codegen.pool import Pool
from dsmc.backends.c.codegen.registers import Registers
from dsmc.backends.c.codegen.renaming import Renaming, is_zero_invariant
from dsmc.backends.c.codegen.writer import Writer
from dsmc.backends.codec import encode, width
from dsmc.base.frozen import Frozen
from dsmc.ir import types as t
from dsmc.ir.system import System
from dsmc.ir.types import Type, Value
from dsmc.reduce.symmetry.canonical import is_complete
from dsmc.reduce.symmetry.observed import find_permuted, list_swappable
from dsmc.reduce.symmetry.permute import Named, Symmetric, count_pinned, names_in
from dsmc.reduce.symmetry.signature import tells_all


class Canonical:
    """Generates `canonical` for some symmetric types."""

    def __init__(
        self, system: System, layout: Layout, pool: Pool, types: tuple[Symmetric, ...], *,
        for_format3: bool = False,
    ) -> None:  # fmt: skip
        self._variables = tuple((v.name, v.type) for v in system.variables)
        self._system = system
        self._layout = layout
        self._pool = pool
        self._for_format3 = for_format3
        self._pinned = count_pinned(types)
        self._types = tuple(self._pinned)
        self._renaming = Renaming(pool, self._types, for_format3=for_format3)
        self._named = {n: of for n, of in self._variables if self._renaming.touches(of)}
        renamed = frozenset(self._types)
        self._relational = {n: of for n, of in self._named.items() if not tells_all(of, renamed)}

    def lines(self, header: str) -> list[str]:
        """Return the lines that define `canonical`, with the text of `model/canonical.h` in them."""
        unary, relational = self._look(relational=False), self._look(relational=True)
        functions = [
            *self._rename(),
            *self._is_automorphism(),
            *_function("void add_unary_facts(const u64 *s, u64 *seen)", unary.w),
            *_function("void refine(const u64 *s, const u64 *colour, u64 *seen)", relational.w),
            *self._compare(),
        ]
        separable = self._separable(relational)
        return [*self._constants(), separable, header, *self._renaming.lines, *functions]

    def rank(self, header: str) -> list[str]:
        """Return the lines that redefine it with `ranking.h`, if that applies. They follow all others."""
        from dsmc.backends.c.codegen.ranking import generate_ranking

        defined = len(self._pool.lines)
        observed = bool(find_permuted(self._system, self._types))
        lines = generate_ranking(
            self._layout, self._renaming, self._pinned, header, renames_observers=observed
        )
        return [*self._pool.lines[defined:], *lines]

    # ------------------------------------------------------------ numbers

    def _constants(self) -> list[str]:
        ways = prod(factorial(of.size - pinned) for of, pinned in self._pinned.items())
        complete = is_complete(self._system, self._types)
        names = [(kind, name) for kind, of in enumerate(self._types) for name in range(of.size)]
        begins = [*self._renaming.first.values(), len(names)]
        return [
            "/* names */", "typedef unsigned short u16;",
            f"enum {{ NAMES = {len(names)}, KINDS = {len(self._types)},"
            f" STATE_WORDS = {self._layout.words}, COMPLETE = {int(complete)} }};",
            f"#define ALL {ways if ways < 1 << WORD else 0}ull",
            f"static const u32 first_name[] = {{{', '.join(map(str, begins))}}};",
            f"static const u16 kind_of[] = {{{', '.join(str(kind) for kind, _ in names)}}};",
            f"static const u16 ordinal_of[] = {{{', '.join(str(name) for _, name in names)}}};",
        ]  # fmt: skip

    def _separable(self, relational: Seeing) -> str:
        observed = {of for _, of in find_permuted(self._system, self._types)}
        flags = (
            relational.is_lossless
            and of not in observed
            and all(tells_all(type, frozenset({of})) for type in self._relational.values())
            for of in self._types
        )
        return f"static const char separable[] = {{{', '.join(str(int(f)) for f in flags)}}};"

    # ------------------------------------------------------------ variables

    def _value(self, w: Writer, name: str, type: Type) -> str:
        """The code of a variable."""
        if name in self._layout.boxed:
            return f"BOX(s[{self._layout.box_at[name]}])"
        if form(type) is Form.WORD:
            return self._access("s", name).code(w)
        return self._access("s", name).register(w)

    def _access(self, base: str, name: str) -> Access:
        placed = self._layout.packed[name]
        return Access(base, placed.type, placed.offset, is_array=True)

    def _rename(self) -> list[str]:
        w = Writer()
        w.line("(void)c;")
        for i in range(self._layout.words):
            w.line(f"out[{i}] = s[{i}];")
        for name, type in self._named.items():
            code = self._renaming.renamed(w, type, self._value(w, name, type))
            if name in self._layout.boxed:
                w.line(f"out[{self._layout.box_at[name]}] = WORD({code});")
            else:
                self._access("out", name).write(w, code)
        for state, call in self._rename_observers(w, "out"):
            state.write(w, w.number("u64", call))
        return _function("void rename_all(ctx *c, const u64 *s, u64 *out, const u16 *to)", w)

    def _rename_observers(self, w: Writer, base: str) -> Iterator[tuple[Access, str]]:
        """Yield each observer's variable, and the call that renames one type in it."""
        for observer, of in find_permuted(self._system, self._types):
            state = self._access(base, observer.variable)
            which = self._pool.observers.index(observer.variable)
            event = len(observer.occasions) + list_swappable(observer).index(of)
            names = f"to + {self._renaming.first[of]}, {of.size}"
            yield state, f"rename_observer(c, {which}, {event}, {state.code(w)}, {names})"

    def _is_automorphism(self) -> list[str]:
        registers = Registers(self._pool)
        w = registers.w
        for name, type in self._relational.items():
            value = self._value(w, name, type)
            renamed = self._renaming.renamed(w, type, value)
            w.line(f"if (!{registers.equal(renamed, value, type)}) return 0;")
        for state, call in self._rename_observers(w, "s"):
            w.line(f"if ({call} != {state.code(w)}) return 0;")
        w.line("return 1;")
        return _function("int is_automorphism(ctx *c, const u64 *s, const u16 *to)", w)

    def _look(self, *, relational: bool) -> Seeing:
        seeing = Seeing(
            self._pool, self._renaming.first, relational=relational, for_format3=self._for_format3
        )
        for name, type in self._named.items():
            if (name in self._relational) == relational:
                seeing.add_variable(type, self._value(seeing.w, name, type))
            elif not relational:
                seeing.add_outline(type, self._value(seeing.w, name, type))
        for of, pinned in self._pinned.items():  # pinned names sort first, in their own order
            for n in range(of.size if pinned else 0):
                rank = f"= {n}" if n < pinned else "|= 1ull << 63"
                seeing.w.line(f"seen[{self._renaming.first[of] + n}] {rank};")
        return seeing

    def _compare(self) -> list[str]:
        """Which of two states is the less: any order will do in which only equal states are equal."""
        w = Writer()
        w.line(f"int order = compare(a, b, {self._layout.packed_words});")
        for name, of in self._layout.boxed.items():
            at = self._layout.box_at[name]
            shape = self._pool.shape(of)
            w.line(f"if (!order) order = box_compare(BOX(a[{at}]), BOX(b[{at}]), {shape});")
        w.line("return order;")
        return _function("int state_compare(const u64 *a, const u64 *b)", w)


def _function(head: str, body: Writer) -> list[str]:
    return [f"static {head}", "{", *body.lines, "}", ""]


# ---------------------------------------------------------------- seeing
# The signatures of all names in C, computed in one pass over the state.
#
# A state is split into facts, such as a map entry or a message. Each fact is hashed without its names,
# and the hash is added to the signature of each name in it, weighted by the name's position. Renaming a
# state therefore only permutes the signatures.
#
# In a relational variable a fact can have several names. Its hash then includes their colours, which
# are their signatures so far (colour refinement).
#
# In the generated code a name is an index into `seen`. The index `NAMES` stands for no name.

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
