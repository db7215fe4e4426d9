"""Rewrites of branches, guards and sends that keep every step."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.frontend.syntax import ast
from tests.support.laws.respelling.outline import (
    Code,
    Outline,
    begin_block,
    insert_after,
    set_guard,
)
from tests.support.laws.respelling.rewrite import Change, Rewrite
from tests.support.meaning.rewrites import find_nodes, replace_node


def _write_block(branch: ast.Node | None) -> str:
    """Return a branch of an `if` as a block. It may be missing, or be another `if`."""
    text = branch.span.text if branch else "skip"
    return text if isinstance(branch, ast.Block) else f"{{ {text} }}"


def invert_if(outline: Outline) -> Iterator[Change]:
    """The branches of an `if` change places, and its condition is negated. This has no condition."""
    for code in outline.code:
        for one in find_nodes(code.member, ast.IfStatement):
            branches = f"{_write_block(one.orelse)} else {one.then.span.text}"
            yield [replace_node(one, f"if not ({one.condition.span.text}) {branches}")]


def nest_conditions(outline: Outline) -> Iterator[Change]:
    """`if a and b { … }` without `else` becomes `if a { if b { … } }`, where that takes no step."""
    for statement in (one for block in outline.list_step_blocks() for one in block.items):
        match statement:
            case ast.IfStatement(ast.Binary(first, "and", second), then, None):
                inner = f"if ({second.span.text}) {then.span.text}"
                yield [replace_node(statement, f"if ({first.span.text}) {{ {inner} }}")]


def _may_test_ghost(outline: Outline, code: Code, condition: ast.Node) -> bool:
    """Such a condition may control only ghost updates. A local can pass a ghost's value on."""
    bindings = find_nodes(code.member, ast.Let | ast.LocalVariable)
    return any(outline.uses(one, outline.ghosts) for one in (condition, *bindings))


def return_early(outline: Outline) -> Iterator[Change]:
    """`if c { … }` at the end of code that is one step becomes `if not c { return }; …`."""
    for code in outline.steps:
        match code.member.body.items[-1:]:
            case [ast.IfStatement(condition, then, None) as last]:
                if not _may_test_ghost(outline, code, condition):
                    leave = f"if not ({condition.span.text}) {{ return }}"
                    yield [replace_node(last, f"{leave}; {then.span.text[1:-1]}")]


def _list_plain_steps(outline: Outline) -> list[Code]:
    """Return the steps whose guard only disables them.

    The fault `mutate` ignores a guard, time waits for that of a deadline, and a quorum collects its
    messages while the guard is false.
    """
    special = ast.Deadline | ast.QuorumHandler
    steps = [] if outline.mentions("mutate") else outline.steps
    return [code for code in steps if not isinstance(code.member, special)]


def require_guard(outline: Outline) -> Iterator[Change]:
    """A guard that only disables its step becomes a `require`.

    Time waits for the guard of a handler whose message has a delay bound, so its body must not block.
    """
    for member in (code.member for code in _list_plain_steps(outline) if code.member.when):
        if isinstance(member, ast.Handler) and outline.mentions("delay"):
            continue
        yield [
            set_guard(member, []),
            begin_block(member.body, [f"require {member.when.span.text}"]),
        ]


def split_handler(outline: Outline) -> Iterator[Change]:
    """A handler that consists of one `if` becomes a handler for each branch."""
    for code in _list_plain_steps(outline):
        match code.member:
            case ast.Handler(body=ast.Block([ast.IfStatement(condition, then, orelse)])) as handler:
                if _may_test_ghost(outline, code, condition) or outline.calls_procedure(condition):
                    continue
                guard = f"({handler.when.span.text}) and " if handler.when else ""
                head = outline.text[handler.span.start : set_guard(handler, [])[0]]
                head, test = f"{head} when {guard}", f"({condition.span.text})"
                parts = f"{head}{test} {then.span.text}; {head}not {test} {_write_block(orelse)}"
                yield [replace_node(handler, parts)]


def pick_parameters(outline: Outline) -> Iterator[Change]:
    """The parameters of a step are picked in its body, and its guard is required there.

    A fair action is left alone, since it is fair for each choice of parameters. So is a step that a
    property or a scenario may name with arguments.
    """
    for member in (code.member for code in _list_plain_steps(outline)):
        binders = getattr(member, "binders", ())
        if not binders or "fair" in outline.text[member.span.start : member.name.span.start]:
            continue
        if outline.mentions("enabled", "scenario") or any(len(one.names) > 1 for one in binders):
            continue
        statements = [f"pick {binder.span.text}" for binder in binders]
        statements += [f"require {member.when.span.text}"] if member.when else []
        yield [
            (member.name.span.end, member.body.span.start, " "),
            begin_block(member.body, statements),
        ]


def address_reply(outline: Outline) -> Iterator[Change]:
    """A `reply` becomes a `send` to the sender, in a handler without a `receive` or `from`."""
    name = outline.new_name
    for handler in (code.member for code in outline.code if isinstance(code.member, ast.Handler)):
        if handler.sender or "." in handler.pattern.message or find_nodes(handler, ast.Receive):
            continue
        for reply in find_nodes(handler, ast.Reply):
            send = replace_node(reply, f"send {reply.message.span.text} to {name}")
            yield [insert_after(handler.pattern, f" from {name} "), send]


def send_in_loop(outline: Outline) -> Iterator[Change]:
    """A `broadcast` to a role or to `others` becomes a loop of sends, where that takes no step.

    No crash may interrupt it, since a broadcast then reaches any subset and a loop only a prefix. No
    message may be synchronous, since its handler could change what is sent next. The spec must have no
    range error, since a loop over no nodes does not evaluate the message.
    """
    if outline.has_crashes or outline.has_range_error or outline.mentions("synchronous"):
        return
    groups = {"others", *(role.name.text for role in outline.roles)}
    for one in (one for block in outline.list_step_blocks() for one in block.items):
        if isinstance(one, ast.Broadcast) and one.to.span.text in groups:
            if outline.calls_procedure(one):
                continue
            send = f"send {one.message.span.text} to {outline.new_name}"
            yield [replace_node(one, f"for {outline.new_name} in {one.to.span.text} {{ {send} }}")]


REWRITES = (
    Rewrite("invert-if", invert_if, rate=0.5),
    Rewrite("nest-conditions", nest_conditions),
    Rewrite("early-return", return_early, rate=0.5),
    Rewrite("guard-to-require", require_guard, rate=0.4),
    Rewrite("split-handler", split_handler, rate=0.7),
    Rewrite("parameters-to-pick", pick_parameters, rate=0.5),
    Rewrite("reply-to-send", address_reply, rate=0.5),
    Rewrite("broadcast-to-loop", send_in_loop, rate=0.7),
)
