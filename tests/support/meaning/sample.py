"""A spec to compare, with its model and constants."""

from __future__ import annotations

import re
import tempfile
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from dsmc.base.frozen import replace
from dsmc.frontend.project import Overrides, jobs_in

#: A generated spec is one text. Its comments with these marks are the files that it names.
ATTACHMENTS = {"#|": "abstract.dsm", "#>": "library.dsm"}


@dataclass(frozen=True)
class Sample:
    """Without a `model`, it is the first model of the file, if there is one."""

    path: Path
    model: str | None = None
    constants: tuple[str, ...] = ()

    def load(self):
        """Return the job without its expectations and search settings. Raises `Mistakes`."""
        jobs = jobs_in(self.path, Overrides(self.constants))
        named = [job for job in jobs if self.model in (None, job.name)]
        if not named:
            raise LookupError(f"{self.path} has no model {self.model}")
        return replace(named[0], expectations=(), settings=())


@contextmanager
def open_text(text, model=None, constants=()):
    """Write a text and its attachments to a temporary folder, and yield the sample."""
    with tempfile.TemporaryDirectory(prefix="dsmc-meaning-") as name:
        for mark, file in ATTACHMENTS.items():
            if lines := re.findall(rf"(?m)^{re.escape(mark)}(.*)", text):
                Path(name, file).write_text("\n".join(lines) + "\n", encoding="utf-8")
        Path(name, "spec.dsm").write_text(text, encoding="utf-8")
        yield Sample(Path(name, "spec.dsm"), model, constants)
