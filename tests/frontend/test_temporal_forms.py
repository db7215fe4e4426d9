"""Quantifiers and filters around temporal operators."""

import pytest

from tests.support.common import words

CLIENTS = """
role Client[2] {
  var asked: bool = false
  var served: bool = false
  action ask { asked := true }
  fair action serve when asked and self == Client.1 { served := true }
}
"""


@pytest.mark.parametrize(
    ("formula", "verdict"),
    [
        ("p: forall c in Client where c.asked: not c.served leads to c.served", "violated"),
        ("p: forall c in Client where c.asked and c.index == 0: true leads to c.served", "holds"),
        ("p: forall c in Client where not c.asked: c.asked leads to c.index > 1", "holds"),
        (
            "p: forall d in Client: forall c in Client where d.asked: c == d leads to c.served",
            "violated",
        ),
        ("ltl p { forall c in Client where c.asked: eventually c.served }", "holds"),
    ],
)
def test_a_filter_is_tested_with_the_trigger_of_leads_to(checked, formula, verdict):
    assert words(checked(CLIENTS + formula)) == {"p": verdict}


#: The server answers only once both clients have asked, so one that asks alone waits forever.
BATCHES = """
message Ask
role Client[2] {
  var waiting: bool = false
  action ask when not waiting { waiting := true; send Ask to Server }
}
role Server {
  var served: bool = false
  on all of Ask from Client { served := true }
}
"""


@pytest.mark.parametrize(
    "formula",
    [
        "forall c in Client: c.waiting leads to Server.served",
        "forall c in Client: (c.waiting) leads to (Server.served)",
        "forall c in Client where c.waiting: true leads to Server.served",
        "forall s in Server: forall c in Client: c.waiting leads to s.served",
        "forall s in Server: s.up and forall c in Client: c.waiting leads to s.served",
        "Server.up implies forall c in Client: c.waiting leads to Server.served",
        "let s = Server.1: forall c in Client: c.waiting leads to Server.served",
        "exists s in Server: forall c in Client: c.waiting leads to Server.served",
        "forall c in Client: c.waiting  # (any)\n  leads to Server.served",
    ],
)
def test_a_forall_that_the_goal_does_not_use_is_refused(run_dsmc, spec, formula):
    result = run_dsmc("check", spec(f"{BATCHES}p: {formula}"))
    assert result.exit_code == 2
    assert result.output.count("error[") == result.output.count("error[D608]") == 1


def test_each_of_two_nested_foralls_is_refused(run_dsmc, spec):
    formula = "forall s in Server: forall c in Client: c.waiting leads to Server.served"
    assert run_dsmc("check", spec(f"{BATCHES}p: {formula}")).output.count("error[D608]") == 2


def test_the_goal_cannot_use_a_name_from_inside_parentheses(run_dsmc, spec):
    formula = "(forall c in Client: c.waiting) leads to c.waiting"
    assert "error[D201]" in run_dsmc("check", spec(f"{BATCHES}p: {formula}")).output


@pytest.mark.parametrize(
    ("formula", "verdict"),
    [
        ("(exists c in Client: c.waiting) leads to Server.served", "violated"),
        ("(forall c in Client: c.waiting) leads to Server.served", "holds"),
        ("forall s in Server: (exists c in Client: c.waiting) leads to s.served", "violated"),
        ("forall s in Server: (forall c in Client: c.waiting) leads to s.served", "holds"),
        ("(Server.up and forall c in Client: c.waiting) leads to Server.served", "holds"),
        ("(forall c in Client: c.waiting) leads to forall c in Client: Server.served", "holds"),
    ],
)
def test_parentheses_keep_a_quantifier_in_the_trigger(checked, formula, verdict):
    assert words(checked(f"{BATCHES}p: {formula}")) == {"p": verdict}


#: Both flags can be set, and neither has to be.
FLAGS = """
var a: bool = false
var b: bool = false
action set_a { a := true }
action set_b { b := true }
"""


@pytest.mark.parametrize(
    ("formula", "code"),
    [
        ("always not a or not b", "D609"),
        ("always not a implies eventually b", "D609"),
        ("always eventually not a or not b", "D609"),
        ("always (a implies next a and not b)", "D609"),
        ("not a and always not a implies not b", "D609"),
        ("always (let was = a: next (not was implies not a))", "D840"),
    ],
)
def test_a_formula_that_says_less_than_it_seems_to_is_refused(run_dsmc, spec, formula, code):
    result = run_dsmc("check", spec(f"{FLAGS}ltl p {{ {formula} }}"))
    assert result.exit_code == 2
    assert f"error[{code}]" in result.output


@pytest.mark.parametrize(
    ("formula", "verdict"),
    [
        ("always (not a or not b)", "violated"),
        ("(always not a) or not b", "holds"),
        ("(always not a) implies eventually b", "violated"),
        ("always not a and always not b", "violated"),
        ("eventually always a implies always eventually a", "holds"),
        ("let both = a and b: always not both", "violated"),
    ],
)
def test_a_formula_with_one_natural_grouping_is_checked(checked, formula, verdict):
    assert words(checked(f"{FLAGS}ltl p {{ {formula} }}")) == {"p": verdict}


@pytest.mark.parametrize(("word", "verdict"), [("forall", "violated"), ("exists", "holds")])
def test_a_domain_may_depend_on_an_outer_name(checked, word, verdict):
    text = f"""
    role R[3] {{
      var done: bool = false
      timeout finish when self != R.3 {{ done := true }}
      ltl p {{ {word} q in others: eventually q.done }}
    }}
    """
    assert words(checked(text)) == {"p": verdict}
