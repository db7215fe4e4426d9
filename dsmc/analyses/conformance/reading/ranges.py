"""Explains a value beyond a type of the spec, and finds the constant that bounds the type."""

from __future__ import annotations

import unicodedata
from collections.abc import Collection, Iterable, Iterator
from itertools import islice

from dsmc.analyses.conformance.reading.errors import OUT_OF_RANGE, LineError, quote
from dsmc.base.frozen import Node
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.frontend.typecheck.program import check_spec
from dsmc.frontend.typecheck.traffic import inside
from dsmc.ir import types as t

Bounded = t.Int | t.Role | t.Symbols | t.Seq | t.Bag
_LISTED_IDS = 10


class OutOfRange(Exception):
    """A value that fits its type only if the type's bound is `needed`. `ids` are those of its type."""

    def __init__(self, of: Bounded, needed: int, value: object, ids: Collection[str] = ()) -> None:
        super().__init__(value)
        self.ids = ids
        self.type, self.needed, self.value = of, needed, value
        self.is_low = isinstance(of, t.Int) and needed < of.low
        if isinstance(of, t.Int):
            self.bound = of.low if self.is_low else of.high
        else:
            self.bound = of.size if isinstance(of, t.Role | t.Symbols) else of.bound or 0


def explain_excess(excess: OutOfRange, event: str, field: str, job: Job | None) -> LineError:
    """Return the error for a field of an event. The field is empty for the event's own node."""
    of, needed = excess.type, excess.needed
    if isinstance(of, t.Role | t.Symbols):
        what = "nodes" if isinstance(of, t.Role) else "values"
        message = f"the logs need {needed} {what} of `{of.name}`, but the spec has {excess.bound}"
        message += _list_ids(excess.ids)
    else:
        message = f"`{field}` of `{event}` is {quote(excess.value)}, which is beyond `{t.show(of)}`"
    verb, extent = ("lower", "most") if excess.is_low else ("raise", "least")
    help = f"widen `{t.show(of)}` in the spec; its bound must be at {extent} {needed}"
    bounds = list(_find_bounds(excess, event, field, job)) if job else []
    values = dict(check_spec(job.files, job.instance).constants) if job else {}
    names = [name for name in dict.fromkeys(_list_names(bounds)) if name in values]
    exact = [
        n for n in names if n in (b.span.text for b in bounds) and values[n].value == excess.bound
    ]
    if exact:
        options = " or ".join(f"`-D {name}={needed}`" for name in exact)
        help = f"{verb} `{'` or `'.join(exact)}` to at {extent} {needed}: {options}"
    elif names:
        help = (
            f"change `{'` or `'.join(names)}` with `-D`, so that the bound is at {extent} {needed}"
        )
    if alike := _find_spellings(excess.ids):
        help = (
            f"if {' and '.join(alike)} are the same, use one spelling in the logs; otherwise {help}"
        )
    return LineError(OUT_OF_RANGE, message, help, excess.value)


def _list_ids(ids: Collection[str]) -> str:
    rest = f" and {len(ids) - _LISTED_IDS} more" * (len(ids) > _LISTED_IDS)
    return f" (found {', '.join(map(quote, islice(ids, _LISTED_IDS)))}{rest})" if ids else ""


def _find_spellings(ids: Iterable[str]) -> list[str]:
    """Return two ids that differ only in case, outer spaces or Unicode form, visibly different."""
    seen: dict[str, str] = {}
    for id in ids:
        first = seen.setdefault(unicodedata.normalize("NFKC", id).casefold().strip(), id)
        if first != id:
            return [quote(one.encode("ascii", "backslashreplace").decode()) for one in (first, id)]
    return []


def _find_bounds(excess: OutOfRange, event: str, field: str, job: Job) -> Iterator[Node]:
    """Yield the expressions in the spec that may be the exceeded bound."""
    items = list_items(job.files)
    if isinstance(excess.type, t.Role | t.Symbols):
        named = (item for item in items if isinstance(item, ast.Role | ast.Symbols))
        counts = (item.count for item in named if item.name.text == excess.type.name)
        yield from filter(None, counts)
        return
    types = {i.name.text: i for i in items if isinstance(i, ast.TypeAlias_ | ast.Record | ast.Enum)}
    declared = (n for item in items for n in inside(item) if isinstance(n, ast.EventDeclaration))
    events = (one for one in declared if one.name.text == event)
    waiting: list[Node] = [p.type for one in events for p in one.fields if p.name.text == field]
    while waiting:
        for node in inside(waiting.pop()):
            if isinstance(node, ast.RangeType):
                if isinstance(excess.type, t.Int):
                    yield node.low if excess.is_low else node.high
            elif isinstance(node, ast.GenericType):
                yield from (one for one in node.arguments if not isinstance(one, ast.RangeType))
                waiting += [types.pop(node.name)] if node.name in types else []
            elif isinstance(node, ast.Ident) and node.text in types:
                waiting.append(types.pop(node.text))


def _list_names(bounds: Iterable[Node]) -> Iterator[str]:
    return (node.text for bound in bounds for node in inside(bound) if isinstance(node, ast.Ident))
