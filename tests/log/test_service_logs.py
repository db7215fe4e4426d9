"""Logs as services write them: rotated, wrapped, damaged, and from replicas."""

import json
from pathlib import Path

import pytest

from dsmc import SpecError, check_logs

SPEC = """spec counter
symbols Job[2]
event counted(n: 1..20)
event began(job: Job)
event ended(job: Job, ok: bool)
event closed(job: Job)
event booted
event moved(log: Job, stream: Job, tag: Job)
role Worker {
  stable total: 0..20 = 0
  var open: set<Job> = {}
  action count when total < 20 { total += 1; emit counted(total) }
  action begin(j in Job) { open += j; emit began(j) }
  action end(j in open) { emit ended(j, true) }
  action close(j in open) { emit closed(j) }
  action move(j in open) { emit moved(j, j, j) }
  on restart { emit booted }
}
faults { restart Worker at most 1 between steps }
"""
EVENTS = r"""
[events]
counted = 'counted\s+(?P<n>\d+)'
began = 'began (?P<job>\w+)'
ended = 'ended (?P<job>\w+) (?P<ok>\w+)'
closed = 'closed (?P<job>\w+)'
"""
TIMED = f"line = '(?P<time>[^|]+)[|]'{EVENTS}"


@pytest.fixture
def check(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(logs, rules=None, skew=None):
        logs = logs if isinstance(logs, dict) else {"a.log": logs}
        for name, text in {**logs, "spec.dsm": SPEC, "rules.toml": rules or ""}.items():
            Path(name).write_text(text)
        return check_logs("spec.dsm", list(logs), rules=rules and "rules.toml", skew=skew)

    return run


def counted(n, **rest):
    return json.dumps({"event": "counted", "n": n, **rest}) + "\n"


def count_events(report):
    assert report.conforms, report
    return sum(file.matched for file in report.files)


@pytest.mark.parametrize(
    "files",
    [
        {"a.log.2": "23:59:58", "a.log.1": "00:00:01", "a.log": "00:00:02"},
        {"a.log.10": "Dec 31 23:59:58", "a.log.9": "Jan 1 00:00:01", "a.log": "Jan 1 00:00:01"},
        {"a.log.2": "2025-10-26 02:59", "a.log.1": "2025-10-26 02:01", "a.log": "2025-10-26 03:00"},
        {"a.log.1": "2025-03-04 12:00", "a.log.2": "2025-03-04 12:01", "a.log": "2025-03-04 12:02"},
        {"a.log.2025-03-09": "12:00", "a.log.2025-03-10": "11:00", "a.log": "10:00"},
        {"a-2025-03-09.9.log": "12:00", "a-2025-03-09.10.log": "12:00", "a.log": "12:00"},
    ],
    ids="midnight new_year summer_time log4j dated logback".split(),
)
def test_rotated_files_are_read_oldest_first(check, files):
    logs = {name: f"{files[name]}| counted {n}\n" for n, name in enumerate(files, 1)}
    assert count_events(check(dict(sorted(logs.items())), TIMED)) == 3


@pytest.mark.parametrize("stamp", [{}, {"time": 5}])
@pytest.mark.parametrize(
    ("given", "order"),
    [
        ("a.log.1 a.log.2 a.log.3", "a.log.1 a.log.2 a.log.3"),
        ("a.log a.log.1", "a.log a.log.1"),
        ("a.log.2 a.log.3 a.log.1", "a.log.2 a.log.3 a.log.1"),
        ("a.log a.log.1 a.log.2", "a.log.2 a.log.1 a.log"),
        ("a.log a.log.1 a.log.2", "a.log.1 a.log.2 a.log"),
    ],
)
def test_an_ambiguous_order_gives_a_note_and_no_divergence(check, given, order, stamp):
    logs = {name: counted(order.split().index(name) + 1, **stamp) for name in given.split()}
    report = check(logs)
    assert report.conforms
    assert f"read as {', '.join(order.split())}" in str(report)


def test_logs_diverge_in_a_certain_order_or_in_every_order(check):
    certain = check({"a.log.2": counted(2), "a.log.1": counted(1)})
    assert (certain.verdict, "read as" in str(certain)) == ("diverges", False)
    timed = {"a.log.1": counted(1, time=9e4), "a.log.2": counted(2, time=5e4)}
    assert check(timed).verdict == "diverges"
    (line,) = check({"a.log": counted(2) + counted(4), "a.log.1": counted(1)}).unexplained
    assert line.place == "a.log:2"


@pytest.mark.parametrize(
    ("log", "rules"),
    [(counted(1).replace("1", "9" * 5000), None), (counted(1), f"zones.X = {'9' * 5000}")],
    ids=["log", "rules"],
)
def test_a_very_long_number_is_rejected(check, log, rules):
    with pytest.raises(SpecError, match=r"too (large|long)"):
        check(log, rules)


def test_replicas_may_interleave_within_the_skew(check):
    logs = {"a.log": counted(1, node="w", time=10.02), "b.log": counted(2, node="w", time=10)}
    assert check(logs, skew=1).conforms
    assert check(logs, skew=0.01).verdict == "diverges"
    assert "interleave" in check(logs).reason
    logs["b.log"] = counted(3, node="w", time=10)
    assert check(logs, skew=1).verdict == "diverges"


@pytest.mark.parametrize(
    ("log", "rules"),
    [
        (counted(1) + counted(2)[:-9], None),
        (counted(1) + counted(2)[:-2] + "\0\0\0", None),
        ("began abc\nclosed ab", EVENTS),
        ("began abc\nended abc tr", EVENTS),
    ],
)
def test_a_cut_last_line_is_skipped_with_a_note(check, log, rules):
    report = check(log, rules)
    assert count_events(report) == 1
    assert "a.log: line 2 is cut short" in str(report)


def test_only_lost_data_before_an_event_excuses_a_divergence(check):
    cut = counted(2)[:-9]
    assert "lost at a.log.1:2" in check({"a.log.1": counted(1) + cut, "a.log": counted(3)}).reason
    assert "lost at a.log:2" in check(counted(1) + "\0" * 9 + counted(3)).reason
    assert check("\0" * 99 + counted(1) + counted(3) + cut).verdict == "diverges"
    assert (
        "lost at a.log:1"
        in check(docker('{"event": "co{"event": "x"}\n') + docker(counted(2))).reason
    )
    with pytest.raises(SpecError, match="invalid JSON"):
        check(counted(1) + '{"event": counted}\n')


def docker(text):
    parts = (text[start : start + 16384] for start in range(0, len(text), 16384))
    return "".join(json.dumps({"log": p, "stream": "stdout", "time": 1}) + "\n" for p in parts)


def journald(text):
    message = list(text.encode()) if "\x1b" in text else text.rstrip()
    return json.dumps({"__REALTIME_TIMESTAMP": "1741064767000000", "MESSAGE": message}) + "\n"


def cri(text):
    return f"2025-03-04T05:06:07Z stdout P {text[:8]}\n2025-03-04T05:06:07Z stdout F {text[8:]}"


@pytest.mark.parametrize("wrap", [docker, journald, cri])
def test_json_and_text_inside_container_logs(check, wrap):
    assert count_events(check(wrap(counted(1, pad="x" * 20000)) + wrap(counted(2)), skew=1)) == 2
    text = wrap("counted 1\n") + wrap("\x1b[1mcounted\x1b[0m \x1b[35m2\x1b[0m\n")
    assert count_events(check(text, EVENTS)) == 2


@pytest.mark.parametrize("wrap", [docker, cri])
@pytest.mark.parametrize("field", ["log", "stream", "tag"])
def test_a_container_does_not_hide_the_fields_of_an_event(check, wrap, field):
    def judge(job):
        moved = {"event": "moved", "log": "a", "stream": "a", "tag": "a", field: job}
        lines = ({"event": "began", "job": "a"}, moved)
        return check("".join(wrap(json.dumps(line) + "\n") for line in lines)).verdict

    assert (judge("a"), judge("b")) == ("conforms", "diverges")


def test_spans_are_ordered_by_their_start(check):
    def batch(*numbers, restart=0):
        spans = [
            {
                "name": "booted" if n == restart else "counted",
                "startTimeUnixNano": f"174106476{n}000000000",
                "attributes": [{"key": "n", "value": {"intValue": str(n)}}],
            }
            for n in numbers
        ]
        resource = {"attributes": [{"key": "service.name", "value": {"stringValue": "w"}}]}
        return json.dumps(
            {"resourceSpans": [{"resource": resource, "scopeSpans": [{"spans": spans}]}]}
        )

    report = check(f"{batch(2, 3)}\n{batch(1)}\n")
    assert (count_events(report), report.nodes) == (3, {"Worker": "w"})
    assert check(batch(1, 3)).verdict == "diverges"
    assert "may be lost" in check(batch(1, 2, 3, restart=2)).reason
    with pytest.raises(SpecError, match="not a valid OTLP batch"):
        check('{"resourceSpans": [3]}')
    with pytest.raises(SpecError, match="needs a value for `n`"):
        check(batch(1).replace('"key": "n"', '"key": 1'))


def test_json_and_text_files_together(check):
    logs = {"a.log": "1| counted 1\n3| counted 3\n", "a.jsonl": counted(2, ts=2)}
    assert count_events(check(logs, f"time = 'ts'\n{TIMED}", skew=0)) == 3


def test_records_of_several_lines(check):
    log = "1| counted\n\t1\n2| failed\n  at log('counted 7')\n3|\nINFO: counted 2\n"
    assert count_events(check(log, TIMED)) == 2
    assert count_events(check("1\nINFO counted 1\n", rf"line = '(?P<time>\d)\n\w+'{EVENTS}")) == 1


def test_an_ambiguous_zone_matters_only_with_clocks(check):
    log = counted(1, time="2025-03-04 05:06:07 CST")
    assert "times are ignored" in str(check(log))
    with pytest.raises(SpecError, match=r"zones\.CST"):
        check(log, skew=1)
    assert check(log, "zones.CST = 8", skew=1).files[0].end == (1741064767 - 8 * 3600) * 10**9


def test_a_report_is_short_and_has_no_runner_commands(check):
    names = ["\n::error::a ##[error]b" + "x" * 9999, *(f"sent {n}" for n in range(500))]
    report = check(counted(1) + "".join(json.dumps({"event": name}) + "\n" for name in names))
    text = str(report)
    assert len(text) < 2000
    assert "and 496 more" in text
    assert "##[" not in text
    assert not any(line.lstrip().startswith("::") for line in text.splitlines())
    assert report.as_data()["files"][0]["undeclared_omitted"] == 401
