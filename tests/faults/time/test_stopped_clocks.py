"""`D855`: a clock that stops at its bound while time goes on."""

import pytest

from dsmc.checker.api import check, load

SPEC = """role A { clock now: 0..%d; var late: bool; %s }
invariant in_time { not A.late }
"""
MEASURE = "punctual process { let began = now; sleep %d; late := now - began > %d }"


@pytest.mark.parametrize(
    ("text", "is_warned"),
    [
        (SPEC % (5, MEASURE % (10, 7)), True),
        (SPEC % (500_000, MEASURE % (10**6, 700_000)), True),
        (SPEC % (5, "punctual process { sleep 10; late := now > 7 }"), True),
        (SPEC % (5, "punctual process { sleep 10; late := 5 < now }"), True),
        (SPEC % (5, "clock long: 0..9; action look { late := now > long }"), True),
        (SPEC % (10, MEASURE % (10, 10)), False),
        (SPEC % (5, MEASURE % (10, 7)) + "explore while A.now < 5", False),
        (SPEC % (5, "punctual process { sleep 10; late := now < 3 }"), False),
        (
            SPEC % (5, "punctual process { while now < 5 { late := now mod 2 == 1; sleep 2 } }"),
            False,
        ),
    ],
)
def test_a_stopped_clock_gets_a_warning_where_it_may_matter(spec, text, is_warned):
    codes = [warning.code for warning in check(*load(spec(text))).warnings]
    assert ("D855" in codes) == is_warned


#: A heartbeat keeps time going. The clock stops at 6, and `measure` is done with it by 3.
BESIDE_HEARTBEAT = """message Ask
role Meter {
  clock now: 0..6
  var took: 0..6 = 0
  var done: bool = false
  var late: bool = false
  punctual process measure { let began = now; sleep 3; took := now - began; done := true }
  IN_METER
}
role Pulse { timer wait: 0..2; deadline beat when wait == 0 { wait := 2 } }
invariant measured { Meter.done implies Meter.took == 3 }
"""
IS_LATE = "now - took > 7"
#: Code in the role, and declarations after it, that do not read the clock once it has stopped.
HARMLESS = {
    "nothing": ("", ""),
    "a read at the bound": (f"punctual process last {{ sleep 6; late := {IS_LATE} }}", ""),
    "a disabled guard": (f"timeout give_up when {IS_LATE} and not done {{ late := true }}", ""),
    "a passed constant": ("action look when now >= 2 { late := not late }", ""),
    "a skipped branch": (f"action look {{ if not done {{ late := {IS_LATE} }} }}", ""),
    "a false premise": (
        "",
        "invariant soon { forall m in Meter: not m.done implies m.now - m.took < 4 }",
    ),
    "a disabled fault": (
        "",
        "faults { crash Pulse when Pulse.1.up and not Meter.done and Meter.now > Meter.took }",
    ),
    "an early message": (
        f"punctual process ask {{ send Ask to self }}; on Ask when not done {{ late := {IS_LATE} }}",
        "",
    ),
}
#: The same for those that may.
LATE_READS = {
    "a guard that stays false": (f"timeout give_up when done and {IS_LATE} {{ late := true }}", ""),
    "a deadline": (f"deadline give_up when not late and {IS_LATE} {{ late := true }}", ""),
    "a long sleep": (f"punctual process last {{ sleep 7; late := {IS_LATE} }}", ""),
    "a slow thread": (f"process last {{ sleep 1; late := {IS_LATE} }}", ""),
    "an await": (f"process last {{ await {IS_LATE}; late := true }}", ""),
    "a require": (f"action look {{ require {IS_LATE}; late := true }}", ""),
    "a timer": (
        "timer lease: 0..8 = 8; deadline lapse when lease == 0 and not late { late := took < now }",
        "",
    ),
    "a late message": (f"on start {{ send Ask to self }}; on Ask {{ late := {IS_LATE} }}", ""),
    "a function": (
        f"fun is_late(): bool = {IS_LATE}; action look when is_late() {{ late := true }}",
        "",
    ),
    "a recursive function": (
        "fun age(time: 0..6, n: 0..1): 0..6 = if n == 0 then time else age(time, 0)\n"
        "action look when age(now, 1) - took > 7 { late := true }",
        "",
    ),
    "a parameter": ("action look(time in 0..now where time - took > 7) { late := true }", ""),
    "the filter of a parameter": (
        "action look(slack in 0..1 where now - took > 7 + slack) { late := true }",
        "",
    ),
    "a branch that the step opens": (
        f"var open: bool; action look {{ open := true; if open {{ late := {IS_LATE} }}; open := false }}",
        "",
    ),
    "a branch on a local": (
        f"action look {{ let is_done = done; if is_done {{ late := {IS_LATE} }} }}",
        "",
    ),
    "the other branch": (
        f"action look {{ if not done {{ skip }} else {{ late := {IS_LATE} }} }}",
        "",
    ),
    "an undefined reason": (
        f"var flag: option<bool> = none; action look when {IS_LATE} and flag? {{ late := true }}",
        "",
    ),
    "an undefined reason elsewhere": (
        f"""var flag: option<bool> = none
        action look {{ require flag != none; if flag? {{ late := {IS_LATE} }} }}
        action peek {{ late := {IS_LATE} }}""",
        "",
    ),
    "an index before a reason": (
        "var slot: map<0..7, bool>; action look when not slot[now] and not done { late := true }",
        "",
    ),
    "an index in a property": (
        "var slot: map<0..7, bool>",
        "invariant free { not Meter.slot[Meter.now] or Meter.done }",
    ),
    "a failing test after a late one": (
        f"var flag: option<bool>; action look when {IS_LATE} and flag? and not done {{ late := true }}",
        "",
    ),
    "a restart": (f"on restart {{ late := {IS_LATE} }}", "faults { restart Meter at most 1 }"),
    "a fault": ("", "faults { crash Pulse when Meter.now - Meter.took > 2 }"),
    "a component": (
        "use watch: Watch; action look { late := watch.is_late(now) }",
        "component Watch { atomic proc is_late(time: 0..6): bool { return time + 1 > 8 } }",
    ),
    "an invariant": ("", "invariant soon { Meter.now - Meter.took <= 7 }"),
    "a true premise": ("", "invariant soon { Meter.done implies Meter.now - Meter.took <= 7 }"),
    "a disjunction": ("", "invariant soon { not Meter.done or Meter.now - Meter.took <= 7 }"),
    "a transition": ("", "transition steady { Meter.now - old(Meter.now) <= 1 }"),
    "a formula": ("", "eventually always calm { Meter.now - Meter.took <= 7 }"),
    "enabled": (
        f"action look when not done and {IS_LATE} {{ late := true }}",
        "invariant idle { not enabled(Meter.look) and Meter.now >= Meter.took }",
    ),
    "a bound": ("", "explore while Meter.now - Meter.took <= 7"),
}


def list_codes(path):
    return [warning.code for warning in check(*load(path)).warnings]


@pytest.mark.not_in_ci(but=["nothing", "a guard that stays false", "a fault"])
@pytest.mark.parametrize("is_sampled", [True, False], ids=["sample", "search"])
@pytest.mark.parametrize("name", [*HARMLESS, *LATE_READS])
def test_only_a_read_after_the_stop_is_a_doubt(spec, monkeypatch, name, is_sampled):
    if not is_sampled:
        monkeypatch.setattr("dsmc.checker.review.hazards.sample.SAMPLE_STEPS", 0)
    in_meter, after = (HARMLESS | LATE_READS)[name]
    codes = list_codes(spec(BESIDE_HEARTBEAT.replace("IN_METER", in_meter) + after))
    assert ("D855" in codes) == (name in LATE_READS)
    assert "D849" not in codes


def test_a_clock_falls_behind_even_while_no_timer_runs(spec):
    # Time stands still at the bound until `look` has run, but a real clock would go on.
    code = """timer rest: 0..2; var seen: bool
      action look when not seen { seen := true; late := now > 7; rest := 2 }"""
    assert "D855" in list_codes(spec(SPEC % (5, code)))


def test_the_clock_of_any_node_may_drift_to_its_bound(spec):
    text = """role A[2] {
      clock now: 0..2
      clock long: 0..3
      var late: bool
      action look when self == A.2 and long < 1 { late := now - long > 2 }
    }
    faults { drift }
    invariant in_time { not A.2.late }
    """
    assert "D855" in list_codes(spec(text))


def test_a_long_wait_before_the_stop_is_no_doubt(spec):
    text = BESIDE_HEARTBEAT.replace("IN_METER", "").replace("0..6", "0..600_000")
    text = text.replace("sleep 3", "sleep 300_000").replace("== 3", "== 300_000")
    text = text.replace("0..2", "0..200_000").replace(":= 2", ":= 200_000")
    assert not list_codes(spec(text))
