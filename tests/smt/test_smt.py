"""Steps as formulas: what a solver finds is what the oracle finds, in sampled states of every model."""

from __future__ import annotations

import pytest

from dsmc.frontend.project import Job
from dsmc.ir.system import System
from dsmc.smt.values import Unsupported
from tests.support import random_systems
from tests.support.common import one_of_some_specs
from tests.support.encoding import assert_same_steps, compile_without_observers
from tests.support.skips import NotCompared, make_counted_test, skip_only

#: The specs that have no encoding.
SKIPPED = (
    "causal_broadcast",
    "causal_broadcast_ends",
    "causal_broadcast_guarantees",
    "collaborative_document",
    "fifo_broadcast",
    "fifo_broadcast_guarantees",
    "hlc_database",
    "ot_editor",
    "total_order_broadcast",
    "total_order_broadcast_guarantees",
)


def _compare(system: System) -> None:
    try:
        assert_same_steps(system)
    except Unsupported as error:
        raise NotCompared(error.what) from None


@pytest.mark.parametrize("job", one_of_some_specs("formulas", 250))
def test_models(job: Job) -> None:
    with skip_only(job, SKIPPED):
        _compare(compile_without_observers(job))


test_random_systems = make_counted_test(
    _compare, random_systems.all_kinds(), max_skipped=0.7, slow=3
)
