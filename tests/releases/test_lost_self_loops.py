"""Every thread keeps the self-loops of a reduced graph, and proofs that may lack them are not resumed.

Each checkpoint in the folder `self_loops` of an archive was written with two threads. Formats 1 and 2
store no results.
"""

import pytest

from dsmc import Options, Overrides, Reductions, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.checkpoints.corrections.detectors import lost_self_loops
from dsmc.reduce.plan import at_once
from tests.support.common import words
from tests.support.results import has_note

OPTIONS = Options(engine="c", hunt=False)
REDUCED = at_once(Reductions(quiescence=False))
RECALLED = "the phases that had finished"


@pytest.fixture
def resume(unpack_release):
    def run(spec, folder, constants=(), version="0.9.0", **changes):
        data = unpack_release(version) / "self_loops"
        (job,) = load(data / spec, Overrides(constants))
        saved = replace(OPTIONS, engine="auto", checkpoint=str(data / folder), resume=True)
        return check(job, replace(saved, threads=1, compiler="tcc", **changes))

    return run


@pytest.mark.parametrize("hand_over", [0, 100], ids=["from the start", "during the graph"])
def test_every_worker_keeps_a_hidden_loop(second_worker, unpack_release, monkeypatch, hand_over):
    second_worker.is_miniature = True
    second_worker.hand_over = hand_over
    monkeypatch.setattr("dsmc.search.temporal.native_builder.SLICE", 0)
    (job,) = load(unpack_release("0.9.0") / "self_loops/catch_up.dsm")
    report = check(job, replace(OPTIONS, threads=8, reductions=REDUCED))
    assert words(report) == {"rejoins": "violated"}


@pytest.mark.parametrize("version", ["0.3.0.dev0-1", "0.3.0.dev0-3", "0.9.0"])
def test_a_false_proof_is_not_resumed(resume, version):
    report = resume("catch_up.dsm", "false_proof", version=version)
    assert words(report) == {"rejoins": "violated"}
    assert has_note(report, lost_self_loops.TEXT)


@pytest.mark.parametrize(
    ("folder", "constants", "reductions"),
    [("unreduced", (), Reductions.none()), ("small", ("N=9",), REDUCED)],
    ids=["unreduced", "small"],
)
def test_an_unaffected_proof_is_kept(resume, folder, constants, reductions):
    report = resume("counters.dsm", folder, constants, reductions=reductions)
    assert words(report) == {"ends": "holds"}
    assert has_note(report, RECALLED)
    assert not has_note(report, "not used")


def test_a_proof_of_this_version_is_kept(resume):
    assert resume("counters.dsm", "new", reductions=REDUCED).statistics.states == 900
    assert has_note(resume("counters.dsm", "new", reductions=REDUCED), RECALLED)
