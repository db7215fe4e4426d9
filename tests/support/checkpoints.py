"""Resumes checks from checkpoints, and compares the results and the saved files."""

from dsmc import Options
from dsmc.reduce.monitors import sessions
from dsmc.released.checkpoints import corrections

OPTIONS = Options(
    engine="c", compiler="tcc", threads=1, handler_coverage=False, hunt=False, minimise=False
)


def restore_monotonic_reads(monkeypatch):
    """Undo its correction, so that the releases' checkpoints of it still test everything else."""
    others = tuple(one for one in corrections._CORRECTIONS if "`monotonic_reads`" not in one.text)
    monkeypatch.setattr(corrections, "_CORRECTIONS", others)
    monkeypatch.setitem(sessions._CHECKS, "monotonic_reads", frozenset({"reads"}))


def summarise(report):
    s = report.statistics
    results = [(r.name, r.word, r.trace and r.trace.steps) for r in report.results]
    return results, s.states, s.transitions, s.reductions


def read_files(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
