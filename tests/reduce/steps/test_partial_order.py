"""Stubborn sets decide every property as the full search does, in both engines."""

import pytest

from dsmc import Options, Reductions, load
from dsmc.backends.accelerated.stubborn import StubbornMachine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.work import limit_work
from dsmc.checker.api import check
from dsmc.checker.audit.reductions import audit_reductions
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.ir.system import APART
from dsmc.reduce.declined import collect_declined
from dsmc.reduce.interface import Goal, list_names
from dsmc.reduce.partial_order.analysis import find_stubborn_sets, split_actions
from dsmc.reduce.plan import NO_REDUCTIONS, at_once, only
from dsmc.smt.workspace import new_workspace
from tests.support import random_systems
from tests.support.common import ROOT, TooLarge, system_of, words
from tests.support.native_search import explore as explore_in_c
from tests.support.plain_search import explore
from tests.support.reduced import apply_reductions, wanted_of
from tests.support.skips import make_counted_test

ALWAYS = replace(at_once(only("partial_order")), pays=1.0)
COUNTERS = """var a: 0..3 = 0
var b: 0..3 = 0
var c: 0..3 = 0
fair action one when a < 3 { a += 1 }
fair action two when b < 3 { b += 1 }
fair action three when c < 3 { c += 1 }
"""
SPINNING = f"""var wheel: bool
fair action spin {{ wheel := not wheel }}
{COUNTERS}invariant small {{ a + b + c < 9 }}"""


def find_sets(system):
    return find_stubborn_sets(
        system, list_names(p for p in system.properties if not isinstance(p, APART))
    )


def compare(system):
    """Compare both variants with the full search. Return the states of the guided and the stable one."""
    machine, wanted = PythonMachine(system), wanted_of(system)
    full = explore(machine, wanted, limits=Limits(2_000), to_the_end=True)
    if full.statistics.stopped or (sets := find_sets(system)) is None:
        raise TooLarge
    counts = []
    for variant in (sets.keep_lengths(), sets):
        found = explore(StubbornMachine(variant), wanted, to_the_end=True)
        for n in {machine.error} if machine.error in full.decided else wanted:
            assert (n in found.decided) == (n in full.decided)
            if n in full.decided and system.properties[n].name not in variant.stable:
                assert found.decided[n].length == full.decided[n].length
        counts.append(found.statistics.states)
    return counts


@pytest.mark.parametrize(
    ("prop", "states"),
    [
        ("invariant small { a <= 3 }", [1, 1]),
        ("invariant small { a < 3 }", [4, 4]),
        ("invariant small { not (a == 2 and a == b + 3) }", [1, 1]),
        ("quiescent done { a + b + c == 9 }", [10, 10]),
        ("invariant small { a + b + c < 9 }", [64, 10]),
    ],
)
def test_independent_counters(prop, states):
    assert compare(system_of(COUNTERS + prop)) == states


def test_steps_that_write_one_variable_may_commute():
    text = """var n: 0..9 = 0
    var x: bool
    var y: bool
    fair action one when not x { x := true; n := max(n, 2) }
    fair action two when not y { y := true; n := max(n, 3) }
    quiescent done { n == 3 }"""
    assert compare(system_of(text)) == [3, 3]
    assert compare(system_of(text.replace("max(n, 2)", "2"))) == [5, 5]


def test_a_blocked_step_depends_on_one_that_falsifies_its_guard():
    """`enter` has no step before or after `close`, yet the only way to it begins with `close`."""
    text = """var open: bool = true
    var paid: bool
    var inside: bool
    action enter when open { inside := true; require paid and inside }
    action close when open and not paid { open := false }
    action pay when not open { open := true; paid := true }
    invariant outside { not inside }"""
    assert compare(system_of(text)) == [4, 4]


def test_a_cycle_does_not_postpone_a_stable_violation():
    system = system_of(SPINNING)
    (target,) = find_sets(system).targets
    assert (target.is_stable, target.keys) == (True, 0b1110)
    assert compare(system) == [64, 10]


COLOURS = "enum Colour { red, blue }\nvar s: set<Colour> = {red}\naction clear { s := {} }\n"
IS_BLUE = "(choose k in s: true) == blue"
HIDDEN = {
    "range error": "action more { c += 1 }\ninvariant small { a <= 3 }",
    "undefined guard": f"{COLOURS}action look when a == 2 and {IS_BLUE} {{ a := 0 }}",
    "error before a false test": f"{COLOURS}action look when {IS_BLUE} and a > 3 {{ a := 0 }}",
    "undefined invariant": f"{COLOURS}invariant known {{ not ({IS_BLUE}) }}",
    "undefined witness": f"""{COLOURS}action paint when a == 1 {{ s += blue }}
        reachable first {{ {IS_BLUE} }}""",
    "blocked by require": "action last { c := 1; require a + c == 3 }\nreachable r by action last",
    "blocked by pick": """action last { c := 1; pick k in 0..2 where k + a == 5 }
        reachable r by action last""",
    "cancelled assertion": """action last {
        either { c := 1 } or { c := 2 }
        assert c == 2 and a < 2
        require c == 2 }""",
    "transition": "transition calm { b == old(b) or a < 3 }",
    "self-loop at rest": "fair action idle { a := a }\nquiescent done { c < 3 }",
    "name used twice": """action last {
        let some_low = exists k in 0..3: k > a and k < 3
        pick k in 0..1 where some_low
        c := 3 * k }
        invariant small { c < 3 or b < 3 }""",
    "wide parameter": """var x: 0..900
        action put(n in 0..900) when n == x + 1 and n < 3 { x := n }
        invariant low { x + a < 5 }""",
}


@pytest.mark.parametrize("name", HIDDEN)
def test_indirect_ways_to_decide_a_property(name):
    system = system_of(COUNTERS + HIDDEN[name])
    assert explore(PythonMachine(system), wanted_of(system)).decided
    compare(system)


test_random_systems = make_counted_test(
    compare, random_systems.all_kinds(), max_skipped=0.7, slow=3
)


@pytest.mark.parametrize(
    ("body", "count"),
    [
        ("x[m.to] := 1", 6),
        ("let node = m.to; x[node] := 1", 6),
        ("if x[m.to] == 0 { x[m.to] := 1 }", 12),
        ("skip", 1),
    ],
)
def test_messages_are_split_by_the_keys_that_they_carry(body, count):
    text = f"""record M {{ to: 1..6, what: 1..10 }}
    var x: map<1..6, 0..1>
    var sent: set<M> = {{M(n, n) for n in 1..6}}
    fair action take(m in sent) {{ sent -= m; {body} }}"""
    assert len(split_actions(system_of(text))) == count
    compare(system_of(f"{text}\nquiescent done {{ x[3] == 0 }}"))


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("action all(p in 0..20, q in 0..20) when a == 3 { a := 0 }", "too many instances"),
        ("var log: seq<bool>\naction put when log == [] { log += true }", "does not support"),
    ],
)
def test_declined(text, reason):
    with collect_declined() as declined:
        assert find_sets(system_of(COUNTERS + text)) is None
    assert reason in declined[0].reason


def test_the_analysis_continues_in_instalments():
    system = system_of(COUNTERS + "invariant small { a + b + c < 9 }")
    with new_workspace():
        whole = find_sets(system)
    with new_workspace():
        for instalments in range(1, 100):  # noqa: B007
            with limit_work(0.003):
                if sets := find_sets(system):
                    break
    assert instalments > 1
    assert sets == whole


def corrupt(text, **tables):
    """Return the failure of an audit after some tables are emptied."""
    system = system_of(text)
    names = list_names(system.properties)
    (part,) = apply_reductions(system, Goal(names, names, ALWAYS))
    assert not audit_reductions([part], 10_000).failure
    sets = part.hints.stubborn
    wrong = replace(sets, **{name: change(getattr(sets, name)) for name, change in tables.items()})
    return audit_reductions(
        [replace(part, hints=replace(part.hints, stubborn=wrong))], 10_000
    ).failure


def clear(table):
    return (0,) * len(table)


def test_the_audit_finds_wrong_tables():
    race = """var n: 0..9 = 1
    var a: bool
    var b: bool
    fair action double when not a { a := true; n := min(9, 2 * n) }
    fair action add when not b { b := true; n := min(9, n + 1) }
    quiescent late { n != 7 }"""
    assert "does not commute" in corrupt(race, dependent=clear)
    assert "differ from the steps" in corrupt(race, guards=lambda guards: guards[::-1])
    assert "decides" in corrupt(COUNTERS + "action last { assert a < 2 }", dependent=clear)
    assert "lies on a cycle" in corrupt(
        SPINNING, targets=lambda all_: tuple(replace(t, keys=15) for t in all_)
    )


def test_both_engines_select_the_same_sets():
    text = (ROOT / "bench/mechanisms/reductions/synod.dsm").read_text(encoding="utf-8")
    wide = (
        "var w: map<1..20, 0..4>\naction step(n in 1..20, v in 0..3) when w[n] == v { w[n] += 1 }\n"
    )
    for system in map(system_of, (text, f"{wide}no deadlock")):
        sets, wanted = find_sets(system), wanted_of(system)
        slow = explore(StubbornMachine(sets), wanted, to_the_end=True).statistics
        fast = explore_in_c(
            StubbornMachine(sets), wanted, manner=SearchConfig(1), to_the_end=True
        ).statistics
        assert (fast.states, fast.transitions) == (slow.states, slow.transitions)
        assert fast.states < 10_000


def test_a_violation_under_symmetry_has_a_shortest_trace(spec):
    text = (ROOT / "bench/mechanisms/reductions/synod.dsm").read_text(encoding="utf-8")
    (job,) = load(spec(text.replace("m.ballot >= promised[m.to]", "true")))
    options = Options(engine="c", compiler="tcc", minimise=False)
    full = check(job, replace(options, reductions=NO_REDUCTIONS))
    found = check(job, replace(options, reductions=at_once(Reductions())))
    assert words(found) == words(full) == {"agreement": "violated"}
    assert found.results[0].steps == full.results[0].steps
    assert {"symmetry", "partial_order"} <= set(found.statistics.applied)


def test_paxos_with_consumed_messages_is_decided_by_default(spec):
    text = (ROOT / "bench/mechanisms/reductions/synod.dsm").read_text(encoding="utf-8")
    (job,) = load(spec(f"{text}model three {{ const BALLOTS = 3 }}"))
    report = check(job, Options(limits=Limits(states=2_000_000), threads=1))
    assert words(report) == {"agreement": "holds"}


def test_sets_that_leave_few_states_are_used_although_they_retain_most_transitions(spec):
    text = """spec dial
    var dial: 0..9 = 0
    var ticks: 0..999999 = 0
    action turn(n in 1..4) { dial := (dial + 2 * n) mod 10 }
    action tick when ticks < 999999 { ticks += 1 }
    invariant even { dial != 5 }"""
    options = Options(engine="python", reductions=at_once(only("partial_order")))
    report = check(load(spec(text))[0], options)
    assert (words(report), report.statistics.states) == ({"even": "holds"}, 5)
