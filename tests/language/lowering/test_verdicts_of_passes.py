"""Each lowering pass decides the verdict of a small spec, and has a planted fault that changes it."""

import re
from pathlib import Path

import pytest

from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check_program, program_of
from dsmc.frontend.compile import load
from dsmc.frontend.lower import PASSES
from dsmc.frontend.lower.faults.copies import BACKLOG
from dsmc.ir.protocol import Fault
from tests.planted.conditions.lowering import FAULTS

TEXT = Path(__file__).with_name("verdicts_of_passes.txt").read_text(encoding="utf-8")
SPEC = re.compile(r"spec for_(?P<name>\w+)  # (?P<property>\w+) (?P<verdict>\w+)\n(.+\n)+")
SPECS = {match["name"]: match for match in SPEC.finditer(TEXT)}

#: The abstract spec of `for_refinements`.
COUNTER = """spec counter
var n: 0..2 = 0
var other: bool = false
action add when n < 2 { n += 1 }
"""
#: These passes act only on the variants of a program that the checker derives.
VARIANTS = {
    "cap_copies": {"most_copies": 1},
    "limit_load": {"most_in_flight": 1},
    "drain_backlogs": {
        "faults": (Fault("duplicate", None, "Job", "", None, frozenset({BACKLOG})),)
    },
}


@pytest.mark.parametrize("name", SPECS)
def test_verdict(spec, name):
    case = SPECS[name]
    path = spec(case.group())
    path.with_name("counter.dsm").write_text(COUNTER)
    (job,) = load(path)
    program = replace(program_of(job), **VARIANTS.get(name, {}))
    report = check_program(job, program, Options(properties=(case["property"],)))
    assert report.result(case["property"]).verdict.value == case["verdict"]


def test_each_pass_has_a_spec_and_a_planted_fault():
    names = {lowering.__name__ for lowering in PASSES}
    assert SPECS.keys() == names
    tests = {fault.test.partition("::")[2] for fault in FAULTS.values()}
    assert tests == {f"test_verdict[{name}]" for name in names}
