"""Every event is used, reported as skipped, or rejected, in each format."""

from __future__ import annotations

import gzip
import json
import struct
import time

import pytest

from dsmc.base.limits import poll
from dsmc.base.source import Source
from dsmc.histories.formats import edn
from dsmc.histories.isolation.levels import ALL_LEVELS, ALL_SYNONYMS
from dsmc.histories.judging import Recorded


@pytest.fixture
def run(run_dsmc):
    def run(content, options="linearizable", path="-"):
        return run_dsmc("history", "check", path, "-g", *options.split(), input=content)

    return run


def render(script, form="edn"):
    """One client's calls, separated by `;`: `F VALUE`, or `F VALUE > COMPLETION`. `_` omits a value."""
    lines = []
    for call in script.split("; "):
        f, values = call.split(" ", 1)
        first, _, second = values.partition(" > ")
        for kind, written in (("invoke", first), ("ok", second or first)):
            value = written.strip("_")
            if form == "log":
                lines.append(f"0\t:{kind}\t:{f}\t{value}")
            elif form == "edn":
                lines.append(f"{{:process 0 :type :{kind} :f :{f} {value and ':value'} {value}}}")
            else:
                row = {"process": 0, "type": kind, "f": f}
                if value:
                    (row["value"],) = edn.read(Source("", value))
                lines.append(json.dumps(row, default=bool))
    return "[" + ",\n".join(lines) + "]" if form == "json" else "\n".join(lines) + "\n"


STALE = "write 1; write 2; read nil > 1"
FORK = "txn [[:w 1 1]]; txn [[:w 2 1]]; txn [[:r 1 1] [:r 2 nil]]; txn [[:r 1 nil] [:r 2 1] [:r 3 nil]]"
OWN_WRITE = "txn [[:append :k 4]]; txn [[:r :k]] > [[:r :k nil]]"
LIN = "linearizable"
CASES = [
    (STALE, f"{LIN} -o cas-register", 1, "it would return 2"),
    ("write _; read _", LIN, 2, "-:1:"),
    ("write 1; read nil > _", LIN, 2, "-:4:"),
    ("write nil > 5; read nil > 5", LIN, 0, "holds"),
    ("write 1 > 2; read nil > 1", LIN, 2, "-:2:"),
    ("write 1; cas [7 8] > false; read nil > 1", LIN, 0, "holds"),
    ("write 1; cas [1 8] > false", LIN, 1, "→ false"),
    ("acquire nil > false", LIN, 2, "returned false"),
    ("write [1 5]; read [1 nil] > [2 5]", f"{LIN} --keyed", 2, "-:4:"),
    ("write [1 5]; read [1 nil] > [1 5]", f"{LIN} -o lin-kv", 0, "holds"),
    ("txn [[:r 4 nil] [:w 4 9]] > [[:r 4 nil]]", "ser", 2, "-:2:"),
    ("txn [[:w 4 9]] > [[:w 4 8]]", LIN, 2, "-:2:"),
    ("txn [[:r 4 nil]] > nil", "ser", 2, "without a result"),
    ("acquire nil; acquire nil", "ser", 2, "not a transaction"),
    ("broadcast 1; read nil > []", "no_lost_adds", 2, "-:2:"),
    ("incr 1; read nil > 0", "counter_bounds", 2, "`incr`"),
    ("read nil > [1]; add 1", "no_lost_adds", 1, "unexpected element"),
    ("enqueue 1; enqueue 2; drain nil > [1]", LIN, 1, "it would return 2"),
    ("enqueue 1; enqueue 2; drain nil > [1 2]", f"{LIN} -o fifo-queue", 0, "holds"),
    ("enqueue 1; enqueue 2; drain nil > [2 1]", f"{LIN} -o unordered-queue", 0, "holds"),
    ("enqueue 1; enqueue 2; drain nil > [2]", f"{LIN} -o unordered-queue", 1, "queue holds [1]"),
    ("enqueue nil; dequeue nil; enqueue 1; dequeue nil", LIN, 1, "it would return 1"),
    ("enqueue nil; dequeue nil; enqueue 1; dequeue nil > 1", LIN, 0, "holds"),
    ("enqueue nil", f"{LIN} -o unordered-queue", 2, "other than nil"),
    (FORK, "no_long_fork", 1, "long fork"),
    (FORK.replace(":r", ":read"), "no_long_fork", 1, "long fork"),
    ("txn [[:w 1 1]]; txn [[:r 1 nil]]", LIN, 1, "violated"),
    ("txn [[:r 1 nil]]; txn [[:w 1 1]]", LIN, 0, "holds"),
    ("txn [[:write 1 1]]; txn [[:read 1 nil]]", LIN, 0, "skipped line 4"),
    ("txn [[:write 1 1]]; txn [[:read 1 nil]]", f"{LIN} --initial nil", 1, "violated"),
    ("txn [[:write 1 nil]]; txn [[:read 1 0]]", LIN, 1, "violated"),
    ("get nil; put 1; get nil > 1", LIN, 0, "holds"),
    ("put 1; get nil", LIN, 1, "violated"),
    ('put 1; append "a"', LIN, 2, "string"),
    ("read nil > {0 5 1 nil}", "constant_total", 1, "nil balance"),
    ("read nil > {0 0.3 1 0}; read nil > {0 0.1 1 0.2}", "constant_total", 0, "holds"),
    (r'write "\ud83d\ude00\ud83d"; read nil > 1', LIN, 1, "😀"),
    (OWN_WRITE, "serializable -o list-append", 1, "pl_3"),
    (OWN_WRITE, ":PL-2+", 0, "consistent_view holds"),
    ("txn [[:w 1 1] [:w 2 1]]; txn [[:r 1 nil] [:r 2 1]]", "consistent-view", 1, "G-single"),
    ("txn [[:w 1 1] [:w 2 1]]; txn [[:r 1 nil] [:r 2 1]]", "cursor-stability", 3, "unknown"),
    ("txn [[:r 1 1]]; txn [[:w 1 1]]", "strong-session-read-committed", 1, "G1c-session"),
    ("read nil; add 2; read nil > 2", LIN, 0, "holds"),
    ("read nil; add 2; read nil > 2", f"{LIN} --initial 0", 1, "violated"),
    ("read nil; add 2; read nil > 2", "counter_bounds", 0, "holds"),
    ("add 2; read nil", "counter_bounds", 1, "at least 2"),
    ("add 2; add -2; read nil", LIN, 1, "violated"),
    ("add 0; read nil", LIN, 1, "violated"),
    ("read nil > 0; add 2", f"{LIN} --initial nil", 1, "violated"),
    ("add 2; read nil", "no_lost_adds", 1, "lacks"),
]


@pytest.mark.parametrize("form", ["edn", "json", "log"])
@pytest.mark.parametrize(("script", "options", "code", "text"), CASES)
def test_verdicts_in_each_format(run, form, script, options, code, text):
    result = run(render(script, form), options)
    assert (result.exit_code, text in result.output) == (code, True), result.output


def test_a_serial_history_satisfies_every_level(run):
    names = " -g ".join([*ALL_LEVELS, *ALL_SYNONYMS])
    assert run(render("txn [[:w 1 1]]; txn [[:r 1 1]]"), names).exit_code == 0


@pytest.mark.parametrize("ending", ["\n", "\r", "\r\n"])
@pytest.mark.parametrize(
    "prefix",
    [" ", "\x1b[32m", "INFO [2026-01-05 10:00:00,001] jepsen worker 0 - jepsen.util ", "n1 | "],
)
def test_log_layouts(run, prefix, ending):
    lines = ["Starting", ":nemesis\t:info\t:kill\t#<x", *render(STALE, "log").splitlines()]
    result = run(ending.join(prefix + line for line in lines), f"{LIN} --json")
    (data,) = json.loads(result.stdout)
    assert (result.exit_code, data["operations"]) == (1, 3)
    assert [one["lines"] for one in data["skipped"]] == [[1], [2]]


@pytest.mark.parametrize(
    "line",
    ["0\t:o", "0 ok read 1", ":ok :read 1", "0 :done :read 1", "0 :ok :read 10 :invoke :read nil"],
)
def test_damaged_log_lines_are_rejected(run, line):
    result = run(render("write 10", "log") + "0 :invoke :read nil\n" + line)
    assert (result.exit_code, "-:4:" in result.output) == (2, True)


def test_clojure_values_in_nemesis_events(run):
    nemesis = """{:process :nemesis :type :info :f :kill :value {:a #"\\d*" :b #'db/stop!}}\n"""
    result = run(nemesis + render(STALE))
    assert (result.exit_code, "skipped line 1: nemesis" in result.output) == (1, True)


@pytest.mark.parametrize("text", ["{:type :ok :f 1 :f 2}", '{"type": "ok", "f": 1, "f": 2}'])
def test_duplicate_keys_are_rejected(run, text):
    assert "duplicate key f" in run(text).output


@pytest.mark.parametrize(
    ("fields", "shift", "code"),
    [(":time {0} :index {0}", 2, 1), (":time {}", 2, 2), (":index {}", 2, 2), (":time {}", 0, 0)],
)
def test_line_order_against_timestamps(run, fields, shift, code):
    text = render("read nil").replace(":process 0", ":process 1") + render("write 1")
    lines = (
        f"{line[:-1]} {fields.format((n + shift) % 4)}}}"
        for n, line in enumerate(text.splitlines())
    )
    assert run("\n".join(lines)).exit_code == code


@pytest.mark.parametrize(
    ("status", "name"), [(":info", LIN), (":info", "ser"), (":fail", "ser"), (":fail", "all")]
)
def test_a_history_without_success_is_unknown(run, status, name):
    assert run(render("txn [[:w 1 1]]").replace(":ok", status), name).exit_code == 3


def test_standard_input_is_read_whole(run):
    assert "203 operations" in run(gzip.compress(render(STALE + "; write 3" * 200).encode())).output


def test_store_folders(run, tmp_path):
    for name, code in (("first", 1), ("second", 2)):
        folder = tmp_path / "test" / name
        folder.mkdir(parents=True)
        (folder / "history.edn").write_text(render(STALE))
        (folder / "jepsen.log").write_text(render("write 1", "log"))
        assert run("", path=folder).exit_code == 1
        assert run("", path=tmp_path).exit_code == code


def test_transaction_formats_drop_nothing(run, tmp_path):
    assert run("w x 1\n----- r x 2\n", "rc").exit_code == 2
    assert "G1a" in run("w(1,5,1,-1)\nr(1,5,2,1)\n", "rc").output
    dbcop = struct.pack("<5Q", 0, 0, 0, 0, 0) + struct.pack("<Q2s", 2, b"db") * 3 + bytes(8)
    assert "extra data" in run(dbcop * 2, "rc").output
    (tmp_path / "T0.log").write_bytes(b"R" + bytes(32) + b"S" + bytes(8) + b"C" + bytes(8))
    assert "outside its transaction" in run("", "rc", tmp_path).output


@pytest.mark.parametrize("phase", ["__init__", "_one"])
@pytest.mark.parametrize("resource", ["seconds", "memory"])
def test_limits_give_unknown(run, phase, resource, monkeypatch):
    def exhaust(*_, **__):
        while resource == "seconds":
            time.sleep(0.01)
            poll()
        raise MemoryError

    monkeypatch.setattr(Recorded, phase, exhaust)
    result = run(render(STALE), f"{LIN} --max-time 0.1 --max-memory 8G --json")
    assert result.exit_code == 3
    assert resource in json.loads(result.stdout)[0]["guarantees"][0]["why"]
