"""Checks the geometry of a rendered SVG diagram, independently of the code that laid it out."""

import re
from itertools import combinations, pairwise
from xml.etree import ElementTree as ET

SVG = "{http://www.w3.org/2000/svg}"


def parse_points(text):
    return [complex(float(x), float(y)) for x, y in re.findall(r"(-?[\d.]+),(-?[\d.]+)", text)]


def flatten(path):
    """The line segments of a chain of cubic curves."""
    points = parse_points(path.get("d"))
    found = points[:1]
    for n in range(0, len(points) - 1, 3):
        a, b, c, d = points[n : n + 4]
        for t in [1] if (a, c) == (b, d) else [k / 8 for k in range(1, 9)]:
            found.append(
                (1 - t) ** 3 * a + 3 * (1 - t) ** 2 * t * b + 3 * (1 - t) * t * t * c + t**3 * d
            )
    return list(pairwise(found))


def bound(text):
    x, y, size = float(text.get("x")), float(text.get("y")), float(text.get("font-size", 11))
    return x, y - 0.8 * size, x + 0.61 * size * len(text.text or ""), y + 0.2 * size


def overlap(a, b):
    return a[0] < b[2] and b[0] < a[2] and a[1] < b[3] and b[1] < a[3]


def crosses(a, b, box):
    span = min(a.real, b.real), min(a.imag, b.imag), max(a.real, b.real), max(a.imag, b.imag)
    if not overlap(span, box):
        return False
    sides = {
        ((complex(x, y) - a) * (b - a).conjugate()).imag > 0 for x in box[::2] for y in box[1::2]
    }
    return len(sides) == 2


def distance(point, a, b):
    along = 0 if a == b else min(1, max(0, ((point - a) / (b - a)).real))
    return abs(point - a - along * (b - a))


def find_collisions(svg):
    """Text that is off the page or under other text, and lines through text or through an event.

    A tag is an opaque box that is painted after the arrows, so no line shows in its text.
    """
    root = ET.fromstring(svg)
    texts = [(e.text, bound(e)) for e in root.iter(f"{SVG}text")]
    circles = [
        (complex(float(e.get("cx")), float(e.get("cy"))), float(e.get("r")))
        for e in root.iter(f"{SVG}circle")
    ]
    width, height = float(root.get("width")), float(root.get("height"))
    found = [
        f"{t} is off the page" for t, b in texts if min(b) < 0 or b[2] > width or b[3] > height
    ]
    found += [f"{s} covers {t}" for (s, a), (t, b) in combinations(texts, 2) if overlap(a, b)]
    tags = [group for group in root.iter(f"{SVG}g") if group.get("class").startswith("tag")]
    boxed = {bound(e) for group in tags for e in group.iter(f"{SVG}text")}
    texts = [(text, box) for text, box in texts if box not in boxed]
    for group in root.iter(f"{SVG}g"):
        name = group.get("id") or group.get("class")
        segments = [s for path in group.iter(f"{SVG}path") for s in flatten(path)]
        segments += [
            s
            for e in group.iter(f"{SVG}polygon")
            for s in combinations(parse_points(e.get("points")), 2)
        ]
        for a, b in segments:
            found += [f"{name} crosses {text}" for text, box in texts if crosses(a, b, box)]
            found += [f"{name} hits {at}" for at, r in circles if distance(at, a, b) < r - 0.5]
    return found
