"""Functions. A generic one is checked anew for each set of type arguments it is called with; one that
looks at the state is written into each place that calls it, and means there what it says there.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeAlias

from dsmc.base.diagnostics import Note
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import POISON, as_only_node, convert
from dsmc.frontend.typecheck.expansion.markers import RestrictedName
from dsmc.frontend.typecheck.expressions import types
from dsmc.frontend.typecheck.resolver.uses import BUILT_IN_CALLS
from dsmc.frontend.typecheck.scope import (
    Env,
    Mode,
    Scope,
)
from dsmc.ir import expr as x
from dsmc.ir import names as ir_names
from dsmc.ir import types as t
from dsmc.ir.system import Function
from dsmc.ir.types import Type

if TYPE_CHECKING:
    from dsmc.frontend.typecheck.expressions.generics import Bindings

Arguments: TypeAlias = "tuple[ast.Expr | ast.NamedArgument, ...]"
#: The built-in methods of a node.
_OF_NODES = ("finished", "suspects")


class Candidate(Frozen):
    """A declared function, and the role that it is declared in."""

    node: ast.Function
    role: str


def candidates(scope: Scope, ident: ast.Ident, env: Env) -> list[Candidate]:
    """The functions of a name that can be called here; the user's come before the prelude's."""
    name = ir_names.written(ident.text) if isinstance(ident, RestrictedName) else ident.text
    found = []
    if env.role is not None:
        declared = scope.role_members.get(env.role.name, {}).get(name)
        if declared is not None and isinstance(declared.node, ast.Function):
            found.append(Candidate(declared.node, env.role.name))
    outer = sorted(scope.functions_named.get(name, []), key=lambda f: is_prelude(f.span.source))
    found += [Candidate(node, "") for node in outer]
    if isinstance(ident, RestrictedName):
        return [option for option in found if option.node.span in ident.among]
    return found


def of_node(
    scope: Scope, node: x.Expr, name: str, arguments: Arguments, env: Env, span: Span
) -> x.Expr:
    """A function of a node's role, as that node would call it."""
    assert isinstance(node.type, t.Role)
    if isinstance(node, x.Local | x.Lit):
        at = replace(env, names={**env.names, "self": node}, role=node.type)
        return call(scope, ast.Ident(name), arguments, env, span, at=at)
    one = x.Local(scope.fresh("it"), node.type)
    found = of_node(scope, one, name, arguments, env, span)
    return x.Let(one.name, node, found, found.type)


def has(scope: Scope, role: Type, name: str, count: int) -> bool:
    """Does a role declare a function of the name that takes so many arguments?"""
    members = scope.role_members.get(role.name, {}) if isinstance(role, t.Role) else {}
    declared = members.get(name)
    node = declared.node if declared is not None else None
    return isinstance(node, ast.Function) and takes(node.parameters, count)


def takes(parameters: tuple[ast.Param, ...], count: int) -> bool:
    """Can a function or a variant with these parameters be called with so many arguments?"""
    needed = sum(param.default is None for param in parameters)
    return needed <= count <= len(parameters)


def call(
    scope: Scope,
    ident: ast.Ident,
    arguments: Arguments,
    env: Env,
    span: Span,
    *,
    at: Env | None = None,
) -> x.Expr:
    """The function of the name that fits, applied; of those that are known `at` another place, if one is
    given.
    """
    from dsmc.frontend.typecheck.expressions.calls import positional

    written = positional(scope, arguments)
    name = ir_names.written(ident.text)
    options = candidates(scope, ident, at or env)
    options = options[:1] if at else options  # the function of a node has no overloads
    own = [option for option in options if not is_prelude(option.node.span.source)]
    of_library = [option for option in options if option not in own]
    if len(own) > 1 and own[0].node.name.span.text in scope.forgiven:
        return POISON  # the clash has been reported, and these functions may share one instance

    # The library's functions are tried apart, so that they do not change how the arguments are read.
    args: list[x.Expr] = []
    for group in filter(None, (own, of_library)):
        args = _infer_arguments(scope, group, written, env)
        if any(isinstance(a.type, t.Unknown) for a in args):
            return POISON
        fitting = _list_fitting(scope, group, args)
        if not fitting:
            continue

        option, bindings = fitting[0]
        if group is own:
            _check_unique(scope, [option for option, _ in fitting], span)
        if not option.role and is_unseen(scope, option.node.span, span):
            for_library = _infer_arguments(scope, of_library, written, env) if of_library else []
            if name in BUILT_IN_CALLS or _list_fitting(scope, of_library, for_library):
                report_capture(scope, option.node.name.span, span)
        return _applied(scope, option, bindings, args, written, at or env, span)

    shown = ", ".join(f"`{t.show(a.type)}`" for a in args)
    wanted = " or ".join(_signature(o.node) for o in options)
    scope.problems.add(
        "D311",
        span,
        f"`{name}` cannot be called with {shown or 'no arguments'}",
        help=f"it is declared as {wanted}",
    )
    return POISON


def _infer_arguments(
    scope: Scope, options: list[Candidate], written: list[ast.Expr], env: Env, first: int = 0
) -> list[x.Expr]:
    """Check the arguments for the parameters of some functions, from the position `first` on."""
    return [
        expressions.infer(scope, argument, env, _hint(scope, options, position))
        for position, argument in enumerate(written, first)
    ]


def _list_fitting(
    scope: Scope, options: list[Candidate], args: list[x.Expr]
) -> list[tuple[Candidate, Bindings]]:
    """Return the functions that take some arguments."""
    from dsmc.frontend.typecheck.expressions.generics import fits

    fitting: list[tuple[Candidate, Bindings]] = []
    for option in options:
        with scope.with_generics({}):
            bindings = fits(scope, option.node, args)
        if bindings is not None:
            fitting.append((option, bindings))
    return fitting


def _check_unique(scope: Scope, fitting: list[Candidate], span: Span) -> None:
    """Report a call that fits several overloads."""
    name = fitting[0].node.name.span.text if len(fitting) > 1 else ""
    if name and name not in scope.forgiven:
        message = f"`{name}` is ambiguous"
        notes = tuple(Note(option.node.name.span, "this function fits") for option in fitting)
        scope.problems.add("D219", span, message, help="rename one of the functions", notes=notes)


def check_capture(scope: Scope, procedure: ast.Procedure, call: Span) -> None:
    """Report a procedure that takes the place of a built-in function in a file that does not import it."""
    name = procedure.name.text
    if name in scope.declared:
        has_namesake = name in BUILT_IN_CALLS or name in scope.functions_named
    else:  # a role's procedure, which another file can call only through `self`
        has_namesake = name in _OF_NODES
    if procedure.result and has_namesake and is_unseen(scope, procedure.span, call):
        report_capture(scope, procedure.name.span, call)


def is_unseen(scope: Scope, declared: Span, use: Span) -> bool:
    """Does a use stand in an imported file that does not import the file of a declaration?"""
    return declared.source in scope.unseen_files.get(use.source, ())


def report_capture(scope: Scope, name: Span, use: Span) -> None:
    """Report a use of a built-in name that an unseen file declares at `name`."""
    notes = (Note(name, "declared here"),)
    label = "it is also built in, and this file does not import the declaration"
    help = "rename the declaration, or move it into the file that uses it"
    message = f"`{name.text}` is ambiguous"
    scope.problems.add("D219", use, message, label=label, help=help, notes=notes)


def check_method_of_node(
    scope: Scope, receiver: x.Expr, ident: ast.Ident, call: ast.Call, env: Env
) -> None:
    """Report `p.f(x)` if it fits the function of the node's role, and also a visible `f(p, x)`.

    The name of a role with one node is both that node and a set, so it may fit in either way.
    """
    from dsmc.frontend.typecheck.expressions.calls import positional

    node = as_only_node(receiver)
    assert isinstance(node.type, t.Role)
    own = candidates(scope, ast.Ident(ident.text), replace(env, role=node.type))[0]
    if ident.text in _OF_NODES and is_unseen(scope, own.node.span, call.span):
        report_capture(scope, own.node.name.span, call.span)

    count = len(call.arguments) + 1
    rivals = [
        option
        for option in candidates(scope, ident, env)
        if takes(option.node.parameters, count) and not is_prelude(option.node.span.source)
    ]
    if not rivals:
        return
    args = _infer_arguments(scope, rivals, positional(scope, call.arguments), env, first=1)
    fitting = _list_fitting(scope, rivals, [node, *args])
    fitting = fitting or _list_fitting(scope, rivals, [receiver, *args])
    others = [option for option, _ in fitting]
    if any(option.node.span == own.node.span for option in others):
        is_own_call = count == 1 and node == env.me
        if is_own_call and own.node.parameters[0].default == ast.OwnNode() and len(others) == 1:
            return  # both readings of `self.f()` are `f(self)`
        message = f"`{ident.span.text}` is ambiguous"
        label = "the node could run the function, or be its first argument"
        help = "give all its arguments, including those that have defaults"
        scope.problems.add("D219", call.span, message, label=label, help=help)
    else:
        _check_unique(scope, [own, *others], call.span)


def _hint(scope: Scope, options: list[Candidate], place: int) -> Type | None:
    """The type of a parameter, where only one function is meant and it is not generic."""
    if len(options) != 1 or options[0].node.type_parameters:
        return None
    parameters = options[0].node.parameters
    with scope.with_generics({}):
        return types.resolve(scope, parameters[place].type) if place < len(parameters) else None


def _signature(node: ast.Function) -> str:
    inner = ", ".join(f"{p.name.text}: {p.type.span.text}" for p in node.parameters)
    return f"`{node.name.text}({inner})`"


def _applied(
    scope: Scope, option: Candidate, bindings: Bindings, args: list[x.Expr],
    written: list[ast.Expr], env: Env, span: Span,
) -> x.Expr:  # fmt: skip
    function = instance(scope, option, bindings, span)
    if function is None:
        return POISON
    spans = [a.span for a in written]
    for param, (_, of) in list(zip(option.node.parameters, function.parameters, strict=True))[
        len(args) :
    ]:
        assert param.default is not None
        with scope.with_generics(bindings):
            args.append(expressions.check(scope, param.default, env.left_out, of))
        spans.append(span)
    converted = tuple(
        convert(scope, a, of, s, f"`{name}`")
        for a, (name, of), s in zip(args, function.parameters, spans, strict=True)
    )
    if any(isinstance(a.type, t.Unknown) for a in converted):
        return POISON
    if function.name in scope.looking and function.name not in scope.busy:
        body = _written_in(scope, option, bindings, function, converted, env)
        # An explanation looks inside a condition, but names any other value by its call.
        return body if body.type == t.BOOL else replace(body).at(span)
    return x.Call(function.name, converted, function.result)


def _written_in(
    scope: Scope, option: Candidate, bindings: Bindings, function: Function,
    args: tuple[x.Expr, ...], env: Env,
) -> x.Expr:  # fmt: skip
    """The body of a function that looks at the state, with the arguments for its parameters."""
    names: dict[str, x.Expr] = {"self": env.me} if env.me is not None else {}
    lets: list[tuple[str, x.Expr]] = []
    for param, arg in zip(option.node.parameters, args, strict=True):
        names[param.name.text] = arg
        if not isinstance(arg, x.Local | x.Lit):
            lets.append((scope.fresh(param.name.text), arg))
            names[param.name.text] = x.Local(lets[-1][0], arg.type)
    inner = replace(env, names=names, role=env.role if option.role else None)
    with scope.with_generics(bindings), scope.checking(function.name):
        result = _body(scope, option.node, inner)
    for name, value in reversed(lets):
        result = x.Let(name, value, result, result.type)
    return result


def instance(scope: Scope, option: Candidate, bindings: Bindings, span: Span) -> Function | None:
    """The function for these type arguments, checked once."""
    node = option.node
    name = _unique_name(scope, option, bindings)
    if name in scope.functions:
        return scope.functions[name]
    with scope.with_generics(bindings), scope.unit():
        parameters = tuple(
            (scope.fresh(p.name.text), types.resolve(scope, p.type)) for p in node.parameters
        )
        if name in scope.busy:
            return _recursive(scope, name, node, parameters, span)
        locals_: dict[str, x.Expr] = {
            p.name.text: x.Local(unique, of)
            for p, (unique, of) in zip(node.parameters, parameters, strict=True)
        }
        with scope.checking(name):
            body = _body(scope, node, _env(scope, option, locals_))
    scope.functions[name] = Function(name, parameters, body.type, body).at(node.name.span)
    return scope.functions[name]


def pure(scope: Scope) -> tuple[Function, ...]:
    """The functions that are called; those that look at the state are part of their callers."""
    bodies = [f.body for f in scope.functions.values()]
    called = {e.function for body in bodies for e in x.find_all(body, x.Call)}
    for name in sorted(called & scope.looking):
        scope.problems.add(
            "D206",
            scope.functions[name].span,
            f"`{scope.functions[name].span.text}` is recursive, so it cannot read state variables",
            help="pass the values that it needs as parameters",
        )
    return tuple(f for f in scope.functions.values() if f.name not in scope.looking)


def _env(scope: Scope, option: Candidate, names: dict[str, x.Expr]) -> Env:
    """Where the body of a function stands."""
    role = next((r for r in scope.roles if r.name == option.role), None)
    if role is None:
        return Env(names, Mode.FUNCTION, computes=option.node.name.text)
    return Env({"self": x.Local("self", role), **names}, Mode.FUNCTION, role)


def _unique_name(scope: Scope, option: Candidate, bindings: Bindings) -> str:
    prefix = f"{option.role}." if option.role else ""
    first = option.node.parameters[0].type.span.text if option.node.parameters else ""
    given = [str(b) if isinstance(b, int) else t.show(b) for b in bindings.values()]
    namesakes = [] if option.role else scope.functions_named[option.node.name.text]
    several = len(namesakes) > 1
    twins = [
        other
        for other in namesakes
        if other.parameters[:1] and other.parameters[0].type.span.text == first
    ]
    if len(twins) > 1 and is_prelude(option.node.span.source):
        prefix = "import."  # the user has the same overload
    overloaded = f"({first})" if several or option.node.type_parameters else ""
    name = f"{prefix}{option.node.name.text}{overloaded}"
    if not given:
        return name

    name += f"<{', '.join(given)}>"
    shown_alike = scope.type_arguments.setdefault(name, [])
    if bindings not in shown_alike:
        shown_alike.append(bindings)
    number = shown_alike.index(bindings)
    return ir_names.numbered(name, number) if number else name


def _body(scope: Scope, node: ast.Function, env: Env) -> x.Expr:
    if node.result is None:
        return expressions.infer(scope, node.body, env)
    result = types.resolve(scope, node.result)
    body = expressions.check(scope, node.body, env, result, f"the result of `{node.name.text}`")
    return (
        body if body.type == result or isinstance(body.type, t.Unknown) else x.Convert(body, result)
    )


def _recursive(
    scope: Scope,
    name: str,
    node: ast.Function,
    parameters: tuple[tuple[str, Type], ...],
    span: Span,
) -> Function | None:
    """What a function can know of itself while it is being checked: its declared result."""
    if node.result is None:
        scope.problems.add(
            "D208",
            span,
            f"`{node.name.text}` is recursive, so its result type must be declared",
            help=f"write `fun {node.name.text}(…): T = …`",
        )
        return None
    return Function(name, parameters, types.resolve(scope, node.result), POISON)
