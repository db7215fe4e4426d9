"""The search plan on invented logs: nothing here runs a search."""

from types import SimpleNamespace

import pytest

from dsmc.base.frozen import replace
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.ledger import Ledger, RunFound
from dsmc.checker.plan.attempts import PYTHON_STATES
from dsmc.checker.plan.requests import PreparedSystems, Reason, SearchSnapshot, follow
from dsmc.checker.plan.searches import plan_searches
from dsmc.checker.plan.supervisors import Deadline
from dsmc.engine.doubts import Doubt, DoubtKind
from dsmc.engine.outcome import Run, SearchConfig
from dsmc.engine.pumps import ENOUGH
from dsmc.engine.stop import Cause, Stop
from dsmc.reduce.interface import Disable, Fallback
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from tests.support.plans import (
    AT_ONCE,
    ERROR,
    NOTHING,
    PART,
    QUERY,
    RUN,
    STATIC,
    WHOLE,
    follow_log,
    record,
    searched,
)

pytestmark = pytest.mark.quick


def doubted(found, kind, *suspects, properties=None):
    return replace(found, doubts=(Doubt(kind, suspects, properties=properties),))


def pause(attempt, now, run):
    """Return whether the scheduler abandons a search at a milestone."""
    return follow(attempt.supervisors[-1].advise(attempt, now), run)


def leave_out(*switches):
    return replace(QUERY, reductions=WHOLE.without(switches))


TOO_LARGE = searched(Cause.STATE_BUDGET)


def test_python_runs_first_and_c_only_beyond_its_budget():
    query = replace(QUERY, config=SearchConfig())
    first = follow_log(query)
    assert (first.config.engine, first.budget.states) == ("python", PYTHON_STATES)
    assert follow_log(query, searched(engine="python")).statistics.complete
    second = follow_log(query, searched(Cause.STATE_BUDGET, engine="python"))
    assert (second.reason, second.config.engine) == (Reason.COMPILED, "c")


@pytest.mark.parametrize("cause", [Cause.STATE_LIMIT, Cause.TIME_LIMIT, Cause.INTERRUPTED])
def test_a_limit_of_the_user_ends_the_plan(cause):
    assert follow_log(QUERY, searched(cause)).statistics.cause is cause


@pytest.mark.parametrize(
    "changes",
    [
        {"question": replace(QUERY.question, exhaustive=True)},
        {"reductions": NO_REDUCTIONS},
    ],
)
def test_an_unreduced_search_has_no_budget(changes):
    assert follow_log(replace(QUERY, **changes)).budget.states is None


def test_decided_properties_stay_decided_and_are_not_searched_again():
    log = (searched(Cause.STATE_BUDGET, {0: RUN}, depth=9), STATIC)
    assert follow_log(QUERY, *log).properties == {1}
    found = follow_log(QUERY, *log, searched(Cause.TIME_LIMIT, depth=2))
    assert found.ledger.runs == {0: RUN}
    assert (found.statistics.complete_depth, found.statistics.cause) == (9, Cause.TIME_LIMIT)


GROUPS = PreparedSystems((), groups=(frozenset({0, ERROR}), frozenset({1, ERROR})))
SLICED = replace(QUERY, reductions=Reductions())


def test_each_slice_is_searched_for_its_own_properties():
    log = (TOO_LARGE, GROUPS, STATIC, searched(Cause.STATE_LIMIT))
    assert follow_log(SLICED, *log).group == {1, ERROR}
    found = follow_log(SLICED, *log, STATIC, searched(proven=(1, ERROR), depth=2))
    assert (found.ledger.proved, found.statistics.cause) == ({1, ERROR}, Cause.STATE_LIMIT)
    assert found.statistics.states == 70


def test_a_slice_is_skipped_if_its_properties_are_decided_or_no_time_is_left():
    assert follow_log(SLICED, searched(Cause.STATE_BUDGET, {0: RUN}), GROUPS).group == {1, ERROR}
    found = follow_log(SLICED, TOO_LARGE, GROUPS, STATIC, searched(Cause.TIME_LIMIT))
    assert found.statistics.cause is Cause.TIME_LIMIT


@pytest.mark.parametrize(("switch", "left"), [("partial_order", 2), ("slices", 1), ("slices", 2)])
def test_a_large_search_restarts_only_if_the_solver_has_made_it_smaller(switch, left):
    part = replace(PART, system=replace(NOTHING, variables="ab"))
    hints = {"stubborn": True} if switch == "partial_order" else {}
    answer = PreparedSystems(
        (part.add(record(switch), replace(NOTHING, variables="ab"[:left]), **hints),)
    )
    attempt = follow_log(QUERY, TOO_LARGE, PreparedSystems((part,)))
    assert not pause(attempt, SearchSnapshot(400_000, 2.0, 0.5, 0.5), None)
    abandons = pause(attempt, SearchSnapshot(500_000, 2.0, 1.0, 1.0), lambda _: answer)
    assert abandons == (bool(hints) or left == 1)


def test_a_limit_is_reported_with_the_largest_search():
    reduced = searched(Cause.TIME_LIMIT, depth=2)
    reduced = replace(reduced, statistics=replace(reduced.statistics, states=500))
    found = follow_log(QUERY, searched(Cause.STATE_BUDGET, depth=9), STATIC, reduced)
    assert (found.statistics.states, found.statistics.complete_depth) == (500, 2)


@pytest.mark.parametrize("switch", ["rounds", "quorums"])
def test_a_long_search_restarts_only_if_its_steps_can_be_sorted(switch):
    part = replace(PART, system=SimpleNamespace(channels=("network",), properties=()))
    answer = PreparedSystems((part.add(record(switch)),))
    plan, requests = plan_searches(leave_out("saturation")), []
    next(plan)
    plan.send(TOO_LARGE)
    attempt = plan.send(PreparedSystems((part,)))

    def abandons(work):
        return pause(
            attempt,
            SearchSnapshot(10**5, 1.0, work, work),
            lambda request: requests.append(request) or answer,
        )

    assert [abandons(work) for work in (1.0, 5.0, 9.0)] == [False, switch == "rounds", False]
    assert [request.reductions.sorting for request in requests] == [0]
    if switch == "rounds":
        second = plan.send(searched(Cause.ABANDONED))
        assert second.part == answer.parts[0]
        assert isinstance(second.properties, frozenset)  # a checkpoint cannot hash a set


@pytest.mark.parametrize(
    ("proof", "is_proved"),
    [
        (searched(proven=(0, 1)), True),
        (doubted(searched(), DoubtKind.ALARM), False),
        (TOO_LARGE, False),
    ],
)
def test_a_saturated_search_proves_or_is_given_up(proof, is_proved):
    part = replace(PART, system=SimpleNamespace(channels=("network",), properties=()))
    plan = plan_searches(leave_out("partial_order"))
    next(plan)
    plan.send(TOO_LARGE)
    attempt = plan.send(PreparedSystems((part,)))

    def abandons(states, growth, work):
        return pause(
            attempt,
            SearchSnapshot(states, growth, work, work),
            lambda _: PreparedSystems((part.add(record("saturation")),)),
        )

    assert not abandons(10**4, 2, 0.25)
    assert not abandons(10**6, 0.9, 0.5)
    assert abandons(10**6, 2, 1.0)
    assert plan.send(searched(Cause.ABANDONED)).reason is Reason.SATURATION
    if is_proved:
        with pytest.raises(StopIteration) as end:
            plan.send(proof)
        assert end.value.value.ledger.proved == {0, 1}
    else:
        again = plan.send(proof)
        assert (again.properties, again.part.applied) == ({0, 1}, part.applied)
        assert not pause(again, SearchSnapshot(10**6, 2, 9.0, 9.0), None)  # no analysis is repeated


def test_an_interrupted_preparation_keeps_earlier_results():
    stopped = PreparedSystems((), stopped=Stop(Cause.INTERRUPTED))
    found = follow_log(QUERY, searched(Cause.STATE_BUDGET, {0: RUN}), stopped)
    assert (found.ledger.runs, found.statistics.cause) == ({0: RUN}, Cause.INTERRUPTED)
    assert not found.statistics.complete


def test_a_range_error_is_confirmed_without_reordering():
    fallback = Fallback(DoubtKind.RANGE_ERROR, 1, Disable(("symmetry",)))
    symmetric = PreparedSystems((PART.add(record("symmetry", fallback)),))
    log = (symmetric, doubted(searched(), DoubtKind.RANGE_ERROR, "symmetry"))
    assert follow_log(AT_ONCE, *log).reductions == AT_ONCE.reductions.without(("symmetry",))
    request = follow_log(AT_ONCE, *log, STATIC)
    assert (request.reason, request.part) == (Reason.RANGE_ERROR, PART)


@pytest.mark.parametrize(("proven", "stopped"), [((), True), ((1,), False)])
def test_a_hunt_ends_the_check_if_the_other_properties_are_proved(proven, stopped):
    plan = plan_searches(replace(QUERY, policy=replace(QUERY.policy, hunts=True)))
    *_, attempt = map(plan.send, (None, TOO_LARGE, STATIC))
    hunted = searched(Cause.ABANDONED, {0: RUN})
    assert not pause(attempt, SearchSnapshot(1, 1.0, 20.0, 20.0), lambda _: hunted)
    with pytest.raises(StopIteration) as end:
        plan.send(searched(Cause.ABANDONED, proven=proven))
    assert end.value.value.ledger.runs == {0: RUN}
    assert bool(end.value.value.statistics.stopped) == stopped


def test_only_the_last_search_proves_anything():
    plan = plan_searches(QUERY)
    *_, attempt = map(plan.send, (None, TOO_LARGE, replace(STATIC, is_partial=True)))
    assert pause(
        attempt,
        SearchSnapshot(10**5, 1.0, 40.0, 40.0),
        lambda _: PreparedSystems((PART.add(record("rounds")),)),
    )
    assert plan.send(searched(Cause.ABANDONED, proven={0})).properties == {0, 1}
    with pytest.raises(StopIteration) as end:
        plan.send(searched(Cause.TIME_LIMIT))
    assert not end.value.value.ledger.proved


def test_depth_first_search_gives_way_on_an_unbounded_channel():
    query = replace(
        QUERY,
        config=SearchConfig(depth_first=True, engine="c"),
        question=replace(QUERY.question, exhaustive=True),
    )
    dive = searched(Cause.UNBOUNDED_CHANNEL)
    request = follow_log(query, dive)
    assert (request.config.depth_first, request.budget.states) == (False, ENOUGH)
    assert follow_log(query, dive, TOO_LARGE).statistics.cause is Cause.UNBOUNDED_CHANNEL


@pytest.mark.parametrize("expected", [frozenset(), frozenset({0})])
def test_shortening_has_a_deadline_unless_a_length_is_expected(expected):
    query = replace(QUERY, question=replace(QUERY.question, shortest=expected))
    long = searched(Cause.STATE_LIMIT, {0: Run((1, 3, 2))}, shortest=False)
    log = (TOO_LARGE, STATIC, long, STATIC)
    assert follow_log(query, *log[:-1]).reductions.keep_lengths
    assert any(isinstance(s, Deadline) for s in follow_log(query, *log).supervisors) != bool(
        expected
    )
    assert follow_log(query, *log, searched(Cause.ABANDONED)).ledger.not_shortest == {0}
    found = follow_log(query, *log, searched(None, {0: RUN}, proven={1}))
    assert found.ledger == Ledger({0: RunFound(RUN)})
    assert not found.statistics.complete


@pytest.mark.parametrize(("expected", "is_shortened"), [((), False), ((0,), True)])
def test_a_witness_is_shortened_only_for_an_expected_length(expected, is_shortened):
    query = replace(
        QUERY,
        question=replace(QUERY.question, shortest=frozenset(expected)),
        facts=replace(QUERY.facts, witnesses=frozenset({0})),
    )
    long = searched(None, {0: RUN}, proven={1}, shortest=False)
    last = follow_log(query, TOO_LARGE, STATIC, long)
    assert isinstance(last, SearchOutcome) != is_shortened


def test_shortening_skips_the_traces_that_were_slow_to_find():
    plan = plan_searches(QUERY)
    *_, attempt = map(plan.send, (None, TOO_LARGE, STATIC))
    for supervisor in attempt.supervisors:
        follow(
            supervisor.advise(attempt, SearchSnapshot(1, 1.0, 10.0, 10.0, decided=frozenset({0}))),
            None,
        )
    request = plan.send(searched(None, {0: RUN, 1: RUN}, shortest=False))
    assert request.properties == {0}
