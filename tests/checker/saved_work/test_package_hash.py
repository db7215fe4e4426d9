"""The hash of dsmc's own files is stored, but never outlives a change."""

import os
import time

import pytest

from dsmc.checker.cache import key
from dsmc.frontend.syntax import tables


@pytest.fixture
def module(tmp_path, monkeypatch):
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    path = tmp_path / "package" / "module.py"
    path.parent.mkdir()
    path.write_text("x = 1")
    return path


@pytest.fixture
def reads(monkeypatch):
    paths = []
    hash_file = key.hash_file
    monkeypatch.setattr(key, "hash_file", lambda path: paths.append(path) or hash_file(path))
    return paths


def test_unchanged_files_are_read_once(module, reads, monkeypatch):
    monkeypatch.setattr(key, "_TIME_RESOLUTION", -60)
    assert key.hash_folder(str(module.parent)) == key.hash_folder(str(module.parent))
    assert reads == [str(module)]


def test_the_page_of_a_package_is_not_hashed(module):
    before = key.hash_folder(str(module.parent))
    (module.parent / "README.md").write_text("# The package")
    assert key.hash_folder(str(module.parent)) == before


def test_clearing_the_cache_removes_the_hash(module, tmp_path, monkeypatch):
    monkeypatch.setattr(key, "_TIME_RESOLUTION", -60)
    key.hash_folder(str(module.parent))
    (stored,) = (tmp_path / "cache").iterdir()
    tables.clear()
    assert not stored.exists()


def test_a_file_that_could_change_unnoticed_is_read_again(module, reads, monkeypatch):
    monkeypatch.setattr(key, "_TIME_RESOLUTION", 600)
    key.hash_folder(str(module.parent))
    key.hash_folder(str(module.parent))
    assert len(reads) == 2


@pytest.mark.skipif(os.name == "nt", reason="`st_ctime` is the time of creation there")
def test_an_edit_that_keeps_the_size_and_the_time_changes_the_hash(module, monkeypatch):
    monkeypatch.setattr(key, "_TIME_RESOLUTION", -60)
    before, status = key.hash_folder(str(module.parent)), module.stat()
    while module.stat().st_ctime_ns == status.st_ctime_ns:
        time.sleep(0.01)
        module.write_text("x = 2")
        os.utime(module, ns=(status.st_atime_ns, status.st_mtime_ns))
    assert key.hash_folder(str(module.parent)) != before
