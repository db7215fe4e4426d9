"""A `tolerates` line claims as much as a model with only the faults that it lists."""

import pytest

from dsmc import load
from dsmc.checker.api import check
from dsmc.engine.stop import raise_stop, time_limit

#: A duplicate is delivered twice, which `fifo_order` excuses.
STREAM = """history b: broadcast<1..2>
message M(n: 1..2)
role A { start { b.send(1); send M(1) to B; b.send(2); send M(2) to B } }
role B { on M(n) { b.deliver(n) } }
network fifo
guarantee fifo_order(b)
model m {
  faults { duplicate at most 1; reorder at most 1 }
  %s
}
"""
ONE_DUPLICATE = "expect fifo_order tolerates { duplicate at most 1 }"
#: After a loss, A spins forever, and so never comes to rest.
SPINNING = """message Done
role A { var is_done: bool = false; var beat: bool = false
  on Done { is_done := true }
  timeout spin when not is_done { beat := not beat } }
role B { on start { send Done to A } }
quiescent finished { A.is_done }
model m {
  faults { lose at most 1; crash A at most 1 }
  expect finished tolerates { lose at most 1 }
  %s
}
"""
#: Only the part at rest fails with a loss. It excuses a node that has restarted.
ONE_MESSAGE = """history b: broadcast<1..1>
message M
role A { start { b.send(1); send M to B } }
role B { on M { b.deliver(1) } }
guarantee exactly_once(b)
model m {
  faults { lose at most 1; restart B at most 1 }
  expect exactly_once holds
  expect exactly_once_at_rest tolerates { restart B at most 1 }
  %s
}
"""


@pytest.fixture
def list_failures(spec):
    def check_model(text):
        (job,) = load(spec(text))
        return check(job).surprises

    return check_model


@pytest.mark.parametrize(
    ("text", "line"),
    [
        (STREAM % f"{ONE_DUPLICATE}; %s", "expect fifo_order excuses no_duplication"),
        (SPINNING, "expect finished excuses stuck"),
        (ONE_MESSAGE, "expect exactly_once excuses exactly_once_recovered"),
    ],
    ids=["guarantee", "quiescent", "part"],
)
def test_a_run_that_is_excused_with_the_tolerated_faults_fails(list_failures, text, line):
    (failure,) = list_failures(text % "")
    assert failure.accepted_by == line
    assert not list_failures(text % line)


def test_the_report_shows_the_run_and_its_faults(run_dsmc, spec):
    path = spec(STREAM % f"{ONE_DUPLICATE}; expect fifo_order violated")
    result = run_dsmc("check", path)
    assert result.exit_code == 1
    assert "B delivered 1 twice" in result.output
    assert "This run was found with duplicate at most 1" in result.output


def test_a_needless_acceptance_fails(list_failures):
    text = STREAM % f"{ONE_DUPLICATE}; expect fifo_order excuses no_duplication"
    text = text.replace("duplicate at most 1", "lose M at most 1 when n == 2")
    (failure,) = list_failures(text)
    assert failure.found == "it excuses no run; delete the line"


def test_a_limit_leaves_the_excuses_unknown(list_failures, monkeypatch):
    search = "dsmc.checker.readings.decide._Decider._check_guarantee"
    monkeypatch.setattr(search, lambda *_: raise_stop(time_limit(1)))
    (failure,) = list_failures(STREAM % ONE_DUPLICATE)
    assert failure.unknown
    assert failure.expected.startswith("no_duplication holds with ")
