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


@pytest.mark.parametrize("options", ["", "fifo", "fair"])
@pytest.mark.parametrize("rival", ["on Try", "on 1 of Try", "on[1] Try"])
def test_no_choice_between_handlers_is_forced(checked, rival, options):
    text = f"""
    message Try {options}
    role R {{
      var phase: bool = false
      var done: bool = false
      start {{ send Try to self }}
      on Try {{ phase := not phase; send Try to self }}
      {rival} {{ done := true }}
    }}
    eventually p {{ R.1.done }}
    eventually received {{ R.1.done or R.1.phase }}
    """
    found = words(checked(text))
    assert (found["p"], found["received"]) == ("violated", "holds")


@pytest.mark.parametrize("options", ["", "fifo"])
@pytest.mark.parametrize("threads", ["", "[1]"])
def test_one_sender_cannot_starve_another(checked, threads, options):
    text = f"""
    message Beat
    message Stop {options}
    role Other {{ start {{ send Stop to R.1 }} }}
    role R {{
      var phase: bool = false
      var done: bool = false
      start {{ send Beat to self }}
      on Beat {{ phase := not phase; send Beat to self }}
      on{threads} Stop {{ done := true }}
    }}
    eventually p {{ R.1.done }}
    """
    assert verdict(checked, text) == "holds"


@pytest.mark.parametrize(
    ("beat", "stop", "expected"),
    [("", "", "violated"), ("fair", "", "violated"), ("", "fair", "holds")],
)
def test_any_message_of_a_sender_satisfies_its_handlers(checked, beat, stop, expected):
    text = f"""
    message Beat {beat}
    message Stop {stop}
    role R {{
      var phase: bool = false
      var done: bool = false
      start {{ send Beat to self; send Stop to self }}
      on Beat {{ phase := not phase; send Beat to self }}
      on Stop {{ done := true }}
    }}
    eventually p {{ R.1.done }}
    """
    assert verdict(checked, text) == expected
