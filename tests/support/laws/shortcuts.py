"""The law that switching a shortcut off changes no verdict (see `dsmc/ir/shortcuts.py`)."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.checker.api import check_program, compile_job, program_of
from dsmc.ir.shortcuts import SHORTCUTS
from tests.support.laws.law import Law, confirm
from tests.support.laws.subject import PLAIN, get_verdict, identify_all, list_verdicts, strip_model

_SWITCHED = tuple(row.name for row in SHORTCUTS if row.has_switch)


def compare_without_shortcuts(subject, _rng):
    """Yield an outcome for each property and each shortcut that changes the lowered system."""
    system = compile_job(subject.job)
    for shortcut in _SWITCHED:
        job = replace(strip_model(subject.job), disabled_shortcuts=frozenset({shortcut}))
        if compile_job(job) == system:
            continue

        plain = check_program(job, program_of(job), PLAIN)
        verdicts = list_verdicts(plain)
        for name, identity in identify_all(plain).items():
            claimed = get_verdict(subject.report, identity)
            yield confirm(claimed, verdicts[name], f"{name}, with and without the {shortcut}")


LAWS = (
    Law(
        "shortcuts",
        "Switching a shortcut off changes no verdict.",
        compare_without_shortcuts,
        rate=3,
        reads_traces=False,
    ),
)
