"""Over-approximates a loop whose iterations may not commute by one that picks their order.

Like `choices`, this keeps every step or puts a range error in its place, and preserves only `PRESERVED`.
"""

from __future__ import annotations

from collections.abc import Collection

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj, default, disj
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.reduce.symmetry.commute import clash
from dsmc.reduce.symmetry.permute import Named, names_in

#: A step tries every order, so a loop over more names than this keeps its own.
_MAX_LENGTH = 5


def pick_orders(system: y.System, types: Collection[Named]) -> y.System:
    """Let the outermost loops over sets of these types run in any order, where it may matter."""
    functions = {f.name: f for f in system.functions}

    def rewrite(block: s.Block) -> s.Block:
        return tuple(made for st in block for made in rewrite_statement(st))

    def rewrite_statement(st: s.Statement) -> s.Block:
        if not isinstance(st, s.For | s.While):
            return (s.map_parts(st, lambda e: e, rewrite),)
        if isinstance(st, s.For) and isinstance(st.domain.type, t.Set):
            # At most as many orders as there are permutations of the names.
            length = max((of.size for of in names_in(st.type) if of in types), default=0)
            if 1 < length <= _MAX_LENGTH and clash(st, functions) is not None:
                return _pick_order(st, length)
        return (st,)

    actions = (replace(a, body=rewrite(a.body)) for a in system.actions)
    return replace(system, actions=tuple(actions))


def _pick_order(loop: s.For, length: int) -> s.Block:
    """Pick an element or `none` for each position. More elements than positions are a range error."""
    option, name = t.Option(loop.type), own(f"{loop.name}.order")
    element, none = x.Local(f"{name}.element", loop.type), default(option)
    each = x.Binder(element.name, loop.type, loop.domain, x.TRUE)
    elements = x.Fold(x.Quantifier.SET, (each,), x.Make(option, (element,), 1), t.Set(option))
    options, size = x.Local(f"{name}.all", elements.type), x.Local(f"{name}.size", t.Int(0, length))
    count = apply(Op.COUNT, options, type=t.Int(0, (1 << 31) - 1))
    code: list[s.Statement] = [
        s.Let(options.name, elements),
        s.Let(size.name, x.Convert(count, size.type).at(loop.span)),
    ]
    domain = apply(Op.UNION, options, x.Make(options.type, (none,)), type=options.type)
    picked = [x.Local(f"{name}.{n}", option) for n in range(length)]
    for n, here in enumerate(picked):
        is_past_end = apply(Op.LE, size, x.number(n))
        is_new = conj(x.TRUE, *(apply(Op.NE, here, earlier) for earlier in picked[:n]))
        fits = conj(x.equal(x.equal(here, none), is_past_end), disj(is_past_end, is_new))
        code.append(s.Pick(here.name, option, domain, fits).at(loop.span))
    entry = x.Local(name, option)
    body = (s.Let(loop.name, x.Field(entry, 1, 0, loop.type)), *loop.body)
    order = x.Make(t.Seq(option, length), tuple(picked))
    return (*code, s.For(name, option, order, (s.If(x.IsCase(entry, 1), body),)).at(loop.span))
