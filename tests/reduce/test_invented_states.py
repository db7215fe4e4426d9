"""A state that only an over-approximation has is no witness, and keeps no property from being vacuous."""

import pytest

from dsmc import Options
from dsmc.checker.api import check
from dsmc.reduce.plan import at_once, only
from tests.support.common import words
from tests.support.generator import load_text

#: An unsent rejection can raise the term of a node that has not asked.
REJECTIONS = """spec rejections
message Ask(t: 0..2)
message Stale(t: 0..2)
role A[2] {
  var term: 0..2 = 0
  var asked: bool
  action go when not asked and term == 0 { term := 1; asked := true; send Ask(1) to B.1 }
  on Stale(t) when t > term { term := t }
}
role B {
  stable term: 0..2 = 0
  action bump when term == 0 { term := 2 }
  on Ask(t) { if t < term { reply Stale(term) } else { term := t } }
}
"""
UNASKED = "exists a in A: a.term > 0 and not a.asked"
#: The channel is unbounded, and its abstraction also duplicates the only message of `C`.
MERGED = """spec merged
message Ping
role A { timeout again { send Ping to B.1 } }
role C { start { send Ping to B.1 } }
role B {
  var n: 0..2 = 0
  on Ping from C { n := min(2, n + 1) }
  on Ping from A { skip }
}
"""
UNSTORED = at_once(only("rejections"))


def decide(text, reductions=UNSTORED):
    return check(load_text(text), Options(reductions=reductions, engine="python", strict=True))


def test_a_witness_needs_a_real_run():
    assert words(decide(f"{REJECTIONS}reachable p {{ {UNASKED} }}")) == {"p": "unreachable"}


@pytest.mark.parametrize(("antecedent", "unmet"), [(UNASKED, [False]), ("A.1.term == 2", [])])
def test_an_antecedent_needs_a_real_run(antecedent, unmet):
    report = decide(f"{REJECTIONS}invariant p {{ ({antecedent}) implies B.1.term > 0 }}")
    assert "rejections" in report.statistics.applied
    assert [surprise.unknown for surprise in report.surprises] == unmet


@pytest.mark.parametrize(("count", "unmet"), [(2, [True]), (1, [])])
def test_an_antecedent_that_only_an_abstraction_reaches_is_unknown(count, unmet):
    report = decide(f"{MERGED}invariant p {{ B.1.n == {count} implies B.1.n > 0 }}", only())
    assert words(report) == {"p": "holds"}
    assert [surprise.unknown for surprise in report.surprises] == unmet
