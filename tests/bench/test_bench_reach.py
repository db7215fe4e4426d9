"""The benchmark of growing designs: its cut-offs, its verdicts and its inputs."""

import pytest

from bench.designs.reach import (
    DIMENSIONS,
    FOLDER,
    Dimension,
    Ending,
    Timing,
    climb,
    render_reach,
    time_check,
)
from dsmc import load
from dsmc.frontend.compile import program_of

DESIGNS = sorted(FOLDER.glob("*.dsm"))


def invent_timing(seconds, limit):
    return Timing(Ending.DECIDED, seconds) if seconds <= limit else Timing(Ending.CUT_OFF, limit)


def test_sizes_rise_until_one_is_not_decided():
    def reach(sizes):
        return render_reach(climb(lambda size: invent_timing(5**size, 60), sizes))

    assert reach(range(1, 9)) == ["2", "25.0", "cut off after 60.0"]
    assert reach(range(1, 2)) == ["1", "5.0", "not tried"]
    assert reach(range(3, 9))[0] == "none"


def test_sizes_are_the_first_and_then_multiples_of_the_step():
    assert Dimension("saga", "N", "nodes", first=3).list_sizes(3) == [3, 4, 5]
    assert Dimension("saga", "N", "orders", first=1, step=5).list_sizes(3) == [1, 5, 10]


@pytest.mark.not_in_ci("Ending.DECIDED", "Ending.UNEXPECTED")
@pytest.mark.parametrize(
    ("text", "limit", "ending"),
    [
        ("var x: bool = true\ninvariant i { x }", 60, Ending.DECIDED),
        ("var x: bool = false\ninvariant i { x }", 60, Ending.UNEXPECTED),
        ("invariant i { x }", 60, Ending.ERROR),
        ("var x: map<0..50, bool>\naction a(i in 0..50) { x[i] := true }", 1, Ending.CUT_OFF),
    ],
)
def test_a_check_is_classified_by_its_ending(spec, text, limit, ending):
    assert time_check(spec(text), ["--all", "--no-reductions"], limit).ending is ending


@pytest.mark.parametrize("design", DESIGNS, ids=lambda design: design.stem)
def test_a_design_is_valid_and_has_the_constants_that_grow(design):
    assert all(program_of(job).promises for job in load(design))
    for dimension in DIMENSIONS:
        if dimension.design == design.stem:
            assert f"\nconst {dimension.constant} = {dimension.first}" in design.read_text()
