"""Finds where a picture at the normal level of detail is not calm."""

from xml.etree import ElementTree as ET

from dsmc.traces.story.styles import GREEN, GREY, INK, ORANGE, RED, WHITE
from tests.support.geometry import SVG

_COLOURS = {RED, GREEN, ORANGE, WHITE, INK, GREY, "#4b5563"}


def find_clutter(svg, marked=()):
    """Yield a complaint for each long row, further colour, bold detail, or key of several lines.

    The row of a `marked` step may have two more lines, for its writes.
    """
    for group in ET.fromstring(svg).iter(f"{SVG}g"):
        texts = list(group.iter(f"{SVG}text"))
        captions = [text for text in texts if text.get("class")]
        writes = [text for text in captions if text.get("class") == "change"]
        is_marked = any(group.get("id") == f"step-{number}" for number in marked)
        most_lines = 4 + min(2, len(writes)) if is_marked else 4
        if group.get("class") == "step" and not 1 <= len(captions) <= most_lines:
            yield f"{group.get('id')} has {len(captions)} lines"
        if group.get("class") == "key" and len({text.get("y") for text in texts}) != 1:
            yield "the key has several lines"
        for text in texts:
            if text.get("fill") not in _COLOURS:
                yield f"{text.text} has a further colour"
        for text in captions:
            if text.get("font-weight") and text.get("class") != "title":
                yield f"{text.text} is bold"
