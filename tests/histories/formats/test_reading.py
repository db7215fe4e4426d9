"""Each format is recognised and read; what cannot be read is told with its place."""

from __future__ import annotations

import gzip
from pathlib import Path

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.base.diagnostics.render import render_all
from dsmc.histories.formats.reading import (
    format_of,
    read_operations,
    read_record,
    read_transactions,
)
from dsmc.histories.model import PENDING, Append, Operation, Status
from tests.support.common import ROOT

EXAMPLES = ROOT / "tests" / "data" / "histories"
OK, FAIL, INFO = Status.OK, Status.FAIL, Status.INFO


def brief(one: Operation) -> tuple[object, ...]:
    return one.session, one.object, one.f, one.arg, one.result, one.status


@pytest.mark.parametrize(
    ("name", "form"),
    [
        ("register.edn", "edn"), ("multi_register.edn", "edn"), ("mutex.edn", "edn"),
        ("kv.txt", "edn"), ("cas.log", "jepsen-log"), ("bank.json", "jepsen-json"),
        ("causal.jsonl", "json-lines"),
    ],
)  # fmt: skip
def test_formats_are_recognised(name: str, form: str) -> None:
    assert format_of(EXAMPLES / name).name == form


def operations(name: str) -> list[tuple[object, ...]]:
    return [brief(one) for one in read_operations(EXAMPLES / name).operations]


def test_edn() -> None:
    assert operations("register.edn") == [
        (0, None, "write", 1, None, OK),
        (1, None, "read", None, 1, OK),
        (1, None, "read", None, None, OK),
    ]


def test_several_registers_at_a_time() -> None:
    first = read_operations(EXAMPLES / "multi_register.edn").operations[0]
    assert first.arg == (("read", "x", None), ("write", "y", 2))
    assert first.result == (("read", "x", 0), ("write", "y", 2))


def test_log() -> None:
    assert operations("cas.log") == [
        (0, None, "write", 3, None, OK),
        (1, None, "cas", (3, 4), PENDING, INFO),
        (2, None, "read", None, PENDING, FAIL),
        (0, None, "read", None, 4, OK),
    ]


LINES = [
    "INFO  jepsen.util - {}",
    "2021-02-26 23:39:01,300{{GMT}}\tINFO\t[jepsen worker 1] jepsen.util: {}",
    "2026-08-07 18:13:13,242{{GMT}}\tINFO\t[jepsen worker 4] jepsen.print: {}",
    "{}",
]
EVENTS = [
    "4\t:invoke\t:cas\t[2 [0 1]]", ":nemesis\t:info\t:start\tnil",
    '4\t:fail\t:cas\t[2 [0 1]]\t[:failed java.io.IOException: broken "pipe]',
    "12 :invoke :read [2 nil]", "12 :ok :read [2 3] and more",
]  # fmt: skip


@pytest.mark.parametrize("line", LINES)
def test_logs_of_all_years(tmp_path: Path, line: str) -> None:
    """What Jepsen says of its test before may be long, and show maps that look like events."""
    path = tmp_path / "jepsen.log"
    before = "INFO [main] jepsen.core: Running test:\n" + " {:type :info, :f :start}\n" * 500
    path.write_text(before + "\n".join(map(line.format, EVENTS)), encoding="utf-8")
    assert format_of(path).name == "jepsen-log"
    assert [brief(one) for one in read_operations(path, keyed=True).operations] == [
        (4, 2, "cas", (0, 1), PENDING, FAIL),
        (12, 2, "read", None, 3, OK),
    ]


def test_a_log_of_clients_with_names(tmp_path: Path) -> None:
    path = tmp_path / "history.txt"
    path.write_text(
        'a :invoke :read nil\n"b c" :invoke :write 2\na :ok :read 2\n', encoding="utf-8"
    )
    assert [brief(one) for one in read_operations(path).operations] == [
        ("a", None, "read", None, 2, OK),
        ("b c", None, "write", 2, PENDING, INFO),
    ]


def test_a_log_of_the_nemesis_alone(tmp_path: Path) -> None:
    path = tmp_path / "jepsen.log"
    path.write_text(EVENTS[1], encoding="utf-8")
    assert read_operations(path).operations == ()


@pytest.mark.parametrize("name", ["register.edn", "cas.log", "bank.json", "causal.jsonl"])
def test_packed_files_and_marks_at_the_beginning(tmp_path: Path, name: str) -> None:
    path = tmp_path / f"{name}.gz"
    path.write_bytes(gzip.compress(b"\xef\xbb\xbf" + (EXAMPLES / name).read_bytes()))
    assert read_operations(path) == read_operations(EXAMPLES / name)
    path.write_bytes(path.read_bytes()[:-20])
    with pytest.raises(Mistakes) as mistakes:
        read_operations(path)
    assert "is a damaged gzip file" in mistakes.value.diagnostics[0].message


def test_keys() -> None:
    assert [row[1] for row in operations("kv.txt")] == ["a", "b", "a"]


def test_json_lines() -> None:
    found = read_operations(EXAMPLES / "causal.jsonl").operations
    assert [brief(one) for one in found][2:] == [
        ("a", "x", "read", None, 2, OK),
        ("b", "x", "read", None, 1, OK),
        ("c", "x", "write", 3, PENDING, INFO),
    ]
    assert [(one.invoked, one.returned) for one in found][:3] == [(0, 2), (1, 2), (3, 4)]


def test_values_that_are_pairs_of_a_key_and_a_value(tmp_path: Path) -> None:
    path = tmp_path / "h.edn"
    path.write_text(
        "{:process 0 :type :invoke :f :write :value [:k 3]}\n"
        "{:process 0 :type :ok :f :write :value [:k 3]}\n"
        "{:process 0 :type :invoke :f :read :value [:k nil]}\n"
        "{:process 0 :type :ok :f :read :value [:k 3]}\n",
        encoding="utf-8",
    )
    found = read_operations(path, keyed=True).operations
    assert [(o.object, o.arg, o.result) for o in found] == [("k", 3, None), ("k", None, 3)]


@pytest.mark.parametrize("text", ["[{}, {}]", "{} {}", "{}\n\n{}\n"])
def test_json_however_it_is_laid_out(tmp_path: Path, text: str) -> None:
    path = tmp_path / "h.json"
    rows = [
        f'{{"session": 1,\n"f": "write", "arg": "type", "invoked": {n}, "returned": {n}}}'
        for n in (1, 2)
    ]
    path.write_text(text.format(*rows), encoding="utf-8")
    assert [brief(one) for one in read_operations(path).operations] == [
        (1, None, "write", "type", None, OK)
    ] * 2


LINE = '{"session": 1, "f": "read", "invoked": 0, "returned": 1}'
BROKEN = [
    ("h.jsonl", LINE + '\n{"session": 1, "f": "read"', "h.jsonl:2", "invalid JSON"),
    ("h.jsonl", LINE + '\n{"f": "read", "invoked": 1}', "h.jsonl:2:1", 'no "session"'),
    ("h.jsonl", LINE.replace("returned", "retruned"), "h.jsonl:1:1", 'key "retruned"'),
    ("h.jsonl", LINE.replace("}", ', "output": 3}'), "h.jsonl:1:1", 'key "output"'),
    ("h.jsonl", LINE.replace("}", ', "error": "timeout"}'), "h.jsonl:1:1", 'has no "status"'),
    ("h.jsonl", LINE.replace("0,", '"now",'), "h.jsonl:1:1", "cannot read the timestamp"),
    ("h.jsonl", LINE.replace("0,", "NaN,"), "h.jsonl:1:1", "not a valid time"),
    ("h.jsonl", LINE.replace("0,", "5,"), "h.jsonl:1:1", "returns before it is invoked"),
    ("h.jsonl", LINE.replace("}", ', "status": "done"}'), "h.jsonl:1:1", "unknown status 'done'"),
    ("h.jsonl", LINE.replace('"read"', "3"), "h.jsonl:1:1", '"f" must be a string'),
    ("h.jsonl", LINE.replace('"read"', "[" * 100_000), "h.jsonl:1:1", "nested too deeply"),
    ("h.edn", "{:type :invoke :f " + "[" * 100_000, "h.edn:1:", "levels deep"),
    ("h.edn", "{:type :invoke :f :read}\n{:type :ok", "h.edn:2:1", "is never closed"),
    ("h.edn", "{:type :ok :f :read :value 3}", "h.edn:1:1", "was never invoked"),
    ("h.edn", "{:process 0 :type :invoke :f :txn :value 3}", "h.edn:1:1", "accesses"),
    ("h.edn", "{:process 0 :type :invoke :f :cas :value 3}", "h.edn:1:1", "expected"),
    ("h.edn", "{:process 0 :type :invoke :value 3}", "h.edn:1:1", "has no :f"),
    ("h.edn", "{:type :invoke :f :drain} {:type :info :f :drain}", "h.edn:1:1", "how many"),
    ("h.json", '[{"type": "invoke", "f": "read"}, 3]', "h.json", "expected a history event"),
    ("h.txt", "the quick brown fox", "h.txt", "cannot detect the format"),
    ("h.txt", "", "h.txt", "is empty"),
]


@pytest.mark.parametrize(("name", "text", "place", "says"), BROKEN)
def test_broken_files(tmp_path: Path, name: str, text: str, place: str, says: str) -> None:
    path = tmp_path / name
    path.write_text(text, encoding="utf-8")
    with pytest.raises(Mistakes) as mistakes:
        read_operations(path)
    told = render_all(mistakes.value.diagnostics)
    assert place in told
    assert says in told


def test_what_is_not_text(tmp_path: Path) -> None:
    path = tmp_path / "h.edn"
    path.write_bytes(b"{:type :invoke :f :read} \xff\xfe\x00")
    with pytest.raises(Mistakes) as mistakes:
        read_operations(path)
    assert mistakes.value.diagnostics[0].code == "D702"


def test_what_is_not_there(tmp_path: Path) -> None:
    with pytest.raises(Mistakes) as mistakes:
        read_operations(tmp_path / "none.edn")
    assert mistakes.value.diagnostics[0].code == "D701"


def test_an_unknown_format() -> None:
    with pytest.raises(Mistakes) as mistakes:
        read_operations(EXAMPLES / "kv.txt", "end")
    assert "did you mean `edn`?" in mistakes.value.diagnostics[0].help


def test_text_in_utf_16_is_read_as_windows_writes_it(tmp_path: Path) -> None:
    path = tmp_path / "register.edn"
    path.write_bytes((EXAMPLES / "register.edn").read_text("utf-8").encode("utf-16"))
    assert [brief(one) for one in read_operations(path).operations] == operations("register.edn")


def test_the_map_of_a_whole_test_has_its_history(tmp_path: Path) -> None:
    path = tmp_path / "test.edn"
    rows = "{:type :invoke :f :write :value 1} {:type :ok :f :write :value 1}"
    path.write_text(f'{{:name "a test" :history [{rows}]}}')
    assert [brief(one) for one in read_operations(path).operations] == [
        (None, None, "write", 1, None, OK)
    ]


def test_a_drain_is_the_dequeues_that_it_stands_for(tmp_path: Path) -> None:
    path = tmp_path / "h.edn"
    path.write_text(
        "{:process 0 :type :invoke :f :drain} {:process 0 :type :ok :f :drain :value [1 2]}\n"
        "{:process 0 :type :invoke :f :drain} {:process 0 :type :fail :f :drain}\n"
        "{:process 0 :type :invoke :f :drain} {:process 0 :type :ok :f :drain :value []}\n"
    )
    found = read_operations(path).operations
    assert [brief(one) for one in found] == [
        (0, None, "dequeue", None, 1, OK),
        (0, None, "dequeue", None, 2, OK),
        (0, None, "dequeue", None, None, OK),
        (0, None, "dequeue", None, PENDING, FAIL),
        (0, None, "dequeue", None, None, OK),
    ]
    assert [(one.id, one.invoked, one.returned, one.goes_on) for one in found[:2]] == [
        (0, 0, 1, False),
        (1, 0, 1, True),
    ]


def test_keywords_in_json_may_have_kept_their_colons(tmp_path: Path) -> None:
    """What was written is as it was."""
    path = tmp_path / "h.json"
    path.write_text(
        '{":type": ":invoke", ":f": ":write", ":value": ":x"} {":type": ":ok", ":f": ":write"}\n'
        '{":type": ":info", ":f": ":kill", ":process": ":nemesis"}'
    )
    assert [brief(one) for one in read_operations(path).operations] == [
        (None, None, "write", ":x", None, OK)
    ]
    path.write_text(
        '{"type": ":invoke", "f": ":txn", "value": [[":append", ":x", 1]]} {"type": ":ok", "f": ":txn"}'
    )
    (one,) = read_transactions(path).transactions
    assert one.accesses == (Append(":x", 1),)


def test_more_may_be_told_of_an_operation(tmp_path: Path) -> None:
    path = tmp_path / "h.jsonl"
    path.write_text(LINE.replace("}", ', "node": "n1", "error": null}'))
    assert [brief(one) for one in read_operations(path).operations] == [
        (1, None, "read", None, None, OK)
    ]


def test_fractional_times_keep_their_nanoseconds(tmp_path):
    second = 1_700_000_000
    path = tmp_path / "close.jsonl"
    path.write_text(
        f'{{"session": 1, "f": "read", "invoked": {second}.000000001, "returned": {second}.000000002}}\n'
        f'{{"session": 2, "f": "read", "invoked": {second}.000000013, "returned": {second + 1}}}\n'
    )
    earlier, later = read_operations(path).operations
    assert earlier.invoked < earlier.returned < later.invoked < later.returned


def test_an_extreme_exponent_does_not_spoil_a_line_with_a_fractional_time(tmp_path):
    path = tmp_path / "tiny.jsonl"
    path.write_text(f'{{"session": 1, "f": "read", "invoked": 1.5, "latency": 1e-{"9" * 30}}}\n')
    assert len(read_operations(path).operations) == 1


EDN_EVENT = "{{:process {} :type :{} :f :read :note ^:meta #_0.5 {{:time 0.5}} :time {}}}\n"
JSON_EVENT = '{{"process": {}, "type": "{}", "f": "read", "time": {}}}\n'


@pytest.mark.parametrize("line", [EDN_EVENT, JSON_EVENT], ids=["edn", "json"])
@pytest.mark.parametrize(
    "time",
    ["1700000000.00000000%d", '"1700000000.00000000%d"', '"2025-03-04T05:06:07.12345600%d+02:00"'],
)
def test_a_nanosecond_orders_the_events_of_jepsen(tmp_path, line, time):
    rows = [("2", "invoke", 3), ("2", "ok", 4), ("1", "invoke", 1), ("1", "ok", 2)]
    path = tmp_path / "joined"
    path.write_text("".join(line.format(name, type, time % digit) for name, type, digit in rows))
    record = read_record(path)
    assert [call.event.process for call in record.calls] == [1, 2]
    assert [other.order for other in record.alternatives] == ["line"]


@pytest.mark.parametrize(
    "time",
    [
        "2025-03-04 05:06:07.12345600%d +0000 UTC m=+0.25",
        "2025-03-04T05:06:0%d.25+01:00[Europe/Paris]",
        "2025-03-04t05:06:0%d.25z",
        "Tue, 04 Mar 2025 05:06:0%d GMT",
        "20250304_05060%d",
        "%de3",
    ],
)
def test_the_times_of_other_languages_order_the_events(tmp_path, time):
    rows = [(2, "invoke", 3), (2, "ok", 4), (1, "invoke", 1), (1, "ok", 2)]
    lines = [JSON_EVENT.format(process, type, f'"{time % digit}"') for process, type, digit in rows]
    path = tmp_path / "joined"
    path.write_text("".join(lines))
    assert [call.event.process for call in read_record(path).calls] == [1, 2]


@pytest.mark.parametrize(
    "time",
    ["##NaN", "true", "{[1] 2}", '""', '"soon"', '"03/04/25 05:06"', '"2025-03-04 05:06 IST"'],
)
def test_an_unreadable_time_is_rejected(tmp_path, time):
    path = tmp_path / "joined"
    path.write_text(EDN_EVENT.format(1, "invoke", "nil") + EDN_EVENT.format(1, "ok", time))
    with pytest.raises(Mistakes) as mistakes:
        read_record(path)
    (error,) = mistakes.value.diagnostics
    assert (error.code, error.span.line) == ("D712", 2)
    assert error.message.startswith("cannot read the :time")


def test_a_time_of_nil_counts_as_missing(tmp_path):
    rows = [(2, "invoke", 3.5), (2, "ok", "nil"), (1, "invoke", 1.5), (1, "ok", "5/2")]
    path = tmp_path / "joined"
    path.write_text("".join(EDN_EVENT.format(*row) for row in rows))
    assert [call.event.process for call in read_record(path).calls] == [1, 2]
