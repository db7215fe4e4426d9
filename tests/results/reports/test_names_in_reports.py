"""What reports call specs and assertions, and how they fit the terminal."""

import json

import pytest

SHOP = """import "std/database.dsm"
use db: Database<bool, bool>
role Shop { process { %s db.commit()
  assert db.rows.len == 0 } }
"""


@pytest.fixture
def run(run_dsmc, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def invoke(text, command, *options, **environment):
        (tmp_path / "my-shop.dsm").write_text(text)
        return run_dsmc(command, "my-shop.dsm", *options, env=environment).stdout

    return invoke


def list_rows(output):
    return [
        " ".join(line.split()) for line in output.splitlines() if line.endswith(("holds", "step"))
    ]


def test_assertions_of_a_component_are_listed_only_if_they_fail_or_are_selected(run):
    sound = SHOP % "db.begin()\n"
    assert list_rows(run(sound, "check")) == [
        "no_deadlock holds",
        "assert_line_5 holds",
    ]
    assert "Database db: assert_line_3 holds" in list_rows(
        run(sound, "check", "-p", "assert_line_3")
    )
    (report,) = json.loads(run(sound, "check", "--json"))
    assert "assert_line_3" in [one["name"] for one in report["properties"]]
    assert "Database db: assert_line_3 violated in 1 step" in list_rows(run(SHOP % "", "check"))


def test_a_spec_without_a_name_is_called_after_its_file(run, tmp_path):
    assert "my-shop" in run("invariant never { false }", "check", "--out", "out").splitlines()
    assert (tmp_path / "out/my-shop/never.txt").exists()


@pytest.mark.parametrize("columns", [60, 80, 200])
def test_the_table_of_models_fits_the_terminal(run, columns):
    names, faults = ("short", "long" * 10), "crash R at most 1; partition at most 1"
    models = "".join(f"model {name} {{ faults {{ {faults} }} }}\n" for name in names)
    output = run(f"role R[2] {{ }}\n{models}", "test", "--jobs", "1", COLUMNS=str(columns))
    assert max(map(len, output.splitlines())) <= columns
    assert all(f"my-shop: {name}" in output for name in names)
    assert " ".join(output.split()).count("partition at most 1") == 2


def test_new_takes_a_file_name(run_dsmc, tmp_path):
    assert run_dsmc("new", tmp_path / "my-bank.dsm").exit_code == 0
    assert "spec my_bank\n" in (tmp_path / "my-bank.dsm").read_text()
