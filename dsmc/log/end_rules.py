"""Says where a run that has emitted the last line may end, and which steps it must take before that.

Example: a thread runs `emit charged; charges += 1`, and `charged` is the last line. No line shows the
increment, but it follows all the same, so a run that ends before it would hide a double charge.

A step that the run must take or disable is a *duty*. A *reaction* is a step of a handler or a thread.

* If the system was still at work, the duties are the unlogged reactions. Any other work may come first,
  even if it emits lines that the logs lack. Nothing is required at rest.
* If the logs are *final*, no line follows. All unlogged work is a duty, and so is a reaction that would
  emit a line, which can then only be disabled. The conditions at rest must be true at the end. They are
  not judged earlier, since a later line shows that the system had not come to rest.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.base.limits import poll
from dsmc.engine.machine import State
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.ops import RangeError
from dsmc.log.choices import Choices
from dsmc.log.moves import REACTIONS, find_plain_bags, is_loss
from dsmc.log.raw import (
    RawMark,
    get_action_number,
    get_labels,
    get_marks,
    get_target,
    list_all_emits,
    make_scratch,
)
from dsmc.log.replay import Replay, add_messages, find_violation, list_steps, without_bags

UNTRIED_VALUES = "a choice has too many values to try (D306)"
#: By the number of a property, the test of whether a state violates it.
_Deciders = dict[int, Callable[[State], bool]]


class Obstacle(NamedTuple):
    """Why a run cannot end: it violates a property, or it owes a line."""

    prop: y.Property | None = None
    #: The duty that violates the property. It is None if a condition at rest is false.
    step: RawStep | None = None
    owed: RawMark | None = None

    @property
    def is_at_rest(self) -> bool:
        """Whether it is a false condition at rest."""
        return self.prop is not None and self.step is None


@dataclass(slots=True)
class Outlook:
    """What a run can and must do in one state."""

    #: The work that it may take, reactions first.
    steps: list[RawStep] = field(default_factory=list)
    duties: set[Hashable] = field(default_factory=set)
    meets_conditions: bool = True
    obstacle: Obstacle | None = None
    #: Why a duty may be missing from the `steps`.
    doubt: str = ""


def name_duty(step: RawStep) -> Hashable:
    """Return what identifies a duty in all states that have it."""
    return get_action_number(step), get_labels(step)


class EndRules:
    """The rules for the runs of one machine.

    The lines of the `id_actions` are no duty, because `ids/finishing.py` looks for those.
    Unless a run `may_spend` budgets, it loses only the messages whose loss is unlimited.
    """

    def __init__(
        self,
        machine: PythonMachine,
        choices: Choices,
        id_actions: Collection[int],
        *,
        is_final: bool,
        may_spend: bool = True,
    ) -> None:
        self.machine = machine
        self.is_final = is_final
        self._choices = choices
        self._id_actions = id_actions
        self._may_spend = may_spend
        self._bags = find_plain_bags(machine)

        actions = list(enumerate(machine.system.actions))
        self._kinds = [action.origin.kind for _, action in actions]
        self._handlers = [n for n, action in actions if action.origin.kind is y.Kind.HANDLER]
        self._losses = [n for n, action in actions if is_loss(action)]
        self._emitting = {n for n, action in actions if any(map(s.is_emit, s.walk(action.body)))}
        self._faultless = [n for n, action in actions if action.origin.kind.is_own]
        self._work = [n for n, action in actions if action.origin.kind.is_work]
        self._work.sort(key=lambda number: self._kinds[number] not in REACTIONS)

    def look_ahead(self, state: State) -> Outlook:
        """Return the duties in a state, and the steps that may follow it."""
        outlook = Outlook()
        if self.is_final and (unmet := self._find_unmet(state)):
            outlook.meets_conditions = False
            outlook.obstacle = Obstacle(unmet)

        for number in self._work:
            is_due = self.is_final or self._kinds[number] in REACTIONS
            steps, doubt = self._try_action(number, state)
            if doubt and is_due and (self.is_final or number not in self._emitting):
                outlook.duties.add(number)
                outlook.doubt = doubt
            for step in steps:
                self._add_step(outlook, state, step, is_due=is_due)
        return outlook

    def _add_step(self, outlook: Outlook, state: State, step: RawStep, *, is_due: bool) -> None:
        number = get_action_number(step)
        emits = list_all_emits(get_marks(step))
        if emits and self.is_final:
            if self._kinds[number] in REACTIONS and number not in self._id_actions:
                outlook.duties.add(name_duty(step))
                # A run that owes a line is not at rest, so a false condition is no violation yet.
                if outlook.obstacle is None or outlook.obstacle.is_at_rest:
                    outlook.obstacle = Obstacle(owed=emits[0])
            return

        violated = find_violation(self.machine, state, step)
        if violated is None:
            if self._only_resends(state, get_target(step)):
                return
            outlook.steps.append(step)
        if is_due and not emits:
            outlook.duties.add(name_duty(step))
            if violated:
                outlook.obstacle = Obstacle(violated, step)

    def _try_action(self, number: int, state: State) -> tuple[list[RawStep], str]:
        """Return the steps of an action, and a reason if it may have one that cannot be computed."""
        steps: list[RawStep] = []
        incomplete_before = self._choices.incomplete_offers
        try:
            self.machine.raw_actions[number](state, steps, make_scratch())
        except RangeError as error:
            return steps, f"a step after the last line has a range error ({error.reason})"
        if not steps and self._choices.incomplete_offers > incomplete_before:
            return steps, UNTRIED_VALUES
        return steps, ""

    def _only_resends(self, old: Any, new: Any) -> bool:
        """Is nothing changed but for more copies of messages in flight? A retry does that forever."""
        if without_bags(old, self._bags) != without_bags(new, self._bags):
            return False
        for place in self._bags:
            if set(new[place]) != set(old[place]) or Counter(old[place]) - Counter(new[place]):
                return False
        return True

    def list_losses(self, state: State) -> list[RawStep]:
        """Return the losses of messages by which a run may get rid of a duty."""
        losses = [
            step for step in self._list_silent(self._losses, state) if self.allows(state, step)
        ]
        return [step for step in losses if self._may_spend or self._is_free(state, step)]

    def _is_free(self, state: State, loss: RawStep) -> bool:
        """Does a loss spend no budget?"""
        return without_bags(get_target(loss), self._bags) == without_bags(state, self._bags)

    def _list_silent(self, numbers: Iterable[int], state: State) -> Iterator[RawStep]:
        for number in numbers:
            for step in list_steps(self.machine, number, state):
                if not list_all_emits(get_marks(step)):
                    yield step

    def allows(self, state: State, step: RawStep) -> bool:
        """Return whether a step violates no property."""
        return find_violation(self.machine, state, step) is None

    def _find_unmet(self, state: State) -> y.Property | None:
        """Return a property that is violated if the system has come to rest in a state."""
        machine = self.machine
        at_rest: _Deciders = machine.rest_deciders
        when_stuck: _Deciders = machine.stuck_deciders
        for number, fails in at_rest.items():
            if fails(state):
                return machine.system.properties[number]
        for number, fails in when_stuck.items():
            if fails(state) and not self._can_move(state):
                return machine.system.properties[number]
        return None

    def _can_move(self, state: State) -> bool:
        steps = (step for n in self._faultless for step in list_steps(self.machine, n, state))
        return any(get_target(step) != state for step in steps)

    # ------------------------------------------------------------ messages that a replay omits

    def restore_end(self, run: Replay) -> Replay:
        """Return a run whose last state has the messages that were set aside, unless they do nothing.

        A long run leaves thousands. Each is tried alone, since listing the steps for all would be quadratic.
        """
        end = run.states[-1]
        # The loss of a message must not hide that an id is unfinished.
        removers = self._handlers if self._id_actions else [*self._losses, *self._handlers]
        kept = []
        for message in run.set_aside:
            poll()
            state = add_messages(self.machine, end, [message])
            steps = self._list_silent(removers, state)
            if not any(get_target(step) == end and self.allows(state, step) for step in steps):
                kept.append(message)
        states = [*run.states[:-1], add_messages(self.machine, end, kept)]
        return Replay(states, run.positions, run.steps)

    def drops_copies(self, run: Replay) -> bool:
        """Return whether a run lacks the work of a merged copy that may not just have been lost."""
        for _, _, marks, target in run.steps:
            for kind, message, _, _ in marks:
                if kind == "merge" and not self._can_lose_freely(target, message):
                    return True
        return False

    def _can_lose_freely(self, state: State, message: tuple[Any, ...]) -> bool:
        for loss in self._list_silent(self._losses, state):
            is_of_message = any(values == message for _, values, _, _ in get_marks(loss))
            if is_of_message and self._is_free(state, loss):
                return True
        return False
