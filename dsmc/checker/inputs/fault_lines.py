"""The fault lines of a job's source, each with the faults that it declares."""

from __future__ import annotations

from collections.abc import Container

from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.quoting import list_fault_clauses
from dsmc.frontend.syntax import ast
from dsmc.ir.protocol import Fault

_COMMA = ast.Word(",")


class FaultLine(Frozen):
    """A line of a `faults` block, with one fault for each of its targets."""

    clause: ast.FaultClause
    faults: tuple[Fault, ...]

    @property
    def kind(self) -> str:
        """The name of the fault."""
        return self.faults[0].name

    def remove_targets(self, removed: Container[Fault]) -> ast.FaultClause | None:
        """Return the line without the targets of some faults, or None if no target is left.

        Example: removing the loss of `Ack` from `lose Request, Ack` gives `lose Request`.
        """
        # The span of a fault ends with its target, so that offset identifies the word to remove.
        removed_ends = {fault.span.end for fault in self.faults if fault in removed}
        if all(fault.span.end in removed_ends for fault in self.faults):
            return None
        parts = list(self.clause.parts)
        for word in self.clause.parts:
            if word.span.end in removed_ends:
                place = next(n for n, part in enumerate(parts) if part is word)
                # Remove the comma before the target, or else the one after it.
                first = place - 1 if parts[place - 1] == _COMMA else place
                del parts[first : first + 2]
        return replace(self.clause, parts=tuple(parts))


def list_fault_lines(job: Job) -> list[FaultLine]:
    """Pair each line of the job's `faults` blocks with the faults that it declares. Raises `Mistakes`.

    A line with several targets, such as `lose Request, Ack`, declares one fault for each.
    """
    lines = []
    rest = unchosen(job).faults  # in the order of their lines
    for clause in list_fault_clauses(job):
        shared = rest[0].shared  # the faults of a line with several targets have this in common
        count = sum(fault.shared == shared for fault in rest) if shared else 1
        lines.append(FaultLine(clause, rest[:count]))
        rest = rest[count:]
    return lines


def list_loss_lines(job: Job) -> list[FaultLine]:
    """Return a `lose` line for each `lossy` message. Under `make_reliable`, they mean the same."""
    lines = []
    for message in unchosen(job).messages:
        if message.lossy:
            name = message.kind.name
            span = message.span
            clause = ast.FaultClause((ast.Word("lose"), ast.Word(name).at(span))).at(span)
            fault = Fault("lose", None, name, "", None, frozenset()).at(span)
            lines.append(FaultLine(clause, (fault,)))
    return lines
