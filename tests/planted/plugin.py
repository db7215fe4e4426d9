"""Runs tests with a planted fault: `pytest -p tests.planted.plugin --plant NAME TEST`.

Only the process of pytest has the fault, so a test that starts another process cannot catch it.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.planted.faults import FAULTS
from tests.planted.planting import plant


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--plant", required=True, choices=FAULTS, metavar="NAME", help="the fault to plant"
    )


@pytest.fixture(autouse=True, scope="session")
def _planted_fault(pytestconfig: pytest.Config) -> Iterator[None]:
    with plant(FAULTS[pytestconfig.getoption("plant")].edits):
        yield
