"""How the time and memory of `dsmc history check` grow with ten times the operations."""

from __future__ import annotations

import os
import random
import sys
import tempfile
from collections import deque
from collections.abc import Iterator, Sequence
from itertools import count
from pathlib import Path
from typing import NamedTuple

from bench.page import digits, table

SIZES = 10_000, 100_000
MAX_RATIO = 15
_CLIENTS = 5
#: The workload and the guarantee of each row.
SCALING = {
    "scaling: counter bounds": ("counter", "counter_bounds"),
    "scaling: counter": ("counter", "linearizable"),
    "scaling: set": ("set", "linearizable"),
    "scaling: queue": ("queue", "linearizable"),
    "scaling: registers": ("registers", "snapshot_isolation"),
    "scaling: counter with timeouts": ("amounts", "linearizable"),
    "scaling: counter with a stale read": ("stale read", "linearizable"),
    "scaling: unordered queue": ("unordered queue", "linearizable"),
}
#: The share of the operations that time out in the workloads that have timeouts.
_TIMEOUT_RATE = 0.02
_WITH_TIMEOUTS = ("amounts", "stale read", "unordered queue")


class Growth(NamedTuple):
    """CPU seconds and peak MiB at each of `SIZES`."""

    name: str
    seconds: tuple[float, ...]
    memory: tuple[float, ...]

    @property
    def is_excessive(self) -> bool:
        """Whether time or memory grew by more than `MAX_RATIO`."""
        return any(large > MAX_RATIO * small for small, large in (self.seconds, self.memory))


def _execute(workload: str, size: int, rng: random.Random) -> Iterator[tuple[str, object, object]]:
    """A sequential run: each operation's :f, and the values of its invocation and completion."""
    queue, registers = deque[int](), dict[int, int]()
    for n in count():
        is_update = rng.random() < 0.5
        if workload == "set":
            yield ("add", n, n) if n < size - 1 else ("read", "nil", list(range(n)))
        elif workload == "registers":
            read, written = (n // 100 * 5 + key for key in rng.sample(range(5), 2))
            value = f"[[:r {read} {{}}] [:w {written} {n}]]"
            registers[written] = n
            yield "txn", value.format("nil"), value.format(registers.get(read, "nil"))
        elif is_update:
            queue.append(n)
            yield ("add", 1, 1) if workload == "counter" else ("enqueue", n, n)
        elif workload == "counter":
            yield "read", "nil", len(queue)
        else:
            yield "dequeue", "nil", queue.popleft() if queue else "nil"


def _execute_with_timeouts(
    workload: str, size: int, rng: random.Random
) -> Iterator[tuple[str, object, object]]:
    """Like `_execute`. An operation that times out has no result, and happens half of the time."""
    total, bag = 0, list[int]()
    for n in count():
        is_update, is_late = rng.random() < 0.5, rng.random() < _TIMEOUT_RATE
        happens = not is_late or rng.random() < 0.5
        if workload == "stale read" and n == size - 1:
            yield "read", "nil", total - 100
        elif workload != "unordered queue":
            amount = rng.randint(1, 5) if is_update else 0
            total += amount * happens
            f, arg, result = ("add", amount, amount) if is_update else ("read", "nil", total)
            yield f, arg, None if is_late else result
        elif is_update:
            bag += [n] * happens
            yield "enqueue", n, None if is_late else n
        else:
            taken = bag.pop(rng.randrange(len(bag))) if bag and happens else "nil"
            yield "dequeue", "nil", None if is_late else taken


def generate(workload: str, size: int, seed: int = 1) -> str:
    """An EDN history of overlapping clients. It is linearizable, except for `stale read`."""
    rng = random.Random(seed)
    execute = _execute_with_timeouts if workload in _WITH_TIMEOUTS else _execute
    operations, processes = execute(workload, size, rng), list(range(_CLIENTS))
    event = "{{:process {}, :type :{}, :f :{}, :value {}}}\n".format
    lines, invoked, executed = list[str](), dict[int, int](), dict[int, str]()
    while size or invoked or executed:
        client = rng.randrange(_CLIENTS)
        if client in executed:
            lines.append(executed.pop(client))
        elif client in invoked:
            f, arg, result = next(operations)
            process = processes[client]
            lines[invoked.pop(client)] = event(process, "invoke", f, arg)
            if result is None:
                executed[client] = event(process, "info", f, arg)
                processes[client] += _CLIENTS
            else:
                executed[client] = event(process, "ok", f, result)
        elif size:
            invoked[client], size = len(lines), size - 1
            lines.append("")
    return "".join(lines)


class Cost(NamedTuple):
    """The CPU seconds and the peak MiB of one command."""

    seconds: float
    memory: float


def run_command(arguments: Sequence[str], exit_code: int) -> Cost:
    """Run `dsmc history check` in a process of its own, which must end with the given code."""
    command = [sys.executable, "-m", "dsmc", "history", "check", *arguments, "--max-time", "600"]
    child = os.spawnv(os.P_NOWAIT, sys.executable, command)
    _, status, usage = os.wait4(child, 0)
    if os.waitstatus_to_exitcode(status) != exit_code:
        sys.exit(f"wrong verdict: {' '.join(command)}")
    memory = usage.ru_maxrss / (1 << (20 if sys.platform == "darwin" else 10))
    return Cost(usage.ru_utime + usage.ru_stime, memory)


def measure(name: str) -> Growth:
    """Run the command at each size."""
    workload, guarantee = SCALING[name]
    costs = []
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "history.edn")
        arguments = [str(path), "-g", guarantee]
        if workload == "unordered queue":
            arguments += ["-o", "unordered_queue"]
        for size in SIZES:
            path.write_text(generate(workload, size), encoding="utf-8")
            costs.append(run_command(arguments, exit_code=1 if workload == "stale read" else 0))
    return Growth(name, tuple(cost.seconds for cost in costs), tuple(cost.memory for cost in costs))


def format_growth(row: Growth) -> list[str]:
    """Return the cells for the time and the memory, each with its ratio."""
    cells = []
    for small, large in (row.seconds, row.memory):
        cells += [f"{digits(small)} → {digits(large)}", f"{large / small:.1f}"]
    return cells


def render_growth(heading: Sequence[str], rows: Sequence[Growth]) -> str:
    """The Markdown section."""
    cells = [[*SCALING[row.name], *format_growth(row)] for row in rows]
    columns = ["workload", "guarantee", "CPU seconds", "ratio", "peak MiB", "ratio"]
    note = (
        f"`python -m bench histories --only scaling` checks {SIZES[0]:,} and {SIZES[1]:,} operations"
        f" by {_CLIENTS} overlapping clients,\nincluding start-up and reading the EDN file."
        "\nIn the last three rows,"
        f" {_TIMEOUT_RATE:.0%} of the operations time out."
    )
    lines = ["# Scaling of recorded histories", "", *(f"* {line}" for line in heading), ""]
    return "\n".join([*lines, *table(columns, cells, texts=2), "", note, ""])
