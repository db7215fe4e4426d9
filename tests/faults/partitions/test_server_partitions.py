"""`partition servers` forms exactly the splits that leave each client a server."""

from itertools import product
from random import Random

import pytest

from dsmc import Mistakes, Options, Overrides, Reductions, load
from dsmc.checker.api import check
from dsmc.frontend.compile import compile_job
from dsmc.frontend.static_warnings import estimate_warnings
from dsmc.reduce.plan import NO_REDUCTIONS
from tests.support.generator.shapes.stores import asks_all, write_faultless_store, write_store
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

#: The client asks every front, the viewer asks one, and nothing depends on the monitor.
TIERS = """message Get
message Got(v: bool)
message Update
history h: register<bool> = false
role Monitor { on Update { skip } }
role Client {
  process { begin h.read; broadcast Get to Front; receive { Got(v) { end h.read -> v } } }
}
role Viewer {
  process { begin h.read; send Get to Front.1; receive { Got(v) { end h.read -> v } } }
}
role Front[2] {
  var value: bool = false
  start { send Update to Back; send Update to Monitor }
  on Get { reply Got(value) }
  on Update { value := true }
}
role Back { on Update { reply Update } }
"""


def list_cuts(servers, quorum_clients):
    """Yield the groups of each split, in both directions, as a fault line names them."""
    nodes = [*servers, *quorum_clients]
    for places in product((0, 1), repeat=len(nodes)):
        sides = [], []
        for node, place in zip(nodes, places, strict=True):
            sides[place].append(node)
        if all(set(side) & set(servers) for side in sides):
            yield " | ".join(f"{{{', '.join(side)}}}" for side in sides)


def list_violated(path, faults, reductions):
    options = Options(reductions=reductions, minimise=False)
    report = check(*load(path, Overrides(faults=faults)), options)
    assert {result.word for result in report.results} <= {"holds", "violated"}
    return {result.name for result in report.results if result.word == "violated"}


@pytest.mark.not_in_ci(but=["1", "2", "9"])
@pytest.mark.parametrize("seed", range(12))
def test_one_reduced_search_agrees_with_a_search_of_each_cut(spec, seed):
    text = write_faultless_store(Random(seed))
    words = ("at most 1", "asymmetric at most 1", "at most 1", "at most 1 heals")[seed % 4]
    if "Replica[1]" in text:
        cuts = list_cuts(["Writer", "Replica", "Reader"], [])
    else:
        requests = {"Writer": "Put", "Reader": "Get"}
        quorum_clients = [client for client, request in requests.items() if asks_all(text, request)]
        cuts = list_cuts(["Replica.1", "Replica.2"], quorum_clients)

    path, expected = spec(text), set()
    for cut in cuts:
        expected |= list_violated(path, f"partition {cut} {words}", NO_REDUCTIONS)
    assert list_violated(path, f"partition servers {words}", Reductions(after=0)) == expected


@pytest.mark.not_in_ci("3", "5", "7")
@pytest.mark.parametrize("seed", range(8))
def test_the_reference_interpreter_agrees(seed):
    with open_text(write_store(Random(seed))) as sample:
        outcome = compare(sample, 5000)
    assert not outcome.skipped
    assert not outcome.differences


@pytest.mark.parametrize(
    ("groups", "is_formed"),
    [
        ("{Client, Front.1} | {Front.2, Back}", True),
        ("{Client, Front.1, Front.2} | {Back}", True),
        ("{Client, Back} | {Front.1, Front.2}", False),
        ("{Client} | {Front.1, Front.2, Back}", False),
        ("{Front.1} | {Front.2, Back}", False),
        ("{Client, Viewer, Front.1} | {Front.2, Back}", False),
        ("{Client, Monitor, Front.1} | {Front.2, Back}", False),
    ],
)
def test_which_splits_are_formed(spec, groups, is_formed):
    text = f"{TIERS}faults {{ partition servers at most 1 }}\nscenario s {{ partition {groups} }}"
    (job,) = load(spec(text))
    assert (check(job, Options(properties=("s",))).result("s").word == "possible") == is_formed
    assert ("D812" not in [warning.code for warning in estimate_warnings(job)]) == is_formed


def test_the_servers_do_not_depend_on_the_selected_properties(spec):
    text = """message M
    role A[2] { var got: bool
      start { broadcast M to others; send M to Log }
      on M { got := true } }
    role Log { var got: bool
      on M { got := true } }
    spreads: A.1.got leads to A.2.got
    eventually logged { Log.got }
    faults { partition servers at most 1 }"""
    report = check(*load(spec(text)), Options(properties=("logged",)))
    assert report.result("logged").word == "holds"
    assert report.configuration.partitioned_nodes.bystanders == ("Log",)
    assert not report.warnings


def test_groups_are_rejected(spec):
    with pytest.raises(Mistakes, match="takes no groups"):
        compile_job(*load(spec("role A[2] {}\nfaults { partition servers {1} | {2} }")))


def test_an_imported_role_may_be_called_servers(spec):
    spec("role servers[2] {}\nfaults { crash servers at most 1; partition servers }", "inner.dsm")
    system = compile_job(*load(spec('import "inner.dsm"')))
    assert {action.origin.fault for action in system.actions} == {"crash", "partition"}
