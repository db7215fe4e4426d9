"""The file that is being explored, reloaded whenever it or one of its imports changes."""

from __future__ import annotations

import time
from pathlib import Path

from dsmc.analyses.explorer.paths import encode_path
from dsmc.analyses.explorer.session import Session
from dsmc.base.diagnostics import Mistakes
from dsmc.base.diagnostics.render import render_all
from dsmc.checker.api import check_alone
from dsmc.checker.options import Options
from dsmc.cli.options import describe_stop, known_answers
from dsmc.engine.outcome import Limits
from dsmc.engine.stop import catch_stop
from dsmc.frontend.compile import load
from dsmc.frontend.project import Job, Overrides
from dsmc.reports.basis import get_basis
from dsmc.reports.commands.check import build_check_document
from dsmc.reports.html import render_section
from dsmc.reports.page_failures import group_failures
from dsmc.traces.model import Trace
from dsmc.traces.page.document import Data, pack_sections
from dsmc.traces.page.trace_view import view_trace


class Workspace:
    """The models of a file. Not thread-safe."""

    def __init__(self, file: Path, model: str, overrides: Overrides) -> None:
        self.file = file
        self.model = model
        self.overrides = overrides
        self._version = time.time_ns()  # so that an open page notices a restart
        self._contents = {file: _read(file)}
        self._jobs: tuple[Job, ...] = ()
        self._sessions: dict[str, Session] = {}

    def poll(self) -> str:
        """Return the version, which changes when a file does."""
        contents = {path: _read(path) for path in self._contents}
        if contents != self._contents:
            self._contents = contents
            self._jobs = ()
            self._sessions = {}
            self._version += 1
        return str(self._version)

    def describe(self, model: str) -> Data:
        """Return the models and the sources. Raises `Mistakes`."""
        described = self.open_session(model).describe()
        names = [job.name for job in self._jobs]
        return described | {"models": names, "model": self.find_job(model).name}

    def open_session(self, model: str) -> Session:
        """Compile a model, once per version. Raises `Mistakes`."""
        job = self.find_job(model)
        if job.name not in self._sessions:
            self._sessions[job.name] = Session(job)
        return self._sessions[job.name]

    def find_job(self, model: str) -> Job:
        """Return the named model, or the default one if there is no such model. Raises `Mistakes`."""
        if not self._jobs:
            try:
                self._jobs = load(self.file, self.overrides)
            except Mistakes as errors:
                for error in errors.diagnostics:
                    path = Path(error.span.source.name)
                    self._watch(path)
                    if error.span.text.startswith('"'):  # an import that may yet be created
                        self._watch(path.parent / error.span.text.strip('"'))
                raise
            for parsed in (parsed for job in self._jobs for parsed in job.all_files):
                self._watch(Path(parsed.source.name))
        jobs = {job.name: job for job in self._jobs}
        return jobs.get(model) or jobs.get(self.model) or self._jobs[0]

    def _watch(self, path: Path) -> None:
        if path not in self._contents:
            self._contents[path] = _read(path)


def check_model(file: Path, model: str, overrides: Overrides, seconds: float) -> Data:
    """Check a model, in a worker process. Each view has the path from which to branch."""
    try:
        with catch_stop() as caught:
            job = Workspace(file, model, overrides).find_job(model)
            options = Options(limits=Limits(seconds=seconds), keep_going=True)
            report = check_alone(job, options, cache=known_answers(), on_smaller=None)
            document = build_check_document(report)
            sections = [render_section(document, get_basis(report), _view_with_path)]
            return pack_sections(sections, group_failures(sections))
    except Mistakes as errors:
        return {"errors": render_all(errors.diagnostics)}
    return {"errors": str(describe_stop(caught.reason))}


def _view_with_path(trace: Trace) -> Data:
    assert trace.execution is not None
    return view_trace(trace) | {"path": encode_path(trace.execution)}


def _read(path: Path) -> bytes | None:
    try:
        return path.read_bytes() if path.is_file() else None
    except (OSError, ValueError):
        return None
