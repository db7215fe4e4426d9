"""Finds the conditions of a transaction that test more than the values which it has read.

Example: after `tx.read(1, rows[1])`, the test `rows[2] == 0` looks at the same variable, but at a value
that the transaction has not read. It may stand for a message that has not arrived. The result only leads
to a warning, and changes no verdict.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import TypeAlias

from dsmc.frontend.lower.requests.local import DECISIONS, find_foreign, find_sources, is_event
from dsmc.frontend.lower.requests.paths import Paths, list_reached
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.names import own
from dsmc.ir.protocol import Program
from dsmc.ir.system import Function

#: The numbered values that the transaction has recorded with `tx.read` on every path.
_Reads: TypeAlias = frozenset[x.Expr]


def find_test_of_unread(body: s.Block, program: Program, history: str) -> s.Statement | None:
    """Return the first condition of a routine that depends on an unread value which other code assigns."""
    statements = list_reached(body)
    foreign = find_foreign(body, program)
    values = _Values(program.functions)
    names: dict[str, x.Expr] = {}
    suspect_tests: list[s.Statement] = []

    def visit(statement: s.Statement, paths: set[_Reads]) -> tuple[s.Statement, set[_Reads]]:
        if not paths:
            return statement, paths
        reads = frozenset.intersection(*paths)
        if isinstance(statement, s.Let):
            names[statement.name] = values.number(statement.value, names)
        elif isinstance(statement, s.Assign | s.SetLocal):
            reads = frozenset(e for e in reads if not _changes(statement, values.list_terms([e])))
        elif isinstance(statement, DECISIONS):
            tested = (values.number(e, names) for e in s.exprs_of(statement))
            unread = values.list_terms(tested, known=reads)
            if foreign & find_sources(unread, statements, program):
                suspect_tests.append(statement)
        elif is_event(statement, history, "begin"):
            reads = frozenset()
        elif is_event(statement, history, "read") or is_event(statement, history, "read_where"):
            result = values.number(statement.args[1], names)
            reads = reads.union(values.list_shown(result))
        return statement, {reads}

    Paths(visit).run(body, frozenset())
    return next(iter(suspect_tests), None)


class _Values:
    """Value numbering: expressions get the same local if they are equal once names and calls are expanded.

    The *term* of such a local is one operation, whose operands are numbered in turn.
    """

    def __init__(self, functions: Iterable[Function]) -> None:
        self._functions = {function.name: function for function in functions}
        self._numbers: dict[x.Expr, x.Expr] = {}
        self._terms: dict[x.Expr, x.Expr] = {}

    def number(self, e: x.Expr, names: Mapping[str, x.Expr]) -> x.Expr:
        """Return the local for an expression, given those for the names in it."""
        match e:
            case x.Local(name) if name in names:
                return names[name]
            case x.Let(name, value, body):
                return self.number(body, {**names, name: self.number(value, names)})
        term = x.map_children(lambda part: self.number(part, names), e)
        if term not in self._numbers:
            self._numbers[term] = self._number_term(term)
        return self._numbers[term]

    def _number_term(self, term: x.Expr) -> x.Expr:
        """Return the local for a new term. A call gets that of the function's body."""
        match term:
            case x.Call(name, args) if name in self._functions:
                function = self._functions.pop(name)  # a recursive call stays a term
                given = dict(zip(dict(function.parameters), args, strict=True))
                value = self.number(function.body, given)
                self._functions[name] = function
            case _:
                value = x.Local(own(f"value {len(self._terms)}"), term.type)
                self._terms[value] = term
        return value

    def list_terms(self, values: Iterable[x.Expr], known: _Reads = frozenset()) -> Iterator[x.Expr]:
        """Yield the terms that compute some values from those that are `known`."""
        waiting = list(values)
        seen = set(known)
        while waiting:
            value = waiting.pop()
            if value not in seen:
                seen.add(value)
                yield self._terms[value]
                waiting += x.children(self._terms[value])

    def list_shown(self, value: x.Expr) -> Iterator[x.Expr]:
        """Yield a value, and those that can be read off it."""
        yield value
        if isinstance(term := self._terms[value], x.Convert | x.Make):
            for part in x.children(term):
                yield from self.list_shown(part)


def _changes(statement: s.Assign | s.SetLocal, terms: Iterable[x.Expr]) -> bool:
    """Does an assignment make one of the terms stand for another value?"""
    if isinstance(statement, s.SetLocal):
        return any(statement.name in x.free_names(term) for term in terms)
    return statement.place.base in terms
