"""Warns of what a `Store` with `CONTENT_VERSIONS` offers, but S3 does not.

The table in docs/reference/components.md lists these restrictions. The model numbers the ETags of a key in
the order in which they first occur, so a design that uses them as fencing tokens would otherwise hold.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import RESULT, split_qualified
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify_block

_USE_ONE_KEY = "keep the fence and the data in one key, and use `{store}.put_if_version`"
_STORE_DEADLINE = (
    "keep a deadline in the value, and take the key over with `{store}.put_if_version`"
)
_POLL = "poll with `{store}.get` or `{store}.list`, or model notifications as unordered messages"
#: The members for which S3 has no counterpart, and what to do instead.
_MISSING = {
    **dict.fromkeys(("put_fenced", "delete_fenced"), _USE_ONE_KEY),
    **dict.fromkeys(("grant", "renew", "revoke", "expire"), _STORE_DEADLINE),
    **dict.fromkeys(("watch", "unwatch", "changed", "compacted"), _POLL),
}
_ORDERING = (Op.LT, Op.LE, Op.GT, Op.GE, Op.LEAST, Op.GREATEST, Op.ADD, Op.SUB)


def check_s3(written: Program, store: str) -> Iterator[Diagnostic]:
    """Yield the warnings for one instance of `Store`."""
    bucket = _Bucket(written, store)
    warnings = (*bucket.check_calls(), *bucket.check_handlers(), *bucket.check_versions())
    own = (warning for warning in warnings if not is_prelude(warning.span.source))
    yield from {warning.span: warning for warning in own}.values()


class _Bucket:
    def __init__(self, written: Program, store: str) -> None:
        self._program = written
        self._store = store
        _, self._name = split_qualified(store)
        self._units = list_units(written)
        self._operations = {
            proc.name: proc.written_name.rpartition(".")[2]
            for proc in written.procs
            if proc.instance == store
        }

    def check_calls(self) -> Iterator[Diagnostic]:
        """Warn of the operations, arguments and results that S3 lacks."""
        for unit in self._units:
            for call in s.walk(unit.code):
                if isinstance(call, s.CallProc) and call.procedure in self._operations:
                    yield from self._check_call(unit, call)

    def _check_call(self, unit: Unit, call: s.CallProc) -> Iterator[Diagnostic]:
        operation = self._operations[call.procedure]
        if operation in _MISSING:
            message = f"S3 has no call like `{self._name}.{operation}`"
            yield self._warn(call.span, message, _MISSING[operation])
        elif operation == "delete" and _is_result_read(call, unit.code):
            result = f"the result of `{self._name}.delete`"
            message = f"{result} is used, but on S3 a missing key gives success too"
            help = "to choose one winner, create a key with `{store}.put_if_absent`"
            yield self._warn(call.span, message, help)
        elif any(map(self._may_be_lease, call.args)):
            message = "S3 has no time to live: only a lifecycle rule removes objects, after days"
            yield self._warn(call.span, message, _STORE_DEADLINE)

    def _may_be_lease(self, argument: x.Expr) -> bool:
        of = argument.type
        is_lease = isinstance(of, t.Message) and of.name == f"{self._store}.Lease"
        return is_lease and argument != x.Lit(t.default(of), of)  # the default is `no_lease`

    def check_handlers(self) -> Iterator[Diagnostic]:
        """Warn of the handlers of a watch."""
        for proc in self._program.procs:
            instance, callback = split_qualified(proc.handles)
            if instance == self._name and callback in _MISSING:
                yield self._warn(proc.span, "S3 has no watches", _MISSING[callback])

    def check_versions(self) -> Iterator[Diagnostic]:
        """Warn of code that orders ETags, or reads the version of a whole listing."""
        etags = Spread(self._program, self._units, self._is_etag)
        for unit in self._units:
            for statement in s.walk(unit.code):
                for part in (part for e in s.exprs_of(statement) for part in x.walk(e)):
                    span = part.span if part.span.source.name else statement.span
                    if self._is_version_in(part, "Listing"):
                        help = "use the version of each key, in `entries`"
                        yield self._warn(span, "on S3, a whole listing has no version", help)
                    elif any(etags.reaches(unit, operand) for operand in _list_ordered(part)):
                        message = "this needs ordered versions, but the ETags of S3 are hashes"
                        help = "compare them only for equality, and keep a counter in the value"
                        yield self._warn(span, message, help)

    def _is_etag(self, source: x.Expr | s.CallProc) -> bool:
        if isinstance(source, s.CallProc):
            return self._operations.get(source.procedure) == "put_if_version"
        if isinstance(source, x.Call):
            return source.function == f"{self._store}.version_of"
        return self._is_version_in(source, "Entry")

    def _is_version_in(self, part: x.Expr, record: str) -> bool:
        if not (isinstance(part, x.Field) and isinstance(part.of.type, t.Record)):
            return False
        field, _ = part.of.type.fields[part.index]
        return part.of.type.name == f"{self._store}.{record}" and field == "version"

    def _warn(self, span: Span, message: str, help: str) -> Diagnostic:
        label = "with `CONTENT_VERSIONS`, the store stands for S3"
        return Diagnostic("D892", message, span, label, help.format(store=self._name))


def _list_ordered(part: x.Expr) -> tuple[x.Expr, ...]:
    """Return the operands on whose order an expression depends."""
    match part:
        case x.Apply(Op.GT | Op.LE, (_, x.Lit(0))) | x.Apply(Op.LT | Op.GE, (x.Lit(0), _)):
            return ()  # this only asks whether the key exists
        case x.Apply(op, operands) if op in _ORDERING:
            return operands
        case x.Fold(x.Quantifier.MIN | x.Quantifier.MAX, _, body):
            return (body,)
    return ()


def _is_result_read(call: s.CallProc, block: s.Block) -> bool:
    return any(call.result in x.free_names(expr) for expr in s.all_exprs(block))


# ---------------------------------------------------------------- origins
# Finds the expressions that may hold a value from a given source, such as a version from a store.
#
# Example: after `send Token(entry.version)` and `on Token(n) { highest := n }`, both `n` and `highest` may
# hold a version. Each variable, parameter and field is a *cell*, and the value spreads along assignments
# until no cell is added. The order of statements is ignored. An option or a collection counts as its content.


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
