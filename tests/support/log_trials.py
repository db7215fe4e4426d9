"""Compares `dsmc log check` with brute force, on generated specs and mutated logs of their runs.

`python -m tests.support.log_trials FIRST COUNT` runs more seeds than the tests do.
"""

# ruff: noqa: T201

import json
import sys
import tempfile
from collections import Counter, deque
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower import lower
from dsmc.ir.show import show
from dsmc.ir.types import NodeId
from dsmc.log.api import LogChecker
from tests.support.generator import draw_draft, load_text
from tests.support.generator.code import Code
from tests.support.generator.constructs import _insert_statement
from tests.support.generator.draft import Unavailable
from tests.support.generator.faults import add_fault
from tests.support.generator.shapes import SHAPES

#: Brute force gives up after this many states, and so does the checker.
MOST_STATES = 3000


class Line(NamedTuple):
    node: int
    event: str
    values: tuple
    time: float


class TooHardError(Exception):
    """Brute force met its limit or a range error."""


def write_spec(rng):
    """Return a protocol of the general generator in which most steps emit an event."""
    shape = rng.choices(list(SHAPES), [shape.weight for shape in SHAPES.values()])[0]
    draft = draw_draft(rng, shape)
    with suppress(Unavailable):
        if rng.random() < 0.4:
            add_fault(draft)
    sites = [site for site in draft.sites if site.owner.name]
    for site in sites * rng.choice((1, 1, 2)):
        if rng.random() < 0.75:
            value = Code(draft, site.owner, site.names).expand(rng.choice(("$bool", "true")))
            _insert_statement(draft, site, f"emit logged{rng.randrange(4)}({value})")
    return draft.text + "".join(f"event logged{n}(flag: bool)\n" for n in range(4))


def list_emits(events):
    return [
        (e.types[0].first + e.values[0], e.text, e.values[1:]) for e in events if e.kind == "emit"
    ]


def simulate(machine, rng, length):
    """Return the lines of a random run. A step's lines have its number as their time."""
    state = rng.choice(list(machine.starts))
    lines = [Line(*emit, 0) for emit in list_emits(machine.starts[state])]
    for time in range(1, length + 1):
        steps = [step for step in machine.steps_from(state) if step.target is not None]
        if not steps:
            break
        step = rng.choices(steps, [1 if step.action.origin.fault else 4 for step in steps])[0]
        lines += [Line(*emit, time) for emit in list_emits(step.events)]
        state = step.target
    return lines


def mutate(lines, rng):
    lines, at = list(lines), rng.randrange(len(lines))
    line = lines[at]
    own = [n for n, other in enumerate(lines) if other.node == line.node]
    match rng.randrange(5):
        case 0:
            del lines[at]
        case 1:
            lines.insert(at, line)
        case 2:
            other = rng.choice(own)
            lines[at], lines[other] = (
                lines[other]._replace(time=line.time),
                line._replace(time=lines[other].time),
            )
        case 3:
            lines[at] = line._replace(
                values=tuple(not v if isinstance(v, bool) else v for v in line.values)
            )
        case _:
            lines = [one for n, one in enumerate(lines) if n <= at or n not in own]
    return lines


def has_run(machine, lines, skew, *, may_overrun):
    """Breadth-first search without any reduction. A step is dated by its first line."""
    logs = [
        [line for line in lines if line.node == node]
        for node in range(sum(r.size for r in machine.system.roles))
    ]

    def advance(done, events, is_start=False):
        emits, after = list_emits(events), list(done)
        for node, *emit in emits:
            if after[node] < len(logs[node]):
                if tuple(emit) != logs[node][after[node]][1:3]:
                    return None
                after[node] += 1
            elif not may_overrun:
                return None
        if emits and skew is not None and not is_start:
            date = min(
                logs[n][min(done[n], len(logs[n]) - 1)].time if logs[n] else -1 for n, *_ in emits
            )
            if any(
                at < len(log) and log[at].time + skew < date
                for at, log in zip(done, logs, strict=True)
            ):
                return None
        return tuple(after)

    starts = (
        (state, advance((0,) * len(logs), events, is_start=True))
        for state, events in machine.starts.items()
    )
    seen = {start for start in starts if start[1] is not None}
    queue = deque(seen)
    while queue:
        state, done = queue.popleft()
        if done == tuple(map(len, logs)):
            return True
        for step in machine.steps_from(state):
            if step.target is None or len(seen) > MOST_STATES:
                raise TooHardError
            successor = (step.target, advance(done, step.events))
            if successor[1] is not None and successor not in seen:
                seen.add(successor)
                queue.append(successor)
    return False


def decide_by_force(machine, lines, skew):
    if has_run(machine, lines, skew, may_overrun=False):
        return "conforms"
    if has_run(machine, lines, skew, may_overrun=True):
        return "unknown"
    return (
        "unknown"
        if skew is not None and has_run(machine, lines, None, may_overrun=False)
        else "diverges"
    )


def write_log(system, lines, path):
    fields = {event.name: event.fields for event in system.events}
    records = (
        {"node": show(NodeId(system.roles), node), "event": event, "time": time}
        | {
            "fields": {
                name: show(of, value)
                for (name, of), value in zip(fields[event], values, strict=True)
            }
        }
        for node, event, values, time in lines
    )
    path.write_text("".join(f"{json.dumps(record)}\n" for record in records))
    return path


def compile_spec(text):
    """Return the checker, and the machine for simulation and brute force."""
    job = load_text(text)
    return LogChecker(job, partial=True), PythonMachine(
        lower(replace(unchosen(job), cuts_at_emits=True))
    )


def run_trial(seed, folder, text=None):
    """Check the logs of one spec. Returns how often each verdict was compared."""
    rng, counts = Random(seed), Counter()
    try:
        checker, machine = compile_spec(text := text or write_spec(rng))
    except (Mistakes, Unavailable):
        return counts
    for _ in range(2):
        lines = simulate(machine, rng, rng.randint(3, 10))
        for number in range(5 if lines else 0):
            log, skew = mutate(lines, rng) if number else lines, rng.choice((None, None, 0, 2))
            if not log:
                continue
            report = checker.check(
                [write_log(machine.system, log, folder / "log.jsonl")], None, skew, MOST_STATES
            )
            context = (
                f"seed {seed}, skew {skew}\n{text}\n{(folder / 'log.jsonl').read_text()}\n{report}"
            )
            assert number or report.verdict != "diverges", context
            try:
                expected = decide_by_force(machine, log, skew)
            except TooHardError:
                counts[
                    f"{report.verdict} (not compared)"
                    if number
                    else f"run {report.verdict} (not compared)"
                ] += 1
                continue
            if "may start late" in report.reason and expected != "conforms":
                counts["late"] += 1
                continue
            # Brute force stops at the last line, so it misses a range error in the steps that follow.
            verdict = "conforms" if "no end of the run" in report.reason else report.verdict
            assert verdict == expected, f"{expected} by brute force; {context}"
            counts[expected] += 1
    return counts


if __name__ == "__main__":
    total = Counter()
    with tempfile.TemporaryDirectory() as name:
        for seed in range(int(sys.argv[1]), int(sys.argv[1]) + int(sys.argv[2])):
            try:
                total += run_trial(seed, Path(name))
            except AssertionError as error:
                total["failed"] += 1
                print(error)
    print(dict(total))
    sys.exit(total["failed"] > 0)
