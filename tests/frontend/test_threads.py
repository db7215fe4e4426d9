"""Handlers, actions and timeouts that run as threads."""

import pytest

from dsmc import check, load
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import compile_job
from dsmc.frontend.project import Overrides
from tests.support.common import words

#: The smallest component with an operation that takes a step of its own.
DISK = "component Disk { shared var n: 0..1\nhide n\nproc io() { n := 1 } }\nuse disk: Disk\n"
BLINKING = "var open: bool\nfair action flip { open := not open }\nvar done: set<bool>\n"


@pytest.mark.parametrize(
    ("action", "verdict"),
    [
        ("strong fair action a when open { disk.io(); done := bool }", "holds"),
        ("fair action a when open { disk.io(); done := bool }", "violated"),
        ("fair action a { disk.io(); done := bool }", "holds"),
        ("action a { disk.io(); done := bool }", "violated"),
        ("strong fair action a(b in bool) { disk.io(); done += b }", "holds"),
        # Some choice is always enabled, but none stays enabled.
        ("fair action a(b in bool) when b == open { disk.io(); done := bool }", "violated"),
    ],
)
def test_an_action_that_waits_has_its_declared_fairness(checked, action, verdict):
    text = f"{DISK}{BLINKING}role R {{ {action} }}\neventually all_done {{ done.len == 2 }}"
    assert words(checked(text))["all_done"] == verdict


@pytest.mark.parametrize("head", ["action", "timeout[2]"])
def test_properties_name_the_first_step(checked, head):
    text = f"""{DISK}role R {{
      var last: 0..2
      {head} put(v in 1..2) when v > last {{ disk.io(); last := v }}
    }}
    invariant guarded {{ enabled(R.1.put(1)) implies R.1.last == 0 }}
    reachable offered {{ enabled(R.1.put(2)) and R.1.last == 1 }}
    reachable busy {{ not enabled(R.1.put) and R.1.last == 0 }}
    reachable taken by action put
    scenario second {{ R.put(2); R step; R step; expect R.1.last == 2 }}
    scenario other impossible {{ R.put(2); R step; R step; expect R.1.last == 1 }}"""
    assert set(words(checked(text)).values()) <= {"holds", "reachable", "possible", "impossible"}


@pytest.mark.parametrize(("head", "target"), [("timeout t", "t"), ("on M", "M")])
def test_mutate_ignores_the_guard_of_a_thread(checked, head, target):
    text = f"""{DISK}message M
    role R {{
      var runs: 0..2
      start {{ send M to self; send M to self }}
      {head} when runs == 2 {{ disk.io(); runs += 1 }}
    }}
    invariant never {{ R.1.runs == 0 }}
    invariant once {{ R.1.runs <= 1 }}"""
    assert words(checked(text))["never"] == "holds"
    found = words(checked(text, f"mutate {target} at most 1"))
    assert (found["never"], found["once"]) == ("violated", "holds")
