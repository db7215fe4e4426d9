"""What the tests share."""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from hypothesis import assume, settings

from dsmc.base.diagnostics import Problems
from dsmc.base.diagnostics.render import render_all
from dsmc.base.source import Source
from dsmc.checker.api import Report, compile_job, load
from dsmc.frontend.lower import lower
from dsmc.frontend.project import Job
from dsmc.frontend.syntax.parser import parse
from dsmc.frontend.typecheck.instance import Instance
from dsmc.frontend.typecheck.models import Model, models_of
from dsmc.frontend.typecheck.program import check_spec
from dsmc.ir.system import System

ROOT = Path(__file__).parents[2]
#: The further files of an example that has several. Most of them are not specs by themselves.
PARTS = sorted((ROOT / "specs/inventory").glob("*.dsm"))
SPECS = sorted({*(ROOT / "specs").rglob("*.dsm")} - {*PARTS})
MODELS = sorted((ROOT / "models").rglob("*.dsm"))
#: The models whose choices cannot be enumerated, as `SPEC-MODEL`. Their files have small models too.
WIDE_MODELS = {
    f"{spec}-{model}"
    for spec in ("approval_threshold", "commit_wait_ms", "refund_rounding")
    for model in ("bug", "fixed")
} | {"sharded_transfer-real_amounts"}
#: The specs that CI keeps in a sweep over the shipped ones. They are cheap, and together they use every
#: standard component that shipped specs import, and most of their keywords.
VARIED_SPECS = (
    "bulkhead", "coffee_can", "dedup_before_persist", "eventual_store", "ewd840", "expired_leader",
    "grow_only_counter", "holdback_queue", "last_writer_wins", "lease_renew_forever",
    "op_based_set_reliable", "paused_holder", "predicate_locks", "redlock", "redo_log", "std_retry",
    "std_topic", "stuck_consumer", "stuck_refund", "task_reassignment", "tendermint",
    "treiber_stack", "two_phase_abort", "voting",
)  # fmt: skip


def is_many_profile() -> bool:
    """Return whether `--hypothesis-profile=many` asks for far more random input than usual."""
    return settings.default.max_examples > settings.get_profile("dsmc").max_examples


jobs_of = functools.cache(load)


class _Same:
    """A job as a key that is equal only to the very same job."""

    def __init__(self, job):
        self.job = job

    def __hash__(self):
        return id(self.job)

    def __eq__(self, other):
        return self.job is other.job


@functools.cache
def _compile_shared(key):
    return compile_job(key.job)


def compile_once(job: Job) -> System:
    """Return the system of a job that several tests share. The test must not patch the front end."""
    return _compile_shared(_Same(job))


class LazyJob(NamedTuple):
    """A test parameter for a model whose spec is not parsed yet. `conftest.py` passes the test its job."""

    path: Path
    name: str

    def load(self) -> Job:
        """Return the job, which is the same for all tests."""
        return next(job for job in jobs_of(self.path) if job.name == self.name)


@functools.cache
def list_models(path: Path) -> tuple[Model, ...]:
    """Return the models of a file without loading their specs."""
    return models_of(parse(Source.read(path)), Problems())


def stated(job: Job | Model) -> float:
    """How many states a model says that it has."""
    counts = [e.number for e in job.expectations if getattr(e, "what", "") == "states"]
    return counts[0] if counts else math.inf


def small_jobs(limit: float = math.inf, of: Callable[[Model], bool] = lambda _: True) -> list[Any]:
    """Of some models those that say that they have no more states than the limit."""
    found = []
    for path in MODELS:
        for model in list_models(path):
            if stated(model) <= limit and of(model):
                found.append(
                    pytest.param(LazyJob(path, model.name), id=f"{path.stem}-{model.name}")
                )
    return found


def enumerable_jobs(limit: float = math.inf) -> list[Any]:
    """Return the models with at most `limit` states whose choices can be enumerated."""
    return [job for job in small_jobs(limit) if job.id not in WIDE_MODELS]


class TooLarge(Exception):
    """More states than are worth looking at."""


@contextmanager
def unless_too_large() -> Iterator[None]:
    """Nothing is said of larger systems."""
    try:
        yield
    except TooLarge:
        assume(False)


def words(report: Report) -> dict[str, str]:
    """The verdicts on the declared properties, in words."""
    return {result.name: result.word for result in report.results if not result.reading}


def size(report: Report) -> tuple[int, int]:
    """How many states and transitions the whole state space has."""
    assert report.statistics.complete
    return report.statistics.states, report.statistics.transitions


def system_of(text: str) -> System:
    """The system of a text, which has no mistakes."""
    parsed = parse(Source("random", text))
    checked = check_spec((parsed,), Instance())
    assert checked.program is not None, text + render_all(checked.problems)
    return lower(checked.program)
