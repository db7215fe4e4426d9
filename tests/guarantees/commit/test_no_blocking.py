"""`no_blocking` requires a decision only of a node that voted yes, while `ac5` requires one of every node."""

import pytest

from dsmc import Options, Reductions, check, load
from dsmc.reduce.plan import NO_REDUCTIONS
from tests.support.common import words

#: A shard that misses `Prepare` and the outcome holds nothing. One that is prepared may ask.
PRESUMED_ABORT = """const ASKS = true
message Prepare
message Yes
message Outcome(ok: bool)
message Ask
history k: commit<Shard>
role Coordinator {
  var outcome: option<bool> = none
  proc finish(ok: bool) { outcome := some(ok); broadcast Outcome(ok) to Shard }
  on start { broadcast Prepare to Shard }
  on all of Yes from Shard when outcome == none { finish(true) }
  timeout give_up when outcome == none { finish(false) }
  on Ask when outcome != none { reply Outcome(outcome?) }
}
role Shard[2] {
  var prepared: bool = false
  stable done: bool = false
  on Prepare { if not done { atomic { prepared := true; k.vote(true) }; reply Yes } }
  on Outcome(ok) { atomic { done := true; prepared := false; k.decide(ok) } }
  timeout ask when ASKS and prepared { send Ask to Coordinator }
}
faults { lose Prepare, Outcome at most 2 }
guarantee atomicity(k)
"""
SILENT = PRESUMED_ABORT.replace("ASKS = true", "ASKS = false")

#: The shard forgets in a restart that it has voted.
FORGETFUL = """history k: commit<Shard>
role Shard {
  stable voted: bool = false
  var waits: bool = false
  fair action prepare when not voted { atomic { voted := true; waits := true; k.vote(true) } }
  fair action give_up when waits { atomic { waits := false; k.decide(false) } }
}
faults { restart Shard at most 1 }
guarantee no_blocking(k)
guarantee no_blocking(k, recovered)
"""


def test_presumed_abort_passes(run_dsmc, spec):
    done = run_dsmc("check", spec(PRESUMED_ABORT))
    assert done.exit_code == 0
    assert "excuses" not in done.output


def test_a_stated_ac5_requires_a_decision_of_a_shard_that_never_voted(spec):
    stated = "guarantee atomic_commit(k, ac5)\nguarantee no_blocking(k)"
    found = words(check(*load(spec(PRESUMED_ABORT + stated)), Options(keep_going=True)))
    assert (found["atomic_commit_ac5"], found["no_blocking"]) == ("violated", "holds")


def test_a_blocked_voter_fails(run_dsmc, spec):
    done = run_dsmc("check", spec(SILENT + "model m { expect all hold }"))
    assert done.exit_code == 1
    assert "voted yes and never decides" in done.output
    assert "`expect atomicity excuses no_blocking`" in done.output


@pytest.mark.parametrize("reductions", [NO_REDUCTIONS, Reductions(after=0)])
def test_only_the_form_with_recovered_covers_a_restarted_voter(spec, reductions):
    found = words(check(*load(spec(FORGETFUL)), Options(reductions=reductions)))
    assert (found["no_blocking"], found["no_blocking_recovered"]) == ("holds", "violated")


@pytest.mark.parametrize(
    ("text", "advice"),
    [
        (SILENT, "replace the line by `expect atomicity excuses no_blocking`"),
        (PRESUMED_ABORT, "it excuses no run; delete the line"),
    ],
    ids=["blocked", "correct"],
)
def test_a_line_that_accepts_another_excuse_gets_its_replacement(spec, text, advice):
    model = "model m { expect atomicity excuses atomic_commit_ac5 }"
    options = Options(keep_going=True, fail_on_caveats=False)
    *_, surprise = check(*load(spec(text + model)), options).surprises
    assert advice in surprise.found
