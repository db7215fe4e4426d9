"""Designs that retry forever are decided by a short series of variants."""

from pathlib import Path

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.checker.verdicts import find_named_result
from dsmc.engine.outcome import Limits
from dsmc.frontend.project import Overrides

DATA = Path(__file__).parents[2] / "data" / "retries"


def check_file(path, *constants):
    (job,) = load(path, Overrides(constants))
    options = Options(limits=Limits(states=300_000), threads=1, hunt=False)
    return check(job, options)


def read(name):
    return (DATA / f"{name}.dsm").read_text(encoding="utf-8")


def list_words(report):
    return {result.name: result.word for result in report.results}


@pytest.mark.not_in_ci("saga", "saga_one_service", "saga_stock", "upload CHUNKS=6 CLIENTS=4")
@pytest.mark.parametrize(
    "case",
    [
        "upload",
        "upload CHUNKS=6 CLIENTS=4",
        "chain_relay",
        "catch_up",
        "commit_resend",
        "pool",
        "saga",
        "saga TRIES=4 LOSSES=3",
        "saga ORDERS=5",
        "saga_one_service",
        "saga_stock",
    ],
)
def test_a_correct_design_is_proved(case):
    name, *constants = case.split()
    report = check_file(DATA / f"{name}.dsm", *constants)
    assert set(list_words(report).values()) <= {"holds", "reachable"}


@pytest.mark.parametrize("bug", ["NAGS=true", "ACK_REPEATS=false"])
def test_a_broken_upload_is_violated(bug):
    report = check_file(DATA / "upload.dsm", bug)
    assert list_words(report) == {"kept": "holds", "uploaded": "violated"}


def test_any_copy_satisfies_fairness():
    assert check_file(DATA / "shared_backlog.dsm").result("stops").word == "violated"


def test_a_declared_duplicate_hides_no_copy(spec):
    text = read("shared_backlog") + "faults { duplicate Job }"
    assert check_file(spec(text)).result("stops").word == "violated"


def test_further_losses_add_no_states(spec):
    texts = (read("upload").replace("at most 1", f"at most {n}") for n in (1, 4))
    assert [check_file(spec(text)).statistics.states for text in texts] == [46, 46]


def test_a_design_may_rely_on_its_budget_of_losses(spec):
    text = """message Beat
    message Put
    role C { start { send Put to S; send Put to S }; action beat { send Beat to C } }
    role S { var stored: bool; on Put { stored := true } }
    faults { lose at most 1 }
    eventually stored { S.stored }
    """
    assert list_words(check_file(spec(text))) == {"stored": "holds"}


@pytest.mark.parametrize("faults", ["", "faults { lose }\nquiescent idle { true }"])
def test_more_copies_replace_a_spurious_run(spec, faults):
    result = check_file(spec(read("two_late_copies") + faults)).result("once")
    assert result.word == "violated"
    assert not result.trace.copies


def test_a_declared_duplicate_is_not_spurious(spec):
    text = read("two_late_copies").replace("open := true", "n := min(n + 1, 2)")
    report = check_file(spec(text + "faults { duplicate Go at most 1 }"))
    assert report.result("once").word == "violated"


def test_a_finer_program_reports_its_range_error():
    report = check_file(DATA / "hidden_overflow.dsm")
    assert list_words(report) == {"q": "unknown", "no_range_error": "violated"}


def test_the_report_shows_the_search_that_decided():
    report = check_file(DATA / "stale_statistics.dsm")
    assert report.statistics.complete
    assert find_named_result(report, "no_range_error").word == "holds"


def test_the_observer_of_a_decided_guarantee_can_still_fail(spec):
    text = """message Beat
    history h: register<0..1> = 0
    role A {
      var n: 0..21
      timeout beat { send Beat to A }
      timeout count when n < 21 { n += 1; if n == 21 { end h.write } }
      action misread when n == 0 { begin h.read; end h.read -> 1 }
    }
    guarantee linearizable(h)
    invariant typed { A.n >= 0 and (A.n < 21 or A.n == 21) }
    """
    assert list_words(check_file(spec(text))).get("no_range_error") == "violated"


def test_a_growing_queue_is_tried_as_unordered(spec):
    text = read("retry_and_heartbeat") + (
        "message Number(n: 1..2)\n"
        "role A { start { send Number(1) to B; send Number(2) to B } }\n"
        "role B { var first: 0..2; on Number(n) { if first == 0 { first := n } } }\n"
        "invariant ordered { B.first != 2 }\n"
    )
    words = list_words(check_file(spec(text)))
    assert words["q"] == "holds"
    assert words["ordered"] != "violated"


def test_expected_counts_are_those_of_the_released_variant(spec):
    text = read("upload").replace("CHUNKS = 2", "CHUNKS = 1") + "model m { expect states 39 }"
    assert check_file(spec(text)).surprises == ()


def test_a_formula_with_next_is_named(spec):
    text = read("upload") + "ltl later { next eventually Client.acked == 2 }"
    report = check_file(spec(text.replace("lose at most 1", "")))
    assert any(note.startswith("later uses `next` (line 27)") for note in report.notes)
