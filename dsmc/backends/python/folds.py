"""Quantifiers, comprehensions and sums: what they go through, and what they make of it."""

from __future__ import annotations

from functools import partial

from dsmc.backends.choices import MAX_CHOICES, check_count, find_limit, may_be_wide
from dsmc.backends.codec import (
    length_shift,
    list_registers,
    low,
    members,
    width,
)
from dsmc.backends.python import runtime
from dsmc.backends.python.expressions import Expressions
from dsmc.backends.unroll import written_out
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.elimination.quantifiers import restrict_quantifier
from dsmc.ir.joining import ends_of
from dsmc.ir.ops import Op
from dsmc.ir.stmt import Pick
from dsmc.ir.system import Param
from dsmc.ir.types import Type
from dsmc.ir.width import count_elements, is_wide_domain

#: A loop over a domain that can have more values polls at each of them.
_SHORT_LOOP = 256


def items(emit: Expressions, domain: x.Expr, *, distinct: bool = False) -> str:
    """What a domain goes through, as a Python iterable of registers. Every loop starts with a poll."""
    with emit.unnamed():
        values = _items(emit, domain)
    if _may_be_long(domain):
        text = f"polled({values})"
    elif emit.pool.counts_iterations:
        text = f"counted({values})"
    else:
        text = f"(due and poll() or {values})"
    repeats = distinct and not isinstance(domain.type, t.Set)
    return f"dict.fromkeys({text})" if repeats else text


def _may_be_long(domain: x.Expr) -> bool:
    """Other domains poll by themselves, or are values that the state has room for."""
    match domain:
        case x.Apply(Op.RANGE | Op.ALL, _, t.Set(of)):
            return (t.size(of) or 0) > _SHORT_LOOP
    return False


def choices(emit: Expressions, choice: Param | Pick) -> str:
    """Return the distinct values of a parameter or `pick`, as `items` does, or fail if they are many."""
    domain = choice.domain
    if emit.pool.sample and is_wide_domain(domain):
        named = emit.pool.name("choice", (choice.name, choice.type))
        with emit.unnamed():
            values = f"list_values(*{named}, {', '.join(map(emit.value, ends_of(domain) or ()))})"
        return f"counted({values})" if emit.pool.counts_iterations else values
    if not may_be_wide(domain):
        return _announced(emit, domain)
    check = emit.pool.name("check", partial(check_count, domain=domain), domain.span)
    with emit.unnamed():
        match domain:
            case x.Apply(Op.SUBSETS, (whole,)):
                count = f"1 << ({emit.value(whole)}).bit_count()"
            case x.Apply(Op.RANGE, (first, last)):
                count = f"{emit.value(last)} - ({emit.value(first)}) + 1"
            case _:  # the values of the type are too many to list
                return f"{check}({t.size(t.parts(domain.type)[0])}, {find_limit(domain)})"
    return f"({check}({count}) or {_announced(emit, domain)})"


def _announced(emit: Expressions, domain: x.Expr) -> str:
    """Return the distinct values of a choice. In a wide step they are counted, so that a search can pause."""
    is_wide, count = is_wide_domain(domain), count_elements(domain)
    if not (is_wide or (emit.pool.is_step_wide and count > 1)):
        return items(emit, domain, distinct=True)
    if not is_wide:
        announce = emit.pool.name("announce", emit.pool.announce)
        return f"({announce}(range({min(count, MAX_CHOICES)})) and {items(emit, domain, distinct=True)})"
    announce = emit.pool.name("announce", emit.pool.announce_wide)
    with emit.unnamed():
        return f"polled({announce}({_items(emit, domain)}))"


def _items(emit: Expressions, domain: x.Expr) -> str:
    match domain, domain.type:
        case x.Apply(Op.ALL), t.Set(of):
            return _whole(emit, of)
        case x.Apply(Op.RANGE, (first, last)), _:
            return f"range({emit.value(first)}, {emit.value(last)} + 1)"
        case x.Apply(Op.SUBSETS, (whole,)), _:
            return f"subsets({emit.value(whole)})"
        case x.Lit(values), t.Set(of):  # its type may have millions of other values
            return emit.pool.name("listed", list_registers(of, values))
        case _, t.Set(of):
            memo = emit.pool.name("elements", runtime.elements_of(members(of)), ("elements", of))
            return f"{memo}[{emit.value(domain)}]"
        case _, t.Seq(of) if t.fixed(domain.type):
            assert isinstance(domain.type, t.Seq)
            shape = f"{length_shift(domain.type)}, {width(of)}, {low(of)}"
            return f"seq_items({emit.value(domain)}, {shape})"
        case _:
            return emit.value(domain)


def _whole(emit: Expressions, of: Type) -> str:
    match of:
        case t.Int(least, most):
            return f"range({least}, {most + 1})"
        case t.Bool():
            return "(0, 1)"
        case t.Enum() | t.Symbols() | t.Role() | t.NodeId():
            return f"range({t.names_count(of)})"
        case _:
            return emit.pool.name("all", members(of), ("all", of))


def fold(emit: Expressions, e: x.Fold) -> str:
    """The register of a fold."""
    if e.quantifier in (x.Quantifier.FORALL, x.Quantifier.EXISTS):
        return f"(1 if {emit.test(e)} else 0)"
    match e.quantifier:
        case x.Quantifier.THE | x.Quantifier.CHOOSE:
            elements = each(emit, e, emit.local(e.binders[0].name), e.body)
            return f"{e.quantifier.value}({elements})"
        case x.Quantifier.SUM:
            return f"sum({each(emit, e, emit.value(e.body))})"
        case x.Quantifier.MIN:
            return f"least({each(emit, e, emit.value(e.body))})"
        case x.Quantifier.MAX:
            return f"most({each(emit, e, emit.value(e.body))})"
        case _:
            return _collected(emit, e)


def _collected(emit: Expressions, e: x.Fold) -> str:
    match e.type:
        case t.Set(of):
            return f"set_of({each(emit, e, emit.rank(e.body, of))})"
        case t.Map(_, of) if t.fixed(e.type):
            return f"side_by_side({each(emit, e, emit.code(e.body, of))}, {width(of)})"
        case t.Seq(of) if t.fixed(e.type):
            shape = f"{length_shift(e.type)}, {width(of)}"
            return f"seq_of({each(emit, e, emit.code(e.body, of))}, {shape})"
        case t.Bag(_, bound):
            bag = f"tuple(sorted({each(emit, e, emit.value(e.body))}))"
            return bag if bound is None else f"bounded({bag}, {bound})"
        case _:
            return f"tuple({each(emit, e, emit.value(e.body))})"


def each(emit: Expressions, e: x.Fold, body: str, condition: x.Expr = x.TRUE) -> str:
    """A generator of the values of the body, in parentheses."""
    text = f"({body}"
    for i, binder in enumerate(e.binders):
        text += f" for {emit.local(binder.name)} in {emit.items(binder.domain)}"
        last = condition if i == len(e.binders) - 1 else x.TRUE
        wanted = x.conjunction([binder.where, last])
        if wanted != x.TRUE:
            text += f" if {emit.test(wanted)}"
    return text + ")"


def quantified(emit: Expressions, e: x.Fold) -> str:
    """`forall` or `exists` as a test."""
    e = restrict_quantifier(e, emit.functions)
    every = e.quantifier is x.Quantifier.FORALL
    parts = written_out(e)
    if parts is None:
        return f"{'all' if every else 'any'}({each(emit, e, emit.test(e.body))})"
    neutral = "True" if every else "False"
    tests = [test for test in dict.fromkeys(map(emit.test, parts)) if test != neutral]
    return "(" + (" and " if every else " or ").join(tests) + ")" if tests else neutral
