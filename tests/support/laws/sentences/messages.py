"""Sentences on the messages that are in flight, and on why they do not arrive."""

from __future__ import annotations

from dsmc.frontend.syntax import ast
from tests.reference import Unsupported, messages
from tests.reference.expressions import Context
from tests.support.laws.sentences.facts import POINT
from tests.support.laws.sentences.grammar import Category, check_all
from tests.support.laws.sentences.notation import is_at, is_named, is_written_as
from tests.support.laws.sentences.scene import REASON
from tests.support.laws.sentences.waits import OBSTACLE, can_recover, get_stack, is_quiescent

#: Why a message never arrives. Its checker gets the scenes of the message in each state of the cycle.
FATE = Category("fate")
#: What keeps it from arriving in one scene; where a thread's awaited message is; and why one stays at rest.
HINDRANCE, AWAITED, LEFTOVER = Category("hindrance"), Category("awaited"), Category("leftover")


def list_in_flight(scene, text, sender, receiver, number=None):
    """Yield a scene for each message in flight that fits, with the steps that take it."""
    for case in scene.list_cases(number):
        for letter in dict.fromkeys(case.state.network):
            if all(map(is_written_as, letter, (sender, receiver, text))):
                yield _attempt_receipt(case, letter)


def _attempt_receipt(scene, letter):
    scene = scene.attempt_node(letter.receiver)
    event = ("on", letter.receiver, letter.message, letter.sender)
    return scene._replace(letter=letter, steps=[s for s in scene.steps if event in s.parts[0]])


def _list_queue(scene, sender, receiver):
    letters = (one for one in scene.state.network if one.is_queued and one.receiver is receiver)
    return [one for one in letters if is_written_as(one.sender, sender)]


def _list_arms(scene):
    """Return the receiver's handlers and arms for the message, unless a constant pattern excludes it."""
    letter, found = scene.letter, []
    for routine in scene.node.group.routines:
        context = Context(routine.scope, node=scene.node)
        for arm in (routine.node, *routine.parts):
            is_receiver = isinstance(arm, ast.Receiver)
            if is_receiver and is_named(letter.message.form.name, arm.pattern.message):
                try:
                    is_excluded = (
                        messages.match(arm, letter.sender, letter.message, context) is None
                    )
                except Unsupported:  # the pattern reads the state
                    is_excluded = False
                is_visible = messages.find_form(arm, routine.scope) is not None
                found += [] if is_excluded and is_visible else [(arm, context)]
    return found


# ---------------------------------------------------------------- in a cycle


@REASON("{value} from {node} to {node} is never delivered: {fate}")
def is_never_delivered(scene, text, sender, receiver, fate):
    cycle = {n: list(list_in_flight(scene, text, sender, receiver, n)) for n in scene.run.cycle}
    return all(cycle.values()) and fate(cycle)


def _is_always(cycle, test):
    return all(any(map(test, cases)) for cases in cycle.values())


@FATE("[{time}, ]{hindrance}")
def is_hindered(cycle, time, hindrance):
    return any(map(hindrance, cycle.get(time(), ()))) if time else _is_always(cycle, hindrance)


@FATE("{hindrance} infinitely often")
def is_often_hindered(cycle, hindrance):
    return any(hindrance(case) for cases in cycle.values() for case in cases)


@FATE("{node} could receive it, but <always takes another step|is not required to>")
def could_receive(cycle, name, instead):
    cases = [case for cases in cycle.values() for case in cases if case.steps]
    if not cases or not is_written_as(cases[0].node, name):
        return False
    run = cases[0].run
    return "another" not in instead or name in map(run.find_actor, run.cycle[1:])


@HINDRANCE("{node} is down")
def is_down(scene, name):
    return is_written_as(scene.node, name) and scene.state.of(scene.node).status != "up"


@HINDRANCE("a partition separates {node} from {node}")
def is_cut_off(scene, *names):
    return all(map(is_written_as, scene.letter, names)) and scene.letter[:2] in scene.state.cut


@HINDRANCE("it is queued behind {value}")
def is_queued(scene, text):
    head, *rest = _list_queue(scene, repr(scene.letter.sender), scene.node) or [None]
    return scene.letter in rest and is_written_as(head.message, text)


@HINDRANCE("{node} does not accept it: {obstacle+}")
def does_not_accept(scene, name, obstacles=None):
    return is_written_as(scene.node, name) and not scene.moves and check_all(scene, obstacles)


@HINDRANCE("{node} has no handler or `receive` that can accept it")
def has_no_handler(scene, name):
    return does_not_accept(scene, name) and not _list_arms(scene)


@HINDRANCE("{node} does not reach a matching `receive`")
def is_elsewhere(scene, name):
    arms = [arm for arm, _ in _list_arms(scene)]
    tops = [stack[-1] for stack, _ in filter(None, scene.state.of(scene.node).threads)]
    reached = [arm for top in tops if top.code for arm in getattr(top.code.node, "arms", ())]
    is_in_thread = any(isinstance(arm, ast.MessageArm | ast.Collect) for arm in arms)
    is_reached = any(one is arm for one in reached for arm in arms)
    return does_not_accept(scene, name) and is_in_thread and not is_reached


@HINDRANCE("{node} has no thread that is ready to take it")
def is_busy(scene, name):
    """Each thread of a handler is taken. A component's own `receive` is out of reach."""
    arms, threads = [arm for arm, _ in _list_arms(scene)], scene.state.of(scene.node).threads
    handlers = [one for one in scene.node.group.routines if one.node in arms]
    if not handlers:
        return is_elsewhere(scene, name)
    are_taken = all(one.threads and all(threads[n] for n in one.threads) for one in handlers)
    return are_taken and does_not_accept(scene, name)


@OBSTACLE("{code} ({place}) is not enabled", "{code} ({place}) cannot complete: {obstacle}")
def is_disabled(scene, _, place, obstacle=None):
    spans = [arm.span for arm, _ in _list_arms(scene)]
    spans += [c.scope.instance.place for _, c in _list_arms(scene) if c.scope.instance]
    return any(is_at(span, place) for span in spans) and check_all(scene, obstacle)


@OBSTACLE("{code} ({place}) can never run")
def is_dead(scene, code, place):
    """No step of the spec takes the message there."""
    origins = (action.origin for action in scene.run.system.actions)
    own = [one for one in origins if one.receives == scene.letter.message.form.name]
    return is_disabled(scene, code, place) and not any(
        one.span.text.startswith(code) for one in own
    )


@OBSTACLE("its `on start` has not run[: {obstacle}]")
def has_not_started(scene, obstacle):
    return not scene.state.of(scene.node).has_started and check_all(scene, obstacle)


# ---------------------------------------------------------------- at the end


@REASON("{node} does not accept {value} from {node}: {obstacle+}")
def is_refused(scene, receiver, text, sender, obstacles):
    cases = list_in_flight(scene, text, sender, receiver)
    return any(does_not_accept(case, receiver, obstacles) for case in cases)


@REASON("{node} does not receive {code}, the head of the queue from {node}, which blocks {code+}")
def blocks_queue(scene, receiver, head, sender, rest):
    for case in list_in_flight(scene, head, sender, receiver):
        queue = [one.message for one in _list_queue(case, sender, case.node)]
        if len(queue) == len(rest) + 1 and all(map(is_written_as, queue, (head, *rest))):
            return True
    return False


@POINT("the system is stuck in a loop")
def is_stuck_in_loop(scene):
    return scene.run.loop is not None and not can_recover(scene.run, scene.run.loop)


@POINT("no work is left[ ({leftover+})]")
def is_at_rest(scene, leftovers=None):
    return is_quiescent(scene) and check_all(scene, leftovers)


@LEFTOVER("{node} <cannot|is slow and need not> receive {name}")
def is_left(scene, name, verb, kind):
    node = scene.run.find_node(name)
    cases = (case._replace(node=node) for case in scene.list_cases())
    how = "cannot be received" if verb == "cannot" else "the node is slow"
    return any(is_in_flight(case, kind, how) for case in cases)


# ---------------------------------------------------------------- what a thread waits for

_OUTCOME = "but <the node is slow|cannot be received>"


@OBSTACLE("{awaited}[ ({n} collected so far)]")
def is_awaited(wait, awaited, count):
    if count is None:
        return awaited(wait)
    (held,) = get_stack(wait)[-1].data or [()]
    arms = [arm for arm, *_ in held]
    return awaited(wait) and count in (list(map(arms.count, arms)) or [0])


def _list_letters(scene, kind):
    return [one for one in scene.state.network if one.message.form.name == kind]


def _stays(scene, letter, outcome):
    if outcome == "the node is slow":
        return scene.state.of(scene.node).is_slow
    return not (scene if scene.thread is not None else _attempt_receipt(scene, letter)).moves


@AWAITED("no {code} is in flight[ to {node}, only to {node+}]")
def is_not_in_flight(wait, kind, name, others):
    receivers = {one.receiver for one in _list_letters(wait, kind)}
    is_own = not name or (is_written_as(wait.node, name) and wait.node not in receivers)
    return is_own and receivers == set(map(wait.run.find_node, others or ()))


@AWAITED(f"{{code}} is in flight, {_OUTCOME}")
def is_in_flight(wait, kind, outcome):
    letters = _list_letters(wait, kind)
    return any(one.receiver is wait.node and _stays(wait, one, outcome) for one in letters)


@AWAITED(f"{{code}} is at the head of the queue from {{node}}, {_OUTCOME}")
def is_at_head(wait, text, sender, outcome):
    heads = _list_queue(wait, sender, wait.node)[:1]
    return any(is_written_as(one.message, text) and _stays(wait, one, outcome) for one in heads)


@AWAITED("{code} is stuck behind {code}, the head of the queue from {node}")
def is_behind(wait, kind, text, sender):
    queue = _list_queue(wait, sender, wait.node)
    is_inside = set(queue[1:]) & set(_list_letters(wait, kind))
    return is_inside and is_written_as(queue[0].message, text)
