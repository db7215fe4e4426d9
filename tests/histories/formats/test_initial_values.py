"""`dsmc history check --initial` on transactions, in every format that records them."""

import json
import shlex

import pytest

from dsmc.histories.guarantees import KNOWN
from tests.support.history_files import FORMATS, encode_dbcop, format_text, write_cobra

#: Each transaction has its own session. `r1=7` reads 7 from key 1, and `w1=7` writes it.
SERIAL = "r1=7 w1=1; r1=1 r2=7"
ANOMALIES = {
    "lost_update": "r1=7 w1=1; r1=7 w1=2",
    "write_skew": "r1=7 w2=1; r2=7 w1=1",
    "read_skew": "r1=7 r2=1; w1=1 w2=1",
    "non_repeatable_read": "r1=7 r1=1; w1=1",
    "long_fork": "w1=1; w2=1; r1=1 r2=7; r1=7 r2=1",
}


def parse(text):
    return [
        [(word[0], int(word[1]), json.loads(word[3:])) for word in part.split()]
        for part in text.split(";")
    ]


@pytest.fixture
def check(run_dsmc, tmp_path):
    """Record transactions and check them. `outcomes` has those that did not commit, by number."""

    def run(text, *options, form="edn", outcomes=None):
        path, transactions = tmp_path / f"h{len(list(tmp_path.iterdir()))}", parse(text)
        if form == "cobra":
            write_cobra(path, transactions)
        elif form == "dbcop":
            path.write_bytes(encode_dbcop(transactions))
        else:
            path.write_text(format_text(form, transactions, outcomes or {}))
        arguments = ["history", "check", str(path), "--format", form, *options]
        return run_dsmc(*arguments, catch_exceptions=False)

    return run


@pytest.mark.parametrize("form", FORMATS)
def test_only_the_stated_value_needs_no_write(check, form):
    assert check(SERIAL, "-g", "serializable", "--initial", "7", form=form).exit_code == 0
    result = check(SERIAL, "-g", "serializable", "--initial", "8", form=form)
    assert result.exit_code == 1
    assert "read 7 from key 1, which no transaction had written" in result.output


@pytest.mark.parametrize("form", FORMATS)
@pytest.mark.parametrize("anomaly", ANOMALIES)
def test_an_anomaly_with_the_initial_value_is_found(check, form, anomaly):
    options = ("-g", anomaly, "-g", "serializable", "--initial", "7")
    result = check(ANOMALIES[anomaly], *options, form=form)
    assert f"no_{anomaly} is violated" in result.output
    assert "serializable is violated" in result.output
    assert "garbage" not in result.output


def test_every_level_and_anomaly_takes_it(check):
    names = [one.name.removeprefix("no_") for one in KNOWN if one.of_transactions]
    options = ["-o", "rw-register", *(f"--guarantee={name}" for name in names)]
    assert "garbage read" in check("r1=0 w1=1; r1=1 r2=0", *options).output
    options.remove("--guarantee=phantom")  # without a predicate read, it is vacuous
    assert check("r1=0 w1=1; r1=1 r2=0", *options, "--initial", "0").exit_code == 0


@pytest.mark.parametrize("form", ["polysi-text", "dbcop"])
def test_it_replaces_the_initial_value_of_a_format(check, form):
    assert check("r1=0", "-g", "serializable", form=form).exit_code == 0
    assert "garbage read" in check("r1=0", "-g", "serializable", "--initial", "7", form=form).output


@pytest.mark.parametrize(
    ("text", "initial", "says"),
    [
        ("r1=null", "0", "T1 read nil from key 1, which no transaction had written"),
        ("w1=null; r1=null", "0", "holds"),
        ('w1="nil"; r1=null', "0", "garbage read"),
        ("r1=null", "nil", "holds"),
        ("r1=false", "0", "garbage read"),
        ("r1=false", "false", "holds"),
        ('r1=""', '""', "holds"),
        ("w1=1 r1=0", "0", "T1 read 0 from key 1 after writing 1 to it"),
        ("w1=1; r1=0", "0", "T2 read 0 from key 1, which T1 overwrote"),
        ("r1=0 w1=1; r1=1 w1=0; r1=0", "0", "holds"),
    ],
)
def test_values(check, text, initial, says):
    assert says in check(text, "-g", "strict_serializable", "--initial", initial).output


@pytest.mark.parametrize(
    ("form", "outcome", "options"),
    [
        ("edn", "fail", ["--initial", "0"]),
        ("edn", "info", ["--initial", "0"]),
        ("polysi-text", "fail", []),
    ],
)
def test_an_uncommitted_write_of_the_initial_value_makes_no_dirty_read(
    check, form, outcome, options
):
    options = ["-g", "serializable", "-g", "dirty_read", *options]
    assert check("w1=0; r1=0", *options, form=form, outcomes={0: outcome}).exit_code == 0
    assert check("w1=1; r1=1", *options, form=form, outcomes={0: "fail"}).exit_code == 1


def test_all_guarantees_are_isolation_levels_unless_the_history_can_be_operations(check):
    levels = "strongest that hold: strict_serializable"
    assert levels in check(SERIAL, "--initial", "7", "-o", "rw-register").output
    assert "\n  serializable " in check(SERIAL, "--initial", "7", form="awdit").output
    output = check(SERIAL, "--initial", "7").output
    assert "strongest that hold: linearizable" in output
    assert "add --object rw-register" in output
    undecided = check(ANOMALIES["write_skew"], "--initial", "7", "-g", "causal")
    assert "add --object rw-register" in undecided.output
    assert "rw-register" not in check(SERIAL, "--initial", "7", "-g", "linearizable").output


def test_pictures_show_the_initial_value(check, tmp_path):
    options = ("-g", "serializable", "--initial", "7", "--out", str(tmp_path / "out"))
    check(ANOMALIES["write_skew"], *options)
    pictures = [path.read_text(encoding="utf-8") for path in tmp_path.glob("out/*.[sd]??")]
    assert pictures
    assert all("r 1 → 7" in picture and "→ nil" not in picture for picture in pictures)


@pytest.mark.parametrize(
    ("text", "initial", "form", "says"),
    [
        (SERIAL, "[7", "edn", "is not a valid EDN value"),
        (SERIAL, "[7", "awdit", "is not a valid EDN value"),
        ("r1=[]", "0", "edn", "a list-append history cannot have the initial value 0"),
    ],
)
def test_a_bad_value_is_rejected(check, text, initial, form, says):
    result = check(text, "-g", "serializable", "--initial", initial, form=form)
    assert result.exit_code == 2
    assert "error[D713]" in result.stderr
    assert says in result.stderr


@pytest.mark.parametrize("initial", ["[]", "nil"])
def test_lists_start_empty(check, initial):
    assert "\n  serializable " in check("r1=[] r2=null", "--initial", initial).output


@pytest.mark.parametrize("form", FORMATS[:-1])  # Cobra's own rule accepts any initial value
def test_one_unwritten_value_is_suggested(check, form):
    assert "add --initial 7." in check(SERIAL, "-g", "serializable", form=form).output
    assert "--initial" not in check("r1=7; r2=8", "-g", "serializable", form=form).output
    given = check(SERIAL, "-g", "serializable", "--initial", "8", form=form)
    assert "add --initial" not in given.output


def read(value):
    return {"f": "read", "result": value}


@pytest.mark.parametrize(
    ("operations", "suggested"),
    [
        ([read(0), {"f": "write", "arg": 5}, read(5)], "0"),
        ([read(0), {"f": "write", "arg": 0}], "0"),
        ([{"f": "cas", "arg": [0, 1], "result": True}], "0"),
        ([read(10), {"f": "add", "arg": 1}, read(11)], "10"),
        ([read(False)], "false"),
        ([read("empty")], "empty"),
        ([read("nil")], '"nil"'),
        ([read("0")], '"0"'),
        ([{"f": "write", "arg": 5}, read(0)], None),
        ([{"f": "write", "arg": 5, "status": "fail"}, read(5)], None),
        ([read(None), read(0)], None),
        ([read(0), read(1)], None),
    ],
)
def test_the_value_before_the_first_update_is_suggested(run_dsmc, operations, suggested):
    lines = [
        json.dumps({"session": "a", "invoked": 2 * n, "returned": 2 * n + 1, **operation})
        for n, operation in enumerate(operations)
    ]

    def run(*options):
        arguments = ["history", "check", "-", "-g", "linearizable", *options]
        return run_dsmc(*arguments, input="\n".join(lines))

    result = run()
    assert result.exit_code == 1
    if suggested is None:
        assert "--initial" not in result.output
    else:
        assert f"add --initial {shlex.quote(suggested)}." in result.output
        assert run("--initial", suggested).exit_code == 0
