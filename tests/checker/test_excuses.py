"""A guarantee that holds says what it has excused, once, and in every report."""

import json

import pytest

from dsmc.base.diagnostics.codes import CODES
from dsmc.checker.api import Options, check, load
from dsmc.checker.cache.store import Cache, Store
from dsmc.checker.review.excuses.search import Answer, ReadingSearch
from dsmc.engine.outcome import Limits
from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import write_guarantee
from dsmc.frontend.readings import find_readings
from dsmc.reports.basis import get_basis
from dsmc.reports.commands.check import build_check_document, report_text
from dsmc.reports.html import render_section
from tests.support.specs.transactions import UNDECIDED_VOTER

RUN = "a run in which Shard voted yes and never decides"
STATEMENT = "guarantee no_blocking(k)"
LINE = f"excuses {RUN}; `{STATEMENT}` forbids that"


@pytest.fixture
def run(spec):
    return lambda text, **options: check(load(spec(text))[0], **options)


def find_page_cell(report):
    return render_section(build_check_document(report), get_basis(report)).rows[0][1]


def test_the_line_stands_below_the_verdict(run_dsmc, spec):
    done = run_dsmc("check", spec(UNDECIDED_VOTER))
    assert done.exit_code == 0
    assert f"  atomicity  holds\n    {LINE}\n" in done.output


def test_only_an_unqualified_verdict_is_plain_green(run):
    cell = find_page_cell(run(UNDECIDED_VOTER))
    assert (cell.status, cell.is_qualified, cell.notes) == ("holds", True, (LINE,))
    assert not find_page_cell(run(UNDECIDED_VOTER.replace("lose at most 1", ""))).is_qualified


def test_the_reports_of_a_suite_have_the_excuse(run_dsmc, spec, tmp_path):
    command = ["test", str(spec(UNDECIDED_VOTER + "model m { expect all hold }"))]
    files = {name: tmp_path / name for name in ("junit", "sarif", "markdown")}
    done = run_dsmc(*command, *[f"--{name}={path}" for name, path in files.items()])
    assert done.exit_code == 0
    assert f"atomicity holds, but {LINE}" in done.output
    for path in files.values():
        assert path.read_text().count("Shard voted yes and never decides") == 1

    (data,) = json.loads(run_dsmc(*command, "--json").stdout)
    assert data["properties"][0]["excuses"] == [
        {"name": "no_blocking", "run": RUN, "write": STATEMENT, "warning": None}
    ]


def test_a_cached_check_has_the_excuse_without_a_search(run, tmp_path, monkeypatch):
    cache = Cache(Store(tmp_path / "answers"), Store(tmp_path / "last"))
    run(UNDECIDED_VOTER, cache=cache)
    monkeypatch.delattr(ReadingSearch, "_search")
    assert LINE in report_text(run(UNDECIDED_VOTER, cache=cache))


@pytest.mark.parametrize(
    "earlier", [Options(fail_on_caveats=True), Options(limits=Limits(states=10**6))]
)
def test_a_search_with_other_limits_leaves_no_answer(run, tmp_path, monkeypatch, earlier):
    cache = Cache(Store(tmp_path / "answers"), Store(tmp_path / "last"))
    run(UNDECIDED_VOTER, options=earlier, cache=cache)
    monkeypatch.setattr(ReadingSearch, "_search", lambda *_: Answer(doubt="a limit"))
    assert LINE not in report_text(run(UNDECIDED_VOTER, cache=cache))


@pytest.mark.parametrize("code", ["D807", "D830"])
def test_a_warning_is_an_excuse_and_gets_no_second_line(run, code):
    report = run(CODES[code].wrong)
    assert [warning.code for warning in report.warnings] == [code]
    assert [excuse.warning for excuse in report.results[0].excuses] == [code]
    assert "excuses" not in report_text(report)
    assert find_page_cell(report).is_qualified


def test_only_a_finished_search_refutes_a_warning(run, monkeypatch):
    catches_up = CODES["D807"].wrong.replace("role P {", "role P { on restart { k.decide(false) };")
    assert not run(catches_up).warnings
    monkeypatch.setattr("dsmc.checker.review.shared_search.answer_reviews", lambda *_: None)
    monkeypatch.setattr(ReadingSearch, "_search", lambda *_: Answer(doubt="no budget"))
    assert [warning.code for warning in run(catches_up).warnings] == ["D807"]


def test_an_interrupt_costs_no_verdict(run, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(ReadingSearch, "_search", interrupt)
    report = run(UNDECIDED_VOTER)
    assert report.interrupted
    assert report.results[0].word == "holds"
    assert "cut short" in report.results[0].excuse_doubt


@pytest.mark.parametrize(
    ("stated", "expected"),
    [
        (["atomicity(k)"], ["no_blocking(k)", "no_blocking(k, recovered)"]),
        (["atomicity(k)", "no_blocking(k)"], []),
        (["atomicity(k)", "atomic_commit(k, ac5)"], []),
        (["atomic_commit(k, ac1)"], []),
        (["total_order(b, per_key)"], ["uniform_total_order(b, per_key)", "no_duplication(b)"]),
        (
            ["total_order(b)", "uniform_total_order(b, per_key)", "exactly_once(b)"],
            ["uniform_total_order(b)"],
        ),
        (["reliable(b)", "uniform(b)"], ["reliable(b, recovered)"]),
        (["reliable(b)", "uniform(b, recovered)"], []),
    ],
)
def test_the_readings_leave_out_what_the_spec_states(spec, stated, expected):
    text = (
        "history k: commit<P>\nhistory b: broadcast<bool, bool>\nrole P {}\nfaults { restart P }\n"
    )
    program = unchosen(*load(spec(text + "".join(f"guarantee {line}\n" for line in stated))))
    found = [write_guarantee(promise) for _, promise in find_readings(program, program.promises[0])]
    assert found == [f"guarantee {line}" for line in expected]


def test_github_gets_an_annotation_and_a_summary(run_dsmc, spec, tmp_path):
    summary = tmp_path / "summary.md"
    arguments = ["test", str(spec(UNDECIDED_VOTER)), "--github"]
    done = run_dsmc(*arguments, env={"GITHUB_STEP_SUMMARY": str(summary)})
    assert done.exit_code == 0
    (annotation,) = (line for line in done.output.splitlines() if line.startswith("::warning"))
    assert ",line=7," in annotation
    assert annotation.endswith(LINE)
    assert "Shard voted yes and never decides" in summary.read_text()
