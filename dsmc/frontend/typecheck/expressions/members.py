"""Members: `p.state`, `cell.version`, `Replica.2`, `p.at(label)`."""

from __future__ import annotations

from dsmc.base.diagnostics import Note, did_you_mean
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import POISON, as_only_node, convert
from dsmc.frontend.typecheck.elsewhere import written
from dsmc.frontend.typecheck.expansion.markers import FieldOrVariable, MemberOfInstance
from dsmc.frontend.typecheck.expressions import (
    calls,
    functions,
    names,
    operators,
    partial_maps,
    types,
    variables,
)
from dsmc.frontend.typecheck.resolver.uses import OF_EVERY_NODE
from dsmc.frontend.typecheck.scope import Corrected, Env, Mode, Scope
from dsmc.frontend.typecheck.sharing import share
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.names import THREAD, THREAD_TYPE
from dsmc.ir.ops import WRITTEN, Form, Op
from dsmc.ir.protocol import LabelTest
from dsmc.ir.system import Variable
from dsmc.ir.types import Type


def member(scope: Scope, e: ast.Member, env: Env, hint: Type | None) -> x.Expr:
    """`p.state`, `cell.version`, `s.len`, `State.working`"""
    enum = find_enum(scope, e.of, env)
    if enum is not None:
        return calls.variant(scope, enum, e.name, (), env)
    if e.name.text == THREAD:
        return _own_thread(scope, e, env)
    of = expressions.infer(scope, e.of, env)
    if e.name.text != "len":
        of = as_only_node(of)
    elif _report_variable_like_length(scope, of, e.name):
        return POISON
    match of.type:
        case t.Unknown():
            return POISON
        case t.Role() | t.NodeId():
            if isinstance(e.name, FieldOrVariable) and e.name.namesakes:
                _check_hidden_built_in(scope, of.type, e.name)
            name = e.name.variable if isinstance(e.name, FieldOrVariable) else e.name.text
            found = of_node(scope, of, ast.Ident(name).at(e.name.span), env)
            if found is not None:
                return found
            if e.name.text == "finished":
                return finished(scope, of, e.name, env)
        case t.Map() if t.is_partial(of.type) and e.name.text in ("keys", "len"):
            of = partial_maps.list_keys(scope, of)
            if e.name.text == "keys":
                return of.at(e.span)
        case t.Record() if report_field_like_instance(scope, of.type, e.name):
            return POISON
        case t.Record(_, fields):
            index = next((i for i, (n, _) in enumerate(fields) if n == e.name.text), None)
            if index is not None:
                return x.Field(of, 0, index, fields[index][1])
        case t.Set(t.Role(role)) if e.name.text in (*scope.role_members.get(role, {}), "up"):
            return names.no_single(scope, role, e.name)
    if (Form.MEMBER, e.name.text) in WRITTEN:
        return operators.apply(scope, (Form.MEMBER, e.name.text), [of], e.span)
    known, what = _members(scope, of.type), f"`{t.show(of.type)}` member"
    help = written(of.type, e.name.text, e.of.span.text)
    if not help and isinstance(of.type, t.Seq) and (Form.METHOD, e.name.text) in WRITTEN:
        help = f"it is a method: `{e.span.text}({'' if e.name.text == 'reverse' else '…'})`"
    if isinstance(of.type, t.Message):
        help = "use `match` to read the fields of a variant or a message"
    if not help and not did_you_mean(e.name.text, known):
        help = next((hint for bag, hint in env.quorum_bags if of.type in (bag, bag.of)), "")
    scope.unknown(
        e.name.text, e.name.span, what, known, few=isinstance(of.type, t.Record), help=help
    )
    return POISON


def _report_variable_like_length(scope: Scope, of: x.Expr, name: ast.Ident) -> bool:
    """Report `T.len` in a component if the only node of `T` has the component's variable `len`."""
    role = as_only_node(of).type
    if not (isinstance(name, FieldOrVariable) and isinstance(role, t.Role)):
        return False
    variable = variables.of_role(scope, role, name.variable)
    if variable is None or of.type == role:
        return False
    notes = (Note(variable.span, "declared here"),)
    label = f"it is the number of nodes, and also a variable of the only `{role.name}`"
    help = "rename the variable"
    scope.problems.add("D219", name.span, "`len` is ambiguous", label=label, help=help, notes=notes)
    return True


def _check_hidden_built_in(scope: Scope, of: t.Role | t.NodeId, name: FieldOrVariable) -> None:
    """Report `p.index` or `p.finished` in a component that sees a role with such a variable."""
    for role in (of,) if isinstance(of, t.Role) else of.roles:
        variable = variables.of_role(scope, role, name.text)
        if variable and variable.span in name.namesakes:
            notes = (Note(variable.span, "declared here"),)
            message = f"`{name.text}` is ambiguous"
            label = f"it is built in, and also a variable of `{role.name}`"
            help = "rename the variable"
            scope.problems.add("D219", name.span, message, label=label, help=help, notes=notes)


def report_field_like_instance(scope: Scope, of: Type, name: ast.Ident) -> bool:
    """Report `r.c.x` if `c` is both an instance and a field of the record `r`. Return whether it is."""
    if not (isinstance(name, MemberOfInstance) and isinstance(of, t.Record)):
        return False
    instance = name.instance
    if instance not in dict(of.fields):
        return False
    label = f"it is a component instance, and also a field of `{of.name}`"
    help = "rename the instance or the field"
    scope.problems.add("D219", name.span, f"`{instance}` is ambiguous", label=label, help=help)
    return True


def _own_thread(scope: Scope, e: ast.Member, env: Env) -> x.Expr:
    """`self.thread` in a component: the node, and the number of the running thread."""
    if env.me is None or THREAD not in env.names:
        scope.problems.add(
            "D505", e.span, "`self.thread` is allowed only in code that a thread runs"
        )
        return POISON
    of = types.lookup(scope, THREAD_TYPE, e.span)
    assert isinstance(of, t.Tuple)
    parts = zip((env.me, env.names[THREAD]), of.items, strict=True)
    return x.Make(of, tuple(convert(scope, part, item, e.span) for part, item in parts))


def find_enum(scope: Scope, of: ast.Expr, env: Env) -> Type | None:
    """The enum that an expression names."""
    name = _read_type_name(scope, of, env)
    declared = scope.declared.get(name)
    if declared is None or not isinstance(declared.node, ast.Enum):
        return None
    return types.lookup(scope, name, of.span)


def _read_type_name(scope: Scope, e: ast.Expr, env: Env) -> str:
    """Return the name before a dot if it may be that of a type, and else nothing."""
    if isinstance(e, ast.Name) and e.ident.text not in env.names:
        return e.ident.text
    return ""


def finished(scope: Scope, node: x.Expr, word: ast.Ident, env: Env, process: str = "") -> x.Expr:
    """`p.finished`, or `p.finished(process)`."""
    if not isinstance(node.type, t.Role):
        scope.problems.add("D504", word.span, "`finished` requires a node of a specific role")
        return POISON
    role = scope.declared[node.type.name].node
    assert isinstance(role, ast.Role)
    known = [m.name and m.name.text for m in role.members if isinstance(m, ast.Process)]
    if not known or (process and process not in known):
        message = f"`{node.type.name}` has no process" + (process and f" `{process}`")
        scope.problems.add("D504", word.span, message)
        return POISON
    if env.mode is Mode.CODE:
        scope.problems.add("D604", word.span, "only properties can read `finished`")
        return POISON
    if not names.may_read_state(scope, env, word.text, word.span):
        return POISON
    return _test_label(scope, node, LabelTest(node.type.name, process, is_final=True))


def _test_label(scope: Scope, node: x.Expr, test: LabelTest) -> x.Expr:
    """Return a placeholder for the test of a node, which lowering replaces."""
    scope.label_tests.add(test)
    return x.Apply(Op.GET, (x.Global(test.variable, t.Map(node.type, t.BOOL)), node), t.BOOL)


def _members(scope: Scope, of: Type) -> list[str]:
    """The members that a type has, for suggestions."""
    match of:
        case t.Role(name):
            return [*scope.role_members.get(name, {}), "index", "up"]
        case t.NodeId(roles):
            return [m for role in roles for m in scope.role_members.get(role.name, {})]
        case t.Record(_, fields) if not t.is_sparse(of):
            return [name for name, _ in fields]
        case t.Seq():
            return ["len", "first", "last"]
        case _:
            return ["len"]


def of_node(scope: Scope, node: x.Expr, name: ast.Ident, env: Env) -> x.Expr | None:
    """A variable of the node, whatever its role; None if there is none of that name."""
    roles = (node.type,) if isinstance(node.type, t.Role) else node.type.roles  # type: ignore[union-attr]
    owners = [(r, v) for r in roles if (v := _variable(scope, r, name.text)) is not None]
    if not owners or not may_read(scope, node, name, env):
        return POISON if owners else None
    for _, variable in owners:
        if name.text in OF_EVERY_NODE and functions.is_unseen(scope, variable.span, name.span):
            functions.report_capture(scope, variable.span, name.span)

    def read(node: x.Expr) -> x.Expr:
        role, variable = owners[-1]
        result = names.read_own(
            scope, variable, convert(scope, node, role, name.span), env, name.span
        )
        for role, variable in reversed(owners[:-1]):
            value = names.read_own(
                scope, variable, convert(scope, node, role, name.span), env, name.span
            )
            of = expressions.common_type(scope, None, [value.type, result.type]) or value.type
            if of != value.type:
                scope.corrected.add(Corrected.NARROWED_VARIABLE)
            yes, no = (convert(scope, e, of, name.span) for e in (value, result))
            result = x.Cond(_is_of(node, role), yes, no, of)
        return result

    return share(scope, read, node) if owners[1:] else read(node)


def _variable(scope: Scope, role: t.Role, name: str) -> Variable | None:
    return variables.up(scope, role) if name == "up" else variables.of_role(scope, role, name)


def _is_of(node: x.Expr, role: t.Role) -> x.Expr:
    of = t.Set(node.type)
    return x.Apply(Op.IN, (node, x.Convert(x.whole(role), of)), t.BOOL)


def may_read(scope: Scope, node: x.Expr, name: ast.Ident, env: Env) -> bool:
    """Code reads its own node's variables only."""
    if env.mode is not Mode.CODE or env.ghost or node == env.me:
        return True
    inside, other = ("a node", "another") if env.me else ("code outside a role", "a")
    help = "send a message, or use a top-level `var`; only properties can read every node"
    if env.me and name.text == "up":
        help = "ask a failure detector: write `suspects(p)`, and declare `detector perfect`"
    scope.problems.add(
        "D501",
        name.span,
        f"{inside} cannot read `{name.text}` of {other} node",
        label="this variable is private to its node",
        help=help,
    )
    return False


def numbered(scope: Scope, e: ast.Numbered, env: Env) -> x.Expr:
    """`t.0`, `Value.1`, `Replica.2`"""
    named = types.lookup(scope, _read_type_name(scope, e.of, env), e.of.span)
    if isinstance(named, t.Symbols | t.Role):
        if 1 <= e.number <= named.size:
            return x.Lit(e.number - 1, named)
        scope.problems.add(
            "D316",
            e.span,
            f"`{named.name}` has the values `{named.name}.1` to `{named.name}.{named.size}`",
        )
        return POISON
    of = expressions.infer(scope, e.of, env)
    match of.type:
        case t.Unknown():
            return POISON
        case t.Tuple(items) if e.number < len(items):
            return x.Field(of, 0, e.number, items[e.number])
        case t.Tuple(items):
            scope.problems.add(
                "D316", e.span, f"the tuple has components `.0` to `.{len(items) - 1}`"
            )
        case t.Int() if isinstance(e.of, ast.Number):
            help = "use integers in a smaller unit"
            scope.problems.add("D316", e.span, "there are no fractional numbers", help=help)
        case _:
            scope.problems.add("D316", e.span, f"`{t.show(of.type)}` has no numbered components")
    return POISON


# ---------------------------------------------------------------- p.at(label)


def is_label(
    scope: Scope, of: ast.Expr, arguments: tuple[ast.Expr | ast.NamedArgument, ...], env: Env
) -> bool:
    """Is this what is asked of a control point?"""
    return len(arguments) == 1 and isinstance(arguments[0], ast.Name)


def at_label(
    scope: Scope, of: ast.Expr, arguments: tuple[ast.Expr | ast.NamedArgument, ...], env: Env
) -> x.Expr:
    """Is a process of the node at the label?"""
    node = as_only_node(expressions.infer(scope, of, env))
    label = arguments[0]
    assert isinstance(label, ast.Name)
    if not isinstance(node.type, t.Role):
        if not isinstance(node.type, t.Unknown):
            scope.problems.add("D504", of.span, "`at` requires a node of a specific role")
        return POISON
    labels = scope.labels.get(node.type.name, frozenset())
    if label.ident.text not in labels:
        scope.unknown(
            label.ident.text, label.span, f"label of `{node.type.name}`", labels, few=True
        )
        return POISON
    if not names.may_read_state(scope, env, label.ident.text, label.span):
        return POISON
    return _test_label(scope, node, LabelTest(node.type.name, label.ident.text))
