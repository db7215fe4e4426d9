"""Names anomalies in histories of operations: stale reads, lost updates and the like.

Example: a write of 1 completes, and a later read returns the initial 0. That is a *stale read*.

A checker has already found the violation, so nothing here affects a verdict. Each finder gets the `last`
response, which is wrong, and the `others` on its object. It yields the patterns that fit, the plainest first.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence

from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.declarations.operations import REAL_TIME_MODELS
from dsmc.histories.linearization.strict import LATE_EFFECT
from dsmc.histories.model import Operation, Status, Value
from dsmc.histories.naming import Breach
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Violated

#: Does the guarantee require the first operation to take effect before the second?
Precedes = Callable[[Operation, Operation], bool]

_CAUSAL = ("causality violation", "no order that respects causality")
#: The anomalies whose reasons may lead from a write to a read that misses it.
_GAPS = ("WriteCOInitRead", "non-monotonic writes", "write before what it read")
#: For each guarantee, the name of a violation that fits no pattern, and what it lacks.
_GENERAL = {
    "strict_linearizable": ("strictness violation", "no order in which each operation acts before its end"),
    "linearizable": ("non-linearizable result", "no order of the operations that respects real time"),
    "sequential": ("sequential inconsistency", "no order that respects each client's own order"),
    "causal": _CAUSAL,
    "causal_memory": _CAUSAL,
    "causal_convergent": ("divergent write order", "no single causal order of the writes"),
    "pram": ("PRAM violation", "no order that respects each client's order of writes"),
    "read_your_writes": ("read-your-writes violation", "no order of the writes"),
    "monotonic_reads": ("non-monotonic read", "no order of the writes"),
    "monotonic_writes": ("non-monotonic writes", "no order that keeps each client's writes in sequence"),
    "writes_follow_reads": ("write before its cause", "no order in which writes follow earlier reads"),
}  # fmt: skip


def name_anomaly(
    guarantee: str,
    operations: Sequence[Operation],
    spec: Specification,
    verdict: Violated,
    culprit: Operation | None = None,
) -> Breach:
    """Return the anomaly of the response that violates the guarantee; by default, of the last one."""
    last = culprit or max(operations, key=lambda op: op.returned or 0)
    if verdict.anomaly == LATE_EFFECT:
        return _report_late_effect(last, operations, verdict)
    breach = None
    if last.status is Status.OK and spec.name in _PATTERNS:
        others = [op for op in operations if op.object == last.object and op is not last]
        precedes = _choose_order(guarantee, verdict)
        breach = next(_PATTERNS[spec.name](last, others, spec.initial, precedes), None)
    breach = breach or _find_causal_gap(last, _select(operations, verdict), verdict)

    name, order = _GENERAL[guarantee]
    if breach is None:
        cited = [number for number in verdict.involved if number != last.id]
        clause = f"{_describe(last)}, which fits {order}"
        return Breach(name, clause, (*cited, last.id), is_specific=False)
    if guarantee in ("monotonic_writes", "writes_follow_reads"):
        return replace(breach, name=name)  # the pattern's own name would blame the read
    return breach


def _choose_order(guarantee: str, verdict: Violated) -> Precedes:
    """Return the order of operations on which an explanation of this guarantee may rely."""
    if guarantee in REAL_TIME_MODELS:
        return _in_real_time
    evidence = set(verdict.involved)

    def precedes_in_session(first: Operation, second: Operation) -> bool:
        if first.session != second.session or not _in_real_time(first, second):
            return False
        if guarantee == "sequential" or first.id in evidence:
            return True
        return first.f == "read" and guarantee != "read_your_writes"

    return precedes_in_session


def name_generally(guarantee: str) -> Breach:
    """The anomaly of a violation for which no single response is to blame."""
    name, order = _GENERAL[guarantee]
    return Breach(name, f"the results fit {order}", is_specific=False)


def find_source(read: Operation, operations: Sequence[Operation]) -> Operation | None:
    """Return the latest write whose value a read of a register may have returned."""
    if read.f != "read":
        return None
    sources = []
    for write in filter(_may_have_written, reversed(operations)):
        if (write.object, _get_written(write)) == (read.object, read.result):
            sources.append(write)
    # One that began only after the read is the last resort.
    return max(
        sources, key=lambda write: (write.invoked <= read.deadline, write.deadline), default=None
    )


def _select(operations: Sequence[Operation], verdict: Violated) -> list[Operation]:
    involved = set(verdict.involved)
    return [op for op in operations if op.id in involved]


def _in_real_time(first: Operation, second: Operation) -> bool:
    return first.status is Status.OK and first.deadline < second.invoked


def _find_in_register(
    last: Operation, others: Sequence[Operation], initial: Value, precedes: Precedes
) -> Iterator[Breach]:
    if last.f == "cas":
        yield from _find_lost_update(last, others, initial)
    elif last.f == "read":
        yield from _find_unwritten_value(last, others, initial)
        yield from _find_outdated_value(last, others, initial, precedes)


def _find_lost_update(
    last: Operation, others: Sequence[Operation], initial: Value
) -> Iterator[Breach]:
    """Yield a breach if compare-and-set has replaced a value more often than the register had it."""
    if not (last.result and isinstance(last.arg, tuple)):
        return
    expected, new = last.arg
    writes = list(filter(_may_have_written, others))
    swaps = [write for write in writes if write.f == "cas" and write.status is Status.OK]
    rivals = [swap for swap in swaps if _replaces(swap, expected)]
    occurrences = [initial, *map(_get_written, writes)].count(expected)
    if rivals and new != expected and len(rivals) >= occurrences:
        both = f"{_name_client(rivals[-1])} and {_name_client(last)} both replaced {words.value(expected)}"
        yield Breach("lost update", f"{both} by compare-and-set", (rivals[-1].id, last.id))


def _find_unwritten_value(
    last: Operation, others: Sequence[Operation], initial: Value
) -> Iterator[Breach]:
    """Yield breaches if a read has returned a value that the register never had."""
    attempts = [op for op in others if _is_write(op) and _get_written(op) == last.result]
    if last.result == initial or any(map(_may_have_written, attempts)):
        return
    for refused in attempts:
        clause = f"{_describe(last)}, although {_name_owner(refused, last)} write of it was refused"
        yield Breach("dirty read", clause, (refused.id, last.id))
    yield Breach("phantom value", f"{_describe(last)}, which no client had written", (last.id,))


def _find_outdated_value(
    last: Operation, others: Sequence[Operation], initial: Value, precedes: Precedes
) -> Iterator[Breach]:
    """Yield a breach for each operation before a read that wrote or saw a newer value."""
    writes_of: defaultdict[Value, list[Operation]] = defaultdict(list)
    for write in filter(_may_have_written, reversed(others)):
        writes_of[_get_written(write)].append(write)
    sources = writes_of[last.result]
    earlier = [op for op in reversed(others) if precedes(op, last)]

    def is_newer(write: Operation) -> bool:
        return all(precedes(source, write) for source in sources)

    for write in earlier:
        if _is_write(write) and is_newer(write):
            yield _report_stale(last, write, f"write of {words.value(_get_written(write))}")

    for read in earlier:
        has_other_value = read.f == "read" and read.result not in (last.result, initial)
        if (
            has_other_value
            and writes_of[read.result]
            and all(map(is_newer, writes_of[read.result]))
        ):
            reader = "it" if read.session == last.session else _name_client(read)
            seen = f"{reader} had read the newer value {words.value(read.result)}"
            yield Breach(
                "non-monotonic read", f"{_describe(last)} after {seen}", (read.id, last.id)
            )

    if precedes is _in_real_time:
        yield from _find_replaced(last, earlier, sources)
        # If the value has one source, its first read also shows when it was in effect.
        same_reads = [op for op in earlier if _is_read_of(op, last.result)]
        if same_reads and len(sources) == 1 and last.result != initial:
            first_read = min(same_reads, key=lambda read: read.deadline)
            yield from _find_replaced(last, earlier, [first_read])


def _find_replaced(
    last: Operation, earlier: Sequence[Operation], proofs: Sequence[Operation]
) -> Iterator[Breach]:
    """Yield breaches if a read's value was in effect when its `proofs` ended, and was replaced since."""
    for op in earlier:
        if not proofs or not all(_in_real_time(proof, op) for proof in proofs):
            continue
        if _is_write(op) and _get_written(op) != last.result:
            stale = _report_stale(last, op, f"write of {words.value(_get_written(op))}")
            yield replace(stale, cited=(op.id, proofs[0].id, last.id))
        elif op.f == "read" and op.result != last.result:
            reader = "it" if op.session == last.session else _name_client(op)
            seen = f"{reader} had read {words.value(op.result)}, which had replaced that value"
            yield Breach(
                "stale read", f"{_describe(last)} after {seen}", (op.id, proofs[0].id, last.id)
            )


def _is_read_of(op: Operation, value: Value) -> bool:
    return op.f == "read" and op.result == value


def _is_write(op: Operation) -> bool:
    failed_cas = op.f == "cas" and op.status is Status.OK and not op.result
    return op.f in ("write", "cas") and not failed_cas


def _may_have_written(op: Operation) -> bool:
    return _is_write(op) and op.status is not Status.FAIL


def _get_written(op: Operation) -> Value:
    return op.arg[1] if op.f == "cas" and isinstance(op.arg, tuple) else op.arg


def _replaces(cas: Operation, value: Value) -> bool:
    return isinstance(cas.arg, tuple) and cas.arg[0] == value != cas.arg[1]


def _find_in_counter(
    last: Operation, others: Sequence[Operation], initial: Value, precedes: Precedes
) -> Iterator[Breach]:
    """Yield breaches if a read of a growing counter is too low or too high."""
    adds = {op: op.arg for op in others if isinstance(op.arg, int) and op.status is not Status.FAIL}
    initial = initial or 0
    if not isinstance(last.result, int) or not isinstance(initial, int):
        return
    if last.f != "read" or any(amount < 0 for amount in adds.values()):
        return
    completed = [add for add, amount in adds.items() if amount and precedes(add, last)]
    least = initial + sum(adds[add] for add in completed)
    most = initial + sum(adds.values())

    if len(completed) == 1 and last.result < least:
        yield _report_stale(last, completed[0], f"addition of {adds[completed[0]]}")
    if completed and last.result < least:
        clause = f"{_describe(last)} after completed additions had brought the counter to {least}"
        yield Breach("stale read", clause, (*(add.id for add in completed), last.id))
    if last.result > most:
        clause = f"{_describe(last)}, although all additions together give only {most}"
        yield Breach("overcount", clause, (*(add.id for add in adds), last.id))
    for read in others:
        if precedes(read, last) and isinstance(read.result, int) and read.result > last.result:
            clause = f"{_describe(last)} after {_describe(read)}"
            yield Breach("non-monotonic read", clause, (read.id, last.id))


def _find_in_set(
    last: Operation, others: Sequence[Operation], _: Value, precedes: Precedes
) -> Iterator[Breach]:
    """Yield a breach for each earlier addition that a response misses, unless it may have been removed."""
    removed = {op.arg for op in others if op.f == "remove"}
    seen = set(last.result) if isinstance(last.result, frozenset | tuple) else None
    for add in others:
        if add.f == "add" and add.arg not in removed and precedes(add, last):
            omits = seen is not None and add.arg not in seen
            if omits or (last.f == "contains" and last.arg == add.arg and not last.result):
                yield _report_stale(last, add, f"addition of {words.value(add.arg)}")


def _find_in_queue(
    last: Operation, others: Sequence[Operation], _: Value, precedes: Precedes
) -> Iterator[Breach]:
    """Yield breaches if a dequeue invents a value, repeats one, or passes over an older one."""
    if last.f != "dequeue":
        return
    enqueues = [op for op in others if op.f == "enqueue" and op.status is not Status.FAIL]
    dequeues = [op for op in others if op.f == "dequeue"]
    sources = [op for op in enqueues if op.arg == last.result]
    same = [op for op in dequeues if op.result == last.result]
    if last.result is not None and not sources:
        yield Breach(
            "phantom value", f"{_describe(last)}, which no client had enqueued", (last.id,)
        )
    if last.result is not None and len(same) >= len(sources) > 0:
        clause = f"{_describe(last)}, which had already been returned to {_name_client(same[-1])}"
        yield Breach("duplicate dequeue", clause, (same[-1].id, last.id))
    if any(op.status is Status.INFO for op in dequeues):
        return
    results = {op.result for op in dequeues}
    for op in enqueues:
        is_ahead = all(precedes(op, other) for other in (last, *sources))
        if is_ahead and op.arg not in results:
            name = "lost element" if last.result is None else "FIFO violation"
            waiting = (
                f"{words.value(op.arg)}, enqueued earlier by {_name_client(op)}, was still queued"
            )
            heading = "missed element" if last.result is None else ""
            clause = f"{_describe(last)} while {waiting}"
            yield Breach(name, clause, (op.id, last.id), heading=heading)


def _find_in_lock(
    last: Operation, others: Sequence[Operation], _: Value, precedes: Precedes
) -> Iterator[Breach]:
    """Yield a breach if a client has acquired a lock that another still held."""
    held = [op for op in others if op.f == "acquire" and op.status is Status.OK]
    released = [op for op in others if op.f == "release" and op.status is not Status.FAIL]
    if last.f == "acquire" and len(held) > len(released):
        holder = max(held, key=lambda op: op.deadline)
        if all(precedes(op, holder) for op in released):
            clause = f"{_name_client(last)} acquired the lock while {_name_client(holder)} held it"
            yield Breach("mutual exclusion violation", clause, (holder.id, last.id))


_PATTERNS = {
    "register": _find_in_register,
    "cas_register": _find_in_register,
    "counter": _find_in_counter,
    "set": _find_in_set,
    "queue": _find_in_queue,
    "mutex": _find_in_lock,
}


def _find_causal_gap(
    last: Operation, involved: Sequence[Operation], verdict: Violated
) -> Breach | None:
    """Return a breach if a read misses a write in its causal past. The reasons lead from that write."""
    if verdict.anomaly not in _GAPS or verdict.reasons[-1].after != last.id or last.f != "read":
        return None
    write = next(op for op in involved if op.id == verdict.reasons[0].before)
    missed = f"{_name_owner(write, last)} write of {words.value(write.arg)}"
    clause = f"{_describe(last)}, although {missed} causally precedes the read"
    return Breach("causality violation", clause, (*(r.before for r in verdict.reasons), last.id))


def _report_late_effect(
    last: Operation, operations: Sequence[Operation], verdict: Violated
) -> Breach:
    """Blame the abandoned operation that the verdict's last reason names."""
    late = next(op for op in operations if op.id == verdict.reasons[-1].before)
    update = f"{_name_owner(late, last)} {_describe_call(late)}"
    clause = f"{_describe(last)}, as if {update} had taken effect after it was abandoned"
    return Breach(LATE_EFFECT, clause, (late.id, last.id))


def _report_stale(read: Operation, update: Operation, what: str) -> Breach:
    clause = f"{_describe(read)} after {_name_owner(update, read)} {what} had completed"
    return Breach("stale read", clause, (update.id, read.id))


def _describe(op: Operation) -> str:
    """Return a clause such as `Client.2 read 0` or `Client.1's pop returned 3`."""
    if op.f == "read" and op.status is Status.OK:
        key = "" if op.object is None else f" from {words.key(words.value(op.object))}"
        return f"{_name_client(op)} read {words.value(op.result)}{key}"
    if op.status is Status.FAIL:
        outcome = "was refused"
    elif op.result is not None:
        outcome = f"returned {words.value(op.result)}"
    elif op.f == "dequeue":
        outcome = "found the queue empty"
    else:
        outcome = "completed"
    return f"{_name_client(op)}'s {_describe_call(op)} {outcome}"


def _describe_call(op: Operation) -> str:
    return op.f if op.arg is None else f"{op.f}({words.value(op.arg)})"


def _name_owner(op: Operation, subject: Operation) -> str:
    return "its own" if op.session == subject.session else f"{_name_client(op)}'s"


def _name_client(op: Operation) -> str:
    if isinstance(op.session, int):
        return f"process {op.session}"
    return "the client" if op.session in ("", None) else words.value(op.session)
