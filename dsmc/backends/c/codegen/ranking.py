"""Generates the parts and tables from which `runtime/model/ranking.h` finds canonical forms."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import chain, permutations, product
from math import factorial, prod
from typing import NamedTuple

from dsmc.backends.c.codegen.layout import WORD, Layout
from dsmc.backends.c.codegen.renaming import Renaming, keeps_zero
from dsmc.backends.c.codegen.writer import Writer
from dsmc.backends.codec import entry_shift, mask, slots, width
from dsmc.base.frozen import Frozen
from dsmc.ir import types as t
from dsmc.ir.types import Type
from dsmc.reduce.symmetry.permute import Named

#: A set of renamings is one word.
_MOST_RENAMINGS = WORD
#: This limits the size of the code. Further columns belong to the rest of the state.
_MOST_PARTS = 256
#: Columns share a part up to this many bits, the other half of a question in the cache.
_PART_BITS = 32
#: A miss in the cache tries every renaming. So with more than these, parts are half as wide, and seldom miss.
_FEW_RENAMINGS = 24


class _Piece(NamedTuple):
    """Adjacent bits of a state."""

    offset: int
    width: int


class _Column(Frozen):
    """Bits of a state that every renaming maps to themselves: a variable, or one field of all its entries.

    Joined, with the lowest first, its `pieces` are a value of the `type`.
    """

    type: Type
    pieces: tuple[_Piece, ...]


def generate_ranking(
    layout: Layout,
    renaming: Renaming,
    pinned: Mapping[Named, int],
    header: str,
    *,
    renames_observers: bool,
) -> list[str]:
    """Return the code that redefines `canonical`, or nothing if the group is large or there are no parts."""
    renamings = prod(factorial(of.size - fixed) for of, fixed in pinned.items())
    if renamings > _MOST_RENAMINGS:
        return []
    part_bits = _PART_BITS if renamings <= _FEW_RENAMINGS else _PART_BITS // 2
    parts = _list_parts(layout, renaming, part_bits)
    if not parts:
        return []

    is_blank = "0" if renames_observers else _write_blank_test(layout, renaming, parts)
    copies = (f"out[{word}] = s[{word}]" for word in range(layout.words))
    defined = len(renaming.lines)
    renamers = [line for n, part in enumerate(parts) for line in _write_renamer(n, part, renaming)]
    return [
        *renaming.lines[defined:],
        *renamers,
        f"static const u16 renamings[][NAMES] = {{{', '.join(_write_renamings(pinned))}}};",
        f"#define IS_REST_BLANK(s) ({is_blank})",
        f"#define COPY_STATE(out, s) ({', '.join(copies)})",
        "#define EACH_PART(DO) \\",
        *(f"\tDO({n}, {_gather_bits(part)}) \\" for n, part in enumerate(parts)),
        "",
        header,
    ]


def _write_renamings(pinned: Mapping[Named, int]) -> Iterator[str]:
    """Yield each renaming as a C array of new ordinals. The first `pinned` names of a type never move."""
    orders_by_type = []
    for of, fixed in pinned.items():
        orders = [(*range(fixed), *moved) for moved in permutations(range(fixed, of.size))]
        orders_by_type.append(orders)
    for chosen in product(*orders_by_type):
        yield "{" + ", ".join(map(str, chain(*chosen))) + "}"


def _list_parts(layout: Layout, renaming: Renaming, part_bits: int) -> list[list[_Column]]:
    """Group the columns that contain names into parts of at most `part_bits`."""
    parts: list[list[_Column]] = []
    free_bits = 0
    for variable in layout.packed.values():
        for column in _split_columns(variable.type, variable.offset, part_bits):
            bits = width(column.type)
            if not bits or not renaming.touches(column.type):
                continue
            if bits > free_bits:
                parts.append([])
                free_bits = part_bits
            parts[-1].append(column)
            free_bits -= bits
    return parts[:_MOST_PARTS]


def _split_columns(type: Type, offset: int, most: int) -> Iterator[_Column]:
    """Yield the columns of at most `most` bits in the value at an offset."""
    if width(type) <= most:
        yield _Column(type, (_Piece(offset, width(type)),))
    elif isinstance(type, t.Record | t.Tuple) and len(t.cases(type)) == 1:
        for of, slot in zip(t.field_types(type, 0), slots(type, 0), strict=True):
            yield from _split_columns(of, offset + slot.shift, most)
    elif isinstance(type, t.Map) and (keys := t.size(type.key) or 0) <= most:
        # A column of a map consists of the same column of each entry.
        shifts = sorted(entry_shift(type, rank) for rank in range(keys))
        for inner in _split_columns(type.value, offset, most // keys):
            placed = product(shifts, inner.pieces)
            pieces = tuple(_Piece(piece.offset + shift, piece.width) for shift, piece in placed)
            yield _Column(t.Map(type.key, inner.type), pieces)


def _write_blank_test(layout: Layout, renaming: Renaming, parts: list[list[_Column]]) -> str:
    """Return a condition on the state `s` under which no renaming changes anything outside the parts."""
    tests = []
    for name, of in layout.boxed.items():
        if not renaming.touches(of):
            continue
        if not isinstance(of, t.Seq | t.Bag):
            return "0"
        tests.append(f"!BOX(s[{layout.box_at[name]}])->count")

    ranked_bits = 0
    for column in chain.from_iterable(parts):
        for piece in column.pieces:
            ranked_bits |= (2**piece.width - 1) << piece.offset

    other_bits = 0
    for variable in layout.packed.values():
        unranked = (mask(variable.type) << variable.offset) & ~ranked_bits
        if not unranked or not renaming.touches(variable.type):
            continue
        if not keeps_zero(variable.type):
            return "0"
        other_bits |= unranked

    for word in range(layout.packed_words):
        if selected := (other_bits >> word * WORD) % 2**WORD:
            tests.append(f"!(s[{word}] & {selected:#x}ull)")
    return " && ".join(tests) or "1"


def _gather_bits(part: list[_Column]) -> str:
    """Return the expression for a part of the state `s`, with the first column lowest."""
    merged: list[_Piece] = []
    for piece in chain.from_iterable(column.pieces for column in part):
        last = merged[-1] if merged else None
        if last and last.offset + last.width == piece.offset:
            merged[-1] = _Piece(last.offset, last.width + piece.width)
        else:
            merged.append(piece)

    terms = []
    shift = 0
    for piece in merged:
        terms.append(f"{_read_piece(piece)} << {shift}")
        shift += piece.width
    return " | ".join(terms)


def _read_piece(piece: _Piece) -> str:
    """Return the expression for some bits of the state `s`. Within one word, it needs no call."""
    word, shift = divmod(piece.offset, WORD)
    if shift + piece.width > WORD:
        return f"bits(s, {piece.offset}, {piece.width})"
    return f"(s[{word}] >> {shift} & {2**piece.width - 1:#x}ull)"


def _write_renamer(number: int, part: list[_Column], renaming: Renaming) -> list[str]:
    """Return the C function that applies a renaming to the value of a part, column by column."""
    w = Writer()
    at = 0
    w.line("u64 out = 0;")
    for column in part:
        code = renaming.renamed(w, column.type, f"(value >> {at} & {mask(column.type):#x}ull)")
        w.line(f"out |= {code} << {at};")
        at += width(column.type)
    head = f"static u64 rename_part_{number}(u64 value, const u16 *to)"
    return [head, "{", *w.lines, "\treturn out;", "}", ""]
