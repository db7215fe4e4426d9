"""Each clause of a guarantee has a verdict, and a report leads with the most serious violation."""

import json

import pytest

from dsmc.checker import api
from dsmc.checker.expectations import list_unmentioned
from dsmc.checker.options import Options
from dsmc.engine.outcome import Limits
from tests.support.specs.transactions import COMMIT, SPLIT

BOTH_VIOLATED = {"ac1": "violated", "ac2": "holds", "ac4": "holds", "ac3": "violated"}


@pytest.fixture
def check(tmp_path):
    def run(text, name="atomic_commit", **options):
        path = tmp_path / "spec.dsm"
        path.write_text(text)
        (job,) = api.load(path)
        report = api.check(job, Options(threads=1, **options))
        return next(result for result in report.results if result.name == name)

    return run


def list_verdicts(whole):
    return {clause.name: result.word for clause, result in whole.clauses}


def write_process(history, body, guarantee):
    return f"spec s\nhistory h: {history}\nrole P {{ process {{ {body} }} }}\nguarantee {guarantee}"


def test_a_needless_abort_does_not_hide_a_split_decision(check):
    result = check(SPLIT)
    assert list_verdicts(result) == BOTH_VIOLATED
    assert (result.steps, result.trace.diagnosis.name) == (5, "needless abort")
    assert (result.shown.length, result.shown.diagnosis.name) == (8, "split decision")
    assert "holds without restarts" in result.shown.needs[0].text
    assert "because LOG_FIRST is false" in str(result.shown)
    assert not result.hint


def test_a_timeout_keeps_atomicity_and_the_help_says_so(check):
    hint = check(COMMIT).hint
    assert hint.startswith("only AC3 is violated, because the timeout in step 4")
    assert hint.endswith("`guarantee atomicity(k)`")
    result = check(COMMIT.replace("atomic_commit", "atomicity"), "atomicity")
    assert list_verdicts(result) == dict.fromkeys(["ac1", "ac2", "ac4"], "holds")


@pytest.mark.parametrize(
    ("coordinator", "blames_timeout"),
    [
        ("process { send Ask to S.1; receive { Yes {}\n timeout { k.decide(false) } } }", True),
        ("process { send Ask to S.1; receive { Yes { k.decide(false) } } }", False),
        ("timeout retry { send Ask to S.1 }\n on Yes { k.decide(false) }", False),
    ],
)
def test_only_a_timeout_that_gives_up_is_blamed(check, coordinator, blames_timeout):
    result = check(f"""spec s
        message Ask
        message Yes
        history k: commit<S>
        role C {{ {coordinator} }}
        role S {{ on Ask {{ k.vote(true); reply Yes }} }}
        guarantee atomic_commit(k)""")
    assert list_verdicts(result) == BOTH_VIOLATED | {"ac1": "holds"}
    assert bool(result.hint) == blames_timeout


@pytest.mark.parametrize("options", [{"limits": Limits(states=250)}, {"first": True}])
def test_a_limit_leaves_a_clause_unknown(check, options):
    result = check(SPLIT, **options)
    assert list_verdicts(result)["ac3"] == "violated"
    assert list_verdicts(result)["ac1"] == "unknown"
    assert result.clauses[0].result.note
    assert result.hint.startswith("AC3 is violated")


def test_only_the_stated_clauses_are_listed(check):
    text = COMMIT.replace("atomic_commit(k)", "atomic_commit(k, ac3, ac4)")
    assert [*list_verdicts(check(text, "atomic_commit_ac3_ac4"))] == ["ac4", "ac3"]


@pytest.mark.parametrize("saga", ["h", "h[self]"])
@pytest.mark.parametrize(
    ("events", "violated", "anomaly"),
    [
        ("step(1) step(2) compensate(1) compensate(2) end", ["order"], "out-of-order compensation"),
        ("step(1) step(2) compensate(1) end", ["outcome", "order"], "missing compensation"),
        ("step(1) step(2) end compensate(2)", ["outcome"], "compensation after success"),
        ("end step(1) compensate(1)", ["effects"], "step"),
    ],
)
def test_the_clauses_of_a_saga(check, saga, events, violated, anomaly):
    body = "; ".join(f"{saga}.{event}" for event in ["begin", *events.split()])
    result = check(write_process("saga<1..2>", body, "all_or_compensated(h)"), "all_or_compensated")
    holding = dict.fromkeys(["effects", "outcome", "order"], "holds")
    assert list_verdicts(result) == holding | dict.fromkeys(violated, "violated")
    assert anomaly in result.shown.diagnosis.name


def test_a_duplicate_does_not_hide_a_lost_message(check):
    duplicate = "h.send(0); h.deliver(0); h.deliver(0)"
    text = write_process("broadcast<0..1>", duplicate, "exactly_once(h)")
    assert check(text, "exactly_once_at_rest").note == "only because exactly_once is violated"

    result = check(text.replace(duplicate, f"{duplicate}; h.send(1)"), "exactly_once_at_rest")
    assert list_verdicts(result) == {"uniform": "violated"}
    assert result.shown.diagnosis.name == "lost message"


@pytest.mark.parametrize(("more", "uncovered"), [("", []), ("h.send(1)", ["exactly_once_at_rest"])])
def test_an_expected_violation_covers_its_consequence(spec, more, uncovered):
    body = f"h.send(0); h.deliver(0); h.deliver(0); {more}"
    text = write_process("broadcast<0..1>", body, "exactly_once(h)")
    (job,) = api.load(spec(text + "\nmodel m { expect exactly_once violated }"))
    assert [result.name for result in list_unmentioned(job, api.check(job).results)] == uncovered


def test_the_clauses_of_read_committed(check):
    body = "h.begin; h.write(0, 1); h.abort; h.begin; h.read(0, 1); h.commit"
    text = write_process("transactions<0..1, 0..1>", body, "read_committed(h)")
    assert list_verdicts(check(text, "read_committed")) == {
        "no_dirty_write": "holds",
        "no_dirty_read": "violated",
        "no_circular_information_flow": "holds",
    }


def test_every_report_has_the_clauses_also_from_the_cache(run_dsmc, tmp_path, monkeypatch):
    def run(command, exit_code):
        result = run_dsmc(*command.split(), "--threads", "1")
        assert result.exit_code == exit_code, result.output
        return result.stdout

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    (tmp_path / "s.dsm").write_text(SPLIT + "model m { expect atomic_commit violated in 5 steps }")
    text = run("check s.dsm --out out --html page.html --save-scenarios saved", 0)
    assert text.startswith("Split decision")
    assert "Split decision" in (tmp_path / "out/m/atomic_commit.txt").read_text()
    page = (tmp_path / "page.html").read_text()
    assert "in 8 steps, as expected; requires: all decisions agree" in page
    assert "atomic_commit holds" in (tmp_path / "saved/commit_m_atomic_commit.dsm").read_text()

    (report,) = json.loads(run("check s.dsm --json", 0))
    assert report["statistics"]["cached"]
    assert not report["attempts"]
    clauses = report["properties"][0]["clauses"]
    assert {clause["name"]: clause["verdict"] for clause in clauses} == BOTH_VIOLATED

    (tmp_path / "s.dsm").write_text(SPLIT + "model m { expect all hold }")
    assert "Split decision" in run("test s.dsm --keep-going --sarif found.sarif", 1)
    assert "Clauses: ac1 violated, ac2 holds" in (tmp_path / "found.sarif").read_text()


def test_the_clauses_of_a_vacuous_guarantee_are_vacuous(check):
    whole = check(write_process("commit<P>", "h.vote(true)", "atomicity(h)"), "atomicity")
    assert [result.vacuity.whole for _, result in whole.clauses] == [True, True, True]


def test_a_violation_outside_the_clauses_is_named(check):
    body = "h.begin; h.read(0, 1); h.commit"
    text = write_process("transactions<0..1, 0..1>", body, "read_committed(h)")
    assert check(text, "read_committed").note == "garbage read, which no clause covers"


def test_one_search_decides_the_clauses_of_both_parts(spec):
    body = "h.send(0); h.deliver(0); h.deliver(0)"
    (job,) = api.load(spec(write_process("broadcast<0..1>", body, "exactly_once(h)")))
    report = api.check(job)
    verdicts = {result.name: list_verdicts(result) for result in report.results}
    assert verdicts["exactly_once"] == {"no_creation": "holds", "no_duplication": "violated"}
    assert verdicts["exactly_once_at_rest"] == {"uniform": "holds"}
    assert sum(attempt.variant.startswith("clauses") for attempt in report.attempts) == 1
