"""Finds the control points at which a thread cannot block.

Example: `if c { … }` becomes two steps at one control point, with the guards `c` and `not c`. One of them
is enabled, whatever `c` means. The same is true of a `receive` with a plain `timeout`, and of a `pick`
from a set that is never empty.

A point is *passable* if, in every state with a running thread there, one of its steps changes the state
or has a range error. Deliveries and faults do not count. docs/design/reductions.md has the argument.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import reads, variables_in
from dsmc.ir.build import any_of, build_head, conj, exists, quantify, read
from dsmc.ir.ops import Op

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover


class ControlPoint(NamedTuple):
    """One value of a program counter."""

    counter: str
    number: int


class Start(NamedTuple):
    """The control point at which an action starts, as its guard tests it."""

    point: ControlPoint
    #: The parameters of the action, which select the node and the thread.
    params: tuple[y.Param, ...]
    #: That thread's entry of the program counter, such as `pc[self]`.
    entry: x.Expr
    #: The part of the guard that says that it is there and runs, as in `up[self] and pc[self] == line_9`.
    test: x.Expr

    @property
    def is_occupied(self) -> x.Expr:
        """The condition that some running thread is at this point."""
        return quantify(x.Quantifier.EXISTS, self.params, self.test)


def group_by_start(system: y.System) -> dict[Start, list[y.Action]]:
    """Return the steps of the threads by the point at which they start. Faults are left out."""
    groups = defaultdict(list)
    for action in system.actions:
        if action.origin.kind.is_own and (start := _find_start(action, system)):
            groups[start].append(action)
    return dict(groups)


def _find_start(action: y.Action, system: y.System) -> Start | None:
    counters = s.assigned(action.body).intersection(y.Purpose.COUNTER.select(system.variables))
    for test in x.conjuncts(action.guard):
        match test:
            case x.Apply(Op.EQ, (entry, x.Lit(number, t.Enum()))):
                # With a second read, a key would depend on the state, and the step could change it.
                match list(reads(entry)):
                    case [place] if place.e == entry and place.variable in counters:
                        point = ControlPoint(place.variable, number)
                        is_running = _select_status_tests(action.guard, system)
                        return Start(point, action.params, entry, conj(is_running, test))
    return None


def _select_status_tests(guard: x.Expr, system: y.System) -> x.Expr:
    """Return the part of a guard that asks whether a node is up, paused, starting and so on."""
    flags = y.Purpose.STATUS.select(system.variables).keys()
    tests = []
    for test in x.conjuncts(guard):
        variables = variables_in([test])
        if variables and variables <= flags:
            tests.append(test)
    return conj(*tests)


class BlockingAnalysis:
    """Decides by the structure of the code where it can, and otherwise asks the solver.

    A negative answer means only that no proof was found.
    """

    def __init__(self, system: y.System, prover: Prover) -> None:
        self._system = system
        self._prover = prover

    def is_passable(self, start: Start, actions: Sequence[y.Action]) -> bool:
        """Return whether a thread at a point can always take one of these steps, and change the state."""
        if any(param.domain != x.whole(param.type) for param in start.params):
            return False  # a delivery, whose message may never come

        known = x.conjuncts(start.test)
        alternatives = []
        for action in actions:
            # A thread whose steps change nothing counts as blocked.
            if not action.names and (
                _jumps_away(start, action.body) or self._changes_variable(action)
            ):
                tests = [test for test in x.conjuncts(action.guard) if test not in known]
                alternatives.append((*map(s.Require, tests), *action.body))
        return self._one_completes(alternatives)

    def build_can_resume(self) -> x.Expr:
        """Return a condition under which a node that does not run can start, restart or end its pause."""
        conditions = []
        for action in self._system.actions:
            origin = action.origin
            resumes = origin.kind is y.Kind.RECOVERY or origin.construct is y.Construct.START
            if not (resumes and origin.kind.is_own and origin.node) or action.names:
                continue
            status = _select_status_tests(action.guard, self._system)
            needs_only_status = x.conjuncts(status) == x.conjuncts(action.guard)
            if (
                needs_only_status
                and self._one_completes([action.body])
                and self._changes_variable(action)
            ):
                conditions.append(quantify(x.Quantifier.EXISTS, action.params, status))
        return any_of(conditions)

    def _changes_variable(self, action: y.Action) -> bool:
        """Return whether a step always changes the same variable, as a retry does that counts attempts."""
        step = (*build_head(action), *action.body)
        for name in sorted(s.assigned(action.body)):
            variable = self._system.variable(name)
            # Other variables may belong to a monitor, which the original system lacks.
            is_of_thread = variable.storage in (y.Storage.CONTROL, y.Storage.LOCAL)
            if is_of_thread or variable.purpose in (y.Purpose.DECLARED, y.Purpose.STATUS):
                is_same = x.equal(read(variable), x.before(read(variable)))
                if self._prover.proves_after(x.TRUE, [step], x.negation(is_same)):
                    return True
        return False

    def _one_completes(self, blocks: Sequence[s.Block]) -> bool:
        """Return whether, from every state, one of the blocks can run to its end or to a range error."""
        by_condition = defaultdict(list)
        for block in blocks:
            condition, rest = _split_condition(block)
            by_condition[condition].append(rest)

        sufficient = [test for test, rests in by_condition.items() if self._one_continues(rests)]
        return self._are_exhaustive(sufficient)

    def _one_continues(self, blocks: Sequence[s.Block]) -> bool:
        """The same for blocks that begin with no `require`.

        The branches of `if procedure() { … }` run the same code, and then require opposite results.
        """
        by_prefix = defaultdict(list)
        for block in blocks:
            tests = (n for n, statement in enumerate(block) if isinstance(statement, s.Require))
            first_test = next(tests, len(block))
            by_prefix[block[:first_test]].append(block[first_test:])

        for prefix, rests in by_prefix.items():
            if all(map(self._completes, prefix)) and (() in rests or self._one_completes(rests)):
                return True
        return False

    def _completes(self, statement: s.Statement) -> bool:
        """An endless `while` does not block: it is a range error."""
        match statement:
            case s.Pick(_, _, x.Lit(elements), x.TRUE):
                return bool(elements)
            case s.Pick(name, of, domain, where):
                if domain == x.whole(of) and where == x.TRUE:
                    return t.size(of) != 0
                return self._are_exhaustive([exists(x.Local(name, of), domain, where)])
            case s.Choose(branches):
                return self._one_completes(branches)
        return all(self._one_completes([inner]) for inner in s.blocks_of(statement))

    def _are_exhaustive(self, conditions: Sequence[x.Expr]) -> bool:
        """Return whether, in every state, one of the conditions is true or undefined."""
        if not conditions:
            return False
        if x.TRUE in conditions:
            return True
        for condition in conditions:
            match condition:
                case x.Apply(Op.NOT, (opposite,)) if conj(*x.conjuncts(opposite)) in conditions:
                    return True
        return self._prover.refutes(x.negation(any_of(conditions)))


def _split_condition(block: s.Block) -> tuple[x.Expr, s.Block]:
    """Return the condition of the `require` statements that begin a block, and the rest of it."""
    tests = []
    while block and isinstance(block[0], s.Require):
        tests += x.conjuncts(block[0].condition)
        block = block[1:]
    return conj(*tests), block


def _jumps_away(start: Start, body: s.Block) -> bool:
    """Return whether the last write to the program counter always runs, and names another point."""
    if s.Leave() in s.walk(body):
        return False
    writes = [statement for statement in body if start.point.counter in s.assigned((statement,))]
    match writes[-1]:
        case s.Assign(place, x.Lit(target)):
            return place.value == start.entry and target != start.point.number
    return False
