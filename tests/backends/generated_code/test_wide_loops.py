"""Loops over wide ranges stop at the limits of the API, and short ones pay nothing for that."""

import pytest

import dsmc
from dsmc.backends.python import runtime
from dsmc.backends.python.access import Pool
from dsmc.backends.python.emitter import Emitter
from dsmc.base import limits
from dsmc.base.resources import resident_bytes
from dsmc.checker import api
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.evaluate import evaluate
from dsmc.ir.ops import Op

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
