"""The protocol reductions against the unreduced search."""

from collections import Counter
from contextlib import suppress

import pytest

from bench.designs.ladder.cases import SPECS
from dsmc.base.frozen import replace
from dsmc.checker.api import check, load
from dsmc.checker.options import Options
from dsmc.engine.outcome import Limits
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions, at_once
from dsmc.smt import abstraction
from tests.support.common import TooLarge, is_many_profile, system_of, words
from tests.support.generator import generate
from tests.support.generator.properties import SAFETY_MIXES
from tests.support.rewritten import PROTOCOL, compare, compare_random, get_rewriting, reduce_whole

BATCH = 20
STATES = 1_000_000 if is_many_profile() else 150_000


def rewriting_of(system):
    return get_rewriting(reduce_whole(system, PROTOCOL))


def checked(tmp_path, text, reductions):
    path = tmp_path / "spec.dsm"
    path.write_text(text)
    options = Options(limits=Limits(STATES), reductions=reductions, threads=1, minimise=False)
    return check(load(path)[0], options)


def decided_by(report):
    """The verdicts that every search must reach. A search may end before it meets a range error."""
    found = words(report)
    return {n: word for n, word in found.items() if word != "unknown" and n != "no_range_error"}


def outcome(report):
    return {result.name: (result.word, result.steps) for result in report.results}


@pytest.mark.parametrize("batch", range(20_000 // BATCH if is_many_profile() else 1))
def test_random_protocols(batch):
    """Each batch compares `BATCH` protocols to which a reduction applies."""
    counts, seed = Counter(), 1000 * batch
    while counts["compared"] < BATCH:
        counts += compare_random(seed)
        seed += 1
    assert counts["smaller"]
    assert counts["replayed"]
    assert batch or (counts["dead"] and counts["quorums"] and counts["local"])


# ---------------------------------------------------------------- dead messages


def epochs(
    handler="on Set(e) { if e > epoch { epoch := e; last := e } }", storage="stable", rest=""
):
    return f"""spec epochs
message Set(e: 1..2)
message Stale(e: 0..2)
role A {{
  stable known: 0..2 = 0
  start {{ send Set(2) to B.1; send Set(1) to B.1 }}
  on Stale(e) {{ known := e }}
}}
role B {{
  {storage} epoch: 0..2 = 0
  ghost last: 0..2 = 0
  {handler}
}}
invariant small {{ B.1.last <= 2 }}
{rest}
"""


GUARDED = "on Set(e) when e > epoch { epoch := e }"
REJECTING = "on Set(e) { if e > epoch { epoch := e } else { reply Stale(epoch) } }"
SETTLES = "quiescent settles { B.1.epoch == 2 }"


@pytest.mark.parametrize(
    ("text", "discards"),
    [
        pytest.param(epochs(), True, id="if"),
        pytest.param(epochs(GUARDED), True, id="when"),
        pytest.param(epochs(REJECTING), True, id="rejection"),
        pytest.param(epochs(rest="faults { restart B }"), True, id="stable"),
        pytest.param(epochs(storage="volatile", rest="faults { restart B }"), False, id="volatile"),
        pytest.param(epochs(rest="faults { corrupt at most 1 }"), False, id="corrupt"),
        pytest.param(epochs(rest=f"network fifo\n{SETTLES}"), True, id="queue"),
        pytest.param(
            epochs("on Set(e) { assert e > epoch; epoch := max(e, epoch) }"), False, id="assert"
        ),
    ],
)
def test_stale_messages(text, discards):
    assert compare(system_of(text))["dead"] == discards


@pytest.mark.parametrize(
    ("kind", "make", "handler"),
    [
        ("type Ballot = (0..3, 0..1)", "", "on Ack(b) { if b == ballot { acked := not acked } }"),
        ("record Ballot { n: 0..3, id: 0..1 }", "Ballot", "on Ack(self.ballot) { acked := true }"),
    ],
)
@pytest.mark.parametrize("faults", ["", "faults { restart A }"])
def test_stale_messages_with_compound_ballots(kind, make, handler, faults):
    number = "ballot.n" if make else "ballot.0"
    text = f"""spec ballots
{kind}
message Ack(b: Ballot)
role A {{
  var ballot: Ballot
  var acked: bool
  start {{ send Ack({make}(1, 1)) to self; send Ack({make}(2, 1)) to self }}
  timeout retry when {number} < 3 {{ ballot := {make}({number} + 1, 1); acked := false }}
  timeout forget when acked {{ acked := false }}
  {handler}
}}
invariant early {{ not A.1.acked or A.1.{number} < 3 }}
{faults}
"""
    assert compare(system_of(text))["smaller"] == (not faults)


def test_discarding_keeps_the_verified_depth(spec):
    counter = (
        "var n: 0..5000\naction up when n < 5000 { n += 1 }\ninvariant low { n < 4000 + B.1.last }"
    )
    reductions = Reductions(after=0, slices=False)
    options = Options(limits=Limits(100), reductions=reductions, engine="python")
    report = check(load(spec(epochs(rest=counter)))[0], options)
    assert "dead messages" in report.statistics.reductions
    assert report.result("low").verified == (
        f"within {report.statistics.complete_depth - 1} steps",
    )


def test_a_blocked_queue_is_still_quiescent(tmp_path):
    text = epochs(GUARDED, rest=f"network fifo\n{SETTLES}").replace(
        "send Set(2) to B.1; send Set(1) to B.1",
        "send Set(1) to B.1; send Set(1) to B.1; send Set(2) to B.1",
    )
    assert words(checked(tmp_path, text, at_once(PROTOCOL)))["settles"] == "violated"


def test_a_property_that_reads_the_channel_prevents_discarding():
    system = system_of(epochs())
    channel = system.variable(system.channels[0])
    empty = x.equal(x.Global(channel.name, channel.type), x.Lit((), channel.type))
    properties = (y.Reachable("drained", empty), *system.properties)
    assert rewriting_of(system).dead == ("Set",)
    assert rewriting_of(replace(system, properties=properties)) is None


def test_nothing_is_discarded_when_the_solver_gives_up(monkeypatch):
    monkeypatch.setattr(abstraction, "EFFORT", 1)
    assert rewriting_of(system_of(epochs())) is None


@pytest.mark.parametrize(
    "text",
    [
        pytest.param(epochs(REJECTING, rest="invariant sent { A.1.known != 1 }"), id="spurious"),
        pytest.param(epochs(REJECTING, rest="invariant quiet { A.1.known != 2 }"), id="real"),
        pytest.param(epochs(rest="transition moves { B.1.epoch != old(B.1.epoch) }"), id="stutter"),
        pytest.param(epochs(rest="quiescent early { B.1.epoch == 1 }"), id="drained"),
    ],
)
def test_verdicts_and_lengths_are_those_of_the_original(tmp_path, text):
    reduced, plain = (checked(tmp_path, text, r) for r in (at_once(PROTOCOL), NO_REDUCTIONS))
    assert outcome(reduced) == outcome(plain)


# ---------------------------------------------------------------- quorums and processes


def votes(client, rest=""):
    return f"""spec votes
message Vote(v: 0..1)
role S[3] {{ start {{ send Vote(0) to C.1 }} }}
role C {{
  stable got: 0..3 = 0
  stable ready: bool = false
  {client}
}}
invariant few {{ C.1.got < 3 }}
{rest}
"""


SUMMING = "on 2 of Vote(v) from S as vs when got == 0 { got := min(3, 2 + sum(v for v in vs)) }"
OVERFULL = """action go { ready := true }
  on 2 of Vote(v) from S as vs when ready { got := vs.len }"""
EQUAL = "on 2 of Vote(v) from S when got == 0 { got := v + 2 }"
SHARED = """on 1 of Vote(v) from S { if not ready { ready := true } }
  on 3 of Vote(v) from S when ready and got == 0 { got := 3 - v }"""
WAITING = "process { receive 3 of Vote(v) from S as vs { let n = vs.len\n got := n } }"


@pytest.mark.parametrize(
    "text",
    [
        pytest.param(votes(SUMMING, "faults { byzantine S at most 1 }"), id="byzantine"),
        pytest.param(votes(EQUAL, "faults { byzantine S at most 2 }"), id="equal values"),
        pytest.param(
            votes(SHARED, "quiescent none_ { C.1.got == 0 }").replace("0..1)", "0..1) counted"),
            id="counted",
        ),
        pytest.param(votes(OVERFULL), id="more than needed"),
        pytest.param(votes(WAITING, "faults { partition at most 1 heals }"), id="partition"),
        pytest.param(votes(WAITING, "faults { lose at most 1 }"), id="deadlock"),
    ],
)
def test_quorum_transitions_are_replayed(text):
    counts = compare(system_of(text))
    assert counts["quorums"]
    assert counts["replayed"]
    assert counts["inexact"] == counts["unreplayed"] == counts["spurious"] == 0


@pytest.mark.parametrize(
    "rest", ["", "quiescent none_ { C.1.got == 0 }", "faults { byzantine S at most 1 }"]
)
def test_a_quorum_that_cannot_fire_does_not_hinder_its_counted_partner(rest):
    client = """on 2 of Vote(v) from S when got == 0 { got := 3 - v }
      on 3 of Vote(_) from S when false { ready := true }"""
    counts = compare(system_of(votes(client, rest).replace("0..1)", "0..1) counted")))
    assert counts["quorums"] == counts["smaller"] == 1
    assert counts["replayed"]
    assert counts["inexact"] == counts["unreplayed"] == counts["spurious"] == 0


def test_votes_lost_in_a_restart_can_deadlock():
    assert not compare(system_of(votes(WAITING, "faults { restart C at most 1 }")))["quorums"]


def test_a_handler_that_rejects_extra_votes_can_be_stuck():
    picky = OVERFULL.replace("got := vs.len", "require vs.len == 2; got := 2")
    assert not compare(system_of(votes(picky, "quiescent q { C.1.got == 2 }")))["quorums"]


@pytest.mark.parametrize(
    ("sends", "word"), [(("Note", "Vote(1)"), "holds"), (("Vote(1)", "Note"), "violated")]
)
def test_quorums_in_queues_respect_the_order_of_messages(tmp_path, sends, word):
    client = """on Note { ready := true }
  on 2 of Vote(v) from S when got == 0 { got := if ready then 1 else 3 }"""
    text = votes(client, "network fifo\nmessage Note")
    text = text.replace("send Vote(0) to C.1", "; ".join(f"send {m} to C.1" for m in sends))
    assert compare(system_of(text))["quorums"]
    assert words(checked(tmp_path, text, at_once(PROTOCOL)))["few"] == word


def test_only_invisible_steps_are_merged():
    process = "process { got := 1\n ready := true\n ready := false\n got := 2 }"
    assert compare(system_of(votes(process)))["local"]
    assert not compare(system_of(votes(process, "invariant never { not C.1.ready }")))["local"]


def test_a_range_error_in_a_merged_step_hides_no_violation(tmp_path):
    text = """spec overflow
role A {
  var x: 0..1 = 0
  var y: 0..1 = 1
  process { x := 1; y += 1 }
}
invariant zero { A.1.x == 0 }
"""
    reduced, plain = (checked(tmp_path, text, r) for r in (at_once(PROTOCOL), NO_REDUCTIONS))
    assert words(reduced)["zero"] == "violated"
    assert outcome(reduced) == outcome(plain)


def test_expectations_keep_their_meaning(tmp_path):
    plain = checked(tmp_path, votes(SUMMING), NO_REDUCTIONS)
    counted = votes(SUMMING, f"model m {{ expect states {plain.statistics.states} }}")
    timed = votes(WAITING, "model m { expect few violated in 5 steps }")
    for text in (counted, timed):
        assert not checked(tmp_path, text, at_once(PROTOCOL)).surprises


# ---------------------------------------------------------------- notifications and flags


@pytest.mark.parametrize("batch", range(20_000 // BATCH if is_many_profile() else 1))
def test_random_notifications_and_flagged_replies(batch):
    """The first batch goes on until both reductions have applied."""
    counts = Counter()
    for seed in range(BATCH * batch, BATCH * (batch + 1 if batch else 5)):
        if not batch and seed >= BATCH and counts["notifications"] and counts["rejections"]:
            break
        with suppress(TooLarge):
            counts += compare(
                generate(
                    seed, ["notifications", "refusals"], [("lasting",), *SAFETY_MIXES[::4]]
                ).system
            )
    assert counts["replayed"]
    assert batch or (counts["notifications"] and counts["rejections"])


def notes(handler="top := max(top, n)", rest="invariant low { B.1.top < 2 }"):
    return f"""spec notes
message Note(n: 1..2)
role A {{
  var sent: 0..2 = 0
  action note when sent < 2 {{ sent += 1; send Note(sent) to B.1 }}
}}
role B {{
  var top: 0..2 = 0
  on Note(n) {{ {handler} }}
}}
{rest}
"""


@pytest.mark.parametrize(
    ("text", "is_merged"),
    [
        pytest.param(notes(), True, id="maximum"),
        pytest.param(notes() + "network fifo", True, id="queue"),
        pytest.param(notes() + "faults { duplicate at most 1 }", True, id="duplicate"),
        pytest.param(notes() + "faults { restart B at most 1 }", False, id="restart"),
        pytest.param(notes("top := n", "invariant low { B.1.top == 0 }"), False, id="order"),
        pytest.param(notes("top := min(2, top + 1)"), False, id="repetition"),
        pytest.param(notes("top := max(top, n + 1)"), False, id="range error"),
        pytest.param(notes(rest="invariant same { B.1.top == A.1.sent }"), False, id="hides"),
    ],
)
def test_notifications(text, is_merged):
    counts = compare(system_of(text))
    assert counts["notifications"] == is_merged
    assert counts["unreplayed"] == counts["spurious"] == 0


# ---------------------------------------------------------------- the ladder

MUTANTS = [
    ("raft", "and voted == none ", ""),
    ("pbft", "const F = 0", "const F = 1\nconst QUORUM = 2"),
]
MORE_MUTANTS = [
    ("raft", "CHECK_VOTE_TERM = true", "CHECK_VOTE_TERM = false"),
    ("raft", " and (last, n) >= (last_term(), log.len)", ""),
    ("raft", "t == term and leads and", "leads and"),
    ("paxos", "promised := b; ", ""),
    ("paxos", "quorum of Promise", "1 of Promise"),
    ("paxos", "if v.ballot >= promised", "if true"),
    ("paxos", "let last = max", "let last = min"),
    ("paxos", " when proposed == 0", ""),
    ("abd", "WRITE_QUORUM of Stored", "1 of Stored"),
    ("abd", "found := max", "found := min"),
    ("abd", "max(tag, t)", "t"),
    ("pbft", "self == Replica.1 and ", ""),
]


@pytest.mark.not_in_ci(but=["mutant3"])
@pytest.mark.parametrize("mutant", MUTANTS + MORE_MUTANTS)
def test_mutants_of_the_ladder(tmp_path, mutant):
    name, old, new = mutant
    text = SPECS[name].read_text()
    assert old in text
    text = text.replace(old, new)
    reduced, plain = (checked(tmp_path, text, r) for r in (Reductions(after=0), NO_REDUCTIONS))
    decided = decided_by(plain)
    assert decided.items() <= words(reduced).items()
    assert mutant in MORE_MUTANTS or "violated" in decided.values()
