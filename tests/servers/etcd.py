"""Looks up the runs of a private etcd in the component `Store`, without time and with it."""

import argparse
import functools
import json
import sys
import tempfile
from collections import Counter
from pathlib import Path

from tests.servers.etcd_client import LEASE_NOT_FOUND, UNKNOWN_OUTCOME
from tests.servers.etcd_runs import OPERATIONS, TICKS_PER_LEASE, Event, run_program
from tests.servers.lookup import StateGraph
from tests.support.common import ROOT
from tests.support.etcd import Cluster

CLIENTS = ROOT / "tests/data/servers/store_clients.dsm"
#: The values of the constant `TTL`.
TTLS = (0, TICKS_PER_LEASE)
_WANTS_NOTICE = (0,)


class _StoreGraph(StateGraph):
    """Leaves out the ticks and compactions that no observation asks for."""

    def list_successors(self, state):
        return [after for after in super().list_successors(state) if self._is_wanted(after)]

    def _is_wanted(self, state):
        values = self.machine.decode(state)
        is_cancelled = any(values["Client.kv.is_cancelled"])
        if is_cancelled and _WANTS_NOTICE not in values["Client.notice"]:
            return False
        return values["Stopwatch.ticks"] != (0,)


@functools.cache
def _build_graph(path, ttl, resends):
    return _StoreGraph(path, TTL=ttl, RESENDS=resends)


def _exchange(name, node, old, new):
    """Return the observation that a node's variable has the old value, which gives it the new one."""

    def observe(values):
        row = values[name]
        if row[node] != old:
            return None
        return {name: (*row[:node], new, *row[node + 1 :])}

    return observe


_ALLOW_TICK = _exchange("Stopwatch.ticks", 0, old=1, new=2)
_EXPECT_TICK = _exchange("Stopwatch.ticks", 0, old=1, new=1)


def _translate(event):
    """Yield the observations that make the model follow an event."""
    if event.kind == "call":
        operation, *arguments = event.data
        request = (0, OPERATIONS.index(operation), *arguments)  # a record has one case, 0
        yield _exchange("Client.request", event.client, (0,), (1, request))
    elif event.kind == "return":
        yield _exchange("Client.answer", event.client, tuple(event.data), ())
    else:
        yield _exchange("Client.notice", event.client, (), _WANTS_NOTICE)
        yield _exchange("Client.notice", event.client, tuple(event.data), ())


def explain_missing(run, ttl, path=CLIENTS, resends=False):
    """Return nothing if the model has the run, and otherwise the run up to what the model lacks."""
    observations = []
    lengths = []  # for each observation, the number of events up to its own
    now = 0
    for length, event in enumerate(map(Event._make, run), 1):
        ticks = event.tick - now if ttl else 0
        now = event.tick
        made = [_ALLOW_TICK, _EXPECT_TICK] * ticks
        made += _translate(event)
        observations += made
        lengths += [length] * len(made)

    matched = _build_graph(path, ttl, resends).count_matched(observations)
    if matched == len(observations):
        return ""
    return "\n".join(" ".join(map(str, event)) for event in run[: lengths[matched]])


def collect_runs(seed, count):
    with tempfile.TemporaryDirectory() as folder, Cluster(Path(folder), 1) as cluster:
        cluster.start(0)
        cluster.await_leader()
        return [run_program(cluster.get_client_port(0), f"{seed} {n}") for n in range(count)]


def count_events(runs):
    """Count the calls of each operation, the errors, and the notices."""
    counts = Counter()
    for run in runs:
        for event in map(Event._make, run):
            if event.kind == "call":
                counts[event.data[0]] += 1
            elif event.kind == "notice":
                counts["compacted" if len(event.data) == 1 else "changed"] += 1
            elif event.data == UNKNOWN_OUTCOME:
                counts["unknown_outcome"] += 1
            elif event.data == LEASE_NOT_FOUND:
                counts["lease_not_found"] += 1
    return counts


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--programs", type=int, default=100, help="the number of random programs")
    parser.add_argument("--record", type=Path, help="write the runs to this file")
    options = parser.parse_args()
    runs = collect_runs(options.seed, options.programs)
    if options.record:
        lines = (json.dumps(run, separators=(",", ":")) + "\n" for run in runs)
        options.record.write_text("".join(lines))

    lacking = 0
    for run in runs:
        for ttl in TTLS:
            if missing := explain_missing(run, ttl):
                sys.stdout.write(f"With TTL = {ttl}, the model lacks the end of:\n{missing}\n\n")
                lacking += 1
                break
    counts = ", ".join(f"{kind} {count}" for kind, count in sorted(count_events(runs).items()))
    sys.stdout.write(f"Events: {counts}\n{len(runs)} runs, of which the model lacks {lacking}\n")
    return int(lacking > 0)


if __name__ == "__main__":
    sys.exit(main())
