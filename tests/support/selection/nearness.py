"""Orders the tests that a change can affect, so that those most likely to notice a mistake come first.

Each changed part of the code has one point, and divides it among the tests that it affects. So do the
functions of each changed file, with one point together. A test therefore scores highly if it reaches
code that few others do, as the tests written for that code do. The nearest tests are those with the
highest score for each second that they take.
"""

from collections import Counter, defaultdict
from itertools import accumulate

#: The recorded CPU seconds after which `make test-changed` stops.
BUDGET = 600.0


def rank_tests(recorded, effects, paths):
    """Return the affected tests, nearest first. `effects` has a set of tests for each changed part."""
    scores = defaultdict(float)
    for bits in effects:
        _divide(1, recorded.list_tests(bits), scores)
    affected = list(scores)
    for path in paths:
        functions = [bits for name, bits in recorded.reach.items() if name.startswith(f"{path}::")]
        for bits, count in Counter(functions).items():
            _divide(count / len(functions), recorded.list_tests(bits), scores)
    return sorted(affected, key=lambda test: (-scores[test] / recorded.tests[test].seconds, test))


def _divide(points, tests, scores):
    share = points / max(1, len(tests))
    for test in tests:
        scores[test] += share


def take_within_budget(entries, tests):
    """Return the first tests, as many as fit the budget."""
    totals = accumulate(entries[test].seconds for test in tests)
    return [test for test, total in zip(tests, totals, strict=True) if total <= BUDGET]
