"""An unknown result gives a model to paste, and only advice that can work."""

import json
import re
import textwrap

import pytest

from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached
from dsmc.checker.api import Options, check, compile_job, load
from dsmc.checker.explanations.advice.next_steps import advise_on_symmetry, list_next_steps
from dsmc.checker.results import Result
from dsmc.engine.outcome import Limits, Verdict

#: It has 5 ** DIGITS states, and only the last of them violates `deep`.
DIGITS = """spec digits
const DIGITS: 1..9 = 5
var digits: map<1..DIGITS, 0..4>
action raise(d in 1..DIGITS) when digits[d] < 4 { digits[d] += 1 }
invariant deep { sum(digits[d] for d in 1..DIGITS) < 20 }
"""
PINGS = """spec pings
message Ping(n: 0..3)
role Peer[2] {
  var sent: 0..3 = 0
  var highest: 0..3 = 0
  action ping when sent < 3 { sent += 1; broadcast Ping(sent) to others }
  on Ping(n) { highest := max(highest, n) }
}
invariant honest { Peer.1.highest <= Peer.2.sent }
"""
LIMIT = ("--max-states", "1000", "--engine", "python", "--no-cache")


def find_model(output):
    return textwrap.dedent(re.search(r"(?ms)^ +model .*?^ +}$", output)[0])


def test_the_printed_model_passes_a_strict_test(run_dsmc, spec):
    output = run_dsmc("check", spec(DIGITS), *LIMIT).stdout
    model = find_model(output)
    assert model == "model ci {\n  const DIGITS = 4\n  expect all hold\n}"
    assert "it leaves out the runs that need DIGITS above 4" in output
    assert run_dsmc("test", spec(DIGITS + model), "--strict").exit_code == 0


def test_the_printed_model_accepts_the_code_that_needs_a_larger_instance(run_dsmc, spec):
    text = DIGITS + "action reset when sum(digits[d] for d in 1..DIGITS) > 18 { digits[1] := 0 }\n"
    output = run_dsmc("check", spec(text), *LIMIT, "--no-reductions").stdout
    model = find_model(output)
    assert "expect reset unused" in model
    assert "it leaves out the runs that reach reset (" in output
    assert run_dsmc("test", spec(text + model), "--strict").exit_code == 0


def test_no_model_is_printed_that_has_lost_all_faults(run_dsmc, spec):
    text = """role A {
      stable lives: 0..1 = 0
      var x: map<0..4, 0..4>
      on restart { lives := 1 }
      action count(i in 0..4) when lives == 1 and x[i] < 4 { x[i] += 1 }
      action warm_up when lives == 0 and x[0] == 0 { x[0] := 1 }
    }
    faults { restart A at most 1 }
    invariant low { sum(A.x[i] for i in 0..4) < 22 - A.lives }"""
    output = run_dsmc("check", spec(text), *LIMIT, "--no-reductions").stdout
    assert "low holds with --faults ''" in output
    assert "paste this model" not in output


def test_the_printed_model_repeats_the_network_of_a_message(run_dsmc, spec):
    text = (
        DIGITS
        + "message Beat fifo\nrole A { on start { send Beat to B } }\nrole B { on Beat { skip } }\n"
    )
    text += "model full { network unordered; expect Beat fifo }\n"
    model = find_model(run_dsmc("check", spec(text), *LIMIT, "--no-reductions").stdout)
    assert "network unordered\n  expect Beat fifo" in model
    assert run_dsmc("test", spec(text + model), "--model", "full_ci").exit_code == 0


def test_no_model_is_printed_whose_lines_are_false_of_the_smaller_instance(run_dsmc, spec):
    text = DIGITS + "action reset when DIGITS < 5 { digits[1] := 0 }\n"
    output = run_dsmc("check", spec(text + "model full { expect reset unused }"), *LIMIT).stdout
    assert "deep holds with -D DIGITS=4" in output
    assert "paste this model" not in output


def test_a_model_says_if_a_limit_has_stopped_its_test(run_dsmc, spec, monkeypatch):
    def exceed_time(*_):
        raise LimitReached("time", 60)

    monkeypatch.setattr("dsmc.checker.explanations.smaller.model.find_dead_code", exceed_time)
    model = find_model(run_dsmc("check", spec(DIGITS), *LIMIT).stdout)
    assert "# This model is untested." in model
    assert run_dsmc("test", spec(DIGITS + model), "--strict").exit_code == 0


def test_only_the_full_level_has_the_statistics_of_samples(run_dsmc, spec):
    assert "sampled states" not in run_dsmc("check", spec(DIGITS), *LIMIT).stdout
    assert "sampled states" in run_dsmc("check", spec(DIGITS), *LIMIT, "--detail", "full").stdout


def test_the_model_stands_beside_the_requested_one(run_dsmc, tmp_path):
    (tmp_path / "pings.dsm").write_text(PINGS)
    models = tmp_path / "models.dsm"
    requested = """model full of "pings.dsm" {
      faults { lose at most 2; duplicate at most 2 }
      explore while Peer.1.sent <= 3
    }
    model full_ci of "pings.dsm" {}
    """
    models.write_text(requested)
    output = run_dsmc("check", str(models), "-m", "full", *LIMIT).stdout
    model = find_model(output)
    assert model.startswith('model full_ci_smaller of "pings.dsm" {\n  faults {')
    assert "explore while Peer.1.sent <= 3" in model
    assert "it leaves out the runs that need all the faults of `" in output

    models.write_text(requested + model)
    assert run_dsmc("test", str(models), "-m", "full_ci_smaller").exit_code == 0


def test_only_a_design_without_a_violation_gets_a_model(run_dsmc, spec):
    path = spec(DIGITS + "invariant shallow { digits[1] + DIGITS < 9 }\n")
    (report,) = json.loads(run_dsmc("check", path, *LIMIT, "--json", "--keep-going").stdout)
    assert report["explosion"]["model"] is None

    (report,) = json.loads(run_dsmc("check", path, *LIMIT, "-p", "deep", "--json").stdout)
    assert report["explosion"]["model"] == {
        "text": "model ci {\n  const DIGITS = 4\n  expect deep holds\n}",
        "leaves_out": ["that need DIGITS above 4"],
    }


def test_no_model_hides_a_counterexample_of_a_smaller_instance(run_dsmc, spec):
    text = DIGITS.replace("< 20", "< 4 * DIGITS or DIGITS == 1")
    output = run_dsmc("check", spec(text), *LIMIT, "--no-hunt").stdout
    assert "model ci" not in output


def test_simulation_is_advised_with_many_runs_and_not_for_stuck_states(run_dsmc, spec):
    flags = (*LIMIT, "--detail", "full")
    assert "--scheduler swarm --runs 100000" in run_dsmc("check", spec(DIGITS), *flags).stdout

    stuck = DIGITS.replace("invariant deep", "never stuck deep").replace("< 20", ">= 0")
    stuck = stuck.replace("action raise", "fair action raise")
    output = run_dsmc("check", spec(stuck.replace(">= 0", "== 4 * DIGITS")), *flags).stdout
    assert "to try next" in output
    assert "dsmc simulate" not in output


@pytest.mark.parametrize(("named", "is_advised"), [(1, True), (2, False)])
def test_symmetry_is_advised_only_for_its_last_obstacle(spec, named, is_advised):
    lines = [f"invariant calm_{n} {{ not Peer.{n}.busy }}" for n in range(1, named + 1)]
    (job,) = load(spec("\n".join(["role Peer[3] { var busy: bool = false }", *lines])))
    assert bool(list(advise_on_symmetry(job, compile_job(job)))) == is_advised


def test_no_command_is_advised_for_range_errors_after_a_violation(spec):
    report = check(*load(spec(DIGITS)), Options(limits=Limits(5)))
    deep, range_errors = report.results
    assert any("dsmc simulate" in hint for hint in list_next_steps(report, Options()))

    violated = replace(report, results=(Result(deep.prop, Verdict.VIOLATED), range_errors))
    assert not any("dsmc " in hint for hint in list_next_steps(violated, Options()))
