"""What happened as bars on the lanes of their sessions: what is drawn, and where.

Time runs down. Only the order of invocations and responses counts, so each has a row of its own.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from dsmc.base.frozen import Frozen, replace
from dsmc.histories import words
from dsmc.histories.model import Value
from dsmc.histories.verdict import Reason, Violated
from dsmc.traces.render.frame import TOP, place_lanes
from dsmc.traces.render.happenings import Happening

ROW = 24.0  # height of one moment
_ALL = 30  # a history of no more operations is drawn whole


class Bar(Frozen):
    """An operation or a transaction: from when to when it lasts. What never ended is open below."""

    id: Value
    x: float
    top: float
    bottom: float
    is_open: bool
    text: str
    kind: str


class Timeline(Frozen):
    """What is drawn of a violation: bars, the names of the lanes, what is left out."""

    bars: tuple[Bar, ...]
    lanes: tuple[tuple[str, float], ...]
    width: float
    bottom: float
    left_out: int


def select_evidence(violated: Violated) -> Violated:
    """The violation as it is drawn: a named anomaly of operations replaces the failed search."""
    explanation, breach = violated.explanation, violated.explanation.breach
    is_named = breach is not None and breach.is_specific
    edges = [one for one in violated.reasons if one.kind != "illegal" or not is_named]
    joined = {(one.before, one.after) for one in edges}
    cited = breach.cited[-_ALL:] if breach and is_named else ()
    involved = (*(violated.involved if edges or not cited else ()), *cited)
    edges += [
        Reason("wr", *pair, "the read returned the value of this write")
        for pair in explanation.sources
        if pair not in joined
    ]
    involved += tuple(write for write, _ in explanation.sources)
    return replace(violated, reasons=tuple(edges), involved=tuple(dict.fromkeys(involved)))


def timeline(happened: Iterable[Happening], violated: Violated) -> Timeline:
    """What a violation is about; of a short history all."""
    known = [o for o in happened if not o.failed or o.id in violated.involved]
    shown = known if len(known) <= _ALL else [o for o in known if o.id in violated.involved]
    rows = _rows(shown)
    sessions = sorted(dict.fromkeys(one.session for one in shown), key=_order)
    names = [words.value(session) for session in sessions]
    xs, width = place_lanes(names, with_arrows=any(r.kind != "illegal" for r in violated.reasons))
    bottom = TOP + 14 + ROW * len(rows)
    places = {one.id: one.place for one in violated.explanation.citations}
    bars = tuple(
        Bar(
            one.id,
            xs[sessions.index(one.session)],
            rows[n, False],
            rows[n, False] if one.is_instant else rows.get((n, True), bottom),
            one.returned is None,
            f"{one.short}  [{places[one.id]}]" if one.id in places else one.short,
            _kind(one, violated),
        )
        for n, one in enumerate(shown)
    )
    return Timeline(
        bars, tuple(zip(names, xs, strict=True)), width, bottom, len(known) - len(shown)
    )


def _rows(shown: Sequence[Happening]) -> dict[tuple[int, bool], float]:
    """The y of each event, by the index of its operation and whether it is the response."""
    events = [(one.invoked, False, n) for n, one in enumerate(shown)]
    for n, one in enumerate(shown):
        if one.returned is not None and not one.is_instant:
            events.append((one.returned, True, n))
    return {(n, ends): TOP + 14 + ROW * row for row, (_, ends, n) in enumerate(sorted(events))}


def _order(session: Value) -> tuple[bool, int, str]:
    """Numbers in their order, then names."""
    is_number = isinstance(session, int)
    return (not is_number, session if isinstance(session, int) else 0, str(session))


def _kind(one: Happening, violated: Violated) -> str:
    """How a bar looks: what cannot be, what belongs to it, the rest."""
    breach = violated.explanation.breach
    if breach and breach.is_specific and isinstance(one.id, int) and one.id in violated.involved:
        return "bad" if one.id == breach.cited[-1] else "near"
    if stuck := {r.after for r in violated.reasons if r.kind == "illegal"}:
        return "bad" if one.id in stuck else ("near" if one.id in violated.involved else "far")
    return "bad" if one.id in violated.involved else "far"
