"""Fair runs that never come to rest, and that a `quiescent` property therefore does not judge.

Such a run ends in a fair cycle of states that are not quiescent. Its steps change the state: a run that
merely never takes an enabled top-level action is judged by the continuations that do.
"""

from __future__ import annotations

from collections.abc import Container, Iterable
from functools import partial
from itertools import pairwise
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.base.scc import find_components
from dsmc.checker.cache.store import Cache
from dsmc.checker.results import Result
from dsmc.checker.review.hazards.sample import Sample, is_true
from dsmc.engine.liveness.fairness import Fairness, find_fair_components
from dsmc.engine.liveness.lasso import close_cycle
from dsmc.engine.liveness.paths import Path
from dsmc.engine.liveness.state_graph import UNFAIR, Edge
from dsmc.engine.machine import State
from dsmc.engine.outcome import Limits, Verdict
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.variants import JobVariant, add_liveness_probe, derive
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.build import conj
from dsmc.ir.names import own
from dsmc.ir.temporal import Eventually, Now

#: Lowering adds all fairness constraints only for a temporal property.
_PROBE = y.Temporal(own("rest"), "eventually", Eventually(Now(x.FALSE)))
#: A warning names this many of the steps that repeat.
_STEPS_SHOWN = 4


class RestReview(NamedTuple):
    """What qualifies the `quiescent` properties that hold."""

    warnings: tuple[Diagnostic, ...] = ()
    notes: tuple[str, ...] = ()


class _Finding(NamedTuple):
    """The titles of the steps of an endless run, if one was found, and whether all states were seen."""

    repeated: list[str]
    is_complete: bool


def examine_rest(
    job: Job,
    results: Iterable[Result],
    system: y.System | None = None,
    *,
    fair: bool = True,
    cache: Cache | None = None,
) -> RestReview:
    """Warn if some fair run never comes to rest. Add a note if a sample cannot rule that out.

    `system` is that of the job, if it has been lowered already.
    """
    properties = list(dict.fromkeys(result.prop for result in results if _needs_review(result)))
    if not properties:
        return RestReview()
    finding = _recall_or_search(job, system or derive(job).system, fair, cache)
    if finding.repeated:
        return RestReview(warnings=tuple(_describe(prop, finding.repeated) for prop in properties))
    if finding.is_complete:
        return RestReview()
    names = ", ".join(prop.name for prop in properties)
    other = "endless fair run" if fair else "endless run"
    note = f"{names}: judged on the runs that come to rest; a partial search found no {other}"
    return RestReview(notes=(note,))


def _needs_review(result: Result) -> bool:
    """Does a `quiescent` property hold, without being reported as vacuous?"""
    is_vacuous = result.vacuity is not None and result.vacuity.whole
    return (
        isinstance(result.prop, y.Quiescent) and result.verdict is Verdict.HOLDS and not is_vacuous
    )


def _recall_or_search(job: Job, system: y.System, fair: bool, cache: Cache | None) -> _Finding:
    if cache is None:
        return _search(job, system, fair)
    from dsmc.checker.cache.key import key_of

    key = key_of("endless runs", unchosen(job), system, fair)
    match cache.answers.get(key):
        case {"complete": bool(is_complete)}:
            return _Finding([], is_complete)
    finding = _search(job, system, fair)
    if not finding.repeated:  # titles quote the source, which the key omits
        cache.answers.put(key, {"complete": finding.is_complete})
    return finding


def _search(job: Job, system: y.System, fair: bool) -> _Finding:
    """Look for a fair cycle. Most systems have no cycle at all, and need not be lowered again."""
    sample = Sample(system)
    if not _has_cycle(sample, _list_busy(sample)):
        return _Finding([], sample.complete)
    try:
        variant = derive(job, properties=[_PROBE.name], rewrite=partial(add_liveness_probe, _PROBE))
        sample = Sample(variant.system)
    except Mistakes:  # the fairness constraints make the spec too large
        return _Finding([], is_complete=False)
    cycle = _find_fair_cycle(sample, set(_list_busy(sample)), fair)
    return _Finding(_list_titles(sample.machine, cycle), sample.complete)


def fails_forever(variant: JobVariant, *, fair: bool) -> bool:
    """Return whether a sample has a fair cycle on which a selected `quiescent` property is never true."""
    if not any(isinstance(prop, y.Quiescent) for prop in variant.system.properties):
        return False
    sample = Sample(variant.system)
    if not _has_cycle(sample, _list_failing(sample, variant.system)):
        return False

    assert variant.properties is not None
    assert variant.rewrite is None
    selected = (*variant.properties, _PROBE.name)
    probed = replace(variant, properties=selected, rewrite=partial(add_liveness_probe, _PROBE))
    sample = Sample(probed.system)
    return bool(_find_fair_cycle(sample, set(_list_failing(sample, probed.system)), fair))


def _list_busy(sample: Sample) -> list[State]:
    return [state for state in sample if state in sample.busy]


def _list_failing(sample: Sample, system: y.System) -> list[State]:
    """Return the busy states that would violate a `quiescent` property if the system rested there."""
    conditions = [prop.expr for prop in system.properties if isinstance(prop, y.Quiescent)]
    evaluate = sample.machine.facts([conj(*conditions)])
    return [state for state in _list_busy(sample) if not is_true(evaluate(state), 0)]


def _has_cycle(sample: Sample, states: list[State]) -> bool:
    """Is there a cycle among some states? A self-loop may be a throw, so it counts."""
    nodes = {state: node for node, state in enumerate(states)}

    edges: list[list[Edge]] = []
    for state in states:
        targets = map(nodes.get, sample.list_successors(state))
        edges.append([(target, UNFAIR) for target in targets if target is not None])

    return any(
        len(component) > 1 or (component[0], UNFAIR) in edges[component[0]]
        for component in find_components(range(len(states)), edges.__getitem__)
    )


def _find_fair_cycle(sample: Sample, allowed: Container[State], fair: bool) -> list[State]:
    """Return the states of a fair cycle that has only `allowed` ones, or nothing."""
    from dsmc.search.temporal.python_graph import explore_graph

    graph, _ = explore_graph(sample.machine, Limits(), fair=fair, only=frozenset(sample))
    expanded = (node for node in range(graph.size) if node not in graph.unexpanded)
    nodes = [node for node in expanded if graph.get_state(node) in allowed]
    fairness = Fairness.from_graph(graph)
    components = find_fair_components(nodes, graph.list_edges, fairness)
    nearest = min(components, key=lambda component: min(component.nodes), default=None)
    if nearest is None:
        return []
    entry = Path((min(nearest.nodes),), ())
    return list(map(graph.get_state, close_cycle(entry, nearest.find_path, fairness).cycle.nodes))


def _list_titles(machine: PythonMachine, cycle: Iterable[State]) -> list[str]:
    origins = [machine.list_steps_between(*pair)[0].action.origin for pair in pairwise(cycle)]
    titles = (f"{origin.role}: {origin.title}".removeprefix(": ") for origin in origins)
    return list(dict.fromkeys(titles))


def _describe(prop: y.Property, repeated: list[str]) -> Diagnostic:
    steps = ", ".join(f"`{title}`" for title in repeated[:_STEPS_SHOWN])
    if len(repeated) > _STEPS_SHOWN:
        steps += f" and {len(repeated) - _STEPS_SHOWN} more"
    return Diagnostic(
        "D830",
        f"`{prop.name}` does not judge a fair run that never comes to rest",
        prop.span,
        f"the run repeats {steps} forever",
        "bound what repeats, or state the requirement with `eventually always`",
    )
