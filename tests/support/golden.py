"""Regenerate the committed counterexamples: `python -m tests.support.golden [SPEC...]`.

Each violated property of each model has a text trace in `tests/golden/SPEC.txt`, under the heading
`== MODEL/PROPERTY ==`. Those of the gallery are files in `counterexamples/` instead, and are also
stored as SVG, DOT and JSON.
"""

from __future__ import annotations

import argparse
import re
import shutil
from pathlib import Path
from typing import NamedTuple

from click.testing import CliRunner

from dsmc import Trace, cli
from dsmc.checker.api import Report, check, load
from dsmc.engine.outcome import Verdict
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import ExpectAll, ExpectProperty, Model
from dsmc.traces.render import RENDERERS

ROOT = Path(__file__).resolve().parents[2]
#: The file of each spec's models, by the spec's name.
MODELS = {path.stem: path for path in (ROOT / "models").rglob("*.dsm")}
FOLDER = ROOT / "counterexamples"
SNAPSHOTS = ROOT / "tests/golden"
INDEX = FOLDER / "README.md"
FORMATS = ("txt", "svg", "dot", "json")
#: The heading of a snapshot, with the blank lines around it.
_HEADING = re.compile(r"\n?^== (\S+) ==\n\n", re.MULTILINE)

#: The caption of each `SPEC/MODEL/PROPERTY` that is stored in every format.
GALLERY = {
    "causal_chat/bug/causal_order": "An answer is shown before its question.",
    "two_transactions/bug/atomicity": "A vote on one transaction completes another.",
    "atomic_commit/bug/atomic_commit": "A restarted coordinator aborts what it had committed.",
    "trip_saga/bug/all_or_compensated": "A cancellation overtakes its booking.",
    "order_saga/bug/all_or_compensated_at_rest": "A lost refund request is never repeated.",
    "quorum_reads/bug/linearizable": "A read across a partition misses a completed write.",
    "write_skew/bug/serializable": "Two doctors go off call at once.",
    "redo_log/bug/atomicity": "A crash leaves half of a transfer on disk.",
    "redo_log/bug/durability": "A crash erases the log record of a committed transfer.",
    "sharded_transfer/late_log/atomicity": "One shard applies a transfer that is then aborted.",
    "sharded_transfer/unsynced_prepare/durability": "A shard forgets what it has voted for.",
    "sharded_transfer/impatient_shard/atomicity": "A prepared shard rolls back on its own.",
    "outbox/bug/shipped_once": "A crash separates a commit from its publication.",
    "fenced_lock/bug/no_stale_write": "A paused worker writes after its lease has expired.",
    "rolling_upgrade/bug/readable": "An old server gets an entry in the new format.",
    "refund_rounding/bug/within_charge": "Two rounded refunds exceed the charge by one cent.",
    "stuck_refund/bug/all_or_compensated_at_rest": "A refund is refused forever.",
    "gossip_members/bug/agree": "Two peers gossip forever, and never agree.",
    "stuck_commit/bug/atomic_commit_ac5": "A shard asks forever for an outcome that never comes.",
    "stuck_consumer/bug/payment_handled": "A malformed event blocks its queue.",
    "approval_threshold/bug/large_payouts_approved": "An approval releases an amended payout.",
    "commit_wait_ms/bug/external_consistency": "A commit waits out only one clock's error.",
    "two_phase_commit/unlogged_restart/agreement": "A restart loses the coordinator's decision.",
    "two_phase_commit/unfenced_no_faults/agreement": "A backup takes over from a slow coordinator.",
    "two_phase_commit_ends/logged_crash/not_blocked": "A coordinator crash blocks a participant.",
    "paxos/forgets/agreement": "An acceptor loses its state in a restart.",
    "raft/forgets_votes/one_leader": "A restarted server votes twice in one term.",
    "raft/counts_old_entries/same_order": "A committed entry from an earlier term is overwritten.",
    "full_raft/commits_old_terms/leader_complete": "A new leader lacks a committed entry.",
    "multi_paxos/accept_without_promise/agreement": "An acceptor votes in a lower ballot again.",
    "viewstamped/diskless/same_order": "A replica recovers into a view that it had left.",
    "tendermint/two_byzantine/agreement": "Two of four validators equivocate.",
    "pbft_view_change/no_commit/agreement": "A view change replaces an executed request.",
    "percolator/reads_ignore_locks/snapshot_isolation": "A read passes a lock.",
    "byzantine_vote/vote_once_five/consistent": "Two quorums share only a Byzantine replica.",
    "partition_handler/bridge/one_write": "Both ends of a bridge partition accept writes.",
    "synchronous_backup/partitioned/available": "A write waits forever for an unreachable backup.",
    "cap_register/merged/linearizable": "An available register returns a stale value.",
    "quorum_store/new_then_old/no_going_back": "A later quorum read returns an older value.",
    "causal_broadcast/delivers_first/causally_ordered": "A reply is delivered before its question.",
    "exactly_once/windowed/exactly_once": "A retry arrives after the deduplication window.",
    "lease/checks/nothing_lost": "A lease expires between the check and the write.",
    "redlock/restart_forgets/exclusive": "A restarted node grants a lock twice.",
    "kafka_truncation/watermark/no_loss": "A follower truncates an acknowledged record.",
    "etcd_read_index/stale_read/linearizable": "A new leader reads from an old commit index.",
    "expired_leader/bug/only_leader_writes": "A leader writes after its lease has expired.",
    "commit_cleanup/bug/readable": "A commit takes effect after its cleanup.",
    "stale_controller/bug/keeps_bound_volume": "A controller acts on a stale cache.",
    "wal/forgets_to_sync/durable": "A crash loses an acknowledged write.",
    "saga/retried_reply_lost/compensated_once": "A retried compensation takes effect twice.",
    "isolation/snapshot/serializable": "Snapshot isolation allows write skew.",
    "treiber_stack/came_back/linearizable": "A lock-free stack suffers from the ABA problem.",
    "transfers/deadlock/no_deadlock": "Two tellers acquire locks in opposite orders.",
    "dekker/after_you/progress": "Two processes back off forever (livelock).",
    "philosophers/weak/starvation_free": "A philosopher starves under weak fairness.",
}
#: The brief pictures of the README, by their entry in the gallery.
FIGURES = {
    entry: ROOT / "docs" / f"{entry.partition('/')[0]}.svg"
    for entry in (
        "causal_chat/bug/causal_order",
        "atomic_commit/bug/atomic_commit",
        "trip_saga/bug/all_or_compensated",
        "quorum_reads/bug/linearizable",
        "write_skew/bug/serializable",
        "redo_log/bug/durability",
    )
}


class Exhibit(NamedTuple):
    """An entry of the gallery whose picture the index page shows."""

    entry: str
    title: str
    explanation: str


#: The pictures on the index page, by the heading of their section.
EXHIBITS = {
    "CAP": [
        Exhibit(
            "quorum_reads/bug/linearizable",
            "Consistency is lost",
            "A write completes on two of three replicas. A later read asks for only one answer, "
            "gets it on the other side of the partition, and returns the old value.",
        ),
        Exhibit(
            "synchronous_backup/partitioned/available",
            "Availability is lost",
            "This primary stays consistent, because it answers only when its backup has the value. "
            "A partition separates the two, so the client never gets an answer.",
        ),
    ],
    "ACID": [
        Exhibit(
            "atomic_commit/bug/atomic_commit",
            "Atomicity: a split decision",
            "The coordinator of a two-phase commit tells one participant to commit, and crashes. "
            "It has not logged the decision, so after its restart it tells the other to abort.",
        ),
        Exhibit(
            "write_skew/bug/serializable",
            "Isolation: write skew",
            "Under snapshot isolation, each of two doctors sees the other on call, and leaves. "
            "Each transaction overwrites what the other has read, so no serial order exists.",
        ),
        Exhibit(
            "redo_log/bug/durability",
            "Durability: a lost commit",
            "A bank commits a transfer before it has synced its log. "
            "A crash erases the log record, so recovery cannot restore the second row.",
        ),
    ],
    "Ordering": [
        Exhibit(
            "causal_chat/bug/causal_order",
            "Causal broadcast: an answer before its question",
            "`Member.2` answers a question. The answer (blue) reaches `Member.3` "
            "while the question (red) is still on its way.",
        ),
        Exhibit(
            "trip_saga/bug/all_or_compensated",
            "Saga: a compensation before its step",
            "A booking times out, so the workflow cancels it. The cancellation arrives first and "
            "finds nothing to undo. The booking then reserves a car for a cancelled trip.",
        ),
    ],
}


class Design(NamedTuple):
    """A picture of `dsmc graph` in the gallery."""

    stem: str
    spec: str
    flags: str
    caption: str

    def draw(self, path: Path) -> None:
        """Write the picture in the format of the file's extension."""
        spec = ROOT / "specs" / _locate_spec(self.spec)
        command = ["graph", str(spec), *self.flags.split(), "--out", str(path)]
        result = CliRunner().invoke(cli.main, command, catch_exceptions=False)
        assert result.exit_code == 0, result.output


DESIGNS = [
    Design("atomic_commit.roles", "atomic_commit", "--roles", "The roles of two-phase commit."),
    Design(
        "atomic_commit.states",
        "atomic_commit",
        "--variable Participant.state",
        "The states of its participants, over all runs.",
    ),
    Design(
        "atomic_commit.recovery",
        "atomic_commit",
        "--variable Coordinator.decided,Coordinator.commit_logged",
        "Its coordinator forgets in a crash that it has decided, but keeps its log.",
    ),
    Design("outbox.roles", "outbox", "--roles", "Two services with a database and a queue."),
]

_INTRODUCTION = """# Counterexamples

These runs of the shipped [models](../models) violate [CAP](#cap), [ACID](#acid) and [ordering](#ordering)
guarantees. [The table at the end](#all-counterexamples) adds consensus, locks and more. There are also
pictures of [correct designs](#correct-designs).

In [a diagram](../docs/results.md#reading-a-diagram), time runs down, each node or transaction has a lane,
and arrows between lanes are messages. dsmc draws these SVG files itself. The DOT file beside each has the
same picture for Graphviz to draw, as with `dot -Tpng FILE.dot -o run.png`.

Each command finds its run again from the root of the repository. Add `--out out` to draw it,
and `--detail brief` to leave out the text beside the lanes.
"""

_TABLE_HEADER = """## All counterexamples

The first rows come from the [guide](../docs/guide.md). The text traces of all other
violations are test data in [tests/golden/](../tests/golden).

The traces and this page are generated, and the tests compare them with the checker's current output.
`make golden` regenerates everything; `python -m tests.support.golden raft paxos` regenerates only the
named specs.

| Spec | Model | Violated property | Bug | Trace |
|---|---|---|---|---|
"""


def _list_traces(report: Report) -> dict[str, Trace]:
    return {
        result.name: result.shown
        for result in report.results
        if result.shown is not None and result.verdict is Verdict.VIOLATED and not result.reading
    }


def render_gallery(report: Report, spec: str, model: str) -> dict[Path, str]:
    """Render a model's files in the gallery, and its pictures in the README."""
    files: dict[Path, str] = {}
    for name, trace in _list_traces(report).items():
        entry = f"{spec}/{model}/{name}"
        if entry in GALLERY:
            files |= {FOLDER / f"{entry}.{f}": RENDERERS[f](trace) for f in FORMATS}
        if entry in FIGURES:
            files[FIGURES[entry]] = trace.render("svg", "brief")
    return files


def render_snapshots(report: Report, spec: str, model: str) -> dict[str, str]:
    """Render a model's traces that are not in the gallery, by their headings."""
    return {
        f"{model}/{name}": RENDERERS["txt"](trace)
        for name, trace in _list_traces(report).items()
        if f"{spec}/{model}/{name}" not in GALLERY
    }


def join_snapshots(snapshots: dict[str, str]) -> str:
    """Put each trace under its heading, in alphabetical order."""
    return "\n".join(f"== {heading} ==\n\n{text}" for heading, text in sorted(snapshots.items()))


def read_snapshots(spec: str) -> dict[str, str]:
    """Return the committed traces of a spec by their headings."""
    path = SNAPSHOTS / f"{spec}.txt"
    if not path.exists():
        return {}
    _, *parts = _HEADING.split(path.read_text(encoding="utf-8"))
    return dict(zip(parts[::2], parts[1::2], strict=True))


def may_be_violated(job: Job | Model) -> bool:
    """Where all is said to hold there are no counterexamples: such a model is a test itself."""
    named = [e.outcome for e in job.expectations if isinstance(e, ExpectProperty)]
    return "violated" in named or not any(isinstance(e, ExpectAll) for e in job.expectations)


def render_index() -> str:
    """Render the gallery's index page."""
    parts = [_INTRODUCTION]
    for heading, exhibits in EXHIBITS.items():
        parts += [f"## {heading}\n", *map(_render_exhibit, exhibits)]
    parts += ["## Correct designs\n", *map(_render_design, DESIGNS)]
    return "\n".join([*parts, _TABLE_HEADER + "".join(map(_render_row, GALLERY))])


def _render_exhibit(exhibit: Exhibit) -> str:
    spec, model, _ = exhibit.entry.split("/")
    return (
        f"### {exhibit.title}\n\n{exhibit.explanation}\n\n"
        f"```sh\ndsmc check models/{_locate_spec(spec)} --model {model}\n```\n\n"
        f"![{GALLERY[exhibit.entry]}]({exhibit.entry}.svg)\n"
    )


def _render_design(design: Design) -> str:
    command = f"dsmc graph specs/{_locate_spec(design.spec)} {design.flags} --out graph.svg"
    picture = f"![{design.caption}]({design.stem}.svg)"
    return f"{design.caption}\n\n```sh\n{command}\n```\n\n{picture}\n"


def _render_row(entry: str) -> str:
    spec, model, name = entry.split("/")
    source = f"[{spec}](../specs/{_locate_spec(spec)})"
    links = " ".join(f"[{f}]({entry}.{f})" for f in FORMATS)
    return f"| {source} | `{model}` | `{name}` | {GALLERY[entry]} | {links} |\n"


def _locate_spec(spec: str) -> str:
    """Return the path of a spec's file, which is the same below specs/ and models/."""
    return MODELS[spec].relative_to(ROOT / "models").as_posix()


def _remove_traces(spec: str) -> None:
    (SNAPSHOTS / f"{spec}.txt").unlink(missing_ok=True)
    if (FOLDER / spec).is_dir():
        shutil.rmtree(FOLDER / spec)


def regenerate(spec: str) -> None:
    """Check the models of a spec, then replace its counterexamples."""
    files: dict[Path, str] = {}
    snapshots: dict[str, str] = {}
    for job in filter(may_be_violated, load(MODELS[spec])):
        report = check(job)
        files |= render_gallery(report, spec, job.name)
        snapshots |= render_snapshots(report, spec, job.name)
    if snapshots:
        files[SNAPSHOTS / f"{spec}.txt"] = join_snapshots(snapshots)

    _remove_traces(spec)
    for path, text in files.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    for design in DESIGNS:
        if design.spec == spec:
            for extension in ("dot", "svg"):
                design.draw(FOLDER / f"{design.stem}.{extension}")


def main() -> None:
    """Regenerate the named specs, or all of them, and the index page."""
    parser = argparse.ArgumentParser(description="Regenerate counterexamples/ and tests/golden/.")
    parser.add_argument(
        "specs", nargs="*", metavar="SPEC", help="a name such as raft (default: all)"
    )
    known = set(MODELS)
    chosen = set(parser.parse_args().specs) or known
    if chosen - known:
        parser.error(f"unknown spec: {', '.join(sorted(chosen - known))}")
    stored = {path.stem for path in (*FOLDER.glob("*/"), *SNAPSHOTS.glob("*.txt"))}
    for spec in stored - known:
        _remove_traces(spec)
    for spec in sorted(chosen):
        regenerate(spec)
    INDEX.write_text(render_index(), encoding="utf-8")


if __name__ == "__main__":
    main()
