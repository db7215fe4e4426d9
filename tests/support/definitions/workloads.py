"""The guarantees of Jepsen's workloads, decided by brute force."""

from itertools import permutations

from tests.support.histories import subsets


def list_reads(calls):
    return [call for call in calls if call.method != "add" and call.status == "ok"]


def list_visible(calls, read):
    """Return the amounts that a read may observe: all acknowledged before it, and any begun in time."""
    adds = [c for c in calls if c.method == "add" and c.status != "fail" and c.start < read.end]
    certain = [add for add in adds if add.status == "ok" and add.end < read.start]
    possible = subsets(add for add in adds if add not in certain)
    return [[add.arg for add in (*certain, *some)] for some in possible]


def is_within_bounds(calls):
    sums = {read: [*map(sum, list_visible(calls, read))] for read in list_reads(calls)}
    return all(min(some) <= read.result <= max(some) for read, some in sums.items())


def keeps_additions(calls):
    last = list_reads(calls)[-1]
    return last.result in map(frozenset, list_visible(calls, last))


def has_no_fork(calls):
    seen = [{key for _, key, value in read.result if value} for read in list_reads(calls)]
    return all(a <= b or b <= a for a, b in permutations(seen, 2))


def draw_balances(rng):
    return dict(enumerate(rng.choices((-1, 1, 3), (1, 8, 1), k=2)))


#: For each workload: a random result of a read, and the definition.
WORKLOADS = {
    "counter_bounds": (lambda rng: rng.randrange(4), is_within_bounds),
    "no_lost_adds": (lambda rng: frozenset(rng.choices((1, 2), k=2)), keeps_additions),
    "constant_total": (
        draw_balances,
        lambda calls: len({sum(r.result.values()) for r in list_reads(calls)}) == 1,
    ),
    "nonnegative": (
        draw_balances,
        lambda calls: all(min(r.result.values()) >= 0 for r in list_reads(calls)),
    ),
    "no_long_fork": (
        lambda rng: tuple(("r", key, rng.choice((None, 1))) for key in "xy"),
        has_no_fork,
    ),
}
