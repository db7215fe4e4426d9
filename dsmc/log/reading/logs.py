"""Reads log files into the entries of each node."""

from __future__ import annotations

import os
import re
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from itertools import chain
from pathlib import Path
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.escaping import show_controls
from dsmc.base.frozen import replace
from dsmc.base.limits import poll, polled
from dsmc.base.line_errors import BAD_NODE, LineError, as_text
from dsmc.base.source import NOWHERE, Source
from dsmc.frontend.project import Job
from dsmc.ir import types as t
from dsmc.ir.stmt import is_emit, walk
from dsmc.ir.system import Construct, System
from dsmc.log.reading.joining import DATE, Rotation, list_joins
from dsmc.log.reading.matching import ANY, Match, MatchedFile, match_file
from dsmc.log.reading.model import Entry, LogFile, Logs
from dsmc.log.reading.names import Author, Names
from dsmc.log.reading.ranges import OutOfRange, explain_excess
from dsmc.log.reading.records import load_source
from dsmc.log.reading.rules import Rules, make_default_rules
from dsmc.log.reading.values import convert

#: An extension, the number or date of a rotated file, and `.gz`.
_SUFFIXES = re.compile(r"(?<=[^/\\])(\.[A-Za-z]+([.-][\d.-]+)?)?(\.gz)?$")
#: The most characters of a line that an entry keeps for reports.
_LONGEST_TEXT = 500


def read_logs(
    paths: Sequence[Path | str],
    system: System,
    rules: Rules | None = None,
    *,
    job: Job | None = None,
    uses_clocks: bool = True,
) -> Logs:
    """Read logs; `-` is standard input. With the `job`, errors name constants. Raises `Mistakes`.

    Unless the check `uses_clocks`, a timestamp that cannot be read is ignored with a note.
    """
    rules = rules or make_default_rules(system)
    for path, times in Counter(Path(os.path.realpath(path)) for path in paths).items():
        if times > 1:
            raise Mistakes((Diagnostic(BAD_NODE, f"`{path.name}` is given twice", NOWHERE),))
    files = [match_file(load_source(Path(p)), rules, uses_clocks=uses_clocks) for p in paths]
    restarts = _list_restart_events(system)

    rules_find_nodes = any(
        rule.pattern and "node" in rule.pattern.groupindex for rule in rules.rules
    )
    unidentified = []  # the files that lack the line that names their node
    seen: set[Hashable] = set()
    for file, name in zip(files, _name_files(files), strict=True):
        file.skip_copies(seen)
        if rules_find_nodes and file.matches and not any(match.id for match in file.matches):
            unidentified.append(name)
        _name_anonymous(file, name)
        _check_last_word(file, files)
        if file.is_batched:
            file.gaps += _find_restarts(file, restarts)

    converter = _Converter(files, system, rules)
    converter.names.allow_aliases(unidentified)
    entries_by_file = {file: converter.convert_file(file) for file in files}
    converter.reject_excesses(job)
    for file in files:
        if file.matches and file.matches[0].id in converter.names.aliased:
            file.gaps.append(0)  # the line that names its node is lost
    return _join_files(entries_by_file, converter.names, restarts)


def _list_restart_events(system: System) -> frozenset[str]:
    bodies = (
        action.body for action in system.actions if action.origin.construct is Construct.RESTART
    )
    return frozenset(mark.text for body in bodies for mark in walk(body) if is_emit(mark))


def _join_files(
    entries_by_file: Mapping[MatchedFile, dict[int, list[Entry]]],
    names: Names,
    restarts: frozenset[str],
) -> Logs:
    """Join each node's entries in the likeliest order of its files. Other orders become alternatives."""
    parts: dict[int, list[list[Entry]]] = defaultdict(list)
    for by_node in entries_by_file.values():
        for node, entries in by_node.items():
            parts[node].append(entries)
    joins = {node: list_joins(parts[node]) for node in sorted(parts)}
    ambiguous = {
        node for node, orders in joins.items() if any(order != orders[0] for order in orders)
    }
    ids = {node: show_controls(id) for node, id in sorted(names.ids.items())}

    readings: list[Logs] = []
    for choice in range(len(Rotation)):
        joined = {node: orders[choice] for node, orders in joins.items()}
        if any(joined == reading.entries for reading in readings):
            continue
        summaries = tuple(
            _summarise(file, {node: joined[node] for node in by_node}, restarts, ambiguous)
            for file, by_node in entries_by_file.items()
        )
        readings.append(Logs(joined, ids, summaries, names.guesses))
    likeliest, *others = readings
    return replace(likeliest, alternatives=tuple(others))


def _name_files(files: Sequence[MatchedFile]) -> list[str]:
    """Return the name of each file without its extensions, and without a date if rotation added it."""
    stems = [Path(_SUFFIXES.sub("", file.source.name)) for file in files]
    undated = [stem.parent / DATE.sub("", stem.name) for stem in stems]
    for index, stem in enumerate(undated):
        if undated.count(stem) > 1:
            stems[index] = stem
    # Equal names in different folders keep their folders.
    folder_counts = Counter(stem.name for stem in set(stems))
    return [stem.name if folder_counts[stem.name] == 1 else str(stem) for stem in stems]


def _check_last_word(file: MatchedFile, files: Sequence[MatchedFile]) -> None:
    """Skip the last line if it ends in the beginning of an id, or doubt it if that may be an id too."""
    last = file.matches[-1] if file.matches else None
    if last is None or last.cut is None:
        return
    _, id_type = last.event.fields[last.cut]
    if not isinstance(id_type, t.Symbols):
        return

    other_ids = set()
    for match in polled(chain.from_iterable(other.matches for other in files)):
        for (_, field_type), value in zip(match.event.fields, match.values, strict=True):
            if field_type == id_type and match is not last:
                other_ids.add(as_text(value))

    word = as_text(last.values[last.cut])
    if any(id != word and id.startswith(word) for id in other_ids):
        if all(len(id) > len(word) for id in other_ids):
            file.skip_last()
        else:  # ids of varying length, such as 1 and 12, begin one another
            file.doubtful = file.find_line(last.offset)


def _find_restarts(file: MatchedFile, events: frozenset[str]) -> Iterator[int]:
    """Yield the offsets of the events that show a restart. A killed process loses its last batch."""
    seen = set()
    for match in file.matches:
        if match.id in seen and match.event.name in events:
            yield match.offset
        seen.add(match.id)


def _summarise(
    file: MatchedFile,
    entries: Mapping[int, Sequence[Entry]],
    restarts: frozenset[str],
    ambiguous: set[int],
) -> LogFile:
    """Return the summary of a file. `entries` has all entries of the nodes that occur in it.

    The files of the `ambiguous` nodes have several possible orders.
    """
    notes = []
    for node, lines in entries.items():
        if node in ambiguous and lines[0].file == file.source.name:
            order = ", ".join(dict.fromkeys(line.file for line in lines))
            notes.append(f"no times settle the order of the files; read as {order}")
    notes += _list_problems(file)
    return LogFile(
        name=file.source.name,
        matched=len(file.matches),
        skipped=file.skipped,
        nodes=tuple(entries),
        end=file.end,
        undeclared=tuple(sorted(map(_show_on_one_line, file.undeclared))),
        notes=tuple(dict.fromkeys(notes)),
        gap=_locate_gap(file, last_entries=[lines[-1] for lines in entries.values()]),
        restarts=restarts if file.is_batched else frozenset(),
        doubtful=file.doubtful,
    )


def _list_problems(file: MatchedFile) -> Iterator[str]:
    """Yield a note on each kind of damage in a file, and on what was done about it."""
    if file.cuts:
        others = f", and so are {len(file.cuts) - 1:,} more" if len(file.cuts) > 1 else ""
        yield f"line {file.find_line(file.cuts[0])} is cut short and skipped{others}"
    if file.time_error:
        yield f"times are ignored: {file.time_error}"
    if file.is_batched and file.gaps:
        yield "a node restarts, so the spans that it had yet to export may be lost"
    untimed = sum(match.time is None for match in file.matches)
    if file.uses_clocks and untimed:
        advice = 'for a key other than `time`, write `time = "KEY"` in a rules file'
        yield f"--skew does not order its events without a time ({untimed:,}); {advice}"
    if file.resent:
        yield f"events that were sent again are skipped ({file.resent:,})"
    if file.drops:
        yield f"the exporter dropped events or attributes, first in line {file.find_line(file.drops[0])}"


def _locate_gap(file: MatchedFile, last_entries: Sequence[Entry]) -> str:
    """Return where a file first loses data, or nothing. Damage after its nodes' last entries is no gap."""
    name = file.source.name
    if file.drops:
        return f"{name}:{file.find_line(file.drops[0])}"
    if offsets := file.cuts + file.gaps:
        line = file.find_line(min(offsets))
        if any(last.file != name or last.line >= line for last in last_entries):
            return f"{name}:{line}"
    return ""


def _show_on_one_line(text: str) -> str:
    line = " ".join(map(str.strip, text[:_LONGEST_TEXT].split("\n")))
    if len(text) > _LONGEST_TEXT:
        line += f"… ({len(text) - _LONGEST_TEXT:,} more characters)"
    return show_controls(line)


def _name_anonymous(file: MatchedFile, fallback: str) -> None:
    """Assign the events that name no node to the file's only node, or else to the `fallback`."""
    ids = {match.id for match in file.matches} - {""}
    anonymous = next((match for match in file.matches if not match.id), None)
    if anonymous is None:
        return
    if len(ids) > 1:
        error = LineError(BAD_NODE, "this event names no node, and the file has several")
        raise error.locate(file.source, anonymous.offset)
    id = ids.pop() if ids else fallback
    file.matches = [match._replace(id=id) for match in polled(file.matches)]


class _BadValue(NamedTuple):
    """A value beyond its range, and where it stands."""

    excess: OutOfRange
    source: Source
    match: Match
    field: str


class _Converter:
    """Converts matches to entries. It reads on after a value beyond its range, to report the worst."""

    def __init__(self, files: Sequence[MatchedFile], system: System, rules: Rules) -> None:
        self.names = Names(system.roles, rules.nodes)
        self._excesses: dict[object, _BadValue] = {}
        self._authors = self._find_authors(files, system)
        self.names.add_authors(self._authors)

    def _find_authors(self, files: Sequence[MatchedFile], system: System) -> dict[str, Author]:
        """Return the first file and the role of each id that has events."""
        first_places: dict[str, tuple[int, int]] = {}
        possible_roles: dict[str, list[t.Role]] = {}
        for number, file in enumerate(files):
            for match in polled(file.matches):
                first_places.setdefault(match.id, (number, match.offset))
                emitters = match.event.roles or system.roles
                roles = possible_roles.get(match.id, system.roles)
                possible_roles[match.id] = [role for role in roles if role in emitters]

        authors = {}
        for id, (number, offset) in first_places.items():
            try:
                authors[id] = Author(number, self.names.choose_role(id, possible_roles[id]))
            except LineError as error:
                raise error.locate(files[number].source, offset) from None
        return authors

    def convert_file(self, file: MatchedFile) -> dict[int, list[Entry]]:
        """Return the entries of a file, by node. Raises `Mistakes`."""
        entries: dict[int, list[Entry]] = defaultdict(list)
        for match in list(file.matches):
            poll()
            field = ""  # the field that is being converted, for errors
            values = []
            try:
                node = self.names.find_node(match.id, self._authors[match.id].role)
                for (name, field_type), value in zip(match.event.fields, match.values, strict=True):
                    field = name
                    values.append(None if value == ANY else convert(field_type, value, self.names))
            except OutOfRange as excess:
                self._keep_worst(_BadValue(excess, file.source, match, field))
            except LineError as error:
                is_cut_short = field and match.cut == len(values)
                if entries and is_cut_short:
                    file.skip_last()
                    continue
                if field:
                    error.message += f", in `{field}` of `{match.event.name}`"
                raise error.locate(file.source, match.offset) from None
            else:
                entries[node].append(_make_entry(file, match, node, tuple(values)))
        return entries

    def _keep_worst(self, bad: _BadValue) -> None:
        key = bad.excess.type, bad.excess.is_low
        worst = self._excesses.get(key)
        if worst is None or bad.excess.distance > worst.excess.distance:
            self._excesses[key] = bad

    def reject_excesses(self, job: Job | None) -> None:
        """Report the worst value for each type."""
        errors = [
            explain_excess(excess, match.event.name, field, job).locate(source, match.offset)
            for excess, source, match, field in self._excesses.values()
        ]
        if errors:
            raise Mistakes(tuple(error.diagnostics[0] for error in errors))


def _make_entry(
    file: MatchedFile, match: Match, node: int, values: tuple[t.Value | None, ...]
) -> Entry:
    """Return the entry for a match, given its converted node and values."""
    cut = None
    if match.cut is not None:
        _, field_type = match.event.fields[match.cut]
        if isinstance(field_type, t.Int):  # only a number can have lost digits
            cut = match.cut
    line = file.find_line(match.offset)
    text = _show_on_one_line(match.text)
    return Entry(node, match.event.name, values, match.time, file.source.name, line, text, cut)
