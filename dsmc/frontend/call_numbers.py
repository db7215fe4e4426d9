"""Decides whether a spec can tell how the calls of a `RemoteCall` are numbered.

Example: `lose api.Reply when number == 2` means the second call, but only while numbers are not reused.
So `ENDLESS` must not be inferred for that spec (see `checker.inputs.endless_calls`).

The search covers the whole typed program, in which all spellings of a read have the same few forms.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import Frozen, Node
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import CallInstance, Fault, Handler, Proc, Process, Program
from dsmc.ir.system import Function, Take

#: The local name by which the condition of a fault reads the field `number` of its message.
_NUMBER_IN_FAULT = own("field.number")
_COMPARISONS = (Op.EQ, Op.NE, Op.LT, Op.LE, Op.GT, Op.GE, Op.IN, Op.BAG_HAS, Op.CONTAINS)


def is_number_visible(instance: CallInstance, program: Program) -> bool:
    """Return whether anything but the library reads or gives the number of a call."""
    return _NumberSearch(instance, program).is_in(program)


class _NumberSearch:
    """Looks for the numbers of one instance."""

    def __init__(self, instance: CallInstance, program: Program) -> None:
        self._kinds = {instance.request, instance.reply}
        self._counters = {v.name for v in instance.select("calls", program.variables)}
        self._pending = {v.name for v in instance.select("pending", program.variables)}
        self._use_lines = {used.span for used in program.instances if used.is_standard}
        self._callbacks = {proc.name for proc in program.procs if proc.is_callback}

    def is_in(self, part: Frozen) -> bool:
        """Does a part of the program, or anything inside it, use a number?"""
        match part:
            case Proc() | Function() if is_prelude(part.span.source):
                return False
            case Handler() | Process() if self._is_of_library(part):
                return False
            case x.Let(name, _, body) if name not in x.free_names(body):
                return self.is_in(body)  # `match` binds every field, even for `_`
            case x.Apply() if self._only_counts_pending(part):
                return False
        return self._uses_number(part) or any(map(self.is_in, _list_parts(part)))

    def _is_of_library(self, code: Handler | Process) -> bool:
        """A handler of the library has the place of its `use` line, or else runs a callback."""
        called = {st.procedure for st in s.walk(code.body) if isinstance(st, s.CallProc)}
        return code.span in self._use_lines or not called.isdisjoint(self._callbacks)

    def _uses_number(self, part: Frozen) -> bool:
        match part:
            case x.Field(of, case, 0):
                return self._is_own_kind(of.type, case)
            case x.Make(t.Message() as of, _, case) | x.Lit((case, *_), t.Message() as of):
                return self._is_own_kind(of, case)
            case x.Global(name):
                return name in self._counters | self._pending
            case x.Apply(op, operands) if op in _COMPARISONS:
                has_messages = any(self._has_messages(operand.type) for operand in operands)
                return has_messages and not any(map(_is_fixed, operands))
            case x.Fold(x.Quantifier.SET, _, element):
                return self._has_messages(element.type)  # a set compares its elements
            case s.Pattern(kind, bound, equal) if kind in self._kinds:
                return bound[0] is not None or equal[0] is not None
            case Fault() if part.message in self._kinds:
                return _NUMBER_IN_FAULT in x.free_names(part.when)
            case Take(_, name, _, labels):
                given = dict(labels)
                return ".number" in given and given.get("message", name) in self._kinds
        return False

    def _only_counts_pending(self, test: x.Apply) -> bool:
        """Is it `pending.len`, or a comparison of `pending` with the empty set?"""
        match test:
            case x.Apply(Op.COUNT, (x.Apply(Op.GET, (x.Global(name), _)),)):
                return name in self._pending
            case x.Apply(Op.EQ | Op.NE, (x.Apply(Op.GET, (x.Global(name), _)), x.Lit(numbers))):
                return name in self._pending and not numbers
        return False

    def _is_own_kind(self, of: t.Type, case: int) -> bool:
        return isinstance(of, t.Message) and of.kinds[case].name in self._kinds

    def _has_messages(self, of: t.Type) -> bool:
        """Can a value of the type contain a request or a reply?"""
        messages = (inner for inner in t.inside(of) if isinstance(inner, t.Message))
        return any(kind.name in self._kinds for message in messages for kind in message.kinds)


def _is_fixed(operand: x.Expr) -> bool:
    """Is it a message of one known kind, or empty? Then it is enough to search the operand itself."""
    if isinstance(operand.type, t.Message):
        return isinstance(operand, x.Make | x.Lit)
    return isinstance(operand, x.Lit) and not operand.value


def _list_parts(part: Frozen) -> Iterator[Node]:
    for field in part._fields:
        yield from _flatten(getattr(part, field))


def _flatten(value: object) -> Iterator[Node]:
    if isinstance(value, Node):
        yield value
    elif isinstance(value, tuple):
        for element in value:
            yield from _flatten(element)
