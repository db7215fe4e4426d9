"""The program at the top of ARCHITECTURE.md decides a spec with the core alone."""

import re
import subprocess
import sys

import pytest

from tests.support.common import ROOT

pytestmark = pytest.mark.quick

PAGE = (ROOT / "ARCHITECTURE.md").read_text(encoding="utf-8")
LIST_MODULES = "import sys; print(*sys.modules)"


def test_the_program_prints_what_the_page_says_without_the_outer_packages():
    program = re.search(r"(?s)```python\n(.*?)```", PAGE)[1]
    command = [sys.executable, "-c", program + LIST_MODULES]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)

    printed, modules = done.stdout.splitlines()
    assert f"It prints `{printed}`." in PAGE
    packages = set(re.findall(r"\bdsmc\.(\w+)", modules))
    assert "frontend" in packages
    assert packages.isdisjoint({"checker", "analyses", "reports", "cli", "released"})
