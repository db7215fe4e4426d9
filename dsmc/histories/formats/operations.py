"""From calls, as Jepsen records them, to operations on objects."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from dsmc.base.frozen import replace
from dsmc.base.source import Source
from dsmc.histories import words
from dsmc.histories.formats import elle
from dsmc.histories.formats.fields import Ids
from dsmc.histories.formats.jepsen import (
    UPDATES,
    WITH_ARGUMENT,
    Call,
    reject_mismatch,
    require_value,
)
from dsmc.histories.formats.mistakes import refuse, span_line
from dsmc.histories.formats.skipped import Skip, discard
from dsmc.histories.model import PENDING, UNOBSERVED, Operation, Operations, Status, Truth, Value

#: The functions that take no argument and return a value.
_READING = frozenset({"read", "get", "dequeue", "drain"})
_LONG_NAMES = {"r": "read", "w": "write"}
_WILDCARD = "result of [:read key nil], which multi_register checks only with --initial nil"


def operations(
    source: Source, calls: Iterable[Call], *, keyed: bool = False, skip: Skip = discard
) -> Operations:
    """The operations of a history; `keyed`: each value is a pair of a key and the value itself."""
    found: list[Operation] = []
    keys = Ids()
    for call in calls:
        one = _operation(source, call, len(found), keyed, keys, skip)
        found += _expand_drain(source, call, one) if one.f == "drain" else [one]
    return Operations(tuple(found))


def _expand_drain(source: Source, call: Call, one: Operation) -> list[Operation]:
    """A drain is one dequeue per element, then one that finds the queue empty."""
    if one.status is Status.FAIL:
        return [replace(one, f="dequeue")]
    if one.status is Status.INFO:
        message = "it is unknown how many elements this `drain` removed"
        refuse(source, call.event.at, message, "a drain must complete with :ok or :fail")
    if not isinstance(one.result, tuple | None):
        refuse(source, call.event.at, "a `drain` must return a list of elements")
    return [
        replace(one, id=one.id + place, f="dequeue", result=element, goes_on=place > 0)
        for place, element in enumerate((*(one.result or ()), None))
    ]


def _operation(
    source: Source, call: Call, id: int, keyed: bool, keys: Ids, skip: Skip
) -> Operation:
    event, last = call.event, call.completion or call.event
    if call.invoked is None:
        help = "each completion needs an earlier invocation by the same process"
        refuse(source, event.at, f"`{event.f}` completes but was never invoked", help)
    if not event.f:
        refuse(source, event.at, "the operation has no :f", ":f names the function, such as :read")
    is_ok = call.status is Status.OK
    if is_ok and (event.f in _READING or event.f == "contains"):
        require_value(source, last)
    if (
        event.f in WITH_ARGUMENT
        and call.status is not Status.FAIL
        and (last.value is None or event.f == "contains")
    ):
        require_value(source, event)
    object, arg, result = _split_key(source, call, keyed)
    object = keys.read(object)
    if event.f == "txn":
        arg, result = _convert_txn(source, call, arg, result, keys, skip)
    elif event.f in _READING:
        if is_ok and arg and elle.is_transaction(arg):  # a read of several keys
            result = elle.merge_accesses(source, call, arg, result, keys)
        if not is_ok or result == arg:
            arg = None  # Knossos copies the result into the invocation
    elif event.f in UPDATES:
        arg, result = _convert_update(source, call, arg, result)
    elif event.f != "contains":
        if is_ok and result is Truth.FALSE:
            help = "record an operation that had no effect as :fail"
            refuse(source, last.at, f"this `{event.f}` is :ok but returned false", help)
        result = None
    result = result if is_ok else PENDING
    one = Operation(
        id, event.process, object, event.f, arg, result, call.status, call.invoked, call.returned,
        abandoned=call.abandoned,
    )  # fmt: skip
    return one.at(span_line(source, last.at))


def _split_key(source: Source, call: Call, keyed: bool) -> tuple[Value, Any, Any]:
    """The object of a call, and the values of its invocation and its completion."""
    event, last = call.event, call.completion or call.event
    if not keyed:
        if _is_pair(event.value) and event.value[1] is None and event.f in _READING:
            message = f"`{event.f}` is invoked with a key, {words.value(event.value[0])}"
            refuse(source, event.at, message, "use --keyed if each value is a [key value] pair")
        return call.key, event.value, last.value
    if not _is_pair(event.value):
        message = f"{words.value(event.value)} is not a [key value] pair"
        refuse(source, event.at, message, "remove --keyed")
    (key, arg), result = event.value, last.value
    if _is_pair(result) and result[0] == key:
        result = result[1]
    elif call.status is Status.OK and (_is_pair(result) or event.f in _READING):
        reject_mismatch(source, last, ":value", event.value, result)
    return key if call.key in (None, key) else (call.key, key), arg, result


def _is_pair(value: Any) -> bool:
    return isinstance(value, tuple) and len(value) == 2


def _convert_update(source: Source, call: Call, arg: Any, echoed: Any) -> tuple[Value, Value]:
    """The argument and result of an update. Its completion repeats, supplies or omits the argument."""
    is_cas = call.event.f == "cas"
    result = Truth.TRUE if is_cas else None
    is_error = call.status is not Status.OK and (
        isinstance(echoed, str) or (arg is not None and type(echoed) is not type(arg))
    )
    if is_cas and isinstance(echoed, Truth):
        result = echoed
    elif call.completion and echoed not in (None, arg) and not is_error:
        if arg is not None:
            reject_mismatch(source, call.completion, ":value", arg, echoed)
        arg = echoed
    if is_cas and not _is_pair(arg):
        refuse(
            source, call.event.at, "a compare-and-set needs two values", "write `[expected new]`"
        )
    return arg, result


def _convert_txn(
    source: Source, call: Call, invoked: Any, completed: Any, keys: Ids, skip: Skip
) -> tuple[Value, Value]:
    """The argument and result of a multi-register transaction."""
    arg, result = [], []
    for word, key, value in elle.merge_accesses(source, call, invoked, completed, keys):
        f = _LONG_NAMES.get(word, str(word))
        is_wildcard = word == "read" and value is None and call.status is Status.OK
        result.append((f, key, UNOBSERVED if is_wildcard else value))
        arg.append((f, key, None) if f == "read" and not is_wildcard else result[-1])
        if is_wildcard and call.completion:
            skip(source, call.completion.at, _WILDCARD)
    return tuple(arg), tuple(result)
