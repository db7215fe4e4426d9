"""Replaces each `use` by the members of its component, and each callback by a procedure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from dsmc.base.diagnostics import Note, did_you_mean
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion.aliases import TypeAliases
from dsmc.frontend.typecheck.expansion.copying import Copier
from dsmc.frontend.typecheck.expansion.intrinsics import ComponentCopier
from dsmc.frontend.typecheck.expansion.markers import BoundName, CaseName, JointMember
from dsmc.frontend.typecheck.expansion.threads import calls, mark_thread_counts
from dsmc.frontend.typecheck.expansion.tree import InstanceTree, UsedComponent
from dsmc.frontend.typecheck.resolver.namespaces import CALLED, STEPS, Namespace
from dsmc.ir.names import ON_START, name_stand_in, numbered

#: What a component declares once for all roles that use an instance.
_GLOBAL = ast.Definition | ast.History | ast.Guarantee | ast.NoAnomaly | ast.Assumption
_JOINT = ast.Const | ast.Variable
#: The global declarations that record their instance.
_OWNED = ast.Variable | ast.Message
_HANDLED = "handled"
#: Traces attribute these members of a hidden component to the callback that they call, or to the `use`.
_STEPS = ast.Handler | ast.Action | ast.Timeout | ast.Hook
#: The members of a role that are named like a word in a component's code, each with its kind.
_Namesakes = frozenset[tuple[str, type]]


class IdleBlock(NamedTuple):
    """A `role` block that its `argument` does not run, because that is no role or lacks the `use`."""

    use: ast.Use
    argument: str
    is_role: bool


class RoleExpander:
    """Expands the roles of a spec.

    In its methods, `inner` is an instance, and `user` copies the code around its `use`.
    """

    def __init__(self, tree: InstanceTree, items: list[ast.Declaration]) -> None:
        self._tree = tree
        self._problems = tree.problems
        self._items = items
        self._roles = {item.name.text for item in items if isinstance(item, ast.Role)}
        #: The copies of procedures and functions. See `_copy_member`.
        self._copies: dict[tuple[UsedComponent, int, _Namesakes], Node] = {}
        #: The first `use` of each instance, with expanded arguments.
        self.uses: dict[UsedComponent, ast.Use] = {}
        #: The expanded values that it gives to constants, which every other `use` must repeat.
        self._settings: dict[UsedComponent, list[ast.Const]] = {}
        self.joint_members: list[JointMember] = []
        self.aliases = TypeAliases(tree, items)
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
        self, role: ast.Role, user: Copier, common: tuple[ast.Use, ...]
    ) -> list[ast.Declaration]:
        """Return what the role's new instances declare globally, and then the role.

        The `common` instances are declared outside the roles.
        """
        self._common = common
        self._host = role.name.text
        (declaration,) = self._tree.resolution.references[id(role.name)].declarations
        self._host_members = declaration.members or Namespace()
        self._globals = []

        for hook in _list_starts(role.members)[1:]:
            self._problems.add("D202", hook.span, "a role can have only one `on start`")
        members = list(self._expand_members((*common, *role.members), user))
        return [*self._globals, user.copy_fields(role, members=_merge_starts(members))]

    def _expand_members(self, members: tuple[Node, ...], user: Copier) -> Iterator[Any]:
        """Yield the members of a role or component, with those of an instance in place of each `use`."""
        handlers: dict[str, ast.Handler] = {}  # those of callbacks, until an instance takes them
        code = []
        for member in members:
            if isinstance(member, ast.Handler) and _takes_callback(member, user):
                name = member.pattern.message
                if handlers.setdefault(name, member) is not member:
                    self._problems.add("D214", member.pattern.span, f"`{name}` has two handlers")
            else:
                code.append(member)

        taken_names = set()
        for member in code:
            if not isinstance(member, ast.Use):
                yield self._copy_member(member, user)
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

    def _copy_member(self, member: Node, copier: Copier) -> Node:
        """Roles share the copy of an instance's procedure or function, if it must avoid the same members.

        The kind of a member matters too: a call must be kept from a function, but not from a variable.
        """
        if copier.instance is None or not isinstance(member, ast.Procedure | ast.Function):
            return copier.copy(member)  # type: ignore[no-any-return]
        words = (node.text for node in inside(member) if isinstance(node, ast.Ident))
        table = self._host_members.table
        namesakes = (found for word in table.keys() & words for found in table[word])
        avoided = frozenset((found.name, type(found.node)) for found in namesakes)
        key = (copier.instance, id(member), avoided)
        if key not in self._copies:
            self._copies[key] = copier.copy(member)
        return self._copies[key]

    def _report_uncalled(self, name: str, handler: ast.Handler, user: Copier) -> None:
        """Report the handler of a callback that this role does not get."""
        inner = user.instances.get(name.rpartition(".")[0])
        if inner and (misfit := self._find_non_role(inner)):
            parameter, argument = misfit
            message = f"the argument `{parameter}` must be a role, and `{argument.text}` is not one"
            help = f"pass a role, such as `{self._host}`"
            self._problems.add("D214", argument, message, help=help)
        else:
            message = f"the role `{self._host}` has no callback `{name}`"
            help = "handle a callback next to its `use`, in the role for which it is declared"
            self._problems.add("D214", handler.pattern.span, message, help=help)

    def _find_non_role(self, inner: UsedComponent) -> tuple[str, Span] | None:
        """Return a parameter that has a `role` block, and its argument, if that is no role."""
        if inner not in self.uses:
            return None
        roles = {"Node", *self._roles}
        sides = [member.role for member in inner.component.members if isinstance(member, ast.Side)]

        arguments = self.uses[inner].arguments
        for parameter, argument in zip(inner.component.type_parameters, arguments, strict=False):
            if parameter in sides and self.aliases.follow(inner, parameter) not in roles:
                return parameter.text, argument.span
        return None

    def check_placement(self) -> Iterator[IdleBlock]:
        """Yield the `role` blocks that their argument has not got."""
        roles = self._roles
        for inner, use in self.uses.items():
            sides = [side.role for side in inner.component.members if isinstance(side, ast.Side)]
            pairs = zip(inner.component.type_parameters, use.arguments, strict=False)
            for parameter, argument in pairs:
                name = inner.prefix + parameter.text
                if parameter not in sides:
                    continue
                target = self.aliases.follow(inner, parameter)
                if target == "Node" and not inner.is_standard:
                    # A standard component is meant for only those of the nodes that use it.
                    left_out = sorted(roles - self._placed[name])
                    yield from (IdleBlock(use, role, is_role=True) for role in left_out)
                    continue
                if self._placed[name]:
                    continue
                is_role = target in roles
                yield IdleBlock(use, target if is_role else argument.span.text, is_role)

    def _instantiate(
        self, use: ast.Use, user: Copier, handlers: dict[str, ast.Handler]
    ) -> Iterator[Any]:
        """Yield the members that an instance adds to the role. Removes the `handlers` that it calls."""
        inner = user.instances.get(use.name.text)
        if inner is None or not self._declare_once(use, user, inner):
            return
        component = inner.component
        is_hidden = bool(_list_hidden(component))
        copier = ComponentCopier(self._tree, inner, self._host_members)
        members = self._select_members(use, component, inner)
        own_spans = {member.span for member in members}  # as opposed to those of nested instances
        callbacks = [member for member in members if isinstance(member, ast.Callback)]
        others = tuple(member for member in members if not isinstance(member, ast.Callback))

        code = list(self._expand_members(others, copier))
        if _HANDLED in component.span.text and not inner.members.find(_HANDLED, CALLED):
            names = [callback.name.text for callback in callbacks]
            answers = {inner.prefix + name: f"{use.name.text}.{name}" in handlers for name in names}
            code = [_answer_handled(member, answers) for member in code]
        code = [_hide(member, component) if member.span in own_spans else member for member in code]
        buffered = _list_buffered(code)

        callback_places: dict[str, Span] = {}
        for callback in callbacks:
            handler = handlers.pop(f"{use.name.text}.{callback.name.text}", None)
            expanded = self._restrict_sync(copier.copy(callback), buffered)
            procedure = self._define_callback(expanded, handler, use, user)
            callback_places[procedure.name.text] = (
                handler.pattern.span if handler else use.name.span
            )
            yield replace(procedure, is_callback=is_hidden)

        may_have_sync = "sync" in component.span.text
        neighbours = user.instance.members if user.instance else self._host_members
        has_namesake = bool(neighbours.find_own(use.name.text, STEPS))
        for member in _name_processes(code, inner, use.name.span, has_namesake=has_namesake):
            if is_hidden and member.span in own_spans and isinstance(member, _STEPS):
                member = _relocate_step(member, callback_places, default=self.uses[inner].name.span)
            yield self._restrict_sync(member, buffered) if may_have_sync else member

    def _declare_once(self, use: ast.Use, user: Copier, inner: UsedComponent) -> bool:
        """Check a `use`, and add the global declarations if it is the first. Return False after an error."""
        component = inner.component
        if user.instance:
            # Arguments and constants are global, so the members of this role must not change their names.
            user = ComponentCopier(self._tree, user.instance)
        constants = sorted(use.constants, key=lambda const: const.name.text)
        expanded = replace(use, arguments=user.copy(use.arguments), constants=tuple(constants))
        first = self.uses.setdefault(inner, expanded)
        # Equal text is not enough, because a name in it may mean a member of one of the roles.
        settings = [replace(const, value=user.copy(const.value)) for const in constants]
        first_settings = self._settings.setdefault(inner, settings)

        named = self._tree.resolution.references[id(use.component)].declarations
        has_same_component = bool(named) and named[0].node is component
        has_same_arguments = first.arguments == expanded.arguments and first_settings == settings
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

        if first is expanded:
            # Two `role` blocks may declare the instance, and only one of them be used.
            self.aliases.set_arguments(inner, expanded.arguments)
            declarations = self._expand_globals(expanded, component, inner)
            self._check_hidden(inner, component)
            self._globals += self._set_constants(use, user, inner, declarations)
        return True

    def _set_constants(
        self, use: ast.Use, user: Copier, inner: UsedComponent, items: list[Any]
    ) -> list[Any]:
        """Return the global declarations of an instance with the values that its `use` gives."""
        values: dict[str, ast.Expr] = {}
        for const in use.constants:
            name = const.name
            reference = user.get_reference(name)
            if reference is None or not reference.declarations:
                continue  # the resolver has reported it
            qualified = user.copy(name).text
            if not (reference.names(ast.Const) and qualified.startswith(inner.prefix)):
                self._problems.add(
                    "D212", name.span, f"`{inner.name}` has no constant `{name.text}`"
                )
            elif "." in name.text:
                message = f"a `use` cannot set `{name.text}`, the constant of a nested instance"
                help = (
                    f"set `{qualified}` in a model, or pass on a constant of `{use.component.text}`"
                )
                self._problems.add("D212", name.span, message, help=help)
            elif qualified in values:
                self._problems.add("D202", name.span, f"`{name.text}` is set more than once")
            elif const.value is None:
                self._problems.add("D401", name.span, f"`{name.text}` is given no value")
            else:
                values[qualified] = user.copy(const.value)

        changed = []
        for item in items:
            if isinstance(item, ast.Const):
                item = replace(item, value=values.get(item.name.text, item.value))
            changed.append(item)
        return changed

    def _expand_globals(
        self, use: ast.Use, component: ast.Component, inner: UsedComponent
    ) -> list[Any]:
        """Return what an instance declares once for all roles, starting with its type parameters."""
        copier = ComponentCopier(self._tree, inner)
        types: tuple[Any, ...] = use.arguments  # the parser cannot rule out expressions here
        arguments = zip(copier.copy(component.type_parameters), types, strict=True)
        items: list[Any] = [ast.TypeAlias_(name, (), of).at(name.span) for name, of in arguments]
        items += [copier.copy(item) for item in component.members if isinstance(item, _GLOBAL)]
        for shared in (member for member in component.members if isinstance(member, ast.Shared)):
            item = _hide(copier.copy(shared.member), component)
            if isinstance(item, ast.FaultHandler) and _list_hidden(component):
                item = replace(item, body=_relocate(item.body, use.name.span))
            items.append(item)

        own = []
        for item in items:
            if isinstance(item, _JOINT) and not item.name.text.startswith(inner.prefix):
                # The first instance of a group declares its joint members.
                if not inner.is_standard:
                    self.joint_members.append(JointMember(item).at(use.name.span))
                continue
            own.append(replace(item, instance=inner.name) if isinstance(item, _OWNED) else item)

        return mark_thread_counts(own, component, inner.name)

    def _check_hidden(self, inner: UsedComponent, component: ast.Component) -> None:
        """Report the names in a `hide` line that are no variables of the component."""
        known = [variable.name for variable in inner.members.list_own(ast.Variable)]
        for name in _list_hidden(component):
            if name.span.text not in known and not self._tree.resolution.is_broken(name.span.text):
                message = f"`{component.name.text}` has no variable `{name.span.text}`"
                help = did_you_mean(name.span.text, known)
                self._problems.add("D212", name.span, message, help=help)

    def _select_members(
        self, use: ast.Use, component: ast.Component, inner: UsedComponent
    ) -> list[Any]:
        """Return the members that each node of this role gets: the common ones and its `role` blocks."""
        members: list[Any] = []
        for member in component.members:
            if not isinstance(member, ast.Side):
                if not isinstance(member, _GLOBAL | ast.Shared | ast.Hide | ast.Joint):
                    members.append(member)
            elif member.role not in component.type_parameters:
                message = f"`{member.role.text}` is not a type parameter of `{component.name.text}`"
                self._problems.add("D217", member.role.span, message)
            elif self.aliases.follow(inner, member.role) in (self._host, "Node"):
                members += member.members
                self._placed[inner.prefix + member.role.text].add(self._host)

        sides = [f"`{side.role.text}`" for side in component.members if isinstance(side, ast.Side)]
        if sides and not members and not self._problems and use not in self._common:
            message = f"`{use.name.text}` has no code for the role `{self._host}`"
            help = f"pass the role as {' or '.join(sides)}"
            self._problems.add("D217", use.name.span, message, help=help)
        return members

    def _define_callback(
        self, callback: ast.Callback, handler: ast.Handler | None, use: ast.Use, user: Copier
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
            help = self._suggest_role(callback, use, user) or f"add `{form} {{ … }}`"
            self._problems.add("D214", use.name.span, message, help=help, notes=notes)

        default = callback.body or ast.Block(())
        return ast.Procedure(name, callback.parameters, default, callback.result).at(callback.span)

    def _suggest_role(self, callback: ast.Callback, use: ast.Use, user: Copier) -> str:
        """Return a hint if only this role gets a callback, but another role handles it."""
        position = self._find_side(user.instances[use.name.text], callback)
        if position is None or user.instance:
            return ""

        name = f"{use.name.text}.{callback.name.span.text}"
        roles = (item for item in self._items if isinstance(item, ast.Role))
        for role in roles:
            handlers = (member for member in role.members if isinstance(member, ast.Handler))
            if any(handler.pattern.message == name for handler in handlers):
                return (
                    f"`{role.name.text}` has this handler, so type argument {position + 1} of"
                    f" `{use.component.text}` must be `{role.name.text}`, not `{self._host}`"
                )
        return ""

    def _find_side(self, inner: UsedComponent, callback: ast.Callback) -> int | None:
        """Return the index of the type parameter whose `role` block gives this role a callback, if any."""
        sides = (member for member in inner.component.members if isinstance(member, ast.Side))
        for side in sides:
            has_callback = any(member.span == callback.span for member in side.members)
            if has_callback and self.aliases.follow(inner, side.role) == self._host:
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


def _takes_callback(handler: ast.Handler, copier: Copier) -> bool:
    reference = copier.get_reference(handler.pattern)
    return reference is not None and reference.names(ast.Callback)


def _read_parameters(handler: ast.Handler, count: int) -> tuple[Node, ...] | None:
    """Return the pattern for each of a callback's parameters, or None if the handler may refuse a call."""
    wildcards = (ast.Name(ast.Ident("_")),) * count
    arguments = handler.pattern.arguments or wildcards
    if len(arguments) != count or handler.sender or handler.when:
        return None
    patterns = tuple(pattern for pattern in map(_read_names, arguments) if pattern)
    return patterns if len(patterns) == count else None


def _convert_handler(
    handler: ast.Handler, patterns: tuple[Node, ...], callback: ast.Callback, user: Copier
) -> ast.Procedure:
    """Return the handler of a callback as a procedure. A `let` takes each tuple of names apart."""
    parameters = []
    lets = []
    for parameter, pattern in zip(callback.parameters, user.copy(patterns), strict=True):
        if isinstance(pattern, ast.TuplePattern):
            whole = ast.Ident(name_stand_in(parameter.name.span.text)).at(pattern.span)
            lets.append(ast.Let(pattern.items, ast.Name(whole).at(pattern.span)).at(pattern.span))
            parameters.append(replace(parameter, name=whole))
        else:
            parameters.append(replace(parameter, name=pattern))

    body = user.copy(handler.body)
    procedure = ast.Procedure(
        name=ast.Ident(callback.name.text).at(handler.pattern.span),
        parameters=tuple(parameters),
        body=replace(body, items=(*lets, *body.items)),
        result=callback.result,
        threads=user.copy(handler.threads),
        is_handler=True,
        punctuality=handler.punctuality,
    )
    return procedure.at(handler.span)


def _name_processes(
    members: list[Any], inner: UsedComponent, span: Span, *, has_namesake: bool
) -> Iterator[Any]:
    """Yield the members, with each unnamed process named after its instance: `rb`, `rb.2` and so on.

    The first is `rb.1` if an action or a timeout is called `rb`.
    """
    instance = inner.name
    number = 0
    for member in members:
        if isinstance(member, ast.Process) and member.name is None:
            number += 1
            text = instance if number == 1 and not has_namesake else f"{instance}.{number}"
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
            function.span.text == _HANDLED and name.text in answers
        ):
            return ast.Truth(answers[name.text]).at(node.span)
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
    """Return the code as if it were written at `span`.

    The names in a pattern or after `catch` stay, because their doubts depend on their text and their file.
    """
    if isinstance(node, tuple):
        return tuple(_relocate(part, span) for part in node)
    if not isinstance(node, Node) or isinstance(node, BoundName | CaseName):
        return node
    if isinstance(node, ast.Catch):
        return ast.Catch(node.errors, _relocate(node.body, span)).at(span)
    fields = [_relocate(getattr(node, field), span) for field in node._fields]
    return type(node)(*fields).at(span)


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
