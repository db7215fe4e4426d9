"""What is generated does not depend on the order of a set: else nothing compiled would be found again."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.common import MODELS, ROOT, VARIED_SPECS

#: Every parameter has bounds from each of those chosen after it.
MANY = """spec many
var x: 0..9 = 0
action move(p in 0..9, q in 0..9, r in 0..9, u in 0..9, v in 0..9)
when p < q and p < r and p < u and p < v
 and q == x + 1 and r == x + 2 and u == x + 3 and v == 9 - x { x := p }
invariant small { x < 9 }
"""
#: One constant breaks the symmetry of several roles.
ROLES = """spec roles
role A[3] {}
role B[3] {}
role C[3] {}
role D[3] {}
var chosen: (A, B, C, D)
action move(a in A) { chosen := (a, B.2, C.2, D.2) }
invariant apart { chosen != (A.2, B.3, C.2, D.3) }
"""


def printed(seed: str, files: list[str]) -> str:
    """The digests of a process that orders sets by this seed."""
    environment = {**os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": str(ROOT)}
    command = [sys.executable, "-m", "tests.support.texts", *files]
    done = subprocess.run(
        command, env=environment, cwd=ROOT, capture_output=True, text=True, check=True
    )
    return done.stdout


@pytest.mark.not_in_ci("all")
@pytest.mark.parametrize("models", ["varied", "all"])
def test_same_text_whatever_the_order_of_sets(models: str, tmp_path: Path) -> None:
    spec = tmp_path / "many.dsm"
    spec.write_text(MANY)
    paths = [path for path in MODELS if models == "all" or path.stem in VARIED_SPECS]
    files = [str(spec), *map(str, paths)]
    assert printed("1", files) == printed("2", files)


def test_same_reduced_system_whatever_the_order_of_sets(tmp_path: Path) -> None:
    spec = tmp_path / "roles.dsm"
    spec.write_text(ROLES)
    arguments = ["--reduced", str(spec), str(ROOT / "specs" / "full_raft.dsm")]
    first = printed("1", arguments)
    assert "dead messages discarded" in first
    assert first == printed("2", arguments)
