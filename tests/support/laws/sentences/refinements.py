"""Sentences on why an abstract spec cannot follow the last step of a run."""

from __future__ import annotations

import functools
import re
from unittest import mock

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import expressions, graph, processes, refinement, roles
from tests.reference.dispatch import STATEMENTS
from tests.support.laws.following import Unfollowed
from tests.support.laws.sentences.facts import find_properties, has_value
from tests.support.laws.sentences.grammar import Category, check_all
from tests.support.laws.sentences.notation import is_named, is_written_as
from tests.support.laws.sentences.scene import HEADING, HEADLINE, REASON
from tests.support.pictures.values import split

#: A change of an abstract variable. Its checker gets the states before and after it.
DIFFERENCE = Category("difference")


class Abstraction:
    """Follows a run in the interpreter of its abstract spec, up to step `number`.

    `states` fit the run before that step. `image` has the mapped values after it, if there are any.
    """

    def __init__(self, run):
        (code,) = find_properties(run)
        self.spec = refinement.load_abstract(code)
        self._slots, map_state = refinement.make_mapping(code, self.spec)
        starts = roles.list_initial_runs(self.spec)
        self.has_error = any(one.has_failed for one in starts)
        self.states = following = [one.state for one in starts if not one.has_failed]
        self.is_rejected = True
        for self.number, (state, *_) in enumerate(run.follower.reached):
            try:
                self.image = map_state(state)
            except RangeError:
                self.image = None
            if not (fitting := self._close(following)):
                return
            self.states = fitting
            following = [*fitting, *(one for s in fitting for one in self._list_targets(s))]
        self.is_rejected = False

    def fits(self, state):
        return tuple(state.values[slot] for slot in self._slots) == self.image

    def force(self, state):
        """Return a state with the mapped values."""
        if self.image is None:
            raise Unfollowed("a mapped value is outside its abstract type")
        for slot, value in zip(self._slots, self.image, strict=True):
            state = state.store(slot, value)
        return state

    def _list_targets(self, state):
        targets = [step.state for step in roles.list_steps(self.spec, state)]
        self.has_error |= None in targets
        return filter(None, targets)

    def _close(self, states):
        found = list(dict.fromkeys(filter(self.fits, states)))
        for state in (one for one in found if graph.is_inside(self.spec, one)):
            if len(state.network) > refinement.MOST_MESSAGES:
                raise Unfollowed("the abstract spec has too many messages in flight")
            found += set(filter(self.fits, self._list_targets(state))) - set(found)
        return found

    def list_runs(self, state, title, is_forced=False):
        """Return the runs of an action such as `A.1 put(k = 1)`. A forced one ignores all conditions."""
        (owner, name, names), runs = _read_title(title), []
        actions = [(None, one) for one in self.spec.actions]
        for node in self.spec.nodes:
            actions += [(node, one) for one in node.group.list_routines(ast.Action, ast.Timeout)]
        for node, action in (pair for pair in actions if is_named(pair[1].name, name)):
            start = processes.Run(self.spec, state, node)
            binders = [ast.Binder(one.names, one.domain, None) for one in action.node.binders]
            tests = [*(one.where for one in action.node.binders), action.node.when]
            for context in expressions.bind_all(binders, start.make_context(action.scope)):
                is_meant = all(has_value(context, *pair) for pair in names.items())
                if not is_meant or (owner and not is_written_as(node, owner)):
                    continue
                if is_forced or all(has_value(context, one, "true") for one in tests if one):
                    ignored = {ast.Require: lambda run, *_: [run]} if is_forced else {}
                    with mock.patch.dict(STATEMENTS, ignored):
                        runs += roles.start_routine(start.fork(), action, context.locals)
        return runs

    def list_results(self, *arguments):
        return [run.state for run in self.list_runs(*arguments) if not run.has_failed]


def _read_title(title):
    """Return the node, the name and the arguments of an action. Other steps have no name to run them by."""
    found = re.fullmatch(r"(?:([A-Z]\S*) )?([\w.]+)(?:\((.* = .*)\))?", title)
    if found is None:
        raise Unfollowed("a step of the abstract spec is no action")
    arguments = split(found[3], ", ") if found[3] else ()
    return found[1], found[2], dict(one.split(" = ", 1) for one in arguments)


_follow = functools.lru_cache(maxsize=1)(Abstraction)


@HEADLINE("{name} is violated {length}, which the abstract spec does not allow")
def is_rejected(scene, name, length):
    abstraction = _follow(scene.run)
    return abstraction.is_rejected and (name, length()) == (scene.run.prop.name, abstraction.number)


@HEADLINE("{name} is violated {length}, because the abstract spec has a range error")
@REASON(
    "{code} of {name} has a range error: {rest}", "its initialisation has a range error: {rest}"
)
def has_error(scene, *_):
    return _follow(scene.run).has_error


@REASON("the mapping gives {code} no valid value: {rest}")
def has_no_image(scene, *_):
    return _follow(scene.run).image is None


@REASON(
    "no <action> of {name} makes this change:", "no <initial> state of {name} has the mapped values"
)
@REASON("the <nearest> one would have to change:")
def has_no_step(scene, word, _=None):
    abstraction = _follow(scene.run)
    if not abstraction.is_rejected or bool(abstraction.number) != (word == "action"):
        return False
    return [_compare(scene, one, [abstraction.force(one)]) for one in abstraction.states] or True


def _compare(scene, state, targets):
    return scene._replace(state=state, targets=targets)


@DIFFERENCE("{value}: {value} → {value}")
def differs(scene, target, place, was, now):
    contexts = (
        expressions.Context(_follow(scene.run).spec.scope, s) for s in (scene.state, target)
    )
    return all(map(has_value, contexts, (place, place), (was, now)))


@REASON("[it would also change ]{difference+}")
def has_differences(scene, differences):
    return any(all(one(scene, target) for one in differences) for target in scene.targets)


def _includes_change(abstraction, state, target):
    """Does a step change at least the variables that the rejected one changes?"""
    triples = zip(state.values, abstraction.force(state).values, target.values, strict=True)
    return all(was != now for was, wanted, now in triples if was != wanted)


@REASON(
    "{code} ({place}) <|would make it, but ><is disabled|also changes|only on a blocked path>[:]"
)
def list_attempts(scene, title, _, would, verb):
    abstraction, found = _follow(scene.run), []
    for state in abstraction.states:
        results = abstraction.list_results(state, title, True)
        targets = [one for one in results if _includes_change(abstraction, state, one)]
        case = _compare(scene, state, targets).attempt(abstraction.list_runs, state, title)
        if (targets or not would) and bool(case.steps) != (verb == "is disabled"):
            found.append(case._replace(names=_read_title(title)[2]))
    return found


@REASON("{obstacle}")
def is_obstacle(scene, obstacle):
    """It stands below an action that is disabled."""
    return scene.blocks and obstacle(scene)


@HEADING("step {n} would be {code}, but {obstacle+}")
def would_be(scene, number, title, obstacles):
    verbs = "is disabled", "only on a blocked path"
    cases = (one for verb in verbs for one in list_attempts(scene, title, None, True, verb))
    return number == _follow(scene.run).number and any(check_all(one, obstacles) for one in cases)


@REASON("likewise for {n} more instances of {code}")
def has_more_instances(scene, count, title):
    abstraction = _follow(scene.run)
    results = (abstraction.list_results(one, title, True) for one in abstraction.states)
    return any(sum(map(abstraction.fits, targets)) > count for targets in results)


@REASON("{code+} cannot change {code+}", "{code+} can make only other changes")
def make_other_changes(scene, titles, names=()):
    abstraction = _follow(scene.run)
    spec = abstraction.spec
    variables = [*spec.variables, *(one for role in spec.roles for one in role.variables)]
    slots = [
        n for v in variables for one in names if is_named(v.name, one) for n in v.slots.values()
    ]
    return any(
        all(
            not abstraction.fits(target) and all(target.values[n] == state.values[n] for n in slots)
            for title in titles
            for target in abstraction.list_results(state, title, True)
        )
        for state in abstraction.states
    )


@REASON(
    "the mapping gives a message that {name} does not declare",
    "the mapping loses an entry: {name} lacks its key, or the fields that distinguish it from another",
)
def does_not_fit(scene, _):
    return _follow(scene.run).image is None


def _list_letters(scene, receiver):
    """Return the messages that are in flight to a node in some abstract state."""
    letters = {letter[:3] for state in _follow(scene.run).states for letter in state.network}
    return [letter for letter in letters if is_written_as(letter[1], receiver)]


@REASON("{value} from {node} to {node}")
def can_be_in_flight(scene, text, sender, receiver):
    letters = _list_letters(scene, receiver)
    return any(all(map(is_written_as, one, (sender, receiver, text))) for one in letters)


@REASON(
    "{code} ({place}) would make it, but {value} from {node} to {node}"
    " <is not in flight|cannot arrive next>"
)
def lacks_message(scene, _title, _place, text, sender, receiver, obstacle):
    is_sent = can_be_in_flight(scene, text, sender, receiver)
    return _follow(scene.run).is_rejected and is_sent == (obstacle == "cannot arrive next")


@REASON("{name} <has no message|can have only these messages> in flight to {node}[:]")
def has_messages(scene, _, verb, receiver):
    is_true = bool(_list_letters(scene, receiver)) != (verb == "has no message")
    return is_true and [scene._replace(node=receiver)]


@REASON("and {n} more messages")
def has_more_messages(scene, count):
    return len(_list_letters(scene, scene.node)) > count


@REASON("it takes two abstract steps: {code}, then {code}")
def takes_two_steps(scene, *titles):
    abstraction = _follow(scene.run)
    states = abstraction.states
    for title in titles:
        states = [one for state in states for one in abstraction.list_results(state, title)]
    return any(map(abstraction.fits, states))


@REASON(
    "the run so far fits {n} abstract states, which differ in hidden variables;"
    " none allows the change, and the closest is shown"
)
def fits_states(scene, count):
    return len(_follow(scene.run).states) == count


@REASON("the abstract spec's `explore while` limits the steps of its hidden variables")
def is_limited(scene):
    abstraction = _follow(scene.run)
    return not all(graph.is_inside(abstraction.spec, one) for one in abstraction.states)
