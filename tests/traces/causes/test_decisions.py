"""The decisions and the decisive step that let a violation happen."""

import json

import pytest

import dsmc
from dsmc.checker import api
from tests.support.specs.explained import GUARD, THREAD

# ----------------------------------------------------------------
# The decision in the user's code that lets a violation happen.

STALE = """
var phase: 0..8 = 0
var cache: 0..1 = 0
var served: 0..1 = 0
action fill when phase == 0 { cache := 1; phase := 1 }
action wait when phase in 1..6 { phase += 1 }
action serve when phase == 7 { served := cache; phase := 8 }
invariant fresh { served == 0 }
"""


def find_trace(tmp_path, text):
    path = tmp_path / "spec.dsm"
    path.write_text(text)
    (job,) = dsmc.load(path)
    return next(r.trace for r in api.check(job, dsmc.Options(threads=1)).results if r.trace)


def list_decisions(trace):
    return [one.decision for one in trace.culprits if one.decision]


def test_a_constant_overrules_an_operand(tmp_path):
    trace = find_trace(tmp_path, GUARD)
    (text,) = list_decisions(trace)
    assert text.startswith("runs `valid := true` although `s == stamp` is false (")
    assert text.endswith("stamp = 2), because CHECK is false")
    assert text in trace.render()
    assert text in json.loads(trace.render("json"))["causes"][-1]


def test_code_that_a_constant_removes_from_a_thread(tmp_path):
    found = list_decisions(find_trace(tmp_path, THREAD))
    assert found == ["the code skips `held := false`, because UNDO is false"]


def test_a_reversal_that_does_not_avert_the_violation_is_no_cause(tmp_path):
    text = THREAD.replace("{ held := false }", "{ held := true }")
    assert list_decisions(find_trace(tmp_path, text)) == []


def test_a_write_is_not_blamed_for_being_read_late(tmp_path):
    assert find_trace(tmp_path, STALE).culprits == ()


def test_a_reversal_that_only_blocks_its_thread_is_no_cause(tmp_path):
    text = """
        const PATIENT = false
        var ready: bool
        var done: bool
        role A { process { await ready or not PATIENT; done := true } }
        invariant p { ready or not done }"""
    assert list_decisions(find_trace(tmp_path, text)) == []
    assert list_decisions(find_trace(tmp_path, f"{text}\nrole B {{ process {{ ready := true }} }}"))


@pytest.mark.parametrize(
    "code",
    [
        "role A { process { if PATIENT { asked := true; await ready }; done := true } }",
        """action ask when not asked { asked := true; if not PATIENT { ready := true } }
        role A { process { await ready; done := true } }""",
    ],
)
def test_a_sentence_says_so_if_its_run_leaves_a_thread_waiting(tmp_path, code):
    text = f"""
        const PATIENT = false
        var asked: bool
        var ready: bool
        var done: bool
        {code}
        invariant p {{ not done }}"""
    assert find_trace(tmp_path, text).causes == ()  # the other branch ends in a deadlock
    text += "\nvar beat: bool\naction flip { beat := not beat }"
    (sentence,) = find_trace(tmp_path, text).causes
    assert sentence.endswith("could have avoided this violation, but with A still waiting")


def test_a_decision_is_not_reversed_after_its_result_was_used(tmp_path):
    text = """
        const BACKWARDS = false
        var cell: map<bool, 0..1>
        role A { process { let key = BACKWARDS; cell[key] := 1; cell[not key] := 1 } }
        invariant p { cell[true] + cell[false] < 2 }"""
    assert list_decisions(find_trace(tmp_path, text)) == []


RACE = """
const LOG = true
var n: 0..2 = 0
var logs: 0..2 = 0
role T[2] { process { FIRST; let v = n; n := v + 1 } }
quiescent counted { n == 2 }
"""


@pytest.mark.parametrize(
    "code",
    ["if LOG { logs += 1 }", "if not LOG { logs += 1 }", "if LOG { logs := 1 } else { logs := 2 }"],
)
def test_a_reversal_that_only_changes_the_interleaving_is_no_cause(tmp_path, code):
    assert list_decisions(find_trace(tmp_path, RACE.replace("FIRST", code))) == []


def test_a_constant_that_the_model_does_not_set_can_be_the_cause(tmp_path):
    text = THREAD.replace("{ held := true;", "{ if HOLD { held := true } else { held := true };")
    trace = find_trace(tmp_path, f"const HOLD = false{text}model m {{ const HOLD = true }}")
    assert list_decisions(trace) == ["the code skips `held := false`, because UNDO is false"]


def test_a_crash_inside_a_step_names_the_write_that_it_erases(tmp_path):
    text = """
        message Pay
        role A { on start { send Pay to B.1 } }
        role B {
          volatile seen: bool = false
          volatile other: bool = false
          stable paid: bool = false
          stable logged: bool = false
          on Pay when not seen { seen := true; paid := true; logged := true; other := true }
        }
        faults { restart B at most 1 }
        invariant together { B.1.paid == B.1.logged }
    """
    assert "erases this step's write to volatile seen\n" in find_trace(tmp_path, text).render()


def test_a_decision_is_not_shown_at_a_later_tick(tmp_path):
    text = """const K = 1
    role A { timer fuse: 0..2 = 2; var x: 0..1 = 0; process { x := x; if K == 2 { x := 1 } } }
    ltl changes { A.x == 0 until A.x == 1 }"""
    trace = find_trace(tmp_path, text)
    assert trace.steps[-1].title == "time passes"
    assert trace.length not in {one.step for one in trace.culprits}


SERVED = """
import "std/rpc.dsm"
use api: RemoteCall<Client, Server, bool, bool>
role Client { process { let answer = api.call(Server, true) } }
role Server {
  var called: bool = false
  on api.serve(_, request) { called := request; return true }
}
invariant quiet { not Server.called }
"""


def test_the_constants_of_a_component_are_not_reversed_at_its_handler(tmp_path, monkeypatch):
    def refuse(_):
        pytest.fail("the program was lowered again, although it has no decision to reverse")

    monkeypatch.setattr("dsmc.traces.explanation.reversals.lower", refuse)
    assert not list_decisions(find_trace(tmp_path, SERVED))


# ----------------------------------------------------------------
# The decisive step of a run does not depend on which other properties are checked.

#: A redelivery after a timeout could still repair the lost update, but that timeout is a fault.
LOST_UPDATE = """import "std/database.dsm"
import "std/queue.dsm"
use db: Database<1..1, set<1..2>>
use jobs: Queue<Worker, 1..2>
init { db.rows[1] := {} }
role Api { on start { jobs.publish(1); jobs.publish(2) } }
role Worker[2] {
  on jobs.deliver(n) {
    db.begin()
    let row = db.read(1)
    db.write(1, row? union {n})
    db.commit()
  }
}
guarantee acid(db)
quiescent both { db.rows[1] == {1, 2} }
"""


def test_a_fault_of_a_component_is_no_way_out(spec):
    (job,) = dsmc.load(spec(LOST_UPDATE))
    together = api.check(job).result("both").trace
    alone = api.check(job, dsmc.Options(properties=("both",))).result("both").trace

    for trace in (together, alone):
        reads = [step.number for step in trace.steps if "db: read" in step.title]
        assert trace.decisive == reads[1]
        assert trace.turning_point == "the violation is inevitable if no further fault occurs"
