"""The law that the scenario guide agrees with the explicit player on random scripts.

The guide matches lines a second time, as expressions, and its "impossible" is a proof.
"""

from __future__ import annotations

import re
import time
from functools import partial
from unittest.mock import patch

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.build import read
from dsmc.ir.width import NARROW
from dsmc.search.loop import explore
from dsmc.search.symbolic.space import SymbolicSpace
from dsmc.traces.replay import trace_path
from dsmc.traces.scenarios import export, guide
from dsmc.traces.scenarios.enact import _follow_guidance, _Play
from tests.support.laws.law import AGREES, Law, differ, skip

MOST_STATES = 600
_SCRIPTS, _MOST_STEPS = 3, 7
#: The chances that a step becomes `...`, that it gets a further line, and that an `expect` follows it.
_GAP, _FURTHER, _EXPECT = 0.2, 0.5, 0.25
_GAP_LINE = export._Line("...")


def _walk_randomly(machine, rng):
    """Return the trace of a short run. Each enabled action is equally likely."""
    first = state = rng.choice(machine.initial()[0])
    steps = []
    for _ in range(rng.randint(1, _MOST_STEPS)):
        enabled = [step for step in machine.steps_from(state) if step.target is not None]
        if not enabled:
            break
        name = rng.choice(sorted({step.action.name for step in enabled}))
        steps.append(rng.choice([step for step in enabled if step.action.name == name]))
        state = steps[-1].target
    return trace_path(machine, y.Scenario("run", (), False), first, steps)


def _list_related(trace, own):
    """Return lines that may fit next to a step: faults of its messages, and of any node."""
    texts = [f"{word} {lane.name}" for word in ("crash", "outage", "fault") for lane in trace.lanes]
    for line in own:
        if found := re.fullmatch(r"(\S+) on (.*) from (\S+)", line.text):
            receiver, message, sender = found.groups()
            texts += [f"{w} {message} from {sender} to {receiver}" for w in ("duplicate", "lose")]
            texts.append(f"{receiver} on {message}")
    return [export._Line(text) for text in texts]


def _draft_script(trace, rng):
    """Yield groups of alternative lines that roughly follow a run. An `expect` is already compiled."""
    variables = y.Purpose.DECLARED.select(trace.execution.system.variables)
    observers = {observer.variable for observer in trace.execution.system.observers}
    names = [name for name in variables if name not in observers]
    for taken, step in zip(trace.execution.steps, trace.steps[1:], strict=True):
        own = list(export._propose(trace, taken, step))
        related = _list_related(trace, own)
        if rng.random() < _FURTHER:
            yield related
        yield [_GAP_LINE] if rng.random() < _GAP else own
        if names and rng.random() < _EXPECT:
            variable = variables[rng.choice(names)]
            value = x.Lit(trace.states[step.number][variable.name], variable.type)
            yield [y.Expectation(x.equal(read(variable), value))]
        while rng.random() < _FURTHER:  # its own lines also name the later parts of a step
            yield rng.choice((own, own, related))


def _is_within_limit(seen):
    return seen <= MOST_STATES


def _play(machine, scenario):
    return _Play(machine, _is_within_limit).enact(scenario)


def _build_scenarios(machine, groups, rng):
    """Return a possible script with a line of each group that has one, and an impossible script."""
    make = partial(y.Scenario, "script", impossible=rng.random() < 0.5)
    possible, impossible = (), []
    for group in groups:
        for line in rng.sample(group, len(group)):
            longer = (*possible, line)
            if _play(machine, make(longer)).stuck is None:
                possible = longer
                break
            impossible.append(longer)
    return [make(lines) for lines in (possible, *rng.sample(impossible, bool(impossible))) if lines]


def _search_symbolically(narrow, machine, goal, _config, limits):
    return explore(SymbolicSpace(machine, goal, (), time.perf_counter(), narrow), goal, limits)


def compare_with_player(machine, scenario, narrow=NARROW):
    """Return the outcome for one script. Each choice among more than `narrow` integers is an unknown."""
    played = _play(machine, scenario)
    search = partial(_search_symbolically, narrow)
    with patch.multiple(guide, search=search, _MOST_STATES=MOST_STATES):
        guidance = guide.find_guidance(machine, scenario)
    script = "; ".join(line.span.text or repr(line) for line in scenario.steps)
    if played.stuck is None:
        return AGREES if guidance.doubt else differ("a possible script is refuted", script)
    if guidance.doubt or not played.complete:
        return skip("the impossible script is not refuted")
    if guidance.most_lines < played.stuck:
        return differ("a possible prefix is refuted", script)
    guided = _follow_guidance(machine, scenario, guidance, _is_within_limit)
    if guided.stuck != played.stuck:
        return differ("another line is called impossible", script)
    return AGREES


def check_scenario_guide(subject, rng):
    """The lines are written as a user would, and all are type-checked together, which is much faster."""
    machine = PythonMachine(compile_job(subject.job))
    if not machine.initial()[0]:
        return
    drafts = [list(_draft_script(_walk_randomly(machine, rng), rng)) for _ in range(_SCRIPTS)]
    lines = [line for draft in drafts for group in draft for line in group]
    compiled = {line: line for line in lines if isinstance(line, y.Expectation)}
    compiled |= export._compile(subject.job, [line for line in lines if line not in compiled])
    for draft in drafts:
        groups = [[compiled[line] for line in group if line in compiled] for group in draft]
        for scenario in _build_scenarios(machine, groups, rng):
            yield compare_with_player(machine, scenario, rng.choice((1, NARROW)))


LAWS = (
    Law(
        "scenario-guide",
        "The symbolic search refutes no script that the reference engine can follow.",
        check_scenario_guide,
    ),
)
