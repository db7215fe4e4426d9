"""Compares `acid` with an oracle that takes the clients' view, on mutants of correct designs.

The oracle shares no definition with the observers. The reference interpreter runs each design with its
history removed. Whenever no work is left, the oracle takes the clients' answers and the stored rows, and
looks for an order of transactions that gives the same results on a dictionary.

Run pytest with `-s` to see how many mutants each side rejects.
"""

from __future__ import annotations

import re
from collections import Counter
from itertools import permutations
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from dsmc import Options, Verdict, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from tests import reference
from tests.support.common import ROOT, words
from tests.support.store_mutants import make_mutants
from tests.support.verdicts import find_verdicts

STORES = ROOT / "tests" / "data" / "stores"
DESIGNS = [
    "redo_log",
    "undo_log",
    "shadow_paging",
    "remote_clients",
    "request_log",
    "two_phase_commit",
]
ACID = ("atomicity", "serializable", "durability")


class Ending(NamedTuple):
    """What the clients were told in a run, and the rows with which it ends."""

    #: The value of key 2 that each submitted transaction read.
    values_read: dict[int, int]
    committed: set[int]
    aborted: set[int]
    rows: dict[int, int]


def is_explained_by(order: tuple[int, ...], ending: Ending) -> bool:
    """Replay transactions of the workload in `clients.dsm`, and compare their reads and the rows."""
    rows = dict.fromkeys(ending.rows, 0)
    for transaction in order:
        if rows[2] != ending.values_read[transaction]:
            return False
        rows[transaction] = transaction
        rows[transaction + 1] = transaction
    return rows == ending.rows


def is_explicable(ending: Ending) -> bool:
    """Try every order of the committed transactions and any of the unanswered ones."""
    candidates = ending.values_read.keys() - ending.aborted
    for length in range(len(candidates) + 1):
        for order in permutations(candidates, length):
            if ending.committed.issubset(order) and is_explained_by(order, ending):
                return True
    return False


def read_ending(state: dict[str, Any]) -> Ending:
    if "Store.1.rows" in state:
        rows = dict(state["Store.1.rows"])
    else:
        rows = {1: state["Shard.1.row"], 2: state["Shard.2.row"]}
    return Ending(dict(state["values_read"]), set(state["committed"]), set(state["aborted"]), rows)


def remove_history(text: str) -> str:
    text = re.sub(r"^(history|guarantee) .*", "", text, flags=re.MULTILINE)
    return re.sub(r"\btx\.[^;]*; ", "", text)


def list_endings(design: str, folder: Path) -> list[Ending]:
    """Return the endings of all runs of a design, without recording any event."""
    clients = (STORES / "clients.dsm").read_text()
    (folder / "clients.dsm").write_text(remove_history(clients))
    behaviour = reference.explore(folder / "design.dsm", text=remove_history(design))
    return [read_ending(dict(state)) for state in behaviour.quiescent]


def check_acid(design: str, folder: Path) -> Verdict:
    """Return the worst verdict of the three properties of `acid`."""
    clients = (STORES / "clients.dsm").read_text()
    (folder / "clients.dsm").write_text(clients)
    (folder / "design.dsm").write_text(design)
    (job,) = load(folder / "design.dsm")

    options = Options(threads=1, minimise=False)
    report = find_verdicts(job, replace(options, first=True))
    # A mutant that answers a client twice has a range error, which may precede a violation.
    has_error = words(report).get("no_range_error") == "violated"
    if has_error:
        report = find_verdicts(job, options)

    verdicts = {report.result(name).verdict for name in ACID}
    if Verdict.VIOLATED in verdicts:
        return Verdict.VIOLATED
    if Verdict.UNKNOWN in verdicts:
        assert has_error, design
        return Verdict.UNKNOWN
    return Verdict.HOLDS


def has_excuse(folder: Path) -> bool:
    """Return whether a full check of the last design names a stricter guarantee that it violates."""
    (job,) = load(folder / "design.dsm")
    return bool(check(job, Options(threads=1)).result("serializable").excuses)


@pytest.mark.not_in_ci(but=["request_log"])
@pytest.mark.parametrize("name", DESIGNS)
def test_both_accept_a_correct_design(name: str, tmp_path: Path) -> None:
    design = (STORES / f"{name}.dsm").read_text()
    endings = list_endings(design, tmp_path)
    assert any(ending.committed for ending in endings)
    assert all(map(is_explicable, endings))
    assert check_acid(design, tmp_path) is Verdict.HOLDS
    assert not has_excuse(tmp_path)


@pytest.mark.not_in_ci(but=["undo_log", "request_log"])
@pytest.mark.parametrize("name", DESIGNS)
def test_acid_is_never_silent_on_an_inexplicable_run(name: str, tmp_path: Path) -> None:
    mutants = make_mutants((STORES / f"{name}.dsm").read_text())
    verdicts: Counter[Verdict] = Counter()
    misses = []
    for mutant in mutants:
        endings = list_endings(mutant, tmp_path)
        inexplicable = [ending for ending in endings if not is_explicable(ending)]
        if not inexplicable:
            continue
        verdict = check_acid(mutant, tmp_path)
        verdicts[verdict] += 1
        if verdict is Verdict.HOLDS and not has_excuse(tmp_path):
            misses.append(f"{mutant}\n# acid holds despite {inexplicable[0]}")

    print(  # noqa: T201 - the figures for `pytest -s`
        f"\n{name}: {len(mutants)} mutants, {verdicts.total()} rejected by the oracle,"
        f" {verdicts[Verdict.VIOLATED]} of those by acid, {verdicts[Verdict.UNKNOWN]} unknown,"
        f" {verdicts[Verdict.HOLDS] - len(misses)} excused"
    )
    assert not misses, "\n\n".join(misses)
    assert verdicts[Verdict.VIOLATED] > 0
