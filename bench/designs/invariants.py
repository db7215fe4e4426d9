"""`python -m bench invariants`: measure proofs by learnt invariants, in `prove` and in `check`."""

from __future__ import annotations

import re
import shutil
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

from bench import ROOT
from bench.machine import Others, heading
from bench.options import page_parser
from bench.page import digits, put, render_section, table
from bench.processes import Ran, invoke, prepare, reported
from dsmc import load
from dsmc.frontend.compile import compile_job
from dsmc.ir import system as y

#: The shipped specs that `dsmc prove` gets, and how many of them it must prove.
SHIPPED = """two_phase two_phase_commit polling_commit paxos async_paxos multi_paxos raft async_raft
    etcd_election quorum_store guide/quorum_reads causal_broadcast causal_peers concurrent_sagas lease
    redlock chain_replication pbft tendermint kafka_truncation""".split()
REQUIRED = 14
#: The instances that `dsmc check` gets. It must prove the first, and two of the last three.
LARGE = {
    "dynamo_handoff": "bench/designs/invariants/dynamo_handoff.dsm -m target",
    "skeen_multicast": "bench/designs/invariants/skeen_multicast.dsm -m target",
    "paxos": "specs/paxos.dsm -D PROPOSERS=4 -D ACCEPTORS=5 -p agreement -p decided_is_chosen",
    "etcd_election": "specs/etcd_election.dsm -D SERVERS=5 -D TERMS=3",
    "redlock": "specs/redlock.dsm -D NODES=7 -D TTL=4",
}
_LIMIT, _GRACE = 60, 30
_NOTES = f"""\
Each row is one process with default options and a limit of {_LIMIT} s. *Seconds* is its wall time from text
to report, and *in the proof* the part that learning, confirmation and audit take. *Proved* means that every
safety property holds; liveness and witnesses do not count. *Search alone* is the result of the same check
with `--no-hunt`, which tries no proof. The benchmark fails unless `prove` proves {REQUIRED} specs, and
`check` proves `dynamo_handoff` and two of the last three instances."""


class Result(NamedTuple):
    """One process, its report, and the results of its safety properties that do not hold."""

    ran: Ran
    report: dict[str, Any]
    unproved: list[dict[str, Any]]

    def list_cells(self) -> list[str]:
        """Return the verdict, the lemmas, the seconds and the memory as text."""
        reasons = (prop["note"].removeprefix("not proved: ") for prop in self.unproved)
        verdict = next((f"not proved: {reason}" for reason in reasons), "proved")
        notes = " ".join(prop["note"] for prop in self.report["properties"])
        lemmas = next(iter(re.findall(r"([\d,]+) lemma", notes)), "—")
        return [verdict, lemmas, digits(self.ran.seconds), f"{self.ran.peak >> 20:,}"]


class Check(NamedTuple):
    """The results of a check with default options, and without the attempt at a proof."""

    default: Result
    alone: Result

    def list_cells(self) -> list[str]:
        """Return the cells of the first result, the seconds of its proof, and how far the second got."""
        proving = sum(
            a["seconds"] for a in self.default.report["attempts"] if a["reason"] == "invariant"
        )
        states = max(attempt["states"] or 0 for attempt in self.alone.report["attempts"])
        alone = f"{'unknown' if self.alone.unproved else 'holds'}, {states:,} states"
        return [*self.default.list_cells(), digits(proving), alone]


def run_command(arguments: str, prepared: Path) -> Result:
    """Run dsmc in a new process. The cache `prepared` holds only what all specs share."""
    with TemporaryDirectory(prefix="bench-") as folder:
        command = [*invoke(), *arguments.split(), "--max-time", str(_LIMIT), "--json"]
        ran, report = reported(
            command, shutil.copytree(prepared, Path(folder, "cache")), _LIMIT + _GRACE
        )
    if report is None:
        sys.exit(f"dsmc {arguments} gave no report:\n{ran.text}")
    properties = compile_job(load(ROOT / arguments.split()[1])[0]).properties
    others = {p.name for p in properties if isinstance(p, (*y.APART, y.Reachable, y.Fires))}
    unproved = [
        p for p in report["properties"] if p["verdict"] != "holds" and p["name"] not in others
    ]
    print(f"{arguments}: {len(unproved)} unproved, {ran.seconds:.1f} s", flush=True)
    return Result(ran, report, unproved)


def render_results(
    proofs: Mapping[str, Result], checks: Mapping[str, Check], method: Sequence[str]
) -> str:
    """Render the section of the page. `method` lists the command and the machine."""
    columns = ("Result", "Lemmas", "Seconds", "Peak MiB")
    large = [
        [f"`{LARGE[name].rpartition('/')[2]}`", *one.list_cells()] for name, one in checks.items()
    ]
    shipped = [[name, *one.list_cells()] for name, one in proofs.items()]
    proved = sum(not one.unproved for one in proofs.values())
    body = [
        *table(("`dsmc check`", *columns, "In the proof", "Search alone"), large, texts=2),
        "",
        f"`dsmc prove` proves {proved} of {len(proofs)} shipped specs:",
        "",
        *table(("`dsmc prove`", *columns), shipped, texts=2),
    ]
    for failure in list_failures(proofs, checks):
        body += ["", f"**This run misses a goal:** {failure}."]
    return render_section("Learnt invariants", method, body, _NOTES)


def list_failures(proofs: Mapping[str, Result], checks: Mapping[str, Check]) -> Iterator[str]:
    """Yield the goals that the rows miss. A row that was not selected misses none."""
    if sum(bool(one.unproved) for one in proofs.values()) > len(SHIPPED) - REQUIRED:
        yield f"`prove` proves fewer than {REQUIRED} specs"
    missed = {name for name, one in checks.items() if one.default.unproved}
    if "dynamo_handoff" in missed or len(missed.intersection(list(LARGE)[-3:])) > 1:
        yield f"`check` does not prove {', '.join(sorted(missed))}"


def main() -> None:
    """Measure the selected rows and update the results page."""
    args = page_parser("invariants", "Measure proofs by learnt invariants.").parse_args()
    others, proofs, checks = Others(), {}, {}
    with TemporaryDirectory(prefix="bench-") as folder:
        prepare(prepared := Path(folder), _LIMIT)
        for name in filter(args.only.search, SHIPPED):
            proofs[name] = run_command(f"prove specs/{name}.dsm", prepared)
        for name in filter(args.only.search, LARGE):
            commands = (f"check {LARGE[name]} {flag}" for flag in ("", "--no-hunt"))
            checks[name] = Check(*(run_command(command, prepared) for command in commands))
    if not (proofs or checks):
        sys.exit("no row matches the selection")
    put(args.output, render_results(proofs, checks, [*heading(None), str(others)]))
    sys.exit("\n".join(list_failures(proofs, checks)) or 0)
