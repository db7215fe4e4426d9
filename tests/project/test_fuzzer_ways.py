"""Each way of the fuzzer runs on a tiny spec, and notices when its two sides differ."""

import pytest

from dsmc.base.frozen import replace
from tests.support.fuzz import compare
from tests.support.fuzz.compare import Comparison, Way
from tests.support.fuzz.results import Disagreement

SPEC = """spec tiny
role A[2] {
  var n: 0..3 = 0
  action add(v in 1..2) when n + v <= 3 { n += v }
}
invariant low { A.1.n < %d }
invariant never_two { A.1.n != 2 }
"""
HOLDING, VIOLATED = SPEC % 4, SPEC % 1
#: The ways that ignore the reference's verdicts, each with its function that searches a system twice.
ON_SYSTEMS = {
    "encoding": "assert_same_steps",
    "symbolic": "compare_engines",
    "handles": "compare_handles",
}
ON_VERDICTS = [
    *(name for name in compare._WAYS if name not in ON_SYSTEMS),
    *(f"reduced,{option}" for option in compare._OPTIONS),
]


@pytest.mark.parametrize("way", ON_VERDICTS)
def test_a_way_accepts_the_right_verdicts_and_rejects_others(way):
    comparison = Comparison(VIOLATED)
    comparison.compare(Way.parse(way))

    other_results = Comparison(HOLDING).reference.results
    comparison.reference = replace(comparison.reference, results=other_results)
    with pytest.raises(Disagreement, match="low is"):
        comparison.compare(Way.parse(way))


@pytest.mark.parametrize("way", ON_SYSTEMS)
def test_a_way_compares_two_searches_of_the_system(way, monkeypatch):
    """It would raise `NotCompared` if it declined the system."""
    compare_searches, compared = getattr(compare, ON_SYSTEMS[way]), []

    def record(system, *arguments):
        compare_searches(system, *arguments)
        compared.append(system)

    monkeypatch.setattr(compare, ON_SYSTEMS[way], record)
    comparison = Comparison(HOLDING)
    comparison.compare(Way(way))
    assert compared == [comparison.reference.system]
