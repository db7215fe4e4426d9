"""Finds a clock that is read after it has stopped at its upper bound, while time went on.

Example: with `clock now: 0..5`, a thread that sleeps for ten ticks measures only five. So it never takes
the branch `if now - began > 7`, and a property may hold for that reason alone.

The search runs on the system with one more step, which records that the clock has *fallen behind*: it is at
its bound, and no step holds time back. It looks for a later state in which something may read the clock (see
`clock_reads`). If there is none, a clock without a bound would give the same verdicts.

A spec that tests for the bound itself, as in `while now < END`, is not reported.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.checker.review.hazards.enabled import compile_facts, inline_guard, quantify
from dsmc.checker.review.hazards.sample import Sample, is_true
from dsmc.checker.review.hazards.searches import Searches
from dsmc.checker.review.hazards.timelock import list_ticks
from dsmc.frontend.compile import unchosen
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, of_property, variables_in
from dsmc.ir.build import assign, conj, disj, exists, internal, read
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Clock
from dsmc.ir.total import total
from dsmc.ir.width import is_wide_domain

_IS_BEHIND = internal(own("is_behind"), t.BOOL)


def find_stopped_clocks(
    system: y.System, clocks: Sequence[Clock], searches: Searches
) -> Iterator[Diagnostic]:
    """Report each clock that stops while other clocks or timers go on, and that may be read afterwards."""
    tick = _find_common_tick(system)
    if tick is None:
        return
    advanced = s.assigned(tick.body)

    for clock in clocks:
        stopped_by_then = {other.variable for other in clocks if other.type.high <= clock.type.high}
        may_stop_first = clock.variable in advanced and not advanced <= stopped_by_then
        if not may_stop_first or _tests_bound(_list_spec_expressions(system), clock):
            continue
        if build_read_condition(system, clock) == x.FALSE:
            continue

        doubt = _describe(clock, system.variable(clock.variable).short_name)
        occurs = partial(_occurs, system, doubt, searches)
        stops_first = occurs(partial(_build_tick_at_bound, clock))
        if stops_first and occurs(partial(_build_late_read, clock), partial(_record_lag, clock)):
            yield doubt


def _occurs(
    system: y.System,
    doubt: Diagnostic,
    searches: Searches,
    build_condition: Callable[[y.System], x.Expr],
    extend: Callable[[y.System], y.System] = lambda system: system,
) -> bool:
    """Return whether a sample, or else a search, finds a state that satisfies a condition."""
    sample = Sample(extend(system))
    facts = compile_facts(sample.machine, [build_condition(system)])
    if any(is_true(facts(state), 0) for state in sample):
        return True
    if sample.complete:
        return False
    return bool(searches.confirm_situation(doubt, unchosen(searches.job), build_condition, extend))


def _find_common_tick(system: y.System) -> y.Action | None:
    return next((tick for tick in list_ticks(system) if not tick.params), None)


def _build_at_bound(clock: Clock, system: y.System) -> x.Expr:
    """Build the condition that the clock of some node is at its upper bound."""
    node = x.Local(own("node"), clock.role)
    now = read(system.variable(clock.variable), node)
    return exists(node, x.whole(clock.role), x.equal(now, x.number(clock.type.high)))


def _build_tick_at_bound(clock: Clock, system: y.System) -> x.Expr:
    """Build the condition that a timer or another clock can go on, although a clock is at its bound."""
    tick = _find_common_tick(system)
    assert tick is not None
    return conj(_build_at_bound(clock, system), system.within, tick.guard)


def _build_late_read(clock: Clock, system: y.System) -> x.Expr:
    return conj(read(_IS_BEHIND), build_read_condition(system, clock))


def _record_lag(clock: Clock, system: y.System) -> y.System:
    """Add a step that marks the clock as behind, wherever only its bound may keep it from ticking.

    The ticks stay as they are, so that the engines can still pass a long wait in one step.
    """
    could_tick = []
    for tick in list_ticks(system):
        if clock.variable in s.assigned(tick.body):
            waits = (part for part in x.conjuncts(tick.guard) if not _tests_bound([part], clock))
            could_tick.append(quantify(tick.params, conj(*waits)))

    name = own("fall_behind")
    fall_behind = y.Action(
        name,
        params=(),
        names=(),
        guard=conj(_build_at_bound(clock, system), disj(*could_tick)),
        body=(assign(_IS_BEHIND, x.TRUE),),
        fairness=y.Fairness.NONE,
        origin=y.Origin(y.Kind.REQUEST, name),
    )
    return replace(
        system,
        variables=(*system.variables, _IS_BEHIND),
        actions=y.order_actions((*system.actions, fall_behind)),
    )


def _list_spec_expressions(system: y.System) -> list[x.Expr]:
    """Return the expressions of the properties, and of the steps other than ticks."""
    expressions = [e for prop in system.properties for e in of_property(prop)]
    for action in list_steps(system):
        expressions += (*head_of(action), *s.all_exprs(action.body))
    return expressions


def _tests_bound(expressions: Iterable[x.Expr], clock: Clock) -> bool:
    """Return whether one of some expressions compares a clock with its upper bound."""
    parts = (part for e in expressions for part in x.walk(e))
    return any(find_threshold(part, clock) == clock.type.high for part in parts)


def _describe(clock: Clock, name: str) -> Diagnostic:
    bound = clock.type.high
    return Diagnostic(
        "D855",
        f"the clock `{name}` stops at {bound} while time goes on",
        clock.span,
        "a property may hold only because this clock never shows a later time",
        f"raise the bound, measure with a `timer`, or end the work with a test of `{name} < {bound}`",
    )


# ---------------------------------------------------------------- clock reads
# Builds the condition under which a spec may read a clock in a state.
#
# Example: `timeout give_up when waiting and now - began > 7` reads `now` only while `waiting` is true. So
# does `invariant timely { waiting implies now - began <= 7 }`.
#
# If the condition is false, the clock could show any later time, and the same steps would have the same
# effects, and the properties the same values. So every mention of the clock counts as a read, except:
#
# 1. in a step whose guard or parameters rule it out for a reason other than the clock (`_read_in_action`);
# 2. in a branch of an `if` that the state before the step rules out (`_read_in_block`);
# 3. in an operand of `and`, `or`, `implies` or `if` that another operand makes irrelevant (`_read_in`);
# 4. in a comparison with a constant that the clock has passed before it stops (`find_threshold`);
# 5. in a tick, which only tests the bound and the guards of the steps for which time waits.
#
# A reason counts only if it can be evaluated in the state: see `_is_known`.

#: Each comparison, with the one that has its operands swapped.
_MIRRORED = {Op.EQ: Op.EQ, Op.NE: Op.NE, Op.LT: Op.GT, Op.GT: Op.LT, Op.LE: Op.GE, Op.GE: Op.LE}
#: These operators have a value for all operands, however large.
_ALWAYS_DEFINED = {*_MIRRORED, Op.ADD, Op.SUB, Op.MUL, Op.NOT, Op.AND, Op.OR, Op.IMPLIES}
#: The properties that are about one state. Others relate several, or are not evaluated in every state.
_OF_ONE_STATE = (y.Invariant, y.Reachable, y.Quiescent)


def build_read_condition(system: y.System, clock: Clock) -> x.Expr:
    """Return a condition that is true in each state in which it may matter that a clock has stopped."""
    return _ClockReads(system, clock).build()


def find_threshold(e: x.Expr, clock: Clock) -> int | None:
    """If an expression compares a clock with a constant, return the time at which its value changes.

    Example: 5 for `now < 5` and `now == 5`, but 6 for `now <= 5`.
    """
    if not (isinstance(e, x.Apply) and e.op in _MIRRORED):
        return None
    operator = e.op
    left, right = e.args
    if isinstance(left, x.Lit):
        operator, left, right = _MIRRORED[operator], right, left
    match left, right:
        case x.Apply(Op.GET, (x.Global(clock.variable), _)), x.Lit(int(constant)):
            return constant + 1 if operator in (Op.LE, Op.GT) else constant
    return None


def list_steps(system: y.System) -> list[y.Action]:
    """Return the actions other than ticks, including faults and the steps of components."""
    return [action for action in system.actions if action.origin.construct is not y.Construct.TICK]


class _ClockReads:
    """Each `_read_in…` method returns the condition under which some code may read the clock.

    `unknown` are the variables and local names whose values that condition cannot see.
    """

    def __init__(self, system: y.System, clock: Clock) -> None:
        self._system = system
        self._clock = clock

    def build(self) -> x.Expr:
        """See `build_read_condition`."""
        unknown = frozenset({self._clock.variable})
        reads = [self._read_in(self._system.within, unknown)]
        reads += (self._read_in_action(action, unknown) for action in list_steps(self._system))
        for prop in self._system.properties:
            if isinstance(prop, _OF_ONE_STATE):
                reads.append(self._read_in(prop.expr, unknown))
            else:
                reads.append(self._read_anywhere(of_property(prop)))
        return _any(reads)

    def _read_in_action(self, action: y.Action, unknown: frozenset[str]) -> x.Expr:
        if not self._mentions([*head_of(action), *s.all_exprs(action.body)]):
            return x.FALSE

        *before_guard, _ = head_of(action)
        if self._mentions(before_guard) and not all(map(self._has_value_at_any_time, before_guard)):
            return x.TRUE

        params, unknown = self._select_known(action.params, unknown)
        guard = inline_guard(action)
        in_head = self._read_anywhere(head_of(action))
        in_body = self._read_in_block(action.body, unknown.union(name for name, _ in action.names))
        reads = self._require(x.conjuncts(guard), _any([in_head, in_body]), unknown)
        return _quantify(params, reads)

    def _read_in_block(self, block: s.Block, unknown: frozenset[str]) -> x.Expr:
        reads = []
        for statement in block:
            if isinstance(statement, s.If):
                condition = statement.condition
                in_then = self._read_in_block(statement.then, unknown)
                in_else = self._read_in_block(statement.orelse, unknown)
                reads.append(self._read_in_branches(condition, in_then, in_else, unknown))
            else:
                reads.append(self._read_anywhere(s.all_exprs((statement,))))

            # The later statements do not see these as they were before the step.
            unknown |= s.assigned((statement,))
            unknown |= {name for inner in s.walk((statement,)) for name in s.binds(inner)}
        return _any(reads)

    def _read_in(self, e: x.Expr, unknown: frozenset[str]) -> x.Expr:
        if not self._mentions([e]):
            return x.FALSE

        def read_in(part: x.Expr) -> x.Expr:
            return self._read_in(part, unknown)

        match e:
            case x.Apply(Op.NOT, (operand,)):
                return read_in(operand)
            case x.Apply(Op.AND, operands):
                return self._require(operands, _any(map(read_in, operands)), unknown)
            case x.Apply(Op.OR, operands):
                are_false = [x.negation(operand) for operand in operands]
                return self._require(are_false, _any(map(read_in, operands)), unknown)
            case x.Apply(Op.IMPLIES, (premise, conclusion)):
                in_either = _any([read_in(premise), read_in(conclusion)])
                return self._require([premise], in_either, unknown)
            case x.Cond(condition, yes, no):
                return self._read_in_branches(condition, read_in(yes), read_in(no), unknown)
            case x.Fold(x.Quantifier.FORALL | x.Quantifier.EXISTS, binders, body):
                return self._read_in_quantifier(binders, body, unknown)
        return self._read_anywhere([e])

    def _read_in_quantifier(
        self, binders: Sequence[x.Binder], body: x.Expr, unknown: frozenset[str]
    ) -> x.Expr:
        if self._mentions(part for binder in binders for part in (binder.domain, binder.where)):
            return x.TRUE
        known, unknown = self._select_known(binders, unknown)
        filters = [binder.where for binder in binders]
        return _quantify(known, self._require(filters, self._read_in(body, unknown), unknown))

    def _read_in_branches(
        self, condition: x.Expr, in_then: x.Expr, in_else: x.Expr, unknown: frozenset[str]
    ) -> x.Expr:
        return _any(
            [
                self._read_in(condition, unknown),
                self._require([condition], in_then, unknown),
                self._require([x.negation(condition)], in_else, unknown),
            ]
        )

    def _read_anywhere(self, expressions: Iterable[x.Expr]) -> x.Expr:
        """Take each mention for a read, whatever the state."""
        return x.TRUE if self._mentions(expressions) else x.FALSE

    def _mentions(self, expressions: Iterable[x.Expr]) -> bool:
        """Return whether some expressions may notice the stop. A function of a system reads no variable."""
        waiting = list(expressions)
        while waiting:
            e = waiting.pop()
            if isinstance(e, x.Global) and e.name == self._clock.variable:
                return True

            threshold = find_threshold(e, self._clock)
            if threshold is not None and threshold < self._clock.type.high:
                # Only the node whose clock it is may still depend on the time.
                waiting += (side.args[1] for side in x.children(e) if isinstance(side, x.Apply))
            else:
                waiting += x.children(e)
        return False

    def _require(self, needs: Iterable[x.Expr], reads: x.Expr, unknown: frozenset[str]) -> x.Expr:
        """Restrict some `reads` to the states that meet the known ones among their `needs`.

        These are evaluated in order. A test that may fail at a later time, such as `slot[now]`, does so
        whatever the tests after it say.
        """
        if reads == x.FALSE:
            return x.FALSE
        known = []
        follows_read = False
        for part in (part for need in needs for part in x.conjuncts(need)):
            follows_read = follows_read or self._mentions([part])
            if follows_read and not self._has_value_at_any_time(part):
                break
            if self._is_known(part, unknown):
                known.append(part)
        return conj(*known, reads)

    def _has_value_at_any_time(self, e: x.Expr) -> bool:
        """Return whether an expression has a value in every state, even with a clock beyond its bound."""
        match e:
            case x.Apply(Op.GET, (x.Global(self._clock.variable), node)):
                return self._has_value_at_any_time(node)
            case x.Apply(operator, operands) if operator in _ALWAYS_DEFINED:
                return all(map(self._has_value_at_any_time, operands))
            case _:
                return not self._mentions([e]) and total(e, self._system.functions_by_name)

    def _select_known(
        self, binders: Iterable[y.Param | x.Binder], unknown: frozenset[str]
    ) -> tuple[list[y.Param | x.Binder], frozenset[str]]:
        """Return the names whose values can be enumerated, and add the others to the unknown ones."""
        known = []
        for binder in binders:
            if self._is_known(binder.domain, unknown) and not is_wide_domain(binder.domain):
                known.append(binder)
            else:
                unknown |= {binder.name}
        return known, unknown

    def _is_known(self, e: x.Expr, unknown: frozenset[str]) -> bool:
        """Return whether an expression has a value in every state, which depends on nothing `unknown`."""
        names = variables_in([e]) | x.free_names(e)
        return unknown.isdisjoint(names) and total(e, self._system.functions_by_name)


def _any(conditions: Iterable[x.Expr]) -> x.Expr:
    possible = [condition for condition in dict.fromkeys(conditions) if condition != x.FALSE]
    return x.TRUE if x.TRUE in possible else disj(*possible)


def _quantify(binders: Sequence[y.Param | x.Binder], condition: x.Expr) -> x.Expr:
    if condition == x.FALSE:
        return x.FALSE
    for binder in reversed(binders):
        condition = exists(x.Local(binder.name, binder.type), binder.domain, condition)
    return condition
