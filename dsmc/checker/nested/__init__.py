"""Runs one check on behalf of another. `purposes` says what the nested check inherits."""

from __future__ import annotations

from typing import Protocol, TypeVar

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.cache.store import Cache
from dsmc.checker.known import KnownResults
from dsmc.checker.nested.purposes import (
    POLICIES,
    Log,
    Policy,
    Purpose,
    Request,
    Traits,
    choose_options,
)
from dsmc.checker.options import Options
from dsmc.checker.run.runner import Runner
from dsmc.engine.outcome import Statistics
from dsmc.frontend.project import Job

T_co = TypeVar("T_co", covariant=True)


class Check(Frozen):
    """What all phases of a check share."""

    job: Job
    options: Options
    runner: Runner
    cache: Cache | None = None
    #: Whether the check only adds detail to a verdict that is already known.
    optional: bool = False
    #: What receives its verdicts as soon as they are final.
    known: KnownResults | None = None
    #: Those of its reported search, once the verdicts are known.
    statistics: Statistics | None = None


class NestedVariant(Protocol[T_co]):
    """What a nested check decides: a program, a step of the search plan, or probes in a system."""

    @property
    def traits(self) -> Traits:
        """What the options of its check depend on."""

    def decide(self, check: Check, policy: Policy) -> T_co:
        """Decide it with the options and the runner of its check. Only `run_nested` calls this."""


def run_nested(parent: Check, variant: NestedVariant[T_co], purpose: Purpose) -> T_co:
    """Decide a variant with the options, budget, cache and log of a purpose. Raises `Mistakes`.

    Ctrl-C stops the parent too. An optional check then raises, and any other returns what it has found.
    """
    policy, traits = POLICIES[purpose], variant.traits
    options = choose_options(Request(parent.options, parent.statistics, traits), purpose)
    runner = parent.runner
    if policy.log is not Log.SHARED:
        limits = options.limits if policy.log is Log.OWN else runner.restrict(options.limits)
        options, runner = replace(options, limits=limits), Runner(limits, runner.watch)
    check = Check(
        traits.job or parent.job,
        options,
        runner,
        parent.cache if policy.uses_cache else None,
        parent.optional or policy.is_optional,
        parent.known if policy.announces and not traits.only_proves else None,
    )
    try:
        found = variant.decide(check, policy)
    finally:
        parent.runner.notice(runner.stopped)
        if policy.log is Log.COPIED:
            _copy_log(runner, parent.runner, policy.label)
    if policy.is_optional:
        parent.runner.raise_if_stopped()
    return found


def _copy_log(nested: Runner, parent: Runner, label: str) -> None:
    """Add the attempts under the label. Their systems must not explain the parent's state explosion."""
    for entry in nested.log:
        variant = entry.variant if entry.variant.startswith(label) else f"{label}, {entry.variant}"
        parent.log.append(replace(entry, variant=variant, too_large=None))
    parent.warnings |= nested.warnings
