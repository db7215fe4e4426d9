"""Simple questions about a spec, from which the corrections tell whether they apply to it."""

from __future__ import annotations

from dsmc.base.frozen import Node
from dsmc.checker.checkpoints.inputs import list_own_files, list_settings, normalise
from dsmc.frontend.project import Job
from dsmc.frontend.quoting import describe_clause, list_fault_clauses
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.program import check_spec
from dsmc.ir.system import System


def uses_library(job: Job, file: str) -> bool:
    """Return whether a spec uses a file of the standard library, such as "rpc"."""
    return any(parsed.source.name == f"prelude/std/{file}.dsm" for parsed in job.all_files)


def enables_constant(job: Job, file: str, constant: str) -> bool:
    """Return whether a constant of a standard component is positive in some instance."""
    values = check_spec(job.files, job.instance).constants if uses_library(job, file) else ()
    return any(name.endswith(f".{constant}") and literal.value for name, literal in values)


def list_words(job: Job) -> set[str]:
    """Return the tokens in the user's own files and settings. A missing keyword rules its construct out."""
    texts = [parsed.source.text for parsed in list_own_files(job)]
    texts += [node.span.text for node in list_settings(job)]
    return {word for text in texts for word in normalise(text).split()}


def list_nodes(job: Job) -> list[Node]:
    """Return all syntax nodes of the user's own files, without the library."""
    return [node for parsed in list_own_files(job) for node in inside(parsed.file)]


def list_faults(job: Job) -> list[str]:
    """Return the text of each fault that the job declares."""
    return [describe_clause(clause) for clause in list_fault_clauses(job)]


def has_fault(job: Job, *names: str) -> bool:
    """Return whether the job declares a fault of one of these kinds, such as "crash"."""
    return any(line.startswith(names) for line in list_faults(job))


def has_property(system: System, *kinds: type) -> bool:
    """Return whether the system has a property of one of these kinds, such as `Temporal`."""
    return any(isinstance(prop, kinds) for prop in system.properties)
