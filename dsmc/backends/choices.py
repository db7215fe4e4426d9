"""Rejects a parameter or `pick` with more values than an engine can enumerate in one state.

The type checker cannot: a condition may narrow the range, and the solver enumerates nothing.
"""

from __future__ import annotations

from dsmc.backends.narrow import staged
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.source import Span
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.joining import ends_of
from dsmc.ir.ops import Op
from dsmc.ir.system import System

MAX_CHOICES = 1 << 26


def check_count(count: int, span: Span) -> None:
    """Raise `Mistakes` if a choice has too many values."""
    if count > MAX_CHOICES:
        many = f"{count:,}" if count < 1 << 64 else "at least 2^64"
        message = f"cannot enumerate {many} values of a choice; the limit is {MAX_CHOICES:,}"
        help = (
            "use a smaller range, or `dsmc check --engine z3`, which leaves choices to the solver"
        )
        raise Mistakes((Diagnostic("D306", message, span, "", help),))


def may_be_wide(domain: x.Expr) -> bool:
    """Return whether a domain is a range or a set of subsets whose type admits too many values."""
    match domain:
        case x.Apply(Op.RANGE | Op.SUBSETS | Op.ALL, _, t.Set(of)):
            return (t.size(of) or 0) > MAX_CHOICES
    return False


def check_actions(system: System) -> None:
    """Raise `Mistakes` for a choice that is too wide in every state. Compiled code does not count."""
    for action in (staged(one, system).action for one in system.actions):
        picks = (one for one in s.walk(action.body) if isinstance(one, s.Pick))
        for domain in (
            *(param.domain for param in action.params),
            *(pick.domain for pick in picks),
        ):
            check_count(_count_fewest(domain), domain.span)


def _count_fewest(domain: x.Expr) -> int:
    match domain, [end.type for end in ends_of(domain) or ()]:
        case _, [t.Int(_, first), t.Int(last, _)]:
            return max(last - first + 1, 0)
        case x.Apply(Op.SUBSETS, (whole,)), _:
            return 1 << _count_fewest(whole)
        case x.Apply(Op.ALL, _, t.Set(of)), _:
            return t.size(of) or 0
    return 0
