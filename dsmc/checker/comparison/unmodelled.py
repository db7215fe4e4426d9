"""Finds the specs that `dsmc test` would pass unread, because no model uses, imports or refines them.

`dsmc test` runs models. If a spec's last model is deleted, the spec can break while CI stays green.
So each such spec is compiled, and passes only if a check of it would have nothing to decide.
"""

from __future__ import annotations

from pathlib import Path

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.source import NOWHERE, Source, Span
from dsmc.frontend.compile import compile_job, load
from dsmc.frontend.syntax.foreign import resembles_spec
from dsmc.ir.system import NoError

_ADD_MODEL = "add `model default { expect all hold }`, or also name the folder with its models"
_MEND = "mend it, delete it, or also name the folder with the models that import it"


def diagnose_unmodelled(path: Path) -> tuple[Diagnostic, ...]:
    """Return the errors of a file that no model uses: none if it compiles and has no properties."""
    if not resembles_spec(path):
        return ()
    name = path.as_posix()
    start = Span(Source(str(path), ""), 0, 0)

    try:
        job = load(path)[0]
        system = compile_job(job)
    except Mistakes as mistakes:
        message = f"no model uses {name}, and it does not compile"
        return (Diagnostic("D726", message, start, help=_MEND), *mistakes.diagnostics)

    # Lowering adds `no_range_error` to every spec, even to a file of constants.
    properties = [prop for prop in system.properties if not isinstance(prop, NoError)]
    if not properties:
        return ()
    first = properties[0]
    message = f"no model checks the properties of {name}"
    place = start if first.span is NOWHERE else first.span
    return (Diagnostic("D726", message, place, f"`{first.name}` is never checked", _ADD_MODEL),)
