"""The law that the search for dead code agrees with the steps of the unreduced system."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.checker.coverage.count import coverage
from dsmc.checker.coverage.entries import mark_entries
from dsmc.checker.coverage.points import Sort
from dsmc.checker.inputs.other_models import list_own_files
from dsmc.checker.options import Options
from dsmc.checker.review.dead_code import CheckedModel, find_dead_code
from dsmc.checker.review.switched_on import list_switched_on
from dsmc.engine.outcome import Engine, Limits
from dsmc.frontend.variants import derive
from dsmc.smt.workspace import new_workspace
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.laws.subject import MAX_STATES


@new_workspace()
def compare_with_coverage(job, engine):
    """Code that a counted step runs is neither dead nor switched off.

    Without faults, which can cut a step off, the rest is dead.
    """
    program = derive(job, properties=()).program
    counted = coverage(program, Limits(MAX_STATES))
    if not counted.statistics.complete:
        return skip("too large")
    # The random runs are taken in C if that has searched the model.
    statistics = replace(counted.statistics, engine=Engine(engine))
    model = CheckedModel(job, Options(threads=1), statistics)
    dead = {found.point.span for found in find_dead_code([model], list_own_files(job))}

    code = [pair for pair in counted.counts if pair[0].sort in (Sort.ACTION, Sort.STEP)]
    running = {point.span for point, steps in code if steps}
    idle = {point.span for point, _ in code if point.sort is Sort.ACTION} - running
    marked = mark_entries(program)
    switched_on = list_switched_on(marked)
    for point in marked.points:
        if point.span in running and point not in switched_on:
            return differ("code that runs is called switched off", point.cite())
        if point.span in dead & running:
            return differ("code that runs is called dead", point.cite())
        if point.span in idle - dead and not program.faults:
            return differ("dead code is missed", point.cite())
    return AGREES


def check_dead_code(subject, rng):
    yield compare_with_coverage(subject.job, rng.choice(["python", "c"]))


LAWS = (
    Law(
        "dead code",
        "The code that `dsmc test` calls dead is the code that takes no step.",
        check_dead_code,
        rate=0.2,
        reads_traces=False,
    ),
)
