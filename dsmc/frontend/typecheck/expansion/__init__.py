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
from dsmc.frontend.typecheck.expansion.instances import RoleExpander, set_constants
from dsmc.frontend.typecheck.expansion.namespaces import PER_NODE, Namespace, Project, kinds
from dsmc.frontend.typecheck.expansion.networks import (
    UNORDERED,
    assign_network,
    drop_unset_delays,
    find_network,
    has_code,
)
from dsmc.frontend.typecheck.expansion.precedence import list_overridden
from dsmc.frontend.typecheck.expansion.renaming import Renamer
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
    #: See `Project.internals`.
    internals: dict[str, Span] = {}  # noqa: RUF012 - never changed

    def doc(self, node: Node) -> str:
        """Return the doc comment of a declaration in any of the files."""
        return next((p.doc(node) for p in self.files if p.source is node.span.source), "")


class _Spec(Frozen):
    """The files of a spec. It keeps the result of `_expand_common`."""

    files: tuple[Parsed, ...]


class _Common(Frozen):
    """The part of an expansion that is the same for all instances."""

    project: Project
    items: tuple[ast.Declaration, ...]
    uses: tuple[ComponentUse, ...]
    closed: frozenset[Span]


_latest: deque[_Spec] = deque(maxlen=8)


def expand(
    files: tuple[Parsed, ...],
    instance: Instance = Instance(),  # noqa: B008
) -> tuple[tuple[Parsed, ...], Instance, tuple[Diagnostic, ...]]:
    """Return the expanded files and instance, and the errors in the use of imports and components."""
    written = [item for parsed in files for item in parsed.file.items]
    if not any(map(_needs_expansion, written)) and not list_overridden(written):
        made = iter(make_threads(written, instance))
        parts = (replace(one.file, items=tuple(islice(made, len(one.file.items)))) for one in files)
        changed = tuple(replace(one, file=p) for one, p in zip(files, parts, strict=True))
        return changed, instance, ()
    common = _expand_common(_recall(files))
    project, items = copy(common.project), list(common.items)
    problems = project.problems = Problems()
    problems.extend(common.project.problems.sorted())
    root = Renamer(project, project.root)
    instance = replace(
        instance,
        constants=tuple((name, root.rewrite(value)) for name, value in instance.constants),
        faults=root.rewrite(instance.faults),
        network=root.rewrite(instance.network),
        explore=root.rewrite(instance.explore),
    )
    items, instance = restore_thread_counts(items, instance)
    expanded = Expanded(
        ast.File(tuple(make_threads(drop_unset_delays(items, instance), instance))),
        files[-1].source,
        {},
        tuple(problem for parsed in files for problem in parsed.problems),
        frozenset(name for parsed in files for name in parsed.broken_names),
        files=files,
        uses=common.uses,
        closed=common.closed,
        internals=common.project.internals,
    )
    return (expanded,), instance, problems.sorted()


def _recall(files: tuple[Parsed, ...]) -> _Spec:
    """Return the same record for the same files as lately. Each model has its own copies of `Parsed`."""
    spec = _Spec(files)  # also if it is known: the budget must not depend on earlier calls
    key = [(id(parsed.file), parsed.source, parsed.imports) for parsed in files]
    for known in tuple(_latest):
        if key == [(id(parsed.file), parsed.source, parsed.imports) for parsed in known.files]:
            return known
    _latest.append(spec)
    return spec


@cache_on_node
def _expand_common(spec: _Spec) -> _Common:
    project = Project(spec.files, Problems())
    roles = RoleExpander(project)
    items = _name_properties(_expand_items(project, roles, project.root))
    uses = tuple(
        ComponentUse(of.component, use, of.prefix, of.member_prefix)
        for of, use in roles.uses.items()
        if of.component
    )
    closed = frozenset(use.name.span for of, use in roles.uses.items() if _is_closed(of))
    return _Common(project, tuple(items), uses, closed)


def _is_closed(instance: Namespace) -> bool:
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
    of_syntax = {error for parsed in files for error in parsed.problems}
    return tuple(
        e if e in of_syntax else replace(e, notes=(*e.notes, *list_notes(e.span))) for e in errors
    )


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
    items = project.items[space]
    members = tuple(m for item in items if isinstance(item, ast.Role) for m in item.members)
    common = assign_instances(items, space)
    found: list[Any] = []
    for item in items:
        is_restored = space.overridden and is_library(item.span.source)
        renamer = Renamer(project, space, space.restore_overridden() if is_restored else None)
        match item:
            case ast.ImportFile(_, name, constants) if name:
                inner = space.find_namespace(name.text)
                if inner in project.items and any(e.node is item for e in space.entries[name.text]):
                    imported = _expand_items(project, roles, inner)
                    found += set_constants(project, constants, renamer, inner, imported)
            case ast.ImportFile() | ast.Component() | ast.Model() | ast.Use():
                pass
            case ast.SpecName() | ast.Network() if space.prefix:
                pass
            case ast.Role():
                found += roles.expand(item, renamer, tuple(common[item.name.text]))
            case ast.Procedure():  # it sees the members of the role that calls it
                own = (
                    m
                    for m in members
                    if isinstance(m, PER_NODE) and m.name and m.name.text not in space.entries
                )
                found.append(renamer.enter(tuple(own)).rewrite(item))
            case _:
                found.append(renamer.rewrite(item))
    for text in space.list_names(kinds(ast.Function)) if space.prefix else ():
        # An imported function may overload one of the prelude.
        overloaded = (e.node for e in space.list_visible(text) if e.home is not space)
        for node in (node for node in overloaded if isinstance(node, ast.Function)):
            found.append(replace(node, name=replace(node.name, text=space.prefix + text)))
    is_spec = space.prefix and has_code(items)
    return assign_network(found, find_network(project, space) or (UNORDERED if is_spec else None))


def _name_properties(items: list[Any]) -> list[Any]:
    """A property of an instance in several roles is named after each of them."""
    roles = [item for item in items if isinstance(item, ast.Role)]
    counts = Counter(
        (m.name.text, m.span) for r in roles for m in r.members if isinstance(m, ast.Formula)
    )

    def rename(role: ast.Role, member: ast.RoleMember) -> ast.RoleMember:
        if not isinstance(member, ast.Formula) or counts[member.name.text, member.span] == 1:
            return member
        return replace(
            member, name=replace(member.name, text=f"{role.name.text}.{member.name.text}")
        )

    return [
        replace(item, members=tuple(rename(item, m) for m in item.members))
        if isinstance(item, ast.Role)
        else item
        for item in items
    ]
