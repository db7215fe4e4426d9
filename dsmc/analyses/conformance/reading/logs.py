"""From files to the entries of each node."""

from __future__ import annotations

import os
import re
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from pathlib import Path

from dsmc.analyses.conformance.reading.errors import BAD_NODE, LineError, as_text
from dsmc.analyses.conformance.reading.joining import DATE, list_joins
from dsmc.analyses.conformance.reading.matching import ANY, Match, MatchedFile, match_file
from dsmc.analyses.conformance.reading.model import Entry, LogFile, Logs
from dsmc.analyses.conformance.reading.names import Names
from dsmc.analyses.conformance.reading.ranges import OutOfRange, explain_excess
from dsmc.analyses.conformance.reading.records import load_source
from dsmc.analyses.conformance.reading.rules import Rules, make_default_rules
from dsmc.analyses.conformance.reading.values import convert
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.escaping import show_controls
from dsmc.base.frozen import replace
from dsmc.base.limits import poll, polled
from dsmc.base.source import NOWHERE, Source
from dsmc.frontend.project import Job
from dsmc.ir import types as t
from dsmc.ir.stmt import is_emit, walk
from dsmc.ir.system import Construct, System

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
    has_node_lines = any(r.pattern and "node" in r.pattern.groupindex for r in rules.rules)
    bodies = (one.body for one in system.actions if one.origin.construct is Construct.RESTART)
    restarts = frozenset(mark.text for body in bodies for mark in walk(body) if is_emit(mark))
    unknown = []
    seen: set[Hashable] = set()
    for file, name in zip(files, _name_files(files), strict=True):
        file.skip_copies(seen)
        if has_node_lines and file.matches and not any(match.id for match in file.matches):
            unknown.append(name)
        _name_anonymous(file, name)
        _check_last_word(file, files)
        if file.is_batched:
            file.gaps += _find_restarts(file, restarts)
    converter = _Converter(files, system, rules)
    converter.names.allow_aliases(unknown)
    converted = [converter.convert_file(file) for file in files]
    converter.reject_excesses(job)
    for file in files:
        if file.matches and file.matches[0].id in converter.names.aliased:
            file.gaps.append(0)  # the line that names its node
    ids = {node: show_controls(id) for node, id in sorted(converter.names.ids.items())}
    joins = {
        node: list_joins([by_node[node] for by_node in converted if node in by_node])
        for node in sorted(set().union(*converted))
    }
    ambiguous = {node for node, each in joins.items() if each.count(each[0]) < len(each)}

    def assemble(order: Sequence[tuple[Entry, ...]]) -> Logs:
        joined = dict(zip(joins, order, strict=True))
        summaries = (
            _summarise(file, {node: joined[node] for node in by_node}, restarts, ambiguous)
            for file, by_node in zip(files, converted, strict=True)
        )
        return Logs(joined, ids, tuple(summaries), converter.names.guesses)

    orders = list(zip(*joins.values(), strict=True)) or [()]
    first, *others = (assemble(one) for n, one in enumerate(orders) if one not in orders[:n])
    return replace(first, alternatives=tuple(others))


def _name_files(files: Sequence[MatchedFile]) -> list[str]:
    """Return the name of each file without its extensions, and without a date if rotation added it."""
    stems = [Path(_SUFFIXES.sub("", file.source.name)) for file in files]
    undated = [stem.parent / DATE.sub("", stem.name) for stem in stems]
    stems = [
        new if undated.count(new) > 1 else old for old, new in zip(stems, undated, strict=True)
    ]
    names = Counter(stem.name for stem in set(stems))
    return [stem.name if names[stem.name] == 1 else str(stem) for stem in stems]


def _check_last_word(file: MatchedFile, files: Sequence[MatchedFile]) -> None:
    """Skip the last line if it ends in the beginning of an id, or doubt it if that may be an id too."""
    last = file.matches[-1] if file.matches else None
    if last is None or last.cut is None:
        return
    of, word = last.event.fields[last.cut][1], as_text(last.values[last.cut])
    if not isinstance(of, t.Symbols):
        return
    others = {
        as_text(value)
        for one in files
        for match in polled(one.matches)
        for (_, type), value in zip(match.event.fields, match.values, strict=True)
        if type == of and match is not last
    }
    if any(other != word and other.startswith(word) for other in others):
        if all(len(other) > len(word) for other in others):
            file.skip_last()
        else:  # ids of varying length, such as 1 and 12, begin one another
            file.doubtful = file.source.position(last.offset)[0]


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
    """`entries` has all entries of the nodes that occur in the file. The files of the `ambiguous`
    nodes have several possible orders.
    """
    source = file.source
    begun = (
        own for node, own in entries.items() if node in ambiguous and own[0].file == source.name
    )
    orders = dict.fromkeys(", ".join(dict.fromkeys(one.file for one in own)) for own in begun)
    notes = [f"no times settle the order of the files; read as {order}" for order in orders]
    if file.cuts:
        others = f", and so are {len(file.cuts) - 1:,} more" * (len(file.cuts) > 1)
        notes.append(f"line {source.position(file.cuts[0])[0]} is cut short and skipped{others}")
    if file.time_error:
        notes.append(f"times are ignored: {file.time_error}")
    if file.is_batched and file.gaps:
        notes.append("a node restarts, so the spans that it had yet to export may be lost")
    if file.uses_clocks and (untimed := sum(match.time is None for match in file.matches)):
        advice = 'for a key other than `time`, write `time = "KEY"` in a rules file'
        notes.append(f"--skew does not order its events without a time ({untimed:,}); {advice}")
    if file.resent:
        notes.append(f"events that were sent again are skipped ({file.resent:,})")
    gap = ""
    if file.drops:
        line = source.position(file.drops[0])[0]
        notes.append(f"the exporter dropped events or attributes, first in line {line}")
        gap = f"{source.name}:{line}"
    elif lost := file.cuts + file.gaps:
        line = source.position(min(lost))[0]
        if any(last.file != source.name or last.line >= line for *_, last in entries.values()):
            gap = f"{source.name}:{line}"
    undeclared = tuple(sorted(map(_show_on_one_line, file.undeclared)))
    counts = len(file.matches), file.skipped
    restarts = restarts if file.is_batched else frozenset()
    return LogFile(
        source.name,
        *counts,
        tuple(entries),
        file.end,
        undeclared,
        tuple(notes),
        gap,
        restarts,
        file.doubtful,
    )


def _show_on_one_line(text: str) -> str:
    line = " ".join(map(str.strip, text[:_LONGEST_TEXT].split("\n")))
    if len(text) > _LONGEST_TEXT:
        line += f"… ({len(text) - _LONGEST_TEXT:,} more characters)"
    return show_controls(line)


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
    file.matches = [match._replace(id=id) for match in polled(file.matches)]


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
            for match in polled(file.matches):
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
        for match in list(file.matches):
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
                if entries and match.cut is not None and field == match.event.fields[match.cut][0]:
                    file.skip_last()
                    continue
                error.message += f", in `{field}` of `{match.event.name}`" * bool(field)
                raise error.locate(file.source, match.offset) from None
            place = file.source.name, file.source.position(match.offset)[0]
            is_number = match.cut is not None and isinstance(
                match.event.fields[match.cut][1], t.Int
            )
            text, cut = _show_on_one_line(match.text), match.cut if is_number else None
            entries[node].append(
                Entry(node, match.event.name, tuple(values), match.time, *place, text, cut)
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
