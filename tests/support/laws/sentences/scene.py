"""What a sentence is about: a run, and a moment in it."""

from __future__ import annotations

import functools
from typing import Any, NamedTuple

from dsmc.backends.accelerated.wide import build_machine
from dsmc.ir import system as y
from tests.reference import roles
from tests.reference.state import FAULT
from tests.support.laws.following import follow, log_blocks, log_contexts
from tests.support.laws.sentences.grammar import Category
from tests.support.pictures.run import Run

#: The first line of a trace, a line after its steps, and the heading of its picture.
HEADLINE, REASON, HEADING = Category("headline"), Category("reason"), Category("heading")
#: Its checker returns the number of a step.
TIME = Category("time")
TIME("after step {n}")(int)
TIME("in the initial state")(int)


class Replay(Run):
    """The run of a trace in the reference engine, and on demand in the reference interpreter."""

    def __init__(self, job, trace):
        super().__init__(trace.execution, trace.loop)
        self.job, self.trace = job, trace
        self.prop = next(one for one in self.system.properties if one.name == trace.name)
        self.path = [trace.execution.first, *(step.target for step in self.steps[1:])]
        #: The numbers of the states that the run never leaves.
        self.cycle = range(self.length if self.loop is None else self.loop, self.length + 1)

    @functools.cached_property
    def machine(self):
        machine = build_machine(self.system)
        machine.admit([state for state in self.path if state is not None])
        return machine

    @functools.cached_property
    def follower(self):
        return follow(self.job, self.trace)

    def list_moves(self, number):
        """Return the steps other than faults that change the state after a step."""
        state = self.path[number]
        steps = (one for one in self.machine.steps_from(state) if one.target not in (None, state))
        return [step for step in steps if step.action.origin.kind is not y.Kind.FAULT]

    def find_node(self, name):
        """Return the interpreter's node of a name, or None."""
        return dict(zip(self.nodes, self.follower.spec.nodes, strict=True)).get(name)


class Scene(NamedTuple):
    """The moment after step `number`, and what the enclosing clauses have named.

    The checker of a line may return a scene, or a list of possible ones, for the lines indented below it.
    """

    run: Replay
    number: int
    #: The interpreter's state, and the contexts of quoted code. By default, those of the property.
    state: Any = None
    contexts: Any = None
    #: The texts of the values of bound names.
    names: dict = {}  # noqa: RUF012 - never changed
    #: The code and context of the condition whose parts are being explained.
    quantifier: Any = None
    #: The node, thread and message in flight, and the ways in which the code in question can run.
    node: Any = None
    thread: int | None = None
    letter: Any = None
    steps: tuple = ()
    #: The statements at which that code blocks, each with its context.
    blocks: tuple = ()
    #: The states of an abstract spec that `state` is compared with.
    targets: tuple = ()

    def list_cases(self, number=None):
        """Return a scene for each state of the interpreter that has the trace's values after a step."""
        number = self.number if number is None else number
        states = self.run.follower.list_states(number)
        return [self._replace(number=number, state=state) for state in states]

    def attempt(self, list_runs, *arguments):
        """Run some code, and return the scene with its contexts and its steps other than faults."""
        with log_contexts() as contexts, log_blocks() as blocks:
            steps = [run.make_step().classify() for run in list_runs(*arguments)]
        own = tuple(step for step in steps if step.kind != FAULT and step.state)
        return self._replace(contexts=contexts, steps=own, blocks=blocks)

    def attempt_node(self, node):
        """Try all code of a node."""
        spec = self.run.follower.spec
        return self._replace(node=node).attempt(roles.list_node_runs, spec, self.state, node)

    @property
    def moves(self):
        """The `steps` that change more than the histories."""
        here = self.state._replace(histories=())
        return [step for step in self.steps if step.state._replace(histories=()) != here]
