"""The shell steps of `action.yml` work, when they are run as GitHub's runner runs them."""

import os
import re
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest
import yaml

ROOT = Path(__file__).parents[2]
ACTION = yaml.safe_load((ROOT / "action.yml").read_text(encoding="utf-8"))
STEPS = ACTION["runs"]["steps"]
LAMP = "var lit: bool = true\ninvariant shines { lit }\nmodel m { expect all hold }\n"

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="the steps need bash")


class Job:
    """A stand-in for the runner. It skips the steps that use other actions."""

    def __init__(self, folder, **inputs):
        self.workspace = folder / "work space"
        self.temp = folder / "temporary files"
        self.summary = self.temp / "summary.md"
        self.workspace.mkdir()
        self.temp.mkdir()
        defaults = {name: declared["default"] for name, declared in ACTION["inputs"].items()}
        #: The value of each expression, as if dsmc had been installed where these tests run.
        self.values = {f"inputs.{name}": value for name, value in (defaults | inputs).items()}
        self.values["steps.python.outputs.python-path"] = sys.executable
        self.values["steps.install.outputs.dsmc"] = str(Path(sysconfig.get_path("scripts"), "dsmc"))

    def run(self, step_id, **variables):
        (step,) = (step for step in STEPS if step.get("id") == step_id)
        outputs = self.temp / "outputs"
        outputs.write_text("")
        environment = os.environ | variables
        environment |= {
            "RUNNER_TEMP": str(self.temp),
            "RUNNER_OS": "Linux",
            "RUNNER_ARCH": "X64",
            "GITHUB_RUN_ID": "7",
            "GITHUB_RUN_ATTEMPT": "1",
            "GITHUB_OUTPUT": str(outputs),
            "GITHUB_STEP_SUMMARY": str(self.summary),
        }
        environment |= {name: self._expand(text) for name, text in step["env"].items()}

        shell = ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", step["run"]]
        ran = subprocess.run(
            shell, cwd=self.workspace, env=environment, capture_output=True, text=True, check=False
        )
        for line in outputs.read_text().splitlines():
            name, _, value = line.partition("=")
            self.values[f"steps.{step_id}.outputs.{name}"] = value
        return ran

    def test_models(self):
        assert self.run("cache").returncode == 0
        return self.run("test")

    def _expand(self, text):
        return re.sub(r"\$\{\{ (\S+) \}\}", lambda found: self.values[found[1]], text)


def test_it_installs_the_dsmc_in_its_own_folder(tmp_path):
    action_folder = tmp_path / "the action"
    ignored = shutil.ignore_patterns("__pycache__")
    for name in ("dsmc", "docs", "specs", "models"):
        shutil.copytree(ROOT / name, action_folder / name, ignore=ignored)
    for name in ("pyproject.toml", "setup.py", "README.md", "CHANGELOG.md", "LICENSE"):
        shutil.copy(ROOT / name, action_folder)
    job = Job(tmp_path)
    (job.workspace / "lamp.dsm").write_text(LAMP)
    (job.workspace / "pip.py").write_text("raise SystemExit('a file of the repository ran')")

    # The dependencies come from the environment of these tests, so that no index is needed.
    libraries = {"PYTHONPATH": sysconfig.get_path("purelib")}
    offline = {"PIP_NO_INDEX": "1", "PIP_NO_BUILD_ISOLATION": "0", "PIP_NO_COMPILE": "0"}
    installed = job.run("install", GITHUB_ACTION_PATH=str(action_folder), **libraries, **offline)
    assert installed.returncode == 0, installed.stderr
    assert Path(job.values["steps.install.outputs.dsmc"]).is_relative_to(job.temp)

    job.run("cache")
    tested = job.run("test", **libraries)
    assert tested.returncode == 0, tested.stderr


def test_a_bug_fails_the_job_and_leaves_a_summary_and_a_cache(tmp_path):
    job = Job(tmp_path, paths="specs\nmodels\n", options="--threads 1 --junit junit.xml")
    for folder, text in (("specs", LAMP), ("models", LAMP.replace("true", "false"))):
        (job.workspace / folder).mkdir()
        (job.workspace / folder / "lamp.dsm").write_text(text)

    assert job.test_models().returncode == 1
    assert "shines" in job.summary.read_text()
    assert (job.workspace / "junit.xml").exists()
    assert list(Path(job.values["steps.cache.outputs.folder"], "answers").iterdir())
    assert "cached" in job.test_models().stdout


def test_the_cache_is_saved_after_a_failure():
    (save,) = (step for step in STEPS if "cache/save" in step.get("uses", ""))
    assert "!cancelled()" in save["if"]


def test_jobs_with_other_arguments_have_other_caches(tmp_path):
    job = Job(tmp_path)
    job.run("cache")
    first_key = job.values["steps.cache.outputs.key"]
    assert first_key.startswith(job.values["steps.cache.outputs.prefix"])

    job.values["inputs.paths"] = "models"
    job.run("cache")
    assert not first_key.startswith(job.values["steps.cache.outputs.prefix"])


@pytest.mark.parametrize("name", ["paths", "options"])
@pytest.mark.parametrize("text", ["$(touch ran) `touch ran`; touch ran", "*.dsm"])
def test_an_input_stays_text(tmp_path, name, text):
    job = Job(tmp_path, **{name: text})
    (job.workspace / "lamp.dsm").write_text(LAMP)
    tested = job.test_models()
    assert tested.returncode == 2
    assert f"there is no file `{text.split()[0]}`" in tested.stderr
    assert not (job.workspace / "ran").exists()


def test_no_script_contains_an_expression():
    assert not [step for step in STEPS if "${{" in step.get("run", "")]
