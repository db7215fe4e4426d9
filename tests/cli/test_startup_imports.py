"""A check imports the code for counterexamples and liveness only if it needs them."""

import subprocess
import sys

import pytest

from tests.support.common import ROOT

COUNTER = "var x: 0..3 = 0\nfair action up when x < 3 { x += 1 }\n"
FOR_COUNTEREXAMPLES = {"dsmc.traces.minimal", "dsmc.traces.replay", "dsmc.traces.wording.forever"}
FOR_LIVENESS = {"dsmc.search.temporal.api", "dsmc.engine.liveness.check"}
NEVER = {"dsmc.cli.watch.loop", "watchdog", "z3"}
PROGRAM = """import sys
from dsmc.cli import main
try:
    main()
finally:
    print(*sys.modules, file=sys.stderr)
"""


@pytest.mark.not_in_ci(but=["eventually p { x == 3 }"])
@pytest.mark.parametrize(
    ("prop", "needed"),
    [
        ("invariant p { x <= 3 }", set()),
        ("invariant p { x < 3 }", FOR_COUNTEREXAMPLES),
        ("eventually p { x == 3 }", FOR_LIVENESS),
    ],
)
def test_a_check_imports_what_it_needs(spec, prop, needed):
    command = [sys.executable, "-c", PROGRAM, "check", spec(COUNTER + prop)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert set(done.stderr.split()) & (FOR_COUNTEREXAMPLES | FOR_LIVENESS | NEVER) == needed
