"""Writes the constants, faults and network of a job into the model of a saved scenario.

A model inherits whatever it does not set. If the spec later dropped a fault or a node, an unfixed bug would
pass its regression test. So the model also repeats what the spec itself declares, with two exceptions:

* A constant such as `QUORUM = N / 2` is a formula, which a fix may correct.
* A Boolean or enum constant selects code, as in `if FIXED`, unless a fault line uses it.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import Node
from dsmc.frontend.compile import unchosen
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.frontend.quoting import describe_clause, list_fault_clauses, quote_qualified
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.frontend.typecheck.expansion.networks import UNORDERED
from dsmc.frontend.typecheck.ineffective import depends_on_network
from dsmc.frontend.typecheck.program import check_spec
from dsmc.ir import types as t


def write_environment(job: Job) -> list[str]:
    """Return the lines of a model that keeps the job's environment when its spec changes."""
    items = list_items(job.files, job.instance)
    lines = [*_write_constants(job, items), *_write_faults(job), *_write_network(job, items)]
    if detector := job.instance.detector:
        lines.append(detector.span.text)
    else:
        lines += [item.span.text for item in items if isinstance(item, ast.Detector)][-1:]
    return lines


def _write_constants(job: Job, items: list[ast.Declaration]) -> Iterator[str]:
    given = {name.text: value for name, value in job.instance.constants}
    for name, value in given.items():
        yield f"const {name} = {value.span.text}"

    values = dict(check_spec(job.files, job.instance).constants)
    computed = {item.name.text for item in items if isinstance(item, ast.Const | ast.Function)}
    in_faults = set[str]().union(*map(_list_names, list_fault_clauses(job)))
    for item in items:
        if not isinstance(item, ast.Const) or item.value is None:
            continue
        name = item.name.text
        if name in given or name not in values or is_prelude(item.value.span.source):
            continue
        if computed & _list_names(item.value):
            continue

        line = f"const {name} = {quote_qualified(item.value)}"
        if isinstance(values[name].type, t.Bool | t.Enum) and name not in in_faults:
            yield f"# {line}  (left to the spec, because it may switch a fix)"
        else:
            yield line


def _list_names(node: Node) -> set[str]:
    return {part.text for part in inside(node) if isinstance(part, ast.Ident)}


def _write_faults(job: Job) -> list[str]:
    program = unchosen(job)
    faults = [describe_clause(clause) for clause in list_fault_clauses(job)]
    for message in program.messages:
        loss = f"lose {message.kind.name}"
        if message.lossy and not is_prelude(message.span.source) and loss not in faults:
            faults.append(loss)
    if faults or program.roles or job.instance.faults:
        return [f"faults {{ {'; '.join(faults)} }}"]
    return []


def _write_network(job: Job, items: list[ast.Declaration]) -> list[str]:
    if job.instance.network:
        return [job.instance.network.span.text]
    messages = [item for item in items if isinstance(item, ast.Message)]
    declared = [item for item in items if isinstance(item, ast.Network)]
    network = declared[-1] if declared else UNORDERED
    if not any(depends_on_network(message, network) for message in messages):
        return []  # the line would have no effect, and draw a warning
    return [quote_qualified(network) if declared else "network unordered"]
