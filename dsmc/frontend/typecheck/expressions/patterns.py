"""Reports the names and numbers in patterns that are probably not what their author meant."""

from __future__ import annotations

from collections.abc import Container, Iterable

from dsmc.base.diagnostics import Diagnostic, Note, did_you_mean
from dsmc.base.frozen import Node
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion.markers import BoundName, CaseName
from dsmc.frontend.typecheck.expressions import constructors
from dsmc.frontend.typecheck.resolver.errors import choose_new_name, rename_at
from dsmc.frontend.typecheck.scope import Scope, locate_name
from dsmc.frontend.typecheck.traffic import is_capitalised
from dsmc.ir import types as t
from dsmc.ir.types import Type


def check_binding(scope: Scope, name: ast.Ident, of: Type, code: Iterable[Node | None]) -> bool:
    """Return whether a name binds a value of a type for some code. Report one that looks like a value."""
    if not constructors.binds(name, of):
        return constructors.report_bare_case(scope, ast.Name(name).at(name.span), of)
    if isinstance(name, CaseName):
        _report_other_case(scope, name, of, code)
    elif isinstance(name, BoundName) and name.is_read:
        check_qualified_cases(scope, name, of)
    elif doubt := _find_doubt(name, of):
        _report_binding(scope, name, doubt)
    return True


def check_qualified_cases(scope: Scope, name: ast.Ident, of: Type) -> None:
    """Report a name that binds only because a member of its enum needs an instance, as in `c.ok`."""
    content = of.of if isinstance(of, t.Option) else of
    if is_prelude(name.span.source) or not isinstance(content, t.Enum | t.Message):
        return
    for number, case in enumerate(constructors.list_case_names(content)):
        if case.endswith(f".{name.span.text}") and not constructors.list_fields(content, number):
            _report_binding(scope, name, f"`{case}` is a case of its type")


def _report_binding(scope: Scope, name: ast.Ident, doubt: str) -> None:
    message = f"`{name.span.text}` would match every value, but {doubt}"
    help = "write `_` to match every value, or bind another name and test it"
    scope.ambiguities.append(Diagnostic("D828", message, name.span, help=help))


def _report_other_case(scope: Scope, name: CaseName, of: Type, code: Iterable[Node | None]) -> None:
    """Report a name that would bind, but is a message or a member of another enum than its field's."""
    if isinstance(of, t.Unknown):
        return
    enums = (scope.declared[enum].node for enum, _ in scope.members.get(name.text, ()))
    cases = (case for enum in enums for case in inside(enum) if isinstance(case, ast.Variant))
    declared = next((case for case in cases if case.name.text == name.text), None)
    notes = (Note(locate_name(declared or scope.declared[name.text].node), "first declared here"),)

    names = (node for part in code if part for node in inside(part) if isinstance(node, ast.Name))
    uses = (use.span for use in names if use.ident.text == name.text)
    new_name = choose_new_name(name.span.text, [name.span.source])
    message = f"`{name.span.text}` shadows an existing name"
    label = f"it is no case of `{t.show(of)}`, so it binds"
    help = f"rename it and its uses, for example to `{new_name}`"
    fixes = (rename_at([name.span, *uses], new_name),)
    scope.problems.extend([Diagnostic("D203", message, name.span, label, help, notes, fixes=fixes)])


def _find_doubt(name: ast.Ident, of: Type) -> str:
    """Return why a name that binds looks like a value; empty if it does not."""
    text = name.span.text
    if is_prelude(name.span.source):
        return ""
    content = of.of if isinstance(of, t.Option) else of
    cases = constructors.list_case_names(content) if isinstance(content, t.Enum | t.Message) else ()
    if name.text != text:  # it has a namesake, and a component does not know its user's enums
        cases = [case for case in cases if case != constructors.drop_qualifier(case)]
    for case in cases:
        if constructors.drop_qualifier(case) == text:
            return f"`{case}` is a case of its type"
    if is_capitalised(text):
        return "it is capitalised like a constant"
    if len(text) > 1 and (near := did_you_mean(text, cases)):  # not `n` for `no`
        return f"it resembles a case of `{t.show(of)}`; {near}"
    return ""


def list_read_names(code: Node) -> set[str]:
    """Return the names that a pattern binds and later code uses."""
    return {name.text for name in inside(code) if isinstance(name, BoundName) and name.is_read}


# ---------------------------------------------------------------- numbers


def check_numbers(scope: Scope, written: ast.Expr, of: Type) -> None:
    """Warn of each number in a compared value that lies outside the range of its part."""
    match written, of:
        case ast.Number(value), t.Int():
            _check_number(scope, written, value, of)
        case ast.Negative(ast.Number(value)), t.Int():
            _check_number(scope, written, -value, of)
        case ast.Something(content), t.Option(inner):
            check_numbers(scope, content, inner)
        case ast.TupleValue(items), t.Tuple(parts):
            for item, part in zip(items, parts, strict=False):
                check_numbers(scope, item, part)
        case (ast.SetValue(items) | ast.SeqValue(items), _) if element := t.element_of(of):
            for item in items:
                check_numbers(scope, item, element)


def _check_number(scope: Scope, written: ast.Expr, value: int, of: t.Int) -> None:
    if not of.low <= value <= of.high and not is_prelude(written.span.source):
        message = f"this pattern never matches: {value} is outside the range `{t.show(of)}`"
        help = "change the number, or widen the type"
        scope.ambiguities.append(Diagnostic("D831", message, written.span, help=help))


# ---------------------------------------------------------------- errors


def check_caught(scope: Scope, name: ast.Ident, error: str, thrown: Container[str]) -> None:
    """Report a `catch` of `error` by a name that fits another error, which the block throws.

    If both are thrown, the name can only be mistaken for an error of a standard component.
    """
    if is_prelude(name.span.source):
        return
    for member, enums in scope.members.items():
        if constructors.drop_qualifier(member) != name.span.text:
            continue
        for owner, _ in enums:
            other = f"{owner}.{member}"
            if other == error or other not in thrown:
                continue
            if error not in thrown or is_prelude(scope.declared[owner].node.span.source):
                message = f"`{name.span.text}` means `{error}`, but the block throws `{other}`"
                help = "qualify the error with its enum or instance, or rename your member"
                scope.ambiguities.append(Diagnostic("D829", message, name.span, help=help))
