"""The record of what the steps of a run compute: each value, with its operands and their origins.

A `Computation` keeps an expression together with the state and the local names that it had where the step
evaluated it. Explanations take all their values from it, so they cannot confuse two states or two names.
"""

from __future__ import annotations

import operator
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple, TypeAlias

from dsmc.base.caching import cached_property
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.elimination.quantifiers import restrict_quantifier
from dsmc.ir.evaluate import World, evaluate, members
from dsmc.ir.names import written
from dsmc.ir.ops import OPS, Form, Op, RangeError
from dsmc.ir.signatures import UNBOUNDED
from dsmc.ir.system import Purpose, Storage, System
from dsmc.ir.width import is_wide_integer
from dsmc.traces.explanation import why
from dsmc.traces.record.accesses import Access, Location, Values, list_reads, make_step_world
from dsmc.traces.record.code import is_inside, is_quotable, list_names, write_span
from dsmc.traces.record.phrases import Argument
from dsmc.traces.record.terms import Shown

#: Definitions are followed through so many local names and functions.
DEPTH = 3
_SET_OPERATORS = ("union", "intersect", "minus")
_ARITHMETIC = (Op.ADD, Op.SUB, Op.MUL, Op.DIV, Op.MOD, Op.UNION, Op.INTERSECT, Op.MINUS)
#: The operators that lowering expands into others, each with its meaning.
_EXPANDED = {"**": operator.pow, "<<": operator.lshift, ">>": operator.rshift}


class _Point(NamedTuple):
    """The place in a step at which an expression is evaluated."""

    step: int
    world: World
    names: Values
    #: The computations that gave the local names their values.
    definitions: Mapping[Location, Computation]
    #: The value of each variable at the start of the step, apart from the local ones.
    start: Values
    #: The node that evaluates it, unless that is the step's own.
    receiver: str
    #: The distance of the evaluation from the violation.
    distance: float
    #: The elements for which the enclosing quantifiers evaluate the expression.
    elements: tuple[Argument, ...] = ()
    #: The number of enclosing calls.
    calls: int = 0


class Reason(NamedTuple):
    """A part of a condition that decides its value, with the counts and sums that it compares."""

    condition: Computation
    sums: tuple[why.Operand, ...]


class Witnessed(NamedTuple):
    """The reasons that hold for some values of bound names."""

    binding: why.Binding
    reasons: tuple[AnyReason, ...]


AnyReason: TypeAlias = Reason | Witnessed


class Operation(NamedTuple):
    """An operator as the spec writes it, such as `div` or `min`, and its operands before any conversion."""

    sign: str
    operands: list[Computation]


class Computation:
    """An expression at one point of a step. Its parts are computed when they are first needed.

    `used_in` is the state in which the value is used. It is a later one for the definition of a name.
    """

    def __init__(self, expr: x.Expr, point: _Point, used_in: Values) -> None:
        self.expr = expr
        self.span = expr.span
        self.step = point.step
        self.elements = point.elements
        self.receiver = point.receiver
        self.distance = point.distance
        self._point = point
        self._used_in = used_in

    @cached_property
    def value(self) -> Shown | None:
        """The value of the expression, or None if it is undefined or reads a name that is not bound."""
        e = self.expr
        point = self._point
        if not why.is_bound(e, point.names):
            return None
        try:
            value = evaluate(e, point.world, point.names)
        except RangeError:
            return None
        if isinstance(e.type, t.Bag) and self._is_written_as_set():
            return Shown(t.Set(e.type.of), frozenset(value))
        return Shown(e.type, value)

    @property
    def is_true(self) -> bool:
        """Whether the value is `true`."""
        return bool(self.value and self.value.value)

    @property
    def is_code_true(self) -> bool:
        """Whether the code at the span is true. Lowering may have negated it without changing the span."""
        return self.strip_negation().is_true != why.is_inverted(self.strip_negation().expr)

    @property
    def syntax(self) -> Node | None:
        """The code at the span."""
        return find_expression(self.span)

    @property
    def operands(self) -> list[Computation]:
        """The expressions directly inside this one."""
        return list(map(self.select, x.children(self.expr)))

    def select(self, part: x.Expr) -> Computation:
        """Return the computation of a part of the expression. A name that this binds has no value yet."""
        usage = x.find_usage(self.expr)
        point = self._point
        if hidden := (usage.bound - usage.free) & point.names.keys():
            point = point._replace(names={k: v for k, v in point.names.items() if k not in hidden})
        return Computation(part, point, self._used_in)

    def strip_negation(self) -> Computation:
        """Drop the negations that have the span of their operand, such as that of `not in`."""
        e = self.expr
        while isinstance(e, x.Apply) and e.op is Op.NOT and e.args[0].span == e.span:
            e = e.args[0]
        return self if e is self.expr else self.select(e)

    def strip_conversion(self) -> Computation:
        """Return the value before it is converted to another type."""
        is_converted = isinstance(self.expr, x.Convert)
        return self.operands[0].strip_conversion() if is_converted else self

    def _is_written_as_set(self) -> bool:
        """A set of a large type is stored as a bag."""
        if isinstance(self.expr, x.Field) and t.is_sparse(self.expr.of.type):
            return True
        syntax = self.syntax
        is_operation = isinstance(syntax, ast.Binary) and syntax.op in _SET_OPERATORS
        return is_operation or isinstance(syntax, ast.SetValue | ast.SetComprehension)

    # ------------------------------------------------------------ the state that it reads

    def list_reads(self) -> set[Location]:
        """Return the state that the value depends on."""
        return list_reads(self.expr, self._point.world, self._point.names)

    def has_same_value_in(self, state: Values) -> bool:
        """Return whether the expression would have its value in another state too."""
        point = self._point._replace(world=make_step_world(self._point.world.functions, state))
        return Computation(self.expr, point, state).value == self.value

    def differs_from(self, state: Values) -> bool:
        """Return whether it reads a variable that has another value in a state, which may lack some."""
        return bool(self._list_differences(state))

    def _list_differences(self, state: Values) -> list[str]:
        own = self._point.world.state
        read = variables_in([self.expr])
        return [name for name in read if state.get(name, own[name]) != own[name]]

    @property
    def is_outdated(self) -> bool:
        """Whether a variable that it reads has changed by the time that its value is used."""
        return self.differs_from(self._used_in)

    @property
    def follows_write(self) -> bool:
        """Whether it reads a variable that its step has already changed."""
        return self.differs_from(self._point.start)

    def list_changed_variables(self) -> list[str]:
        """Return the variables that it reads and that its step has already changed."""
        return sorted(self._list_differences(self._point.start))

    # ------------------------------------------------------------ operands

    @cached_property
    def operation(self) -> Operation | None:
        """The operator and operands, if the code is arithmetic or a range.

        `min` and `max` count only for wide values, and a negation only around other arithmetic.
        """
        expr = self.expr
        syntax = self.syntax
        if isinstance(syntax, ast.Binary) and syntax.op in _EXPANDED:
            return self._restore_operation(syntax)
        if not isinstance(expr, x.Apply):
            return None

        operands = [operand.strip_conversion() for operand in self.operands]
        if expr.op in (*_ARITHMETIC, Op.RANGE) and isinstance(syntax, ast.Binary | ast.Interval):
            return Operation(get_sign(expr.op), operands)
        is_cap = expr.op in (Op.LEAST, Op.GREATEST) and has_wide_operand(expr)
        if is_cap or (expr.op is Op.NEG and operands[0].operation):
            return Operation(get_sign(expr.op), operands)
        return None

    def _restore_operation(self, syntax: ast.Binary) -> Operation | None:
        """Return the power or shift that lowering has expanded, if its operands can still be found."""
        expr = self.expr
        if isinstance(expr, x.Lit) or self.value is None:
            return None
        left = self._find_operand(syntax.left)
        right = self._find_operand(syntax.right)
        if syntax.op != "**" and isinstance(expr, x.Apply) and expr.op in (Op.MUL, Op.DIV):
            # The shift has become a multiplication or division by a power of two.
            left, factor = (operand.strip_conversion() for operand in self.operands)
            if right is None and factor.value:
                right = self.select(x.number(factor.value.value.bit_length() - 1))

        if not (left and left.value and right and right.value):
            return None
        recomputed = _EXPANDED[syntax.op](left.value.value, right.value.value)
        return Operation(syntax.op, [left, right]) if recomputed == self.value.value else None

    def _find_operand(self, syntax: ast.Expr) -> Computation | None:
        if isinstance(syntax, ast.Number):
            return self.select(x.number(syntax.value))
        parts = (part for part in x.walk(self.expr) if part.span == syntax.span)
        return next((self.select(part).strip_conversion() for part in parts), None)

    def list_compared_tuples(self) -> list[Shown]:
        """Return the sides of a comparison of two written tuples, which lowering has taken apart."""
        syntax = self.syntax
        if not isinstance(syntax, ast.Binary):
            return []
        sides = []
        for side in (syntax.left, syntax.right):
            items = side.items if isinstance(side, ast.TupleValue) else ()
            parts = [part.value for part in map(self._find_operand, items) if part and part.value]
            if not items or len(parts) < len(items):
                return []
            tuple_type = t.Tuple(tuple(part.type for part in parts))
            sides.append(Shown(tuple_type, (0, *(part.value for part in parts))))
        return sides

    def list_reasons(self) -> tuple[AnyReason, ...]:
        """Return the parts of a condition that its value rests on."""
        if (whole := self.strip_negation()).value is None:
            return ()
        facts = why.Why(self._point.world).explain(whole.expr, {**self._point.names}, whole.is_true)
        return tuple(self._record_facts(facts))

    def _record_facts(self, facts: Iterable[why.Fact]) -> Iterator[AnyReason]:
        """Turn the facts of an explanation into computations at this point of the step."""
        for fact in facts:
            if isinstance(fact, why.Binding):
                yield Witnessed(fact, tuple(self._record_facts(fact.details)))
            elif isinstance(fact, why.Condition) and fact.value is not None:
                part = Computation(fact.expr, self._point._replace(names=fact.names), self._used_in)
                sums = tuple(operand for operand in fact.operands if operand.summands)
                yield Reason(part.strip_negation(), sums)

    def has_operand(self, part: Computation) -> bool:
        """Return whether another computation is of code that the spec has inside this one's."""
        return part.span != self.span and is_inside(part.span, self.span) and is_quotable(part.span)

    def list_inputs(self) -> list[tuple[Span, Shown]]:
        """Return the code and the value of the largest operands that are not constants, sums or tests."""
        inputs = []
        stack = self._place_operands()[::-1]
        while stack:
            part = stack.pop()._restore_whole()
            varies = any(isinstance(leaf, x.Local | x.Global) for leaf in x.walk(part.expr))
            is_sum = isinstance(part.syntax, ast.Binary) and part.syntax.op in ("+", "-")
            is_body = isinstance(self.expr, x.Fold) and part.expr is self.expr.body
            is_test = isinstance(part.syntax, ast.Binary) and part.expr.type == t.BOOL
            is_compound = is_sum or is_test or is_body or isinstance(part.expr, x.Make)
            if is_compound or not (varies and self.has_operand(part) and part.value):
                stack += part._place_operands()[::-1]
            elif not isinstance(part.syntax, ast.OwnNode):
                inputs.append((part.span, part.value))
        return inputs

    def _restore_whole(self) -> Computation:
        """Return the tuple or map that the code names, if lowering took a field or the keys of it."""
        match e := self.strip_conversion().expr:
            case x.Field(whole) if isinstance(whole.type, t.Tuple) and whole.span == e.span:
                return self.select(whole)._restore_whole()
            case x.Fold(x.Quantifier.SET, (x.Binder(where=x.IsCase(x.Apply(Op.GET, (whole, _)))),)):
                return self.select(whole) if whole.span == e.span else self
        return self

    def _place_operands(self) -> list[Computation]:
        """Return the operands. One of an infix operator gets its span back, if inlining has replaced it."""
        e = self.expr
        syntax = self.syntax
        if not (isinstance(e, x.Apply) and isinstance(syntax, ast.Binary)):
            return self.operands
        if (Form.INFIX, syntax.op) not in OPS[e.op].spellings:
            return self.operands
        pairs = zip(e.args, (syntax.left, syntax.right), strict=True)
        return [
            self.select(replace(arg).at(side.span) if isinstance(side, ast.Name) else arg)
            for arg, side in pairs
        ]

    def list_evaluated(self) -> Iterator[Computation]:
        """Yield the operands that the step evaluates, and the body of a function or quantifier."""
        match self.expr:
            case x.Apply(op) if OPS[op].lazy:
                first, second = self.operands
                yield first
                short_circuits = first.is_true if op is Op.OR else not first.is_true
                if not short_circuits:
                    yield second
            case x.Cond():
                test, yes, no = self.operands
                yield from (test, yes if test.is_true else no)
            case x.Let(name):
                bound, body = self.operands
                if bound.value:
                    yield bound
                    yield body._bind(name, bound.value)
            case x.Fold():
                fold = restrict_quantifier(self.expr, self._point.world.functions)
                yield from self._enumerate(fold.binders, fold.body)
            case _:
                yield from self.operands
                if function_body := self._enter_function():
                    yield function_body

    def _enumerate(self, binders: Sequence[x.Binder], body: x.Expr) -> Iterator[Computation]:
        """Yield what a quantifier evaluates: its domain, and the `where` and body for each element."""
        if not binders:
            yield self.select(body)
            return
        binder = binders[0]
        domain = self.select(binder.domain)
        yield domain
        if domain.value is None:
            return
        for value in members(domain.value.type, domain.value.value):
            element = Shown(binder.type, value)
            named = [Argument(written(binder.name), element)] if binder.span.text else []
            test = self.select(binder.where)._bind(binder.name, element, *named)
            yield test
            if test.is_true:
                yield from test._enumerate(binders[1:], body)

    def _bind(self, name: str, value: Shown, *elements: Argument) -> Computation:
        names = {**self._point.names, name: value.value}
        point = self._point._replace(names=names, elements=(*self.elements, *elements))
        return Computation(self.expr, point, self._used_in)

    # ------------------------------------------------------------ definitions

    def find_definition(self, *, must_hold_now: bool = False) -> Computation | None:
        """Return the code of the spec that has computed a local name or a call, if this is one.

        Copies are followed to their source. With `must_hold_now`, outdated code is not. Nor is the
        code of a synchronous sender, whose names mean other variables.
        """
        definition = None
        copy = self
        while source := copy._look_up():
            if must_hold_now and source.is_outdated:
                break
            if is_quotable(source.span) and not isinstance(source.expr, x.Lit):
                if source.step == self.step and source.receiver != self.receiver:
                    break
                definition = source
            if not (isinstance(source.expr, x.Local) or _is_variable(source.expr)):
                break
            copy = source
        return definition

    @property
    def renames_arguments(self) -> bool:
        """Whether this is a call that mentions a name which means another value inside the function."""
        if not isinstance(call := self.expr, x.Call):
            return False
        parameters = self._point.world.functions[call.function].parameters
        texts = [argument.span.text for argument in call.args]
        mentioned = {name for a in call.args for name in list_names(write_span(a.span)).values()}
        pairs = zip(parameters, texts, strict=True)
        return any(written(name) in mentioned - {text} for (name, _), text in pairs)

    def as_statement(self) -> Computation:
        """Return a definition as its own step sees it, where it is not outdated."""
        return Computation(self.expr, self._point, self._point.world.state)

    def _look_up(self) -> Computation | None:
        """Return the code that gave a call or a local name its value. Of an `if`, return the taken branch."""
        plain = self.strip_conversion()
        definitions = self._point.definitions
        if plain.value is None:
            return None
        if isinstance(plain.expr, x.Local):
            definition = definitions.get(Location("", (plain.expr.name,)))
        elif _is_variable(plain.expr):
            reads = plain.list_reads()
            definition = definitions.get(reads.pop()) if len(reads) == 1 else None
        else:
            definition = plain._enter_function()
        if definition is None:
            return None
        definition = Computation(
            definition.expr, definition._point, self._used_in
        ).strip_conversion()
        while isinstance(definition.expr, x.Cond) and definition.expr.type != t.BOOL:
            _, taken_branch = definition.list_evaluated()
            definition = taken_branch.strip_conversion()
        return definition

    def _enter_function(self) -> Computation | None:
        """Return the body of a call, with the values of its arguments. An undefined one may never end."""
        if not (
            isinstance(self.expr, x.Call) and all(argument.value for argument in self.operands)
        ):
            return None
        if not self.value and self._point.calls >= DEPTH:
            return None
        point = self._point
        function = point.world.functions[self.expr.function]
        pairs = zip(function.parameters, self.expr.args, strict=True)
        names = {name: evaluate(arg, point.world, point.names) for (name, _), arg in pairs}
        inner = point._replace(names=names, definitions={}, calls=point.calls + 1)
        return Computation(function.body, inner, self._used_in)


def get_sign(op: Op) -> str:
    """Return an arithmetic operator, or that of a range, as a spec writes it."""
    if op is Op.RANGE:
        return ".."
    _, sign = OPS[op].spellings[0]
    return sign


def has_wide_operand(e: x.Apply) -> bool:
    """Return whether an operator takes a wide value. The length of an unbounded sequence is none."""

    def is_length(part: x.Expr) -> bool:
        return isinstance(part, x.Apply) and part.op is Op.LEN and part.type == t.Int(0, UNBOUNDED)

    def is_wide(part: x.Expr) -> bool:
        has_length = any(map(is_length, x.walk(part)))
        if has_length and isinstance(part, x.Apply) and part.op is not Op.GET:
            return any(map(is_wide, part.args))
        return is_wide_integer(part.type) and not isinstance(part, x.Lit)

    return any(map(is_wide, e.args))


def _is_variable(e: x.Expr) -> bool:
    return isinstance(e, x.Global) or (
        isinstance(e, x.Apply) and e.op is Op.GET and _is_variable(e.args[0])
    )


class Recorder:
    """Records the steps of a run in order, and remembers how each local name got its value."""

    def __init__(self, system: System) -> None:
        self._functions = system.functions_by_name
        self._locals = {
            v.name
            for v in system.variables
            if v.storage is Storage.LOCAL or v.purpose is Purpose.SCRATCH
        }
        self._stored: dict[Location, Computation] = {}

    def forget(self) -> None:
        """Drop the definitions of local names, because a step that is not recorded may assign them."""
        self._stored.clear()

    def drop_locals(self, state: Values) -> Values:
        """Return a state without the variables that hold local names."""
        return {name: value for name, value in state.items() if name not in self._locals}

    def record(
        self, step: int, before: Values, accesses: Sequence[Access]
    ) -> Iterator[tuple[Access, Computation]]:
        """Yield each access of a step that evaluates an expression, with its computation."""
        bound: dict[Location, Computation] = {}
        start = self.drop_locals(before)
        for access in accesses:
            definitions = {}
            for source in access.sources:
                if definition := bound.get(source) or self._stored.get(source):
                    definitions[source] = definition

            target = access.target
            evaluation = access.evaluation
            if target and target.variable in self._locals:
                self._stored = {k: v for k, v in self._stored.items() if not k.overlaps(target)}
            if evaluation is None:
                continue
            world = make_step_world(self._functions, evaluation.state)
            point = _Point(
                step,
                world,
                evaluation.names,
                definitions,
                start,
                evaluation.receiver,
                access.distance,
            )
            computation = Computation(evaluation.expr, point, evaluation.state)
            if target and not target.variable:
                bound[target] = computation
            elif target and target.variable in self._locals and access.replaces:
                self._stored[target] = computation
            yield access, computation
