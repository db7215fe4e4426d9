"""`RemoteCall` with `ENDLESS`, which reuses the numbers of calls."""

import pytest

from dsmc.checker.api import check, load
from tests.support.meaning.compare import compare
from tests.support.meaning.lowered import Lowered
from tests.support.meaning.outcome import compare_graphs
from tests.support.meaning.rules import map_valuations
from tests.support.meaning.sample import open_text
from tests.support.specs.remote_calls import BOUNDED, CALL, FAULTS, FORMS, write_bounded

CASES = [(form, "") for form in FORMS]
CASES += [(form, fault) for form in ("slow handler", "timed") for fault in FAULTS]
CASES += [("timed", "delay at most 1"), ("timed", "drift at most 1")]
CASES += [("until answered", "lose at most 1"), ("two threads", "restart Client at most 1")]


def erase_numbers(valuation):
    """Keep everything but the numbers of calls."""
    kept = {(name, value) for name, value in valuation if not name.endswith((".calls", ".pending"))}
    (network,) = (value for name, value in kept if name == "network")
    letters = (
        repr((*ends, kind, rest)) for (*ends, (kind, _, rest)), n in network for _ in range(n)
    )
    return frozenset(kept - {("network", network)} | {("network", tuple(sorted(letters)))})


@pytest.mark.not_in_ci(but=["plain", "until answered-lose"])
@pytest.mark.parametrize(("form", "faults"), CASES)
def test_reused_numbers_give_the_runs_of_fresh_ones(form, faults):
    graphs = {}
    for endless in ("false", "true"):
        with open_text(write_bounded(form, faults, endless)) as sample:
            graphs[endless] = map_valuations(Lowered(sample.load(), 50_000).graph, erase_numbers)
    assert list(compare_graphs(graphs)) == []


@pytest.mark.not_in_ci(but=["plain"])
@pytest.mark.parametrize("faults", ["", "restart Client at most 1"])
@pytest.mark.parametrize("form", [form for form in FORMS if "TIMEOUT" not in FORMS[form][0]])
def test_the_interpreter_reuses_numbers_in_the_same_way(form, faults):
    with open_text(write_bounded(form, faults, "true")) as sample:
        outcome = compare(sample, 20_000)
    assert outcome.agrees, outcome


def test_a_delay_that_names_a_zero_leaves_the_bound_of_the_network(spec):
    text = BOUNDED.format(constants="const DELAY = LAG", threads=1, call=CALL, faults="")
    report = check(*load(spec(f"spec s\n{text}const LAG = 0\nnetwork unordered delay at most 1")))
    assert "D840" not in [warning.code for warning in report.warnings]
    assert "DELAY" not in report.configuration.network


def test_a_wildcard_does_not_compare_with_a_parameter_of_serve():
    text = """import "std/rpc.dsm"
use rpc: RemoteCall<B, A, 0..1, 0..1>
message In(v: 0..1)
role A { on rpc.serve(_, v) { receive { In(_) {} }; return v } }
role B { process { let got = rpc.call_and_wait(A.1, 1) }; on start { send In(1) to A.1 } }
"""
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)
