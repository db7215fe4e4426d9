"""For which constants a property holds: combinations, the condition that fits them, its boundary."""

from __future__ import annotations

import itertools
import json
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner
from hypothesis import given
from hypothesis import strategies as st

from dsmc.analyses.solve.run import Table, solve
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import Options, check, load
from dsmc.cli import main
from dsmc.engine.outcome import Limits, Verdict
from dsmc.frontend.project import Overrides
from dsmc.smt.conditions import MOST_PARTS, Condition, Linear, Name, simplest
from tests.support.interrupts import interrupted

Write = Callable[..., Path]

#: A quorum is of any R of N voters, and another of any W of them: do they always meet?
QUORUMS = """spec quorums
const N: 1..4 = 3
const R: 1..N = 1
const W: 1..N = 1
const K = 1
type Voter = 1..N
var read: set<Voter> = {}
var written: set<Voter> = {}
action ask(v in Voter) when read.len < R { read += v }
action put(v in Voter) when written.len < W { written += v }
invariant meet { (read.len == R and written.len == W) implies exists v in read: v in written }
reachable apart { read.len == R and written.len == W and not exists v in read: v in written }
"""


def solved(path: Path, names: str, *, options: Options | None = None, **given_: Any) -> Table:
    (job,) = load(path, Overrides(given_.get("constants", ())))
    return solve(job, names.split(), given_.get("ranges", {}), options or Options())


def conditions(table: Table) -> dict[str, str | None]:
    return {a.property: a.condition and a.condition.text for a in table.answers}


# ---------------------------------------------------------------- combinations


def test_quorums_meet(spec: Write) -> None:
    """The constant that a range is declared with is spoken of, swept or not."""
    table = solved(spec(QUORUMS), "R W")
    assert [tuple(row.values.values()) for row in table.rows] == [
        *itertools.product((1, 2, 3), repeat=2)
    ]
    assert conditions(table) == {"meet": "R + W > N", "apart": "R + W <= N"}
    assert table.answers[0].fixed == {"N": 3}
    assert not table.is_open


def test_ranges_that_depend_on_others(spec: Write) -> None:
    """What others need comes first, whatever the order in which they are named."""
    table = solved(spec(QUORUMS), "R W N")
    assert len(table.rows) == sum(n * n for n in (1, 2, 3, 4))
    assert all(row.report is not None for row in table.rows)
    assert conditions(table)["meet"] == "R + W > N"
    assert table.answers[0].fixed == {}


def test_boundary(spec: Write) -> None:
    """The counterexamples that one constant less or more would mend, each with its run."""
    meet, _ = solved(spec(QUORUMS), "R W").answers
    assert [row.values for row in meet.boundary] == [{"R": 1, "W": 2}, {"R": 2, "W": 1}]
    for row in meet.boundary:
        result = row.result("meet")
        assert result is not None
        assert result.trace is not None
        assert result.steps == 3


def test_what_is_refused_is_no_counterexample(spec: Write) -> None:
    """Values outside of a type, and assumptions that are not satisfied, are told apart."""
    path = spec(f"{QUORUMS}assume R != 2\n")
    table = solved(path, "R", constants=("W=2",), ranges={"R": range(1, 6)})
    refused = {row.values["R"]: [d.code for d in row.mistakes] for row in table.rows}
    assert refused == {1: [], 2: ["D403"], 3: [], 4: ["D402"], 5: ["D402"]}
    assert conditions(table)["meet"] is not None
    told = CliRunner().invoke(main, ["solve", str(path), "--for", "R", "-D", "W=2"])
    assert told.exit_code == 0
    assert "R = 2 is rejected: the constants do not satisfy this assumption [D403]" in told.output
    assert "(2 of 3 combinations" in told.output


def test_what_is_unknown_counts_as_neither(spec: Write) -> None:
    table = solved(spec(QUORUMS), "R W", options=Options(("meet",), limits=Limits(states=33)))
    verdicts = {row.verdict("meet") for row in table.rows}
    assert verdicts == {Verdict.UNKNOWN, Verdict.VIOLATED, Verdict.HOLDS}
    assert table.is_open
    condition = table.answers[0].condition
    assert condition is not None
    for row in table.rows:
        if row.verdict("meet") is not Verdict.UNKNOWN:
            assert condition.holds(row.combination.numbers) == (
                row.verdict("meet") is Verdict.HOLDS
            )


def test_all_of_what_is_known_is_not_all(spec: Write) -> None:
    """Where a limit stopped a combination, the others do not speak for it."""
    text = "spec s\nconst A: 1..3 = 1\nvar x: 0..A = 0\naction up when x < A { x += 1 }\n"
    path = spec(f"{text}invariant low {{ x <= A }}\nreachable far {{ x > 3 }}\n")
    told = CliRunner().invoke(main, ["solve", str(path), "--for", "A", "--max-states", "4"])
    assert (
        "low holds for every combination, among those decided (2 of 3 combinations)" in told.output
    )
    assert (
        "far: fails for every combination, among those decided (2 of 3 combinations)" in told.output
    )


REFUSED = {
    "X": "D201",
    "FLAG": "D718",
    "FREE": "D718",
}


@pytest.mark.parametrize(("name", "code"), REFUSED.items())
def test_refused(name: str, code: str, spec: Write) -> None:
    path = spec(f"{QUORUMS}const FLAG = true\nconst FREE = 1\n")
    with pytest.raises(Mistakes) as refused:
        solved(path, f"R {name}")
    assert [d.code for d in refused.value.diagnostics] == [code]


def test_there_may_be_no_constants(spec: Write) -> None:
    with pytest.raises(Mistakes) as refused:
        solved(spec("spec s\nvar x: bool\n"), "R")
    assert [d.help for d in refused.value.diagnostics] == ["the spec has no constants"]


def test_mistakes_of_the_spec_are_told_once(spec: Write) -> None:
    told = CliRunner().invoke(main, ["solve", str(spec(f"{QUORUMS}var z: bol\n")), "--for", "R"])
    assert told.exit_code == 2
    assert told.output.count("error[") == 1


def test_negative_values(spec: Write) -> None:
    text = "spec s\nconst A: -3..3 = 0\nvar x: -3..3 = A\ninvariant low { x < 1 }\n"
    assert conditions(solved(spec(text), "A")) == {"low": "A <= 0"}


@pytest.mark.parametrize("selected", [(), ("assert_line_3",)])
def test_an_assertion_holds_where_the_constants_remove_it(selected, spec):
    text = "const K: 1..4 = 1\nvar x: 0..1 = 0\naction a { if K < 3 { assert x == 1 } }"
    table = solved(spec(text), "K", options=Options(selected))
    assert conditions(table) == {"assert_line_3": "K >= 3"}


def test_assertions_that_share_a_name_are_told_apart(spec):
    text = "const K: 1..2 = 1\nvar x: bool\naction a { if K == 1 { assert x }; assert x or K == 1 or x }"
    assert set(conditions(solved(spec(text), "K")).values()) == {"K >= 2", "K <= 1"}


def test_a_range_error_gets_a_column(spec):
    text = (
        "const K: 1..3 = 1\nvar x: 0..2 = 0\naction a when x < K { x += 1 }\ninvariant i { x >= 0 }"
    )
    assert conditions(solved(spec(text), "K"))["no_range_error"] == "K <= 2"


def test_a_range_error_that_some_searches_skip_is_only_mentioned(spec):
    text = """const K: 1..2 = 1
var x: 0..K = 0
var y: 0..9 = 0
action a when x < 2 { x += 1 }
action b when y < 9 { y += 1 }
invariant low { y < 4 }"""
    result = CliRunner().invoke(main, ["solve", str(spec(text)), "--for", "K", "-p", "low"])
    assert [line for line in result.stdout.splitlines() if "no_range_error" in line] == [
        "no_range_error with K = 1: violated (not decided for every combination)"
    ]
    assert result.exit_code == 0


def test_a_warning_of_several_combinations_is_named_once(spec):
    path = spec("const K: 1..2 = 1\nvar x: 0..K = 0\naction a { x += 1 }")
    output = CliRunner().invoke(main, ["solve", str(path), "--for", "K"]).stdout
    assert output.count("D826") == 1


def test_the_conclusion_names_what_qualifies_it(spec):
    text = """const K: 1..4 = 1
var x: 0..4 = 0
action a when x < K { x += 1 }
invariant low { x != 3 }
model m { explore while x < 2; explore by fingerprints; expect all hold }"""
    output = CliRunner().invoke(main, ["solve", str(spec(text)), "--for", "K"]).output
    assert "(4 combinations; within `x < 2`; unless two fingerprints collided)" in output
    assert "not used: `expect all hold`" in output


@pytest.mark.parametrize(
    ("block", "condition"), [("", "LIMIT <= 15"), ("{ const CALLS = 15 }", "LIMIT <= rpc.CALLS")]
)
def test_a_condition_names_a_library_constant_only_if_the_user_sets_it(spec, block, condition):
    path = spec(f"""import "std/rpc.dsm"
const LIMIT = 1
use rpc: RemoteCall<Client, Server, bool, bool> {block}
role Client {{ process {{ rpc.call(Server, true) }} }}
role Server {{
  var used: 0..40 = 0
  on rpc.serve(client, request) {{ used := LIMIT + 5; return true }}
}}
invariant fits {{ Server.used <= 20 }}
""")
    options = Options(properties=("fits",))
    table = solved(path, "LIMIT", options=options, ranges={"LIMIT": range(15, 17)})
    assert table.rows[0].combination.numbers["rpc.CALLS"] == 15
    assert conditions(table)["fits"] == condition


# ---------------------------------------------------------------- the command


def test_command(spec: Write, tmp_path: Path) -> None:
    path, out = spec(QUORUMS), tmp_path / "out"
    args = ["solve", str(path), "--for", "R, W", "-p", "meet"]
    told = CliRunner().invoke(main, [*args, "--traces", "--out", str(out)])
    assert told.exit_code == 0, told.output
    assert "meet holds if and only if R + W > N (9 combinations; N is fixed at 3)" in told.output
    assert told.output.count("meet is violated after 3 steps") == 2
    assert sorted(p.parent.name for p in out.rglob("meet.svg")) == ["R=1,W=2", "R=2,W=1"]
    (data,) = json.loads(CliRunner().invoke(main, [*args, "--json"]).output)
    (answer,) = data["answers"]
    assert answer["condition"]["parts"] == [{"times": {"R": 1, "W": 1, "N": -1}, "number": -1}]
    traces = [bool(row["properties"]["meet"]["trace"]) for row in data["rows"]]
    assert [n for n, shown in enumerate(traces) if shown] == [1, 3]


def test_a_range_takes_the_numbers_of_a_spec(spec: Write) -> None:
    path = spec("const N = 1\ninvariant small { N < 11 }")
    result = CliRunner().invoke(main, ["solve", str(path), "--for", "N", "--range", "N=0xa..1_1"])
    assert "N <= 10 (2 combinations)" in result.output


def test_exit_codes(spec: Write) -> None:
    def code(*args: str) -> int:
        return CliRunner().invoke(main, ["solve", str(path), *args]).exit_code

    path = spec(QUORUMS)
    assert code("--for", "R", "--max-states", "3") == 3
    assert code("--for", "R", "-p", "met") == 2
    assert code("--for", "R", "--range", "W=1..2") == 2
    assert code("--for", "R", "--range", "R=2..1") == 2
    assert code("--for", "R", "-D", "R=1") == 2
    assert code("--for", ",") == 2
    assert code() == 2


@pytest.mark.parametrize("as_json", [False, True])
def test_what_was_found_before_an_interrupt_is_told(
    as_json: bool, spec: Write, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Two of the four combinations of the second model; the third model is not begun."""
    monkeypatch.setattr("dsmc.analyses.solve.run.check", interrupted(check, after=6))
    models = "".join(f"model {name} {{}}\n" for name in "abc")
    args = ["solve", str(spec(QUORUMS + models)), "--for", "N", "--no-cache"]
    told = CliRunner().invoke(main, [*args, *["--json"] * as_json])
    assert told.exit_code == 3
    assert "interrupted: 2 of 3 models were checked" in told.stderr
    if as_json:
        assert [(t["model"], len(t["rows"]), t["left"]) for t in json.loads(told.stdout)] == [
            ("a", 4, 0), ("b", 2, 2)
        ]  # fmt: skip
    else:
        assert "meet holds if and only if N <= 1 (4 combinations" in told.stdout
        assert "meet holds if and only if N <= 1, among those decided (2 of 4" in told.stdout
        assert "interrupted: 2 of 4 combinations were not tried" in told.stdout


def test_all_none_and_no_simple_condition(spec: Write) -> None:
    text = """spec s
const A: 0..8 = 0
var x: 0..8 = A
invariant all_of_them { x >= 0 }
invariant not_one { x > 8 }
invariant even { x mod 2 == 0 }
reachable nowhere { x > 8 }
"""
    told = CliRunner().invoke(main, ["solve", str(spec(text)), "--for", "A"])
    assert told.output.rstrip().splitlines()[-4:] == [
        "all_of_them holds for every combination (9 combinations)",
        "not_one: fails for every combination (9 combinations)",
        "even: no simple condition describes the results (9 combinations)",
        "nowhere: fails for every combination (9 combinations)",
    ]


# ---------------------------------------------------------------- conditions

X, Y = Name("x", 2), Name("y", 2)
GRID = [{"x": x, "y": y, "n": 3, "one": 1} for x in range(1, 6) for y in range(1, 6)]
FIXED = (Name("n", 2, 3), Name("one", 4, 1))


def fitted(true: Callable[[Mapping[str, int]], bool], *names: Name) -> str | None:
    good, bad = [p for p in GRID if true(p)], [p for p in GRID if not true(p)]
    found = simplest(names or (X, Y), good, bad)
    return found and found.text


@pytest.mark.parametrize(
    ("text", "names"),
    [
        ("x > y", ()), ("x < y", ()), ("x <= y + 2", ()), ("x >= y + 2", ()), ("x + y <= 5", ()),
        ("2 * x > y", ()), ("3 * x <= y", ()), ("x >= 4", ()), ("x + y > n", (X, Y, *FIXED)),
        ("x >= 2", (X, Y, *FIXED)),  # and not `x > one`: what is small needs no name
        ("x >= 2 and y >= 3", ()), ("x >= 2 and x <= 2", ()), ("x >= 2 and x + y <= 6 and y >= 2", ()),
    ],
)  # fmt: skip
def test_fits(text: str, names: tuple[Name, ...]) -> None:
    """A condition is found as it was meant, where none is simpler."""
    code = compile(text, "condition", "eval")
    assert fitted(lambda point: bool(eval(code, {}, dict(point))), *names) == text


def test_no_condition() -> None:
    assert fitted(lambda p: (p["x"] + p["y"]) % 2 == 0) is None
    assert fitted(lambda p: True) == "true"


def test_the_weakest_of_the_simplest() -> None:
    """What is not known is let in, where that costs nothing."""
    good, bad = [{"x": 5, "y": 1}], [{"x": 1, "y": 5}]
    unknown = [{"x": 1, "y": 1}, {"x": 3, "y": 3}]
    found = simplest((X, Y), good, bad, unknown)
    assert found is not None
    assert found.text == "x >= y"
    assert simplest((X, Y), good, [*bad, *unknown]) == Condition(
        (Linear((("x", 1), ("y", -1)), -1),)
    )


@given(st.sets(st.sampled_from(range(16))))
def test_random_sets(chosen: set[int]) -> None:
    """Whatever is found is true of the good points, and false of the others."""
    points = [{"x": n % 4, "y": n // 4} for n in range(16)]
    good = [points[n] for n in chosen]
    bad = [p for p in points if p not in good]
    found = simplest((X, Y), good, bad)
    if found is not None:
        assert len(found.parts) <= MOST_PARTS
        assert all(map(found.holds, good))
        assert not any(map(found.holds, bad))
