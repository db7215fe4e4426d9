"""An `expect` about an assertion of the spec's own file is never met by an imported one."""

import pytest

from tests.support.common import words

pytestmark = pytest.mark.verdicts

FAILING_LIBRARY = """var x: bool
action b { assert x }"""
MAIN = """import "lib.dsm"
role R { var y: bool; action a { CODE } }"""


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("assert not y", {"assert_line_2": "holds", "assert_line_2'": "violated"}),
        ("assert true", {"assert_line_2'": "violated"}),
        ("if false { assert y }", {"assert_line_2'": "violated"}),
        ("skip", {"assert_line_2": "violated"}),
    ],
)
def test_the_own_file_has_the_plain_name(spec, checked, code, expected):
    spec(FAILING_LIBRARY, "lib.dsm")
    verdicts = words(checked(MAIN.replace("CODE", code)))
    assert {name: verdicts[name] for name in verdicts if name.startswith("assert_")} == expected
