"""The value of a single name, which the resolver and expansion have made unique."""

from __future__ import annotations

from dsmc.base.diagnostics import Note, did_you_mean
from dsmc.base.frozen import Node
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.candidates import list_values
from dsmc.frontend.typecheck.conversion import POISON, as_only_node
from dsmc.frontend.typecheck.elsewhere import a_value
from dsmc.frontend.typecheck.expansion.markers import RestrictedName, hides_built_in
from dsmc.frontend.typecheck.expressions import calls, in_flight, misconfigured, types, variables
from dsmc.frontend.typecheck.scope import Env, Mode, Scope, locate_name
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.names import is_own, shown, written
from dsmc.ir.ops import Op
from dsmc.ir.system import Storage, Variable
from dsmc.ir.types import Type


def resolve(scope: Scope, ident: ast.Ident, env: Env, hint: Type | None = None) -> x.Expr:
    """The value of a name."""
    found = find(scope, ident, env, hint)
    if found is not None:
        return as_only_node(found) if isinstance(hint, t.Role | t.NodeId) else found
    if written(ident.text) == "network" and not hides_built_in(ident):
        return in_flight.select(scope, (), env, ident.span)
    roles = [role for role, members in scope.role_members.items() if ident.text in members]
    if env.mode is Mode.PROPERTY and roles:
        return no_single(scope, roles[0], ident)
    known = list_values(scope, env, hint)
    own = f"write `self.{ident.text}`" if env.me and ident.text in ("index", "up") else ""
    help = own or a_value(ident.text)
    if isinstance(hint, t.Enum) and not (help or did_you_mean(ident.text, known)):
        help = f"the members of `{hint.name}` are {', '.join(f'`{m}`' for m in hint.members)}"
    scope.unknown(ident.text, ident.span, "name", known, help=help)
    return POISON


def no_single(scope: Scope, role: str, name: ast.Ident) -> x.Expr:
    """Report a variable of nodes that is mentioned without one."""
    p = "q" if name.text == "p" else "p"
    scope.problems.add(
        "D201",
        name.span,
        f"each node of `{role}` has its own `{name.text}`",
        help=f"name the node: `{role}.1.{name.text}`, or `forall {p} in {role}: {p}.{name.text} …`",
    )
    return POISON


def find(scope: Scope, ident: ast.Ident, env: Env, hint: Type | None = None) -> x.Expr | None:
    """The value of a name, or None if it means nothing."""
    name = ident.text
    if name == "_":
        return None  # it may stand for a parameter or a local, but declares nothing
    if name in env.names:
        return env.names[name]
    if name in scope.generics:  # before the role, which a default does not see
        given = scope.generics[name]
        return x.number(given) if isinstance(given, int) else x.whole(given)
    if env.role is not None and env.me is not None:
        variable = variables.of_role(scope, env.role, name)
        if variable is not None:
            return read_own(scope, variable, env.me, env, ident.span)
    return _declared(scope, ident, env, hint)


def _declared(scope: Scope, ident: ast.Ident, env: Env, hint: Type | None) -> x.Expr | None:
    name = ident.text
    declared = scope.declared.get(name)
    match declared.node if declared else None:
        case ast.Const():
            return misconfigured.read(scope, ident, env)
        case ast.Variable():
            return _shared(scope, name, env, ident.span)
        case ast.Message():
            return calls.message(scope, name, (), env, ident.span)
        case ast.Procedure() | None if declared or (
            name in scope.functions_named and name not in scope.members
        ):
            scope.problems.add("D207", ident.span, f"`{name}` needs its arguments: `{name}(…)`")
            return POISON
        case ast.History():
            scope.problems.add(
                "D303", ident.span, f"`{name}` is a history and cannot be used as a value"
            )
            return POISON
    enum = find_enum(scope, ident, hint)
    if enum is not None:
        return calls.variant(scope, enum, ident, (), env)
    of = find_type(scope, ident, env)
    if of is None:
        return None
    return (
        x.whole(of) if types.dense(scope, of, ident.span, "the element type of a set") else POISON
    )


def report_abstract_namesake(scope: Scope, ident: ast.Ident, namesake: Node) -> None:
    """Report a name in a refinement mapping that both specs declare. The resolver sees only one spec."""
    if ident.text not in scope.forgiven:
        notes = (Note(locate_name(namesake), f"`{ident.text}` is declared here"),)
        label = "the abstract spec declares it too"
        help = "rename one of the two declarations"
        message = f"`{ident.text}` is ambiguous"
        scope.problems.add("D219", ident.span, message, label=label, help=help, notes=notes)


def _shared(scope: Scope, name: str, env: Env, span: Span) -> x.Expr:
    if not may_read_state(scope, env, name, span):
        return POISON
    variable = variables.shared(scope, name)
    check_ghost(scope, variable, env, span)
    return x.Global(name, variable.type)


def may_read_state(scope: Scope, env: Env, name: str, span: Span) -> bool:
    """May the expression mention state? If not, that is reported. A function that does is noted."""
    if env.mode is Mode.FUNCTION:
        scope.looking.update(scope.busy)
    if env.mode in (Mode.CODE, Mode.PROPERTY, Mode.FUNCTION):
        return True
    scope.problems.add(
        "D206",
        span,
        f"`{name}` is part of the state, so {env.mode.value} cannot depend on it",
        help="use parameters and constants only",
    )
    return False


def check_ghost(scope: Scope, variable: Variable, env: Env, span: Span) -> None:
    """Report code that depends on a ghost variable."""
    sees_ghosts = env.mode is not Mode.CODE or env.ghost or env.only_records
    if variable.storage is Storage.GHOST and not sees_ghosts:
        short = variable.name.rpartition(".")[2]
        help = f"declare `{short}` as `var`, or use it in properties and other ghosts only"
        if is_prelude(variable.span.source):
            help = "use it in properties only; code learns of an error with `catch NAME { … }`"
        scope.problems.add(
            "D502",
            span,
            f"the code depends on the ghost variable `{short}`",
            label="ghost variables are for properties only",
            help=help,
        )


def read_own(scope: Scope, variable: Variable, node: x.Expr, env: Env, span: Span) -> x.Expr:
    """A variable of a node."""
    if not may_read_state(scope, env, variable.name.rpartition(".")[2], span):
        return POISON
    check_ghost(scope, variable, env, span)
    assert isinstance(variable.type, t.Map)
    return x.Apply(Op.GET, (x.Global(variable.name, variable.type), node), variable.type.value)


def find_enum(scope: Scope, ident: ast.Ident, hint: Type | None) -> Type | None:
    """The enum that has a variant of this name."""
    enums = scope.members.get(ident.text, [])
    if isinstance(ident, RestrictedName):
        enums = [pair for pair in enums if scope.declared[pair[0]].node.span in ident.among]
    if not enums:
        return None
    wanted = hint.of if isinstance(hint, t.Option | t.Set) else hint
    # In a refinement mapping, an abstract enum may have the name of a concrete one.
    name = wanted.name if isinstance(wanted, t.Enum | t.Message) else ""
    chosen = [e for e in enums if shown(e[0]) == name and scope.types.get(e[0], wanted) == wanted]
    enums = [pair for pair in enums if not is_own(pair[0])] or enums
    if not chosen and len(enums) > 1:
        listed = " or ".join(f"`{enum}.{ident.text}`" for enum, _ in enums)
        scope.problems.add(
            "D205",
            ident.span,
            f"`{ident.text}` is a member of several enums",
            help=f"write {listed}",
        )
        return t.UNKNOWN
    if not chosen and scope.has_abstract_namesake(f"{enums[0][0]}.{ident.text}"):
        report_abstract_namesake(scope, ident, scope.declared[enums[0][0]].node)
    return types.lookup(scope, (chosen or enums)[0][0], ident.span) or t.UNKNOWN


def own(scope: Scope, written: ast.OwnNode | ast.OtherNodes, env: Env) -> x.Expr:
    """`self` and `others`."""
    word = "self" if isinstance(written, ast.OwnNode) else "others"
    if env.me is None or env.role is None:
        scope.problems.add(
            "D503",
            written.span,
            f"`{word}` is allowed only inside a role",
            help="name a node: `Role.1`, or quantify: `forall p in Role: …`",
        )
        return POISON
    if env.mode is Mode.FUNCTION:
        scope.looking.update(scope.busy)
    if word == "self":
        return env.me
    mine = x.Make(t.Set(env.role), (env.me,))
    return x.Apply(Op.MINUS, (x.whole(env.role), mine), t.Set(env.role))


def is_value(scope: Scope, name: str, env: Env) -> bool:
    """Is it the name of a local, a variable or a constant?"""
    declared = scope.declared.get(name)
    if name in env.names or (declared and isinstance(declared.node, ast.Const | ast.Variable)):
        return True
    return env.role is not None and variables.of_role(scope, env.role, name) is not None


def find_type(scope: Scope, ident: ast.Ident, env: Env) -> Type | None:
    """Return the type that a name means where a type or a collection may stand, as after `in`."""
    is_type_parameter = ident.text in scope.generics
    if hides_built_in(ident) and not is_type_parameter:
        return None
    if is_value(scope, ident.text, env):
        return None
    return types.lookup(scope, ident.text, ident.span)
