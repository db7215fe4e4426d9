"""Writes a digest of what is generated for each spec that is named: `python -m tests.support.texts SPEC…`.

With `--reduced` first, it writes what a checkpoint depends on after the reductions instead.
"""

from __future__ import annotations

import hashlib
import sys
from pathlib import Path

from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.c.codegen.support import find_obstacle
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job, load
from dsmc.checker.cache.key import write_out
from dsmc.ir.system import APART, Temporal
from dsmc.reduce.interface import Goal, describe, list_names
from dsmc.reduce.passes import reduce_system
from dsmc.reduce.plan import Reductions
from dsmc.reduce.symmetry.detect import symmetry
from dsmc.smt.workspace import new_workspace


def digest(path: Path) -> str:
    """Of the texts of the first model of a file: the reference's, C, and C with symmetry."""
    system = compile_job(load(path)[0])
    texts = [PythonMachine(system).source]
    if not find_obstacle(system):
        layout, types = Layout(system), symmetry(system).types
        texts += [generate(system, layout, named) for named in ((), types)]
    return hashlib.sha256("\n".join(texts).encode()).hexdigest()


@new_workspace()
def describe_reduced(path: Path) -> str:
    """Return the reductions of the first model, a digest of their results, and what breaks symmetry."""
    system = compile_job(load(path)[0])
    names = list_names(p for p in system.properties if not isinstance(p, (Temporal, *APART)))
    parts = reduce_system(system, Goal(names, names, Reductions()))
    text = "".join(write_out(p.system) + generate(p.system, Layout(p.system)) for p in parts)
    reasons = [reason.type.name for reason in symmetry(system).reasons]
    return f"{describe(parts)} {hashlib.sha256(text.encode()).hexdigest()} {reasons}"


if __name__ == "__main__":
    is_reduced = sys.argv[1] == "--reduced"
    for name in sys.argv[1 + is_reduced :]:
        sys.stdout.write(f"{name} {(describe_reduced if is_reduced else digest)(Path(name))}\n")
