"""Warns of what a `Store` with `CONTENT_VERSIONS` offers, but S3 does not.

The table in docs/reference/components.md lists these restrictions. The model numbers the ETags of a key in
the order in which they first occur, so a design that uses them as fencing tokens would otherwise hold.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Span
from dsmc.frontend.pitfalls.origins import Spread, Unit, list_units
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import split_qualified
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program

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
