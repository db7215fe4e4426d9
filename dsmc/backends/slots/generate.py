"""Generates Python code that reaches the state only through a `Recorder`.

The meaning of every expression and statement comes from the Python back end. The subclasses here replace
only the code that reads and assigns variables. Where they can, they use a view instead of a read, and a
change instead of a write, and they touch only those slots of a channel that can matter.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, NamedTuple

from dsmc.backends.assertions import list_assertions
from dsmc.backends.codec import Register, encode
from dsmc.backends.python.access import Access, Pool
from dsmc.backends.python.emitter import Emitter
from dsmc.backends.python.layout import Layout
from dsmc.backends.python.machine import build_observation
from dsmc.backends.python.nesting import compile_source
from dsmc.backends.python.statements import Statements
from dsmc.backends.python.steps import Steps
from dsmc.backends.python.writer import Then
from dsmc.backends.slots.layout import SlotLayout
from dsmc.backends.slots.recording import MessageTest, Recorder
from dsmc.backends.slots.separation import Separated, separate
from dsmc.base.frozen import replace
from dsmc.base.interpreter import refusing_deep_nesting
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import reads_state, split_place
from dsmc.ir.build import get, replace_part
from dsmc.ir.channels import Clear, Send, Sweep, Take, classify_write
from dsmc.ir.evaluate import evaluate, members
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Param, System
from dsmc.ir.total import take_total, total
from dsmc.ir.width import count_elements

#: The first choices of some code become its arguments, as long as these have at most this many combinations.
_MOST_ARGUMENTS = 256
_SEARCHES = (x.Quantifier.EXISTS, x.Quantifier.FORALL)


class Procedure(NamedTuple):
    """Compiled code whose first choices are made by the caller, so that each can be learnt by itself."""

    code: Callable[..., None]
    #: The channel of whose messages one is the first argument, if there is one.
    channel: str
    #: All combinations of the other arguments.
    arguments: tuple[tuple[Register, ...], ...]


class SlotCompiler:
    """Compiles blocks of one system. Its methods raise `Mistakes` for too deep a nesting."""

    def __init__(self, system: System) -> None:
        self.layout = SlotLayout(system)
        self.recorder = Recorder(self.layout)
        self.functions = system.functions_by_name
        self.pool = Pool(partial(build_observation, system))
        self.pool.objects |= {"slots": self.recorder, "MessageTest": MessageTest}
        self._assertions = list_assertions(system)
        self._stateless = Layout(replace(system, variables=()))
        self._namespace: dict[str, Any] = {}
        #: The definitions that the next module needs, and the names of all functions of slots by their text.
        with refusing_deep_nesting():
            self._lines = Steps(system, self._stateless, self.pool, traced=False).functions()
        self._function_names: dict[str, str] = {}

    def compile(self, block: s.Block) -> Procedure:
        """Compile the code of a step, such as an action with its parameters as the first statements."""
        channel = ""
        parameters: list[str] = []
        arguments: list[tuple[Register, ...]] = [()]
        head: list[s.Statement] = []
        for position, pick in enumerate(block):
            if not isinstance(pick, s.Pick):
                break
            if position == 0 and _is_channel(pick.domain, self.layout):
                assert isinstance(pick.domain, x.Global)
                channel = pick.domain.name
                is_in_flight = x.Apply(
                    Op.BAG_HAS, (x.Local(pick.name, pick.type), pick.domain), t.BOOL
                )
                head.append(s.Require(x.conjunction([is_in_flight, pick.where])))
            elif values := self._list_values(pick.domain, _MOST_ARGUMENTS // len(arguments)):
                arguments = [(*earlier, value) for earlier in arguments for value in values]
                head.append(s.Require(pick.where))
            else:
                break
            parameters.append(pick.name)

        with refusing_deep_nesting():
            code = self._define(parameters, (*head, *block[len(head) :]))
        return Procedure(code, channel, tuple(arguments))

    def _list_values(self, domain: x.Expr, most: int) -> list[Register]:
        """Return the elements of a small constant domain, and nothing for any other."""
        is_constant = not (reads_state(domain) or x.find_usage(domain).free) and total(domain, {})
        if not is_constant or count_elements(domain) > most:
            return []
        element = t.parts(domain.type)[0]
        values = dict.fromkeys(members(domain.type, evaluate(domain)))
        return [encode(element, value) for value in values] if len(values) <= most else []

    def _define(self, parameters: Sequence[str], block: s.Block) -> Callable[..., None]:
        emitter = _SlotEmitter(self)
        has_assertions = any(isinstance(statement, s.Assert) for statement in s.walk(block))
        writer = _SlotStatements(emitter, self._stateless, self._assertions, logs=has_assertions)
        writer.line("p, ev, evs = 0, (), []")  # the back end passes these on to its local functions
        writer.run(block, lambda: writer.line("slots.finish(ev)"))

        head = f"def procedure({', '.join(map(emitter.local, parameters))}):"
        source = "\n".join([*self._lines, head, *writer.lines, ""])
        self._lines = []
        self._namespace |= self.pool.objects
        exec(compile_source(source, "<slots>"), self._namespace)  # noqa: S102
        procedure: Callable[..., None] = self._namespace["procedure"]
        return procedure

    def name_function(self, function: Separated) -> str:
        """Return the name of a function of a slot. Equal ones share it, and with it their known results."""
        emitter = Emitter(self.pool, {}, self.functions)
        parameters = ", ".join(emitter.local(parameter.name) for parameter in function.parameters)
        text = f"({parameters}):\n    return {emitter.value(function.body)}"
        if text not in self._function_names:
            self._function_names[text] = f"of_slot_{len(self._function_names)}"
            self._lines.append(f"def {self._function_names[text]}{text}")
        return self._function_names[text]


def _is_channel(e: x.Expr, layout: SlotLayout) -> bool:
    return isinstance(e, x.Global) and e.name in layout.channels


# ---------------------------------------------------------------- expressions


class _SlotEmitter(Emitter):
    """Writes expressions that read slots."""

    def __init__(self, compiler: SlotCompiler) -> None:
        super().__init__(compiler.pool, {}, compiler.functions)
        self._compiler = compiler
        self.layout = compiler.layout
        #: The locals that stand for some messages of a channel (see `_narrow_channel`).
        self._selections: set[str] = set()

    def count_missing_keys(self, e: x.Expr) -> int | None:
        """Return 0 for a slot or a channel, the number of keys down to the slots for a map, and else None."""
        base, keys = split_place(e)
        if not isinstance(base, x.Global):
            return None
        missing = len(self.layout.key_types[base.name]) - len(keys)
        return missing if missing >= 0 else None

    def access(self, e: x.Expr) -> Access | None:
        """See `Expressions`. No word holds the state, so a slot is always computed."""
        return super().access(e) if self.count_missing_keys(e) is None else None

    def value(self, e: x.Expr) -> str:
        """See `Expressions`."""
        missing_keys = self.count_missing_keys(e)
        if missing_keys:
            key, entry = self.bind_key(e)
            return self.value(x.Fold(x.Quantifier.MAP, (key,), entry, e.type))
        if _is_channel(e, self.layout):
            return f"slots.select_messages({self.name_variable(e)}, ())"
        if missing_keys == 0:
            return f"slots.read({self.write_slot(e)})"
        return self._write_view(e) or super().value(self._narrow_channel(e))

    def test(self, e: x.Expr) -> str:
        """See `Expressions`."""
        return self._write_view(e) or super().test(self._narrow_channel(e))

    def make_name(self) -> str:
        """Return a name for a local that no other has."""
        return own(f"slot local {self.temporary()}")

    def bind_key(self, mapped: x.Expr) -> tuple[x.Binder, x.Expr]:
        """Return a binder for the keys of a map, and the entry of that key."""
        assert isinstance(mapped.type, t.Map)
        key = x.Local(self.make_name(), mapped.type.key)
        return x.Binder(key.name, key.type, x.whole(key.type), x.TRUE), get(mapped, key)

    def name_variable(self, e: x.Expr) -> str:
        """Return the code for the name of a variable."""
        assert isinstance(e, x.Global)
        return self.pool.name("variable", e.name)

    def write_slot(self, e: x.Expr) -> str:
        """Return the code for a slot that is no part of a channel."""
        base, keys = split_place(e)
        assert isinstance(base, x.Global)
        ranks = map(self.rank, keys, self.layout.key_types[base.name])
        return f"({self.name_variable(base)}, {', '.join(ranks)})"

    def write_message_slot(self, channel: x.Expr, message: x.Expr) -> str:
        """Return the code for the slot of a channel in which a message belongs."""
        return f"slots.find_slot({self.name_variable(channel)}, {self.value(message)})"

    def write_function(self, function: Separated) -> str:
        """Return the code for a function of a slot, and for the tuple of its further arguments."""
        arguments = "".join(f"{self.value(argument)}, " for argument in function.arguments)
        return f"{self._compiler.name_function(function)}, ({arguments})"

    # ------------------------------------------------------------ views

    def _write_view(self, e: x.Expr) -> str:
        """Return a view for an expression that tells less than the one slot that it reads, or else ""."""
        if not self._selections.isdisjoint(x.find_usage(e).free):
            return ""  # a view keeps its arguments, but these can be read only once

        match e:
            case x.Apply(Op.BAG_HAS, (message, channel)) if _is_channel(channel, self.layout):
                function = separate(e, channel, self.functions)
                if function and channel not in x.walk(message):
                    slot = self.write_message_slot(channel, message)
                    return f"slots.view({slot}, {self.write_function(function)})"

        if len(x.collect_names(e).variables) != 1:
            return ""
        place, *others = dict.fromkeys(self._list_places(e))
        is_slot = self.count_missing_keys(place) == 0 and not _is_channel(place, self.layout)
        if others or not is_slot or not _has_fewer_values(e.type, place.type):
            return ""
        function = separate(e, place, self.functions)
        if function is None or any(map(reads_state, function.arguments)):
            return ""
        return f"slots.view({self.write_slot(place)}, {self.write_function(function)})"

    def _list_places(self, e: x.Expr) -> Iterator[x.Expr]:
        if self.count_missing_keys(e) is not None:
            yield e
        else:
            for child in x.children(e):
                yield from self._list_places(child)

    # ------------------------------------------------------------ channels

    def _narrow_channel(self, e: x.Expr) -> x.Expr:
        """Let a quantifier over a channel go through only those messages that can affect its result."""
        if not (isinstance(e, x.Fold) and _is_channel(e.binders[0].domain, self.layout)):
            return e
        binder, *others = e.binders
        conditions = x.conjuncts(binder.where)
        is_search = e.quantifier in _SEARCHES
        if is_search and not others:
            is_exists = e.quantifier is x.Quantifier.EXISTS
            conditions += x.conjuncts(e.body if is_exists else simplify(x.negation(e.body)))

        # A message may be left out only by a test that precedes every possible range error.
        message = x.Local(binder.name, binder.type)
        with self.unnamed():
            safe = take_total(conditions, self.functions)
            tests = "".join(self.write_message_test(condition, message) for condition in safe)
        is_order_free = is_search and total(e, self.functions)
        method = "generate_messages" if is_order_free else "select_messages"

        domain = x.Local(self.make_name(), binder.domain.type)
        self._selections.add(domain.name)
        self.locals[domain.name] = f"slots.{method}({self.name_variable(binder.domain)}, ({tests}))"
        return replace(e, binders=(replace(binder, domain=domain), *others))

    def write_message_test(self, condition: x.Expr, message: x.Local) -> str:
        """Return the code for a `MessageTest` and a comma, or "" if the condition cannot be one."""
        if not total(condition, self.functions):
            return ""
        function = separate(condition, message, self.functions, is_evaluated=False)
        if function is None:
            return ""
        fields = self.pool.name("fields", _list_read_fields(condition, message))
        return f"MessageTest({fields}, {self.write_function(function)}), "


def _has_fewer_values(first: t.Type, second: t.Type) -> bool:
    size = t.size(first)
    other_size = t.size(second)
    return size is not None and (other_size is None or size < other_size)


def _list_read_fields(e: x.Expr, message: x.Local) -> frozenset[int]:
    """Return the positions of the fields of a message on which an expression may depend."""
    assert isinstance(message.type, t.Record)
    if isinstance(e, x.Field) and e.of == message:
        return frozenset({e.index})
    if e == message:
        return frozenset(range(len(t.field_types(message.type, 0))))
    return frozenset[int]().union(*(_list_read_fields(child, message) for child in x.children(e)))


# ---------------------------------------------------------------- statements


class _SlotStatements(Statements):
    """Writes statements that assign slots."""

    e: _SlotEmitter

    def __init__(
        self, emitter: _SlotEmitter, layout: Layout, assertions: dict[int, int], *, logs: bool
    ) -> None:
        super().__init__(emitter, layout, assertions, lambda _: "", traced=False, logs=logs)

    def write_alternative(self, choice: Param | s.Pick | None, rest: Then) -> None:
        """See `Statements`. The recorder holds the state, so it must restore that after each alternative."""
        self.line("slots.begin_alternative()")
        rest()
        self.line("slots.end_alternative()")

    def _settle(self, statement: s.Statement) -> None:
        """See `Writer`. No Python variable holds any state."""

    def _plain(self, statement: s.Statement) -> None:
        if not self._write_to_channel(statement):
            super()._plain(statement)

    def assign(self, place: s.Place, value: x.Expr) -> None:
        """See `Assignments`."""
        emit = self.e
        depth = len(emit.layout.key_types[place.base.name])
        if _is_channel(place.base, emit.layout):
            self.line(
                f"slots.replace_messages({emit.name_variable(place.base)}, {emit.value(value)})"
            )
        elif len(place.path) < depth:
            self._assign_map(place, value)
        else:
            slot = s.Place(place.base, place.path[:depth]).value
            self._assign_slot(slot, replace_part(slot, place.path[depth:], value))

    def _assign_map(self, place: s.Place, value: x.Expr) -> None:
        match value:
            case x.Apply(Op.PUT, (old, key, entry)) if old == place.value:
                self.assign(s.Place(place.base, (*place.path, s.Key(key))), entry)
                return

        # The keys and the value are computed first, since they may read entries that are assigned.
        path = tuple(s.Key(self._bind(step.key)) for step in place.path if isinstance(step, s.Key))
        binder, entry = self.e.bind_key(self._bind(value))
        target = s.Place(place.base, (*path, s.Key(x.Local(binder.name, binder.type))))
        self._plain(s.For(binder.name, binder.type, binder.domain, (s.Assign(target, entry),)))

    def _bind(self, value: x.Expr) -> x.Local:
        local = x.Local(self.e.make_name(), value.type)
        self._plain(s.Let(local.name, value))
        return local

    def _assign_slot(self, slot: x.Expr, value: x.Expr) -> None:
        emit = self.e
        is_change = slot.type != t.BOOL and slot in x.walk(value)
        if not (is_change and self._change(emit.write_slot(slot), slot, value)):
            self.line(f"slots.write({emit.write_slot(slot)}, {emit.value(value)})")

    def _change(self, slot_code: str, old: x.Expr, value: x.Expr) -> bool:
        """Write a change of a slot if its new `value` is a function of the `old` one. Return whether so."""
        function = separate(value, old, self.e.functions)
        if function:
            may_fail = not total(function.body, self.e.functions)
            self.line(f"slots.change({slot_code}, {self.e.write_function(function)}, {may_fail})")
        return function is not None

    def _write_to_channel(self, statement: s.Statement) -> bool:
        """Write a statement if it changes a channel, and needs only some slots. Return whether so."""
        emit = self.e
        match classify_write(statement, emit.layout.channels):
            case Send(channel, message) | Take(channel, message) if channel not in x.walk(message):
                slot_code = emit.write_message_slot(channel, message)
                return self._change(slot_code, channel, _compute_new_bag(statement, channel))
            case Clear(channel):
                tests = [""]
            case Sweep(channel, message, kept) as sweep if sweep.only_discards:
                dropped = x.conjuncts(simplify(x.negation(kept)))
                tests = [emit.write_message_test(condition, message) for condition in dropped]
                if not (all(tests) and total(kept, emit.functions)):
                    return False
            case _:
                return False
        self.line(f"slots.drop_messages({emit.name_variable(channel)}, ({''.join(tests)}))")
        return True


def _compute_new_bag(statement: s.Statement, channel: x.Global) -> x.Expr:
    """Return a channel's value after a `Send` or a `Take`. That depends only on the copies of its message."""
    if isinstance(statement, s.If):
        (send,) = statement.orelse
        return x.Cond(statement.condition, channel, _compute_new_bag(send, channel), channel.type)
    assert isinstance(statement, s.Assign)
    return statement.value
