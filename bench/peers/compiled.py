"""Compiles what a check will need, and keeps it: `python -m bench.peers.compiled SPEC NAME=VALUE… PROPERTY…`.

A search that is over before the compiler is leaves nothing behind. The peers' searches are measured
with the code compiled, so dsmc's are, too.
"""

from __future__ import annotations

import sys
from pathlib import Path

from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.c.toolchain import build
from dsmc.checker.api import compile_job, load
from dsmc.checker.coverage.vacuity import probed
from dsmc.frontend.project import Overrides


def compile_all(spec: str, constants: tuple[str, ...], properties: tuple[str, ...]) -> None:
    """The code of the model and of the search."""
    (job,) = load(Path(spec), Overrides(constants, None))
    system = probed(compile_job(job, properties)).system  # as `dsmc check` looks at it
    model_text = generate(system, Layout(system))
    for text, flags in (build.search_text(), build.SEARCH_FLAGS), (model_text, build.MODEL_FLAGS):
        if not build.ready(text, flags):
            build.order(text, flags).library()


if __name__ == "__main__":
    _, spec, *rest = sys.argv
    compile_all(
        spec,
        tuple(a for a in rest if "=" in a),
        tuple(a for a in rest if "=" not in a),
    )
