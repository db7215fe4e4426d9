"""`dsmc history check` on the events of sagas, commits and broadcasts: reports, limits and bad input."""

import io
import json
import math
import re
import threading
import time

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.histories.events import sagas
from dsmc.histories.formats.reading import read_events
from dsmc.histories.judging import decide
from dsmc.histories.verdict import Undecided
from tests.support.common import ROOT
from tests.support.recordings import format_rows, judge_definition, judge_rows, make_row, read_rows

MANUAL = (ROOT / "docs/histories.md").read_text(encoding="utf-8")
SHIPPED = ROOT / "specs/recordings/order_saga/events.jsonl"
EARLY_END = [
    make_row("api", "begin", time=10),
    make_row("stock", "step", "reserve", 10.1),
    make_row("stock", "compensate", "reserve", 10.52),
    make_row("api", "end", False, 10.5),
]
UNFINISHED = EARLY_END[:2]
LOST = [
    make_row("a", "send", 1),
    make_row("a", "send", 2),
    make_row("b", "deliver", 1),
]
VOTE = make_row("a", "vote", True)


@pytest.fixture
def check(run_dsmc, tmp_path):
    def run(rows, *options):
        path = tmp_path / "events.jsonl"
        path.write_text(rows if isinstance(rows, str) else format_rows(rows), encoding="utf-8")
        return run_dsmc("history", "check", path, *options)

    return run


def flatten(text):
    return " ".join(text.split())


def with_times(rows, *times):
    return [row | {"time": time} for row, time in zip(rows, times, strict=True)]


def test_the_report_counts_the_anomalies_and_explains_the_first_of_each(check, tmp_path):
    twice = [make_row("pay", "step", "charge", time, id) for id in (7, "b") for time in (1, 2)]
    rows = [*twice, *EARLY_END, make_row("api", "end", False, 1, "fine")]
    options = ("-g", "all_or_compensated")
    result = check(rows, *options, "--out", tmp_path / "out")
    assert result.exit_code == 1
    assert "in 3 of 4 sagas: 2 × duplicate step, 1 × missing compensation" in result.stdout
    assert "line 2 pay: step(charge) at +1 s ← the violation Likewise: b." in flatten(result.stdout)
    assert "without --steps" in result.stdout

    (found,) = json.loads(check(rows, *options, "--json").stdout)[0]["guarantees"]
    assert found["violating"] == [7, "b", "x"]
    assert [anomaly["ids"] for anomaly in found["anomalies"]] == [[7, "b"], ["x"]]
    pictures = [path.read_text() for path in (tmp_path / "out").glob("*.svg")]
    assert sorted("compensate(reserve)" in picture for picture in pictures) == [False, True]


def test_a_saga_that_only_a_tie_saves_is_unknown(check):
    begin, step, compensation, end = with_times(EARLY_END, 10, 10, 11, 11)
    assert check([begin, step, compensation, end]).exit_code == 0
    result = check([begin, step, end, compensation])
    assert result.exit_code == 3
    assert "events with equal times" in flatten(result.stdout)
    assert check([begin, step, end, compensation], "--skew", "1s").exit_code == 0


@pytest.mark.parametrize("pause", [0.02, 0], ids=["hint", "equal times"])
def test_a_missing_compensation_needs_no_long_search(check, monkeypatch, pause):
    steps = [(f"service {n}", "step", n) for n in range(8)]
    undoing = [(node, "compensate", n) for node, _, n in reversed(steps) if n != 3]
    events = [("shop", "begin", None), *steps, *undoing, ("shop", "end", False)]
    rows = [make_row(*event, 100 + pause * number) for number, event in enumerate(events)]
    extended = []
    extend = sagas.SagaJudge._extend
    monkeypatch.setattr(
        sagas.SagaJudge, "_extend", lambda *args: extended.append(1) or extend(*args)
    )
    assert check(rows).exit_code == 1
    assert len(extended) < 1000


@pytest.mark.parametrize("place", [0, 50, 100], ids=["start", "middle", "end"])
def test_long_messages_show_where_they_differ(check, place):
    first, second = ("x" * place + name + "x" * (100 - place) for name in ("first", "other"))
    sends = [make_row("a", "send", first), make_row("a", "send", second)]
    deliveries = [make_row("b", "deliver", second), make_row("b", "deliver", first)]
    text = flatten(check([*sends, *deliveries], "-g", "fifo_order").stdout)
    assert "first" in text
    assert "other" in text
    earlier, later = re.search(r"b delivered (\S+) before ([^\s,]+)", text).groups()
    assert earlier != later.rstrip(".")


def test_late_times_are_printed_exactly(check):
    text = check(with_times(EARLY_END, 0, 1_209_600, 1_209_604, 1_209_602.5)).stdout
    assert "+1209600 s" in text
    assert "+1209602.5 s" in text


def test_json_has_the_whole_id(check):
    id = "order" * 30
    rows = [make_row("a", "vote", False, id=id), make_row("a", "decide", True, id=id)]
    (report,) = json.loads(check(rows, "-g", "atomicity", "--json").stdout)
    assert report["guarantees"][0]["failing_keys"] == [id]


@pytest.mark.parametrize(
    "line",
    [
        '{"session": "a", "f": "deliver", "arg": %s}',
        '{"session": "a", "f": "read", "result": %s, "invoked": 1, "returned": 2}',
    ],
    ids=["event", "operation"],
)
@pytest.mark.parametrize(("depth", "code"), [(190, 1), (400, 2)])
def test_a_deeply_nested_value_is_judged_or_refused(check, line, depth, code):
    result = check(line % ("[" * depth + "]" * depth))
    assert result.exit_code == code
    assert ("nested too deeply" in result.output) == (code == 2)


def test_the_shipped_recording():
    recording = read_events(SHIPPED)
    verdict = decide(recording, "all_or_compensated", steps=["reserve", "charge", "ship"])
    assert verdict.explanation.failing == (("order-3", "late step"),)


def test_the_report_in_the_manual(run_dsmc, monkeypatch):
    command, output = re.search(r"(?s)```console\n\$ dsmc (.*?)\n(.*?)```", MANUAL).groups()
    monkeypatch.chdir(ROOT)
    assert run_dsmc(*command.split()).stdout.strip() == output.strip()


def test_the_recorder_in_the_manual_leaves_a_timeout_open(check):
    def time_out():
        raise TimeoutError

    history = io.StringIO()
    names = {"json": json, "time": time, "lock": threading.Lock(), "history": history}
    exec(re.search(r"(?s)```python\n(def record.*?)```", MANUAL)[1], names)
    with pytest.raises(TimeoutError):
        names["record"]("a", "x", "write", time_out, arg=1)
    assert names["record"]("b", "x", "read", lambda: 1) == 1
    assert check(history.getvalue(), "-g", "linearizable").exit_code == 0


def test_only_a_skew_that_would_help_is_mentioned(check):
    assert "--skew 100ms" in check(EARLY_END).stdout
    assert check(EARLY_END, "--skew", "20ms").exit_code == 0
    assert check(EARLY_END, "--skew", "19ms").exit_code == 1
    assert "--skew" not in check(with_times(EARLY_END, 1, 2, 60, 3)).stdout


@pytest.mark.parametrize(
    ("times", "verdict"),
    [
        ((1, 2, 3, 3), "holds"),
        ((None,) * 4, "unknown"),
        ((1, 2, None, 4), "unknown"),
        ((None, 2, 3, 4), "holds"),
        ((1, 3, 2, 4), "holds"),  # the lines of one node count, although its clock goes back
        ((1, 5, 2, 4), "unknown"),
        ([1_800_000_000 * 10**9 + nanoseconds for nanoseconds in (0, 1, 3, 2)], "violated"),
        ((1_800_000_000, 1_800_000_000_100, "2027-01-15T09:00:00.2+01:00", 1.8e9 + 0.3), "holds"),
        ((1_800_000_000, 1_800_000_000_100, "2027-01-15 08:00:00,400", 1.8e9 + 0.3), "violated"),
    ],
)
def test_times(times, verdict):
    assert judge_rows(with_times(EARLY_END, *times), "all_or_compensated") == verdict


def test_times_that_contradict_the_lines_are_reported(check):
    assert (
        "contradict the order of its lines in x" in check(with_times(EARLY_END, 1, 3, 2, 4)).stdout
    )
    assert "times contradict" not in check(EARLY_END).stdout


def test_names_that_look_alike_are_reported(check):
    assert '"a" and "A " look alike' in check([VOTE, make_row("A ", "decide", True)]).stdout


def test_an_unknown_order_is_explained(check):
    result = check(EARLY_END, "--skew", "any")
    assert result.exit_code == 3
    assert "unknown for x: the verdict depends on the order" in result.stdout


def test_events_without_an_id_are_named_by_the_missing_key(check):
    result = check('{"session": "a", "f": "step", "arg": "reserve"}\n')
    assert "unfinished sagas: the events without an `object`" in result.stdout


def test_what_is_required_at_rest_needs_a_complete_recording(check):
    assert "unfinished sagas: x" in check(UNFINISHED).stdout
    assert check(UNFINISHED).exit_code == 3
    assert check(UNFINISHED, "--partial").exit_code == 0
    assert check(UNFINISHED, "--complete").exit_code == 1

    assert "unfinished groups: x" in check(LOST).stdout
    assert check(LOST).exit_code == 3
    assert check(LOST, "--partial").exit_code == 0
    assert judge_rows(LOST, "reliable") == judge_rows(LOST, "reliable", partial=True) == "unknown"
    assert judge_rows(LOST, "reliable", complete=True) == "violated"
    assert "unfinished transactions: x" in check([VOTE], "-g", "atomicity").stdout


def test_a_success_that_skips_a_step_must_name_those_that_it_needs(check):
    def end(argument):
        return check([*UNFINISHED, make_row("api", "end", argument, 11)], "--steps", "reserve,ship")

    assert end(True).exit_code == 1
    assert end([True, ["reserve"]]).exit_code == 0
    assert "Incomplete saga" in end(None).stdout
    assert "False success" in end([True, ["ship"]]).stdout


def test_successes_with_different_steps_are_unknown():
    short = [make_row("s", "step", "pay"), make_row("s", "end")]
    long = [make_row("s", "step", step, id="y") for step in ("pay", "ship")]
    assert judge_rows(short, "all_or_compensated") == "holds"
    assert (
        judge_rows([*short, *long, make_row("s", "end", id="y")], "all_or_compensated") == "unknown"
    )


RESTART = [make_row("a", "crash", id=None), make_row("a", "restart", id=None)]
REFUND = make_row("s", "compensate", "pay")
DELIVERED = [*LOST, make_row("b", "deliver", 2)]


@pytest.mark.parametrize(
    ("rows", "guarantee", "reading"),
    [
        (
            [make_row("s", "step", "pay"), REFUND, REFUND, make_row("s", "end", False)],
            "all_or_compensated",
            "exactly_once",
        ),
        (UNFINISHED, "exactly_once", "all_or_compensated_any_order"),
        ([VOTE, make_row("c", "decide", True)], "atomicity", "no_blocking"),
        ([*RESTART, VOTE, make_row("c", "decide", True)], "atomicity", "no_blocking_recovered"),
        ([*RESTART, *LOST], "reliable", "reliable_recovered"),
        ([*DELIVERED, make_row("b", "deliver", 2)], "fifo_order", "no_duplication"),
        (
            [*DELIVERED, *(make_row("a", "deliver", n) for n in (1, 2, 2))],
            "total_order",
            "no_duplication",
        ),
    ],
)
def test_a_violated_reading_fails_unless_it_is_excused(check, rows, guarantee, reading):
    options = ("-g", guarantee, "--complete", "--json")
    result = check(rows, *options)
    stated, stricter = json.loads(result.stdout)[0]["guarantees"]
    assert result.exit_code == 1
    assert (stated["verdict"], stricter["verdict"]) == ("holds", "violated")
    assert stricter["guarantee"] == reading
    assert judge_rows(rows, guarantee, complete=True) == "violated"

    assert check(rows, *options, "--excuses", reading).exit_code == 0
    assert judge_rows(rows, guarantee, complete=True, excuses=[reading]) == "holds"


def test_a_reading_that_holds_has_no_row(check):
    result = check(DELIVERED, "-g", "fifo_order")
    assert result.exit_code == 0
    assert "no_duplication" not in result.stdout


def test_a_voter_that_has_not_decided_is_unfinished_work():
    rows = [VOTE, make_row("c", "decide", True)]
    assert judge_rows(rows, "atomicity") == "unknown"
    assert judge_rows(rows, "atomicity", partial=True) == "holds"


def test_a_guarantee_that_judges_nothing_is_unknown(check):
    two_senders = [row | {"session": "c"} if row is LOST[0] else row for row in DELIVERED]
    assert judge_rows(two_senders, "fifo_order") == "unknown"
    assert judge_rows(two_senders, "causal_order") == "unknown"
    assert judge_rows(DELIVERED, "total_order") == "unknown"
    relayed = [LOST[0], make_row("c", "deliver", 1), make_row("c", "send", 2), *DELIVERED[2:]]
    assert judge_rows(relayed, "causal_order") == "holds"

    assert check(two_senders).exit_code == 0
    assert check(two_senders, "-g", "all", "-g", "fifo_order").exit_code == 3
    assert check([make_row("a", "vote", False)]).exit_code == 3
    # Vacuity skips no reading.
    assert judge_rows([*two_senders, DELIVERED[-1]], "fifo_order") == "violated"


def test_operations_without_a_result_are_unknown(check):
    write = make_row("a", "write", 1, invoked=1, returned=2)
    read = make_row("b", "read", result=1, invoked=3, returned=4)
    assert check([write], "-g", "linearizable").exit_code == 3
    assert check([write]).exit_code == 3
    assert check([write, read], "-g", "linearizable").exit_code == 0
    assert check([write, read], "-g", "read_your_writes").exit_code == 3


def test_times_count_for_commits_and_broadcasts(check):
    commit = with_times([VOTE, make_row("c", "decide", True)], 1.005, 1)
    broadcast = with_times([LOST[0], LOST[2]], 1.005, 1)
    for rows in (commit, broadcast):
        result = check(rows, "--partial")
        assert result.exit_code == 1
        assert "--skew 10ms" in flatten(result.stdout)
        assert check(rows, "--partial", "--skew", "5ms").exit_code == 0


def test_only_a_node_that_voted_yes_can_be_blocked():
    def judge(vote, guarantee):
        rows = [make_row("a", "vote", vote, id="t"), make_row("c", "decide", False, id="t")]
        return judge_rows(rows, guarantee, nodes=["a", "b"], complete=True)

    assert judge(True, "no_blocking") == "violated"
    assert judge(False, "no_blocking") == "holds"
    assert judge(False, "atomic_commit_ac5") == "violated"


def test_the_voters_are_inferred_for_each_transaction():
    def commit(id, voters, deciders, outcome=True):
        votes = [make_row(node, "vote", True, id=id) for node in voters]
        return votes + [make_row(node, "decide", outcome, id=id) for node in deciders]

    sharded = commit("t1", "ab", "cab") + commit("t2", "a", "ca")
    assert judge_rows(sharded, "atomic_commit") == "holds"
    assert judge_rows(sharded, "atomic_commit_ac5", complete=True) == "holds"
    assert judge_rows(sharded, "atomicity", nodes=["a", "b"]) == "violated"
    # Here b may be a voter that commits without a vote, or this transaction's coordinator.
    assert judge_rows(sharded + commit("t3", "a", "ab"), "atomicity") == "unknown"
    assert judge_rows(sharded + commit("t3", "a", "a", False), "atomic_commit") == "unknown"
    assert judge_rows(sharded + commit("t3", "ab", "a", False), "atomic_commit") == "violated"


def test_a_crash_concerns_its_own_id_or_else_all():
    def judge(crash, guarantee="reliable", later=()):
        other = [make_row("a", "send", 1, id="y"), make_row("b", "deliver", 1, id="y")]
        return judge_rows([*other, *LOST, crash, *later], guarantee, complete=True)

    assert judge(make_row("b", "crash")) == "holds"
    assert judge(make_row("b", "crash", id=None)) == "holds"
    assert judge(make_row("b", "crash", id="y")) == "violated"
    # A node that goes on has restarted, even if no line says so.
    later = [make_row("b", "send", 9, id="y"), make_row("b", "deliver", 9, id="y")]
    assert judge(make_row("b", "crash"), "reliable_recovered") == "holds"
    assert judge(make_row("b", "crash"), "reliable_recovered", later) == "violated"


@pytest.mark.parametrize(
    "form",
    ["2025-03-04T05:06:07.12345600%d+02:00", "1741064767.12345600%d", "174106476712345600%d"],
)
def test_a_nanosecond_orders_two_events(form):
    for order, verdict in (((1, 2, 3, 4), "holds"), ((1, 2, 4, 3), "violated")):
        rows = with_times(EARLY_END, *(form % digit for digit in order))
        assert judge_rows(rows, "all_or_compensated") == verdict


def test_a_fractional_number_keeps_its_nanoseconds(tmp_path):
    path = tmp_path / "saga.jsonl"
    path.write_text(
        '{"session": "shop", "f": "begin", "time": 1741064767.000000001}\n'
        '{"session": "shop", "f": "end", "time": 1741064767.000000002}\n'
    )
    begin, end = read_events(path).by_id[None]
    assert (begin.time, end.time) == (1741064767_000000001, 1741064767_000000002)


def test_a_restart_for_one_id_does_not_excuse_the_node_in_others():
    failures = [make_row("b", "crash", id=None), make_row("b", "restart", id="y")]
    assert judge_rows([*failures, *LOST], "reliable_recovered", complete=True) == "violated"
    assert judge_rows([*LOST, *failures], "reliable_recovered", complete=True) == "violated"


def test_a_veto_counts_although_its_node_is_not_named():
    rows = [VOTE, make_row("c", "vote", False), make_row("a", "decide", True)]
    assert judge_rows(rows, "atomicity", nodes=["a"]) == "violated"


def test_a_receiver_that_is_not_named_gets_a_note(check):
    rows = [*LOST, make_row("a", "deliver", 1), make_row("a", "deliver", 2)]
    result = check(rows, "-g", "reliable", "--complete", "--nodes", "a")
    assert "--nodes leaves out b" in result.stdout


def test_a_group_without_deliveries_has_no_known_members():
    assert judge_rows(LOST[:2], "reliable", complete=True) == "unknown"
    assert judge_rows(LOST[:2], "reliable", complete=True, nodes=["b"]) == "violated"


def test_only_a_global_order_forbids_a_cycle_through_three_nodes():
    logs = {"p": "ab", "q": "bc", "r": "ca"}
    rows = [make_row(node, "deliver", message) for node, log in logs.items() for message in log]
    assert judge_definition(rows, "total_order") == "holds"
    assert judge_rows(rows, "total_order_global") == "violated"


def test_a_cause_counts_even_through_a_message_to_other_nodes():
    rows = [
        make_row("a", "send", 1, to="c"),
        make_row("a", "send", 2, to="b"),
        make_row("b", "deliver", 2),
        make_row("b", "send", 3, to="c"),
        make_row("c", "deliver", 3),
    ]
    assert judge_rows(rows, "causal_order") == "violated"


def test_a_limit_names_the_ids(monkeypatch):
    recording = read_rows(EARLY_END)
    assert decide(recording, "exactly_once", 1e-9) == Undecided(
        "for x, the limit of 1e-09 seconds was reached"
    )

    monkeypatch.setattr(sagas, "MAX_STATES", 20)
    parallel = [make_row(step, "step", step, 1) for step in "abcdef"]
    verdict = decide(read_rows(parallel), "all_or_compensated", skew=math.inf)
    assert verdict.why.startswith("for x, the limit of 20 states")
    assert (
        judge_rows([*parallel, make_row("g", "step", "a", 1)], "all_or_compensated") == "violated"
    )


@pytest.mark.parametrize(
    ("rows", "options", "code", "line", "words"),
    [
        ([*UNFINISHED, make_row("a", "stpe", "x")], (), "D713", 3, "did you mean `step`"),
        ([make_row("a", "stpe", "x"), *UNFINISHED], (), "D713", 1, "unknown event `stpe`"),
        ([*UNFINISHED, VOTE], (), "D713", 3, "a file of its own"),
        (UNFINISHED, ("--steps", "charge"), "D713", 2, "`reserve` is not declared"),
        (format_rows(EARLY_END)[:-9], (), "D712", 4, "truncated"),
        (format_rows(UNFINISHED)[:-2] + "\n" + format_rows(UNFINISHED), (), "D712", 2, "truncated"),
        ([VOTE, make_row("a", "decide", "no")], (), "D713", 2, "true or false"),
        ([VOTE, make_row("a", "decide")], (), "D712", 2, 'no "arg"'),
        ([VOTE, VOTE | {"status": "info"}], (), "D712", 2, "only if it has happened"),
        ([VOTE, make_row("a", "vote", True, id=None)], (), "D712", 2, 'no "object"'),
        ([VOTE, make_row("a", "read", invoked=1)], (), "D712", 2, "separate files"),
        ([VOTE, make_row(None, "vote", True)], (), "D712", 2, 'no "session"'),
        (format_rows([VOTE]) + '{"f": 1, "f": 2}', (), "D712", 2, "f"),
        ([*LOST, make_row("c", "send", 1)], (), "D713", 4, "sent twice"),
        (LOST, ("-g", "fifo_order_per_key"), "D713", 1, "no key"),
        (with_times(UNFINISHED, 1, "soon"), (), "D775", 2, "cannot read the timestamp"),
        (with_times(UNFINISHED, 1, math.nan), (), "D775", 2, "cannot read the timestamp"),
        (with_times(UNFINISHED, 10**11 - 1, 10**11), (), "D775", 2, "cannot be compared"),
        (with_times(UNFINISHED, "99900000000", "100100000000"), (), "D775", 2, "be compared"),
        (with_times(UNFINISHED, "23:59:59", "00:00:02"), (), "D775", 1, "has no year"),
        (with_times(UNFINISHED, "2000-01-01 05:00", "Jan 1 06:00"), (), "D775", 2, "has no year"),
    ],
)
def test_a_bad_line_is_named(check, rows, options, code, line, words):
    result = check(rows, *options)
    assert result.exit_code == 2
    assert code in result.stderr
    assert f"events.jsonl:{line}:" in result.stderr
    assert words in flatten(result.stderr)


@pytest.mark.parametrize(
    ("rows", "options", "words"),
    [
        ([VOTE], ("--steps", "a"), "remove --steps"),
        ([VOTE], ("--object", "saga"), "remove --object"),
        ([VOTE], ("-g", "linearizable"), "choose from atomicity"),
        ([VOTE], ("-g", "fifo_order"), "choose from atomicity"),
        ([VOTE], ("-g", "atomicty"), "did you mean `atomicity`"),
        ([VOTE], ("--complete", "--partial"), "remove one of the options"),
        ([VOTE], ("--excuses", "no_bloking"), "did you mean `no_blocking`"),
        (UNFINISHED, ("--nodes", "a"), "remove --nodes"),
        ([make_row("a", "read", invoked=1)], ("--complete",), "remove --complete"),
        ([make_row("a", "read", invoked=1)], ("-g", "atomicity"), "applies to the events"),
    ],
)
def test_an_option_for_another_kind_of_history_is_rejected(check, rows, options, words):
    result = check(rows, *options)
    assert result.exit_code == 2
    assert words in result.stderr


def test_decide_rejects_all():
    with pytest.raises(Mistakes):
        decide(read_rows(LOST), "all")


def test_other_spellings_of_a_file(check):
    rows = [
        make_row("a", "send", {"type": "x"}, id=1),
        make_row(2, "deliver", {"type": "x"}, id="1"),
    ]
    for text in (
        json.dumps(rows, indent=1),
        "\ufeff" + format_rows(rows).replace("\n", "\r\n\r\n"),
    ):
        result = check(text, "--complete", "--object", "broadcast")
        assert result.exit_code == 0
        assert "2 events of 1 group at 2 nodes" in result.stdout
