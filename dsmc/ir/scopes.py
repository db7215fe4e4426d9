"""Keeps names unambiguous, and checks that they are after every lowering pass and reduction.

Passes and code generators treat a local name as one value throughout its scope, and select
properties, actions and variables by name. A pass that pastes code under a binder of the same name, or
that repeats a name, would change the meaning of a spec without any other symptom.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import TypeVar

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import of_property
from dsmc.ir.protocol import Program, Step

_Step = TypeVar("_Step", Step, y.Action)


class NameClashError(Exception):
    """A defect in dsmc has made a name ambiguous."""


def check_names(ir: Program | y.System, after: str) -> None:
    """Raise `NameClashError` if a local hides another, or two declarations have one name."""
    clashes = [*_list_repeated(ir), *_list_hidden(ir)]
    if clashes:
        raise NameClashError(f"after `{after}`: {'; '.join(clashes)}")


def rename_hiding(step: _Step) -> _Step:
    """Rename the binders of expressions that were pasted into a step and hide one of its locals."""
    hidden = _find_step_usage(step).hidden
    if not hidden:
        return step
    body = s.map_exprs(step.body, lambda e: x.avoid_names(e, hidden))
    return replace(step, guard=x.avoid_names(step.guard, hidden), body=body)


def _list_repeated(ir: Program | y.System) -> Iterator[str]:
    kinds: dict[str, Iterable[y.Property | y.Variable | y.Action]] = {
        "properties": ir.properties,
        "variables": ir.variables,
        "actions": ir.actions,
    }
    for kind, declarations in kinds.items():
        counts = Counter(declaration.name for declaration in declarations)
        yield from (f"{n} {kind} are named `{name}`" for name, n in counts.items() if n > 1)


def _list_hidden(ir: Program | y.System) -> Iterator[str]:
    steps: tuple[Step | y.Action, ...] = (
        (*ir.steps, *ir.actions) if isinstance(ir, Program) else ir.actions
    )
    usages = [(step.name, _find_step_usage(step)) for step in steps]
    for prop in ir.properties:
        usages += [(prop.name, x.find_usage(expr)) for expr in of_property(prop)]
    for function in ir.functions:
        parameters = [name for name, _ in function.parameters]
        usages.append((function.name, x.find_usage(function.body).bind(*parameters)))
    usages.append(("init", s.find_block_usage(ir.init)))

    for owner, usage in usages:
        yield from (f"a local `{name}` hides another in `{owner}`" for name in sorted(usage.hidden))


@x.cache_usage
def _find_step_usage(step: Step | y.Action) -> x.Usage:
    """Return how a step uses locals, working outwards from its body to its first parameter."""
    usage = s.find_block_usage(step.body).join(x.find_usage(step.guard))
    if isinstance(step, y.Action):
        for name, value in reversed(step.names):
            usage = usage.bind(name).join(x.find_usage(value))
    elif step.receive is not None:
        usage = s.enclose_in_pattern(usage, step.receive)
    for param in reversed(step.params):
        usage = usage.join(x.find_usage(param.where)).bind(param.name)
        usage = usage.join(x.find_usage(param.domain))
    return usage
