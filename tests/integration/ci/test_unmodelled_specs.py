"""`dsmc test` fails for a spec that no model uses, if it has errors or properties."""

from pathlib import Path

import pytest

pytest_plugins = ["pytester"]

LAMP = "var lit: bool = true\ninvariant shines { lit }\nmodel m { expect all hold }\n"
PROPERTIES = [
    "var x: bool = false\ninvariant safe { x }",
    "role A { var x: bool = false; quiescent done { x } }",
    "role A { on start { assert false } }",
    "history x: register<0..1> = 0\nguarantee linearizable(x)",
    "var x: bool = false\nno deadlock",
]


@pytest.fixture(autouse=True)
def _write_another_spec(pytester):
    Path("lamp.dsm").write_text(LAMP)


@pytest.mark.parametrize("text", PROPERTIES)
def test_the_run_fails(run_dsmc, text):
    Path("orphan.dsm").write_text(text)
    result = run_dsmc("test", "--junit", "junit.xml")
    assert result.exit_code == 2
    assert "error[D726]: no model checks the properties of orphan.dsm" in result.stderr
    assert "no model checks" in Path("junit.xml").read_text()


@pytest.mark.parametrize(
    "content",
    [
        b"const N = 3",
        b"component Part<Host> { role Host { invariant i { true } } }",
        b"\x89PNG\xff",
        b"model of the terrain\n1 2 3",
        b"# Nothing yet.",
    ],
)
def test_a_file_without_properties_of_its_own_passes(run_dsmc, content):
    Path("other.dsm").write_bytes(content)
    assert run_dsmc("test").exit_code == 0


@pytest.mark.parametrize(
    "text", ['import "lamp.dsm"', 'var x: bool = true\nrefines r of "lamp.dsm" { lit = x }']
)
def test_properties_from_another_file_count(run_dsmc, text):
    Path("orphan.dsm").write_text(text)
    result = run_dsmc("test")
    assert result.exit_code == 2
    assert "no model checks the properties of orphan.dsm" in result.stderr


@pytest.mark.parametrize(
    "content",
    [
        b"role A { on start { send Missing to A } }",
        b"role A { on start {",
        b'import "missing.dsm"',
        b"mesage Ping\nvar x: bool = true",
        b"# caf\xe9\nconst N = 3",
    ],
)
def test_a_spec_that_does_not_compile_fails(run_dsmc, content):
    Path("orphan.dsm").write_bytes(content)
    result = run_dsmc("test")
    assert result.exit_code == 2
    assert "no model uses orphan.dsm, and it does not compile" in result.stderr


def test_a_refined_spec_is_used(run_dsmc):
    Path("part.dsm").write_text("var x: bool = true\ninvariant safe { x }")
    Path("lamp.dsm").write_text(LAMP + 'refines r of "part.dsm" { x = lit }')
    assert "D726" not in run_dsmc("test").output


def test_an_imported_spec_is_checked(run_dsmc):
    Path("part.dsm").write_text("var x: bool = true\ninvariant safe { x }")
    Path("lamp.dsm").write_text('import "part.dsm"\n' + LAMP)
    assert run_dsmc("test").exit_code == 0


def test_a_selection_of_models_does_not_concern_other_specs(run_dsmc):
    Path("orphan.dsm").write_text(PROPERTIES[0])
    Path("lamp.dsm").write_text(LAMP + "model other { expect all hold }")
    assert run_dsmc("test", "--model", "other").exit_code == 0


def test_the_other_specs_are_still_judged(run_dsmc):
    Path("orphan.dsm").write_text(PROPERTIES[0])
    Path("lamp.dsm").write_text(LAMP + "role A { action idle when not lit { skip } }")
    result = run_dsmc("test")
    assert "it never runs" in result.output
    assert "not judged" not in result.output


def test_a_file_that_does_not_load_may_have_the_missing_model(run_dsmc):
    Path("orphan.dsm").write_text(PROPERTIES[0])
    Path("broken.dsm").write_text('import "orphan.dsm"\nmodel m { expect }')
    result = run_dsmc("test")
    assert result.exit_code == 2
    assert "D726" not in result.output


def test_pytest_fails_as_well(pytester):
    Path("orphan.dsm").write_text(PROPERTIES[0])
    Path("broken.dsm").write_text("const N = MISSING")
    result = pytester.runpytest()
    result.assert_outcomes(passed=1, failed=2)
    result.stdout.fnmatch_lines(["*no model uses broken.dsm, and it does not compile"])
    result.stdout.fnmatch_lines(["*no model checks the properties of orphan.dsm"])
