"""Smaller runs that show the same: small passes under one order, each result verified by replay.

The order is: faults, then steps, then choices. A pass proposes lists of acts; the
reference takes them, and what does not show the same is no candidate.
At the end, the independent steps are ordered for the reader.
"""

from __future__ import annotations

import functools
import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import groupby, pairwise, takewhile
from typing import NamedTuple, TypeAlias
from weakref import WeakKeyDictionary

from dsmc.backends.python.events import Recorded
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.defects import contain_defect
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import LimitReached, no_overtime, poll
from dsmc.base.work import measure_work
from dsmc.engine.judge import expand
from dsmc.engine.machine import Machine, State
from dsmc.engine.outcome import Run
from dsmc.ir import types as t
from dsmc.ir.evaluate import make
from dsmc.ir.stmt import assigned
from dsmc.ir.system import System
from dsmc.ir.types import Type, Value, sort_key
from dsmc.ir.width import chooses_widely, has_wide_integer
from dsmc.traces.record.data import Message, Thread
from dsmc.traces.record.faulty import fault_in
from dsmc.traces.record.following import Follower, Path, extend_paths
from dsmc.traces.record.messages import MessageLog
from dsmc.traces.record.threads import Node, find_node, find_thread
from dsmc.traces.runs.steps import ReplayError, steps_of
from dsmc.traces.runs.ticks import Schedule, Wait, group_ticks, is_plain_tick
from dsmc.traces.runs.validate import decides


class Minimal(Frozen):
    """A run that no pass makes smaller; or, if the budget was `spent`, the smallest that was found."""

    run: Run
    spent: bool = False


#: A run that was minimised for its announcement is not minimised again for the report.
_known: WeakKeyDictionary[PythonMachine, dict[tuple[int, Run, int], Minimal]] = WeakKeyDictionary()


def minimal(machine: PythonMachine, number: int, run: Run, effort: int = 1) -> Minimal:
    """A run that decides the property as this one does, and is none larger. The same one, if no pass
    finds a smaller one. `effort` multiplies the budget. Raises `ReplayError` if this is no run.
    """
    if not run.states or not run.length:
        return Minimal(run)
    machine.admit(run.path)
    known = _known.setdefault(machine, {})
    if (number, run, effort) not in known:
        smallest = Minimal(run)
        with contain_defect("minimisation", ReplayError):
            smallest = _minimise(machine, number, run, effort)
        known[number, run, effort] = smallest
    return known[number, run, effort]


def _minimise(machine: PythonMachine, number: int, run: Run, effort: int) -> Minimal:
    budget = Budget(machine.system, effort, is_sampled=machine.is_sampled)
    attempts = Attempts(machine, number, run, budget)
    first, is_spent = attempts.best, True
    if effort > 1 and len(first.acts) ** 2 > effort * FOLLOWED:
        return Minimal(run, is_spent)  # even this budget cannot try the run without each act
    with suppress(Spent):
        _run_passes(attempts)
        is_spent = False  # the run is minimal in any order
        arrange_steps(attempts)
        gather_handlers(attempts)
    return Minimal(run if attempts.best is first else attempts.best.run, is_spent)


def minimise_in_time(machine: PythonMachine, number: int, run: Run) -> tuple[Run, str]:
    """Minimise a run without overtime. Return it with a note if minimisation stopped early."""
    try:
        with no_overtime():
            smaller = minimal(machine, number, run)
    except LimitReached as limit:
        return run, f"minimisation stopped: {limit}"
    return smaller.run, SPENT if smaller.spent else ""


def _run_passes(attempts: Attempts) -> None:
    """Repeat all passes until none finds a smaller run. Those that remove most come first."""
    before = None
    while attempts.best is not before:
        before = attempts.best
        remove_acts(attempts, lambda act: bool(act.fault))
        remove_acts(attempts, lambda _: True)
        attempts.try_each(list_plain_crashes(attempts.machine.system, attempts.best.acts))
        while attempts.try_each(list_regroupings(attempts.best.acts)):
            pass
        while attempts.try_each(list_smaller_values(attempts)):
            pass


# ---------------------------------------------------------------- arrangement
# Orders the independent steps of a run so that each message arrives soon after it is sent.

#: A message pulls its ends together more strongly than a node pulls its consecutive steps.
_MESSAGE_WEIGHT = 4
_NODE_WEIGHT = 1
#: The links that may be measured in all. A long run then keeps the best order found so far.
_MEASURED = 1_000_000

#: A reordering of a run: for each place, the position that its step had in the original.
_Order: TypeAlias = tuple[int, ...]


class Link(NamedTuple):
    """Two steps that must keep their order. Each step between them costs the `weight`."""

    first: int
    second: int
    weight: int


class _Chain(NamedTuple):
    """Identifies a series of steps, each of which is linked to the one before."""

    lane: int | None
    weight: int


#: The events of a history keep their order, but need not be close.
_HISTORY = _Chain(lane=None, weight=0)


def arrange_steps(attempts: Attempts) -> None:
    """Replace `attempts.best` by reorderings with shorter messages that replay to the same state."""
    acts = attempts.best.acts
    links = _list_links(attempts)
    if not any(link.weight == _MESSAGE_WEIGHT for link in links):
        return

    order = tuple(range(len(acts)))
    refused: set[_Order] = set()
    measured_per_round = 2 * len(links) ** 2  # each link proposes two orders
    for _ in range(_MEASURED // measured_per_round):
        current_cost = _measure_cost(order, links)
        proposals = set(_propose_orders(order, links)) - refused
        by_cost = sorted((_measure_cost(proposal, links), proposal) for proposal in proposals)
        for cost, proposal in by_cost:
            if cost < current_cost and attempts.reorder([acts[step] for step in proposal]):
                order = proposal
                break
            refused.add(proposal)
        else:
            return  # no proposal is an improvement


def _list_links(attempts: Attempts) -> list[Link]:
    """Return the orders to keep: a send before its receipt, the steps of each node, and history events."""
    best = attempts.best
    log = MessageLog()
    log.enter(-1, attempts.machine.starts.get(best.run.states[0], ()))
    observed = {observer.variable for observer in attempts.machine.system.observers}

    last_steps: dict[_Chain, int] = {}
    links = []
    for number, (step, act) in enumerate(zip(best.steps, best.acts, strict=False)):
        traffic = log.enter(number, step.events, forged=step.action.origin.is_forgery)
        actor = act.node.lane if act.node else None
        receivers = [log.messages[index].receiver for index in traffic.received]
        chains = [_Chain(lane, _NODE_WEIGHT) for lane in (actor, *receivers)]

        for index in (*traffic.received, *traffic.lost, *traffic.dropped):
            message = log.messages[index]
            if message.sent < 0:
                # The initialisation has no step, so link the receipts from one sender to each other.
                chains.append(_Chain(message.source, _MESSAGE_WEIGHT))
            elif message.sent < number:
                links.append(Link(message.sent, number, _MESSAGE_WEIGHT))
        if observed.intersection(assigned(step.action.body)):
            chains.append(_HISTORY)

        for chain in dict.fromkeys(chains):
            if chain in last_steps:
                links.append(Link(last_steps[chain], number, chain.weight))
            last_steps[chain] = number
    return links


def _measure_cost(order: _Order, links: Sequence[Link]) -> int:
    """Return the weighted length of all links."""
    poll()
    places = {step: place for place, step in enumerate(order)}
    return sum((places[link.second] - places[link.first]) * link.weight for link in links)


def _propose_orders(order: _Order, links: Sequence[Link]) -> Iterator[_Order]:
    """For each link, move the steps between its ends before the first or after the second."""
    predecessors = defaultdict[int, set[int]](set)
    successors = defaultdict[int, set[int]](set)
    for link in links:
        predecessors[link.second].add(link.first)
        successors[link.first].add(link.second)

    for link in links:
        start = order.index(link.first)
        end = order.index(link.second)
        if end - start <= 1:
            continue
        window = order[start : end + 1]
        must_follow_first = _find_linked(window, predecessors)
        must_precede_second = _find_linked(window[::-1], successors)
        for postponed in (must_follow_first, set(window) - must_precede_second):
            early = [step for step in window if step not in postponed]
            late = [step for step in window if step in postponed]
            yield (*order[:start], *early, *late, *order[end + 1 :])


def _find_linked(window: Sequence[int], neighbours: Mapping[int, set[int]]) -> set[int]:
    """Return the first step of a window, and those from which a path of `neighbours` leads to it."""
    linked = {window[0]}
    for step in window[1:]:
        if not linked.isdisjoint(neighbours[step]):
            linked.add(step)
    return linked


# ---------------------------------------------------------------- ddmin
# Leaving out ever smaller parts (Zeller and Hildebrandt 2002: `ddmin`, with complements alone).


def remove_acts(attempts: Attempts, may_go: Callable[[Act], bool]) -> None:
    """Shrink the best run until none of the acts that may go can be left out alone."""
    parts = 2
    while going := [n for n, act in enumerate(attempts.best.acts) if may_go(act)]:
        rests = (
            [act for n, act in enumerate(attempts.best.acts) if n not in part]
            for part in _split(going, min(parts, len(going)))
        )
        if attempts.try_each(rests):
            parts = max(parts - 1, 2)
        elif parts < len(going):
            parts *= 2
        else:
            return


def _split(places: list[int], parts: int) -> Iterator[frozenset[int]]:
    """The last ones first: what comes late carries less."""
    for part in reversed(range(parts)):
        yield frozenset(places[len(places) * part // parts : len(places) * (part + 1) // parts])


# ---------------------------------------------------------------- faults
# Simpler faults: a crash between steps in place of one inside a step.


def list_plain_crashes(system: System, acts: Sequence[Act]) -> Iterator[list[Act]]:
    """Yield the acts with a plain crash in place of one step that a crash interrupts."""
    whole = [action for action in system.actions if not action.origin.is_interrupted]
    for place, act in enumerate(acts):
        if not act.is_interrupted or act.node is None:
            continue
        for action in whole:
            if (
                action.origin.fault == act.fault
                and act.node.role.name in action.origin.struck_roles
            ):
                labels = tuple(label for label in act.labels if label[0] == action.origin.node)
                crash = replace(act, action=action.name, labels=labels, is_interrupted=False)
                yield [*acts[:place], crash, *acts[place + 1 :]]


# ---------------------------------------------------------------- gathering
# Puts the steps that handle one broadcast next to each other, so that a picture can give them one row.
#
#     Replica.1  on Read              Replica.1  on Read
#     Client     on Data      →       Replica.2  on Read
#     Replica.2  on Read              Client     on Data
#     Client     on Data              Client     on Data
#
# The new order counts only if its replay reaches the same state and decides the property.


class _Receipt(NamedTuple):
    """A step without a fault that receives one message."""

    message: Message
    #: Whether it neither sends a message nor records an event of a history.
    is_passive: bool


def gather_handlers(attempts: Attempts) -> None:
    """Replace `attempts.best` by a run in which a sender collects its answers after all are sent."""
    receipts = list(_list_receipts(attempts))
    start = 0
    while start < len(receipts):
        handlers = _find_handlers(receipts, start)
        end = handlers[-1] + 1
        answers = [place for place in range(start, end) if place not in handlers]
        if answers:
            acts = attempts.best.acts
            gathered = [acts[place] for place in handlers + answers]
            attempts.reorder([*acts[:start], *gathered, *acts[end:]])
        start = end


def _list_receipts(attempts: Attempts) -> Iterator[_Receipt | None]:
    """Yield an entry for each act of the best run, which is None unless the act is a receipt."""
    best = attempts.best
    log = MessageLog()
    log.enter(-1, attempts.machine.starts.get(best.run.states[0], ()))
    for place, (step, act) in enumerate(zip(best.steps, best.acts, strict=False)):
        traffic = log.enter(place, step.events, forged=step.action.origin.is_forgery)
        if act.fault or len(traffic.received) != 1:
            yield None
        else:
            is_passive = not traffic.sent and not any(Recorded.among(step.events))
            yield _Receipt(log.messages[traffic.received[0]], is_passive)


def _find_handlers(receipts: Sequence[_Receipt | None], start: int) -> list[int]:
    """Return `start` and the later receipts of its broadcast, while only the sender acts between them."""
    handlers = [start]
    first = receipts[start]
    if first is None:
        return handlers

    request = first.message
    for place in range(start + 1, len(receipts)):
        receipt = receipts[place]
        if receipt is None:
            break
        message = receipt.message
        if message.is_sent_with(request):
            handlers.append(place)
        elif message.receiver != request.sender or not receipt.is_passive:
            break
    return handlers


# ---------------------------------------------------------------- switches
# Fewer switches: steps of one node are moved together where those between do not mind.


def list_regroupings(acts: Sequence[Act]) -> Iterator[list[Act]]:
    """Yield the orders with fewer switches in which one block of a thread's steps has joined that
    thread's previous or next block.
    """
    blocks, count = [list(block) for _, block in groupby(acts, lambda a: a.actor)], switches(acts)
    for n, block in enumerate(blocks):
        rest = [*blocks[:n], *blocks[n + 1 :]]
        same = [k for k, other in enumerate(rest) if other[0].actor == block[0].actor]
        behind_previous, before_next = [k + 1 for k in same if k < n], [k for k in same if k >= n]
        for place in (*behind_previous[-1:], *before_next[:1]):
            moved = [act for one in (*rest[:place], block, *rest[place:]) for act in one]
            if switches(moved) < count:
                yield moved


# ---------------------------------------------------------------- values
# Smaller values: a value is replaced by a smaller one wherever it was chosen, or the two change places.

#: What values of a type become.
_Change: TypeAlias = Callable[[Type, Value], Value]
#: So many smaller numbers are tried one by one.
_MANY = 100
_SIMPLE = (t.Int, t.Enum, t.Symbols, t.Role, t.Bool)


def list_smaller_values(attempts: Attempts) -> Iterator[list[Act]]:
    """Yield the best run's acts with one value replaced by a smaller one, or exchanged with it.

    The first act that changes must be enabled. Otherwise nothing has chosen its value: it is, for example,
    a computed field of the only message in flight.
    """
    acts = attempts.best.acts
    first_uses = _find_first_uses(acts)
    for of, large in sorted(first_uses, key=lambda pair: (str(pair[0]), pair[1])):
        for small in _below(of, large):
            first_large = first_uses[of, large]
            first_of_both = min(first_large, first_uses.get((of, small), first_large))
            for position, change in (
                (first_large, _replaced(of, large, small)),
                (first_of_both, _exchanged(of, large, small)),
            ):
                if attempts.is_enabled(position, _with(acts[position], change)):
                    yield [_with(act, change) for act in acts]


def _below(of: Type, large: Value) -> Iterator[Value]:
    """Smaller values: all of them, or of very many those that are 0, 1, 3, 7, … above the smallest."""
    if isinstance(of, t.Int) and large - of.low > _MANY:
        yield from (of.low + 2**n - 1 for n in range((large - of.low).bit_length()))
    else:
        yield from takewhile(lambda small: small != large, t.values(of))


def _with(act: Act, change: _Change) -> Act:
    labels = tuple((name, _inside(of, value, change), of) for name, value, of in act.labels)
    return replace(act, labels=labels)


def _replaced(which: Type, large: Value, small: Value) -> _Change:
    return lambda of, value: small if (of, value) == (which, large) else value


def _exchanged(which: Type, large: Value, small: Value) -> _Change:
    other = {large: small, small: large}
    return lambda of, value: other.get(value, value) if of == which else value


def _find_first_uses(acts: tuple[Act, ...]) -> dict[tuple[Type, Value], int]:
    """Return the simple values in the labels of some acts, each with the position of its first act."""
    found: dict[tuple[Type, Value], int] = {}

    def note(position: int, of: Type, value: Value) -> Value:
        found.setdefault((of, value), position)
        return value

    for position, act in enumerate(acts):
        _with(act, partial(note, position))
    return found


def _inside(of: Type, value: Value, change: _Change) -> Value:
    """A value with its simple parts changed; keys of maps stay."""
    match of:
        case t.NodeId():
            role, ordinal = t.node_role(of, value)
            return role.first + change(role, ordinal)
        case t.Option() | t.Tuple() | t.Record() | t.Message():
            kinds = zip(t.field_types(of, value[0]), value[1:], strict=True)
            return (value[0], *(_inside(kind, part, change) for kind, part in kinds))
        case t.Map(_, part):
            return tuple(_inside(part, v, change) for v in value)
        case t.Set(part) | t.Seq(part) | t.Bag(part):
            return make(of, [_inside(part, v, change) for v in value])
        case _:
            return change(of, value) if isinstance(of, _SIMPLE) else value


# ---------------------------------------------------------------- attempts
# Lists of acts, taken in the reference: what is a run there, and shows the same, is a candidate.


class Candidate(Frozen):
    """A run that shows what it has to: its steps, those of its `acts` that may be others, its rank."""

    run: Run
    steps: tuple[TracedStep, ...]
    acts: tuple[Act, ...]
    rank: Rank
    #: The rank without the deciding step, if the run ends in one.
    rank_of_acts: Rank


class Attempts:
    """Replays lists of acts within a budget, and keeps the `best` run that decides a property.

    That is the given `run` at first. Raises `ReplayError` if it is no run.
    """

    def __init__(self, machine: PythonMachine, number: int, run: Run, budget: Budget) -> None:
        self.machine = machine
        self._goal = Goal(machine, number, run, budget)
        self._follower = Follower(
            machine, charge=budget.step, charge_ticks=budget.wait, charge_choices=budget.choose
        )
        self._find_act = functools.cache(functools.partial(act_of, machine.system))
        self._initial = machine.initial()[0]
        self._budget = budget
        self.best = self._candidate(run)
        #: The runs along each prefix of the acts of `_followed`, as far as they were needed.
        self._prefixes: list[list[Path]] = []
        self._followed: Candidate | None = None

    def is_enabled(self, position: int, act: Act) -> bool:
        """Return whether an act can be taken in place of the best run's act at a position."""
        return bool(self._advance(self._follow_best(position), act))

    def _follow_best(self, length: int) -> list[Path]:
        """Return the runs that take the first acts of the best run, from any initial state."""
        if self._followed is not self.best:
            self._followed = self.best
            starts = dict.fromkeys([self.best.run.states[0], *self._initial])
            self._prefixes = [list(map(Path, starts))]
        for act in self.best.acts[len(self._prefixes) - 1 : length]:
            paths = self._prefixes[-1]
            self._prefixes.append(self._advance(paths, act) or paths)
        return self._prefixes[length]

    def try_each(self, proposals: Iterable[Sequence[Act]]) -> bool:
        """Make the first proposal that gives a smaller run the best one, and return whether there is one.

        The acts that are not possible any more are left out.
        """
        for acts in proposals:
            found = min(map(self._candidate, self._runs(acts)), key=lambda c: c.rank, default=None)
            # With fewer faults, but in more steps, it would not be the run that was found, made smaller.
            if found and found.rank < self.best.rank and found.run.length <= self.best.run.length:
                self.best = found
                return True
        return False

    def reorder(self, acts: Sequence[Act]) -> bool:
        """Make the run with the acts in this order the best one, if it reaches the same state."""
        run, length = self.best.run, sum(act.length for act in acts)
        paths = [Path(run.states[0])]
        for act in acts:
            paths = self._advance(paths, act)
        ended = (path for path in paths if path.state == run.states[length])
        same = (path.list_states() for path in ended if self._list_acts(path) == tuple(acts))
        found = next(filter(None, map(self._goal.complete, same)), None)
        if found is not None:
            self.best = self._candidate(found)
        return found is not None

    def _candidate(self, run: Run) -> Candidate:
        steps = group_ticks(self._goal.list_steps(run))
        acts = tuple(map(self._find_act, steps))
        changeable = acts[:-1] if run.in_step else acts
        return Candidate(run, tuple(steps), changeable, rank(acts), rank(changeable))

    def _runs(self, acts: Sequence[Act]) -> Iterable[Run]:
        """The runs that show it; at most one to each state, and none that is larger at once."""
        best = self.best

        @functools.lru_cache  # of many initial states, many have the same acts
        def is_small(found: tuple[Act, ...]) -> bool:
            return found != best.acts and ranks_at_most(found, best.rank_of_acts)

        for path in self._list_paths(acts):
            if is_small(self._list_acts(path)):
                run = self._goal.complete(path.list_states())
                if run is not None:
                    yield run

    def _list_paths(self, acts: Sequence[Act]) -> list[Path]:
        """For each state in which the acts can end, a run to it with as few faults as any."""
        paths = self._follow_best(0)
        for act in acts:
            paths = self._advance(paths, act) or paths
        return paths

    def _advance(self, paths: list[Path], act: Act) -> list[Path]:
        for _ in paths:
            self._budget.follow()
        if act.wait:
            return extend_paths(paths, functools.partial(self._follower.wait, act.wait))
        return self._follower.advance(paths, act.action, act.labels)

    def _list_acts(self, path: Path) -> tuple[Act, ...]:
        return tuple(map(self._find_act, path.list_steps()))


# ---------------------------------------------------------------- goals
# What a run has to show: that it decides its property, as the first one did.


class Goal:
    """Completes the paths that decide a property as the `original` run does.

    Of a lasso only the stem may change, since the cycle alone decides whether the run is fair.
    """

    def __init__(self, machine: PythonMachine, number: int, original: Run, budget: Budget) -> None:
        self._machine, self._number, self._budget = machine, number, budget
        self._original, self._prop = original, machine.system.properties[number]

    def list_steps(self, run: Run) -> list[TracedStep]:
        """Return the steps by which runs are compared. Raises `ReplayError` if it is no run."""
        return steps_of(self._machine, self._prop, run)[: run.start]

    def complete(self, path: tuple[State, ...]) -> Run | None:
        """Return the run along a path, with its deciding step or cycle, if it decides the property."""
        if self._original.start is not None:
            return self._add_cycle(path, self._original.start)
        self._budget.expand(self._machine, path[-1])
        run: Run | None = Run(path, in_step=self._original.in_step)
        if self._number in self._machine.step_deciders:
            steps = expand(self._machine, path[-1]).judge_steps(lambda n: n == self._number)
            run = next((Run(path, in_step=True, target=target) for _, target in steps), None)
        return run if run and decides(self._machine, self._number, run) else None

    def _add_cycle(self, stem: tuple[State, ...], old_start: int) -> Run | None:
        first, *cycle = self._original.states[old_start:]
        if stem[-1] != first:
            return None
        start = len(stem) - 1
        # A lasso need not record its fairness constraints, but a shorter list would cut off its cycle.
        owed = self._original.owed[old_start:] or (None,) * len(cycle)
        run = replace(
            self._original, states=(*stem, *cycle), start=start, owed=(None,) * start + owed
        )
        if not decides(self._machine, self._number, run):
            return None
        return replace(run, owed=(*(step.owed for step in self.list_steps(run)), *owed))


# ---------------------------------------------------------------- budget
# How much the reference does to make one run smaller: a fraction of a second, whatever the spec.

#: So many different steps are taken, so many of them again, and so many choices are looked at.
STEPS, FOLLOWED, LOOKED = 5_000, 300_000, 500_000
#: The ticks that are taken in long waits, which cost far less than other steps.
TICKS = 2_000_000
SPENT = "minimisation used up its budget, so the counterexample may not be minimal"
#: Each so many messages in flight make a transition count once more.
_MESSAGES = 16
#: The choices of one in this many expansions are counted, and stand for those of the next ones.
_EXPANSIONS_PER_COUNT = 16
#: The further choices that count for a step whose wide choices are sampled.
_SAMPLES = 50
#: The work that Z3 may do to find those samples, which it does anew in each state.
SOLVING = 5.0


def weigh_state(machine: Machine, state: State) -> int:
    """Return how often a transition from a state counts. On an unbounded channel, states keep growing."""
    return 1 + (machine.load(state) // _MESSAGES if machine.load else 0)


class Spent(Exception):
    """The budget is spent."""


class Budget:
    """What is left of `effort` times the limits. Each call raises `Spent` if that is nothing."""

    def __init__(self, system: System, effort: int = 1, *, is_sampled: bool = False) -> None:
        self._steps, self._followed, self._looked = (effort * n for n in (STEPS, FOLLOWED, LOOKED))
        self._ticks = effort * TICKS
        #: Whether it has raised `Spent`.
        self.is_spent = False
        self._last_work = measure_work() + effort * SOLVING if is_sampled else math.inf
        #: The price of beginning each action, apart from the choices that it tries.
        self._prices = {a.name: 1 for a in system.actions}
        if is_sampled:
            self._prices |= {a.name: _SAMPLES for a in system.actions if chooses_widely(a)}
        self._expansions = 0
        self._expansion_price = 0

    def follow(self) -> None:
        """A step is taken again."""
        self._followed -= 1
        self._check()

    def step(self, action: str) -> None:
        """The steps of an action from a state are taken for the first time."""
        self._steps -= 1
        self._looked -= self._prices[action]
        self._check()

    def choose(self, choices: int) -> None:
        """Charge for the choices that some steps have tried."""
        self._looked -= choices
        self._check()

    def wait(self, ticks: int) -> None:
        """A wait of so many ticks is taken from a state for the first time."""
        self._ticks -= ticks
        self._check()

    def expand(self, machine: PythonMachine, state: State) -> None:
        """Charge for listing all successors of a state. Counting their choices takes as long again."""
        self._check()
        if self._expansions % _EXPANSIONS_PER_COUNT == 0:
            before = machine.choices_tried
            machine.list_raw_steps(state)
            self._expansion_price = sum(self._prices.values()) + machine.choices_tried - before
        self._expansions += 1
        self.choose(self._expansion_price)

    def _check(self) -> None:
        poll()
        left = min(self._steps, self._followed, self._looked, self._ticks)
        if left < 0 or measure_work() > self._last_work:
            self.is_spent = True
            raise Spent


# ---------------------------------------------------------------- order
# Which of two runs is the smaller one.

#: The numbers of faults, steps, interrupted steps and switches between nodes; then the chosen values.
Rank: TypeAlias = tuple[int, int, int, int, tuple[int, ...]]


def rank(acts: Sequence[Act]) -> Rank:
    """The place of a run in the order: the smaller, the simpler to read."""
    return (*_measure(acts), tuple(_values(acts)))


def ranks_at_most(acts: Sequence[Act], most: Rank) -> bool:
    """Return whether `rank(acts) <= most`. The values are slow to rank, and only break a tie."""
    counts = _measure(acts)
    most_counts = most[:-1]
    if counts != most_counts:
        return counts < most_counts
    return rank(acts) <= most


def _measure(acts: Sequence[Act]) -> tuple[int, int, int, int]:
    faults = sum(bool(act.fault) for act in acts)
    interrupted = sum(act.is_interrupted for act in acts)
    return faults, sum(act.length for act in acts), interrupted, switches(acts)


def switches(acts: Sequence[Act]) -> int:
    """How often a step is by another node or thread than the one before it."""
    return sum(a.actor != b.actor for a, b in pairwise(acts))


def _values(acts: Sequence[Act]) -> Iterator[int]:
    for act in acts:
        for _, value, of in act.labels:
            numbers = _numbers(sort_key(of, value))
            # A wide value is small if it is near zero, which the lowest value of its range seldom is.
            yield from (2 * abs(n) - (n > 0) for n in numbers) if has_wide_integer(of) else numbers


def _numbers(key: object) -> Iterator[int]:
    """The numbers that a key is made of, so that keys of any types can be compared."""
    if isinstance(key, tuple):
        for part in key:
            yield from _numbers(part)
    else:
        assert isinstance(key, int)
        yield int(key)


# ---------------------------------------------------------------- acts
# What is done in a step, apart from the states that it leads between: it can be done elsewhere.

#: The name of a parameter, its value and its type.
Label: TypeAlias = tuple[str, Value, Type]


class Act(Frozen):
    """An action with the values of its parameters, and which fault was committed in it (or none)."""

    action: str
    labels: tuple[Label, ...]
    node: Node | None = None
    fault: str = ""
    #: Whether a crash strikes in the middle of it.
    is_interrupted: bool = False
    #: The thread that acts, if its process has several.
    thread: Thread | None = None
    #: The ticks of a long wait, which are left out or moved together.
    wait: Schedule | None = None

    @property
    def actor(self) -> tuple[Node | None, Thread | None]:
        """Who takes it."""
        return self.node, self.thread

    @property
    def length(self) -> int:
        """The number of its steps."""
        return len(self.wait.order) if self.wait else 1


def act_of(system: System, step: TracedStep) -> Act:
    """What a step does."""
    if isinstance(step, Wait):
        return Act(step.action.name, (), wait=step.schedule)
    if is_plain_tick(step) and not step.labels:
        return Act(step.action.name, ())
    action, thread = step.action, find_thread(system, step)
    act = Act(
        action.name, step.labels, find_node(step), fault_in(step), action.origin.is_interrupted
    )
    return replace(act, thread=thread) if thread and thread.parameter else act
