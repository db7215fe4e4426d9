"""The TextMate grammar, and that the optional tools stay optional."""

import json
import re
import subprocess
import sys

import pytest

from dsmc.cli import textmate
from tests.support.common import ROOT

GRAMMAR = (ROOT / textmate.PATH).read_text(encoding="utf-8")


def find_scopes(line):
    rules = json.loads(GRAMMAR)["patterns"]
    matches = re.finditer("|".join(f"({rule['match']})" for rule in rules), line)
    return {match[0]: rules[match.lastindex - 1]["name"].split(".")[0] for match in matches}


def test_textmate_grammar_is_current():
    assert textmate.render_grammar() == GRAMMAR, "run `make docs`"


def test_every_keyword_is_highlighted():
    lark = (ROOT / "dsmc/frontend/syntax/grammar.lark").read_text(encoding="utf-8")
    words = set(re.findall(r'"([a-z_]+)"', re.sub(r"(?m)^//.*", "", lark)))
    assert set(find_scopes(" ".join(words))) == words > {"role", "until"}


@pytest.mark.parametrize("line", ["step := 1", "p.step and q", "# step", '"step"', "stepper"])
def test_names_and_comments_are_not_keywords(line):
    assert find_scopes(line).get("step") != "keyword"


def test_lsp_without_pygls(run_dsmc, monkeypatch):
    monkeypatch.setitem(sys.modules, "pygls.lsp.server", None)
    result = run_dsmc("lsp")
    assert (result.exit_code, result.stderr[:11]) == (2, "error[D732]")


def test_check_imports_no_tooling():
    command = [sys.executable, "-X", "importtime", "-m", "dsmc", "check", "specs/tcommit.dsm"]
    imports = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stderr
    assert "dsmc.checker.api" in imports
    tools = r"dsmc\.cli\.(?:suite|lsp|shipped|textmate)|dsmc\.base\.executor|pygls|multiprocessing"
    assert re.findall(tools, imports) == []
