"""A symbolic machine that records which outcomes each comparison of the spec can have.

`--explain-pruning` lists the branches that the symbolic search never had to take. Example: after
`require amount <= 10`, the comparison `amount > 20` cannot be true, so that outcome is *pruned*.

A *site* is a comparison or a range check in the source. Each time that one is evaluated, the machine first
runs it aside, in a *trial*, to see which outcomes the constraints of the current path allow.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple, Protocol

from dsmc.backends.symbolic.expressions import Expressions
from dsmc.backends.symbolic.machine import SymbolicMachine, Test, Values
from dsmc.backends.symbolic.paths import (
    Condition,
    Explorer,
    Path,
    Pruner,
    UnsupportedError,
    linearise,
)
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.checker.details import PrunedSide
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import join_lines
from dsmc.frontend.syntax.trees import inside
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import own, prime_until_unused, written
from dsmc.ir.ops import Op, RangeError
from dsmc.ir.show import node_name, show
from dsmc.ir.system import Purpose, System, Variable
from dsmc.ir.total import fits
from dsmc.ir.types import Type, Value
from dsmc.smt.linear.constraints import Constraint, Linear, Relation, name_unknown, unpack_form
from dsmc.smt.linear.products import list_factors


class _Tally:
    """The evaluations of one site. The keys of the dictionaries are impossible outcomes."""

    def __init__(self) -> None:
        self.evaluations = 0
        self.possible: set[bool] = set()
        self.pruned = defaultdict[bool, Counter[Pruner]](Counter)
        self.examples: dict[bool, tuple[str, ...]] = {}


class ConditionLog:
    """The evaluations of one search, which may use several machines."""

    def __init__(self, job: Job) -> None:
        self.comparisons = find_comparisons(job)
        self.tallies = defaultdict[Site, _Tally](_Tally)

    def add_possible(self, other: ConditionLog) -> None:
        """Mark the outcomes that another search has seen as possible, without counting its evaluations.

        They are then no longer reported as impossible every time.
        """
        for site, tally in self.tallies.items():
            tally.possible |= other.tallies[site].possible

    def list_sides(self) -> tuple[PrunedSide, ...]:
        """Return each outcome of a comparison that was impossible at least once, in source order."""
        sides = []
        for site, tally in self.tallies.items():
            for outcome, counts in tally.pruned.items():
                side = PrunedSide(
                    span=site.span,
                    range=t.show(site.range) if site.range else "",
                    outcome=outcome,
                    by_z3=counts[Pruner.Z3],
                    by_intervals=counts[Pruner.INTERVALS],
                    evaluations=tally.evaluations,
                    every_time=outcome not in tally.possible,
                    example=tally.examples[outcome],
                )
                sides.append(side)
        sides.sort(key=lambda side: (side.span.source.name, side.span.start, side.outcome))
        return tuple(sides)


class _Trial(NamedTuple):
    """The outcomes that a site can have, the branches that were pruned in it, and the values it has read."""

    outcomes: set[bool]
    pruned: Counter[Pruner]
    operands: list[tuple[x.Expr, Value]]


class RecordingMachine(SymbolicMachine):
    """Takes the same steps as its base class, and enters each evaluation of a site in a log."""

    def __init__(self, log: ConditionLog, system: System, explorer: Explorer, narrow: int) -> None:
        self._log = log
        super().__init__(system, explorer, narrow)
        #: What the running trial has read. None outside a trial.
        self._operands: list[tuple[x.Expr, Value]] | None = None
        #: The state in which the running code began, and the variables that it may have changed since.
        self._state: Values = ()
        self._assigned: frozenset[str] = frozenset()

    def _make_expressions(self, observe: Callable[..., int]) -> Expressions:
        """Use a code generator that wraps each comparison in a call of `record`."""
        return RecordingExpressions(self, observe, self._log.comparisons, self)

    def list_steps(self, action: int, state: Values, condition: Condition) -> list[Path]:
        """List an action's steps as usual, but remember the state, for the names in the examples."""
        self._state = state
        self._assigned = s.assigned(self.system.actions[action].body)
        return super().list_steps(action, state, condition)

    def compile_test(self, expr: x.Expr) -> Test:
        """Compile a condition as usual, but let it remember the state in which it runs, for the examples."""
        test = super().compile_test(expr)

        def run(state: Values, condition: Condition, before: Values | None = None) -> list[Path]:
            self._state = state
            self._assigned = frozenset()
            return test(state, condition, before)

        return run

    def record(self, site: Site, code: Callable[[], Value]) -> Value:
        """Evaluate a comparison for the generated code, after logging which outcomes it can have here.

        Nothing is logged within a trial, or while the explorer repeats the start of a path that it has seen.
        """
        is_in_trial = self._operands is not None
        if not (is_in_trial or self.explorer.is_repeating):
            self._log_evaluation(site, code)
        return code()

    def note(self, operand: x.Expr, value: Value) -> Value:
        """Remember a value for the example of the site that is being tried."""
        if self._operands is not None:
            self._operands.append((operand, value))
        return value

    def _log_evaluation(self, site: Site, code: Callable[[], Value]) -> None:
        """Try a comparison under the current path's constraints, and log the outcomes that it can have.

        If one is impossible for the first time, also store an example: the constraints that exclude it.
        """
        trial = self._run_trial(site, code, self.explorer.condition.constraints)
        tally = self._log.tallies[site]
        tally.evaluations += 1
        tally.possible |= trial.outcomes
        if len(trial.outcomes) != 1 or not trial.pruned:
            return

        (impossible,) = {True, False} - trial.outcomes
        pruner = Pruner.Z3 if trial.pruned[Pruner.Z3] else Pruner.INTERVALS
        counts_by_pruner = tally.pruned[impossible]
        counts_by_pruner[pruner] += 1
        # An example that needed Z3 says more than a pair of bounds does.
        is_first_by_z3 = pruner is Pruner.Z3 and counts_by_pruner[pruner] == 1
        if is_first_by_z3 or impossible not in tally.examples:
            core = self._find_core(site, code, impossible)
            operands = name_operands(trial.operands, self.explorer.condition.fresh)
            tally.examples[impossible] = write_example(core, operands, self._name_context())

    def _run_trial(
        self, site: Site, code: Callable[[], Value], assumed: Sequence[Constraint]
    ) -> _Trial:
        """Find the outcomes that a comparison can have under the `assumed` constraints.

        It is explored aside, so the current path does not change.
        """
        condition = Condition(tuple(assumed), self.explorer.condition.fresh)
        operands = self._operands = []  # `note` fills this while the code runs
        paths, pruned = self.explorer.explore_aside(condition, lambda: site.judge(code()))
        self._operands = None

        outcomes: set[bool] = set()
        for path in paths:
            if isinstance(path.result, UnsupportedError):
                outcomes |= {True, False}  # neither has been excluded
            elif not isinstance(path.result, RangeError):
                outcomes.add(path.result)
        return _Trial(outcomes, pruned, operands)

    def _find_core(
        self, site: Site, code: Callable[[], Value], impossible: bool
    ) -> list[Constraint]:
        """Return a minimal subset of the current path's constraints that still makes an outcome impossible.

        Each constraint is dropped in turn, and stays out if the outcome is still excluded. The oldest are
        tried last, because the later ones often only repeat the condition.
        """
        core = list(dict.fromkeys(self.explorer.condition.constraints))
        for candidate in core[::-1]:
            others = [constraint for constraint in core if constraint != candidate]
            if impossible not in self._run_trial(site, code, others).outcomes:
                core = others
        return core

    def _name_context(self) -> Iterator[Named]:
        """Yield each integer among the step's choices and in the state, with its name in the spec.

        An example uses these for its unknowns. A variable that the step may have assigned is called `old(…)`.
        """
        for chosen in self.explorer.chosen:
            yield from name_integers(written(chosen.name), chosen.type, chosen.value)
        for variable, value in zip(self.system.variables, self._state, strict=False):
            is_stale = variable.name in self._assigned and variable.name not in self.system.channels
            for named in name_variable(variable, value):
                yield named._replace(name=f"old({named.name})") if is_stale else named


# ---------------------------------------------------------------- examples
# Writes constraints on unknowns in the names of a spec.
#
# The symbolic engine numbers its unknowns. If the operand `a` is unknown 0, the constraint `unknown 0 <= 9`
# is written `a <= 9`. An operand that is not a single unknown gets an equation, such as `held == a + 5`.

_SYMBOLS = {
    Relation.AT_MOST: "<=",
    Relation.AT_LEAST: ">=",
    Relation.EQUAL: "==",
    Relation.DIFFERENT: "!=",
}
#: The name of an unknown that nothing holds any more, such as an earlier choice or a quotient.
_UNNAMED = "k"


class Named(NamedTuple):
    """An integer, and what the spec calls it."""

    name: str
    value: Linear


def name_integers(name: str, of: Type, value: Value) -> Iterator[Named]:
    """Yield each integer in a value, with its path from the name of the whole.

    Example: a map `balance` gives `balance[Account.1]`, and a record `order` gives `order.cents`.
    """
    match of:
        case t.Int():
            yield Named(name, linearise(value))
        case t.Map(keys, inner):
            for key, part in zip(t.values(keys), value, strict=True):
                yield from name_integers(f"{name}[{show(keys, key)}]", inner, part)
        case t.Seq(inner) | t.Bag(inner):
            for index, part in enumerate(value):
                yield from name_integers(f"{name}[{index}]", inner, part)
        case t.Option(inner):
            for part in value[1:]:
                yield from name_integers(f"{name}?", inner, part)
        case t.Tuple() | t.Record() | t.Message():
            case, *parts = value
            _, fields = t.cases(of)[case]
            for (field, inner), part in zip(fields, parts, strict=True):
                yield from name_integers(f"{name}.{written(field)}", inner, part)


def name_variable(variable: Variable, value: Value) -> Iterator[Named]:
    """Yield each integer in a state variable."""
    if variable.purpose is Purpose.CHANNEL:
        yield from name_integers(written(variable.subject) or "network", variable.type, value)
    elif variable.owner and isinstance(variable.type, t.Map):
        for ordinal, part in enumerate(value):
            name = f"{node_name(variable.owner, ordinal)}.{written(variable.short_name)}"
            yield from name_integers(name, variable.type.value, part)
    else:
        yield from name_integers(written(variable.name), variable.type, value)


def name_operands(reads: Iterable[tuple[x.Expr, Value]], first_new_unknown: int) -> list[Named]:
    """Return the integers that a condition has read, each with its source text as its name.

    A name that has had several values, as under a quantifier, is left out. So is a value with an unknown from
    `first_new_unknown` on: the condition itself has introduced that, so it explains nothing.
    """
    values: dict[str, set[Linear]] = {}
    for operand, value in reads:
        for named in name_integers(_quote(operand), operand.type, value):
            values.setdefault(named.name, set()).add(named.value)

    operands = []
    for name, (value, *others) in values.items():
        if not others and all(unknown < first_new_unknown for unknown in unpack_form(value.form)):
            operands.append(Named(name, value))
    return operands


def _quote(operand: x.Expr) -> str:
    """Return the source text of an operand, as a name that can stand in an equation."""
    # The value that `held += a` reads has the span of that whole statement.
    name = re.sub(r" ?[-+*]=.*", "", join_lines(operand.span))
    is_old = any(isinstance(part, x.Global) and part.old for part in x.walk(operand))
    if is_old and "old(" not in name:
        return f"old({name})"
    return f"({name})" if " " in name else name


def write_example(
    core: Sequence[Constraint], operands: Sequence[Named], context: Iterable[Named]
) -> tuple[str, ...]:
    """Write out why a condition had only one outcome: its operands' values, and the `core` of constraints.

    Example: `("held == a + 5", "a <= 9")`. The `context` names the unknowns that no operand equals.
    """
    writer = _Writer(operands, context)
    lines = []
    for operand in operands:
        value = writer.write(operand.value)
        if value != operand.name:
            lines.append(f"{operand.name} == {value}")
    lines += map(writer.write_constraint, core)
    return tuple(lines)


class _Writer:
    """Calls each unknown after the first thing that equals it. Primes keep different things apart."""

    def __init__(self, operands: Sequence[Named], context: Iterable[Named]) -> None:
        self._context = list(context)
        self._taken = {operand.name for operand in operands}
        self._names: dict[Linear, str] = {}
        for operand in operands:
            self._names.setdefault(operand.value, operand.name)

    def _name(self, unknown: int) -> str:
        """Return the name of an unknown: that of an operand or variable which equals it, or else `k`."""
        value = name_unknown(unknown)
        if value not in self._names:
            holders = (named.name for named in self._context if named.value == value)
            self._names[value] = prime_until_unused(next(holders, _UNNAMED), self._taken)
            self._taken.add(self._names[value])
        return self._names[value]

    def write(self, value: Linear) -> str:
        """Return a linear expression as text, with the positive terms first, as in `2 * a + 5 - b`."""
        added: list[str] = []
        subtracted: list[str] = []
        for unknown, weight in value.form:
            product = " * ".join(map(self._name, list_factors(unknown)))
            if abs(weight) != 1:
                product = f"{abs(weight)} * {product}"
            (added if weight > 0 else subtracted).append(product)
        if value.offset:
            (added if value.offset > 0 else subtracted).append(str(abs(value.offset)))

        if added:
            return " - ".join([" + ".join(added), *subtracted])
        return f"-{' - '.join(subtracted)}" if subtracted else "0"

    def write_constraint(self, constraint: Constraint) -> str:
        """Return a constraint with its negative terms on the right: `a <= b`, not `a - b <= 0`."""
        left = Linear(tuple((unknown, weight) for unknown, weight in constraint.form if weight > 0))
        right = left.plus(constraint.difference, -1)
        return f"{self.write(left)} {_SYMBOLS[constraint.relation]} {self.write(right)}"


# ---------------------------------------------------------------- sites
# Finds the comparisons and range checks of a spec in its system, and generates code that reports them.
#
# The code for `balance >= a` normally just compares terms. Here it becomes
#
#     record(site, lambda: note(balance) >= note(a))
#
# so that the comparison can be tried on its own before the step goes on. The syntax tree says what one
# comparison is, because the type checker expands some into several: `a in 1..9`, or the order of two tuples.

_COMPARISONS = ("<", "<=", ">", ">=", "==", "!=", "in", "not in")


class Site(NamedTuple):
    """A comparison in the spec, or a value that must lie in a `range`. Lowering may have copied it."""

    span: Span
    range: t.Int | None = None
    #: For `not in`, the recorded code is that of `in`.
    is_negated: bool = False

    def judge(self, value: Value) -> bool:
        """Return the outcome in the spec: whether the value is in range, or the comparison is true."""
        if self.range:
            return bool(self.range.low <= value <= self.range.high)
        return bool(value) != self.is_negated


def find_comparisons(job: Job) -> dict[Span, Site]:
    """Return the comparisons in the user's files, by their places."""
    sites = {}
    for parsed in job.all_files:
        if is_prelude(parsed.source):
            continue
        for node in inside(parsed.file):
            if isinstance(node, ast.Binary) and node.op in _COMPARISONS:
                sites[node.span] = Site(node.span, is_negated=node.op == "not in")
    return sites


def is_connective(e: x.Expr) -> bool:
    """Return whether it is a `not` or a written `and`, which have the span of their last operand."""
    is_negation = isinstance(e, x.Apply) and e.op is Op.NOT
    return is_negation or len(x.list_written_conjuncts(e)) > 1


class Recorder(Protocol):
    """What the generated code calls."""

    def record(self, site: Site, code: Callable[[], Value]) -> Value:
        """Return the value of a site's code."""

    def note(self, operand: x.Expr, value: Value) -> Value:
        """Return a value that a site has read."""


class RecordingExpressions(Expressions):
    """Writes the expressions of a machine with calls of a recorder."""

    def __init__(
        self,
        machine: SymbolicMachine,
        observe: Callable[..., int],
        comparisons: Mapping[Span, Site],
        recorder: Recorder,
    ) -> None:
        super().__init__(machine.system, machine.flow.termless, machine.few, observe)
        self._comparisons = comparisons
        self._recorder = recorder
        #: The places of the sites whose code is being written, and whether that of an operand is.
        self._enclosing: list[Span] = []
        self._is_in_operand = False

    def write(self, e: x.Expr) -> str:
        """Return the Python code of an expression, in which comparisons and range checks are recorded."""
        match e:
            case x.Apply(Op.AND) if is_connective(e):
                return f"({' and '.join(map(self.write, x.list_written_conjuncts(e)))})"
            case x.Apply() if is_connective(e):
                return super().write(e)
            case x.Convert(value, t.Int() as target) if not fits(value.type, target):
                return self._write_range_check(e, target)
            case x.Local() | x.Global() | x.Field() | x.Apply(Op.GET | Op.AT):
                return self._write_operand(e)

        site = self._comparisons.get(e.span)
        # A site that is being written already must not be wrapped again.
        if site and e.type == t.BOOL and e.span not in self._enclosing:
            return self._write_site(site, e)
        return super().write(e)

    def _write_site(self, site: Site, e: x.Expr) -> str:
        """Return the code `record(site, lambda: …)`, which lets the recorder try an expression first."""
        self._enclosing.append(site.span)
        code = self.write(e)
        self._enclosing.pop()
        return self.call(self._recorder.record, self.refer(site), f"lambda: {code}")

    def _write_range_check(self, e: x.Convert, target: t.Int) -> str:
        """Return the code of a conversion to a narrower range, which records if the value may not fit."""
        if not e.span.text or is_prelude(e.span.source):
            return super().write(e)
        # The code is `(lambda checked: convert(checked))(record(site, …))`, so the site yields the value
        # before its conversion can fail.
        checked = x.Local(own("checked"), e.of.type)
        conversion = super().write(replace(e, of=checked))
        value = self._write_site(Site(e.span, target), e.of)
        return f"(lambda {super().write(checked)}: {conversion})({value})"

    def _write_operand(self, e: x.Expr) -> str:
        """Return the code that reads a variable. In a comparison, it also reports the value.

        Only the outermost read does, so `balance[a]` is reported, and not `balance` or `a`.
        """
        if self._is_in_operand or not (self._enclosing and e.span.text):
            return super().write(e)
        self._is_in_operand = True
        code = super().write(e)
        self._is_in_operand = False
        return self.call(self._recorder.note, self.refer(e), code)
