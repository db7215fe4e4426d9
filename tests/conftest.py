"""Fixtures and Hypothesis profiles."""

from __future__ import annotations

import functools
import gc
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from click.testing import CliRunner, Result
from hypothesis import HealthCheck, settings

from dsmc.backends.c.toolchain import build, selftest
from dsmc.backends.c.toolchain.build import CompileError
from dsmc.base.interpreter import raise_interpreter_limits, reserve_stack
from dsmc.checker.api import Options, Report, check, compile_job, load
from dsmc.cli import main
from dsmc.engine.outcome import Limits
from dsmc.frontend.project import Job, Overrides
from dsmc.ir.system import System
from tests.support import verify
from tests.support.common import LazyJob
from tests.support.miniature import ScriptedRuntime, count_shared_states, use_runtime
from tests.support.tiers import (  # noqa: F401 - hooks
    pytest_addoption,
    pytest_collection_modifyitems,
    pytest_configure,
    pytest_ignore_collect,
)
from tests.support.verdicts import Verdicts, find_verdicts

# Show both sides of a failed assertion in these modules too.
pytest.register_assert_rewrite(
    "tests.support.agreement",
    "tests.support.drivers",
    "tests.support.explanations",
    "tests.support.liveness_c",
    "tests.support.meaning.assertions",
    "tests.support.proofs",
    "tests.support.reduced",
    "tests.support.results",
    "tests.support.saturation",
    "tests.support.symbolic.cases",
)

# Stored files include models that are meant to fail. `make test-platforms` names its own folder.
collect_ignore = ["data", "platforms", "releases/programs"]

os.environ["DSMC_STRICT_REDUCTIONS"] = "1"  # no fallback may hide a defect, in any process
os.environ["DSMC_PROGRESS"] = "0"  # output must not depend on the load
os.environ["DSMC_CACHE"] = ""  # collection and module fixtures must not use the user's cache either
os.environ.pop("COLUMNS", None)  # tables must not depend on the terminal that started the tests
for name in [name for name in os.environ if name.startswith("GITHUB_")]:
    del os.environ[name]  # nor on a job of GitHub, whose variables change the paths in reports
# All processes of a run share their compiled C. The first one makes the folder, and others inherit it.
if "DSMC_CODE_CACHE" not in os.environ:
    _code_cache = tempfile.TemporaryDirectory(prefix="dsmc-tests-", ignore_cleanup_errors=True)
    os.environ["DSMC_CODE_CACHE"] = _code_cache.name
gc.set_threshold(500_000)  # most allocations are acyclic trees and states
verify.install()
raise_interpreter_limits()  # as the command line does for the internal functions
pytest.Function.runtest = reserve_stack(pytest.Function.runtest)  # likewise

settings.register_profile(
    "dsmc",
    max_examples=12,
    deadline=None,
    print_blob=True,
    derandomize=True,  # the same every time; `many` looks for what is new
    suppress_health_check=[HealthCheck.too_slow],
)
#: `pytest --hypothesis-profile=many` gives the tests far more random input.
settings.register_profile(
    "many", settings.get_profile("dsmc"), max_examples=2_000, derandomize=False
)
settings.load_profile("dsmc")


def _freeze_survivors() -> None:
    """Collect the garbage, and keep the collector from scanning what is left again."""
    gc.collect()
    gc.freeze()


def pytest_collection_finish() -> None:
    """The collected tests and models last for the whole run."""
    _freeze_survivors()


def pytest_runtest_logfinish() -> None:
    """What outlives a test is mostly cached for later ones. Its garbage is cheapest to find at once."""
    _freeze_survivors()


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> None:
    """Load the models that a test takes as parameters."""
    for name, value in pyfuncitem.funcargs.items():
        if isinstance(value, LazyJob):
            pyfuncitem.funcargs[name] = value.load()


@pytest.fixture(autouse=True, scope="session")
def _tested_tinycc() -> None:
    """Keep TinyCC's self-test out of whichever test comes first, which may have a time limit."""
    with suppress(CompileError):
        selftest.require_tinycc(build.search_text())


@pytest.fixture(autouse=True)
def _no_cache(monkeypatch: pytest.MonkeyPatch) -> None:
    """Tests search, and no test sees what another found."""
    monkeypatch.setenv("DSMC_CACHE", "")


@pytest.fixture
def spec(tmp_path: Path) -> Callable[[str], Path]:
    """Writes a text to a file and gives its path."""

    def write(text: str, name: str = "spec.dsm") -> Path:
        path = tmp_path / name
        path.write_text(text, encoding="utf-8")
        return path

    return write


@pytest.fixture
def unpack_release(tmp_path: Path) -> Callable[[str], Path]:
    """Gives this test's own copy of the files that a release stored, as in `unpack_release("0.9.0")`."""

    @functools.cache
    def unpack(version: str) -> Path:
        archive = Path(__file__).parent / "releases" / "archives" / f"{version}.zip"
        shutil.unpack_archive(archive, tmp_path / version)
        return tmp_path / version

    return unpack


@pytest.fixture(scope="session")
def run_dsmc() -> Callable[..., Result]:
    """Runs a command in this process, as in `run_dsmc("check", path, "--threads", 1)`.

    Options such as `input` and `env` go to Click's `CliRunner.invoke`. An uncaught exception gives
    exit code 1, as a violation does. Pass `catch_exceptions=False` to have it raised instead.
    """

    def run(*arguments, **options):
        return CliRunner().invoke(main, [str(argument) for argument in arguments], **options)

    return run


def _check_text(
    run: Callable[[Job, Options], Report | Verdicts],
    spec: Callable[[str], Path],
    text: str,
    faults: str | None = None,
    limits: Limits | None = None,
) -> Report | Verdicts:
    (job,) = load(spec(text), Overrides((), faults))
    return run(job, Options(limits=limits or Limits(), to_the_end=True))


@pytest.fixture
def explained(spec: Callable[[str], Path]) -> Callable[..., Report]:
    """Checks a text to the end, with the faults of a string."""
    return functools.partial(_check_text, check, spec)


@pytest.fixture
def checked(spec: Callable[[str], Path], request: pytest.FixtureRequest) -> Callable[..., Report]:
    """Like `explained`, but a test marked `verdicts` skips the explanations."""
    is_brief = request.node.get_closest_marker("verdicts")
    return functools.partial(_check_text, find_verdicts if is_brief else check, spec)


@pytest.fixture
def lowered(spec: Callable[[str], Path]) -> Callable[..., System]:
    """The system of a text."""

    def run(text: str, faults: str | None = None) -> System:
        (job,) = load(spec(text), Overrides((), faults))
        return compile_job(job)

    return run


@pytest.fixture
def early_open_loops(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let the symbolic search give up on a loop that does not close at once, instead of after seconds."""
    monkeypatch.setattr("dsmc.search.symbolic.widening.MOST_EFFORT", 300)


@pytest.fixture
def no_work_edges(monkeypatch: pytest.MonkeyPatch) -> None:
    """Leave stuck states to the other methods, as if the search at rest had kept no edges of work."""
    monkeypatch.setattr("dsmc.checker.strategies.queries._can_show_work_ends", lambda *_: False)


@pytest.fixture
def second_worker() -> Iterator[ScriptedRuntime]:
    """Give a test of threads a runtime that has them, and fail unless a second worker expands a state.

    For a small spec, set `second_worker.is_miniature` first.
    """
    try:
        build.compiler()
    except CompileError as error:
        pytest.skip(f"TinyCC has no threads, and {error}")
    before = count_shared_states()
    with use_runtime(ScriptedRuntime()) as runtime:
        yield runtime
    assert count_shared_states() > before, "no second worker did any work"
