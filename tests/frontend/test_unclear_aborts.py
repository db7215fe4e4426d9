"""The abort of a local transaction gets a warning if it may depend on a value that was not read."""

import pytest

from dsmc.checker.api import load
from dsmc.frontend.static_warnings import estimate_warnings

FOLLOWER = """record Row { value: 0..1, version: 0..1 }
message Update
history tx: transactions<0..1, 0..1> = 0
role Primary { on start { send Update to Follower } }
role Follower {
  var row: Row
  var store: map<0..1, 0..1>
  on Update { row := Row(0, 1); store[1] := 1 }
  fun is_funded(): bool = row.value > 0
  proc finish(ok: bool) { if ok { tx.commit } else { tx.abort } }
  process { tx.begin; CODE }
}
"""
CHECKED = "faults { partition at most 1 }\nguarantee available(tx)\n"
OTHER_FIELD = "tx.read(0, row.value); finish(row.version > 0)"
UNCLEAR = [
    OTHER_FIELD,
    "let copy = row; tx.read(0, copy.value); finish(copy.version > 0)",
    "tx.read(0, store[0]); finish(store[1] > 0)",
    "tx.read(row.version, 0); finish(row.version > 0)",
    "var key: 0..1 = 0; tx.read(key, store[key]); key := 1; finish(store[key] > 0)",
    "either { tx.read(1, store[1]) } or { skip }; finish(store[1] > 0)",
    "pick b in bool; if b { tx.read(1, store[1]); tx.commit } else { finish(store[1] > 0) }",
    "tx.read(1, store[1]); tx.commit; tx.begin; finish(store[1] > 0)",
]
CLEAR = [
    "tx.read(0, row.value); finish(row.value > 0)",
    "tx.read(0, row.value); finish(is_funded())",
    "let copy = row; tx.read(0, copy.value); finish(copy.value > 0)",
    "var seen = row.value; tx.read(0, seen); finish(seen > 0)",
    "pick key in 0..1; let seen = store[key]; tx.read(key, seen); finish(seen > 0)",
    "tx.read(0, row.value); if row.version > 0 { tx.commit } else { tx.cancel }",
    "tx.read(0, row.value); if row.version > 0 { either { tx.commit } or { tx.abort } } else { tx.commit }",
    "finish(row.version > 0)",
]


def list_codes(spec, text):
    return [one.code for one in estimate_warnings(*load(spec(text))) if one.code == "D854"]


@pytest.mark.parametrize("code", [*UNCLEAR, *CLEAR])
def test_only_a_test_of_an_unread_value_gets_the_warning(spec, code):
    text = FOLLOWER.replace("CODE", code) + CHECKED
    assert list_codes(spec, text) == ["D854"] * (code in UNCLEAR)


def test_there_is_no_warning_without_a_partition(spec):
    assert list_codes(spec, FOLLOWER.replace("CODE", OTHER_FIELD) + "guarantee available(tx)") == []


@pytest.mark.parametrize(("start", "codes"), [("row.value", []), ("row.version", ["D854"])])
def test_a_value_that_is_used_twice_is_examined_once(spec, start, codes):
    lets = "".join(f"let x{n + 1} = if x{n} > 0 then x{n} else 0; " for n in range(40))
    code = f"tx.read(0, row.value); let x0 = {start}; {lets}finish(x40 > 0)"
    assert list_codes(spec, FOLLOWER.replace("CODE", code) + CHECKED) == codes


@pytest.mark.parametrize("fault", ["partition", "flap"])
def test_the_abort_remains_a_response(checked, fault):
    report = checked(FOLLOWER.replace("CODE", OTHER_FIELD) + CHECKED.replace("partition", fault))
    assert report.result("available").word == "holds"
    assert [one.code for one in report.warnings] == ["D854"]


@pytest.mark.parametrize(
    ("command", "faults"), [("cap", ""), ("classify", "faults { partition at most 1 }")]
)
def test_an_analysis_warns_without_a_declared_guarantee(run_dsmc, spec, command, faults):
    path = spec(FOLLOWER.replace("CODE", OTHER_FIELD) + faults)
    assert "D854" in run_dsmc(command, path, "--threads", "1").output
