"""The diagnostics for a checkpoint that cannot be used."""

from __future__ import annotations

from pathlib import Path

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.source import NOWHERE


def make_error(code: str, message: str, help: str) -> Mistakes:
    """Return an error that has no place in a spec."""
    return Mistakes((Diagnostic(code, message, NOWHERE, "", help),))


def report_mismatch(folder: Path, problem: str, advice: str) -> Mistakes:
    """Return the error for a checkpoint of another search."""
    message = f"the checkpoint in `{folder}` {problem}"
    return make_error("D709", message, f"{advice}, or start a new search in another directory")


def report_damage(file: Path, problem: str = "") -> Mistakes:
    """Return the error for a file that is not what was written, or that has another `problem`."""
    problem = problem or f"`{file.name}` is missing or has changed"
    message = f"the checkpoint in `{file.parent}` is damaged: {problem}"
    return make_error("D710", message, "delete it, or start a new search in another directory")
