"""The document of `simulate`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from dsmc.base.frozen import replace
from dsmc.base.plurals import many
from dsmc.checker.inputs.unused import describe_unused
from dsmc.reports.counterexamples import list_counterexamples
from dsmc.reports.coverage import describe_place
from dsmc.reports.document import Alert, Document
from dsmc.reports.search_notes import describe_engine
from dsmc.reports.verdict_document import build_verdict_document
from dsmc.traces.formats import Detail

if TYPE_CHECKING:
    from dsmc.analyses.simulation import Simulation, Tests


def build_simulation_document(simulation: Simulation, detail: Detail = Detail.NORMAL) -> Document:
    """Return the counterexamples, the verdicts, and how often each action was taken."""
    from dsmc.reports.action_counts import render_action_counts

    plan, found = simulation.plan, simulation.simulated
    rate = found.steps / max(found.seconds, 1e-9)
    runs = f"{many(found.runs, 'run')} of up to {plan.depth:,} steps"
    stopped = f"; stopped: {found.stopped}" if found.stopped else ""
    covered: list[str | Alert] = [
        f"{runs} ({plan.scheduler}, seed {plan.seed}): {found.steps:,} steps,"
        f" {found.states:,} distinct states{stopped}",
        f"in {found.seconds:.2f} s{describe_engine(found.engine, rate, 'steps')}",
        *filter(None, [found.engine.note]),
        *(f"long waits pass tick by tick: {cause.describe()}" for cause in simulation.slow_waits),
        *(_describe_tests(simulation.tests) if simulation.tests else ()),
        *describe_unused(simulation.unused),
    ]
    document = build_verdict_document(simulation, covered, detail)
    return replace(
        document,
        traces=list(list_counterexamples(simulation)),
        details=f"\n{render_action_counts(simulation)}",
    )


def _describe_tests(tests: Tests) -> list[str | Alert]:
    suite = tests.suite
    covered = len(suite.points) - len(suite.uncovered)
    tried = f"{suite.tried:,}{'; stopped at half the time limit' * bool(suite.stopped)}"
    return [
        f"tests: {many(len(suite.runs), 'passing run')} in {tests.folder}, chosen from {tried}",
        f"they cover {covered} of {len(suite.points)} handlers, actions, branches and faults",
        *(
            Alert(f"not covered: {p.sort.value} `{p.name}`{describe_place(p.span)}", "yellow")
            for p in suite.uncovered
        ),
    ]
