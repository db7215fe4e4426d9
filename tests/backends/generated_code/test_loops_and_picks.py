"""Generated loops and picks take the right values, also from wide ranges."""

import re

import pytest

import dsmc
from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.choices import may_count_beyond_32_bits
from dsmc.backends.python import runtime
from dsmc.backends.python.access import Pool
from dsmc.backends.python.emitter import Emitter
from dsmc.backends.python.machine import PythonMachine
from dsmc.base import limits
from dsmc.base.resources import resident_bytes
from dsmc.checker import api
from dsmc.engine.outcome import SearchConfig
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.evaluate import evaluate
from dsmc.ir.ops import Op
from dsmc.reduce.plan import NO_REDUCTIONS
from tests.support.common import system_of
from tests.support.native_search import explore

# ----------------------------------------------------------------
# Loops over wide ranges stop at the limits of the API, and short ones pay nothing for that.

HEAD = "var x: 0..1 = 0\naction move { x := 1 }\ninvariant small { x < 2 }\n"
WIDE = "0..100000000000"
LOOPS = {
    "forall": f"invariant p {{ forall k in {WIDE}: (k * k + x) mod 7 < 8 - x }}",
    "exists": f"invariant p {{ exists k in {WIDE}: (k * k + x) mod 7 > 8 - x }}",
    "sum": f"invariant p {{ sum((k + x) mod 2 for k in {WIDE}) > 0 }}",
    "set": f"invariant p {{ {{k + x for k in {WIDE}}}.len > 0 }}",
    "sequence": f"invariant p {{ [k + x for k in {WIDE}].len > 0 }}",
    "for": f"action a {{ for k in {WIDE} {{ x := (x + k) mod 2 }} }}",
    "for with a choice": f"action a {{ for k in {WIDE} {{ if k == x {{ pick b in 0..1; x := b }} }} }}",
    "union": "invariant p { forall k in (x..1000000000) union {3}: (k + x) mod 7 < 8 - x }",
}


def make_range(last):
    of = t.Int(0, last)
    return x.Apply(Op.RANGE, (x.Lit(0, of), x.Lit(last, of)), t.Set(of))


@pytest.mark.not_in_ci(but=["for with a choice"])
@pytest.mark.parametrize("loop", LOOPS)
def test_a_wide_loop_ends_at_a_limit(loop, spec):
    (job,) = dsmc.load(spec(HEAD + LOOPS[loop]))
    allowed = dsmc.Limits(seconds=0.2, memory=resident_bytes() + (100 << 20))
    report = api.check(job, dsmc.Options(limits=allowed, engine="python", threads=1))
    assert report.result("small").verdict is dsmc.Verdict.UNKNOWN
    assert "the limit of" in report.statistics.stopped


def test_only_a_wide_loop_polls_at_each_value():
    emit = Emitter(Pool(), {})
    assert "polled" not in emit.items(make_range(100))
    assert "polled" in emit.items(make_range(1000))


@pytest.mark.parametrize(
    "make", [lambda: runtime.interval(0, 1 << 32, 0), lambda: runtime.set_of([1 << 32])]
)
def test_a_set_beyond_the_memory_limit_is_not_made(make):
    with limits.enforce(memory=resident_bytes()), pytest.raises(limits.LimitReached) as stop:
        make()
    assert stop.value.resource == "memory"


def test_the_evaluator_does_not_build_the_range_of_a_quantifier():
    domain = make_range(1 << 60)
    binder = x.Binder("k", domain.type.of, domain, x.TRUE)
    assert evaluate(x.Fold(x.Quantifier.EXISTS, (binder,), x.TRUE, t.BOOL)) is True


# ----------------------------------------------------------------
# A loop over a literal set visits its elements, and never lists the type that they belong to.

LEASE = """
const LEASE = 86_400_000
role Server {
  var granted: 0..86_400_000 = 0
  action grant { granted := LEASE }
}
faults { misconfigure LEASE in 8_999..9_000 at most 1 }
reachable shortened { Server.granted == 9_000 }
"""
#: The set needs several words, and the result depends on the order of its elements.
ORDERED = """
var total: -1000..1000 = 0
var last: -5..200 = 0
action add when last == 0 { for n in {200, -5, 70} { total := 2 * total + n; last := n } }
reachable in_order { total == 320 and last == 200 }
"""


@pytest.mark.parametrize("engine", ["python", "c", "z3"])
@pytest.mark.parametrize("text", [LEASE, ORDERED], ids=["lease", "ordered"])
def test_only_the_elements_are_visited(tmp_path, monkeypatch, text, engine):
    list_values = t.values

    def refuse_huge_type(of):
        assert (t.size(of) or 0) < 1_000_000
        return list_values(of)

    monkeypatch.setattr(t, "values", refuse_huge_type)
    (tmp_path / "spec.dsm").write_text(text)
    (job,) = dsmc.load(tmp_path / "spec.dsm")
    report = api.check(job, dsmc.Options(engine=engine, reductions=NO_REDUCTIONS))
    assert report.results[0].verdict is dsmc.Verdict.HOLDS


# ----------------------------------------------------------------
# Generated C takes every value of a `pick`, also if their number needs more than 32 bits.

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
