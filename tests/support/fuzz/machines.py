"""The way `threads`: a check gives the same results on every machine.

It runs on the miniature runtime, first with one thread, and then in configurations that are drawn at
random. A lost edge rarely changes a verdict, so counts, graph sizes and traces are compared as well.
"""

from __future__ import annotations

import tempfile
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import NamedTuple
from unittest import mock

from dsmc.backends.c.toolchain import build
from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.base.frozen import replace
from dsmc.checker.api import Report
from dsmc.engine.outcome import SearchConfig, WorkEdges
from dsmc.ir.system import Temporal
from dsmc.search.temporal.native_builder import GraphBuilder
from tests.support.fuzz.results import Disagreement, compare_results, is_out_of_time
from tests.support.instruments import is_sanitized
from tests.support.miniature import ScriptedRuntime, lower_driver_thresholds, use_runtime
from tests.support.skips import NotCompared
from tests.support.symbolic.compare import compare_handles

_THREADS = (2, 3, 8)


@dataclass(frozen=True)
class Configuration:
    threads: int = 1
    #: See `ScriptedRuntime`.
    hand_over: int = 0
    compiles_models: bool = False
    store: str = "exact"
    order: str = "breadth"
    #: Unless this is 0, the check resumes from one that stopped at this many states.
    saved_states: int = 0
    saving_threads: int = 1


class _Run(NamedTuple):
    report: Report
    #: The numbers of nodes and edges of each complete graph that C has built.
    graphs: set[tuple[int, int]]
    slices: int


def compare_machines(check, options, reference, rng):
    """Compare `check(options)` in two configurations with one thread, and all with a reference report.

    Raises `Disagreement` and `NotCompared`.
    """
    try:
        build.compiler()
    except CompileError as error:
        raise NotCompared("no system compiler") from error

    options = replace(options, engine="c", compiler="", hunt=False, audit_length=0)
    with lower_driver_thresholds(searches_prefixes=rng.random() < 0.25):
        alone = _run(check, options, Configuration(), reference)
        for draw in (_draw_default, _draw_optional):
            configuration = draw(rng, alone)
            try:
                _compare_runs(alone, _run(check, options, configuration, reference), configuration)
            except Disagreement as error:
                error.args = (f"{error}, in {configuration}",)
                raise


def compare_symbolic(system, rng):
    """Compare the symbolic searches in C, on several threads, with the reference engine."""
    runtime = ScriptedRuntime(
        is_miniature=True, hand_over=rng.choice((0, 0, 2)), compiles_models=is_sanitized()
    )
    with lower_driver_thresholds(), use_runtime(runtime), suppress(NotCompared):
        compare_handles(system, config=SearchConfig(threads=rng.choice(_THREADS)))


def _draw_default(rng, alone):
    """Draw what differs between machines even if the user gives no option."""
    is_cached = rng.random() < 0.4
    return Configuration(
        threads=rng.choice(_THREADS),
        hand_over=0 if is_cached else int(rng.random() * alone.slices),
        compiles_models=rng.random() < 0.1 or is_sanitized(),
    )


def _draw_optional(rng, alone):
    """Also draw another store or order, or a checkpoint. A checkpoint excludes the other two."""
    checkpoint = {
        "saved_states": 1 + int(rng.random() * alone.report.statistics.states),
        "saving_threads": rng.choice((1, *_THREADS)),
    }
    fingerprints = {"store": "fingerprint"}
    depth_first = {"order": "depth", "store": rng.choice(("exact", "fingerprint"))}
    (changes,) = rng.choices((checkpoint, fingerprints, depth_first), weights=(3, 2, 1))
    return Configuration(**vars(_draw_default(rng, alone)) | changes)


def _run(check, options, configuration, reference):
    """Check in a configuration, and compare the verdicts with those of the reference."""
    options = replace(
        options, threads=configuration.threads, store=configuration.store, order=configuration.order
    )
    runtime = ScriptedRuntime(
        is_miniature=True,
        hand_over=configuration.hand_over,
        compiles_models=configuration.compiles_models,
    )
    with use_runtime(runtime), tempfile.TemporaryDirectory() as folder:
        if configuration.saved_states:
            options = replace(options, checkpoint=folder, resume=True)
            limits = replace(options.limits, states=configuration.saved_states)
            stopped = check(replace(options, limits=limits, threads=configuration.saving_threads))
            compare_results(reference, stopped.results, must_decide=False)
        with _record_graphs() as graphs:
            report = check(options)

    if is_out_of_time(report):
        raise NotCompared("out of time")
    compare_results(reference, report.results, must_decide=not reference.statistics.stopped)
    if options.to_the_end:
        _compare_counts(reference, report)
    return _Run(report, graphs, runtime.count_slices())


@contextmanager
def _record_graphs():
    sizes = set()
    build_full = GraphBuilder.build_full

    def build_and_record(builder):
        graph = build_full(builder)
        if builder.has_all_successors:
            sizes.add((graph.native.counts().nodes, len(graph.view.targets)))
        return graph

    with mock.patch.object(GraphBuilder, "build_full", build_and_record):
        yield sizes


def _compare_runs(alone, other, configuration):
    if configuration.order == "depth":
        return  # it has other reductions and traces
    # A resumed check may skip a graph. With fingerprints, Python builds it.
    if not (other.graphs <= alone.graphs or _needs_further_graph(alone, other, configuration)):
        raise Disagreement("edges", f"nodes and edges {alone.graphs} became {other.graphs}")
    _compare_counts(alone.report, other.report)

    expected = {result.name: result.trace for result in alone.report.results}
    for result in other.report.results:
        if isinstance(result.prop, Temporal) and configuration.store != "exact":
            continue
        trace = expected.get(result.name)
        if trace and result.trace and trace.render() != result.trace.render():
            raise Disagreement("trace", f"{result.name} has another one")


def _needs_further_graph(alone, other, configuration):
    """A resumed search has not seen every step, and so cannot spare the graph of stuck states."""
    before, after = (run.report.statistics.work_edges for run in (alone, other))
    is_proof_lost = (before, after) == (WorkEdges.ACYCLIC, WorkEdges.UNKNOWN)
    return bool(configuration.saved_states) and is_proof_lost


def _compare_counts(expected, found):
    if not (expected.statistics.complete and found.statistics.complete):
        return
    before = (expected.statistics.states, expected.statistics.transitions)
    after = (found.statistics.states, found.statistics.transitions)
    if before != after:
        raise Disagreement("counts", f"states and transitions {before} became {after}")
