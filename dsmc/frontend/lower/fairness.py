"""Fairness constraints that several actions share.

Example: a node has the handlers `on Ping` and `on Stop`. The manual promises only that it eventually
handles some message of each sender. With a constraint for each handler, endless pings could not starve
`Stop`, and a liveness bug would be missed. So both get the same name in `Action.owed`.

The pass changes no reachable state: it only relabels actions, and adds copies that have their effects.

Needs: the final actions. Leaves: one weak constraint for the handlers of a receiver and a sender, and
copies of the actions in which a thread receives a message without a fair step of its own. An action
satisfies one constraint, so a step that satisfies two is two actions with the same effect.

Only temporal properties depend on fairness, so a program without one stays as it is.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from graphlib import CycleError, TopologicalSorter
from itertools import count

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.frontend.lower.analyses.stuttering import always_changes
from dsmc.frontend.lower.build import as_node, names_of, unique
from dsmc.frontend.lower.enabled import Precondition
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.frontend.lower.trial import build_trial, declare_passed
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import any_of, assign, build_head, conj, internal, ranging, read
from dsmc.ir.fresh import Fresh
from dsmc.ir.marks import list_message_kinds
from dsmc.ir.names import FROM, SELF, own
from dsmc.ir.protocol import Program
from dsmc.ir.system import Action, Fairness, Purpose, Temporal, Variable, map_action
from dsmc.ir.traversal import list_assignments, rewrite_block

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
            constraint = ".".join(filter(None, (role, instance, own("handlers"))))
            groups[constraint][action] = sender

    constraint_of: dict[str, str] = {}
    mixes_sender_types = False
    for constraint, senders in groups.items():
        present_constraints = {action.owed or action.name for action in senders}
        if len(present_constraints) > 1:
            constraint_of |= {action.name: constraint for action in senders}
            mixes_sender_types |= len({sender.type for sender in senders.values()}) > 1

    def join(action: Action) -> Action:
        if mixes_sender_types and action.origin.role == role and action.names:
            action = _widen_sender(action, program)  # also in faults, which replay matches by label
        if action.name in constraint_of:
            return replace(action, owed=constraint_of[action.name])
        return action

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
    receipts = {}
    for action in program.actions:
        if writes := _find_receipts(action, counter, steps):
            receipts[action] = writes
    if not steps or not _has_cycle(receipts):  # the thread soon takes a step of its own, or blocks
        return program

    # A copy of each action chooses a thread, and requires that this thread is among the receivers.
    any_write = next(iter(receipts.values()))[0]
    keys = zip(steps[0].key, _list_keys(any_write.place), strict=True)
    thread = {name: x.Local(own(f"receiver.{name}"), key.type) for name, key in keys}
    require_receipt = (s.Require(read(_RECEIVED)), assign(_RECEIVED, x.FALSE))

    actions = list(program.actions)
    taken = names_of(actions)
    numbers = count(1)
    fresh = Fresh(action.body for action in actions)
    for action, writes in receipts.items():
        copy = replace(
            action,
            name=unique(f"{action.name}_{own('receipt')}", taken),
            params=(*action.params, *map(ranging, thread.values())),
            body=append_to_exits(_record_receipts(action.body, writes, thread), require_receipt),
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
    constraints = set()
    for action in fair:
        if action.origin.starts or _find_sender(action):
            continue  # a first step has the constraint of its declaration
        if any(_is_own(move, action) for move in _list_moves(action, counter)):
            constraints.add(action.owed)
    return [action for action in fair if action.owed in constraints]


def _list_moves(action: Action, counter: Variable) -> list[s.Assign]:
    """The assignments by which an action moves one thread."""
    return [
        write
        for write in list_assignments(action.body)
        if write.place.base.name == counter.name and isinstance(write.place.type, t.Enum)
    ]


def _is_own(move: s.Assign, action: Action) -> bool:
    """Does it move the thread whose constraint the action satisfies?"""
    return bool(action.owed) and x.free_names(move.place.value) == set(action.key)


def _find_receipts(action: Action, counter: Variable, steps: list[Action]) -> list[s.Assign]:
    """The moves in which a thread may receive a message without satisfying its constraint."""
    receives = bool(list_message_kinds(action.body, "receive"))
    if not receives or action.origin.is_interrupted:
        return []
    moves = _list_moves(action, counter)
    return [move for move in moves if not (action in steps and _is_own(move, action))]


def _has_cycle(moves: Mapping[Action, list[s.Assign]]) -> bool:
    """Might these moves alone lead from a control point back to it?"""
    graph = TopologicalSorter[t.Value]()
    for action, writes in moves.items():
        point_type = writes[0].place.type
        tests = (st.condition for st in s.find_all(action.body, s.Require))
        parts = (part for test in (action.guard, *tests) for part in x.walk(test))
        sources = {e.value for e in parts if isinstance(e, x.Lit) and e.type == point_type}
        targets = {write.value.value for write in writes if isinstance(write.value, x.Lit)}
        for target in targets:
            graph.add(target, *sources)

    try:
        graph.prepare()
    except CycleError:
        return True
    return False


def _list_keys(place: s.Place) -> list[x.Expr]:
    return [step.key for step in place.path if isinstance(step, s.Key)]


def _record_receipts(
    block: s.Block, writes: list[s.Assign], thread: Mapping[str, x.Expr]
) -> s.Block:
    """Return code that sets `_RECEIVED` if one of the writes moves the given thread."""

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
    """Return the action, enabled only where a thread could change the state by one of the `steps`.

    `thread` gives values to the names that identify a thread in the steps.
    """
    # The steps bind those names themselves, so placeholders stand for the values until the end.
    values = {}
    is_same = []
    for name, value in thread.items():
        placeholder = x.Local(own(f"thread.{name}"), value.type)
        values[placeholder.name] = value
        is_same.append(x.equal(placeholder, x.Local(name, value.type)))

    def inline(step: Action) -> s.Block:
        return (*build_head(replace(step, guard=conj(*is_same, step.guard))), *step.body)

    if all(always_changes(step, program) for step in steps):
        with suppress(Mistakes):  # without a precondition, a trial must decide
            precondition = Precondition(action.span, numbers)
            conditions = (precondition.of_body(inline(step)) for step in steps)
            can_move = any_of(x.substitute(condition, values) for condition in conditions)
            return replace(action, guard=conj(action.guard, can_move))
    trial = build_trial((s.Choose(tuple(map(inline, steps))),), fresh)
    return replace(action, body=(*s.substitute_in(trial, values), *action.body))
