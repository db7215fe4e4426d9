"""Classifies a design by whether it stays consistent or available under a partition.

`checker/comparison/cap/` decides the class. This adds what explains it: the class for clients that
do not give up, and the guarantees that an inconsistent design keeps.
"""

from __future__ import annotations

from functools import partial

from dsmc.analyses.cap.remainder import find_remainder
from dsmc.analyses.cap.table import Table
from dsmc.analyses.cap.waiting import classify_waiting_clients
from dsmc.checker.api import Options, check_with_readings, program_of
from dsmc.checker.comparison.cap.search import ClassSearch
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Watcher
from dsmc.frontend.project import Job
from dsmc.frontend.unpartitioned import list_shared_state

__all__ = ["Table", "cap"]


def cap(job: Job, options: Options, watch: Watcher | None = None) -> Table:
    """Return the table of a model. All searches share the time limit.

    Raises `Mistakes`, and `KeyboardInterrupt` if no check with a partition has begun.
    """
    search = ClassSearch(job, options, partial(check_with_readings, watch=watch))
    classification = search.classify()
    reports = tuple(search.reports.values())
    waiting = classify_waiting_clients(search, classification)

    program = program_of(job)
    remainders = []
    for row in classification.rows:
        is_strong = row.requirement.is_decisive and row.requirement.needs_coordination
        if is_strong and row.evidence is Verdict.VIOLATED:
            lost = row.requirement.promise
            assert lost is not None
            remainders.append(
                find_remainder(search, program, lost, classification.partitions, watch)
            )

    return Table(
        job,
        classification.rows,
        reports,
        classification.partitions,
        remainders=tuple(remainders),
        shared=list_shared_state(program),
        interrupted=search.is_interrupted,
        one_way=classification.one_way,
        perhaps_one_way=classification.perhaps_one_way,
        waiting=waiting,
    )
