"""`python -m bench` lists the benchmarks, and runs sets of them."""

import re

import pytest

from bench.__main__ import BENCHMARKS, RELEASE, SETS, main
from bench.page import MAIN_PAGE

pytestmark = pytest.mark.quick


def test_without_a_name_it_lists_every_benchmark(monkeypatch, capsys):
    monkeypatch.setattr("sys.argv", ["bench"])
    main()
    assert re.findall(r"(?m)^[ *] (\w+) ", capsys.readouterr().out) == list(BENCHMARKS)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [(["lader"], "there is no benchmark `lader`"), (["all", "--help"], "`all` takes no options")],
)
def test_a_wrong_command_runs_nothing(arguments, message, monkeypatch):
    monkeypatch.setattr("sys.argv", ["bench", *arguments])
    with pytest.raises(SystemExit, match=message):
        main()


def test_a_set_goes_on_after_a_failure_and_reports_it(monkeypatch, capfd):
    monkeypatch.setitem(SETS, "release", ["start --only 'no such row'", "start --help"])
    monkeypatch.setattr("sys.argv", ["bench", "release"])
    with pytest.raises(SystemExit) as ending:
        main()
    assert ending.value.code == "failed: python -m bench start --only 'no such row'"
    assert "usage: python -m bench start" in capfd.readouterr().out


def test_the_release_measures_every_section_of_the_main_page():
    commands = re.findall(r"(?m)^\* `python -m bench (.*)`", MAIN_PAGE.read_text(encoding="utf-8"))
    assert commands == list(RELEASE)
