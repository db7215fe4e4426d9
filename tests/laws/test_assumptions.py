"""The constants and the punctual threads that a report states are those of its verdicts."""

import re
from random import Random

import pytest

from tests.support.common import ROOT
from tests.support.laws.assumptions import drop_punctuality, reproduce_constants
from tests.support.laws.subject import Spec, open_subject
from tests.support.specs.components import USES

HOLDER = """role Holder {
  timer lease: 0..2 = 2
  var writing: bool = false
  punctual process { sleep 0; if lease > 0 { writing := true }; writing := false }
}
invariant within_lease { Holder.writing implies Holder.lease > 0 }
reachable writes { Holder.writing }
"""


def apply_law(law, text, files=None):
    with open_subject(Spec("one", text, files or {})) as subject:
        outcomes = list(law(subject, Random(0)))
    assert outcomes
    assert all(outcome.agrees for outcome in outcomes), outcomes


def test_every_standard_component_is_swept():
    texts = (path.read_text() for path in (ROOT / "dsmc/frontend/prelude/std").glob("*.dsm"))
    assert {name for text in texts for name in re.findall(r"(?m)^component (\w+)", text)} == {*USES}


@pytest.mark.not_in_ci("Database", "Queue", "RemoteCall", "Store", "Topic")
@pytest.mark.parametrize("name", USES)
def test_the_printed_constants_give_the_same_system(name):
    for text in {USES[name].replace("BODY", body) for body in ("skip", "await true")}:
        apply_law(reproduce_constants, text)
    apply_law(reproduce_constants, 'import "inner.dsm"', {"inner.dsm": text})


def test_a_late_thread_has_the_runs_of_a_punctual_one():
    apply_law(drop_punctuality, HOLDER)
