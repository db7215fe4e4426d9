"""Temporal properties get the same verdicts with and without reductions."""

import pytest

from bench.designs.ladder.cases import SPECS
from dsmc import Options, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.engine.outcome import Limits
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions, at_once
from tests.support.common import words

STATIC = at_once(Reductions(nonblocking=False, quiescence=False))
OPTIONS = Options(
    engine="c", compiler="tcc", threads=1, minimise=False, limits=Limits(states=5_000)
)


def run(path, reductions=STATIC, properties=("p",)):
    return check(load(path)[0], replace(OPTIONS, reductions=reductions, properties=properties))


LOCK = """spec mutex
var held: bool = false
role P[4] {{
  var inside: bool = false
  {} action enter when not held {{ held := true; inside := true }}
  fair action leave when inside {{ held := false; inside := false }}
}}
ltl p {{ forall q in P: always eventually q.inside }}
"""


@pytest.mark.parametrize(("fairness", "verdict"), [("fair", "violated"), ("strong fair", "holds")])
def test_a_property_of_each_node_keeps_the_others_symmetric(spec, fairness, verdict):
    report = run(spec(LOCK.format(fairness)))
    assert words(report)["p"] == verdict
    assert report.statistics.states == 3


def test_fairness_follows_a_node_through_permutations(spec):
    """The quotient has one state, in which the representative's `finish` looks always enabled."""
    text = """spec token
    var done: bool = false
    var holder: option<P> = none
    role P[3] {
      fair action grab when holder != some(self) { holder := some(self) }
      fair action finish when holder == some(self) { done := true }
    }
    eventually p { done }
    """
    report = run(spec(text))
    assert words(report)["p"] == "violated"
    assert "symmetry of P" in report.statistics.reductions


@pytest.mark.parametrize("reduction", ["slices", "dead_values"])
def test_a_hidden_change_satisfies_fairness(spec, reduction):
    text = """spec idle
    var done: bool = false
    var noise: bool = false
    fair action work when not done { either { done := true } or { noise := not noise } }
    eventually p { done }
    """
    report = run(spec(text), at_once(replace(NO_REDUCTIONS, **{reduction: True})))
    assert words(report)["p"] == "violated"
    assert report.statistics.states == 2


STARVED = """spec starved
message Job(real: bool)
role Worker {{
  var done: bool = false
  start {{ send Job(true) to self; send Job(false) to self }}
  on Job(real) {{ if real {{ done := true }} }}
  {}
}}
eventually p {{ forall w in Worker: w.done }}
"""


def test_finitely_many_dead_messages_starve_nothing(spec):
    report = run(spec(STARVED.format("")))
    assert words(report)["p"] == "holds"
    assert report.statistics.states == 2


@pytest.mark.not_in_ci("sent")
@pytest.mark.parametrize(
    "text",
    [
        STARVED.format("action noise { send Job(false) to self }"),
        STARVED.format("") + "faults { duplicate }\n",
    ],
    ids=["sent", "duplicated"],
)
def test_endless_dead_messages_keep_the_verdict(spec, text):
    assert words(run(spec(text)))["p"] == words(run(spec(text), NO_REDUCTIONS))["p"]


def test_a_message_that_blocks_its_queue_stays(spec):
    text = """spec blocked
    network fifo
    message Job(real: bool)
    role Worker {
      var done: bool = false
      start { send Job(false) to self; send Job(true) to self }
      on Job(real) when real { done := true }
    }
    eventually p { forall w in Worker: w.done }
    """
    assert words(run(spec(text)))["p"] == "violated"


@pytest.mark.not_in_ci("cap", "saga", "two_phase_commit-decided-lose at most 1")
@pytest.mark.parametrize(
    ("name", "prop", "old", "new"),
    [
        ("two_phase_commit", "decided", "lose at most 1", "lose at most 2"),
        ("two_phase_commit", "decided", "restart Coordinator", "crash Coordinator"),
        ("saga", "ended", "on restart { call() }", ""),
        ("cap", "available_majority", "quorum of Has", "3 of Has"),
    ],
)
def test_a_broken_protocol_gets_its_lasso_from_the_reduced_system(spec, name, prop, old, new):
    text = SPECS[name].read_text().replace(old, new)
    options = replace(OPTIONS, reductions=STATIC, properties=(prop,), limits=Limits())
    report = check(load(spec(text))[0], options)
    assert words(report)[prop] == "violated"
    assert "dead messages" in report.statistics.reductions


@pytest.mark.usefixtures("second_worker")
def test_threads_build_the_same_graph(spec):
    text = """spec dials
    role P[4] { var n: 0..14; fair action turn { n := (n + 1) mod 15 } }
    always eventually p { exists q in P: q.n == 0 }
    """
    job, limits = load(spec(text))[0], Limits(states=100_000)
    options = replace(OPTIONS, reductions=STATIC, limits=limits, compiler="")
    alone, together = (check(job, replace(options, threads=n)) for n in (1, 3))
    assert together.statistics.states == 3_060  # several rounds for each thread
    assert words(alone) == words(together) == {"p": "holds"}
    assert alone.notes == together.notes
    assert any(" steps in C" in note for note in together.notes)
