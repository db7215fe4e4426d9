"""A review that fails costs no verdict, but a strict check does not pass without it."""

from functools import partial

import pytest

from dsmc.base.defects import STRICT

pytestmark = pytest.mark.required

TILL = """
message Pay
role Customer { on start { send Pay to Till } }
role Till { var cash: 0..1; on Pay { cash := 1 } }
quiescent paid { Till.cash == 1 }
"""
MODEL = "model m { expect all hold }"
WARNINGS = "dsmc.checker.review.warnings._generate"
EXCUSES = "dsmc.checker.excuses.review._Review.adopt_warnings"
DEAD_CODE = "dsmc.checker.strict.suite.SuiteReview._search"
HANDLERS = "dsmc.checker.api.find_unused_handlers"


@pytest.fixture
def break_review(monkeypatch):
    def replace_by_error(function, error=KeyError):
        def fail(*_, **__):
            raise error

        monkeypatch.delenv(STRICT)
        monkeypatch.setattr(function, fail)

    return replace_by_error


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, catch_exceptions=False)


@pytest.mark.parametrize(
    ("command", "review"),
    [
        ("check", WARNINGS),
        ("check", EXCUSES),
        ("check", HANDLERS),
        ("test", DEAD_CODE),
        ("prove", WARNINGS),
    ],
)
def test_the_verdict_stays(run, command, review, spec, break_review):
    break_review(review)
    result = run(command, spec(TILL + MODEL))
    assert result.exit_code == 0, result.output
    assert "D847" in result.output


@pytest.mark.parametrize("error", [KeyError, MemoryError])
@pytest.mark.parametrize("review", [WARNINGS, EXCUSES, DEAD_CODE])
@pytest.mark.parametrize("command", ["check", "test"])
def test_a_strict_check_is_unknown(run, command, review, error, spec, break_review):
    break_review(review, error)
    result = run(command, spec(TILL + MODEL), "--strict")
    assert result.exit_code == 3, result.output


def test_a_strict_check_passes_with_all_reviews(run, spec):
    assert run("test", spec(TILL + MODEL), "--strict").exit_code == 0


def test_an_accepted_excuse_is_not_called_needless(run, spec, break_review):
    break_review(EXCUSES)
    result = run("test", spec(TILL + "model m { expect all hold; expect paid excuses stuck }"))
    assert result.exit_code == 0, result.output
