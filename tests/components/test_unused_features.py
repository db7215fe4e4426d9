"""Components lose the code of unused features, and keep their states, steps and properties."""

from random import Random

import pytest

from dsmc import Verdict
from dsmc.analyses.prove import prove
from dsmc.checker.api import program_of
from dsmc.frontend.lower import lower
from dsmc.ir import stmt as s
from tests.support.generator.shapes import designs
from tests.support.laws.law import AGREES
from tests.support.laws.specialising import compare_lowerings, lower_unspecialised
from tests.support.laws.subject import Spec, open_subject

_CLERKS = """
import "std/database.dsm"
use db: Database<bool, bool> {{ {constants} }}
init {{ db.rows[true] := false }}
role Clerk[2] {{ process {{ try {{ db.begin({level}); {code}; db.commit() }} catch {{ skip }} }} }}
{rest}
"""
_STATEMENTS = (
    "read(true)",
    "scan()",
    "claim(false)",
    "read_for_update(false)",
    "read_for_share(true)",
    "update(true, true)",
    "update_if(true, false, true)",
    "delete(true)",
    "write(false, true)",
    "insert(false, true)",
    "insert_if_absent(true, true)",
)
_LEVELS = ("read_committed", "snapshot_isolation", "serializable")
_SWITCH = """
component Switch {{
  shared var is_on: bool = false
  shared var uses: 0..1 = 0
  shared var marks: map<0..1, bool>
  hide is_on, uses, marks
  atomic proc work(): bool {{ {work} }}
}}
use switch: Switch
role User {{
  stable done: bool = false
  {user}
}}
{rest}
"""


def check_types(text):
    with open_subject(Spec("spec", text)) as subject:
        return program_of(subject.job)


def list_assigned(system):
    return set().union(*(s.assigned(action.body) for action in system.actions))


@pytest.mark.parametrize(
    ("level", "rest", "used"),
    [
        ("read_committed", "", set()),
        ("read_committed", "guarantee serializable(db)", set()),
        ("snapshot_isolation", "", {"db.stale"}),
        ("serializable", "", {"db.stale", "db.conflicts"}),
    ],
)
def test_a_database_has_only_the_code_of_its_isolation_level(level, rest, used):
    code = "db.read(true); db.write(false, true)"
    program = check_types(_CLERKS.format(constants="", level=level, code=code, rest=rest))
    assert list_assigned(lower(program)) & {"db.stale", "db.conflicts", "db.deleted"} == used


@pytest.mark.not_in_ci(but=["1", "7"])
@pytest.mark.parametrize("seed", range(9))
def test_generated_transactions_keep_their_steps(seed):
    rng = Random(seed)
    text = _CLERKS.format(
        constants=rng.choice(("", "const GAP_LOCKS = true", "const DISCONNECTS = 1")),
        level=_LEVELS[seed % len(_LEVELS)],
        code="; ".join(f"db.{statement}" for statement in rng.sample(_STATEMENTS, 3)),
        rest=rng.choice(("", "faults { restart Clerk at most 1 }", "no lost_update(db)")),
    )
    assert all(outcome == AGREES for outcome in compare_lowerings(check_types(text))), text


def test_generated_components_keep_their_steps():
    rng = Random(0)
    compared = 0
    for _ in range(60):
        text = designs.write_optional_features(lambda *ways: rng.choice(ways))
        for outcome in compare_lowerings(check_types(text)):
            assert outcome == AGREES, text
            compared += 1
    assert compared >= 30


@pytest.mark.parametrize("kind", ["process", "action act"])
def test_an_assertion_stays_a_property_if_nothing_throws(kind):
    user = f"{kind} {{ try {{ switch.work() }} catch {{ assert done }} }}"
    text = _SWITCH.format(work="if is_on { throw }; return true", user=user, rest="")
    assert "assert_line_12" in [prop.name for prop in lower(check_types(text)).properties]


@pytest.mark.parametrize(
    ("work", "rest"),
    [
        pytest.param(
            "if is_on { uses := 1 }; return true",
            "faults { restart User at most 1 }",
            id="a crash after a call that has lost its effect",
        ),
        pytest.param("return marks[uses + 2] or is_on", "", id="a range error"),
        pytest.param("return is_on", "invariant off { not switch.is_on }", id="a property"),
        pytest.param(
            "if is_on { uses := 1 }; return marks[0]",
            "init { switch.is_on := true }",
            id="an assignment at the start",
        ),
    ],
)
def test_the_steps_stay_the_same(work, rest):
    text = _SWITCH.format(work=work, user="action act { done := switch.work() }", rest=rest)
    assert list(compare_lowerings(check_types(text))) == [AGREES]


def test_a_procedure_that_always_throws_keeps_its_result():
    user = "action act { done := switch.work() }"
    work = "if uses == 1 { return true }; either { if is_on { return true }; throw } or { throw }"
    program = check_types(_SWITCH.format(work=work, user=user, rest=""))
    assert lower(program) == lower_unspecialised(program)


def test_an_invariant_on_hidden_variables_stays_inductive():
    text = _SWITCH.format(
        work="return not is_on",
        user="action act { done := switch.work() }",
        rest="invariant exclusive { not (switch.is_on and User.done) }",
    )
    with open_subject(Spec("spec", text)) as subject:
        proof = prove(subject.job, most=1)
        assert proof.system == lower_unspecialised(program_of(subject.job))
    assert {result.verdict for result in proof.results} == {Verdict.HOLDS}


def test_a_log_conforms_if_only_a_fault_changes_a_hidden_variable(run_dsmc, tmp_path):
    text = """event missed
component Store {
  shared var is_lost: bool = false
  hide is_lost
  shared on lose { is_lost := true }
  atomic proc has_lost(): bool { return is_lost }
}
use store: Store
role User {
  var is_missing: bool = false
  action look { is_missing := store.has_lost() }
  action report when is_missing { emit missed }
}
faults { lose at most 1 }
"""
    (tmp_path / "log").write_text('{"node": "User", "event": "missed"}\n')
    with open_subject(Spec("spec", text)) as subject:
        ran = run_dsmc("log", "check", subject.write(), tmp_path / "log")
    assert ran.exit_code == 0, ran.output
