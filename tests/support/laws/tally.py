"""Counts what each law has compared and skipped, so that none can pass without comparing."""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, field

from tests.support.laws.corpus import ORIGINS, find_origin
from tests.support.laws.trial import BASELINE

#: The largest share of specs that may be invalid or undecided.
_MAX_UNUSABLE = 0.1
_ANY_RULE = "any"
#: With fewer outcomes than this, a law's share of skips may be too large by chance. One spec
#: often gives several.
_LEAST_SAMPLE = 60


@dataclass
class Count:
    specs: int = 0
    agreed: int = 0
    differed: int = 0
    skipped: Counter = field(default_factory=Counter)
    seconds: float = 0.0
    #: For each rule of the law, the specs on which it agreed, by their origin.
    rules: dict[str, Counter] = field(default_factory=lambda: defaultdict(Counter))

    @property
    def compared(self):
        return self.agreed + self.differed


class Tally:
    def __init__(self, laws):
        self._limits = {BASELINE: _MAX_UNUSABLE} | {law.name: law.max_skipped for law in laws}
        self.counts = {name: Count() for name in self._limits}
        for law in laws:
            self.counts[law.name].rules.update((rule, Counter()) for rule in law.rules)

    def add(self, trial):
        for name, outcomes in trial.outcomes.items():
            count = self.counts[name]
            count.specs += bool(outcomes)
            count.seconds += trial.seconds[name]
            if count.rules and (agreed := [outcome for outcome in outcomes if outcome.agrees]):
                for rule in {_ANY_RULE}.union(*(outcome.rules for outcome in agreed)):
                    count.rules[rule][find_origin(trial.spec)] += 1
            for outcome in outcomes:
                if outcome.differences:
                    count.differed += 1
                elif outcome.skipped:
                    count.skipped[outcome.skipped.partition(":")[0]] += 1
                else:
                    count.agreed += 1

    def list_shortfalls(self):
        """Describe each law that has compared nothing, or skipped more than it may."""
        return [shortfall for name in self.counts if (shortfall := self._find_shortfall(name))]

    def list_undersampled(self):
        """Return the laws that have a shortfall, but too few outcomes to be blamed for it."""
        names = []
        for name, count in self.counts.items():
            outcomes = count.compared + count.skipped.total()
            if name != BASELINE and outcomes < _LEAST_SAMPLE and self._find_shortfall(name):
                names.append(name)
        return names

    def _find_shortfall(self, name):
        count, limit = self.counts[name], self._limits[name]
        skipped = count.skipped.total()
        outcomes = count.compared + skipped
        if not count.compared:
            return f"{name} compared nothing"
        if skipped > limit * outcomes:
            return f"{name} skipped {skipped} of {outcomes}, more than {limit:.0%}"
        return None

    def __str__(self):
        lines = [f"{'law':<22}{'specs':>7}{'compared':>10}{'differ':>8}{'skipped':>9}{'CPU s':>8}"]
        for name, count in self.counts.items():
            lines.append(
                f"{name:<22}{count.specs:>7}{count.compared:>10}{count.differed:>8}"
                f"{count.skipped.total():>9}{count.seconds:>8.1f}"
            )
            lines += [f"    {n} skipped: {reason}" for reason, n in count.skipped.most_common()]
            if count.rules:
                lines.append(f"    {'specs that agree':<44}" + "".join(f"{o:>11}" for o in ORIGINS))
            for rule, specs in count.rules.items():
                lines.append(f"    {rule:<44}" + "".join(f"{specs[o]:>11}" for o in ORIGINS))
        return "\n".join(lines)
