"""One trial: generate the spec of a seed, and compare it in a few ways."""

from __future__ import annotations

import gc
import os
import time
from collections import Counter
from dataclasses import dataclass, field
from itertools import chain, islice
from random import Random

from dsmc.base.diagnostics import Mistakes
from dsmc.frontend.compile import raise_interpreter_limits
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.reduce.monitors.dependencies import DependencyMonitor
from dsmc.reduce.plan import SWITCHES
from tests.support import protocols
from tests.support.fuzz import independent
from tests.support.fuzz.compare import Comparison, Way
from tests.support.fuzz.coverage import find_constructs, find_reductions
from tests.support.fuzz.results import Disagreement, is_out_of_time
from tests.support.generator import GenerationError, generate
from tests.support.generator.shapes import SHAPES
from tests.support.skips import NotCompared
from tests.support.symbolic.compare import has_integer_choice

#: Proofs are slow, so only systems of at most this many actions get them.
_PROOF_ACTIONS = 8
#: With more states, symmetry reduction in Python takes longer than compiling C.
_PYTHON_STATES = 100


@dataclass(frozen=True)
class Failure:
    text: str
    way: Way
    kind: str
    message: str


@dataclass
class Trial:
    """`counts` is keyed by a heading of the summary and an entry under it."""

    seed: int
    counts: Counter = field(default_factory=Counter)
    failure: Failure | None = None
    seconds: float = 0.0

    def count(self, heading, entries):
        self.counts.update((heading, entry) for entry in entries)


def prepare_process():
    """Make defects of reductions raise, audit at length, and use no cache. Workers inherit this."""
    os.environ.update(DSMC_CACHE="", DSMC_STRICT_REDUCTIONS="1", FUZZ_AUDIT_LENGTH="5")
    gc.set_threshold(100_000)
    raise_interpreter_limits()


def run_trial(seed, shapes=None, way=None):
    trial, began = Trial(seed), time.process_time()
    if way == Way("threads"):
        way = Way("threads", (str(seed),))
    try:
        _compare_all(trial, generate(seed, shapes), way)
    except GenerationError as error:
        trial.failure = find_failure(error.text, Way("c")) or Failure(
            error.text, Way("c"), "generator", repr(error.__cause__)
        )
    trial.seconds = time.process_time() - began
    return trial


def find_failure(text, way):
    """Return the disagreement on a text, if it is a valid spec and has one."""
    try:
        Comparison(text).compare(way)
    except Disagreement as error:
        return Failure(text, way, error.kind, str(error))
    except (Mistakes, NotCompared):
        pass
    return None


def _compare_all(trial, spec, only):
    trial.count("shapes", [spec.shape])
    trial.count("rejected drafts", spec.rejected.elements())
    rng = Random(f"ways {trial.seed}")
    for text in chain([spec.text], spec.draw_variants(Random(f"variants {trial.seed}"))):
        way, is_variant = Way("oracle"), text != spec.text
        try:
            comparison = Comparison(text)
            trial.count("constructs", find_constructs(comparison.job))
            reference = comparison.reference
            verdicts = (f"{type(r.prop).__name__} {r.word}" for r in reference.results)
            trial.count("verdicts", () if is_variant else verdicts)
            trial.count("shapes", ["(variants)"] * is_variant)
            _compare_model(trial, spec, reference)
            drawn = _draw_ways(rng, SHAPES[spec.shape], reference)
            for way in [only] if only else islice(drawn, 1 if is_variant else None):
                try:
                    report = comparison.compare(way)
                except NotCompared as error:
                    trial.count("comparisons", [f"{way.name} (skipped: {error})"])
                    continue
                is_late = report and is_out_of_time(report)
                trial.count("comparisons", [way.name + " (out of time)" * bool(is_late)])
                if way.name in ("reduced", "large"):
                    trial.count("reductions", find_reductions(report))
        except Disagreement as error:
            trial.failure = Failure(text, way, error.kind, str(error))
            return
        except Mistakes as mistakes:
            trial.count("rejected drafts", [mistakes.diagnostics[0].code])


def _compare_model(trial, spec, reference):
    if spec.model and reference.system.observers:  # they add states that the protocol lacks
        reference = Comparison(f"{spec.model.text()}invariant anything {{ true }}\n").reference
    is_exact = reference.statistics.complete and not any(a.variant for a in reference.attempts)
    if spec.model and is_exact and not reference.within:
        trial.count("comparisons", ["protocol semantics"])
        states = protocols.states(spec.model, limit=100_000)
        if states != reference.statistics.states:
            raise Disagreement("protocol semantics", f"it has {states} states")


def _draw_ways(rng, shape, reference):
    """One reduction can mask another, so some checks go without some of them."""
    system, is_small = reference.system, len(reference.system.actions) <= _PROOF_ACTIONS
    share = rng.choice((0, 0, 0.3))
    options = {f"no-{switch}" for switch in SWITCHES if rng.random() < share}
    if rng.random() < shape.solver:
        # Partial-order reduction yields to safe states, postponed faults and the protocol reductions.
        rivals = ("safe_states", "late", "dead_messages", "quorums", "local_steps")
        options |= {"solver", *(f"no-{switch}" for switch in rivals * rng.randrange(2))}
    needs_c = any(isinstance(prop, y.Temporal) for prop in system.properties)
    if not needs_c and reference.statistics.states < _PYTHON_STATES and rng.random() < 0.6:
        options.add("python")
    if rng.random() < 0.1:
        options.add("full")
    yield Way("reduced", tuple(sorted(options)))
    if any(isinstance(system.variable(name).type, t.Map) for name in system.channels):
        yield Way("reduced", ("unordered",))
    if any(map(DependencyMonitor.supports, system.observers)):
        yield Way("reduced", ("finer", *sorted(options & {"python"})))
    if independent.applies(reference) and (shape.is_unbounded or rng.random() < 0.5):
        yield Way("oracle")
    if rng.random() < 0.2:
        yield Way("c")
    if is_small and not system.observers and rng.random() < 0.1:
        yield Way("prove")
    if not system.observers and rng.random() < 0.3:
        yield Way("encoding")
    if has_integer_choice(system) or rng.random() < 0.1:
        yield from (Way("symbolic"), Way("handles"))
    if needs_c or rng.random() < 0.25:
        yield Way("threads", (str(rng.randrange(10**6)),))
    if rng.random() < 0.1:
        yield Way("large")
    if rng.random() < 0.25:
        yield Way("diagrams", ("miniature",) * rng.randrange(2))
