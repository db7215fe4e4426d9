"""A wheel that is built from the source distribution works without the checkout."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import lark
import pytest

from tests.support.common import ROOT


def build(kind, source):
    """Build an `sdist` or a `wheel` into the folder above `source`."""
    code = f"from setuptools.build_meta import build_{kind}; build_{kind}('..')"
    subprocess.run([sys.executable, "-c", code], cwd=source, check=True)


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    """The folder `dsmc` of the unpacked wheel. The tests edit it, to see that it is what runs."""
    folder = tmp_path_factory.mktemp("wheel")
    source = folder / "source"
    for name in ("dsmc", "specs", "models", "docs"):
        shutil.copytree(
            ROOT / name, source / name, ignore=shutil.ignore_patterns("*.pyc", "*.tables")
        )
    for name in (
        "pyproject.toml",
        "setup.py",
        "MANIFEST.in",
        "README.md",
        "CHANGELOG.md",
        "LICENSE",
    ):
        shutil.copy(ROOT / name, source)
    build("sdist", source)
    shutil.rmtree(source)
    subprocess.run(
        [sys.executable, "-m", "tarfile", "-e", *folder.glob("*.tar.gz"), folder], check=True
    )
    build("wheel", next(folder.glob("dsmc-*/setup.py")).parent)
    shutil.unpack_archive(next(folder.glob("*.whl")), folder / "installed", "zip")
    return folder / "installed/dsmc"


@pytest.fixture
def run(package, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    environment = {**os.environ, "PYTHONPATH": str(package.parent), "DSMC_CACHE": "cache"}
    return lambda *args: subprocess.check_output(
        [sys.executable, "-m", "dsmc", *args], env=environment, text=True
    )


def append(path, text):
    path.write_bytes(path.read_bytes() + text.encode())


def test_it_copies_an_example(package, run):
    shipped = package / "cli/shipped/specs/dekker.dsm"
    append(shipped, "# from the wheel\n")
    run("examples", "dekker")
    assert Path("specs/dekker.dsm").read_bytes() == shipped.read_bytes()


def test_it_imports_the_standard_components(package, run):
    append(package / "frontend/prelude/std/retry.dsm", "const FROM_THE_WHEEL = true\n")
    imports = 'import "std/retry.dsm"\nimport "std/broadcast.dsm"\n'
    Path("user.dsm").write_text(
        imports + "var on_air: bool\ninvariant i { on_air != FROM_THE_WHEEL }"
    )
    assert "holds" in run("check", "user.dsm")


def test_it_builds_parse_tables_only_if_the_shipped_ones_do_not_fit(package, run):
    Path("user.dsm").write_text("var x: bool\n")
    run("fmt", "user.dsm")
    assert not list(Path("cache").glob("*.tables"))

    grammar = package / "frontend/syntax/grammar.lark"
    original = grammar.read_bytes()
    append(grammar, "// edited\n")
    run("fmt", "user.dsm")
    grammar.write_bytes(original)
    assert list(Path("cache").glob("*.tables"))


def test_building_the_parse_tables_needs_only_lark(package, tmp_path):
    shutil.copytree(Path(lark.__file__).parent, tmp_path / "lark")
    without_other_libraries = [sys.executable, "-S", "-c", "import dsmc.frontend.syntax.parser"]
    environment = {**os.environ, "PYTHONPATH": str(package.parent)}
    subprocess.run(without_other_libraries, cwd=tmp_path, env=environment, check=True)


def test_it_prints_the_manual(package, run):
    docs = package / "cli/shipped/docs"
    shipped = {path.relative_to(docs) for path in docs.rglob("*")}
    written = {path.relative_to(ROOT / "docs") for path in ROOT.glob("docs/**/*")}
    assert shipped == {path for path in written if path.parts[0] != "design"}
    append(docs / "guide.md", "From the wheel.\n")
    guide = run("manual", "guide")
    assert guide.endswith("From the wheel.\n")
    assert "causal_order.svg in dsmc's repository" in guide
    assert str(docs / "payment.svg") in run("manual", "tutorial")
    index = run("manual")
    assert "(`dsmc manual faults`)" in index
    assert "(`dsmc manual reference/formats`)" in run("manual", "reference")


def test_it_leaves_out_the_pages_for_maintainers(package):
    assert list(ROOT.glob("dsmc/*/README.md"))
    assert list(package.glob("*/README.md")) == []


def test_it_prints_the_changelog(package, run):
    append(package / "cli/shipped/CHANGELOG.md", "From the wheel.\n")
    changelog = run("manual", "changelog")
    assert "\n### Corrected verdicts\n" in changelog
    assert changelog.endswith("From the wheel.\n")


def test_pytest_does_not_recompile_it(package, tmp_path):
    (tmp_path / "lamp.dsm").write_text(
        "var lit: bool\ninvariant i { not lit }\nmodel m { expect all hold }"
    )
    (tmp_path / "conftest.py").write_text(
        "import sys\n"
        "def pytest_unconfigure():\n"
        "    for name, module in list(sys.modules.items()):\n"
        "        if name.startswith('dsmc.checker'):\n"
        "            print('loaded by', type(module.__loader__).__name__, module.__file__)\n"
    )
    environment = {**os.environ, "PYTHONPATH": str(package.parent), "DSMC_CACHE": "cache"}
    command = [sys.executable, "-m", "pytest"]
    output = subprocess.check_output(command, cwd=tmp_path, env=environment, text=True)
    assert f"loaded by SourceFileLoader {package}" in output
    assert "AssertionRewritingHook" not in output


def test_it_has_every_module_that_is_imported_late(package, tmp_path):
    command = [sys.executable, "-P", ROOT / "tests/support/lazy_imports.py"]
    environment = {**os.environ, "PYTHONPATH": str(package.parent)}
    subprocess.run(command, cwd=tmp_path, env=environment, check=True)

    module = package / "frontend/lower/faults/pause.py"
    original = module.read_bytes()
    append(module, "raise RuntimeError('from the wheel')\n")
    broken = subprocess.run(
        command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False
    )
    module.write_bytes(original)
    assert "RuntimeError: from the wheel" in broken.stderr
