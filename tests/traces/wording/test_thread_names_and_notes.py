"""A trace names threads as its picture does, and has no note or legend entry that misleads."""

from dsmc.base.frozen import replace
from dsmc.traces.record.data import Culprit
from dsmc.traces.story.build import build_story
from dsmc.traces.story.styles import ORANGE
from tests.support.explanations import list_traces
from tests.support.pictures.reading import Picture

LOST_UPDATE = """var x: 0..2 = 0
role Host {
  process importer { let seen = x; x := seen + 1 }
  process exporter { let seen = x; x := seen + 1 }
}
quiescent both { x == 2 }"""


def test_the_text_names_each_step_by_its_lane():
    (trace,) = list_traces(LOST_UPDATE)
    lines = Picture(trace.render("svg")).lines[1:]
    assert {line.actor for line in lines} == {"Host (importer)", "Host (exporter)"}
    for line in lines:
        assert f"{line.number:>4}   {line.actor}  " in trace.render()


def test_a_deadlock_names_the_waiting_processes():
    (trace,) = list_traces("""role Host {
  var a: mutex
  var b: mutex
  process importer { lock a { lock b { skip } } }
  process exporter { lock b { lock a { skip } } }
}""")
    assert "Host (importer) waits for Host (exporter) waits for Host (importer)" in trace.render()
    assert "is held by Host (exporter)" in trace.render()
    assert "b: free → held by Host (exporter)" in trace.render()
    assert "(thread" not in trace.render() + trace.render("svg")


def test_a_write_of_the_same_value_is_no_change():
    (trace,) = list_traces(LOST_UPDATE)
    for format in ("text", "svg", "dot"):
        assert "x := 1 (unchanged)" in trace.render(format)
        assert "1 → 1" not in trace.render(format)


def test_a_duplicate_that_loses_a_race_is_orange():
    (trace,) = list_traces("""message Put
role A { on start { send Put to B } }
role B { var n: 0..2 = 0; on Put { n += 1 } }
faults { duplicate at most 1 }
invariant once { B.n < 2 }""")
    (copy,) = (one for one in trace.messages if one.copy_of is not None)
    trace = replace(trace, culprits=(Culprit(copy.ended, "a race", overtaken_by=copy.ended),))
    arrow = build_story(trace).arrows[copy.number]
    assert (arrow.emphasis, arrow.colour) == ("late", ORANGE)


def test_the_legend_has_no_duplicate_if_the_only_one_is_drawn_as_missed():
    (trace,) = list_traces("""message Put
role A { on start { send Put to B } }
role B { var n: 0..2 = 0; on Put { n += 1 } }
faults { duplicate at most 1 }
invariant once { B.n < 2 }""")
    (copy,) = (one for one in trace.messages if one.copy_of is not None)
    entry = ">duplicate<"
    assert entry in trace.render("svg")
    assert entry not in replace(trace, missed=(copy.number,)).render("svg")


def list_unfair(text):
    (trace,) = list_traces(text)
    return [one.partition(" is enabled")[0] for one in trace.reasons if "fairness" in one]


def test_a_lasso_has_no_note_on_an_unrelated_node():
    assert list_unfair("""message Go
role Client { var asked: bool = false; action ask when not asked { asked := true; send Go to Server } }
role Server { var done: bool = false; on Go { done := true } }
role Monitor { var seen: bool = false; action look when not seen { seen := true } }
eventually served { Server.done }""") == ["`ask` of Client"]


def test_a_lasso_about_one_node_has_no_note_on_its_idle_peer():
    (note,) = list_unfair("""role Client[2] {
  var phase: 0..2 = 0
  action ask when phase == 0 { phase := 1 }
  action finish when phase == 1 { phase := 2 }
}
served: forall c in Client: c.phase == 1 leads to c.phase == 2""")
    assert note.startswith("`finish` of Client")
