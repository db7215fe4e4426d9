"""Finds quorums that count other messages than their author expects.

Example: with both `on 2 of Vote` and `on 3 of Vote`, each vote goes to only one handler, so three voters can
never complete both. A property that forbids the second outcome then holds for the wrong reason.

Competing handlers, a majority of the wrong set and repeated votes are suspected whenever the types allow
them, and a search confirms that the situation occurs. The code may rule out repeats (`saved_repeats.py`).
`check_self` needs no search: it warns only if no statement could send the missing message.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from functools import partial
from itertools import combinations, product
from typing import TypeAlias

from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.base.frozen import replace
from dsmc.frontend.lower.analyses.patterns import accepts, wildcard
from dsmc.frontend.lower.analyses.routines import list_kinds
from dsmc.frontend.pitfalls.faults import list_restarting
from dsmc.frontend.pitfalls.liveness import checks_progress, is_about_progress
from dsmc.frontend.pitfalls.run_counts import RunCounts
from dsmc.frontend.pitfalls.saved_repeats import may_save_repeat
from dsmc.frontend.pitfalls.suspect import Competition, Condition, Repeat, Suspect
from dsmc.frontend.pitfalls.traffic import advances, estimate_runs, list_arms, list_receives
from dsmc.frontend.pitfalls.values import may_hold
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj, exists, me
from dsmc.ir.flow import AnyLoop
from dsmc.ir.fresh import list_blocks
from dsmc.ir.names import SELF
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Handler, NetworkKind, Program, QuorumHandler, RoleCode
from dsmc.ir.simplify import simplify

_Quorum: TypeAlias = QuorumHandler | s.Collect
_Receiver: TypeAlias = Handler | s.Arm | _Quorum
#: The most messages that are tried in each sampled state.
_MOST_MESSAGES = 1024


def check_competition(program: Program, code: RoleCode) -> Iterator[Suspect]:
    """Warn of each quorum from which another handler may take a message away."""
    for first, second in _list_rivals(code):
        if not (first.pattern and second.pattern and first.pattern.kind == second.pattern.kind):
            continue
        if not isinstance(first, _Quorum) and not isinstance(second, _Quorum):
            continue
        decl = program.message(first.pattern.kind)
        is_in_process = isinstance(second, s.Arm | s.Collect)
        if decl.counted and not is_in_process:
            continue  # every `on` handler sees a counted message
        message = wildcard(decl)
        first_guard = _find_guard(first, second)
        second_guard = _find_guard(second, first)
        both_take = conj(
            accepts(first.pattern, message, first_guard),
            accepts(second.pattern, message, second_guard),
        )
        if not may_hold(both_take):
            continue

        fix = f"add `counted` to the declaration of `{message.kind}`"
        if is_in_process:
            fix = f"use `on` handlers and {fix}"
        warning = Diagnostic(
            "D804",
            f"a quorum competes with another handler for `{message.kind}`",
            second.pattern.span,
            "each message goes to only one of them",
            f"to let both see every message, {fix}",
            (Note(first.pattern.span, "this takes the same messages"),),
        )
        # A search sees which steps can take a message, but the steps of a quorum do not test its guard.
        quorum_guard = first_guard if isinstance(first, _Quorum) else second_guard
        is_guarded = quorum_guard != x.TRUE
        overlap = _build_overlap(both_take, message, code.role) if is_guarded else x.TRUE
        if decl.network is not NetworkKind.SYNCHRONOUS:
            yield Suspect(warning, Competition(first.span, second.span, overlap))
        else:
            yield Suspect(warning, Condition(overlap) if is_guarded else None)


def _list_rivals(code: RoleCode) -> Iterator[tuple[_Receiver, _Receiver]]:
    """Yield the pairs of receivers that may wait at the same time. A handler comes before an arm."""
    handlers: tuple[_Receiver, ...] = (*code.handlers, *code.quorum_handlers)
    yield from combinations(handlers, 2)
    for receive in list_receives(code):
        yield from combinations(receive.arms, 2)
        yield from product(handlers, receive.arms)
    arms_by_process = [list_arms(replace(code, processes=(process,))) for process in code.processes]
    for first_arms, second_arms in combinations(arms_by_process, 2):
        yield from product(first_arms, second_arms)


def _find_guard(receiver: _Receiver, rival: _Receiver) -> x.Expr:
    """Return the guard under which a receiver competes with a rival.

    A quorum collects messages whatever its guard says, so two quorums can always starve each other. But a
    plain handler that runs only while the quorum's guard is false is meant to take those messages.
    """
    if not isinstance(receiver, _Quorum):
        return receiver.when
    if isinstance(rival, _Quorum):
        return x.TRUE
    # The quorum still wants messages while a test of the collected ones is false.
    parts = x.conjuncts(receiver.when)
    return conj(*(part for part in parts if receiver.bound not in x.free_names(part)))


def _build_overlap(both_take: x.Expr, message: s.Pattern, role: t.Role) -> x.Expr:
    """Return a condition on the state that is true if some node's rivals both accept some message.

    It omits the tests of a thread's locals, and those of the message if that has too many values.
    """
    bound = [(message.sender, message.sender_type), *filter(None, message.bound)]
    fields = [x.Local(name, of) for name, of in bound if name in x.free_names(both_take)]
    if math.prod(t.size(field.type) or math.inf for field in fields) > _MOST_MESSAGES:
        fields = []
    names = {SELF, *(field.name for field in fields)}
    overlap = conj(*(part for part in x.conjuncts(both_take) if x.free_names(part) <= names))
    for local in (*fields, me(role)):
        overlap = exists(local, x.whole(local.type), overlap)
    return overlap


def _list_quorums(code: RoleCode) -> Iterator[_Quorum]:
    yield from code.quorum_handlers
    yield from (arm for arm in list_arms(code) if isinstance(arm, s.Collect))


def check_subsets(code: RoleCode) -> Iterator[Suspect]:
    """Warn where `quorum` means a majority of a role, although only some of its nodes may answer."""
    for quorum in _list_quorums(code):
        match quorum.count, quorum.pattern.senders:
            case count, x.Apply(Op.IN, (_, nodes)) if count.span.text == "quorum":
                number = count.value if isinstance(count, x.Lit) else max(t.values(count.type))
                majority = apply(Op.MAJORITY, nodes, type=t.Int(1, number))
                differs = apply(Op.NE, majority, count)
                if may_hold(differs):
                    warning = Diagnostic(
                        "D805",
                        "`quorum` is a majority of all possible senders, not of the set after `in`",
                        count.span,
                        f"waits for {'' if isinstance(count, x.Lit) else 'up to '}{number} senders",
                        "write `majority of` for a majority of the set, or give the number",
                    )
                    differs = exists(me(code.role), x.whole(code.role), differs)
                    has_locals = x.free_names(nodes) - {SELF, *x.bound_in(nodes)}
                    yield Suspect(warning, None if has_locals else Condition(differs))


def check_self(code: RoleCode) -> Iterator[Suspect]:
    """Warn where `all of` waits for a message that the node never sends to itself."""
    for quorum in _list_quorums(code):
        pattern = quorum.pattern
        of = pattern.sender_type
        roles = of.roles if isinstance(of, t.NodeId) else (of,)
        if quorum.count.span.text != "all" or code.role not in roles:
            continue
        node = me(code.role) if of == code.role else x.Convert(me(code.role), of)
        is_left_out = x.negation(x.substitute(pattern.senders, {pattern.sender: node}))
        if not may_hold(is_left_out) and not _may_send_to_self(code, pattern.kind):
            warning = Diagnostic(
                "D827",
                f"`all` includes the node itself, which never sends `{pattern.kind}` to itself",
                quorum.count.span,
                "this quorum is never complete",
                f"write `all of {pattern.kind} from others`, or name another set after `from`",
            )
            yield Suspect(warning)


def _may_send_to_self(code: RoleCode, kind: str, followed: frozenset[str] = frozenset()) -> bool:
    """Return whether a node may send a kind of message to itself.

    A reply goes there only if its request does. The kinds that were `followed` so far end that recursion.
    """
    if kind in followed:
        return False
    receivers: tuple[_Receiver, ...] = (*code.handlers, *list_arms(code))

    def may_be_self(send: s.Send | s.Broadcast) -> bool:
        to = send.to
        while isinstance(to, x.Convert):
            to = to.of
        for receiver in receivers:
            request = receiver.pattern
            is_to_sender = request and isinstance(to, x.Local) and to.name == request.sender
            if request and is_to_sender and any(st is send for st in s.walk(receiver.body)):
                return _may_send_to_self(code, request.kind, followed | {kind})

        node_type = t.element_of(to.type) or to.type
        if node_type != code.role:
            return not isinstance(node_type, t.Role)
        return may_hold(apply(Op.EQ if node_type == to.type else Op.IN, me(code.role), to))

    statements = (statement for block in list_blocks(code) for statement in s.walk(block))
    sends = (statement for statement in statements if isinstance(statement, s.Send | s.Broadcast))
    return any(may_be_self(send) for send in sends if kind in list_kinds(send.message))


def check_repeats(program: Program) -> Iterator[Suspect]:
    """Warn where a sender's repeated message stays in flight, so that it can complete the next quorum.

    A violation may need the repeats of one kind of message to be discarded, or those of all suspected kinds.
    """
    if not checks_progress(program):
        return
    suspects = [found for code in program.codes for found in _suspect_repeats(program, code)]
    for kind, suspect in suspects:
        yield replace(suspect, safe_form=partial(_discard_repeats, {kind}))

    kinds = {kind for kind, _ in suspects}
    if len(kinds) > 1:
        for _, suspect in suspects:
            yield replace(suspect, safe_form=partial(_discard_repeats, kinds))


def _discard_repeats(kinds: set[str], program: Program) -> Program:
    """Return the program in which some kinds of message are `counted`."""
    messages = tuple(
        replace(message, counted=True) if message.kind.name in kinds else message
        for message in program.messages
    )
    return replace(program, messages=messages)


def _suspect_repeats(program: Program, code: RoleCode) -> Iterator[tuple[str, Suspect]]:
    """Yield each quorum of a role that may save a repeat, with the kind of its messages."""
    restarts = code.role in list_restarting(program)
    counts = RunCounts(program)
    for quorum in _list_quorums(code):
        pattern = quorum.pattern
        if program.message(pattern.kind).discards_repeats:
            continue
        if not may_save_repeat(program, code, quorum, counts):
            continue
        if quorum.when != x.TRUE or may_hold(apply(Op.GT, quorum.count, x.number(1))):
            warning = Diagnostic(
                "D811",
                f"a sender's repeated `{pattern.kind}` is saved for the next quorum",
                pattern.span,
                "the repeat stays in flight until this quorum is complete",
                f"to discard repeats, add `counted` to the declaration of `{pattern.kind}`",
            )
            likely = restarts or _recurs(code, quorum)
            repeat = Repeat(quorum.span)
            suspect = Suspect(warning, repeat, may_affect=is_about_progress, likely=likely)
            yield pattern.kind, suspect


def _recurs(code: RoleCode, quorum: _Quorum) -> bool:
    """Return whether a role may collect these messages twice in one round, with a new effect.

    The values in the pattern identify the round, such as the current term.
    """
    round_parts: set[x.Expr] = set()
    for value in filter(None, quorum.pattern.equal):
        round_parts.update(x.walk(simplify(value)))
    if any(isinstance(part, x.Local) and part.name != SELF for part in round_parts):
        return False  # assume that a local name numbers the rounds
    if isinstance(quorum, QuorumHandler):
        return _fires_again(code, quorum, round_parts)

    kind = quorum.pattern.kind
    count = sum(handler.pattern.kind == kind for handler in code.quorum_handlers)
    for process in code.processes:
        runs_once = process.count == 1 and not process.is_task
        count += _count_quorums(process.body, kind, runs_once=runs_once)
    return count > 1 or _is_in_loop(code, quorum, round_parts)


def _count_quorums(block: s.Block, kind: str, *, runs_once: bool) -> int:
    """Count the places at which some code collects a kind of message.

    Code that `runs_once` takes only one branch of a choice, so only the branch with the most places counts.
    """
    count = 0
    for statement in block:
        if isinstance(statement, s.Receive):
            collects = (arm for arm in statement.arms if isinstance(arm, s.Collect))
            count += sum(arm.pattern.kind == kind for arm in collects)

        is_once = runs_once and not isinstance(statement, AnyLoop)
        inner = [_count_quorums(body, kind, runs_once=is_once) for body in s.blocks_of(statement)]
        if is_once and isinstance(statement, s.If | s.Choose):
            count += max(inner, default=0)
        else:
            count += sum(inner)
    return count


def _fires_again(code: RoleCode, quorum: QuorumHandler, round_parts: set[x.Expr]) -> bool:
    """Return whether a handler may have a second effect before the round changes."""
    if advances(quorum.body, round_parts):
        return False
    sets_constants = all(
        isinstance(st, s.Assign) and isinstance(st.value, x.Lit) for st in quorum.body
    )
    if sets_constants and quorum.when == x.TRUE:
        return False

    actions = tuple(action for action in code.actions if not advances(action.body, round_parts))
    handlers = tuple(
        handler for handler in code.handlers if not advances(handler.body, round_parts)
    )
    within_round = replace(code, actions=actions, handlers=handlers)
    return estimate_runs(within_round, quorum.when, quorum.body) > 1


def _is_in_loop(code: RoleCode, quorum: s.Collect, round_parts: set[x.Expr]) -> bool:
    """Return whether a `receive` lies in a loop that can repeat within one round."""
    for process in code.processes:
        for loop in s.walk(process.body):
            if not isinstance(loop, AnyLoop) or advances(loop.body, round_parts):
                continue
            if isinstance(loop, s.For) and t.size(loop.type) == 1:
                continue
            if any(isinstance(st, s.Receive) and quorum in st.arms for st in s.walk(loop.body)):
                return True
    return False
