"""Code that only a bug reaches is dead, unless the constants of the correct models switch it off."""

import subprocess
import sys

import pytest

import dsmc

MODELS = """
const BUG = false
invariant calm { not A.is_hit }
model good {}
model bad { const BUG = true; expect calm violated }
"""
#: Each design has a place `%s` for the condition under which it reaches some code of `A`.
ROLES = "role A {{ var is_hit: bool = false\n{a} }}\nrole B {{ var busy: bool = BUG\n{b} }}\n"
HIT = "{ is_hit := true }"
START = "on start { send Ping to B }\n"


def write_design(head, a, b=""):
    return head + "\n" + ROLES.format(a=a, b=b)


DESIGNS = {
    "field": write_design(
        "message Ping\nmessage Pong(is_late: bool)",
        f"{START}on Pong(false) {{ skip }}\non Pong(true) {HIT}",
        "on Ping { reply Pong(false); reply Pong(%s) }",
    ),
    "two fields": write_design(
        "message Ping\nmessage Pong(n: 0..1000000, is_late: bool)",
        f"{START}on Pong(n, true) when n > 5 {HIT}\non Pong(n, late) when n <= 5 or not late {{ skip }}",
        "on Ping { reply Pong(9, false); reply Pong(if %s then 9 else 1, true) }",
    ),
    "branch on a field": write_design(
        "message Ping\nmessage Pong(is_late: bool)\nmessage Alarm",
        f"{START}on Pong(late) {{ if late {{ send Alarm to A }} }}\non Alarm {HIT}",
        "on Ping { reply Pong(%s) }",
    ),
    "second reply": write_design(
        "message Ping\nmessage Pong\nmessage Refusal",
        f"{START}on Pong {{ skip }}\non Refusal {HIT}",
        "on Ping { reply Pong; if %s { reply Refusal } }",
    ),
    "other receiver": write_design(
        "message Ping\nmessage Refusal",
        f"{START}on Refusal {HIT}",
        "on Ping { send Refusal to B; if %s { reply Refusal } }\non Refusal { skip }",
    ),
    "counted": write_design(
        "message Ping\nmessage Vote counted",
        f"{START}on 1 of Vote from B {HIT}",
        "on Ping { if %s { reply Vote } }",
    ),
    "counted field": write_design(
        "message Ping\nmessage Vote(is_no: bool) counted",
        f"{START}on 1 of Vote(true) from B {HIT}\non Vote(false) {{ skip }}",
        "on Ping { reply Vote(false); reply Vote(%s) }",
    ),
    "after a receive": write_design(
        "message Ping\nmessage Late\nmessage Alarm",
        "on start { send Ping to B; receive { Late { send Alarm to A } timeout { skip } } }\n"
        f"on Alarm {HIT}",
        "on Ping { if %s { reply Late } }",
    ),
    "quorum of a receive": write_design(
        "message Ping\nmessage Late",
        f"on start {{ send Ping to B; receive {{ 1 of Late from B {HIT} timeout {{ skip }} }} }}",
        "on Ping { if %s { reply Late } }",
    ),
    "queue": write_design(
        'import "std/queue.dsm"\nuse q: Queue<A, 0..1>',
        f"on q.deliver(_) {HIT}",
        "on start { if %s { q.publish(1) } }",
    ),
    "topic": write_design(
        'import "std/topic.dsm"\nuse log: Topic<A, 0..1>',
        f"on log.deliver(_, _, _) {HIT}",
        "on start { if %s { log.publish(0, 1) } }",
    ),
    "retry": write_design(
        'import "std/retry.dsm"\nuse r: Retry<B, A, bool>',
        f"on r.deliver(_, _) {HIT}",
        "on start { if %s { r.request(A, true) } }",
    ),
}


def list_failures(path):
    reports = dsmc.check_strictly(dsmc.load(path), dsmc.Options(threads=1))
    return [unmet.found for report in reports for unmet in report.unmet_expectations]


def assert_only_constants_excuse(spec, design):
    assert list_failures(spec(design % "BUG" + MODELS)) == []
    failures = list_failures(spec(design % "busy" + MODELS))
    assert set(failures) == {"it runs only in models that switch a bug on"}


@pytest.mark.parametrize("name", DESIGNS)
def test_a_handler_is_switched_off_with_all_that_it_matches(spec, name):
    assert_only_constants_excuse(spec, DESIGNS[name])


@pytest.mark.parametrize("name", ["field", "second reply", "counted", "after a receive"])
def test_the_same_holds_on_a_fifo_network(spec, name):
    assert_only_constants_excuse(spec, DESIGNS[name] + "network fifo\n")


@pytest.mark.parametrize(
    "line",
    [
        "network synchronous",
        "faults { duplicate at most 1; lose }",
        "faults { duplicate }",
        "faults { restart A at most 1 }",
        "network fifo\nfaults { reorder at most 1 }",
    ],
)
def test_other_networks_and_faults_make_up_no_message(spec, line):
    assert_only_constants_excuse(spec, f"{DESIGNS['field']}{line}\n")


@pytest.mark.parametrize("network", ["", "network fifo"])
def test_a_value_that_only_lacks_a_fault_is_not_switched_off(spec, network):
    models = MODELS.replace("const BUG = true", "const BUG = true; faults { corrupt at most 1 }")
    failures = list_failures(spec(DESIGNS["field"] % "BUG" + network + models))
    assert failures == ["it runs only in models that switch a bug on"]


def test_a_send_is_unrelated_to_the_state_in_which_it_is_received(spec):
    design = write_design(
        "message Count(n: 0..1)",
        "var busy: bool = BUG\n"
        "action tell(n in 0..0) when not is_hit and busy { send Count(n) to A; busy := false }\n"
        "action rest when not busy { skip }\n"
        f"on Count(_) when not busy {HIT}",
    )
    assert list_failures(spec(design + MODELS)) == 2 * [
        "it runs only in models that switch a bug on"
    ]


GUARDED = """
const LIMIT = if BUG then 1 else 0
role A {
  var is_hit: bool = false
  var tries: 0..1 = 0
  var spare: 0..1 = LIMIT
  timeout retry %s tries := 1; is_hit := true }
}
"""


@pytest.mark.parametrize(
    ("code", "is_switched_off"),
    [
        ("when tries < LIMIT {", True),
        ("when tries < spare and spare <= tries + LIMIT {", True),
        ("{ require tries < LIMIT;", True),
        ("when tries < LIMIT { await tries == 0;", True),
        ("when tries < spare {", False),
    ],
)
def test_a_guard_is_switched_off_if_no_state_satisfies_it(spec, code, is_switched_off):
    failures = list_failures(spec(GUARDED % code + MODELS))
    assert failures == ([] if is_switched_off else ["it runs only in models that switch a bug on"])


def test_a_plain_case_does_not_load_z3(spec):
    path = spec(GUARDED % "when tries < LIMIT {" + MODELS)
    program = (
        "import sys, dsmc\n"
        "reports = dsmc.check_strictly(dsmc.load(sys.argv[1]))\n"
        "print(any(report.unmet_expectations for report in reports), 'z3' in sys.modules)"
    )
    printed = subprocess.check_output([sys.executable, "-c", program, str(path)], text=True)
    assert printed.split() == ["False", "False"]
