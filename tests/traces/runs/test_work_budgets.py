"""Minimising and explaining are charged for the work that they do."""

import pytest

from dsmc import Options, load
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import check
from dsmc.traces import minimal
from dsmc.traces.minimal import LOOKED, Budget, Spent, list_smaller_values
from dsmc.traces.record.findings import Reversal
from dsmc.traces.record.following import Follower
from tests.support.common import system_of

#: It has 2 ** 20 paths in its text, and one in any state.
BRANCHES = "; ".join(f"if n == {number} {{ m := {number} }}" for number in range(20))
SKIPPED_SAVE = f"""const SAVE = false
var n: 0..20 = 0
var m: 0..20 = 0
var saved: bool = false
action go when n < 3 {{ if SAVE {{ saved := true }}; {BRANCHES}; n += 1 }}
invariant safe {{ n < 3 or saved }}
"""
REJECTING = """var n: 0..9 = 0
action go(a in 0..9) { pick b in 0..49; require (a + 1) * (b + 1) == 500 + n; n := a }
"""
RELAY = """message Hop(n: 0..9, digest: 0..96)
role Peer {
  var last: 0..9 = 0
  on start { send Hop(0, 50) to self }
  on Hop(n, digest) { last := n; if n < 9 { send Hop(n + 1, (digest * 5 + n) mod 97) to self } }
}
invariant short { Peer.last < 9 }
"""


def test_branches_that_are_not_taken_leave_the_budget_for_the_cause(spec):
    trace = check(*load(spec(SKIPPED_SAVE)), Options(threads=1)).result("safe").trace
    assert not trace.has_untested_causes
    assert Reversal in map(type, trace.findings)


def test_rejected_choices_are_charged_once_for_each_state():
    machine = PythonMachine(system_of(REJECTING))
    (first,) = machine.initial()[0]
    charged = []
    follower = Follower(machine, charge_choices=charged.append)
    for _ in range(2):
        assert len(follower.list_steps(first, "go")) == 1
    assert charged == [10 + 10 * 50]


def test_expansions_spend_the_budget_by_their_choices():
    machine = PythonMachine(system_of(REJECTING))
    (first,) = machine.initial()[0]
    budget = Budget(machine.system)
    for _ in range(LOOKED // (1 + 10 + 10 * 50)):
        budget.expand(machine, first)
    with pytest.raises(Spent):
        budget.expand(machine, first)


def test_no_smaller_values_are_proposed_for_the_only_run(spec, monkeypatch):
    passes = []

    def record_proposals(attempts):
        passes.append(list(list_smaller_values(attempts)))
        return passes[-1]

    monkeypatch.setattr(minimal, "list_smaller_values", record_proposals)
    check(*load(spec(RELAY)), Options(("short",), threads=1))
    assert passes == [[]]
