"""The law that the proof by fresh messages accepts no property that a brute-force search finds stuck.

A check tries cheaper methods first, and skips the proof after a violation at rest. So this law calls the
proof itself. Its rules count how often it applies.
"""

from __future__ import annotations

import functools
from collections import Counter, defaultdict

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import check, compile_job, program_of
from dsmc.checker.nested import CheckContext
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.stuck.search import StuckQuestion, _Search
from dsmc.engine.liveness.ltl import may_be
from dsmc.frontend.lower.work_steps import label_steps
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.goals import list_goals
from dsmc.reduce.plan import SWITCHES, Reductions, at_once
from tests import reference
from tests.support import backlogs
from tests.support.common import TooLarge
from tests.support.laws.law import Law, confirm, differ, skip
from tests.support.laws.stuck import decide_by_backlogs, decide_by_interpreter, restate
from tests.support.laws.subject import ORDINARY, strip_model
from tests.support.meaning.outcome import Outcome

PROVED = "holds, and is proved"
MISSED = "holds, but is not proved"
REFUSED = "is violated, and not proved"
_MOST_STATES = 8_000
_ALL = at_once(Reductions())
_SATURATION_ALONE = _ALL.without(set(SWITCHES) - {"saturation", "dead_messages"})
_QUICK = replace(ORDINARY, minimise=False, hunt=False)
WAYS = {
    "in Python": replace(_QUICK, engine="python", reductions=_SATURATION_ALONE),
    "in C, with reductions and threads": replace(_QUICK, engine="c", reductions=_ALL, threads=2),
}


def prove(job, options, *, is_audited=False):
    """Return the result of the proof for the `never stuck` properties of a job, or None if it declines.

    Raises `ReductionError` if it fails its audit.
    """
    options = replace(options, audit_length=int(is_audited))
    system = compile_job(job)
    names = tuple(prop.name for prop in system.properties if y.is_never_stuck(prop))
    question = StuckQuestion(program_of(job), system, names)
    search = _Search(CheckContext(job, options, Runner(options.limits)), question, prove=None)
    return search._search_fresh_messages()


def decide_by_brute_force(system, path):
    """Return the verdicts by a search that suits the spec. Raises `TooLarge`, also in the interpreter's form.

    The interpreter counts every copy of a message, so it cannot decide endless gossip.
    """
    if system.enough:
        graph = _Graph(system, copies=1)
    elif system.name == "convergence":
        try:
            graph = _Graph(system, copies=2)
        except TooLarge:
            graph = _Graph(system, copies=1)
    elif (
        system.name == "endless_retries"
        and backlogs.applies(system)
        and "fail" not in path.read_text()
    ):
        return decide_by_backlogs(system)
    else:
        return decide_by_interpreter(path)

    goals = filter(y.is_never_stuck, system.properties)
    return {prop.name: "violated" if graph.gets_stuck(prop) else "holds" for prop in goals}


class _Graph:
    """All states of a system, without reductions, and with up to some `copies` of each message.

    Further copies are dropped. In the shape `convergence`, the sender can make them again.
    """

    def __init__(self, system, copies):
        self._copies = copies
        labelled = label_steps(system, ()).system
        self._machine = PythonMachine(labelled)
        self._work_sources = defaultdict(list)
        steps = list(zip(labelled.actions, self._machine.apart(), strict=True))
        drop_copies = functools.cache(self._drop_copies)

        pending = list(self._machine.initial()[0])
        self.states = set(pending)
        for state in pending:
            for action, append_successors in steps:
                successors = []
                failures = []
                append_successors(state, successors, failures)
                if failures or len(self.states) > _MOST_STATES:
                    raise TooLarge
                for successor in map(drop_copies, successors):
                    if action.origin.kind.is_work:
                        self._work_sources[successor].append(state)
                    if successor not in self.states:
                        self.states.add(successor)
                        pending.append(successor)

    def _drop_copies(self, state):
        system = self._machine.system
        if system.enough:
            return state  # the spec itself merges them
        values = self._machine.decode(state)
        for name in system.channels:
            if isinstance(system.variable(name).type, t.Bag):
                counts = Counter(values[name])
                values[name] = tuple(
                    message for message in counts for _ in range(min(counts[message], self._copies))
                )
        return self._machine.encode(values)

    def gets_stuck(self, prop):
        """Return whether some state has no work that leads to one of the goals of a property."""
        for goal in list_goals(prop):
            evaluate = self._machine.facts([goal.condition])
            pending = [state for state in self.states if not evaluate(state) & may_be(0, False)]
            hopeful = set(pending)
            for state in pending:
                new = set(self._work_sources[state]) - hopeful
                hopeful |= new
                pending += new
            if hopeful != self.states:
                return True
        return False


def check_fresh_messages(subject, rng):
    text = restate(subject.text)
    if "never stuck" not in text or subject.job.name:
        return
    job = subject.load(text)
    way = rng.choice(sorted(WAYS))
    found = prove(job, WAYS[way], is_audited=rng.random() < 0.25)
    if found is None:
        return

    system = compile_job(job)
    try:
        expected = decide_by_brute_force(system, subject.write(text))
    except (TooLarge, reference.TooLarge, reference.Unsupported):
        yield skip("too large for brute force")
        return

    for prop in filter(y.is_never_stuck, system.properties):
        verdict = expected.get(prop.name, "unknown")
        if verdict == "unknown":
            yield skip("brute force is undecided")
        elif prop.name not in found.proved:
            yield Outcome(rules=(MISSED if verdict == "holds" else REFUSED,))
        elif verdict == "holds":
            yield Outcome(rules=(PROVED,))
        else:
            yield differ("fresh messages prove a violated property", f"{prop.name} {way}")

    if found.proved and rng.random() < 0.25:
        for cache_use in ("filling the cache", "with the used cache"):
            report = check(strip_model(job), WAYS[way], cache=subject.cache, on_smaller=None)
            for name in found.proved:
                wanted = expected.get(name, "unknown")
                yield confirm(report.result(name).word, wanted, f"{name} {way}, {cache_use}")


LAWS = (
    Law(
        "fresh-messages",
        "The proof by fresh messages accepts no property that a brute-force search finds stuck.",
        check_fresh_messages,
        max_skipped=0.5,
        rate=4,
        rules=(PROVED, MISSED, REFUSED),
        reads_traces=False,
    ),
)
