"""Turns each temporal formula into a condition on the state in which a run comes to rest.

Complete logs show a run up to its rest, and such a run stays in its last state forever. So it decides every
formula: `waiting leads to done` is violated if `waiting` has been true, and `done` has not been since.

A *monitor* is a variable that remembers this much of the run. It follows all paths of the automaton for the
formula's negation at once, with a flag for each set of subformulas that some path has yet to satisfy. The
formula is violated if one of those sets is true of the last state, repeated forever. As a part of the state,
the monitor lets the searches for a matching run treat a formula like any `quiescent` property.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import assert_never

from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.engine.liveness import ltl
from dsmc.engine.liveness.buchi import build_automaton
from dsmc.frontend.lower import PASSES, lower
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.build import any_of, apply, assign, conj, implies, internal, read
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.signatures import UNBOUNDED
from dsmc.ir.temporal import conditions, has_next
from dsmc.ir.total import Functions, total

#: A log shows one run, whether or not it is fair. This pass would only add copies of steps.
_PASSES = tuple(one for one in PASSES if one.__name__ != "share_fairness")
_MONITOR = own("monitor")


def lower_without_fairness(program: Program) -> y.System:
    """Lower a program for checking logs. Its formulas still need `add_monitors`."""
    return lower(program, _PASSES)


def is_monitor(variable: y.Variable) -> bool:
    """Return whether `add_monitors` has added a variable."""
    return variable.name.startswith(_MONITOR)


def add_monitors(system: y.System) -> y.System:
    """Return a system that has a monitor and a `Quiescent` property in place of each formula."""
    for number, prop in enumerate(system.properties):
        if isinstance(prop, y.Temporal):
            system = _Monitor(system, prop, number).add_to_system()
    return system


class _Monitor:
    """The monitor of the property with a number."""

    def __init__(self, system: y.System, prop: y.Temporal, number: int) -> None:
        self._system = system
        self._prop = prop
        self._number = number
        self._conditions = list(dict.fromkeys(conditions(prop.formula)))
        self._automaton = build_automaton(ltl.negate(prop.formula, self._conditions.index), poll)

        #: For each flag, the subformulas that must be true from the next state on. All the locations with
        #: the same ones have the same successors.
        locations = self._automaton.locations
        self._successors = {
            location.next: successors
            for location, successors in zip(locations, self._automaton.successors, strict=True)
        }
        flags = t.Tuple((t.BOOL,) * max(len(self._successors), 1))
        self._variable = internal(f"{_MONITOR}{number}", flags)
        self._flags = {
            pending: x.Field(read(self._variable), 0, index, t.BOOL)
            for index, pending in enumerate(self._successors)
        }

        #: The value of each fact bit. An undefined condition may be both true and false.
        self._facts: dict[int, x.Expr] = {}
        for index, condition in enumerate(self._conditions):
            is_defined = build_definedness(condition, system.functions_by_name)
            self._facts[ltl.may_be(index, True)] = implies(is_defined, condition)
            self._facts[ltl.may_be(index, False)] = implies(is_defined, x.negation(condition))

    def add_to_system(self) -> y.System:
        """Return the system with this monitor."""
        system = self._system
        if has_next(self._prop.formula):
            watched = {variable.name for variable in system.variables if not is_monitor(variable)}
        else:
            watched = set(looked_at(self._conditions, system.functions_by_name))

        properties = list(system.properties)
        properties[self._number] = self._build_property()
        start = self._update([(x.TRUE, self._automaton.initial)])
        return replace(
            system,
            variables=(*system.variables, self._variable),
            init=append_to_exits(system.init, start),
            actions=tuple(self._instrument(action, watched) for action in system.actions),
            properties=tuple(properties),
            watched=(*system.watched, *(name for name in system.channels if name in watched)),
        )

    def _instrument(self, action: y.Action, watched: set[str]) -> y.Action:
        """Let an action advance the monitor, if it changes something that the formula can see.

        A step that changed only the monitor would count as work, and so could hide a deadlock.
        """
        written = sorted(s.assigned(action.body) & watched)
        if not written:
            return action
        if has_next(self._prop.formula):
            visible = [read(self._system.variable(name)) for name in written]
        else:
            visible = list(self._facts.values())

        saved = []
        changes = []
        for index, value in enumerate(visible):
            before = x.Local(f"{self._variable.name}_before{index}", value.type)
            saved.append(s.Let(before.name, value))
            changes.append(x.negation(x.equal(before, value)))

        paths = [(self._flags[pending], targets) for pending, targets in self._successors.items()]
        advance = s.If(any_of(changes), self._update(paths))
        return replace(action, body=(*saved, *append_to_exits(action.body, (advance,))))

    def _update(self, paths: Iterable[tuple[x.Expr, Sequence[int]]]) -> s.Block:
        """Return code that reads the current state. A path is a condition and the locations after it."""
        ways: dict[frozenset[ltl.Normal], list[x.Expr]] = {pending: [] for pending in self._flags}
        for is_taken, targets in paths:
            for target in targets:
                location = self._automaton.locations[target]
                guard = map(self._test_facts, sorted(location.guard))
                ways[location.next].append(conj(is_taken, *guard))
        flags = tuple(map(any_of, ways.values())) or (x.FALSE,)
        return (assign(self._variable, x.Make(self._variable.type, flags)),)

    def _build_property(self) -> y.Quiescent:
        violations = (
            conj(flag, *map(self._evaluate_at_rest, sorted(pending, key=repr)))
            for pending, flag in self._flags.items()
        )
        prop = self._prop
        return y.Quiescent(prop.name, x.negation(any_of(violations)), prop.doc).at(prop.span)

    def _evaluate_at_rest(self, formula: ltl.Normal) -> x.Expr:
        """Return the value of a formula on the run that repeats the current state."""
        match formula:
            case ltl.Fact(bits):
                return self._test_facts(bits)
            case ltl.And(left, right):
                return conj(self._evaluate_at_rest(left), self._evaluate_at_rest(right))
            case ltl.Or(left, right):
                return any_of(map(self._evaluate_at_rest, (left, right)))
            case ltl.Next(operand) | ltl.Until(_, operand) | ltl.Release(_, operand):
                return self._evaluate_at_rest(operand)
            case _:
                assert_never(formula)

    def _test_facts(self, bits: int) -> x.Expr:
        if bits & ltl.ALWAYS_SET:
            return x.TRUE
        return any_of(fact for bit, fact in self._facts.items() if bit & bits)


# ---------------------------------------------------------------- definedness
# Builds the condition under which an expression has a value.
#
# The goal of `asked leads to leader? == self` has none until there is a leader. A formula may wait for such a
# condition, but code that evaluates it has a range error. So a monitor tests `leader != none` first.


def build_definedness(e: x.Expr, functions: Functions) -> x.Expr:
    """Return a condition that is false if an expression opens a wrong case or reads a missing element.

    It does not foresee other range errors. Those end a matching run, and leave the verdict unknown.
    """

    def is_defined(part: x.Expr) -> x.Expr:
        return build_definedness(part, functions)

    if total(e, functions):
        return x.TRUE
    match e:
        case x.Field(whole, case) if not isinstance(whole.type, t.Tuple | t.Record):
            return conj(is_defined(whole), x.IsCase(whole, case))
        case x.Apply(Op.FIRST | Op.LAST, (sequence,)):
            return conj(is_defined(sequence), _has_index(sequence, x.number(0)))
        case x.Apply(Op.AT, (sequence, index)):
            return conj(is_defined(sequence), is_defined(index), _has_index(sequence, index))
        case x.Apply(Op.AND | Op.IMPLIES, (left, right)):
            return conj(is_defined(left), implies(left, is_defined(right)))
        case x.Apply(Op.OR, (left, right)):
            return conj(is_defined(left), apply(Op.OR, left, is_defined(right)))
        case x.Cond(test, yes, no):
            return conj(is_defined(test), x.Cond(test, is_defined(yes), is_defined(no), t.BOOL))
        case x.Let(name, value, body):
            return conj(is_defined(value), x.Let(name, value, is_defined(body), t.BOOL))
        case x.Fold():
            # Whether its body is evaluated for an element depends on the elements before it.
            return is_defined(e.binders[0].domain)
        case _:
            return conj(*map(is_defined, x.children(e)))


def _has_index(sequence: x.Expr, index: x.Expr) -> x.Expr:
    length = x.Apply(Op.LEN, (sequence,), t.Int(0, UNBOUNDED))
    return conj(apply(Op.LE, x.number(0), index), apply(Op.LT, index, length))
