"""Random systems of every kind, for what must be true of all of them."""

from __future__ import annotations

from collections.abc import Callable
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dsmc.ir.system import System
from tests.support import random_names, random_specs
from tests.support.common import system_of, unless_too_large
from tests.support.generator.shapes.modelled import draw_plain

Texts = st.SearchStrategy[str]
#: A test for each kind of systems.
Test = Callable[..., None]
RANDOMS = st.integers(0, 2**32).map(Random)
#: Protocols that have an independent semantics.
PLAIN = RANDOMS.map(draw_plain)


def protocols(properties: tuple[str, ...] = ("",)) -> Texts:
    """Messages and faults; roles A and B, whose nodes have numbers `a` and `b`."""
    return st.builds(lambda one, prop: f"{one.text()}{prop}\n", PLAIN, st.sampled_from(properties))


def all_kinds(properties: tuple[str, ...] = ("",)) -> dict[str, Texts]:
    """Every type, every expression and statement; messages, with one of the properties; names."""
    return {"systems": random_specs.specs(), **with_names(properties)}


def with_names(properties: tuple[str, ...] = ("",)) -> dict[str, Texts]:
    """Those in which names may be interchangeable."""
    return {"protocols": protocols(properties), "names": random_names.specs()}


def test_of(say: Callable[[System], object], kinds: dict[str, Texts], slow: int = 1) -> Test:  # noqa: PT028
    """The test that something is true of all systems of these kinds that are not too large. Of what is
    `slow` so many times fewer are looked at.
    """

    @pytest.mark.parametrize("kind", kinds)
    @settings(max_examples=max(1, settings.default.max_examples // slow))
    @given(data=st.data())
    def test(kind: str, data: st.DataObject) -> None:
        with unless_too_large():
            say(system_of(data.draw(kinds[kind])))

    return test
