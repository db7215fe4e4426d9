"""Help pages and the reference generated from them."""

import json
from functools import partial

import click
import pytest

from dsmc.base.diagnostics.codes import CODES
from dsmc.cli import main
from dsmc.cli.docgen import cli_page
from tests.support.common import ROOT

pytestmark = pytest.mark.quick


def test_reference_page_is_current():
    assert (ROOT / "docs/reference/cli.md").read_text(encoding="utf-8") == cli_page(), (
        "run `make docs`"
    )


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, terminal_width=80)


@pytest.mark.parametrize("command", ["check", "test"])
def test_the_short_help_fits_on_a_screen_and_the_long_one_has_sections(run, command):
    short = run(command, "--help").output
    assert len(short.splitlines()) <= 32
    assert "--html" in short
    assert "--detail" in short
    assert "--engine" not in short

    lines = run(command, "--help-all").output.splitlines()
    assert [line for line in lines if line.endswith(":") and line[0] != " "] == [
        "Options:",
        "Output:",
        "Limits:",
        "Search:",
        "Parallel work:",
        "Reductions:",
        "Names for --without:",
    ]


@pytest.mark.parametrize("options", ["--engine c --help", "--help --engine=wrong --no-symmetry"])
def test_the_short_help_also_describes_the_options_on_the_command_line(run, options):
    output = run("check", "--quiet", *options.split()).output
    assert "Other options in your command:\n  --engine [auto|" in output
    assert output.count("--quiet") == 1


def test_without_does_what_the_hidden_flags_do(run):
    def count(*options):
        spec = str(ROOT / "specs/forgetful_commit.dsm")
        output = run("check", spec, "--always-reduce", "--json", *options).stdout
        return json.loads(output)[0]["statistics"]["states"]

    flags = count("--no-symmetry", "--no-dead-messages")
    assert count("--without", "symmetry,dead-messages") == flags > count()
    assert "'symetry' is not one of" in run("check", "x.dsm", "--without", "symetry").stderr


@pytest.mark.parametrize(
    ("text", "seconds"), [("30", 30), ("1e2", 100), ("30s", 30), ("1.5m", 90), ("1h", 3600)]
)
def test_a_time_limit_may_have_a_unit(text, seconds):
    context = main.commands["check"].make_context("check", ["x.dsm", "--max-time", text])
    assert context.params["max_time"] == seconds


@pytest.mark.parametrize("text", ["0s", "-1", "inf", "nan", "3 days"])
def test_a_time_limit_is_positive_and_finite(run, text):
    assert "Invalid value for '--max-time'" in run("check", "x.dsm", "--max-time", text).stderr


def test_explain_lists_the_codes(run):
    assert [line.split()[0] for line in run("explain").stdout.splitlines()] == sorted(CODES)


def test_every_option_is_described():
    params = [param for command in main.commands.values() for param in command.params]
    assert [
        p.name for p in params if isinstance(p, click.Option) and not (p.help or p.hidden)
    ] == []


def test_reference_page_covers_subcommands():
    assert "## dsmc history check\n\n    dsmc history check [OPTIONS]" in cli_page()
