"""A learnt invariant proves nothing that a search refutes, and holds in every state that it reaches."""

from __future__ import annotations

from dsmc import check
from dsmc.base.frozen import replace
from dsmc.checker.ledger import is_witness
from dsmc.reduce.plan import Reductions
from tests.support import invariants
from tests.support.laws.law import AGREES, Law, confirm, differ, skip
from tests.support.laws.subject import ORDINARY, strip_model

_STATES = 600


def learn_invariant(subject, _):
    """The learner alone, on the system that the plain check has searched."""
    system = subject.report.system
    learnt = invariants.learn(system)
    if learnt.invariant is None:
        yield skip("nothing was proved")
        return
    has_error = subject.verdicts["no_range_error"] == "violated"
    for number in sorted(learnt.proved):
        prop = system.properties[number]
        plain = subject.verdicts[prop.name]
        if plain != "unknown" or not has_error:  # an observer's error cuts off runs
            yield confirm("violated" if is_witness(prop) else "holds", plain, prop.name)
    state = invariants.find_excluded_state(learnt.invariant, _STATES)
    yield AGREES if state is None else differ("a reachable state violates a lemma", str(state))


def prove_in_pause(subject, _):
    """A check that tries the proof at its first pause gives the verdicts of the plain one."""
    options = replace(ORDINARY, engine="c", reductions=Reductions(after=0), minimise=False)
    with invariants.prove_at_once():
        report = check(strip_model(subject.job), options, on_smaller=None)
    if not any(entry.reason == "invariant" for entry in report.attempts):
        return
    if any(warning.code == "D825" for warning in report.warnings):
        yield differ("a proof failed its audit", report.warnings[0].message)
    plain = {result.name: result for result in subject.report.results}
    has_error = subject.verdicts["no_range_error"] == "violated"
    for result in report.results:
        expected, found = subject.verdicts[result.name], result.verdict.value
        if found == "unknown" != expected and not (has_error or report.is_limited):
            yield differ("a decided property is unknown", f"{result.name}: {result.note}")
        elif result.vacuity and result.name in plain and not plain[result.name].vacuity:
            yield differ("a property is wrongly vacuous", result.name)
        else:
            yield confirm(found, expected, result.name)


LAWS = (
    Law("learnt-invariant", learn_invariant, max_skipped=0.3, rate=0.02),
    Law("proof-in-pause", prove_in_pause, max_skipped=0.3, rate=0.01),
)
