"""What is no mistake, but seldom meant: messages that nobody takes, what nobody sends or calls."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Node
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.frontend.typecheck.traffic import ANY, inside, kind_of

#: Where a kind of message is first mentioned so.
Places = dict[str, Span]


def warnings_of(files: tuple[Parsed, ...]) -> tuple[Diagnostic, ...]:
    """The warnings of a spec without mistakes, given as its files; in the order of the text."""
    items = list_items(files)
    code = [item for item in items if isinstance(item, ast.Role | ast.Procedure)]
    sent: Places = {}
    handled: Places = {}
    for node in (node for part in code for node in inside(part)):
        match node:
            case ast.Send(message) | ast.Broadcast(message) | ast.Reply(message):
                sent.setdefault(kind_of(message), message.span)
            case ast.Pattern(kind):
                handled.setdefault(kind, node.span)
    found = (
        *_untaken(sent, handled),
        *_unsent(sent, handled),
        *_uncalled(items),
        *_captured(code),
        *_find_stray_processes(items),
    )
    return tuple(sorted(found, key=lambda d: d.order))


def _untaken(sent: Places, handled: Places) -> Iterator[Diagnostic]:
    for kind in sent.keys() - handled.keys() - {ANY}:
        message = f"no handler or `receive` accepts `{kind}`"
        yield Diagnostic("D801", message, sent[kind], "this message is never received")


def _unsent(sent: Places, handled: Places) -> Iterator[Diagnostic]:
    """A message that is held in a variable may be of any kind: then it is not known who sends what."""
    if ANY not in sent:
        for kind in handled.keys() - sent.keys():
            yield Diagnostic(
                "D802", f"`{kind}` is never sent", handled[kind], "this handler never runs"
            )


def _uncalled(items: Sequence[Node]) -> Iterator[Diagnostic]:
    """A procedure is checked for each kind of code that calls it."""
    called: set[str] = set()
    written: list[ast.Ident] = []
    for node in (node for item in items for node in inside(item)):
        match node:
            case ast.Call(ast.Name(ident)):
                called.add(ident.text)
            case ast.Procedure(name):
                written.append(name)
    for name in written:
        if name.text not in called and "." not in name.text:  # a library offers more than is used
            message = f"the procedure `{name.text}` is never called"
            yield Diagnostic("D803", message, name.span, "its body is not type-checked")


def _find_stray_processes(items: Sequence[Node]) -> Iterator[Diagnostic]:
    for item in items:
        if isinstance(item, ast.Process):
            yield Diagnostic(
                "D817",
                "a `process` outside a role is ignored",
                item.span,
                "this code never runs, so no verdict covers it",
                "move it into a role: `role R { process { … } }`",
            )


def _captured(code: Sequence[Node]) -> Iterator[Diagnostic]:
    """A handler that writes `x` in its pattern and `self.x` elsewhere takes them for two values."""
    for role in (part for part in code if isinstance(part, ast.Role)):
        variables = {m.name.text for m in role.members if isinstance(m, ast.Variable)}
        for handler in inside(role):
            if not isinstance(
                handler, ast.Handler | ast.QuorumHandler | ast.MessageArm | ast.Collect
            ):
                continue
            for argument in handler.pattern.arguments:
                value = argument.value if isinstance(argument, ast.NamedArgument) else argument
                name = value.ident.text if isinstance(value, ast.Name) else ""
                if name in variables and _uses_as_two(handler, name):
                    yield Diagnostic(
                        "D809",
                        f"`{name}` in this pattern compares the field with the variable `{name}`",
                        value.span,
                        "messages with any other value are not received",
                        f"to bind the field, use another name; to compare, write `self.{name}`",
                    )


def _uses_as_two(handler: Node, name: str) -> bool:
    bare, qualified = 0, False
    for node in inside(handler):
        match node:
            case ast.Name(ident) if ident.text == name:
                bare += 1
            case ast.Member(ast.OwnNode(), ident) if ident.text == name:
                qualified = True
            case ast.Assign(ast.Name(a), ":=", ast.Name(b)) if a.text == b.text == name:
                return True
    return qualified and bare > 1  # once is the pattern itself
