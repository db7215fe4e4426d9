"""A report blames the right thing, and shows the code to write if the spec only records its events badly."""

import re

import pytest

from dsmc import Options, check, load

SAGA = """enum Step { charge }
enum Phase { idle, running, charged, closed }
history order: saga<Step>
role Shop {
  stable phase: Phase = idle
  action place when phase == idle { atomic { phase := running; order.begin } }
  timeout pay when phase == running { PAY }
  timeout close when phase == charged { CLOSE }
}
faults { restart Shop at most 1 }
guarantee all_or_compensated(order)
"""
PAY = "phase := charged; order.step(charge)"
CLOSE = "phase := closed; order.end"

ROOMS = """type Post = 1..2
message Show(post: Post)
history b: broadcast<Post>
network fifo
role Server {
  var posted: set<Post> = {}
  action post(p in Post, room in subsets(Member)) when p not in posted and room.len == SIZE {
    posted += p
    b.send(p)
    broadcast Show(p) to room
  }
}
role Member[3] { on Show(p) { b.deliver(p) } }
guarantee GUARANTEE(b)
"""

FLUSH = """message Copy
role Leader {
  var version: 0..2 = 0
  var saved: 0..2 = 0
  var dirty: bool = false
  var confirmed: bool = false
  on start { send Copy to Follower }
  timeout change when version < 2 { version += 1; dirty := true }
  process {
    await dirty
    saved := version
    if saved == version { dirty := false }
  }
  timeout confirm when version == 2 and not dirty { confirmed := true }
}
role Follower {
  var has_copy: bool = false
  on Copy { has_copy := true }
}
invariant safe { Leader.confirmed implies Leader.saved == 2 or Follower.has_copy }
"""

BOOKING = """import "std/rpc.dsm"
enum Step { car }
use shop: RemoteCall<Client, Service, Step, bool>
history trip: saga<Step>
role Client {
  process {
    trip[self].begin
    if shop.call(Service, car) != none { trip[self].end }
  }
}
role Service { on shop.serve(_, step) { trip[Client].step(step); return true } }
guarantee all_or_compensated(trip)
"""


@pytest.fixture
def run(run_dsmc, spec):
    return lambda text, *options: run_dsmc("check", spec(text), "--threads", "1", *options)


def write_saga(*, pay=f"atomic {{ {PAY} }}", close=f"atomic {{ {CLOSE} }}"):
    return SAGA.replace("PAY", pay).replace("CLOSE", close)


def find_advised_code(output):
    """Return the last code of the only help line."""
    (line,) = re.findall(r"(?m)^ *help: .*", output)
    return re.findall(r"`([^`]*)`", line)[-1]


def test_a_crash_between_a_write_and_its_event_comes_first_and_the_advice_mends_it(run):
    failed = run(write_saga(close=CLOSE))
    assert failed.exit_code == 1
    first = "This run needs Shop to crash between `phase := closed` and `order.end` (step 3).\n"
    assert failed.stdout.startswith(first)
    assert run(write_saga(close=find_advised_code(failed.stdout))).exit_code == 0


def test_a_crash_between_an_event_and_its_write_gets_the_same_advice(run):
    pay = "order.step(charge); phase := charged"
    once = "guarantee exactly_once(order)\n"
    failed = run(write_saga(pay=pay) + once)
    assert "crash between `order.step(charge)` and `phase := charged`" in failed.stdout
    assert run(write_saga(pay=find_advised_code(failed.stdout)) + once).exit_code == 0


def test_a_test_offers_no_line_that_accepts_such_a_crash(run_dsmc, spec):
    output = run_dsmc("test", spec(write_saga(close=CLOSE) + "model m {}")).stdout
    assert find_advised_code(output) == f"atomic {{ {CLOSE} }}"


def test_an_event_that_is_never_written_gets_no_advice_on_atomic(run):
    failed = run(write_saga(close="phase := closed"), "--no-strict")
    assert failed.exit_code != 0
    assert "write `atomic" not in failed.stdout


def test_an_order_that_lacks_only_an_unsent_message_shows_the_destinations(run):
    text = ROOMS.replace("SIZE", "2").replace("GUARANTEE", "total_order")
    failed = run(text)
    assert failed.exit_code == 1
    event = find_advised_code(failed.stdout)
    assert event == "b.send(p, to: room)"
    assert run(text.replace("b.send(p)", event)).exit_code == 0


def test_a_message_that_is_only_overtaken_gets_no_advice_on_destinations(run):
    text = ROOMS.replace("SIZE", "3").replace("GUARANTEE", "fifo_order")
    failed = run(text.replace("network fifo\n", ""))
    assert "FIFO violation" in failed.stdout
    assert "to:" not in failed.stdout


def test_a_race_inside_a_node_is_named_instead_of_a_slow_message(run):
    output = run(FLUSH).stdout
    assert re.search(r"\nrace on Leader\.(dirty|version)", output)
    assert "\norder: " not in output


def test_a_picture_says_that_a_call_has_timed_out_and_that_its_reply_is_discarded(spec):
    (job,) = load(spec(BOOKING))
    trace = check(job, Options(threads=1)).result("all_or_compensated_at_rest").shown
    labels = re.findall(r">([^<]+)</t(?:ext|span)>", trace.render("svg", "brief"))
    assert any(label.startswith("times out") for label in labels)
    assert "discarded" in labels
    assert "(discarded" in trace.render("mermaid")


def test_a_brief_picture_labels_the_handler_that_ignores_its_message(run):
    text = """message Open
    message Job
    role Boss { on start { send Open to Worker; send Job to Worker } }
    role Worker {
      var is_open: bool = false
      var is_done: bool = false
      on Open { is_open := true }
      on Job { if is_open { is_done := true } }
    }
    quiescent done { Worker.is_done }"""
    assert "on Job from Boss; `is_open` is false" in run(text, "--detail", "brief").stdout
