"""What a law is, and the outcomes that it yields."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from tests.support.meaning.outcome import Difference, Outcome

AGREES = Outcome()


@dataclass(frozen=True)
class Law:
    """A row of the table of laws. `claim` says in one sentence what must be true of dsmc.

    `apply(subject, rng)` yields one outcome for each comparison, and none if the law does not apply.

    An exception counts as a difference. A run fails if the law skips more than the share `max_skipped`
    of its comparisons. `rate` is the chance that a sampled run tries it on a tiny spec. A larger spec
    divides the chance by its cost, so a rate above 1 favours a law that seldom applies.

    `rules` are the parts of the law that its outcomes name. A run counts the specs for each. If no law
    of a run `reads_traces`, its checks record none.

    A spec that the plain check cannot finish gets only the laws that `takes_large_specs`, and all of those.
    """

    name: str
    claim: str
    apply: Callable
    max_skipped: float = 0.2
    rate: float = 1.0
    rules: tuple[str, ...] = ()
    reads_traces: bool = True
    takes_large_specs: bool = False


def differ(kind, detail):
    """Return a failed comparison. Shrinking preserves the `kind`, so it must name nothing in the spec."""
    return Outcome((Difference(kind, detail),))


def skip(reason):
    """Return a comparison that could not be made. Skips are counted by the text before a colon."""
    return Outcome(skipped=reason)


def confirm(claimed, plain, detail):
    """Compare a claimed verdict with that of a plain check."""
    if plain == "unknown":
        return skip("the plain check is undecided")
    if claimed == "unknown":
        return skip("no verdict to compare")
    if claimed == plain:
        return AGREES
    return differ(f"{claimed} instead of {plain}", detail)


def compare_verdicts(expected, found, detail=""):
    """Yield an outcome for each of the expected verdicts, by property name."""
    for name, verdict in expected.items():
        yield confirm(found.get(name, "missing"), verdict, f"{name} {detail}".strip())
