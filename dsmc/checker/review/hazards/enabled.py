"""Conditions that say when an action is enabled."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from dsmc.backends.python.machine import Facts, PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.liveness.ltl import may_be
from dsmc.engine.machine import State
from dsmc.ir import expr as x
from dsmc.ir.build import conj, exists
from dsmc.ir.ops import Op
from dsmc.ir.system import Action, Fairness, Kind, Origin, Param
from dsmc.ir.width import is_wide_domain


def inline_guard(action: Action) -> x.Expr:
    """Return the condition on the action's parameters under which it is enabled."""
    guard = action.guard
    for name, value in reversed(action.names):
        guard = x.substitute(guard, {name: value})
    return conj(*(param.where for param in action.params), guard)


def quantify(params: Iterable[Param], condition: x.Expr) -> x.Expr:
    """Build the expression `exists params: condition`. Parameters with the same name count as one."""
    for param in reversed({param.name: param for param in params}.values()):
        condition = exists(x.Local(param.name, param.type), param.domain, condition)
    return condition


def build_enabled(action: Action) -> x.Expr:
    """Build the expression that is true in the states where an action is enabled for some parameters."""
    return quantify(action.params, inline_guard(action))


def compile_facts(machine: PythonMachine, conditions: Sequence[x.Expr]) -> Facts:
    """Compile conditions into a function that evaluates them all in a state, as bits (see `machine.facts`).

    An `exists` over a wide range cannot be enumerated. It becomes an action with that parameter, whose values
    the machine samples. The condition counts as true if that finds a witness, and otherwise as false.
    """
    wide = {n: e for n, e in enumerate(conditions) if machine.is_sampled and _ranges_widely(e)}
    facts = machine.facts([x.FALSE if n in wide else e for n, e in enumerate(conditions)])
    if not wide:
        return facts
    probes = {n: _list_probes(str(n), e) for n, e in wide.items()}
    actions = tuple(action for witnesses in probes.values() for action in witnesses)
    prober = machine.for_system(replace(machine.system, init=(), actions=actions))

    def find_facts(state: State) -> int:
        bits = facts(state)
        for number, witnesses in probes.items():
            if any(step.target is not None for step in prober.steps_from(state, witnesses)):
                bits &= ~may_be(number, False)
                bits |= may_be(number, True)
        return bits

    return find_facts


def _ranges_widely(e: x.Expr) -> bool:
    """Return whether an expression has a quantifier over too many values to enumerate."""
    folds = x.find_all(e, x.Fold)
    return any(is_wide_domain(binder.domain) for fold in folds for binder in fold.binders)


def _list_probes(name: str, e: x.Expr, params: tuple[Param, ...] = ()) -> list[Action]:
    """Return actions without effect, one of which is enabled where the condition is true.

    Each side of an `or` gets its own action, and the variables of an `exists` become parameters.
    """
    match e:
        case x.Apply(Op.OR, (left, right)):
            return _list_probes(f"{name}l", left, params) + _list_probes(f"{name}r", right, params)
        case x.Fold(x.Quantifier.EXISTS, binders, body):
            more = (
                Param(binder.name, binder.type, binder.domain, binder.where) for binder in binders
            )
            return _list_probes(name, body, (*params, *more))
    return [Action(name, params, (), e, (), Fairness.NONE, Origin(Kind.ACTION, name))]
