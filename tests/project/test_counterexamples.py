"""The committed counterexamples are what the tool says now, byte for byte."""

from __future__ import annotations

import difflib
import functools
from pathlib import Path

import pytest

from dsmc.checker.api import Report, check
from dsmc.checker.doubts import apply_doubts
from dsmc.frontend.project import Job
from dsmc.traces.render import svg
from tests.support import catalogue, golden
from tests.support.common import MODELS, VARIED_SPECS, jobs_of, small_jobs
from tests.support.geometry import find_collisions
from tests.support.headlines import list_undeclared_names
from tests.support.laws.causes import confirm_report
from tests.support.pictures.facts import find_falsehoods
from tests.support.vocabulary import list_foreign_terms

JOBS = small_jobs(of=golden.may_be_violated)


@functools.lru_cache(maxsize=1)
def get_reports(path: Path) -> dict[str, Report]:
    """Return the known reports of a file's models. The tests are sorted by file, so the latest is enough."""
    return {}


def check_once(job: Job) -> Report:
    """Check a model once for both of its tests."""
    reports = get_reports(job.path)
    if job.name not in reports:
        reports[job.name] = check(job)
    return reports[job.name]


def assert_gallery_is_current(report: Report, spec: str, model: str) -> None:
    made = golden.render_gallery(report, spec, model)
    figures = made.keys() & golden.FIGURES.values()
    paths = [*golden.FOLDER.glob(f"{spec}/{model}/*"), *figures]
    kept = {path: path.read_text(encoding="utf-8") for path in paths}
    assert made.keys() == kept.keys(), "run `make golden`"
    changed = [place for place in made if made[place] != kept[place]]
    assert not changed, "run `make golden`, and look at what changed"


def assert_snapshots_are_current(report: Report, spec: str, model: str) -> None:
    made = golden.render_snapshots(report, spec, model)
    kept = {
        heading: text
        for heading, text in golden.read_snapshots(spec).items()
        if heading.startswith(f"{model}/")
    }
    if made != kept:
        difference = difflib.unified_diff(
            golden.join_snapshots(kept).splitlines(keepends=True),
            golden.join_snapshots(made).splitlines(keepends=True),
            f"tests/golden/{spec}.txt, model {model}",
            "now",
        )
        pytest.fail("run `make golden` if this is right:\n" + "".join(difference), pytrace=False)


@pytest.mark.parametrize("job", JOBS)
def test_counterexamples(job: Job, request: pytest.FixtureRequest) -> None:
    spec, _, name = request.node.callspec.id.partition("-")
    report = check_once(job)
    # So the model itself is no test of its own: see `tiers.py`.
    assert not apply_doubts(report).surprises
    assert not list_undeclared_names(report)
    assert not list_foreign_terms(report)
    assert_gallery_is_current(report, spec, name)
    assert_snapshots_are_current(report, spec, name)


@pytest.mark.not_in_ci(but=[*VARIED_SPECS, "cp_mistaken"])
@pytest.mark.not_in_ci("lease_renew_forever")
@pytest.mark.parametrize("job", JOBS)
def test_pictures_and_sentences_are_true(job: Job) -> None:
    report = check_once(job)
    for result in report.results:
        if result.shown is not None:
            picture = svg.render(result.shown)
            assert not find_collisions(picture), result.name
            assert not find_falsehoods(result.shown, picture), result.name
    assert not [outcome for outcome in confirm_report(job, report) if outcome.differences]


def test_nothing_is_left_of_other_models() -> None:
    named = {(path.stem, job.name) for path in MODELS for job in jobs_of(path)}
    kept = {(path.parent.name, path.name) for path in golden.FOLDER.glob("*/*")}
    for path in golden.SNAPSHOTS.iterdir():
        snapshots = golden.read_snapshots(path.stem)
        assert path.read_text(encoding="utf-8") == golden.join_snapshots(snapshots), path
        kept |= {(path.stem, heading.partition("/")[0]) for heading in snapshots}
    assert kept <= named, "run `make golden`"


def test_the_gallery_index_is_current_and_its_files_exist() -> None:
    assert golden.INDEX.read_text(encoding="utf-8") == golden.render_index(), "run `make golden`"
    expected = {golden.FOLDER / f"{entry}.{f}" for entry in golden.GALLERY for f in golden.FORMATS}
    assert expected == set(golden.FOLDER.glob("*/*/*"))


@pytest.mark.parametrize("design", golden.DESIGNS, ids=lambda design: design.stem)
def test_the_pictures_of_designs_are_current(design, tmp_path) -> None:
    """The SVG depends on the version of Graphviz, so this compares its source."""
    drawn, kept = tmp_path / "graph.dot", golden.FOLDER / f"{design.stem}.dot"
    design.draw(drawn)
    assert drawn.read_text("utf-8") == kept.read_text("utf-8"), "run `make golden`"


def test_the_catalogue_of_models_is_current() -> None:
    assert catalogue.PAGE.read_text(encoding="utf-8") == catalogue.render_page(), "run `make docs`"


@pytest.mark.parametrize(
    ("spec", "cause"),
    [
        ("paused_holder", "time passes in step 6 although Worker.1 could run"),
        ("silent_duplicate", "`is_stored` is true, so skips `is_stored := true; reply Ack`"),
    ],
)
def test_a_bug_without_a_switch_has_its_cause(spec, cause):
    (trace,) = golden.read_snapshots(spec).values()
    assert cause in trace
