"""The manual is complete and agrees with the code."""

import doctest
import re

import pytest

import dsmc
from dsmc.cli import main
from dsmc.frontend.lower import PASSES
from dsmc.frontend.syntax.parser import reserved_words
from dsmc.ir.faults import FAULTS
from tests.support.common import ROOT, SPECS
from tests.support.manual import find_blocks, read_page


def test_reserved_words_match_the_grammar() -> None:
    (listed,) = re.findall(r"cannot be names:\n((?:`.*\n)+)", read_page("language"))
    assert re.findall(r"`(\w+)`", listed) == sorted(reserved_words())


def test_every_fault_is_described() -> None:
    page = read_page("faults")
    assert [name for name in FAULTS if f"`{name}" not in page] == []


def test_every_modifier_of_a_fault_is_described() -> None:
    code = " ".join(re.findall(r"`([^`\n]+)`", read_page("faults")))
    modifiers = {word for form in FAULTS.values() for word in form.words}
    assert [word for word in sorted(modifiers) if word not in code] == []


def test_every_public_name_is_described() -> None:
    text = "".join(map(read_page, ("integration", "reference/python", "logs", "drive")))
    assert [name for name in dsmc.__all__ if not re.search(rf"\b{name}\b", text)] == []


def test_spec_index_lists_every_spec_once() -> None:
    page = (ROOT / "specs/README.md").read_text(encoding="utf-8")
    listed = re.findall(r"^\| \[(\w+)\]\((?:guide/)?\1\.dsm\)", page, re.MULTILINE)
    assert sorted(listed) == sorted(path.stem for path in SPECS)


def test_the_page_of_the_front_end_lists_the_passes_in_order() -> None:
    page = (ROOT / "dsmc/frontend/README.md").read_text(encoding="utf-8")
    section = page.split("\n## Lowering passes")[1].split("\n## ")[0]
    column = " ".join(re.findall(r"^\|([^|]*)", section, re.MULTILINE))
    assert re.findall(r"`(\w+)`", column) == [each.__name__ for each in PASSES]


def test_the_page_of_the_command_line_locates_every_command() -> None:
    page = (ROOT / "dsmc/cli/README.md").read_text(encoding="utf-8")
    section = page.split("\n## Commands")[1].split("\n## ")[0]
    rows = re.findall(r"^\| `(\w+)` \|(.*)", section, re.MULTILINE)
    assert sorted(name for name, _ in rows) == sorted(main.commands)
    for name, code in rows:
        paths = re.findall(r"`(\w+/[\w./]*)`", code)
        assert paths, name
        paths.append(f"cli/commands/{name}.py")
        assert [path for path in paths if not (ROOT / "dsmc" / path).exists()] == []


def test_python_examples(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT)
    text = "\n".join(find_blocks("integration", "pycon") + find_blocks("reference/python", "pycon"))
    examples = doctest.DocTestParser().get_doctest(text, {}, "integration.md", None, 0)
    result = doctest.DocTestRunner(verbose=False).run(examples)
    assert result.attempted > 0
    assert result.failed == 0


@pytest.mark.parametrize(
    ("old", "new", "exit_code"),
    [
        ("faults { restart Bank at most 1 }", "", 0),
        ("logged += order", "cached += order", 1),
        ("Bank.charges <= 1", "Bank.charges <= 2", 1),
        ("never stuck can_finish", "reachable may_finish", 2),
    ],
    ids=["unchanged design", "bug", "weaker property", "other property"],
)
def test_protected_models_notice_a_weaker_spec(run_dsmc, tmp_path, old, new, exit_code):
    design, _, _ = find_blocks("brief", "dsm")[0].partition("\nmodel ")
    (models,) = re.findall(r"(?ms)^model ci of .*?(?=^```)", read_page("integration"))
    assert old in design
    design = design.replace("faults { restart Bank at most 1 }", "").replace(old, new)
    for folder, text in (("specs", design), ("models", models)):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "billing.dsm").write_text(text)
    result = run_dsmc("test", tmp_path / "specs", tmp_path / "models")
    assert result.exit_code == exit_code, result.output
