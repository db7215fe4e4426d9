"""The verdict on a history that may not tell which write each read saw.

The guarantees say that there is an explanation of what was seen, and this is part of it: a history
keeps one if it does for some choice. Who knows less of what was read has less to explain, so what
breaks a guarantee already where only some reads are looked at is no choice.
"""

from __future__ import annotations

from collections.abc import Callable

from dsmc.base.frozen import replace
from dsmc.histories.budget import Budget, Exhausted
from dsmc.histories.consistency.reads_from import Readings, Seen, Sources, readings
from dsmc.histories.model import Operations
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Holds, Undecided, Verdict, Violated, for_some

_MOST = 2_000  # so many choices, or parts of them, are looked at
_SECONDS = 5.0  # and so long, at most

Judge = Callable[[Seen], Verdict]


def for_some_source(
    history: Operations, spec: Specification, budget: Budget, judge: Judge
) -> Verdict:
    """Does a history keep a guarantee for some choice? Which, `judge` says of what was seen."""
    found = readings(history, spec)
    if not isinstance(found, Readings):
        return found
    try:
        likeliest = judge(found.seen(found.list_sources(most=1)))
    except Exhausted as limit:
        return Undecided(f"{limit}")
    if found.are_told or isinstance(likeliest, Holds):
        return likeliest
    try:
        if sum(candidates.count_sources() for candidates in found.candidates) > _MOST:
            raise Exhausted
        search = _Search(found, Budget(min(_SECONDS, budget.left / 10)), judge)
        verdict = search.run(found.list_sources())
    except Exhausted:
        return Undecided(
            "values were written more than once, and the reads have too many possible sources"
        )
    if isinstance(verdict, Violated):
        return replace(verdict, sentences=(*verdict.sentences, _EQUAL))
    return verdict


_EQUAL = "Values were written more than once; every choice of sources gives a violation."


class _Search:
    def __init__(self, found: Readings, budget: Budget, judge: Judge) -> None:
        self._found = found
        self._budget = budget
        self._judge = judge
        self._left = _MOST

    def _judged(self, sources: Sources) -> Verdict:
        """The verdict on those reads for which one write is left. Raises `Exhausted`."""
        self._budget.spend()
        self._left -= 1
        return self._judge(self._found.seen(sources))

    def run(self, sources: Sources) -> Verdict:
        """The verdict for some of the choices that are left. Raises `Exhausted`."""
        if sum(map(len, sources.values())) > self._left:
            raise Exhausted
        for read, alike in sources.items():
            if len(alike) > 1:
                verdicts = [(one, self._judged({**sources, read: (one,)})) for one in alike]
                possible = [one for one, found in verdicts if not isinstance(found, Violated)]
                if not possible:
                    return verdicts[0][1]
                sources = {**sources, read: tuple(possible)}
        open_ = next((read for read, alike in sources.items() if len(alike) > 1), None)
        if open_ is None:
            return self._judged(sources)
        return for_some(self.run({**sources, open_: (one,)}) for one in sources[open_])
