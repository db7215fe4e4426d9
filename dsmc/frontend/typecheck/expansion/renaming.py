"""Rewrites syntax with the expanded names. Every node keeps its place in the source.

A name is renamed wherever it occurs in a namespace, as a local too, so no scopes need to be known.
A name that the namespace does not declare is kept, unless the importer or the role has one like it,
which would capture it. Then it gets a suffix that traces do not show.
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
    Filter,
    Namespace,
    Project,
    Renamed,
    kinds,
)
from dsmc.histories.declarations import judges_recoveries
from dsmc.ir.faults import FAULTS, SEPARATING, SERVERS, TORN
from dsmc.ir.names import THREAD, THREAD_TYPE, numbered, written
from dsmc.ir.ops import WRITTEN

#: A type parameter is declared by an `Ident`.
_TYPES = ast.Enum | ast.Symbols | ast.Record | ast.TypeAlias_ | ast.Role | ast.Object | ast.Ident
_STATE = ast.Variable | ast.Clock
_VALUES = kinds(_TYPES | _STATE | ast.Const | ast.Message | ast.Variant | ast.History | ast.Process)
_FUNCTIONS = kinds(ast.Function)
_PROCEDURES = kinds(ast.Procedure | ast.Callback | ast.Function)
_MESSAGES, _HANDLED = kinds(ast.Message), kinds(ast.Message | ast.Callback)
_CONSTRUCTORS = kinds(ast.Message | ast.Variant | ast.Record)
_STEPS = kinds(ast.Action | ast.Timeout | ast.Role | ast.Message)
_FAULT_TARGETS = kinds(
    ast.Role | ast.Message | ast.Labelled | ast.Const | ast.Action | ast.Timeout | ast.Use
)
#: Nodes whose `name` is a local or a reference. Any other declares a name or selects a field.
_REFERRING = (ast.Pick | ast.ForStatement | ast.LocalVariable | ast.LocalValue | ast.Param) | (
    ast.Answer | ast.Sender | ast.SomethingPattern | ast.TypeName | ast.Sync
)
_OPERATORS = frozenset((*(word for _, word in WRITTEN), "network", "signed", "suspects"))
_RECORD = "transaction.record_"
_FAULT_WORDS = frozenset(
    word for name, form in FAULTS.items() for words in (name, *form.words) for word in words.split()
) - {SERVERS, *TORN.split()}  # elsewhere in a line, these may be the name of a target


class FieldOrVariable(ast.Ident):
    """The `x` of `e.x` in a component: its `variable` if `e` is a node, and else a field."""

    variable: str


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


def _is_called(node: Node) -> bool:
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
        self._project, self.space, self.scope = project, space, scope or space
        self._host = host or Namespace()
        #: The names that were looked for in the host.
        self._asked: set[str] = set()

    def enter(self, members: tuple[Node, ...]) -> Renamer:
        """Return the renamer for the code of a role or an object."""
        return Renamer(self._project, self.space, self.scope.enclose(members))

    def rewrite_member(self, member: Node) -> Any:
        """Return a member with expanded names. The roles that use an instance share its procedures and
        functions, unless a role has a name that occurs in them.
        """
        if not (self.space.component and isinstance(member, ast.Procedure | ast.Function)):
            return self.rewrite(member)
        known = self.space.renamed.get(id(member))
        if known and known.names.isdisjoint(self._host.entries):
            return known.member
        self._asked = set()
        made = self.rewrite(member)
        if self._asked.isdisjoint(self._host.entries):
            self.space.renamed[id(member)] = Renamed(made, frozenset(self._asked))
        return made

    def _is_in_host(self, name: str) -> bool:
        self._asked.add(name)
        return name in self._host.entries

    def rewrite(self, node: Any) -> Any:
        """Return a node, or a tuple of nodes, with expanded names."""
        if not isinstance(node, Node):
            return tuple(map(self.rewrite, node)) if isinstance(node, tuple) else node
        match node:
            case ast.Ident():
                return self._rename(node, _VALUES)
            case ast.Member():
                return self._rewrite_member(node, _VALUES)
            case ast.Call(ast.Name(ast.Ident("enabled")), (_,)) if not self.scope.find(
                "enabled", _FUNCTIONS
            ):
                return self._rewrite_enabled(node)
            case ast.CallStatement(call) if calls := self._call_each(call):
                block = ast.Block(tuple(ast.CallStatement(one).at(node.span) for one in calls))
                return ast.Atomic(block.at(node.span)).at(node.span)
            case ast.Call() if calls := self._call_each(node):
                return ast.SeqValue(calls).at(node.span)
            case ast.IfStatement(condition, then, None) if self._is_recording_test(condition):
                database = self.space.group[0].prefix[:-1]
                return RecordingBlock(condition, self.rewrite(then), None, database).at(node.span)
            case ast.Object(members=members):
                return self.enter(members).rewrite_fields(node)
        return self.rewrite_fields(node, **self._rewrite_special(node))

    def rewrite_fields(self, node: Any, **given: Any) -> Any:
        """Return the node with the `given` fields, and the others rewritten."""
        name = getattr(node, "name", None)
        if isinstance(name, ast.Ident) and not isinstance(node, _REFERRING):
            entry = self.scope.find(name.text, lambda declared: declared is node)
            given.setdefault("name", replace(name, text=entry.name) if entry else name)
        values = [given[f] if f in given else self.rewrite(getattr(node, f)) for f in node._fields]
        return type(node)(*values).at(node.span)

    def _rewrite_special(self, node: Node) -> dict[str, Any]:
        """Return the fields of a node whose names are not those of values."""
        span = node.span
        match node:
            case ast.Message() | ast.Record() | ast.Variant() | ast.EventDeclaration():
                kept = {f: getattr(node, f) for f in ("options",) if hasattr(node, f)}
                fields = tuple(self.rewrite_fields(f, name=f.name) for f in node.fields)
                return {**kept, "fields": fields}
            case ast.AssertStatement() if self.space.component:
                return {"component": f"{self.space.component.name.text} {self.space.prefix[:-1]}"}
            case ast.Procedure() if self.space.group:
                return {"instance": self.space.group[0].prefix[:-1]}
            case ast.OnCommit(ast.Ident() as name):
                inner = self.scope.find_namespace(name.text)
                text = inner.group[0].prefix[:-1] if inner and inner.group else name.text
                return {"instance": replace(name, text=text)}
            case ast.Delay(word):
                return {"word": word}
            case ast.Network(kind):
                return {"kind": kind}
            case ast.Mapped(variable):
                return {"variable": variable}
            case ast.Hide(variables):
                return {"variables": variables}
            case ast.CallStatement(ast.Call(callee, given)) if (
                self.space.is_database and _read_path(callee).startswith(_RECORD)
            ):
                method = _read_path(callee).removeprefix(_RECORD)
                database = self.space.group[0].prefix[:-1]
                table = self.space.prefix[:-1]
                record = RecordCall(callee, self.rewrite(given), method, database, table)
                return {"call": record.at(span)}
            case ast.CallStatement(
                ast.Call(ast.Member(ast.Name(ast.Ident("transaction")), kind) as callee, given)
            ) if self._is_built_in("transaction"):
                arguments = (
                    *self.rewrite(given[:1]),
                    *(self._refer(a, _PROCEDURES) for a in given[1:]),
                )
                made = TransactionCall(
                    callee, arguments, kind.text, self.space.group[0].prefix[:-1]
                )
                return {"call": made.at(span)}
            case ast.CallStatement(ast.Call(ast.Name(ast.Ident("renumber")) as callee, given)) if (
                is_prelude(span.source)
            ):
                return {"call": RenumberCall(callee, self.rewrite(given)).at(span)}
            case ast.CallStatement(ast.Call(callee) as call) if self.scope.find(
                _read_path(callee), _PROCEDURES
            ):
                function = self._refer(callee, _PROCEDURES)
                return {"call": self.rewrite_fields(call, function=function)}
            case ast.Call(
                ast.Member(_, ast.Ident("at" | "finished" as word)) as callee, (argument,)
            ):
                of = kinds(ast.Labelled if word == "at" else ast.Process)
                if self.scope.find(_read_path(argument), of):
                    return {"arguments": (self._refer(argument, of),)}
                return {"function": self._refer(callee, _is_called)}
            case ast.Call(callee) | ast.Fold(callee):
                return {"function": self._refer(callee, _is_called)}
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
                return {"instance": self.space.prefix[:-1], "word": node.word}
            case ast.FaultHandler(fault):
                return {"instance": self.space.prefix[:-1], "fault": fault}
            case ast.Labelled(label):
                return {"label": self._look_up(label, span, kinds(ast.Labelled))}
            case ast.TakesStep(label=ast.Ident() as label):
                return {"label": self._qualify(label, kinds(ast.Labelled))}
            case ast.Event(path=path):
                return {"path": replace(path, items=self._rewrite_path(path, kinds(ast.History)))}
            case ast.TakesFault(path=path):
                items = self._rewrite_path(path, lambda n: _STEPS(n) or isinstance(n, ast.Use))
                return {"path": replace(path, items=items)}
            case ast.Path() | ast.Dotted():
                return {"items": self._rewrite_path(node, _STEPS)}
            case ast.FaultClause():
                return self._rewrite_fault(node)
            case ast.Group(items) if self.space.prefix:
                return {"items": tuple(map(self._rewrite_group_member, items))}
        return {}

    # ------------------------------------------------------------ names

    def _look_up(self, name: str, span: Span, accepts: Filter) -> str:
        """Return the expanded name, or else the written one."""
        entry, root = self.scope.find(name, accepts), self._project.root
        rival = self._host.find(name, accepts) if self._is_in_host(name) else None
        if entry is None and "." not in name and is_prelude(span.source):
            return name  # the type checker gives the library's code the built-in
        if (
            entry is None
            and name in _OPERATORS
            and self.space is not root
            and accepts is not _VALUES
        ):
            rival = rival or root.find(name, _FUNCTIONS)
        if rival and (entry is None or entry.name == name):
            message = f"another `{name}` hides the one that this code means"
            notes = (Note(getattr(rival.node, "name", rival.node).span, "declared here"),)
            self._project.problems.add(
                "D218", span, message, help="rename one of them", notes=notes
            )
        if entry:
            return entry.name
        qualifier, _, last = name.rpartition(".")
        if inner := self.scope.find_namespace(qualifier):
            if last in inner.entries:
                return inner.entries[last][0].name  # the type checker says what is wrong with it
            known = inner.list_names(_HANDLED) if accepts is _MESSAGES else inner.entries
            public = (
                one for one in known if not inner.component or is_public(inner.component, one)
            )
            help = did_you_mean(last, public).replace("`", f"`{qualifier}.", 1)
            if inner.component and accepts is not _MESSAGES:
                help = help or describe_operations(inner.component, qualifier)
            self._project.report_missing(last, span, f"`{qualifier}` has no `{last}`", help)
        return name

    def _qualify(self, name: ast.Ident, accepts: Filter) -> ast.Ident:
        return replace(name, text=self._look_up(name.text, name.span, accepts))

    def _rename(self, name: ast.Ident, accepts: Filter) -> ast.Ident:
        text, root = name.text, self._project.root
        if accepts is _VALUES and (entry := self.scope.find(text, NAMESPACES)):
            what = "an import" if isinstance(entry.node, ast.ImportFile) else "a component instance"
            help = f"write `{text}.` before one of its members, and give other things other names"
            self._project.problems.add("D213", name.span, f"`{text}` names {what}", help=help)
        if text == written(THREAD_TYPE) and accepts is _VALUES and self._lacks(text):
            return replace(name, text=THREAD_TYPE)
        is_built_in = accepts is not _VALUES and text in _OPERATORS
        is_taken = text in root.entries or self._is_in_host(text)
        if self.space is root or is_built_in or not is_taken or self.scope.find(text, accepts):
            return self._qualify(name, accepts)
        return replace(name, text=numbered(text, 1))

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
        return DatabaseName(ast.Ident(instance.group[0].prefix[:-1]).at(span)).at(span)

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
                own = (
                    Renamer(self._project, one)._qualify(name, _PROCEDURES)
                    for one in self.space.group
                )
                callees = (ast.Name(one).at(name.span) for one in own)
                return tuple(ast.Call(one, self.rewrite(given)).at(call.span) for one in callees)
        return ()

    def _refer(self, e: ast.Expr | ast.NamedArgument, accepts: Filter) -> Any:
        if isinstance(e, ast.Name):
            return replace(e, ident=self._rename(e.ident, accepts))
        return self._rewrite_member(e, accepts) if isinstance(e, ast.Member) else self.rewrite(e)

    def _rewrite_member(self, e: ast.Member, accepts: Filter) -> ast.Expr:
        of, name, qualifier = e.of, e.name, _read_path(e.of)
        if self.scope.find(qualifier, NAMESPACES):
            whole = ast.Ident(f"{qualifier}.{name.text}").at(e.span)
            return ast.Name(self._qualify(whole, accepts)).at(e.span)
        if (enum := self.scope.find(qualifier, _VALUES)) and isinstance(enum.node, ast.Enum):
            own = set(map(id, enum.node.members))
            members = (m for m in enum.home.entries.get(name.text, ()) if id(m.node) in own)
            text = next((member.name for member in members), enum.home.prefix + name.text)
            return replace(e, of=self.rewrite(of), name=replace(name, text=text))
        is_thread = isinstance(of, ast.OwnNode) and name.text == written(THREAD)
        if is_thread and accepts is _VALUES and self._lacks(name.text):
            return replace(e, name=replace(name, text=THREAD))
        if found := self._find_node_member(e):
            of, name = found
        elif accepts is not _VALUES:
            is_step = accepts is _STEPS and self.space.component
            name = self._qualify(name, kinds(ast.Action | ast.Timeout) if is_step else _FUNCTIONS)
        elif self.space.component and isinstance(of, ast.OwnNode) and self._is_in_host(name.text):
            name = self._rename(name, _VALUES)
        elif self.space.component and (variable := self.scope.find(name.text, kinds(_STATE))):
            is_own = isinstance(of, ast.OwnNode)
            name = FieldOrVariable(variable.name if is_own else name.text, variable.name).at(
                name.span
            )
        return replace(e, of=self.rewrite(of), name=name)

    def _rewrite_enabled(self, call: ast.Call) -> ast.Expr:
        """In an imported file, an action without a node is one of the imported roles only."""
        (target,) = call.arguments
        action = target.function if isinstance(target, ast.Call) else target
        choices = [self._refer(action, _STEPS)]
        name, span = _read_path(action), action.span
        if self.space.prefix and not self.scope.find(name, _STEPS):
            items = self._project.items.get(self.space, ())
            owners = [
                ast.Name(self.rewrite(role.name)).at(span)
                for role in items
                if isinstance(role, ast.Role)
                and Namespace().enclose(role.members).find(name, _STEPS)
            ]
            choices = [
                ast.Member(of, ast.Ident(name).at(span)).at(span) for of in owners
            ] or choices
        if isinstance(target, ast.Call):
            choices = [self.rewrite_fields(target, function=one) for one in choices]
        calls: list[ast.Expr] = [replace(call, arguments=(one,)) for one in choices]
        return reduce(lambda left, right: ast.Binary(left, "or", right).at(call.span), calls)

    def _find_node_member(self, e: ast.Member) -> tuple[ast.Expr, ast.Ident] | None:
        """Split `p.rb.seen` into the node and the longest name that an instance gives it."""
        found, path, of = None, e.name.text, e.of
        while isinstance(of, ast.Member):
            path, span, of = f"{of.name.text}.{path}", of.name.span.to(e.span), of.of
            if (entry := self.scope.find(path, kinds(PER_NODE))) and entry.home.component:
                found = of, ast.Ident(entry.name).at(span)
            elif path in self._project.node_members and not self.space.component:
                found = of, ast.Ident(path).at(span)
        return found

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
        numbers = [part for part in rest[:1] if isinstance(part, ast.Number)]
        member = ".".join(str(getattr(part, "text", "")) for part in rest[len(numbers) :])
        if member in self._project.node_members:
            rest = [*numbers, ast.Ident(member).at(rest[len(numbers)].span.to(path.span))]
        return head, *rest

    def _rewrite_group_member(self, e: ast.Expr) -> Any:
        """A bare number in a partition is a node of the imported file's only role."""
        roles = self.space.list_names(kinds(ast.Role))
        if isinstance(e, ast.Number) and len(roles) == 1:
            return ast.Numbered(ast.Name(ast.Ident(self.space.prefix + roles[0])), e.value).at(
                e.span
            )
        return self.rewrite(e)

    def _rewrite_fault(self, clause: ast.FaultClause) -> dict[str, Any]:
        """The condition sees the variables of a target role, or the fields of a target message."""
        parts, scope = list(self.rewrite(clause.parts)), Namespace(outer=self.scope)
        for end in ("from", "to"):
            scope.add(end, ast.Ident(end))
        has_targets = clause.parts[0] not in [ast.Word(name) for name in SEPARATING]
        for place, word in enumerate(clause.parts):
            if word == ast.Word("with"):
                break  # only modifiers follow
            if (
                place
                and has_targets
                and isinstance(word, ast.Word)
                and word.text not in _FAULT_WORDS
            ):
                parts[place] = replace(
                    word, text=self._look_up(word.text, word.span, _FAULT_TARGETS)
                )
                match getattr(self.scope.find(word.text, _FAULT_TARGETS), "node", None):
                    case ast.Role(members=members):
                        scope.entries |= self.space.enclose(members).entries
                    case ast.Message(fields=fields):
                        for field in fields:
                            scope.add(field.name.text, field.name)
        when = Renamer(self._project, self.space, scope).rewrite(clause.when)
        return {"parts": tuple(parts), "when": when}
