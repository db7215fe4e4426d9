"""The abstract names that a refinement mapping sees, and the errors for those that both specs declare.

The resolver sees one spec at a time, and a type is known only by its name and shape. So a name of both
specs may be used only where its two meanings agree, or where the expected type tells them apart.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import chain
from types import UnionType

from dsmc.base.frozen import Node
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion.markers import BoundName
from dsmc.frontend.typecheck.expressions import constants, defaults, names, variables
from dsmc.frontend.typecheck.expressions.abstract_values import list_roles
from dsmc.frontend.typecheck.resolver.namespaces import ANY
from dsmc.frontend.typecheck.scope import Corrected, Fields, Scope, Visible
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.names import own, split_qualified
from dsmc.ir.retype import retype

_TYPES = ast.Enum | ast.Record | ast.Symbols | ast.Role | ast.TypeAlias_


class AbstractNames:
    """Compares two checked specs. `roles` has the concrete type for each abstract role that has one."""

    def __init__(self, concrete: Scope, abstract: Scope, roles: Mapping[t.Role, t.Type]) -> None:
        self._concrete = concrete
        self._abstract = abstract
        self._roles = roles
        self._types = {
            name: declared.node
            for name, declared in abstract.declared.items()
            if isinstance(declared.node, _TYPES)
        }

    # ------------------------------------------------------------ what a mapping sees

    def build_visible(self) -> Visible:
        """Return the concrete names together with the abstract types, members and fields."""
        concrete = self._concrete
        fields = {key: self._import_fields(of) for key, of in tuple(self._abstract.fields.items())}
        visible = Visible({**concrete.declared}, {**concrete.types}, {**concrete.members}, fields)
        for name in self._types:
            self._import_type(visible, name)
        if self._was_misread(visible):
            concrete.corrected.add(Corrected.OTHER_SPEC)
        return visible

    def _was_misread(self, visible: Visible) -> bool:
        """Could the code of one spec mean something else among the names of the other?"""
        concrete = self._concrete
        added = {*visible.declared, *visible.members} - {*concrete.declared, *concrete.members}
        code = [declared.node for declared in concrete.declared.values()]
        code += chain(*concrete.functions_named.values())
        uses = (
            use for node in code if not isinstance(node, ast.Refines) for use in _list_uses(node)
        )
        if added and any(use.text in added for use in uses):
            return True

        values = (value for of in self._abstract.fields.values() for value in of.defaults.values())
        used = {use.text for value in values for use in _list_uses(value)}
        has_own_function = any(_find_function(self._abstract, name) for name in used)
        return has_own_function or bool(used & {"Node", "message"})

    def _import_fields(self, fields: Fields) -> Fields:
        """Return fields in concrete types. A default is evaluated in its own spec, or is not offered."""
        types = {name: retype(of, self._roles) for name, of in fields.types.items()}
        values = self._evaluate_defaults(fields).items()
        literals: dict[str, ast.Expr | x.Lit] = {
            name: x.Lit(value, types[name]) for name, value in values if value is not None
        }
        return Fields(types, literals, {})

    def _evaluate_defaults(self, abstract: Fields) -> dict[str, t.Value | None]:
        """Like `defaults.evaluate_all`. A `Node` has no value either if it could mean two nodes."""
        values = defaults.evaluate_all(self._abstract, abstract)
        for name in values:
            if self._find_rebound_role(abstract.types[name], t.NodeId):
                values[name] = None
        return values

    def _import_type(self, visible: Visible, name: str) -> None:
        """Add an abstract type and its members. The concrete declarations take precedence."""
        of = retype(self._abstract.types.get(name), self._roles)
        if of is None or of == visible.types.get(name):
            return
        if name not in visible.declared:
            visible.declared[name] = self._abstract.declared[name]
            new_name = name
        elif isinstance(of, t.Enum):  # its members are needed all the same
            new_name = own(name)
        else:
            return

        visible.types[new_name] = of
        for member, enums in self._abstract.members.items():
            if added := [(new_name, number) for enum, number in enums if enum == name]:
                visible.members[member] = [*visible.members.get(member, ()), *added]

    # ------------------------------------------------------------ names of both specs

    def check_mappings(self, values: Iterable[ast.Expr]) -> None:
        """Report each name in the mappings that has one meaning in each of the two specs."""
        offered = dict(self._list_offered())
        rivals = {name: self._find_rival(name, abstract) for name, abstract in offered.items()}
        rivals.update(self._find_namesakes())
        for value in values:
            for use in _list_uses(value):
                if rival := rivals.get(use.text):
                    names.report_abstract_namesake(self._concrete, use, rival)
            for local in _list_locals(value):
                if local.text in offered:
                    names.report_abstract_namesake(self._concrete, local, offered[local.text])

    def check_replacement(self, to: t.Type, place: Span) -> None:
        """Report a part of a concrete type that the abstract spec, which gets it, would take for its own."""
        role = self._find_rebound_role(to, t.Role | t.NodeId)
        confused = [role.name] if role else []
        for part in t.inside(to):
            for key, parts in defaults.list_keys(part):
                fields = self._abstract.fields.get(key)
                if fields and fields.has_parts(parts) and self._has_other_defaults(fields, key):
                    confused.append(_find_owner(self._concrete, key))
        for name in confused:
            twin = self._concrete.declared[name].node
            names.report_abstract_namesake(self._concrete, ast.Ident(name).at(place), twin)

    def _find_rebound_role(self, of: t.Type, kinds: type | UnionType) -> t.Role | None:
        """Return a role of both specs that stands for another type, from the parts of some `kinds`."""
        parts = (part for part in t.inside(of) if isinstance(part, kinds))
        roles = {role for part in parts for role in list_roles(part)}
        return next(
            (role for role in self._roles if role in roles and role in self._concrete.roles), None
        )

    def _list_offered(self) -> Iterator[tuple[str, Node]]:
        """Yield the abstract types and enum members, which a mapping sees beside the concrete names."""
        for name, declared in self._types.items():
            if not is_prelude(declared.span.source):
                yield name, declared
            if isinstance(declared, ast.Enum):
                yield from ((member.name.text, member) for member in declared.members)

    def _find_rival(self, name: str, abstract: Node) -> Node | None:
        """Return the concrete declaration that would fit where an abstract constructor is meant."""
        concrete = self._concrete
        twin = concrete.declared[name].node if name in concrete.declared else None
        if getattr(abstract, "fields", ()):
            return twin if isinstance(twin, ast.Message) else _find_function(concrete, name)

        if isinstance(twin, ast.Const):
            of = constants.constant(concrete, name).type
        elif isinstance(twin, ast.Variable):
            of = variables.shared(concrete, name).type
        else:
            return None
        content = of.of if isinstance(of, t.Option) else of
        return twin if isinstance(content, t.Enum | t.Message) else None

    def _find_namesakes(self) -> Iterator[tuple[str, Node]]:
        """Yield each type or variant that differs, with the concrete declaration of its type."""
        concrete = self._concrete
        for name in self._types:
            twin = concrete.declared.get(name)
            if twin and isinstance(twin.node, ANY) and not self._means_the_same(name):
                yield name, twin.node

        for key, fields in tuple(self._abstract.fields.items()):
            owner = _find_owner(self._abstract, key)
            if owner not in self._types:
                continue
            if isinstance(self._types[owner], ast.Enum):
                constructor = key.removeprefix(f"{owner}.")
                enums = concrete.members.get(constructor, ())
                twins = {enum: f"{enum}.{constructor}" for enum, _ in enums}
            else:
                constructor = owner
                twins = {owner: key}
            for other, other_key in twins.items():
                if self._has_other_defaults(fields, other_key):
                    yield constructor, concrete.declared[other].node
                    if other == owner:
                        yield owner, concrete.declared[other].node

    def _has_other_defaults(self, abstract: Fields, key: str) -> bool:
        """Does the concrete record or variant with this key differ from an abstract one only in defaults?"""
        twin = self._concrete.fields.get(key)
        if twin is None or not twin.has_parts(retype(tuple(abstract.types.items()), self._roles)):
            return False  # the expected type tells them apart
        values = self._evaluate_defaults(abstract)
        if None in values.values() or values != defaults.evaluate_all(self._concrete, twin):
            return True
        # The others mention `self`, so only their text can be compared.
        others = {*abstract.defaults, *twin.defaults} - set(values)
        return any(abstract.defaults.get(name) != twin.defaults.get(name) for name in others)

    def _means_the_same(self, name: str) -> bool:
        """Does a name that the abstract spec uses in a type mean the same in the concrete spec?"""
        concrete = self._concrete
        abstract = self._abstract
        if name in abstract.constants:
            return abstract.constants[name] == concrete.constants.get(name)
        if name in abstract.types:
            return retype(abstract.types[name], self._roles) == concrete.types.get(name)
        if name == "Node":
            return abstract.roles == concrete.roles and not self._roles
        if name == "message":
            return abstract.messages == concrete.messages

        twin = concrete.declared[name].node if name in concrete.declared else None
        generic = self._types.get(name)
        if isinstance(generic, ast.Record | ast.TypeAlias_):
            own_names = {name, *(parameter.text for parameter in generic.parameters)}
            used = {use.text for use in _list_uses(generic)} - own_names
            return generic == twin and all(map(self._means_the_same, used))

        # Any other name is known to be the same only if neither spec declares it.
        if twin or name in abstract.declared:
            return False
        return not (_find_function(abstract, name) or _find_function(concrete, name))


def _find_owner(scope: Scope, key: str) -> str:
    """Return the name of the record, message or enum that declares the fields with a key."""
    name = key.partition("<")[0]
    return name if name in scope.declared else split_qualified(name)[0]


def _find_function(scope: Scope, name: str) -> ast.Function | None:
    """Return a function that the spec itself declares."""
    functions = scope.functions_named.get(name, ())
    return next((found for found in functions if not is_prelude(found.span.source)), None)


def _list_uses(code: Node) -> Iterator[ast.Ident]:
    """Yield the names of values and types that some code uses."""
    for part in inside(code):
        match part:
            case ast.Name(ast.Ident(name)) | ast.TypeName(ast.Ident(name)) | ast.GenericType(name):
                yield ast.Ident(name).at(part.span)


def _list_locals(code: Node) -> Iterator[ast.Ident]:
    """Yield the locals that an expression declares."""
    for part in inside(code):
        match part:
            case ast.Binder(bound):
                yield from bound
            case ast.LocalValue(name) | (BoundName() as name):
                yield name
