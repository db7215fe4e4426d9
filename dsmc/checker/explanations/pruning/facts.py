"""States what Z3 proved for the reductions of a check, from their records."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import combinations

from dsmc.checker.details.pruning import ProvedFact
from dsmc.checker.options import Report
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import text
from dsmc.ir.access import variables_in
from dsmc.ir.labels import label_variable
from dsmc.ir.names import FROM, SELF, written
from dsmc.ir.simplify import simplify
from dsmc.ir.system import is_never_stuck
from dsmc.reduce.interface import Applied, Expand, Reduced
from dsmc.reduce.partial_order.sets import StubbornSets
from dsmc.reduce.protocol.result import Rewriting

#: A longer condition is described by the variables that it reads.
_LONGEST_CONDITION = 160
#: The other reductions with side conditions for Z3. Their phrases say what these allow.
_OTHERS = {"abandoned_requests", "early_byzantine", "saturation", "unobserved_faults"}


def list_facts(report: Report, parts: Iterable[Reduced]) -> tuple[ProvedFact, ...]:
    """Return the facts behind the reduced systems that a check has searched, and behind its proofs."""
    facts = [ProvedFact("quiescence", "every run ends, so liveness is decided in its last state")]
    for part in parts:
        for record in part.applied:
            facts += _describe_reduction(record)
        if part.hints.stubborn:
            facts += _describe_independence(part.hints.stubborn)
    # The plan may have given up a reduction, for example after a failed audit.
    facts = [fact for fact in facts if fact.purpose in report.statistics.applied]

    # An invariant covers only the states at rest of a `never stuck` property.
    names = {result.name for result in report.results if not is_never_stuck(result.prop)}
    for attempt in report.attempts:
        if attempt.reason == "invariant":
            for name in sorted(names.intersection(attempt.decided)):
                facts.append(ProvedFact("invariant", f"{name} follows from an inductive invariant"))
    return tuple(dict.fromkeys(facts))


def _describe_reduction(record: Applied) -> Iterator[ProvedFact]:
    """Put into words what the solver has proved for one reduction, such as that nothing deadlocks."""
    if isinstance(record.lift, Expand):
        yield from _describe_rewriting(record.lift.rewriting)
    if "safe_states" in record.switches:
        when = _describe_condition(x.negation(record.within), record.source)
        yield ProvedFact("safe_states", f"no violation can follow {when}")
    if "nonblocking" in record.switches:
        yield ProvedFact("nonblocking", "the processes cannot deadlock")
    for switch in _OTHERS.intersection(record.switches):
        for phrase in record.phrases:
            yield ProvedFact(switch, f"no violation is lost with {phrase}")


def _describe_rewriting(rewriting: Rewriting) -> Iterator[ProvedFact]:
    """Put into words what the solver has proved about messages, such as when one can no longer matter."""
    system = rewriting.source
    for route, condition in rewriting.dead_conditions:
        message = f"`{written(route.kind)}` from {route.sender.name} to {route.receiver.name}"
        when = _describe_condition(condition, system)
        yield ProvedFact("dead_messages", f"{message} can no longer matter {when}")
    for kind in rewriting.quorums:
        yield ProvedFact("quorums", f"a quorum of `{kind}` can be received in one step")
    for name in rewriting.tallies:
        tally = label_variable(system.variable(name))
        yield ProvedFact("tallies", f"the messages that fill {tally} can wait until it is read")
    for kind in rewriting.rejections:
        yield ProvedFact(
            "rejections", f"a `{kind}` that rejects a stale request need not be stored"
        )
    if rewriting.clocks is not None:
        yield ProvedFact("rounds", "the steps of a run can be sorted by their rounds")
    for _, kind in rewriting.notifications:
        yield ProvedFact("local_steps", f"`{kind}` can be delivered as soon as it is sent")


def _describe_condition(condition: x.Expr, system: y.System) -> str:
    """Return a phrase such as "once `term > 1`" for a condition of a reduction.

    A long condition, or one on generated variables, would mean nothing to the user. Only its variables are
    named.
    """
    condition = simplify(condition)
    if condition == x.TRUE:
        return "in any state"

    variables = [system.variable(name) for name in sorted(variables_in([condition]))]
    names = [part.name for part in x.walk(condition) if isinstance(part, x.Global | x.Local)]
    spelling = {text.ident(name): written(name) for name in names}
    spelling |= {text.ident(SELF): "receiver", text.ident(FROM): "sender"}
    code = re.sub(r"\w+", lambda word: spelling.get(word[0], word[0]), text.expr(condition))
    for role in system.roles:
        if role.size == 1:  # a spec reads the variables of such a role without an index
            code = code.replace(f"[{role.name}.1]", "")

    is_declared = all(variable.purpose is y.Purpose.DECLARED for variable in variables)
    if not variables or (is_declared and len(code) <= _LONGEST_CONDITION):
        return f"once `{code}`"
    labels = dict.fromkeys(map(label_variable, variables))
    return f"under a condition on {', '.join(labels)}"


def _describe_independence(sets: StubbornSets) -> Iterator[ProvedFact]:
    """List for each handler or action the others with which it commutes, as partial-order reduction found.

    Each has one transition for each node. If only some pairs of these commute, their number is given.
    """
    titles = [_name_step(action.origin) for action in sets.system.actions]
    # For two titles, whether each pair of their transitions commutes.
    partners: dict[str, dict[str, list[bool]]] = {}
    for first, second in combinations(range(len(titles)), 2):
        # Each transition has a bit mask of those on which it depends.
        is_dependent = sets.dependent[first] >> second & 1 or sets.dependent[second] >> first & 1
        commutes = partners.setdefault(titles[first], {}).setdefault(titles[second], [])
        commutes.append(not is_dependent)

    for title, others in partners.items():
        listed = []
        for other, commutes in others.items():
            if all(commutes):
                listed.append(other)
            elif any(commutes):
                listed.append(f"{other} ({sum(commutes)} of {len(commutes)} pairs of instances)")
        if listed:
            yield ProvedFact("partial_order", f"{title} commutes with {', '.join(listed)}")


def _name_step(origin: y.Origin) -> str:
    return f"{origin.role} `{origin.title}`".lstrip()
