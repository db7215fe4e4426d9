"""Constructs that invite a wrong or misleading verdict: their meaning, warnings and safe forms."""

import pytest

from dsmc.analyses.simulation import simulate
from dsmc.base.diagnostics.codes import CODES
from dsmc.checker.api import Options, check, load, program_of
from dsmc.engine.simulate import Plan
from tests.support.common import system_of, words
from tests.support.spec_files import check_warnings, find_pitfalls

ACKS = """message Ack
message Last
role A[3] {{ on start {{ {sends} }} }}
role B {{
  var done: bool = false
  var members: set<A> = {{A.1, A.3}}
  {code}
}}
reachable possible {{ B.1.done }}
quiescent certain {{ B.1.done }}
"""
TWO = "if self != A.3 { send Ack to B.1 }"
FORMS = ["on {} {{ done := true }}", "process {{ receive {} {{ done := true }} }}"]


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("network", ["unordered", "fifo", "synchronous"])
def test_a_repeat_blocks_nothing(checked, form, network):
    sends = "if self == A.1 { send Ack to B.1; send Ack to B.1; send Last to B.1 }"
    code = form.format("2 of Ack") + "; on Last { done := true }"
    assert (
        words(checked(ACKS.format(sends=sends, code=code) + f"network {network}"))["certain"]
        == "holds"
    )


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize(
    ("count", "later", "possible", "certain"),
    [
        ("2", "{A.2, A.3}", "unreachable", "violated"),
        ("majority", "{A.1}", "reachable", "holds"),
        ("quorum", "{A.1}", "unreachable", "violated"),
        ("1 div 2", "{}", "reachable", "holds"),
    ],
)
def test_changing_membership(checked, form, count, later, possible, certain):
    code = (
        form.format(f"{count} of Ack from p in members")
        + f"; timeout change {{ members := {later} }}"
    )
    found = words(checked(ACKS.format(sends=TWO, code=code)))
    assert (found["possible"], found["certain"]) == (possible, certain)


@pytest.mark.parametrize("other", ["on 1 of Ack { skip }", "on Ack { skip }"])
def test_a_counted_message_reaches_every_threshold(checked, other):
    text = ACKS.format(sends=TWO, code=f"{other}; on 2 of Ack {{ done := true }}")
    assert words(checked(text))["certain"] == "violated"
    assert words(checked(text.replace("Ack", "Ack counted", 1)))["certain"] == "holds"


def test_a_receive_in_a_loop_starts_empty(checked):
    receive = "receive 2 of Ack { assert not done; done := true }"
    code = f"process {{ loop {{ either {{ {receive} }} or {{ await false }} }} }}"
    found = words(checked(ACKS.format(sends="send Ack to B.1", code=code)))
    assert found["assert_line_7"] == "holds"


@pytest.mark.not_in_ci("D806---holds", "D808---violated", "holds-c")
@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize(
    ("code", "old", "new", "misleading", "meant"),
    [
        ("D806", "", "", "holds", "violated"),
        ("D806", "crash A }", "partition }\nnetwork synchronous", "holds", "violated"),
        ("D806", "crash A }", "byzantine A }\nnetwork synchronous", "holds", "violated"),
        ("D808", "", "", "violated", "holds"),
        (
            "D808",
            "on M(v) { got := got or v }",
            "process { loop { receive { M(v) { got := got or v } } } }",
            "violated",
            "holds",
        ),
        ("D811", "", "", "holds", "violated"),
    ],
)
def test_the_suggested_form_changes_the_verdict(spec, engine, code, old, new, misleading, meant):
    page = CODES[code]
    # What `start` sends on a synchronous network has arrived before a partition can be in its way.
    expected = [code, "D816"] if "partition" in new else [code]
    for text, codes, verdict in ((page.wrong, expected, misleading), (page.right, [], meant)):
        (job,) = load(spec(text.replace(old, new)))
        assert [w.code for w in check_warnings(job)] == codes
        assert check(job, Options(engine=engine)).results[0].word == verdict


@pytest.mark.parametrize(
    ("code", "old", "new"),
    [
        (
            "D804",
            "M { skip }\n  on 3 of M",
            "M from p in {A.1, A.2} { skip }\n  on M from p in {A.3}",
        ),
        ("D805", "{A.1}", "{A.1, A.2}"),
        ("D805", "{A.1}", "A"),
        ("D806", "crash A", "crash B"),
        ("D806", "crash A", "crash A at most 0"),
        ("D806", "crash A", "crash A between steps"),
        ("D806", "quiescent", "invariant"),
        ("D883", "skip", "send M to A"),
        ("D883", "skip", "if false { b.deliver(true) }"),
        ("D883", "b.send(true)", "b.send(true, to: A.1)"),
        ("D883", "reliable", "no_creation"),
        ("D884", "Go to A.2", "Go to self"),
        ("D884", "causal_order", "fifo_order"),
        ("D808", "bool)", "bool) fifo"),
        ("D808", "eventually", "reachable"),
        ("D808", "timeout beat {", "var n: 0..3; timeout beat when n < 3 { n += 1;"),
        ("D810", "0..1", "1..2"),
        ("D811", "; send M to B.1", ""),
        ("D811", "{ n += 1", "when n == 0 { n := 1"),
    ],
)
def test_no_warning_where_it_cannot_matter(spec, code, old, new):
    (job,) = load(spec(CODES[code].wrong.replace(old, new)))
    assert check_warnings(job) == ()


def test_a_replica_that_misses_the_update_diverges(checked):
    text = """message Put
        history c: replicas<0..1, 0..1>
        role R[2] {
          var x: 0..1 = 0
          action write when x == 0 { x := 1; c.apply(1); c.show(x); broadcast Put to others }
          action read { c.show(x) }
          on Put { x := 1; c.apply(1); c.show(x) }
        }
        guarantee convergent(c)"""
    assert words(checked(text)) == {"convergent": "holds"}
    silent = text.replace("action read { c.show(x) }", "")
    assert words(checked(silent, "lose at most 1")) == {"convergent": "violated"}


def test_events_in_start_are_observed(checked):
    text = "history k: commit<P>\nrole P[2] { start { k.decide(self == P.1) } }\n"
    text += "guarantee atomic_commit(k, ac1)"
    assert words(checked(text)) == {"atomic_commit_ac1": "violated"}


def test_a_synchronous_broadcast_sends_one_value(checked):
    report = checked("""message M(v: 0..1) synchronous
        role P[2] {
          var x: 0..1 = 0
          action go when x == 0 { broadcast M(x) to P }
          on M(v) { x := 1 - v }
        }
        invariant same { P.1.x == P.2.x }""")
    assert words(report) == {"same": "holds"}


def test_a_counterexample_prefers_a_crash_between_steps(checked):
    report = checked("""message M
        role A { start { send M to B.1 } }
        role B { var x: bool; stable y: bool; start { x := true }; on M { y := true } }
        faults { restart B at most 1 }
        invariant i { B.1.up implies B.1.x }""")
    assert [step.title for step in report.results[0].trace.steps][-2:] == ["crash", "restart"]


def test_a_simulation_names_the_violation_that_it_missed(spec):
    (job,) = load(
        spec(
            "var n: 0..99\naction up { n += 1 }\ninvariant small { n < 50 }\n"
            "model m { expect small violated }"
        )
    )
    found = simulate(job, Plan(1, 5))
    assert "expected `small violated`" in found.results[0].note
    assert not found.surprises


def test_partitions_are_not_enumerated_when_lowering():
    (split,) = system_of("role P[40] {}\nfaults { partition at most 1 }").actions
    assert split.params[0].domain.op.name == "SUBSETS"


def test_on_start_is_the_first_step(checked):
    report = checked("""role P { var n: 0..2; on start { n += 1 }; action go when n < 2 { n += 1 } }
        scenario first { P.start; P.go; expect P.1.n == 2 }
        scenario skipped impossible { P.go }
        scenario twice impossible { P.start; P.start }""")
    assert words(report) == {"first": "possible", "skipped": "holds", "twice": "holds"}


@pytest.mark.parametrize(("value", "warns"), [("got or v", True), ("true", False)])
def test_starvation_is_reported_only_with_a_lasso(run_dsmc, spec, value, warns):
    path = spec(CODES["D808"].wrong.replace("got or v", value))
    assert ("D808" in run_dsmc("check", path).stderr) == warns


@pytest.mark.parametrize(
    ("between", "second", "codes"),
    [("skip", "not b", []), ("skip", "b", ["D806"]), ("b := false", "not b", ["D806"])],
)
def test_exclusive_sends_in_start_are_one_message(spec, between, second, codes):
    sends = f"if b {{ send M to B.1 }}; {between}; if {second} {{ send M to B.2 }}"
    text = CODES["D806"].wrong.replace("start { broadcast M to B", "var b: bool; start { " + sends)
    (job,) = load(spec(text))
    assert [w.code for w in find_pitfalls(program_of(job))] == codes
