"""A suite that has passed is not compiled again, and only failures are explained."""

import os
import re
import shutil
from pathlib import Path
from typing import get_args

import pytest

from dsmc.checker import api
from dsmc.checker.cache import records
from dsmc.checker.cache.records import load_record, store_record
from dsmc.checker.cache.store import Store
from dsmc.checker.review import dead_code
from dsmc.traces.explanation import causes
from dsmc.traces.record.phrases import Part
from tests.support.common import ROOT


@pytest.fixture(autouse=True)
def _copy_specs(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(ROOT / "tests/data/strict", tmp_path / "work"))
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))


@pytest.fixture
def run(run_dsmc):
    def run(arguments):
        return run_dsmc("test", *arguments.split(), catch_exceptions=False)

    return run


def edit(name, old, new):
    Path(name).write_text(Path(name).read_text().replace(old, new))


@pytest.mark.not_in_ci(but=["html page.html"])
@pytest.mark.parametrize("form", ["", "--json", "--html page.html"])
def test_a_second_run_reports_the_same_without_a_check(run, form, tmp_path, monkeypatch):
    files = "dead_handler.dsm two_models.dsm seats.dsm"
    run(f"{files} {form} --sarif first")
    monkeypatch.chdir(shutil.copytree(".", tmp_path / "another checkout"))
    monkeypatch.delattr(api, "_dispatch")
    monkeypatch.delattr(dead_code, "_Search")

    second = run(f"{files} {form} --sarif second --max-time 500")
    assert len(re.findall(r', cached|"cached": true', second.stdout)) == 5
    assert Path("second").read_text() == Path("first").read_text()


def test_a_page_with_an_expected_violation_is_cached(run):
    Path("bug.dsm").write_text("""var on_fire: bool = false
action ignite { on_fire := true }
invariant safe { not on_fire }
model bug { expect safe violated }""")
    run("bug.dsm --html page.html")
    assert ", cached" in run("bug.dsm --html page.html").stdout


def test_the_cache_can_load_every_part_of_a_sentence():
    assert [kind for kind in get_args(Part) if not issubclass(kind, records._DATA_TYPES)] == []


@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        ("shop.dsm", "<= STOCK", "< STOCK"),
        ("shop.dsm", "SoldOut when status == waiting", "SoldOut when status == cart"),
        ("models.dsm", "STOCK = 0", "STOCK = 1"),
        ("models.dsm", "{}", "{ expect no_surplus excuses stuck }"),
    ],
)
def test_an_edit_to_any_file_is_noticed(run, name, old, new):
    models = 'model a of "shop.dsm" {}\nmodel b of "shop.dsm" { const STOCK = 0 }'
    Path("models.dsm").write_text(models)
    Path("two_models.dsm").unlink()  # otherwise the run would leave out models of the spec
    assert run("models.dsm --strict").exit_code == 0
    edit(name, old, new)
    assert run("models.dsm --strict").exit_code == 1


@pytest.mark.parametrize(
    ("name", "codes"),
    [
        ("free_refund.dsm", [1, 1, 1]),
        ("dead_handler.dsm", [0, 1, 1]),
        ("silent_history.dsm", [3, 3, 3]),
    ],
)
def test_no_cached_pass_hides_a_strict_failure(run, name, codes):
    assert [run(f"{name} {flag}").exit_code for flag in ("--no-strict", "", "")] == codes


def test_an_entry_cannot_name_a_function(tmp_path):
    store = Store(tmp_path)
    for function in (os.getcwd, api.load):
        store_record(store, "0" * 64, function)
        assert load_record(store, "0" * 64) is None


@pytest.mark.parametrize(
    ("word", "form", "is_explained"),
    [("violated", "", False), ("violated", "--json", True), ("holds", "", True)],
)
def test_a_counterexample_is_explained_only_if_it_is_shown(
    run, word, form, is_explained, monkeypatch
):
    edit("seats.dsm", "explore while Agent.asked <= 2", "")
    edit("seats.dsm", "all hold", f"not_oversold {word}")
    explained = []
    monkeypatch.setattr(causes, "add_causes", lambda trace, *_: explained.append(trace) or trace)
    run(f"seats.dsm {form}")
    assert bool(explained) == is_explained


def test_the_table_has_the_time_if_only_the_search_was_cached(run, run_dsmc):
    run_dsmc("check", "seats.dsm")
    assert "cached" not in run("seats.dsm").stdout
    assert "cached" in run("seats.dsm").stdout
