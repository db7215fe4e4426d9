"""Finds the properties that `dsmc test` would leave unchecked because their spec has no model.

`dsmc test` runs models. If a spec's last model is deleted, its invariants can break while CI stays green.
"""

from __future__ import annotations

from pathlib import Path

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Source
from dsmc.checker.expectations import PropertyNode
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse
from dsmc.frontend.typecheck.traffic import inside

_Checked = PropertyNode | ast.NoDeadlock | ast.NoAnomaly | ast.Guarantee | ast.AssertStatement
_HELP = "add `model default { expect all hold }`, or also name the folder with its models"


def diagnose_unmodelled(path: Path) -> Diagnostic | None:
    """Return an error at the first property of a file that no model uses, or None if it has none."""
    try:
        if not path.is_file():
            return None
        source = Source.read(path)
    except (OSError, UnicodeError):
        return None  # other programs use the suffix `.dsm` too

    for item in parse(source).file.items:
        if isinstance(item, ast.Component):
            continue  # its properties belong to the specs that use it
        for node in inside(item):
            if isinstance(node, _Checked):
                message = f"no model checks the properties of {path.as_posix()}"
                return Diagnostic("D726", message, node.span, "never checked", _HELP)
    return None
