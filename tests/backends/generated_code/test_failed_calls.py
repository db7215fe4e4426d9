"""The calls of a condition that had a range error do not count towards the limit on recursion in C."""

import pytest

from dsmc.checker.api import compile_job, load
from dsmc.checker.checkpoints.corrections import list_corrections
from tests.support.common import words
from tests.support.engines import get_engine, run_engine

#: `ratio` is undefined below 1,100, and `endless` at 0.
HEAD = """var n: 0..1200 = 0
fun ratio(k: 0..1200): 0..1 = if k == 1 then ratio(0) else 1 div (k div 1100)
fun endless(k: 0..1200): bool = if k == 0 then endless(k) else true
"""
COUNT = "action up when n < 1200 { n += 1 }\n"
CASES = {
    "many states": (COUNT + "reachable p { ratio(n) == 1 }", "reachable"),
    "many successors": (
        """action jump(k in 2..1200) when n == 0 { n := k }
        action back when n == 1200 { n := 1 }
        explore while n < 2 or ratio(n) == 1
        invariant p { n != 1 }""",
        "violated",
    ),
    "liveness among many successors": (
        """action jump(k in 2..1200) when n == 0 { n := k }
        action back when n == 1200 { n := 1 }
        explore while n < 2 or ratio(n) == 1
        ltl p { always (n == 1200 implies eventually n == 0) }""",
        "violated",
    ),
    "many steps from one state": (
        """action jump(k in 2..1200) when n == 0 { n := k }
        transition early { ratio(n) == 1 }
        transition p { endless(n) and ratio(1200) == 1 }""",
        "holds",
    ),
    "one state": (
        "reachable never { endless(n) }\nreachable p { endless(n + 1) }",
        "reachable",
    ),
    "an invariant after a witness": (
        "reachable never { endless(n) }\ninvariant p { endless(n + 1) }",
        "holds",
    ),
}


@pytest.mark.parametrize("name", CASES, ids=lambda name: name.replace(" ", "_"))
def test_a_later_call_succeeds(name, spec):
    text, verdict = CASES[name]
    (job,) = load(spec(HEAD + text))
    report = run_engine(job, "c")
    assert (words(report)["p"], get_engine(report).name) == (verdict, "c")


@pytest.mark.parametrize(("kind", "is_affected"), [("reachable", True), ("invariant", False)])
def test_saved_work_is_discarded(kind, is_affected, spec):
    (job,) = load(spec(f"{HEAD}{COUNT}{kind} p {{ ratio(n) == 1 }}"))
    names = [one.name for one in list_corrections(job, compile_job(job))]
    assert ("failed-calls" in names) == is_affected
