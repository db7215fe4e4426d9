"""A trace gives each name its own value, and each timeout its own cause."""

PARTS = """var m: partial_map<0..2, 0..5> = {}
var a: (0..3, 0..3) = (0, 0)
var b: (0..3, 0..3) = (1, 2)
var n: 0..9 = 0
action put { m[1] := 4; b := (1, 3) }
action go { a := max(a, b); n := count(k for k in m if k > 0) }
invariant i { a.1 + n < 4 }
"""
CALL = """import "std/rpc.dsm"
use api: RemoteCall<Client, Server, bool, bool> { const TIMEOUT = 5; const DELAY = 1 }
role Server { on api.serve(c, r) { return r } }
role Client { var failed: bool = false
  process { let r = api.call(Server, true); failed := r == none } }
faults { partition at most 1 }
invariant answered { not Client.1.failed }
"""


def check(run_dsmc, path):
    return run_dsmc("check", path, catch_exceptions=False).output


def test_a_tuple_and_a_map_are_stated_whole(run_dsmc, spec):
    output = check(run_dsmc, spec(PARTS))
    assert "`a := max(a, b)`: b = (1, 3)\n" in output
    assert "if k > 0)`: m = [1: 4]\n" in output


def test_a_timeout_behind_a_partition_is_due_to_that_fault(run_dsmc, spec):
    output = check(run_dsmc, spec(CALL))
    assert "needs: partition" in output
    assert "no fault causes" not in output
    assert "no fault causes" in check(run_dsmc, spec(CALL.replace("TIMEOUT = 5", "TIMEOUT = 1")))
