"""Replaces each `use` by the members of its component, and each callback by a procedure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from dsmc.base.diagnostics import Note, did_you_mean
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion.namespaces import (
    PER_NODE,
    SHARED,
    Entry,
    Namespace,
    Project,
    kinds,
)
from dsmc.frontend.typecheck.expansion.networks import assign_network, find_network
from dsmc.frontend.typecheck.expansion.renaming import Renamer
from dsmc.frontend.typecheck.expansion.threads import calls, mark_thread_counts
from dsmc.ir import names as ir_names
from dsmc.ir.names import ON_START, numbered

_JOINT = ast.Const | ast.Variable | ast.Function
#: The global declarations that record their instance.
_OWNED = ast.Variable | ast.Message
_NAMED_TYPES = ast.TypeName | ast.GenericType
#: The members that have no effect unless other code names them, which is an error if they are missing.
_PASSIVE = ast.Variable | ast.Function | ast.Procedure
_HANDLED = "handled"
_CALLBACKS = kinds(ast.Callback)
#: Traces attribute these members of a hidden component to the callback that they call, or to the `use`.
_STEPS = ast.Handler | ast.Action | ast.Timeout | ast.Hook


class IdleBlock(NamedTuple):
    """A `role` block that its `argument` does not run, because that is no role or lacks the `use`."""

    use: ast.Use
    argument: str
    is_role: bool


def set_constants(
    project: Project, given: Iterable[ast.Const], user: Renamer, inner: Namespace, items: list[Any]
) -> list[Any]:
    """Return the expanded `items` of an import or an instance with the values that its user gives."""
    values: dict[str, ast.Expr] = {}
    for const in given:
        name = const.name
        entry = inner.find(name.text, kinds(ast.Const))
        if entry is None or not entry.name.startswith(inner.prefix):
            message = f"`{inner.name}` has no constant `{name.text}`"
            help = did_you_mean(name.text, inner.list_names(kinds(ast.Const)))
            project.report_missing(name.text, name.span, message, help)
        elif entry.name in values:
            project.problems.add("D202", name.span, f"`{name.text}` is set more than once")
        elif const.value is None:
            project.problems.add("D401", name.span, f"`{name.text}` is given no value")
        else:
            values[entry.name] = user.rewrite(const.value)

    changed = []
    for item in items:
        if isinstance(item, ast.Const):
            item = replace(item, value=values.get(item.name.text, item.value))
        changed.append(item)
    return changed


class RoleExpander:
    """Expands the roles of a spec.

    In its methods, `inner` is the namespace of an instance, and `user` renames the code around its `use`.
    """

    def __init__(self, project: Project) -> None:
        self._project = project
        self._problems = project.problems
        #: The first `use` of each instance, with expanded arguments.
        self.uses: dict[Namespace, ast.Use] = {}
        #: The instances that are declared outside the roles.
        self._outside: set[Namespace] = set()
        #: The roles that have got the `role` blocks of each type parameter, by its expanded name.
        self._placed: defaultdict[str, set[str]] = defaultdict(set)
        #: The name of the role that is being expanded, and its own members.
        self._host = ""
        self._host_members = Namespace()
        #: The global declarations of the instances that this role is the first to use.
        self._globals: list[Any] = []
        #: Its instances that are declared outside the roles.
        self._common: tuple[ast.Use, ...] = ()

    def expand(
        self, role: ast.Role, outer: Renamer, common: tuple[ast.Use, ...]
    ) -> list[ast.Declaration]:
        """Return what the role's new instances declare globally, and then the role.

        The `common` instances are declared outside the roles.
        """
        self._common = common
        entry = outer.scope.find(role.name.text, lambda node: node is role)
        self._host = entry.name if entry else role.name.text
        renamer = outer.enter(role.members)
        self._host_members = Namespace(entries=renamer.scope.entries)
        self._globals = []

        for hook in _list_starts(role.members)[1:]:
            self._problems.add("D202", hook.span, "a role can have only one `on start`")
        members = list(self._expand_members((*common, *role.members), renamer))
        members += _copy_renamed_functions(role, renamer)
        return [*self._globals, outer.rewrite_fields(role, members=_merge_starts(members))]

    def _expand_members(self, members: tuple[Node, ...], user: Renamer) -> Iterator[Any]:
        """Yield the members of a role or component, with those of an instance in place of each `use`."""
        handlers: dict[str, ast.Handler] = {}  # those of callbacks, until an instance takes them
        code = []
        for member in members:
            if isinstance(member, ast.Handler) and user.scope.find(
                member.pattern.message, _CALLBACKS
            ):
                name = member.pattern.message
                if handlers.setdefault(name, member) is not member:
                    self._problems.add("D214", member.pattern.span, f"`{name}` has two handlers")
            else:
                code.append(member)

        taken_names = set(user.scope.list_names(kinds(PER_NODE)))
        for member in code:
            if not isinstance(member, ast.Use):
                yield user.rewrite_member(member)
            elif member.name.text in taken_names:
                self._problems.add(
                    "D202", member.name.span, f"`{member.name.text}` is declared twice"
                )
            else:
                taken_names.add(member.name.text)
                yield from self._instantiate(member, user, handlers)

        if not self._problems:
            for name, handler in handlers.items():
                self._report_uncalled(name, handler, user)

    def _report_uncalled(self, name: str, handler: ast.Handler, user: Renamer) -> None:
        """Report the handler of a callback that this role does not get."""
        inner = user.space.find_namespace(name.rpartition(".")[0])
        if inner and (misfit := self._find_non_role(inner)):
            parameter, argument = misfit
            message = f"the argument `{parameter}` must be a role, and `{argument.text}` is not one"
            help = f"pass a role, such as `{self._host}`"
            self._problems.add("D214", argument, message, help=help)
        else:
            message = f"the role `{self._host}` has no callback `{name}`"
            help = "handle a callback next to its `use`, in the role for which it is declared"
            self._problems.add("D214", handler.pattern.span, message, help=help)

    def _find_non_role(self, inner: Namespace) -> tuple[str, Span] | None:
        """Return a parameter that has a `role` block, and its argument, if that is no role."""
        if inner.component is None or inner not in self.uses:
            return None
        roles = {"Node", *self._list_roles()}
        sides = [member.role for member in inner.component.members if isinstance(member, ast.Side)]

        arguments = self.uses[inner].arguments
        for parameter, argument in zip(inner.component.type_parameters, arguments, strict=False):
            if (
                parameter in sides
                and self._resolve_type(inner.prefix + parameter.text) not in roles
            ):
                return parameter.text, argument.span
        return None

    def _list_roles(self) -> Iterator[str]:
        for space, items in self._project.items.items():
            yield from (
                space.prefix + item.name.text for item in items if isinstance(item, ast.Role)
            )

    def check_placement(self) -> Iterator[IdleBlock]:
        """Yield the `role` blocks that their argument has not got. Report those that it cannot get."""
        roles = set(self._list_roles())
        for inner, use in self.uses.items():
            assert inner.component is not None
            sides = [side.role for side in inner.component.members if isinstance(side, ast.Side)]
            pairs = zip(inner.component.type_parameters, use.arguments, strict=False)
            for parameter, argument in pairs:
                name = inner.prefix + parameter.text
                if parameter not in sides:
                    continue
                target = self._resolve_type(name)
                if target == "Node" and not is_prelude(inner.component.span.source):
                    # A standard component is meant for only those of the nodes that use it.
                    left_out = sorted(roles - self._placed[name])
                    yield from (IdleBlock(use, role, is_role=True) for role in left_out)
                    continue
                if self._placed[name]:
                    continue
                is_role = target in roles
                is_out_of_reach = (
                    inner in self._outside if is_role else self._may_alias_role(target)
                )
                is_meant = is_out_of_reach and _has_steps(inner.component, parameter)
                if is_meant and not self._problems:
                    message = f"`{argument.span.text}` cannot get the code of `{use.name.text}`"
                    help = "pass a role by its own name, and not one of a named import"
                    self._problems.add("D217", argument.span, message, help=help)
                yield IdleBlock(use, target if is_role else argument.span.text, is_role)

    def _may_alias_role(self, name: str) -> bool:
        """Is it an alias that can stand for a role, unlike `type Maybe<T> = option<T>`?"""
        aliases = self._list_aliases()
        while alias := aliases.pop(name, None):  # removing each alias ends a cycle
            if not isinstance(alias.type, ast.GenericType):
                return True
            name = alias.type.name
        return False

    def _instantiate(
        self, use: ast.Use, user: Renamer, handlers: dict[str, ast.Handler]
    ) -> Iterator[Any]:
        """Yield the members that an instance adds to the role. Removes the `handlers` that it calls."""
        inner = user.space.find_namespace(use.name.text)
        if inner is None or inner.component is None or not self._declare_once(use, user, inner):
            return
        component = inner.component
        is_hidden = bool(_list_hidden(component))
        renamer = Renamer(self._project, inner, host=self._host_members)
        members = self._select_members(use, component, inner)
        own_spans = {member.span for member in members}  # as opposed to those of nested instances
        callbacks = [member for member in members if isinstance(member, ast.Callback)]
        others = tuple(member for member in members if not isinstance(member, ast.Callback))

        code = list(self._expand_members(others, renamer))
        if _HANDLED in component.span.text:  # most components need no search
            names = [callback.name.text for callback in callbacks]
            answers = {name: f"{use.name.text}.{name}" in handlers for name in names}
            code = [_answer_handled(member, answers) for member in code]
        code = [_hide(member, component) if member.span in own_spans else member for member in code]
        buffered = _list_buffered(code)

        callback_places: dict[str, Span] = {}
        for callback in callbacks:
            handler = handlers.pop(f"{use.name.text}.{callback.name.text}", None)
            expanded = self._restrict_sync(renamer.rewrite(callback), buffered)
            procedure = self._define_callback(expanded, handler, use, user)
            callback_places[procedure.name.text] = (
                handler.pattern.span if handler else use.name.span
            )
            yield replace(procedure, is_callback=is_hidden)

        may_have_sync = "sync" in component.span.text
        for member in _name_processes(code, inner, use.name.span):
            if is_hidden and member.span in own_spans and isinstance(member, _STEPS):
                member = _relocate_step(member, callback_places, default=self.uses[inner].name.span)
            yield self._restrict_sync(member, buffered) if may_have_sync else member

    def _declare_once(self, use: ast.Use, user: Renamer, inner: Namespace) -> bool:
        """Check a `use`, and add the global declarations if it is the first. Return False after an error."""
        component = inner.component
        assert component is not None
        constants = sorted(use.constants, key=lambda const: const.name.text)
        expanded = replace(use, arguments=user.rewrite(use.arguments), constants=tuple(constants))
        first = self.uses.setdefault(inner, expanded)

        named = user.space.find(use.component.text, kinds(ast.Component))
        has_same_component = named is not None and named.node is component
        has_same_arguments = (
            first.arguments == expanded.arguments and first.constants == expanded.constants
        )
        if not (has_same_component and has_same_arguments):
            self._problems.add(
                "D215",
                use.name.span,
                f"`{use.name.text}` is used with another component, or other arguments, elsewhere",
                help="roles share an instance by its name: make both lines equal, or rename one",
                notes=(Note(first.name.span, "first used here"),),
            )
            return False

        parameters = [parameter.text for parameter in component.type_parameters]
        if len(parameters) != len(use.arguments):
            wanted = f"<{', '.join(parameters)}>" if parameters else ""
            message = f"`{use.component.text}` has the wrong number of type arguments"
            help = f"it is declared as `{component.name.text}{wanted}`"
            self._problems.add("D216", use.component.span, message, help=help)
            return False

        if use in self._common:
            self._outside.add(inner)
        if first is expanded:
            declarations = self._expand_globals(expanded, component, inner)
            self._check_hidden(inner, component)
            self._globals += set_constants(self._project, use.constants, user, inner, declarations)
        return True

    def _expand_globals(
        self, use: ast.Use, component: ast.Component, inner: Namespace
    ) -> list[Any]:
        """Return what an instance declares once for all roles, starting with its type parameters."""
        renamer = Renamer(self._project, inner)
        types: tuple[Any, ...] = use.arguments  # the parser cannot rule out expressions here
        arguments = zip(renamer.rewrite(component.type_parameters), types, strict=True)
        items: list[Any] = [ast.TypeAlias_(name, (), of).at(name.span) for name, of in arguments]
        items += [renamer.rewrite(item) for item in component.members if isinstance(item, SHARED)]
        for member in inner.shared:
            item = _hide(renamer.rewrite(member), component)
            if isinstance(item, ast.FaultHandler) and _list_hidden(component):
                item = replace(item, body=_relocate(item.body, use.name.span))
            items.append(item)

        # The first instance of a group declares its joint members.
        entries = (entry for namesakes in inner.entries.values() for entry in namesakes)
        joint = {entry.name for entry in entries if entry.home is not inner}
        own = []
        for item in items:
            if isinstance(item, _JOINT) and item.name.text in joint:
                continue
            own.append(replace(item, instance=inner.name) if isinstance(item, _OWNED) else item)

        own += map(self._copy_function, inner.list_copied_functions())
        own = assign_network(own, find_network(self._project, inner))
        return mark_thread_counts(own, component, inner.name)

    def _copy_function(self, entry: Entry) -> ast.Function:
        """Return a top-level function under the name that an instance has for it."""
        project = self._project
        scope = project.prelude_scope if project.is_in_prelude(entry.node) else None
        function: ast.Function = Renamer(project, entry.home, scope).rewrite(entry.node)
        return replace(function, name=replace(function.name, text=entry.name))

    def _check_hidden(self, inner: Namespace, component: ast.Component) -> None:
        """Report the names in a `hide` line that are no variables of the component."""
        known = inner.list_names(kinds(ast.Variable))
        for name in _list_hidden(component):
            if name.span.text not in known:
                message = f"`{component.name.text}` has no variable `{name.span.text}`"
                help = did_you_mean(name.span.text, known)
                self._project.report_missing(name.span.text, name.span, message, help)

    def _select_members(
        self, use: ast.Use, component: ast.Component, inner: Namespace
    ) -> list[Any]:
        """Return the members that each node of this role gets: the common ones and its `role` blocks."""
        members: list[Any] = []
        for member in component.members:
            if not isinstance(member, ast.Side):
                if not isinstance(member, SHARED | ast.Shared | ast.Hide | ast.Joint):
                    members.append(member)
            elif member.role not in component.type_parameters:
                message = f"`{member.role.text}` is not a type parameter of `{component.name.text}`"
                self._problems.add("D217", member.role.span, message)
            elif self._resolve_type(inner.prefix + member.role.text) in (self._host, "Node"):
                members += member.members
                self._placed[inner.prefix + member.role.text].add(self._host)

        sides = [f"`{side.role.text}`" for side in component.members if isinstance(side, ast.Side)]
        if sides and not members and not self._problems and use not in self._common:
            message = f"`{use.name.text}` has no code for the role `{self._host}`"
            help = f"pass the role as {' or '.join(sides)}"
            self._problems.add("D217", use.name.span, message, help=help)
        return members

    def _resolve_type(self, name: str) -> str:
        """Follow type parameters and aliases to the name of a role. Stop at an alias with parameters."""
        aliases: dict[str, Node] = {
            text: alias.type for text, alias in self._list_aliases().items() if not alias.parameters
        }
        for inner, use in self.uses.items():
            parameters = inner.component.type_parameters if inner.component else ()
            for parameter, argument in zip(parameters, use.arguments, strict=False):
                aliases[inner.prefix + parameter.text] = argument

        while True:
            match aliases.pop(name, None):  # removing each alias ends a cycle
                case ast.TypeName(target) | ast.Name(target):
                    name = target.text
                case ast.GenericType(generic):
                    return generic
                case _:
                    return name

    def _list_aliases(self) -> dict[str, ast.TypeAlias_]:
        """Return the expanded aliases of the files and the instances so far that could stand for a role."""
        declarations: dict[Namespace, Iterable[Node]] = {**self._project.items}
        declarations |= {inner: inner.component.members for inner in self.uses if inner.component}
        aliases = {}
        for space, items in declarations.items():
            declared = (item for item in items if isinstance(item, ast.TypeAlias_))
            named = (item for item in declared if isinstance(item.type, _NAMED_TYPES))
            for alias in map(Renamer(self._project, space).rewrite, named):
                aliases[alias.name.text] = alias
        return aliases

    def _define_callback(
        self, callback: ast.Callback, handler: ast.Handler | None, use: ast.Use, user: Renamer
    ) -> ast.Procedure:
        """Return the procedure for an expanded callback: its handler, or else its default."""
        name = callback.name
        parameters = ", ".join(parameter.name.span.text for parameter in callback.parameters)
        form = f"on {use.name.text}.{name.span.text}({parameters})"
        if handler is not None:
            patterns = _read_parameters(handler, len(callback.parameters))
            if patterns is not None:
                return _convert_handler(handler, patterns, callback, user)
            message = "a callback's handler must take every call: it needs a name or `_` for each"
            message += " parameter, and cannot have `from` or `when`"
            help = f"write `{form}`, and test the values with `if` or `match`"
            self._problems.add("D214", handler.pattern.span, message, help=help)
        elif callback.body is None:
            message = f"`{use.name.text}` needs a handler for its callback `{name.span.text}`"
            notes = (Note(name.span, "declared here"),)
            help = self._suggest_role(callback, use, user.space) or f"add `{form} {{ … }}`"
            self._problems.add("D214", use.name.span, message, help=help, notes=notes)

        default = callback.body or ast.Block(())
        return ast.Procedure(name, callback.parameters, default, callback.result).at(callback.span)

    def _suggest_role(self, callback: ast.Callback, use: ast.Use, space: Namespace) -> str:
        """Return a hint if only this role gets a callback, but another role handles it."""
        inner = space.find_namespace(use.name.text)
        assert inner is not None
        position = self._find_side(inner, callback)
        if position is None:
            return ""

        name = f"{use.name.text}.{callback.name.span.text}"
        roles = (item for item in self._project.items.get(space, ()) if isinstance(item, ast.Role))
        for role in roles:
            handlers = (member for member in role.members if isinstance(member, ast.Handler))
            if any(handler.pattern.message == name for handler in handlers):
                return (
                    f"`{role.name.text}` has this handler, so type argument {position + 1} of"
                    f" `{use.component.text}` must be `{role.name.text}`, not `{self._host}`"
                )
        return ""

    def _find_side(self, inner: Namespace, callback: ast.Callback) -> int | None:
        """Return the index of the type parameter whose `role` block gives this role a callback, if any."""
        assert inner.component is not None
        sides = (member for member in inner.component.members if isinstance(member, ast.Side))
        for side in sides:
            has_callback = any(member.span == callback.span for member in side.members)
            if has_callback and self._resolve_type(inner.prefix + side.role.text) == self._host:
                return inner.component.type_parameters.index(side.role)
        return None

    def _restrict_sync(self, node: Any, buffered: list[ast.Ident]) -> Any:
        """Replace each bare `sync` in a component by one for each of its own `buffered` variables."""
        if not (isinstance(node, ast.Sync) and node.name is None):
            return _map_children(node, lambda child: self._restrict_sync(child, buffered))
        if not buffered:
            self._problems.add("D507", node.span, "the component has no buffered variable")
        syncs = tuple(ast.Sync(name).at(node.span) for name in buffered)
        return syncs[0] if len(syncs) == 1 else ast.Atomic(ast.Block(syncs)).at(node.span)


def _has_steps(component: ast.Component, parameter: ast.Ident) -> bool:
    """Do the `role` blocks of a type parameter have anything that acts without being named by other code?"""
    sides = (side for side in component.members if isinstance(side, ast.Side))
    members = (member for side in sides if side.role == parameter for member in side.members)
    return not all(isinstance(member, _PASSIVE) for member in members)


def _copy_renamed_functions(role: ast.Role, renamer: Renamer) -> Iterator[ast.Function]:
    """Yield the role's functions that `enclose` renames, under the names by which an importer calls them."""
    for member in role.members:
        if isinstance(member, ast.Function):
            entries = renamer.scope.entries[member.name.text]
            if entries[0].name != member.name.text:
                yield replace(renamer.rewrite(member), name=member.name)


def _read_parameters(handler: ast.Handler, count: int) -> tuple[Node, ...] | None:
    """Return the pattern for each of a callback's parameters, or None if the handler may refuse a call."""
    wildcards = (ast.Name(ast.Ident("_")),) * count
    arguments = handler.pattern.arguments or wildcards
    if len(arguments) != count or handler.sender or handler.when:
        return None
    patterns = tuple(pattern for pattern in map(_read_names, arguments) if pattern)
    return patterns if len(patterns) == count else None


def _convert_handler(
    handler: ast.Handler, patterns: tuple[Node, ...], callback: ast.Callback, user: Renamer
) -> ast.Procedure:
    """Return the handler of a callback as a procedure. A `let` takes each tuple of names apart."""
    parameters = []
    lets = []
    for parameter, pattern in zip(callback.parameters, user.rewrite(patterns), strict=True):
        if isinstance(pattern, ast.TuplePattern):
            whole = ast.Ident(ir_names.own(parameter.name.span.text)).at(pattern.span)
            lets.append(ast.Let(pattern.items, ast.Name(whole).at(pattern.span)).at(pattern.span))
            parameters.append(replace(parameter, name=whole))
        else:
            parameters.append(replace(parameter, name=pattern))

    body = user.rewrite(handler.body)
    procedure = ast.Procedure(
        name=ast.Ident(callback.name.text).at(handler.pattern.span),
        parameters=tuple(parameters),
        body=replace(body, items=(*lets, *body.items)),
        result=callback.result,
        threads=user.rewrite(handler.threads),
        is_handler=True,
        punctuality=handler.punctuality,
    )
    return procedure.at(handler.span)


def _name_processes(members: list[Any], inner: Namespace, span: Span) -> Iterator[Any]:
    """Yield the members, with each unnamed process named after its instance: `rb`, `rb.2` and so on."""
    instance = inner.member_prefix.removesuffix(".")
    number = 0
    for member in members:
        if isinstance(member, ast.Process) and member.name is None:
            number += 1
            text = instance if number == 1 else f"{instance}.{number}"
            member = replace(member, name=ast.Ident(text).at(span))
        yield member


def _map_children(node: Any, change: Callable[[Any], Any]) -> Any:
    """Apply a function to each field of a node, or to each item of a tuple."""
    if isinstance(node, tuple):
        return tuple(change(item) for item in node)
    if isinstance(node, Node):
        return replace(node, **{field: change(getattr(node, field)) for field in node._fields})
    return node


def _answer_handled(node: Any, answers: dict[str, bool]) -> Any:
    """Replace each `handled(f)` by whether the role has a handler for the callback `f`."""
    match node:
        case ast.Call(ast.Name(function), (ast.Name(name),)) if (
            function.span.text == _HANDLED and name.span.text in answers
        ):
            return ast.Truth(answers[name.span.text]).at(node.span)
    return _map_children(node, lambda child: _answer_handled(child, answers))


def _list_buffered(members: Iterable[Node]) -> list[ast.Ident]:
    variables = (member for member in members if isinstance(member, ast.Variable))
    return [variable.name for variable in variables if variable.storage == "buffered"]


def _list_hidden(component: ast.Component) -> list[ast.Dotted]:
    lines = (member for member in component.members if isinstance(member, ast.Hide))
    return [name for line in lines for name in line.variables]


def _hide(member: Any, component: ast.Component) -> Any:
    """A `hide` line hides the variables that it names, and the code of all procedures."""
    hidden = [name.span.text for name in _list_hidden(component)]
    is_named = isinstance(member, ast.Variable) and member.name.span.text in hidden
    is_hidden = is_named or (hidden and isinstance(member, ast.Procedure))
    return replace(member, is_hidden=True) if is_hidden else member


def _relocate_step(step: Any, callback_places: dict[str, Span], default: Span) -> Any:
    """Move a hidden step to the place of the first callback that it calls, so that traces point there."""
    called = (span for name, span in callback_places.items() if calls(step, {name}))
    moved = _relocate(step, next(called, default))
    if isinstance(step, ast.Handler | ast.Timeout):
        # The thread count keeps its place, so that an error can name its constant.
        return replace(moved, threads=step.threads)
    return moved


def _relocate(node: Any, span: Span) -> Any:
    """Return the code as if all of it were written at `span`."""
    if isinstance(node, tuple):
        return tuple(_relocate(part, span) for part in node)
    if not isinstance(node, Node):
        return node
    fields = [_relocate(getattr(node, field), span) for field in node._fields]
    moved = type(node)(*fields).at(span)
    return _restore_callee(moved, node.function) if isinstance(node, ast.Call) else moved


def _restore_callee(moved: Any, callee: ast.Expr) -> Any:
    """Keep the name of a built-in method in the library, where no function of the user can hide it."""
    match callee:
        case ast.Member(_, name) if is_prelude(name.span.source) and "." not in name.text:
            return replace(moved, function=replace(moved.function, name=name))
    return moved


def _list_starts(members: Iterable[Node]) -> list[ast.Hook]:
    return [
        member for member in members if isinstance(member, ast.Hook) and member.event == "start"
    ]


def _merge_starts(members: list[Any]) -> tuple[Any, ...]:
    """Replace the `on start` hooks of a role and its instances by one, which calls them in order."""
    hooks = _list_starts(members)
    if len(hooks) < 2:
        return tuple(members)

    procedures = []
    statements = []
    for number, hook in enumerate(hooks):
        name = ast.Ident(numbered(ON_START, number)).at(hook.span)
        procedure = ast.Procedure(name, (), hook.body, is_hook=True, punctuality=hook.punctuality)
        procedures.append(procedure.at(hook.span))
        call = ast.CallStatement(ast.Call(ast.Name(name), ()).at(hook.span)).at(hook.span)
        guarded = hook.when and ast.IfStatement(hook.when, ast.Block((call,)), None).at(hook.span)
        statements.append(guarded or call)

    merged = ast.Hook("start", when=None, body=ast.Block(tuple(statements))).at(hooks[-1].span)
    others = [member for member in members if member not in hooks]
    return (*others, *procedures, merged)


def _read_names(argument: Node) -> ast.Ident | ast.TuplePattern | None:
    """Return a name or a tuple of names as the pattern of a `let`; None for any other argument."""
    match argument:
        case ast.Name(name):
            return name
        case ast.TupleValue(items):
            parts = tuple(part for part in map(_read_names, items) if part)
            return ast.TuplePattern(parts).at(argument.span) if len(parts) == len(items) else None
    return None
