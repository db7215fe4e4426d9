"""Partial-order reduction on FIFO networks preserves verdicts and trace lengths."""

from itertools import count

import pytest

from dsmc import Options, check, load
from dsmc.base.frozen import replace
from dsmc.engine.outcome import Limits
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions, at_once
from tests.support.common import is_evening
from tests.support.generator import generate
from tests.support.generator.properties import SAFETY_MIXES

ORDER = at_once(replace(NO_REDUCTIONS, partial_order=True))
OPTIONS = Options(engine="python", minimise=False, limits=Limits(states=20_000))

RING = """
spec ring
network fifo
const N: 2..12 = 5
message Elect(id: 0..N - 1)
message Won(id: 0..N - 1)
role Peer[N] {
  var leader: option<0..N - 1> = none
  on start { send Elect(N - 1 - self.index) to Peer[(self.index + 1) mod N] }
  on Elect(id) {
    if id > N - 1 - self.index { send Elect(id) to Peer[(self.index + 1) mod N] }
    if id == N - 1 - self.index { leader := some(id); send Won(id) to Peer[(self.index + 1) mod N] }
  }
  on Won(id) {
    if leader == none { leader := some(id); send Won(id) to Peer[(self.index + 1) mod N] }
  }
}
quiescent elected { forall p in Peer: p.leader == some(N - 1) }
"""


def compare(path):
    """Return the statistics of the unreduced and the reduced search, unless the first is cut short."""
    job = load(path)[0]
    plain = check(job, replace(OPTIONS, reductions=NO_REDUCTIONS))
    if plain.statistics.stopped or any(r.name == "no_range_error" for r in plain.results):
        return None
    reduced = check(job, replace(OPTIONS, reductions=ORDER))
    found = {r.name: (r.word, r.steps) for r in reduced.results}
    assert all(found[r.name] == (r.word, r.steps) for r in plain.results), path.read_text()
    return plain.statistics, reduced.statistics


@pytest.mark.slow
def test_a_ring_needs_one_interleaving(spec):
    plain, reduced = compare(spec(RING))
    assert (plain.states, reduced.states) == (254, plain.depth)


@pytest.mark.slow
def test_a_strong_partial_order_replaces_dead_messages(spec):
    job = load(spec(RING.replace("= 5", "= 9")))[0]
    found = check(job, replace(OPTIONS, reductions=at_once(Reductions()))).statistics
    assert found.complete
    assert found.states == found.depth


@pytest.mark.slow
def test_a_lost_message_is_still_found(spec):
    _, reduced = compare(spec(RING.replace("= 5", "= 3") + "faults { lose at most 1 }\n"))
    assert "partial order" in reduced.reductions


def draw(seed):
    specs = (generate(f"{seed} {n}", ["pipeline", "notifications"], SAFETY_MIXES) for n in count())
    texts = (spec.text for spec in specs)  # a refinement would need a second file
    return next(text for text in texts if "network fifo" in text and "refines" not in text)


@pytest.mark.slow
@pytest.mark.parametrize("batch", range(4_000 if is_evening() else 1))
def test_random_protocols(spec, batch):
    compared = [compare(spec(draw(5 * batch + n))) for n in range(5)]
    assert batch or any(both and "partial order" in both[1].reductions for both in compared)
