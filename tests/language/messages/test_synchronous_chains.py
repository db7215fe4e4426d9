"""Synchronous handlers that send to each other are inlined up to a limit."""

import pytest

from dsmc.ir import stmt as s
from tests.support.common import words

FLOOD = """network synchronous
message Ping
role A {{
  stable n: 0..9
  action go when n == 0 {{ send Ping to self }}
  on Ping {{ if n < {depth} {{ n += 1; {sends} }} }}
}}
invariant small {{ A.1.n <= {depth} }}
"""


def flood(depth, sends):
    return FLOOD.format(depth=depth, sends="; ".join(["send Ping to self"] * sends))


def count_statements(system):
    return sum(len(list(s.walk(action.body))) for action in system.actions)


@pytest.mark.parametrize(
    ("depth", "sends", "faults"), [(2, 5, None), (1, 2, "restart A at most 1")]
)
def test_a_short_chain_is_checked_however_much_it_branches(lowered, checked, depth, sends, faults):
    assert count_statements(lowered(flood(depth, sends), faults)) < 2_000
    assert words(checked(flood(depth, sends), faults)) == {"small": "holds"}


@pytest.mark.parametrize(("depth", "sends", "limit"), [(8, 1, "limit of 8"), (3, 5, "limit of 3")])
def test_a_long_chain_is_an_error_that_names_the_limit(checked, depth, sends, limit):
    report = checked(flood(depth, sends))
    assert words(report) == {"small": "unknown", "no_range_error": "violated"}
    assert f"{limit} nested synchronous" in report.result("no_range_error").trace.render("text")


@pytest.mark.parametrize(("threads", "verdict"), [(1, "unreachable"), (2, "reachable")])
def test_a_thread_that_sends_cannot_receive_the_reply_in_another_branch(checked, threads, verdict):
    text = f"""
    network synchronous
    message Ask
    message Answer
    role Server {{ var asked: bool = false; on Ask {{ asked := true; reply Answer }} }}
    role Client {{
      process w[{threads}] {{ either {{ send Ask to Server.1 }} or {{ receive {{ Answer {{ skip }} }} }} }}
    }}
    reachable asked {{ Server.1.asked }}
    """
    assert words(checked(text))["asked"] == verdict
