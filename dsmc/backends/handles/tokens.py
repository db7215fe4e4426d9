"""Makes the tokens of `symbolic.tokens` explicit in a system, so that its observers get only known values.

Example: `h.write(v)` first appends `v` to the list in `#reported`, unless an equal value is there. The
observer then gets the token for that position. So two values have the same token exactly if they are equal.
If the tokens run out, the search gives up instead of reusing one.
"""

from __future__ import annotations

import functools
from collections.abc import Iterator

from dsmc.backends.handles.interface import Primitive
from dsmc.backends.handles.values import (
    COUNT,
    Builder,
    count_items,
    get_item,
    list_fields,
    list_positions,
)
from dsmc.backends.symbolic.paths import UnsupportedError
from dsmc.backends.symbolic.tokens import Reported, Table
from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.traversal import map_blocks
from dsmc.ir.types import Type

#: The variable for `Reported.values`.
REPORTED = "#reported"
#: An event begins with the observer's state and the two arguments that name the client.
_BEFORE_VALUES = 3


class Tokeniser:
    """Rewrites the events for the observers that take tokens. It works on code without handles."""

    def __init__(self, reported: Reported, builder: Builder) -> None:
        self._reported = reported
        self._builder = builder
        self._variable = x.Global(REPORTED, reported.type)

    def rewrite(self, block: s.Block) -> s.Block:
        """Return code that first records the new values of each event. Raises `UnsupportedError`."""
        return tuple(made for statement in block for made in self._rewrite_statement(statement))

    def rewrite_condition(self, e: x.Expr) -> x.Expr:
        """Return a property that gives its observer tokens for the rows at rest.

        A property records nothing. All new values get the same token, since none of them was written.
        """
        if not (isinstance(e, x.Observe) and self._has_tokens(e)):
            return x.map_children(self.rewrite_condition, e)
        *head, rows = e.args
        of = self._reported.get_types(e.observer, e.event)[-1]
        self._refuse_sets(e, of)
        find = functools.partial(self._find_any_token, e.observer)
        tokens = self._builder.bind(
            rows, lambda local: self._builder.map_integers(local, of, of, of, find)
        )
        return replace(e, args=(*head, tokens))

    def _has_tokens(self, e: x.Expr) -> bool:
        if not isinstance(e, x.Observe) or len(e.args) <= _BEFORE_VALUES:
            return False
        return any(name == e.observer for name, _ in self._reported.tables)

    def _rewrite_statement(self, statement: s.Statement) -> Iterator[s.Statement]:
        match statement:
            case s.Assign(place, x.Observe() as event) if self._has_tokens(event):
                yield from self._rewrite_event(place, event)
            case _:
                if any(self._has_tokens(e) for root in s.exprs_of(statement) for e in x.walk(root)):
                    raise UnsupportedError("an event inside an expression", statement.span)
                yield map_blocks(statement, self.rewrite)

    def _rewrite_event(self, place: s.Place, event: x.Observe) -> Iterator[s.Statement]:
        """Yield code that records the values of an event, and passes their tokens to the observer."""
        _node, _thread, *types = self._reported.get_types(event.observer, event.event)
        find_token = functools.partial(self._find_token, event.observer)
        args = list(event.args[:_BEFORE_VALUES])
        for value, of in zip(event.args[_BEFORE_VALUES:], types, strict=True):
            local = self._builder.make_local(value.type)
            yield s.Let(local.name, value)
            yield from self._record_values(event, local, of)
            args.append(self._builder.map_integers(local, of, of, of, find_token))
        yield s.Assign(place, replace(event, args=tuple(args)))

    def _refuse_sets(self, event: x.Observe, of: Type) -> None:
        tables = self._reported.tables
        in_sets = (part for own in t.inside(of) if isinstance(own, t.Set) for part in t.inside(own))
        if any((event.observer, part) in tables for part in in_sets):
            raise UnsupportedError("a set of wide values in a history", event.span)

    def _record_values(self, event: x.Observe, value: x.Expr, of: Type) -> Iterator[s.Statement]:
        """Yield code that appends each new wide integer in a value to the list for its type."""
        self._refuse_sets(event, of)
        tables = self._reported.tables

        def record(integer: x.Expr, own: t.Int) -> s.Block:
            if (table := tables.get((event.observer, own))) is None:
                return ()
            place = s.Place(self._variable, (s.Part(table.place - 1),))
            is_known = x.Apply(Op.CONTAINS, (integer, self._list_known(table, own)), t.BOOL)
            is_full = x.equal(count_items(place.value), x.number(len(table.tokens)))
            refusal = s.Let(self._builder.make_local(COUNT).name, Primitive.REFUSE.call(of=COUNT))
            longer = x.Apply(Op.CONCAT, (place.value, x.Make(place.type, (integer,))), place.type)
            append = (s.If(is_full, (refusal,)), s.Assign(place, longer))
            return (s.If(x.negation(is_known), append),)

        return self._builder.visit_integers(value, of, record)

    def _list_known(self, table: Table, of: t.Int) -> x.Expr:
        earlier = list_fields(self._variable, 0)[table.place - 1]
        return x.Apply(Op.CONCAT, (x.Lit(table.fixed, t.Seq(of)), earlier), t.Seq(of))

    def _find_any_token(self, observer: str, value: x.Expr, of: t.Int, to: t.Int) -> x.Expr:
        """Return the token of a value, or the next free one if the value has not been recorded."""
        if (table := self._reported.tables.get((observer, of))) is None:
            return value
        known = self._list_known(table, of)
        tokens = x.Lit(table.fixed + table.tokens, t.Seq(of))
        is_full = x.equal(count_items(known), count_items(tokens))
        place = x.Cond(is_full, Primitive.REFUSE.call(of=COUNT), count_items(known), COUNT)
        is_known = x.Apply(Op.CONTAINS, (value, known), t.BOOL)
        return x.Cond(
            is_known, self._find_token(observer, value, of, to), get_item(tokens, place), of
        )

    def _find_token(self, observer: str, value: x.Expr, of: t.Int, _: t.Int) -> x.Expr:
        """Return the token of a recorded value. An integer whose type has no tokens stays as it is."""
        if (table := self._reported.tables.get((observer, of))) is None:
            return value
        builder = self._builder

        def find_position(known: x.Expr) -> x.Expr:
            positions = list_positions(count_items(known))
            return builder.fold(
                x.Quantifier.CHOOSE, positions, lambda i: x.equal(get_item(known, i), value), COUNT
            )

        tokens = x.Lit(table.fixed + table.tokens, t.Seq(of))
        return get_item(tokens, builder.bind(self._list_known(table, of), find_position))
