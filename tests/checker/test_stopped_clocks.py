"""`D855`: a clock that stops at its bound while time goes on."""

import pytest

from dsmc.checker.api import check, load

SPEC = """role A { clock now: 0..%d; var late: bool; %s }
invariant in_time { not A.late }
"""
MEASURE = "punctual process { let began = now; sleep %d; late := now - began > %d }"


@pytest.mark.parametrize(
    ("text", "is_warned"),
    [
        (SPEC % (5, MEASURE % (10, 7)), True),
        (SPEC % (500_000, MEASURE % (10**6, 700_000)), True),
        (SPEC % (5, "punctual process { sleep 10; late := now > 7 }"), True),
        (SPEC % (5, "punctual process { sleep 10; late := 5 < now }"), True),
        (SPEC % (5, "clock long: 0..9; action look { late := now > long }"), True),
        (SPEC % (10, MEASURE % (10, 10)), False),
        (SPEC % (5, MEASURE % (10, 7)) + "explore while A.now < 5", False),
        (SPEC % (5, "punctual process { sleep 10; late := now < 3 }"), False),
        (
            SPEC % (5, "punctual process { while now < 5 { late := now mod 2 == 1; sleep 2 } }"),
            False,
        ),
    ],
)
def test_a_stopped_clock_gets_a_warning_where_it_may_matter(spec, text, is_warned):
    codes = [warning.code for warning in check(*load(spec(text))).warnings]
    assert ("D855" in codes) == is_warned
