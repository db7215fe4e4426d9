"""What `history check` reports for a history with a bug, whoever recorded it."""

import json

import pytest
from click.testing import CliRunner

from bench.real_systems.histories.violations import WORKLOADS, Workload
from dsmc.cli import main
from dsmc.histories.budget import Budget
from dsmc.histories.consistency import sequential
from dsmc.histories.consistency.precedence import Precedence
from dsmc.histories.formats.reading import read_operations
from dsmc.histories.objects import register
from dsmc.histories.verdict import Holds


@pytest.fixture
def check(tmp_path):
    def run(lines, *options):
        path = tmp_path / "history"
        path.write_text("\n".join(lines), encoding="utf-8")
        return CliRunner().invoke(main, ["history", "check", str(path), *options])

    return run


def write_operation(session, f, invoked, returned, **more):
    return json.dumps({"session": session, "f": f, "invoked": invoked, "returned": returned} | more)


def write_calls(*calls):
    """Return Jepsen's events for some calls, each a process, a function and two values."""
    for process, f, asked, answered in calls:
        yield f"{{:process {process}, :type :invoke, :f :{f}, :value {asked}}}"
        yield f"{{:process {process}, :type :ok, :f :{f}, :value {answered}}}"


@pytest.mark.parametrize("name", [name for name in WORKLOADS if "few" in name or "edn" in name])
def test_one_wrong_result_is_explained_without_the_search_for_a_sequence(check, monkeypatch, name):
    monkeypatch.delattr(sequential, "search_interleavings")
    workload = WORKLOADS[name]
    options = "--object", workload.object, "--format", workload.format
    assert check(workload.generate(40), *options).exit_code == 0
    result = check(workload.generate(40, 1.0), *options)
    assert result.exit_code == 1
    assert "#39 " in result.output
    assert "supports only" not in result.output


def count_looks(monkeypatch):
    """Return a list, whose last number counts how often a search looks at an operation."""
    looks = []
    original = Precedence.list_edges_into

    def count(order, number):
        looks[-1] += 1
        return original(order, number)

    monkeypatch.setattr(Precedence, "list_edges_into", count)
    return looks


@pytest.mark.parametrize("has_few_sessions", [True, False])
@pytest.mark.parametrize("place", [0.0, 1.0])
def test_the_weaker_guarantees_take_linear_work(check, monkeypatch, has_few_sessions, place):
    looks = count_looks(monkeypatch)
    for size in (200, 800):
        looks.append(0)
        check(Workload("register", "json-lines", has_few_sessions).generate(size, place))
    assert 0 < looks[1] < 5 * looks[0]


def test_short_sessions_that_overlap_take_linear_work(check, monkeypatch):
    def generate(size):
        """Each read overlaps the next write and sees it. A session has four operations."""
        for n in range(size // 2):
            yield write_operation(n // 2, "read", 10 * n, 10 * n + 3, result=n)
            yield write_operation(n // 2, "write", 10 * n + 4, 10 * n + 19, arg=n + 1)
            yield write_operation(f"late {n}", "read", 10 * n + 11, 10 * n + 12, result=n)

    looks = count_looks(monkeypatch)
    for size in (200, 800):
        looks.append(0)
        assert check(generate(size), "--initial", "0", "-g", "causal_memory").exit_code == 0
    assert looks[1] < 5 * looks[0]


def test_a_sequence_is_found_among_many_sessions(tmp_path):
    path = tmp_path / "history.jsonl"
    path.write_text("\n".join(Workload("register", "json-lines", False).generate(400, 1.0)))
    assert isinstance(sequential.sequential(read_operations(path), register(), Budget()), Holds)


def test_the_report_says_that_sequential_was_not_checked(check):
    lines = list(Workload("queue", "json-lines", True).generate(6, 1.0))
    assert "not checked: sequential" in check(lines).output
    assert "sequential is violated" in check(lines, "-g", "sequential").output


@pytest.mark.parametrize(
    ("lines", "options"),
    [
        (
            [
                write_operation("a", "write", 1, 2, object=1, arg=5),
                write_operation("b", "read", 3, 4, object="1"),
            ],
            ["-g", "linearizable"],
        ),
        (
            [write_operation(7, "write", 1, 2, arg=5), write_operation("7", "read", 3, 4)],
            ["-g", "read_your_writes"],
        ),
        (
            list(
                write_calls((0, "write", "[1 5]", "[1 5]"), (1, "read", '["1" nil]', '["1" nil]'))
            ),
            ["-g", "linearizable", "--keyed"],
        ),
        (
            list(
                write_calls(
                    (0, "txn", "[[:w 1 5]]", "[[:w 1 5]]"),
                    ('"0"', "txn", '[[:r "1" nil]]', '[[:r "1" nil]]'),
                )
            ),
            ["-g", "serializable"],
        ),
    ],
    ids=["object", "session", "keyed", "transaction"],
)
def test_a_number_and_its_text_are_one_id(check, lines, options):
    assert check(lines, *options).exit_code == 1


def test_a_padded_number_is_another_id(check):
    write = write_operation("a", "write", 1, 2, object=1, arg=5)
    assert check([write, write_operation("b", "read", 3, 4, object="01")]).exit_code == 0


@pytest.mark.parametrize(
    ("invoked", "code", "says"),
    [
        ("2027-01-04T09:00:02Z", 1, "stale read"),
        ("2027-01-04T10:00:00.5+01:00", 0, "holds"),
        (1_799_053_202, 2, "write all times as numbers, or all as dates"),
        ("09:00:02", 2, "has no year"),
        ("soon", 2, "cannot read the timestamp"),
    ],
)
def test_operations_may_have_dates(check, invoked, code, says):
    write = write_operation("a", "write", "2027-01-04T09:00:00Z", "2027-01-04T09:00:01Z", arg=5)
    result = check([write, write_operation("b", "read", invoked, "2027-01-04T09:00:03Z")])
    assert result.exit_code == code
    assert says in result.output


@pytest.mark.parametrize(
    ("reads", "options", "code", "says"),
    [
        (2, [], 0, "holds"),
        (2, ["--initial", "100"], 1, "opened with a total of 100"),
        (2, ["--initial", "{0 100, 1 0}", "-g", "nonnegative"], 1, "opened with a total of 100"),
        (1, ["--initial", "95"], 0, "holds"),
        (1, [], 3, "only one read"),
        (2, ["--initial", "nil"], 2, "neither a total nor a map"),
    ],
)
def test_a_bank_has_an_opening_total(check, reads, options, code, says):
    lines = write_calls(*[(0, "read", "nil", "{0 95, 1 0}")] * reads)
    result = check(lines, "-g", "constant_total", *options)
    assert result.exit_code == code
    assert says in result.output


def test_a_quoted_vote_is_called_a_text(check):
    result = check(['{"session": "a", "f": "vote", "arg": "true"}'])
    assert "but has the text `true`" in result.output
