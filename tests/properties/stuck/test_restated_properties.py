"""In a design that never rests, a `quiescent` property is vacuous only if its premise is never true."""

import pytest

from dsmc import Options, load
from dsmc.checker.api import check
from dsmc.checker.results import Vacuous
from dsmc.reduce.plan import Reductions, at_once

WORKERS = """role W[2] {
  var beat: bool = false
  var asked: bool = false
  var n: 0..3 = 0
  timeout heartbeat { beat := not beat }
  action ask when not asked { asked := true }
  timeout work when asked and n < 2 { n += 1 }
}
quiescent done { forall w in W: (w.asked implies w.n == 2) }
"""
RESENDS = """message Value
role Leader {
  var asked: bool = false
  var beat: bool = false
  var n: 0..3 = 0
  action ask when not asked { asked := true }
  timeout repeat when asked { send Value to Follower }
  timeout heartbeat { beat := not beat; n := 1 }
}
role Follower {
  var has: bool = false
  on Value { has := true }
}
quiescent done { Leader.asked implies Follower.has }
"""
#: With reductions, the main search cannot tell that it never rests. Only the review of its premise does.
PINGS = """message Ping
role A {
  var asked: bool = false
  var n: 0..3 = 0
  action ask when not asked { asked := true }
  timeout serve when asked and n == 0 { n := 1 }
  timeout beat { send Ping to B }
}
role B { on Ping { skip } }
quiescent done { A.asked implies A.n == 1 }
"""
REDUCED = Options(threads=1, reductions=at_once(Reductions()))
#: A design, and the options under which a later review tests its premise again.
CASES = {
    "reductions": (WORKERS, REDUCED),
    "strict": (WORKERS, Options(threads=1, strict=True)),
    "resends": (RESENDS, Options(threads=1)),
    "pings": (PINGS, REDUCED),
}


@pytest.mark.parametrize("name", CASES)
def test_a_premise_that_is_reached(spec, name):
    text, options = CASES[name]
    report = check(*load(spec(text)), options)
    assert report.result("done").word == "holds"
    assert [result.vacuous for result in (*report.results, *report.readings)] == [Vacuous.NO] * 2
    assert not report.surprises


@pytest.mark.parametrize("name", CASES)
def test_a_premise_that_is_never_true_is_vacuous(spec, name):
    text, options = CASES[name]
    report = check(*load(spec(text.replace(".asked implies", ".n == 3 implies"))), options)
    vacuity = report.result("done").vacuity
    assert vacuity.whole
    assert "n == 3" in vacuity.text
    assert report.surprises
