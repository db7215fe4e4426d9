"""Decides whether a name in a pattern binds or compares. No other module does.

The patterns are those of `match` arms, messages, senders, callbacks and `catch`. One rule holds at
every depth. Each decision is recorded in `Scope.compares`, from which warnings and the language server
read it. A name that could be meant either way gets a warning in `Scope.ambiguities`, and so does a number
that no value can equal.
"""

from __future__ import annotations

import enum
from collections.abc import Container, Iterable

from dsmc.base.diagnostics import Diagnostic, did_you_mean
from dsmc.base.frozen import Node
from dsmc.frontend.prelude.library import can_see, is_library
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from dsmc.frontend.typecheck import constructors, names, variables
from dsmc.frontend.typecheck.expansion.renaming import MemberName
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.frontend.typecheck.traffic import children, inside, is_capitalised
from dsmc.ir import types as t
from dsmc.ir.types import Type


class Place(enum.Enum):
    """Where a name stands."""

    #: A field of a message pattern, in a handler, a `receive` or a quorum.
    FIELD = enum.auto()
    #: After `from`, without `in`.
    SENDER = enum.auto()
    #: A field in an arm of `match`.
    ARM = enum.auto()
    #: A parameter in the handler of a callback.
    PARAMETER = enum.auto()


def is_compared(
    scope: Scope,
    name: ast.Ident,
    of: Type,
    env: Env,
    place: Place,
    code: Iterable[Node | None],
) -> bool:
    """Decide whether a name compares with the value of type `of`, or else binds it in `code`.

    Warns of an unused name that could be meant either way.
    """
    compares = name.text != "_" and _names_value(scope, name, of, env, place)
    doubt = "" if compares else _find_doubt(scope, name, of, place)
    if doubt and name.text not in list_free_names(code):
        _warn_of_doubt(scope, name, doubt)
    scope.compares[name.span] = compares
    return compares


def check_tuple_names(scope: Scope, let: ast.Let, env: Env, code: Iterable[Node]) -> None:
    """Warn of the names that look like values in the tuple of a `let` or of a callback's handler.

    They always bind. `env` has these names, and `code` is their scope.
    """
    bound = list_pattern_names(let)
    if len(bound) < 2:
        return
    for name in bound:
        of = env.names[name.text].type
        doubt = _find_doubt(scope, name, of, Place.PARAMETER)
        is_value_of_type = _list_members(of).get(name.text)
        if doubt and (is_value_of_type or name.text not in list_free_names(code)):
            _warn_of_doubt(scope, name, doubt)


def _warn_of_doubt(scope: Scope, name: ast.Ident, doubt: str) -> None:
    message = f"`{name.span.text}` would match every value, but {doubt}"
    help = "write `_` to match every value, or bind another name and test it"
    scope.ambiguities.append(Diagnostic("D828", message, name.span, help=help))


def is_open(scope: Scope, name: ast.Ident, of: Type, env: Env) -> bool:
    """Is a name in a field of a message pattern `_`, or one that the pattern binds somewhere?"""
    compares = name.text != "_" and _names_value(scope, name, of, env, Place.FIELD)
    scope.compares[name.span] = compares
    return not compares


def _names_value(scope: Scope, name: ast.Ident, of: Type, env: Env, place: Place) -> bool:
    """Does a name in a pattern refer to an existing value? The rule depends on its place."""
    name = names.decide(scope, name, env, of)
    text = name.text
    declared = scope.declared.get(text)
    node = declared.node if declared else None
    is_own = text in env.names or (env.role and variables.of_role(scope, env.role, text))
    is_visible = is_own or node is None or can_see(name.span.source, node.span.source)
    is_taken = bool(is_visible) and names.is_taken(scope, name, env)
    members = _list_members(of)

    match place:
        case Place.ARM if is_taken:  # any other name is reported, because it shadows
            is_constant = isinstance(node, ast.Const) and not (is_own or _is_foreign(scope, name))
            return is_capitalised(text) and is_constant
        case Place.ARM:
            return not isinstance(of, t.Option) and members.get(text, False)
        case Place.SENDER:
            if is_taken or (is_capitalised(text) and not declared):  # perhaps a misspelt role
                return True
            if _is_foreign(scope, name) and not is_capitalised(text):
                return False
            return isinstance(names.find_type(scope, name, env), t.Role | t.NodeId)
        case Place.PARAMETER if text in env.names:  # a repeated name has a warning of its own
            return False
        case Place.PARAMETER:
            is_hiding = (is_taken or text in scope.members) and not _is_foreign(scope, name)
            return bool(is_own) or is_hiding
        case Place.FIELD:
            if is_taken or is_capitalised(text) or text in members:
                return True
            return not _is_foreign(scope, name) and names.find(scope, name, env, of) is not None


def _list_members(of: Type) -> dict[str, bool]:
    """Return the members of an enum, or the messages, and for each whether it has no fields."""
    match of:
        case t.Option(inner):
            return _list_members(inner)
        case t.Enum(_, members):
            return dict.fromkeys(members, True)
        case t.Message(kinds):
            return {kind.name: not kind.fields for kind in kinds}
    return {}


def _is_foreign(scope: Scope, name: ast.Ident) -> bool:
    """Is the name's top-level declaration someone else's?

    The importer's is foreign to imported code. The library and the user's code are foreign to each other.
    """
    if isinstance(name, MemberName):
        return True
    owners = [name.text, *(enum_name for enum_name, _ in scope.members.get(name.text, ()))]
    nodes: list[Node] = [scope.declared[owner].node for owner in owners if owner in scope.declared]
    nodes += scope.functions_named.get(name.text, ())
    is_in_library = is_library(name.span.source)
    return bool(nodes) and all(is_library(node.span.source) != is_in_library for node in nodes)


def _find_doubt(scope: Scope, name: ast.Ident, of: Type, place: Place) -> str:
    """Return why a name that binds looks like a value; empty if it does not."""
    if is_library(name.span.source):
        return ""
    members = _list_members(of)
    for member, is_value in members.items():
        if constructors.drop_qualifier(member) == constructors.drop_qualifier(name.text):
            return f"`{member}` is a case of its type" + ("" if is_value else ", with fields")
    if place is Place.SENDER and is_capitalised(name.text):
        return "it is capitalised like a role"
    if place is Place.ARM and is_capitalised(name.text):
        return "it is capitalised like a constant"
    if place is Place.ARM and members and name.text in scope.members:
        enum_name, _ = scope.members[name.text][0]
        return f"it is a member of `{enum_name}`"
    if len(name.text) > 1 and (near := did_you_mean(name.text, members)):  # not `n` for `no`
        return f"it resembles a case of `{t.show(of)}`; {near}"
    return ""


def check_quorum_names(
    scope: Scope, quorum: ast.QuorumHandler | ast.Collect, free: Container[str]
) -> None:
    """Report each `match` arm that binds anew a field in which the messages need not agree.

    An arm that uses the new value may mean to bind it, and released specs do, so it gets only a warning.
    """
    parts = (part for code in filter(None, (quorum.when, quorum.body)) for part in inside(code))
    arms = [part for part in parts if isinstance(part, ast.Arm | ast.StatementArm)]
    for arm in arms:
        code = arm.value if isinstance(arm, ast.Arm) else arm.body
        shadowing = [name for name in list_pattern_names(arm.pattern) if name.text in free]
        for name in shadowing:
            message = f"`{name.span.text}` shadows a field of the quorum, and matches every value"
            help = "choose another name, and compare the two with `if` where they must be equal"
            if name.text in list_free_names([code]):
                scope.ambiguities.append(Diagnostic("D832", message, name.span, help=help))
            else:
                scope.problems.add("D203", name.span, message, help=help)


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
    if not of.low <= value <= of.high and not is_library(written.span.source):
        message = f"this pattern never matches: {value} is outside the range `{t.show(of)}`"
        help = "change the number, or widen the type"
        scope.ambiguities.append(Diagnostic("D831", message, written.span, help=help))


# ---------------------------------------------------------------- errors


def check_caught(scope: Scope, name: ast.Ident, error: str, thrown: Container[str]) -> None:
    """Warn of a `catch` of `error` by a name that also fits another of the `thrown` errors.

    If both are thrown, the name can only be mistaken for one of the library's errors.
    """
    if is_library(name.span.source):
        return
    for member, enums in scope.members.items():
        if constructors.drop_qualifier(member) != name.span.text:
            continue
        for owner, _ in enums:
            other = f"{owner}.{member}"
            if other == error or other not in thrown:
                continue
            if error not in thrown or is_library(scope.declared[owner].node.span.source):
                message = f"`{name.span.text}` means `{error}`, but the block throws `{other}`"
                help = "qualify the error with its enum, import or instance, or rename your member"
                scope.ambiguities.append(Diagnostic("D829", message, name.span, help=help))


# ---------------------------------------------------------------- scopes


def list_free_names(code: Iterable[Node | None]) -> set[str]:
    """Return the names that code takes from the scope around it, if that has them.

    They include the names in its message patterns, which compare with an outer name.
    """
    free: set[str] = set()
    for node in filter(None, code):
        free |= _list_free(node)
    return free


def _list_free(node: Node) -> set[str]:
    """Return the names of values that a node uses without declaring them."""
    match node:
        case ast.Name(ident) | ast.Sender(ast.Ident() as ident, None):
            return {ident.text}
        case ast.Call(ast.Name(), arguments):
            return list_free_names(arguments)
        case ast.Call(ast.Member(of, ast.Ident("at")), (ast.Name(),)):  # the argument is a label
            return _list_free(of)
        case ast.Fold(ast.Name(), value, each):
            return list_free_names((value, each)) - _list_declared(each)
        case ast.Block() | ast.ValueWithLocals():
            free: set[str] = set()
            for part in reversed(children(node)):  # a declaration covers only what follows it
                free = (free - _list_declared(part)) | _list_free(part)
            return free
        case ast.Pick(name, domain, where):
            return _list_free(domain) | (list_free_names((where,)) - {name.text})
        case ast.ForStatement(name, domain, where, body):
            return _list_free(domain) | (list_free_names((where, body)) - {name.text})
        case ast.Collect(bound=ast.Ident() as bound):
            return list_free_names(children(node)) - {bound.text} - _list_declared(node.sender)
    free = list_free_names(children(node))
    for part in children(node):
        free -= _list_declared(part)
    return free


def _list_declared(node: Node | None) -> set[str]:
    """Return the names that a node declares for its siblings."""
    match node:
        case _ if isinstance(node, ast.Let | ast.ConstructorPattern | ast.OrPattern):
            return {ident.text for ident in list_pattern_names(node)}
        case ast.Binder(idents):
            return {ident.text for ident in idents}
        case ast.LocalVariable(name) | ast.LocalValue(name) | ast.Pick(name):
            return {name.text}
        case ast.Sender(ast.Ident() as name, Node()):
            return {name.text}
        case ast.Comprehension(binders):
            return {ident.text for binder in binders for ident in binder.names}
    return set()
