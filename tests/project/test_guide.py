"""The guide quotes the shipped specs, and its commands work outside a checkout."""

import shlex

import pytest
from click.testing import CliRunner

from dsmc.cli import main
from tests.support.common import ROOT
from tests.support.manual import find_blocks, read_page


def test_excerpts_come_from_the_specs():
    files = [*ROOT.glob("specs/guide/*.dsm"), *ROOT.glob("models/guide/*.dsm")]
    others = ("synchronous_backup", "read_replica", "refund_rounding")
    files += [ROOT / f"specs/{name}.dsm" for name in others]
    known = {line.strip() for path in files for line in path.read_text().splitlines()}
    excerpts = [block for block in read_page("guide").split("```")[1::2] if block.startswith("\n")]
    assert excerpts
    assert {line.strip() for block in excerpts for line in block.splitlines()} <= known


@pytest.mark.slow
def test_commands_end_as_their_comments_say(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for line in "".join(find_blocks("guide", "sh")).splitlines():
        # Each model of the folder is a test of its own.
        line = line.replace("test models/guide ", "test models/guide/write_skew.dsm ")
        command, _, comment = line.partition("# ")
        result = CliRunner().invoke(main, shlex.split(command)[1:])
        assert result.exit_code == (comment == "exit code 1"), line
        assert result.exit_code or comment in result.stdout, line
