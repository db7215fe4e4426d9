"""Whole runs in C: the same verdicts and the same lassos as in the reference."""

from __future__ import annotations

import pytest
from hypothesis import given

from dsmc.backends.c.codegen.generate import supports_liveness
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import Options, check
from dsmc.engine.outcome import Limits, Verdict
from dsmc.engine.stop import INTERRUPTED, OUT_OF_MEMORY, memory_limit, states_limit
from dsmc.frontend.project import Job
from dsmc.search.temporal.api import check_temporal_in_python
from tests.support import random_systems
from tests.support.common import compile_once, system_of, unless_too_large
from tests.support.liveness import JOBS, live_specs
from tests.support.liveness_c import assert_c_agrees, check_in_c, in_c, without_proofs
from tests.support.protocols import Protocol

#: Formulas without a common shape make the graph several times as large.
TINY = 200


@pytest.mark.not_in_ci(but=["bound-at_the_edge", "it-False", "no_faults-False"])
@pytest.mark.parametrize("fair", [True, False])
@pytest.mark.parametrize("job", JOBS)
def test_corpus(job: Job, fair: bool) -> None:
    """Everything that has no bound is decided in C."""
    system = compile_once(job)
    assert assert_c_agrees(system, fair=fair) == supports_liveness(system)


@pytest.mark.not_in_ci(but=["bound", "each_is_served", "no_faults", "sent_again", "whole"])
@pytest.mark.parametrize("job", JOBS)
def test_is_as_expected(job: Job) -> None:
    report = check(job, Options(engine="c"))
    assert not report.surprises
    engine = "in C" if supports_liveness(report.system) else "in Python"
    assert any(engine in note for note in report.notes)


@given(live_specs())
def test_random_systems(text: str) -> None:
    assert assert_c_agrees(system_of(text))


#: Nodes of the random protocols have these.
ASKED = """eventually e { A.1.a == 1 }
always eventually ae { B.1.b == 0 }
eventually always ea { A.1.b == 1 }
resp: B.1.a == 1 leads to A.1.a == 0
ltl l { always (A.1.a == 0 implies next (B.1.b == 1 until A.1.a == 1)) }
"""


@given(random_systems.PLAIN)
def test_random_protocols(protocol: Protocol) -> None:
    with unless_too_large():
        assert_c_agrees(system_of(f"{protocol.text()}\n{ASKED}"), most=TINY)


#: Pairs of which one is much larger than what its lassos need, and one is wide.
LARGE = """spec large
symbols S[6]
var at: map<S, 0..3> = [s: 0 for s in S]
var boxed: bag<0..3>
fair action go(s in S) when at[s] < 3 { at[s] += 1 }
action back(s in S) when at[s] == 3 { at[s] := 1 }
strong fair action done(s in S) when at[s] == 2 and boxed.len == 0 { boxed := boxed.add(at[s]) }
action drop(k in boxed) { boxed := boxed.remove(k) }
always eventually all_back { forall s in S: at[s] != 3 }
eventually always settles { exists s in S: at[s] == 3 }
full: exists s in S: at[s] == 2 leads to boxed.len == 1
eventually moves { forall s in S: at[s] > 0 }
"""


def test_threads(second_worker) -> None:
    """However states are numbered, the lassos are the same."""
    second_worker.is_miniature = True
    system = system_of(LARGE)
    alone, fast = (in_c(system, threads=threads, most=100_000) for threads in (1, 2))
    assert without_proofs(alone) == without_proofs(fast)
    assert fast is not None
    verdicts = {lived.verdict for lived in fast.found.values()}
    assert verdicts == {Verdict.HOLDS, Verdict.VIOLATED}
    assert without_proofs(fast) == without_proofs(check_temporal_in_python(PythonMachine(system)))


# ---------------------------------------------------------------- limits


@pytest.mark.parametrize("most", [10, 300, 3_000])
def test_of_a_part(most: int) -> None:
    """What a part of the states decides is so; the rest is unknown, and why."""
    system = system_of(LARGE)
    part, whole = check_in_c(system, most=most)[1], in_c(system, most=100_000)
    assert part.found
    assert whole is not None
    for number, lived in part.found.items():
        if lived.verdict is Verdict.UNKNOWN:
            assert lived.note == states_limit(most)
        else:
            assert lived.verdict is whole.found[number].verdict
    assert Verdict.HOLDS not in {lived.verdict for lived in part.found.values()}


def limited(limits: Limits) -> set[tuple[Verdict, str]]:
    """What is found under limits that hold for the checking liveness only."""
    _, found = check_in_c(system_of(LARGE), most=100_000, then=limits)
    return {(lived.verdict, lived.note) for lived in found.found.values()}


def test_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dsmc.search.temporal.native_builder.SLICE", 0.0)
    assert (Verdict.UNKNOWN, memory_limit(1 << 20)) in limited(Limits(memory=1 << 20))


@pytest.mark.parametrize(
    ("end", "why"), [(KeyboardInterrupt, INTERRUPTED), (MemoryError, OUT_OF_MEMORY)]
)
@pytest.mark.parametrize("where", ["Graph.grow", "FairComponents.__init__"])
def test_ended(
    monkeypatch: pytest.MonkeyPatch, end: type[BaseException], why: str, where: str
) -> None:
    """What the search found is not lost."""

    def ended(*_: object) -> None:
        raise end

    monkeypatch.setattr(f"dsmc.search.native.binding.{where}", ended)
    assert limited(Limits()) == {(Verdict.UNKNOWN, why)}
