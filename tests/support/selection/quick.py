"""Chooses the quick tier: the tests that reach the most functions for their time."""

import heapq

#: The recorded CPU seconds of all quick tests. Collecting the tests and filling caches add to them.
BUDGET = 100.0


def choose_quick(entries, functions, budget=BUDGET):
    """Return the smoke tests, and then greedily those that add the most functions for each second.

    `functions` has the functions of each test as the bits of an integer. They include the tests' own
    functions, so a cheap test is chosen even if others reach the same code.
    """
    chosen, covered = set(), 0
    for test, entry in entries.items():
        if entry.mark == "smoke":
            chosen.add(test)
            covered |= functions[test]
            budget -= entry.seconds

    def rank(test):
        return -(functions[test] & ~covered).bit_count() / entries[test].seconds, test

    # A test's gain only falls, so it needs a new rank only when it comes to the top.
    ranking = sorted(rank(test) for test, entry in entries.items() if not entry.mark)
    while ranking:
        gain, test = current = rank(heapq.heappop(ranking)[1])
        if not gain or entries[test].seconds > budget:
            continue
        if ranking and current > ranking[0]:
            heapq.heappush(ranking, current)
        else:
            chosen.add(test)
            covered |= functions[test]
            budget -= entries[test].seconds
    return chosen
