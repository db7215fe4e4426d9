"""The assertions of the standard library keep their names when their lines move."""

import re

import pytest

from dsmc.base.source import Source, Span
from dsmc.frontend.prelude.assertions import name_assertion
from dsmc.ir.system import Assertion
from tests.support.common import ROOT

pytestmark = pytest.mark.quick

STD = ROOT / "dsmc/frontend/prelude/std"


def list_assertions(path, prefix=""):
    source = Source(f"prelude/std/{path.name}", prefix + path.read_text())
    found = re.finditer(r"(?m)^[^#\n]*?\b(assert) ", source.text)
    spans = [Span(source, *one.span(1)) for one in found]
    return [Assertion(name_assertion(span), 0).at(span) for span in spans]


@pytest.mark.parametrize("path", sorted(STD.glob("*.dsm")), ids=lambda path: path.stem)
def test_every_assertion_has_a_name_of_its_own_that_does_not_move(path):
    names = [one.name for one in list_assertions(path)]
    assert [one.name for one in list_assertions(path, "\n" * 3)] == names, "add `# names: …`"
    assert len(set(names)) == len(names)
