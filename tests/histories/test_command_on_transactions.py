"""`dsmc history check` on transactions: verdicts, exit codes, pictures, and what was published."""

from __future__ import annotations

import csv
import json
import pickle
import xml.etree.ElementTree as ET
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.cli import main
from dsmc.histories.formats.reading import read_transactions
from dsmc.histories.guarantees import KNOWN
from dsmc.histories.judging import decide
from dsmc.histories.verdict import Holds, Undecided, Violated
from tests.support.geometry import find_collisions
from tests.support.histories import recorded
from tests.support.pages import read_page

RECORDED = recorded()


def run(*args: str | Path) -> Result:
    return CliRunner().invoke(main, ["history", "check", *map(str, args)])


LOST = """
{:process 0, :type :invoke, :f :txn, :value [[:r :x nil] [:append :x 1]]}
{:process 1, :type :invoke, :f :txn, :value [[:r :x nil] [:append :x 2]]}
{:process 0, :type :ok, :f :txn, :value [[:r :x []] [:append :x 1]]}
{:process 1, :type :ok, :f :txn, :value [[:r :x []] [:append :x 2]]}
{:process 0, :type :invoke, :f :txn, :value [[:r :x nil]]}
{:process 0, :type :ok, :f :txn, :value [[:r :x [1 2]]]}
"""
SKEW = "w 0 0\nw 1 0\n=====\nr 0 0\nr 1 0\nw 0 1\n=====\nr 0 0\nr 1 0\nw 1 1\n"
SERIAL = "w(0,1,1,1)\nr(0,1,2,2)\nr(0,1,3,3)\n"
REGISTERS = """
{:process 0, :type :invoke, :f :txn, :value [[:w 1 2]]}
{:process 0, :type :ok, :f :txn, :value [[:w 1 2]]}
{:process 1, :type :invoke, :f :txn, :value [[:r 1 nil]]}
{:process 1, :type :ok, :f :txn, :value [[:r 1 nil]]}
"""
MULTI = REGISTERS.replace(":w", ":write").replace(":r ", ":read ")

RUNS = [
    (LOST, ["-g", "serializable"], 1, "serializable is violated: lost update"),
    (LOST, ["-g", "SI"], 1, "snapshot_isolation is violated: lost update"),
    (LOST, ["-g", "causal"], 0, "causal holds"),
    (LOST, ["-g", "lost-update"], 1, "T1 and T2 both read nothing from x"),
    (LOST, ["-g", "P4", "-g", "G1c"], 1, "no_circular_information_flow holds"),
    (LOST, [], 1, "strongest that hold: prefix_consistency"),
    (SKEW, ["-g", "snapshot-isolation"], 0, "snapshot_isolation holds"),
    (SKEW, ["-g", "serializable"], 1, "serializable is violated: write skew"),
    (SKEW, ["-g", "write_skew"], 1, "no_write_skew is violated"),
    (SKEW, ["-g", "G2"], 1, "no_g2 is violated"),
    (SKEW, [], 1, "strongest that hold: snapshot_isolation"),
    (SERIAL, [], 0, "strongest that hold: serializable"),
    (SERIAL, ["-g", "strict_serializable"], 3, "does not record when"),
    (REGISTERS, [], 1, "strongest that hold: serializable"),
    (REGISTERS, ["-g", "PL-3"], 0, "pl_3 holds"),
    (MULTI, [], 0, "strongest that hold: linearizable"),  # Knossos' nil: nothing is known
    (MULTI, ["-g", "strict_serializable"], 1, "G-single-realtime"),
    (REGISTERS, ["-g", "linearizable", "-o", "multi_register"], 1, "is violated"),
    (SERIAL, ["-g", "linearizable"], 2, "records transactions, not operations"),
    (SERIAL, ["-g", "serialisable"], 2, "did you mean `serializable`?"),
    (SERIAL, ["-g", "serializable", "-o", "register"], 2, "remove --object"),
    (SERIAL, ["-g", "serializable", "--format", "awdit"], 2, "expected a read or a write"),
]


@pytest.mark.parametrize(("text", "options", "code", "says"), RUNS)
def test_verdicts(tmp_path: Path, text: str, options: list[str], code: int, says: str) -> None:
    path = tmp_path / "h.txt"
    path.write_text(text, encoding="utf-8")
    result = run(path, *options)
    assert says in result.output
    assert result.exit_code == code


def test_a_level_of_operations_that_are_no_transactions(tmp_path: Path) -> None:
    path = tmp_path / "h.jsonl"
    path.write_text('{"session": 1, "f": "read", "invoked": 0, "returned": 1}', encoding="utf-8")
    result = run(path, "-g", "read_atomic")
    assert "records operations, not transactions" in result.output
    assert result.exit_code == 2


def test_as_json(tmp_path: Path) -> None:
    path = tmp_path / "h.edn"
    path.write_text(LOST, encoding="utf-8")
    (found,) = json.loads(run(path, "-g", "ser", "-g", "no_write_skew", "--json").output)
    assert found["transactions"] == 3
    broken, kept = found["guarantees"]
    assert (broken["guarantee"], broken["anomaly"]) == ("serializable", "lost update")
    assert [(r["before"], r["after"]) for r in broken["reasons"]] == [("T1", "T2"), ("T2", "T1")]
    assert (kept["guarantee"], kept["verdict"]) == ("no_write_skew", "holds")


@pytest.mark.parametrize(("text", "bars", "table"), [(LOST, 3, "from"), (SKEW, 3, "outcome")])
def test_pictures(tmp_path: Path, text: str, bars: int, table: str) -> None:
    path = tmp_path / "h.txt"
    path.write_text(text, encoding="utf-8")
    run(path, "-g", "serializable", "--out", tmp_path / "out")
    svg = (tmp_path / "out" / "h.txt.serializable.svg").read_text(encoding="utf-8")
    drawn = list(ET.fromstring(svg).iter())
    assert len([e for e in drawn if e.get("class") == "operation"]) == bars
    assert [e[-1].text for e in drawn if e.get("class") == "dependency"] == ["rw", "rw"]
    assert not find_collisions(svg)
    cycle = (tmp_path / "out" / "h.txt.serializable.cycle.dot").read_text(encoding="utf-8")
    assert cycle.count("rw (key ") == 2
    (view,) = read_page(tmp_path / "out" / "h.txt.serializable.html")["views"]
    assert [edge["kind"] for edge in view["messages"]] == ["rw", "rw"]
    assert not find_collisions(svg)
    cycle = (tmp_path / "out" / "h.txt.serializable.cycle.dot").read_text(encoding="utf-8")
    assert cycle.count("rw (key ") == 2
    assert table in view["history"]["head"]


def test_all_that_can_be_asked_is_listed() -> None:
    listed = CliRunner().invoke(main, ["history", "guarantees"]).output
    for one in KNOWN:
        assert f"  {one.name}" in listed
        assert all(word in listed for word in one.others)


# ---------------------------------------------------------------- published verdicts

WORDS = {
    "linearizable": ("linearizable",),
    "isolation:RC": ("read_committed_monotonic",),
    "isolation:RA": ("RA",),
    "isolation:CC": ("CC",),
    "isolation:SI": ("SI",),
    "isolation:SER": ("SER",),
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
        return list(csv.DictReader(file, delimiter="\t"))


@pytest.mark.skipif(RECORDED is None, reason="DSMC_HISTORIES is not set")
@pytest.mark.parametrize("row", published(), ids=lambda row: f"{row['path']}-{row['property']}")
def test_published_verdicts_of_the_command(row: dict[str, str]) -> None:
    assert RECORDED is not None
    asked = [word for name in WORDS[row["property"]] for word in ("-g", name)]
    result = run(RECORDED / row["path"], *asked)
    assert result.exit_code == (0 if row["expected"] == "true" else 1), result.output


def test_trace_format_selects_the_files(tmp_path):
    path, out = tmp_path / "h", tmp_path / "out"
    path.write_text(LOST, encoding="utf-8")
    run(path, "-g", "serializable", "--out", out, "--trace-format", "text,dot")
    assert {file.name for file in out.iterdir()} == {
        "h.serializable.txt",
        "h.serializable.cycle.dot",
    }
    assert "not one of text, svg, html" in run(path, "--out", out, "--trace-format", "itf").output
    assert "needs --out" in run(path, "--trace-format", "svg").output


ABORTED = "{:process 0, :type :fail, :f :txn, :value [[:append :x 1]]}"
#: The read overlaps the append by :time, and follows it by :index.
TWO_ORDERS = """
{:index 0, :time 10, :type :invoke, :process 0, :f :txn, :value [[:append :x 1]]}
{:index 1, :time 40, :type :ok, :process 0, :f :txn, :value [[:append :x 1]]}
{:index 2, :time 20, :type :invoke, :process 1, :f :txn, :value [[:r :x nil]]}
{:index 3, :time 50, :type :ok, :process 1, :f :txn, :value [[:r :x nil]]}
"""


@pytest.mark.parametrize(
    ("text", "name", "expected"),
    [
        (ABORTED, "strict_serializable", Undecided),
        (ABORTED, "g1a", Undecided),
        (TWO_ORDERS, "strict_serializable", Mistakes),
        (TWO_ORDERS, "serializable", Holds),
        (LOST, "Snapshot-Isolation", Violated),
        (LOST, "no_lost_update", Violated),
        (LOST, "PL-2", Holds),
        (LOST, "causal", Holds),
        (LOST, "serialisible", Mistakes),
    ],
)
def test_python_gives_the_verdict_of_the_command(tmp_path, text, name, expected):
    path = tmp_path / "history.edn"
    path.write_text(text)
    result = run(path, "-g", name)
    assert result.exit_code == {Holds: 0, Violated: 1, Mistakes: 2, Undecided: 3}[expected]
    history = read_transactions(path)
    for one in (history, pickle.loads(pickle.dumps(history))):
        if expected is Mistakes:
            with pytest.raises(Mistakes) as raised:
                decide(one, name)
            assert raised.value.diagnostics[0].message in result.output
        else:
            assert isinstance(decide(one, name), expected)


def test_python_checks_an_edited_history_and_not_its_file(tmp_path):
    path = tmp_path / "history.edn"
    path.write_text(LOST)
    history = read_transactions(path)
    for count, expected in enumerate((Undecided, Holds, Violated)):
        edited = replace(history, transactions=history.transactions[:count])
        assert isinstance(decide(edited, "serializable"), expected)


@pytest.mark.parametrize(
    ("process", "message"),
    [
        (":process 0", "process 0 invokes an operation while its previous operation is pending"),
        ("", "an operation is invoked while another is pending"),
    ],
)
def test_overlapping_operations_without_names_are_described(tmp_path, process, message):
    path = tmp_path / "history.edn"
    path.write_text(f"{{{process} :type :invoke, :value [[:append :x 1]]}}\n" * 2)
    assert message in run(path).output
