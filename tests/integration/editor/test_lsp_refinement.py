"""Navigation, completion and renaming in a `refines` block. `¦` marks the cursor."""

import pytest

from dsmc.cli.lsp.document import Document, Names
from dsmc.cli.lsp.references import RenameError, plan_rename
from dsmc.cli.lsp.suggestions import complete
from dsmc.cli.lsp.users import Index

ABSTRACT = """const N = 1
enum Phase { idle, busy }
var x: 0..N
var phase: Phase
var same: bool
role R { var z: bool }
"""
CONCRETE = """const N = 1
var x: 0..N
var same: bool
refines spec of "abstract.dsm" {
  const N = N
  x = N - x
  phase = if same then busy else idle
  hide R.z
}
"""


def open_at(tmp_path, marked):
    offset = CONCRETE.index(marked.replace("¦", "")) + marked.index("¦")
    texts = {tmp_path / "concrete.dsm": CONCRETE, tmp_path / "abstract.dsm": ABSTRACT}
    return Document(tmp_path / "concrete.dsm", texts, Index()), offset


def locate(spans):
    return [f"{span.source.name.rpartition('/')[2][0]}{span.line}" for span in spans]


@pytest.mark.parametrize(
    ("marked", "place"),
    [
        ("¦N = N", "a1"),
        ("N = ¦N", "c1"),
        ("¦x = N", "a3"),
        ("- ¦x", "c2"),
        ("¦busy", "a2"),
        ("R.¦z", "a6"),
    ],
)
def test_definition(tmp_path, marked, place):
    document, offset = open_at(tmp_path, marked)
    symbols = Names(document, document.find_word(offset)).resolve()
    assert locate(symbol.place for symbol in symbols) == [place]


def test_completion_offers_the_abstract_names(tmp_path):
    names = [one.name for one in complete(*open_at(tmp_path, "¦phase ="))]
    assert names == ["x", "phase", "same", "R", "const", "type", "hide"]
    assert [one.name for one in complete(*open_at(tmp_path, "¦N = N"))] == ["N"]


def test_renaming_keeps_the_two_specs_apart(tmp_path):
    document, offset = open_at(tmp_path, "¦x = N")
    assert locate(plan_rename(document, document.find_word(offset), "y")) == ["a3", "c6"]
    document, offset = open_at(tmp_path, "var ¦same")
    with pytest.raises(RenameError, match="not mapped"):
        plan_rename(document, document.find_word(offset), "other")
