"""Checkpoints of whole checks: with reductions and guarantees, across phases, and under a lock."""

import json
import os
import shutil

import pytest

from dsmc import Limits, Mistakes, Options, Reductions, load
from dsmc.backends import observing
from dsmc.backends.python.machine import numbered
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.cache.store import Cache, Store
from dsmc.checker.checkpoints import checkpointing
from dsmc.frontend.compile import compile_job
from dsmc.reduce import passes
from dsmc.reduce.plan import at_once, only
from dsmc.search import loop
from dsmc.search.native.checkpoint import identity
from dsmc.search.native.checkpoint.manifest import read_manifest
from tests.support.checkpoints import become_next_version, read_files, summarise
from tests.support.hunts import hasten_hunts
from tests.support.specs import DEEP, SYMMETRIC

LIVE = SYMMETRIC + "ltl ends { eventually (forall a in A: a.n == 9) }\n"
OBSERVED = """message Copy(v: 0..2)
history reg: register<0..2> = 0
role Writer { process { for v in 1..2 { begin reg.write(v); broadcast Copy(v) to Reader; end reg.write } } }
role Reader[2] {
  var value: 0..2 = 0
  on Copy(v) { value := v }
  process { begin reg.read; end reg.read -> value; begin reg.read; end reg.read -> value }
}
guarantee monotonic_reads(reg)
guarantee read_your_writes(reg)
"""
OPTIONS = Options(engine="c", compiler="tcc", threads=1, reductions=Reductions(after=20))


def forget_numbers():
    """Number the states of observers as a new process would."""
    numbered.cache_clear()
    observing._in_use.clear()


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(os, "fsync", lambda _: None)


def run(path, states=None, **changes):
    options = replace(OPTIONS, limits=Limits(states), checkpoint="saved", resume=True)
    return check(load(path)[0], replace(options, **changes))


def refuse(path, **changes):
    with pytest.raises(Mistakes) as caught:
        run(path, **changes)
    return caught.value.diagnostics[0].code


@pytest.mark.not_in_ci(but=["symmetry"])
@pytest.mark.parametrize(
    ("text", "reductions", "limits"),
    [
        (SYMMETRIC, OPTIONS.reductions, (10, 100, 300)),
        (LIVE, OPTIONS.reductions, (100, 300)),
        (OBSERVED, only(), (50, 300)),
        (OBSERVED, at_once(only("symmetry")), (50, 200)),
        (OBSERVED, OPTIONS.reductions.without(["subsystems"]), (30, 60)),
    ],
    ids=["symmetry", "liveness", "observers", "renamed observers", "monitors"],
)
def test_a_resumed_check_equals_an_uninterrupted_one(spec, text, reductions, limits):
    path = spec(text)
    expected = summarise(run(path, checkpoint="", reductions=reductions))
    for states in limits:
        assert any("to resume" in note for note in run(path, states, reductions=reductions).notes)
        forget_numbers()
    resumed = run(path, reductions=reductions)
    assert any(note.startswith("resumed from") for note in resumed.notes)
    assert summarise(resumed) == expected
    forget_numbers()
    recalled = run(path, reductions=reductions)
    assert any("phases that had finished" in note for note in recalled.notes)
    assert summarise(recalled) == expected


def test_safety_verdicts_survive_an_interrupted_liveness_phase(spec, monkeypatch):
    def interrupt(*_, **__):
        raise KeyboardInterrupt

    path, search, searched = spec(LIVE), loop._Loop, []
    options = {"reductions": replace(OPTIONS.reductions, after=0, quiescence=False)}
    with monkeypatch.context() as patch:
        patch.setattr("dsmc.search.temporal.native_graph.NativeGraph", interrupt)
        assert run(path, **options).result("ends").word == "unknown"
    monkeypatch.setattr(loop, "_Loop", lambda *a: searched.append(a[1]) or search(*a))
    resumed = run(path, **options)
    assert [r.word for r in resumed.results] == ["holds", "violated", "holds"]
    assert searched[0].exhaustive  # no search for safety
    assert any("liveness analysis started again" in note for note in resumed.notes)


def test_hunts_are_not_repeated(spec, monkeypatch):
    hasten_hunts(monkeypatch, shorten=0.03)
    path, options = spec(DEEP), {"reductions": Reductions(after=100)}
    expected = run(path, checkpoint="", **options)
    assert run(path, expected.statistics.states * 2 // 3, **options).result("small").trace
    monkeypatch.setattr("dsmc.checker.run.hunting.Hunter._run_hunt", None)
    assert summarise(run(path, **options)) == summarise(expected)


@pytest.mark.parametrize("is_upgrade", [False, True])
def test_other_reductions_never_read_the_saved_states(spec, tmp_path, monkeypatch, is_upgrade):
    path = spec(SYMMETRIC)
    run(path, 300)
    (folder,) = tmp_path.glob("saved/*/search-*")
    before = read_files(folder)
    assert "symmetry" in read_manifest(folder).identity["reductions"]
    options = {"reductions": replace(OPTIONS.reductions, symmetry=False)}
    if is_upgrade:
        options = {}
        become_next_version(monkeypatch)
        reduce = passes.reduce_system
        monkeypatch.setattr(
            passes,
            "reduce_system",
            lambda system, goal: reduce(system, replace(goal, allowed=only("slices"))),
        )
    resumed = run(path, **options)
    if is_upgrade:  # the search continues on the system that it stored
        assert (resumed.statistics.states, resumed.statistics.earlier > 0) == (715, True)
        assert [r.word for r in resumed.results] == ["holds", "violated"]
        return
    assert (resumed.statistics.states, resumed.statistics.earlier) == (10_000, 0)
    assert any(note.endswith("the search started again") for note in resumed.notes)
    assert read_files(folder) == before


def test_a_folder_belongs_to_one_check(spec, tmp_path):
    path = spec(SYMMETRIC)
    assert "there was no checkpoint" in run(path, 300).notes
    before = read_files(tmp_path / "saved" / path.stem)
    assert refuse(path, resume=False) == "D711"
    assert refuse(path, properties=("small",)) == "D709"
    (job,), options = load(path), replace(OPTIONS, checkpoint="saved", resume=True)
    with checkpointing.open_folder(job, compile_job(job), options):
        assert refuse(path) == "D755"
    assert refuse(spec(SYMMETRIC.replace("30", "31"))) == "D709"
    assert read_files(tmp_path / "saved" / path.stem) == before
    assert run(spec("# a comment\n" + SYMMETRIC)).statistics.earlier


def test_a_short_check_can_be_repeated(spec):
    path = spec(SYMMETRIC)
    assert summarise(run(path, resume=False)) == summarise(run(path, resume=False))


def damage(good):
    """Yield files that are cut off, changed, foreign, or sealed but malformed."""
    yield from (b"", good[: len(good) // 2], bytes([good[0] ^ 1]) + good[1:], b"\x89PNG\xff")
    if good[64:66] == b"\n{":
        data = json.loads(good[65:])
        for other in ([], {}, *({**data, key: "x"} for key in data if key != "has_lives")):
            body = json.dumps(other)
            yield f"{identity.hash_text(body)}\n{body}".encode()


@pytest.mark.not_in_ci("300")
@pytest.mark.parametrize("states", [300, None])
def test_damaged_files_give_a_coded_error_and_lose_nothing(spec, tmp_path, states):
    path, options = spec(OBSERVED), {"reductions": only()}
    run(path, states, **options)
    folder = tmp_path / "saved" / path.stem
    files = {file: good for file, good in read_files(folder).items() if good}
    assert files
    for file, good in files.items():
        for bad in damage(good):
            file.write_bytes(bad)
            before = read_files(folder)
            assert refuse(path, **options) == "D710", (file.name, bad[-60:])
            assert read_files(folder) == before
        file.unlink()
        file.mkdir()
        assert refuse(path, **options) == "D710"
        shutil.rmtree(file)
        file.write_bytes(good)
    assert run(path, **options).statistics.earlier


def test_a_search_that_is_stopped_while_loading_keeps_its_checkpoint(spec, tmp_path, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    path = spec(SYMMETRIC)
    run(path, 300)
    before = read_files(tmp_path / "saved")
    monkeypatch.setattr("dsmc.search.native.binding.Search.restore", interrupt)
    assert run(path).interrupted
    assert read_files(tmp_path / "saved") == before


@pytest.mark.parametrize("fields", [{"store": "fingerprint"}, {"order": "depth"}])
def test_a_saved_search_is_exact_and_breadth_first(spec, tmp_path, fields):
    (job,) = load(spec("var x: 0..99\naction up when x < 99 { x += 1 }"))
    options = Options(checkpoint=str(tmp_path / "saved"), threads=1, **fields)
    assert not check(job, replace(options, limits=Limits(states=50))).statistics.complete
    report = check(job, replace(options, resume=True))
    assert (report.statistics.states, report.statistics.complete) == (100, True)
    assert any(note.startswith("resumed") for note in report.notes)


@pytest.mark.parametrize("count", [None, -1])
def test_threads_and_workers_may_be_left_open(spec, count):
    (job,) = load(spec("var x: 0..3\naction up when x < 3 { x += 1 }"))
    assert check(job, Options(threads=count, workers=count, engine="c")).statistics.states == 4


def test_a_cached_verdict_does_not_blame_the_saved_proof(spec, tmp_path):
    (job,) = load(spec(SYMMETRIC.replace("[4]", "[1]")))
    options = replace(OPTIONS, checkpoint="saved", resume=True)
    cache = Cache(Store(tmp_path / "answers"))
    check(job, options, cache=cache)
    again = check(job, options, cache=cache)
    assert again.cached
    assert not [note for note in again.notes if "not used" in note]
