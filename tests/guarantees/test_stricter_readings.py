"""A stricter reading is an ordinary property, with a row of its own if it does not hold."""

import json
import re

import pytest

from dsmc import Mistakes
from dsmc.checker.api import Options, check, load
from dsmc.checker.cache.store import Cache, Store
from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import write_guarantee
from dsmc.frontend.readings import find_readings
from dsmc.reports.basis import get_basis
from dsmc.reports.commands.check import build_check_document
from dsmc.reports.html import render_section
from tests.support.specs.transactions import UNDECIDED_VOTER

CLAUSE = "Shard voted yes and never decides"
WAIVER = "guarantee atomicity(k) excuses no_blocking"
SEARCH = "dsmc.checker.readings.decide._Decider._check_guarantee"
#: Each replica delivers another command, so `total_order` is vacuous.
SPLIT = """history b: broadcast<1..2>
role Replica[2] { on start { b.send(self.index + 1); b.deliver(self.index + 1) } }
guarantee total_order(b)
"""
#: With `COPIES` at 1, the reader delivers a post twice.
FEED = """const COPIES: 0..1 = 1
history b: broadcast<1..2>
message Post(n: 1..2)
network fifo
role Author { start { b.send(1); send Post(1) to Reader; b.send(2); send Post(2) to Reader } }
role Reader { on Post(n) { b.deliver(n) } }
faults { duplicate at most COPIES }
guarantee fifo_order(b)
"""
#: A crash leaves the first write behind. That is a whole transaction only if some run commits it alone.
TRANSFER = """const MAY_STOP = false
history tx: transactions<1..2, 0..1> = 0
var rows: map<1..2, 0..1>
role Client {
  process {
    tx.begin
    atomic { rows[1] := 1; tx.write(1, 1) }
    either { require MAY_STOP } or { atomic { rows[2] := 1; tx.write(2, 1) } }
    tx.commit
  }
}
faults { crash Client at most 1 }
guarantee atomicity(tx, rows)
model may_stop_early { const MAY_STOP = true }
model must_finish { }
"""


@pytest.fixture
def run(spec):
    return lambda text, **options: check(load(spec(text))[0], **options)


def list_rows(report):
    return [(result.name, result.word) for result in report.results]


def test_the_guarantee_keeps_its_verdict_and_the_check_fails(run_dsmc, spec):
    done = run_dsmc("check", spec(UNDECIDED_VOTER))
    assert done.exit_code == 1
    assert "  atomicity    holds\n  no_blocking  violated in " in done.output
    assert f" steps: {CLAUSE}\n  help: if that is acceptable, write `{WAIVER}`\n" in done.output


def test_a_reading_that_holds_has_no_row(run):
    report = run(UNDECIDED_VOTER.replace("lose at most 1", ""))
    assert list_rows(report) == [("atomicity", "holds")]
    assert [(result.name, result.word) for result in report.readings] == [("no_blocking", "holds")]


def test_excuses_skips_the_reading_and_its_stricter_forms(run):
    text = UNDECIDED_VOTER.replace("lose at most 1", "lose at most 1; restart Shard at most 1")
    assert list_rows(run(text)) == [("atomicity", "holds"), ("no_blocking", "violated")]
    report = run(text.replace("guarantee atomicity(k)", WAIVER))
    assert not report.readings
    assert not report.surprises


@pytest.mark.parametrize(
    "line",
    [
        "guarantee fifo_order(b) excuses stuck, no_duplication",
        "guarantee reliable(b) never stuck excuses reliable_recovered",
        "guarantee causal_order(b)\nguarantee fifo_order(b) excuses no_duplication",
    ],
)
def test_the_forms_of_excuses(run, run_dsmc, spec, line):
    text = FEED.replace("guarantee fifo_order(b)", line)
    assert not run(text).surprises
    path = spec(text.replace(" excuses ", "   excuses   "))
    assert run_dsmc("fmt", path).exit_code == 0
    assert line in path.read_text()


def test_excuses_names_a_reading_of_its_guarantee(run):
    with pytest.raises(Mistakes) as raised:
        run(FEED.replace("fifo_order(b)", "fifo_order(b) excuses no_blocking"))
    assert raised.value.diagnostics[0].help == "its extra properties are no_duplication, stuck"


def test_excuses_is_still_a_name(run):
    assert not run("var excuses: bool\ninvariant none_given { not excuses }").surprises


@pytest.mark.parametrize(
    ("lines", "passes"),
    [
        ("expect atomicity holds", False),
        ("expect atomicity excuses no_blocking", True),
        ("expect no_blocking violated", True),
        ("faults {}; expect atomicity excuses no_blocking", False),
        ("faults {}; expect no_blocking violated", False),
        ("expect no_blocking tolerates {}", True),
    ],
)
def test_a_model_pins_a_reading(run, lines, passes):
    assert (not run(f"{UNDECIDED_VOTER}model m {{ {lines} }}").surprises) == passes


def test_a_reading_can_be_selected(run):
    report = run(FEED + "invariant other { true }", options=Options(properties="no_duplication"))
    assert list_rows(report) == [("fifo_order", "holds"), ("no_duplication", "violated")]


@pytest.mark.parametrize("model", ["", "model m { expect total_order vacuous }"])
def test_vacuity_skips_no_reading(run, model):
    report = run(SPLIT + model)
    assert report.result("total_order").vacuity.whole
    assert [unmet.property for unmet in report.surprises] == ["uniform_total_order"]


@pytest.mark.parametrize(
    ("command", "pattern"),
    [
        ("tolerate", r"no_duplication +holds.*\n +violated in 3 steps +with duplicate"),
        ("solve --for COPIES", "no_duplication"),
        ("prove", "fifo_order"),
    ],
)
def test_an_analysis_judges_the_same_properties(run_dsmc, spec, command, pattern):
    name, *flags = command.split()
    done = run_dsmc(name, spec(FEED), *flags, catch_exceptions=False)
    assert re.search(pattern, done.output)
    assert name != "prove" or done.exit_code != 0


def test_a_reading_kills_a_mutant(run_dsmc, spec):
    text = FEED.replace(
        "on Post(n) { b.deliver(n) }",
        "var last: 0..2; on Post(n) { if n > last { last := n; b.deliver(n) } }",
    )
    assert "no_duplication" in run_dsmc("mutate", spec(text), "--json").output


def test_the_page_has_both_rows(run):
    report = run(UNDECIDED_VOTER)
    guarantee, reading = render_section(build_check_document(report), get_basis(report)).rows
    assert (guarantee[1].status, guarantee[1].is_qualified) == ("holds", True)
    assert reading[1].status == "violated"


def test_the_reports_of_a_suite_have_the_violation(run_dsmc, spec, tmp_path):
    command = ["test", str(spec(UNDECIDED_VOTER + "model m { expect all hold }"))]
    files = {name: tmp_path / name for name in ("junit", "sarif", "markdown")}
    done = run_dsmc(*command, *[f"--{name}={path}" for name, path in files.items()])
    assert done.exit_code == 1
    for path in files.values():
        assert "no_blocking" in path.read_text()

    (data,) = json.loads(run_dsmc(*command, "--json").stdout)
    guarantee, reading = data["properties"]
    assert guarantee["excuses"] == [
        {
            "name": "no_blocking",
            "run": f"a run in which {CLAUSE}",
            "write": "guarantee no_blocking(k)",
            "warning": None,
        }
    ]
    assert (reading["verdict"], reading["reading_of"]) == ("violated", "atomicity")


def test_a_cached_check_has_the_violation_without_a_search(run, tmp_path):
    cache = Cache(Store(tmp_path / "answers"))
    first, second = (run(FEED, cache=cache) for _ in range(2))
    assert list_rows(first) == list_rows(second)
    assert not [entry for entry in second.attempts if entry.variant == "extra properties"]


def test_an_interrupt_costs_no_verdict(run, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(SEARCH, interrupt)
    report = run(UNDECIDED_VOTER)
    assert report.interrupted
    assert list_rows(report) == [("atomicity", "holds"), ("no_blocking", "unknown")]


def test_a_commit_of_another_model_does_not_explain_a_half_transaction(spec):
    may_stop_early, must_finish = load(spec(TRANSFER))
    assert not check(may_stop_early).surprises
    assert check(must_finish).result("half_transaction").word == "violated"


@pytest.mark.parametrize(
    ("stated", "expected"),
    [
        (["atomicity(k)"], ["no_blocking(k)", "no_blocking(k, recovered)"]),
        (["atomicity(k)", "no_blocking(k)"], []),
        (["atomicity(k)", "atomic_commit(k, ac5)"], []),
        (["atomic_commit(k, ac1)"], []),
        (["total_order(b, per_key)"], ["uniform_total_order(b, per_key)", "no_duplication(b)"]),
        (
            ["total_order(b)", "uniform_total_order(b, per_key)", "exactly_once(b)"],
            ["uniform_total_order(b)"],
        ),
        (["reliable(b)", "uniform(b)"], ["reliable(b, recovered)"]),
        (["reliable(b)", "uniform(b, recovered)"], []),
    ],
)
def test_the_readings_leave_out_what_the_spec_states(spec, stated, expected):
    text = (
        "history k: commit<P>\nhistory b: broadcast<bool, bool>\nrole P {}\nfaults { restart P }\n"
    )
    program = unchosen(*load(spec(text + "".join(f"guarantee {line}\n" for line in stated))))
    found = [write_guarantee(s.promise) for s in find_readings(program, program.promises[0])]
    assert found == [f"guarantee {line}" for line in expected]


@pytest.mark.parametrize("options", ["", "-p fifo_order", "-p no_duplication", "--json"])
def test_a_simulation_tests_the_readings(run_dsmc, spec, options):
    result = run_dsmc("simulate", spec(FEED), "--runs", "50", *options.split())
    assert result.exit_code == 1, result.output
    assert re.search(r'no_duplication(  violated|",\s+"verdict": "violated)', result.stdout)


@pytest.mark.parametrize(
    "text",
    [
        FEED.replace("= 1", "= 0"),
        FEED.replace("fifo_order(b)", "fifo_order(b) excuses no_duplication"),
        FEED + "model m { expect fifo_order excuses no_duplication }",
    ],
    ids=["kept", "skipped", "accepted"],
)
def test_a_simulation_passes_with_a_reading_that_a_check_passes(run_dsmc, spec, text):
    result = run_dsmc("simulate", spec(text), "--runs", "50")
    assert result.exit_code == 0, result.output
