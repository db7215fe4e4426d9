"""The figures and the pass criterion of the benchmark of first drafts."""

import pytest

from bench.designs.field import DRAFTS, Result, check_draft, render_results, summarise

QUICK = Result("quick_fixed", seconds=1)
SLOW = Result("slow_bug", seconds=9, violated=["safe"])
UNDECIDED = Result("large_bug", seconds=2, violated=["safe"], unknown=["live"])


def test_each_draft_is_a_bug_or_a_fix():
    assert {path.stem.rpartition("_")[2] for path in DRAFTS} == {"bug", "fixed"}


def test_a_draft_that_gives_up_early_does_not_lower_the_median():
    assert summarise([QUICK, UNDECIDED, SLOW]) == (
        "dsmc decides 2 of 3 drafts. It finds a violation in 1 of the other 1. "
        "The median time is 9 s. The slowest decided draft takes 9 s."
    )


def test_undecided_drafts_have_no_times():
    assert summarise([UNDECIDED, UNDECIDED._replace(violated=[])]) == (
        "dsmc decides 0 of 2 drafts. It finds a violation in 1 of the other 2."
    )


def test_a_violation_does_not_hide_an_unknown_property():
    assert "| large_bug | safe violated; live unknown | 2 |" in render_results([UNDECIDED], [])


@pytest.mark.parametrize(
    ("result", "is_wrong"),
    [
        (QUICK, False),
        (SLOW, False),
        (UNDECIDED._replace(violated=[]), False),
        (QUICK._replace(violated=["safe"]), True),
        (SLOW._replace(violated=[]), True),
    ],
)
def test_wrong_verdicts(result, is_wrong):
    assert result.is_wrong == is_wrong


def test_a_draft_is_checked(tmp_path):
    draft = tmp_path / "lamp_bug.dsm"
    draft.write_text("spec lamp\nvar lit: bool = true\ninvariant dark { not lit }\n")
    assert "dark" in check_draft(draft, prepared=tmp_path).violated
