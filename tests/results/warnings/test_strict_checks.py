"""A run fails when a change weakens a design, and each failure names the line that accepts it."""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import dsmc
from dsmc.base.frozen import replace
from dsmc.checker.results import Result
from dsmc.checker.verdicts import build_results
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import states_limit
from tests.support.common import ROOT

DATA = ROOT / "tests/data/strict"
SEARCH = "dsmc.checker.readings.decide._Decider._search_alone"
COUNTER = """
var x: 0..3
action up when x < 3 { x += 1 }
invariant bounded { x <= 3 }
invariant small { x < 2 }
invariant tiny { x < 1 }
"""
#: With `ON`, all code runs.
ALL_KINDS_OF_CODE = """
import "std/queue.dsm"
use q: Queue<B, 0..1>
const ON = false
message Ask
message Answer
var lit: bool = ON
action dim when lit { lit := false }
role A {
  var x: 0..3 = if ON then 0 else 3
  timeout late when x == 0 { x := 1; q.publish(1) }
  action ask(n in 2..2) when x == 1 {
    x := n
    send Ask to B
    receive { Answer { x := 3 } timeout { x := 3 } }
  }
  action blocked { require x == 0; x := 3 }
}
role B {
  var y: 0..1
  on q.deliver(v) { y := v }
  on Ask when y == 0 { await y == 1; reply Answer }
  on Ask when y == 1 { reply Answer }
}
model off {}
"""
TORN = """
history tx: transactions<1..2, 0..1> = 0
role Store {
  stable rows: map<1..2, 0..1>
  on start { tx.begin; for k in 1..2 { tx.write(k, 1); rows[k] := 1 }; tx.commit }
}
guarantee acid(tx, Store.rows)
"""


@pytest.fixture(autouse=True)
def _copy_specs(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(DATA, tmp_path / "work"))


@pytest.fixture
def run(run_dsmc):
    def run(command):
        return run_dsmc(*command.split(), catch_exceptions=False)

    return run


def write(text, name="spec.dsm"):
    Path(name).write_text(text, encoding="utf-8")


def add_to_last_model(name, lines):
    before, _, after = Path(name).read_text(encoding="utf-8").rpartition("}")
    write("\n".join([before, *lines, "}" + after]), name)


def list_advice(output):
    return re.findall(r"to accept this, add `(.*?)`", output)


@pytest.mark.not_in_ci(
    but=["dead_handler-expect Order.SoldOut unused-test", "vacuous-expect replicated vacuous"]
)
@pytest.mark.parametrize("command", ["check", "test"])
@pytest.mark.parametrize(
    ("name", "line"),
    [
        ("free_refund", "expect all_or_compensated excuses exactly_once"),
        ("broken_chain", "expect all_or_compensated_at_rest violated"),
        ("dead_handler", "expect Order.SoldOut unused"),
        ("vacuous", "expect replicated vacuous"),
        ("vacuous_2", "expect fair_refusal vacuous"),
        ("silent_history", "expect fifo_order vacuous"),
        ("refund", "expect all_or_compensated excuses exactly_once"),
        ("double_release", "expect all_or_compensated excuses exactly_once"),
    ],
)
def test_a_weakness_fails_until_its_line_is_added(run, command, name, line):
    lenient_code = {"unused": 0, "vacuous": 3}.get(line.split()[-1], 1)
    assert run(f"{command} {name}.dsm --no-strict").exit_code == lenient_code
    strict = run(f"{command} {name}.dsm")
    has_dead_code = any(advice.endswith("unused") for advice in list_advice(strict.output))
    assert strict.exit_code == (1 if has_dead_code else lenient_code)
    assert line in list_advice(strict.output)

    add_to_last_model(f"{name}.dsm", list_advice(strict.output))
    assert run(f"{command} {name}.dsm --strict").exit_code == 0
    assert run(f"{command} {name}.dsm --no-strict").exit_code == 0


def test_a_spec_without_models_is_advised_one_model(run):
    write(Path("vacuous.dsm").read_text().partition("model")[0])
    (model,) = list_advice(run("check spec.dsm").output)
    write(Path("spec.dsm").read_text() + model)
    assert run("check spec.dsm").exit_code == 0


def test_a_violated_reading_is_shown_and_drawn(run):
    result = run("test free_refund.dsm --out out --markdown summary.md")
    assert "exactly_once violated in 2 steps" in result.output
    assert "sequenceDiagram" in Path("summary.md").read_text()
    picture = Path("out/usual/exactly_once.svg")
    assert picture.exists()

    add_to_last_model("free_refund.dsm", list_advice(result.output))
    assert "::warning" not in run("test free_refund.dsm --out out --github").output
    assert not picture.exists()


def test_an_accepted_excuse_hides_no_other(run):
    write("""
    history b: broadcast<1..2>
    role Peer[2] {
      on start {
        if self == Peer.1 { b.send(1); b.send(2) }
        either { b.deliver(1); b.deliver(2) } or { b.deliver(2) } or { b.deliver(1); b.deliver(1) }
      }
    }
    guarantee total_order(b)
    model m { expect total_order excuses no_duplication }
    """)
    advice = list_advice(run("test spec.dsm").output)
    assert advice == ["expect total_order excuses uniform_total_order"]


@pytest.mark.parametrize(("refunds", "code"), [(1, 0), (2, 1)])
def test_an_expected_violation_at_rest_hides_no_excuse(run, refunds, code):
    write(f"""
    history s: saga<1..2>
    role Flow {{
      on start {{
        s[self].begin; s[self].step(1)
        either {{ skip }} or {{ s[self].step(2); s[self].end }} or {{
          for n in 1..{refunds} {{ s[self].compensate(1) }}
          s[self].end
        }}
      }}
    }}
    guarantee all_or_compensated(s)
    model m {{ expect all_or_compensated holds; expect all_or_compensated_at_rest violated }}
    """)
    result = run("test spec.dsm")
    assert result.exit_code == code
    assert ("exactly_once violated" in run("test spec.dsm").output) == bool(code)
    add_to_last_model("spec.dsm", list_advice(result.output))
    assert run("test spec.dsm").exit_code == 0


def replace_search_of_readings(monkeypatch, search):
    # Otherwise the main search would decide the readings.
    monkeypatch.setattr("dsmc.checker.api.share_readings", lambda *_: None)
    monkeypatch.setattr(SEARCH, search)


def leave_readings_unknown(monkeypatch, reason):
    def give_up(_, readings):
        return [Result(stated.placeholder, Verdict.UNKNOWN, note=reason) for stated in readings]

    replace_search_of_readings(monkeypatch, give_up)


def test_a_line_accepts_a_reading_that_no_limit_can_decide(run, monkeypatch):
    leave_readings_unknown(monkeypatch, "it is not supported")
    result = run("test free_refund.dsm")
    assert result.exit_code == 3
    assert "raise the limit" not in result.output
    add_to_last_model("free_refund.dsm", list_advice(result.output))
    assert run("test free_refund.dsm").exit_code == 0


def test_no_higher_limit_is_advised_after_an_interrupt(run, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    replace_search_of_readings(monkeypatch, interrupt)
    output = run("check free_refund.dsm").output
    assert "raise the limit" not in output
    assert "check it again and let the search finish" in output


def test_an_undecided_reading_is_unknown(run, monkeypatch):
    leave_readings_unknown(monkeypatch, states_limit(5))
    result = run("test free_refund.dsm")
    assert result.exit_code == 3
    assert list_advice(result.output) == []
    assert "help: to decide this, raise the limit" in result.output


def test_a_reading_has_no_budget(run):
    assert "if that is acceptable" in run("check commit_forgets_prepare.dsm --threads 1").output


@pytest.mark.parametrize(
    ("lines", "code"),
    [("expect bounded holds", 1), ("expect states 4", 1), ("expect small violated", 0)],
)
def test_an_uncovered_violation_fails_a_model_that_expects_none(run, lines, code):
    both = "model both { expect small violated; expect tiny violated }"
    write(f"{COUNTER}{both}\nmodel m {{ {lines} }}")
    result = run("test spec.dsm")
    assert result.exit_code == code
    assert ("tiny is violated, and no `expect`" in result.output) == (code == 0)


def test_a_part_of_a_guarantee_must_hold_beside_an_expected_violation(run):
    add_to_last_model("broken_chain.dsm", ["expect unpaid violated"])
    write(Path("broken_chain.dsm").read_text() + "invariant unpaid { not Bank.paid }")
    advice = list_advice(run("test spec.dsm").output)
    assert advice == ["expect all_or_compensated_at_rest violated"]


def test_an_acceptance_alone_still_expects_everything_to_hold(run):
    write(f"{COUNTER}action idle when x > 3 {{ x := 0 }}\nmodel m {{ expect idle unused }}")
    assert run("test spec.dsm").exit_code == 1


@pytest.mark.parametrize(
    ("line", "code", "message"),
    [
        ("Order.SoldOut unused", 1, "found: it runs"),
        ("no_surplus vacuous", 1, "found: it holds non-vacuously"),
        ("no_surplus excuses stuck", 1, "found: it excuses no run"),
        ("Order.SoldOot unused", 2, "did you mean `Order.SoldOut`"),
        ("no_surpluss vacuous", 2, "D407"),
        ("no_surplus excuses", 2, "D406"),
        ("acid holds", 2, "D407"),
    ],
)
def test_a_needless_or_misspelt_line_is_reported(run, line, code, message):
    add_to_last_model("two_models.dsm", [f"expect {line}"])
    result = run("test two_models.dsm")
    assert result.exit_code == code
    assert message in result.output


@pytest.mark.parametrize(
    ("rest", "code"),
    [
        ("model m { expect acid holds }", 0),
        ("model m { faults { restart Store at most 1 }; expect acid holds }", 1),
        ("invariant empty { Store.rows[1] == 0 }\nmodel m { expect acid holds }", 1),
        ("model m { expect acid violated }", 2),
    ],
)
def test_expect_acid_holds_covers_all_four_letters(run, rest, code):
    write(TORN + rest)
    assert run("test spec.dsm").exit_code == code


def test_all_kinds_of_code_are_dead_unless_one_model_runs_them(run):
    write(ALL_KINDS_OF_CODE)
    advice = list_advice(run("test spec.dsm").output)
    names = "dim A.late A.ask A.Answer A.receive_timeout A.blocked B.q.deliver B.Ask B.Ask_2"
    assert advice == [f"expect {name} unused" for name in names.split()]
    add_to_last_model("spec.dsm", advice)
    assert run("test spec.dsm").exit_code == 0

    write(ALL_KINDS_OF_CODE + "model lively { const ON = true }")
    assert run("test spec.dsm").exit_code == 0


@pytest.mark.parametrize(("stock", "code"), [(0, 0), (1, 3)])
def test_a_search_settles_the_vacuity_that_a_proof_left_open(run, stock, code, monkeypatch):
    def leave_open(*arguments):
        results = build_results(*arguments)
        return tuple(
            replace(result, vacuity=None, vacuity_doubt="open")
            if result.name == "fair_refusal"
            else result
            for result in results
        )

    monkeypatch.setattr("dsmc.checker.strategies.explicit.build_results", leave_open)
    unused = "SoldOut" if stock else "Reserved"
    add_to_last_model("vacuous_2.dsm", [f"const STOCK = {stock}", f"expect Order.{unused} unused"])
    result = run("test vacuous_2.dsm")
    assert result.exit_code == code
    assert "that is unknown" not in result.output


@pytest.mark.parametrize(
    ("guard", "setting", "code"),
    [("x == 2", "BUG = true", 1), ("BUG and x == 2", "BUG = true", 0), ("x == 2", "N = 2", 0)],
)
def test_a_bug_model_counts_only_for_the_code_that_it_switches_on(run, guard, setting, code):
    write(f"""
    const BUG = false
    const N = 1
    var x: 0..2
    action up when x < 2 and (BUG or x < N) {{ x += 1 }}
    action reset when {guard} {{ x := 0 }}
    invariant small {{ x < 2 }}
    model real {{}}
    model broken {{ const {setting}; expect small violated }}
    """)
    result = run("test spec.dsm")
    assert result.exit_code == code
    add_to_last_model("spec.dsm", list_advice(result.output))
    assert run("test spec.dsm").exit_code == 0


@pytest.mark.parametrize("network", ["", "network fifo", "faults { duplicate at most 1 }"])
@pytest.mark.parametrize(("condition", "code"), [("BUG", 0), ("busy", 1)])
def test_a_handler_may_serve_a_message_that_only_the_bug_sends(run, network, condition, code):
    write(f"""
    const BUG = false
    message Ping
    message Refusal
    role Client {{
      var is_refused: bool = false
      on start {{ send Ping to Server }}
      on Refusal {{ is_refused := true }}
    }}
    role Server {{
      var busy: bool = BUG
      on Ping {{ if {condition} {{ reply Refusal }}; busy := false }}
    }}
    {network}
    invariant served {{ not Client.is_refused }}
    model real {{}}
    model broken {{ const BUG = true; expect served violated }}
    """)
    result = run("test spec.dsm")
    assert result.exit_code == code
    assert ("only in models that switch a bug on" in result.output) == bool(code)


@pytest.mark.parametrize("network", ["", "network fifo"])
@pytest.mark.parametrize(
    ("hook", "fault", "code"),
    [
        ("on restart { send Refusal to Client }", "restart", 1),
        ("on restart { if BUG { send Refusal to Client } }", "restart", 0),
        ("", "byzantine", 1),
    ],
)
def test_only_constants_excuse_a_message_that_needs_a_fault(run, network, hook, fault, code):
    write(f"""
    const BUG = false
    message Ping
    message Refusal
    role Client {{
      var is_refused: bool = false
      on start {{ send Ping to Server }}
      on Refusal {{ is_refused := true }}
    }}
    role Server {{
      on Ping {{ skip }}
      {hook}
    }}
    {network}
    invariant served {{ not Client.is_refused }}
    model real {{}}
    model broken {{ const BUG = true; faults {{ {fault} Server at most 1 }}; expect served violated }}
    """)
    result = run("test spec.dsm")
    assert result.exit_code == code
    assert ("only in models that switch a bug on" in result.output) == bool(code)


def test_handlers_may_serve_a_conversation_that_only_the_bug_begins(run):
    write("""
    const BUG = false
    message Ping
    message Refusal
    message Why
    message Reason
    role Client {
      var is_refused: bool = false
      on start { send Ping to Server }
      on Refusal { reply Why }
      on Reason { is_refused := true }
    }
    role Server {
      on Ping { if BUG { reply Refusal } }
      on Why { reply Reason }
    }
    invariant served { not Client.is_refused }
    model real {}
    model broken { const BUG = true; expect served violated }
    """)
    assert run("test spec.dsm").exit_code == 0


def test_a_needless_line_fails_in_a_bug_model_too(run):
    write(f"""{COUNTER}
    const BUG = false
    model real {{ expect small violated }}
    model broken {{ const BUG = true; expect small violated; expect up unused }}
    """)
    for _ in ("cold", "cached"):
        result = run("test spec.dsm")
        assert result.exit_code == 1
        assert "expected: up unused; found: it runs" in result.output


def test_a_limit_does_not_let_a_bug_model_keep_code_alive(run):
    write("""
    const BUG = false
    var x: 0..300
    var broken: bool = BUG
    action up when x < 300 { x += 1 }
    action toggle when x == 300 { broken := BUG }
    action repair when broken { broken := false }
    reachable moves { x == 1 }
    invariant whole { not broken }
    model real { expect whole unknown; expect toggle unused }
    model bug { const BUG = true; expect whole violated }
    """)
    result = run("test spec.dsm --max-states 50 --no-reductions")
    assert result.exit_code == 3, result.output
    assert "expected: repair (spec.dsm:7) runs; found: that is unknown" in result.output
    assert list_advice(result.output) == []
    assert "help: to decide this, raise the limit" in result.output


def test_code_beyond_the_random_walks_is_found_by_a_search(run):
    write("""
    var x: 0..300
    action up when x < 300 { x += 1 }
    action reset when x == 300 { x := 0 }
    invariant zero { x == 0 }
    model m { expect zero violated }
    """)
    assert run("test spec.dsm").exit_code == 0
    limited = run("test spec.dsm --max-states 50")
    assert limited.exit_code == 3
    assert "expected: reset (spec.dsm:4) runs; found: that is unknown" in limited.output
    assert list_advice(limited.output) == []
    assert list_advice(run("test spec.dsm --max-states 50").output) == []  # from the cache


@pytest.mark.parametrize("command", ["check", "test"])
def test_the_models_of_a_spec_may_be_in_several_files(run, command):
    write('model empty of "vacuous_2.dsm" { const STOCK = 0 }')
    assert run(f"{command} spec.dsm vacuous_2.dsm").exit_code == 0
    assert run(f"{command} two_models.dsm").exit_code == 0


@pytest.mark.parametrize(
    "command",
    [
        "test -k stocked",
        "test -m empty",
        "check -m empty",
        "check -D STOCK=1",
        "check -p no_surplus",
        "check --no-strict",
        "test --no-strict",
    ],
)
def test_a_run_that_cannot_judge_names_the_code_that_never_ran(run, command):
    result = run(f"{command} dead_handler.dsm")
    assert result.exit_code == 0
    assert result.output.count("never ran: ") == 1
    assert "Order.SoldOut (dead_handler.dsm:11)" in result.output


def test_the_note_names_every_kind_of_code(run):
    write(ALL_KINDS_OF_CODE)
    lines = list_advice(run("check spec.dsm").output)
    (note,) = json.loads(run("check spec.dsm -D ON=false --json").stdout)[0]["caveats"][:1]
    assert len(lines) == 9
    assert [
        f"expect {name} unused" for name in re.findall(r"(\S+) \(spec", note["message"])
    ] == lines


def test_the_note_names_code_that_a_limit_leaves_undecided(run):
    write("""
    const N = 1
    var x: 0..300
    action up when x < 300 { x += 1 }
    action reset when x == 300 { x := 0 }
    reachable moves { x == N }
    """)
    result = run("check spec.dsm -D N=2 --max-states 50 -p moves")
    assert result.exit_code == 0
    assert "not seen to run before the search stopped" in result.output
    assert "reset (spec.dsm:5)" in result.output


def test_a_counterexample_alone_gets_no_note(run):
    write("""
    var x: 0..3
    action up when x < 2 { x += 1 }
    action idle when x == 3 { x := 0 }
    invariant small { x < 2 }
    model m { expect small violated }
    """)
    result = run("check spec.dsm --no-strict")
    assert (result.exit_code, "never ran" in result.output) == (0, False)


@pytest.mark.parametrize("command", ["check", "test"])
def test_a_run_that_a_violation_ends_is_not_called_partial(run, command):
    write(f"{COUNTER}action idle when x > 3 {{ x := 0 }}\nmodel m {{ expect all hold }}")
    result = run(f"{command} spec.dsm")
    assert result.exit_code == 1
    assert "never ran" not in result.output
    assert "expect idle unused" not in list_advice(result.output)


@pytest.mark.parametrize("command", ["check", "test"])
def test_naming_only_some_model_files_is_a_partial_run(run, command):
    write('model empty of "vacuous_2.dsm" { const STOCK = 0 }')
    result = run(f"{command} vacuous_2.dsm")
    assert result.exit_code == 0
    assert "not judged: whether fair_refusal" in result.output
    assert "spec.dsm::empty" in result.output


@pytest.mark.parametrize("folder", ["", "shop/"])
def test_a_spec_whose_models_are_in_the_usual_folder_is_not_judged_alone(run, folder):
    Path(f"specs/{folder}").mkdir(parents=True)
    Path(f"models/{folder}").mkdir(parents=True)
    spec = f"specs/{folder}lamp.dsm"
    write(ALL_KINDS_OF_CODE.replace("model off {}", ""), spec)
    assert run(f"check {spec}").exit_code == 1

    root = "../../" if folder else "../"
    write(f'model on_at_start of "{root}{spec}" {{ const ON = true }}', f"models/{folder}lamp.dsm")
    result = run(f"check {spec}")
    assert (result.exit_code, "never ran: dim" in result.output) == (0, True)


@pytest.mark.parametrize(
    "text",
    [
        'import "dead_handler.dsm"',
        'import "dead_handler.dsm"; invariant other { true }; model m {}',
        'model m of "dead_handler.dsm" { const }',
        'model m of "shop.dsm" {} # unlike dead_handler.dsm',
    ],
)
def test_a_neighbour_without_a_model_of_the_spec_changes_nothing(run, text):
    write(text)
    assert run("test dead_handler.dsm").exit_code == 1


@pytest.mark.parametrize(
    ("command", "code"), [("check", 3), ("prove", 3), ("check -p calm", 3), ("check -m a", 0)]
)
def test_a_property_that_is_vacuous_in_every_model_is_unknown(run, command, code):
    text = "var x: 0..2\naction up when x < 1 { x += 1 }\ninvariant calm { x == 2 implies x < 1 }\n"
    write(text + ("model a {}\nmodel b {}" if "-m" in command else ""), "calm.dsm")
    assert run(f"{command} calm.dsm").exit_code == code
    unmet = dsmc.check(dsmc.load("calm.dsm")[0]).unmet_expectations
    assert [failure.unknown for failure in unmet] == ([True] if code else [])


def test_python_does_not_judge_some_models_of_a_file():
    (report,) = dsmc.check_strictly(dsmc.load("dead_handler.dsm")[:1])
    assert not report.unmet_expectations
    assert "never ran: Order.SoldOut" in str(report)


def test_python_is_strict_by_default():
    (job,) = dsmc.load("vacuous.dsm")
    assert any(unmet.accepted_by.endswith("unused") for unmet in dsmc.check(job).unmet_expectations)
    lenient = dsmc.check(job, dsmc.Options(fail_on_caveats=False))
    assert [unmet.accepted_by for unmet in lenient.unmet_expectations] == [
        "expect replicated vacuous"
    ]
    assert lenient.unused_handlers


@pytest.mark.parametrize(
    "overrides", [dsmc.Overrides(constants=("ON=false",)), dsmc.Overrides(faults="")]
)
def test_python_does_not_judge_with_other_constants_or_faults(overrides):
    write(ALL_KINDS_OF_CODE)
    report = dsmc.check(*dsmc.load("spec.dsm", overrides))
    assert not report.unmet_expectations
    assert "never ran: " in str(report)


def test_a_selection_judges_the_specs_whose_models_all_run(run):
    assert run("test dead_handler.dsm two_models.dsm -k dead_handler").exit_code == 1


def test_a_failure_of_the_whole_suite_reaches_each_format(run):
    result = run("test dead_handler.dsm --json --junit j --sarif s --markdown m")
    first, last = json.loads(result.stdout)
    assert (first["as_expected"], last["as_expected"]) == (True, False)
    assert last["surprises"][0]["accepted_by"] == "expect Order.SoldOut unused"
    for name in "jsm":
        assert "Order.SoldOut unused" in Path(name).read_text()


@pytest.mark.parametrize("name", ["dead_handler", "free_refund", "vacuous", "two_models"])
def test_python_agrees_with_the_command(run, name):
    reports = dsmc.check_strictly(dsmc.load(f"{name}.dsm"))
    lines = [unmet.accepted_by for report in reports for unmet in report.unmet_expectations]
    assert lines == list_advice(run(f"test {name}.dsm").output)


@pytest.mark.not_in_ci("no-strict", "jobs 2")
@pytest.mark.parametrize(
    ("arguments", "code", "text"),
    [
        ("pytest dead_handler.dsm --dsmc-no-strict", 0, "never ran: Order.SoldOut"),
        ("pytest dead_handler.dsm -n 2", 1, "expect Order.SoldOut unused"),
        ("pytest dead_handler.dsm::empty", 0, "never ran: Order.Reserved"),
        ("pytest dead_handler.dsm free_refund.dsm two_models.dsm", 1, "2 failed, 3 passed"),
        ("dsmc test dead_handler.dsm vacuous.dsm --jobs 2", 1, "2 not as expected"),
    ],
)  # fmt: skip
def test_other_processes_agree(arguments, code, text):
    command = [sys.executable, "-m", *arguments.split()]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == code
    assert text in done.stdout


def test_the_starter_passes(run):
    assert "dsmc check locks.dsm" in run("new locks").output
    assert run("test locks.dsm").exit_code == 0


GUIDE_MODELS = sorted(path.name for path in ROOT.glob("models/guide/*.dsm"))


@pytest.mark.not_in_ci(
    "atomic_commit.dsm",
    "fenced_lock.dsm",
    "order_saga.dsm",
    "outbox.dsm",
    "sharded_transfer.dsm",
    "trip_saga.dsm",
)
@pytest.mark.parametrize("name", GUIDE_MODELS)
def test_the_models_of_the_guide_pass(run, name, monkeypatch):
    monkeypatch.chdir(ROOT)
    result = run(f"test models/guide/{name}")
    assert result.exit_code == 0, result.output


CHANGES = sorted(path.stem for path in DATA.glob("checkout/changes/*"))


@pytest.mark.not_in_ci(but=["harmless_counter"])
@pytest.mark.skipif(not shutil.which("git"), reason="git applies the changes")
@pytest.mark.parametrize("name", CHANGES)
def test_only_harmless_changes_to_a_checkout_design_pass(run, name):
    """The changes are model-labelled."""
    subprocess.run(["git", "apply", f"changes/{name}.patch"], cwd="checkout", check=True)
    result = run("test checkout/models")
    assert result.exit_code in ((0,) if name.startswith("harmless") else (1, 3))
