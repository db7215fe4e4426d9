"""Reports a wrong argument of a component once, at its `use`.

The type checker sees only the expanded code. With `use kv: Store<1..5000, bool>`, it finds an error at
every map over `Key` in the library. The user has made one mistake, and can correct it only at the `use`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from dsmc.base.diagnostics import Diagnostic, Note, Problems
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.ir import types as t
from dsmc.ir.expr import Lit

#: The members whose meaning follows from the arguments alone.
_DEFINITIONS = ast.Const | ast.TypeAlias_ | ast.Enum | ast.Record
#: The errors that reject a range, a size or a constant. Others in a user's component are its author's.
_OF_ARGUMENTS = ("D305", "D306", "D402", "D403")


class ComponentUse(NamedTuple):
    """An instance of a component, with what the names of its members begin with."""

    component: ast.Component
    use: ast.Use
    prefix: str

    def declares(self, name: str) -> bool:
        """Return whether an expanded name, such as `Client.kv.put`, belongs to this instance."""
        return f".{self.prefix}" in f".{name}"


class AttributedProblems(Problems):
    """Remembers the declaration of each problem. Its place alone is the same in all instances."""

    def __init__(self) -> None:
        super().__init__()
        #: The expanded names of the declarations that are being checked, the innermost last.
        self.checking: Sequence[str] = ()
        self.declarations: defaultdict[Diagnostic, set[str]] = defaultdict(set)

    def add(self, code: str, span: Span, message: str, **details: Any) -> None:
        """Note a problem of the declaration that is being checked."""
        super().add(code, span, message, **details)
        if self.checking:
            self.declarations[self._found[-1]].add(self.checking[-1])


class _Blame(NamedTuple):
    """An error, the instances of which one has caused it, and the arguments that its code depends on."""

    error: Diagnostic
    suspects: list[ComponentUse]
    arguments: frozenset[str]

    def explains(self, other: _Blame) -> bool:
        """Return whether the other error may have the same cause."""
        if self.suspects[0] not in other.suspects:
            return False
        return not other.arguments or not self.arguments.isdisjoint(other.arguments)


def move_to_uses(
    problems: AttributedProblems, uses: Sequence[ComponentUse], constants: Mapping[str, Lit]
) -> list[Diagnostic]:
    """Return the errors, with one at the `use` in place of all that an argument causes."""
    errors = []
    blames: list[_Blame] = []
    for error in problems.sorted():
        if causes := _blame(error, problems.declarations[error], uses):
            blames += causes
        else:
            errors.append(error)

    reported: list[_Blame] = []
    for blame in sorted(blames, key=_rate_vagueness):
        if not any(earlier.explains(blame) for earlier in reported):
            reported.append(blame)

    misused = [blame.suspects[0].use for blame in reported]
    misused += [used.use for used in uses if _has_invalid_type(used.use, errors)]
    for use in misused:
        errors = [error for error in errors if not _follows_from(error, use)]
    errors += [_report(_explain_wrong_type(blame, constants)) for blame in reported]
    # Two instances may blame each other, and a spec without errors would be accepted.
    return sorted(errors or problems.sorted(), key=lambda error: error.order)


def _has_invalid_type(use: ast.Use, errors: Sequence[Diagnostic]) -> bool:
    return any(argument.span.contains(error.span) for argument in use.arguments for error in errors)


def _follows_from(error: Diagnostic, use: ast.Use) -> bool:
    """Return whether an error may only be a consequence of a wrong argument.

    Such an error is at a member, like `kv.put`, or in a hidden step, which has the place of the name.
    """
    if error.span == use.name.span:
        return True
    if any(argument.span.contains(error.span) for argument in use.arguments):
        return False
    return error.span.text.startswith(f"{use.name.text}.")


def _rate_vagueness(blame: _Blame) -> tuple[int, bool, int]:
    """The most useful error concerns exactly one instance and one argument."""
    return len(blame.suspects), not blame.arguments, len(blame.arguments)


def _blame(error: Diagnostic, declarations: set[str], uses: Sequence[ComponentUse]) -> list[_Blame]:
    """Find the causes of an error inside a component. Return nothing if it should stay in its place."""
    around = [use for use in uses if use.component.span.contains(error.span)]
    is_standard = is_prelude(error.span.source)
    if not around or not (is_standard or error.code in _OF_ARGUMENTS):
        return []
    owners = [use for use in around if any(map(use.declares, declarations))]
    # Each instance in which the error arose is to blame. If none is known, any of them may be.
    groups = [[owner] for owner in owners] or [around]

    blames = []
    for group in groups:
        suspects = [_find_written_use(use, uses) for use in group]
        involved = [use for use in suspects if _list_arguments(use, error.span)]
        if involved:
            blames.append(_Blame(error, involved, _list_arguments(involved[0], error.span)))
        elif is_standard:
            blames.append(_Blame(error, suspects, frozenset()))
    return blames


def _find_written_use(inner: ComponentUse, uses: Iterable[ComponentUse]) -> ComponentUse:
    """Return the nearest `use` in the user's files, since one standard component may use another."""
    enclosing = [use for use in uses if inner.prefix.startswith(use.prefix)]
    written = [outer for outer in enclosing if not is_prelude(outer.use.span.source)]
    return max(written, key=lambda use: len(use.prefix), default=inner)


def _list_arguments(instance: ComponentUse, place: Span) -> frozenset[str]:
    """Return the arguments that the code at a place mentions, directly or through definitions."""
    component = instance.component
    given = {parameter.text for parameter in component.type_parameters}
    given.update(constant.name.text for constant in instance.use.constants)
    definitions = [member for member in component.members if isinstance(member, _DEFINITIONS)]
    unvisited = {definition.name.text: definition.span for definition in definitions}
    names = [node for node in inside(component) if isinstance(node, ast.Ident)]

    arguments = set()
    places = [place]
    while places:
        place = places.pop()
        mentioned = {name.text for name in names if place.contains(name.span)}
        arguments |= mentioned & given
        places += [unvisited.pop(name) for name in mentioned - given if name in unvisited]
    return frozenset(arguments)


def _explain_wrong_type(blame: _Blame, constants: Mapping[str, Lit]) -> _Blame:
    """Reword the error of a constant whose value is of another type than its default."""
    instance = blame.suspects[0]
    declared = [member for member in instance.component.members if isinstance(member, ast.Const)]
    defaults = {constant.name.text: constant.value for constant in declared}

    # A constant that is set by a model or by `-D` is not among the arguments.
    for name in sorted(blame.arguments or defaults):
        given = constants.get(instance.prefix + name)
        if given is None or isinstance(given.type, t.Unknown):
            continue
        example = _find_literal(name, defaults)
        if isinstance(example, ast.Number) and not isinstance(given.type, t.Int):
            needed = "an integer"
        elif isinstance(example, ast.Truth) and given.type != t.BOOL:
            needed = "`true` or `false`"
        else:
            continue
        error = replace(blame.error, message=f"`{name}` must be {needed}", label="")
        return _Blame(error, [instance], frozenset({name}))
    return blame


def _find_literal(name: str, defaults: Mapping[str, ast.Expr | None]) -> ast.Expr | None:
    """Follow a constant's default through names and `if`, to a value that shows its type."""
    unvisited = dict(defaults)
    value = unvisited.pop(name, None)
    while True:
        match value:
            case ast.Name(ident):
                value = unvisited.pop(ident.text, None)
            case ast.Conditional(_, then, _):
                value = then
            case _:
                return value


def _report(blame: _Blame) -> Diagnostic:
    """Return the error at the `use`, with its original place as a note."""
    error = blame.error
    first, *others = blame.suspects
    notes = [Note(other.use.name.span, "or in this one") for other in others]
    notes.append(Note(error.span, error.label or "the component needs this"))
    arguments = " or ".join(f"`{name}`" for name in sorted(blame.arguments))
    return replace(
        error,
        span=first.use.name.span,
        label=f"in this instance of `{first.component.name.text}`",
        notes=(*notes, *error.notes),
        help=f"change its argument {arguments}" if arguments else error.help,
    )
