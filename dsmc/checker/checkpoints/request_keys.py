"""The hashes under which a checkpoint stores the requests of a search plan.

They list their fields by name, so that a change of the plan's records does not change them.
"""

from __future__ import annotations

import json
from collections.abc import Sequence

from dsmc.checker.checkpoints.inherited import list_asked
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Attempt, Hunt, Reason
from dsmc.engine.outcome import Provenance
from dsmc.reduce.interface import Reduced
from dsmc.reduce.plan import SWITCHES, Reductions
from dsmc.search.native.checkpoint.identity import hash_text
from dsmc.search.native.checkpoint.systems import hash_system

#: These need a switch that is older than they are, and its checkpoints do not list them as turned off.
_DEPENDENT_SWITCHES = ("abandoned_requests",)


def hash_reductions(allowed: Reductions) -> str:
    """Return a hash of what the options say about reductions. A new switch does not change it."""
    disabled = (name for name in SWITCHES if not allowed.allows(name))
    # A dependent switch counts only if it was turned off itself, and not through the one that it needs.
    listed = (
        name for name in disabled if name not in _DEPENDENT_SWITCHES or not getattr(allowed, name)
    )
    off = sorted(listed) if allowed.any else "all"
    return hash_text(json.dumps([off, bool(allowed.after), bool(allowed.patience)]))


def hash_request(
    inputs: str, system: str, query: Query, request: Attempt | Hunt, part: Reduced | None
) -> str:
    """Return the key under which the result of a search is saved: a hash of its system and its request.

    `inputs` and `system` are the hashes of the user's sources and of the compiled system. `part` is the
    reduced system that is searched, if any. Released checkpoints use these keys, so the hashed lists must
    not change.
    """
    claims = None
    if part:
        claimed = part.number_claims(query.facts.names)
        reduced = hash_system(part.system, part.hints.symmetric, part.hints.stubborn)
        claims = [
            reduced,
            claimed.switches,
            claimed.numbers,
            sorted(claimed.proves),
            sorted(claimed.shortest),
        ]
    property_sets = [
        sorted(request.properties),
        sorted(query.question.stop_at_any),
        sorted(query.question.probes),
    ]
    work = request.work if isinstance(request, Hunt) else _list_settings(request)
    settings = [
        request.reason.name,
        request.seed,
        work,
        query.question.exhaustive,
        query.question.fair,
        query.policy.minimises,
    ]
    return hash_text(json.dumps([inputs, system, claims, property_sets, settings]))


def hash_task(label: Provenance, query: Query, attempt: Attempt, labels: Sequence[str]) -> str:
    """Return a hash of what a search is to decide, by which another version can recognise its work.

    Unlike `hash_request`, it does not depend on how the spec was compiled and reduced. It is empty, so
    that nothing is inherited, if the search only looks for a shorter trace or two properties have the
    same label.
    """
    if attempt.reason is Reason.SHORTEST_TRACE or len(set(labels)) < len(labels):
        return ""
    property_sets = [
        sorted(labels[n] for n in properties)
        for properties in (list_asked(query, attempt), query.question.probes)
    ]
    settings = [
        attempt.reason.name,
        _list_settings(attempt),
        query.question.exhaustive,
        query.question.fair,
    ]
    task = [label.check, label.allowed, query.facts.is_variant, property_sets, settings]
    if query.facts.recipe:
        # A variant may lack some properties, and with them their range errors.
        task += [query.facts.recipe, sorted(labels)]
    return hash_text(json.dumps(task))


def _list_settings(attempt: Attempt) -> list[object]:
    """Return the settings of a search that are hashed into its key. Released checkpoints depend on them."""
    return [attempt.budget.states, attempt.traces, attempt.liveness, bool(attempt.after)]
