"""`outage A, B together` is one power failure of several roles."""

import pytest

import dsmc
from dsmc.checker import api
from dsmc.checker.api import compile_job
from dsmc.frontend.syntax.format import format_source
from dsmc.reduce.monitors.rewrite import has_restarting_client
from dsmc.traces.scenarios.export import export_scenario, reproduces
from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

COPY = """message Copy
message Copied
role Primary {
  var has: bool
  ghost acked: bool
  on start { has := true; send Copy to Backup }
  on Copied when has { acked := true }
}
role Backup { var has: bool; on Copy { has := true; reply Copied } }
invariant kept { Primary.acked implies Primary.has or Backup.has }
"""
JOINT = "faults { outage Primary, Backup together at most 1 }\n"
HALVES = """role A { stable n: 0..2; action write when n == 0 { n := 1; n := 2 } }
role B[2] {
  stable n: 0..2
  buffered crashes: 0..2
  action write when n == 0 { n := 1; n := 2 }
  on crash { let more = min(crashes + 1, 2); crashes := more }
}
invariant one_is_whole { A.n != 1 or B.1.n != 1 }
scenario between { outage B.1; expect not A.up }
scenario within { ...; expect A.n == 0; ...; outage B.1; expect A.n == 1 and B.1.n + B.2.n == 0 }
"""


def check_text(spec, text, **options):
    return api.check(dsmc.load(spec(text))[0], dsmc.Options(**options))


@pytest.mark.parametrize(
    ("faults", "verdict", "codes"),
    [
        ("outage Primary, Backup at most 1", "holds", ["D848"]),
        ("outage Primary together at most 1", "holds", ["D840"]),
        ("outage Backup, Primary at most 1 together between steps when Backup.has", "violated", []),
        ("outage Primary, Backup at most 1; outage Primary, Backup together", "violated", []),
    ],
)
def test_only_together_stops_both_roles(spec, faults, verdict, codes):
    report = check_text(spec, f"{COPY}faults {{ {faults} }}")
    assert words(report) == {"kept": verdict}
    assert [warning.code for warning in report.warnings] == codes


def test_the_trace_names_both_roles_and_can_be_saved(spec):
    report = check_text(spec, COPY + JOINT)
    trace = report.result("kept").trace
    assert "outage of Primary and Backup" in trace.render("text")
    assert reproduces(report.job, export_scenario(report.job, trace, "spec.dsm"))
    assert format_source("s", JOINT.replace(", ", " ,")) == JOINT


def test_it_interrupts_a_step_of_each_role(spec):
    report = check_text(spec, HALVES + "faults { outage A, B together at most 1 }")
    assert words(report) == {
        "one_is_whole": "violated",
        "between": "possible",
        "within": "possible",
    }


@pytest.mark.parametrize(
    "rest",
    [
        "",
        "between steps",
        "without torn writes",
        "between steps when A.n == 1",
        "without torn writes; outage B at most 1 without torn writes",
        "; crash A",
    ],
)
def test_the_reference_interpreter_agrees(rest):
    with open_text(f"{HALVES}faults {{ outage B, A together at most 1 {rest} }}") as job:
        outcome = compare(job)
    assert outcome.agrees, outcome


def test_a_synchronous_handler_cannot_be_interrupted(spec):
    text = "network synchronous\nmessage M\nrole A { on start { send M to B } }\nrole B { on M { skip } }\n"
    with pytest.raises(dsmc.SpecError, match="add `between steps`"):
        check_text(spec, text + "faults { outage A, B together }")


def test_the_code_of_both_roles_crashes(spec, tmp_path):
    class Lamp:
        def __init__(self, node):
            self.lit = False

        def press(self):
            self.lit = True

    lamp = "{ var lit: bool; action press { lit := true } }"
    path = spec(f"role A {lamp}\nrole B {lamp}\nfaults {{ outage A, B together at most 1 }}")
    report = dsmc.check_code(path, {"A": Lamp, "B": Lamp}, faults=["outage"], out=tmp_path)
    assert report.uncovered == ()


def test_reductions_know_that_the_second_role_restarts(spec):
    text = """history h: register<bool>
    role Disk { var busy: bool }
    role Client { var n: 0..2; process { n := 1; n := 2; begin h.read; end h.read -> false } }
    faults { outage Disk, Client together at most 1 between steps }
    guarantee monotonic_reads(h)"""
    assert has_restarting_client(compile_job(dsmc.load(spec(text))[0]))
