"""A learnt invariant proves nothing that a search refutes, and holds in every state that it reaches."""

from __future__ import annotations

from contextlib import nullcontext

from dsmc.analyses.learning import Tuning, learn
from dsmc.analyses.pasting import mark_unpastable
from dsmc.analyses.prove import prove
from dsmc.base.frozen import replace
from dsmc.checker.ledger import is_witness
from dsmc.reduce.plan import Reductions
from dsmc.search.invariants.api import learn_invariant
from tests.support import invariants
from tests.support.declared import check
from tests.support.laws.law import AGREES, Law, confirm, differ, skip
from tests.support.laws.subject import ORDINARY, list_verdicts, strip_model

_STATES = 600


def learn_alone(subject, rng):
    """The learner, on the system that the plain check has searched. Half the time its bounds must grow."""
    with invariants.bound_hastily() if rng.random() < 0.5 else nullcontext():
        learnt = invariants.learn(subject.report.system, explains=True)
    yield from _compare_proofs(subject, learnt)


def claim_everything(subject, _):
    """Z3 alone keeps out the false invariants and the tight bounds of a learner that claims them all."""
    system = subject.report.system
    with invariants.bound_hastily(), invariants.claim_everything():
        learnt = learn_invariant(system, invariants.make_task(system))
    yield from _compare_proofs(subject, learnt) if learnt.invariant else [AGREES]


def show_breaking_steps(subject, _):
    """A learner that may not guess passes its audit, and shows at most one step for a property."""
    system = subject.report.system
    with invariants.sample_briefly():
        found = learn(
            subject.job, system, invariants.make_task(system).wanted, None, 0, tuning=Tuning(1e-9)
        )
    if found.failure:
        yield differ("a proof failed its audit", found.failure)
    for trace in found.steps.values():
        text = trace.render()
        yield (
            AGREES
            if trace.length <= 1 and "may be unreachable" in text
            else differ("a wrong breaking step", text)
        )


def _compare_proofs(subject, learnt):
    system = subject.report.system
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


def paste_lemmas(subject, _):
    """The proved lemmas that `dsmc prove` does not mark are invariants of the spec that states them."""
    proof = mark_unpastable(prove(strip_model(subject.job), most=1, tuning=Tuning(0.5)))
    texts = [lemma.text for lemma in proof.lemma_texts if lemma.is_proved and not lemma.obstacle]
    pasted = {f"pasted_{number}": text for number, text in enumerate(texts)}
    lines = [f"invariant {name} {{ {text} }}" for name, text in pasted.items()]
    verdicts = list_verdicts(subject.check("\n".join([subject.text, *lines])))
    for name, text in pasted.items():
        yield confirm("holds", verdicts[name], text)


LAWS = (
    Law(
        "pasted-lemmas",
        "The lemmas that `dsmc prove` prints hold when they are pasted into the spec.",
        paste_lemmas,
        max_skipped=0.3,
        rate=0.02,
    ),
    Law(
        "learnt-invariant",
        "A learnt invariant holds in every reachable state.",
        learn_alone,
        max_skipped=0.3,
        rate=0.02,
    ),
    Law(
        "claimed-invariant",
        "Z3 rejects the false invariants of a learner that claims them all.",
        claim_everything,
        rate=0.02,
    ),
    Law(
        "breaking-step",
        "A failed proof shows at most one breaking step for each property.",
        show_breaking_steps,
        rate=0.01,
    ),
    Law(
        "proof-in-pause",
        "A proof in the first pause of a search changes no verdict.",
        prove_in_pause,
        max_skipped=0.3,
        rate=0.01,
    ),
)
