"""Makes mutants of the designs in `tests/data/stores`, each with one change to the protocol.

A line marked `# workload` never changes. One marked `# answer` only moves, as when a store answers
too early. The events of the history are recorded in `clients.dsm`, which is not mutated.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import groupby, permutations

#: A statement that fills a line of a body. A `let` stays, because later lines need its name.
_STATEMENT = re.compile(r" {4,}(?!let |if )\w.*[^{]")
_REPLACEMENTS = (
    (r"if .* \{$", "if true {"),
    (r"if .* \{$", "if false {"),
    (r"if (.*) \{$", r"if not (\1) {"),
    (r"\btrue\b", "false"),
    (r"\bfalse\b", "true"),
    (r" \+ 1\]", "]"),
    (r"\b1 - ", ""),
    (r"(\] := )(t|begun|before)$", r"\g<1>0"),
    (r"reply Accepted", "reply Refused"),
    (r"reply Refused", "reply Accepted"),
    (r"broadcast (.*) to (\w+)", r"send \1 to \2.1"),
    (r"^  stable ", "  var "),
    (r"^  stable ", "  buffered "),
)


def make_mutants(design: str) -> list[str]:
    """Return the texts of all distinct mutants of a design."""
    lines = design.splitlines()
    mutants = [*_change_lines(lines), *_move_statements(lines)]
    return sorted({"\n".join(mutant) for mutant in mutants if mutant != lines})


def _is_protocol_statement(line: str) -> bool:
    return bool(_STATEMENT.fullmatch(line)) and not line.endswith("# workload")


def _change_lines(lines: list[str]) -> Iterator[list[str]]:
    """Delete one statement, or apply one replacement to one line."""
    for number, line in enumerate(lines):
        if "#" in line:
            continue
        changes = [re.sub(pattern, new, line) for pattern, new in _REPLACEMENTS]
        if _is_protocol_statement(line):
            changes.append("    skip")
        for changed in changes:
            yield [*lines[:number], changed, *lines[number + 1 :]]


def _move_statements(lines: list[str]) -> Iterator[list[str]]:
    """Move one statement to another place in its group of consecutive statements."""
    groups = groupby(range(len(lines)), key=lambda number: _is_protocol_statement(lines[number]))
    for is_movable, numbers in groups:
        if not is_movable:
            continue
        for source, target in permutations(numbers, 2):
            mutant = lines.copy()
            mutant.insert(target, mutant.pop(source))
            yield mutant
