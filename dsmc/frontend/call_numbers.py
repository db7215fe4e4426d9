"""Decides whether a spec can tell how the calls of a `RemoteCall` are numbered.

Example: `lose api.Reply when number == 2` means the second call, but only while numbers are not reused.
So `ENDLESS` must not be inferred for that spec (see `checker.inputs.endless_calls`).

The search covers the whole typed program, in which all spellings of a read have the same few forms. A value
that may hold a request or a reply is allowed only in the forms that ignore its number, such as asking for
its kind or counting it. Any other form counts as a use, and so does a feature that the row
`REUSED_NUMBERS` does not allow.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import Frozen, Node
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.faults import CORRUPT
from dsmc.ir.features import name_fault_forms
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import MESSAGE_FLAGS, CallInstance, Fault, Handler, Proc, Process, Program
from dsmc.ir.shortcuts import REUSED_NUMBERS
from dsmc.ir.system import Function, Take

#: The local name by which the condition of a fault reads the field `number` of its message.
_NUMBER_IN_FAULT = own("field.number")
#: These operators only count messages.
_COUNTING = (Op.BAG_LEN, Op.LEN)
#: These compare messages, which shows no number if one operand is of another kind, or empty.
_COMPARING = (Op.EQ, Op.NE, Op.IN, Op.BAG_HAS, Op.CONTAINS)
#: These quantifiers neither compare the messages over which they range, nor depend on their order.
_VISITING = (
    *(x.Quantifier.FORALL, x.Quantifier.EXISTS),
    *(x.Quantifier.SUM, x.Quantifier.MIN, x.Quantifier.MAX),
)
_Expression = x.Lit | x.Local | x.Global | x.Apply | x.Make | x.Field | x.Fold | x.Call | x.Convert


def is_number_visible(instance: CallInstance, program: Program) -> bool:
    """Return whether anything but the library may read or give the number of a call."""
    if not REUSED_NUMBERS.applies(program, despite=_list_unrelated_features(instance, program)):
        return True
    return _NumberSearch(instance, program).is_in(program)


def _list_unrelated_features(instance: CallInstance, program: Program) -> Iterator[str]:
    """Yield the declined features that concern only the other messages of a program."""
    kinds = (instance.request, instance.reply)
    others = {message.kind.name for message in program.messages}.difference(kinds)
    if all(fault.message in others for fault in program.faults if fault.name == CORRUPT):
        yield from name_fault_forms(CORRUPT)
    own_messages = [program.message(kind) for kind in kinds]
    for flag in MESSAGE_FLAGS:
        if not any(getattr(message, flag) for message in own_messages):
            yield flag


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
        if self._names_number(part) or not self._handles_messages_blindly(part):
            return True
        return any(map(self.is_in, _list_parts(part)))

    def _is_of_library(self, code: Handler | Process) -> bool:
        """A handler of the library has the place of its `use` line, or else runs a callback."""
        called = {st.procedure for st in s.find_all(code.body, s.CallProc)}
        return code.span in self._use_lines or not called.isdisjoint(self._callbacks)

    def _handles_messages_blindly(self, part: Frozen) -> bool:
        """Does a part treat all messages in its own operands alike, whatever their numbers are?"""
        operands = x.children(part) if isinstance(part, x.Fold) else _list_parts(part)
        numbered = [operand for operand in operands if self._may_have_number(operand)]
        if not numbered:
            return True
        match part:
            case x.Make(t.Set()):
                return False  # it merges equal messages
            case x.Field() | x.IsCase() | x.Let() | x.Cond() | x.Convert() | x.Make():
                return True  # these pass the message on, or read one field
            case x.Call() | Function() | x.Binder():
                return True  # the function or the quantifier is searched itself
            case x.Fold(x.Quantifier.BAG):
                return True
            case x.Fold(quantifier, _, body):
                return quantifier in _VISITING and not self._may_have_number(body)
            case x.Apply(op) if op in _COMPARING:
                return len(numbered) == 1 and any(map(_is_fixed, part.args))
            case x.Apply(op):
                return op in _COUNTING
        return False

    def _may_have_number(self, part: Node) -> bool:
        """Is it an expression whose value may contain a request or a reply, other than a literal one?"""
        match part:
            case x.Cond(_, yes, no):
                return self._may_have_number(yes) or self._may_have_number(no)
            case x.Let(_, _, body):
                return self._may_have_number(body)
            case x.Lit() | x.Make() if _is_fixed(part):
                return False
        return isinstance(part, _Expression) and self._has_messages(part.type)

    def _names_number(self, part: Frozen) -> bool:
        match part:
            case x.Field(of, case, 0):
                return self._is_own_kind(of.type, case)
            case x.Make(t.Message() as of, _, case) | x.Lit((case, *_), t.Message() as of):
                return self._is_own_kind(of, case)
            case x.Global(name):
                return name in self._counters | self._pending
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
