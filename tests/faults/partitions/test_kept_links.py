"""Under `partition servers`, a client keeps a link for its first request, and no other."""

from random import Random

import pytest

from dsmc import Options, load
from dsmc.checker.api import check_variant
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.checker.details import KEPT_LINKS, evaluate_configuration
from dsmc.frontend.compile import compile_job, program_of
from dsmc.frontend.lower.servers import find_cap_topology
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


@pytest.mark.not_in_ci(
    but=[
        "bad_beside_long_poll",
        "bad_nested_operations",
        "bad_nested_sessions",
        "bad_observed_copy",
        "bad_polled_copy",
        "bad_relay_beside_long_poll",
        "bad_second_answers",
        "bad_shared_answer",
        "bad_through_other_client",
        "bad_write_all_on_hello",
        "ok_own_entries",
        "ok_silent_actions",
    ]
)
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


STALE_READ = """network synchronous
message Put
message Stored
message Get
message Got(v: 0..1)
message Copy
role Client {
  var phase: 0..4 = 0
  var is_stale: bool
  action write when phase == 0 { phase := 1; send Put to Replica.1 }
  on Stored when phase == 1 { phase := 2 }
  action read when phase == 2 { phase := 3; send Get to Replica.2 }
  timeout fall_back when phase == 3 { send Get to Replica.1 }
  on Got(v) when phase == 3 { is_stale := v == 0; phase := 4 }
}
role Replica[2] {
  var value: 0..1
  on Put { value := 1; broadcast Copy to others; reply Stored }
  on Copy { value := 1 }
  on Get { reply Got(value) }
}
servers Replica
invariant fresh { not Client.is_stale }
"""


def test_a_further_kind_of_partition_takes_no_run_away(checked):
    late = "partition {Client.1} | {Replica.1} at most 1 when Client.phase == 4"
    report = checked(STALE_READ, f"partition servers at most 1; {late}")
    assert words(report)["fresh"] == "violated"


def test_a_partition_that_heals_replaces_an_equal_one_that_lasts():
    text = """network synchronous
    message M(n: 1..2)
    role A { var n: 0..2; action count when n < 2 { n += 1; send M(n) to B } }
    role B { var got: set<1..2>; on M(n) { got += n } }
    invariant no_gap { B.got != {2} }
    faults {
      partition {A} | {B} at most 1 when A.n == 0
      partition {A} | {B} heals at most 1 when A.n == 1
    }"""
    with open_text(text) as sample:
        outcome = compare(sample, 100)
    assert not outcome.skipped
    assert not outcome.differences


def test_a_trace_names_the_kept_link(checked):
    scenario = """scenario crossing {
          partition {Client.1, Client.2, Replica.2} | {Replica.1}
          ...
          Replica.1 on Put
        }"""
    trace = checked(HEDGED + scenario).result("crossing").trace
    assert any("keeps its link" in mark for mark in marks(trace, trace.steps[-1]))


@pytest.mark.parametrize(
    ("name", "further_fault", "scope"),
    [
        ("bad_two_threads", "", "each operation"),
        ("bad_shared_answer", "", "overlapping operations, which may share answers"),
        ("bad_two_threads", "partition at most 1", None),
        ("ok_two_threads", "", None),
    ],
)
def test_the_report_names_the_clients_that_keep_links(spec, name, further_fault, scope):
    text = (FOLDER / f"{name}.dsm").read_text()
    (job,) = load(spec(text.replace("faults {", f"faults {{\n{further_fault}\n")))
    caveats = map(str, evaluate_configuration(job).list_caveats())
    expected = [f"{KEPT_LINKS}: the first request of {scope}, from Client"] if scope else []
    assert [line for line in caveats if line.startswith(KEPT_LINKS)] == expected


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


@pytest.mark.parametrize(
    "name",
    [
        "ok_handover",
        "ok_own_entries",
        "ok_rpc_session_token",
        "ok_rpc_threads",
        "ok_session_token",
        "ok_sessions_in_turn",
        "ok_shared_version",
        "ok_threads_in_turn",
    ],
)
def test_threads_that_share_no_answers_reach_both_sides(name):
    (job,) = load(FOLDER / f"{name}.dsm")
    assert not find_cap_topology(program_of(job)).quorum_clients


@pytest.mark.parametrize(("fault", "is_affected"), [("partition servers", True), ("lose", False)])
def test_saved_work_is_discarded_only_under_a_partition_of_the_servers(spec, fault, is_affected):
    text = (FOLDER / "bad_shared_answer.dsm").read_text()
    (job,) = load(spec(text.replace("partition servers", fault)))
    names = [correction.name for correction in list_corrections(job, compile_job(job))]
    assert ("shared-answer" in names) == is_affected
