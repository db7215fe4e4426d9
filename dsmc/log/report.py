"""The result of checking logs, as Python objects, text and JSON data."""

from __future__ import annotations

import enum
import json
import textwrap
from collections.abc import Sequence
from typing import Any

from dsmc.base.caveats import Caveat, CaveatKind
from dsmc.base.escaping import escape_workflow_commands, show_controls
from dsmc.base.frozen import Frozen, replace
from dsmc.log.reading import LogFile
from dsmc.traces.model import Trace
from dsmc.traces.render.text import render_steps

#: How many steps of a trace the text shows.
_PRINTED_STEPS = 10
#: How many items of a list of names the text shows, and the JSON data.
_PRINTED_NAMES = 5
_LISTED_NAMES = 100

NO_EVENTS = "no line of the logs is an event of the spec"


class LogVerdict(enum.StrEnum):
    """Whether a run of the spec emits the logs."""

    CONFORMS = "conforms"
    DIVERGES = "diverges"
    UNKNOWN = "unknown"


class Unexplained(Frozen):
    """A node's first line that no run was found to emit, and what keeps the spec from emitting it."""

    file: str
    line: int
    node: str
    event: str
    text: str
    reasons: tuple[str, ...] = ()
    #: Whether the line is the last of the logs or of an id, and `event` is one that would follow it.
    is_missing: bool = False

    @property
    def place(self) -> str:
        """`FILE:LINE`"""
        return f"{self.file}:{self.line}"


class Violation(Frozen):
    """A property that the replayed run violates. `place` is the last line emitted by then, if any."""

    name: str
    place: str
    trace: Trace
    #: If the ids were checked alone: all whose runs violate it. The trace is that of the first.
    ids: tuple[str, ...] = ()
    #: If it is a stricter reading: the line of the spec that would skip it.
    waiver: str = ""


class UncheckedProperty(Frozen):
    """A property of the spec that was not judged on the replayed run. `reason` continues "because"."""

    name: str
    reason: str
    #: Whether it keeps the logs from passing. Liveness does not, since no log can violate it.
    leaves_doubt: bool = True


class OpenField(Frozen):
    """A field of an event that some of its lines do not give, so that any value fits them."""

    event: str
    field: str
    open_lines: int
    lines: int
    #: Whether a pattern for the event has no group of that name.
    lacks_group: bool

    def describe(self) -> str:
        """Return the sentence of its caveat."""
        name = f"`{self.event}.{self.field}`"
        if self.open_lines == self.lines:
            text = f"{name} was never compared, because no line gives it"
        else:
            text = f"{name} was not compared in {self.open_lines:,} of {self.lines:,} lines"
        if self.lacks_group:
            text += f"; to capture it, name a group of its rule, as in `(?P<{self.field}>…)`"
        return text


class IdCounts(Frozen):
    """What became of the ids of a type, each checked alone."""

    type: str
    conforming: int = 0
    diverging: int = 0
    #: The ids whose lines fit, but stop before the spec's last line for an id or before another node's.
    unfinished: int = 0
    #: The ids that began before the logs did.
    skipped: int = 0
    undecided: int = 0
    #: The id in the logs for each name that the unexplained lines and the trace use.
    names: dict[str, str] = {}  # noqa: RUF012 - never changed
    #: The place of the last line of each unfinished id, the oldest id first.
    last_lines: dict[str, str] = {}  # noqa: RUF012 - never changed

    def __str__(self) -> str:
        counts = {
            "conform": self.conforming,
            "diverge": self.diverging,
            "unfinished": self.unfinished,
        }
        if self.skipped:
            counts["skipped (began before the logs)"] = self.skipped
        if self.undecided:
            counts["undecided"] = self.undecided
        shown = (f"{count:,} {label}" for label, count in counts.items())
        return f"{_count(sum(counts.values()), 'id')} of `{self.type}`: {', '.join(shown)}"


class LogReport(Frozen):
    """The result of checking logs.

    `unexplained` has the earliest line first, and `trace` is the end of a run up to that line.
    """

    spec: str
    verdict: LogVerdict
    #: Why the verdict is unknown.
    reason: str = ""
    files: tuple[LogFile, ...] = ()
    #: The id that the logs use for each node of the spec.
    nodes: dict[str, str] = {}  # noqa: RUF012 - never changed
    skew: float | None = None
    unexplained: tuple[Unexplained, ...] = ()
    trace: Trace | None = None
    violations: tuple[Violation, ...] = ()
    unseen_events: tuple[str, ...] = ()
    #: The handlers and actions that the replayed run does not take. It is empty unless the logs conform.
    unexercised: tuple[str, ...] = ()
    #: The steps of the replayed run, and the states that were searched.
    steps: int = 0
    states: int = 0
    seconds: float = 0.0
    #: The counts of ids that were checked alone, or else why they were checked together.
    ids: IdCounts | None = None
    sharing: str = ""
    #: What "conforms" rests on that no line shows.
    assumptions: tuple[str, ...] = ()
    #: Whether any event has a time. If none does, `skew` has no effect.
    has_times: bool = True
    open_fields: tuple[OpenField, ...] = ()
    #: The properties on which `violations` is silent. It is empty unless the logs conform.
    unchecked: tuple[UncheckedProperty, ...] = ()
    #: Why it is unknown whether another matching run avoids the `violations`, or has an end without any.
    doubt: str = ""
    #: Why the logs pass only if they are partial, unless `ids` shows that.
    unfinished: str = ""

    @property
    def conforms(self) -> bool:
        """Whether a complete run was found and replayed."""
        return self.verdict is LogVerdict.CONFORMS

    @property
    def passes(self) -> bool:
        """Whether the logs conform, in a run that violates no property."""
        return self.conforms and not self.violations

    @property
    def fails(self) -> bool:
        """Whether no run emits the logs, or each one that does violates a property."""
        return self.verdict is not LogVerdict.UNKNOWN and not self.passes

    def explain_open_properties(self) -> str:
        """Return why it is unknown whether some matching run satisfies all properties, if it is."""
        if self.violations:
            names = ", ".join(violation.name for violation in self.violations)
            return (
                self.doubt
                and f"one matching run violates {names}, and another may not: {self.doubt}"
            )
        if self.doubt:
            return self.doubt
        undecided = [prop.name for prop in self.unchecked if prop.leaves_doubt]
        return f"{', '.join(undecided)} could not be checked" if undecided else ""

    @property
    def caveats(self) -> tuple[Caveat, ...]:
        """The fields on which "conforms" is silent. No other verdict relies on them."""
        fields = self.open_fields if self.conforms else ()
        return tuple(Caveat(CaveatKind.ASSUMPTION, field.describe()) for field in fields)

    @property
    def headline(self) -> str:
        """The verdict in one line."""
        if self.verdict is LogVerdict.DIVERGES:
            return f"diverges at {self.unexplained[0].place}"
        if self.verdict is LogVerdict.UNKNOWN:
            return f"unknown: {self.reason}"
        if self.violations:
            return "violated: the logs conform, but every matching run violates a property"
        events = sum(file.matched for file in self.files)
        if self.ids and self.ids.skipped:
            return (
                f"conforms, except for {_count(self.ids.skipped, 'id')} that began before the logs"
            )
        return f"conforms: a run of {_count(self.steps, 'step')} emits the {_count(events, 'logged event')}"

    def retract(self, reason: str) -> LogReport:
        """Make the verdict unknown. The trace goes, because it may call the next line impossible."""
        ids = self.ids and replace(
            self.ids, diverging=0, undecided=self.ids.undecided + self.ids.diverging
        )
        return replace(
            self, verdict=LogVerdict.UNKNOWN, reason=reason, trace=None, ids=ids, unchecked=()
        )

    def describe_scope(self) -> list[str]:
        """Return what became of the ids, and what the verdict assumes."""
        lines = []
        if self.ids:
            lines.append(str(self.ids))
            unfinished = [f"{id} (last at {place})" for id, place in self.ids.last_lines.items()]
            if unfinished:
                lines.append(f"unfinished: {_join_first(unfinished)}")
        if self.sharing:
            lines.append(self.sharing)
        lines += (f"assumed: {assumption}" for assumption in self.assumptions)
        lines += self.caveats
        lines += self._describe_unchecked()
        return lines

    def _describe_unchecked(self) -> list[str]:
        names_by_reason: dict[str, list[str]] = {}
        for prop in self.unchecked:
            names_by_reason.setdefault(prop.reason, []).append(prop.name)
        return [
            f"not checked: {', '.join(names)}, because {reason}"
            for reason, names in names_by_reason.items()
        ]

    def describe_lines(self) -> list[str]:
        """Return the first unexplained line with its reasons, and the places of the others."""
        if not self.unexplained:
            return []
        first, *others = self.unexplained
        if first.is_missing:
            verb = "has yet to emit"
        elif self.verdict is LogVerdict.DIVERGES:
            verb = "cannot emit"
        else:
            verb = "is not yet shown to emit"

        lines = [f"{first.place}: {first.node} {verb} {first.event}", f"  | {first.text}"]
        if self.ids:
            lines += (f"  {name} is {id}" for name, id in self.ids.names.items())
        lines += (f"  {reason}" for reason in first.reasons)
        if others:
            lines += ["", "The other nodes were followed up to:"]
            lines += (f"  {other.place}: {other.node}, {other.event}" for other in others)
        return lines

    def describe_inputs(self) -> list[str]:
        """Return what was read, and what the logs leave untested."""
        lines = []
        for file in self.files:
            summary = (
                f"{file.name}: {_count(file.matched, 'line')} matched, {file.skipped:,} skipped"
            )
            if names := _join_first(file.undeclared):
                summary += f" (not events of the spec: {names})"
            lines.append(summary)
            lines += (f"{file.name}: {note}" for note in file.notes)
        clocks = "ignored" if self.skew is None else f"within {self.skew:g} s of each other"
        if self.skew is not None and not self.has_times:
            clocks = "ignored, because no event has a time"
        lists = {
            "nodes": [f"{node} = {name}" for node, name in self.nodes.items() if node != name],
            "clocks": [clocks],
            "events never logged": self.unseen_events,
            "never exercised": self.unexercised,
        }
        return [
            *lines,
            *(f"{title}: {', '.join(items)}" for title, items in lists.items() if items),
        ]

    def __str__(self) -> str:
        parts = [[f"{self.spec}: {self.headline}"], self.describe_scope(), self.describe_lines()]
        if self.trace is not None and self.verdict is LogVerdict.DIVERGES:
            parts.append(["The run up to that line:", *_list_steps(self.trace)])
        for violation in self.violations:
            title = f"this run violates {violation.name}"
            if violation.place:
                title += f" at {violation.place}"
            reasons = [f"  {reason}" for reason in violation.trace.reasons]
            if violation.ids:
                title += f", for {_count(len(violation.ids), 'id')}: {_join_first(violation.ids)}"
            parts.append([title, *reasons, *_list_steps(violation.trace)])
            if violation.waiver:
                parts.append([f"help: if that is acceptable, write `{violation.waiver}`"])
        parts.append(self.describe_inputs())

        head, *rest = ("\n".join(part) for part in parts if part)
        text = "\n\n".join([head, *(textwrap.indent(part, "  ") for part in rest)])
        return escape_workflow_commands(show_controls(text))

    def __repr__(self) -> str:
        return f"<LogReport: {self.headline}>"

    def as_data(self) -> dict[str, Any]:
        """Return the report as JSON data."""
        unexplained = [
            _pick(line, "file", "line", "node", "event", "text", "reasons", "is_missing")
            for line in self.unexplained
        ]
        violations = [
            _pick(violation, "name", "place", "ids") | {"trace": _load_trace(violation.trace)}
            for violation in self.violations
        ]
        trace = _load_trace(self.trace) if self.trace else None
        ids = _pick(self.ids, *IdCounts.__match_args__) if self.ids else None
        return {
            "spec": self.spec,
            "verdict": self.verdict.value,
            "reason": self.reason or None,
            "files": list(map(_encode_file, self.files)),
            "nodes": self.nodes,
            "skew": self.skew,
            "has_times": self.has_times,
            "unexplained": unexplained,
            "trace": trace,
            "violations": violations,
            "unchecked": [_pick(prop, "name", "reason") for prop in self.unchecked],
            **_pick(self, "unseen_events", "unexercised", "steps", "states"),
            "ids": ids,
            "sharing": self.sharing or None,
            "assumptions": self.assumptions,
            "seconds": round(self.seconds, 3),
        }


def _encode_file(file: LogFile) -> dict[str, Any]:
    return {
        **_pick(file, "name", "matched", "skipped", "notes"),
        "undeclared": file.undeclared[:_LISTED_NAMES],
        "undeclared_omitted": max(0, len(file.undeclared) - _LISTED_NAMES),
    }


def _count(number: int, noun: str) -> str:
    return f"1 {noun}" if number == 1 else f"{number:,} {noun}s"


def _join_first(names: Sequence[str]) -> str:
    shown = ", ".join(names[:_PRINTED_NAMES])
    others = len(names) - _PRINTED_NAMES
    return f"{shown} and {others:,} more" if others > 0 else shown


def _pick(source: object, *names: str) -> dict[str, Any]:
    return {name: getattr(source, name) for name in names}


def _load_trace(trace: Trace) -> Any:
    return json.loads(trace.render("json"))


def _list_steps(trace: Trace) -> list[str]:
    shown = trace.steps[-_PRINTED_STEPS:]
    ellipsis = ["     ..."] if len(shown) < len(trace.steps) else []
    return [*ellipsis, *render_steps(trace, shown)]
