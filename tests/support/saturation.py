"""Specs that can be saturated, and the comparison of a saturated system with its original."""

import itertools

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.judge import expand, is_within, judge_states
from dsmc.reduce.interface import list_switches
from tests.support.common import TooLarge
from tests.support.rewritten import PROTOCOL, reduce_whole

SATURATED = replace(PROTOCOL, saturation=True, saturating=0, late=True)
LOG = """spec log
message Ask(prev: 0..2, v: 0..1)
message Answer(n: 0..2)
role L {{
  var log: seq<0..1, 2> = []
  var slot: map<F, 1..3> = [g: 1 for g in F]
  var busy: set<F>
  action append when log.len < 2 {{ log += 1 }}
  action ask(f in F) when f not in busy {{
    busy += f
    send Ask(slot[f] - 1, if slot[f] == 1 then 0 else log[slot[f] - 2]) to f
  }}
  on Answer(n) from f {{ busy -= f; slot[f] := {following} }}
  {member}
}}
role F {{
  var seen: 0..2 = 0
  var has_fallen: bool
  on Ask(prev, v) {{ if prev < seen {{ has_fallen := true }}; seen := {seen}; reply Answer(prev) }}
}}
{rest}
"""
USUAL = {
    "following": "min(n + 1, log.len) + 1",
    "member": "",
    "seen": "prev",
    "rest": "invariant p { F.1.seen <= L.1.log.len }",
}
#: Without the fence, a `Try` that arrives after its `Cancel` was acknowledged reserves for ever.
CANCEL = """spec cancel
enum Branch {{ absent, tried, cancelled }}
message Try
message Cancel
message Done
role C {{
  var done: set<S>
  start {{ broadcast Try to S }}
  {sort} drive when done != S {{ broadcast Cancel to S minus done }}
  on Done from s {{ done += s }}
}}
role S[2] {{
  var branch: Branch
  on Try {{ if branch == absent {{ branch := tried }} }}
  on Cancel{guard} {{ if branch == tried or {fence} {{ branch := cancelled }}; reply Done }}
}}
{rest}
quiescent p {{ forall s in S: s.branch != tried }}
"""


def write_log(**changes):
    return LOG.format(**USUAL | changes)


def write_cancel(sort="fair action", guard="", fence="true", rest=""):
    return CANCEL.format(sort=sort, guard=guard, fence=fence, rest=rest)


def list_verdicts(system, limit):
    """Return the properties that the first states of a system decide, and whether those are all states."""
    machine = PythonMachine(system)
    states, decided = (
        kind(part) for kind, part in zip((list, set), machine.initial(), strict=True)
    )
    seen = set(states)
    for state in itertools.islice(states, limit):
        decided.update(n for n, _ in judge_states(machine, [state], lambda _: True))
        if is_within(machine, state):
            found = expand(machine, state)
            decided.update(found.violated, found.judge_end(lambda _: True))
            decided.update(n for n, _ in found.judge_steps(lambda _: True))
            states += (new for new in dict.fromkeys(found.successors) if new not in seen)
            seen.update(found.successors)
    return {system.properties[n].name for n in decided}, len(states) <= limit


def compare(system, allowed=SATURATED, limit=1_000):
    """Assert that no verdict is lost. Return None if nothing was saturated, or else the names that the
    saturated system decides. With a range error it proves nothing, so that is not compared.
    """
    part = reduce_whole(system, allowed)
    if "saturation" not in list_switches(part.applied):
        return None
    after, is_complete = list_verdicts(part.system, limit)
    if "no_range_error" in after:
        return {"no_range_error"}
    if not is_complete:
        raise TooLarge
    assert list_verdicts(system, limit)[0] <= after
    return after
