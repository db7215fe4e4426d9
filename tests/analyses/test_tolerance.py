"""The inferred verdicts agree with a separate check at every budget."""

from random import Random

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, check_variant, load
from dsmc.checker.comparison.tolerance.search import find_tolerance
from dsmc.checker.results import Result
from dsmc.engine.outcome import Limits, Verdict
from dsmc.engine.stop import time_limit
from dsmc.frontend.project import Overrides
from dsmc.ir.faults import FAULTS, Takes

PLAIN = Options(minimise=False)

RELAY = """spec relay
const LIMIT: 0..2 = 2
network fifo delay at most 1
message Put(v: 0..1)
role A {
  timer wait: 0..1
  on start { send Put(0) to B.1; second: send Put(1) to B.1 }
}
role B {
  var got: 0..3 = 0
  stable last: 0..1 = 0
  on Put(v) when got < LIMIT { got += 1; last := v }
  on restart { assert last == 0 }
}
invariant ordered { B.1.got == 2 implies B.1.last == 1 }
transition grows { B.1.last >= old(B.1.last) }
quiescent heard { B.1.got > 0 }
no deadlock
final { B.1.got == 2 }
eventually always latest { B.1.last == 1 }
reachable skips { B.1.got == 1 and B.1.last == 1 }
scenario twice impossible { ...; B on Put(0); ...; B on Put(0) }
"""
#: What follows the name of each fault.
ARGUMENTS = {Takes.ROLE: "B", Takes.MESSAGE: "Put", Takes.NOTHING: "", Takes.LABEL: "second"}
TARGETS = {
    **{name: ARGUMENTS.get(form.takes) for name, form in FAULTS.items()},
    **dict.fromkeys(("omit send", "byzantine"), "A"),
    "misconfigure": "LIMIT in 0..1",
    "cascade": "B over 1",
    "mutate": "Put",
}
RETRY = """spec retry
message Put
role A { start { for n in 1..2 { send Put to B.1 } } }
role B { var got: 0..2 = 0; on Put { got += 1 } }
quiescent heard { B.1.got > 0 }
invariant bounded { B.1.got <= 2 }
reachable both { B.1.got == 2 }
"""


def analyse(path, faults, options=PLAIN, checker=check_variant):
    (job,) = load(path, Overrides((), faults))
    found = find_tolerance(job, options, checker)
    return found, {profile.prop.name: profile for profile in found.profiles}


def compare_with_every_point(path, faults):
    found, profiles = analyse(path, faults)
    for point in found.lattice.points:
        (job,) = load(path, Overrides((), "; ".join(found.lattice.list_lines(point))))
        for result in check(job, PLAIN).results:
            inferred = profiles[result.name].evidence[point].result
            assert inferred.verdict is result.verdict, (result.name, found.lattice.describe(point))
    return profiles


@pytest.mark.not_in_ci(but=["crash", "lose", "partition"])
@pytest.mark.parametrize("kind", FAULTS)
def test_agrees_with_every_point(spec, kind):
    other = Random(kind).choice(sorted(set(TARGETS) - {kind}))
    faults = f"{kind} {TARGETS[kind]} at most 2; {other} {TARGETS[other]} at most 1"
    compare_with_every_point(spec(RELAY), faults)


@pytest.mark.parametrize(
    "faults",
    [
        "restart A, B at most 2",
        "lose at most 1; lose at most 1 when B.1.got == 0",
        "lose; crash B.1 at most 1",
    ],
)
def test_shared_repeated_and_unlimited_budgets(spec, faults):
    assert compare_with_every_point(spec(RETRY), faults)["heard"].smallest


@pytest.mark.parametrize("blocks", ["require false", "while not done { require false }", "skip"])
def test_a_throw_that_is_the_only_way_through_its_step(spec, blocks):
    text = """var done: bool
    role T { fair action call { try { wait: BLOCKS } catch { done := true } } }
    no deadlock
    final { done }
    eventually ends { done }
    quiescent ended { done }
    """
    path = spec(text.replace("BLOCKS", blocks))
    for profile in compare_with_every_point(path, "fail wait at most 1").values():
        assert (profile.largest, profile.smallest, profile.exceptions) == ((), ((0,),), ())


@pytest.mark.parametrize(
    "code",
    [
        "wait: await false",
        "atomic { wait: require false }",
        "either { wait: await false } or { await done }",
    ],
)
def test_a_throw_in_a_blocked_process(spec, code):
    text = f"""var done: bool
    role T {{ process {{ try {{ {code} }} catch {{ done := true }} }} }}
    eventually ends {{ done }}
    """
    assert compare_with_every_point(spec(text), "fail wait at most 2")["ends"].smallest == ((0,),)


def test_enabled_ignores_a_spare_budget(spec):
    text = """var done: bool
    action call { try { wait: require false } catch { done := true } }
    invariant ready { done or enabled(call) }
    """
    profile = compare_with_every_point(spec(text), "fail wait at most 1")["ready"]
    assert (profile.smallest, profile.exceptions) == (((0,),), ())


def test_a_crash_in_a_synchronous_handler_does_not_end_quiescence(spec):
    text = """network synchronous
    message Ping
    role A { timeout ping { send Ping to B.1 } }
    role B { stable busy: bool; on Ping { busy := true; busy := false } }
    quiescent down { not B.1.up }
    """
    profile = compare_with_every_point(spec(text), "crash B at most 1")["down"]
    assert (profile.smallest, profile.exceptions) == (((0,),), ())


def test_a_scenario_needs_the_loss_that_its_trace_omits(spec):
    text = """message M
    role A { on start { send M to B.1 } }
    role B { var got: bool; on M { got := true } }
    scenario after_loss impossible { A.start; ...; lose M from A to B; B on M }
    """
    profile = compare_with_every_point(spec(text), "lose at most 1; duplicate")["after_loss"]
    assert profile.smallest == ((1, 1),)


#: In each, the fault causes a range error that hides the counterexample without faults.
HIDDEN_RUNS = {
    "fail work at most 1": """role A {
      var x: 0..1; var bad: bool
      action go(v in 0..1) { if v == 0 { try { work: skip } catch { x += 2 } } else { bad := true } }
    }
    invariant good { not A.bad }""",
    "crash A at most 1": """role A { stable x: 0..1; on crash { x += 2 } }
    quiescent good { A.x == 1 }""",
}


@pytest.mark.parametrize("faults", HIDDEN_RUNS)
def test_no_run_is_inferred_where_a_range_error_hides_it(spec, faults):
    profile = compare_with_every_point(spec(HIDDEN_RUNS[faults]), faults)["good"]
    assert (profile.smallest, profile.unknown) == (((0,),), ((1,),))


def test_drift_keeps_the_joint_tick(spec):
    text = """role W[2] { clock now: 0..2 }
    transition one_by_one { exists w in W: w.now == old(w.now) }
    """
    profile = compare_with_every_point(spec(text), "drift at most 1")["one_by_one"]
    assert (profile.smallest, profile.exceptions) == (((0,),), ())


def test_a_larger_drift_limits_times_instead_of_ticks(spec):
    text = """role A { clock now: 0..4 }
    role B { clock now: 2..6 }
    invariant near { B.1.now - A.1.now < 3 }
    """
    profile = compare_with_every_point(spec(text), "drift at most 2")["near"]
    assert profile.exceptions == ((2,),)


#: In each, declaring the fault adds a step that makes progress, although the fault does not occur.
ADDED_STEPS = {
    "misconfigure POLL in bool at most 1": """const POLL = true
    var ready: bool = false
    role A { var seen: bool = false; process { loop { if POLL { seen := ready } } } }""",
    "fail poll at most 1": """var n: 0..1 = 0
    role A { process { poll: while true { n := 0 } } }
    fair action raise { n := 1 }
    ltl first { next n == 1 }""",
    "restart A at most 1": """role A {
      buffered b: bool = false
      stable done: bool = false
      timeout write { b := not b }
      timeout work when not done { either { done := true } or { sync } }
    }
    eventually ends { A.1.done }""",
}


@pytest.mark.parametrize("faults", ADDED_STEPS)
def test_a_declared_fault_can_add_steps(spec, faults):
    profile, *_ = compare_with_every_point(spec(ADDED_STEPS[faults]), faults).values()
    (job,) = load(spec(ADDED_STEPS[faults]), Overrides((), faults.replace("most 1", "most 0")))
    unspent = check(job, PLAIN).result(profile.prop.name)
    assert unspent.verdict is not profile.evidence[0,].result.verdict


def test_a_shared_budget_is_counted_after_an_absent_line(spec):
    found, profiles = analyse(spec(RETRY), "slow A at most 0; crash A, B at most 2")
    assert (profiles["heard"].smallest, found.checks) == (((0, 1),), 2)


def test_the_number_of_checks_depends_on_the_boundary(spec):
    found, profiles = analyse(spec(RETRY), "lose at most 9; crash A at most 9")
    assert (profiles["heard"].largest, profiles["heard"].smallest) == (((1, 9),), ((2, 0),))
    assert profiles["both"].smallest == ((0, 0),)
    assert found.checks == 2


def test_a_range_error_gets_a_profile(spec):
    profiles = compare_with_every_point(spec(RETRY), "duplicate at most 2")
    assert profiles["no_range_error"].smallest == profiles["bounded"].unknown == ((1,),)
    assert profiles["no_range_error"].largest == profiles["bounded"].largest == ((0,),)


@pytest.mark.parametrize("is_time", [False, True])
def test_nothing_follows_from_unknown_and_a_timeout_is_retried(spec, is_time):
    stops = {3, 1}

    def give_up_once(variant, options, *_):
        report = check_variant(variant, options)
        losses = sum(fault.limit for fault in variant.program.faults)
        if losses not in stops:
            return report
        stops.remove(losses)
        note = time_limit(1) if is_time else "gave up"
        results = tuple(Result(r.prop, Verdict.UNKNOWN, note=note) for r in report.results)
        return replace(report, results=results, statistics=replace(report.statistics, stopped=note))

    options = replace(PLAIN, limits=Limits(seconds=600))
    _, profiles = analyse(spec(RETRY), "lose at most 3", options, give_up_once)
    assert profiles["heard"].smallest == ((2,),)
    assert profiles["heard"].unknown == (() if is_time else ((1,),))
    assert profiles["bounded"].largest == (((3,),) if is_time else ((2,),))


def test_an_interrupt_keeps_the_verdicts_so_far(spec):
    def interrupt_below_the_top(variant, options, *_):
        if sum(fault.limit for fault in variant.program.faults) < 3:
            raise KeyboardInterrupt
        return check_variant(variant, options)

    found, profiles = analyse(spec(RETRY), "lose at most 3", checker=interrupt_below_the_top)
    assert found.interrupted
    assert (profiles["heard"].smallest, profiles["heard"].unknown) == (((2,),), ((0,),))


def check_pin(spec, pin, options=PLAIN):
    faults = "lose at most 2; flap {A.1} | {B.1} at most 1"
    model = f"model m {{ faults {{ {faults} }}; expect all hold; expect {pin} }}"
    return check(load(spec(RETRY + model))[0], options).surprises


@pytest.mark.parametrize(
    ("pin", "found"),
    [
        ("tolerates { flap {A.1} | {B.1} at most 1; lose at most 2 - 1 }", ""),
        (
            "tolerates { lose at most 1 } or { flap {A.1} | {B.1} at most 1 }",
            "lose at most 1; flap",
        ),
        ("tolerates { lose at most 2 }", "lose at most 1; flap"),
        ("never holds", "lose at most 1; flap"),
        ("tolerates { lose at most 3 }", "do not include"),
    ],
)
def test_pins(spec, pin, found):
    surprises = check_pin(spec, f"heard {pin}")
    assert [(found in s.found, s.unknown) for s in surprises] == [(True, False)] * bool(found)


def test_an_undecided_pin_is_not_met(spec):
    surprises = check_pin(spec, "heard tolerates {}", replace(PLAIN, limits=Limits(1)))
    assert [s.unknown for s in surprises if s.property == "heard"] == [True]


@pytest.mark.parametrize(
    ("pin", "code"),
    [
        ("herd tolerates {}", "D407"),
        ("heard tolerates", "D406"),
        ("heard holds {}", "D406"),
        ("both tolerates {}", "D406"),
        ("heard tolerates { crash C }", "D201"),
    ],
)
def test_invalid_pins(spec, pin, code):
    with pytest.raises(Mistakes) as error:
        check_pin(spec, pin)
    assert [d.code for d in error.value.diagnostics] == [code]


def test_an_assertion_that_a_check_does_not_report_on_is_unknown(spec):
    def omit_assertions(*arguments):
        report = check_variant(*arguments)
        return replace(report, results=tuple(r for r in report.results if r.name == "fine"))

    (job,) = load(spec("spec s\nrole A { action go { assert false } }\ninvariant fine { true }"))
    fine, assertion = find_tolerance(job, PLAIN, omit_assertions).profiles
    assert {e.result.verdict for e in fine.evidence.values()} == {Verdict.HOLDS}
    assert {e.result.verdict for e in assertion.evidence.values()} == {Verdict.UNKNOWN}


def test_assertions_on_one_line_are_not_confused_when_a_budget_removes_one(spec):
    # Both restarts together violate the second assertion soonest, but that of B is enough.
    text = """spec s
message Hello
role A {
  stable n: 0..1 = 0
  on restart { assert n == 0, "A"; send Hello to B.1 } }; role B { on restart { assert n < 5, "B" }
  stable n: 0..5 = 0
  on Hello { n := 5 }
  action count { require n < 5; n += 1 }
}
faults { restart A at most 1; restart B at most 1 }
"""
    (job,) = load(spec(text))
    first, second = find_tolerance(job, PLAIN, check_variant).profiles
    assert (first.prop.doc, second.prop.doc) == ("A", "B")
    assert (first.smallest, second.smallest) == ((), ((0, 1),))
