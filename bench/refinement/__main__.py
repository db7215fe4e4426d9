"""Compare `refines` with the equivalent `transition` property: `python -m bench.refinement`."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import click

from bench.peers.machine import Others, heading
from bench.peers.page import locate_page, put, render_section, table

SPECS = Path(__file__).parents[2] / "specs"
#: The actions of specs/voting.dsm as a relation on the variables of specs/paxos.dsm.
TRANSITION = """import "paxos.dsm"
fun silent(c: 0..PROPOSERS, b: Ballot): set<Acceptor> =
  {a for a in Acceptor if a.promised >= b and forall x in a.votes: x.ballot <= c or x.ballot >= b}
fun safe(b: Ballot, v: Proposer): bool =
  silent(0, b).len >= QUORUM
  or exists c in Ballot: c < b and silent(c, b).len >= QUORUM and exists a in Acceptor: Vote(c, v) in a.votes
fun may_vote(a: Acceptor, b: Ballot, v: Proposer): bool =
  a.promised <= b
  and (forall c in Acceptor, x in c.votes: x.ballot == b implies c != a and x.value == v) and safe(b, v)
transition voting {
  exists a in Acceptor:
    (forall c in Acceptor: c == a or (c.votes == old(c.votes) and c.promised == old(c.promised)))
    and ((a.votes == old(a.votes) and a.promised >= old(a.promised))
      or exists b in Ballot, v in Proposer:
        a.promised == b and a.votes == old(a.votes) union {Vote(b, v)} and old(may_vote(a, b, v)))
}
"""
BALLOTS = 3
_RUNS = 2
_COLUMNS = ("Property", "States", "CPU (s)", "Ratio")
_NOTES = """Each row checks that Paxos with three ballots refines the voting algorithm; `transition` is the
equivalent `transition` property. A figure is the faster of two whole processes with one thread and no cache.
Its CPU time includes the C compiler's."""


def measure(spec: Path) -> tuple[float, int]:
    """Return the CPU seconds and the states of a check."""
    arguments = [
        str(spec),
        "-D",
        f"PROPOSERS={BALLOTS}",
        "-p",
        "voting",
        "--threads",
        "1",
        "--json",
    ]
    before = sum(os.times()[2:4])
    done = subprocess.run(
        [sys.executable, "-m", "dsmc", "check", *arguments],
        capture_output=True,
        check=True,
        env={**os.environ, "DSMC_CACHE": ""},
    )
    return sum(os.times()[2:4]) - before, json.loads(done.stdout)[0]["statistics"]["states"]


@click.command()
@click.option("--output", type=Path, default=locate_page("bench.refinement"))
def main(output: Path) -> None:
    """Update the results page. Raises `CalledProcessError` unless every property holds."""
    refines = (SPECS / "paxos_refinement.dsm").read_text()
    cases = {
        "`transition`": TRANSITION,
        "`refines`": refines,
        "`refines`, `hide promised`": refines.replace(
            "promised = [a: a.promised for a in Acceptor]", "hide promised"
        ),
    }
    others, rows = Others(), []
    with tempfile.TemporaryDirectory() as folder:
        for name in ("paxos", "voting", "consensus"):
            shutil.copy(SPECS / f"{name}.dsm", folder)
        spec, baseline = Path(folder, "checked.dsm"), 0.0
        for name, text in cases.items():
            spec.write_text(text)
            seconds, states = min(measure(spec) for _ in range(_RUNS))
            baseline = baseline or seconds
            rows.append([name, f"{states:,}", f"{seconds:.1f}", f"{seconds / baseline:.1f}"])
            click.echo("  ".join(rows[-1]))
    method, body = [*heading(None), str(others)], table(_COLUMNS, rows)
    put(output, render_section("Cost of refinement", method, body, _NOTES))


if __name__ == "__main__":
    main()
