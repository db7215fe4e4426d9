"""Which `expect` lines cover the part at rest of a guarantee."""

import pytest

from dsmc import load
from dsmc.checker.api import check

#: One loss keeps the saga from ending.
SAGA = """history s: saga<1..1>
history b: broadcast<1..1>
message Charge
message Charged
role Api {{
  on start {{ s[self].begin; b.send(1, to: Bank.1); send Charge to Bank }}
  on Charged {{ s[self].end }}
}}
role Bank {{
  on Charge from o {{ s[o].step(1); b.deliver(1); reply Charged }}
  {bank}
}}
faults {{ lose at most 1 }}
guarantee {guarantee}
model m {{ {lines} }}
"""
#: With this, a loop has no way out within the bound, so the part at rest is unknown.
BEATS = """var beat: bool; var term: 0..3
  timeout heartbeat { beat := not beat }
  timeout elect when term < 3 { term += 1 }"""
BOUND = "explore while Bank.term < 2"
HOLDS = "expect all_or_compensated holds"
ONCE = "expect exactly_once holds"
PART = "expect all_or_compensated_at_rest"
TOLERATES = "expect all_or_compensated tolerates"


@pytest.fixture
def run(run_dsmc, spec):
    def run_model(lines, *, is_saga=True, is_undecided=False, command="test"):
        text = SAGA.format(
            guarantee="all_or_compensated(s)" if is_saga else "exactly_once(b) never stuck",
            bank=BEATS if is_undecided else "",
            lines=f"{BOUND}; {lines}" if is_undecided else lines,
        )
        return run_dsmc(command, spec(text), "--threads", 1, catch_exceptions=False)

    return run_model


@pytest.mark.parametrize(
    ("lines", "code"),
    [
        pytest.param(HOLDS, 1, id="holds"),
        pytest.param(f"{HOLDS}; {PART} violated", 0, id="named part"),
        pytest.param(f"{HOLDS}; {PART} tolerates {{}}", 0, id="pinned part"),
        pytest.param(f"{TOLERATES} {{ lose at most 1 }}", 1, id="tolerates too much"),
        pytest.param(f"{TOLERATES} {{}}", 0, id="tolerates"),
        pytest.param(f"{TOLERATES} {{}}; expect all hold", 0, id="tolerates, and all hold"),
        pytest.param(f"{TOLERATES} {{ lose at most 1 }}; {PART} violated", 0, id="both lines"),
    ],
)
def test_a_line_about_a_begun_saga_covers_its_part(run, lines, code):
    result = run(lines)
    assert result.exit_code == code
    assert "covers it" not in result.output


@pytest.mark.parametrize("lines", [HOLDS, f"{TOLERATES} {{ lose at most 1 }}"])
def test_a_begun_saga_does_not_pass_with_an_unknown_part(run, lines):
    assert run(lines, is_undecided=True).exit_code == 3


def test_the_failure_names_the_line_that_accepts_it(run):
    assert f"add `{PART} violated` to the model" in run(HOLDS).output


@pytest.mark.parametrize("command", ["check", "test"])
@pytest.mark.parametrize("verdict", ["violated", "unknown"])
def test_no_other_guarantee_passes_without_its_part(run, command, verdict):
    result = run(ONCE, is_saga=False, is_undecided=verdict == "unknown", command=command)
    assert result.exit_code == {"violated": 1, "unknown": 3}[verdict]


def test_a_simulation_does_not_warn_of_an_unknown_part(run_dsmc, spec):
    """It leaves every property unknown that it does not violate."""
    text = SAGA.format(guarantee="exactly_once(b)", bank="", lines=ONCE)
    text = text.replace("faults { lose at most 1 }", "")
    output = run_dsmc("simulate", spec(text), "--runs", 3, "--engine", "python").output
    assert "exactly_once  unknown" in output
    assert "covers it" not in output


@pytest.mark.parametrize("name", ["all_or_compensated", "exactly_once"])
def test_no_summary_says_holds_below_a_run_against_the_part(run, name):
    result = run(f"expect {name} violated", is_saga=name == "all_or_compensated")
    assert result.exit_code == 1
    assert "found: holds" not in result.output
    assert f"write `expect {name}_at_rest violated`" in result.output


def test_a_check_covers_the_part_under_the_tolerated_faults(spec):
    text = """
    history b: broadcast<1..1>
    message M
    role A { start { b.send(1); send M to B } }
    role B { on M { b.deliver(1) } }
    guarantee exactly_once(b)
    model m {
      faults { lose at most 1; duplicate at most 1 }
      expect exactly_once tolerates { lose at most 1 }
      %s
    }
    """

    def list_failures(line):
        (job,) = load(spec(text % line))
        return check(job).surprises

    (failure,) = list_failures("")
    assert failure.found == "violated with lose at most 1"
    assert not list_failures(failure.accepted_by)


def test_another_violation_does_not_excuse_the_part_of_a_tolerant_guarantee(spec):
    text = """
    history b: broadcast<1..1>
    message M
    role A { start { b.send(1); send M to B } }
    role B { on M { b.deliver(1) } }
    guarantee exactly_once(b)
    invariant wrong { not A.up }
    model m {
      faults { lose at most 1 }
      expect exactly_once tolerates { lose at most 1 }
      expect wrong violated
    }
    """
    (job,) = load(spec(text))
    (failure,) = check(job).surprises
    assert failure.accepted_by == "expect exactly_once_at_rest violated"
