"""The law that the exit code follows from the verdicts and the `expect` lines.

`derive_exit_code` is written from the manual (language.md, "Models", and failures.md).
It reads only the JSON report, and never its `surprises`, which are what it tests.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
from typing import NamedTuple

from dsmc.ir import system as y
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.laws.subject import MAX_STATES, invoke

PASSED, FAILED, UNKNOWN = 0, 1, 3
COMMANDS = (
    "check",
    "test",
    "check --no-strict",
    "test --no-strict",
    "pytest",
    "pytest --dsmc-no-strict",
)
_IMPLICIT = (y.NoError, y.Assertion, y.NoDeadlock)
_WORDS = ("holds", "violated")


class Model(NamedTuple):
    """The `expect` lines of a model, and what a reader of its spec knows about the properties."""

    #: The verdict that a line gives each of some properties.
    lines: dict[str, str]
    expects_all: bool
    #: Deadlocks, range errors and assertions.
    implicit: frozenset[str]
    #: The guarantee of each part at rest.
    guarantees: dict[str, str]

    def write(self):
        lines = [f"expect {name} {verdict}" for name, verdict in self.lines.items()]
        if self.expects_all:
            lines.append("expect all hold")
        return f"\nmodel judged {{ {'; '.join(lines)} }}\n"


def find_wanted_verdict(model, name):
    """Return the verdict that a property must have, or None if it may have any."""
    if name in model.lines:
        return model.lines[name]
    if model.expects_all or not model.lines or name in model.implicit or name == "no_range_error":
        return "holds"
    if model.lines.get(model.guarantees.get(name)) == "holds":
        return "holds"
    return "holds" if "violated" not in model.lines.values() else None


def derive_exit_code(model, report, *, is_strict):
    """Return the exit code that the manual gives for a JSON report."""
    codes = set()
    for prop in report["properties"]:
        wanted = find_wanted_verdict(model, prop["name"])
        if owner := prop.get("reading_of"):
            wanted = "holds" if find_wanted_verdict(model, owner) == "holds" else None
        elif wanted is None and prop["verdict"] == "violated":
            codes.add(FAILED)  # no other model accounts for this further violation
        if wanted and prop["verdict"] != wanted:
            codes.add(UNKNOWN if prop["verdict"] == "unknown" else FAILED)
        if prop["vacuity"] and prop["vacuity"]["whole"] and not (owner or prop.get("excuses")):
            codes.add(UNKNOWN)
    if is_strict and any(caveat["kind"] == "dead-code" for caveat in report["caveats"]):
        codes.add(FAILED)
    return min(codes, default=PASSED)


def draw_model(report, rng):
    """Return lines that are mostly true of a plain check, so that a single property decides the code."""
    guarantees = {}
    for observer in report.system.observers:
        guarantee = observer.promise.property
        parts = [name for name in observer.properties if name != guarantee]
        guarantees |= dict.fromkeys(parts, guarantee)

    lines = {}
    for result in report.results:
        is_named = rng.random() < (0.25 if result.name in guarantees else 0.8)
        if is_named and result.word in _WORDS and re.fullmatch(r"\w+", result.name):
            lines[result.name] = result.word if rng.random() < 0.9 else rng.choice(_WORDS)
    implicit = (prop.name for prop in report.system.properties if isinstance(prop, _IMPLICIT))
    return Model(lines, rng.random() < 0.2, frozenset(implicit), guarantees)


def _is_ambiguous(model, report):
    """The report does not say if a part fails only because its guarantee does, or which review stopped."""
    violated = {prop["name"] for prop in report["properties"] if prop["verdict"] == "violated"}
    for part, guarantee in model.guarantees.items():
        if {part, guarantee} <= violated and part not in model.lines:
            return True
    kinds = {caveat["kind"] for caveat in report["caveats"]}
    return "incomplete-review" in kinds


def run_command(command, path):
    """Return the exit code of a command, and the JSON report of the same check."""
    program, *flags = command.split()
    if program == "pytest":
        _, report = run_command("test --no-strict" if flags else "test", path)
        arguments = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", path.name, *flags]
        ran = subprocess.run(arguments, cwd=path.parent, capture_output=True, check=False)
        return ran.returncode, report

    limits = ["--max-states", str(20 * MAX_STATES), "--threads", "1", "--no-cache"]
    ran = invoke([program, str(path), "--json", *flags, *limits])
    (report,) = json.loads(ran.stdout)
    return ran.exit_code, report


def compare_exit_code(subject, model, command):
    """Return the outcome of one command on a spec with a model."""
    found, report = run_command(command, subject.write(subject.text + model.write()))
    is_strict = not command.endswith("no-strict")
    if _is_ambiguous(model, report):
        return skip("the report leaves the code open")

    derived = derive_exit_code(model, report, is_strict=is_strict)
    if command.startswith("pytest"):
        derived = min(derived, FAILED)  # an unknown result fails the test
    if found == derived:
        return AGREES
    return differ(f"exit code {found} instead of {derived}", f"{command}:{model.write()}")


def check_exit_codes(subject, rng):
    if subject.job.name:
        return
    for command in rng.choices(COMMANDS, weights=(4, 4, 2, 2, 1, 1), k=2):
        yield compare_exit_code(subject, draw_model(subject.report, rng), command)


LAWS = (
    Law(
        "exit-code",
        "The exit code of `check`, `test` and pytest follows from the verdicts and the `expect` lines.",
        check_exit_codes,
        max_skipped=0.3,
        rate=0.5,
    ),
)
