"""What was found out before is not searched for again, and is told as a search would tell it."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from click.testing import CliRunner

import dsmc.checker.strategies.apart
from dsmc.base.limits import LimitReached
from dsmc.checker.api import Options, Report, check, load
from dsmc.checker.cache import key
from dsmc.checker.cache.store import Store, cache
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies import searching
from dsmc.cli import main
from dsmc.engine.outcome import Limits
from dsmc.engine.stop import stop_of
from dsmc.reports.commands.check import report_text
from tests.support.common import MODELS, words

SPEC = """spec counter
# A comment.
var n: 0..9 = 0
const N: 1..9 = 3
message Ping
role A { start { send Ping to B.1 } }
role B { on Ping { n := 0 } }
action up when n < N { n += 1 }
## It stays small.
invariant below_3 { n < 3 }
reachable two { n == 2 }
law small(k in 0..9) { k < 9 }
law large(k in 0..9) { k < 10 }
scenario pinged {
  up
  ...
  B on Ping
}
"""
KEY, OTHER = "a" * 64, "b" * 64


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, _no_cache: None) -> Path:
    """A cache of the test's own."""
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    monkeypatch.delenv("DSMC_CODE_CACHE")
    return tmp_path / "cache"


@pytest.fixture
def searches(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """One more for each search."""
    counted: list[int] = []

    decide = Runner.decide

    def counting(*args):
        counted.append(1)
        return decide(*args)

    monkeypatch.setattr(Runner, "decide", counting)
    return counted


def asked(path: Path, options: Options | None = None) -> Report:
    (job,) = load(path)
    return check(job, options or Options(), cache=cache())


#: How long it took, and what ran.
_TOOK = re.compile(r" (in|after) \d+\.\d\d s( \(C .*?\))?|  time: .*")


def timeless(text: str) -> str:
    return _TOOK.sub("", text).replace(", cached", "").replace("exhaustive,", "exhaustive")


# ---------------------------------------------------------------- the same answer


@pytest.mark.not_in_ci("forgetful_commit", "trip_saga")
@pytest.mark.parametrize(
    "path", [p for p in MODELS if p.stem in ("forgetful_commit", "trip_saga", "coffee_can")],
    ids=lambda path: path.stem,
)  # fmt: skip
def test_told_as_a_search_tells_it(path: Path, searches: list[int]) -> None:
    """Every report, and every trace."""
    for job in load(path):
        check(job, cache=cache())
        first = check(job)
        made = len(searches)
        again = check(job, cache=cache())
        assert (first.cached, again.cached, len(searches)) == (False, True, made)
        assert again.results == first.results
        assert timeless(report_text(again)) == timeless(report_text(first))


def test_laws_and_scenarios_too(
    spec: Callable[[str], Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    path = spec(SPEC)
    first = asked(path)
    monkeypatch.setattr(dsmc.checker.strategies.apart, "Cases", None)
    monkeypatch.setattr(dsmc.checker.strategies.apart, "enact", None)
    again = asked(path)
    assert again.results == first.results
    assert first.result("small").note == "false for k = 9"
    assert first.result("pinged").word == "possible"


def test_growth_is_told_again(spec: Callable[[str], Path]) -> None:
    path = spec(
        "spec s\nmessage M\nrole A { action go { send M to B.1 } }\nrole B { on M when false {} }\n"
    )
    first, again = asked(path), asked(path)
    assert (first.cached, again.cached) == (False, True)
    assert again.notes == first.notes != ()


# ---------------------------------------------------------------- the same question


def test_comments_are_not_asked_about(spec: Callable[[str], Path]) -> None:
    """But lines in traces are those of the text as it is now."""
    asked(spec(SPEC))
    moved = asked(spec(SPEC.replace("# A comment.", "# More\n# comments.")))
    text = report_text(moved)
    assert moved.cached
    assert "up   [line 9]" in text
    assert "It stays small" in text
    renamed = asked(spec(SPEC.replace("It stays small", "It does not grow")))
    assert renamed.cached
    assert "It does not grow" in report_text(renamed)


@pytest.mark.not_in_ci(but=["n < 3", "up-rise"])
@pytest.mark.parametrize(
    ("old", "new"),
    [("= 3", "= 4"), ("n < 3", "n <= 3"), ("n == 2", "n == 1"), ("n := 0", "n := 1"), ("k < 9", "k < 8"),
     ("up", "rise"), ("role B", "role C"), ("{\n  up", "{")],
)  # fmt: skip
def test_what_matters_is_asked_about(spec: Callable[[str], Path], old: str, new: str) -> None:
    asked(spec(SPEC))
    text = SPEC.replace(old, new)
    if "C" in new:
        text = text.replace("B.1", "C.1").replace("B on", "C on")
    assert not asked(spec(text)).cached


def test_options_are_asked_about(spec: Callable[[str], Path]) -> None:
    path = spec(SPEC)
    asked(path)
    assert not asked(path, Options(to_the_end=True)).cached
    assert not asked(path, Options(("two",))).cached
    assert asked(path, Options(limits=Limits(seconds=60, memory=1 << 40))).cached


def test_a_model_that_counts_asks_for_more(spec: Callable[[str], Path]) -> None:
    model = "spec s\nvar n: 0..3 = 0\naction up when n < 3 { n += 1 }\ninvariant i { n < 1 }\nmodel m { %s }"
    asked(spec(model % "expect i violated"))
    assert asked(spec(model % "expect i violated in 1 step")).cached
    counted = asked(spec(model % "expect i violated\nexpect states 4"))
    assert (counted.cached, counted.surprises) == (False, ())


def test_the_tool_is_asked_about(
    spec: Callable[[str], Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Of another version, or with other sources, it might answer something else."""
    path = spec(SPEC)
    asked(path)
    monkeypatch.setattr(key, "tool", lambda: "another")
    assert not asked(path).cached


def test_the_key_survives_a_new_installation_but_no_change(tmp_path: Path) -> None:
    def install(name: str, text: str, file: str = "module.py") -> str:
        folder = tmp_path / name / "inner"
        (folder / "__pycache__").mkdir(parents=True)
        (folder / "__pycache__" / "module.pyc").write_text(name)
        (folder / file).write_text(text)
        if name != "again":
            os.utime(folder / file, ns=(1, 1))
        return key.hash_folder(str(folder.parent))

    first = install("first", "x = 1")
    assert install("again", "x = 1") == first
    assert install("edited", "x = 2") != first
    assert install("renamed", "x = 1", "other.py") != first


@pytest.mark.parametrize("limits", [Limits(states=1), Limits(seconds=1e-9), Limits(memory=1)])
def test_what_was_cut_short_is_not_kept(spec: Callable[[str], Path], limits: Limits) -> None:
    path = spec(SPEC)
    assert asked(path, Options(limits=limits)).statistics.stopped
    assert not asked(path, Options(limits=limits)).cached
    assert not asked(path).cached


# ---------------------------------------------------------------- files


def test_there_and_back(folder: Path) -> None:
    store = Store(folder)
    assert store.get(KEY) is None
    store.put(KEY, {"a": [1, "b", None]})
    assert store.get(KEY) == {"a": [1, "b", None]}


@pytest.mark.parametrize(
    "damage",
    [lambda b: b[: len(b) // 2], lambda b: b"", lambda b: b"\xff\x00", lambda b: b.replace(b"1", b"2"),
     lambda b: b"[]", lambda b: b + b" "],
)  # fmt: skip
def test_damage_is_as_if_nothing_was_there(folder: Path, damage: Callable[[bytes], bytes]) -> None:
    store = Store(folder)
    store.put(KEY, [1, 1, 1])
    file = folder / f"{KEY}.json"
    file.write_bytes(damage(file.read_bytes()))
    assert store.get(KEY) is None


def test_a_file_of_another_question_is_not_taken(folder: Path) -> None:
    store = Store(folder)
    store.put(KEY, [1])
    (folder / f"{KEY}.json").rename(folder / f"{OTHER}.json")
    assert store.get(OTHER) is None


@pytest.mark.parametrize("data", [[], {}, {"statistics": {}}, "x", {"statistics": 1, "pump": None}])
def test_what_is_no_answer_is_searched_for(
    spec: Callable[[str], Path], folder: Path, data: object, searches: list[int]
) -> None:
    path = spec(SPEC)
    asked(path)
    (file,) = (folder / "answers").iterdir()
    Store(folder / "answers").put(file.stem, data)
    assert not asked(path).cached
    assert len(searches) == 2


def test_a_run_that_cannot_be_taken_is_searched_for(
    spec: Callable[[str], Path], folder: Path
) -> None:
    """Each step of what was kept is taken again."""
    path = spec(SPEC)
    asked(path)
    (file,) = (folder / "answers").iterdir()
    store = Store(folder / "answers")
    data = store.get(file.stem)
    next(entry for entry in data["ledger"] if entry[1] == "RunFound")[2][0].reverse()
    store.put(file.stem, data)
    report = asked(path)
    assert not report.cached
    assert report.result("below_3").steps == 3


def fail_once(monkeypatch, error):
    """Make the first replay of a cached entry raise an error."""
    real = searching._validate

    def fail(*_):
        monkeypatch.setattr(searching, "_validate", real)
        raise error

    monkeypatch.setattr(searching, "_validate", fail)


def test_any_error_in_a_replay_is_a_miss(spec, monkeypatch):
    path = spec(SPEC)
    first = asked(path)
    fail_once(monkeypatch, IndexError())
    again = asked(path)
    assert not again.cached
    assert [result.verdict for result in again.results] == [r.verdict for r in first.results]


@pytest.mark.parametrize("stop", [LimitReached("time", 1), KeyboardInterrupt(), MemoryError()])
def test_a_stop_in_a_replay_starts_no_search(spec, monkeypatch, searches, stop):
    path = spec(SPEC)
    asked(path)
    fail_once(monkeypatch, stop)
    assert asked(path).statistics.stopped == stop_of(stop)
    assert len(searches) == 1


def test_a_hit_counts_the_work_that_it_saves(spec):
    path = spec(SPEC)
    first, again = asked(path), asked(path)
    assert again.cached_work == sum(attempt.work for attempt in first.attempts) > 0


def test_a_folder_that_cannot_be_written(spec: Callable[[str], Path], folder: Path) -> None:
    folder.write_text("a file is in the way")
    path = spec(SPEC)
    assert asked(path).results == asked(path).results
    assert not asked(path).cached


def test_what_was_not_used_for_longest_goes_first(folder: Path) -> None:
    store = Store(folder, bound=3 * 4096)
    keys = [digit * 64 for digit in "0123"]
    for age, name in enumerate(keys[:3]):
        store.put(name, [name])
        os.utime(folder / f"{name}.json", ns=(age, age))
    assert store.get(keys[0]) is not None
    store.put(keys[3], [])
    assert [store.get(name) is not None for name in keys] == [True, False, True, True]
    assert sum(store.sizes()) == 3 * 4096


def test_one_answer_does_not_push_out_all(folder: Path) -> None:
    store = Store(folder, bound=1 << 16)
    store.put(KEY, "x" * (1 << 15))
    assert store.sizes() == []


def test_many_at_once(folder: Path) -> None:
    """Whoever reads finds a whole answer or none."""

    def work(number: int) -> Iterator[object]:
        store = Store(folder, bound=1 << 16)
        for i in range(30):
            name = f"{(number + i) % 20:064x}"
            store.put(name, [name] * 50)
            yield store.get(name) in (None, [name] * 50)

    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(lambda n: all(work(n)), range(4)))
    assert sum(Store(folder).sizes()) <= 1 << 16


# ---------------------------------------------------------------- the first violation

COUNTER = """spec counter
var n: 0..9 = 0
action add(k in 1..2) when n + k <= LIMIT { n += k }
action clear when n > 0 { n := 0 }
invariant small { n < 4 }
invariant even { n != 7 }
reachable two { n == 2 }
"""


def counter(limit: int) -> str:
    return COUNTER.replace("LIMIT", str(limit))


def first(path: Path) -> Report:
    return asked(path, Options(first=True))


@pytest.mark.parametrize("limit", [3, 6, 8])
def test_an_earlier_check_does_not_change_what_the_first_violation_leaves_open(
    spec: Callable[[str], Path], limit: int
) -> None:
    asked(spec(counter(8)))
    path = spec(counter(limit))
    (job,) = load(path)
    assert first(path).results == check(job, Options(first=True)).results


def test_a_result_without_a_violation_is_reused(spec: Callable[[str], Path]) -> None:
    path = spec(counter(3))
    asked(path)
    assert first(path).cached


def test_the_run_of_a_first_violation_is_not_stored(spec: Callable[[str], Path]) -> None:
    """It need not be a shortest one."""
    path = spec("var n: 0..9 = 0\naction fail { n += 5 }\ninvariant small { n < 5 }")
    first(path)
    assert not asked(path).cached


@pytest.mark.parametrize("engine", ["python", "c"])
def test_the_first_is_enough_without_a_cache(spec: Callable[[str], Path], engine: str) -> None:
    (job,) = load(spec(counter(8)))
    report = check(job, Options(first=True, engine=engine))
    assert words(report) == {
        "small": "violated", "even": "unknown", "two": "reachable", "no_range_error": "unknown"
    }  # fmt: skip
    assert report.statistics.stopped == "the check ended at a violation"
    assert words(check(job, Options(engine=engine)))["even"] == "violated"


# ---------------------------------------------------------------- the command line


def run(*args: str | Path) -> str:
    return CliRunner().invoke(main, [str(a) for a in args]).output


def test_check_and_test(spec: Callable[[str], Path], searches: list[int]) -> None:
    path = spec(SPEC + "model m { expect below_3 violated }\n")
    assert "cached" not in run("check", path)
    assert ", cached" in run("check", path)
    assert '"cached": true' in run("test", path, "--json")
    assert '"cached": true' in run("check", path, "--json")
    assert len(searches) == 1
    for command in ("check", "test"):
        assert "cached" not in run(command, path, "--no-cache")
    assert len(searches) == 3


def test_the_cache_itself(
    spec: Callable[[str], Path], folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It removes what is its own, and nothing else."""
    monkeypatch.setattr(key, "tool", lambda: "any")  # or the first check would store that hash too
    run("check", spec(SPEC))
    stranger = folder / "answers" / "letter.txt"
    stranger.write_text("not ours")
    assert run("cache") == f"{folder}: 1 file, 0.0 MiB\n"
    assert run("cache", "--clear") == f"{folder}: 0 files, 0.0 MiB\n"
    assert list((folder / "answers").iterdir()) == [stranger]


@pytest.mark.parametrize(
    ("more", "open_"),
    [
        ("", []),
        ("expect all hold", ["big", "assert_line_2"]),
        ("expect no_range_error holds", ["no_range_error"]),
    ],
)
def test_the_first_violation_leaves_only_stated_expectations_open(spec, more, open_):
    (job,) = load(
        spec(f"""var n: 0..9
action up when n < 9 {{ n += 1; assert n > 0 }}
invariant small {{ n < 2 }}; invariant big {{ n < 8 }}
model m {{ explore until first violation; expect small violated; {more} }}""")
    )
    assert [s.property for s in check(job).surprises] == open_
