"""`prove`, `simulate`, Z3 and lineage obey each line of a model, or say that they do not use it."""

from __future__ import annotations

import json
from unittest.mock import patch

import pytest

from dsmc.base import limits
from dsmc.base.executor import open_executor
from dsmc.checker import api, parallel

STORE = """role Store[2] { }
invariant alive { exists s in Store: s.up }
model m {
  faults { crash Store at most 2 }
  %s
}
"""
PROVE, SIMULATE = ("prove",), ("simulate", "--runs", "20", "--engine", "python")
Z3, LINEAGE = ("check", "--engine", "z3", "--depth", "3"), ("check", "--strategy", "lineage")


@pytest.fixture
def run(run_dsmc, spec):
    def run(command, text):
        return run_dsmc(*command, spec(text))

    return run


@pytest.mark.not_in_ci(but=["expect alive violated in 2 steps", "expect alive violated in 3 steps"])
@pytest.mark.parametrize(
    ("line", "code", "simulated"),
    [
        ("expect alive tolerates { crash Store at most 2 }", 1, 1),
        ("expect alive tolerates { crash Store at most 1 }", 0, 0),
        ("expect alive tolerates {}", 1, 0),
        ("expect alive never holds", 1, 0),
        ("expect alive violated in 3 steps", 1, 1),
        ("expect alive violated in 2 steps", 0, 0),
        ("expect alive violated in 1 step", 1, 0),
    ],
)
def test_the_exit_code_is_that_of_a_check(run, line, code, simulated):
    """A simulation can only refute a line. If it does not, it says that the line is not used."""
    assert run(("check", "--no-cache"), STORE % line).exit_code == code
    assert run(PROVE, STORE % line).exit_code == code
    simulation = run(SIMULATE, STORE % line)
    assert simulation.exit_code == simulated
    assert ("not used: `expect …" in simulation.output) == (not simulated)


@pytest.mark.parametrize("command", [PROVE, SIMULATE, Z3, LINEAGE])
def test_unused_settings_are_named(run, command):
    lines = "explore until first violation; explore at most 9 states; explore at most 999 seconds"
    output = run(command, STORE % lines).output
    assert "not used: `explore until first violation`, `explore at most 9 states`\n" in output


@pytest.mark.parametrize("command", [PROVE, SIMULATE])
def test_json_names_the_bound_and_the_unused_lines(run, command):
    text = STORE % "explore while Store.1.up; expect covered; expect states 2"
    (data,) = json.loads(run((*command, "--json"), text).stdout)
    assert (data["within"], data["unused"]) == ("Store.1.up", ["expect covered", "expect states"])


@pytest.mark.parametrize(
    ("command", "enforce"),
    [(PROVE, "dsmc.cli.commands.prove.enforce"), (SIMULATE, "dsmc.cli.commands.simulate.enforce")],
)
def test_the_limits_of_the_model_apply_unless_a_flag_overrides_them(run, command, enforce):
    text = STORE % "explore at most 999 seconds; explore at most 8 GiB"
    with patch(enforce, wraps=limits.enforce) as enforced:
        run(command, text)
        run((*command, "--max-time", "888"), text)
    assert [call.args for call in enforced.call_args_list] == [(999, 8 << 30), (888, 8 << 30)]


def test_lineage_does_not_pass_without_the_expected_counterexample(run):
    text = (STORE % "expect alive violated").replace("at most 2", "at most 1")
    result = run(LINEAGE, text)
    assert result.exit_code == 3
    assert "expected: alive violated; found: no counterexample" in result.output


@pytest.mark.parametrize(("command", "small"), [(PROVE, "holds"), (Z3, "unknown")])
def test_a_guarantee_leaves_the_other_properties_decidable(run, command, small):
    text = """history h: register<0..1>
role A {
  var x: 0..2 = 0
  action put { begin h.write(1); x := 1; end h.write }
}
guarantee linearizable(h)
invariant small { A.1.x < 2 }
invariant zero { A.1.x == 0 }
"""
    (data,) = json.loads(run((*command, "--json"), text).stdout)
    verdicts = {one["name"]: one["verdict"] for one in data["properties"]}
    unknown = {"linearizable": "unknown", "no_range_error": "unknown"}
    assert verdicts == {"small": small, "zero": "violated", **unknown}


def test_a_skipped_range_error_is_not_reported_to_hold(run):
    text = """var x: 0..3 = 0
action a { x += 1 }
invariant i { x < 1 }
model m { expect i violated; expect no_range_error violated }"""
    assert run(("check", "-p", "i"), text).exit_code == run(("check",), text).exit_code == 0


def test_prove_lists_a_tolerance_that_it_cannot_decide_as_unused(run):
    text = (STORE % "expect alive tolerates { crash Store at most 1 }").replace(
        "invariant alive {", "ltl alive { always"
    )
    result = run(PROVE, text)
    assert "not used: `expect … tolerates`" in result.output
    assert result.exit_code == 0


def test_prove_lists_a_length_that_it_cannot_decide_as_unused(run, monkeypatch):
    """Only a random run finds this counterexample, so it need not be the shortest."""
    monkeypatch.setattr("dsmc.analyses.learning._STATES", 2)
    text = """var x: 0..999 = 0
action up when x < 9 { x += 1 }
invariant low { x < 8 }
model m { expect low violated in 7 steps }
"""
    result = run(PROVE, text)
    assert "not used: `expect … in N steps`" in result.output
    assert result.exit_code == 0


@pytest.mark.parametrize(
    ("line", "flags", "limit"),
    [
        ("explore at most 3 GiB", (), 3 << 30),
        ("explore at most 3 GiB", ("--max-memory", "4G"), 4 << 30),
        ("", (), 5 << 30),
    ],
)
@pytest.mark.parametrize(
    ("command", "check"),
    [(("solve", "--for", "K"), "solve.run.check"), (("mutate",), "mutation.check_variant")],
)
def test_a_workers_share_of_memory_is_only_a_default(
    run, command, check, line, flags, limit, monkeypatch
):
    """The workers run in this process, so that their options can be seen."""
    text = f"const K: 1..2 = 1\nvar x: 0..2 = 0\naction a {{ x := K }}\nmodel m {{ {line} }}"
    monkeypatch.setattr(parallel, "open_executor", lambda *_: open_executor(0, ""))
    monkeypatch.setattr(parallel, "most_bytes", lambda: 5 << 30)
    with patch(f"dsmc.analyses.{check}", wraps=getattr(api, check.rpartition(".")[2])) as checked:
        run((*command, "--jobs", "2", *flags), text)
    assert checked.call_args.args[1].limits.memory == limit
