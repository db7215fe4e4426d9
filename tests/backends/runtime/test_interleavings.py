"""Races of the C search, with the other thread's steps scripted so that each happens in every run."""

import ctypes

import pytest

from dsmc.backends.c.toolchain import build, tier
from tests.support.common import ROOT

HOOKS = "struct search; static void after_scan(void); static void while_waiting(struct search *);\n"
EDITS = {
    "THREADS ? MAX_THREADS : 1": "MAX_THREADS",
    "return matches;": "after_scan(); return matches;",
    "wait_on(&barrier->changed, &barrier->lock);": (
        "unlock_mutex(&barrier->lock), while_waiting(s), lock_mutex(&barrier->lock);"
    ),
}


@pytest.mark.parametrize(
    "check",
    [
        "a_wide_entry_has_one_winner",
        "a_narrow_entry_has_one_winner",
        "a_worker_joins_a_growth_after_its_batch",
        "a_worker_that_leaves_starts_a_growth",
        "late_workers_share_the_answers_of_observers",
    ],
)
def test_interleaving(check):
    runtime = build.search_text()
    for old, new in EDITS.items():
        assert old in runtime
        runtime = runtime.replace(old, new)
    checks = (ROOT / "tests/data/c/interleavings.c").read_text("utf-8")
    address = tier._in_memory(HOOKS + runtime + checks).address(check)
    assert ctypes.CFUNCTYPE(ctypes.c_int)(address)()
