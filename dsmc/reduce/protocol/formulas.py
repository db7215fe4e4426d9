"""Takes apart the expressions and blocks that the protocol reductions work with."""

from __future__ import annotations

from collections.abc import Mapping

from dsmc.base.aliases import forward
from dsmc.ir import expr as x
from dsmc.ir import stmt as s


def unbound(e: x.Expr) -> set[str]:
    """The local names that an expression uses and does not bind."""
    return x.free_names(e).difference(x.bound_in(e))


def rewrite(e: x.Expr, replacements: Mapping[x.Expr, x.Expr]) -> x.Expr:
    """Replace subexpressions."""
    if e in replacements:
        return replacements[e]
    return x.map_children(lambda child: rewrite(child, replacements), e)


def evaluated(block: s.Block) -> list[x.Expr]:
    """The expressions that a search evaluates in a block: all but those of marks."""
    return [e for st in s.walk(block) if not isinstance(st, s.Mark) for e in s.exprs_of(st)]


def has_mark(block: s.Block, *kinds: str) -> bool:
    """Is there a mark of one of these kinds in the block?"""
    return any(isinstance(st, s.Mark) and st.kind in kinds for st in s.walk(block))


__getattr__ = forward(
    __name__,
    "dsmc.ir.build",
    "any_of",
    "implies",
    "defined",
    "quantify",
    "ranging",
    "picks",
    "fields_of",
)
