"""A loop over a literal set visits its elements, and never lists the type that they belong to."""

import pytest

import dsmc
from dsmc.checker import api
from dsmc.ir import types as t
from dsmc.reduce.plan import NO_REDUCTIONS

LEASE = """
const LEASE = 86_400_000
role Server {
  var granted: 0..86_400_000 = 0
  action grant { granted := LEASE }
}
faults { misconfigure LEASE in 8_999..9_000 at most 1 }
reachable shortened { Server.granted == 9_000 }
"""
#: The set needs several words, and the result depends on the order of its elements.
ORDERED = """
var total: -1000..1000 = 0
var last: -5..200 = 0
action add when last == 0 { for n in {200, -5, 70} { total := 2 * total + n; last := n } }
reachable in_order { total == 320 and last == 200 }
"""


@pytest.mark.parametrize("engine", ["python", "c", "z3"])
@pytest.mark.parametrize("text", [LEASE, ORDERED], ids=["lease", "ordered"])
def test_only_the_elements_are_visited(tmp_path, monkeypatch, text, engine):
    list_values = t.values

    def refuse_huge_type(of):
        assert (t.size(of) or 0) < 1_000_000
        return list_values(of)

    monkeypatch.setattr(t, "values", refuse_huge_type)
    (tmp_path / "spec.dsm").write_text(text)
    (job,) = dsmc.load(tmp_path / "spec.dsm")
    report = api.check(job, dsmc.Options(engine=engine, reductions=NO_REDUCTIONS))
    assert report.results[0].verdict is dsmc.Verdict.HOLDS
