"""The work of a check grows linearly with the number of message types."""

import cProfile

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dsmc.backends.c.codegen import steps
from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.python import layout
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import check, check_alone, load
from dsmc.checker.options import Options
from dsmc.ir import ops
from dsmc.reduce.protocol import network
from tests.support import agreement, random_specs
from tests.support.common import (
    ROOT,
    VARIED_SPECS,
    compile_once,
    enumerable_jobs,
    system_of,
    unless_too_large,
)

FEW = layout.MOST_NAMED + 2


def write_chain(count, kind="unordered"):
    """Each message causes the next. One more is never sent."""
    messages = "".join(f"message M{n}\n" for n in range(count + 2))
    handlers = "".join(f"on M{n} {{ send M{n + 1} to A.1 }}\n" for n in range(count))
    return f"""network {kind}\n{messages}role A {{
        var done: bool = false
        on start {{ send M0 to A.1 }}
        {handlers}on M{count} {{ done := true }}
        on M{count + 1} {{ skip }}
    }}
    quiescent finished {{ A.1.done }}\n"""


def write_choice(count, kind="unordered"):
    """One of the messages is sent, and may be lost."""
    messages = "".join(f"message M{n}\n" for n in range(count))
    action = "action send_{0} when not sent {{ sent := true; send M{0} to B.1 }}\n"
    handlers = "".join(f"on M{n} {{ got := true }}\n" for n in range(count))
    return f"""network {kind}\n{messages}
    role A {{ var sent: bool = false\n{"".join(map(action.format, range(count)))} }}
    role B {{ var got: bool = false\n{handlers} }}
    faults {{ lose at most 1 }}
    invariant caused {{ A.1.sent or not B.1.got }}\n"""


def count_calls(path):
    """Count the calls of dsmc's functions in a check, except the operators that generated code calls.

    A search tries every action in every state, and these specs have more of both with each type.
    """
    with cProfile.Profile(builtins=False, subcalls=False) as profile:
        report = check(*load(path), Options(threads=1))
    assert not report.surprises
    calls = ((entry.code.co_filename, entry.callcount) for entry in profile.getstats())
    return sum(
        n for file, n in calls if file.startswith(str(ROOT / "dsmc")) and file != ops.__file__
    )


@pytest.mark.not_in_ci("fifo")
@pytest.mark.parametrize("kind", ["unordered", "fifo"])
def test_twice_the_types_take_twice_the_calls(spec, kind):
    count_calls(spec(write_chain(2, kind)))  # loads the parser and the checker
    few, many = (count_calls(spec(write_chain(count, kind))) for count in (70, 140))
    assert many < 2.15 * few


@pytest.mark.parametrize("write", [write_chain, write_choice])
def test_twice_the_types_give_twice_the_code(write):
    few, many = system_of(write(FEW)), system_of(write(2 * FEW))
    assert len(PythonMachine(many).source) < 2.1 * len(PythonMachine(few).source)
    assert len(generate(many, Layout(many))) < 2.1 * len(generate(few, Layout(few)))


def test_every_unused_handler_is_still_found(spec):
    report = check_alone(*load(spec(write_chain(FEW))), Options(threads=1))
    (dead,) = report.unused_handlers
    assert f"M{FEW + 1}" in dead.point.name
    assert not dead.doubt


def list_steps(system):
    """Return the first traced steps of a system, breadth-first."""
    machine = PythonMachine(system)
    states, found = machine.initial()[0][:20], []
    for state in states:
        found += (made := machine.steps_from(state))
        states += [step.target for step in made if step.target is not None][: 40 - len(states)]
    return found


def assert_lists_change_nothing(system):
    named = list_steps(system)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(layout, "MOST_NAMED", 0)
        assert list_steps(system) == named
        agreement.assert_agree(system, limit=300)


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.parametrize("job", enumerable_jobs(300))
def test_code_that_keeps_collections_in_a_list_agrees_on_models(job):
    assert_lists_change_nothing(compile_once(job))


@given(st.data())
def test_code_that_keeps_collections_in_a_list_agrees_on_random_systems(data):
    with unless_too_large():
        assert_lists_change_nothing(system_of(data.draw(random_specs.specs())))


def test_c_that_copies_states_in_a_loop_agrees(monkeypatch):
    monkeypatch.setattr(steps, "MOST_UNROLLED", 0)
    agreement.assert_c_agrees(system_of(write_choice(3)))


@pytest.mark.parametrize("kind", ["unordered", "fifo"])
def test_the_index_of_routes_gives_the_steps_of_all_routes(monkeypatch, kind):
    systems = [system_of(write(4, kind)) for write in (write_chain, write_choice)]
    indexed = [network.Network(system).steps for system in systems]
    monkeypatch.setattr(network._RouteIndex, "list_candidates", lambda index, _: index._all)
    assert indexed == [network.Network(system).steps for system in systems]
