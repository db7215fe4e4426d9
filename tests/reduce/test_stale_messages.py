"""Stale requests that are dead although they are refused, or although their receiver can restart."""

from collections import Counter

import pytest

from tests.support.common import is_evening, system_of
from tests.support.rewritten import compare, compare_shape


def refusals(handler, rest=""):
    return f"""spec refusals
message Req(r: 1..2)
message Ack
message Nack(r: 1..2)
role S {{
  var seen: 0..2 = 0
  on Req(r) {{ if r > seen {{ seen := r; reply Ack }} else {{ reply Nack(r) }} }}
}}
role C[2] {{
  var stopped: bool = false
  var served: bool = false
  start {{ send Req(self.index + 1) to S.1 }}
  on Ack when not stopped {{ served := true }}
  on Nack(r) {handler}
}}
invariant one {{ not (C.1.served and C.2.served) }}
{rest}
"""


@pytest.mark.parametrize(
    ("text", "is_unstored"),
    [
        pytest.param(refusals("{ stopped := true }"), True, id="gives up"),
        pytest.param(refusals("{ if r == 1 { stopped := true } }"), True, id="reads a field"),
        pytest.param(refusals("{ stopped := not stopped }"), False, id="resumes"),
        pytest.param(
            refusals("{ stopped := true }", "reachable r { C.2.stopped }"), False, id="observed"
        ),
    ],
)
def test_refusals_without_a_counter(text, is_unstored):
    counts = compare(system_of(text))
    assert counts["rejections"] == is_unstored
    assert counts["inexact"] == counts["unreplayed"] == counts["spurious"] == 0


@pytest.mark.parametrize(
    ("on_answer", "is_unstored"),
    [("waiting := false", False), ("if ok { waiting := false }", True)],
)
def test_a_refusal_that_permits_another_request_is_stored(on_answer, is_unstored):
    text = f"""spec retries
message Ask(term: 0..2)
message Answer(term: 0..2, ok: bool)
role Client {{
  var term: 0..2 = 1
  var waiting: bool = false
  action ask when not waiting {{ waiting := true; send Ask(term) to Server.1 }}
  on Answer(t, ok) {{ term := max(term, t); {on_answer} }}
}}
role Server {{
  var term: 0..2 = 0
  action advance when term < 2 {{ term += 1 }}
  on Ask(t) {{ if t < term {{ reply Answer(term, false) }} else {{ term := t; reply Answer(term, true) }} }}
}}
invariant behind {{ Client.1.term <= max(1, Server.1.term) }}
"""
    assert compare(system_of(text))["rejections"] == is_unstored


def epochs(variables, update, members=""):
    return f"""spec epochs
message Set(e: 1..2)
role A {{ start {{ send Set(2) to B.1; send Set(1) to B.1 }} }}
role B {{
  {variables}
  ghost last: 0..2 = 0
  on Set(e) when e > epoch {{ {update}; last := e }}
  {members}
}}
invariant small {{ B.1.last <= 2 }}
faults {{ restart B }}
"""


SAVED = "volatile epoch: 0..2 = 0\nstable saved: 0..2 = 0"


@pytest.mark.parametrize(
    ("text", "discards"),
    [
        pytest.param(
            epochs(SAVED, "saved := e; epoch := e", "on restart { epoch := saved }"),
            True,
            id="restored",
        ),
        pytest.param(epochs(SAVED, "saved := e; epoch := e"), False, id="not restored"),
        pytest.param(epochs("buffered epoch: 0..2 = 0", "epoch := e; sync"), True, id="synced"),
    ],
)
def test_durable_copies(text, discards):
    counts = compare(system_of(text))
    assert counts["smaller"] == discards
    assert not counts["inexact"]


@pytest.mark.slow
@pytest.mark.parametrize("batch", range(500 if is_evening() else 1))
@pytest.mark.parametrize(("shape", "applied"), [("nacks", "rejections"), ("saved rounds", "dead")])
def test_random_protocols(shape, applied, batch):
    counts = sum((compare_shape(10 * batch + n, shape) for n in range(10)), Counter())
    assert batch or counts[applied]
