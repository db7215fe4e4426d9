"""A query's policy, and not its supervisors, says what the plan may do."""

import pytest

from dsmc.checker.plan.policy import POLICIES, Pace, QueryPolicy, QueryPurpose
from dsmc.checker.plan.query import Query, Question
from dsmc.checker.plan.supervisors import Deadline
from dsmc.engine.outcome import SearchConfig

pytestmark = pytest.mark.quick

MAIN = Query(
    Question(frozenset({0}), error=1),
    SearchConfig(checkpoint="saved"),
    policy=POLICIES[QueryPurpose.MAIN],
)


@pytest.mark.parametrize("purpose", QueryPurpose)
def test_no_purpose_turns_on_what_the_user_has_turned_off(purpose):
    permissions = [name for name in QueryPolicy._fields if name != "pace"]
    derived = QueryPolicy(**dict.fromkeys(permissions, False)).derive(purpose)
    assert not any(getattr(derived, name) for name in permissions)


def test_a_supervisor_takes_no_permission_away():
    policy = MAIN.derive(QueryPurpose.MAIN, Deadline(1)).policy
    assert policy.learns_invariant
    assert policy.tries_smaller_instances


@pytest.mark.parametrize(
    "purpose", [QueryPurpose.SIDE_CHECK, QueryPurpose.RIVAL, QueryPurpose.QUIESCENCE]
)
def test_a_query_whose_proofs_are_used_is_audited(purpose):
    assert MAIN.derive(purpose).policy.audits


def test_a_hunt_starts_no_hunt_and_writes_no_checkpoint():
    hunt = MAIN.derive(QueryPurpose.HUNT)
    assert not hunt.policy.hunts
    assert not hunt.config.checkpoint


def test_quiescence_is_brief_only_within_a_turn_or_a_budget():
    parents = (QueryPurpose.MAIN, QueryPurpose.RIVAL, QueryPurpose.SIDE_CHECK)
    paces = [MAIN.derive(parent).derive(QueryPurpose.QUIESCENCE).policy.pace for parent in parents]
    assert paces == [Pace.FULL, Pace.BRIEF, Pace.BRIEF]
