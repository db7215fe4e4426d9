"""Under `partition servers`, a client keeps a link for its first request, and no other."""

from random import Random

import pytest

from dsmc import Options, check, load
from dsmc.checker.api import check_variant
from dsmc.frontend.compile import program_of
from dsmc.frontend.variants import derive
from dsmc.traces.wording.words import marks
from tests.support.common import ROOT, words
from tests.support.generator.shapes.stores import (
    AFTER_GREETING,
    write_faultless_store,
    write_greeting_store,
)
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

FOLDER = ROOT / "tests/data/cut_designs"
HEDGED = (FOLDER / "ok_hedged_reads.dsm").read_text()


@pytest.mark.not_in_ci(but=["bad_nested_operations", "bad_write_all_on_hello", "ok_silent_actions"])
@pytest.mark.parametrize("path", sorted(FOLDER.glob("*.dsm")), ids=lambda path: path.stem)
def test_availability(path):
    (job,) = load(path)
    promises = program_of(job).promises
    name = promises[0].property if promises else "available_"
    report = check_variant(derive(job, properties=[name]), Options(minimise=False))
    assert report.result(name).word == ("holds" if path.stem.startswith("ok") else "violated")


def test_a_partition_with_named_sides_keeps_no_link(checked):
    faults = "partition servers at most 1; partition {Client.1} | {Replica.1} at most 1"
    assert words(checked(HEDGED, faults))["available"] == "violated"


def test_a_trace_names_the_kept_link(checked):
    scenario = """scenario crossing {
          partition {Client.1, Client.2, Replica.2} | {Replica.1}
          ...
          Replica.1 on Put
        }"""
    trace = checked(HEDGED + scenario).result("crossing").trace
    assert any("keeps its link" in mark for mark in marks(trace, trace.steps[-1]))


@pytest.mark.not_in_ci("0", "1", "3")
@pytest.mark.parametrize("seed", range(4))
def test_the_reference_interpreter_agrees(seed):
    text = write_faultless_store(Random(seed), has_fallback=True)
    kind = "asymmetric" if seed % 2 else ""
    with open_text(f"{text}faults {{ partition servers {kind} at most 1 }}") as sample:
        outcome = compare(sample, 5000)
    assert not outcome.skipped
    assert not outcome.differences


@pytest.mark.not_in_ci("asks all-2", "asks the sender-2", "awaits another-1")
@pytest.mark.parametrize("greeters", [1, 2])
@pytest.mark.parametrize("reaction", AFTER_GREETING)
def test_the_reference_interpreter_agrees_on_greetings(reaction, greeters):
    text = write_greeting_store(reaction, greeters)
    with open_text(f"{text}faults {{ partition servers at most 1 }}") as sample:
        outcome = compare(sample, 5000)
    assert not outcome.skipped
    assert not outcome.differences


def test_a_count_of_release_0_9_is_still_accepted(spec):
    text = (FOLDER / "bad_write_all_on_hello.dsm").read_text()
    report = check(*load(spec(f"{text}model counted {{ expect states 58 }}")))
    assert any("as dsmc 0.9.0 counted" in note for note in report.notes)
