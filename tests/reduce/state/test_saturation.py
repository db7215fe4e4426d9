"""A saturated system has every state of the original, also at rest, and only ever proves."""

import itertools
from random import Random

import pytest

from dsmc import Options
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import check, compile_job
from dsmc.ir import system as y
from dsmc.reduce.declined import collect_declined
from dsmc.reduce.plan import NO_REDUCTIONS, at_once, only
from tests.support.common import TooLarge, is_many_profile, system_of, words
from tests.support.generator import draw_draft, load_text
from tests.support.generator.properties import list_conditions
from tests.support.rewritten import reduce_whole
from tests.support.saturation import SATURATED, USUAL, compare, write_cancel, write_log


def decide(text, reductions):
    options = Options(reductions=reductions, engine="python")
    return check(load_text(text), options)


def test_a_cursor_stays_within_its_log():
    assert compare(system_of(write_log())) == set()


@pytest.mark.parametrize(
    "changes",
    [
        {"following": "3"},
        {"following": "n + 4"},
        {"member": "action trim when log.len == 2 { log := [] }"},
    ],
)
def test_a_cursor_beyond_its_log_is_still_a_range_error(changes):
    assert words(decide(write_log(**changes), NO_REDUCTIONS))["no_range_error"] == "violated"
    assert compare(system_of(write_log(**changes))) == {"no_range_error"}


@pytest.mark.parametrize(
    ("changes", "decided"),
    [
        ({}, set()),
        ({"rest": "faults { duplicate; lose }"}, set()),
        ({"fence": "false"}, {"p"}),
        ({"sort": "action"}, {"p"}),
        ({"guard": " when branch == absent", "rest": "faults { duplicate }"}, {"p"}),
    ],
)
def test_only_a_message_that_is_sent_again_prevents_rest(changes, decided):
    assert compare(system_of(write_cancel(**changes)), limit=300) == decided


@pytest.mark.parametrize(
    ("rest", "word", "is_proved"),
    [
        ("invariant p { F.1.seen <= L.1.log.len }", "holds", True),
        ("invariant p { not F.1.has_fallen }", "holds", False),  # needs one request at a time
        ("invariant p { F.1.seen < 2 }", "violated", False),
    ],
)
def test_any_violation_leads_back_to_the_original(rest, word, is_proved):
    report = decide(write_log(rest=rest), at_once(SATURATED))
    assert words(report)["p"] == word
    assert "saturation" in [attempt.reason for attempt in report.attempts]
    assert ("saturation" in report.statistics.applied) == is_proved
    assert not report.warnings


def test_witnesses_are_left_to_the_original():
    goals = "\nreachable real { F.1.seen == 2 }\nreachable invented { F.1.has_fallen }"
    text = write_log(rest=USUAL["rest"] + goals)
    assert words(decide(text, at_once(SATURATED))) == words(decide(text, NO_REDUCTIONS))


def test_the_report_describes_the_proof_and_not_the_later_search_for_a_witness():
    text = write_log(rest=USUAL["rest"] + "\nreachable real { F.1.seen == 1 }")
    report = decide(text, at_once(SATURATED))
    assert words(report)["real"] == "reachable"
    assert report.statistics.complete
    assert "saturation" in report.statistics.applied


def test_an_invented_state_does_not_satisfy_strict():
    text = write_log(rest="invariant p { F.1.has_fallen implies F.1.seen <= L.1.log.len }")
    options = Options(reductions=at_once(SATURATED), engine="python", strict=True)
    (surprise,) = check(load_text(text), options).surprises
    assert surprise.expected == "p holds non-vacuously"


@pytest.mark.parametrize(
    ("guard", "decided"),
    [("w != self", set()), ("w == self or is_open", {"p"}), ("n == 1 or is_open", {"p"})],
)
def test_a_sender_and_its_handler_may_use_the_same_names(guard, decided):
    system = system_of(f"""spec peers
message Ask(n: 0..1)
message Answer
role P[2] {{
  var heard: set<P>
  var is_open: bool
  var is_asked: bool
  action open {{ is_open := true }}
  timeout ask(w in others, n in 0..1) when w not in heard and n == 0 {{ send Ask(n) to w }}
  on Ask(n) from w when {guard} {{ is_asked := true; reply Answer }}
  on Answer from w {{ heard += w }}
}}
faults {{ duplicate }}
quiescent p {{ forall q in P: q.is_asked }}
""")
    assert compare(system) == decided


def test_it_is_tried_when_a_channel_grows():
    report = decide(write_cancel(), replace(SATURATED, after=0, saturating=10**6))
    own = [attempt for attempt in report.attempts if not attempt.variant.startswith("stuck")]
    assert (words(report), own[-2].reason) == ({"p": "holds"}, "saturation")


def test_a_message_that_is_counted_stays_exact():
    with collect_declined() as declined:
        part = reduce_whole(system_of(write_log(seen="min(2, seen + 1)")), SATURATED)
    assert "facts saturated (Ask" not in str(part.applied[-1].phrases)
    assert any("may act again on a repeated message" in one.reason for one in declined)


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"rest": "invariant p { L.1.busy.len <= F.1.seen + 1 }\nnetwork fifo"}, "uses FIFO links"),
        ({"rest": "invariant p { network.len < 2 }"}, "`p` depends on the copies of"),
    ],
)
def test_it_is_declined_with_a_reason(changes, reason):
    with collect_declined() as declined:
        assert compare(system_of(write_log(**changes))) is None
    assert any(reason in one.reason for one in declined if one.switch == "saturation")


def list_facts(text):
    """Return what saturation reports, and the lines and reasons of its declines."""
    with collect_declined() as declined:
        part = reduce_whole(system_of(text), SATURATED)
    reasons = [(one.line, one.reason) for one in declined if one.switch == "saturation"]
    return " ".join(phrase for one in part.applied for phrase in one.phrases), reasons


@pytest.mark.parametrize(
    ("relay", "decided"),
    [
        ("timeout relay(j in box) { send Do(j) to W.1 }", set()),
        ("timeout relay { for j in box { send Do(j) to W.1 } }", set()),
        ("timeout relay { pick j in box; send Do(j) to W.1 }", set()),
        ("timeout relay(j in box) when j.1 { send Do(j) to W.1 }", {"p"}),
    ],
)
def test_each_member_of_an_outbox_is_repeated_until_it_is_acknowledged(relay, decided):
    text = f"""spec outbox
type Job = (0..3, bool)
message Do(j: Job)
message Done(j: Job)
role C {{
  var placed: set<Job>
  var box: set<Job>
  action place(b in bool) when (1, b) not in placed {{ placed += (1, b); box += (1, b) }}
  {relay}
  on Done(j) {{ box -= j }}
}}
role W {{
  var inbox: set<Job>
  on Do(j) {{ inbox += j; reply Done(j) }}
}}
faults {{ duplicate; lose }}
quiescent p {{ W.1.inbox == C.1.placed }}
"""
    assert "C.box" in list_facts(text)[0]
    assert compare(system_of(text), limit=20) == decided


@pytest.mark.parametrize(("jobs", "is_record"), [(4, True), (24, False)])
def test_a_large_outbox_that_a_step_reads_whole_stays_exact(jobs, is_record):
    text = f"""spec outbox
type Job = 1..{jobs}
message Do(j: Job)
message Done(j: Job)
role C {{
  var placed: 0..2
  var box: set<Job>
  action place when placed < 2 and box == {{}} {{ placed += 1; box += placed }}
  timeout relay(j in box) {{ send Do(j) to W.1 }}
  on Done(j) {{ box -= j }}
}}
role W {{
  var inbox: set<Job>
  on Do(j) {{ inbox += j; reply Done(j) }}
}}
faults {{ duplicate; lose }}
invariant p {{ W.1.inbox.len <= C.1.placed }}
"""
    assert ("C.box" in list_facts(text)[0]) == is_record
    assert compare(system_of(text)) == set()


def retries(n="0", rest="invariant p { S.1.is_asked or not C.1.is_done }"):
    return f"""spec retries
message Ask(n: 0..2)
message Answer
role C {{
  var tries: 0..2
  var is_done: bool
  timeout again when not is_done and tries < 2 {{ tries += 1; send Ask({n}) to S.1 }}
  on Answer {{ is_done := true }}
}}
role S {{
  var is_asked: bool
  on Ask(_) {{ is_asked := true; reply Answer }}
}}
{rest}
"""


def test_a_retry_counter_is_a_record():
    assert "C.tries" in list_facts(retries())[0]
    assert compare(system_of(retries()), limit=3) == set()


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"n": "tries"}, ""),
        ({"rest": "invariant p { C.1.tries < 2 }"}, ", which `p` reads"),
        ({"rest": "quiescent p { C.1.is_done }"}, ", and `p` may depend on the number of retries"),
    ],
)
def test_a_counter_that_matters_is_named(changes, reason):
    assert list_facts(retries(**changes))[1] == [(7, f"`again` changes `C.tries`{reason}")]


def test_a_retransmission_to_an_exact_channel_is_declined():
    text = write_cancel().replace("reply Done", "count += 1; reply Done")
    text = text.replace("var branch: Branch", "var branch: Branch\n  var count: 0..9")
    text = text.replace("start {", "timeout poke { broadcast Try to S }\n  start {")
    assert list_facts(text)[1][-1] == (10, "`drive` repeats `Cancel`, which stays exact")


def test_a_decision_is_not_a_record():
    system = system_of("""spec decision
enum Status { begun, kept, dropped }
message Finish
message Verdict(status: Status)
role C {
  var status: map<S, Status>
  on Finish from s { if status[s] == begun { status[s] := kept } }
  action expire(s in S) when status[s] == begun { status[s] := dropped }
  action tell(s in S) when status[s] != begun { send Verdict(status[s]) to s }
}
role S[2] {
  var seen: set<Status>
  start { send Finish to C.1 }
  on Verdict(status) when seen.len < 2 { seen += status }
}
invariant p { forall s in S: s.seen.len < 2 }
""")
    assert compare(system, limit=300) == set()


def compare_generated(
    seed, shapes=("records",) * 4 + ("replication", "tallies", "voting", "retries")
):
    """Every condition, and each pair of neighbours, is a goal. In half of the specs it is one at rest."""
    rng = Random(seed)
    shape = rng.choice(shapes)
    draft = draw_draft(rng, shape, shrink=seed % 3)
    tests = list(list_conditions(draft))
    tests += [
        f"({a} and not {b})" for a, b in zip(tests, rng.sample(tests, len(tests)), strict=True)
    ]
    kinds = ("invariant", "quiescent")[: 1 + seed % 2]
    goals = (f"{kind} {kind}{n} {{ not {c} }}\n" for kind in kinds for n, c in enumerate(tests))
    others = {name: rng.random() < 0.8 for name in ("dead_values", "rejections", "late", "quorums")}
    allowed = rng.choice((replace(SATURATED, **others),) * 3 + (at_once(only("saturation")),))
    text = draft.text + "".join(goals)
    try:
        system = compile_job(load_text(text))
        ignored = (*y.APART, *[y.NoDeadlock] * (shape == "resends"))  # it keeps the counters exact
        system = replace(
            system, properties=tuple(p for p in system.properties if not isinstance(p, ignored))
        )
        decided = compare(system, allowed)
    except (TooLarge, Mistakes):
        return False
    except Exception as error:
        error.add_note(f"seed {seed}:\n{text}")
        raise
    return decided is not None and "no_range_error" not in decided


@pytest.mark.parametrize("batch", range(50 if is_many_profile() else 1))
def test_six_generated_specs_that_it_could_prove(batch):
    agreeing = filter(compare_generated, range(1_000 * batch, 1_000 * (batch + 1)))
    assert len(list(itertools.islice(agreeing, 6))) == 6


@pytest.mark.not_in_ci("0-resends")
@pytest.mark.parametrize("shape", ["outbox", "resends"])
@pytest.mark.parametrize("batch", range(25 if is_many_profile() else 1))
def test_three_generated_specs_with_outboxes_or_bounded_retries(shape, batch):
    seeds = range(1_000 * batch, 1_000 * (batch + 1))
    agreeing = (seed for seed in seeds if compare_generated(seed, (shape,)))
    assert len(list(itertools.islice(agreeing, 3))) == 3
