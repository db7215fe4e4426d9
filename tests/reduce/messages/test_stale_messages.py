"""Stale messages that are dead although they are refused, or their receiver can restart or ignores them."""

from collections import Counter

import pytest

from dsmc.backends.python.machine import PythonMachine
from tests.support.common import is_many_profile, system_of
from tests.support.rewritten import PROTOCOL, compare, compare_shape, reduce_whole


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


def numbered(late="skip", loop="for i in 1..2", arm="if id == i", rest=""):
    return f"""spec numbered
message Ask(id: 1..2)
message Answer(id: 1..2)
role Server[2] {{ on Ask(id) {{ reply Answer(id) }} }}
role Client {{
  stable shown: 0..2 = 0
  process {{
    var seen: 0..2 = 0
    {loop} {{
      var is_done = false
      broadcast Ask(i) to Server
      while not is_done {{ receive {{ Answer(id) {{ {arm} {{ is_done := true }} else {{ {late} }} }} }} }}
    }}
    shown := max(shown, seen)
  }}
}}
invariant unseen {{ Client.1.shown != 1 }}
quiescent never {{ false }}
{rest}
"""


def is_first_answer_discarded(part):
    """Is no answer to the first request ever in flight together with the second request?"""
    machine = PythonMachine(part.system)
    channels = {part.system.variable(name).subject: name for name in part.system.channels}
    states = machine.initial()[0]
    for state in states:
        values = machine.decode(state)
        answers, requests = ({m[-1] for m in values[channels[kind]]} for kind in ("Answer", "Ask"))
        if 1 in answers and 2 in requests:
            return False
        states += {step.target for step in machine.steps_from(state)} - {None, *states}
    return True


@pytest.mark.not_in_ci(but=["ignored", "may stop", "range error", "read later", "watched point"])
@pytest.mark.parametrize(
    ("text", "is_discarded"),
    [
        pytest.param(numbered(), True, id="ignored"),
        pytest.param(numbered(rest="faults { crash Client at most 1 }"), True, id="may crash"),
        pytest.param(numbered("seen := id"), False, id="read later"),
        pytest.param(numbered("shown := 1; shown := 0"), False, id="observed"),
        pytest.param(numbered("assert id > i"), False, id="assertion"),
        pytest.param(numbered("var n: 2..2 = id + i - 2"), False, id="range error"),
        pytest.param(numbered("await shown == 2"), False, id="blocks"),
        pytest.param(numbered("stop"), False, id="stops"),
        pytest.param(numbered("either { skip } or { stop }"), False, id="may stop"),
        pytest.param(
            numbered("here: skip", rest="reachable r { Client.1.at(here) }"),
            False,
            id="watched point",
        ),
        pytest.param(numbered(arm="if id <= i"), False, id="accepted"),
        pytest.param(numbered(loop="for i in [1, 2, 1]"), False, id="number reused"),
        pytest.param(
            numbered(rest="faults { restart Client at most 1 }"), False, id="starts again"
        ),
    ],
)
def test_stale_answers(text, is_discarded):
    system = system_of(text)
    part = reduce_whole(system, PROTOCOL)
    counts = compare(system, part=part)
    assert counts["unreplayed"] == counts["spurious"] == 0
    assert is_first_answer_discarded(part) == is_discarded


def test_a_request_number_may_overflow():
    text = """spec overflowing
message Ask(id: 0..2)
message Answer(id: 0..2)
role Server[2] { on Ask(id) { reply Answer(id) } }
role Client {
  var rid: 0..2 = 0
  process {
    loop {
      rid += 1
      broadcast Ask(rid) to Server
      var heard = false
      while not heard { receive { Answer(id) { if id == rid { heard := true } } } }
    }
  }
}
invariant small { Client.1.rid <= 2 }
"""
    counts = compare(system_of(text))
    assert counts["smaller"]
    assert counts["unreplayed"] == counts["spurious"] == 0


def test_replay_takes_a_stale_answer_from_its_queue():
    counts = compare(system_of(numbered(rest="network fifo")))
    assert all(counts[key] for key in ("detours", "smaller", "replayed"))
    assert counts["unreplayed"] == counts["spurious"] == 0


@pytest.mark.not_in_ci("numbered", "saved rounds")
@pytest.mark.parametrize("batch", range(500 if is_many_profile() else 1))
@pytest.mark.parametrize(
    ("shape", "applied"),
    [("nacks", "rejections"), ("saved rounds", "dead"), ("numbered", "detours")],
)
def test_random_protocols(shape, applied, batch):
    counts = sum((compare_shape(10 * batch + n, shape) for n in range(10)), Counter())
    assert batch or counts[applied]
