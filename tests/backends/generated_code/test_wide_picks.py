"""Generated C takes every value of a `pick`, also if their number needs more than 32 bits."""

import re

import pytest

from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.choices import may_count_beyond_32_bits
from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.outcome import SearchConfig
from tests.support.common import system_of
from tests.support.native_search import explore

#: The last of the 8 values is a range error, which ends the enumeration.
SPEC = """spec wide
var limit: 0..4294967296 = 7
var n: 0..2 = 0
action shrink when n == 2 { limit := 0 }
action go when n == 0 { n := 1; pick v in 0..limit; n := (v div 7) * 3 }
"""


def generate_with_head_start(*arguments, **options):
    """Counting 2^32 values takes seconds, so start the counter such that it ends at 2^32 + 1."""
    counters = r"(u\d\d n_\d+ = 0, n_\d+) = 0;"
    source, edits = re.subn(counters, rf"\1 = {2**32 - 7}u;", generate(*arguments, **options))
    assert edits == 1
    return source


def test_a_count_beyond_32_bits_skips_no_value(monkeypatch):
    monkeypatch.setattr("dsmc.search.native.space.generate", generate_with_head_start)
    machine = PythonMachine(system_of(SPEC))
    config = SearchConfig(threads=1, compiler="tcc")
    assert machine.error in explore(machine, frozenset(), manner=config, to_the_end=True).decided


@pytest.mark.parametrize(
    ("domain", "is_affected"), [("0..limit", True), ("0..n", False), ("0..4294967296", False)]
)
def test_saved_work_is_discarded_only_if_c_may_have_miscounted(domain, is_affected):
    system = system_of(SPEC.replace("0..limit", domain))
    assert may_count_beyond_32_bits(system) == is_affected
