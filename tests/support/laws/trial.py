"""Applies laws to one spec."""

from __future__ import annotations

import time
from contextlib import nullcontext
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from zlib import crc32

from dsmc import Mistakes
from dsmc.base.interpreter import reserve_stack
from tests.support.laws import corpus
from tests.support.laws.law import AGREES, skip
from tests.support.laws.subject import DoubtError, Spec, omit_explanations, open_subject
from tests.support.laws.table import LAWS
from tests.support.meaning.outcome import Outcome, describe_error, describe_rejection

#: The row that counts the specs whose plain check gives something to compare with.
BASELINE = "plain check"
_TOO_LARGE = skip("too large")
#: Compiling so many actions takes about as long as searching so many states.
_TINY_ACTIONS, _TINY_STATES = 12, 300
#: The corpus has fewer specs than a run generates, so each of them gets this many times the laws.
_CORPUS_WEIGHT = 4


@dataclass
class Trial:
    """The outcomes and CPU seconds of each law on one spec."""

    spec: Spec
    seed: int
    outcomes: dict[str, list[Outcome]] = field(default_factory=dict)
    seconds: dict[str, float] = field(default_factory=dict)

    def list_failures(self):
        """Return each difference with the name of its law."""
        failures = []
        for name, outcomes in self.outcomes.items():
            for outcome in outcomes:
                failures += [(name, difference) for difference in outcome.differences]
        return failures


def try_source(source, names, seed):
    """Return the trials of a path, a name in the corpus or a seed. `names` selects laws."""
    laws = [LAWS[name] for name in names or LAWS]
    if isinstance(source, Path):
        return [run_trial(spec, laws, seed) for spec in corpus.read_specs(source)]
    if isinstance(source, int):
        return [run_trial(corpus.generate(source), laws, source, weight=None if names else 1)]
    weight = None if names else _CORPUS_WEIGHT
    specs = corpus.list_small_specs(source)  # each gets its own seed, or all would choose alike
    return [run_trial(one, laws, seed + crc32(one.name.encode()), weight=weight) for one in specs]


@reserve_stack
def run_trial(spec, laws, seed=0, *, weight=None):
    """Apply laws to a spec: all, or a sample by their rates times `weight`. The seed fixes every choice."""
    trial = Trial(spec, seed)
    reads_traces = any(law.reads_traces for law in laws)
    with open_subject(spec) as subject, nullcontext() if reads_traces else omit_explanations():
        _record(trial, BASELINE, _check_baseline(subject))
        (baseline,) = trial.outcomes[BASELINE]
        if baseline == _TOO_LARGE:
            laws = [law for law in laws if law.takes_large_specs]
        elif not baseline.agrees:
            laws = []
        elif weight:
            laws = _draw_laws(subject, laws, seed, weight)

        for law in laws:
            subject.write()  # an earlier law may have left another text in the file
            _record(trial, law.name, law.apply(subject, Random(f"{law.name} {seed}")))
    return trial


def _draw_laws(subject, laws, seed, weight):
    """A spec that is expensive to check gets fewer laws."""
    report, rng = subject.report, Random(f"{subject.spec.name} {seed}")
    cost = report.statistics.states / _TINY_STATES + len(report.system.actions) / _TINY_ACTIONS
    cost *= 2 if "std/" in subject.text else 1
    return [law for law in laws if rng.random() < weight * law.rate / max(1, cost)]


def _check_baseline(subject):
    try:
        report = subject.report
    except Mistakes as mistakes:
        yield skip(describe_rejection(mistakes))
    else:
        yield _TOO_LARGE if report.is_limited else AGREES


def _record(trial, name, outcomes):
    began = time.process_time()
    recorded = trial.outcomes[name] = []
    try:
        recorded.extend(outcomes)
    except DoubtError:
        recorded.append(skip("the spec has a doubt"))
    except Exception as error:  # noqa: BLE001 - reported as a difference
        recorded.append(Outcome((describe_error("dsmc", error),)))
    trial.seconds[name] = time.process_time() - began


def try_task(task, seed):
    """Apply laws to a spec in a worker process, which cannot import a function of `__main__`."""
    source, names = task
    return try_source(source, names, seed)
