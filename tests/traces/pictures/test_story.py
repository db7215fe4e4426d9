"""The story of a picture: folded rows, lanes of threads, tested causes and the headline."""

import re

import pytest

from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, load
from dsmc.ir import types as t
from dsmc.traces import minimal
from dsmc.traces.record.data import Change
from dsmc.traces.record.phrases import Phrase, StepRef
from dsmc.traces.record.terms import Shown
from dsmc.traces.render.text import render_for_terminal
from dsmc.traces.story.build import build_story
from dsmc.traces.story.tail import take_tail
from dsmc.traces.wording import words
from tests.support.geometry import find_collisions
from tests.support.golden import MODELS


@pytest.fixture
def explain(spec):
    def run(text, name="p"):
        (job,) = load(spec(f"spec s\n{text}"))
        trace = check(job, Options((name,), engine="python")).result(name).trace
        assert not find_collisions(trace.render("svg"))
        return trace

    return run


def list_lines(trace):
    return [caption.text for row in build_story(trace).rows for caption in row.captions]


LATE_WRITE = """
history x: register<0..1> = 0
message Write
message Read
message Value(v: 0..1)
role Replica[2] {
  var stored: 0..1 = 0
  on Write { stored := 1 }
  on Read { reply Value(stored) }
}
role Writer { on start { begin x.write(1); broadcast Write to Replica } }
role Reader {
  process {
    for n in 1..2 {
      begin x.read
      pick r in Replica
      let target = r
      send Read to target
      receive { Value(v) { end x.read -> v } }
    }
  }
}
guarantee linearizable(x)
"""


def test_bookkeeping_is_folded_and_the_missing_write_is_drawn(explain):
    trace = explain(LATE_WRITE, "linearizable")
    assert "pick r in Replica" in list_lines(trace)
    assert "target" not in trace.render("svg")
    assert "let target = r" in trace.render()
    assert [trace.message(n).kind for n in trace.missed] == ["Write"]
    assert [trace.message(n).kind for n in trace.chain] == ["Value", "Read", "Value"]


def test_nothing_is_highlighted_without_its_replay(explain, monkeypatch):
    monkeypatch.setattr(minimal, "STEPS", 0)
    trace = explain(LATE_WRITE, "linearizable")
    assert trace.missed == trace.chain == trace.culprits == ()


THREADS = """
role Host {
  var n: 0..2 = 0
  process w[2] { let seen = n; n := seen + 1 }
}
quiescent p { Host.n == 2 }
"""


def test_racing_threads_have_lanes_and_a_race(explain):
    trace = explain(THREADS)
    story = build_story(trace)
    names = [story.name_lane(lane) for lane in story.order]
    assert names == ["Host (thread 0)", "Host (thread 1)"]
    assert [lane.name for lane in trace.lanes] == ["Host"]
    (race,) = story.edges
    late, early = (trace.steps[n] for n in (race.source, race.target))
    assert late.title.startswith("n := seen + 1")
    assert early.title.startswith("let seen = n")
    assert story.steps[late.number].lane != story.steps[early.number].lane
    assert sum("reads n = 0" in line for line in list_lines(trace)) == 2
    assert "n := 1 (unchanged)" in list_lines(trace)


def test_unfinished_work_that_would_avert_the_violation_is_named(explain):
    trace = explain("""role Web {
  var seen: bool
  var posts: 0..2
  process w[2] { if not seen { posts += 1; seen := true } }
}
invariant p { Web.posts <= 1 }""")
    assert words.title(trace) == "p is violated: Web.posts is 2, more than 1"
    assert "missing: Web has not reached `seen := true` (line 5)" in list_lines(trace)
    assert "if `seen := true` at Web (enabled since step 2) had come before" in trace.render()


def test_a_branch_has_its_values_and_a_read_its_source(explain):
    trace = explain("""message Put(n: 0..2)
message Refused
role A {
  var refused: bool
  process { send Put(1) to B.1; send Put(1) to B.1 }
  on Refused { refused := true }
}
role B {
  var highest: 0..2
  on Put(k) { if k > highest { highest := k } else { reply Refused } }
}
invariant p { not A.refused }""")
    lines = "; ".join(list_lines(trace))
    assert "`k > highest` is false: 1 <= 1; reads highest = 1 (since step 2)" in lines


def test_the_decisive_code_is_quoted_with_its_constants(explain):
    trace = explain("""const CHECK = false
const UNUSED = 1
message Go(n: 0..1)
role A { on start { broadcast Go(1) to B } }
role B[2] {
  var seen: set<0..1>
  on Go(n) when seen == {} and
      (n == 0 or not CHECK) {
    seen += n  # a } in a comment
    skip
  }
  action other { skip }
}
invariant p { B.1.seen == {} }""")
    code = "on Go(n) when seen == {} and (n == 0 or not CHECK)"
    assert list_lines(trace)[-1].endswith("because CHECK is false")
    assert code not in "".join(list_lines(trace))

    untested = replace(trace, findings=(), culprits=(), causes=())
    assert f"`{code}`" in list_lines(untested)
    assert build_story(untested).notes[-1] == "constants: CHECK = false"


def test_a_derived_constant_is_given_by_its_value(explain):
    trace = explain("""const FINE = false
const SCALE = if FINE then 1000 else 1
role Bucket { var tokens: 0..5000; action add when tokens < 2 * SCALE { tokens += SCALE } }
invariant p { Bucket.tokens < 2 * SCALE }""")
    assert build_story(trace).notes[-1] == "constants: SCALE = 1"


def test_a_crash_names_the_statement_that_it_prevents(explain):
    trace = explain("""role A {
  stable saved: bool
  stable published: bool
  process { if not saved { saved := true; published := true } }
}
faults { crash A at most 1 }
quiescent p { A.saved == A.published }""")
    assert any("crashes before `published := true` (line" in line for line in list_lines(trace))


OVERTAKEN = """
message Book
message Cancel
role Client { on start { send Book to Hotel.1; send Cancel to Hotel.1 } }
role Hotel {
  var booked: bool
  var cancelled: bool
  on Book { booked := true }
  on Cancel { booked := false; cancelled := true }
}
"""


@pytest.mark.parametrize(
    "prop",
    ["quiescent p { not Hotel.booked }", "invariant p { not (Hotel.booked and Hotel.cancelled) }"],
)
def test_the_late_message_is_the_cause(explain, prop):
    trace = explain(OVERTAKEN + prop)
    (cause,) = trace.culprits
    titles = [trace.steps[n].title for n in (cause.overtaken_by, cause.step)]
    assert titles == ["on Cancel from Client", "on Book from Client"]


def test_an_order_that_does_not_matter_is_no_race(explain):
    text = OVERTAKEN.replace("booked := false;", "booked := booked;")
    assert not explain(text + "invariant p { not (Hotel.booked and Hotel.cancelled) }").culprits


def test_a_redelivery_is_marked_without_the_internals_of_the_queue(explain):
    trace = explain("""import "std/queue.dsm"
use jobs: Queue<Worker, 1..1>
var done: 0..3 = 0
role Api { on start { jobs.publish(1) } }
role Worker { on jobs.deliver(j) { done += 1 } }
invariant p { done <= 1 }""")
    (cause,) = trace.culprits
    assert trace.steps[cause.step].title == "jobs: timeout of a delivery, requeue 1"
    assert "again, as in step 2" in list_lines(trace)
    assert "nothing to acknowledge" in [m.label for m in trace.messages]


def test_a_rollback_needs_a_transaction(spec):
    path = spec("""spec s
import "std/database.dsm"
use db: Database<0..0, bool>
use other: Database<0..0, bool> with db
role App {
  var done: bool
  process { db.rollback(); db.begin(); db.rollback(); done := true }
}
invariant p { not App.done }""")
    report = check(*load(path), Options(("p",), engine="python"))
    trace = report.result("p").trace
    assert trace.steps[1].title == "db: nothing to roll back"
    assert list_lines(trace)[0] == "db: begin read_committed, rollback"
    assert [name for name in report.configuration.describe() if "assume" in name] == [
        "db, other assume"
    ]


def test_a_thread_is_labelled_where_the_property_looks(explain):
    trace = explain("""role P[2] { var n: bool
 process { n := true; inside: n := false } }
invariant p { not (P.1.at(inside) and P.2.at(inside)) }""")
    assert sorted((tag.lane, tag.text) for tag in trace.tags) == [
        (0, "at inside"),
        (1, "at inside"),
    ]


@pytest.mark.parametrize(
    ("prop", "title"),
    [
        (
            "## The cache is fresh. More.\ninvariant p { entry == some(row) }",
            "“The cache is fresh”, but entry is 0 and row is 2",
        ),
        ("transition p { row <= old(row) }", "row goes from 0 to 2"),
    ],
)
def test_the_headline_is_a_sentence(explain, prop, title):
    trace = explain(
        f"var row: 0..2\nvar entry: option<0..2> = some(0)\naction w {{ row := 2 }}\n{prop}"
    )
    assert words.title(trace) == f"p is violated: {title}"


def test_a_long_value_shows_only_what_changes():
    holder = t.Option(t.Symbols("Candidate", 2))
    lease = t.Record("Lease", (("holder", holder), ("version", t.Int(0, 2)), ("renewed", t.BOOL)))
    was, now = (Phrase(Shown(lease, (0, (1, 0), version, False))) for version in (1, 2))
    change = Change("lease", was, now, None)
    assert words.brief(None, change, None) == "lease.version: 1 → 2"


def test_a_branch_says_what_it_skips(explain):
    trace = explain("""role A {
  var n: 0..2 = 1
  var done: bool
  process { n := 0; if n == 2 { done := true } }
}
quiescent p { A.done }""")
    assert "`n == 2` is false: 0 != 2, so skips `done := true`" in "; ".join(list_lines(trace))


def test_a_spec_without_roles_has_a_lane_for_each_first_parameter(explain):
    trace = explain("""symbols Site[2]
var n: map<Site, bool>
action raise(s in Site) { n[s] := true }
invariant p { exists s in Site: not n[s] }""")
    story = build_story(trace)
    assert [story.name_lane(lane) for lane in story.order] == ["Site.1", "Site.2"]
    assert "Site.2" in trace.render("dot")


@pytest.mark.parametrize("text", [THREADS, OVERTAKEN + "quiescent p { not Hotel.booked }"])
def test_every_step_that_a_picture_names_has_its_number(explain, text):
    trace = explain(text)
    numbers = {c.steps[0] for row in build_story(trace).rows for c in row.captions if c.steps}
    named = re.findall(r"step (\d+)", " ".join((*list_lines(trace), *words.why(trace))))
    assert named
    assert set(map(int, named)) <= numbers


WAIT = """
enum Key { price, stock }
role Cache {
  timer ttl: map<Key, 0..6> = [price: 6, stock: 6]
  var present: set<Key> = {price, stock}
  deadline evict(k in Key) when k in present and ttl[k] == 0 { present -= k }
}
invariant p { price in Cache.present or stock not in Cache.present }
"""


def test_each_entry_of_a_timer_expires_when_it_does_in_the_run(explain):
    assert [timer.text for timer in build_story(explain(WAIT)).timers] == [
        "ttl[price] = 6, until t=6",
        "ttl[stock] = 6, until t=6",
    ]


def test_a_long_wait_is_one_entry_on_the_terminal_only(explain):
    trace = explain(WAIT)
    text = render_for_terminal(trace)
    assert (text.count("time passes"), trace.render().count("time passes")) == (1, 6)
    assert "(6 ticks, steps 1 to 6)" in text
    assert "Cache.ttl[stock]: 6 → 0" in text


def test_a_graph_links_its_folded_steps_and_calls(explain):
    graph = explain("""import "std/database.dsm"
use db: Database<0..1, bool>
role App { process { db.begin(); db.insert(0, true); db.write(1, true); db.commit() } }
invariant p { db.rows.len < 2 }
""").render("dot")
    following = dict(re.findall(r'(\w+) -> (\w+) \[kind="lane"', graph))
    lane = ["start0"]
    while lane[-1] in following:
        lane.append(following[lane[-1]])
    steps = sorted(re.findall(r"(?m)^  (step\d+) \[", graph))
    assert len(steps) > 3
    assert ([node for node in lane if node in steps], lane[-1]) == (steps, "end0")
    assert 'kind="undelivered"' not in graph


def test_the_effect_of_a_saga_is_that_of_the_acting_node():
    job = next(job for job in load(MODELS["trip_saga"]) if job.name == "bug")
    trace = check(job, Options(("all_or_compensated",))).result("all_or_compensated").trace
    effects = [text for step in trace.steps for text in step.said if " step " in text]
    assert effects
    assert all(re.fullmatch(r"(performs|cancels) step \w+ for \w+", one) for one in effects)


DEFERRING = """
import "std/database.dsm"
use db: Database<0..0, 0..2>
init { db.rows[0] := 0 }
ghost paid: 0..2 = 0
role A {
  process {
    db.begin()
    on commit { paid += 2 }
    db.rollback()
    db.begin()
    db.write(0, 1)
    on commit { paid += 1 }
    db.commit()
  }
}
invariant p { paid == 0 }
invariant unrelated { db.rows[0] == 0 }
"""


def test_deferred_code_is_drawn_if_it_runs_and_matters(explain):
    picture = " ".join(list_lines(explain(DEFERRING)))
    assert "defer paid += 1 until the commit" in picture
    assert "paid += 2" not in picture
    assert "defer" not in " ".join(list_lines(explain(DEFERRING, "unrelated")))


def test_a_tail_keeps_its_tags_and_bars_at_their_steps(explain):
    trace = explain(LATE_WRITE, "linearizable")
    for length in range(1, trace.length):
        tail, skipped = take_tail(trace, length), trace.length - length
        assert [(tag.step + skipped, tag.text) for tag in tail.tags] == [
            (tag.step, tag.text) for tag in trace.tags if tag.step > skipped
        ]
        assert all(tail.render(format) for format in ("text", "svg", "dot", "json", "mermaid"))
    bars = [(bar.begun, bar.ended) for bar in take_tail(trace, 1).operations]
    assert bars == [(0, None), (0, 1)]


def test_a_tail_cites_its_own_step_numbers(explain):
    trace = explain(LATE_WRITE, "linearizable")
    reason = Phrase(StepRef(trace.length), " follows ", StepRef(1))
    tail = take_tail(replace(trace, reasons=(reason,)), 2)
    assert tail.reasons == ("step 2 follows an earlier step",)


def test_the_threads_of_a_deadlock_have_lanes_of_their_own(explain):
    trace = explain(
        """role A {
  var x: 0..2
  process first { x := 1; await x == 0 }
  process second { await x == 1; x := 2; await x == 0 }
}
no deadlock""",
        "no_deadlock",
    )
    story = build_story(trace)
    assert [story.name_lane(n) for n in story.order] == ["A (first)", "A (second)"]
