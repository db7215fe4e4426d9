"""The first fault of a run frees timeouts under `SLOW_TIMEOUTS`, even if it strikes a merged copy."""

import pytest

from dsmc import load
from dsmc.base.frozen import replace
from dsmc.checker.api import check_program, compile_job, program_of
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.checker.plan.variants.approximations import with_copies
from tests.support.common import ROOT
from tests.support.laws.subject import PLAIN, strip_model
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

pytestmark = pytest.mark.verdicts
PATH = ROOT / "tests" / "data" / "laws" / "disagreements" / "early_duplicate.dsm"
TEXT = PATH.read_text(encoding="utf-8")


@pytest.mark.parametrize("network", ["unordered", "fifo"])
def test_an_unlimited_duplicate_occurs_before_its_message_arrives(checked, network):
    text = TEXT.replace("unordered", network)
    body = text.partition("spec early_duplicate\n")[2]
    assert checked(body).result("never_gives_up").word == "violated"
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


def test_saved_work_without_that_duplicate_is_discarded():
    (job,) = load(PATH)
    assert "first-fault" in {found.name for found in list_corrections(job, compile_job(job))}


@pytest.mark.parametrize("fault", ["lose Open", "lose Open at most 1", "omit send Helper"])
def test_a_backlog_survives_the_loss_of_one_copy(fault):
    text = TEXT.replace("send Open to Server", "send Open to Server; send Open to Server")
    text = text.replace("duplicate Open }", fault + " }")
    text += "reachable opens_late { gave_up and Server.is_open }\n"
    with open_text(text) as sample:
        job = sample.load()
        merged = with_copies(program_of(job), ["Open"])
        report = check_program(strip_model(job), merged, PLAIN)
    assert report.result("opens_late").word == "reachable"


def test_a_backlog_survives_a_fault_in_its_handler():
    text = TEXT.replace("send Open to Server", "send Open to Server; send Open to Server")
    text = text.replace("is_open := true", "is_open := latch.turn()")
    text = text.replace("faults { duplicate Open }", "")
    text += """
component Latch<Owner> {
  role Owner {
    atomic proc turn(): bool { either { return true } or { emit fault "it jams"; return false } }
  }
}
use latch: Latch<Server>
reachable opens_late { gave_up and Server.is_open }
"""
    with open_text(text) as sample:
        job = sample.load()
        merged = with_copies(program_of(job), ["Open"])
        report = check_program(strip_model(job), merged, PLAIN)
    assert report.result("opens_late").word == "reachable"


def test_a_capped_queue_has_the_early_duplicate():
    with open_text(TEXT.replace("unordered", "fifo")) as sample:
        job = sample.load()
        capped = replace(program_of(job), most_copies=1)
        report = check_program(strip_model(job), capped, PLAIN)
    assert report.result("never_gives_up").word == "violated"
