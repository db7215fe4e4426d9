"""The phases of a check share lowered code, and never get that of another program."""

import sys
from unittest import mock

import pytest

from dsmc import Options, load
from dsmc.base.budget import count_steps, get_steps_left
from dsmc.base.frozen import replace
from dsmc.checker.api import check, program_of
from dsmc.frontend import lower
from dsmc.frontend.lower.procs import inline_procs, procs

TEXT = """message Ping
role Client {
  proc ping() { send Ping to Server.1 }
  process { ping() }
}
role Server {
  var is_pinged: bool = false
  on Ping { is_pinged := true }
}
faults { lose at most 1 }
invariant has_cause { Server.is_pinged or Client.up }
"""


@pytest.fixture
def job(spec):
    return load(spec(TEXT))[0]


def get_process(program):
    return program.codes[0].processes[0]


def test_a_check_and_its_warnings_inline_and_lower_once(job):
    with (
        mock.patch.object(
            sys.modules[procs.__module__], "inline_procs", wraps=inline_procs
        ) as inlinings,
        mock.patch.object(lower, "_system", wraps=lower._system) as lowerings,
    ):
        check(job, Options(engine="python"))
    assert (inlinings.call_count, lowerings.call_count) == (1, 1)


def test_programs_that_share_code_keep_their_other_parts(job):
    program = program_of(job)
    first, second = procs(program), procs(replace(program, properties=()))

    assert get_process(first).body is get_process(second).body
    assert (first.properties, second.properties) == (program.properties, ())


def test_equal_code_at_another_position_is_not_shared(job):
    program = program_of(job)
    elsewhere = program.properties[0].span
    codes = (
        replace(code, processes=tuple(replace(one).at(elsewhere) for one in code.processes))
        for code in program.codes
    )
    moved = replace(program, codes=tuple(codes))

    assert get_process(procs(program)).span != elsewhere
    assert get_process(procs(moved)).span == elsewhere


def test_a_shared_result_costs_the_steps_that_it_first_took(job):
    program = program_of(job)

    def count_left():
        with count_steps(10_000):
            procs(program)
            return get_steps_left()

    assert count_left() == count_left() < 10_000
