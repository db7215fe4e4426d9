"""What the well-known workloads of Jepsen's tests ask of a history: bounds of a counter, no lost
additions to a set, the constant total of a bank, no long fork. Each object is judged alone.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable, Mapping
from fractions import Fraction
from math import isfinite
from typing import Any

from dsmc.histories import words
from dsmc.histories.formats.elle import READS, is_transaction
from dsmc.histories.formats.mistakes import refuse_all, reject_operation
from dsmc.histories.linearization.counters import Bounds
from dsmc.histories.linearization.linearizable import by_object
from dsmc.histories.model import UNOBSERVED, Operation, Operations, Status, Value
from dsmc.histories.verdict import Holds, Undecided, Verdict, Violated

_Decide = Callable[..., Verdict]


def _accept(*functions: str) -> Callable[[_Decide], _Decide]:
    """Reject operations that the workload would otherwise ignore."""

    def decorate(decide: _Decide) -> _Decide:
        @functools.wraps(decide)
        def check(history: Operations, *options: object) -> Verdict:
            for one in history.operations:
                if one.f not in functions:
                    message = f"`{decide.__name__}` does not support the operation `{one.f}`"
                    reject_operation(one, message, f"it supports {', '.join(functions)}")
            return decide(history, *options)

        return check

    return decorate


def _each_object(decide: _Decide) -> _Decide:
    """Judges a history by its objects: one that is broken counts before one that is undecided."""

    @functools.wraps(decide)
    def judged(history: Operations, *options: object) -> Verdict:
        groups = by_object(history.operations) or {None: []}
        found = {one: decide(Operations(tuple(group)), *options) for one, group in groups.items()}
        open_ = (_of(one, why) for one, why in found.items() if isinstance(why, Undecided))
        broken = (one for one in found.values() if isinstance(one, Violated))
        return next(broken, None) or next(open_, None) or _all_hold(found.values())

    return judged


def _all_hold(found: Iterable[Verdict]) -> Holds:
    return Holds(tuple(id for one in found if isinstance(one, Holds) for id in one.witness))


def _of(object: Value, found: Undecided) -> Undecided:
    return found if object is None else Undecided(f"for object {words.value(object)}, {found.why}")


def _reads(history: Operations) -> list[Operation]:
    return [o for o in history.operations if o.f == "read" and o.status is Status.OK]


def _adds(history: Operations) -> list[Operation]:
    return [o for o in history.operations if o.f == "add" and o.status is not Status.FAIL]


# ---------------------------------------------------------------- counter


@_accept("add", "read")
@_each_object
def counter_bounds(history: Operations) -> Verdict:
    """Does each read lie between what was surely added and what may have been? Nil counts as 0."""
    bounds = Bounds([(add, _number(add, add.arg)) for add in _adds(history)])
    for read in _reads(history):
        low, high = bounds.find(read)
        if not low <= _number(read, 0 if read.result is None else read.result) <= high:
            says = f"{words.named(read)} should be at least {words.value(low)}"
            says += f" and at most {words.value(high)}."
            return Violated("out of bounds", (says,), (), (read.id,))
    return Holds()


def _number(one: Operation, value: Value) -> Any:
    exact = _make_exact(value)
    if exact is None:
        reject_operation(
            one, f"{words.named(one)} has {words.value(value)} where a number is expected"
        )
    return exact


def _make_exact(value: Value) -> int | Fraction | None:
    """An exact number, or None. A float counts as the decimal that was printed, so sums are not rounded."""
    if isinstance(value, float) and isfinite(value):
        return Fraction(repr(value))
    return value if isinstance(value, int | Fraction) else None


# ---------------------------------------------------------------- set


@_accept("add", "remove", "read")
@_each_object
def no_lost_adds(history: Operations) -> Verdict:
    """Has the last read all that was added, and nothing that nobody added?"""
    reads = _reads(history)
    if not reads:
        return Undecided("no read of the set succeeded")
    if any(o.f == "remove" for o in history.operations):
        return Undecided("the history also removes elements")
    last = max(reads, key=lambda o: o.invoked)
    found = set(_elements(last))
    adds = _adds(history)
    lost = [
        o
        for o in adds
        if o.arg not in found and o.returned is not None and o.returned < last.invoked
    ]
    strange = words.sort_values(found - {o.arg for o in adds if o.invoked <= last.deadline})
    if lost:
        names = ", ".join(words.value(o.arg) for o in lost)
        says = f"{_last(last)} lacks acknowledged elements: {names}."
        return Violated("lost add", (says,), (), (*(o.id for o in lost), last.id))
    if strange:
        names = ", ".join(map(words.value, strange))
        says = f"{_last(last)} contains elements that had not been added: {names}."
        return Violated("unexpected element", (says,), (), (last.id,))
    return Holds((last.id,))


def _last(read: Operation) -> str:
    on = "" if read.object is None else f" on {words.value(read.object)}"
    return f"The last read{on}, #{read.id} by {words.value(read.session)},"


def _elements(read: Operation) -> Iterable[Value]:
    if not isinstance(read.result, tuple | frozenset | None):
        reject_operation(read, f"{words.named(read)} must return a collection")
    return read.result or ()


# ---------------------------------------------------------------- bank


@_accept("transfer", "read")
@_each_object
def constant_total(history: Operations, opening: Fraction | None = None) -> Verdict:
    """Does each read of all accounts have the opening total? Without one, do all have the same total?"""
    reads = _reads(history)
    for read in reads:
        if missing := _find_nil_balance(read):
            return missing
        total = sum(_accounts(read).values())
        expected = sum(_accounts(reads[0]).values()) if opening is None else opening
        if total != expected:
            origin = f"#{reads[0].id} saw" if opening is None else "The accounts opened with"
            says = f"{origin} a total of {words.value(expected)},"
            says += f" but #{read.id} saw {words.value(total)}: {words.value(read.result)}."
            involved = (reads[0].id, read.id) if opening is None else (read.id,)
            return Violated("changed total", (says,), (), involved)
    if not reads:
        return Undecided("no read of the accounts succeeded")
    if opening is None and len(reads) == 1:
        return Undecided(
            "it is vacuous, since only one read succeeded; give the opening total with --initial"
        )
    return Holds()


def add_up_opening(initial: Value) -> Fraction:
    """Return the opening total, given itself or a map from accounts to balances. Raises `Mistakes`."""
    balances = list(initial.values()) if isinstance(initial, Mapping) else [initial]
    exact = [_make_exact(balance) for balance in balances]
    if None in exact:
        help = "give a total such as 100, or the balances, such as '{0 100, 1 0}'"
        refuse_all("`--initial` is neither a total nor a map of balances in EDN", help)
    return Fraction(sum(filter(None, exact)))


@_accept("transfer", "read")
@_each_object
def nonnegative(history: Operations) -> Verdict:
    """Does no read show an account below zero?"""
    reads = _reads(history)
    for read in reads:
        if missing := _find_nil_balance(read):
            return missing
        for account, balance in _accounts(read).items():
            if balance < 0:
                whose = words.value(read.session)
                says = f"#{read.id} by {whose} saw {words.value(balance)} in account {words.value(account)}."
                return Violated("negative balance", (says,), (), (read.id,))
    return Holds() if reads else Undecided("no read of the accounts succeeded")


def _find_nil_balance(read: Operation) -> Violated | None:
    if isinstance(read.result, Mapping) and None in read.result.values():
        says = f"{words.named(read)} returned an account without a balance."
        return Violated("nil balance", (says,), (), (read.id,))
    return None


def _accounts(read: Operation) -> Mapping[Value, Any]:
    if not isinstance(read.result, Mapping):
        reject_operation(read, f"{words.named(read)} must return a map from accounts to balances")
    return {account: _number(read, balance) for account, balance in read.result.items()}


# ---------------------------------------------------------------- long fork


@_accept("txn", "write", "read")
@_each_object
def no_long_fork(history: Operations) -> Verdict:
    """Do all reads agree on the order of any two writes? Each key must be written at most once."""
    reads = [
        (one, _seen(one))
        for one in history.operations
        if one.status is Status.OK and one.f != "write"
    ]
    values: dict[Value, set[Value]] = {}
    earlier: dict[tuple[Value, Value], int] = {}  # (key seen, key missed) -> a read
    for read, seen in reads:
        missed = [key for key, value in seen if value is None]
        for key, value in seen:
            if value is None:
                continue
            values.setdefault(key, set()).add(value)
            for other in missed:
                if other != key and earlier.get((other, key), read.id) != read.id:
                    return _report_fork(earlier[other, key], other, read.id, key)
                earlier.setdefault((key, other), read.id)
    for key, found in values.items():
        if len(found) > 1:
            return Undecided(f"{words.value(key)} was written more than once")
    return Holds() if any(seen for _, seen in reads) else Undecided("no multi-key read succeeded")


def _seen(read: Operation) -> list[tuple[Value, Value]]:
    """The keys and values that an operation read, apart from its own writes."""
    rows: Any = read.result
    if not is_transaction(rows) or any(len(row) < 3 for row in rows):
        reject_operation(read, f"{words.named(read)} must return a list of [:r key value]")
    seen, written = [], set()
    for f, key, value in rows:
        if f not in READS:
            written.add(key)
        elif key not in written:
            seen.append((key, None if value in (UNOBSERVED, ()) else value))
    return seen


def _report_fork(first: int, first_key: Value, second: int, second_key: Value) -> Violated:
    a, b = words.value(first_key), words.value(second_key)
    says = (
        f"#{first} saw the write to {a} but not the write to {b};"
        f" #{second} saw the write to {b} but not the write to {a}."
    )
    return Violated("long fork", (says,), (), (first, second))
