"""Properties: what must hold, what must be reachable, what may happen in which order."""

from __future__ import annotations

from collections.abc import Callable

from dsmc.base.diagnostics import Note
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck import expressions, repeats
from dsmc.frontend.typecheck.declarations import temporal
from dsmc.frontend.typecheck.expressions import (
    binding,
    constants,
    constructors,
    enabled,
    field_patterns,
    patterns,
    types,
)
from dsmc.frontend.typecheck.scope import (
    CONSTANT,
    Corrected,
    Env,
    Mode,
    Scope,
    locate_name,
    role_env,
)
from dsmc.ir import expr as x
from dsmc.ir import names as ir_names
from dsmc.ir import system as y
from dsmc.ir import temporal as f
from dsmc.ir import types as t
from dsmc.ir.faults import FAULTS, REACTIONS, Takes, Trait, list_faults, separated
from dsmc.ir.names import SELF
from dsmc.ir.ops import Op
from dsmc.ir.selections import PartialValue
from dsmc.ir.temporal import Formula
from dsmc.ir.types import Value

PROPERTY = Env({}, Mode.PROPERTY, ghost=True)

#: What the forms of properties say of a condition on whole runs.
_TEMPORAL: dict[str, Callable[[Formula], Formula]] = {
    "eventually": f.Eventually,
    "always eventually": lambda now: f.Always(f.Eventually(now)),
    "eventually always": lambda now: f.Eventually(f.Always(now)),
}


def check_property(scope: Scope, node: ast.Declaration, parsed: Parsed) -> list[y.Property]:
    """The checked property; none if it has a mistake or cannot be executed yet."""
    if isinstance(node, ast.Role):
        role = next(role for role in scope.roles if role.name == node.name.text)
        formulas = (member for member in node.members if isinstance(member, ast.Formula))
        return [_for_each_node(scope, one, role, parsed.doc(one)) for one in formulas]
    with scope.unit():
        made = _property(scope, node, parsed.doc(node))
    return [] if made is None else [made.at(locate_name(node))]


def _for_each_node(scope: Scope, node: ast.Formula, role: t.Role, doc: str) -> y.Property:
    with scope.unit():
        env = replace(role_env(role, Mode.PROPERTY), ghost=True)
        made = _formula(scope, node, env, doc).at(node.name.span)
    binder = x.Binder(SELF, role, x.whole(role), x.TRUE)
    if isinstance(made, y.Temporal):
        return replace(made, formula=temporal.unroll_forall(scope, binder, made.formula))
    assert isinstance(made, y.Invariant | y.Transition | y.Quiescent)
    if isinstance(made, y.Quiescent):
        made = replace(made, declared_in=role)
    every = x.Fold(x.Quantifier.FORALL, (binder,), made.expr, t.BOOL)
    return replace(made, expr=every.at(node.value.span))


def _property(scope: Scope, node: ast.Declaration, doc: str) -> y.Property | None:
    match node:
        case ast.Formula():
            return _formula(scope, node, PROPERTY, doc)
        case ast.Witness(name, value):
            e = expressions.truth(scope, value, PROPERTY, "the condition of `reachable`")
            return y.Reachable(name.text, e, doc)
        case ast.WitnessAction(name, dotted):
            return _fires(scope, name.text, dotted, doc)
        case ast.Law(name, binders, value):
            params, env = binding.parameters(scope, binders, Env({}, Mode.PURE))
            return y.Law(name.text, params, expressions.truth(scope, value, env, "a law"), doc)
        case ast.LeadsTo(name):
            return y.Temporal(name.text, "leads to", _leads_to(scope, node), doc)
        case ast.Scenario():
            return _scenario(scope, node, doc)
    return None


def _leads_to(scope: Scope, node: ast.LeadsTo) -> Formula:
    """`forall x in S where w: p leads to q` means `w and p leads to q` for each x, if q mentions x."""
    trigger, goal = node.trigger, node.goal
    span = trigger.span
    binders: list[ast.Binder] = []
    for _ in range(node.shared_foralls):
        assert isinstance(trigger, ast.Quantified)
        binders += trigger.binders
        trigger = trigger.body
    if not binders:
        return f.leads_to(*(_now(scope, e, "each side of `leads to`") for e in (trigger, goal)))

    bound, env = binding.bind(scope, tuple(binders), None, PROPERTY)
    cause = temporal.formula(scope, trigger, env)
    for where in (binder.where for binder in reversed(bound) if binder.where != x.TRUE):
        if isinstance(cause, f.Now):
            cause = f.Now(x.Apply(Op.AND, (where, cause.expr), t.BOOL).at(span)).at(span)
        else:
            cause = f.Both(f.Now(where).at(where.span), cause).at(span)
    effect = f.Eventually(temporal.formula(scope, goal, env)).at(goal.span)
    body = f.Always(f.implies(cause, effect).at(span)).at(span)
    unfiltered = tuple(replace(binder, where=x.TRUE) for binder in bound)
    return temporal.unroll(scope, "forall", unfiltered, body, span).at(span)


def _now(scope: Scope, written: ast.Expr, what: str, env: Env = PROPERTY) -> Formula:
    return f.Now(expressions.truth(scope, written, env, what)).at(written.span)


def _formula(scope: Scope, node: ast.Formula, env: Env, doc: str) -> y.Property:
    kind, name, value = node.kind, node.name, node.value
    if kind == "ltl":
        formula = temporal.formula(scope, value, env)
        temporal.refuse_first_state(scope, formula, value)
        return y.Temporal(name.text, kind, formula, doc)
    if kind in _TEMPORAL:
        now = _now(scope, value, f"the condition of `{kind}`", env)
        return y.Temporal(name.text, kind, _TEMPORAL[kind](now), doc)
    env = replace(env, old=kind == "transition")
    e = expressions.truth(scope, value, env, f"the condition of `{kind}`")
    match kind:
        case "invariant":
            return y.Invariant(name.text, e, doc)
        case "transition":
            return y.Transition(name.text, e, doc)
        case "never stuck":
            return y.Quiescent(name.text, e, doc, is_never_stuck=True)
        case "quiescent":
            return y.Quiescent(name.text, e, doc)
        case _:
            raise AssertionError(kind)


def _fires(scope: Scope, name: str, dotted: ast.Dotted, doc: str) -> y.Property | None:
    wanted = ".".join(part.text for part in dotted.items)
    known = action_names(scope)
    owned = (f"{role}.{wanted}" for role in scope.role_members)
    found = tuple(full for full in (wanted, *owned) if full in known)
    if not found:
        scope.unknown(
            wanted, dotted.span, "action", {*known, *(k.rpartition(".")[2] for k in known)}
        )
        return None
    owners = [role for role in scope.role_members if f"{role}.{wanted}" in found]
    enabled.check_one_action(scope, wanted, dotted.span, owners)
    return y.Fires(name, found, doc)


def action_names(scope: Scope) -> list[str]:
    """The names of all actions and timeouts; those of a role after its name and a dot."""
    found = [n for n, d in scope.declared.items() if isinstance(d.node, ast.Action)]
    for role, members in scope.role_members.items():
        found += [
            f"{role}.{n}"
            for n, d in members.items()
            if isinstance(d.node, ast.Action | ast.Timeout)
        ]
    return found


# ---------------------------------------------------------------- scenarios

#: The words that begin a fault step, by what follows them.
_NODE_FAULTS = (*list_faults(Trait.SCRIPTED), "tick", "fault", *REACTIONS)
_MESSAGE_FAULTS = tuple(name for name, form in FAULTS.items() if form.takes is Takes.MESSAGE)


def _scenario(scope: Scope, node: ast.Scenario, doc: str) -> y.Property | None:
    steps = [_step(scope, step) for step in node.steps]
    found = tuple(step for step in steps if step is not None)
    faults = {step.name for step in found if isinstance(step, y.Take) and step.sort == "fault"}
    if any(name in faults for _, name in scope.action_parameters):
        scope.corrected.add(Corrected.SCENARIO_NAMESAKE)
    return (
        y.Scenario(node.name.text, found, node.impossible, doc)
        if len(found) == len(steps)
        else None
    )


def _step(scope: Scope, step: ast.ScenarioStep) -> y.ScriptStep | None:
    match step:
        case ast.AnySteps():
            return y.AnySteps().at(step.span)
        case ast.Expects(condition):
            e = expressions.truth(scope, condition, PROPERTY, "the expected condition")
            return y.Expectation(e).at(step.span)
        case ast.TakesAction(path, arguments):
            made = _takes_action(scope, path, arguments or ())
        case ast.TakesMessage(path, pattern, sender):
            made = _takes_message(scope, path, pattern, sender)
        case ast.TakesStep(path, label):
            made = _takes_step(scope, path, label)
        case ast.TakesFault():
            made = _takes_fault(scope, step)
        case ast.TakesHeal():
            made = y.Take("fault", "heal", "", ())
        case ast.TakesPartition(groups):
            sides = split(scope, groups)  # the line matches any one of its cuts
            cuts = (("cut", separated(sides, one_way=kind)) for kind in sorted(scope.cuts_one_way))
            made = y.Take("fault", "partition", "", tuple(cuts))
        case ast.Broken():
            return None
    return made.at(step.span) if made else None


def _takes_step(scope: Scope, path: ast.Path, label: ast.Ident | None) -> y.Take | None:
    node = _node(scope, path)
    if node is None:
        return None
    labels = scope.labels[node[0].name]
    if label is not None and label.text not in labels:
        scope.unknown(label.text, label.span, f"label of `{node[0].name}`", labels)
    return y.Take("process", label.text if label else "", node[0].name, (("self", node[1]),))


def _node(scope: Scope, path: ast.Path) -> tuple[t.Role, int] | None:
    """The node that a path names: `Replica.2`, or `Coordinator` if there is only one."""
    first = path.items[0]
    role = next(
        (r for r in scope.roles if isinstance(first, ast.Ident) and r.name == first.text), None
    )
    match role, path.items[1:]:
        case t.Role(), (ast.Number(n),) if 1 <= n <= role.size:
            return role, n - 1
        case t.Role(_, 1), ():
            return role, 0
        case _:
            known = [f"{r.name}.{i + 1}" for r in scope.roles for i in range(r.size)]
            scope.unknown(path.span.text, path.span, "node", known)
            return None


def _takes_action(
    scope: Scope, path: ast.Path, arguments: tuple[ast.Expr | ast.NamedArgument, ...]
) -> y.Take | None:
    labels: list[tuple[str, Value]] = []
    last = path.items[-1]
    role = ""
    if len(path.items) > 1:
        node = _node(scope, ast.Path(path.items[:-1]).at(path.span))
        if node is None:
            return None
        role = node[0].name
        labels.append(("self", node[1]))
    name = last.text if isinstance(last, ast.Ident) else ""
    owner = role
    if not role and name not in scope.declared and (hosts := _list_hosts(scope, name)):
        owner = hosts[0]
    table = scope.role_members.get(owner, {}) if owner else scope.declared
    declared = table.get(name)
    is_start = bool(role) and name == "start" and _has_on_start(scope, role)
    _check_step_name(scope, owner, name, last.span)
    match declared.node if declared else None:
        case ast.Action() | ast.Timeout():
            params = {param.name: param.type for param in scope.action_parameters[owner, name]}
        case _ if is_start:
            name, params = "on start", {}
        case _:
            known = [n for n, d in table.items() if isinstance(d.node, ast.Action | ast.Timeout)]
            scope.unknown(name, path.span, "action", known)
            return None
    labels += _labels(scope, params, arguments, path.span)
    if name in ("outage", "wakes") or any(ir_names.written(label) != label for label, _ in labels):
        scope.corrected.add(Corrected.SCENARIO_NAMESAKE)
    return y.Take("action", name, role, tuple(labels))


def _check_step_name(scope: Scope, role: str, name: str, use: Span) -> None:
    """Report the name of an action that traces also give to a step without a declaration."""
    table = scope.role_members.get(role, {}) if role else scope.declared
    declared = table[name].node if name in table else None
    if not isinstance(declared, ast.Action | ast.Timeout):
        return
    if name == "start" and role and _has_on_start(scope, role):
        label = "it is also the `on start` step"
    elif name == "timeout" and _may_time_out(scope, role):
        label = "it is also the `timeout` of a `receive`"
    else:
        return
    notes = (Note(locate_name(declared), f"`{name}` is declared here"),)
    help = "rename the declaration"
    scope.problems.add("D219", use, f"`{name}` is ambiguous", label=label, help=help, notes=notes)


def _may_time_out(scope: Scope, role: str) -> bool:
    """Does a top-level procedure or the role have a `timeout` arm? Without a role, any role counts."""
    code = (
        declared.node
        for name, declared in scope.declared.items()
        if role in ("", name) or isinstance(declared.node, ast.Procedure)
    )
    return any(isinstance(part, ast.TimeoutArm) for node in code for part in inside(node))


def _list_hosts(scope: Scope, name: str) -> tuple[str, ...]:
    """Return the roles that have a `shared` step of this name. A scenario need not name its node."""
    hosts = []
    for role, members in scope.role_members.items():
        step = members[name].node if name in members else None
        if isinstance(step, ast.Action | ast.Timeout) and step.is_shared:
            hosts.append(role)
    return tuple(hosts)


def _has_on_start(scope: Scope, role: str) -> bool:
    node = scope.declared[role].node
    members = node.members if isinstance(node, ast.Role) else ()
    return any(isinstance(member, ast.Hook) and member.event == "start" for member in members)


def _labels(
    scope: Scope,
    params: dict[str, t.Type],
    arguments: tuple[ast.Expr | ast.NamedArgument, ...],
    span: Span,
) -> list[tuple[str, Value]]:
    names = list(params)
    expanded = {ir_names.unexpanded(name): name for name in names}
    if len(arguments) > len(names):
        scope.problems.add("D311", span, f"expected at most {len(names)} arguments")
    found = []
    mentioned = []
    for place, argument in enumerate(arguments[: len(names)]):
        named = isinstance(argument, ast.NamedArgument)
        name = argument.name.text if isinstance(argument, ast.NamedArgument) else names[place]
        name = expanded.get(name, name)
        value = argument.value if isinstance(argument, ast.NamedArgument) else argument
        if named and name not in names:
            scope.unknown(name, argument.span, "parameter", expanded)
        if isinstance(value, ast.Name) and value.ident.text == "_":
            continue
        mentioned.append((ir_names.unexpanded(name), argument.span))
        of = params.get(name)
        if isinstance(of, t.Int) and not isinstance(value, ast.Alternatives):
            # A number out of range is valid, and matches no step.
            patterns.check_numbers(scope, value, of)
            given = expressions.infer(scope, value, CONSTANT).type
            of = given if isinstance(given, t.Int) else of
        if of is not None:
            found.append((name, _check_argument(scope, value, of, f"`{name}`")))
    repeats.check_names(scope, mentioned)
    return found


def _check_argument(scope: Scope, written: ast.Expr, of: t.Type, what: str) -> Value | PartialValue:
    """Return the value of an argument in a scenario's line, which may have `_` and `|` inside."""

    def evaluate(leaf: constructors.Leaf) -> Value | None:
        if leaf.is_wildcard:
            return None
        checked = expressions.check(scope, leaf.written, CONSTANT, leaf.type, what)
        return constants.value_of(scope, checked).value

    first, *others = (
        tuple((leaf.path, evaluate(leaf)) for leaf in leaves)
        for leaves in field_patterns.expand(scope, written, of, CONSTANT)
    )
    path, value = first[0]
    return PartialValue(first, tuple(map(PartialValue, others))) if path or others else value


def _takes_message(
    scope: Scope, path: ast.Path, pattern: ast.Pattern, sender: ast.Path | None
) -> y.Take | None:
    node = _node(scope, path)
    kind = next((k for k in scope.messages if k.name == pattern.message), None)
    if kind is None:
        scope.unknown(pattern.message, pattern.span, "message", [k.name for k in scope.messages])
    if node is None or kind is None:
        return None
    labels: list[tuple[str, Value]] = [("self", node[1])]
    if sender is not None:
        found = _node(scope, sender)
        if found is not None:
            labels.append(("from", found[0].first + found[1]))
    labels += _message_labels(scope, kind, pattern.arguments)
    return y.Take("message", kind.name, node[0].name, tuple(labels))


def _message_labels(
    scope: Scope, kind: t.MessageKind, arguments: tuple[ast.Expr | ast.NamedArgument, ...]
) -> list[tuple[str, Value]]:
    """A field's label starts with a dot, because a field may be called `to` or `message`."""
    fields = dict(kind.fields)
    if len(arguments) > len(fields):
        message = f"`{kind.name}` has {len(fields)} field{'s' * (len(fields) != 1)}"
        scope.problems.add("D311", arguments[-1].span, message)
    found = []
    mentioned = []
    for name, value in zip(fields, arguments, strict=False):
        if isinstance(value, ast.NamedArgument):
            name, value = value.name.text, value.value
        if name not in fields:
            scope.unknown(name, value.span, f"field of `{kind.name}`", fields)
        elif not (isinstance(value, ast.Name) and value.ident.text == "_"):
            found.append((f".{name}", _check_argument(scope, value, fields[name], name)))
            mentioned.append((name, value.span))
    repeats.check_names(scope, mentioned)
    return found


def _takes_fault(scope: Scope, step: ast.TakesFault) -> y.Take | None:
    """`crash Coordinator.1`, or `lose Vote(true) from P.1 to C.1`."""
    first = step.path.items[0]
    kind = next(
        (k for k in scope.messages if isinstance(first, ast.Ident) and k.name == first.text), None
    )
    if isinstance(first, ast.Ident) and (step.fault, first.text) in scope.fault_handlers:
        if step.path.items[1:] or step.arguments or step.sender or step.to:
            scope.problems.add("D311", step.span, f"`{step.fault}` takes only the instance here")
        return y.Take("fault", f"{step.fault} {first.text}", "", ())
    if kind is None and step.fault not in _MESSAGE_FAULTS:
        return _takes_node_fault(scope, step)
    if kind is None:
        known = [k.name for k in scope.messages]
        scope.unknown(step.path.span.text, step.path.span, "message", known)
        return None
    if step.fault not in _MESSAGE_FAULTS:
        scope.unknown(step.fault, step.span, "message fault", _MESSAGE_FAULTS, few=True)
    labels: list[tuple[str, Value]] = [("message", kind.name)]
    labels += _message_labels(scope, kind, step.arguments or ())
    for word, end in (("from", step.sender), ("to", step.to)):
        node = _node(scope, end) if end is not None else None
        if node is not None:
            labels.append((word, node[0].first + node[1]))
    return y.Take("fault", step.fault, "", tuple(labels))


def _takes_node_fault(scope: Scope, step: ast.TakesFault) -> y.Take | None:
    """The word may also be the `timeout` of a `receive`. Any other word names an action of the node."""
    node = _node(scope, step.path)
    if node is None:
        return None
    role, word = node[0].name, step.fault
    is_action = word not in (*_NODE_FAULTS, "timeout")
    if is_action and f"{role}.{word}" not in action_names(scope):
        scope.unknown(word, step.span, "node fault", _NODE_FAULTS, few=True)
    elif step.arguments or step.sender or step.to:
        scope.problems.add("D311", step.span, f"`{word}` takes only a node")
    sort = "action" if is_action else "fault"
    return y.Take(sort, word, role, () if word == "outage" else (("self", node[1]),))


def split(scope: Scope, groups: ast.Groups) -> tuple[frozenset[int], ...]:
    """The groups of a partition: sets of the ordinals of nodes."""
    return tuple(
        frozenset(n for item in group.items for n in _member(scope, item)) for group in groups.items
    )


def _member(scope: Scope, written: ast.Expr) -> list[int]:
    """A node of a group: `Replica.1`, a whole role, or a number where there is only one role."""
    match written:
        case ast.Number(value):
            if len(scope.roles) != 1 or not 1 <= value <= scope.roles[0].size:
                scope.problems.add(
                    "D404",
                    written.span,
                    f"cannot determine which node {value} refers to",
                    help="qualify it with its role: `Role.1`",
                )
                return []
            return [value - 1]
        case ast.Numbered(ast.Name(ident), number):
            found = _node(scope, ast.Path((ident, ast.Number(number))).at(written.span))
            return [found[0].first + found[1]] if found else []
        case ast.Name(ident):
            of = types.lookup(scope, ident.text, ident.span)
            if isinstance(of, t.Role):
                return list(range(of.first, of.first + of.size))
    scope.problems.add(
        "D404",
        written.span,
        "a partition group must contain nodes",
        help="write `{Role.1, Role.2}`",
    )
    return []


def final(scope: Scope, finals: list[ast.Final]) -> x.Expr | None:
    """What `final` says; None if the spec does not."""
    parts = [expressions.truth(scope, f.value, PROPERTY, "`final`") for f in finals]
    return x.conjunction(parts) if parts else None
