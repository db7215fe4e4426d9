"""A cache never changes a result. `make fuzz` tries other commands and specs."""

import pytest

from tests.support.laws import corpus
from tests.support.laws.caching import EDITS, FIRST_VIOLATION, Step, compare_sequence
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
    steps = [Step("test"), Step("check"), Step("check")]
    with open_subject(Spec("put", PUT)) as subject:
        assert list(compare_sequence(subject, steps)) == [AGREES, AGREES]


KNOWN_BUG = ("expect deep violated",)
STOPS_EARLY = (*KNOWN_BUG, FIRST_VIOLATION)


@pytest.mark.parametrize(
    "steps",
    [
        [Step("test", model=KNOWN_BUG), Step("test", model=STOPS_EARLY)],
        [Step("check", model=KNOWN_BUG), Step("check --first", model=KNOWN_BUG)],
        [Step("test", model=KNOWN_BUG), Step("test", EDITS[-1], STOPS_EARLY)],
    ],
    ids=["a line of the model", "a flag", "an edit of the spec"],
)
def test_a_full_check_does_not_answer_one_that_ends_at_the_first_violation(steps):
    (spec,) = corpus.list_small_specs("disagreements/cache_first_violation")
    with open_subject(spec) as subject:
        assert list(compare_sequence(subject, steps)) == [AGREES]
