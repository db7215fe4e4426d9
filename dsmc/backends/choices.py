"""Rejects a parameter or `pick` with more values than an engine can enumerate in one state.

The type checker cannot: a condition may narrow the range, and the symbolic engine enumerates nothing.
"""

from __future__ import annotations

import math
from collections.abc import Iterable

from dsmc.backends.narrow import narrow, staged
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.source import NOWHERE
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.joining import ends_of
from dsmc.ir.ops import Op
from dsmc.ir.system import Param, System
from dsmc.ir.width import count_elements, list_choices

MAX_CHOICES = 1 << 26
#: No engine gets through a step whose choices have more combinations.
_MOST_COMBINATIONS = 1 << 32
_HELP = (
    "use a smaller range; `dsmc check` and `dsmc simulate` handle wide ranges of integers, unless"
    " `--engine python` or `--engine c` is given"
)
_SUBSETS_HELP = (
    "every subset is a choice, so use fewer nodes or elements; a crash during a `broadcast` chooses"
    " the receivers, unless the fault is declared with `between steps`"
)


class TooManyChoices(Mistakes):
    """A choice has more values than the explicit engines enumerate."""


def check_count(count: int, limit: int = MAX_CHOICES, *, domain: x.Expr | None = None) -> None:
    """Raise `TooManyChoices` if a choice has too many values."""
    if count > limit:
        many = f"{count:,}" if count < 1 << 64 else "at least 2^64"
        message = f"cannot enumerate {many} values of a choice; the limit is {limit:,}"
        span = NOWHERE if domain is None else domain.span
        has_subsets = isinstance(domain, x.Apply) and domain.op is Op.SUBSETS
        advice = _SUBSETS_HELP if has_subsets else _HELP
        raise TooManyChoices((Diagnostic("D306", message, span, "", advice),))


def find_limit(domain: x.Expr) -> int:
    """Return the most values of a domain. Those of a type other than integers are listed in advance."""
    is_listed = isinstance(domain, x.Apply) and domain.op is Op.ALL and not ends_of(domain)
    return t.MAX_DOMAIN if is_listed else MAX_CHOICES


def may_be_wide(domain: x.Expr) -> bool:
    """Return whether a domain is a range or a set of subsets whose type admits too many values."""
    match domain:
        case x.Apply(Op.RANGE | Op.SUBSETS | Op.ALL, _, t.Set(of)):
            return (t.size(of) or 0) > find_limit(domain)
    return False


def may_exceed_32_bits(domain: x.Expr) -> bool:
    """Return whether a domain may have 2^32 or more values in some state."""
    match domain:
        case x.Apply(Op.SUBSETS, _, t.Set(of)):
            return (t.size(of) or 0) >= 1 << 32
    return count_elements(domain) >= 1 << 32


def may_count_beyond_32_bits(system: System) -> bool:
    """Return whether generated C may meet a `pick` among 2^32 or more values."""
    try:
        check_actions(system)
    except TooManyChoices:
        return False  # only the symbolic engine accepts it
    picks = (choice for _, block in _list_steps(system) for choice in list_choices((), block))
    return any(may_exceed_32_bits(pick.domain) for pick in picks)


def check_actions(system: System) -> None:
    """Raise `Mistakes` for a choice that is too wide in every state. Compiled code does not count."""
    initial = list_choices((), system.init)
    choices = [choice for choice in initial if find_limit(choice.domain) < MAX_CHOICES]
    for action in system.actions:
        narrowed = staged(action, system).action
        choices += list_choices(narrowed.params, narrowed.body)
    for choice in choices:
        check_count(_count_fewest(choice.domain), find_limit(choice.domain), domain=choice.domain)


def check_listed(system: System) -> None:
    """Raise `Mistakes` for a choice whose values are too many for a table in generated C."""
    for domain in _list_domains(system):
        if (limit := find_limit(domain)) < MAX_CHOICES:
            check_count(_count_fewest(domain), limit, domain=domain)


def can_enumerate(system: System, most: float = _MOST_COMBINATIONS) -> bool:
    """Return whether the explicit engines may get through every step. A state may still prove them wrong."""
    domains = _list_domains(system)
    is_allowed = all(_count_fewest(domain) <= find_limit(domain) for domain in domains)
    return is_allowed and count_fixed_choices(system) <= most


def count_fixed_choices(system: System) -> int:
    """Return the most combinations of choices that one step has whatever the state."""
    return max(
        _count_combinations(param.domain for param in params) * _count_picks(block)
        for params, block in _list_steps(system)
    )


def _list_steps(system: System) -> list[tuple[tuple[Param, ...], s.Block]]:
    """Return the parameters and the code of the initialisation and of each action, after narrowing."""
    actions = (staged(action, system).action for action in system.actions)
    return [
        ((), narrow(system.init, system)),
        *((action.params, action.body) for action in actions),
    ]


def _list_domains(system: System) -> list[x.Expr]:
    return [choice.domain for step in _list_steps(system) for choice in list_choices(*step)]


def _count_combinations(domains: Iterable[x.Expr]) -> int:
    return math.prod(max(1, _count_fewest(domain)) for domain in domains)


def _count_picks(block: s.Block) -> int:
    """Return the combinations of the picks along the widest path through a block."""
    count = _count_combinations(pick.domain for pick in block if isinstance(pick, s.Pick))
    for statement in block:
        inner = max(map(_count_picks, s.blocks_of(statement)), default=1)
        rounds = _count_combinations([statement.domain]) if isinstance(statement, s.For) else 1
        # More rounds would only make a count that is already too high slow to compute.
        count *= inner ** min(rounds, _MOST_COMBINATIONS.bit_length())
    return count


def _count_fewest(domain: x.Expr) -> int:
    """Return how many values a domain has in every state, as far as its types show."""
    match domain, [end.type for end in ends_of(domain) or ()]:
        case _, [t.Int(_, highest_start), t.Int(lowest_end, _)]:
            return max(lowest_end - highest_start + 1, 0)
        case x.Apply(Op.SUBSETS, (whole,)), _:
            return 1 << _count_fewest(whole)
        case x.Apply(Op.ALL, _, t.Set(of)), _:
            return t.size(of) or 0
    return 0
