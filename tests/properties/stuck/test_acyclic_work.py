"""The search at rest shows that work ends if its edges have no cycle, and claims that only if it is true."""

import pytest

from dsmc import Limits, Options, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check, compile_job, program_of
from dsmc.checker.nested import CheckContext
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.explicit import list_holding
from dsmc.checker.strategies.stuck.acyclic import AcyclicWork
from dsmc.checker.strategies.stuck.methods import StuckQuestion
from dsmc.checker.strategies.stuck.search import LABEL, StuckSearch
from dsmc.engine.outcome import SearchConfig, WorkEdges
from dsmc.reduce.interface import list_switches
from dsmc.reduce.plan import NO_REDUCTIONS, at_once, only
from dsmc.search.native import binding
from tests.support.laws.acyclic_work import add_property_at_rest, reduce_by, search_edges
from tests.support.laws.stuck_methods import answer_alone
from tests.support.specs.reductions import SPECS

PLAIN = Options(threads=1, engine="c", compiler="tcc", reductions=NO_REDUCTIONS)
REDUCED = replace(PLAIN, reductions=at_once(only("symmetry", "dead_values")))

#: It has enough states to count as a large search.
COUNTERS = """role Worker[3] {
  var done: 0..15 = 0
  timeout count when done < 15 { done += 1 }
}
"""
FINISHED = "forall w in Worker: w.done == 15"
ENDING = f"{COUNTERS}quiescent p {{ {FINISHED} }}\n"
#: A request, which is no work, leads into a loop that only a search from every state finds.
SPINNER = """role Spinner {
  var busy: bool = false
  var lit: bool = false
  action go when not busy { busy := true }
  timeout spin when busy { lit := not lit }
}
"""
LOOPING = f"{COUNTERS}{SPINNER}never stuck p {{ not Spinner.busy }}\n"
#: Requests can go on forever, but the work after each one ends.
ENDLESS_REQUESTS = LOOPING.replace("{ lit := not lit }", "{ lit := not lit; busy := false }")

#: In each, work can go on forever, and the named reduction shortens or alters that loop.
HIDDEN_LOOPS = {
    "symmetry": """role Peer[2] { }
var holder: option<Peer> = none
action begin(peer in Peer) when holder == none { holder := some(peer) }
fair action hand(peer in Peer) when holder != none and holder != some(peer) { holder := some(peer) }
never stuck p { holder == none }
""",
    "dead_values": """role Spinner {
  var done: bool = false
  var lit: bool = false
  process { while not done { lit := true; if lit { lit := false; lit := true } } }
}
never stuck p { Spinner.done }
""",
    "local_steps": """role Spinner {
  var done: bool = false
  process { var lit: bool = false; while not done { lit := true; lit := false } }
}
never stuck p { Spinner.done }
""",
    "dead_messages": """message Beat
role Heart { timeout beat { send Beat to Ear } }
role Ear { var done: bool = false; on Beat { skip } }
never stuck p { Ear.done }
""",
    "quorums": """message Ask
message Vote
role Voter[2] { on Ask { reply Vote } }
role Leader {
  var done: bool = false
  process { loop { broadcast Ask to Voter; receive 2 of Vote from Voter as votes { skip } } }
}
never stuck p { Leader.done }
""",
    "monitors": """history cell: register<bool> = false
role Client { process { loop { begin cell.read; end cell.read -> false } } }
guarantee monotonic_reads(cell)
never stuck p { false }
""",
}
DUPLICATED = """message Ping
role Sender { on start { send Ping to Receiver } }
role Receiver { on Ping { skip } }
faults { duplicate }
"""
#: A sequence keeps a state from being its own key, which needs no fingerprint.
BOX = """role Box { var items: seq<bool> = []; action add when items.len < 1 { items += true } }
invariant q { Box.items.len < 2 }
"""
VOTING = """message Vote
role Voter[3] { on start { send Vote to Leader } }
role Leader { var done: bool = false; on 2 of Vote when not done { done := true } }
quiescent p { Leader.done }
"""


@pytest.fixture
def run(spec):
    def check_text(text, options):
        (job,) = load(spec(text))
        return check(job, options)

    return check_text


def has_second_search(report):
    return any(LABEL in entry.variant for entry in report.attempts)


@pytest.mark.parametrize("options", [PLAIN, REDUCED], ids=["plain", "reduced"])
@pytest.mark.parametrize("form", ["quiescent", "never stuck"])
def test_one_search_is_enough(run, form, options):
    report = run(f"{COUNTERS}{form} p {{ {FINISHED} }}\n", options)
    assert report.result("p").word == "holds"
    assert not report.surprises
    assert not has_second_search(report)


def test_a_cycle_is_recorded_and_left_to_the_other_methods(run):
    report = run(LOOPING, PLAIN)
    assert report.statistics.work_edges is WorkEdges.CYCLIC
    assert report.result("p").word == "violated"


def test_a_step_that_changes_nothing_leaves_the_question_open(run):
    report = run(f"{ENDING}role Idler {{ timeout idle {{ skip }} }}\n", PLAIN)
    assert report.statistics.work_edges is WorkEdges.UNKNOWN
    assert report.result("p").word == "holds"


def test_a_cycle_through_a_request_is_none_of_work(run):
    report = run(ENDLESS_REQUESTS, PLAIN)
    assert report.result("p").word == "holds"
    assert not has_second_search(report)


@pytest.mark.parametrize("switch", HIDDEN_LOOPS)
def test_no_reduction_hides_a_loop(lowered, switch):
    system = lowered(HIDDEN_LOOPS[switch])
    part = reduce_by(system, [switch])
    assert switch in list_switches(part.applied)
    assert part.keeps_endless_work
    assert search_edges(system, part) is not WorkEdges.ACYCLIC


@pytest.mark.parametrize("switch", ["rejections", "subsystems"])
def test_a_reduction_without_the_claim_records_nothing(lowered, switch):
    text = {"rejections": SPECS["ballots"][0], "subsystems": ENDING}[switch]
    system = add_property_at_rest(lowered(text))
    part = reduce_by(system, [switch])
    assert switch in list_switches(part.applied)
    assert search_edges(system, part) is WorkEdges.UNKNOWN


@pytest.mark.parametrize(("faults", "is_kept"), [("", True), ("faults { partition }", False)])
def test_a_quorum_transition_must_remain_work(lowered, faults, is_kept):
    part = reduce_by(lowered(VOTING + faults), ["quorums"])
    assert "quorums" in list_switches(part.applied)
    assert part.keeps_endless_work is is_kept


def test_a_slice_must_keep_all_work(lowered):
    part = reduce_by(lowered(f"{SPINNER}invariant p {{ Spinner.busy or true }}\n"), ["slices"])
    assert "slices" in list_switches(part.applied)
    assert not part.keeps_endless_work


@pytest.mark.parametrize(
    "addition",
    [
        "explore while Worker.1.done < 15",
        "role Faulty { var n: 0..1 = 0; timeout overflow { n += 1 } }",
        DUPLICATED,
    ],
    ids=["bound", "range error", "merged messages"],
)
def test_missing_steps_leave_the_question_open(run, addition):
    statistics = run(f"{ENDING}{addition}\n", PLAIN).statistics
    assert statistics.complete
    assert statistics.work_edges is WorkEdges.UNKNOWN


@pytest.mark.parametrize(
    "changes",
    [{"limits": Limits(states=2_000)}, {"order": "depth"}, {"store": "fingerprint"}],
    ids=["partial", "depth-first", "fingerprints"],
)
def test_other_searches_leave_the_question_open(run, changes):
    report = run(ENDING + BOX, replace(PLAIN, **changes))
    assert report.statistics.work_edges is WorkEdges.UNKNOWN


def test_a_resumed_search_lacks_edges(run, tmp_path):
    saving = replace(PLAIN, checkpoint=str(tmp_path / "saved"))
    run(LOOPING, replace(saving, limits=Limits(states=8_000)))
    report = run(LOOPING, replace(saving, resume=True))
    assert report.statistics.earlier
    assert report.statistics.work_edges is WorkEdges.UNKNOWN
    assert report.result("p").word == "violated"


def test_the_edges_give_way_when_memory_is_short(run, monkeypatch):
    monkeypatch.setattr("dsmc.search.native.space.has_spare_memory", lambda limit: False)
    monkeypatch.delattr(binding.Search, "find_work_cycle")
    report = run(ENDING, PLAIN)
    assert report.result("p").word == "holds"
    assert not report.surprises
    assert has_second_search(report)


@pytest.mark.parametrize("is_complete", [True, False])
def test_a_withdrawn_search_proves_nothing(spec, is_complete):
    (job,) = load(spec(ENDING))
    at_rest = replace(check(job, PLAIN).statistics, complete=is_complete)
    question = StuckQuestion(program_of(job), compile_job(job), ("p",))
    assert bool(answer_alone(AcyclicWork(at_rest), job, PLAIN, question)) is is_complete


def test_a_search_that_began_in_a_pause_uses_the_edges(spec):
    (job,) = load(spec(ENDING))
    question = StuckQuestion(program_of(job), compile_job(job), ("p",))
    search = StuckSearch(CheckContext(job, PLAIN, Runner(PLAIN.limits)), question, list_holding)
    answers = search.finish(question._replace(statistics=check(job, PLAIN).statistics))
    assert answers["p"].proof.method == AcyclicWork.name


def test_the_audit_finds_a_hidden_loop(run, monkeypatch):
    monkeypatch.delenv("DSMC_STRICT_REDUCTIONS")
    monkeypatch.setattr(binding.Search, "find_work_cycle", lambda *_: WorkEdges.ACYCLIC)
    report = run(LOOPING, REDUCED)
    assert report.result("p").word == "violated"
    assert "D825" in [warning.code for warning in report.warnings]


@pytest.mark.parametrize("hand_over", [0, 2], ids=["gcc", "both compilers"])
@pytest.mark.parametrize("switches", [(), ("symmetry",)], ids=["plain", "symmetry"])
@pytest.mark.parametrize(
    ("text", "expected"),
    [(ENDLESS_REQUESTS, WorkEdges.ACYCLIC), (LOOPING, WorkEdges.CYCLIC)],
    ids=["acyclic", "cyclic"],
)
def test_threads_record_the_same_edges(lowered, second_worker, text, expected, switches, hand_over):
    second_worker.hand_over = hand_over
    system = lowered(text.replace("15", "60"))
    config = SearchConfig(engine="c", threads=3)
    assert search_edges(system, reduce_by(system, switches), config, Limits()) is expected


def test_a_state_whose_successors_are_stored_early_has_no_record(lowered, second_worker):
    second_worker.is_miniature = True
    system = lowered(LOOPING.replace("15", "2").replace("spin when", "spin(n in 1..9) when"))
    config = SearchConfig(engine="c", threads=3)
    assert search_edges(system, reduce_by(system, ()), config) is WorkEdges.UNKNOWN
