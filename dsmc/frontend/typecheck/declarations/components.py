"""What component instances declare about their environment: fault handlers, assumptions, joint members."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck import expressions, statements
from dsmc.frontend.typecheck.declarations.protocol import Items, declared_as
from dsmc.frontend.typecheck.expansion import Expanded
from dsmc.frontend.typecheck.expressions import constants, types
from dsmc.frontend.typecheck.scope import CONSTANT, Env, Mode, Scope
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.names import name_component_fault
from dsmc.ir.protocol import Fault
from dsmc.ir.show import show


def check_joint_types(scope: Scope, files: Iterable[Parsed]) -> None:
    """Report a joint member whose type in a joined instance differs from that in the first."""
    expanded = (parsed for parsed in files if isinstance(parsed, Expanded))
    for joint in (joint for parsed in expanded for joint in parsed.joint_members):
        name = joint.member.name
        first = scope.declared.get(name.text)
        if first is None or not isinstance(first.node, ast.Const | ast.Variable):
            continue
        expected, found = (_resolve_declared(scope, one) for one in (first.node, joint.member))
        if expected and found and expected != found and not scope.problems:
            message = f"the joint `{name.span.text}` has another type in `{joint.span.text}`"
            label = f"it is `{t.show(found)}` here, but `{t.show(expected)}` in the first instance"
            scope.problems.add("D543", joint.span, message, label=label)


def _resolve_declared(scope: Scope, member: ast.Const | ast.Variable) -> t.Type | None:
    with scope.checking_global(f"{member.name.text}.type"):
        if isinstance(member, ast.Variable):
            return types.of_variable(scope, member.type, member.start)
        return types.resolve(scope, member.type) if member.type else None


def check_fault_handlers(
    scope: Scope, items: Items, faults: tuple[Fault, ...]
) -> Iterator[y.Action]:
    """Yield an action for each `shared on` that a fault may run. Lowering gives it a budget."""
    for node, _ in declared_as(items, ast.FaultHandler):
        word = node.fault
        instance = node.instance
        kind = "duplicate" if word.text == y.REPEAT else word.text
        if kind not in y.COMPONENT_FAULTS:
            known = (*y.COMPONENT_FAULTS, y.REPEAT)
            scope.unknown(word.text, word.span, "component fault", known, few=True)
            continue
        if (kind, instance) not in scope.fault_handlers:
            scope.problems.add("D405", word.span, "`on repeat` needs a `shared on duplicate`")
        if scope.fault_handlers[word.text, instance] is not node:
            scope.problems.add("D202", word.span, f"`{word.text}` has two handlers")

        with scope.unit():
            frame = statements.Frame(Env({}, Mode.CODE), statements.Style.STEP)
            body = statements.block(scope, node.body, frame)
        is_enabled = any(fault.name == kind and fault.message in ("", instance) for fault in faults)
        if is_enabled:
            construct = y.COMPONENT_FAULTS[kind]
            origin = y.Origin(y.Kind.FAULT, f"{kind} {instance}", construct=construct)
            action = y.Action(
                name_component_fault(word.text, instance),
                params=(),
                names=(),
                guard=x.TRUE,
                body=body,
                fairness=y.Fairness.NONE,
                origin=origin.at(node.body.span),
            )
            yield action.at(node.body.span)


def check_assumptions(scope: Scope, items: Items) -> Iterator[tuple[str, str]]:
    """Yield the instance and the text of each `assume "…"` whose condition is true, and of a history."""
    for node, _ in declared_as(items, ast.Assumption):
        description = node.description
        when = node.when or ast.Truth(True)
        with scope.unit():
            applies = constants.value_of(scope, expressions.truth(scope, when, CONSTANT, "`when`"))
            inferred = (expressions.infer(scope, name, CONSTANT) for name in description.values)
            literals = [constants.value_of(scope, e) for e in inferred]
        if applies.value and not scope.problems:
            shown = [show(literal.type, literal.value) for literal in literals]
            yield description.instance, description.text.format(*shown)

    for history in scope.histories.values():
        if history.is_database:
            # Otherwise "no lost update" might be taken to cover a read and a write without `begin`.
            yield history.name, "each statement outside a transaction is judged by itself"
