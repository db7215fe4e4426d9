"""Rewrites syntax with the expanded names. Every node keeps its place in the source.

A name is renamed wherever it occurs in a namespace, as a local too, so no scopes need to be known.
A name that the namespace does not declare is kept, unless the importer or the role has one like it,
which would capture it. Then it gets a suffix that traces do not show. No declaration has such a name,
so it is a local or a built-in. Members of roles must keep their names, and are marked instead.
"""

from __future__ import annotations

from functools import reduce
from typing import Any

from dsmc.base.diagnostics import Note, did_you_mean
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion.interfaces import describe_operations, is_public
from dsmc.frontend.typecheck.expansion.namespaces import (
    NAMESPACES,
    PER_NODE,
    Entry,
    Filter,
    Namespace,
    Project,
    Renamed,
    kinds,
    list_members,
)
from dsmc.frontend.typecheck.traffic import inside
from dsmc.histories.declarations import judges_recoveries
from dsmc.ir.faults import FAULTS, MUTATE, Takes
from dsmc.ir.names import THREAD, THREAD_TYPE, numbered, written

#: A type parameter is declared by an `Ident`.
_TYPES = ast.Enum | ast.Symbols | ast.Record | ast.TypeAlias_ | ast.Role | ast.Object | ast.Ident
_STATE = ast.Variable | ast.Clock
_VALUES = kinds(_TYPES | _STATE | ast.Const | ast.Message | ast.Variant | ast.History | ast.Process)
_FUNCTIONS = kinds(ast.Function)
_PROCEDURES = kinds(ast.Procedure | ast.Callback | ast.Function)
_MESSAGES = kinds(ast.Message)
_HANDLED = kinds(ast.Message | ast.Callback)
_CONSTRUCTORS = kinds(ast.Message | ast.Variant | ast.Record)
_STEPS = kinds(ast.Action | ast.Timeout | ast.Role | ast.Message)
_FAULT_TARGETS = kinds(
    ast.Role | ast.Message | ast.Labelled | ast.Const | ast.Action | ast.Timeout | ast.Use
)
#: Nodes whose `name` is a local or a reference. Any other declares a name or selects a field.
_REFERRING = (ast.Pick | ast.ForStatement | ast.LocalVariable | ast.LocalValue | ast.Param) | (
    ast.Answer | ast.Sender | ast.SomethingPattern | ast.TypeName | ast.Sync
)
#: The built-in members of a node that a variable of its role may hide.
_OF_EVERY_NODE = ("finished", "index")
_RECORD = "transaction.record_"


class FieldOrVariable(ast.Ident):
    """The `x` of `e.x` in a component: its `variable` if `e` is a node, and else a field."""

    variable: str


class MemberName(ast.Ident):
    """A method, or a variable or process of a role, in code that cannot see its top-level namesake."""


class UndecidedName(ast.Ident):
    """A name that means a variable of the node or a field of the message, if there is one as `written`."""

    written: str


class TransactionCall(ast.Call):
    """`transaction.KIND(…)` in a component."""

    kind: str
    instance: str


class DatabaseName(ast.Name):
    """The argument of a guarantee that names a `Database`. It has the name of the first joined table."""


class RecordingBlock(ast.IfStatement):
    """`if transaction.is_recorded { … }` in the `Database`."""

    database: str


class RecordCall(ast.Call):
    """`transaction.record_METHOD(…)` in a table of the `Database`."""

    method: str
    database: str
    table: str


class RenumberCall(ast.Call):
    """`renumber(Request, Reply, number)` in a standard component."""


class TimeoutCall(ast.Call):
    """`count_timeout(Request, number, BUDGET)` in a standard component."""


def _is_called(node: Node) -> bool:
    """Can an expression call this declaration?"""
    if isinstance(node, ast.Procedure | ast.Callback):
        return node.result is not None
    return isinstance(node, ast.Function | ast.Message | ast.Record | ast.Variant)


def _read_path(e: Node) -> str:
    """Return the text of `a.b.c`; empty for any other expression."""
    match e:
        case ast.Name(ident):
            return ident.text
        case ast.Member(of, name) if qualifier := _read_path(of):
            return f"{qualifier}.{name.text}"
    return ""


def _suggest_member(inner: Namespace, qualifier: str, member: str, *, is_message: bool) -> str:
    """Return the hint for `qualifier.member`, where the import or instance lacks that member."""
    known = inner.list_names(_HANDLED) if is_message else list(inner.entries)
    if inner.component:
        known = [name for name in known if is_public(inner.component, name)]
    if hint := did_you_mean(member, known):
        return hint.replace("`", f"`{qualifier}.", 1)
    if inner.component and not is_message:
        return describe_operations(inner.component, qualifier)
    return ""


def _has_variant(enum: ast.Enum, name: str) -> bool:
    return any(member.name.text == name for member in enum.members)


def _name_variant(enum: ast.Enum, home: Namespace, name: str) -> str:
    """Return the expanded name of an enum's member. Other enums may have one with the same name."""
    for entry in home.entries.get(name, ()):
        if any(entry.node is member for member in enum.members):
            return entry.name
    return home.prefix + name


class Renamer:
    """Renames the code of one namespace. `scope` adds the members of the enclosing role.

    In a component, `host` has the members of the role, which the code must not see.
    """

    def __init__(
        self,
        project: Project,
        space: Namespace,
        scope: Namespace | None = None,
        host: Namespace | None = None,
    ) -> None:
        self._project = project
        self.space = space
        self.scope = scope or space
        self._host = host or Namespace()
        #: The names that were looked for in the host.
        self._host_lookups: set[str] = set()

    def enter(self, members: tuple[Node, ...]) -> Renamer:
        """Return the renamer for the code of a role or an object."""
        return Renamer(self._project, self.space, self.scope.enclose(members))

    def rewrite_member(self, member: Node) -> Any:
        """Return a member with expanded names.

        The roles that use an instance share its procedures and functions, unless a role has a name that
        occurs in them.
        """
        if not (self.space.component and isinstance(member, ast.Procedure | ast.Function)):
            return self.rewrite(member)
        cached = self.space.renamed.get(id(member))
        if cached and cached.names.isdisjoint(self._host.entries):
            return cached.member

        # `rewrite` adds each name that it looks up in the role to this set.
        self._host_lookups = set()
        renamed = self.rewrite(member)
        if self._host_lookups.isdisjoint(self._host.entries):
            self.space.renamed[id(member)] = Renamed(renamed, frozenset(self._host_lookups))
        return renamed

    def _is_in_host(self, name: str) -> bool:
        self._host_lookups.add(name)
        return name in self._host.entries

    def rewrite(self, node: Any) -> Any:
        """Return a node, or a tuple of nodes, with expanded names."""
        if not isinstance(node, Node):
            return tuple(map(self.rewrite, node)) if isinstance(node, tuple) else node
        match node:
            case ast.Ident():
                return self._rename(node, _VALUES)
            case ast.Member():
                return self._rewrite_dotted(node, _VALUES)
            case ast.Call(ast.Name(ast.Ident("enabled")), (_,)) if not self.scope.find(
                "enabled", _FUNCTIONS
            ):
                return self._rewrite_enabled(node)
            case ast.CallStatement(call) if calls := self._call_each(call):
                block = ast.Block(tuple(ast.CallStatement(each).at(node.span) for each in calls))
                return ast.Atomic(block.at(node.span)).at(node.span)
            case ast.Call() if calls := self._call_each(node):
                return ast.SeqValue(calls).at(node.span)
            case ast.IfStatement(condition, then, None) if self._is_recording_test(condition):
                database = self.space.group_name
                return RecordingBlock(condition, self.rewrite(then), None, database).at(node.span)
            case ast.Object(members=members):
                return self.enter(members).rewrite_fields(node)
        return self.rewrite_fields(node, **self._rewrite_special(node))

    def rewrite_fields(self, node: Any, **given: Any) -> Any:
        """Return the node with the `given` fields, and the others rewritten."""
        name = getattr(node, "name", None)
        if isinstance(name, ast.Ident) and not isinstance(node, _REFERRING):
            # The node may declare this name. Otherwise it selects a field, which keeps its name.
            entry = self.scope.find(name.text, lambda declared: declared is node)
            given.setdefault("name", replace(name, text=entry.name) if entry else name)
            if isinstance(node, ast.Process) and self._is_contested_member(name.text):
                given["name"] = MemberName(name.text).at(name.span)
        values = [
            given[field] if field in given else self.rewrite(getattr(node, field))
            for field in node._fields
        ]
        return type(node)(*values).at(node.span)

    def _rewrite_special(self, node: Node) -> dict[str, Any]:
        """Return new values for those fields of a node that `rewrite` would get wrong.

        It takes every name for that of a value. These fields have a keyword, which stays as it is, or the
        name of something else, such as a message or a label. Some record the enclosing instance.
        """
        span = node.span
        match node:
            case ast.Message(fields=fields, options=options):
                return {"fields": self._rewrite_field_types(fields), "options": options}
            case ast.Record() | ast.Variant() | ast.EventDeclaration():
                return {"fields": self._rewrite_field_types(node.fields)}
            case ast.AssertStatement() if self.space.component:
                return {"component": f"{self.space.component.name.text} {self.space.name}"}
            case ast.Procedure() if self.space.group:
                return {"instance": self.space.group_name}
            case ast.OnCommit(ast.Ident() as name):
                inner = self.scope.find_namespace(name.text)
                text = inner.group_name if inner and inner.group else name.text
                return {"instance": replace(name, text=text)}
            case ast.Delay(word):
                return {"word": word}
            case ast.Network(kind):
                return {"kind": kind}
            case ast.Servers(roles):
                return {"roles": tuple(self._qualify(role, kinds(ast.Role)) for role in roles)}
            case ast.Mapped(variable):
                return {"variable": variable}
            case ast.Hide(variables):
                return {"variables": variables}
            case ast.CallStatement(ast.Call() as call):
                return {"call": self._rewrite_statement_call(call, span)}
            case ast.Call(ast.Member(_, ast.Ident("at" | "finished")) as callee, (argument,)):
                return self._rewrite_control_test(callee, argument)
            case ast.Call(callee):
                return {"function": self._refer(callee, _is_called)}
            case ast.Fold(built_in):
                return {"function": built_in}
            case ast.GenericType("partial_map" as name):  # the other built-in ones are keywords
                return {"name": self._rename(ast.Ident(name).at(span), kinds(_TYPES)).text}
            case ast.GenericType(name):
                return {"name": self._look_up(name, span, kinds(_TYPES))}
            case ast.History(type=ast.TypeName(name) as of):
                return {"type": replace(of, name=self._qualify(name, kinds(ast.Object)))}
            case ast.Guarantee(name, (history, rows)) if judges_recoveries(name):
                return {"arguments": (self._rewrite_history(history), self.rewrite(rows))}
            case ast.Guarantee(_, (history, *words)) | ast.NoAnomaly(_, (history, *words)):
                return {"arguments": (self._rewrite_history(history), *words)}
            case ast.Pattern(message):
                return {"message": self._look_up(message, span, _MESSAGES)}
            case ast.NamePattern(name):
                return {"name": self._look_up(name, span, _CONSTRUCTORS)}
            case ast.Emit(event):
                return {"event": self._qualify(event, kinds(ast.EventDeclaration))}
            case ast.Describe() if self.space.component:
                return {
                    "instance": self.space.name,
                    "word": node.word,
                    "group": self.space.group_name,
                    "library": span.source.name if is_prelude(span.source) else "",
                }
            case ast.FaultHandler(fault):
                return {"instance": self.space.name, "fault": fault}
            case ast.Labelled(label):
                return {"label": self._look_up(label, span, kinds(ast.Labelled))}
            case ast.TakesStep(label=ast.Ident() as label):
                return {"label": self._qualify(label, kinds(ast.Labelled))}
            case ast.Event(path=path):
                return {"path": replace(path, items=self._rewrite_path(path, kinds(ast.History)))}
            case ast.TakesFault(path=path):
                items = self._rewrite_path(
                    path, lambda target: _STEPS(target) or isinstance(target, ast.Use)
                )
                return {"path": replace(path, items=items)}
            case ast.Path() | ast.Dotted():
                return {"items": self._rewrite_path(node, _STEPS)}
            case ast.FaultClause():
                return self._rewrite_fault(node)
            case ast.Group(items) if self.space.prefix:
                return {"items": tuple(map(self._rewrite_group_member, items))}
        return {}

    def _rewrite_control_test(
        self, callee: ast.Member, argument: ast.Expr | ast.NamedArgument
    ) -> dict[str, Any]:
        """Return the fields of `p.at(label)` or `p.finished(process)`, or of a call that looks like one."""
        name = _read_path(argument)
        takes_label = callee.name.text == "at"
        accepts = kinds(ast.Labelled if takes_label else ast.Process)
        if self.scope.find(name, accepts):
            argument = self._refer(argument, accepts)
        elif takes_label or not self._is_imported_process(name):
            return {"function": self._refer(callee, _is_called)}

        function = self.rewrite(callee)
        if isinstance(function, ast.Member):
            function = replace(function, name=self._mark_method(function.name))
        return {"function": function, "arguments": (argument,)}

    def _rewrite_field_types(self, fields: tuple[ast.Param, ...]) -> tuple[ast.Param, ...]:
        return tuple(self.rewrite_fields(field, name=field.name) for field in fields)

    def _rewrite_statement_call(self, call: ast.Call, span: Span) -> Any:
        """Rewrite a call that is a statement. Those that are built in for components get special nodes."""
        callee = call.function
        path = _read_path(callee)
        qualifier, _, name = path.rpartition(".")
        if self.space.is_database and path.startswith(_RECORD):
            record = RecordCall(
                callee,
                self.rewrite(call.arguments),
                method=path.removeprefix(_RECORD),
                database=self.space.group_name,
                table=self.space.name,
            )
            return record.at(span)
        if qualifier == "transaction" and self._is_built_in("transaction"):
            keys = self.rewrite(call.arguments[:1])
            procedures = [self._refer(argument, _PROCEDURES) for argument in call.arguments[1:]]
            arguments = (*keys, *procedures)
            return TransactionCall(callee, arguments, name, self.space.group_name).at(span)
        if path == "count_timeout" and is_prelude(span.source):
            return TimeoutCall(callee, self.rewrite(call.arguments)).at(span)
        if path == "renumber" and is_prelude(span.source):
            return RenumberCall(callee, self.rewrite(call.arguments)).at(span)
        if self.scope.find(path, _PROCEDURES):
            return self.rewrite_fields(call, function=self._refer(callee, _PROCEDURES))
        return self.rewrite(call)

    # ------------------------------------------------------------ names

    def _look_up(self, name: str, span: Span, accepts: Filter) -> str:
        """Return the expanded name, or else the written one. Report one that is hidden or missing."""
        entry = self.scope.find(name, accepts)
        rival = self._host.find(name, accepts) if self._is_in_host(name) else None
        if entry:
            if rival and entry.name == name:
                self._report_hidden(name, span, rival)
            elif entry.name != name and self._is_replaced_in_host(name, entry):
                return self._project.name_copy(entry.name)
            return entry.name
        if "." not in name and is_prelude(span.source):
            return name  # the type checker gives the library's code the built-in

        if rival:
            self._report_hidden(name, span, rival)

        qualifier, _, member = name.rpartition(".")
        if inner := self.scope.find_namespace(qualifier):
            if member in inner.entries:
                return inner.entries[member][0].name  # the type checker says what is wrong with it
            help = _suggest_member(inner, qualifier, member, is_message=accepts is _MESSAGES)
            self._project.report_missing(member, span, f"`{qualifier}` has no `{member}`", help)
        return name

    def _is_replaced_in_host(self, name: str, entry: Entry) -> bool:
        """Has a function or procedure of the role got the expanded name of this top-level one?"""
        members = self._host.entries.get(name, ())
        return _PROCEDURES(entry.node) and any(member.name == entry.name for member in members)

    def _report_hidden(self, name: str, span: Span, rival: Entry) -> None:
        message = f"another `{name}` hides the one that this code means"
        notes = (Note(getattr(rival.node, "name", rival.node).span, "declared here"),)
        self._project.problems.add("D218", span, message, help="rename one of them", notes=notes)

    def _qualify(self, name: ast.Ident, accepts: Filter) -> ast.Ident:
        return replace(name, text=self._look_up(name.text, name.span, accepts))

    def _rename(self, name: ast.Ident, accepts: Filter) -> ast.Ident:
        """Expand a plain name. An undeclared one gets a suffix if the importer or role would capture it."""
        text = name.text
        root = self._project.root
        if accepts is _VALUES and (entry := self.scope.find(text, NAMESPACES)):
            what = "an import" if isinstance(entry.node, ast.ImportFile) else "a component instance"
            help = f"write `{text}.` before one of its members, and give other things other names"
            self._project.problems.add("D213", name.span, f"`{text}` names {what}", help=help)
        if text == written(THREAD_TYPE) and accepts is _VALUES and self._lacks(text):
            return replace(name, text=THREAD_TYPE)

        if accepts is _VALUES and (outer := self._find_scope_beyond_process(name)):
            return Renamer(self._project, self.space, outer)._rename(name, accepts)
        if accepts is _VALUES and self._is_contested_member(text):
            return MemberName(text).at(name.span)

        is_taken = text in root.entries or self._is_in_host(text)
        if self.space is root or not is_taken or self.scope.find(text, accepts):
            return self._qualify(name, accepts)
        return replace(name, text=numbered(text, 1))

    def _find_scope_beyond_process(self, name: ast.Ident) -> Namespace | None:
        """Return the scope around an imported role, if the name is that of a process and stands outside it.

        Only in its own body is the name of a process a value, the number of the thread.
        """
        entry = self.scope.find(name.text, _VALUES)
        if self.space.component or not self.space.prefix or entry is None:
            return None
        is_process_of_role = isinstance(entry.node, ast.Process) and not entry.home.prefix
        if is_process_of_role and not entry.node.span.contains(name.span):
            return entry.home.outer
        return None

    def _is_contested_member(self, name: str) -> bool:
        """Is it a variable or a process of an imported role, whose name the importer declares too?"""
        root = self._project.root
        if self.space is root or self.space.component or name not in root.entries:
            return False
        entry = self.scope.find(name, _VALUES)
        return entry is not None and entry.name == name and entry.home is not root

    def _is_imported_process(self, name: str) -> bool:
        """Is this the code of a named import, one of whose roles has a process of the name?"""
        items = self._project.items.get(self.space, ()) if self.space.prefix else ()
        members = list_members(items, name)
        return any(isinstance(member, ast.Process) for member in members)

    def _lacks(self, name: str) -> bool:
        """Is this the code of a component that sees no declaration of the name?"""
        return self.space.component is not None and not self.scope.find(name, _VALUES)

    def _is_built_in(self, name: str) -> bool:
        return self._lacks(name) and not self.scope.find(name, NAMESPACES)

    def _is_recording_test(self, condition: ast.Expr) -> bool:
        is_test = _read_path(condition) == "transaction.is_recorded"
        return is_test and self._is_built_in("transaction")

    def _rewrite_history(self, argument: ast.Expr | ast.NamedArgument) -> Any:
        """Return the first argument of a guarantee, which is a history or a table of a database."""
        name = _read_path(argument)
        span = argument.span
        instance = self.scope.find_namespace(name)
        if instance is None or instance.component is None:
            if help := self._suggest_database(name):
                self._project.problems.add("D201", span, f"unknown history `{name}`", help=help)
                return DatabaseName(ast.Ident(name).at(span)).at(span)  # avoids a second error
            return self.rewrite(argument)
        if not instance.is_database:
            message = f"`{name}` is a `{instance.component.name.text}`, which records no history"
            help = "only the standard `Database` does; declare a `history`, and record its events"
            self._project.problems.add("D620", span, message, help=help)
        return DatabaseName(ast.Ident(instance.group_name).at(span)).at(span)

    def _suggest_database(self, name: str) -> str:
        """Return the help for a misspelt database. The type checker sees only declared histories."""
        if "." in name or any(self.scope.list_visible(name)):
            return ""
        databases = []
        for candidate in self.space.list_names(NAMESPACES):
            instance = self.space.find_namespace(candidate)
            if instance and instance.is_database:
                databases.append(candidate)
        return did_you_mean(name, databases)

    def _call_each(self, call: ast.Expr) -> tuple[ast.Expr, ...]:
        """Return the calls for which `each.f(x)` stands, one for each joined instance."""
        match call:
            case ast.Call(ast.Member(ast.Name(ast.Ident("each")), name), given) if (
                self._is_built_in("each")
            ):
                calls = []
                for instance in self.space.group:
                    qualified = Renamer(self._project, instance)._qualify(name, _PROCEDURES)
                    callee = ast.Name(qualified).at(name.span)
                    calls.append(ast.Call(callee, self.rewrite(given)).at(call.span))
                return tuple(calls)
        return ()

    def _refer(self, e: ast.Expr | ast.NamedArgument, accepts: Filter) -> Any:
        """Rewrite an expression that may name a declaration of the accepted kinds."""
        if isinstance(e, ast.Name):
            return replace(e, ident=self._rename(e.ident, accepts))
        return self._rewrite_dotted(e, accepts) if isinstance(e, ast.Member) else self.rewrite(e)

    def _rewrite_dotted(self, e: ast.Member, accepts: Filter) -> ast.Expr:
        """Rewrite `a.b`, where `a` is an import, an instance, an enum, a node or any other value."""
        name = e.name
        qualifier = _read_path(e.of)
        if self.scope.find(qualifier, NAMESPACES):
            whole = ast.Ident(f"{qualifier}.{name.text}").at(e.span)
            return ast.Name(self._qualify(whole, accepts)).at(e.span)

        enum = self.scope.find(qualifier, _VALUES)
        if enum and isinstance(enum.node, ast.Enum):
            # A plain name without this member may be a field's. After `l.E`, a method is that of `l`.
            is_qualified = "." in qualifier
            if is_qualified or _has_variant(enum.node, name.text):
                text = _name_variant(enum.node, enum.home, name.text)
                return replace(e, of=self.rewrite(e.of), name=replace(name, text=text))

        is_thread = isinstance(e.of, ast.OwnNode) and name.text == written(THREAD)
        if is_thread and accepts is _VALUES and self._lacks(name.text):
            return replace(e, name=replace(name, text=THREAD))

        if node_member := self._find_node_member(e):
            node, name = node_member
            return replace(e, of=self.rewrite(node), name=name)
        return replace(e, name=self._rename_selector(e, accepts), of=self.rewrite(e.of))

    def _rename_selector(self, e: ast.Member, accepts: Filter) -> ast.Ident:
        """Expand the `b` of `a.b`, where `a` is a value. It is a step, a method, a variable or a field."""
        name = e.name
        if accepts is _STEPS:
            steps = kinds(ast.Action | ast.Timeout)
            return self._qualify(name, steps) if self.space.component else name
        if accepts is not _VALUES:
            expanded = self._qualify(name, _FUNCTIONS)
            return self._mark_method(name) if expanded == name else expanded
        if not self.space.component:
            return name  # only the variables of components get a prefix

        is_of_self = isinstance(e.of, ast.OwnNode)
        if is_of_self and self._is_in_host(name.text) and name.text not in _OF_EVERY_NODE:
            return self._rename(name, _VALUES)
        if variable := self.scope.find(name.text, kinds(_STATE)):
            text = variable.name if is_of_self else name.text
            return FieldOrVariable(text, variable.name).at(name.span)
        if name.text in _OF_EVERY_NODE and (is_of_self or not self._sees_variable(name.text)):
            return FieldOrVariable(name.text, numbered(name.text, 1)).at(name.span)
        return name

    def _sees_variable(self, name: str) -> bool:
        """Does a role in the files that this component sees have a variable of the name?"""
        items = (item for items in self._project.items.values() for item in items)
        members = list_members(items, name)
        sources = {member.span.source for member in members if isinstance(member, _STATE)}
        return not sources.isdisjoint(self.space.visible or ())

    def _mark_method(self, name: ast.Ident) -> ast.Ident:
        """Mark the name of a method if a function of the importer or the role would capture it."""
        is_taken = self._project.root.find(name.text, _FUNCTIONS) or self._is_in_host(name.text)
        is_own = is_prelude(name.span.source) or self.scope.find(name.text, _FUNCTIONS)
        return MemberName(name.text).at(name.span) if is_taken and not is_own else name

    def _rewrite_enabled(self, call: ast.Call) -> ast.Expr:
        """Rewrite `enabled(act)`. In an import `a`, it may become `enabled(a.P.act) or enabled(a.Q.act)`."""
        (target,) = call.arguments
        action = target.function if isinstance(target, ast.Call) else target
        plain = self._refer(action, _STEPS)
        actions = self._list_imported_actions(action) or [plain]
        if isinstance(target, ast.Call):
            actions = [self.rewrite_fields(target, function=function) for function in actions]
        if not self.scope.find("enabled", _is_called):
            call = replace(call, function=self._refer(call.function, _is_called))
        tests: list[ast.Expr] = [replace(call, arguments=(operand,)) for operand in actions]
        return reduce(lambda left, right: ast.Binary(left, "or", right).at(call.span), tests)

    def _list_imported_actions(self, action: Node) -> list[ast.Expr]:
        """Return `Role.name` for each role of this import that has the named action, and for no others."""
        name = _read_path(action)
        if not self.space.prefix or self.scope.find(name, _STEPS):
            return []
        span = action.span
        actions: list[ast.Expr] = []
        for item in self._project.items.get(self.space, ()):
            if isinstance(item, ast.Role) and Namespace().enclose(item.members).find(name, _STEPS):
                role = ast.Name(self.rewrite(item.name)).at(span)
                actions.append(ast.Member(role, ast.Ident(name).at(span)).at(span))
        return actions

    def _find_node_member(self, e: ast.Member) -> tuple[ast.Expr, ast.Ident] | None:
        """Split `p.rb.seen` into the node and the longest name that an instance gives it."""
        longest = None
        node = e.of
        path = e.name.text
        while isinstance(node, ast.Member):
            # Move the last part of the node's expression to the front of the path.
            path = f"{node.name.text}.{path}"
            span = node.name.span.to(e.span)
            node = node.of

            entry = self.scope.find(path, kinds(PER_NODE))
            if entry and entry.home.component:
                longest = node, ast.Ident(entry.name).at(span)
            elif path in self._project.node_members and not self.space.component:
                longest = node, ast.Ident(self._project.node_members[path].name).at(span)
        return longest

    def _rewrite_path(
        self, path: ast.Path | ast.Dotted, accepts: Filter
    ) -> tuple[ast.Ident | ast.Number, ...]:
        """Join the parts of `a.Client.1.rpc.resend` into the role, the number and the action."""
        first, *rest = path.items
        assert isinstance(first, ast.Ident)
        name = first.text
        while rest and isinstance(rest[0], ast.Ident) and self.scope.find(name, NAMESPACES):
            name = f"{name}.{rest[0].text}"
            del rest[0]
        head = replace(first, text=self._look_up(name, path.span, accepts))

        numbers = [rest.pop(0)] if rest and isinstance(rest[0], ast.Number) else []
        member = ".".join(part.text if isinstance(part, ast.Ident) else "" for part in rest)
        if entry := self._project.node_members.get(member):
            rest = [ast.Ident(entry.name).at(rest[0].span.to(path.span))]
        return head, *numbers, *rest

    def _rewrite_group_member(self, e: ast.Expr) -> Any:
        """A bare number in a partition is a node of the imported file's only role."""
        roles = self.space.list_names(kinds(ast.Role))
        if isinstance(e, ast.Number) and len(roles) == 1:
            role = ast.Name(ast.Ident(self.space.prefix + roles[0]))
            return ast.Numbered(role, e.value).at(e.span)
        return self.rewrite(e)

    def _rewrite_fault(self, clause: ast.FaultClause) -> dict[str, Any]:
        """Return the fields of a fault line with expanded targets.

        Its condition can call the functions of a target role.
        """
        name, targets = _read_fault(clause)
        parts: list[Node] = []
        scope = Namespace(outer=self.scope)
        for position, part in enumerate(clause.parts):
            if position not in targets:
                parts.append(self.rewrite(part))
                continue
            assert isinstance(part, ast.Word)
            parts += self._expand_mutated(part) if name == MUTATE else [self._expand_target(part)]
            if role := self.scope.find(part.text, kinds(ast.Role)):
                assert isinstance(role.node, ast.Role)
                functions = filter(_FUNCTIONS, role.node.members)
                scope.entries |= self.space.enclose(functions).entries

        when = UndecidedRenamer(self._project, self.space, scope).rewrite(clause.when)
        return {"parts": tuple(parts), "when": when}

    def _expand_target(self, word: ast.Word) -> ast.Word:
        return replace(word, text=self._look_up(word.text, word.span, _FAULT_TARGETS))

    def _expand_mutated(self, word: ast.Word) -> list[ast.Word]:
        """Return the words for a target of `mutate`. It may name steps both inside and outside the roles."""
        target = self._expand_target(word)
        member = replace(word, text=self._name_guarded_member(word.text) or target.text)
        if member == target:
            return [target]
        if self.scope.find(word.text, _is_guarded) or self._has_guarded_handler(word.text):
            return [target, replace(word, text=","), member]
        return [member]

    def _has_guarded_handler(self, message: str) -> bool:
        """Does this file declare a message of the name, and handle it with a guard?"""
        nodes = (node for item in self._project.items[self.space] for node in inside(item))
        guarded = (node for node in nodes if isinstance(node, ast.Handler) and node.when)
        is_handled = any(handler.pattern.message == message for handler in guarded)
        return is_handled and self.scope.find(message, _MESSAGES) is not None

    def _name_guarded_member(self, path: str) -> str:
        """Return the expanded name of a guarded step that a role or an instance has, or else nothing."""
        if any(map(_is_guarded, list_members(self._project.items[self.space], path))):
            return path
        entry = self._project.node_members.get(path)
        return entry.name if entry and _is_guarded(entry.node) else ""


class UndecidedRenamer(Renamer):
    """Renames code that runs for several nodes or messages, whose names only the type checker knows.

    That is a top-level procedure or the condition of a fault.
    """

    def _rename(self, name: ast.Ident, accepts: Filter) -> ast.Ident:
        expanded = super()._rename(name, accepts)
        if accepts is not _VALUES or expanded.text == name.text:
            return expanded
        return UndecidedName(expanded.text, name.text).at(name.span)


def _is_guarded(node: Node) -> bool:
    """Is it an action or a timeout with a guard?"""
    return isinstance(node, ast.Action | ast.Timeout) and node.when is not None


def _read_fault(clause: ast.FaultClause) -> tuple[str, list[int]]:
    """Return the name of a fault, and the positions of its targets among the parts of its line.

    They follow the name and are separated by commas, so a target may be spelt like a keyword of faults.
    """
    positions = [n for n, part in enumerate(clause.parts) if isinstance(part, ast.Word)]
    words = [part.text for part in clause.parts if isinstance(part, ast.Word)]
    names = (name for name in FAULTS if words[: len(name.split())] == name.split())
    name = max(names, key=len, default="")
    if not name or FAULTS[name].takes is Takes.NOTHING:
        return name, []

    targets = []
    for index in range(len(name.split()), len(words), 2):
        targets.append(positions[index])
        if words[index + 1 : index + 2] != [","]:
            break
    return name, targets
