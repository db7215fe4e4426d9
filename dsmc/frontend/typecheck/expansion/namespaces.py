"""What each name of a file, a named import or a component instance is called after expansion."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from dsmc.base.diagnostics import Note, Problems, did_you_mean
from dsmc.base.frozen import Node
from dsmc.base.source import Source, Span
from dsmc.frontend.prelude.library import is_prelude, suggest_import
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck.expansion.interfaces import is_public
from dsmc.frontend.typecheck.expansion.precedence import drop_overridden, list_overridden
from dsmc.frontend.typecheck.traffic import inside
from dsmc.ir.names import numbered

Filter = Callable[[Node], bool]


def kinds(classes: Any) -> Filter:
    """Return a filter for the declarations of these classes."""
    return lambda node: isinstance(node, classes)


NAMESPACES = kinds(ast.Use | ast.ImportFile)
_COMPONENTS = kinds(ast.Component)
_STEPS = kinds(ast.Action | ast.Timeout)
_CALLABLE = kinds(ast.Function | ast.Procedure)
#: Qualifies the library's declarations where the user has the name. No instance can have this keyword.
_LIBRARY_PREFIX = "import."
#: What a component declares once for all roles that use an instance.
SHARED = (
    ast.Const | ast.Assume | ast.Enum | ast.Symbols | ast.Record | ast.TypeAlias_ | ast.Message
) | (ast.History | ast.Guarantee | ast.NoAnomaly | ast.EventDeclaration | ast.Assumption)
#: What each node has.
PER_NODE = (ast.Variable | ast.Clock | ast.Function | ast.Procedure | ast.Callback) | (
    ast.Action | ast.Timeout | ast.Process
)
#: What code can name where it could also name a member of its node.
_REFERRED_TO = PER_NODE | SHARED | ast.Variant | ast.Role


@dataclass(frozen=True)
class Entry:
    """A declaration in the namespace `home`, with its expanded name and the namespace it opens."""

    name: str
    node: Node
    home: Namespace
    inner: Namespace | None = None


@dataclass(frozen=True)
class Renamed:
    """A member of a component with expanded names, for any role that has none of the `names`."""

    member: Node
    names: frozenset[str]


@dataclass(eq=False)
class Namespace:
    """Declarations by their written names. Of the `outer` ones, only the `visible` files count.

    `prefix` qualifies global names. `member_prefix` qualifies the members of nodes; it leaves out
    the imports, because the role's name has them, and is empty outside components.
    """

    prefix: str = ""
    member_prefix: str = ""
    outer: Namespace | None = None
    visible: frozenset[Source] | None = None
    component: ast.Component | None = None
    entries: dict[str, list[Entry]] = field(default_factory=dict)
    #: The ids of the library's declarations whose names the user has taken.
    overridden: set[int] = field(default_factory=set)
    #: The instances that `with` joins, this one included. The first declares the joint members.
    group: list[Namespace] = field(default_factory=list)
    #: The component's procedures and functions that are already expanded, by their `id`.
    renamed: dict[int, Renamed] = field(default_factory=dict)

    @property
    def name(self) -> str:
        """The qualified name of the import or instance, such as `a.db`."""
        return self.prefix.removesuffix(".")

    @property
    def group_name(self) -> str:
        """The name of the first instance in its `group`."""
        return self.group[0].name

    @property
    def shared(self) -> list[ast.Variable | ast.Function | ast.FaultHandler]:
        """The members that the component declares once for all nodes."""
        members = self.component.members if self.component else ()
        return [member.member for member in members if isinstance(member, ast.Shared)]

    @property
    def is_database(self) -> bool:
        """Whether it is an instance of the standard `Database`."""
        if self.component is None or not is_prelude(self.component.span.source):
            return False
        return self.component.name.text == "Database"

    def is_for_nodes(self, node: Node) -> bool:
        """Is it a declaration of this component of which each node has its own?"""
        return self.component is not None and isinstance(node, PER_NODE) and node not in self.shared

    def add(self, name: str, node: Node, inner: Namespace | None = None) -> None:
        """Declare a name, and decide its expanded form. Overridden declarations are found last."""
        prefix = self.member_prefix if self.is_for_nodes(node) else self.prefix
        if id(node) in self.overridden:
            prefix += _LIBRARY_PREFIX

        entries = self.entries.setdefault(name, [])
        # Specs may refer to both a step and a later procedure of a standard component by one name.
        is_standard_procedure = isinstance(node, ast.Procedure) and is_prelude(node.span.source)
        if is_standard_procedure and any(_STEPS(entry.node) for entry in entries):
            name = numbered(name, 2)
        entries.append(Entry(prefix + name, node, self, inner))
        entries.sort(key=lambda entry: id(entry.node) in self.overridden)

    def restore_overridden(self) -> Namespace:
        """Return the scope of the library's code, which still sees its own declarations."""
        entries = {
            name: [entry for entry in namesakes if id(entry.node) in self.overridden]
            for name, namesakes in self.entries.items()
        }
        return Namespace(outer=self, entries=entries)

    def enclose(self, members: Iterable[Node]) -> Namespace:
        """Return the scope of a role or an object, whose members keep their names.

        The exception is a function or procedure that is named like a top-level one. It gets the same
        expanded name, because only the type checker can tell which of them a call means.
        """
        scope = Namespace(outer=self)
        for member in members:
            if not (isinstance(member, PER_NODE) and member.name):
                continue
            name = member.name.text
            namesake = self.find(name, _CALLABLE) if _CALLABLE(member) else None
            entry = Entry(namesake.name if namesake else name, member, scope)
            scope.entries.setdefault(name, []).append(entry)
        return scope

    def find(self, path: str, accepts: Filter) -> Entry | None:
        """Return the innermost declaration of a name, which may be qualified."""
        qualifier, _, name = path.rpartition(".")
        candidates: Iterable[Entry]
        if qualifier:
            inner = self.find_namespace(qualifier)
            candidates = inner.entries.get(name, ()) if inner else ()
        else:
            candidates = self.list_visible(name)
        for entry in candidates:
            if accepts(entry.node):
                return entry
        return None

    def find_namespace(self, path: str) -> Namespace | None:
        """Return the import or instance of this name."""
        entry = self.find(path, NAMESPACES)
        return entry.inner if entry else None

    def list_visible(self, name: str) -> Iterator[Entry]:
        """Yield the declarations of a name, from the innermost outwards."""
        yield from self.entries.get(name, ())
        if self.outer is None:
            return
        if self.visible is None:
            yield from self.outer.list_visible(name)
            return

        outer = list(self.outer.list_visible(name))
        seen = [entry for entry in outer if entry.node.span.source in self.visible]
        unseen = (entry for entry in outer if entry.node.span.source not in self.visible)
        if _has_users_function(unseen) and any(map(_is_prelude_function, seen)):
            # Under the plain name, the type checker would prefer the overload that this code cannot see.
            prefix = self._copy_prefix if _has_users_function(seen) else _LIBRARY_PREFIX
            seen = [_set_apart(entry, name, prefix) for entry in seen]
        yield from seen

    @property
    def _copy_prefix(self) -> str:
        return self.prefix + _LIBRARY_PREFIX

    def list_copied_functions(self) -> Iterator[Entry]:
        """Yield the outer functions of which this instance needs its own copies. See `list_visible`."""
        for name in self.outer.list_names(kinds(ast.Function)) if self.outer else ():
            for entry in self.list_visible(name):
                if entry.name == self._copy_prefix + name:
                    yield entry

    def list_rivals(self, name: str, accepts: Filter) -> list[Entry]:
        """Return the declarations of a name with which a further one would clash."""
        entries = self.entries.get(name, ())
        return [
            entry
            for entry in entries
            if accepts(entry.node) and id(entry.node) not in self.overridden
        ]

    def list_names(self, accepts: Filter) -> list[str]:
        """Return the names declared in this namespace itself."""
        return [
            name
            for name, entries in self.entries.items()
            if any(accepts(entry.node) for entry in entries)
        ]


def _has_users_function(entries: Iterable[Entry]) -> bool:
    functions = (entry.node for entry in entries if isinstance(entry.node, ast.Function))
    return any(not is_prelude(function.span.source) for function in functions)


def _is_prelude_function(entry: Entry) -> bool:
    return isinstance(entry.node, ast.Function) and is_prelude(entry.node.span.source)


def _set_apart(entry: Entry, name: str, prefix: str) -> Entry:
    """Give a function the name of its copy, which the importer's functions do not overload."""
    is_plain_function = isinstance(entry.node, ast.Function) and entry.name == name
    return replace(entry, name=prefix + name) if is_plain_function else entry


def flatten_sides(members: Iterable[Node]) -> Iterator[Node]:
    """Yield the members of a component, including those for one role only."""
    for member in members:
        if isinstance(member, ast.Side):
            yield from member.members
        else:
            yield member.member if isinstance(member, ast.Shared) else member


def list_members(items: Iterable[Node], name: str) -> Iterator[Node]:
    """Yield the members of a name, of all the roles among some declarations."""
    for role in (item for item in items if isinstance(item, ast.Role)):
        for member in role.members:
            if isinstance(member, PER_NODE) and member.name and member.name.text == name:
                yield member


def list_included(parsed: Parsed, files: Mapping[str, Parsed]) -> list[Parsed]:
    """Return a file and those of the `files` that it imports without a name, also indirectly."""
    included = [parsed]
    seen = {parsed.source.name}
    for importer in included:  # the list grows during the loop
        for item in importer.file.items:
            if isinstance(item, ast.ImportFile) and not item.name:
                name = importer.imports.get(item.path.text, "")
                if name in files and name not in seen:
                    seen.add(name)
                    included.append(files[name])
    return included


class Project:
    """The namespaces of a spec. `root` is that of the files that no named import qualifies."""

    def __init__(self, files: tuple[Parsed, ...], problems: Problems) -> None:
        self.problems = problems
        self.root = Namespace()
        self._files = {parsed.source.name: parsed for parsed in files}
        imported = {name for parsed in files for name in parsed.imports.values()}
        outermost = [parsed for parsed in files if parsed.source.name not in imported]
        self._prelude = frozenset(
            parsed.source for parsed in outermost if is_prelude(parsed.source)
        )
        #: The scope of the prelude's own code, which sees none of the user's names.
        self.prelude_scope = Namespace(outer=self.root, visible=self._prelude)
        #: The declarations of the root and of each named import.
        self.items: dict[Namespace, list[ast.Declaration]] = {}
        self._instances: list[Namespace] = []
        #: What instances add to their nodes, by the path from a node.
        self.node_members: dict[str, Entry] = {}
        #: The expanded names that only a component's own code should use, with the place of that code.
        self.internals: dict[str, Span] = {}
        #: The names of the copies that `name_copy` has promised, by those of their originals.
        self.copies: dict[str, str] = {}

        included = {source for parsed in outermost for source in self._list_sources(parsed)}
        self._declare_files(self.root, [parsed for parsed in files if parsed.source in included])
        if len(self.items) > 1:
            self._separate_members()

    def is_in_prelude(self, node: Node) -> bool:
        """Is it in a file that every spec sees without importing it?"""
        return node.span.source in self._prelude

    def name_copy(self, name: str) -> str:
        """Return the name of a copy of a top-level function or procedure, which no role's namesake hides."""
        return self.copies.setdefault(name, numbered(name, 2))

    def report_missing(self, member: str, span: Span, message: str, help: str) -> None:
        """Report a member that an instance or import lacks, unless a syntax error may have hidden it."""
        if not any(member in parsed.broken_names for parsed in self._files.values()):
            self.problems.add("D212", span, message, help=help)

    def _separate_members(self) -> None:
        """Give a suffix to each member of an instance whose expanded name is that of a global declaration.

        A member's name leaves out the imports. So in an import `kv` with an instance `kv`, `kv.x` would be
        both the file's `x` and the instance's. The importer's own instance `kv` may have an `x` too.
        """
        global_entries = {
            entry.name: entry
            for space in (*self.items, *self._instances)
            for namesakes in space.entries.values()
            for entry in namesakes
            if isinstance(entry.node, _REFERRED_TO) and not space.is_for_nodes(entry.node)
        }
        for instance in self._instances:
            for namesakes in instance.entries.values():
                for position, entry in enumerate(namesakes):
                    rival = global_entries.get(entry.name)
                    is_foreign = (
                        rival is not None and rival.home.component is not instance.component
                    )
                    if is_foreign and instance.is_for_nodes(entry.node):
                        name = numbered(entry.name, 3)  # 2 is for a procedure beside a step
                        namesakes[position] = replace(entry, name=name)
                        self.node_members[entry.name] = namesakes[position]

    def _list_sources(self, parsed: Parsed) -> set[Source]:
        """Return the sources of a file and of its unnamed imports."""
        return {included.source for included in list_included(parsed, self._files)}

    def _declare_files(self, space: Namespace, files: list[Parsed]) -> None:
        """Fill the namespace that some files share, and those of their imports and instances."""
        items: list[Any] = drop_overridden([item for parsed in files for item in parsed.file.items])
        self.items[space] = items
        space.overridden = set(map(id, list_overridden(items)))

        roles = [item for item in items if isinstance(item, ast.Role)]
        members = [member for role in roles for member in role.members]
        role_properties = [member for member in members if isinstance(member, ast.Formula)]
        self._declare(space, [*items, *role_properties])

        for item in items:
            if (
                isinstance(item, ast.ImportFile)
                and item.name
                and self._check_free(space, item.name)
            ):
                self._declare_import(space, item, item.name.text)
        uses = (member for member in (*items, *members) if isinstance(member, ast.Use))
        leaders_first = sorted(uses, key=lambda use: use.leader is not None)
        for use in leaders_first:
            self._declare_instance(space, use, around=())

    def _declare(self, space: Namespace, items: list[Node]) -> None:
        """Add the names of some declarations, of their enum members and of their labels."""
        for item in items:
            name = getattr(item, "name", None)
            if isinstance(name, ast.Ident) and not NAMESPACES(item):
                if isinstance(item, ast.Component) and space.list_rivals(name.text, _COMPONENTS):
                    self.problems.add("D202", name.span, f"`{name.text}` is declared twice")
                space.add(name.text, item)
            if isinstance(item, ast.Enum):
                for variant in item.members:
                    space.add(variant.name.text, variant)
            if not isinstance(item, ast.Component):  # its labels belong to its instances
                for node in inside(item):
                    if isinstance(node, ast.Labelled):
                        space.add(node.label, node)

    def _check_free(self, space: Namespace, name: ast.Ident) -> bool:
        """Return whether an import or instance can have a name. Report it if that is taken."""
        for entry in space.list_rivals(name.text, kinds(Node)):
            if not isinstance(entry.node, ast.SpecName | ast.Model | ast.Component | ast.Labelled):
                place = getattr(entry.node, "name", entry.node).span
                notes = (Note(place, "also declared here"),)
                self.problems.add(
                    "D202", name.span, f"`{name.text}` is declared twice", notes=notes
                )
                return False
        return True

    def _declare_import(self, space: Namespace, item: ast.ImportFile, name: str) -> None:
        """Give a named import its namespace, from which only the prelude is visible outside."""
        importer = self._files[item.span.source.name]
        target = self._files.get(importer.imports.get(item.path.text, ""))
        if target is None:
            space.add(name, item)
            return
        inner = Namespace(f"{space.prefix}{name}.", outer=self.root, visible=self._prelude)
        space.add(name, item, inner)
        included = self._list_sources(target)
        files = [parsed for parsed in self._files.values() if parsed.source in included]
        self._declare_files(inner, files)

    def _declare_instance(self, space: Namespace, use: ast.Use, around: tuple[Node, ...]) -> None:
        """Give an instance its namespace at its first `use`. `around` has the enclosing components."""
        name = use.name.text
        if name in space.list_names(kinds(ast.Use)) or not self._check_free(space, use.name):
            return
        declaration = self._find_component(space, use.component, around)
        if declaration is None:
            space.add(name, use)
            return

        component = declaration.node
        assert isinstance(component, ast.Component)
        inner = Namespace(
            prefix=f"{space.prefix}{name}.",
            member_prefix=f"{space.member_prefix}{name}.",
            outer=declaration.home,
            visible=self._prelude | self._list_sources(self._files[component.span.source.name]),
            component=component,
        )
        space.add(name, use, inner)
        self._instances.append(inner)
        for parameter in component.type_parameters:
            inner.add(parameter.text, parameter)
        members = list(flatten_sides(component.members))
        self._declare(inner, members)

        for text, entries in inner.entries.items():
            if is_prelude(use.span.source) or not is_public(component, text):
                self.internals |= {entry.name: component.span for entry in entries}
        self._join(space, use, inner)
        for text in inner.list_names(kinds(PER_NODE)):
            path = inner.member_prefix + text
            self.node_members[path] = Entry(path, inner.entries[text][0].node, inner)

        for member in members:
            if isinstance(member, ast.Use):
                self._declare_instance(inner, member, (*around, component))

    def _join(self, space: Namespace, use: ast.Use, inner: Namespace) -> None:
        """Add an instance to the group of its leader, whose joint members replace its own."""
        joint = self._check_joint(inner)
        if use.leader:
            leader = space.find_namespace(use.leader.text)
            is_outside_roles = use in self.items.get(space, ())
            may_join = joint and is_outside_roles
            if may_join and leader and leader.group and leader.component is inner.component:
                inner.group = leader.group
                inner.entries |= {name.text: leader.entries.get(name.text, []) for name in joint}
            else:
                message = f"`{use.name.text}` cannot join `{use.leader.text}`"
                help = (
                    "name the first instance of the same component; declare both outside the roles"
                )
                label = "" if joint else f"`{use.component.text}` has no `joint` members"
                self.problems.add("D543", use.leader.span, message, label=label, help=help)
        inner.group.append(inner)

    def _check_joint(self, inner: Namespace) -> list[ast.Ident]:
        """Return the names in a component's `joint` lines, and report those that cannot be joint."""

        def can_be_joint(node: Node) -> bool:
            return isinstance(node, ast.Const) or node in inner.shared

        assert inner.component is not None
        lines = (member for member in inner.component.members if isinstance(member, ast.Joint))
        names = [name for line in lines for name in line.names]
        for name in names:
            if not inner.find(name.text, can_be_joint):
                message = f"`{name.text}` is no constant or shared variable of this component"
                self.problems.add("D543", name.span, message)
        return names

    def _find_component(
        self, space: Namespace, name: ast.Ident, around: tuple[Node, ...]
    ) -> Entry | None:
        """Return the component that a `use` names. Report one that is unknown or among those `around`."""
        entry = space.find(name.text, _COMPONENTS)
        if entry is None:
            known = [text for other in self.items for text in other.list_names(_COMPONENTS)]
            help = suggest_import(name.text) or did_you_mean(name.text, known)
            help = help or "declare it, or import the file that does"
            self.problems.add("D210", name.span, f"unknown component `{name.text}`", help=help)
        elif any(entry.node is component for component in around):
            self.problems.add("D211", name.span, f"the component `{name.text}` contains itself")
            return None
        return entry
