"""A cache never changes a result. `make fuzz` tries other commands and specs."""

from tests.support.laws.caching import compare_pairs
from tests.support.laws.law import AGREES
from tests.support.laws.subject import Spec, open_subject

PUT = """
## A client resends a write until it is answered, and then does the same with a read.
spec put
message Write
message Written
message Read
message Value(value: 0..1)
enum Phase { writing, reading, done }
history reg: register<0..1> = 0
role Server {
  stable value: 0..1 = 0
  on Write { value := 1; reply Written }
  on Read { reply Value(value) }
}
role Client {
  var phase: Phase = writing
  on start { begin reg.write(1) }
  timeout retry when phase != done {
    if phase == writing { send Write to Server } else { send Read to Server }
  }
  on Written { if phase == writing { phase := reading; end reg.write; begin reg.read } }
  on Value(v) { if phase == reading { phase := done; end reg.read -> v } }
}
faults { lose at most 1; restart Server at most 1 }
guarantee linearizable(reg)
model ci { expect all hold }
"""


def test_a_run_with_an_observer_is_replayed_in_another_process():
    """The channels are unbounded, so the cache has the run along which they grow."""
    pairs = [("check", "check"), ("test --strict", "check")]
    with open_subject(Spec("put", PUT)) as subject:
        assert list(compare_pairs(subject, pairs)) == [AGREES, AGREES]
