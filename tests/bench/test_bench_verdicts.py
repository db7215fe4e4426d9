"""The comparison with the verdicts of another version."""

import pytest

from bench.designs.ladder.cases import Case
from bench.mechanisms.verdicts import DECIDED, LOST, OPEN, compare, start_worker
from tests.support.common import ROOT

HOLDS, UNKNOWN = {"p": "holds"}, {"p": "unknown"}


@pytest.mark.parametrize(
    ("ours", "other", "outcome"),
    [
        ([HOLDS], [], DECIDED),
        ([UNKNOWN], [UNKNOWN], OPEN),
        ([UNKNOWN], [None], OPEN),
        ([UNKNOWN, HOLDS], [HOLDS], DECIDED),
        ([UNKNOWN, UNKNOWN], [HOLDS], LOST),
        ([None, None], [HOLDS], LOST),
    ],
)
def test_each_version_runs_only_when_needed(ours, other, outcome):
    ours, other = iter(ours), iter(other)
    found, _ = compare(None, lambda *_: (next(ours), 1), lambda *_: (next(other), 1), 1)
    assert (found, [*ours, *other]) == (outcome, [])


def test_a_worker_checks_one_model_after_another(spec):
    path = spec("spec s\nconst N = 1\nvar x: 0..3 = N\ninvariant small { x < 2 }\n")
    with start_worker(ROOT) as decide:
        found = [decide(Case("", path, body=f"const N = {n}"), 60)[0] for n in (1, 2, 9)]
    assert found[:2] == [{"small": "holds"}, {"small": "violated"}]
    assert found[2] != found[0]
