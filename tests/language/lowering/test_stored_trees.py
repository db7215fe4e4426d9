"""A stored syntax tree of the library is the same as a parsed one."""

import pickle
from importlib import resources

import pytest

from dsmc.frontend.prelude.components import STANDARD_FILES
from dsmc.frontend.syntax import stored, tables
from dsmc.frontend.syntax.trees import inside


@pytest.fixture
def load(tmp_path, monkeypatch):
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path))
    monkeypatch.setattr(tables, "_BYTECODE", tmp_path)
    return lambda text: stored.load_library_file.__wrapped__("library.dsm", text)


def list_places(parsed):
    spans = [node.span for node in inside(parsed.file)]
    return [(span.source is parsed.source, span.start, span.end) for span in spans]


@pytest.mark.parametrize("name", STANDARD_FILES)
def test_a_stored_tree_has_the_same_nodes_and_places(load, monkeypatch, name):
    text = resources.files("dsmc.frontend.prelude").joinpath(name).read_text(encoding="utf-8")
    parsed = load(text)
    monkeypatch.delattr(stored, "parse")
    loaded = load(text)
    assert (loaded.file, loaded.docs) == (parsed.file, parsed.docs)
    assert list_places(loaded) == list_places(parsed)


def test_a_damaged_foreign_or_outdated_tree_is_not_used(load, tmp_path):
    tree = load("const A = 1").file
    (path,) = tmp_path.glob("library-*")
    path.write_bytes(path.read_bytes()[:-9])
    assert load("const A = 1").file == tree
    tables.store(path.name, pickle.dumps(print))
    assert load("const A = 1").file == tree
    assert load("const A = 2").file != tree

    tables.clear()
    assert not list(tmp_path.glob("library-*"))
