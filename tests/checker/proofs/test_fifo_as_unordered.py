"""Safety on FIFO links is first tried on the unordered network."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, program_of
from dsmc.checker.plan.unordered import without_order
from dsmc.checker.run.incidents import STRICT
from dsmc.checker.run.runner import Runner
from dsmc.checker.run.unordered_audit import audit_unordered
from dsmc.engine.liveness.check import LimitError
from dsmc.engine.outcome import Limits
from dsmc.engine.stop import time_limit
from dsmc.frontend.lower import lower
from dsmc.ir.system import Storage
from dsmc.reduce.plan import Reductions, at_once
from tests.support.common import is_many_profile, words
from tests.support.fuzz.compare import Comparison, Way
from tests.support.generator import generate, load_text

SPEC = """spec s
network fifo
message Vote
message Done
role S[2] { var voted: bool
  action vote when not voted { voted := true; send Vote to C.1; send Done to C.1 } }
role C { var won: bool; var done: set<S>
  on 2 of Vote { won := true }
  on Done from p { done += p } }
"""
SAFE = "invariant safe { C.1.won implies forall p in S: p.voted }\n"


@pytest.mark.parametrize(
    ("properties", "expected", "is_unordered"),
    [
        (SAFE, {"safe": "holds"}, True),
        (SAFE + "quiescent lost { not C.1.won }", {"safe": "holds", "lost": "violated"}, True),
        ("invariant ordered { C.1.done == S implies C.1.won }", {"ordered": "holds"}, False),
        ("invariant lost { not C.1.won }", {"lost": "violated"}, False),
    ],
)
def test_only_proofs_carry_over(properties, expected, is_unordered):
    report = Comparison(SPEC + properties).compare(Way("reduced", ("unordered",)))
    assert words(report) == expected
    assert any(entry.variant == "unordered network" for entry in report.attempts)
    assert any("unordered network" in note for note in report.notes) == is_unordered


def test_a_proof_announced_for_the_remaining_properties_stays_with_its_property(monkeypatch):
    """Without `safe`, `won` has the number that `never` has in the whole spec."""

    def run_out_of_time(*_):
        raise LimitError(time_limit(1))

    monkeypatch.setattr("dsmc.checker.plan.variants.STATES_IN_QUEUES", 2)
    monkeypatch.setattr("dsmc.search.temporal.api.find_violation", run_out_of_time)
    rest = "always eventually never { not C.1.won }\nquiescent won { C.1.won or C.1.done != S }"
    options = Options(hunt=False, reductions=at_once(Reductions()).without(["quiescence"]))
    report = check(load_text(SPEC + SAFE + rest), options, announce=lambda _: None)
    assert any("unordered network" in note for note in report.notes)
    assert [(r.name, r.word) for r in report.results] == [
        ("safe", "holds"),
        ("never", "unknown"),
        ("won", "holds"),
    ]


#: The second `finish` sends a message twice, which is a range error of the guarantee's observer.
SENDS_TWICE = """history b: broadcast<0..1>
role R {{ var n: 0..{depth}
  action guess(k in 0..3) when n < {depth} {{ n := if k == n mod 4 then n + 1 else 0 }}
  action finish when n == {depth} {{ b.send(0); b.deliver(0) }} }}
guarantee reliable(b)
"""


@pytest.mark.parametrize("depth", [1, 40], ids=["shallow", "deep"])
def test_an_observer_that_the_unordered_network_lacks_can_fail(monkeypatch, depth):
    """The audit's random runs meet only the shallow error, which is no fault of the unordered network."""
    monkeypatch.setattr("dsmc.checker.plan.variants.STATES_IN_QUEUES", 2)
    options = Options(hunt=False, minimise=False, reductions=at_once(Reductions()))
    report = check(load_text(SPEC + SAFE + SENDS_TWICE.format(depth=depth)), options)
    assert any("unordered network" in note for note in report.notes)
    assert words(report) == {"safe": "holds", "reliable": "unknown", "no_range_error": "violated"}


#: `serializable` is violated at once. Its observer fails later, at a write outside a transaction.
VIOLATED_EARLY = """history h: transactions<bool, 0..2> = 0
role R { var n: 0..9
  action misread when n == 0 { n := 9; h.begin; h.read(true, 2); h.commit }
  action count when n < 8 { n += 1 }
  action write when n == 8 { h.write(true, 1) } }
guarantee serializable(h)
"""
#: The unordered network leaves it open, so the FIFO links are searched for it.
AT_REST = "quiescent counted { R.n <= 9 }\n"


@pytest.mark.not_in_ci("flag", "model")
@pytest.mark.parametrize("asked_by", ["model", "flag", "a proof"])
def test_the_observer_of_a_violated_guarantee_can_fail(monkeypatch, asked_by):
    monkeypatch.setattr("dsmc.checker.plan.variants.STATES_IN_QUEUES", 10)
    text = SPEC + SAFE + VIOLATED_EARLY
    options = Options(hunt=False, minimise=False, reductions=at_once(Reductions()))
    if asked_by == "model":
        text += AT_REST + "model m { expect no_range_error holds }"
    elif asked_by == "flag":
        text += AT_REST
        options = replace(options, properties=("safe", "counted", "no_range_error"))
    report = check(load_text(text), options)
    assert any(entry.variant == "unordered network" for entry in report.attempts)
    assert words(report)["no_range_error"] == "violated"


def test_an_observer_can_fail_after_a_violation_that_only_the_last_search_finds(monkeypatch):
    monkeypatch.setattr("dsmc.checker.plan.variants.STATES_IN_QUEUES", 2)
    late = VIOLATED_EARLY.replace("misread when n == 0", "misread when n == 2")
    options = Options(hunt=False, minimise=False, reductions=at_once(Reductions()))
    report = check(load_text(SPEC + SAFE + late), options)
    assert any(entry.variant == "unordered network" for entry in report.attempts)
    assert words(report)["no_range_error"] == "violated"


@pytest.mark.parametrize(("handler", "warnings"), [("done += p", []), ("done -= p", ["D820"])])
def test_the_unordered_network_is_audited(monkeypatch, handler, warnings):
    monkeypatch.delenv(STRICT)
    system, runner = lower(program_of(load_text(SPEC + SAFE))), Runner(Limits())
    program = program_of(load_text(SPEC.replace("done += p", handler) + SAFE))
    assert audit_unordered(runner, 1, system, without_order(program, system)) == (not warnings)
    assert [warning.code for warning in runner.warnings] == warnings


def list_visible_states(system, limit):
    """The reachable values of the declared variables; None if there are too many states."""
    machine = PythonMachine(system)
    names = [
        v.name for v in system.variables if v.storage not in (Storage.INTERNAL, Storage.CONTROL)
    ]
    pending = list(machine.initial()[0])
    seen = set(pending)
    while pending and len(seen) <= limit:
        state = pending.pop()
        if not machine.is_within or machine.is_within(state):
            machine.expand(state, successors := [], [])
            pending += set(successors) - seen
            seen.update(successors)
    return None if pending else {tuple(map(machine.decode(s).get, names)) for s in seen}


def compare_states(text):
    """Return whether the unordered network applies and is small enough."""
    program = program_of(load_text(text))
    system = lower(program)
    other = without_order(program, system)
    queued = other and list_visible_states(system, 5_000)
    unordered = queued and list_visible_states(lower(other), 20_000)
    assert not unordered or queued <= unordered, text
    assert not other or audit_unordered(Runner(Limits()), 1, system, other), text
    return bool(unordered)


@pytest.mark.parametrize("seed", range(2_000 if is_many_profile() else 2))
def test_the_unordered_network_reaches_every_state(seed):
    compare_states(generate(seed, ["queued voting"]).text)
