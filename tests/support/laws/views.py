"""The laws that code which an analysis adds after lowering survives the reductions that it allows."""

from __future__ import annotations

import functools
from unittest import mock

from dsmc import Reductions
from dsmc.analyses.views import state_machine
from dsmc.analyses.views.state_machine import select_variables
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import program_of
from dsmc.checker.coverage.faults import instrument_faults
from dsmc.checker.coverage.instrument import instrument_points
from dsmc.checker.coverage.points import marked
from dsmc.checker.nested import CheckContext, CheckPurpose, run_nested
from dsmc.checker.review.covering import find_uncovered
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.instrumented import Instrumentation
from dsmc.checker.strategies.probes import Probes
from dsmc.engine.judge import is_within
from dsmc.engine.sampling import list_nearest
from dsmc.frontend.lower import lower
from dsmc.frontend.syntax import ast
from dsmc.frontend.variants import derive
from dsmc.ir import system as y
from dsmc.smt.workspace import new_workspace
from tests.support.laws.crashes import list_with_crash
from tests.support.laws.law import AGREES, Law, confirm, differ, skip
from tests.support.laws.subject import MAX_STATES, ORDINARY, RANGE_ERROR, list_verdicts, strip_model
from tests.support.meaning.rewrites import edit_text, find_nodes

REDUCED = replace(ORDINARY, engine="python", hunt=False, reductions=Reductions(after=0))


class _Graph:
    """The steps of a system without reductions, and the assertions that they violate."""

    def __init__(self, system):
        self.machine = PythonMachine(system)
        self.initial, violated = self.machine.initial()
        self.violated = list(violated)
        self.steps = []
        states = list_nearest(self.initial, self._expand, MAX_STATES)
        self.is_complete = len(states) < MAX_STATES and self.machine.error not in self.violated

    def _expand(self, state):
        successors = []
        if is_within(self.machine, state):
            self.machine.expand(state, successors, self.violated)
        self.steps += [(state, successor) for successor in successors]
        return successors


def check_state_machines(subject, rng):
    for variant in list_with_crash(subject, rng):
        declared = y.Purpose.DECLARED.select(program_of(variant.job).variables).values()
        names = [variable.name for variable in declared if not variable.is_hidden]
        if names:
            yield from compare_state_machine(strip_model(variant.job), rng.choice(names))


def compare_state_machine(job, name):
    """Compare the edges that reduced searches find, without random walks, with those of all steps."""
    projection = select_variables(program_of(job), [name])
    graph = _Graph(state_machine.lower_for(program_of(job), projection))
    if not (graph.is_complete and graph.initial):
        return

    @functools.cache
    def project(state):
        return projection.list_local_states(graph.machine.decode(state))

    # An initial value counts as a change from None.
    expected = {(None, local) for state in graph.initial for local in project(state)}
    for source, target in graph.steps:
        pairs = zip(project(source), project(target), strict=True)
        expected.update((old, new) for old, new in pairs if old != new)
    if len({new for _, new in expected}) > state_machine.MAX_LOCAL_STATES:
        return

    with mock.patch.object(state_machine, "_BATCH_STEPS", 0):
        found = state_machine.find_state_machine(job, [name], REDUCED)
    drawn = {(None, local) for local in found.initial}
    drawn.update((edge.source, edge.target) for edge in found.edges)

    if drawn - expected:
        yield differ("an edge is impossible", f"{name}: {drawn - expected}")
    elif found.stopped:
        yield skip(f"the picture is incomplete: {found.stopped}")
    elif expected - drawn:
        yield differ("an edge is missing", f"{name}: {expected - drawn}")
    else:
        yield AGREES


def check_probes(subject, rng):
    """Compare the handlers that run, and the faults that occur, with an unreduced search."""
    for variant in list_with_crash(subject, rng):
        job = strip_model(variant.job)
        program = derive(job, properties=()).program
        yield from _compare_probes(job, program, _probe_faults, CheckPurpose.IMPOSSIBLE_FAULTS)
        yield from _compare_probes(job, program, _probe_handlers, CheckPurpose.DEAD_CODE)


def _probe_faults(program):
    system, faults = instrument_faults(lower(program), program, program.faults)
    return Instrumentation(system, {fault: number for number, fault in faults.items()})


def _probe_handlers(program):
    handlers = [h for code in program.codes for h in (*code.handlers, *code.quorum_handlers)]
    marks = marked(program)
    made = instrument_points(marks, lower(marks.program), {h.span for h in handlers})
    return Instrumentation(made.system, dict(made.points))


def _compare_probes(job, program, instrument, purpose):
    system, numbers = instrument(program)
    if not numbers:
        return
    graph = _Graph(system)
    check = CheckContext(job, REDUCED, Runner(REDUCED.limits, None))
    with new_workspace():
        found = run_nested(check, Probes(graph.machine, numbers, program, instrument), purpose)

    missed = found.ledger.without_run & set(numbers.values()) & set(graph.violated)
    if missed and graph.machine.error not in graph.violated:
        yield differ("code that runs is called dead", f"{purpose.name}: {sorted(missed)}")
    else:
        yield AGREES


def check_probe_against_reachable(subject, rng):
    """Require that coverage decides whether a handler runs, wherever `reachable` can."""
    roles = find_nodes(subject.syntax, ast.Role)
    handlers = [m for role in roles for m in role.members if isinstance(m, ast.Handler)]
    if not handlers:
        return
    handler = rng.choice(handlers)
    inside = handler.body.span.start + 1
    text = edit_text(subject.text, [(inside, inside, " handler_ran := true\n")])
    text += "\nghost handler_ran: bool = false\nreachable handler_runs { handler_ran }\n"
    verdicts = list_verdicts(subject.check(text))
    if verdicts["handler_runs"] == "unknown" or verdicts.get(RANGE_ERROR) == "violated":
        yield skip("the plain check is undecided")
        return

    check = CheckContext(strip_model(subject.load(text)), REDUCED, Runner(REDUCED.limits, None))
    with new_workspace():
        uncovered = find_uncovered(check)
    if all(point.span.start != handler.span.start for point in uncovered.never):
        yield confirm("holds", verdicts["handler_runs"], handler.span.text)
    elif uncovered.certain:
        yield confirm("violated", verdicts["handler_runs"], handler.span.text)
    elif verdicts["handler_runs"] == "holds":
        yield differ("a probe gives up", f"{handler.span.text}: {uncovered.why}")
    else:
        yield skip("another probe may be undecided")


LAWS = (
    Law(
        "probe-reachable",
        "Coverage agrees with a `reachable` property on whether a handler runs.",
        check_probe_against_reachable,
        rate=0.2,
        reads_traces=False,
    ),
    Law(
        "state-machine",
        "The state machine of a variable is the same with and without reductions.",
        check_state_machines,
        rate=0.2,
        reads_traces=False,
    ),
    Law(
        "probes",
        "The handlers and faults that probes see are those of an unreduced search.",
        check_probes,
        rate=0.2,
        reads_traces=False,
    ),
)
