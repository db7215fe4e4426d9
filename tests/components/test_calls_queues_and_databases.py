"""The remote call, the queue and the database, and the constructs that they are written with."""

import pytest

from dsmc import load
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import check, compile_job
from tests.support.common import words

DATABASE = 'import "std/database.dsm"\nuse db: Database<0..1, 0..2>\ninit { db.rows[0] := 0 }\n'
#: Code that runs `BODY` twice, concurrently.
CALLERS = {
    "process": "role R { process p[2] { BODY } }",
    "handler": "message Go\nrole R { start { send Go to self; send Go to self }\non[2] Go { BODY } }",
    "start": "proc add() { BODY }\nrole R[2] { on start { add() } }",
    "timeout": "role R[2] { var due: bool = true\ntimeout t when due { due := false; BODY } }",
    "call": """import "std/rpc.dsm"
        use rpc: RemoteCall<C, R, bool, bool>
        role C[2] { on start { rpc.call(R.1, true) } }
        role R { on rpc.serve(_, b) { BODY; return b } }""",
    "queue": """import "std/queue.dsm"
        use q: Queue<R, bool> { const TIMEOUTS = 0 }
        role R[2] { start { q.publish(true) }\non q.deliver(_) { BODY } }""",
}


def list_failed(report):
    return [name for name, word in words(report).items() if word not in ("holds", "reachable")]


def write_counter(caller, read):
    body = f"db.begin(); db.write(0, db.{read}(0)? + 1); db.commit()"
    return DATABASE + CALLERS[caller].replace("BODY", body) + "\nquiescent both { db.rows[0] == 2 }"


@pytest.mark.not_in_ci(but=["process"])
@pytest.mark.parametrize("caller", CALLERS)
def test_transactions_interleave_whatever_code_runs_them(checked, caller):
    assert list_failed(checked(write_counter(caller, "read"))) == ["both"]


@pytest.mark.parametrize("caller", ["call"])
def test_for_update_prevents_the_lost_update(checked, caller):
    assert not list_failed(checked(write_counter(caller, "read_for_update")))


def test_an_action_need_not_run_and_a_crash_rolls_back(checked):
    text = """role R[2] {
      action move(v in 1..2) when self == R.1 { db.begin(); db.write(0, v); db.write(1, v); db.commit() }
      process { db.write(0, 0); db.delete(1) }
    }
    quiescent unlocked { R.2.finished }
    eventually moved { 1 in db.rows }
    reachable second { db.rows == [0: 2, 1: 2] }
    transition together { db.rows.get(0) in {old(db.rows).get(0), some(0), db.rows.get(1)} }"""
    assert list_failed(checked(DATABASE + text, "crash R.1")) == ["moved"]


def test_unique_keys_shared_locks_and_skipped_locks(checked):
    text = """role R[2] {
      var won: bool = false
      var claimed: option<0..1> = none
      process {
        db.begin()
        db.read_for_share(0)
        sharing: db.commit()
        try { db.begin(); db.insert(1, 1); db.commit(); won := true } catch { db.begin(); db.commit() }
        db.begin()
        claimed := db.claim(1)
        holding: db.commit()
      }
    }
    quiescent one_insert { R.1.won != R.2.won and db.errors == {duplicate_key} }
    reachable both_share { forall r in R: r.at(sharing) }
    invariant one_claim { count(r for r in R if r.at(holding) and r.claimed == some(1)) <= 1 }
    reachable skipped { forall r in R: r.at(holding) }"""
    assert not list_failed(checked(DATABASE + text))


def test_misuse_is_reported_at_the_line_of_the_call(checked):
    report = checked(DATABASE + "role R { process {\ndb.begin()\ndb.begin()\n} }")
    assert list_failed(report) == ["assert_line_6"]
    assert "needs the last transaction to commit" in str(report.result("assert_line_6").trace)


@pytest.mark.parametrize("constant", ["CANCELLATIONS", "TIMEOUT"])
def test_a_call_that_the_constants_rule_out_is_explained_by_its_message(checked, constant):
    report = checked(f"""import "std/rpc.dsm"
    use api: RemoteCall<Client, Server, bool, bool> {{ const {constant} = 1 }}
    role Server {{ on api.serve(_, _) {{ return true }} }}
    role Client {{ process {{ api.call_and_wait(Server, true) }} }}""")
    result = report.result("assert_line_4")
    assert result.word == "violated"
    assert f"`{constant}`" in str(result.trace)
    assert "`false`" not in str(result.trace)


def test_traces_omit_the_conditions_and_temporaries_of_a_component(checked):
    text = """import "std/queue.dsm"
    use q: Queue<W, bool>
    proc add() { db.begin(); db.write(0, db.read_for_update(0)? + 1) }
    role R[2] { on start { add() } }
    role W { process { q.publish(true); await q.items().len == 2 }\non q.deliver(_) { skip } }
    role T { timeout t when q.items().len == 3 { skip } }"""
    trace = checked(DATABASE + text).result("no_deadlock").trace
    assert "at `db.read_for_update(0)` (line 6): the lock is held by R." in str(trace)
    assert "`q.items().len == 2` is false" in str(trace)
    assert "`q.items().len == 3` is false" in str(trace)
    assert "db.read_for_update =" not in str(trace)
    assert "q.time_out" not in "".join(trace.reasons)
    trace = checked(DATABASE + "role R { process { db.commit() } }").result("assert_line_4").trace
    assert all("in open" not in trace.render(form) for form in ("text", "svg"))


@pytest.mark.not_in_ci("serializable")
@pytest.mark.parametrize(
    ("level", "failed"), [("serializable", []), ("read_committed", ["serial"])]
)
def test_only_serializable_transactions_are_protected_from_each_other(checked, level, failed):
    """The read-only anomaly: the report sees the later of two writes, but not the earlier."""
    text = f"""init {{ db.rows[1] := 0 }}
    role R {{
      var early: bool = false
      var late: bool = false
      process first {{
        db.begin(serializable); let v = db.read(0); db.write(1, 1); db.commit(); early := v == some(0)
      }}
      process second {{ db.begin({level}); db.write(0, 1); db.commit() }}
      process report {{
        db.begin(serializable); let all = db.scan(); db.commit(); late := all == [0: 1, 1: 0]
      }}
    }}
    invariant serial {{ not (R.early and R.late) }}"""
    assert list_failed(checked(DATABASE + text)) == failed


def test_a_response_with_fields_is_not_taken_for_a_message(spec):
    text = """import "std/rpc.dsm"
    enum Answer { ok(v: bool), refused }
    use rpc: RemoteCall<C, S, bool, Answer>
    role C { process { rpc.call(S, true) } }
    role S { on rpc.serve(_, b) { return ok(b) } }
    model m { faults { lose at most 1 }; expect covered }"""
    assert not check(*load(spec(text))).unmet_expectations


@pytest.mark.parametrize(
    ("handler", "runs"),
    [
        ("on M from p in Node", True),
        ("on M from self.peers", True),
        ("on M from p in peers minus {A.1}", False),
        ("on 1 of M from Node", True),
        ("on all of M from self.peers", False),
        ("on majority of M from p in peers", False),
    ],
)
def test_a_set_of_senders_may_include_roles_that_never_send(checked, handler, runs):
    text = f"""message M
    role A {{ start {{ send M to B }} }}
    role B {{ var peers: set<Node> = Node\nvar got: bool = false\n{handler} {{ got := true }} }}
    invariant idle {{ not B.got }}"""
    assert list_failed(checked(text)) == ["idle"] * runs


@pytest.mark.parametrize(
    ("text", "help"),
    [
        ("role R { timeout t when db.read(0) == none { skip } }", "can read `db.rows`"),
        (
            "role R { process { db.read(0) } }\ninvariant i { db.read(0) == none }",
            "can read `db.rows`",
        ),
        ("role R { process { if true and db.delete(0) { skip } } }", "inside an `if`"),
        ("role R { process { db.wirte(0, 1) } }", "did you mean `db.write`?"),
        ("role R { process { match db.read(0) { some(1) => { skip } } } }", "missing cases"),
        (
            'import "std/queue.dsm"\nuse q: Queue<R, bool>\nrole R { on q.delivered(x) { skip } }',
            "did you mean `q.deliver`?",
        ),
    ],
)
def test_hints(spec, text, help):
    with pytest.raises(Mistakes) as raised:
        compile_job(*load(spec(DATABASE + text)))
    assert any(help in one.help for one in raised.value.diagnostics)


@pytest.mark.parametrize(
    ("text", "code", "place"),
    [
        (DATABASE + "role R { process { atomic { db.read(0) } } }", "D505", "db.read(0)"),
        (DATABASE + "role R { on crash { db.rollback() } }", "D505", "db.rollback()"),
        (DATABASE + "role R { process { db.write(0, true) } }", "D301", "true"),
        (DATABASE + "role R {}\naction a { db.write(0, 1) }", "D201", "db.write"),
        ('role R { action a { emit "a" } }', "D540", 'emit "a"'),
        ("component C { var a: bool\nhide b }\nrole R { use c: C }", "D212", "b"),
        (
            "component C { action a { let t = self.thread } }\nrole R { use c: C }",
            "D505",
            "self.thread",
        ),
    ],
)
def test_errors(spec, text, code, place):
    with pytest.raises(Mistakes) as raised:
        compile_job(*load(spec(text)))
    assert [(one.code, one.span.text) for one in raised.value.diagnostics] == [(code, place)]


COUNTER = """component Counter {
  shared var total: 0..2 = 0
  shared var turns: 0..2 = 0
  hide turns
  atomic proc add(n: 0..1): 0..2 {
    if total == 1 { emit "refuse {n}"; throw }
    turns += 1
    total += n
    emit "add {n} → {total}"
    return total
  }
}
use c: Counter
role R {
  var caught: bool = false
  process {
    try { if c.add(1) == 1 { c.add(1) } } catch { caught := true }
  }
}
invariant calm { not R.1.caught }
"""


def test_a_hidden_operation_is_one_step_at_the_line_of_its_call(checked):
    trace = checked(COUNTER).result("calm").trace
    assert [(step.title, step.place) for step in trace.steps[1:]] == [
        ("c: add 1 → 1", "line 17"),
        ("c: refuse 1", "line 17"),
        ("caught := true", "line 17"),
    ]
    assert [lane.name for lane in trace.lanes] == ["R", "c"]
    assert [(m.label, m.receiver, m.ended) for m in trace.messages] == [
        ("add 1 → 1", 1, 1),
        ("refuse 1", 1, 2),
    ]
    assert [(c.name, c.owner) for c in trace.steps[1].changes] == [("total", 1)]
    for form in ("text", "svg", "dot", "mermaid"):
        assert "add 1" in trace.render(form)
        assert "turns" not in trace.render(form)


def test_coverage_ignores_hidden_code(spec):
    text = """import "std/rpc.dsm"
    use rpc: RemoteCall<C, S, bool, bool>
    role C { process { rpc.call_and_wait(S.1, true) } }
    role S { on rpc.serve(_, b) { db.write(0, 1); return b } }
    model m { expect covered }"""
    report = check(*load(spec(DATABASE + text)))
    assert not report.unmet_expectations


def test_the_new_words_are_still_names(checked):
    text = """var throw: bool; var use: bool; var hide: bool
    action a { throw := true; use := throw; hide := use }"""
    assert not list_failed(checked(text + "\nreachable r { hide }"))
