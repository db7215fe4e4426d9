"""Slices: what a property does not depend on is left out, and the answer is the same."""

from __future__ import annotations

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import compile_job
from dsmc.frontend.project import Job
from dsmc.ir.system import APART, AT_REST, System
from dsmc.reduce.slice import slice_with_fairness
from tests.support import automorphisms, random_systems
from tests.support.agreement import by_reference
from tests.support.common import one_of_some_specs, system_of

SMALL = 400


def assert_same_answers(system: System, limit: int = SMALL) -> bool:
    """The slice decides each state or step property at the same depth. Is it smaller?"""
    kept = tuple(p for p in system.properties if not isinstance(p, (*APART, *AT_REST)))
    system = replace(system, properties=kept)
    automorphisms.reachable(PythonMachine(system), limit)
    whole = by_reference(system)
    part = slice_with_fairness(system, may_fail=True)
    found = by_reference(part.system)
    assert found.states <= whole.states
    assert found.decided == whole.decided
    return bool(part.left_out)


LEFT_OUT = {
    # nothing depends on it
    "var y: 0..1\naction b { y := 1 - 1 }\ninvariant i { x == 0 }": ("y",),
    # a guard of what matters looks at it
    "var y: 0..1\naction b { y := 1 - 1 }\naction c when y == 1 { x := 1 }\ninvariant i { x == 0 }": (),
    # it may leave its range
    "var y: 0..1\naction b { y += 1 }\ninvariant i { x == 0 }": (),
    # what may leave its range looks at it
    "var y: 0..1\nvar z: 0..1\naction b { z := 1 - 1 }\naction c { y := 1 div z }\ninvariant i { x == 0 }":
        (),
    # a step that changes nothing else violates a property of steps
    "var y: 0..1\naction b when y == 0 { y := 1 }\ntransition t { x != old(x) }": (),
    # the bound
    "var y: 0..1\naction b { y := 1 - 1 }\nexplore while y == 0\ninvariant i { x == 0 }": (),
    # messages that no one is asked about
    "message M\nnetwork unordered\nrole A { action go when x < 2 { x := x + 1; send M to B.1 } }\n"
    "role B {\n  volatile got: bool = false\n  on M { got := true }\n}\ninvariant i { x < 2 }":
        ("B.got", "network~.M"),
    # nor about who collects them: there is room for what each has said
    "message M\nnetwork unordered\nrole A[3] { start { broadcast M to B } }\n"
    "role B {\n  volatile all_: bool = false\n  on 2 of M from A as ms { all_ := true }\n}\n"
    "invariant i { x < 2 }":
        ("B.all_", "B.quorum~_M", "network~.M"),
}  # fmt: skip


@pytest.mark.parametrize("text", LEFT_OUT)
def test_left_out(text: str) -> None:
    system = system_of(f"spec s\nvar x: 0..2 = 0\n{text}\n")
    assert slice_with_fairness(system, may_fail=True).left_out == LEFT_OUT[text]
    assert_same_answers(system)


@pytest.mark.sampled
@pytest.mark.parametrize("job", one_of_some_specs("slices", SMALL))
def test_models(job: Job) -> None:
    assert_same_answers(compile_job(job))


PROPERTIES = (
    "invariant i { forall n in A: n.a == 0 }", "reachable r { exists n in B: n.b == 1 }",
)  # fmt: skip


test_random = random_systems.test_of(assert_same_answers, random_systems.all_kinds(PROPERTIES))
