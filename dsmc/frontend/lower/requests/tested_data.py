"""Finds the conditions of a transaction that test more than the values which it has read."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TypeAlias

from dsmc.frontend.lower.requests.local import DECISIONS, find_foreign, find_sources, is_event
from dsmc.frontend.lower.requests.paths import Paths, list_reached
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import default
from dsmc.ir.protocol import Program
from dsmc.ir.system import Function

#: The expressions whose values the transaction has recorded with `tx.read` on every path.
_Reads: TypeAlias = frozenset[x.Expr]


def find_test_of_unread(body: s.Block, program: Program, history: str) -> s.Statement | None:
    """Return the first condition of a routine that depends on an unread value which other code assigns."""
    statements, foreign = list_reached(body), find_foreign(body, program)
    functions = {function.name: function for function in program.functions}
    definitions: dict[str, x.Expr] = {}
    found: list[s.Statement] = []

    def expand(e: x.Expr) -> x.Expr:
        return _expand(e, definitions, functions)

    def visit(statement: s.Statement, paths: set[_Reads]) -> tuple[s.Statement, set[_Reads]]:
        if not paths:
            return statement, paths
        reads = frozenset.intersection(*paths)
        if isinstance(statement, s.Let):
            definitions[statement.name] = expand(statement.value)
        elif isinstance(statement, s.Assign | s.SetLocal):
            reads = frozenset(e for e in reads if not _changes(statement, e))
        elif isinstance(statement, DECISIONS):
            unread = [_erase(expand(e), reads) for e in s.exprs_of(statement)]
            if foreign & find_sources(unread, statements, program):
                found.append(statement)
        elif is_event(statement, history, "begin"):
            reads = frozenset()
        elif is_event(statement, history, "read") or is_event(statement, history, "read_where"):
            reads = reads.union(_list_parts(expand(statement.args[1])))
        return statement, {reads}

    Paths(visit).run(body, frozenset())
    return next(iter(found), None)


def _expand(
    e: x.Expr, definitions: Mapping[str, x.Expr], functions: Mapping[str, Function]
) -> x.Expr:
    """Replace names and calls by their values, so that equal values are spelt alike."""
    match e:
        case x.Local(name) if name in definitions:
            return definitions[name]
        case x.Let(name, value, body):
            return _expand(
                body, {**definitions, name: _expand(value, definitions, functions)}, functions
            )
        case x.Call(name, args) if name in functions:
            values = (_expand(arg, definitions, functions) for arg in args)
            given = dict(zip(dict(functions[name].parameters), values, strict=True))
            others = {key: one for key, one in functions.items() if key != name}
            return _expand(functions[name].body, given, others)
    return x.map_children(lambda part: _expand(part, definitions, functions), e)


def _list_parts(value: x.Expr) -> Iterator[x.Expr]:
    """Yield a recorded value, and the expressions whose values it shows."""
    yield value
    if isinstance(value, x.Convert | x.Make):
        for part in x.children(value):
            yield from _list_parts(part)


def _erase(e: x.Expr, reads: _Reads) -> x.Expr:
    """Replace each value that was read by a constant."""
    return default(e.type) if e in reads else x.map_children(lambda part: _erase(part, reads), e)


def _changes(statement: s.Assign | s.SetLocal, read: x.Expr) -> bool:
    """Does an assignment make an expression that was read stand for another value?"""
    if isinstance(statement, s.SetLocal):
        return statement.name in x.free_names(read)
    return statement.place.base in x.walk(read)
