"""The law of respelling for cost: its rewrites, and what it counts as a failure."""

from random import Random

import pytest

from dsmc.checker.review.hazards import sample
from tests.support.laws.law import AGREES, differ
from tests.support.laws.respelling.outline import Outline
from tests.support.laws.respelling.units import SCALE_DURATIONS, WIDEN_TYPE
from tests.support.laws.subject import Spec, open_subject

pytest.importorskip("resource")

from tests.support.laws.respelling.cost import GROUPS, Cost, compare_costs, respell

LEASE = """const TTL = 3{0}
message Grant(ttl: 0..TTL) delay at most 1{0}
role Holder {{
  timer lease: 0..TTL * 2 = 0
  var grants: {1} = 0
  on start {{ send Grant(2{0}) to self }}
  on Grant(left) {{ lease := left + 1{0}; grants += 1 }}
}}
invariant once {{ Holder.grants <= 1 and Holder.lease < 4{0} }}
"""
TEXT = LEASE.format("", "0..2")


def test_only_durations_are_scaled():
    outline = Outline(TEXT, "", has_range_error=False)
    assert SCALE_DURATIONS.list_texts(outline) == [LEASE.format("000", "0..2")]


def test_a_type_is_widened_unless_it_overflows():
    wider = LEASE.format("", "0..max(2, 2**32 - 1)")
    assert wider in WIDEN_TYPE.list_texts(Outline(TEXT, "", has_range_error=False))
    assert not WIDEN_TYPE.list_texts(Outline(TEXT, "", has_range_error=True))


@pytest.mark.parametrize(
    ("before", "after", "verdict", "has_same_meaning", "agrees"),
    [
        (0.1, 1.0, "holds", True, True),
        (2.0, 10.0, "holds", True, True),
        (2.0, 10.1, "holds", True, False),
        (0.1, 0.1, "violated", True, False),
        (0.1, 0.1, "violated", False, True),
        (0.1, 0.1, "unknown", False, False),
    ],
)
def test_comparison(before, after, verdict, has_same_meaning, agrees):
    costs = Cost(before, {"p": "holds"}, True, True), Cost(after, {"p": verdict}, True, True)
    assert (compare_costs(*costs, has_same_meaning=has_same_meaning) == AGREES) is agrees


@pytest.mark.parametrize("group", GROUPS)
def test_a_lease_keeps_its_cost(group):
    with open_subject(Spec("lease", TEXT)) as subject:
        assert [outcome for _, outcome in respell(subject, GROUPS[group], Random(1))] == [AGREES]


@pytest.mark.not_in_ci("False")
@pytest.mark.parametrize("has_leaps", [True, False])
def test_longer_durations_must_keep_a_warning(monkeypatch, has_leaps):
    text = """role Holder { timer lease: 0..300 = 300; var busy: bool
      deadline renew when not busy and lease <= 100 { busy := true }
      deadline give_up when busy { busy := false } }"""
    if not has_leaps:
        monkeypatch.setattr(sample, "add_leaps", lambda system: system)
    with open_subject(Spec("renewal", text)) as subject:
        ((_, outcome),) = respell(subject, GROUPS["durations"], Random(1))
    assert outcome == (AGREES if has_leaps else differ("other warnings", "() instead of ('D813',)"))
