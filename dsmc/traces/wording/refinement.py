"""Adds the abstract run to the counterexample of a refinement, and says why it cannot continue."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import chain, islice, pairwise, product
from typing import NamedTuple

from dsmc.backends.python.events import Event, MessageEvent, Received, TypedValue
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.backends.python.worlds import make_world
from dsmc.backends.tracking import Reached, Tracker, View
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import Span
from dsmc.engine.machine import State
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import conj
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.names import is_own, written
from dsmc.ir.ops import RangeError
from dsmc.ir.retype import retype
from dsmc.ir.traversal import filter_block
from dsmc.traces.explanation.why import Binding, Fact, Why, decide
from dsmc.traces.record.changes import HIDDEN, Values, changes
from dsmc.traces.record.code import write_title
from dsmc.traces.record.data import AbstractStep, AnyTrace, Witness
from dsmc.traces.record.in_flight import get_first_lane, list_in_flight, list_kinds
from dsmc.traces.record.phrases import Contrast, Phrase, StepRef, equate, fill, join, quote
from dsmc.traces.record.terms import Shown
from dsmc.traces.wording.conditions import (
    describe_binding,
    describe_fact,
    describe_facts,
    flatten,
    join_clauses,
)
from dsmc.traces.wording.impossible import list_obstacles
from dsmc.traces.wording.titles import place

#: The number of abstract states that are compared to find the one with the best explanation.
_CANDIDATES = 200
#: The number of instances of one action that are explained.
_INSTANCES = 3
#: The lines of a guard's explanation that a picture's heading has.
_HEADLINE_LINES = 2


class _Attempt(Frozen):
    """An instance of an abstract action, with its conditions from the first false one. It `matches` if it
    would make the wanted change. `view` has the mapped values that it would give.
    """

    step: TracedStep
    untested: tuple[x.Expr, ...]
    matches: bool
    view: View | None


def explain_refinement(
    trace: AnyTrace, machine: PythonMachine, refines: y.Refinement, story: Sequence[Sequence[Event]]
) -> AnyTrace:
    """Return the trace with an abstract step beside each step, and the reasons for the first mismatch.

    `story` has the events of each step, beginning with those of the initialisation.
    """
    views: list[View] = []
    invalid: list[str] = []
    for state in trace.states:
        try:
            views.append(tuple(_map_state(refines, make_world(machine.system, state))))
        except RangeError as error:
            invalid = [error.reason]
            break
    is_initial = machine.encode(trace.states[0]) in machine.starts
    explainer = _Explainer(refines)
    steps, reasons = explainer.follow(views, story, is_initial=is_initial)
    pairs = zip(trace.steps, steps, strict=False)
    paired = [replace(step, abstract=abstract) for step, abstract in pairs]

    number = min(sum(step.allowed for step in steps), trace.length)
    where = Phrase("by ", StepRef(number)) if number else "in an initial state"
    why = "which the abstract spec does not allow"
    if not invalid and all(step.allowed for step in steps):
        why = "because the abstract spec has a range error"
    return replace(
        trace,
        headline=fill("{} is violated {}, {}", trace.name, where, why),
        steps=(*paired, *trace.steps[len(steps) :]),
        reasons=(*reasons, *invalid),
        witness=Witness(fill("{} {}", StepRef(number), explainer.obstacle))
        if explainer.obstacle
        else None,
    )


def _map_state(refines: y.Refinement, world: World) -> Iterator[object]:
    """Yield the mapped values. Raises `RangeError` with a sentence about the one that has none."""
    for name, value in zip(refines.variables, refines.values, strict=True):
        try:
            yield evaluate(value, world)
        except RangeError as error:
            raise RangeError(f"the mapping gives `{name}` no valid value: {error.reason}") from None
    if evaluate(refines.loses_entry, world):
        raise RangeError(
            f"the mapping loses an entry: {refines.abstract.title} lacks its key,"
            " or the fields that distinguish it from another"
        )
    # A private message is the only value that is out of range without a range error.
    if not evaluate(refines.fits, world):
        raise RangeError(
            f"the mapping gives a message that {refines.abstract.title} does not declare"
        )


class _Explainer:
    def __init__(self, refines: y.Refinement) -> None:
        self._refines = refines
        self._system = refines.abstract
        #: The first action found that would make the rejected step, with its false guard.
        self.obstacle = ""
        self._machine = PythonMachine(refines.abstract)
        self._tracker = Tracker(refines, self._machine)
        #: Has the steps that the abstract actions would take if their conditions held.
        self._unguarded = PythonMachine(
            replace(self._system, actions=tuple(map(_without_conditions, self._system.actions)))
        )

    def follow(
        self, views: Sequence[View], story: Sequence[Sequence[Event]], *, is_initial: bool
    ) -> tuple[list[AbstractStep], list[str]]:
        """Return an abstract step for each view up to the first that has none, and why that has none.

        A counterexample to induction may begin anywhere. It has no hidden variables.
        """
        levels: dict[int, Reached] = {}
        reached: Reached = {}
        if views and not is_initial:
            defaults = {v.name: t.default(v.type) for v in self._system.variables}
            reached = {self._machine.encode(defaults | self._name_values(views[0])): None}
        end = len(views)
        for number, view in enumerate(views):
            if reached and view == views[max(0, number - 1)]:
                continue
            if not (following := self._tracker.advance(reached or [None], view)):
                end = number
                break
            reached = levels[number] = following
        if not reached:
            return [self._reject(view) for view in views[:1]], self._explain_start(views)
        candidates = list(reached)[:_CANDIDATES]
        if end == len(views):  # then the mapping or the abstract spec has a range error
            states = (state for level in levels.values() for state in level)
            errors = (error for state in states for error in self._list_errors(state))
            return self._trace_back(levels, candidates[0], end), list(dict.fromkeys(errors))
        last = min(candidates, key=lambda state: self._count_obstacles(state, views[end]))
        steps = [*self._trace_back(levels, last, end), self._reject(views[end])]
        messages = AbstractMessages(self._machine, self._tracker, reached, story[end])
        reasons = self._explain_step(last, views[end], messages)
        return steps, [*reasons, *self._describe_hidden(reached)]

    def _trace_back(self, levels: dict[int, Reached], last: State, end: int) -> list[AbstractStep]:
        """One abstract run that ends in `last`. Internal steps are shown as early as possible."""
        steps: list[AbstractStep] = []
        for number in reversed(range(end)):
            path: list[State | None] = [last]
            while path[-1] in levels.get(number, ()):
                path.append(levels[number][path[-1]])
            states = [state for state in reversed(path) if state is not None]
            taken = (self._machine.list_steps_between(a, b)[0] for a, b in pairwise(states))
            actions = tuple(map(self._name, taken))
            steps.append(self._describe(self._machine.decode(last), actions))
            last = states[0]
        return steps[::-1]

    # ------------------------------------------------------------ words

    def _describe(
        self, values: Values, actions: tuple[str, ...], *, allowed: bool = True
    ) -> AbstractStep:
        declared = [
            v for v in self._system.variables if v.name in values and v.storage not in HIDDEN
        ]
        roles = dict(self._refines.roles)
        state = tuple(
            (v.name, Phrase(Shown(retype(v.type, roles), values[v.name]))) for v in declared
        )
        hidden = tuple(v.name for v in declared if v.name not in self._refines.variables)
        return AbstractStep(self._system.title, actions, state, hidden, allowed)

    def _name_values(self, view: View) -> Values:
        return dict(zip(self._refines.variables, view, strict=True))

    def _reject(self, view: View) -> AbstractStep:
        return self._describe(self._name_values(view), (), allowed=False)

    def _name(self, step: TracedStep) -> str:
        origin = step.action.origin
        roles = dict(self._refines.roles)
        labels = {name: Shown(retype(of, roles), value) for name, value, of in step.labels}
        node = Phrase(labels.pop(origin.node), " ") if origin.node in labels else ""
        chosen = [p.name for p in step.action.params if p.name in labels and not is_own(p.name)]
        arguments = join(", ", [equate(written(name), labels[name]) for name in chosen])
        return Phrase(node, write_title(origin), arguments and fill("({})", arguments))

    def _compare(self, values: Values, view: View) -> list[str]:
        """The entries in which a view differs from an abstract state."""
        mapped = values | self._name_values(view)
        nodes = [f"{r.name}.{n + 1}." for r in self._system.roles for n in range(r.size)]
        lines: list[str] = []
        for change in changes(self._system, values, mapped):
            node = "" if change.owner is None else nodes[change.owner]
            lines.append(fill("{}{}: {} → {}", node, change.name, change.was, change.now))
        return lines

    # ------------------------------------------------------------ reasons

    def _explain_start(self, views: Sequence[View]) -> list[str]:
        if not views:
            return []
        starts = map(self._machine.decode, self._machine.initial()[0])
        nearest = min((self._compare(values, views[0]) for values in starts), key=len, default=[])
        lines = [f"no initial state of {self._system.title} has the mapped values"]
        if nearest:
            lines.append("the nearest one would have to change:")
            lines += (Phrase("  ", change) for change in nearest)
        if error := self._machine.start_error:
            lines.append(f"its initialisation has a range error: {error.reason}")
        return lines

    def _list_attempts(self, state: State, view: View) -> list[_Attempt]:
        """Every instance of an action, the most nearly enabled first."""
        world = make_world(self._system, self._machine.decode(state))
        attempts = []
        actions = {action.name: action for action in self._system.actions}
        for step in self._unguarded.steps_from(state):
            action = actions[step.action.name]
            tests = x.conjuncts(conj(*(p.where for p in action.params), action.guard))
            while tests and decide(tests[0], world, _list_names(step)):
                tests.pop(0)
            made = None if step.target is None else self._tracker.view(step.target)
            step = replace(step, action=action, target=None)
            attempts.append(_Attempt(step, tuple(tests), made == view, made))
        return sorted(dict.fromkeys(attempts), key=lambda attempt: len(attempt.untested))

    def _count_obstacles(self, state: State, view: View) -> float:
        attempts = self._list_attempts(state, view)
        return min((len(one.untested) for one in attempts if one.matches), default=math.inf)

    def _explain_step(self, state: State, view: View, messages: AbstractMessages) -> Iterator[str]:
        """Yield the change that the abstract spec cannot make, and what keeps each action from it."""
        values = self._machine.decode(state)
        yield f"no action of {self._system.title} makes this change:"
        yield from (Phrase("  ", change) for change in self._compare(values, view))

        attempts = self._list_attempts(state, view)
        changed = {name for name, value in self._name_values(view).items() if values[name] != value}
        has_match = any(attempt.matches for attempt in attempts)
        others: dict[str, dict[str, None]] = {}  # the titles of unfit actions, by the reason
        receivers = [
            action
            for action in self._system.actions
            if action.origin.receives and changed <= s.assigned(action.body)
        ]
        awaited = messages.find_awaited(receivers, view)
        yield from map(messages.describe_awaited, awaited.values())
        for action in self._system.actions:
            own = [attempt for attempt in attempts if attempt.step.action is action]
            missing = join(", ", map(quote, sorted(changed - s.assigned(action.body))))
            is_candidate = not missing and not has_match
            matching = [attempt for attempt in own if attempt.matches]
            lacking = awaited.get(action.origin.span) if action in receivers else None
            # Without its guard, a handler takes any head of a queue, so such a match says nothing.
            if lacking and (lacking.is_queued or not matching):
                continue
            if matching:
                for attempt in matching[:_INSTANCES]:
                    yield from self._explain_attempt(attempt, values)
                if rest := matching[_INSTANCES:]:
                    yield f"likewise for {len(rest)} more instances of `{action.origin.title}`"
            elif is_candidate and (wider := self._find_wider(own, values, view)):
                attempt, further = wider
                yield from self._explain_attempt(attempt, values, further)
            elif is_candidate and own and own[0].untested:
                yield from self._explain_attempt(own[0], values)
            else:
                why_not = f"cannot change {missing}" if missing else "can make only other changes"
                others.setdefault(why_not, {})[f"`{action.origin.title}`"] = None
        yield from (f"{join(', ', titles)} {why_not}" for why_not, titles in others.items())
        if awaited or not has_match:
            yield from messages.describe_in_flight(receivers, awaited.values())
        yield from islice(self._list_detours(state, view), 1)
        yield from self._list_errors(state)

    def _find_wider(
        self, attempts: Sequence[_Attempt], values: Values, view: View
    ) -> tuple[_Attempt, list[str]] | None:
        """The instance that makes the wanted change with the fewest further changes, and those."""
        wanted = set(self._compare(values, view))
        wider = []
        for attempt in attempts:
            made = [] if attempt.view is None else self._compare(values, attempt.view)
            if wanted < set(made):
                wider.append((attempt, [change for change in made if change not in wanted]))
        return min(wider, key=lambda pair: len(pair[1]), default=None)

    def _explain_attempt(
        self, attempt: _Attempt, values: Values, further: Sequence[str] = ()
    ) -> Iterator[str]:
        """Yield why an action does not make the change: it is disabled, or makes `further` ones."""
        step = attempt.step
        world = make_world(self._system, values)
        names = _list_names(step)
        where = place(step.action.origin.span, "")
        obstacles: list[Fact | str]
        if attempt.untested:
            facts = Why(world).explain(attempt.untested[0], names)
            lines = describe_facts(facts)
            obstacles = list(flatten(facts))
        else:
            obstacles = list_obstacles(self._system, world, step.action, names)
            lines = list(map(describe_fact, obstacles))
        name = fill("{} ({})", quote(self._name(step)), where)
        is_enabled = bool(self._machine.follow_key(self._machine.encode(values), step.key))
        if further and is_enabled:
            yield Phrase(name, " would make it, but also changes:")
            yield from (Phrase("  ", change) for change in further)
            return
        would = "would make it, but " if attempt.matches or further else ""
        if would and lines and not self.obstacle:
            *first, last = obstacles[:_HEADLINE_LINES]
            guard = join_clauses(
                [*first, describe_binding(last) if isinstance(last, Binding) else last]
            )
            self.obstacle = Phrase("would be ", quote(self._name(step)), Contrast(), guard)
        how = "only on a blocked path" if would and is_enabled else "is disabled"
        yield fill("{} {}{}{}", name, would, how, ":" if lines else "")
        yield from (Phrase("  ", line) for line in lines)
        if further:
            yield Phrase("  it would also change ", join(", ", further))

    def _list_detours(self, state: State, view: View) -> Iterator[str]:
        """A concrete step often does too much at once."""
        for first in self._machine.steps_from(state):
            for second in () if first.target is None else self._machine.steps_from(first.target):
                if second.target is not None and self._tracker.view(second.target) == view:
                    names = (quote(self._name(step)) for step in (first, second))
                    yield fill("it takes two abstract steps: {}, then {}", *names)

    def _describe_hidden(self, reached: Reached) -> Iterator[str]:
        if len(reached) > 1:
            yield (
                f"the run so far fits {len(reached):,} abstract states, which differ in hidden variables;"
                " none allows the change, and the closest is shown"
            )
            if not all(map(self._tracker.is_within, reached)):
                yield "the abstract spec's `explore while` limits the steps of its hidden variables"

    def _list_errors(self, state: State) -> Iterator[str]:
        for step in self._machine.steps_from(state):
            if step.error:
                code = quote(self._name(step))
                yield fill("{} of {} has a range error: {}", code, self._system.title, step.error)


def _without_conditions(action: y.Action) -> y.Action:
    body = filter_block(action.body, lambda statement: not isinstance(statement, s.Require))

    params = tuple(replace(p, where=p.where if is_own(p.name) else x.TRUE) for p in action.params)
    return replace(action, params=params, guard=x.TRUE, body=body)


def _list_names(step: TracedStep) -> Values:
    return {name: value for name, value, _ in step.labels}


# ---------------------------------------------------------------- abstract messages
# Explains a mismatch of a refinement by the messages of the abstract spec, which no trace shows.
#
# Example: the concrete client takes `Answer(false)`, but the abstract server only sends `Answer(true)`. The
# abstract handler is not at fault, so the explanation names the message that it lacks. That message is found
# by experiment: each candidate is put in flight, until the handler makes the wanted change.

#: The most experiments for one handler. If none succeeds, only the messages in flight are named.
_MOST_TRIALS = 2_000
#: The most abstract states in which one message is tried.
_MOST_SAMPLES = 10
#: The most messages in flight that are spelled out.
_MOST_LISTED = 6


class Awaited(NamedTuple):
    """A handler or `receive` that would make the wanted change if it could take a message."""

    action: y.Action
    message: MessageEvent
    #: Whether the message travels on a `fifo` network.
    is_queued: bool


class AbstractMessages:
    """The messages of the abstract `states` that fit a run. `events` are those of the rejected step."""

    def __init__(
        self,
        machine: PythonMachine,
        tracker: Tracker,
        states: Collection[State],
        events: Sequence[Event],
    ) -> None:
        self._machine = machine
        self._system = machine.system
        self._tracker = tracker
        self._states = states
        self._received = Received.among(events)
        self._channels = [self._system.variable(name) for name in self._system.channels]
        self._nodes = t.NodeId(self._system.roles)

    # ------------------------------------------------------------ the message that is missing

    def find_awaited(self, actions: Iterable[y.Action], view: View) -> dict[Span, Awaited]:
        """Return the actions that would lead to `view` with one more message, by their code.

        Faults add variants of an action with the same code. The first one stands for them all.
        """
        awaited: dict[Span, Awaited] = {}
        for action in actions:
            kind = action.origin.receives
            channel = next((one for one in self._channels if kind in list_kinds(one)), None)
            if channel is None or action.origin.span in awaited:  # a synchronous message has none
                continue

            messages = self._list_messages(channel, kind)
            trials = ((message, values) for message in messages for values in self._samples)
            for message, values in islice(trials, _MOST_TRIALS):
                content = _add_message(channel, values[channel.name], message)
                state = self._machine.encode(values | {channel.name: content})
                targets = (step.target for step in self._machine.steps_from(state, [action]))
                if any(one is not None and self._tracker.view(one) == view for one in targets):
                    is_queued = isinstance(channel.type, t.Map)
                    awaited[action.origin.span] = Awaited(action, message, is_queued)
                    break
        return awaited

    @cached_property
    def _decoded(self) -> list[Values]:
        return list(map(self._machine.decode, self._states))

    @cached_property
    def _samples(self) -> list[Values]:
        """Some states that differ in more than their messages. A node may have to start first, say."""
        samples: dict[tuple[t.Value, ...], Values] = {}
        for values in reversed(self._decoded):
            key = tuple(
                value for name, value in values.items() if name not in self._system.channels
            )
            samples.setdefault(key, values)
        return list(samples.values())[:_MOST_SAMPLES]

    def _list_messages(self, channel: y.Variable, kind: str) -> Iterator[MessageEvent]:
        """Yield the messages of a kind, beginning with those most like one that the concrete step took."""
        match channel.type:
            case t.Bag(t.Record(_, ((_, senders), (_, receivers), *fields))):
                of = t.Message((t.MessageKind(kind, tuple(fields)),))
            case t.Map(senders, t.Map(receivers, t.Seq(t.Message() as of))):
                pass
            case _:
                raise AssertionError(f"{channel.name} is no channel")
        case = list_kinds(channel).index(kind)
        links = list(product(_list_lanes(senders), _list_lanes(receivers)))

        taken = next((event for event in self._received if event.name == kind), None)
        if taken:
            ends = [str(Shown(taken.node_type, node)) for node in taken.link]
            links.sort(key=lambda link: [str(Shown(self._nodes, node)) for node in link] != ends)

        known = taken.fields if taken else {}
        domains = [
            _list_values(field_type, known.get(name)) for name, field_type in of.kinds[case].fields
        ]
        for values in product(*domains):
            for link in links:
                yield MessageEvent("", (*link, (case, *values)), (self._nodes, self._nodes, of))

    # ------------------------------------------------------------ words

    def describe_awaited(self, awaited: Awaited) -> str:
        """Say which message an action lacks."""
        origin = awaited.action.origin
        message = self._name(awaited.message)
        # It may wait behind others in a queue, or belong to a state with other hidden values.
        obstacle = "cannot arrive next" if message in self._in_flight else "is not in flight"
        title = quote(write_title(origin))
        where = place(origin.span, "")
        return fill("{} ({}) would make it, but {} {}", title, where, message, obstacle)

    def describe_in_flight(
        self, actions: Collection[y.Action], awaited: Collection[Awaited]
    ) -> Iterator[str]:
        """List what can be in flight to each node that awaits a message, or else runs one of the actions."""
        nodes = {one.message.receiver for one in awaited}
        if not nodes:
            names = {action.origin.role for action in actions}
            roles = (role for role in self._system.roles if role.name in names)
            nodes = {role.first + number for role in roles for number in range(role.size)}

        spec = self._system.title
        for node in sorted(nodes):
            name = Shown(self._nodes, node)
            messages = [text for text, receiver in self._in_flight.items() if receiver == node]
            if not messages:
                yield fill("{} has no message in flight to {}", spec, name)
                continue
            yield fill("{} can have only these messages in flight to {}:", spec, name)
            yield from (Phrase("  ", message) for message in messages[:_MOST_LISTED])
            if rest := messages[_MOST_LISTED:]:
                yield f"  and {len(rest):,} more messages"

    @cached_property
    def _in_flight(self) -> dict[str, int]:
        """The name and the receiver of each message that is in flight in some state."""
        contents: dict[tuple[y.Variable, t.Value], None] = {}
        for values in self._decoded:
            contents |= {(channel, values[channel.name]): None for channel in self._channels}
        events = dict.fromkeys(event for pair in contents for event in list_in_flight(*pair))
        return {self._name(event): event.receiver for event in events}

    def _name(self, event: MessageEvent) -> str:
        message = Shown(event.message_type, event.content, is_named=True)
        sender = Shown(self._nodes, event.sender)
        return fill("{} from {} to {}", message, sender, Shown(self._nodes, event.receiver))


def _list_lanes(nodes: t.Type) -> list[int]:
    """Return the numbers, among all nodes, of those of a type."""
    return [get_first_lane(nodes) + number for number in t.values(nodes)]


def _list_values(of: t.Type, concrete: TypedValue | None) -> list[t.Value]:
    """Return the values to try for a field, beginning with that of the `concrete` message."""
    first = [concrete.value] if concrete and concrete.type == of else []
    size = t.size(of)
    is_small = size is not None and size <= _MOST_TRIALS
    others = t.values(of) if is_small else [t.default(of)]
    return list(dict.fromkeys(chain(first, others)))


def _add_message(channel: y.Variable, content: t.Value, message: MessageEvent) -> t.Value:
    """Return the content of a channel with a further message, which can arrive next."""
    sender, receiver = message.link
    match channel.type:
        case t.Bag(t.Record(_, ((_, senders), (_, receivers), *_)) as record):
            ends = sender - get_first_lane(senders), receiver - get_first_lane(receivers)
            return t.sort_bag(record, (*content, (0, *ends, *message.content[1:])))
    queues = [list(from_one_node) for from_one_node in content]
    queues[sender][receiver] = (message.content, *queues[sender][receiver])
    return tuple(map(tuple, queues))
