"""pytest collects models as tests: `pytest models/`.

A model with an unmet expectation fails and shows its trace. Nothing of dsmc is imported before there
is a `.dsm` file to collect. Before pytest 7 the plugin does nothing.
"""

from __future__ import annotations

import argparse
import math
import os
from collections.abc import Iterable
from contextlib import AbstractContextManager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from dsmc.frontend.project import Job

#: The names under which an item records its configuration and warnings. They also reach `--junitxml`.
_CONFIGURATION, _WARNING = "dsmc configuration", "dsmc warning"
#: pytest 7 introduced the stash, and `pathlib` paths in hooks.
_IS_SUPPORTED = hasattr(pytest, "StashKey")
if _IS_SUPPORTED:
    #: The collected files without models, and the real paths of those that some model uses.
    _UNMODELLED, _USED = pytest.StashKey[list[Path]](), pytest.StashKey[set[str]]()


def _parse_seconds(text: str) -> float:
    if not 0 < float(text) < math.inf:
        raise argparse.ArgumentTypeError(f"{text} is not a positive number of seconds")
    return float(text)


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options for the cache and the time limit."""
    group = parser.getgroup("dsmc")
    group.addoption(
        "--dsmc-cache", action="store_true", help="reuse cached verdicts for unchanged models"
    )
    group.addoption(
        "--dsmc-max-time",
        type=_parse_seconds,
        metavar="SECONDS",
        help="time limit for each model; an unknown result fails",
    )


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """List each model's configuration, unless `-q` is given, and each warning once.

    They are not Python warnings, which `-W error` would turn into failures.
    """
    stats = terminalreporter.stats
    reports = [report for outcome in ("passed", "failed") for report in stats.get(outcome, ())]
    recorded = [(r.nodeid, *pair) for r in reports for pair in getattr(r, "user_properties", ())]
    is_quiet = terminalreporter.config.getoption("verbose") < 0
    lines = [
        f"{node}: {text}"
        for node, name, text in recorded
        if name == _CONFIGURATION and not is_quiet
    ]
    warnings = (text for _, name, text in recorded if name == _WARNING)
    lines += dict.fromkeys((*warnings, *_list_unchecked(terminalreporter.config)))
    if lines:
        terminalreporter.section("dsmc")
        terminalreporter.line(_escape("\n".join(lines)))


def pytest_collection_finish(session: pytest.Session) -> None:
    """Let a model carry the list of unchecked files, since with xdist only the workers collect."""
    for item in [item for item in session.items if isinstance(item, ModelItem)][:1]:
        item.user_properties += [(_WARNING, line) for line in _list_unchecked(session.config)]


def _list_unchecked(config: pytest.Config) -> list[str]:
    used = config.stash.get(_USED, set())
    return [
        f"{_shown(path, config).as_posix()}: not checked: it declares no model, and no model uses it"
        for path in config.stash.get(_UNMODELLED, [])
        if os.path.realpath(path) not in used
    ]


def pytest_collect_file(file_path: Path, parent: pytest.Collector) -> pytest.Collector | None:
    """Collect the `.dsm` files."""
    if file_path.suffix != ".dsm":
        return None
    from dsmc.base.limits import LimitReached
    from dsmc.frontend.project import has_models

    kind: type[pytest.File] = ModelFile
    with suppress(LimitReached, MemoryError), _enforce_limits(parent.config):  # see `collect`
        kind = ModelFile if has_models(_shown(file_path, parent.config)) else _SpecFile
    if kind is _SpecFile and parent.session.isinitpath(file_path):
        return None  # pytest reports an argument without tests as an error
    collector: pytest.Collector = kind.from_parent(parent, path=file_path)
    return collector


def _escape(text: str) -> str:
    """Defuse CI runner commands: pytest's output does not pass through the streams of `dsmc`."""
    from dsmc.base.escaping import escape_workflow_commands

    return escape_workflow_commands(text)


def _enforce_limits(config: pytest.Config) -> AbstractContextManager[None]:
    from dsmc.base.limits import enforce

    return enforce(config.getoption("dsmc_max_time"))


class NotAsExpected(Exception):
    """A model does not meet its expectations. The text is its report."""


class _SpecFile(pytest.File):
    """A file without models. The summary names it, unless a model uses it."""

    def collect(self) -> Iterable[pytest.Item]:
        self.config.stash.setdefault(_UNMODELLED, []).append(self.path)
        return ()


class ModelFile(pytest.File):
    """A file with models."""

    def collect(self) -> Iterable[pytest.Item]:
        """A test for each model; a collection error if the file cannot be loaded."""
        from dsmc.base.diagnostics import Mistakes
        from dsmc.base.diagnostics.render import render_all
        from dsmc.base.limits import LimitReached
        from dsmc.engine.stop import stop_of
        from dsmc.frontend.compile import load

        try:
            with _enforce_limits(self.config):
                jobs = load(_shown(self.path, self.config))
        except (LimitReached, MemoryError) as error:
            raise self.CollectError(f"unknown: not loaded ({stop_of(error)})") from None
        except Mistakes as mistakes:
            raise self.CollectError(_escape(render_all(mistakes.diagnostics))) from None
        used = (os.path.realpath(one.source.name) for job in jobs for one in job.all_files)
        self.config.stash.setdefault(_USED, set()).update(used)
        for job in jobs:
            yield ModelItem.from_parent(self, name=job.name, job=job)


def _shown(path: Path, config: pytest.Config) -> Path:
    """The path as the user knows it."""
    try:
        return path.relative_to(config.invocation_params.dir)
    except ValueError:
        return path


def _needs_minimising(job: Job) -> bool:
    """An expected counterexample is never shown, and a default search finds its true length."""
    from dsmc.frontend.typecheck.models import ExpectProperty

    expected = (e.word for e in job.expectations if isinstance(e, ExpectProperty))
    return bool(job.settings) or "violated" not in expected


class ModelItem(pytest.Item):
    """A model as a test."""

    def __init__(self, *, job: Job, **rest: Any) -> None:
        super().__init__(**rest)
        self._job = job
        self.funcargs: dict[str, object] = {}  # pytest-lsp fails every item that lacks this

    def runtest(self) -> None:
        """Check the model."""
        from dsmc.base.diagnostics.render import render
        from dsmc.checker.options import Options
        from dsmc.cli.suite.cases import Settings, run_case
        from dsmc.engine.outcome import Limits
        from dsmc.reports.cases import UNDECIDED, UNMET

        limits = Limits(seconds=self.config.getoption("dsmc_max_time"))
        options = Options(
            limits=limits, handler_coverage=False, minimise=_needs_minimising(self._job)
        )
        use_cache = self.config.getoption("dsmc_cache")
        case = run_case(Settings(options, use_cache, show_search=False), self._job)
        if case.interrupted:
            raise KeyboardInterrupt
        if case.scope:
            self.user_properties.append((_CONFIGURATION, case.scope))
        warnings = (render(one).rstrip() for one in case.diagnostics if one.is_warning)
        uncovered = (f"{case.file.as_posix()}::{line}" for line in case.uncovered)
        reservations = (f"{self.nodeid}: {line}" for line in case.reservations)
        self.user_properties += [
            (_WARNING, text) for text in (*warnings, *reservations, *uncovered)
        ]
        if not case.passed:
            unmet = (one.text for one in case.findings if one.rule in (UNMET, UNDECIDED))
            lines = "".join(f"{text.removeprefix(f'{self.name}: ')}\n" for text in unmet)
            raise NotAsExpected(f"{lines}\n{case.details}".lstrip())

    def repr_failure(self, excinfo: pytest.ExceptionInfo[BaseException], style: Any = None) -> Any:
        """The report, without a traceback."""
        if isinstance(excinfo.value, NotAsExpected):
            return _escape(str(excinfo.value))
        return super().repr_failure(excinfo, style)

    def reportinfo(self) -> tuple[Path, int, str]:
        """Where the model is."""
        return self.path, self._job.span.line - 1, f"model {self.name}"


if (
    not _IS_SUPPORTED
):  # pytest loads the plugin in every project, and rejects hooks that it cannot call
    del pytest_addoption, pytest_collect_file, pytest_collection_finish, pytest_terminal_summary
