"""One trial: generate the spec of a seed, and compare it in a few ways."""

from __future__ import annotations

import time
from collections import Counter
from dataclasses import dataclass, field
from random import Random

from dsmc.base.diagnostics import Mistakes
from dsmc.engine.stop import Cause
from dsmc.ir import system as y
from dsmc.reduce.plan import SWITCHES
from tests.support import protocols
from tests.support.fuzz import independent
from tests.support.fuzz.compare import Comparison, Disagreement, Way
from tests.support.fuzz.coverage import find_constructs, find_reductions
from tests.support.generator import GenerationError, generate

#: The solver's analyses take time quadratic in the actions, so only small systems get them.
_SOLVER_SWITCHES, _SOLVER_ACTIONS = ("partial_order", "dead_steps"), 7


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


def run_trial(seed):
    trial, began = Trial(seed), time.process_time()
    try:
        _compare_all(trial, generate(seed))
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
    except Mistakes:
        pass
    return None


def _compare_all(trial, spec):
    trial.count("shapes", [spec.shape])
    trial.count("rejected drafts", spec.rejected.elements())
    trial.count("constructs", find_constructs(spec.text))
    way = Way("oracle")
    try:
        comparison = Comparison(spec.text)
        reference = comparison.reference
        trial.count("verdicts", (f"{type(r.prop).__name__} {r.word}" for r in reference.results))
        _compare_model(trial, spec, reference)
        for way in _draw_ways(Random(f"ways {trial.seed}"), reference):
            report = comparison.compare(way)
            is_late = report and report.statistics.cause is Cause.TIME_LIMIT
            trial.count("comparisons", [way.name + " (out of time)" * bool(is_late)])
            trial.count("reductions", find_reductions(report) if way.name == "reduced" else ())
    except Disagreement as error:
        trial.failure = Failure(spec.text, way, error.kind, str(error))
    except Mistakes as mistakes:
        trial.count("rejected drafts", [mistakes.diagnostics[0].code])


def _compare_model(trial, spec, reference):
    is_exact = reference.statistics.complete and not any(a.variant for a in reference.attempts)
    if spec.model and is_exact and not reference.within:
        trial.count("comparisons", ["protocol semantics"])
        states = protocols.states(spec.model, limit=100_000)
        if states != reference.statistics.states:
            raise Disagreement("protocol semantics", f"it has {states} states")


def _draw_ways(rng, reference):
    """One reduction can mask another, so half of the checks go without some of them."""
    system = reference.system
    share = rng.choice((0, 0.3))
    without = {switch for switch in SWITCHES if rng.random() < share}
    is_small = len(system.actions) <= _SOLVER_ACTIONS
    solver = rng.choices(("partial_order", "dead_steps", ""), (3, 1, 6))[0] if is_small else ""
    without = without.union(_SOLVER_SWITCHES) - {solver}
    needs_c = any(isinstance(prop, y.Temporal) for prop in system.properties)
    engine = "auto" if needs_c or rng.random() < 0.4 else "python"
    yield Way("reduced", tuple(sorted(without)), engine, minimise=rng.random() < 0.05)
    if independent.applies(reference) and rng.random() < 0.5:
        yield Way("oracle")
    if rng.random() < 0.1:
        yield Way("c")
    if is_small and not system.observers and rng.random() < 0.1:
        yield Way("prove")
