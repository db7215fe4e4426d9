"""The symbolic search in C has the states, verdicts and lengths of the reference engine."""

import time
from contextlib import closing

import pytest

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.handles import expressions
from dsmc.backends.handles.interface import Question
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.symbolic.paths import UnsupportedError
from dsmc.checker.api import Options, check, compile_job
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.engine.stop import Cause
from dsmc.ir.ops import Op
from dsmc.reduce.delays.step import add_delays
from dsmc.reduce.symmetry.detect import symmetry
from dsmc.search.goal import Goal
from dsmc.search.handles import guided
from dsmc.search.handles.space import HandleSpace
from dsmc.search.loop import explore
from dsmc.search.space import LostTraceError
from tests.support.common import is_many_profile, words
from tests.support.generator import load_text
from tests.support.skips import NotCompared
from tests.support.symbolic.cases import CASES, HEAD, assert_no_difference
from tests.support.symbolic.compare import Mismatch, compare_handles
from tests.support.symbolic.planting import plant
from tests.support.symbolic.trial import run_trial

#: Each needs one part of the search in C to be exact.
OWN_CASES = {
    "an omitted variable": """
        component Store {
          shared var spare: map<bool, -3..4>
          shared var last: Amount
          hide spare, last
          atomic proc put(v: Amount) { last := v }
        }
        use store: Store
        role A { action put(v in Amount) when n < 2 { n += 1; x := store.last; store.put(v) } }""",
    "swapped terms": """
        action put(v in -4..0, w in 1..4) when n == 0 { n := 1; x := v; y := w }
        action swap when n == 1 { n := 2; let z = x; x := y; y := z }""",
    "a test without an update": """
        action put(v in Amount) when n == 0 { n := 1; x := v }
        action test when n == 1 and x > 0 { n := 2 }""",
    "a clock": """
        action pass(v in 1..2) when n < 2 and x + v <= 4 { n += 1; y := x; x += v }""",
    "a related choice": """
        action put(v in 0..2) when n == 0 { n := 1; x := v; y := v }
        action pass(v in 0..2) when n == 1 and v <= y { n := 2; x += v }""",
    "one of two counts down": """
        action put(v in 0..4) when n == 0 { n := 1; x := v; y := v }
        action pass(v in 1..2) when n == 1 and v <= x { n := 2; x -= v }""",
    "one falls as another rises": """
        action put(v in 0..4) when n == 0 { n := 1; x := v; y := 4 - v }""",
    "a hole in a hull": """
        action wide(v in 0..2, w in 0..1) when n == 0 { n := 1; x := v; y := w }
        action tall(v in 0..1, w in 0..2) when n == 0 { n := 1; x := v; y := w }
        action corner when n == 1 { x := 2; y := 2 }""",
    "a gap between zones": """
        action low(v in -4..-1) when n == 0 { n := 1; x := v }
        action high(v in 1..4) when n == 0 { n := 1; x := v }
        action zero when n == 1 and x == 4 { x := 0 }""",
    "a longer range": """
        action short(v in 0..2) when n == 0 { n := 1; x := v }
        action long(v in 0..3) when n == 1 { x := v }""",
    "equal and unrelated terms": """
        action same(v in Amount) when n == 0 { n := 1; x := v; y := v }
        action any(v in Amount, w in Amount) when n == 1 { x := v; y := w }""",
    "one test under two conditions": """
        action low(v in -2..-1) when n == 0 { n := 1; x := 2 * v }
        action high(v in 1..2) when n == 0 { n := 1; x := 2 * v }
        action test when n == 1 { n := 2; if x <= 0 { y := 1 } }""",
    "a failure on one path": """
        action put(v in Amount) when n == 0 { n := 1; x := v }
        action raise when n == 1 { n := 2; if x > 0 { x += 1 } else { y := 1 } }
        reachable other_path { y == 1 }""",
    "a sorted bag": """
        var box: bag<(bool, Amount), 2> = []
        action put(v in -1..1, b in bool) when box.len < 2 { box += (b, v) }
        action scan when n == 0 and box.len == 2 { n := 1; for e in box { y := x; x := e.1 } }""",
    "chosen structures": """
        var box: option<(bool, -1..1)> = none
        var row: seq<-1..1, 2> = []
        action put(v in option<(bool, -1..1)>) when n == 0 { n := 1; box := v }
        action fill(v in seq<-1..1, 2>) when n == 1 { n := 2; row := v }""",
    "64 bits": """
        var id: 0..18446744073709551615 = 18446744073709551615
        action mix(v in 0..2) when n < 2 { n += 1; id := (id + v) mod 18446744073709551616 }
        invariant not_one { id != 1 }""",
    "a function with and without terms": """
        fun total(a: Amount, k: 0..2): -12..12 = if k == 0 then a else min(8, max(-8, total(a, k - 1))) + a
        action put(v in Amount) when n == 0 and total(v, 2) == total(1, 2) { n := 1; x := v }""",
}
TIMED = """spec timed
message Ping delay at most 2
role Peer[2] {
  timer lease: 0..3 = 3
  var pinged: bool = false
  punctual process { sleep 1; broadcast Ping to others; sleep 2 }
  on Ping { pinged := true; lease := 2 }
}
invariant in_time { forall n in Peer: n.pinged or n.lease > 0 }
reachable both_expired { forall n in Peer: n.pinged and n.lease == 0 }
quiescent renewed { exists n in Peer: n.lease > 0 }
"""
#: For each fault, its case, a file of the runtime, and the text that is replaced there.
FAULTS = {
    "renumbering: the handles keep their names": (
        "swapped terms",
        "symbolic/stores.h",
        "	if (is_renamed)\n",
        "	if (0)\n",
    ),
    "renumbering: a narrowed path keeps its store": (
        "a test without an update",
        "symbolic/stores.h",
        "p->forks || ",
        "",
    ),
    "zones: a related choice is shifted": (
        "a related choice",
        "symbolic/deadlines.h",
        "!are_independent(z, cut, i, j)",
        "0",
    ),
    "zones: a shift forgets its range": (
        "a clock",
        "symbolic/deadlines.h",
        "above[i] = BOUND(z, old, from)",
        "above[i] = -BOUND(z, from, old)",
    ),
    "zones: timers are independent of all else": (
        "one falls as another rises",
        "symbolic/term_trees.h",
        "if (has_one_origin)",
        "if (1)",
    ),
    "subsumption: upper bounds are ignored": (
        "a longer range",
        "symbolic/regions.h",
        "bound_gap(&inner, nodes[i], nodes[j]) > BOUND(&outer, i, j)",
        "0",
    ),
    "subsumption: equal terms are ignored": (
        "equal and unrelated terms",
        "symbolic/regions.h",
        "matches[TERM_INDEX(pattern)] != handle",
        "0",
    ),
    "subsumption: a union closes a gap": (
        "a hole in a hull",
        "symbolic/zones.h",
        " + 2;",
        " + 3;",
    ),
    "rest: one step is enabled everywhere": (
        "partial rest",
        "symbolic/rest.h",
        "	if (!w->path.forks)\n",
        "	if (1)\n",
    ),
    "memo: the condition is not part of a question": (
        "one test under two conditions",
        "search/observe.c",
        "if (cache->slot_count) {",
        "for (u64 at = 0; query->event == 6 && query->word_count == 4 && at < cache->used_words;) {"
        " cached_answer *old = ANSWER_AT(cache, at); at += ANSWER_HEADER_WORDS + old->word_count;"
        " if (old->event == 6 && old->words[0] == query->words[0]"
        " && same(old->words + 2, query->words + 2, 2)) return old->answer; } if (cache->slot_count) {",
    ),
}


def compile_case(name):
    return compile_job(load_text(HEAD + (CASES | OWN_CASES)[name] + "\n"))


@pytest.fixture
def unaudited(monkeypatch):
    """The audit would find most faults before the comparison."""
    monkeypatch.setattr("dsmc.search.handles.space.audit_by_runs", lambda *_: "")


@pytest.mark.not_in_ci(but=["a_false_variable_ends_the_search", "one_falls_as_another_rises"])
@pytest.mark.usefixtures("unaudited")
@pytest.mark.parametrize("name", CASES | OWN_CASES, ids=lambda name: name.replace(" ", "_"))
def test_case(name):
    system = compile_case(name)
    for uses_zones in (True, False):
        assert compare_handles(system, uses_zones=uses_zones).statistics.complete


@pytest.mark.usefixtures("unaudited")
@pytest.mark.parametrize("name", FAULTS, ids=lambda name: name.replace(" ", "_"))
def test_a_planted_fault_is_caught(name, monkeypatch):
    case, *edit = FAULTS[name]
    plant(monkeypatch, *edit)
    with pytest.raises(Mismatch):
        compare_handles(compile_case(case))


def test_the_audit_finds_a_lost_state(monkeypatch):
    case, *edit = FAULTS["subsumption: upper bounds are ignored"]
    plant(monkeypatch, *edit)
    with pytest.raises(Mismatch, match="a random run reaches a state that the search has missed"):
        compare_handles(compile_case(case))


#: Once the first node has sent, its guard hides the step of the second.
UNDEFINED_GUARD = """spec guard
role Source[2] {
  var sent: bool = false
  action emit when 2 div (if sent then 0 else 1) >= 0 { sent := true }
}
invariant one_is_left { exists p in Source: not p.sent }
"""


def test_a_range_error_that_breaks_the_symmetry_fails_no_audit_and_proves_nothing():
    system = compile_job(load_text(UNDEFINED_GUARD))
    goal = Goal(frozenset(range(len(system.properties))), exhaustive=True)
    arguments = PythonMachine(system), goal, SearchConfig(threads=1), Limits()
    with closing(HandleSpace(*arguments, symmetry(system).group, time.perf_counter())) as space:
        found = explore(space, goal, Limits())

    assert not found.statistics.stopped
    assert found.hit == {space.error}
    wide = "var amount: 0..1000000 in 0..1000000\n"
    report = check(load_text(UNDEFINED_GUARD + wide), Options(engine="symbolic"))
    assert words(report)["one_is_left"] != "holds"


@pytest.mark.parametrize("most_minimised", [0, 100], ids=["long", "short"])
def test_states_include_their_delays(most_minimised, monkeypatch):
    monkeypatch.setattr(guided, "_MOST_MINIMISED", most_minimised)
    found = compare_handles(add_delays(compile_job(load_text(TIMED))))
    assert len(found.runs) == 3


@pytest.mark.usefixtures("unaudited")
def test_a_fault_in_including_delays_is_caught(monkeypatch):
    plant(monkeypatch, "symbolic/unions.h", "!may_add && hull_adds_points(&hull, &added)", "0")
    with pytest.raises(Mismatch, match="state"):
        compare_handles(add_delays(compile_job(load_text(TIMED))))


def test_an_operator_without_a_rule_is_declined(monkeypatch):
    monkeypatch.delitem(expressions._RULES, Op.ADD)
    with pytest.raises(NotCompared, match="declined: the operator ADD"):
        compare_handles(compile_case("a clock"))


@pytest.mark.not_in_ci("more")
@pytest.mark.parametrize(
    "seeds",
    [range(6), range(6, 5_000 if is_many_profile() else 16)],
    ids=["few", "more"],
)
def test_generated_specs(seeds):
    assert_no_difference({seed: run_trial(seed, in_c=True) for seed in seeds})


# ---------------------------------------------------------------- threads and limits

#: Its levels are large enough for threads. Sums leave the zones, so the threads also ask Python.
LARGE = """spec large
const MAX = 1000000000
message Pay(cents: 1..MAX)
var flags: set<0..11> = {}
action raise(k in 0..11) { flags += k }
role Bank[2] {
  var paid: bool = false
  var balance: 0..3 * MAX in 0..MAX
  action pay(cents in 1..MAX) when not paid and cents <= balance {
    paid := true; balance -= cents; broadcast Pay(cents) to others
  }
  on Pay(cents) { balance += cents }
}
invariant bounded { sum(b.balance for b in Bank) <= 2 * MAX }
reachable late { flags.len == 9 and (forall b in Bank: b.paid and b.balance > 5) }
"""


def search(threads, limits=Limits(), prepare=lambda _: None):  # noqa: B008
    system = compile_job(load_text(LARGE))
    goal, config = Goal(frozenset(range(len(system.properties)))), SearchConfig(threads=threads)
    arguments = build_machine(system), goal, config, limits, symmetry(system).group
    with closing(HandleSpace(*arguments, time.perf_counter())) as space:
        prepare(space)
        return explore(space, goal, limits)


@pytest.mark.usefixtures("second_worker")
def test_threads_change_neither_counts_nor_runs():
    one, many = search(1), search(4)
    assert one.statistics.complete
    assert one.statistics.states > 20_000
    assert len(one.runs) == 1
    for field in ("states", "transitions", "depth", "pruned", "queries"):
        assert getattr(one.statistics, field) == getattr(many.statistics, field)
    assert one.runs == many.runs


def test_a_limit_on_states_proves_nothing():
    statistics = search(1, Limits(states=500)).statistics
    assert (statistics.cause, statistics.complete) == (Cause.STATE_LIMIT, False)


def test_ctrl_c_in_a_question_ends_the_search():
    def interrupt(*_):
        raise KeyboardInterrupt

    def prepare(space):
        space._oracle.answer = interrupt

    statistics = search(1, prepare=prepare).statistics
    assert (statistics.cause, statistics.complete) == (Cause.INTERRUPTED, False)


def test_a_level_keeps_its_hits_if_subsumption_is_stopped():
    text = """action double(v in -2..2) when n == 0 { n := 1; x := 2 * v }
    action triple(v in -1..1) when n == 0 { n := 1; x := 3 * v }
    invariant idle { n == 0 }"""
    machine, goal = PythonMachine(compile_job(load_text(HEAD + text))), Goal(frozenset({0}))
    config = SearchConfig(threads=1, compiler="tcc")
    with closing(HandleSpace(machine, goal, config, Limits(), (), time.perf_counter(), 1)) as space:
        space._oracle._answers[Question.COVERS] = space._oracle._refuse
        with pytest.raises(UnsupportedError):
            explore(space, goal, Limits())
        assert (space.counts().levels, space.list_hits()) == (2, [0])
        assert space.find_run(0).length == 1


def test_an_untraced_hit_has_no_run():
    machine = PythonMachine(compile_job(load_text(HEAD + "reachable start { n == 0 }")))
    goal, config = Goal(frozenset({0}), untraced=frozenset({0})), SearchConfig(compiler="tcc")
    with closing(HandleSpace(machine, goal, config, Limits(), (), time.perf_counter(), 1)) as space:
        assert explore(space, goal, Limits()).hit == {0}
        with pytest.raises(LostTraceError):
            space.find_run(0)
