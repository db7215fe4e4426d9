"""The public names as a script or a notebook uses them."""

import json

import pytest

import dsmc
from dsmc.checker import api

pytestmark = pytest.mark.quick

SPEC = """spec shapes
enum Phase { idle, done }
enum Command { put(v: 0..1), nop }
record Pair { left: bool, phase: Phase }
role Peer[2] { var phase: Phase = idle; action finish(n in 1..1) when self == Peer.2 { phase := done } }
var pairs: set<Pair> = {Pair(true, done)}
var leader: option<Peer> = some(Peer.1)
var nested: option<option<bool>> = some(none)
var log: seq<Command, 2> = [put(1), nop]
var both: (bool, 0..1) = (true, 0)
var sparse: partial_map<0..1, bool> = [1: true]
invariant agreement { forall p in Peer: p.phase == idle }
"""


@pytest.fixture
def report(spec):
    return api.check(*dsmc.load(spec(SPEC)), dsmc.Options(properties="agreement", explore_all=True))


def test_a_misspelt_property_does_not_end_an_iteration(report):
    with pytest.raises(dsmc.UnknownPropertyError, match=r"`agrement`; did you mean `agreement`\?"):
        all(map(report.result, ["agrement"]))


def test_reports_print_briefly(report):
    result = report.result("agreement")
    assert repr(report) == "<Report shapes: agreement violated>"
    assert str(report).splitlines()[:3] == ["shapes", "  agreement: violated", "  states: 2"]
    assert report.unmet_expectations == report.surprises != ()
    assert max(len(repr(one)) for one in (report.job, result, result.trace)) < 200


def test_decoded_states(report):
    first, last = report.result("agreement").trace.decoded_states
    assert (first["Peer.phase"]["Peer.2"], last["Peer.phase"]["Peer.2"]) == ("idle", "done")
    assert list(last["pairs"]) == [{"left": True, "phase": "done"}]
    assert (last["leader"], last["nested"], last["both"]) == ("Peer.1", (None,), (True, 0))
    assert (last["log"], last["sparse"]) == ((("put", {"v": 1}), "nop"), {1: True})


def test_rendering(report):
    trace = report.result("agreement").trace
    assert "<svg" in trace._repr_svg_()
    assert trace.headline in str(trace)
    step = json.loads(trace.render("itf"))["states"][1]["#meta"]
    assert (step["action"], step["node"], step["parameters"]["n"]) == ("Peer.finish", "Peer.2", "1")
    with pytest.raises(ValueError, match="mermaid"):
        trace.render("png")


def test_an_error_names_its_place(spec):
    with pytest.raises(dsmc.SpecError, match=r"spec\.dsm:2:15: error\[D201\].*did you mean `flag`"):
        api.check(*dsmc.load(spec("var flag: bool\ninvariant i { flg }")))
    assert dsmc.SpecError is dsmc.Mistakes


@pytest.mark.parametrize(
    "wrong", [{"constants": "N=3"}, {"constants": {"N": 3}}, {"faults": ["lose"]}]
)
def test_overrides_of_the_wrong_type_are_rejected_with_an_example(wrong):
    with pytest.raises(TypeError, match="must be like"):
        dsmc.Overrides(**wrong)


@pytest.mark.parametrize("wrong", ["spec.dsm", ()])
def test_check_says_that_it_takes_a_job(wrong):
    with pytest.raises(TypeError, match="one of the jobs that load"):
        api.check(wrong)
