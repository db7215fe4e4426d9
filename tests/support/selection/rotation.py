"""Decides which tests CI leaves out for a commit.

Every test function runs for every commit. If all cases together exceed the budget, the further cases of
parametrised tests are divided into shares, and each commit runs one share.
"""

import math
import zlib
from collections import defaultdict
from typing import NamedTuple

#: The recorded CPU seconds of `make test` and `make test-ci` together. It leaves room for two cores that
#: are half as fast as those that recorded the times. Scale it after recording on another machine.
BUDGET = 1_800.0
#: A share may always take this long, so that the rotation stays short if the other tests grow.
_SMALLEST_SHARE = 100.0
#: A case of fewer seconds is not worth leaving out.
_CHEAP_SECONDS = 0.015
#: The budget counts this much for a case without a recorded time, which is about the mean.
_UNRECORDED_SECONDS = 0.15


class Case(NamedTuple):
    """A test function with one choice of its parameters, if it has any."""

    nodeid: str
    #: None if no time is recorded. Such a case is new, so it always runs.
    seconds: float | None
    #: Whether it must run for every commit, whatever it costs.
    is_required: bool
    #: Cases of one group are in the same share, because they have work in common.
    group: str


def list_further_cases(cases):
    """Return the cases that may rotate. If that would be all of a function, its cheapest stays."""
    by_function = defaultdict(list)
    for case in cases:
        by_function[case.nodeid.partition("[")[0]].append(case)

    further = []
    for own in by_function.values():
        optional = [case for case in own if not _always_runs(case)]
        if len(optional) == len(own):
            optional.remove(min(optional, key=lambda case: case.seconds))
        further += optional
    return further


def count_shares(cases, further):
    """Return how many shares the further cases need, so that one of them fits beside all other cases."""
    rotating = _add_seconds(further)
    spare = BUDGET - (_add_seconds(cases) - rotating)
    return max(1, math.ceil(rotating / max(spare, _SMALLEST_SHARE)))


def find_share(case, count):
    """Return the share of a case, from 1. It does not depend on which other tests exist."""
    return zlib.crc32(case.group.encode()) % count + 1


def _always_runs(case):
    return case.is_required or case.seconds is None or case.seconds < _CHEAP_SECONDS


def _add_seconds(cases):
    return sum(_UNRECORDED_SECONDS if case.seconds is None else case.seconds for case in cases)
