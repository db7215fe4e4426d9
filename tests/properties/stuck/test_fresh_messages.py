"""The proof by fresh messages decides gossip, and accepts no design that can get stuck."""

import pytest

from dsmc import Limits, Options, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check, compile_job, program_of
from dsmc.checker.nested import CheckContext
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.explicit import list_holding
from dsmc.checker.strategies.stuck.fresh import FreshMessages
from dsmc.checker.strategies.stuck.methods import StuckQuestion
from dsmc.checker.strategies.stuck.search import find_stuck_states
from dsmc.engine.outcome import Statistics
from dsmc.engine.stop import Cause
from dsmc.reduce.plan import Reductions, at_once
from tests.support.common import ROOT
from tests.support.laws.stuck_methods import WAYS, answer_alone, prove

GOSSIP = """message State(version: 0..2)
var writes: 0..2 = 0
role Peer[2] {
  var version: 0..2 = 0
  var is_out: bool = false
  action write when writes < 2 { atomic { writes += 1; version := writes } }
  timeout gossip(peer in others) { send State(version) to peer }
  on State(n) { version := max(version, n) }
}
never stuck agree { forall p in Peer: p.version == writes }
"""
#: The counter makes its graphs large enough for pauses.
COUNTING_GOSSIP = GOSSIP.replace("Peer[2]", "Peer[3]").replace(
    "{ forall", "{ ticks == 300 and forall"
)
COUNTING_GOSSIP += "var ticks: 0..300 = 0\nfair action count when ticks < 300 { ticks += 1 }\n"
MERGE = "version := max(version, n)"
ONE_WAY = GOSSIP.replace("others) {", "others) when self == Peer.1 {")
SENT_ONCE = GOSSIP.replace("others) {", "others) when version == 0 {").replace(
    "version := writes }", "version := writes; broadcast State(version) to others }"
)
ROUNDS = """message Beat(round: 1..2)
var round: 1..2 = 1
role Sender {
  action advance when round == 1 { atomic { round := 2 } }
  timeout beat { send Beat(round) to Receiver }
}
role Receiver {
  var heard: 0..2 = 0
  on Beat(n) when n == round { heard := n }
}
"""
#: Each of these can get stuck.
STUCK = {
    "a crash": GOSSIP + "faults { crash Peer at most 1 }",
    "an old message does harm": """message State(version: 0..2)
role Source {
  var version: 0..2 = 0
  action write when version < 2 { version += 1 }
  timeout gossip { send State(version) to Copy }
}
role Copy {
  var version: 0..2 = 0
  var is_out: bool = false
  on State(n) { if n < version { is_out := true } else { version := n } }
}
never stuck agree { Copy.version == Source.version and not Copy.is_out }
""",
    "the only message is lost": ROUNDS.replace(
        "timeout beat {", "timeout beat when round == 1 {"
    ).replace("round := 2", "round := 2; send Beat(2) to Receiver")
    + "faults { lose at most 1 }\nnever stuck agree { Receiver.heard == round }",
    "only a plain action helps": ONE_WAY.replace(
        "  on State", "  action copy { version := writes }\n  on State"
    ),
    "one node has no way out": ONE_WAY.partition("}\nnever stuck")[0]
    + "  never stuck agree { version == writes }\n}\n",
    # The two chunks would merge into one, which the store accepts.
    "copies merge in a queue": """message Beat
message Chunk fifo
message End fifo
message Result(ok: bool) fifo
role Client {
  var busy: bool = false
  var done: bool = false
  timeout upload when not busy and not done {
    busy := true; send Chunk to Store; send Chunk to Store; send End to Store
  }
  on Result(ok) { done := ok; busy := false }
  timeout heartbeat { send Beat to Store }
}
role Store {
  var chunks: 0..2 = 0
  var has_heard: bool = false
  on Beat { has_heard := not has_heard }
  on Chunk { chunks := min(chunks + 1, 2) }
  on End { reply Result(chunks == 1); chunks := 0 }
}
faults { duplicate Chunk }
never stuck agree { Client.done and Store.has_heard }
""",
    # A `Beat(1)` that arrives late is never received.
    "the goal reads the network": ROUNDS + "never stuck agree { network.len == 0 }",
}
#: The graph does not decide these, although fresh messages lead to the goal from every state in it.
UNDECIDED = {
    "a range error": GOSSIP + "var count: 0..1 = 0\naction bump { count += 1 }",
    "a bound": GOSSIP + "var far: bool\naction go when writes == 0 { far := true }\n"
    "explore while not far",
}
IN_PYTHON = replace(WAYS["in Python"], reductions=at_once(Reductions()))
LONG_GOSSIP = GOSSIP.replace("0..2", "0..4").replace("writes < 2", "writes < 4")
#: Only the search at rest would find out whether the assertion fails, or the observer gives up.
NEEDING_REST = {
    "an assertion": LONG_GOSSIP.replace(MERGE, f"assert n != 3 or version != 4; {MERGE}"),
    "an observer": LONG_GOSSIP.replace("writes += 1;", "writes += 1; b.send(writes);")
    + "history b: broadcast<0..4>\nguarantee fifo_order(b)",
}
#: For these specs, the search at rest and the whole graph need more states than this.
FEW_STATES = Options(limits=Limits(states=600), engine="python", threads=1)


@pytest.fixture
def job(spec):
    return lambda text: load(spec(text))[0]


def list_proved(job, options=IN_PYTHON):
    return prove(job, options)


@pytest.mark.parametrize("way", WAYS)
def test_gossip_is_proved_and_passes_the_audit(job, way):
    found = prove(job(GOSSIP + "faults { lose at most 1 }"), WAYS[way], is_audited=True)
    assert found == {"agree"}


@pytest.mark.parametrize("name", STUCK)
def test_a_stuck_design_is_not_proved(job, name):
    assert not list_proved(job(STUCK[name]))


@pytest.mark.parametrize("name", UNDECIDED)
def test_a_graph_with_hidden_states_proves_nothing(job, name):
    assert not list_proved(job(UNDECIDED[name]))


def test_a_step_that_nests_too_many_loops_is_left_to_the_whole_graph(job):
    names = [f"c{number}" for number in range(16)]
    picks = "".join(f"pick {name} in zero; " for name in names)
    text = GOSSIP.replace("send State(version)", f"{picks}send State(version + {'+'.join(names)})")
    nested = job(text + "var zero: set<0..1> = {0}\naction empty when writes == 2 { zero := {0} }")
    assert check(nested, IN_PYTHON).result("agree").word == "holds"


def test_a_way_out_by_an_old_message_is_left_to_the_whole_graph(job):
    sent_once = job(SENT_ONCE + "faults { duplicate }")
    assert not list_proved(sent_once)
    assert check(sent_once, IN_PYTHON).result("agree").word == "holds"


def test_it_decides_what_a_limit_leaves_open_at_rest(job):
    report = check(job(LONG_GOSSIP), FEW_STATES, on_smaller=None)
    assert [(result.name, result.word) for result in report.results] == [("agree", "holds")]
    assert any("agree: proved by fresh messages" in note for note in report.notes)

    without = replace(FEW_STATES, reductions=Reductions(saturation=False))
    assert check(job(LONG_GOSSIP), without, on_smaller=None).result("agree").word == "unknown"


@pytest.mark.parametrize("name", NEEDING_REST)
def test_it_does_not_stand_alone(job, name):
    text = NEEDING_REST[name]
    assert list_proved(job(text)) == {"agree"}
    assert check(job(text), FEW_STATES, on_smaller=None).result("agree").word == "unknown"


def test_a_condition_that_keeps_turning_false_still_gets_its_warning(job):
    text = GOSSIP.replace("  on State", "  timeout blink { is_out := not is_out }\n  on State")
    text = text.replace(
        "never stuck agree { forall p in Peer:",
        "quiescent agree { forall p in Peer: not p.is_out and",
    )
    report = check(job(text + "faults { duplicate }"), IN_PYTHON)
    assert "fresh messages" in [entry.description for entry in report.attempts]
    assert "keeps turning false" in report.result("agree_never_stuck").note


#: The report of a peer that lags is passed on forever, and switches a light each time.
ECHO = GOSSIP.replace(
    "never stuck agree { forall p in Peer:", "quiescent agree { forall p in Peer: not p.is_out and"
).replace(
    MERGE,
    "if n < version and version == 2 { is_out := not is_out; send State(n) to self }"
    f" else {{ {MERGE}; is_out := false }}",
)
#: An old message may undo the agreement of peers that have forgotten it, but only once.
FORGETFUL = (
    GOSSIP.partition("never stuck")[0]
    + "faults { restart Peer at most 2 }\n"
    + "quiescent agree { forall p in Peer, q in Peer: p.version == q.version }"
)


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize(
    ("text", "proved"), [(ECHO, []), (FORGETFUL, ["agree"])], ids=["echo", "once"]
)
def test_old_messages_must_not_keep_a_condition_turning_false(job, text, proved, way):
    gossip = job(text)
    question = StuckQuestion(program_of(gossip), compile_job(gossip), ("agree",))
    assert list(answer_alone(FreshMessages(), gossip, WAYS[way], question)) == proved


def test_the_echo_is_never_stuck(job):
    assert list_proved(job(ECHO.replace("quiescent", "never stuck"))) == {"agree"}


def test_after_a_failed_proof_a_part_of_the_graph_shows_the_stuck_state():
    (job,) = load(ROOT / "bench/mechanisms/side_work/forgetful_counter.dsm")
    options = Options(threads=1, hunt=False, minimise=False, limits=Limits(states=1_000_000))
    report = check(job, options, on_smaller=None)
    assert report.result("exact").word == "violated"
    graphs = [entry.statistics for entry in report.attempts if entry.description == "state graph"]
    assert graphs[-1].cause is Cause.STATE_BUDGET


def search_after_saturation(job, monkeypatch, text):
    """Return the answer for gossip whose search at rest has needed saturation, and the attempts."""
    monkeypatch.setattr("dsmc.checker.strategies.stuck.search._FRESH_WORK", 0.001)
    monkeypatch.setattr("dsmc.checker.strategies.stuck.search._FIRST_GRAPH_WORK", 0.01)
    gossip = job(text)
    at_rest = Statistics(1, 0, 1, 0, 0, complete=True, applied=("saturation",))
    question = StuckQuestion(
        program_of(gossip), compile_job(gossip), ("agree",), at_rest, frozenset({"State"})
    )
    context = CheckContext(gossip, Options(threads=1, engine="c"), Runner(Limits()))
    return find_stuck_states(context, question, list_holding)["agree"], context.runner.log


def test_after_saturation_it_resumes_after_each_turn_of_the_whole_graph(job, monkeypatch):
    answer, (*turns, last) = search_after_saturation(job, monkeypatch, COUNTING_GOSSIP)
    assert answer.proof.method == last.description == FreshMessages.name
    assert {turn.description for turn in turns} == {"state graph"}
    assert last.statistics.states > sum(turn.statistics.states for turn in turns)


def test_a_turn_of_the_whole_graph_that_finds_a_stuck_state_ends_it(job, monkeypatch):
    text = COUNTING_GOSSIP.replace("when ticks < 300", "when ticks < 300 and not is_broken")
    text = text.replace("in others) {", "in others) when not is_broken {")
    text += """var is_broken: bool = false
var is_lit: bool = false
action wreck { is_broken := true }
fair action blink when is_broken { is_lit := not is_lit }
"""
    answer, attempts = search_after_saturation(job, monkeypatch, text)
    assert answer.counterexample
    assert {attempt.description for attempt in attempts} == {"state graph"}
