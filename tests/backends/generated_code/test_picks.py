"""A `require` after a `pick` becomes a part of its condition in C, which changes no result."""

import pytest

from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from tests.support import agreement
from tests.support.common import system_of

SPEC = """spec picks
var pool: set<0..3> = {{0, 1, 2, 3}}
var last: 0..3 = 0
action take {{ pick n in pool; {rest}; pool -= n }}
"""
#: The code after the pick, and whether it begins with a requirement.
CASES = {
    "one": ("require n != last; last := n", True),
    "two": ("require n > 0; require 3 div n > 1; last := n", True),
    "range_error": ("require 3 div (2 - n) > 1; last := n", True),
    "after_assignment": ("last := n; require n == last", False),
}


@pytest.mark.parametrize("case", CASES)
def test_a_filtered_pick_has_the_same_successors(case):
    rest, is_filtered = CASES[case]
    system = system_of(SPEC.format(rest=rest))
    layout = Layout(system)
    assert agreement.assert_c_agrees(system).statistics.states > 1
    assert ("SKIP_CHOICE(c); continue;" in generate(system, layout)) == is_filtered
    assert "SKIP_CHOICE(c); continue;" not in generate(system, layout, for_format3=True)
