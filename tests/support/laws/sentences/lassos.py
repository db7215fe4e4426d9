"""Sentences on a run that goes on forever: where its formula fails, and which steps it never takes."""

from __future__ import annotations

from dsmc.ir import system as y
from dsmc.ir.show import show
from tests.reference import Unsupported, liveness
from tests.support.laws.evidence import find_node
from tests.support.laws.sentences.facts import bind, has_value, list_contexts
from tests.support.laws.sentences.grammar import Category, check_all
from tests.support.laws.sentences.notation import parse_code, squeeze
from tests.support.laws.sentences.scene import HEADING, HEADLINE, REASON

#: Why a fair run may omit some steps. Its checker gets those that are enabled in each state of the cycle.
EXCUSE = Category("excuse")
_MOST_NAMED = 8


@HEADLINE("{name} is violated: nothing more happens {time}")
def stutters(scene, name, time):
    return name == scene.run.prop.name and time() == scene.run.loop == scene.run.length


@HEADLINE("{name} is violated: the run repeats step[s] {n}[ to {n}] forever[, {time}]")
def repeats(scene, name, first, last, time):
    run = scene.run
    is_closed = (last or first) == run.length and run.path[first - 1] == run.path[-1]
    return name == run.prop.name and is_closed and (time() if time else 0) == first - 1


# ---------------------------------------------------------------- formulas


def _list_times(run, number):
    """Return the states from one on, in their order, until all have occurred."""
    return [*range(number, run.length + 1), *run.cycle[1:]]


def _holds(run, formula, number):
    """Evaluate a formula of the reference interpreter on the lasso."""
    times = _list_times(run, number)
    match formula:
        case "test", test:
            return any(map(test, run.follower.list_views(number)))
        case "and" | "or" as word, *parts:
            return (all if word == "and" else any)(_holds(run, one, number) for one in parts)
        case "next", inner:
            return _holds(run, inner, [*times, number][1])
    word, left, right = formula
    is_until = word == "until"
    for time in times:
        if _holds(run, right, time) == is_until:
            return is_until
        if _holds(run, left, time) != is_until:
            return not is_until
    return not is_until


def _has_truth(run, code, truth, context, number):
    node, states = parse_code(code), run.follower.list_views(number)
    if not liveness.is_temporal(node, context):
        return any(has_value(context._replace(state=one), code, truth) for one in states)
    try:
        return _holds(run, liveness.translate(node, context, truth != "false"), number)
    except Unsupported:
        return False


_NEVER = "{code}[ with {binding+}] is not true {time} or in any later state"
_CLAIM = (
    "{code}[ with {binding+}] is <true|false|undefined> {time}"
    "<|, and again in every iteration of the cycle|, and this never changes>"
)


@REASON(_CLAIM)
@HEADING(_CLAIM)
def has_truth_at(scene, code, bindings, truth, time, recurrence):
    run, inner = scene.run, bind(scene._replace(number=time()), bindings)
    if not inner or (recurrence and time() not in run.cycle):
        return False
    times = run.cycle if "never" in recurrence else [time()]
    contexts = list_contexts(inner)
    return any(all(_has_truth(run, code, truth, c, n) for n in times) for c in contexts) and inner


@REASON(_NEVER)
@HEADING(_NEVER)
def is_never_true(scene, code, bindings, time):
    run, start = scene.run, time() if time else 0
    inner = bind(scene._replace(number=max(start, run.loop)), bindings)
    for context in list_contexts(inner) if inner else ():
        if all(
            any(_has_truth(run, code, truth, context, n) for truth in ("false", "undefined"))
            for n in _list_times(run, start)
        ):
            return inner
    return False


@HEADING("{code} never becomes true[ {time}]")
def never_becomes_true(scene, code, time):
    return is_never_true(scene, code, None, time)


@REASON("in the cycle, {time}:")
def is_in_cycle(scene, time):
    return time() in scene.run.cycle and scene._replace(number=time())


@HEADING("in the end, forever: {point+}")
def holds_in_cycle(scene, points):
    return all(check_all(scene._replace(number=n), points) for n in scene.run.cycle)


# ---------------------------------------------------------------- fairness


def is_titled(origin, title):
    """Does a title name or quote the code of a step?"""
    code = squeeze(title.removeprefix("".join(f"{label}: " for label in origin.labels)))
    return title == origin.title or squeeze(origin.span.text).startswith(code)


def _has_title(step, title):
    """The title may end with the sender or the arguments."""
    origin, labels = step.action.origin, {n: show(of, v) for n, v, of in step.labels}
    key = {n: text for n, text in labels.items() if n in step.action.key and n != origin.node}
    endings = [f" from {one}" for one in key.values()]
    endings.append(f" ({', '.join(map(' = '.join, key.items()))})")
    return any(is_titled(origin, title.removesuffix(ending)) for ending in endings)


def _identify_task(step):
    """Return the task of a step: its fairness obligation, or its action and node if it is unfair."""
    return step.owed or (step.action.name, find_node(step))


def _list_untaken_tasks(run):
    """Return the tasks that are enabled somewhere in the cycle, but that the cycle never takes.

    Each is a dictionary from the number of every state of the cycle to the task's steps from that
    state. The list of steps is empty where the task is disabled.
    """
    cycle_steps = run.steps[run.loop + 1 :]
    taken = {_identify_task(step) for step in cycle_steps}

    untaken = {}
    for state_number in run.cycle:
        for step in run.list_moves(state_number):
            task = _identify_task(step)
            if task in taken:
                continue
            if task not in untaken:
                untaken[task] = {number: [] for number in run.cycle}
            untaken[task][state_number].append(step)
    return list(untaken.values())


@REASON("{code}[ of {node}] is {excuse}")
def is_omitted(scene, title, node, excuse):
    for enabled in _list_untaken_tasks(scene.run):
        steps = (step for steps in enabled.values() for step in steps)
        named = [one for one in steps if find_node(one) == node and _has_title(one, title)]
        if named and excuse(named[0].action, enabled):
            return True
    return False


@REASON("enabled but never taken: {n} more")
def are_more_omitted(scene, count):
    return len(_list_untaken_tasks(scene.run)) >= _MOST_NAMED + count


@EXCUSE("enabled, but no fairness constraint requires it to run")
def is_unfair(action, _):
    return action.fairness is y.Fairness.NONE


@EXCUSE("enabled, but involves a slow node and so need not run")
def is_slow(action, _):
    return action.fairness is y.Fairness.NONE and y.Variant.SLOW in action.origin.variants


@EXCUSE("<continuously enabled|enabled infinitely often>, but need not run without fairness")
def is_fairness_ignored(action, enabled, how):
    is_always = how == "continuously enabled"
    return action.fairness is not y.Fairness.NONE and all(enabled.values()) == is_always


@EXCUSE("enabled {time} but not {time}, so weak fairness does not require it to run")
def is_interrupted(action, enabled, yes, no):
    return action.fairness is y.Fairness.WEAK and enabled.get(yes()) and enabled.get(no()) == []
