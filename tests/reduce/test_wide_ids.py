"""A 32-bit type for an id or a term keeps the reductions that a small type has."""

import pytest

from dsmc import Options, load
from dsmc.checker.api import check
from dsmc.reduce.plan import NO_REDUCTIONS, at_once, only
from tests.support.common import words

REQUESTS = """message Ask(id: Id)
message Answer(id: Id)
role Client {
  var last: Id = FIRST
  var answers: 0..4 = 0
  timeout ask when last < FIRST + 4 { last += 1; send Ask(last) to Server }
  on Answer(id) { if id == last { answers += 1 } }
}
role Server {
  var served: 0..4 = 0
  on Ask(id) { served += 1; reply Answer(id) }
}
invariant behind { Client.answers <= Server.served }
invariant close { Server.served < Client.answers + 4 }
"""
TERMS = """message Ask(term: Id)
message Nack(term: Id)
role Server {
  var seen: Id = FIRST
  on Ask(term) { if term > seen { seen := term } else { reply Nack(seen) } }
}
role Client {
  var term: Id = FIRST
  var stopped: bool = false
  action ask when term < 2 and not stopped { term += 1; send Ask(term) to Server }
  on Nack(later) when later >= term { stopped := true }
}
invariant behind { Client.stopped implies Server.seen >= Client.term }
"""


@pytest.mark.not_in_ci("high numbers", "requests")
@pytest.mark.parametrize(
    ("text", "switch", "first"),
    [
        (REQUESTS, "abandoned_requests", 0),
        (REQUESTS, "abandoned_requests", 3_000_000_000),
        (TERMS, "rejections", 0),
    ],
    ids=["requests", "high numbers", "terms"],
)
def test_the_width_of_an_id_does_not_matter(spec, text, switch, first):
    def run(ids, reductions):
        (job,) = load(spec(f"const FIRST = {first}\ntype Id = {ids}\n{text}"))
        return check(job, Options(reductions=reductions, engine="python", audit_length=4))

    reduced = at_once(only(switch))
    narrow, wide = run("FIRST..FIRST + 7", reduced), run("0..2**32 - 1", reduced)
    assert switch in wide.statistics.applied
    assert wide.statistics.states == narrow.statistics.states
    assert words(wide) == words(run("0..2**32 - 1", NO_REDUCTIONS))
