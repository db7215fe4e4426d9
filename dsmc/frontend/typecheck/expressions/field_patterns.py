"""The patterns of fields and arguments, which are parsed as expressions: what they test and bind."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, product
from typing import TypeAlias

from dsmc.base.frozen import Frozen, Node, replace
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from dsmc.frontend.typecheck import expressions, repeats
from dsmc.frontend.typecheck.conversion import POISON, convert, poisoned
from dsmc.frontend.typecheck.elsewhere import a_type
from dsmc.frontend.typecheck.expressions import alternatives, constructors, patterns, types
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.build import compare
from dsmc.ir.names import own
from dsmc.ir.selections import Selection, has_cases, select_part
from dsmc.ir.signatures import join
from dsmc.ir.types import Type

_Path: TypeAlias = tuple[Selection, ...]


class Part(Frozen):
    """What a pattern does with a field or a part of one: it binds a name, compares, or does neither."""

    name: tuple[str, Type] | None = None
    equal: x.Expr | None = None


class FieldChecker:
    """Checks the fields of a message pattern. `code` is the scope of the names that it binds.

    A part with alternatives is bound to a hidden local, which `tests` then examine.
    """

    def __init__(self, scope: Scope, env: Env, code: Sequence[Node | None]) -> None:
        self._scope = scope
        self._outer = env
        self._code = code
        #: The environment with the names of the pattern.
        self.env = env
        #: The values of these names, from left to right.
        self.bound: list[x.Expr] = []
        #: The names that alternatives bind.
        self.from_alternatives: list[ast.Ident] = []
        self.fields: list[Part] = []
        self.nested: dict[s.NestedPart, Part] = {}
        self.tests: tuple[x.Expr, ...] = ()
        #: If the alternatives compare values that can change, this binds the number of the one that fits.
        #: The names from alternatives then depend on it.
        self.selection: s.Let | None = None
        #: The hidden local and the pattern of each part with alternatives.
        self._choices: list[tuple[x.Local, ast.Expr]] = []

    def check(self, arguments: Sequence[ast.Expr | None], kind: t.MessageKind) -> None:
        """Check an argument for each field; None matches any value."""
        self.fields = [Part()] * len(kind.fields)
        written: list[ast.Ident] = []
        for index, argument in enumerate(arguments):
            if argument is None:
                continue
            _, field_type = kind.fields[index]
            for leaf in constructors.list_leaves(self._scope, argument, field_type, self.env):
                if isinstance(leaf.written, ast.Name | ast.Alternatives):
                    written += list_pattern_names(leaf.written)
                for path, part in self._check_leaf(leaf).items():
                    if path:
                        self.nested[s.NestedPart(index, path)] = part
                    else:
                        self.fields[index] = part
        if self._choices:
            self._check_choices()

        outer = self._outer.names
        new_names = {name for name, value in self.env.names.items() if value is not outer.get(name)}
        in_order = dict.fromkeys(ident.text for ident in written)
        self.bound = [self.env.names[name] for name in in_order if name in new_names]

    def _is_compared(self, name: ast.Ident, of: Type, env: Env) -> bool:
        """A name that the pattern binds is compared with each further part for which it stands."""
        if name.text in env.names and name.text not in self._outer.names:
            return True
        return not patterns.check_binding(self._scope, name, of, self._code)

    def _check_leaf(self, leaf: constructors.Leaf) -> dict[_Path, Part]:
        """Decide whether a leaf ignores, compares or binds its part. A value may compare several parts."""
        scope = self._scope
        match leaf.written:
            case ast.Name(ast.Ident("_")):
                return {leaf.path: Part()}
            case ast.Name(ident) if self._is_compared(ident, leaf.type, self.env):
                value = _check_compared(scope, leaf.written, self.env, leaf.type)
                return {leaf.path: Part(equal=value)}
            case ast.Name(ident):
                local = x.Local(scope.fresh(ident.text), leaf.type)
                self.env = self.env.bind(ident.text, local)
            case ast.Alternatives():
                local = x.Local(scope.fresh(own("part")), leaf.type)
                self._choices.append((local, leaf.written))
            case _:
                compared = _list_compared(scope, leaf, self._outer)
                return {path: Part(equal=value) for path, value in compared}
        return {leaf.path: Part(name=(local.name, local.type))}

    def _check_choices(self) -> None:
        """Match all parts with alternatives as one tuple, because they may repeat each other's names."""
        parts, written = zip(*self._choices, strict=True)
        whole = x.Make(t.Tuple(tuple(part.type for part in parts)), parts)
        pattern = ast.TupleValue(written).at(written[0].span)
        combinations = expand(self._scope, pattern, whole.type, self.env)
        matches = [self._match(leaves, parts) for leaves in combinations]
        fits_any = alternatives.join([match.condition for match in matches])
        self.tests = (fits_any,)

        if any(match.bindings for match in matches) and self._can_change(fits_any):
            # The names must keep their values, so the code remembers which combination has fitted.
            self.selection, matches = alternatives.number(self._scope.fresh(own("fits")), matches)
        merged = alternatives.merge(self._scope, matches)
        for name, binding in merged.bindings.items():
            self.env = self.env.bind(name, binding.value)
            self.from_alternatives.append(binding.name)

    def _can_change(self, e: x.Expr) -> bool:
        mutable = (self._outer.names.get(name, x.TRUE) for name in self._outer.mutable)
        return reads_state(e) or any(x.free_names(e) & x.free_names(local) for local in mutable)

    def _match(
        self, leaves: Sequence[constructors.Leaf], parts: Sequence[x.Expr]
    ) -> alternatives.Match:
        """Match the parts with one combination of their alternatives. A path begins with its part."""
        env = self.env
        if _has_wrong_constructor(leaves):
            return _poison_names(leaves, env)

        bindings: dict[str, alternatives.Binding] = {}
        places: list[tuple[x.Expr, _Path]] = []  # the value must have the cases that lead to these
        tests: list[x.Expr] = []
        for leaf in leaves:
            part = parts[leaf.path[0].index]
            path = leaf.path[1:]
            places.append((part, path))
            match leaf.written:
                case ast.Name(ast.Ident("_")):
                    pass
                case ast.Name(ident) if not self._is_compared(ident, leaf.type, env):
                    bindings[ident.text] = alternatives.Binding(ident, select_part(part, path))
                    env = env.bind(ident.text, bindings[ident.text].value)
                case _:
                    # Only a plain name can refer to one that this pattern binds.
                    visible = env if isinstance(leaf.written, ast.Name) else self._outer
                    compared = _list_compared(self._scope, replace(leaf, path=path), visible)
                    for inner, value in compared:
                        places.append((part, inner))
                        tests.append(compare(select_part(part, inner), value))
        return alternatives.Match(x.conjunction([has_cases(places), *tests]), bindings)


def _poison_names(leaves: Sequence[constructors.Leaf], env: Env) -> alternatives.Match:
    """Bind the new names of a wrong pattern, so that their uses cause no further errors."""
    names = (name for leaf in leaves for name in list_pattern_names(leaf.written))
    new = (name for name in names if name.text != "_" and name.text not in env.names)
    bindings = {name.text: alternatives.Binding(name, POISON) for name in new}
    return alternatives.Match(POISON, bindings)


def expand(
    scope: Scope, pattern: ast.Expr, of: Type, env: Env
) -> list[tuple[constructors.Leaf, ...]]:
    """Return the leaves of each combination of the alternatives in a pattern, from left to right."""

    def list_options(leaf: constructors.Leaf) -> Iterable[tuple[constructors.Leaf, ...]]:
        if not isinstance(leaf.written, ast.Alternatives):
            return [(leaf,)]
        options = (
            tuple(replace(inner, path=(*leaf.path, *inner.path)) for inner in leaves)
            for item in leaf.written.items
            for leaves in expand(scope, item, leaf.type, env)
        )
        return alternatives.limit(scope, options, leaf.written.span)

    leaves = constructors.list_leaves(scope, pattern, of, env)
    combinations = (tuple(chain(*options)) for options in product(*map(list_options, leaves)))
    return alternatives.limit(scope, combinations, pattern.span)


def _has_wrong_constructor(leaves: Iterable[constructors.Leaf]) -> bool:
    return any(leaf.path and isinstance(leaf.type, t.Unknown) for leaf in leaves)


def check_test(
    scope: Scope, pattern: ast.Expr, value: x.Expr, env: Env, what: str = "the field"
) -> x.Expr:
    """Return the condition that a value fits a pattern that binds nothing, such as `some(_)`."""
    matches = []
    for leaves in expand(scope, pattern, value.type, env):
        if _has_wrong_constructor(leaves):
            return POISON
        paths = [leaf.path for leaf in leaves]
        tests = []
        for leaf in leaves:
            if not leaf.is_wildcard:
                for path, expected in _list_compared(scope, leaf, env, what):
                    paths.append(path)
                    tests.append(compare(select_part(value, path), expected))
        has_parts = has_cases((value, path) for path in paths)
        matches.append(alternatives.Match(x.conjunction([has_parts, *tests]), bindings={}))
    return alternatives.merge(scope, matches).condition


def _list_compared(
    scope: Scope, leaf: constructors.Leaf, env: Env, what: str = "the field"
) -> Iterator[tuple[_Path, x.Expr]]:
    """Yield the values that the parts of a field must equal, each with the path to its part.

    A variant or record cannot hold a value outside its field's type, so it is compared field by field
    if it may have one.
    """
    value = _check_compared(scope, leaf.written, env, leaf.type, what)
    constructed = None
    if not poisoned(value) and any(map(_is_narrowing, x.walk(value))):
        constructed = constructors.list_arguments(scope, leaf.written, leaf.type, env)
    if constructed is None:
        yield leaf.path, value
        return

    case, arguments = constructed
    field_types = t.field_types(leaf.type, case)
    for index, (argument, of) in enumerate(zip(arguments, field_types, strict=True)):
        path = (*leaf.path, Selection(case, index))
        if argument is None:  # the field has its default
            assert isinstance(value, x.Make)
            yield path, value.args[index]
        else:
            yield from _list_compared(scope, constructors.Leaf(argument, of, path), env, what)


def _is_narrowing(e: x.Expr) -> bool:
    return isinstance(e, x.Convert) and join(e.of.type, e.type) != e.type


def _check_compared(
    scope: Scope, written: ast.Expr, env: Env, of: Type, what: str = "the field"
) -> x.Expr:
    """Return the value that a field of the type `of` must equal.

    A value of a wider type is not narrowed, so one that does not fit equals no field and is no error.
    """
    patterns.check_numbers(scope, written, of)
    value = expressions.infer(scope, written, env, of)
    if not isinstance(written, ast.Number | ast.Negative):
        if isinstance(value.type, t.Int) and isinstance(of, t.Int):
            return value
        common = join(value.type, of)
        if common is not None and common != of:
            return convert(scope, value, common, written.span)
    return expressions.check(scope, written, env, of, what)


def order_arguments(
    scope: Scope, written: ast.Pattern, kind: t.MessageKind
) -> list[ast.Expr | None]:
    """The pattern's argument for each field; None where it has none."""
    fields = [name for name, _ in kind.fields]
    if not written.arguments:
        return [None] * len(fields)
    given: list[ast.Expr | None] = [None] * len(fields)
    typed: list[ast.NamedArgument] = []
    for place, argument in enumerate(written.arguments):
        if isinstance(argument, ast.NamedArgument) and _is_typed(scope, argument, kind):
            value: ast.Expr = ast.Name(argument.name).at(argument.name.span)
            place = fields.index(argument.name.text) if argument.name.text in fields else place
            typed.append(argument)
            scope.forgiven |= {argument.name.text}
        elif isinstance(argument, ast.NamedArgument):
            if argument.name.text not in fields:
                scope.unknown(
                    argument.name.text, argument.span, f"field of `{kind.name}`", fields, few=True
                )
                continue
            place = fields.index(argument.name.text)
            value = argument.value
        else:
            value = argument
        if place < len(fields):
            if given[place] not in (None, ast.Name(ast.Ident("_"))):
                repeats.report_repeat(scope, fields[place], argument.span)
            given[place] = value
    if typed:
        plain = ", ".join(value.span.text if value else "_" for value in given)
        help = f"the message declares the types; to bind its fields, write `{kind.name}({plain})`"
        message = "a field pattern takes a value to match, not a type"
        scope.problems.add("D301", typed[0].span, message, help=help)
    if len(written.arguments) > len(fields) or (
        len(written.arguments) < len(fields)
        and not any(isinstance(a, ast.NamedArgument) for a in written.arguments)
    ):
        scope.problems.add(
            "D311",
            written.span,
            f"`{kind.name}` has {len(fields)} field{'s' * (len(fields) != 1)}",
            help="use `_` to ignore a field",
        )
    return given


def _is_typed(scope: Scope, field: ast.NamedArgument, kind: t.MessageKind) -> bool:
    """Is `name: T` written as in a declaration? A field that holds a set can be equal to a type."""
    fields = dict(kind.fields)
    if isinstance(fields.get(field.name.text), t.Set):
        return False
    match field.value:
        case ast.Name(ident) if field.name.text not in fields and a_type(ident.text):
            return True
        case ast.Name(ident):
            return types.lookup(scope, ident.text, ident.span) is not None
    return isinstance(field.value, ast.Interval | ast.GenericType)
