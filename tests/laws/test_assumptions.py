"""The constants and the punctual threads that a report states are those of its verdicts."""

import re
from random import Random

import pytest

from dsmc.checker.details.configuration import evaluate_configuration
from dsmc.frontend.syntax import ast
from tests.support.common import ROOT
from tests.support.laws.assumptions import (
    FAILURES,
    declare_punctuality,
    reproduce_constants,
    vary_budgets,
    write_failure,
)
from tests.support.laws.subject import Spec, open_subject
from tests.support.meaning.compare import compare
from tests.support.meaning.rewrites import find_nodes
from tests.support.meaning.sample import open_text
from tests.support.specs.components import USES

HOLDER = """role Holder {
  timer lease: 0..2 = 2
  var writing: bool = false
  process { sleep 0; if lease > 0 { writing := true }; writing := false }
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
    apply_law(reproduce_constants, 'import "inner.dsm" as inner', {"inner.dsm": text})


@pytest.mark.not_in_ci(but=["RemoteCall"])
@pytest.mark.parametrize("name", ["RemoteCall", "Queue", "Topic", "Database", "Store"])
def test_no_budget_of_a_standard_component_changes_punctuality(name):
    body = "try { seen := true } catch { sleep 1 }"
    apply_law(vary_budgets, "var seen: bool\n" + USES[name].replace("BODY", body))


@pytest.mark.parametrize("failure", FAILURES)
def test_a_wait_after_a_fault_counts_with_any_budget(failure):
    with open_subject(Spec("one", "role A { timer t: 0..1 = 1 }")) as subject:
        text = write_failure(subject.text, find_nodes(subject.syntax, ast.Role)[0], failure)
        for budget in (0, 1):
            job = subject.load(text, constants=[f"law_link.DROPS={budget}"])
            assert evaluate_configuration(job).punctual == (("A", "law_user"),)
    with open_text(text) as job:
        assert compare(job).agrees


def test_a_declaration_can_replace_the_inference():
    apply_law(declare_punctuality, HOLDER)
