"""How the time and memory of `dsmc history check` grow with the events of sagas, commits and broadcasts."""

from __future__ import annotations

import json
import random
import tempfile
from collections.abc import Callable, Iterator, Sequence
from itertools import count
from pathlib import Path
from typing import NamedTuple

from bench.page import table
from bench.real_systems.histories.scaling import Growth, format_growth, run_command

SIZES = 100_000, 1_000_000
_STEPS = ("reserve", "charge", "ship")
_NODES = ("n1", "n2", "n3", "n4", "n5")
#: The share of the sagas, transactions and messages that are faulty.
_FAULT_RATE = 0.001

Row = dict[str, object]


def _write_saga(number: int, rng: random.Random) -> Iterator[Row]:
    """A third of the sagas fail and are compensated. A faulty one takes its first step twice."""
    is_success = rng.random() < 2 / 3
    steps = _STEPS if is_success else _STEPS[: rng.randrange(len(_STEPS))]
    events: list[tuple[str, str, object]] = [("api", "begin", None)]
    if rng.random() < _FAULT_RATE:
        events.append((_STEPS[0], "step", _STEPS[0]))
    events += [(step, "step", step) for step in steps]
    if not is_success:
        events += [(step, "compensate", step) for step in reversed(steps)]
    events.append(("api", "end", is_success))

    time = 1.8e9 + number
    for node, method, argument in events:
        time += rng.uniform(0.001, 0.1)
        id = f"order-{number}"
        yield {"session": node, "object": id, "f": method, "arg": argument, "time": round(time, 6)}


def _write_commit(number: int, rng: random.Random) -> Iterator[Row]:
    """Three of five nodes take part. In a faulty transaction, the last one decides otherwise."""
    votes = {node: rng.random() < 0.95 for node in rng.sample(_NODES, 3)}
    decisions = dict.fromkeys(["coordinator", *votes], all(votes.values()))
    if rng.random() < _FAULT_RATE:
        decisions[list(votes)[-1]] = not all(votes.values())
    for method, choices in (("vote", votes), ("decide", decisions)):
        for node, choice in choices.items():
            yield {"session": node, "object": f"t{number}", "f": method, "arg": choice}


def _write_message(number: int, rng: random.Random) -> Iterator[Row]:
    """All messages go to one group in one order. A faulty one is delivered twice, by all nodes."""
    yield {"session": rng.choice(_NODES), "object": "group", "f": "send", "arg": f"m{number}"}
    for _ in range(2 if rng.random() < _FAULT_RATE else 1):
        for node in _NODES:
            yield {"session": node, "object": "group", "f": "deliver", "arg": f"m{number}"}


class Workload(NamedTuple):
    """Writes the lines of one saga, transaction or message."""

    write: Callable[[int, random.Random], Iterator[Row]]
    options: tuple[str, ...] = ()


WORKLOADS = {
    "events: saga": Workload(_write_saga, ("--steps", ",".join(_STEPS))),
    "events: saga with a skew": Workload(
        _write_saga, ("--steps", ",".join(_STEPS), "--skew", "100ms")
    ),
    "events: commit": Workload(_write_commit),
    "events: broadcast": Workload(_write_message),
}


def write_recording(path: Path, workload: Workload, size: int) -> None:
    """Write at least `size` events, and finish the last saga, transaction or message."""
    rng = random.Random(1)
    written = 0
    with path.open("w", encoding="utf-8") as file:
        for number in count():
            if written >= size:
                return
            for row in workload.write(number, rng):
                file.write(json.dumps(row) + "\n")
                written += 1


def measure(name: str) -> Growth:
    """Check all guarantees at each size, in a process of its own."""
    workload = WORKLOADS[name]
    costs = []
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "events.jsonl")
        for size in SIZES:
            write_recording(path, workload, size)
            costs.append(run_command([str(path), "--complete", *workload.options], exit_code=1))
    return Growth(name, tuple(cost.seconds for cost in costs), tuple(cost.memory for cost in costs))


def render_growth(heading: Sequence[str], rows: Sequence[Growth]) -> str:
    """Return the Markdown section."""
    cells = [[row.name.removeprefix("events: "), *format_growth(row)] for row in rows]
    columns = ["recording", "CPU seconds", "ratio", "peak MiB", "ratio"]
    note = (
        f"`python -m bench histories --only events` checks all guarantees on {SIZES[0]:,} and"
        f" {SIZES[1]:,} events,\nincluding start-up and reading the file. One saga, transaction or"
        f" message in {1 / _FAULT_RATE:,.0f} is faulty.\nThe skew is 100 ms, which makes neighbouring"
        " events concurrent. The broadcast has one group of five nodes."
    )
    lines = ["# Scaling of recorded events", "", *(f"* {line}" for line in heading), ""]
    return "\n".join([*lines, *table(columns, cells, texts=1), "", note, ""])
