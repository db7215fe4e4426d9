"""A `let` keeps its value when what it was computed from changes, also in the analyses of lowering."""

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.analyses.routines import Routines
from tests.support.common import system_of
from tests.support.generator import load_text


def test_a_saved_local_does_not_hide_that_a_deadline_blocks():
    with pytest.raises(Mistakes, match="D521"):
        system_of("""role A {
          timer left: 0..2 = 2
          var done: bool
          deadline finish when not done {
            var k: bool = done; let was = k; k := true
            if was != k { require left == 0 }
            done := true
          }
        }""")


@pytest.mark.parametrize(
    "test",
    [
        "var k: bool = b; let was = k; k := true; if was != k",
        "let m = M(b); b := true; if m != M(b)",
    ],
    ids=["local", "message"],
)
def test_a_send_under_such_a_test_counts_for_the_topology(test):
    job = load_text(f"""message M(v: bool)
        role A {{ var b: bool; action go {{ {test} {{ send M(b) to B }} }} }}
        role B {{ on M(_) {{ }} }}""")
    assert any(routine.sends for routine in Routines(unchosen(job)).all)
