"""Finds the expressions that may hold a value from a given source, such as a version from a store.

Example: after `send Token(entry.version)` and `on Token(n) { highest := n }`, both `n` and `highest` may
hold a version. Each variable, parameter and field is a *cell*, and the value spreads along assignments
until no cell is added. The order of statements is ignored. An option or a collection counts as its content.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import NamedTuple

from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import RESULT
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify_block


class Unit(NamedTuple):
    """Code with its own local names. The `scope` of a procedure or function is its name."""

    scope: Hashable
    code: s.Block

    def list_parts(self) -> Iterator[x.Expr]:
        """Yield all its expressions, at any depth."""
        for expression in s.all_exprs(self.code):
            yield from x.walk(expression)


class Cell(NamedTuple):
    """A local of a unit, a field of a record or message, or without an `owner` a variable."""

    owner: Hashable
    name: str | int


def list_units(program: Program) -> list[Unit]:
    """Return the spec's own code with its guards, without the branches that its constants rule out."""
    blocks = [program.init, *program.starts]
    blocks += [(s.If(action.guard, action.body),) for action in program.actions]
    for code in program.codes:
        blocks += [*code.start, *(process.body for process in code.processes)]
        for guarded in (code.actions, code.on_crash, code.on_restart):
            blocks += [(s.If(member.when, member.body),) for member in guarded]
        for handlers in (code.handlers, code.quorum_handlers):
            arms = (s.Arm(handler.pattern, handler.when, handler.body) for handler in handlers)
            blocks += [(s.Receive((arm,)),) for arm in arms]

    named: dict[Hashable, s.Block] = dict(enumerate(blocks))
    for proc in program.procs:
        if not is_prelude(proc.span.source):
            named[proc.name] = proc.body
    for function in program.functions:
        if not is_prelude(function.span.source):
            named[function.name] = (s.SetLocal(RESULT, function.result, function.body),)
    return [Unit(scope, simplify_block(code)) for scope, code in named.items()]


class Spread:
    """The cells that may hold a value which an expression or a call yields if it `is_source`."""

    def __init__(
        self,
        program: Program,
        units: Sequence[Unit],
        is_source: Callable[[x.Expr | s.CallProc], bool],
    ) -> None:
        self._is_source = is_source
        self._parameters = {proc.name: proc.parameters for proc in program.procs}
        self._parameters |= {function.name: function.parameters for function in program.functions}
        self._cells: set[Cell] = set()
        while True:
            known = len(self._cells)
            for unit in units:
                for statement in s.walk(unit.code):
                    self._follow_statement(unit, statement)
                for part in unit.list_parts():
                    self._follow_expression(unit, part)
            if len(self._cells) == known:
                return

    def reaches(self, unit: Unit, value: x.Expr) -> bool:
        """May an expression of a unit be such a value, or an option or collection of them?"""
        if self._is_source(value):
            return True
        if cell := _find_cell(unit, value):
            return cell in self._cells
        return any(self.reaches(unit, part) for part in _list_passed_on(value))

    def _assign(self, cell: Cell, unit: Unit, value: x.Expr) -> None:
        if self.reaches(unit, value):
            self._cells.add(cell)

    def _pass_arguments(self, unit: Unit, callee: str, arguments: Sequence[x.Expr]) -> None:
        for (name, _), argument in zip(self._parameters.get(callee, ()), arguments, strict=False):
            self._assign(Cell(callee, name), unit, argument)

    def _follow_statement(self, unit: Unit, statement: s.Statement) -> None:
        match statement:
            case s.Assign(place, value):
                target = place.value
                while (cell := _find_cell(unit, target)) is None:
                    target, *_ = x.children(target)
                self._assign(cell, unit, value)
            case s.Let(name, value) | s.SetLocal(name, _, value):
                self._assign(Cell(unit.scope, name), unit, value)
            case s.Pick(name, _, domain) | s.For(name, _, domain):
                self._assign(Cell(unit.scope, name), unit, domain)
            case s.CallProc(callee, arguments, result):
                self._pass_arguments(unit, callee, arguments)
                if self._is_source(statement) or Cell(callee, RESULT) in self._cells:
                    self._cells.add(Cell(unit.scope, result))
            case s.Receive(arms):
                for arm in arms:
                    if arm.pattern:
                        self._bind_fields(unit, arm.pattern)

    def _bind_fields(self, unit: Unit, pattern: s.Pattern) -> None:
        outer_fields = range(len(pattern.bound) - len(pattern.nested))
        fields = (*outer_fields, *(part.field for part in pattern.nested))
        for field, bound in zip(fields, pattern.bound, strict=True):
            if bound and Cell(pattern.kind, field) in self._cells:
                name, _ = bound
                self._cells.add(Cell(unit.scope, name))

    def _follow_expression(self, unit: Unit, part: x.Expr) -> None:
        match part:
            case x.Let(name, value):
                self._assign(Cell(unit.scope, name), unit, value)
            case x.Fold(binders=binders):
                for binder in binders:
                    self._assign(Cell(unit.scope, binder.name), unit, binder.domain)
            case x.Call(callee, arguments):
                self._pass_arguments(unit, callee, arguments)
            case x.Make(of, arguments, case) if owner := _identify_case(of, case):
                for index, argument in enumerate(arguments):
                    self._assign(Cell(owner, index), unit, argument)


def _find_cell(unit: Unit, value: x.Expr) -> Cell | None:
    """Return the cell that an expression reads as a whole, if there is one."""
    match value:
        case x.Local(name):
            return Cell(unit.scope, name)
        case x.Global(name):
            return Cell(None, name)
        case x.Call(function):
            return Cell(function, RESULT)
        case x.Field(whole, case, index) if owner := _identify_case(whole.type, case):
            return Cell(owner, index)
    return None


def _identify_case(of: t.Type, case: int) -> Hashable:
    """Return the owner of the cells for the fields of a type, or None if it only wraps its content."""
    match of:
        case t.Record(name) if not t.element_of(of):
            return name
        case t.Message(kinds, is_entry=False):
            return kinds[case].name
        case t.Tuple():
            return of
    return None


def _list_passed_on(value: x.Expr) -> Sequence[x.Expr]:
    """Return the parts whose content an expression may have. Keys, conditions and counted sets are none."""
    match value:
        case x.Apply(Op.GET | Op.AT, (collection, _)):
            return (collection,)
        case x.Apply(Op.COUNT | Op.LEN | Op.BAG_LEN):
            return ()
        case x.Make(of, _, case) if _identify_case(of, case):
            return ()
        case x.Let(body=body) | x.Fold(body=body):
            return (body,)
    return () if value.type == t.BOOL else x.children(value)
