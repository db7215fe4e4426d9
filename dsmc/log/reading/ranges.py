"""Explains a value beyond a type of the spec, and finds the constant that bounds the type."""

from __future__ import annotations

import unicodedata
from collections.abc import Collection, Iterable, Iterator
from itertools import islice

from dsmc.base.frozen import Node
from dsmc.base.line_errors import OUT_OF_RANGE, LineError, quote
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.frontend.typecheck.program import check_spec
from dsmc.ir import types as t

Bounded = t.Int | t.Role | t.Symbols | t.Seq | t.Bag
_LISTED_IDS = 10


class OutOfRange(Exception):
    """A value that fits its type only if the type's bound is `needed`. `ids` are those of its type."""

    def __init__(
        self, type: Bounded, needed: int, value: object, ids: Collection[str] = ()
    ) -> None:
        super().__init__(value)
        self.ids = ids
        self.type = type
        self.needed = needed
        self.value = value
        self.is_low = isinstance(type, t.Int) and needed < type.low
        if isinstance(type, t.Int):
            self.bound = type.low if self.is_low else type.high
        elif isinstance(type, t.Role | t.Symbols):
            self.bound = type.size
        else:
            self.bound = type.bound or 0
        self.distance = abs(needed - self.bound)


def explain_excess(excess: OutOfRange, event: str, field: str, job: Job | None) -> LineError:
    """Return the error for a field of an event. The field is empty for the event's own node."""
    if isinstance(excess.type, t.Role | t.Symbols):
        what = "nodes" if isinstance(excess.type, t.Role) else "values"
        message = f"the logs need {excess.needed} {what} of `{excess.type.name}`"
        message += f", but the spec has {excess.bound}{_list_ids(excess.ids)}"
    else:
        shown_type = t.show(excess.type)
        message = f"`{field}` of `{event}` is {quote(excess.value)}, which is beyond `{shown_type}`"

    help = _advise_widening(excess, event, field, job)
    if alike := " and ".join(_find_spellings(excess.ids)):
        help = f"if {alike} are the same, use one spelling in the logs; otherwise {help}"
    return LineError(OUT_OF_RANGE, message, help, excess.value)


def _advise_widening(excess: OutOfRange, event: str, field: str, job: Job | None) -> str:
    """Say how to widen a type, if possible by naming the constants that its bound depends on."""
    needed = f"at most {excess.needed}" if excess.is_low else f"at least {excess.needed}"
    if job:
        bounds = list(_find_bounds(excess, event, field, job))
        constants = dict(check_spec(job.files, job.instance).constants)
        names = [name for name in dict.fromkeys(_list_names(bounds)) if name in constants]
        # If a constant is the whole bound, its new value is known.
        bound_texts = {bound.span.text for bound in bounds}
        exact = [
            name for name in names if name in bound_texts and constants[name].value == excess.bound
        ]
        if exact:
            verb = "lower" if excess.is_low else "raise"
            options = " or ".join(f"`-D {name}={excess.needed}`" for name in exact)
            return f"{verb} `{'` or `'.join(exact)}` to {needed}: {options}"
        if names:
            return f"change `{'` or `'.join(names)}` with `-D`, so that the bound is {needed}"
    return f"widen `{t.show(excess.type)}` in the spec; its bound must be {needed}"


def _list_ids(ids: Collection[str]) -> str:
    rest = f" and {len(ids) - _LISTED_IDS} more" if len(ids) > _LISTED_IDS else ""
    return f" (found {', '.join(map(quote, islice(ids, _LISTED_IDS)))}{rest})" if ids else ""


def _find_spellings(ids: Iterable[str]) -> list[str]:
    """Return two ids that differ only in case, outer spaces or Unicode form, visibly different."""
    seen: dict[str, str] = {}
    for id in ids:
        first = seen.setdefault(unicodedata.normalize("NFKC", id).casefold().strip(), id)
        if first != id:
            return [
                quote(text.encode("ascii", "backslashreplace").decode()) for text in (first, id)
            ]
    return []


def _find_bounds(excess: OutOfRange, event: str, field: str, job: Job) -> Iterator[Node]:
    """Yield the expressions in the spec that may be the exceeded bound."""
    items = list_items(job.files)
    if isinstance(excess.type, t.Role | t.Symbols):
        named = (item for item in items if isinstance(item, ast.Role | ast.Symbols))
        counts = (item.count for item in named if item.name.text == excess.type.name)
        yield from filter(None, counts)
        return

    # Search the type of the field, and each declared type that it refers to.
    unvisited = {
        item.name.text: item
        for item in items
        if isinstance(item, ast.TypeAlias_ | ast.Record | ast.Enum)
    }
    waiting = list(_find_field_types(items, event, field))
    while waiting:
        for node in inside(waiting.pop()):
            if isinstance(node, ast.RangeType):
                if isinstance(excess.type, t.Int):
                    yield node.low if excess.is_low else node.high
            elif isinstance(node, ast.GenericType):
                yield from (arg for arg in node.arguments if not isinstance(arg, ast.RangeType))
                if node.name in unvisited:
                    waiting.append(unvisited.pop(node.name))
            elif isinstance(node, ast.Ident) and node.text in unvisited:
                waiting.append(unvisited.pop(node.text))


def _find_field_types(items: Iterable[Node], event: str, name: str) -> Iterator[Node]:
    for item in items:
        for node in inside(item):
            if isinstance(node, ast.EventDeclaration) and node.name.text == event:
                yield from (field.type for field in node.fields if field.name.text == name)


def _list_names(bounds: Iterable[Node]) -> Iterator[str]:
    return (node.text for bound in bounds for node in inside(bound) if isinstance(node, ast.Ident))
