"""The heading of a picture is a sentence about values, and its box and marks add to it."""

import pytest

from dsmc.checker.api import check, load
from dsmc.checker.options import Options
from dsmc.traces.model import CULPRIT
from dsmc.traces.render import words
from tests.support.geometry import find_collisions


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


def test_a_fractured_read_has_its_reader_in_the_cycle_and_is_red_where_it_was_served(explain):
    trace = explain(
        """
        enum Key { a, b }
        history tx: transactions<Key, 0..1> = 0
        message Get
        message Got(v: 0..1)
        role Store { on Get { reply Got(0) } }
        role Writer { on start { tx.begin; tx.write(a, 1); tx.write(b, 1); tx.commit } }
        role Reader {
          process {
            tx.begin
            send Get to Store.1
            receive { Got(v) { atomic { tx.read(a, 1); tx.read(b, v); tx.commit } } }
          }
        }
        guarantee read_atomic(tx)
        """,
        "read_atomic",
    )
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
