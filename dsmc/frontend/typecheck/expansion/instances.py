"""Replaces each `use` by the members of its component, and each callback by a procedure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain, count
from typing import Any

from dsmc.base.diagnostics import Note, did_you_mean
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion.namespaces import PER_NODE, SHARED, Namespace, Project, kinds
from dsmc.frontend.typecheck.expansion.networks import assign_network, find_network
from dsmc.frontend.typecheck.expansion.renaming import Renamer
from dsmc.frontend.typecheck.expansion.threads import calls, mark_thread_counts
from dsmc.ir import names as ir_names
from dsmc.ir.names import ON_START, numbered

_JOINT = ast.Const | ast.Variable | ast.Function
#: The global declarations that record their instance.
_OWNED = ast.Variable | ast.Message
_HANDLED = "handled"
_CALLBACKS = kinds(ast.Callback)
#: Traces attribute these members of a hidden component to the callback that they call, or to the `use`.
_STEPS = ast.Handler | ast.Action | ast.Timeout | ast.Hook


def set_constants(
    project: Project, given: Iterable[ast.Const], user: Renamer, inner: Namespace, items: list[Any]
) -> list[Any]:
    """Return the expanded `items` of an import or an instance with the values that its user gives."""
    values: dict[str, ast.Expr] = {}
    for const in given:
        name = const.name
        entry = inner.find(name.text, kinds(ast.Const))
        if entry is None or not entry.name.startswith(inner.prefix):
            message = f"`{inner.prefix[:-1]}` has no constant `{name.text}`"
            help = did_you_mean(name.text, inner.list_names(kinds(ast.Const)))
            project.report_missing(name.text, name.span, message, help)
        elif entry.name in values:
            project.problems.add("D202", name.span, f"`{name.text}` is set more than once")
        elif const.value is None:
            project.problems.add("D401", name.span, f"`{name.text}` is given no value")
        else:
            values[entry.name] = user.rewrite(const.value)
    return [
        replace(item, value=values.get(item.name.text, item.value))
        if isinstance(item, ast.Const)
        else item
        for item in items
    ]


class RoleExpander:
    """Expands the roles of a spec."""

    def __init__(self, project: Project) -> None:
        self._project, self._problems = project, project.problems
        #: The first `use` of each instance, with expanded arguments.
        self.uses: dict[Namespace, ast.Use] = {}
        #: The role that is being expanded, its own members, and the global declarations of its instances.
        self._host, self._own = "", Namespace()
        self._shared: list[Any] = []
        self._common: tuple[ast.Use, ...] = ()

    def expand(
        self, role: ast.Role, outer: Renamer, common: tuple[ast.Use, ...]
    ) -> list[ast.Declaration]:
        """Return what the role's new instances declare globally, and then the role.

        The `common` instances are declared outside the roles.
        """
        self._common = common
        entry = outer.scope.find(role.name.text, lambda node: node is role)
        self._host, self._shared = entry.name if entry else role.name.text, []
        self._own = Namespace().enclose(role.members)
        for hook in _list_starts(role.members)[1:]:
            self._problems.add("D202", hook.span, "a role can have only one `on start`")
        members = list(self._expand_members((*common, *role.members), outer.enter(role.members)))
        return [*self._shared, outer.rewrite_fields(role, members=_merge_starts(members))]

    def _expand_members(self, members: tuple[Node, ...], user: Renamer) -> Iterator[Any]:
        handlers: dict[str, ast.Handler] = {}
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
        used = set(user.scope.list_names(kinds(PER_NODE)))
        for member in code:
            if not isinstance(member, ast.Use):
                yield user.rewrite_member(member)
            elif member.name.text in used:
                self._problems.add(
                    "D202", member.name.span, f"`{member.name.text}` is declared twice"
                )
            else:
                used.add(member.name.text)
                yield from self._instantiate(member, user, handlers)
        for name, handler in handlers.items() if not self._problems else ():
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
        roles = {"Node"}
        for space, items in self._project.items.items():
            roles.update(
                space.prefix + item.name.text for item in items if isinstance(item, ast.Role)
            )
        sides = [member.role for member in inner.component.members if isinstance(member, ast.Side)]

        arguments = self.uses[inner].arguments
        for parameter, argument in zip(inner.component.type_parameters, arguments, strict=False):
            if (
                parameter in sides
                and self._resolve_type(inner.prefix + parameter.text) not in roles
            ):
                return parameter.text, argument.span
        return None

    def _instantiate(
        self, use: ast.Use, user: Renamer, handlers: dict[str, ast.Handler]
    ) -> Iterator[Any]:
        """Yield the members that an instance adds to the role. Removes the `handlers` that it calls."""
        inner = user.space.find_namespace(use.name.text)
        if inner is None or inner.component is None or not self._declare_once(use, user, inner):
            return
        own = Renamer(self._project, inner, host=self._own)
        members = self._select_members(use, inner.component, inner)
        code = list(self._expand_members(tuple(m for m in members if not _CALLBACKS(m)), own))
        if _HANDLED in inner.component.span.text:  # most need no search
            names = (m.name.text for m in members if isinstance(m, ast.Callback))
            answers = {name: f"{use.name.text}.{name}" in handlers for name in names}
            code = [_answer_handled(member, answers) for member in code]
        mine, is_hidden = {member.span for member in members}, bool(_list_hidden(inner.component))
        code = [_hide(m, inner.component) if m.span in mine else m for m in code]
        buffered = [m.name for m in code if isinstance(m, ast.Variable) and m.storage == "buffered"]
        source = inner.component.span.text  # most have no `sync`, and need not be searched
        places: dict[str, Span] = {}
        for callback in (member for member in members if isinstance(member, ast.Callback)):
            handler = handlers.pop(f"{use.name.text}.{callback.name.text}", None)
            defined = self._define(
                self._restrict_sync(own.rewrite(callback), buffered), handler, use, user
            )
            places[defined.name.text] = (handler.pattern if handler else use.name).span
            yield replace(defined, is_callback=is_hidden)
        suffixes = chain([""], (f".{number}" for number in count(2)))
        for member in code:
            if is_hidden and member.span in mine and isinstance(member, _STEPS):
                called = (span for name, span in places.items() if calls(member, {name}))
                member = _relocate_step(member, next(called, self.uses[inner].name.span))
            if isinstance(member, ast.Process) and member.name is None:
                text = inner.member_prefix[:-1] + next(suffixes)
                member = replace(member, name=ast.Ident(text).at(use.name.span))
            yield self._restrict_sync(member, buffered) if "sync" in source else member

    def _declare_once(self, use: ast.Use, user: Renamer, inner: Namespace) -> bool:
        """Add the global declarations at the first `use`. Return False after an error."""
        component = inner.component
        assert component is not None
        found = user.space.find(use.component.text, kinds(ast.Component))
        constants = sorted(use.constants, key=lambda const: const.name.text)
        types = user.rewrite(use.arguments)
        expanded = replace(use, arguments=types, constants=tuple(constants))
        first = self.uses.setdefault(inner, expanded)
        is_same = (first.arguments, first.constants) == (expanded.arguments, expanded.constants)
        if found is None or found.node is not component or not is_same:
            self._problems.add(
                "D215",
                use.name.span,
                f"`{use.name.text}` is used with another component, or other arguments, elsewhere",
                help="roles share an instance by its name: make both lines equal, or rename one",
                notes=(Note(first.name.span, "first used here"),),
            )
            return False
        parameters = component.type_parameters
        if len(parameters) != len(use.arguments):
            wanted = f"<{', '.join(p.text for p in parameters)}>" if parameters else ""
            message = f"`{use.component.text}` has the wrong number of type arguments"
            help = f"it is declared as `{component.name.text}{wanted}`"
            self._problems.add("D216", use.component.span, message, help=help)
            return False
        if first is expanded:
            own = Renamer(self._project, inner)
            arguments = zip(own.rewrite(parameters), types, strict=True)
            self._shared += [ast.TypeAlias_(name, (), of).at(name.span) for name, of in arguments]
            shared = [own.rewrite(m) for m in component.members if isinstance(m, SHARED)]
            for member in inner.shared:
                made = _hide(own.rewrite(member), component)
                if isinstance(made, ast.FaultHandler) and _list_hidden(component):
                    made = replace(made, body=_relocate(made.body, use.name.span))
                shared.append(made)
            shared = [
                replace(m, instance=inner.prefix[:-1]) if isinstance(m, _OWNED) else m
                for m in shared
            ]
            self._check_hidden(inner, component)
            joint = {e.name for of in inner.entries.values() for e in of if e.home is not inner}
            shared = [m for m in shared if not (isinstance(m, _JOINT) and m.name.text in joint)]
            shared = assign_network(shared, find_network(self._project, inner))
            shared = mark_thread_counts(shared, component, inner.prefix[:-1])
            self._shared += set_constants(self._project, use.constants, user, inner, shared)
        return True

    def _check_hidden(self, inner: Namespace, component: ast.Component) -> None:
        known = inner.list_names(kinds(ast.Variable))
        for name in _list_hidden(component):
            if name.span.text not in known:
                message = f"`{component.name.text}` has no variable `{name.span.text}`"
                help = did_you_mean(name.span.text, known)
                self._project.report_missing(name.span.text, name.span, message, help)

    def _select_members(
        self, use: ast.Use, component: ast.Component, inner: Namespace
    ) -> list[Any]:
        """Return the members for this role."""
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
        sides = [f"`{m.role.text}`" for m in component.members if isinstance(m, ast.Side)]
        if sides and not members and not self._problems and use not in self._common:
            message = f"`{use.name.text}` has no code for the role `{self._host}`"
            help = f"pass the role as {' or '.join(sides)}"
            self._problems.add("D217", use.name.span, message, help=help)
        return members

    def _resolve_type(self, name: str) -> str:
        """Follow type parameters and aliases to the name of a role."""
        aliases = {
            inner.prefix + parameter.text: argument
            for inner, use in self.uses.items()
            if inner.component
            for parameter, argument in zip(
                inner.component.type_parameters, use.arguments, strict=False
            )
        }
        for space, items in self._project.items.items():
            declared = (item for item in items if isinstance(item, ast.TypeAlias_))
            for alias in map(Renamer(self._project, space).rewrite, declared):
                aliases[alias.name.text] = alias.type
        while isinstance(of := aliases.pop(name, None), ast.TypeName | ast.Name):
            name = of.name.text if isinstance(of, ast.TypeName) else of.ident.text
        return name

    def _define(
        self, callback: ast.Callback, handler: ast.Handler | None, use: ast.Use, user: Renamer
    ) -> ast.Procedure:
        """Return the procedure for an expanded callback: its handler, or else its default."""
        name, parameters = callback.name, callback.parameters
        form = f"on {use.name.text}.{name.span.text}({', '.join(p.name.span.text for p in parameters)})"
        default = ast.Procedure(name, parameters, callback.body or ast.Block(()), callback.result)
        if handler is None:
            if callback.body is None:
                message = f"`{use.name.text}` needs a handler for its callback `{name.span.text}`"
                notes = (Note(name.span, "declared here"),)
                help = self._suggest_role(callback, use, user.space) or f"add `{form} {{ … }}`"
                self._problems.add("D214", use.name.span, message, help=help, notes=notes)
            return default.at(callback.span)
        arguments = handler.pattern.arguments or (ast.Name(ast.Ident("_")),) * len(parameters)
        parts = [part for part in map(_read_names, arguments) if part]
        if not len(parts) == len(arguments) == len(parameters) or handler.sender or handler.when:
            message = "a callback's handler must take every call: it needs a name or `_` for each"
            message += " parameter, and cannot have `from` or `when`"
            help = f"write `{form}`, and test the values with `if` or `match`"
            self._problems.add("D214", handler.pattern.span, message, help=help)
            return default.at(callback.span)
        renamed, lets = [], []
        for parameter, part in zip(parameters, user.rewrite(tuple(parts)), strict=True):
            if isinstance(part, ast.TuplePattern):
                whole = ast.Ident(ir_names.own(parameter.name.span.text)).at(part.span)
                lets.append(ast.Let(part.items, ast.Name(whole).at(part.span)).at(part.span))
                part = whole
            renamed.append(replace(parameter, name=part))
        name = ast.Ident(name.text).at(handler.pattern.span)
        body, threads = user.rewrite((handler.body, handler.threads))
        body = replace(body, items=(*lets, *body.items))
        made = ast.Procedure(name, tuple(renamed), body, callback.result, threads=threads)
        return replace(made, is_handler=True, punctuality=handler.punctuality).at(handler.span)

    def _suggest_role(self, callback: ast.Callback, use: ast.Use, space: Namespace) -> str:
        """Return a hint if only this role gets a callback, but another role handles it."""
        inner, name = (
            space.find_namespace(use.name.text),
            f"{use.name.text}.{callback.name.span.text}",
        )
        assert inner is not None
        assert inner.component is not None
        sides = [
            side.role.text
            for side in inner.component.members
            if isinstance(side, ast.Side) and any(m.span == callback.span for m in side.members)
            if self._resolve_type(inner.prefix + side.role.text) == self._host
        ]
        roles = (item for item in self._project.items.get(space, ()) if isinstance(item, ast.Role))
        for role in roles if sides else ():
            if any(isinstance(m, ast.Handler) and m.pattern.message == name for m in role.members):
                place = [p.text for p in inner.component.type_parameters].index(sides[0]) + 1
                return (
                    f"`{role.name.text}` has this handler, so type argument {place} of"
                    f" `{use.component.text}` must be `{role.name.text}`, not `{self._host}`"
                )
        return ""

    def _restrict_sync(self, node: Any, buffered: list[ast.Ident]) -> Any:
        """A bare `sync` in a component covers its own variables and those of its nested instances."""
        if isinstance(node, tuple):
            return tuple(self._restrict_sync(part, buffered) for part in node)
        if isinstance(node, ast.Sync) and node.name is None:
            if not buffered:
                self._problems.add("D507", node.span, "the component has no buffered variable")
            each = tuple(ast.Sync(name).at(node.span) for name in buffered)
            return each[0] if len(each) == 1 else ast.Atomic(ast.Block(each)).at(node.span)
        if not isinstance(node, Node):
            return node
        return replace(
            node, **{f: self._restrict_sync(getattr(node, f), buffered) for f in node._fields}
        )


def _answer_handled(node: Any, answers: dict[str, bool]) -> Any:
    """Replace each `handled(f)` by whether the role has a handler for the callback `f`."""
    match node:
        case ast.Call(ast.Name(function), (ast.Name(name),)) if (
            function.span.text == _HANDLED and name.span.text in answers
        ):
            return ast.Truth(answers[name.span.text]).at(node.span)
        case tuple():
            return tuple(_answer_handled(part, answers) for part in node)
        case Node():
            parts = {f: _answer_handled(getattr(node, f), answers) for f in node._fields}
            return replace(node, **parts)
    return node


def _list_hidden(component: ast.Component) -> list[ast.Dotted]:
    return [name for m in component.members if isinstance(m, ast.Hide) for name in m.variables]


def _hide(member: Any, component: ast.Component) -> Any:
    """A `hide` line hides the variables that it names, and the code of all procedures."""
    hidden = [name.span.text for name in _list_hidden(component)]
    is_named = isinstance(member, ast.Variable) and member.name.span.text in hidden
    is_hidden = is_named or (hidden and isinstance(member, ast.Procedure))
    return replace(member, is_hidden=True) if is_hidden else member


def _relocate_step(step: Any, span: Span) -> Any:
    """Like `_relocate`. The thread count keeps its place, so that an error can name its constant."""
    moved = _relocate(step, span)
    if isinstance(step, ast.Handler | ast.Timeout):
        return replace(moved, threads=step.threads)
    return moved


def _relocate(node: Any, span: Span) -> Any:
    """Return the code as if all of it were written at `span`."""
    if isinstance(node, tuple):
        return tuple(_relocate(part, span) for part in node)
    if not isinstance(node, Node):
        return node
    return type(node)(*(_relocate(getattr(node, f), span) for f in node._fields)).at(span)


def _list_starts(members: Iterable[Node]) -> list[ast.Hook]:
    return [m for m in members if isinstance(m, ast.Hook) and m.event == "start"]


def _merge_starts(members: list[Any]) -> tuple[Any, ...]:
    """A node has one `on start`. It runs those of the role and its instances in the order of the text."""
    hooks = _list_starts(members)
    if len(hooks) < 2:
        return tuple(members)
    procedures, calls = [], []
    for number, hook in enumerate(hooks):
        name = ast.Ident(numbered(ON_START, number)).at(hook.span)
        procedure = ast.Procedure(name, (), hook.body, is_hook=True, punctuality=hook.punctuality)
        procedures.append(procedure.at(hook.span))
        call = ast.CallStatement(ast.Call(ast.Name(name), ()).at(hook.span)).at(hook.span)
        guarded = hook.when and ast.IfStatement(hook.when, ast.Block((call,)), None).at(hook.span)
        calls.append(guarded or call)
    merged = ast.Hook("start", None, ast.Block(tuple(calls))).at(hooks[-1].span)
    return (*(m for m in members if m not in hooks), *procedures, merged)


def _read_names(argument: Node) -> ast.Ident | ast.TuplePattern | None:
    """Return a name or a tuple of names as the pattern of a `let`; None for any other argument."""
    match argument:
        case ast.Name(name):
            return name
        case ast.TupleValue(items):
            parts = tuple(part for part in map(_read_names, items) if part)
            return ast.TuplePattern(parts).at(argument.span) if len(parts) == len(items) else None
    return None
