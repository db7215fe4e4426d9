"""Replies that are received in the step that sends them, against the unreduced search."""

from collections import Counter
from itertools import count
from random import Random

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import compile_job
from dsmc.reduce.protocol.local import find_processes
from dsmc.reduce.protocol.network import Network
from tests.support.common import TooLarge, is_many_profile, system_of
from tests.support.generator import draw_draft, load_text
from tests.support.generator.shapes.calls import write_requests
from tests.support.rewritten import PROTOCOL, compare

PROPERTIES = (
    "invariant low { exists c in Client: c.shown < 2 }",
    "reachable seen { exists c in Client, s in Server: c.shown > s.value }",
    "quiescent shown { forall c in Client: c.shown > 0 }",
)
CALL = "send Ask to Server.1; receive { Value(n) { got := n } }"


def calls(
    client=f"{CALL}; {CALL}", server="on Ask { value := 1 - value; reply Value(value) }", rest=""
):
    return f"""spec calls
message Ask
message Value(n: 0..1)
role Server {{
  stable value: 0..1 = 0
  {server}
}}
role Client[2] {{
  var got: 0..1 = 0
  stable shown: 0..2 = 0
  process {{ {client}; shown := got + 1 }}
}}
invariant differ {{ exists c in Client: c.shown != 2 }}
{rest}
"""


def merges_replies(system):
    return any(process.receipts for process in find_processes(Network(system)))


@pytest.mark.parametrize(
    "text",
    [
        pytest.param(calls(), id="two calls"),
        pytest.param(calls(f"for i in 1..2 {{ {CALL} }}"), id="loop"),
        pytest.param(calls(rest="network fifo"), id="fifo"),
        pytest.param(calls(rest="faults { restart Server at most 1 }"), id="server restarts"),
        pytest.param(
            calls("send Ask to Server.1; receive { Value(0) { stop } Value(n) { got := n } }"),
            id="two arms",
        ),
    ],
)
def test_the_only_reply_is_received_at_once(text):
    system = system_of(text)
    counts = compare(system)
    assert merges_replies(system)
    assert counts["smaller"]
    assert counts["inexact"] == counts["unreplayed"] == counts["spurious"] == 0


@pytest.mark.parametrize(
    "text",
    [
        pytest.param(calls(f"send Ask to Server.1; {CALL}"), id="two requests"),
        pytest.param(calls(server="on Ask { reply Value(0); reply Value(1) }"), id="two replies"),
        pytest.param(calls(server="on Ask { broadcast Value(1) to Client }"), id="to others"),
        pytest.param(
            calls(
                "for i in 1..2 { send Ask to Server.1; receive { Value(n) { got := n } timeout { skip } } }"
            ),
            id="timeout",
        ),
        pytest.param(
            calls(server="start { broadcast Value(1) to Client }\non Ask { reply Value(0) }"),
            id="unasked",
        ),
        pytest.param(calls(CALL, rest="faults { duplicate at most 1 }"), id="duplicate"),
        pytest.param(calls(CALL, rest="faults { lose at most 1 }"), id="loss and deadlock"),
        pytest.param(calls(CALL, rest="faults { crash Client at most 1 }"), id="client crashes"),
    ],
)
def test_a_reply_with_a_competitor_waits(text):
    assert not merges_replies(system_of(text))


def test_random_calls(record_property):
    counts, wanted = Counter(), 300 if is_many_profile() else 5
    for seed in count():
        rng = Random(seed)
        text = draw_draft(rng, "requests").text if seed % 4 == 0 else write_requests(rng)
        text += rng.choice(PROPERTIES)
        try:
            system = compile_job(load_text(text))
        except Mistakes:
            continue
        if not merges_replies(system):
            counts["declined"] += 1
            continue
        try:
            counts += compare(
                system,
                replace(PROTOCOL, dead_values=seed % 7 == 0, dead_messages=seed % 9 == 0),
                limit=600,
            )
        except TooLarge:
            continue
        except AssertionError as error:
            error.add_note(f"seed {seed}:\n{text}")
            raise
        if counts["compared"] >= wanted:
            break
    record_property("counts", dict(counts))
    assert counts["replayed"] > 10 * counts["unreplayed"]
