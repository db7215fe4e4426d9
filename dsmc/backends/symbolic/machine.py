"""A system whose steps and conditions can be executed on states with unknowns.

Example: from `balance = a` with `0 <= a <= 1000`, the step `if balance >= 100 { balance -= 100 }` has two
paths: to `a - 100` where `a >= 100`, and to `a` where `a <= 99`. Every value of `a` takes one of them. A path
that cannot be followed is returned with its error, so it is never mistaken for a disabled step.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import PurePath
from typing import TypeAlias

from dsmc.backends.symbolic.choosing import Chooser
from dsmc.backends.symbolic.expressions import Expressions
from dsmc.backends.symbolic.flow import find_flow
from dsmc.backends.symbolic.operations import are_equal, differ_plainly
from dsmc.backends.symbolic.paths import Condition, Explorer, Path, Term, UnsupportedError
from dsmc.backends.symbolic.statements import Code, Compiler
from dsmc.backends.symbolic.tokens import Reported
from dsmc.base.source import NOWHERE, Span
from dsmc.ir import types as t
from dsmc.ir.expr import Expr
from dsmc.ir.system import System
from dsmc.ir.types import Value
from dsmc.ir.width import NARROW
from dsmc.smt.linear.constraints import EQUAL, Constraint, Linear, constrain
from dsmc.smt.linear.solver import OpenQueryError

#: The value of each variable, and last the values that were reported to observers.
Values: TypeAlias = tuple[Value, ...]
#: Returns the paths through a condition, given a state, its constraints, and the state before it.
Test: TypeAlias = Callable[..., list[Path]]
#: Longer code is not quoted in a message.
_QUOTED = 60
#: States with at most so many terms are compared term by term, which seldom needs Z3.
_FEW_TERMS = 8
#: A computed value forks if it has at most this fraction of the values of a narrow choice: 8 of 64.
_FEW_IN_NARROW = 8


class SymbolicMachine:
    """Enumerates the paths through the steps of a system.

    The result of a path is the next state with the properties whose assertions have failed, or else an
    error. A choice among at most `narrow` integers forks. Tests lower that number. If the explorer is
    eager, so does every other value whose type is that narrow.
    """

    def __init__(
        self,
        system: System,
        explorer: Explorer,
        narrow: int = NARROW,
        observe: Callable[..., int] | None = None,
    ) -> None:
        self.system = system
        self.explorer = explorer
        self.narrow = narrow
        self.few = few = max(1, narrow // _FEW_IN_NARROW)
        self.flow = find_flow(system, narrow, narrow if explorer.is_eager else few)
        self.reported = reported = Reported(system, self.flow.observers, narrow)
        #: The type of each item of a state.
        self.types = (*(variable.type for variable in system.variables), reported.type)
        expressions = self._make_expressions(observe or reported.observe)
        self._compiler = Compiler(system, expressions, Chooser(explorer, narrow), reported)
        self._actions: dict[int, Code] = {}
        numbered = enumerate(system.variables)
        self._channels = [
            n for n, v in numbered if v.name in system.channels and not t.fixed(v.type)
        ]

    def _make_expressions(self, observe: Callable[..., int]) -> Expressions:
        return Expressions(self.system, self.flow.termless, self.few, observe)

    def list_initial(self) -> list[Path]:
        """Return the paths through the initialisation."""
        defaults = tuple(map(t.default, self.types))
        return self.explorer.explore(Condition(), self._compiler.compile_init(), defaults)

    def list_steps(self, action: int, state: Values, condition: Condition) -> list[Path]:
        """Return the paths through the action with this number."""
        if (code := self._actions.get(action)) is None:
            code = self._actions[action] = self._compiler.compile_action(
                self.system.actions[action]
            )
        return self.explorer.explore(condition, code, state)

    def compile_test(self, expr: Expr) -> Test:
        """Return the function that lists the paths through a condition, with its truth values."""
        code = self._compiler.compile_condition(expr)
        explore = self.explorer.explore
        return lambda state, condition, before=None: explore(condition, code, state, before)

    def could_fork(self) -> bool:
        """Return whether an eager explorer would have forked where this one has kept an unknown."""
        return self.flow.termless < self.narrow or self.explorer.could_fork()

    def count_messages(self, state: Values) -> int:
        """Return the number of messages in the unbounded channels of a state."""
        return sum(_count_elements(self.types[n], state[n]) for n in self._channels)

    def compare(
        self, one: Values, other: Values, condition: Condition, variables: Sequence[int]
    ) -> list[Path]:
        """Return the paths on which two states agree in some variables, and those on which they do not."""
        changed = [(self.types[n], one[n], other[n]) for n in variables if one[n] is not other[n]]
        if any(differ_plainly(*triple) for triple in changed):
            return [Path(False, condition, ())]

        # These comparisons serve the audit or the construction of a run. They are no branches of the spec.
        paths, _ = self.explorer.explore_aside(
            condition, lambda: all(are_equal(*each) for each in changed)
        )
        return paths

    def equate(
        self, one: Values, known: Values, condition: Condition, variables: Sequence[int]
    ) -> Condition | None:
        """Return a condition under which a state with many terms equals a concrete one, part for part.

        That takes one query, where `compare` takes some for each term. None does not mean that they differ.
        """
        left, right = (tuple(state[n] for n in variables) for state in (one, known))
        pairs: list[tuple[Term, int]] = []
        if not _pair_terms(left, right, pairs) or len(pairs) <= _FEW_TERMS:
            return None

        equations = (
            constrain(term.linear.plus(Linear((), -number)), EQUAL) for term, number in pairs
        )
        facts = (*condition.constraints, *dict.fromkeys(equations))
        if False in facts:
            return None
        constraints = tuple(fact for fact in facts if isinstance(fact, Constraint))
        with suppress(OpenQueryError):
            if self.explorer.solver.is_satisfiable(constraints):
                return Condition(constraints, condition.fresh)
        return None


def has_instance(value: Value, condition: Condition, known: Value) -> bool:
    """Return whether a concrete value is plainly an instance of one with terms, without a solver.

    Example: comparing `(a, a + b)` with `(2, 5)` gives `a = 2` and `b = 3`, which must satisfy the
    condition. False means only that no values for the unknowns could be read off in this way.
    """
    pairs: list[tuple[Term, int]] = []
    if not _pair_terms(value, known, pairs):
        return False

    solution: dict[int, Linear] = {}
    for term, number in sorted(pairs, key=lambda pair: len(pair[0].linear.form)):
        rest = term.linear.substitute(solution)
        if len(rest.form) == 1:
            ((unknown, weight),) = rest.form
            solution[unknown] = Linear((), (number - rest.offset) // weight)

    if any(term.linear.substitute(solution) != Linear((), number) for term, number in pairs):
        return False
    return all(
        constrain(constraint.difference.substitute(solution), constraint.relation) is True
        for constraint in condition.constraints
    )


def _pair_terms(value: Value, known: Value, pairs: list[tuple[Term, int]]) -> bool:
    """Add each term of a value with the number in its place. Return whether all other parts are equal."""
    if isinstance(value, Term):
        pairs.append((value, known))
        return True
    if type(value) is not tuple:
        return bool(value == known)
    parts = zip(value, known, strict=False)
    return len(value) == len(known) and all(_pair_terms(*part, pairs) for part in parts)


def _count_elements(of: t.Type, channel: Value) -> int:
    if isinstance(of, t.Map):
        return sum(_count_elements(of.value, queue) for queue in channel)
    return len(channel)


def describe_unsupported(error: UnsupportedError, fallback: Span) -> str:
    """Say what the engine cannot do and where. `fallback` is the place of the whole step or property."""
    span = fallback if error.span is NOWHERE else error.span
    text = " ".join(error.span.text.split())
    place = "" if span is NOWHERE else f" at {PurePath(span.source.name).name}:{span.line}"
    quotation = f" (`{text}`)" if 0 < len(text) <= _QUOTED else ""
    return f"{error.operation}{place}{quotation}"
