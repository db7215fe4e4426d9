"""Explains a violation in a recorded history: its anomaly, its lines and the keys that fail.

Example: if key 3 of a store is not linearizable, the other keys are checked too, and each that fails gets a
summary such as `stale read, line 8`. The verdict itself never changes here.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.histories import check, words
from dsmc.histories.budget import LIMITS, Budget
from dsmc.histories.declarations.operations import REAL_TIME_MODELS
from dsmc.histories.linearization.linearizable import by_object
from dsmc.histories.linearization.narrowing import until_end
from dsmc.histories.model import Operation, Operations, Transaction, Transactions, Value
from dsmc.histories.naming import Breach, operations, transactions
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Citation, Explanation, Undecided, Verdict, Violated

#: The time for each further key, once one key is known to fail.
_KEY_SECONDS = 2.0
#: The number of responses that are tried as the culprit, or whose writes are looked up.
_CANDIDATES = 8


def explain_transactions(history: Transactions, verdict: Violated) -> Violated:
    """Return the verdict with its explanation."""
    involved = set(verdict.involved)
    cited = {
        tx: f"{tx.id} by {words.value(tx.session)}"
        for tx in history.transactions
        if tx.id in involved and tx.span.source.name
    }
    explanation = Explanation(transactions.name_anomaly(verdict), _cite(cited))
    return replace(verdict, explanation=explanation)


def explain_operations(
    history: Operations,
    name: str,
    spec: Specification | None,
    verdict: Violated,
    budget: Budget,
    initial: str | None = None,
) -> Violated:
    """Return the verdict with its explanation. A workload has no `spec`, but may have an `initial` value."""
    explanation = _explain(history.operations, name, spec, verdict)
    groups = by_object(history.operations)
    involved = set(verdict.involved)
    blamed = {op.object for op in history.operations if op.id in involved}
    has_independent_keys = spec is None or name in REAL_TIME_MODELS
    if not has_independent_keys or len(blamed) != 1 or len(groups) == 1:
        return replace(verdict, explanation=explanation)

    failing: dict[Value, str] = {}
    undecided = []
    for key, group in groups.items():
        if key in blamed:
            failing[key] = _summarise(name, verdict, explanation)
            continue
        key_verdict = _check_key(group, name, spec, budget, initial)
        if isinstance(key_verdict, Violated):
            failing[key] = _summarise(name, key_verdict, _explain(group, name, spec, key_verdict))
        elif isinstance(key_verdict, Undecided):
            undecided.append(key)
    explanation = replace(
        explanation, keys=len(groups), failing=tuple(failing.items()), undecided=tuple(undecided)
    )
    return replace(verdict, explanation=explanation)


def _check_key(
    group: Sequence[Operation],
    name: str,
    spec: Specification | None,
    budget: Budget,
    initial: str | None,
) -> Verdict:
    """Check one more key. A limit or an unfit operation must not lose the violation that is known."""
    try:
        budget.spend()
        return check.check(
            Operations((*group,)), name, spec, Budget(min(_KEY_SECONDS, budget.left)), initial
        )
    except (*LIMITS, Mistakes) as error:
        return Undecided(str(error))


def _summarise(name: str, verdict: Violated, explanation: Explanation) -> str:
    """Return the anomaly and the place of its culprit, as in `stale read, line 8`."""
    if name in REAL_TIME_MODELS and not verdict.reasons:
        return verdict.anomaly  # a limit ended the search for the culprit
    breach = explanation.breach
    anomaly = breach.name if breach and breach.is_specific else verdict.anomaly
    *_, culprit = breach.cited if breach and breach.cited else verdict.involved
    places = [citation.place for citation in explanation.citations if citation.id == culprit]
    return ", ".join((anomaly, *places))


def _explain(
    history: Sequence[Operation], name: str, spec: Specification | None, verdict: Violated
) -> Explanation:
    """Name the anomaly, and cite the operations involved and the writes that they read from."""
    by_id: dict[object, Operation] = {op.id: op for op in history}
    involved = [by_id[number] for number in verdict.involved if number in by_id]
    breach = None if spec is None else _name(history, involved, name, spec, verdict)
    cited = [by_id[number] for number in breach.cited] if breach else []
    sources = tuple(_find_sources(history, cited[-_CANDIDATES:]))
    listed = {*involved, *cited, *(by_id[write] for write, _ in sources)}
    names = {op: words.named(op) for op in sorted(listed, key=lambda op: op.id)}
    return Explanation(breach, _cite(names), sources)


def _name(
    history: Sequence[Operation],
    involved: Sequence[Operation],
    name: str,
    spec: Specification,
    verdict: Violated,
) -> Breach | None:
    """Find the response that is wrong, and name its anomaly."""
    if name in REAL_TIME_MODELS:
        stuck_ids = {reason.after for reason in verdict.reasons}
        stuck = [op for op in involved if op.id in stuck_ids]
        ends = [(op.returned, op.id) for op in stuck if op.returned is not None]
        if not ends:
            return None
        moment, number = min(ends)
        prefix = until_end(history, moment)
        last = next(op for op in prefix if op.id == number)
        return operations.name_anomaly(name, prefix, spec, verdict, last)
    # Real time does not count here, and only the patterns of registers hold in mid-history.
    if spec.name.endswith("register"):
        answered = (op for op in involved if op.returned is not None)
        for last in sorted(answered, key=lambda op: -op.deadline)[:_CANDIDATES]:
            breach = operations.name_anomaly(name, history, spec, verdict, last)
            if breach.is_specific:
                return breach
    return operations.name_generally(name)


def _find_sources(
    history: Sequence[Operation], cited: Iterable[Operation]
) -> Iterator[tuple[int, int]]:
    for read in cited:
        if write := operations.find_source(read, history):
            yield write.id, read.id


def _cite(names: Mapping[Operation, str] | Mapping[Transaction, str]) -> tuple[Citation, ...]:
    """Return each entry with its line, and with its column too if several share a line."""
    lines = {entry.span.start: entry.span.line for entry in names}
    has_columns = len(set(lines.values())) < len(lines)
    citations = []
    for entry, text in names.items():
        line, column = entry.span.source.position(entry.span.start)
        place = f"line {line}:{column}" if has_columns else f"line {line}"
        citations.append(Citation(entry.id, text, line, place))
    return tuple(citations)
