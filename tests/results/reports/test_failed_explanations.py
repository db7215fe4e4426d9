"""A bug in an explanation costs no verdict, and the tests still see it."""

import pytest

import dsmc
from dsmc.base.defects import STRICT
from dsmc.checker import api
from dsmc.frontend.project import Overrides
from tests.support.common import ROOT, words

CHARGE = """
message Charge
role Order { on start { send Charge to Bank } }
role Bank { var debits: 0..2; on Charge { debits += 1 } }
faults { duplicate at most 1 }
invariant once { Bank.debits <= 1 }
invariant bounded { Bank.debits <= 2 }
eventually always refunded { Bank.debits == 0 }
scenario pays { ...; expect Bank.debits == 1 }
"""
VERDICTS = {"once": "violated", "bounded": "holds", "refunded": "violated", "pays": "possible"}


def fail(*_, **__):
    raise StopIteration


@pytest.mark.parametrize(
    "stage",
    [
        "traces.minimal._run_passes",
        "traces.replay.add_title",
        "traces.replay.explain_lasso",
        "traces.replay._explain_steps",
        "traces.explanation.causes.find_decisions",
        "traces.wording.causes.state_causes",
        "checker.tracing.hints.find_hint",
        "checker.strategies.counterexamples.explain",
        "checker.explanations.stage._add_advice",
    ],
)
def test_the_verdicts_survive_a_bug_unless_the_check_is_strict(stage, spec, monkeypatch):
    monkeypatch.setattr(f"dsmc.{stage}", fail)
    (job,) = dsmc.load(spec(CHARGE))
    with pytest.raises((StopIteration, RuntimeError)):
        api.check(job)

    monkeypatch.delenv(STRICT)
    report = api.check(job, announce=lambda _: None)
    assert words(report) == VERDICTS
    assert "D847" in [warning.code for warning in report.warnings]


@pytest.mark.parametrize("command", ["check", "test"])
@pytest.mark.parametrize(
    "stage",
    [
        "replay.add_title",
        "replay._explain_steps",
        "render.text.render_run",
        "render.svg.render",
    ],
)
def test_a_command_reports_a_violation_that_it_cannot_show(
    run_dsmc, command, stage, spec, tmp_path, monkeypatch
):
    monkeypatch.setattr(f"dsmc.traces.{stage}", fail)
    monkeypatch.delenv(STRICT)
    path = spec(CHARGE + "model m { expect all hold }")
    arguments = [command, str(path), "--out", str(tmp_path / "out"), "--trace-format", "svg"]
    result = run_dsmc(*arguments, catch_exceptions=False)
    assert result.exit_code == 1, result.output
    assert "violated" in result.output
    assert "D847" in result.output


def test_a_lasso_that_satisfies_the_formula_in_a_replay_is_no_error():
    path = ROOT / "tests/data/repairs/advised_liveness.dsm"
    (job,) = dsmc.load(path, Overrides(("FIXED=true",)))
    report = api.check(job, announce=lambda _: None)
    assert words(report)["appended"] != "violated"
