"""Join the steps that differ only in the outcome of a test into one step with an `if`.

Example: lowering turns a test of a procedure's result into two steps, each of which may block halfway:

    let ok = …; require ok; A
    let ok = …; require not ok; B

The single step `let ok = …; if ok { A } else { B }` has the same transitions. It never blocks, so it can be
a part of a transaction (see `local`).
"""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import conj
from dsmc.reduce.protocol.network import Step


def join_branches(steps: Sequence[Step]) -> Step | None:
    """Join steps that differ only in the outcome of a test into one step with an `if`, or return None.

    `when c { A }` and `when not c { B }` become `if c { A } else { B }`. The test may be in the guards,
    or in a `require` after the code that computes its operands. The result has the action of the first
    step.
    """
    signatures = {(step.locals, step.params, step.route) for step in steps}
    if len(signatures) > 1:
        return None

    guards = [x.conjuncts(step.guard) for step in steps]
    common_guard = _find_common_prefix(guards)
    blocks = []
    for guard, step in zip(guards, steps, strict=True):
        own_tests = [s.Require(test) for test in guard[len(common_guard) :]]
        blocks.append(_split_conditions((*own_tests, *step.body)))

    body = _join(blocks)
    if body is None:
        return None
    return replace(steps[0], guard=conj(*common_guard), body=body)


def _find_common_prefix(guards: Sequence[Sequence[x.Expr]]) -> list[x.Expr]:
    """Return the conjuncts with which all guards begin."""
    prefix = []
    for tests in zip(*guards, strict=False):
        if len(set(tests)) > 1:
            break
        prefix.append(tests[0])
    return prefix


def _split_conditions(block: s.Block) -> s.Block:
    """Turn each `require a and b` into `require a; require b`."""
    result: list[s.Statement] = []
    for statement in block:
        if isinstance(statement, s.Require):
            result += [s.Require(test) for test in x.conjuncts(statement.condition)]
        else:
            result.append(statement)
    return tuple(result)


def _join(blocks: Sequence[s.Block]) -> s.Block | None:
    """Join blocks that are equal up to a test, which some require to hold and the others to fail.

    `P; require c; A` and `P; require not c; B` give `P; if c { A } else { B }`. Return None if the
    blocks differ in another way.
    """
    if len(blocks) == 1:
        return blocks[0]
    if not all(blocks):
        return None  # one has ended before any test told it apart from the others

    first_statements = list(dict.fromkeys(block[0] for block in blocks))
    if len(first_statements) == 1:
        rest = _join([block[1:] for block in blocks])
        return None if rest is None else (first_statements[0], *rest)

    for test in first_statements:
        if not isinstance(test, s.Require):
            continue
        # The negation may be a conjunction, and then takes several statements.
        opposite = _split_conditions((s.Require(x.negation(test.condition)),))
        passing = [block[1:] for block in blocks if block[0] == test]
        failing = [block[len(opposite) :] for block in blocks if block[: len(opposite)] == opposite]
        if len(passing) + len(failing) != len(blocks):
            continue

        then = _join(passing)
        orelse = _join(failing)
        if then is None or orelse is None:
            return None
        return (s.If(test.condition, then, orelse),)
    return None
