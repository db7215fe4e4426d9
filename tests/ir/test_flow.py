"""`Flow` finds exactly the paths that executions of random code take.

The code consists of numbered marks and control flow. Each condition is constant or may have either value.
The executions use Python's own loops and exceptions, and share nothing with `Flow`.
"""

from contextlib import suppress
from itertools import count, pairwise
from random import Random

import pytest

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.flow import Flow, count_on_longest_path, list_jumps_out

UNKNOWN = x.Global("unknown", t.BOOL)


def draw_code(seed):
    rng = Random(seed)
    numbers = count()

    def condition():
        return rng.choice([UNKNOWN, UNKNOWN, UNKNOWN, x.TRUE, x.FALSE])

    def mark():
        return s.Mark(str(next(numbers)), ())

    def draw_block(depth):
        return tuple(draw_statement(depth) for _ in range(rng.choice([0, 2, 3, 3])))

    def draw_statement(depth):
        def block():
            return draw_block(depth - 1)

        flat = [
            lambda: s.Leave(rng.choice(["", "a", "b"])),
            lambda: s.Throw(rng.choice(["", "a", "b"]), undo=rng.choice([(), (mark(),)])),
            lambda: rng.choice([s.Break(), s.Break(), s.Stop(), s.Return()]),
            lambda: rng.choice([s.Require, s.Await])(condition()),
        ]
        nested = [
            lambda: s.If(condition(), block(), block()),
            lambda: s.Choose((block(), block())),
            lambda: s.Receive(tuple(s.Arm(None, condition(), block()) for _ in range(2))),
            lambda: s.While(condition(), block()),
            lambda: s.For("each", t.BOOL, x.Global("some", t.Set(t.BOOL)), block()),
            lambda: s.Loop(block()),
            lambda: s.Scoped(rng.choice("ab"), block()),
            lambda: s.Try(block(), block(), rng.choice([(), ("a",), ("a", "b")])),
            lambda: s.Interruptible(block(), (mark(),)),
            lambda: s.Atomic(block()),
            lambda: s.Labelled("label", block()),
            lambda: s.Lock(s.Place(UNKNOWN), False, block()),
        ]
        if rng.random() < 0.4:
            return mark()
        return rng.choice(flat + nested if depth else flat)()

    return (mark(), *draw_block(4), mark())


class JumpError(Exception):
    def __init__(self, jump):
        self.jump = jump


class BlockedError(Exception):
    """The execution cannot go on."""


class ChoiceError(Exception):
    """The execution needs one more choice, at the given place."""


class Execution:
    """Runs code with a given list of choices, and lists the `marks` that it passes."""

    def __init__(self, choices):
        self.marks = ["start"]
        self._choices = list(choices)

    def run(self, block, interrupts=()):
        for statement in block:
            for interrupt in interrupts:
                if self._choose(statement, interrupt):
                    self.run(interrupt)
                    raise JumpError(s.Throw())
            self._execute(statement, interrupts)

    def _choose(self, *place):
        if not self._choices:
            raise ChoiceError(*map(id, place))
        return self._choices.pop(0)

    def _test(self, condition, place):
        is_true = self._choose(place)
        if condition not in (UNKNOWN, x.Lit(is_true, t.BOOL)):
            raise BlockedError
        return is_true

    def _require(self, condition):
        if condition == x.FALSE:
            raise BlockedError

    def _execute(self, statement, interrupts):
        try:
            self._enter(statement, lambda block: self.run(block, interrupts), interrupts)
        except JumpError as error:
            match statement, error.jump:
                case s.Try(_, handler, errors), s.Throw(name) if name in errors or not errors:
                    self.run(handler, interrupts)
                case s.Scoped(name), s.Leave(left) if name == left:
                    pass
                case s.Loop() | s.While() | s.For(), s.Break():
                    pass
                case _:
                    raise

    def _enter(self, statement, run, interrupts):
        match statement:
            case s.Mark(number):
                self.marks.append(number)
            case s.Leave() | s.Throw() | s.Break() | s.Stop() | s.Return():
                run(getattr(statement, "undo", ()))
                raise JumpError(statement)
            case s.Require(condition) | s.Await(condition):
                self._require(condition)
            case s.If(condition, then, orelse):
                run(then if self._test(condition, statement) else orelse)
            case s.Choose(branches):
                run(branches[self._choose(statement)])
            case s.Receive(arms):
                arm = arms[self._choose(statement)]
                self._require(arm.when)
                run(arm.body)
            case s.While() | s.Loop():
                while self._test(getattr(statement, "condition", x.TRUE), statement):
                    run(statement.body)
            case s.For(body=body):
                while self._choose(statement):
                    run(body)
            case s.Interruptible(body, interrupt):
                self.run(body, (*interrupts, interrupt))
            case _:
                run(statement.body)


def list_executed_pairs(code):
    """Return the pairs of successive marks in all executions."""
    pairs, expanded, waiting = set(), set(), [()]
    while waiting:
        choices = waiting.pop()
        execution = Execution(choices)
        try:
            with suppress(JumpError):
                execution.run(code)
            execution.marks.append("end")
        except BlockedError:
            pass
        except ChoiceError as place:
            situation = (place.args, execution.marks[-1])
            if situation not in expanded:
                expanded.add(situation)
                waiting += [(*choices, False), (*choices, True)]
        pairs.update(pairwise(execution.marks))
    return pairs


class LastMark(Flow):
    def __init__(self, code):
        super().__init__()
        self.pairs = set()
        at_end = self.run(code, {"start"})
        self.pairs |= {(last, "end") for last in at_end}

    def assume(self, condition, facts, *, holds):
        return set() if condition == x.Lit(not holds, t.BOOL) else facts

    def visit(self, statement, facts):
        if not isinstance(statement, s.Mark):
            return super().visit(statement, facts)
        self.pairs |= {(last, statement.kind) for last in facts}
        return {statement.kind}


def test_the_paths_are_those_of_the_executions():
    for seed in range(2_000):
        code = draw_code(seed)
        assert LastMark(code).pairs == list_executed_pairs(code), seed


MARK = s.Mark("counted", ())


@pytest.mark.parametrize(
    ("code", "most"),
    [
        ((s.If(UNKNOWN, (MARK,), (MARK, MARK)), MARK), 3),
        ((s.If(UNKNOWN, (MARK, s.Leave())), MARK), 1),
        ((s.While(UNKNOWN, (MARK, s.Break())),), 1),
        ((s.Loop((MARK,)),), 5),
    ],
)
def test_the_count_is_that_of_the_longest_path(code, most):
    assert count_on_longest_path(code, lambda statement: statement == MARK, limit=5) == most


def test_only_jumps_without_a_target_in_the_block_lead_out():
    code = (
        s.Scoped("a", (s.Loop((s.Break(), s.Leave("a"), s.Leave("b"))),)),
        s.Try((s.Throw("a"), s.Throw("b")), (s.Throw("a"),), ("a",)),
        s.If(UNKNOWN, (), (s.Leave("a"),)),
    )
    assert list_jumps_out(code) == [s.Leave("b"), s.Throw("b"), s.Throw("a"), s.Leave("a")]
