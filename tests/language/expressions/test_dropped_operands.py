"""Type checking rewrites operators and components, and must not drop an operand or a `role` block."""

import pytest

from dsmc import load
from dsmc.checker.api import check
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job
from dsmc.frontend.static_warnings import list_static_warnings

VARIABLES = """var x: 0..3 = 0
var wide: 0..100000 = 50000
var sparse: set<0..100000> = {}
var pairs: set<(0..3, 0..3)> = {}
var no_number: option<0..3> = none
var no_pair: option<(0..100000, 0..100000)> = none
var no_set: option<set<0..3>> = none
var no_sparse: option<set<0..100000>> = none
action idle { x := 0 }
"""

#: Each is undefined, and would be true if its last operand were skipped.
UNDEFINED = (
    "x in {0, no_number?}",
    "x not in 1..no_number?",
    "(x, 0) < (1, no_number?)",
    "((x, 0), 0) < ((1, no_number?), 0)",
    "(x, (0, 0)) < (1, (0, no_number?))",
    "max((1, x), (0, no_number?)) == (1, 0)",
    "wide not in no_set?",
    "no_pair? not in pairs",
    "sparse subset no_sparse?",
    "(sparse intersect no_sparse?).len == 0",
    "(sparse minus no_sparse?).len == 0",
)

INNER = """var has_run: bool = false
invariant never_runs { not has_run }
component Inner<T> { var idle: bool = false; role T { action go { has_run := true } } }
"""


def list_correction_names(job):
    return {correction.name for correction in list_corrections(job, compile_job(job))}


def list_warnings(job):
    return [warning.message for warning in list_static_warnings(job) if warning.code == "D840"]


def test_an_operator_evaluates_all_its_operands(spec):
    claims = (f"invariant claim_{n} {{ {text} }}\n" for n, text in enumerate(UNDEFINED))
    (job,) = load(spec(VARIABLES + "".join(claims)))
    report = check(job)
    words = {text: report.result(f"claim_{n}").word for n, text in enumerate(UNDEFINED)}
    assert words == dict.fromkeys(UNDEFINED, "violated")
    assert "skipped-operand" in list_correction_names(job)


def test_saved_work_stays_if_no_skipped_operand_could_fail(spec):
    claim = "invariant claim { x in {0, x + 1} and x in 0..wide and (x, 0) < (1, x) }"
    (job,) = load(spec(VARIABLES + claim))
    assert "skipped-operand" not in list_correction_names(job)


@pytest.mark.parametrize(
    ("claim", "warnings"),
    [
        ("match no_number { some(n) => n >= old(n), none => true }", ["`old` has no effect"]),
        ("forall n in 0..3: x + n >= old(x + n)", []),
        ("let n = x: n >= old(n)", []),
    ],
)
def test_old_of_a_bound_name_gets_a_warning(spec, claim, warnings):
    (job,) = load(spec(f"{VARIABLES}transition claim {{ {claim} }}"))
    assert list_warnings(job) == warnings


def test_a_role_gets_its_block_through_an_alias(spec):
    text = "component Outer<A> { type Me = A; use i: Inner<Me> }\nrole R { use o: Outer<R> }"
    (job,) = load(spec(INNER + text))
    assert check(job).result("never_runs").word == "violated"
    assert "aliased-role" in list_correction_names(job)


def test_a_role_gets_its_block_through_an_alias_with_parameters(spec):
    (job,) = load(spec(f"{INNER}type Same<X> = X\nrole R {{ use i: Inner<Same<R>> }}"))
    assert check(job).result("never_runs").word == "violated"


@pytest.mark.parametrize(
    ("text", "argument"),
    [
        ("use i: Inner<bool>\nrole R {}", "bool"),
        ("type Maybe<X> = option<X>\nuse i: Inner<Maybe<bool>>\nrole R {}", "Maybe<bool>"),
        ("component Outer<A> { use i: Inner<A> }\nrole R { use o: Outer<S> }\nrole S {}", "S"),
    ],
)
def test_a_block_that_no_role_gets_has_a_warning(spec, text, argument):
    (job,) = load(spec(INNER + text))
    assert list_warnings(job) == [f"the code of `i` for `{argument}` has no effect"]
