"""`expect cap` pins the class, and `available` warns where its verdict says nothing about it."""

import json

import pytest

from dsmc import Mistakes, Options, Overrides, load
from dsmc.analyses.cap import cap
from dsmc.analyses.mutation import Fate, mutate
from dsmc.checker.api import check
from tests.support.common import ROOT

STORE = (ROOT / "tests/data/laws/availability/any_replica.dsm").read_text()
#: The lines that give the store each class. A client that gives up does so without a partition too.
DESIGNS = {
    "AP": "",
    "CP": "const ACKS = 2",
    "neither": "const GIVES_UP = true; expect available violated",
}
#: The greeting always comes in time, unless a partition holds it up. Only then does the node read.
READS_WHEN_CUT_OFF = """
history x: register<0..1> = 0
network unordered delay at most 1
message Hello
role A {
  punctual process { receive { Hello { } timeout after 3 { begin x.read; end x.read -> 0 } } }
}
role B { start { send Hello to A } }
guarantee linearizable(x)
servers A, B
"""
#: Only a partition lets the greeting come late. Time then stops before the wrong read.
STOPS_WHEN_CUT_OFF = """
history x: register<0..1> = 0
network unordered delay at most 1
message Hello
role A { start { send Hello to B } }
role B {
  var gap: 0..1 = 1
  var is_late: bool = false
  punctual process {
    begin x.read; end x.read -> 0
    receive { Hello { } timeout after 3 { is_late := true; gap := 0 } }
  }
  %s
  punctual process { await is_late; sleep 2; begin x.read; end x.read -> 1 }
}
guarantee linearizable(x)
servers A, B
"""
#: It takes a restart and a partition to block the read. The counter keeps a limited search from ending.
BLOCKS_AFTER_A_RESTART = """
history x: register<0..1> = 0
message Ask
message Answer
role A {
  on Ask { reply Answer }
  process { begin x.write(1); end x.write }
}
role B {
  stable has_restarted: bool = false
  stable count: 0..3000 = 0
  on restart { has_restarted := true }
  action tick when has_restarted and count < 3000 { count := count + 1 }
  process {
    begin x.read
    if has_restarted { send Ask to A; receive { Answer { } } }
    end x.read -> 0
  }
}
faults { restart B at most 1 }
"""


def write_model(design, expected):
    return f"{STORE}model m {{\n  {DESIGNS[design]}\n  expect cap {expected}\n}}\n"


@pytest.mark.not_in_ci("AP", "neither")
@pytest.mark.parametrize("design", DESIGNS)
def test_the_right_class_is_met(spec, design):
    report = check(*load(spec(write_model(design, design))))
    assert not report.surprises
    assert not report.warnings
    assert f"the CAP class is {design}, as expected" in report.notes


def test_the_class_needs_no_check_without_a_partition(spec):
    report = check(*load(spec(write_model("CP", "CP"))))
    assert [entry.prepared for entry in report.attempts if entry.reason == "cap"] == ["2 checks"]


@pytest.mark.parametrize(
    ("code", "name"),
    [
        ("punctual process { loop { sleep gap } }", "time_passes"),
        ("deadline retry when is_late { gap := 1 - gap }", "deadline_retry"),
    ],
    ids=["loop", "deadline"],
)
def test_there_is_no_class_if_a_partition_stops_time(spec, code, name):
    report = check(*load(spec(STOPS_WHEN_CUT_OFF % code + "model m { expect cap both }")))
    assert report.surprises[-1].found == f"unknown (linearizable: {name} is violated)"


def test_a_limit_does_not_leave_the_other_faults_out_of_the_class(spec):
    model = "model m { explore at most 400 states; expect cap AP }"
    report = check(*load(spec(BLOCKS_AFTER_A_RESTART + model)))
    assert report.surprises[-1].found.startswith("unknown (available: ")


def test_a_guarantee_that_only_a_partition_exercises_is_vacuous_without_one(spec):
    (job,) = load(spec(READS_WHEN_CUT_OFF))
    row = next(row for row in cap(job, Options()).rows if row.name == "linearizable")
    assert (row.without.word, row.during.word) == ("holds", "holds")
    assert row.without.vacuity.whole
    assert row.during.vacuity is None


@pytest.mark.not_in_ci(but=["CP-AP"])
@pytest.mark.parametrize(
    ("design", "expected", "violated", "not_violated"),
    [
        ("AP", "CP", ["linearizable"], ["available"]),
        ("AP", "neither", [], ["available"]),
        ("CP", "AP", ["available"], ["linearizable"]),
        ("CP", "both", ["available"], []),
        ("neither", "both", ["linearizable", "available"], []),
    ],
)
def test_a_wrong_class_is_explained(spec, design, expected, violated, not_violated):
    (unmet,) = check(*load(spec(write_model(design, expected)))).surprises
    assert (unmet.expected, unmet.unknown) == (f"cap {expected}", False)
    assert unmet.found.startswith(f"{design}, because")
    assert [result.trace.name for result in unmet.counterexamples] == violated
    for name in ("linearizable", "available"):
        assert (f"no run violates {name}" in unmet.found) == (name in not_violated)


@pytest.mark.not_in_ci("cap", "test")
@pytest.mark.parametrize("command", ["check", "test", "cap"])
def test_a_command_fails_and_shows_the_run(run_dsmc, spec, tmp_path, command):
    path = str(spec(write_model("CP", "AP")))
    result = run_dsmc(command, path, "--out", tmp_path / "out")
    assert result.exit_code == 1
    assert "expected: cap AP; found: CP" in result.output
    assert "is never answered during the partition" in result.output
    assert list(tmp_path.glob("out/*/available.svg"))


def test_json_has_the_run(run_dsmc, spec):
    result = run_dsmc("check", spec(write_model("CP", "AP")), "--json", "--no-strict")
    (unmet,) = json.loads(result.stdout)[0]["surprises"]
    assert unmet["counterexamples"][0]["trace"]["steps"]


def test_a_design_without_a_class_fails(spec):
    text = write_model("AP", "AP").replace("end reg.read -> v", "skip")
    *_, unmet = check(*load(spec(text))).surprises
    assert not unmet.unknown
    assert unmet.found.startswith("no class, because linearizable holds")


def test_a_selection_of_properties_leaves_the_class_out(spec):
    report = check(*load(spec(write_model("CP", "AP"))), Options(properties=("available",)))
    assert not report.surprises
    assert any(note.startswith("not used: `expect cap AP`") for note in report.notes)
    assert not report.warnings


@pytest.mark.parametrize(
    ("words", "code"), [("CA", "D406"), ("ap", "D406"), ("", "D406"), ("AP; expect cap CP", "D202")]
)
def test_a_malformed_line_is_an_error(spec, words, code):
    with pytest.raises(Mistakes, match=code):
        load(spec(write_model("AP", words)))


def test_a_property_may_be_called_cap(spec):
    text = "var b: bool\ninvariant cap { b }\nmodel m { expect cap violated }"
    assert not check(*load(spec(text))).surprises


@pytest.mark.not_in_ci("1-partition at most 1", "2-None", "partition servers at most 1")
@pytest.mark.parametrize(
    ("acks", "faults", "word", "codes"),
    [
        (2, None, "holds", ["D861"]),
        (2, "partition servers at most 0", "holds", []),
        (1, "partition at most 1", "violated", ["D862"]),
        (1, "partition asymmetric {Replica.1, Replica.2} | {Client}", "violated", ["D862"]),
        (1, "partition servers at most 1", "holds", []),
        (2, "partition servers at most 1", "violated", []),
        (2, "lose at most 1", "violated", []),
    ],
)
def test_the_warnings_of_available(spec, acks, faults, word, codes):
    report = check(*load(spec(STORE), Overrides((f"ACKS={acks}",), faults=faults)))
    assert report.result("available").word == word
    assert [warning.code for warning in report.warnings] == codes


@pytest.mark.parametrize("is_in_another_file", [False, True])
@pytest.mark.parametrize(
    ("line", "codes"),
    [
        ("faults { partition servers at most 1 }", []),
        ("faults { flap at most 1 }", []),
        ("expect cap CP", []),
        ("faults { lose at most 1 }", ["D861"]),
    ],
)
def test_one_model_with_a_partition_suffices(spec, line, codes, is_in_another_file):
    text = f"{STORE}\nmodel baseline {{ expect all hold }}\n"
    if is_in_another_file:
        spec(f'model other of "store.dsm" {{ {line} }}', "other.dsm")
    else:
        text += f"model other {{ {line} }}"
    baseline, *_ = load(spec(text, "store.dsm"))
    assert [warning.code for warning in check(baseline).warnings] == codes


@pytest.mark.parametrize(
    ("faults", "code"), [(None, "D861"), ("partition servers at most 1", "D862")]
)
def test_no_partition_leaves_a_client_its_only_server(spec, faults, code):
    text = """message Get
message Got
history h: register<0..1> = 0
role Site { on Get { reply Got } }
role User { on start { begin h.read; send Get to Site }; on Got { end h.read -> 0 } }
guarantee available(h)"""
    (warning,) = check(*load(spec(text), Overrides(faults=faults))).warnings
    assert warning.code == code
    assert "only one server" in warning.help


@pytest.mark.not_in_ci("test")
@pytest.mark.parametrize("command", ["check", "test"])
def test_the_run_is_removed_once_the_class_is_met(run_dsmc, spec, tmp_path, command):
    def list_files_after(design, *options):
        path = spec(write_model(design, "AP"))
        run_dsmc(command, path, "--out", tmp_path / "out", *options)
        return {file.name for file in (tmp_path / "out/m-cap").iterdir()}

    assert "available.svg" in list_files_after("CP")
    (tmp_path / "out/m-cap/notes.txt").write_text("my own file")
    assert "available.svg" in list_files_after("AP", "--max-states", "2")
    assert list_files_after("AP") == {"notes.txt"}


def test_a_mutant_of_another_class_is_killed(spec):
    text = """history reg: register<bool>
        message Get
        message Got
        role Server { on Get { reply Got } }
        role Client {
          on start { begin reg.read; send Get to Server }
          on Got { end reg.read -> false }
        }
        model m { expect cap CP }"""
    found = mutate(load(spec(text)), Options(threads=1))
    killed = [mutant for mutant in found.mutants if mutant.fate is Fate.KILLED]
    assert any(mutant.note.startswith("expected: cap CP") for mutant in killed)
    assert not found.scopes["m"].unused


def test_the_report_says_what_the_class_leaves_out(spec):
    text = """
    history b: broadcast<1..1>
    network unordered delay at most 1
    message M
    role A { start { b.send(1); send M to B } }
    role B { punctual process { receive { M { b.deliver(1) } timeout after 3 { assert false } } } }
    guarantee exactly_once(b)
    model m { expect cap CP }
    """
    report = check(*load(spec(text)))
    assert not report.surprises
    notes = "\n".join(map(str, report.notes))
    assert "senders do not deliver their own messages in b" in notes
    assert 'assert_line_6 is violated with --faults "partition at most 1' in notes


@pytest.mark.parametrize(("command", "code"), [("check", 2), ("cap", 0)])
def test_only_cap_supplies_a_missing_partition(run_dsmc, spec, command, code):
    result = run_dsmc(command, spec(STORE), "--threads", "1")
    assert result.exit_code == code
    assert ("error[D861]" in result.output) == bool(code)
