"""A name means what it does where it is written, whatever the code that uses its declaration has named."""

import pytest

from dsmc import load
from dsmc.checker.api import check
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job

QUEUE = """import "std/queue.dsm"
fun remove<T>(s: seq<T, 6>, i: 0..5): seq<T, 6> = s
use jobs: Queue<C, bool> { const TIMEOUTS = 0 }
var is_sent: bool
role C[1] {
  var has_item: bool
  on start { jobs.publish(true); is_sent := true }
  on jobs.deliver(_) { has_item := true }
}
faults { lose jobs at most 1 }
invariant claim { is_sent and jobs.items() == [] implies C.1.has_item }
"""


#: In each spec, `claim` would hold if the name were captured.
CAPTURES = {
    "a built-in method": QUEUE,
    "a method of an enum in a component": """enum E { a, b }
        var y: 0..2 = 0
        component C { fun size(s: set<E>) = s.len; process { y := E.size() } }
        role R[1] { fun size(s: set<E>) = 0; use c: C }
        invariant claim { y == 0 }""",
}


def list_correction_names(job):
    return {correction.name for correction in list_corrections(job, compile_job(job))}


@pytest.mark.parametrize("name", CAPTURES)
def test_a_name_keeps_its_meaning(spec, name):
    (job,) = load(spec(CAPTURES[name]))
    assert check(job).result("claim").word == "violated"
    assert list_correction_names(job) & {"captured-name", "hidden-built-in"}


def test_saved_work_stays_if_a_component_names_a_member_of_an_enum(spec):
    text = CAPTURES["a method of an enum in a component"].replace("E.size()", "size({E.a})")
    (job,) = load(spec(text))
    assert "captured-name" not in list_correction_names(job)


@pytest.mark.parametrize("declaration", ["var network: bool", "fun network(): bool = true"])
def test_remote_calls_ignore_a_users_network(spec, declaration):
    text = f"""import "std/rpc.dsm"
    {declaration}
    use rpc: RemoteCall<C, S, bool, bool>
    role C[1] {{ var got: bool; process {{ got := rpc.call_and_wait(S.1, true) }} }}
    role S[1] {{ on rpc.serve(_, request) {{ return request }} }}
    reachable answered {{ C.1.got }}"""
    (job,) = load(spec(text))
    assert check(job).result("answered").word == "reachable"


def test_a_variable_of_several_roles_keeps_its_values(spec):
    text = """role A[1] { var n: 0..1 = 0 }
    role B[1] { var n: 0..5 = 3 }
    reachable three { exists p in Node: p.n == 3 }
    invariant small { forall p in Node: p.n <= 3 }"""
    (job,) = load(spec(text))
    report = check(job)
    assert report.result("three").word == "reachable"
    assert report.result("small").word == "holds"
    assert "narrowed-node-variable" in list_correction_names(job)
