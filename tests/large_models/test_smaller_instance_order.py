"""A smaller instance starts with the attempt that decided a still smaller one."""

import pytest

from dsmc import Limits, Options, Reductions
from dsmc.checker.api import program_of
from dsmc.checker.explanations.smaller.trials import Precedent, Trial
from dsmc.checker.options import Shortcut
from dsmc.checker.plan import variants
from dsmc.checker.run.context import RunState
from dsmc.checker.verdicts import Evidence
from dsmc.engine.stop import GROWS, states_limit
from dsmc.frontend.project import Overrides
from tests.support.generator import generate, load_text

RESEND = """const N: 1..9 = 9
message Ping
role Sender { timeout again { send Ping to Receiver } }
role Receiver { var n: 0..N = 0; on Ping { n := min(n + 1, N) } }
invariant low { Receiver.n < 4 }
"""
VOTES = """const N: 1..9 = 9
network fifo
message Vote
role Voter[N] { on start { send Vote to Leader } }
role Leader { var won: bool = false; on (N) of Vote from Voter { won := true } }
invariant late { Leader.won in {true, false} }
"""
OPTIONS = Options(threads=1, reductions=Reductions(after=3))


def check_instance(text, constants, precedent=None, work=1e6):
    trial = Trial(
        load_text(text), Overrides(constants), OPTIONS, RunState(Limits()), precedent or Precedent()
    )
    found, size = trial.run(work)
    searches = [(entry.variant, entry.reason) for entry in size.attempts if entry.statistics]
    return trial.precedent, {r.name: r.word for r in found.results}, searches, size


def test_merged_messages_and_reductions_come_first():
    precedent, _, searches, _ = check_instance(RESEND, ("N=2",))
    assert searches[0] == ("", "initial")
    _, verdicts, searches, _ = check_instance(RESEND, ("N=3",), precedent)
    assert verdicts == {"low": "holds"}
    assert searches == [("identical messages merged", "static_reductions")]


def test_a_violation_is_still_found():
    precedent = check_instance(RESEND, ("N=3",))[0]
    assert check_instance(RESEND, ("N=4",), precedent)[1] == {"low": "violated"}


def test_the_unordered_network_comes_first(monkeypatch):
    monkeypatch.setattr(variants, "STATES_IN_QUEUES", 2)
    precedent, _, searches, _ = check_instance(VOTES, ("N=3",))
    assert searches[0][0] == ""
    _, verdicts, searches, _ = check_instance(VOTES, ("N=4",), precedent)
    assert verdicts == {"late": "holds"}
    assert {variant for variant, _ in searches} == {"unordered network"}


def test_a_shortcut_that_is_stopped_keeps_its_verdicts_and_says_why(monkeypatch):
    text = RESEND + "invariant zero { Receiver.n == 0 }"
    precedent = check_instance(RESEND, ("N=2",))[0]
    replay = Evidence.find_trace

    def stop_after_first_run(evidence, number):
        trial._runner.abandon()
        return replay(evidence, number)

    trial = Trial(load_text(text), Overrides(("N=3",)), OPTIONS, RunState(Limits()), precedent)
    monkeypatch.setattr(Evidence, "find_trace", stop_after_first_run)
    found, _ = trial.run(1e6)
    assert [result.name for result in found.violations] == ["zero"]
    assert GROWS not in {result.note for result in found.results}


def test_an_instance_that_runs_out_of_work_is_tried_again():
    precedent = check_instance(RESEND, ("N=2",))[0]
    precedent, _, _, size = check_instance(RESEND, ("N=3",), precedent, work=0.0)
    assert (precedent, size.needs_work) == (None, True)


@pytest.mark.not_in_ci("0-queued voting", "1-heartbeats", "1-resends", "1-retries")
@pytest.mark.parametrize("shape", ["resends", "queued voting", "retries", "heartbeats"])
@pytest.mark.parametrize("seed", range(2))
def test_a_wrong_precedent_changes_no_verdict(shape, seed):
    text = generate(seed, [shape]).text
    kinds = frozenset(m.kind.name for m in program_of(load_text(text)).messages)
    expected = check_instance(text, ())[1]
    for shortcut in (Shortcut(GROWS, kinds), Shortcut(states_limit(1))):
        found = check_instance(text, (), Precedent(None, shortcut))[1]
        assert {
            n: word for n, word in expected.items() if word != "unknown"
        }.items() <= found.items()
