"""The guide quotes the shipped specs, and its commands work outside a checkout."""

import re
import shlex
from pathlib import Path

from dsmc.cli.shipped_examples import read_groups
from tests.support.common import ROOT
from tests.support.manual import find_blocks, read_page


def test_the_guide_copies_and_explains_the_first_group_of_examples_in_order():
    first, *_ = read_groups().values()
    assert find_blocks("guide", "sh")[0].replace("dsmc examples", "").split() == first
    linked = re.findall(r"\[(\w+)\]\(\.\./specs/", read_page("guide"))
    assert [name for name in linked if name in first] == first
    assert set(re.findall(r"(?m)^In \[(\w+)\]", read_page("guide"))) <= set(first)
    assert f"Start with [{first[0]}]" in (ROOT / "models/README.md").read_text(encoding="utf-8")


def test_excerpts_come_from_the_specs():
    files = [*ROOT.glob("specs/guide/*.dsm"), *ROOT.glob("models/guide/*.dsm")]
    others = ("refund_rounding", "stuck_refund", "gossip_members", "replica_heartbeat")
    files += [ROOT / f"specs/{name}.dsm" for name in others]
    known = {line.strip() for path in files for line in path.read_text().splitlines()}
    excerpts = [block for block in read_page("guide").split("```")[1::2] if block.startswith("\n")]
    assert excerpts
    assert {line.strip() for block in excerpts for line in block.splitlines()} <= known


def test_commands_end_as_their_comments_say(run_dsmc, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for line in "".join(find_blocks("guide", "sh")).splitlines():
        command, _, comment = line.partition("# ")
        result = run_dsmc(*shlex.split(command)[1:])
        assert result.exit_code == (comment == "exit code 1"), line
        assert result.exit_code or comment in result.stdout, line


def test_each_design_names_the_constant_of_its_pictured_model():
    pattern = r"With `-D (\w+)=(\w+)`.*\n\n!\[.*\(\.\./counterexamples/(\w+)/bug/"
    switches = re.findall(pattern, read_page("guide"))
    assert len(switches) == read_page("guide").count("With `-D") > 0
    for constant, value, spec in switches:
        (models,) = ROOT.glob(f"models/**/{spec}.dsm")
        assert f"const {constant} = {value}" in models.read_text(encoding="utf-8")


def test_the_later_change_fails_as_shown(run_dsmc, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run_dsmc("examples", "atomic_commit")
    spec = Path("specs/guide/atomic_commit.dsm")
    old, new = re.search(r"Replace `(.*?)` by `(.*?)`", read_page("guide")).groups()
    spec.write_text(spec.read_text().replace(old, new))

    assert run_dsmc("test", "--markdown", "summary.md").exit_code == 1
    summary = Path("summary.md").read_text(encoding="utf-8")
    assert find_blocks("guide", "text")[0] in summary
    assert re.search(r"atomic_commit.dsm:\d+:\d+\n.*\|   on Vote\(yes\)", summary)
