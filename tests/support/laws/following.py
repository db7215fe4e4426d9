"""Follows a trace in the reference interpreter, and logs the expressions that each step evaluates."""

from __future__ import annotations

import functools
from collections import defaultdict
from contextlib import contextmanager
from itertools import pairwise
from typing import Any, NamedTuple
from unittest import mock

from dsmc.backends.accelerated.wide import needs_sampling
from dsmc.base.source import COMMAND_LINE
from dsmc.frontend.syntax import ast
from dsmc.traces.record.findings import Reversal
from tests import reference
from tests.reference import expressions, roles
from tests.reference.declarations import Spec
from tests.reference.dispatch import EXPRESSIONS, STATEMENTS, TooLarge, Unsupported, walk
from tests.reference.processes import FRAMES, Run
from tests.reference.state import FAULT
from tests.support.meaning.lowered import Observer

_MOST_STATES = 200
#: The interpreter builds a range as a set.
_WIDEST_RANGE = 100_000
_CUT = "<cut>"
_LATEST = {}


class Lost(Exception):
    """The interpreter has no run with the values of the trace, which may be that of an abstraction."""


class Unfollowed(Exception):
    """The interpreter cannot follow a trace, for the given reason."""


class Evaluated(NamedTuple):
    """An expression of the syntax tree, and the interpreter's context for it."""

    node: Any
    context: Any


class Log(NamedTuple):
    """The interpreter's states before a step, and what it evaluates on the way to the next ones."""

    sources: list
    evaluated: list


class Follower:
    """`logs` has an entry for the start, one for each step, and one for a decision after the last step.

    `reached` has the states with the trace's values at the start and after each step.
    The interpreter may need several steps for one of the trace, so those that change nothing count too.
    Raises `Lost`, `TooLarge` or `Unsupported`.
    """

    def __init__(self, job, trace):
        given = job.instance.constants
        overrides = {n.text: v.span.text for n, v in given if n.span.source.name == COMMAND_LINE}
        self.spec = roles.prepare(
            Spec().load(job.path, None, job.name or None, overrides).connect()
        )
        self._expanded, self._closures = {}, {}
        #: All evaluations, those that no statement has claimed yet, and those of the runs to each state.
        self._all, self._loose, self._by_target = [], [], defaultdict(list)
        with self._listen():
            runs = [run for run in roles.list_initial_runs(self.spec) if not run.has_failed]
            valuations = list(_list_valuations(trace))
            runs = [run for run in runs if self._agrees(run.state, valuations[0])]
            states = list(dict.fromkeys(run.state for run in runs))
            self.logs = [Log([], [one for run in runs for one in getattr(run, "evaluated", ())])]
            self.reached, self._valuations = [states], valuations
            for step, (before, after) in zip(trace.steps[1:], pairwise(valuations), strict=False):
                node = find_node(trace, step.lane)
                states = self._advance(states, before, after, node, logs_all=bool(step.crashed))
                self.reached.append(states)
            if not states:
                raise Lost
            if any(isinstance(one, Reversal) and one.is_after_end for one in trace.findings):
                self._advance(states, valuations[-1], None, None, logs_all=True)

    @functools.cached_property
    def syntax(self):
        """All nodes of the spec's syntax trees."""
        return list(walk(tuple(self.spec.files)))

    def list_states(self, number):
        """Return the states after a step, and those that follow by steps that change no value."""
        if number not in self._closures:
            found = {_drop_histories(state): state for state in self.reached[number]}
            self._closures[number] = states = list(found.values())
            for state in states:
                for step in roles.list_steps(self.spec, state):
                    is_new = step.state and _drop_histories(step.state) not in found
                    if (
                        is_new
                        and step.kind != FAULT
                        and self._agrees(step.state, self._valuations[number])
                    ):
                        found[_drop_histories(step.state)] = step.state
                        states.append(step.state)
                if len(states) > _MOST_STATES:
                    del self._closures[number]
                    raise Unfollowed("too many states have the same values")
        return self._closures[number]

    def list_views(self, number):
        """Return those of the states that a property can tell apart, as by the places of threads."""
        return list({reference.observe(self.spec, s): s for s in self.list_states(number)}.values())

    def _advance(self, states, before, after, node, *, logs_all):
        """Log a step, and return the states that it leads to.

        With `logs_all`, the log has all code that could run. The run of a crash lacks its hooks, and
        the conditions after its last write.
        """
        if not states:
            raise Lost
        sources, evaluated, targets = list(states), [], {}
        seen = set(map(_drop_histories, states))
        for source in sources:
            steps, guards, by_target, everything = self._expand(source)
            evaluated += everything if logs_all else guards
            for step in steps:
                actors = {repr(event.node) for part in step.parts for event in part}
                is_silent = (node is None or node in actors) and self._agrees(step.state, before)
                if is_silent and _drop_histories(step.state) not in seen:
                    seen.add(_drop_histories(step.state))
                    sources.append(step.state)
                if is_silent or (after and self._agrees(step.state, after)):
                    evaluated += by_target[_drop_histories(step.state)]
                    targets[step.state] = None
        self.logs.append(Log(sources, evaluated))
        reached = (state for state in (*sources, *targets) if after and self._agrees(state, after))
        return list({_drop_histories(state): state for state in reached}.values())

    def _expand(self, state):
        if state not in self._expanded:
            if len(self._expanded) > _MOST_STATES:
                raise TooLarge
            self._all, self._loose, self._by_target = [], [], defaultdict(list)
            steps = [step for step in roles.list_steps(self.spec, state) if step.state]
            self._expanded[state] = steps, self._loose, self._by_target, self._all
        return self._expanded[state]

    def _agrees(self, state, valuation):
        own = dict(reference.observe(self.spec, state))
        own[_CUT] = {(repr(sender), repr(receiver)) for sender, receiver in state.cut}
        return all(own.get(name, value) == value for name, value in valuation.items())

    @contextmanager
    def _listen(self):
        """Log each evaluation with the runs that its statement leads to. Guards belong to no run."""

        def log_expression(evaluate):
            def call(node, context):
                if isinstance(node, ast.Interval) and _measure(node, context) > _WIDEST_RANGE:
                    raise TooLarge
                self._all.append(Evaluated(node, context))
                self._loose.append(self._all[-1])
                return evaluate(node, context)

            return call

        def log_frame(execute):
            def call(run, frame):
                first, loose = len(self._all), len(self._loose)
                runs = list(execute(run, frame) or ())
                own, self._loose[loose:] = self._all[first:], []
                for one in runs:
                    one.evaluated = (*getattr(one, "evaluated", ()), *own)
                return runs

            return call

        def make_step(run, make=Run.make_step):
            self._by_target[_drop_histories(run.state)] += getattr(run, "evaluated", ())
            return make(run)

        with (
            mock.patch.dict(EXPRESSIONS, {k: log_expression(f) for k, f in EXPRESSIONS.items()}),
            mock.patch.dict(FRAMES, {k: log_frame(f) for k, f in FRAMES.items()}),
            mock.patch.object(Run, "make_step", make_step),
        ):
            yield


def follow(job, trace):
    """Return the `Follower` of a trace, or raise `Unfollowed`. The parts of the law share the latest."""
    if _LATEST.get("trace") is not trace:
        _LATEST.update(trace=trace, result=_try_following(job, trace))
    if isinstance(_LATEST["result"], Unfollowed):
        raise _LATEST["result"]
    return _LATEST["result"]


def _try_following(job, trace):
    """The interpreter cannot enumerate wide choices, and runs only the instance that the job names."""
    if trace.is_in_smaller_instance or needs_sampling(trace.execution.system):
        return Unfollowed("the interpreter cannot run the instance")
    try:
        return Follower(job, trace)
    except (Lost, TooLarge, Unsupported) as error:
        return Unfollowed(f"the interpreter cannot follow the trace: {type(error).__name__}")


@contextmanager
def log_contexts():
    """Collect the contexts in which the interpreter evaluates code, each once apart from its state."""
    contexts = {}

    def log(evaluate, node, context):
        contexts.setdefault((context.scope, context.node, id(context.locals)), context)
        return evaluate(node, context)

    with mock.patch.dict(
        EXPRESSIONS, {k: functools.partial(log, f) for k, f in EXPRESSIONS.items()}
    ):
        yield contexts.values()


@contextmanager
def log_blocks():
    """Collect the statements that the interpreter cannot pass, each with its context."""
    blocks = []

    def log(execute, run, node, context, *rest):
        if not (runs := execute(run, node, context, *rest)):
            blocks.append(Evaluated(node, context))
        return runs

    with mock.patch.dict(STATEMENTS, {k: functools.partial(log, f) for k, f in STATEMENTS.items()}):
        yield blocks


def _list_valuations(trace):
    """Yield what a property can read after each step, and the links that a partition cuts."""
    observer, pairs = Observer(trace.execution.system, {}), ()
    for step, values in zip(trace.steps, trace.states, strict=False):
        pairs = step.cut.pairs if step.cut else pairs
        cut = {(find_node(trace, a), find_node(trace, b)) for a, b in pairs}
        yield {**dict(observer.observe(values)), _CUT: cut}


def _measure(interval, context):
    return expressions.evaluate(interval.high, context) - expressions.evaluate(
        interval.low, context
    )


def _drop_histories(state):
    """No code reads the histories, so one of the states that differ only in them is enough."""
    return state._replace(histories=())


def find_node(trace, lane):
    """Return the interpreter's name for the node of a lane, if it has one."""
    if lane is None or not (role := trace.lanes[lane].role):
        return None
    return f"{role}.{sum(one.role == role for one in trace.lanes[: lane + 1])}"
