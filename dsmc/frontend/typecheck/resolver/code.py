"""Walks the text of a spec: opens a namespace for each construct that binds, and resolves each use."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import takewhile
from typing import Any

from dsmc.base.frozen import Node
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_clock_library, is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from dsmc.frontend.syntax.trees import children
from dsmc.frontend.typecheck.resolver import errors
from dsmc.frontend.typecheck.resolver.namespaces import (
    ANY,
    CALLED,
    CASES,
    DATA,
    GENERIC,
    STATE,
    STEPS,
    TYPES,
    Declaration,
    Namespace,
    Reference,
)
from dsmc.frontend.typecheck.resolver.patterns import PatternResolver
from dsmc.frontend.typecheck.resolver.resolution import Clash, list_items
from dsmc.frontend.typecheck.resolver.uses import UseResolver, split_words
from dsmc.frontend.typecheck.scope import BUILT_IN as BUILT_IN_TYPES
from dsmc.histories.declarations import judges_recoveries
from dsmc.ir.faults import FAULTS, Takes
from dsmc.ir.names import THREAD_TYPE, written

#: What the path in a scenario or after `by action` can begin with.
_PATH_HEADS = ast.Role | ast.Message | ast.Const | ast.Use | STEPS
_WITH_TYPE_PARAMETERS = GENERIC | ast.Object | ast.Function | ast.Procedure
#: What a fault's target can be. A label may have the name of any other declaration.
_STRUCK = {
    Takes.ROLE: ast.Role,
    Takes.MESSAGE: ast.Message | ast.Use,
    Takes.LABEL: ast.Labelled,
    Takes.CONSTANT: ast.Const,
    Takes.CODE: STEPS | ast.Message,
}


class CodeResolver(UseResolver):
    """A name that is an `Ident` by itself selects a field or is a keyword, unless a case here says more."""

    def resolve_files(self) -> None:
        """Resolve all files. A standard component is resolved only when a `use` needs it."""
        resolution = self.resolution
        resolution.declare_files()
        for parsed in resolution.files.values():
            names = resolution.clocks if is_clock_library(parsed.source) else resolution.top
            for item in list_items(parsed):
                is_unneeded = isinstance(item, ast.Component) and is_prelude(parsed.source)
                if not (is_unneeded or isinstance(item, ast.Model)):
                    self.visit(item, names)

    def enter_component(self, component: Declaration) -> Namespace:
        """Return the members of a component, whose code is resolved the first time."""
        if component.members is None:
            self.resolution.declare_component(component)
            assert component.members is not None
            self._visit_all(children(component.node), component.members)
        return component.members

    def visit(self, node: Node | None, names: Namespace) -> None:
        """Resolve all names in a node."""
        match node:
            case None | ast.Ident() | ast.Number():
                pass
            case ast.Name() | ast.Member():
                self.use_value(node, names)
            case ast.TypeName(name):
                self._visit_type_name(name, names)
            case ast.Binary(left, _, right):
                self.visit(left, names)
                self.visit(right, names)
            case ast.Call():
                self._visit_call(node, names)
            case ast.Block(items):
                self._visit_sequence(items, names, node.span)
            case _ if self._visit_binding(node, names) or self._visit_declaration(node, names):
                pass
            case _:
                self._visit_references(node, names)

    def _visit_type_name(self, name: ast.Ident, names: Namespace) -> None:
        """A local or a role's member does not hide a built-in type, and the type is no use of it."""
        found = names.find(name.text, ANY)
        is_value = (
            found and found[0].is_local and not isinstance(found[0].parent, _WITH_TYPE_PARAMETERS)
        )
        is_member_of_role = found and isinstance(found[0].home.owner, ast.Role)
        is_built_in = name.text in BUILT_IN_TYPES or name.text == written(THREAD_TYPE)
        if is_built_in and (is_value or is_member_of_role):
            self.resolution.references[id(name)] = Reference()
        else:
            self.use(name, names)

    def _visit_all(self, nodes: Iterable[Node | None], names: Namespace) -> None:
        for node in nodes:
            self.visit(node, names)

    # ------------------------------------------------------------ constructs that bind

    def bind(self, idents: Iterable[ast.Ident], names: Namespace, construct: Node) -> None:
        """Declare locals. `_` declares nothing."""
        for name in idents:
            if name.text != "_":
                self.resolution.declare(name, name, names, construct)

    def _bind_elements(
        self, idents: Sequence[ast.Ident], domain: ast.Expr, names: Namespace, construct: Node
    ) -> None:
        """Declare locals that range over a domain, and note if that is the bag of a quorum."""
        collections = self.use_value(domain, names).declarations
        self.bind(idents, names, construct)
        for bag in collections:
            if getattr(bag.parent, "bound", None) is bag.node:
                for name in (name for name in idents if name.text != "_"):
                    self._get_declaration(name).quorum = bag.parent

    def _visit_sequence(self, items: Iterable[Node], names: Namespace, region: Span) -> Namespace:
        """Resolve statements, or the locals of a value. Each local is visible to the end of `region`."""
        for item in items:
            while isinstance(item, ast.Labelled):
                item = item.statement
            match item:
                case ast.Let() | ast.LocalValue() | ast.LocalVariable():
                    self._visit_all((getattr(item, "type", None), item.value), names)
                    names = self.resolution.open(names, region._replace(start=item.span.end + 1))
                    declared = (
                        list_pattern_names(item) if isinstance(item, ast.Let) else [item.name]
                    )
                    self.bind(declared, names, item)
                case ast.Pick(name, domain, where):
                    names = self.resolution.open(names, item.span.to(region))
                    self._bind_elements([name], domain, names, item)
                    self.visit(where, names)
                case _:
                    self.visit(item, names)
        return names

    def _open_binders(
        self, binders: Iterable[ast.Binder], names: Namespace, region: Span
    ) -> Namespace:
        names = self.resolution.open(names, region)
        for binder in binders:
            self._bind_elements(binder.names, binder.domain, names, binder)
            self.visit(binder.where, names)
        return names

    def _visit_binding(self, node: Node, names: Namespace) -> bool:
        """Resolve an expression or a statement that binds names. Return False for any other node."""
        match node:
            case ast.ValueWithLocals(locals_, value):
                self.visit(value, self._visit_sequence(locals_, names, node.span))
            case ast.Quantified(_, binders, body) | ast.Law(_, binders, body):
                self.visit(body, self._open_binders(binders, names, node.span))
            case (
                ast.Fold(_, value, each)
                | ast.SetComprehension(value, each)
                | ast.SeqComprehension(value, each)
                | ast.MapComprehension(value, each)
            ):
                inner = self._open_binders(each.binders, names, node.span)
                self._visit_all((each.condition, value), inner)
            case ast.ForStatement(name, domain, where, body):
                inner = self.resolution.open(names, node.span)
                self._bind_elements([name], domain, inner, node)
                self._visit_all((where, body), inner)
            case ast.Arm(pattern, code) | ast.StatementArm(pattern, code):
                self.visit(code, PatternResolver(self, names, node).resolve_arm(pattern))
            case ast.Handler() | ast.MessageArm() | ast.QuorumHandler() | ast.Collect():
                self._visit_receiver(node, names)
            case ast.LeadsTo():
                self._visit_leads_to(node, names)
            case _:
                return False
        return True

    def _visit_receiver(self, node: ast.Receiver, names: Namespace) -> None:
        self.visit(getattr(node, "threads", None), names)
        if isinstance(node, ast.QuorumHandler | ast.Collect):
            self._visit_count(node.count, names)
        inner = PatternResolver(self, names, node).resolve_message(node.pattern, node.sender)
        if bag := getattr(node, "bound", None):
            self.bind([bag], inner, node)
        self._visit_all((node.when, node.body), inner)

    def _visit_count(self, count: ast.Count, names: Namespace) -> None:
        """The words for the size of a quorum are keywords, so no value may have their names there."""
        if count.number is None:
            word = "all" if count.is_all else "quorum"
        elif count.number == ast.Name(ast.Ident("majority")):
            word = "majority"
        else:
            self.visit(count.number, names)
            return
        if self._check_keyword(word, count.span, names, DATA | ast.Function | ast.Process):
            self.visit(count.number, names)  # the edit that mends the error renames this use too

    def _check_keyword(self, word: str, place: Span, names: Namespace, kinds: Any) -> bool:
        """Report a keyword where a visible declaration could stand too. Return whether it is ambiguous."""
        is_ambiguous = False
        for namesake in names.find(word, kinds):
            if getattr(namesake.node, "parameters", ()):
                continue  # a call would have arguments
            if isinstance(namesake.node, ast.Process) and namesake.node.count is None:
                continue  # the number of its only thread is 0, which is no size
            self.resolution.clashes.append(Clash(namesake, None, place))
            is_ambiguous = True
        return is_ambiguous

    def _visit_leads_to(self, node: ast.LeadsTo, names: Namespace) -> None:
        """The `forall`s with which the trigger begins may reach over the goal."""
        trigger = node.trigger
        for _ in range(node.shared_foralls):
            assert isinstance(trigger, ast.Quantified)
            names = self._open_binders(trigger.binders, names, node.span)
            trigger = trigger.body
        self.visit(trigger, names)
        self.visit(node.goal, names)

    def begin_reading(self, bound: Iterable[ast.Ident]) -> None:
        """Let expansion tell the type checker whether the code that follows uses these names."""
        for name in bound:
            if reference := self.resolution.references.get(id(name)):
                self.resolution.bound.add(id(name))
                reference.declarations[0].is_read = False

    # ------------------------------------------------------------ declarations

    def _visit_declaration(self, node: Node, names: Namespace) -> bool:
        """Resolve a declaration that has a namespace of its own. Return False for any other node."""
        match node:
            case ast.Role(name, count, members):
                self.visit(count, names)
                inner = self._get_declaration(name).members
                assert inner is not None
                self._visit_all(members, inner)
            case ast.Component(name):
                self.enter_component(self._get_declaration(name))
            case ast.Function() | ast.Procedure() | ast.Callback() | ast.Operation():
                self._visit_routine(node, names)
            case (
                ast.Record(_, parameters)
                | ast.TypeAlias_(_, parameters)
                | ast.Object(_, parameters)
            ):
                inner = self.resolution.open(names, node.span)
                self.bind(parameters, inner, node)
                for member in getattr(node, "members", ()):
                    if isinstance(member, ast.Variable):
                        self.bind([member.name], inner, member)
                self._visit_all(children(node), inner)
            case ast.Param(_, of, default):
                self.visit(of, names)
                if default:
                    self.visit(default, self.resolution.open(names, default.span, node))
            case ast.Action() | ast.Timeout():
                self.visit(getattr(node, "threads", None), names)
                inner = self._open_binders(node.binders, names, node.span)
                self._visit_all((node.when, node.body), inner)
            case ast.FaultClause():
                self._visit_fault(node, names)
            case _:
                return False
        return True

    def _get_declaration(self, name: ast.Ident) -> Declaration:
        return self.resolution.references[id(name)].declarations[0]

    def _visit_routine(
        self, node: ast.Function | ast.Procedure | ast.Callback | ast.Operation, names: Namespace
    ) -> None:
        """A parameter is visible from its declaration on, but has a value only in the code."""
        inner = self.resolution.open(names, node.span, node)
        self.bind(getattr(node, "type_parameters", ()), inner, node)
        answer = getattr(node, "answer", None)
        parameters = (*node.parameters, answer) if answer else node.parameters
        for parameter in parameters:
            self.visit(parameter, inner)
            self.bind([parameter.name], inner, parameter)
        self._refuse_early_uses(inner)

        code = (part for part in children(node) if not isinstance(part, ast.Param | ast.Answer))
        self._visit_all(code, inner)

    def _refuse_early_uses(self, routine: Namespace) -> None:
        """Report the uses of a routine's parameters so far, which are in types and defaults."""
        for parameter in routine.list_own(ast.Ident):
            if not (parameter.is_read and isinstance(parameter.parent, ast.Param)):
                continue
            for use in self.resolution.list_uses(parameter):
                if use.place != parameter.place:
                    self.resolution.errors.append(errors.explain_early_use(use.place, parameter))

    def _visit_fault(self, clause: ast.FaultClause, names: Namespace) -> None:
        """The condition of a fault also sees the members of its role, or the parts of its message."""
        takes, words = _read_fault(clause)
        references = [self.use_text(word, word.text, names, _STRUCK[takes]) for word in words]
        if takes is Takes.CODE:
            for word in words:
                self.note_selector(ast.Ident(word.text).at(word.span), STEPS)
        self._visit_all(clause.parts, names)
        if clause.when is None:
            return

        targets = [found for reference in references for found in reference.declarations]
        strikes_instances = targets and all(isinstance(found.node, ast.Use) for found in targets)
        visible: list[Declaration] = []
        inner = self.resolution.open(names, clause.when.span, clause)
        if takes in (Takes.ROLE, Takes.CONSTANT, Takes.CODE):
            roles = targets if takes is Takes.ROLE else self.resolution.top.list_own(ast.Role)
            visible += (
                one for role in roles if role.members for one in role.members.list_own(Node)
            )
        elif takes is Takes.MESSAGE and not strikes_instances:
            messages = [target.node for target in targets]
            fields = (field for row in self.resolution.fields.values() for field in row)
            visible += (field for field in fields if any(field.parent is one for one in messages))
            ends = (ast.Ident(end) for end in ("from", "to"))
            visible += (Declaration(end.text, end.span, end, inner, clause) for end in ends)
        # Several roles may have one name. What the condition cannot call must not hide what it can.
        for declaration in sorted(visible, key=_lacks_result):
            inner.table.setdefault(declaration.name, []).append(declaration)
        self.visit(clause.when, inner)

    # ------------------------------------------------------------ references

    def _visit_call(self, call: ast.Call, names: Namespace) -> None:
        """The argument of `at`, `enabled` and `finished` is no value, unless they are the spec's own."""
        match call.function, call.arguments:
            case ast.Member(of, ast.Ident("at") as at), (label,) if self._takes_label(call, names):
                if self.use_enum_member(self.use_value(of, names), at):
                    self.visit(label, names)
                else:
                    self._select_expression(label, names, ast.Labelled)
                    self._check_label(label, names)
                return
        self.use_expression(call.function, names, CALLED)

        match call.function, call.arguments:
            case ast.Name(ast.Ident("enabled")), (step,) if not names.find("enabled", CALLED):
                action = getattr(step, "function", step)
                if names.find_enclosing(ast.Param):  # a default runs in a role that it does not see
                    self.use_expression(action, names, STEPS)
                else:
                    self._select_expression(action, names, STEPS)
                self._visit_all(getattr(step, "arguments", ()), names)
            case ast.Member(_, ast.Ident("finished")), (process,) if not self._may_call(
                call.function, names
            ):
                self._select_expression(process, names, ast.Process)
            case _:
                self._visit_all(call.arguments, names)

    def _may_call(self, method: ast.Member, names: Namespace) -> bool:
        """Can a method that has been resolved mean a declaration, of any role or visible here?"""
        references = self.resolution.references
        resolved = references.get(id(method)) or references.get(id(method.name))
        if resolved and resolved.declarations:
            return True
        return self._has_function(method.name.text, names)

    def _has_function(self, name: str, names: Namespace) -> bool:
        """Is a function of this name visible, or does any role have one?"""
        namesakes = (*names.list_visible(name), *self.resolution.members.get(name, ()))
        return any(isinstance(found.node, ast.Function) for found in namesakes)

    def _takes_label(self, call: ast.Call, names: Namespace) -> bool:
        """Is the `x` of `p.at(x)` spelt like a label, and `at` no member of an instance?"""
        assert isinstance(call.function, ast.Member)
        if self.list_instance_path(call.function, names):
            return False
        words = _list_words(call.arguments[0])
        instances, _ = self._follow_instances(words[:-1], names)
        return len(instances) == len(words) - 1

    def _check_label(self, label: Node, names: Namespace) -> None:
        """Report the `x` of `p.at(x)` if it could also be the argument of a function `at`."""
        *path, word = _list_words(label)
        _, members = self._follow_instances(path, names)
        find = members.find_own if members else names.find
        labels = find(word.text, ast.Labelled)
        values = find(word.text, DATA | CASES | TYPES | ast.Process)
        if labels and values and self._has_function("at", names):
            self.resolution.clashes.append(Clash(labels[0], values[0], label.span))

    def _select_expression(self, e: Node, names: Namespace, kinds: Any) -> None:
        if isinstance(e, ast.Name):
            self.select(e.ident, names, kinds)
        else:
            self.use_expression(e, names, kinds)

    def _visit_references(self, node: Node, names: Namespace) -> None:
        """Resolve a node that binds nothing. Some have a name that is no expression."""
        rest: Iterable[Node | None] = children(node)
        match node:
            case ast.NamedArgument(name) | ast.Update(name):
                self.note_selector(name, ast.Param)
            case ast.GenericType(name):
                self.use_text(node, name, names, GENERIC)
            case ast.Hook() | ast.TimeoutArm() | ast.Expects() | ast.TakesHeal():
                self._check_first_word(node, names)
            case ast.Emit(event):
                self.use(event, names, ast.EventDeclaration)
            case ast.Sync(ast.Ident() as variable):
                self._visit_synced(variable, names)
            case ast.OnCommit(ast.Ident() as instance):
                self.use(instance, names, ast.Use)
            case ast.Event(_, path):
                self._use_steps(path, names, ast.History)
                rest = (*node.arguments, node.result)
            case ast.ThrowStatement(ast.Name(error)):
                self._check_error(error, names)
            case ast.Catch(caught):
                for error in (error.ident for error in caught if isinstance(error, ast.Name)):
                    self._check_error(error, names)
            case ast.Compared():
                self.resolution.errors.append(errors.explain_stray_comparison(node))
            case ast.Use(_, component):
                self._visit_use(node, component, names)
            case ast.History(_, of, start):
                self._visit_history_type(of, names)
                rest = [start]
            case ast.Guarantee(name, (history, *words)) | ast.NoAnomaly(name, (history, *words)):
                self.use_expression(history, names, ANY)
                rest = words if isinstance(node, ast.Guarantee) and judges_recoveries(name) else ()
            case ast.Side(role):
                self.use(role, names)
            case ast.Joint(listed) | ast.Servers(listed):
                for name in listed:
                    self.use(name, names)
            case ast.Hide() | ast.Mapped():  # in `refines`, these name abstract variables
                if isinstance(node, ast.Hide) and names.find_enclosing(ast.Component):
                    for hidden in node.variables:
                        self.use(hidden.items[0], names)
                rest = [getattr(node, "value", None)]
            case ast.Pattern(message):  # in a scenario
                self.use_text(node, message, names, CASES)
            case ast.TakesStep(_, ast.Ident() as label):
                self.use(label, names, ast.Labelled)
            case ast.Path() | ast.Dotted():
                self._use_steps(node, names, _PATH_HEADS)
        self._visit_all(rest, names)

    def _visit_synced(self, variable: ast.Ident, names: Namespace) -> None:
        """`sync` cannot take `self.x`, so a top-level procedure names its role's variable directly."""
        if locals_ := names.find(variable.text, ast.Ident):
            self.resolution.errors.append(errors.explain_synced_local(variable, locals_[0]))
        self.select(variable, names, STATE)

    def _check_first_word(self, node: Node, names: Namespace) -> None:
        """Report a keyword that begins a construct where a message or an action could stand too."""
        match node:
            case ast.Hook(event):
                self._check_keyword(event, _get_head(node), names, ast.Message)
            case ast.TimeoutArm(after=None):
                self._check_keyword("timeout", _get_head(node), names, ast.Message)
            case ast.Expects():
                self._check_keyword("expect", node.span, names, ast.Action)
            case ast.TakesHeal():
                self._check_keyword("heal", node.span, names, ast.Action)

    def _check_error(self, name: ast.Ident, names: Namespace) -> None:
        """No type tells an error of a component from a top-level one of the same name."""
        visible = [
            found for found in names.list_visible(name.text) if isinstance(found.node, ast.Variant)
        ]
        if visible and visible[0].home is not visible[-1].home:
            self.resolution.clashes.append(Clash(visible[0], visible[-1], name.span))

    def _visit_use(self, use: ast.Use, component: ast.Ident, names: Namespace) -> None:
        if use.leader:
            self.use(use.leader, names, ast.Use)
        if not names.find(component.text, ast.Component):  # no component has a qualified name
            self.resolution.references[id(component)] = Reference()
            known = self.resolution.top.list_own(ast.Component)
            unknown = errors.explain_unknown_component(component, known)
            self.resolution.errors.append(self.resolution.find_broken_import() or unknown)
            return
        self.enter_component(self.use(component, names, ast.Component).declarations[0])
        for constant in use.constants:
            path = [use.name, *split_words(constant.name.text, constant.name.span)]
            self.resolution.references[id(constant.name)], _ = self.use_path(path, names, ast.Const)

    def _visit_history_type(self, of: Node, names: Namespace) -> None:
        """The built-in objects, such as `commit`, are no names that a declaration could hide."""
        name = of.name if isinstance(of, ast.TypeName) else of
        text = name.text if isinstance(name, ast.Ident) else getattr(of, "name", "")
        if isinstance(text, str) and self.resolution.top.find(text, ast.Object):
            self.use_text(name, text, names, ast.Object)
        self._visit_all(getattr(of, "arguments", ()), names)

    def _use_steps(self, path: ast.Path | ast.Dotted, names: Namespace, kinds: Any) -> None:
        """Resolve a path such as `Client.1.rpc.resend` or `c.register.write`.

        Its first word gets the reference of its head, and a later word that of a member of an instance.
        """
        words = [word for word in path.items if isinstance(word, ast.Ident)]
        leading = list(takewhile(lambda word: isinstance(word, ast.Ident), path.items))
        head, length = self.use_path(words[: len(leading)], names, kinds)
        self.resolution.references[id(words[0])] = head
        rest = words[length:]
        if head.names(ast.History) or not rest:
            return
        if len(rest) > 1 and names.find(rest[0].text, ast.Use):
            self.resolution.references[id(rest[0])], _ = self.use_path(rest, names, STEPS)
        else:
            self.note_selector(rest[0], STEPS)


def _lacks_result(declaration: Declaration) -> bool:
    return isinstance(declaration.node, ast.Procedure) and declaration.node.result is None


def _list_words(e: Node) -> list[ast.Ident]:
    """Return the words of a dotted name such as `c.inner.write`, and none for any other expression."""
    match e:
        case ast.Name(name):
            return [name]
        case ast.Member(of, name) if qualifiers := _list_words(of):
            return [*qualifiers, name]
    return []


def _get_head(code: ast.Hook | ast.TimeoutArm) -> Span:
    return code.span._replace(end=code.body.span.start)


def _read_fault(clause: ast.FaultClause) -> tuple[Takes, list[ast.Word]]:
    """Return what a fault strikes, and its targets.

    They follow its name and are separated by commas, so a target may be spelt like a keyword of faults.
    """
    words = [part for part in clause.parts if isinstance(part, ast.Word)]
    texts = [word.text for word in words]
    names = (name for name in FAULTS if texts[: len(name.split())] == name.split())
    name = max(names, key=len, default="")
    if not name or FAULTS[name].takes is Takes.NOTHING:
        return Takes.NOTHING, []

    targets = []
    for index in range(len(name.split()), len(words), 2):
        targets.append(words[index])
        if texts[index + 1 : index + 2] != [","]:
            break
    return FAULTS[name].takes, targets
