"""Compares a proof by a learnt invariant with the states that a search reaches."""

from __future__ import annotations

from contextlib import contextmanager
from itertools import chain, repeat
from unittest import mock

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.run.invariants import find_invariant
from dsmc.ir import system as y
from dsmc.search.invariants.api import Task, enter_workspace
from dsmc.search.invariants.atoms import BoundError
from dsmc.search.invariants.encoding import Encoding
from dsmc.search.invariants.learner import Learner
from dsmc.search.invariants.rounds import confirm
from dsmc.search.invariants.stated import StatedInvariants
from dsmc.search.invariants.walks import Sampler
from tests.support import oracle
from tests.support.hunts import run_at_once, switch_off

#: Small specs need few samples, and with few the learner guesses more wrong lemmas.
_FIRST_STEPS, _AUDIT_STEPS = 1_000, 1_000
WORK = 1.5


@contextmanager
def sample_briefly():
    with (
        mock.patch("dsmc.search.invariants.rounds.FIRST_STEPS", _FIRST_STEPS),
        mock.patch("dsmc.checker.audit.lemmas._STEPS", _AUDIT_STEPS),
    ):
        yield


def bound_hastily():
    """Select the messages of every channel, and take the first bounds from one step."""
    return mock.patch.multiple(
        "dsmc.search.invariants.bounds", FEW_SCALARS=0, _RUNS=1, _RUN_STEPS=1, _IDLE_RUNS=1
    )


@contextmanager
def claim_everything():
    """Plant a fault: the learner samples nothing, and claims that every property needs no lemma."""

    def claim_all(learner):
        return frozenset(learner._properties), []

    with (
        mock.patch.multiple(Sampler, decides=lambda *_: False, explore=lambda *_: None),
        mock.patch.multiple(Learner, learn=lambda *_: True, find_invariant=claim_all),
    ):
        yield


@contextmanager
def prove_at_once():
    """Let every reduced search look hopeless at its first pause."""
    with (
        sample_briefly(),
        mock.patch("dsmc.engine.progress._LEAST", 2),
        pytest.MonkeyPatch.context() as patch,
    ):
        run_at_once(patch, SideWorkKind.PROOF, first=WORK)
        switch_off(patch, SideWorkKind.SMALLER, SideWorkKind.HUNTS)
        yield


def exhaust_memory_share():
    """Let the learner seem to take 95% of the memory, just after it starts."""
    sizes = chain([0], repeat(95))
    return mock.patch.multiple(
        "dsmc.search.invariants.budget",
        resident_bytes=sizes.__next__,
        find_memory_limit=lambda: 100,
    )


def make_task(system, work=WORK):
    numbers = (n for n, prop in enumerate(system.properties) if not isinstance(prop, y.APART))
    return Task(frozenset(numbers), work)


def learn(system, work=WORK, **settings):
    """Return the audited result for all safety properties. Raises `ReductionError`."""
    with sample_briefly():
        return find_invariant(PythonMachine(system), replace(make_task(system, work), **settings))


def confirm_again(invariant, orbits):
    """Give Z3 other lemmas for a proof, whose first property is an invariant. Raises `RejectedError`."""
    with enter_workspace():
        encoding = Encoding(invariant.prepared.system, invariant.vocabulary.longest)
        stated = StatedInvariants(encoding)
        stated.add(0)
        confirm(encoding, invariant.vocabulary, orbits, invariant.implied, stated)


def list_proved(system, learnt):
    return {system.properties[number].name for number in learnt.proved}


def find_excluded_state(invariant, most):
    """Return a reachable state that violates a lemma or a bound, among the first `most`, or else None.

    The interpreter takes the steps. A state counts again for each set of messages sent before it.
    """
    system, vocabulary = invariant.prepared.system, invariant.vocabulary
    slow = oracle.Oracle(system)
    masks = [
        (sum(1 << n for n in cube if n > 0), sum(1 << -n for n in cube if n < 0))
        for orbit in invariant.orbits
        for cube in orbit
    ]
    waiting = [(state, 0) for state in slow.initial()]
    seen = set(waiting)
    with enter_workspace(invariant.selections):
        for state, sent in waiting:
            try:
                row = vocabulary.read_state(slow.thaw(state)) | sent
            except BoundError:
                return slow.thaw(state)
            if any(row & true == true and not row & false for true, false in masks):
                return slow.thaw(state)
            if len(seen) < most and slow.holds(system.within, state):
                targets = ((one, row & vocabulary.sent) for one in slow.successors(state)[0])
                new = [one for one in dict.fromkeys(targets) if one not in seen]
                seen.update(new)
                waiting += new
    return None
