"""The checkers of sentences accept what dsmc says, and reject it after a small edit."""

import functools
import re
from itertools import cycle, islice
from random import Random

import pytest

from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check
from dsmc.traces.explanation import races
from dsmc.traces.wording import evaluations
from tests.support.common import is_many_profile
from tests.support.explanations import edit, list_kinds
from tests.support.laws.causes import confirm_report
from tests.support.laws.sentences.reading import FALSE, UNCHECKED, confirm_sentences
from tests.support.laws.subject import Spec, Subject
from tests.support.specs.explained import ACKS, ASKS, PUSH, RETRY, UNDO, UPDATE, WORKER

COUNTER = """spec counter
var x: 0..3 = 0
var y: bool = false
action add when x < 2 { x += 1 }
action jump when y { x := 2 }
action fork { either { x := 1 } or { require y; x := 3 } }
action flip when x == 3 { y := true }
"""
SENDS = "message M %s\nmessage N %s\nrole A { on start { send N to B; send M to B } }\n"
PLAIN, QUEUED = SENDS % ("", ""), SENDS % ("fifo", "fifo")
GETS = "role B { stable got: bool; on N { }; on M { got := true } }\n"
ANSWERS = """message M(ok: bool)\nrole A { start { send M(%s) to B } }
    role B { var got: option<bool> = none; on M(ok) { got := some(ok) } }\n"""
EVENTS = (
    "history h: %s\nrole A[2] { process { if self == A.1 { %s } else { %s } } }\nguarantee %s(h)"
)
SPECS = {
    "pick": WORKER % ("", "", "on Job(n) { pick s in free }"),
    "ask": WORKER % ("", "", ASKS),
    "dead": WORKER % ("", "", "on Job(n) when ON { done := true }"),
    "no handler": WORKER % ("", "", "on Job(0) { done := true }"),
    "early read": """history tx: transactions<0..0, 0..2> = 0\nguarantee serializable(tx)
        role A { on start { tx.begin; tx.read(0, 1); tx.write(0, 1); tx.commit } }""",
    "acks": ACKS % ("", "send Ack to W.2"),
    "update": UPDATE % "reply Stored",
    "undo": UNDO % (RETRY % ("retry", "")),
    "old": """role W { var n: 0..2 = 1; action forget when n == 1 { n := 0 } }
        transition p { let was = old(W.n); W.n >= was }""",
    "timeout": """message Ack\nrole W { var n: 0..1 = 0
        punctual process { receive { Ack { n := 1 } timeout after 2 when n > 0 { n := 0 } } } }""",
    "switch": """const NO = false\nconst YES = true\nrole W { var n: 0..3 = 0
        action add when n < 3 { if NO and YES and n >= 1 { return }; n += 1 } }
        invariant p { W.n <= 1 }""",
    "push": PUSH % ("send Push(cell) to R.3", "{ if v > cell { cell := v } }"),
    "torn writes": """role W { buffered x: map<0..1, 0..9>; on start { x := [0: 7, 1: 8] } }
        faults { restart W with torn writes }\ninvariant p { W.x[0] <= W.x[1] }""",
    "forgotten sync": """role W { buffered x: bool; stable y: 0..2; on start { x := true; y := 1; y := 2 } }
        faults { restart W }\ninvariant p { W.y == 1 implies W.x }""",
    "count": "var s: set<0..4> = {1, 2}\ninvariant p { count(i for i in 0..4 if i in s) < 2 }",
    "exists": "var s: set<0..4> = {}\ninvariant p { exists i in 0..4: i in s }",
    "locks": """var a: mutex\nvar b: mutex\nrole A { process { lock a { lock b { skip } } } }
        role B { process { lock b { lock a { skip } } } }""",
    "actions": "var x: 0..2 = 0\naction go(k in 1..2) when x == k { x := 0 }\n"
        "action stay { x := 0 }\nno deadlock",
    "weak": """var f: bool\nvar d: bool\nfair action flip { f := not f }
        fair action go when f { d := true }\neventually p { d }""",
    "late from a thread": """message M\nmessage N\ninvariant p { not B.early }
        role A { var sent: bool; process w[2] { if sent { send N to B } else { send M to B; sent := true } } }
        role B { var got: bool; var early: bool; on M { got := true }; on N { early := not got } }""",
    "cut": PLAIN + GETS + "faults { partition }\neventually p { B.got }",
    "slow": PLAIN + GETS + "faults { slow B }\nquiescent p { B.got }",
    "queue": QUEUED + "role B { var got: bool; on M { got := true } }\neventually p { B.got }",
    "behind": QUEUED + "role B { process { receive { M { skip } } } }",
    "refines": 'var x: 0..3 = 0\nvar y: bool\naction go { x := 2 }\nrefines p of "counter.dsm" {}',
    "unsent": ANSWERS % "false" + 'refines p of "answers.dsm" {}',
    "twice": EVENTS % ("broadcast<0..1>", "h.send(1); h.deliver(1); h.deliver(1)", "skip", "reliable"),
    "commit": EVENTS % ("commit<A>", "h.vote(true); h.decide(true)", "h.vote(false)", "atomic_commit"),
    "saga": EVENTS % (
        "saga<1..2>", "h.begin; h.step(1); h.step(2); h.compensate(1)", "skip", "all_or_compensated"
    ),
    "skew": EVENTS % (
        "transactions<0..1, 0..2> = 0", "h.begin; h.read(0, 0); h.write(1, 1); h.commit",
        "h.begin; h.read(1, 0); h.write(0, 2); h.commit", "serializable",
    ),
    "torn": EVENTS % (
        "transactions<0..1, 0..2> = 0",
        "h.begin; h.write(0, 1); h.write(1, 2); h.recover([0: 1, 1: 0])", "skip", "atomicity",
    ),
    "lost": EVENTS % (
        "transactions<0..1, 0..2> = 0", "h.begin; h.write(0, 1); h.commit; h.recover([0: 0])", "skip",
        "durability",
    ),
    "undone": EVENTS % (
        "transactions<0..1, 0..2> = 0", "h.begin; h.write(0, 1); h.abort; h.recover([0: 1])", "skip",
        "atomicity",
    ),
    "vanished": EVENTS % (
        "transactions<0..1, 0..2> = 0", "h.begin; h.write(0, 1); h.recover([0: 1]); h.recover([0: 0])",
        "skip", "durability",
    ),
    "late abort": EVENTS % (
        "transactions<0..1, 0..2> = 0", "h.begin; h.write(0, 1); h.recover([0: 1]); h.abort", "skip",
        "atomicity",
    ),
    "late write": EVENTS % (
        "transactions<0..1, 0..2> = 0", "h.begin; h.write(0, 1); h.recover([0: 1, 1: 0]); h.write(1, 2)",
        "skip", "atomicity",
    ),
    "dependency": """history h: transactions<0..1, 0..2> = 0
        role A { on start { h.begin; h.write(0, 1) } }
        role B { on start { h.begin; h.read(0, 1); h.commit } }
        guarantee durability(h, [0: 0])""",
    "unwritten": EVENTS % ("transactions<0..1, 0..2> = 0", "h.recover([0: 1])", "skip", "atomicity"),
    "tuples": "var box: (0..4, 0..4) = (1, 4)\nvar x: 0..4 = 1\ninvariant p { box < (x, 4) }",
    "sums": """var s: set<0..3> = {0, 1, 2}
        fun rests(r: 0..1): 0..4 = count(i for i in 0..3 if i in s and i mod 2 == r)
        invariant p { rests(0) + rests(1) < 3 }""",
    "trigger": "var x: 0..2 = 2\np: forall v in 0..2 where v != 1: x == v leads to x != v",
    "undefined": "var o: option<0..2> = none\nltl p { always not (o? == 1) }",
    "busy": """message M\nrole A { on start { send M to B; send M to B } }
        role B { var got: bool; on M { await got } }\neventually p { B.got }""",
    "quorum": """message M(v: 0..2)\nrole B[2] { on start { send M(1) to A } }\neventually p { A.x == 1 }
        role A { var x: 0..1 = 0; on 2 of M(peer.index + 1) from peer when x < 1 { x := 1 } }""",
    "path": 'var x: 0..3 = 0\nvar y: bool\naction go { x := 3 }\nrefines p of "counter.dsm" {}',
    "threads": """role A { var x: bool; process run[2] { if x { here: x := false } } }
        eventually p { A.at(here) }""",
    "callback": """import "std/rpc.dsm"\nuse rpc: RemoteCall<B, A, 0..2, 0..2>
        role A { on rpc.serve(_, w) { await w == 2; return 0 } }
        role B { process { let _answer = rpc.call(A, 1) } }""",
    "component": """import "std/database.dsm"\nuse db: Database<bool, bool> { const DISCONNECTS = 1 }
        role W { process { try { db.begin(); db.write(true, true); db.commit() } catch { skip } } }
        faults { crash W at most 1 }\ntransition p { old(W.up) or db.rows == old(db.rows) }""",
    "database": """import "std/database.dsm"\nuse db: Database<bool, bool>\nguarantee serializable(db)
        role A { process { db.begin(); db.read(true); db.write(true, true); db.commit() } }
        role B { process { db.write(true, false) } }""",
    "optional": """history h: broadcast<0..1>\nguarantee reliable(h)
        role A { var got: bool; on start { h.send(1) }
        action get when not got { got := true; h.deliver(1) } }""",
}  # fmt: skip
#: A spec, a part of its explanation, and a false text in its place.
EDITS = [
    ("database", "A overwrote B's insert", "B overwrote A's update"),
    ("database", "missed B's insert", "missed B's delete"),
    # Sentences that releases have printed:
    ("pick", "does not accept it: `on Job` (line 6) cannot complete: `pick s in free` has no value to choose",
        "has no handler or `receive` that can accept it"),
    ("dead", "does not accept it: `on Job(n) when ON` (line 6) can never run",
        "has no handler or `receive` that can accept it"),
    ("acks", "is in flight to W.1, only to W.2", "is in flight"),
    ("old", "`W.n >= was` is false", "`old(W.n >= was)` is false"),
    ("timeout", " if `n > 0` is then true", ""),
    ("switch", "because NO is false", "because NO is false and YES is true"),
    ("undo", "race on Rm.st", "race on Co.status"),
    ("tuples", "`box` is (1, 4)", "`box` is 1"),
    ("trigger", "`(v != 1) and (x == v)`", "`forall v in 0..2 where v != 1: x == v`"),
    ("undefined", "is undefined in", "is false in"),
    ("busy", "has no thread that is ready to take it", "does not reach a matching `receive`"),
    ("path", "only on a blocked path", "is disabled"),
    ("callback", "`w == 2` is false", "`w == 2` is false: `rpc.serve(_, w)` is 1"),
    ("quorum", "has no handler or `receive` that can accept it", "does not accept it: `x < 1` is false"),
    # Other wrong nodes, values, steps and verbs:
    ("optional", "it never has to run", "it would not change the state"),
    ("no handler", "has no handler or `receive` that can accept it", "is down"),
    ("pick", "Job(n: 1) from", "Job(n: 0) from"),
    ("pick", "(line 6)", "(line 5)"),
    ("ask", "synchronous Ask(v: 0)", "synchronous Ask(v: 1)"),
    ("acks", "W.1 waits", "W.3 waits"),
    ("acks", "only to W.2", "only to W.3"),
    ("update", "only Locks and Db heard", "only Db heard"),
    ("update", "consulted no other node", "consulted only Db"),
    ("update", "write of 1 had", "write of 0 had"),
    ("update", "the register holds 1", "the register holds 0"),
    ("update", "`read → 0`", "`read → 1`"),
    ("timeout", "after 2 ticks", "after 3 ticks"),
    ("switch", "skips `return`", "runs `return`"),
    ("push", "at R.3:", "at R.2:"),
    ("push", "so skips `cell := 0`", "so skips `done := true`"),
    ("push", "1 <= 3", "4 <= 3"),
    ("count", "counting i = 1, 2", "counting i = 1, 3"),
    ("count", "not below 2", "more than 2"),
    ("exists", "likewise for 2 others", "likewise for 3 others"),
    ("locks", "`b` is held by B", "`b` is held by A"),
    ("locks", "A waits for B waits for A", "A waits for A"),
    ("actions", "`x` is 0", "`x` is 1"),
    ("actions", "`stay`", "`go`"),
    ("weak", "`go` is enabled", "`flip` is enabled"),
    ("weak", "`d` never", "`f` never"),
    ("cut", "a partition separates A from B", "B is down"),
    ("slow", "is slow and need not receive", "cannot receive"),
    ("queue", "queued behind N", "queued behind M"),
    ("behind", "`M` is stuck behind `N`", "`N` is stuck behind `M`"),
    ("refines", "x: 0 → 2", "x: 0 → 1"),
    ("refines", "`flip` cannot change", "`add` cannot change"),
    ("refines", "`add`, then `add`", "`add`, then `jump`"),
    ("unsent", "is not in flight", "cannot arrive next"),
    ("unsent", "M(ok: true) from A", "M(ok: true) from B"),
    ("unsent", "can have only these messages", "has no message"),
    ("twice", "A.1 delivered", "A.2 delivered"),
    ("commit", "had not voted", "had voted no"),
    ("saga", "1 was compensated while the later step 2", "2 was compensated while the later step 1"),
    ("skew", "which A.2 overwrote", "which A.2 wrote"),
    ("torn", "and key 1 = 0", "and key 1 = 2"),
    ("lost", "A.1 wrote key 0 := 1", "A.2 wrote key 0 := 1"),
    ("undone", "aborted transaction A.1", "aborted transaction A.2"),
    ("vanished", "then A.1 recovered key 0 = 0", "then A.1 recovered key 0 = 1"),
    ("late abort", "aborted after", "committed after"),
    ("late write", "key 1 := 2 only", "key 0 := 1 only"),
    ("dependency", "ends with key 0 = 0", "ends with key 0 = 2"),
    ("dependency", "and B read", "and A read"),
    ("unwritten", "recovered key 0", "recovered key 1"),
]  # fmt: skip


def check_spec(text, folder):
    files = {"counter.dsm": COUNTER, "answers.dsm": ANSWERS % "true"}
    job = Subject(Spec("s", f"spec s\n{text}", files), folder).job
    return job, check(job, Options(engine="python", threads=1))


@pytest.fixture(scope="module")
def explain(tmp_path_factory):
    """Return a spec's job and first trace, once the law has confirmed all its sentences."""

    @functools.cache
    def run(name):
        job, report = check_spec(SPECS[name], tmp_path_factory.mktemp("spec"))
        assert [str(one) for one in confirm_report(job, report) if not one.agrees] == []
        return job, next(result.trace for result in report.results if result.trace)

    return run


@pytest.mark.parametrize(("name", "true", "false"), EDITS)
def test_a_false_sentence_is_rejected(explain, name, true, false):
    job, trace = explain(name)
    assert list_kinds(confirm_sentences(job, edit(trace, true, false))) == {FALSE}, trace.render()


@pytest.mark.parametrize(
    ("name", "known", "new"),
    [
        ("update", "After Writer began its update, only Locks and Db heard from Writer",
            "Writer's update reached only Locks and Db"),
        ("update", "had completed", "had been replicated"),
        ("optional", "No further step has to run", "No further step is enabled"),
        ("acks", "only to W.2", "only to W.2; nobody will send another"),
        ("acks", "deadlock after", "livelock after"),
        ("count", "the count is 2", "the count stays at 2"),
        ("push", "so skips", "so never runs"),
        ("switch", "this violation", "any violation"),
    ],
)  # fmt: skip
def test_a_form_without_a_checker_fails_the_law(explain, name, known, new):
    job, trace = explain(name)
    assert UNCHECKED in list_kinds(confirm_sentences(job, edit(trace, known, new)))


@pytest.mark.not_in_ci("component")
@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("sums", "i mod 2 == r"),
        ("threads", "with run"),
        ("component", "runs `db`"),
    ],
)
def test_code_that_means_nothing_in_its_place_is_not_quoted(explain, name, text):
    assert text not in explain(name)[1].render()


def test_a_value_that_is_written_only_after_its_read_had_no_writer(explain):
    _, trace = explain("early read")
    assert "A read 1 from key 0, which no transaction had written" in trace.render()


def test_a_late_message_names_the_thread_that_sent_it(explain):
    _, trace = explain("late from a thread")
    assert "M from A (thread 0) to B is still in flight" in trace.render("svg", "full")


def test_the_test_of_a_receiver_is_not_accepted_as_the_senders(monkeypatch, tmp_path):
    monkeypatch.setattr(evaluations, "_attribute", lambda _, line: line)
    outcomes = confirm_report(*check_spec(SPECS["push"], tmp_path))
    assert list_kinds(outcomes) == {"a quoted condition is false"}


def test_a_false_survivor_of_torn_writes_is_rejected(explain):
    job, trace = explain("torn writes")
    *earlier, crash = trace.steps
    kept, lost = crash.unsynced
    for false in (replace(kept, now="0"), replace(lost, now="8"), replace(lost, was="9")):
        steps = (*earlier, replace(crash, unsynced=(false,)))
        assert list_kinds(confirm_sentences(job, replace(trace, steps=steps))) == {FALSE}


def test_a_race_on_a_variable_that_the_moved_step_would_not_write_is_rejected(
    monkeypatch, tmp_path
):
    monkeypatch.setattr(races.MovedStep, "has_conflict", lambda *_: True)
    text = UNDO % (RETRY % ("first", "and open") + RETRY % ("again", ""))
    outcomes = confirm_report(*check_spec(text, tmp_path))
    assert list_kinds(outcomes) == {"Race: the race is about another place"}


def call(method, result=""):
    return f"begin h.{method}; end h.{method.partition('(')[0]}{result and f' -> {result}'}"


#: Histories with their guarantees, and the statements of their clients. Each `?` is a random value.
SCRIPTS = {
    "register<0..2> = 0": (
        "linearizable sequential causal pram read_your_writes monotonic_reads"
        " monotonic_writes writes_follow_reads",
        [call("write(?)"), call("read", "?")],
    ),
    "counter": ("linearizable sequential", [call("add(?)"), call("read", "?")]),
    "set<0..2>": ("linearizable", [call("add(?)"), call("read", "{?}")]),
    "queue<0..2>": ("linearizable", [call("enqueue(?)"), call("dequeue", "some(?)"),
        call("dequeue", "none")]),
    "lock": ("linearizable", [call("acquire"), call("release")]),
    "broadcast<0..2>": ("reliable total_order causal_order", ["h.send(?)", "h.deliver(?)"]),
    "commit<A>": ("atomic_commit", ["h.vote(? > 0)", "h.decide(? > 0)"]),
    "saga<0..2>": (
        "all_or_compensated",
        [f"atomic {{ h.begin; h.{event} }}" for event in ("step(?)", "step(?)", "compensate(?)", "end")],
    ),
    "replicas<0..2, 0..2>": ("strong_convergence", ["h.apply(?)", "h.show(?)"]),
    "transactions<0..2, 0..2> = 0": (
        "serializable strict_serializable snapshot_isolation read_atomic",
        [f"atomic {{ h.begin; h.read(?, 0); h.{one}(?, ?); h.commit }}"
            for one in ("read", "write", "write")],
    ),
    "transactions<0..2, 0..2>": (
        "atomicity durability",
        [f"atomic {{ h.begin; h.write(0, 1); h.write(?, ?); h.{end}; h.recover([0: 1, 1: ?]) }}"
            for end in ("commit", "commit", "abort")],
    ),
}  # fmt: skip


@pytest.mark.not_in_ci(but=["register<0..2> = 0"])
@pytest.mark.parametrize("history", SCRIPTS)
def test_the_anomalies_of_random_histories_are_true(history, tmp_path):
    (guarantees, statements), rng, outcomes = SCRIPTS[history], Random(history), []
    for guarantee in islice(cycle(guarantees.split()), 24 if is_many_profile() else 14):
        scripts = ("; ".join(rng.choices(statements, k=count)) for count in (3, 2))
        text = re.sub(r"\?", lambda _: rng.choice("012"), EVENTS % (history, *scripts, guarantee))
        outcomes += confirm_report(*check_spec(text, tmp_path))
    assert [str(one) for one in outcomes if one.differences] == []
    assert any(rule.startswith("anomaly") for one in outcomes for rule in one.rules)
