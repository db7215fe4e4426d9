"""Each row of the manual's table of fairness: what it forces, and what it does not."""

import pytest

from tests.support.common import words


def verdict(checked, text, faults=None):
    return words(checked(text, faults))["p"]


@pytest.mark.parametrize(("kind", "expected"), [("timeout", "violated"), ("fair action", "holds")])
def test_a_timeout_is_fair_per_node(checked, kind, expected):
    text = f"""
    role R[2] {{
      var flag: map<0..1, bool>
      {kind} flip(i in 0..1) {{ flag[i] := not flag[i] }}
    }}
    eventually p {{ R.2.flag[1] }}
    eventually some_value {{ R.2.flag[0] or R.2.flag[1] }}
    """
    assert words(checked(text)) == {"p": expected, "some_value": "holds"}
