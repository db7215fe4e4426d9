"""Ordinary correct designs pass a strict check without a warning. Their correctness is model-labelled."""

import pytest

from dsmc import Options, check, load
from tests.support.common import ROOT, words

DESIGNS = sorted((ROOT / "tests/data/correct_designs").glob("*.dsm"))


@pytest.mark.required
@pytest.mark.parametrize("path", DESIGNS, ids=lambda path: path.stem)
def test_the_report_is_clean(path):
    (job,) = load(path)
    report = check(job, Options(fail_on_caveats=True, hunt=False))
    assert set(words(report).values()) == {"holds"}
    assert not report.surprises
    assert not report.warnings
