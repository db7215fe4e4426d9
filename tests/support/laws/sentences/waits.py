"""Sentences on why threads and actions take no step at the end of a run."""

from __future__ import annotations

import re
from itertools import pairwise

from dsmc.engine.liveness.ltl import may_be
from dsmc.frontend.syntax import ast
from dsmc.ir.faults import THROWING
from dsmc.ir.goals import list_goals
from tests.reference import processes, roles
from tests.reference.dispatch import walk
from tests.reference.expressions import Context
from tests.reference.state import WORK
from tests.reference.values import Individual, Mutex, RwLock
from tests.support.laws.sentences.grammar import Category, check_all
from tests.support.laws.sentences.notation import compute, is_at, is_named, is_written_as, squeeze
from tests.support.laws.sentences.scene import HEADING, REASON

#: Why the code that a scene has attempted does not run.
OBSTACLE = Category("obstacle")
OBSTACLE("{fact}")(check_all)
WAITERS, HOLDER = Category("waiters"), Category("holder")
HEADING("{waiters+}")(check_all)
#: The words of titles that the code need not contain.
_TITLE_WORDS = {"block", "receive", "on"}


@REASON("only a fault can change the state")
@HEADING("no step is enabled")
def is_stuck(scene):
    return not scene.run.list_moves(scene.number)


@REASON("No further step has to run:")
def is_quiescent(scene):
    return not any(one.action.origin.kind.is_work for one in scene.run.list_moves(scene.number))


def can_recover(run, number, node=None):
    """Return whether work without faults can make the property true after a step, perhaps for one node."""
    machine = run.machine
    conditions = {goal.node: goal.condition for goal in list_goals(run.prop)}
    evaluate = machine.facts([conditions[node] if node else run.prop.expr])
    work = [action for action in run.system.actions if action.origin.kind.is_work]
    seen = {run.path[number]}
    queue = list(seen)
    for state in queue:
        if not evaluate(state) & may_be(0, False):
            return True
        for step in machine.steps_from(state, work):
            if step.target not in seen and not any(event.kind in THROWING for event in step.events):
                seen.add(step.target)
                queue.append(step.target)
    return False


# ---------------------------------------------------------------- threads


def list_threads(run, name):
    """Return the nodes and thread numbers that a name such as `A`, `A (thread 1)` or `A (main)` may mean."""
    name, _, title = name.removesuffix(")").partition(" (")
    node, number = run.find_node(name), title.rpartition(" ")[2]
    threads = enumerate(node.group.threads if node else ())
    return [(node, n) for n, (_, own) in threads if not number.isdecimal() or own == int(number)]


def _list_waits(scene, name):
    """Yield a scene for each thread of a name that has begun, and has no step that it must take."""
    for case in scene.list_cases():
        for node, thread in list_threads(scene.run, name):
            if (own := case.state.of(node)).threads[thread]:
                start = processes.Run(scene.run.follower.spec, case.state, node)
                wait = case._replace(node=node, thread=thread)
                wait = wait.attempt(processes.resume, start, thread)
                is_active = own.has_started and own.is_running
                if not (is_active and any(step.kind == WORK for step in wait.moves)):
                    yield wait


def get_stack(wait):
    return wait.state.of(wait.node).threads[wait.thread][0]


def is_thread_at(wait, titles, places=None):
    """Are these the thread's next statement or a call that it is in? A component's thread is at its `use`."""
    stack = get_stack(wait)
    codes = [one.code for one in stack if one.kind in ("statement", "interruptible", "hook")]
    spans = [code.node.span for code in codes or [stack[-1].code]]
    spans += [code.scope.instance.place for code in codes if code.scope.instance]
    labels = [one.data.name or "" for one in stack if one.kind == "label"]
    known = re.findall(r"\w+", " ".join([*labels, *(span.text for span in spans)]))
    is_quoted = set(re.findall(r"\w+", " ".join(titles))) <= {*known, *_TITLE_WORDS}
    return is_quoted and all(any(is_at(span, one) for span in spans) for one in places or ())


@REASON("{thread} waits[ in {code}] at {code+}[ ({place+})][: {obstacle+}]")
def waits(scene, name, process, titles, places, obstacles):
    for wait in _list_waits(scene, name):
        routine, _ = wait.node.group.threads[wait.thread]
        is_in = not process or process.rpartition(".")[2] in routine.node.span.text
        if is_in and is_thread_at(wait, titles, places) and check_all(wait, obstacles):
            return True
    return False


@WAITERS("{thread+} wait[s] at {code}")
def all_wait(scene, names, title):
    return all(waits(scene, name, None, [title], None, None) for name in names)


@REASON("{thread} is blocked forever ([{name}][{place}])")
def is_blocked_forever(scene, name, label, place):
    where = [label or ""], place and [place]
    return any(not wait.moves and is_thread_at(wait, *where) for wait in _list_waits(scene, name))


# ---------------------------------------------------------------- locks


def _list_nodes(value):
    if isinstance(value, Individual):
        return [value]
    parts = value if isinstance(value, tuple | frozenset) else ()
    return [node for part in parts for node in _list_nodes(part)]


def _list_holders(lock):
    return [*(lock[0] or ()), *(lock[1] if isinstance(lock, RwLock) else ())]


def _waits_for(wait, name):
    """Does a thread wait for a lock of another, or else for a condition on a set that has its node?"""
    threads = list_threads(wait.run, name)
    for statement, context in wait.blocks:
        if isinstance(statement, ast.Lock):
            if set(_list_holders(compute(statement.mutex, context))) & set(threads):
                return True
        elif any(
            isinstance(value := compute(part, context), frozenset) and node in _list_nodes(value)
            for part in walk(statement)
            for node, _ in threads[:1]
        ):
            return True
    return False


@OBSTACLE("{code} is held by {holder+}")
def is_held(wait, code, holders):
    lock = compute(code, Context(wait.run.follower.spec.scope, wait.state))
    return isinstance(lock, Mutex | RwLock) and all(one(wait, lock) for one in holders)


@HOLDER("{thread}<|, which is down>")
def holds(wait, lock, name, remark):
    own = set(_list_holders(lock)) & set(list_threads(wait.run, name))
    is_stated = any((wait.state.of(node).status != "up") == bool(remark) for node, _ in own)
    return is_stated and _waits_for(wait, name)


@OBSTACLE("the lock is held by {node+}")
def is_held_in_component(wait, names):
    return all(_waits_for(wait, name) for name in names)


@REASON("wait-for cycle: {thread} waits for {thread+}", "{thread} waits for itself")
@HEADING("{thread} waits for {thread+}")
def is_cycle(scene, first, rest=None):
    names = [first, *(rest or [first])]
    return names[-1] == first and all(
        any(_waits_for(wait, holder) for wait in _list_waits(scene, waiter))
        for waiter, holder in pairwise(names)
    )


# ---------------------------------------------------------------- actions and handlers


def _is_instance(event, title, sender, arguments):
    """Is an event the start of the code with a title, for a sender or some arguments?"""
    if event.kind == "on":
        is_sender = sender is None or is_written_as(event.detail, sender)
        return is_sender and is_named(event.name.form.name, title.split()[-1])
    if event.kind == "action":
        is_same = all(map(is_written_as, event.detail, arguments.values()))
        return is_same and is_named(event.name.name, title.split()[-1])
    return title == f"on {event.kind}"


def list_global_runs(spec, state):
    for action in spec.actions:
        yield from roles.list_action_runs(processes.Run(spec, state), action)


@REASON("[{node}: ]{code}[ from {node}][,][ {binding+}][ ({place})]: {obstacle+}")
def is_blocked(scene, name, title, sender, bindings, place, obstacles):
    origins = (one.origin for one in scene.run.system.actions if one.origin.title == title)
    if not any(place is None or is_at(one.span, place) for one in origins):
        return False
    arguments = dict(one() for one in bindings or ())
    for case in scene.list_cases():
        if name:
            case = case.attempt_node(scene.run.find_node(name))
        else:
            case = case.attempt(list_global_runs, scene.run.follower.spec, case.state)
        own = [
            step
            for step in case.steps
            if any(_is_instance(event, title, sender, arguments) for event in step.parts[0])
        ]
        case = case._replace(steps=own, names=arguments)
        if not any(step.kind == WORK for step in case.moves) and check_all(case, obstacles):
            return True
    return False


@REASON("and {n} more are blocked")
def are_more_blocked(scene, _):
    return is_quiescent(scene)


@OBSTACLE("it never has to run")
def is_optional(scene):
    return all(step.kind != WORK for step in scene.steps)


@OBSTACLE("it involves a slow node, and so need not run")
def involves_slow_node(scene):
    return any(step.is_unfair or scene.state.of(scene.node).is_slow for step in scene.moves)


@OBSTACLE("it would not change the state", "{code} would not change the state")
def changes_nothing(scene, _=None):
    return len(scene.steps) > len(scene.moves)


@OBSTACLE("its body cannot complete", "no value of {code+} lets it run and change the state")
def cannot_move(scene, _=None):
    return not scene.moves


@OBSTACLE("its body blocks on {code}")
def blocks_on(scene, code, kind=object):
    blocked = (statement for statement, _ in scene.blocks if isinstance(statement, kind))
    return any(squeeze(code) in squeeze(one.span.text) for one in blocked)


@OBSTACLE("{code} has no value to choose")
def has_no_choice(scene, code):
    return blocks_on(scene, code, ast.Pick)


@OBSTACLE("{node} does not accept the synchronous {value}")
def refuses(scene, name, text):
    node = scene.run.find_node(name)
    for statement, context in scene.blocks:
        if isinstance(statement, ast.Send | ast.Broadcast | ast.Reply):
            is_reply = isinstance(statement, ast.Reply)
            to = context.locals[processes.SENDER] if is_reply else compute(statement.to, context)
            if node in _list_nodes(to) and is_written_as(compute(statement.message, context), text):
                return True
    return False
