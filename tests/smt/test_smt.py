"""Steps as formulas: what a solver finds is what the oracle finds, in sampled states of every model."""

from __future__ import annotations

import pytest

from dsmc import Options, load
from dsmc.checker.api import check
from dsmc.frontend.project import Job
from dsmc.ir.system import System
from dsmc.smt.values import Unsupported
from tests.support import random_systems
from tests.support.common import VARIED_SPECS, enumerable_jobs, system_of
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


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.parametrize("job", enumerable_jobs(250))
def test_models(job: Job) -> None:
    with skip_only(job, SKIPPED):
        _compare(compile_without_observers(job))


test_random_systems = make_counted_test(
    _compare, random_systems.all_kinds(), max_skipped=0.7, slow=3
)


BETWEEN = """spec s
var is_retry: bool in {{false, true}}
var is_logged: bool in {{false, true}}
var attempt: 0..3 = 0
var level: 0..2 = 0
var last: 0..3 = 0
action submit {{
  if is_retry {{ {} }}
  {}
  if is_logged {{ {} }}
  last := {}
}}
invariant copied {{ last == attempt }}
invariant never_three {{ last != 3 or is_logged }}
invariant never_two {{ last != 2 }}
"""
CHOICES = {
    "either": (
        "either { attempt := 1 } or { attempt := 3 }",
        "either { level := 1 } or { level := 2 }",
    ),
    "pick": ("pick n in {1, 3}; attempt := n", "pick n in 1..2; level := n"),
    "return": (
        "either { attempt := 3 } or { return }",
        "either { level := 1 } or { last := attempt; return }",
    ),
}
BINDINGS = {
    "number": ("let sent = attempt", "sent"),
    "sequence": ("let sent = if is_retry then [0, attempt] else [attempt]", "sent[sent.len - 1]"),
    "pick": ("pick sent in {attempt}", "sent"),
}


@pytest.mark.parametrize("choices", CHOICES)
@pytest.mark.parametrize("binding", BINDINGS)
def test_a_name_that_is_bound_between_conditional_choices(spec, choices, binding):
    """One way chooses before the binding and another after it, and the two are then joined."""
    (first, second), (bind, use) = CHOICES[choices], BINDINGS[binding]
    text = BETWEEN.format(first, bind, second, use)
    assert_same_steps(system_of(text))
    (job,) = load(spec(text))
    for engine in ("python", "z3"):
        results = check(job, Options(engine=engine, depth=2)).results
        assert {r.name: r.steps for r in results if r.word == "violated"} == {"never_three": 1}
