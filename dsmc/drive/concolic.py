"""Executes a concrete run again with unknowns for its wide choices, and lists the comparisons in it.

This is concolic execution (Godefroid, Klarlund, Sen: DART, PLDI 2005). Each unknown also has its value in
the run, which decides every branch, so no solver is needed here.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import compress, count
from operator import is_not
from typing import Any, NamedTuple

from dsmc.backends.python.events import CHOICE
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.backends.symbolic.choosing import Chooser
from dsmc.backends.symbolic.expressions import Expressions
from dsmc.backends.symbolic.flow import Flow
from dsmc.backends.symbolic.operations import list_part_types, sort_bags
from dsmc.backends.symbolic.paths import (
    BlockedError,
    Condition,
    Explorer,
    Number,
    Term,
    linearise,
    map_terms,
)
from dsmc.backends.symbolic.statements import Code, Compiler
from dsmc.backends.symbolic.tokens import Reported
from dsmc.base.frozen import replace
from dsmc.drive.cues import ChosenValue, Cue, make_cue, make_start_cue
from dsmc.drive.steps import EITHER
from dsmc.engine.machine import State
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.history import UNDECIDED
from dsmc.ir.names import written
from dsmc.ir.ops import Op
from dsmc.ir.system import Action, System
from dsmc.ir.width import NARROW, has_wide_integer
from dsmc.smt.linear.constraints import Constraint, Linear, Relation, constrain
from dsmc.smt.linear.solver import LinearSolver

#: The operators whose result changes abruptly at some value of an operand.
_COMPARING = {Op.LT, Op.LE, Op.GT, Op.GE, Op.EQ, Op.NE, Op.IN, Op.CONTAINS, Op.BAG_HAS}
_COMPARING |= {Op.LEAST, Op.GREATEST, Op.DIV, Op.MOD}
#: An operator on collections compares many integers. Those from this position on count as one.
_LAST_POSITION = 3


class Site(NamedTuple):
    """The number of an operator in the spec, and the position of a comparison among those it makes."""

    operator: int
    position: int


class Prefix(NamedTuple):
    """The beginning of a run, up to some point in a step. The values in its `cues` contain terms."""

    cues: Sequence[Cue]
    condition: Condition
    #: The value of each unknown in the run.
    values: Sequence[int]


class Comparison(NamedTuple):
    """A comparison of `difference` with zero. The run satisfies `outcome`.

    A division has no outcome. Its differences are zero where it is sensitive to errors in rounding.
    """

    site: Site
    difference: Linear
    outcome: Constraint | None
    before: Prefix
    is_true: bool = False

    @property
    def is_division(self) -> bool:
        """Whether it stands for the rounding of a division."""
        return self.outcome is None


class TracedComparisons(NamedTuple):
    """The comparisons in one step, and the run up to the end of that step if it is taken."""

    comparisons: Sequence[Comparison]
    after: Prefix | None


def make_concrete(of: t.Type, value: t.Value, values: Sequence[int]) -> t.Value:
    """Return a value without terms, given the value of each unknown."""
    return sort_bags(of, map_terms(value, lambda term: term.linear.evaluate(values)))


class _MatchedError(Exception):
    """The current path is that of the concrete step, so the others need not be explored."""


class _GuidedExplorer(Explorer):
    """Follows the values of one concrete step, and records its comparisons and decisions."""

    def __init__(self, solver: LinearSolver) -> None:
        super().__init__(solver)
        self.begin_path(Prefix((), Condition(), ()), Cue(None, (), ()))

    def begin_path(self, start: Prefix, guide: Cue) -> None:
        """Prepare to execute the step that `guide` describes, after the steps of `start`."""
        self._start = start
        self._guide = guide
        self._parameter_count = len(guide.action.params) if guide.action else 0
        #: The concrete value of each unknown.
        self.values = tuple(start.values)
        self.comparisons: list[Comparison] = []
        #: The arguments of the step, and then its choices so far.
        self._decisions: list[ChosenValue] = []
        #: The site of the next comparison, or None outside the comparing operators.
        self._site: Site | None = None
        #: The guide's value for the current choice, and its wide integers that have no unknown yet.
        self._expected: ChosenValue | None = None
        self._integers: Iterator[int] = iter(())

    def copy_prefix(self) -> Prefix:
        """Return the run up to the current point of the step."""
        arguments = self._decisions[: self._parameter_count]
        choices = self._decisions[self._parameter_count :]
        cue = self._guide._replace(arguments=arguments, choices=choices)
        return Prefix((*self._start.cues, cue), self.condition, self.values)

    # ------------------------------------------------------------ called by generated code

    def enter(self, operator: int, evaluate: Callable[[], Any]) -> Any:
        """Evaluate the operator with a number, and attribute the comparisons to it."""
        outer = self._site
        self._site = Site(operator, position=0)
        result = evaluate()
        self._site = outer
        return result

    def expect(self, name: str) -> None:
        """Look up the value that the next choice of a name has in the concrete step."""
        namesakes = [decision for decision in self._guide.decisions if decision.name == name]
        already_made = sum(decision.name == name for decision in self._decisions)
        if already_made < len(namesakes):
            self._expected = namesakes[already_made]
            self._integers = _list_integers(self._expected.type, self._expected.value)
        else:
            self._expected = None
            self._integers = iter(())

    def confirm(self, name: str, value: t.Value, of: t.Type) -> None:
        """Record a choice, or leave the path if it does not have the expected value."""
        if self._expected and make_concrete(of, value, self.values) != self._expected.value:
            raise BlockedError
        is_parameter = len(self._decisions) < self._parameter_count
        if self._expected or is_parameter:
            self._decisions.append(ChosenValue(name, value, of))

    # ------------------------------------------------------------ see `Explorer`

    def decide(
        self, left: Linear, relation: Relation, right: Linear | int, margin: int = 0
    ) -> bool:
        """Decide a comparison by the concrete values, and add its outcome to the path condition."""
        if isinstance(right, int):
            right = _make_constant(right)
        difference = left.plus(right, -1)
        concrete = _make_constant(self._evaluate(difference) + margin)
        is_true = bool(constrain(concrete, relation))

        constraint = constrain(difference.plus(_make_constant(margin)), relation)
        if isinstance(constraint, Constraint):  # otherwise no unknown can change the outcome
            outcome = constraint if is_true else constraint.negate()
            self._record(difference, outcome, is_true=is_true)
            self.condition = self.condition.extend(outcome)
        return is_true

    def choose_between(self, low: Number, high: Number) -> Term:
        """Return a new unknown. Its concrete value is that of the guide, or else the lowest."""
        least = self._evaluate(linearise(low))
        most = self._evaluate(linearise(high))
        value = next(self._integers, least)
        if not least <= value <= most:
            raise BlockedError
        self.values += (value,)
        return super().choose_between(low, high)

    def divide(self, dividend: Number, divisor: Number) -> Term:
        """Return the quotient, and record the remainders at which an error in rounding would show."""
        quotient = super().divide(dividend, divisor)
        numerator = linearise(dividend)
        denominator = linearise(divisor)
        is_new_unknown = len(self.values) < self.condition.fresh
        if is_new_unknown:
            self.values += (self._evaluate(numerator) // self._evaluate(denominator),)

        remainder = numerator.plus(quotient.linear.multiply(denominator), -1)
        zero_if_greatest = remainder.plus(_make_constant(1)).plus(denominator, -1)
        zero_if_halfway = remainder.times(2).plus(denominator, -1)
        for difference in (remainder, zero_if_greatest, zero_if_halfway):
            self._record(difference, outcome=None)
        return quotient

    def list_values(self, term: Term) -> list[int]:
        return [self._evaluate(term.linear)]

    def _evaluate(self, linear: Linear) -> int:
        return linear.evaluate(self.values)

    def _record(
        self, difference: Linear, outcome: Constraint | None, *, is_true: bool = False
    ) -> None:
        """Record a comparison, if one of the spec's comparing operators makes it."""
        site = self._site
        if site is None:
            return
        self.comparisons.append(Comparison(site, difference, outcome, self.copy_prefix(), is_true))
        self._site = site._replace(position=min(site.position + 1, _LAST_POSITION))


class _NumberedExpressions(Expressions):
    """Tells the explorer which operator makes each comparison."""

    def __init__(self, system: System, explorer: _GuidedExplorer) -> None:
        super().__init__(system, Flow(system, NARROW, 1).termless, 1, lambda *_: UNDECIDED)
        self._enter = explorer.enter
        self._numbers = count()

    def write(self, e: x.Expr) -> str:
        """Return the code of an expression. That of a comparing operator runs inside `enter`."""
        code = super().write(e)
        if not self._is_comparing(e):
            return code
        number = next(self._numbers)
        return self.call(self._enter, str(number), f"lambda: {code}")

    def _is_comparing(self, e: x.Expr) -> bool:
        match e:
            case x.Apply(op, args) if op in _COMPARING:
                return any(has_wide_integer(arg.type, self.narrow) for arg in args)
            case x.Fold(quantifier):
                return quantifier in (x.Quantifier.MIN, x.Quantifier.MAX)
        return False


class _GuidedCompiler(Compiler):
    """Lets the explorer check each choice, and evaluates the fields of events, which may compare too."""

    def __init__(self, system: System, explorer: _GuidedExplorer, reported: Reported) -> None:
        self._expect = explorer.expect
        self._confirm = explorer.confirm
        expressions = _NumberedExpressions(system, explorer)
        super().__init__(system, expressions, Chooser(explorer, NARROW), reported)

    def _statement(self, statement: s.Statement) -> Iterator[str]:
        match statement:
            case s.Pick(name, of, _, where):
                # Reject other values before the condition is evaluated, and makes comparisons.
                choose = super()._statement(replace(statement, where=x.TRUE))
                yield from self._check(written(name), choose, x.Local(name, of))
                yield from super()._statement(s.Require(where))
            case s.Mark(kind, (branch,), text) if (kind, text) == (CHOICE, EITHER):
                yield from self._check(EITHER, iter(()), branch)
            case s.Mark(s.EMIT, args):
                yield f"[{', '.join(map(self._e.write, args))}]"
            case _:
                yield from super()._statement(statement)

    def _check(self, name: str, choose: Iterator[str], value: x.Expr) -> Iterator[str]:
        """Yield the lines that `choose` a value, between calls of `expect` and `confirm`."""
        e = self._e
        yield e.call(self._expect, e.refer(name))
        yield from choose
        yield e.call(self._confirm, e.refer(name), e.write(value), e.refer(value.type))


class ConcolicTracer:
    """Lists the comparisons in runs of one machine."""

    def __init__(self, machine: PythonMachine, solver: LinearSolver) -> None:
        system = machine.system
        reported = Reported(system, (), NARROW)
        self._machine = machine
        self._explorer = _GuidedExplorer(solver)
        self._compiler = _GuidedCompiler(system, self._explorer, reported)
        self._codes: dict[str, Code] = {}
        self._init = self._compiler.compile_init()
        self._reported = reported.values

        observers = {observer.variable for observer in system.observers}
        #: By position, the variables in which a symbolic step must agree with the concrete one.
        self._compared_types = {
            position: variable.type
            for position, variable in enumerate(system.variables)
            if variable.name not in observers
        }
        self._names = [variable.name for variable in system.variables]

        #: The run so far, and its last state with terms and without them.
        self._prefix = Prefix((), Condition(), ())
        self._state: Sequence[t.Value] = ()
        self._concrete: Sequence[t.Value] = ()

    def start(self, first: State) -> TracedComparisons:
        """Begin a run."""
        defaults = (t.default(variable.type) for variable in self._machine.system.variables)
        self._prefix = Prefix((), Condition(), ())
        self._state = (*defaults, self._reported)
        self._concrete = self._state
        return self._follow(self._init, make_start_cue(self._machine.starts[first]), first)

    def take(self, step: TracedStep) -> TracedComparisons:
        """Continue the run with its next step."""
        return self._follow(self._compile(step.action), make_cue(step), step.target)

    def attempt(self, actions: Collection[Action]) -> TracedComparisons:
        """Return the comparisons that some actions would make now, such as those of false guards."""
        explorer = self._explorer
        comparisons: list[Comparison] = []

        def run(action: Action) -> None:
            explorer.begin_path(self._prefix, Cue(action, (), ()))
            try:
                self._compile(action)(self._state)
            finally:  # a false guard ends the path with an exception
                comparisons.extend(explorer.comparisons)

        for action in actions:
            explorer.explore(self._prefix.condition, run, action)
        return TracedComparisons(comparisons, after=None)

    def _compile(self, action: Action) -> Code:
        if action.name not in self._codes:
            self._codes[action.name] = self._compiler.compile_action(action)
        return self._codes[action.name]

    def _follow(self, code: Code, cue: Cue, target: State) -> TracedComparisons:
        """Execute a step symbolically, along the path that leads to its concrete `target`."""
        explorer = self._explorer
        target_values = self._machine.decode(target)
        concrete = [target_values[name] for name in self._names]
        changed = _find_changes(self._concrete, concrete)
        self._concrete = concrete

        def try_path() -> None:
            explorer.begin_path(self._prefix, cue)
            result = code(self._state)
            if not result:
                return
            successor = result[0]
            if self._matches_concrete(successor, changed | _find_changes(self._state, successor)):
                self._prefix = explorer.copy_prefix()
                self._state = successor
                raise _MatchedError

        try:
            explorer.explore(self._prefix.condition, try_path)
        except _MatchedError:
            return TracedComparisons(explorer.comparisons, self._prefix)

        # The symbolic engine cannot execute the step, so the run goes on from its concrete result.
        self._prefix = self._prefix._replace(cues=(*self._prefix.cues, cue))
        self._state = (*concrete, self._reported)
        return TracedComparisons((), self._prefix)

    def _matches_concrete(self, state: Sequence[t.Value], positions: set[int]) -> bool:
        """Do the variables at some positions of a symbolic state evaluate to their concrete values?"""
        for position in positions & self._compared_types.keys():
            of = self._compared_types[position]
            value = make_concrete(of, state[position], self._explorer.values)
            if value != self._concrete[position]:
                return False
        return True


def _make_constant(value: int) -> Linear:
    return Linear((), value)


def _find_changes(old: Sequence[t.Value], new: Sequence[t.Value]) -> set[int]:
    """Return the positions at which two states may differ."""
    return set(compress(count(), map(is_not, old, new)))


def _list_integers(of: t.Type, value: t.Value) -> Iterator[int]:
    """Yield the wide integers in a value, in the order in which the `Chooser` makes unknowns for them."""
    if not has_wide_integer(of):
        return
    if isinstance(of, t.Int):
        yield value
    else:
        for part_type, part in zip(list_part_types(of, value), value, strict=True):
            yield from _list_integers(part_type, part)
