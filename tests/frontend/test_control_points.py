"""The control points of a process: no step, label or branch is lost in lowering."""

from __future__ import annotations

import pytest

from tests.support.common import words


@pytest.mark.parametrize(
    "code",
    [
        "either { stop } or { skip }; x := 1",
        "either { throw } or { skip }; x := 1",
        "while x < 1 { either { x += 1 } or { break } }",
        "either { if 1 < 2 { stop } } or { skip }; x := 1",
        "either { leave() } or { skip }; x := 1",
        "loop { either { break } or { x := 1; stop } }; await false",
        "try { either { throw } or { x := 1 } } catch { await false }",
    ],
)
def test_a_branch_that_only_jumps_can_be_taken(checked, code):
    text = f"""var x: 0..1 = 0
    role R {{ proc leave() {{ stop }}; process {{ {code} }} }}
    quiescent done {{ x == 1 }}"""
    assert words(checked(text))["done"] == "violated"


def test_a_branch_breaks_to_the_start_of_an_outer_loop(checked):
    text = """var x: 0..1 = 0
    role R { process { loop { loop { either { break } or { x := 1 - x } } } } }
    reachable flipped { x == 1 }"""
    assert words(checked(text))["flipped"] == "reachable"
