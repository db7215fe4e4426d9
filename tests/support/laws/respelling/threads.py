"""Rewrites that change which thread runs some code, or how a step of a thread is delimited."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise

from dsmc.frontend.syntax import ast
from tests.support.laws.respelling.outline import (
    Outline,
    insert_after,
    insert_before,
    list_words,
)
from tests.support.laws.respelling.rewrite import Change, Rewrite
from tests.support.meaning.rewrites import find_nodes, list_locals, replace_node

_BINDING = ast.Let | ast.LocalVariable | ast.Pick
#: The words that open and close an operation or a transaction, which belongs to one thread.
_OPENS = "begin"
_CLOSES = ("end", "refused", "unknown", "commit", "abort", "cancel", "refuse", "rollback")


def _allows_idle_steps(outline: Outline) -> bool:
    """May a thread take further steps that change no variable of the spec?

    No property may count steps. Nor may time, or the sender of a synchronous message, depend on whether a
    thread is ready to go on.
    """
    return not (outline.counts_steps or outline.has_timed_steps or outline.mentions("synchronous"))


def _numbers_threads(outline: Outline) -> bool:
    """Does the spec use the number of a thread: as the holder of a lock, for a saga, or in `tx[c]`?"""
    indexed = {one.of.span.text for one in outline.find(ast.Index)}
    names_session = not indexed.isdisjoint(outline.list_names(ast.History))
    return names_session or outline.mentions("thread", "holder", "readers", "saga")


# ------------------------------------------------------------------ processes


def _list_brackets(outline: Outline, statements: Sequence[ast.Node]) -> list[str]:
    """Return the words that open and close operations, in order, with procedures at their calls."""
    parts = (part for statement in statements for part in outline.add_callees(statement))
    words = (word for part in parts for word in re.findall(r"\w+", part.span.text))
    return [word for word in words if word == _OPENS or word in _CLOSES]


def _can_cut(outline: Outline, before: Sequence[ast.Node], after: Sequence[ast.Node]) -> bool:
    """Does neither a local, an operation nor a transaction last from some statements into the next?"""
    declared = {name for one in before if isinstance(one, _BINDING) for name in list_locals(one)}
    earlier, later = _list_brackets(outline, before), _list_brackets(outline, after)
    is_open = earlier[-1:] == [_OPENS] or later[:1] not in ([], [_OPENS])
    return not is_open and declared.isdisjoint(list_words(*after) - {"_"})


def _write_turn(outline: Outline, number: int, statements: Sequence[ast.Node]) -> str:
    """Return the step that runs the statements as a thread, and then passes the turn on.

    The turn is 0 meanwhile, so a `stop` or an uncaught exception ends the sequence.
    """
    turn = outline.new_name
    waits = any(find_nodes(one, ast.AwaitStatement | ast.Receive | ast.Lock) for one in statements)
    body = "; ".join([f"{turn} := 0", *(one.span.text for one in statements)])
    head = f"{'fair action' if waits else 'timeout[1]'} {turn}_{number} when {turn} == {number}"
    return f"{head} {{ {body}; {turn} := {number + 1} }}"


def split_process(outline: Outline) -> Iterator[Change]:
    """A process of one thread becomes one or two fair actions or timeouts that run in turn.

    The spec must allow idle steps, and not use the numbers of threads. It must have no range error, which
    a second `begin` in one thread can be.
    """
    if not _allows_idle_steps(outline) or _numbers_threads(outline) or outline.has_range_error:
        return
    for process in (code.member for code in outline.code if isinstance(code.member, ast.Process)):
        items = process.body.items
        if process.count or not items or (process.name and process.name.text in list_words(*items)):
            continue
        cuts = [[n] for n in range(1, len(items)) if _can_cut(outline, items[:n], items[n:])]
        for cut in cuts or [[]]:
            parts = [items[start:end] for start, end in pairwise([0, *cut, len(items)])]
            turns = [_write_turn(outline, number, part) for number, part in enumerate(parts, 1)]
            variable = f"var {outline.new_name}: 0..{len(parts) + 1} = 1"
            yield [replace_node(process, "; ".join([variable, *turns]))]


# ------------------------------------------------------------------ handlers


def _has_one_effect(outline: Outline, block: ast.Node | None) -> bool:
    """Is each path through it at most one simple statement, chosen by conditions that cannot change?"""
    match block:
        case None | ast.Block([]) | ast.Skip() | ast.Assign() | ast.Send() | ast.Reply():
            return True
        case ast.CallStatement():
            return True
        case ast.Block([only]):
            return _has_one_effect(outline, only) and not outline.calls_procedure(only)
        case ast.IfStatement(condition, then, orelse):
            branches = (_has_one_effect(outline, branch) for branch in (then, orelse))
            return not outline.reads_state(condition) and all(branches)
    return False


def _can_take_early(outline: Outline, handler: ast.Handler) -> bool:
    """Is a message that the handler takes now and handles later like one that arrives later?"""
    message = outline.find_message(handler.pattern.message)
    if not message or message.options or outline.mentions("fifo", "cascade", "between"):
        return False
    heads = filter(None, (handler.pattern, handler.sender, handler.when))
    can_block = outline.uses(handler.body, {"require", "pick"})
    is_observed = any(one.ident.text == "network" for one in outline.find(ast.Name))
    is_observed |= "network" in outline.imported_words
    return not (can_block or is_observed or any(map(outline.reads_state, heads)))


def run_as_thread(outline: Outline) -> Iterator[Change]:
    """A handler that is one step becomes a thread, by a wait that is over at once or a thread count.

    The spec must allow idle steps and not use the numbers of threads, and the handler must be able to take
    its message early. It must record no operation or transaction, whose session is the thread. A body with
    several effects becomes `atomic`, so then no crash may interrupt it. `no deadlock` must not be declared,
    because the first thread of a spec makes its terminal states valid.
    """
    if not _allows_idle_steps(outline) or _numbers_threads(outline) or outline.mentions("deadlock"):
        return
    lock = outline.new_name
    sessions = {
        one.name.text for one in outline.find(ast.History) if "transactions" in list_words(one)
    }
    for code in (code for code in outline.steps if isinstance(code.member, ast.Handler)):
        handler, body = code.member, code.member.body.span.text
        if not _can_take_early(outline, handler) or outline.uses(
            handler, {*sessions, _OPENS, *_CLOSES[:3]}
        ):
            continue
        if not _has_one_effect(outline, handler.body):
            if outline.has_crashes:
                continue
            body = f"{{ atomic {body} }}"
        mutex = outline.declare(f"var {lock}: mutex", code.role)
        yield [replace_node(handler.body, f"{{ lock {lock} {body} }}"), mutex]
        yield [replace_node(handler.body, f"{{ await true; {body[1:]}")]
        yield [insert_before(handler.pattern, "[1] "), replace_node(handler.body, body)]


# ------------------------------------------------------------------ atomic


def _is_ending(statement: ast.Node) -> bool:
    return isinstance(statement, ast.Event) and statement.kind != _OPENS


def _list_single_steps(outline: Outline, block: ast.Block) -> Iterator[Sequence[ast.Node]]:
    """Yield each simple statement. Unless a crash could part them, the end of an operation joins it."""
    simple = ast.Assign | ast.Send | ast.Reply | ast.CallStatement | ast.Event
    for position, first in enumerate(block.items):
        is_step = isinstance(first, simple) and not _is_ending(first)
        if is_step and first.span.text != "throw" and not outline.calls_procedure(first):
            following = block.items[position + 1 : position + 2]
            is_joined = following and _is_ending(following[0]) and not outline.has_crashes
            is_joined = is_joined and not outline.calls_procedure(following[0])
            yield (first, *following) if is_joined else (first,)


def wrap_in_atomic(outline: Outline) -> Iterator[Change]:
    """A simple statement is wrapped in `atomic`. Without crashes, so is the body of a step.

    The spec must have no transactions of a component, in which `atomic` says when an effect occurs. Nor may
    it cancel code with `try … or`, which can do so before any `atomic` block.
    """
    if (
        outline.has_transactions
        or outline.mentions("CANCELLATIONS")
        or outline.find(ast.Interruptible)
    ):
        return
    for block in (block for code in outline.code if code.role for block in code.blocks):
        for statements in _list_single_steps(outline, block):
            yield [insert_before(statements[0], "atomic { "), insert_after(statements[-1], " }")]
    for code in () if outline.has_crashes else outline.steps:
        yield [replace_node(code.member.body, f"{{ atomic {code.member.body.span.text} }}")]


REWRITES = (
    Rewrite("process-to-actions", split_process, adds_steps=True),
    Rewrite("handler-to-thread", run_as_thread, adds_steps=True),
    Rewrite("atomic", wrap_in_atomic, rate=0.5),
)
