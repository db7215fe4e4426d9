"""The reviews that ask "can this happen?" share one system and one series of random runs."""

import pytest

import dsmc
from dsmc.checker import api
from dsmc.checker.coverage import probing, walks
from dsmc.checker.review import covering
from dsmc.checker.review.hazards import examination

#: It has an event that a guarantee needs, handlers and a fault that might never occur.
STORE = """
history r: register<0..1> = 0
message Put
message Done
role Client {
  process {
    begin r.write(1)
    send Put to Server
    end r.write
    begin r.read()
    end r.read -> 1
  }
  on Done { }
}
role Server { var asked: bool = false; on Put { asked := true; send Done to Client } }
faults { lose Put at most 1 }
guarantee linearizable(r)
model m { expect all hold }
"""
ENGINES = ["python", "c"]


@pytest.fixture
def lowered(monkeypatch):
    """Counts the systems with probes. The first search answers nothing, since it is reduced."""
    systems = []
    lower = probing.lower
    monkeypatch.setattr(probing, "lower", lambda program: systems.append(program) or lower(program))
    return systems


def choose_options(engine):
    return dsmc.Options(engine=engine, reductions=dsmc.Reductions(after=0))


@pytest.mark.parametrize("engine", ENGINES)
def test_one_system_answers_events_handlers_and_faults(engine, spec, lowered, monkeypatch):
    monkeypatch.delattr(covering, "search_points")
    monkeypatch.delattr(examination, "Sample")
    report = api.check(*dsmc.load(spec(STORE)), choose_options(engine))
    assert len(lowered) == 1
    assert not report.result("linearizable").vacuity
    assert not any(caveat.kind.is_warning for caveat in report.caveats)


@pytest.mark.parametrize("engine", ENGINES)
def test_a_strict_check_reuses_the_runs_for_dead_code(engine, spec, lowered):
    (report,) = dsmc.check_strictly(dsmc.load(spec(STORE)), choose_options(engine))
    assert len(lowered) == 1
    assert not report.surprises


def test_c_needs_no_runs_in_python(spec, monkeypatch):
    monkeypatch.delattr(walks, "_walk_in_python")
    report = api.check(*dsmc.load(spec(STORE)), choose_options("c"))
    assert not any(caveat.kind.is_warning for caveat in report.caveats)


@pytest.mark.parametrize("engine", ENGINES)
def test_a_search_decides_what_no_run_shows(engine, spec):
    text = STORE.replace("process {", "var idle: bool = true\n  process { if not idle {")
    text = text.replace("-> 1\n  }", "-> 1\n  } }")
    (job,) = dsmc.load(spec(text))
    assert api.check(job, choose_options(engine)).result("linearizable").vacuity.whole
    report = dsmc.check(job, choose_options(engine))
    unused = {dead.point.name: dead.doubt for dead in report.unused_handlers}
    assert unused == {"Client.Done": "", "Server.Put": ""}
    assert "D816" in [warning.code for warning in report.warnings]
