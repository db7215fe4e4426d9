"""Copies syntax, and writes in place of each name the unique one of its declaration.

The resolver has found the declarations. A member of a component gets the name of its instance as a prefix.
The type checker keeps all names in flat tables, so a local or a built-in name gets a suffix, which traces
do not show, if a declaration that the code cannot see has the same name. Every node keeps its place.
"""

from __future__ import annotations

import operator
from collections.abc import Container, Mapping, Sequence
from copy import copy
from typing import Any

from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_clock_library
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion.markers import (
    BoundName,
    CaseName,
    DeclaredName,
    FieldOrVariable,
    MemberName,
    MemberOfInstance,
    RestrictedName,
)
from dsmc.frontend.typecheck.expansion.tree import InstanceTree, UsedComponent
from dsmc.frontend.typecheck.resolver.namespaces import (
    CALLED,
    DATA,
    PROCEDURES,
    STATE,
    Declaration,
    Reference,
)
from dsmc.frontend.typecheck.resolver.resolution import Resolution
from dsmc.frontend.typecheck.resolver.uses import (
    BUILT_IN,
    BUILT_IN_CALLS,
    OF_EVERY_NODE,
    strip_members,
)
from dsmc.ir.names import THREAD, THREAD_TYPE, numbered, written
from dsmc.ir.ops import WRITTEN, Form

#: Declarations by name.
Table = Mapping[str, Sequence[Declaration]]
#: Qualifies a type of the library of clocks whose name the user has. No instance can have this keyword.
_LIBRARY_PREFIX = "import."
#: The nodes that have a name as plain text, with its field.
_TEXT_FIELDS: dict[type, str] = {
    ast.Pattern: "message",
    ast.NamePattern: "name",
    ast.GenericType: "name",
    ast.Labelled: "label",
    ast.Word: "text",
}


class Copier:
    """Copies the code of one `instance`, or code outside components.

    `foreign` has the tables in which the type checker could find what this code does not see.
    """

    def __init__(
        self,
        tree: InstanceTree,
        resolution: Resolution,
        instance: UsedComponent | None = None,
        foreign: Sequence[Table] = (),
        avoided: Container[str] = (),
    ) -> None:
        self.tree = tree
        self.resolution = resolution
        self.instance = instance
        self._foreign = foreign
        #: The names that a local must not keep.
        self._avoided = avoided

    @property
    def instances(self) -> dict[str, UsedComponent]:
        """The instances that this code declares."""
        return self.instance.children if self.instance else self.tree.roots

    def copy(self, node: Any) -> Any:
        """Return a node, or a tuple of nodes, with unique names. What has no name to change is not copied."""
        if isinstance(node, ast.Ident):
            return self._copy_name(node)
        if isinstance(node, tuple):
            parts = tuple(map(self.copy, node))
            return node if all(map(operator.is_, parts, node)) else parts
        if not isinstance(node, Node):
            return node
        match node:
            case ast.Name():
                return self.copy_fields(node)
            case ast.Member():
                return self._copy_member(node, is_called=False)
            case ast.Call(ast.Member() as method):
                return self.copy_fields(node, function=self._copy_member(method, is_called=True))
            case ast.CallStatement(ast.Call(ast.Name()) as call):
                return self.copy_fields(node, call=self.copy_fields(call))
            case ast.Call(ast.Name(name) as callee) if built_in := self._pass_over_procedure(name):
                return self.copy_fields(node, function=replace(callee, ident=built_in))
            case ast.Compared(value):
                return self.copy(value)
            case ast.Path() | ast.Dotted():
                return self._copy_path(node)
            case ast.Param(default=Node() as default):
                # A default is evaluated in whichever role omits the value.
                guest = copy(self)
                guest._foreign = [*self._foreign, self.resolution.members]
                return self.copy_fields(node, default=guest.copy(default))
            case ast.OnCommit(ast.Ident() as name) if instance := self.find_instance(name):
                return self.copy_fields(node, instance=replace(name, text=instance.group[0].name))
        if (field := _TEXT_FIELDS.get(type(node))) and (reference := self.get_reference(node)):
            words = getattr(node, field).split(".")
            length = len(reference.instances) + 1  # the member of an enum may follow
            head = self._spell(".".join(words[:length]), reference)
            return self.copy_fields(node, **{field: ".".join((head, *words[length:]))})
        return self.copy_fields(node)

    def copy_fields(self, node: Any, **given: Any) -> Any:
        """Return the node with the `given` fields, and copies of the others."""
        old = node._key(node)
        new = [
            given[field] if field in given else self.copy(value)
            for field, value in zip(node._fields, old, strict=True)
        ]
        return node if all(map(operator.is_, new, old)) else type(node)(*new).at(node.span)

    def get_reference(self, node: Node) -> Reference | None:
        """Return what the resolver has found for a name, if the node is one."""
        return self.resolution.references.get(
            id(node.ident if isinstance(node, ast.Name) else node)
        )

    def find_instance(self, name: Node) -> UsedComponent | None:
        """Return the instance that a name refers to, if it refers to one."""
        reference = self.get_reference(name)
        if reference is None or not reference.names(ast.Use):
            return None
        return self._follow((*reference.instances, reference.declarations[0]))

    def _follow(self, path: Sequence[Declaration]) -> UsedComponent | None:
        """Return the instance at the end of a path of `use`s, or None after an error."""
        instance = None
        candidates = self.instances if path[0].home.owner else self.tree.roots
        for use in path:
            instance = candidates.get(use.name)
            candidates = instance.children if instance else {}
        return instance

    # ------------------------------------------------------------ names

    def _spell(self, text: str, reference: Reference) -> str:
        """Return the unique name for a reference that is written as `text`."""
        if not reference.declarations:
            return numbered(text, 1) if self._list_foreign(text) else text
        declaration = reference.declarations[0]
        if isinstance(declaration.home.owner, ast.Component):
            instance = self._follow(reference.instances) if reference.instances else self.instance
            return instance.qualify(declaration) if instance else text
        if declaration.is_local:
            is_in_default = declaration.home.find_enclosing(ast.Param) is not None
            has_namesake = text in self._avoided or (is_in_default and self._list_foreign(text))
            return numbered(text, 1) if has_namesake else text
        if is_clock_library(declaration.place.source) and self._is_displaced(declaration):
            return _LIBRARY_PREFIX + text
        return text

    def _list_foreign(self, text: str) -> list[Declaration]:
        return [declaration for table in self._foreign for declaration in table.get(text, ())]

    def _is_displaced(self, library: Declaration) -> bool:
        """Is it a type of the library whose name the type checker needs for a declaration of the user?"""
        if isinstance(library.node, ast.Function):
            return False  # functions of one name are overloads
        members = self.resolution.members.get(library.name, ())
        is_called = any(isinstance(member.node, CALLED) for member in members)
        return is_called or library.name in self.resolution.top.table

    def _copy_name(self, name: ast.Ident) -> ast.Ident:
        reference = self.resolution.references.get(id(name))
        if reference is None:
            return name
        if self.instance and not reference.declarations and name.text == written(THREAD_TYPE):
            return replace(name, text=THREAD_TYPE)

        text = self._spell(name.text, reference)
        if id(name) in self.resolution.bound:
            return BoundName(text, reference.declarations[0].is_read).at(name.span)
        if id(name) in self.resolution.cases:
            return CaseName(text).at(name.span)
        if written(text) in BUILT_IN and _is_use_of_value(name, reference):
            return DeclaredName(text).at(name.span)
        if text != name.text:
            return replace(name, text=text)
        if reference.names(ast.Function | ast.Variant) and self._has_unseen_rival(name, reference):
            # The suffix also keeps a function apart from a procedure, which the type checker tries first.
            return _restrict(name, reference, has_suffix=reference.names(ast.Function))
        if _hides_function(name, reference):
            return _mark_member(name, reference)
        return name

    def _pass_over_procedure(self, name: ast.Ident) -> RestrictedName | None:
        """Return the built-in function that an expression calls, if its namesake has no result to give."""
        reference = self.get_reference(name)
        if reference is None or not reference.names(ast.Procedure):
            return None
        # Each `role` block of a component may have its own.
        for callee in reference.declarations[0].home.find_own(name.text, CALLED):
            if not isinstance(callee.node, PROCEDURES) or callee.node.result:
                return None
        of_clocks = Reference(self.resolution.clocks.find(name.text, ast.Function))
        if of_clocks.declarations or (Form.FUNCTION, name.text) in WRITTEN:
            return _restrict(name, of_clocks, has_suffix=True)
        return None

    def _has_unseen_rival(self, name: ast.Ident, reference: Reference) -> bool:
        """Could the type checker take another function or enum member for this name?"""
        if any(declaration.place == name.span for declaration in reference.declarations):
            return False  # this is the declaration itself
        rivals = (
            found for found in self._list_foreign(name.text) if isinstance(found.node, CALLED)
        )
        return any(rival not in reference.declarations for rival in rivals)

    def _has_rival_in_any_role(self, method: ast.Ident) -> bool:
        """Could a role's function take the place of a built-in method in a component?

        The receiver may be a node of a role that does not use the component.
        """
        is_built_in = self.instance is not None and method.text in BUILT_IN_CALLS
        return is_built_in and method.text in self.resolution.members

    def _copy_member(self, e: ast.Member, *, is_called: bool) -> ast.Expr:
        """Copy `a.b`. The names of instances become part of the name of their member."""
        if qualified := self.get_reference(e):
            words = (*(instance.name for instance in qualified.instances), e.name.text)
            text = self._spell(".".join(words), qualified)
            first = strip_members(e, len(qualified.instances))
            is_own_procedure = (
                isinstance(first, ast.Member)
                and isinstance(first.of, ast.OwnNode)
                and qualified.names(PROCEDURES)
            )
            if isinstance(first, ast.Member) and not is_own_procedure:  # as in `p.db.rows`
                name: ast.Ident = MemberOfInstance(text, words[0]).at(first.name.span.to(e.span))
                return replace(e, of=self.copy(first.of), name=name)
            return ast.Name(ast.Ident(text).at(e.span)).at(e.span)

        reference = self.get_reference(e.name)
        if reference is None:
            return self.copy_fields(e)  # type: ignore[no-any-return]
        name = e.name
        text = self._spell(name.text, reference) if reference.declarations else name.text
        if reference.names(
            PROCEDURES
        ):  # `self.p()` is the procedure of the role that runs the code
            callee = ast.Ident(text).at(e.span)
            if _hides_function(name, reference):
                callee = _mark_member(callee, reference)
            return ast.Name(callee).at(e.span)
        if not is_called and (reference.names(STATE) or not reference.declarations):
            name = self._copy_variable(e, text) if self.instance else name
        elif text != name.text:
            name = replace(name, text=text)
        elif not reference.names(ast.Variant) and (
            self._has_unseen_rival(name, reference) or self._has_rival_in_any_role(name)
        ):
            # The suffix keeps a component from calling the functions of a node.
            name = _restrict(name, reference, has_suffix=self.instance is not None)
        elif _hides_function(name, reference):
            name = _mark_member(name, reference)
        return self.copy_fields(e, name=name)  # type: ignore[no-any-return]

    def _copy_variable(self, e: ast.Member, text: str) -> ast.Ident:
        """Copy the `x` of `e.x` in a component, where `text` is its variable `x`, if it has one."""
        name = e.name
        if text != name.text:
            field = text if isinstance(e.of, ast.OwnNode) else name.text
            return FieldOrVariable(field, text).at(name.span)
        if text in OF_EVERY_NODE:
            namesakes = frozenset() if isinstance(e.of, ast.OwnNode) else self._locate_members(text)
            return FieldOrVariable(text, numbered(text, 1), namesakes).at(name.span)
        if text == written(THREAD):
            return replace(name, text=THREAD)
        is_taken = text != "up" and self._list_foreign(text)
        return replace(name, text=numbered(text, 1)) if is_taken else name

    def _locate_members(self, text: str) -> frozenset[Span]:
        """Return the places of the roles' members of a name, in the files that the component sees."""
        assert self.instance is not None
        files = self.instance.members.files or ()
        places = (member.place for member in self.resolution.members.get(text, ()))
        return frozenset(place for place in places if place.source in files)

    def _copy_path(self, path: ast.Path | ast.Dotted) -> Node:
        """Join the words of `Client.1.rpc.resend` into the role, the number and the action."""
        items: list[Any] = []
        remaining: list[Any] = list(path.items)
        while remaining:
            word = remaining.pop(0)
            if reference := self.get_reference(word):
                length = len(reference.instances)
                joined, remaining = [word, *remaining[:length]], remaining[length:]
                text = self._spell(".".join(part.text for part in joined), reference)
                word = ast.Ident(text).at(word.span.to(joined[-1].span))
            items.append(word)
        return replace(path, items=tuple(items))


def _is_use_of_value(name: ast.Ident, reference: Reference) -> bool:
    """The name of a process is a value too: the number of its thread."""
    return reference.names(DATA | ast.Process) and reference.declarations[0].place != name.span


def _mark_member(name: ast.Ident, reference: Reference) -> MemberName:
    member = reference.declarations[0].node
    has_result = not isinstance(member, ast.Procedure) or member.result is not None
    return MemberName(name.text, has_result).at(name.span)


def _hides_function(name: ast.Ident, reference: Reference) -> bool:
    """Is it a call of a role's member that has the name of a function outside the roles?"""
    if not reference.names(ast.Function | ast.Procedure):
        return False
    member = reference.declarations[0]
    top = member.home.outer
    if top is None or not isinstance(member.home.owner, ast.Role) or member.place == name.span:
        return False
    return name.text in BUILT_IN_CALLS or bool(top.find(name.text, ast.Function))


def _restrict(name: ast.Ident, reference: Reference, *, has_suffix: bool) -> RestrictedName:
    """Return a name that can mean only the functions, or the members of the enums, of its reference."""
    is_variant = reference.names(ast.Variant)
    owners = (found.parent if is_variant else found.node for found in reference.declarations)
    among = frozenset(owner.span for owner in owners if owner)
    return RestrictedName(numbered(name.text, 1) if has_suffix else name.text, among).at(name.span)
