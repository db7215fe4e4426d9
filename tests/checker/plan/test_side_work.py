"""How much work a search gives up for other work, and how its own work is counted."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.findings import skip_search
from dsmc.checker.ledger import Ledger, Proved, record_runs
from dsmc.checker.plan.query import Query, Question
from dsmc.checker.plan.requests import Attempt, Reason, SearchSnapshot, follow
from dsmc.checker.plan.schedule import SideWorkKind, list_shares
from dsmc.checker.plan.side_work import DirectTask, Scheduler, TurnFindings, find_stop
from dsmc.checker.run.context import QueryContext, RunState
from dsmc.checker.run.costs import make_meter
from dsmc.checker.run.searching import Pauses
from dsmc.engine.outcome import Limits, Run, SearchConfig
from dsmc.engine.progress import ObservedMilestone, Progress
from dsmc.engine.stop import FIRST_FOUND, INTERRUPTED, Cause, Stop
from dsmc.search.api import search
from dsmc.search.goal import Goal
from dsmc.search.native import observers
from tests.support.common import system_of

pytestmark = pytest.mark.quick

#: A search that is expected to take 240 units of work.
GROWING = SearchSnapshot(10**6, 2.0, 30.0, 30.0)
WRITERS = """history h: register<0..1> = 0
guarantee linearizable(h)
var x: map<0..3, 0..3>
action count(i in 0..3) when x[i] < 3 { x[i] += 1 }
role Client[2] {
  process { begin h.write(1); a: end h.write; b: begin h.read; c: end h.read -> some(1) }
}
"""


SHARES = list_shares(is_urgent=False)
QUERY = Query(Question(frozenset({0, 1}), error=2))
ATTEMPT = Attempt(Reason.STATIC_REDUCTIONS, QUERY.question.wanted, SearchConfig())


def make_runs(*numbers):
    return record_runs(dict.fromkeys(numbers, Run((1,))))


def test_every_kind_of_side_work_has_a_row():
    assert list(SHARES) == list(SideWorkKind)


def list_turns(kinds, works, attempt=ATTEMPT, **progress):
    """Return the kind, the pause and the work of each turn in a search with some milestones."""
    turns = []

    def make_task(kind):
        def record(paused, work):
            turns.append((kind, paused.work, work))
            return TurnFindings()

        return DirectTask(kind, lambda _: True, record)

    scheduler = Scheduler(QUERY, map(make_task, kinds))
    for work in works:
        now = replace(GROWING, work=work, own_work=work, **progress)
        assert not follow(scheduler.advise(attempt, now), None)
    return turns


@pytest.mark.parametrize("works", [range(1, 100), [99]], ids=["running", "resumed"])
def test_a_kind_gets_its_share_whenever_the_work_has_doubled(works):
    turns = list_turns([SideWorkKind.HUNTS], works)
    assert [turn[1:] for turn in turns] == [(2, 0.5), (16, 1), (32, 2), (64, 4)]


def test_the_kinds_take_their_turns_in_the_order_of_the_table():
    kinds = [SideWorkKind.SMALLER, SideWorkKind.HUNTS, SideWorkKind.PROOF]
    assert [kind for kind, _, _ in list_turns(reversed(kinds), [2])] == kinds


def test_a_kind_accompanies_only_its_kind_of_search():
    symbolic = replace(ATTEMPT, config=SearchConfig(engine="symbolic"))
    turns = list_turns([SideWorkKind.HUNTS, SideWorkKind.ZONES], [8], symbolic)
    assert {kind for kind, _, _ in turns} == {SideWorkKind.ZONES}


@pytest.mark.parametrize(("seconds", "work"), [(12, 4), (600, 16)])
def test_a_turn_gets_at_most_a_third_of_a_time_limit(seconds, work):
    assert list_turns([SideWorkKind.PROOF], [2], seconds_allowed=seconds)[0][2] == work


def test_a_failed_check_starts_no_side_work():
    assert not list_turns(SideWorkKind, [99], has_failed=lambda: True)


@pytest.mark.parametrize(
    ("fields", "waiting", "gained", "stop"),
    [
        ({}, {0, 1}, make_runs(0), None),
        ({}, {0, 1}, make_runs(0) + Ledger({1: Proved()}), ""),
        ({}, {0, 2}, make_runs(0), None),
        ({"probes": frozenset({1})}, {0, 1}, make_runs(0), ""),
        ({"exhaustive": True}, {0}, make_runs(0), None),
        ({"stop_at_any": QUERY.question.wanted}, {0, 1}, make_runs(0), FIRST_FOUND),
        ({"stop_at_any": QUERY.question.wanted}, {0, 1}, Ledger({0: Proved()}), None),
        ({"temporal": frozenset({3})}, {2}, make_runs(3), ""),
        ({"temporal": frozenset({3, 4})}, {2}, make_runs(3), None),
    ],
)
def test_a_search_is_needed_while_a_verdict_depends_on_it(fields, waiting, gained, stop):
    assert (
        find_stop(
            replace(QUERY, question=replace(QUERY.question, **fields)), frozenset(waiting), gained
        )
        == stop
    )


def take_one_turn(query, gain):
    scheduler = Scheduler(query, [DirectTask(SideWorkKind.HUNTS, lambda _: True, lambda *_: gain)])
    return scheduler, follow(scheduler.advise(ATTEMPT, GROWING), None)


@pytest.mark.parametrize(("witnesses", "work"), [((0,), 3), ((0, 1), 0.5)])
def test_the_search_gets_less_work_to_shorten_a_witness(witnesses, work):
    scheduler, _ = take_one_turn(
        replace(QUERY, facts=replace(QUERY.facts, witnesses=frozenset(witnesses))),
        TurnFindings(make_runs(0, 1), is_hunted=True),
    )
    later = [replace(GROWING, work=GROWING.work + more) for more in (work - 0.1, work)]
    assert [follow(scheduler.advise(ATTEMPT, now), None) for now in later] == [False, True]


def test_the_runs_of_a_smaller_instance_end_the_search_at_once():
    assert take_one_turn(QUERY, TurnFindings(make_runs(0, 1)))[1]


@pytest.mark.parametrize("temporal", [frozenset(), frozenset({3})])
def test_transferred_evidence_ends_no_search_that_liveness_must_follow(temporal):
    gain = TurnFindings(transferred=make_runs(0, 1))
    scheduler, abandons = take_one_turn(
        replace(QUERY, question=replace(QUERY.question, temporal=temporal)), gain
    )
    assert abandons == (not temporal)
    assert not scheduler.conclude(QUERY.question.wanted, skip_search()).ledger.entries


@pytest.mark.parametrize(("stop", "reported"), [(Stop(Cause.ABANDONED), ""), (INTERRUPTED,) * 2])
def test_the_runs_of_tasks_become_those_of_the_search(stop, reported):
    scheduler, _ = take_one_turn(QUERY, TurnFindings(make_runs(0, 1)))
    found = scheduler.conclude(QUERY.question.wanted, skip_search(stop))
    assert (found.ledger, found.statistics.stopped) == (make_runs(0, 1), reported)


def list_milestones(threads):
    machine, milestones = PythonMachine(system_of(WRITERS)), []
    goal, config = Goal(frozenset({0}), exhaustive=True), SearchConfig(threads, engine="c")
    search(machine, goal, config, Limits(), lambda now: milestones.extend(now.milestones))
    return milestones


def test_the_calls_of_observers_are_counted_alike_on_any_threads(monkeypatch, second_worker):
    second_worker.is_miniature = True
    calls = []

    def count_calls(made):
        resolve = observers.make_resolver(made)
        return lambda query: calls.append(query) or resolve(query)

    monkeypatch.setattr("dsmc.search.native.binding.library.make_resolver", count_calls)
    alone = list_milestones(1)
    assert 0 < alone[0].observer_calls <= alone[-1].observer_calls == len(calls)
    assert list_milestones(3) == alone


def test_an_observer_that_is_seldom_called_costs_little():
    attempt = Attempt(Reason.INITIAL, frozenset(), SearchConfig(engine="c"))
    measure, counts = make_meter(attempt, system_of(WRITERS)), (10**5, 10**6, 9, 9, 0.0)
    seldom, often = (ObservedMilestone(*counts, observer_calls=n) for n in (100, 10**5))
    assert 4 * measure(seldom) < measure(Progress(*counts)) < measure(often)


def charge_after(earlier):
    """Return the work of a search that counts no calls, after one that ended at a milestone."""
    context = QueryContext(RunState(Limits()), PythonMachine(system_of(WRITERS)), QUERY)
    pauses = Pauses(context, run=lambda _: None)
    for milestone in (earlier, Progress(10**5, 10**6, 9, 9, 0.0)):
        pauses.begin(Attempt(Reason.STATIC_REDUCTIONS, frozenset(), SearchConfig(engine="c")))
        pauses.consult(milestone, announce=lambda _: None)
    return pauses.work


def test_an_earlier_search_can_only_lower_the_price_of_uncounted_calls():
    counts = (10**4, 10**5, 5, 5, 0.0)
    usual = charge_after(Progress(*counts))
    assert charge_after(ObservedMilestone(*counts, observer_calls=10)) < usual / 4
    assert charge_after(ObservedMilestone(*counts, observer_calls=10**5)) == usual
