"""Runs steps for the diagrams in C, and translates what they do to slots into transitions on levels."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from dsmc.backends.codec import Register, decode
from dsmc.backends.slots.generate import SlotCompiler
from dsmc.backends.slots.layout import Slot, SlotLayout
from dsmc.backends.slots.recording import UNDEFINED, Function, Pipeline, Way, apply_pipeline
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.search.diagrams.levels import Levels, LevelValue, Numbering
from dsmc.search.diagrams.sample import Sample, TakenStep
from dsmc.search.diagrams.steps import Code, Group, Step
from dsmc.search.native.binding.diagrams import (
    ANY,
    EXACT,
    FIRST_CONDITION_TAG,
    NO_VALUE,
    UNKNOWN,
    Diagrams,
    Part,
    Question,
)

#: The work (see `base.work`) of trying one way through the code of a step, and of defining its transition.
TRY_WORK = 1.5e-5
_TRANSITION_WORK = 5e-5
#: Messages are taken to pile up once a slot has this many more equal ones than the system tells apart.
_SURPLUS_COPIES = 6
#: After a constant has changed, learning goes on for this share of the work so far, to find further ones.
_GRACE = 0.05


class _View(NamedTuple):
    """A view of the slot at a position of a level."""

    level: int
    position: int
    pipeline: Pipeline


class _Update(NamedTuple):
    """The changes of the slots at some positions of a level."""

    level: int
    changes: tuple[tuple[int, Pipeline], ...]


class _MissingLevelError(Exception):
    """A step has examined a level that the partial state lacks."""

    def __init__(self, level: int) -> None:
        super().__init__(level)
        self.level = level


def _replace_by(_: Register, value: Register) -> Register:
    return value


def find_growing_kinds(system: y.System, layout: SlotLayout, slot: Slot, value: Any) -> set[str]:
    """Return the kinds of message that seem to pile up in the value of a slot."""
    if slot[0] not in system.channels:
        return set()
    match layout.slot_types[slot[0]]:
        case t.Bag(message_type, None) | t.Seq(message_type, None):
            too_many = system.enough + _SURPLUS_COPIES
            piled = [message for message, copies in Counter(value).items() if copies >= too_many]
        case _:
            return set()
    if isinstance(message_type, t.Message):  # a FIFO link carries all kinds
        return {message_type.kinds[decode(message_type, message)[0]].name for message in piled}
    return {system.variable(slot[0]).subject} if piled else set()


class Learner:
    """The `Responder` of some diagrams. Its transitions are valid while the same slots are constant."""

    def __init__(
        self,
        system: y.System,
        compiler: SlotCompiler,
        codes: Sequence[Code],
        levels: Levels,
        diagrams: Diagrams,
        sample: Sample,
    ) -> None:
        self._system = system
        self._layout = compiler.layout
        self._recorder = compiler.recorder
        self._codes = list(codes)
        self._levels = levels
        self._diagrams = diagrams
        self._reads = sample.reads

        #: Whether the runtime is looking for states. At other times it also tries updates that none can take.
        self.is_exploring = False
        #: The assertions that a step has violated, and the actions that have been taken.
        self.violated: set[int] = set()
        self.taken: set[str] = set()
        self.has_range_error = False
        self.growing: set[str] = set()
        #: The constants that a step has changed, each with the other levels of that step.
        self.changed_constants: dict[Slot, list[int]] = {}

        self._steps = Numbering[Step]()
        self._groups: dict[Step, Group] = {}
        self._group_count = 0
        self._views = Numbering[_View | None](None)
        self._updates = Numbering[_Update | None](None)
        self._results = Numbering[Register]()
        self._tests = Numbering[tuple[tuple[int, int], ...]](())
        self._known_runs: set[tuple[int, tuple[Question, ...]]] = set()
        #: For the level of each channel, the groups that receive from it, and the messages that it has had.
        self._receivers: dict[int, dict[Group, int]] = defaultdict(dict)
        self._messages: dict[int, set[Register]] = defaultdict(set)

        diagrams.forget()
        diagrams.responder = self
        self._define_actions()

    # ------------------------------------------------------------ groups

    def _define_actions(self) -> None:
        for number, code in enumerate(self._codes):
            channel = code.procedure.channel
            for arguments in code.procedure.arguments:
                if not channel:
                    group = Group(number, arguments)
                    self._define_step(Step(number, arguments), group, self._define_group(group))
                    continue
                for slot, (level, _) in self._levels.places.items():
                    if slot[0] == channel:
                        group = Group(number, arguments, slot)
                        self._receivers[level][group] = self._define_group(group)

        for level in self._receivers:
            for value in self._levels.values[level].things:
                self._define_receipts(level, value)

    def _define_group(self, group: Group) -> int:
        channel = UNKNOWN if group.slot is None else self._levels.places[group.slot][0]
        reads = self._levels.list_levels(self._reads[group])
        if channel != UNKNOWN and channel not in reads:
            reads.append(channel)
        is_condition = self._codes[group.code].tag >= FIRST_CONDITION_TAG
        # A group must read some level, or it would have no place.
        self._diagrams.define_group(reads or [0], channel, is_condition=is_condition)
        self._group_count += 1
        return self._group_count - 1

    def _define_step(self, step: Step, group: Group, group_number: int) -> None:
        self._groups[step] = group
        self._diagrams.define_step(group_number, self._steps[step])

    def _define_receipts(self, level: int, value: LevelValue) -> None:
        """Define the steps that receive the messages in a value of a channel's level."""
        bag: Any = value[0]
        for message in bag:
            if message not in self._messages[level]:
                self._messages[level].add(message)
                for group, number in self._receivers[level].items():
                    self._define_step(Step(group.code, (message, *group.arguments)), group, number)

    def define_condition(self, code: Code) -> list[int]:
        """Define code that ends, or has a range error, in the states to be selected. Return its groups."""
        self._codes.append(code)
        numbers = []
        for arguments in code.procedure.arguments:
            group = Group(len(self._codes) - 1, arguments)
            self._reads.pop(group, None)  # they were those of an earlier learner's condition
            numbers.append(self._define_group(group))
            self._define_step(Step(group.code, arguments), group, numbers[-1])
        return numbers

    def number_value(self, level: int, value: LevelValue) -> int:
        """Return the number of a level's value, and prepare for the messages in a new one."""
        values = self._levels.values[level]
        if value not in values:
            if level in self._receivers:
                self._define_receipts(level, value)
            for slot, part in zip(self._levels.members[level], value, strict=True):
                self.growing |= find_growing_kinds(self._system, self._layout, slot, part)
        return values[value]

    # ------------------------------------------------------------ the partial state

    def get_value(self, slot: Slot) -> Register:
        """See `Source`."""
        level, position = self._levels.places[slot]
        value = self._diagrams.state[level]
        if value == UNKNOWN:
            raise _MissingLevelError(level)
        return self._levels.values[level].things[value][position]

    def get_constant(self, slot: Slot) -> Register | None:
        """See `Source`."""
        return None if slot in self._levels.places else self._levels.get_usual_value(slot)

    def learn_taken_steps(self, steps: Iterable[TakenStep]) -> None:
        """Learn the transitions of the steps of random runs."""
        state = self._diagrams.state
        for step, examined in steps:
            levels = self._levels.list_levels(examined)
            for level in levels:
                state[level] = self.number_value(level, self._levels.gather(level, examined))
            self.run_step(self._steps[step])
            for level in levels:
                state[level] = UNKNOWN

    # ------------------------------------------------------------ requests

    def run_step(self, number: int) -> int:
        """See `Responder`."""
        step = self._steps.things[number]
        code = self._codes[step.code]
        try:
            recording = self._recorder.run(code.procedure.code, step.arguments, self)
        except _MissingLevelError as missing:
            self._reads[self._groups[step]] |= dict.fromkeys(self._levels.members[missing.level])
            return missing.level
        self._diagrams.add_work(TRY_WORK * recording.tries)

        questions = tuple(self._ask(*view, answer) for view, answer in recording.answers.items())
        if (number, questions) in self._known_runs:
            return NO_VALUE
        self._known_runs.add((number, questions))
        self._diagrams.define_run(number, questions)
        self._diagrams.add_work(_TRANSITION_WORK * (1 + len(recording.ways)))

        if not code.action:
            for way in filter(None, (*recording.ways, recording.failed_way)):
                self._diagrams.define_transition(code.tag, self._list_parts(way, {}))
            return NO_VALUE

        self.violated.update(recording.violated)
        self.has_range_error |= recording.failed_way is not None
        for way in recording.ways:
            self.taken.add(code.action)
            self._define_transition(code.tag, way)
        self._stop_if_useless()
        return NO_VALUE

    def compute_view(self, view: int, value: int) -> int:
        """See `Responder`."""
        level, position, pipeline = self._views.things[view]  # type: ignore[misc]  # 0 is never asked
        slot_value = self._levels.values[level].things[value][position]
        return self._results[apply_pipeline(pipeline, slot_value)]

    def compute_update(self, update: int, value: int) -> int:
        """See `Responder`."""
        level, changes = self._updates.things[update]  # type: ignore[misc]  # 0 is never asked
        slot_values = list(self._levels.values[level].things[value])
        for position, pipeline in changes:
            slot_values[position] = apply_pipeline(pipeline, slot_values[position])
        if UNDEFINED in slot_values:
            return NO_VALUE
        result = self.number_value(level, tuple(slot_values))
        self._stop_if_useless()
        return result

    def _stop_if_useless(self) -> None:
        """End the search for states if no proof can follow from it."""
        if self.is_exploring and (self.growing or self.has_range_error):
            self._diagrams.work_limit = 0

    # ------------------------------------------------------------ transitions

    def _ask(self, slot: Slot, pipeline: Pipeline, answer: Register) -> Question:
        level, position = self._levels.places[slot]
        if not pipeline and len(self._levels.members[level]) == 1:
            return Question(level, 0, self._diagrams.state[level])
        return Question(level, self._views[_View(level, position, pipeline)], self._results[answer])

    def _define_transition(self, tag: int, way: Way) -> None:
        """Define the transition of a way through a step, unless it changes a constant or nothing at all."""
        changes = dict(way.pending)
        for slot, value in way.list_writes(self):
            changes[slot] = (Function(_replace_by, (value,)),)

        constants = [slot for slot in changes if slot not in self._levels.places]
        if constants:
            used = self._levels.list_levels((*(slot for slot, _ in way.tests), *changes))
            self.changed_constants |= dict.fromkeys(constants, used)
            grace_end = self._diagrams.work * (1 + _GRACE)
            self._diagrams.work_limit = min(self._diagrams.work_limit, grace_end)
        elif changes:
            self._diagrams.define_transition(tag, self._list_parts(way, changes))

    def _list_parts(self, way: Way, changes: Mapping[Slot, Pipeline]) -> list[Part]:
        questions: dict[int, list[Question]] = defaultdict(list)
        for view, answer in way.tests.items():
            question = self._ask(*view, answer)
            questions[question.level].append(question)

        updates: dict[int, list[tuple[int, Pipeline]]] = defaultdict(list)
        for slot, pipeline in changes.items():
            level, position = self._levels.places[slot]
            updates[level].append((position, pipeline))

        return [
            Part(
                level, self._label_test(questions[level]), self._label_update(level, updates[level])
            )
            for level in sorted({*questions, *updates})
        ]

    def _label_test(self, questions: Sequence[Question]) -> int:
        for question in questions:
            if not question.view:  # the value itself decides the other views
                return EXACT | question.answer

        results = tuple(sorted((question.view, question.answer) for question in questions))
        if results not in self._tests:
            self._diagrams.define_test(results)
        return self._tests[results]

    def _label_update(self, level: int, changes: Sequence[tuple[int, Pipeline]]) -> int:
        if not changes:
            return ANY
        (_, (first, *_)), *_ = changes
        if len(self._levels.members[level]) == 1 and first.code is _replace_by:
            return EXACT | self.number_value(level, first.arguments)
        return self._updates[_Update(level, tuple(changes))]
