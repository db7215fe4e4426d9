"""Takes values apart by the constructors in a pattern: options, tuples, variants, messages and records.

The arms of `match` have a syntax of their own. All other patterns are parsed as expressions, in which
a constructor is an ordinary value unless it contains `_`, `|` or a name that binds.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import Any

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.frozen import Frozen, Node
from dsmc.base.plurals import many
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion.markers import BoundName, CaseName
from dsmc.frontend.typecheck.expressions import functions, members
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import types as t
from dsmc.ir.names import written
from dsmc.ir.selections import Selection
from dsmc.ir.types import Type

#: The name of the only case of a tuple.
TUPLE = ""
_DEFAULT_ARM = "write `else` for all other cases"


class Constructor(Frozen):
    """A case as a pattern writes it, with the patterns of its fields."""

    name: str
    arguments: tuple[Node, ...]
    span: Span


class Leaf(Frozen):
    """A name, a value or alternatives in a pattern, with the type of its part and the way to it."""

    written: ast.Expr
    type: Type
    path: tuple[Selection, ...]

    @property
    def is_wildcard(self) -> bool:
        """Whether it is `_`."""
        return self.written == ast.Name(ast.Ident("_"))


def list_case_names(of: Type) -> Sequence[str]:
    """Return the names of the cases that a pattern can name. Most types have none."""
    match of:
        case t.Enum(_, names):
            return names
        case t.Record() if not t.element_of(of):  # a large set is stored as a record
            return [of.generic or of.name]
        case t.Option() | t.Tuple() | t.Message():
            return [name for name, _ in t.cases(of)]
    return []


def list_fields(of: Type, case: int) -> tuple[tuple[str, Type], ...]:
    """Return the names and types of the fields of one case."""
    return t.cases(of)[case][1] if isinstance(of, t.VARIANTS) else ()


def find_case(name: str, of: Type) -> int | None:
    """Return the number of the case with a name, which the unique name of its enum may qualify."""
    names = list_case_names(of)
    qualifier, _, member = name.rpartition(".")
    enum = of.name if isinstance(of, t.Enum | t.Message) else ""
    if name not in names and enum and qualifier == enum:
        names = [drop_qualifier(case) for case in names]
        name = member
    return names.index(name) if name in names else None


@lru_cache(4096)  # each qualified name in a pattern is compared with every member of its enum
def drop_qualifier(name: str) -> str:
    """Return a name without the instance or enum before it."""
    return written(name).rpartition(".")[2]


def check(scope: Scope, found: Constructor, of: Type) -> tuple[int, list[Node]] | None:
    """Return the constructor's case and a pattern for each field, or None after an error.

    A constructor without arguments gets no patterns, and matches whatever its fields hold.
    """
    number = find_case(found.name, of)
    if number is None:
        _report_wrong_case(scope, found, of)
        return None
    fields = [name for name, _ in list_fields(of, number)]
    given = _order_arguments(found, fields)
    if given is None:
        _report_wrong_fields(scope, found, fields, of)
        return None
    return number, given


def _order_arguments(constructor: Constructor, fields: list[str]) -> list[Node] | None:
    """Return the arguments in the order of the fields; None unless each field has exactly one."""
    if not constructor.arguments:
        return []
    given = _name_arguments(constructor, fields)
    is_complete = len(constructor.arguments) == len(fields) and set(given) == set(fields)
    return [given[field] for field in fields] if is_complete else None


def _name_arguments(constructor: Constructor, fields: list[str]) -> dict[str, Node]:
    given: dict[str, Node] = {}
    for field, argument in zip(fields, constructor.arguments, strict=False):
        if isinstance(argument, ast.NamedArgument):
            given[argument.name.text] = argument.value
        else:
            given[field] = argument
    return given


def _report_wrong_case(scope: Scope, constructor: Constructor, of: Type) -> None:
    """Report a constructor that is no case of a type."""
    if isinstance(of, t.Unknown):
        return
    name = constructor.name
    span = constructor.span
    known = list_case_names(of)
    if isinstance(of, t.Message) and name not in (TUPLE, "some", "none"):
        what = "message" if of == scope.message_type() else f"variant of `{t.show(of)}`"
        scope.unknown(name, span, what, known)
        return

    if name in ("_", "default", "otherwise"):
        help = _DEFAULT_ARM
    elif isinstance(of, t.Option) and find_case(name, of.of) is not None:
        help = f"write `some({span.text})`"
    elif isinstance(of, t.Tuple):
        help = f"write a pattern for each component: `({', '.join('_' * len(of.items))})`"
    elif known:
        help = did_you_mean(name, known) or f"its cases are {', '.join(known)}"
    else:
        help = "write a value, `_`, or a name to bind"
    message = f"`{name or span.text}` is not a case of `{t.show(of)}`"
    scope.problems.add("D313", span, message, help=help)


def _report_wrong_fields(
    scope: Scope, constructor: Constructor, fields: list[str], of: Type
) -> None:
    """Report a constructor with an unknown field, or with the wrong number of arguments."""
    name = constructor.name
    if name == TUPLE:
        message = f"`{t.show(of)}` has {many(len(fields), 'component')}"
        help = "use `_` to ignore a component"
    else:
        named = [
            arg.name.text for arg in constructor.arguments if isinstance(arg, ast.NamedArgument)
        ]
        unknown = next((field for field in named if field not in fields), None)
        problem = f"no field `{unknown}`" if unknown else many(len(fields), "field")
        message = f"`{name}` has {problem}"
        full = f"write `{name}({', '.join(fields)})`, with `_` for a field to ignore"
        help = full if fields else f"write `{name}`"
    scope.problems.add("D311", constructor.span, message, help=help)


# ---------------------------------------------------------------- patterns that are expressions


def binds(name: ast.Ident, of: Type) -> bool:
    """Does a name in a pattern stand for whatever its part holds? One that names a wrong case is an error."""
    if isinstance(name, CaseName):
        content = of.of if isinstance(of, t.Option) else of
        return name.text not in list_case_names(content)
    return isinstance(name, BoundName)


def list_leaves(scope: Scope, pattern: ast.Expr, of: Type, env: Env) -> Iterator[Leaf]:
    """Take a pattern apart as far as needed to reach its open names and its `|`, from left to right.

    The leaves of `M(some(v), (1, 2))` are `v` and `(1, 2)`, because `v` is open: the pattern binds it.
    After an error, the leaves of the wrong constructor have an unknown type.
    """

    def has_open_name(part: Node, of: Type) -> bool:
        if isinstance(part, ast.Name):
            return part.ident.text == "_" or binds(part.ident, of)
        if isinstance(part, ast.Alternatives):
            return True
        constructor = _read_expression(scope, part, of, env)
        if constructor is None:
            return False
        arguments = _pair_with_types(constructor, of)
        return any(has_open_name(inner, inner_type) for inner, inner_type in arguments)

    def visit(part: ast.Expr, of: Type, path: tuple[Selection, ...]) -> Iterator[Leaf]:
        constructor = _read_expression(scope, part, of, env)
        if constructor is None or not has_open_name(part, of):
            report_bare_cases(scope, part, of, env)
            yield Leaf(part, of, path)
            return
        case, _ = check(scope, constructor, of) or (0, None)  # after an error, any case will do
        for index, (inner, inner_type) in enumerate(_pair_with_types(constructor, of)):
            yield from visit(inner, inner_type, (*path, Selection(case, index)))

    return visit(pattern, of, ())


def report_bare_cases(scope: Scope, value: Node, of: Type, env: Env) -> None:
    """Report each case that a compared value names without its fields."""
    constructor = _read_expression(scope, value, of, env)
    if constructor is None:
        report_bare_case(scope, value, of)
        return
    for inner, inner_type in _pair_with_types(constructor, of):
        report_bare_cases(scope, inner, inner_type, env)


def report_bare_case(scope: Scope, value: Node, of: Type) -> bool:
    """Report a name of a case that has fields, and return whether it is one.

    It looks as if it matched every value of the case, so defaults must not fill the fields.
    """
    content = of.of if isinstance(of, t.Option) else of
    case = find_named_case(value, content) if isinstance(content, t.Message) else None
    fields = () if case is None else list_fields(content, case)
    if fields:
        text = value.span.text
        help = f"write `{text}({', '.join('_' * len(fields))})`, or bind another name"
        scope.problems.add("D311", value.span, f"`{text}` has fields", help=help)
    return bool(fields)


def find_named_case(written: Node, of: Type) -> int | None:
    """Return the case that an expression names, as `red` or as `Color.red`."""
    match written:
        case ast.Name(name):
            return find_case(name.text, of)
        case ast.Member(ast.Name(enum), name):
            return find_case(f"{enum.text}.{drop_qualifier(name.text)}", of)
    return None


def list_arguments(
    scope: Scope, value: ast.Expr, of: Type, env: Env
) -> tuple[int, list[ast.Expr | None]] | None:
    """Return the case that a valid expression constructs, and the argument for each field, if given."""
    constructor = _read_expression(scope, value, of, env)
    if constructor is None:
        return None
    case = find_case(constructor.name, of)
    if case is None:
        return None
    fields = [name for name, _ in list_fields(of, case)]
    given: dict[str, Any] = _name_arguments(constructor, fields)
    return case, [given.get(field) for field in fields]


def _read_expression(scope: Scope, e: Node, of: Type, env: Env) -> Constructor | None:
    """Return the constructor that an expression applies, if it is no call of a function."""
    match e:
        case ast.Something(content):
            return Constructor("some", (content,), e.span)
        case ast.TupleValue(items):
            return Constructor(TUPLE, items, e.span)
        case ast.Call(ast.Member(ast.Name(enum) as owner, member), arguments):
            if members.find_enum(scope, owner, env):
                return Constructor(f"{enum.text}.{drop_qualifier(member.text)}", arguments, e.span)
        case ast.Call(ast.Name(ident), arguments):
            name = ident.text
            node = scope.declared[name].node if name in scope.declared else None
            is_declared = name in scope.members or isinstance(node, ast.Message | ast.Record)
            is_likely = is_declared or _resembles_case(name, of)
            is_function = bool(functions.candidates(scope, ident, env))
            if name in list_case_names(of) or (is_likely and not is_function):
                return Constructor(name, arguments, e.span)
    return None


def _resembles_case(name: str, of: Type) -> bool:
    with_fields = (case for n, case in enumerate(list_case_names(of)) if list_fields(of, n))
    return bool(did_you_mean(name, with_fields))


def _pair_with_types(constructor: Constructor, of: Type) -> list[tuple[ast.Expr, Type]]:
    """Return each argument with the type of its field, which is unknown if they do not fit."""
    number = find_case(constructor.name, of)
    fields = () if number is None else list_fields(of, number)
    given: list[Any] | None = _order_arguments(constructor, [name for name, _ in fields])
    if given is None:
        given = [
            arg.value if isinstance(arg, ast.NamedArgument) else arg
            for arg in constructor.arguments
        ]
        return [(argument, t.UNKNOWN) for argument in given]
    field_types = [field_type for _, field_type in fields]
    return list(zip(given, field_types, strict=False))
