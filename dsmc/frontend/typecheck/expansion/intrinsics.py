"""Copies the code of a spec, with a node of its own for each construct that depends on an instance."""

from __future__ import annotations

from typing import Any

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.frozen import Node
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion.copying import Copier
from dsmc.frontend.typecheck.expansion.markers import (
    DatabaseName,
    RecordCall,
    RecordingBlock,
    RenumberCall,
    TimeoutCall,
    TransactionCall,
)
from dsmc.frontend.typecheck.expansion.tree import InstanceTree, UsedComponent
from dsmc.frontend.typecheck.resolver.namespaces import Namespace

_RECORD = "record_"
#: The procedures that only standard components can call.
_OF_LIBRARY = {"count_timeout": TimeoutCall, "renumber": RenumberCall}
_SPECIAL = (ast.Call | ast.CallStatement | ast.IfStatement | ast.Guarantee | ast.NoAnomaly) | (
    ast.AssertStatement | ast.Procedure | ast.Describe | ast.FaultHandler
)


class ComponentCopier(Copier):
    """Copies the code of an instance for the role whose members are `host`, or for all roles."""

    instance: UsedComponent

    def __init__(
        self, tree: InstanceTree, instance: UsedComponent, host: Namespace | None = None
    ) -> None:
        resolution = tree.resolution
        foreign = [names.table for names in (resolution.top, resolution.clocks, host) if names]
        avoided = {name for table in foreign for name in table}
        super().__init__(tree, resolution, instance, foreign, avoided)

    def copy(self, node: Any) -> Any:
        """Return a copy of a node, or of a tuple of nodes."""
        if not isinstance(node, _SPECIAL):
            return super().copy(node)
        instance = self.instance
        match node:
            case ast.CallStatement(call) if calls := self._call_each(call):
                block = ast.Block(tuple(ast.CallStatement(each).at(node.span) for each in calls))
                return ast.Atomic(block.at(node.span)).at(node.span)
            case ast.Call() if calls := self._call_each(node):
                return ast.SeqValue(calls).at(node.span)
            case ast.CallStatement(ast.Call() as call) if special := self._copy_built_in(call):
                return ast.CallStatement(special.at(node.span)).at(node.span)
            case ast.IfStatement(condition, then, None) if (
                self._read_selector(condition, "transaction") == "is_recorded"
            ):
                block = self.copy(then)
                return RecordingBlock(condition, block, None, instance.group[0].name).at(node.span)
            case ast.Guarantee() | ast.NoAnomaly():
                return copy_guarantee(self, node)
            case ast.AssertStatement():
                return self.copy_fields(
                    node, component=f"{instance.component.name.text} {instance.name}"
                )
            case ast.Procedure():
                return self.copy_fields(node, instance=instance.group[0].name)
            case ast.Describe():
                library = node.span.source.name if instance.is_standard else ""
                group = instance.group[0].name
                return self.copy_fields(node, instance=instance.name, group=group, library=library)
            case ast.FaultHandler():
                return self.copy_fields(node, instance=instance.name)
        return super().copy(node)

    def _read_selector(self, e: Node, qualifier: str) -> str:
        """Return the `x` of `qualifier.x`, if nothing declares that qualifier."""
        match e:
            case ast.Member(ast.Name(name), selector) if name.text == qualifier:
                if self.get_reference(e):
                    return ""  # a member of an instance has one reference for its whole path
                reference = self.get_reference(name)
                return "" if reference and reference.declarations else selector.text
        return ""

    def _copy_built_in(self, call: ast.Call) -> ast.Call | None:
        """Return the node for a call of `transaction.KIND`, or of a procedure of the library."""
        instance = self.instance
        callee = call.function
        group = instance.group[0].name
        if kind := self._read_selector(callee, "transaction"):
            arguments = self.copy(call.arguments)
            if instance.is_database and kind.startswith(_RECORD):
                return RecordCall(
                    callee, arguments, kind.removeprefix(_RECORD), group, instance.name
                )
            return TransactionCall(callee, arguments, kind, group)
        if (
            instance.is_standard
            and isinstance(callee, ast.Name)
            and callee.ident.text in _OF_LIBRARY
        ):
            return _OF_LIBRARY[callee.ident.text](callee, self.copy(call.arguments))
        return None

    def _call_each(self, call: ast.Expr) -> tuple[ast.Expr, ...]:
        """Return the calls for which `each.f(x)` stands, one for each joined instance."""
        if not (isinstance(call, ast.Call) and self._read_selector(call.function, "each")):
            return ()
        assert isinstance(call.function, ast.Member)
        name = call.function.name
        calls = []
        for instance in self.instance.group:
            callee = ast.Name(Copier(self.tree, self.resolution, instance).copy(name)).at(name.span)
            calls.append(ast.Call(callee, self.copy(call.arguments)).at(call.span))
        return tuple(calls)


def copy_guarantee(copier: Copier, guarantee: ast.Guarantee | ast.NoAnomaly) -> Any:
    """Copy a guarantee, whose first argument is a history or a table of a database."""
    if not guarantee.arguments:
        return guarantee
    first, *rest = guarantee.arguments
    span = first.span
    problems = copier.tree.problems
    reference = copier.get_reference(first)

    if instance := copier.find_instance(first):
        if not instance.is_database:
            component = instance.component.name.text
            message = f"`{span.text}` is a `{component}`, which records no history"
            help = "only the standard `Database` does; declare a `history`, and record its events"
            problems.add("D620", span, message, help=help)
        first = DatabaseName(ast.Ident(instance.group[0].name).at(span)).at(span)
    elif isinstance(first, ast.Name) and reference and not reference.declarations:
        # The type checker would suggest only declared histories.
        databases = (name for name, used in copier.instances.items() if used.is_database)
        if help := did_you_mean(first.ident.text, databases):
            problems.add("D201", span, f"unknown history `{first.ident.text}`", help=help)
    return copier.copy_fields(guarantee, arguments=copier.copy((first, *rest)))
