"""The fault lines of a spec as text, for `--faults`."""

from __future__ import annotations

from dataclasses import dataclass

from dsmc.frontend.quoting import describe_clause, list_fault_clauses
from dsmc.frontend.syntax import ast
from dsmc.ir.faults import FAULTS


@dataclass(frozen=True)
class FaultLine:
    clause: ast.FaultClause

    @property
    def text(self):
        return describe_clause(self.clause)

    @property
    def kind(self):
        return max((kind for kind in FAULTS if f"{self.text} ".startswith(f"{kind} ")), key=len)

    @property
    def targets(self):
        """The roles, messages or labels that the line names."""
        words = [part.text for part in self.clause.parts if isinstance(part, ast.Word)]
        keywords = " ".join((self.kind, *FAULTS[self.kind].words)).split()
        return [word for word in words if word not in keywords]

    @property
    def budget(self):
        """The number after `at most`. It is None if there is none, or an expression."""
        for part in self.clause.parts:
            if isinstance(part, ast.AtMost) and isinstance(part.limit, ast.Number):
                return int(part.limit.span.text)
        return None

    def with_budget(self, budget):
        """Return the text with another budget."""
        if any(isinstance(part, ast.AtMost) for part in self.clause.parts):
            return describe_clause(self.clause, budget)
        head, when, condition = self.text.partition(" when ")
        return f"{head} at most {budget}{when}{condition}"


def list_lines(job):
    return [FaultLine(clause) for clause in list_fault_clauses(job)]


def join_lines(texts):
    return "; ".join(filter(None, texts))
