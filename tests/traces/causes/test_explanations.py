"""Diagrams of any property: the headline, the slice, the order of steps and the tested highlights."""

from __future__ import annotations

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import Options, check, load
from dsmc.engine.outcome import Run
from dsmc.ir import types as t
from dsmc.traces.explanation import turning_point
from dsmc.traces.minimal import minimal
from dsmc.traces.page.trace_view import view_trace
from dsmc.traces.record.data import Message, Witness
from dsmc.traces.record.phrases import Phrase
from dsmc.traces.record.terms import Shown
from dsmc.traces.replay import replay
from dsmc.traces.runs.validate import validate
from dsmc.traces.story.captions import describe_state
from dsmc.traces.story.message_captions import describe_traffic
from dsmc.traces.story.styles import ORANGE
from dsmc.traces.story.texts import Texts
from dsmc.traces.wording.labels import list_labels
from dsmc.traces.wording.values import abbreviate
from tests.support.golden import MODELS
from tests.support.pictures.svg import drawn, of_class, texts


@pytest.fixture
def explain(spec):
    """The trace of the property `p` of a spec, or of another property."""

    def run(text, name="p"):
        (job,) = load(spec(f"spec s\n{text}"))
        return check(job, Options((name,), engine="python")).result(name).trace

    return run


def list_texts(trace, kind):
    return [text for group in of_class(drawn(trace), kind) for text in texts(group)]


GROWING = (
    "role N[2] { var n: 0..2\n var big: bool\n action grow when n < 2 { n += 1; big := true } }\n"
)


@pytest.mark.parametrize(
    ("condition", "witness"),
    [
        (
            "forall a, b in N: a.big implies a.n == b.n",
            Witness("N.1.n is 1, but N.2.n is 0", "while N.1.big is true"),
        ),
        (
            "forall a, b in N: a.big and b.big implies a == b",
            Witness("N.1.big is true, and N.2.big is true"),
        ),
        (
            "count(a for a in N if a.big) < 2",
            Witness("`a.big` holds for a = N.1, N.2: the count is 2, not below 2"),
        ),
        (
            "forall a in N: {a.n} subset {0, N.2.n}",
            Witness("{N.1.n} is {1}, but `{0, N.2.n}` is {0}"),
        ),
        (
            "forall i in 1..2: N.1.n != i + 1",
            Witness("N.1.n is 2", "while i is 1"),
        ),
        (
            "not (count(a for a in N if a.big) > 1)",
            Witness("`a.big` holds for a = N.1, N.2"),
        ),
        (
            "sum(a.n for a in N) != 2 or N.2.big",
            Witness("`sum(a.n for a in N)` is 2 (a = N.1 adds 2), and N.2.big is false"),
        ),
    ],
)
def test_the_headline_states_the_witness(explain, condition, witness):
    trace = explain(f"{GROWING}invariant p {{ {condition} }}")
    assert trace.witness == witness
    assert f"p is violated: {witness.sentence}" in " ".join(list_texts(trace, "heading"))


def test_the_headline_names_the_keys_of_a_partial_map(explain):
    rows = "var rows: partial_map<0..1, bool> = {}\naction add { rows[1] := true }\n"
    assert explain(rows + "invariant p { rows.keys == {} }").witness == Witness(
        "rows.keys is {1}, not {}"
    )


def test_only_a_turning_point_is_called_decisive(explain):
    trace = explain(f"{GROWING}invariant p {{ N.1.n < 2 }}")
    assert list_texts(trace, "key") == ["violation"]


def test_lanes_show_the_changes_and_emphasise_those_of_the_witness(explain):
    trace = explain(f"{GROWING}invariant p {{ forall a in N: a.n < 2 }}")
    assert list_texts(trace, "state") == ["n = 1"]
    assert list_texts(trace, "witness") == ["n = 2"]


SERVER = """
message Get
message Value
role Server {
  var leading: bool
  var noise: 0..1
  action take_over when not leading { leading := true; noise := 1 }
  on Get { HANDLER }
}
role Client {
  var answered: bool
  on start { send Get to Server.1 }
  on Value { answered := true }
}
invariant p { not Client.1.answered }
"""


@pytest.mark.parametrize(
    "code", ["if not leading { return }; reply Value", "if leading { reply Value }"]
)
def test_the_slice_follows_conditions_and_messages_without_fields(explain, code):
    changes = [t for t in list_texts(explain(SERVER.replace("HANDLER", code)), "step") if "→" in t]
    assert changes == ["leading: false → true"]


def test_a_handler_that_only_answers_shows_what_it_reads(explain):
    trace = explain(SERVER.replace("HANDLER", "if leading { reply Value }"))
    assert "reads leading = true (since step 1)" in list_texts(trace, "step")


LOST_UPDATE = """
var counter: 0..2
role Worker[2] {
  var copy: 0..2
  var phase: 0..2
  action load when phase == 0 { copy := counter; phase := 1 }
  action store when phase == 1 { if copy < 2 { counter := copy + 1 }; phase := 2 }
}
invariant p { counter == count(w for w in Worker if w.phase == 2) }
"""


def test_a_lost_update_shows_its_reads_and_the_write_of_an_equal_value(explain):
    trace = explain(LOST_UPDATE)
    assert " ".join(list_texts(trace, "step")).count("counter = 0") == 2
    assert "counter := 1 (unchanged)" in list_texts(trace, "step")
    assert "counter := 1 (unchanged)" in trace.render()
    assert trace.render("text", "brief").count("counter = 1") == 2


TICKS = """
message Tick(round: 0..1)
role Source {
  var round: 0..2
  action tick when round < 2 { send Tick(round) to Sink.1; round += 1 }
}
role Sink {
  var ready: bool
  var early: bool
  on Tick(r) { if r == 0 { ready := true } else { early := EARLY } }
}
invariant p { not Sink.1.early }
"""


def test_a_message_is_highlighted_if_its_delivery_avoids_the_violation(explain):
    trace = explain(TICKS.replace("EARLY", "not ready"))
    assert [trace.message(n).text for n in trace.missed] == ["Tick(0)"]
    assert "if Tick(round: 0) from Source had reached Sink before step 3" in trace.render()


def test_a_message_that_changes_nothing_is_left_to_the_text_and_the_viewer(explain):
    trace = explain(TICKS.replace("EARLY", "true"))
    assert not trace.missed
    assert [e.get("id") for e in of_class(drawn(trace), "message")] == ["message-1"]
    assert "Tick(round: 0) from Source to Sink" in trace.render()
    assert 'id="message-0"' in view_trace(trace)["diagram"]["markup"]


def test_a_delivery_that_violates_another_property_is_no_cure(spec):
    text = TICKS.replace("EARLY", "not ready")
    (job,) = load(spec(f"spec s\n{text}invariant q {{ not Sink.1.ready }}"))
    assert not check(job, Options(engine="python")).result("p").trace.missed


SPLIT = """
message Decide(commit: bool)
message Done
role Coordinator {
  var phase: 0..2
  action commit when phase == 0 { phase := 1; send Decide(true) to Member.1 }
  on Done when phase == 1 { phase := 2; broadcast Decide(false) to Member }
}
role Member[2] { var state: option<bool>; on Decide(c) { state := some(c); if c { reply Done } } }
invariant p { not (Member.1.state == some(true) and Member.2.state == some(false)) }
"""
REFUSED = """
message Ask
message Yes
message Stop
role Client {
  var done: bool
  on start { send Ask to Server.1; send Stop to Server.1 }
  on Yes { done := true }
}
role Server { var stopped: bool; on Stop { stopped := true }; on Ask { if not stopped { reply Yes } } }
invariant p { not Client.1.done }
"""


@pytest.mark.parametrize("text", [SPLIT, REFUSED], ids=["erases the witness", "disables a step"])
def test_a_delivery_that_only_derails_the_run_is_no_cure(explain, text):
    trace = explain(text)
    assert any(m.fate == "in flight" for m in trace.messages)
    assert not trace.missed
    assert not trace.causes


def test_a_step_lists_all_its_sends_or_none(explain):
    trace = explain(
        """
        message Ping
        message Pong
        role A { on start { send Ping to B.1; broadcast Pong to B } }
        role B[2] { var n: 0..2; on Ping { n += 1 }; on Pong { n += 1 } }
        invariant p { B.1.n < 2 }
        """
    )
    assert [caption.text for caption in describe_traffic(trace, Texts(trace), trace.steps[1])] == [
        "sends Ping to B.1",
        "sends Pong to B.1 (delivered), B.2 (undelivered)",
    ]


@pytest.mark.parametrize(
    ("more", "caveat"), [("", ""), ("; crash C at most 1", " if no further fault occurs")]
)
def test_further_faults_are_mentioned_only_if_they_are_possible(explain, more, caveat):
    trace = explain(
        f"""
        message Pay
        role A {{ on start {{ send Pay to B.1 }} }}
        role B {{ var paid: bool; on Pay {{ paid := true }} }}
        role C {{ var on_duty: bool }}
        faults {{ lose at most 1{more} }}
        quiescent p {{ B.1.paid }}
        """
    )
    assert trace.turning_point == f"the violation is inevitable{caveat}"
    assert trace.causes[0].endswith("the run could have ended without this violation")


def test_the_receiver_of_a_byzantine_message_is_not_drawn_as_faulty(explain):
    trace = explain(
        """
        message Vote
        role Liar { on Vote { skip } }
        role Honest { var fooled: bool; on Vote { fooled := true } }
        faults { byzantine Liar at most 1 }
        invariant p { not Honest.1.fooled }
        """
    )
    assert trace.steps[-1].fault
    assert ORANGE not in [e.get("fill") for e in of_class(drawn(trace), "step")[-1]]


STALE_CACHE = """
var row: 0..1
var entry: option<0..1>
role Reader { process { let v = row; entry := some(v) } }
role Writer { process { row := 1; entry := none } }
role Auditor { var n: 0..3; process { n += 1; n += 1; n += 1 } }
"""


def test_the_decisive_step_makes_a_violation_at_rest_unavoidable(explain):
    trace = explain(STALE_CACHE + "quiescent p { entry == none or entry == some(row) }")
    assert trace.steps[trace.decisive].title == "entry := none"
    assert "from here on, the violation is inevitable" in list_texts(trace, "step")


def test_no_step_is_decisive_without_a_proof(explain, monkeypatch):
    monkeypatch.setattr(turning_point, "TRANSITIONS", 3)
    assert explain(STALE_CACHE + "quiescent p { entry != some(0) or row == 0 }").decisive is None


def test_the_decisive_step_of_a_deadlock(explain):
    trace = explain(
        """
        var a: mutex
        var b: mutex
        role One { var n: 0..1; process { lock a { n := 1; lock b { skip } } } }
        role Two { var n: 0..1; process { lock b { n := 1; lock a { skip } } } }
        """,
        "no_deadlock",
    )
    assert trace.decisive == max(s.number for s in trace.steps if s.title.startswith("lock"))
    assert trace.decisive < trace.length
    assert trace.witness == Witness("One waits for Two waits for One")


ROLLBACK = """
enum Status { begun, rolling_back, finished }
var status: Status = begun
var beat: bool
fair action expire when status == begun { status := rolling_back }
fair action retry when status == rolling_back { beat := not beat }
action finish when CAN_FINISH { status := finished }
eventually p { status == finished }
"""


@pytest.mark.parametrize(
    ("guard", "decisive"), [("status == begun", 1), ("beat", None), ("false", None)]
)
def test_the_decisive_step_of_a_lasso_puts_the_goal_out_of_reach(explain, guard, decisive):
    trace = explain(ROLLBACK.replace("CAN_FINISH", guard))
    assert trace.decisive == decisive
    assert "`status` is rolling_back" in trace.render()
    assert trace.witness.context.endswith("status is rolling_back")


def test_ticks_have_no_row(explain):
    trace = explain(
        """
        role Standby {
          timer wait: 0..15 = 15
          var leading: bool
          timeout take_over when wait == 0 { leading := true }
        }
        invariant p { not Standby.1.leading }
        """
    )
    rows = list_texts(trace, "step")
    assert not [t for t in rows if "time passes" in t]
    assert list_texts(trace, "time") == ["t=0", "t=15"]
    assert trace.render().count("time passes") == 15


def test_a_cycle_may_begin_with_merged_ticks(explain):
    trace = explain(
        """
        role Clock {
          timer wait: 0..3 = 3
          var done: bool
          timeout ring when wait == 0 { wait := 3 }
        }
        eventually p { Clock.1.done }
        """
    )
    assert trace.steps[trace.loop + 1].is_merged
    assert len(of_class(drawn(trace), "round")) == 1


PAIRS = """spec pairs
message Ping
role Sender[2] { var done: bool; action ping when not done { done := true; send Ping to Sink.1 } }
role Sink { var seen: 0..2; on Ping { seen += 1 } }
invariant p { Sink.1.seen < 2 }
"""


def test_a_message_is_received_right_after_it_is_sent_if_possible(lowered):
    machine = PythonMachine(lowered(PAIRS))
    states = [machine.initial()[0][0]]
    for name in ("ping", "ping", "Ping", "Ping"):
        states.append(
            next(s.target for s in machine.steps_from(states[-1]) if name in s.action.name)
        )
    run = minimal(machine, 0, Run(tuple(states))).run
    validate(machine, 0, run)
    trace = replay(machine, machine.system.properties[0], run, spec="", model="")
    assert [m.ended - m.sent for m in trace.messages] == [1, 1]


BLOCK, NUMBER = t.Symbols("Block", 2), t.Int(0, 1 << 30)


def list_messages(kind, fields, *contents):
    of = t.Message((t.MessageKind(kind, tuple((f"f{n}", one) for n, one in enumerate(fields))),))
    texts = [Phrase(Shown(of, (0, *content))) for content in contents]
    return [Message(n, kind, text, 0, 1, 0, 1, "received") for n, text in enumerate(texts)]


def test_a_shortened_label_keeps_the_case_and_the_inner_field_that_differ():
    request = t.Message(
        tuple(t.MessageKind(k, (("a", NUMBER), ("b", BLOCK))) for k in ("Put", "Get"))
    )
    contents = [((0, 0, 1),), ((0, 1, 1),), ((1, 1, 1),)]
    labels = list_labels(list_messages("Call", [request], *contents))
    assert [one[-1] for one in labels.values()] == [
        "Call(Put(0, …))",
        "Call(Put(1, …))",
        "Call(Get(…))",
    ]


def test_a_shortened_label_keeps_the_field_that_differs():
    votes = [(1000000, 2000000, (1, block), 3000000) for block in (0, 1)]
    messages = list_messages("Precommit", [NUMBER, NUMBER, t.Option(BLOCK), NUMBER], *votes)
    assert [labels[0] for labels in list_labels(messages).values()] == [
        f"Precommit(…, Block.{n}, …)" for n in (1, 2)
    ]
    assert all(label.startswith("Precommit(") for label in list_labels(messages)[0])


@pytest.mark.parametrize(
    ("entries", "short"),
    [(((1, 0), (1, 1), (1, 0)), "[0, 1, 0]"), (((1, 0), (1, 1), (0,)), "[P.1: 0, P.2: 1]")],
)
def test_a_label_omits_the_keys_of_a_vector(entries, short):
    text = Phrase(Shown(t.partial_map(t.Symbols("P", 3), NUMBER), entries))
    assert abbreviate(text) == short


def test_the_effect_of_a_saga_is_labelled_at_the_node_that_acts():
    (job,) = (job for job in load(MODELS["trip_saga"]) if job.name == "bug")
    name = "all_or_compensated"
    trace = check(job, Options((name,), engine="python")).result(name).trace
    effects = [tag for tag in trace.tags if tag.text != "begin"]
    assert {trace.lanes[tag.lane].name for tag in effects} == {"Service"}


def test_a_quiescent_state_names_the_guard_that_holds_a_message_back(explain):
    trace = explain("""message Ask
message Note
role Peer[2] {
  var waiting: bool = false
  var listens: bool = false
  action ask when not waiting { waiting := true; broadcast Ask to others; send Note to self }
  on Ask when not waiting { skip }
  on Note when listens { listens := false }
}
quiescent p { exists q in Peer: not q.waiting }""")
    assert [line for line in trace.reasons if "accept" in line] == [
        "Peer.2 does not accept Ask from Peer.1: `waiting` is true",
        "Peer.1 does not accept Note from Peer.1: `listens` is false",
        "Peer.1 does not accept Ask from Peer.2: `waiting` is true",
        "Peer.2 does not accept Note from Peer.2: `listens` is false",
    ]


def test_instances_with_equal_state_keep_their_names(explain):
    trace = explain(
        """
        component Counter { shared var n: 0..1 = 0; atomic proc bump() { n := 1 } }
        use a: Counter
        use b: Counter
        role R { on start { a.bump(); b.bump() } }
        invariant p { a.n + b.n < 2 }
        """
    )
    assert [one.text for one in describe_state(trace, final=False)] == ["a: n = 0", "b: n = 0"]


def test_a_map_comprehension_inside_enabled_is_explained(explained):
    """The comprehension is a fold whose own type is a map."""
    report = explained("""var box: map<0..1, bool>
    var done: bool = false
    action finish when box == [k: false for k in 0..1] { done := true }
    invariant stuck { not enabled(finish) }""")
    assert "stuck is violated" in report.result("stuck").trace.render("text")
