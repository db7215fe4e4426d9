"""Small specs for proofs by a learnt invariant, and the results of those proofs."""

from dsmc.search.invariants.api import learn_invariant
from tests.support import oracle
from tests.support.common import system_of
from tests.support.invariants import (
    bound_hastily,
    claim_everything,
    find_excluded_state,
    learn,
    list_proved,
    make_task,
)

LOCK = """spec mutex
message Acquire
message Grant
message Release
role Server {
  var holder: option<Client> = none
  on Acquire from c when holder == none { holder := some(c); send Grant to c }
  on Release from c { holder := none }
}
role Client[3] {
  var asked: bool = false
  var inside: bool = false
  action ask when not asked { asked := true; send Acquire to Server }
  on Grant { inside := true }
  action leave when inside { inside := false; send Release to Server }
}
invariant exclusive { forall a in Client, b in Client: a.inside and b.inside implies a == b }
"""


def prove(text):
    """Return the names of the proved properties, and the reasons for the others."""
    learnt = learn(system := system_of(text))
    reasons = {system.properties[n].name: reason for n, reason in learnt.reasons.items()}
    return list_proved(system, learnt), reasons


def assert_true(system, learnt):
    assert not list_proved(system, learnt) & oracle.explore(system).decided.keys()
    assert find_excluded_state(learnt.invariant, 3_000) is None


#: The first random runs are too short to see what follows the wait.
LATE = """spec s
var t: 0..250 = 0
action wait when t < 250 { t += 1 }
"""


def claim(text):
    """Return why Z3 rejects a learner's claim that all properties are inductive, without an audit."""
    system = system_of(text)
    with bound_hastily(), claim_everything():
        return set(learn_invariant(system, make_task(system)).reasons.values())
