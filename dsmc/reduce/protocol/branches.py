"""Joins the steps that differ only in the outcome of a test into one step with an `if`."""

from __future__ import annotations

import itertools
from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import conj
from dsmc.reduce.protocol.network import Step


def join_branches(steps: Sequence[Step]) -> Step | None:
    """Return one step with the transitions of all, or None. It has the action of the first.

    The test may be in the guards, or in a `require` after the code that computes its operands.
    """
    if len({(step.locals, step.params, step.route) for step in steps}) > 1:
        return None
    guards = [x.conjuncts(step.guard) for step in steps]
    columns = itertools.takewhile(lambda tests: len({*tests}) == 1, zip(*guards, strict=False))
    shared = [tests[0] for tests in columns]
    blocks = [
        _split_conditions((*map(s.Require, guard[len(shared) :]), *step.body))
        for guard, step in zip(guards, steps, strict=True)
    ]
    body = _join(blocks)
    return None if body is None else replace(steps[0], guard=conj(*shared), body=body)


def _split_conditions(block: s.Block) -> s.Block:
    """Return the block with one `require` for each conjunct."""
    split: s.Block = ()
    for st in block:
        is_test = isinstance(st, s.Require)
        split += tuple(map(s.Require, x.conjuncts(*s.exprs_of(st)))) if is_test else (st,)
    return split


def _join(blocks: Sequence[s.Block]) -> s.Block | None:
    if len(blocks) == 1:
        return blocks[0]
    if not all(blocks):
        return None
    heads = dict.fromkeys(block[0] for block in blocks)
    if len(heads) == 1:
        rest = _join([block[1:] for block in blocks])
        return None if rest is None else (*heads, *rest)
    for test in (head for head in heads if isinstance(head, s.Require)):
        opposite = _split_conditions((s.Require(x.negation(test.condition)),))
        passing = [block[1:] for block in blocks if block[0] == test]
        failing = [block[len(opposite) :] for block in blocks if block[: len(opposite)] == opposite]
        if len(passing) + len(failing) == len(blocks):
            then, orelse = _join(passing), _join(failing)
            return None if then is None or orelse is None else (s.If(test.condition, then, orelse),)
    return None
