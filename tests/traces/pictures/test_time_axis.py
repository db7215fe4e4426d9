"""Timed pictures: the time of each row, the bars of timers, folded rounds and held messages."""

import re

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.traces.story.tail import take_tail
from tests.support.explanations import find_trace
from tests.support.geometry import find_collisions
from tests.support.golden import ROOT
from tests.support.pictures.facts import find_falsehoods
from tests.support.pictures.reading import Picture


def draw(text):
    trace = find_trace(text)
    svg = trace.render("svg")
    assert find_falsehoods(trace, svg) == find_collisions(svg) == []
    assert "~" not in svg
    return Picture(svg)


def list_titles(picture):
    return [(line.time, line.texts[0].text) for line in picture.lines]


def list_bars(picture):
    return [(bar.lane, bar.text) for bar in picture.bars]


LEASE = """
role Leader {
  timer lease: 0..2 = 2
  var leading: bool = true
  deadline step_down when leading and lease == 0 { leading := false }
}
role Standby {
  timer wait: 0..3 = 3
  var leading: bool = false
  timeout take_over when not leading and wait == 0 { leading := true }
}
invariant p { not (Leader.1.leading and Standby.1.leading) }
"""


def test_time_passes_for_a_paused_node():
    picture = draw(LEASE + "faults { pause Leader at most 1 }")
    assert list_titles(picture)[-1] == ("t=3", "take_over")
    assert ("Standby", "wait = 3, until t=3") in list_bars(picture)
    assert "time passes" not in [title for _, title in list_titles(picture)]


def measure_pause(picture):
    """Return the titles of the lines at which the bar of a pause begins and ends."""
    (pause,) = picture.pauses
    lines = map(picture.find_line, (pause.top, pause.bottom + 0.5))
    return pause.lane, *(line and line.texts[0].text for line in lines)


def test_a_pause_is_a_bar_until_its_node_resumes():
    picture = draw("""role A {
  timer wait: 0..1 = 1
  timer limit: 0..2 = 2
  var done: bool
  var is_late: bool
  deadline finish when wait == 0 and not done { done := true; is_late := limit == 0 }
}
faults { pause A at most 1 }
invariant p { not A.is_late }""")
    assert measure_pause(picture) == ("A", "pause", "resume")
    assert "paused" in picture.key
    lasting = draw(LEASE + "faults { pause Leader at most 1 }")
    assert measure_pause(lasting) == ("Leader", "pause", None)


def test_a_timer_that_gains_a_tick_expires_early():
    picture = draw(LEASE + "faults { drift at most 1 }")
    assert list_titles(picture)[-1] == ("t=2", "take_over")
    assert ("Standby", "wait = 3, until t=2") in list_bars(picture)


def test_a_timer_that_misses_a_tick_expires_late():
    picture = draw("""role A {
  timer wait: 0..2 = 2
  ghost timer real: 0..3 = 3
  var done: bool
  deadline finish when wait == 0 and not done { done := true }
}
faults { drift at most 1 }
invariant p { A.real == 0 implies A.done }""")
    assert sorted(list_bars(picture)) == [
        ("A", "real = 3, until t=3"),
        ("A", "wait = 2, until t=3"),
    ]


def test_drifting_clocks_have_no_common_time():
    picture = draw("""role Watch[2] {
  clock now: 0..5
  var rung: bool = false
  timeout ring when now >= 3 and not rung { rung := true }
}
faults { drift at most 1 }
invariant p { forall w in Watch, v in Watch: w.rung implies v.now >= 3 }""")
    assert list_titles(picture) == [("now=3", "ring")]
    assert not picture.bars


def test_a_restart_starts_a_volatile_timer_again():
    picture = draw("""role A {
  timer wait: 0..2 = 2
  ghost timer real: 0..3 = 3
  var done: bool
  deadline finish when wait == 0 and not done { done := true }
}
faults { restart A at most 1 }
invariant p { A.real == 0 and A.up implies A.done }""")
    assert sum(text.startswith("wait = 2") for _, text in list_bars(picture)) == 2


def test_a_sleep_from_before_a_tail_is_not_called_a_timeout():
    trace = find_trace("""role A { var done: bool; punctual process { sleep 3; done := true } }
invariant p { not A.done }""")
    assert list_bars(Picture(take_tail(trace, 4).render("svg"))) == [("A", "wait 2, until t=2")]


def test_a_cycle_says_how_long_it_takes():
    picture = draw("""role A {
  timer wait: 0..3 = 3
  var done: bool
  timeout ring when wait == 0 { wait := 3 }
}
eventually p { A.done }""")
    assert "each further cycle adds 3" in picture.legend


POLLING = """
message Renew
message Renewed
network fifo delay at most 1
role Store {
  timer ttl: 0..3 = 3
  timer life: 0..15 = 15
  on Renew { ttl := 3; reply Renewed }
}
role Holder {
  var holds: bool = true
  punctual process {
    loop {
      send Renew to Store
      receive { Renewed { skip } timeout after 3 { holds := false; break } }
      sleep 2
    }
  }
}
"""
FOLDED = POLLING + "invariant p { Store.life > 0 }"
CUT_OFF = POLLING + "faults { partition at most 1 }\ninvariant p { Holder.holds }"


def test_rounds_that_only_restart_timers_share_a_row():
    titles = [title for _, title in list_titles(draw(FOLDED))]
    assert sum("rounds since t=0, changing nothing but timers" in title for title in titles) == 1
    assert titles.count("on Renew from Holder") <= 1


@pytest.mark.parametrize(
    "counting",
    [
        ("  on Renew {", "  var n: 0..9 = 0\n  on Renew { n := min(n + 1, 9);"),
        ("loop {", "for n in 1..9 {"),
    ],
    ids=["variable", "loop"],
)
def test_rounds_that_count_are_not_folded(counting):
    assert not any("round" in title for _, title in list_titles(draw(FOLDED.replace(*counting))))


def test_rounds_that_their_receiver_counts_are_not_folded():
    picture = draw("""message Ping delay at most 1
role Client { punctual process { loop { sleep 2; send Ping to Server } } }
role Server {
  var done: bool
  punctual process { for _i in 1..5 { sleep 2; receive { Ping { skip } } }; done := true }
}
invariant p { not Server.done }""")
    assert not any("round" in title for _, title in list_titles(picture))


def test_a_round_that_ends_its_thread_is_drawn():
    picture = draw("""message Renew
message Answer(ok: bool)
network fifo delay at most 1
role Holder {
  punctual process { loop { sleep 2; send Renew to Store; receive { Answer(ok) { if not ok { stop } } } } }
}
role Store {
  timer ttl: 0..6 = 6
  on Renew { reply Answer(false) }
}
invariant p { Store.ttl > 0 }""")
    titles = [title for _, title in list_titles(picture)]
    assert "on Renew from Holder" in titles
    assert not any("round" in title for title in titles)


def test_the_wait_before_the_first_round_is_no_round():
    picture = draw("""role Sweeper {
  timer life: 0..7 = 7
  var found: bool
  punctual process { loop { sleep 3; found := false; found := life == 0 } }
}
invariant p { not Sweeper.found }""")
    titles = [title for _, title in list_titles(picture)]
    assert titles[1] == "sleeps 3"
    assert "2 rounds since t=3, changing nothing but timers" in titles


def test_a_message_that_a_partition_holds_back_has_an_arrow():
    picture = draw(CUT_OFF)
    (arrow,) = (one for one in picture.arrows if one.tooltip.endswith("in flight"))
    assert abs(arrow.end.real - sum(picture.lanes.values()) / 2) < 16
    assert ("Holder", "timeout 3, until t=3") in list_bars(picture)


def test_a_graph_keeps_the_ticks_and_the_messages_of_folded_rounds():
    trace = find_trace(FOLDED)
    graph = trace.render("dot")
    assert len(re.findall(r"(?m)^  step\d+ \[", graph)) == trace.length
    assert graph.count('kind="message"') == len(trace.messages)


#: A replacement in the SVG, and the kind of statement that it falsifies.
FAULTS = {
    "time of a row": (">t=15<", ">t=14<", "time"),
    "start of rounds": ("since t=0", "since t=1", "time"),
    "steps of rounds": (r"(in steps 1 to )\d+", r"\g<1>2", "rounds"),
    "duration": ("life = 15", "life = 14", "bar"),
    "expiry": ("until t=15", "until t=14", "bar"),
    "length of a bar": (r'(<title>life.*\n<rect .* height=")[\d.]+', r"\g<1>40", "bar"),
    "lane of a bar": (r'(<title>life.*\n<rect x=")[\d.]+', r"\g<1>900", "bar"),
}


def test_planted_faults_are_found():
    trace = find_trace(FOLDED)
    svg = trace.render("svg")
    for fault, (pattern, replacement, kind) in FAULTS.items():
        found = find_falsehoods(trace, re.sub(pattern, replacement, svg))
        assert kind in [one.partition(":")[0] for one in found], fault


def test_a_call_has_one_bar_for_its_timeout():
    picture = draw("""import "std/rpc.dsm"
use rpc: RemoteCall<Job, Store, bool, bool> { const RETRIES = 1; const TIMEOUT = 3; const DELAY = 1 }
role Job { process { let _r = rpc.call(Store, true) } }
role Store {
  var runs: 0..2
  on rpc.serve(_, _) { runs += 1; return true }
}
faults { lose at most 1 }
invariant p { Store.runs <= 1 }""")
    assert list_bars(picture).count(("Job", "timeout 3, until t=3")) == 1


@pytest.mark.not_in_ci("ha_loop", "lease_election")
@pytest.mark.parametrize(
    ("name", "bars"),
    [
        ("ha_loop", {"ttl = 30, until t=30", "sleep 10, until t=10", "timeout 10, until t=20"}),
        ("lease_election", {"leading = 20, due at t=20", "leading = 6"}),
        ("etcd_lock", {"lease[Client.2] = 5, until t=5"}),
    ],
)
def test_a_reported_lease_bug_is_drawn_at_its_real_durations(name, bars):
    (job,) = load(ROOT / f"tests/data/leases/{name}.dsm")
    trace = check(job, Options(("exclusive",))).result("exclusive").shown
    svg = trace.render("svg")
    assert find_falsehoods(trace, svg) == []
    assert bars <= {bar.text for bar in Picture(svg).bars}
