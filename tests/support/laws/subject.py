"""A spec under test, and its plain check: unreduced, uncached, and compiled from the text."""

from __future__ import annotations

import functools
import json
import re
import tempfile
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from unittest import mock

from click.testing import CliRunner

from dsmc import Limits, Mistakes, Options, Overrides, load
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import check_program, compile_job, program_of
from dsmc.checker.cache.store import Cache, Store
from dsmc.checker.verdicts import Evidence
from dsmc.cli import main
from dsmc.engine.judge import expand, is_within
from dsmc.engine.sampling import list_nearest
from dsmc.frontend.lower.requests import list_unstated_events
from dsmc.frontend.lower.servers import find_cap_topology
from dsmc.frontend.syntax import ast
from dsmc.ir.system import Assertion
from dsmc.reduce.plan import NO_REDUCTIONS
from tests.support.declared import check
from tests.support.meaning.rewrites import edit_text, find_nodes, parse_text, replace_node
from tests.support.meaning.sample import ATTACHMENTS

RANGE_ERROR = "no_range_error"
#: The state limit of every check. The corpus stays well below it, so that a law can add a fault.
MAX_STATES = 2_500
PLAIN = Options(
    limits=Limits(states=MAX_STATES),
    reductions=NO_REDUCTIONS,
    to_the_end=True,
    engine="python",
    compiler="tcc",
    threads=1,
    minimise=False,
    hunt=False,
)
#: A check as users run it, with reductions, minimised counterexamples and the faults that they need.
ORDINARY = Options(limits=PLAIN.limits, compiler="tcc", threads=1)


class DoubtError(Exception):
    """A command has refused a spec for a doubt, so it claims nothing. The plain check ignores doubts."""


def invoke(arguments):
    """Run a command that must come to a verdict, and return Click's result. Raises `DoubtError`."""
    ran = CliRunner().invoke(main, arguments, catch_exceptions=False)
    has_only_doubts = set(re.findall(r"error\[D(\d)", ran.stderr)) == {"8"}
    if ran.exit_code == 2 and has_only_doubts:
        raise DoubtError
    assert ran.exit_code in (0, 1, 3), ran.output
    return ran


@dataclass(frozen=True)
class Spec:
    """A text with at most one model, and the texts of the files that it names, by file name."""

    name: str
    text: str
    files: dict[str, str] = field(default_factory=dict)


class Subject:
    """A spec in a folder of its own. The laws share its plain checks."""

    def __init__(self, spec, folder):
        self.spec, self.text, self.folder = spec, spec.text, folder
        self._reports = {}

    @functools.cached_property
    def syntax(self):
        return parse_text(self.text)

    @functools.cached_property
    def job(self):
        """The job as it is written, with its expectations and search settings."""
        return self.load()

    @property
    def report(self):
        return self.check()

    @property
    def verdicts(self):
        return list_verdicts(self.report)

    @functools.cached_property
    def unbounded(self):
        """The subject without `explore while`, which leaves liveness unknown, if it stays small."""
        bounds = find_nodes(self.syntax, ast.Explore)
        text = edit_text(self.text, [replace_node(bound, "") for bound in bounds])
        if not bounds or self.check(text).is_limited:
            return self
        return Subject(Spec(self.spec.name, text, self.spec.files), self.folder)

    @functools.cached_property
    def cache(self):
        return Cache(Store(self.folder / "answers"))

    @functools.cached_property
    def ordinary_report(self):
        """The ordinary check. It is the first to use the `cache`, which it fills."""
        return check(strip_model(self.job), ORDINARY, cache=self.cache, on_smaller=None)

    @functools.cached_property
    def suits_cap(self):
        """Whether the spec states the requests, the reasons for aborts and the servers that `cap` needs."""
        program = program_of(self.job)
        lacks_events = any(any(list_unstated_events(program, h)) for h in program.histories)
        return not (lacks_events or find_cap_topology(program).unclear_sends)

    def run(self, command, *flags):
        """Return the JSON that a command prints for the spec. Raises `DoubtError`."""
        ran = invoke([command, str(self.write()), "--json", *map(str, flags)])
        data = json.loads(ran.stdout)
        return data[0] if isinstance(data, list) else data

    def write(self, text=None):
        """Save the spec's text, or another in its place, and return the path."""
        text = self.text if text is None else text
        files = {**self.spec.files, "spec.dsm": text}
        for mark, name in ATTACHMENTS.items():
            if lines := re.findall(rf"(?m)^{re.escape(mark)}(.*)", text):
                files[name] = "\n".join(lines) + "\n"
        for name, content in files.items():
            (self.folder / name).write_text(content, encoding="utf-8")
        return self.folder / "spec.dsm"

    def load(self, text=None, *, constants=(), faults=None):
        """Return the job of a text under `-D` and `--faults`. Raises `Mistakes`."""
        (job,) = load(self.write(text), Overrides(tuple(constants), faults))
        return job

    def check(self, text=None, *, constants=(), faults=None, states=MAX_STATES):
        """Return the plain check of a text under `-D` and `--faults`. Raises `Mistakes`."""
        key = (self.text if text is None else text, tuple(constants), faults, states)
        if key not in self._reports:
            job = self.load(text, constants=constants, faults=faults)
            options = replace(PLAIN, limits=Limits(states=states))
            self._reports[key] = check_program(strip_model(job), program_of(job), options)
        return self._reports[key]


@contextmanager
def open_subject(spec):
    with tempfile.TemporaryDirectory(prefix="dsmc-laws-") as name:
        yield Subject(spec, Path(name))


@contextmanager
def omit_explanations():
    """Let plain checks validate their runs, but neither record them nor ask if a guarantee is vacuous."""

    def judge(evidence, number, *_):
        return evidence.judge_unexplained(number)

    with (
        mock.patch.object(Evidence, "_describe_run", judge),
        mock.patch("dsmc.checker.api.review_vacuity", lambda _, report: report),
    ):
        yield


def count_states(spec, most):
    """Count the states of a spec until there are more than `most`. An invalid spec has none."""
    with open_subject(spec) as subject:
        try:
            machine = PythonMachine(compile_job(subject.job))
        except Mistakes:
            return 0

    def list_successors(state):
        return expand(machine, state).successors if is_within(machine, state) else []

    return len(list_nearest(machine.initial()[0], list_successors, most + 1))


def strip_model(job):
    """Return a job without expectations and search settings. `explore while` stays."""
    return replace(job, expectations=(), settings=())


def list_verdicts(report):
    """Return `holds`, `violated` or `unknown` for each property. A reachable witness holds.

    A report lists range errors only if it found one, so only a complete search excludes them.
    """
    verdicts = {result.name: result.verdict.value for result in report.results}
    verdicts.setdefault(RANGE_ERROR, "holds" if report.statistics.complete else "unknown")
    return verdicts


def identify(prop):
    """Return what a property has in common with itself under other flags, and after a small edit.

    An assertion's name is not enough: its primes count those on its line that constants do not remove.
    """
    if not isinstance(prop, Assertion) or "assert" not in prop.span.text:
        return prop.name
    source, message = prop.span.source, prop.doc if '"' in prop.span.text else ""
    return Path(source.name).name, source.text.count("assert", 0, prop.span.start), message


def identify_all(report):
    """Return the identity of each property of a check, by name."""
    return {prop.name: identify(prop) for prop in report.system.properties}


def get_verdict(report, identity):
    """Return the verdict of a plain check on a property. An assertion that it lacks cannot fail."""
    verdicts = list_verdicts(report)
    for name, own in identify_all(report).items():
        if own == identity:
            return verdicts[name]
    is_assertion = isinstance(identity, tuple) or identity.startswith(("deadline_", "time_passes"))
    return "holds" if is_assertion else "missing"
