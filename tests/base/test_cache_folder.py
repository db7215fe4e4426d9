"""The cache is private, and nothing is loaded from it that another user can write."""

import os
import stat

import platformdirs
import pytest

from dsmc.backends.c.toolchain import objects, outcomes
from dsmc.backends.c.toolchain.probe import Outcome, Status
from dsmc.base.cache_folder import find_cache
from dsmc.checker.cache.store import cache
from dsmc.frontend.syntax import tables

pytestmark = pytest.mark.skipif(os.name == "nt", reason="Windows has no modes")

KEY, CODE_KEY, TREE = "a" * 64, "b" * 32, f"library-{'c' * 16}.tree"
KINDS = {"answer", "object", "outcome", "tree"}


@pytest.fixture(autouse=True)
def root(tmp_path, monkeypatch, _no_cache):
    """The place of a cache, for a user whose umask protects nothing."""
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    monkeypatch.delenv("DSMC_CODE_CACHE")
    monkeypatch.setattr(outcomes, "_records", {})
    monkeypatch.setattr(tables, "_BYTECODE", tmp_path / "bytecode")
    previous = os.umask(0)
    yield tmp_path / "cache"
    os.umask(previous)


def fill():
    """Store one entry of each kind."""
    for store in cache():
        store.put(KEY, 1)
    library = objects.work_folder() / "made.so"
    library.write_bytes(b"code")
    objects.keep(library, CODE_KEY)
    outcomes.remember(CODE_KEY, Outcome(Status.PASSED, "", False))
    tables.store(TREE, b"tree")


def load():
    """Return the kinds of entry that a new process would find."""
    outcomes._records.clear()
    stores = cache()
    entries = {
        "answer": stores and stores.answers.get(KEY),
        "object": objects.find(CODE_KEY),
        "outcome": outcomes.find(CODE_KEY),
        "tree": list(tables.read_stored(TREE)),
    }
    return {kind for kind, entry in entries.items() if entry}


def list_modes(root):
    return {stat.S_IMODE(path.stat().st_mode) for path in (root, *root.rglob("*"))}


def set_modes(root, *, folders, files):
    for path in (root, *root.rglob("*")):
        if not path.name.startswith("compiling-"):
            path.chmod(folders if path.is_dir() else files)


def test_where_it_is(root, monkeypatch):
    monkeypatch.setattr(platformdirs, "user_cache_path", lambda name, **_: root / name)
    assert find_cache() == root
    monkeypatch.delenv("DSMC_CACHE")
    assert find_cache() == root / "dsmc"
    monkeypatch.setenv("DSMC_CACHE", "")
    assert find_cache() is None


def test_a_new_cache_is_private(root, capsys):
    fill()
    assert list_modes(root) == {0o700, 0o600}
    assert load() == KINDS
    assert capsys.readouterr().err == ""


def test_a_readable_cache_becomes_private_and_keeps_its_entries(root, capsys):
    fill()
    set_modes(root, folders=0o755, files=0o644)
    assert load() == KINDS
    assert list_modes(root) == {0o700, 0o600}
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize("mode", [0o770, 0o707])
@pytest.mark.parametrize("folder", [".", "answers", "objects", "compilers"])
def test_a_writable_cache_is_emptied_and_then_works(root, capsys, folder, mode):
    fill()
    (root / folder).chmod(mode)
    assert load() == set()
    assert capsys.readouterr().err.count("emptied and made private") == 1
    assert list_modes(root) == {0o700}
    fill()
    assert load() == KINDS


@pytest.mark.parametrize("folders", [0o700, 0o755])
def test_a_writable_file_is_not_loaded_until_it_is_replaced(root, capsys, folders):
    fill()
    set_modes(root, folders=folders, files=0o666)
    assert load() == set()
    assert f"another user can write `{root / TREE}`" in capsys.readouterr().err
    fill()
    assert load() == KINDS


def test_the_cache_of_another_user_is_left_alone(root, capsys, monkeypatch):
    fill()
    set_modes(root, folders=0o755, files=0o644)
    before = set(root.rglob("*")), list_modes(root)
    monkeypatch.setattr(os, "geteuid", lambda: root.stat().st_uid + 1)
    assert load() == set()
    assert capsys.readouterr().err.count("so the cache is not used") == 1
    assert (set(root.rglob("*")), list_modes(root)) == before


@pytest.mark.parametrize(("mode", "loaded"), [(0o755, KINDS), (0o777, set())])
@pytest.mark.parametrize("folder", [".", "objects"])
def test_a_folder_with_other_files_keeps_them_and_its_mode(root, folder, mode, loaded):
    fill()
    (root / folder / "notes.json").write_text("mine")
    (root / folder).chmod(mode)
    assert load() == loaded
    assert (root / folder / "notes.json").read_text() == "mine"
    assert stat.S_IMODE((root / folder).stat().st_mode) == mode


def test_a_check_works_beside_a_cache_that_it_cannot_trust(root, run_dsmc, spec):
    root.mkdir(mode=0o777)
    (root / "notes").touch()
    result = run_dsmc("check", spec("var on_fire: bool = true\ninvariant safe { not on_fire }"))
    assert (result.exit_code, result.stderr.count("warning: another user can write")) == (1, 1)
    assert [path.name for path in root.iterdir()] == ["notes"]


def test_the_cache_of_an_earlier_release_becomes_private(root):
    """It has a folder that this release does not write."""
    fill()
    (root / "last").mkdir()
    set_modes(root, folders=0o755, files=0o644)
    assert load() == KINDS
    assert list_modes(root) == {0o700, 0o600}
