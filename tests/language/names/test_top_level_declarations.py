"""Declarations at the top level: one that is ignored, and names that the library uses too."""

import pytest

from tests.support.common import size, words

CLOCKS = """role A[2] {
  var seen: vclock<A, 1>
  var stamp: lamport<2>
  action go when seen[self] == 0 { seen.tick(); seen.merge(seen); stamp.merge(1) }
}
invariant merged { forall p in A: p.stamp == 2 * p.seen[p] }
reachable apart { A.1.seen.concurrent(A.2.seen) and not A.1.seen.before(A.2.seen) }
"""


@pytest.mark.parametrize(
    "declaration",
    ["const n = 1", "var n: bool", "fun max(x: 0..2, y: 0..2): 0..2 = 0", "message max"],
)
def test_a_name_of_the_clock_library_is_free(checked, declaration):
    assert words(checked(CLOCKS + declaration)) == {"merged": "holds", "apart": "reachable"}


@pytest.mark.parametrize("name", ["", "worker"])
def test_a_process_outside_a_role_is_ignored_with_a_warning(checked, name):
    report = checked(
        f"""var n: 0..2 = 0
        action up when n < 1 {{ n += 1 }}
        process {name} {{ n := 2; undeclared := 1 }}
        invariant small {{ n < 2 }}"""
    )
    assert (words(report), size(report)) == ({"small": "holds"}, (2, 1))
    assert [(warning.code, warning.span.line) for warning in report.warnings] == [("D817", 3)]
