"""The instances of components in a spec, and the names that each gives to the members of its component."""

from __future__ import annotations

from dataclasses import dataclass, field

from dsmc.base import budget
from dsmc.base.diagnostics import Problems
from dsmc.base.frozen import Node
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.interfaces import is_public
from dsmc.frontend.typecheck.resolver.namespaces import STEPS, Declaration, Namespace
from dsmc.frontend.typecheck.resolver.resolution import Resolution
from dsmc.ir.names import numbered


@dataclass(eq=False)
class UsedComponent:
    """An instance of a component. Its `name` is qualified by those around it, as in `news.inner`."""

    name: str
    #: The first `use` of this name, as it is written.
    use: ast.Use
    component: ast.Component
    members: Namespace
    #: The instances inside it, by their own names.
    children: dict[str, UsedComponent] = field(default_factory=dict)
    #: The instances that `with` joins, this one included. The first declares the joint members.
    group: list[UsedComponent] = field(default_factory=list)

    @property
    def prefix(self) -> str:
        """What the names of its members begin with."""
        return f"{self.name}."

    @property
    def is_standard(self) -> bool:
        """Whether its component comes with dsmc."""
        return is_prelude(self.component.span.source)

    @property
    def is_database(self) -> bool:
        """Whether it is an instance of the standard `Database`."""
        return self.is_standard and self.component.name.text == "Database"

    @property
    def joint(self) -> list[ast.Ident]:
        """The names in the `joint` lines of its component."""
        lines = (member for member in self.component.members if isinstance(member, ast.Joint))
        return [name for line in lines for name in line.names]

    def qualify(self, member: Declaration) -> str:
        """Return the name that a member of the component has in this instance."""
        name = member.name
        is_joint = _can_be_joint(member) and ast.Ident(name) in self.joint
        # A step and a procedure of a standard component may have one name, by which specs refer to both.
        has_step = self.is_standard and self.members.find_own(name, STEPS)
        if has_step and isinstance(member.node, ast.Procedure):
            name = numbered(name, 2)
        return (self.group[0] if is_joint else self).prefix + name


class InstanceTree:
    """All instances of a spec. `roots` has those outside components."""

    def __init__(self, resolution: Resolution, problems: Problems) -> None:
        self.resolution = resolution
        self.problems = problems
        #: The expanded names that only a component's own code should use, with the place of that code.
        self.internals: dict[str, Span] = {}
        self.roots = self._instantiate(resolution.top, prefix="", around=())

    def _instantiate(
        self, names: Namespace, prefix: str, around: tuple[Node, ...]
    ) -> dict[str, UsedComponent]:
        """Return the instances that a namespace declares. `around` has the enclosing components."""
        uses = [found.node for found in names.list_own(ast.Use) if isinstance(found.node, ast.Use)]
        instances: dict[str, UsedComponent] = {}
        for use in sorted(uses, key=lambda use: use.leader is not None):
            components = self.resolution.references[id(use.component)].declarations
            if use.name.text in instances or not components:
                continue
            component = components[0].node
            members = components[0].members
            assert isinstance(component, ast.Component)
            assert members is not None
            if any(component is outer for outer in around):
                message = f"the component `{use.component.text}` contains itself"
                self.problems.add("D211", use.component.span, message)
                continue

            budget.spend(1 + len(members.table))
            instance = UsedComponent(prefix + use.name.text, use, component, members)
            self._join(use, instance, instances)
            instances[use.name.text] = instance
            for member in members.list_own(Node):
                if is_prelude(use.span.source) or not is_public(component, member.name):
                    self.internals[instance.qualify(member)] = component.span
            instance.children = self._instantiate(members, instance.prefix, (*around, component))
        return instances

    def _join(
        self, use: ast.Use, instance: UsedComponent, earlier: dict[str, UsedComponent]
    ) -> None:
        """Add an instance to the group of its leader, whose joint members replace its own."""
        for name in instance.joint:
            members = instance.members.find_own(name.text, Node)
            if not any(map(_can_be_joint, members)):
                message = f"`{name.text}` is no constant or shared variable of this component"
                self.problems.add("D543", name.span, message)

        if use.leader:
            leader = earlier.get(use.leader.text)
            items = self.resolution.files[use.span.source.name].file.items
            may_join = instance.joint and any(use is item for item in items)
            if may_join and leader and leader.component is instance.component:
                instance.group = leader.group
            else:
                message = f"`{use.name.text}` cannot join `{use.leader.text}`"
                help = (
                    "name the first instance of the same component; declare both outside the roles"
                )
                label = "" if instance.joint else f"`{use.component.text}` has no `joint` members"
                self.problems.add("D543", use.leader.span, message, label=label, help=help)
        instance.group.append(instance)


def _can_be_joint(member: Declaration) -> bool:
    if isinstance(member.node, ast.Variable):
        return isinstance(member.parent, ast.Shared)
    return isinstance(member.node, ast.Const)
