"""Windows may refuse to commit reserved memory. The search must then stop, and prove nothing."""

import ctypes

import pytest

from dsmc.backends.c.toolchain import build, selftest, tier
from dsmc.checker.api import Options, check, load
from dsmc.reduce.plan import NO_REDUCTIONS

#: The sequence makes the store use nodes, which have a reservation of their own.
COUNTERS = """var count: map<1..4, 0..7> = [i: 0 for i in 1..4]
var first: seq<1..4> = []
action raise(i in 1..4) when count[i] < 7 {
  count[i] += 1
  if first.len == 0 { first := [i] }
}
invariant short { first.len <= 1 }
"""
#: Small commits, of which the one that `countdown` names fails.
EDITS = {
    "#define COMMIT_WORDS (1u << 17)": "int countdown;\n#define COMMIT_WORDS (1u << 11)",
    "(void)at, (void)bytes;\n\treturn 1;": "extern int countdown;\n\treturn --countdown != 0;",
}


@pytest.fixture
def countdown(monkeypatch):
    """Make searches use the edited runtime, and return its counter."""
    text = build.search_text()
    for old, new in EDITS.items():
        assert text.count(old) == 1
        text = text.replace(old, new)
    monkeypatch.setattr(build, "search_text", lambda: text)
    monkeypatch.setattr(selftest, "require_tinycc", lambda _: None)
    return ctypes.c_int.from_address(tier._in_memory(text).address("countdown"))


@pytest.mark.not_in_ci("breadth")
@pytest.mark.parametrize(
    ("store", "order"), [("exact", "breadth"), ("fingerprint", "breadth"), ("exact", "depth")]
)
def test_any_failed_commit_gives_unknown(spec, countdown, store, order):
    (job,) = load(spec(COUNTERS))
    options = Options(
        engine="c", compiler="tcc", store=store, order=order, hunt=False, reductions=NO_REDUCTIONS
    )
    countdown.value = 0
    assert check(job, options).result("short").word == "holds"
    commits = -countdown.value
    assert commits > 4
    for failing in range(1, commits + 1):
        countdown.value = failing
        assert check(job, options).result("short").word == "unknown"
