"""Each package has a page, whose paths exist and whose table of files has every folder."""

import re
from pathlib import Path

import pytest

from tests.support.common import ROOT

pytestmark = pytest.mark.quick

SOURCE = ROOT / "dsmc"
PACKAGES = sorted(path.parent for path in SOURCE.glob("*/__init__.py"))
each_package = pytest.mark.parametrize("package", PACKAGES, ids=lambda path: path.name)


def read_page(package: Path) -> str:
    return (package / "README.md").read_text(encoding="utf-8")


def list_table_paths(page: str) -> list[Path]:
    """Return the folders and files in the table of files. A row without a folder continues the last."""
    section = page.split("\n## The files\n")[1].split("\n## ", maxsplit=1)[0]
    rows = re.findall(r"(?m)^\| (?:`(.+?)` )?\| (`.+?) \|", section)
    paths = []
    folder = Path()
    for new_folder, files in rows:
        if new_folder:
            folder = Path(new_folder)
            paths.append(folder)
        paths += [folder / name for name in re.findall(r"`(.+?)`", files)]
    return paths


def test_a_row_without_a_folder_continues_the_last() -> None:
    page = "\n## The files\n| `a/` | `b.py`, `c.py` | `job.py` |\n| | `d.py` | Job |\n"
    assert list_table_paths(page) == [Path("a"), Path("a/b.py"), Path("a/c.py"), Path("a/d.py")]


@each_package
def test_the_architecture_links_to_the_page(package: Path) -> None:
    architecture = (ROOT / "ARCHITECTURE.md").read_text(encoding="utf-8")
    assert f"\n| [`{package.name}`](dsmc/{package.name}/README.md) |" in architecture


@each_package
def test_the_files_in_the_table_exist(package: Path) -> None:
    paths = list_table_paths(read_page(package))
    assert [path for path in paths if not (package / path).exists()] == []


@each_package
def test_the_table_has_every_folder(package: Path) -> None:
    folders = {path.parent.relative_to(package) for path in package.rglob("__init__.py")}
    assert folders - set(list_table_paths(read_page(package))) == set()


@each_package
def test_the_paths_in_the_text_exist(package: Path) -> None:
    """A path starts in the package, in `dsmc/` or at the root, and a file may be named alone."""
    paths = re.findall(r"`([\w./]+(?:/|\.py))`", read_page(package))
    names = {path.name for path in package.rglob("*")}
    located = [path for path in paths if path.removesuffix("/") not in names]
    roots = (package, SOURCE, ROOT)
    assert [path for path in located if not any((root / path).exists() for root in roots)] == []


def test_the_page_of_the_runtime_lists_its_files() -> None:
    runtime = SOURCE / "backends/c/runtime"
    page = (ROOT / "docs/design/runtime.md").read_text(encoding="utf-8")
    listed = {runtime / path for path in list_table_paths(page)}
    assert [path for path in listed if not path.exists()] == []
    assert set(runtime.rglob("*.c")) - listed == set()
