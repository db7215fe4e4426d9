"""Expands components into ordinary declarations, after the resolver and before type checking.

The names of their members are qualified with dots (`rb.Data`), which no declaration can write, and all
syntax keeps its place in the source. Nothing after this knows of imports or components.
"""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from dsmc.base.diagnostics import Diagnostic, Mistakes, Note, Problems
from dsmc.base.frozen import Frozen, Node, cache_on_node, replace
from dsmc.base.source import Source, Span
from dsmc.frontend.prelude.library import is_clock_library, is_prelude
from dsmc.frontend.sizes import limit_size
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion.aliases import TypeAliases
from dsmc.frontend.typecheck.expansion.argument_errors import ComponentUse
from dsmc.frontend.typecheck.expansion.copying import Copier
from dsmc.frontend.typecheck.expansion.instances import IdleBlock, RoleExpander
from dsmc.frontend.typecheck.expansion.intrinsics import copy_guarantee
from dsmc.frontend.typecheck.expansion.markers import JointMember
from dsmc.frontend.typecheck.expansion.networks import drop_unset_delays
from dsmc.frontend.typecheck.expansion.threads import make_threads, restore_thread_counts
from dsmc.frontend.typecheck.expansion.tree import InstanceTree, UsedComponent
from dsmc.frontend.typecheck.instance import Instance, cache_per_instance
from dsmc.frontend.typecheck.resolver import resolve, resolve_model
from dsmc.frontend.typecheck.resolver.errors import explain_clashes
from dsmc.frontend.typecheck.resolver.namespaces import STATE
from dsmc.frontend.typecheck.resolver.resolution import Resolution
from dsmc.ir.expr import Lit
from dsmc.ir.protocol import ComponentInstance


class Expanded(Parsed):
    """The declarations of all `files` as one. `uses` has the instances of components."""

    files: tuple[Parsed, ...] = ()
    uses: tuple[ComponentUse, ...] = ()
    #: The places of the instances of standard components that cannot call the user's code.
    closed: frozenset[Span] = frozenset()
    idle_blocks: tuple[IdleBlock, ...] = ()
    joint_members: tuple[JointMember, ...] = ()
    #: See `InstanceTree.internals`.
    internals: dict[str, Span] = {}  # noqa: RUF012 - never changed
    #: See `Resolution.list_unseen_files`.
    unseen_files: dict[Source, frozenset[Source]] = {}  # noqa: RUF012 - never changed

    def doc(self, node: Node) -> str:
        """Return the doc comment of a declaration in any of the files."""
        docs = (parsed.doc(node) for parsed in self.files if parsed.source is node.span.source)
        return next(docs, "")


class _Spec(Frozen):
    """The files of a spec. It keeps the result of `_expand_common`."""

    files: tuple[Parsed, ...]


class _Common(Frozen):
    """The part of an expansion that is the same for all instances."""

    tree: InstanceTree
    items: tuple[ast.Declaration, ...]
    uses: tuple[ComponentUse, ...]
    closed: frozenset[Span]
    idle_blocks: tuple[IdleBlock, ...]
    joint_members: tuple[JointMember, ...]


_latest: deque[_Spec] = deque(maxlen=8)


def expand(
    files: tuple[Parsed, ...],
    instance: Instance = Instance(),  # noqa: B008
) -> tuple[tuple[Parsed, ...], Instance, tuple[Diagnostic, ...]]:
    """Return the expanded files and instance, and the errors that keep the type checker from starting.

    The other errors of names are among the `problems` of the result, like syntax errors.
    """
    common = _expand_common(_intern(files))
    tree = common.tree
    values = (value for _, value in instance.constants)
    parts = (*values, instance.faults, instance.network, *instance.explore)
    model = resolve_model(tree.resolution, filter(None, parts))
    copy = Copier(tree, model).copy
    instance = replace(
        instance,
        constants=tuple((name, copy(value)) for name, value in instance.constants),
        faults=copy(instance.faults),
        network=copy(instance.network),
        explore=copy(instance.explore),
    )
    items, instance = restore_thread_counts(list(common.items), instance)
    threaded = make_threads(drop_unset_delays(items, instance), instance)

    of_names = [error for part in (tree.resolution, model) for error in _list_name_errors(part)]
    reported = (error.span.text for error in of_names if error.code in ("D202", "D203", "D220"))
    expanded = Expanded(
        ast.File(tuple(threaded)),
        files[-1].source,
        {},
        problems=(*(problem for parsed in files for problem in parsed.problems), *of_names),
        broken_names=frozenset(reported).union(*(parsed.broken_names for parsed in files)),
        files=files,
        uses=common.uses,
        closed=common.closed,
        idle_blocks=common.idle_blocks,
        joint_members=common.joint_members,
        internals=tree.internals,
        unseen_files=tree.resolution.list_unseen_files(),
    )
    errors = Problems()
    errors.extend((*tree.problems.sorted(), *model.errors))
    return (expanded,), instance, errors.sorted()


def _list_name_errors(resolution: Resolution) -> list[Diagnostic]:
    return [*explain_clashes(resolution), *resolution.bare_members]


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
    """Resolve the names of a spec and expand its components, which do not depend on its model."""
    resolution = resolve(spec.files)
    problems = Problems()
    problems.extend(resolution.errors)
    tree = InstanceTree(resolution, problems)
    written = [item for parsed in spec.files for item in parsed.file.items]
    roles = RoleExpander(tree, written)
    items = _name_properties(list(_expand_items(written, tree, roles)))
    uses = tuple(ComponentUse(used.component, use, used.prefix) for used, use in roles.uses.items())
    closed = frozenset(use.name.span for used, use in roles.uses.items() if _is_closed(used))
    idle_blocks = tuple(roles.check_placement())
    return _Common(tree, tuple(items), uses, closed, idle_blocks, tuple(roles.joint_members))


def _is_closed(instance: UsedComponent) -> bool:
    """Is it an instance of a standard component that cannot call the user's code?"""
    return instance.is_standard and not instance.members.list_own(ast.Callback | ast.Use)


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


def _expand_items(
    items: list[ast.Declaration], tree: InstanceTree, roles: RoleExpander
) -> Iterator[Any]:
    """Yield the declarations of a spec, with those of its instances and with unique names."""
    resolution = tree.resolution
    copier = Copier(tree, resolution)
    uses_by_role = assign_instances(items, tree, roles.aliases)
    for item in items:
        match item:
            case ast.ImportFile() | ast.Component() | ast.Model() | ast.Use():
                pass
            case _ if is_clock_library(item.span.source):
                yield Copier(tree, resolution, foreign=[resolution.top.table]).copy(item)
            case ast.Role():
                yield from roles.expand(item, copier, tuple(uses_by_role[item.name.text]))
            case ast.Procedure():
                yield _copy_procedure(item, tree)
            case ast.Guarantee() | ast.NoAnomaly():
                yield copy_guarantee(copier, item)
            case _:
                yield copier.copy(item)


def _copy_procedure(procedure: ast.Procedure, tree: InstanceTree) -> Any:
    """Copy a top-level procedure, which is checked among the members of the role that calls it."""
    members = tree.resolution.members
    every = (member for namesakes in members.values() for member in namesakes)
    variables = {member.name for member in every if isinstance(member.node, STATE)}
    parameters = {parameter.name.text for parameter in procedure.parameters}  # always found first
    copier = Copier(tree, tree.resolution, foreign=[members], avoided=variables - parameters)
    return copier.copy(procedure)


def _name_properties(items: list[Any]) -> list[Any]:
    """Put the role before the name of each property that an instance brings into several roles."""
    members = (member for item in items if isinstance(item, ast.Role) for member in item.members)
    properties = (member for member in members if isinstance(member, ast.Formula))
    copies = Counter(prop.name.text for prop in properties if "." in prop.name.text)

    def rename(role: ast.Role, member: ast.RoleMember) -> ast.RoleMember:
        if not isinstance(member, ast.Formula) or copies[member.name.text] < 2:
            return member
        name = replace(member.name, text=f"{role.name.text}.{member.name.text}")
        return replace(member, name=name)

    renamed = []
    for item in items:
        if isinstance(item, ast.Role):
            item = replace(item, members=tuple(rename(item, member) for member in item.members))
        renamed.append(item)
    return renamed


# ---------------------------------------------------------------- hosts
# Decides which roles get the instances that are declared outside the roles.


def assign_instances(
    items: Sequence[Node], tree: InstanceTree, aliases: TypeAliases
) -> dict[str, list[ast.Use]]:
    """Return the top-level instances of each role.

    A role gets those that it is passed to, or that it names, also in its components. All roles get one
    that a top-level procedure names, or that none of them needs.
    """
    uses = [item for item in items if isinstance(item, ast.Use)]
    uses_by_role: dict[str, list[ast.Use]] = defaultdict(list)
    if not uses:
        return uses_by_role

    in_procedures = _list_named((item for item in items if isinstance(item, ast.Procedure)), tree)
    roles = [item for item in items if isinstance(item, ast.Role)]
    names_by_role = {role.name.text: _list_named([role], tree) | in_procedures for role in roles}
    for instance in (tree.roots[use.name.text] for use in uses if use.name.text in tree.roots):
        for parameter in instance.component.type_parameters:
            argument = aliases.follow(instance, parameter)
            if argument in names_by_role:
                names_by_role[argument].add(instance.name)

    unneeded = {use.name.text for use in uses}
    for names in names_by_role.values():
        unneeded -= _add_needed(names, tree)
    for role, names in names_by_role.items():
        needed = _add_needed(names | unneeded, tree)
        uses_by_role[role] = [use for use in uses if use.name.text in needed]
    return uses_by_role


def _add_needed(names: set[str], tree: InstanceTree) -> set[str]:
    """Return the names of some instances, and of those that they mention or are joined to."""
    needed = set(names)
    waiting = [tree.roots[name] for name in names if name in tree.roots]
    while waiting:
        instance = waiting.pop()
        if len(instance.group) > 1:  # such as the tables of one database
            needed |= {joined.name for joined in instance.group}
        if not instance.is_standard:
            mentioned = _list_named(instance.component.members, tree) - needed
            needed |= mentioned
            waiting += (tree.roots[name] for name in mentioned if name in tree.roots)
            waiting += instance.children.values()
    return needed


def _list_named(code: Iterable[Node], tree: InstanceTree) -> set[str]:
    """Return the instances outside components that some code names."""
    named = set()
    for node in (node for part in code for node in inside(part)):
        reference = tree.resolution.references.get(id(node))
        if reference is None:
            continue
        for first in (*reference.instances, *reference.declarations)[:1]:
            if isinstance(first.node, ast.Use) and first.home is tree.resolution.top:
                named.add(first.name)
    return named
