"""Gives the value of a concrete constant the types of an abstract spec, for `refines`."""

from __future__ import annotations

from dsmc.base.diagnostics import Problems
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import conversion, expressions
from dsmc.frontend.typecheck.conversion import POISON
from dsmc.frontend.typecheck.expressions import abstract_values, constants, types
from dsmc.frontend.typecheck.scope import CONSTANT, Corrected, Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.names import own
from dsmc.ir.ops import RangeError
from dsmc.ir.retype import retype

_NAMED = t.Role | t.NodeId | t.Symbols | t.Enum | t.Record | t.Message


def translate(abstract: Scope, name: str, value: x.Lit, declared: t.Type | None) -> x.Expr:
    """Return the value for the abstract constant `name`, which may have a `declared` type."""
    has_named_type = any(isinstance(part, _NAMED) for part in t.inside(value.type))
    if not has_named_type or declared == t.UNKNOWN:
        return value
    if any(isinstance(part, t.Message) for part in t.inside(value.type)):
        abstract.corrected.add(Corrected.SAME_NUMBER)

    failure = f"cannot set the constant `{name}`"
    try:
        to = _translate_type(abstract, value.type, value.span) if declared is None else declared
        return _convert(abstract, value, to)
    except abstract_values.MismatchError as error:
        abstract.problems.add(error.code, value.span, f"{failure}: {error}", help=error.help)
    except RangeError as error:
        abstract.problems.add("D615", value.span, f"{failure}: {error.reason}")
    return POISON


def has_declared_value(abstract: Scope, name: str) -> bool:
    """Return whether a constant that `refines` has set has the value of its own declaration anyway.

    The declaration reads the other constants as they are set, so `MAJORITY = N div 2 + 1` follows `N`.
    """
    node = abstract.declared[name].node
    assert isinstance(node, ast.Const)
    assert node.value is not None
    given = constants.constant(abstract, name)

    # An error only shows that the values differ, since the declared one is not in use.
    problems, abstract.problems = abstract.problems, Problems()
    try:
        with abstract.checking_global(name):
            declared = expressions.infer(abstract, node.value, CONSTANT, given.type)
            converted = conversion.convert(abstract, declared, given.type, node.value.span)
            value = constants.value_of(abstract, converted)
        return not abstract.problems and value == given
    finally:
        abstract.problems = problems


def _convert(abstract: Scope, value: x.Lit, to: t.Type) -> x.Expr:
    """Return a literal of an abstract type. Raises `MismatchError` and `RangeError`."""
    if t.UNKNOWN in t.inside(to):
        return POISON
    concrete = {role: abstract.types.get(own(role.name), role) for role in _list_roles(to)}
    rebound = {role: twin for role, twin in concrete.items() if twin != role}
    used_cases = set(t.list_used_cases(value.type, value.value))
    converter = abstract_values.Converter(abstract, rebound, used_cases)
    converted = converter.convert(value, retype(to, rebound))
    if not evaluate(converted.exists, World({})):
        raise abstract_values.MismatchError("D615", f"its value is no `{t.show(to)}`")
    if not evaluate(converted.keeps_entries, World({})):
        reason = f"its value would lose an entry as a `{t.show(to)}`"
        raise abstract_values.MismatchError("D615", reason)
    return x.Lit(evaluate(converted.value, World({})), to).at(value.span)


def _translate_type(abstract: Scope, of: t.Type, span: Span) -> t.Type:
    """Return a concrete type with the abstract twin of each named type in it."""

    def translate_part(part: t.Type) -> t.Type:
        return _translate_type(abstract, part, span)

    if element := t.element_of(of):  # the representation of a set depends on its elements
        return t.set_of(translate_part(element))
    match of:
        case t.Map(key, entry) if t.is_entry(entry):
            (content,) = t.parts(entry)
            return t.partial_map(translate_part(key), translate_part(content))
        case t.Map(key, content):
            return t.Map(translate_part(key), translate_part(content))
        case t.Tuple(items):
            return t.Tuple(tuple(map(translate_part, items)))
        case t.Option(content) | t.Seq(content) | t.Bag(content):
            return replace(of, of=translate_part(content))
    return _find_twin(abstract, of, span) if isinstance(of, _NAMED) else of


def _find_twin(abstract: Scope, of: t.Type, span: Span) -> t.Type:
    """Return the abstract type for a concrete one. Raises `MismatchError` if there are several."""
    names = _list_twin_names(abstract, of)
    twins = {types.lookup(abstract, name, span) or t.UNKNOWN for name in names}
    if len(twins) > 1:
        quoted = " and ".join(f"`{name}`" for name in names)
        reason = f"`{t.show(of)}` stands for {quoted}"
        raise abstract_values.MismatchError("D614", reason, "declare the type of the constant")
    return twins.pop() if twins else of


def _list_twin_names(abstract: Scope, of: t.Type) -> list[str]:
    """Return the abstract names that are bound to a concrete type, or else one that is spelt like it."""
    if isinstance(of, t.NodeId):
        return ["Node"]
    if abstract_values.is_message(of) and abstract.messages:
        return ["message"]
    bound = [
        name
        for name in abstract.declared
        if of in (abstract.types.get(name), abstract.types.get(own(name)))
    ]
    if not bound and isinstance(of, t.Enum | t.Record | t.Message):
        _, _, name = of.name.rpartition(".")
        namesake = abstract.declared.get(name)
        if namesake and isinstance(namesake.node, ast.Enum | ast.Record):
            return [name]
    return bound


def _list_roles(of: t.Type) -> list[t.Role]:
    parts = (role for part in t.inside(of) for role in abstract_values.list_roles(part))
    return [part for part in parts if isinstance(part, t.Role)]
