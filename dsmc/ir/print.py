"""A system in the core of the language: what `dsmc lower` shows.

The text can be read again as a spec, but for jumps out of blocks (`leave`), which the language
itself does not have.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import assert_never

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import temporal as f
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.names import DUE, shown, written
from dsmc.ir.text import braces, elements, expr, ident, type_name
from dsmc.ir.types import Type


def print_system(system: y.System) -> str:
    """The text of a system, ended by a newline."""
    names = _action_names(system)
    parts = [
        f"spec {ident(system.name)}", *_declarations(system), *_functions(system),
        "\n".join(f"var {ident(v.name)}: {type_name(v.type)}" for v in system.variables),
        *([braces("init", system.init)] if system.init else []),
        *(_action(a, names[a.name]) for a in system.actions),
        *(text for p in system.properties if (text := _property(p, names))),
        *([f"explore while {expr(system.within)}"] if system.within != x.TRUE else []),
    ]  # fmt: skip
    return _unqualify("\n\n".join(part for part in parts if part) + "\n", system)


def _unqualify(text: str, system: y.System) -> str:
    """Write the names from components and imports without dots, which a declaration cannot have."""
    names = {one.name for one in (*system.roles, *system.properties)}
    for of in {part for whole in _types(system) for part in _inside(whole)}:
        match of:
            case t.Symbols(name):
                names.add(name)
            case t.Enum(_, members):
                names.update(members)
            case t.Message(kinds):
                names.update(kind.name for kind in kinds)
    for name in sorted((name for name in names if "." in name), key=lambda n: (-len(n), n)):
        text = re.sub(rf"\b{re.escape(name)}\b", ident(name), text)
    return text


def _action_names(system: y.System) -> dict[str, str]:
    """A name for each action that no variable and no other action has."""
    taken = {ident(v.name) for v in system.variables}
    found: dict[str, str] = {}
    for action in system.actions:
        name = ident(action.name)
        while name in taken:
            name += "_"
        taken.add(name)
        found[action.name] = name
    return found


# ---------------------------------------------------------------- declarations


def _declarations(system: y.System) -> Iterator[str]:
    """The named types, each once; roles and messages with nothing but their names."""
    found = dict.fromkeys(part for of in _types(system) for part in _inside(of))
    roles = "\n".join(f"role {role.name}[{role.size}] {{}}" for role in system.roles)
    yield roles
    lines: list[str] = []
    every = (kind for of in found if isinstance(of, t.Message) for kind in of.kinds)
    timed = {kind.name: kind for kind in every if DUE in dict(kind.fields)}
    for of in found:
        match of:
            case t.Enum(name, members):
                lines.append(f"enum {ident(name)} {{ {', '.join(map(ident, members))} }}")
            case t.Symbols(name, size):
                lines.append(f"symbols {name}[{size}]")
            case t.Record(name, fields):
                inner = ", ".join(f"{written(field)}: {type_name(kind)}" for field, kind in fields)
                lines.append(f"record {ident(name)} {{ {inner} }}")
            case t.Message(kinds, name) if name:
                lines.append(f"enum {ident(name)} {{ {', '.join(map(_variant, kinds))} }}")
            case t.Message(kinds):
                lines += [f"message {_variant(timed.get(kind.name, kind))}" for kind in kinds]
    yield "\n".join(dict.fromkeys(lines))


def _variant(kind: t.MessageKind) -> str:
    fields = ", ".join(f"{written(name)}: {type_name(of)}" for name, of in kind.fields)
    return kind.name + (f"({fields})" if fields else "")


def _types(system: y.System) -> Iterator[Type]:
    for variable in system.variables:
        yield variable.type
    for action in system.actions:
        for statement in s.walk(action.body):
            for e in s.exprs_of(statement):
                yield from (part.type for part in x.walk(e))
    for function in system.functions:
        yield function.result
        yield from (of for _, of in function.parameters)
    for prop in system.properties:
        if hasattr(prop, "expr"):
            yield from (part.type for part in x.walk(prop.expr))
        if isinstance(prop, y.Temporal):
            yield from (part.type for e in f.conditions(prop.formula) for part in x.walk(e))


def _inside(of: Type) -> Iterator[Type]:
    for part in t.parts(of):
        yield from _inside(part)
    yield of


def _functions(system: y.System) -> Iterator[str]:
    for function in system.functions:
        params = ", ".join(f"{ident(n)}: {type_name(of)}" for n, of in function.parameters)
        yield (
            f"fun {ident(function.name)}({params}): {type_name(function.result)} ="
            f" {expr(function.body)}"
        )


def _action(action: y.Action, name: str) -> str:
    values = dict(action.names)
    params = [_param(p) for p in action.params]
    guard = x.substitute(action.guard, values)
    used = {name for e in s.all_exprs(action.body) for name in x.free_names(e)}
    lets = tuple(s.Let(name, value) for name, value in action.names if name in used)
    head = f"{action.fairness.value} action {name}".strip()
    head += f"({', '.join(params)})" if params else ""
    head += f" when {expr(guard)}" if guard != x.TRUE else ""
    origin = action.origin
    title = " ".join(part for part in (origin.role, origin.title) if part)
    place = f", line {origin.span.line}" if origin.span.source.name else ""
    told = f"# {origin.kind.value}: {title}{place}{_owed(action)}\n"
    return told + braces(head, (*lets, *action.body))


def _owed(action: y.Action) -> str:
    """What is owed to a fair action, where that is not one step for each choice of its parameters."""
    plainly = action.key == tuple(param.name for param in action.params) and not action.owed
    if action.fairness is y.Fairness.NONE or plainly:
        return ""
    together = f" shared with `{shown(action.owed)}`" if action.owed else ""
    return f"; fairness{together}" + (
        f" for each {', '.join(map(shown, action.key))}" if action.key else ""
    )


def _param(param: y.Param) -> str:
    where = f" where {expr(param.where)}" if param.where != x.TRUE else ""
    return f"{ident(param.name)} in {elements(param.domain)}{where}"


def _property(prop: y.Property, names: dict[str, str]) -> str:
    match prop:
        case y.Invariant(name, e):
            return f"invariant {name} {{ {expr(e)} }}"
        case y.Transition(name, e):
            start = f"\nltl {name}_initially {{ {_formula(f.Now(prop.initial))} }}"
            return f"transition {name} {{ {expr(e)} }}" + start * (prop.initial != x.TRUE)
        case y.Quiescent(name, e):
            keyword = "never stuck" if prop.is_never_stuck else "quiescent"
            return f"{keyword} {name} {{ {expr(e)} }}"
        case y.Reachable(name, e):
            return f"reachable {name} {{ {expr(e)} }}"
        case y.Fires(name, actions):
            return "\n".join(f"reachable {name} by action {names[a]}" for a in actions[:1])
        case y.NoDeadlock(_, final):
            return "no deadlock" + (f"\nfinal {{ {expr(final)} }}" if final != x.FALSE else "")
        case y.Law(name, params, e):
            return f"law {name}({', '.join(map(_param, params))}) {{ {expr(e)} }}"
        case y.Temporal(name, _, formula):
            return f"ltl {name} {{ {_formula(formula)} }}"
        case y.Scenario() | y.NoError() | y.Assertion():
            return ""
        case _:
            assert_never(prop)


def _formula(formula: f.Formula, *, is_at_start: bool = True) -> str:
    """A formula as text; every operator but the first in parentheses."""
    is_temporal = isinstance(formula, f.Next | f.Always | f.Eventually | f.Until)

    def inner(part: f.Formula) -> str:
        return f"({_formula(part, is_at_start=is_at_start and not is_temporal)})"

    match formula:
        case f.Now(e) if is_at_start and reads_state(e):
            return f"false until ({expr(e)})"  # only a temporal operator may read the state
        case f.Now(e):
            return expr(e)
        case f.Not(of):
            return f"not {inner(of)}"
        case f.Next(of) | f.Always(of) | f.Eventually(of):
            return f"{type(formula).__name__.lower()} {inner(of)}"
        case f.Both(left, right) | f.Either(left, right) | f.Until(left, right):
            return f"{inner(left)} {_JOINING[type(formula)]} {inner(right)}"
        case _:
            assert_never(formula)


_JOINING: dict[type[f.Formula], str] = {f.Both: "and", f.Either: "or", f.Until: "until"}
