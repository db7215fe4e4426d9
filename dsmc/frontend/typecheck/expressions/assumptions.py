"""Timers, delay bounds, failure detectors and signatures."""

from __future__ import annotations

from itertools import pairwise

from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import POISON, as_only_node, convert
from dsmc.frontend.typecheck.expressions import calls, constants, members, names
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import internal, read
from dsmc.ir.names import SIGNED, SUSPECTS
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Detector
from dsmc.ir.system import Purpose, Variable


def check_timers(scope: Scope) -> tuple[str, ...]:
    """Return the names of the variables that are timers."""
    timers = []
    for role, declared in scope.role_members.items():
        for name, member in declared.items():
            if isinstance(member.node, ast.Timer):
                qualified = f"{role}.{name}"
                _check_ticks(scope, scope.variables[qualified].type, member.node)
                timers.append(qualified)

    for name, member in scope.declared.items():
        if isinstance(member.node, ast.Timer):
            ticks = _check_ticks(scope, scope.variables[name].type, member.node)
            # A component whose durations are switched off must not bring time into a spec.
            if ticks != t.Int(0, 0):
                timers.append(name)
    return tuple(timers)


def _check_ticks(scope: Scope, of: t.Type, timer: ast.Timer) -> t.Type:
    """Return the type of the ticks in a timer of this type, and report it unless it starts at 0."""
    while isinstance(of, t.Map):
        of = of.value
    of = t.parts(of)[0] if t.is_entry(of) else of
    ticks = of.of if isinstance(of, t.Option) else of
    match ticks:
        case t.Int(0) | t.Unknown():
            return ticks
    message = f"a timer counts down to 0, so it cannot hold `{t.show(of)}`"
    help = "use a range such as `0..3`, an `option` of one, or a `map` or `partial_map` to either"
    scope.problems.add("D301", timer.type.span, message, help=help)
    return ticks


def find_deadlines(scope: Scope) -> tuple[str, ...]:
    """Return the names of the actions that are deadlines."""
    return tuple(
        f"{role}.{name}"
        for role, declared in scope.role_members.items()
        for name, member in declared.items()
        if isinstance(member.node, ast.Deadline)
    )


def check_delay(scope: Scope, written: ast.Delay | None, *, synchronous: bool) -> int:
    """Return the bound of `delay at most`, or 0 if there is none."""
    if written is None:
        return 0
    if written.word.text != "delay":
        scope.unknown(written.word.text, written.word.span, "bound", ["delay"], few=True)
    if synchronous:
        scope.problems.add(
            "D523", written.span, "a synchronous message has no delay", help="remove the bound"
        )
    return constants.count(scope, written.limit, "delay at most", 1)


def check_detector(
    scope: Scope, written: list[ast.Detector], chosen: ast.Detector | None
) -> Detector:
    """Return the class of failure detector that the model has `chosen`, or else the spec."""
    for first, second in pairwise(written):
        if first.span.source is second.span.source:
            scope.problems.add("D202", second.span, "the detector is declared twice")

    known = {kind.value: kind for kind in Detector}
    detector = Detector.UNRELIABLE
    declarations = [*written, chosen] if chosen else written
    for declaration in declarations:  # the last one counts
        if declaration.kind in known:
            detector = known[declaration.kind]
        else:
            scope.unknown(declaration.kind, declaration.span, "detector", known, few=True)
    return detector


def suspects(scope: Scope, observer: x.Expr | None, call: ast.Call, env: Env) -> x.Expr:
    """Check `suspects(q)` in a role, or `p.suspects(q)` in a property."""
    if observer is None or not isinstance(observer.type, t.Role):
        help = "in a property, write `p.suspects(q)`"
        scope.problems.add(
            "D503", call.span, "`suspects` needs a node of a role that suspects", help=help
        )
        return POISON
    word = ast.Ident("suspects").at(call.function.span)
    args = _check_arguments(scope, call, env, "suspects", ["node"])
    if not args or not members.may_read(scope, observer, word, env):
        return POISON
    node = as_only_node(args[0])
    if not isinstance(node.type, t.Role | t.NodeId):
        scope.problems.add(
            "D301", call.arguments[0].span, f"expected a node, found `{t.show(node.type)}`"
        )
        return POISON

    # The observer has a table for each role, so the role of the node selects one.
    possible_roles = (node.type,) if isinstance(node.type, t.Role) else scope.roles
    result: x.Expr = x.FALSE
    for role in possible_roles:
        suspect = convert(scope, node, role, call.span)
        table = _declare_table(scope, role.name, [observer.type, role], call.span, observer.type)
        entry = read(table, observer, suspect)
        nodes = x.Convert(x.whole(role), t.Set(node.type))
        has_role = x.Apply(Op.IN, (node, nodes), t.BOOL)
        result = entry if result == x.FALSE else x.Cond(has_role, entry, result, t.BOOL)
    return result


def signed(scope: Scope, call: ast.Call, env: Env) -> x.Expr:
    """Check `signed(M(x), nodes)`, which is true if each of the nodes has signed that message."""
    args = _check_arguments(scope, call, env, "signed", ["message", "nodes"])
    if not args:
        return POISON
    message, nodes = args
    if not isinstance(message, x.Make) or not _is_signed(scope, message):
        help = (
            "name a message that is declared `signed`, with its fields: `signed(Vote(v), voters)`"
        )
        scope.problems.add("D522", call.arguments[0].span, "expected a `signed` message", help=help)
        return POISON
    kind = scope.messages[message.case]
    if not track_signatures(scope, kind, call.span):
        return POISON

    collection = nodes.type if isinstance(nodes.type, t.Set | t.Bag | t.Seq) else None
    each = x.Local(scope.fresh("signer"), collection.of if collection else nodes.type)
    node = each if collection else nodes
    signer = convert(scope, node, scope.senders[kind.name], call.arguments[1].span, "the signer")
    has_signed = read(_declare_signatures(scope, kind, call.span), signer, *message.args)
    if collection is None:
        return has_signed
    binder = x.Binder(each.name, each.type, nodes, x.TRUE)
    return x.Fold(x.Quantifier.FORALL, (binder,), has_signed, t.BOOL)


def track_signatures(scope: Scope, kind: t.MessageKind, span: Span) -> bool:
    """Declare the record of who has signed which contents. Return False if it would be too large."""
    types = [of for _, of in kind.fields]
    if (t.size(t.Tuple((t.BOOL, *types))) or t.MAX_DOMAIN) > 2 * t.MAX_DENSE:
        what = f"`{kind.name}` has more than {t.MAX_DENSE} values, too many to track its signatures"
        scope.problems.add("D306", span, what, help="sign a message with smaller fields")
        return False
    _declare_signatures(scope, kind, span)
    return True


def _declare_signatures(scope: Scope, kind: t.MessageKind, span: Span) -> Variable:
    field_types = [of for _, of in kind.fields]
    return _declare_table(scope, kind.name, [scope.senders[kind.name], *field_types], span)


def _is_signed(scope: Scope, message: x.Make) -> bool:
    if message.type != scope.message_type():
        return False
    node = scope.declared[scope.messages[message.case].name].node
    return isinstance(node, ast.Message) and ast.Ident("signed") in node.options


def _check_arguments(
    scope: Scope, call: ast.Call, env: Env, function: str, parameters: list[str]
) -> list[x.Expr]:
    """Return the arguments of a built-in function that reads the state, or none after an error."""
    args = [expressions.infer(scope, arg, env) for arg in calls.positional(scope, call.arguments)]
    if len(args) != len(parameters):
        help = f"write `{function}({', '.join(parameters)})`"
        scope.problems.add("D311", call.span, "wrong number of arguments", help=help)
        return []
    if not names.may_read_state(scope, env, function, call.span):
        return []
    return args if all(arg.type != t.UNKNOWN for arg in args) else []


def _declare_table(
    scope: Scope, subject: str, keys: list[t.Type], span: Span, owner: t.Role | None = None
) -> Variable:
    """Return a table of truth values, and declare it at its first use.

    It has an owner's suspicions of a role or, without an owner, the signatures of a message.
    """
    of: t.Type = t.BOOL
    for key in reversed(keys):
        of = t.Map(key, of)
    purpose = Purpose.DETECTOR if owner else Purpose.SIGNATURES
    name = f"{owner.name}.{SUSPECTS}.{subject}" if owner else f"{SIGNED}.{subject}"
    table = replace(internal(name, of, None, purpose, subject), owner=owner).at(span)
    return scope.variables.setdefault(name, table)
