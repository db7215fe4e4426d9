"""Specs of transactions and of atomic commit."""

from tests.support.generator.forms import LEDGER

COMMIT = """spec commit
const LOG_FIRST = true
message Prepare
message Yes
message Decision(commit: bool)
history k: commit<Shard>
role Coordinator {
  stable log: option<bool> = none
  proc decide(c: bool) {
    if LOG_FIRST { log := some(c) }
    broadcast Decision(c) to Shard
    log := some(c)
  }
  on start { broadcast Prepare to Shard }
  on all of Yes from Shard when log == none { decide(true) }
  timeout give_up when log == none { decide(false) }
  on restart { decide(log == some(true)) }
}
role Shard[2] {
  var decided: bool = false
  on Prepare when not decided { k.vote(true); reply Yes }
  on Decision(c) when not decided { decided := true; k.decide(c) }
}
faults { restart Coordinator at most 1 }
guarantee atomic_commit(k)
"""
SPLIT = COMMIT.replace("LOG_FIRST = true", "LOG_FIRST = false")

UNDECIDED_VOTER = """spec undecided
history k: commit<Shard>
message Commit
role Coordinator { on start { send Commit to Shard } }
role Shard { on start { k.vote(true) }; on Commit { k.decide(true) } }
faults { lose at most 1 }
guarantee atomicity(k)
"""

#: The same mechanisms as in the database, which takes much longer to compile.
BOOK = LEDGER + "\nuse db: Ledger<bool>\nghost g: 0..3 = 0\nvar x: 0..2 = 0\n"


def write_sessions(*transactions, level="snapshot_isolation"):
    code = "; ".join(f"h.begin; {events}; h.commit" for events in transactions)
    return f"""spec sessions
history h: transactions<bool, 0..3> = 0
role Client {{ process {{ {code} }} }}
guarantee {level}(h)
"""
