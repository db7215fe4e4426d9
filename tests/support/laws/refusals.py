"""The law that an *unknown* which refuses to say *holds* survives every reduction.

Other laws skip a property that the plain check leaves undecided. This one looks only at those.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.checker.api import check_program, program_of
from dsmc.reduce.plan import Reductions, at_once
from tests.support.laws.law import AGREES, Law, differ
from tests.support.laws.subject import ORDINARY, strip_model
from tests.support.thresholds import SOON, lower_plan_thresholds
from tests.support.unknowns import Rule, find_rule, object_to_proof

_QUICK = replace(ORDINARY, minimise=False, hunt=False)
_WAYS = {
    "reduced at once": replace(_QUICK, engine="python", reductions=at_once(Reductions())),
    "as a large spec": replace(_QUICK, reductions=SOON),
}


def check_refusals(subject, _rng):
    unknown = [result for result in subject.report.results if result.word == "unknown"]
    refused = {r.name: r for r in unknown if find_rule(r.note) is not Rule.OPEN}
    if not refused:
        return

    job = subject.job
    for way, options in _WAYS.items():
        with lower_plan_thresholds():
            report = check_program(strip_model(job), program_of(job), options)
        for found in report.results:
            if refusal := refused.get(found.name):
                objection = object_to_proof(refusal, found)
                detail = f"{found.name} is {found.word} {way}, although {refusal.note}"
                yield differ(objection, detail) if objection else AGREES


LAWS = (
    Law(
        "refusals",
        "An *unknown* that refuses to say *holds* survives every reduction.",
        check_refusals,
        rate=4.0,
        reads_traces=False,
    ),
)
