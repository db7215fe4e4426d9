"""Finds the decision in the user's code that lets a violation happen, by replays that reverse it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.diagnostics import Mistakes
from dsmc.engine.judge import expand
from dsmc.engine.machine import State
from dsmc.frontend.lower import lower
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.program import check_spec
from dsmc.frontend.variants import derive
from dsmc.ir import system as y
from dsmc.ir.access import looked_at
from dsmc.ir.names import DECIDE, SELF, written
from dsmc.ir.ops import RangeError
from dsmc.ir.show import show
from dsmc.ir.stmt import assigned
from dsmc.traces.explanation.decisions import Decision, instrument
from dsmc.traces.explanation.replays import Stepper, list_failed, list_routes
from dsmc.traces.explanation.slicing import list_conditions, list_node_keys
from dsmc.traces.minimal.budget import Spent
from dsmc.traces.record.choices import rebuild_machine
from dsmc.traces.record.code import list_names
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.findings import Reversal
from dsmc.traces.record.locations import describe_location
from dsmc.traces.record.phrases import Name, Phrase, equate, fill, join
from dsmc.traces.record.terms import Shown
from dsmc.traces.record.threads import find_thread

#: A node takes at most so many other steps in place of one that a reversal has disabled.
_DETOUR = 6
#: A value is stale after so many steps, and omitting its assignment may disable so many.
_STALE, _DERAILED = 6, 2
#: A sentence gives the values that are at most so long.
_SHORT = 40


class _Alignment(NamedTuple):
    """How many `steps` may stand for one of the run, and whether they count if that one stays disabled."""

    steps: int
    keeps_work: bool


#: Other code runs at once, just before the next step that is still enabled, or step for step.
_ALIGNMENTS = (_Alignment(_DETOUR, True), _Alignment(_DETOUR, False), _Alignment(1, True))


class _Machine(PythonMachine):
    """Runs an instrumented system with one decision `reversed`, and records those that it has `met`.

    It makes the same choices as the `plain` machine of that system.
    """

    def __init__(self, plain: PythonMachine, decisions: list[Decision]) -> None:
        super().__init__(plain.system, plain.sample)
        self.is_sampled = plain.is_sampled
        self.decisions, self.reversed, self.met = decisions, -1, set[int]()
        self.redefine(DECIDE, self._decide)

    def _decide(self, number: int, value: bool) -> bool:
        if value != self.decisions[number].value:
            return value
        self.met.add(number)
        return value != (number == self.reversed)

    def expand(self, state: State, successors: list[State], violated: list[int]) -> tuple[int, int]:
        """See `Machine`. Only the traced code calls `_decide`."""
        steps = self.steps_from(state)
        violated += [self.error] * any(step.target is None for step in steps)
        steps = [step for step in steps if step.target is not None]
        for step in steps:
            violated += list_failed(self.system, step)
        successors += [step.target for step in steps]
        kinds = [step.action.origin.kind for step in steps]
        return sum(kind.is_work for kind in kinds), sum(kind.is_own for kind in kinds)


class _Replays(Stepper):
    """Follows a run in the instrumented system, whose threads may have further control points."""

    def __init__(self, trace: TraceData, machine: _Machine, number: int) -> None:
        super().__init__(machine, number)
        assert trace.execution is not None
        self._trace, self._mutable, self._run = trace, machine, trace.execution
        self._actions: dict[object, list[y.Action]] = {}
        for action in machine.system.actions:
            self._actions.setdefault(_identify(action), []).append(action)
        same = set(machine.system.variables) & set(self._run.system.variables)
        self._shared = [v.name for v in same if v.purpose is not y.Purpose.COUNTER]
        first = machine.decode(machine.raw_starts[0][0])
        self._states = [machine.encode(first | {v: trace.states[0][v] for v in self._shared})]
        self._met: list[set[int]] = [set()]
        self._violated = set[int]()

    def reproduce(self) -> bool:
        """Replay the unchanged run, and return whether it has the violation."""
        for n in range(1, self._trace.length + 1):
            self._use(-1)
            state, violated, _ = self._advance(self._states[-1], n)
            self._states.append(state)
            self._violated |= violated
            self._met.append(set(self._mutable.met))
        self._set_goal([self._mutable.decode(state) for state in self._states], self._trace.loop)
        if not self.is_about_end:
            return self._number in self._violated
        self._use(-1)
        expand(self._mutable, self._states[-1])
        self._met.append(set(self._mutable.met))
        has_goal = self._trace.loop is None or self.goal is not None
        return has_goal and not self._finishes(self._states[-1])

    def list_steps(self, number: int) -> list[int]:
        """Return the steps that may make a decision, the latest first. One more stands for the end."""
        return [n for n, met in enumerate(self._met) if number in met][::-1]

    def reverse(self, number: int, start: int) -> list[Step] | None:
        """Reverse a decision in a step, or one on constants from there on. If that averts the violation,
        return the steps that it disables.

        Other code takes other steps, so the reversal must avert the violation however they are aligned with
        the run. Otherwise it may only have changed the interleaving.
        """
        first, *others = _ALIGNMENTS
        skipped = self._replay(number, start, first)
        is_chance = skipped and any(self._replay(number, start, one) is None for one in others)
        return None if is_chance else skipped

    def _replay(self, number: int, start: int, alignment: _Alignment) -> list[Step] | None:
        """Reverse a decision under one alignment."""
        self._use(number)
        state, skipped = self._states[start - 1], list[Step]()
        for n in range(start, self._trace.length + 1):
            after, violated, is_taken = self._advance(state, n, alignment.steps)
            state = after if is_taken or alignment.keeps_work else state
            is_same = n == start and state == self._states[n]
            if is_same or self._number in violated or not violated <= self._violated:
                return None
            skipped += [] if is_taken else [self._trace.steps[n]]
            if n == start and not self._mutable.decisions[number].constants:
                self._use(-1)
        return skipped if self._finishes(state) else None

    def _use(self, number: int) -> None:
        self._mutable.reversed = number
        self._mutable.met.clear()
        self._known.clear()

    def _advance(
        self, state: State, number: int, most: int = _DETOUR
    ) -> tuple[State, set[int], bool]:
        """Take a step of the run, after any work of its thread or node that now comes first.

        Return the new state, the properties violated on the way, and whether the step was taken.
        """
        original, violated = self._run.steps[number - 1], set[int]()
        for _ in range(most):
            step = self._match(state, number)
            if (taken := step or next(self._list_work(state, original), None)) is None:
                break
            violated |= self._find_violated(state, taken)
            state = taken.target
            if step:
                return state, violated, True
        return state, violated, False

    def _match(self, state: State, number: int) -> TracedStep | None:
        """Return the enabled step of the same code and thread that is most like one of the run."""
        original, wanted = self._run.steps[number - 1], self._trace.states[: number + 1][-1]
        actor = _find_actor(self._run.system, original)

        def rank(step: TracedStep) -> tuple[bool, bool, int]:
            values = self._mutable.decode(step.target)
            equal = sum(values[name] == wanted[name] for name in self._shared)
            return step.events == original.events, step.labels == original.labels, equal

        actions = self._actions.get(_identify(original.action), ())
        steps = [
            step
            for action in actions
            for step in self._take(state, action)
            if _find_actor(self._mutable.system, step) == actor
            if list_routes(step.events) == list_routes(original.events)
        ]
        return max(steps, key=rank) if steps[1:] else next(iter(steps), None)

    def _list_work(self, state: State, original: TracedStep) -> Iterator[TracedStep]:
        """Yield the statements of the step's thread, or the receipts on its link, that are enabled."""
        actor, routes = _find_actor(self._run.system, original), list_routes(original.events)
        for action in self._mutable.system.actions if routes or actor[1] else ():
            origin = action.origin
            is_wanted = origin.kind is y.Kind.STEP or (routes and origin.kind is y.Kind.HANDLER)
            if origin.role == original.action.origin.role and is_wanted:
                for step in self._take(state, action):
                    is_own = _find_actor(self._mutable.system, step) == actor
                    if is_own and list_routes(step.events) in ([], routes):
                        yield step


def _identify(action: y.Action) -> object:
    origin = action.origin
    return origin.kind, origin.role, origin.title, origin.fault, origin.span.start


def _find_actor(system: y.System, step: TracedStep) -> tuple[object, object]:
    """Return the node and the thread that take a step."""
    node = [value for name, value, _ in step.labels if name == step.action.origin.node]
    return node, find_thread(system, step)


def find_decision(trace: TraceData, job: Job, prop: y.Property) -> Reversal | None:
    """Return the step in which constants decide wrongly or, if no cause is known, a stale write."""
    assert trace.execution is not None
    values = {n: show(e.type, e.value) for n, e in check_spec(job.files, job.instance).constants}
    checked = trace.execution.system.properties
    names = [one.name for one in checked if one == prop or not isinstance(one, y.NoError)]
    program, decisions = instrument(derive(job, properties=names).program, values)
    switches = [k for k, one in enumerate(decisions) if one.constants]
    chosen = {name.text for name, _ in job.instance.constants}
    likely = [k for k in switches if chosen & dict(decisions[k].constants).keys()]
    others = [k for k in switches if k not in likely]
    seeks_write = not trace.findings and trace.length > _STALE
    if not switches and not seeks_write:
        return None
    with suppress(Spent, Mistakes, RangeError):
        machine = _Machine(rebuild_machine(trace.execution).for_system(lower(program)), decisions)
        numbers = {one.name: n for n, one in enumerate(machine.system.properties)}
        replays = _Replays(trace, machine, numbers[prop.name]) if prop.name in numbers else None
        if replays is None or not replays.reproduce():
            return None
        found = _find_switch(replays, decisions, likely)
        if found := found or _find_switch(replays, decisions, others, is_local=bool(likely)):
            step = trace.steps[min(found[1], trace.length)]
            return Reversal(step.number, _describe_switch(trace, step, found[0]))
        writes = _list_stale(trace, prop, replays, decisions) if seeks_write else ()
        for _, k, n, reader in sorted(writes):
            if (skipped := replays.reverse(k, n)) is not None and len(skipped) <= _DERAILED:
                return Reversal(n, decisions[k].effect, reader)
    return None


def _find_switch(
    replays: _Replays, decisions: list[Decision], switches: list[int], *, is_local: bool = False
) -> tuple[Decision, int] | None:
    """Return a decision of constants, and the last step from which its reversal averts the violation.

    It must overrule another operand, or be the only one. Among several, the one that disables the
    fewest steps is preferred. If it `is_local`, it disables no receipt: such a constant sets the workload.
    """
    found: list[tuple[int, Decision, int]] = []
    for k in switches:
        tested = ((replays.reverse(k, n), n) for n in replays.list_steps(k))
        for skipped, n in islice(((one, n) for one, n in tested if one is not None), 1):
            if not (is_local and any(step.received for step in skipped)):
                found.append((len(skipped), decisions[k], n))
    best = [one for one in found if one[1].facts or len(found) == 1]
    return min(best)[1:] if best else None


def _describe_switch(trace: TraceData, step: Step, decision: Decision) -> str:
    """Say what a step does, despite which operands, and because of which constants.

    A variable that the step may assign has no single value, and is left out.
    """
    facts = join(
        " and ", [fill("{} is {}", text, str(value).lower()) for text, value in decision.facts]
    )
    words = set(list_names(facts).values())
    assert trace.execution is not None
    labels = trace.execution.steps[step.number - 1].labels
    known: dict[str, str] = {
        written(name): Phrase(Shown(of, value)) for name, value, of in labels if name != SELF
    }
    before = trace.states[step.number - 1]
    changed = assigned(trace.execution.steps[step.number - 1].action.body)
    for v in trace.execution.system.variables:
        is_declared = v.purpose is y.Purpose.DECLARED and v.storage is not y.Storage.LOCAL
        if is_declared and v.short_name in words and v.name not in changed:
            values = (describe_location(v, keys, before, before) for keys in list_node_keys(v))
            known |= {c.name: c.was for c in values if c.owner in (None, step.lane)}
    short = [
        equate(name, value)
        for name, value in known.items()
        if name in words and len(value) <= _SHORT
    ]
    facts = fill("{} ({})", facts, join(", ", short)) if short else facts
    constants = join(
        " and ", [fill("{} is {}", Name(name), value) for name, value in decision.constants]
    )
    return fill("{}, because {}", join(" although ", [decision.effect, facts]), constants)


def _list_stale(
    trace: TraceData, prop: y.Property, replays: _Replays, decisions: list[Decision]
) -> Iterator[tuple[int, int, int, int]]:
    """Yield the assignments that are first read much later: a rank, the decision, its step, the reader.

    Omitting one that the property reads would only erase the evidence.
    """
    assert trace.execution is not None
    system = trace.execution.system
    evidence = looked_at(list_conditions(system, prop), {f.name: f for f in system.functions})
    ghosts = {v.name for v in system.variables if v.storage is y.Storage.GHOST}
    for k, decision in enumerate(decisions):
        if decision.variable and decision.variable not in {*evidence, *ghosts}:
            for n in replays.list_steps(k):
                if (reader := _find_reader(trace, n, decision.variable)) - n >= _STALE:
                    yield n - reader, k, n, reader


def _find_reader(trace: TraceData, number: int, variable: str) -> int:
    """Return the first later step that reads what a step writes to a variable, or 0."""
    assert trace.execution is not None
    accesses = trace.execution.accesses
    writes = accesses[number] if number < len(accesses) else ()
    targets = {a.target for a in writes if a.target and a.target.variable == variable}
    for n in range(number + 1, len(accesses)):
        for access in accesses[n]:
            if any(source.overlaps(target) for source in access.sources for target in targets):
                return n
            targets -= {access.target} if access.replaces else set()
    return 0
