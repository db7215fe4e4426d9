"""Fairness constraints that several actions share.

Needs: the final actions. Leaves: one weak constraint for the handlers of a receiver and a sender, and
copies of the actions in which a thread receives a message without a fair step of its own. An action
satisfies one constraint, so a step that satisfies two is two actions with the same effect.

Only temporal properties depend on fairness, so a program without one stays as it is.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import count, product

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import as_node, names_of, unique
from dsmc.frontend.lower.enabled import Precondition
from dsmc.frontend.lower.network.wire import told_kind
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.frontend.lower.stuttering import always_changes
from dsmc.frontend.lower.trial import build_trial, declare_passed
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import any_of, assign, build_head, conj, internal, ranging, read
from dsmc.ir.fresh import Fresh
from dsmc.ir.names import FROM, SELF, own
from dsmc.ir.protocol import Program
from dsmc.ir.system import Action, Fairness, Purpose, Temporal, Variable, map_action
from dsmc.ir.traversal import rewrite_block

#: Set within a step once a certain thread has received a message; false between steps.
_RECEIVED = internal(own("received"), t.BOOL, x.FALSE)


def share_fairness(program: Program) -> Program:
    """Let every step satisfy the constraints that the manual's table gives it."""
    if not any(isinstance(prop, Temporal) for prop in program.properties):
        return program
    for role in program.roles:
        program = _join_handlers(program, role.name)
    for counter in Purpose.COUNTER.select(program.variables).values():
        program = _credit_receipts(program, counter)
    return declare_passed(program)


def _join_handlers(program: Program, role: str) -> Program:
    """Give the handlers of a role one constraint, so that no choice between them is forced.

    Each instance of a standard component has its own, since its user cannot declare a message `fair`.
    """
    groups = defaultdict[str, dict[Action, x.Expr]](dict)
    for action in program.actions:
        if action.origin.role == role and (sender := _find_sender(action)):
            instance = program.message(action.origin.receives).instance
            groups[".".join(filter(None, (role, instance, own("handlers"))))][action] = sender
    shared: dict[str, str] = {}
    is_mixed = False
    for constraint, senders in groups.items():
        if len({action.owed or action.name for action in senders}) > 1:
            shared |= {action.name: constraint for action in senders}
            is_mixed |= len({sender.type for sender in senders.values()}) > 1

    def join(action: Action) -> Action:
        if is_mixed and action.origin.role == role and action.names:
            action = _widen_sender(action, program)  # also in faults, which replay matches by label
        return replace(action, owed=shared[action.name]) if action.name in shared else action

    return replace(program, actions=tuple(map(join, program.actions)))


def _widen_sender(action: Action, program: Program) -> Action:
    """Label an unordered message's sender as a `Node`: the keys of one constraint have one type."""
    receiver, (name, sender), *fields = action.names
    inlined = map_action(action, lambda e: x.substitute(e, {name: sender}))
    return replace(inlined, names=(receiver, (name, as_node(program, sender)), *fields))


def _find_sender(action: Action) -> x.Expr | None:
    """The sender of the message, if the action is weakly fair per receiver and sender."""
    if action.fairness is not Fairness.WEAK or not action.origin.receives:
        return None
    queued = ((p.name, x.Local(p.name, p.type)) for p in action.params if p.name == FROM)
    labels = (*queued, *action.names)
    return next((sender for name, sender in labels if action.key == (SELF, name)), None)


def _credit_receipts(program: Program, counter: Variable) -> Program:
    """Let synchronous, forged and duplicated messages satisfy the fairness of the thread that receives
    them. They need never arrive, so they do so only where its constraint is enabled anyway.
    """
    steps = _list_thread_steps(program, counter)
    moves = {a: found for a in program.actions if (found := _find_receipts(a, counter, steps))}
    if not steps or not _has_cycle(moves):  # the thread soon takes a step of its own, or blocks
        return program
    place = next(iter(moves.values()))[0].place
    keys = zip(steps[0].key, _list_keys(place), strict=True)
    thread = {name: x.Local(own(f"receiver.{name}"), key.type) for name, key in keys}
    taken, numbers, actions = names_of(program.actions), count(1), list(program.actions)
    fresh = Fresh(action.body for action in actions)
    last = (s.Require(read(_RECEIVED)), assign(_RECEIVED, x.FALSE))
    for action, writes in moves.items():
        copy = replace(
            action,
            name=unique(f"{action.name}_{own('receipt')}", taken),
            params=(*action.params, *map(ranging, thread.values())),
            body=append_to_exits(_record_receipts(action.body, writes, thread), last),
            fairness=Fairness.WEAK,
            key=tuple(key.name for key in thread.values()),
            owed=steps[0].owed,
        )
        actions.append(restrict_to_enabled(copy, thread, steps, program, numbers, fresh))
    variables = tuple(dict.fromkeys((*program.variables, _RECEIVED)))
    return replace(program, actions=tuple(actions), variables=variables)


def _list_thread_steps(program: Program, counter: Variable) -> list[Action]:
    """The actions under the constraint of the threads with this program counter."""
    fair = [a for a in program.actions if a.fairness is Fairness.WEAK]
    later = (a for a in fair if not a.origin.starts and not _find_sender(a))
    names = {a.owed for a in later if any(_is_own(move, a) for move in _list_moves(a, counter))}
    return [action for action in fair if action.owed in names]


def _list_moves(action: Action, counter: Variable) -> list[s.Assign]:
    """The assignments by which an action moves one thread."""
    writes = (st for st in s.walk(action.body) if isinstance(st, s.Assign))
    return [
        w for w in writes if w.place.base.name == counter.name and isinstance(w.place.type, t.Enum)
    ]


def _is_own(move: s.Assign, action: Action) -> bool:
    """Does it move the thread whose constraint the action satisfies?"""
    return bool(action.owed) and x.free_names(move.place.value) == set(action.key)


def _find_receipts(action: Action, counter: Variable, steps: list[Action]) -> list[s.Assign]:
    """The moves in which a thread may receive a message without satisfying its constraint."""
    receives = any(told_kind(statement, "receive") for statement in s.walk(action.body))
    moves = _list_moves(action, counter) if receives and not action.origin.is_interrupted else []
    return [move for move in moves if not (action in steps and _is_own(move, action))]


def _has_cycle(moves: Mapping[Action, list[s.Assign]]) -> bool:
    """Might these moves alone lead from a control point back to it?"""
    edges: set[tuple[t.Value, t.Value]] = set()
    for action, writes in moves.items():
        tests = (st.condition for st in s.walk(action.body) if isinstance(st, s.Require))
        parts = (part for test in (action.guard, *tests) for part in x.walk(test))
        sources = {
            e.value for e in parts if isinstance(e, x.Lit) and e.type == writes[0].place.type
        }
        targets = {write.value.value for write in writes if isinstance(write.value, x.Lit)}
        edges.update(product(sources, targets))
    while (left := {edge for edge in edges if edge[1] in dict(edges)}) != edges:
        edges = left
    return bool(edges)


def _list_keys(place: s.Place) -> list[x.Expr]:
    return [step.key for step in place.path if isinstance(step, s.Key)]


def _record_receipts(
    block: s.Block, writes: list[s.Assign], thread: Mapping[str, x.Expr]
) -> s.Block:
    def record(statement: s.Statement) -> s.Block:
        if not isinstance(statement, s.Assign) or statement not in writes:
            return (statement,)
        is_same = conj(*map(x.equal, _list_keys(statement.place), thread.values()))
        return (s.If(is_same, (assign(_RECEIVED, x.TRUE),)), statement)

    return rewrite_block(block, record)


def restrict_to_enabled(
    action: Action,
    thread: Mapping[str, x.Expr],
    steps: list[Action],
    program: Program,
    numbers: Iterator[int],
    fresh: Fresh,
) -> Action:
    """The action, where a thread can take one of the steps and so change the state. `thread` gives
    values to the names that identify a thread in the steps.
    """
    values = {own(f"thread.{name}"): value for name, value in thread.items()}
    pairs = zip(values, thread.items(), strict=True)
    is_same = [x.equal(x.Local(held, e.type), x.Local(name, e.type)) for held, (name, e) in pairs]

    def inline(step: Action) -> s.Block:
        return (*build_head(replace(step, guard=conj(*is_same, step.guard))), *step.body)

    if all(always_changes(step, program) for step in steps):
        with suppress(Mistakes):
            precondition = Precondition(action.span, numbers)
            found = any_of(x.substitute(precondition.of_body(inline(st)), values) for st in steps)
            return replace(action, guard=conj(action.guard, found))
    trial = build_trial((s.Choose(tuple(map(inline, steps))),), fresh)
    return replace(action, body=(*s.substitute_in(trial, values), *action.body))
