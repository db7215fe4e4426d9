"""Warnings, vacuity, unused handlers and the audit say the same whether or not a fork prepares them."""

import sys

import pytest

from dsmc import Options, Reductions, check
from dsmc.base import background
from dsmc.base.diagnostics.codes import CODES
from dsmc.checker.audit import reductions
from dsmc.engine.doubts import ReductionError
from dsmc.engine.outcome import Limits
from dsmc.reduce.plan import at_once
from tests.support.generator import generate, load_text

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="forks only on Linux")

REGISTER = """history h: register<0..1> = 0
guarantee linearizable(h)
message Put
message Done
role Client[2] {
  timer wait: 0..1 = 1
  var sent: bool = false
  deadline write when wait == 0 and not sent { sent := true; begin h.write(1); send Put to Server }
  on Done { skip }
}
role Reader { process { begin h.read; end h.read -> some(0) } }
role Server { on Put from c in Client { send Done to c } }
"""
REDUCED = at_once(Reductions())


@pytest.fixture
def used(monkeypatch):
    """Allow forks, wait for all their calls, and return the functions whose results were used."""
    names, take = [], background._Worker.take

    def take_patiently(worker, number):
        while not worker._begun[number] and worker._receive():
            pass
        result = take(worker, number)
        names.extend([worker.calls[number].function.__name__] * (result is not None))
        return result

    monkeypatch.setattr(background._local, "may_fork", True)
    monkeypatch.setattr(background, "cores", lambda: 2)
    monkeypatch.setattr(background._Worker, "take", take_patiently)
    return names


def summarise(text, threads, **options):
    options = Options(threads=threads, minimise=False, limits=Limits(20_000), **options)
    report = check(load_text(text), options, on_smaller=None)
    unused = report.unused_handlers.never if report.unused_handlers else ()
    return (
        [(result.name, result.word, result.vacuity) for result in report.results],
        [(one.code, one.message, one.span.start) for one in report.warnings],
        [point.span.start for point in unused],
        [(entry.variant, entry.reason, entry.outcome) for entry in report.attempts],
    )


@pytest.mark.slow
def test_each_part_is_prepared(used):
    alone = summarise(REGISTER, 1, reductions=REDUCED)
    assert not used
    assert summarise(REGISTER, 2, reductions=REDUCED) == alone
    assert set(used) == {
        "audit_reductions",
        "_find_harmless",
        "_walk_to_events",
        "_walks_pass_all_handlers",
    }


@pytest.mark.parametrize("code", ["D813", "D814", "D816"])
def test_a_hazard_is_still_reported(used, code):
    found = summarise(CODES[code].wrong, 2)
    assert code in [warning[0] for warning in found[1]]
    assert found == summarise(CODES[code].wrong, 1)


def test_a_handler_that_never_runs_is_still_reported(used):
    text = REGISTER.replace("send Done to c", "if false { send Done to c }")
    assert len(summarise(text, 2)[2]) == 1


def test_an_audit_that_fails_in_the_fork_fails_the_check(used, monkeypatch):
    def fail():
        raise reductions.MismatchError("planted")

    monkeypatch.setattr(reductions, "_make_test", lambda *_: fail)
    with pytest.raises(ReductionError, match="planted"):
        summarise(REGISTER, 2, reductions=REDUCED)
    assert "audit_reductions" in used


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
def test_generated_specs(used, seed):
    text = generate(seed).text
    assert summarise(text, 2) == summarise(text, 1)
