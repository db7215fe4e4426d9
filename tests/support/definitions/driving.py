"""Feeds chosen events to the observers and monitors of a compiled spec, and compares the verdicts."""

from __future__ import annotations

from collections import Counter
from functools import cache

from dsmc.backends.python.machine import PythonMachine
from dsmc.histories.isolation.levels import named
from dsmc.histories.isolation.reading import read_history
from dsmc.histories.verdict import Holds, Violated
from dsmc.ir.history import BROKEN, UNDECIDED
from dsmc.ir.system import Kind
from dsmc.reduce.monitors.rewrite import add_monitors
from tests.support.common import system_of

#: At most this share of the verdicts on a guarantee may be unknown.
MAX_UNKNOWN = 0.05

_SPEC = """spec any
{history}
var actor: Peer
var statement: 0..{last}
var k: 0..1
var v: 0..3
var w: 0..3
var parity: bool  # a step that changes nothing would be dropped
role Peer[3] {{ action act when self == actor {{ parity := not parity; {body} }} }}
faults {{ restart Peer at most 9 between steps }}
{guarantees}"""


class Driver:
    """Runs the `statements` of a history `h`, whose arguments are the variables k, v and w."""

    def __init__(self, history, statements, guarantees):
        self._statements = list(statements)
        body = " else ".join(f"if statement == {n} {{ {one} }}" for n, one in enumerate(statements))
        text = _SPEC.format(
            history=history, last=len(statements), body=body, guarantees="\n".join(guarantees)
        )
        self.system = system_of(text)
        self._observed = PythonMachine(self.system)
        self._list_monitors = cache(self._build_monitors)
        self._numbers = {
            observer.promise.guarantee: number
            for observer in self.system.observers
            for number, prop in enumerate(self.system.properties)
            if prop.name in observer.properties
        }

    def _build_monitors(self, number):
        """Return a machine for each monitor that the search would try for this property alone."""
        machines = []
        while monitored := add_monitors(self.system, {number}, [number] * len(machines)):
            if number not in monitored.alarms:
                break
            machines.append(PythonMachine(monitored.system))
        return machines

    def observe(self, events):
        """Return the guarantees that the events violate, and those that are undecided."""
        values = self._observed.decode(self._run(self._observed, events)[-1])
        states = {one.promise.guarantee: values[one.variable] for one in self.system.observers}
        return {name: {BROKEN: False, UNDECIDED: None}.get(n, True) for name, n in states.items()}

    def list_silent_monitors(self, events, names):
        """Return those of the guarantees for which some monitor raises no alarm."""
        return {
            name
            for name in names
            for machine in self._list_monitors(self._numbers[name])
            if machine.state_deciders[self._numbers[name]](self._run(machine, events)) < 0
        }

    def _run(self, machine, events):
        """An event is a node, a statement or `restart`, and the values of the variables."""
        states = machine.initial()[0][:1]
        for node, statement, arguments in events:
            if statement == "restart":
                states.append(self._step(machine, states[-1], node, Kind.FAULT))
                states.append(self._step(machine, states[-1], node, Kind.RECOVERY))
            else:
                values = {
                    "actor": node,
                    "statement": self._statements.index(statement),
                    **arguments,
                }
                state = machine.encode(machine.decode(states[-1]) | values)
                states.append(self._step(machine, state, node, Kind.REQUEST))
        return states

    def _step(self, machine, state, node, kind):
        actions = [a for a in machine.system.actions if a.origin.kind is kind]
        (step,) = (one for one in machine.steps_from(state, actions) if one.labels[0][1] == node)
        return step.target


def decide(history, name, seconds=60.0):
    """Run a checker alone. Unlike `judging.decide`, it also decides histories without a commit."""
    return named(read_history(history), name, seconds)


def read_verdict(verdict):
    """Return True for a guarantee that holds, False for a violated one, and None if it is unknown."""
    return {Holds: True, Violated: False}.get(type(verdict))


class Tally:
    """Compares verdicts with the definitions, and counts them."""

    def __init__(self, names):
        self._counts = {name: Counter() for name in names}

    def compare(self, verdicts, violated, history):
        for name, counts in self._counts.items():
            assert verdicts[name] in (None, name not in violated), (name, history)
            counts[verdicts[name]] += 1

    def require_both_verdicts(self, *, unviolated=()):
        """Fail if a guarantee was too often unknown, or if the histories never decided it either way."""
        for name, counts in self._counts.items():
            assert counts[None] <= MAX_UNKNOWN * counts.total(), (name, counts)
            assert counts[True], (name, counts)
            assert bool(counts[False]) == (name not in unviolated), (name, counts)
