"""A violated guarantee is named in the spec's terms, and its picture shows the evidence."""

import functools
import json
from xml.etree import ElementTree as ET

import pytest

from dsmc.base.frozen import replace
from dsmc.checker.api import check, load
from dsmc.histories.words import value as show_value
from dsmc.traces.page.trace_view import view_trace
from dsmc.traces.record.phrases import Phrase
from dsmc.traces.record.terms import Form, Item, Term
from dsmc.traces.render import OPTIONAL, RENDERERS, mermaid
from dsmc.traces.wording import words
from tests.support.common import ROOT
from tests.support.geometry import SVG, find_collisions
from tests.support.pages import read_page
from tests.support.pictures.svg import (
    drawn,
    find_ends,
    find_lanes,
    make_random_trace,
    of_class,
    texts,
    trace_of,
)

#: By `SPEC/PROPERTY`, for the specs in tests/data/anomalies.
SENTENCES = {
    "backup/linearizable": "Stale read: Reader read 0 from cart after Writer's write of 1 had completed.",
    "backup/available": "Unavailability: Writer's put is never answered during the partition {",
    "bank/serializable": "Lost update: Teller.1 and Teller.2 both read and wrote checking,",
    "broker/fifo_order": "FIFO violation: Consumer delivered 2 before 1, although Producer had sent 1",
    "broker/no_duplication": "Duplicate delivery: Consumer delivered 1 twice.",
    "broker/reliable": "Undelivered message: Consumer never delivers 2, which Producer sent.",
    "eager/atomic_commit_ac2": "Commit without unanimity: Shard.1 committed, although Shard.3 had not",
    "eager/atomic_commit_ac5": "Blocked participant: Shard.1 never decides.",
    "lww/convergent": "Divergence: in the end Editor.1 shows blue, but Editor.2 shows red.",
    "trip/all_or_compensated": "Duplicate compensation: Agent compensated step 2 twice.",
}


@functools.cache
def check_spec(name):
    if name.startswith("guide/"):
        return check(next(job for job in load(ROOT / f"models/{name}.dsm") if job.name == "bug"))
    return check(load(ROOT / f"tests/data/anomalies/{name}.dsm")[0])


def find_trace(path):
    spec, _, name = path.rpartition("/")
    return check_spec(spec).result(name).trace


def find_circle(picture, step):
    circle = picture.find(f"{SVG}g[@id='step-{step}']/{SVG}circle")
    return complex(float(circle.get("cx")), float(circle.get("cy")))


@pytest.mark.not_in_ci(but=["backup/available", "broker/no_duplication", "broker/reliable"])
@pytest.mark.parametrize(("path", "start"), SENTENCES.items())
def test_every_format_opens_with_the_anomaly(path, start):
    trace = find_trace(path)
    sentence, picture = trace.diagnosis.sentence, drawn(trace)
    assert sentence.startswith(start)
    assert RENDERERS["txt"](trace).startswith(sentence)
    assert " ".join(texts(picture)).startswith(sentence)
    assert json.loads(RENDERERS["json"](trace))["anomaly"]["sentence"] == sentence
    assert view_trace(trace)["anomaly"] == sentence
    assert sentence.partition(":")[0] in OPTIONAL["mmd"](trace)
    assert len(of_class(picture, "tag")) == len(trace.tags)
    assert of_class(picture, "culprit") or of_class(picture, "cited")
    assert not find_collisions(RENDERERS["svg"](trace))


def test_the_viewer_has_every_step_and_the_marks_of_the_picture():
    trace = find_trace("bank/serializable")
    shown, saved = ET.fromstring(view_trace(trace)["diagram"]["markup"]), drawn(trace)
    assert len(of_class(saved, "step")) < len(of_class(shown, "step")) == len(trace.steps)
    for kind in ("lane", "tag", "dependency", "cycle"):
        assert [*map(texts, of_class(shown, kind))] == [*map(texts, of_class(saved, kind))]


def test_the_overtaken_message_passes_below_the_delivery():
    trace = find_trace("guide/causal_chat/causal_order")
    picture = drawn(trace)
    (late,) = of_class(picture, "missed")
    start, end = find_ends(late)
    delivery = find_circle(picture, trace.length)
    assert abs(start - find_circle(picture, 1)) < 10
    assert abs(end.real - delivery.real) < 5
    assert end.imag > delivery.imag + 20
    chain = [trace.message(n) for n in trace.chain]
    assert [(m.sender, m.receiver) for m in chain] == [(0, 1), (1, 2)]


def test_transactions_are_bars_beside_their_cycle():
    picture = drawn(find_trace("bank/serializable"))
    assert len(of_class(picture, "operation")) == len(of_class(picture, "dependency")) == 2
    served = [[f"serves Teller.{n}'s read"] for n in (1, 2)]
    assert sorted(map(texts, of_class(picture, "culprit"))) == [["read checking → 0"]] * 2 + served
    assert texts(of_class(picture, "cycle")[0]).count("commit") == 2


def test_a_wall_separates_the_sides_of_a_partition():
    trace = find_trace("backup/available")
    picture = drawn(trace)
    (partition,) = of_class(picture, "partition")
    (wall,) = {float(e.get("x")) for e in partition.iter(f"{SVG}rect") if e.get("width") == "4.0"}
    left = {lane for lane, x in enumerate(find_lanes(picture)) if x < wall}
    assert left in map(set, next(step.cut for step in trace.steps if step.cut).groups)
    assert abs(find_ends(of_class(picture, "missed")[0])[1].real - wall) < 16
    assert "no response" in texts(picture)


SPLIT = """spec split
history r: register<0..1>
role Reader[2] { process { loop { begin r.read; end r.read -> self.index } } }
guarantee convergent(r)
"""


def test_reads_that_never_agree(tmp_path):
    sentence = trace_of(tmp_path, SPLIT, "convergent").diagnosis.sentence
    assert sentence.startswith("Divergence: after the last update")
    assert "Reader.1 keeps reading 0" in sentence
    assert "Reader.2 keeps reading 1" in sentence


def test_control_characters_in_a_recorded_history_are_escaped(run_dsmc, spec):
    events = (
        f'{{:process 0 :type :{kind} :f :read :value "ok\\u001b[0m"}}' for kind in ("invoke", "ok")
    )
    path = spec("\n".join(events), "control.edn")
    result = run_dsmc("history", "check", path, "-g", "linearizable")
    assert '"ok\\x1b[0m"' in result.output


NOISY = """spec noisy
role A {
  var total: 0..3
  var amount: 0..3
  var unrelated: 0..9
  process {
    atomic { amount := 2; unrelated := unrelated + 1; unrelated := unrelated + 2; skip; skip }
    atomic { total := amount; unrelated := 7 }
  }
}
## The total stays small, e.g. below two, even if
## it is raised. Nothing else matters.
invariant small { A.1.total < 2 }
"""


def test_pictures_keep_only_what_the_violation_depends_on(tmp_path):
    trace = trace_of(tmp_path, NOISY, "small")
    assert [step.title for step in trace.steps[1:]] == [
        "updates amount, unrelated",
        "updates total, unrelated",
    ]
    changes = [text for text in texts(drawn(trace)) if "→" in text]
    assert changes == [
        "amount: 0 → 2; unrelated: 0 → 3",
        "total: 0 → 2; unrelated: 3 → 7",
    ]  # the titles name it
    assert [[c.name for c in step.incidental] for step in trace.steps[1:]] == [["unrelated"]] * 2
    assert "total = 2" in texts(drawn(trace))
    assert "unrelated: 3 → 7" in RENDERERS["txt"](trace)
    assert "unrelated: 3 → 7" in view_trace(trace)["steps"][2]["effects"]
    assert (
        words.summarise(trace.doc) == "The total stays small, e.g. below two, even if it is raised."
    )


def test_the_state_panel_has_no_generated_names():
    views = (
        view_trace(find_trace(path)) for path in ("eager/atomic_commit_ac2", "backup/available")
    )
    names = {entry["name"] for view in views for entry in view["entries"]}
    assert names == {"main", "done", "data", "partition"}


BLOCKED = """spec blocked
message Old(n: 0..1)
message New
network fifo
role A { process { send Old(1) to B.1; send New to B.1 } }
role B { RECEIVER }
no deadlock
"""


@pytest.mark.parametrize(
    ("receiver", "reason"),
    [
        (
            "process { receive { New { skip } } }",
            "`New` is stuck behind `Old(n: 1)`, the head of the queue from A",
        ),
        (
            "on New { skip }\nprocess { await false }",
            "B does not receive `Old(n: 1)`, the head of the queue from A, which blocks `New`",
        ),
    ],
)
def test_a_deadlock_names_the_head_of_the_queue(tmp_path, receiver, reason):
    trace = trace_of(tmp_path, BLOCKED.replace("RECEIVER", receiver), "no_deadlock")
    assert reason in "\n".join(trace.reasons)


def test_mermaid_stays_within_its_limit_and_marks_faults():
    trace = make_random_trace(3, 1700, seed=1)
    steps = (*trace.steps[:-1], replace(trace.steps[-1], fault="crash", title="crash"))
    source = mermaid.render(replace(trace, steps=steps, loop=10))
    assert mermaid.LIMIT - 500 < len(source) <= mermaid.LIMIT
    assert "are omitted to fit" in source
    assert "1700. crash" in source
    assert source.count("\n  end") == source.count("\n  rect") + source.count("\n  loop") == 2


def test_a_scenario_that_is_impossible_as_expected_is_no_bug(run_dsmc, spec, tmp_path):
    text = "var n: 0..1\naction up when n == 0 { n := 1 }\nscenario twice { up; up }\n"
    page = tmp_path / "page.html"
    for model, status in (("model m { expect twice impossible }", "holds"), ("", "violated")):
        result = run_dsmc("check", spec(text + model), "--html", page)
        assert ("cannot continue" in result.output) == (status == "violated")
        assert read_page(page)["sections"][0]["rows"][0][1]["status"] == status


@pytest.mark.parametrize(
    ("declaration", "body", "name", "sentence", "tag"),
    [
        (
            "kv<bool, 1..2>",
            "begin h.put(true, 1); end h.put; begin h.get(true); end h.get -> none",
            "linearizable",
            "Stale read: C read none from true after its own write of 1 had completed.",
            "get(true) → none",
        ),
        (
            "set<1..3> = {1, 2}",
            "begin h.add(3); end h.add; begin h.read; end h.read -> {1, 2}",
            "linearizable",
            "Stale read: C read {1, 2} after its own addition of 3 had completed.",
            "read → {1, 2}",
        ),
        (
            "cas_register<1..2> = 1",
            "begin h.cas(1, 2); end h.cas -> true; begin h.cas(1, 2); end h.cas -> true",
            "linearizable",
            "Lost update: ",
            "cas(1, 2) → true",
        ),
    ],
)
def test_values_are_written_as_in_the_spec(tmp_path, declaration, body, name, sentence, tag):
    text = f"history h: {declaration}\nrole C {{ process {{ {body} }} }}\nguarantee {name}(h)"
    trace = trace_of(tmp_path, text, name)
    assert trace.diagnosis.sentence.startswith(sentence)
    assert tag in texts(drawn(trace))
    assert "nil" not in RENDERERS["txt"](trace)
    assert show_value((None, 1)) == "[nil 1]"  # as recorded histories still need


def test_the_lock_of_a_server_is_shown_beside_the_transactions(tmp_path):
    text = """
    enum Key { k }
    message Get
    message Got(v: 0..1)
    history h: transactions<Key, 0..1> = 0
    role Client { process {
      h.begin
      send Get to Server.1
      receive { Got(v) { h.read(k, v); h.commit } }
    } }
    role Server {
      var locked: bool = false
      var logged: bool = false
      action acquire when not locked { locked := true; logged := true }
      on Get when locked { reply Got(1) }
    }
    guarantee serializable(h)
    """
    shown = texts(drawn(trace_of(tmp_path, text, "serializable")))
    assert "locked: false → true" in shown
    assert "logged: false → true" not in shown


def test_shortened_labels_keep_the_outcome_and_mark_what_they_omit(tmp_path):
    text = """
    enum Text { the_first_of_two_rather_long_names, the_second_of_two_rather_long_names }
    message Post(text: Text)
    history h: broadcast<Text>
    role A { process {
      atomic { h.send(the_first_of_two_rather_long_names) }
      atomic { h.send(the_second_of_two_rather_long_names)
               send Post(the_second_of_two_rather_long_names) to B.1 }
    } }
    role B { on Post(text) { h.deliver(text) } }
    guarantee fifo_order(h)
    """
    trace = trace_of(tmp_path, text, "fifo_order")
    shown = texts(drawn(trace))
    assert {"the_first_of_two_rather_long_names", "not delivered", "Post(…)"} <= set(shown)
    arguments = [Item(Term(Form.ATOM, name)) for name in ["a_rather_long_value"] * 6]
    long = replace(trace.tags[0], text=Phrase(Term(Form.CASE, "put", tuple(arguments)), " refused"))
    assert "put(…) refused" in texts(drawn(replace(trace, tags=(long,))))


def test_a_recorded_history_gives_the_common_name_of_its_anomaly(run_dsmc, tmp_path):
    path = tmp_path / "dirty.edn"
    path.write_text(
        "{:process 0 :type :invoke :f :txn :value [[:w :x 1]]}\n"
        "{:process 0 :type :fail :f :txn :value [[:w :x 1]]}\n"
        "{:process 1 :type :invoke :f :txn :value [[:r :x nil]]}\n"
        "{:process 1 :type :ok :f :txn :value [[:r :x 1]]}\n"
    )
    command = ["history", "check", str(path), "--guarantee", "serializable", "--out", str(tmp_path)]
    headline = "serializable is violated: G1a (dirty read)"
    assert headline in run_dsmc(*command).output
    for extension in ("svg", "html"):
        assert headline in (tmp_path / f"dirty.edn.serializable.{extension}").read_text("utf-8")
