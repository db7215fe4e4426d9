"""The runs and the values with which code is tested."""

import pytest

from dsmc import CodeMismatch, check_code
from tests.support.drivers import make_class


@pytest.fixture
def test(spec, tmp_path):
    """Tests the role `A` of a spec, given its methods."""

    def test(text, runs=60, seed=0, min_runs=0, **methods):
        roles = {"A": make_class(**methods)}
        return check_code(spec(text), roles, runs=runs, min_runs=min_runs, seed=seed, out=tmp_path)

    return test


def test_a_step_that_changes_nothing_is_taken_like_any_other(test):
    text = """event found(value: 0..3)
role A {
  var values: map<1..3, 0..3>
  action put(k in 1..3, v in 1..3) { values[k] := v }
  action get(k in 1..3) { emit found(values[k]) }
}"""

    def get_stale(self, k):
        self.node.emit("found", self.data.setdefault(-k, self.data.get(k, 0)))

    with pytest.raises(CodeMismatch, match="in step 3"):
        test(text, runs=2, put=lambda self, k, v: self.data.update({k: v}), get=get_stale)


def test_a_call_with_retries_times_out_and_the_code_learns_how_often(test):
    text = """import "std/rpc.dsm"
use bank: RemoteCall<A, Bank, bool, bool> { const RETRIES = 2 }
event ended(is_answered: bool)
role A {
  var began: bool
  action go when not began { began := true; let r = bank.call(Bank, true); emit ended(r != none) }
}
role Bank { on bank.serve(_, _) { return true } }"""
    counts = set()

    def go(self):
        counts.add(self.node.timeouts)
        self.node.emit("ended", self.node.timeouts < 3)

    test(text, go=go)
    assert counts == {0, 1, 2, 3}


#: Each spec reports a result that depends on `x`, which is chosen one or more steps earlier.
DELAYED = """type Wide = RANGE
message Put(x: Wide)
event result(value: VALUE)
role B { var n: 0..2; action put(x in Wide) when n < 2 { n += 1; send Put(x) to A } }
role A {
  var kept: seq<Wide, 2>
  var done: bool
  on Put(x) { kept += x }
  action report when kept.len == 2 and not done {
    done := true
    let (x, y) = (kept[0], kept[1])
    emit result(RESULT)
  }
}"""
BILLION, SIGNED = "0..1000000000", "-9223372036854775807..9223372036854775807"


@pytest.mark.parametrize(
    ("values", "result", "correct", "is_wrong"),
    [
        (BILLION, "x - y > 7777", lambda x, y: x - y > 7777, lambda x, y: x - y == 7776),
        (BILLION, "x - y > 7777", lambda x, y: x - y > 7777, lambda x, y: x - y == 7777),
        (BILLION, "x - y > 7777", lambda x, y: x - y > 7777, lambda x, y: x - y == 7778),
        (BILLION, "10 * x < 10 * y + 12345", lambda x, y: x - y < 1235, lambda x, y: x - y == 1235),
        (
            BILLION,
            "x in y + 500..y + 900",
            lambda x, y: 500 <= x - y <= 900,
            lambda x, y: x - y == 901,
        ),
        (
            BILLION,
            "(x + 77) div 1000 > y",
            lambda x, y: (x + 77) // 1000 > y,
            lambda x, _: x % 1000 == 922,
        ),
        (BILLION, "min(x, y + 4321) > 0", lambda x, _: x > 0, lambda x, y: x == y + 4321),
        ("0..3000", "x + y == 4321", lambda x, y: x + y == 4321, lambda x, y: x + y == 4321),
        (SIGNED, "x > y", lambda x, y: x > y, lambda x, y: x == y + 1),
    ],
)
def test_a_comparison_meets_its_boundary_steps_after_the_choice(
    test, values, result, correct, is_wrong
):
    text = DELAYED.replace("RANGE", values).replace("VALUE", "bool").replace("RESULT", result)

    def report(self):
        x, y = self.data.values()
        self.node.emit("result", correct(x, y) != is_wrong(x, y))

    def on_put(self, x):
        self.data[len(self.data)] = x

    with pytest.raises(CodeMismatch) as caught:
        test(text, on_put=on_put, report=report)
    assert caught.value.trace.length == 5


def test_a_guard_that_random_values_never_satisfy_is_reached(test):
    text = """type Wide = 0..1000000000
record Pair { low: Wide, high: Wide }
role A {
  var base: Wide in Wide
  var pair: option<Pair>
  var done: bool
  action fill when pair == none { pick p in Pair; pair := some(p) }
  action hit when not done and pair != none and pair?.high - pair?.low == base + 4242 and base > 99 {
    done := true
  }
}"""
    assert not test(text, fill=lambda _: None, hit=lambda _: None).uncovered


@pytest.mark.not_in_ci("MOST")
@pytest.mark.parametrize(
    "action",
    [
        "action tick(t in Time) when t >= now { now := t; emit at(now) }",
        "action tick(t in Time) when t <= MOST - now { now += t; emit at(now) }",
    ],
)
def test_a_clock_keeps_running(test, action):
    most, times = 4_000_000_000_000, []
    text = f"""const MOST = {most}
type Time = 0..MOST
event at(now: Time)
role A {{ var now: Time; {action} }}"""

    def tick(self, t):
        self.data["now"] = t + self.data.get("now", 0) * ("+=" in action)
        times.append(self.data["now"])
        self.node.emit("at", times[-1])

    test(text, runs=20, tick=tick)
    assert most in times
    assert sum(one > most * 0.99 for one in times) < len(times) / 4


def test_a_lease_is_renewed_and_used_before_it_expires(test):
    text = """type Time = 0..9000000000000000000
event held(is_held: bool)
role A {
  var latest: Time
  var since: Time
  action renew(now in Time) when now >= latest {
    latest := now
    if now - since < 10000 { since := now }
  }
  action ask(now in Time) when now >= latest { latest := now; emit held(now - since < 10000) }
}"""

    def renew_at_most_twice(self, now):
        since = max(self.data, default=0)
        if 0 < now - since < 10000 and len(self.data) < 2:
            self.data[now] = None

    def ask(self, now):
        self.node.emit("held", now - max(self.data, default=0) < 10000)

    with pytest.raises(CodeMismatch, match="in step 4"):
        test(text, renew=renew_at_most_twice, ask=ask)


def test_the_least_number_of_runs_is_taken(test):
    text = "role A { var b: bool; action go when not b { b := true } }"
    assert test(text, runs=300, go=lambda _: None).runs == 51
    assert test(text, runs=5, min_runs=70, go=lambda _: None).runs == 70
