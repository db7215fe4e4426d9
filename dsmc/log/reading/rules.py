"""Loads and validates a rules file, which says how the lines of a log become events."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any, NoReturn

from dsmc.base.diagnostics import Diagnostic, Mistakes, did_you_mean
from dsmc.base.frozen import Frozen, replace
from dsmc.base.interpreter import MAX_DIGITS
from dsmc.base.line_errors import BAD_RULE, as_text, quote
from dsmc.base.source import Source, Span
from dsmc.base.timestamps import UNITS, ZONES
from dsmc.ir.system import EventDecl, System
from dsmc.log.reading.records import load_source

#: The settings whose values are keys of a record.
_KEYS = ("text", "time", "node", "event")
_SETTINGS = (*_KEYS, "line", "time_format", "zones", "skip", "events", "nodes", "values")
_RULE_SETTINGS = ("match", "where", "fields", "set")
#: The groups of a pattern that are not fields.
RESERVED = ("node", "time")
_TYPE_NAMES: dict[type, str] = {str: "a string", dict: "a table"}


class Rule(Frozen):
    """One way to recognise an event: the text matches `pattern`, and keys have the values in `where`.

    `fields` gives the group or key that holds a field, and `constants` its value.
    """

    event: EventDecl
    pattern: re.Pattern[str] | None
    where: dict[str, str]
    fields: dict[str, str]
    constants: dict[str, Any]
    json_only: bool = False


class Rules(Frozen):
    """A rules file. `keys` has those of the settings `text`, `time`, `node` and `event` that it gives."""

    rules: tuple[Rule, ...]
    keys: dict[str, str]
    #: The ids of the nodes of each role, and for each field name what the log's words stand for.
    nodes: dict[str, tuple[str, ...]]
    values: dict[str, dict[str, Any]]
    #: The pattern that splits a line of text into a record. None for JSON.
    line: re.Pattern[str] | None = None
    skip: tuple[re.Pattern[str], ...] = ()
    time_format: str = ""
    #: The hours east of UTC for each name of a time zone.
    zones: Mapping[str, float] = ZONES

    def get_key(self, setting: str) -> str:
        """Return the key of a record that a setting names."""
        return self.keys.get(setting, setting)


def make_default_rules(system: System, key: str = "event") -> Rules:
    """Return the rules for JSON records that name their event under a key."""
    rules = tuple(
        Rule(event, pattern=None, where={key: event.name}, fields={}, constants={})
        for event in system.events
    )
    return Rules(rules, keys={}, nodes={}, values={})


def load_rules(path: Path | str, system: System) -> Rules:
    """Load the rules for a spec. Raises `Mistakes`."""
    return _Loader(load_source(Path(path), BAD_RULE), system).load()


class _Loader:
    """Validates a rules file. A `path` is the keys that lead to a value; errors are located by it."""

    def __init__(self, source: Source, system: System) -> None:
        self._source = source
        self._system = system
        self._events = {event.name: event for event in system.events}

    def load(self) -> Rules:
        data = self._expect_table(self._parse(), (), _SETTINGS, "setting")
        keys = {name: self._expect(data[name], str, (name,)) for name in _KEYS if name in data}
        rules = self._read_events(data)
        line = self._read_line_pattern(data, keys, rules)
        if "event" in keys or not rules:
            rules += make_default_rules(self._system, keys.get("event", "event")).rules
        elif line:  # for JSON logs among the text logs
            defaults = make_default_rules(self._system).rules
            rules += tuple(replace(rule, json_only=True) for rule in defaults)
        return Rules(
            rules,
            keys,
            line=line,
            skip=tuple(self._compile(text, ("skip",)) for text in _as_list(data.get("skip", []))),
            time_format=self._read_time_format(data),
            zones=self._read_zones(data),
            nodes=self._read_nodes(data),
            values=self._read_values(data),
        )

    def _read_events(self, data: dict[str, Any]) -> tuple[Rule, ...]:
        """Read `[events]`, which gives one rule or a list of rules for each event."""
        table = self._expect(data.get("events", {}), dict, ("events",))
        events = self._expect_table(
            _flatten(table, self._events), ("events",), self._events, "event"
        )
        return tuple(
            self._read_rule(self._events[name], written)
            for name, listed in events.items()
            for written in _as_list(listed)
        )

    def _read_line_pattern(
        self, data: dict[str, Any], keys: dict[str, str], rules: tuple[Rule, ...]
    ) -> re.Pattern[str] | None:
        """Return the pattern for the lines of a text log, or None if the rules describe a JSON log."""
        if "line" in data:
            return self._compile(data["line"], ("line",))
        has_only_patterns = all(rule.pattern and not rule.where for rule in rules)
        if rules and has_only_patterns and not keys:
            return re.compile("")  # the whole line is the text
        if "text" not in keys and any(rule.pattern for rule in rules):
            help = 'name it, such as `text = "msg"`; for a text log, give `line` instead of keys'
            self._fail("the patterns need the JSON key that holds the text", ("events",), help)
        return None

    def _parse(self) -> dict[str, Any]:
        """Parse the TOML, and turn a syntax error into a diagnostic."""
        text = self._source.text
        for number in re.finditer(r"\d[\da-fA-F_]*", text):  # tomllib has no hook for numbers
            if len(number[0]) > MAX_DIGITS:
                span = Span(self._source, number.start(), number.start() + 1)
                raise Mistakes((Diagnostic(BAD_RULE, "this number is too long", span),))
        try:
            return tomllib.loads(text)
        except (ValueError, RecursionError) as error:
            reason, _, place = str(error).partition(" (at ")
            offset = _find_offset(text, place)
            help = "put patterns in single quotes" if "\\" in reason else ""
            span = Span(self._source, offset, offset + 1)
            problem = Diagnostic(BAD_RULE, f"invalid TOML: {reason}", span, "", help)
            raise Mistakes((problem,)) from None

    def _read_rule(self, event: EventDecl, written: object) -> Rule:
        """Read one rule, which is a table of settings or just a pattern."""
        path = ("events", event.name)
        if isinstance(written, str):
            written = {"match": written}
        rule = self._expect_table(written, path, _RULE_SETTINGS, "setting")
        wanted = _flatten(self._expect(rule.get("where", {}), dict, (*path, "where")))
        where = {key: as_text(value) for key, value in wanted.items()}
        if "match" not in rule and not where:
            self._fail(f"the rule for `{event.name}` needs `match` or `where`", path)

        names = [name for name, _ in event.fields]
        what = f"field of `{event.name}`"
        fields = self._expect_table(rule.get("fields", {}), (*path, "fields"), names, what)
        for name, key in fields.items():
            self._expect(key, str, (*path, "fields", name))
        constants = self._expect_table(rule.get("set", {}), (*path, "set"), names, what)

        pattern = self._compile(rule["match"], path) if "match" in rule else None
        if pattern:
            # Each named group must stand for something.
            known = (*names, *RESERVED, *fields.values())
            self._expect_table(dict(pattern.groupindex), path, known, what)
        return Rule(event, pattern, where, fields, constants)

    def _read_nodes(self, data: dict[str, Any]) -> dict[str, tuple[str, ...]]:
        roles = [role.name for role in self._system.roles]
        table = self._expect_table(data.get("nodes", {}), ("nodes",), roles, "role")
        nodes = {role: tuple(map(as_text, _as_list(ids))) for role, ids in table.items()}
        all_ids = [id for ids in nodes.values() for id in ids]
        for id in all_ids:
            if all_ids.count(id) > 1:
                self._fail(f"the id {quote(id)} is given to two nodes", ("nodes", id))
        return nodes

    def _read_values(self, data: dict[str, Any]) -> dict[str, dict[str, Any]]:
        names = {name for event in self._system.events for name, _ in event.fields}
        table = self._expect_table(data.get("values", {}), ("values",), names, "field")
        return {name: self._expect(words, dict, ("values", name)) for name, words in table.items()}

    def _read_time_format(self, data: dict[str, Any]) -> str:
        format: str = self._expect(data.get("time_format", ""), str, ("time_format",))
        directives = re.findall("%[^%]", format)
        is_strptime_format = directives and len(set(directives)) == len(directives)
        if format and format not in UNITS and not is_strptime_format:
            help = f"give one of {', '.join(UNITS)}, or a format for Python's `strptime`"
            self._fail(f"{quote(format)} is not a time format", ("time_format",), help)
        return format

    def _read_zones(self, data: dict[str, Any]) -> dict[str, float]:
        table = self._expect(data.get("zones", {}), dict, ("zones",))
        for name, hours in table.items():
            if type(hours) not in (int, float) or not -24 < hours < 24:
                self._fail(f"{quote(name)} must be a number of hours east of UTC", ("zones", name))
        return {**ZONES, **{name.upper(): hours for name, hours in table.items()}}

    def _compile(self, written: object, path: tuple[str, ...]) -> re.Pattern[str]:
        """Compile a regular expression, in which a group may also be written `(?<name>…)`."""
        pattern = self._expect(written, str, path)
        without_escapes = re.sub(r"\\.", "x", pattern)
        for character_class in re.findall(r"\[(\^?\]?[^\]]*)", without_escapes):
            # `re` only warns of `[[`, `--` and the like, and a filter for that would affect all threads.
            if ambiguity := re.search(r"^\[|(?<=.)([-&~|])\1", character_class):
                problem = f"`{ambiguity[0]}` in a character class is ambiguous; escape it"
                self._fail(f"invalid regular expression: {problem}", (*path, pattern))
        try:
            return re.compile(re.sub(r"(?<!\\)\(\?<(?=\w)", "(?P<", pattern))
        except (re.error, OverflowError, RecursionError) as error:
            self._fail(f"invalid regular expression: {error}", (*path, pattern))

    def _expect_table(
        self, value: object, path: tuple[str, ...], known: Collection[str], what: str
    ) -> dict[str, Any]:
        """Return a value if it is a table with only `known` keys. `what` is the noun for a key."""
        table: dict[str, Any] = self._expect(value, dict, path)
        for key in table:
            if key in known:
                continue
            if key in _SETTINGS and len(path) == 1:
                help = "move it above the first `[table]` of the file"
            elif known:
                choices = ", ".join(f"`{choice}`" for choice in sorted(set(known)))
                help = did_you_mean(key, known) or f"the choices are {choices}"
            else:
                help = "the spec declares none"
            self._fail(f"unknown {what} {quote(key)}", (*path, key), help)
        return table

    def _expect(self, value: object, kind: type, path: tuple[str, ...]) -> Any:
        if not isinstance(value, kind):
            self._fail(f"{quote(path[-1])} must be {_TYPE_NAMES[kind]}", path)
        return value

    def _fail(self, message: str, path: tuple[str, ...], help: str = "") -> NoReturn:
        """Raise an error at a path. TOML values have no positions, so each part is searched in turn."""
        # Blank the comments, which keeps the offsets.
        code = re.sub(r"(?m)^[ \t]*#.*", lambda comment: " " * len(comment[0]), self._source.text)
        start = end = 0
        for part in map(re.escape, path):
            as_key = re.compile(rf"(?<![\w-]){part}(?=[\"']?[ \t]*[]=.>])").search(code, end)
            if match := as_key or re.compile(part).search(code, end):
                start, end = match.span()
        raise Mistakes((Diagnostic(BAD_RULE, message, Span(self._source, start, end), "", help),))


def _find_offset(text: str, place: str) -> int:
    """Return the offset for tomllib's "line 3, column 7" or "end of document"."""
    numbers = re.findall(r"\d+", place)
    if not numbers:
        return len(text.rstrip())
    line, column = map(int, numbers[:2])
    earlier_lines = text.split("\n")[: line - 1]
    return sum(len(earlier) + 1 for earlier in earlier_lines) + column - 1


def _as_list(value: object) -> list[Any]:
    return value if isinstance(value, list) else [value]


def _flatten(
    table: dict[str, Any], names: Collection[str] | None = None, prefix: str = ""
) -> dict[str, Any]:
    """Turn nested tables back into dotted keys. With `names`, flatten only those that lead to one."""
    flat: dict[str, Any] = {}
    for key, value in table.items():
        head = f"{prefix}{key}."
        may_flatten = names is None or any(name.startswith(head) for name in names)
        if isinstance(value, dict) and may_flatten:
            flat |= _flatten(value, names, head)
        else:
            flat[prefix + key] = value
    return flat
