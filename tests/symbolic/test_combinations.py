"""The work after a symbolic search does not multiply with the values that one step chooses."""

from random import Random

import pytest

from dsmc.analyses.explorer.paths import encode_path
from dsmc.analyses.explorer.session import Session
from dsmc.analyses.simulation import simulate
from dsmc.backends.accelerated.wide import build_machine, needs_sampling
from dsmc.backends.symbolic.combinations import Sampling
from dsmc.checker.api import check, load
from dsmc.checker.audit.effort import Effort, OverrunError
from dsmc.checker.audit.values import thin_out
from dsmc.engine.judge import expand
from dsmc.engine.outcome import Verdict
from dsmc.engine.simulate import Plan
from dsmc.traces.scenarios.export import export_scenario, reproduces
from tests.support.common import words

MONEY = "const TOP = 1000000000\ntype Money = 0..TOP\n"
ACCOUNTS = f"""{MONEY}role Account[16] {{ var balance: Money in Money }}
invariant bad {{ Account.3.balance != 777 or Account.16.balance != Account.9.balance + 5 }}
invariant good {{ Account.1.balance div 2 <= Account.1.balance }}"""
PICKS = f"""{MONEY}var m: map<1..10, Money> = [k: 0 for k in 1..10]
fair action fill when m[1] == 0 {{ for k in 1..10 {{ pick v in Money where v > 100 * k; m[k] := v }} }}
invariant bad {{ m[10] != m[1] + 12345 }}
quiescent good {{ m[10] > 1000 }}"""
PARAMETERS = f"""{MONEY}var total: 0..9 * TOP = 0
fair action add({", ".join(f"{name} in Money" for name in "abcdefghi")})
  when total == 0 and 7 < a and a < e and e < i {{ total := {" + ".join("abcdefghi")} }}
invariant bad {{ total != 12345 }}
quiescent good {{ total > 0 }}"""
#: In the counterexample, each fee has six values.
SMALL_RANGES = f"""{MONEY}var m: map<1..8, Money>
var done: bool = false
init {{ for k in 1..8 {{ pick v in 5..TOP; m[k] := v }} }}
fair action charge when not done {{ for k in 1..8 {{ pick fee in 0..m[k]; m[k] -= fee }}; done := true }}
invariant bad {{ m[8] != 2 }}
quiescent good {{ done }}"""
SPECS = {"accounts": ACCOUNTS, "picks": PICKS, "parameters": PARAMETERS, "small": SMALL_RANGES}


@pytest.fixture
def bounded_values(monkeypatch):
    """Fail as soon as one step has tried more values than a few hundred combinations have."""
    original = Sampling.list_values

    def list_values(self, *arguments):
        for value in original(self, *arguments):
            self.tried = getattr(self, "tried", 0) + 1
            assert self.tried < 2000
            yield value

    monkeypatch.setattr(Sampling, "list_values", list_values)


@pytest.mark.not_in_ci("accounts", "picks", "small")
@pytest.mark.usefixtures("bounded_values")
@pytest.mark.parametrize("name", SPECS)
def test_a_run_is_built_and_a_proof_is_audited(spec, name):
    (job,) = load(spec(SPECS[name]))
    report = check(job)
    assert (words(report)["bad"], words(report)["good"]) == ("violated", "holds")
    trace = next(result.trace for result in report.results if result.name == "bad")
    keys = encode_path(trace.execution)
    assert Session(job).list_choices(keys)["violated"] == ["bad"]
    assert reproduces(job, export_scenario(job, trace, "spec.dsm"))


def test_small_ranges_in_a_known_state_do_not_multiply_the_search(spec):
    report = check(load(spec(SMALL_RANGES.replace("pick v in 5..TOP; m[k] := v", "m[k] := 50")))[0])
    assert (words(report)["bad"], words(report)["good"]) == ("violated", "holds")
    assert report.statistics.states == 2


def test_the_audit_of_reductions_leaves_a_step_that_rejects_all_its_values(lowered):
    text = PICKS.replace(" where v > 100 * k", "").replace(
        ":= v }", ":= v }; require m[10] == 4711"
    )
    machine = thin_out(lowered(text), Effort(1).count_iterations)
    with pytest.raises(OverrunError):
        expand(machine, machine.initial()[0][0])


@pytest.mark.usefixtures("bounded_values")
@pytest.mark.parametrize(
    "claim", ["invariant i { m[2] <= m[9] }", "action a { assert m[2] <= m[9] }"]
)
def test_a_simulation_replays_random_combinations(spec, claim):
    text = PICKS.partition("invariant")[0].replace("v > 100 * k", "v > 0") + claim
    found = simulate(load(spec(text))[0], Plan(runs=10, depth=2))
    assert any(result.verdict is Verdict.VIOLATED and result.trace for result in found.results)


@pytest.mark.parametrize(
    "code",
    [
        "role Account[4] { var balance: 0..1000 in 0..1000 }",
        "var s: set<1..3> = {1, 2, 3}\naction a { for k in s { pick v in 0..99; x := v } }",
        "var n: 0..3 = 0\naction a { while n < 3 { pick v in 0..99; x := v; n += 1 } }",
    ],
)
def test_a_choice_in_a_loop_counts_for_each_round(lowered, code):
    assert needs_sampling(lowered(f"var x: 0..99 = 0\n{code}"))


@pytest.mark.parametrize(
    "picks",
    [
        "pick a in Money; pick b in Money; pick c in Money; pick d in Money;"
        " require a == 71 and b == a + 5 and c == 2 * b and d == c + a; x := d",
        # Narrowing would leave only some of the choices of this name wide.
        "if x == 0 { pick v in Money where v < 3; require v == 2 }"
        "; for k in 1..4 { pick v in Money; require v mod 1000 == 100 + k; x := v }",
    ],
)
def test_one_rare_combination_keeps_a_state_from_rest(lowered, picks):
    machine = build_machine(
        lowered(f"{MONEY}var x: Money = 0\nfair action move when x == 0 {{ {picks} }}")
    )
    (start,) = machine.initial()[0]
    assert not expand(machine, start).is_quiescent


@pytest.mark.parametrize("count", [2, 3, 5])
def test_a_step_stays_when_more_values_are_offered(lowered, count):
    names = "abcde"[:count]
    text = f"""{MONEY}var x: 0..5 * TOP = 0
    action put({", ".join(f"{name} in Money" for name in names)}) {{ x := {" + ".join(names)} }}"""
    machine, random = build_machine(lowered(text)), Random(0)
    (start,), params = machine.initial()[0], machine.system.actions[0].params
    earlier = set()
    for _ in range(40):
        chosen = tuple((one.name, random.randrange(10**9), one.type) for one in params)
        machine.offer(chosen)
        steps = {labels for _, labels, _, _ in machine.list_raw_steps(start)}
        assert earlier | {tuple(value for _, value, _ in chosen)} <= steps
        earlier = steps
    assert len(earlier) < 1100


def test_random_combinations_have_bounds_and_equal_values(lowered):
    machine = build_machine(lowered(ACCOUNTS), Random(0))
    balances = [next(iter(machine.decode(state).values())) for state in machine.initial()[0]]
    assert 50 < len(balances) < 100
    pairs = {(one[0], one[15]) for one in balances}
    assert {(0, 0), (10**9, 10**9)} <= pairs
    assert any(1 < first < last < 10**9 - 1 for first, last in pairs)
    assert any(1 < one[0] < 10**9 - 1 and one[0] in one[1:] for one in balances)
