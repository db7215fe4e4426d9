"""Looks up a run of a real system in the state graph of a spec.

A run is a sequence of observations in real-time order, between which the model may take any steps. An
observation is a function of the variables' plain values. It returns None if they contradict it, and
otherwise the variables to change, so it can hand a request to the model, or check and clear an answer.
"""

from dsmc import load
from dsmc.backends.codec import encode, low, mask
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job
from dsmc.frontend.project import Overrides


class StateGraph:
    """The states of a spec, without reductions. Only those that a lookup needs are computed."""

    def __init__(self, path, **constants):
        defines = tuple(f"{name}={str(value).lower()}" for name, value in constants.items())
        (job,) = load(path, Overrides(defines))
        self.machine = PythonMachine(compile_job(job))
        (self.initial,), _ = self.machine.initial()

    def list_successors(self, state):
        """Return the states after one step. A failed assertion or a range error fails the test."""
        successors, violated = [], []
        self.machine.expand(state, successors, violated)
        assert not violated, [self.machine.system.properties[number].name for number in violated]
        return successors

    def observe(self, state, observation):
        """Return the state after an observation, or None if it does not fit."""
        changes = observation(self.machine.decode(state))
        return None if changes is None else self._assign(state, changes)

    def _assign(self, state, changes):
        """Encode only the changed variables, which is many times faster than encoding a state."""
        layout = self.machine.layout
        word, *boxes = state if isinstance(state, tuple) else (state,)
        for name, of, offset in layout.packed:
            if name in changes:
                word = word & ~(mask(of) << offset) | encode(of, changes[name]) - low(of) << offset
        for index, (name, of) in enumerate(layout.boxed):
            if name in changes:
                boxes[index] = encode(of, changes[name])
        return (word, *boxes) if boxes else word

    def count_matched(self, observations):
        """Return the length of the longest prefix of the observations that some path fits."""
        stack, seen, longest = [(0, self.initial)], set(), 0
        while stack and longest < len(observations):
            position, state = stack.pop()
            if (position, state) in seen:
                continue
            seen.add((position, state))
            stack += [(position, successor) for successor in self.list_successors(state)]
            observed = self.observe(state, observations[position])
            if observed is not None:
                stack.append((position + 1, observed))
                longest = max(longest, position + 1)
        return longest
