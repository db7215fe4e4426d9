"""Every spec in the manual meets its expectations."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path

import pytest

from dsmc import check, load
from tests.support.manual import EXAMPLES


def name(text: str) -> str:
    found = re.search(r"^spec (\w+)", text, re.MULTILINE)
    assert found is not None
    return found[1]


@pytest.mark.parametrize("text", EXAMPLES, ids=name)
def test_models(text: str, spec: Callable[[str], Path]) -> None:
    """All its models are as they expect; and it has some."""
    jobs = load(spec(text))
    assert all(job.expectations for job in jobs)
    assert [s for job in jobs for s in check(job).surprises] == []
