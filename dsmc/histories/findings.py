"""What a history says of many guarantees, of which some imply others."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping

from dsmc.base.frozen import Frozen
from dsmc.histories.verdict import Holds, Undecided, Verdict, Violated

Weaker = Callable[[str], Collection[str]]
"""From a guarantee to all that it implies, without itself, the stronger ones first."""


class Finding(Frozen):
    """The verdict on a guarantee. `by` is the one that it follows from, if it was not asked itself."""

    guarantee: str
    verdict: Verdict
    by: str = ""


def all_of(
    names: Collection[str], decide: Callable[[str], Verdict], weaker: Weaker,
    open_: Mapping[str, Undecided],
) -> Iterator[Finding]:  # fmt: skip
    """A finding for each name, as soon as it is certain.

    They are asked in this order; what follows from what was found is not asked. Nor is what is open
    anyway. As both may follow from what is found later, what is not known comes last.
    """
    known: set[str] = set()
    left = {name: Finding(name, verdict) for name, verdict in open_.items()}
    for name in names:
        if name in known or name in left:
            continue
        finding = Finding(name, decide(name))
        if isinstance(finding.verdict, Undecided):
            left[name] = finding
            continue
        for one in (finding, *_following(finding, names, weaker)):
            if one.guarantee not in known:
                known.add(one.guarantee)
                yield one
    yield from (finding for name, finding in left.items() if name not in known)


def _following(finding: Finding, names: Iterable[str], weaker: Weaker) -> Iterator[Finding]:
    """What else holds if a guarantee does, and what is violated if it is."""
    name, verdict = finding.guarantee, finding.verdict
    match verdict:
        case Holds():
            for other in weaker(name):
                yield Finding(other, Holds(), name)
        case Violated():
            for other in names:
                if name in weaker(other):
                    yield Finding(other, verdict, name)


def strongest(findings: Iterable[Finding], weaker: Weaker) -> tuple[str, ...]:
    """Those that hold and are not implied by another one that holds."""
    holding = [f.guarantee for f in findings if isinstance(f.verdict, Holds)]
    return tuple(n for n in holding if not any(n in weaker(other) for other in holding))


def refuted_next(findings: Iterable[Finding], weaker: Weaker) -> Finding | None:
    """The weakest that is violated, among those that one sentence explains if there are any."""
    broken = [f for f in findings if isinstance(f.verdict, Violated) and not f.by]
    broken = list(filter(_has_sentence, broken)) or broken
    lowest = [f for f in broken if not any(o.guarantee in weaker(f.guarantee) for o in broken)]
    return lowest[0] if lowest else None


def _has_sentence(finding: Finding) -> bool:
    return isinstance(finding.verdict, Violated) and bool(finding.verdict.explanation.sentence)


def undecided(findings: Iterable[Finding]) -> tuple[str, ...]:
    """Those of which nothing is known."""
    return tuple(f.guarantee for f in findings if isinstance(f.verdict, Undecided))
