"""Safety on FIFO links is first tried on the unordered network."""

import pytest

from tests.support.common import words
from tests.support.fuzz.compare import Comparison, Way

SPEC = """spec s
network fifo
message Vote
message Done
role S[2] { var voted: bool
  action vote when not voted { voted := true; send Vote to C.1; send Done to C.1 } }
role C { var won: bool; var done: set<S>
  on 2 of Vote { won := true }
  on Done from p { done += p } }
"""
SAFE = "invariant safe { C.1.won implies forall p in S: p.voted }\n"


@pytest.mark.parametrize(
    ("properties", "expected", "is_unordered"),
    [
        (SAFE, {"safe": "holds"}, True),
        (SAFE + "quiescent lost { not C.1.won }", {"safe": "holds", "lost": "violated"}, True),
        ("invariant ordered { C.1.done == S implies C.1.won }", {"ordered": "holds"}, False),
        ("invariant lost { not C.1.won }", {"lost": "violated"}, False),
    ],
)
def test_only_proofs_carry_over(properties, expected, is_unordered):
    report = Comparison(SPEC + properties).compare(Way("reduced", ("unordered",)))
    assert words(report) == expected
    assert any(entry.variant == "unordered network" for entry in report.attempts)
    assert any("unordered network" in note for note in report.notes) == is_unordered
