"""Selects the branches, loops and guards of each step that a trace explains."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import lru_cache
from itertools import groupby
from typing import NamedTuple, TypeAlias

from dsmc.base.source import Source, Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression, find_head, find_statement, list_syntax
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import variables_in
from dsmc.ir.ops import Op
from dsmc.ir.system import Construct, Kind, Origin, Storage
from dsmc.ir.types import Set
from dsmc.traces.explanation.computations import Computation, Recorder
from dsmc.traces.explanation.steps import Test, find_test
from dsmc.traces.record.accesses import Access
from dsmc.traces.record.code import (
    find_either,
    is_inside,
    is_quotable,
    is_written,
    jumps,
    list_enclosing,
)
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.graph import UNRELATED
from dsmc.traces.record.locations import locate
from dsmc.traces.record.timers import counts_down, list_ticking


class Guard(NamedTuple):
    """The conditions that let a step happen. If it `is_test`, they are those of a labelled `if` or loop."""

    conditions: Sequence[Computation]
    is_test: bool


class Branch(NamedTuple):
    """The outcome of an `if` that is a part of a step. It `has_effect` if the step does not show it."""

    syntax: ast.IfStatement
    holds: bool
    conditions: Sequence[Computation]
    has_effect: bool


class ThreadTest(NamedTuple):
    """The outcome of an `if` or `while` that is a step. A loop `has_run` if its last test was true."""

    syntax: ast.IfStatement | ast.WhileStatement
    holds: bool
    conditions: Sequence[Computation]
    has_run: bool


class EmptyLoop(NamedTuple):
    """A `for` without elements."""

    syntax: ast.ForStatement
    domain: Computation | None


class Subject(NamedTuple):
    """The value by which a `match` chooses its arm."""

    computation: Computation


class TimedWait(NamedTuple):
    """The start of a `timeout after`."""

    syntax: ast.TimeoutArm
    ticks: Computation


class Choice(NamedTuple):
    """The branch that an `either` inside a step takes."""

    taken: ast.Block
    distance: float


Outcome: TypeAlias = Choice | Guard | Branch | ThreadTest | EmptyLoop | Subject | TimedWait


def is_idle(step: Step) -> bool:
    """Is it a handler that neither changes nor sends anything?"""
    if not step.received or step.thread or step.sent:
        return False
    return not any(change.was for change in step.changes)


class Outcomes:
    """The outcomes of the conditions in a run.

    `by_step` has those that decide something, each with the synchronous receiver that evaluates it, if
    any. `computed` has all that each step computes.
    """

    def __init__(self, trace: TraceData) -> None:
        assert trace.execution is not None
        self._trace = trace
        self._run = trace.execution
        system = self._run.system
        self._timers = {v.name for v in list_ticking(system)}
        self._control = {v.name for v in system.variables if v.storage is Storage.CONTROL}
        #: The `while` loops whose last test was true, each with its thread.
        self._entered: set[object] = set()
        self.recorder = Recorder(system)
        self.by_step: dict[int, list[tuple[str, Outcome]]] = {}
        self.computed: dict[int, list[tuple[Access, Computation]]] = {}
        for step in trace.recorded[1:]:
            if step.is_routine:
                self.recorder.forget()
            elif not counts_down(self._run.steps[step.number - 1]):
                self._add_step(step)

    def _add_step(self, step: Step) -> None:
        """Record what a step computes, and select the outcomes of each node that takes part in it."""
        number = step.number
        accesses = [] if step.error else self._run.get_graph().accesses[number]
        computed = list(self.recorder.record(number, self._trace.states[number - 1], accesses))
        self.computed[number] = computed
        self.by_step[number] = []
        for receiver, own in groupby(computed, lambda pair: pair[1].receiver):
            self.by_step[number] += [(receiver, outcome) for outcome in self._select(step, own)]

    def only_enables(self, guard: x.Expr) -> bool:
        """Does a guard only test a flag, a mode or the bound of a counter, and no timer?"""
        match guard:
            case (
                x.Apply(Op.NOT, (e,))
                | x.Apply(Op.EQ | Op.NE | Op.LT, (e, x.Lit()))
                | x.Apply(Op.GT, (e, x.Lit(0)))
            ):
                return self.only_enables(e)
            case x.Local() | x.Global() | x.Apply(Op.GET):
                return self._timers.isdisjoint(variables_in([guard]))
        return False

    def _get_origin(self, step: Step) -> Origin:
        return self._run.steps[step.number - 1].action.origin

    def _select(self, step: Step, recorded: Iterable[tuple[Access, Computation]]) -> list[Outcome]:
        """Return the outcomes that a step should state: that of its guard, then those in its body.

        All conditions count in a run that is not sliced, and in a handler that does nothing.
        """
        shows_all = is_idle(step) or not self._run.accesses
        test = find_test(self._trace, step)
        guard_matters = False
        guards: list[Computation] = []
        outcomes: list[Outcome | None] = []
        for access, computation in recorded:
            evaluation = access.evaluation
            assert evaluation is not None
            if access.target:
                if access.target.variable in self._timers:
                    outcomes.append(self._find_timed_wait(step, computation))
                continue
            matters = shows_all or access.distance <= UNRELATED
            if not (evaluation.controls and matters):
                continue
            if evaluation.statement:
                outcomes.append(self._find_inner(step, evaluation.statement, computation))
                continue

            guard_matters = True
            for part in self._split(computation):
                if not test and (merged := _find_merged_if(part)):
                    outcomes.append(merged)
                else:
                    guards.append(part)

        of_guard = (
            [self._find_test(step, test, guards)] if test else self._list_guards(step, guards)
        )
        if guard_matters:
            outcomes = [*of_guard, *outcomes]
        return [outcome for outcome in outcomes if outcome]

    def _split(self, guard: Computation) -> list[Computation]:
        """Return the conditions that a guard joins, without the tests of a thread's position.

        A conjunction that lowering has made has the span of its last part.
        """
        parts = x.list_written_conjuncts(guard.expr)
        is_whole = all(
            part.span != guard.span and is_inside(part.span, guard.span) for part in parts
        )
        if parts and is_whole and _find_if(guard.span):
            return [guard]
        return [
            guard.select(part) for part in parts if self._control.isdisjoint(variables_in([part]))
        ]

    def _find_test(self, step: Step, syntax: Test, guards: Sequence[Computation]) -> Outcome | None:
        """Return the outcome of a step that is only the test of an `if`, `while` or `for`."""
        origin = self._get_origin(step)
        holds = origin.construct is not Construct.LOOP_END and not origin.is_false_edge
        if isinstance(syntax, ast.ForStatement):
            # Only the first test evaluates the domain. The later ones read the values that are left.
            parts = [guard.select(part) for guard in guards for part in x.walk(guard.expr)]
            if holds or not any(is_inside(part.span, find_binder(syntax)) for part in parts):
                return None
            return EmptyLoop(syntax, next((p for p in parts if p.span == syntax.domain.span), None))
        loop = step.lane, step.thread, syntax.span
        outcome = ThreadTest(syntax, holds, guards, loop in self._entered)
        if holds:
            self._entered.add(loop)
        else:
            self._entered.discard(loop)
        return outcome

    def _list_guards(self, step: Step, guards: Sequence[Computation]) -> list[Guard]:
        """Return the parts of a guard that are not evident, in two groups: mere flags, and the rest."""
        origin = self._get_origin(step)
        if origin.kind is Kind.FAULT:
            return []
        if step.thread and isinstance(find_statement(origin.span), Test):
            return [Guard(guards, is_test=True)]
        informative = [
            guard for guard in guards if not self._is_evident(step, guard, is_guard=True)
        ]
        enabling = [guard for guard in informative if self.only_enables(guard.expr)]
        others = [guard for guard in informative if guard not in enabling]
        return [Guard(enabling, is_test=False), Guard(others, is_test=False)]

    def _find_timed_wait(self, step: Step, ticks: Computation) -> TimedWait | None:
        for arm in list_syntax(self._get_origin(step).span) if is_quotable(ticks.span) else ():
            if isinstance(arm, ast.TimeoutArm) and arm.after and arm.after.span == ticks.span:
                return TimedWait(arm, ticks)
        return None

    def _find_inner(
        self, step: Step, statement: s.Statement, computation: Computation
    ) -> Outcome | None:
        """Return the outcome of an `if`, `either`, `match` or empty `for` inside a step."""
        if isinstance(statement, s.Choose):
            either = find_either(statement)
            assert either is not None
            assert isinstance(computation.expr, x.Lit)
            return Choice(either.branches[computation.expr.value], computation.distance)
        syntax = find_statement(statement.span) if is_written(statement.span) else None
        if isinstance(statement, s.For):
            is_empty = (
                computation.value
                and isinstance(computation.value.type, Set)
                and not computation.value.value
            )
            if is_empty and isinstance(syntax, ast.ForStatement):
                return EmptyLoop(syntax, computation)
            return None
        if not statement.span.text and (part := _find_subject(computation.expr)):
            subject = computation.select(part)
            subject = subject.find_definition(must_hold_now=True) or subject
            is_informative = is_quotable(subject.span) and not self._is_evident(step, subject)
            return Subject(subject) if is_informative and subject.value else None
        if (
            isinstance(statement, s.If)
            and isinstance(syntax, ast.IfStatement)
            and computation.span.text
        ):
            return self._find_branch(step, statement, syntax, computation)
        return None

    def _find_branch(
        self, step: Step, statement: s.If, syntax: ast.IfStatement, condition: Computation
    ) -> Branch | None:
        """Return the outcome of an `if` inside a step, unless the step shows it anyway.

        The step's effects show the branch that it takes. So the skipped one matters only if it is
        the only one, or assigns a variable of the property. A jump is never visible.
        """
        holds = condition.is_true
        if not holds and isinstance(syntax.orelse, ast.IfStatement) and _is_other_case(condition):
            return None
        watched = {change.place.variable for change in self._trace.relevant if change.place}
        skips_watched = not watched.isdisjoint(
            s.assigned(statement.orelse if holds else statement.then)
        )
        if not holds:
            skips_only_branch = not syntax.orelse and not jumps(syntax.then)
            return Branch(syntax, holds, [condition], has_effect=skips_watched or skips_only_branch)
        if jumps(syntax.then) or (skips_watched and find_skipped(syntax, holds)):
            return Branch(syntax, holds, [condition], has_effect=True)

        # The title of an atomic block lists its changes, but not that one leads to another.
        deciding = {change.place.variable for change in step.deciding if change.place}
        if step.is_summary and not deciding.isdisjoint(s.assigned(statement.then)):
            return Branch(syntax, holds, [condition], has_effect=True)

        conjuncts = map(condition.select, x.list_written_conjuncts(condition.expr))
        informative = [part for part in conjuncts if not self._is_evident(step, part)]
        return Branch(syntax, holds, informative, has_effect=skips_watched) if informative else None

    def _is_evident(self, step: Step, condition: Computation, *, is_guard: bool = False) -> bool:
        """Does a condition only test a parameter, or a variable whose value the step shows anyway?

        It may compare it with a value. A guard may also bound it by a number, or test a variable that
        has its initial value. A timer is never evident, and the test of a message's sender always is.
        """
        if is_written(condition.span) and condition.span in _index_senders(condition.span.source):
            return True
        match condition.expr:
            case x.Apply(Op.NOT, (operand,)) | x.Apply(Op.EQ, (operand, x.Lit())):
                return self._is_evident(step, condition.select(operand), is_guard=is_guard)
            case x.Apply(Op.LT | Op.LE | Op.GT | Op.GE | Op.NE, (operand, x.Lit() as limit)):
                is_bound = is_guard and not isinstance(find_expression(limit.span), ast.Name)
                return is_bound and self._is_evident(step, condition.select(operand), is_guard=True)
            case x.Local() | x.Field() if not variables_in([condition.expr]):
                return not any(
                    condition.select(part).find_definition() for part in x.walk(condition.expr)
                )
            case x.Global() | x.Apply(Op.GET):
                reads = condition.list_reads()
                shown = {locate(c.place) for c in (*step.reads, *step.changes) if c.place}
                is_initial = is_guard and condition.has_same_value_in(self._trace.states[0])
                is_timer = any(read.variable in self._timers for read in reads)
                return not is_timer and (is_initial or reads <= shown)
        return False


def find_failure(recorded: Iterable[tuple[Access, Computation]], number: int) -> Computation | None:
    """Return the condition of an assertion where it is first false."""
    for access, condition in recorded:
        statement = access.evaluation and access.evaluation.statement
        if isinstance(statement, s.Assert) and statement.number == number and not condition.is_true:
            return condition
    return None


def _find_merged_if(guard: Computation) -> Branch | None:
    """Return the outcome of an `if` in the guard of a step: it has a label, or follows a call.

    The guard of its false edge is a negation without a span.
    """
    is_false_edge = isinstance(guard.expr, x.Apply) and guard.expr.op is Op.NOT
    condition = guard.operands[0] if is_false_edge and not guard.span.text else guard
    syntax = _find_if(condition.span)
    return Branch(syntax, condition.is_code_true, [condition], has_effect=True) if syntax else None


def _is_other_case(condition: Computation) -> bool:
    """Does a condition in a chain of `else if` fail at its first comparison with a constant?"""
    first = next(iter(x.conjuncts(condition.expr)), condition.expr)
    is_case = isinstance(first, x.Apply) and first.op is Op.EQ and isinstance(first.args[1], x.Lit)
    return is_case and not condition.select(first).is_true


def _find_subject(condition: x.Expr) -> x.Expr | None:
    """Return the one value that decides a condition: the subject of a `match`, or what it compares.

    The tests of a `match` arm have no place in the source, unlike the guard of a hook.
    """
    match condition:
        case x.IsCase(subject) | x.Apply(Op.EQ, (subject, x.Lit())) if condition.span.text:
            return subject
        case _ if condition.span.text:
            return None
    match next(iter(x.conjuncts(condition)), None):
        case (
            x.IsCase(part)
            | x.Apply(Op.EQ, (part, _))
            | x.Apply(Op.NOT, (x.Field() as part,))  # these two compare with `false` and `true`
            | (x.Field() as part)
        ):
            while isinstance(part, x.Field | x.Convert) and not is_quotable(part.span):
                part = part.of
            return part
    return None


def find_binder(loop: ast.ForStatement) -> Span:
    """Return the `x in domain where …` of a loop."""
    return find_head(loop.span)._replace(start=loop.name.span.start)


def find_skipped(syntax: ast.IfStatement, holds: bool) -> ast.Block | None:
    """Return the block that an `if` skips, unless it is empty or another `if`."""
    skipped = syntax.orelse if holds else syntax.then
    return skipped if isinstance(skipped, ast.Block) and skipped.items else None


@lru_cache(maxsize=1024)
def _find_if(condition: Span) -> ast.IfStatement | None:
    """Return the `if` statement of the spec that has a condition."""
    nodes = list_enclosing(condition) if is_written(condition) else ()
    tests = (node for node in nodes if isinstance(node, ast.IfStatement))
    return next((node for node in tests if node.condition.span == condition), None)


@lru_cache(maxsize=8)
def _index_senders(source: Source) -> set[Span]:
    """Return the nodes after each `from`. The test of a message's sender has their span."""
    nodes = list_syntax(Span(source, 0, len(source.text)))
    senders = (node.domain or node.name for node in nodes if isinstance(node, ast.Sender))
    values = (node.value if isinstance(node, ast.Compared) else node for node in senders)
    return {node.span for node in values if node}
