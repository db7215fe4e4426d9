"""Applies the rules to the records of one file. Ids and values stay as the log writes them."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Hashable, Iterable, Iterator
from contextlib import suppress
from typing import Any, NamedTuple

from dsmc.base.diagnostics import Mistakes, did_you_mean
from dsmc.base.limits import poll
from dsmc.base.line_errors import (
    BAD_NODE,
    BAD_RULE,
    BAD_TIME,
    BAD_VALUE,
    LineError,
    as_text,
    quote,
)
from dsmc.base.source import Source
from dsmc.base.timestamps import parse_nanoseconds
from dsmc.ir import types as t
from dsmc.ir.system import EventDecl
from dsmc.log.reading.envelopes import has_dropped, has_envelopes, split_wrapped
from dsmc.log.reading.records import (
    MISSING,
    Record,
    WrittenFloat,
    is_json,
    look_up,
    split_json,
    split_text,
)
from dsmc.log.reading.rules import RESERVED, Rule, Rules

#: The value of a field that matches anything.
ANY = "_"


class Match(NamedTuple):
    """A record that is an event. `id` is empty if the record does not name its node.

    `cut` is the field that is the last thing in a text file, and so may be incomplete.
    """

    offset: int
    text: str
    id: str
    time: int | None
    event: EventDecl
    values: tuple[Any, ...]
    cut: int | None
    identity: Hashable = None


def match_file(source: Source, rules: Rules, *, uses_clocks: bool = True) -> MatchedFile:
    """Read a file in the first of its possible formats that has events. Raises `Mistakes`."""
    files = []
    errors = []
    for records in _list_formats(source, rules):
        try:
            files.append(MatchedFile(source, rules, records, uses_clocks=uses_clocks))
        except Mistakes as error:
            errors.append(error)
            continue
        if files[-1].matches:
            return files[-1]
    if errors:
        raise errors[0]
    return files[0]


def _list_formats(source: Source, rules: Rules) -> Iterator[Iterable[Record]]:
    """Yield the records of a file in each format that it may have, the most likely first."""
    if not rules.line:
        yield split_wrapped(source, rules)
        if '"resource' in source.text[:99]:  # the rules may be written for whole OTLP batches
            yield split_json(source, rules.skip)
    elif has_envelopes(source) and not rules.line.pattern:
        yield split_wrapped(source, rules)
        yield split_text(source, rules.line)
    else:
        yield split_text(source, rules.line)
        if is_json(source) or has_envelopes(source):
            yield split_wrapped(source, rules)


class MatchedFile:
    """The events of a file, and what is known of its other lines. Raises `Mistakes`.

    Unless it `uses_clocks`, a timestamp that cannot be read is no error.
    """

    def __init__(
        self,
        source: Source,
        rules: Rules,
        records: Iterable[Record],
        *,
        uses_clocks: bool = True,
    ) -> None:
        self.source = source
        self._rules = rules
        self.uses_clocks = uses_clocks
        self.matches: list[Match] = []
        self.skipped = 0
        #: The latest timestamp.
        self.end: int | None = None
        self.undeclared: set[str] = set()
        #: The offsets of the records that are cut short, and of other places where data may be lost.
        self.cuts: list[int] = []
        self.gaps = [nul.start() for nul in re.finditer("\0", source.text)]
        #: The offsets of the OTLP records that lack events, and the number of events that were resent.
        self.drops: list[int] = []
        self.resent = 0
        #: The number of the last line, if it ends in an id that may be the beginning of another.
        self.doubtful = 0
        #: Why the first unreadable time of an event was ignored.
        self.time_error = ""
        self._has_text = "text" not in rules.keys
        #: Whether the records were exported in batches, and so not in order or at once.
        self.is_batched = False
        self._read(records)

    def find_line(self, offset: int) -> int:
        """Return the number of the line at an offset."""
        line, _ = self.source.position(offset)
        return line

    def _read(self, records: Iterable[Record]) -> None:
        """Add all records. It is an error if none has the key that the rules give for the text."""
        first: Record | None = None
        for record in records:
            poll()
            if first is None and record.data:
                first = record
            self.is_batched |= record.is_batched
            self._add(record)
        if self.is_batched:
            self.matches.sort(key=lambda match: match.time or 0)
        if first and first.data and not self._has_text:
            key = self._rules.keys["text"]
            message = f"no line has a text under {quote(key)}, as the rules file says"
            help = f"this line has the keys {', '.join(map(quote, first.data))}"
            raise LineError(BAD_RULE, message, help).locate(self.source, first.offset)

    def _add(self, record: Record) -> None:
        """Store a record as an event, or count it as skipped and note any sign of lost data."""
        if record.is_text and record.data:
            # The rules may name the keys of a JSON log beside this one. Offer the groups under those.
            named = self._rules.keys.items()
            aliases = {key: record.data[name] for name, key in named if name in record.data}
            record = record._replace(data=aliases | record.data)

        match = None
        is_cut = record.is_cut
        try:
            match = self._match(record)
        except LineError as error:
            if not (self._is_unfinished(record) and self.matches):
                raise error.locate(self.source, record.offset) from None
            is_cut = True
        if has_dropped(record, "Events") or (not match and has_dropped(record, "Attributes")):
            self.drops.append(record.offset)
        if match:
            self.matches.append(match)
            self._extend_to(match.time)
            return

        self.skipped += 1
        if is_cut:
            self.cuts.append(record.offset)
        elif self._is_unfinished(record):
            self.gaps.append(record.offset)
        elif record.data:
            with suppress(LineError):
                self._extend_to(self._read_time(record.data, {}))

    def skip_copies(self, seen: set[Hashable]) -> None:
        """Skip the events that an exporter sent again, and add the others to those `seen`."""
        kept = []
        for match in self.matches:
            if match.identity is None or match.identity not in seen:
                kept.append(match)
            seen.add(match.identity)
        self.resent = len(self.matches) - len(kept)
        self.matches = kept
        self.skipped += self.resent

    def skip_last(self) -> None:
        """Treat the last event as a line that is cut short."""
        self.cuts.append(self.matches.pop().offset)
        self.skipped += 1

    def _is_unfinished(self, record: Record) -> bool:
        """Return whether a record is the last line of a text log, and lacks its line break."""
        return record.is_text and record.offset + len(record.text) == len(self.source.text)

    def _extend_to(self, time: int | None) -> None:
        if time is not None and (self.end is None or time > self.end):
            self.end = time

    def _match(self, record: Record) -> Match | None:
        """Return the event of the first rule that fits a record, unless a `skip` pattern does."""
        rules = self._rules
        data = record.data
        if data is None:
            return None
        message = self._read_message(data)
        text = record.text if message is None else message
        if any(pattern.search(text) for pattern in rules.skip):
            return None

        # Try the first line alone, and then with the lines that continue it.
        for searched in dict.fromkeys([text, (text + record.more).lstrip()]):
            for rule in rules.rules:
                hit = None
                if rule.pattern:
                    hit = None if message is None else rule.pattern.search(searched)
                    if hit is None or _begins_after(hit, text):
                        continue
                if _satisfies(record, rule):
                    return self._build_match(record, data, searched, rule, hit)

        name = look_up(data, rules.get_key("event"))
        if isinstance(name, str) and all(rule.event.name != name for rule in rules.rules):
            if name not in self.undeclared:
                self._reject_misspelling(name)
            self.undeclared.add(name)
        return None

    def _reject_misspelling(self, name: str) -> None:
        """Reject a name such as `Closed` for the event `closed`. Skipping it might hide a divergence."""
        plain_name = unicodedata.normalize("NFKC", name).strip().removesuffix(".").casefold()
        for rule in self._rules.rules:
            event = rule.event.name
            is_read_by_name = rule.where == {self._rules.get_key("event"): event}
            if is_read_by_name and event.casefold() == plain_name:
                message = f'the event "{name}" is spelled `{event}` in the spec'
                help = "correct it, or match it under `[events]` or `skip` in a rules file"
                raise LineError(BAD_VALUE, message, help, name)

    def _read_message(self, data: dict[str, Any]) -> str | None:
        """Return the text to which the patterns apply, if the rules name one and the record has it."""
        if not self._rules.line and "text" not in self._rules.keys:
            return None
        message = look_up(data, self._rules.get_key("text"))
        if not isinstance(message, str):
            return None
        self._has_text = True
        return message.strip()

    def _build_match(
        self,
        record: Record,
        data: dict[str, Any],
        text: str,
        rule: Rule,
        hit: re.Match[str] | None,
    ) -> Match:
        """Read the fields, node and time of a record that fits a rule. `hit` is its pattern's match."""
        groups = hit.groupdict() if hit else {}
        is_partial = has_dropped(record, "Attributes")
        values = tuple(
            self._read_field(rule, name, field_type, data, groups, is_partial)
            for name, field_type in rule.event.fields
        )
        node = self._read_node(data, groups)
        time = None
        try:
            time = self._read_time(data, groups)
        except LineError as error:
            is_absent = not error.value
            if self.uses_clocks or is_absent:
                raise
            self.time_error = self.time_error or error.message
        cut = _find_final_field(rule, hit) if hit and self._is_unfinished(record) else None
        return Match(record.offset, text, node, time, rule.event, values, cut, record.identity)

    def _read_node(self, data: object, groups: dict[str, Any]) -> str:
        """Return the id of a record's node. It may be absent only if the rules give no key for it."""
        key = self._rules.get_key("node")
        value = groups.get("node") or look_up(data, key)
        if value is MISSING and "node" not in self._rules.keys:
            return ""
        if value is MISSING or value is None or not (id := as_text(value).strip()):
            raise LineError(BAD_NODE, f"this event has no node under the key {quote(key)}")
        return id

    def _read_time(self, data: object, groups: dict[str, Any]) -> int | None:
        """Return the time of a record. It may be absent only if the rules give no key for it."""
        key = self._rules.get_key("time")
        value = groups.get("time") or look_up(data, key)
        if value is not MISSING and value is not None:
            exact = value.text if isinstance(value, WrittenFloat) else value
            return parse_nanoseconds(exact, self._rules.time_format, self._rules.zones)
        if "time" in self._rules.keys:
            raise LineError(BAD_TIME, f"this event has no timestamp under the key {quote(key)}")
        return None

    def _read_field(
        self,
        rule: Rule,
        name: str,
        field_type: t.Type,
        data: dict[str, Any],
        groups: dict[str, Any],
        is_partial: bool,
    ) -> Any:
        """Return a field's value as the log writes it, or `ANY`. A partial record has lost attributes."""
        if name in rule.constants:
            return rule.constants[name]
        key = rule.fields.get(name, name)
        is_mapped = name in rule.fields
        if key in groups and (is_mapped or name not in RESERVED):
            if groups[key] is None:  # an optional group
                return None if isinstance(field_type, t.Option) else ANY
            value = groups[key]
        elif is_mapped:
            value = look_up(data, key)
        elif rule.pattern:
            return ANY
        else:
            value = self._look_up_field(data, name)

        if value is not MISSING:
            translations = self._rules.values.get(name)
            return translations.get(as_text(value), value) if translations else value
        if is_partial:
            return ANY
        if isinstance(field_type, t.Option):
            return None
        help = did_you_mean(key, data).replace("did you mean", "the line has").removesuffix("?")
        help = help or f'to accept any value, write `"fields": {{"{name}": "{ANY}"}}`'
        raise LineError(BAD_VALUE, f"`{rule.event.name}` needs a value for {quote(key)}", help)

    def _look_up_field(self, data: dict[str, Any], name: str) -> Any:
        """Look for a field under `fields`, then at the top level, and then beside the event's name."""
        value = look_up(data, f"fields.{name}")
        has_other_meaning = name in map(self._rules.get_key, ("event", *RESERVED))
        if value is not MISSING or has_other_meaning:
            return value
        value = look_up(data, name)
        if value is not MISSING:
            return value
        parent, _, _ = self._rules.get_key("event").rpartition(".")
        return look_up(data, f"{parent}.{name}") if parent else MISSING


def _begins_after(hit: re.Match[str], first_line: str) -> bool:
    """Does a match begin in the lines that continue a record, such as a stack trace?"""
    return first_line not in ("", hit.string) and hit.start() >= len(first_line)


def _find_final_field(rule: Rule, hit: re.Match[str]) -> int | None:
    """Return the field whose value ends the text."""
    for number, (name, _) in enumerate(rule.event.fields):
        group = rule.fields.get(name, name)
        if hit.groupdict().get(group) and hit.end(group) == len(hit.string):
            return number
    return None


def _satisfies(record: Record, rule: Rule) -> bool:
    if rule.json_only and record.is_text:
        return False
    values = ((look_up(record.data, key), wanted) for key, wanted in rule.where.items())
    return all(value is not MISSING and as_text(value) == wanted for value, wanted in values)
