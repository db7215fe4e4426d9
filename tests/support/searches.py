"""The search plan on a bare system, without a job."""

from dsmc.checker.plan.query import Query, Question
from dsmc.checker.run.runner import Runner


def search(machine, wanted, config, reductions, *, limits):
    return Runner(limits).decide(
        machine,
        Query(
            Question(wanted, machine.error, shortest=wanted | {machine.error}),
            config,
            reductions,
            limits,
        ),
    )
