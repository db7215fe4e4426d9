"""The law that `never stuck` agrees with a brute-force search, in both engines and with reductions.

It asks for the stuck states of each condition that a spec requires at rest or eventually. The reference
interpreter decides a finite spec. Under unbounded channels, the two graphs of `backlogs` bracket the answer.
"""

from __future__ import annotations

import re

from dsmc.base.frozen import replace
from dsmc.checker.api import check_program, compile_job, program_of
from dsmc.ir import system as y
from dsmc.ir.goals import list_goals
from dsmc.reduce.plan import Reductions
from tests import reference
from tests.reference import properties, roles
from tests.reference.declarations import Spec
from tests.reference.graph import Graph
from tests.support import backlogs
from tests.support.common import TooLarge
from tests.support.laws.law import Law, confirm, skip
from tests.support.laws.subject import ORDINARY, strip_model

_GOAL = re.compile(r"(?m)^( *)(?:quiescent|(?:always )?eventually(?: always)?)(?= \w+ \{)")
#: A FIFO message that concerns no other node, and so changes no verdict.
_BYSTANDER = """
message Aside fifo
role Bystander { on start { send Aside to self }; on Aside { skip } }
"""
_MOST_STATES = 600
_QUICK = replace(ORDINARY, minimise=False, hunt=False)
WAYS = {
    "in Python": replace(_QUICK, engine="python"),
    "in C, with reductions": replace(_QUICK, engine="c", reductions=Reductions(after=0)),
    # Otherwise a proof of termination decides most specs with processes, and no steps are merged.
    "by the reduced graph": replace(
        _QUICK, engine="python", reductions=Reductions(after=0, quiescence=False, subsystems=False)
    ),
}


def restate(text):
    """Turn the goals of a spec into `never stuck` properties."""
    return _GOAL.sub(r"\1never stuck", text)


def decide_by_interpreter(path):
    """Return the verdicts of a finite spec. Raises the interpreter's `TooLarge` or `Unsupported`."""
    spec = Spec().load(path, None, None, None).connect()
    return properties.decide(Graph(roles.prepare(spec), max_states=_MOST_STATES))


def has_backlogs(system, text):
    """Return whether a spec is of a shape with unbounded channels, which `decide_by_backlogs` understands."""
    is_unbounded = system.name in ("endless_retries", "sent_once", "storms")
    return is_unbounded and backlogs.applies(system) and "fail" not in text


def decide_by_backlogs(system):
    """Return the verdicts that the upper and the lower graph agree on. Raises `TooLarge`."""

    def label(action):  # so that exactly the edges of work have a constraint
        fairness = y.Fairness.WEAK if action.origin.kind.is_work else y.Fairness.NONE
        return replace(action, fairness=fairness, key=())

    labelled = replace(system, actions=tuple(map(label, system.actions)))
    lower = backlogs.build_lower(labelled, _MOST_STATES)
    # An invented copy of a message that is sent once would leave a correct design undecided.
    exact = backlogs.list_bounded(lower)
    try:
        upper = backlogs.build_upper(labelled, 5 * _MOST_STATES, exact)
    except TooLarge:  # invented copies of the other kinds make these pile up
        exact = frozenset()
        upper = backlogs.build_upper(labelled, 5 * _MOST_STATES)
    bags = {n for n, variable in enumerate(system.variables) if variable.name in system.channels}
    merged = bags - exact

    def forget_counts(state):
        return tuple(frozenset(value) if n in merged else value for n, value in enumerate(state))

    work = [edge for edges in upper.edges for edge in edges if edge.constraint]

    def leaves_copy(edge):
        target = upper.states[edge.target]
        return any(bag in merged and message in target[bag] for bag, message in edge.falls)

    without_copies = [edge for edge in work if not leaves_copy(edge)]

    def may_get_stuck(goal):
        return len(_find_ancestors(goal, without_copies)) < len(upper.states)

    def gets_stuck(goal):
        hopeful = {forget_counts(upper.states[n]) for n in _find_ancestors(goal, work)}
        return not hopeful.issuperset(map(forget_counts, lower.states))

    verdicts = {}
    for prop in filter(y.is_never_stuck, system.properties):
        goals = [upper.select(goal.condition) for goal in list_goals(prop)]
        if any(map(gets_stuck, goals)):
            verdicts[prop.name] = "violated"
        elif not any(map(may_get_stuck, goals)):
            verdicts[prop.name] = "holds"
    return verdicts


def _find_ancestors(states, edges):
    found = set(states)
    while new := {edge.source for edge in edges if edge.target in found} - found:
        found |= new
    return found


def compare_verdicts(job, expected, ways=WAYS):
    """Yield an outcome for each `never stuck` property and each way to check it."""
    for way, options in ways.items():
        for result in check_program(strip_model(job), program_of(job), options).results:
            if y.is_never_stuck(result.prop):
                wanted = expected.get(result.name, "unknown")
                yield confirm(result.word, wanted, f"{result.name} {way}")


def check_stuck_states(subject, _rng):
    text = restate(subject.text)
    if "never stuck" not in text or subject.job.name:
        return
    job = subject.load(text)
    system = compile_job(job)
    try:
        if has_backlogs(system, text):
            expected = decide_by_backlogs(system)
        else:
            expected = decide_by_interpreter(subject.write(text))
    except (TooLarge, reference.TooLarge, reference.Unsupported):
        check_program(strip_model(job), program_of(job), _QUICK)  # it must not fail internally
        yield skip("too large for brute force")
    else:
        yield from compare_verdicts(job, expected)
        if system.name == "endless_retries" and "network" not in text:
            yield from compare_verdicts(subject.load(text + _BYSTANDER), expected)


LAWS = (
    Law(
        "stuck",
        "Both engines decide `never stuck` as a brute-force search does.",
        check_stuck_states,
        max_skipped=0.5,
        reads_traces=False,
    ),
)
