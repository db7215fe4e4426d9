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
        ("ltl p { always forall c in Client where c.asked: eventually c.served }", "violated"),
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
        "forall s in Server: forall c in Client: c.waiting leads to Server.served",
        "Server.up implies forall c in Client: c.waiting leads to Server.served",
        "let s = Server.1: forall c in Client: c.waiting leads to Server.served",
        "exists s in Server: forall c in Client: c.waiting leads to Server.served",
        "forall c in Client: c.waiting  # (any)\n  leads to Server.served",
    ],
)
def test_a_forall_that_the_goal_does_not_use_is_refused(run_dsmc, spec, formula):
    result = run_dsmc("check", spec(f"{BATCHES}p: {formula}"))
    assert result.exit_code == 2
    assert result.output.count("error[") == result.output.count("error[D111]") == 1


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
fun is_set(): bool = a
const ON = true
"""


@pytest.mark.parametrize(
    ("formula", "code"),
    [
        ("always not a or not b", "D111"),
        ("always not a implies eventually b", "D111"),
        ("always eventually not a or not b", "D111"),
        ("always (a implies next a and not b)", "D111"),
        ("not a and always not a implies not b", "D111"),
        ("not a", "D618"),
        ("a implies eventually b", "D618"),
        ("(always not a) or not b", "D618"),
        ("not (a and eventually b)", "D618"),
        ("if a then eventually b else always not b", "D618"),
        ("forall v in bool where v == a: always a == v", "D618"),
        ("is_set() implies eventually b", "D618"),
        ("enabled(set_a) implies eventually a", "D618"),
        ("let both = a and b: always not both", "D619"),
        ("let was = is_set(): always was == a", "D619"),
        ("let was = a; a until not was", "D619"),
        ("always (let was = a: next (not was implies not a))", "D619"),
    ],
)
def test_a_formula_that_says_less_than_it_seems_to_is_refused(run_dsmc, spec, formula, code):
    result = run_dsmc("check", spec(f"{FLAGS}ltl p {{ {formula} }}"))
    assert result.exit_code == 2
    assert result.output.count("error[") == result.output.count(f"error[{code}]") == 1


@pytest.mark.parametrize(
    ("formula", "verdict"),
    [
        ("always (not a or not b)", "violated"),
        ("(always not a) or (false until not b)", "holds"),
        ("false until a", "violated"),
        ("ON implies always not a", "violated"),
        ("forall v in bool where v: always a != v", "violated"),
        ("(always not a) implies eventually b", "violated"),
        ("always not a and always not b", "violated"),
        ("(eventually always a) implies always eventually a", "holds"),
        ("always let both = a and b: not both", "violated"),
        ("let off = not ON: always a == off", "violated"),
        ("always forall was in bool where was == a: always (was implies a)", "holds"),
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
