"""What only a whole run, or a step, shows.

A crash in the middle of a step leads where a crash before the step or after it leads, but for the effects
that last. What did not last was there for a moment only if the step was whole: an invariant does not care,
as nothing is reached that was not reached anyhow; but a run in which it never was there may break a property.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import Frozen
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import temporal as f
from dsmc.ir.access import looked_at, uses_enabled, variables_in
from dsmc.ir.build import up_of
from dsmc.ir.names import NETWORK
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program, Step
from dsmc.ir.temporal import conditions, has_next


def noticed(program: Program) -> set[str]:
    """The variables whose values on the way `explore while` and properties of runs and of steps depend on;
    all, where steps are counted or `enabled` is used.
    """
    asked = [e for prop in program.properties for e in _asked(prop)]
    counts_steps = any(
        isinstance(p, y.Temporal) and has_next(p.formula) for p in program.properties
    )
    functions = {function.name: function for function in program.functions}
    read = set(looked_at([*asked, *_owed(program), program.within], functions))
    if counts_steps or uses_enabled(asked):
        ups = (up_of(role).name for role in program.roles)
        return {*read, *ups, NETWORK, *(variable.name for variable in program.variables)}
    return read


def _asked(prop: y.Property) -> Iterator[x.Expr]:
    """What is asked of more than single states."""
    match prop:
        case y.Transition():
            yield prop.expr
        case y.Temporal():
            yield from conditions(prop.formula)
        case y.Scenario():
            yield from (step.expr for step in prop.steps if isinstance(step, y.Expectation))
        case _:
            return


def _owed(program: Program) -> Iterator[x.Expr]:
    """When steps are possible that are owed if they are possible again and again."""
    steps: tuple[Step | y.Action, ...] = (*program.steps, *program.actions)
    for step in steps:
        if step.fairness is y.Fairness.STRONG:
            yield from list_step_conditions(step)


def list_step_conditions(step: Step | y.Action) -> Iterator[x.Expr]:
    """Yield every expression of a step, since each can decide whether it changes the state."""
    yield from (step.guard, *s.all_exprs(step.body))
    if isinstance(step, Step) and step.receive:
        yield from step.receive.expressions
    yield from (e for param in step.params for e in (param.domain, param.where))


class HarmlessCrash(Frozen):
    """Finds the temporal properties that a crash can only help, such as `eventually (p.done or not p.up)`.

    If such a property fails on a run in which a step and a crash are one, it also fails with the state
    between them, because each of its conditions is there at most as favourable as after the crash.
    """

    #: The variables that the crash leaves alone, and those that it can only make false.
    untouched: frozenset[str]
    ups: frozenset[str]

    def helps(self, prop: y.Property) -> bool:
        """Return whether a property is of that kind."""
        return isinstance(prop, y.Temporal) and self._preserves_formula(prop.formula, value=True)

    def _preserves_formula(self, formula: f.Formula, *, value: bool) -> bool:
        match formula:
            case f.Now(condition):
                return self._preserves(condition, value=value)
            case f.Not(of):
                return self._preserves_formula(of, value=not value)
            case f.Always(of) | f.Eventually(of):
                return self._preserves_formula(of, value=value)
            case f.Both(left, right) | f.Either(left, right) | f.Until(left, right):
                return all(self._preserves_formula(part, value=value) for part in (left, right))
            case _:
                return False

    def _preserves(self, condition: x.Expr, *, value: bool) -> bool:
        """If a condition has this value before the crash, does it also have it afterwards?"""
        match condition:
            case x.Apply(Op.GET, (x.Global(name), node)) if name in self.ups:
                return not value and self._ignores(node)
            case x.Apply(Op.NOT, (of,)):
                return self._preserves(of, value=not value)
            case x.Apply(Op.AND | Op.OR, parts):
                return all(self._preserves(part, value=value) for part in parts)
            case x.Apply(Op.IMPLIES, (premise, conclusion)):
                keeps_premise = self._preserves(premise, value=not value)
                return keeps_premise and self._preserves(conclusion, value=value)
            case x.Let(_, bound, body):
                return self._ignores(bound) and self._preserves(body, value=value)
            case x.Fold(x.Quantifier.FORALL | x.Quantifier.EXISTS as quantifier, (binder,), body):
                selected = value == (quantifier is x.Quantifier.EXISTS)
                keeps_range = self._ignores(binder.domain) and self._preserves(
                    binder.where, value=selected
                )
                return keeps_range and self._preserves(body, value=value)
            case _:
                return self._ignores(condition)

    def _ignores(self, e: x.Expr) -> bool:
        return variables_in((e,)) <= self.untouched
