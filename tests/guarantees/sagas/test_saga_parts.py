"""One clause of a saga's guarantee, or one of its services, can be checked alone."""

import pytest
from click.testing import CliRunner

from dsmc import Mistakes
from dsmc.cli import main
from dsmc.histories.declarations.clauses import SAGA_CLAUSES
from dsmc.ir.history import SAGA_CLAUSE_WORDS
from tests.support.common import words

SAGA = """history s: saga<1..2>
role Order {{ process {{ s[self].begin
  either {{ s[self].step(1); s[self].step(2); s[self].end }} or {{ {flaw} }} }} }}
guarantee all_or_compensated(s{words})
"""
#: A way to fail that violates only one clause.
FLAWS = {
    "effects": "s[self].step(1); s[self].step(1); s[self].step(2); s[self].end",
    "outcome": "s[self].step(1); s[self].end",
    "order": "s[self].step(1); s[self].step(2); s[self].compensate(1); s[self].compensate(2); s[self].end",
    "termination": "s[self].step(1)",
}


def test_every_clause_has_a_word():
    assert tuple(clause.name for clause in SAGA_CLAUSES) == SAGA_CLAUSE_WORDS


@pytest.mark.parametrize("flawed", FLAWS)
@pytest.mark.parametrize("clause", FLAWS)
def test_a_stated_clause_judges_only_its_own_flaw(checked, flawed, clause):
    verdicts = words(checked(SAGA.format(flaw=FLAWS[flawed], words=f", {clause}")))
    assert verdicts[f"all_or_compensated_{clause}"] == ("violated" if flawed == clause else "holds")
    assert "all_or_compensated_at_rest" not in verdicts


@pytest.mark.parametrize(
    ("name", "code"),
    [
        ("all_or_compensated_effects", 0),
        ("all_or_compensated_termination", 1),
        ("all_or_compensated", 1),
    ],
)
def test_a_clause_can_be_selected(spec, name, code):
    path = spec(SAGA.format(flaw=FLAWS["termination"], words=""))
    result = CliRunner().invoke(main, ["check", str(path), "-p", name])
    assert result.exit_code == code, result.output
    assert f"  {name} " in result.output


def test_the_clause_on_order_contradicts_any_order(lowered):
    with pytest.raises(Mistakes, match="allows what the clause `order` forbids"):
        lowered(SAGA.format(flaw="skip", words=", order, any_order"))


SERVICE = """history s: saga<1..1>
role Order { on start { s.end } }
role Bank { var paid: bool = false
  on start { paid := true; s.step(1) } }
quiescent charged { Bank.paid }
"""


def test_a_saga_that_no_guarantee_reads_demands_nothing(explained, lowered):
    report = explained(SERVICE)
    assert (words(report)["charged"], report.warnings) == ("holds", ())
    with pytest.raises(Mistakes, match="D641"):
        lowered(SERVICE + "guarantee all_or_compensated(s)")


GUARDED = """history s: saga<1..1>
const LEAST = 2
ghost recorded: bool = false
role Order {{
  var seen: 0..2 = 0
  start {{ s[self].begin }}
  timeout write when seen < 2 {{ seen += 1; {code}; if seen == 2 {{ s[self].end }} }}
}}
guarantee all_or_compensated(s)
"""


def test_a_ghost_may_decide_whether_an_event_is_recorded(checked):
    code = "if not recorded { recorded := true; s[self].step(1) }"
    assert words(checked(GUARDED.format(code=code)))["all_or_compensated"] == "holds"


def test_it_may_not_decide_anything_beside_the_event(lowered):
    with pytest.raises(Mistakes, match="D502"):
        lowered(GUARDED.format(code="if not recorded { s[self].step(1); seen := 2 }"))


def test_the_condition_of_an_event_sees_a_misconfigured_constant(checked):
    text = GUARDED.format(code="if seen >= LEAST and not recorded { s[self].step(1) }")
    assert words(checked(text))["all_or_compensated"] == "holds"
    faults = "faults { misconfigure LEAST in 1..2 at most 1 }"
    assert words(checked(text + faults))["all_or_compensated"] == "violated"


def test_a_clause_can_stand_beside_the_whole_guarantee(spec):
    text = SAGA.format(flaw="s[self].end", words="") + "guarantee all_or_compensated(s, effects)"
    assert CliRunner().invoke(main, ["check", str(spec(text))]).exit_code == 0


def test_a_clause_does_not_replace_the_reading_of_the_whole(spec):
    text = SAGA.format(flaw=FLAWS["outcome"], words=", order") + "guarantee exactly_once(s)"
    result = CliRunner().invoke(main, ["check", str(spec(text))])
    assert result.exit_code == 1
    assert "Incomplete saga" in result.output


def test_a_model_is_told_to_state_a_clause_that_it_names(spec):
    model = "model m { expect all_or_compensated_effects holds }"
    result = CliRunner().invoke(
        main, ["check", str(spec(SAGA.format(flaw="skip", words="") + model))]
    )
    assert "guarantee all_or_compensated(s, effects)" in result.output


LATE_BEGIN = """history s: saga<1..1>
role Order { stable is_saved: bool = false
  action place when not is_saved { is_saved := true; s.begin; atomic { s.step(1); s.end } } }
faults { restart Order at most 1 }
"""


@pytest.mark.parametrize(("text", "code"), [(SERVICE, "D641"), (LATE_BEGIN, "D819")])
def test_classify_reads_every_saga(spec, text, code):
    result = CliRunner().invoke(main, ["classify", str(spec(text))])
    assert result.exit_code != 0
    assert code in result.output
