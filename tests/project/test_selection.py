"""`make test-changed` selects the tests that a change can affect, and `make test` those that pay."""

import os
import shutil
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

import pytest

from bench.planted.faults import SAMPLE
from bench.planted.planting import edit_source
from tests.support.common import ROOT
from tests.support.selection import repository, testmap, times
from tests.support.selection.changed import select_tests
from tests.support.selection.nearness import rank_tests, take_within_budget
from tests.support.selection.packages import select_by_package
from tests.support.selection.quick import choose_quick
from tests.support.selection.repository import Change
from tests.support.selection.source import Source
from tests.support.selection.testmap import Map
from tests.support.selection.times import Entry

SHOP = {
    "dsmc/__init__.py": "",
    "dsmc/rates.py": """
def halve(number):
    return number // 2
TAX = halve(20)
""",
    "dsmc/shop.py": """
import functools
from pathlib import Path
from dsmc.rates import TAX
FEE = 3
class Cart:
    size = 2
    def count(self):
        return self.size
def add_tax(price):
    return price + TAX
def add_fee(price):
    return price + FEE
def greet():
    return "hello"
def parse(text):
    return text.split()
@functools.cache
def load_stock():
    return parse(Path(__file__).with_name("stock.txt").read_text())
""",
    "dsmc/stock.txt": "tea",
    "specs/one.dsm": "",
    "tests/conftest.py": "def pytest_addoption(parser):\n    parser.addoption('--tier')\n",
    "tests/test_shop.py": """
import subprocess, sys
from pathlib import Path
import pytest
from dsmc import shop
@pytest.fixture(scope="module")
def cart():
    return shop.Cart()
def test_tax():
    assert shop.add_tax(1) == 11
def test_fee():
    assert shop.add_fee(1) == 4
def test_stock():
    assert shop.load_stock() == ["tea"]
def test_cached():
    assert shop.load_stock()
def test_cart(cart):
    assert cart.count() == 2
def test_shared_cart(cart):
    assert cart.size == 2
def test_killed():
    code = "import os; from dsmc import shop; shop.greet(); os.kill(os.getpid(), 9)"
    assert subprocess.call([sys.executable, "-c", code]) == -9
def test_specs():
    assert len(list(Path("specs").iterdir())) == 1
""",
    "pyproject.toml": "",
    ".gitignore": "__pycache__\n",
}


def git(root, *arguments):
    identity = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
    subprocess.run(["git", *identity, *arguments], cwd=root, check=True, capture_output=True)


def commit(root):
    git(root, "add", "--all")
    git(root, "commit", "--no-gpg-sign", "--message", "step")


def record(root, *arguments):
    command = [sys.executable, "-m", "tests.support.selection.record", *arguments]
    environment = os.environ | {
        "PYTEST_ADDOPTS": "-p no:dsmc -p no:cacheprovider",
        "PYTEST_XDIST_AUTO_NUM_WORKERS": "1",
    }
    subprocess.run(command, cwd=root, env=environment, check=True)


@pytest.fixture(scope="module")
def recorded_shop(tmp_path_factory):
    root = tmp_path_factory.mktemp("shop")
    for path, text in SHOP.items():
        (root / path).parent.mkdir(exist_ok=True)
        (root / path).write_text(text)
    for package in ("tests", "tests/support"):
        (root / package).mkdir(exist_ok=True)
        (root / package / "__init__.py").touch()
    ignored = shutil.ignore_patterns("__pycache__", testmap.PATH.name)
    shutil.copytree(testmap.PATH.parent, root / "tests/support/selection", ignore=ignored)
    git(root, "init")
    record(root)
    record(root, "-k", "test_fee")
    commit(root)
    return root


@pytest.fixture
def shop(recorded_shop, tmp_path, monkeypatch):
    root = shutil.copytree(recorded_shop, tmp_path / "shop")
    monkeypatch.setattr(testmap, "PATH", root / testmap.PATH.relative_to(ROOT))
    monkeypatch.setattr(times, "PATH", root / times.PATH.relative_to(ROOT))
    return root


def edit(root, path, old, new):
    text = (root / path).read_text() if old else ""
    assert old in text
    (root / path).write_text(text.replace(old, new))


def select(root):
    changes = repository.list_changes(root, repository.choose_base(root))
    selected = select_tests(testmap.read_map(), Source(repository.read_code(root)), changes)
    return " ".join(sorted(test.partition("::test_")[2] for test in selected))


EVERY_TEST = "cached cart fee killed shared_cart specs stock tax"
EDITS = {
    "a function": ("dsmc/shop.py", "price + FEE", "price - FEE", "fee"),
    "a comment": ("dsmc/shop.py", "price + FEE", "price + FEE  # once", ""),
    "a constant": ("dsmc/shop.py", "FEE = 3", "FEE = 4", "fee"),
    "an imported constant": ("dsmc/rates.py", "halve(20)", "halve(30)", "tax"),
    "a function that ran at import": ("dsmc/rates.py", "// 2", "// 3", "killed tax"),
    "a function behind a cache": ("dsmc/shop.py", "split()", "split(',')", "cached stock"),
    "a file behind a cache": ("dsmc/stock.txt", "tea", "jam", "cached stock"),
    "a class in a shared fixture": ("dsmc/shop.py", "size = 2", "size = 3", "cart shared_cart"),
    "a function in a killed process": ("dsmc/shop.py", "hello", "bye", "killed"),
    "a new file": ("specs/two.dsm", "", "", "specs"),
    "a test": ("tests/test_shop.py", "== 4", "== 5", "fee"),
    "a side effect": ("dsmc/rates.py", "TAX =", "print()\nTAX =", "killed tax"),
    "a syntax error": ("dsmc/shop.py", "FEE = 3", "FEE = ", EVERY_TEST),
    "an unknown file": ("Makefile", "", "", EVERY_TEST),
    "the settings": ("pyproject.toml", "", "[project]", EVERY_TEST),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", EDITS)
def test_a_change_selects_its_tests(shop, name):
    *change, expected = EDITS[name]
    edit(shop, *change)
    assert select(shop) == expected
    commit(shop)
    assert select(shop) == expected


@pytest.mark.slow
def test_calls_that_are_newer_than_the_map_are_followed(shop):
    edit(
        shop,
        "dsmc/shop.py",
        "price + FEE",
        "price + FEE + tip()\ndef tip():\n    return len(greet())",
    )
    commit(shop)
    edit(shop, "dsmc/shop.py", "hello", "bye")
    assert select(shop) == "fee killed"


@pytest.mark.slow
def test_recording_some_tests_stores_their_times_and_creates_no_map(shop):
    testmap.PATH.unlink()
    before = times.read_entries()
    edit(shop, "tests/test_new.py", "", "def test_new(): pass")
    record(shop, "-k", "test_new or test_fee")
    after = times.read_entries()
    assert after.keys() == {*before, "tests/test_new.py::test_new"}
    assert {test for test in after if after[test].is_quick} == before.keys()
    assert not testmap.PATH.exists()


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("dsmc/reduce/dead.py", "quick namesake cheap"),
        ("dsmc/reports/text.py", "quick command"),
        ("tests/reduce/test_dead.py", "namesake quick"),
        ("tests/support/common.py", "quick cheap namesake command manual"),
        ("specs/raft.dsm", "quick model manual"),
        ("README.md", "quick manual"),
    ],
)
def test_without_a_map_a_change_selects_the_tests_of_its_package(path, expected):
    entries = {
        "tests/ir/test_types.py::quick": Entry(1, "", is_quick=True),
        "tests/reduce/test_paths.py::cheap": Entry(2, ""),
        "tests/reduce/test_dead.py::namesake": Entry(3, ""),
        "tests/cli/test_check.py::command": Entry(4, ""),
        "tests/project/test_docs.py::manual": Entry(5, ""),
        "models/raft.dsm::model": Entry(6, ""),
    }
    selected = select_by_package(entries, [Change(path)])
    assert [test.partition("::")[2] for test in selected] == expected.split()


@pytest.mark.slow
@pytest.mark.skipif(not testmap.PATH.exists(), reason="needs `make test-map`")
def test_each_planted_fault_selects_the_test_that_catches_it():
    recorded, source, missed = testmap.read_map(), Source(repository.read_code(ROOT)), []
    for name, fault in SAMPLE.items():
        by_module, changes = defaultdict(list), []
        for one in fault.edits:
            by_module[one.module].append(one)
        for module, edits in by_module.items():
            path, _, faulty = edit_source(module, edits)
            # The repair of a fault changes the same functions as planting it does.
            changes.append(Change(Path(path).relative_to(ROOT).as_posix(), faulty))
        known = {test for test in recorded.tests if test.startswith(fault.test)}
        nearest = take_within_budget(recorded.tests, select_tests(recorded, source, changes))
        if known and known.isdisjoint(nearest):
            missed.append(name)
    assert not missed


def test_the_quick_tier_takes_what_adds_most_for_its_time():
    entries = {
        "smoke": Entry(5, "smoke"),
        "marked": Entry(0.1, "slow"),
        "same as smoke": Entry(0.1, ""),
        "wide": Entry(2, ""),
        "part of wide": Entry(1, ""),
        "costly": Entry(3, ""),
        "cheap": Entry(1, ""),
    }
    functions = [0b1, 0b10, 0b1, 0b11100, 0b100, 0b100000, 0b1000000]
    chosen = choose_quick(entries, dict(zip(entries, functions, strict=True)), budget=10)
    assert chosen == {"smoke", "wide", "cheap"}


def test_the_nearest_tests_come_first_until_the_budget_is_spent():
    seconds = {"broad": 250, "of the file": 250, "of the function": 250, "cheap": 1, "other": 1}
    reach = {"a.py::hot": 0b01111, "a.py::rare": 0b00100, "a.py::same": 0b10010, "b.py::f": 0b00001}
    recorded = Map({test: Entry(time, "") for test, time in seconds.items()}, reach, {}, {})
    ranked = rank_tests(recorded, [reach["a.py::hot"], reach["a.py::rare"]], ["a.py"])
    assert ranked == ["cheap", "of the function", "of the file", "broad"]
    assert take_within_budget(recorded.tests, ranked) == ranked[:3]
