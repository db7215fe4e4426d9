"""Expands named imports and components into ordinary declarations, before type checking.

Their names are qualified with dots (`a.Replica`, `rb.Data`), which no declaration can write, and all
syntax keeps its place in the source. Nothing after this knows of imports or components.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from copy import copy
from itertools import islice
from typing import Any

from dsmc.base.diagnostics import Diagnostic, Mistakes, Note, Problems
from dsmc.base.frozen import Frozen, Node, cache_on_node, replace
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_library, is_prelude
from dsmc.frontend.sizes import limit_size
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck.expansion.argument_errors import ComponentUse
from dsmc.frontend.typecheck.expansion.hosts import assign_instances
from dsmc.frontend.typecheck.expansion.instances import IdleBlock, RoleExpander, set_constants
from dsmc.frontend.typecheck.expansion.namespaces import PER_NODE, Namespace, Project, kinds
from dsmc.frontend.typecheck.expansion.networks import (
    UNORDERED,
    assign_network,
    drop_unset_delays,
    find_network,
    has_code,
)
from dsmc.frontend.typecheck.expansion.precedence import list_overridden
from dsmc.frontend.typecheck.expansion.renaming import Renamer, UndecidedRenamer
from dsmc.frontend.typecheck.expansion.threads import make_threads, restore_thread_counts
from dsmc.frontend.typecheck.instance import Instance, cache_per_instance
from dsmc.ir.expr import Lit
from dsmc.ir.protocol import ComponentInstance


class Expanded(Parsed):
    """The declarations of all `files` as one. `uses` has the instances of components."""

    files: tuple[Parsed, ...] = ()
    uses: tuple[ComponentUse, ...] = ()
    #: The places of the instances of standard components that cannot call the user's code.
    closed: frozenset[Span] = frozenset()
    idle_blocks: tuple[IdleBlock, ...] = ()
    #: See `Project.internals`.
    internals: dict[str, Span] = {}  # noqa: RUF012 - never changed

    def doc(self, node: Node) -> str:
        """Return the doc comment of a declaration in any of the files."""
        docs = (parsed.doc(node) for parsed in self.files if parsed.source is node.span.source)
        return next(docs, "")


class _Spec(Frozen):
    """The files of a spec. It keeps the result of `_expand_common`."""

    files: tuple[Parsed, ...]


class _Common(Frozen):
    """The part of an expansion that is the same for all instances."""

    project: Project
    items: tuple[ast.Declaration, ...]
    uses: tuple[ComponentUse, ...]
    closed: frozenset[Span]
    idle_blocks: tuple[IdleBlock, ...]


_latest: deque[_Spec] = deque(maxlen=8)


def expand(
    files: tuple[Parsed, ...],
    instance: Instance = Instance(),  # noqa: B008
) -> tuple[tuple[Parsed, ...], Instance, tuple[Diagnostic, ...]]:
    """Return the expanded files and instance, and the errors in the use of imports and components."""
    written = [item for parsed in files for item in parsed.file.items]
    if not any(map(_needs_expansion, written)) and not list_overridden(written):
        return _replace_items(files, make_threads(written, instance)), instance, ()

    # The common part is cached, so this instance's errors go to a copy of its project.
    common = _expand_common(_intern(files))
    project = copy(common.project)
    project.problems = Problems()
    project.problems.extend(common.project.problems.sorted())

    root = Renamer(project, project.root)
    instance = replace(
        instance,
        constants=tuple((name, root.rewrite(value)) for name, value in instance.constants),
        faults=root.rewrite(instance.faults),
        network=root.rewrite(instance.network),
        explore=root.rewrite(instance.explore),
    )
    items, instance = restore_thread_counts(list(common.items), instance)
    threaded = make_threads(drop_unset_delays(items, instance), instance)
    expanded = Expanded(
        ast.File(tuple(threaded)),
        files[-1].source,
        {},
        problems=tuple(problem for parsed in files for problem in parsed.problems),
        broken_names=frozenset(name for parsed in files for name in parsed.broken_names),
        files=files,
        uses=common.uses,
        closed=common.closed,
        idle_blocks=common.idle_blocks,
        internals=common.project.internals,
    )
    return (expanded,), instance, project.problems.sorted()


def _replace_items(files: tuple[Parsed, ...], items: Iterable[Any]) -> tuple[Parsed, ...]:
    """Return the files with new declarations, of which there is one for each old one."""
    remaining = iter(items)
    changed = []
    for parsed in files:
        own = tuple(islice(remaining, len(parsed.file.items)))
        changed.append(replace(parsed, file=replace(parsed.file, items=own)))
    return tuple(changed)


def _intern(files: tuple[Parsed, ...]) -> _Spec:
    """Return the `_Spec` that a recent call returned for the same syntax trees, or else a new one.

    Each model has its own copies of `Parsed`, but they should share one cached expansion.
    """
    spec = _Spec(files)  # also if it is known: the budget must not depend on earlier calls
    key = [(id(parsed.file), parsed.source, parsed.imports) for parsed in files]
    for known in tuple(_latest):
        if key == [(id(parsed.file), parsed.source, parsed.imports) for parsed in known.files]:
            return known
    _latest.append(spec)
    return spec


@cache_on_node
def _expand_common(spec: _Spec) -> _Common:
    """Expand the imports and components of a spec, which do not depend on its model."""
    project = Project(spec.files, Problems())
    roles = RoleExpander(project)
    items = _name_properties(_expand_items(project, roles, project.root))
    items += list(_copy_hidden(items, project.copies))
    uses = tuple(
        ComponentUse(space.component, use, space.prefix, space.member_prefix)
        for space, use in roles.uses.items()
        if space.component
    )
    closed = frozenset(use.name.span for space, use in roles.uses.items() if _is_closed(space))
    return _Common(project, tuple(items), uses, closed, tuple(roles.check_placement()))


def _is_closed(instance: Namespace) -> bool:
    """Is it an instance of a standard component that cannot call the user's code?"""
    if instance.component is None or not is_prelude(instance.component.span.source):
        return False
    return not instance.list_names(kinds(ast.Callback | ast.Use))


def list_uses(files: Iterable[Parsed]) -> list[ComponentUse]:
    """Return the first `use` of each instance in expanded files."""
    return [use for parsed in files if isinstance(parsed, Expanded) for use in parsed.uses]


def annotate(errors: Iterable[Diagnostic], files: tuple[Parsed, ...]) -> tuple[Diagnostic, ...]:
    """Return the errors of expanded files. Those inside a component also point to its instances."""
    uses = dict.fromkeys((used.component.span, used.use.name) for used in list_uses(files))

    def list_notes(at: Span) -> Iterator[Note]:
        for span, name in uses:
            if span.source is at.source and span.start <= at.start < span.end:
                yield Note(name.span, f"the component is used here, as `{name.text}`")

    # A syntax error concerns no instance, and would be reported twice if it had other notes here.
    syntax_errors = {error for parsed in files for error in parsed.problems}
    annotated = []
    for error in errors:
        if error not in syntax_errors:
            error = replace(error, notes=(*error.notes, *list_notes(error.span)))
        annotated.append(error)
    return tuple(annotated)


def list_instances(
    files: Iterable[Parsed], constants: Mapping[str, Lit]
) -> tuple[ComponentInstance, ...]:
    """Return the instances of components in expanded files."""
    switched_on = [name for name, constant in constants.items() if constant.value is True]
    instances = []
    for used in list_uses(files):
        own = [name for name in switched_on if name.startswith(used.prefix)]
        instance = ComponentInstance(
            used.use.name.text,
            is_standard=is_prelude(used.component.span.source),
            switches=tuple(own),
        )
        instances.append(instance.at(used.use.name.span))
    return tuple(instances)


def list_items(files: tuple[Parsed, ...], instance: Instance = Instance()) -> list[ast.Declaration]:  # noqa: B008
    """Return the expanded declarations of a spec, or those as written if it is too large."""
    return [item for parsed in _try_expanding(files, instance) for item in parsed.file.items]


def list_idle_blocks(files: tuple[Parsed, ...], instance: Instance) -> list[IdleBlock]:
    """Return the `role` blocks of a spec's instances that no role runs."""
    expanded = (one for one in _try_expanding(files, instance) if isinstance(one, Expanded))
    return [block for parsed in expanded for block in parsed.idle_blocks]


@cache_per_instance
def _try_expanding(files: tuple[Parsed, ...], instance: Instance) -> tuple[Parsed, ...]:
    with suppress(Mistakes), limit_size("expanding it", (parsed.source for parsed in files)):
        return expand(files, instance)[0]
    return files


def _needs_expansion(item: ast.Declaration) -> bool:
    if isinstance(item, ast.Role):
        return any(isinstance(member, ast.Use) for member in item.members)
    return isinstance(item, ast.Component | ast.Use) or (
        isinstance(item, ast.ImportFile) and bool(item.name)
    )


def _expand_items(project: Project, roles: RoleExpander, space: Namespace) -> list[Any]:
    """Return the declarations of a namespace and of its named imports, with qualified names."""
    items = project.items[space]
    uses_by_role = assign_instances(items, space)
    expanded: list[Any] = []
    for item in items:
        is_restored = space.overridden and is_library(item.span.source)
        renamer = Renamer(project, space, space.restore_overridden() if is_restored else None)
        match item:
            case ast.ImportFile(_, name, constants) if name:
                inner = space.find_namespace(name.text)
                if inner in project.items and _is_entered(item, name.text, space):
                    imported = _expand_items(project, roles, inner)
                    expanded += set_constants(project, constants, renamer, inner, imported)
            case ast.ImportFile() | ast.Component() | ast.Model() | ast.Use():
                pass
            case ast.SpecName() | ast.Network() if space.prefix:
                pass
            case ast.Function() if space is project.root and project.is_in_prelude(item):
                expanded += _expand_prelude_function(project, item)
            case ast.Role():
                expanded += roles.expand(item, renamer, tuple(uses_by_role[item.name.text]))
            case ast.Procedure():  # it sees the members of the role that calls it
                scope = renamer.scope.enclose(_list_role_members(items, space))
                expanded.append(UndecidedRenamer(project, space, scope).rewrite(item))
            case _:
                expanded.append(renamer.rewrite(item))

    is_import = bool(space.prefix)
    if is_import:
        expanded += _copy_overloaded(space)
    default_network = UNORDERED if is_import and has_code(items) else None
    return assign_network(expanded, find_network(project, space) or default_network)


def _expand_prelude_function(project: Project, function: ast.Function) -> Iterator[ast.Function]:
    """Yield a function of the prelude. If the user overloads it, add a copy for code that cannot see that."""
    expanded = Renamer(project, project.root, project.prelude_scope).rewrite(function)
    yield expanded
    if expanded.name != function.name and id(function) not in project.root.overridden:
        yield replace(expanded, name=function.name)


def _is_entered(item: Node, name: str, space: Namespace) -> bool:
    """Does a name stand for this declaration, and not only for an earlier one?"""
    return any(entry.node is item for entry in space.entries[name])


def _list_role_members(items: Iterable[Node], space: Namespace) -> tuple[ast.RoleMember, ...]:
    """Return the members of all roles, except those whose names the namespace declares too.

    A procedure that replaces a top-level one is kept, because it may have a result that the other lacks.
    """
    members = (member for item in items if isinstance(item, ast.Role) for member in item.members)
    procedures = kinds(ast.Procedure)
    visible: list[ast.RoleMember] = []
    for member in members:
        if not (isinstance(member, PER_NODE) and member.name):
            continue
        is_replacement = procedures(member) and space.find(member.name.text, procedures)
        if is_replacement or member.name.text not in space.entries:
            visible.append(member)
    return tuple(visible)


def _copy_overloaded(space: Namespace) -> Iterator[ast.Function]:
    """Yield the functions of the prelude that an import overloads, under the import's prefix."""
    for text in space.list_names(kinds(ast.Function)):
        for entry in space.list_visible(text):
            if entry.home is not space and isinstance(entry.node, ast.Function):
                name = replace(entry.node.name, text=space.prefix + text)
                yield replace(entry.node, name=name)


def _copy_hidden(items: Iterable[Node], copies: Mapping[str, str]) -> Iterator[Node]:
    """Yield the copies through which components call what a member of their role hides."""
    for item in items:
        if isinstance(item, ast.Function | ast.Procedure) and item.name.text in copies:
            yield replace(item, name=replace(item.name, text=copies[item.name.text]))


def _name_properties(items: list[Any]) -> list[Any]:
    """Put the role before the name of each property that an instance brings into several roles."""
    members = (member for item in items if isinstance(item, ast.Role) for member in item.members)
    properties = (member for member in members if isinstance(member, ast.Formula))
    copies = Counter((prop.name.text, prop.span) for prop in properties)

    def rename(role: ast.Role, member: ast.RoleMember) -> ast.RoleMember:
        if not isinstance(member, ast.Formula) or copies[member.name.text, member.span] == 1:
            return member
        name = replace(member.name, text=f"{role.name.text}.{member.name.text}")
        return replace(member, name=name)

    renamed = []
    for item in items:
        if isinstance(item, ast.Role):
            item = replace(item, members=tuple(rename(item, member) for member in item.members))
        renamed.append(item)
    return renamed
