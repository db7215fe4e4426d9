"""Warns of declarations and modifiers that have no effect where they are written."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.diagnostics import Diagnostic, Problems
from dsmc.base.frozen import Node
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck.expansion.hosts import list_arguments
from dsmc.frontend.typecheck.expansion.namespaces import Project
from dsmc.frontend.typecheck.expansion.networks import list_networks
from dsmc.frontend.typecheck.expansion.threads import Task
from dsmc.frontend.typecheck.instance import Instance
from dsmc.frontend.typecheck.traffic import inside


def report_ineffective(what: str, span: Span, reason: str, help: str = "") -> Diagnostic:
    """Return the warning that something has no effect."""
    return Diagnostic("D840", f"{what} has no effect", span, reason, help)


def find_ineffective(
    files: tuple[Parsed, ...], items: Sequence[Node], instance: Instance
) -> Iterator[Diagnostic]:
    """Yield the warnings for a spec, given as written and as expanded `items`, and for its model."""
    model = filter(None, (instance.faults, instance.network, instance.detector))
    nodes = [node for item in (*items, *model) for node in inside(item)]
    yield from _check_given_types(files, instance)
    yield from _check_replaced(files[-1], instance)
    network = next((item for item in reversed(items) if isinstance(item, ast.Network)), None)
    yield from _check_messages(nodes, instance.network or network)
    yield from _check_declarations(nodes)
    yield from _check_instances(files)
    for item in items:
        match item:
            case ast.Variable("volatile" | "buffered" as storage, name):
                reason, help = "no crash affects a shared variable", "declare it in a role"
                yield report_ineffective(f"`{storage}`", name.span, reason, help)
            case ast.Role(members=members):
                yield from _check_counts(members)
                yield from _check_punctuality(members)


def _check_given_types(files: tuple[Parsed, ...], instance: Instance) -> Iterator[Diagnostic]:
    given: list[Node] = list(instance.typed)
    for node in (node for parsed in files for node in inside(parsed.file)):
        if isinstance(node, ast.Use | ast.ImportFile | ast.Refines):
            given += node.items if isinstance(node, ast.Refines) else node.constants
    for const in given:
        if isinstance(const, ast.Const) and const.type:
            reason = f"`{const.name.text}` keeps the type of its declaration"
            yield report_ineffective("this type", const.type.span, reason)


def _check_replaced(spec: Parsed, instance: Instance) -> Iterator[Diagnostic]:
    """A file with models is checked only through them, so at least one must keep each declaration."""
    items = spec.file.items
    models = [item for item in items if isinstance(item, ast.Model) and item.spec is None]
    for kind, given, what in (
        (ast.Faults, instance.faults, "`faults` block"),
        (ast.Network, instance.network, "network"),
        (ast.Detector, instance.detector, "detector"),
    ):
        replacing = [m for m in models if any(isinstance(line, kind) for line in m.items)]
        if given is None or not models or len(replacing) < len(models):
            continue
        reason = "every model in this file replaces it with its own"
        help = f"to check it, add a model that has no {what}: `model as_declared {{}}`"
        for item in items:
            is_repeated = any(item in model.items for model in models)
            if isinstance(item, kind) and item != ast.Faults(()) and not is_repeated:
                yield report_ineffective(f"this {what}", item.span, reason, help)


def _check_messages(nodes: Sequence[Node], network: ast.Network | None) -> Iterator[Diagnostic]:
    messages = [node for node in nodes if isinstance(node, ast.Message)]
    collected = {n.pattern.message for n in nodes if isinstance(n, ast.QuorumHandler | ast.Collect)}
    for message in messages:
        *overridden, last = list_networks(message) or [message.name]
        for option in (option for option in overridden if option != last):
            reason = f"`{last.text}` replaces it"
            yield report_ineffective(f"`{option.text}`", option.span, reason)
        for option in message.options if message.name.text not in collected else ():
            if option.text == "counted":
                reason = f"no quorum collects `{message.name.span.text}`"
                help = "each message runs one plain handler; a quorum is `on 2 of M { … }`"
                yield report_ineffective("`counted`", option.span, reason, help)
    if network and all(list_networks(m) and (m.delay or not network.delay) for m in messages):
        reason = "every message has a network of its own" if messages else "there is no message"
        yield report_ineffective("this network", network.span, reason)


def _check_declarations(nodes: Sequence[Node]) -> Iterator[Diagnostic]:
    checks_deadlock = any(isinstance(node, ast.NoDeadlock | ast.Process) for node in nodes)
    for node in nodes:
        match node:
            case ast.Final() if not checks_deadlock:
                reason, help = "this spec is not checked for deadlock", "add `no deadlock`"
                yield report_ineffective("`final`", node.span, reason, help)
            case ast.Detector() if ast.Ident("suspects") not in nodes:
                yield report_ineffective("this detector", node.span, "nothing calls `suspects`")
            case ast.Procedure(_, parameters):
                names = [parameter.name for parameter in parameters]
                for name in (
                    n for i, n in enumerate(names) if n in names[i + 1 :] and n.text != "_"
                ):
                    reason = "a later parameter has this name, and the two are not compared"
                    yield report_ineffective("this name", name.span, reason)
            case ast.FaultClause(parts):
                for groups in [part for part in parts if isinstance(part, ast.Groups)][1:]:
                    reason, help = "only the first counts", "write one line for each partition"
                    yield report_ineffective("this list of groups", groups.span, reason, help)


def _check_instances(files: tuple[Parsed, ...]) -> Iterator[Diagnostic]:
    """Only the roles that have an instance run its code."""
    if not any(isinstance(item, ast.Component) for one in files for item in one.file.items):
        return
    for space, items in Project(files, Problems()).items.items():
        uses = {
            role.name.text: {m.name.text: m for m in role.members if isinstance(m, ast.Use)}
            for role in items
            if isinstance(role, ast.Role)
        }
        for name, use in (pair for own in uses.values() for pair in own.items()):
            inner = space.find_namespace(name)
            if not (inner and (component := inner.component)):
                continue
            sides = [member.role for member in component.members if isinstance(member, ast.Side)]
            for side, role in zip(
                component.type_parameters, list_arguments(use, space), strict=False
            ):
                if side in sides and role in uses and name not in uses[role]:
                    what, reason = f"the code of `{name}` for `{role}`", f"`{role}` does not use it"
                    help = "add the same line to that role, or move it outside the roles"
                    yield report_ineffective(what, use.span, reason, help)
        for item in () if uses else items:
            if isinstance(item, ast.Use):
                yield report_ineffective("this instance", item.span, "there is no role to run it")


def _check_punctuality(members: Sequence[Node]) -> Iterator[Diagnostic]:
    """Only a thread can be punctual, and `not punctual` overrules `punctual`."""
    threads = [member.punctuality for member in members if isinstance(member, ast.Process)]
    for declared in (own for own in threads if not all(one.is_punctual for one in own)):
        for one in (one for one in declared if one.is_punctual):
            reason = "other code of the same thread is declared `not punctual`"
            yield report_ineffective("`punctual`", one.span, reason, "remove one of the two")
    applied = {one.span for declared in threads for one in declared}
    for one in (one for member in members for one in getattr(member, "punctuality", ())):
        if one.span not in applied:
            what = "`punctual`" if one.is_punctual else "`not punctual`"
            reason = "this code is one step, so no time passes inside it"
            help = "to bound when it begins, use a `deadline` or a message with `delay at most`"
            yield report_ineffective(what, one.span, reason, help if one.is_punctual else "")


def _check_counts(members: Sequence[Node]) -> Iterator[Diagnostic]:
    """The count on a callback's handler replaces those of the handlers that call it."""
    tasks = [member for member in members if isinstance(member, Task)]
    for task in tasks:
        own = getattr(task.trigger, "threads", None)
        if own and task.count and own is not task.count:
            what = f"the count `{own.ident.text}`" if isinstance(own, ast.Name) else "another count"
            yield report_ineffective(what, task.count.span, "this one replaces it")
    for member in members:
        count = member.threads if isinstance(member, ast.Procedure) else None
        if count and not any(task.count is count for task in tasks):
            reason = "no handler, timeout or action takes its threads from this callback"
            yield report_ineffective("this count", count.span, reason)
