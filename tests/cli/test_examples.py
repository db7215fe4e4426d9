"""`dsmc examples` lists and copies the shipped specs."""

import re
from functools import partial
from glob import glob
from pathlib import Path

import pytest

from dsmc.checker.api import load
from dsmc.cli.shipped_examples import list_names, read_aliases, read_groups
from tests.support.common import ROOT, SPECS
from tests.support.manual import read_page


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, "examples", catch_exceptions=False)


def test_every_spec_is_listed_once_with_a_summary_and_the_guide_comes_first(run):
    names = re.findall(r"(?m)^  (\w+) +\S", run().stdout)
    assert sorted(names) == sorted(path.stem for path in SPECS)
    guide = {path.stem for path in ROOT.glob("specs/guide/*.dsm")}
    assert set(names[: len(guide)]) == guide


def test_the_catalogue_has_the_same_groups():
    page = (ROOT / "specs/README.md").read_text(encoding="utf-8")
    sections = [text.partition("\n") for text in page.split("\n## ")[1:]]
    groups = {title: re.findall(r"(?m)^\| \[(\w+)\]", rows) for title, _, rows in sections}
    assert groups == read_groups()


def test_a_guide_example_is_copied_with_its_models(run):
    assert run("write_skew").stdout.count("Wrote") == 2
    assert [job.name for job in load("models/guide/write_skew.dsm")] == ["bug", "fixed"]


def test_imports_are_copied_too(run):
    assert run("saga_ends", "--to", "new").stdout.count("Wrote") == 3
    names = [parsed.source.name for parsed in load("new/models/saga_ends.dsm")[0].files]
    assert names == ["new/specs/saga.dsm", "new/specs/saga_ends.dsm"]
    assert run("saga", "--to", "new").stdout.count("Wrote") == 1


def test_an_example_that_is_already_there_is_named(run):
    run("peterson")
    assert run("peterson").stdout.splitlines()[-2:] == [
        "models/peterson.dsm is already there",
        "Try: dsmc test models/peterson.dsm",
    ]


@pytest.mark.parametrize(
    ("name", "verdict"), [("etcd_election", "conforms"), ("quorum_reads", "is violated")]
)
def test_the_command_for_a_recording_works(run_dsmc, run, name, verdict):
    command = run(name).stdout.splitlines()[-1].removeprefix("Try: dsmc ")
    args = [found for word in command.split() for found in sorted(glob(word)) or [word]]  # noqa: PTH207
    assert verdict in run_dsmc(*args).stdout


def test_nothing_is_written_after_an_error(run):
    Path("specs").mkdir()
    Path("specs/dekker.dsm").write_text("mine")
    result = run("peterson", "dekker", "paxso")
    assert result.exit_code == 2
    assert "D731" in result.stderr
    assert "did you mean `paxos`?" in result.stderr
    assert [path.read_text() for path in Path().rglob("*.dsm")] == ["mine"]


def test_the_commands_of_the_ci_page_work(run_dsmc, monkeypatch):
    for command in re.findall(r"(?m)^(?: +- (?:run: )?)?dsmc (.*)", read_page("integration")):
        if "--watch" in command:  # it runs until it is interrupted
            continue
        one_model = ["-k", "::peterson"] * command.startswith("test")
        assert run_dsmc(*command.split(), *one_model).exit_code == 0, command
    assert {path.name for path in Path("reports").iterdir()} == {
        "junit.xml",
        "index.html",
    }


@pytest.mark.parametrize(
    ("name", "example"),
    [("2pc", "two_phase_commit"), ("2PC", "two_phase_commit"), ("OR-Set", "op_based_set")],
)
def test_a_common_name_suggests_its_example(run_dsmc, name, example):
    result = run_dsmc("examples", name)
    assert result.exit_code == 2
    assert f"try `{example}`" in result.output


def test_the_aliases_name_examples():
    for alias, examples in read_aliases().items():
        assert alias.isalnum()
        assert alias.islower()
        assert set(examples) <= set(list_names())
