"""Finds the lemmas of a proof that a user cannot paste into the spec as an `invariant`.

A lemma is true of the lowered system. To be true of the spec that states it, it must also

1. use only state that the spec can name, which its writer has recorded (`Lemma.obstacle`);
2. pass the type checker, which rejects a value that has no literal;
3. leave the steps as they are. For example, a remote call takes its reply and returns in one step,
   but in two if a property reads the replies in flight. The lemma may be false between those two.

A check also rejects a vacuous invariant. Yet induction may need a lemma whose premise is true only in
unreachable states. Such a lemma is written as a disjunction, which has no premise.
"""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.analyses.prove import Proof
from dsmc.analyses.vacuous_proofs import reach_probes
from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.base.source import Source
from dsmc.checker.coverage.vacuity import probed
from dsmc.engine.stop import catch_stop
from dsmc.frontend.compile import compile_job
from dsmc.frontend.project import Job
from dsmc.frontend.syntax.parser import parse
from dsmc.frontend.typecheck.program import check_spec
from dsmc.smt.wording import Lemma

_NO_SYNTAX = "not expressible in this spec"
_CHANGES_STEPS = "a property that reads these messages changes the steps"
_UNTESTED = "not tested, because the proof was stopped"
#: The most lemmas in one generated file, which the parser's limit on tokens must allow.
_BATCH = 500


def mark_unpastable(proof: Proof, properties: tuple[str, ...] = ()) -> Proof:
    """Give each lemma that cannot be pasted its `obstacle`, and each other one a text that passes a check.

    The proof is of the selected `properties`.
    """
    candidates = [lemma for lemma in proof.lemma_texts if not lemma.obstacle]
    obstacles = dict.fromkeys(candidates, _UNTESTED)
    exercised: set[Lemma] = set()
    with catch_stop() as caught, overtime():
        if not proof.interrupted:
            obstacles = _find_obstacles(proof, candidates, properties)
            pastable = [lemma for lemma in candidates if lemma not in obstacles]
            for start in range(0, len(pastable), _BATCH):
                exercised.update(_list_exercised(proof.job, pastable[start : start + _BATCH]))

    lemmas = []
    for lemma in proof.lemma_texts:
        if obstacle := obstacles.get(lemma, lemma.obstacle):
            lemmas.append(lemma._replace(obstacle=obstacle))
        elif lemma in exercised:
            lemmas.append(lemma)
        else:
            lemmas.append(lemma._replace(text=lemma.disjunction))
    is_interrupted = proof.interrupted or caught.is_interrupt
    return replace(proof, lemma_texts=tuple(lemmas), interrupted=is_interrupted)


def _list_exercised(job: Job, lemmas: Sequence[Lemma]) -> list[Lemma]:
    """Return the lemmas whose premises a random run reaches, and which are therefore not vacuous."""
    extended, _ = _add_invariants(job, [lemma.text for lemma in lemmas])
    by_name = {_name_invariant(line): lemma for line, lemma in enumerate(lemmas, start=1)}
    system = compile_job(extended, tuple(by_name))
    with_probes = probed(system)
    reached = reach_probes(LeapingMachine(with_probes.system), with_probes.probes)
    return [
        by_name[prop.name]
        for number, prop in enumerate(system.properties)
        if prop.name in by_name and not with_probes.may_be_vacuous(number, reached)
    ]


def _find_obstacles(
    proof: Proof, lemmas: Sequence[Lemma], properties: tuple[str, ...]
) -> dict[Lemma, str]:
    """Return the lemmas that cannot be pasted, each with the reason."""
    obstacles: dict[Lemma, str] = {}
    for kind in sorted({kind for lemma in lemmas for kind in lemma.messages}):
        if obstacle := _try_reading(proof, kind, properties):
            obstacles |= {lemma: obstacle for lemma in lemmas if kind in lemma.messages}
    for start in range(0, len(lemmas), _BATCH):
        rejected = _list_rejected(proof.job, lemmas[start : start + _BATCH])
        obstacles |= dict.fromkeys(rejected, _NO_SYNTAX)
    return obstacles


def _try_reading(proof: Proof, kind: str, properties: tuple[str, ...]) -> str:
    """Return why no lemma about the messages of a kind in flight can be pasted, or an empty string."""
    job, _ = _add_invariants(proof.job, [f"{kind} in network"])
    selected = (*properties, _name_invariant(1)) if properties else ()
    try:
        system = compile_job(job, selected)
    except Mistakes:
        return _NO_SYNTAX  # as under unlimited duplication
    return "" if system.actions == proof.system.actions else _CHANGES_STEPS


def _list_rejected(job: Job, lemmas: Sequence[Lemma]) -> list[Lemma]:
    """Return the lemmas that are no valid invariants. One error may hide others, so this repeats."""
    extended, source = _add_invariants(job, [lemma.text for lemma in lemmas])
    checked = check_spec(extended.files, extended.instance)
    if checked.program is not None:
        return []
    lines = {error.span.line for error in checked.problems if error.span.source is source}
    rejected = [lemma for line, lemma in enumerate(lemmas, start=1) if line in lines]
    if not rejected:
        return list(lemmas)  # the spec as a whole is refused, for example for its size
    return rejected + _list_rejected(job, [lemma for lemma in lemmas if lemma not in rejected])


def _add_invariants(job: Job, conditions: Sequence[str]) -> tuple[Job, Source]:
    """Return the job with a further file, which has an invariant on each line, and that file."""
    lines = (
        f"invariant {_name_invariant(line)} {{ {condition} }}"
        for line, condition in enumerate(conditions, start=1)
    )
    source = Source("lemmas", "\n".join(lines))
    return replace(job, files=(parse(source), *job.files)), source


def _name_invariant(line: int) -> str:
    return f"_pasted_lemma_{line}"
