"""The laws hold on a seeded sample of generated specs. `make fuzz` tries many more."""

from tests.support.common import is_many_profile
from tests.support.laws.table import LAWS
from tests.support.laws.tally import Tally
from tests.support.laws.trial import BASELINE, try_source

#: Each spec draws a few laws, so specs are added until there are enough comparisons.
FEWEST_SPECS, MOST_SPECS, COMPARISONS = (14, 40, 50) if is_many_profile() else (4, 40, 25)


def test_laws_hold_on_generated_specs():
    tally = Tally(LAWS.values())
    for seed in range(1, MOST_SPECS + 1):
        (trial,) = try_source(seed, None, seed)
        assert trial.list_failures() == [], f"seed {seed}:\n{trial.spec.text}"
        tally.add(trial)
        counts = [tally.counts[name] for name in LAWS]
        compared = sum(count.compared for count in counts)
        if seed >= FEWEST_SPECS and compared >= COMPARISONS:
            break
    assert tally.counts[BASELINE].compared >= 0.9 * seed, str(tally)
    assert compared >= COMPARISONS, str(tally)
    assert sum(count.skipped.total() for count in counts) <= 0.2 * compared, str(tally)
