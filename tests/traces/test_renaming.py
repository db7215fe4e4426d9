"""Renaming identifiers changes only those names, in every format.

Each spec uses names that resemble words of the explanations, or that contain each other.
"""

import json
import re

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.traces.page.trace_view import view_trace

#: The names to replace, and a spec that violates `p`.
SPECS = {
    "old": (
        "unsold holder",
        """
var unsold: 0..2 = 2
var holder: bool = false
action sell when unsold > 0 { unsold := unsold - 1; holder := true }
transition p { old(unsold > 0 and not holder) implies unsold == 2 }
""",
    ),
    "labels": (
        "precommit commit",
        """
role P[2] {
  var n: 0..3 = 0
  process { n := 1; precommit: n := 2; commit: n := 3 }
}
invariant p { count(q for q in P if q.at(commit)) < 2 }
""",
    ),
    "locals": (
        "quorum collected",
        """
message Ask
message Vote
role Voter[2] { on Ask { reply Vote } }
role Leader {
  var n: 0..4 = 0
  process {
    let quorum = n + 1
    let collected = n + 2
    broadcast Ask to Voter
    receive 2 of Vote { skip }
    n := quorum + collected
  }
}
invariant p { Leader.n < 3 }
""",
    ),
    "waits": (
        "waits cycle unanswered",
        """
role Teller {
  var waits: bool = false
  var unanswered: bool = false
  process cycle { await waits and unanswered }
}
no deadlock
""",
    ),
    "values": (
        "Lease lease Put handsome absent updates",
        """
record Lease { handsome: option<0..1>, absent: 0..2 }
enum Request { Put(lease: Lease), Other }
message Call(request: Request, first: 0..1000, second: 0..1000)
role Store {
  var updates: Lease = Lease(handsome: none, absent: 0)
  on Call(r, _, _) { match r { Put(one) => { updates := one }, Other => { skip } } }
}
role Client {
  process {
    send Call(Put(Lease(handsome: some(0), absent: 1)), 1000, 1000) to Store.1
    send Call(Put(Lease(handsome: some(1), absent: 2)), 1000, 1000) to Store.1
  }
}
invariant p { Store.updates.absent < 2 }
""",
    ),
    "steps": (
        "reads writes",
        """
var reads: map<0..1, 0..2> = [k: 0 for k in 0..1]
role Worker[2] {
  var writes: bool = false
  process { let seen = reads[0]; if seen < 2 { reads[0] := seen + 1 }; writes := true }
}
quiescent p { reads[0] == 2 }
""",
    ),
}


def disguise(name):
    """Return a meaningless name that is as long, and has the same place in the alphabet."""
    return name[:2] + "zqjxkvwzq"[: len(name) - 2]


def render_all(path):
    (job,) = load(path)
    results = check(job, Options(engine="python")).results
    (trace,) = (result.trace for result in results if result.trace)
    view = view_trace(trace) | {"sources": None}
    return [*map(trace.render, ("text", "svg", "dot", "json", "mermaid")), json.dumps(view)]


@pytest.mark.not_in_ci(but=["old", "waits"])
@pytest.mark.parametrize("case", SPECS)
def test_renaming_changes_only_the_names(spec, case):
    names, text = SPECS[case]
    original = render_all(spec(f"spec s{text}"))
    for name in names.split():
        text = re.sub(rf"\b{name}\b", disguise(name), text)
    for expected, renamed in zip(original, render_all(spec(f"spec s{text}")), strict=True):
        for name in names.split():
            renamed = renamed.replace(disguise(name), name)
        assert renamed == expected
