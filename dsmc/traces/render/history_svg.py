"""A violation of a guarantee as a timeline in SVG."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.frozen import replace
from dsmc.histories.verdict import Reason, Violated
from dsmc.traces.record.anomaly import build_anomaly
from dsmc.traces.record.data import Anomaly
from dsmc.traces.render.cycle_panel import add_cycle
from dsmc.traces.render.frame import LEAST_WIDTH, MARGIN, TOP, add_legend, draw_lane, frame
from dsmc.traces.render.happenings import Happenings
from dsmc.traces.render.history_text import describe_keys, format_headline, list_details
from dsmc.traces.render.routing import Router
from dsmc.traces.render.shapes import Box, Circle, Drawing, Group, Text
from dsmc.traces.render.svg import serialise
from dsmc.traces.render.timeline import Bar, Timeline, select_evidence, timeline
from dsmc.traces.story.styles import GREY, INK, RED, WHITE, Style

_COLOURS = {"bad": RED, "near": "#2563eb", "far": GREY}
_SHORT = {"session order": "so", "real time": "rt"}  # as in graphs of dependencies
_RADIUS = 6.0
_PANEL_EDGES = 4


def render(name: str, guarantee: str, happened: Happenings, found: Violated) -> str:
    """The SVG document, ended by a newline. `name` is that of the history."""
    shown = select_evidence(found)
    body = draw_body(happened, shown, timeline(happened.all, shown))
    title, subtitle = format_headline(guarantee, found), name
    if found.explanation.sentence:
        title, subtitle = found.explanation.sentence, f"{name}: {title}"
    return serialise(frame(replace(body, title=title), [subtitle], list_reasons(found)))


def list_reasons(found: Violated) -> list[str]:
    """The sentences below a diagram. A failed search is left out if the anomaly has a name."""
    is_replaced = found.explanation.sentence and any(r.kind == "illegal" for r in found.reasons)
    return [*([] if is_replaced else list_details(found)), *describe_keys(found.explanation)]


def draw_body(happened: Happenings, found: Violated, drawn: Timeline) -> Drawing:
    """The lanes, bars and legend: the part that the viewer shows too."""
    longest = max((Style().measure(bar.text) for bar in drawn.bars), default=0)
    width = max(drawn.width + longest + 2 * MARGIN, LEAST_WIDTH)
    bands = (Box(MARGIN, bar.top - 10, width - 2 * MARGIN, 20, "#f5f6f8") for bar in drawn.bars)
    groups = (
        Group("band", tuple(bands)),
        *(draw_lane(session, x, drawn.bottom, INK) for session, x in drawn.lanes),
        *(_draw_bar(bar, drawn.width) for bar in drawn.bars),
        *_draw_arrows(drawn, found.reasons),
    )
    body = add_cycle(Drawing("", width, drawn.bottom, groups), _find_cycle(happened, found))
    return add_legend(body, _legend(happened, found, drawn))


def _find_cycle(happened: Happenings, found: Violated) -> Anomaly | None:
    """The dependency cycle of transactions, if it is short enough for a panel."""
    if happened.noun != "transaction" or not 1 < len(found.reasons) <= _PANEL_EDGES:
        return None
    accesses = {one.id: one.accesses for one in happened.all if one.id in found.involved}
    return build_anomaly(found, lambda name: accesses.get(name, ()))


def _legend(happened: Happenings, found: Violated, drawn: Timeline) -> list[str]:
    time = "time runs down" if happened.timed else "session order runs down; times are not recorded"
    article = "an" if happened.noun[0] in "aeiou" else "a"
    rest = [f"{drawn.left_out} other {happened.noun}s are not drawn"] if drawn.left_out else []
    colours = " · red: the anomaly · blue: its evidence" * any(b.kind == "near" for b in drawn.bars)
    if any(reason.kind == "wr" for reason in found.reasons):
        rest.insert(0, "wr: from a write to a read of its value")
    if happened.noun == "event":
        return [f"one possible order runs down{colours}", *rest]
    return [f"{time} · each bar is {article} {happened.noun}{colours}", *rest]


def _draw_bar(bar: Bar, text_x: float) -> Group:
    """An operation; hollow if it never returned."""
    colour = _COLOURS[bar.kind]
    shapes = (
        Box(bar.x - 3, bar.top, 6, bar.bottom - bar.top, WHITE if bar.is_open else colour, colour),
        Circle(bar.x, bar.top, _RADIUS, colour),
        Text(text_x, bar.top, bar.text, Style(colour, bold=bar.kind == "bad")),
    )
    return Group("operation", shapes, f"operation-{bar.id}")


def _draw_arrows(drawn: Timeline, reasons: Iterable[Reason]) -> Iterator[Group]:
    """An arrow for each ordering constraint."""
    points: dict[object, tuple[float, float]] = {bar.id: (bar.x, bar.top) for bar in drawn.bars}
    router = Router(dict.fromkeys(points.values(), _RADIUS), MARGIN, drawn.width - 6)
    for _, x in drawn.lanes:
        router.reserve(x - 3, TOP, 6, drawn.bottom - TOP)
    routes = [
        (reason, router.route(points[reason.before], points[reason.after], INK))
        for reason in reasons
        if reason.before in points and reason.after in points and reason.kind != "illegal"
    ]
    for number, (reason, curve) in enumerate(routes):
        label = router.label(curve, _SHORT.get(reason.kind, reason.kind), Style(size=10))
        tooltip = f"{reason.kind}: {reason.because}"
        yield Group("dependency", (curve, *label), f"message-{number}", tooltip)
