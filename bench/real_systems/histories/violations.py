"""What one wrong result costs `dsmc history check`, by its place and the number of sessions."""

from __future__ import annotations

import json
import tempfile
from collections.abc import Callable, Iterator, Sequence
from itertools import product
from pathlib import Path
from typing import NamedTuple

from bench.page import digits, table
from bench.real_systems.histories.scaling import Cost, run_command

SIZES = 1_000, 10_000, 100_000
_FEW_SESSIONS = 5
#: Where the wrong result stands, as a share of the history.
_PLACES = {"start": 0.0, "middle": 0.5, "end": 1.0}


class Call(NamedTuple):
    """An operation, with what it returns."""

    f: str
    arg: object = None
    result: object = None


def _use_register(step: int, seen: int) -> list[Call]:
    return [Call("write", step), Call("read", result=seen)]


def _use_cas_register(step: int, seen: int) -> list[Call]:
    update = Call("cas", [step - 1, step], result=True) if step else Call("write", step)
    return [update, Call("read", result=seen)]


def _use_multi_register(step: int, seen: int) -> list[Call]:
    write = [["write", "x", step + 1]]
    return [
        Call("txn", write, write),
        Call("txn", [["read", "x", None]], [["read", "x", seen + 1]]),
    ]


def _use_kv(step: int, seen: int) -> list[Call]:
    return [Call("put", f"v{step}"), Call("get", result=f"v{seen}")]


def _use_counter(step: int, seen: int) -> list[Call]:
    return [Call("add", 1), Call("read", result=seen + 1)]


def _use_set(step: int, seen: int) -> list[Call]:
    return [Call("add", step), Call("contains", step, result=seen == step)]


def _use_queue(step: int, seen: int) -> list[Call]:
    return [Call("enqueue", step), Call("dequeue", result=seen)]


def _use_mutex(step: int, seen: int) -> list[Call]:
    return [Call("acquire"), Call("release" if seen == step else "acquire")]


#: For each object, the two calls of a step. The second observes the step `seen`, which is wrong unless equal.
_OBJECTS: dict[str, Callable[[int, int], list[Call]]] = {
    "register": _use_register,
    "cas_register": _use_cas_register,
    "multi_register": _use_multi_register,
    "kv": _use_kv,
    "counter": _use_counter,
    "set": _use_set,
    "queue": _use_queue,
    "unordered_queue": _use_queue,
    "mutex": _use_mutex,
}


def _write_json_lines(call: Call, session: int, time: int) -> str:
    return json.dumps(call._asdict() | {"session": session, "invoked": time, "returned": time + 1})


def _list_events(call: Call) -> list[tuple[str, object]]:
    """Return the type and the value of Jepsen's two events for a call."""
    returned = call.arg if call.result is None or call.f == "cas" else call.result
    return [("invoke", call.arg), ("ok", returned)]


def _write_edn_value(value: object) -> str:
    return json.dumps(value).replace("null", "nil")


def _write_edn(call: Call, session: int, _: int) -> str:
    return "\n".join(
        f"{{:process {session}, :type :{kind}, :f :{call.f}, :value {_write_edn_value(value)}}}"
        for kind, value in _list_events(call)
    )


def _write_jepsen_json(call: Call, session: int, _: int) -> str:
    return "\n".join(
        json.dumps({"process": session, "type": kind, "f": call.f, "value": value})
        for kind, value in _list_events(call)
    )


def _write_jepsen_log(call: Call, session: int, _: int) -> str:
    return "\n".join(
        f"{session}\t:{kind}\t:{call.f}\t{_write_edn_value(value)}"
        for kind, value in _list_events(call)
    )


_FORMATS: dict[str, Callable[[Call, int, int], str]] = {
    "json-lines": _write_json_lines,
    "edn": _write_edn,
    "jepsen-json": _write_jepsen_json,
    "jepsen-log": _write_jepsen_log,
}


class Workload(NamedTuple):
    """A kind of history in which no operations overlap."""

    object: str
    format: str
    has_few_sessions: bool

    def generate(self, size: int, place: float | None = None) -> Iterator[str]:
        """Yield the lines for `size` operations. With a `place`, one of them there returns an old result."""
        steps = size // 2
        wrong = None if place is None else max(1, round(place * (steps - 1)))
        for step in range(steps):
            calls = _OBJECTS[self.object](step, step - 1 if step == wrong else step)
            for number, call in enumerate(calls, start=2 * step):
                # A session has both calls of a step, so the wrong result violates weaker guarantees too.
                session = step % _FEW_SESSIONS if self.has_few_sessions else number
                yield _FORMATS[self.format](call, session, 2 * number)

    def describe(self) -> list[str]:
        """Return the cells that name the workload."""
        return [self.object, self.format, "few" if self.has_few_sessions else "one each"]


WORKLOADS = {
    f"violation: {' '.join(workload.describe())}": workload
    for workload in map(Workload._make, product(_OBJECTS, _FORMATS, (True, False)))
}


class Row(NamedTuple):
    """The cost of the clean history of some size, and that with a violation at each of `_PLACES`."""

    workload: Workload
    size: int
    clean: Cost
    violated: list[Cost]


def measure(name: str, size: int) -> Row:
    """Run the command without `--guarantee` on the four histories of a workload."""
    workload = WORKLOADS[name]
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "history")

        def run(place: float | None) -> Cost:
            with path.open("w", encoding="utf-8") as file:
                file.writelines(f"{line}\n" for line in workload.generate(size, place))
            arguments = [str(path), "--object", workload.object, "--format", workload.format]
            return run_command(arguments, exit_code=0 if place is None else 1)

        return Row(workload, size, run(None), [run(place) for place in _PLACES.values()])


def render(heading: Sequence[str], rows: Sequence[Row]) -> str:
    """Return the Markdown section."""
    columns = ["object", "format", "sessions", "operations", "clean", *_PLACES, "ratio", "peak MiB"]
    cells = []
    for row in rows:
        costs = [row.clean, *row.violated]
        ratio = max(cost.seconds for cost in row.violated) / row.clean.seconds
        seconds = [digits(cost.seconds) for cost in costs]
        memory = digits(max(cost.memory for cost in costs))
        cells.append([*row.workload.describe(), f"{row.size:,}", *seconds, f"{ratio:.1f}", memory])
    note = (
        "`python -m bench histories --only violation` gives the CPU seconds of the default command on a"
        " clean history, and with one wrong\nresult at its start, in its middle or at its end. The ratio is"
        " that of the slowest to the clean one."
    )
    lines = ["# Histories with one violation", "", *(f"* {line}" for line in heading), ""]
    return "\n".join([*lines, *table(columns, cells, texts=3), "", note, ""])
