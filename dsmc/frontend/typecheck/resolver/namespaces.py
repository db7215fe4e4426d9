"""Declarations, the regions of text in which they are visible, and the rule for when two of them clash."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from dsmc.base.frozen import Node
from dsmc.base.source import NOWHERE, Source, Span
from dsmc.frontend.prelude.library import is_clock_library
from dsmc.frontend.syntax import ast

# The kinds of declarations that a name can mean, by where it stands. An `Ident` declares a local or a
# type parameter, and a `Param` a field in the condition of a fault.
STATE = ast.Variable | ast.Clock
STEPS = ast.Action | ast.Timeout
PROCEDURES = ast.Procedure | ast.Callback
CASES = ast.Variant | ast.Message
GENERIC = ast.Record | ast.TypeAlias_
CALLED = ast.Function | PROCEDURES | CASES | ast.Record
TYPES = GENERIC | ast.Enum | ast.Symbols | ast.Role | ast.Object
DATA = ast.Ident | ast.Param | ast.Const | STATE
ANY = DATA | CALLED | TYPES | ast.History | ast.Use | ast.Process
#: What each node of a role has.
PER_NODE = STATE | STEPS | PROCEDURES | ast.Function | ast.Process
PROPERTIES = (ast.Formula | ast.Law | ast.LeadsTo | ast.Witness | ast.WitnessAction) | ast.Refines
#: The kinds whose names can stand in the same places. A model, a label and the spec's name have none.
_CONFUSABLE = (
    ANY,
    STEPS | ast.Message,  # after `mutate`
    PROPERTIES | ast.Scenario,  # in reports, and after `expect`
    ast.EventDeclaration,
    ast.Component,
)


@dataclass(eq=False)
class Declaration:
    """A name, and the `node` that declares it."""

    name: str
    place: Span
    node: Node
    home: Namespace
    #: The enum of a member, the `role` block or `shared` of a component's, or the construct of a local.
    parent: Node | None = None
    #: The members of a role or a component, once they are declared.
    members: Namespace | None = None
    #: Whether code refers to it. For the name of a pattern, the rest of that pattern does not count.
    is_read: bool = False
    #: Whether it stands in a pattern where a comparison could stand instead.
    may_compare: bool = False
    #: For a name that ranges over the bag of a quorum, that quorum.
    quorum: Node | None = None

    @property
    def is_local(self) -> bool:
        """Whether it is a parameter, a local or a type parameter of anything but a component."""
        return isinstance(self.node, ast.Ident) and not isinstance(self.home.owner, ast.Component)


class Reference(NamedTuple):
    """The meaning of a name in the text, which may be qualified by `instances`, as in `db.rows`.

    There are several `declarations` if only types can tell them apart, as for overloads and for the
    members of different enums. There is none for a built-in or an unknown name.
    """

    declarations: tuple[Declaration, ...] = ()
    instances: tuple[Declaration, ...] = ()

    def names(self, kinds: Any) -> bool:
        """Return whether it refers to a declaration of these classes."""
        return bool(self.declarations) and isinstance(self.declarations[0].node, kinds)


@dataclass(eq=False)
class Namespace:
    """The declarations of one `region` of text, which also sees those of the `outer` namespace."""

    outer: Namespace | None = None
    region: Span = NOWHERE
    #: The role, component, routine, default or fault line whose names these are.
    owner: Node | None = None
    #: If set, only the outer declarations in these files are visible.
    files: frozenset[Source] | None = None
    table: dict[str, list[Declaration]] = field(default_factory=dict)

    def list_chain(self) -> Iterator[Namespace]:
        """Yield this namespace and those around it, from the inside out."""
        namespace: Namespace | None = self
        while namespace:
            yield namespace
            namespace = namespace.outer

    def list_visible(self, name: str) -> list[Declaration]:
        """Return the declarations of a name that this region sees, from the inside out."""
        visible = []
        files = None
        for namespace in self.list_chain():
            for declaration in namespace.table.get(name, ()):
                if files is None or declaration.place.source in files:
                    visible.append(declaration)
            files = namespace.files or files
        return visible

    def list_all(self) -> list[Declaration]:
        """Return all declarations that this region sees, from the inside out."""
        names = dict.fromkeys(name for namespace in self.list_chain() for name in namespace.table)
        return [declaration for name in names for declaration in self.list_visible(name)]

    def find(self, name: str, kinds: Any) -> tuple[Declaration, ...]:
        """Return what a name means here, as one of the `kinds`."""
        fitting = [found for found in self.list_visible(name) if isinstance(found.node, kinds)]
        if len(fitting) < 2:
            return tuple(fitting)
        first = fitting[0]
        alike = (found for found in fitting if type(found.node) is type(first.node))
        if isinstance(first.node, ast.Function):
            return tuple(found for found in alike if found is first or _may_overload(first, found))
        if isinstance(first.node, ast.Use):
            return (first,)  # the roles that use it share one instance
        return tuple(found for found in alike if found.home is first.home)

    def find_own(self, name: str, kinds: Any) -> tuple[Declaration, ...]:
        """Like `find`, without the declarations around this namespace."""
        return tuple(found for found in self.table.get(name, ()) if isinstance(found.node, kinds))

    def list_own(self, kinds: Any) -> list[Declaration]:
        """Return all declarations of some classes in this namespace itself."""
        return [found for name in self.table for found in self.find_own(name, kinds)]

    def find_enclosing(self, kinds: Any) -> Namespace | None:
        """Return the innermost namespace whose owner is of these classes."""
        return next(
            (around for around in self.list_chain() if isinstance(around.owner, kinds)), None
        )


def clashes(new: Declaration, visible: Declaration) -> bool:
    """Return whether two declarations of one name could be taken for each other."""
    if is_clock_library(visible.place.source):
        return False  # no spec imports it, so its names are as free as the built-in ones
    are_siblings = new.home is visible.home
    match new.node, visible.node:
        case ast.Function() as function, ast.Function() as other:
            if _may_overload(new, visible) and _get_first_type(function) != _get_first_type(other):
                return False
        case ast.Variant(), ast.Variant():
            return new.parent is visible.parent
        case ast.Use(), ast.Use() if are_siblings:
            return False  # roles share an instance by its name
    are_in_blocks = isinstance(new.parent, ast.Side) and isinstance(visible.parent, ast.Side)
    has_instance = isinstance(new.node, ast.Use) or isinstance(visible.node, ast.Use)
    if are_in_blocks and new.parent is not visible.parent and not has_instance:
        return False  # the `role` blocks of a component go to different roles
    for kinds in _CONFUSABLE:
        if isinstance(new.node, kinds) and isinstance(visible.node, kinds):
            return True
    return are_siblings and _is_listed(new) and _is_listed(visible)


def _is_listed(declaration: Declaration) -> bool:
    """Is it among the declarations of a spec or a role whose names all differ, whatever their kinds?"""
    node = declaration.node
    if isinstance(node, ast.Function):
        return declaration.home.owner is not None
    return isinstance(node, ANY | STEPS | PROPERTIES) and not isinstance(node, ast.Variant)


def _may_overload(inner: Declaration, outer: Declaration) -> bool:
    """The functions of a component get the name of their instance, so they overload no others."""
    return inner.home is outer.home or not isinstance(inner.home.owner, ast.Component)


def _get_first_type(function: ast.Function) -> Node | None:
    return function.parameters[0].type if function.parameters else None
