"""A picture says which step erased a value that is read, or when it expired."""

import pytest

from tests.support.explanations import find_trace
from tests.support.pictures.facts import find_falsehoods

VOTER = """
message Ask
role Candidate[2] { on start { send Ask to Voter.1 } }
role Voter {
  volatile voted: bool
  stable votes: 0..2
  on Ask { if not voted { voted := true; votes += 1 } }
}
faults { restart Voter at most 1 between steps }
invariant p { Voter.votes <= 1 }
"""
SESSION = """
message Ask
message Refused
role Client {
  var refused: bool
  on start { send Ask to Server.1 }
  on Refused { refused := true }
}
role Server {
  timer session: 0..2 = 2
  on Ask { if session == 0 { reply Refused } }
}
invariant p { not Client.refused }
"""


@pytest.mark.parametrize(
    ("text", "stated", "false"),
    [
        (VOTER, "reads voted = false (erased in step 3)", "reads voted = false (erased in step 4)"),
        (SESSION, "reads session = 0 (expired at t=2)", "reads session = 0 (expired at t=1)"),
    ],
    ids=["erased", "expired"],
)
def test_the_origin_of_a_value_is_stated(text, stated, false):
    trace = find_trace(text)
    svg = trace.render("svg")
    assert stated in svg
    assert not find_falsehoods(trace, svg)
    assert find_falsehoods(trace, svg.replace(stated, false))
