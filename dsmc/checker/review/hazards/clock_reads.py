"""Builds the condition under which a spec may read a clock in a state.

Example: `timeout give_up when waiting and now - began > 7` reads `now` only while `waiting` is true. So does
`invariant timely { waiting implies now - began <= 7 }`.

If the condition is false, the clock could show any later time, and the same steps would have the same
effects, and the properties the same values. So every mention of the clock counts as a read, except:

1. in a step whose guard or parameters rule it out for a reason other than the clock (`_read_in_action`);
2. in a branch of an `if` that the state before the step rules out (`_read_in_block`);
3. in an operand of `and`, `or`, `implies` or `if` that another operand makes irrelevant (`_read_in`);
4. in a comparison with a constant that the clock has passed before it stops (`find_threshold`);
5. in a tick, which only tests the bound and the guards of the steps for which time waits.

A reason counts only if it can be evaluated in the state: see `_is_known`.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from dsmc.checker.review.hazards.enabled import inline_guard
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import head_of, of_property, variables_in
from dsmc.ir.build import conj, disj, exists
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Clock
from dsmc.ir.total import total
from dsmc.ir.width import is_wide_domain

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
