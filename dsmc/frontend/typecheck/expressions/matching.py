"""`match`: its arms, and what they bind."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import product
from typing import Any, NamedTuple

from dsmc.base.frozen import Frozen, Node, replace
from dsmc.base.source import NOWHERE, Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import POISON, convert
from dsmc.frontend.typecheck.expansion.markers import BoundName
from dsmc.frontend.typecheck.expressions import alternatives, constructors, operators, patterns
from dsmc.frontend.typecheck.expressions.constructors import Constructor
from dsmc.frontend.typecheck.expressions.exhaustiveness import Coverage, Shape
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Form
from dsmc.ir.types import Type

_EQUALS = (Form.INFIX, "==")
_COMPLETE = "add the missing cases, or `else => …`"
_UNCOUNTED = "an arm with a number, a constant or `== x` does not cover a case"


def match(scope: Scope, e: ast.MatchValue, env: Env, hint: Type | None) -> x.Expr:
    """The value of the first arm that fits."""
    subject = expressions.infer(scope, e.subject, env)
    if isinstance(subject.type, t.Unknown):
        return POISON
    name = scope.fresh("it")
    it = x.Local(name, subject.type)
    arms: list[tuple[x.Expr, x.Expr]] = []
    for arm in arms_of(scope, e.arms, it, env, e.span):
        written = e.arms[arm.number].value
        value = expressions.infer(scope, written, arm.bind(env), hint)
        arms.append((arm.condition, arm.wrap(value)))
    of = expressions.common_type(scope, hint, [value.type for _, value in arms])
    if not arms or any(isinstance(v.type, t.Unknown) for _, v in arms):
        return POISON
    if of is None:
        scope.problems.add("D309", e.span, "the arms are of different types")
        return POISON
    result = convert(scope, arms[-1][1], of, e.span)
    for condition, value in reversed(arms[:-1]):
        result = x.Cond(condition, convert(scope, value, of, e.span), result, of)
    return x.Let(name, subject, result, of)


class MatchArm(Frozen):
    """An arm: when it is taken, and what it binds (written name, unique name, value)."""

    number: int
    condition: x.Expr
    bindings: tuple[tuple[str, str, x.Expr], ...]

    def bind(self, env: Env) -> Env:
        """The environment inside the arm."""
        for written, name, value in self.bindings:
            env = env.bind(written, x.Local(name, value.type))
        return env

    def wrap(self, value: x.Expr) -> x.Expr:
        """The arm's value with what it binds."""
        for _, name, bound in reversed(self.bindings):
            value = x.Let(name, bound, value, value.type)
        return value


def arms_of(
    scope: Scope, written: Sequence[ast.Arm | ast.StatementArm], it: x.Local, env: Env, span: Span
) -> list[MatchArm]:
    """The arms of a `match` on `it`; missing and repeated cases are reported."""
    if not constructors.list_case_names(it.type):
        message = "`match` takes an option, an enum, a message, a tuple or a record"
        message += f", not `{t.show(it.type)}`"
        scope.problems.add("D313", span, message, help="use `if` instead")
        return []
    # Released specs follow `some(yes)` and `some(no)` with an `else`, which they once needed.
    is_flat = all(_is_flat(one.pattern) for one in written)
    found, covered, excluded = [], Coverage(it.type), Coverage(it.type)
    help = _COMPLETE
    for number, one in enumerate(written):
        code = one.value if isinstance(one, ast.Arm) else one.body
        plain = _expand(scope, one.pattern)
        checkers = [_ArmChecker(scope, env, code) for _ in plain]
        shapes = [arm.check_part(p.pattern, it) for arm, p in zip(checkers, plain, strict=True)]
        if not all(arm.is_valid for arm in checkers):
            continue
        made, reachable = _make_arm(scope, number, checkers), []
        if checkers[1:] and any(value is POISON for _, _, value in made.bindings):
            continue
        for arm, shape, choice in zip(checkers, shapes, plain, strict=True):
            if not excluded.includes(shape):
                reachable.append(choice)
            if arm.compares_values:
                help = f"{_COMPLETE}; {_UNCOUNTED}"
            if arm.is_exact:
                covered.add(shape)
                if not (is_flat and shape and any(shape.fields)):
                    excluded.add(shape)
        _report_unreachable(scope, one.pattern, plain, reachable)
        found.append(made)
    if len(found) == len(written) and (missing := covered.list_missing()):
        message = f"the match does not cover {', '.join(f'`{case}`' for case in missing)}"
        scope.problems.add("D313", span, message, help=help)
    return found


class _Plain(NamedTuple):
    """A pattern without `|`, and the places of the alternatives that were chosen for it."""

    pattern: Any
    chosen: tuple[Span, ...] = ()


def _expand(scope: Scope, pattern: Node) -> list[_Plain]:
    """Return each combination of the alternatives in a pattern, from left to right."""

    def combine(parts: Sequence[Node], rebuild: Callable[[Any], Node]) -> Iterator[_Plain]:
        for some in product(*(_expand(scope, part) for part in parts)):
            chosen = tuple(span for one in some for span in one.chosen)
            yield _Plain(rebuild(tuple(one.pattern for one in some)), chosen)

    found: Iterable[_Plain]
    match pattern:
        case ast.OrPattern(items):
            found = (
                _Plain(one.pattern, (item.span, *one.chosen))
                for item in items
                for one in _expand(scope, item)
            )
        case ast.SomethingPattern(content):
            found = combine([content], lambda parts: replace(pattern, name=parts[0]))
        case ast.NamedArgument(_, content):
            found = combine([content], lambda parts: replace(pattern, value=parts[0]))
        case ast.NamePattern(_, fields):
            found = combine(fields, lambda parts: replace(pattern, bound=parts))
        case ast.TuplePattern(items):
            found = combine(items, lambda parts: replace(pattern, items=parts))
        case _:
            found = [_Plain(pattern)]
    return alternatives.limit(scope, found, pattern.span)


def _report_unreachable(
    scope: Scope, pattern: Node, every: Sequence[_Plain], reachable: Sequence[_Plain]
) -> None:
    """Report an arm, or else each outermost alternative in it, that no value reaches."""
    if not reachable:
        scope.problems.add("D314", pattern.span, "an earlier arm already covers this case")
        return
    reached = {span for one in reachable for span in one.chosen}
    for one in every:
        if span := next((span for span in one.chosen if span not in reached), None):
            message = "an earlier arm or alternative already covers this case"
            scope.problems.add("D314", span, message, help="remove this alternative")


def _make_arm(scope: Scope, number: int, checkers: Sequence[_ArmChecker]) -> MatchArm:
    if len(checkers) == 1:
        return MatchArm(number, x.conjunction(checkers[0].tests), tuple(checkers[0].bindings))
    matches = [alternatives.Match(x.conjunction(one.tests), one.bound) for one in checkers]
    merged = alternatives.merge(scope, matches)
    bindings = ((name, scope.fresh(name), one.value) for name, one in merged.bindings.items())
    return MatchArm(number, merged.condition, tuple(bindings))


def _is_flat(pattern: ast.MatchPattern) -> bool:
    """Is it `else`, or a named case with only names in its fields?"""
    if not isinstance(pattern, ast.NothingPattern | ast.SomethingPattern | ast.NamePattern):
        return isinstance(pattern, ast.ElsePattern)
    return all(isinstance(part, ast.Ident) for part in _read_constructor(pattern).arguments)


def _read_constructor(pattern: ast.ConstructorPattern) -> Constructor:
    match pattern:
        case ast.NothingPattern():
            return Constructor("none", (), pattern.span)
        case ast.SomethingPattern(content):
            return Constructor("some", (content,), pattern.span)
        case ast.NamePattern(name, fields):
            return Constructor(name, fields, pattern.span)
        case ast.TuplePattern(items):
            return Constructor(constructors.TUPLE, items, pattern.span)


class _ArmChecker:
    """Collects the tests and the bindings of a pattern without `|`.

    A case is tested before its fields are read.
    """

    def __init__(self, scope: Scope, env: Env, code: Node) -> None:
        self._scope, self._env, self._code = scope, env, code
        self.bound: dict[str, alternatives.Binding] = {}
        self.tests: list[x.Expr] = []
        self.bindings: list[tuple[str, str, x.Expr]] = []
        self.is_valid = True
        #: Whether the arm takes every value of its shape. A constant or a repeated name prevents that.
        self.is_exact = True
        #: Whether it has a number, a constant or a repeated name.
        self.compares_values = False

    def _check_constructor(self, pattern: ast.ConstructorPattern, value: x.Expr) -> Shape | None:
        checked = constructors.check(self._scope, _read_constructor(pattern), value.type)
        if checked is None:
            self.is_valid = False
            return None
        case, parts = checked
        self._test_case(value, case)
        fields, shapes = constructors.list_fields(value.type, case), []
        for index, part in enumerate(parts):
            field = x.Field(value, case, index, fields[index][1])
            # Traces quote an expression by its place, so only a name may lend its place to a field.
            # The content of an option would read as a written `?`.
            if isinstance(part, ast.Ident) and not isinstance(value.type, t.Option):
                field = field.at(part.span)
            shapes.append(self.check_part(part, field))
        return Shape(case, tuple(shapes))

    def check_part(self, part: Any, value: x.Expr) -> Shape | None:
        """Match a value with a pattern, and return the shape of the values that may fit."""
        match part:
            case ast.ElsePattern():
                return None
            case ast.Ident():
                return self._check_name(part, value)
            case ast.Name(BoundName() as name):
                return self._check_name(name, value)
            case _ if isinstance(part, ast.ConstructorPattern):
                return self._check_constructor(part, value)
        return self._compare(part, value)

    def _check_name(self, name: ast.Ident, value: x.Expr) -> Shape | None:
        scope = self._scope
        unique = scope.fresh(name.text)
        if name.text in self.bound:
            self._test_equal(value, self.bound[name.text].value, name.span)
            self.is_exact, self.compares_values = False, True
        elif name.text != "_" and not patterns.check_binding(scope, name, value.type, [self._code]):
            return self._compare(ast.Name(name).at(name.span), value)
        else:
            self.bindings.append((name.text, unique, value))
            if name.text != "_":
                self.bound[name.text] = alternatives.Binding(name, value)
        return None

    def _compare(self, written: ast.Expr, value: x.Expr) -> Shape | None:
        """Compare a value with a member of its type, a literal or a constant."""
        constructors.report_bare_cases(self._scope, written, value.type, self._env)
        case = constructors.find_named_case(written, value.type)
        if case is not None:
            self._test_case(value, case)
            return Shape(case)
        # A range of one value is the type of a constant, which another model may change.
        if t.size(value.type) != 1:
            patterns.check_numbers(self._scope, written, value.type)
        other = expressions.infer(self._scope, written, self._env, value.type)
        self._test_equal(value, other, written.span)
        self.compares_values |= not isinstance(written, ast.Truth)
        match written, value.type:
            case (ast.Truth(literal), t.Bool()) | (ast.Number(literal), t.Int()):
                return Shape(int(literal))
        self.is_exact = False
        return None

    def _test_case(self, value: x.Expr, case: int) -> None:
        if isinstance(value.type, t.Enum):
            self.tests.append(x.equal(value, x.Lit(case, value.type)))
        elif isinstance(value.type, t.Option | t.Message):
            self.tests.append(x.IsCase(value, case))

    def _test_equal(self, value: x.Expr, other: x.Expr, span: Span) -> None:
        """The test gets no place, because the text at `span` is only one of its operands."""
        test = operators.apply(self._scope, _EQUALS, [value, other], span)
        self.tests.append(replace(test).at(NOWHERE))
