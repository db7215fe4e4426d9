"""Logs and rules files, read as the events of a spec."""

import gzip
import io
import json
import sys
from pathlib import Path

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.base.diagnostics.render import render_all
from dsmc.base.line_errors import LineError
from dsmc.base.timestamps import parse_time
from dsmc.frontend.compile import compile_job, load
from dsmc.ir.show import show
from dsmc.log.reading import load_rules, read_logs

pytestmark = pytest.mark.quick

SPEC = """const WORKERS = 3
const ROUNDS = 4
const KEYS = 2
type Round = 1..ROUNDS
symbols Key[KEYS]
enum Phase { idle, pre_commit }
enum Op { noop, put(key: 0..3, ok: bool) }
record Cell { low: 0..1, tag: option<Phase> }
event began(round: Round)
event asked(who: Worker, round: Round)
event stopped
event saw(node: Node)
role Boss { action ask { emit asked(Worker.1, 1); emit stopped } }
role Worker[WORKERS] { action begin { emit began(1); emit stopped; emit saw(self) } }
"""


@pytest.fixture
def read(tmp_path, monkeypatch):
    """Read logs, given as texts or by file name."""
    monkeypatch.chdir(tmp_path)

    def run(logs, rules=None, extra=""):
        Path("spec.dsm").write_text(SPEC + extra)
        (job,) = load("spec.dsm")
        run.system = compile_job(job)
        logs = logs if isinstance(logs, dict) else {"a.log": logs}
        for name, text in logs.items():
            Path(name).parent.mkdir(exist_ok=True)
            Path(name).write_bytes(text if isinstance(text, bytes) else text.encode())
        if rules is not None:
            Path("rules.toml").write_text(rules)
            rules = load_rules("rules.toml", run.system)
        return read_logs(list(logs), run.system, rules, job=job)

    return run


def lines(*records):
    return "".join(json.dumps(record) + "\n" for record in records)


def began(node, round=1, **rest):
    return {"node": node, "event": "began", "round": round, **rest}


def summarise(logs):
    entries = [entry for lines in logs.entries.values() for entry in lines]
    return [(e.node, e.event, e.values, e.time and e.time / 10**9) for e in entries]


def reject(read, *args, **options):
    with pytest.raises(Mistakes) as caught:
        read(*args, **options)
    render_all(caught.value.diagnostics)
    return str(caught.value)


CLEAN = lines(
    began("x", time=1),
    {"node": "tm", "event": "asked", "who": "y", "round": 2, "time": 2},
    {"node": "x", "event": "gossip", "time": 9},
)


@pytest.mark.parametrize(
    "text",
    [
        CLEAN,
        CLEAN.replace("\n", "\r\n"),
        CLEAN.replace("\n", "\r"),
        CLEAN.replace("\n", " \n\n\ufeff"),
        CLEAN.rstrip(),
        CLEAN.encode("utf-8-sig"),
        CLEAN.encode("utf-16"),
        gzip.compress(CLEAN.encode(), mtime=0),
        json.dumps([json.loads(line) for line in CLEAN.splitlines()], indent=1),
    ],
    ids="clean crlf cr blank unended bom utf16 gzip array".split(),
)
def test_every_way_to_save_a_log_gives_the_same_entries(read, text):
    logs = read(text)
    assert summarise(logs) == [(0, "asked", (1, 2), 2), (1, "began", (1,), 1)]
    assert logs.ids == {0: "tm", 1: "x", 2: "y"}
    (file,) = logs.files
    assert (file.matched, file.skipped, file.end, file.undeclared) == (2, 1, 9 * 10**9, ("gossip",))


def test_standard_input(read, monkeypatch):
    expected = summarise(read(CLEAN))
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(gzip.compress(CLEAN.encode()))))
    assert summarise(read_logs(["-"], read.system)) == expected


def test_a_text_log(read):
    rules = r"""line = '(?P<time>\S+ \S+) \[(?<node>\w+)\]'
skip = 'dry run'
[events]
began = ['^round (?P<round>\d+)', { match = '^first round', set = { round = 1 } }, '^next round']
saw = { match = 'saw (?P<peer>\w+)', fields = { node = "peer" } }
[values.round]
"0" = 4
"""
    texts = "round 3", "round 2, dry run", "first\xa0round", "next round", "round 0", "saw w1"
    log = "".join(f"1970/01/01 00:00:0{n} [\x1b[32mw2\x1b[0m] {t}\n" for n, t in enumerate(texts))
    logs = read(log.encode() + b"\n  at caf\xe9.py\n", rules)
    assert [(e.values, e.time / 10**9, e.line) for e in logs.entries[2]] == [
        ((3,), 0, 1), ((1,), 2, 3), ((None,), 3, 4), ((4,), 4, 5), ((1,), 5, 6),
    ]  # fmt: skip
    assert logs.files[0].skipped == 2


def test_an_event_of_a_component(read):
    extra = "component C { event e(v: Round) }\nrole Host { use c: C }"
    rules = "nodes.Host = 'a'\nevents.c.e = '(?P<v>\\d)'"
    assert summarise(read("3", rules, extra)) == [(4, "c.e", (3,), None)]
    assert "`-D ROUNDS=7`" in reject(read, "7", rules, extra)


def test_nested_json(read):
    rules = """node = "host.name"
time = "log.at"
time_format = "ms"
skip = "^panic"
[events]
began = { where = { log.kind = "start" }, fields = { round = "log.args.0" } }
"""
    inner = json.dumps({"at": 1500, "kind": "start", "args": [3]})
    logs = read(lines({"host": {"name": "a"}, "log": inner}) + "panic: no\n", rules)
    assert summarise(logs) == [(1, "began", (3,), 1.5)]
    assert logs.files[0].skipped == 1


@pytest.mark.parametrize(
    ("files", "rules", "ids"),
    [
        ({"1.log": ["z"], "2.log": ["a"]}, None, {1: "z", 2: "a"}),
        ({"all.log": ["n10", "n9", "n11"]}, None, {1: "n9", 2: "n10", 3: "n11"}),
        ({"1.log": ["n3"], "2.log": ["n1"]}, None, {1: "n1", 3: "n3"}),
        ({"all.log": [2, 0]}, None, {1: "0", 3: "2"}),
        ({"all.log": ["a", "Worker.1"]}, None, {1: "Worker.1", 2: "a"}),
        ({"all.log": ["a"]}, 'nodes.Worker = ["c", "b", "a"]', {1: "c", 2: "b", 3: "a"}),
    ],
)
def test_ids_map_to_nodes(read, files, rules, ids):
    assert read({name: lines(*map(began, ids)) for name, ids in files.items()}, rules).ids == ids


def test_files_name_their_nodes_and_rotated_files_join_by_time(read):
    names = "a/app.log", "a/app.log.1.gz", "b/app.log", "boss.log"
    logs = read(
        {name: f"{9 - n} {'stop' if 'boss' in name else 'go'}" for n, name in enumerate(names)},
        "line = '(?P<time>\\d+)'\nevents = { began = 'go', stopped = 'stop' }",
    )
    files = {
        node: [Path(e.file).as_posix() for e in entries] for node, entries in logs.entries.items()
    }
    assert files == {0: ["boss.log"], 1: ["a/app.log.1.gz", "a/app.log"], 2: ["b/app.log"]}


@pytest.mark.parametrize(
    ("type", "values", "expected"),
    [
        ("bool", [True, "True", 1], "true"),
        ("-5..20", [16, "16", 16.0, "0x10", " +16"], "16"),
        ("Phase", ["pre_commit", "PreCommit", "Phase::PRE_COMMIT"], "pre_commit"),
        ("Key", ["Key.1", "apple", 7], "Key.1"),
        ("option<Worker>", [None, "", "none", "<nil>"], "none"),
        ("option<0..2>", [0, "some(0)", "Some(0)"], "some(0)"),
        ("set<Worker>", [["w3", "w1"], "{w1, w3}", "[w1 w3]", "w1,w3"], "{Worker.1, Worker.3}"),
        ("set<0..9999>", [[9, 1, 9], "{9, 1}"], "{1, 9}"),
        ("seq<(0..1, bool)>", [[[1, True], [0, False]], "(1, 1), (0, 0)"], "[(1, true), (0, false)]"),
        ("seq<Op>", ["put(1, no)", "[put(1, no)]"], "[put(1, false)]"),
        ("bag<0..2>", [[2, 1, 2]], "[1, 2 × 2]"),
        ("seq<bool>", [[], "", "[]"], "[]"),
        ("map<0..1, bool>", [{"1": 1, "0": 0}, [[0, 0], [1, 1]], "map[0:0 1:1]"], "[0: false, 1: true]"),
        ("partial_map<0..1, 0..5>", [{"1": 5}, "[1: 5]", "{1=5}"], "[1: 5]"),
        ("Cell", [{"low": 1}, [1, None], "Cell(low: 1, tag: none)"], "Cell(low: 1, tag: none)"),
        ("Op", ["noop", {"noop": {}}], "noop"),
        ("Op", ["put(3, true)", {"put": [3, 1]}], "put(3, true)"),
        ("Op", [{"tag": "put", "value": {"key": 3, "ok": 1}}], "put(3, true)"),
    ],
)  # fmt: skip
def test_values_of_every_type(read, type, values, expected):
    for value in values:
        log = lines(began("w1"), {"node": "w1", "event": "e", "v": value})
        (_, entry), ((_, of),) = (
            read(log, extra=f"event e(v: {type})").entries[1],
            read.system.events[-1].fields,
        )
        assert show(of, entry.values[0]) == expected, value


@pytest.mark.parametrize(
    "time",
    [
        "2025-03-04T05:06:07.25Z", "2025-03-04 05:06:07,250", "2025-03-04T07:06:07.250000001+0200",
        "2025-03-04t05:06:07.25z", "2025/03/04 05:06:07.250", "2025-03-04 00:06:07.25 -0500 EST",
        "2025-03-04 05:06:07.25 UTC", "04/Mar/2025:05:06:07.25 +0000", "Tue Mar  4 05:06:07.25 2025",
        "Tue, 04 Mar 2025 05:06:07.25 GMT", "Mar 4, 2025 5:06:07.25 AM", 1741064767.25,
        "1741064767250", 1741064767250000, 1741064767250000000, "1.74106476725e+09",
        "2025-03-04 06:06:07.25 CET", "2025-03-04 05:06:07.25 +0000 UTC m=+0.000123",
        "Mar 04, 2025 5:06:07.25\u202fAM", "20250304050607250", "20250304050607.25",
        "Tuesday, March 4, 2025 at 7:06:07.25 AM GMT+2", "2025-03-04T06:06:07.25+01:00[Europe/Paris]",
        "Tue Mar 04 2025 06:06:07.25 GMT+0100 (Central European Standard Time)",
        "Mon Mar  3 21:06:07.25 PST 2025", "2025-03-04 08:06:07.25 +0300 +03", "2025.03.04 05:06:07:25",
        "04-Mar-2025 05:06:07.250", "[2025-03-04_05:06:07.25]", "20250304 05:06:07.25 UTC",
        "2025-Mar-04 05:06:07.25", "2025-03-03 11:06:07.25 PM -06:00", "2025-03-04 05:06:07.25 Z",
        "2025-03-04 07:06:07.25 GMT +0200", "2025-03-04 00:06:07.25 UTC -05:00",
        "2025-03-04 07:06:07.25 CEST+0200", "2025-03-04 07:06:07.25 (UTC+02:00)",
        "2025-03-04 07:06:07.25 [+0200]", "2025-03-04 7:06:07.25 AM (CEST)",
    ],
)  # fmt: skip
def test_timestamps(time):
    assert parse_time(time) == pytest.approx(1741064767.25, abs=1e-4)


def test_timestamps_without_a_year_and_ambiguous_ones():
    assert parse_time("0301 00:00:01") - parse_time("Feb 29 00:00:00") == 86401
    assert parse_time("2016-12-31T23:59:60Z") == parse_time("2017-01-01T00:00:00Z")
    assert parse_time("00:01:00.5") - parse_time("00:00:00") == 60.5
    assert parse_time("02/01/1970 00:00", "%d/%m/%Y %H:%M") == 86400
    for text in (
        "01/02/2025 00:00:00",
        "01/02/25 00:00:00",
        "2025-01-02 00:00:00 CST",
        "2025-01-02 00:00:00 [Europe/Athens]",
        "04-Mar-25 00:00:00",
        "Tue 01/02/2025 00:00:00",
        "03-04 05:06:07",
        "2025-01-02 00:00:61",
        "nan",
        True,
    ):
        with pytest.raises(LineError):
            parse_time(text)


@pytest.mark.parametrize(
    ("log", "error"),
    [
        (CLEAN + '{"node": "x",\n' + CLEAN, "a.log:4:1: error[D771]: invalid JSON"),
        (CLEAN + 'de": "x"}\n', "a.log:4:1: error[D771]: this line is not a JSON object"),
        (CLEAN.encode("utf-16-le"), "a.log:1:1: error[D771]: this line contains NUL bytes"),
        ("[" + CLEAN, "error[D771]: the array is not closed"),
        (gzip.compress(CLEAN.encode(), mtime=0)[:-9], "error[D771]: `a.log` is a damaged gzip"),
        (lines(began("x", "\x1b[2J")), "error[D772]: `\\x1b[2J` is not a value of `1..4`"),
        (lines(began("x", True)), "a.log:1:42: error[D772]"),
        (CLEAN + lines({"event": "STOPPED"}), 'D772]: the event "STOPPED" is spelled `stopped`'),
        (CLEAN + lines({"event": " began."}), 'D772]: the event " began." is spelled `began`'),
        (lines({"node": "x", "event": "began", "ruond": 1}), "`round` (the line has `ruond`)"),
        (lines({"node": "x", "event": "saw"}), "error[D772]: `saw` needs a value for `node`"),
        (lines(began("x", 5), began("x", 9), began("x", 6)), "a.log:2:42: error[D773]"),
        (lines(began("x", 5), began("x", 9)), "raise `ROUNDS` to at least 9: `-D ROUNDS=9`"),
        (lines(began("x", 0)), "widen `1..4` in the spec"),
        (lines(*map(began, "abcde")), "`-D WORKERS=5`"),
        (
            lines({"node": "q", "event": "stopped"}),
            "D774]: `q` could be a node of `Boss` or `Worker`",
        ),
        (CLEAN + lines(began("tm")), "error[D774]: no single role emits all the events of `tm`"),
        (CLEAN + lines({"event": "stopped"}), "a.log:4:1: error[D774]"),
        (lines(began("x", time="soon")), "a.log:1:54: error[D775]"),
    ],
    ids=lambda value: value[-30:] if "error" in str(value) else "",
)
def test_a_bad_log_is_rejected_with_its_position(read, log, error):
    assert error in reject(read, log)


@pytest.mark.parametrize(
    ("type", "value", "help"),
    [
        ("set<Key>", ["a", "b", "c"], "`-D KEYS=3`"),
        ("seq<Round, KEYS>", [1, 1, 1], "`-D KEYS=3`"),
        ("seq<Round, KEYS>", [7], "raise `ROUNDS` to at least 7"),
        ("lamport<ROUNDS>", 7, "`-D ROUNDS=7`"),
        ("0..ROUNDS - 1", 7, "change `ROUNDS` with `-D`, so that the bound is at least 7"),
    ],
)
def test_a_value_beyond_its_range_names_the_constant(read, type, value, help):
    log = lines({"node": "Boss", "event": "e", "v": value})
    assert help in reject(read, log, extra=f"event e(v: {type})")


@pytest.mark.parametrize(
    ("rules", "error"),
    [
        ('\ntext = "\\d"', "2:11: error[D770]: invalid TOML"),
        ("# began\n[events]\nbegun = 'x'", "3:1: error[D770]: unknown event `begun` (did you mean"),
        ("[events]\nbegan = 'a (b'", "2:10: error[D770]: invalid regular expression"),
        ("[events]\nbegan = '[[:digit:]]'", "invalid regular expression"),
        ("[events]\nbegan = '(?P<rund>.)'", "2:14: error[D770]: unknown field of `began` `rund`"),
        ("[events]\nbegan = 'x'\ntime = 'ts'", "3:1: error[D770]: unknown event `time` (move it"),
        ("time = 'ts'\n[events]\nbegan = 'x'", "the JSON key that holds the text"),
        ("[events]\nbegan = {}", "needs `match` or `where`"),
        ("text = 3", "1:1: error[D770]: `text` must be a string"),
        ("nodes = { Boss = 'a', Worker = ['a'] }", "is given to two nodes"),
        (
            "text = 'msg'\nevents.began = 'x'",
            "a.log:1:1: error[D770]: no line has a text under `msg`",
        ),
        ("time_format = 'iso'", "is not a time format"),
    ],
)
def test_a_bad_rule_is_rejected_with_its_position(read, rules, error):
    assert error in reject(read, CLEAN, rules)
