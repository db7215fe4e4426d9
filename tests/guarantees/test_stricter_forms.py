"""The stricter forms of sagas, sessions and availability, each with a broken and a correct design."""

from typing import NamedTuple

import pytest

from dsmc import Mistakes, Options, Reductions, load
from dsmc.checker.api import check
from dsmc.frontend.compile import compile_job
from tests.support.declared import list_declared
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text


class Design(NamedTuple):
    text: str
    #: The line that exposes its bug.
    stricter: str


def write_saga(code):
    return f"""history s: saga<1..1>
        role Shop {{ process {{ s.begin; {code}; s.end }} }}
        guarantee all_or_compensated(s)"""


SESSIONS = """history h: register<0..2> = 0
var last: 0..2 = 0
role Client[2] {
  proc put(v: 0..2) { atomic { begin h.write(v); last := v; end h.write } }
  proc get(v: 0..2) { atomic { begin h.read; end h.read -> v } }
"""
OVERWRITES = "process { if self == Client.1 { put(1) } else { await last == 1; get(1); put(2); "
RESTARTS = """history h: register<0..1> = 0
role Client {
  stable stored: 0..1 = 0
  var cached: 0..1 = 0
  process {
    if stored == 0 { atomic { begin h.write(1); stored := 1; cached := 1; end h.write } }
    atomic { begin h.read; end h.read -> if FIXED then stored else cached }
  }
}
faults { restart Client at most 1 }
"""
ONCE = "guarantee exactly_once(s)"
DESIGNS = {
    "double refund": Design(
        write_saga(
            "s.step(1); s[self].compensate(1); if FIXED { s.cancel(1) } else { s.compensate(1) }"
        ),
        ONCE,
    ),
    "empty refund": Design(
        write_saga(
            "either { s[self].step(1) } or { skip }; if FIXED { s.cancel(1) } else { s.compensate(1) }"
        ),
        ONCE,
    ),
    "own write": Design(
        SESSIONS + OVERWRITES + "get(if FIXED then 2 else 1) } } }\nguarantee read_your_writes(h)",
        "guarantee read_your_writes(h, real_time)",
    ),
    "skewed clock": Design(
        SESSIONS
        + """process {
          if self == Client.1 { put(1) } else { await last == 1; put(2); get(if FIXED then 2 else 1) }
        } }
        guarantee read_your_writes(h)""",
        "guarantee read_your_writes(h, real_time)",
    ),
    "half a saga": Design(
        """history s: saga<1..2>
        role Shop { process { s.begin; s.step(1); if FIXED { s.step(2); s.end } } }
        guarantee exactly_once(s)""",
        "guarantee all_or_compensated(s)",
    ),
    "earlier read": Design(
        SESSIONS
        + OVERWRITES
        + """} } }
        role Reader { process {
          await last == 2
          begin h.read; end h.read -> 2
          begin h.read; end h.read -> if FIXED then 2 else 1
        } }
        guarantee monotonic_reads(h)""",
        "guarantee monotonic_reads(h, real_time)",
    ),
    "lost session": Design(
        RESTARTS + "guarantee read_your_writes(h)", "guarantee read_your_writes(h, recovered)"
    ),
    "lost order": Design(
        RESTARTS + "guarantee sequential(h)", "guarantee sequential(h, recovered)"
    ),
    "other update": Design(
        """history c: replicas<1..2, 0..2>
        role Site { process { c.request; c.request; c.apply(1); if FIXED { c.apply(2) } } }
        guarantee available(c)""",
        "guarantee available(c, each)",
    ),
}


@pytest.mark.not_in_ci(
    but=[
        "double refund-False",
        "empty refund-False",
        "half a saga-True",
        "lost session-False",
        "skewed clock-False",
    ]
)
@pytest.mark.parametrize("is_fixed", [False, True])
@pytest.mark.parametrize("name", DESIGNS)
def test_only_a_broken_design_gets_a_line_that_exposes_it(spec, name, is_fixed):
    text, stricter = DESIGNS[name]
    text = f"const FIXED = {str(is_fixed).lower()}\n{text}\n"
    results = list_declared(check(*load(spec(text))))
    assert {result.word for result in results} == {"holds"}
    assert not any(result.excuse_doubt for result in results)
    lines = [excuse.statement for result in results for excuse in result.excuses]
    is_reading = "real_time" not in stricter  # correct designs violate that, so it must be stated
    assert lines == ([stricter] if is_reading and not is_fixed else [])

    text += stricter
    results = check(*load(spec(text)), Options(reductions=Reductions(after=0))).results
    assert {result.word for result in results} - {"holds"} == (set() if is_fixed else {"violated"})

    with open_text(text) as sample:
        outcome = compare(sample, 5000)
    assert not outcome.skipped
    assert not outcome.differences


@pytest.mark.parametrize(
    ("code", "name", "expected"),
    [
        ("c.request; loop { c.request; c.apply(1) }", "available_each", "holds"),
        ("loop { c.request }", "no_range_error", "violated"),
    ],
)
def test_endless_requests(spec, code, name, expected):
    text = f"""history c: replicas<1..2, 0..2>
        role Site {{ process {{ {code} }} }}
        guarantee available(c, each)"""
    assert check(*load(spec(text))).result(name).word == expected


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("history c: replicas<bool, bool>\nguarantee available(c, each)", "needs the requests"),
        ("history s: saga<0..1000000000>", "step type of a saga"),
        ("history s: saga<1..1>\nguarantee exactly_once(s, recovered)", "recovered"),
        ("history h: register<bool>\nguarantee pram(h, real_time)", "real_time"),
    ],
)
def test_a_form_without_a_meaning_is_rejected(spec, text, message):
    with pytest.raises(Mistakes, match=message):
        compile_job(*load(spec(text)))
