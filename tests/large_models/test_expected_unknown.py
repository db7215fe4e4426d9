"""`expect P unknown` excuses only P and the implicit properties."""

import pytest

#: `not_far` is violated, but only beyond the limit.
GRID = """
var x: 0..60 = 0
var y: 0..60 = 0
action right when x < 60 { x += 1; assert x > 0 }
action up when y < 60 { y += 1 }
invariant in_range { x + y <= 120 }
invariant not_far { x + y < 120 }
model ci { explore at most 100 states; expect in_range unknown; LINES }
"""
SAGA = """
history s: saga<1..1>
role Api {
  var x: 0..60 = 0
  on start { s[self].begin; s[self].step(1) }
  timeout count when x < 60 { x += 1; if x == 60 { s[self].end } }
}
guarantee all_or_compensated(s)
model ci { explore at most 20 states; expect all_or_compensated unknown; expect all hold }
"""
QUICK = ("--no-cache", "--no-reductions")


@pytest.mark.parametrize(
    ("lines", "flags"),
    [("expect all hold", ()), ("expect all hold", ("--strict",)), ("", ())],
    ids=["all hold", "both", "strict"],
)
def test_another_unknown_property_fails(run_dsmc, spec, lines, flags):
    result = run_dsmc("test", spec(GRID.replace("LINES", lines)), *QUICK, *flags)
    assert result.exit_code == 3
    assert "expected: not_far holds; found: unknown" in result.output


def test_a_passing_row_names_what_stayed_unknown(run_dsmc, spec):
    lines = "expect not_far unknown; expect all hold"
    result = run_dsmc("test", spec(GRID.replace("LINES", lines)), *QUICK)
    assert result.exit_code == 0
    assert "still unknown: in_range, not_far" in result.output


def test_the_line_of_a_guarantee_excuses_its_second_part(run_dsmc, spec):
    result = run_dsmc("test", spec(SAGA), *QUICK)
    assert result.exit_code == 0, result.output
    assert "all_or_compensated_at_rest" in result.output
