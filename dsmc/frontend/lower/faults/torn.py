"""The default disk, which may write back any page before its `sync`.

A *page* is what the disk writes at once: an entry of a buffered map, the copies of one element in a set
or bag, or else a whole buffered variable. After `rows[1] := 5; rows[2] := 5`, a crash may thus leave
either row, both or neither.

The state has one disk copy of each page, not all values since the last `sync`. Whether a value has
reached the disk is chosen at the last possible moment: when it is overwritten, or in the crash. So a
page that is assigned once between two syncs adds no states until the node crashes.
"""

from __future__ import annotations

import math
from collections.abc import Callable

from dsmc.base.frozen import replace
from dsmc.frontend.lower.faults.disk import Disk, extends
from dsmc.frontend.lower.faults.torn_elements import ElementPages, has_elements
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, get, locate, read
from dsmc.ir.faults import TORN
from dsmc.ir.fresh import Fresh
from dsmc.ir.names import own
from dsmc.ir.protocol import Program
from dsmc.ir.system import Storage, Variable


class TornDisk(Disk):
    """The buffered variables of a role, and for each what the disk has written back: `x.flushed`."""

    _COPY = own("flushed")
    _OVERWRITTEN = own("page overwritten")

    def __init__(self, role: t.Role, program: Program, fresh: Fresh) -> None:
        super().__init__(role, program, fresh)
        self._keeps_one_page = program.keeps_one_page

    def _cut_back(self, variable: Variable, synced: Variable, node: x.Expr) -> s.Block:
        """Choose the fate of each unsynced page, and mark it for the trace."""
        chosen = self._choose_page(read(variable, node).type) if self._keeps_one_page else []

        def settle(page: s.Place, latest: x.Expr) -> s.Block:
            keys = _list_keys(page)
            mark = s.Mark(TORN, (*keys, latest, page.value), variable.name)
            is_unsynced = x.negation(x.equal(latest, page.value))
            write_back = self._write_back(page, latest, None)
            for pick, key in zip(chosen, keys[1:], strict=False):  # the first key is the node
                write_back = (s.If(x.equal(key, x.Local(pick.name, pick.type)), write_back),)
            return (s.If(is_unsynced, (*write_back, mark)),)

        pages = self._visit_pages(locate(synced, node), read(variable, node), settle)
        return (*chosen, *pages, assign(variable, read(synced, node), node))

    def _choose_page(self, of: t.Type) -> list[s.Pick]:
        """Return a choice for each key of the only page that may survive."""
        return [
            s.Pick(self._fresh.make_own("survivor"), key, x.whole(key))
            for key in t.list_key_types(of)
        ]

    def _mark_overwrite(self, statement: s.Assign) -> s.Statement:
        """Mark an assignment with the keys of the pages that it writes, and their old value."""
        # The assignment may change what its own keys evaluate to, so they are saved first.
        saved: list[s.Statement] = []
        keys: list[x.Expr] = []
        pages: x.Expr = statement.place.base
        for key in _list_keys(statement.place):
            name = f"key{self._fresh.suffix()}"
            saved.append(s.Let(name, key))
            keys.append(x.Local(name, key.type))
            pages = get(pages, key)

        old = x.Local(f"old{self._fresh.suffix()}", pages.type)
        mark = s.Mark(self._OVERWRITTEN, (*keys, old), statement.place.base.name)
        return s.Atomic((*saved, s.Let(old.name, pages), statement, mark))

    def _flush(self, overwrite: s.Mark) -> s.Block:
        """Choose which of the overwritten values had reached the disk."""
        variable, flushed = self._buffered[overwrite.text]
        *keys, old = overwrite.args

        def flush_page(page: s.Place, before: x.Expr) -> s.Block:
            after = read(variable, *_list_keys(page))
            is_changed = x.negation(x.equal(before, after))
            return (s.If(is_changed, self._write_back(page, before, after)),)

        return self._visit_pages(locate(flushed, *keys), old, flush_page)

    def _visit_pages(
        self, disk: s.Place, value: x.Expr, visit: Callable[[s.Place, x.Expr], s.Block]
    ) -> s.Block:
        """Return code that visits each page below a place on the disk, with its part of a value."""
        if not isinstance(disk.type, t.Map):
            return visit(disk, value)
        key = x.Local(f"key{self._fresh.suffix()}", disk.type.key)
        entry = replace(disk, path=(*disk.path, s.Key(key)))
        body = self._visit_pages(entry, get(value, key), visit)
        return (s.For(key.name, key.type, x.whole(key.type), body),)

    def _write_back(self, page: s.Place, written: x.Expr, after: x.Expr | None) -> s.Block:
        """Let the disk take all of a written value, or only what an ordinary disk may take of it.

        `after` is the value that has replaced `written`, if any.
        """
        if has_elements(page.type):
            elements = ElementPages(page, written, self._fresh)
            if after is None and self._keeps_one_page:
                return elements.write_back_one()
            return elements.write_back_any(after)

        appends = self._keep_appended(page, written, after)
        whole = (s.Assign(page, written),)
        if isinstance(page.type, t.Seq):
            return (s.If(extends(written, page.value), appends, (s.Choose(((), whole)),)),)
        is_unsynced = x.negation(x.equal(written, page.value))
        return (s.If(is_unsynced, (s.Choose((appends, whole)),)),)


def count_most_pages(program: Program) -> int:
    """Return the largest number of pages that one node has in a variable that may tear."""
    tearing = {fault.role for fault in program.faults if fault.tears and fault.limit != 0}
    counts = [0]
    for variable in program.variables:
        if variable.storage is Storage.BUFFERED and variable.owner in tearing:
            _node, *keys = t.list_key_types(variable.type)
            entry = get_entry_type(variable.type)
            if isinstance(entry, t.Set):
                keys.append(entry.of)
            counts.append(math.prod(t.size(key) or 1 for key in keys))
    return max(counts)


def get_entry_type(of: t.Type) -> t.Type:
    """Return the type that lies below all the keys of a map of maps, or any other type as it is."""
    return get_entry_type(of.value) if isinstance(of, t.Map) else of


def _list_keys(place: s.Place) -> list[x.Expr]:
    """Return the node and the map keys with which a place begins. The rest lies within one page."""
    keys = []
    of = place.base.type
    for part in place.path:
        if not (isinstance(of, t.Map) and isinstance(part, s.Key)):
            break
        keys.append(part.key)
        of = of.value
    return keys
