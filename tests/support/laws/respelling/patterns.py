"""Rewrites that move the tests of a handler between its guard and its pattern.

They apply only to handlers that are one step, where a `let` takes no step. They do not apply under the
fault `mutate`, which ignores a guard but not a pattern.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from tests.support.laws.respelling.outline import (
    Outline,
    begin_block,
    list_operands,
    list_words,
    set_guard,
)
from tests.support.laws.respelling.rewrite import Change, Rewrite
from tests.support.meaning.rewrites import edit_text, find_nodes, replace_node


def _list_handlers(outline: Outline) -> list[ast.Handler]:
    members = () if outline.mentions("mutate") else (code.member for code in outline.steps)
    return [member for member in members if isinstance(member, ast.Handler)]


def list_bound(outline: Outline, pattern: ast.Node) -> list[str]:
    """Return each name in a handler's pattern that cannot refer to a declaration, as often as it occurs."""
    values = (one for one in outline.find(ast.Variant) if not one.fields)
    declared = {"_", *outline.list_names(ast.Const), *(one.name.text for one in values)}
    declared |= outline.variables | outline.imported_words
    names = (name.text for name in list_pattern_names(pattern))
    return [name for name in names if name not in declared and name[0].islower()]


# ------------------------------------------------------------------ from the guard to the pattern


@dataclass(frozen=True)
class _Comparison:
    """A test that a field, or the component of a tuple with this `index`, equals a value."""

    index: int | None
    value: ast.Node


def _find_component(expression: ast.Node, field: str) -> int | None:
    """Return `n` if the expression is `field.n`."""
    is_component = isinstance(expression, ast.Numbered) and expression.of.span.text == field
    return expression.number if is_component else None


def _read_comparisons(test: ast.Node, field: str) -> list[_Comparison] | None:
    """Return the cases of `field == a or field.1 == b or field in {c, d}`, or None for another form."""
    cases = []
    for operand in list_operands(test, "or"):
        match operand:
            case ast.Binary(left, "==", value):
                values = [value]
            case ast.Binary(left, "in", ast.SetValue(items)) if items:
                values = list(items)
            case _:
                return None
        index = _find_component(left, field)
        if index is None and left.span.text != field:
            return None
        cases += [_Comparison(index, value) for value in values]
    return cases


def _is_plain_value(outline: Outline, handler: ast.Handler, value: ast.Node) -> bool:
    """Is it a name, a number or a qualified name, which is compared in a pattern and cannot fail?"""
    sender = handler.sender and handler.sender.name
    own = {*list_bound(outline, handler.pattern), *list_words(sender)}
    is_simple = isinstance(value, ast.Name | ast.Truth | ast.Nothing | ast.OwnNode | ast.Number)
    return is_simple and own.isdisjoint(list_words(value))


def _list_tested_fields(
    outline: Outline,
) -> Iterator[tuple[ast.Handler, ast.Name, ast.Node, list[_Comparison]]]:
    """Yield each field that a handler binds, with a conjunct of the guard that only compares it."""
    for handler in _list_handlers(outline):
        bound = list_bound(outline, handler.pattern)
        fields = (one for one in handler.pattern.arguments if isinstance(one, ast.Name))
        for field in fields if handler.when else ():
            name = field.ident.text
            if bound.count(name) != 1 or name in list_words(handler.sender):
                continue
            if sum(name in list_words(one) for one in handler.pattern.arguments) > 1:
                continue
            for test in list_operands(handler.when, "and"):
                cases = _read_comparisons(test, name)
                if cases and all(_is_plain_value(outline, handler, one.value) for one in cases):
                    yield handler, field, test, cases


def _list_other_tests(handler: ast.Handler, test: ast.Node) -> list[ast.Node]:
    return [one for one in list_operands(handler.when, "and") if one is not test]


def compare_in_pattern(outline: Outline) -> Iterator[Change]:
    """`on M(t) when t == term` becomes `on M(== term) { let t = term }`, if no other test reads `t`."""
    for handler, field, test, (case, *more) in _list_tested_fields(outline):
        others, value = _list_other_tests(handler, test), case.value.span.text
        if more or case.index is not None or field.ident.text in list_words(*others):
            continue
        is_used = field.ident.text in list_words(handler.body)
        if is_used and value not in outline.variables:
            continue  # the `let` could not infer the type of `none` or of a member of two enums
        yield [
            replace_node(field, f"== {value}"),
            set_guard(handler, [one.span.text for one in others]),
            begin_block(handler.body, [f"let {field.ident.text} = {value}"] * is_used),
        ]


def _find_selection(handler: ast.Handler, field: str, test: ast.Node) -> ast.Let | None:
    """Return the first statement if it is `let x = if A then field.i else field.j`, for the test `A or B`."""
    first, *rest = list_operands(test, "or")
    match handler.body.items[:1]:
        case [ast.Let([ast.Ident()], ast.Conditional(condition, yes, no)) as let]:
            is_selection = None not in (_find_component(yes, field), _find_component(no, field))
            return let if is_selection and condition == first and len(rest) == 1 else None
    return None


def _find_arity(outline: Outline, handler: ast.Handler, field: ast.Name) -> int | None:
    """Return the number of components of a field whose type is written as a tuple."""
    message = outline.find_message(handler.pattern.message)
    of = message and message.fields[handler.pattern.arguments.index(field)].type
    return len(of.items) if isinstance(of, ast.TupleType) else None


def write_alternatives(outline: Outline) -> Iterator[Change]:
    """A guard that compares a field with several values becomes alternatives of the pattern.

    Nothing else may read the field, except a first `let` that selects a component by the same test:
    `on M(e) when e.0 == at or e.1 == at { let x = if e.0 == at then e.1 else e.0 }` becomes
    `on M((== at, x) | (x, == at))`.
    """
    for handler, field, test, cases in _list_tested_fields(outline):
        name, others = field.ident.text, _list_other_tests(handler, test)
        let = _find_selection(handler, name, test) if len(cases) == 2 else None
        readers = (*others, *(one for one in handler.body.items if one is not let))
        if len(cases) < 2 or name in list_words(*readers):
            continue
        parts = [{case.index: f"== {case.value.span.text}"} for case in cases]
        if let:
            for known, chosen in zip(parts, (let.value.yes, let.value.no), strict=True):
                known.setdefault(chosen.number, let.names[0].text)
            if any(len(known) < 2 or None in known for known in parts):
                continue
        arity = _find_arity(outline, handler, field)
        if arity is None and any(None not in known for known in parts):
            continue
        alternatives = (
            known.get(None) or f"({', '.join(known.get(n, '_') for n in range(arity))})"
            for known in parts
        )
        yield [
            replace_node(field, " | ".join(alternatives)),
            set_guard(handler, [one.span.text for one in others]),
            *([replace_node(let, "skip")] if let else []),
        ]


# ------------------------------------------------------------------ from the pattern to the guard


class _Alternative:
    """One alternative as a `match` on the value `subject`. Each part that it compares gets a name."""

    def __init__(self, pattern: ast.Node, subject: str, bound: set[str]) -> None:
        self._subject, self._bound = subject, bound
        self._tests: list[str] = []
        #: The name in the arm for each name that the alternative binds.
        self._names: dict[str, str] = {}
        self._edits: Change = []
        self._read(pattern)
        start = pattern.span.start
        edits = [(low - start, high - start, new) for low, high, new in self._edits]
        self._arm = edit_text(pattern.span.text, edits)

    def _read(self, part: ast.Node) -> None:
        own, written = f"{self._subject}_{len(self._edits)}", part.span.text
        is_open = not list_words(part).isdisjoint({"_", *self._bound})
        match part:
            case ast.Name(ast.Ident("_")):
                pass
            case ast.Compared(value):
                compared = self._names.get(value.span.text, value.span.text)
                self._tests.append(f"{own} == ({compared})")
                self._edits.append(replace_node(part, own))
            case ast.Name() if is_open and written not in self._names:
                self._names[written] = own
                self._edits.append(replace_node(part, own))
            case ast.Something(inner) | ast.NamedArgument(_, inner) if is_open:
                self._read(inner)
            case ast.NamedArgument(_, inner):
                self._read(inner)
            case ast.TupleValue(parts) | ast.Call(_, parts) if is_open:
                for inner in parts:
                    self._read(inner)
            case _:
                self._tests.append(f"{own} == ({self._names.get(written, written)})")
                self._edits.append(replace_node(part, own))

    def _match(self, value: str, otherwise: str) -> str:
        """The `some` keeps the `else` reachable if the arm fits every value."""
        return (
            f"(match some({self._subject}) {{ some({self._arm}) => {value}, else => {otherwise} }})"
        )

    @property
    def test(self) -> str:
        return self._match(" and ".join(self._tests) or "true", "false")

    def select(self, name: str) -> str:
        """Return the expression for the value of a name, provided that the alternative fits."""
        return f"{self._match(f'some({self._names[name]})', 'none')}?"


def remove_alternatives(outline: Outline) -> Iterator[Change]:
    """The alternatives of a pattern become a guard, and a `let` for each name that they bind.

    The pattern must have alternatives in one place only, whose names occur nowhere else in it. The spec
    must import no other, whose declarations would decide which names bind.
    """
    for handler in () if outline.imported_words else _list_handlers(outline):
        found = find_nodes(handler.pattern, ast.Alternatives)
        if len(found) != 1:
            continue
        inner, field = list_bound(outline, found[0]), outline.new_name
        everywhere = list_bound(outline, handler.pattern)
        if any(everywhere.count(name) > inner.count(name) for name in inner):
            continue
        compared = list_words(*find_nodes(handler.pattern, ast.Compared))
        if not compared.isdisjoint(everywhere):
            continue
        if not list_words(handler.sender).isdisjoint(inner):
            continue
        *earlier, last = options = [_Alternative(one, field, set(inner)) for one in found[0].items]
        lets = []
        for name in dict.fromkeys(inner):
            choices = "".join(f"if {one.test} then {one.select(name)} else " for one in earlier)
            lets.append(f"let {name} = ({choices}{last.select(name)})")
        tests = [" or ".join(one.test for one in options)]
        if handler.when:
            tests.append(": ".join([*lets, f"({handler.when.span.text})"]))
        yield [
            replace_node(found[0], field),
            set_guard(handler, tests),
            begin_block(handler.body, lets),
        ]


REWRITES = (
    Rewrite("guard-to-pattern", compare_in_pattern),
    Rewrite("guard-to-alternatives", write_alternatives),
    Rewrite("alternatives-to-guard", remove_alternatives),
)
