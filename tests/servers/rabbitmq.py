"""Looks up the runs of a private RabbitMQ in the component `Queue`."""

import argparse
import functools
import json
import random
import sys
from collections import Counter
from pathlib import Path

from tests.servers.lookup import StateGraph
from tests.servers.rabbitmq_runs import run_default_program, run_program
from tests.servers.rabbitmq_server import run_server
from tests.support.common import ROOT

_NONE = (0,)
_ACKNOWLEDGE, _REJECT = 1, 2


@functools.cache
def _build_graph(is_ordered, prefetches, consumers):
    path = ROOT / "tests/data/servers/consumers.dsm"
    return StateGraph(path, ORDERED=is_ordered, PREFETCH=prefetches, CONSUMERS=consumers)


def _set(name, worker, value):
    return lambda values: {name: (*values[name][:worker], value, *values[name][worker + 1 :])}


def _expect(test, changes=()):
    return lambda values: dict(changes) if test(values) else None


def _translate(kind, subject):
    """Yield the observations that make the model follow an event. Its `subject` is an item or a consumer."""
    if kind == "publish":
        yield lambda values: {"to_publish": (1, subject)}
    elif kind in ("close", "kill"):
        yield _set("Worker.is_killed", subject, True)
        yield _expect(lambda values: not values["Worker.is_killed"][subject])
    elif kind != "deliver":
        yield lambda values: {"may_duplicate": kind in ("lose_ack", "race")}
        yield _set("Worker.command", subject, _REJECT if kind == "reject" else _ACKNOWLEDGE)


def _expect_rest(ready, holding):
    """The consumers hold these items, and so many more are ready."""
    total = ready + sum(item != _NONE for item in holding)

    def is_at_rest(values):
        seen = values["to_publish"], values["Worker.holding"], len(values["jobs.entries"])
        waiting = sum(holder == _NONE for *_, holder in values["jobs.entries"])
        return seen == (_NONE, holding, total) and waiting == ready and not values["jobs.delayed"]

    return _expect(is_at_rest, {"may_duplicate": False})


def explain_missing(run):
    """Return nothing if the model has the run, and otherwise the run up to what the model lacks."""
    consumers = run.get("consumers", 2)
    graph = _build_graph(run["ordered"], run.get("prefetch", False), consumers)
    observations, holding = [], [_NONE] * consumers
    for number, (kind, subject, *item, ready) in enumerate(run["events"], 1):
        if kind != "publish":
            holding[subject] = (1, *item) if item else _NONE
        made = *_translate(kind, subject), _expect_rest(ready, tuple(holding))
        observations += [(number, observation) for observation in made]
    matched = graph.count_matched([one for _, one in observations])
    events = run["events"][: observations[matched][0]] if matched < len(observations) else ()
    return "\n".join(" ".join(map(str, event)) for event in events)


def collect_runs(seed, count):
    """Return some runs with a prefetch of 1, and a third as many with the client's default settings."""
    with run_server() as port:
        runs = [run_program(port, random.Random(f"{seed} {n}")) for n in range(count)]
        runs += [run_default_program(port, random.Random(f"{seed} {n}")) for n in range(count // 3)]
    return runs


def count_events(runs):
    return Counter(event[0] for run in runs for event in run["events"])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--programs", type=int, default=500, help="the number of random programs")
    parser.add_argument("--record", type=Path, help="write the runs to this file")
    options = parser.parse_args()
    runs = collect_runs(options.seed, options.programs)
    if options.record:
        options.record.write_text(
            "".join(json.dumps(r, separators=(",", ":")) + "\n" for r in runs)
        )
    missing = list(filter(None, map(explain_missing, runs)))
    sys.stdout.writelines(f"The model lacks the last line of:\n{one}\n\n" for one in missing)
    counts = ", ".join(f"{kind} {count}" for kind, count in sorted(count_events(runs).items()))
    sys.stdout.write(
        f"Events: {counts}\n{len(runs)} runs, of which the model lacks {len(missing)}\n"
    )
    return int(bool(missing))


if __name__ == "__main__":
    sys.exit(main())
