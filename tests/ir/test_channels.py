"""Every write to a channel that lowering produces is recognised."""

import pytest

from dsmc.frontend.compile import compile_job, load
from dsmc.ir import stmt as s
from dsmc.ir.channels import Clear, Insert, Send, Sweep, Take, classify_write
from tests.support import generator
from tests.support.common import is_many_profile, system_of

SPEC = """message M(n: 0..1)
role A[2] { var k: 0..1; action go { send M(0) to B.1; broadcast M(k) to B } }
role B[2] { on M(n) { skip } }
"""


def list_kinds_of_write(system):
    kinds = set()
    for block in (system.init, *(action.body for action in system.actions)):
        for statement in s.walk(block):
            if isinstance(statement, s.Assign) and statement.place.base.name in system.channels:
                write = classify_write(statement, system.channels)
                assert write is not None, statement
                kinds.add(type(write))
    return kinds


@pytest.mark.parametrize(
    ("network", "fault", "further"),
    [
        ("unordered", "lose at most 1", set()),
        ("unordered", "duplicate", set()),
        ("unordered", "crash B", {Sweep}),
        ("fifo", "lose at most 1", set()),
        ("fifo", "crash B", {Clear}),
        ("fifo", "duplicate at most 1", {Insert}),
        ("fifo", "reorder at most 1", {Insert}),
    ],
)
def test_the_writes_of_each_network_and_fault(network, fault, further):
    system = system_of(f"{SPEC}network {network}\nfaults {{ {fault} }}")
    assert list_kinds_of_write(system) == {Send, Take, *further}


def test_the_writes_of_generated_specs(spec):
    kinds = set()
    for seed in range(40 if is_many_profile() else 12):
        (job,) = load(spec(generator.generate(seed).text))
        kinds |= list_kinds_of_write(compile_job(job))
    assert kinds >= {Send, Take, Sweep}
