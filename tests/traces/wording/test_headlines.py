"""The heading of a picture is a sentence about values, and its box and marks add to it."""

import pytest

from dsmc.checker.api import check, load
from dsmc.checker.options import Options
from dsmc.ir import types as t
from dsmc.traces.record.data import CULPRIT
from dsmc.traces.record.phrases import Phrase
from dsmc.traces.record.terms import Shown
from dsmc.traces.wording import words
from dsmc.traces.wording.values import abbreviate
from tests.support.geometry import find_collisions

pytestmark = pytest.mark.quick


@pytest.fixture
def explain(spec):
    def run(text, name="p"):
        (job,) = load(spec(f"spec s\n{text}"))
        trace = check(job, Options((name,), engine="python")).result(name).trace
        assert not find_collisions(trace.render("svg"))
        return trace

    return run


def list_chain(trace):
    return [trace.message(n).kind for n in trace.chain]


FRACTURED = """
enum Key { a, b }
var written: bool
history tx: transactions<Key, 0..1> = 0
message Get
message Got(v: 0..1)
role Store { on Get { reply Got(0) } }
role Writer {
  action put when not written { tx.begin; tx.write(a, 1); tx.write(b, 1); tx.commit; written := true }
}
role Reader {
  process {
    await written
    tx.begin
    send Get to Store.1
    receive { Got(v) { atomic { tx.read(a, 1); tx.read(b, v); tx.commit } } }
  }
}
guarantee read_atomic(tx)
"""


def test_a_read_is_not_served_by_a_message_whose_value_it_ignores(explain):
    trace = explain(FRACTURED.replace("read(b, v)", "read(b, 0)"), "read_atomic")
    assert [tag.text for tag in trace.tags if tag.emphasis == CULPRIT] == ["read b → 0"]


def test_a_fractured_read_has_its_reader_in_the_cycle_and_is_red_where_it_was_served(explain):
    trace = explain(FRACTURED, "read_atomic")
    assert words.title(trace).endswith("Reader saw Writer's write to a, but not its write to b.")
    edges = [(edge.before, edge.kind, edge.after) for edge in trace.anomaly.dependencies]
    assert edges == [("Writer", "wr", "Reader"), ("Reader", "rw", "Writer")]
    served = trace.messages[-1].sent
    red = [(tag.step, tag.text) for tag in trace.tags if tag.emphasis == CULPRIT]
    assert red == [(trace.length, "read b → 0"), (served, "serves Reader's read")]
    assert trace.anomaly.dependencies[1].steps[0] == served


def test_an_invariant_on_deliveries_shows_the_path_that_overtakes(explain):
    trace = explain(
        """
        enum Post { question, answer }
        history chat: broadcast<Post>
        message Ask
        message Answer
        role A { on start { chat.send(question); broadcast Ask to B; send Ask to C.1 } }
        role B { on Ask { chat.deliver(question); chat.send(answer); send Answer to C.1 } }
        role C {
          var asked: bool
          var answered: bool
          on Ask { chat.deliver(question); asked := true }
          on Answer { chat.deliver(answer); answered := true }
        }
        invariant p { C.1.answered implies C.1.asked }
        """
    )
    assert list_chain(trace) == ["Ask", "Answer"]


@pytest.mark.parametrize(
    ("condition", "sentence"),
    [
        ("m == other", "m[1] is 1, but other[1] is 0"),
        ("m[1] == if done then 0 else 1 - 1", "done is true"),
        (
            "forall a, b in seen: a.0 == b.0 implies a == b",
            "seen contains a = (0, 0) and b = (0, 1)",
        ),
    ],
)
def test_the_heading_names_the_values_and_the_box_does_not_repeat_it(explain, condition, sentence):
    trace = explain(
        f"""
        var m: map<0..2, 0..1>
        var other: map<0..2, 0..1>
        var seen: set<(0..1, 0..1)> = {{}}
        var done: bool
        action go {{ m[1] := 1; seen := {{(0, 0), (0, 1)}}; done := true }}
        ## It holds.
        invariant p {{ {condition} }}
        """
    )
    assert sentence in f"{trace.witness.sentence} {trace.witness.context}"
    assert trace.reasons
    assert not set(trace.reasons) & set(words.why(trace))


def test_nodes_that_wait_for_each_other_to_leave_a_set_form_a_cycle(explain):
    trace = explain(
        """
        var readers: set<P>
        role P[2] { process { readers += self; await readers subset {self}; readers -= self } }
        no deadlock
        """,
        "no_deadlock",
    )
    assert "P.1 waits for P.2" in words.title(trace)


def test_a_partial_map_is_not_shown_as_its_keys(explain):
    trace = explain(
        """
        var cache: partial_map<0..1, 0..2> = {}
        var stored: 0..2 = 1
        action fill { cache[0] := 2 }
        invariant coherent { forall k in cache: cache[k] == stored }
        """,
        "coherent",
    )
    assert "{0}" not in trace.witness.sentence + trace.witness.context


def test_a_lock_of_a_node_has_its_written_name(explain):
    trace = explain(
        """
        role App { var a: mutex; process { lock a { await false } }; process { lock a { skip } } }
        no deadlock
        """,
        "no_deadlock",
    )
    assert "`App.a` is held by" in trace.render()


@pytest.mark.parametrize(
    ("value", "short"),
    [((1, (0,)), "some(none)"), ((1, (1, (0,))), "some(some(none))"), ((1, (1, (1, 1))), "1")],
)
def test_an_option_is_not_shortened_to_none(value, short):
    assert abbreviate(Phrase(Shown(t.Option(t.Option(t.Option(t.Int(0, 1)))), value))) == short


def test_the_argument_of_an_inlined_function_is_shown_by_its_value(checked):
    report = checked("""role S[2] {
      var log: seq<0..2, 2> = []
      fun term_at(n: 0..2): 0..2 = if n == 0 or n > log.len then 0 else log[n - 1]
      action add(t in 1..2) when log.len < 1 { log += t }
    }
    invariant same { forall p, q in S, i in 1..2: p.term_at(i) == q.term_at(i) }""")
    sentence = report.result("same").trace.witness.sentence
    assert sentence == "S.1.term_at(1) is 1, but S.2.term_at(1) is 0"
