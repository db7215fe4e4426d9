"""Steps are sorted by round only where that changes no verdict."""

import itertools
from collections import Counter
from random import Random

import pytest

from dsmc import Options, load
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import check, compile_job
from dsmc.engine.outcome import Limits
from dsmc.reduce.declined import collect_declined
from dsmc.reduce.interface import list_switches
from dsmc.reduce.plan import Reductions
from dsmc.reduce.protocol.rewrite import Rewriter
from dsmc.reports.attempts import reductions_text
from tests.support.common import ROOT, TooLarge, is_many_profile, system_of, words
from tests.support.generator import draw_draft, load_text
from tests.support.generator.properties import list_conditions
from tests.support.plain_search import explore
from tests.support.rewritten import PROTOCOL, compare, get_rewriting, reduce_whole
from tests.support.specs.rounds import TERMS, USUAL

SORTED = replace(PROTOCOL, rounds=True, sorting=0.0, dead_values=True)
PRODUCTION = ROOT / "bench/designs/ladder/production"
_SMALL = Limits(states=600)
MULTI_PAXOS = ROOT / "models/multi_paxos.dsm"
#: The change that breaks a condition, and the line that is blamed.
MISSES = {
    "N.term may decrease": ({"storage": "volatile", "rest": "faults { restart N at most 1 }"}, 9),
    "`Ask` may have an effect in an earlier round": ({"adopt": "memo := 0"}, 9),
    "`Answer` may have an effect in an earlier round": (
        {"stale": "reply Answer(term)", "answered": "memo := 1"},
        14,
    ),
    "several nodes use top": (
        {"member": "action peek { got := top; top := term }", "rest": "var top: 0..2 = 0"},
        15,
    ),
    "may depend on what a node writes to marks": (
        {
            "member": "action mark { marks += term }\naction look when 2 in marks { got := 2 }",
            "rest": "var marks: set<0..2> = {}",
        },
        16,
    ),
    "`explore while`": ({"rest": "explore while N.1.term <= N.2.term"}, 18),
    "`ahead` is not a property of single states": (
        {"rest": "transition ahead { N.1.term == old(N.1.term) or N.2.term < 2 }"},
        18,
    ),
    "is not the step of one node": ({"rest": "var bit: bool\naction flip { bit := true }"}, 19),
    "FIFO": ({"rest": "network fifo"}, 9),
}


def terms(**changes):
    return TERMS.format(**USUAL | changes)


def compare_exactly(text):
    counts = compare(system_of(text), SORTED)
    assert counts["inexact"] == counts["unreplayed"] == counts["spurious"] == 0
    return counts


def test_finished_rounds_are_forgotten():
    counts = compare_exactly(terms())
    assert counts["rounds"] == counts["forgotten"] == counts["smaller"] == 1


def test_a_merged_step_is_not_sorted():
    member = "var own: 0..2; process { own := term; own := 0 }"
    system = system_of(TERMS.format(**USUAL | {"member": member}))
    system = replace(system, properties=())  # `no deadlock` would prevent the sorting
    rewriter = Rewriter(
        system, dead_messages=False, quorums=False, local_steps=True, rejections=False, rounds=True
    )
    ((first, parts),) = rewriter.rewriting.combined
    (merged,) = (action for action in system.actions if action.name in parts - {first})
    assert merged.name in rewriter.order.closure.stamps
    assert rewriter.order.constrain(merged.name, merged) == merged


def test_a_value_that_a_later_round_reads_is_kept():
    counts = compare_exactly(terms(adopt="term := t; got := got * memo; memo := 0"))
    assert (counts["rounds"], counts["forgotten"]) == (1, 0)


@pytest.mark.parametrize(("stale", "blanked"), [("got := 2", 1), ("got := max(t, 2 * v)", 0)])
def test_old_messages_lose_the_fields_that_nobody_reads(stale, blanked):
    counts = compare_exactly(terms(stale=stale))
    assert (counts["rounds"], counts["blanked"]) == (1, blanked)
    assert counts["replayed"]


@pytest.mark.parametrize("code", ["got := 2 div (2 - t)", "assert t <= term"])
def test_failures_on_a_message_of_a_later_round_are_kept(code):
    answered = f"if t > term {{ {code} }}"
    counts = compare_exactly(terms(stale="reply Answer(term)", answered=answered))
    assert counts["replayed"]


def test_a_crash_between_two_writes_keeps_the_older_value():
    counts = compare_exactly(terms(rest="faults { restart N at most 1 }"))
    assert (counts["rounds"], counts["forgotten"]) == (1, 0)


def test_duplication_does_not_hide_the_crash_in_a_delivery():
    system = system_of(terms(rest="faults { restart N at most 1; duplicate }"))
    assert compare(system, replace(SORTED, late=True), limit=30_000)["rounds"] == 1


def test_a_decision_on_the_votes_of_any_round_comes_last():
    text = """spec lockstep
message Vote(r: 0..1) counted
role N[2] {
  var round: 0..1 = 0
  var voted: bool
  var got: 0..2 = 0
  action vote when not voted { voted := true; broadcast Vote(round) to others }
  on 1 of Vote(self.round) from N when round == 0 and got == 0 { round += 1; voted := false }
  on 1 of Vote(r) from N when r >= 0 and got == 0 { got := 1 + r }
}
invariant current { forall n in N: n.got <= n.round + 1 }"""
    counts = compare_exactly(text)
    assert counts["rounds"] == counts["replayed"] == counts["smaller"] == 1


@pytest.mark.not_in_ci(but=["is not the step of one node", "several nodes use top"])
@pytest.mark.parametrize("reason", MISSES)
def test_it_is_declined_with_a_line(reason):
    changes, line = MISSES[reason]
    with collect_declined() as declined:
        rewriting = get_rewriting(reduce_whole(system_of(terms(**changes)), SORTED))
    assert rewriting is None or rewriting.clocks is None
    (found,) = (one for one in declined if one.switch == "rounds")
    assert (reason in found.reason, found.line) == (True, line), found


def load_model(path, name):
    return next(job for job in load(path) if job.name == name)


def test_an_acceptor_that_keeps_its_old_promise_is_caught():
    """Sorted by ballot, the runs of this protocol have no violation."""
    options = Options(reductions=Reductions(after=0, sorting=0.0), threads=1, minimise=False)
    report = check(load_model(MULTI_PAXOS, "accept_without_promise"), options)
    assert words(report)["agreement"] == "violated"
    reason = "`Accept` may have an effect in an earlier round than its own"
    (line,) = (line for line in reductions_text(report).splitlines() if "declined rounds" in line)
    assert reason in line
    assert line.endswith("specs/multi_paxos.dsm:54)")


def test_one_clock_covers_all_slots():
    system = compile_job(load_model(MULTI_PAXOS, "two_slots"))
    assert get_rewriting(reduce_whole(system, SORTED)).clocks == ("Acceptor.promised",)


@pytest.mark.not_in_ci(but=["styles/paxos_counter"])
@pytest.mark.parametrize(
    ("name", "clocks"),
    [
        ("styles/paxos_peers", ("Peer.promised",)),
        ("styles/paxos_counter", ("Acceptor.promised",)),
        ("styles/paxos_nack", ("Acceptor.promised",)),
        ("styles/raft_duplicate", ("Server.term",)),
    ],
)
def test_the_clocks_of_real_protocols_are_found(name, clocks):
    system = compile_job(load_model(PRODUCTION / f"{name}.dsm", "target"))
    assert get_rewriting(reduce_whole(system, SORTED)).clocks == clocks


@pytest.mark.parametrize("batch", range(60 if is_many_profile() else 1))
def test_five_generated_specs_to_which_it_applies(batch):
    counts = Counter()
    for seed in itertools.count(1_000 * batch):
        draft = draw_draft(
            Random(seed), ("closure", "faulty closure")[seed % 4 > 1], shrink=1 + seed % 2
        )
        goals = (f"reachable c{n} {{ {c} }}\n" for n, c in enumerate(list_conditions(draft)))
        text = draft.text + "".join(goals)
        others = {"dead_values": seed % 3 > 0, "rejections": seed % 5 > 0, "quorums": seed % 11 > 0}
        allowed = replace(SORTED, early_byzantine=True, **others)
        try:
            system = compile_job(load_text(text))
            if not explore(
                PythonMachine(system), frozenset(), to_the_end=True, limits=_SMALL
            ).statistics.complete:
                continue
            part = reduce_whole(system, allowed)
            if "rounds" in list_switches(part.applied):
                found = compare(system, allowed, part=part)
                adds_runs = found["rejections"] or found["inexact"]
                assert adds_runs or not found["unreplayed"]
                counts += found
        except (TooLarge, Mistakes):
            continue
        except AssertionError as error:
            error.add_note(f"seed {seed}:\n{text}")
            raise
        if counts["rounds"] == 5:
            break


def test_a_system_without_steps(spec):
    text = """message Note
    role A { start { send Note to self }; on Note when false { skip } }
    invariant few { network.len < 2 }"""
    (job,) = load(spec(text))
    assert words(check(job, Options(reductions=Reductions(after=0)))) == {"few": "holds"}
