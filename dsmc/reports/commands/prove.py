"""The document of `prove`."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from dsmc.base.frozen import replace
from dsmc.base.plurals import many
from dsmc.checker.inputs.unused import describe_unused
from dsmc.engine.outcome import Verdict
from dsmc.reports.counterexamples import list_counterexamples
from dsmc.reports.document import Document
from dsmc.reports.verdict_document import build_verdict_document
from dsmc.traces.formats import Detail

if TYPE_CHECKING:
    from dsmc.analyses.prove import Proof
    from dsmc.smt.wording import Lemma

_STRENGTHEN = (
    "add an invariant that excludes state 0 above, or try a larger --budget or another --seed"
)


def build_proof_document(
    proof: Proof, *, with_lemmas: bool = False, detail: Detail = Detail.NORMAL
) -> Document:
    """Return the verdicts, with the counterexamples to the properties and to induction."""
    unproved = [r.trace for r in proof.results if r.trace and r.verdict is Verdict.UNKNOWN]
    left_out = f" ({proof.left_out:,} more were not tried)" if proof.left_out else ""
    methods = [f"k-induction up to k = {proof.k}"] * bool(proof.k)
    if proof.lemmas is not None:
        methods.append("a learnt invariant" if proof.lemmas else "induction without lemmas")
    covered = [
        f"{' and '.join(methods) or 'no proof'}, in {proof.seconds:.2f} s",
        f"{many(proof.candidates, 'candidate')} for auxiliary invariants{left_out},"
        f" from {many(proof.sample, 'state')}",
        *filter(None, proof.notes),
        *[_STRENGTHEN] * bool(unproved),
        *describe_unused(proof.unused),
    ]
    lemmas = "".join(f"{line}\n" for line in _list_lemmas(proof)) if with_lemmas else ""
    document = build_verdict_document(proof, covered, detail)
    return replace(document, traces=[*list_counterexamples(proof), *unproved], conclusion=lemmas)


def _list_lemmas(proof: Proof) -> Iterator[str]:
    if not proof.lemma_texts:
        yield "  no lemmas"
    for is_proved, heading in (
        (True, "lemmas"),
        (False, "lemmas that rest on unproved properties"),
    ):
        if lemmas := [one for one in proof.lemma_texts if one.is_proved == is_proved]:
            yield f"  {heading}:"
        for obstacle in sorted({lemma.obstacle for lemma in lemmas}):
            if obstacle:
                yield f"  # Not for pasting ({obstacle}):"
            yield from (_render_lemma(lemma) for lemma in lemmas if lemma.obstacle == obstacle)


def _render_lemma(lemma: Lemma) -> str:
    """Return the line of a lemma. One that cannot be pasted into the spec is a comment."""
    line = f"    # {lemma.text}" if lemma.obstacle else f"    {lemma.text}"
    if lemma.instances > 1:
        line += f"  # and {many(lemma.instances - 1, 'renaming')}"
    return line
