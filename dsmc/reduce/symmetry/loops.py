"""Over-approximate an atomic loop whose iterations may not commute by one that picks their order.

Example: `for k in keys { send Put(k) to server }` fills a FIFO link in the order of the keys, which breaks
their symmetry. With at most two keys, it becomes:

    pick first, second in <the keys, each at most once, and then `none`>
    for entry in [first, second] { if entry != none { send Put(entry?) to server } }

The original order is among the choices, and a set with more elements than positions is a range error
(`_pick_order`). So, like `choices`, this keeps every step or puts a range error in its place, and preserves
only the kinds of property in `choices.PRESERVED`.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj, default, disj
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.total import Functions
from dsmc.ir.traversal import map_blocks
from dsmc.reduce.symmetry.commute import clash
from dsmc.reduce.symmetry.permute import Named, names_in

#: A step tries every order, so a loop over more names than this keeps its own.
_MAX_LENGTH = 5
#: The case of an option that has a value.
_SOME = 1
_ANY_SIZE = t.Int(0, (1 << 31) - 1)


def pick_orders(system: y.System, types: Collection[Named]) -> y.System:
    """Let the outermost loops over sets of these types run in any order, where it may matter.

    A loop that visits `Key.1` first breaks symmetry, unless its iterations commute. The original order
    remains possible, so no run is lost.
    """

    def rewrite(block: s.Block) -> s.Block:
        result: list[s.Statement] = []
        for statement in block:
            if isinstance(statement, s.For):
                result += _rewrite_loop(statement, types, system.functions_by_name)
            elif isinstance(statement, s.While):
                result.append(statement)  # the orders of an inner loop would multiply
            else:
                result.append(map_blocks(statement, rewrite))
        return tuple(result)

    actions = tuple(replace(action, body=rewrite(action.body)) for action in system.actions)
    return replace(system, actions=actions)


def _rewrite_loop(loop: s.For, types: Collection[Named], functions: Functions) -> s.Block:
    """Let a loop pick its order, if it is over a small set of names and its iterations may not commute."""
    if not isinstance(loop.domain.type, t.Set):
        return (loop,)
    # With this length, there are at most as many orders as symmetry has permutations.
    length = max((names.size for names in names_in(loop.type) if names in types), default=0)
    if not 1 < length <= _MAX_LENGTH:
        return (loop,)
    order_may_matter = clash(loop, functions) is not None
    return _pick_order(loop, length) if order_may_matter else (loop,)


def _pick_order(loop: s.For, length: int) -> s.Block:
    """Return code that picks an element or `none` for each of `length` positions, and then loops.

    The picked positions are a permutation of the loop's elements, padded with `none`. So the loop can run
    in every order, including the original one, and no longer prefers any node or symbol.
    """
    entry = x.Local(own(f"{loop.name}.order"), t.Option(loop.type))

    # let entries = {some(element) for element in <the domain>}
    entries = x.Local(f"{entry.name}.all", t.Set(entry.type))
    element = x.Local(f"{entry.name}.element", loop.type)
    each_element = x.Binder(element.name, element.type, loop.domain, x.TRUE)
    some_element = x.Make(entry.type, (element,), _SOME)
    all_entries = x.Fold(x.Quantifier.SET, (each_element,), some_element, entries.type)

    # The conversion is a range error if there are more elements than positions.
    size = x.Local(f"{entry.name}.size", t.Int(0, length))
    checked_size = x.Convert(apply(Op.COUNT, entries, type=_ANY_SIZE), size.type).at(loop.span)

    positions = [x.Local(f"{entry.name}.{index}", entry.type) for index in range(length)]
    picks = [pick.at(loop.span) for pick in _pick_permutation(positions, entries, size)]

    # for entry in [<the positions>] { if entry != none { let <the loop's name> = entry?; <its body> } }
    order = x.Make(t.Seq(entry.type, length), tuple(positions))
    unwrap = s.Let(loop.name, x.Field(entry, _SOME, 0, loop.type))
    iteration = s.If(x.IsCase(entry, _SOME), (unwrap, *loop.body))
    return (
        s.Let(entries.name, all_entries),
        s.Let(size.name, checked_size),
        *picks,
        s.For(entry.name, entry.type, order, (iteration,)).at(loop.span),
    )


def _pick_permutation(positions: Sequence[x.Local], entries: x.Expr, size: x.Expr) -> list[s.Pick]:
    """Return picks that fill the first `size` positions with distinct entries, and the rest with `none`."""
    none = default(positions[0].type)
    entries_or_none = apply(Op.UNION, entries, x.Make(entries.type, (none,)), type=entries.type)

    picks = []
    for index, position in enumerate(positions):
        is_past_end = apply(Op.LE, size, x.number(index))
        is_none_iff_past_end = x.equal(x.equal(position, none), is_past_end)
        is_new = conj(*(apply(Op.NE, position, earlier) for earlier in positions[:index]))
        fits = conj(is_none_iff_past_end, disj(is_past_end, is_new))
        picks.append(s.Pick(position.name, position.type, entries_or_none, fits))
    return picks
