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
    ],
)
def test_a_forall_that_the_goal_does_not_use_is_refused(run_dsmc, spec, formula):
    result = run_dsmc("check", spec(f"{BATCHES}p: {formula}"))
    assert result.exit_code == 2
    assert result.output.count("error[") == result.output.count("error[D608]") == 1
    assert "`(exists c in Client" in result.output


@pytest.mark.parametrize(
    ("formula", "verdict"),
    [
        ("(exists c in Client: c.waiting) leads to Server.served", "violated"),
        ("(forall c in Client: c.waiting) leads to Server.served", "holds"),
        ("forall s in Server: (exists c in Client: c.waiting) leads to s.served", "violated"),
        ("forall s in Server: (forall c in Client: c.waiting) leads to s.served", "holds"),
    ],
)
def test_parentheses_keep_a_quantifier_in_the_trigger(checked, formula, verdict):
    assert words(checked(f"{BATCHES}p: {formula}")) == {"p": verdict}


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
