"""What is no mistake, but seldom meant: messages that nobody takes, what nobody sends or calls."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Node
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.frontend.typecheck.expansion.threads import add_callers
from dsmc.frontend.typecheck.ineffective import find_ineffective
from dsmc.frontend.typecheck.instance import Instance
from dsmc.frontend.typecheck.program import check_spec
from dsmc.frontend.typecheck.traffic import ANY, kind_of

#: Where a kind of message is first mentioned so.
Places = dict[str, Span]


def warnings_of(
    files: tuple[Parsed, ...],
    instance: Instance = Instance(),  # noqa: B008
) -> tuple[Diagnostic, ...]:
    """The warnings of a spec without mistakes, given as its files; in the order of the text."""
    items, checked = list_items(files, instance), check_spec(files, instance)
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
        *checked.ambiguities,
        *find_ineffective(files, items, instance),
        *_find_stray_processes(items),
        *_find_stopping_callbacks(items),
    )
    return tuple(sorted(dict.fromkeys(found), key=lambda d: d.order))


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


def _find_stopping_callbacks(items: Sequence[Node]) -> Iterator[Diagnostic]:
    """A component can catch a `throw` in its callback, but not a `stop`."""
    for role in (item for item in items if isinstance(item, ast.Role)):
        procedures = {
            one.name.text: one for one in (*items, *role.members) if isinstance(one, ast.Procedure)
        }
        callbacks = {name for name, one in procedures.items() if one.is_callback}
        for name, procedure in procedures.items() if callbacks else ():
            stop = next((n for n in inside(procedure) if isinstance(n, ast.StopStatement)), None)
            if stop and (callers := add_callers({name}, procedures) & callbacks):
                yield Diagnostic(
                    "D843",
                    f"this `stop` also skips the code that follows the callback `{min(callers)}`",
                    stop.span,
                    "the component neither completes its work nor undoes it",
                    "use `return` or `throw`",
                )
