"""Each command works on a spec with wide choices, or says at once why it cannot."""

import json

import pytest

import dsmc
from dsmc.analyses import mutation
from dsmc.analyses.explorer.paths import encode_path
from dsmc.analyses.explorer.session import Session
from dsmc.analyses.selfcheck import SYMBOLIC_WAYS, WAYS, list_ways, selfcheck
from dsmc.analyses.simulation import simulate
from dsmc.backends.python.enumeration import is_too_wide
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, load
from dsmc.engine.outcome import Limits, Verdict
from dsmc.engine.simulate import Plan
from dsmc.frontend.compile import compile_job

MONEY = "const TOP = 1000000000\ntype Money = 0..TOP\n"
PAY = f"""{MONEY}const LIMIT = 5000
message Pay(cents: Money)
event asked(cents: Money)
event took(cents: Money)
role Client {{
  var done: bool = false
  action pay(cents in Money) when not done {{ done := true; emit asked(cents); send Pay(cents) to Bank }}
}}
role Bank {{
  stable paid: Money = 0
  on Pay(cents) {{ if cents + 1 <= LIMIT {{ paid := cents; emit took(cents) }} }}
}}
servers Bank
faults {{ lose at most 1 }}
invariant small {{ Bank.1.paid < 5000 }}
"""
#: A sixth of the values lead to a violation.
RESIDUE = f"""{MONEY}var x: Money = 0
action put(m in Money) when x == 0 {{ x := m }}
invariant i {{ x < 10 or x > TOP div 2 or x mod 3 != 1 }}
"""


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("action a(m in Money) { x := m }", True),
        ("action a(m in 0..1000000) { x := m }", True),
        ("action a(m in 0..999, n in 0..999) { x := m + n }", True),
        ("var w: Money = TOP\naction a { pick m in 0..w; x := m }", True),
        ("var w: Money in Money", True),
        ("action a(m in 0..10000) { x := m }", False),
        ("action a(m in 0..200000) when x == 0 and m * m == 49 { x := m }", False),
        ("action a(m in Money) when m == x + 1 { x := m }", False),
        ("var w: Money = 9\naction a { pick m in 0..w; x := m }", False),
    ],
)
def test_only_what_cannot_be_listed_is_too_wide(lowered, text, expected):
    assert is_too_wide(lowered(f"{MONEY}var x: Money = 0\n{text}")) is expected


@pytest.mark.parametrize(
    "text",
    [
        RESIDUE,
        MONEY + "var x: Money = 0\naction a { pick m in Money; x := m }\ninvariant i { x != TOP }",
        MONEY + "var x: Money in Money\ninvariant i { x != 777777 }",
        MONEY
        + "var x: Money = 0\naction a(m in Money) { x := m }\ntransition i { x != old(x) + 123456 }",
        MONEY + "var x: Money in Money\naction a { assert x != 5000 }",
        MONEY + "action a(m in 0..1000000, n in 0..1000000) { assert m * n mod 1000 < 500 }",
        f"""{MONEY}record Order {{ cents: Money, rush: bool }}
        var x: Money = 0
        action a(o in Order) when o.rush {{ x := o.cents }}
        invariant i {{ x < 100 }}""",
    ],
)
def test_simulation_finds_and_replays_a_violation(spec, text):
    found = simulate(load(spec(text))[0], Plan(runs=200, depth=1))
    assert any(r.verdict is Verdict.VIOLATED and r.trace for r in found.results)


def test_simulation_takes_no_state_for_the_end_that_a_rare_value_leaves(spec):
    text = f"""{MONEY}var x: Money = 0
    fair action a(m in Money) when x == 0 and m mod 9973 == 17 and 2 * m > TOP {{ x := m }}
    quiescent moved {{ x > 0 }}"""
    found = simulate(load(spec(text))[0], Plan(runs=3, depth=3))
    assert [r.verdict for r in found.results] == [Verdict.UNKNOWN]
    assert found.simulated.steps == 3


def test_a_sampled_run_depends_only_on_its_seed_and_number(spec):
    job = load(spec(RESIDUE))[0]

    def list_states(**plan):
        hashes = simulate(job, Plan(depth=2, keeps_hashes=True, **plan)).simulated.hashes
        return {hashes[n : n + 8] for n in range(0, len(hashes), 8)}

    assert list_states(runs=20) == list_states(runs=8) | list_states(runs=12, first=8)
    assert list_states(runs=20) != list_states(runs=20, seed=1)


def test_workers_sample_the_same_runs(spec):
    job, plan = load(spec(RESIDUE))[0], Plan(runs=60, depth=2)
    alone, divided = simulate(job, plan), simulate(job, plan, parallel=Options(workers=2))
    assert alone.simulated.decided
    assert replace(divided.simulated, seconds=0) == replace(alone.simulated, seconds=0)


def test_a_moderate_range_is_enumerated_as_before(spec):
    job = load(spec(RESIDUE.replace("1000000000", "4200")))[0]
    auto, python = (simulate(job, Plan(2, 1), engine=one).simulated for one in ("auto", "python"))
    assert replace(auto, seconds=0) == replace(python, seconds=0)


@pytest.mark.parametrize(
    ("command", "code"),
    [
        ("graph", "D306"),
        ("check --strategy lineage", "D720"),
        ("simulate --engine c", "D306"),
        ("simulate --engine python", "D306"),
        ("tolerate --engine python", "D306"),
    ],
)
def test_a_command_that_must_enumerate_says_so(run_dsmc, spec, command, code):
    result = run_dsmc(*command.split(), spec(PAY))
    assert result.exit_code == 2
    assert f"error[{code}]" in result.output


def test_a_command_that_cannot_sample_enumerates_a_moderate_range(run_dsmc, spec):
    path = spec(
        """var seen: bool = false
        action put(m in 0..200000) when m mod 100000 == 7 { seen := true }
        invariant never { not seen }"""
    )
    assert run_dsmc("graph", path).exit_code == 0
    assert "D720" not in run_dsmc("check", "--strategy", "lineage", path).output
    assert list_ways(compile_job(load(path)[0]))[: len(WAYS)] == WAYS


def test_a_wide_record_is_not_lowered_to_a_table(run_dsmc, spec):
    path = spec(MONEY + "var x: Money = 0\naction a(o in option<Money>) { x := 1 }")
    assert "error[D306]" in run_dsmc("lower", path, "--to", "c").output


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("test", "0 not as expected"),
        ("tolerate", "with every budget"),
        ("solve --for LIMIT --range LIMIT=4999..5002", "if and only if LIMIT <= 5000"),
        ("cap", "consistency holds"),
    ],
)
def test_an_analysis_takes_the_symbolic_engine(run_dsmc, spec, command, expected):
    path = spec(PAY + "model m { expect all hold }")
    result = run_dsmc(*command.split(), path, "--engine", "symbolic")
    assert (result.exit_code, expected in result.output) == (0, True), result.output


def test_mutants_are_killed_at_full_width(spec):
    text = f"""{MONEY}var x: Money = 0
    action a(m in Money) when m < 5000 {{ x := m }}
    invariant small {{ x < 5000 }}"""
    found = mutation.mutate(load(spec(text)), Options())
    assert found.count(mutation.Fate.KILLED)
    assert not found.count(mutation.Fate.UNKNOWN)


def test_selfcheck_uses_the_ways_that_apply(spec, lowered):
    assert list_ways(lowered(RESIDUE.replace("1000000000", "20"))) == WAYS
    assert len(list_ways(lowered(RESIDUE.replace("1000000000", "200")))) > len(WAYS)
    assert not any(way.is_whole for way in list_ways(lowered(RESIDUE)))
    job = load(spec(RESIDUE.replace("1000000000", "200")))[0]
    found = selfcheck(job, Limits(), ways=(WAYS[0], *SYMBOLIC_WAYS))
    assert (found.differs, found.is_open) == (False, False)
    assert [one.result("i").steps for one in found.found] == [1, 1, 1]


@pytest.mark.parametrize(
    ("condition", "took", "verdict"),
    [
        ("cents + 1 <= LIMIT", 1234, "conforms"),
        ("cents + 1 <= LIMIT", 1235, "unknown"),
        ("cents < LIMIT", 1235, "diverges"),
    ],
)
def test_logs_diverge_only_if_no_value_fits(spec, condition, took, verdict):
    lines = [
        {"node": "Client.1", "event": "asked", "cents": 1234},
        {"node": "Bank.1", "event": "took", "cents": took},
    ]
    log = spec("".join(json.dumps(line) + "\n" for line in lines), "log.jsonl")
    job = load(spec(PAY.replace("cents + 1 <= LIMIT", condition)))[0]
    assert dsmc.check_logs(job, [log]).verdict.value == verdict


def test_code_is_tested_at_a_threshold(spec, tmp_path):
    def test(limit):
        class Bank:
            def __init__(self, node):
                self.node = node

            def on_pay(self, cents):
                if cents < limit:
                    self.node.emit("took", cents=cents)

        return dsmc.check_code(spec(PAY), roles={"Bank": Bank}, runs=100, out=tmp_path)

    assert test(5000).calls
    with pytest.raises(dsmc.CodeMismatch, match="5000"):
        test(5001)


def test_generated_tests_start_from_sampled_states(run_dsmc, spec, tmp_path):
    path = spec(PAY.replace("var done", "var limit: Money in Money\n  var done"))
    result = run_dsmc("simulate", path, "--runs", 10, "--tests", tmp_path / "tests")
    assert "they cover 4 of 4" in result.output


def test_the_explorer_follows_a_counterexample(spec):
    text = f"""{MONEY}var x: Money in Money
    var y: Money = 0
    action add(m in Money) when y == 0 and x + m <= TOP {{ y := x + m }}
    invariant i {{ not (x mod 1111 == 17 and x > 2000 and y == 7 * x) }}"""
    job = load(spec(text))[0]
    session, path = Session(job), encode_path(check(job).result("i").trace.execution)
    assert session.list_choices(path[:1])["fields"] == ["m"]
    assert session.view(path)["path"] == path
    choices = session.list_choices(path)
    assert choices["violated"] == ["i"]
    assert [step["title"] for step in choices["disabled"]] == ["add"]
    assert not session.list_choices(path[:1])["disabled"]
    for value in ("99999999999", "[1]", "x", "1.5"):  # `x` cannot have these
        assert session.view([path[0] | {"digest": "0", "values": [["x", value]]}])["notice"]
    assert session.select_start("1")["path"] == session.view([])["path"]
    assert not session.find_start({"x": "TOP + 1"}).get("path")
