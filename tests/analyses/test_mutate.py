"""Mutants: what is changed, who notices, and what the command says of it."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import pytest
from click.testing import CliRunner

import dsmc.checker.api
from dsmc.analyses.mutation import (
    NOTHING,
    Fate,
    Mutated,
    apply_mutation,
    list_mutations,
    mutate,
    summary,
)
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import Options, Report, check, compile_job, load, program_of
from dsmc.cli import main
from dsmc.engine.outcome import Limits, Verdict
from dsmc.frontend.variants import derive
from dsmc.ir.system import System
from tests.support.common import SPECS, VARIED_SPECS, is_many_profile

COUNTER = """spec counter
const N = 3
var x: 0..N = 0
var y: 0..9 = 0
action up when x < N - 1 and y < 9 { x += 1; y := x }
action down when x > 0 { x -= 1 }
invariant small { x < 3 }
reachable two { x == 2 }
"""
FATES = {
    ("x < N - 1", "x <= N - 1"): "small violated 3",
    ("x < N - 1", NOTHING): "small violated 3",
    ("y < 9", "y <= 9"): "survived",
    ("y < 9", NOTHING): "survived",
    ("x += 1", NOTHING): "two unreachable None",
    ("y := x", NOTHING): "survived",
    ("x > 0", "x >= 0"): "no_range_error violated 1",
    ("x > 0", NOTHING): "no_range_error violated 1",
    ("x -= 1", NOTHING): "survived",
}


def _mutated(spec: Callable[[str], Path], text: str, states: int | None = None) -> Mutated:
    return mutate(load(spec(text)), Options(limits=Limits(states)))


def _fates(found: Mutated) -> dict[tuple[str, str], str]:
    return {
        (m.mutation.before, m.mutation.after): (
            f"{m.property} {m.note} {m.steps}" if m.fate is Fate.KILLED else m.fate.value
        )
        for m in found.mutants
    }


def test_who_notices(spec: Callable[[str], Path]) -> None:
    found = _mutated(spec, COUNTER)
    assert _fates(found) == FATES
    assert [found.count(fate) for fate in Fate] == [5, 4, 0]
    assert (found.same, found.left) == (0, 0)


PROTOCOL = """spec protocol
const K = 2
message Go
message Vote(n: 0..2)
role R[3] {
  buffered log: 0..2 = 0
  volatile seen: set<R> = {}
  proc store(n: 0..2) { log := n; sync log }
  on Go from c { store(1); send Vote(log) to c }
  on Vote(n) from p when n >= 1 {
    seen += p
    if seen == R or forall q in R: q in seen { store(2) }
    if seen.len >= majority(R) { store(2) }
  }
}
role C {
  volatile votes: 0..9 = 0
  start { broadcast Go to R }
  on quorum of Vote(n) from R as found { votes := 1 }
  process {
    await votes > 0
    receive K of Vote(n) from R as more { skip }
  }
}
"""


def test_what_is_changed(spec: Callable[[str], Path]) -> None:
    found = [(m.rule, m.before, m.after) for m in list_mutations(load(spec(PROTOCOL))[0])]
    assert found == [
        ("update", "log := n", NOTHING),
        ("sync", "sync log", NOTHING),
        ("send", "send Vote(log) to c", NOTHING),
        ("comparison", "n >= 1", "n > 1"),
        ("guard", "n >= 1", NOTHING),
        ("update", "seen += p", NOTHING),
        ("comparison", "seen == R", "seen != R"),
        ("quorum", "seen == R", "seen is all of R but one"),
        ("quorum", "forall q in R: q in seen", "forall q in R: q in seen, with one exception"),
        ("comparison", "seen.len >= majority(R)", "seen.len > majority(R)"),
        ("quorum", "majority(R)", "majority(R) - 1"),
        ("send", "broadcast Go to R", NOTHING),
        ("quorum", "quorum of", "quorum - 1 of"),
        ("update", "votes := 1", NOTHING),
        ("comparison", "votes > 0", "votes >= 0"),
        ("guard", "votes > 0", NOTHING),
        ("quorum", "K of", "K - 1 of"),
    ]


def test_a_procedure_is_changed_wherever_it_is_called(spec: Callable[[str], Path]) -> None:
    text = """spec s
    var x: 0..2 = 0
    proc put(n: 0..2) { x := n }
    action one when x == 0 { put(1) }
    action two when x == 1 { put(2) }
    reachable moved { x > 0 }"""
    (job,) = load(spec(text))
    (left_out,) = (m for m in list_mutations(job) if m.rule == "update")
    system = compile_job(apply_mutation(job, left_out))
    assert [action.body for action in system.actions] == [(), ()]


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.parametrize("path", SPECS, ids=lambda p: p.stem)
def test_mutations_of_shipped_specs_can_be_made(path: Path) -> None:
    """Each changes the program, which still compiles. One of each kind is tried, or all under `many`."""
    job = load(path)[0]
    found = list_mutations(job)
    assert len(set(found)) == len(found) > 0
    program = program_of(job)
    for mutation in found if is_many_profile() else {m.edit: m for m in found}.values():
        mutant = derive(apply_mutation(job, mutation))
        assert mutant.program != program, mutation
        assert not mutation.span.source.name.startswith("prelude/")
        assert isinstance(mutant.system, System)


def test_what_makes_no_other_system_is_left_out(spec: Callable[[str], Path]) -> None:
    """Nor is changed what only properties use."""
    text = """spec s
    const A = 1
    var x: 0..2 = 0
    fun said(a: 0..2): bool = a <= 2
    fun may(a: 0..2): bool = a < 2
    action up when may(x) and A < 2 { x += 1 }
    invariant i { said(x) }"""
    found = _mutated(spec, text)
    assert [m.mutation.before for m in found.mutants] == ["a < 2", "may(x)", "x += 1"]
    assert found.same == 2


MODELS = """
model shallow { const N = 2; expect all hold }
model deep { const N = 3; expect all hold }
"""


def test_any_model_may_notice(spec: Callable[[str], Path]) -> None:
    text = """spec s
    const N: 1..9 = 3
    var x: 0..9 = 0
    action up when x < N { x += 1 }
    invariant small { x < 4 }"""
    (weaker, *_) = _mutated(spec, text + MODELS).mutants
    assert (weaker.mutation.after, weaker.fate) == ("x <= N", Fate.KILLED)
    assert (weaker.model, weaker.property, weaker.steps) == ("deep", "small", 4)


def test_what_was_violated_before_kills_nobody(spec: Callable[[str], Path]) -> None:
    """… by being violated; by no more being so it does."""
    text = COUNTER.replace("reachable two { x == 2 }", "invariant wrong { x < 1 }")
    assert _fates(_mutated(spec, text)) == FATES | {("x += 1", NOTHING): "wrong holds None"}


def test_a_range_error_is_noticed_where_all_else_was_violated(spec: Callable[[str], Path]) -> None:
    text = "spec s\nvar n: 0..3 = 0\naction a when n < 3 { n += 1 }\ninvariant small { n < 2 }\n"
    found = mutate(load(spec(text)), Options())
    assert {m.property for m in found.mutants} == {"no_range_error", "small"}
    assert found.count(Fate.KILLED) == 3


def test_what_a_limit_leaves_open(spec: Callable[[str], Path]) -> None:
    text = "spec s\nvar x: 0..9999 = 0\naction up when x < 100 { x += 1 }\ninvariant i { x < 9000 }"
    fates = _fates(_mutated(spec, text, states=600))
    assert fates == {
        ("x < 100", "x <= 100"): "survived", ("x < 100", NOTHING): "unknown",
        ("x += 1", NOTHING): "survived",
    }  # fmt: skip


def test_no_initial_state_is_noticed(spec: Callable[[str], Path]) -> None:
    text = """spec s
    role A {
      var n: 0..1 = 0
      start { n := 1; require n == 1 }
    }
    reachable started { true }"""
    found = {m.mutation.before: m for m in _mutated(spec, text).mutants}
    assert found["n := 1"].fate is Fate.KILLED
    assert found["n := 1"].note == "there is no initial state"


# ---------------------------------------------------------------- the command line


def test_the_table(spec: Callable[[str], Path]) -> None:
    path = spec(COUNTER)
    result = CliRunner().invoke(main, ["mutate", str(path)])
    assert result.exit_code == 1
    assert f"killed    {path}:5:16  x < N - 1 → x <= N - 1    small violated in 3" in result.output
    assert f"survived  {path}:5:30  guard removed: y < 9\n" in result.output
    assert result.output.endswith("9 mutants: 5 killed, 4 survived\n")


def test_a_model_with_mistakes_does_not_end_it(spec: Callable[[str], Path]) -> None:
    text = COUNTER + "assume N > 2\nmodel wrong { const N = 1 }\nmodel right { }"
    args = ["mutate", str(spec(text))]
    result = CliRunner().invoke(main, args)
    assert result.exit_code == 2
    assert "D403" in result.stderr
    assert result.stdout.endswith("9 mutants: 5 killed, 4 survived\n")
    data = json.loads(CliRunner().invoke(main, [*args, "--json"]).stdout)
    assert ([m["code"] for m in data["mistakes"]], len(data["mutants"])) == (["D403"], 9)


def test_exit_codes(spec: Callable[[str], Path]) -> None:
    text = "spec s\nvar x: 0..9999 = 0\naction up when x < 100 { x += 1 }\n"
    path = str(spec(text + "invariant i { x <= 100 }\nreachable all_the_way { x == 100 }"))
    assert CliRunner().invoke(main, ["mutate", path]).exit_code == 0
    spec(
        text
        + "invariant i { x <= 9000 }\nreachable all_the_way { x == 100 }\ninvariant j { x < 101 }"
    )
    assert CliRunner().invoke(main, ["mutate", path, "--max-states", "50"]).exit_code == 3
    assert CliRunner().invoke(main, ["mutate", path + "x"]).exit_code == 2


def test_as_json(spec: Callable[[str], Path]) -> None:
    data = json.loads(CliRunner().invoke(main, ["mutate", str(spec(COUNTER)), "--json"]).stdout)
    assert data["format"] == "dsmc-mutation-1"
    first = data["mutants"][0]
    assert (first["line"], first["column"], first["fate"]) == (5, 16, "killed")
    assert (first["before"], first["after"]) == ("x < N - 1", "x <= N - 1")
    assert (first["property"], first["steps"]) == ("small", 3)


def test_what_was_found_before_an_interrupt_is_told(
    spec: Callable[[str], Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    real, calls = dsmc.checker.api.check_variant, []

    def once(*args: object) -> Report:
        calls.append(args)
        if len(calls) == 4:
            raise KeyboardInterrupt
        return real(*args)  # type: ignore[arg-type]

    monkeypatch.setattr("dsmc.analyses.mutation.check_variant", once)
    result = CliRunner().invoke(main, ["mutate", str(spec(COUNTER))])
    assert "2 mutants: 2 killed, 0 survived; interrupted: 7 were not tried" in result.output
    assert result.exit_code == 3


def test_assignments_to_locals_are_removed_but_declarations_and_results_stay(spec):
    text = """
var x: 0..2 = 2
proc two(): 0..2 { var variant = 1; variant += 1; return variant }
action a { x := two() }
invariant p { x == 2 }
"""
    assert _fates(_mutated(spec, text)) == {
        ("variant += 1", NOTHING): "p violated 1",
        ("x := two()", NOTHING): "survived",
    }


# ---------------------------------------------------------------- against the edited text

EDITED = {
    "a function that a property shares": """
var x: 0..3 = 0
fun low(): bool = x < 2
action up when low() { x += 1 }
action down when x > 0 { x -= 1 }
invariant two { x < 2 implies low() }
invariant top { not low() implies x >= 2 }
transition step { x > old(x) implies old(low()) }
""",
    "a function that a constant uses": """
fun below(a: 0..3, b: 0..3): bool = a < b
const STRICT = below(1, 1)
var x: 0..1 = 0
action up when below(x, 2) and x == 0 { x := 1 }
invariant strict { not STRICT }
""",
    "a range check that the types made unnecessary": """
role R[3] {}
var need: 2..3 = 3
action store { need := majority(R) }
invariant positive { need > 0 }
""",
    "a call in a removed statement": """
var calls: 0..1 = 0
var x: 0..1 = 1
proc one(): 0..1 { calls := 1; return 1 }
action a { x := one() }
reachable called { calls == 1 }
""",
    "a failing assertion that disappears": """
const K = 2
var x: 0..1 = 0
action a { if K <= 2 { assert x == 1 } }
""",
    "an assertion that takes the name of another": """
const K = 2
var x: 0..1 = 0
action a { if K <= 2 { assert x != 1 }; assert x == 0 }
""",
    "a bound of a range": """
var x: 0..3 = 1
action up when x in 1..2 and x < 3 { x += 1 }
invariant positive { x > 0 }
""",
}


def _edit_text(mutation):
    _, start, end = mutation.span
    new = {"guard": "true", "update": "skip"}.get(mutation.rule, mutation.after)
    if mutation.before.isdigit():
        new = "0" if mutation.before == "1" else "3"
    text = mutation.span.source.text
    return text[:start] + new + text[end:]


def _list_failures(path):
    try:
        report = check(load(path)[0], Options(to_the_end=True, minimise=False))
    except Mistakes:
        return "rejected"
    return sorted(r.name for r in report.results if r.verdict is Verdict.VIOLATED)


@pytest.mark.parametrize("case", EDITED)
def test_a_mutant_is_killed_if_the_edited_text_has_other_verdicts(case, spec):
    original = _list_failures(spec(EDITED[case]))
    mutants = _mutated(spec, EDITED[case]).mutants
    assert mutants
    for mutant in mutants:
        differs = _list_failures(spec(_edit_text(mutant.mutation))) != original
        assert mutant.fate is (Fate.KILLED if differs else Fate.SURVIVED), mutant.mutation


STORE = """message Put
role Client { on start { send Put to Store.1 } }
role Store {
  var stored: bool = false
  on Put { stored := true }
}
quiescent survives { Store.1.stored }
"""


def test_a_changed_tolerance_kills(spec):
    model = "model m { faults { lose at most 1 }; expect survives tolerates {} }"
    assert set(_fates(_mutated(spec, STORE + model)).values()) == {"survives never holds None"}


def test_lost_coverage_kills(spec):
    text = "var x: 0..1 = 0\naction a { x := 1 }\naction b when x == 1 { skip }\n"
    for model, fate in (("", Fate.SURVIVED), ("model m { expect covered }", Fate.KILLED)):
        assert _mutated(spec, text + model).mutants[0].fate is fate


def test_the_limit_of_the_model_applies(spec):
    text = """var x: 0..9999 = 0
action up when x < 3 { x += 1 }
invariant i { x >= 0 }
model m { explore at most 100 states }"""
    (unguarded,) = (m for m in _mutated(spec, text).mutants if m.mutation.rule == "guard")
    assert (unguarded.fate, unguarded.note) == (Fate.UNKNOWN, "the limit of 100 states")


def test_the_report_names_the_bound_and_the_unused_lines(spec):
    model = "model m { explore while y < 5; explore until first violation; expect states 7 }"
    output = CliRunner().invoke(main, ["mutate", str(spec(COUNTER + model))]).output
    assert "within `y < 5`" in output
    assert "not used: `explore until first violation`, `expect states`" in output


@pytest.mark.parametrize(
    ("line", "unused"),
    [
        ("expect gone holds", "expect gone …"),
        ("expect gone tolerates {}", "expect gone …"),
        ("expect two tolerates {}", "expect … tolerates"),
    ],
)
def test_an_invalid_expectation_is_only_unused(line, unused, spec):
    found = _mutated(spec, COUNTER + f"model m {{ {line} }}")
    assert (_fates(found), found.mistakes) == (FATES, ())
    assert found.scopes["m"].unused == (unused,)


@pytest.mark.parametrize("outcome", ["holds", "tolerates {}"])
def test_removing_an_expected_assertion_that_holds_does_not_kill(outcome, spec):
    text = "const K = 2\nvar x: bool\naction a { if K <= 2 { assert not x } }\n"
    found = _mutated(spec, text + f"model m {{ expect assert_line_3 {outcome} }}")
    assert _fates(found) == {("K <= 2", "K < 2"): "survived"}


def test_a_mutant_that_does_not_compile_is_not_counted(spec):
    text = """fun fits(a: 0..2): bool = a <= 2
assume fits(2)
var x: 0..2 = 0
action up when fits(x + 1) { x := 1 }
reachable moved { x == 1 }"""
    found = _mutated(spec, text)
    assert "a <= 2" not in [mutant.mutation.before for mutant in found.mutants]
    assert found.invalid == 1
    assert summary(found).endswith("; 1 more is invalid")


@pytest.mark.parametrize("hide", ["", "hide n"])
def test_the_steps_of_an_own_component_are_mutated(hide, spec):
    text = f"""component Counter {{
  var n: 0..2 = 0
  {hide}
  action up when n < 2 {{ n += 1 }}
}}
role A {{ use c: Counter }}"""
    assert _fates(_mutated(spec, text)) == {
        ("n < 2", "n <= 2"): "no_range_error violated 3",
        ("n < 2", NOTHING): "no_range_error violated 3",
        ("n += 1", NOTHING): "survived",
    }
