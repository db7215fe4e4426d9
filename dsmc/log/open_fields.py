r"""Finds the fields that logged events leave open, so that "conforms" says nothing of their values.

Example: the rule `won = 'elected in term (\d+)'` has no group named `term`. Its lines then fit any term.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from dsmc.ir.system import System
from dsmc.log.reading.model import Entry, Logs
from dsmc.log.reading.rules import Rule, Rules
from dsmc.log.report import OpenField


def list_open_fields(system: System, logs: Logs, rules: Rules | None) -> Iterator[OpenField]:
    """Yield each field for which some matched line gives no value."""
    lines_by_event = defaultdict[str, list[Entry]](list)
    for of_node in logs.entries.values():
        for line in of_node:
            lines_by_event[line.event].append(line)

    for event in system.events:
        lines = lines_by_event[event.name]
        own_rules = [rule for rule in rules.rules if rule.event == event] if rules else []
        for position, (field, _) in enumerate(event.fields):
            open_lines = sum(line.values[position] is None for line in lines)
            if open_lines:
                lacks_group = any(_lacks_group(rule, field) for rule in own_rules)
                yield OpenField(event.name, field, open_lines, len(lines), lacks_group)


def _lacks_group(rule: Rule, field: str) -> bool:
    """Return whether a rule is a pattern that gives a field neither by a group nor by a setting."""
    if rule.pattern is None:
        return False
    return field not in (*rule.pattern.groupindex, *rule.fields, *rule.constants)
