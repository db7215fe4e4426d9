"""One state for all that differ in names only, in C: what `runtime/model/canonical.h` needs to know of a
system.
"""

from __future__ import annotations

from collections.abc import Iterator
from math import factorial, prod

from dsmc.backends.c.codegen.access import Access
from dsmc.backends.c.codegen.layout import WORD, Form, Layout, form
from dsmc.backends.c.codegen.pool import Pool
from dsmc.backends.c.codegen.registers import Registers
from dsmc.backends.c.codegen.renaming import Renaming
from dsmc.backends.c.codegen.seeing import Seeing
from dsmc.backends.c.codegen.writer import Writer
from dsmc.ir.system import System
from dsmc.ir.types import Type
from dsmc.reduce.symmetry.canonical import is_complete
from dsmc.reduce.symmetry.observed import find_permuted, list_swappable
from dsmc.reduce.symmetry.permute import Symmetric, count_pinned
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
