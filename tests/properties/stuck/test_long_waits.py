"""A stuck state is confirmed however long its sleeps are, and only if no moment of a wait has a way out."""

import pytest

from dsmc import Options
from dsmc.backends.accelerated.wide import build_machine
from dsmc.checker.api import check
from dsmc.traces.runs.stuck import WorkExplorer
from tests.support.common import system_of
from tests.support.generator import load_text

POLLING = """role Job {
  var allowed: bool = true
  var finished: bool = false
  action revoke { allowed := false }
  punctual process { while not allowed { sleep PERIOD }; finished := true }
}
never stuck ends { Job.finished }
"""
#: Only a step in the middle of the wait can finish, and only if the condition is ever true.
WINDOW = """role Job {
  var finished: bool = false
  timer wait: 0..900_000 = 900_000
  timeout again when wait == 0 { wait := 900_000 }
  fair action finish when wait + wait + wait == MOMENT { finished := true }
}
never stuck ends { Job.finished }
"""


@pytest.mark.parametrize("period", ["2_000", "900_000", "4_000_000_000"])
def test_a_loop_with_a_long_sleep_is_stuck(period):
    result = check(load_text(POLLING.replace("PERIOD", period)), Options(threads=1)).result("ends")
    assert result.word == "violated"
    assert result.trace.loop is not None


@pytest.mark.parametrize(("moment", "is_stuck"), [("1_200_003", False), ("3_000_000", True)])
def test_a_leap_hides_no_way_out(moment, is_stuck):
    machine = build_machine(system_of(WINDOW.replace("MOMENT", moment)))
    (start,), _ = machine.initial()
    assert WorkExplorer(machine, machine.system.properties[0]).is_stuck(start) == is_stuck
