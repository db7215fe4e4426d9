"""From files to the entries of each node."""

from __future__ import annotations

import heapq
import os
import re
from collections import Counter, defaultdict
from collections.abc import Sequence
from itertools import chain
from pathlib import Path

from dsmc.analyses.conformance.reading.errors import BAD_NODE, LineError
from dsmc.analyses.conformance.reading.matching import ANY, Match, MatchedFile
from dsmc.analyses.conformance.reading.model import Entry, LogFile, Logs
from dsmc.analyses.conformance.reading.names import Names
from dsmc.analyses.conformance.reading.ranges import OutOfRange, explain_excess
from dsmc.analyses.conformance.reading.records import load_source
from dsmc.analyses.conformance.reading.rules import Rules, make_default_rules
from dsmc.analyses.conformance.reading.values import convert
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.escaping import show_controls
from dsmc.base.limits import poll
from dsmc.base.source import NOWHERE, Source
from dsmc.frontend.project import Job
from dsmc.ir import types as t
from dsmc.ir.system import System

#: An extension, the number or date of a rotated file, and `.gz`.
_SUFFIXES = re.compile(r"(?<=[^/\\])(\.[A-Za-z]+([.-][\d.-]+)?)?(\.gz)?$")


def read_logs(
    paths: Sequence[Path | str],
    system: System,
    rules: Rules | None = None,
    *,
    job: Job | None = None,
) -> Logs:
    """Read logs; `-` is standard input. With the `job`, errors name constants. Raises `Mistakes`."""
    rules = rules or make_default_rules(system)
    for path, times in Counter(Path(os.path.realpath(path)) for path in paths).items():
        if times > 1:
            raise Mistakes((Diagnostic(BAD_NODE, f"`{path.name}` is given twice", NOWHERE),))
    files = [MatchedFile(load_source(Path(path)), rules) for path in paths]
    stems = [Path(_SUFFIXES.sub("", file.source.name)) for file in files]
    for file, stem in zip(files, stems, strict=True):
        is_unique = all(other == stem for other in stems if other.name == stem.name)
        _name_anonymous(file, stem.name if is_unique else str(stem))
    converter = _Converter(files, system, rules)
    parts: dict[int, list[list[Entry]]] = defaultdict(list)
    summaries = []
    for file in files:
        by_node = converter.convert_file(file)
        for node, entries in by_node.items():
            parts[node].append(entries)
        undeclared = tuple(sorted(map(show_controls, file.undeclared)))
        counts = len(file.matches), file.skipped
        summaries.append(LogFile(file.source.name, *counts, tuple(by_node), file.end, undeclared))
    converter.reject_excesses(job)
    ids = {node: show_controls(id) for node, id in sorted(converter.names.ids.items())}
    joined = {node: _join(parts[node]) for node in sorted(parts)}
    return Logs(joined, ids, tuple(summaries), converter.names.guesses)


def _name_anonymous(file: MatchedFile, fallback: str) -> None:
    """Events that name no node belong to the file's only node, or to one named after the file."""
    ids = {match.id for match in file.matches} - {""}
    anonymous = next((match for match in file.matches if not match.id), None)
    if anonymous is None:
        return
    if len(ids) > 1:
        error = LineError(BAD_NODE, "this event names no node, and the file has several")
        raise error.locate(file.source, anonymous.offset)
    id = ids.pop() if ids else fallback
    file.matches = [match._replace(id=id) for match in file.matches]


def _join(parts: list[list[Entry]]) -> tuple[Entry, ...]:
    """Join a node's entries from several files: by time if all have one, else in the given order."""
    if any(entry.time is None for part in parts for entry in part):
        return tuple(chain(*parts))
    parts = sorted(parts, key=lambda part: (part[0].time, part[-1].time))
    return tuple(heapq.merge(*parts, key=lambda entry: entry.time or 0))


class _Converter:
    """Reads on after a value beyond its range, so that the error can name the largest one."""

    def __init__(self, files: Sequence[MatchedFile], system: System, rules: Rules) -> None:
        self.names = Names(system.roles, rules.nodes)
        self._excesses: dict[object, tuple[OutOfRange, Source, Match, str]] = {}
        self._authors = self._find_authors(files, system)
        self.names.add_authors(self._authors)

    def _find_authors(
        self, files: Sequence[MatchedFile], system: System
    ) -> dict[str, tuple[int, t.Role]]:
        """Return the first file and the role of each id that has events."""
        first: dict[str, tuple[int, int]] = {}
        roles: dict[str, list[t.Role]] = {}
        for number, file in enumerate(files):
            for match in file.matches:
                first.setdefault(match.id, (number, match.offset))
                emitters = match.event.roles or system.roles
                roles[match.id] = [r for r in roles.get(match.id, system.roles) if r in emitters]
        authors = {}
        for id, (number, offset) in first.items():
            try:
                authors[id] = number, self.names.choose_role(id, roles[id])
            except LineError as error:
                raise error.locate(files[number].source, offset) from None
        return authors

    def convert_file(self, file: MatchedFile) -> dict[int, list[Entry]]:
        entries: dict[int, list[Entry]] = defaultdict(list)
        for match in file.matches:
            poll()
            field, values = "", []
            try:
                node = self.names.find_node(match.id, self._authors[match.id][1])
                for (field, of), value in zip(match.event.fields, match.values, strict=True):  # noqa: B007
                    values.append(None if value == ANY else convert(of, value, self.names))
            except OutOfRange as excess:
                self._note(excess, file.source, match, field)
                continue
            except LineError as error:
                error.message += f", in `{field}` of `{match.event.name}`" * bool(field)
                raise error.locate(file.source, match.offset) from None
            place = file.source.name, file.source.position(match.offset)[0]
            text = show_controls(re.sub(r"\s*\n\s*", " ", match.text))
            entries[node].append(
                Entry(node, match.event.name, tuple(values), match.time, *place, text, match.cut)
            )
        return entries

    def _note(self, excess: OutOfRange, source: Source, match: Match, field: str) -> None:
        key = excess.type, excess.is_low
        worst = self._excesses.get(key)
        if not worst or abs(excess.needed - excess.bound) > abs(worst[0].needed - excess.bound):
            self._excesses[key] = excess, source, match, field

    def reject_excesses(self, job: Job | None) -> None:
        """Report the worst value for each type."""
        errors = [
            explain_excess(excess, match.event.name, field, job).locate(source, match.offset)
            for excess, source, match, field in self._excesses.values()
        ]
        if errors:
            raise Mistakes(tuple(error.diagnostics[0] for error in errors))
