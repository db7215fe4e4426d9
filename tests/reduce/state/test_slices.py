"""Slices: what a property does not depend on is left out, and the answer is the same."""

from __future__ import annotations

import pytest

from dsmc import Options, load
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import check
from dsmc.frontend.project import Job
from dsmc.ir.system import System
from dsmc.reduce.plan import at_once, only
from dsmc.reduce.slice import sliced
from tests.support import automorphisms, random_systems
from tests.support.agreement import by_reference
from tests.support.common import VARIED_SPECS, compile_once, enumerable_jobs, system_of, words

SMALL = 400


def assert_same_answers(system: System, limit: int = SMALL) -> bool:
    """Every property is decided in as many steps by its slice; whether anything was left out."""
    automorphisms.reachable(PythonMachine(system), limit)
    whole = by_reference(system)
    part = sliced(system)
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
    # it is asked whether the system rests
    "var y: 0..1\nfair action b { y := 1 - y }\nquiescent q { x == 1 }": (),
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
    assert sliced(system).left_out == LEFT_OUT[text]
    assert_same_answers(system)


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.parametrize("job", enumerable_jobs(SMALL))
def test_models(job: Job) -> None:
    assert_same_answers(compile_once(job))


PROPERTIES = (
    "invariant i { forall n in A: n.a == 0 }", "reachable r { exists n in B: n.b == 1 }",
)  # fmt: skip


test_random = random_systems.test_of(assert_same_answers, random_systems.all_kinds(PROPERTIES))


LOCK = """var holder: 0..2 = 0
var ticks: 0..999999 = 0
action enter(p in 1..2) when holder == 0 { holder := p }
action leave when holder != 0 { holder := 0 }
invariant known { holder <= 2 }
"""
#: Code that changes `ticks`, and whether the solver lets the slice drop it.
COUNTING = {
    "action tick when ticks < 999999 { ticks += 1 }": True,
    "action tick { if ticks < 999999 { ticks += 1 } else { ticks := 0 }; holder := 0 }": True,
    "action tick when ticks < 999999 { ticks += 2 }": False,
    "action tick when ticks < 999999 { ticks += 1; ticks += 1 }": False,
    "action tick { if ticks < 999999 { ticks += 1 } else { holder := 0 } }": False,
    "action tick when ticks < 999999 { ticks += 1 }\naction again { ticks += 1 }": False,
}


@pytest.mark.parametrize("text", COUNTING)
def test_a_counter_goes_if_its_guards_exclude_a_range_error(text):
    system = system_of(LOCK + text)
    assert not sliced(system).left_out
    assert sliced(system, solve=True).left_out == ("ticks",) * COUNTING[text]


def test_independent_properties_are_searched_separately(spec):
    text = "spec parts\n" + "".join(
        f"var {v}: 0..49\naction up_{v} {{ {v} := ({v} + 2) mod 50 }}\n"
        f"invariant even_{v} {{ {v} mod 2 == 0 and {v} != {odd} }}\n"
        for v, odd in (("a", 1), ("b", 8), ("c", 3))
    )
    options = Options(engine="python", reductions=at_once(only("slices")))
    report = check(load(spec(text))[0], options)
    assert words(report) == {"even_a": "holds", "even_b": "violated", "even_c": "holds"}
    assert report.statistics.states == 25 + 5 + 25
