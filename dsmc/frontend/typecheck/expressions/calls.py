"""Calls and methods: messages, records, functions, built-in operators."""

from __future__ import annotations

from typing import TypeAlias

from dsmc.base.diagnostics import Note
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions, repeats
from dsmc.frontend.typecheck.candidates import list_callables
from dsmc.frontend.typecheck.conversion import POISON, as_only_node
from dsmc.frontend.typecheck.elsewhere import a_function, written
from dsmc.frontend.typecheck.expansion.markers import MemberName, MemberOfInstance, RestrictedName
from dsmc.frontend.typecheck.expressions import (
    assumptions,
    defaults,
    functions,
    in_flight,
    members,
    names,
    operators,
    partial_maps,
    types,
    visible_procedures,
)
from dsmc.frontend.typecheck.scope import Env, Fields, Scope
from dsmc.ir import expr as x
from dsmc.ir import names as ir_names
from dsmc.ir import types as t
from dsmc.ir.ops import WRITTEN, Form, Op
from dsmc.ir.types import Type

Arguments: TypeAlias = "tuple[ast.Expr | ast.NamedArgument, ...]"
#: The methods that do not take exactly one argument.
_ARITIES = {Op.INSERT: 2, Op.REVERSE: 0}


# ---------------------------------------------------------------- f(x), a.f(x)


def call(scope: Scope, e: ast.Call, env: Env, hint: Type | None) -> x.Expr:
    """A function, a message, a record, a method."""
    match e.function:
        case ast.Name(ident):
            return _named(scope, ident, e, env, hint)
        case ast.Member(of, ident) if (
            (enum := members.find_enum(scope, of, env))
            and ident.text in scope.members
            and isinstance(enum, t.Message)
        ):
            return variant(scope, enum, ident, e.arguments, env)
        case ast.Member(of, ast.Ident("at")) if members.is_label(scope, of, e.arguments, env):
            return members.at_label(scope, of, e.arguments, env)
        case ast.Member(of, ident):
            return _method(scope, of, ident, e, env)
        case ast.SeqValue(()):  # as temporal logic is written elsewhere
            help = "the temporal operators are written `always` and `eventually`"
            scope.problems.add(
                "D307", e.function.span, "this expression is not callable", help=help
            )
            return POISON
        case _:
            scope.problems.add("D307", e.function.span, "this expression is not callable")
            return POISON


def _call_built_in(scope: Scope, name: str, e: ast.Call, env: Env) -> x.Expr:
    args = [expressions.infer(scope, a, env) for a in positional(scope, e.arguments)]
    arity = 2 if name in ("min", "max") else 1
    if len(args) != arity:
        what = f"`{name}` takes {arity} argument{'s' * (arity > 1)}"
        help = written(args[0].type, name, args[0].span.text) if args else ""
        scope.problems.add("D311", e.span, what, help=help)
        return POISON
    return operators.apply(scope, (Form.FUNCTION, name), args, e.span)


def _named(scope: Scope, ident: ast.Ident, e: ast.Call, env: Env, hint: Type | None) -> x.Expr:
    from dsmc.frontend.typecheck.expressions import enabled

    name = ident.text
    declared = scope.declared.get(name)
    node = declared.node if declared else None
    is_variant = isinstance(hint, t.Message) and hint.name and name in dict(t.cases(hint))
    match node:
        case ast.Message():
            return message(scope, name, e.arguments, env, e.span)
        case ast.Record():
            return _record(scope, name, node, e, env, hint)
    # A type argument may come from another spec, whose variants only a refinement mapping sees.
    if hint and is_variant and (name in scope.members or scope.is_in_mapping):
        return variant(scope, hint, ident, e.arguments, env)
    if isinstance(ident, MemberName) and not _is_member(scope, name, env):
        return _refuse_member(scope, ident, env)

    word = ir_names.written(name)  # a built-in has a suffix if it has a namesake
    options = functions.candidates(scope, ident, env)
    is_function = bool(options) or (Form.FUNCTION, word) in WRITTEN
    if procedure := visible_procedures.find(scope, name, env):
        return _refuse_procedure(scope, ident, procedure)
    is_built_in = is_function and all(is_prelude(option.node.span.source) for option in options)
    is_type_expected = hint is not None and t.EMPTY not in t.inside(
        hint
    )  # not beside `none` or `{}`
    if is_built_in and not is_type_expected:
        _check_variant_namesakes(scope, ident, len(e.arguments))
    if options:
        return functions.call(scope, ident, e.arguments, env, e.span)
    if is_function:
        return _call_built_in(scope, word, e, env)
    if enum := names.find_enum(scope, ident, hint):
        return variant(scope, enum, ident, e.arguments, env)
    if word == "reverse" and len(e.arguments) == 1:  # last, because specs may declare the name
        (of,) = positional(scope, e.arguments)
        built_in = RestrictedName(word, among=frozenset()).at(ident.span)
        return _method(scope, of, built_in, replace(e, arguments=()), env)
    if word == "suspects":
        return assumptions.suspects(scope, env.me, e, env)
    if word == "signed":
        return assumptions.signed(scope, e, env)
    if word == "enabled":
        return enabled.check_enabled(scope, e, env)
    if word == "network":
        return in_flight.select(scope, e.arguments, env, e.span)
    known = list_callables(scope, env, hint)
    help = _as_function(scope, name, e, env) or a_function(name)
    scope.unknown(name, ident.span, "function", known, help=help)
    return POISON


def _is_member(scope: Scope, name: str, env: Env) -> bool:
    return env.role is not None and _has_routine(scope, env.role.name, name)


def _has_routine(scope: Scope, role: str, name: str) -> bool:
    member = scope.role_members.get(role, {}).get(name)
    return member is not None and isinstance(member.node, ast.Function | ast.Procedure)


def _refuse_member(scope: Scope, ident: ast.Ident, env: Env) -> x.Expr:
    """Report a call of a role's member from code that this role does not run."""
    name = ident.text
    owners = (f"`{role}`" for role in scope.role_members if _has_routine(scope, role, name))
    caller = f"the role `{env.role.name}`" if env.role else env.mode.value
    message = f"`{name}` is a member of {' and '.join(owners)}, so {caller} cannot call it"
    help = "if you mean the function outside the roles, rename the member"
    scope.problems.add("D219", ident.span, message, help=help)
    return POISON


def _refuse_procedure(scope: Scope, ident: ast.Ident, procedure: ast.Procedure) -> x.Expr:
    """Report a call of a procedure in an expression, from which it could not be moved out."""
    name = ident.text
    text, help = "is a procedure and returns no value", "declare its result: `proc name(…): T`"
    if procedure.result:
        text = "is a procedure and cannot be called here"
        other = scope.suggest_variables(name) if procedure.is_hidden else "; or make it a `fun`"
        help = (
            f"call it in a statement of its own, `let value = {name}(…)`,"
            f" inside an `if` if it must not always run{other}"
        )
    scope.problems.add("D209", ident.span, f"`{name}` {text}", help=help)
    return POISON


def _check_variant_namesakes(scope: Scope, ident: ast.Ident, count: int) -> None:
    """Report a call of a built-in function with `count` arguments that could also construct a variant."""
    name = ident.text
    if name in scope.forgiven:
        return
    for enum, _ in scope.members.get(name, ()):
        declared = scope.declared.get(enum)
        cases = declared.node.members if declared and isinstance(declared.node, ast.Enum) else ()
        for case in cases:
            if case.name.text == name and functions.takes(case.fields, count):
                help = (
                    f"write `{enum}.{name}(…)` for the variant, or rename it to call the function"
                )
                notes = (Note(case.name.span, f"`{name}` is declared here"),)
                scope.problems.add(
                    "D219", ident.span, f"`{name}` is ambiguous", help=help, notes=notes
                )


def _as_function(scope: Scope, name: str, e: ast.Call, env: Env) -> str:
    """What to write for `len(log)` and the like."""
    of = e.arguments[0] if e.arguments else None
    if of is None or isinstance(of, ast.NamedArgument):
        return ""
    given = ", ".join(a.span.text for a in e.arguments[1:])
    return written(expressions.infer(scope, of, env).type, name, of.span.text, given)


def positional(scope: Scope, arguments: Arguments) -> list[ast.Expr]:
    """The arguments, none of which may be named."""
    for argument in arguments:
        if isinstance(argument, ast.NamedArgument):
            scope.problems.add(
                "D311", argument.span, "named arguments are allowed only in records and messages"
            )
    return [a.value if isinstance(a, ast.NamedArgument) else a for a in arguments]


def message(scope: Scope, name: str, arguments: Arguments, env: Env, span: Span) -> x.Expr:
    """A message with its content."""
    of = scope.message_type()
    case = next((i for i, kind in enumerate(of.kinds) if kind.name == name), None)
    if case is None:  # the fields of messages are being looked at
        scope.problems.add(
            "D204", span, f"`{name}` cannot be used in the declaration of a message field"
        )
        return POISON
    args = check_fields(scope, name, scope.fields[name], arguments, env, span)
    return POISON if args is None else x.Make(of, args, case)


def variant(scope: Scope, enum: Type, ident: ast.Ident, arguments: Arguments, env: Env) -> x.Expr:
    """A variant of an enum, with its fields."""
    if not isinstance(enum, t.Enum | t.Message):
        return POISON
    name = ident.text
    known = enum.members if isinstance(enum, t.Enum) else [kind.name for kind in enum.kinds]
    if name not in known:
        scope.unknown(name, ident.span, f"`{enum.name}` member", known, few=True)
        return POISON
    case = known.index(name)
    parts = enum.kinds[case].fields if isinstance(enum, t.Message) else ()
    fields = scope.find_fields(f"{enum.name}.{name}", parts)
    args = check_fields(scope, name, fields, arguments, env, ident.span)
    if args is None:
        return POISON
    return x.Lit(case, enum) if isinstance(enum, t.Enum) else x.Make(enum, args, case)


def _record(
    scope: Scope, name: str, node: ast.Record, e: ast.Call, env: Env, hint: Type | None
) -> x.Expr:
    if node.parameters:
        of: Type | None = hint
        if not isinstance(hint, t.Record) or hint.generic != name:
            scope.problems.add(
                "D304",
                e.span,
                f"cannot infer the type arguments of `{name}<…>`",
                help="declare the type of the variable or result that receives this value",
            )
            return POISON
    else:
        of = types.lookup(scope, name, e.span)
    if not isinstance(of, t.Record):
        return POISON
    fields = scope.find_fields(of.name, of.fields)
    args = check_fields(scope, name, fields, e.arguments, env, e.span)
    return POISON if args is None else x.Make(of, args)


def check_fields(
    scope: Scope, name: str, fields: Fields, arguments: Arguments, env: Env, span: Span
) -> tuple[x.Expr, ...] | None:
    """The values of the fields, by place, by name, or from the declaration."""
    given = match_arguments(scope, name, list(fields.types), arguments)
    if given is None:
        return None
    values = []
    for field, of in fields.types.items():
        if field in given:
            value: x.Expr | None = expressions.check(scope, given[field], env, of, f"`{field}`")
        else:
            value = defaults.field(scope, fields, field, env)
        if value is None:
            scope.problems.add("D311", span, f"`{name}` needs a value for `{field}`")
            return None
        values.append(value)
    return None if any(isinstance(v.type, t.Unknown) for v in values) else tuple(values)


def match_arguments(
    scope: Scope, name: str, fields: list[str], arguments: Arguments, noun: str = "field"
) -> dict[str, ast.Expr] | None:
    """The arguments by the fields or parameters that they are for; None after an error."""
    given: dict[str, ast.Expr] = {}
    for place, argument in enumerate(arguments):
        if isinstance(argument, ast.NamedArgument):
            field, value = argument.name.text, argument.value
        elif place < len(fields):
            field, value = fields[place], argument
        else:
            has = f"only {len(fields)}" if fields else "no"
            text = f"`{name}` has {has} {noun}{'s' * (len(fields) != 1)}"
            scope.problems.add("D311", argument.span, text)
            return None
        if field not in fields:
            scope.unknown(field, argument.span, f"{noun} of `{name}`", fields, few=True)
            return None
        if field in given:
            repeats.report_repeat(scope, field, argument.span)
            return None
        given[field] = value
    return given


def _method(scope: Scope, of: ast.Expr, ident: ast.Ident, e: ast.Call, env: Env) -> x.Expr:
    name = ir_names.written(ident.text)
    is_free = bool(functions.candidates(scope, ident, env))
    is_of_role = any(ident.text in own for own in scope.role_members.values())
    if is_free and not (is_of_role or isinstance(ident, MemberOfInstance)):
        return functions.call(scope, ident, (of, *e.arguments), env, e.span)
    value = expressions.infer(scope, of, env)
    receiver = as_only_node(value)
    if isinstance(value.type, t.Unknown):
        return POISON
    if members.report_field_like_instance(scope, value.type, ident):
        return POISON
    if functions.has(scope, receiver.type, ident.text, len(e.arguments)):
        if not members.may_read(scope, receiver, ident, env):
            return POISON
        functions.check_method_of_node(scope, value, ident, e, env)
        return functions.of_node(scope, receiver, ident.text, e.arguments, env, e.span)
    if isinstance(ident, MemberName) and not _is_member(scope, name, env):
        return _refuse_member(scope, ident, env)
    if is_free:
        return functions.call(scope, ident, (of, *e.arguments), env, e.span)
    match name, e.arguments:
        case "get" | "remove", (_,) if t.is_partial(receiver.type):
            (key,) = positional(scope, e.arguments)
            return partial_maps.call(scope, name, receiver, key, env)
        case "finished", (ast.Name(process),) if isinstance(receiver.type, t.Role):
            return members.finished(scope, receiver, ident, env, process.text)
        case "suspects", _:
            return assumptions.suspects(scope, receiver, e, env)
    given = ", ".join(a.span.text for a in e.arguments)
    help = written(receiver.type, name, of.span.text, given)
    if help or (Form.METHOD, name) not in WRITTEN:
        known = {w for form, w in WRITTEN if form is Form.METHOD} | set(scope.functions_named)
        what = f"method of `{t.show(receiver.type)}`"
        scope.unknown(name, ident.span, what, known, help=help)
        return POISON
    element = receiver.type.of if isinstance(receiver.type, t.Seq | t.Bag) else None
    rest = positional(scope, e.arguments)
    args = [expressions.infer(scope, a, env, element) for a in rest]
    arities = {_ARITIES.get(op, 1) for op in WRITTEN[Form.METHOD, name]}
    if len(args) not in arities:
        scope.problems.add("D311", e.span, f"`{name}` takes {max(arities)} arguments")
        return POISON
    return operators.apply(scope, (Form.METHOD, name), [receiver, *args], e.span)


# ---------------------------------------------------------------- r with { a: 1 }


def record_update(scope: Scope, e: ast.RecordUpdate, env: Env) -> x.Expr:
    """The record with other values in some fields."""
    of = expressions.infer(scope, e.of, env)
    if isinstance(of.type, t.Unknown):
        return POISON
    if t.element_of(of.type) or not isinstance(of.type, t.Record):
        scope.problems.add(
            "D307", e.of.span, f"`with {{…}}` requires a record, found `{t.show(of.type)}`"
        )
        return POISON
    base = x.Local(scope.fresh("it"), of.type)
    fields = of.type.fields
    values: list[x.Expr] = [x.Field(base, 0, i, kind) for i, (_, kind) in enumerate(fields)]
    known = [name for name, _ in fields]
    repeats.check_names(scope, [(update.name.text, update.span) for update in e.updates])
    for update in e.updates:
        if update.name.text not in known:
            scope.unknown(
                update.name.text, update.name.span, f"field of `{of.type.name}`", known, few=True
            )
            return POISON
        at = known.index(update.name.text)
        values[at] = expressions.check(scope, update.value, env, fields[at][1], f"`{known[at]}`")
    if any(isinstance(v.type, t.Unknown) for v in values):
        return POISON
    return x.Let(base.name, of, x.Make(of.type, tuple(values)), of.type)
