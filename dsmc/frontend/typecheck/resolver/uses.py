"""Looks up one name in the text, which instances or an enum may qualify, and records what it means."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import Any

from dsmc.base.frozen import Node
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.resolver import errors
from dsmc.frontend.typecheck.resolver.namespaces import (
    ANY,
    CALLED,
    GENERIC,
    PER_NODE,
    PROCEDURES,
    STATE,
    Declaration,
    Namespace,
    Reference,
    clashes,
)
from dsmc.frontend.typecheck.resolver.resolution import Clash, Occurrence, Resolution
from dsmc.ir.ops import WRITTEN, Form

#: The built-in members of a node that a variable of its role may hide.
OF_EVERY_NODE = ("finished", "index")
#: What code can name without a declaration.
BUILT_IN = {word for form, word in WRITTEN if form is Form.FUNCTION} | {
    *("enabled", "network", "reverse", "signed", "suspects"),
    *("Node", "bool", "mutex", "rwlock"),
}
#: What code can call without a declaration, also as a method, apart from the library of clocks.
BUILT_IN_CALLS = BUILT_IN | {word for form, word in WRITTEN if form is Form.METHOD} | {"get"}
#: The built-in types that take arguments.
_BUILT_IN_GENERIC = ("bag", "map", "option", "partial_map", "seq", "set")


class UseResolver(ABC):
    """In its methods, `names` is the namespace of the text, and `kinds` the classes that fit there."""

    def __init__(self, resolution: Resolution) -> None:
        self.resolution = resolution

    @abstractmethod
    def visit(self, node: Node | None, names: Namespace) -> None:
        """Resolve all names in a node."""

    @abstractmethod
    def enter_component(self, component: Declaration) -> Namespace:
        """Return the members of a component."""

    def use(self, name: ast.Ident, names: Namespace, kinds: Any = ANY) -> Reference:
        """Resolve a name that stands by itself."""
        reference = self.use_text(name, name.text, names, kinds)
        if not reference.declarations:
            self._check_unresolved(name, names, kinds)
        elif _is_part_of_message(reference.declarations[0]):
            self._check_ambiguity(name, reference.declarations[0], names)
        return reference

    def use_text(self, node: Node, text: str, names: Namespace, kinds: Any) -> Reference:
        """Resolve the name with which a node begins, such as the `rpc.Call` of a pattern."""
        words = split_words(text, node.span)
        reference, length = self.use_path(words, names, kinds)
        is_member_of_enum = length < len(words) and reference.names(ast.Enum)
        if is_member_of_enum:
            self._use_variant(reference, words[length])
        if length == len(words) or is_member_of_enum:
            self.resolution.references[id(node)] = reference
        return reference

    def use_path(
        self, words: Sequence[ast.Ident], names: Namespace, kinds: Any
    ) -> tuple[Reference, int]:
        """Resolve the leading instances of a path and the word after them. Also return their number."""
        instances, members = self._follow_instances(words[:-1], names)
        for word, instance in zip(words, instances, strict=False):
            self._record(word, (instance,))

        word = words[len(instances)]
        if word is not words[-1]:
            kinds |= ast.Enum
        if not instances:
            declarations = names.find(word.text, kinds)
            if declarations and self._replaces_built_in(declarations[0], word, kinds):
                self.resolution.clashes.append(Clash(declarations[0], None, word.span))
                return Reference(
                    declarations
                ), 1  # not recorded, so that a renaming leaves this use
        elif members is None:
            declarations = ()  # the unknown component has been reported
        else:
            # The type checker says what is wrong with a member of another kind.
            declarations = members.find_own(word.text, kinds) or members.find_own(word.text, Node)
            if not (declarations or self.resolution.is_broken(word.text)):
                place = word.span if kinds is ast.Const else words[0].span.to(word.span)
                error = errors.explain_missing_member(place, instances, members, word.text, kinds)
                self.resolution.errors.append(error)
        self._record(word, declarations)
        return Reference(declarations, instances), len(instances) + 1

    def _replaces_built_in(self, found: Declaration, word: ast.Ident, kinds: Any) -> bool:
        """Is it a built-in name in an imported file, and was it `found` in a file that this does not import?

        For a function, a procedure, or a variant named like `max`, only types can tell whether it is taken.
        """
        if found.home is not self.resolution.top:
            return False
        if isinstance(found.node, ast.Function | ast.Procedure):
            return False

        name = word.text
        if isinstance(found.node, ast.Variant) and kinds is CALLED:
            is_built_in = name in BUILT_IN and (Form.FUNCTION, name) not in WRITTEN
        elif kinds is CALLED:
            is_built_in = name in BUILT_IN or bool(self.resolution.clocks.find(name, kinds))
        elif kinds is GENERIC:
            is_built_in = name in _BUILT_IN_GENERIC or bool(
                self.resolution.clocks.find(name, kinds)
            )
        else:
            is_built_in = name == "network" and isinstance(found.node, ANY)
        if not is_built_in:
            return False
        return found.place.source in self.resolution.list_unseen_files().get(word.span.source, ())

    def select(self, name: ast.Ident, names: Namespace, kinds: Any) -> None:
        """Resolve the name of a step, a label or a variable that may belong to any role.

        The type checker finds it if it is not visible, except in a component, which must not see it.
        """
        if names.find(name.text, kinds) or names.find_enclosing(ast.Component):
            self.use(name, names, kinds)
        else:
            self.note_selector(name, kinds)

    def note_selector(
        self, word: ast.Ident, kinds: Any, visible: tuple[Declaration, ...] = ()
    ) -> None:
        """Note the members of roles and the fields that a word may select. Only a type can decide."""
        resolution = self.resolution
        namesakes = (*resolution.members.get(word.text, ()), *resolution.fields.get(word.text, ()))
        candidates = (*visible, *(found for found in namesakes if isinstance(found.node, kinds)))
        if candidates:
            resolution.occurrences.append(Occurrence(word.span, tuple(dict.fromkeys(candidates))))

    def use_expression(self, e: Node, names: Namespace, kinds: Any) -> Reference:
        """Resolve an expression that may name a declaration, and return its reference."""
        match e:
            case ast.Name(name):
                self._check_member_around(name, names, kinds)
                return self.use(name, names, kinds)
            case ast.Member():
                return self._use_member(e, names, kinds)
            case ast.Index(of, key):
                self.visit(key, names)
                indexed = self.use_value(of, names)
                return indexed if indexed.names(ast.History) else Reference()
        self.visit(e, names)
        return Reference()

    def use_value(self, e: Node, names: Namespace) -> Reference:
        """Like `use_expression`, where an instance cannot stand."""
        reference = self.use_expression(e, names, ANY)
        if reference.names(ast.Use):
            self.resolution.errors.append(errors.explain_instance_as_value(e.span))
        return reference

    def _use_member(self, e: ast.Member, names: Namespace, kinds: Any) -> Reference:
        """Resolve `a.b`, where `a` is an instance, an enum, a node or any other value."""
        if path := self.list_instance_path(e, names):
            first = strip_members(e, len(path) - 1)
            if isinstance(first, ast.Member):
                self.visit(first.of, names)
            reference, _ = self.use_path(path, names, kinds)
            self.resolution.references[id(e)] = reference
            return reference

        qualifier = self.use_value(e.of, names)
        if not (self.use_enum_member(qualifier, e.name) or qualifier.names(ast.History)):
            self._use_selector(e, names, kinds)
        return Reference()

    def list_instance_path(self, e: ast.Member, names: Namespace) -> list[ast.Ident]:
        """Return the words `db.rows` of `db.rows` or `p.db.rows`, or none if no instance qualifies `e`."""
        words = [e.name]
        receiver = e.of
        while isinstance(receiver, ast.Member):
            words.insert(0, receiver.name)
            receiver = receiver.of

        if isinstance(receiver, ast.Name):
            instances, _ = self._follow_instances([receiver.ident, *words[:-1]], names)
            if len(instances) == len(words):
                return [receiver.ident, *words]
        for start in range(len(words) - 1):  # the longest path comes first
            path = words[start:]
            instances, members = self._follow_instances(path[:-1], names)
            is_complete = len(instances) == len(path) - 1
            if is_complete and members and members.find_own(e.name.text, PER_NODE):
                # In `d.c.x`, a member `c` of the instance `d` is no other instance of that name.
                first = strip_members(e, len(path) - 1)
                assert isinstance(first, ast.Member)
                return [] if self.list_instance_path(first, names) else path
        return []

    def use_enum_member(self, qualifier: Reference, name: ast.Ident) -> bool:
        """Resolve the word after a dot as a member of the enum before it. Return False if it is none."""
        variants = self._use_variant(qualifier, name) if qualifier.names(ast.Enum) else ()
        if variants:
            self.resolution.references[id(name)] = Reference(variants, qualifier.instances)
        return bool(variants)

    def _use_variant(self, enum: Reference, name: ast.Ident) -> tuple[Declaration, ...]:
        """Resolve the `red` of `Color.red`. Return nothing if the enum has no such member."""
        owner = enum.declarations[0]
        namesakes = owner.home.find_own(name.text, ast.Variant)
        variants = tuple(variant for variant in namesakes if variant.parent is owner.node)
        self._record(name, variants)
        return variants

    def _use_selector(self, e: ast.Member, names: Namespace, kinds: Any) -> None:
        """Resolve the `b` of `a.b` as far as the text decides it. `a` is a value."""
        name = e.name
        own = names.find_enclosing(ast.Role | ast.Component)
        component = names.find_enclosing(ast.Component)
        is_each = component is not None and e.of == ast.Name(ast.Ident("each"))
        is_each = is_each and not names.find("each", ANY)
        is_own = isinstance(e.of, ast.OwnNode) or (is_each and kinds is CALLED)
        if kinds is CALLED:
            wanted = ast.Function | PROCEDURES if is_own else ast.Function
        else:
            wanted = STATE | ast.Param if kinds is ANY else kinds

        meant = own.find_own(name.text, wanted) if own and (is_own or component) else ()
        if meant and is_own:
            self._record(name, meant)
        else:
            if kinds is CALLED:
                if not is_own:
                    self._check_member_around(name, names, ast.Function)
                meant = self._find_method(name.text, names, may_be_procedure=is_own and not own)
            self.note_selector(name, wanted, meant)

        is_hidden_from_component = component and (is_own or name.text in OF_EVERY_NODE)
        if meant or kinds is CALLED or is_hidden_from_component:
            self.resolution.references[id(name)] = Reference(meant)

    def _find_method(
        self, name: str, names: Namespace, *, may_be_procedure: bool
    ) -> tuple[Declaration, ...]:
        """In a top-level procedure, `self.p()` calls the procedure of whichever role runs it."""
        members = self.resolution.members.get(name, ()) if may_be_procedure else ()
        procedures = tuple(member for member in members if isinstance(member.node, PROCEDURES))
        return procedures or names.find(name, ast.Function)

    def _follow_instances(
        self, words: Sequence[ast.Ident], names: Namespace
    ) -> tuple[tuple[Declaration, ...], Namespace | None]:
        """Return the instances that the first words name, and the members of the last, if known."""
        instances: list[Declaration] = []
        members = None
        for word in words:
            if not instances:
                found = names.find(word.text, ast.Use | ast.Param)
            else:
                found = members.find_own(word.text, ast.Use) if members else ()
            if not (found and isinstance(found[0].node, ast.Use)):
                break
            instances.append(found[0])
            components = found[0].home.find(found[0].node.component.text, ast.Component)
            members = self.enter_component(components[0]) if components else None
        return tuple(instances), members

    def _record(self, word: ast.Ident, declarations: tuple[Declaration, ...]) -> None:
        if declarations:
            self.resolution.occurrences.append(Occurrence(word.span, declarations))
        for declaration in declarations:
            declaration.is_read = True

    def _check_unresolved(self, name: ast.Ident, names: Namespace, kinds: Any) -> None:
        """Report a member of a role that a top-level procedure or default writes without `self`."""
        if name.text in BUILT_IN or names.find_enclosing(ast.Role | ast.Component):
            return
        if names.find_enclosing(ast.Procedure | ast.Param):
            namesakes = self.resolution.members.get(name.text, ())
            if members := [found for found in namesakes if isinstance(found.node, kinds)]:
                self.resolution.bare_members.append(errors.explain_bare_member(name, members[0]))

    def _check_member_around(self, name: ast.Ident, names: Namespace, kinds: Any) -> None:
        """Report a name that would mean a role's member where it is written, but has another meaning.

        A constant, a type or a message inside a role is global, and does not see the members around it.
        """
        for member in self.resolution.members.get(name.text, ()):
            if not member.home.region.contains(name.span) or names.find_enclosing(ast.Role):
                continue
            has_value = isinstance(member.node, STATE | ast.Function) or (
                isinstance(member.node, ast.Procedure) and member.node.result
            )
            if not (has_value and isinstance(member.node, kinds)):
                continue
            found = names.find(name.text, kinds)
            if found and not found[0].is_local:
                self.resolution.clashes.append(Clash(member, found[0], name.span))
            elif not found and name.text in BUILT_IN_CALLS:
                self.resolution.clashes.append(Clash(member, None, name.span))

    def _check_ambiguity(self, name: ast.Ident, meant: Declaration, names: Namespace) -> None:
        """The condition of a fault sees the fields and the ends of its message, which may have namesakes."""
        for other in names.list_visible(name.text):
            are_fields = isinstance(meant.node, ast.Param) and isinstance(other.node, ast.Param)
            if other is not meant and not are_fields and clashes(meant, other):
                self.resolution.clashes.append(Clash(meant, other, name.span))
                return


def _is_part_of_message(declaration: Declaration) -> bool:
    return isinstance(declaration.node, ast.Param) or isinstance(
        declaration.parent, ast.FaultClause
    )


def split_words(text: str, place: Span) -> list[ast.Ident]:
    """Return the parts of a dotted name that is written at the beginning of a place."""
    words = []
    start = place.start
    for word in text.split("."):
        words.append(ast.Ident(word).at(Span(place.source, start, start + len(word))))
        start += len(word) + 1
    return words


def strip_members(e: ast.Expr, count: int) -> ast.Expr:
    """Return `a.b.c` without its last `count` words."""
    for _ in range(count):
        assert isinstance(e, ast.Member)
        e = e.of
    return e
