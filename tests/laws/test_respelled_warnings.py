"""The examples of the warnings keep them under each rewrite, and the law notices if one does not."""

import pytest

from dsmc.base.diagnostics.codes import CODES
from tests.support.laws.respelling.comparison import Step, outline_spec
from tests.support.laws.respelling.table import REWRITES
from tests.support.laws.respelling.warnings import compare_warnings, list_codes
from tests.support.laws.subject import Spec, open_subject


@pytest.mark.not_in_ci("D865", "D871", "D884")
@pytest.mark.parametrize("code", ["D819", "D827", "D865", "D871", "D883", "D884"])
def test_each_rewrite_keeps_the_warning(code):
    with open_subject(Spec(code, CODES[code].wrong)) as subject:
        assert code in list_codes(subject, subject.text)
        outline = outline_spec(subject)
        steps = [
            Step(rewrite, outline.text, text)
            for rewrite in REWRITES.values()
            for text in rewrite.list_texts(outline)[-1:]
        ]
        assert steps
        for step in steps:
            assert compare_warnings(subject, step).agrees, str(step)


def test_a_lost_warning_is_a_difference():
    page = CODES["D827"]
    with open_subject(Spec("mended", page.wrong)) as subject:
        step = Step(REWRITES["invert-if"], page.wrong, page.right)
        (difference,) = compare_warnings(subject, step).differences
    assert difference.kind == "invert-if: loses D827"
