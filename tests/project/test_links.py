"""Links and source paths in the manual resolve inside the repository."""

import re
from pathlib import Path

import pytest

from tests.support.common import ROOT

pytestmark = pytest.mark.quick

PATTERNS = (
    "*.md",
    "docs/**/*.md",
    "bench/**/*.md",
    "counterexamples/*.md",
    "specs/*.md",
    "models/*.md",
    "dsmc/*/README.md",
    "tests/README.md",
    "tests/planted/*.md",
)
PAGES = sorted(path for pattern in PATTERNS for path in ROOT.glob(pattern))
each_page = pytest.mark.parametrize("page", PAGES, ids=lambda path: str(path.relative_to(ROOT)))


def read_prose(page: Path) -> str:
    return re.sub(r"(?ms)^```.*?^```$", "", page.read_text(encoding="utf-8"))


def find_links(page: Path) -> list[str]:
    return re.findall(r"\]\(([^)\s]+)\)", re.sub(r"`[^`]*`", "", read_prose(page)))


def find_anchors(page: Path) -> set[str]:
    headings = re.findall(r"(?m)^#+ (.*)$", read_prose(page))
    return {re.sub(r"[^\w -]", "", text).lower().replace(" ", "-") for text in headings}


def resolves(page: Path, link: str) -> bool:
    name, _, anchor = link.partition("#")
    target = (page.parent / (name or page.name)).resolve()
    inside = target.is_relative_to(ROOT.resolve()) and target.exists()
    return inside and (not anchor or anchor in find_anchors(target))


@each_page
def test_links_resolve(page: Path) -> None:
    local = [link for link in find_links(page) if not link.startswith("https://")]
    assert [link for link in local if not resolves(page, link)] == []


@pytest.mark.parametrize("link", ["..", "missing.md", "#missing", "docs/faults.md#missing"])
def test_bad_links_are_detected(link: str) -> None:
    assert not resolves(ROOT / "README.md", link)


@each_page
def test_source_paths_exist(page: Path) -> None:
    paths = re.findall(r"`((?:[\w.]+/)+\w+\.(?:py|c|h|lark))`", read_prose(page))
    roots = (ROOT, ROOT / "dsmc", ROOT / "dsmc/histories", page.parent)
    assert [path for path in paths if not any((root / path).exists() for root in roots)] == []


@pytest.mark.parametrize(
    ("index", "pattern"),
    [
        ("README.md", "docs/*.md"),
        ("docs/README.md", "docs/*.md"),
        ("docs/reference/README.md", "docs/reference/*.md"),
        ("docs/design/README.md", "docs/design/*.md"),
    ],
)
def test_index_lists_every_page(index: str, pattern: str) -> None:
    page = ROOT / index
    linked = {(page.parent / link).resolve() for link in find_links(page)}
    assert {path.resolve() for path in ROOT.glob(pattern) if path != page} - linked == set()


def test_no_page_for_users_links_to_a_design_note() -> None:
    pages = [*ROOT.glob("docs/*.md"), *ROOT.glob("docs/reference/*.md")]
    links = [link for page in pages for link in find_links(page)]
    assert [link for link in links if re.search(r"\bdesign/", link)] == []
