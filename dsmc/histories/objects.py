"""Sequential specifications: what an object answers when it is asked one thing after the other.

An answer of `ILLEGAL` says that the operation cannot happen in that state at all.
"""

from __future__ import annotations

import operator
from bisect import bisect
from collections.abc import Callable, Iterable, Iterator, Mapping
from enum import Enum
from typing import Any, Final

from dsmc.base.frozen import Frozen, replace
from dsmc.histories.kinds import (
    ACCESSES,
    ANYTHING,
    LIST,
    NOT_NIL,
    NOTHING,
    NUMBER,
    PAIR,
    SET,
    TEXT,
    TRUTH,
    Kind,
)
from dsmc.histories.model import PENDING, UNOBSERVED, Operation, Status, Truth, Value


class _Illegal(Enum):
    ILLEGAL = "illegal"


ILLEGAL: Final = _Illegal.ILLEGAL

Apply = Callable[[Any, Any], tuple[Value, Value]]


def _never(arg: Any, result: Any) -> bool:
    return False


def _always(arg: Any, result: Any) -> bool:
    return True


class Choice(Frozen):
    """What an object can be asked that may be answered in several ways: all answers that there are, and
    from a state, an argument and an answer to the next state, or `ILLEGAL`.
    """

    answers: tuple[Value, ...]
    after: Callable[[Any, Any, Any], Value]
    #: If the answers cannot be listed in advance: from a state to those that would change it.
    list_answers: Callable[[Any], Iterable[Value]] | None = None


class Function(Frozen):
    """What an object can be asked: from a state and an argument to the next state and the answer.

    `observes` says of which calls, by argument and result, it is known that they change nothing;
    `means` which answer a recorded result is. It `takes` arguments of a kind, and `gives` answers of
    one. `replaces`: what is then does not depend on what
    was. `leads` says whether a state may grow into one that answers so, unless it is replaced. Where
    there is a `choice`, that is asked, and `apply` is not.
    """

    apply: Apply
    observes: Callable[[Any, Any], bool] = _never
    means: Callable[[Any], Any] = lambda result: result
    takes: Kind = ANYTHING
    gives: Kind = ANYTHING
    replaces: bool = False
    leads: Callable[[Any, Any], bool] | None = None
    choice: Choice | None = None

    def outcomes(self, state: Value, arg: Value) -> Iterator[tuple[Value, Value]]:
        """The next states, each with the answer."""
        if self.choice is None:
            after, answer = self.apply(state, arg)
            if answer is not ILLEGAL:
                yield after, answer
            return
        for answer in self.choice.answers:
            after = self.choice.after(state, arg, answer)
            if after is not ILLEGAL:
                yield after, answer


class Specification(Frozen):
    """An object: its state at the beginning, and what it can be asked. `state` names its state, and it
    can begin with what it `holds`.
    """

    name: str
    initial: Value
    functions: Mapping[str, Function]
    state: str
    holds: Kind = ANYTHING

    def step(self, state: Value, one: Operation) -> Value:
        """The state after an operation that came out as recorded, or `ILLEGAL`.

        Where there is a choice, it must be known how it came out.
        """
        function = self.functions[one.f]
        if function.choice is not None and one.result is not PENDING:
            return function.choice.after(state, one.arg, one.result)
        after, answer = function.apply(state, one.arg)
        if answer is ILLEGAL:
            return ILLEGAL
        is_so = one.result is PENDING or function.means(one.result) == answer
        return after if is_so else ILLEGAL

    def has_open_result(self, one: Operation) -> bool:
        """Return whether an operation is pending, and its function can choose among results."""
        choice = self.functions[one.f].choice
        is_pending = one.result is PENDING and one.status is not Status.FAIL
        return is_pending and choice is not None and bool(choice.answers)

    def list_next_states(self, state: Value, one: Operation) -> list[Value]:
        """Return the states that an operation can lead to: several if its result is open."""
        if one.result is PENDING and self.has_open_result(one):
            outcomes = self.functions[one.f].outcomes(state, one.arg)
            return list(dict.fromkeys(after for after, _ in outcomes))
        after = self.step(state, one)
        return [] if after is ILLEGAL else [after]

    def answers(self, state: Value, one: Operation) -> tuple[Value, ...]:
        """What the operation would be answered: nothing, if it cannot happen."""
        return tuple(answer for _, answer in self.functions[one.f].outcomes(state, one.arg))

    def fits(self, one: Operation) -> bool:
        """Whether the operation is pending or has a result of the expected type."""
        if one.returned is None or one.status is Status.FAIL:
            return one.status is Status.FAIL or one.result is PENDING
        return one.result is not PENDING and self.functions[one.f].gives.has(one.result)

    def observes(self, one: Operation) -> bool:
        """Is it known that the operation changes nothing?"""
        return self.functions[one.f].observes(one.arg, one.result)


# ---------------------------------------------------------------- registers


def _read(state: Any, _: Any) -> tuple[Value, Value]:
    return state, state


def _as_set(value: Any) -> Any:
    """Sets are recorded as lists too."""
    return frozenset(value) if isinstance(value, tuple) else value


def _cas(state: Any, arg: Any) -> tuple[Value, Value]:
    expected, new = arg
    return (new, Truth.TRUE) if state == expected else (state, Truth.FALSE)


def _is_prefix(state: Any, result: Any) -> bool:
    if isinstance(result, str) and isinstance(state, str | None):
        return result.startswith(state or "")
    return bool(state == result)


_READ = Function(_read, _always, takes=NOTHING)
_WRITE = Function(lambda _, arg: (arg, None), gives=NOTHING, replaces=True)


def register(initial: Value = None) -> Specification:
    """Read what was written last."""
    read = Function(_read, _always, takes=NOTHING, leads=operator.eq)
    return Specification("register", initial, {"read": read, "write": _WRITE}, "the register holds")


def cas_register(initial: Value = None) -> Specification:
    """A register with compare-and-set, which answers whether it set."""
    cas = Function(_cas, lambda _, result: result == Truth.FALSE, takes=PAIR, gives=TRUTH)
    functions = {"read": _READ, "write": _WRITE, "cas": cas}
    return Specification("cas_register", initial, functions, "the register holds")


def multi_register(initial: Value = 0) -> Specification:
    """Registers that are read and written several at a time: `txn` of ("read" | "write", key, value).

    The state has the registers that were written; each other one holds `initial`.
    """

    def txn(state: Any, accesses: Any) -> tuple[Value, Value]:
        values, seen = dict(state), []
        for f, key, value in accesses:
            if f == "write":
                values[key] = value
            current = values.get(key, initial)
            matches = value is UNOBSERVED and (initial is not None or current is None)
            seen.append((f, key, value if matches else current))
        return frozenset(values.items()), tuple(seen)

    def observes(accesses: Any, _: Any) -> bool:
        return all(f == "read" for f, _, _ in accesses)

    functions = {"txn": Function(txn, observes, takes=ACCESSES)}
    return Specification("multi_register", frozenset(), functions, "the registers hold")


def kv(initial: Value = "") -> Specification:
    """One key of a key-value store: get, put, and append to a string or an absent value."""
    functions = {
        "get": Function(_read, _always, takes=NOTHING, leads=_is_prefix),
        "put": _WRITE,
        "append": Function(
            lambda state, arg: ((state or "") + arg, None), takes=TEXT, gives=NOTHING
        ),
    }
    return Specification("kv", initial, functions, "the key holds")


# ---------------------------------------------------------------- others


def counter(initial: Value = 0) -> Specification:
    """A number that is added to and read. One that starts as nil is absent until its first addition."""
    add = Function(lambda state, arg: ((state or 0) + arg, None), takes=NUMBER, gives=NOTHING)
    holds = Kind("a number or nil", lambda value: value is None or NUMBER.has(value))
    return Specification("counter", initial, {"add": add, "read": _READ}, "the counter is", holds)


def grow_set(initial: Value = frozenset()) -> Specification:
    """A set: add and remove elements, read it all, or ask for one element."""
    functions = {
        "add": Function(lambda state, arg: (state | {arg}, None), gives=NOTHING),
        "remove": Function(lambda state, arg: (state - {arg}, None), gives=NOTHING),
        "contains": Function(lambda state, arg: (state, Truth(arg in state)), _always, gives=TRUTH),
        "read": Function(_read, _always, _as_set, takes=NOTHING),
    }
    return Specification("set", _as_set(initial), functions, "the set is", SET)


def queue(initial: Value = ()) -> Specification:
    """First in, first out; of an empty queue `dequeue` answers nothing (nil)."""

    def dequeue(state: Any, _: Any) -> tuple[Value, Value]:
        return (state[1:], state[0]) if state else (state, None)

    functions = {
        "enqueue": Function(lambda state, arg: ((*state, arg), None), gives=NOTHING),
        "dequeue": Function(dequeue, lambda _, result: result is None, takes=NOTHING),
    }
    return Specification("queue", initial, functions, "the queue is", LIST)


def unordered_queue(initial: Value = ()) -> Specification:
    """A bag: `dequeue` returns any element, or nil if there is none.

    A pending dequeue removes the first element. No order is lost by that: it is needed only to empty
    the queue, so it can wait until all remaining elements must go. An optional one cannot wait, so it
    may remove any element.
    """

    def enqueue(state: Any, arg: Any) -> tuple[Value, Value]:
        place = bisect(state, repr(arg), key=repr)
        return (*state[:place], arg, *state[place:]), None

    def remove(state: Any, _: Any, result: Any) -> Value:
        if result not in state:
            return state if result is None and not state else ILLEGAL
        place = state.index(result)
        return (*state[:place], *state[place + 1 :])

    functions = {
        "enqueue": Function(enqueue, takes=NOT_NIL, gives=NOTHING),
        "dequeue": replace(queue().functions["dequeue"], choice=Choice((), remove, dict.fromkeys)),
    }
    return Specification("unordered_queue", initial, functions, "the queue holds", LIST)


def mutex(initial: Value = Truth.FALSE) -> Specification:
    """A lock: it is acquired while it is free, and released while it is held, by whomever."""
    functions = {
        "acquire": Function(
            lambda state, _: (Truth.TRUE, ILLEGAL if state else None), takes=NOTHING, gives=NOTHING
        ),
        "release": Function(
            lambda state, _: (Truth.FALSE, None if state else ILLEGAL), takes=NOTHING, gives=NOTHING
        ),
    }
    return Specification("mutex", initial, functions, "the lock flag is", TRUTH)


SPECIFICATIONS: dict[str, Callable[..., Specification]] = {
    "register": register,
    "cas_register": cas_register,
    "multi_register": multi_register,
    "kv": kv,
    "counter": counter,
    "set": grow_set,
    "queue": queue,
    "mutex": mutex,
}
"""The objects by their names; each can be given what it holds at the beginning."""
