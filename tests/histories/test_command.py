"""`dsmc history check`: verdicts, exit codes, pictures, mistakes; and what was published."""

from __future__ import annotations

import csv
import json
import time
import xml.etree.ElementTree as ET
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from dsmc.base.diagnostics import Mistakes
from dsmc.base.diagnostics.render import render_all
from dsmc.cli import main
from dsmc.histories import check
from dsmc.histories.budget import Budget
from dsmc.histories.check import GUARANTEES, weaker
from dsmc.histories.findings import Finding, refuted_next, strongest
from dsmc.histories.formats.edn import Map
from dsmc.histories.formats.reading import read_operations
from dsmc.histories.model import Operations
from dsmc.histories.verdict import Holds, Undecided, Verdict, Violated
from tests.support import histories
from tests.support.common import ROOT
from tests.support.pages import read_page

pytestmark = pytest.mark.quick

EXAMPLES = ROOT / "tests" / "data" / "histories"


def run(*args: str | Path) -> Result:
    return CliRunner().invoke(main, ["history", "check", *map(str, args)])


# ---------------------------------------------------------------- the command

RUNS = [
    ("register.edn", ["-g", "linearizable"], 1, "linearizable is violated"),
    ("register.edn", ["-g", "sequential"], 1, "sequential is violated"),
    ("register.edn", ["-g", "read_your_writes"], 3, "no read follows a write"),
    ("register.edn", ["-g", "monotonic_reads"], 1, "non-monotonic reads"),
    ("register.edn", ["-g", "monotonic_writes"], 3, "no write follows another"),
    ("backwards.edn", ["-g", "monotonic_writes"], 0, "monotonic_writes holds"),
    ("multi_register.edn", ["-g", "linearizable"], 0, "holds"),
    ("multi_register.edn", ["-g", "linearizable", "--initial", "7"], 1, "violated"),
    (
        "mutex.edn",
        ["-g", "linearizable", "-o", "mutex"],
        1,
        "not enabled when the lock flag is true",
    ),
    ("cas.log", ["-g", "linearizable", "--object", "cas_register"], 0, "holds"),
    ("kv.txt", ["-g", "linearizable"], 0, "holds"),
    ("kv.txt", ["-g", "read_your_writes"], 0, "holds\n  follows from sequential"),
    ("bank.json", ["-g", "constant_total"], 0, "constant_total holds"),
    ("bank.json", ["-g", "nonnegative"], 1, "#2 by 0 saw -10 in account a."),
    ("causal.jsonl", ["-g", "causal_memory"], 0, "holds"),
    ("causal.jsonl", ["-g", "causal_convergent"], 1, "CyclicCF"),
    ("causal.jsonl", [], 1, "strongest that hold: causal_memory"),
    ("multi_register.edn", [], 0, "strongest that hold: linearizable"),
    ("register.edn", [], 1, "not decided: "),
]


@pytest.mark.parametrize(("name", "options", "code", "says"), RUNS)
def test_verdicts(name: str, options: list[str], code: int, says: str) -> None:
    result = run(EXAMPLES / name, *options)
    assert says in result.output
    assert result.exit_code == code


def test_several_files_end_with_the_worst() -> None:
    result = run(EXAMPLES / "cas.log", EXAMPLES / "mutex.edn", "-g", "linearizable")
    assert result.exit_code == 1
    assert result.output.count("linearizable") == 3  # holds; is violated: not linearizable


MISTAKES = [
    (["-g", "linearisable"], "D714", "did you mean `linearizable`?"),
    (["-o", "cas-registr"], "D714", "did you mean `cas_register`?"),
    (["-o", "queue"], "D713", "a queue has no `write`"),
    (["--format", "jepsen-logs"], "D714", "did you mean `jepsen-log`?"),
    (["--format", "json-lines"], "D712", "invalid JSON"),
    (["-o", "kv"], "D713", "a kv has no `write`"),
    (["-g", "no_lost_adds"], "D713", "does not support the operation `write`"),
]


@pytest.mark.parametrize(("options", "code", "says"), MISTAKES)
def test_mistakes(options: list[str], code: str, says: str) -> None:
    result = run(EXAMPLES / "register.edn", *options)
    assert result.exit_code == 2
    assert code in result.output
    assert says in result.output


BAD_VALUES = [
    ("cas", "3", "cas_register", "it takes two values"),
    ("append", "3", "kv", "it takes a string"),
    ("add", '"a"', "counter", "it takes a number"),
    ("txn", "[1]", "multi_register", "it takes a list of"),
    ("get", '"k"', "kv", "it takes nothing"),
    ("write", '1, "result": "OK"', "register", "it returns nothing"),
]


@pytest.mark.parametrize(("f", "arg", "object", "says"), BAD_VALUES)
def test_arguments_that_are_none(tmp_path: Path, f: str, arg: str, object: str, says: str) -> None:
    path = tmp_path / "h.jsonl"
    path.write_text(
        f'{{"session": 1, "f": "{f}", "arg": {arg}, "invoked": 1, "returned": 2}}', encoding="utf-8"
    )
    result = run(path, "-o", object)
    assert result.exit_code == 2
    assert says in result.output


SEEN = [
    ("write", "1", "true", "1", 1), ("write", "true", "true", "1", 0),
    ("write", "[false]", "[0]", "0", 1), ("write", "1", "1.0", "0", 0),
    ("cas", "[1, 2]", "2", "true", 1), ("cas", "[1, 2]", "2", "1", 0),
]  # fmt: skip


@pytest.mark.parametrize(("f", "arg", "seen", "initial", "code"), SEEN)
def test_a_truth_value_is_no_number(
    tmp_path: Path, f: str, arg: str, seen: str, initial: str, code: int
) -> None:
    path, answer = tmp_path / "h.jsonl", "true" if f == "cas" else "null"
    path.write_text(
        f'{{"session": 1, "f": "{f}", "arg": {arg}, "result": {answer}, "invoked": 1, "returned": 2}}\n'
        f'{{"session": 1, "f": "read", "result": {seen}, "invoked": 3, "returned": 4}}\n',
        encoding="utf-8",
    )
    options = ["-g", "linearizable", "-o", "cas_register", "--initial", initial]
    assert run(path, *options).exit_code == code


BEGINNINGS = [
    ("kv", "5", ""), ("kv", ":five", ""),
    ("counter", ":five", "a counter cannot have the initial value"), ("counter", "0.5", ""),
    ("set", "[1 2]", ""), ("queue", "1", "expected a list"), ("mutex", "1", "true or false"),
]  # fmt: skip


@pytest.mark.parametrize(("object", "initial", "says"), BEGINNINGS)
def test_what_an_object_can_begin_with(object: str, initial: str, says: str) -> None:
    nobody = Operations(())
    if not says:
        assert check.specification(nobody, object, initial).initial is not None
        return
    with pytest.raises(Mistakes) as mistakes:
        check.specification(nobody, object, initial)
    assert says in render_all(mistakes.value.diagnostics)


VAIN = [
    ("causal.jsonl", ["--keyed"], "remove --keyed"),
    ("register.edn", ["--keyed"], "1 is not a [key value] pair"),
    ("register.edn", ["-g", "serializable", "-o", "register"], "remove --object"),
    ("bank.json", ["-g", "nonnegative", "--initial", "1", "-o", "set"], "--object, --initial"),
]


@pytest.mark.parametrize(("name", "options", "says"), VAIN)
def test_what_would_change_nothing_is_refused(name: str, options: list[str], says: str) -> None:
    result = run(EXAMPLES / name, *options)
    assert result.exit_code == 2
    assert says in result.output


@pytest.mark.parametrize("guarantee", ["linearizable", "no_lost_adds", "all"])
def test_keys_in_values_ask_for_an_option(tmp_path: Path, guarantee: str) -> None:
    path = tmp_path / "h.edn"
    path.write_text(
        "{:type :invoke :f :add :value [7 1]} {:type :ok :f :add :value [7 1]}"
        "{:type :invoke :f :read :value [7 nil]} {:type :ok :f :read :value [7 [1]]}",
        encoding="utf-8",
    )
    result = run(path, "-g", guarantee)
    assert result.exit_code == 2
    assert "use --keyed" in result.output
    assert run(path, "-g", guarantee, "--keyed").exit_code == 0


@pytest.mark.parametrize("text", ["{", '"open', ")"])
def test_an_initial_value_that_is_none(text: str) -> None:
    result = run(EXAMPLES / "register.edn", "--initial", text)
    assert result.exit_code == 2
    assert f"`--initial {text}` is not a valid EDN value" in result.output


def test_what_is_found_as_json() -> None:
    result = run(EXAMPLES / "causal.jsonl", "-g", "causal_convergent", "-g", "causal", "--json")
    (found,) = json.loads(result.output)
    broken, kept = found["guarantees"]
    assert (broken["verdict"], broken["anomaly"]) == ("violated", "CyclicCF")
    assert [(r["before"], r["after"], r["kind"]) for r in broken["reasons"]] == [
        (0, 1, "ww"), (1, 0, "ww"),
    ]  # fmt: skip
    assert kept["verdict"] == "holds"


def test_pictures(tmp_path: Path) -> None:
    run(EXAMPLES / "causal.jsonl", EXAMPLES / "mutex.edn", "--out", tmp_path, "-g", "linearizable")
    for stem in ("causal.jsonl.linearizable", "mutex.edn.linearizable"):
        svg = (tmp_path / f"{stem}.svg").read_text(encoding="utf-8")
        bars = [e for e in ET.fromstring(svg).iter() if e.get("class") == "operation"]
        assert len(bars) in (2, 5)
        (view,) = read_page(tmp_path / f"{stem}.html")["views"]
        assert len(view["operations"]) == len(bars)
        assert "cannot be placed in any legal order" in (tmp_path / f"{stem}.txt").read_text(
            "utf-8"
        )


def test_pictures_lie_as_their_files_do(tmp_path: Path) -> None:
    files = [tmp_path / folder / "mutex.edn" for folder in ("one", "other")]
    for file in files:
        file.parent.mkdir()
        file.write_text((EXAMPLES / "mutex.edn").read_text(encoding="utf-8"), encoding="utf-8")
    run(*files, "-g", "linearizable", "--out", tmp_path / "out")
    for file in files:
        assert (tmp_path / "out" / file.parent.name / "mutex.edn.linearizable.svg").is_file()


@pytest.mark.parametrize("options", [[], ["--json"]])
def test_what_is_found_until_it_is_interrupted(
    monkeypatch: pytest.MonkeyPatch, options: list[str]
) -> None:
    def interrupted(*_: object) -> Iterator[Finding]:
        yield Finding("linearizable", Holds())
        raise KeyboardInterrupt

    monkeypatch.setattr(check, "check_all", interrupted)
    files = EXAMPLES / "mutex.edn", EXAMPLES / "register.edn"
    result = run(*files, "-g", "sequential", "-g", "all", *options)
    assert result.exit_code == 1
    assert result.stdout.count("violated") == 1
    assert result.stdout.count("holds") == 1
    assert result.stderr == "interrupted\n"


def test_a_long_history_is_drawn_in_part(tmp_path: Path) -> None:
    lines = [
        f'{{"session": {n % 3}, "f": "write", "arg": {n}, "invoked": {2 * n}, "returned": {2 * n + 1}}}'
        for n in range(100)
    ]
    lines.append('{"session": 0, "f": "read", "result": 5, "invoked": 200, "returned": 201}')
    path = tmp_path / "h.jsonl"
    path.write_text("\n".join(lines), encoding="utf-8")
    run(path, "-g", "linearizable", "--out", tmp_path)
    svg = (tmp_path / "h.jsonl.linearizable.svg").read_text(encoding="utf-8")
    assert svg.count('class="operation"') == 3
    assert all(text in svg for text in ("#5 write 5", "#99 write 99", "[line 101]"))
    assert "98 other operations are not drawn" in svg


# ---------------------------------------------------------------- all guarantees


@pytest.mark.parametrize("name", ["register.edn", "causal.jsonl", "kv.txt", "cas.log"])
def test_what_follows_is_true(name: str) -> None:
    """What is not decided itself is what its decider says, or that one cannot know."""
    history = read_operations(EXAMPLES / name)
    spec = check.specification(history, None, None)
    for finding in check.check_all(history, spec, None):
        own = check.check(history, finding.guarantee, spec, Budget())
        assert type(own) in (type(finding.verdict), Undecided)


def test_the_strongest_and_the_next() -> None:
    history = read_operations(EXAMPLES / "causal.jsonl")
    found = tuple(check.check_all(history, check.specification(history, None, None), None))
    assert strongest(found, weaker) == ("causal_memory",)
    broken = refuted_next(found, weaker)
    assert broken is not None
    assert broken.guarantee == "causal_convergent"


def test_each_guarantee_implies_weaker_ones_only() -> None:
    places = {one.name: place for place, one in enumerate(GUARANTEES)}
    for one in GUARANTEES:
        assert all(places[name] > places[one.name] for name in weaker(one.name))


# ---------------------------------------------------------------- published verdicts

RECORDED = histories.recorded()
WORDS = {
    "linearizable": ("linearizable",),
    "constant-total": ("constant_total",),
    "constant-total and nonnegative": ("constant_total", "nonnegative"),
    "reads within [ok adds, attempted adds]": ("counter_bounds",),
    "no lost adds": ("no_lost_adds",),
    "no long fork": ("no_long_fork",),
}


def published() -> list[dict[str, str]]:
    if RECORDED is None:
        return []
    with (RECORDED / "VERDICTS.tsv").open(encoding="utf-8") as file:
        return [row for row in csv.DictReader(file, delimiter="\t") if row["property"] in WORDS]


@pytest.mark.skipif(RECORDED is None, reason="DSMC_HISTORIES is not set")
@pytest.mark.parametrize("row", published(), ids=lambda row: f"{row['path']}-{row['property']}")
def test_recorded_histories(row: dict[str, str]) -> None:
    assert RECORDED is not None
    started = time.process_time()
    verdicts = [
        check.check(read_operations(RECORDED / row["path"]), name, None, Budget(60))
        for name in WORDS[row["property"]]
    ]
    assert not any(isinstance(v, Undecided) for v in verdicts)
    assert all(isinstance(v, Holds) for v in verdicts) == (row["expected"] == "true")
    assert time.process_time() - started < (2 if "etcd" in row["path"] else 60)


@pytest.mark.skipif(RECORDED is None, reason="DSMC_HISTORIES is not set")
def test_an_order_by_time_is_one_of_sessions() -> None:
    """Trying the orders that keep the sessions alone takes minutes."""
    assert RECORDED is not None
    history = read_operations(RECORDED / "porcupine" / "kv" / "c10-ok.txt")
    assert isinstance(check.check(history, "sequential", None, Budget(20)), Holds)


UPDATE, SEEN_SETS = ("a", "add", 1, None, 0, 1), [frozenset({1, 2}), (1, 2), (2, 1)]
READS = [(n, "read", None, seen, 3, 4) for n, seen in enumerate(SEEN_SETS)]
FINAL = [
    ([UPDATE, *READS], Holds),
    ([UPDATE, *READS, ("z", "contains", 1, False, 3, 4)], Undecided),
    ([UPDATE, READS[0], ("z", "contains", 1, True, 3, 4)], Holds),
    ([UPDATE, (0, "contains", 1, False, 2, 2), *READS], Holds),
    ([UPDATE, ("y", "contains", 1, True, 3, 4), ("z", "contains", 1, True, 3, 4)], Holds),
    ([UPDATE, ("y", "contains", 1, True, 3, 4), ("z", "contains", 2, True, 3, 4)], Undecided),
    ([UPDATE, *READS, ("z", "read", None, (1,), 3, 4)], Undecided),
    ([UPDATE, *READS[1:2], ("z", "read", None, (1, 2), 3, 4), ("y", "add", 3, None, 5, None)],
     Undecided),
]  # fmt: skip


@pytest.mark.parametrize(("rows", "verdict"), FINAL)
def test_final_reads(rows: list[histories.Row], verdict: type[Verdict]) -> None:
    """Sets are equal in whatever order they were written down."""
    history = histories.history(*rows)
    spec = check.specification(history, "set", None)
    assert isinstance(check.check(history, "convergent", spec, Budget()), verdict)


ADDS = [("a", "add", 2, None, 0, 1), ("b", "add", 3, None, 2, None)]
FORK = ("a", "read", None, (("r", 1, 5), ("r", 2, None)), 0, 1)
WORKLOADS = [
    ("counter_bounds", [*ADDS, ("a", "read", None, 5, 3, 4)], True),
    ("counter_bounds", [*ADDS, ("a", "read", None, 2, 3, 4)], True),
    ("counter_bounds", [*ADDS, ("a", "read", None, 1, 3, 4)], False),
    ("counter_bounds", [*ADDS, ("a", "read", None, 6, 3, 4)], False),
    ("no_lost_adds", [*ADDS, ("a", "read", None, (2,), 3, 4)], True),
    ("no_lost_adds", [*ADDS, ("a", "read", None, (2, 3), 3, 4)], True),
    ("no_lost_adds", [*ADDS, ("a", "read", None, (3,), 3, 4)], False),
    ("no_lost_adds", [*ADDS, ("a", "read", None, (2, 9), 3, 4)], False),
    ("no_lost_adds", [*ADDS, ("a", "remove", 2, None, 3, 4), ("a", "read", None, (), 5, 6)], None),
    ("no_long_fork", [FORK, ("a", "read", None, (("r", 2, 6), ("r", 1, 5)), 2, 3)], True),
    ("no_long_fork", [FORK, ("a", "read", None, (("r", 2, 6), ("r", 1, None)), 2, 3)], False),
]  # fmt: skip


@pytest.mark.parametrize(("name", "rows", "holds"), WORKLOADS)
def test_workloads(name: str, rows: list[histories.Row], holds: bool | None) -> None:
    found = check.check(histories.history(*rows), name, None, Budget())
    assert isinstance(found, {True: Holds, False: Violated, None: Undecided}[holds])


READ_5, READ_6 = ("a", "a", "read", None, 5, 4, 5), ("a", "a", "read", None, 6, 4, 5)
ON_TWO = [("a", "a", "add", 5, None, 0, 1), ("b", "a", "add", 1, None, 2, 3)]
TOTALS = [({"x": 1}, "a", 0), ({"x": 2}, "b", 2)]
ROWS = (("r", 1, 5), ("r", 2, None)), (("r", 1, None), ("r", 2, 5))
APART = [
    ("counter_bounds", [*ON_TWO, READ_5], Holds),
    ("counter_bounds", [*ON_TWO, READ_6], Violated),
    ("no_lost_adds", [*ON_TWO, ("a", "a", "read", None, (5,), 4, 5)], Undecided),
    ("no_lost_adds", [("a", "a", "add", 5, None, 0, 1), ("a", "a", "read", None, (), 2, 3),
                      ("b", "a", "read", None, (5,), 4, 5)], Violated),
    ("constant_total", [(object, "a", "read", None, Map(seen), at, at + 1)
                        for seen, object, at in TOTALS * 2], Holds),
    ("no_long_fork", [(object, "a", "read", None, rows, 0, 1)
                      for object, rows in zip("ab", ROWS, strict=True)], Holds),
]  # fmt: skip


@pytest.mark.parametrize(("name", "rows", "verdict"), APART)
def test_workloads_judge_each_object_alone(
    name: str, rows: list[histories.Row], verdict: type[Verdict]
) -> None:
    operations = tuple(histories.operation(id, *row) for id, row in enumerate(rows))
    assert isinstance(check.check(Operations(operations), name, None, Budget()), verdict)


def test_what_follows_is_told_from_the_strongest_to_the_weakest() -> None:
    told = run(EXAMPLES / "kv.txt").output.splitlines()[1 : len(GUARANTEES) + 1]
    assert [line.split()[0] for line in told] == [one.name for one in GUARANTEES]


def test_a_file_with_mistakes_is_in_the_data(tmp_path: Path) -> None:
    """So nobody takes a history for one that was judged."""
    (tmp_path / "empty.jsonl").write_text("")
    told = run(tmp_path / "empty.jsonl", "--json")
    assert told.exit_code == 2
    (data,) = json.loads(told.stdout)
    assert [d["code"] for d in data["mistakes"]] == ["D712"]
