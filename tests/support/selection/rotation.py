"""Divides the tests that CI need not always run into shares, of which each commit runs one."""

import math
import zlib

#: The recorded CPU seconds that `make test-ci` may spend, apart from tests without a recorded time.
#: It suits times from a slow machine, on which all tests add up to about 10,800 seconds and CI takes about
#: 35 minutes. Scale it with that sum after recording on another machine.
BUDGET = 3_250.0
#: A share may always take this long, so that the rotation stays short if the required tests grow.
_SMALLEST_SHARE = 350.0


def count_shares(required_seconds, other_seconds):
    """Return how many shares are needed for one of them to fit the budget beside the required tests."""
    return max(1, math.ceil(other_seconds / max(BUDGET - required_seconds, _SMALLEST_SHARE)))


def find_share(name, count):
    """Return the share of a name, from 1. It does not depend on which other tests exist."""
    return zlib.crc32(name.encode()) % count + 1
