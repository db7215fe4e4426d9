"""Warns of declarations and modifiers that have no effect where they are written."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Node
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.declarations.pinned_network import list_exceptions
from dsmc.frontend.typecheck.expansion import list_idle_blocks
from dsmc.frontend.typecheck.expansion.networks import list_networks
from dsmc.frontend.typecheck.expansion.threads import Task
from dsmc.frontend.typecheck.instance import Instance
from dsmc.frontend.typecheck.traffic import mentions_suspects


def report_ineffective(what: str, span: Span, reason: str, help: str = "remove it") -> Diagnostic:
    """Return the error that something has no effect."""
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
    yield from _check_messages(nodes)
    # A model's line that limits the options of messages has an effect, even if none is on that network.
    limits_options = instance.network and list_exceptions(items, instance.network)
    if not limits_options:
        yield from _check_network(nodes, instance.network or network)
    yield from _check_declarations(nodes)
    yield from _check_instances(files)
    yield from _check_role_blocks(files, instance)
    for item in items:
        match item:
            case ast.Variable("volatile" | "buffered" as storage, name):
                reason = "no crash affects a shared variable"
                help = "declare it in a role"
                yield report_ineffective(f"`{storage}`", name.span, reason, help)
            case ast.Role(members=members):
                yield from _check_counts(members)
                yield from _check_punctuality(members)


def _check_given_types(files: tuple[Parsed, ...], instance: Instance) -> Iterator[Diagnostic]:
    """Warn of a type on a line that only sets a constant, as in a model or a `use`."""
    given: list[Node] = list(instance.typed)
    for node in (node for parsed in files for node in inside(parsed.file)):
        if isinstance(node, ast.Use | ast.Refines):
            given += node.items if isinstance(node, ast.Refines) else node.constants
    for const in given:
        if isinstance(const, ast.Const) and const.type:
            reason = f"`{const.name.text}` keeps the type of its declaration"
            yield report_ineffective("this type", const.type.span, reason)


def _check_replaced(spec: Parsed, instance: Instance) -> Iterator[Diagnostic]:
    """Warn of the faults, network or detector of a file if each of its models replaces them."""
    items = spec.file.items
    models = [item for item in items if isinstance(item, ast.Model) and item.spec is None]
    if not models:
        return
    for kind, given, what in (
        (ast.Faults, instance.faults, "`faults` block"),
        (ast.Network, instance.network, "network"),
        (ast.Detector, instance.detector, "detector"),
    ):
        is_always_replaced = all(
            any(isinstance(line, kind) for line in model.items) for model in models
        )
        if given is None or not is_always_replaced:
            continue
        reason = "every model in this file replaces it with its own"
        help = f"to check it, add a model that has no {what}: `model as_declared {{}}`"
        for item in items:
            is_repeated = any(item in model.items for model in models)
            if isinstance(item, kind) and item != ast.Faults(()) and not is_repeated:
                yield report_ineffective(f"this {what}", item.span, reason, help)


def _check_messages(nodes: Sequence[Node]) -> Iterator[Diagnostic]:
    """Warn of useless options of messages."""
    messages = [node for node in nodes if isinstance(node, ast.Message)]
    quorums = [node for node in nodes if isinstance(node, ast.QuorumHandler | ast.Collect)]
    collected = {quorum.pattern.message for quorum in quorums}
    for message in messages:
        networks = list_networks(message)
        for option in networks:
            if option != networks[-1]:
                reason = f"`{networks[-1].text}` replaces it"
                yield report_ineffective(f"`{option.text}`", option.span, reason)
        for option in message.options:
            if option.text == "counted" and message.name.text not in collected:
                reason = f"no quorum collects `{message.name.span.text}`"
                help = "each message runs one plain handler; a quorum is `on 2 of M { … }`"
                yield report_ineffective("`counted`", option.span, reason, help)


def _check_network(nodes: Sequence[Node], network: ast.Network | None) -> Iterator[Diagnostic]:
    """Warn of a network that no message uses."""
    messages = [node for node in nodes if isinstance(node, ast.Message)]
    if network and not any(depends_on_network(message, network) for message in messages):
        reason = "every message has a network of its own" if messages else "there is no message"
        yield report_ineffective("this network", network.span, reason)


def depends_on_network(message: ast.Message, network: ast.Network) -> bool:
    """Return whether a message may take its ordering or its delay bound from a network."""
    # The bound of a standard component may be 0, which leaves that of the network.
    has_own_delay = message.delay is not None and not is_prelude(message.span.source)
    inherits_delay = network.delay is not None and not has_own_delay
    return inherits_delay or not list_networks(message)


def _check_declarations(nodes: Sequence[Node]) -> Iterator[Diagnostic]:
    """Warn of a useless `final` or detector, and further groups in a partition."""
    checks_deadlock = any(isinstance(node, ast.NoDeadlock | ast.Process) for node in nodes)
    for node in nodes:
        match node:
            case ast.Final() if not checks_deadlock:
                reason = "this spec is not checked for deadlock"
                yield report_ineffective("`final`", node.span, reason, help="add `no deadlock`")
            case ast.Detector() if not mentions_suspects(nodes):
                yield report_ineffective("this detector", node.span, "nothing calls `suspects`")
            case ast.FaultClause(parts):
                partitions = [part for part in parts if isinstance(part, ast.Groups)]
                for groups in partitions[1:]:
                    reason = "only the first counts"
                    help = "write one line for each partition"
                    yield report_ineffective("this list of groups", groups.span, reason, help)


def _check_instances(files: tuple[Parsed, ...]) -> Iterator[Diagnostic]:
    """Warn of the code of instances that no role runs."""
    items = [item for parsed in files for item in parsed.file.items]
    if any(isinstance(item, ast.Role) for item in items):
        return
    for item in items:
        if isinstance(item, ast.Use):
            yield report_ineffective("this instance", item.span, "there is no role to run it")


def _check_role_blocks(files: tuple[Parsed, ...], instance: Instance) -> Iterator[Diagnostic]:
    """Warn of the code that a component has for a role, if the argument of an instance does not get it."""
    for use, argument, is_role in list_idle_blocks(files, instance):
        what = f"the code of `{use.name.span.text}` for `{argument}`"
        if is_role:
            help = "add the same line to each role that needs the code"
            yield report_ineffective(what, use.span, f"`{argument}` does not use it", help)
        else:
            yield report_ineffective(what, use.span, f"`{argument}` is not a role", "pass a role")


def _check_punctuality(members: Sequence[Node]) -> Iterator[Diagnostic]:
    """Warn of a `punctual` that `not punctual` overrules, and of either on code without a thread."""
    threads = [member for member in members if isinstance(member, ast.Process)]
    for thread in threads:
        is_overruled = not all(modifier.is_punctual for modifier in thread.punctuality)
        for modifier in thread.punctuality:
            if is_overruled and modifier.is_punctual:
                reason = "other code of the same thread is declared `not punctual`"
                yield report_ineffective(
                    "`punctual`", modifier.span, reason, "remove one of the two"
                )

    applied = {modifier.span for thread in threads for modifier in thread.punctuality}
    written = [modifier for member in members for modifier in getattr(member, "punctuality", ())]
    reason = "this code is one step, so no time passes inside it"
    for modifier in written:
        if modifier.span in applied:
            continue
        if modifier.is_punctual:
            help = "to bound when it begins, use a `deadline` or a message with `delay at most`"
            yield report_ineffective("`punctual`", modifier.span, reason, help)
        else:
            yield report_ineffective("`not punctual`", modifier.span, reason)


def _check_counts(members: Sequence[Node]) -> Iterator[Diagnostic]:
    """Warn of a thread count that the count of a callback replaces, or that no task takes."""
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
