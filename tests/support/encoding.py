"""Compares the steps of the SMT encoding with those of the oracle, in sampled states."""

from __future__ import annotations

import random
from typing import Any

import z3

from dsmc.base.frozen import replace
from dsmc.checker.strategies.bounded import drop_observers
from dsmc.frontend.variants import derive
from dsmc.ir import stmt as s
from dsmc.ir.access import head_of, looked_at
from dsmc.ir.system import System
from dsmc.smt import scalar as sc
from dsmc.smt import values as v
from dsmc.smt.models import reading
from dsmc.smt.solving import Clock, GaveUp, Solver
from dsmc.smt.steps import State, Steps, Way
from dsmc.smt.translation import make_solver, term
from dsmc.smt.values import Fresh
from tests.support import oracle
from tests.support.common import compile_once

#: So many states of a system are looked at.
SAMPLE = 2


class CountedClock(Clock):
    """A budget that does not depend on the machine: polls by the encoder, and solver queries."""

    def __init__(self, polls: int = 20_000) -> None:
        super().__init__()
        self._polls = polls

    def left(self) -> None:
        self._polls -= 1
        if self._polls < 0:
            raise GaveUp("the budget of the test")


def limit_solver(clock: Clock) -> Solver:
    """Return a solver whose queries have a counted budget."""
    return Solver(clock, work=1)


def compile_without_observers(job):
    """Return the system of a job without its guarantees."""
    system = drop_observers(job, compile_once(job))
    return derive(job, properties=()).system if system.observers else system


class Formulas:
    """The steps of each action from any state."""

    def __init__(self, system: System) -> None:
        self.system = system
        self.fresh = Fresh()
        self.steps = Steps(system, self.fresh)
        self.before = self.steps.any_state("s.")
        self.ways = [
            self.steps.by(a, self.before, {}, f"a{n}.") for n, a in enumerate(system.actions)
        ]
        self.solver = make_solver()
        self.solver.add(*map(term, self.fresh.facts))

    def fixed(self, state: State, values: dict[str, Any]) -> list[Any]:
        """It is the state with these values."""
        return [
            term(v.equal(var.type, state[var.name], v.constant(var.type, values[var.name])))
            for var in self.system.variables
        ]

    def successors(self, number: int, values: dict[str, Any]) -> tuple[set[Any], bool]:
        """All states that an action leads to, and whether it may have an error."""
        self.solver.push()
        self.solver.add(*self.fixed(self.before, values))
        found: set[Any] = set()
        for way in self.ways[number]:
            found |= self.reached(way)
        errors = sc.either(way.error for way in self.ways[number])
        fails = self.solver.check(term(errors)) == z3.sat
        self.solver.pop()
        return found, fails

    def reached(self, way: Way) -> set[Any]:
        found: set[Any] = set()
        self.solver.push()
        self.solver.add(term(way.taken))
        while self.solver.check() == z3.sat:
            read = reading(self.solver.model())
            values = {
                var.name: v.plain(var.type, way.state[var.name], read)
                for var in self.system.variables
            }
            found.add(tuple(values.values()))
            self.solver.add(z3.Not(z3.And(*self.fixed(way.state, values), term(True))))
        self.solver.pop()
        return found


def states_of(system: System, limit: int = 400) -> list[Any]:
    """Some of the reachable states."""
    slow = oracle.Oracle(system)
    found = dict.fromkeys(slow.initial())
    waiting = list(found)
    for state in waiting:
        if len(found) > limit:
            break
        new = [s for s in slow.successors(state)[0] if s not in found]
        found.update(dict.fromkeys(new))
        waiting += dict.fromkeys(new)
    return random.Random(1).sample(list(found), min(SAMPLE, len(found)))


def remove_channels(system):
    """Return the variables and actions that involve no messages. The encoding needs bounded types."""
    channels, functions = set(system.channels), {f.name: f for f in system.functions}

    def is_local(action):
        read = looked_at((*head_of(action), *s.all_exprs(action.body)), functions)
        return channels.isdisjoint({*read, *s.assigned(action.body)})

    variables = tuple(var for var in system.variables if var.name not in channels)
    return replace(system, variables=variables, actions=tuple(filter(is_local, system.actions)))


def assert_same_steps(system, part=None):
    """Each action of the system, or of a part of it, leads from some states to the same states."""
    part = part or system
    formulas = Formulas(part)
    for values in map(oracle.Oracle(system).thaw, states_of(system)):
        for number, action in enumerate(part.actions):
            alone = oracle.Oracle(replace(part, actions=(action,)))
            wanted, violated = alone.successors(alone.freeze(values))
            found, fails = formulas.successors(number, values)
            errs = "no_range_error" in violated
            assert fails == errs, (action.name, values)
            if not errs:
                assert found == set(wanted), (action.name, values)
