"""Each kind of caveat reaches each command and each format."""

import json
import pickle
from pathlib import Path

import pytest

import dsmc
from dsmc import Caveat, CaveatKind
from dsmc.checker.explanations import stage
from dsmc.traces.page import document
from tests.support.common import ROOT

DATA = ROOT / "tests/data/strict"
SPEC = """
const N: 1..2 = 1
message Never
history sale: saga<1..1>
history reg: register<0..1> = 0
role Shop {
  buffered sold: 0..2 = 0
  on start {
    atomic { begin reg.read; end reg.read -> 0 }
    atomic { sale.begin; sale[self].step(1); sale[self].compensate(1); sale[self].compensate(1); sale.end }
    sold := 1
  }
  on Never { sold := 2 }
}
faults { crash Shop at most 1 without torn writes }
explore while Shop.sold != 2
guarantee all_or_compensated(sale)
guarantee linearizable(reg)
invariant idle { Shop.sold == 2 implies Shop.sold < N }
model m { expect all hold; expect all_or_compensated excuses exactly_once }
"""
#: For each kind, words of its caveat that no format escapes or wraps.
WORDS = {
    CaveatKind.EXCUSE: "exactly_once",
    CaveatKind.VACUITY: "but vacuously",
    CaveatKind.DEAD_CODE: "Never (spec",
    CaveatKind.BOUND: "within ",
    CaveatKind.ASSUMPTION: "disk: ",
    CaveatKind.INCOMPLETE_REVIEW: "a review stopped",
    CaveatKind.SKIPPED_REVIEW: "skipped: ",
    CaveatKind.UNSAVED_WORK: "the disk is full",
}
SCOPE = {CaveatKind.BOUND, CaveatKind.ASSUMPTION, CaveatKind.SKIPPED_REVIEW}
#: The kinds that each analysis must state, and its formats beside text and JSON.
ANALYSES = {
    "tolerate": ({*SCOPE, CaveatKind.VACUITY}, ["--html out.html"]),
    "prove -p idle": ({*SCOPE, CaveatKind.VACUITY}, []),
    "simulate --runs 2": (SCOPE, ["--html out.html"]),
    "solve --for N": (set(CaveatKind) - {CaveatKind.DEAD_CODE}, []),
    "classify": (SCOPE, ["--html out.html"]),
    "cap": (SCOPE, ["--html out.html"]),
    "mutate": (SCOPE, []),
    "selfcheck": (SCOPE, []),
}


@pytest.fixture
def render(run_dsmc, spec, tmp_path, monkeypatch):
    """Runs a command on a spec that has every kind of caveat. Returns its file, or else the output."""
    spec(SPEC)
    monkeypatch.chdir(tmp_path)

    def add_rare_caveats(report, *_):
        kinds = (CaveatKind.INCOMPLETE_REVIEW, CaveatKind.SKIPPED_REVIEW, CaveatKind.UNSAVED_WORK)
        rare = (Caveat(kind, f"{WORDS[kind]}!") for kind in kinds)
        return stage.replace(report, notes=(*report.notes, *rare))

    monkeypatch.setattr(stage, "_add_advice", add_rare_caveats)
    # The page packs its data, so its sections stand in for it.
    monkeypatch.setattr(document, "pack_sections", repr)

    def run(command):
        summary = {"GITHUB_STEP_SUMMARY": "out.html"}
        result = run_dsmc(*command.split(), "spec.dsm", env=summary)
        assert result.exit_code != 2, result.output
        return (
            Path("out.html").read_text(encoding="utf-8")
            if Path("out.html").exists()
            else result.stdout
        )

    return run


def list_missing(kinds, text):
    text = text.replace(
        "unknown (vacuous: ", WORDS[CaveatKind.VACUITY]
    )  # the row of a withheld verdict
    return [kind for kind in kinds if WORDS[kind] not in text.replace("\\", "")]


@pytest.mark.not_in_ci(but=["check --html out.html", "check --quiet"])
@pytest.mark.parametrize(
    "command",
    [
        *(f"check {form}" for form in ("", "--quiet", "--json", "--html out.html")),
        *(f"test {form}" for form in ("", "--json", "--github")),
        *(f"test --{form} out.html" for form in ("html", "junit", "sarif", "markdown")),
    ],
)
def test_a_check_states_every_kind(render, command):
    assert not list_missing(CaveatKind, render(command))


@pytest.mark.usefixtures("render")
def test_a_python_report_lists_and_prints_every_kind():
    report = dsmc.check(dsmc.load("spec.dsm")[0])
    assert {caveat.kind for caveat in pickle.loads(pickle.dumps(report.caveats))} == set(CaveatKind)
    assert not list_missing(CaveatKind, str(report))


@pytest.mark.not_in_ci(
    "cap---html out.html", "cap---json", "classify", "prove -p idle", "selfcheck"
)
@pytest.mark.parametrize(
    ("command", "form"),
    [(name, form) for name, (_, forms) in ANALYSES.items() for form in ("", "--json", *forms)],
)
def test_an_analysis_states_its_caveats_and_what_it_skips(render, command, form):
    kinds, _ = ANALYSES[command]
    assert not list_missing(kinds, render(f"{command} {form}"))


def test_json_has_the_kind_and_the_place(run_dsmc, monkeypatch):
    monkeypatch.chdir(DATA)
    (report,) = json.loads(run_dsmc("test", "constrained.dsm", "--json").stdout)
    places = {(caveat["kind"], caveat["file"], caveat["line"]) for caveat in report["caveats"]}
    assert places == {("bound", "constrained.dsm", 3), ("dead-code", "shop.dsm", 11)}


def test_a_quiet_report_states_the_bound_that_hides_a_bug(run_dsmc):
    result = run_dsmc("check", DATA / "seats.dsm", "--quiet")
    assert result.stdout.count("within `Agent.asked <= 2`") == 1


def test_a_shared_caveat_is_one_annotation_after_the_diagnostics(run_dsmc, monkeypatch):
    monkeypatch.chdir(DATA)
    result = run_dsmc(
        "test", "many_models.dsm", "s3_marker.dsm", "--github", env={"GITHUB_STEP_SUMMARY": ""}
    )
    warnings = [line for line in result.stdout.splitlines() if line.startswith("::warning")]
    (caveat,) = [line for line in warnings if "vacuous-property" in line]
    assert "losses_1, losses_2" in caveat
    assert any("D803" in line for line in warnings[: warnings.index(caveat)])
