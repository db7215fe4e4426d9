"""Says what the branches, loops and guards of each step decide, on which values, and what they skip."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from functools import lru_cache

from dsmc.base.frozen import replace
from dsmc.base.source import Source, Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression, find_head, find_statement, list_syntax
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import variables_in
from dsmc.ir.evaluate import World
from dsmc.ir.ops import Op
from dsmc.ir.system import Construct, Kind, Purpose, Storage
from dsmc.ir.types import BOOL, Set
from dsmc.traces.explanation.slicing import Test, find_test, list_accesses
from dsmc.traces.record.accesses import Access, Location, list_reads
from dsmc.traces.record.code import is_inside, write_span
from dsmc.traces.record.data import AnyTrace, Step, TraceData
from dsmc.traces.record.locations import locate
from dsmc.traces.record.phrases import Phrase, fill, join, quote
from dsmc.traces.record.timers import counts_down, list_ticking
from dsmc.traces.wording.conditions import state_truth
from dsmc.traces.wording.evaluations import (
    DEPTH,
    Definition,
    Describer,
    Scope,
    describe_definition,
    find_truth,
    is_quotable,
)

_LONGEST = 44  # of quoted code; of a longer block only one statement is quoted
_FULL = 120  # a longer explanation gets an ellipsis in place of further clauses


def add_outcomes(trace: AnyTrace) -> AnyTrace:
    """Return the trace with the decisions of its steps, and the local names that they rest on."""
    if trace.execution is None:
        return trace
    lines = _Decisions(trace).lines.items()
    return trace.with_steps(
        replace(trace.steps[n], branches=tuple(dict.fromkeys(found))) for n, found in lines
    )


def is_idle(step: Step) -> bool:
    """Is it a handler that neither changes nor sends anything?"""
    return bool(step.received) and not (
        step.thread or step.sent or any(c.was for c in step.changes)
    )


def describe_test(trace: TraceData, step: Step) -> str:
    """Return a sentence on what the test of a thread decides; nothing for another step."""
    return step.branches[0] if step.branches and find_test(trace, step) else ""


class _Decisions:
    """Goes through a run once, and collects the `lines` of each step."""

    def __init__(self, trace: TraceData) -> None:
        assert trace.execution is not None
        self._trace, self._run = trace, trace.execution
        self._functions = {one.name: one for one in self._run.system.functions}
        variables = self._run.system.variables
        self._timers = {v.name for v in list_ticking(self._run.system)}
        self._control = {v.name for v in variables if v.storage is Storage.CONTROL}
        self._locals = {
            v.name for v in variables if v.storage is Storage.LOCAL or v.purpose is Purpose.SCRATCH
        }
        self._definitions: dict[Location, Definition] = {}
        #: The `while` loops whose last test was true, each with its thread.
        self._entered: set[object] = set()
        self._describer = Describer()
        self.lines = defaultdict[int, list[str]](list)
        accesses = self._run.accesses or list_accesses(trace)
        for step in trace.recorded[1:]:
            if not counts_down(self._run.steps[step.number - 1]):
                self._follow(step, accesses[step.number])
        for _ in range(DEPTH):
            earlier, self._describer.earlier = self._describer.earlier, []
            for name, (value, scope) in dict.fromkeys(earlier):
                self.lines[scope.step] += filter(None, [self._define(name, value, scope)])

    def _follow(self, step: Step, accesses: Sequence[Access]) -> None:
        """Note what a step assigns to local names, and describe the conditions that decide something.

        All conditions count in a run that is not sliced, and in a handler that does nothing.
        """
        known: dict[Location, Definition] = {}
        shows_all = is_idle(step) or not self._run.accesses
        test, is_deciding, guards, lines = find_test(self._trace, step), False, [], []
        for access in accesses:
            if (at := access.evaluation) is None:
                self._forget(access.target)
                continue
            world = World(self._functions, at.state, observe=lambda _name, _event, args: args[0])
            found = {one: known.get(one) or self._definitions.get(one) for one in access.sources}
            scope = Scope(step.number, world, at.names, {k: v for k, v in found.items() if v})
            if access.target and not access.target.variable:
                known[access.target] = at.expr, scope
            elif access.target and access.target.variable in self._locals:
                self._forget(access.target)
                if access.replaces:
                    self._definitions[access.target] = at.expr, scope
            elif access.target and access.target.variable in self._timers:
                lines.append(self._describe_timeout(step, at.expr, scope))
            elif access.target is None and (at.decides or shows_all):
                if at.statement:
                    lines.append(self._describe_inner(step, at.statement, scope))
                    continue
                is_deciding = True
                for e in self._split(at.expr):
                    if not test and (syntax := _find_if(e.span)):
                        lines.append(self._describe_merged_if(syntax, e, scope))
                    else:
                        guards.append((e, scope))
        line = (
            self._describe_test(step, test, guards) if test else self._describe_guard(step, guards)
        )
        self.lines[step.number] += filter(None, [line, *lines] if is_deciding else lines)

    def _forget(self, target: Location | None) -> None:
        """Drop the definitions that a write to a local name, or to a part of it, makes untrue."""
        for location in [one for one in self._definitions if target and one.overlaps(target)]:
            del self._definitions[location]

    def _describe_merged_if(self, syntax: ast.IfStatement, e: x.Expr, scope: Scope) -> str:
        """Return the outcome of an `if` in the guard of a step: it has a label, or follows a call."""
        holds = find_truth(e, scope)
        facts = self._explain([(e, scope)]) or _state_condition(syntax, holds)
        return join(", so ", [facts, _describe_effect(syntax, holds)])

    def _split(self, guard: x.Expr) -> list[x.Expr]:
        """Return the conditions that a guard joins, without the tests of a thread's position.

        A conjunction that lowering has made has the span of its last part.
        """
        parts = x.list_written_conjuncts(guard)
        is_whole = all(one.span != guard.span and is_inside(one.span, guard.span) for one in parts)
        if parts and is_whole and _find_if(guard.span):
            return [guard]
        return [one for one in parts if self._control.isdisjoint(variables_in([one]))]

    def _describe_test(self, step: Step, syntax: Test, guards: Sequence[Definition]) -> str:
        """Return the outcome of a step that is only the test of an `if`, `while` or `for`."""
        origin = self._run.steps[step.number - 1].action.origin
        holds = origin.construct is not Construct.LOOP_END and not origin.is_false_edge
        if isinstance(syntax, ast.ForStatement):
            # Only the first test evaluates the domain. The later ones read the values that are left.
            parts = [(part, scope) for e, scope in guards for part in x.walk(e)]
            if holds or not any(is_inside(part.span, _find_binder(syntax)) for part, _ in parts):
                return ""
            domain = next((one for one in parts if one[0].span == syntax.domain.span), None)
            return self._describe_empty(syntax, domain)
        loop = step.lane, step.thread, syntax.span
        if isinstance(syntax, ast.IfStatement):
            effect = _describe_effect(syntax, holds) or f"enters the `{'if' if holds else 'else'}`"
        elif holds:
            effect = "enters the `while`"
            self._entered.add(loop)
        else:
            effect = "the loop ends" if loop in self._entered else _skip(syntax.body)
            self._entered.discard(loop)
        return fill("{}, so {}", self._explain(guards) or _state_condition(syntax, holds), effect)

    def _describe_timeout(self, step: Step, ticks: x.Expr, scope: Scope) -> str:
        """Return when a `timeout after` of the spec is due and what it does, if a step starts it."""
        span = self._run.steps[step.number - 1].action.origin.span
        for arm in list_syntax(span) if is_quotable(ticks) else ():
            if isinstance(arm, ast.TimeoutArm) and arm.after and arm.after.span == ticks.span:
                head = quote(Phrase("timeout after ", write_span(ticks.span)))
                body = _quote_block(arm.body) if arm.body.items else ""
                due = fill("after {} ticks of this wait, {} can run", scope.show(ticks) or "", head)
                return join(" ", [due, body])
        return ""

    def _describe_inner(self, step: Step, statement: s.If | s.While | s.For, scope: Scope) -> str:
        """Return the outcome of an `if`, `match` or empty `for` inside a step."""
        syntax = None if is_prelude(statement.span.source) else find_statement(statement.span)
        if isinstance(statement, s.For):
            domain = scope.show(statement.domain)
            is_empty = domain is not None and isinstance(domain.type, Set) and not domain.value
            if is_empty and isinstance(syntax, ast.ForStatement):
                return self._describe_empty(syntax, (statement.domain, scope))
            return ""
        if not statement.span.text and (subject := _find_subject(statement.condition)):
            source = scope.find_definition(subject, must_hold_now=True)
            subject, scope = source or (subject, scope)
            is_news = is_quotable(subject) and not self._is_evident(step, subject, scope)
            value = scope.show(subject) if is_news else None
            return fill("{} is {}", quote(write_span(subject.span)), value) if value else ""
        if isinstance(statement, s.If) and isinstance(syntax, ast.IfStatement):
            return self._describe_if(step, statement, syntax, scope)
        return ""

    def _describe_if(
        self, step: Step, statement: s.If, syntax: ast.IfStatement, scope: Scope
    ) -> str:
        """Return the outcome of an `if` inside a step.

        The step's effects show the branch that it takes. So the skipped one is quoted only if it is
        the only one, or assigns a variable of the property.
        """
        e = statement.condition
        if not e.span.text or (value := scope.show(e)) is None:
            return ""
        holds = bool(value.value)
        if not holds and isinstance(syntax.orelse, ast.IfStatement) and _is_other_case(e, scope):
            return ""
        skipped = s.assigned(statement.orelse if holds else statement.then)
        matters = any(one.place and one.place.variable in skipped for one in self._trace.relevant)
        has_effect = matters or (_jumps(syntax.then) == holds and (holds or not syntax.orelse))
        effect = _describe_effect(syntax, holds) if has_effect else ""
        parts = [e]
        if holds and not effect:
            parts = [
                one for one in x.list_written_conjuncts(e) if not self._is_evident(step, one, scope)
            ]
        facts = self._explain([(one, scope) for one in parts]) or (
            parts and _state_condition(syntax, holds)
        )
        before = self._trace.states[step.number - 1]
        is_later = any(scope.world.state[v] != before[v] for v in variables_in([e]) - self._locals)
        return join(", so ", [Phrase("then " * is_later, facts), effect]) if facts else ""

    def _describe_guard(self, step: Step, guards: Sequence[Definition]) -> str:
        """Return the parts of a step's guard that are not evident."""
        origin = self._run.steps[step.number - 1].action.origin
        if origin.kind is Kind.FAULT:
            return ""
        if step.thread and isinstance(find_statement(origin.span), Test):  # it has a label
            return self._explain(guards)
        facts = self._explain(
            [one for one in guards if not self._is_evident(step, *one, is_guard=True)]
        )
        return facts and Phrase("when ", facts)

    def _is_evident(self, step: Step, e: x.Expr, scope: Scope, *, is_guard: bool = False) -> bool:
        """Does a condition only test a parameter, or a variable whose value the step shows anyway?

        It may compare it with a value. A guard may also bound it by a number, or test a variable that
        has its initial value. A timer is never evident.
        """
        match e:
            case x.Apply(Op.NOT, (operand,)) | x.Apply(Op.EQ, (operand, x.Lit())):
                return self._is_evident(step, operand, scope, is_guard=is_guard)
            case x.Apply(Op.LT | Op.LE | Op.GT | Op.GE | Op.NE, (operand, x.Lit() as limit)):
                is_named = isinstance(find_expression(limit.span), ast.Name)
                return (
                    is_guard
                    and not is_named
                    and self._is_evident(step, operand, scope, is_guard=True)
                )
            case x.Local() | x.Field() if not variables_in([e]):
                return not any(map(scope.find_definition, x.walk(e)))
            case x.Global() | x.Apply(Op.GET):
                reads = list_reads(e, scope.world, scope.names)
                shown = {locate(one.place) for one in (*step.reads, *step.changes) if one.place}
                start = Scope(0, World(self._functions, self._trace.states[0]), scope.names, {})
                is_initial = is_guard and start.show(e) == scope.show(e)
                is_timer = any(one.variable in self._timers for one in reads)
                return not is_timer and (is_initial or reads <= shown)
        return False

    def _describe_empty(self, loop: ast.ForStatement, domain: Definition | None) -> str:
        head = write_span(_find_binder(loop))
        values = self._describer.describe_values(*domain) if domain else ""
        return fill("there is no {}, so {}", join(": ", [quote(head), values]), _skip(loop.body))

    def _explain(self, conditions: Sequence[Definition]) -> str:
        """Return the facts behind the values of some conditions, as one sentence."""
        self._describer.stated.clear()
        found = (c for one in conditions for c in self._describer.describe_condition(*one))
        clauses: list[str] = []
        for clause in dict.fromkeys(found):
            if sum(map(len, clauses)) > _FULL:
                return join("; ", [*clauses, "…"])
            clauses.append(clause)
        return join("; ", clauses)

    def _define(self, name: x.Expr, value: x.Expr, scope: Scope) -> str:
        """Return how an earlier step has computed a local name. A statement of a thread is its own title."""
        if value.type == BOOL:
            return self._explain([(value, scope)])
        step = self._trace.steps[scope.step]
        origin = self._run.steps[scope.step - 1].action.origin
        is_title = step.plain_title == origin.text and is_inside(value.span, origin.span)
        return describe_definition(name, value, scope, quotes=not is_title)


def _is_other_case(e: x.Expr, scope: Scope) -> bool:
    """Does a condition in a chain of `else if` fail at its first comparison with a constant?"""
    first = next(iter(x.conjuncts(e)), e)
    is_case = isinstance(first, x.Apply) and first.op is Op.EQ and isinstance(first.args[1], x.Lit)
    return is_case and (value := scope.show(first)) is not None and not value.value


def _state_condition(syntax: ast.IfStatement | ast.WhileStatement, holds: bool) -> str:
    return state_truth(write_span(syntax.condition.span), holds)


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
            while isinstance(part, x.Field | x.Convert) and not is_quotable(part):
                part = part.of
            return part
    return None


def _find_binder(loop: ast.ForStatement) -> Span:
    """Return the `x in domain where …` of a loop."""
    return find_head(loop.span)._replace(start=loop.name.span.start)


def _find_if(condition: Span) -> ast.IfStatement | None:
    """Return the `if` statement of the spec that has a condition."""
    is_own = condition.source.name and not is_prelude(condition.source)
    return _index_ifs(condition.source).get(condition) if is_own else None


@lru_cache(maxsize=8)
def _index_ifs(source: Source) -> dict[Span, ast.IfStatement]:
    nodes = list_syntax(Span(source, 0, len(source.text)))
    return {one.condition.span: one for one in nodes if isinstance(one, ast.IfStatement)}


def _describe_effect(syntax: ast.IfStatement, holds: bool) -> str:
    """Return the jump that an `if` leads to, since that is no step, or else the block that it skips."""
    if holds and _jumps(syntax.then):
        return Phrase("goes on to ", _quote_block(syntax.then))
    skipped = syntax.orelse if holds else syntax.then
    return _skip(skipped) if isinstance(skipped, ast.Block) and skipped.items else ""


def _jumps(block: ast.Block) -> bool:
    jumps = ast.ReturnStatement | ast.BreakStatement | ast.StopStatement | ast.ThrowStatement
    return any(isinstance(one, jumps) for one in block.items)


def _skip(block: ast.Block) -> str:
    return Phrase("skips ", _quote_block(block))


def _quote_block(block: ast.Block) -> str:
    """Return a short block, or its first statement that sends, or else the first that has an effect."""
    text = write_span(block.items[0].span.to(block.items[-1].span)) if block.items else ""
    if len(text) <= _LONGEST:
        return quote(text)
    blocks = (one for one in list_syntax(block.span) if isinstance(one, ast.Block))
    statements = sorted((st for one in blocks for st in one.items), key=lambda st: st.span.start)
    sends = [one for one in statements if isinstance(one, ast.Send | ast.Broadcast | ast.Reply)]
    effects = [one for one in statements if not isinstance(one, ast.Let | ast.LocalVariable)]
    chosen = (sends or effects or statements)[0]
    return Phrase("the block with ", quote(write_span(find_head(chosen.span))))
