"""Finds the conditions on constants that let a violation happen, by replays that reverse them.

Example: with `CHECK` false, `if s == stamp or not CHECK { valid := true }` accepts a stale message. The
operand `not CHECK` is a *switch*. Lowering would remove it, so the run is replayed in an instrumented
system (see `decisions`), in which the switch has the opposite value from some step on.
"""

from __future__ import annotations

import operator
from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import compress, permutations
from typing import Any, NamedTuple

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.caching import cached_property
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import Node, cache_on_node, replace
from dsmc.base.source import Span
from dsmc.engine.judge import expand
from dsmc.engine.machine import State
from dsmc.frontend.lower import lower
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression
from dsmc.frontend.typecheck.program import Checked, check_spec
from dsmc.frontend.variants import derive
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.build import apply
from dsmc.ir.names import DECIDE
from dsmc.ir.ops import Op, RangeError
from dsmc.ir.protocol import Program
from dsmc.ir.show import show
from dsmc.ir.simplify import simplify
from dsmc.ir.system import System
from dsmc.traces.explanation.certainty import (
    Certainty,
    Runs,
    Search,
    mark_certain,
    may_claim_certainty,
)
from dsmc.traces.explanation.computations import Computation, Recorder
from dsmc.traces.explanation.continuation import identify_code, list_failed
from dsmc.traces.explanation.replays import (
    AT_ONCE,
    Confirmation,
    Outcome,
    Replays,
    can_replay,
    find_actor,
    list_routes,
)
from dsmc.traces.minimal import Spent
from dsmc.traces.record.accesses import Tracer
from dsmc.traces.record.choices import rebuild_machine
from dsmc.traces.record.code import is_inside, is_written
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.findings import Alternative, Overruled, Reversal, Switch
from dsmc.traces.record.following import Path, count_differences
from dsmc.traces.record.phrases import Argument
from dsmc.traces.record.timers import is_tick


class _Machine(LeapingMachine):
    """Runs an instrumented system with one decision `reversed`, and records those that it has `met`.

    It makes the same choices as the `plain` machine of that system.
    """

    def __init__(self, plain: PythonMachine, decisions: list[Switch]) -> None:
        super().__init__(plain.system, plain.sample)
        self.is_sampled = plain.is_sampled
        self.decisions = decisions
        self.reversed: int | None = None
        self.met: set[int] = set()
        self.redefine(DECIDE, self._decide)

    def _decide(self, number: int, _copy: int, value: bool) -> bool:
        if value != self.decisions[number].value:
            return value
        self.met.add(number)
        return not value if number == self.reversed else value

    def has_all_steps(self, state: State | None) -> bool:
        """See `PythonMachine`. The samples of a wide choice know nothing of a reversed decision."""
        return not self.is_sampled

    def expand(self, state: State, successors: list[State], violated: list[int]) -> tuple[int, int]:
        """See `Machine`. Only the traced code calls `_decide`."""
        steps = self.steps_from(state)
        if any(step.target is None for step in steps):
            violated.append(self.error)
        steps = [step for step in steps if step.target is not None]
        for step in steps:
            violated += list_failed(self.system, step)
        successors += [step.target for step in steps]
        kinds = [step.action.origin.kind for step in steps]
        return sum(kind.is_work for kind in kinds), sum(kind.is_own for kind in kinds)


class _Reversals(Replays):
    """Replays a run in the instrumented system, whose threads may have further control points."""

    def __init__(self, trace: TraceData, machine: _Machine, property_number: int) -> None:
        assert trace.execution is not None
        self._reversible = machine
        self._actions = defaultdict[Hashable, list[y.Action]](list)
        for action in machine.system.actions:
            self._actions[identify_code(action)].append(action)
        original = {(v.name, v.type) for v in trace.execution.system.variables}
        same = [v for v in machine.system.variables if (v.name, v.type) in original]
        self._shared = [v.name for v in same if v.purpose is not y.Purpose.COUNTER]
        #: The decisions that each step may make. One more step stands for the end of the run.
        self._met: list[set[int]] = [set()]
        #: The steps of this system that repeat each step of the run, apart from long waits.
        self._repeated: dict[int, tuple[TracedStep, ...]] = {}
        super().__init__(trace, machine, property_number)

    def _repeat_original(self) -> tuple[list[State], set[int]]:
        """Follow the unchanged run in this system, and note the switches that each step evaluates."""
        machine = self._reversible
        any_start, *_ = machine.raw_starts[0]
        states = [machine.encode(machine.decode(any_start) | self._select_shared(0))]
        violated: set[int] = set()
        while len(states) <= self._trace.length:
            self._set_reversed(None)
            reached = self._repeat_step(len(states), states[-1], violated)
            states += reached
            self._met.append(set(machine.met))
            self._met += [set[int]()] * (len(reached) - 1)  # the further ticks of a long wait

        if self._trace.loop is not None:
            self._set_goal([machine.decode(state) for state in states])
        if self.is_about_end:
            self._set_reversed(None)
            expand(machine, states[-1])
            self._met.append(set(machine.met))
        return states, violated

    def _repeat_step(self, number: int, state: State, violated: set[int]) -> Sequence[State]:
        """Return the state after a step of the run, or after each tick of the long wait that it begins."""
        if wait := self.find_wait(number):
            paths, ticks = self._wait([Path(state)], wait, violated)
            if ticks:
                return paths[0].list_states()[-ticks:]
        paths, _ = self._advance([Path(state)], number, AT_ONCE, violated)
        self._repeated[number] = paths[0].list_steps()
        return [paths[0].state]

    def has_violation(self) -> bool:
        """Does the unchanged run have the violation in this system too?"""
        if self._trace.loop is not None:
            return self.can_test() and not self.is_livelock
        if self.is_about_end:
            return self.continuation.complete(Path(self.states[-1])) is None
        return self._property_number in self._violated

    def list_deciding(self, number: int) -> list[int]:
        """Return the steps that may make a decision, the latest first."""
        return [n for n, met in enumerate(self._met) if number in met][::-1]

    def reverse(self, number: int, start: int) -> Confirmation | None:
        """Reverse a switch from step `start` on.

        Return the run if that changes the step and averts the violation.
        """
        self._set_reversed(number)
        changed = Outcome(start, [Path(self.states[start - 1])], skipped=[], is_harmless=True)
        rest = range(start, self._trace.length + 1)
        first = self._resume(changed, rest[:1], AT_ONCE)
        if first is None or (rest and first.paths[0].state == self.states[start]):
            return None
        return self._align(changed, rest)

    def judge(self, number: int, confirmed: Confirmation) -> Certainty:
        """Return whether every run avoids the violation, once a decision is reversed."""
        self._set_reversed(number)
        return Search(self._reversible, self._property_number).judge(Runs(confirmed.changed))

    def list_computations(self, number: int, alternative: Alternative) -> Iterator[Computation]:
        """Yield what the step computes in which a decision is first reversed.

        A decision may also keep code from running. So the code that the alternative runs in the same
        state follows.
        """
        system = self._reversible.system
        yield from self._record(system, alternative, self._repeated.get(alternative.start, ()))

        shared = self._select_shared(alternative.start - 1)
        in_same_state = []
        state = alternative.first
        for step in alternative.steps:
            if count_differences(self._reversible, state, shared):
                break
            in_same_state.append(step)
            state = step.target
        yield from self._record(reverse_in(system, number), alternative, in_same_state)

    def _record(
        self, system: y.System, alternative: Alternative, steps: Sequence[TracedStep]
    ) -> Iterator[Computation]:
        """Yield what some steps compute, from the state in which an alternative leaves the run."""
        tracer = Tracer(system)
        recorder = Recorder(system)
        before = self.decode(alternative.first)
        for step in steps:
            after = self.decode(step.target)
            accesses = tracer.list_accesses(step, before, after)
            for _, computation in recorder.record(alternative.start, before, accesses):
                yield computation
            before = after

    def _set_reversed(self, number: int | None) -> None:
        """Reverse one switch, or none, in all steps that are computed from now on."""
        self._reversible.reversed = number
        self._reversible.met.clear()
        self._follower.forget()

    def _select_shared(self, number: int) -> dict[str, object]:
        """Return the values after a step of the variables that both systems have."""
        values = self._trace.states[min(number, len(self._trace.states) - 1)]
        return {name: values[name] for name in self._shared}

    def _list_similar(self, number: int, state: State) -> list[TracedStep]:
        """Return the enabled step of the same code and thread that is most like one of the run."""
        original = self._run.steps[number - 1]
        actions = self._actions[identify_code(original.action)]
        candidates = []
        for action in actions:
            repeats = self._follower.repeat(state, action.name, original.labels)
            candidates += [step for step in repeats if step.events == original.events]
        if candidates:
            self.continuation.spend(len(actions))
        else:
            candidates = list(self.list_steps(state, actions))

        actor = find_actor(self._run.system, original)
        own = [step for step in candidates if find_actor(self._reversible.system, step) == actor]
        similar = [step for step in own if list_routes(step) == list_routes(original)]

        def measure_difference(step: TracedStep) -> tuple[bool, bool, int]:
            variables = count_differences(
                self._reversible, step.target, self._select_shared(number)
            )
            return step.events != original.events, step.labels != original.labels, variables

        return [min(similar, key=measure_difference)] if len(similar) > 1 else similar


class _Instrumented:
    """The decisions in a job with some properties, and the system that can reverse them."""

    def __init__(self, job: Job, names: tuple[str, ...], system: y.System) -> None:
        checked = check_spec(job.files, job.instance)
        # The spec does not declare a guarantee that stands for one clause of another.
        guarantees = [
            guarantee for guarantee in system.observed_guarantees if guarantee.property in names
        ]
        variant = derive(job, properties=names, guarantees=guarantees)
        self.decisions = Decisions(variant.program, checked)

    @cached_property
    def system(self) -> y.System:
        return lower(self.decisions.program)


@cache_on_node
def _get_instrumented(_: y.System) -> dict[tuple[str, ...], _Instrumented]:
    """Return what the counterexamples of one system share, by the names of the properties."""
    return {}


class _Candidate(NamedTuple):
    """A switch whose reversal averts the violation in one run, by its number among the decisions."""

    number: int
    reversal: Reversal
    certainty: Certainty
    #: Whether the model leaves its constants at their defaults. One that it sets is the likelier error.
    is_default: bool
    disabled_steps: int

    @property
    def rank(self) -> tuple[Certainty, bool, int]:
        """The best candidate has the least rank."""
        # A change that only may help is the more convincing the less it derails the run.
        derailment = 0 if self.certainty is Certainty.CERTAIN else self.disabled_steps
        return self.certainty, self.is_default, derailment


def find_decisions(trace: TraceData, job: Job, prop: y.Property) -> list[Reversal]:
    """Return the conditions on constants whose reversal averts the violation. Raises `Spent`."""
    assert trace.execution is not None
    instrumented = _instrument(job, trace.execution.system, prop)
    decisions = instrumented.decisions
    if not decisions.all:
        return []  # nothing to reverse, so the program need not be lowered again

    with suppress(Mistakes, RangeError):
        plain = rebuild_machine(trace.execution).for_system(instrumented.system)
        machine = _Machine(plain, decisions.all)
        names = [checked.name for checked in machine.system.properties]
        if prop.name not in names or not can_replay(trace, machine):
            return []
        replays = _Reversals(trace, machine, names.index(prop.name))
        if not replays.has_violation():
            return []

        reversals = []
        for best in _find_best_switches(trace, job, replays, decisions.all):
            computations = replays.list_computations(best.number, best.reversal.alternative)
            reversals.append(decisions.add_evaluation(best.reversal, best.number, computations))
        return reversals
    return []


def _instrument(job: Job, system: y.System, prop: y.Property) -> _Instrumented:
    """Return the instrumented program for the counterexamples of a property. It is built once."""
    checked = [p for p in system.properties if p == prop or not isinstance(p, y.NoError)]
    names = tuple(p.name for p in checked)
    cache = _get_instrumented(system)
    if names not in cache:
        cache[names] = _Instrumented(job, names, system)
    return cache[names]


def _find_best_switches(
    trace: TraceData, job: Job, replays: _Reversals, switches: list[Switch]
) -> list[_Candidate]:
    """Return the candidates of the best rank.

    The constants that the model sets are tried first. If the violation can survive their reversal,
    they may be the correct half of a fix, and so the other constants are tried too.
    """
    set_by_model = {name.text for name, _ in job.instance.constants}
    likely = []
    others = []
    for number, switch in enumerate(switches):
        if any(name in set_by_model for name, _ in switch.constants):
            likely.append(number)
        else:
            others.append(number)

    test = partial(_test_switches, trace, replays, switches)
    candidates = list(test(likely, is_default=False))
    if not candidates:
        candidates += test(others, is_default=True)
    elif all(candidate.certainty is Certainty.REFUTED for candidate in candidates):
        with suppress(Spent):
            candidates += test(others, is_default=True)
    best = min((candidate.rank for candidate in candidates), default=None)
    return [candidate for candidate in candidates if candidate.rank == best]


def _test_switches(
    trace: TraceData,
    replays: _Reversals,
    switches: list[Switch],
    numbers: list[int],
    *,
    is_default: bool,
) -> Iterator[_Candidate]:
    """Yield a candidate for each of the switches with these numbers whose reversal helps."""
    has_likelier_rivals = is_default and len(numbers) < len(switches)
    helpful = {}
    for number in numbers:
        if confirmed := _reverse_latest(trace, replays, number):
            # A constant without which messages are never sent only sets the workload.
            sets_workload = any(trace.steps[n].received for n in confirmed.skipped)
            if not (sets_workload and has_likelier_rivals):
                helpful[number] = confirmed

    for number, confirmed in helpful.items():
        if len(helpful) > 1 and not switches[number].overruled:
            continue  # where any change of course helps, none stands out
        step = min(confirmed.alternative.start, trace.length)
        reversal = Reversal(step, switches[number], confirmed.alternative)
        may_claim = may_claim_certainty(trace, reversal)
        certainty = Certainty.UNKNOWN
        if may_claim or len(switches) > 1:
            certainty = replays.judge(number, confirmed)
        if may_claim and certainty is Certainty.CERTAIN:
            reversal = mark_certain(reversal)
        yield _Candidate(number, reversal, certainty, is_default, len(confirmed.skipped))


def _reverse_latest(trace: TraceData, replays: _Reversals, switch: int) -> Confirmation | None:
    """Return the run in which a switch is reversed as late as possible, and the violation is gone."""
    for step in replays.list_deciding(switch):
        if confirmed := replays.reverse(switch, step):
            # After a final tick, the spec may have made the decision before time passed.
            is_too_late = confirmed.alternative.start > trace.length and _ends_with_tick(trace)
            return None if is_too_late else confirmed
    return None


def _ends_with_tick(trace: TraceData) -> bool:
    assert trace.execution is not None
    return any(map(is_tick, trace.execution.steps[-1:]))


# ---------------------------------------------------------------- decisions
# Instruments a program, so that a replay can reverse one decision of the user's code at a time.
#
# A decision, or *switch*, is a condition on constants. Each becomes a call of the function `DECIDE`,
# which returns its last argument unless a replay redefines it.

_NUMBER = t.Int(0, 1 << 30)
_PARAMETERS = (("number", _NUMBER), ("copy", _NUMBER), ("value", t.BOOL))
_VALUE = x.Local("value", t.BOOL)
_CONNECTIVES = (Op.NOT, Op.AND, Op.OR)
_EXPRESSIONS = (x.Lit, x.Apply, x.Let, x.Cond, x.Fold, x.Call, x.Local, x.Global, x.Field, x.IsCase)


class _Operand(NamedTuple):
    """An operand that `and` or `or` joins to a switch.

    If it has this `value`, the switch decides. Without the switch, the condition would then have `result`.
    """

    operand: x.Expr
    value: bool
    result: bool


class _Context(NamedTuple):
    """Where an operand stands: in the `condition` of an `owner` such as an `if`, beside `others`."""

    condition: x.Expr
    owner: Node
    others: tuple[_Operand, ...] = ()
    #: Whether it is under an even number of negations.
    is_positive: bool = True


class _Site(NamedTuple):
    """An evaluation of a `copy` of a switch, with the `others` that it is joined to."""

    copy: int
    others: tuple[Computation, ...]
    elements: tuple[Argument, ...]


class Decisions:
    """An instrumented `program`, and its decisions by number.

    The copies of one piece of code, such as an inlined function, make the same decision. They may belong
    to different statements, so each also has a number of its own.
    """

    def __init__(self, program: Program, checked: Checked) -> None:
        values = dict(checked.constants)
        self._constants = defaultdict[Span, dict[str, x.Lit]](dict)
        for span, name in checked.constant_uses:
            self._constants[span][name] = values[name]
        self.all: list[Switch] = []
        self._copies: list[Switch] = []
        self._numbers: dict[tuple[Node, Span], int] = {}
        parts = {
            name: self._visit(getattr(program, name))
            for name in ("codes", "procs", "actions", "functions")
        }
        parts["functions"] += (x.Function(DECIDE, _PARAMETERS, t.BOOL, _VALUE),)
        self.program = replace(program, **parts)

    def _visit(self, node: Any, loop: s.For | None = None) -> Any:
        """Instrument any part of a program. `loop` is the one whose elements it selects."""
        if isinstance(node, tuple):
            items = tuple(self._visit(item, loop) for item in node)
            return node if all(map(operator.is_, items, node)) else items
        if not isinstance(node, Node) or isinstance(node, x.Lit | s.Assert):
            return node
        parts = {}
        for name in node._fields:
            part = getattr(node, name)
            if isinstance(part, _EXPRESSIONS) and part.type == t.BOOL:
                owner = loop if loop and name == "where" else node
                parts[name] = self._visit_condition(part, _Context(part, owner))
            elif isinstance(node, s.For) and isinstance(part, x.Fold):
                parts[name] = self._visit(part, node)
            else:
                parts[name] = self._visit(part, loop if name == "binders" else None)

        if all(part is getattr(node, name) for name, part in parts.items()):
            return node  # a copy would lack what lowering has cached on it
        return replace(node, **parts)

    def _visit_condition(self, part: x.Expr, context: _Context) -> x.Expr:
        """Instrument the constant operands in a part of a condition."""
        literals = list(x.find_all(part, x.Lit))
        uses_constant = any(map(self._find_constant, literals))
        is_fixed = uses_constant and not (x.free_names(part) or reads_state(part))
        if is_fixed and is_written(part.span) and isinstance(known := simplify(part), x.Lit):
            return self._instrument_operand(part, bool(known.value), context)
        if not (uses_constant and isinstance(part, x.Apply) and part.op in _CONNECTIVES):
            return self._visit(part)  # type: ignore[no-any-return]

        if part.op is Op.NOT:
            context = context._replace(is_positive=not context.is_positive)
        # With this value, an operand leaves the decision to the other.
        neutral = part.op is Op.AND
        result = neutral == context.is_positive
        operands = []
        for operand in part.args:
            siblings = [
                _Operand(other, neutral, result) for other in part.args if other is not operand
            ]
            inner = context._replace(others=(*context.others, *siblings))
            operands.append(self._visit_condition(operand, inner))
        return replace(part, args=tuple(operands))

    def _instrument_operand(self, operand: x.Expr, value: bool, context: _Context) -> x.Expr:
        """Make a switch of an operand with a fixed value, if constants of the spec decide that value."""
        constants = dict(filter(None, map(self._find_constant, _list_deciding(operand))))
        # A component's code has the place of its `use` or its handler, so it cannot be quoted.
        is_in_component = isinstance(find_expression(operand.span), ast.Ident | ast.Pattern)
        if not constants or is_in_component:
            return operand

        holds = value == context.is_positive
        overruled = [other for other in reversed(context.others) if other.result != holds]
        switch = Switch(
            operand,
            value,
            constants=tuple(constants.items()),
            condition=context.condition,
            owner=context.owner,
            holds=holds,
            overruled=tuple((other.operand, other.value) for other in overruled),
        )
        return self._mark(switch)

    def _find_constant(self, literal: x.Lit) -> tuple[str, str] | None:
        """Return the name and the value of the constant that a literal stands for, if any.

        The instances of an imported file share its code. Only its value then shows whose constant it is.
        """
        constants = list(self._constants.get(literal.span, {}).items())
        if len(constants) > 1:
            constants = [(name, known) for name, known in constants if known.value == literal.value]
        if not constants:
            return None
        name, known = constants[0]
        if len(constants) > 1:
            name = literal.span.text
        return name, show(known.type, known.value)

    def _mark(self, switch: Switch) -> x.Expr:
        """Number a copy of a switch, and return its operand inside a call of `DECIDE`."""
        operand = switch.operand
        number = self._numbers.setdefault((operand, operand.span), len(self.all))
        if number == len(self.all):
            self.all.append(switch)
        copy = len(self._copies)
        self._copies.append(switch)

        arguments = x.Lit(number, _NUMBER), x.Lit(copy, _NUMBER), operand
        return x.Call(DECIDE, arguments, t.BOOL).at(operand.span)

    def add_evaluation(
        self, reversal: Reversal, number: int, computations: Iterable[Computation]
    ) -> Reversal:
        """Return a reversal with the operands that its switch overrules where it first decides.

        If it decides in none of the computations, no operand is stated.
        """
        sites = (site for computation in computations for site in _list_sites(computation, number))
        site = next(sites, None)
        if site is None:
            return replace(reversal, switch=self._drop_ambiguous_owner(reversal.switch))

        switch = self._copies[site.copy]
        parts = [part for other in site.others for part in _split_connectives(other)]
        overruled = []
        for operand, value in switch.overruled:
            inputs = []
            for part in parts:
                if is_inside(part.span, operand.span) and not _states_value(part):
                    inputs += part.list_inputs()
            overruled.append(Overruled(operand.span, value, tuple(inputs)))
        return replace(reversal, switch=switch, overruled=tuple(overruled), elements=site.elements)

    def _drop_ambiguous_owner(self, switch: Switch) -> Switch:
        """Return a switch without its statement, if its copies belong to several statements."""
        operand = switch.operand
        copies = [copy for copy in self._copies if copy.operand.span == operand.span]
        if all(copy.owner.span == switch.owner.span for copy in copies):
            return switch
        return replace(switch, condition=operand, owner=operand, holds=switch.value)


def _list_deciding(e: x.Expr) -> Iterator[x.Lit]:
    """Yield the literals on which the value of a constant expression rests."""
    parts = list(x.children(e))
    match e, list(map(simplify, parts)):
        case x.Lit(), _:
            yield e
        case x.Apply(Op.AND | Op.OR | Op.IMPLIES as op), [x.Lit(left), x.Lit(right)]:
            left_suffices = left if op is Op.OR else not left
            right_suffices = not right if op is Op.AND else right
            if left_suffices or right_suffices:
                parts = list(compress(parts, (left_suffices, right_suffices)))
        case x.Cond(test, yes, no), [x.Lit(holds), _, _]:
            parts = [test, yes if holds else no]
    for part in parts:
        yield from _list_deciding(part)


def reverse_in(system: System, number: int) -> System:
    """Return an instrumented system in which one decision has the opposite value."""
    body = apply(Op.NE, _VALUE, x.equal(x.Local("number", _NUMBER), x.Lit(number, _NUMBER)))
    functions = (replace(f, body=body) if f.name == DECIDE else f for f in system.functions)
    return replace(system, functions=tuple(functions))


def _list_sites(
    computation: Computation, number: int, others: tuple[Computation, ...] = ()
) -> Iterator[_Site]:
    """Yield the places in a computation at which the switch with this number decides a condition.

    `others` are the operands that are joined to the computation by `and` or `or`.
    """
    match computation.expr:
        case x.Call(name, (x.Lit(decision), x.Lit(copy), _)) if (
            name == DECIDE and decision == number
        ):
            yield _Site(copy, others, computation.elements)
        case x.Apply(Op.AND | Op.OR as op):
            for part, other in permutations(computation.operands):
                leaves_result_open = other.value and other.is_true == (op is Op.AND)
                if leaves_result_open:
                    yield from _list_sites(part, number, (*others, other))
        case e if any(isinstance(part, x.Call) for part in x.walk(e)):
            kept = others if isinstance(e, x.Apply) and e.op is Op.NOT else ()
            for part in computation.list_evaluated():
                yield from _list_sites(part, number, kept)


def _states_value(condition: Computation) -> bool:
    """Is it a true comparison with a literal, whose code gives the value of its operand?"""
    match condition.expr:
        case x.Apply(Op.EQ | Op.NE as op, (_, x.Lit())):
            return condition.is_true == (op is Op.EQ)
    return False


def _split_connectives(condition: Computation) -> list[Computation]:
    """Return the conditions that the spec joins with `and`, `or` and `not`."""
    is_joined = isinstance(condition.syntax, ast.Binary) and condition.syntax.op in ("and", "or")
    is_operator = isinstance(condition.expr, x.Apply) and condition.expr.op in _CONNECTIVES
    if is_operator and (is_joined or isinstance(condition.syntax, ast.Negated | None)):
        return [part for operand in condition.operands for part in _split_connectives(operand)]
    return [condition]
