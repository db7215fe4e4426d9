"""The search plan on a bare system, without a job."""

from dsmc.checker.plan.requests import Query
from dsmc.checker.run.runner import Runner


def search(machine, wanted, config, reductions, *, limits):
    return Runner(limits).decide(
        machine,
        Query(wanted, machine.error, config, reductions, limits, shortest=wanted | {machine.error}),
    )
