"""The wording in which a diagram differs from the text of its trace."""

from __future__ import annotations

from collections.abc import Collection

from dsmc.base.caching import cached_property
from dsmc.traces.record.components import describe_operations
from dsmc.traces.record.data import Message, Step, TraceData
from dsmc.traces.record.phrases import Code, Part, Phrase, find_value, list_parts, quote, select
from dsmc.traces.record.timers import Countdown
from dsmc.traces.selection import picture
from dsmc.traces.story.excerpts import choose_excerpts, list_mentions
from dsmc.traces.story.time_axis import TimeAxis
from dsmc.traces.wording.components import simplify_messages
from dsmc.traces.wording.evaluations import describe_test


class Texts:
    """The trace's own wording, as the full level of detail has it."""

    #: Whether outages are drawn as bars, and unchanged values are left out.
    is_picture = False

    def __init__(self, trace: TraceData, marked: Collection[int] | None = None) -> None:
        self.messages: tuple[Message, ...] = trace.messages
        #: The code to quote, by the number of the step.
        self.excerpts: dict[int, str] = {}
        self._trace = trace
        self._lines = picture.select_lines(trace, marked)
        self._referenced: Collection[int] | None = None
        #: The decisions to state below each title.
        self.decisions = picture.list_kept(self._lines)
        self.marked = marked or ()
        #: The steps that state each of them, whatever its values.
        self.steps_by_test: dict[object, list[int]] = {}
        for number, lines in self.decisions.items():
            for line in lines:
                self.steps_by_test.setdefault(picture.find_outline(line), []).append(number)
        self.axis = TimeAxis(trace)
        #: The timers that have a bar, and the step at which a partition holds back each message.
        self.countdowns: list[Countdown] = []
        self.held: dict[int, int] = {}
        #: The steps in folded rounds. No caption refers to them.
        self.repeated: Collection[int] = ()
        #: The steps whose rows stand for several rounds.
        self.summaries: Collection[int] = ()
        #: Whether the trace is condensed to its design, and the steps that then share a row.
        self.is_design = False
        self.transactions: list[range] = []
        self._titles: dict[int, str] = {}
        self._labels: dict[Part | None, Part] = {}

    @cached_property
    def selection(self) -> picture.Selection:
        """The steps and messages to draw."""
        timers = {countdown.begun for countdown in self.countdowns}
        layout = picture.Layout(self.axis.ticks, timers, self.held, self._referenced)
        return picture.select(self._trace, self._lines, layout)

    def write_title(self, step: Step) -> str:
        """Return the title of a step."""
        return self._titles.get(step.number) or self.relabel(step.title)

    def write_plain_title(self, step: Step) -> str:
        """Return the title without the number of the thread."""
        return self._titles.get(step.number) or self.relabel(step.plain_title)

    def relabel(self, text: str) -> str:
        """Return a text of the trace with the labels of `messages`."""
        if not self._labels:
            return text
        return Phrase(*(self._labels.get(part, part) for part in list_parts(text)))


class DiagramTexts(Texts):
    """Quotes the guards of `marked` steps, explains tests, and simplifies the messages of components."""

    is_picture = True

    def __init__(
        self, trace: TraceData, marked: Collection[int], referenced: Collection[int] | None = None
    ) -> None:
        super().__init__(trace, marked)
        self._referenced = referenced
        self.messages = simplify_messages(trace)
        self.excerpts = choose_excerpts(trace, marked)
        self.countdowns = self.axis.choose_countdowns(self.decisions)
        self.held = dict(self.axis.list_held(trace.outstanding))
        self._titles = {step.number: describe_test(trace, step) for step in trace.steps}
        self._use_sources_as_titles()
        self._shorten_replies()
        for message, simple in zip(trace.messages, self.messages, strict=True):
            if simple is not message:
                self._labels[find_value(message.label)] = simple.label

    def _use_sources_as_titles(self) -> None:
        """Replace the statement in a title by the line that has it with its values."""
        for number, lines in self.decisions.items():
            step = self._trace.steps[number]
            for line in lines:
                if line in step.sources:
                    code = select(line, Code)[0]
                    if str(code) == step.plain_title and line != quote(code):
                        self._titles[number] = line

    def _shorten_replies(self) -> None:
        """Name the receipt of a component's reply by its result alone, if that has all its values."""
        for step in self._trace.steps:
            if step.fault or not (step.received and step.operations):
                continue
            message = self.messages[step.received[0]]
            is_from_component = message != self._trace.message(message.number)
            is_reply = is_from_component and list_parts(step.title)[0] == "receive"
            result = describe_operations(step.operations)
            if is_reply and list_mentions(message.text) <= list_mentions(result):
                self._titles[step.number] = result
