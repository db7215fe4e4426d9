"""A default report speaks of the design, in the words of its spec, and says each thing once."""

import re
from pathlib import Path

import pytest

from dsmc import Limits, Options, check, load
from dsmc.base.frozen import replace
from dsmc.checker.plan.variants.decisions import MERGED_REMARK
from dsmc.reports.commands.check import report_text
from dsmc.traces.formats import Detail
from tests.support.vocabulary import list_foreign_terms

CALLS = """import "std/rpc.dsm"
use api: RemoteCall<Shop, Bank, bool, bool>
role Shop {
  var paid: bool = false
  timeout pay when not paid { if api.call(Bank, true) != none { paid := true } }
}
role Bank {
  var charges: 0..2 = 0
  on api.serve(_, _) { charges := min(charges + 1, 2); return true }
}
invariant charged_first { Shop.paid implies Bank.charges > 0 }
"""
TWICE = "invariant charged_once { Bank.charges < 2 }\n"
COUNTERS = """role Cell[4] {
  var a: 0..30 = 0
  action grow when a < 30 { a += 1 }
  action add(other in Cell) when a + other.index < 30 { a += other.index }
}
invariant small { forall n in Cell: n.a <= 30 }
invariant natural { forall n in Cell: n.a >= 0 }
"""
SAGA = """enum Step { charge }
history order: saga<Step>
role Shop { on start { order.begin; order.step(charge); order.end } }
guarantee all_or_compensated(order)
"""


@pytest.fixture
def run(run_dsmc, spec):
    return lambda text, *options: run_dsmc("check", spec(text), "--threads", "1", *options).output


def test_a_word_for_a_method_or_a_generated_name_is_noticed(spec):
    report = check(*load(spec(SAGA)))
    assert not list_foreign_terms(report)
    assert not list_foreign_terms(replace(report, notes=(MERGED_REMARK,)))
    leaky = replace(report, notes=(f"inner_name: {MERGED_REMARK}",))
    assert list_foreign_terms(leaky) == [
        "abstraction",
        "identical messages",
        "checked with",
        "inner_name",
    ]


def test_a_guarantee_that_holds_is_one_row(run):
    assert re.findall(r"all_or_compensated\w*", run(SAGA)) == ["all_or_compensated"]
    assert "all_or_compensated_at_rest" in run(SAGA, "--detail", "full")
    assert "all_or_compensated_at_rest" in run(SAGA, "--json")


def test_assumptions_stand_beside_holds_and_are_only_cited_beside_a_violation(run):
    assert "api assumes: " in run(CALLS)
    failed = run(CALLS + TWICE, "--keep-going")
    assert "api assumes: " not in failed
    assert "what holds relies on assumptions of api" in failed
    assert "api assumes: " in run(CALLS + TWICE, "--detail", "full")


def test_only_the_constants_that_the_user_has_set_are_stated(run):
    assert "ENDLESS" not in run(CALLS)
    assert '"api.ENDLESS": "true"' in run(CALLS, "--json")
    assert "constants: api.ENDLESS = true" in run(CALLS, "-D", "api.ENDLESS=true")


def test_an_unknown_result_says_what_was_covered_and_one_next_step(spec):
    options = Options(threads=1, limits=Limits(states=20_000))
    report = check(*load(spec(COUNTERS)), options)
    assert len(report.explosion.advice) > 1
    assert not list_foreign_terms(report)

    text = report_text(report)
    assert re.search(r"\n  [\d,]+ states; .*stopped: the limit", text)
    assert text.endswith(f"to try next:\n    {report.explosion.advice[0]}\n")
    full = report_text(report, detail=Detail.FULL)
    assert all(step in full for step in report.explosion.advice)


def test_a_help_line_is_printed_once(run):
    assert run(COUNTERS, "--max-states", "50").count("help: to decide this") == 1
    loops = "".join(f"action scan{n} {{ for n in {{1, 2}} {{ last := n }} }}\n" for n in "AB")
    output = run(f"var last: 0..2 = 0\n{loops}invariant ascending {{ last != 1 }}")
    assert (output.count("error[D881]"), output.count("help: to try every order")) == (2, 1)


def test_a_summary_draws_a_run_once(run_dsmc, spec, tmp_path):
    text = """role Lamp { var is_on: bool = false; on start { is_on := true } }
    invariant dark { not Lamp.is_on }
    invariant unlit { Lamp.is_on == false }
    model m { expect all hold }"""
    summary = tmp_path / "summary.md"
    run_dsmc("test", spec(text), "--keep-going", "--markdown", summary)
    assert "unlit violated" in summary.read_text()
    assert summary.read_text().count("```mermaid") == 1


def test_an_assignment_is_not_echoed(run):
    output = run("""var last: 0..2 = 0
    var copy: 0..2 = 0
    action take(n in 1..2) { last := n; copy := last }
    invariant small { copy < 2 }""")
    assert "last: 0 → 2; copy: 0 → 2\n" in output
    assert "`copy := last`" not in output


def test_a_headline_gives_the_value_of_a_constant(run):
    text = "const UNITS = 3\nvar stock: 0..3 = 3\naction lose_one { stock := 2 }\n"
    assert "stock is 2, not UNITS, which is 3\n" in run(text + "invariant kept { stock == UNITS }")


def test_files_with_one_name_are_told_apart(run_dsmc, tmp_path):
    files = {
        "models/shard.dsm": 'model m of "../specs/all.dsm" { faults { restart Shard at most 1 } }',
        "specs/all.dsm": 'import "parts/shard.dsm"\nquiescent kept { Shard.held }',
        "specs/parts/shard.dsm": "role Shard { var held: bool = false; on start { held := true } }",
    }
    for name, text in files.items():
        path = Path(tmp_path, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    output = run_dsmc("check", tmp_path / "models/shard.dsm").stdout
    assert "on start   [parts/shard.dsm:1]" in output
    assert "crash   [models/shard.dsm:1]" in output


def test_a_role_with_one_node_can_be_suspected_by_its_name(run):
    text = """detector perfect
    role Leader { var is_working: bool = true }
    role Standby {
      var is_active: bool = false
      timeout take_over when suspects(Leader) and not is_active { is_active := true }
    }
    faults { crash Leader at most 1 }
    invariant one_active { not (Leader.up and Standby.is_active) }"""
    assert re.search(r"one_active +holds", run(text))
    assert "error[D301]" in run(text.replace("role Leader", "role Leader[2]"))


def test_the_picture_of_the_roles_keeps_the_name_of_a_type(run_dsmc, spec):
    text = "type Ballot = (0..2, 0..1)\nrole Region { stable promised: Ballot = (0, 0) }"
    assert "stable promised: Ballot" in run_dsmc("graph", spec(text), "--roles").stdout
