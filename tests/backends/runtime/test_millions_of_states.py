"""Many millions of states: tables grow as long as there is memory."""

from __future__ import annotations

import functools
import resource
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from dsmc.backends.c.toolchain import build
from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.outcome import Limits, SearchConfig
from tests.support.common import system_of
from tests.support.native_search import explore


@pytest.mark.not_in_ci("2")
@pytest.mark.parametrize("threads", [1, 2])
def test_states_of_one_word(threads: int, request) -> None:
    if not build.compiler()[0]:
        pytest.skip("without the system's compiler this takes long")
    if threads > 1:
        request.getfixturevalue("second_worker").compiles_models = True
    actions = "\n".join(f"action {n}{n} when {n} < 239 {{ {n} += 1 }}" for n in "abc")
    system = system_of("spec grid\n" + "".join(f"var {n}: 0..239\n" for n in "abc") + actions)
    machine = PythonMachine(system)
    found = explore(
        machine,
        frozenset(),
        manner=SearchConfig(threads),
        to_the_end=True,
        limits=Limits(seconds=300),
    )
    assert found.statistics.complete
    assert found.statistics.states == 240**3


def test_a_word_of_ones_differs_from_zero_after_the_tables_grow() -> None:
    system = system_of(
        "spec ones\nvar full: set<0..63> = 0..63\nvar empty: set<0..63> = {}\nvar wide: set<0..59>\n"
        "var a: 0..299\nvar b: 0..299\n"
        "action left when a < 299 { a += 1 }\naction right when b < 299 { b += 1 }\n"
        "action swap { let was = full; full := empty; empty := was }"
    )
    found = explore(
        PythonMachine(system), frozenset(), manner=SearchConfig(1), to_the_end=True, limits=Limits()
    )
    assert found.statistics.states == 2 * 300**2


#: Each state needs twice the room of the one before.
DOUBLING = (
    "var log: seq<0..1> = [0]\naction double { log := log + log }\ninvariant some_ { log != [] }\n"
)


@pytest.mark.not_in_ci("way1")
@pytest.mark.parametrize(
    "way",
    [("--store", "fingerprint", "--search", "depth"), ()],
)
def test_a_state_without_room(spec: Callable[[str], Path], way: tuple[str, ...]) -> None:
    """The search ends, and says why."""
    limit = functools.partial(resource.setrlimit, resource.RLIMIT_AS, (400 << 20, 400 << 20))
    path, asked = str(spec(DOUBLING)), "--engine c --threads 1 --no-reductions".split()
    done = subprocess.run(
        [sys.executable, "-m", "dsmc", "check", path, *asked, *way],
        preexec_fn=limit, timeout=120, capture_output=True, text=True, check=False,
    )  # fmt: skip
    assert (done.returncode, "out of memory" in done.stdout) == (3, True), done.stderr
