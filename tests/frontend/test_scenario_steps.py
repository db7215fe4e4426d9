"""A step that can match nothing would make an `impossible` scenario hold."""

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import check, load, warnings
from tests.support.common import words

SPEC = """message M(a: 0..1, to: 0..3) fifo
role R[2] {{
  var n: 0..2
  action go(v in 0..1) when n < 2 and self == R.1 {{ n += 1; send M(v, 3) to R.2 }}
  on M(_, _) {{ skip }}
}}
scenario s impossible {{ R.1.go(0); R.1.go(v: 1); {} }}"""


@pytest.mark.parametrize(
    ("step", "message"),
    [
        ("crsh R.1", "unknown node fault `crsh`"),
        ("R.1.go(R.2)", "`v` must be of type"),
        ("drop M", "unknown message fault `drop`"),
        ("crash M", "unknown message fault `crash`"),
        ("lose R.1", "unknown message `R.1`"),
        ("crash R.1 to R.2", "`crash` takes only a node"),
        ("R.2 on M(b: 1)", "unknown field of `M` `b`"),
        ("lose M(0, 3, 1)", "`M` has 2 fields"),
    ],
)
def test_invalid_step_is_rejected(checked, step, message):
    with pytest.raises(Mistakes) as error:
        checked(SPEC.format(step))
    (diagnostic,) = error.value.diagnostics
    assert diagnostic.message.startswith(message)


@pytest.mark.parametrize(
    ("step", "fault"),
    [
        *((f"{word} R.2", f"{word} R") for word in ("crash", "outage", "slow")),
        *((f"{w} M from R.1 to R.2", w) for w in ("lose", "duplicate", "reorder", "corrupt")),
        ("pause R.2; resume R.2", "pause R"),
        ("R.2 on M(0, 3)", "lose"),
        ("R.2 on M(to: 3, a: 0)", "lose"),
        ("lose M(to: 3) to R.2", "lose"),
    ],
)
def test_possible_step_is_matched(checked, step, fault):
    assert words(checked(SPEC.format(step), f"{fault} at most 1"))["s"] == "violated"


def test_argument_is_converted_to_the_parameter_type(checked):
    report = checked("""role A[2] {}
        role B[2] {}
        var x: bool
        action go(p in Node, n in 0..1) when p == B.2 { x := true }
        scenario s impossible { go(B.2) }
        scenario out_of_range impossible { go(_, 2) }""")
    assert words(report) == {"s": "violated", "out_of_range": "holds"}


@pytest.mark.parametrize(
    ("script", "remark"),
    [
        ("expect v? == 1", "but vacuously: the `expect` on line 3 is undefined ("),
        ("...; expect v? == 1", "in part vacuously: the `expect` on line 3 is undefined in some"),
    ],
)
def test_an_undefined_expectation_is_reported(spec, script, remark):
    text = "var v: option<0..1>\naction a { v := some(0) }\n"
    (job,) = load(spec(f"{text}scenario s impossible {{ {script} }}"))
    result = check(job).result("s")
    assert result.word == "holds"
    assert result.vacuity.text.startswith(remark)


@pytest.mark.parametrize("fault", ["partition", "flap asymmetric", "partition {1} | {2}"])
@pytest.mark.parametrize("groups", ["{2} | {1}", "{2} | {1, 3}", "{1} | {2} | {3}"])
def test_a_partition_gets_a_warning_exactly_if_it_cannot_occur(checked, fault, groups):
    text = f"role A[3] {{}}\nscenario s impossible {{ partition {groups} }}"
    report = checked(text, f"{fault} at most 1")
    assert [w.code for w in warnings(report.job)] == ["D812"] * (words(report)["s"] == "holds")
