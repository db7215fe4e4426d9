"""`python -m bench logs`: how `dsmc log check` scales on the logs of etcd, an order saga and an outbox."""

from __future__ import annotations

import gzip
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable
from datetime import datetime, timedelta
from itertools import product
from pathlib import Path
from typing import NamedTuple

from bench import ROOT
from bench.machine import Others, heading
from bench.options import page_parser
from bench.page import digits, put, render_section, table

RECORDING = ROOT / "tests/data/logs/long"
ETCD_SHARES = (0.1, 1)
SKEWS = ("1s", "any")
#: A tenth of a ladder budget, and what ten times the events may cost.
MAX_SECONDS, MAX_RATIO = 8, 15
SAGA = ROOT / "tests/data/logs/saga"
#: Only the orders whose ids start with this are used.
SAGA_PREFIX = ""
#: What the saga may cost compared with etcd, and what ten times the orders may cost.
MAX_SAGA_RATIO, MAX_ORDERS_RATIO = 3, 12


SHOP = ROOT / "tests/data/logs/shop"
#: The orders of the outbox service, and what the spec with components may cost compared with the flat one.
ORDERS, MAX_COMPONENTS_RATIO = 2000, 2
#: The two outbox checks are so short that the ratio of a single pair varies by half.
_TURNS = 7


class Measurement(NamedTuple):
    events: int
    states: int
    seconds: float
    memory: float


def write_beginning(folder: Path, share: float) -> list[Path]:
    """Write the earliest share of the recording's lines. The members ran on one clock."""
    logs = {
        folder / path.stem: gzip.decompress(path.read_bytes()).decode().splitlines()
        for path in sorted(RECORDING.iterdir())
    }
    times = sorted(json.loads(line)["ts"] for lines in logs.values() for line in lines)
    last = times[int(share * len(times)) - 1]
    for path, lines in logs.items():
        kept = (line for line in lines if json.loads(line)["ts"] <= last)
        path.write_text("\n".join(kept), encoding="utf-8")
    return list(logs)


def write_copies(folder: Path, copies: int) -> list[Path]:
    """Write the saga's recording several times, an hour apart and with other ids. The services restart."""
    paths = []
    for service in ("orders", "stock", "payments"):
        rotated = sorted(
            SAGA.glob(f"{service}.*.gz"), key=lambda p: (len(p.name), p.name), reverse=True
        )
        records = [
            json.loads(line)
            for p in rotated
            for line in gzip.decompress(p.read_bytes()).splitlines()
        ]
        records = [one for one in records if one.get("order", SAGA_PREFIX).startswith(SAGA_PREFIX)]
        paths.append(folder / f"{service}.jsonl")
        with paths[-1].open("w", encoding="utf-8") as file:
            for copy, record in product(range(copies), records):
                time = datetime.fromisoformat(record["timestamp"]) + timedelta(hours=copy)
                order = {"order": f"{copy}-{record['order']}"} if "order" in record else {}
                print(json.dumps(record | order | {"timestamp": time.isoformat()}), file=file)
    return paths


def write_orders(folder: Path) -> list[Path]:
    """Write the logs of an outbox service. The relay and a worker are killed once, and repeat an order."""
    lines = [(0.0, node, "starting", 0) for node in ("api", "relay", "worker1", "worker2")]
    for order in range(1, ORDERS + 1):
        time, worker = order / 50, f"worker{1 + order % 2}"
        lines.append((time, "api", "accepted" if order % 17 else "rejected", order))
        if order % 17:
            lines.append((time + 0.004, "relay", "published", order))
            lines.append((time + 0.008, worker, "shipped", order))
        if order == ORDERS // 4:
            lines += [
                (time + 0.01, "relay", "starting", 0),
                (time + 0.012, "relay", "published", order),
            ]
        if order == ORDERS // 2:
            lines.append((time + 0.01, worker, "starting", 0))
        if order in (ORDERS // 4, ORDERS // 2):
            lines.append((time + 0.016, worker, "duplicate", order))
    keys, path = ("time", "node", "event", "order"), folder / "shop.jsonl"
    path.write_text(
        "\n".join(json.dumps(dict(zip(keys, line, strict=True))) for line in lines),
        encoding="utf-8",
    )
    return [path]


def measure_shop() -> tuple[Measurement, Measurement]:
    """Measure the outbox service without components and with them."""
    flat, shop = (
        [str(SHOP / spec), "--skew", "100ms", "--complete"] for spec in ("flat.dsm", "shop.dsm")
    )
    turns = [(measure(flat, write_orders), measure(shop, write_orders)) for _ in range(_TURNS)]
    turns.sort(key=lambda turn: turn[1].seconds / turn[0].seconds)
    return turns[_TURNS // 2]


def measure_etcd(share: float, skew: str) -> Measurement:
    """Measure the beginning of the recording."""
    spec = ROOT / "specs/etcd_election.dsm"
    options = [str(spec), "--rules", str(spec.with_suffix(".toml")), "-D", "TERMS=1000"]
    return measure(
        [*options, "--skew", skew, "--partial"], lambda folder: write_beginning(folder, share)
    )


def measure_saga(copies: int) -> Measurement:
    """Measure some copies of the recording."""
    options = [
        str(SAGA / "saga.dsm"),
        "--rules",
        str(SAGA / "rules.toml"),
        "--skew",
        "1s",
        "--partial",
    ]
    return measure(options, lambda folder: write_copies(folder, copies))


def measure(options: list[str], write: Callable[[Path], list[Path]]) -> Measurement:
    """Run the command in a process of its own."""
    with tempfile.TemporaryDirectory() as folder:
        command = [sys.executable, "-m", "dsmc", "log", "check", "--json", *options]
        command += map(str, write(Path(folder)))
        with subprocess.Popen(command, stdout=subprocess.PIPE) as child:
            assert child.stdout is not None
            (report,) = json.load(child.stdout)
            usage = os.wait4(child.pid, 0)[2]
    if report["verdict"] != "conforms":
        sys.exit(f"the recording does not conform with {' '.join(options)}")
    events = sum(file["matched"] for file in report["files"])
    memory = usage.ru_maxrss / (1 << (20 if sys.platform == "darwin" else 10))
    return Measurement(events, report["states"], usage.ru_utime + usage.ru_stime, memory)


def main() -> None:
    """Write the section, and fail if a target is missed."""
    wanted, others = page_parser("logs", "Measure log validation.").parse_args(), Others()
    rows = {skew: [measure_etcd(share, skew) for share in ETCD_SHARES] for skew in SKEWS}
    few, many = measure_saga(1), measure_saga(10)
    flat, shop = measure_shop()
    labelled = {
        **{f"etcd, `--skew {skew}`": pair for skew, pair in rows.items()},
        "saga, `--skew 1s`": [few, many],
        "outbox, `--skew 100ms`": [flat, shop],
    }
    cells = [
        [name, *(f"{digits(small)} → {digits(large)}" for small, large in zip(*pair, strict=True))]
        for name, pair in labelled.items()
    ]
    body = table(["recording", "events", "states", "CPU seconds", "peak MiB"], cells)
    notes = (
        "The first tenth and the whole of a five-minute recording of three etcd members, including"
        " start-up and reading.\nThe saga has 3,000 orders with their amounts, and then ten copies of them."
        f"\nThe outbox has {ORDERS:,} generated orders, and a spec without components and then with them."
        f" Its row is the pair with the median ratio among {_TURNS}."
    )
    method = [*heading(None), f"one run of each, except for the outbox; {others}"]
    put(wanted.output, render_section("Log validation", method, body, notes))
    print(f"written: {wanted.output}")
    sys.exit(
        few.seconds > MAX_SAGA_RATIO * rows["1s"][1].seconds
        or shop.seconds > MAX_COMPONENTS_RATIO * flat.seconds
        or many.seconds > MAX_ORDERS_RATIO * few.seconds
        or many.memory > MAX_ORDERS_RATIO * few.memory
        or any(
            large.seconds > min(MAX_SECONDS, MAX_RATIO * small.seconds)
            or large.memory > MAX_RATIO * small.memory
            for small, large in rows.values()
        )
    )
