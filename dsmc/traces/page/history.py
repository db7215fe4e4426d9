"""A violation in a recorded history as a view of the HTML page.

Sessions are the lanes, invocations and responses the steps, and dependencies the arrows.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from dsmc.base.frozen import replace
from dsmc.histories import words
from dsmc.histories.findings import Finding
from dsmc.histories.verdict import Undecided, Violated
from dsmc.traces.page.document import Cell, Data, Section, list_violations, render_page
from dsmc.traces.page.trace_view import view_drawing
from dsmc.traces.render.frame import TOP, frame
from dsmc.traces.render.happenings import Happening, Happenings
from dsmc.traces.render.history_svg import draw_body, list_reasons
from dsmc.traces.render.history_text import format_headline, gloss_anomaly, word
from dsmc.traces.render.timeline import ROW, select_evidence, timeline


def render(name: str, guarantee: str, happened: Happenings, found: Violated) -> str:
    """Return a self-contained page for one violation."""
    row = build_row(Finding(guarantee, found), lambda: happened)
    return render_page(name, [build_section(name, [row])])


def build_section(name: str, rows: Sequence[Sequence[Cell]], notes: Sequence[str] = ()) -> Section:
    """Return the table of a history's verdicts."""
    return Section(
        name, head=("guarantee", "verdict"), rows=rows, notes=notes, failures=list_violations(rows)
    )


def build_row(finding: Finding, describe: Callable[[], Happenings] | None) -> tuple[Cell, Cell]:
    """Return a verdict. A violation links to its view, unless it follows from another one."""
    verdict, note, view = finding.verdict, "", None
    if finding.by:
        note = f" (follows from {finding.by})"
    elif isinstance(verdict, Undecided):
        note = f" ({verdict.why})"
    elif isinstance(verdict, Violated):
        note = f": {gloss_anomaly(verdict)}"
        view = describe and _view_history(finding.guarantee, describe(), verdict)
    return Cell(finding.guarantee), Cell(word(verdict) + note, word(verdict), view)


def _view_history(guarantee: str, happened: Happenings, found: Violated) -> Data:
    """Return the view. The diagram of a long history has only the operations of the violation."""
    reasons, found = list_reasons(found), select_evidence(found)
    drawn = timeline(happened.all, found)
    placed = {bar.id: bar for bar in drawn.bars}
    lanes = [name for name, _ in drawn.lanes]
    shown = {row: one for row, one in enumerate(happened.all) if one.id in placed}
    lane_of = {row: lanes.index(words.value(one.session)) for row, one in shown.items()}
    events = [(one.invoked, False, row) for row, one in shown.items()]
    if happened.timed:
        events += [(o.returned, True, row) for row, o in shown.items() if o.returned is not None]
    steps: list[Data] = [{"lane": None, "title": "start", "effects": []}]
    bars: dict[object, Data] = {}
    rows = [(TOP, TOP)]
    for _, returns, row in sorted(events):
        one = shown[row]
        y = placed[one.id].bottom if returns else placed[one.id].top
        rows.append((y - ROW / 2, y + ROW / 2))
        bar = bars.setdefault(
            one.id, {"lane": lane_of[row], "text": one.short, "begun": len(steps)}
        )
        bar["ended"] = len(steps) if returns else None
        event = ["completes" if returns else "is invoked"] if happened.timed else []
        is_bad = placed[one.id].kind == "bad"
        steps.append(
            {
                "lane": lane_of[row],
                "title": one.short,
                "effects": event,
                "fault": is_bad,
                "row": row,
            }
        )
    body = draw_body(happened, found, drawn)
    title = found.explanation.sentence or format_headline(guarantee, found)
    empty_frame = frame(replace(body, title=title, groups=()), [], reasons)
    omitted = f"{drawn.left_out:,} other {happened.noun}s are listed in the table but not drawn."
    times = ("from", "to") if happened.timed else ()
    return {
        "name": guarantee,
        "headline": format_headline(guarantee, found),
        "anomaly": found.explanation.sentence,
        "doc": omitted if drawn.left_out else "",
        "good": False,
        "diagram": view_drawing(body, empty_frame, rows, drawn.width),
        "reasons": reasons,
        "loop": None,
        "lanes": [f"session {name}" for name in lanes],
        "entries": [],
        "steps": steps,
        "messages": _list_dependencies(found, bars),
        "operations": list(bars.values()) if happened.timed else [],
        "sources": {},
        "history": {
            "head": ("", "session", *happened.titles, *times),
            "rows": tuple(_make_row(one, timed=happened.timed) for one in happened.all),
            "involved": [row for row, one in shown.items() if one.id in found.involved],
        },
    }


def _list_dependencies(found: Violated, bars: dict[object, Data]) -> list[Data]:
    edges = [r for r in found.reasons if r.kind != "illegal" and {r.before, r.after} <= bars.keys()]
    return [
        {
            "number": number,
            "kind": edge.kind,
            "text": edge.kind,
            "because": f"{_name(edge.before)} → {_name(edge.after)}: {edge.because}",
            "sender": bars[edge.before]["lane"],
            "receiver": bars[edge.after]["lane"],
            "sent": bars[edge.before]["ended"] or bars[edge.before]["begun"],
            "ended": bars[edge.after]["begun"],
            "fate": "received",
        }
        for number, edge in enumerate(edges)
    ]


def _name(identity: object) -> str:
    return f"#{identity}" if isinstance(identity, int) else str(identity)


def _make_row(one: Happening, *, timed: bool) -> tuple[str, ...]:
    times = (str(one.invoked), "" if one.returned is None else str(one.returned)) if timed else ()
    return (_name(one.id), words.value(one.session), *one.cells, *times)
