"""A check that is killed resumes with the result of an uninterrupted one.

A kill leaves what is on the disk. So the directory is copied after every save, which here happens at
each milestone and never by the clock, and the check is resumed from those copies.
"""

import os
import shutil
from pathlib import Path

import pytest

from dsmc import Options, Reductions, load
from dsmc.backends.python.machine import numbered
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.plan import escalation
from dsmc.engine import progress
from dsmc.search.native import space
from dsmc.search.native.checkpoint import checkpointer
from dsmc.search.native.checkpoint.folder import Folder
from dsmc.search.native.checkpoint.manifest import read_manifest
from tests.support.checkpoints import summarise
from tests.support.saturation import SATURATED, write_log
from tests.support.specs import SYMMETRIC
from tests.support.specs.rounds import TERMS, USUAL

OPTIONS = Options(engine="c", compiler="tcc", threads=1, hunt=False, minimise=False)
LATE = Reductions(after=20, subsystems=False)
SATURATING = replace(SATURATED, slices=True, after=5, sorting=0.0, saturating=10)
#: Only a search that is reduced already is saturated later.
UNREAD = "var noise: bool\naction flip { noise := true }"
COUNTER = """var total: 0..18 = 0
action add when total < 18 { total += 1 }
"""
HALVES = """var low: 0..9 = 0
var high: 0..9 = 0
action up when low < 9 { low += 1 }
action on_top when high < 9 { high += 1 }
"""
REFINING = """var steps: 0..18 = 0
role A[3] {{
  var n: 0..6 = 0
  action count when n < 6 {{ n += if steps == {jump} and n < 5 then 2 else 1; steps += 1 }}
}}
refines mapped of "counter.dsm" {{ total = sum(a.n for a in A) }}
refines hidden of "halves.dsm" {{ low = min(9, sum(a.n for a in A)); hide high }}
"""
CASES = {
    "after": (SYMMETRIC, LATE, "symmetry"),
    "sorting": (
        TERMS.format(**USUAL).replace("N[2]", "N[3]"),
        replace(LATE, sorting=1e-9),
        "round",
    ),
    "saturating": (
        write_log(member=UNREAD, rest="invariant p { F.1.seen <= L.1.log.len }"),
        SATURATING,
        "saturated",
    ),
    "saturating in vain": (
        write_log(member=UNREAD, rest="invariant p { not F.1.has_fallen }"),
        SATURATING,
        "saturated",
    ),
    "refines": (REFINING.format(jump=18), LATE, "symmetry"),
    "refines violated": (REFINING.format(jump=7), LATE, "symmetry"),
}


@pytest.fixture
def copies(tmp_path, monkeypatch):
    """The copies of the directory `saved`, each with its states, by the search that was saved last."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(os, "fsync", lambda _: None)
    for module, values in {
        checkpointer: {"MIN_INTERVAL": 0, "MAX_INTERVAL": 0},
        space: {"_SLICE": 1e4, "_FIRST_SLICE": 1e4},
        progress: {"_LEAST": 16, "_FRACTION": 2},
        escalation: {"REANALYSIS_STATES": 50},
    }.items():
        for name, value in values.items():
            monkeypatch.setattr(module, name, value)
    found, save = {}, Folder.save

    def save_and_copy(folder, mark, *data):
        save(folder, mark, *data)
        if folder.path.parts[0] == "saved":
            copy = shutil.copytree("saved", f"copy{sum(map(len, found.values()))}")
            found.setdefault(folder.path, []).append((copy, mark.states))

    monkeypatch.setattr(Folder, "save", save_and_copy)
    return found


@pytest.mark.not_in_ci("after", "saturating in vain")
@pytest.mark.parametrize(("text", "reductions", "used"), CASES.values(), ids=CASES)
def test_a_killed_check_resumes_with_the_same_result(copies, text, reductions, used):
    for name, content in {"spec": text, "counter": COUNTER, "halves": HALVES}.items():
        Path(f"{name}.dsm").write_text(content)

    def run(**changes):
        numbered.cache_clear()  # as in a new process
        return check(*load("spec.dsm"), replace(OPTIONS, reductions=reductions, **changes))

    whole = run()
    assert summarise(run(checkpoint="saved")) == summarise(whole)
    first, *later = (read_manifest(folder).identity["reductions"] for folder in copies)
    assert used not in first
    assert any(used in one for one in later)
    for of_search in copies.values():
        copy, states = of_search[len(of_search) // 2]
        resumed = run(checkpoint=copy, resume=True)
        assert f"resumed from the checkpoint of {states:,} states" in resumed.notes
        assert summarise(resumed) == summarise(whole)
        assert [a.reason for a in resumed.attempts] == [a.reason for a in whole.attempts]
