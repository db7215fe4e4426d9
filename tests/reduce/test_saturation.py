"""A search with saturated requests sees every state of the original, and only ever proves."""

import itertools
from random import Random

import pytest

from dsmc import Options, check, load
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import compile_job
from dsmc.engine.outcome import Limits
from dsmc.engine.search import explore
from dsmc.ir import system as y
from dsmc.ir.access import of_property, variables_in
from dsmc.reduce.declined import collect_declined
from dsmc.reduce.interface import list_switches
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions, at_once
from tests.support.common import ROOT, TooLarge, is_evening, system_of, words
from tests.support.generator import draw_draft, load_text
from tests.support.generator.properties import list_conditions
from tests.support.rewritten import PROTOCOL, get_rewriting, observations, reduce_whole

SATURATED = replace(PROTOCOL, saturation=True, saturating=0, late=True)
LOG = """spec log
message Ask(prev: 0..2, v: 0..1)
message Answer(n: 0..2)
role L {{
  var log: seq<0..1, 2> = []
  var slot: 1..3 = 1
  var busy: bool
  var got: 0..2 = 0
  action append when log.len < 2 {{ log += 1 }}
  action ask when not busy {{
    busy := true
    send Ask(slot - 1, if slot == 1 then 0 else log[slot - 2]) to F.1
  }}
  on Answer(n) {{ busy := false; got := n; slot := {following} }}
  {member}
}}
role F {{
  var seen: 0..2 = 0
  on Ask(prev, v) {{ seen := {seen}; reply Answer(prev) }}
}}
invariant behind {{ F.1.seen <= 2 and L.1.got <= 2 }}
{rest}
"""
USUAL = {"following": "min(n + 1, log.len) + 1", "member": "", "seen": "prev", "rest": ""}


def log(**changes):
    return LOG.format(**USUAL | changes)


def compare(system, allowed=SATURATED, limit=6_000):
    """Assert that no run is lost. Return None if nothing was saturated, or else the names that the
    saturated system decides. With a range error it proves nothing, so that is not compared.
    """
    part = reduce_whole(system, allowed)
    if "saturation" not in list_switches(part.applied):
        return None
    asked = variables_in(e for prop in system.properties for e in of_property(prop))
    names = {y.Invariant: sorted(asked)}
    full, reduced = PythonMachine(system), PythonMachine(part.system)
    errors = explore(reduced, frozenset({full.error}), limits=Limits(limit))
    if full.error in errors.decided:
        return {"no_range_error"}
    if not errors.statistics.complete:
        raise TooLarge
    every = frozenset(range(len(system.properties)))
    before, after = (explore(m, every, to_the_end=True).decided for m in (full, reduced))
    assert before.keys() <= after.keys()
    (expected, _), (found, _) = (observations(m, names, limit) for m in (full, reduced))
    assert expected <= found or get_rewriting(part).notifications
    return {system.properties[number].name for number in after}


def decide(text, reductions):
    options = Options(reductions=reductions, engine="python", handler_coverage=False)
    return check(load_text(text), options)


def test_a_cursor_stays_within_its_log():
    assert compare(system_of(log())) == set()


@pytest.mark.parametrize(
    "changes",
    [
        {"following": "3"},
        {"following": "n + 4"},
        {"member": "action trim when log.len == 2 { log := [] }"},
        {"member": "action jump { slot := 3 }"},
    ],
)
def test_a_cursor_beyond_its_log_is_still_a_range_error(changes):
    assert words(decide(log(**changes), NO_REDUCTIONS))["no_range_error"] == "violated"
    assert compare(system_of(log(**changes))) == {"no_range_error"}


def test_a_read_after_a_write_chooses_again():
    system = system_of("""spec phases
message Ask(v: 0..1)
message Answer
role L {
  var phase: 0..1 = 0
  action ask when phase == 0 { phase := 1; send Ask(phase) to F.1 }
  on Answer { phase := 0 }
}
role F {
  var seen: 0..1 = 0
  on Ask(v) { seen := v; reply Answer }
}
invariant p { F.1.seen == 0 }
""")
    assert compare(system) == {"p"}


def test_a_pick_may_test_the_cursor_of_what_it_picks():
    system = system_of("""spec picked
message Ask(prev: 0..1, v: 0..1)
message Answer(n: 0..1)
role L {
  var log: seq<0..1, 2> = []
  var slot: map<F, 1..3> = [g: 1 for g in F]
  action append when log.len < 2 { log += 1 }
  action ask {
    pick f in F where slot[f] <= log.len
    send Ask(slot[f] - 1, log[slot[f] - 1]) to f
  }
  on Answer(n) from f { slot[f] := min(n + 1, log.len) + 1 }
}
role F[2] {
  var seen: 0..1 = 0
  on Ask(prev, v) { seen := prev; reply Answer(prev) }
}
faults { duplicate }
reachable second { F.1.seen == 1 and F.2.seen == 0 }
""")
    assert compare(system) == {"second"}


@pytest.mark.parametrize(
    ("rest", "word", "is_proved"),
    [
        ("invariant p { F.1.seen <= L.1.log.len }", "holds", True),
        ("invariant p { L.1.got <= F.1.seen }", "holds", False),  # needs one request at a time
        ("invariant p { L.1.got < 2 }", "violated", False),
    ],
)
def test_any_run_leads_back_to_the_original(rest, word, is_proved):
    report = decide(log(rest=rest), at_once(SATURATED))
    assert words(report)["p"] == word
    assert "saturation" in [attempt.reason for attempt in report.attempts]
    assert ("saturation" in report.statistics.applied) == is_proved
    assert not report.warnings


def test_a_retransmission_timeout_is_part_of_the_pacing():
    system = system_of(log(member="timeout expire when busy { busy := false }"))
    assert "saturation" in list_switches(reduce_whole(system, SATURATED).applied)


REFUSED_POSITION = """spec refused_position
message Ask(term: 0..1, prev: 0..3, v: 0..1)
message Gap(term: 0..1, prev: 0..3)
role L {
  var log: seq<0..1, 3> = []
  var slot: 0..3 = 0
  var busy: bool
  action append when log.len < 3 { log += 1; slot := log.len }
  action ask when not busy { busy := true; send Ask(0, slot, if slot == 0 then 0 else log[slot - 1]) to F.1 }
  on Gap(term, prev) { busy := false; slot := max(prev - 1, 0) }
}
role F {
  var term: 0..1 = 0
  var seen: 0..3 = 0
  action stand { term := 1 }
  on Ask(t, prev, v) { if t < term { reply Gap(term, prev) } else { seen := prev } }
}
invariant behind { F.1.seen <= L.1.log.len }
"""


def test_refusals_are_stored_if_invented_ones_move_a_cursor():
    report = decide(REFUSED_POSITION, at_once(SATURATED))
    proofs = [a.statistics for a in report.attempts if a.reason == "saturation" and a.statistics]
    assert [("rejections" in s.applied, s.complete) for s in proofs] == [
        (True, False),
        (False, True),
    ]
    assert words(report) == {"behind": "holds"}


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"seen": "min(2, seen + 1)"}, "may act again on a repeated message"),
        ({"rest": "invariant p { L.1.busy or L.1.got <= 2 }"}, "no step only sends"),
        ({"rest": "network fifo"}, "no step only sends"),
        ({"rest": "quiescent p { L.1.got == 2 }"}, "not a property of single states"),
    ],
)
def test_it_is_declined_with_a_reason(changes, reason):
    with collect_declined() as declined:
        assert compare(system_of(log(**changes))) is None
    assert [reason in one.reason for one in declined if one.switch == "saturation"] == [True]


@pytest.mark.slow
def test_full_raft_forgets_its_refusals_and_old_terms():
    (job,) = load(ROOT / "specs/full_raft.dsm")
    part = reduce_whole(compile_job(job), at_once(Reductions()))
    rewriting = get_rewriting(part)
    assert len(part.hints.senders) == 1
    assert (rewriting.rejections, rewriting.clocks) == (("Appended", "Vote"), ("Server.term",))


@pytest.mark.slow
@pytest.mark.parametrize("batch", range(100 if is_evening() else 1))
def test_three_generated_specs_that_it_could_prove(batch):
    count = 0
    for seed in itertools.count(1_000 * batch):
        draft = draw_draft(Random(seed), "replication", shrink=seed % 3)
        goals = (f"reachable c{n} {{ {c} }}\n" for n, c in enumerate(list_conditions(draft)))
        text = draft.text + "".join(goals)
        others = {"dead_values": seed % 2 > 0, "rejections": seed % 5 > 0, "late": seed % 7 > 0}
        try:
            system = compile_job(load_text(text))
            small = explore(
                PythonMachine(system), frozenset(), to_the_end=True, limits=Limits(1_000)
            )
            if small.statistics.complete:
                decided = compare(system, replace(SATURATED, **others))
                count += decided is not None and "no_range_error" not in decided
        except (TooLarge, Mistakes):
            continue
        except AssertionError as error:
            error.add_note(f"seed {seed}:\n{text}")
            raise
        if count == 3:
            break
