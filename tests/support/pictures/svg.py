"""Draws sample traces as SVG, and selects the elements of a picture."""

import random
from pathlib import Path
from xml.etree import ElementTree as ET

from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, load
from dsmc.engine.outcome import Limits
from dsmc.traces.model import Trace
from dsmc.traces.record.data import Lane, Message, Step
from tests.support import trace_specs
from tests.support.geometry import SVG, parse_points

RUNS = (
    (trace_specs.UNORDERED, "everything"),
    (trace_specs.UNORDERED, "in_flight"),
    (trace_specs.FIFO, "overtaken"),
    (trace_specs.SYNCHRONOUS, "half"),
    (trace_specs.LOCKS, "no_deadlock"),
    ("spec alone\nvar n: -1..3 = 0\naction up when n < 3 { n += 1 }\ninvariant p { n < 2 }", "p"),
)


def trace_of(folder: Path, text: str, name: str) -> Trace:
    path = folder / "spec.dsm"
    path.write_text(text, encoding="utf-8")
    (job,) = load(path)
    trace = check(job, Options((name,), Limits(5_000))).result(name).trace
    assert trace is not None
    return trace


def drawn(trace: Trace, detail: str = "normal") -> ET.Element:
    return ET.fromstring(trace.render("svg", detail))


def of_class(picture: ET.Element, name: str) -> list[ET.Element]:
    return [e for e in picture.iter() if name in e.get("class", "").split()]


def texts(element: ET.Element) -> list[str]:
    return [shown(e) for e in element.iter(f"{SVG}text")]


def shown(text: ET.Element) -> str:
    """What is seen of a text: not its tooltip."""
    return (text.text or "") + "".join(child.tail or "" for child in text)


def find_ends(message):
    points = parse_points(message.find(f"{SVG}path").get("d"))
    head = message.find(f"{SVG}polygon")
    return points[0], points[-1] if head is None else parse_points(head.get("points"))[0]


def find_lanes(picture):
    return [float(lane.find(f"{SVG}rect").get("x")) + 0.75 for lane in of_class(picture, "lane")]


def make_random_trace(nodes, length, seed):
    rng = random.Random(seed)
    steps, messages = [Step(0, None, "start", "start", "", "", "", (), (), (), (), ())], []
    for number in range(1, length + 1):
        lane, first = rng.randrange(nodes), len(messages)
        waiting = [m.number for m in messages[-20:] if m.receiver == lane and m.ended is None]
        received = tuple(rng.sample(waiting, min(1, len(waiting))))
        for n in received:
            messages[n] = replace(messages[n], ended=number, fate="received")
        for to in rng.sample(range(nodes), rng.randrange(3)):
            messages.append(
                Message(
                    len(messages), "Ping", "Ping", lane, to, number, None, "in flight", label="Ping"
                )
            )
        steps.append(
            replace(
                steps[0],
                number=number,
                lane=lane,
                sent=tuple(range(first, len(messages))),
                received=received,
            )
        )
    lanes = tuple(Lane(f"N.{n}", "N") for n in range(nodes))
    return Trace("s", "", "p", "violated", "", "", lanes, tuple(steps), tuple(messages), (), (), ())
