"""Lost messages that may as well be late: the same verdicts, as near, in fewer states."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from hypothesis import assume, event, given
from hypothesis import strategies as st

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import Report
from dsmc.engine.outcome import Limits
from dsmc.engine.stop import states_limit
from dsmc.frontend.project import Job
from dsmc.ir.system import APART, System
from dsmc.reduce.late import NOTICE, without_losses
from tests.support import agreement, random_systems
from tests.support.common import TooLarge, compile_once, small_jobs, system_of, unless_too_large
from tests.support.plain_search import explore

MOST = 5_000
#: These specs model loss in their own code, and declare no `lose` fault.
WITHOUT_LOSE = {"heartbeat"}


def decided(system: System) -> dict[str, int]:
    """What is decided, after how many steps."""
    wanted = frozenset(n for n, p in enumerate(system.properties) if not isinstance(p, APART))
    found = explore(PythonMachine(system), wanted, limits=Limits(states=MOST), to_the_end=True)
    if found.statistics.stopped == states_limit(MOST):
        raise TooLarge
    return {system.properties[n].name: run.length for n, run in found.decided.items()}


def assert_unnoticed(system: System) -> bool:
    """Was anything left out?"""
    late = without_losses(system)
    if late is system:
        return False
    assert decided(late) == decided(system)
    return True


@pytest.mark.parametrize("job", small_jobs(MOST, lambda job: "loss" in job.name))
def test_models(job: Job) -> None:
    """Their properties that do not notice a loss."""
    system = compile_once(job)
    kept = tuple(prop for prop in system.properties if not isinstance(prop, NOTICE))
    is_reduced = assert_unnoticed(replace(system, properties=kept))
    assert is_reduced == (job.path.stem not in WITHOUT_LOSE)


PROPERTIES = (
    "reachable r { exists n in B: n.b == 1 }", "invariant i { forall n in A, m in B: n.b == 0 or m.a == 0 }",
    "reachable r { forall n in A, m in B: n.b == 1 and m.b == 0 }",
)  # fmt: skip
FAULTS = ("lose", "lose M", "lose at most 1", "lose at most 2", "lose N at most 1; duplicate")


@given(st.data())
def test_random_protocols(data: st.DataObject) -> None:
    text = data.draw(random_systems.PLAIN).text().replace("network fifo", "network unordered")
    prop, faults = data.draw(st.sampled_from(PROPERTIES)), data.draw(st.sampled_from(FAULTS))
    assume("lose" not in text)
    with unless_too_large():
        if assert_unnoticed(system_of(f"{text}{prop}\nfaults {{ {faults} }}\n")):
            event("losses were left out")


SPEC = """spec late
message Ping(n: 0..1)
network unordered
role A { start { send Ping(0) to B.1; send Ping(1) to B.1 } }
role B {
  var got: set<0..1> = {}
  on Ping(n) { got += n }
}
faults { lose at most 1 }
"""


@pytest.mark.parametrize(
    ("text", "less"),
    [
        ("invariant few { forall b in B: b.got.len <= 2 }", True),
        ("reachable all { forall b in B: b.got == {0, 1} }", True),
        ("quiescent all { forall b in B: b.got == {0, 1} }", False),
        ("transition more { forall b in B: b.got != old(b.got) }", False),
        ("no deadlock", False),
    ],
)
def test_who_notices(text: str, less: bool) -> None:
    system = system_of(SPEC + text + "\n")
    assert assert_unnoticed(system) is less


def test_where_messages_grow_for_ever(checked: Callable[..., Report]) -> None:
    """Nobody counts how many copies there are to be lost."""
    text = SPEC.replace("start { ", "action ask { ")
    report = checked(
        text + "reachable all { forall b in B: b.got == {0, 1} }\ninvariant i { B.1.up }\n"
    )
    assert {r.name: r.word for r in report.results} == {"all": "reachable", "i": "holds"}
    assert report.statistics.states == 10


def test_in_a_queue_a_message_is_in_the_way() -> None:
    text = SPEC.replace("unordered", "fifo").replace("on Ping(n)", "on Ping(n) when n == 1")
    assert not assert_unnoticed(system_of(text + "reachable one { forall b in B: b.got == {1} }\n"))


def test_agree_with_the_oracle() -> None:
    agreement.assert_agree(without_losses(system_of(SPEC)))


def test_a_loss_stays_if_a_property_counts_the_messages() -> None:
    text = SPEC + "invariant conserved { network.len + B.1.got.len == 2 }\n"
    assert not assert_unnoticed(system_of(text))
