"""`dsmc graph --roles` and `--variable`."""

import shutil
import subprocess

import pytest

from dsmc.analyses.state_graph import state_graph
from dsmc.analyses.views import state_machine
from dsmc.analyses.views.roles import find_architecture
from dsmc.analyses.views.state_machine import find_state_machine
from dsmc.checker.api import Options, load
from dsmc.reduce.plan import Reductions
from tests.support.common import ROOT
from tests.support.generator import generate, load_text
from tests.support.laws.law import AGREES
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial
from tests.support.laws.views import compare_state_machine

pytestmark = pytest.mark.quick

COMMIT = ROOT / "specs/guide/atomic_commit.dsm"
#: No random walk is long enough to reach `finish`.
DEEP = """role A {
  var n: 0..300 = 0
  var done: bool = false
  action count when n < 300 { n += 1 }
  action finish when n == 300 { done := true }
}
role B { var other: bool = false }
"""
COMPONENT = """component Beacon<Group> {
  message Beat
  stable beats: 0..1 = 0
  callback heard()
  proc beat() { count(); broadcast Beat to Group }
  proc count() { beats := 1 }
  on Beat { heard() }
}
role Peer[2] {
  use beacon: Beacon<Peer>
  stable awake: bool = false
  on start { beacon.beat() }
  on beacon.heard() { awake := true }
}
"""


@pytest.fixture
def run(run_dsmc):
    def run(path, flags):
        return run_dsmc("graph", path, *flags.split(), catch_exceptions=False)

    return run


def list_links(path):
    links = find_architecture(load(path)[0]).links
    return {f"{link.source} -> {link.target}: {link.label}" for link in links}


def list_edges(path, *names):
    """Return the edges as text, with `~>` for a fault."""
    machine = find_state_machine(load(path)[0], names, Options(threads=1))
    assert not machine.stopped
    edges = set()
    for source, target, trigger in machine.edges:
        before, after = (", ".join(machine.projection.describe(end)) for end in (source, target))
        edges.add(f"{before} {'~>' if trigger.is_fault else '->'} {after}: {trigger.text}")
    return edges


def test_roles_show_messages_and_only_stable_state(run):
    assert list_links(COMMIT) == {
        "Coordinator -> Participant: Prepare",
        "Coordinator -> Participant: Commit",
        "Coordinator -> Participant: Abort",
        "Participant -> Coordinator: Vote",
    }
    source = run(COMMIT, "--roles").stdout
    assert "stable commit_logged: bool" in source
    assert "votes" not in source


def test_code_that_a_constant_disables_has_no_link(run, spec):
    path = spec("""const LOUD = false
message Shout
role A { on start { if LOUD { send Shout to B } } }
role B { on Shout { } }""")
    assert "Shout" not in run(path, "--roles").stdout
    assert "Shout" in run(path, "--roles -D LOUD=true").stdout


@pytest.mark.slow
def test_a_standard_component_is_a_black_box():
    calls = ("begin", "insert", "commit", "delete", "reads rows")
    assert list_links(ROOT / "specs/guide/outbox.dsm") == {
        *(f"Shop -> db: {call}" for call in calls),
        "Shop -> events: publish",
        "events -> Warehouse: deliver",
    }


def test_a_component_of_the_user(spec):
    path = spec(COMPONENT)
    assert list_links(path) == {
        "Peer -> beacon: beat",
        "Peer -> Peer: beacon.Beat",
        "beacon -> Peer: heard",
    }
    assert list_edges(path, "Peer.awake") == {"false -> true: on beacon.heard"}


def test_the_participant_of_two_phase_commit():
    assert list_edges(COMMIT, "Participant.state") == {
        "working -> prepared: on Prepare",
        "working -> aborted: on Prepare",
        "working -> aborted: on Abort",
        "prepared -> aborted: on Abort",
        "prepared -> committed: on Commit",
    }


def test_an_interrupted_step_is_drawn_only_for_a_change_of_its_own(run, spec):
    path = spec("""role A {
  stable n: 0..2 = 0
  var busy: bool = false
  action work when n == 0 { busy := true; n := 1; n := 2 }
}
faults { restart A at most 1 }""")
    (line,) = [line for line in run(path, "--variable A.n").stdout.splitlines() if "crash" in line]
    assert 's0 -> s1 [label=" work, interrupted by a crash \\l", style=dashed' in line
    assert "true ~> false: crash" in list_edges(path, "A.busy")


def test_a_fault_inside_a_step(spec):
    path = spec("""role A {
  var n: 0..2 = 0
  action work when n == 0 { try { save: n := 1 } catch { n := 2 } }
}
faults { fail save at most 1 }""")
    assert list_edges(path, "A.n") == {"0 -> 1: work", "0 ~> 2: work, with a fault"}


def test_synchronous_handlers_and_threads_are_named(spec):
    path = spec("""message Poke synchronous
role A { on start { send Poke to B } }
role B {
  var n: 0..3 = 0
  on Poke { n := 1 }
  process worker {
    atomic { await n == 1; n := 2 }
    last: n := 3
  }
}""")
    expected = {"0 -> 1: on Poke", "1 -> 2: worker: line 7", "2 -> 3: worker: last"}
    assert list_edges(path, "B.n") == expected


def test_the_search_finds_what_the_walks_miss(spec):
    assert list_edges(spec(DEEP), "A.done") == {"false -> true: finish"}


@pytest.mark.slow
def test_a_rare_initial_value_and_a_wide_choice(run, spec):
    path = spec("""var late: bool in {false, true}
var a: 0..63 in 0..63
var b: 0..63 in 0..63""")
    assert run(path, "--variable late --threads 1").stdout.count("start ->") == 2
    path = spec("var hit: bool = false\naction guess(n in 0..999999999) { hit := n == 123456 }")
    assert list_edges(path, "hit") == {"false -> true: guess", "true -> false: guess"}


@pytest.mark.not_in_ci(but=["tcommit"])
@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "names"),
    [
        ("guide/atomic_commit", "Participant.state"),
        ("guide/atomic_commit", "Coordinator.votes"),
        ("guide/atomic_commit", "Coordinator.decided Coordinator.commit_logged"),
        ("saga", "Orchestrator.disk"),
        ("tcommit", "rm_state"),
    ],
)
def test_reduced_searches_alone_give_the_projection_of_the_whole_graph(monkeypatch, file, names):
    monkeypatch.setattr(state_machine, "_BATCH_STEPS", 0)
    (job,) = load(ROOT / f"specs/{file}.dsm")
    options = Options(engine="python", hunt=False, reductions=Reductions(after=0))
    machine = find_state_machine(job, names.split(), options)

    graph = state_graph(job, 10_000)
    assert graph.graph["complete"]
    changes = set()
    for step in graph.edges():
        ends = (machine.projection.list_local_states(graph.nodes[n]["values"]) for n in step)
        changes |= {(old, new) for old, new in zip(*ends, strict=True) if old != new}
    assert changes
    assert {(edge.source, edge.target) for edge in machine.edges} == changes


@pytest.mark.slow
def test_partial_order_reduction_hides_no_edge(spec):
    reductions = Reductions(after=0, patience=0, pays=1)
    options = Options(engine="python", hunt=False, reductions=reductions)
    text = DEEP.replace("done: bool = false", "done: 0..1 = 0").replace(":= true", ":= 1")
    (edge,) = find_state_machine(load(spec(text))[0], ["A.done"], options).edges
    assert edge.trigger.text == "finish"


def test_a_limit_is_stated_in_the_picture(run, spec):
    result = run(spec(DEEP), "--variable A.done --max-states 20 --threads 1")
    assert result.exit_code == 3
    assert "Edges may be missing" in result.stdout
    assert "the limit of 20 states" in result.stderr


@pytest.mark.parametrize(
    ("text", "flags", "error"),
    [
        (DEEP, "--variable A.n", "D762"),
        (DEEP, "--variable done", "name its role too: `A.done`"),
        (DEEP, "--variable A.don", "did you mean `A.done`"),
        (DEEP, "--variable A.done,B.other", "do not belong to the same role"),
        (DEEP, "--variable A.done --roles", "cannot be combined"),
        (DEEP, "--roles --max-states 5", "has no effect"),
        ("var n: bool = false", "--roles", "D763"),
    ],
    ids=range(7),
)
def test_errors(run, spec, text, flags, error):
    result = run(spec(text), flags)
    assert (result.exit_code, result.stdout) == (2, "")
    assert error in result.stderr


@pytest.mark.skipif(shutil.which("dot") is None, reason="Graphviz is not installed")
@pytest.mark.parametrize("flags", ["--roles", "--variable Graph.edge"])
def test_graphviz_accepts_its_keywords_as_names(run, spec, flags):
    path = spec("""message Digraph
role Graph {
  stable edge: option<set<bool>> = none
  on start { send Digraph to Graph }
  on Digraph { edge := some({true}) }
}""")
    source = run(path, flags).stdout
    drawn = subprocess.run(
        ["dot", "-Tsvg"], input=source, capture_output=True, text=True, check=True
    )
    assert "Digraph" in drawn.stdout
    assert not drawn.stderr


@pytest.mark.not_in_ci(but=["2", "3", "10"])
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(1, 13))
def test_generated_specs_agree_with_an_unreduced_search(seed):
    trial = run_trial(
        Spec("generated", generate(seed).text), [LAWS["state-machine"], LAWS["probes"]]
    )
    assert trial.outcomes.keys() & {"state-machine", "probes"}
    assert trial.list_failures() == []


@pytest.mark.slow
def test_a_value_that_only_a_crash_exposes_survives_the_reductions():
    job = load_text("""message Go(is_large: bool)
role Env {
  var n: 0..4 = 0
  action more when n < 3 { n += 1 }
  action go when n < 4 { pick s in Shard; send Go(n == 3) to s; n := 4 }
}
role Shard[2] {
  stable phase: 0..2 = 0
  on Go(is_large) { if is_large { phase := 1 }; phase := 2 }
}
faults { crash Shard at most 1 }""")
    assert list(compare_state_machine(job, "Shard.phase")) == [AGREES]


@pytest.mark.slow
def test_a_dead_message_may_hide_an_interrupted_step_that_equals_a_crash():
    job = load_text("""message Ask
message Answer
role A {
  var busy: bool = false
  action work { busy := true }
  on Ask { reply Answer; reply Answer }
}
role B { on start { send Ask to A }; on Answer { skip } }
faults { crash A at most 1 }""")
    assert list(compare_state_machine(job, "A.busy")) == [AGREES]


#: The client's count puts `finish` beyond the walks, and beyond the search that finds the growth.
RETRIES = """message Ask
message Answer
role Client {
  var phase: 0..2 = 0
  var n: 0..120 = 0
  timeout ask when phase == 0 { send Ask to Server }
  on Answer { if phase == 0 { phase := 1 } }
  action count when phase == 1 and n < 120 { n += 1; assert n < 5 }
  action finish when n == 120 { phase := 2 }
}
role Server { on Ask { reply Answer } }
"""


@pytest.mark.not_in_ci(but=["faults { duplicate }"])
@pytest.mark.slow
@pytest.mark.parametrize(
    "line", ["", "network fifo", "faults { lose at most 1; crash Server }", "faults { duplicate }"]
)
def test_retries_are_merged_and_add_no_edge(spec, line):
    expected = {"0 -> 1: on Answer", "1 -> 2: finish"}
    assert list_edges(spec(RETRIES + line), "Client.phase") == expected


@pytest.mark.slow
def test_retries_with_a_delay_bound(spec):
    path = spec("""network unordered delay at most 1
message Beat
role A { timeout beat { send Beat to B } }
role B { var heard: bool = false; on Beat { heard := true } }""")
    assert list_edges(path, "B.heard") == {"false -> true: on Beat"}


@pytest.mark.slow
def test_an_edge_that_only_a_duplicate_of_the_abstraction_takes_is_not_drawn(spec):
    path = spec("""message M(is_first: bool)
role A { start { send M(true) to B }; timeout beat { send M(false) to B } }
role B { var n: 0..2 = 0; on M(is_first) { if is_first and n < 2 { n += 1 } } }""")
    machine = find_state_machine(load(path)[0], ["B.n"], Options(threads=1))
    assert [(edge.source, edge.target) for edge in machine.edges] == [((0,), (1,))]
    assert machine.stopped
