"""A mirror may recover while a copy is in flight, but it must be able to catch up."""

import pytest

from dsmc import Options, load
from dsmc.analyses.simulation import simulate
from dsmc.checker.api import check
from dsmc.checker.strategies.stuck import mirrors
from dsmc.engine.simulate import Plan
from tests.support.common import ROOT, words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

CORRECT = (ROOT / "tests/data/correct_designs/mirrored_store.dsm").read_text()
NO_RESEND = CORRECT.replace("send Again to Primary; ", "")
HEARTBEAT = "role Clock { var beat: bool; timeout tick { beat := not beat } }"
COUNTER = "role Clock { var n: 0..2; timeout tick { n += 1 } }\nexplore while Clock.n < 1"
STALE = {
    "at rest": NO_RESEND,
    "busy": NO_RESEND + HEARTBEAT,
    "busy with rows": NO_RESEND.replace("acid(tx)", "acid(tx, Primary.rows)") + HEARTBEAT,
    "bounded": NO_RESEND + COUNTER,
    "down": CORRECT.replace("faults {", "faults { crash Mirror at most 1;"),
}
#: The primary's next write supersedes its recovery, so the mirror contradicts no other store.
VANISHING = """message Copy
    history tx: transactions<1..1, 0..2> = 0
    role Primary {
      stable rows: map<1..1, 0..2>
      on start { atomic { tx.begin; tx.write(1, 1); rows[1] := 1 }; send Copy to Mirror }
      on restart { tx.recover(rows); if rows[1] == 1 { tx.begin; tx.write(1, 2) } }
    }
    role Mirror {
      stable rows: map<1..1, 0..2>
      on Copy { rows[1] := 1 }
      on restart { tx.recover(rows) }
    }
    faults { restart Primary at most 1; restart Mirror at most 1 }
    guarantee acid(tx)"""
BY_GUARANTEE = {"atomicity": NO_RESEND, "durability": VANISHING}
ONLY_ATOMICITY = Options(properties=("atomicity",), minimise=False, hunt=False)


@pytest.mark.not_in_ci("busy with rows", "down")
@pytest.mark.parametrize("name", STALE)
def test_a_mirror_must_catch_up(spec, name):
    announced = []
    report = check(*load(spec(STALE[name])), ONLY_ATOMICITY, announce=announced.append)
    assert report.result("atomicity").trace.diagnosis.name == "split outcome"
    assert {result.word for result in announced} == {"violated"}


@pytest.mark.parametrize("further_role", ["", HEARTBEAT], ids=["at rest", "busy"])
def test_a_mirror_may_lag(spec, further_role):
    report = check(*load(spec(CORRECT + further_role)), ONLY_ATOMICITY)
    assert words(report) == {"atomicity": "holds"}


def test_other_rows_cannot_catch_up_for_a_mirror(spec):
    text = """message Copy(v: 0..1)
        message Again
        history tx: transactions<1..1, 0..1> = 0
        role Primary {
          stable rows: map<1..1, 0..1>
          on start { tx.begin; tx.write(1, 1); rows[1] := 1 }
          on Again { reply Copy(rows[1]) }
          on restart { send Copy(rows[1]) to Mirror; tx.recover(rows) }
        }
        role Mirror {
          stable rows: map<1..1, 0..1>
          stable spare: map<1..1, 0..1>
          stable has_switched: bool = false
          on Copy(v) { spare[1] := v }
          on restart {
            send Again to Primary
            if has_switched { tx.recover(spare) } else { tx.recover(rows) }
          }
        }
        faults { restart Primary between steps at most 1; restart Mirror between steps at most 1 }
        guarantee atomicity(tx)"""
    assert words(check(*load(spec(text)), ONLY_ATOMICITY)) == {"atomicity": "violated"}


def test_an_interrupt_leaves_a_lag_undecided(spec, monkeypatch):
    def interrupt(_):
        raise KeyboardInterrupt

    monkeypatch.setattr(mirrors, "require_catching_up", interrupt)
    report = check(*load(spec(NO_RESEND)), ONLY_ATOMICITY)
    assert report.result("atomicity").word == "unknown"


@pytest.mark.not_in_ci("correct", "stale")
@pytest.mark.parametrize(
    "text", [CORRECT, STALE["busy with rows"], VANISHING], ids=["correct", "stale", "vanishing"]
)
def test_the_reference_interpreter_agrees(text):
    with open_text(text) as sample:
        outcome = compare(sample)
    assert not outcome.skipped
    assert not outcome.differences


def test_durability_alone_lets_no_mirror_lag(checked):
    report = checked(VANISHING.replace("acid", "durability"))
    assert report.result("durability").word == "violated"


@pytest.mark.parametrize("violated", BY_GUARANTEE)
def test_a_stale_mirror_violates_the_guarantee_that_needs_its_lag(spec, violated):
    options = Options(properties=tuple(BY_GUARANTEE), minimise=False, hunt=False)
    report = check(*load(spec(BY_GUARANTEE[violated])), options)
    assert words(report) == {"atomicity": "holds", "durability": "holds", violated: "violated"}


@pytest.mark.not_in_ci("correct", "split")
@pytest.mark.parametrize(
    ("text", "expected"),
    [(NO_RESEND, ["atomicity"]), (VANISHING, ["durability"]), (CORRECT, [])],
    ids=["split", "vanished", "correct"],
)
def test_random_runs_find_a_stale_mirror(spec, text, expected):
    (job,) = load(spec(text))
    found = simulate(job, Plan(), tuple(BY_GUARANTEE), engine="python")
    assert [result.name for result in found.results if result.word == "violated"] == expected
