"""An unlimited `duplicate` hides no fair run, whichever step takes the last copy of a message."""

import pytest

from dsmc import Overrides, load
from dsmc.checker.api import compile_job
from dsmc.checker.checkpoints.corrections import list_corrections

pytestmark = pytest.mark.verdicts
#: The first ping of each pair is discarded, which is a fair step. So `Stop` need never be taken.
PINGS = """message Ping
message Stop
var phase: 0..2 = 0
role Client {{
  on start {{ send Stop to Server }}
  timeout ping when phase == 0 {{ phase := 1; send Ping to Server; send Ping to Server }}
}}
role Server {{
  var stopped: bool = false
  timeout hand_over when phase == 1 {{ phase := 2 }}
  {}
}}
final {{ true }}
eventually p {{ Server.stopped }}
"""
TAKE = """proc take(own: 1..2) { receive {
    Ping when phase == own { if own == 2 { phase := 0 } }
    Stop when own == 1 { stopped := true }
  } }
"""
#: The first job of each pair is handled, which satisfies `fair`. A fault takes the second.
JOBS = """message Job(is_valid: bool) fair
var phase: 0..2 = 0
var done: bool = false
role Client {{
  timeout submit when phase == 0 {{ phase := 1; send Job(true) to Server; send Job(true) to Server }}
}}
role Server {{
  on Job(true) when phase == 1 {{ phase := 2 }}
  {}
  timeout rescue when phase == 2 {{ done := true }}
}}
eventually p {{ done }}
"""
FINISH = "on Job(true) when phase == 2 { phase := 0; done := true }"
CONTESTS = {
    "two processes": (
        PINGS.format(
            """process a { loop { receive { Ping when phase == 1 { }  Stop { stopped := true } } } }
            process b { loop { receive { Ping when phase == 2 { phase := 0 } } } }"""
        ),
        "",
    ),
    "restart": (JOBS.format(FINISH), "restart Server when phase == 0"),
    "corrupt": (
        JOBS.format(f"{FINISH}\non Job(false) {{ phase := 0 }}"),
        "corrupt Job when phase == 2",
    ),
}


def is_corrected(spec, text, faults):
    (job,) = load(spec(text), Overrides(faults=faults))
    return "last-copy" in [one.name for one in list_corrections(job, compile_job(job))]


@pytest.mark.parametrize("contest", CONTESTS)
def test_a_duplicate_keeps_a_violation(checked, contest):
    text, faults = CONTESTS[contest]
    assert checked(text, faults).result("p").word == "violated"
    with_duplicate = "; ".join(filter(None, (faults, "duplicate")))
    assert checked(text, with_duplicate).result("p").word in ("violated", "unknown")


@pytest.mark.parametrize(
    ("text", "faults", "is_contested"),
    [
        (PINGS.format(f"{TAKE} process {{ loop {{ take(1) }} }}"), "", False),
        (PINGS.format(f"{TAKE} process a[2] {{ loop {{ take(1) }} }}"), "", True),
        (PINGS.format(f"{TAKE} process a {{ take(1) }}; process b {{ take(1) }}"), "", True),
        (JOBS.format(FINISH), "lose; crash Server; slow Server", False),
        (JOBS.format(FINISH), "restart Server at most 2", False),
        (JOBS.format(FINISH), "outage Server", True),
        (JOBS.format(FINISH), "mutate Job", True),
    ],
)
def test_only_a_contested_proof_is_doubted(spec, text, faults, is_contested):
    assert is_corrected(spec, text, f"duplicate; {faults}") == is_contested


def test_a_contested_design_can_be_proved(checked):
    text = """message Job
    var done: bool = false
    role Client { timeout submit when not done { send Job to Server } }
    role Server { process work[2] { loop { receive { Job { done := true } } } } }
    final { true }
    eventually p { done }
    """
    assert checked(text, "duplicate").result("p").word == "holds"
