"""The reference agrees with an independent interpreter, on every small model and random systems."""

from __future__ import annotations

from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dsmc.frontend.project import Job
from tests.support import agreement, oracle, random_specs
from tests.support.common import (
    ROOT,
    VARIED_SPECS,
    compile_once,
    enumerable_jobs,
    system_of,
    unless_too_large,
)

#: The oracle is some hundred times slower than the reference.
SMALL = 300


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.parametrize("job", enumerable_jobs(SMALL))
def test_models(job: Job) -> None:
    """States, transitions, depth, and what is decided at which depth."""
    agreement.assert_agree(compile_once(job))


#: What random systems have found, made small.
FOUND = (
    "var x: 0..1 = 0\naction a { pick y in [0] + [0] }",
    "var x: 0..1 = 0\ninvariant i { (true, [0][1..0].first).0 }",
    "var m: map<0..1, 0..2>\naction a { m := m with [0: 0] with [0: 0 + 1] }",
    "var b: bag<0..1> = []\naction a when b.len < 2 { b := b.add(1) }\ninvariant i { b != [1, 1] }",
    "action a(c in Color) when (match Pong(0, c) { Pong(n, _) => n == 2, Ping => false }) { skip }",
)


@pytest.mark.parametrize("text", FOUND)
def test_found(text: str) -> None:
    agreement.assert_agree(system_of(f"{random_specs.HEADER}{text}\n"))


@given(st.data())
def test_random_systems(data: st.DataObject) -> None:
    """The same on systems that nobody wrote."""
    system = system_of(data.draw(random_specs.specs()))
    with unless_too_large():
        agreement.assert_agree(system, limit=300)


@pytest.mark.parametrize("engine", ["python", "c"])
def test_early_exits(engine: str) -> None:
    """Each kind of property is decided at a depth of its own, before the last level."""
    system = system_of("""var n: 0..9 = 0
        action up when n < 9 { n += 1 }
        action fail when n == 1 { assert n == 0 }
        invariant small { n < 4 }
        reachable large { n == 6 }
        invariant tame { n * n != 7 }""")
    slow = oracle.explore(system)
    assert sorted(slow.decided.values()) == [2, 4, 6]
    agreement.assert_early_exits_agree(system, slow, engine)


def test_the_oracle_is_not_the_reference() -> None:
    """The oracle uses nothing of the back end: it would prove nothing otherwise."""
    text = Path(ROOT / "tests/support/oracle.py").read_text(encoding="utf-8")
    assert "dsmc.backends" not in text
